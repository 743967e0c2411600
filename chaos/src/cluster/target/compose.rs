//! Discovery of a Compose project's nodes: its containers that have `STAMPEDE_NODE__ID`.
//!
//! A link is cut with a blackhole route in the sender's network namespace. The nodes' image has no
//! tools, so a short-lived container of that image runs this machine's `ip`, mounted read-only.
//! That needs no registry, and no rights beyond Docker's. The [`sidecar`] of an impaired link runs
//! this tool in the same way.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use serde_json::Value;
use stampede_chaos_network::switch::sidecar::READY;
use tempfile::TempDir;

use super::{File, Leftover, NodeEntry, literal, output_of, pick, sidecar};

const PROJECT: &str = "com.docker.compose.project";
const SERVICE: &str = "com.docker.compose.service";
/// The service of `cluster-config/compose.yml` that issues the drill's certificate.
const CERTIFICATE_SERVICE: &str = "drill-certificate";
/// The folder of the drill's certificate in the container of [`CERTIFICATE_SERVICE`].
const CERTIFICATE_FOLDER: &str = "/certs/drill-compose";
const IP_PROGRAMS: [&str; 4] = ["/usr/sbin/ip", "/usr/bin/ip", "/sbin/ip", "/bin/ip"];
/// The folders that `ip` and its libraries may be in.
const SYSTEM_FOLDERS: [&str; 5] = ["/usr", "/bin", "/sbin", "/lib", "/lib64"];

/// The common start of `CUT` and `HEAL`. Their arguments are the sender, the receiver, the route's
/// metric, and then the command that runs `ip`.
const PRELUDE: &str = r#"from=$1 to=$2 metric=$3; shift 3
runs=$(docker inspect -f '{{.State.Running}}' "$from"); [ "$runs" = true ] || exit 0
"#;
const CUT: &str = r#"addresses=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}' "$to")
for address in $addresses; do "$@" route replace blackhole "$address" metric "$metric"; done"#;
const HEAL: &str = r#""$@" route flush type blackhole metric "$metric""#;
const RESUME: &str = r#"paused=$(docker inspect -f '{{.State.Paused}}' "$1"); [ "$paused" = false ] || docker unpause "$1""#;
/// The prefix of a sidecar's container name. The sender and the receiver follow it.
const SIDECAR: &str = "stampede-drill-from-";
/// The first argument of `IMPAIR` and of `RESTORE` is the sidecar's name. `IMPAIR` also takes the
/// receiver, the line that the sidecar prints when it is ready, and the arguments of `docker run`.
/// Docker's client keeps running in the background, so that the sidecar's messages reach the run's
/// log.
const IMPAIR: &str = r#"name=$1 to=$2 ready=$3; shift 3
addresses=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}' "$to")
{ docker run --name="$name" "$@" "$to" "${addresses%% *}" & } | grep -qx "$ready""#;
const RESTORE: &str = r#"found=$(docker ps --all --quiet --filter "name=^/?$1$"); [ -z "$found" ] || docker rm --force --volumes "$found""#;

/// Returns the cluster file of the project. With `copies_credentials`, also returns a folder with a
/// copy of the project's drill certificate, if there is such a certificate.
pub(super) fn discover(
    project: Option<&str>,
    copies_credentials: bool,
    tool: &Path,
) -> anyhow::Result<(File, Option<TempDir>)> {
    let ids = output_of(
        &["docker", "ps", "--all", "--quiet", "--filter", &format!("label={PROJECT}")],
        "",
    )?;
    let inspect: Vec<&str> =
        ["docker", "inspect"].into_iter().chain(ids.split_whitespace()).collect();
    let all: Vec<Value> = if ids.trim().is_empty() {
        Vec::new()
    } else {
        serde_json::from_str(&output_of(&inspect, "")?)?
    };
    let mut projects: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
    for container in all.iter().filter(|container| is_node(container)) {
        projects.entry(label(container, PROJECT).to_owned()).or_default().push(container);
    }
    let nodes = pick(projects, project, "project", "in a Compose project")?;
    let mut file = File {
        nodes: nodes.iter().map(|node| entry(node)).collect::<anyhow::Result<_>>()?,
        ..File::default()
    };
    add_commands(&mut file);
    add_sidecar_commands(&mut file, tool);
    file.leftovers = sidecars(&nodes)?;
    let is_issuer = |other: &&Value| {
        label(other, PROJECT) == label(nodes[0], PROJECT)
            && label(other, SERVICE) == CERTIFICATE_SERVICE
    };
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
    container["Config"]["Env"]
        .as_array()?
        .iter()
        .find_map(|pair| pair.as_str()?.strip_prefix("STAMPEDE_NODE__ID="))
}

/// A container of `docker compose run` has a node's environment, but is not a node.
fn is_node(container: &Value) -> bool {
    node_id(container).is_some() && label(container, "com.docker.compose.oneoff") != "True"
}

fn entry(container: &Value) -> anyhow::Result<NodeEntry> {
    let id = node_id(container).and_then(|id| id.parse().ok());
    let image = container["Image"].as_str().unwrap_or_default();
    Ok(NodeEntry {
        id: id.with_context(|| {
            format!("STAMPEDE_NODE__ID of {} must be 1 to {}", name(container), u16::MAX)
        })?,
        client: address(container, 7700),
        admin: address(container, 7703),
        webhook: Some(address(container, 7702)),
        tls_name: Some(label(container, SERVICE).to_owned()),
        variables: [("container".into(), name(container).into()), ("image".into(), image.into())]
            .into(),
    })
}

