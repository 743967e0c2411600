//! Folders from other CAs, on which `cert inspect`, `config validate` and a node agree, renewals,
//! and CAs that expire.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, SanType};
use rustls::pki_types::UnixTime;
use serde_json::json;

use super::rotation::swap;
use super::{Ca, run_as, secure, watches};
use crate::harness::{Cluster, until};
use crate::support::output::{assert_ok, assert_refused, stderr_of};
use crate::support::skip;

const P256: &str = "ec -pkeyopt ec_paramgen_curve:P-256";
const P384: &str = "ec -pkeyopt ec_paramgen_curve:P-384";
const P521: &str = "ec -pkeyopt ec_paramgen_curve:P-521";
const IS_CA: &str = "-addext basicConstraints=critical,CA:TRUE";

/// How OpenSSL makes a root, an intermediate and a node's certificate. Each text is the type of the
/// key, and further options.
#[derive(Clone, Copy)]
struct Recipe {
    root: &'static str,
    intermediate: (&'static str, &'static str),
    node: (&'static str, &'static str),
    names: &'static str,
    /// Changes the finished folder.
    save: fn(&Path),
}

const PLAIN: Recipe = Recipe {
    root: P256,
    intermediate: (P256, ""),
    node: (P256, ""),
    names: ",IP:127.0.0.1",
    save: |_| {},
};

