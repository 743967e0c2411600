//! V2 and V3: each serial has one order, at most one document, and a legitimate origin.
//!
//! Both checks work on the [`Sighting`]s of a shard.

use smallvec::SmallVec;
use stampede_chaos_history::restore::SpareSale;
use stampede_chaos_history::{
    CodesSeen, Digest, HistoryReader, OrderId, Outcome, Query, ReadAnswer, Record, Report, Request,
    RunFolder, SerialsSeen, SeriesCode, WriteAnswer,
};
use stampede_chaos_model::{order_id, order_text, series_code, series_text};
use stampede_chaos_util::hash::{Map, Set};
use stampede_chaos_util::plain::plain;

use crate::case::{IN_A_SCAN, Sighting, op_ids};
use crate::evidence::Op;
use crate::evidence::loss::LostSerials;
use crate::{Case, Evidence, Finding, Findings, Invariant};

/// A range of serials that was observed with an order, and the first op that observed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Claim {
    series: SeriesCode,
    first: u64,
    end: u64,
    order: OrderId,
    op: u64,
}

impl From<&LostSerials> for Claim {
    fn from(&LostSerials { series, first, end, order, op, .. }: &LostSerials) -> Self {
        Self { series, first, end, order, op }
    }
}

impl Claim {
    /// Returns `None` if the sale's order id or series code is malformed.
    pub(super) fn from_spare_sale(sale: &SpareSale) -> Option<Self> {
        let series = series_code(&sale.series)?;
        let order = order_id(&sale.order)?;
        // The history has no call for a spare cluster's sale, so it gets the op number of a scan.
        Some(Self { series, first: sale.first_number, end: sale.end_number, order, op: IN_A_SCAN })
    }
}

/// The claims of the shard's orders. A range within another claim of the same order is omitted.
#[must_use]
pub(crate) fn claims(case: &Case) -> Vec<Claim> {
    claims_of(&case.sightings)
}

fn claims_of(sightings: &[Sighting]) -> Vec<Claim> {
    let mut claims: Vec<Claim> = Vec::new();
    for sighting in sightings {
        let claim = Claim {
            series: sighting.series,
            first: sighting.first,
            end: sighting.end(),
            order: sighting.order,
            op: sighting.op,
        };
        // Sightings are sorted by their first number, so only the ends need comparing.
        let is_within = |there: &Claim| {
            (there.series, there.order) == (claim.series, claim.order) && claim.end <= there.end
        };
        if !claims.last().is_some_and(is_within) {
            claims.push(claim);
        }
    }
    claims
}

fn finding() -> Finding {
    Finding::of(Invariant::UniqueSerials)
}

/// Checks the claims of all shards against each other.
#[must_use]
pub(crate) fn claims_do_not_overlap(mut claims: Vec<Claim>) -> Finding {
    let mut finding = finding();
    claims.sort_unstable();
    // The claim with the highest end so far. A later claim that starts before that end overlaps it.
    let mut furthest: Option<Claim> = None;
    for claim in claims {
        match &mut furthest {
            Some(other) if other.series == claim.series && claim.first < other.end => {
                if other.order != claim.order {
                    finding.violated(&op_ids([other.op, claim.op]), None, || {
                        let one = order_text(other.order);
                        let two = order_text(claim.order);
                        let series = series_text(claim.series);
                        let number = claim.first;
                        format!(
                            "serial {series}/{number} was reported both for order {one} and for \
                             order {two}"
                        )
                    });
                }
                if claim.end > other.end {
                    *other = claim;
                }
            }
            _ => furthest = Some(claim),
        }
    }
    finding
}

/// Compares the serials in all responses. The other checks of a stopped disaster end where its log
/// does, but no log can explain a serial that two orders share.
pub(crate) fn check_whole_history(
    folder: &RunFolder,
    evidence: &Evidence,
    findings: &mut Findings,
) {
    let is_stopped_disaster = evidence.history_is_cut && folder.old_log().exists();
    let has_held = findings.get(Invariant::UniqueSerials).is_some_and(|it| it.violations == 0);
    if is_stopped_disaster && has_held {
        let records = HistoryReader::readable(&folder.history());
        findings.add(claims_do_not_overlap(claims_in_responses(records)));
    }
}

