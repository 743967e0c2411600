//! Search by the start of an id, by the reference of a transfer and by the digest of a document.
//!
//! The search reads the indexes first. It walks through the audit trail only for a digest, or if
//! the indexes may have missed another spelling of an id. After a match of a reference or a
//! payment, a later page starts that walk.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use stampede_api::wire::{self, validate};
use stampede_domain::description::Effect;
use stampede_domain::{
    AccountId, Action, DocumentDigest, Event, Executed, Gateway, LedgerTime, LedgerView as _,
    Order, OrderId, PaymentId, PaymentName, Place, SettlementReference,
};
use stampede_net::errors::Failure;
use stampede_net::security::Rights;
use stampede_proto::admin::{FindRequest, FindResponse, Mention, MentionKind};
use stampede_storage::{RocksView, SpellingSearch, StorageError, TrailCommand, keys};
use tokio::time::Instant;

use super::super::search::{cleaned, payment_of, shows_documents};
use super::pacer::Pacer;
use super::trail;
use crate::limits;

/// Later than every command.
const NEWEST: Place = trail::end_of(u64::MAX);

/// The possible interpretations of one search text.
#[derive(Debug, Default)]
struct Query {
    account: Option<AccountId>,
    /// Lower-case hexadecimal digits.
    order_prefix: Option<String>,
    reference: Option<SettlementReference>,
    digest: Option<DocumentDigest>,
    payment: Option<(Option<Gateway>, PaymentId)>,
}

impl Query {
    fn parse(text: &str) -> Self {
        let digits = text.trim_end_matches('.').replace('-', "").to_ascii_lowercase();
        let is_prefix = (limits::SEARCH_ORDER_DIGITS_MIN..=2 * size_of::<OrderId>())
            .contains(&digits.len())
            && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        Self {
            account: AccountId::new(text).ok(),
            reference: SettlementReference::new(text).ok(),
            digest: hex::decode(&digits).ok().and_then(|bytes| DocumentDigest::new(&bytes).ok()),
            order_prefix: is_prefix.then_some(digits),
            payment: payment_of(text),
        }
    }

    /// If the command placed an order for the account that the query names, returns that account.
    fn quoted_account<'a>(&self, event: Event<'a>) -> Option<&'a AccountId> {
        let Event::OrderPlaced { account, .. } = event else { return None };
        is_quoted_as(account, self.account.as_ref()?).then_some(account)
    }

    /// Returns the payment that the command recorded, if the query equals one of the payment's ids.
    /// The comparison ignores case.
    fn quoted_payment<'a>(&self, event: Event<'a>) -> Option<&'a PaymentName> {
        let (gateway, quoted) = self.payment.as_ref()?;
        let (name, ..) = event.recorded_payment()?;
        if gateway.as_ref().is_some_and(|gateway| *gateway != name.gateway) {
            return None;
        }
        let mut ids = vec![&name.payment_id];
        if let Event::PaymentRecorded { report, .. } = event {
            ids.extend(report.details.further_ids());
        }
        ids.iter().any(|id| id.as_str().eq_ignore_ascii_case(quoted.as_str())).then_some(name)
    }
}

/// Whether `quoted` equals the whole id, or the part of the id after a separator, ignoring case.
fn is_quoted_as(account: &AccountId, quoted: &AccountId) -> bool {
    let id = account.as_str();
    let Some(start) = id.len().checked_sub(quoted.as_str().len()) else { return false };
    // Ids are ASCII, so they can be split anywhere.
    let (prefix, rest) = id.split_at(start);
    let is_whole_part = prefix.is_empty() || prefix.ends_with(['.', '-', '_']);
    is_whole_part && rest.eq_ignore_ascii_case(quoted.as_str())
}

/// The place at which a later page starts.
#[derive(Clone, Copy)]
enum Resume {
    /// In the index of references. The walk through the audit trail has not begun.
    References(Place),
    Trail(Place),
}

impl Resume {
    /// Each token starts with a letter. Release 0.6.0 has tokens without one, and finds references
    /// during its walk, so neither release may continue the other's search.
    fn token(self) -> String {
        match self {
            Self::References(place) => format!("r{}.{}", place.log_index, place.offset),
            Self::Trail(place) => format!("t{}.{}", place.log_index, place.offset),
        }
    }

