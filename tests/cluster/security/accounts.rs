//! Refusal of keys, certificates and webhook endpoints whose accounts overlap another portal's.

use std::process::Output;

use serde_json::json;
use stampede_test_support::receiver::Receiver;

use super::departure::until_seen;
use super::{run_as, secure};
use crate::harness::Cluster;
use crate::support::output::{assert_ok, assert_refused};

fn create_key(cluster: &Cluster, portal: &str, options: &[&str]) -> Output {
    cluster.stampede(&[&["key", "create", "portal", portal], options].concat())
}

pub(super) fn set_endpoint(cluster: &Cluster, portal: &str, url: &str, options: &[&str]) -> Output {
    let command = ["portal", "webhook", "set", portal, url, "--allow-network", "127.0.0.1"];
    cluster.stampede(&[&command[..], options].concat())
}

#[test]
fn overlapping_key_is_refused_before_it_exists_unless_the_admin_asks_for_it() {
    let (cluster, _ca) = secure(1);
    let file = cluster.path("shop.key");
    let slip = ["--accounts", "shop", "--file", file.to_str().unwrap()];
    let overlap = "the accounts shop* overlap those of portal shopfast";
    assert_refused(&create_key(&cluster, "shop", &slip), 5, "any portal whose name starts with");
    assert_ok(&create_key(&cluster, "shopfast", &[]));

    for expiry in [&[][..], &["--valid-for", "1h"]] {
        assert_refused(&create_key(&cluster, "shop", &[&slip[..], expiry].concat()), 5, overlap);
    }
    let listed = cluster.json(None, &["key", "list"]);
    assert!(listed.as_array().unwrap().iter().all(|row| row["name"] != "shop"), "{listed}");
    assert!(!file.exists());

    assert_ok(&create_key(&cluster, "shop", &["--accounts", "shop", "--share-accounts"]));
    // A replacement opens nothing new.
    assert_ok(&create_key(&cluster, "shop", &slip));

    // A portal's orders outlast its keys.
    cluster.json(None, &["key", "revoke", "--name", "shop"]);
    assert_refused(&create_key(&cluster, "shopping", &[]), 5, "those of portal shop ");
}

#[test]
fn endpoint_neither_takes_nor_gives_up_accounts_by_a_slip() {
    let (cluster, _ca) = secure(1);
    let receiver = Receiver::plain(|_| Some(200));
    let set =
        |portal: &str, options: &[&str]| set_endpoint(&cluster, portal, &receiver.url, options);
    assert_ok(&create_key(&cluster, "rival", &[]));

    assert_refused(&set("shop", &["--accounts", "rival."]), 5, "those of portal rival");
    assert_eq!(cluster.json(None, &["portal", "webhook", "list"]), json!([]));

    assert_ok(&set("shop", &["--accounts", "web-"]));
    assert_refused(&set("shop", &["--accounts", ""]), 5, "those of portal rival");
    cluster.json(None, &["portal", "webhook", "disable", "shop"]);
    assert_refused(&create_key(&cluster, "web-shop", &[]), 5, "those of portal shop");

    assert_ok(&set("shop", &["--accounts", "", "--share-accounts"]));
    assert_ok(&set("shop", &["--types", "order.paid"]));
    assert_eq!(cluster.json(None, &["portal", "webhook", "list"])[0]["accounts"], "*");
}

#[test]
fn portal_with_a_certificate_has_accounts_too() {
    let (cluster, ca) = secure(1);
    let receiver = Receiver::plain(|_| Some(200));
    let folder = ca.client("portal", "web-shop");
    assert_ok(&run_as(&cluster, &folder, &["series", "list"]));
    until_seen(&cluster, "web-shop");

    let slip = ["--accounts", "web-"];
    assert_refused(&create_key(&cluster, "site", &slip), 5, "those of portal web-shop");
    let endpoint = set_endpoint(&cluster, "site", &receiver.url, &slip);
    assert_refused(&endpoint, 5, "those of portal web-shop");

    assert_ok(&create_key(&cluster, "site", &["--accounts", "app-"]));
    let issue = |option: &str| ca.create_client(&cluster, &format!("portal app-store {option}"));
    assert_refused(&issue(""), 5, "the accounts app-store.* overlap those of portal site");
    assert!(!cluster.path("certs/portal-app-store").exists());
    assert_ok(&issue("--share-accounts"));
    assert_ok(&issue("--overwrite"));
}
