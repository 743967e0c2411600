//! Warnings about a prefix that opens other portals' accounts to a key.
//!
//! None is a refusal, because two portals may share accounts on purpose.

use std::collections::BTreeSet;

use stampede_domain::{Gateway, Role};
use stampede_proto::admin::KeyHolder;

fn prefix_of(portal: &KeyHolder) -> String {
    portal.accounts.clone().unwrap_or_else(|| format!("{}.", portal.name))
}

/// `others` are the holders of all valid keys. Portals that only have certificates are not known.
pub(super) fn warnings(portal: &KeyHolder, others: &[KeyHolder]) -> Vec<String> {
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
            "the key shares accounts with portal {}",
            Vec::from_iter(sharing).join(", ")
        ));
    } else if let Some(name) = by_default.filter(|name| *name != portal.name) {
        warnings.push(format!("the key shares accounts with any portal named {name}"));
    } else if prefix.is_empty() {
        warnings.push("the key opens the accounts of every portal".to_owned());
    }
    warnings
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
            let said = warnings(&portal(name, accounts), &others);
            let is_expected = said.len() == expected.len()
                && said.iter().zip(expected).all(|(said, part)| said.contains(part));
            assert!(is_expected, "{name} {accounts:?}: {said:?}");
        }
        assert_eq!(
            warnings(&portal("all", Some("")), &[]),
            ["the key opens the accounts of every portal"]
        );
    }
}
