//! `stamp verify`: a stamped PDF, a code, or a code and its document.

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::{Format, Global, note};
use stampede_domain::serial_code;

use super::code;
use super::destination::Destination;
use super::document::{Document, DocumentArgs};
use super::sealed_file::{self, SealedFile, Stamp};
use crate::output;

#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// A stamped PDF, or the printed code of a stamp: 22 characters, in any letter case, with or
    /// without spaces and dashes
    #[arg(value_name = "FILE_OR_CODE", required_unless_present = "file")]
    words: Vec<PathBuf>,
    #[command(flatten)]
    document: DocumentArgs,
    /// Save the PDF as it was stamped, without later changes and signatures, to this new file
    #[arg(long, value_name = "FILE", conflicts_with = "sha256")]
    save_stamped: Option<PathBuf>,
    /// Save a valid PDF without its labels, which can cover text, to this new file
    #[arg(long, value_name = "FILE", conflicts_with = "sha256")]
    save_original: Option<PathBuf>,
}

pub(super) async fn run(global: &Global, args: VerifyArgs) -> Result<(), Failure> {
    let VerifyArgs { words, mut document, save_stamped, save_original } = args;
    let (typed, files) = tell_apart(words);
    let has_document_flag = document.file.is_some() || document.sha256.is_some();
    if files.len() + usize::from(has_document_flag) > 1 {
        let next = "run the command for each one, and put a name with spaces in quotes";
        return Err(Failure::new(Code::Usage, "only one document can be verified at a time", next));
    }
    document.file = document.file.or(files.into_iter().next());
    if (save_stamped.is_some() || save_original.is_some()) && document.file.is_none() {
        return Err(Failure::new(
            Code::Usage,
            "--save-stamped and --save-original need a stamped PDF",
            "name the file instead of its code",
        ));
    }
    let path = &document.file;
    let document = document.read()?;
    let pdf = document.as_ref().map_or(&[][..], Document::pdf);
    let file = SealedFile::verify(global, pdf).await?;
    let mut result = match typed {
        Some(typed) => verify_code(global, &typed, document.as_ref(), &file).await,
        None => {
            print_stamps(global.output, &file);
            file.check()
        }
    };
    if let (Some(copy), Some(path)) = (&save_stamped, path) {
        let Some(bytes) = file.stamped_bytes() else {
            note!("warning: nothing was saved, because the file does not begin with a stamped one");
            return result.and_then(|()| file.check());
        };
        save("--save-stamped", copy, path, &pdf[..bytes])?;
        note!("saved the file as it was stamped to {}", copy.display());
        if let Err(failure) = &mut result {
            failure.next =
                format!("verify and read {}, which is the file as it was stamped", copy.display());
        }
    }
    result?;
    if let (Some(copy), Some(path)) = (&save_original, path) {
        save("--save-original", copy, path, file.original(global, pdf).await?)?;
        note!("saved the document without labels to {}", copy.display());
    } else if file.has_stamps() {
        note!("a label can cover text: --save-original FILE saves the document without labels");
    }
    Ok(())
}

/// Separates the pieces of a code from the names of files, whether those exist or not.
fn tell_apart(words: Vec<PathBuf>) -> (Option<String>, Vec<PathBuf>) {
    let join = |words: &[PathBuf]| {
        words.iter().map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
    };
    let is_code = serial_code::normalize(&join(&words)).is_ok();
    let is_alone = words.len() == 1;
    let is_file = |word: &PathBuf| {
        let text = word.to_string_lossy();
        let has_extension = word.extension().is_some_and(|extension| !extension.is_empty());
        !is_code
            && !text.contains("://")
            && (has_extension || text.contains('/') || is_alone && word.exists())
    };
    let (files, pieces): (Vec<_>, Vec<_>) = words.into_iter().partition(is_file);
    ((!pieces.is_empty()).then(|| join(&pieces)), files)
}

