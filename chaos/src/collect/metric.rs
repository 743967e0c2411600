//! Reads from a node's metrics port: its readiness, and its count of shed payments, which clients
//! cannot observe.

use anyhow::{Context, ensure};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::StatusCode;
use hyper::body::Bytes;
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::Node;
use stampede_chaos_network::Connector;
use stampede_chaos_util::metrics_text::samples;
use stampede_chaos_util::slowdown::timeout;

use crate::limits;

const SHED_COUNTER: &str = "stampede_admission_shed_total";
/// The priority class that payments belong to.
const PAYMENTS_CLASS: &str = "confirmation";

/// Payment calls that the node has shed since its process started. Returns `None` for an external
/// node, whose metrics address is unknown.
///
/// # Errors
/// The node does not respond, or has no such metric.
pub async fn payments_shed(node: &Node) -> anyhow::Result<Option<u64>> {
    if !node.is_local() {
        return Ok(None);
    }
    let asked = async {
        let (_, page) = get(node, "/metrics").await?;
        payments_shed_in(&page)
            .with_context(|| format!("{SHED_COUNTER}{{class=\"{PAYMENTS_CLASS}\"}} is missing"))
    };
    let answered = timeout(ADMIN_DEADLINE, asked).await.context("no response")?;
    answered.map(Some).with_context(|| format!("reading the metrics of node {}", node.id()))
}

/// Probes `/readyz` on a new connection, as a load balancer does.
///
/// # Errors
/// The node does not respond in time, or is not ready. The error then names the failed checks.
pub async fn probe_readiness(node: &Node) -> anyhow::Result<()> {
    // This timeout is in real time, because a longer one would keep a silent node in rotation.
    let answer = tokio::time::timeout(limits::READINESS_DEADLINE, get(node, "/readyz?verbose"));
    let (status, page) = answer.await.ok().context("no response")??;

    let failed: Vec<&str> = page.lines().filter(|line| line.starts_with("[-]")).collect();
    ensure!(status.is_success(), "{} {}", status.as_u16(), failed.join(" "));
    Ok(())
}

async fn get(node: &Node, path: &str) -> anyhow::Result<(StatusCode, String)> {
    let address = node.metrics().context("the metrics address is unknown")?;
    let http = legacy::Client::builder(TokioExecutor::new())
        .build::<_, Empty<Bytes>>(Connector(node.address().door.for_http1()));
    let answer = http.get(format!("http://{address}{path}").parse()?).await?;
    let status = answer.status();

    let page = Limited::new(answer.into_body(), limits::METRICS_BYTES_MAX).collect().await;
    let page = page.map_err(|error| anyhow::anyhow!("{error}"))?.to_bytes();
    Ok((status, String::from_utf8(page.into())?))
}

fn payments_shed_in(page: &str) -> Option<u64> {
    Some(
        samples(page)
            .find(|sample| {
                sample.name == SHED_COUNTER && sample.label("class") == Some(PAYMENTS_CLASS)
            })?
            .value,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counter_is_found_by_name_and_labels() {
        let page = "# TYPE stampede_admission_shed_total counter\n\
                    stampede_admission_shed_total{class=\"new_order\"} 7\n\
                    stampede_admission_shed_total{class=\"confirmation\"} 3\n";
        assert_eq!(payments_shed_in(page), Some(3));
        assert_eq!(payments_shed_in(""), None);
    }
}
