//! Quotas: limits on the stamps that unpaid orders reserve, for each portal and each account.
//!
//! An order counts from its placing until it is paid, cancelled or expired. Orders are counted
//! whether or not a limit is set, so a new limit applies to those that are already open. Only
//! orders that were placed below feature level 2 are not counted.

use std::fmt;

use super::name::PortalName;
use crate::limits;
use crate::names::{AccountId, InvalidValue, LedgerTime, Place, checked_range};

/// The key of a [`Quota`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaHolder {
    Account(AccountId),
    /// Holds the limits for portals that have none of their own. No orders count against it.
    Default,
    Portal(PortalName),
}

impl fmt::Display for QuotaHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account(account) => write!(f, "account {account}"),
            Self::Default => f.write_str("the default quota"),
            Self::Portal(portal) => write!(f, "portal {portal}"),
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Limit {
    /// The default quota's limit applies. In the default quota itself, this means no limit.
    #[default]
    Inherited,
    Unlimited,
    /// 0 admits no new order.
    Stamps(u64),
}

impl Limit {
    /// # Errors
    /// `stamps` is above the highest quota.
    pub fn from_stamps(stamps: u64) -> Result<Self, InvalidValue> {
        checked_range(stamps.into(), 0, limits::QUOTA_STAMPS_MAX).map(Self::Stamps)
    }

    /// Returns the limit in stamps, or `None` if there is no limit. An inherited limit is taken
    /// from `default`.
    #[must_use]
    pub const fn or(self, default: Self) -> Option<u64> {
        match (self, default) {
            (Self::Stamps(stamps), _) | (Self::Inherited, Self::Stamps(stamps)) => Some(stamps),
            (Self::Unlimited | Self::Inherited, _) => None,
        }
    }
}

/// What an operator sets for one portal, or as the default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuotaTerms {
    /// Each change must raise the version by one, so that two operators cannot overwrite each other
    /// unnoticed.
    pub version: u32,
    /// For all of the portal's orders together.
    pub portal: Limit,
    /// For each account that the portal orders for.
    pub account: Limit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaSetting {
    pub terms: QuotaTerms,
    pub place: Place,
}

/// A holder has a record only while it has unpaid stamps, or once it has a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quota {
    pub holder: QuotaHolder,
    /// Stamps of its orders that await their payment.
    pub unpaid: u64,
    /// A time by which all of the holder's unpaid orders expire, or 0 if there are none.
    pub expires_by: LedgerTime,
    /// The limits that an operator has set. Always `None` for an account.
    pub setting: Option<QuotaSetting>,
}

impl Quota {
    /// The quota of a holder without a record.
    #[must_use]
    pub const fn unused(holder: QuotaHolder) -> Self {
        Self { holder, unpaid: 0, expires_by: LedgerTime(0), setting: None }
    }

    #[must_use]
    pub fn terms(&self) -> QuotaTerms {
        self.setting.map(|setting| setting.terms).unwrap_or_default()
    }
}
