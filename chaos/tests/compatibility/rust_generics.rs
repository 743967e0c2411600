//! Released methods with type parameters, which `released/rust_paths.rs` cannot name. This module
//! only has to compile.
#![allow(deprecated, reason = "a deprecated method still works")]

use stampede_chaos::{checks, cluster, crowd, evidence, figures, history, interrupt, network};

use crate::support::rust_paths::any;

const _: fn() = || {
    let _ = || checks::Finding::unmeasured(any(), "");
    let _ = || checks::Finding::unsure(any(), "");
    let _ = || checks::Finding::violated(any(), any(), any(), String::new);
    let _ = || cluster::Binaries::run_command(any(), "", any());
    let _ = || crowd::Crowd::admit(any(), async {});
    let _ = || evidence::Links::announce(any(), std::iter::empty());
    let _ = || evidence::Lot::map::<(), ()>(any());
    let _ = || evidence::Lots::read(any(), any(), |_| ());
    let _ = || evidence::ScanSorter::sort(any(), any(), any(), |_| ());
    let _ = || evidence::spill::Loaded::<u64>::read(any(), any(), |_| ());
    let _ = || figures::Spread::of([1.0]);
    let _ = || history::CodesSeen::of([""]);
    let _ = || history::DelimitedWriter::write(any(), &());
    let _ = || interrupt::Interrupt::unless(any(), || ());
    let _ = || network::Namespace::within(any(), || ());
    let _ = || network::Network::set(any(), [], any());
};
