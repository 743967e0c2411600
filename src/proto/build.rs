//! Compiles the APIs' protocol files in Rust (no protoc), and keeps descriptor sets for reflection.

use std::path::PathBuf;

use prost::Message;

/// Files of `proto/`; each folder generates one module of `lib.rs`.
const FILES: &[&str] = &[
    "stampede/v1/issuance.proto",
    "stampede/v1/documents.proto",
    "stampede/v1/events.proto",
    "stampede/v1/payout_links.proto",
    "stampede/v1/receipts.proto",
    "stampede/v1/stamps.proto",
    "stampede/admin/v1/admin.proto",
    "stampede/admin/v1/backup.proto",
    "stampede/admin/v1/books.proto",
    "stampede/admin/v1/console.proto",
    "stampede/admin/v1/drill_ledger.proto",
    "stampede/admin/v1/endpoints.proto",
    "stampede/admin/v1/keys.proto",
    "stampede/admin/v1/leases.proto",
    "stampede/admin/v1/payments.proto",
    "stampede/admin/v1/quotas.proto",
    "stampede/admin/v1/recovery.proto",
    "stampede/admin/v1/refunds.proto",
    "stampede/admin/v1/reports.proto",
    "stampede/admin/v1/support.proto",
    "stampede/drill/v1/drill.proto",
];

/// Descriptor sets for the reflection of a port, and the folders of `proto/` in them.
const REFLECTED: [(&str, &[&str]); 2] = [
    ("client_descriptors.bin", &["stampede/v1/"]),
    ("operator_descriptors.bin", &["stampede/v1/", "stampede/admin/v1/"]),
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=../../proto");
    let descriptors = protox::compile(FILES, ["../../proto"])?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    for (name, folders) in REFLECTED {
        let mut reflected = descriptors.clone();
        reflected.file.retain(|file| folders.iter().any(|folder| file.name().starts_with(folder)));
        std::fs::write(out.join(name), reflected.encode_to_vec())?;
    }
    tonic_prost_build::configure().compile_fds(descriptors)?;
    Ok(())
}
