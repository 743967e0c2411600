//! Mapping from fatal errors to exit codes.
//!
//! An operator or a supervisor must handle a full disk and a corrupt one differently.

use stampede_base::exit::{Code, Failure};
use stampede_consensus::StartError;
use stampede_storage::{NoRepair, OpenError, StorageError};

const DISK: &str = "check the disk: it must be mounted, have free space, and let the node's user \
                    read and write; see the kernel log too, and then restart the node";
const DESCRIPTORS: &str = "raise the limit on open files (`LimitNOFILE` in the systemd unit, or \
                           `ulimit -n`), and restart the node";
/// The advice for corrupt stores. It tells the operator to keep the data directory, which may hold
/// the last copy of some writes.
const CORRUPT: &str = "keep this data directory; if its files cannot be put back, replace the node \
                       while the others have a leader, and otherwise see \
                       docs/operate/disaster-recovery.md";
const TURN_ON: &str = "keep this data directory, which may hold the last copy of a sale; set \
                       repair.automatic = true, and restart the node";
const TORN: &str = "after a power cut, run `stampede repair log`; if there was none, the disk is \
                    faulty: replace the node, and keep its data until the cluster is healthy";
const UNUSABLE: &str = "use the node's own data directory, or the node id and version that this \
                        directory belongs to; if the node's own directory is lost, replace the \
                        node";
const FORKED: &str = "keep this data directory, and run `stampede recover compare`";
const RESTORE_AGAIN: &str =
    "wait for it, or run `stampede backup restore` or `stampede recover apply` again";
const UNEXPECTED: &str =
    "see the node's log for details; restart the node, and report this as a bug";

#[must_use]
pub(crate) fn of_storage(error: &StorageError) -> Failure {
    let (code, next) = match error {
        // RocksDB reports EMFILE and ENFILE only as text.
        StorageError::Io { cause, .. } if cause.contains("Too many open files") => {
            (Code::StorageIo, DESCRIPTORS)
        }
        StorageError::Io { .. } => (Code::StorageIo, DISK),
        StorageError::Corrupt { .. } => (Code::StorageCorrupt, CORRUPT),
        StorageError::Unusable(_) => (Code::StorageUnusable, UNUSABLE),
    };
    Failure::new(code, error.to_string(), next)
}

pub(super) fn from_open_error(error: OpenError) -> Failure {
    let (code, next) = match &error {
        OpenError::UnfinishedRestore(_) => (Code::StorageUnusable, RESTORE_AGAIN),
        OpenError::TornWrite { .. } => (Code::StorageCorrupt, TORN),
        OpenError::NotRepaired { error, obstacle } => {
            let failure = of_storage(error);
            let next = match obstacle {
                NoRepair::Forked => FORKED,
                NoRepair::TurnedOff => TURN_ON,
                NoRepair::LevelTooLow
                | NoRepair::OnlyVoter
                | NoRepair::NoOtherMajority
                | NoRepair::TooOften => failure.next.as_str(),
            };
            return Failure::new(
                failure.code,
                error.to_string(),
                format!("the node does not repair itself, because {obstacle}; {next}"),
            );
        }
        OpenError::Gap(error) | OpenError::Other(error) => return of_storage(error),
    };
    Failure::new(code, error.into_storage_error().to_string(), next)
}

#[must_use]
pub(crate) fn of_start(error: &StartError) -> Failure {
    match error {
        StartError::Storage(error) => of_storage(error),
        StartError::Settings(problem) => Failure::new(
            Code::Configuration,
            problem.clone(),
            "run `stampede config validate` to find the keys at fault",
        ),
        StartError::Consensus(problem) => {
            Failure::new(Code::ConsensusStopped, problem.clone(), UNEXPECTED)
        }
    }
}

/// Returns the failure with which the node exits after consensus has stopped. Consensus gives its
/// `reason` only as text, so the storage error `seen`, if there is one, decides the exit code.
#[must_use]
pub fn of_consensus(reason: &str, seen: Option<&StorageError>) -> Failure {
    seen.map_or_else(|| Failure::new(Code::ConsensusStopped, reason, UNEXPECTED), of_storage)
}

/// Reports `failure` as a defect if it is the result of `panic`.
///
/// The caller of a thread that has panicked learns only that the thread is gone. A node survives
/// some panics, such as one in a request, so a failure with a cause of its own stays as it is.
#[must_use]
pub fn blame_panic(failure: Failure, panic: Option<&str>) -> Failure {
    let is_result = failure.code == Code::ConsensusStopped || failure.message.contains("panicked");
    let Some(panic) = panic.filter(|_| is_result) else { return failure };

    let message = format!("defect in stampede: {panic} ({})", failure.message);
    Failure::new(Code::ConsensusStopped, message, UNEXPECTED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_has_its_own_exit_code() {
        let io = StorageError::Io { operation: "sync the log", cause: "no space".to_owned() };
        let corrupt = StorageError::Corrupt { what: "NODE".to_owned(), cause: "bytes".to_owned() };
        let table = [
            (of_storage(&io), Code::StorageIo),
            (of_storage(&corrupt), Code::StorageCorrupt),
            (of_storage(&StorageError::Unusable("newer".to_owned())), Code::StorageUnusable),
            (of_start(&StartError::Storage(io.clone())), Code::StorageIo),
            (of_start(&StartError::Settings("heartbeat".to_owned())), Code::Configuration),
            (of_consensus("panicked", None), Code::ConsensusStopped),
            (of_consensus("storage", Some(&io)), Code::StorageIo),
        ];
        for (failure, code) in table {
            assert_eq!(failure.code, code, "{failure}");
        }
    }

    #[test]
    fn earlier_panic_does_not_hide_a_full_disk() {
        let full = StorageError::Io { operation: "sync the log", cause: "no space".to_owned() };
        let failure = blame_panic(of_storage(&full), Some("thread 'read' panicked"));
        assert_eq!((failure.code, failure.next.as_str()), (Code::StorageIo, DISK));
    }

    #[test]
    fn node_with_repairs_turned_off_is_not_advised_to_give_up_its_data() {
        let error = StorageError::Corrupt { what: "log".to_owned(), cause: "torn".to_owned() };
        let failure =
            from_open_error(OpenError::NotRepaired { error, obstacle: NoRepair::TurnedOff });
        assert_eq!(failure.code, Code::StorageCorrupt);
        assert!(failure.next.contains("repair.automatic = true"), "{failure}");
        assert!(!failure.next.contains("replace"), "{failure}");
    }

    #[test]
    fn advice_follows_the_variant_and_not_the_text() {
        let restore = OpenError::UnfinishedRestore("/data".into());
        let torn = OpenError::TornWrite { cause: "9 bytes".to_owned() };
        let table = [
            (
                restore,
                Code::StorageUnusable,
                "/data holds an unfinished restore",
                RESTORE_AGAIN,
                UNUSABLE,
            ),
            (
                torn,
                Code::StorageCorrupt,
                "the last write to the log is corrupt: 9 bytes",
                TORN,
                CORRUPT,
            ),
        ];
        for (error, code, message, specific, general) in table {
            let same_text = OpenError::Other(error.clone().into_storage_error());
            assert_eq!(
                from_open_error(error).to_string(),
                Failure::new(code, message, specific).to_string()
            );
            assert_eq!(
                from_open_error(same_text).to_string(),
                Failure::new(code, message, general).to_string()
            );
        }
    }
}
