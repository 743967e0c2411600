//! Exhaustive matches: in the code that must handle every command and outcome, no catch-all arm
//! covers one, so the compiler names each match that a new one must extend. Other code asks the
//! command's description, or picks out the variants that it expects.
//!
//! Clippy's `wildcard_enum_match_arm` cannot be limited to some enums, and does not look into
//! tuples or nested patterns. This check goes by names, so it does not see a renamed import, or a
//! match in the arguments of a macro.

use std::collections::BTreeSet;

use proc_macro2::TokenStream;
use syn::parse::ParseStream;
use syn::visit::{self, Visit};
use syn::{Member, Pat};

use super::source::{assert_clean, files_under, lines_of, parse, read, without_tests};

/// The files and folders that must handle every command and outcome.
const EXHAUSTIVE: [&str; 12] = [
    // Descriptions.
    "src/domain/decision.rs",
    "src/domain/description.rs",
    "src/domain/portal/command.rs",
    // Dispatch.
    "src/domain/access",
    "src/domain/cluster.rs",
    "src/domain/commands",
    // Codecs.
    "src/storage/codec",
    "src/api/wire",
    // Audit lines, books and events.
    "src/audit",
    "src/domain/books",
    "src/restore/events.rs",
    "src/api/events",
];

/// The actions, the events, and the nested commands whose names do not end in `Command`.
const OTHER_ENUMS: [&str; 6] =
    ["Action", "AccessChange", "EndpointChange", "Event", "LifeCycleChange", "RefundStep"];

/// The names of an enum and of one of its variants.
type Variant = (String, String);

fn guarded_variants() -> BTreeSet<Variant> {
    let mut variants = BTreeSet::new();
    for path in files_under(&["src/domain", "src/storage"], "rs") {
        for item in parse(&read(&path)).items {
            let syn::Item::Enum(item) = item else { continue };
            let name = item.ident.to_string();
            if name.ends_with("Command")
                || name.ends_with("Outcome")
                || OTHER_ENUMS.contains(&name.as_str())
            {
                variants
                    .extend(item.variants.iter().map(|it| (name.clone(), it.ident.to_string())));
            }
        }
    }
    variants
}

/// What patterns say about each position in a value. `1/Some/0/` is the content of the `Option`
/// that is a tuple's second field.
#[derive(Default)]
struct Positions {
    variants: Vec<(String, Variant)>,
    catch_alls: Vec<String>,
}

struct Finder<'a> {
    guarded: &'a BTreeSet<Variant>,
    self_type: String,
    lines: Vec<usize>,
}

impl Finder<'_> {
    fn scan(&self, pattern: &Pat, at: &str, found: &mut Positions) {
        match pattern {
            Pat::Wild(_) => found.catch_alls.push(at.to_owned()),
            Pat::Ident(binding) => match &binding.subpat {
                Some((_, inner)) => self.scan(inner, at, found),
                None if binding.ident.to_string().starts_with(char::is_uppercase) => {}
                None => found.catch_alls.push(at.to_owned()),
            },
            Pat::Or(or) => or.cases.iter().for_each(|case| self.scan(case, at, found)),
            Pat::Paren(inner) => self.scan(&inner.pat, at, found),
            Pat::Reference(inner) => self.scan(&inner.pat, at, found),
            Pat::Path(unit) => _ = self.enter(&unit.path, at, found),
            Pat::Tuple(tuple) => self.scan_tuple(tuple.elems.iter(), at, found),
            Pat::TupleStruct(tuple) => {
                let inside = self.enter(&tuple.path, at, found);
                self.scan_tuple(tuple.elems.iter(), &inside, found);
            }
            Pat::Struct(record) => {
                let inside = self.enter(&record.path, at, found);
                let named_before = found.variants.len();
                for field in &record.fields {
                    let Member::Named(name) = &field.member else { continue };
                    self.scan(&field.pat, &format!("{inside}{name}/"), found);
                }
                if record.rest.is_some() && found.variants.len() == named_before {
                    found.catch_alls.push(inside);
                }
            }
            _ => {}
        }
    }

    fn scan_tuple<'p>(
        &self,
        fields: impl Iterator<Item = &'p Pat>,
        at: &str,
        found: &mut Positions,
    ) {
        let named_before = found.variants.len();
        let mut has_rest = false;
        for (index, field) in fields.enumerate() {
            has_rest |= matches!(field, Pat::Rest(_));
            self.scan(field, &format!("{at}{index}/"), found);
        }
        if has_rest && found.variants.len() == named_before {
            found.catch_alls.push(at.to_owned());
        }
    }

    /// Notes a constructor if it is guarded, and returns the position of its fields.
    fn enter(&self, path: &syn::Path, at: &str, found: &mut Positions) -> String {
        let mut names = path.segments.iter().rev().map(|segment| segment.ident.to_string());
        let name = names.next().unwrap();
        let owner = names.next().unwrap_or_default();
        let owner = if owner == "Self" { self.self_type.clone() } else { owner };
        let inside = format!("{at}{name}/");
        let variant = (owner, name);
        if self.guarded.contains(&variant) {
            found.variants.push((at.to_owned(), variant));
        }
        inside
    }
}

