//! Warnings about a prefix that opens other portals' accounts to a key or a webhook endpoint.
//!
//! They are only warnings, because two portals may share accounts on purpose.

use std::collections::BTreeSet;

use stampede_domain::{Gateway, Role};
use stampede_proto::admin::KeyHolder;

fn prefix_of(portal: &KeyHolder) -> String {
    portal.accounts.clone().unwrap_or_else(|| format!("{}.", portal.name))
}

/// Returns warnings about the account prefix of `portal`. `others` are the holders of all valid API
/// keys. Portals that have only certificates cannot be compared, because the cluster keeps no list
/// of them.
pub(super) fn warnings(subject: &str, portal: &KeyHolder, others: &[KeyHolder]) -> Vec<String> {
    let prefix = prefix_of(portal);
    let mut warnings = Vec::new();
    if prefix.ends_with(|last: char| last.is_ascii_alphanumeric()) {
        warnings.push(format!(
            "the prefix {prefix} has no separator at its end, so it also matches {prefix}x.buyer-1"
        ));
    }
    let overlaps = |other: &&KeyHolder| {
        let theirs = prefix_of(other);
        other.role == Role::Portal.name()
            && (theirs.starts_with(&prefix) || prefix.starts_with(&theirs))
    };
    let by_default =
        prefix.split_once('.').map(|(name, _)| name).filter(|name| Gateway::new(name).is_ok());
    let mut sharing: BTreeSet<&str> =
        others.iter().filter(overlaps).map(|other| other.name.as_str()).collect();
    sharing.remove(portal.name.as_str());
    if !sharing.is_empty() {
        warnings.push(format!(
            "{subject} shares accounts with portal {}",
            Vec::from_iter(sharing).join(", ")
        ));
    } else if let Some(name) = by_default.filter(|name| *name != portal.name) {
        warnings.push(format!("{subject} shares accounts with any portal named {name}"));
    } else if prefix.is_empty() {
        warnings.push(format!("{subject} opens the accounts of every portal"));
    }
    warnings
}

/// As [`warnings`], and also compares the endpoint with the keys of its own portal.
pub(super) fn endpoint_warnings(endpoint: &KeyHolder, holders: &[KeyHolder]) -> Vec<String> {
    let name = &endpoint.name;
    let prefix = prefix_of(endpoint);
    let own = holders.iter().filter(|holder| holder.role == endpoint.role && holder.name == *name);
    let own_prefixes: Vec<String> = own.map(prefix_of).collect();
    let mut found = warnings("the endpoint", endpoint, holders);
    if own_prefixes.is_empty() {
        found.push(format!(
            "portal {name} has no valid API key, so check its name against `stampede key list` or \
             its certificate"
        ));
    } else if !own_prefixes.contains(&prefix) {
        found.push(format!("no key of portal {name} has the accounts {prefix}*"));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn portal(name: &str, accounts: Option<&str>) -> KeyHolder {
        KeyHolder {
            role: "portal".to_owned(),
            name: name.to_owned(),
            accounts: accounts.map(str::to_owned),
        }
    }

    #[test]
    fn endpoint_is_compared_with_the_keys() {
        let holders = [portal("shop", None), portal("rival", None)];
        let said =
            |name, prefix| endpoint_warnings(&portal(name, Some(prefix)), &holders).join("; ");
        assert_eq!(said("shop", "shop."), "");
        assert!(said("shpo", "shpo.").starts_with("portal shpo has no valid API key"));
        assert_eq!(said("shop", "web-"), "no key of portal shop has the accounts web-*");
        assert!(said("shop", "shop").contains("no separator"));
        assert!(said("shop", "rival.").contains("the endpoint shares accounts with portal rival"));
    }

    #[test]
    fn prefix_is_compared_with_the_other_portals_in_both_directions() {
        let clerk = KeyHolder { role: "clerk".to_owned(), ..portal("shop", None) };
        let others =
            [portal("shopfast", None), portal("old", Some("web-")), portal("shop", None), clerk];
        for (name, accounts, expected) in [
            ("shop", None, &[][..]),
            ("shop", Some("shop."), &[]),
            ("new", Some("app-"), &[]),
            ("shop", Some("shop"), &["no separator", "with portal shopfast"]),
            ("new", Some("app"), &["no separator"]),
            ("web-shop", None, &["with portal old"]),
            ("new", Some("shopfast.eu."), &["with portal shopfast"]),
            ("new", Some("kiosk."), &["any portal named kiosk"]),
            ("new", Some(""), &["with portal old, shop, shopfast"]),
        ] {
            let said = warnings("the key", &portal(name, accounts), &others);
            let is_expected = said.len() == expected.len()
                && said.iter().zip(expected).all(|(said, part)| said.contains(part));
            assert!(is_expected, "{name} {accounts:?}: {said:?}");
        }
        assert_eq!(
            warnings("the key", &portal("all", Some("")), &[]),
            ["the key opens the accounts of every portal"]
        );
    }
}
