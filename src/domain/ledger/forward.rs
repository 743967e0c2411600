//! Views that pass every look-up on to another view.

use super::{DrillView, LedgerView};
use crate::drill::DrillId;

/// Implements the look-ups of [`LedgerView`] by calling the same method on `$target`. `$convert`
/// converts the errors.
///
/// It leaves out `drill`. With `records`, it also leaves out the totals and the feature level.
#[macro_export]
macro_rules! forward_look_ups {
    (records, $this:ident => $target:expr, $convert:expr) => {
        $crate::forward_look_ups! { @each $this => $target, $convert;
            series(code: $crate::SeriesCode) -> Option<$crate::Series>;
            first_series() -> Option<$crate::Series>;
            series_list() -> Vec<$crate::Series>;
            order(id: $crate::OrderId) -> Option<$crate::Order>;
            payment(name: &$crate::PaymentName) -> Option<$crate::Payment>;
            refund(payment: &$crate::PaymentName) -> Option<$crate::Refund>;
            stamping(order: $crate::OrderId, document: $crate::DocumentDigest)
                -> Option<$crate::Stamping>;
            policy(version: u32) -> Option<$crate::Policy>;
            expiring(until: $crate::LedgerTime, limit: usize) -> Vec<$crate::Order>;
            holder(series: $crate::SeriesCode, number: $crate::StampNumber)
                -> Option<$crate::OrderId>;
            document(series: $crate::SeriesCode, number: $crate::StampNumber)
                -> Option<$crate::DocumentDigest>;
            refunds_due(after: Option<$crate::Place>, limit: usize) -> Vec<$crate::Refund>;
            alias(alias: &$crate::PaymentName) -> Option<$crate::PaymentId>;
            correction(entry: $crate::Place) -> Option<$crate::Correction>;
            clerk_record(payment: &$crate::PaymentName)
                -> Option<$crate::payment::clerk_record::ClerkRecord>;
            unapplied_payments(order: $crate::OrderId, limit: usize) -> Vec<$crate::Payment>;
            seals(series: $crate::SeriesCode, number: $crate::StampNumber)
                -> Option<$crate::stamping::Seals>;
            quota(holder: &$crate::portal::QuotaHolder) -> Option<$crate::portal::Quota>;
            endpoint(portal: $crate::portal::PortalName) -> Option<$crate::portal::Endpoint>;
            next_unused(account: &$crate::AccountId, after: Option<$crate::Place>)
                -> Option<$crate::Order>;
            account_stamping(account: &$crate::AccountId, document: $crate::DocumentDigest)
                -> Option<$crate::Stamping>;
        }
    };
    ($this:ident => $target:expr, $convert:expr) => {
        $crate::forward_look_ups!(records, $this => $target, $convert);
        $crate::forward_look_ups! { @each $this => $target, $convert;
            totals() -> $crate::Totals;
            recovery_terms() -> $crate::recovery::RecoveryTerms;
            feature_level() -> $crate::FeatureLevel;
        }
    };
    (@each $this:ident => $target:expr, $convert:expr; $($name:ident($($argument:ident: $type:ty),*) -> $found:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> Result<$found, Self::Error> {
            let $this = self;
            $target.$name($($argument),*).map_err($convert)
        })*
    };
}

impl<V: LedgerView + ?Sized> LedgerView for &V {
    type Error = V::Error;

    forward_look_ups!(this => **this, std::convert::identity);

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, V::Error>, V::Error> {
        V::drill(self, drill)
    }
}

impl<V: LedgerView + ?Sized> LedgerView for Box<V> {
    type Error = V::Error;

    forward_look_ups!(this => **this, std::convert::identity);

    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, V::Error>, V::Error> {
        V::drill(self, drill)
    }
}
