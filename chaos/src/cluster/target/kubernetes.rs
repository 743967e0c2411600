//! Discovery of a release of the Helm chart, from its StatefulSet.
//!
//! A kill or a stop deletes the pod, which the StatefulSet then replaces. [`network_policy`] cuts
//! links, and a [`sidecar`] impairs them. Kubernetes cannot pause a pod.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use serde_json::Value;

use super::network_policy::{self, PREFIX};
use super::{File, Leftover, NodeEntry, literal, output_of, pick, sidecar};

const SELECTOR: &str =
    "--selector=app.kubernetes.io/name=stampede,app.kubernetes.io/component=node";
/// The environment variable with an image that has this tool, for sidecars.
const IMAGE_VARIABLE: &str = "STAMPEDE_DRILL_IMAGE";

pub(super) fn discover(
    namespace: Option<&str>,
    release: Option<&str>,
    tool: &Path,
    is_for_run: bool,
) -> anyhow::Result<File> {
    // Every command names the current context, so that a later switch of context cannot send a
    // fault or a clean-up to another cluster. Inside a pod, kubectl has no context.
    let context = output_of(&["kubectl", "config", "current-context"], "")
        .ok()
        .map(|name| format!("--context={}", name.trim()));
    let scope = |namespace: Option<&str>| -> Vec<String> {
        context.iter().cloned().chain(namespace.map(|name| format!("--namespace={name}"))).collect()
    };
    let instance =
        |set: &Value| text(&set["metadata"]["labels"]["app.kubernetes.io/instance"]).to_owned();
    let sets = list(&scope(namespace), &["statefulsets", SELECTOR])?
        .into_iter()
        .map(|set| (instance(&set), set));
    let place = namespace
        .map_or("in kubectl's namespace".to_owned(), |name| format!("in the namespace {name}"));
    let set = pick(sets.collect::<BTreeMap<_, _>>(), release, "release", &place)?;
    let name = text(&set["metadata"]["name"]);
    let scope = scope(Some(text(&set["metadata"]["namespace"])));

    let mut file = File { nodes: nodes(&set)?, ..File::default() };
    let command = |words: &[&str]| -> Vec<String> {
        words
            .iter()
            .map(|word| (*word).to_owned())
            .chain(scope.iter().map(|flag| literal(flag)))
            .collect()
    };
    file.add_command(
        "kill",
        command(&["kubectl", "delete", "pod", "{pod}", "--grace-period=1", "--wait=false"]),
    );
    file.add_command("stop", command(&["kubectl", "delete", "pod", "{pod}", "--wait=false"]));
    file.add_command("start", command(&["kubectl", "get", "statefulset", name]));
    let tool = tool.display().to_string();
    let is_ours = |pod: &Value| {
        file.nodes.iter().any(|node| node.variables["pod"] == text(&pod["metadata"]["name"]))
    };
    let pods: Vec<Value> = list(&scope, &["pods", SELECTOR])?.into_iter().filter(is_ours).collect();
    if let Ok(image) = std::env::var(IMAGE_VARIABLE) {
        if is_for_run && let Some(pod) = pods.first() {
            sidecar::ensure_allowed(text(&pod["metadata"]["name"]), &image, &scope)?;
        }
        let tool = literal(&tool);
        let image = literal(&format!("--image={image}"));
        let add =
            [&tool, sidecar::COMMAND, "add", "--netem={netem}", "--seconds={seconds}", &image];
        file.add_command(
            "impair",
            command(&[&add[..], &["{from.pod}", "{to.pod}", "--"]].concat()),
        );
        file.add_command(
            "restore",
            command(&[&tool, sidecar::COMMAND, "remove", "{from.pod}", "{to.pod}", "--"]),
        );
    }
    // Links can be cut only if the namespace has no NetworkPolicy but the drill's. Policies only
    // ever allow traffic. Another policy might therefore allow what the drill cuts, and the drill's
    // policy would open ports that the other keeps closed.
    let policies = list(&scope, &["networkpolicies"])?;
    let policies: Vec<&str> =
        policies.iter().map(|policy| text(&policy["metadata"]["name"])).collect();
    if policies.iter().all(|policy| policy.starts_with(PREFIX)) {
        let tool = literal(&tool);
        for action in ["cut", "heal"] {
            file.add_command(
                action,
                command(&[&tool, network_policy::COMMAND, action, "{from.pod}", "{to.pod}", "--"]),
            );
        }
    }
    let ours = file.nodes.iter().map(|node| format!("{PREFIX}{}", node.variables["pod"]));
    let leftover = |policy: String| Leftover {
        what: format!("the NetworkPolicy {policy}"),
        undo: ["kubectl", "delete", "networkpolicy", &policy, "--ignore-not-found"]
            .map(str::to_owned)
            .into_iter()
            .chain(scope.clone())
            .collect(),
    };
    file.leftovers =
        ours.filter(|policy| policies.contains(&policy.as_str())).map(leftover).collect();
    file.leftovers.extend(pods.iter().flat_map(|pod| sidecar::leftovers(pod, &tool, &scope)));
    Ok(file)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(scope: &[String], what: &[&str]) -> anyhow::Result<Vec<Value>> {
    // No `--request-timeout`: with it, kubectl in a pod ignores its service account.
    let words = ["kubectl", "get", "--output=json"].into_iter().chain(what.iter().copied());
    let listed: Value = serde_json::from_str(&output_of(
        &words.chain(scope.iter().map(String::as_str)).collect::<Vec<_>>(),
        "",
    )?)?;
    Ok(listed["items"].as_array().cloned().unwrap_or_default())
}

/// Lists the pods that the StatefulSet asks for, whether they exist at the moment or not.
fn nodes(set: &Value) -> anyhow::Result<Vec<NodeEntry>> {
    let name = text(&set["metadata"]["name"]);
    let namespace = text(&set["metadata"]["namespace"]);
    let spec = &set["spec"];
    let containers = spec["template"]["spec"]["containers"].as_array().into_iter().flatten();
    let ports: Vec<&Value> =
        containers.filter_map(|container| container["ports"].as_array()).flatten().collect();
    let port = |name: &str| {
        ports.iter().find(|port| port["name"] == name).map(|port| &port["containerPort"])
    };
    let first = spec["ordinals"]["start"].as_u64().unwrap_or(0);
    let node = |ordinal: u64| {
        let pod = format!("{name}-{ordinal}");
        let address = |port_name: &str| {
            port(port_name)
                .map(|port| format!("{pod}.{}.{namespace}.svc:{port}", text(&spec["serviceName"])))
        };
        let required = |port_name: &str| {
            address(port_name).with_context(|| {
                format!("the StatefulSet {name} has no container port named {port_name}")
            })
        };
        Ok(NodeEntry {
            id: u16::try_from(ordinal + 1)?,
            client: required("client")?,
            admin: required("admin")?,
            webhook: address("webhook"),
            tls_name: None,
            variables: [("pod".to_owned(), pod.clone())].into(),
        })
    };
    (first..first + spec["replicas"].as_u64().unwrap_or(1)).map(node).collect()
}
