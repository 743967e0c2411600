//! Generates the drill's own client from the published protocol files; nothing of the stampede
//! library is linked.

/// The client, admin and drill protocols, and the storage format, in which audit records are
/// exported.
const FILES: [&str; 16] = [
    "stampede/v1/issuance.proto",
    "stampede/v1/documents.proto",
    "stampede/v1/events.proto",
    "stampede/v1/payout_links.proto",
    "stampede/v1/receipts.proto",
    "stampede/v1/stamps.proto",
    "stampede/admin/v1/admin.proto",
    "stampede/admin/v1/books.proto",
    "stampede/admin/v1/console.proto",
    "stampede/admin/v1/drill_ledger.proto",
    "stampede/admin/v1/endpoints.proto",
    "stampede/admin/v1/quotas.proto",
    "stampede/admin/v1/reports.proto",
    "stampede/admin/v1/support.proto",
    "stampede/drill/v1/drill.proto",
    "stampede/storage/v1/storage.proto",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=../../../proto");
    let descriptors = protox::compile(FILES, ["../../../proto"])?;
    // The drill and its simulated provider are only clients.
    tonic_prost_build::configure().build_server(false).compile_fds(descriptors)?;
    Ok(())
}
