//! Checks of a client certificate against the running cluster, before it is issued.

use std::path::Path;

use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::{Global, note, terminal};
use stampede_config::tls_dir;
use stampede_domain::Caller;
use stampede_domain::portal::PortalAccounts;
use stampede_proto::admin::ListKeysResponse;

use super::revoke::reusable_at_ms;
use super::{accounts_of, accounts_of_keys, fetch_endpoints, holder_of, listed, revocation_of};
use crate::limits::CLI_OPTIONAL_CALL_TIMEOUT;

/// Refuses a certificate whose name was recently revoked, or whose accounts overlap another
/// portal's. A CA works without a cluster, so the checks are skipped unless the context or
/// `--tls-dir` trusts the CA in `folder`.
pub(in crate::security) fn check_new_certificate(
    global: &Global,
    folder: &Path,
    caller: &Caller,
    may_share_accounts: bool,
) -> Result<(), Failure> {
    let authorities = tls_dir::certificates(&folder.join(tls_dir::AUTHORITIES)).unwrap_or_default();
    let trusts_ca =
        |global: &Global| authorities.iter().any(|authority| global.credentials.trusts(authority));
    let Some(mut global) = global.clone().in_context().ok().filter(trusts_ca) else {
        return Ok(());
    };
    global.timeout = global.timeout.min(CLI_OPTIONAL_CALL_TIMEOUT);

    crate::block_on(async {
        let Ok(listed) = listed(&global).await else {
            note!(
                "the cluster did not list its credentials; check with `stampede key list` that \
                 this name was not revoked in the last 65 minutes, and shares no accounts"
            );
            return Ok(());
        };
        check_not_revoked(&listed, caller)?;

        match accounts_of(&holder_of(caller)) {
            Some(wanted) if !may_share_accounts => check_overlap(&global, &listed, &wanted).await,
            _ => Ok(()),
        }
    })
}

fn check_not_revoked(listed: &ListKeysResponse, caller: &Caller) -> Result<(), Failure> {
    let reusable_at = revocation_of(listed, &holder_of(caller)).map(reusable_at_ms);
    let Some(reusable_at) = reusable_at.filter(|at| clock::unix_ms() < *at) else { return Ok(()) };

    let date = terminal::date(reusable_at).unwrap_or_default();
    Err(Failure::new(
        Code::RefusedForSafety,
        format!(
            "{caller} is revoked, and the cluster refuses each certificate of that name that is \
             issued before {date}"
        ),
        format!(
            "wait until then, choose another name, or run `stampede key create {caller}`, which \
             works at once"
        ),
    ))
}

/// Compares with the keys and the endpoints. The accounts of two names' certificates never overlap.
async fn check_overlap(
    global: &Global,
    listed: &ListKeysResponse,
    wanted: &PortalAccounts,
) -> Result<(), Failure> {
    let endpoints = fetch_endpoints(global, "").await?;
    let of_endpoints = endpoints.iter().filter_map(|endpoint| {
        let prefix = endpoint.target.as_ref()?.account_prefix();
        Some(PortalAccounts::new(&endpoint.portal, Some(prefix)))
    });
    let granted: Vec<_> = accounts_of_keys(listed).chain(of_endpoints).collect();

    wanted.check_overlap(&granted).map_err(|overlap| {
        Failure::new(
            Code::RefusedForSafety,
            overlap.to_string(),
            "choose another name, or add --share-accounts if the portals may read each other's \
             data",
        )
    })
}
