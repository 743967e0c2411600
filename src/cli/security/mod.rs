//! Commands for certificates, API keys and contexts.

pub(super) mod cert;
pub(super) mod context;
pub(super) mod key;

use stampede_domain::Role;
use stampede_input as input;

fn parse_role(text: &str) -> Result<Role, String> {
    Role::named(&input::unquote(text).to_ascii_lowercase())
}
