//! The `export` command: a run's history as JSON lines, for other checkers.
//!
//! The export joins each call with its response, and checks no invariant. Only the calls in flight
//! are held in memory, so a late response gets a line of its own. `docs/drills/export.md` defines
//! the format.

#![warn(clippy::print_stdout, clippy::print_stderr)]

use std::collections::BTreeMap;
use std::io::{self, BufWriter, ErrorKind, Write, stdout};

use anyhow::{Context, bail};
use serde::Serialize;
use stampede_chaos_checks::verdict::Exit;
use stampede_chaos_history::{
    AnnouncedGap, HistoryError, HistoryReader, Invoke, OpId, Outcome, Phase, Purpose, Record,
    Request, RestoreFacts, Return, RunFacts, RunFolder,
};
use stampede_chaos_util::say_aside;

/// The version of the format. New keys and new types do not change it.
const FORMAT: u32 = 1;
/// Files of a run with calls that are not in its history.
const OTHER_CALLS: [&str; 2] = ["uploads.bin", "portals.bin"];

/// The lines that are not simply a record of the history.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Line<'a> {
    Run {
        format: u32,
        scenario: &'a str,
        seed: u64,
        nodes: &'a [u16],
        started_at_ms: u64,
        restore: Option<Restore<'a>>,
        omitted: &'a [&'a str],
    },
    Call {
        op: u64,
        client: u32,
        node: u16,
        start_ns: u64,
        end_ns: Option<u64>,
        outcome: &'static str,
        request: &'a Request,
        response: Option<&'a Outcome>,
        is_write: bool,
        is_linearizable: bool,
        purpose: Purpose,
        intended_ns: u64,
        through_rest: bool,
        batch: u64,
    },
    LateResponse {
        op: u64,
        end_ns: u64,
        outcome: &'static str,
        response: &'a Outcome,
    },
    End {
        complete: bool,
        calls: u64,
        problems: &'a [String],
    },
}

/// The loss that a restore announced. Without this information, a checker would report the lost
/// writes as violations.
#[derive(Serialize)]
struct Restore<'a> {
    restored_ns: u64,
    kept_through: u64,
    gaps: &'a [AnnouncedGap],
}

/// Writes the history to standard output. Returns [`Exit::Inconclusive`] if the history is
/// incomplete.
pub fn run(folder: &RunFolder) -> anyhow::Result<Exit> {
    let facts =
        RunFacts::read(folder).with_context(|| format!("reading {}", folder.facts().display()))?;
    let restore = RestoreFacts::read(folder)
        .with_context(|| format!("reading {}", folder.restore().display()))?;
    let history = HistoryReader::open(&folder.history())
        .with_context(|| format!("reading {}", folder.history().display()))?;
    let omitted: Vec<&str> =
        OTHER_CALLS.into_iter().filter(|file| folder.root().join(file).exists()).collect();
    let header = Line::Run {
        format: FORMAT,
        scenario: &facts.scenario,
        seed: facts.seed,
        nodes: &facts.nodes,
        started_at_ms: facts.started_at_ms,
        restore: restore.as_ref().map(|restore| Restore {
            restored_ns: restore.restored_ns,
            kept_through: restore.announced.kept_through,
            gaps: &restore.announced.gaps,
        }),
        omitted: &omitted,
    };
    let problems = match Exporter::new(BufWriter::new(stdout().lock())).export(&header, history) {
        Ok(problems) => problems,
        // The reader closed the pipe, as `head` does. It cannot mistake the partial export for a
        // complete one, because only the last line says that the export is complete.
        Err(cause) if cause.kind() == ErrorKind::BrokenPipe => return Ok(Exit::Held),
        Err(cause) => bail!("failed to write the output: {cause}"),
    };
    for file in omitted {
        say_aside!("warning: the calls in {file} are not part of the export");
    }
    for problem in &problems {
        say_aside!("warning: the export is incomplete: {problem}");
    }
    Ok(if problems.is_empty() { Exit::Held } else { Exit::Inconclusive })
}

struct Exporter<W> {
    out: W,
    in_flight: BTreeMap<OpId, Invoke>,
    calls: u64,
    /// Calls without a return, and returns without a call.
    unpaired: u64,
    has_end_record: bool,
}

impl<W: Write> Exporter<W> {
    const fn new(out: W) -> Self {
        Self { out, in_flight: BTreeMap::new(), calls: 0, unpaired: 0, has_end_record: false }
    }

    /// Writes all lines, and returns the reasons why the history is incomplete.
    fn export(
        mut self,
        header: &Line,
        history: impl Iterator<Item = Result<Record, HistoryError>>,
    ) -> io::Result<Vec<String>> {
        self.write(header)?;
        let mut problems = Vec::new();
        for record in history {
            match record {
                Ok(record) => self.take(record)?,
                Err(cause) => problems.push(cause.to_string()),
            }
        }
        while let Some((_, invoke)) = self.in_flight.pop_first() {
            self.write_call(&invoke, None)?;
        }
        if !self.has_end_record {
            problems.push("the history has no end record: the run did not finish".into());
        }
        if self.unpaired > 0 {
            problems.push(format!(
                "calls or responses that lack their counterpart in the history: {}",
                self.unpaired
            ));
        }
        self.write(&Line::End {
            complete: problems.is_empty(),
            calls: self.calls,
            problems: &problems,
        })?;
        self.out.flush()?;
        Ok(problems)
    }

    fn take(&mut self, record: Record) -> io::Result<()> {
        match record {
            Record::Invoke(invoke) => match self.in_flight.insert(invoke.op, invoke) {
                Some(with_same_op) => self.write_call(&with_same_op, None),
                None => Ok(()),
            },
            Record::Return(answer) => match self.in_flight.remove(&answer.op) {
                Some(invoke) => self.write_call(&invoke, Some(&answer)),
                None => {
                    self.unpaired += 1;
                    Ok(())
                }
            },
            Record::LateReturn(Return { op, at_ns, outcome }) => self.write(&Line::LateResponse {
                op: op.0,
                end_ns: at_ns,
                outcome: classify(&outcome),
                response: &outcome,
            }),
            other => {
                self.has_end_record |= matches!(other, Record::Phase { phase: Phase::End, .. });
                self.write(&other)
            }
        }
    }

    fn write_call(&mut self, invoke: &Invoke, answer: Option<&Return>) -> io::Result<()> {
        let Invoke {
            op,
            at_ns,
            intended_ns,
            session,
            node,
            purpose,
            through_rest,
            batch,
            ref request,
        } = *invoke;
        let response = answer.map(|answer| &answer.outcome);
        self.calls += 1;
        self.unpaired += u64::from(answer.is_none());
        self.write(&Line::Call {
            op: op.0,
            client: session,
            node,
            start_ns: at_ns,
            end_ns: answer.map(|answer| answer.at_ns),
            outcome: response.map_or("unknown", classify),
            request,
            response,
            is_write: request.is_write(),
            is_linearizable: request.is_linearizable(),
            purpose,
            intended_ns,
            through_rest,
            batch,
        })
    }

    fn write(&mut self, line: &impl Serialize) -> io::Result<()> {
        serde_json::to_writer(&mut self.out, line)?;
        self.out.write_all(b"\n")
    }
}

const fn classify(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Written(_) | Outcome::Read(_) => "ok",
        Outcome::Refused { .. } | Outcome::NotDone { .. } => "failed",
        Outcome::Unknown { .. } => "unknown",
    }
}
