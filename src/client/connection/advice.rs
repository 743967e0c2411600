//! Exit code and next step for each reason that a node or a sealer gives for a refusal.

use stampede_base::exit::Code;
use tonic::Code as GrpcCode;

pub(super) const ALREADY_INITIALIZED: &str = "ALREADY_INITIALIZED";
pub(super) const MEMBERS_INVALID: &str = "MEMBERS_INVALID";
/// The next step when `init` would replace an earlier cluster with empty nodes.
pub(super) const RESTORE_INSTEAD: &str = "nothing was changed; if that cluster's disks are lost, use `stampede backup restore` \
     (docs/operate/disaster-recovery.md); a separate cluster needs an empty target \
     (docs/operate/deploy.md#new-cluster-or-restore)";

pub(super) fn advice(reason: &str, status: GrpcCode) -> (Code, &'static str) {
    match (reason, status) {
        (ALREADY_INITIALIZED, _) => {
            (Code::RefusedForSafety, "the cluster already exists: see `stampede status`")
        }
        (MEMBERS_INVALID, _) => (
            Code::Failed,
            "nothing was changed: retry when every member is running and correctly configured",
        ),
        ("TARGET_IN_USE", _) => (Code::RefusedForSafety, RESTORE_INSTEAD),
        ("TARGET_UNREADABLE", _) => (
            Code::Failed,
            "nothing was changed; check the target's mount, or its bucket and credentials, and \
             retry; if this cluster has ever sold, use `stampede backup restore` instead",
        ),
        ("CHANGE_IN_PROGRESS", _) => (
            Code::RefusedForSafety,
            "only one change can run at a time, so retry in a few seconds; if `stampede member \
             list` shows a change in progress, start the voters that are down",
        ),
        ("TLS_REQUIRED", _) => {
            (Code::Denied, "pass --tls-dir, or choose a context with `stampede context use`")
        }
        ("CREDENTIALS_INVALID", _) => (
            Code::Denied,
            "pass a client's --tls-dir or an --api-key-file: see docs/operate/security.md",
        ),
        ("NOT_PERMITTED", _) => (
            Code::Denied,
            "use the credentials of a role that may do this: see docs/operate/security.md",
        ),
        ("KEYS_FULL", _) => (
            Code::RefusedForSafety,
            "revoke unused keys, or revoke by other means: see docs/operate/security.md",
        ),
        ("ACCOUNTS_OVERLAP", _) => (
            Code::RefusedForSafety,
            "choose another name or --accounts (see `stampede key list` and `stampede portal \
             webhook list`), or add --share-accounts if the portals may read each other's data",
        ),
        ("UNSUPPORTED", _) => (
            Code::Failed,
            "check that --server has the client ports and --admin the admin ports, and the nodes' \
             version",
        ),
        ("MEMBER_UNKNOWN", _) => (Code::NotFound, "list the members with `stampede member list`"),
        ("MEMBERS_FULL", _) => (
            Code::RefusedForSafety,
            "promote or remove a learner, or wait for a token to expire: see `stampede member \
             list`",
        ),
        ("MEMBER_BEHIND", _) => {
            (Code::RefusedForSafety, "watch it catch up with `stampede member list`, then retry")
        }
        ("QUORUM_AT_RISK", _) => (
            Code::RefusedForSafety,
            "restore the unreachable members first: see `stampede member list`",
        ),
        ("ADDRESS_IN_USE", _) => {
            (Code::RefusedForSafety, "choose another address: see `stampede member list`")
        }
        ("MEMBER_RUNNING", _) => {
            (Code::RefusedForSafety, "stop that node, then repeat this command")
        }
        ("GIVE_UP_REFUSED", _) => {
            (Code::RefusedForSafety, "`stampede status` shows what the cluster waits for")
        }
        ("LEDGERS_DISAGREE", _) => {
            (Code::RefusedForSafety, "follow the runbook of the alert StampedeClusterHalted")
        }
        ("LEVEL_UNSUPPORTED" | "LEVEL_TOO_LOW", _) => {
            (Code::RefusedForSafety, "see `stampede upgrade status`")
        }
        ("SERIES_PAUSED" | "SERIES_CLOSED", _) => {
            (Code::Failed, "`stampede series list` shows which series are on sale")
        }
        ("SERIES_STALE", _) => {
            (Code::Failed, "someone else has changed the state: see `stampede series list`")
        }
        ("STOCK_EXHAUSTED", _) => {
            (Code::Failed, "open another series with `stampede series open`, or order fewer stamps")
        }
        ("ACCOUNT_QUOTA_EXCEEDED" | "PORTAL_QUOTA_EXCEEDED", _) => (
            Code::Failed,
            "pay or cancel an unpaid order; an operator sees the limits with `stampede portal \
             quota list`",
        ),
        ("QUOTA_STALE", _) => {
            (Code::Failed, "someone else has changed the limits: see `stampede portal quota list`")
        }
        ("ENDPOINT_STALE", _) => (
            Code::Failed,
            "someone else has changed the endpoint: see `stampede portal webhook list`",
        ),
        ("ENDPOINT_UNKNOWN", _) => {
            (Code::NotFound, "list the endpoints with `stampede portal webhook list`")
        }
        ("SERIES_UNKNOWN", _) => (Code::NotFound, "list the series with `stampede series list`"),
        ("ORDER_ID_REUSED" | "SERIES_REUSED", _) => {
            (Code::Failed, "the id belongs to a different request: look it up, or choose a new id")
        }
        ("DOCUMENT_REF_REUSED", _) => (
            Code::Failed,
            "no stamp was used: send the stored original again, or choose a new --ref; see \
             `stampede stamp list ACCOUNT --ref NAME`",
        ),
        ("OTHER_SERIAL_KEY" | "SERIAL_KEY_MISSING", _) => (
            Code::RefusedForSafety,
            "see `stampede serial-key status`; every node needs the same keys in serials.key_file \
             and serials.more_key_files",
        ),
        ("SERIAL_KEY_REUSED", _) => {
            (Code::RefusedForSafety, "generate a new key: see docs/operate/serial-key.md")
        }
        ("POSITION_AHEAD" | "POSITION_GONE", _) => (
            Code::VerificationFailed,
            "the position is from another cluster, or from before a restore: check the address",
        ),
        _ => after_restore(reason)
            .or_else(|| about_payouts(reason))
            .unwrap_or_else(|| about_money(reason, status)),
    }
}

