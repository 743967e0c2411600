//! Choice of the label's layout and place, so that a repeat gives the same bytes.
//!
//! A new file gets the latest layout, and the place that the worker found. A repeated request gets
//! the file that the ledger has recorded, whichever release or machine made it, and even if the
//! page now counts as full.

use std::sync::Arc;

use stampede_api::limits::PAGE_SIZE_MAX;
use stampede_domain::FeatureLevel;
use stampede_domain::stamping::DocumentRef;
use stampede_pdf::{Label, Original, Plan, Rejection, Signer, Update};
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{GetOrderRequest, ListAccountStampsRequest, ReadConsistency};

use super::nodes::{Failed, IfUnreachable, Nodes, Party};
use super::pool::Planned;
use super::request::Source;

const MAY_COVER: &str = "look at the page: until the issuer's upgrade is finalized, the label may \
                         cover text; moving it is free: repeat this request with another x and y";

/// The plan of one request, with the key that signs it.
pub(super) struct Layouts {
    pub(super) plan: Plan,
    /// The refusal that the request gets unless it repeats a recorded file.
    pub(super) no_room: Option<Rejection>,
    pub(super) notice: Option<&'static str>,
    pub(super) signer: Arc<Signer>,
    /// The size bound in every layout and place.
    pub(super) sealed_bytes_max: u64,
}

impl Layouts {
    pub(super) fn new(planned: Planned, level: FeatureLevel, signer: Arc<Signer>) -> Self {
        let Planned { mut plan, room } = planned;
        // The bound is taken before the label moves, so that every sealer reports the same one.
        let first = plan.in_first_layout();
        let sealed_bytes_max = first.as_ref().unwrap_or(&plan).sealed_bytes_max(&signer);

        let mut notice = plan.notice();
        let mut no_room = None;
        match room {
            None => {}
            // A sealer of 0.6.0 may get the retry, and it knows only the usual place.
            Some(_) if level < FeatureLevel::SIX => notice = Some(MAY_COVER),
            Some(Ok(place)) => plan.move_to(place),
            Some(Err(rejection)) => no_room = Some(rejection),
        }
        Self { plan, no_room, notice, signer, sealed_bytes_max }
    }

    /// Returns the update of this request's file among `seals`, or else that of a new file.
    pub(super) fn sign(
        self,
        original: &Original,
        label: &Label<'_>,
        seals: &[Vec<u8>],
    ) -> Result<Update, Rejection> {
        match (self.plan.repeat(original, label, &self.signer, seals), self.no_room) {
            (Some(recorded), _) => Ok(recorded),
            (None, Some(mut rejection)) => {
                rejection.message += "; a stamp is already on this document, and a request with \
                                      x and y uses that one";
                Err(rejection)
            }
            (None, None) => Ok(self.plan.seal(original, label, &self.signer)),
        }
    }
}

/// Returns the digests of the sealed files of each stamping that a request can repeat. It is `None`
/// if there is no such stamping, so that the request would use a new stamp.
pub(super) async fn recorded_seals(
    nodes: &Nodes,
    caller: &Party,
    if_unreachable: IfUnreachable,
    source: &Source,
    reference: Option<DocumentRef>,
    document_sha256: [u8; 32],
) -> Result<Option<Vec<Vec<u8>>>, Failed> {
    let consistency: i32 = ReadConsistency::Linearizable.into();
    let (account_id, order_id) = match source {
        Source::Account(account) => (account.to_string(), None),
        Source::Order(order) => {
            let message = GetOrderRequest { order_id: order.to_string(), consistency };
            let send = |channel, request| async move {
                IssuanceServiceClient::new(channel).get_order(request).await
            };
            let found = nodes.call(caller, if_unreachable, message, send).await?;
            (found.order.unwrap_or_default().account_id, Some(order.to_string()))
        }
    };

    let mut message = ListAccountStampsRequest {
        account_id,
        document_sha256: document_sha256.to_vec(),
        document_ref: DocumentRef::text_of(reference),
        page_size: PAGE_SIZE_MAX,
        page_token: String::new(),
        consistency,
    };
    let mut seals: Option<Vec<_>> = None;
    loop {
        let send = |channel, request| async move {
            DocumentServiceClient::new(channel).list_account_stamps(request).await
        };
        let page = nodes.call(caller, if_unreachable, message.clone(), send).await?;
        for stamp in page.stamps {
            if order_id.as_ref().is_none_or(|order_id| *order_id == stamp.order_id) {
                seals.get_or_insert_default().extend(stamp.sealed_sha256);
            }
        }
        if page.next_page_token.is_empty() {
            return Ok(seals);
        }
        message.page_token = page.next_page_token;
    }
}
