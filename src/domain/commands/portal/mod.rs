//! Commands that configure portals, and the quotas that orders count against.

mod endpoint;
pub(super) mod quota;

use super::Step;
use crate::decision::Decision;
use crate::ledger::LedgerView;
use crate::portal::PortalCommand;

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    command: &PortalCommand,
) -> Result<Decision, V::Error> {
    match command {
        PortalCommand::SetQuota { portal, terms } => quota::set(view, step, *portal, *terms),
        PortalCommand::ChangeEndpoint { portal, version, request, change } => {
            endpoint::change(view, step, *portal, (*version, *request), change)
        }
        PortalCommand::RecordDeliveries { portal, revision, report } => {
            endpoint::record(view, step, *portal, *revision, report)
        }
    }
}
