//! The two calls of Prometheus' HTTP API that a drill makes.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::Endpoint;

/// The `instance` labels of each firing alert, by its name.
pub(super) type Firing = BTreeMap<String, BTreeSet<String>>;

pub(super) struct Prometheus {
    endpoint: Endpoint,
    client: reqwest::Client,
    /// An alert with another value for one of these labels is about another cluster.
    labels: Vec<(String, String)>,
}

#[derive(Deserialize)]
struct Envelope<T> {
    data: T,
}

#[derive(Deserialize)]
struct Groups {
    groups: Vec<Group>,
}

#[derive(Deserialize)]
struct Group {
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
struct Rule {
    name: String,
    r#type: String,
}

#[derive(Deserialize)]
struct ActiveAlerts {
    alerts: Vec<Alert>,
}

#[derive(Deserialize)]
struct Alert {
    labels: BTreeMap<String, String>,
    state: String,
}

impl Prometheus {
    pub(super) fn new(endpoint: Endpoint, labels: Vec<(String, String)>) -> anyhow::Result<Self> {
        Ok(Self { client: endpoint.client()?, endpoint, labels })
    }

    async fn get<T: DeserializeOwned>(&self, what: &str) -> anyhow::Result<T> {
        let body =
            self.endpoint.send(self.client.get(self.endpoint.url(&["api", "v1", what]))).await?;
        let parsed = serde_json::from_slice::<Envelope<T>>(&body);
        Ok(parsed
            .with_context(|| {
                format!("{} does not respond like a Prometheus: check --prometheus", self.endpoint)
            })?
            .data)
    }

    pub(super) async fn alert_names(&self) -> anyhow::Result<BTreeSet<String>> {
        let rules =
            self.get::<Groups>("rules").await?.groups.into_iter().flat_map(|group| group.rules);
        Ok(rules.filter(|rule| rule.r#type == "alerting").map(|rule| rule.name).collect())
    }

    pub(super) async fn firing(&self) -> anyhow::Result<Firing> {
        let mut firing = Firing::new();
        for Alert { mut labels, state } in self.get::<ActiveAlerts>("alerts").await?.alerts {
            let is_ours = self
                .labels
                .iter()
                .all(|(name, value)| labels.get(name).is_none_or(|actual| actual == value));
            if let Some(name) = labels.remove("alertname").filter(|_| is_ours && state == "firing")
            {
                firing.entry(name).or_default().extend(labels.remove("instance"));
            }
        }
        Ok(firing)
    }
}
