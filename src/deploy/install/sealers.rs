//! Probes of a sealer. They run on its own machine, because a firewall should guard the metrics
//! port.

use super::machine::Machine;
use crate::generate::sealer::TOKEN;

const RELOAD_FAILING: &str = "stampede_sealer_reload_failing";

pub(super) fn is_ready(machine: &Machine, port: u16) -> bool {
    get(machine, port, "/readyz").lines().next().is_some_and(|status| status.contains(" 200"))
}

/// Whether the sealer has refused new files, and runs with its previous ones.
pub(super) fn refuses_its_files(machine: &Machine, port: u16) -> bool {
    let page = get(machine, port, "/metrics");
    page.lines().any(|line| line.starts_with(RELOAD_FAILING) && line.ends_with(" 1"))
}

/// Returns the response with its header, or nothing if there is none. The token comes from the
/// uploaded files, because every user of the machine could see it in a command line.
fn get(machine: &Machine, port: u16, path: &str) -> String {
    let file = machine.remote.path_of(TOKEN);
    let request = format!(
        r#"timeout 5 bash -c 'exec 3<>/dev/tcp/localhost/{port} &&
           printf "GET {path} HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n" \
               "$(grep -om 1 "^[^#[:space:]]\+" {file})" >&3 && cat <&3' 2>/dev/null"#
    );
    machine.remote.as_user(&request).unwrap_or_default()
}
