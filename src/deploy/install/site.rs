//! A cluster's folder, together with the inspected state of its machines and of the cluster.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_client::connection::known_clusters;
use stampede_client::note;
use uuid::Uuid;

use super::InstallArgs;
use super::bundle::{Bundle, Service};
use super::changes::{self, Rules, refuse};
use super::machine::{Machine, Update};
use super::remote::Settings;
use super::survey::Survey;
use crate::generate::balancer::Balancer;
use crate::generate::folder::was_initialized;
use crate::generate::history::History;
use crate::generate::hosts::{self, Hosts};
use crate::generate::machine::{Machines, member_hosts};
use crate::generate::{backup_host, cluster, installer, sealer, secrets};

pub(super) struct Site<'a> {
    pub(super) args: &'a InstallArgs,
    pub(super) folder: Machines<'a>,
    pub(super) hosts: Hosts,
    pub(super) settings: Settings,
    /// Every listed service whose machine has responded.
    pub(super) machines: Vec<Machine>,
    /// The failure to inspect a sealer or the backup host, which must not hold up the nodes.
    pub(super) deferred: Option<Failure>,
    /// The revision that this run gives the machines, if it changes any.
    pub(super) revision: String,
}

impl<'a> Site<'a> {
    pub(super) fn open(args: &'a InstallArgs) -> Result<Self, Failure> {
        let dir = &args.dir;
        let folder = Machines::open(dir, &[])?;
        let hosts = Hosts::read(dir, &folder.config)?;
        Balancer::open(dir, Some(&folder.config))?;

        if args.program.is_none() && !dir.join(installer::PROGRAM).exists() {
            let message = format!("{} has no program, because Git ignores it", dir.display());
            let next = "pass the program that the machines should run to --program";
            return Err(Failure::new(Code::Usage, message, next));
        }
        if !folder.has_secrets() {
            note!(
                "{} is absent, so the machines keep their secrets",
                secrets::place(dir).display()
            );
        }

        let settings = Settings {
            data_dir: folder.config.node.data_dir.display().to_string(),
            backup_target: folder.config.backup.target.clone(),
            // Without the secrets there is nothing to compare, so the keys stay on the machines.
            serial_keys: if folder.has_secrets() {
                folder.serial_keys.clone()
            } else {
                String::new()
            },
        };
        let revision = Uuid::now_v7().to_string();
        Ok(Self { args, folder, hosts, settings, machines: Vec::new(), deferred: None, revision })
    }

