//! Bearer token of `/metrics`, on a node and on a sealer.
//!
//! The token is in a file, so a scrape needs neither a leader nor a ledger. The file is read at
//! each scrape. An unusable file closes `/metrics`, but never stops the process.

use std::path::PathBuf;

use stampede_input as input;

use crate::limits::{METRICS_TOKEN_BYTES_MIN, METRICS_TOKEN_FILE_BYTES_MAX};

/// The beginning of [`MetricsToken::problem`], by which the installer recognises that warning.
pub const CLOSED: &str = "/metrics refuses every scrape";

/// The requirement that a scrape has a token.
#[derive(Debug, Clone)]
pub struct MetricsToken {
    /// The key or the flag that names the file.
    pub setting: &'static str,
    /// It has one token on each line, and so two during a rotation.
    pub file: Option<PathBuf>,
}

impl MetricsToken {
    /// Returns the reason why no scrape can succeed, if there is one.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.read().err()
    }

    /// Checks a request's `Authorization` header. The error says what the request needs.
    pub fn check(&self, authorization: &str) -> Result<(), String> {
        let tokens = self.read()?;
        let (scheme, given) = authorization.split_once(' ').unwrap_or_default();

        // Hashes are compared in constant time.
        let is_known = tokens.contains(&blake3::hash(given.trim().as_bytes()));
        if scheme.eq_ignore_ascii_case("bearer") && is_known {
            return Ok(());
        }
        Err(format!(
            "/metrics needs the header `Authorization: Bearer TOKEN`, with a token from the file \
             in {}",
            self.setting
        ))
    }

    /// Any client may see the error, so it shows neither the path nor the contents.
    fn read(&self) -> Result<Vec<blake3::Hash>, String> {
        let closed = |cause: &str| format!("{CLOSED}, because {} {cause}", self.setting);
        let file = self.file.as_ref().ok_or_else(|| closed("is not set"))?;
        let text = input::read_file_up_to(file, METRICS_TOKEN_FILE_BYTES_MAX)
            .map_err(|error| closed(&format!("names a file that cannot be read: {error}")))?;

        let tokens: Vec<&str> = input::content_lines(&text).collect();
        if tokens.is_empty() || tokens.iter().any(|token| token.len() < METRICS_TOKEN_BYTES_MIN) {
            return Err(closed(&format!(
                "needs a token of at least {METRICS_TOKEN_BYTES_MIN} characters on each line"
            )));
        }
        Ok(tokens.iter().map(|token| blake3::hash(token.as_bytes())).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "token-before-the-rotation";
    const NEW: &str = "token-after-the-rotation";

    fn check(contents: &str, authorization: &str) -> Result<(), String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, contents).unwrap();
        MetricsToken { setting: "--flag", file: Some(file.path().to_owned()) }.check(authorization)
    }

    #[test]
    fn only_a_whole_line_of_the_file_is_a_token() {
        let contents = format!("# a comment of some length\r\n{OLD}\r\n\r\n{NEW}\r\n");
        for accepted in [format!("Bearer {OLD}"), format!("bearer  {NEW}")] {
            assert_eq!(check(&contents, &accepted), Ok(()));
        }

        let other_scheme = format!("Basic {NEW}");
        let comment = "Bearer # a comment of some length";
        for refused in ["", "Bearer ", "Bearer token", NEW, other_scheme.as_str(), comment] {
            let needs = check(&contents, refused).unwrap_err();
            assert!(needs.contains("Bearer TOKEN") && needs.contains("--flag"), "{needs}");
        }
    }

    #[test]
    fn unusable_file_admits_no_scrape() {
        for contents in ["", "short"] {
            let problem = check(contents, &format!("Bearer {contents}")).unwrap_err();
            assert!(problem.starts_with(CLOSED) && !problem.contains("short"), "{problem}");
        }
    }
}
