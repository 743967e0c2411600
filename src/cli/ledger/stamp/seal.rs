//! `stamp apply --out`: sends a PDF to a sealer, and saves the stamped file or its preview.
//!
//! Everything that can fail on this machine is checked before the request, which uses the stamp.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::addresses::SEALER;
use stampede_client::connection::sealer::{Sealed, Source, Upload};
use stampede_client::{Global, note};
use stampede_input as input;
use stampede_input::typed;
use stampede_pdf::Length;

use super::destination::Destination;
use super::document::{Contents, Document};
use super::earlier_result;
use crate::ledger::describe_recovery_receipt;
use crate::output::{self, Record};
use crate::values;

pub(super) const REPLAYED: &str =
    "the document has this stamp, and repeating the command uses no further stamp";

#[derive(Debug, Args)]
#[command(next_help_heading = "Stamped PDF")]
pub(super) struct SealArgs {
    /// Write the PDF with its label and signature to this file. Only a preview, or an earlier
    /// result with the same original and stamp, is replaced
    #[arg(long, value_name = "FILE", conflicts_with = "sha256")]
    pub(super) out: Option<PathBuf>,
    /// Write an unsigned specimen label instead, and use no stamp
    #[arg(long, requires = "out", conflicts_with = "sha256")]
    preview: bool,
    /// Page of the label, from 1 [default: the last]
    #[arg(long, requires = "out", conflicts_with = "sha256", allow_negative_numbers = true, value_parser = parse_page)]
    page: Option<u32>,
    /// Left edge of the label, from that of the page: 25mm, 2.5cm, 1in, 72pt or 40% [default: a
    /// blank place]
    #[arg(long, value_name = "LENGTH", requires = "out", conflicts_with = "sha256")]
    #[arg(allow_hyphen_values = true, value_parser = parse_length)]
    x: Option<String>,
    /// Top edge of the label, from that of the page [default: a blank place]
    #[arg(long, value_name = "LENGTH", requires = "out", conflicts_with = "sha256")]
    #[arg(allow_hyphen_values = true, value_parser = parse_length)]
    y: Option<String>,
    /// Width of the label: 19mm to 60mm on A4 [default: 30mm]
    #[arg(long, value_name = "LENGTH", requires = "out", conflicts_with = "sha256")]
    #[arg(allow_hyphen_values = true, value_parser = parse_length)]
    width: Option<String>,
    /// Put another stamp on a PDF that has one
    #[arg(long, requires = "out", conflicts_with = "sha256")]
    additional: bool,
    /// Use no stamp if the result could be larger than this, such as 1MB or 900KB
    #[arg(long, value_name = "SIZE", requires = "out", conflicts_with = "sha256", value_parser = values::size)]
    max_bytes: Option<u64>,
    /// Addresses of the sealers, as comma-separated host:port or URLs; tried in order [default: the
    /// context's, or 127.0.0.1:7705]
    #[arg(long, value_name = "HOST:PORT", env = SEALER.variable, value_delimiter = ',')]
    sealer: Vec<String>,
}

fn parse_page(text: &str) -> Result<u32, &'static str> {
    typed::count(text)
        .ok()
        .filter(|page| *page > 0)
        .ok_or("must be a page number, from 1; omit it for the last page")
}

/// Parses a length, and returns it in the standard spelling for the request to the sealer.
fn parse_length(text: &str) -> Result<String, String> {
    input::unquote(text).parse::<Length>().map(|length| length.to_string())
}

