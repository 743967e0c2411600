//! Tests of V31: a clean run, and one alteration of it for each fault.

use std::io::Write;

use cms::cert::x509::attr::Attribute;
use cms::cert::x509::ext::pkix::SubjectKeyIdentifier;
use cms::cert::x509::spki::AlgorithmIdentifierOwned;
use cms::content_info::{CmsVersion, ContentInfo};
use cms::signed_data::{EncapsulatedContentInfo, SignedData, SignerIdentifier, SignerInfo};
use der::asn1::{ObjectIdentifier, OctetString, SetOfVec};
use der::{Any, Encode};
use flate2::Compression;
use flate2::write::ZlibEncoder;
use qrcode::{Color, QrCode};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair};
use stampede_chaos_history::wire::uploads::{CONNECTION_BROKEN, Call, Listing, Upload, sha256};
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_proto::admin::{Seal, Seals, Series, Stamping};
use stampede_chaos_proto::v1::{Order, Position, VerifySerialResponse};

use super::observed::UPDATE_BYTES_MAX;
use super::signature::{CODE_KEY, MESSAGE_DIGEST};
use super::timeline::Window;
use super::*;

const ACCOUNT: &str = "account-documents-1";
const ORDER: &str = "order-1";
const CODES: SerialCodes = SerialCodes::new([7; 32]);
/// The indexes of the clean run's uploads.
const BROKEN: usize = 0;
const SERVED: usize = 1;
const PREVIEW: usize = 2;
const REFUSED: usize = 3;

