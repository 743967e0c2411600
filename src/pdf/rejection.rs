//! Refusals of a document. Their messages are for buyers, and never quote the document.

use std::fmt::Display;

use serde::{Deserialize, Serialize};
use strum::EnumIter;

/// The remedy for most faults of a file. Any PDF reader can do it.
pub(super) const PRINT_AGAIN: &str = "open it, print it to a new PDF, and stamp that file";

/// The cause of a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, EnumIter)]
pub enum RejectionKind {
    NotAPdf,
    Damaged,
    Encrypted,
    /// An earlier signature forbids another one.
    Certified,
    /// Readers draw the form themselves, and would leave out the label.
    FormNotDrawn,
    TooComplex,
    IsPreview,
    AlreadyStamped,
    EarlierStampBroken,
    TooManyStamps,
    PlacementInvalid,
}

impl RejectionKind {
    /// The error reason in the API.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::NotAPdf => "NOT_A_PDF",
            Self::Damaged => "PDF_DAMAGED",
            Self::Encrypted => "PDF_ENCRYPTED",
            Self::Certified => "PDF_CERTIFIED",
            Self::FormNotDrawn => "PDF_FORM_NOT_DRAWN",
            Self::TooComplex => "PDF_TOO_COMPLEX",
            Self::IsPreview => "PDF_IS_PREVIEW",
            Self::AlreadyStamped => "ALREADY_STAMPED",
            Self::EarlierStampBroken => "EARLIER_STAMP_BROKEN",
            Self::TooManyStamps => "TOO_MANY_STAMPS",
            Self::PlacementInvalid => "PLACEMENT_INVALID",
        }
    }

    pub(super) fn because(self, message: impl Into<String>) -> Rejection {
        Rejection { kind: self, message: message.into() }
    }
}

/// A refusal, whose message gives the cause and the next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Rejection {
    pub kind: RejectionKind,
    pub message: String,
}

impl Rejection {
    pub(super) fn damaged(cause: impl Display) -> Self {
        RejectionKind::Damaged.because(format!("the PDF is damaged ({cause}): {PRINT_AGAIN}"))
    }

    pub fn too_complex(cause: impl Display) -> Self {
        RejectionKind::TooComplex
            .because(format!("the PDF is too complex ({cause}): {PRINT_AGAIN}"))
    }

    /// The refusal of a page that the renderer failed to draw.
    pub fn not_drawn(cause: impl Display) -> Self {
        RejectionKind::PlacementInvalid.because(format!(
            "the page cannot be drawn to find room for the label ({cause}): choose x and y"
        ))
    }

    pub(super) fn too_deep() -> Self {
        Self::too_complex(format_args!(
            "it is nested {} or more levels deep",
            crate::limits::PDF_NESTING_MAX
        ))
    }
}
