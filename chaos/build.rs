//! Reads the source revision.

#[path = "../.cargo/revision.rs"]
mod revision;

fn main() {
    revision::export(std::path::Path::new(".."));

    // Cargo also sets this when it runs a test, which must not use a developer's own cluster.
    println!("cargo:rustc-env=STAMPEDE_CONTEXT=none");
}
