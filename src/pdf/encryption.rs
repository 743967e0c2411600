//! The standard security handler (ISO 32000-2, 7.6.4), for files that open without a password.
//!
//! Such a file has only an owner password, so its key can be computed from the file and is no
//! secret. lopdf derives the key and decrypts. An incremental update must be encrypted too, but
//! lopdf would draw random initialization vectors for AES. This module derives the vectors from the
//! key and the data instead, so that a repeated request gives the same bytes.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeEncrypt, KeyIvInit};
use aes::{Aes128, Aes256};
use lopdf::encryption::crypt_filters::{
    Aes128CryptFilter, Aes256CryptFilter, CryptFilter, Rc4CryptFilter,
};
use lopdf::encryption::{DecryptionError, PasswordAlgorithm};
use lopdf::{Dictionary, Document, EncryptionState, Object, ObjectId, Permissions};
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};

use super::rejection::PRINT_AGAIN;
use super::syntax::map_strings;
use super::{Rejection, RejectionKind};

const AES_BLOCK_BYTES: usize = 16;

/// The algorithm of a file's strings and streams, with the file's key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Cipher {
    Rc4(Vec<u8>),
    Aes128([u8; 16]),
    Aes256([u8; 32]),
}

impl Cipher {
    /// Opens a file with the empty password, and checks that its author permits a signature field.
    /// The arguments are the trailer's `Encrypt` and `ID`.
    pub(super) fn open(handler: &Dictionary, file_id: &Object) -> Result<Self, Rejection> {
        let mut document = Document::new();
        let handler_id = document.add_object(handler.clone());
        document.trailer.set("Encrypt", handler_id);
        document.trailer.set("ID", file_id.clone());
        let algorithm = PasswordAlgorithm::try_from(&document).map_err(|_| unsupported())?;
        match algorithm.authenticate_user_password(&document, "") {
            Ok(()) => {}
            Err(DecryptionError::IncorrectPassword) => return Err(needs_password()),
            Err(_) => return Err(unsupported()),
        }
        let state = EncryptionState::decode(&document, "").map_err(|_| unsupported())?;
        // Adding a field needs both permissions. The permission to fill in forms covers only
        // existing fields.
        if !state.permissions().contains(Permissions::MODIFIABLE | Permissions::ANNOTABLE) {
            return Err(forbidden());
        }
        Self::from_state(&state).ok_or_else(unsupported)
    }

    fn from_state(state: &EncryptionState) -> Option<Self> {
        let key = state.file_encryption_key();
        if state.version() < 4 {
            return Some(Self::Rc4(key.to_vec()));
        }
        let name = state.default_stream_filter();
        if name != state.default_string_filter() {
            return None;
        }
        match state.crypt_filters().get(name)?.method() {
            b"V2" => Some(Self::Rc4(key.to_vec())),
            b"AESV2" => key.try_into().ok().map(Self::Aes128),
            b"AESV3" => key.try_into().ok().map(Self::Aes256),
            _ => None,
        }
    }

    fn object_key(&self, id: ObjectId) -> Vec<u8> {
        let key = match self {
            Self::Rc4(key) => Rc4CryptFilter.compute_key(key, id),
            Self::Aes128(key) => Aes128CryptFilter.compute_key(key, id),
            Self::Aes256(key) => Aes256CryptFilter.compute_key(key, id),
        };
        key.expect("these filters derive a key from any bytes")
    }

    /// Decrypts a string or the stream of object `id`. `None` if the data is no valid ciphertext.
    pub(super) fn decrypt(&self, id: ObjectId, data: &[u8]) -> Option<Vec<u8>> {
        let key = self.object_key(id);
        match self {
            Self::Rc4(_) => Rc4CryptFilter.decrypt(&key, data).ok(),
            Self::Aes128(_) => Aes128CryptFilter.decrypt(&key, data).ok(),
            Self::Aes256(_) => Aes256CryptFilter.decrypt(&key, data).ok(),
        }
    }

    /// Decrypts the strings in a parsed value of object `id`, for the checks of the form. A string
    /// that is not valid ciphertext is left unchanged, because a signature's value is never
    /// encrypted.
    pub(super) fn decrypt_strings(&self, id: ObjectId, value: &mut Object) {
        match value {
            Object::String(text, _) => {
                if let Some(plain) = self.decrypt(id, text) {
                    *text = plain;
                }
            }
            Object::Array(array) => {
                array.iter_mut().for_each(|element| self.decrypt_strings(id, element));
            }
            Object::Dictionary(dictionary) => {
                dictionary.iter_mut().for_each(|(_, entry)| self.decrypt_strings(id, entry));
            }
            _ => {}
        }
    }

    /// Encrypts a string or the stream of object `id`.
    pub(super) fn encrypt(&self, id: ObjectId, data: &[u8]) -> Vec<u8> {
        let key = self.object_key(id);
        match self {
            Self::Rc4(_) => Rc4CryptFilter.encrypt(&key, data).expect("RC4 takes any bytes"),
            Self::Aes128(_) => encrypt_blocks::<cbc::Encryptor<Aes128>>(&key, data),
            Self::Aes256(_) => encrypt_blocks::<cbc::Encryptor<Aes256>>(&key, data),
        }
    }

    /// Encrypts the strings in `text`, which is PDF syntax for object `id`.
    pub(super) fn encrypt_strings(&self, id: ObjectId, text: &[u8]) -> Option<Vec<u8>> {
        map_strings(text, |plain| Some(self.encrypt(id, plain)))
    }
}

/// Returns the initialization vector, followed by the padded and encrypted data.
fn encrypt_blocks<Mode: KeyIvInit + BlockModeEncrypt>(key: &[u8], data: &[u8]) -> Vec<u8> {
    let mut context = Context::new(&SHA256);
    context.update(key);
    context.update(data);
    let digest = context.finish();
    let vector = &digest.as_ref()[..AES_BLOCK_BYTES];
    let mode = Mode::new_from_slices(key, vector).expect("the key has its algorithm's length");
    let mut buffer = data.to_vec();
    buffer.resize(data.len() + AES_BLOCK_BYTES, 0);
    let blocks = mode
        .encrypt_padded::<Pkcs7>(&mut buffer, data.len())
        .expect("the padding is at most one block");
    [vector, blocks].concat()
}

fn needs_password() -> Rejection {
    RejectionKind::Encrypted.because(format!(
        "the PDF is encrypted, and opens only with a password: save it without protection, or \
         {PRINT_AGAIN}"
    ))
}

fn forbidden() -> Rejection {
    RejectionKind::Encrypted.because(
        "the PDF is protected, and its permissions forbid a new signature: ask its author for a \
         copy without protection, or one that permits changes and comments",
    )
}

fn unsupported() -> Rejection {
    RejectionKind::Encrypted.because(format!(
        "the PDF is encrypted in a way that is not supported: save it without protection, or \
         {PRINT_AGAIN}"
    ))
}