#[derive(Clone, Copy)]
enum ExpectedOutcome {
    Works,
    Warns(&'static str),
    /// The commands fail. A node loads the folder, and warns.
    UnfitForClients(&'static str),
    Refused(&'static str),
}

fn openssl(folder: &Path, line: &str) {
    let output =
        Command::new("openssl").args(line.split_whitespace()).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "openssl {line}: {}", stderr_of(&output));
}

fn read(folder: &Path, name: &str) -> String {
    fs::read_to_string(folder.join(name)).unwrap()
}

fn write(folder: &Path, name: &str, parts: &[&str]) {
    fs::write(folder.join(name), parts.concat()).unwrap();
}

/// Makes a node's folder whose certificate also names `host`, with an admin's folder in it.
fn make(folder: &Path, host: &str, recipe: Recipe) {
    fs::create_dir_all(folder.join("admin")).unwrap();
    let issue = |name: &str, (key, options): (&str, &str), issuer: &str, extensions: &str| {
        let by = if issuer.is_empty() {
            String::new()
        } else {
            format!("-CA {issuer}.crt -CAkey {issuer}.key")
        };
        let files =
            format!("-keyout {name}.key -out {name}.crt -subj /CN={}", name.replace('/', "-"));
        openssl(
            folder,
            &format!(
                "req -config /dev/null -x509 -nodes -days 2 -newkey {key} {files} {by} \
                 {extensions} {options}"
            ),
        );
    };
    issue("ca", (recipe.root, ""), "", IS_CA);
    issue("middle", recipe.intermediate, "ca", IS_CA);
    issue(
        "tls",
        recipe.node,
        "middle",
        &format!("-addext subjectAltName=URI:spiffe://test/node,DNS:{host}{}", recipe.names),
    );
    issue("admin/tls", (P256, ""), "middle", "-addext subjectAltName=URI:spiffe://test/admin/ops");
    fs::copy(folder.join("tls.crt"), folder.join("own.crt")).unwrap();
    fs::copy(folder.join("ca.crt"), folder.join("admin/ca.crt")).unwrap();
    for file in ["tls.crt", "admin/tls.crt"] {
        write(folder, file, &[&read(folder, file), &read(folder, "middle.crt")]);
    }
    (recipe.save)(folder);
}

fn intermediate(options: &'static str) -> Recipe {
    Recipe { intermediate: (P256, options), ..PLAIN }
}

fn node(key: &'static str, options: &'static str) -> Recipe {
    Recipe { node: (key, options), ..PLAIN }
}

fn saved(save: fn(&Path)) -> Recipe {
    Recipe { save, ..PLAIN }
}

fn folders_by_content() -> Vec<(Recipe, ExpectedOutcome)> {
    use ExpectedOutcome::{Refused, UnfitForClients, Warns, Works};
    vec![
        (
            Recipe {
                root: P384,
                intermediate: ("rsa:2048", "-sha384"),
                ..node("rsa:2048", "-sha512")
            },
            Works,
        ),
        (intermediate("-addext nameConstraints=critical,permitted;DNS:example"), Works),
        (node(P384, "-addext certificatePolicies=1.2.3.4"), Works),
        (node("ed25519", ""), Warns("tls.crt has an Ed25519 key")),
        (
            Recipe { names: ",IP:127.0.0.1,DNS:10.0.0.1", ..PLAIN },
            Warns("an IP address needs a name of the type IP"),
        ),
        (
            node(P256, "-addext keyUsage=keyAgreement"),
            UnfitForClients("tls.crt lacks the key usage digitalSignature"),
        ),
        (
            intermediate("-addext keyUsage=digitalSignature"),
            UnfitForClients("in tls.crt lacks the key usage keyCertSign"),
        ),
        (node(P521, ""), Refused("tls.key and tls.crt has an unsupported key, ECDSA P-521")),
        (
            node("rsa:1024", ""),
            Refused("tls.key and tls.crt has an unsupported key, RSA of 1024 bits"),
        ),
        (Recipe { root: P521, ..PLAIN }, Refused("in ca.crt has an unsupported key, ECDSA P-521")),
        (
            Recipe { root: P384, ..intermediate("-sha512") },
            Refused("in tls.crt is signed with ecdsa-with-SHA512"),
        ),
        (
            intermediate("-addext nameConstraints=critical,permitted;URI:test"),
            Refused("in tls.crt has a name constraint on URIs"),
        ),
        (
            intermediate("-addext nameConstraints=permitted;DNS:other"),
            Refused("that its CA's name constraints forbid"),
        ),
        (
            node(P256, "-addext certificatePolicies=critical,1.2.3.4"),
            Refused("tls.crt has the unsupported critical extension"),
        ),
        (
            node(P256, "-addext extendedKeyUsage=serverAuth"),
            Refused("tls.crt lacks the extended key usage for client"),
        ),
        (
            intermediate("-addext extendedKeyUsage=clientAuth"),
            Refused("in tls.crt lacks the extended key usage for server"),
        ),
        (node(P256, IS_CA), Refused("tls.crt is a CA's certificate")),
        (
            Recipe { names: ",URI:spiffe://other/node", ..PLAIN },
            Refused("it needs exactly one URI name"),
        ),
    ]
}

fn folders_by_saving() -> Vec<(Recipe, ExpectedOutcome)> {
    use ExpectedOutcome::{Refused, Warns, Works};
    fn other_ca(valid_for_s: i64) -> String {
        authority("other", valid_for_s, None).pem()
    }
    fn set_key_mode(folder: &Path, mode: u32) {
        fs::set_permissions(folder.join("tls.key"), fs::Permissions::from_mode(mode)).unwrap();
    }

    fn rewrite_key(folder: &Path, command: &str) {
        openssl(folder, &format!("{command} -in tls.key -out new.key"));
        fs::rename(folder.join("new.key"), folder.join("tls.key")).unwrap();
    }
    vec![
        (
            saved(|at| {
                write(
                    at,
                    "ca.crt",
                    &[other_ca(3_600).trim_end(), "\u{feff}", read(at, "ca.crt").trim_end()],
                )
            }),
            Works,
        ),
        (
            saved(|at| {
                write(
                    at,
                    "tls.crt",
                    &[
                        read(at, "own.crt").trim_end(),
                        &read(at, "middle.crt").replace('\n', "\r\n"),
                    ],
                )
            }),
            Works,
        ),
        (
            saved(|at| {
                write(
                    at,
                    "tls.crt",
                    &[&read(at, "ca.crt"), &read(at, "middle.crt"), "text", &read(at, "own.crt")],
                )
            }),
            Works,
        ),
        (
            saved(|at| {
                write(at, "tls.key", &[read(at, "own.crt").trim_end(), &read(at, "tls.key")])
            }),
            Works,
        ),
        (saved(|at| set_key_mode(at, 0o440)), Works),
        (saved(|at| set_key_mode(at, 0o644)), Warns("tls.key can be read by every user")),
        (
            saved(|at| write(at, "ca.crt", &[&read(at, "ca.crt"), &other_ca(-60)])),
            Warns("is not trusted, because it expired"),
        ),
        (
            saved(|at| write(at, "ca.crt", &[&read(at, "ca.crt"), &read(at, "ca.key")])),
            Warns("which has no effect there"),
        ),
        (
            saved(|at| write(at, "ca.crt", &[&read(at, "ca.crt"), &other_ca(3_600)[30..]])),
            Refused("ca.crt is incomplete"),
        ),
        (
            saved(|at| write(at, "tls.crt", &[&read(at, "own.crt")])),
            Refused("or to tls.crt if it is an intermediate"),
        ),
        (saved(|at| rewrite_key(at, "ec -no_public")), Refused("tls.key lacks its public key")),
        (
            saved(|at| rewrite_key(at, "pkey -aes128 -passout pass:example")),
            Refused("tls.key is encrypted"),
        ),
    ]
}

fn validate(cluster: &Cluster, setting: &str) -> Output {
    let [shared, own] =
        ["shared.toml", "node-1.toml"].map(|name| cluster.path(name).display().to_string());
    cluster
        .stampede(&["config", "validate", "--config", &shared, "--config", &own, "--set", setting])
}

#[test]
fn inspect_validate_and_the_node_agree_on_every_folder() {
    if Command::new("openssl")
        .arg("version")
        .output()
        .map_or(true, |output| !output.stdout.starts_with(b"OpenSSL 3"))
    {
        return skip("OpenSSL 3");
    }
    let (cluster, _ca) = secure(1);
    for (row, (recipe, verdict)) in
        folders_by_content().into_iter().chain(folders_by_saving()).enumerate()
    {
        let host = format!("row-{row}.example");
        make(&cluster.path(&host), &host, recipe);
        let folder = cluster.path(&host).display().to_string();
        let (codes, said) = match verdict {
            ExpectedOutcome::Works => ([0, 0], ""),
            ExpectedOutcome::Warns(said) => ([0, 0], said),
            ExpectedOutcome::UnfitForClients(said) | ExpectedOutcome::Refused(said) => {
                ([12, 9], said)
            }
        };
        let outputs = [
            cluster.stampede(&["cert", "inspect", &folder]),
            validate(&cluster, &format!("security.tls_dir={folder}")),
        ];
        for (output, code) in outputs.iter().zip(codes) {
            assert_refused(output, code, said);
            assert!(
                !said.is_empty() || !stderr_of(output).contains("warning: in"),
                "{host}: {output:?}"
            );
        }
        let earlier = cluster.log(1).len();
        swap(&cluster, &folder);
        cluster.signal(1, "-HUP");
        let has_logged = |event: &str, text: &str| {
            cluster.log(1)[earlier..]
                .lines()
                .any(|line| line.contains(event) && line.contains(text))
        };
        if let ExpectedOutcome::Refused(_) = verdict {
            until(said, || has_logged("reload_failed", said));
            continue;
        }
        until(&host, || {
            has_logged("certificates reloaded", &host)
                && (said.is_empty() || has_logged("certificate_problem", said))
        });
        assert_ok(&cluster.stampede(&["cert", "inspect", &format!("{folder}/admin")]));
        assert_ok(&run_as(&cluster, &format!("{folder}/admin"), &["series", "list"]));
    }

    // Only the configuration knows at which host clients call, and what a folder is for.
    let unnamed = cluster.path("unnamed");
    make(
        &unnamed,
        "unnamed.example",
        Recipe { names: "", ..node(P256, "-addext extendedKeyUsage=serverAuth,clientAuth") },
    );
    let setting = |key: &str, name: &str| format!("{key}.tls_dir={}", unnamed.join(name).display());
    assert_refused(
        &validate(&cluster, &setting("security", "")),
        9,
        "tls.crt is not valid for 127.0.0.1",
    );
    assert_ok(&validate(&cluster, &setting("gateways", "")));
    assert_refused(
        &validate(&cluster, &setting("gateways", "admin")),
        9,
        "no usable DNS name or IP address",
    );
}

#[test]
fn renewal_keeps_every_name_that_is_not_dropped() {
    let cluster = Cluster::new(1);
    let ca = Ca::new(cluster.path("certs"), "test");
    let run = |line: &str| {
        cluster.stampede(
            &line.split(' ').chain(["--dir", &ca.anonymous(), "-o", "json"]).collect::<Vec<_>>(),
        )
    };
    let names = |line: &str| {
        let rows = assert_ok(&run(&format!("cert {line}")));
        let is_loopback = |host: &&str| ["localhost", "127.0.0.1", "::1"].contains(host);
        let hosts =
            rows.as_array().unwrap().iter().flat_map(|row| row["hosts"].as_array().unwrap());
        json!(
            hosts
                .filter_map(|host| host.as_str())
                .filter(|host| !is_loopback(host))
                .collect::<Vec<_>>()
        )
    };
    assert_eq!(names("create-node a --also lb,2001:db8::1"), json!(["2001:db8::1", "a", "lb"]));
    assert_eq!(names("create-node a b --overwrite"), json!(["2001:db8::1", "a", "lb", "b"]));
    let before = read(Path::new(&ca.folder("a")), "tls.crt");
    assert_refused(
        &run("cert create-node a --overwrite --drop bl"),
        2,
        "no certificate to renew has the name bl",
    );
    assert_refused(&run("cert create-node a --overwrite --drop a"), 2, "must have");
    assert_eq!(read(Path::new(&ca.folder("a")), "tls.crt"), before);
    assert_eq!(
        names("create-node a --overwrite --also new --drop LB,2001:db8:0::1"),
        json!(["a", "new"])
    );
    assert_eq!(names("create-client sealer s --hosts seal"), json!(["seal"]));
    assert_eq!(names("create-client sealer s --overwrite"), json!(["seal"]));

    let folder = PathBuf::from(ca.folder("a"));
    write(&folder, "ca.crt", &[&read(&folder, "ca.crt"), &authority("next", 3_600, None).pem()]);
    assert_refused(
        &run("cert create-node a --overwrite"),
        0,
        "no longer trusts the CA \"CN=next\"",
    );
    write(&folder, "tls.crt", &[]);
    assert_refused(&run("cert create-node a --overwrite"), 1, "cannot tell which names to keep");
}

type Issuer = CertifiedIssuer<'static, KeyPair>;

fn authority(name: &str, valid_for_s: i64, issuer: Option<&Issuer>) -> Issuer {
    let mut params = CertificateParams::default();
    let key = KeyPair::generate().unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let now = UnixTime::now().as_secs();
    params.not_after = rcgen::date_time_ymd(1970, 1, 1)
        + Duration::from_secs(now.saturating_add_signed(valid_for_s));
    match issuer {
        Some(issuer) => CertifiedIssuer::signed_by(params, key, issuer).unwrap(),
        None => CertifiedIssuer::self_signed(params, key).unwrap(),
    }
}

#[test]
fn expiry_of_a_ca_or_an_intermediate_ends_its_connections_while_the_node_runs() {
    let (cluster, ca) = secure(1);
    let own = PathBuf::from(ca.folder("localhost"));
    let lasting = authority("lasting", 3_600, None);
    let root = authority("root", 20, None);
    let middle = authority("middle", 20, Some(&lasting));
    let admins = [("root", &root), ("middle", &middle)].map(|(name, issuer)| {
        let mut params = CertificateParams::default();
        let key = KeyPair::generate().unwrap();
        let folder = cluster.path(name);
        params
            .subject_alt_names
            .push(SanType::URI(format!("spiffe://test/admin/{name}").try_into().unwrap()));
        fs::create_dir(&folder).unwrap();
        write(&folder, "tls.crt", &[&params.signed_by(&key, issuer).unwrap().pem(), &issuer.pem()]);
        write(&folder, "tls.key", &[&key.serialize_pem()]);
        ca.trusted_by(folder.display().to_string())
    });
    write(
        &own,
        "ca.crt",
        &[read(&own, "ca.crt").trim_end(), root.pem().trim_end(), &lasting.pem()],
    );
    until("the CAs are loaded", || cluster.log(1).contains("certificates reloaded"));
    let streams =
        admins.each_ref().map(|admin| cluster.spawn_command(&["events", "--tls-dir", admin]));
    until("both streams are open", || watches(&cluster) == 2);

    until("the node logs the expiry", || {
        cluster.log(1).contains("is not trusted, because it expired")
    });
    cluster.buy(1);
    for (stream, admin) in streams.into_iter().zip(&admins) {
        let (code, said) = stream.wait();
        assert!(
            code != Some(0) && said.contains("has expired, or whose CA has"),
            "{code:?}: {said}"
        );
        assert_refused(
            &run_as(&cluster, admin, &["series", "list"]),
            3,
            "has expired, or whose CA has",
        );
    }
}