    /// The inverse of [`Self::token`]. Returns `None` for the first page.
    fn parse(token: &str) -> Result<Option<Self>, Failure> {
        if token.is_empty() {
            return Ok(None);
        }
        let (letter, place) = token.split_at_checked(1).unwrap_or_default();
        match (letter, validate::page_after(place)?) {
            ("r", Some(place)) => Ok(Some(Self::References(place))),
            ("t", Some(place)) => Ok(Some(Self::Trail(place))),
            _ => Err(Failure::invalid("page_token", "must be empty or a next_page_token")),
        }
    }
}

pub(super) async fn page(
    pacer: &Pacer,
    request: &FindRequest,
    rights: &Rights,
    deadline: Instant,
) -> Result<FindResponse, Failure> {
    let mut query = Query::parse(cleaned(&request.query)?);
    let from = Resume::parse(&request.page_token)?;
    let digest_withheld = query.digest.take_if(|_| !shows_documents(rights)).is_some();
    let (mark, view) = pacer.view(deadline).await?;
    let found = pacer.read(deadline, move || search(&view, &query, from)).await?;
    Ok(FindResponse { mark: Some(mark), digest_withheld, ..found })
}

fn search(
    view: &RocksView,
    query: &Query,
    from: Option<Resume>,
) -> Result<FindResponse, StorageError> {
    let mut found = if from.is_none() { by_prefix(view, query)? } else { FindResponse::default() };
    let mut accounts = BTreeSet::new();
    let mut needs_trail = true;
    let mut resume = from.unwrap_or(Resume::References(NEWEST));
    if let Resume::References(from) = resume {
        let has_all_spellings = add_spellings(view, query, &mut found, &mut accounts)?;
        needs_trail = !has_all_spellings || query.digest.is_some();
        resume = add_references(view, query, from, &mut found)?;
    }

    let next = match resume {
        Resume::Trail(_) if !needs_trail => None,
        Resume::Trail(from) if found.mentions.is_empty() && found.payments.is_empty() => {
            let next = walk(view, query, from, &mut found, &mut accounts)?;
            next.map(|(place, at)| (Resume::Trail(place), at))
        }
        Resume::Trail(_) | Resume::References(_) => Some((resume, view.totals()?.ledger_time)),
    };
    if let Some((resume, at)) = next {
        found.next_page_token = resume.token();
        found.next_at_ms = wire::ms(at.0);
    }

    if let Some(quoted) = &query.account {
        add_similar(&mut found, accounts, quoted);
    }
    Ok(found)
}

/// Adds the accounts and payments that the indexes have under any spelling of the query. Returns
/// whether the audit trail can have no others.
fn add_spellings(
    view: &RocksView,
    query: &Query,
    found: &mut FindResponse,
    accounts: &mut BTreeSet<AccountId>,
) -> Result<bool, StorageError> {
    // The account beyond a page shows that there are more.
    let mut spellings = SpellingSearch::new(view, limits::SEARCH_MATCHES_MAX + 1);
    if let Some(quoted) = &query.account {
        accounts.extend(spellings.accounts(quoted)?);
    }
    if let Some((gateway, quoted)) = &query.payment {
        let payments = spellings.payments(gateway.as_ref(), quoted)?;
        let listed = payments.iter().take(limits::SEARCH_MATCHES_MAX);
        found.payments.extend(listed.map(wire::payment_name));
    }

    // An id belongs to the first payment that was reported with it. Only the audit trail has any
    // later payments with that id.
    Ok(spellings.is_complete() && found.payments.is_empty())
}

/// Adds one page of the commands that have the query as their reference, and returns where the
/// search continues.
fn add_references(
    view: &RocksView,
    query: &Query,
    from: Place,
    found: &mut FindResponse,
) -> Result<Resume, StorageError> {
    let Some(reference) = &query.reference else { return Ok(Resume::Trail(NEWEST)) };
    let (commands, next) =
        view.commands_with_reference(reference, from, limits::SEARCH_MATCHES_MAX)?;
    for TrailCommand { command, reply, at } in &commands {
        let Some(executed) = Executed::new(command, reply, *at) else { continue };
        if let Some(order) = trail::affected_order(view, &executed)? {
            found.mentions.push(mention(reference_kind(executed.action), order, &executed));
        }
    }
    Ok(next.map_or(Resume::Trail(NEWEST), Resume::References))
}

