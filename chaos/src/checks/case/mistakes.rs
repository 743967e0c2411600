//! The clerk's deliberate wrong entries in one shard.
//!
//! A correction frees a payment's id, so the wrong entry and the true one share an id but are two
//! records. Checks that expect one record for each id use this index to tell them apart. The
//! same holds for a payment that a recovery corrects and records again.

use stampede_chaos_history::{Outcome, Place, Purpose, Request};
use stampede_chaos_util::hash::Set;

use super::NaturalId;
use crate::evidence::{Op, Shard};

#[derive(Debug, Default)]
pub struct Mistakes<'a> {
    requests: Vec<&'a Request>,
    /// The positions at which the wrong entries took effect.
    entries: Set<Place>,
    /// The position of each correction, and of the entry that it undid.
    corrections: Vec<(Place, Place)>,
    /// The entries that a recovery corrected.
    recorded_again: Set<Place>,
}

fn acknowledged_at(op: &Op) -> Option<Place> {
    if let Outcome::Written(written) = &op.known()?.outcome {
        Some(written.receipt.place)
    } else {
        None
    }
}

impl<'a> Mistakes<'a> {
    #[must_use]
    pub fn of(shard: &'a Shard) -> Self {
        let requests = shard
            .ops
            .iter()
            .filter(|op| op.invoke.purpose == Purpose::Mistake)
            .map(|op| &op.invoke.request);
        let mut mistakes = Self { requests: requests.collect(), ..Self::default() };
        for step in &shard.steps {
            if let Request::CorrectEntry { entry, .. } = step.request {
                mistakes.entries.insert(entry);
                mistakes.recorded_again.insert(entry);
            }
        }
        if mistakes.requests.is_empty() {
            return mistakes;
        }
        let acknowledged =
            shard.ops.iter().filter_map(|op| Some((&op.invoke.request, acknowledged_at(op)?)));
        let logged = shard.commands.iter().filter(|command| command.reply.answer.has_effect());
        for (request, place) in
            acknowledged.chain(logged.map(|command| (&command.request, command.reply.place)))
        {
            if let Request::CorrectEntry { entry, .. } = request {
                mistakes.corrections.push((place, *entry));
            } else if mistakes.includes(request) {
                mistakes.entries.insert(place);
            }
        }
        mistakes
    }

    #[must_use]
    pub(crate) fn includes(&self, request: &Request) -> bool {
        self.requests.contains(&request)
    }

    /// The id under which the calls with this request are grouped.
    #[must_use]
    pub(crate) fn id_of<'r>(&self, request: &'r Request) -> Option<NaturalId<'r>> {
        NaturalId::of(request).map(|id| if self.includes(request) { id.mistaken() } else { id })
    }

    /// Whether a wrong entry took effect at `place`.
    #[must_use]
    pub(crate) fn is_entry(&self, place: Place) -> bool {
        self.entries.contains(&place)
    }

    /// Whether a correction took effect at `place`.
    #[must_use]
    pub(crate) fn is_correction(&self, place: Place) -> bool {
        self.corrections.iter().any(|(correction, _)| *correction == place)
    }

    /// The position of the correction that undid a wrong entry at `entry`.
    #[must_use]
    pub(crate) fn corrected_at(&self, entry: Place) -> Option<Place> {
        self.corrections.iter().find(|(_, undone)| *undone == entry).map(|(place, _)| *place)
    }

    /// Whether the run ended before the clerk corrected a wrong entry at `place`.
    #[must_use]
    pub(crate) fn is_left_uncorrected(&self, place: Place) -> bool {
        self.is_entry(place)
            && !self.recorded_again.contains(&place)
            && self.corrections.iter().all(|(_, entry)| *entry != place)
    }
}
