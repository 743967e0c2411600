//! The released paths below `stampede::domain`.

pub use stampede_domain::{
    AccountId, Caller, Change, Command, Correction, CorrectionReason, Credential, Decision,
    DocumentDigest, DrillId, FeatureLevel, Gateway, Issue, KeyCheck, LedgerTime, LedgerView,
    LevelTooLow, MemoryLedger, Order, OrderId, OrderState, Outcome, Overlay, Payment,
    PaymentCounts, PaymentDetails, PaymentId, PaymentName, PaymentOutcome, Percent, Place, Policy,
    PolicyTerms, Quantity, Refund, RefundReason, Refusal, Reply, Reversal, ReversalKind,
    ReversedAmount, ReversedPayment, Revoked, Role, Rupiah, SerialGap, SerialRange, Series,
    SeriesCode, Settlement, SettlementReference, StampNumber, Stamping, Totals, Undone, apply,
    apply_at_level, clamp_time,
};

pub mod caller {
    pub use stampede_domain::caller::{Caller, Credential, Role, ShortText};
}

pub mod command {
    pub use stampede_domain::command::Command;
}

pub mod commands {
    pub use stampede_domain::commands::{apply, apply_at_level, clamp_time};
}

pub mod decision {
    pub use stampede_domain::decision::{Change, Decision, Outcome, Refusal, Reply};
}

pub mod drill {
    pub use stampede_domain::drill::{DrillId, SERIAL_KEY};
}

pub mod invariants {
    pub use stampede_domain::invariants::{
        Contradiction, Rows, Tables, Violation, account_indexes_match_records, contradictions,
        each_order_is_priced_and_paid_exactly, each_payment_counts_once,
        issued_or_refunded_never_both, money_adds_up, no_serial_twice,
        order_transition_is_valid as order_moved_along_arrows, order_transition_is_valid,
        payment_never_changed, policy_never_changed,
        policy_versions_are_consecutive as policies_follow_each_other,
        policy_versions_are_consecutive, refund_only_settled, reversals_and_corrections_add_up,
        serials_within_their_series, stamping_never_changed,
        stampings_are_consistent as a_document_has_one_stamp, stampings_are_consistent,
        stock_adds_up, totals_match_records as totals_are_the_sums, totals_match_records,
        violations, violations_in,
    };
}

pub mod ledger {
    pub use stampede_domain::ledger::{DrillView, Edit, LedgerView, MemoryLedger, Overlay};

    pub mod payment_ids {
        pub use stampede_domain::ledger::payment_ids::{find, implied_alias, recorded_as};
    }
}

pub mod level {
    pub use stampede_domain::level::{FeatureLevel, LevelTooLow};
}

pub mod names {
    pub use stampede_domain::names::{
        AccountId, DocumentDigest, Gateway, InvalidValue, LedgerTime, OrderId, PaymentId,
        PaymentName, Percent, Place, Quantity, Rupiah, SeriesCode, SettlementReference,
        StampNumber,
    };
}

pub mod order {
    pub use stampede_domain::order::{Issue, Order, OrderState, Revoked};
}

pub mod payment {
    pub use stampede_domain::payment::{
        Balance, Correction, CorrectionReason, Payment, PaymentDetails, PaymentOutcome, Reversal,
        ReversalKind, ReversedAmount, ReversedPayment, Undone,
    };

    pub use crate::domain::refund;
}

pub mod policy {
    pub use stampede_domain::policy::{InvalidPolicy, Policy, PolicyTerms};
}

pub mod refund {
    pub use stampede_domain::refund::{Refund, RefundReason, Settlement};
}

pub mod restore {
    pub use stampede_domain::restore::{
        Discarded, FloorError, SeriesGap, commands, gaps, is_in_gap,
    };
}

pub mod serial_code {
    pub use stampede_domain::serial_code::{
        Forged, SerialCode, SerialKey, encode, normalize, normalize_series, verify,
    };
}

pub mod serial_keys {
    pub use stampede_domain::serial_keys::{KeyRing, KeyRotation, of_ledger, of_records};
}

pub mod series {
    pub use stampede_domain::series::{
        InvalidTerm, KeyCheck, SerialGap, SerialRange, Series, SeriesTerms,
    };
}

pub mod stamping {
    pub use stampede_domain::stamping::Stamping;
}

pub mod totals {
    pub use stampede_domain::totals::{PaymentCounts, Totals};
}
