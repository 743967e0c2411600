//! Read interface of the ledger ([`LedgerView`]) and two implementations. [`MemoryLedger`] is
//! entirely in memory. [`Overlay`] layers a batch's changes over another view, so that the commands
//! of a batch see each other's effects.
//!
//! Storage provides a third, on disk. [`LedgerView`] documents the contract, and a parity test
//! compares that implementation with [`MemoryLedger`].

#[macro_use]
mod forward;
mod fingerprint_map;
mod memory;
mod overlay;
mod overlay_table;
pub mod payment_ids;

pub use memory::MemoryLedger;
pub use overlay::{Edit, Overlay};

use super::drill::DrillId;
use super::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentId, PaymentName, Place, SeriesCode,
    StampNumber,
};
use super::order::Order;
use super::payment::{Correction, Payment};
use super::policy::Policy;
use super::portal::{Endpoint, PortalName, Quota, QuotaHolder};
use super::recovery::RecoveryTerms;
use super::refund::Refund;
use super::series::Series;
use super::stamping::{Seals, Stamping};
use super::totals::Totals;
use crate::level::FeatureLevel;
use crate::payment::clerk_record::ClerkRecord;
use crate::refund::approval::Approval;

/// A consistent state of the ledger. An error means that the state could not be read, never that a
/// record is absent.
pub trait LedgerView {
    type Error;

    fn series(&self, code: SeriesCode) -> Result<Option<Series>, Self::Error>;
    /// The series with the lowest code, or `None` if no series has been opened.
    fn first_series(&self) -> Result<Option<Series>, Self::Error>;
    fn order(&self, id: OrderId) -> Result<Option<Order>, Self::Error>;
    fn payment(&self, name: &PaymentName) -> Result<Option<Payment>, Self::Error>;
    /// The refund of a payment, whether due or settled.
    fn refund(&self, payment: &PaymentName) -> Result<Option<Refund>, Self::Error>;
    /// The stamping of an order on a document. For a stamping with a reference, pass the key that
    /// [`Self::document`] returns in place of the digest.
    fn stamping(
        &self,
        order: OrderId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, Self::Error>;
    /// The void policy with this version, even if it is no longer in force. Versions start at 1.
    fn policy(&self, version: u32) -> Result<Option<Policy>, Self::Error>;
    fn totals(&self) -> Result<Totals, Self::Error>;
    /// Returns up to `limit` orders that await payment and whose expiry is at or before `until`.
    /// They are sorted by expiry and then by id.
    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, Self::Error>;
    /// The order that this serial was issued to, or else the order that put it on a document.
    fn holder(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<OrderId>, Self::Error>;
    /// The document that a stamp is on, as the key for [`Self::stamping`].
    fn document(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<DocumentDigest>, Self::Error>;
    /// Refunds that are not settled and fell due after `after`, oldest first, at most `limit`.
    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, Self::Error>;

    /// The id of the payment that has this alias. The default is for a ledger at feature level 0,
    /// which has none.
    fn alias(&self, _alias: &PaymentName) -> Result<Option<PaymentId>, Self::Error> {
        Ok(None)
    }

    /// The correction of the entry at this position. The default suits only feature level 0.
    fn correction(&self, _entry: Place) -> Result<Option<Correction>, Self::Error> {
        Ok(None)
    }

    /// The account's first order that has unused stamps and was issued after `after`. The default
    /// is for a ledger at feature level 0, where no command calls this method.
    fn next_unused(
        &self,
        _account: &AccountId,
        _after: Option<Place>,
    ) -> Result<Option<Order>, Self::Error> {
        Ok(None)
    }

    /// The earliest stamping of a document by any order of the account. The default suits only
    /// feature level 0.
    fn account_stamping(
        &self,
        _account: &AccountId,
        _document: DocumentDigest,
    ) -> Result<Option<Stamping>, Self::Error> {
        Ok(None)
    }

    /// Every series, by code. The default is for a ledger below feature level 2, where no command
    /// calls this method.
    #[doc(hidden)]
    fn series_list(&self) -> Result<Vec<Series>, Self::Error> {
        Ok(self.first_series()?.into_iter().collect())
    }

    /// The clerk record under this payment name. The default suits only feature levels below 2.
    #[doc(hidden)]
    fn clerk_record(&self, _payment: &PaymentName) -> Result<Option<ClerkRecord>, Self::Error> {
        Ok(None)
    }

    /// The latest approval for this payment name.
    #[doc(hidden)]
    fn approval(&self, payment: &PaymentName) -> Result<Option<Approval>, Self::Error> {
        Ok(self.clerk_record(payment)?.and_then(|record| record.approval))
    }

    /// The first `limit` payments that name the order and issued no stamps, oldest first. The
    /// default suits only feature levels below 5.
    #[doc(hidden)]
    fn unapplied_payments(
        &self,
        _order: OrderId,
        _limit: usize,
    ) -> Result<Vec<Payment>, Self::Error> {
        Ok(Vec::new())
    }

    /// The feature level by whose rules this state is read. A command is given its level instead.
    #[doc(hidden)]
    fn feature_level(&self) -> Result<FeatureLevel, Self::Error> {
        Ok(FeatureLevel::LATEST)
    }

    /// The files that were sealed with a stamp. The default suits only feature levels below 2.
    #[doc(hidden)]
    fn seals(
        &self,
        _series: SeriesCode,
        _number: StampNumber,
    ) -> Result<Option<Seals>, Self::Error> {
        Ok(None)
    }

    /// The holder's quota, if it has a record. The default suits only feature levels below 2.
    #[doc(hidden)]
    fn quota(&self, _holder: &QuotaHolder) -> Result<Option<Quota>, Self::Error> {
        Ok(None)
    }

    #[doc(hidden)]
    fn quota_or_unused(&self, holder: QuotaHolder) -> Result<Quota, Self::Error> {
        Ok(self.quota(&holder)?.unwrap_or(Quota::unused(holder)))
    }

    /// The portal's webhook endpoint, even if it was removed. The default suits only feature levels
    /// below 2.
    #[doc(hidden)]
    fn endpoint(&self, _portal: PortalName) -> Result<Option<Endpoint>, Self::Error> {
        Ok(None)
    }

    /// The recovery terms from the totals. Nearly every command reads them, so an overlay overrides
    /// this method to avoid copying the totals.
    #[doc(hidden)]
    fn recovery_terms(&self) -> Result<RecoveryTerms, Self::Error> {
        Ok(self.totals()?.recovery.terms)
    }

    /// The stamping that has this serial.
    #[doc(hidden)]
    fn stamping_with(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<Stamping>, Self::Error> {
        let found = self.holder(series, number)?.zip(self.document(series, number)?);
        found.map_or(Ok(None), |(order, key)| self.stamping(order, key))
    }

    /// The ledger of a drill, at the same log position. The default suits only feature level 0.
    fn drill(&self, _drill: DrillId) -> Result<DrillView<'_, Self::Error>, Self::Error> {
        Ok(Box::new(forward::Empty::new()))
    }
}

pub type DrillView<'a, E> = Box<dyn LedgerView<Error = E> + 'a>;
