//! The released paths below `stampede_chaos::report`.

pub mod junit {
    pub use stampede_chaos_report::junit::render;
}

pub mod page {
    pub use stampede_chaos_report::page::render;
}
