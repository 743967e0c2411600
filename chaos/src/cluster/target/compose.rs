//! Discovery of a Compose project's nodes: its containers that have `STAMPEDE_NODE__ID`.
//!
//! A link is cut with a blackhole route in the sender's network namespace. The nodes' image has no
//! tools, so a short-lived container of that image runs this machine's `ip`, mounted read-only.
//! That needs no registry, and no rights beyond Docker's.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use serde_json::Value;
use tempfile::TempDir;

use super::{File, NodeEntry, literal, output_of, pick};

const PROJECT: &str = "com.docker.compose.project";
const SERVICE: &str = "com.docker.compose.service";
/// The service of `cluster-config/compose.yml` that issues the drill's certificate, and where.
const CERTIFICATE: (&str, &str) = ("drill-certificate", "/certs/drill-compose");
const IP_PROGRAMS: [&str; 4] = ["/usr/sbin/ip", "/usr/bin/ip", "/sbin/ip", "/bin/ip"];
/// The folders that `ip` and its libraries may be in.
const SYSTEM_FOLDERS: [&str; 5] = ["/usr", "/bin", "/sbin", "/lib", "/lib64"];

/// The scripts get the sender, the receiver, the route's metric, and then the command that runs
/// `ip`.
const PRELUDE: &str = r#"from=$1 to=$2 metric=$3; shift 3
runs=$(docker inspect -f '{{.State.Running}}' "$from"); [ "$runs" = true ] || exit 0
"#;
const CUT: &str = r#"addresses=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}' "$to")
for address in $addresses; do "$@" route replace blackhole "$address" metric "$metric"; done"#;
const HEAL: &str = r#""$@" route flush type blackhole metric "$metric""#;
const RESUME: &str = r#"paused=$(docker inspect -f '{{.State.Paused}}' "$1"); [ "$paused" = false ] || docker unpause "$1""#;

/// Also returns a copy of the project's drill certificate, if it has one and `copies_credentials`.
pub(super) fn discover(project: Option<&str>, copies_credentials: bool) -> anyhow::Result<(File, Option<TempDir>)> {
    let ids = output_of(&["docker", "ps", "--all", "--quiet", "--filter", &format!("label={PROJECT}")], "")?;
    let inspect: Vec<&str> = ["docker", "inspect"].into_iter().chain(ids.split_whitespace()).collect();
    let all: Vec<Value> = if ids.trim().is_empty() { Vec::new() } else { serde_json::from_str(&output_of(&inspect, "")?)? };
    let mut projects: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
    for container in all.iter().filter(|container| is_node(container)) {
        projects.entry(label(container, PROJECT).to_owned()).or_default().push(container);
    }
    let nodes = pick(projects, project, "project", "in a Compose project")?;
    let mut file = File { nodes: nodes.iter().map(|node| entry(node)).collect::<anyhow::Result<_>>()?, ..File::default() };
    add_commands(&mut file);
    let is_issuer =
        |other: &&Value| label(other, PROJECT) == label(nodes[0], PROJECT) && label(other, SERVICE) == CERTIFICATE.0;
    let issuer = all.iter().find(is_issuer).filter(|_| copies_credentials);
    Ok((file, issuer.map(copy_certificate).transpose()?))
}

fn label<'a>(container: &'a Value, name: &str) -> &'a str {
    container["Config"]["Labels"][name].as_str().unwrap_or_default()
}

fn name(container: &Value) -> &str {
    container["Name"].as_str().unwrap_or_default().trim_start_matches('/')
}

fn node_id(container: &Value) -> Option<&str> {
    container["Config"]["Env"].as_array()?.iter().find_map(|pair| pair.as_str()?.strip_prefix("STAMPEDE_NODE__ID="))
}

/// A container of `docker compose run` has a node's environment, but is no node.
fn is_node(container: &Value) -> bool {
    node_id(container).is_some() && label(container, "com.docker.compose.oneoff") != "True"
}

