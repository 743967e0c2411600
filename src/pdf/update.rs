//! Writing of the incremental update (ISO 32000-1, 7.5.6) and of its signature (12.8).

use base64::prelude::{BASE64_STANDARD, Engine};
use lopdf::ObjectId;
use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};

use super::Signer;
use super::label::{self, Label};
use super::stamps::{CODE_CHARS, CODE_KEY, PREVIEW_KEY};
use crate::limits::LABEL_BYTES_MAX;

/// The widget, its appearance, the signature and a cross-reference stream, numbered in this order.
pub(super) const NEW_OBJECTS: u32 = 4;
/// Room for the three numbers of the byte range, which are known only after it has been written.
const RANGE_CHARS: usize = 32;

/// The digest of an original file, in a state that can take the update too.
#[derive(Clone)]
pub struct Original(Context);

impl Original {
    pub fn new(bytes: &[u8]) -> Self {
        let mut context = Context::new(&SHA256);
        context.update(bytes);
        Self(context)
    }

    pub fn sha256(&self) -> [u8; 32] {
        self.sha256_with(&[])
    }

    fn sha256_with(&self, parts: &[&[u8]]) -> [u8; 32] {
        let mut context = self.0.clone();
        parts.iter().for_each(|part| context.update(part));
        context.finish().as_ref().try_into().expect("SHA-256 has 32 bytes")
    }
}

/// The bytes to append to the original.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    pub bytes: Vec<u8>,
    /// The digest of the original and the update together.
    pub sealed_sha256: [u8; 32],
}

/// PDF syntax, which may hold any byte.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct Text(pub(super) Vec<u8>);

impl TryFrom<String> for Text {
    type Error = base64::DecodeError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        BASE64_STANDARD.decode(text).map(Self)
    }
}

impl From<Text> for String {
    fn from(text: Text) -> Self {
        BASE64_STANDARD.encode(text.0)
    }
}

/// Everything about an update that depends on the document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub(super) original_bytes: usize,
    /// New versions of existing objects, in the order of their numbers.
    pub(super) objects: Vec<(ObjectId, Text)>,
    /// The number of the first new object.
    pub(super) widget: u32,
    /// The widget's name, page and rectangle.
    pub(super) widget_entries: String,
    /// The page's clockwise quarter turns.
    pub(super) turns: u8,
    pub(super) trailer: Text,
    pub(super) has_xref_stream: bool,
}

impl Plan {
    /// An upper bound of the sealed file's size, whatever the stamp and the public URL.
    pub fn sealed_bytes_max(&self, signer: &Signer) -> u64 {
        let longest = Label {
            code: &"0".repeat(CODE_CHARS),
            face_value_idr: u64::MAX,
            url: "",
            stamped_at_ms: 0,
        };
        let (update, _) = self.write_unsigned(&[0; LABEL_BYTES_MAX], &longest, signer);
        (self.original_bytes + update.len()) as u64
    }

    /// The update that shows a specimen in the label's place. Its field is read-only and unsigned.
    pub fn preview(&self) -> Vec<u8> {
        self.write_field(&label::specimen(), &format!("/Ff 1{PREVIEW_KEY} true")).finish()
    }

    /// The update that stamps the file for which this plan was made.
    pub fn seal(&self, original: &Original, label: &Label<'_>, signer: &Signer) -> Update {
        let (mut bytes, gap) = self.write_unsigned(&label.drawing(), label, signer);
        let signature = hex::encode(
            signer.sign(&original.sha256_with(&[&bytes[..gap.start], &bytes[gap.end..]])),
        );
        bytes[gap.start + 1..gap.end - 1][..signature.len()].copy_from_slice(signature.as_bytes());
        Update { sealed_sha256: original.sha256_with(&[&bytes]), bytes }
    }

