//! Export of the spans of [`stampede_base::trace`] to an OpenTelemetry collector, over OTLP/HTTP.
//!
//! Spans pass through a bounded queue to a thread of their own, and are dropped if it is full. So
//! no call waits for the collector.

use std::env;
use std::sync::OnceLock;
use std::time::Instant;

use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_otlp::{
    OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, WithExportConfig as _,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::resource::EnvResourceDetector;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider, SpanData, SpanExporter};
use parking_lot::Mutex;
use stampede_base::trace;
use stampede_config::Traces;
use tracing::{Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::registry::LookupSpan;

use crate::limits::{TRACE_FAILURE_LOG_INTERVAL, TRACE_FLUSH_TIMEOUT};

const SERVICE: &str = "stampede";

static PROVIDER: OnceLock<SdkTracerProvider> = OnceLock::new();
/// Not an attribute of the resource, because a node that joins learns its id after the start.
static NODE_ID: OnceLock<u64> = OnceLock::new();

/// Starts the exporter, and returns the layer that feeds it. There is none without an endpoint.
pub(super) fn start<S>(config: &Traces) -> Result<Option<impl Layer<S> + use<S>>, String>
where
    S: Subscriber + for<'span> LookupSpan<'span>,
{
    if config.calls_per_second == 0 || config.endpoint.is_empty() && !has_endpoint_variable()? {
        return Ok(None);
    }

    stampede_net::security::install_provider();
    let mut otlp = opentelemetry_otlp::SpanExporter::builder().with_http();
    if !config.endpoint.is_empty() {
        otlp = otlp.with_endpoint(format!("{}/v1/traces", config.endpoint));
    }
    let otlp = otlp.build().map_err(|error| error.to_string())?;

    let provider = SdkTracerProvider::builder()
        .with_batch_exporter(Exporter { otlp, failure_logged: Mutex::default() })
        // Calls are sampled before their spans are made.
        .with_sampler(Sampler::AlwaysOn)
        .with_resource(resource())
        .build();
    let layer = tracing_opentelemetry::layer()
        .with_tracer(PROVIDER.get_or_init(|| provider).tracer(SERVICE))
        .with_location(false)
        .with_target(false)
        .with_threads(false)
        .with_tracked_inactivity(false);
    trace::enable(config.calls_per_second);

    // The spans of libraries can hold whole commands, with their account ids.
    Ok(Some(layer.with_filter(Targets::new().with_target(trace::TARGET, Level::INFO))))
}

/// Whether the environment names a collector. The error does not quote the URL, which may hold a
/// password.
fn has_endpoint_variable() -> Result<bool, String> {
    for name in [OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, OTEL_EXPORTER_OTLP_ENDPOINT] {
        let Some(url) = env::var(name).ok().filter(|url| !url.is_empty()) else { continue };
        let is_http =
            reqwest::Url::parse(&url).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        if !is_http {
            return Err(format!("{name} must be a URL that starts with http:// or https://"));
        }
        return Ok(true);
    }
    Ok(false)
}

fn resource() -> Resource {
    let resource = Resource::builder_empty()
        .with_service_name(SERVICE)
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_detector(Box::new(EnvResourceDetector::new()));
    match env::var("OTEL_SERVICE_NAME") {
        Ok(name) if !name.is_empty() => resource.with_service_name(name).build(),
        _ => resource.build(),
    }
}

/// Sets the node that the spans name.
pub(crate) fn set_node_id(node_id: u64) {
    NODE_ID.get_or_init(|| node_id);
}

/// Gives the queued spans a bounded time to be exported, and stops the exporter.
pub(super) fn flush() {
    if let Some(provider) = PROVIDER.get() {
        // Spans are not worth a later exit.
        let _ = provider.shutdown_with_timeout(TRACE_FLUSH_TIMEOUT);
    }
}

/// The OTLP exporter, with the node's id on each span and its failures in the log.
#[derive(Debug)]
struct Exporter {
    otlp: opentelemetry_otlp::SpanExporter,
    failure_logged: Mutex<Option<Instant>>,
}

impl SpanExporter for Exporter {
    async fn export(&self, mut batch: Vec<SpanData>) -> OTelSdkResult {
        let node = NODE_ID.get().map(|id| KeyValue::new("stampede.node", id.to_string()));
        batch.iter_mut().for_each(|span| span.attributes.extend(node.clone()));

        let exported = self.otlp.export(batch).await;
        let mut logged = self.failure_logged.lock();
        if let Err(error) = &exported
            && logged.is_none_or(|at| at.elapsed() >= TRACE_FAILURE_LOG_INTERVAL)
        {
            *logged = Some(Instant::now());
            tracing::warn!(
                event = "trace_export_failed",
                %error,
                "spans were lost: check that the collector runs, and that the endpoint is its \
                 port for OTLP over HTTP, usually 4318"
            );
        }
        exported
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.otlp.set_resource(resource);
    }
}
