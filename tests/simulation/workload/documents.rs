//! The part of the workload that needs feature level 2: document references and seals.

use stampede_domain::stamping::StampSource;
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::{Action, Command, DocumentDigest, OrderId, Outcome, Reply};

use super::{Workload, reseller_of};

impl Workload {
    /// Puts two stamps on one document. A request for a copy that was rendered again may race with
    /// each, under the same reference.
    pub(super) async fn stamp_with_references(&self, order: OrderId) {
        let source = reseller_of(order).map_or(StampSource::Order(order), StampSource::Account);
        // No request without a reference has these digests.
        let [document, copy] = [200, 201].map(|byte| DocumentDigest::from_bytes([byte; 32]));
        for party in ["seller", "buyer"] {
            let reference = DocumentRef::new(&format!("{order}/{party}")).expect("plain");
            let request = |document| {
                Command::from(Action::StampDocument {
                    source: source.clone(),
                    document,
                    reference: Some(reference),
                })
            };
            if self.one_in(3) {
                self.spawn_call(request(copy));
            }
            let Some(Reply {
                outcome:
                    Outcome::DocumentStamped { series, number }
                    | Outcome::StampedFromAccount { series, number, .. },
                ..
            }) = self.call_with_retries(request(document)).await
            else {
                continue;
            };
            // Two sealers race, sometimes with the same file.
            for byte in [1, 1 + u8::from(self.one_in(2))] {
                let file = DocumentDigest::from_bytes([byte; 32]);
                let seal = Action::RecordSeal(SealedFile { series, number, document, file });
                self.spawn_call(seal.into());
            }
            if self.one_in(2) {
                self.call_with_retries(request(document)).await;
            }
        }
    }
}
