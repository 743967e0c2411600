//! Cargo features: all are for drills, so a release refuses each of them.

use super::source::read;

#[test]
fn release_refuses_every_feature() {
    let manifest = read("Cargo.toml");
    let library = read("src/lib.rs");
    let features: Vec<&str> =
        manifest.lines().filter_map(|line| line.strip_suffix(" = []")).collect();
    assert!(features.len() >= 2, "found only {features:?}");
    for feature in features {
        assert!(
            library.contains(&format!("feature = \"{feature}\"")),
            "src/lib.rs does not refuse {feature} in a release"
        );
    }
    assert!(!manifest.contains("\ndefault = ["), "no feature is on by default");
}
