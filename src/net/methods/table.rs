//! The table of gRPC methods, with the roles, priority, REST route and metric labels of each.
//!
//! A row begins with the method's field in [`CallMetrics`]. A method without a row is denied to
//! everyone.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use stampede_base::metrics::Counter;
use stampede_domain::Role::{Auditor, Clerk, Drill, Gateway, Operator, Portal, Sealer, Verifier};
use stampede_proto::admin::LoadSample;

use super::Allowed::{self, Anyone, Public, Roles};
use super::CallKind::{self, Batch, Confirmation, NewOrder, Read, Stamping, Stream};
use super::{Method, Streams, admin, client, peer};
use crate::metrics::MethodCalls;

const ADMIN: Allowed = Roles(&[]);
const OPERATOR: Allowed = Roles(&[Operator]);
const AUDITOR: Allowed = Roles(&[Auditor]);
const BOOKKEEPERS: Allowed = Roles(&[Clerk, Auditor, Drill]);
const OBSERVERS: Allowed = Roles(&[Auditor, Operator]);
/// The roles that may send a batch. The caller's right to each command in it is checked separately.
const WRITERS: Allowed = Roles(&[Portal, Gateway, Clerk, Drill]);

macro_rules! methods {
    (
        $( $service:literal { $( $visibility:vis $field:ident: $method:expr; )* } )*
        without_metrics { $( $other_service:literal { $( $other:expr; )* } )* }
    ) => {
        /// Each service, with its methods.
        pub(crate) const SERVICES: &[(&str, &[Method])] =
            &[ $( ($service, &[ $( $method, )* ]), )* $( ($other_service, &[ $( $other, )* ]), )* ];

        /// Every method of every service.
        #[derive(Debug)]
        pub struct CallMetrics {
            $( $( $visibility $field: Arc<MethodCalls>, )* )*
            /// Orders refused because their series had too few stamps left. They end with
            /// `ResourceExhausted`, as shed requests do, so the availability SLI subtracts them.
            pub stock_exhausted: Counter,
            /// Unary orders that a quota refused. The availability SLI subtracts these too.
            pub quota_exceeded: Counter,
            pub portals: super::by_portal::PortalCounters,
            /// Connections to the client port that were closed at the connection limit.
            pub client_connections_turned_away: Counter,
            /// Genuine recovery receipts that the ledger contradicts.
            pub receipt_conflicts: Counter,
            /// The history in the console's charts, oldest first.
            pub recent_load: Mutex<VecDeque<LoadSample>>,
            of_drills: OnceLock<Arc<Self>>,
        }

        impl CallMetrics {
            #[must_use]
            pub fn new() -> Arc<Self> {
                Arc::new(Self {
                    $( $( $field: MethodCalls::new($service, $method.name, $method.streams.label()), )* )*
                    stock_exhausted: Counter::default(),
                    quota_exceeded: Counter::default(),
                    portals: Default::default(),
                    client_connections_turned_away: Counter::default(),
                    receipt_conflicts: Counter::default(),
                    recent_load: Mutex::default(),
                    of_drills: OnceLock::new(),
                })
            }

            /// Returns the metrics for drills' calls, which are kept separately so that the SLIs
            /// describe only real customers.
            #[must_use]
            pub fn of_drills(&self) -> &Arc<Self> {
                self.of_drills.get_or_init(Self::new)
            }

            pub fn iter(&self) -> impl Iterator<Item = &Arc<MethodCalls>> {
                [ $( $( &self.$field, )* )* ].into_iter()
            }
        }
    };
}