fn claims_in_responses(records: impl Iterator<Item = Record>) -> Vec<Claim> {
    let mut orders = Map::default();
    let mut claims = Vec::new();

    for record in records {
        if let Record::Invoke(invoke) = &record
            && let Request::RecordPayment { order, .. } | Request::GetOrder { order, .. } =
                invoke.request
        {
            orders.insert(invoke.op, order);
        }

        if let Record::Return(answer) | Record::LateReturn(answer) = &record
            && let Some(&order) = orders.get(&answer.op)
            && let Some(serials) = serials_in(&answer.outcome)
        {
            let first = serials.first_number;
            let end = first.saturating_add(serials.quantity.into());
            claims.push(Claim { series: serials.series, first, end, order, op: answer.op.0 });
        }
    }
    claims
}

fn serials_in(outcome: &Outcome) -> Option<&SerialsSeen> {
    if let Outcome::Written(written) = outcome
        && let WriteAnswer::Recorded { serials, .. } = &written.answer
    {
        return serials.as_ref();
    }
    let Outcome::Read(read) = outcome else { return None };
    let ReadAnswer::Order(seen) = &read.answer else { return None };
    seen.serials.as_ref()
}

/// Checks that each order of the shard always has the same serials, and each stamp one document.
#[must_use]
pub(crate) fn serials_are_stable(case: &Case) -> Finding {
    let mut finding = finding();
    let mut ranges: Map<OrderId, Sighting> = case.lot.map();
    for &sighting in &case.sightings {
        finding.checked += 1;
        if sighting.single {
            continue;
        }
        let first = *ranges.entry(sighting.order).or_insert(sighting);
        if (first.series, first.first, first.quantity)
            != (sighting.series, sighting.first, sighting.quantity)
        {
            finding.violated(&op_ids([first.op, sighting.op]), None, || {
                let order = order_text(sighting.order);
                format!(
                    "order {order} was reported both with serials from {} and with serials from {}",
                    first.first, sighting.first
                )
            });
        }
    }
    one_document_per_stamp(case, &mut finding);
    finding.inconclusive_if_empty("no serial was ever seen")
}

/// One observation of a stamp on a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Binding {
    stamp: (SeriesCode, u64),
    document: Digest,
    order: OrderId,
    op: u64,
}

fn bindings(case: &Case) -> Vec<Binding> {
    let mut found = Vec::new();
    for op in &case.lot.ops {
        for answer in &op.answers {
            let seen = match (&op.invoke.request, &answer.outcome) {
                (Request::StampDocument { order, document }, Outcome::Written(written)) => {
                    let WriteAnswer::Stamped { series, number, .. } = written.answer else {
                        continue;
                    };
                    Some(((series, number), *document, *order))
                }
                (
                    Request::VerifySerial { code, document: Some(document), .. },
                    Outcome::Read(read),
                ) => match &read.answer {
                    ReadAnswer::SerialStamped { order, document_matches: true, .. } => {
                        case.codes.read(code).map(|stamp| (stamp, *document, *order))
                    }
                    _ => None,
                },
                _ => None,
            };
            found.extend(seen.map(|(stamp, document, order)| Binding {
                stamp,
                document,
                order,
                op: op.id(),
            }));
        }
    }
    for (_, _, records) in case.scans() {
        for ((order, document), seen) in &records.stampings {
            let stamp = (seen.series, seen.number);
            found.push(Binding { stamp, document: *document, order: *order, op: IN_A_SCAN });
        }
    }
    found
}

/// Checks that a stamp is on only one document, and that a document has only one stamp of each
/// order. Stamps that recovery receipts put back are exempt from the second rule.
fn one_document_per_stamp(case: &Case, finding: &mut Finding) {
    let redeemed_stamping = |op: &Op| match &op.invoke.request {
        Request::RedeemReceipt { stamping: Some(stamping), .. } => Some(**stamping),
        _ => None,
    };
    let put_back: Set<(Digest, SeriesCode, u64)> =
        case.lot.ops.iter().filter_map(redeemed_stamping).collect();
    let mut by_stamp: Map<(SeriesCode, u64), Binding> = Map::default();
    let mut by_document: Map<(OrderId, Digest), Binding> = Map::default();
    for binding in bindings(case) {
        finding.checked += 1;
        let first = *by_stamp.entry(binding.stamp).or_insert(binding);
        let series = series_text(binding.stamp.0);
        let number = binding.stamp.1;
        if first.document != binding.document {
            finding.violated(&op_ids([first.op, binding.op]), None, || {
                format!("serial {series}/{number} was reported on two documents")
            });
        }
        if put_back.contains(&(binding.document, binding.stamp.0, number)) {
            continue;
        }
        let first = *by_document.entry((binding.order, binding.document)).or_insert(binding);
        if first.stamp != binding.stamp {
            finding.violated(&op_ids([first.op, binding.op]), None, || {
                let order = order_text(binding.order);
                format!(
                    "a document of order {order} was reported both with serial {} and with \
                     {number}",
                    first.stamp.1
                )
            });
        }
    }
}

