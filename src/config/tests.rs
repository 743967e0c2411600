//! Tests of source precedence, validation and error messages.

use std::path::PathBuf;
use std::time::Duration;

use strum::IntoEnumIterator;

use super::*;

/// The minimal configuration: only the required keys.
const MINIMAL: &str = r#"
    [node]
    id = 1
    data_dir = "data"
    [cluster]
    members = [{ id = 1, client = "127.0.0.1:7700", peer = "127.0.0.1:7701" }]
    [serials]
    key_file = "serial.key"
"#;

struct Files(tempfile::TempDir);

impl Files {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.0.path().join(name);
        std::fs::write(&path, text).unwrap();
        path
    }
}

/// Loads these files, given by name and text, with the flags and variables of `sources`.
fn with_files(texts: &[(&str, &str)], sources: Sources) -> Result<LoadedConfig, ConfigError> {
    let directory = Files::new();
    let files = texts.iter().map(|(name, text)| directory.file(name, text)).collect();
    load(&Sources { files, ..sources })
}

fn with_file(name: &str, text: &str) -> Result<LoadedConfig, ConfigError> {
    with_files(&[("least.toml", MINIMAL), (name, text)], Sources::default())
}

fn problems_of(more: &str) -> Vec<String> {
    with_file("more.toml", more).map_or_else(|error| error.problems, |_| Vec::new())
}

fn with_flags(flags: &[&str]) -> Result<LoadedConfig, ConfigError> {
    let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
    with_files(&[("least.toml", MINIMAL)], Sources { flags, ..Sources::default() })
}

#[test]
fn later_source_wins_for_each_key() {
    let files = Files::new();
    let mut sources = Sources {
        files: vec![
            files.file(
                "shared.toml",
                &format!(
                    "{MINIMAL}\n[raft]\nheartbeat = \"20ms\"\nelection_timeout_min = \"90ms\""
                ),
            ),
            files.file("node.toml", "[raft]\nheartbeat = \"21ms\""),
        ],
        ..Sources::default()
    };
    let config = load(&sources).unwrap().config;
    assert_eq!(config.raft.heartbeat, Duration::from_millis(21), "the later file");
    assert_eq!(
        config.raft.election_timeout_min,
        Duration::from_millis(90),
        "the earlier file, where the later is silent"
    );
    assert_eq!(
        config.raft.election_timeout_max,
        Duration::from_millis(150),
        "the default, where both are silent"
    );

    sources.environment =
        vec![("STAMPEDE_RAFT__HEARTBEAT".into(), "22ms".into()), ("HOME".into(), "/".into())];
    assert_eq!(
        load(&sources).unwrap().config.raft.heartbeat,
        Duration::from_millis(22),
        "a variable over files"
    );

    sources.flags = vec!["raft.heartbeat=23ms".into()];
    assert_eq!(
        load(&sources).unwrap().config.raft.heartbeat,
        Duration::from_millis(23),
        "a flag over all"
    );
}

#[test]
fn relative_path_is_resolved_against_its_file() {
    let files = Files::new();
    let config =
        load(&Sources { files: vec![files.file("least.toml", MINIMAL)], ..Sources::default() })
            .unwrap()
            .config;
    assert_eq!(config.node.data_dir, files.0.path().join("data"));
}

#[test]
fn unknown_key_error_names_file_and_valid_keys() {
    let problems = problems_of("[raft]\nhartbeat = \"20ms\"\n[rafft]\nx = 1");
    assert_eq!(problems.len(), 2, "{problems:?}");
    let whole = problems.join("\n");
    for part in [
        "unknown key raft.hartbeat in ",
        "more.toml",
        "heartbeat, election_timeout_min",
        "unknown key rafft in ",
    ] {
        assert!(whole.contains(part), "{part} is missing in {whole}");
    }
}

fn with_variables(variables: &[(&str, &str)]) -> Result<LoadedConfig, ConfigError> {
    let environment =
        variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let text =
        format!("{MINIMAL}\n[log]\nlevel = \"warn\"\n[gateways]\nxendit_tokens_file = \"tokens\"");
    with_files(&[("least.toml", &text)], Sources { environment, ..Sources::default() })
}

