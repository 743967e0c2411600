//! The released paths below `stampede_chaos::history`.

pub use stampede_chaos_history::{
    ActiveFaults, AnnouncedGap, Announcement, Appended, Bounds, BulkFacts, CodesSeen, Consistency,
    CorrectionSeen, CursorRefusal, DelimitedReader, DelimitedWriter, Digest, EarlierRun,
    FaultEvent, FaultStage, Footprint, HistoryClosed, HistoryError, HistoryReader, HistoryWriter,
    Invoke, LedgerTotals, LiveFacts, MachineSync, NodeRole, OpId, OrderId, OrderList, OrderSeen,
    OrderState, Outcome, PaymentDetails, PaymentId, PaymentList, PaymentName, PaymentOutcome,
    PaymentReversed, PaymentSeen, PaymentState, Period, Phase, Place, PolicySeen, ProcessEvent,
    ProcessStep, ProviderEvent, ProviderStep, Purpose, Read, ReadAnswer, RealTotals, Receipt,
    ReconcileRun, Record, Recorder, RefundReason, RefundSeen, Request, RequiredFault, RestoreFacts,
    Retried, Return, ReversalEffect, ReversalKind, ReversalSeen, ReversedAmount, RunClock,
    RunFacts, RunFolder, SerialsSeen, SeriesCode, SettlementSeen, Sizing, StampingSeen,
    StatusSample, Text, WriteAnswer, Written, order_id, order_text, series_code, series_text,
    withdrawn_idr,
};

pub mod active_faults {
    pub use stampede_chaos_history::active_faults::ActiveFaults;
}

pub mod cluster {
    pub use stampede_chaos_history::cluster::{
        Appended, FaultEvent, FaultStage, Footprint, NodeRole, Phase, ProcessEvent, ProcessStep,
        StatusSample,
    };
}

pub mod coded {
    pub use stampede_chaos_history::coded::{Coded, Decoded, Malformed};
}

pub mod delimited {
    pub use stampede_chaos_history::delimited::{DelimitedReader, DelimitedWriter};
}

pub mod folder {
    pub use stampede_chaos_history::folder::{
        Bounds, BulkFacts, DRILLS, RUN_SCHEMA, ReconcileRun, RequiredFault, RunFacts, RunFolder,
        Sizing,
    };
}

pub mod lists {
    pub use stampede_chaos_history::lists::{OrderList, PaymentList, PaymentState, Period};
}

pub mod observed {
    pub use stampede_chaos_history::observed::{
        CodesSeen, LedgerTotals, OrderSeen, OrderState, PaymentOutcome, PaymentSeen, PolicySeen,
        RefundReason, RefundSeen, SerialsSeen, SettlementSeen, StampingSeen,
    };
}

pub mod payments {
    pub use stampede_chaos_history::payments::{
        CorrectionSeen, PaymentDetails, PaymentReversed, ReversalEffect, ReversalKind,
        ReversalSeen, ReversedAmount, withdrawn_idr,
    };
}

pub mod reader {
    pub use stampede_chaos_history::reader::{HistoryError, HistoryReader};
}

pub mod record {
    pub use stampede_chaos_history::record::{
        Consistency, Digest, Invoke, MachineSync, OpId, OrderId, Outcome, PaymentName, Place,
        ProviderEvent, ProviderStep, Purpose, Read, ReadAnswer, Receipt, Record, Request, Return,
        SeriesCode, Text, WriteAnswer, Written,
    };
}

pub mod restore {
    pub use stampede_chaos_history::restore::{
        AnnouncedGap, Announcement, CursorRefusal, RestoreFacts,
    };
}

pub mod wire {
    pub use stampede_chaos_history::wire::{
        correct_entry, correct_entry_request, correction, correction_message, digest, name_message,
        node_role, open_series, open_series_request, order, order_state, outcome_number, payment,
        payment_name, payment_outcome, payment_reversed, payment_reversed_message, place, policy,
        receipt, record_payment, record_payment_request, refund, reversal, reversal_message,
        reverse_payment, reverse_payment_request, serials, stamping, totals,
    };
}

pub mod writer {
    pub use stampede_chaos_history::writer::{HistoryClosed, HistoryWriter, Recorder, RunClock};
}

#[doc(hidden)]
pub use crate::history::observed as seen;
#[doc(hidden)]
pub use stampede_chaos_history::ActiveFaults as FaultsOn;

#[doc(hidden)]
pub mod faults_on {
    pub use stampede_chaos_history::active_faults::{ActiveFaults, ActiveFaults as FaultsOn};
}
