//! Metrics of certificates, of reloads and of denied calls.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use stampede_base::metrics::publish::{Page, as_f64};
use stampede_net::security::{Denials, HttpsCertificate, Tls, Validity};
use strum::{EnumCount, EnumIter, IntoEnumIterator, IntoStaticStr};

/// Files that a node reloads together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum Reloaded {
    GatewaySecrets,
    NodeCertificates,
    WebhookCertificate,
}

impl Reloaded {
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        self.into()
    }
}

/// The certificates in use, the denied calls, and the reloads that are failing.
#[derive(Default)]
pub struct SecurityStats {
    pub node: Option<Tls>,
    pub webhook: Option<Arc<ArcSwap<HttpsCertificate>>>,
    pub denials: Arc<Denials>,
    failing: [AtomicBool; Reloaded::COUNT],
}

impl SecurityStats {
    #[must_use]
    pub fn new(node: Option<Tls>, webhook: Option<Arc<ArcSwap<HttpsCertificate>>>) -> Self {
        Self { node, webhook, ..Self::default() }
    }

    #[must_use]
    pub(crate) const fn is_reload_failing(&self, files: Reloaded) -> &AtomicBool {
        &self.failing[files as usize]
    }

    /// Returns the name of each kind of certificate, with its validity period if one is in use.
    pub(crate) fn validity_periods(&self) -> [(&'static str, Option<Validity>); 3] {
        let node = self.node.as_ref().map(Tls::current);
        [
            ("node", node.as_ref().map(|node| node.validity)),
            ("ca", node.as_ref().map(|node| node.ca_validity)),
            ("webhook", self.webhook.as_ref().map(|webhook| webhook.load().validity)),
        ]
    }
}

pub(super) fn publish(page: &mut Page, stats: &SecurityStats) {
    let periods = stats
        .validity_periods()
        .map(|(name, period)| ([("certificate", name)], period.unwrap_or_default()));
    page.gauges(
        "stampede_certificate_expiry_timestamp_seconds",
        "Unix time at which a certificate in use expires, or the first of several; 0 if there is \
         none",
        periods.map(|(labels, period)| (labels, as_f64(period.not_after))),
    );
    page.gauges(
        "stampede_certificate_lifetime_seconds",
        "Time from the start to the end of that certificate's validity; 0 if there is none",
        periods.map(|(labels, period)| {
            (labels, as_f64(period.not_after.saturating_sub(period.not_before)))
        }),
    );
    page.gauges(
        "stampede_reload_failing",
        "1 while changed files are refused, and their previous version stays in use",
        Reloaded::iter().map(|files| {
            ([("files", files.name())], stats.is_reload_failing(files).load(Ordering::Relaxed))
        }),
    );
}
