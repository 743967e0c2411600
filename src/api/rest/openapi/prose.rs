//! Conversion of a proto comment to Markdown in HTTP terms: statuses in place of gRPC codes, enum
//! values as JSON has them, and digests in hexadecimal.

use prost_reflect::{DescriptorPool, FileDescriptor};
use stampede_net::errors::Reason;

use crate::rest::problem::http_status;
use crate::rest::to_json::enum_names;

const PHRASES: [(&str, &str); 3] = [
    ("32 bytes", "64 hexadecimal digits"),
    ("The metadata `field`", "`field`"),
    ("ReceiptService", "RedeemReceipt"),
];

/// Returns the comment above a definition. A table of refusals becomes a list.
pub(super) fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let mut locations =
        file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
    let text = locations
        .find(|location| location.path == path)
        .map_or("", |location| location.leading_comments());
    let blocks: Vec<_> =
        text.split("\n\n").map(|paragraph| paragraph_of(paragraph, file.parent_pool())).collect();
    PHRASES
        .iter()
        .fold(blocks.join("\n\n").trim().to_owned(), |text, (grpc, http)| text.replace(grpc, http))
}

fn paragraph_of(text: &str, pool: &DescriptorPool) -> String {
    // `parts[0]` has the words before the table, and each further part has the words of one row.
    let mut parts = vec![Vec::new()];
    for line in text.lines() {
        let words: Vec<_> = line.split_whitespace().collect();
        if line.starts_with("  ") && status_at(&words).is_some() {
            parts.push(Vec::new());
        }
        parts.last_mut().expect("there is a first part").extend(words);
    }
    let row = |words: &Vec<&str>| {
        let (head, cause) = words.split_at(2);
        format!(
            "\n- {}{}{}",
            sentence(head, pool),
            if cause.is_empty() { "" } else { ": " },
            sentence(cause, pool)
        )
    };
    let rows: String = parts[1..].iter().map(row).collect();
    format!("{}\n{rows}", sentence(&parts[0], pool)).trim().to_owned()
}

/// Returns the HTTP status, if the words begin with a gRPC code and a reason.
fn status_at(words: &[&str]) -> Option<u16> {
    let [code, reason, ..] = words else { return None };
    let reason = Reason::from_name(split_punctuation(reason).0).filter(|_| is_constant(code))?;
    Some(http_status(reason).as_u16())
}

fn sentence(words: &[&str], pool: &DescriptorPool) -> String {
    let converted =
        (0..words.len()).map(|at| match (status_at(&words[at..]), split_punctuation(words[at])) {
            (Some(status), _) => status.to_string(),
            (None, (name, rest)) if Reason::from_name(name).is_some() => format!("`{name}`{rest}"),
            (None, (name, rest)) if is_constant(name) && is_enum_value(name, pool) => {
                format!("`{}`{rest}", name.to_ascii_lowercase())
            }
            _ => words[at].to_owned(),
        });
    converted.collect::<Vec<_>>().join(" ")
}

fn split_punctuation(word: &str) -> (&str, &str) {
    word.split_at(word.trim_end_matches(['.', ',', ':', ';']).len())
}

fn is_constant(word: &str) -> bool {
    word.len() > 2 && word.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_')
}

fn is_enum_value(word: &str, pool: &DescriptorPool) -> bool {
    pool.all_enums()
        .any(|named| enum_names(&named).any(|(_, name)| name.eq_ignore_ascii_case(word)))
}
