//! The steps of `docs/operate/after-a-restore.md`, and no others, taken under load.
//!
//! The output of each command is kept in `recovery.txt`, and V24 checks its exit code.

use std::fs::File;
use std::io::Write;
use std::process::Output;

use anyhow::Context;
use stampede_chaos_cluster::MemberCommands;
use stampede_chaos_history::restore::{RecoveryStep, RestoreFacts};
use stampede_chaos_traffic::restore;

use super::Rehearsal;

struct Operator<'a> {
    commands: &'a MemberCommands,
    transcript: File,
    steps: &'a mut Vec<RecoveryStep>,
}

impl Rehearsal<'_> {
    pub(super) async fn take_steps(
        &self,
        kept_through: u64,
        RestoreFacts { steps, resumed_ns, .. }: &mut RestoreFacts,
    ) -> anyhow::Result<()> {
        let workload = self.workload;
        let root = self.folder.root().canonicalize()?;
        let commands = self
            .cluster
            .member_commands()
            .context("a disaster needs nodes that the tool started")?;
        let transcript =
            File::create(root.join("recovery.txt")).context("creating recovery.txt")?;
        let mut operator = Operator { commands, transcript, steps };

        if let Some(portals) = self.portals {
            portals.enable_endpoints().await.context("enabling the portals' endpoints")?;
        }
        self.open_successors().await?;
        restore::verify_lost_serials(workload, kept_through).await?;
        operator.recover(&["status"]).await?;
        restore::redeem_receipts(workload, kept_through, self.seed).await?;
        restore::redeem_file_receipts(workload).await?;
        let payouts = root.join("payouts.csv");
        // `recover finish` needs the client ports: for each row about a payout link, it reads the
        // payment there.
        let servers: Vec<_> = self.cluster.addresses().iter().map(|it| it.client.clone()).collect();
        let servers = format!("--server={}", servers.join(","));
        if self.disaster.hold {
            if restore::write_payouts(workload, &payouts)? {
                operator.record_payouts_during_hold(&servers).await?;
            }
            operator.recover(&["resume"]).await?;
            *resumed_ns = Some(self.recorder().now_ns());
        }
        restore::catch_up(workload, kept_through, self.seed).await?;
        // The sealers start only after the recovery receipts are redeemed. If a lost upload were
        // repeated before that, it would get a different code.
        self.cluster.launch_sealers().await.context("starting the sealers")?;

        let statement = self.folder.statement();
        let recorded_by_command = restore::write_statement(workload, &statement, self.epoch_ms)?;
        let output =
            commands.reconcile(&statement.canonicalize()?, &self.cluster.addresses()).await?;
        drop(recorded_by_command);
        operator.note(RecoveryStep::RECONCILE.to_owned(), &output)?;
        restore::repeat_reversals(workload).await?;

        if let Some(refunds) = &self.scenario.refunds {
            restore::await_payout_results(workload, refunds.stall_max.get()).await?;
        }
        let has_payouts = restore::write_payouts(workload, &payouts)?;
        let payouts = if has_payouts { "--payouts=payouts.csv" } else { "--no-payouts" };
        // `--refund-waiting` is needed, because the traffic includes payments for orders that are
        // never placed.
        operator.recover(&["finish", payouts, "--refund-waiting", &servers]).await?;
        let status = operator.recover(&["status"]).await?;
        std::fs::write(self.folder.recovery_status(), status)
            .context("writing the recovery's status")?;
        restore::close_recovery(workload, kept_through).await
    }

    async fn open_successors(&self) -> anyhow::Result<()> {
        let traffic = &self.scenario.traffic;
        for retired in &traffic.series {
            if let Some(code) = self.disaster.successors.get(&retired.code) {
                restore::open_successor(self.workload, retired, code, traffic.payment_window)
                    .await?;
            }
        }
        Ok(())
    }
}

impl Operator<'_> {
    /// Returns the command's standard output.
    async fn recover(&mut self, arguments: &[&str]) -> anyhow::Result<Vec<u8>> {
        let output = self.commands.recover(arguments).await?;
        self.note(format!("recover {}", arguments[0]), &output)?;
        Ok(output.stdout)
    }

    /// Records the payouts without ending the recovery.
    async fn record_payouts_during_hold(&mut self, servers: &str) -> anyhow::Result<()> {
        let arguments = ["finish", "--payouts=payouts.csv", "--keep-open", servers];
        let output = self.commands.recover(&arguments).await?;
        self.note("recover finish --keep-open".to_owned(), &output)
    }

    fn note(
        &mut self,
        command: String,
        Output { status, stdout, stderr }: &Output,
    ) -> anyhow::Result<()> {
        let printed = [stdout, stderr].map(|bytes| String::from_utf8_lossy(bytes)).concat();
        let written = writeln!(self.transcript, "$ stampede {command}\n{printed}{status}\n");
        self.steps.push(RecoveryStep { command, exit: status.code() });
        written.context("writing recovery.txt")
    }
}
