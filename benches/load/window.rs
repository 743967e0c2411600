//! Measurement windows. A *pass* is one turn of a caller's loop: an order placed and paid, a batch
//! placed and paid, or a read.

use std::cell::Cell;
use std::fmt;
use std::ops::Range;
use std::time::{Duration, Instant};

use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, TryStreamExt};

use crate::support::failed::BenchError;

/// The condition on which callers stop beginning passes.
#[derive(Clone, Copy)]
pub enum Plan {
    Time { warm_up: Duration, length: Duration },
    Orders(u64),
}

impl Plan {
    pub const fn lasting(length: Duration) -> Self {
        Self::Time { warm_up: Duration::ZERO, length }
    }

    /// Including the warm-up. Zero if it depends on the rate.
    pub fn length(self) -> Duration {
        match self {
            Self::Time { warm_up, length } => warm_up + length,
            Self::Orders(_) => Duration::ZERO,
        }
    }

    pub const fn warm_up(self) -> Duration {
        match self {
            Self::Time { warm_up, .. } => warm_up,
            Self::Orders(_) => Duration::ZERO,
        }
    }
}

#[derive(Default)]
pub struct Window {
    /// Orders or reads, including those of the warm-up.
    pub completed: u64,
    /// Calls that were sent again.
    pub retries: u64,
    measured: f64,
    length: Duration,
    latencies: Vec<Duration>,
}

impl Window {
    /// `passes` of `size` orders each are timed from the start of the load. A pass that begins
    /// during the warm-up counts only with its share after it.
    pub fn from_passes(passes: &[Range<Duration>], size: usize, warm_up: Duration) -> Self {
        let mut window = Self { completed: (passes.len() * size) as u64, ..Self::default() };
        for pass in passes.iter().filter(|pass| pass.end > warm_up) {
            let latency = pass.end - pass.start;
            let since_warm_up = pass.end - warm_up;
            window.measured += size as f64 * since_warm_up.div_duration_f64(latency).min(1.0);
            window.length = window.length.max(since_warm_up);
            window.latencies.push(latency);
        }
        window.latencies.sort_unstable();
        window
    }

    pub fn per_second(&self) -> f64 {
        self.measured / self.length.as_secs_f64()
    }

    pub fn latency_ms(&self, percentile: usize) -> f64 {
        self.latency_ms_at_permille(10 * percentile)
    }

    pub fn latency_ms_at_permille(&self, permille: usize) -> f64 {
        self.latencies
            .get(self.latencies.len() * permille / 1_000)
            .map_or(0.0, |latency| latency.as_secs_f64() * 1e3)
    }

    pub fn extend(&mut self, other: Self) {
        self.completed += other.completed;
        self.retries += other.retries;
        self.measured += other.measured;
        self.length += other.length;
        self.latencies.extend(other.latencies);
        // The stable sort merges two sorted runs in one pass.
        self.latencies.sort();
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:>10.0} {:>9.2} {:>9.2}",
            self.per_second(),
            self.latency_ms(50),
            self.latency_ms(99)
        )?;
        if self.retries > 0 { write!(f, " ({} retries)", self.retries) } else { Ok(()) }
    }
}

/// Runs `callers` loops, each of the pass that `make` returns for it. The first failure ends all.
pub async fn closed_loop<P: AsyncFnMut() -> Result<(), BenchError>>(
    callers: usize,
    size: usize,
    plan: Plan,
    make: impl Fn(usize) -> P,
) -> Result<Window, BenchError> {
    let start = Instant::now();
    let begun = Cell::new(0);
    let may_begin = |now| match plan {
        Plan::Time { warm_up, length } => now < warm_up + length,
        Plan::Orders(orders) => begun.replace(begun.get() + size as u64) < orders,
    };
    let caller = async |mut pass: P| {
        let mut passes = Vec::new();
        let mut now = start.elapsed();
        while may_begin(now) {
            pass().await?;
            let end = start.elapsed();
            passes.push(now..end);
            now = end;
        }
        Ok::<_, BenchError>(passes)
    };
    let loops: FuturesUnordered<_> = (0..callers).map(|index| caller(make(index))).collect();
    Ok(Window::from_passes(&loops.try_concat().await?, size, plan.warm_up()))
}

/// Begins passes of one order at a fixed rate, whether or not earlier ones have ended. Each is
/// timed from when it was due, so a stall counts for every pass that it delays.
pub async fn open_loop(
    per_second: f64,
    plan: Plan,
    pass: impl AsyncFn(usize) -> Result<(), BenchError>,
) -> Result<Window, BenchError> {
    let count = match plan {
        Plan::Time { .. } => (plan.length().as_secs_f64() * per_second) as usize,
        Plan::Orders(orders) => orders as usize,
    };
    let start = Instant::now();
    let due = |nth: usize| Duration::from_secs_f64(nth as f64 / per_second);
    let timed = async |nth: usize| pass(nth).await.map(|()| due(nth)..start.elapsed());

    let mut in_flight = FuturesUnordered::new();
    let mut passes = Vec::with_capacity(count);
    let mut begun = 0;
    while passes.len() < count {
        while begun < count && due(begun) <= start.elapsed() {
            in_flight.push(timed(begun));
            begun += 1;
        }
        tokio::select! {
            biased;
            Some(ended) = in_flight.next() => passes.push(ended?),
            () = tokio::time::sleep_until((start + due(begun)).into()), if begun < count => {}
        }
    }
    Ok(Window::from_passes(&passes, 1, plan.warm_up()))
}
