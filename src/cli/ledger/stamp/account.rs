//! `stamp balance` and `stamp list`: the unused and the used stamps of an account.

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Format, Global, note};
use stampede_input::typed;
use stampede_pdf as pdf;
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{GetBalanceRequest, ListAccountStampsRequest, SeriesBalance, UsedStamp};

use super::document::{DocumentArgs, parse_reference};
use crate::output::pages::{self, ListPage};
use crate::output::{self, Record, counted};

const COLUMNS: [&str; 8] = [
    "code",
    "series",
    "number",
    "stamped_at_ms",
    "document_ref",
    "order_id",
    "document_sha256",
    "sealed_sha256",
];

#[derive(Debug, Args)]
#[command(mut_arg("file", |file| file.help("Only the stamps on this original, or those that this stamped PDF names")))]
#[command(mut_arg("sha256", |sha256| sha256.help("Only the stamps on the original with this SHA-256")))]
pub(crate) struct ListArgs {
    /// Account id, as given to `order place`
    account: String,
    #[command(flatten)]
    document: DocumentArgs,
    /// Only the stamp that was applied with this --ref
    #[arg(long = "ref", value_name = "NAME", value_parser = parse_reference)]
    reference: Option<String>,
    /// Maximum number of records; unlimited by default
    #[arg(long, value_name = "COUNT", value_parser = typed::count::<u32>)]
    limit: Option<u32>,
}

pub(super) async fn balance(global: &Global, account_id: String) -> Result<(), Failure> {
    let call = Call::read("reading the balance");
    let message = GetBalanceRequest { account_id, ..GetBalanceRequest::default() };
    let found = global.servers().send(&call, IssuanceServiceClient::get_balance, &message).await?;
    let describe_series = |SeriesBalance { series_code, unused }| match global.output {
        Format::Json | Format::Yaml => json!({"series": series_code, "unused": unused}),
        Format::Table | Format::Csv => json!(format!("{series_code}={unused}")),
    };
    let by_series = found.series.into_iter().map(describe_series).collect();
    let record = vec![
        ("account_id", json!(message.account_id)),
        ("unused", json!(found.unused)),
        ("by_series", by_series),
    ];
    output::print_record(global.output, record);
    Ok(())
}

pub(super) async fn list(global: &Global, args: ListArgs) -> Result<(), Failure> {
    let document = args.document.read()?;
    let named: Vec<_> = document
        .iter()
        .flat_map(|document| pdf::find_stamps(document.pdf()))
        .map(|stamp| stamp.code)
        .collect();
    let sha256 = document.map(|document| document.sha256.to_vec()).unwrap_or_default();
    // The node can filter only by the digest of an original. For a stamped file, the command lists
    // all of the account's stamps and filters them itself.
    let is_stamped = !named.is_empty();
    let mut request = ListAccountStampsRequest {
        account_id: args.account,
        document_sha256: if is_stamped { Vec::new() } else { sha256.clone() },
        document_ref: args.reference.unwrap_or_default(),
        page_size: pages::page_size(args.limit.filter(|_| !is_stamped)),
        ..ListAccountStampsRequest::default()
    };
    let is_wanted = |stamp: &UsedStamp| {
        !is_stamped
            || named.contains(&stamp.code)
            || stamp.document_sha256 == sha256
            || stamp.sealed_sha256.contains(&sha256)
    };
    let servers = global.servers();
    let call = Call::read("listing the stamps");
    let page = async |page_token| {
        request.page_token = page_token;
        let page =
            servers.send(&call, DocumentServiceClient::list_account_stamps, &request).await?;
        let records = page
            .stamps
            .into_iter()
            .filter(is_wanted)
            .map(|stamp| describe(global.output, stamp))
            .collect();
        Ok(ListPage { records, next_page_token: page.next_page_token })
    };
    let mut columns = COLUMNS;
    if global.output == Format::Table {
        columns[COLUMNS.len() - 1] = "seals";
    }
    if let Some(printed) = pages::print(global.output, &columns, args.limit, page).await? {
        note!(
            "{}{}",
            counted(printed.records, "stamp"),
            if printed.has_more { "; there are more" } else { "" }
        );
    }
    Ok(())
}

fn describe(format: Format, stamp: UsedStamp) -> Record {
    let if_set = |text: String| json!(Some(text).filter(|text| !text.is_empty()));
    // The node omits the digests if the caller is a clerk.
    let has_digests = !stamp.document_sha256.is_empty();
    vec![
        ("code", if_set(stamp.code)),
        ("series", json!(stamp.series_code)),
        ("number", json!(stamp.number)),
        ("stamped_at_ms", json!(stamp.stamped_at_ms)),
        ("document_ref", if_set(stamp.document_ref)),
        ("order_id", json!(stamp.order_id)),
        ("document_sha256", if_set(hex::encode(stamp.document_sha256))),
        // A table has no room for the digests.
        match format {
            Format::Table => ("seals", json!(has_digests.then_some(stamp.sealed_sha256.len()))),
            _ => ("sealed_sha256", stamp.sealed_sha256.iter().map(hex::encode).collect()),
        },
    ]
}
