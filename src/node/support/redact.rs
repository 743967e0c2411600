//! Redaction of sensitive text in debug bundles.
//!
//! - *Secrets* are the contents of the secret files named in the configuration. stampede never
//!   prints them, but they are always redacted as a precaution.
//! - *Locations* are addresses, paths and the host name, which reveal the network's layout. Each is
//!   replaced by its configuration key, so the text still shows which nodes communicated.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use stampede_config::Config;
use stampede_input as input;

const SECRET: &str = "<secret>";
const IP_ADDRESS: &str = "<ip>";

#[derive(Debug, Default)]
pub(super) struct Redactor {
    /// Pairs of text and replacement, longest first, so that an address is replaced before its
    /// host.
    known: Vec<(String, String)>,
    /// Also mask IP addresses that are not in the configuration.
    masks_addresses: bool,
}

impl Redactor {
    /// Redacts only secrets.
    pub(super) fn for_secrets(config: &Config) -> Self {
        let mut known = BTreeMap::new();
        let optional = [
            &config.gateways.midtrans_keys_file,
            &config.gateways.xendit_tokens_file,
            &config.gateways.xendit_api_key_file,
            &config.security.metrics_token_file,
        ];
        for file in optional
            .into_iter()
            .flatten()
            .chain([&config.serials.key_file])
            .chain(&config.serials.more_key_files)
        {
            known.extend(secrets_in(file).into_iter().map(|secret| (secret, SECRET.to_owned())));
        }
        Self::new(known, false)
    }

    /// Redacts secrets and locations. `members` gives the id, client address and peer address of
    /// each current member, which may differ from the configuration. `files` are the configuration
    /// files.
    pub(super) fn for_secrets_and_locations<'a>(
        config: &Config,
        members: impl IntoIterator<Item = (u64, &'a str, &'a str)>,
        files: impl IntoIterator<Item = &'a Path>,
    ) -> Self {
        let mut places = BTreeMap::new();
        add_configured_locations(config, &mut places);
        for (id, client, peer) in members {
            add_address(&mut places, client, &format!("member-{id}.client"));
            add_address(&mut places, peer, &format!("member-{id}.peer"));
        }
        for (number, file) in (1..).zip(files) {
            add_path(&mut places, file, &format!("config-{number}"));
        }
        // Text that is both a secret and a location is redacted as a secret.
        places.extend(Self::for_secrets(config).known);
        Self::new(places, true)
    }

    fn new(known: BTreeMap<String, String>, masks_addresses: bool) -> Self {
        let mut known: Vec<(String, String)> =
            known.into_iter().filter(|(text, _)| !text.is_empty()).collect();
        known.sort_by(|(a, _), (b, _)| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
        Self { known, masks_addresses }
    }

    pub(super) fn clean(&self, text: &str) -> String {
        let cleaned = self.known.iter().fold(text.to_owned(), |text, (what, name)| {
            if name == SECRET { text.replace(what, name) } else { replace_word(&text, what, name) }
        });
        if self.masks_addresses { mask_addresses(&cleaned) } else { cleaned }
    }
}

/// Returns the texts to redact for a secret file: each line, and also the concatenation of all
/// lines, because a key may be split over several lines.
fn secrets_in(file: &Path) -> Vec<String> {
    // A file that has become unreadable is skipped. This is safe, as secrets are never printed.
    let text = input::read_file(file).unwrap_or_default();
    let lines: Vec<&str> = input::content_lines(&text).collect();
    let joined: String = lines.iter().flat_map(|line| line.split_whitespace()).collect();
    lines
        .into_iter()
        .map(ToOwned::to_owned)
        .chain([joined.clone(), joined.to_lowercase(), joined.to_uppercase()])
        .collect()
}

