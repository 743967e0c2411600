//! A handle to one node: its addresses, its process state, and the operations that faults apply to
//! it.
//!
//! [`Control`] decides how the process is started, killed and paused: as a child of the tool
//! (`local`), or through the operator's commands (`commands`). An operation that returns a `bool`
//! returns `false` if the node is not running, as when it has just exited by itself. An error
//! always means that the tool itself failed.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use nix::sys::signal::Signal;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_client::{NodeAddress, Renewing, channel};
use stampede_chaos_history::{Footprint, Recorder};
use stampede_chaos_host::disk::Disk;
use stampede_chaos_host::resources::{ControlGroup, descriptors, footprint};
use stampede_chaos_proto::admin::member_service_client::MemberServiceClient;
use stampede_chaos_proto::admin::{
    GetStatusRequest, GetStatusResponse, ListMembersRequest, ListMembersResponse,
    TriggerSnapshotRequest,
};
use stampede_chaos_proto::drill::{ArmCrashPointRequest, SetClockRequest};
use stampede_chaos_proto::v1::VerifySerialRequest;
use stampede_chaos_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_chaos_scenario::CrashPoint;
use stampede_chaos_util::slowdown::{Deadline, timeout};
use tonic::{Code, Status};

use super::commands::Commands;
use super::local::{self, LocalProcess};
use super::process_state::{Exit, ProcessState};
use super::{AdminApi, DrillClient, admin_client, config, drill_client, fetch_status};
use crate::limits;

/// The environment variable that arms a crash point at start-up.
const CRASH_POINT: &str = "STAMPEDE_CRASH_POINT";

/// A node's clock, relative to the machine's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clock {
    pub ahead_ms: i64,
    /// Drift, in parts per million of elapsed time.
    pub gain_ppm: i64,
}

impl Clock {
    pub const RIGHT: Self = Self { ahead_ms: 0, gain_ppm: 0 };
}

/// A node that should be available is not. This error blames the system under test. Any other error
/// from a fault or a heal blames the tool.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NodeUnavailable(pub String);

/// The way in which a node's process is started, killed and paused.
pub enum Control {
    Local(LocalProcess),
    Commands(Commands),
}

pub struct Node {
    address: NodeAddress,
    drill: Renewing<DrillClient>,
    control: Control,
    state: ProcessState,
    /// A task holds this lock from when it requests a status until it has recorded that status in
    /// the history.
    pub sampling: tokio::sync::Mutex<()>,
}

impl Node {
    /// Without a `recorder`, the node's starts and exits are not in the history.
    pub fn new(
        address: NodeAddress,
        control: Control,
        recorder: impl Into<Option<Recorder>>,
    ) -> Self {
        let admin = Renewing::new(&address, |address| admin_client(&address.admin, &address.door));
        let drill = Renewing::new(&address, |address| drill_client(&address.admin, &address.door));
        let state = ProcessState::new(address.node, admin, recorder.into());
        Self { address, drill, control, state, sampling: tokio::sync::Mutex::default() }
    }

    #[must_use]
    pub fn id(&self) -> u16 {
        self.address.node
    }

    /// The node's data directory.
    ///
    /// # Errors
    /// The node is external.
    pub fn data(&self) -> anyhow::Result<&Path> {
        Ok(&self.local()?.files.data)
    }

    /// The node's metrics address, or `None` for an external node.
    #[must_use]
    pub fn metrics(&self) -> Option<&str> {
        self.local().ok().map(|local| local.files.metrics.as_str())
    }

    /// The ports of the listeners whose configuration keys start with `prefix`.
    ///
    /// # Errors
    /// The node is external, or its configuration cannot be read.
    pub fn listening_ports(&self, prefix: &str) -> anyhow::Result<Vec<u16>> {
        let path = &self.local()?.files.config;
        let addresses = config::listen_addresses(path, prefix)
            .with_context(|| format!("reading the listeners in {}", path.display()))?;
        Ok(addresses.iter().map(SocketAddr::port).collect())
    }

    pub(crate) fn local(&self) -> anyhow::Result<&LocalProcess> {
        match &self.control {
            Control::Local(local) => Ok(local),
            Control::Commands(_) => bail!("node {} was not started by this tool", self.id()),
        }
    }

    pub(crate) fn commands(&self) -> Option<&Commands> {
        if let Control::Commands(commands) = &self.control { Some(commands) } else { None }
    }