/// Searches one part of the audit trail for digests, and for other spellings of ids.
fn walk(
    view: &RocksView,
    query: &Query,
    from: Place,
    found: &mut FindResponse,
    accounts: &mut BTreeSet<AccountId>,
) -> Result<trail::Next, StorageError> {
    trail::walk_back(view, from, LedgerTime(0), |executed| {
        if found.mentions.len() + found.payments.len() >= limits::SEARCH_MATCHES_MAX {
            return Ok(ControlFlow::Break(()));
        }
        found.mentions.extend(digest_mention(view, query, executed)?);
        found.payments.extend(query.quoted_payment(executed.event).map(wire::payment_name));
        accounts.extend(query.quoted_account(executed.event).cloned());
        Ok(ControlFlow::Continue(()))
    })
}

/// Adds the similar accounts to the response. It leaves out ids that start with exactly the typed
/// text, because the search by prefix finds those. Complete matches come before partial matches.
fn add_similar(found: &mut FindResponse, accounts: BTreeSet<AccountId>, quoted: &AccountId) {
    let mut others = Vec::from_iter(accounts);
    others.retain(|account| !account.as_str().starts_with(quoted.as_str()));
    others.sort_by_key(|account| !is_quoted_as(account, quoted));
    found.has_more_ids |= others.len() > limits::SEARCH_MATCHES_MAX;
    others.truncate(limits::SEARCH_MATCHES_MAX);
    found.similar_account_ids = others.iter().map(ToString::to_string).collect();
}

fn by_prefix(view: &RocksView, query: &Query) -> Result<FindResponse, StorageError> {
    let max = limits::SEARCH_MATCHES_MAX;
    let mut accounts = match &query.account {
        Some(prefix) => SpellingSearch::new(view, max + 1).accounts_starting_with(prefix)?,
        None => Vec::new(),
    };
    let mut orders = Vec::new();
    if let Some(prefix) = &query.order_prefix {
        let mut lowest = [0; 16];
        hex::decode_to_slice(format!("{prefix:0<32}"), &mut lowest)
            .expect("the prefix has at most 32 digits");
        orders = view
            .orders_page(&keys::of::<Order>(&OrderId::from_bytes(lowest)), max + 1, |_| true)?
            .records;
        orders.retain(|order| hex::encode(order.id.as_bytes()).starts_with(prefix));
    }
    let has_more_ids = accounts.len() > max || orders.len() > max;
    // The index sorts `shop.a-1` before `shop.a`, so the limit may have cut off the exact match.
    // Look that account up separately.
    if let Some(whole) = query.account.as_ref().filter(|whole| !accounts.contains(whole))
        && !view.newest_orders_page(whole, None, 1, |_| true)?.0.is_empty()
    {
        accounts.push(whole.clone());
    }
    accounts.sort();
    Ok(FindResponse {
        account_ids: accounts.iter().take(max).map(ToString::to_string).collect(),
        orders: orders.iter().take(max).map(|order| wire::order(order, Vec::new())).collect(),
        has_more_ids,
        ..FindResponse::default()
    })
}

fn mention(kind: MentionKind, order: OrderId, executed: &Executed<'_>) -> Mention {
    Mention { kind: kind.into(), order_id: order.to_string(), at_ms: wire::ms(executed.at.0) }
}

fn digest_mention(
    view: &RocksView,
    query: &Query,
    executed: &Executed<'_>,
) -> Result<Option<Mention>, StorageError> {
    let Some(digest) = query.digest else { return Ok(None) };
    Ok(match executed.event {
        Event::SealRecorded(seal) if seal.file == digest => {
            let holder = view.holder(seal.series, seal.number)?;
            holder.map(|order| mention(MentionKind::SealedFile, order, executed))
        }
        Event::DocumentStamped(stamp) | Event::StampingRestored { stamp, .. }
            if *stamp.document == digest =>
        {
            Some(mention(MentionKind::Document, stamp.order, executed))
        }
        _ => None,
    })
}

fn reference_kind(action: &Action) -> MentionKind {
    match action.describe().effect {
        Effect::Reversal { .. } => MentionKind::Reversal,
        Effect::Settlement(_) => MentionKind::Settlement,
        Effect::Dispute => MentionKind::Dispute,
        _ => MentionKind::Transfer,
    }
}