#[test]
fn removed_key_is_ignored_with_a_warning_in_every_layer() {
    let in_file = with_file("edited.toml", "[compatibility]\nlegacy_stamping = true");
    let variable = "STAMPEDE_COMPATIBILITY__LEGACY_STAMPING";
    for (loaded, origin) in [
        (in_file, "edited.toml"),
        (with_variables(&[(variable, "on")]), variable),
        (with_flags(&["compatibility.legacy_stamping=false"]), "--set"),
    ] {
        let loaded = loaded.unwrap();
        let [warning] = &loaded.warnings[..] else { panic!("{:?}", loaded.warnings) };
        for part in ["compatibility.legacy_stamping", origin, "send a document_ref"] {
            assert!(warning.contains(part), "{part} is missing in {warning}");
        }
        assert_eq!(loaded.mistakes, [""; 0]);
        assert!(!effective(&loaded, false).contains("compatibility"));
    }
}

#[test]
fn section_of_a_removed_key_may_be_empty_but_has_no_other_keys() {
    assert_eq!(problems_of("[compatibility]\n# legacy_stamping = true"), [""; 0]);

    let problems = problems_of("[compatibility]\nlegacy = true");
    assert!(problems[0].starts_with("unknown key compatibility.legacy in "), "{problems:?}");
}

#[test]
fn no_key_is_both_present_and_removed() {
    for key in schema::KEYS {
        assert_eq!(removed::warning(key.name, layers::Origin::Default), None);
    }
}

#[test]
fn unrelated_variable_warns_at_most_and_mistyped_key_is_rejected() {
    let warnings = |variable| with_variables(&[(variable, "1ms")]).unwrap().warnings;
    for (variable, meant) in [
        ("STAMPEDE_RAFT_HEARTBEAT", "STAMPEDE_RAFT__HEARTBEAT"),
        ("STAMPEDE_HEARTBEAT", "STAMPEDE_RAFT__HEARTBEAT"),
        ("STAMPEDE_NODE_DATADIR", "STAMPEDE_NODE__DATA_DIR"),
        ("STAMPEDE_LOG_LEVEL", "STAMPEDE_LOG__LEVEL"),
    ] {
        assert_eq!(
            warnings(variable),
            [format!("ignoring unknown variable {variable}; the closest match is {meant}")]
        );
    }
    assert_eq!(warnings("STAMPEDE_VERSION").len(), 1);
    let from_kubernetes = ["STAMPEDE_SERVICE_HOST", "STAMPEDE_PORT", "STAMPEDE_PORT_7700_TCP_ADDR"];
    for known in [stampede_base::planted::VARIABLE, "STAMPEDE_ADMIN", "STAMPEDE_IMAGE"]
        .into_iter()
        .chain(["STAMPEDE_SEALER", "STAMPEDE_SEALER_SIGNING_KEY"])
        .chain(from_kubernetes)
    {
        assert_eq!(warnings(known), [] as [String; 0], "{known}");
    }
    for mistyped in ["STAMPEDE_RAFT__HEARTBEATS", "STAMPEDE_RAFFT__HEARTBEAT"] {
        let error = with_variables(&[(mistyped, "1ms")]).unwrap_err();
        assert!(
            error.problems[0].starts_with("unknown key raf")
                && error.problems[0].contains(mistyped),
            "{error}"
        );
    }
}

#[test]
fn empty_variable_is_unset_unless_empty_is_a_value_of_its_key() {
    let names = [
        "LOG__LEVEL",
        "NODE__ID",
        "NODE__DATA_DIR",
        "CLUSTER__MEMBERS",
        "VERSION",
        "GATEWAYS__XENDIT_TOKENS_FILE",
    ];
    let names = names.map(|name| format!("STAMPEDE_{name}"));
    for empty in ["", " \r", "\"\""] {
        let loaded = with_variables(&names.each_ref().map(|name| (name.as_str(), empty))).unwrap();
        assert_eq!((loaded.config.log.level, loaded.config.node.id), (LogLevel::Warn, 1));
        assert_eq!(
            (loaded.config.gateways.xendit_tokens_file, loaded.warnings),
            (None, Vec::new())
        );
    }
}

