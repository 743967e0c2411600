//! PEM text (RFC 7468) as tools and people save it.
//!
//! Parsers look for each boundary at the start of a line, and skip whatever they do not recognise.
//! So a block that was appended to a file without a final newline would vanish.

use super::trim;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
const CERTIFICATE: &str = "CERTIFICATE";

/// Puts each boundary on a line of its own, and removes indentation, byte order marks and JSON's
/// escapes of line breaks. A line that is commented out with `#` stays so.
pub fn tidy(text: &str) -> String {
    let text = text.replace("\\r\\n", "\n").replace("\\n", "\n");
    let mut lines = Vec::new();
    for mut rest in text.split(['\n', '\r']).map(trim) {
        let is_comment = rest.starts_with('#');
        while let Some(start) = [BEGIN, END]
            .iter()
            .filter_map(|boundary| rest.find(boundary))
            .min()
            .filter(|_| !is_comment)
        {
            let label = start + DASHES.len();
            let end = rest[label..]
                .find(DASHES)
                .map_or(rest.len(), |length| label + length + DASHES.len());
            lines.extend([trim(&rest[..start]), &rest[start..end]]);
            rest = &rest[end..];
        }
        lines.push(trim(rest));
    }
    lines.into_iter().filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect()
}

/// Returns the label of each block of tidy text.
pub fn labels(tidy: &str) -> impl Iterator<Item = &str> {
    tidy.lines().filter_map(|line| line.strip_prefix(BEGIN)?.strip_suffix(DASHES))
}

/// Tidies a file of certificates.
///
/// # Errors
/// A parser would silently skip one of the certificates. The message is meant to follow the file's
/// name.
pub fn tidy_certificates(text: &str) -> Result<String, String> {
    let text = tidy(text);
    let conversion = |label| match label {
        "TRUSTED CERTIFICATE" | "X509 CERTIFICATE" => Some((label, "x509")),
        "PKCS7" | "CMS" => Some((label, "pkcs7 -print_certs")),
        _ => None,
    };
    if let Some((label, command)) = labels(&text).find_map(conversion) {
        return Err(format!("contains a {label} block: convert that with `openssl {command}`"));
    }
    let blocks = labels(&text).filter(|label| *label == CERTIFICATE).count();
    // Count the boundaries by their words, so that a boundary with damaged dashes is counted too.
    let mentions = |word: &str| {
        let boundary = format!("{word} {CERTIFICATE}");
        text.lines()
            .filter(|line| {
                !line.starts_with('#') && line.contains(&boundary) && !line.contains("REQUEST")
            })
            .count()
    };
    if [mentions("BEGIN"), mentions("END")] != [blocks; 2] {
        return Err(
            "is incomplete: a certificate's BEGIN or END line is missing or damaged".to_owned()
        );
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

    #[test]
    fn every_block_is_read_however_the_files_were_saved_and_joined() {
        let saved = [
            BLOCK.trim_end().to_owned(),
            format!("\u{feff}{}", BLOCK.replace('\n', "\r\n")),
            format!("\u{feff}{}", BLOCK.trim_end()),
            BLOCK.replace('\n', "\r"),
            BLOCK.replace('\n', "\n    "),
            BLOCK.replace('\n', " "),
            BLOCK.replace('\n', "\\n"),
        ];
        for first in &saved {
            for second in &saved {
                let tidied = tidy_certificates(&format!("{first}{second}"));
                assert_eq!(tidied, Ok(BLOCK.repeat(2)), "{first:?} {second:?}");
            }
        }
        let with_text = tidy_certificates(&format!("subject=a{}issuer=b{BLOCK}", BLOCK.trim_end()));
        assert_eq!(with_text, Ok(format!("subject=a\n{BLOCK}issuer=b\n{BLOCK}")));
        let commented_out =
            BLOCK.replace("-----BEGIN", "# -----BEGIN").replace("-----END", "# -----END");
        assert_eq!(labels(&tidy_certificates(&commented_out).unwrap()).count(), 0);
    }

    #[test]
    fn block_that_would_be_skipped_is_an_error() {
        for (second, cause) in [
            (BLOCK.replace("-----BEGIN CERTIFICATE-----", ""), "is incomplete"),
            (BLOCK.replace("-----END CERTIFICATE-----", ""), "is incomplete"),
            (BLOCK.replace("-----", "\u{2014}\u{2014}-"), "is incomplete"),
            (BLOCK.replace("CERTIFICATE", "TRUSTED CERTIFICATE"), "openssl x509"),
            (BLOCK.replace("CERTIFICATE", "PKCS7"), "openssl pkcs7"),
        ] {
            let why = tidy_certificates(&format!("{BLOCK}{second}")).unwrap_err();
            assert!(why.contains(cause), "{second}");
        }
    }
}
