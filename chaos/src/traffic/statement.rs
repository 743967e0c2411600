//! A statement of the drill's simulated Midtrans charges, formatted like an export from Midtrans's
//! dashboard.

use std::io::{self, Write};
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use stampede_chaos_client::Gateway;
use stampede_chaos_history::{PaymentId, Request, ReversalKind};
use stampede_chaos_util::hash::Table;

use super::charge::Charge;
use super::incidents::Reversal;

/// Midtrans shows times in Western Indonesian Time, without an offset.
const WIB_OFFSET: Duration = Duration::from_secs(7 * 60 * 60);

struct Row {
    /// On the run's clock.
    charged_ns: u64,
    amount_idr: i64,
    returned_idr: i64,
    /// The kind of the latest reversal.
    kind: Option<ReversalKind>,
}

/// The statement's rows. None are kept by default, because most scenarios have millions of charges
/// and need no statement.
#[derive(Default)]
pub struct Statement {
    is_kept: bool,
    rows: Mutex<Table<PaymentId, Row>>,
    /// The notifications that were lost.
    lost: Mutex<Vec<Request>>,
}

impl Statement {
    pub(crate) fn new(is_kept: bool) -> Self {
        Self { is_kept, ..Self::default() }
    }

    pub(crate) fn note_charge(&self, charge: &Charge, charged_ns: u64) {
        if self.is_kept && charge.is_of(Gateway::Midtrans) {
            let row =
                Row { charged_ns, amount_idr: charge.amount_idr, returned_idr: 0, kind: None };
            self.rows.lock().insert(charge.payment.payment_id.clone(), row);
        }
    }

    pub(crate) fn note_return(&self, charge: &Charge, amount_idr: i64, kind: ReversalKind) {
        if let Some(row) = self.rows.lock().get_mut(&charge.payment.payment_id) {
            row.returned_idr += amount_idr;
            row.kind = Some(kind);
        }
    }

    pub(crate) fn note_undone(&self, charge: &Charge, reversal: &Reversal) {
        if let Some(row) = self.rows.lock().get_mut(&charge.payment.payment_id) {
            row.returned_idr -= reversal.amount_idr;
            row.kind = row.kind.filter(|_| row.returned_idr > 0);
        }
    }

    pub(crate) fn note_loss(&self, charge: &Charge) {
        self.lost.lock().push(charge.notice());
    }

    /// The requests that reconciliation may send. They equal the requests of the lost
    /// notifications.
    pub fn lost_notices(&self) -> Vec<Request> {
        self.lost.lock().clone()
    }

    /// Writes one row for each charge. Like Midtrans, it shows a reversal as the charge's status.
    /// `epoch_ms` is the Unix time of the run's start.
    pub fn write(&self, out: impl Write, epoch_ms: u64) -> io::Result<()> {
        self.write_some(out, epoch_ms, |_| true)
    }

    pub(crate) fn write_some(
        &self,
        mut out: impl Write,
        epoch_ms: u64,
        is_listed: impl Fn(&PaymentId) -> bool,
    ) -> io::Result<()> {
        let start = UNIX_EPOCH + Duration::from_millis(epoch_ms) + WIB_OFFSET;
        writeln!(
            out,
            "Date & time,Order ID,Channel,Transaction type,Amount,Transaction status,Transaction \
             ID"
        )?;
        for (id, Row { charged_ns, amount_idr, returned_idr, kind }) in
            self.rows.lock().iter().filter(|(id, _)| is_listed(id))
        {
            let time = humantime::format_rfc3339_seconds(start + Duration::from_nanos(*charged_ns))
                .to_string()
                .replace('T', " ")
                .replace('Z', "");
            let part = if (1..*amount_idr).contains(returned_idr) { "partial_" } else { "" };
            let status = kind.map_or("settlement", ReversalKind::name);
            writeln!(out, "{time},{id},Bank Transfer,Payment,{amount_idr},{part}{status},of-{id}")?;
        }
        out.flush()
    }
}
