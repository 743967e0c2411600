//! The `[documents]` table: further buyers send PDFs to sealers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::{ActionKind, FaultKind, FaultTarget, Rate, Scenario, Share};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Documents {
    /// The number of sealers, up to 7. It must be at least 2, because a buyer retries at another
    /// sealer.
    pub sealers: u16,
    /// The steady rate at which buyers with documents arrive, in addition to the buyers of
    /// `[traffic]`.
    pub buyers: Rate,
    pub shares: DocumentShares,
}

impl Default for Documents {
    fn default() -> Self {
        Self { sealers: 2, buyers: Rate::new(2), shares: DocumentShares::default() }
    }
}

/// The share of document buyers with each behaviour. Every field after `from_order` stands for the
/// [`UseCase`] of the same name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct DocumentShares {
    /// Buyers who give a `document_ref`, even if their use case needs none.
    pub reference: Share,
    /// Buyers who name an order instead of their account.
    pub from_order: Share,
    /// The buyer sends the same request to two sealers at once.
    repeated: Share,
    /// The buyer sends different bytes under a reference that it has already used.
    rendered_again: Share,
    /// The buyer adds a second stamp to the stamped file.
    two_stamps: Share,
    /// The buyer sends one document under two references.
    two_copies: Share,
    /// The buyer asks for the label in another position.
    moved_label: Share,
    /// The buyer moves the label once more than a stamp allows.
    moved_too_often: Share,
    /// The buyer asks for a preview.
    preview: Share,
    /// The buyer sends a file that cannot be stamped.
    bad_file: Share,
    /// The buyer sends what a broken web page sends in place of a file.
    placeholder: Share,
}

/// The requests that one buyer sends. `DocumentShares` describes those that have a share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum UseCase {
    /// The buyer sends one document once.
    Plain,
    Repeated,
    RenderedAgain,
    TwoStamps,
    TwoCopies,
    MovedLabel,
    MovedTooOften,
    Preview,
    BadFile,
    Placeholder,
}

impl UseCase {
    /// Its name in `uploads.bin` and in the verdict.
    pub const fn name(self) -> &'static str {
        self.into_str()
    }
}

impl Documents {
    /// Each use case that has a share. The remaining buyers are [`UseCase::Plain`].
    pub fn use_cases(&self) -> impl Iterator<Item = (UseCase, Share)> {
        let shares = &self.shares;
        [
            (UseCase::Repeated, shares.repeated),
            (UseCase::RenderedAgain, shares.rendered_again),
            (UseCase::TwoStamps, shares.two_stamps),
            (UseCase::TwoCopies, shares.two_copies),
            (UseCase::MovedLabel, shares.moved_label),
            (UseCase::MovedTooOften, shares.moved_too_often),
            (UseCase::Preview, shares.preview),
            (UseCase::BadFile, shares.bad_file),
            (UseCase::Placeholder, shares.placeholder),
        ]
        .into_iter()
        .filter(|(_, share)| *share > Share::default())
    }
}

impl Scenario {
    /// The total number of buyers who send documents.
    pub fn document_buyers(&self) -> u32 {
        let per_s = self.documents.map_or(0, |documents| documents.buyers.per_second());
        u32::try_from(self.traffic_length().as_millis() * u128::from(per_s) / 1_000)
            .unwrap_or(u32::MAX)
    }

    /// The minimum count of each use case and mishap that makes V31 conclusive.
    pub fn required_documents(&self) -> BTreeMap<String, u64> {
        let Some(documents) = &self.documents else { return BTreeMap::new() };
        let kill_sealer = ActionKind::KillSealer.on(FaultTarget::Cluster);
        let mishaps = [
            (kill_sealer, "interrupted"),
            (kill_sealer, "retried"),
            (FaultKind::KILL_LEADER, "leader_kills"),
        ];
        let mishaps = mishaps.into_iter().filter(|(kind, _)| self.requires(*kind));
        let use_cases = documents.use_cases().map(|(use_case, _)| use_case.name());
        let names = use_cases.chain(mishaps.map(|(_, name)| name));
        names.chain(["stamps"]).map(|name| (name.to_owned(), 1)).collect()
    }
}
