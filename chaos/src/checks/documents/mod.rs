//! V31: each document sent to a sealer ends with one stamp for each reference, and verifies.
//!
//! Three sources are compared, one account at a time: the uploads with their responses, the stamps
//! and seals of a final scan, and the nodes' responses to verifications and lists. V1 checks the
//! scan itself. An upload whose outcome is unknown may have used a stamp, and may have left a seal.
//! The same rules apply after a restore, because recovery receipts put the lost stampings and seals
//! back.

mod label;
mod observed;
mod restore;
mod results;
mod signature;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;

use stampede_chaos_history::wire::uploads::{Check, Ending, Entry, Response};
use stampede_chaos_history::{DelimitedReader, HistoryReader, RunFolder};
use stampede_chaos_model::describe;
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_proto::admin::ScanLedgerResponse;
use stampede_chaos_proto::v1::{SerialStatus, UsedStamp};
use stampede_chaos_scenario::ActionKind;

use self::label::Alphabet;
use self::observed::{Account, Attempt, Observed, Stamp};
use self::restore::Restore;
use super::case::CommitProgress;
use super::liveness::timeline;
use super::{Evidence, Finding, Findings, Invariant};

pub(crate) use self::results::DocumentResults;

/// Adds V31 to the `findings`, if the scenario has sealers.
pub(crate) fn documents_are_stamped_once(
    folder: &RunFolder,
    evidence: &Evidence,
    findings: &mut Findings,
) -> Option<DocumentResults> {
    let required = &evidence.facts.required_documents;
    if required.is_empty() {
        return None;
    }
    match read(folder, evidence) {
        Ok(seen) => {
            let results = DocumentResults::from_observed(&seen, &timeline::windows(evidence));
            findings.add(check(&seen, &CommitProgress::of(&evidence.shown), &results, required));
            Some(results)
        }
        Err(cause) => {
            let mut finding = Finding::of(Invariant::DocumentsStampedOnce);
            finding.mark_inconclusive(format!("the evidence is incomplete: {cause}"));
            findings.add(finding);
            None
        }
    }
}

fn read(folder: &RunFolder, evidence: &Evidence) -> io::Result<Observed> {
    let missing = |what: &str| io::Error::other(what.to_owned());
    let in_file =
        |name: &'static str| move |cause: io::Error| io::Error::other(format!("{name}: {cause}"));
    let furthest = evidence.furthest_scan();
    let (node, scan) = furthest.ok_or_else(|| missing("no replica was scanned"))?;
    // In an outdated scan, a stamp that the replica had not yet applied would look lost.
    if evidence.statuses.iter().any(|sample| sample.applied_index > scan.header.applied_index) {
        return Err(missing("every scan is behind a replica"));
    }
    let codes = SerialCodes::from_hex(&evidence.facts.serial_key)
        .ok_or_else(|| missing("the serial key is malformed"))?;
    let public_key =
        signature::public_key(&folder.signing_certificate()).map_err(in_file("signing.crt"))?;
    let entries =
        DelimitedReader::<Entry>::open(&folder.uploads()).map_err(in_file("uploads.bin"))?;
    let calls =
        entries.map(|entry| entry?.call.ok_or_else(|| missing("a call is of an unknown kind")));
    let items = DelimitedReader::<ScanLedgerResponse>::open(&folder.scan(*node))?
        .filter_map(|message| message.map(|message| message.item).transpose());
    let calls = calls.map(|call| call.map_err(in_file("uploads.bin")));
    let mut seen = Observed::new(calls, items, &codes, &public_key)?;
    if let Some(loss) = &evidence.loss {
        let history = HistoryReader::readable(&folder.history());
        seen.restore = Restore::read(history, loss.restore.restored_ns, loss.kept_through());
    }
    let faults = timeline::windows(evidence);
    let finalized = faults.iter().find(|fault| ActionKind::FinalizeUpgrade.is_named(&fault.kind));
    seen.level_change_ns = finalized.map_or(0..0, |fault| fault.injected_ns..fault.undone_ns);
    Ok(seen)
}