/// Returns the address at which the tool reaches `port` of a container. A fixed published port is
/// preferred. The container's own IP address, or a port that Docker chose, can change at a restart.
fn address(container: &Value, port: u16) -> String {
    let text = |value: &Value| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let binding = &container["HostConfig"]["PortBindings"][format!("{port}/tcp")][0];
    if let Some(published) =
        text(&binding["HostPort"]).filter(|port| port.parse::<u16>().is_ok_and(|port| port > 0))
    {
        let host = text(&binding["HostIp"]).filter(|host| host != "0.0.0.0" && host != "::");
        let host = host.map_or("127.0.0.1".to_owned(), |host| {
            if host.contains(':') { format!("[{host}]") } else { host }
        });
        return format!("{host}:{published}");
    }
    let mut networks = container["NetworkSettings"]["Networks"]
        .as_object()
        .into_iter()
        .flat_map(|all| all.values());
    // A stopped container has no IP address, so it gets a name that cannot be resolved. `heal`
    // needs no address, and `run` reports the node as unreachable.
    let own = networks.find_map(|network| text(&network["IPAddress"]));
    format!("{}:{port}", own.unwrap_or_else(|| "stopped-container.invalid".to_owned()))
}

fn add_commands(file: &mut File) {
    for verb in ["kill", "start", "pause"] {
        file.add_command(verb, ["docker", verb, "{container}"]);
    }
    // `stop` uses `docker restart`, so that the node comes back even if this tool is killed.
    file.add_command("stop", ["docker", "restart", "{container}"]);
    file.add_command("resume", ["sh", "-ec", &literal(RESUME), "resume", "{container}"]);
    let Some(ip) = IP_PROGRAMS.into_iter().find(|program| Path::new(program).exists()) else {
        return;
    };
    let mut ip_in_sender =
        [vec!["docker".to_owned(), "run".to_owned()], flags_in_sender()].concat();
    ip_in_sender.extend([format!("--entrypoint={ip}"), "{from.image}".to_owned()]);
    for (name, script) in [("cut", CUT), ("heal", HEAL)] {
        let script = literal(&format!("{PRELUDE}{script}"));
        let words = ["sh", "-ec", &script, name, "{from.container}", "{to.container}", "77{to}"];
        file.add_command(name, words.into_iter().chain(ip_in_sender.iter().map(String::as_str)));
    }
}

/// Flags of `docker run` for a program of this machine, in the sender's network namespace.
fn flags_in_sender() -> Vec<String> {
    let flags = "--rm --read-only --user=0 --cap-drop=ALL --cap-add=NET_ADMIN \
                 --network=container:{from.container}";
    let mounts = SYSTEM_FOLDERS.into_iter().filter(|folder| Path::new(folder).exists());
    flags
        .split(' ')
        .map(str::to_owned)
        .chain(mounts.map(|folder| format!("--volume={folder}:{folder}:ro")))
        .collect()
}

fn add_sidecar_commands(file: &mut File, tool: &Path) {
    let name = format!("{SIDECAR}{{from.container}}-to-{{to.container}}");
    let mount = format!("--volume={}:/stampede-chaos:ro", literal(&tool.display().to_string()));
    let script = ["sh", "-ec", &literal(IMPAIR), "impair", &name, "{to.container}", READY]
        .map(str::to_owned);
    let flags = [
        &mount,
        "--cap-add=NET_RAW",
        "--device=/dev/net/tun",
        "--no-healthcheck",
        "--entrypoint=/stampede-chaos",
    ];
    let arguments =
        ["{from.image}", sidecar::COMMAND, "run", "--netem={netem}", "--seconds={seconds}"];
    let rest = flags.into_iter().chain(arguments).map(str::to_owned);
    file.add_command("impair", script.into_iter().chain(flags_in_sender()).chain(rest));
    file.add_command("restore", ["sh", "-ec", &literal(RESTORE), "restore", &name]);
}

/// The sidecars of these nodes that are still there.
fn sidecars(nodes: &[&Value]) -> anyhow::Result<Vec<Leftover>> {
    let listed = output_of(
        &["docker", "ps", "--all", "--format={{.Names}}", &format!("--filter=name={SIDECAR}")],
        "",
    )?;
    let is_ours = |found: &&str| {
        nodes.iter().any(|node| found.starts_with(&format!("{SIDECAR}{}-to-", name(node))))
    };
    let leftover = |found: &str| Leftover {
        what: format!("the sidecar {found}"),
        undo: ["sh", "-ec", RESTORE, "restore", found].map(str::to_owned).into(),
    };
    Ok(listed.lines().filter(is_ours).map(leftover).collect())
}

fn copy_certificate(issuer: &Value) -> anyhow::Result<TempDir> {
    use std::os::unix::fs::PermissionsExt as _;
    let folder =
        tempfile::Builder::new().permissions(std::fs::Permissions::from_mode(0o700)).tempdir()?;
    let from = format!("{}:{}/.", name(issuer), CERTIFICATE_FOLDER);
    let to = folder.path().display().to_string();
    output_of(&["docker", "cp", &from, &to], "")
        .context("copying the drill's certificate; pass --credentials instead")?;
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
            assert_eq!(
                [address(&container, 7700), address(&container, 7703)],
                [expected, "172.18.0.4:7703"]
            );
        }
    }
}
