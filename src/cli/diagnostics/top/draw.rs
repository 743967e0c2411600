//! Rendering for `top`, as a terminal frame or as lines. The output depends only on the statistics
//! and the size, and never conveys anything by colour alone.

use std::time::Duration;

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout};
use ratatui::style::{Modifier, Style};
use ratatui::text::Line;
use ratatui::widgets::{Block, Borders, Paragraph, Row, Sparkline, Table};
use serde_json::json;

use super::stats::{ClusterStats, NodeStats, Stats};
use crate::output::Record;

const COLUMNS: [(&str, u16); 9] = [
    ("node", 22),
    ("role", 12),
    ("term", 6),
    ("applied", 12),
    ("lag", 8),
    ("cmd/s", 9),
    ("p99", 9),
    ("queue", 7),
    ("disk free", 16),
];

/// Draws one frame. `speeds` holds the recent order rates, oldest first.
pub(super) fn draw(frame: &mut Frame<'_>, stats: &Stats, speeds: &[u64]) {
    let rows = u16::try_from(stats.nodes.len()).unwrap_or(u16::MAX);
    let heights = [
        Constraint::Length(2),
        Constraint::Length(rows.saturating_add(1)),
        Constraint::Fill(1),
        Constraint::Length(1),
    ];
    let [head, nodes, curve, foot] = Layout::vertical(heights).areas(frame.area());
    frame.render_widget(Paragraph::new(headlines(&stats.cluster)), head);
    let names =
        Row::new(COLUMNS.map(|(name, _)| name)).style(Style::new().add_modifier(Modifier::DIM));
    let widths = COLUMNS.map(|(_, width)| Constraint::Max(width));
    frame.render_widget(Table::new(stats.nodes.iter().map(row), widths).header(names), nodes);
    // The newest samples are on the right.
    let width = usize::from(curve.width);
    let shown = &speeds[speeds.len().saturating_sub(width)..];
    let title = format!("orders/s, max {}", shown.iter().max().unwrap_or(&0));
    frame.render_widget(
        Sparkline::default().block(Block::new().borders(Borders::TOP).title(title)).data(shown),
        curve,
    );
    frame.render_widget(Paragraph::new("q to quit"), foot);
}

fn headlines(cluster: &ClusterStats) -> Vec<Line<'static>> {
    let leader = cluster
        .leader
        .map_or_else(|| "no leader".to_owned(), |leader| format!("leader: node {leader}"));
    let first = format!("{}  {leader}", cluster.name);
    let second = format!(
        "orders/s {}  stamps/s {}  stock {}  refunds due {}  paid, not issued {}",
        format_rate(cluster.orders_per_second),
        format_rate(cluster.issued_per_second),
        format_count(cluster.stock_free),
        format_count(cluster.refunds_due),
        format_count(cluster.paid_not_issued),
    );
    vec![Line::from(first).style(Style::new().add_modifier(Modifier::BOLD)), Line::from(second)]
}

fn row(node: &NodeStats) -> Row<'static> {
    let style = match node.role.as_str() {
        "leader" => Style::new().add_modifier(Modifier::BOLD),
        "unreachable" => Style::new().add_modifier(Modifier::REVERSED),
        _ => Style::new(),
    };
    let disk = match (node.disk_free_bytes, node.disk_free_share) {
        (Some(bytes), Some(share)) => format!("{} {:.0}%", format_bytes(bytes), share * 100.0),
        _ => "-".to_owned(),
    };
    let cells = [
        node.name.clone(),
        node.role.clone(),
        format_count(node.term),
        format_count(node.applied),
        format_count(node.lag),
        format_rate(node.commands_per_second),
        format_latency(node.p99),
        format_count(node.queued),
        disk,
    ];
    Row::new(cells).style(style)
}

/// Returns one node's statistics in machine-readable form, with stable keys and base units.
pub(super) fn record(cluster: &ClusterStats, node: &NodeStats, at: &str) -> Record {
    vec![
        ("at", json!(at)),
        ("cluster", json!(cluster.name)),
        ("node", json!(node.name)),
        ("role", json!(node.role)),
        ("term", json!(node.term)),
        ("applied", json!(node.applied)),
        ("lag_entries", json!(node.lag)),
        ("commands_per_second", json!(node.commands_per_second)),
        ("p99_seconds", json!(node.p99.map(|p99| p99.as_secs_f64()))),
        ("queued_commands", json!(node.queued)),
        ("disk_free_bytes", json!(node.disk_free_bytes)),
        ("cluster_orders_per_second", json!(cluster.orders_per_second)),
    ]
}

