//! Generates the module `proto`.

#[path = "../../.cargo/rocksdb_rpath.rs"]
mod rocksdb_rpath;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    rocksdb_rpath::main();
    println!("cargo:rerun-if-changed=../../proto");
    let descriptors = protox::compile(["stampede/raft/v1/raft.proto"], ["../../proto"])?;
    tonic_prost_build::configure()
        .bytes(".stampede.raft.v1")
        .extern_path(".stampede.v1", "::stampede_proto::v1")
        .extern_path(".stampede.admin.v1", "::stampede_proto::admin")
        .extern_path(".stampede.storage.v1", "::stampede_storage::proto")
        .compile_fds(descriptors)?;
    Ok(())
}
