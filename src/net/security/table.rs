//! The role table, as a view of the table of methods.

use crate::methods;
pub use crate::methods::Allowed;

/// Returns the name of a request path's method, and who may call it.
#[must_use]
pub fn row(path: &str) -> Option<(&'static str, Allowed)> {
    methods::find(path).map(|method| (method.name, method.allowed))
}
