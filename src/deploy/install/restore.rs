//! `install --restore`: the machines of a new cluster, of which one gets the old cluster's ledger.
//!
//! The ledger comes from the backups, or from the data of surviving nodes. Every node's machine
//! passes its checks before the restore writes its restore record to the old target. A recovery
//! works on copies, and the survivors' own data is set aside only once it has succeeded.

use std::time::Duration;

use stampede_base::exit::{Code, Failure};
use stampede_client::terminal::print_line;
use stampede_client::{Global, note};

use super::changes::{Rules, refuse};
use super::cluster::Cluster;
use super::machine::{Machine, Update};
use super::remote::Settings;
use super::site::Site;
use super::{InstallArgs, until_interrupted};
use crate::generate::folder::{IDENTITY, SHARED, read};
use crate::generate::history::checksum;
use crate::generate::machine::{member_hosts, parse_machine};
use crate::generate::restore::BEFORE_RESTORE;
use crate::generate::{cannot_write, hosts, secrets};

/// The words after `--restore`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Source {
    target: Option<String>,
    pub(super) survivors: Vec<String>,
    confirm: Option<String>,
    /// The options for `backup restore` or `recover apply`.
    options: Vec<String>,
}

impl Source {
    pub(super) fn parse(words: &[String]) -> Result<Self, Failure> {
        let usage = |message: String| {
            Failure::new(Code::Usage, message, "see docs/operate/lost-everything.md")
        };
        let mut words = words.iter().cloned().peekable();
        let mut source =
            Self { target: words.next_if(|word| !word.starts_with('-')), ..Self::default() };

        while let Some(word) = words.next() {
            let (flag, attached) = word.split_once('=').unzip();
            let flag = flag.unwrap_or(&word);
            let mut value = || {
                let value = attached.map(str::to_owned).or_else(|| words.next());
                value.ok_or_else(|| usage(format!("{flag} needs a value")))
            };
            match flag {
                "--survivor" => {
                    for host in value()?.split(',').map(parse_machine) {
                        source
                            .survivors
                            .push(host.map_err(|it| usage(format!("a survivor {it}")))?);
                    }
                }
                "--confirm" => source.confirm = Some(value()?),
                "--rehearsal" | "--dry-run" => {
                    let message = "a rehearsal is not installed on the cluster's machines";
                    let next = "see docs/operate/backup.md#rehearse-a-restore";
                    return Err(Failure::new(Code::Usage, message, next));
                }
                "--replace" | "--any-host" | "--wait" | "--program" => {
                    return Err(usage(format!("{flag} must come before --restore")));
                }
                _ => source.options.push(word),
            }
        }

        if source.target.is_none() && source.survivors.is_empty() {
            return Err(usage("--restore needs the old backup target, or a --survivor".to_owned()));
        }
        Ok(source)
    }
}

pub(super) async fn run(global: &Global, args: &InstallArgs) -> Result<(), Failure> {
    let source = Source::parse(&args.restore)?;
    let pending = args.dir.join(BEFORE_RESTORE);
    secrets::require(&args.dir, "a restore")?;
    let mut site = Site::open(args)?;
    if !pending.exists() || !hosts::are_same(&site.hosts.nodes, &member_hosts(&site.folder.config))
    {
        return refuse(
            "this folder is not prepared for a restore on these hosts, or its restore is done",
            "see docs/operate/lost-everything.md",
        );
    }
    site.hosts.check_survivors(&source.survivors)?;

    let (_, survey) =
        Cluster::find(global, &args.dir, &site.folder.config, &site.hosts.nodes).await;
    if survey.has_ready_node() {
        return refuse(
            "the cluster is selling, so it needs no restore",
            "see docs/operate/lost-everything.md#call-off-a-restore",
        );
    }
    site.inspect()?;

    let rules = Rules { is_restore: true, ..args.rules() };
    let nodes = site.nodes().map(|node| site.update(node, None, rules));
    let mut updates = nodes.collect::<Result<Vec<_>, _>>()?;
    updates.sort_by_key(|update| !source.survivors.contains(&update.machine.host));
    let identity = site.folder.place.join(IDENTITY);
    if identity.exists() {
        updates[0].bundle.files.insert(IDENTITY.to_owned(), read(&identity)?);
    }

    let restore = Restore { source: &source, settings: &site.settings, wait: args.wait };
    until_interrupted(async { restore.install_all(&site, &updates) }).await?;
    std::fs::remove_file(&pending).map_err(|error| cannot_write(&pending, &error))?;
    print_line("the ledger is restored, and all nodes are running");
    Ok(())
}

