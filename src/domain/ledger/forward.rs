//! Views that pass every read on to another view.

use super::{DrillView, Fallible, LedgerView, LookUp, Record};
use crate::drill::DrillId;

/// Implements the queries of [`LedgerView`] by calling the same method on `$target`. `$convert`
/// converts the errors.
///
/// It leaves out `drill`. With `indexes`, it also leaves out the totals and the feature level.
#[macro_export]
macro_rules! forward_queries {
    (indexes, $this:ident => $target:expr, $convert:expr) => {
        $crate::forward_queries! { @each $this => $target, $convert;
            first_series() -> Option<$crate::Series>;
            series_list() -> Vec<$crate::Series>;
            expiring(until: $crate::LedgerTime, limit: usize) -> Vec<$crate::Order>;
            holder(series: $crate::SeriesCode, number: $crate::StampNumber)
                -> Option<$crate::OrderId>;
            document(series: $crate::SeriesCode, number: $crate::StampNumber)
                -> Option<$crate::DocumentDigest>;
            refunds_due(after: Option<$crate::Place>, limit: usize) -> Vec<$crate::Refund>;
            alias(alias: &$crate::PaymentName) -> Option<$crate::PaymentId>;
            unapplied_payments(order: $crate::OrderId, limit: usize) -> Vec<$crate::Payment>;
            next_unused(account: &$crate::AccountId, after: Option<$crate::Place>)
                -> Option<$crate::Order>;
            account_stamping(account: &$crate::AccountId, document: $crate::DocumentDigest)
                -> Option<$crate::Stamping>;
        }
    };
    ($this:ident => $target:expr, $convert:expr) => {
        $crate::forward_queries!(indexes, $this => $target, $convert);
        $crate::forward_queries! { @each $this => $target, $convert;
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

macro_rules! pointer_to_view {
    ($pointer:ty) => {
        impl<V: Fallible + ?Sized> Fallible for $pointer {
            type Error = V::Error;
        }

        impl<R: Record, V: LookUp<R> + ?Sized> LookUp<R> for $pointer {
            fn look_up(&self, key: &R::Key) -> Result<Option<R>, V::Error> {
                V::look_up(self, key)
            }
        }

        impl<V: LedgerView + ?Sized> LedgerView for $pointer {
            forward_queries!(this => **this, std::convert::identity);

            fn drill(&self, drill: DrillId) -> Result<DrillView<'_, V::Error>, V::Error> {
                V::drill(self, drill)
            }
        }
    };
}

pointer_to_view!(&V);
pointer_to_view!(Box<V>);
