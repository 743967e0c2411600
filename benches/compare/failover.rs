//! Failover pause: the longest gap between acknowledged writes when the leader is killed.
//!
//! Writes arrive at a fixed rate and are never retried, so no timeout of the client is part of the
//! result.

use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use prost::Message;

use crate::load::grpc::Connection;
use crate::support::failed::BenchError;

const ARRIVAL: Duration = Duration::from_millis(4);
const WRITES_BEFORE_KILL: usize = 50;
const TIME_MAX: Duration = Duration::from_secs(30);

pub async fn pause<M: Message>(
    followers: &[Connection],
    method: &'static str,
    new_write: impl Fn() -> M,
    mut kill_leader: impl FnMut(),
) -> Result<Duration, BenchError> {
    let write = async |nth: usize, is_after_kill: bool| {
        followers[nth % followers.len()]
            .call::<()>(method, &new_write())
            .await
            .map(|()| is_after_kill)
    };
    let mut arrivals = tokio::time::interval(ARRIVAL);
    let mut in_flight = FuturesUnordered::new();
    let mut sent = 0;
    let mut acknowledged = 0;
    let mut last = Instant::now();
    let mut longest = Duration::ZERO;
    while last.elapsed() < TIME_MAX {
        tokio::select! {
            _ = arrivals.tick() => {
                in_flight.push(write(sent, acknowledged >= WRITES_BEFORE_KILL));
                sent += 1;
            }
            Some(result) = in_flight.next() => {
                let Ok(is_after_kill) = result else { continue };
                acknowledged += 1;
                longest = longest.max(last.elapsed());
                last = Instant::now();
                // Only a new leader can have committed this write.
                if is_after_kill {
                    return Ok(longest);
                }
                if acknowledged == WRITES_BEFORE_KILL {
                    longest = Duration::ZERO;
                    kill_leader();
                }
            }
        }
    }
    Err(BenchError::failed("a failover", format!("no write was acknowledged for {TIME_MAX:?}")))
}
