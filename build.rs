//! Compiles the protocol files in Rust (no protoc), keeps descriptor sets for gRPC reflection,
//! records the revision, and lets the programs find a prebuilt RocksDB at run time.

use std::path::{Path, PathBuf};

use prost::Message;

#[path = ".cargo/revision.rs"]
mod revision;

/// Files of `proto/`; each folder generates one module of `src/proto.rs`.
const FILES: &[&str] = &[
    "stampede/v1/issuance.proto",
    "stampede/v1/documents.proto",
    "stampede/v1/events.proto",
    "stampede/v1/payout_links.proto",
    "stampede/v1/receipts.proto",
    "stampede/v1/stamps.proto",
    "stampede/admin/v1/admin.proto",
    "stampede/admin/v1/backup.proto",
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
    "stampede/raft/v1/raft.proto",
    "stampede/storage/v1/storage.proto",
    "stampede/drill/v1/drill.proto",
];

/// Descriptor sets for the reflection of a port, and the folders of `proto/` in them.
const REFLECTED: [(&str, &[&str]); 2] = [
    ("client_descriptors.bin", &["stampede/v1/"]),
    ("operator_descriptors.bin", &["stampede/v1/", "stampede/admin/v1/"]),
];

/// Adds an rpath when `ROCKSDB_LIB_DIR` holds a shared RocksDB. `librocksdb-sys` reads the same two
/// variables, but only tells the linker where the library is, not the loader.
fn add_rocksdb_rpath() {
    println!("cargo:rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo:rerun-if-env-changed=ROCKSDB_STATIC");
    let Ok(folder) = std::env::var("ROCKSDB_LIB_DIR") else { return };
    let is_shared = ["librocksdb.so", "librocksdb.dylib"]
        .iter()
        .any(|name| Path::new(&folder).join(name).exists());
    if is_shared && std::env::var_os("ROCKSDB_STATIC").is_none() {
        println!("cargo:rustc-link-arg=-Wl,-rpath,{folder}");
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    add_rocksdb_rpath();
    revision::export(Path::new("."));
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(FILES, ["proto"])?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    // What reflection tells at a port is what its callers have business with.
    for (name, folders) in REFLECTED {
        let mut told = descriptors.clone();
        told.file.retain(|file| folders.iter().any(|folder| file.name().starts_with(folder)));
        std::fs::write(out.join(name), told.encode_to_vec())?;
    }
    let mut builder =
        tonic_prost_build::configure().bytes(".stampede.storage.v1").bytes(".stampede.raft.v1");
    // These are rare and large, and would otherwise set the size of every reply.
    for field in ["payment_reversed", "entry_corrected", "recovery", "refund"] {
        builder = builder.boxed(format!(".stampede.storage.v1.Reply.outcome.{field}"));
    }
    for field in [
        "Command.command.portal",
        "Command.command.recovery",
        "Command.command.refund",
        "RecoveryCommand.command.restore_sale",
        "RecoveryOutcome.outcome.sold",
    ] {
        builder = builder.boxed(format!(".stampede.storage.v1.{field}"));
    }
    builder.compile_fds(descriptors)?;
    Ok(())
}
