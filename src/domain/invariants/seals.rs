//! Seal invariants: seals belong to a stamp that is on a document, and each seal is for a different
//! file.

use super::findings::{Findings, Predicate};
use super::{Tables, Violation};
use crate::limits;
use crate::names::{SeriesCode, StampNumber};
use crate::stamping::{Seals, Stamping};

const fn wrong(seals: &Seals, conflict: &'static str) -> Violation {
    Violation::SealsWrong { series: seals.series, number: seals.number.get(), conflict }
}

pub(super) fn find_wrong_seals<T: Tables>(
    tables: &T,
    is_restored: bool,
    found: &mut Findings,
) -> Result<(), T::Error> {
    let mut all_seals = tables.rows::<Seals>().peekable();
    // A ledger without seals needs no sort of its stampings.
    if all_seals.peek().is_none() {
        return Ok(());
    }
    let files_max = if is_restored { limits::SEALS_RESTORED_MAX } else { limits::SEALS_MAX };
    let serial =
        |stamping: &Stamping| -> (SeriesCode, StampNumber) { (stamping.series, stamping.number) };
    let mut stampings = tables.stampings_by_stamp();
    let mut next = stampings.next().transpose()?;
    for seals in all_seals {
        let seals = seals?;
        let stamp = (seals.series, seals.number);
        while next.as_ref().is_some_and(|stamping| serial(stamping) < stamp) {
            next = stampings.next().transpose()?;
        }
        let conflict =
            conflict(&seals, next.as_ref().filter(|stamping| serial(stamping) == stamp), files_max);
        found.add(Predicate::Seals, conflict.map(|conflict| wrong(&seals, conflict)));
    }
    Ok(())
}

fn conflict(
    Seals { files, .. }: &Seals,
    stamping: Option<&Stamping>,
    files_max: u32,
) -> Option<&'static str> {
    let Some(stamping) = stamping else { return Some("belong to no stamping") };
    let places = std::iter::once(stamping.place).chain(files.iter().map(|seal| seal.place));
    if !(1..=files_max as usize).contains(&files.len()) {
        Some("are none, or more than is allowed")
    } else if files
        .iter()
        .enumerate()
        .any(|(nth, seal)| files[..nth].iter().any(|earlier| earlier.file == seal.file))
    {
        Some("have one file twice")
    } else if !places.is_sorted_by(|earlier, later| earlier < later) {
        Some("are out of order, or older than the stamping")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::{clean, series};
    use super::super::violations;
    use super::*;
    use crate::stamping::Seal;
    use crate::{Change, DocumentDigest, LedgerTime, Place};

    /// The fixture's only stamp on a document, which was stamped at log index 16.
    const STAMPED: u64 = 103;

    /// Each file is given as the byte of its digest, and its log index.
    fn seals(number: u64, files: impl IntoIterator<Item = (u8, u64)>) -> Seals {
        let seal = |(byte, log_index)| Seal {
            file: DocumentDigest::from_bytes([byte; 32]),
            place: Place { log_index, offset: 0 },
            at: LedgerTime(3_000),
        };
        Seals {
            series: series(),
            number: StampNumber::new(number).expect("valid"),
            files: files.into_iter().map(seal).collect(),
        }
    }

    fn first_files(count: u8) -> Seals {
        seals(STAMPED, (0..count).map(|nth| (nth, 20 + u64::from(nth))))
    }

    #[test]
    fn each_fault_of_a_record_is_detected() {
        let count = "are none, or more than is allowed";
        let order = "are out of order, or older than the stamping";
        for (seals, conflict) in [
            (first_files(8), None),
            (first_files(9), Some(count)),
            (first_files(0), Some(count)),
            (seals(STAMPED - 1, [(1, 20)]), Some("belong to no stamping")),
            (seals(STAMPED + 1, [(1, 20)]), Some("belong to no stamping")),
            (seals(STAMPED, [(1, 20), (2, 21), (1, 22)]), Some("have one file twice")),
            (seals(STAMPED, [(1, 21), (2, 20)]), Some(order)),
            (seals(STAMPED, [(1, 16)]), Some(order)),
        ] {
            let mut ledger = clean();
            ledger.absorb(Change::Seals(seals.clone()));
            assert_eq!(
                violations(&ledger),
                Vec::from_iter(conflict.map(|conflict| wrong(&seals, conflict))),
                "{seals:?}"
            );
        }
    }

    #[test]
    fn restored_ledger_has_a_higher_limit() {
        for (count, violations) in [(32, 0), (33, 1)] {
            let mut ledger = clean();
            let mut found = Findings::new(usize::MAX);
            ledger.absorb(Change::Seals(first_files(count)));
            let Ok(()) = find_wrong_seals(&ledger, true, &mut found);
            assert_eq!(found.found_by(Predicate::Seals).len(), violations, "{count} files");
        }
    }
}
