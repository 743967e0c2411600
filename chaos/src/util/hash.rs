//! Fast, deterministic hash maps for the checker, so that checking a run twice gives the same
//! output.
//!
//! They do not resist adversarial keys, which is safe because the tool generates the keys.

use std::collections::{HashMap, HashSet};

use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

pub type Map<K, V> = HashMap<K, V, FxBuildHasher>;
/// A map that also indexes its entries densely, in insertion order. Entries are never removed.
pub type Table<K, V> = IndexMap<K, V, FxBuildHasher>;
pub type Set<K> = HashSet<K, FxBuildHasher>;
