//! A routine run of the installer: the plan, and the order in which the machines change.

use stampede_base::exit::{Code, Failure};
use stampede_client::members::list_members;
use stampede_client::terminal::print_line;
use stampede_client::{Global, note};
use stampede_proto::admin::ListMembersResponse;

use super::bundle::Service;
use super::changes::refuse;
use super::cluster::{Cluster, until_steady};
use super::machine::{Machine, Update};
use super::nodes::Nodes;
use super::site::Site;
use super::survey::Survey;
use super::{InstallArgs, derived, members, reach, regression, retire, sealers, until_interrupted};
use crate::generate::machine::host_of;
use crate::generate::{hosts, sealer};

pub(super) async fn run(global: &Global, args: &InstallArgs) -> Result<(), Failure> {
    let mut site = Site::open(args)?;
    let (cluster, survey) =
        Cluster::find(global, &args.dir, &site.folder.config, &site.hosts.nodes).await;
    if survey.has_leader() && site.folder.has_secrets() {
        cluster.check_serial_keys(&site.folder.config).await?;
    }
    site.learn(&survey)?;
    site.inspect()?;
    site.check_secrets_are_newest()?;
    site.update_founders()?;

    let mut listing = None;
    if survey.has_leader() {
        listing = Some(list_members(&cluster.global.admins()).await?);
    }

    let mut rollout = Rollout::plan(&site, cluster, survey, listing)?;
    if rollout.node_updates().any(Update::changes_program) {
        rollout.before.check_finalized()?;
    }
    // Expired certificates keep the installer out too, and renewing them restarts nothing.
    if !rollout.only_renews() {
        rollout.check_contact(&rollout.before).await?;
    }

    rollout.show();
    if !args.confirmation.dry_run {
        rollout.confirm()?;
        let outcome = until_interrupted(rollout.carry_out()).await;
        rollout.cluster.undrain().await;
        outcome?;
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
            // The tokens are among the secrets, so without those only the machine knows its own.
            let takes_token = (is_unknown && is_member) || !site.folder.has_secrets();
            let token = machine.report.token().filter(|_| takes_token);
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

    /// Whether some running nodes get new certificates, and none is restarted.
    fn only_renews(&self) -> bool {
        let nodes = || self.node_updates().filter(|update| update.machine.is_active());
        nodes().any(Update::is_renewal) && !nodes().any(Update::needs_restart)
    }

    fn node_updates(&self) -> impl Iterator<Item = &Update<'a>> {
        self.updates.iter().filter(|update| update.machine.service == Service::Node)
    }

    /// Fails with the cause if nodes are running, but none responds.
    async fn check_contact(&self, survey: &Survey) -> Result<(), Failure> {
        let mut nodes = self.site.nodes();
        let is_running = nodes.any(|node| node.is_active() && node.report.may_hold_a_ledger());
        if is_running && !survey.has_leader() {
            self.cluster.check_contact().await?;
        }
        Ok(())
    }

    fn cuts_the_balancer_off(&self) -> bool {
        self.updates.iter().any(|update| !update.cuts().is_empty())
    }

    fn confirm(&self) -> Result<(), Failure> {
        let confirmation = &self.site.args.confirmation;
        let name = &self.site.folder.config.cluster.name;
        if self.members.removes_a_member() {
            confirmation.require(name)
        } else if self.cuts_the_balancer_off() {
            reach::confirm(confirmation, name)
        } else {
            Ok(())
        }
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

        if self.members.removes_a_member() && self.site.hosts.nodes.len() < 3 {
            note!("warning: {}", hosts::TOO_FEW);
        }
        if self.cuts_the_balancer_off() {
            note!(
                "warning: a load balancer cannot reach a changed node until it has its new \
                 configuration: see docs/operate/load-balancer.md#change-a-port"
            );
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
                "save and share {} after this run: every other copy is now out of date",
                site.dir().display()
            );
        }

        self.change_nodes().await?;

        let after = self.cluster.survey_until(|survey| self.unready(survey).is_none()).await;
        if self.only_renews() {
            self.check_contact(&after).await?;
        }
        self.check_members(&after)?;
        derived::write(site.dir(), &site.folder.config, &site.hosts, &after)?;
        self.install_others(&after).await?;
        for (host, service) in &self.unlisted {
            retire::other(site, host, *service)?;
        }

        let degraded = regression::serious_problems(&after).next();
        for problem in after.awaits_finalizing().into_iter().chain(degraded) {
            note!("warning: {}; {}", problem.description, problem.next_step);
        }

        let Some(host) = self.unready(&after) else { return Ok(()) };
        let message = format!("the node of {host} has the folder's files, but does not serve");
        if site.args.hosts.is_empty() {
            return Err(Failure::new(Code::Unhealthy, message, "see `stampede health --wait`"));
        }
        // The node may be waiting for one of the hosts that were not named.
        note!("warning: {message}");
        Ok(())
    }

    /// Nodes that are down or new go first, so that the cluster can then spare the others. The
    /// leader goes last, so that leadership moves once.
    async fn change_nodes(&mut self) -> Result<(), Failure> {
        let site = self.site;
        let mut updates: Vec<_> = self.updates.iter().filter(|it| it.is_needed()).collect();
        updates.retain(|update| update.machine.service == Service::Node);
        updates.sort_by_key(|it| (it.machine.is_active(), self.before.leads(&it.machine.host)));
        let (serving, others): (Vec<_>, Vec<_>) =
            updates.into_iter().partition(|it| self.before.serves(&it.machine.host));

        let nodes = Nodes { site, cluster: &self.cluster, before: &self.before };
        for update in &others {
            nodes.install(update).await?;
            update.finish();
        }

        for change in &self.members.changes {
            let new_id = change.carry_out(&self.cluster, site.args.wait).await?;
            let left = change.leaving().map(|old| host_of(&old.peer_address));
            if let Some(host) = left.filter(|host| !site.hosts.nodes.contains(host)) {
                retire::node(site, &host);
            }
            change.until_serving(&self.cluster, new_id, site.args.wait).await?;
        }
        if !self.members.changes.is_empty() {
            self.cluster.keep_only(&site.hosts.nodes);
        }

        let nodes = Nodes { site, cluster: &self.cluster, before: &self.before };
        if serving.is_empty() {
            nodes.check_started(&others).await
        } else {
            nodes.install_or_undo(&serving).await
        }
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
            it.machine.service != Service::Sealer || sealers::is_ready(it.machine, port)
        });

        for update in others {
            let machine = update.machine;
            let is_sealer = machine.service == Service::Sealer;
            let works = async || {
                let is_ready = !nodes.sells() || sealers::is_ready(machine, port);
                is_ready && !sealers::refuses_its_files(machine, port)
            };
            update.install(wait, async || !is_sealer || until_steady(wait, &works).await).await?;
            update.finish();
        }
        Ok(())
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