/// Advice on a sealer's own refusals. It also covers the refusals of a node that need a different
/// remedy when they come through a sealer.
pub(super) fn about_sealing(reason: &str) -> Option<(Code, &'static str)> {
    Some(match reason {
        "CREDENTIALS_INVALID" => {
            (Code::Denied, "pass a valid --api-key-file: a sealer cannot use a client certificate")
        }
        "TLS_REQUIRED" => {
            (Code::Denied, "pass --tls-dir, or start the address in --sealer with https://")
        }
        "NOT_A_PDF" | "PDF_DAMAGED" | "PDF_ENCRYPTED" | "PDF_CERTIFIED" | "PDF_FORM_NOT_DRAWN"
        | "PDF_TOO_COMPLEX" | "FILE_TOO_LARGE" => (
            Code::Failed,
            "no stamp was used: pass the corrected file to --file, or omit --out and add --yes for \
             a stamp without a label",
        ),
        "RESULT_TOO_LARGE" => {
            (Code::Failed, "no stamp was used: compress the original, or raise --max-bytes")
        }
        "PLACEMENT_INVALID" => (
            Code::Usage,
            "no stamp was used: change --page, --x, --y or --width, and look at the result with \
             --preview",
        ),
        "PDF_IS_PREVIEW" => {
            (Code::RefusedForSafety, "no stamp was used: pass the original to --file")
        }
        "ALREADY_STAMPED" => (
            Code::RefusedForSafety,
            "no stamp was used: to move the label, pass the original to --file; for a second \
             stamp, add --additional",
        ),
        "TOO_MANY_STAMPS" => (Code::Failed, "no stamp was used: use the file as it is"),
        "EARLIER_STAMP_BROKEN" => (
            Code::Failed,
            "no stamp was used: use the file as it was stamped; the command that made it gives it \
             again for free",
        ),
        "SEALS_FULL" => (
            Code::Failed,
            "no further stamp was used: keep an earlier result, or repeat its --page, --x, --y \
             and --width",
        ),
        _ => return None,
    })
}

/// Advice on the refusals of a restored or unfinalized cluster, and of serial leases.
pub(super) fn after_restore(reason: &str) -> Option<(Code, &'static str)> {
    Some(match reason {
        "NOT_FINALIZED" => (
            Code::TimedOut,
            "repeat the command after an operator has run `stampede upgrade finalize`",
        ),
        "TRAFFIC_HELD" => (
            Code::TimedOut,
            "repeat the command after an operator has run `stampede recover resume`",
        ),
        "LEASE_EXHAUSTED" => (
            Code::TimedOut,
            "the leader cannot reach its backup target: see `stampede health`, then retry",
        ),
        "REHEARSAL" => {
            (Code::RefusedForSafety, "send this to the real cluster: check --server and --admin")
        }
        "RECOVERY_OPEN" => (
            Code::RefusedForSafety,
            "pay nothing out, and repeat the command after `stampede recover finish`: see \
             `stampede recover status`",
        ),
        "NOT_RESTORED" => (
            Code::RefusedForSafety,
            "check --admin; a refund is settled with `stampede refund settle`",
        ),
        "NEW_KEY_REQUIRED" => {
            (Code::RefusedForSafety, "rotate the serial key first: see docs/operate/serial-key.md")
        }
        "NO_REPLACEMENT" => (
            Code::Failed,
            "open a series of the same face value: `stampede recover status` has the command",
        ),
        "RECEIPT_CONFLICT" => (
            Code::Failed,
            "keep the receipt, and follow the runbook of the alert StampedeInvariantViolated",
        ),
        _ => return None,
    })
}

