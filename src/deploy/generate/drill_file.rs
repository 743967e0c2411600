//! `drill.toml`: the cluster file with which `stampede-chaos` drills the cluster of a folder.
//!
//! The file starts as the drill tool's example for ssh. From then on it belongs to the operator,
//! except for the list of nodes and their addresses, which follow the cluster's members. A path
//! into `certs` follows that folder to the cluster's secrets.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use serde::Deserialize;
use stampede_base::exit::{Code, Failure};
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use toml::{Spanned, Table, Value};

use super::folder::read;
use super::machine::at_port;
use super::secrets;

const FILE: &str = "drill.toml";
const EXAMPLE: &str = include_str!("../../../chaos/clusters/ssh.toml");

/// The ports on which every node listens.
pub(crate) struct Ports {
    pub(crate) client: u16,
    pub(crate) peer: u16,
    pub(crate) webhook: u16,
    pub(crate) admin: u16,
}

/// Creates or updates the file in `folder`. `nodes` holds the id and the host of each member.
pub(crate) fn write(
    folder: &Path,
    cluster_name: &str,
    nodes: &[(u64, String)],
    ports: &Ports,
) -> Result<(), Failure> {
    let path = folder.join(FILE);
    let is_new = !path.exists();
    let before = if is_new { template(cluster_name) } else { read(&path)? };

    let certs = format!("\"{}", secrets::path_from(folder, "certs/"));
    let after = with_nodes(&before.replace("\"certs/", &certs), nodes, ports).map_err(|error| {
        let message = format!("cannot update {}: {}", path.display(), error.to_string().trim_end());
        let next = "correct the file, or remove it to get a new one; then repeat the command";
        Failure::new(Code::Configuration, message, next)
    })?;

    if is_new || after != before {
        write_file(&path, &after, PRIVATE, true)?;
    }
    Ok(())
}

/// Returns the example with an introduction for this cluster.
fn template(cluster_name: &str) -> String {
    let (_, body) = EXAMPLE.split_once("\n#\n").expect("the example has an introduction");
    format!(
        "# The machines of the cluster {cluster_name}, for a drill over ssh:\n\
         #   stampede-chaos run weekly --cluster {FILE}\n\
         #\n\
         # The installer keeps the nodes and their addresses current. You may edit all else.\n\
         #\n\
         {body}"
    )
}

/// Returns `text` with exactly these nodes. If the layout is too unusual to edit, the text is
/// regenerated and loses its comments.
fn with_nodes(
    text: &str,
    nodes: &[(u64, String)],
    ports: &Ports,
) -> Result<String, toml::de::Error> {
    let mut file: Table = text.parse()?;
    let saved: Vec<Table> = match file.remove("nodes") {
        Some(list) => list.try_into()?,
        None => Vec::new(),
    };

    let wanted: Vec<Table> =
        nodes.iter().map(|(id, host)| entry(*id, host, ports, &saved)).collect();
    if wanted == saved {
        return Ok(text.to_owned());
    }

    let blocks: Vec<String> = wanted.iter().map(render).collect();
    let mut edited = text.to_owned();
    edited.replace_range(span_of_nodes(text).unwrap_or_default(), &blocks.join("\n\n"));

    file.insert("nodes".to_owned(), wanted.into());
    let is_exact = edited.parse::<Table>().is_ok_and(|found| found == file);
    Ok(if is_exact { edited } else { file.to_string() })
}

/// Returns a node's entry, with any keys and variables that the operator added for its host.
fn entry(id: u64, host: &str, ports: &Ports, saved: &[Table]) -> Table {
    let same_host = saved.iter().find_map(|entry| {
        let variables = entry.get("variables")?.as_table()?;
        (variables.get("host")?.as_str()? == host).then(|| (entry.clone(), variables.clone()))
    });
    let (mut entry, mut variables) = same_host.unwrap_or_default();

    variables.insert("host".to_owned(), host.into());
    variables.insert("peer_port".to_owned(), ports.peer.to_string().into());

    entry.insert("id".to_owned(), id.cast_signed().into());
    entry.insert("client".to_owned(), at_port(host, ports.client).into());
    entry.insert("admin".to_owned(), at_port(host, ports.admin).into());
    entry.insert("webhook".to_owned(), at_port(host, ports.webhook).into());
    entry.insert("variables".to_owned(), variables.into());
    entry
}

/// Formats an entry with its id first and its variables last.
fn render(entry: &Table) -> String {
    let mut keys: Vec<&str> = entry.keys().map(String::as_str).collect();
    keys.sort_by_key(|key| (*key != "id", *key == "variables"));

    let lines: Vec<String> = keys.iter().map(|key| format!("{key} = {}", entry[*key])).collect();
    format!("[[nodes]]\n{}", lines.join("\n"))
}

