//! The folder that installs a sealer. It gets the signing key, but never the key of its root.

use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_config::Config;
use stampede_config::tls_dir::authority::Authority;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_config::tls_dir::{self, LOOPBACK, signing};
use stampede_domain::{Caller, Credential, Role};
use stampede_input as input;
use stampede_input::endpoint;
use stampede_net::security::{Certificate, Holder};

use super::folder::{newest_client, read, variable, with_variable};
use super::history::checksum;
use super::installer::Installer;
use super::machine::{CERTS, Machines, at_port, unusable_certificate};
use super::{private_folder, prometheus, secrets};
use crate::limits::GENERATED_CERTIFICATE_LIFETIME;

pub(super) const FOLDERS: &str = "sealer-machines";
pub(super) const SIGNING: &str = "signing";
/// The token of `/metrics`, in a sealer's folder.
pub(crate) const TOKEN: &str = "etc/metrics.token";
const SETTINGS: &str = "sealer.env";
pub(crate) const UNIT: &str = "stampede-sealer.service";
const INSTALLER: Installer = Installer {
    service_files: &["stampede-sealer.sysusers.conf", "stampede-sealer.tmpfiles.conf"],
};

/// Returns the defaults, followed by the operator's settings, which override them.
fn settings(dir: &Path, config: &Config, nodes: &[String]) -> Result<String, Failure> {
    let port = config.listen.client.port();
    let servers: Vec<_> = nodes.iter().map(|host| at_port(host, port)).collect();

    let mut text = carried!("systemd/sealer.env").to_owned();
    text = with_variable(&text, "STAMPEDE_SERVER", Some(&servers.join(",")));
    text = with_variable(&text, "STAMPEDE_SEALER_PUBLIC_URL", Some(&config.serials.public_url));
    if config.listen.client.is_ipv6() {
        text = text.replace("=0.0.0.0:", "=[::]:");
    }
    if dir.join(SETTINGS).exists() {
        text.push_str(&read(&dir.join(SETTINGS))?);
    }
    Ok(text)
}

pub(crate) fn port(dir: &Path) -> u16 {
    own_port(dir, "STAMPEDE_SEALER_LISTEN").unwrap_or(7705)
}

pub(crate) fn metrics_port(dir: &Path) -> u16 {
    own_port(dir, "STAMPEDE_SEALER_METRICS_LISTEN").unwrap_or(9465)
}

fn own_port(dir: &Path, name: &str) -> Option<u16> {
    let text = input::read_file(&dir.join(SETTINGS)).ok()?;
    endpoint::port(variable(&text, name)?)
}

/// Returns the names and contents of the secrets of the sealer on `host`.
fn secret_files(place: &Path, host: &str) -> Result<Vec<(String, String)>, Failure> {
    let signing = place.join(SIGNING);
    if !signing.join(signing::CERTIFICATE).exists() {
        let message = format!("the sealer {host} needs a signing certificate");
        let next = format!("run `stampede cert signing --name ISSUER --out {}`", signing.display());
        return Err(Failure::new(Code::Configuration, message, next));
    }
    let tls = certificate(&place.join(CERTS), host)?;
    let token = place.join(prometheus::SEALER_TOKEN);
    secrets::create_random(&token)?;

    let mut files = vec![(TOKEN.to_owned(), read(&token)?)];
    for name in [signing::CERTIFICATE, signing::KEY] {
        files.push((format!("etc/{name}"), read(&signing.join(name))?));
    }
    for name in tls_dir::FILES {
        let text = tls_dir::read_pem(&tls.join(name)).map_err(unusable_certificate)?;
        files.push((format!("etc/tls/{name}"), text));
    }
    Ok(files)
}

pub(crate) fn write(
    machines: &Machines<'_>,
    host: &str,
    nodes: &[String],
) -> Result<PathBuf, Failure> {
    let Machines { dir, config, place, .. } = machines;
    let files = if machines.has_secrets() { secret_files(place, host)? } else { Vec::new() };

    let folder = place.join(FOLDERS).join(host);
    private_folder(&folder)?;
    let write = |name: &str, text: &str| write_file(&folder.join(name), text, PRIVATE, true);
    for (name, text) in &files {
        write(name, text)?;
    }
    write(&format!("etc/{SETTINGS}"), &settings(dir, config, nodes)?)?;

    // With its own copy of the program, it is upgraded apart from a node on the same machine.
    let unit = carried!("systemd/stampede-sealer.service");
    write(UNIT, &unit.replace("/usr/bin/stampede ", "/usr/bin/stampede-sealer "))?;
    INSTALLER.write(&folder, host, "", dir)?;
    Ok(folder)
}

/// Returns the folder of the newest sealer's certificate for `host`, which is issued if necessary.
fn certificate(certs: &Path, host: &str) -> Result<PathBuf, Failure> {
    let fits = |found: &Certificate| found.hosts.iter().any(|name| name == host);
    if let Some(folder) = newest_client(certs, Role::Sealer, fits) {
        return Ok(folder);
    }

    // A caller's name is short and has no dots, so a checksum tells similar hosts apart.
    let label = host.split('.').next().unwrap_or(host).replace([':', '_'], "-");
    let name = format!("{:.25}-{:.6}", label.trim_matches('-'), checksum(host));
    let caller = Caller::new(Role::Sealer, &name, Credential::Certificate)
        .expect("the name has only the characters of a label");

    let folder = certs.join(format!("sealer-{name}"));
    let hosts: Vec<_> = LOOPBACK.into_iter().chain([host]).map(str::to_owned).collect();
    let authority = Authority::open(certs)?;
    authority.issue(&folder, Holder::Client(caller), &hosts, GENERATED_CERTIFICATE_LIFETIME)?;
    Ok(folder)
}