fn entry(container: &Value) -> anyhow::Result<NodeEntry> {
    let id = node_id(container).and_then(|id| id.parse().ok());
    let image = container["Image"].as_str().unwrap_or_default();
    Ok(NodeEntry {
        id: id.with_context(|| format!("STAMPEDE_NODE__ID of {} must be 1 to {}", name(container), u16::MAX))?,
        client: address(container, 7700),
        admin: address(container, 7703),
        webhook: Some(address(container, 7702)),
        tls_name: Some(label(container, SERVICE).to_owned()),
        variables: [("container", name(container).to_owned()), ("image", image.to_owned())].into(),
    })
}

/// Prefers a fixed published port, because a container's own address and a port that Docker chose
/// can both change when it restarts.
fn address(container: &Value, port: u16) -> String {
    let text = |value: &Value| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let binding = &container["HostConfig"]["PortBindings"][format!("{port}/tcp")][0];
    if let Some(published) = text(&binding["HostPort"]).filter(|port| port.parse::<u16>().is_ok_and(|port| port > 0)) {
        let host = text(&binding["HostIp"]).filter(|host| host != "0.0.0.0" && host != "::");
        let host = host.map_or("127.0.0.1".to_owned(), |host| if host.contains(':') { format!("[{host}]") } else { host });
        return format!("{host}:{published}");
    }
    let mut networks = container["NetworkSettings"]["Networks"].as_object().into_iter().flat_map(|all| all.values());
    // A stopped container has no address. `heal` needs none, and `run` reports it as unreachable.
    let own = networks.find_map(|network| text(&network["IPAddress"]));
    format!("{}:{port}", own.unwrap_or_else(|| "stopped-container.invalid".to_owned()))
}

fn add_commands(file: &mut File) {
    for verb in ["kill", "start", "pause"] {
        file.add_command(verb, ["docker", verb, "{container}"]);
    }
    file.add_command("resume", ["sh", "-ec", &literal(RESUME), "resume", "{container}"]);
    let Some(ip) = IP_PROGRAMS.into_iter().find(|program| Path::new(program).exists()) else { return };
    let run = "docker run --rm --read-only --user=0 --cap-drop=ALL --cap-add=NET_ADMIN --network=container:{from.container}";
    let mounts = SYSTEM_FOLDERS.into_iter().filter(|folder| Path::new(folder).exists());
    let mut ip_in_sender: Vec<String> = run.split(' ').map(str::to_owned).collect();
    ip_in_sender.extend(mounts.map(|folder| format!("--volume={folder}:{folder}:ro")));
    ip_in_sender.extend([format!("--entrypoint={ip}"), "{from.image}".to_owned()]);
    for (name, script) in [("cut", CUT), ("heal", HEAL)] {
        let script = literal(&format!("{PRELUDE}{script}"));
        let words = ["sh", "-ec", &script, name, "{from.container}", "{to.container}", "77{to}"];
        file.add_command(name, words.into_iter().chain(ip_in_sender.iter().map(String::as_str)));
    }
}

fn copy_certificate(issuer: &Value) -> anyhow::Result<TempDir> {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = tempfile::Builder::new().permissions(std::fs::Permissions::from_mode(0o700)).tempdir()?;
    let (from, to) = (format!("{}:{}/.", name(issuer), CERTIFICATE.1), folder.path().display().to_string());
    output_of(&["docker", "cp", &from, &to], "").context("copying the drill's certificate; pass --credentials instead")?;
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fixed_published_port_is_preferred_to_the_containers_address() {
        for (host, port, expected) in [
            ("127.0.0.1", "7710", "127.0.0.1:7710"),
            ("", "7710", "127.0.0.1:7710"),
            ("0.0.0.0", "7710", "127.0.0.1:7710"),
            ("::1", "7710", "[::1]:7710"),
            ("127.0.0.1", "", "172.18.0.4:7700"),
            ("127.0.0.1", "7710-7719", "172.18.0.4:7700"),
        ] {
            let container = json!({
                "HostConfig": {"PortBindings": {"7700/tcp": [{"HostIp": host, "HostPort": port}]}},
                "NetworkSettings": {"Networks": {"default": {"IPAddress": "172.18.0.4"}}},
            });
            assert_eq!([address(&container, 7700), address(&container, 7703)], [expected, "172.18.0.4:7703"]);
        }
    }
}
