//! Pool of worker processes, each of which plans one document at a time.
//!
//! A request owns its worker, and returns it to the pool only after a complete exchange. Otherwise,
//! including when the request is cancelled, the worker is killed. So no request ever finds a part
//! of an earlier message in a worker's pipes.

use std::io::{self, ErrorKind};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::process::Stdio;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use signal_hook::consts::{SIGABRT, SIGBUS, SIGILL, SIGSEGV};
use stampede_api::rest::problem::Problem;
use stampede_base::metrics::Counter;
use stampede_pdf::limits::PLAN_BYTES_MAX;
use stampede_pdf::{Place, Plan, Rejection, Request};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader, BufWriter};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::{problems, worker};
use crate::limits::{
    WORKER_HEAP_BYTES, WORKER_HEAP_FILES, WORKER_QUEUE_TIMEOUT, WORKER_START_TIMEOUT,
    WORKER_TIME_LIMIT, WORKER_TIME_STEPS,
};

pub(super) struct Pool {
    /// One permit for each worker, including a lost worker that has not been replaced yet.
    turns: Semaphore,
    idle: Mutex<Vec<Worker>>,
    heap_bytes: u64,
    /// Workers that were lost. Each is replaced when a request needs it.
    pub(super) restarts: Counter,
}

/// A worker's answer about a document that can take a label.
pub(super) struct Planned {
    pub(super) plan: Plan,
    /// The result of the search for a blank place, unless the request gives a position.
    pub(super) room: Option<Result<Place, Rejection>>,
}

/// The cause of a worker's end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Loss {
    /// It ran out of memory or stack, or its parser or renderer panicked.
    Crashed,
    TimedOut,
    /// Its plan was too large or unreadable.
    BadPlan,
    /// An operator or the kernel killed the worker, so the document is not to blame.
    Killed,
}

impl Pool {
    /// Starts every worker now, so that a machine which cannot run them is noticed at once.
    pub(super) async fn start(workers: usize, file_bytes_max: u64) -> io::Result<Self> {
        let heap_bytes = WORKER_HEAP_BYTES + WORKER_HEAP_FILES * file_bytes_max;
        let idle = try_join_all((0..workers).map(|_| Worker::start(heap_bytes))).await?;
        Ok(Self {
            turns: Semaphore::new(workers),
            idle: Mutex::new(idle),
            heap_bytes,
            restarts: Counter::default(),
        })
    }

    pub(super) async fn plan(
        &self,
        document: &[u8],
        request: &Request,
    ) -> Result<Planned, Problem> {
        let turn = timeout(WORKER_QUEUE_TIMEOUT, self.turns.acquire()).await;
        let _turn =
            turn.map_err(|_| problems::overloaded("all of the sealer's workers are busy"))?;
        let mut worker = self.take().await.map_err(|error| {
            tracing::error!(event = "worker_not_started", %error, "failed to start a worker: check the resource limits");
            problems::unavailable("the sealer cannot start a worker process")
        })?;

        let mut limit = pin!(time_limit());
        let answer = within(limit.as_mut(), worker.exchange(document, request)).await;
        let plan = match answer {
            Ok(Ok(plan)) if request.needs_room() => plan,
            Ok(answer) => {
                self.idle.lock().push(worker);
                return answer.map(|plan| Planned { plan, room: None }).map_err(problems::rejected);
            }
            Err(error) => {
                let excess = self.retire(worker, &error).await?;
                let cause = format!("reading it takes too much {excess}");
                return Err(problems::rejected(Rejection::too_complex(cause)));
            }
        };

        let answer = within(limit, worker.read_room()).await;
        let room = match answer {
            Ok(room) => {
                self.idle.lock().push(worker);
                room
            }
            Err(error) => {
                let excess = self.retire(worker, &error).await?;
                Err(Rejection::not_drawn(format!("it takes too much {excess}")))
            }
        };
        Ok(Planned { plan, room: Some(room) })
    }

