//! The files that follow from the list of hosts: for the command line, the drill tool, Prometheus
//! and the load balancer.

use std::path::Path;

use stampede_base::exit::Failure;
use stampede_client::contexts::{self, Context};
use stampede_client::note;
use stampede_config::Config;
use stampede_config::tls_dir::AUTHORITIES;

use super::cluster::admin_address;
use super::survey::Survey;
use crate::generate::balancer::Balancer;
use crate::generate::drill_file::{self, Ports};
use crate::generate::hosts::Hosts;
use crate::generate::machine::{CERTS, at_port, host_of};
use crate::generate::{prometheus, sealer, secrets};

pub(super) fn write(
    dir: &Path,
    config: &Config,
    hosts: &Hosts,
    survey: &Survey,
) -> Result<(), Failure> {
    secrets::publish_authorities(dir)?;
    let listen = &config.listen;
    let addresses = Context {
        server: at(&hosts.nodes, listen.client.port()),
        admin: hosts.nodes.iter().map(|host| admin_address(config, host)).collect(),
        webhook: at(&hosts.nodes, listen.webhook.port()),
        sealer: at(&hosts.sealers, sealer::port(dir)),
        ..Context::default()
    };
    contexts::follow(&config.cluster.name, &dir.join(CERTS).join(AUTHORITIES), addresses)?;

    if prometheus::write(dir, config, hosts)? {
        note!("give Prometheus its new files, in {}", dir.join(prometheus::FOLDER).display());
    }
    if Balancer::open(dir, Some(config))?.refresh()? {
        note!("give the load balancer its new configuration: see docs/operate/load-balancer.md");
    }
    write_drill_file(dir, config, hosts, survey)
}

fn at(hosts: &[String], port: u16) -> Vec<String> {
    hosts.iter().map(|host| at_port(host, port)).collect()
}

fn write_drill_file(
    dir: &Path,
    config: &Config,
    hosts: &Hosts,
    survey: &Survey,
) -> Result<(), Failure> {
    let nodes: Vec<_> = match survey.members() {
        [] => config.cluster.members.iter().map(|it| (it.id, host_of(&it.peer))).collect(),
        members => members.iter().map(|it| (it.node_id, host_of(&it.peer_address))).collect(),
    };
    // The ids are unknown while a cluster whose members have changed is down.
    if nodes.iter().any(|(_, host)| !hosts.nodes.contains(host)) {
        return Ok(());
    }

    let ports = Ports {
        client: config.listen.client.port(),
        peer: config.listen.peer.port(),
        webhook: config.listen.webhook.port(),
        admin: config.listen.admin.port(),
    };
    drill_file::write(dir, &config.cluster.name, &nodes, &ports)
}
