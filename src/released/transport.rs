//! The released paths below `stampede::transport`.

pub use stampede_admin::port::serve_admin;
pub use stampede_server::client::serve_client;
pub use stampede_transport::{
    CallMetrics, ClusterIdentity, ClusterNode, GrpcPeers, Handler as Edge, Handler, LedgerNode,
    Listener, OnStorageError, ServeError, Signals,
};

#[allow(deprecated)]
pub use crate::released::superseded::serve_peers;
pub use crate::transport::admin::members;
pub use crate::transport::metrics as calls;

pub mod admin {
    pub use stampede_admin::Admin;

    pub mod backup {
        pub use stampede_admin::backup::{BackupSource, PinnedBackup};
    }

    pub mod members {
        pub use stampede_admin::members::Members;
    }

    pub mod pagination {
        pub use stampede_admin::pagination::Paginator;
    }

    pub mod support {
        pub use stampede_admin::support::{Diagnostics, Support};
    }
}

pub mod deadline {
    pub use stampede_transport::wire::deadline::{
        budget, budget as within, requested as asked, requested,
    };
}

pub mod drill_ledger {
    pub use stampede_transport::drill_ledger::METADATA_KEY;
}

pub mod edge {
    pub use stampede_transport::handler::{Handler as Edge, Handler, OnStorageError};

    pub use crate::transport::handler::read_pool;
}

pub mod errors {
    pub use stampede_transport::errors::{ERROR_DOMAIN, Effect, Failure, Reason};
}

pub mod gateways {
    pub use stampede_gateways::{
        ForeignIds, Gateways, MidtransSettings, Notification as Notice, Notification,
        NotificationIds as About, NotificationIds, OTHER_GATEWAY, Outcome, Polling, Rejected,
        ReportedReversal, ReportedStatus, ReportedStatus as Told, Secret, Secrets, SharedSecrets,
        Source, StatusClient, WebhookMetrics as NoticeMetrics, WebhookMetrics,
    };

    pub mod http {
        pub use stampede_gateways::http::serve_with_shared_secrets;

        #[allow(deprecated)]
        pub use crate::released::superseded::serve_webhooks;
    }

    pub mod midtrans {
        pub use stampede_gateways::midtrans::{Charge, StatusClient, read};
    }

    pub mod xendit {
        pub use stampede_gateways::xendit::{TOKEN_HEADER, read};
    }
}

pub mod handler {
    pub use stampede_transport::handler::{Handler, OnStorageError};

    pub mod read_pool {
        pub use stampede_transport::handler::read_pool::{ReadPool, ReadPoolError};
    }
}

pub mod issuance {
    pub use stampede_transport::issuance::Issuance;
}

pub mod ledger_node {
    pub use stampede_transport::ledger_node::{ClusterNode, LedgerNode};
}

pub mod lists {
    pub use stampede_admin::pagination::{Paginator as Lists, Paginator};
    pub use stampede_transport::wire::filters::{OrderFilter, PaymentFilter, Period};
}

pub mod metrics {
    pub use stampede_transport::metrics::{CODE_NAMES, Call, CallMetrics, MethodCalls};
}

pub mod peer_service {
    pub use stampede_server::peer_service::Peers;
}

pub mod peers {
    pub use stampede_transport::peers::{
        Addresses, Ban, Cause, ClusterIdentity, DialOverrides as Dial, DialOverrides, Fault,
        GrpcPeerLink, GrpcPeers, PeerMetrics as PeerFigures, PeerMetrics, PeerProbe, Probed,
    };

    pub use crate::transport::peer_service as server;

    pub mod client {
        pub use stampede_transport::peers::client::{
            DialOverrides as Dial, DialOverrides, GrpcPeerLink, GrpcPeers,
        };
    }

    pub mod contact {
        pub use stampede_transport::peers::contact::{
            AdvertisedAddresses, AdvertisedAddresses as ReachedAt, ConfiguredMembers,
            ConfiguredMembers as Named, JoinRefusal, check_disk, request_admission,
        };

        #[allow(deprecated)]
        pub use crate::released::superseded::present_token;
    }

    pub mod token {
        pub use stampede_transport::peers::token::{SECRET_BYTES, encode, parse};
    }
}

pub mod read_threads {
    pub use stampede_transport::handler::read_pool::{
        ReadPool, ReadPool as ReadThreads, ReadPoolError as NotRun, ReadPoolError,
    };
}

pub mod security {
    pub use stampede_transport::security::{
        Acceptor, Access, Certificate, Connector, Denial, Denials, Dialer, HandshakeError, Holder,
        HttpsCertificate, Identity, KeyPair, NodeCertificates, Port, Remote, Rights, Stream, Tls,
        TlsMode, Validity, read_certificates, trusts,
    };

    pub mod api_key {
        pub use stampede_transport::security::api_key::{PREFIX, SecretKey};
    }

    pub mod table {
        pub use stampede_transport::security::table::{Allowed, TABLE, row};
    }
}

pub mod server {
    pub use stampede_admin::port::serve_admin;
    pub use stampede_server::client::serve_client;
    pub use stampede_server::peer_service::serve_peer_service;
    pub use stampede_transport::server::{ServeError, Signals};

    #[allow(deprecated)]
    pub use crate::released::superseded::serve_peers;
}

pub mod support {
    pub use stampede_admin::support::{Diagnostics, Diagnostics as LooksInside, Support};
}

pub mod validate {
    pub use stampede_transport::wire::validate::{
        BadField, account_id, batch_command, batch_size, cancel_order, cluster_name, consistency,
        correct_entry, fixed_bytes, is_host_port, key_check, log_filter_duration,
        log_filter_duration as log_filter_for, metrics_interval as metrics_apart, metrics_interval,
        open_series, optional_document as asked_document, optional_document, order_filter,
        order_id, order_states, page_after, page_size, payment_filter, payment_name, place_order,
        record_payment, reverse_payment, set_policy, settle_refund, stamp_document,
        stamp_from_account, token_validity, void_for_seller_fault, void_order,
    };
}

pub mod wire {
    pub use stampede_transport::wire::{
        correction, idr, key_rotation, logged_command, ms, order, order_state, payment,
        payment_name, payment_outcome, payment_state, payment_state_of, policy, position, receipt,
        refund, refund_reason, reversed_payment, serial_gap, serial_range, series, series_stock,
        stamping, totals,
    };

    pub mod deadline {
        pub use stampede_transport::wire::deadline::{budget, requested};
    }

    pub mod filters {
        pub use stampede_transport::wire::filters::{OrderFilter, PaymentFilter, Period};
    }

    pub mod validate {
        pub use stampede_transport::wire::validate::{
            BadField, account_id, batch_command, batch_size, cancel_order, cluster_name,
            consistency, correct_entry, fixed_bytes, is_host_port, key_check, log_filter_duration,
            metrics_interval, open_series, optional_document, order_filter, order_id, order_states,
            page_after, page_size, payment_filter, payment_name, place_order, record_payment,
            reverse_payment, set_policy, settle_refund, stamp_document, stamp_from_account,
            token_validity, void_for_seller_fault, void_order,
        };
    }
}
