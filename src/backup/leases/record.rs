//! Lease record: the whole state of a lease log, as one JSON document with a checksum.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stampede_base::clock;
use stampede_domain::series::SeriesTerms;
use stampede_domain::{KeyCheck, Series, SeriesCode, StampNumber};

use super::address::Address;
use crate::hash_of;
use crate::location::Location;
use crate::manifest::{Member, decode_versioned, has_control_character};

/// Version of a record. Readers ignore unknown keys, so an addition needs no new version.
const VERSION: u32 = 1;
/// Stands for the checksum while it is computed.
const NO_CHECKSUM: &str = "none";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) checksum: String,
    pub(super) version: u32,
    /// As in the object's name.
    pub(super) number: u64,
    /// Differs between writers, so that one can tell whether the stored record is its own.
    pub(super) write_id: String,
    pub(super) written_at_ms: u64,
    /// The id of the only cluster that may renew the lease.
    pub(super) holder: String,
    /// The holder issues only below the ceilings.
    pub(super) is_bounded: bool,
    /// No lost history before the holder's can have issued a series that is not listed.
    pub(super) knows_all_series: bool,
    /// The target that the record was written to.
    pub(super) target: Address,
    /// The target in which the holder goes on.
    pub(super) continued_in: Option<Address>,
    /// The revision of the leases in the holder's ledger before this record.
    pub(super) revision: u64,
    /// An entry that the holder had committed. A restore's record has none.
    pub(super) history: Option<HistoryPoint>,
    /// In the order in which they were opened. A ceiling never falls.
    pub(super) series: Vec<LeasedSeries>,
    /// Oldest first.
    pub(super) restores: Vec<RestoreRecord>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HistoryPoint {
    pub(super) log_index: u64,
    pub(super) audit_head: String,
}

/// A restore that took the lease.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreRecord {
    /// The cluster that it made.
    pub cluster_id: String,
    pub cluster_name: String,
    /// The cluster whose history it continues.
    pub(crate) from_cluster_id: String,
    pub at_ms: u64,
    /// Its floors were proven ceilings.
    pub was_proven: bool,
    /// The first number to issue, by series.
    pub floors: BTreeMap<String, u64>,
    pub(super) backup_target: Option<Address>,
    pub members: Vec<Member>,
}

impl RestoreRecord {
    pub fn backup_location(&self) -> Option<&Location> {
        self.backup_target.as_ref().map(|address| &address.location)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "StoredSeries", try_from = "StoredSeries")]
pub(super) struct LeasedSeries {
    pub(super) terms: SeriesTerms,
    /// Exclusive.
    pub(super) ceiling: u64,
}

#[derive(Serialize, Deserialize)]
struct StoredSeries {
    code: String,
    first_number: u64,
    capacity: u64,
    face_value_idr: u64,
    payment_window_ms: u64,
    key_check: String,
    ceiling: u64,
}

impl From<LeasedSeries> for StoredSeries {
    fn from(LeasedSeries { terms, ceiling }: LeasedSeries) -> Self {
        Self {
            code: terms.code().to_string(),
            first_number: terms.first_number().get(),
            capacity: terms.capacity(),
            face_value_idr: terms.face_value().as_idr(),
            payment_window_ms: terms.payment_window_ms(),
            key_check: hex::encode(terms.key_check()),
            ceiling,
        }
    }
}

impl TryFrom<StoredSeries> for LeasedSeries {
    type Error = Box<dyn std::error::Error>;

    fn try_from(stored: StoredSeries) -> Result<Self, Self::Error> {
        let mut key_check = KeyCheck::default();
        hex::decode_to_slice(&stored.key_check, &mut key_check)?;
        let code = SeriesCode::new(&stored.code)?;
        let first = StampNumber::new(stored.first_number)?;
        let terms = SeriesTerms::new(
            code,
            first,
            stored.capacity,
            stored.face_value_idr,
            stored.payment_window_ms,
            key_check,
        )?;
        Ok(Self { terms, ceiling: stored.ceiling })
    }
}