/// Returns one node's statistics as a human-readable line.
pub(super) fn line(cluster: &ClusterStats, node: &NodeStats, at: &str) -> String {
    format!(
        "{at} node={} role={} term={} applied={} lag={} cmd/s={} p99={} queue={} disk_free={} \
         orders/s={}",
        node.name,
        node.role,
        format_count(node.term),
        format_count(node.applied),
        format_count(node.lag),
        format_rate(node.commands_per_second),
        format_latency(node.p99),
        format_count(node.queued),
        node.disk_free_bytes.map_or_else(|| "-".to_owned(), format_bytes),
        format_rate(cluster.orders_per_second),
    )
}

fn format_count(value: Option<u64>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Formats a per-second rate.
fn format_rate(value: Option<f64>) -> String {
    match value {
        None => "-".to_owned(),
        Some(value) if value < 10.0 => format!("{value:.1}"),
        Some(value) => format!("{value:.0}"),
    }
}

fn format_latency(value: Option<Duration>) -> String {
    let Some(value) = value else { return "-".to_owned() };
    let ms = value.as_secs_f64() * 1e3;
    if ms < 10.0 { format!("{ms:.1}ms") } else { format!("{ms:.0}ms") }
}

/// Formats a size in the largest binary unit that fits.
fn format_bytes(bytes: u64) -> String {
    const UNITS: [(&str, u64); 4] =
        [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    let unit = UNITS.into_iter().find(|(_, size)| bytes >= *size);
    unit.map_or_else(
        || format!("{bytes}B"),
        |(name, size)| format!("{}.{}{name}", bytes / size, bytes % size * 10 / size),
    )
}

#[cfg(test)]
mod tests {
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;

    use super::*;

    fn stats() -> Stats {
        let leader = NodeStats {
            name: "1".to_owned(),
            role: "leader".to_owned(),
            term: Some(3),
            applied: Some(1_234_567),
            lag: Some(0),
            commands_per_second: Some(1_234.4),
            p99: Some(Duration::from_micros(8_250)),
            queued: Some(12),
            disk_free_bytes: Some(25 << 30),
            disk_free_share: Some(0.5),
        };
        let gone = NodeStats {
            name: "10.0.0.7:7703".to_owned(),
            role: "unreachable".to_owned(),
            ..NodeStats::default()
        };
        let cluster = ClusterStats {
            name: "rush".to_owned(),
            leader: Some(1),
            orders_per_second: Some(617.0),
            issued_per_second: Some(0.0),
            stock_free: Some(999),
            refunds_due: Some(0),
            paid_not_issued: Some(0),
        };
        Stats { cluster, nodes: vec![leader, gone] }
    }

    fn screen(width: u16, height: u16, stats: &Stats, speeds: &[u64]) -> Vec<String> {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
        terminal.draw(|frame| draw(frame, stats, speeds)).unwrap();
        let buffer = terminal.backend().buffer();
        let line = |y| {
            (0..width).map(|x| buffer[(x, y)].symbol()).collect::<String>().trim_end().to_owned()
        };
        (0..height).map(line).collect()
    }

    #[test]
    fn screen_shows_cluster_nodes_and_rate_history() {
        let shown = screen(110, 9, &stats(), &[0, 617, 300]);
        assert_eq!(shown[0], "rush  leader: node 1");
        assert_eq!(
            shown[1],
            "orders/s 617  stamps/s 0.0  stock 999  refunds due 0  paid, not issued 0"
        );
        let words = |row: usize| shown[row].split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(words(2), "node role term applied lag cmd/s p99 queue disk free");
        assert_eq!(words(3), "1 leader 3 1234567 0 1234 8.2ms 12 25.0GiB 50%");
        assert_eq!(words(4), "10.0.0.7:7703 unreachable - - - - - - -");
        assert!(shown[5].starts_with("orders/s, max 617"), "{shown:?}");
        assert!(shown.last().unwrap().starts_with("q to quit"), "{shown:?}");
    }

    #[test]
    fn draws_on_small_terminal_and_without_data() {
        assert!(screen(30, 3, &stats(), &[1])[0].starts_with("rush"));
        assert_eq!(screen(1, 1, &stats(), &[]).len(), 1);
        assert_eq!(screen(60, 5, &Stats::default(), &[])[0].trim(), "no leader");
    }

    #[test]
    fn formats_node_as_line_and_record() {
        let stats = stats();
        let text = line(&stats.cluster, &stats.nodes[0], "2026-11-27T07:00:00Z");
        assert_eq!(
            text,
            "2026-11-27T07:00:00Z node=1 role=leader term=3 applied=1234567 lag=0 cmd/s=1234 \
             p99=8.2ms queue=12 disk_free=25.0GiB orders/s=617"
        );
        let record = record(&stats.cluster, &stats.nodes[1], "2026-11-27T07:00:00Z");
        let value = |name| record.iter().find(|(of, _)| *of == name).unwrap().1.clone();
        assert_eq!(
            (value("role"), value("term"), value("p99_seconds")),
            (json!("unreachable"), json!(null), json!(null))
        );
    }
}