#[test]
fn typed_value_means_the_same_in_a_file_a_flag_and_a_variable() {
    let table = [
        ("node.disk_floor", "1GB", "\"1GB\""),
        ("node.disk_floor", " 1.5 gib ", "\"1536MiB\""),
        ("node.storage_memory", "32 mib", "\"32MiB\""),
        ("node.shutdown_timeout", "1.5 S", "\"1s 500ms\""),
        ("log.level", "DEBUG\r", "\"debug\""),
        ("log.level", "Warning", "\"warn\""),
        ("log.format", "'Text'", "\"text\""),
        ("security.insecure", "True", "true"),
        ("security.insecure", "yes", "true"),
        ("security.insecure", "on", "true"),
        ("raft.snapshot_after_entries", "250_000", "250000"),
        ("listen.admin", "LocalHost:7000", "\"127.0.0.1:7000\""),
        ("advertise.peer", " http://a:1/", "\"a:1\""),
        (
            "cluster.members",
            "[{id=1, client=' a:1', peer='http://a:2 '}]",
            "[\n    { id = 1, client = \"a:1\", peer = \"a:2\" },\n]",
        ),
    ];
    for (key, typed, expected) in table {
        let saved = format!("\u{feff}# Saved on Windows\r\n{key} = {typed:?}\r\n");
        let from_file = with_file("saved.toml", &saved);
        let from_flag = with_flags(&[&format!("{} = {typed}", key.to_uppercase())]);
        let from_variable = with_variables(&[(
            &format!("STAMPEDE_{}", key.replace('.', "__").to_uppercase()),
            typed,
        )]);
        for loaded in [from_file, from_flag, from_variable] {
            assert_eq!(loaded.unwrap().values.get(key).print(), expected, "{key} = {typed:?}");
        }
    }
}

#[test]
fn peer_port_mismatch_is_a_mistake_only_where_nothing_can_explain_it() {
    let found = |peer: &str, more: &[&str]| {
        let members = format!(
            "cluster.members=[{{id=1,client='a:7700',peer={peer}}},{{id=2,client='b:1',peer='b:2'\
             }}]"
        );
        let loaded = with_flags(&[&[members.as_str()], more].concat()).unwrap();
        (
            loaded.warnings.iter().filter(|warning| warning.contains("use the same port")).count(),
            loaded.mistakes.len(),
        )
    };
    assert_eq!(found("'127.0.0.1:7701'", &[]), (0, 0));
    assert_eq!(found("'127.0.0.1:7711'", &[]), (1, 1));
    assert_eq!(found("'localhost:7711'", &[]), (1, 1));
    assert_eq!(found("'127.0.0.1:7711'", &["advertise.peer=127.0.0.1:7711"]), (0, 0), "confirmed");
    assert_eq!(found("'127.0.0.1:7711',dial='127.0.0.1:7701'", &[]), (1, 0), "a tunnel");
    assert_eq!(found("'gateway.example:7711'", &[]), (1, 0), "NAT");
    assert_eq!(
        found("'127.0.0.1:7711'", &["listen.peer=0.0.0.0:7701", "security.insecure=true"]),
        (1, 0),
        "a container"
    );
}

