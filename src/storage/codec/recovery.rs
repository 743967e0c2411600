//! Encoding of the commands and outcomes of a recovery, and of its state in other records.

use stampede_domain::recovery::{
    LeaseChange, LostSale, LostStamping, OpenRecovery, Recovery, RecoveryCommand, RecoveryCounts,
    RecoveryOutcome, RecoveryTerms, SaleEffects, SerialLeases,
};
use stampede_domain::{PaymentDetails, PaymentName, PaymentReport, SeriesCode};

use super::values::{paid, serial_range};
use super::{Stored, corrupt};
use crate::proto::recovery_command::Command as Kind;
use crate::proto::recovery_outcome::Outcome as OutcomeKind;
use crate::{StorageError, proto};

stored_in_message!(RecoveryCommand as proto::RecoveryCommand { command }, "recovery command");

stored_variants! {
    RecoveryCommand as Kind {
        Begin(0),
        Resume {},
        Finish {},
        RestoreSale(0),
        RestoreStamping(0),
        RestoreSeal(0),
        ReapplyPayment { payment: PaymentName { gateway, payment_id } },
        RecordLostPayout {
            payment: PaymentName { gateway, payment_id },
            amount: amount_idr with paid,
            reference,
        },
        SetLeases(0),
    }
}

impl Stored<Box<proto::LostSale>> for LostSale {
    fn store(&self) -> Box<proto::LostSale> {
        Box::new(proto::LostSale {
            payment: self.report().store(),
            account_id: self.account.store(),
            series_code: self.serials.series.store(),
            first_number: self.serials.first.store(),
            quantity: self.serials.quantity.store(),
        })
    }

    fn load(sale: &Box<proto::LostSale>, what: &str, _: &str) -> Result<Self, StorageError> {
        let report = load!(what, sale.payment)?;
        let account = load!(what, sale.account_id)?;
        let quantity = load!(what, sale.quantity)?;
        let series = load!(what, sale.series_code)?;
        Ok(Self::new(report, account, serial_range(what, series, sale.first_number, quantity)?))
    }
}

stored! {
    LostStamping as proto::LostStamping {
        order: order_id,
        document: document_sha256,
        series: series_code,
        number,
        at: at_ms,
        reference: document_ref,
    }
}

impl Stored<proto::LeaseChange> for LeaseChange {
    fn store(&self) -> proto::LeaseChange {
        let Self { revision, ref target, record, ref ceilings } = *self;
        let leases = SerialLeases { revision, target: target.clone(), record };
        proto::LeaseChange { leases: leases.store(), ceilings: ceilings.store() }
    }

    fn load(change: &proto::LeaseChange, what: &str, _: &str) -> Result<Self, StorageError> {
        let leases: SerialLeases = load!(what, change.leases)?;
        let SerialLeases { revision, target, record } = leases;
        Ok(Self { revision, target, record, ceilings: load!(what, change.ceilings)? })
    }
}

impl Stored<proto::SeriesCeiling> for (SeriesCode, u64) {
    fn store(&self) -> proto::SeriesCeiling {
        proto::SeriesCeiling { series_code: self.0.store(), ceiling: self.1 }
    }

    fn load(stored: &proto::SeriesCeiling, what: &str, _: &str) -> Result<Self, StorageError> {
        Ok((load!(what, stored.series_code)?, stored.ceiling))
    }
}

stored_in_message!(RecoveryOutcome as proto::RecoveryOutcome { outcome }, "recovery outcome");

stored_variants! {
    RecoveryOutcome as OutcomeKind {
        Done {},
        VoidedAndSettled(order named "order_id") as VoidedOrderId,
        Sold(0),
    }
}

impl Stored<Box<proto::SaleEffects>> for SaleEffects {
    fn store(&self) -> Box<proto::SaleEffects> {
        let report = self.recorded.as_ref().map(|(name, amount, fee, _)| PaymentReport {
            name: name.clone(),
            order: self.order,
            amount: *amount,
            details: PaymentDetails { fee: *fee, ..PaymentDetails::default() },
        });
        Box::new(proto::SaleEffects {
            order_id: self.order.store(),
            placed_idr: self.placed.store(),
            corrected: self.corrected.store(),
            payment: report.store(),
            recorded: self.recorded.as_ref().map(|(.., outcome)| outcome.store()),
        })
    }

    fn load(sale: &Box<proto::SaleEffects>, what: &str, _: &str) -> Result<Self, StorageError> {
        let report: Option<PaymentReport> = load!(what, sale.payment)?;
        Ok(Self {
            order: load!(what, sale.order_id)?,
            placed: load!(what, sale.placed_idr)?,
            corrected: load!(what, sale.corrected)?,
            recorded: match (report, load!(what, sale.recorded)?) {
                (Some(PaymentReport { name, amount, details, .. }), Some(outcome)) => {
                    Some((name, amount, details.fee, outcome))
                }
                (None, None) => None,
                _ => return Err(corrupt(what, "has only one of a payment and its outcome")),
            },
        })
    }
}

stored! {
    Recovery as proto::RecoveryState, "recovery state" {
        began_at_index,
        terms,
        open,
        void_delay_ms,
        finished_at: finished_at_ms,
        counts: RecoveryCounts {
            unconfirmed_stamps,
            unconfirmed_value: unconfirmed_value_idr,
            surplus_stamps,
            surplus_value: surplus_value_idr,
            sales_restored,
            stampings_restored,
            payments_reapplied,
            lost_payouts,
        },
        leases,
    }
}

stored! {
    RecoveryTerms as proto::RecoveryTerms {
        holds_traffic,
        is_rehearsal,
        knows_all_series,
        needs_new_key,
    }
}

stored! {
    OpenRecovery as proto::OpenRecovery { since_index, since: since_ms }
}

stored! {
    SerialLeases as proto::SerialLeases { revision, target, record }
}
