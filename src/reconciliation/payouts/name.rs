//! Name of the payment that a row refunds.
//!
//! A clerk writes the name as the transfer's description. The bank may add words of its own, such
//! as the buyer's name, and may change the whole description to capitals.

use stampede_domain::{Gateway, OrderId, PaymentId};
use stampede_input::gateway::{Source, UUID_CHARS};

#[derive(Debug)]
pub(super) struct Name {
    pub(super) gateway: String,
    pub(super) payment_id: String,
    /// The rest of the cell, in lower case. It may be personal data, so no message may quote it.
    pub(super) remark: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unnamed {
    Missing,
    Ambiguous,
}

impl Unnamed {
    pub(super) const fn why(self) -> &'static str {
        match self {
            Self::Missing => "must be GATEWAY/PAYMENT_ID, as in `stampede refund list`",
            Self::Ambiguous => "names several payments: keep only the one that this row refunds",
        }
    }
}

impl Name {
    /// Reads a cell that is a name, an id at `gateway`, or a description that contains a name.
    pub(super) fn parse(cell: &str, gateway: &str) -> Result<Self, Unnamed> {
        let (gateway, payment_id) = cell.split_once('/').unwrap_or((gateway, cell));
        Self::new(gateway, payment_id).map_or_else(|| Self::in_description(cell), Ok)
    }

    fn new(gateway: &str, payment_id: &str) -> Option<Self> {
        let gateway = gateway.trim().to_ascii_lowercase();
        let payment_id = payment_id.trim().to_owned();
        let is_valid = Gateway::new(&gateway).is_ok() && PaymentId::new(&payment_id).is_ok();
        is_valid.then_some(Self { gateway, payment_id, remark: None })
    }

    fn in_description(description: &str) -> Result<Self, Unnamed> {
        let is_separator = |c: char| !c.is_ascii_alphanumeric() && !"._-/".contains(c);
        let mut names = description.split(is_separator).flat_map(names_in_word);
        let first = names.next().ok_or(Unnamed::Missing)?;
        let text = first.in_lower_case();
        if names.any(|other| other.in_lower_case() != text) {
            return Err(Unnamed::Ambiguous);
        }

        let remark = description.to_ascii_lowercase().replace(&text, " ");
        Ok(Self { remark: Some(remark), ..first })
    }

    fn in_lower_case(&self) -> String {
        format!("{}/{}", self.gateway, self.payment_id.to_ascii_lowercase())
    }
}

/// A bank's own words have slashes too, as in `a/n` and `REK/1234567890`. So a name counts only if
/// it has a built-in gateway or a UUID, or looks as `refund claim` prints it.
fn names_in_word(word: &str) -> Vec<Name> {
    let parts: Vec<_> = word.split('/').map(|part| part.trim_matches(['.', '-'])).collect();
    let is_name = |gateway: &str, id: &str| {
        let is_built_in = Source::ALL.iter().any(|it| it.name().eq_ignore_ascii_case(gateway));
        let is_as_printed = parts.len() == 2
            && gateway.starts_with(|c: char| c.is_ascii_lowercase())
            && id.contains(|c: char| c.is_ascii_lowercase());
        let has_digit = id.contains(|c: char| c.is_ascii_digit());
        has_digit && (is_built_in || is_as_printed || has_uuid(id))
    };
    let pairs = parts.windows(2).filter(|pair| is_name(pair[0], pair[1]));
    pairs.filter_map(|pair| Name::new(pair[0], pair[1])).collect()
}

fn has_uuid(id: &str) -> bool {
    let mut windows = (0..id.len()).filter_map(|start| id.get(start..start + UUID_CHARS));
    windows.any(|window| OrderId::parse(window).is_ok())
}

/// Returns the other ids that a bank may have changed into `id` by writing capitals. Most ids are
/// in lower case, but a wallet's may start with capitals, as in `DANA-0192f8c0-…`.
pub(super) fn spellings_before_capitals(id: &str) -> Vec<String> {
    let mut spellings = vec![id.to_ascii_lowercase()];
    if let Some((prefix, rest)) = id.split_once('-') {
        spellings.push(format!("{prefix}-{}", rest.to_ascii_lowercase()));
    }
    spellings.dedup();
    spellings.retain(|spelling| spelling != id);
    spellings
}