    /// Whether the node is a child of the tool.
    #[must_use]
    pub fn is_local(&self) -> bool {
        matches!(self.control, Control::Local(_))
    }

    /// Whether the node's next start uses the old program of an upgrade.
    #[must_use]
    pub fn has_previous_program(&self) -> bool {
        self.local().is_ok_and(|local| local.has_previous_program.load(Ordering::Relaxed))
    }

    /// Chooses the previous or the new program for the node's next starts.
    ///
    /// # Errors
    /// The node is external.
    pub fn install_program(&self, previous: bool) -> anyhow::Result<()> {
        self.local()?.has_previous_program.store(previous, Ordering::Relaxed);
        Ok(())
    }

    #[must_use]
    pub fn address(&self) -> NodeAddress {
        self.address.clone()
    }

    /// A client of the admin port. In a live drill, its calls use the drill's ledger.
    #[must_use]
    pub fn admin_api(&self) -> AdminApi {
        self.state.admin()
    }

    pub fn state(&self) -> &ProcessState {
        &self.state
    }

    /// The id of the running process.
    pub fn pid(&self) -> Option<u32> {
        self.state.pid()
    }

    pub async fn status(&self) -> Option<GetStatusResponse> {
        fetch_status(self.admin_api()).await
    }

    /// As [`Self::status`], but it waits for a slow node.
    pub async fn status_patiently(&self) -> Option<GetStatusResponse> {
        let answer =
            timeout(ADMIN_DEADLINE, self.admin_api().get_status(GetStatusRequest {})).await;
        answer.ok()?.ok().map(tonic::Response::into_inner)
    }

    /// The membership, or `None` if the node does not report it.
    pub async fn members(&self) -> Option<ListMembersResponse> {
        let mut client = MemberServiceClient::new(channel(&self.address.admin, &self.address.door));
        let answer =
            timeout(ADMIN_DEADLINE, client.list_members(ListMembersRequest::default())).await;
        answer.ok()?.ok().map(tonic::Response::into_inner)
    }

    #[must_use]
    pub fn is_running(&self) -> bool {
        self.state.is_running()
    }

    /// Exits that the tool did not cause.
    #[must_use]
    pub fn unexpected_exits(&self) -> Vec<Exit> {
        self.state.unexpected_exits().into_iter().map(|(exit, _)| exit).collect()
    }

    pub fn unexpected_exit_reports(&self) -> Vec<String> {
        let report = |(_, how)| format!("node {} exited unexpectedly: {how}", self.id());
        self.state.unexpected_exits().into_iter().map(report).collect()
    }

    /// Describes the node's last exit, with its fatal message.
    pub fn describe(&self, exit: Exit) -> String {
        self.state.describe(exit)
    }

    /// Whether the node is down after an exit that the tool did not cause.
    #[must_use]
    pub fn ended_by_itself(&self) -> bool {
        self.state.exited_unexpectedly()
    }

    /// # Errors
    /// The node is already running, or cannot be started.
    pub async fn start(&self) -> anyhow::Result<()> {
        ensure!(!self.is_running(), "node {} is already running", self.id());
        match &self.control {
            Control::Local(local) => local.start(&self.state, &[], &[]),
            Control::Commands(commands) => commands.start(&self.state).await,
        }
    }

