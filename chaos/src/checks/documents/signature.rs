//! Verification of the last stamp's signature in a PDF: a detached CMS signature (RFC 5652) over
//! every byte but its own.
//!
//! `stampede cert signing` makes P-256 keys, so no other algorithm is known here.

use std::io;
use std::path::Path;

use cms::cert::x509::Certificate;
use cms::content_info::ContentInfo;
use cms::signed_data::SignedData;
use der::asn1::{ObjectIdentifier, OctetString};
use der::{Decode, Encode, SliceReader};
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use stampede_chaos_history::wire::uploads::sha256;

/// Opens the part of a signature dictionary that names its stamp.
pub(super) const CODE_KEY: &str = "/Stampede_Code(";
pub(super) const MESSAGE_DIGEST: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.113549.1.9.4");

/// The public key of the first certificate in a PEM file.
pub(super) fn public_key(chain: &Path) -> io::Result<Vec<u8>> {
    let der = CertificateDer::from_pem_file(chain).map_err(io::Error::other)?;
    let certificate = Certificate::from_der(&der).map_err(io::Error::other)?;
    Ok(certificate.tbs_certificate.subject_public_key_info.subject_public_key.raw_bytes().to_vec())
}

pub(super) fn find(bytes: &[u8], text: &str) -> Option<usize> {
    bytes.windows(text.len()).position(|window| window == text.as_bytes())
}

/// Checks that the PDF update which begins at `update_at` has a signature that names the stamp
/// `code` and covers the whole file.
pub(super) fn verify(
    file: &[u8],
    update_at: usize,
    code: &str,
    public_key: &[u8],
) -> Result<(), &'static str> {
    let opening = format!("{CODE_KEY}{code})/ByteRange[");
    let range_at = update_at
        + find(&file[update_at..], &opening).ok_or("has no signature with its code")?
        + opening.len();
    let (hole_at, hole_end) =
        hole(file, range_at).ok_or("has a signature that does not cover the whole file")?;
    let signed =
        signed_data(&file[hole_at + 1..hole_end - 1]).ok_or("has a signature that is not CMS")?;
    let [signer] = signed.signer_infos.0.as_slice() else {
        return Err("has a signature without exactly one signer");
    };
    let attributes =
        signer.signed_attrs.as_ref().ok_or("has a signature without signed attributes")?;
    let stated = attributes.iter().find(|attribute| attribute.oid == MESSAGE_DIGEST);
    let stated =
        stated.and_then(|attribute| attribute.values.get(0)?.decode_as::<OctetString>().ok());
    if stated.is_none_or(|stated| {
        stated.as_bytes() != sha256(&[&file[..hole_at], &file[hole_end..]].concat())
    }) {
        return Err("has a signature of other bytes");
    }
    let message = attributes.to_der().map_err(|_| "has a signature that is not CMS")?;
    let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, public_key);
    key.verify(&message, signer.signature.as_bytes())
        .map_err(|_| "has a signature that the run's key did not make")
}

/// Returns the start and end of the bytes that the `/ByteRange` at `range_at` leaves unsigned.
/// Returns `None` unless those bytes are exactly the signature's own `/Contents` string.
fn hole(file: &[u8], range_at: usize) -> Option<(usize, usize)> {
    const CLOSING: &str = "]/Contents<";
    let range_end = range_at + find(&file[range_at..], CLOSING)?;
    let numbers = std::str::from_utf8(&file[range_at..range_end])
        .ok()?
        .split_whitespace()
        .map(|word| word.parse().ok());
    let numbers: Vec<usize> = numbers.collect::<Option<_>>()?;
    let hole_at = range_end + CLOSING.len() - 1;
    let hole_end = hole_at + find(&file[hole_at..], ">")? + 1;
    (numbers == [0, hole_at, hole_end, file.len() - hole_end]).then_some((hole_at, hole_end))
}

/// Decodes a hexadecimal CMS signature, ignoring the zeros that pad it.
fn signed_data(hex: &[u8]) -> Option<SignedData> {
    let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
    let der: Vec<u8> = hex.chunks(2).map(byte).collect::<Option<_>>()?;
    let mut reader = SliceReader::new(&der).ok()?;
    let info = ContentInfo::decode(&mut reader).ok()?;
    info.content.decode_as().ok()
}