/// Finds the text from the first `[[nodes]]` to the last value of the last node.
fn span_of_nodes(text: &str) -> Option<Range<usize>> {
    #[derive(Deserialize)]
    struct Layout {
        nodes: Vec<BTreeMap<String, Spanned<Value>>>,
    }

    let layout: Layout = toml::from_str(text).ok()?;
    let first_value = layout.nodes.first()?.values().map(|value| value.span().start).min()?;
    let start = text[..first_value].rfind("[[nodes]]")?;
    let end = layout.nodes.last()?.values().map(|value| value.span().end).max()?;
    Some(start..end)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    const PORTS: Ports = Ports { client: 10, peer: 11, webhook: 12, admin: 13 };

    fn update(folder: &Path, nodes: &[(u64, &str)]) -> String {
        let nodes: Vec<_> = nodes.iter().map(|(id, host)| (*id, (*host).to_owned())).collect();
        write(folder, "jakarta", &nodes, &PORTS).unwrap();
        fs::read_to_string(folder.join(FILE)).unwrap()
    }

    #[test]
    fn new_file_is_the_example_with_the_members() {
        let folder = tempfile::tempdir().unwrap();
        let node = "[[nodes]]\nid = 4\nclient = '[::1]:10'\nadmin = '[::1]:13'\n\
                    webhook = '[::1]:12'\nvariables = { host = '::1', peer_port = '11' }";
        let mut expected: Table = EXAMPLE.parse().unwrap();
        expected.extend(node.parse::<Table>().unwrap());

        let text = update(folder.path(), &[(4, "::1")]);

        assert_eq!(text.parse::<Table>().unwrap(), expected);
        assert!(text.starts_with("# The machines of the cluster jakarta"), "{text}");
        assert!(text.contains("tls_dir = \"certs/drill-weekly\""), "{text}");
    }

    #[test]
    fn replacing_a_machine_keeps_the_operators_edits() {
        let folder = tempfile::tempdir().unwrap();
        let edited = update(folder.path(), &[(1, "kept.example"), (2, "old.example")])
            .replace("drill@", "ops@")
            .replace("[commands]", "# Ask the on-call engineer first.\n[commands]")
            .replace("kept.example:10\"", "kept.example:10\"\ntls_name = \"one\"");
        fs::write(folder.path().join(FILE), &edited).unwrap();

        let text = update(folder.path(), &[(1, "kept.example"), (3, "new.example")]);

        assert_eq!(text, edited.replace("id = 2", "id = 3").replace("old.example", "new.example"));
    }

    #[test]
    fn certificate_follows_a_conversion_to_the_folder_of_secrets() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("prod");
        update(&folder, &[(1, "a")]);

        secrets::prepare(&folder).unwrap();

        for _ in 0..2 {
            let text = update(&folder, &[(1, "a")]);
            assert!(text.contains("tls_dir = \"../prod.secrets/certs/drill-weekly\""), "{text}");
        }
    }

    #[test]
    fn unchanged_members_cause_no_write() {
        let folder = tempfile::tempdir().unwrap();
        let inode = || fs::metadata(folder.path().join(FILE)).unwrap().ino();
        update(folder.path(), &[(1, "a")]);
        let before = inode();

        update(folder.path(), &[(1, "a")]);

        assert_eq!(inode(), before);
    }

    #[test]
    fn unusual_layout_keeps_its_values() {
        for before in [
            "commands.kill = ['true']",
            "nodes = [{ id = 1 }]\ncommands.kill = ['true']",
            "[[nodes]]\nid = 1\n[commands]\nkill = ['true']\n[[nodes]]\nid = 2",
        ] {
            let text = with_nodes(before, &[(7, "a".to_owned())], &PORTS).unwrap();
            let file: Table = text.parse().unwrap();

            assert_eq!(file["commands"]["kill"][0].as_str(), Some("true"), "{text}");
            assert_eq!(file["nodes"], Value::from(vec![entry(7, "a", &PORTS, &[])]), "{text}");
        }
    }

    #[test]
    fn invalid_file_is_refused_and_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE);
        for invalid in ["[[nodes", "nodes = 3"] {
            fs::write(&path, invalid).unwrap();

            let failure = write(folder.path(), "jakarta", &[], &PORTS).unwrap_err();

            assert_eq!(failure.code, Code::Configuration);
            assert_eq!(fs::read_to_string(&path).unwrap(), invalid);
        }
    }
}
