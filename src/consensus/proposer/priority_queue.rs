//! Who waits to be proposed, and who is next.
//!
//! There is a line for each class, and the lines are served in the order of the classes: money does not wait behind new orders,
//! and neither waits behind batches. Within a line, who came first is first. So what is lower waits as long as there is something
//! higher; it is let in only up to its bound, and whoever waits in vain is told so at the deadline (`NOT_IN_TIME`).
//!
//! Whoever makes a unary call has the answers that it builds on, so nothing is lost when a payment overtakes an order. On a stream
//! a batch may build on one before it that is not answered: a payment that overtook its order would find none, and be owed back.
//! Therefore a stream's batch stands in no better line than the unanswered ones before it ([`StreamOrder`]), and those of one
//! line are proposed in the order in which they came, also when they are proposed again ([`Open::streams`]). The commands of one
//! call are never parted.
//!
//! Not here: who is let in (`admission`), and when the next entry is formed (`proposer`).

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use openraft::AsyncRuntime;

use super::request::Call;
use crate::consensus::admission::Class;

const LINES: usize = Class::ALL.len();

/// The batches of one stream that are let in and not answered. Clones are of the same stream.
#[derive(Debug, Clone, Default)]
pub struct StreamOrder(Arc<Unanswered>);

#[derive(Debug, Default)]
struct Unanswered {
    /// By the line that they stand in, or stood in before they left it.
    lines: [AtomicUsize; LINES],
    on_their_way: AtomicUsize,
}

impl StreamOrder {
    /// A place in the line of `class`, or in the worst one in which an earlier batch is. Called in the order of the batches.
    pub(crate) fn stand(&self, class: Class) -> Turn {
        let worst = Class::ALL.into_iter().rev().find(|line| self.has_unanswered(*line));
        let line = worst.map_or(class, |worst| worst.max(class));
        self.0.lines[line as usize].fetch_add(1, Ordering::AcqRel);
        Turn { stream: self.clone(), line, is_on_its_way: false }
    }

    fn has_unanswered(&self, line: Class) -> bool {
        self.0.lines[line as usize].load(Ordering::Acquire) > 0
    }
}

/// A stream's batch, from when it was let in until it is answered.
pub(crate) struct Turn {
    stream: StreamOrder,
    line: Class,
    is_on_its_way: bool,
}

impl Turn {
    pub(crate) fn line(&self) -> Class {
        self.line
    }

    /// Nothing of its stream that came before it is on its way, or waits in a better line.
    fn is_first(&self) -> bool {
        let stream = &self.stream;
        let is_behind = Class::ALL.into_iter().any(|line| line < self.line && stream.has_unanswered(line));
        !is_behind && stream.0.on_their_way.load(Ordering::Acquire) == 0
    }

    pub(crate) fn leave(&mut self) {
        self.is_on_its_way = true;
        self.stream.0.on_their_way.fetch_add(1, Ordering::AcqRel);
    }

    fn come_back(&mut self) {
        if std::mem::take(&mut self.is_on_its_way) {
            self.stream.0.on_their_way.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.come_back();
        self.stream.0.lines[self.line as usize].fetch_sub(1, Ordering::AcqRel);
    }
}

/// In the order in which they came.
struct Line<RT: AsyncRuntime> {
    alone: VecDeque<Call<RT>>,
    /// Of streams: apart, because they may have to wait while the others may go.
    of_streams: VecDeque<Call<RT>>,
}

/// Who may go now.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Open {
    pub(crate) lines: [bool; LINES],
    pub(crate) streams: Streams,
}

/// Whose batches may go now, of all streams.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Streams {
    /// Those under way were proposed, or will be, before what is taken now.
    All,
    /// Those of whom nothing is under way: what is sent later may arrive sooner.
    Back,
    None,
}

impl Open {
    pub(crate) fn only(self, line: Class) -> Self {
        Self { lines: Class::ALL.map(|other| other == line), ..self }
    }
}

pub(crate) struct Lines<RT: AsyncRuntime> {
    lines: [Line<RT>; LINES],
    /// Commands in each line.
    waiting: [usize; LINES],
    /// Calls that peers sent: whether there are any is asked before each batch.
    from_peers: usize,
    arrivals: u64,
}

impl<RT: AsyncRuntime> Lines<RT> {
    pub(crate) fn new() -> Self {
        let line = || Line { alone: VecDeque::new(), of_streams: VecDeque::new() };
        Self { lines: std::array::from_fn(|_| line()), waiting: [0; LINES], from_peers: 0, arrivals: 0 }
    }

    pub(crate) fn waiting(&self) -> [usize; LINES] {
        self.waiting
    }

    /// In all lines.
    pub(crate) fn commands(&self) -> usize {
        self.waiting.iter().sum()
    }

