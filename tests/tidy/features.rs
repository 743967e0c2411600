//! Cargo features: all are for drills, so a release refuses each of them.

use super::source::read;

#[test]
fn release_refuses_every_feature() {
    let manifest: toml::Table = toml::from_str(&read("Cargo.toml")).unwrap();
    let library = read("src/base/lib.rs");
    let features = manifest["features"].as_table().unwrap();
    assert!(features.len() >= 2, "found only {features:?}");
    for (feature, enabled) in features {
        let in_base = format!("stampede-base/{feature}");
        assert!(
            enabled.as_array().unwrap().contains(&in_base.into()),
            "{feature} does not reach the crate base"
        );
        assert!(
            library.contains(&format!("feature = \"{feature}\"")),
            "src/base/lib.rs does not refuse {feature} in a release"
        );
    }
    assert!(!features.contains_key("default"), "no feature is on by default");
}