fn add_configured_locations(config: &Config, places: &mut BTreeMap<String, String>) {
    for member in &config.cluster.members {
        let named = |key: &str| format!("member-{}.{key}", member.id);
        add_address(places, &member.client, &named("client"));
        add_address(places, &member.peer, &named("peer"));
        member.admin.iter().for_each(|admin| add_address(places, admin, &named("admin")));
        member.dial.iter().for_each(|dial| add_address(places, dial, &named("dial")));
    }
    let listen = &config.listen;
    let advertise = &config.advertise;
    add_address(places, &advertise.client, "advertise.client");
    add_address(places, &advertise.peer, "advertise.peer");
    let listeners = [
        ("client", listen.client),
        ("peer", listen.peer),
        ("webhook", listen.webhook),
        ("admin", listen.admin),
        ("metrics", listen.metrics),
    ];
    for (key, address) in listeners {
        add_address(places, &address.to_string(), &format!("listen.{key}"));
    }
    // RocksDB logs the host name.
    if let Ok(machine) = std::fs::read_to_string("/proc/sys/kernel/hostname") {
        places.entry(machine.trim().to_owned()).or_insert_with(|| "<machine>".to_owned());
    }
    add_path(places, &config.node.data_dir, "node.data_dir");
    add_path(places, &config.serials.key_file, "serials.key_file");
    config
        .serials
        .more_key_files
        .iter()
        .for_each(|file| add_path(places, file, "serials.more_key_files"));
    if !config.backup.target.is_empty() {
        add_path(places, Path::new(&config.backup.target), "backup.target");
    }
    let collector = ("traces.endpoint", config.traces.endpoint.as_str());
    for (key, url) in
        [config.gateways.midtrans_api().url, config.gateways.xendit_api().url, collector]
    {
        places.entry(url.to_owned()).or_insert_with(|| format!("<{key}>"));
    }
    let files = [
        ("gateways.midtrans_keys_file", &config.gateways.midtrans_keys_file),
        ("gateways.midtrans_ca_file", &config.gateways.midtrans_ca_file),
        ("gateways.xendit_tokens_file", &config.gateways.xendit_tokens_file),
        ("gateways.midtrans_snap_key_file", &config.gateways.midtrans_snap_key_file),
        ("gateways.xendit_api_key_file", &config.gateways.xendit_api_key_file),
        ("gateways.xendit_ca_file", &config.gateways.xendit_ca_file),
        ("gateways.tls_dir", &config.gateways.tls_dir),
        ("security.tls_dir", &config.security.tls_dir),
        ("security.metrics_token_file", &config.security.metrics_token_file),
        ("listen.local_socket", &config.listen.local_socket),
    ];
    for (key, file) in files {
        file.iter().for_each(|file| add_path(places, file, key));
    }
}

/// Adds `name` as the replacement for an address and for its host. An existing replacement is kept,
/// so a member's name, which is added first, wins over a listener's name.
fn add_address(places: &mut BTreeMap<String, String>, address: &str, name: &str) {
    let Some((host, _)) = address.rsplit_once(':') else { return };
    places.entry(address.to_owned()).or_insert_with(|| format!("<{name}>"));
    places.entry(host.to_owned()).or_insert_with(|| format!("<{name}.host>"));
}

/// Adds the path as written, as an absolute path and with links resolved.
fn add_path(places: &mut BTreeMap<String, String>, path: &Path, name: &str) {
    let written = path.display().to_string();
    let absolute =
        std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).display().to_string();
    let resolved = path.canonicalize().unwrap_or_else(|_| path.to_owned()).display().to_string();
    for shown in [written, absolute, resolved] {
        // Skip a path without a slash, such as `data`, because it would match unrelated text.
        if shown.contains('/') {
            places.entry(shown).or_insert_with(|| format!("<{name}>"));
        }
    }
}

