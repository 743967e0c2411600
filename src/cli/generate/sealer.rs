//! The folder that installs a sealer. It gets the signing key, but never the key of its root.

use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_domain::{Caller, Credential, Role};
use stampede_input as input;
use stampede_input::endpoint;
use stampede_operations::config::Config;
use stampede_operations::tls_dir::authority::Authority;
use stampede_operations::tls_dir::files::{PRIVATE, write_file};
use stampede_operations::tls_dir::{self, signing};
use stampede_transport::security::{Certificate, Holder};

use super::folder::{newest_client, read, variable, with_variable};
use super::history::checksum;
use super::installer::Installer;
use super::machine::{CERTS, at_port, unusable_certificate};
use super::private_folder;
use crate::limits::GENERATED_CERTIFICATE_LIFETIME;
use crate::security::cert::LOOPBACK;

const FOLDERS: &str = "sealer-machines";
const SIGNING: &str = "signing";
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

pub(crate) fn write(
    dir: &Path,
    host: &str,
    config: &Config,
    nodes: &[String],
) -> Result<PathBuf, Failure> {
    let signing = dir.join(SIGNING);
    if !signing.join(signing::CERTIFICATE).exists() {
        let message = format!("the sealer {host} needs a signing certificate");
        let next = format!("run `stampede cert signing --name ISSUER --out {}`", signing.display());
        return Err(Failure::new(Code::Configuration, message, next));
    }
    let tls = certificate(&dir.join(CERTS), host)?;

    let folder = dir.join(FOLDERS).join(host);
    private_folder(&folder)?;
    let write = |name: &str, text: &str| write_file(&folder.join(name), text, PRIVATE, true);
    for name in [signing::CERTIFICATE, signing::KEY] {
        write(&format!("etc/{name}"), &read(&signing.join(name))?)?;
    }
    for name in tls_dir::FILES {
        let text = tls_dir::read_pem(&tls.join(name)).map_err(unusable_certificate)?;
        write(&format!("etc/tls/{name}"), &text)?;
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