/// Returns the terms with which `series` was opened, without a floor.
pub fn terms_of(series: &Series) -> SeriesTerms {
    let Series { code, first_number, capacity, face_value, payment_window_ms, key_check, .. } =
        *series;
    SeriesTerms::new(
        code,
        first_number,
        capacity,
        face_value.as_idr(),
        payment_window_ms,
        key_check,
    )
    .expect("the series was opened with these terms")
}

/// Adds `more` to `series`. Of two with one code, the one with the higher ceiling stays.
pub(super) fn raise(series: &mut Vec<LeasedSeries>, more: impl IntoIterator<Item = LeasedSeries>) {
    for next in more {
        match series.iter_mut().find(|known| known.terms.code() == next.terms.code()) {
            Some(known) if known.ceiling < next.ceiling => *known = next,
            Some(_) => {}
            None => series.push(next),
        }
    }
}

/// Adds those of `more` that `restores` lack. The order is that of the logs, which no clock
/// changes.
pub(super) fn add_restores(restores: &mut Vec<RestoreRecord>, more: &[RestoreRecord]) {
    for restore in more {
        if restores.iter().all(|known| known.cluster_id != restore.cluster_id) {
            restores.push(restore.clone());
        }
    }
}

impl Record {
    /// Returns a record that promises nothing. The log gives it its number.
    pub(super) fn new(holder: &str, target: &Address) -> Self {
        Self {
            checksum: NO_CHECKSUM.to_owned(),
            version: VERSION,
            number: 0,
            write_id: uuid::Uuid::now_v7().to_string(),
            written_at_ms: clock::unix_ms(),
            holder: holder.to_owned(),
            is_bounded: false,
            knows_all_series: false,
            target: target.clone(),
            continued_in: None,
            revision: 0,
            history: None,
            series: Vec::new(),
            restores: Vec::new(),
        }
    }

    /// Returns the ids of the holder, and of all clusters that the restores made or continued.
    pub(super) fn lineage(&self) -> impl Iterator<Item = &String> {
        let restored = self
            .restores
            .iter()
            .flat_map(|restore| [&restore.cluster_id, &restore.from_cluster_id]);
        restored.chain([&self.holder])
    }

    /// The checksum is the first value, and covers the text with a placeholder in its place.
    pub(super) fn encode(&self) -> Vec<u8> {
        let blank = Self { checksum: NO_CHECKSUM.to_owned(), ..self.clone() };
        let text =
            serde_json::to_string_pretty(&blank).expect("a record has only strings and integers");
        text.replacen(NO_CHECKSUM, &hash_of(text.as_bytes()), 1).into_bytes()
    }

    /// `what` names the record in the error.
    pub(super) fn decode(what: &str, number: u64, bytes: &[u8]) -> Result<Self, String> {
        let record: Self = decode_versioned(what, bytes).map_err(|failure| failure.message)?;
        let blank = String::from_utf8_lossy(bytes).replacen(&record.checksum, NO_CHECKSUM, 1);
        if hash_of(blank.as_bytes()) != record.checksum
            || has_control_character(&serde_json::json!(record))
        {
            return Err(format!("{what} is altered: it differs from its checksum"));
        }
        if record.number != number {
            return Err(format!("{what} was renamed: it was written as record {}", record.number));
        }
        Ok(record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_altered_byte_or_name_is_noticed() {
        let terms = SeriesTerms::new(
            SeriesCode::new("CPA").unwrap(),
            StampNumber::new(0).unwrap(),
            900,
            10,
            60_000,
            [7; 8],
        );
        let series = vec![LeasedSeries { terms: terms.unwrap(), ceiling: 450 }];
        let record = Record { number: 3, series, ..Record::new("a", &"/a#1-2".parse().unwrap()) };
        let bytes = record.encode();
        assert_eq!(Record::decode("it", 3, &bytes).unwrap().series, record.series);
        assert!(Record::decode("it", 4, &bytes).is_err());
        for at in 0..bytes.len() {
            let mut altered = bytes.clone();
            altered[at] ^= 1;
            assert!(Record::decode("it", 3, &altered).is_err(), "byte {at}");
        }
    }
}
