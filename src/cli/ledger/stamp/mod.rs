//! `stamp apply|balance|get|list|verify`: stamps documents, counts and lists an account's stamps,
//! and verifies codes and stamped files.

mod account;
mod apply;
mod code;
mod destination;
mod document;
mod earlier_result;
mod seal;
mod sealed_file;
mod verify;

use clap::Subcommand;
use stampede_base::exit::Failure;
use stampede_client::Global;

use crate::help::examples;

#[derive(Debug, Subcommand)]
pub(crate) enum StampCommand {
    /// Put an unused stamp of an order or an account on a document; the same document always gets
    /// the same stamp
    ///
    /// With --out, a sealer adds a label and a signature to a PDF. To move the label, repeat the
    /// command with the same --ref and another position; that uses no further stamp. Without --out,
    /// the stamp is bound to the document's SHA-256, and the document stays on this machine.
    #[command(after_help = examples!(
        "stampede stamp apply --account shop.buyer-1 --file letter.pdf \\",
        "    --out stamped.pdf",
        "stampede stamp apply --account shop.buyer-1 --file letter.pdf \\",
        "    --out preview.pdf --preview --page 1 --x 25mm --y 80%",
        "stampede stamp apply --account shop.buyer-1 --file contract.docx",
    ))]
    Apply(apply::ApplyArgs),
    /// Show how many unused stamps an account has, in total and by series
    Balance {
        /// Account id, as given to `order place`
        account: String,
    },
    /// Show a stamp's order, and when it was issued, stamped or voided
    ///
    /// Exits with 7 if the stamp was never issued.
    Get {
        /// Printed code of the stamp: 22 characters, in any letter case, with or without spaces and
        /// dashes
        #[arg(required = true)]
        code: Vec<String>,
    },
    /// List the stamps that an account has put on documents
    #[command(after_help = examples!("stampede stamp list shop.buyer-1 --file letter.pdf"))]
    List(account::ListArgs),
    /// Verify a stamped PDF, or a code and, given a document, that its stamp is on it
    ///
    /// A stamped PDF needs no code and no credentials, and only its codes and digests are sent.
    /// Exits with 12 unless every stamp in it is valid and nothing was added afterwards.
    ///
    /// For a code, distinguishes mistyped, forged, unknown, issued, stamped and voided ones, and
    /// those in the gap of a restore. Exits with 12 unless the stamp is issued or stamped or, given
    /// a document, unless it is on that document.
    #[command(after_help = examples!(
        "stampede stamp verify stamped.pdf",
        "stampede stamp verify stamped.pdf --save-original original.pdf",
        "stampede stamp verify A240003NQK8NEQPGMF990V --file contract.docx",
    ))]
    Verify(verify::VerifyArgs),
}

pub(crate) async fn run(global: &Global, command: StampCommand) -> Result<(), Failure> {
    match command {
        StampCommand::Apply(args) => apply::run(global, args).await,
        StampCommand::Balance { account } => account::balance(global, account).await,
        StampCommand::Get { code } => code::get(global, &code.join(" ")).await,
        StampCommand::List(args) => account::list(global, args).await,
        StampCommand::Verify(args) => verify::run(global, args).await,
    }
}