#[must_use]
pub(crate) fn no_phantom_serial(case: &Case) -> Finding {
    let mut finding = Finding::of(Invariant::NoPhantomSerials);
    let known = Requested::from_case(case);
    let mut folded: Option<((SeriesCode, u64, u32), CodesSeen)> = None;
    let evidence = case.evidence;
    let lacks_calls = evidence.history_is_cut || evidence.lacks_calls;
    let mut unasked = 0;
    let beyond_the_codes = calls_beyond_code_budget(case);
    for &sighting in &case.sightings {
        finding.checked += 1;
        let name = || {
            format!(
                "serial {}/{} of order {}",
                series_text(sighting.series),
                sighting.first,
                order_text(sighting.order)
            )
        };
        match known.phantom(&sighting) {
            None => {}
            // The request may be in the missing part of the history.
            Some(Phantom::NotRequested(_)) if lacks_calls => unasked += 1,
            Some(Phantom::NotRequested(why) | Phantom::Outside(why)) => {
                finding.violated(&sighting.ops(), None, || format!("{}: {why}", name()));
            }
        }
        // A call that is missing from the history may have used up its batch's budget of codes.
        let may_lack_codes = || evidence.lacks_calls || beyond_the_codes.contains(&sighting.op);
        let Some(codes) = sighting.codes.filter(|codes| codes.0 > 0 || !may_lack_codes()) else {
            continue;
        };
        let range = (sighting.series, sighting.first, sighting.quantity);
        let expected = match folded {
            Some((at, fold)) if at == range => fold,
            _ => folded.insert((range, case.codes.fold(range.0, range.1, range.2))).1,
        };
        if codes != (expected.count, expected.fold) {
            finding.violated(&sighting.ops(), None, || {
                format!("{}: the printed codes do not match the serial numbers", name())
            });
        }
    }
    finding.doubt(unasked, "serials may belong to calls that are missing from the history");
    check_stamped_codes(case, &mut finding);
    check_verifications(case, &mut finding);
    check_qr_images(case, &mut finding);
    finding.inconclusive_if_empty("no serial was ever seen")
}

/// The ids of the shard's calls whose batch had exceeded its budget of printed codes.
fn calls_beyond_code_budget(case: &Case) -> Set<u64> {
    let beyond = case.lot.ops.iter().filter(|op| case.evidence.beyond_the_codes.contains(&op.nth));
    beyond.map(Op::id).collect()
}

/// The response to a stamp request must carry the serial's printed code.
fn check_stamped_codes(case: &Case, finding: &mut Finding) {
    for op in &case.lot.ops {
        for answer in &op.answers {
            let Outcome::Written(written) = &answer.outcome else { continue };
            let (WriteAnswer::Stamped { series, number, code }
            | WriteAnswer::StampUsed { series, number, code, .. }) = &written.answer
            else {
                continue;
            };
            finding.checked += 1;
            if case.codes.code(*series, *number) != **code {
                let index = Some(written.receipt.place.log_index);
                finding.violated(&[op.id()], index, || {
                    format!(
                        "the printed code {code} does not match serial {}/{number}",
                        series_text(*series)
                    )
                });
            }
        }
    }
}