fn print_stamps(format: Format, file: &SealedFile) {
    let stamps = file.stamps.iter().map(Stamp::describe).collect();
    match format {
        Format::Table if file.stamps.is_empty() => {}
        Format::Table | Format::Csv => output::print_records(format, &sealed_file::COLUMNS, stamps),
        Format::Json | Format::Yaml => {
            output::print_record(
                format,
                vec![("verdict", file.result_name()), ("stamps", output::array(stamps))],
            );
        }
    }
}

async fn verify_code(
    global: &Global,
    typed: &str,
    document: Option<&Document>,
    file: &SealedFile,
) -> Result<(), Failure> {
    let answer = code::look_up(global, typed, document.map(|document| document.sha256)).await?;
    let in_file = file.stamp(&answer.code);
    let document_matches = in_file.map_or(answer.document_matches, Stamp::is_valid);
    let mut record = vec![("code", json!(code::spelling(&answer, typed)))];
    record.extend(code::describe(&answer));
    // A mistyped code has the status `forged`, on which scripts match. A table shows `mistyped`
    // instead, because a person would read `forged` as an accusation.
    if global.output != Format::Table {
        record.push(("mistyped", json!(answer.mistyped)));
    } else if answer.mistyped {
        record
            .iter_mut()
            .filter(|(name, _)| *name == "status")
            .for_each(|(_, status)| *status = json!("mistyped"));
    }
    record.extend(document.map(|_| ("document_matches", json!(document_matches))));
    record.push(code::describe_unconfirmed(&answer));
    record.extend(file.has_stamps().then(|| ("file_verdict", file.result_name())));
    output::print_record(global.output, record);
    let (message, next) = match code::why_invalid(&answer, document.is_some()) {
        _ if in_file.is_some() => return file.check(),
        // A code has digits, so text without any is probably the name of a missing file.
        Some(_) if document.is_none() && !typed.contains(|c: char| c.is_ascii_digit()) => (
            "there is no such file, and as a code it is mistyped",
            "name a stamped PDF, or type all 22 letters and digits",
        ),
        Some(problem) => problem,
        None if document.is_some() && !document_matches => (
            "the stamp is on another document",
            "check that this is exactly the file that was stamped: any edit changes its hash",
        ),
        None if file.has_stamps() => return file.check(),
        None => return Ok(()),
    };
    Err(Failure::new(Code::VerificationFailed, message, next))
}

fn save(flag: &str, copy: &Path, input: &Path, revision: &[u8]) -> Result<(), Failure> {
    let is_the_same = |existing: &[u8]| {
        let message = format!("{} already exists", copy.display());
        let refusal = Failure::new(
            Code::RefusedForSafety,
            message,
            format!("give {flag} the name of a new file"),
        );
        if existing == revision { Ok(()) } else { Err(refusal) }
    };
    Destination::reserve(flag, copy, input, revision.len(), is_the_same)?.write(revision)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_file_is_not_taken_for_a_code() {
        const CODE: &str = "A240003NQK8NEQPGMF990V";
        for (words, code, files) in [
            (&[CODE][..], Some(CODE), &[][..]),
            (&["a24", "-", "0003nqk8"], Some("a24 - 0003nqk8"), &[]),
            (&["A240003NQK8NEQPGMF990V."], Some("A240003NQK8NEQPGMF990V."), &[]),
            (&["no such letter.PDF"], None, &["no such letter.PDF"]),
            (&["no/such"], None, &["no/such"]),
            // This name exists in the folder of the crate, where the test runs.
            (&["ledger"], None, &["ledger"]),
            (&[CODE, "a.pdf"], Some(CODE), &["a.pdf"]),
            (&[], None, &[]),
        ] {
            let paths = |words: &[&str]| words.iter().map(PathBuf::from).collect::<Vec<_>>();
            let expected = (code.map(str::to_owned), paths(files));
            assert_eq!(tell_apart(paths(words)), expected, "{words:?}");
        }
    }
}
