//! A routine run of the installer: the plan, and the order in which the machines change.

use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::ListMembersResponse;

use super::bundle::Service;
use super::changes::refuse;
use super::cluster::{Cluster, until_steady};
use super::machine::{Machine, Update};
use super::remote::Remote;
use super::site::{Site, hosts_of};
use super::survey::{Restart, Survey};
use super::{InstallArgs, derived, members, until_interrupted};
use crate::Global;
use crate::cluster::member;
use crate::generate::history::History;
use crate::generate::{hosts, sealer};
use crate::output::{note, print_line};

pub(super) async fn run(global: &Global, args: &InstallArgs) -> Result<(), Failure> {
    let mut site = Site::open(args)?;
    let (cluster, survey) =
        Cluster::find(global, &args.dir, &site.folder.config, &site.hosts.nodes).await;
    if survey.has_leader() {
        cluster.check_serial_keys(&site.folder.config).await?;
    }
    site.learn(&survey)?;
    site.inspect()?;
    site.update_founders()?;

    let mut listing = None;
    if survey.has_leader() {
        listing = Some(member::list(&cluster.global.admins()).await?);
    } else if site.nodes().any(|node| node.is_active() && node.report.may_hold_a_ledger()) {
        cluster.check_contact().await?;
    }

    let mut rollout = Rollout::plan(&site, cluster, survey, listing)?;
    rollout.show();
    if !args.confirmation.dry_run {
        if rollout.members.removes_a_member() {
            args.confirmation.require(&site.folder.config.cluster.name)?;
        }
        until_interrupted(rollout.carry_out()).await?;
    }
    site.deferred.clone().map_or(Ok(()), Err)
}

struct Rollout<'a> {
    site: &'a Site<'a>,
    cluster: Cluster,
    /// The nodes before the first change.
    before: Survey,
    /// The leader's list of the members, if there is a leader.
    listing: Option<ListMembersResponse>,
    members: members::Plan,
    updates: Vec<Update<'a>>,
    unlisted: Vec<(String, Service)>,
}

impl<'a> Rollout<'a> {
    fn plan(
        site: &'a Site<'a>,
        cluster: Cluster,
        before: Survey,
        listing: Option<ListMembersResponse>,
    ) -> Result<Self, Failure> {
        let members = match &listing {
            Some(listing) => plan_members(site, listing)?,
            None => members::Plan::default(),
        };

        let mut updates = Vec::new();
        for machine in site.machines.iter().filter(|machine| site.is_selected(&machine.host)) {
            if machine.service == Service::Node && members.joining.contains(&machine.host) {
                check_unused(machine)?;
                continue;
            }
            // A member may have joined by hand, or from a copy of the folder that is lost.
            let is_unknown = site.args.replace || !site.folder.has_identity(&machine.host);
            let is_member = before.node(&machine.host).is_some_and(|node| node.status.hears_leader);
            let token = machine.report.token().filter(|_| is_unknown && is_member);
            updates.push(site.update(machine, token, site.args.rules())?);
        }

        Ok(Self { site, cluster, before, listing, members, updates, unlisted: site.unlisted()? })
    }

    fn is_empty(&self) -> bool {
        self.members.joining.is_empty()
            && self.members.changes.is_empty()
            && self.unlisted.is_empty()
            && !self.updates.iter().any(Update::is_needed)
    }

    fn show(&self) {
        for host in &self.members.joining {
            print_line(&format!("install the node of {host}, which has no data"));
        }
        for change in &self.members.changes {
            print_line(&change.describe());
        }
        self.updates.iter().for_each(Update::show);
        for (host, service) in &self.unlisted {
            print_line(&format!("stop the {service} of {host}"));
        }
        if self.is_empty() && self.site.deferred.is_none() {
            print_line("nothing to change");
        }
    }