fn check(
    seen: &Observed,
    progress: &CommitProgress,
    results: &DocumentResults,
    required: &BTreeMap<String, u64>,
) -> Finding {
    let mut finding = Finding::of(Invariant::DocumentsStampedOnce);
    let mut alphabet = Alphabet::default();
    for (id, account) in &seen.accounts {
        if account.attempts.iter().any(|attempt| seen.restore.awaits_receipt(&attempt.upload)) {
            finding.doubt(1, "accounts have receipts that got no response after the restore");
            continue;
        }
        finding.checked += (account.attempts.len() + account.stamps.len()) as u64;
        for stamp in &account.stamps {
            let fault = second_stamp(account, stamp)
                .or_else(|| missing_cause(account, stamp, progress))
                .or_else(|| stray_seal(seen, account, stamp));
            if let Some(fault) = fault {
                finding.violated(&[], Some(stamp.place.log_index), || {
                    format!("{id}: stamp {} {fault}", stamp.used.code)
                });
            }
        }
        for attempt in &account.attempts {
            let text = |fault: &str| {
                format!("{id}: document {} {fault}", describe::digest(&attempt.document))
            };
            if let Some(fault) = wrong_outcome(seen, attempt) {
                finding.violated_at(attempt.upload.ended_ns, None, text(&fault));
            } else if let Some(at_ns) = ignored_receipt_ns(seen, account, attempt) {
                let code = &attempt.upload.response.code;
                let fault = format!(
                    "got a file whose receipt was acknowledged, but whose seal was not put back \
                     on stamp {code}"
                );
                finding.violated_as_cause(at_ns, &[], text(&fault));
            } else if let Some(fault) = wrong_file(seen, account, attempt)
                .or_else(|| wrong_label(account, attempt, &mut alphabet))
                .or_else(|| wrong_verification_result(seen, attempt, &mut finding))
            {
                finding.violated(&[], None, || text(&fault));
            }
        }
        let unresolved = account.attempts.iter().filter(|attempt| is_unresolved(account, attempt));
        finding.doubt(
            unresolved.count() as u64,
            "uploads belong to requests that never got a final response",
        );
        check_list(id, account, &mut finding);
    }
    for code in &seen.sealed_elsewhere {
        finding.violated(&[], None, || {
            format!("stamp {code} has a seal, but its buyer sent no document to a sealer")
        });
    }
    for (name, least) in required.iter().filter(|(name, least)| results.count(name) < **least) {
        let count = results.count(name);
        finding.mark_inconclusive(format!(
            "the count of `{name}` is {count}, but the scenario needs at least {least}"
        ));
    }
    finding.conclude()
}

/// Whether the attempt's request got no final response, although its buyer did not give up. A buyer
/// gives up only at the first response of a sealer, and only if no attempt may have used a stamp.
fn is_unresolved(account: &Account, attempt: &Attempt) -> bool {
    let attempts = || account.attempts.iter().filter(|other| other.request() == attempt.request());
    let responses = attempts().filter(|other| other.upload.response.status != 0).count();
    let is_given_up = responses == 1 && attempts().all(|other| other.ending() == Ending::NotDone);

    !is_given_up && !attempts().any(|other| other.upload.response.is_final())
}

/// Whether the request may get this stamp. A request without a reference may get any stamp that is
/// on its document.
fn is_asked_for(used: &UsedStamp, Attempt { upload, document, .. }: &Attempt) -> bool {
    used.document_sha256 == document
        && (upload.reference.is_empty() || upload.reference == used.document_ref)
        && (upload.order_id.is_empty() || upload.order_id == used.order_id)
}

