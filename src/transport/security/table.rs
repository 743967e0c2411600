//! Table of who may call which gRPC method. A method that is not listed is denied to everyone.

use self::Allowed::{Anyone, Nodes, Public, Roles};
use crate::domain::Role::{self, Auditor, Clerk, Drill, Gateway, Operator, Portal, Verifier};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Allowed {
    /// Needs neither TLS nor credentials.
    Anyone,
    /// Needs no credentials, and ignores any.
    Public,
    /// These roles, and `admin`.
    Roles(&'static [Role]),
    /// Only a node's certificate.
    Nodes,
}

impl Allowed {
    #[must_use]
    pub fn includes(self, role: Role) -> bool {
        match self {
            Anyone | Public => true,
            Roles(roles) => role == Role::Admin || roles.contains(&role),
            Nodes => false,
        }
    }
}

const ADMIN: Allowed = Roles(&[]);
const OPERATOR: Allowed = Roles(&[Operator]);
const AUDITOR: Allowed = Roles(&[Auditor]);
const BOOKKEEPERS: Allowed = Roles(&[Clerk, Auditor, Drill]);
const OBSERVERS: Allowed = Roles(&[Auditor, Operator]);
/// Each command of a batch is checked on its own.
const WRITERS: Allowed = Roles(&[Portal, Gateway, Clerk, Drill]);

/// Each service, with its methods.
pub const TABLE: &[(&str, &[(&str, Allowed)])] = &[
    (
        "stampede.v1.IssuanceService",
        &[
            ("PlaceOrder", Roles(&[Portal, Drill])),
            ("RecordPayment", Roles(&[Gateway, Clerk, Drill])),
            ("CancelOrder", Roles(&[Portal, Clerk, Drill])),
            ("VoidOrder", Roles(&[Portal, Clerk, Drill])),
            ("StampDocument", Roles(&[Portal, Drill])),
            ("StampFromAccount", Roles(&[Portal, Drill])),
            ("GetOrder", Roles(&[Portal, Clerk, Auditor, Drill])),
            ("GetPayment", Roles(&[Portal, Gateway, Clerk, Auditor, Drill])),
            ("ListAccountOrders", Roles(&[Portal, Clerk, Auditor, Drill])),
            ("GetBalance", Roles(&[Portal, Clerk, Auditor, Drill])),
            ("GetStock", Roles(&[Portal, Clerk, Auditor, Operator, Drill])),
            ("VerifySerial", Roles(&[Portal, Verifier, Clerk, Auditor, Drill])),
            ("SubmitBatch", WRITERS),
            ("SubmitStream", WRITERS),
        ],
    ),
    ("stampede.v1.StampService", &[("CheckStamp", Public), ("GetStampQr", Roles(&[Portal, Verifier, Clerk]))]),
    (
        "stampede.raft.v1.PeerService",
        &[
            ("Identify", Nodes),
            ("Join", Nodes),
            ("Admit", Nodes),
            ("Append", Nodes),
            ("Vote", Nodes),
            ("PreVote", Nodes),
            ("InstallSnapshot", Nodes),
            ("TransferSnapshot", Nodes),
            ("TransferLeader", Nodes),
            ("Propose", Nodes),
            ("ReadIndex", Nodes),
            ("Digest", Nodes),
            ("Level", Nodes),
            ("Summary", Nodes),
        ],
    ),
    (
        "stampede.admin.v1.AdminService",
        &[
            ("Init", OPERATOR),
            ("GetStatus", Roles(&[Clerk, Auditor, Operator, Drill])),
            ("TransferLeader", OPERATOR),
            ("SetDrained", OPERATOR),
            ("TriggerSnapshot", OPERATOR),
            ("OpenSeries", Roles(&[Operator, Drill])),
            ("ListSeries", Roles(&[Portal, Clerk, Auditor, Operator, Drill])),
            ("SetPolicy", Roles(&[Drill])),
            ("GetPolicy", Roles(&[Portal, Clerk, Auditor, Operator, Drill])),
            ("GetSerialKeys", OBSERVERS),
            ("RotateSerialKey", ADMIN),
            ("SettleRefund", Roles(&[Clerk, Drill])),
            ("ListRefundsDue", BOOKKEEPERS),
            ("ListOrders", BOOKKEEPERS),
            ("ListPayments", BOOKKEEPERS),
            ("ScanLedger", Roles(&[Auditor, Drill])),
            ("ExportLog", Roles(&[Auditor, Drill])),
            ("ExportAudit", AUDITOR),
            ("WatchLedger", Roles(&[Auditor, Drill])),
            ("ListDigests", Roles(&[Auditor, Operator, Drill])),
        ],
    ),
    (
        "stampede.admin.v1.MemberService",
        &[
            ("ListMembers", OBSERVERS),
            ("CreateJoinToken", OPERATOR),
            ("PromoteMember", OPERATOR),
            ("RemoveMember", OPERATOR),
            ("ReplaceMember", OPERATOR),
            ("SetMemberAddress", OPERATOR),
            ("GetUpgradeStatus", OBSERVERS),
            ("FinalizeUpgrade", OPERATOR),
        ],
    ),
    (
        "stampede.admin.v1.PaymentService",
        &[
            ("ReversePayment", Roles(&[Gateway, Clerk, Drill])),
            ("CorrectEntry", Roles(&[Clerk, Drill])),
            ("VoidForSellerFault", Roles(&[Clerk, Drill])),
        ],
    ),
    (
        "stampede.admin.v1.KeyService",
        &[("CreateKey", ADMIN), ("ListKeys", AUDITOR), ("RevokeKey", ADMIN), ("RevokeCertificate", ADMIN)],
    ),
    (
        "stampede.admin.v1.SupportService",
        &[
            ("GetLogLevel", OPERATOR),
            ("SetLogLevel", OPERATOR),
            ("GetMetrics", Roles(&[Auditor, Operator, Drill])),
            ("CollectDebugFiles", OPERATOR),
        ],
    ),
    (
        "stampede.admin.v1.ConsoleService",
        &[
            ("GetCluster", Roles(&[Clerk, Auditor, Operator])),
            ("GetMoney", Roles(&[Clerk, Auditor])),
            ("Search", Roles(&[Clerk, Auditor])),
        ],
    ),
    ("stampede.admin.v1.DrillLedgerService", &[("GetWebhookSecret", Roles(&[Drill]))]),
    ("stampede.admin.v1.BackupService", &[("ReadBackup", OBSERVERS)]),
    ("stampede.drill.v1.DrillService", &[("SetClock", ADMIN), ("ArmCrashPoint", ADMIN)]),
    ("grpc.health.v1.Health", &[("Check", Anyone), ("Watch", Anyone)]),
    ("grpc.reflection.v1.ServerReflection", &[("ServerReflectionInfo", Anyone)]),
    ("grpc.reflection.v1alpha.ServerReflection", &[("ServerReflectionInfo", Anyone)]),
];

/// Methods that a node serves although it is too far behind to know of every revocation. They form
/// the cluster and diagnose the node, and touch no order.
pub(super) const SERVED_WHILE_BEHIND: [&str; 8] =
    ["Init", "GetStatus", "GetCluster", "ListDigests", "GetLogLevel", "SetLogLevel", "GetMetrics", "CollectDebugFiles"];

/// Returns the row of a request path, `/SERVICE/METHOD`.
#[must_use]
pub fn row(path: &str) -> Option<(&'static str, Allowed)> {
    let (service, method) = path.strip_prefix('/')?.split_once('/')?;
    let (_, methods) = TABLE.iter().find(|(name, _)| *name == service)?;
    methods.iter().copied().find(|(name, _)| *name == method)
}
