//! The released paths below `stampede::operations`.

pub mod backup {
    pub use stampede_backup::{Amount, Observer};

    pub mod archive {
        pub use stampede_backup::archive::{Reader, Segment, follow, reach, segments};
    }

    pub mod catalog {
        pub use stampede_backup::catalog::{Entry, Owner, StoredFiles, entries, find, owner};
    }

    pub mod create {
        pub use stampede_backup::create::{Created, Options, create};
    }

    pub mod location {
        pub use stampede_backup::location::Location;
    }

    pub mod manifest {
        pub use stampede_backup::manifest::{Backup, LedgerFile, Manifest, Member, State, VERSION};
    }

    pub mod prune {
        pub use stampede_backup::prune::{Pruned, Retention, prune};
    }

    pub mod schedule {
        pub use stampede_backup::schedule::{BackupStats, Schedule};
    }

    pub mod target {
        pub use stampede_backup::target::Target;
    }

    pub mod verify {
        pub use stampede_backup::verify::{check_replayed, fetch, verify};
    }
}

pub mod build {
    pub use stampede_base::build_info::features;

    pub use crate::program::REVISION;
}

pub mod cli {
    pub use crate::program::run;
}

pub mod config {
    pub use stampede_operations::config::{
        Advertise, Backup, Cluster, Config, ConfigError, Gateways, Listen, LoadedConfig as Loaded,
        LoadedConfig, Log, LogFormat, LogLevel, MemberAddresses, Node, Origin, Profile, Raft,
        Roles, Security, Serials, Size, Sources, Timing, effective, load, reference,
    };
}

pub mod disk_floor {
    pub use stampede_operations::disk_floor::DiskFloor;
}

pub mod exit {
    pub use stampede_base::exit::{Code, Failure};
}

pub mod figures {
    pub use stampede_operations::storage_stats::{
        StorageSample as Answer, StorageSample, StorageStatsCache as Figures, StorageStatsCache,
    };
}

pub mod gateway_secrets {
    pub use stampede_operations::gateway_secrets::{midtrans_status, read};
}

pub mod health {
    pub use stampede_operations::health::{Check, Lifecycle, READINESS, readiness};
}

pub mod http {
    pub use stampede_operations::http::serve;
}

pub mod metrics {
    pub use stampede_operations::metrics::{
        LedgerStats as LedgerFigures, LedgerStats, Metrics, NodeLabels as Names, NodeLabels,
        Observed, Reloaded, Runtimes, SecurityStats,
    };
}

pub mod node {
    pub use stampede_operations::node::{
        midtrans_status, read_certificates, read_gateway_secrets, read_keys, run,
    };

    #[allow(deprecated)]
    pub use crate::released::superseded::read_key;

    pub mod fatal {
        pub use stampede_operations::node::fatal::{of_consensus, of_start, of_storage};
    }

    pub mod stop {
        pub use stampede_operations::node::stop::{
            LeadershipTransfer, LeadershipTransfer as Leads, StopRequests, hand_over,
        };
    }
}

pub mod peer_watch {
    pub use stampede_operations::peer_watch::{Findings, PeerWatch, SharedFindings, TIMING};
}

pub mod restore {
    pub use stampede_restore::{Floors, Loss, NewNode, Restored, source_failure};

    pub mod from_backup {
        pub use stampede_restore::from_backup::{RestorePoint, Source, restore};
    }

    pub mod survivors {
        pub use stampede_restore::survivors::{Survivor, Survivors};
    }
}

pub mod serial_key {
    pub use stampede_operations::serial_key::{KeyFile, read, read_all};
}

pub mod status_watcher {
    pub use stampede_operations::status_watcher::StatusWatcher;
}

pub mod storage_stats {
    pub use stampede_operations::storage_stats::{StorageSample, StorageStatsCache};
}

pub mod support {
    pub use stampede_operations::support::{NodeInternals as Inside, NodeInternals};
}

pub mod telemetry {
    pub use stampede_operations::telemetry::{LogControl, LogFilter, LogState, RecentLines, start};
}

pub mod tls_dir {
    pub use stampede_operations::tls_dir::{
        AUTHORITIES, CERTIFICATE, FILES, KEY, certificates, key_pair, of_node, read_pem, within,
    };
}

pub mod watch {
    pub use stampede_operations::status_watcher::{StatusWatcher as Seen, StatusWatcher};
}
