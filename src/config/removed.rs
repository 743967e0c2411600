//! Settings that earlier releases had, each with what to do instead.
//!
//! A cluster folder or a machine may still name one. It is ignored, whatever its value, because a
//! process that refused it would stay down in the middle of a rolling upgrade. It always causes a
//! warning, which the installer shows before it restarts a node.

use std::fmt::Display;

/// A node's keys are listed as `section.field`, and a sealer's settings by their variables.
const REMOVED: [(&str, &str); 2] = [
    (
        "compatibility.legacy_stamping",
        "nodes now always honour the header Idempotency-Key, so a portal that sends one key with \
         several documents must send a document_ref, a separate key or no key with each",
    ),
    (
        "STAMPEDE_SEALER_LEGACY_STAMPING",
        "the default place of a new label is no longer the bottom right, so a portal that wants \
         it there must send x and y",
    ),
];

/// Returns the warning for a setting that `origin` names, if that setting was removed.
pub(super) fn warning(name: &str, origin: impl Display) -> Option<String> {
    let (_, instead) = REMOVED.iter().find(|(removed, _)| *removed == name)?;
    Some(format!("{name} in {origin} no longer has any effect, and should be deleted: {instead}"))
}

/// Whether a removed key was in this section, so that a file may still have the section's heading.
pub(super) fn had_section(section: &str) -> bool {
    REMOVED.iter().any(|(name, _)| name.split_once('.').is_some_and(|(had, _)| had == section))
}

/// Returns a warning for each removed variable of a sealer that this process has.
#[must_use]
pub fn removed_variables() -> Vec<String> {
    let is_set = |name: &&str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let names = REMOVED.into_iter().map(|(name, _)| name).filter(is_set);
    names.filter_map(|name| warning(name, "the environment")).collect()
}
