//! The released paths below `stampede_chaos::host`.

pub mod bit_flip {
    pub use stampede_chaos_host::bit_flip::{BitFlips, tear};
}

pub mod disk {
    pub use stampede_chaos_host::disk::{Disk, probe, thaw, unmount};
}

pub mod network {
    pub use stampede_chaos_network::{
        Dialer, Direction, Impairment, LinkEffect, LinkMatrix, LinkState, Namespace, Network, host,
    };

    pub mod probe {
        pub use stampede_chaos_network::probe::probe;
    }
}

pub mod probe {
    pub use stampede_chaos_host::probe::within;
}

pub mod resources {
    pub use stampede_chaos_host::resources::{
        ControlGroup, groups_of, is_in_a_group_of, remove_of,
    };

    pub mod descriptors {
        pub use stampede_chaos_host::resources::descriptors::{
            are_exhausted, lift, limit_to_spare,
        };
    }

    pub mod footprint {
        pub use stampede_chaos_host::resources::footprint::{bytes_below, of};
    }

    pub mod probe {
        pub use stampede_chaos_host::resources::probe::{descriptors, groups};
    }
}

pub mod undo {
    pub use stampede_chaos_host::undo::{
        ConfirmedCommands, Healed, Journal, ProcessIdentity, Undo, UndoCommand, has_journal, heal,
        is_alive, is_mounted, is_run_active, name_of, pending, unreadable,
    };

    pub mod scan {}
}

pub mod watchdog {
    pub use stampede_chaos_host::watchdog::{COMMAND, Watchdog, run};
}
