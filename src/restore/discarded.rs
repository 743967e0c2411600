//! Files that list the discarded writes: their audit lines, recovery receipts and payouts.
//!
//! The files have temporary names until the restore is about to finish. They never replace an
//! existing file.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use stampede_audit::render_line;
use stampede_base::exit::{Code, Failure};
use stampede_domain::ledger::payment_ids;
use stampede_domain::payment::Undone;
use stampede_domain::recovery::{LostSale, LostStamping, SaleEffects};
use stampede_domain::serial_keys::KeyRing;
use stampede_domain::stamping::SealedFile;
use stampede_domain::{
    AccountId, DocumentDigest, Event, LedgerTime, LedgerView, Order, OrderId, PaymentOutcome,
    PaymentReport, Series, SeriesCode, StampNumber, Stamping,
};
use stampede_storage::StorageError;
use stampede_storage::audit::AuditRecord;
use stampede_storage::codec::receipt;
use tempfile::NamedTempFile;

use super::transfers::Transfers;

/// The paths of the files that were written. A file that would be empty is not written.
#[derive(Debug, Clone, Default)]
pub struct DiscardedFiles {
    pub records: Option<PathBuf>,
    pub receipts: Option<PathBuf>,
    pub payouts: Option<PathBuf>,
}

/// A file under a temporary name.
struct Draft {
    path: PathBuf,
    file: BufWriter<NamedTempFile>,
    is_empty: bool,
    /// The first failure, which is reported at the end.
    result: io::Result<()>,
}

impl Draft {
    fn create(path: PathBuf, header: &str) -> Result<Self, Failure> {
        if path.symlink_metadata().is_ok() {
            let next = "nothing was changed; keep that file, and give --discarded another name";
            return Err(Failure::new(
                Code::RefusedForSafety,
                format!("{} already exists", path.display()),
                next,
            ));
        }
        let file = tempfile::Builder::new().prefix("discarded-").tempfile_in(folder_of(&path));
        let mut file = BufWriter::new(file.map_err(|error| unwritable(&path, &error))?);
        let result = file.write_all(header.as_bytes());
        Ok(Self { path, file, is_empty: true, result })
    }

    fn add(&mut self, line: io::Result<String>) {
        self.is_empty = false;
        if self.result.is_ok() {
            self.result = line.and_then(|line| writeln!(self.file, "{line}"));
        }
    }

    fn sync(&mut self) -> Result<(), Failure> {
        let written = std::mem::replace(&mut self.result, Ok(())).and_then(|()| self.file.flush());
        written
            .and_then(|()| self.file.get_ref().as_file().sync_all())
            .map_err(|error| unwritable(&self.path, &error))
    }