impl Visit<'_> for Finder<'_> {
    fn visit_item_impl(&mut self, block: &syn::ItemImpl) {
        let outer = std::mem::take(&mut self.self_type);
        if let syn::Type::Path(name) = &*block.self_ty {
            self.self_type = name.path.segments.last().unwrap().ident.to_string();
        }
        visit::visit_item_impl(self, block);
        self.self_type = outer;
    }

    fn visit_expr_match(&mut self, expression: &syn::ExprMatch) {
        let mut found = Positions::default();
        for arm in &expression.arms {
            let catch_alls_before = found.catch_alls.len();
            self.scan(&arm.pat, "", &mut found);
            // The compiler does not count an arm that has a condition.
            if arm.guard.is_some() {
                found.catch_alls.truncate(catch_alls_before);
            }
        }
        let is_caught = |at: &str| found.catch_alls.iter().any(|outer| at.starts_with(outer));
        if found.variants.iter().any(|(at, _)| is_caught(at)) {
            self.lines.push(*lines_of(expression).start());
        }
        visit::visit_expr_match(self, expression);
    }

    /// A `matches!` may ask for one variant. With several, it classifies all the others unseen.
    fn visit_macro(&mut self, call: &syn::Macro) {
        if !call.path.is_ident("matches") {
            return;
        }
        let mut found = Positions::default();
        self.scan(&call.parse_body_with(pattern_of_matches).unwrap(), "", &mut found);
        let variants: BTreeSet<_> = found.variants.iter().collect();
        let positions: BTreeSet<_> = found.variants.iter().map(|(at, _)| at).collect();
        if variants.len() > positions.len() {
            self.lines.push(*lines_of(call).start());
        }
    }
}

fn pattern_of_matches(arguments: ParseStream<'_>) -> syn::Result<Pat> {
    arguments.parse::<syn::Expr>()?;
    arguments.parse::<syn::Token![,]>()?;
    let pattern = Pat::parse_multi_with_leading_vert(arguments)?;
    arguments.parse::<TokenStream>()?;
    Ok(pattern)
}

fn lines_with_catch_alls(text: &str, guarded: &BTreeSet<Variant>) -> Vec<usize> {
    let mut finder = Finder { guarded, self_type: String::new(), lines: Vec::new() };
    finder.visit_file(&parse(text));
    finder.lines
}

#[test]
fn matches_over_commands_and_outcomes_name_every_variant() {
    let guarded = guarded_variants();
    let mut violations = Vec::new();
    for path in files_under(&EXHAUSTIVE, "rs") {
        if path.contains("tests/") || path.ends_with("tests.rs") {
            continue;
        }
        for line in lines_with_catch_alls(&without_tests(&read(&path)), &guarded) {
            violations.push(format!("{path}:{line}: name every variant, or take one with `let`"));
        }
    }
    assert_clean(&violations);
}

#[test]
fn every_exhaustive_path_has_source_files() {
    for path in EXHAUSTIVE {
        assert!(!files_under(&[path], "rs").is_empty(), "{path} has moved");
    }
}

#[test]
fn catch_all_is_found_in_every_form() {
    let guarded = guarded_variants();
    for (code, count) in [
        ("match c { Action::Refund(_) => 1, _ => 0 }", 1),
        ("match c { Self::Refund(_) => 1, other => 0 }", 1),
        ("match c { (1, domain::Outcome::PolicySet) => 1, (_, _) => 0 }", 1),
        ("match c { Some(ClusterCommand::RaiseLevel { .. }) => 1, _ => 0 }", 1),
        ("match c { Of(_, RefundStep::Retry) => 1, Of(..) => 0 }", 1),
        ("matches!(c, Action::Refund(_) | Action::Portal(_))", 1),
        ("matches!(c, Action::Refund(_) if is_late)", 0),
        ("match c { _ if is_late => 1, Action::PlaceOrder { .. } => 0 }", 0),
        ("match c { (_, Some(Outcome::PolicySet)) => 1, (_, None) => 0 }", 0),
        ("match c { Role::Admin => 1, _ => 0 }", 0),
    ] {
        let text = format!("impl Action {{ fn f() {{ {code} }} }}");
        assert_eq!(lines_with_catch_alls(&text, &guarded).len(), count, "{code}");
    }
}
