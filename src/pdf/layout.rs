//! Layouts: the versions of the label's default place, its QR code and the signature's entries.
//!
//! A repeated request must give the same bytes, so a released layout never changes. A plan is made
//! in the latest layout, and can be converted to the first in order to repeat an old request.

use serde::{Deserialize, Serialize};

use super::{Label, Plan, Signer};
use crate::limits::{LABEL_BYTES_MAX, RECT_BYTES_MAX};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Layout {
    /// Release 0.3.0. The default place is the bottom right corner.
    First,
    /// The default place is the bottom centre, and the label shrinks with the page. The signature
    /// names the issuer and the verification page.
    Second,
}

/// The part of a plan that depends on its layout and on the caller's choices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Placed {
    pub(super) layout: Layout,
    /// The widget's entries in the first layout, unless that layout refuses the choices.
    pub(super) first_widget_entries: Option<String>,
    pub(super) has_default_position: bool,
    pub(super) is_hard_to_scan: bool,
}

impl Plan {
    /// Returns the same plan in the first layout, or `None` if that layout refuses the caller's
    /// placement.
    pub fn in_first_layout(&self) -> Option<Self> {
        let widget_entries = self.placed.first_widget_entries.clone()?;
        let mut plan = self.clone();
        plan.widget_entries = widget_entries;
        plan.placed.layout = Layout::First;
        Some(plan)
    }

    /// Says why the buyer should look at the page, if there is a reason. The text is ASCII.
    pub fn notice(&self) -> Option<String> {
        let doubt = match (self.placed.has_default_position, self.placed.is_hard_to_scan) {
            (true, true) => "may cover a signature or text, and may be too small to scan on paper",
            (true, false) => "is in a default position, and may cover a signature or text",
            (false, true) => "may be too small to scan on paper",
            (false, false) => return None,
        };
        Some(format!(
            "look at the page: the label {doubt}; moving it is free: repeat this request with the \
             same original and another x, y or width"
        ))
    }

    /// The signature's entries that say where to verify and who the issuer is. `spell` writes a
    /// PDF string.
    ///
    /// The entries and `drawing` share the label's byte limit. So both layouts have the same size
    /// bound, and a request that fits `max_bytes` in one layout fits in the other. An entry that
    /// does not fit is left out, because the QR code and the certificate state the same facts.
    pub(super) fn issuer_entries(
        &self,
        drawing: &[u8],
        label: &Label<'_>,
        signer: &Signer,
        spell: impl Fn(&[u8]) -> String,
    ) -> String {
        let mut entries = String::new();
        if self.placed.layout == Layout::First {
            return entries;
        }
        let room = LABEL_BYTES_MAX.saturating_sub(drawing.len() + RECT_BYTES_MAX);
        let page = label.verification_page();
        for (key, text) in [("ContactInfo", page.as_str()), ("Name", signer.name())] {
            let entry = format!("/{key}{}", spell(&text_string(text)));
            if entries.len() + entry.len() <= room {
                entries.push_str(&entry);
            }
        }
        entries
    }
}

/// Encodes a text string (ISO 32000-1, 7.9.2.2).
fn text_string(text: &str) -> Vec<u8> {
    const BYTE_ORDER_MARK: u16 = 0xfeff;
    if text.is_ascii() {
        return text.as_bytes().to_vec();
    }
    std::iter::once(BYTE_ORDER_MARK).chain(text.encode_utf16()).flat_map(u16::to_be_bytes).collect()
}

/// Writes a PDF literal string. Most punctuation is escaped, so that the byte search for stamps
/// cannot mistake the text for a key.
pub(super) fn literal(bytes: &[u8]) -> String {
    let mut text = String::from("(");
    for &byte in bytes {
        if byte.is_ascii_alphanumeric() || b" .,:/-".contains(&byte) {
            text.push(char::from(byte));
        } else {
            text.push_str(&format!("\\{byte:03o}"));
        }
    }
    text + ")"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_stays_one_string() {
        assert_eq!(literal(&text_string(r"PT A_B (Persero)\")), r"(PT A\137B \050Persero\051\134)");
        assert_eq!(literal(&text_string("Aé")), r"(\376\377\000A\000\351)");
    }
}
