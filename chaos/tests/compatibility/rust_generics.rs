//! Released methods with type parameters, which `released/rust_paths.rs` cannot name. This module only has to compile.

use stampede_chaos::checks::{self, evidence};
use stampede_chaos::host::network;
use stampede_chaos::run::interrupt;
use stampede_chaos::util::{stats, task_group};
use stampede_chaos::{cluster, history};

use crate::support::rust_paths::any;

const _: fn() = || {
    let _ = || checks::Finding::unsure(any(), "");
    let _ = || checks::Finding::violated(any(), any(), any(), String::new);
    let _ = || cluster::Binaries::run_command(any(), "", any());
    let _ = || task_group::Crowd::admit(any(), async {});
    let _ = || evidence::Links::announce(any(), std::iter::empty());
    let _ = || evidence::Lot::map::<(), ()>(any());
    let _ = || evidence::Lots::read(any(), any(), |_| ());
    let _ = || evidence::ScanSorter::sort(any(), any(), any(), |_| ());
    let _ = || evidence::spill::Loaded::<u64>::read(any(), any(), |_| ());
    let _ = || stats::Spread::of([1.0]);
    let _ = || history::CodesSeen::of([""]);
    let _ = || history::DelimitedWriter::write(any(), &());
    let _ = || interrupt::Interrupt::unless(any(), || ());
    let _ = || network::Namespace::within(any(), || ());
    let _ = || network::Network::set(any(), [], any());
};