    /// Returns the update with zeros for a signature, and the place of their string.
    fn write_unsigned(
        &self,
        drawing: &[u8],
        label: &Label<'_>,
        signer: &Signer,
    ) -> (Vec<u8>, std::ops::Range<usize>) {
        let number = self.widget + 2;
        let mut writer = self.write_field(drawing, &format!("/V {number} 0 R"));
        // A signature from before its certificate's start would be invalid.
        let signed_at = label::time(label.stamped_at_ms.max(signer.valid_ms().start), 0);
        let signed_at = signed_at.map(|part| format!("{part:02}")).concat();
        writer.begin((number, 0));
        writer.push(format!(
            "<</Type/Sig/Filter/Adobe.PPKLite/SubFilter/ETSI.CAdES.detached/M(D:{signed_at}Z)/\
             Reason(Meterai elektronik {}){CODE_KEY}({})/ByteRange[0 ",
            label.face_value(),
            label.code
        ));
        let range = writer.push([b' '; RANGE_CHARS]);
        writer.push("]/Contents");
        let gap = writer.push(format!("<{}>", "00".repeat(signer.signature_bytes_max())));
        writer.push(">>\nendobj\n");
        let mut bytes = writer.finish();
        let numbers = format!(
            "{} {} {}",
            self.original_bytes + gap.start,
            self.original_bytes + gap.end,
            bytes.len() - gap.end
        );
        bytes[range][..numbers.len()].copy_from_slice(numbers.as_bytes());
        (bytes, gap)
    }

    /// Writes the changed objects, and a signature field with the further `entries`.
    fn write_field(&self, drawing: &[u8], entries: &str) -> Writer<'_> {
        // The original may end without a line break.
        let mut writer = Writer { plan: self, bytes: b"\n".to_vec(), offsets: Vec::new() };
        self.objects.iter().for_each(|(id, text)| writer.object(*id, &text.0));
        let appearance = self.widget + 1;
        // The flags are Print, which PDF/A requires, and Locked.
        let widget = format!(
            "<</Type/Annot/Subtype/Widget/FT/Sig/F 132/TU(Meterai elektronik){}/AP<</N \
             {appearance} 0 R>>{entries}>>",
            self.widget_entries
        );
        writer.object((self.widget, 0), widget.as_bytes());
        writer
            .object((appearance, 0), &stream(label::form_entries(self.turns).as_bytes(), drawing));
        writer
    }
}

fn stream(entries: &[u8], content: &[u8]) -> Vec<u8> {
    [
        b"<<",
        entries,
        format!("/Length {}>>\nstream\n", content.len()).as_bytes(),
        content,
        b"\nendstream",
    ]
    .concat()
}

/// An update in progress. Objects are written in the order of their numbers.
struct Writer<'a> {
    plan: &'a Plan,
    bytes: Vec<u8>,
    offsets: Vec<(ObjectId, usize)>,
}

impl Writer<'_> {
    /// Appends `text`, and returns its place in the update.
    fn push(&mut self, text: impl AsRef<[u8]>) -> std::ops::Range<usize> {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(text.as_ref());
        start..self.bytes.len()
    }

    fn begin(&mut self, id: ObjectId) {
        self.offsets.push((id, self.plan.original_bytes + self.bytes.len()));
        self.push(format!("{} {} obj\n", id.0, id.1));
    }

    fn object(&mut self, id: ObjectId, text: &[u8]) {
        self.begin(id);
        self.push(text);
        self.push("\nendobj\n");
    }

    /// Adds the cross-references, in the kind that the original has, and the trailer.
    fn finish(mut self) -> Vec<u8> {
        let plan = self.plan;
        let start = self.plan.original_bytes + self.bytes.len();
        let next = self.offsets.last().map_or(plan.widget, |((number, _), _)| number + 1);
        if plan.has_xref_stream {
            self.begin((next, 0));
        }
        let offsets = std::mem::take(&mut self.offsets);
        let runs = offsets.chunk_by(|((before, _), _), ((after, _), _)| before + 1 == *after);
        let heading = |run: &[(ObjectId, usize)]| format!("{} {}", run[0].0.0, run.len());
        if plan.has_xref_stream {
            let index = runs.map(heading).collect::<Vec<_>>().join(" ");
            let entries = format!("/Type/XRef/Size {}/W[1 8 2]/Index[{index}]", next + 1);
            let row = |((_, generation), offset): &(ObjectId, usize)| {
                [&[1][..], &(*offset as u64).to_be_bytes(), &generation.to_be_bytes()].concat()
            };
            self.push(stream(
                &[entries.as_bytes(), &plan.trailer.0].concat(),
                &offsets.iter().flat_map(row).collect::<Vec<_>>(),
            ));
            self.push("\nendobj\n");
        } else {
            self.push("xref\n0 1\n0000000000 65535 f \n");
            for run in runs {
                self.push(heading(run) + "\n");
                for ((_, generation), offset) in run {
                    self.push(format!("{offset:010} {generation:05} n \n"));
                }
            }
            self.push(
                [format!("trailer\n<</Size {next}").as_bytes(), &plan.trailer.0, b">>\n"].concat(),
            );
        }
        self.push(format!("startxref\n{start}\n%%EOF\n"));
        self.bytes
    }
}