    pub(super) fn dir(&self) -> &'a Path {
        &self.args.dir
    }

    /// Records that the cluster exists, and gives a folder without a list of hosts the members.
    pub(super) fn learn(&mut self, survey: &Survey) -> Result<(), Failure> {
        let Some(status) = survey.newest().filter(|status| !status.members.is_empty()) else {
            return Ok(());
        };
        known_clusters::record(self.dir(), &status.serial_key_checks, &status.cluster_id)?;
        if hosts::is_saved(self.dir()) {
            return Ok(());
        }

        let members = survey.member_hosts();
        self.hosts.nodes.retain(|host| self.args.hosts.contains(host) && !members.contains(host));
        self.hosts.nodes.splice(..0, members);
        self.hosts.save(self.dir())?;
        note!(
            "the cluster's machines are now listed in {}",
            self.dir().join(hosts::FILE).display()
        );
        Ok(())
    }

    pub(super) fn is_selected(&self, host: &String) -> bool {
        self.args.hosts.is_empty() || self.args.hosts.contains(host)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(|machine| machine.service == Service::Node)
    }

    /// Inspects the machines, and refuses a folder that is out of date. Any node may hold the
    /// evidence for that, so all of them are asked, even if only some are to be installed.
    pub(super) fn inspect(&mut self) -> Result<(), Failure> {
        let Hosts { nodes, sealers, backup } = self.hosts.clone();
        let mut listed: Vec<_> = nodes.iter().map(|host| (host, Service::Node)).collect();
        listed.extend(sealers.iter().map(|host| (host, Service::Sealer)));
        listed.extend(backup.iter().map(|host| (host, Service::BackupHost)));
        listed.retain(|(host, service)| *service == Service::Node || self.is_selected(host));
        self.check_names(&listed)?;

        let mut missing_node = None;
        for (host, service) in listed {
            match Machine::over_ssh(host, service, &self.settings) {
                Ok(machine) => self.machines.push(machine),
                Err(failure) if service != Service::Node => self.deferred = Some(failure),
                Err(failure) if self.is_selected(host) => missing_node = Some(failure),
                Err(failure) => note!("warning: {}", failure.message),
            }
        }

        let history = History::read(self.dir())?;
        for machine in self.machines.iter().filter(|_| !self.args.replace) {
            changes::check_up_to_date(&machine.report, &history)
                .map_err(|failure| machine.named(failure))?;
        }
        missing_node.map_or_else(|| self.check_secrets(), Err)
    }

    /// Refuses a copy of the secrets that the folder's last installation with secrets did not use.
    pub(super) fn check_secrets_are_newest(&self) -> Result<(), Failure> {
        let is_checked = self.folder.has_secrets() && !self.args.replace;
        let Some(last) = History::read(self.dir())?.with_secrets.filter(|_| is_checked) else {
            return Ok(());
        };
        let place = secrets::place(self.dir());
        if History::read(&place)?.revisions.contains(&last) {
            return Ok(());
        }
        refuse(
            format!("{} is out of date, because another copy has installed since", place.display()),
            "use the newest copy, or move this one away to install without the secrets",
        )
    }

    /// A new machine has no secrets that it could keep.
    fn check_secrets(&self) -> Result<(), Failure> {
        let new = self.machines.iter().filter(|it| it.is_new() && self.is_selected(&it.host));
        for machine in new {
            secrets::require(self.dir(), &format!("installing {machine}"))?;
            if machine.service == Service::BackupHost {
                backup_host::check_secrets(&self.folder)?;
            }
        }
        Ok(())
    }

    fn check_names(&self, listed: &[(&String, Service)]) -> Result<(), Failure> {
        let mut named = self.args.hosts.iter();
        if let Some(other) = named.find(|name| listed.iter().all(|(host, _)| host != name)) {
            let message = format!("{other} is not a machine of this cluster");
            return Err(Failure::new(Code::Usage, message, "check the name against hosts.toml"));
        }
        if self.hosts.backup.is_some() && self.settings.backup_target.is_empty() {
            let message = "hosts.toml names a backup host, but the cluster has no backup target";
            let next = "see docs/operate/deploy.md#add-backups-to-a-cluster";
            return Err(Failure::new(Code::Configuration, message, next));
        }
        Ok(())
    }

    /// Until `init`, the listed nodes are the founding members.
    pub(super) fn update_founders(&mut self) -> Result<(), Failure> {
        let may_be_formed = was_initialized(self.dir())
            || !hosts::is_saved(self.dir())
            || self.nodes().any(|node| node.report.may_hold_a_ledger());
        if may_be_formed || hosts::are_same(&self.hosts.nodes, &member_hosts(&self.folder.config)) {
            return Ok(());
        }

        cluster::set_founders(self.dir(), &self.folder.config, &self.hosts.nodes)?;
        self.folder = Machines::open(self.dir(), &[])?;
        Ok(())
    }

    /// Refreshes a machine's folder, and compares the machine with it. `token` is for a new member.
    pub(super) fn update<'m>(
        &self,
        machine: &'m Machine,
        token: Option<&str>,
        rules: Rules,
    ) -> Result<Update<'m>, Failure> {
        if !self.args.any_host {
            machine.check_address()?;
        }
        let folder = self.write_folder(machine, token)?;
        let bundle = Bundle::read(&folder, self.args.program.as_deref())?;
        Update::new(machine, bundle, Rules { lacks_secrets: !self.folder.has_secrets(), ..rules })
    }

    fn write_folder(&self, machine: &Machine, token: Option<&str>) -> Result<PathBuf, Failure> {
        let host = &machine.host;
        match machine.service {
            Service::Node if token.is_none() && !self.folder.has_identity(host) => refuse(
                format!(
                    "{host} needs a token to join, which only a cluster with a leader can give"
                ),
                "see `stampede health`; to install the other machines meanwhile, name their hosts",
            ),
            Service::Node => self.folder.write(host, token),
            Service::Sealer => sealer::write(&self.folder, host, &self.hosts.nodes),
            Service::BackupHost => backup_host::write(&self.folder, host),
        }
    }

    /// Makes the program in `--program` the folder's, and refreshes the rehearsal's settings.
    pub(super) fn save_program(&self, updates: &[Update<'_>]) -> Result<(), Failure> {
        if let Some(program) = &self.args.program {
            installer::copy_program(program, self.dir())?;
            for Update { machine, .. } in updates {
                installer::set_own_program(&self.write_folder(machine, None)?, None)?;
                self.write_folder(machine, None)?;
            }
        }
        self.folder.write_rehearsal(&self.hosts)
    }

    /// Starts a new revision, which makes every other copy of the folder out of date. The folder
    /// learns it first, so that an interruption cannot make this copy look out of date.
    pub(super) fn claim(&self) -> Result<(), Failure> {
        let has_secrets = self.folder.has_secrets();
        if has_secrets {
            let add = |history: &mut History| history.revisions.insert(self.revision.clone());
            History::update(&secrets::place(self.dir()), add)?;
        }
        History::update(self.dir(), |history| {
            history.revisions.insert(self.revision.clone());
            if has_secrets {
                history.with_secrets = Some(self.revision.clone());
            }
            for machine in &self.machines {
                if let Some(hosts) = hosts_of(history, machine.service) {
                    hosts.insert(machine.host.clone());
                }
            }
        })?;
        self.machines.iter().try_for_each(|machine| machine.claim(&self.revision))
    }

    /// Returns the sealers and backup hosts that were installed, and are no longer listed.
    pub(super) fn unlisted(&self) -> Result<Vec<(String, Service)>, Failure> {
        let mut history = History::read(self.dir())?;
        history.backup_hosts.retain(|host| self.hosts.backup.as_ref() != Some(host));
        history.sealers.retain(|host| !self.hosts.sealers.contains(host));

        let sealers = history.sealers.into_iter().map(|host| (host, Service::Sealer));
        let timers = history.backup_hosts.into_iter().map(|host| (host, Service::BackupHost));
        Ok(sealers.chain(timers).filter(|(host, _)| self.is_selected(host)).collect())
    }
}

pub(super) fn hosts_of(history: &mut History, service: Service) -> Option<&mut BTreeSet<String>> {
    match service {
        Service::Node => None,
        Service::Sealer => Some(&mut history.sealers),
        Service::BackupHost => Some(&mut history.backup_hosts),
    }
}
