//! Read interface of the ledger ([`LedgerView`]) and two implementations. [`MemoryLedger`] is
//! entirely in memory. [`Overlay`] layers a batch's changes over another view, so that the commands
//! of a batch see each other's effects.
//!
//! `kinds.rs` declares each kind of [`Record`] once. A view implements one generic look-up for all
//! of them, and a method for each index.
//!
//! Storage provides a third view, on disk. [`LedgerView`] documents the contract, and a parity test
//! compares that implementation with [`MemoryLedger`].

#[macro_use]
mod forward;
mod fingerprint_map;
mod kinds;
mod memory;
mod overlay;
mod overlay_table;
pub mod payment_ids;
mod record;

pub use kinds::{Change, LookUpAll, ScanAll};
pub use memory::MemoryLedger;
pub use overlay::Overlay;
pub use overlay_table::Edit;
pub use record::{Fallible, LookUp, Record, Rows, Scan, Visitor};

use super::drill::DrillId;
use super::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentId, PaymentName, Place, SeriesCode,
    StampNumber,
};
use super::order::Order;
use super::payment::Payment;
use super::portal::{Quota, QuotaHolder};
use super::recovery::RecoveryTerms;
use super::refund::Refund;
use super::series::Series;
use super::stamping::Stamping;
use super::totals::Totals;
use crate::level::FeatureLevel;
use crate::payment::clerk_record::ClerkRecord;
use crate::refund::approval::Approval;

/// A consistent state of the ledger. The provided methods derive their answers from the others.
pub trait LedgerView: LookUpAll {
    /// The record of this kind that has the key.
    fn get<R: Record>(&self, key: &R::Key) -> Result<Option<R>, Self::Error>
    where
        Self: LookUp<R> + Sized,
    {
        LookUp::<R>::look_up(self, key)
    }

    /// The totals, which are all zero in an empty ledger.
    fn totals(&self) -> Result<Totals, Self::Error> {
        Ok(LookUp::<Totals>::look_up(self, &())?.unwrap_or_default())
    }

    /// The series with the lowest code, or `None` if no series has been opened.
    fn first_series(&self) -> Result<Option<Series>, Self::Error>;

    /// Returns up to `limit` orders that await payment and whose reservation ends at or before
    /// `until`. They are sorted by that time and then by id.
    fn expiring(&self, until: LedgerTime, limit: usize) -> Result<Vec<Order>, Self::Error>;

    /// The order that this serial was issued to, or else the order that put it on a document.
    fn holder(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<OrderId>, Self::Error>;

    /// The document that a stamp is on, as it appears in the key of its stamping.
    fn document(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<DocumentDigest>, Self::Error>;

    /// Refunds that are not settled and fell due after `after`, oldest first, at most `limit`.
    fn refunds_due(&self, after: Option<Place>, limit: usize) -> Result<Vec<Refund>, Self::Error>;

    /// The id of the payment that has this alias.
    fn alias(&self, alias: &PaymentName) -> Result<Option<PaymentId>, Self::Error>;

    /// The account's first order that has unused stamps and was issued after `after`.
    fn next_unused(
        &self,
        account: &AccountId,
        after: Option<Place>,
    ) -> Result<Option<Order>, Self::Error>;

    /// The earliest stamping of a document by any order of the account.
    fn account_stamping(
        &self,
        account: &AccountId,
        document: DocumentDigest,
    ) -> Result<Option<Stamping>, Self::Error>;

    /// Every series, by code.
    fn series_list(&self) -> Result<Vec<Series>, Self::Error>;

    /// The latest approval for this payment name.
    fn approval(&self, payment: &PaymentName) -> Result<Option<Approval>, Self::Error> {
        Ok(LookUp::<ClerkRecord>::look_up(self, payment)?.and_then(|record| record.approval))
    }

    /// The first `limit` payments that name the order and issued no stamps, oldest first.
    fn unapplied_payments(&self, order: OrderId, limit: usize)
    -> Result<Vec<Payment>, Self::Error>;

    /// The feature level by whose rules this state is read. A command is given its level instead.
    fn feature_level(&self) -> Result<FeatureLevel, Self::Error>;

    fn quota_or_unused(&self, holder: QuotaHolder) -> Result<Quota, Self::Error> {
        Ok(LookUp::<Quota>::look_up(self, &holder)?.unwrap_or(Quota::unused(holder)))
    }

    /// The recovery terms from the totals. Nearly every command reads them, so an overlay overrides
    /// this method to avoid copying the totals.
    fn recovery_terms(&self) -> Result<RecoveryTerms, Self::Error> {
        Ok(self.totals()?.recovery.terms)
    }

    /// The stamping that has this serial.
    fn stamping_with(
        &self,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<Stamping>, Self::Error> {
        let found = self.holder(series, number)?.zip(self.document(series, number)?);
        found.map_or(Ok(None), |key| LookUp::<Stamping>::look_up(self, &key))
    }

    /// The ledger of a drill, at the same log position.
    fn drill(&self, drill: DrillId) -> Result<DrillView<'_, Self::Error>, Self::Error>;
}

pub type DrillView<'a, E> = Box<dyn LedgerView<Error = E> + 'a>;