    async fn carry_out(&mut self) -> Result<(), Failure> {
        let site = self.site;
        self.add_new_members().await?;
        self.updates.iter().filter(|update| update.is_needed()).try_for_each(Update::prepare)?;
        site.save_program(&self.updates)?;
        if !self.is_empty() {
            site.claim()?;
            note!(
                "save {} after this run: every other copy is now out of date",
                site.dir().display()
            );
        }

        // Nodes that are down or new go first, so that the cluster can then spare the others. The
        // leader goes last, so that leadership moves once.
        let mut nodes: Vec<_> =
            self.updates.iter().filter(|it| it.machine.service == Service::Node).collect();
        nodes.sort_by_key(|it| (it.machine.is_active(), self.before.leads(&it.machine.host)));
        let (serving, others): (Vec<_>, Vec<_>) =
            nodes.into_iter().partition(|it| self.before.serves(&it.machine.host));
        for update in others {
            self.install_node(update).await?;
        }

        for change in &self.members.changes {
            change.carry_out(&self.cluster, site.args.wait).await?;
        }
        if !self.members.changes.is_empty() {
            self.cluster.keep_only(&site.hosts.nodes);
        }
        for update in serving {
            self.install_node(update).await?;
        }

        let after = self.cluster.survey_until(|survey| self.unready(survey).is_none()).await;
        self.check_members(&after)?;
        derived::write(site.dir(), &site.folder.config, &site.hosts, &after)?;
        self.install_others(&after).await?;
        self.unlisted.iter().try_for_each(|(host, service)| self.retire(host, *service))?;

        let Some(host) = self.unready(&after) else { return Ok(()) };
        let message = format!("the node of {host} has the folder's files, but does not serve");
        if site.args.hosts.is_empty() {
            return Err(Failure::new(Code::Unhealthy, message, "see `stampede health --wait`"));
        }
        // The node may be waiting for one of the hosts that were not named.
        note!("warning: {message}");
        Ok(())
    }

    /// Returns a selected host whose node does not serve, although the cluster has been formed.
    fn unready(&self, survey: &Survey) -> Option<&String> {
        let is_formed = !survey.members().is_empty() || !self.before.members().is_empty();
        let mut selected = self.site.hosts.nodes.iter().filter(|host| self.site.is_selected(host));
        selected.find(|host| is_formed && !survey.serves(host))
    }

    async fn add_new_members(&mut self) -> Result<(), Failure> {
        let Some(listing) = &self.listing else { return Ok(()) };
        let site = self.site;
        for machine in site.nodes().filter(|node| self.members.joining.contains(&node.host)) {
            let saved = site.folder.token(&machine.host);
            let token = members::usable_token(&self.cluster, listing, saved).await?;
            self.updates.push(site.update(machine, Some(&token), site.args.rules())?);
        }
        Ok(())
    }

    async fn install_node(&self, update: &Update<'_>) -> Result<(), Failure> {
        if !update.is_needed() {
            return Ok(());
        }
        let host = &update.machine.host;
        let wait = self.site.args.wait;
        let survey = self.cluster.survey().await;

        let is_running = update.machine.is_active() || survey.node(host).is_some();
        let mut restart = Restart::Spare;
        if update.needs_restart() && is_running {
            restart = self.cluster.restart(host).await?;
        }
        match restart {
            Restart::AfterDrain(id) => self.cluster.drain(id).await?,
            Restart::WithPause => note!("warning: with fewer than three voters, sales now pause"),
            Restart::Spare | Restart::Unready => {}
        }

        // Without a leader, no node can serve until enough of them have been installed.
        let must_serve = survey.has_leader()
            || self.before.has_leader()
            || matches!(restart, Restart::AfterDrain(_));
        let serves = async || !must_serve || self.cluster.until_serving(host, wait).await;
        let installed = update.install(wait, serves).await;

        if let (Err(_), Restart::AfterDrain(id)) = (&installed, restart) {
            self.cluster.undrain(id).await;
        }
        installed
    }

