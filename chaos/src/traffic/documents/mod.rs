//! Buyers who send PDFs to the sealers, and the audit of their results after the drain.
//!
//! A request goes to each sealer in turn until its outcome is known. Every attempt is written to
//! `uploads.bin`, from which V31 is checked. The history records these buyers' orders and payments.
//! It also records every call of the [`accounts`] buyers, who need no sealer.

pub mod accounts;
mod buyer;
mod pdf;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Context;
use futures_util::future::BoxFuture;
use hyper::header::HeaderValue;
use parking_lot::Mutex;
use stampede_chaos_client::{CallResult, Channel, NodeAddress, SealerClient, channel};
use stampede_chaos_history::delimited::SharedWriter;
use stampede_chaos_history::wire::uploads::{Call, Check, Ending, Entry, Listing, Upload, sha256};
use stampede_chaos_history::{Digest, RunFolder};
use stampede_chaos_network::Role;
use stampede_chaos_proto::v1::document_service_client::DocumentServiceClient;
use stampede_chaos_proto::v1::stamp_service_client::StampServiceClient;
use stampede_chaos_proto::v1::{CheckStampRequest, ListAccountStampsRequest};
use stampede_chaos_scenario::{Documents, Scenario};
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::retry::Backoff;
use super::{Workload, run_concurrently};
use crate::limits;

/// The addresses and credentials with which the portal calls.
pub struct Endpoints {
    pub nodes: Vec<NodeAddress>,
    pub sealers: Vec<Arc<SealerClient>>,
    /// The value of `Authorization`, on a cluster with TLS.
    pub key: Option<HeaderValue>,
}

pub struct DocumentTraffic {
    workload: Arc<Workload>,
    scenario: Scenario,
    terms: Documents,
    seed: u64,
    epoch_ms: u64,
    sealers: Vec<Arc<SealerClient>>,
    key: Option<HeaderValue>,
    nodes: Vec<Channel>,
    reads: AtomicUsize,
    evidence: SharedWriter,
    /// The accounts that have stamps.
    accounts: Mutex<Vec<String>>,
    /// Maps the code and digest of each stamped file to the digest of an altered copy of that file.
    files: Mutex<BTreeMap<(String, Digest), Digest>>,
}

/// A guard that records an upload when dropped. If the buyer is cancelled, the upload is therefore
/// still recorded, with an unknown outcome.
struct Attempt<'a> {
    traffic: &'a DocumentTraffic,
    upload: Upload,
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.traffic.record(Call::Upload(Box::new(Upload {
            ended_ns: self.traffic.workload.now_ns(),
            ..std::mem::take(&mut self.upload)
        })));
    }
}

impl DocumentTraffic {
    pub fn new(
        workload: &Arc<Workload>,
        scenario: &Scenario,
        Endpoints { nodes, sealers, key }: Endpoints,
        folder: &RunFolder,
        (seed, epoch_ms): (u64, u64),
    ) -> anyhow::Result<Arc<Self>> {
        let evidence = SharedWriter::create(&folder.uploads()).context("creating uploads.bin")?;
        let as_portal = |NodeAddress { client, door: dialer, .. }: &NodeAddress| {
            channel(client, &dialer.in_role(Role::Portal))
        };
        Ok(Arc::new(Self {
            workload: Arc::clone(workload),
            scenario: scenario.clone(),
            terms: scenario.documents.context("the scenario has no documents")?,
            seed,
            epoch_ms,
            sealers,
            key,
            nodes: nodes.iter().map(as_portal).collect(),
            reads: AtomicUsize::new(0),
            evidence,
            accounts: Mutex::default(),
            files: Mutex::default(),
        }))
    }

