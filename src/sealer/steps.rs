//! Steps of a request: admit, authenticate, receive, plan, stamp, sign, record the seal, respond.
//!
//! An error has the effect `none` or `retry` only if this request certainly used no stamp. A file
//! leaves the sealer only after its seal is recorded, so every stamped file that a client receives
//! passes verification.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures_util::future::try_join_all;
use hyper::body::Incoming;
use hyper::header::{HeaderName, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use ring::digest::{Context, SHA256};
use stampede_api::rest::envelope::{Envelope, check_host};
use stampede_api::rest::problem::Problem;
use stampede_api::rest::{discard, openapi};
use stampede_domain::FeatureLevel;
use stampede_domain::stamping::DocumentRef;
use stampede_net::errors::{Effect, Failure, Reason};
use stampede_net::security::Remote;
use stampede_pdf::{FoundStamp, Label, Original, Rejection, RejectionKind, Update, find_stamps};
use stampede_proto::v1;
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::stamp_service_client::StampServiceClient;
use stampede_web::response;
use tokio::task::{JoinError, spawn_blocking};
use tonic::body::Body;

use super::layouts::{self, Layouts};
use super::nodes::{Failed, IfUnreachable, Party};
use super::request::{self, ACCOUNT_ROUTE, ORDER_ROUTE, PDF, Query, Route, Source};
use super::state::{Sealer, check_signer};
use super::{planted, problems, transfer};
use crate::limits::SEALER_TRANSFER_TIMEOUT;

type Headers = Vec<(&'static str, String)>;

pub(super) async fn respond(
    sealer: Arc<Sealer>,
    request: Request<Incoming>,
    remote: Remote,
) -> Response<Body> {
    let mut envelope = Envelope::new(&request, &remote, true);
    let (request, _) = discard::rest_of_body_on_drop(request, SEALER_TRANSFER_TIMEOUT);
    let responded = dispatch(sealer, request, &mut envelope).await;
    envelope.close(responded)
}

async fn dispatch(
    sealer: Arc<Sealer>,
    request: Request<Body>,
    envelope: &mut Envelope,
) -> Result<Response<Body>, Problem> {
    check_host(&request)?;
    let (head, body) = request.into_parts();
    match (Route::from_path(head.uri.path()), openapi::sealer::page(head.uri.path())) {
        // Run the request in its own task, so that a client's disconnect cannot cancel it after it
        // has used a stamp.
        (Some(route), _) if head.method == Method::POST => {
            envelope.name("StampPdf");
            if let Route::Order(order) = &route {
                envelope.trace.notes().subject().set_order(order);
                envelope.trace.notes().subject().is_unverified = true;
            }
            tokio::spawn(serve_and_count(sealer, route, head, body))
                .await
                .unwrap_or_else(|error| Err(panicked(error)))
        }
        (Some(_), _) => Err(Problem::wrong_method(&["POST"])),
        (None, Some(page)) if [Method::GET, Method::HEAD].contains(&head.method) => {
            envelope.name("GetPage");
            Ok(page)
        }
        (None, Some(_)) => Err(Problem::wrong_method(&["GET"])),
        (None, None) => {
            let message = format!(
                "no such route: a sealer has {ACCOUNT_ROUTE} and {ORDER_ROUTE}, which /docs \
                 describes"
            );
            Err(Problem::unsupported(StatusCode::NOT_FOUND, message))
        }
    }
}

/// Converts a task's panic into an error. The panic itself has already been reported.
fn panicked(_: JoinError) -> Problem {
    problems::unknown("the sealer failed")
}

async fn serve_and_count(
    sealer: Arc<Sealer>,
    route: Route,
    head: Parts,
    body: Body,
) -> Result<Response<Body>, Problem> {
    let begun = Instant::now();
    let query = Query::from_head(&head);
    let is_preview = query.as_ref().is_ok_and(|query| query.is_preview);
    let served =
        async { serve(&sealer, &Source::try_from(&route)?, &query?, &head, body).await }.await;
    sealer.metrics.record(is_preview, served.as_ref().err().map(Problem::reason), begun.elapsed());
    served
}

async fn serve(
    sealer: &Arc<Sealer>,
    source: &Source,
    query: &Query,
    head: &Parts,
    body: Body,
) -> Result<Response<Body>, Problem> {
    let admitted = sealer.budget.admit(&body)?;
    request::check_headers(&head.headers, query)?;
    let caller = Party::caller_of(&head.headers);
    let level = authenticate(sealer, &caller).await?;
    let document = sealer.budget.receive(admitted, body).await?;
    transfer::check_unwrapped(&document, &request::content_type(&head.headers))?;
    let planned = sealer.pool.plan(&document, &query.layout).await?;
    // The file can have earlier stamps only if `additional` is set. Otherwise planning would have
    // refused it.
    if query.layout.additional {
        check_earlier_stamps(sealer, document.clone()).await?;
    }

    // Load the signer once, so that a reload cannot change the certificate between the size check
    // and the signing.
    let layouts = Layouts::new(planned, level, sealer.keys.signer.load_full());
    let sealed_bytes_max = layouts.sealed_bytes_max;
    if let Some(max_bytes) = query.max_bytes.filter(|max_bytes| sealed_bytes_max > *max_bytes) {
        return Err(problems::result_too_large(sealed_bytes_max, max_bytes));
    }
    if query.is_preview {
        return spawn_blocking(move || preview(document, layouts)).await.map_err(panicked)?;
    }
    let hashed = document.clone();
    let original = spawn_blocking(move || Original::new(&hashed)).await.map_err(panicked)?;
    if !sealer.may_record_seals().await {
        return Err(problems::unavailable(
            "the cluster does not accept this sealer's seals, and its /readyz says why",
        ));
    }
    check_signer(&layouts.signer).map_err(|problem| {
        problems::unavailable(&format!("the signing certificate is unusable: {problem}"))
    })?;
    let document_sha256 = original.sha256();
    let recorded_seals = |if_unreachable| {
        let nodes = &sealer.nodes;
        let reference = query.reference;
        layouts::recorded_seals(nodes, &caller, if_unreachable, source, reference, document_sha256)
    };
    // Without room for the label, only the repeat of a recorded file can succeed.
    if let Some(rejection) = &layouts.no_room {
        let seals = recorded_seals(IfUnreachable::Fail).await.map_err(not_done)?;
        if seals.is_none() {
            return Err(problems::rejected(rejection.clone()));
        }
    }

    planted::stamp_late(sealer, head, source, query, document_sha256)?;
    let stamp = use_stamp(sealer, &caller, source, query.reference, document_sha256).await?;
    // Only a replayed stamping can have an earlier sealed file.
    let seals = if stamp.is_replayed {
        recorded_seals(IfUnreachable::Wait).await.map_err(seals_unknown)?.unwrap_or_default()
    } else {
        Vec::new()
    };
    let notice = layouts.notice;
    let update = sign(sealer, layouts, original, &stamp, seals).await?;
    let headers = seal(sealer, stamp, document_sha256, update.sealed_sha256).await?;
    Ok(file_response(document, update.bytes, headers, notice))
}

/// Checks the caller's rights before the body is read. When the stamp is used, the node checks the
/// caller again, including its right to the account. Returns the cluster's feature level.
async fn authenticate(sealer: &Sealer, caller: &Party) -> Result<FeatureLevel, Problem> {
    let failure = match sealer.nodes.check_sealing(caller).await {
        Ok(rights) if rights.may_stamp => return Ok(FeatureLevel(rights.feature_level)),
        Ok(_) => Failure::new(
            Reason::NotPermitted,
            "the role of this API key may not stamp documents: use a portal's",
        ),
        Err(Failed { reason: Some(Reason::CredentialsInvalid), .. })
            if matches!(caller, Party::Caller(None)) =>
        {
            Failure::new(
                Reason::CredentialsInvalid,
                "a sealer needs an API key, in the header Authorization: Bearer KEY, because it \
                 cannot pass on a client certificate: make one with `stampede key create`",
            )
        }
        // This call only reads, so it had no effect even if its outcome is unknown.
        Err(failed) => return Err(not_done(failed)),
    };
    Err(failure.into())
}

/// Refuses a file that could never verify, because this ledger does not know one of its stamps.
async fn check_earlier_stamps(sealer: &Sealer, document: Bytes) -> Result<(), Problem> {
    let checks = spawn_blocking(move || {
        let check = |stamp: FoundStamp| {
            let sealed = &document[..stamp.end.unwrap_or(document.len())];
            v1::CheckStampRequest {
                code: stamp.code,
                document_sha256: Original::new(sealed).sha256().to_vec(),
            }
        };
        find_stamps(&document).into_iter().map(check).collect::<Vec<_>>()
    });
    let send = |channel, request| async move {
        StampServiceClient::new(channel).check_stamp(request).await
    };
    // `CheckStamp` is public, so the call needs no credentials.
    let anyone = Party::Caller(None);
    let calls = checks
        .await
        .map_err(panicked)?
        .into_iter()
        .map(|check| sealer.nodes.call(&anyone, IfUnreachable::Fail, check, send));
    let checked = try_join_all(calls).await.map_err(not_done)?;
    let message = match checked.iter().find(|stamp| !stamp.seal_matches) {
        None => return Ok(()),
        Some(stamp) if stamp.seal_may_be_lost => {
            "the ledger has no record of this file with its earlier stamp, perhaps because of a \
             restore, so it would never verify: redeem that stamp's recovery receipt, or stamp its \
             original again, and then repeat this request"
        }
        Some(_) => {
            "this issuer did not make the file's earlier stamp, or the file was changed since, so \
             it would never verify: check it on the verification page, or stamp the original \
             document"
        }
    };
    Err(problems::rejected(Rejection {
        kind: RejectionKind::EarlierStampBroken,
        message: message.to_owned(),
    }))
}

/// Passes on the error of a call that used no stamp.
fn not_done(failed: Failed) -> Problem {
    match failed.reason {
        Some(reason) if reason.effect() != Effect::Unknown => failed.status.into(),
        _ => problems::unavailable(&format!("the sealer cannot use any node: {}", failed.cause())),
    }
}

fn seals_unknown(failed: Failed) -> Problem {
    problems::unknown(&format!(
        "the stamp is on the document, but the sealer could not look up its files: {}",
        failed.cause()
    ))
}

/// A stamp that is on the document.
pub(super) struct Stamp {
    order_id: String,
    code: String,
    stamped_at_ms: i64,
    face_value_idr: i64,
    is_replayed: bool,
}

pub(super) async fn use_stamp(
    sealer: &Sealer,
    caller: &Party,
    source: &Source,
    reference: Option<DocumentRef>,
    digest: [u8; 32],
) -> Result<Stamp, Problem> {
    let document_sha256 = digest.to_vec();
    let document_ref = DocumentRef::text_of(reference);
    let is_replayed =
        |receipt: Option<v1::Receipt>| receipt.is_some_and(|receipt| receipt.replayed);
    let stamped = match source {
        Source::Account(account) => {
            let account_id = account.to_string();
            let message = v1::StampFromAccountRequest {
                account_id,
                document_sha256,
                document_ref,
                allow_placeholder: false,
            };
            let send = |channel, request| async move {
                IssuanceServiceClient::new(channel).stamp_from_account(request).await
            };
            sealer.nodes.call(caller, IfUnreachable::Fail, message, send).await.map(|stamped| {
                let v1::StampFromAccountResponse {
                    receipt,
                    order_id,
                    code,
                    stamped_at_ms,
                    face_value_idr,
                    ..
                } = stamped;
                Stamp {
                    order_id,
                    code,
                    stamped_at_ms,
                    face_value_idr,
                    is_replayed: is_replayed(receipt),
                }
            })
        }
        Source::Order(order) => {
            let order_id = order.to_string();
            let message = v1::StampDocumentRequest {
                order_id,
                document_sha256,
                document_ref,
                allow_placeholder: false,
            };
            let send = |channel, request| async move {
                IssuanceServiceClient::new(channel).stamp_document(request).await
            };
            sealer.nodes.call(caller, IfUnreachable::Fail, message, send).await.map(|stamped| {
                let v1::StampDocumentResponse {
                    receipt, code, stamped_at_ms, face_value_idr, ..
                } = stamped;
                Stamp {
                    order_id: order.to_string(),
                    code,
                    stamped_at_ms,
                    face_value_idr,
                    is_replayed: is_replayed(receipt),
                }
            })
        }
    };
    stamped.map_err(|failed| {
        if failed.is_uncertain {
            problems::unknown(&format!("a stamp may have been used: {}", failed.cause()))
        } else {
            not_done(failed)
        }
    })
}

/// Signs the document, as an earlier attempt did if its file is among `seals`.
async fn sign(
    sealer: &Sealer,
    layouts: Layouts,
    original: Original,
    stamp: &Stamp,
    seals: Vec<Vec<u8>>,
) -> Result<Update, Problem> {
    let face_value_idr = stamp.face_value_idr.unsigned_abs();
    let stamped_at_ms = stamp.stamped_at_ms.unsigned_abs();
    let code = stamp.code.clone();
    let url = sealer.public_url.clone();
    let signed = spawn_blocking(move || {
        let label = Label { code: &code, face_value_idr, url: &url, stamped_at_ms };
        layouts.sign(&original, &label, &seals)
    });
    signed.await.map_err(panicked)?.map_err(problems::rejected)
}

/// Records the seal, and returns the headers of the stamped file.
async fn seal(
    sealer: &Arc<Sealer>,
    stamp: Stamp,
    document_sha256: [u8; 32],
    sealed_sha256: [u8; 32],
) -> Result<Headers, Problem> {
    let message = v1::RecordSealRequest {
        code: stamp.code.clone(),
        document_sha256: document_sha256.to_vec(),
        sealed_sha256: sealed_sha256.to_vec(),
    };
    let recording = record_seal(sealer.clone(), message, stamp.is_replayed);
    let recording = planted::detach(recording);
    let recorded = recording.await?;
    Ok(vec![
        ("stampede-code", stamp.code),
        ("stampede-order-id", stamp.order_id),
        ("stampede-replayed", stamp.is_replayed.to_string()),
        ("stampede-stamped-at-ms", stamp.stamped_at_ms.to_string()),
        ("stampede-seals-left", recorded.seals_left.to_string()),
        ("stampede-sha256", hex::encode(sealed_sha256)),
        ("stampede-recovery-receipt", recorded.recovery_receipt),
    ])
}

async fn record_seal(
    sealer: Arc<Sealer>,
    message: v1::RecordSealRequest,
    is_replayed: bool,
) -> Result<v1::RecordSealResponse, Problem> {
    let send = |channel, request| async move {
        DocumentServiceClient::new(channel).record_seal(request).await
    };
    sealer.nodes.call(&Party::Sealer, IfUnreachable::Wait, message, send).await.map_err(|failed| {
        // Pass a refusal on only if this request certainly used no stamp. `is_replayed` alone does
        // not prove that, because a node's own retry after a leader change is a replay too.
        // `SealsFull` proves it, because earlier requests must have recorded those seals.
        if is_replayed && failed.reason == Some(Reason::SealsFull) {
            return failed.status.into();
        }
        let reason = failed.cause();
        tracing::warn!(
            event = "seal_not_recorded",
            reason,
            "a stamp is used, and its client must repeat the request"
        );
        problems::unknown(&format!(
            "the stamp is on the document, but the sealer could not record the signed file: \
             {reason}"
        ))
    })
}

fn preview(document: Bytes, layouts: Layouts) -> Result<Response<Body>, Problem> {
    let Layouts { plan, no_room, notice, sealed_bytes_max, .. } = layouts;
    if let Some(rejection) = no_room {
        return Err(problems::rejected(rejection));
    }

    let update = plan.preview();
    let mut digest = Context::new(&SHA256);
    digest.update(&document);
    digest.update(&update);
    let headers = vec![
        ("stampede-sha256", hex::encode(digest.finish())),
        ("stampede-sealed-bytes-max", sealed_bytes_max.to_string()),
    ];
    Ok(file_response(document, update, headers, notice))
}

fn file_response(
    document: Bytes,
    update: Vec<u8>,
    mut headers: Headers,
    notice: Option<&str>,
) -> Response<Body> {
    headers.extend(notice.map(|notice| ("stampede-notice", notice.to_owned())));
    let mut file = response(PDF, Bytes::new()).map(|_| transfer::download(document, update));
    for (name, value) in headers {
        let value = HeaderValue::try_from(value)
            .expect("codes, ids, numbers, notices and receipts are ASCII");
        file.headers_mut().insert(HeaderName::from_static(name), value);
    }
    file
}
