//! Driver that runs libFuzzer inside a unit test.
#![allow(unsafe_code, reason = "libFuzzer has a C interface")]

use std::collections::BTreeSet;
use std::ffi::{CString, c_char, c_int};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{env, fs, panic, process, thread};

/// Time after which one input counts as a hang. Inputs take milliseconds.
const INPUT_TIMEOUT: Duration = Duration::from_secs(20);
const INPUT_BYTES_MAX: usize = 16 * 1024;
/// The longest word that libFuzzer accepts in a dictionary.
const WORD_BYTES_MAX: usize = 64;
/// Dictionary words that random mutations rarely produce: JSON escapes, and numbers at the limits
/// of their types.
const RARE_WORDS: [&str; 8] = [
    "4294967295",
    "9223372036854775807",
    "18446744073709551615",
    "1e308",
    "-1",
    "0.5",
    r"\\n",
    r"\\u001b",
];

static PROPERTY: OnceLock<fn(&[u8])> = OnceLock::new();
static INPUTS: AtomicU64 = AtomicU64::new(0);

type Callback = unsafe extern "C" fn(*const u8, usize) -> c_int;

unsafe extern "C" {
    fn LLVMFuzzerTestOneInput(data: *const u8, size: usize) -> c_int;
    fn LLVMFuzzerRunDriver(
        argc: *mut c_int,
        argv: *mut *mut *mut c_char,
        callback: Callback,
    ) -> c_int;
}

libfuzzer_sys::fuzz_target!(init: report_panics(), |input: &[u8]| {
    INPUTS.fetch_add(1, Ordering::Relaxed);
    PROPERTY.wait()(input);
});

/// Makes a panic print to standard output and abort, so that libFuzzer saves the input. Standard
/// error is closed during fuzzing, to silence the notes that the parsers print.
fn report_panics() {
    panic::set_hook(Box::new(|panic| {
        println!("{panic}");
        process::abort();
    }));
}

/// Replaces libFuzzer's own timeout, whose signal does not reach a test's thread.
fn watch_for_hangs() {
    loop {
        let before = INPUTS.load(Ordering::Relaxed);
        thread::sleep(INPUT_TIMEOUT);
        assert!(
            INPUTS.load(Ordering::Relaxed) > before,
            "an input took more than {INPUT_TIMEOUT:?}"
        );
    }
}

/// Builds a libFuzzer dictionary from `RARE_WORDS` and the words in the seeds. Seeds that are not
/// UTF-8 are skipped.
fn dictionary(seeds: &[Vec<u8>]) -> String {
    let texts = seeds.iter().filter_map(|seed| str::from_utf8(seed).ok());
    let words = texts
        .flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c)));
    let words: BTreeSet<&str> =
        words.filter(|word| (2..=WORD_BYTES_MAX).contains(&word.len())).chain(RARE_WORDS).collect();
    words.iter().map(|word| format!("\"{word}\"\n")).collect()
}

/// Fuzzes for `FUZZ_SECONDS`, with the corpus and the findings in `FUZZ_DIR`, and ends the process.
pub(super) fn run(seeds: &[Vec<u8>], property: fn(&[u8])) {
    let [folder, seconds] =
        ["FUZZ_DIR", "FUZZ_SECONDS"].map(|name| env::var(name).expect("`make fuzz` sets it"));
    PROPERTY.set(property).expect("a process runs one target");
    fs::create_dir_all(format!("{folder}/corpus")).unwrap();
    for (number, seed) in seeds.iter().enumerate() {
        fs::write(format!("{folder}/corpus/seed-{number}"), seed).unwrap();
    }
    fs::write(format!("{folder}/dictionary"), dictionary(seeds)).unwrap();
    thread::spawn(watch_for_hangs);
    let arguments = [
        "fuzz".to_owned(),
        format!("-max_total_time={seconds}"),
        format!("-max_len={INPUT_BYTES_MAX}"),
        format!("-dict={folder}/dictionary"),
        format!("-artifact_prefix={folder}/"),
        "-close_fd_mask=2".to_owned(),
        "-print_funcs=0".to_owned(),
        format!("{folder}/corpus"),
    ];
    let mut count = c_int::try_from(arguments.len()).unwrap();
    let mut pointers = arguments.map(|argument| CString::new(argument).unwrap().into_raw());
    // SAFETY: `pointers` holds `count` C strings that are never freed, and outlives the call.
    let code = unsafe {
        LLVMFuzzerRunDriver(&mut count, &mut pointers.as_mut_ptr(), LLVMFuzzerTestOneInput)
    };
    assert_eq!(code, 0);
}