/// Replaces `word` only where no letter, digit, `-` or `_` is adjacent, so that a host named `a`
/// does not match inside other words.
fn replace_word(text: &str, word: &str, by: &str) -> String {
    let is_word_char = |c: char| c.is_alphanumeric() || c == '-' || c == '_';
    let mut replaced = String::with_capacity(text.len());
    let mut rest = text;
    let mut before = None;
    while let Some(at) = rest.find(word) {
        let head = &rest[..at];
        let tail = &rest[at + word.len()..];
        let is_alone = !head.chars().next_back().or(before).is_some_and(is_word_char)
            && !tail.chars().next().is_some_and(is_word_char);
        replaced.push_str(head);
        replaced.push_str(if is_alone { by } else { word });
        before = word.chars().next_back();
        rest = tail;
    }
    replaced + rest
}

/// Masks IP addresses and keeps their ports.
fn mask_addresses(text: &str) -> String {
    let is_address_char = |c: char| c.is_ascii_alphanumeric() || ".:[]%".contains(c);
    let mut masked = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find(is_address_char) {
        masked.push_str(&rest[..start]);
        let end =
            rest[start..].find(|c| !is_address_char(c)).map_or(rest.len(), |length| start + length);
        let token = &rest[start..end];
        // An address may be followed by a full stop or a colon.
        let bare = token.trim_end_matches(['.', ':']);
        match (bare.parse::<SocketAddr>(), bare.parse::<IpAddr>()) {
            (Ok(address), _) => masked.push_str(&format!("{IP_ADDRESS}:{}", address.port())),
            (_, Ok(_)) => masked.push_str(IP_ADDRESS),
            _ => masked.push_str(bare),
        }
        masked.push_str(&token[bare.len()..]);
        rest = &rest[end..];
    }
    masked + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redactor(places: &[(&str, &str)]) -> Redactor {
        Redactor::new(
            places.iter().map(|(what, name)| ((*what).to_owned(), (*name).to_owned())).collect(),
            true,
        )
    }

    #[test]
    fn location_is_replaced_only_as_whole_word() {
        let redactor = redactor(&[
            ("node-1:7701", "<member-1.peer>"),
            ("node-1", "<member-1.host>"),
            ("/srv/x", "<data>"),
        ]);
        let table = [
            ("peer node-1:7701 is gone", "peer <member-1.peer> is gone"),
            ("node-1: no route", "<member-1.host>: no route"),
            ("node-12:7701 and my-node-1", "node-12:7701 and my-node-1"),
            ("node-1node-1 node-1", "node-1node-1 <member-1.host>"),
            ("/srv/x/log/LOG", "<data>/log/LOG"),
            ("/srv/xy", "/srv/xy"),
        ];
        for (text, expected) in table {
            assert_eq!(redactor.clean(text), expected);
        }
    }

    #[test]
    fn masks_unknown_ip_addresses_and_nothing_else() {
        let redactor = redactor(&[]);
        let table = [
            ("from 10.1.2.3:52114.", "from <ip>:52114."),
            ("(10.1.2.3)", "(<ip>)"),
            ("to 10.1.2.3: refused", "to <ip>: refused"),
            ("[2001:db8::7]:7701 and 2001:db8::7", "<ip>:7701 and <ip>"),
            ("RocksDB version: 11.8.1", "RocksDB version: 11.8.1"),
            (
                "2026-11-27T06:45:55.123Z stampede_node::assembly",
                "2026-11-27T06:45:55.123Z stampede_node::assembly",
            ),
            ("{\"le\":\"0.000001\"} 1", "{\"le\":\"0.000001\"} 1"),
        ];
        for (text, expected) in table {
            assert_eq!(redactor.clean(text), expected);
        }
    }

    #[test]
    fn secret_is_redacted_everywhere_even_if_locations_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("serial.key");
        std::fs::write(&path, "# of 2026\nab12\ncd34\n").unwrap();
        let known =
            secrets_in(&path).into_iter().map(|secret| (secret, SECRET.to_owned())).collect();
        let redactor = Redactor::new(known, false);
        assert_eq!(
            redactor.clean("xab12cd34x AB12CD34 cd34 10.1.2.3"),
            "x<secret>x <secret> <secret> 10.1.2.3"
        );
    }
}
