//! The identity under which a caller shares the client port's limits with others.

use std::net::{IpAddr, Ipv6Addr};

use stampede_domain::portal::PortalName;
use stampede_domain::{Caller, Role};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Sharer {
    /// An authenticated caller. All keys and certificates with the same role and name use one
    /// share.
    Named(Role, PortalName),
    /// A caller without credentials. IPv6 addresses are grouped by /64, because one host may own a
    /// whole /64.
    Address(IpAddr),
    /// Callers without an address, and those beyond `limits::SHARING_ADDRESSES_MAX`.
    #[default]
    Others,
}

tokio::task_local! {
    static CURRENT: Sharer;
}

impl Sharer {
    /// Runs `call` with this sharer in a task-local, so that code deep in the service, such as the
    /// read pool, can get it from [`Self::current`].
    pub(crate) fn scope<F: Future>(self, call: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, call)
    }

    /// The sharer of the unary call that this task serves, or else [`Self::Others`].
    pub(crate) fn current() -> Self {
        CURRENT.try_with(|sharer| *sharer).unwrap_or_default()
    }

    pub fn new(caller: Option<Caller>, address: Option<IpAddr>) -> Self {
        match (caller, address.map(|address| address.to_canonical())) {
            (Some(caller), _) => PortalName::new(caller.name())
                .map_or(Self::Others, |name| Self::Named(caller.role, name)),
            (None, Some(IpAddr::V6(address))) => {
                Self::Address(Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into())
            }
            (None, Some(address)) => Self::Address(address),
            (None, None) => Self::Others,
        }
    }

    /// Returns the sharer that the client port attached to a request.
    pub(crate) fn from_extensions(extensions: &tonic::Extensions) -> Self {
        extensions.get().copied().unwrap_or_default()
    }

    /// The portal that the credentials name, if any.
    pub const fn portal(self) -> Option<PortalName> {
        if let Self::Named(Role::Portal, portal) = self { Some(portal) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::Credential;

    use super::*;

    #[test]
    fn credentials_decide_and_otherwise_the_network() {
        let from = |caller, address: &str| Sharer::new(caller, address.parse().ok());
        let shop = |credential| Caller::new(Role::Portal, "shop", credential).ok();
        assert_eq!(
            from(shop(Credential::ApiKey), "192.0.2.1"),
            from(shop(Credential::Certificate), "192.0.2.2")
        );
        assert_ne!(from(None, "192.0.2.1"), from(None, "192.0.2.2"));
        assert_eq!(from(None, "192.0.2.1"), from(None, "::ffff:192.0.2.1"));
        assert_eq!(from(None, "2001:db8::1"), from(None, "2001:db8::2"));
        assert_ne!(from(None, "2001:db8::1"), from(None, "2001:db8:0:1::1"));
        let clerk = Caller::new(Role::Clerk, "shop", Credential::ApiKey).ok();
        assert_eq!(from(clerk, "192.0.2.1").portal(), None);
    }
}