    /// Starts a node that may exit at once.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_expecting_exit(&self) -> anyhow::Result<()> {
        self.start_exiting(&[], &[])
    }

    /// Starts the node so that it aborts at `point`, as an expected exit.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_armed(&self, point: CrashPoint) -> anyhow::Result<()> {
        self.start_exiting(&[(CRASH_POINT, point.name())], &[])
    }

    /// Starts the node with a `section.key=value` that it must refuse by exiting.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_wrongly(&self, setting: &str) -> anyhow::Result<()> {
        self.start_exiting(&[], &["--set", setting])
    }

    fn start_exiting(
        &self,
        environment: &[(&str, &str)],
        arguments: &[&str],
    ) -> anyhow::Result<()> {
        ensure!(!self.is_running(), "node {} is already running", self.id());
        let local = self.local()?;
        local.launch_expecting_exit(local.command(), &self.state, environment, arguments)
    }

    /// # Errors
    /// The node exited, or did not respond in time.
    pub async fn wait_ready(&self, deadline: Duration) -> Result<(), NodeUnavailable> {
        let id = self.id();
        match self.state.wait_ready(deadline).await {
            Some(true) => Ok(()),
            Some(false) => {
                let hint = self
                    .local()
                    .map(|local| format!(": see {}", local.stderr_path().display()))
                    .unwrap_or_default();
                let how = self
                    .wait_down(Duration::ZERO)
                    .await
                    .map(|exit| format!(" with {}", self.describe(exit)));
                Err(NodeUnavailable(format!("node {id} exited{}{hint}", how.unwrap_or_default())))
            }
            None => Err(NodeUnavailable(format!(
                "node {id} did not respond within {} s",
                deadline.as_secs()
            ))),
        }
    }

    /// How long the node may take to respond after a fault has ended its process.
    pub fn restart_deadline(&self) -> Duration {
        if self.address().door.drill_id().is_some() {
            limits::LIVE_RESTART_DEADLINE
        } else {
            limits::READY_DEADLINE
        }
    }

    /// Sends SIGTERM without waiting. Returns whether the node was running.
    ///
    /// # Errors
    /// The node is external.
    pub fn stop(&self) -> anyhow::Result<bool> {
        self.local()?;
        Ok(local::terminate(&self.state, Signal::SIGTERM).is_ok())
    }

    /// Sends SIGKILL, or runs the `kill` command, without waiting. Returns whether the node was
    /// running.
    ///
    /// # Errors
    /// The command failed.
    pub async fn kill(&self) -> anyhow::Result<bool> {
        match &self.control {
            Control::Local(_) => Ok(local::terminate(&self.state, Signal::SIGKILL).is_ok()),
            Control::Commands(commands) => commands.kill(&self.state).await,
        }
    }

    /// Sends SIGSTOP, or runs the `pause` command. Returns whether the node was running.
    ///
    /// # Errors
    /// The command failed.
    pub async fn pause(&self) -> anyhow::Result<bool> {
        match &self.control {
            Control::Local(_) => Ok(local::send_signal(&self.state, Signal::SIGSTOP).is_ok()),
            Control::Commands(commands) => commands.pause(&self.state).await,
        }
    }

    /// Sends SIGCONT, or runs the `resume` command. Does nothing to a process that is not paused.
    ///
    /// # Errors
    /// The command failed.
    pub async fn resume(&self) -> anyhow::Result<()> {
        match &self.control {
            Control::Local(_) => {
                // The signal fails if the node has exited meanwhile. The exit is reported
                // elsewhere, and the supervisor restarts the node.
                let _exited = local::send_signal(&self.state, Signal::SIGCONT);
                Ok(())
            }
            Control::Commands(commands) => commands.resume().await,
        }
    }

    /// The node's own disk, if the scenario needs one.
    #[must_use]
    pub fn disk(&self) -> Option<&Disk> {
        self.local().ok()?.resources.disk.as_ref()
    }

    /// The node's resource use, or `None` if it is down or external.
    pub async fn footprint(&self) -> Option<Footprint> {
        let data = self.data().ok()?.to_owned();
        let pid = self.state.pid()?;
        tokio::task::spawn_blocking(move || footprint::of(pid, &data)).await.ok()?
    }

    /// The node's control group, if the scenario needs one.
    #[must_use]
    pub fn group(&self) -> Option<&ControlGroup> {
        self.local().ok()?.resources.group.as_ref()
    }

    /// Allows the node `spare` more descriptors than it has open. Returns the new limit, or `None`
    /// if the node is not running.
    ///
    /// # Errors
    /// The node is external.
    pub fn leave_descriptors(&self, spare: u32) -> anyhow::Result<Option<u64>> {
        self.local()?;
        // This fails if the process is exiting just now.
        Ok(self.state.pid().and_then(|pid| descriptors::limit_to_spare(pid, spare).ok()))
    }

    /// Whether the node has no descriptor left below `limit`.
    #[must_use]
    pub fn is_short_of_descriptors(&self, limit: u64) -> bool {
        self.state
            .pid()
            .is_some_and(|pid| descriptors::are_exhausted(pid, limit).unwrap_or_default())
    }

    /// Restores the descriptor limit with which the node started.
    ///
    /// # Errors
    /// The node is external, or the kernel refuses.
    pub fn lift_descriptors(&self) -> anyhow::Result<()> {
        self.local()?;
        match self.state.pid().map(descriptors::lift) {
            Some(Err(error)) if self.is_running() => Err(error),
            // An error is ignored if the node has exited, because the limit ended with the process.
            _ => Ok(()),
        }
    }

    /// Whether the node responds on new client and admin connections.
    pub async fn answers_newcomers(&self) -> bool {
        let NodeAddress { client, admin, door: dialer, .. } = &self.address;
        let mut public = IssuanceServiceClient::new(channel(client, dialer));
        // The request has no serial, so a working node responds with `INVALID_ARGUMENT`.
        let asked =
            timeout(limits::STATUS_DEADLINE, public.verify_serial(VerifySerialRequest::default()));
        let is_answer = |status: &Status| status.code() == Code::InvalidArgument;
        let (clients, operators) = tokio::join!(asked, fetch_status(admin_client(admin, dialer)));
        operators.is_some()
            && clients.is_ok_and(|answer| answer.as_ref().err().is_none_or(is_answer))
    }

    /// Marks the next exit as expected, although no signal is sent.
    pub fn will_end(&self) {
        self.state.expect_exit(true);
    }

    /// Whether the node is expected to exit, and so not to respond.
    #[must_use]
    pub fn is_exit_expected(&self) -> bool {
        self.state.is_exit_expected()
    }

    /// Marks an exit as unexpected again.
    pub fn will_go_on(&self) {
        self.state.expect_exit(false);
    }

    /// Makes the node abort when it next reaches `point`. `None` disarms it.
    ///
    /// # Errors
    /// The node does not respond, or was built without `drill-controls`.
    pub async fn arm(&self, point: Option<CrashPoint>) -> Result<(), NodeUnavailable> {
        let mut drill = self.drill.get();
        let point = point.map_or("", CrashPoint::name).to_owned();
        let armed = drill.arm_crash_point(ArmCrashPointRequest { point });
        self.call_control(armed, "ArmCrashPoint", "refused the crash point").await
    }

    /// Awaits a call of the drill controls. `refusal` says what an error from the node means.
    async fn call_control<T>(
        &self,
        call: impl Future<Output = Result<T, Status>>,
        method: &str,
        refusal: &str,
    ) -> Result<(), NodeUnavailable> {
        let problem = match timeout(limits::CONTROL_DEADLINE, call).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(status)) => format!("{refusal}: {}", status.message()),
            Err(_) => format!("did not respond to {method}"),
        };
        Err(NodeUnavailable(format!("node {} {problem}", self.id())))
    }

    /// # Errors
    /// The node has nothing to snapshot, or does not respond.
    pub async fn trigger_snapshot(&self) -> anyhow::Result<()> {
        let mut admin = self.admin_api();
        let triggered = admin.trigger_snapshot(TriggerSnapshotRequest {});
        timeout(ADMIN_DEADLINE, triggered)
            .await?
            .with_context(|| format!("triggering a snapshot on node {}", self.id()))?;
        Ok(())
    }

    /// # Errors
    /// The node does not respond, or was built without `drill-controls`.
    pub async fn set_clock(&self, clock: Clock) -> Result<(), NodeUnavailable> {
        let Clock { ahead_ms, gain_ppm } = clock;
        let mut drill = self.drill.get();
        let set = drill.set_clock(SetClockRequest { ahead_ms, gain_ppm });
        self.call_control(set, "SetClock", "did not set its clock").await
    }

    /// Resets the node's clock to the machine's. The call is retried, because a restarted node that
    /// checks credentials refuses calls until it has caught up.
    pub(crate) async fn reset_clock(&self) -> Result<(), NodeUnavailable> {
        let deadline = Deadline::after(self.restart_deadline());
        loop {
            let result = self.set_clock(Clock::RIGHT).await;
            if result.is_ok() || deadline.has_passed() {
                return result;
            }
            tokio::time::sleep(limits::CATCH_UP_POLL_INTERVAL).await;
        }
    }

    /// The tail of the node's standard error.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn last_words(&self) -> anyhow::Result<String> {
        const LAST_BYTES: u64 = 4 << 10;
        local::read_tail(&self.local()?.stderr_path(), LAST_BYTES, 0)
    }

    /// How often the node's processes have logged this event.
    pub fn times_logged(&self, event: &str) -> anyhow::Result<usize> {
        let path = self.local()?.stderr_path();
        let log = std::fs::read(&path).with_context(|| format!("reading {}", path.display()))?;
        Ok(String::from_utf8_lossy(&log).matches(event).count())
    }

    /// Waits for the process to exit. Returns `None` if it does not within `deadline`.
    pub async fn wait_down(&self, deadline: Duration) -> Option<Exit> {
        self.state.wait_down(deadline).await
    }
}
