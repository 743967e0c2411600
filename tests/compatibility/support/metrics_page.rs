//! Reads the names, types and labels of a Prometheus metrics page.

use super::contract::Facts;

/// Lists `name type` for each family, and `name`, `name{label}` and `name{label=value}` for each
/// sample.
///
/// The values of `open_labels` are data, such as a node id, and are left out.
pub(crate) fn facts(page: &str, open_labels: &[&str]) -> Facts {
    let mut facts: Facts =
        page.lines().filter_map(|line| line.strip_prefix("# TYPE ")).map(str::to_owned).collect();
    for sample in page.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (name, rest) = sample.split_once(['{', ' ']).unwrap();
        facts.insert(name.to_owned());
        // Split at the quotes, `a="x",b="y"} 1` alternates between a label and its value.
        let parts: Vec<&str> = rest.split('"').collect();
        for pair in parts.chunks_exact(2) {
            let label = pair[0].trim_matches([',', '=']);
            let value = pair[1];
            facts.insert(format!("{name}{{{label}}}"));
            if !open_labels.contains(&label) {
                facts.insert(format!("{name}{{{label}={value}}}"));
            }
        }
    }
    facts
}
