//! A drill's use of the monitoring: it watches the alerts of a Prometheus, and pushes its result to
//! a Pushgateway. See `docs/drills/game-day.md`.

mod http;
mod prometheus;
mod push;
mod watch;

pub use http::Endpoint;
pub use push::push_result;
pub use watch::AlertWatch;

use anyhow::Context;
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_scenario::Alerts;

use super::production::NotStarted;
use prometheus::Prometheus;

/// The flags that connect a drill to the monitoring.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Monitoring {
    /// Watch the alerts of this Prometheus, such as localhost:9090. The report shows them, and the
    /// scenario's expectations are checked.
    #[arg(long, value_name = "URL", env = "STAMPEDE_PROMETHEUS_URL", hide_env_values = true)]
    pub prometheus: Option<Endpoint>,
    /// Ignore the alerts that have another value for this label, such as cluster=jakarta.
    #[arg(long, value_name = "NAME=VALUE", value_parser = label, requires = "prometheus")]
    pub alert_label: Vec<(String, String)>,
    /// Stop the run and undo its faults if this alert fires. Can be repeated.
    #[arg(long, value_name = "NAME", requires = "prometheus")]
    pub abort_on_alert: Vec<String>,
    /// Push the result as metrics to this Prometheus Pushgateway, however the run ends.
    #[arg(long, value_name = "URL")]
    pub pushgateway: Option<Endpoint>,
}

fn label(text: &str) -> anyhow::Result<(String, String)> {
    let (name, value) =
        text.split_once('=').context("write it as NAME=VALUE, such as cluster=jakarta")?;
    Ok((name.trim().to_owned(), value.trim().trim_matches('"').to_owned()))
}

impl Monitoring {
    /// The flags that affect the run, each with a leading space, and without a password.
    #[must_use]
    pub fn flags(&self) -> String {
        let prometheus = self.prometheus.iter().map(|url| format!(" --prometheus {url}"));
        let labels =
            self.alert_label.iter().map(|(name, value)| format!(" --alert-label {name}={value}"));
        prometheus
            .chain(labels)
            .chain(self.abort_on_alert.iter().map(|name| format!(" --abort-on-alert {name}")))
            .collect()
    }

    /// Returns the watch of the alerts, if there is a Prometheus.
    ///
    /// # Errors
    /// The scenario names alerts but no Prometheus is given, Prometheus does not respond, or a
    /// named alert is unknown or already firing.
    pub async fn prepare(&self, alerts: &Alerts) -> Result<Option<AlertWatch>, NotStarted> {
        let Some(endpoint) = &self.prometheus else {
            let reason = "the scenario has [alerts]: pass --prometheus URL".to_owned();
            return if alerts.is_empty() { Ok(None) } else { Err(NotStarted::unfit(reason)) };
        };
        let mut alerts = alerts.clone();
        alerts.abort.extend(self.abort_on_alert.iter().cloned());
        alerts.check().map_err(NotStarted::usage)?;
        let prometheus = Prometheus::new(endpoint.clone(), self.alert_label.clone())?;
        let known = prometheus.alert_names().await?;
        if let Some(unknown) = alerts.names().find(|name| !known.contains(*name)) {
            let reason = format!(
                "{endpoint} has no alerting rule named {unknown:?}: check the name, and its rule \
                 files"
            );
            return NotStarted::because(Exit::Usage, reason);
        }
        let firing = prometheus.firing().await?;
        if let Some(name) = alerts.names().find(|name| firing.contains_key(*name)) {
            return NotStarted::because(
                Exit::Guarded,
                format!("the alert {name} is already firing: resolve it first"),
            );
        }
        Ok(Some(AlertWatch::new(prometheus, alerts, firing.into_keys().collect())))
    }
}
