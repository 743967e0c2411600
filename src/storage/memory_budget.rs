//! The division of one memory setting among the stores' caches and write buffers.

use crate::limits;

/// Bytes for the caches and write buffers of the log and the ledger together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBudget(pub usize);

impl Default for MemoryBudget {
    fn default() -> Self {
        Self(limits::STORAGE_MEMORY_BYTES)
    }
}

impl MemoryBudget {
    /// The size of each of the ledger's two write buffers.
    pub(crate) fn ledger_buffer_bytes(self) -> usize {
        (self.0 / 4).min(limits::LEDGER_WRITE_BUFFER_BYTES)
    }

    /// The size of each of the log's memtables.
    pub(crate) fn log_buffer_bytes(self) -> usize {
        (self.0 / 24).min(limits::LOG_WRITE_BUFFER_BYTES)
    }

    pub(crate) fn log_cache_bytes(self) -> usize {
        (self.0 / 24).min(limits::LOG_BLOCK_CACHE_BYTES)
    }

    pub(crate) fn key_filter_bytes(self) -> usize {
        self.0 / 24
    }

    /// The size of the ledger's block cache, which also holds index blocks and Bloom filters. It
    /// gets the rest of the budget, which is more than a quarter.
    pub(crate) fn ledger_cache_bytes(self) -> usize {
        let log_buffers =
            limits::LOG_WRITE_BUFFERS.unsigned_abs() as usize * self.log_buffer_bytes();
        let log = log_buffers + self.log_cache_bytes();
        self.0 - log - 2 * self.ledger_buffer_bytes() - self.key_filter_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1024 * 1024;

    #[test]
    fn write_buffers_follow_the_budget_and_leave_a_quarter_for_the_cache() {
        assert_eq!(MemoryBudget::default().ledger_buffer_bytes(), 96 * MIB);
        for (budget_mib, buffer_mib) in [(32, 8), (512, 128), (2_048, 192)] {
            let budget = MemoryBudget(budget_mib * MIB);
            assert_eq!(budget.ledger_buffer_bytes(), buffer_mib * MIB);
            assert!(budget.ledger_cache_bytes() > budget.0 / 4);
        }
    }
}
