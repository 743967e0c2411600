//! Operator mistakes: changes to a data directory that lose nothing, and that can be corrected.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mistake {
    /// The node has no permission for the folder of its log or of its ledger.
    DeniedFolder,
    /// The folder of the log or of the ledger has been moved elsewhere.
    MissingFolder,
    /// The node starts on an empty directory, and its real data directory appears there later.
    LateMount,
    /// The snapshots, their folder or the contents of their manifests are deleted.
    LostSnapshots,
    NoSpace,
    ReadOnly,
}
