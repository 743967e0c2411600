//! Samples of what feature level 2 stores of credentials.

use stampede_domain::{Caller, Credential, LedgerTime, Role};
use stampede_storage::access::AccessState;
use stampede_storage::access::life_cycle::{LifeCycleChange, RevokedName};
use stampede_storage::audit::{AuditBody, AuditRecord};
use stampede_storage::cluster::{ClusterCommand, ClusterOutcome, ClusterState};
use stampede_storage::{CommandBatch, LedgerMeta, codec};

use super::{audit_record, meta};

fn changes() -> [LifeCycleChange; 3] {
    let clerk = |name, credential| Caller::new(Role::Clerk, name, credential).unwrap();
    let id = [1; 8];
    let holder = clerk("desk", Credential::ApiKey);
    let revoked = RevokedName {
        holder: clerk("leaver", Credential::Certificate),
        valid_from_until: LedgerTime(900_000),
    };
    [
        LifeCycleChange::CreateExpiringKey {
            id,
            secret: [2; 32],
            holder,
            expires_at: LedgerTime(90),
        },
        LifeCycleChange::RecordKeyUse { id, at: LedgerTime(7) },
        LifeCycleChange::RevokeName(revoked),
    ]
}

fn records() -> [AuditRecord; 3] {
    let caller = Caller::new(Role::Admin, "ops", Credential::Certificate).unwrap();
    let caller = Some(caller.with_credential_id(Some([3; 8])));
    changes().map(|change| {
        let batch = CommandBatch::of_cluster(
            LedgerTime(7),
            ClusterCommand::ChangeAccess { change: change.into(), caller },
        );
        audit_record(AuditBody::Commands {
            batch,
            commands: Vec::new(),
            cluster: Some(ClusterOutcome::Done),
        })
    })
}

fn meta_after_changes() -> LedgerMeta {
    let mut access = AccessState::default();
    changes().into_iter().for_each(|change| access.apply(change.into(), LedgerTime(7)).unwrap());
    LedgerMeta {
        cluster: ClusterState { access: access.into(), ..ClusterState::default() },
        ..meta()
    }
}

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let audited =
        records().map(|record| ("audit of credentials", codec::encode_audit_record(&record)));
    audited
        .into_iter()
        .chain([("meta with credentials", codec::encode_meta(&meta_after_changes()))])
        .collect()
}

#[test]
fn life_cycle_of_credentials_round_trips() {
    for record in records() {
        assert_eq!(
            codec::decode_audit_record(&codec::encode_audit_record(&record)).unwrap(),
            record
        );
    }
    assert_eq!(
        codec::decode_meta(&codec::encode_meta(&meta_after_changes())).unwrap(),
        meta_after_changes()
    );
}
