//! `version`: prints the version, revision, build profile and features.

use std::sync::LazyLock;

use serde_json::json;
use stampede_base::build_info::{features, revision};
use stampede_client::Format;

use super::output;

pub(super) static LINE: LazyLock<String> =
    LazyLock::new(|| format!("{} ({})", env!("CARGO_PKG_VERSION"), revision()));

pub(super) fn print(format: Format) {
    output::print_record(
        format,
        vec![
            ("version", json!(env!("CARGO_PKG_VERSION"))),
            ("revision", json!(revision())),
            ("profile", json!(if cfg!(debug_assertions) { "dev" } else { "release" })),
            ("features", json!(features())),
        ],
    );
}
