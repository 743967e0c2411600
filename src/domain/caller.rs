//! Callers and their roles. `command.rs` says which commands each may give.
//!
//! A command enters the log together with its caller, and the ledger checks the caller's rights
//! when it applies it. So a command has the same rights at whichever node it arrives.

use std::fmt;

use strum::{EnumIter, EnumString, IntoStaticStr, VariantNames};

use super::level::FeatureLevel;
use super::names::{AccountId, Gateway, InvalidValue};
use crate::limits;

#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter, EnumString, IntoStaticStr, VariantNames)]
pub enum Role {
    /// Sells stamps to its own accounts.
    #[strum(serialize = "portal")]
    Portal,
    /// Records payments under its own name.
    #[strum(serialize = "gateway")]
    Gateway,
    /// Checks printed codes.
    #[strum(serialize = "verifier")]
    Verifier,
    /// Helps buyers, and settles refunds.
    #[strum(serialize = "clerk")]
    Clerk,
    /// Reads everything but printed codes.
    #[strum(serialize = "auditor")]
    Auditor,
    /// Runs the cluster.
    #[strum(serialize = "operator")]
    Operator,
    #[strum(serialize = "admin")]
    Admin,
    /// Uses drill ledgers, and never the real one.
    #[strum(serialize = "drill")]
    Drill,
    /// Records the files that it has sealed.
    #[strum(serialize = "sealer")]
    Sealer,
}

impl Role {
    /// The lowest feature level whose log can name the role.
    pub const fn level(self) -> FeatureLevel {
        if matches!(self, Self::Sealer) { FeatureLevel::TWO } else { FeatureLevel::ONE }
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// # Errors
    /// No role has this name.
    pub fn named(name: &str) -> Result<Self, String> {
        name.parse().map_err(|_| format!("must be one of {}", Self::VARIANTS.join(", ")))
    }
}

/// The proof of a caller's identity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter, IntoStaticStr)]
pub enum Credential {
    #[strum(serialize = "certificate")]
    Certificate,
    #[strum(serialize = "api_key")]
    ApiKey,
    /// Access to a socket on the node's machine.
    #[strum(serialize = "local_socket")]
    LocalSocket,
    /// A webhook notification that carries the gateway's signature or token.
    #[strum(serialize = "signed_notice")]
    SignedNotice,
}

impl Credential {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Up to `N` printable ASCII characters, stored inline so that a copy allocates nothing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct ShortText<const N: usize> {
    bytes: [u8; N],
    length: u8,
}

impl<const N: usize> ShortText<N> {
    /// # Errors
    /// Names the limit that `text` breaks.
    pub fn new(text: &str) -> Result<Self, InvalidValue> {
        if !text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
            return Err(InvalidValue::Characters { allowed: "printable ASCII" });
        }
        let length = u8::try_from(text.len()).ok().filter(|_| text.len() <= N);
        let length = length.ok_or(InvalidValue::Length { min: 0, max: N, got: text.len() })?;
        let mut bytes = [0; N];
        bytes[..text.len()].copy_from_slice(text.as_bytes());
        Ok(Self { bytes, length })
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.bytes[..self.length.into()]).expect("the text is ASCII")
    }
}

impl<const N: usize> fmt::Debug for ShortText<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}

/// An API key's id, or the start of the hash of a certificate's public key.
pub type CredentialId = [u8; 8];

/// An authenticated caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Caller {
    pub role: Role,
    pub credential: Credential,
    name: ShortText<{ limits::GATEWAY_CHARS_MAX }>,
    accounts: Option<ShortText<{ limits::ACCOUNT_PREFIX_CHARS_MAX }>>,
    /// Only for the audit trail, from feature level 2. The ledger's rules never see it.
    credential_id: Option<CredentialId>,
}

impl Caller {
    /// # Errors
    /// The name breaks the limits of a gateway's name. The limits are the same, because a gateway
    /// records payments under its name as a caller.
    pub fn new(role: Role, name: &str, credential: Credential) -> Result<Self, InvalidValue> {
        Gateway::new(name)?;
        Ok(Self {
            role,
            credential,
            name: ShortText::new(name)?,
            accounts: None,
            credential_id: None,
        })
    }

    /// Sets the prefix of a portal's account ids. An empty one matches every account.
    ///
    /// # Errors
    /// No account id could start with it.
    pub fn with_accounts(self, prefix: Option<&str>) -> Result<Self, InvalidValue> {
        prefix.filter(|prefix| !prefix.is_empty()).map(AccountId::new).transpose()?;
        Ok(Self { accounts: prefix.map(ShortText::new).transpose()?, ..self })
    }

    pub const fn with_credential_id(self, credential_id: Option<CredentialId>) -> Self {
        Self { credential_id, ..self }
    }

    pub const fn credential_id(&self) -> Option<CredentialId> {
        self.credential_id
    }

    /// The lowest feature level whose log can name the caller.
    pub const fn level(&self) -> FeatureLevel {
        if self.credential_id.is_some() { FeatureLevel::TWO } else { self.role.level() }
    }

    /// Returns the role and the name, which identify a caller whichever credential it uses.
    pub fn role_and_name(&self) -> (&'static str, &str) {
        (self.role.name(), self.name())
    }

    #[must_use]
    pub fn name(&self) -> &str {
        self.name.as_str()
    }

    /// Returns the prefix of a portal's account ids. `None` means the default prefix, which is the
    /// portal's name and a dot.
    #[must_use]
    pub fn accounts(&self) -> Option<&str> {
        self.accounts.as_ref().map(ShortText::as_str)
    }

    /// Returns the prefix of a portal's account ids, also if it is the default.
    #[must_use]
    pub fn account_prefix(&self) -> String {
        self.accounts().map_or_else(|| format!("{}.", self.name()), str::to_owned)
    }

    /// Whether the caller may know of this account's orders.
    #[must_use]
    pub fn sees_account(&self, account: &AccountId) -> bool {
        match (self.role, self.accounts()) {
            (Role::Portal, Some(prefix)) => account.as_str().starts_with(prefix),
            // A portal's name contains no dot, so no account id matches the default prefixes of two
            // portals.
            (Role::Portal, None) => {
                account.as_str().split_once('.').is_some_and(|(portal, _)| portal == self.name())
            }
            // The drill role may see all accounts, because its calls reach only drill ledgers.
            (Role::Clerk | Role::Auditor | Role::Admin | Role::Drill, _) => true,
            (Role::Gateway | Role::Verifier | Role::Operator | Role::Sealer, _) => false,
        }
    }

    /// Whether the caller gets printed codes.
    #[must_use]
    pub const fn sees_codes(&self) -> bool {
        matches!(self.role, Role::Portal | Role::Clerk | Role::Admin | Role::Drill)
    }
}

/// The role and the name, such as `clerk refunds`.
impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role.name(), self.name())
    }
}
