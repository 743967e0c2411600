//! Tags and summaries of the operations, in the order of the reference page.

/// A tag, its description, and the id and summary of each of its operations.
pub(super) type Topic = (&'static str, &'static str, &'static [(&'static str, &'static str)]);

pub(super) const TOPICS: [Topic; 8] = [
    (
        "Orders",
        "An order reserves stamps until it is paid, is cancelled or expires.",
        &[
            ("GetStock", "List what is for sale"),
            ("PlaceOrder", "Place an order"),
            ("GetOrder", "Read an order"),
            ("CancelOrder", "Cancel an unpaid order"),
            ("VoidOrder", "Void a paid order"),
        ],
    ),
    (
        "Payments",
        "A payment issues its order's stamps, or else becomes a refund due.",
        &[
            ("RecordPayment", "Record a payment"),
            ("GetPayment", "Read a payment and its refund"),
            ("RequestPayoutLink", "Request a payout link for a refund"),
        ],
    ),
    (
        "Stamps",
        "A stamp goes on one document, which is known by its SHA-256.",
        &[
            ("StampDocument", "Stamp a document from an order"),
            ("StampFromAccount", "Stamp a document from an account"),
            ("VerifySerial", "Verify a code"),
            ("CheckStamp", "Verify a code without credentials"),
            ("GetStampQr", "Get a stamp's QR image"),
            ("GetStampQrJson", "Get a stamp's link and QR image as JSON"),
        ],
    ),
    (
        "Documents",
        "A sealer puts a stamp on a PDF, as a label and a signature. It has its own address.",
        &[
            ("StampPdfFromAccount", "Stamp a PDF with the account's oldest unused stamp"),
            ("StampPdfFromOrder", "Stamp a PDF with the order's next stamp"),
        ],
    ),
    (
        "Accounts",
        "An account is a buyer. It exists from its first order on.",
        &[
            ("GetBalance", "Count an account's unused stamps"),
            ("ListAccountOrders", "List an account's orders"),
            ("ListAccountStamps", "List an account's used stamps"),
        ],
    ),
    (
        "Events",
        "The feed of what happens to a portal's orders, in place of polling.",
        &[("ListEvents", "List events")],
    ),
    (
        "Batches",
        "Many writes in one request, and writes that are put back after a restore.",
        &[
            ("SubmitBatch", "Submit a batch of writes"),
            ("RedeemReceipt", "Redeem a recovery receipt"),
        ],
    ),
    (
        "Sealers",
        "The calls that `stampede sealer` makes to a node. A portal needs neither.",
        &[
            ("CheckSealing", "Check that seals can be recorded"),
            ("RecordSeal", "Record a sealed file"),
        ],
    ),
];

/// Returns the tag and the summary of an operation.
pub(super) fn tag_and_summary(id: &str) -> Option<(&'static str, &'static str)> {
    TOPICS.iter().find_map(|(tag, _, operations)| {
        operations.iter().find(|it| it.0 == id).map(|(_, summary)| (*tag, *summary))
    })
}
