//! Encrypted files. lopdf encrypts the samples, and decrypts the results on its own.

use std::collections::BTreeMap;
use std::sync::Arc;

use lopdf::encryption::crypt_filters::{
    Aes128CryptFilter, Aes256CryptFilter, CryptFilter, Rc4CryptFilter,
};
use lopdf::{Document, EncryptionState, EncryptionVersion, Object, Permissions};

use super::refusals::assert_refused;
use super::sample::{HANDLER, Sample, edit, encrypt};
use super::{ADDITIONAL, LABEL, Reread, seal, stamp_file};
use crate::RejectionKind::{AlreadyStamped, EarlierStampBroken, Encrypted, IsPreview};
use crate::{Layout, Request, plan};

/// RC4 with 40 and 128 bits and as a crypt filter, and AES with 128 and 256 bits.
fn handlers(user_password: &str, permissions: Permissions) -> [EncryptionState; 5] {
    let mut with_id = Document::new();
    with_id.trailer.set("ID", vec![Object::string_literal("id"); 2]);
    let document = &with_id;
    let owner_password = "owner";
    let name = || b"StdCF".to_vec();
    let filters = |filter: Arc<dyn CryptFilter>| BTreeMap::from([(name(), filter)]);
    let with_filter = |filter: Arc<dyn CryptFilter>| EncryptionVersion::V4 {
        document,
        encrypt_metadata: true,
        crypt_filters: filters(filter),
        stream_filter: name(),
        string_filter: name(),
        owner_password,
        user_password,
        permissions,
    };
    let versions = [
        EncryptionVersion::V1 { document, owner_password, user_password, permissions },
        EncryptionVersion::V2 {
            document,
            owner_password,
            user_password,
            key_length: 128,
            permissions,
        },
        with_filter(Arc::new(Rc4CryptFilter)),
        with_filter(Arc::new(Aes128CryptFilter)),
        EncryptionVersion::V5 {
            encrypt_metadata: true,
            crypt_filters: filters(Arc::new(Aes256CryptFilter)),
            file_encryption_key: &[7; 32],
            stream_filter: name(),
            string_filter: name(),
            owner_password,
            user_password,
            permissions,
        },
    ];
    versions.map(|version| EncryptionState::try_from(version).unwrap())
}

/// Writes a value of the encryption dictionary.
fn spell(value: &Object) -> String {
    match value {
        Object::Boolean(value) => value.to_string(),
        Object::Integer(value) => value.to_string(),
        Object::Name(name) => format!("/{}", name.escape_ascii()),
        Object::String(bytes, _) => format!("<{}>", hex::encode(bytes)),
        Object::Dictionary(entries) => {
            let entries: Vec<_> = entries
                .iter()
                .map(|(key, value)| format!("/{} {}", key.escape_ascii(), spell(value)))
                .collect();
            format!("<<{}>>", entries.concat())
        }
        other => panic!("unexpected value {other:?}"),
    }
}

fn dictionary(state: &EncryptionState) -> String {
    spell(&Object::Dictionary(state.encode().unwrap()))
}

fn protected(state: &EncryptionState) -> Sample {
    Sample::new()
        .encrypted(state)
        .object(HANDLER, dictionary(state))
        .trailer(&format!("/Encrypt {HANDLER} 0 R/ID[(id)(id)]"))
}

#[test]
fn file_with_only_an_owner_password_takes_two_stamps() {
    for state in handlers("", Permissions::MODIFIABLE | Permissions::ANNOTABLE) {
        for original in [protected(&state).table(), protected(&state).packed()] {
            let once = stamp_file(&original);
            assert!(once == stamp_file(&original));
            let file = Reread::new(&seal(&once, &ADDITIONAL).unwrap());
            assert!(file.0.was_encrypted());
            assert_eq!(file.pages_with_label(), [1]);
            assert_eq!(file.get(file.widget(), "T").as_str().unwrap(), b"Meterai2");
            let signature = file.get(file.widget(), "V").as_dict().unwrap();
            let code = file.get(signature, "Stampede_Code").as_str().unwrap();
            assert_eq!(code, LABEL.code.as_bytes());
            let appearances = file.get(file.widget(), "AP").as_dict().unwrap();
            let drawing = file.get(appearances, "N").as_stream().unwrap();
            assert!(drawing.content == LABEL.drawing(Layout::Second));
        }
    }
}

#[test]
fn repeated_strings_keep_their_meaning() {
    for state in handlers("", Permissions::all()) {
        // The list of annotations is shared, so the incremental update copies it into the page.
        let with_strings = |title: &str, note: &str| {
            protected(&state)
                .page(&format!("/Title{title}/Annots 4 0 R/Shared 4 0 R"))
                .object(4, format!("[<</Contents{note}>>]"))
        };
        let string = |number: u32, text: &str| {
            format!("<{}>", hex::encode(encrypt(&state, number, text.as_bytes())))
        };
        let table = with_strings(&string(3, "Surat"), &string(4, "Catatan")).table();
        let packed = with_strings("(Surat)", "(Catatan)").packed();
        for original in [table, packed] {
            let file = Reread::new(&stamp_file(&original));
            let page = file.0.get_dictionary((3, 0)).unwrap();
            assert_eq!(file.get(page, "Title").as_str().unwrap(), b"Surat");
            let note = file.get(page, "Annots").as_array().unwrap()[0].as_dict().unwrap();
            assert_eq!(file.get(note, "Contents").as_str().unwrap(), b"Catatan");
        }
    }
}

#[test]
fn stamp_and_preview_are_recognized_with_the_handler_in_a_faulty_trailer() {
    let [.., state, _] = handlers("", Permissions::all());
    let trailer = format!("/Prev 0/Encrypt{}/ID[(id)(id)]", dictionary(&state));
    let original = Sample::new().trailer(&trailer).table();
    let sealed = stamp_file(&original);
    assert_refused(&sealed, &Request::default(), AlreadyStamped, "additional");
    let changed = edit(&sealed, "%PDF-1.7", "%PDF-1.6");
    assert_refused(&changed, &ADDITIONAL, EarlierStampBroken, "changed");
    let preview = plan(&original, &ADDITIONAL).unwrap().preview();
    assert_refused(&[original, preview].concat(), &ADDITIONAL, IsPreview, "preview");
}

#[test]
fn password_and_permissions_are_respected() {
    for (password, permissions, cause) in [
        ("user", Permissions::all(), "opens only with a password"),
        ("", Permissions::all() - Permissions::MODIFIABLE, "permissions forbid"),
        ("", Permissions::all() - Permissions::ANNOTABLE, "permissions forbid"),
    ] {
        for state in handlers(password, permissions) {
            assert_refused(&protected(&state).packed(), &ADDITIONAL, Encrypted, cause);
        }
    }
}
