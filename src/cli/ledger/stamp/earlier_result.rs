//! Rules for an `--out` that exists: only a preview, or a file with the same stamp on the same
//! original, is replaced.

use std::path::Path;

use stampede_api::limits::PAGE_SIZE_MAX;
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_client::connection::Call;
use stampede_client::connection::sealer::Source;
use stampede_pdf as pdf;
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{GetOrderRequest, ListAccountStampsRequest, UsedStamp};

use super::document::Sha256Digest;

/// Checks that `existing` consists of the original and one update that a sealer appended. Returns
/// the code of the stamp in that update, or `None` if `existing` is a preview.
pub(super) fn check(
    out: &Path,
    original: &[u8],
    existing: &[u8],
    is_preview: bool,
) -> Result<Option<String>, Failure> {
    const END_OF_UPDATE: &[u8] = b"%%EOF";
    let update = existing.strip_prefix(original).unwrap_or_default();
    let is_one_update =
        update.windows(END_OF_UPDATE.len()).filter(|window| *window == END_OF_UPDATE).count() == 1;
    let stamp = pdf::find_stamps(existing).pop().filter(|stamp| stamp.end == Some(existing.len()));
    let problem = match stamp {
        Some(_) if is_one_update && is_preview => "is stamped, and a preview must not replace it",
        Some(stamp) if is_one_update => return Ok(Some(stamp.code)),
        None if is_one_update && pdf::is_preview(existing) => return Ok(None),
        _ => "already exists, and is not an earlier result of this original",
    };
    let message = format!("{} {problem}: no stamp was used", out.display());
    Err(Failure::new(Code::RefusedForSafety, message, "choose another --out, or remove that file"))
}

/// Asks the nodes whether the request would get the stamp `code`. Returns `None` if they cannot
/// tell, as when only a sealer is reachable.
pub(super) async fn would_repeat(
    global: &Global,
    code: &str,
    source: &Source,
    document: Sha256Digest,
    reference: Option<&str>,
) -> Option<bool> {
    let servers = global.servers();
    let call = Call::read("looking up the earlier stamp");
    let account_id = match source {
        Source::Account(account_id) => account_id.clone(),
        Source::Order(id) => {
            let request =
                GetOrderRequest { order_id: id.to_string(), ..GetOrderRequest::default() };
            let found =
                servers.send(&call, IssuanceServiceClient::get_order, &request).await.ok()?;
            found.order?.account_id
        }
    };
    let request = ListAccountStampsRequest {
        account_id,
        document_sha256: document.to_vec(),
        document_ref: reference.unwrap_or_default().to_owned(),
        page_size: PAGE_SIZE_MAX,
        ..ListAccountStampsRequest::default()
    };
    let page =
        servers.send(&call, DocumentServiceClient::list_account_stamps, &request).await.ok()?;
    page.next_page_token
        .is_empty()
        .then(|| repeated(&page.stamps, source).is_some_and(|stamp| stamp.code == code))
}

/// Returns the stamp that the ledger would replay for a request from `source`. `stamps` are the
/// stamps on the document, earliest first.
fn repeated<'a>(stamps: &'a [UsedStamp], source: &Source) -> Option<&'a UsedStamp> {
    let Source::Order(id) = source else { return stamps.first() };
    // Only this order's stampings count. The ledger prefers the one without a reference, and
    // otherwise takes the earliest.
    let id = id.to_string();
    stamps
        .iter()
        .filter(|stamp| stamp.order_id == id)
        .min_by_key(|stamp| !stamp.document_ref.is_empty())
}

/// Returns the refusal to replace `out`, which has a different stamp. `outcome` tells the user
/// whether this request has used a stamp.
pub(super) fn has_other_stamp(out: &Path, code: &str, outcome: &str) -> Failure {
    Failure::new(
        Code::RefusedForSafety,
        format!(
            "{} has the stamp {code}, which is not this request's, and is unchanged: {outcome}",
            out.display()
        ),
        "to move its label, give the same order or account and the same --ref as before; \
         otherwise choose another --out",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_repeats_its_own_stamp_although_another_order_stamped_first() {
        let order = uuid::Uuid::from_u128;
        let stamps = [(1, "a", "A"), (2, "b", "B"), (2, "c", "C"), (1, "", "D")].map(
            |(id, reference, code)| UsedStamp {
                order_id: order(id).to_string(),
                document_ref: reference.to_owned(),
                code: code.to_owned(),
                ..UsedStamp::default()
            },
        );
        let sources = [
            Source::Account("buyer".to_owned()),
            Source::Order(order(1)),
            Source::Order(order(2)),
            Source::Order(order(3)),
        ];
        let codes =
            sources.map(|source| repeated(&stamps, &source).map(|stamp| stamp.code.as_str()));
        assert_eq!(codes, [Some("A"), Some("D"), Some("B"), None]);
    }
}
