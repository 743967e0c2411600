//! Fuzz targets: unit tests named `fuzz_…` that state a property of a parser for every input.
//!
//! In an ordinary build a target checks its seeds. `make fuzz` builds the same tests with coverage
//! instrumentation, and libFuzzer then mutates the seeds. Most parsers are private, so their
//! targets are among their own tests.

#[cfg(any(fuzzing, clippy))]
mod libfuzzer;

/// Checks `property`, which panics if it does not hold. `FUZZ_INPUT` names a file to check instead
/// of the seeds.
pub fn run(seeds: &[Vec<u8>], property: fn(&[u8])) {
    if let Some(file) = std::env::var_os("FUZZ_INPUT") {
        return property(&std::fs::read(file).unwrap());
    }
    seeds.iter().for_each(|seed| property(seed));
    #[cfg(any(fuzzing, clippy))]
    libfuzzer::run(seeds, property);
}

/// Asserts that a message is safe to print: it has no control character and none of `private`.
#[track_caller]
pub fn assert_discreet(message: &str, private: &[&str]) {
    assert!(
        !message.contains(char::is_control) && !private.iter().any(|text| message.contains(text)),
        "{message:?}"
    );
}