fn key_pair() -> EcdsaKeyPair {
    let algorithm = &ECDSA_P256_SHA256_ASN1_SIGNING;
    let random = SystemRandom::new();
    EcdsaKeyPair::from_pkcs8(
        algorithm,
        EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap().as_ref(),
        &random,
    )
    .unwrap()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn cms(key: &EcdsaKeyPair, message: &[u8]) -> Vec<u8> {
    let algorithm =
        |oid| AlgorithmIdentifierOwned { oid: ObjectIdentifier::new_unwrap(oid), parameters: None };
    let digest = Any::encode_from(&OctetString::new(sha256(message)).unwrap()).unwrap();
    let attributes = SetOfVec::try_from([Attribute {
        oid: MESSAGE_DIGEST,
        values: [digest].try_into().unwrap(),
    }])
    .unwrap();
    let signature = key.sign(&SystemRandom::new(), &attributes.to_der().unwrap()).unwrap();
    let signer = SignerInfo {
        version: CmsVersion::V3,
        sid: SignerIdentifier::SubjectKeyIdentifier(SubjectKeyIdentifier(
            OctetString::new([1]).unwrap(),
        )),
        digest_alg: algorithm("2.16.840.1.101.3.4.2.1"),
        signed_attrs: Some(attributes),
        signature_algorithm: algorithm("1.2.840.10045.4.3.2"),
        signature: OctetString::new(signature.as_ref()).unwrap(),
        unsigned_attrs: None,
    };
    let econtent_type = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.1");
    let signed = SignedData {
        version: CmsVersion::V3,
        digest_algorithms: SetOfVec::new(),
        encap_content_info: EncapsulatedContentInfo { econtent_type, econtent: None },
        certificates: None,
        crls: None,
        signer_infos: vec![signer].try_into().unwrap(),
    };
    let content_type = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.2");
    ContentInfo { content_type, content: Any::encode_from(&signed).unwrap() }.to_der().unwrap()
}

/// Draws a label with a QR code of `address`. A character stands for its own outline.
fn drawing(lines: &[&str], address: &str) -> String {
    let mut drawing = String::new();
    for line in lines {
        drawing.extend(line.chars().map(|character| format!("{character} cm ")));
        drawing += "Q\n";
    }

    let qr = QrCode::new(address).unwrap();
    for (at, colour) in qr.to_colors().into_iter().enumerate() {
        if colour == Color::Dark {
            drawing += &format!("{} {} 1 1 re ", at % qr.width(), at / qr.width());
        }
    }
    drawing + "f"
}

fn address(number: u64) -> String {
    format!("https://stamps.example/verify/{}", code(number))
}

/// Builds a file from `original`, `filler`, a correct label, and a signature that covers them.
fn signed(key: &EcdsaKeyPair, original: &str, filler: &str) -> Vec<u8> {
    let label = drawing(&["title", "Rp10.000", &code(100), "time"], &address(100));
    signed_with_label(key, &format!("{original}{filler}"), &label)
}

fn signed_with_label(key: &EcdsaKeyPair, start: &str, drawing: &str) -> Vec<u8> {
    const HEX_DIGITS: usize = 600;
    let form = format!("{start}/Subtype/Form>>stream\n").into_bytes();
    let mut label = ZlibEncoder::new(form, Compression::default());
    label.write_all(drawing.as_bytes()).unwrap();
    let label = label.finish().unwrap();

    let head = |range: &str| {
        let entries = format!("{CODE_KEY}{})/ByteRange[{range:<30}]/Contents", code(100));
        [&label, entries.as_bytes()].concat()
    };
    let hole_at = head("").len();
    let tail = b">>%%EOF";
    let head = head(&format!("0 {hole_at} {} {}", hole_at + HEX_DIGITS + 2, tail.len()));

    let signature = hex(&cms(key, &[&head[..], tail].concat()));
    [&head, format!("<{signature:0<HEX_DIGITS$}>").as_bytes(), tail].concat()
}

fn code(number: u64) -> String {
    CODES.code(*b"A24", number)
}

fn served(file: Vec<u8>, code: String) -> Response {
    Response {
        status: 200,
        code,
        order_id: ORDER.into(),
        sha256: hex(&sha256(&file)),
        file,
        ..Response::default()
    }
}

fn problem(reason: &str, effect: &str) -> Response {
    Response { status: 422, reason: reason.into(), effect: effect.into(), ..Response::default() }
}

fn used(number: u64, original: &str, reference: &str) -> UsedStamp {
    let order_id = ORDER.into();
    let series_code = "A24".into();
    let document_sha256 = sha256(original.as_bytes()).to_vec();
    let document_ref = reference.into();
    UsedStamp {
        order_id,
        series_code,
        number,
        code: code(number),
        document_sha256,
        document_ref,
        ..UsedStamp::default()
    }
}

fn fault(kind: &str) -> Window {
    let kind = kind.into();
    let healthy_ns = None;
    Window {
        fault: 1,
        kind,
        injected_ns: 15,
        fired_ns: 15,
        healthy_ns,
        undone_ns: 50,
        on_leader: true,
        targets: 1,
    }
}

struct Run {
    key: EcdsaKeyPair,
    uploads: Vec<Upload>,
    /// Stamp n was used at log index n.
    stamps: Vec<UsedStamp>,
    /// The account's list of stamps. `None` means that the list matches the ledger.
    listed: Option<Vec<UsedStamp>>,
    checks: Vec<Check>,
    /// The calls that follow `uploads` and `checks`.
    later_calls: Vec<Call>,
    faults: Vec<Window>,
    /// The time at which each log index was known to be committed.
    shown: Vec<(u64, u64)>,
    restore: Restore,
}

impl Run {
    /// A kill interrupts a request, and the other sealer serves it. A preview and a refusal follow.
    fn clean() -> Self {
        let key = key_pair();
        let file = signed(&key, "letter", "label");
        let upload = |original: &str, reference: &str, sealer: u32, response| Upload {
            account: ACCOUNT.into(),
            original: original.into(),
            reference: reference.into(),
            use_case: "plain".into(),
            sealer,
            sent_ns: 10 * u64::from(sealer),
            ended_ns: 10 * u64::from(sealer) + 9,
            response,
            ..Upload::default()
        };
        let uploads = vec![
            upload(
                "letter",
                "a",
                1,
                Response { reason: CONNECTION_BROKEN.into(), ..Response::default() },
            ),
            upload("letter", "a", 2, served(file.clone(), code(100))),
            Upload {
                is_preview: true,
                ..upload("draft", "", 1, served(b"draft specimen".into(), String::new()))
            },
            Upload {
                refusal: "NOT_A_PDF".into(),
                ..upload("junk", "", 1, problem("NOT_A_PDF", "none"))
            },
        ];
        let check = |(is_final, is_of_changed_copy): (bool, bool)| {
            let status = SerialStatus::Stamped.into();
            let seal_matches = !is_of_changed_copy;
            let response = VerifySerialResponse {
                status,
                seal_matches,
                document_matches: seal_matches,
                ..Default::default()
            };
            Check {
                code: code(100),
                file_sha256: sha256(&file).to_vec(),
                is_of_changed_copy,
                is_final,
                response,
            }
        };
        let checks = [(false, false), (true, false), (true, true)].map(check).into();
        let stamps = vec![UsedStamp {
            sealed_sha256: vec![sha256(&file).to_vec()],
            ..used(100, "letter", "a")
        }];
        let faults = vec![fault("kill-sealer"), fault("kill-leader")];
        Self {
            key,
            uploads,
            stamps,
            listed: None,
            checks,
            later_calls: Vec::new(),
            faults,
            shown: vec![(100, 18)],
            restore: Restore::default(),
        }
    }

    /// A restore follows the uploads, and acknowledges the file's receipt.
    fn add_restore(&mut self) {
        self.uploads[SERVED].response.recovery_receipt = "sr1.a".into();
        self.restore.restored_ns = 100;
        self.restore.old_accounts.insert(ACCOUNT.into());
        self.restore.receipts.insert("sr1.a".into(), Some(120));
    }

    /// Replaces the file that was served, in the response and in the ledger.
    fn serve(&mut self, file: Vec<u8>) {
        self.stamps[0].sealed_sha256 = vec![sha256(&file).to_vec()];
        self.uploads[SERVED].response = served(file, code(100));
    }

    fn scan(&self) -> Vec<Item> {
        let mut items = vec![Item::Order(Order {
            order_id: ORDER.into(),
            account_id: ACCOUNT.into(),
            ..Order::default()
        })];
        let series_code = "A24".into();
        items.push(Item::Series(Series {
            series_code,
            face_value_idr: 10_000,
            ..Series::default()
        }));
        for used in self.stamps.iter().cloned() {
            let UsedStamp {
                order_id,
                series_code,
                number,
                document_sha256,
                document_ref,
                sealed_sha256,
                ..
            } = used;
            let seal = |sealed_sha256| Seal {
                series_code: series_code.clone(),
                number,
                sealed_sha256,
                ..Seal::default()
            };
            items.push(Item::Seals(Seals { files: sealed_sha256.into_iter().map(seal).collect() }));
            let position = Some(Position { log_index: number, offset: 0 });
            let stamping = Stamping {
                order_id,
                series_code,
                number,
                document_sha256,
                document_ref,
                position,
                ..Default::default()
            };
            items.push(Item::Stamping(stamping));
        }
        items
    }
}

fn checked(alter: impl FnOnce(&mut Run)) -> (Finding, DocumentResults) {
    let mut run = Run::clean();
    alter(&mut run);
    let scan = run.scan();
    let own = run.stamps.into_iter().rev().filter(|used| used.order_id == ORDER);
    let listing = Call::Listing(Listing {
        account: ACCOUNT.into(),
        stamps: run.listed.unwrap_or_else(|| own.collect()),
    });
    let uploads = run.uploads.into_iter().map(|upload| Call::Upload(Box::new(upload)));
    let calls = uploads.chain(run.checks.into_iter().map(Call::Check));
    let calls = calls.chain(run.later_calls).chain([listing]);
    let mut seen = Observed::new(
        calls.map(Ok),
        scan.into_iter().map(Ok),
        &CODES,
        run.key.public_key().as_ref(),
    )
    .unwrap();
    seen.restore = run.restore;
    let results = DocumentResults::from_observed(&seen, &run.faults);
    let required = ["plain", "stamps", "interrupted", "retried", "leader_kills"]
        .map(|name| (name.to_owned(), 1))
        .into();
    (
        check(&seen, &CommitProgress::of(&run.shown.into_iter().collect()), &results, &required),
        results,
    )
}

type Row = (fn(&mut Run), &'static str);

/// Each alteration causes exactly one violation.
fn assert_violations(rows: &[Row]) {
    for (alter, expected) in rows {
        let shown = checked(alter).0.shown;
        assert!(
            matches!(&shown[..], [only] if only.text.contains(expected)),
            "{expected}: {shown:?}"
        );
    }
}

#[test]
fn clean_run_holds() {
    let (finding, results) = checked(|_| {});
    assert_eq!((finding.shown, finding.inconclusive, finding.checked), (vec![], vec![], 5));
    assert!(
        results
            .to_string()
            .starts_with("1 stamps on 1 files, from 4 uploads of which kills interrupted 1"),
        "{results}"
    );
}

#[test]
fn stamp_needs_a_request_that_may_have_used_it() {
    assert_violations(&[
        (
            |run| run.stamps.push(used(101, "letter, rendered again", "a")),
            "has the same reference as",
        ),
        (
            |run| run.stamps.push(used(101, "letter", "")),
            "has no reference, and is on the same document as",
        ),
        (|run| run.stamps.push(used(101, "letter", "b")), "before any request asked for it"),
        (|run| run.shown = vec![(100, 5)], "before any request asked for it"),
        (|run| run.stamps.push(used(101, "draft", "")), "was used by a preview"),
        (|run| run.stamps.push(used(101, "junk", "")), "reported to have no effect: NOT_A_PDF"),
        (
            |run| run.uploads[BROKEN].response = problem("OVERLOADED", "retry"),
            "reported to have no effect: OVERLOADED",
        ),
        (
            |run| {
                run.uploads[REFUSED].response = Response::default();
                run.stamps.push(used(101, "junk", ""));
            },
            "was used by a request that is NOT_A_PDF",
        ),
    ]);
}

#[test]
fn served_file_is_in_the_ledger_and_no_other_is() {
    assert_violations(&[
        (|run| run.stamps.clear(), "which the account has not used"),
        (|run| run.stamps[0].sealed_sha256.clear(), "is no seal of stamp"),
        (
            |run| run.uploads[SERVED].response.order_id.clear(),
            "for another document, reference or order",
        ),
        (
            |run| run.stamps[0].sealed_sha256.push(vec![9; 32]),
            "has a seal of a file that no request got",
        ),
        (
            |run| {
                run.stamps.push(UsedStamp {
                    order_id: "other".into(),
                    sealed_sha256: vec![vec![9; 32]],
                    ..used(101, "", "")
                })
            },
            "its buyer sent no document",
        ),
        (
            |run| {
                let file = signed(&run.key, "letter", "other label");
                run.stamps[0].sealed_sha256.push(sha256(&file).to_vec());
                run.uploads.push(Upload {
                    response: served(file, code(100)),
                    ..run.uploads[SERVED].clone()
                });
            },
            "got different files for the same request",
        ),
    ]);
}

#[test]
fn outcome_is_the_one_that_the_file_deserves() {
    assert_violations(&[
        (
            |run| run.uploads[REFUSED].refusal.clear(),
            "was refused with NOT_A_PDF, but must be accepted",
        ),
        (|run| run.uploads[REFUSED].refusal = "PDF_DAMAGED".into(), "and not with PDF_DAMAGED"),
        (
            |run| run.uploads[PREVIEW].refusal = "PDF_DAMAGED".into(),
            "was accepted, but must be refused",
        ),
        (|run| run.uploads[BROKEN].response = problem("", ""), "got the status 422, but no effect"),
    ]);
}

#[test]
fn file_is_the_original_and_a_small_update_that_signs_it_all() {
    fn replaced(run: &Run, from: &str, to: &str) -> Vec<u8> {
        let mut file = signed(&run.key, "letter", "label");
        let at = file.windows(from.len()).rposition(|bytes| bytes == from.as_bytes()).unwrap();
        file.splice(at..at + from.len(), to.bytes());
        file
    }
    assert_violations(&[
        (|run| run.serve(signed(&run.key, "better", "label")), "does not begin with the original"),
        (|run| run.serve(b"letter".into()), "is only the original"),
        (
            |run| run.serve(signed(&run.key, "letter", &" ".repeat(UPDATE_BYTES_MAX))),
            "more than 15 KB",
        ),
        (
            |run| run.uploads[SERVED].response.sha256.clear(),
            "another digest than its header states",
        ),
        (|run| run.uploads[PREVIEW].response.code = code(100), "is a preview with a code"),
        (|run| run.serve(replaced(run, &code(100), &code(101))), "has no signature with its code"),
        (|run| run.serve(replaced(run, "%%EOF", "%%EOF more")), "does not cover the whole file"),
        (|run| run.serve(replaced(run, "<30", "<31")), "is not CMS"),
        (|run| run.serve(replaced(run, "label", "libel")), "has a signature of other bytes"),
        (|run| run.serve(signed(&key_pair(), "letter", "label")), "the run's key did not make"),
    ]);
}

#[test]
fn label_shows_the_code_and_the_face_value_of_its_stamp() {
    fn print(run: &mut Run, lines: &[&str], address: &str) {
        run.serve(signed_with_label(&run.key, "letter", &drawing(lines, address)));
    }
    fn print_text(run: &mut Run, face_value: &str, code: &str) {
        print(run, &["title", face_value, code, "time"], &address(100));
    }

    assert_violations(&[
        (
            |run| run.serve(signed_with_label(&run.key, "letter", "0 0 9 9 re f")),
            "without a readable QR code",
        ),
        (
            |run| print(run, &["title", "Rp10.000", &code(100), "time"], &address(101)),
            "QR code does not lead to its stamp",
        ),
        (|run| print(run, &["title", "Rp10.000", "time"], &address(100)), "four lines of text"),
        (|run| print_text(run, "Rp10.000", &code(100)[1..]), "label does not show A24"),
        (|run| print_text(run, "Rp10.000", &code(100_000)), "label does not show A24"),
        (|run| print_text(run, "Rp10.001", &code(100)), "label does not show Rp10.000"),
    ]);
}

#[test]
fn request_that_a_buyer_gave_up_must_have_used_no_stamp() {
    let give_up = |run: &mut Run| {
        let response = problem("SEALER_UNAVAILABLE", "retry");
        let upload = Upload { original: "memo".into(), response, ..run.uploads[PREVIEW].clone() };
        run.uploads.push(Upload { is_preview: false, ..upload });
    };
    let unused = checked(give_up).0;
    assert_eq!((unused.shown, unused.inconclusive), (vec![], vec![]));

    let (never_served, _) = checked(|run| (0..2).for_each(|_| give_up(run)));
    assert!(never_served.inconclusive[0].text.contains("never got a final response"));

    let (stamped, _) = checked(|run| {
        give_up(run);
        run.stamps.push(used(101, "memo", ""));
    });
    assert!(stamped.shown[0].text.contains("reported to have no effect: SEALER_UNAVAILABLE"));
}

#[test]
fn public_calls_agree_with_the_files() {
    assert_violations(&[
        (|run| run.checks[0].response.seal_matches = false, "did not verify as soon as it came"),
        (
            |run| run.checks[1].response.set_status(SerialStatus::Issued),
            "did not verify after the drain",
        ),
        (|run| run.checks[2].response.document_matches = true, "changed copy was not rejected"),
        (|run| run.listed = Some(Vec::new()), "the list of its stamps differs"),
        (|run| run.listed = Some(vec![used(100, "letter", "a")]), "the list of its stamps differs"),
    ]);
}

#[test]
fn unknown_outcome_or_missing_coverage_is_inconclusive() {
    let rows: [Row; 5] = [
        // The request never got a final response, so its stamp and its seal are no violation.
        (
            |run| drop(run.uploads.remove(SERVED)),
            "1 uploads belong to requests that never got a final response",
        ),
        (|run| run.checks.truncate(2), "1 stamped files were not checked after the drain"),
        (|run| drop(run.faults.remove(0)), "`interrupted` is 0"),
        (|run| run.faults.truncate(1), "`leader_kills` is 0"),
        (|run| run.uploads[SERVED].sealer = 1, "`retried` is 0"),
    ];
    for (alter, expected) in rows {
        let Finding { shown, inconclusive, .. } = checked(alter).0;
        assert!(
            shown.is_empty() && inconclusive.iter().any(|why| why.text.contains(expected)),
            "{shown:?} {inconclusive:?}"
        );
    }
}

fn after_restore(alter: impl FnOnce(&mut Run)) -> Finding {
    let (finding, _) = checked(|run| {
        run.add_restore();
        alter(run);
    });
    finding
}

#[test]
fn acknowledged_receipt_must_put_its_seal_back() {
    let ignored = after_restore(|run| run.stamps[0].sealed_sha256.clear());
    assert!(ignored.shown[0].text.contains("but whose seal was not put back"));
    assert_eq!(ignored.cause(), Some((120, &ignored.shown[0])));
    let unanswered = after_restore(|run| {
        run.stamps.clear();
        run.restore.receipts.clear();
    });
    assert_eq!(unanswered.violations, 0);
    assert!(unanswered.inconclusive.iter().any(|why| why.text.contains("got no response")));
}

#[test]
fn restore_excuses_only_an_early_check_and_a_later_refusal() {
    let in_gap = |at: usize| {
        after_restore(|run| run.checks[at].response.set_status(SerialStatus::Gap)).violations
    };
    assert_eq!([0, 1].map(in_gap), [0, 1]);
    let refused_at = |ended_ns| {
        let finding = after_restore(|run| {
            run.uploads[REFUSED].response = problem("BALANCE_EXHAUSTED", "none");
            run.uploads[REFUSED].ended_ns = ended_ns;
        });
        finding.violations
    };
    assert_eq!([99, 101].map(refused_at), [1, 0]);
}

#[test]
fn file_that_is_served_again_after_a_restore_must_verify_from_then_on() {
    let violations = |first_status, second_status| {
        let finding = after_restore(|run| {
            let repeat = Upload { sent_ns: 130, ended_ns: 139, ..run.uploads[SERVED].clone() };
            let mut later_checks = run.checks.clone();
            later_checks[0].response.set_status(second_status);
            run.checks.truncate(1);
            run.checks[0].response.set_status(first_status);
            run.later_calls.push(Call::Upload(Box::new(repeat)));
            run.later_calls.extend(later_checks.into_iter().map(Call::Check));
        });
        finding.violations
    };
    assert_eq!(violations(SerialStatus::Gap, SerialStatus::Stamped), 0);
    assert_eq!(violations(SerialStatus::Gap, SerialStatus::Gap), 1);
    assert_eq!(violations(SerialStatus::Unknown, SerialStatus::Stamped), 1);
}