/// Advice on the refusals that keep a refund from being paid twice, or by one clerk alone.
fn about_payouts(reason: &str) -> Option<(Code, &'static str)> {
    Some(match reason {
        "ATTEMPT_OPEN" => (
            Code::RefusedForSafety,
            "do not pay it by hand: `stampede payment get` shows the attempt",
        ),
        "REFUND_CLAIMED" => (
            Code::RefusedForSafety,
            "do not pay it: `stampede payment get` shows the batch and its clerk",
        ),
        "PAYMENT_DISPUTED" => (
            Code::RefusedForSafety,
            "do not pay it yet; record a won dispute with `stampede payment reinstate`, and a \
             lost one with `stampede payment reverse`",
        ),
        "APPROVAL_REQUIRED" => (
            Code::RefusedForSafety,
            "nothing was changed; the second clerk needs credentials with another name than yours",
        ),
        "CALLER_UNKNOWN" => (
            Code::RefusedForSafety,
            "give each clerk a certificate or a key: see docs/operate/security.md",
        ),
        "TRANSFER_FAILED" => {
            (Code::Failed, "check the reference: `stampede payment get` lists the failed transfers")
        }
        "ATTEMPT_STALE" | "TRANSFERS_FULL" => {
            (Code::Failed, "nothing was changed; see `stampede payment get`")
        }
        _ => return None,
    })
}

/// Advice on payments, refunds and orders, and on any other reason.
fn about_money(reason: &str, status: GrpcCode) -> (Code, &'static str) {
    match (reason, status) {
        ("PAYMENT_ID_REUSED", _) => (
            Code::Failed,
            "see `stampede payment get`: another payment needs another --payment-id, and \
             `stampede payment correct` undoes a wrong one",
        ),
        ("ENTRY_UNKNOWN", _) => (
            Code::NotFound,
            "`stampede payment get` shows the positions of the payment and its settlement",
        ),
        ("REFUND_SETTLED", _) => (
            Code::Failed,
            "if the refund was not paid out, undo that with `stampede payment correct \
             --settlement`",
        ),
        (
            "REVERSAL_REUSED" | "CORRECTION_REUSED" | "PAYMENT_REVERSED" | "REVERSAL_TOO_LARGE"
            | "REVERSALS_FULL",
            _,
        ) => (Code::Failed, "nothing was changed; see `stampede payment get`"),
        ("PAYMENT_UNKNOWN", _) => (
            Code::NotFound,
            "the payment was not recorded, or has a different id: see `stampede payment list`",
        ),
        ("ORDER_UNKNOWN", _) => {
            (Code::NotFound, "check the id; `stampede order list` shows all orders")
        }
        ("REFUND_REUSED", _) => (
            Code::Failed,
            "it was already settled differently: check your books, because if you also paid it \
             out, it was refunded twice",
        ),
        ("REFUND_UNKNOWN", _) => {
            (Code::NotFound, "list the refunds due with `stampede refund list`")
        }
        ("REFUND_AMOUNT_WRONG", _) => {
            (Code::Failed, "nothing was settled; look up the amount with `stampede payment get`")
        }
        ("ORDER_NOT_ISSUED" | "ORDER_VOIDED" | "ORDER_EXPIRED", _) => {
            (Code::Failed, "check the order's state with `stampede order get`")
        }
        ("ORDER_ISSUED", _) => (
            Code::Failed,
            "the order is paid: `stampede order void` shows what would be lost and voids it",
        ),
        ("ORDER_STAMPED" | "VOID_WINDOW_CLOSED", _) => {
            (Code::Failed, "the order can no longer be voided; its stamps remain valid")
        }
        ("ORDER_EXHAUSTED" | "BALANCE_EXHAUSTED", _) => {
            (Code::Failed, "order more stamps with `stampede order place`")
        }
        ("POLICY_VERSION_REUSED" | "POLICY_VERSION_SKIPPED", _) => (
            Code::Failed,
            "another operator may have changed the policy; check `stampede settings get`",
        ),
        (_, GrpcCode::NotFound) => (Code::NotFound, "check the id"),
        (_, GrpcCode::InvalidArgument) => {
            (Code::Usage, "correct that value; --help shows what is accepted")
        }
        _ => (Code::Failed, "nothing was changed; see `stampede status`"),
    }
}
