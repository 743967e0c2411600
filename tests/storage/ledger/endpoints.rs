//! Webhook endpoints on disk: records and digest against the in-memory ledger.

use stampede_domain::portal::Endpoint;
use stampede_domain::portal::name::PortalName;
use stampede_domain::{FeatureLevel, LedgerView as _};
use stampede_storage::LedgerStore as _;

use super::contents;
use crate::golden::endpoints::{commands, level_three_commands};
use crate::support::{Twin, assert_sound, entry, open_ledger, raise_level};

#[tokio::test]
async fn endpoint_is_stored_whole() {
    let dir = tempfile::tempdir().unwrap();
    let mut twin = Twin::default();
    let shop = PortalName::new("shop").unwrap();
    let commands = [commands(), level_three_commands()].concat();
    let entries = (1..)
        .zip(commands.chunks(2))
        .map(|(index, commands)| entry(index, index, commands.to_vec()));
    for entry in [raise_level(0, FeatureLevel::LATEST)].into_iter().chain(entries) {
        let ledger = open_ledger(dir.path()).unwrap();
        assert_eq!(ledger.apply(vec![entry.clone()]).await.unwrap(), twin.apply(&[entry]));
        assert_eq!((ledger.meta(), contents(&ledger)), (twin.meta.clone(), twin.ledger.clone()));
        assert_eq!(
            ledger.view().get::<Endpoint>(&shop).ok(),
            twin.ledger.get::<Endpoint>(&shop).ok()
        );
        assert_sound(&ledger);
    }
    assert_eq!(twin.ledger.get::<Endpoint>(&shop).unwrap().unwrap().revision, 14);
}