pub(super) struct Restore<'a> {
    pub(super) source: &'a Source,
    pub(super) settings: &'a Settings,
    pub(super) wait: Duration,
}

impl Restore<'_> {
    /// The first machine gets the ledger.
    fn install_all(&self, site: &Site<'_>, updates: &[Update<'_>]) -> Result<(), Failure> {
        let (first, others) = updates.split_first().expect("a cluster has a node");
        let is_recovered = first.machine.report.has_line("recovery", &self.description());
        let has_ledger = is_recovered || self.is_done(first.machine);
        let unrestored = if has_ledger { others } else { updates };
        unrestored.iter().try_for_each(|update| self.check_data(update.machine))?;
        updates.iter().try_for_each(Update::prepare)?;

        let machines = updates.iter().map(|update| update.machine);
        let survivors: Vec<_> =
            machines.filter(|it| self.source.survivors.contains(&it.host)).collect();
        survivors.iter().try_for_each(|machine| machine.remote.step(&["retire"]))?;
        if !has_ledger && !survivors.is_empty() {
            let confirm = self.source.confirm.as_ref().or(site.args.confirmation.confirm.as_ref());
            self.recover(first, &survivors, confirm)?;
        }

        site.save_program(updates)?;
        site.claim()?;
        for machine in survivors.iter().filter(|machine| self.holds_old_data(machine)) {
            // A later recovery from the same data must know which serials this one may sell.
            let records = first.machine.remote.report(&["records", &machine.host])?;
            if !records.passed("records") {
                return refuse(
                    format!("the recovery's record is unreadable: {}", records.output("records")),
                    format!("check the disk of {}, and repeat this command", first.machine.host),
                );
            }
            machine.remote.step(&["set_aside", records.output("records")])?;
        }
        self.install_first(first)?;
        others.iter().try_for_each(|update| self.install_empty(update.machine))
    }

    /// Identifies this restore, so that a repeat recognises its result.
    fn description(&self) -> String {
        let Source { target, survivors, options, .. } = self.source;
        checksum(format!("{target:?} {survivors:?} {options:?} {}", self.settings.backup_target))
    }

    pub(super) fn is_done(&self, Machine { report, .. }: &Machine) -> bool {
        let record = format!("{} {}", self.description(), report.output("identity"));
        report.has_node() && report.text("last-restore") == Some(&record)
    }

    /// Whether this is a survivor whose old data is still in its data directory.
    fn holds_old_data(&self, machine: &Machine) -> bool {
        self.source.survivors.contains(&machine.host)
            && !machine.report.has_line("recovery", "emptied")
    }

    /// An old member must never start with the new target. Only the old target has the restore
    /// record that would halt it.
    pub(super) fn check_data(&self, machine: &Machine) -> Result<(), Failure> {
        let Machine { host, report, .. } = machine;
        let data = report.output("data_dir");
        let is_set_aside = report.has_line("recovery", "old");

        if self.holds_old_data(machine) {
            if report.has_node() || is_set_aside {
                return Ok(());
            }
            return refuse(
                format!("the survivor {host} has no node in {data}"),
                "mount its disk there, or check the name",
            );
        }
        if is_set_aside && !self.source.survivors.contains(host) {
            return refuse(
                format!("an earlier run has set aside the data of {host}"),
                format!("add --survivor {host}"),
            );
        }
        if !report.may_hold_a_ledger() {
            return Ok(());
        }

        let has_new_target = report
            .text(SHARED)
            .is_some_and(|shared| shared.contains(&format!("{:?}", self.settings.backup_target)));
        let next = if has_new_target {
            "if an earlier run of this restore wrote it, repeat that run's options, or stop the node \
             and move the directory away".to_owned()
        } else {
            format!(
                "that data may be newer than the backups: to recover from it, add --survivor {host}"
            )
        };
        refuse(
            format!("{data} on {host} may hold a cluster's data, which a restore never replaces"),
            next,
        )
    }

    /// Recovers from copies of the stopped survivors' data. The recovery shows its cost, and asks.
    /// If it is declined or refused, the survivors run again.
    fn recover(
        &self,
        first: &Update<'_>,
        survivors: &[&Machine],
        confirm: Option<&String>,
    ) -> Result<(), Failure> {
        let Machine { host, remote, report, .. } = first.machine;
        let copies =
            format!("{}.{}/copies", report.output("data_dir"), self.settings.recovery_suffix());
        let mut arguments = Vec::new();
        for machine in survivors {
            machine.remote.step(&["pack"])?;
            if machine.host != *host {
                remote.fetch(&machine.remote, "survivor.tar", "survivor.tar")?;
            }
            remote.step(&["unpack", &machine.host])?;
            arguments.push(format!("--from={copies}/{}", machine.host));
        }
        arguments.extend(self.source.target.iter().map(|target| format!("--target={target}")));
        arguments.extend(confirm.map(|name| format!("--confirm={name}")));

        let recovered = self.run_step(first, "recover", &arguments);
        if recovered.as_ref().is_err_and(|failure| failure.code == Code::RefusedForSafety) {
            let were_running =
                survivors.iter().filter(|it| it.is_active() && self.holds_old_data(it));
            were_running.copied().try_for_each(|machine| self.start(machine))?;
        }
        recovered
    }

    fn run_step(&self, update: &Update<'_>, step: &str, sources: &[String]) -> Result<(), Failure> {
        let description = self.description();
        let mut command = vec![step, &description];
        command.extend(sources.iter().chain(&self.source.options).map(String::as_str));
        if update.bundle.files.contains_key(IDENTITY) {
            command.extend(["--identity", IDENTITY]);
        }
        update.machine.remote.step(&command)
    }

    /// Installs the machine that gets the ledger.
    pub(super) fn install_first(&self, update: &Update<'_>) -> Result<(), Failure> {
        let machine = update.machine;
        if self.is_done(machine) {
            note!("an earlier run has restored the ledger");
            machine.remote.step(&["place", "first"])?;
        } else if self.source.survivors.is_empty() {
            self.clear(machine)?;
            self.run_step(update, "restore", self.source.target.as_slice())?;
        } else {
            machine.remote.step(&["place", "first"])?;
            machine.remote.step(&["adopt", &self.description()])?;
        }
        self.start(machine)
    }

    /// Installs a machine that will copy the ledger from the first one.
    pub(super) fn install_empty(&self, machine: &Machine) -> Result<(), Failure> {
        self.clear(machine)?;
        self.start(machine)
    }

    /// Leaves the node stopped, with the new files and without data.
    fn clear(&self, machine: &Machine) -> Result<(), Failure> {
        let Machine { remote, report, .. } = machine;
        remote.step(&["retire"])?;
        let has_files = report.has_node() || report.has_line("data", "JOINER");
        if has_files && !self.holds_old_data(machine) {
            remote.step(&["clear_unused"])?;
        }
        remote.step(&["place", "first"])
    }

    fn start(&self, machine: &Machine) -> Result<(), Failure> {
        machine.remote.step(&["start", "restart", &self.wait.as_secs().max(1).to_string()])?;
        machine.remote.step(&["keep"])?;
        print_line(&format!("{machine} is running"));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Source, Failure> {
        Source::parse(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn each_option_goes_to_the_command_that_takes_it() {
        let source =
            parse("s3://b/x --survivor A --floor C=2 --hold --survivor=b --confirm prod").unwrap();
        assert_eq!(source.target.as_deref(), Some("s3://b/x"));
        assert_eq!(source.survivors, ["a", "b"]);
        assert_eq!(source.confirm.as_deref(), Some("prod"));
        assert_eq!(source.options, ["--floor", "C=2", "--hold"]);
        assert_eq!(parse("--survivor a").unwrap().target, None);

        for line in
            ["--hold", "/old --survivor", "/old --rehearsal", "/old --dry-run", "/old --replace"]
        {
            assert_eq!(parse(line).unwrap_err().code, Code::Usage, "{line}");
        }
    }
}