/// Verification must not report a genuine code as forged, nor a forged one as anything else.
fn check_verifications(case: &Case, finding: &mut Finding) {
    for op in &case.lot.ops {
        let Request::VerifySerial { code, .. } = &op.invoke.request else { continue };
        for answer in &op.answers {
            let Outcome::Read(read) = &answer.outcome else { continue };
            finding.checked += 1;
            let genuine = case.codes.read(code).is_some();
            let called_forged = matches!(read.answer, ReadAnswer::SerialForged);
            if genuine == called_forged {
                let what = if genuine {
                    "genuine, but was reported as forged"
                } else {
                    "forged, but was not reported as forged"
                };
                finding.violated(&[op.id()], read.read_index, || format!("code {code} is {what}"));
            }
        }
    }
}

/// A stamp's QR image leads to the page of its own code.
fn check_qr_images(case: &Case, finding: &mut Finding) {
    for op in &case.lot.ops {
        let (Request::Query(query), Some(Outcome::Read(read))) =
            (&op.invoke.request, op.known().map(|it| &it.outcome))
        else {
            continue;
        };
        let (Query::GetStampQr { code }, ReadAnswer::Report(report)) = (&**query, &read.answer)
        else {
            continue;
        };
        finding.checked += 1;
        if !matches!(&**report, Report::Qr { url, is_png: true } if url.ends_with(&**code)) {
            finding.violated(&[op.id()], None, || {
                format!("the QR image of code {code} is wrong: {}", plain(&report))
            });
        }
    }
}

/// The reason why a serial should not exist.
enum Phantom {
    /// No call asked for it.
    NotRequested(&'static str),
    Outside(&'static str),
}

/// The orders and series that the tool requested.
struct Requested<'a> {
    /// The quantities that were requested for each order.
    orders: Map<OrderId, SmallVec<[u32; 2]>>,
    series: &'a Map<SeriesCode, (u64, u64)>,
}

impl<'a> Requested<'a> {
    fn from_case(case: &Case<'a>) -> Self {
        let mut orders: Map<OrderId, SmallVec<[u32; 2]>> = case.lot.map();
        for op in &case.lot.ops {
            if let Request::PlaceOrder { order, quantity, .. } = op.invoke.request {
                orders.entry(order).or_default().push(quantity);
            }
        }
        Self { orders, series: &case.evidence.series }
    }