fn second_stamp(account: &Account, Stamp { used, place, .. }: &Stamp) -> Option<String> {
    let mut earlier =
        account.stamps.iter().filter(|other| other.place < *place).map(|other| &other.used);
    if used.document_ref.is_empty() {
        let first = earlier.find(|other| other.document_sha256 == used.document_sha256)?;
        return Some(format!("has no reference, and is on the same document as {}", first.code));
    }
    let first = earlier.find(|other| other.document_ref == used.document_ref)?;
    Some(format!("has the same reference as {}, {}", first.code, used.document_ref))
}

fn missing_cause(
    account: &Account,
    Stamp { used, place, .. }: &Stamp,
    progress: &CommitProgress,
) -> Option<String> {
    let could_cause = |attempt: &&Attempt| {
        let upload = &attempt.upload;
        is_asked_for(used, attempt)
            && upload.reference == used.document_ref
            && progress.before(upload.sent_ns) < place.log_index
    };
    let objection = |attempt: &Attempt| match attempt.ending() {
        _ if attempt.upload.is_preview => Some("was used by a preview".to_owned()),
        Ending::Refused | Ending::NotDone => Some(format!(
            "was used by a request that was reported to have no effect: {}",
            attempt.upload.response.reason
        )),
        _ if !attempt.upload.refusal.is_empty() => {
            Some(format!("was used by a request that is {}", attempt.upload.refusal))
        }
        Ending::Served | Ending::Unknown => None,
    };
    // One legitimate attempt is enough to explain the stamp. Such an attempt has no objection, so
    // `?` returns `None`.
    let faults: Vec<String> =
        account.attempts.iter().filter(could_cause).map(objection).collect::<Option<_>>()?;
    Some(
        faults
            .into_iter()
            .next()
            .unwrap_or_else(|| "was used before any request asked for it".to_owned()),
    )
}

/// Reports a seal of a file that no request received. A lost response is no excuse, because the
/// buyer retries and gets the same file. The exceptions are a request that never got a final
/// response, and a rise of the feature level, after which the retry may get a different file.
fn stray_seal(seen: &Observed, account: &Account, Stamp { used, .. }: &Stamp) -> Option<String> {
    let attempts = || account.attempts.iter().filter(|attempt| is_asked_for(used, attempt));
    let is_open = attempts()
        .filter(|attempt| attempt.ending() == Ending::Unknown)
        .any(|attempt| is_unresolved(account, attempt) || attempt.overlaps(&seen.level_change_ns));
    let was_served = |seal: &Vec<u8>| {
        attempts().any(|attempt| attempt.has_stamped_file() && *seal == attempt.file)
    };
    (!is_open && !used.sealed_sha256.iter().all(was_served))
        .then(|| "has a seal of a file that no request got".to_owned())
}

fn wrong_outcome(seen: &Observed, attempt: &Attempt) -> Option<String> {
    let Response { status, reason, effect, .. } = &attempt.upload.response;
    let refusal = &attempt.upload.refusal;
    match attempt.ending() {
        Ending::Served if !refusal.is_empty() => {
            Some(format!("was accepted, but must be refused with {refusal}"))
        }
        Ending::Refused if seen.restore.explains_refusal(&attempt.upload) => None,
        Ending::Refused if refusal.is_empty() => {
            Some(format!("was refused with {reason}, but must be accepted"))
        }
        Ending::Refused if reason != refusal => {
            Some(format!("was refused with {reason}, and not with {refusal}"))
        }
        Ending::Unknown if *status != 0 && effect != "unknown" => {
            Some(format!("got the status {status}, but no effect"))
        }
        _ => None,
    }
}

/// Detects a recovery receipt that was acknowledged, but did not put the file's seal back. Returns
/// the time of the acknowledgement.
fn ignored_receipt_ns(seen: &Observed, account: &Account, attempt: &Attempt) -> Option<u64> {
    let at_ns = seen.restore.acknowledged_ns(&attempt.upload)?;
    let code = &attempt.upload.response.code;
    let stamp = account.stamps.iter().find(|stamp| stamp.used.code == *code)?;
    let has_seal = stamp.used.sealed_sha256.iter().any(|seal| *seal == attempt.file);
    (!has_seal).then_some(at_ns)
}

