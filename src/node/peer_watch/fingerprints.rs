//! Keyed fingerprints of the gateways' secrets, and their comparison between nodes.
//!
//! The key is derived from a serial key, which all nodes share. Without it, a fingerprint cannot
//! confirm a guessed secret. Fingerprints go only to peers: an operator sees a letter for each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use stampede_config::gateway_secrets::{Digests, SecretFile};
use stampede_consensus::proto::SecretFingerprints;
use stampede_domain::KeyCheck;
use stampede_domain::serial_keys::KeyRing;
use stampede_health::gateways::Difference;
use strum::IntoEnumIterator;

/// BLAKE3 `derive_key` context of the fingerprints' key.
const KEY_CONTEXT: &str = "stampede gateway secret fingerprints v1";

/// Makes the fingerprints of the secrets that are loaded now.
#[derive(Clone)]
pub(crate) struct Fingerprinter {
    digests: Arc<ArcSwap<Digests>>,
    /// One for each serial key, because nodes share only some while a new one is rolled out.
    keys: Vec<(KeyCheck, [u8; 32])>,
}

impl Fingerprinter {
    pub(crate) fn new(digests: Arc<ArcSwap<Digests>>, serial_keys: &KeyRing) -> Self {
        let keys = serial_keys.keys().map(|key| (key.key_check(), key.derive(KEY_CONTEXT)));
        Self { digests, keys: keys.collect() }
    }

    pub(crate) fn current(&self) -> Vec<SecretFingerprints> {
        let mut all = Vec::new();
        for (file, digests) in self.digests.load().iter() {
            for (check, key) in &self.keys {
                let fingerprint = |digest: &blake3::Hash| {
                    blake3::keyed_hash(key, digest.as_bytes()).as_bytes().to_vec().into()
                };
                all.push(SecretFingerprints {
                    file: file.key().to_owned(),
                    serial_key_check: check.to_vec().into(),
                    fingerprints: digests.iter().map(fingerprint).collect(),
                });
            }
        }
        all
    }
}

/// Returns the files in which the nodes differ. `reports` has each node's fingerprints.
pub(super) fn compare(reports: &BTreeMap<u64, Vec<SecretFingerprints>>) -> Vec<Difference> {
    SecretFile::iter().filter_map(|file| compare_file(file, reports)).collect()
}

fn compare_file(
    file: SecretFile,
    reports: &BTreeMap<u64, Vec<SecretFingerprints>>,
) -> Option<Difference> {
    let mut by_serial_key = BTreeMap::<&[u8], BTreeMap<u64, BTreeSet<&[u8]>>>::new();
    for (node, report) in reports {
        for held in report.iter().filter(|held| held.file == file.key()) {
            let secrets = held.fingerprints.iter().map(|fingerprint| &fingerprint[..]).collect();
            by_serial_key.entry(&held.serial_key_check[..]).or_default().insert(*node, secrets);
        }
    }
    let by_node = by_serial_key.into_values().max_by_key(BTreeMap::len)?;

    let mut letters = BTreeMap::new();
    let mut unused = 'A'..;
    let mut holders = BTreeMap::<BTreeSet<char>, BTreeSet<u64>>::new();
    for (node, secrets) in by_node {
        let named = secrets
            .into_iter()
            .filter_map(|secret| *letters.entry(secret).or_insert_with(|| unused.next()));
        holders.entry(named.collect()).or_default().insert(node);
    }
    (holders.len() > 1).then_some(Difference { file, holders })
}

#[cfg(test)]
mod tests {
    use stampede_domain::serial_code::SerialKey;

    use super::*;

    fn report(serial_keys: &[u8], tokens: &[&str]) -> Vec<SecretFingerprints> {
        let key = |byte: u8| SerialKey::from_bytes([byte; 32]);
        let mut ring = KeyRing::new(key(serial_keys[0]));
        for byte in serial_keys {
            ring.insert(key(*byte));
        }

        let digests = tokens.iter().map(|token| blake3::hash(token.as_bytes())).collect();
        let digests = Digests::from([(SecretFile::XenditTokens, digests)]);
        Fingerprinter::new(Arc::new(ArcSwap::from_pointee(digests)), &ring).current()
    }

    fn differences<const N: usize>(reports: [Vec<SecretFingerprints>; N]) -> Vec<String> {
        compare(&(1..).zip(reports).collect()).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn fingerprint_depends_on_the_serial_key() {
        assert_ne!(report(&[1], &["old"])[0].fingerprints, report(&[2], &["old"])[0].fingerprints);
    }

    #[test]
    fn order_of_lines_serial_keys_and_silent_peers_make_no_difference() {
        let reports = [
            report(&[1], &["old", "new"]),
            report(&[2, 1], &["new", "old"]),
            report(&[3], &["old", "new"]),
            Vec::new(),
        ];
        assert_eq!(differences(reports), [""; 0]);
    }

    #[test]
    fn difference_says_which_nodes_hold_which_secrets() {
        let reports = [
            report(&[1], &["old"]),
            report(&[2, 1], &["new", "old"]),
            report(&[1], &["old"]),
            report(&[1], &[]),
        ];
        assert_eq!(
            differences(reports),
            ["the nodes' Xendit secrets differ in gateways.xendit_tokens_file: none on node 4; \
              secret A on nodes 1, 3; secrets A and B on node 2"]
        );
    }
}