    fn phantom(&self, sighting: &Sighting) -> Option<Phantom> {
        let unasked = |why| Some(Phantom::NotRequested(why));
        let Some(quantities) = self.orders.get(&sighting.order) else {
            return unasked("no client placed this order");
        };
        let Some((first, capacity)) = self.series.get(&sighting.series) else {
            return unasked("no client opened this series");
        };
        // Both ends are exclusive, so a range may include the series' last number.
        if sighting.first < *first || sighting.end() > first.saturating_add(*capacity) {
            return Some(Phantom::Outside("it lies outside its series"));
        }
        let is_asked = sighting.single || quantities.contains(&sighting.quantity);
        if is_asked { None } else { unasked("the order requested a different quantity") }
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::{PaymentOutcome, SerialsSeen};
    use stampede_chaos_model::serial_code::SerialCodes;

    use super::*;
    use crate::evidence::Evidence;
    use crate::fixtures::{self, FIRST_NUMBER, KEY, QUANTITY, SERIES};

    fn claim((first, end): (u64, u64), order: u8, op: u64) -> Claim {
        Claim { series: *b"A24", first, end, order: [order; 16], op }
    }

    #[test]
    fn claims_of_two_orders_never_overlap() {
        let other_series = Claim { series: *b"B24", ..claim((2, 5), 2, 2) };
        let rows: [(Vec<Claim>, &[&[u64]]); 9] = [
            (vec![claim((0, 3), 1, 1), claim((3, 6), 2, 2)], &[]),
            (vec![claim((2, 5), 2, 2), claim((0, 3), 1, 1)], &[&[1, 2]]),
            (vec![claim((0, 3), 1, 1), other_series], &[]),
            (vec![claim((0, 5), 1, 1), claim((2, 4), 1, 2)], &[]),
            // Each claim is compared with the earlier claim that ends highest, which need not be
            // the previous one.
            (vec![claim((0, 9), 1, 1), claim((1, 3), 1, 2), claim((5, 6), 2, 3)], &[&[1, 3]]),
            (vec![claim((0, 3), 1, 1), claim((2, 9), 1, 2), claim((5, 6), 2, 3)], &[&[2, 3]]),
            (vec![claim((0, 3), 1, 1), claim((1, 3), 1, 2), claim((2, 3), 2, 3)], &[&[1, 3]]),
            (
                vec![claim((0, 3), 1, 1), claim((1, 4), 2, 2), claim((2, 5), 3, 3)],
                &[&[1, 2], &[2, 3]],
            ),
            (vec![claim((0, 3), 1, IN_A_SCAN), claim((2, 5), 2, 2)], &[&[2]]),
        ];
        for (claims, expected) in rows {
            let finding = claims_do_not_overlap(claims.clone());
            let named: Vec<&[u64]> =
                finding.shown.iter().map(|shown| shown.ops.as_slice()).collect();
            assert_eq!(named, expected, "{claims:?}");
        }
    }

    #[test]
    fn nested_claim_of_the_same_order_is_omitted() {
        let sighting = |first, quantity, order: u8| Sighting {
            quantity,
            ..Sighting::for_one_serial(*b"A24", first, [order; 16], 1)
        };
        let claims = claims_of(&[
            sighting(0, 3, 1),
            sighting(1, 1, 1),
            sighting(1, 1, 2),
            sighting(2, 2, 1),
        ]);
        assert_eq!(claims, [claim((0, 3), 1, 1), claim((1, 2), 2, 1), claim((2, 4), 1, 1)]);
    }

    fn genuine() -> CodesSeen {
        SerialCodes::new(KEY).fold(SERIES, FIRST_NUMBER, QUANTITY)
    }

    /// Call 7, whose response has the first three serials.
    fn issue(codes: CodesSeen) -> Op {
        let serials = Some(SerialsSeen { codes, ..fixtures::serials() });
        let answer = WriteAnswer::Recorded { outcome: PaymentOutcome::Applied, serials };
        fixtures::call(7, [30, 40], fixtures::pay("one"), fixtures::written(5, answer))
    }

    fn placed_and_issued(codes: CodesSeen) -> Vec<Op> {
        vec![
            fixtures::call(6, [10, 20], fixtures::place(QUANTITY), fixtures::unknown()),
            issue(codes),
        ]
    }

    fn opened(capacity: u64) -> Evidence {
        let mut evidence = Evidence::default();
        evidence.series.insert(SERIES, (FIRST_NUMBER, capacity));
        evidence
    }

    /// Counts violations and inconclusive reasons.
    fn phantoms(evidence: &Evidence, ops: Vec<Op>) -> (u64, usize) {
        let finding = fixtures::run_check(evidence, &fixtures::shard_with(ops), no_phantom_serial);
        (finding.violations, finding.inconclusive.len())
    }

    #[test]
    fn order_claims_its_observed_serials() {
        let claimed =
            fixtures::with_case(&opened(3), &fixtures::shard_with(vec![issue(genuine())]), claims);
        assert_eq!(claimed, [claim((FIRST_NUMBER, FIRST_NUMBER + 3), 1, 7)]);
    }

    #[test]
    fn serial_beyond_the_series_is_a_phantom() {
        assert_eq!(phantoms(&opened(3), placed_and_issued(genuine())), (0, 0));
        assert_eq!(phantoms(&opened(2), placed_and_issued(genuine())), (1, 0));
    }

    #[test]
    fn unrequested_serial_is_a_phantom_only_in_a_complete_history() {
        for (history_is_cut, lacks_calls, expected) in
            [(false, false, (1, 0)), (true, false, (0, 1)), (false, true, (0, 1))]
        {
            let evidence = Evidence { history_is_cut, lacks_calls, ..opened(3) };
            assert_eq!(phantoms(&evidence, vec![issue(genuine())]), expected);
        }
    }

    #[test]
    fn codes_may_be_omitted_beyond_the_batch_budget_but_never_wrong() {
        let none = CodesSeen::default();
        let wrong = CodesSeen { fold: !genuine().fold, ..genuine() };
        assert_eq!(phantoms(&opened(3), placed_and_issued(none)), (1, 0));
        let mut no_room = opened(3);
        no_room.beyond_the_codes.insert(7);
        for evidence in [no_room, Evidence { lacks_calls: true, ..opened(3) }] {
            assert_eq!(phantoms(&evidence, placed_and_issued(none)), (0, 0));
            assert_eq!(phantoms(&evidence, placed_and_issued(wrong)), (1, 0));
        }
    }
}
