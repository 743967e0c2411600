//! Payout links: `stampede.v1.PayoutLinkService`, and Xendit's notifications about links.
//!
//! The buyer's email address is passed to Xendit and never logged. The ledger keeps only a keyed
//! digest of the address.
//!
//! Xendit refuses an `external_id` that it has seen, so repeating a request cannot make a second
//! link. However, Xendit finds a link by its `external_id` only after the buyer has claimed it. So
//! if the response was lost, the attempt stays open until the buyer claims the link or a clerk
//! abandons the attempt.

mod notice;
mod request;

use std::sync::Arc;

use stampede_api::ledger_node::LedgerNode;
use stampede_api::wire::validate;
use stampede_domain::Refusal;
use stampede_input::gateway::Source;
use stampede_net::errors::{Failure, Reason};
use stampede_net::limits::CALL_BYTES_MAX;
use stampede_net::{Call, accepting};
use stampede_proto::v1;
use stampede_proto::v1::payout_link_service_server::{PayoutLinkService, PayoutLinkServiceServer};
use tokio::time::timeout;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::{Refunder, limits, unavailable};

/// Returns the client port's `PayoutLinkService`.
pub fn payout_links<N: LedgerNode>(refunder: Arc<Refunder<N>>) -> Routes {
    let service = PayoutLinkServiceServer::new(PayoutLinks { refunder });
    Routes::new(accepting!(service, CALL_BYTES_MAX)).prepare()
}

struct PayoutLinks<N> {
    refunder: Arc<Refunder<N>>,
}

#[tonic::async_trait]
impl<N: LedgerNode> PayoutLinkService for PayoutLinks<N> {
    async fn request_payout_link(
        &self,
        request: Request<v1::RequestPayoutLinkRequest>,
    ) -> Result<Response<v1::RequestPayoutLinkResponse>, Status> {
        let (call, request) = Call::begin(request);
        let Call { rights, budget, .. } = call;
        let v1::RequestPayoutLinkRequest { gateway, payment_id, email } = request;
        let name = validate::payment_name(&gateway, &payment_id)?;
        check_email(&email)?;
        let refunder = Arc::clone(&self.refunder);
        let shown = name.to_string();
        let full = |_| Failure::new(Reason::Overloaded, "too many payout links are being made");
        let slot = Arc::clone(&refunder.link_requests).try_acquire_owned().map_err(full)?;
        // Run the work in its own task, so that it continues if the caller gives up. Xendit
        // states a link's id only once, so its response must not be lost.
        let work = tokio::spawn(async move {
            let _slot = slot;
            refunder.request_link(&name, &email, &rights).await
        });
        let late = "the deadline passed, and the link may still be made";
        let response = match timeout(budget, work).await {
            Ok(Ok(response)) => response,
            Ok(Err(_)) | Err(_) => Err(unavailable(Source::Xendit, late)),
        };
        Ok(Response::new(response.map_err(|failure| failure.about("payment", shown))?))
    }
}

/// Checks the form of an email address. The error does not quote the address, which is personal
/// data.
fn check_email(email: &str) -> Result<(), Failure> {
    let is_word = |word: &str, more: &str| {
        !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || more.contains(c))
    };
    let is_valid = email.split_once('@').is_some_and(|(local, domain)| {
        local.split('.').all(|word| is_word(word, "!#$%&'*+-/=?^_`{|}~"))
            && domain.contains('.')
            && domain.split('.').all(|label| is_word(label, "-"))
    });
    if is_valid && email.len() <= limits::EMAIL_CHARS_MAX {
        return Ok(());
    }
    let max = limits::EMAIL_CHARS_MAX;
    Err(Failure::invalid(
        "email",
        format_args!("must be one address such as name@example.com, of at most {max} characters"),
    ))
}

fn refused(refusal: Refusal) -> Failure {
    Failure::refused(refusal, None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_is_one_plain_address_and_is_not_repeated_in_the_error() {
        for valid in ["sri@example.com", "s.r+i@mail.example.co.id"] {
            assert!(check_email(valid).is_ok(), "{valid}");
        }
        let long = format!("sri{}@example.com", "i".repeat(limits::EMAIL_CHARS_MAX));
        for invalid in [
            "",
            "sri",
            "sri@host",
            "sri@a.id,b@a.id",
            "Sri <sri@a.id>",
            "sri@a.id\n",
            "sri..@a.id",
            "sri@.id",
            &long,
        ] {
            let failure = check_email(invalid).unwrap_err();
            assert!(
                failure.field.as_deref() == Some("email") && !failure.message.contains("sri"),
                "{invalid}"
            );
        }
    }
}