methods! {
    "stampede.v1.IssuanceService" {
        pub place_order: client("PlaceOrder", NewOrder, Roles(&[Portal, Drill])).post("/v1/orders");
        pub record_payment: client("RecordPayment", Confirmation, Roles(&[Gateway, Clerk, Drill])).post("/v1/payments");
        pub cancel_order: client("CancelOrder", Stamping, Roles(&[Portal, Clerk, Drill])).post("/v1/orders/{order_id}/cancel");
        pub void_order: client("VoidOrder", Stamping, Roles(&[Portal, Clerk, Drill])).post("/v1/orders/{order_id}/void");
        pub stamp_document: client("StampDocument", Stamping, Roles(&[Portal, Drill])).post("/v1/orders/{order_id}/stamps");
        pub stamp_from_account: client("StampFromAccount", Stamping, Roles(&[Portal, Drill]))
            .post("/v1/accounts/{account_id}/stamps");
        pub get_order: client("GetOrder", Read, Roles(&[Portal, Clerk, Auditor, Drill])).get("/v1/orders/{order_id}");
        pub get_payment: client("GetPayment", Read, Roles(&[Portal, Gateway, Clerk, Auditor, Drill]))
            .get("/v1/payments/{gateway}/{payment_id}");
        pub list_account_orders: client("ListAccountOrders", Read, Roles(&[Portal, Clerk, Auditor, Drill]))
            .get("/v1/accounts/{account_id}/orders");
        pub get_balance: client("GetBalance", Read, Roles(&[Portal, Clerk, Auditor, Drill]))
            .get("/v1/accounts/{account_id}/balance");
        pub get_stock: client("GetStock", Read, Roles(&[Portal, Clerk, Auditor, Operator, Drill])).get("/v1/stock");
        pub verify_serial: client("VerifySerial", Read, Roles(&[Portal, Verifier, Clerk, Auditor, Drill]))
            .get("/v1/stamps/{code}");
        pub submit_batch: client("SubmitBatch", Batch, WRITERS).post("/v1/batches");
        pub submit_stream: client("SubmitStream", Stream, WRITERS).streams(Streams::Both);
    }
    "stampede.v1.StampService" {
        pub check_stamp: client("CheckStamp", CallKind::Public, Public).get("/verify/api/{code}");
        pub get_stamp_qr: client("GetStampQr", Read, Roles(&[Portal, Verifier, Clerk])).get_image("/v1/stamps/{code}/qr");
    }
    "stampede.v1.DocumentService" {
        pub list_account_stamps: client("ListAccountStamps", Read, Roles(&[Portal, Clerk, Auditor, Drill]))
            .get("/v1/accounts/{account_id}/stamps");
        pub check_sealing: client("CheckSealing", CallKind::SealingCheck, Roles(&[Portal, Sealer])).get("/v1/sealing");
        pub record_seal: client("RecordSeal", Stamping, Roles(&[Sealer])).post("/v1/stamps/{code}/seals");
    }
    "stampede.v1.EventService" {
        pub list_events: client("ListEvents", Read, Roles(&[Portal, Clerk, Auditor, Drill])).get("/v1/events");
    }
    "stampede.v1.ReceiptService" {
        pub redeem_receipt: client("RedeemReceipt", Stamping, Roles(&[Portal, Clerk])).post("/v1/receipts");
    }
    "stampede.v1.PayoutLinkService" {
        pub request_payout_link: client("RequestPayoutLink", CallKind::PayoutLink, Roles(&[Portal]))
            .post("/v1/payments/{gateway}/{payment_id}/payout-link");
    }
    "stampede.admin.v1.AdminService" {
        pub init: admin("Init", OPERATOR).served_while_behind();
        pub get_status: admin("GetStatus", Roles(&[Clerk, Auditor, Operator, Drill])).served_while_behind();
        pub transfer_leader: admin("TransferLeader", OPERATOR);
        pub set_drained: admin("SetDrained", Roles(&[Operator, Drill]));
        pub trigger_snapshot: admin("TriggerSnapshot", OPERATOR);
        pub open_series: admin("OpenSeries", Roles(&[Operator, Drill]));
        pub set_series_state: admin("SetSeriesState", Roles(&[Operator, Drill]));
        pub list_series: admin("ListSeries", Roles(&[Portal, Clerk, Auditor, Operator, Drill]));
        pub get_serial_keys: admin("GetSerialKeys", OBSERVERS);
        pub rotate_serial_key: admin("RotateSerialKey", ADMIN);
        pub set_policy: admin("SetPolicy", Roles(&[Drill]));
        pub get_policy: admin("GetPolicy", Roles(&[Portal, Clerk, Auditor, Operator, Drill]));
        pub settle_refund: admin("SettleRefund", Roles(&[Clerk, Drill]));
        pub list_refunds_due: admin("ListRefundsDue", BOOKKEEPERS);
        pub list_orders: admin("ListOrders", BOOKKEEPERS);
        pub list_payments: admin("ListPayments", BOOKKEEPERS);
        pub scan_ledger: admin("ScanLedger", Roles(&[Auditor, Drill])).streams(Streams::Server);
        pub export_log: admin("ExportLog", Roles(&[Auditor, Drill])).streams(Streams::Server);
        pub export_audit: admin("ExportAudit", AUDITOR).streams(Streams::Server);
        pub watch_ledger: admin("WatchLedger", Roles(&[Auditor, Drill])).streams(Streams::Server);
        pub list_digests: admin("ListDigests", Roles(&[Auditor, Operator, Drill])).served_while_behind();
    }
    "stampede.admin.v1.MemberService" {
        pub list_members: admin("ListMembers", OBSERVERS);
        pub create_join_token: admin("CreateJoinToken", OPERATOR);
        pub promote_member: admin("PromoteMember", OPERATOR);
        pub remove_member: admin("RemoveMember", OPERATOR);
        pub replace_member: admin("ReplaceMember", OPERATOR);
        pub set_member_address: admin("SetMemberAddress", OPERATOR);
        pub get_upgrade_status: admin("GetUpgradeStatus", OBSERVERS);
        pub finalize_upgrade: admin("FinalizeUpgrade", OPERATOR);
    }
    "stampede.admin.v1.RepairService" {
        pub give_up_members: admin("GiveUpMembers", OPERATOR).served_while_behind();
        pub trust_disks: admin("TrustDisks", OPERATOR);
        pub trust_clocks: admin("TrustClocks", OPERATOR);
        pub choose_ledger: admin("ChooseLedger", OPERATOR);
    }
    "stampede.admin.v1.PaymentService" {
        pub reverse_payment: admin("ReversePayment", Roles(&[Gateway, Clerk, Drill]));
        pub correct_entry: admin("CorrectEntry", Roles(&[Clerk, Drill]));
        pub void_for_seller_fault: admin("VoidForSellerFault", Roles(&[Clerk, Drill]));
    }
    "stampede.admin.v1.RefundService" {
        pub get_refund_policy: admin("GetRefundPolicy", Roles(&[Clerk, Auditor, Operator, Drill]));
        pub set_refund_policy: admin("SetRefundPolicy", Roles(&[Drill]));
        pub list_refunds: admin("ListRefunds", BOOKKEEPERS);
        pub claim_refund: admin("ClaimRefund", Roles(&[Clerk, Drill]));
        pub unclaim_refund: admin("UnclaimRefund", Roles(&[Clerk, Drill]));
        pub retry_refund: admin("RetryRefund", Roles(&[Clerk, Drill]));
        pub abandon_attempt: admin("AbandonAttempt", Roles(&[Clerk, Drill]));
        pub open_dispute: admin("OpenDispute", Roles(&[Gateway, Clerk, Drill]));
        pub fail_transfer: admin("FailTransfer", Roles(&[Gateway, Clerk, Drill]));
        pub approve_entry: admin("ApproveEntry", Roles(&[Clerk, Drill]));
        pub list_corrected_entries: admin("ListCorrectedEntries", BOOKKEEPERS);
        pub allow_entry: admin("AllowEntry", Roles(&[Clerk, Drill]));
    }
    "stampede.admin.v1.QuotaService" {
        pub set_quota: admin("SetQuota", Roles(&[Operator, Drill]));
        pub list_quotas: admin("ListQuotas", Roles(&[Clerk, Auditor, Operator, Drill])).get("/console/api/quotas");
    }
    "stampede.admin.v1.EndpointService" {
        pub change_endpoint: admin("ChangeEndpoint", ADMIN);
        pub list_endpoints: admin("ListEndpoints", Roles(&[Clerk, Auditor, Operator]))
            .get("/console/api/endpoints");
        pub get_endpoint_secret: admin("GetEndpointSecret", ADMIN);
        pub list_delivery_failures: admin("ListDeliveryFailures", Roles(&[Clerk, Auditor]));
    }
    "stampede.admin.v1.RecoveryService" {
        pub get_recovery: admin("GetRecovery", Roles(&[Clerk, Auditor, Operator]));
        pub list_held_refunds: admin("ListHeldRefunds", Roles(&[Clerk, Auditor]));
        pub resume_traffic: admin("ResumeTraffic", OPERATOR);
        pub record_lost_payout: admin("RecordLostPayout", Roles(&[Clerk]));
        pub finish_recovery: admin("FinishRecovery", Roles(&[Clerk]));
    }
    "stampede.admin.v1.DrillLedgerService" {
        pub get_webhook_secret: admin("GetWebhookSecret", Roles(&[Drill]));
    }
    "stampede.admin.v1.KeyService" {
        pub create_key: admin("CreateKey", ADMIN);
        pub list_keys: admin("ListKeys", AUDITOR);
        pub revoke_key: admin("RevokeKey", ADMIN);
        pub revoke_certificate: admin("RevokeCertificate", ADMIN);
    }
    "stampede.admin.v1.CredentialService" {
        pub create_expiring_key: admin("CreateExpiringKey", ADMIN);
        pub revoke_name: admin("RevokeName", ADMIN);
    }
    "stampede.admin.v1.SupportService" {
        pub get_log_level: admin("GetLogLevel", OPERATOR).served_while_behind();
        pub set_log_level: admin("SetLogLevel", OPERATOR).served_while_behind();
        pub get_metrics: admin("GetMetrics", Roles(&[Auditor, Operator, Drill])).served_while_behind();
        pub collect_debug_files: admin("CollectDebugFiles", OPERATOR).streams(Streams::Server).served_while_behind();
    }
    "stampede.admin.v1.ConsoleService" {
        pub get_cluster: admin("GetCluster", Roles(&[Clerk, Auditor, Operator])).served_while_behind()
            .get("/console/api/cluster");
        pub get_money: admin("GetMoney", Roles(&[Clerk, Auditor])).get("/console/api/money");
        pub search: admin("Search", Roles(&[Clerk, Auditor])).get("/console/api/search");
        pub get_order_history: admin("GetOrderHistory", Roles(&[Clerk, Auditor, Operator]));
    }
    "stampede.admin.v1.ReportService" {
        pub list_newest_orders: admin("ListNewestOrders", Roles(&[Clerk, Auditor])).get("/console/api/orders");
        pub list_newest_payments: admin("ListNewestPayments", Roles(&[Clerk, Auditor])).get("/console/api/payments");
        pub list_newest_refunds: admin("ListNewestRefunds", Roles(&[Clerk, Auditor])).get("/console/api/refunds");
        pub get_account: admin("GetAccount", Roles(&[Clerk, Auditor])).get("/console/api/account");
        pub list_used_stamps: admin("ListUsedStamps", Roles(&[Clerk, Auditor])).get("/console/api/stamps");
        pub find_records: admin("Find", Roles(&[Clerk, Auditor])).get("/console/api/find");
        pub get_sales: admin("GetSales", Roles(&[Clerk, Auditor])).get("/console/api/sales");
        pub get_nodes: admin("GetNodes", Roles(&[Clerk, Auditor, Operator])).served_while_behind()
            .get("/console/api/nodes");
    }
    "stampede.admin.v1.BookService" {
        pub get_books: admin("GetBooks", Roles(&[Clerk, Auditor])).get("/console/api/books");
        pub list_movements: admin("ListMovements", Roles(&[Clerk, Auditor])).get("/console/api/movements");
    }
    "stampede.admin.v1.BackupService" {
        pub read_backup: admin("ReadBackup", OBSERVERS).streams(Streams::Both);
    }
    "stampede.admin.v1.LeaseService" {
        pub abandon_leases: admin("AbandonLeases", OPERATOR);
    }
    "stampede.raft.v1.PeerService" {
        pub identify: peer("Identify");
        pub join: peer("Join");
        pub admit: peer("Admit");
        pub append: peer("Append").streams(Streams::Both);
        pub vote: peer("Vote");
        pub pre_vote: peer("PreVote");
        pub transfer_snapshot: peer("TransferSnapshot").streams(Streams::Both);
        pub peer_transfer_leader: peer("TransferLeader");
        pub propose: peer("Propose");
        pub read_index: peer("ReadIndex");
        pub digest: peer("Digest");
        pub fitness: peer("Fitness");
        pub level: peer("Level");
        pub inspect: peer("Inspect");
        pub summary: peer("Summary");
    }
    without_metrics {
        "stampede.drill.v1.DrillService" {
            admin("SetClock", ADMIN);
            admin("ArmCrashPoint", ADMIN);
        }
        "grpc.health.v1.Health" {
            admin("Check", Anyone);
            admin("Watch", Anyone).streams(Streams::Server);
        }
        "grpc.reflection.v1.ServerReflection" {
            admin("ServerReflectionInfo", Anyone).streams(Streams::Both);
        }
        "grpc.reflection.v1alpha.ServerReflection" {
            admin("ServerReflectionInfo", Anyone).streams(Streams::Both);
        }
    }
}
