//! Generates the module `proto`.

#[path = "../../.cargo/rocksdb_rpath.rs"]
mod rocksdb_rpath;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    rocksdb_rpath::main();
    println!("cargo:rerun-if-changed=../../proto/stampede/storage");
    let files = ["stampede/storage/v1/storage.proto", "stampede/storage/v1/books.proto"];
    let descriptors = protox::compile(files, ["../../proto"])?;
    let mut builder = tonic_prost_build::configure().bytes(".stampede.storage.v1");
    // Box the rare, large variants, because an enum is as large as its largest variant.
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