    /// Fails if the run has left the members different from the list, as it does without a leader.
    fn check_members(&self, after: &Survey) -> Result<(), Failure> {
        if after.members().is_empty() {
            return Ok(());
        }
        let listed = &self.site.hosts.nodes;
        let all_vote = after.members().iter().all(|member| member.voter);
        if all_vote && hosts::are_same(&after.member_hosts(), listed) {
            return Ok(());
        }
        let message = "the cluster's voters differ from the nodes in hosts.toml";
        if self.site.args.hosts.is_empty() {
            let next = "run the installer again once `stampede health` shows a leader";
            return Err(Failure::new(Code::Failed, message, next));
        }
        note!("{message}; to change the voters, run the installer without naming a host");
        Ok(())
    }

    /// Installs the sealers and the backup host. A sealer that is not ready goes first.
    async fn install_others(&self, nodes: &Survey) -> Result<(), Failure> {
        let wait = self.site.args.wait;
        let port = sealer::metrics_port(self.site.dir());
        let mut others: Vec<_> = self.updates.iter().filter(|update| update.is_needed()).collect();
        others.retain(|update| update.machine.service != Service::Node);
        others.sort_by_cached_key(|it| {
            it.machine.service != Service::Sealer || is_sealer_ready(it.machine, port)
        });

        for update in others {
            let must_serve = update.machine.service == Service::Sealer && nodes.sells();
            let is_ready = async || is_sealer_ready(update.machine, port);
            update
                .install(wait, async || !must_serve || until_steady(wait, &is_ready).await)
                .await?;
        }
        Ok(())
    }

    /// Stops a service that is no longer listed. Only the operator knows if its machine is gone.
    fn retire(&self, host: &str, service: Service) -> Result<(), Failure> {
        let name = &self.site.folder.config.cluster.name;
        match Remote::open(Some(host), service, &self.site.settings) {
            Ok(remote) => {
                remote.step(&["retire"])?;
                print_line(&format!("the {service} of {host} is stopped"));
            }
            Err(failure) if self.site.args.confirmation.confirm.as_ref() != Some(name) => {
                let message = format!("cannot stop the {service} of {host}: {}", failure.message);
                let next = format!(
                    "run the installer again; if that machine is gone, add --confirm {name}"
                );
                return Err(Failure::new(failure.code, message, next));
            }
            Err(_) => {
                note!("warning: if {host} returns, disable the unit {} there", service.unit())
            }
        }
        note!("{host} still has secrets in {}", service.etc());
        History::update(self.site.dir(), |history| {
            hosts_of(history, service).map(|all| all.remove(host))
        })
    }
}

/// A run for named hosts installs those, and leaves the voters as they are.
fn plan_members(site: &Site<'_>, listing: &ListMembersResponse) -> Result<members::Plan, Failure> {
    let empty = site.nodes().filter(|node| !node.report.has_node());
    let empty: Vec<_> = empty.map(|node| node.host.clone()).collect();
    let mut plan = members::Plan::new(&site.hosts.nodes, &empty, &listing.members);

    if site.args.hosts.is_empty() {
        members::Plan::check(&site.hosts.nodes, &listing.members)?;
    } else {
        plan.joining.retain(|host| site.is_selected(host));
        plan.changes.clear();
    }
    Ok(plan)
}

fn check_unused(Machine { host, report, .. }: &Machine) -> Result<(), Failure> {
    if !report.has_node() {
        return Ok(());
    }
    refuse(
        format!(
            "{host} is not a member, and {} holds the data of another member",
            report.output("data_dir")
        ),
        "take it out of hosts.toml; to add it as a new member, stop its node and move that directory away",
    )
}

/// Asks on the sealer's own machine, because a firewall should guard the metrics port.
fn is_sealer_ready(machine: &Machine, port: u16) -> bool {
    let request = format!(
        r#"timeout 5 bash -c 'exec 3<>/dev/tcp/localhost/{port} &&
           printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && head -n 1 <&3' 2>/dev/null"#
    );
    machine.remote.as_user(&request).is_ok_and(|status| status.contains(" 200"))
}