    /// Ends a worker after a failed exchange, and returns the resource that the document exhausted.
    ///
    /// # Errors
    /// The document is not to blame.
    async fn retire(&self, worker: Worker, error: &io::Error) -> Result<&'static str, Problem> {
        let loss = worker.end(error).await;
        self.count(loss);
        match loss {
            Loss::Killed => {
                Err(problems::unavailable("the worker process that read the document was killed"))
            }
            Loss::TimedOut => Ok("time"),
            Loss::Crashed | Loss::BadPlan => Ok("memory"),
        }
    }

    /// Returns an idle worker that is still alive, or else a new one.
    async fn take(&self) -> io::Result<Worker> {
        loop {
            let idle = self.idle.lock().pop();
            let Some(mut worker) = idle else { return Worker::start(self.heap_bytes).await };
            if matches!(worker.process.try_wait(), Ok(None)) {
                return Ok(worker);
            }
            self.count(Loss::Killed);
        }
    }

    fn count(&self, loss: Loss) {
        self.restarts.add(1);
        let cause = match loss {
            Loss::Crashed => "crashed",
            Loss::TimedOut => "timed_out",
            Loss::BadPlan => "bad_plan",
            Loss::Killed => "killed",
        };
        tracing::warn!(
            event = "worker_lost",
            cause,
            "a worker process has ended, and will be replaced"
        );
    }
}

async fn time_limit() {
    for _ in 0..WORKER_TIME_STEPS {
        sleep(WORKER_TIME_LIMIT / WORKER_TIME_STEPS).await;
    }
}

async fn within<T>(
    limit: Pin<&mut impl Future<Output = ()>>,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    tokio::select! {
        biased;
        result = work => result,
        () = limit => Err(ErrorKind::TimedOut.into()),
    }
}

struct Worker {
    process: Child,
    input: BufWriter<ChildStdin>,
    output: BufReader<ChildStdout>,
}

impl Worker {
    /// Returns once the worker's limits are in force.
    async fn start(heap_bytes: u64) -> io::Result<Self> {
        let mut command = Command::new(this_program()?);
        command.arg0("stampede").arg(worker::COMMAND).arg(heap_bytes.to_string());
        // The sealer's environment may hold secrets.
        command.env_clear().envs([worker::heap_variable(heap_bytes)]);
        command.envs(std::env::vars_os().filter(|(name, _)| name == "LD_LIBRARY_PATH"));
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()?;
        let (input, output) =
            process.stdin.take().zip(process.stdout.take()).expect("both are piped");
        let mut worker =
            Self { process, input: BufWriter::new(input), output: BufReader::new(output) };
        match timeout(WORKER_START_TIMEOUT, worker.read_frame()).await? {
            Ok(_) => Ok(worker),
            Err(_) => Err(io::Error::other(
                "it ended before it had set its limits with prlimit and prctl",
            )),
        }
    }

    async fn exchange(
        &mut self,
        document: &[u8],
        request: &Request,
    ) -> io::Result<Result<Plan, Rejection>> {
        let request = serde_json::to_vec(request).expect("requests serialize");
        for frame in [&request[..], document] {
            self.input.write_all(&worker::length_of(frame)).await?;
            self.input.write_all(frame).await?;
        }
        self.input.flush().await?;
        serde_json::from_slice(&self.read_frame().await?).map_err(|_| ErrorKind::InvalidData.into())
    }

    async fn read_room(&mut self) -> io::Result<Result<Place, Rejection>> {
        serde_json::from_slice(&self.read_frame().await?).map_err(|_| ErrorKind::InvalidData.into())
    }

    async fn read_frame(&mut self) -> io::Result<Vec<u8>> {
        let length = self.output.read_u32().await? as usize;
        if length > PLAN_BYTES_MAX {
            return Err(ErrorKind::InvalidData.into());
        }
        let mut bytes = vec![0; length];
        self.output.read_exact(&mut bytes).await?;
        Ok(bytes)
    }

    /// Kills the worker after a failed exchange, and returns why it was lost. A worker that has
    /// already died keeps its original exit status.
    async fn end(mut self, error: &io::Error) -> Loss {
        let _ = self.process.start_kill();
        let signal = self.process.wait().await.ok().and_then(|status| status.signal());
        match (error.kind(), signal) {
            (ErrorKind::TimedOut, _) => Loss::TimedOut,
            (ErrorKind::InvalidData, _) => Loss::BadPlan,
            (_, Some(SIGABRT | SIGBUS | SIGILL | SIGSEGV)) => Loss::Crashed,
            _ => Loss::Killed,
        }
    }
}

/// Returns the path from which to start a worker. On Linux, it leads to the running binary even
/// after an upgrade has replaced the file.
fn this_program() -> io::Result<PathBuf> {
    if cfg!(target_os = "linux") { Ok("/proc/self/exe".into()) } else { std::env::current_exe() }
}