#[test]
fn invalid_value_error_names_key_and_limit() {
    let table = [
        (
            "node.id=4294967296",
            "node.id in flag --set: must be a number, 0 to 4294967295, but is 4294967296",
        ),
        ("node.id=x", "node.id in flag --set: expected a number, 0 to 4294967295, found \"x\""),
        (
            "raft.heartbeat=30",
            "raft.heartbeat in flag --set: expected a duration with a unit, 1ms to 10s, found \
             \"30\"",
        ),
        (
            "raft.heartbeat=0ms",
            "raft.heartbeat in flag --set: must be a duration with a unit, 1ms to 10s, but is \
             \"0s\"",
        ),
        (
            "raft.heartbeat=60ms",
            "raft.election_timeout_min must be at least 2 times raft.heartbeat (120ms), but is \
             100ms",
        ),
        (
            "raft.election_timeout_max=100ms",
            "raft.election_timeout_max must be greater than raft.election_timeout_min (100ms), \
             but is 100ms",
        ),
        (
            "raft.snapshot_after_entries=1",
            "raft.snapshot_after_entries in flag --set: must be a number, 100 to 1000000000, but \
             is 1",
        ),
        (
            "node.storage_memory=31MiB",
            "node.storage_memory in flag --set: must be a size with a unit (such as 500MB or \
             1.5GiB), 32MiB to 64GiB, but is \"31MiB\"",
        ),
        (
            "node.disk_floor=1024",
            "node.disk_floor in flag --set: expected a size with a unit (such as 500MB or \
             1.5GiB), 0B to 1TiB, found \"1024\"",
        ),
        (
            "node.disk_floor=2TiB",
            "node.disk_floor in flag --set: must be a size with a unit (such as 500MB or 1.5GiB), \
             0B to 1TiB, but is \"2TiB\"",
        ),
        (
            "log.level=loud",
            "log.level in flag --set: must be one of error, warn, info, debug, trace, but is \
             \"loud\"",
        ),
        ("log.level", "--set log.level: expected section.field=value"),
        ("node.id=2", "cluster.members does not list this node: node.id is 2"),
        ("cluster.members=[]", "cluster.members must list 1 to 7 members, but lists 0"),
        (
            "cluster.members=[{id=1,client=\"a\",peer=\"b:1\"}]",
            "cluster.members in flag --set: member 1: expected host:port, found \"a\"",
        ),
        (
            "cluster.members=[{id=1,client=\"a:1\",peer=\"a:1\"}]",
            "cluster.members lists address a:1 twice",
        ),
        (
            "listen.peer=127.0.0.1:7700",
            "listen.peer and listen.client are the same address, 127.0.0.1:7700",
        ),
        (
            "listen.peer=127.0.0.1:0",
            "listen.peer must use the port given in cluster.members, but uses port 0",
        ),
        (
            "listen.peer=localhost",
            "listen.peer in flag --set: expected an address, ip:port, found \"localhost\"",
        ),
        (
            "security.insecure=maybe",
            "security.insecure in flag --set: expected true or false, found \"maybe\"",
        ),
        ("node.data_dir=", "node.data_dir in flag --set: expected a path, found an empty string"),
    ];
    for (flag, expected) in table {
        let error = with_flags(&[flag]).expect_err(flag);
        assert!(error.problems.iter().any(|problem| problem == expected), "{flag}: {error}");
    }
}

#[test]
fn wrong_toml_type_error_names_key() {
    let problems =
        problems_of("[raft]\nheartbeat = 30\n[security]\ninsecure = 2\n[log]\nlevel = 3");
    assert_eq!(problems.len(), 3, "{problems:?}");
    let heartbeat =
        problems.iter().find(|problem| problem.starts_with("raft.heartbeat in ")).unwrap();
    assert!(
        heartbeat.ends_with(
            "expected a duration with a unit, 1ms to 10s in quotes, found the number 30"
        ),
        "{heartbeat}"
    );
}

#[test]
fn all_missing_keys_are_reported_together() {
    let error = load(&Sources::default()).unwrap_err();
    let missing: Vec<&str> = error
        .problems
        .iter()
        .filter_map(|problem| problem.split_once(" is missing"))
        .map(|(key, _)| key)
        .collect();
    assert_eq!(missing, ["node.data_dir", "serials.key_file"]);
}

#[test]
fn non_loopback_listener_requires_insecure_and_warns() {
    let error = with_flags(&["listen.client=0.0.0.0:7700"]).unwrap_err();
    assert!(error.problems[0].contains("security.insecure"), "{error}");
    let loaded = with_flags(&["listen.client=0.0.0.0:7700", "security.insecure=true"]).unwrap();
    assert_eq!(loaded.warnings.len(), 1);
}

#[test]
fn scrape_needs_a_token_where_roles_are_enforced_beyond_loopback() {
    let tls = "security.tls_dir=tls";
    let cases: [(&[&str], bool); 6] = [
        (&[], false),
        (&[tls], false),
        (&[tls, "listen.metrics=0.0.0.0:9464"], true),
        (&[tls, "listen.client=0.0.0.0:7700"], true),
        (&["security.insecure=true", "listen.metrics=0.0.0.0:9464"], false),
        (&["security.metrics_token_file=token"], true),
    ];
    for (flags, is_needed) in cases {
        let config = with_flags(flags).unwrap().config;
        assert_eq!(config.metrics_token().is_some(), is_needed, "{flags:?}");
    }
}

#[test]
fn effective_configuration_round_trips() {
    let loaded = with_flags(&["raft.heartbeat=29ms"]).unwrap();
    let printed = effective(&loaded, true);
    assert!(printed.contains("heartbeat = \"29ms\"  # flag --set"), "{printed}");
    assert!(printed.contains("election_timeout_min = \"100ms\"  # default"), "{printed}");
    let again = with_files(&[("printed.toml", &printed)], Sources::default()).unwrap();
    assert_eq!(effective(&again, false), effective(&loaded, false));
}

