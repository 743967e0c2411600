//! The commands that configure portals, on the wire.

use stampede_domain::portal::{Limit, PortalCommand, QuotaTerms};
use stampede_proto::admin;
use stampede_proto::admin::logged_command::Command as Logged;
use stampede_proto::admin::quota_limit::Limit as WireLimit;

pub(super) fn logged(command: &PortalCommand) -> Logged {
    match command {
        PortalCommand::SetQuota { portal, terms } => Logged::SetQuota(admin::SetQuotaRequest {
            portal: portal.map(|portal| portal.to_string()).unwrap_or_default(),
            terms: Some(quota_terms(*terms)),
        }),
        PortalCommand::ChangeEndpoint { portal, .. }
        | PortalCommand::RecordDeliveries { portal, .. } => {
            Logged::Endpoint(admin::EndpointCommand {
                portal: portal.to_string(),
                command: command.name().to_owned(),
            })
        }
    }
}

pub const fn quota_terms(terms: QuotaTerms) -> admin::QuotaTerms {
    let QuotaTerms { version, portal, account } = terms;
    admin::QuotaTerms {
        version,
        portal_limit: quota_limit(portal),
        account_limit: quota_limit(account),
    }
}

pub const fn quota_limit(limit: Limit) -> Option<admin::QuotaLimit> {
    match limit {
        Limit::Inherited => None,
        Limit::Unlimited => Some(admin::QuotaLimit { limit: Some(WireLimit::Unlimited(true)) }),
        Limit::Stamps(stamps) => Some(admin::QuotaLimit { limit: Some(WireLimit::Stamps(stamps)) }),
    }
}
