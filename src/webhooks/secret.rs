//! Signing secrets, and the signatures of Standard Webhooks (standardwebhooks.com).
//!
//! A secret is derived from a serial key, which only the nodes hold. So no secret appears in the
//! log, an export or a backup, and every leader derives the same secrets.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use stampede_domain::portal::SecretSeed;
use stampede_domain::serial_keys::KeyRing;

/// BLAKE3 `derive_key` context. It must never change, because portals store the derived secrets.
const CONTEXT: &str = "stampede 2026-12-30 signing secrets of webhook endpoints v1";

pub(crate) struct Secret([u8; 32]);

impl Secret {
    /// The error says which serial key this node lacks.
    pub(crate) fn derive(keys: &KeyRing, seed: SecretSeed) -> Result<Self, String> {
        let key = keys
            .get(seed.key)
            .ok_or_else(|| format!("this node lacks the serial key {}", hex::encode(seed.key)))?;
        Ok(Self(*blake3::keyed_hash(&key.derive(CONTEXT), &seed.salt).as_bytes()))
    }

    pub(crate) fn reveal(&self) -> String {
        format!("whsec_{}", STANDARD.encode(self.0))
    }

    pub(super) fn sign(&self, id: &str, unix_seconds: u64, body: &str) -> String {
        let tag = hmac::sign(
            &hmac::Key::new(hmac::HMAC_SHA256, &self.0),
            format!("{id}.{unix_seconds}.{body}").as_bytes(),
        );
        format!("v1,{}", STANDARD.encode(tag))
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::serial_code::SerialKey;

    use super::*;

    /// The expected values come from the Python packages `blake3` and `standardwebhooks`.
    #[test]
    fn secret_and_signature_are_frozen() {
        let key = SerialKey::from_bytes([7; 32]);
        let seed = SecretSeed { key: key.key_check(), salt: [1; 16] };
        let keys = KeyRing::new(key);
        let secret = Secret::derive(&keys, seed).unwrap();
        assert_eq!(secret.reveal(), "whsec_vT20q666YvdOa7wYAPatM0kUVqzZBWf5PcIYVXlLOsY=");
        assert_eq!(
            secret.sign("evt_1", 1_725_000_000, "{}"),
            "v1,Erwj19oy6nc5TCG7sE8Hv543kccM68ny5PhtrJ6iZS8="
        );
        assert!(Secret::derive(&keys, SecretSeed { key: [0; 8], ..seed }).is_err());
    }
}
