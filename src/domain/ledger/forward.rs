//! Views that pass every look-up on to another view.

use std::marker::PhantomData;

use super::{DrillView, LedgerView, MemoryLedger};
use crate::drill::DrillId;
use crate::level::FeatureLevel;
use crate::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentId, PaymentName, Place, SeriesCode,
    StampNumber,
};
use crate::order::Order;
use crate::payment::clerk_record::ClerkRecord;
use crate::payment::{Correction, Payment};
use crate::policy::Policy;
use crate::portal::{Endpoint, PortalName, Quota, QuotaHolder};
use crate::recovery::RecoveryTerms;
use crate::refund::Refund;
use crate::series::Series;
use crate::stamping::{Seals, Stamping};
use crate::totals::Totals;

/// Implements every look-up of [`LedgerView`] except `drill` by calling the same method on
/// `$target`. `$convert` converts the errors.
macro_rules! forward_look_ups {
    ($this:ident => $target:expr, $convert:expr) => {
        forward_look_ups! { @each $this => $target, $convert;
            series(code: SeriesCode) -> Option<Series>;
            first_series() -> Option<Series>;
            series_list() -> Vec<Series>;
            order(id: OrderId) -> Option<Order>;
            payment(name: &PaymentName) -> Option<Payment>;
            refund(payment: &PaymentName) -> Option<Refund>;
            stamping(order: OrderId, document: DocumentDigest) -> Option<Stamping>;
            policy(version: u32) -> Option<Policy>;
            totals() -> Totals;
            recovery_terms() -> RecoveryTerms;
            expiring(until: LedgerTime, limit: usize) -> Vec<Order>;
            holder(series: SeriesCode, number: StampNumber) -> Option<OrderId>;
            document(series: SeriesCode, number: StampNumber) -> Option<DocumentDigest>;
            refunds_due(after: Option<Place>, limit: usize) -> Vec<Refund>;
            alias(alias: &PaymentName) -> Option<PaymentId>;
            correction(entry: Place) -> Option<Correction>;
            clerk_record(payment: &PaymentName) -> Option<ClerkRecord>;
            unapplied_payments(order: OrderId, limit: usize) -> Vec<Payment>;
            feature_level() -> FeatureLevel;
            seals(series: SeriesCode, number: StampNumber) -> Option<Seals>;
            quota(holder: &QuotaHolder) -> Option<Quota>;
            endpoint(portal: PortalName) -> Option<Endpoint>;
            next_unused(account: &AccountId, after: Option<Place>) -> Option<Order>;
            account_stamping(account: &AccountId, document: DocumentDigest) -> Option<Stamping>;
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

/// A ledger without records, whose look-ups never fail with `E`.
pub(super) struct Empty<E>(MemoryLedger, PhantomData<fn() -> E>);

impl<E> Empty<E> {
    pub(super) fn new() -> Self {
        Self(MemoryLedger::default(), PhantomData)
    }
}

impl<E> LedgerView for Empty<E> {
    type Error = E;

    forward_look_ups!(this => this.0, |never| match never {});
}
