//! Expiry of the caller's own certificate, and the command that renews it.

use std::path::Path;

use stampede_config::limits::CERTIFICATE_BACKDATE;
use stampede_config::tls_dir;
use stampede_net::security::{Certificate, Holder};

use crate::limits::{CERTIFICATE_WARNING_MAX, CERTIFICATE_WARNING_MIN};
use crate::terminal;

/// The lifetime of a client certificate. Times are in Unix seconds.
#[derive(Debug, Clone)]
pub(super) struct Expiry {
    not_before: u64,
    not_after: u64,
    /// The advice on how to renew it.
    pub(super) renewal: String,
}

impl Expiry {
    /// Reads the client certificate in a TLS folder, even if it has expired.
    pub(super) fn read(folder: &Path) -> Option<Self> {
        let chain = tls_dir::certificates(&folder.join(tls_dir::CERTIFICATE)).ok()?;
        let parsed = chain.iter().filter_map(|der| Certificate::parse(der).ok());
        let own = parsed.filter(|it| !it.is_ca).max_by_key(|it| it.not_after)?;
        let Holder::Client(caller) = own.identity?.holder else { return None };

        let renewal = renewal(folder, caller.role.name(), caller.name());
        Some(Self { not_before: own.not_before, not_after: own.not_after, renewal })
    }

    pub(super) const fn has_passed(&self, now: u64) -> bool {
        now > self.not_after
    }

    /// Warns in the last quarter of the lifetime, as the alert on a node's certificate does.
    pub(super) fn warning(&self, now: u64) -> Option<String> {
        let issued_at = self.not_before + CERTIFICATE_BACKDATE.as_secs();
        let quarter = self.not_after.saturating_sub(issued_at) / 4;
        let notice =
            quarter.clamp(CERTIFICATE_WARNING_MIN.as_secs(), CERTIFICATE_WARNING_MAX.as_secs());

        let left = self.not_after.checked_sub(now)?;
        let date = terminal::date(self.not_after * 1_000)?;
        (left < notice).then(|| format!("your certificate expires at {date}; {}", self.renewal))
    }
}

fn renewal(folder: &Path, role: &str, name: &str) -> String {
    let command = format!("stampede cert create-client {role} {name} --overwrite --dir");
    let issued = format!("{role}-{name}");
    let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    match folder.parent() {
        Some(parent) if folder.ends_with(&issued) && parent.join("ca.key").exists() => {
            format!("renew it with `{command} {}`", parent.display())
        }
        _ => format!(
            "renew it where the CA is kept, with `{command} CA_FOLDER`, and copy the files of \
             CA_FOLDER/{issued} into {}",
            folder.display()
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 60 * 60;

    #[test]
    fn warning_starts_a_month_ahead_or_in_the_last_quarter() {
        for (days, today, warns) in
            [(365, 334, false), (365, 336, true), (365, 366, false), (8, 5, false), (8, 7, true)]
        {
            let expiry = Expiry { not_before: 0, not_after: days * DAY, renewal: String::new() };
            assert_eq!(expiry.warning(today * DAY).is_some(), warns, "day {today} of {days}");
        }
    }

    #[test]
    fn renewal_names_the_ca_folder_only_if_that_renews_in_place() {
        let certs = tempfile::tempdir().unwrap();
        let advice = |folder| renewal(&certs.path().join(folder), "admin", "ops");
        assert!(advice("admin-ops").contains("--dir CA_FOLDER"));

        std::fs::write(certs.path().join("ca.key"), "").unwrap();
        let command = format!("admin ops --overwrite --dir {}`", certs.path().display());
        assert!(advice("admin-ops").ends_with(&command));
        assert!(advice("copy").contains("--dir CA_FOLDER"));
    }
}
