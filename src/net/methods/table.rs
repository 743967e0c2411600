//! The table of gRPC methods, with the roles, priority, REST route and metric labels of each.
//!
//! A method without a row is denied to everyone.

use stampede_domain::Role::{Auditor, Clerk, Drill, Gateway, Operator, Portal, Sealer, Verifier};

use super::Allowed::{self, Anyone, Public, Roles};
use super::CallKind::{self, Batch, Confirmation, NewOrder, Read, Stamping, Stream};
use super::{Method, Streams, admin, client, peer};

const ADMIN: Allowed = Roles(&[]);
const OPERATOR: Allowed = Roles(&[Operator]);
const AUDITOR: Allowed = Roles(&[Auditor]);
const BOOKKEEPERS: Allowed = Roles(&[Clerk, Auditor, Drill]);
const OBSERVERS: Allowed = Roles(&[Auditor, Operator]);
/// The roles that may send a batch. The caller's right to each command in it is checked separately.
const WRITERS: Allowed = Roles(&[Portal, Gateway, Clerk, Drill]);

/// A service's name, and its methods.
pub(super) type Service = (&'static str, &'static [Method]);

/// The services whose calls are counted.
#[rustfmt::skip]
pub(super) const COUNTED: &[Service] = &[
    ("stampede.v1.IssuanceService", &[
        client("PlaceOrder", NewOrder, Roles(&[Portal, Drill])).post("/v1/orders"),
        client("RecordPayment", Confirmation, Roles(&[Gateway, Clerk, Drill])).post("/v1/payments"),
        client("CancelOrder", Stamping, Roles(&[Portal, Clerk, Drill]))
            .post("/v1/orders/{order_id}/cancel"),
        client("VoidOrder", Stamping, Roles(&[Portal, Clerk, Drill]))
            .post("/v1/orders/{order_id}/void"),
        client("StampDocument", Stamping, Roles(&[Portal, Drill]))
            .post("/v1/orders/{order_id}/stamps"),
        client("StampFromAccount", Stamping, Roles(&[Portal, Drill]))
            .post("/v1/accounts/{account_id}/stamps"),
        client("GetOrder", Read, Roles(&[Portal, Clerk, Auditor, Drill]))
            .get("/v1/orders/{order_id}"),
        client("GetPayment", Read, Roles(&[Portal, Gateway, Clerk, Auditor, Drill]))
            .get("/v1/payments/{gateway}/{payment_id}"),
        client("ListAccountOrders", Read, Roles(&[Portal, Clerk, Auditor, Drill]))
            .get("/v1/accounts/{account_id}/orders"),
        client("GetBalance", Read, Roles(&[Portal, Clerk, Auditor, Drill]))
            .get("/v1/accounts/{account_id}/balance"),
        client("GetStock", Read, Roles(&[Portal, Clerk, Auditor, Operator, Drill]))
            .get("/v1/stock"),
        client("VerifySerial", Read, Roles(&[Portal, Verifier, Clerk, Auditor, Drill]))
            .get("/v1/stamps/{code}"),
        client("SubmitBatch", Batch, WRITERS).post("/v1/batches"),
        client("SubmitStream", Stream, WRITERS).streams(Streams::Both),
    ]),
    ("stampede.v1.StampService", &[
        client("CheckStamp", CallKind::Public, Public).get("/verify/api/{code}"),
        client("GetStampQr", Read, Roles(&[Portal, Verifier, Clerk]))
            .get_image("/v1/stamps/{code}/qr"),
    ]),
    ("stampede.v1.DocumentService", &[
        client("ListAccountStamps", Read, Roles(&[Portal, Clerk, Auditor, Drill]))
            .get("/v1/accounts/{account_id}/stamps"),
        client("CheckSealing", CallKind::SealingCheck, Roles(&[Portal, Sealer])).get("/v1/sealing"),
        client("RecordSeal", Stamping, Roles(&[Sealer])).post("/v1/stamps/{code}/seals"),
    ]),
    ("stampede.v1.EventService", &[
        client("ListEvents", Read, Roles(&[Portal, Clerk, Auditor, Drill])).get("/v1/events"),
    ]),
    ("stampede.v1.ReceiptService", &[
        client("RedeemReceipt", Stamping, Roles(&[Portal, Clerk])).post("/v1/receipts"),
    ]),
    ("stampede.v1.PayoutLinkService", &[
        client("RequestPayoutLink", CallKind::PayoutLink, Roles(&[Portal]))
            .post("/v1/payments/{gateway}/{payment_id}/payout-link"),
    ]),
    ("stampede.admin.v1.AdminService", &[
        admin("Init", OPERATOR).served_while_behind(),
        admin("GetStatus", Roles(&[Clerk, Auditor, Operator, Drill])).served_while_behind(),
        admin("TransferLeader", OPERATOR),
        admin("SetDrained", Roles(&[Operator, Drill])),
        admin("TriggerSnapshot", OPERATOR),
        admin("OpenSeries", Roles(&[Operator, Drill])),
        admin("SetSeriesState", Roles(&[Operator, Drill])),
        admin("ListSeries", Roles(&[Portal, Clerk, Auditor, Operator, Drill])),
        admin("GetSerialKeys", OBSERVERS),
        admin("RotateSerialKey", ADMIN),
        admin("SetPolicy", Roles(&[Drill])),
        admin("GetPolicy", Roles(&[Portal, Clerk, Auditor, Operator, Drill])),
        admin("SettleRefund", Roles(&[Clerk, Drill])),
        admin("ListRefundsDue", BOOKKEEPERS),
        admin("ListOrders", BOOKKEEPERS),
        admin("ListPayments", BOOKKEEPERS),
        admin("ScanLedger", Roles(&[Auditor, Drill])).streams(Streams::Server),
        admin("ExportLog", Roles(&[Auditor, Drill])).streams(Streams::Server),
        admin("ExportAudit", AUDITOR).streams(Streams::Server),
        admin("WatchLedger", Roles(&[Auditor, Drill])).streams(Streams::Server),
        admin("ListDigests", Roles(&[Auditor, Operator, Drill])).served_while_behind(),
    ]),
    ("stampede.admin.v1.MemberService", &[
        admin("ListMembers", OBSERVERS),
        admin("CreateJoinToken", OPERATOR),
        admin("PromoteMember", OPERATOR),
        admin("RemoveMember", OPERATOR),
        admin("ReplaceMember", OPERATOR),
        admin("SetMemberAddress", OPERATOR),
        admin("GetUpgradeStatus", OBSERVERS),
        admin("FinalizeUpgrade", OPERATOR),
    ]),
    ("stampede.admin.v1.RepairService", &[
        admin("GiveUpMembers", OPERATOR).served_while_behind(),
        admin("TrustDisks", OPERATOR),
        admin("TrustClocks", OPERATOR),
        admin("ChooseLedger", OPERATOR),
    ]),
    ("stampede.admin.v1.PaymentService", &[
        admin("ReversePayment", Roles(&[Gateway, Clerk, Drill])),
        admin("CorrectEntry", Roles(&[Clerk, Drill])),
        admin("VoidForSellerFault", Roles(&[Clerk, Drill])),
    ]),
    ("stampede.admin.v1.RefundService", &[
        admin("GetRefundPolicy", Roles(&[Clerk, Auditor, Operator, Drill])),
        admin("SetRefundPolicy", Roles(&[Drill])),
        admin("ListRefunds", BOOKKEEPERS),
        admin("ClaimRefund", Roles(&[Clerk, Drill])),
        admin("UnclaimRefund", Roles(&[Clerk, Drill])),
        admin("RetryRefund", Roles(&[Clerk, Drill])),
        admin("AbandonAttempt", Roles(&[Clerk, Drill])),
        admin("OpenDispute", Roles(&[Gateway, Clerk, Drill])),
        admin("FailTransfer", Roles(&[Gateway, Clerk, Drill])),
        admin("ApproveEntry", Roles(&[Clerk, Drill])),
        admin("ListCorrectedEntries", BOOKKEEPERS),
        admin("AllowEntry", Roles(&[Clerk, Drill])),
    ]),
    ("stampede.admin.v1.QuotaService", &[
        admin("SetQuota", Roles(&[Operator, Drill])),
        admin("ListQuotas", Roles(&[Clerk, Auditor, Operator, Drill])).get("/console/api/quotas"),
    ]),
    ("stampede.admin.v1.EndpointService", &[
        admin("ChangeEndpoint", ADMIN),
        admin("ListEndpoints", Roles(&[Clerk, Auditor, Operator])).get("/console/api/endpoints"),
        admin("GetEndpointSecret", ADMIN),
        admin("ListDeliveryFailures", Roles(&[Clerk, Auditor])),
    ]),
    ("stampede.admin.v1.RecoveryService", &[
        admin("GetRecovery", Roles(&[Clerk, Auditor, Operator])),
        admin("ListHeldRefunds", Roles(&[Clerk, Auditor])),
        admin("ResumeTraffic", OPERATOR),
        admin("RecordLostPayout", Roles(&[Clerk])),
        admin("FinishRecovery", Roles(&[Clerk])),
    ]),
    ("stampede.admin.v1.DrillLedgerService", &[
        admin("GetWebhookSecret", Roles(&[Drill])),
    ]),
    ("stampede.admin.v1.KeyService", &[
        admin("CreateKey", ADMIN),
        admin("ListKeys", AUDITOR),
        admin("RevokeKey", ADMIN),
        admin("RevokeCertificate", ADMIN),
    ]),
    ("stampede.admin.v1.CredentialService", &[
        admin("CreateExpiringKey", ADMIN),
        admin("RevokeName", ADMIN),
    ]),
    ("stampede.admin.v1.SupportService", &[
        admin("GetLogLevel", OPERATOR).served_while_behind(),
        admin("SetLogLevel", OPERATOR).served_while_behind(),
        admin("GetMetrics", Roles(&[Auditor, Operator, Drill])).served_while_behind()
            .shared_with_drills(),
        admin("CollectDebugFiles", OPERATOR).streams(Streams::Server).served_while_behind(),
    ]),
    ("stampede.admin.v1.ConsoleService", &[
        admin("GetCluster", Roles(&[Clerk, Auditor, Operator])).served_while_behind()
            .get("/console/api/cluster"),
        admin("GetMoney", Roles(&[Clerk, Auditor])).get("/console/api/money"),
        admin("Search", Roles(&[Clerk, Auditor])).get("/console/api/search"),
        admin("GetOrderHistory", Roles(&[Clerk, Auditor, Operator])),
    ]),
    ("stampede.admin.v1.ReportService", &[
        admin("ListNewestOrders", Roles(&[Clerk, Auditor])).get("/console/api/orders"),
        admin("ListNewestPayments", Roles(&[Clerk, Auditor])).get("/console/api/payments"),
        admin("ListNewestRefunds", Roles(&[Clerk, Auditor])).get("/console/api/refunds"),
        admin("GetAccount", Roles(&[Clerk, Auditor])).get("/console/api/account"),
        admin("ListUsedStamps", Roles(&[Clerk, Auditor])).get("/console/api/stamps"),
        admin("Find", Roles(&[Clerk, Auditor])).get("/console/api/find"),
        admin("GetSales", Roles(&[Clerk, Auditor])).get("/console/api/sales"),
        admin("GetNodes", Roles(&[Clerk, Auditor, Operator])).served_while_behind()
            .get("/console/api/nodes"),
    ]),
    ("stampede.admin.v1.BookService", &[
        admin("GetBooks", Roles(&[Clerk, Auditor])).get("/console/api/books"),
        admin("ListMovements", Roles(&[Clerk, Auditor])).get("/console/api/movements"),
    ]),
    ("stampede.admin.v1.BackupService", &[
        admin("ReadBackup", OBSERVERS).streams(Streams::Both),
    ]),
    ("stampede.admin.v1.LeaseService", &[
        admin("AbandonLeases", OPERATOR),
    ]),
    ("stampede.raft.v1.PeerService", &[
        peer("Identify"),
        peer("Join"),
        peer("Admit"),
        peer("Append").streams(Streams::Both),
        peer("Vote"),
        peer("PreVote"),
        peer("TransferSnapshot").streams(Streams::Both),
        peer("TransferLeader"),
        peer("Propose"),
        peer("ReadIndex"),
        peer("Digest"),
        peer("Fitness"),
        peer("Level"),
        peer("Inspect"),
        peer("Summary"),
    ]),
];

/// The services without metrics.
#[rustfmt::skip]
pub(super) const UNCOUNTED: &[Service] = &[
    ("stampede.drill.v1.DrillService", &[
        admin("SetClock", ADMIN),
        admin("ArmCrashPoint", ADMIN),
    ]),
    ("grpc.health.v1.Health", &[
        admin("Check", Anyone),
        admin("Watch", Anyone).streams(Streams::Server),
    ]),
    ("grpc.reflection.v1.ServerReflection", &[
        admin("ServerReflectionInfo", Anyone).streams(Streams::Both),
    ]),
    ("grpc.reflection.v1alpha.ServerReflection", &[
        admin("ServerReflectionInfo", Anyone).streams(Streams::Both),
    ]),
];
