//! Records the revision, and lets the program find a prebuilt RocksDB at run time.

#[path = ".cargo/revision.rs"]
mod revision;
#[path = ".cargo/rocksdb_rpath.rs"]
mod rocksdb_rpath;

fn main() {
    rocksdb_rpath::main();
    revision::export(std::path::Path::new("."));

    // Cargo also sets this when it runs a test, which must not use a developer's own cluster.
    println!("cargo:rustc-env=STAMPEDE_CONTEXT=none");
}
