//! Encoding of quotas and endpoints, and of the commands that configure portals.

mod endpoint;

use stampede_domain::portal::{
    Limit, PortalCommand, PortalName, Quota, QuotaHolder, QuotaSetting, QuotaTerms,
};

use super::fields::Fields;
use super::{Encoding, Spread, Stored, checked, corrupt, message, required};
use crate::proto::portal_command::Command as Kind;
use crate::proto::quota_limit::Limit as LimitKind;
use crate::proto::quota_record::Holder;
use crate::{StorageError, proto};

impl Stored<proto::PortalCommand> for PortalCommand {
    fn store(&self) -> proto::PortalCommand {
        let (portal, kind) = match self {
            Self::SetQuota { portal, terms } => (*portal, Kind::SetQuota(terms.store())),
            Self::ChangeEndpoint { portal, version, request, change } => {
                let mut command = proto::ChangeEndpoint {
                    version: *version,
                    request: request.store(),
                    ..Default::default()
                };
                change.spread(&mut command);
                (Some(*portal), Kind::ChangeEndpoint(command))
            }
            Self::RecordDeliveries { portal, revision, report } => {
                let command = proto::RecordDeliveries { revision: *revision, ..report.store() };
                (Some(*portal), Kind::RecordDeliveries(command))
            }
        };
        proto::PortalCommand { portal: portal.store(), command: Some(kind) }
    }

    fn load(command: &proto::PortalCommand, _: &str, _: &str) -> Result<Self, StorageError> {
        let what = "portal command";
        let portal: Option<PortalName> = load!(what, command.portal)?;
        Ok(match required(what, "command", command.command.as_ref())? {
            Kind::SetQuota(terms) => {
                Self::SetQuota { portal, terms: Stored::load(terms, what, "set_quota")? }
            }
            Kind::ChangeEndpoint(command) => Self::ChangeEndpoint {
                portal: required(what, "portal", portal)?,
                version: command.version,
                change: Spread::gather(command, "endpoint command")?,
                request: load!("endpoint command", command.request)?,
            },
            Kind::RecordDeliveries(command) => Self::RecordDeliveries {
                portal: required(what, "portal", portal)?,
                revision: command.revision,
                report: Stored::load(command, "delivery command", "")?,
            },
        })
    }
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
            record.message::<proto::QuotaTerms>(6, &setting.terms.store());
            record.place(7, setting.place);
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "quota record";
        let record: proto::QuotaRecord = message(what, bytes)?;
        let holder = match required(what, "holder", record.holder.as_ref())? {
            Holder::AccountId(id) => QuotaHolder::Account(Stored::load(id, what, "account_id")?),
            Holder::Default(_) => QuotaHolder::Default,
            Holder::Portal(portal) => QuotaHolder::Portal(Stored::load(portal, what, "portal")?),
        };
        let setting = match load!(what, record.terms)? {
            Some(terms) => Some(QuotaSetting { terms, place: load!(what, record.set)? }),
            None => None,
        };
        let expires_by = load!(what, record.expires_by_ms)?;
        Ok(Self { holder, unpaid: record.unpaid, expires_by, setting })
    }
}

stored! {
    QuotaTerms as proto::QuotaTerms { version, portal, account }
    check check_terms
}

fn check_terms(terms: &QuotaTerms, what: &str) -> Result<(), StorageError> {
    if terms.version == 0 { Err(corrupt(what, "version is 0")) } else { Ok(()) }
}

impl Stored<Option<proto::QuotaLimit>> for Limit {
    fn store(&self) -> Option<proto::QuotaLimit> {
        let limit = match *self {
            Self::Inherited => return None,
            Self::Unlimited => LimitKind::Unlimited(proto::Done {}),
            Self::Stamps(stamps) => LimitKind::Stamps(stamps),
        };
        Some(proto::QuotaLimit { limit: Some(limit) })
    }

    fn load(
        stored: &Option<proto::QuotaLimit>,
        what: &str,
        field: &str,
    ) -> Result<Self, StorageError> {
        let Some(stored) = stored else { return Ok(Self::Inherited) };
        match required(what, field, stored.limit)? {
            LimitKind::Unlimited(_) => Ok(Self::Unlimited),
            LimitKind::Stamps(stamps) => checked(what, field, Self::from_stamps(stamps)),
        }
    }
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
                terms: terms.store(),
                set: terms.map(|_| proto::Place { log_index: 9, offset: 0 }),
            };
            let bytes = record.encode_to_vec();
            assert_eq!(Quota::decode(&bytes).unwrap().encode(), bytes);
        }
    }
}