    /// Starts the buyers on schedule, from now. They count toward the limit on buyers in flight.
    pub fn run_arrivals(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let start = Instant::now();
            for nth in 0_u32.. {
                sleep_until(
                    start + Duration::from_secs(nth.into()) / self.terms.buyers.per_second(),
                )
                .await;
                if nth >= self.scenario.document_buyers() && !self.workload.overtime.is_on() {
                    return;
                }
                let workload = Arc::clone(&self.workload);
                let session = buyer::buy(Arc::clone(&self), nth);
                self.workload.admit_buyer(async move { workload.note_closed(session.await) });
            }
        })
    }

    /// Sends a request until its outcome is known, and returns the file that it got, if any.
    ///
    /// A buyer who `may_give_up` does so when it is told that no stamp was used. If a stamp was
    /// used after all, a retry would get that stamp, and so hide the wrong response.
    async fn upload(
        &self,
        upload: Upload,
        first_sealer: usize,
        mut may_give_up: bool,
    ) -> Option<Vec<u8>> {
        let mut backoff = self.backoff(first_sealer);
        let mut next = first_sealer;
        let response = loop {
            let at = next % self.sealers.len();
            let sealer = u32::try_from(at + 1).expect("there are a few sealers");
            let sent = Upload { sealer, sent_ns: self.workload.now_ns(), ..upload.clone() };
            let mut attempt = Attempt { traffic: self, upload: sent };
            attempt.upload.response = self.sealers[at].send(&upload, self.key.as_ref()).await;

            let response = &attempt.upload.response;
            may_give_up &= response.ending() != Ending::Unknown;
            let has_reached_sealer = response.status != 0;
            if response.is_final() || (has_reached_sealer && may_give_up) {
                break response.clone();
            }

            drop(attempt);
            next += 1;
            sleep(backoff.after(&CallResult::NotSent)).await;
        };
        if response.ending() != Ending::Served {
            return None;
        }
        if !upload.is_preview {
            self.workload.keep_file_receipt(&upload, &response);
            let file = sha256(&response.file);
            let changed = sha256(&[&response.file[..], b"\n"].concat());
            self.files.lock().insert((response.code.clone(), file), changed);
            // The buyer verifies the file at once. A lack of response is ignored, because the final
            // audit checks the file again.
            drop(self.check(&response.code, file, None, false).await);
        }
        Some(response.file)
    }

    /// Checks every stamped file and a changed copy of it, and lists the stamps of every account.
    ///
    /// # Errors
    /// No node responded to one of these calls.
    pub fn audit(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            let files = self.files.lock().clone();
            let accounts = self.accounts.lock().clone();
            let checks = files.into_iter().map(|((code, file), changed)| async move {
                self.check(&code, file, None, true).await?;
                self.check(&code, file, Some(changed), true).await
            });
            run_concurrently(limits::AUDITS_IN_FLIGHT_MAX, checks).await?;

            let listings = accounts.into_iter().map(|account| self.list(account));
            run_concurrently(limits::AUDITS_IN_FLIGHT_MAX, listings).await
        })
    }

    /// Finishes writing `uploads.bin`. Call this after all buyers have left.
    pub fn close(&self) -> anyhow::Result<()> {
        self.evidence.finish().context("writing uploads.bin")
    }

    async fn check(
        &self,
        code: &str,
        file: Digest,
        changed: Option<Digest>,
        is_final: bool,
    ) -> anyhow::Result<()> {
        let request = CheckStampRequest {
            code: code.to_owned(),
            document_sha256: changed.unwrap_or(file).to_vec(),
        };
        let call =
            |node, request| async move { StampServiceClient::new(node).check_stamp(request).await };
        let response =
            self.read(request, call).await.with_context(|| format!("checking stamp {code}"))?;
        let code = code.to_owned();
        let file_sha256 = file.to_vec();
        self.record(Call::Check(Check {
            code,
            file_sha256,
            is_of_changed_copy: changed.is_some(),
            is_final,
            response,
        }));
        Ok(())
    }

    async fn list(&self, account: String) -> anyhow::Result<()> {
        let call = |node, request| async move {
            DocumentServiceClient::new(node).list_account_stamps(request).await
        };
        let mut stamps = Vec::new();
        let mut page_token = String::new();
        for _ in 0..limits::STAMP_PAGES_MAX {
            // An account has at most two used stamps, so only a page size of 1 tests paging.
            let request = ListAccountStampsRequest {
                account_id: account.clone(),
                page_size: 1,
                page_token,
                ..Default::default()
            };
            let page = self
                .read(request, call)
                .await
                .with_context(|| format!("listing the stamps of {account}"))?;
            stamps.extend(page.stamps);
            page_token = page.next_page_token;
            if page_token.is_empty() {
                self.record(Call::Listing(Listing { account, stamps }));
                return Ok(());
            }
        }
        anyhow::bail!("the list of the stamps of {account} does not end")
    }

    /// Calls each node in turn until one responds, or the scenario's `bounds.known` has passed.
    async fn read<M: Clone, T, F>(
        &self,
        request: M,
        call: impl Fn(Channel, M) -> F,
    ) -> anyhow::Result<T>
    where
        F: Future<Output = tonic::Result<tonic::Response<T>>>,
    {
        let mut next = self.reads.fetch_add(1, Ordering::Relaxed);
        let mut backoff = self.backoff(next);
        let end = Deadline::after(self.scenario.bounds.known.get());
        loop {
            let node = self.nodes[next % self.nodes.len()].clone();
            let why = match timeout(limits::SERVER_DEADLINE, call(node, request.clone())).await {
                Ok(Ok(response)) => return Ok(response.into_inner()),
                Ok(Err(status)) => status.message().to_owned(),
                Err(_) => "no response".to_owned(),
            };
            anyhow::ensure!(!end.has_passed(), why);
            next += 1;
            sleep(backoff.after(&CallResult::NotSent)).await;
        }
    }

    fn backoff(&self, jitter: usize) -> Backoff {
        Backoff::new(&self.workload.clients, 1, u32::try_from(jitter).unwrap_or_default())
    }

    fn record(&self, call: Call) {
        self.evidence.write(&Entry { call: Some(call) });
    }
}
