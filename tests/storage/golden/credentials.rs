//! Samples of what feature levels 2 and 6 store of credentials.

use stampede_domain::access::AccessState;
use stampede_domain::access::certificates::SeenCertificate;
use stampede_domain::access::life_cycle::{LifeCycleChange, RevokedName};
use stampede_domain::cluster::{ClusterCommand, ClusterOutcome, ClusterState};
use stampede_domain::{Caller, Credential, LedgerTime, Role};
use stampede_storage::audit::{AuditBody, AuditRecord};
use stampede_storage::{CommandBatch, LedgerMeta, codec};

use super::{audit_record, meta};

fn level_two_changes() -> Vec<LifeCycleChange> {
    let clerk = |name, credential| Caller::new(Role::Clerk, name, credential).unwrap();
    let id = [1; 8];
    let holder = clerk("desk", Credential::ApiKey);
    let revoked = RevokedName {
        holder: clerk("leaver", Credential::Certificate),
        in_every_role: false,
        valid_from_until: LedgerTime(900_000),
    };
    vec![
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

fn level_six_changes() -> Vec<LifeCycleChange> {
    let holder = Caller::new(Role::Clerk, "leaver", Credential::Certificate).unwrap();
    let seen = SeenCertificate {
        holder,
        valid_from: LedgerTime(1),
        expires_at: LedgerTime(90),
        last_used_at: LedgerTime(7),
    };
    let revoked =
        RevokedName { holder, in_every_role: true, valid_from_until: LedgerTime(900_000) };
    vec![
        LifeCycleChange::RecordCertificateUse { public_key: [4; 32], seen },
        LifeCycleChange::RevokeName(revoked),
    ]
}

fn record(change: LifeCycleChange) -> AuditRecord {
    let caller = Caller::new(Role::Admin, "ops", Credential::Certificate).unwrap();
    let caller = Some(caller.with_credential_id(Some([3; 8])));
    let command = ClusterCommand::ChangeAccess { change: change.into(), caller };
    audit_record(AuditBody::Commands {
        batch: CommandBatch::of_cluster(LedgerTime(7), command),
        commands: Vec::new(),
        cluster: Some(ClusterOutcome::Done),
    })
}

fn meta_after(changes: &[LifeCycleChange]) -> LedgerMeta {
    let mut access = AccessState::default();
    for change in changes {
        access.apply((*change).into(), LedgerTime(7)).unwrap();
    }
    LedgerMeta {
        cluster: ClusterState { access: access.into(), ..ClusterState::default() },
        ..meta()
    }
}

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let mut all = Vec::new();
    for changes in [level_two_changes(), level_six_changes()] {
        for change in &changes {
            all.push(("audit of credentials", codec::encode_audit_record(&record(*change))));
        }
        all.push(("meta with credentials", codec::encode_meta(&meta_after(&changes))));
    }
    all
}

#[test]
fn life_cycle_of_credentials_round_trips() {
    let changes = [level_two_changes(), level_six_changes()].concat();
    for record in changes.iter().copied().map(record) {
        assert_eq!(
            codec::decode_audit_record(&codec::encode_audit_record(&record)).unwrap(),
            record
        );
    }

    let meta = meta_after(&changes);
    assert_eq!(codec::decode_meta(&codec::encode_meta(&meta)).unwrap(), meta);
}