    fn publish(self) -> Result<Option<PathBuf>, Failure> {
        let Self { path, file, is_empty, .. } = self;
        if is_empty {
            return Ok(None);
        }
        file.into_parts().0.persist_noclobber(&path).map_err(|error| unwritable(&path, &error))?;
        File::open(folder_of(&path))
            .and_then(|folder| folder.sync_all())
            .map_err(|error| unwritable(&path, &error))?;
        Ok(Some(path))
    }
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn unwritable(path: &Path, error: &dyn Display) -> Failure {
    Failure::new(
        Code::Failed,
        format!("cannot write {}: {error}", path.display()),
        "give --discarded a file in a writable folder",
    )
}

pub(super) struct DiscardedWrites {
    records: Draft,
    receipts: Draft,
    payouts: Draft,
    accounts: BTreeMap<OrderId, AccountId>,
    sales: Vec<LostSale>,
    /// The position in `sales` of each order's latest sale. Two histories may have sold one order.
    latest_sales: BTreeMap<OrderId, usize>,
    /// The positions of the sales whose payment turned out to be wrong.
    corrected_sales: BTreeSet<usize>,
    /// Each stamping, with its sale's position in `sales`. The position is `None` if the sale is in
    /// the kept history.
    stampings: Vec<(LostStamping, Option<usize>)>,
    /// For each pair of a stamp and a document, the position of the latest entry in `stampings`.
    latest_stampings: BTreeMap<(SeriesCode, StampNumber, DocumentDigest), usize>,
    /// Each seal, with its stamping's position in `stampings`. The position is `None` if the
    /// stamping is in the kept history.
    seals: Vec<(SealedFile, Option<usize>)>,
    transfers: Transfers,
}

impl DiscardedWrites {
    /// The audit lines go to `path`, and the other two files next to it.
    pub(super) fn create(path: &Path) -> Result<Self, Failure> {
        Ok(Self {
            records: Draft::create(path.to_owned(), "")?,
            receipts: Draft::create(path.with_extension("receipts.csv"), "recovery_receipt\n")?,
            payouts: Draft::create(
                path.with_extension("payouts.csv"),
                "payment,amount,reference,status\n",
            )?,
            accounts: BTreeMap::new(),
            sales: Vec::new(),
            latest_sales: BTreeMap::new(),
            corrected_sales: BTreeSet::new(),
            stampings: Vec::new(),
            latest_stampings: BTreeMap::new(),
            seals: Vec::new(),
            transfers: Transfers::default(),
        })
    }

    /// Lists a discarded record. An entry that is not known to be committed gets no receipt,
    /// because a later leader may have sold its serials again. Its payouts are still listed,
    /// because a payout is recorded only after the money was sent.
    pub(super) fn add(&mut self, record: &AuditRecord, bytes: &[u8], is_committed: bool) {
        self.records.add(render_line(bytes).map_err(io::Error::other));
        for audited in record.body.commands() {
            let Some(event) = audited.event(None) else { continue };
            self.transfers.add(&audited.command.action, &audited.reply.outcome);
            if is_committed {
                self.add_receipt(event, record.ledger_time);
            }
        }
    }

    fn add_receipt(&mut self, event: Event<'_>, now: LedgerTime) {
        match event {
            Event::OrderPlaced { order, account, .. } => {
                self.accounts.insert(order, account.clone());
            }
            Event::PaymentRecorded { report, outcome } => self.add_paid(report.clone(), outcome),
            Event::DocumentStamped(stamp) => self.add_stamping(stamp.stamped_at(now)),
            Event::SealRecorded(seal) => self.add_seal(*seal),
            Event::SaleRestored { sale, .. } => self.add_sale(sale.clone()),
            Event::StampingRestored { stamp, at } => self.add_stamping(stamp.stamped_at(at)),
            Event::PaymentReapplied(SaleEffects { order, recorded: Some(recorded), .. }) => {
                let (name, amount, fee, outcome) = recorded;
                let mut report = PaymentReport::new(name.clone(), *order, *amount);
                report.details.fee = *fee;
                self.add_paid(report, outcome);
            }
            Event::EntryCorrected(correction) => {
                if let Undone::Payment(PaymentOutcome::Applied(_)) = correction.undone {
                    self.corrected_sales.extend(self.latest_sales.get(&correction.order));
                }
            }
            _ => {}
        }
    }

    fn add_paid(&mut self, report: PaymentReport, outcome: &PaymentOutcome) {
        if let Some(serials) = outcome.serials() {
            let account = self.accounts.get(&report.order).cloned();
            self.add_sale(LostSale::new(report, account, serials));
        }
    }

    fn add_sale(&mut self, sale: LostSale) {
        self.latest_sales.insert(sale.order, self.sales.len());
        self.sales.push(sale);
    }

    fn add_stamping(&mut self, stamping: LostStamping) {
        self.latest_stampings
            .insert((stamping.series, stamping.number, stamping.document), self.stampings.len());
        self.stampings.push((stamping, self.latest_sales.get(&stamping.order).copied()));
    }

