//! The life cycle of credentials: expiry, last use, and revocation by name.

use super::{ACCOUNT, Client};
use crate::harness::until;
use crate::workload::secure::LIFETIME;

pub(super) fn manage(client: &mut Client) {
    client.run("key create clerk intern --file keys/intern.key --valid-for 5s");
    client.run("key create clerk leaver --file keys/leaver.key");
    for name in ["ani", "leaver"] {
        client.run(&format!("cert create-client clerk {name} {LIFETIME}"));
    }
    client.run(&format!("stamp balance {ACCOUNT} --tls-dir certs --api-key-file keys/leaver.key"));
    until("one key has expired, and the use of the other is recorded", || {
        let keys = client.run("key list");
        let key =
            |name: &str| keys.as_array().unwrap().iter().find(|key| key["name"] == name).unwrap();
        key("intern")["expired"] == true && !key("leaver")["last_used_at_ms"].is_null()
    });
    client.run("key revoke --role clerk --name leaver");
}

/// Checks that only the expired and the revoked credentials are refused.
pub(crate) fn check(client: &mut Client) {
    for (exit_code, credentials) in [
        (0, "certs --api-key-file keys/shop.key"),
        (0, "certs/clerk-ani"),
        (4, "certs --api-key-file keys/intern.key"),
        (4, "certs --api-key-file keys/leaver.key"),
        (4, "certs/clerk-leaver"),
    ] {
        client
            .run_expecting(exit_code, &format!("stamp balance {ACCOUNT} --tls-dir {credentials}"));
    }
}
