//! Text form of an API key: `stampede_ID_SECRET`, with both parts in hexadecimal.

use std::fmt;

use hex::FromHex as _;
use stampede_domain::access::KeyId;

/// The start of every key. Secret scanners recognise a key by this prefix, and a node uses it to
/// tell keys from other systems' tokens.
pub const PREFIX: &str = "stampede_";

/// An API key with its secret. Only [`Self::reveal`] shows the secret.
#[derive(Clone)]
pub struct SecretKey {
    pub id: KeyId,
    secret: [u8; 32],
}

impl SecretKey {
    /// # Errors
    /// The operating system has no random numbers.
    pub fn generate() -> Result<Self, getrandom::Error> {
        let mut key = Self { id: KeyId::default(), secret: [0; 32] };
        getrandom::fill(&mut key.id)?;
        getrandom::fill(&mut key.secret)?;
        Ok(key)
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (id, secret) = text.strip_prefix(PREFIX)?.split_once('_')?;
        Some(Self { id: KeyId::from_hex(id).ok()?, secret: <[u8; 32]>::from_hex(secret).ok()? })
    }

    /// The hash that the cluster stores. Its comparison takes constant time.
    #[must_use]
    pub fn hash(&self) -> blake3::Hash {
        blake3::hash(&self.secret)
    }

    #[must_use]
    pub fn reveal(&self) -> String {
        format!("{PREFIX}{}_{}", hex::encode(self.id), hex::encode(self.secret))
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "API key {}", hex::encode(self.id))
    }
}
