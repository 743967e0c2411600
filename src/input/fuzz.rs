//! Fuzz target of printed stamp codes.

use stampede_domain::limits::STAMP_NUMBER_MAX;
use stampede_domain::serial_code::{Forged, SerialKey, encode, normalize, verify};
use stampede_domain::{SeriesCode, StampNumber};

const KEY: SerialKey = SerialKey::from_bytes([7; 32]);

/// The letters and digits that a reader can tell apart.
fn as_read(text: &str) -> String {
    let text: String = text.chars().filter(char::is_ascii_alphanumeric).collect();
    text.to_ascii_uppercase().replace('O', "0").replace(['I', 'L'], "1")
}

/// Uses the input twice: first as a typed code, and then as the series, serial number and typing
/// error from which to build a code.
fn check(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    // Append every possible check character. One of them is correct, so the input also reaches the
    // validation that follows.
    let completed = ('0'..='9').chain('A'..='Z').map(|check| format!("{text}{check}"));
    for code in completed.chain([text.to_string()]) {
        if let Ok((series, number)) = verify(&KEY, &code) {
            assert_eq!(
                encode(&KEY, series, number).as_str(),
                code,
                "a code has one clean spelling"
            );
        }
        if let Ok(clean) = normalize(&code) {
            assert_eq!(normalize(clean.as_str()), Ok(clean));
            assert!(
                matches!(verify(&KEY, clean.as_str()), Ok(_) | Err(Forged::NotOurs)),
                "it is well-formed"
            );
            assert_eq!(as_read(clean.as_str()), as_read(&code));
        }
    }
    let Some((&[at, typed, ref number @ ..], series)) = input.split_first_chunk::<10>() else {
        return;
    };
    let number = StampNumber::new(u64::from_le_bytes(*number));
    let (Ok(series), Ok(number)) = (SeriesCode::new(&String::from_utf8_lossy(series)), number)
    else {
        return;
    };
    let code = encode(&KEY, series, number).to_string();
    assert_eq!(verify(&KEY, &code), Ok((series, number)));
    assert_eq!(verify(&SerialKey::from_bytes([8; 32]), &code), Err(Forged::NotOurs));
    let mut mistyped = code.clone();
    let at = usize::from(at) % code.len();
    mistyped.replace_range(at..=at, &char::from(typed).to_string());
    assert!(
        mistyped == code
            || matches!(verify(&KEY, &mistyped), Err(Forged::Mistyped | Forged::Malformed))
    );
    match normalize(&mistyped) {
        Ok(clean) if as_read(&mistyped) == as_read(&code) => assert_eq!(clean.as_str(), code),
        Ok(clean) => {
            assert!(!clean.has_check_as_typed(&mistyped) && verify(&KEY, clean.as_str()).is_err())
        }
        Err(_) => assert_ne!(as_read(&mistyped), as_read(&code)),
    }
}

#[test]
fn fuzz_serial_codes() {
    let code =
        encode(&KEY, SeriesCode::new("A24").unwrap(), StampNumber::new(1).unwrap()).to_string();
    let parts = [&b"\x05Z"[..], &STAMP_NUMBER_MAX.to_le_bytes(), b"CPN"].concat();
    stampede_testkit::fuzz::run(&[code[..21].into(), code.into(), parts], check);
}

#[test]
fn long_code_is_malformed() {
    assert_eq!(verify(&KEY, &"A".repeat(1 << 24)), Err(Forged::Malformed));
    assert_eq!(normalize(&"A".repeat(1 << 24)), Err(Forged::Malformed));
}