    pub(crate) fn has_peers(&self) -> bool {
        self.from_peers > 0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.commands() == 0
    }

    /// Behind all others of its line.
    pub(crate) fn push(&mut self, mut call: Call<RT>, stream: Option<&StreamOrder>) {
        call.turn = stream.map(|stream| stream.stand(call.class));
        self.arrivals += 1;
        call.arrival = self.arrivals;
        self.count_in(&call);
        self.line_of(&call).push_back(call);
    }

    /// Where it stood before it was proposed.
    pub(crate) fn put_back(&mut self, mut call: Call<RT>) {
        call.turn.iter_mut().for_each(Turn::come_back);
        self.count_in(&call);
        let line = self.line_of(&call);
        let at = line.partition_point(|other| other.arrival < call.arrival);
        line.insert(at, call);
    }

    /// The next call, if `fits` says that it may come along.
    pub(crate) fn next(&mut self, open: Open, fits: impl FnOnce(&Call<RT>) -> bool) -> Option<Call<RT>> {
        let open_lines = self.lines.iter_mut().zip(open.lines).filter(|(_, is_open)| *is_open);
        let (line, at) = open_lines.map(|(line, _)| line.first(open.streams)).find_map(|first| first)?;
        let call = line.get(at).is_some_and(fits).then(|| line.remove(at))??;
        self.count_out(&call);
        Some(call)
    }

    /// Takes out all that `is_out` is true of.
    pub(crate) fn take(&mut self, is_out: impl Fn(&Call<RT>) -> bool) -> Vec<Call<RT>> {
        let mut out = Vec::new();
        for line in self.lines.iter_mut().flat_map(|line| [&mut line.alone, &mut line.of_streams]) {
            if line.iter().any(&is_out) {
                let (taken, waiting): (VecDeque<_>, _) = std::mem::take(line).into_iter().partition(&is_out);
                *line = waiting;
                out.extend(taken);
            }
        }
        out.iter().for_each(|call| self.count_out(call));
        out
    }

    fn count_in(&mut self, call: &Call<RT>) {
        self.waiting[call.line() as usize] += call.count;
        self.from_peers += usize::from(call.from_peer);
    }

    fn count_out(&mut self, call: &Call<RT>) {
        self.waiting[call.line() as usize] -= call.count;
        self.from_peers -= usize::from(call.from_peer);
    }

    fn line_of(&mut self, call: &Call<RT>) -> &mut VecDeque<Call<RT>> {
        let line = &mut self.lines[call.line() as usize];
        if call.turn.is_some() { &mut line.of_streams } else { &mut line.alone }
    }
}

impl<RT: AsyncRuntime> Line<RT> {
    /// Who came first, of those who may go, and where it stands.
    fn first(&mut self, streams: Streams) -> Option<(&mut VecDeque<Call<RT>>, usize)> {
        let alone = self.alone.front().map(|call| call.arrival);
        match (alone, self.first_of_streams(streams)) {
            (None, None) => None,
            (Some(alone), Some(at)) if self.of_streams[at].arrival < alone => Some((&mut self.of_streams, at)),
            (None, Some(at)) => Some((&mut self.of_streams, at)),
            (Some(_), _) => Some((&mut self.alone, 0)),
        }
    }

    fn first_of_streams(&self, streams: Streams) -> Option<usize> {
        match streams {
            Streams::All => (!self.of_streams.is_empty()).then_some(0),
            Streams::None => None,
            Streams::Back => {
                // An answer that comes meanwhile may free a stream: nothing overtakes what was passed over.
                let mut passed_over: Vec<&StreamOrder> = Vec::new();
                self.of_streams.iter().position(|call| {
                    let Some(turn) = &call.turn else { return true };
                    if passed_over.iter().any(|stream| Arc::ptr_eq(&stream.0, &turn.stream.0)) {
                        return false;
                    }
                    let is_first = turn.is_first();
                    if !is_first {
                        passed_over.push(&turn.stream);
                    }
                    is_first
                })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_of_a_stream_stands_behind_its_unanswered_ones_and_in_its_own_line_when_they_are_answered() {
        let stream = StreamOrder::default();
        let orders = stream.stand(Class::Batch);
        let payment = stream.stand(Class::Confirmation);
        assert_eq!((orders.line(), payment.line()), (Class::Batch, Class::Batch), "the order may be what is paid");
        assert_eq!(StreamOrder::default().stand(Class::Confirmation).line(), Class::Confirmation, "another stream");
        drop(orders);
        assert_eq!(stream.stand(Class::Confirmation).line(), Class::Batch, "a payment is before it");
        drop(payment);
        let payment = stream.stand(Class::Confirmation);
        assert_eq!(payment.line(), Class::Confirmation);
        assert_eq!(stream.stand(Class::NewOrder).line(), Class::NewOrder, "what is worse overtakes nothing");
    }
}