#[test]
fn reference_lacks_only_required_keys() {
    let error = with_files(&[("reference.toml", &reference())], Sources::default()).unwrap_err();
    assert_eq!(error.problems.len(), 2, "{error}");
    assert!(error.problems.iter().all(|problem| problem.contains("is missing")), "{error}");
}

#[test]
fn midtrans_status_address_must_be_loopback_unless_insecure() {
    let with = |address: &str, more: &str| {
        problems_of(&format!(
            "[gateways]\nmidtrans_keys_file = \"keys\"\nmidtrans_status_address = \
             \"{address}\"\n{more}"
        ))
    };
    for here in ["127.0.0.1:8443", "[::1]:8443", "localhost:8443"] {
        assert_eq!(with(here, ""), [] as [String; 0]);
    }
    for beyond in ["api.midtrans.com:443", "10.0.0.1:8443", "127.0.0.1.example:8443"] {
        let [problem] = &with(beyond, "")[..] else { panic!("{beyond}") };
        assert!(
            problem.starts_with(&format!("gateways.midtrans_status_address is {beyond}")),
            "{problem}"
        );
    }
    assert_eq!(with("10.0.0.1:8443", "[security]\ninsecure = true"), [] as [String; 0]);
    let [problem] = &problems_of("[gateways]\nmidtrans_status_address = \"127.0.0.1:8443\"")[..]
    else {
        panic!("no key")
    };
    assert!(problem.contains("gateways.midtrans_keys_file"), "{problem}");
}

#[test]
fn xendit_api_needs_its_key_and_one_safe_way_to_reach_it() {
    let key = "xendit_api_key_file = 'key'";
    let url = "xendit_api_url = 'https://xendit.example'";
    let proxy = "xendit_api_address = '127.0.0.1:8443'";
    let remote = "xendit_api_address = '10.0.0.1:8443'";
    let problems =
        |keys: &[&str]| problems_of(&format!("[gateways]\n{}", keys.join("\n"))).join("\n");
    assert_eq!([problems(&[key, url, "xendit_ca_file = 'ca'"]), problems(&[key, proxy])], ["", ""]);
    for (keys, problem) in [
        (&[url][..], "gateways.xendit_api_url requires gateways.xendit_api_key_file"),
        (&[key], "gateways.xendit_api_key_file requires gateways.xendit_api_url"),
        (
            &[key, proxy, "xendit_ca_file = 'ca'"],
            "gateways.xendit_ca_file requires gateways.xendit_api_url",
        ),
        (&[key, url, proxy], "are both set"),
        (&[key, remote], "the API key would be sent unencrypted"),
    ] {
        assert!(problems(keys).contains(problem), "{keys:?}: {}", problems(keys));
    }
}

#[test]
fn profile_sets_the_timing_and_explicit_keys_win() {
    assert_eq!(with_flags(&[]).unwrap().config.raft.timing(), Profile::Local.timing());
    for profile in Profile::iter() {
        let loaded =
            with_flags(&[&format!("raft.profile={}", profile.name().to_uppercase())]).unwrap();
        assert_eq!((loaded.config.raft.timing(), loaded.warnings), (profile.timing(), Vec::new()));
    }
    // The key wins even over a profile in a later source.
    let loaded = with_flags(&["raft.heartbeat=30ms", "raft.profile=zone"]).unwrap();
    assert_eq!(
        loaded.config.raft.timing(),
        Timing { heartbeat: Duration::from_millis(30), ..Profile::Zone.timing() }
    );
    assert_eq!(
        loaded.warnings,
        ["raft.heartbeat in flag --set is \"30ms\", which overrides the 100ms of raft.profile \
          zone"]
    );
    assert!(
        effective(&loaded, true).contains("election_timeout_min = \"500ms\"  # raft.profile zone")
    );
}

#[test]
fn only_the_region_profile_lengthens_fixed_timeouts() {
    let scaled = |profile: Profile| {
        stampede_consensus::limits::scaled_timeout(
            Duration::from_secs(1),
            profile.timing().heartbeat,
        )
        .as_secs()
    };
    assert_eq!(Profile::iter().map(scaled).collect::<Vec<_>>(), [1, 1, 4]);
}
