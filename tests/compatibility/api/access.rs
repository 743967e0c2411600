//! The role table and the error reasons. `tests/cluster/security/roles.rs` shows that nodes enforce
//! the table.

use stampede_domain::Role;
use stampede_net::errors::Reason;
use stampede_net::methods::{self, Allowed};
use strum::IntoEnumIterator;

use crate::support::contract::{self, Facts};

/// A method may be opened to more callers, so each caller is a fact of its own.
fn callers(allowed: Allowed) -> Vec<&'static str> {
    let roles = Role::iter().filter(|role| allowed.includes(*role)).map(Role::name);
    let others: &[_] = match allowed {
        Allowed::Anyone => &["without credentials", "without TLS"],
        Allowed::Public => &["without credentials"],
        Allowed::Nodes => &["node"],
        Allowed::Roles(_) => &[],
    };
    roles.chain(others.iter().copied()).collect()
}

#[test]
fn every_released_caller_keeps_its_methods() {
    let mut today = Facts::new();
    for (service, method) in methods::all() {
        let describe = |caller| format!("{service}/{}: {caller}", method.name);
        today.extend(callers(method.allowed).into_iter().map(describe));
    }
    contract::check("api/roles.txt", &today);
}

#[test]
fn released_error_reasons_keep_their_code_and_effect() {
    let describe = |reason: &Reason| {
        format!("{}: {:?}, effect {}", reason.name(), reason.code(), reason.effect().name())
    };
    contract::check("api/errors.txt", &Reason::ALL.iter().map(describe).collect());
}