    fn add_seal(&mut self, seal: SealedFile) {
        let key = (seal.series, seal.number, seal.document);
        let stamping = self.latest_stampings.get(&key).copied();
        self.seals.push((seal, stamping));
    }

    /// Completes the files. `restored` is the new ledger, which has the lost series too.
    pub(super) fn write(
        &mut self,
        restored: &impl LedgerView<Error = StorageError>,
        keys: &KeyRing,
    ) -> Result<(), Failure> {
        self.write_receipts(restored, keys)
            .map_err(|error| unwritable(&self.receipts.path, &error))?;
        for (payment, amount, reference) in self.transfers.iter() {
            let quoted = |text: &str| format!("\"{}\"", text.replace('"', "\"\""));
            self.payouts.add(Ok(format!(
                "{},{},{},paid",
                quoted(&payment.to_string()),
                amount.as_idr(),
                quoted(reference.as_str())
            )));
        }
        [&mut self.records, &mut self.receipts, &mut self.payouts]
            .into_iter()
            .try_for_each(Draft::sync)
    }

    fn write_receipts(
        &mut self,
        restored: &impl LedgerView<Error = StorageError>,
        keys: &KeyRing,
    ) -> Result<(), StorageError> {
        let key_of = |code| {
            Ok::<_, StorageError>(
                restored.get::<Series>(&code)?.and_then(|series| keys.get(series.key_check)),
            )
        };
        for (_, sale) in
            self.sales.iter().enumerate().filter(|(nth, _)| !self.corrected_sales.contains(nth))
        {
            if let Some(key) = key_of(sale.serials.series)? {
                self.receipts.add(Ok(receipt::encode((sale, key), None, None)));
            }
        }
        let mut add = |(stamping, sale): (LostStamping, Option<usize>),
                       sealed: Option<DocumentDigest>| {
            let sale = match sale {
                Some(nth) => Some(self.sales[nth].clone()),
                None => kept_sale(restored, stamping.order)?,
            };
            if let Some(sale) = sale
                && let Some((sale_key, key)) =
                    key_of(sale.serials.series)?.zip(key_of(stamping.series)?)
            {
                self.receipts.add(Ok(receipt::encode(
                    (&sale, sale_key),
                    Some((&stamping, key)),
                    sealed,
                )));
            }
            Ok::<_, StorageError>(())
        };
        self.stampings.iter().try_for_each(|stamping| add(*stamping, None))?;
        for (seal, stamping) in &self.seals {
            let stamping = match stamping {
                Some(nth) => Some(self.stampings[*nth]),
                None => kept_stamping(restored, seal)?.map(|stamping| (stamping, None)),
            };
            stamping.map_or(Ok(()), |stamping| add(stamping, Some(seal.file)))?;
        }
        Ok(())
    }

    pub(super) fn publish(self) -> Result<DiscardedFiles, Failure> {
        Ok(DiscardedFiles {
            records: self.records.publish()?,
            receipts: self.receipts.publish()?,
            payouts: self.payouts.publish()?,
        })
    }
}

fn kept_sale<V: LedgerView>(view: &V, order: OrderId) -> Result<Option<LostSale>, V::Error> {
    let Some(order) = view.get::<Order>(&order)? else { return Ok(None) };
    let payment =
        order.issue().map(|issue| payment_ids::find(view, &issue.paid_by)).transpose()?.flatten();
    Ok(LostSale::from_order(&order, payment.as_ref()))
}

fn kept_stamping<V: LedgerView>(
    view: &V,
    seal: &SealedFile,
) -> Result<Option<LostStamping>, V::Error> {
    let SealedFile { series, number, document, .. } = *seal;
    let stamping =
        view.stamping_with(series, number)?.filter(|stamping| stamping.document == document);
    Ok(stamping.map(|Stamping { order, at, reference, .. }| LostStamping {
        order,
        document,
        series,
        number,
        at,
        reference,
    }))
}
