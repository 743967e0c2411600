//! Changes to the nodes of a cluster that keeps selling, and the undoing of those that harm it.
//!
//! Some harm shows only once the leader has changed, and the leader goes last. So every node keeps
//! its previous files until the cluster has been judged as a whole.

use std::time::Duration;

use stampede_backup::limits::LEASE_POLL_MAX;
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_client::terminal::print_line;
use stampede_health::backups;
use tokio::time::sleep;

use super::cluster::Cluster;
use super::machine::Update;
use super::regression;
use super::site::Site;
use super::survey::{Restart, Survey};
use crate::limits::{INSTALL_RECOVERY_TIME, INSTALL_WATCH_MARGIN};

pub(super) struct Nodes<'a> {
    pub(super) site: &'a Site<'a>,
    pub(super) cluster: &'a Cluster,
    /// The nodes before the first change.
    pub(super) before: &'a Survey,
}

impl Nodes<'_> {
    /// Changes one node, and waits until it serves.
    pub(super) async fn install(&self, update: &Update<'_>) -> Result<(), Failure> {
        let host = &update.machine.host;
        let wait = self.site.args.wait;
        let must_serve = self.make_way_for(update).await?;

        let serves = async || !must_serve || self.cluster.until_serving(host, wait).await;
        update.install(wait, serves).await?;
        self.cluster.forget_drain();
        Ok(())
    }

    /// Changes the nodes in their order. If the cluster becomes less healthy, it undoes them all.
    pub(super) async fn install_or_undo(&self, updates: &[&Update<'_>]) -> Result<(), Failure> {
        let mut outcome = Ok(());
        let mut changed = Vec::new();
        for update in updates {
            outcome = self.install(update).await;
            if outcome.is_err() {
                break;
            }
            changed.push(*update);

            if let Some(harm) = self.find_harm(updates, changed.len()).await {
                outcome = Err(self.undo_all(&changed, &harm).await);
                break;
            }
        }

        changed.iter().for_each(|update| update.finish());
        outcome
    }

    /// Fails if nodes that were new or down have made the cluster less healthy. They had no working
    /// files, so nothing is undone.
    pub(super) async fn check_started(&self, updates: &[&Update<'_>]) -> Result<(), Failure> {
        if updates.is_empty() || !self.before.has_leader() {
            return Ok(());
        }
        let Some(harm) = self.find_harm(updates, updates.len()).await else { return Ok(()) };

        let message =
            format!("the cluster is less healthy with the nodes that were started: {harm}");
        Err(Failure::new(Code::Degraded, message, "see `stampede health`, and correct the cause"))
    }

    /// Drains the node if it must restart. Returns whether it can be expected to serve afterwards.
    async fn make_way_for(&self, update: &Update<'_>) -> Result<bool, Failure> {
        let host = &update.machine.host;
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
        let has_leader = survey.has_leader() || self.before.has_leader();
        Ok(has_leader || matches!(restart, Restart::AfterDrain(_)))
    }

    /// Describes the lasting harm of the first `done` updates, if there is any.
    async fn find_harm(&self, updates: &[&Update<'_>], done: usize) -> Option<String> {
        if self.site.args.allow_degraded {
            return None;
        }
        let is_last = done == updates.len();
        let is_complete = is_last && self.site.args.hosts.is_empty();

        let mut excused = Vec::new();
        // Nodes report problems for as long as they differ in these settings.
        if !is_complete && updates.iter().any(|update| update.moves_backups()) {
            excused.extend(backups::CAUSES);
        }

        // The first node shows most mistakes while the others still work.
        if (done == 1 || is_last) && updates[done - 1].needs_restart() {
            sleep(self.time_to_notice_harm()).await;
        }

        let listed = &self.site.hosts.nodes;
        let harm = |after: &Survey| regression::find(self.before, after, listed, &excused);
        let within = INSTALL_RECOVERY_TIME.min(self.site.args.wait);
        harm(&self.cluster.survey_within(within, |after| harm(after).is_none()).await)
    }

    /// The time within which every node tries a write to the backup target.
    fn time_to_notice_harm(&self) -> Duration {
        let backup = &self.site.folder.config.backup;
        if backup.target.is_empty() {
            return Duration::ZERO;
        }

        let interval = Some(backup.archive_interval).filter(|interval| !interval.is_zero());
        interval.unwrap_or(LEASE_POLL_MAX).min(LEASE_POLL_MAX) + INSTALL_WATCH_MARGIN
    }

    /// Undoes the changes, the latest first, and returns the failure of the run.
    async fn undo_all(&self, changed: &[&Update<'_>], harm: &str) -> Failure {
        let mut message = format!("the cluster is less healthy after the change: {harm}");
        note!("{message}");

        for update in changed.iter().rev().filter(|update| update.can_be_undone()) {
            if let Err(cause) = self.undo(update).await {
                message += &format!("; undoing it stopped at {}: {cause}", update.machine);
                let next = "see `stampede health`; then take the edit back, and run the installer";
                return Failure::new(Code::Failed, message, next);
            }
        }

        message += "; the previous files are back on the serving nodes that this run changed";
        let next = "correct the cause and run the installer again; if the change is not to blame, \
                    add --allow-degraded";
        Failure::new(Code::Failed, message, next)
    }

    async fn undo(&self, update: &Update<'_>) -> Result<(), String> {
        let host = &update.machine.host;
        let wait = self.site.args.wait;
        self.make_way_for(update).await.map_err(|failure| failure.message)?;

        update.undo(wait, async || self.cluster.until_serving(host, wait).await).await?;
        self.cluster.forget_drain();
        print_line(&format!("{} runs with its previous files", update.machine));
        Ok(())
    }
}