impl SealArgs {
    fn query(&self, reference: Option<String>) -> Vec<(&'static str, String)> {
        let parameters = [
            ("page", self.page.map(|page| page.to_string())),
            ("x", self.x.clone()),
            ("y", self.y.clone()),
            ("width", self.width.clone()),
            ("document_ref", reference),
            ("additional", self.additional.then(|| "true".to_owned())),
            ("max_bytes", self.max_bytes.map(|bytes| bytes.to_string())),
        ];
        parameters.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

pub(super) async fn run(
    global: &Global,
    args: &SealArgs,
    source: Source,
    reference: Option<String>,
    (file, document): (&Path, Document),
    out: &Path,
) -> Result<(), Failure> {
    // URL normalisation removes the segments `.` and `..`, which would change the route.
    if matches!(&source, Source::Account(id) if id == "." || id == "..") {
        return Err(Failure::new(
            Code::Usage,
            "a sealer cannot take an account id of dots alone",
            "name an order instead",
        ));
    }
    let original = pdf_of(file, document.contents)?;
    let sealers = global.sealers(&args.sealer)?;
    let mut replaced_code = None;
    let destination = Destination::reserve("--out", out, file, original.len(), |existing| {
        replaced_code = earlier_result::check(out, &original, existing, args.preview)?;
        Ok(())
    })?;
    if let Some(code) = &replaced_code
        && earlier_result::would_repeat(
            global,
            code,
            &source,
            document.sha256,
            reference.as_deref(),
        )
        .await
            == Some(false)
    {
        return Err(earlier_result::has_other_stamp(out, code, "no stamp was used"));
    }
    let upload =
        Upload { source, query: args.query(reference), original, is_preview: args.preview };
    let sealed = sealers.send(&upload).await?;
    let code = sealed.header("stampede-code");
    if let Some((replaced, code)) =
        replaced_code.zip(code).filter(|(replaced, code)| replaced != code)
    {
        let outcome = format!("this request has the stamp {code}, and repeating it uses no other");
        return Err(earlier_result::has_other_stamp(out, &replaced, &outcome));
    }
    destination.write(&sealed.file).map_err(|failure| match code {
        Some(code) => Failure::new(
            failure.code,
            format!("{}; the stamp {code} is on the document", failure.message),
            "repeat the command with another --out, which uses no further stamp",
        ),
        None => failure,
    })?;
    if args.preview {
        note!(
            "this is a preview, and no stamp was used; repeat the command without --preview to \
             stamp the original"
        );
    } else if sealed.header("stampede-replayed") == Some("true") {
        note!("{REPLAYED}");
    }
    if let Some(notice) = sealed.header("stampede-notice") {
        note!("{notice}");
    }
    let mut record = vec![
        ("document_sha256", json!(hex::encode(document.sha256))),
        ("out", json!(out.display().to_string())),
    ];
    record.extend(describe(&sealed, args.preview));
    output::print_record(global.output, record);
    Ok(())
}

fn pdf_of(file: &Path, contents: Contents) -> Result<Bytes, Failure> {
    let (problem, next) = match contents {
        Contents::Pdf(bytes) => return Ok(bytes),
        Contents::HugePdf => ("is too large for a sealer (FILE_TOO_LARGE)", "compress it"),
        Contents::Other => ("is not a PDF (NOT_A_PDF)", "save or print it as a PDF"),
    };
    let next = format!("{next}, or omit --out to bind the stamp to its SHA-256 without a label");
    Err(Failure::new(Code::Failed, format!("{} {problem}", file.display()), next))
}

fn describe(sealed: &Sealed, is_preview: bool) -> Record {
    let text = |name| json!(sealed.header(name));
    let number = |name| json!(sealed.header(name).and_then(|value| value.parse::<u64>().ok()));
    let mut record =
        vec![("out_bytes", json!(sealed.file.len())), ("out_sha256", text("stampede-sha256"))];
    if is_preview {
        record.push(("stamped_bytes_max", number("stampede-sealed-bytes-max")));
        return record;
    }
    record.extend([
        ("order_id", text("stampede-order-id")),
        ("code", text("stampede-code")),
        ("stamped_at_ms", number("stampede-stamped-at-ms")),
        ("replayed", json!(sealed.header("stampede-replayed") == Some("true"))),
        ("seals_left", number("stampede-seals-left")),
        describe_recovery_receipt(
            sealed.header("stampede-recovery-receipt").unwrap_or_default().to_owned(),
        ),
    ]);
    record
}
