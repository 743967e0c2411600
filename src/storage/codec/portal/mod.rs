//! Encoding of quotas and endpoints, and of the commands that configure portals.

mod endpoint;

use stampede_domain::portal::{
    Limit, PortalCommand, PortalName, Quota, QuotaHolder, QuotaSetting, QuotaTerms,
};
use stampede_domain::{AccountId, LedgerTime};

use super::fields::Fields;
use super::{Encoding, checked, corrupt, message, place, required};
use crate::proto::portal_command::Command as Kind;
use crate::proto::quota_limit::Limit as LimitKind;
use crate::proto::quota_record::Holder;
use crate::{StorageError, proto};

pub(super) fn command_to_proto(command: &PortalCommand) -> proto::PortalCommand {
    let (portal, kind) = match command {
        PortalCommand::SetQuota { portal, terms } => {
            (*portal, Kind::SetQuota(terms_to_proto(*terms)))
        }
        PortalCommand::ChangeEndpoint { portal, version, request, change } => (
            Some(*portal),
            Kind::ChangeEndpoint(endpoint::change_to_proto(*version, *request, change)),
        ),
        PortalCommand::RecordDeliveries { portal, revision, report } => {
            (Some(*portal), Kind::RecordDeliveries(endpoint::report_to_proto(*revision, report)))
        }
    };
    proto::PortalCommand {
        portal: portal.map(|portal| portal.to_string()).unwrap_or_default(),
        command: Some(kind),
    }
}

pub(super) fn command_from_proto(
    command: &proto::PortalCommand,
) -> Result<PortalCommand, StorageError> {
    let what = "portal command";
    let portal = optional_name(what, &command.portal)?;
    Ok(match required(what, "command", command.command.as_ref())? {
        Kind::SetQuota(terms) => {
            PortalCommand::SetQuota { portal, terms: terms_from_proto(what, terms)? }
        }
        Kind::ChangeEndpoint(change) => {
            endpoint::change_from_proto(required(what, "portal", portal)?, change)?
        }
        Kind::RecordDeliveries(report) => {
            endpoint::report_from_proto(required(what, "portal", portal)?, report)?
        }
    })
}

pub(super) fn optional_name(what: &str, portal: &str) -> Result<Option<PortalName>, StorageError> {
    checked(what, "portal", (!portal.is_empty()).then(|| PortalName::new(portal)).transpose())
}

impl Encoding for Quota {
    fn write(&self, bytes: &mut Vec<u8>) {
        let mut record = Fields(bytes);
        match &self.holder {
            QuotaHolder::Account(account) => record.bytes(1, account.as_str()),
            QuotaHolder::Default => record.message(2, &proto::Done {}),
            QuotaHolder::Portal(portal) => record.bytes(3, portal.as_str()),
        }
        record.number(4, self.unpaid);
        record.number(5, self.expires_by.0);
        if let Some(setting) = self.setting {
            record.message(6, &terms_to_proto(setting.terms));
            record.place(7, setting.place);
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "quota record";
        let record: proto::QuotaRecord = message(what, bytes)?;
        let holder = match required(what, "holder", record.holder)? {
            Holder::AccountId(account) => {
                QuotaHolder::Account(checked(what, "account_id", AccountId::new(&account))?)
            }
            Holder::Default(_) => QuotaHolder::Default,
            Holder::Portal(portal) => {
                QuotaHolder::Portal(checked(what, "portal", PortalName::new(&portal))?)
            }
        };
        let setting = |terms| {
            Ok(QuotaSetting {
                terms: terms_from_proto(what, terms)?,
                place: place(what, "set", record.set)?,
            })
        };
        let setting = record.terms.as_ref().map(setting).transpose()?;
        Ok(Quota {
            holder,
            unpaid: record.unpaid,
            expires_by: LedgerTime(record.expires_by_ms),
            setting,
        })
    }
}

fn terms_to_proto(terms: QuotaTerms) -> proto::QuotaTerms {
    let limit = |limit| match limit {
        Limit::Inherited => None,
        Limit::Unlimited => {
            Some(proto::QuotaLimit { limit: Some(LimitKind::Unlimited(proto::Done {})) })
        }
        Limit::Stamps(stamps) => Some(proto::QuotaLimit { limit: Some(LimitKind::Stamps(stamps)) }),
    };
    proto::QuotaTerms {
        version: terms.version,
        portal: limit(terms.portal),
        account: limit(terms.account),
    }
}

fn terms_from_proto(what: &str, terms: &proto::QuotaTerms) -> Result<QuotaTerms, StorageError> {
    let limit = |field, limit: Option<proto::QuotaLimit>| match limit
        .map(|it| required(what, field, it.limit))
        .transpose()?
    {
        None => Ok(Limit::Inherited),
        Some(LimitKind::Unlimited(_)) => Ok(Limit::Unlimited),
        Some(LimitKind::Stamps(stamps)) => checked(what, field, Limit::from_stamps(stamps)),
    };
    if terms.version == 0 {
        return Err(corrupt(what, "version is 0"));
    }
    Ok(QuotaTerms {
        version: terms.version,
        portal: limit("portal", terms.portal)?,
        account: limit("account", terms.account)?,
    })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    #[test]
    fn quota_has_the_bytes_of_its_message() {
        let terms = QuotaTerms { version: 1, portal: Limit::Unlimited, account: Limit::Stamps(0) };
        for (holder, unpaid, terms) in [
            (Holder::AccountId("shop.a".to_owned()), 2, None),
            (Holder::Default(proto::Done {}), 0, Some(terms)),
            (Holder::Portal("shop".to_owned()), 300, Some(terms)),
        ] {
            let record = proto::QuotaRecord {
                holder: Some(holder),
                unpaid,
                expires_by_ms: 1_000 * unpaid,
                terms: terms.map(terms_to_proto),
                set: terms.map(|_| proto::Place { log_index: 9, offset: 0 }),
            };
            let bytes = record.encode_to_vec();
            assert_eq!(Quota::decode(&bytes).unwrap().encode(), bytes);
        }
    }
}
