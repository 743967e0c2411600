//! Reads the source revision.

#[path = "../.cargo/revision.rs"]
mod revision;

fn main() {
    revision::export(std::path::Path::new(".."));
}
