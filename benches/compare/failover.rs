//! Failover pause: the longest gap between acknowledged writes when the leader fails.
//!
//! The timed writes arrive at a fixed rate and are never retried, so no timeout of the client is
//! part of the result.

use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::future::{join_all, try_join_all};
use futures_util::stream::FuturesUnordered;
use rustix::process::{Pid, Signal, kill_process};
use tonic::Status;

use super::loads::Kind;
use super::system::Servers;
use crate::load::grpc::Connection;
use crate::support::failed::BenchError;

const ARRIVAL: Duration = Duration::from_millis(4);
const WRITES_BEFORE_FAULT: usize = 25;
/// A signal takes a moment to act, so the old leader may still commit the first of these.
const WRITES_AFTER_FAULT: usize = 25;
const TIME_MAX: Duration = Duration::from_secs(30);
/// The load of `failover-loaded`: its callers, its head start, and the pause after a failed call.
const CALLERS_PER_MEMBER: usize = 64;
const LOAD_WARM_UP: Duration = Duration::from_secs(2);
const FAILURE_PAUSE: Duration = Duration::from_millis(50);

/// Servers that elect a leader. A member is a position in [`Servers::pids`].
pub trait RaftGroup: Servers {
    async fn leading_member(&self) -> Result<usize, BenchError>;
    async fn connect(&self, member: usize) -> Result<Connection, BenchError>;
    async fn write_one(&self, connection: &Connection) -> Result<(), Status>;
}

pub async fn pause(group: impl RaftGroup, kind: Kind) -> Result<Duration, BenchError> {
    group.settle().await?;
    let signal = if kind == Kind::FailoverSilent { Signal::STOP } else { Signal::KILL };
    if kind != Kind::FailoverLoaded {
        return longest_gap(&group, signal).await;
    }
    let members = try_join_all((0..3).map(|member| group.connect(member))).await?;
    let callers = members.iter().cycle().take(members.len() * CALLERS_PER_MEMBER);
    let load = join_all(callers.map(|connection| keep_writing(&group, connection)));
    let gap = async {
        tokio::time::sleep(LOAD_WARM_UP).await;
        longest_gap(&group, signal).await
    };
    tokio::select! {
        result = gap => result,
        _ = load => unreachable!("the load never ends"),
    }
}

async fn keep_writing(group: &impl RaftGroup, connection: &Connection) {
    loop {
        if group.write_one(connection).await.is_err() {
            tokio::time::sleep(FAILURE_PAUSE).await;
        }
    }
}

async fn longest_gap(group: &impl RaftGroup, signal: Signal) -> Result<Duration, BenchError> {
    let leader = group.leading_member().await?;
    let pid = Pid::from_raw(group.pids()[leader].cast_signed()).expect("a child has an id");
    let others = (0..3).filter(|member| *member != leader);
    let followers = try_join_all(others.map(|member| group.connect(member))).await?;
    let write = async |nth: usize, is_after_fault: bool| {
        group.write_one(&followers[nth % followers.len()]).await.map(|()| is_after_fault)
    };
    let mut arrivals = tokio::time::interval(ARRIVAL);
    let mut in_flight = FuturesUnordered::new();
    let mut sent = 0;
    let mut acknowledged = 0;
    let mut after_fault = 0;
    let mut last = Instant::now();
    let mut longest = Duration::ZERO;
    while last.elapsed() < TIME_MAX {
        tokio::select! {
            _ = arrivals.tick() => {
                in_flight.push(write(sent, acknowledged >= WRITES_BEFORE_FAULT));
                sent += 1;
            }
            Some(result) = in_flight.next() => {
                let Ok(is_after_fault) = result else { continue };
                acknowledged += 1;
                after_fault += usize::from(is_after_fault);
                longest = longest.max(last.elapsed());
                last = Instant::now();
                if after_fault == WRITES_AFTER_FAULT {
                    return Ok(longest);
                }
                if acknowledged == WRITES_BEFORE_FAULT {
                    longest = Duration::ZERO;
                    // Waiting for the exit would delay the timing of responses, and split the gap.
                    kill_process(pid, signal).map_err(std::io::Error::from)?;
                }
            }
        }
    }
    Err(BenchError::failed("a failover", format!("no write was acknowledged for {TIME_MAX:?}")))
}
