//! Translation of the log targets that released filters name, such as `stampede::consensus`.
//!
//! A line's target is the path of its module, which begins with the name of its crate.

/// Released modules that log, and where each is today.
const MODULES: [(&str, &str); 19] = [
    ("stampede::cli", "stampede_cli"),
    ("stampede::consensus", "stampede_consensus"),
    ("stampede::operations", "stampede_operations"),
    ("stampede::operations::audit", "stampede_audit"),
    ("stampede::operations::backup", "stampede_backup"),
    ("stampede::operations::restore", "stampede_restore"),
    ("stampede::sealer", "stampede_sealer"),
    ("stampede::storage", "stampede_storage"),
    ("stampede::transport", "stampede_transport"),
    ("stampede::transport::admin", "stampede_admin"),
    ("stampede::transport::gateways", "stampede_gateways"),
    ("stampede::transport::gateways::refunds", "stampede_refunds"),
    ("stampede::transport::peer_service", "stampede_server::peer_service"),
    ("stampede::transport::portals::endpoints", "stampede_webhooks::endpoints"),
    ("stampede::transport::portals::events", "stampede_transport::events"),
    ("stampede::transport::portals::quotas", "stampede_admin::quotas"),
    ("stampede::transport::portals::webhooks", "stampede_webhooks"),
    ("stampede::transport::server::admin", "stampede_admin::port"),
    ("stampede::transport::server::client", "stampede_server::client"),
];

/// Modules that took over log lines from other modules, each with those modules. A filter that
/// selects one of the earlier modules also selects the current one.
pub(super) const MOVED_LINES: [(&str, &[&str]); 2] = [
    ("stampede_consensus::health::disk_space", &["stampede_consensus::node::tasks::disk_floor"]),
    (
        "stampede_consensus::node::tasks::hand_over",
        &[
            "stampede_consensus::node::drain",
            "stampede_consensus::node::tasks::disk_floor",
            "stampede_consensus::node::tasks::disk_stall",
            "stampede_consensus::node::tasks::divergence",
        ],
    ),
];

/// Returns the current log targets that correspond to a released target. Targets match by prefix.
pub(super) fn translate(target: &str) -> Vec<String> {
    if !target.starts_with("stampede::") {
        return Vec::new();
    }
    let mut targets = Vec::new();
    for (released, current) in MODULES {
        if released.starts_with(target) {
            targets.push(current.to_owned());
        } else if let Some(rest) = target.strip_prefix(released) {
            targets.push(format!("{current}{rest}"));
        }
    }
    targets
}
