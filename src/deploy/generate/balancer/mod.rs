//! `generate balancer`: the configurations of HAProxy and nginx for a cluster.
//!
//! The settings are in `balancer.toml`. A cluster's `hosts.toml` and `shared.toml` complete them.
//! The templates are in `cluster-config/balancer/`. Compose, the chart and the drills all run this
//! command, so there is no other copy of them.

mod plan;

use std::path::{Path, PathBuf};

use clap::Args;
use minijinja::{Environment, UndefinedBehavior};
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_config::Config;
use stampede_config::tls_dir::AUTHORITIES;
use stampede_config::tls_dir::files::{PUBLIC, write_file};
use toml::{Table, Value};

use self::plan::Plan;
use super::folder::{SHARED, load, read};
use super::hosts::{self, Hosts};
use super::machine::{CERTS, at_port, parse_machine};
use super::{sealer, settings};

const SETTINGS: &str = "balancer.toml";
const SAMPLE: &str = carried!("balancer/balancer.toml");
const FOLDER: &str = "balancer";
const TEMPLATES: [(&str, &str); 2] = [
    ("haproxy.cfg", carried!("balancer/haproxy.cfg.jinja")),
    ("nginx.conf", carried!("balancer/nginx.conf.jinja")),
];

#[derive(Debug, Args)]
pub struct BalancerArgs {
    /// Folder from `stampede generate cluster`, or any folder for balancer.toml
    #[arg(long, value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    /// Replace the list of nodes in balancer.toml
    #[arg(long, value_name = "HOST", value_delimiter = ',', value_parser = parse_machine)]
    hosts: Vec<String>,
    /// Replace the list of sealers in balancer.toml
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',', value_parser = plan::parse_sealer)]
    sealers: Vec<String>,
    /// Folder for the configurations [default: DIR/balancer]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

pub fn run(args: &BalancerArgs) -> Result<(), Failure> {
    let shared = args.dir.join(SHARED);
    let config = shared.exists().then(|| load(shared)).transpose()?;

    let mut balancer = Balancer::open(&args.dir, config.as_ref())?;
    if !args.hosts.is_empty() {
        balancer.set_nodes(&args.hosts);
    }
    if !args.sealers.is_empty() {
        balancer.set("sealers", args.sealers.clone().into());
    }
    balancer.write(args.out.as_deref())
}

/// The balancer's settings in a folder.
pub(crate) struct Balancer<'a> {
    dir: &'a Path,
    config: Option<&'a Config>,
    /// The text of `balancer.toml`, which has the right keys and types.
    text: String,
    is_changed: bool,
}

impl<'a> Balancer<'a> {
    /// Reads `balancer.toml`. The next `write` creates a missing file.
    pub(crate) fn open(dir: &'a Path, config: Option<&'a Config>) -> Result<Self, Failure> {
        let file = dir.join(SETTINGS);
        let mut balancer = Self { dir, config, text: SAMPLE.to_owned(), is_changed: false };

        if file.exists() {
            balancer.text = read(&file)?;
            plan::check_syntax(&balancer.text).map_err(|problem| balancer.invalid(&problem))?;
        } else {
            balancer.is_changed = true;
        }
        Ok(balancer)
    }

    pub(crate) fn set_nodes(&mut self, hosts: &[String]) {
        self.set("nodes", hosts.to_vec().into());
    }

    /// Fills each empty list of servers from the cluster's hosts, and checks the result.
    fn plan(&self) -> Result<Plan, Failure> {
        let mut text = self.text.clone();
        if let Some(config) = self.config {
            let hosts = Hosts::read(self.dir, config)?;
            let port = sealer::port(self.dir);
            let sealers = hosts.sealers.iter().map(|host| at_port(host, port)).collect();

            let sections: Table = text.parse().expect("the syntax was checked");
            for (key, list) in [("nodes", hosts.nodes), ("sealers", sealers)] {
                let own = sections.get("servers").and_then(|servers| servers.get(key)?.as_array());
                if own.is_none_or(Vec::is_empty) {
                    text = settings::set(&text, "servers", key, &Value::from(list).to_string());
                } else if hosts::is_saved(self.dir) {
                    note!("warning: servers.{key} in {SETTINGS} overrides {}", hosts::FILE);
                }
            }
        }
        Plan::new(&text, self.config).map_err(|problem| self.invalid(&problem))
    }

    /// Writes the folder's configurations if they are out of date, and returns true if they were.
    pub(crate) fn refresh(&self) -> Result<bool, Failure> {
        let plan = self.plan()?;
        let saved = |name: &str| read(&self.dir.join(FOLDER).join(name)).ok();
        let is_current = saved(AUTHORITIES) == read(&self.dir.join(CERTS).join(AUTHORITIES)).ok()
            && TEMPLATES.iter().all(|(name, text)| saved(name) == Some(render(text, &plan)));

        if !is_current {
            self.write(None)?;
        }
        Ok(!is_current)
    }

    fn set(&mut self, key: &str, value: Value) {
        self.text = settings::set(&self.text, "servers", key, &value.to_string());
        self.is_changed = true;
    }

    /// Saves the settings, and writes both configurations and the cluster's CA to `out`.
    pub(crate) fn write(&self, out: Option<&Path>) -> Result<(), Failure> {
        let plan = self.plan()?;
        if self.is_changed {
            write_file(&self.dir.join(SETTINGS), &self.text, PUBLIC, true)?;
        }

        let out = out.map_or_else(|| self.dir.join(FOLDER), Path::to_owned);
        for (name, template) in TEMPLATES {
            write_file(&out.join(name), &render(template, &plan), PUBLIC, true)?;
        }
        let authorities = self.dir.join(CERTS).join(AUTHORITIES);
        if authorities.exists() {
            write_file(&out.join(AUTHORITIES), &read(&authorities)?, PUBLIC, true)?;
        }

        note!("wrote {}, with the nodes {}", out.display(), plan.clients.join(", "));
        if plan.lacks_webhook_name {
            note!(
                "warning: the balancer will refuse the certificate in gateways.tls_dir: set \
                 servers.webhook_tls_name in {SETTINGS}"
            );
        }
        if plan.omits_admin_port {
            note!(
                "warning: these files close the balancer's admin port, because {SETTINGS} does not \
                 name it: under [listen], set admin = \"0.0.0.0:7703\" if a program calls it, or \
                 else admin = \"\""
            );
        }
        Ok(())
    }

    fn invalid(&self, problem: &str) -> Failure {
        let message = format!("{}: {problem}", self.dir.join(SETTINGS).display());
        let next = "correct that file, or check --dir; see docs/operate/load-balancer.md";
        Failure::new(Code::Configuration, message, next)
    }
}

fn render(template: &str, plan: &Plan) -> String {
    let mut templates = Environment::new();
    templates.set_undefined_behavior(UndefinedBehavior::Strict);
    templates.set_trim_blocks(true);
    templates.set_keep_trailing_newline(true);
    templates.render_str(template, plan).expect("the embedded template fits the plan")
}
