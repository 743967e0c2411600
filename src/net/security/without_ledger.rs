//! Access policy of a node that has no ledger, and so knows neither API keys nor revocations.
//!
//! Such a node serves no call. The policy decides only whether a refusal names the faulty file.

use std::sync::Arc;

use hyper::HeaderMap;

use super::accept::{Proof, Remote};
use super::access::bearer_key;
use super::certificate::{Certificate, Holder};
use super::denials::{Denial, Denials};
use super::tls::{Tls, TlsMode};
use crate::errors::Failure;
use crate::methods;

const GET_STATUS: &str = "/stampede.admin.v1.AdminService/GetStatus";

#[derive(Clone)]
pub struct AccessWithoutLedger {
    pub enforces_roles: bool,
    pub tls: Option<Tls>,
    pub denials: Arc<Denials>,
}

impl AccessWithoutLedger {
    /// Returns whether the connection alone shows that the caller may read a node's status.
    ///
    /// # Errors
    /// `TLS_REQUIRED`.
    pub fn may_read_status(&self, headers: &HeaderMap, remote: &Remote) -> Result<bool, Failure> {
        let requires_tls = self.tls.as_ref().is_some_and(|tls| tls.mode == TlsMode::Require);
        match remote.proof() {
            Proof::Plaintext if requires_tls => {
                let message = "this port requires TLS".to_owned();
                Err(self.denials.deny(Denial::TlsRequired, remote.address, message))
            }
            Proof::LocalUser(_) => Ok(true),
            // If the call has an API key, ignore the certificate, which may belong to a proxy.
            Proof::Tls(Some(certificate)) if bearer_key(headers).is_none() => {
                Ok(self.has_role_for_status(certificate))
            }
            Proof::Tls(_) | Proof::Plaintext => Ok(!self.enforces_roles),
        }
    }

    fn has_role_for_status(&self, certificate: &Certificate) -> bool {
        let Some(tls) = &self.tls else { return false };
        let Ok(Holder::Client(caller)) = certificate.holder_in(&tls.current().cluster) else {
            return false;
        };
        methods::find(GET_STATUS).is_some_and(|method| method.allowed.includes(caller.role))
    }
}