fn wrong_file(seen: &Observed, account: &Account, attempt: &Attempt) -> Option<String> {
    if attempt.ending() != Ending::Served {
        return None;
    }
    if let Some(flaw) = attempt.flaw {
        return Some(format!("got a file that {flaw}"));
    }
    let first = account
        .attempts
        .iter()
        .find(|other| other.ending() == Ending::Served && other.request() == attempt.request());
    // The feature level decides a file's layout. So two concurrent attempts may get different files
    // if the level rises meanwhile.
    let may_differ = |first: &Attempt| {
        first.overlaps(&(attempt.upload.sent_ns..attempt.upload.ended_ns))
            && [first, attempt].iter().any(|it| it.overlaps(&seen.level_change_ns))
    };
    if first.is_some_and(|first| first.file != attempt.file && !may_differ(first)) {
        return Some("got different files for the same request".to_owned());
    }
    let Response { code, order_id, .. } = &attempt.upload.response;
    match account.stamps.iter().map(|stamp| &stamp.used).find(|used| used.code == *code) {
        _ if attempt.upload.is_preview => None,
        None => Some(format!("got stamp {code}, which the account has not used")),
        Some(used) if !is_asked_for(used, attempt) || used.order_id != *order_id => Some(format!(
            "got stamp {code}, which the ledger has for another document, reference or order"
        )),
        Some(used) if !used.sealed_sha256.iter().any(|seal| *seal == attempt.file) => {
            Some(format!("got a file that is no seal of stamp {code}"))
        }
        Some(_) => None,
    }
}

fn wrong_label(account: &Account, attempt: &Attempt, alphabet: &mut Alphabet) -> Option<String> {
    let code = &attempt.upload.response.code;
    let stamp = account.stamps.iter().find(|stamp| stamp.used.code == *code)?;
    alphabet.misprint(attempt.label.as_ref()?, code, stamp.face_value_idr)
}

fn wrong_verification_result(
    seen: &Observed,
    attempt: &Attempt,
    finding: &mut Finding,
) -> Option<String> {
    if !attempt.has_stamped_file() {
        return None;
    }
    let checks = seen.file_checks(attempt);
    let was_checked = |is_changed| {
        checks.iter().any(|check| check.is_final && check.is_of_changed_copy == is_changed)
    };
    finding.doubt(
        (!was_checked(false) || !was_checked(true)).into(),
        "stamped files were not checked after the drain",
    );
    let is_right = |Check { response, is_of_changed_copy, .. }: &&Check| {
        response.status() == SerialStatus::Stamped
            && [response.seal_matches, response.document_matches] == [!is_of_changed_copy; 2]
    };
    // Skip the checks that preceded this upload. They belong to earlier uploads of the same file,
    // whose seal a restore may have lost.
    let wrong = checks[attempt.earlier_checks..]
        .iter()
        .find(|check| !is_right(check) && !seen.restore.explains_check(&attempt.upload, check))?;
    let when = if wrong.is_final { "after the drain" } else { "as soon as it came" };
    let what = if wrong.is_of_changed_copy {
        "whose changed copy was not rejected"
    } else {
        "that did not verify"
    };
    Some(format!("got a file {what} {when}"))
}

fn check_list(id: &str, account: &Account, finding: &mut Finding) {
    let Some(listed) = &account.listed else {
        return finding.doubt(1, "accounts were not listed after the drain");
    };
    let mut stamps: Vec<&Stamp> = account.stamps.iter().collect();
    stamps.sort_by_key(|stamp| Reverse((stamp.order_placed, stamp.place)));
    if !stamps.iter().map(|stamp| &stamp.used).eq(listed) {
        finding.violated(&[], None, || {
            format!("{id}: the list of its stamps differs from the ledger")
        });
    }
}
