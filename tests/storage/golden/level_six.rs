//! Samples of the state of a series, which only feature level 6 stores.

use prost::Message;
use stampede_domain::series::{StateChange, StateSetting};
use stampede_domain::{Action, Command, Outcome, Reply, Series, SeriesState};
use stampede_storage::codec;
use stampede_storage::codec::Encoding;
use strum::IntoEnumIterator;

use super::{place, series};
use crate::support::series_code;

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let mut all = Vec::new();
    for state in SeriesState::iter() {
        let change = StateChange { series: series_code(1), state, version: 5 };
        let command = Command::new(Action::SetSeriesState(change));
        let stored = codec::command_to_proto(&command);
        assert_eq!(codec::command_from_proto(&stored).unwrap(), command);
        all.push(("change of a series' state", stored.encode_to_vec()));
    }

    let reply = Reply { place: place(9), replayed: false, outcome: Outcome::SeriesStateSet };
    all.push(("state of a series set", codec::reply_to_proto(&reply).encode_to_vec()));

    let setting = StateSetting { state: SeriesState::Paused, version: 5, place: place(9) };
    let paused = Series { setting: Some(setting), ..series() };
    let stored = paused.encode();
    assert_eq!(Series::decode(&stored).unwrap(), paused);
    all.push(("paused series", stored));
    all
}
