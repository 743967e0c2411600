//! The name under which a portal's orders are counted.

use std::fmt;

use crate::caller::{Caller, Role};
use crate::limits;
use crate::names::{AccountId, Gateway, InvalidValue};

const UNNAMED: &str = "_none";

/// The name in a portal's credentials. It is stored inline, because every order has one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PortalName([u8; limits::GATEWAY_CHARS_MAX]);

impl PortalName {
    /// Stands for all callers that name no portal. No credentials can have this name.
    pub const NONE: Self = Self::padded(UNNAMED);

    /// # Errors
    /// Names the limit that `text` breaks.
    pub fn new(text: &str) -> Result<Self, InvalidValue> {
        match Self::checked(text) {
            Some(name) => Ok(name),
            None if text == UNNAMED => Ok(Self::NONE),
            None => Err(Gateway::new(text).expect_err("both names have the same limits")),
        }
    }

    /// Returns the portal that an order for `account` counts against. If the caller is a portal,
    /// this is the name in its credentials, so that it cannot evade its quota by its choice of
    /// account ids. Otherwise it is the part of the account id before the first dot.
    #[must_use]
    pub fn for_order(caller: Option<&Caller>, account: &AccountId) -> Self {
        let name = match caller {
            Some(caller) if caller.role == Role::Portal => Some(caller.name()),
            _ => account.as_str().split_once('.').map(|(prefix, _)| prefix),
        };
        name.and_then(Self::checked).unwrap_or(Self::NONE)
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        let length = self.0.iter().position(|byte| *byte == 0).unwrap_or(self.0.len());
        str::from_utf8(&self.0[..length]).expect("the name is ASCII")
    }

    fn checked(text: &str) -> Option<Self> {
        let is_allowed =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        ((1..=limits::GATEWAY_CHARS_MAX).contains(&text.len()) && text.bytes().all(is_allowed))
            .then(|| Self::padded(text))
    }

    const fn padded(text: &str) -> Self {
        let mut bytes = [0; limits::GATEWAY_CHARS_MAX];
        bytes.split_at_mut(text.len()).0.copy_from_slice(text.as_bytes());
        Self(bytes)
    }
}

impl fmt::Display for PortalName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for PortalName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_has_the_limits_of_a_caller_name() {
        for text in
            ["shop", "a-1", &"a".repeat(32), "", "Shop", "a.b", "a_b", "é", "a\0", &"a".repeat(33)]
        {
            let name = PortalName::new(text);
            let like = Gateway::new(text);
            assert_eq!(
                name.map(|name| name.to_string()),
                like.map(|like| like.to_string()),
                "{text:?}"
            );
        }
        assert_eq!(PortalName::new("_none"), Ok(PortalName::NONE));
    }
}
