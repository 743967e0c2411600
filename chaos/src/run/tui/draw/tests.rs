//! Tests of the rendered screen for a given model and size.

use std::time::Duration;

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::Buffer;
use stampede_chaos_network::Impairment;

use super::*;
use crate::tui::model::{Faults, NodeStatus, Traffic};

const COLOURED: Theme = Theme { is_coloured: true };
const PLAIN: Theme = Theme { is_coloured: false };

/// Three nodes. The leader, node 2, has a cut link to node 1 and a slow link to node 3, which is
/// down.
fn model() -> Model {
    let said = |role, term| NodeStatus {
        member: 0,
        role,
        term,
        last_log_index: 9_004,
        committed_index: 9_003,
        applied_index: 9_002,
        snapshot_index: 8_000,
        behind: 2,
    };
    let row = |node, state, role, term| NodeRow { node, state, said: Some(said(role, term)) };
    let mut links: std::collections::BTreeMap<_, _> =
        [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)]
            .map(|direction| (direction, LinkState::Free))
            .into();
    links.insert((2, 1), LinkState::Cut);
    links.insert((2, 3), LinkState::Impaired(Impairment::default()));
    Model {
        title: "smoke, seed 7".to_owned(),
        phase: "faults",
        elapsed: Duration::from_secs(83),
        nodes: vec![
            row(1, NodeState::Up, NodeRole::Follower, 4),
            row(2, NodeState::Up, NodeRole::Leader, 4),
            row(3, NodeState::Down, NodeRole::Leader, 3),
        ],
        links: Some(links),
        faults: Faults {
            on: vec!["3 mute-leader on 2, 1.5 s, effective".to_owned()],
            landed: 2,
            planned: 6,
            required: 5,
        },
        traffic: Traffic {
            issued_per_s: (0..90).collect(),
            p99_ms: [Some(12), None, Some(340)].into(),
            placed: 5_100,
            issued: 5_000,
            unknown: 17,
            shed: 0,
        },
        guards: vec!["wall_time 83 s of 10m".to_owned()],
        lights: vec![
            Indicator {
                invariant: "V16",
                what: "one leader per term",
                shows: IndicatorState::Held("terms with a leader: 4".to_owned()),
            },
            Indicator {
                invariant: "V13",
                what: "same digest at same index",
                shows: IndicatorState::Nothing("nothing yet".to_owned()),
            },
            Indicator {
                invariant: "V6",
                what: "money adds up",
                shows: IndicatorState::Broken {
                    at: Duration::from_millis(41_200),
                    seen: "node 2 at index 8: 1 IDR".to_owned(),
                },
            },
        ],
    }
}

fn buffer(model: &Model, width: u16, height: u16, paint: Theme) -> Buffer {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| draw(frame, model, paint)).unwrap();
    terminal.backend().buffer().clone()
}

fn lines_of(model: &Model, width: u16, height: u16) -> Vec<String> {
    let buffer = buffer(model, width, height, COLOURED);
    let row = |cells: &[ratatui::buffer::Cell]| {
        cells.iter().map(ratatui::buffer::Cell::symbol).collect::<String>()
    };
    buffer.content.chunks(usize::from(width)).map(row).collect()
}

/// The words of the first line that contains `from`, starting there.
fn words<'a>(lines: &'a [String], from: &str) -> Vec<&'a str> {
    let found = lines.iter().find_map(|line| line.find(from).map(|at| &line[at..]));
    found
        .unwrap_or_else(|| panic!("nowhere {from}:\n{}", lines.join("\n")))
        .split_whitespace()
        .collect()
}

fn colour_of(buffer: &Buffer, text: &str) -> Color {
    let width = usize::from(buffer.area.width);
    let rows = buffer.content.chunks(width);
    let symbols: Vec<&str> = text.split("").filter(|symbol| !symbol.is_empty()).collect();
    let found = rows
        .flat_map(|row| row.windows(symbols.len()))
        .find(|cells| cells.iter().map(|cell| cell.symbol()).eq(symbols.iter().copied()));
    found.unwrap_or_else(|| panic!("nowhere {text}"))[0].fg
}

#[test]
fn everything_fits_80_by_24() {
    let lines = lines_of(&model(), 80, 24);
    assert_eq!(words(&lines, "smoke"), ["smoke,", "seed", "7", "83", "s"]);
    assert!(lines[1].contains("warm-up  [faults]  heal"), "{}", lines[1]);
    assert_eq!(
        words(&lines, "1    up"),
        ["1", "up", "follower", "4", "9004", "9003", "9002", "2", "8000"]
    );
    assert_eq!(words(&lines, "2    up")[..3], ["2", "up", "leader"]);
    assert_eq!(words(&lines, "3    down")[..4], ["3", "down", "leader", "3"]);
    assert_eq!(words(&lines, "3 mute-leader").join(" "), "3 mute-leader on 2, 1.5 s, effective");
    assert_eq!(words(&lines, "took effect").join(" "), "took effect: 2 of 6 planned, 5 required");
    assert_eq!(words(&lines, "unknown"), ["unknown", "17", "placed", "5100", "issued", "5000"]);
    assert_eq!(words(&lines, "wall_time").join(" "), "wall_time 83 s of 10m");
    assert_eq!(words(&lines, "● ok")[2], "V16");
    assert_eq!(words(&lines, "○ ?")[2], "V13");
    assert!(words(&lines, "orders/s").join(" ").starts_with("orders/s 89, 1-min peak 89"));
    assert!(words(&lines, "p99").join(" ").starts_with("p99 340 ms, 1-min peak 340 ms"));
    assert!(lines.iter().any(|line| line.contains('█')), "a curve");
    assert!(lines[23].starts_with("q or Ctrl-C"), "{}", lines[23]);
}

#[test]
fn replaced_node_shows_its_new_member_id() {
    let mut model = model();
    for (row, member) in model.nodes.iter_mut().zip([1, 12, 4]) {
        row.said.as_mut().expect("each has said something").member = member;
    }
    let lines = lines_of(&model, 80, 24);
    let is_shown = |text: &str| lines.iter().any(|line| line.starts_with(text));
    assert!(is_shown("1    up") && is_shown("2→12 up") && is_shown("3→4  down"), "{lines:?}");
}

#[test]
fn cut_link_is_shown_in_one_direction() {
    let lines = lines_of(&model(), 80, 24);
    let heads = lines.iter().position(|line| line.contains("to 1")).expect("a matrix");
    let row = |node: usize| lines[heads + node][..30].split_whitespace().collect::<Vec<_>>();
    assert_eq!(row(1), ["1", "-", "ok", "ok"]);
    assert_eq!(row(2), ["2", "CUT", "-", "bad"]);
    assert_eq!(row(3), ["3", "ok", "ok", "-"]);
    assert_eq!(colour_of(&buffer(&model(), 80, 24, COLOURED), "CUT"), Color::Red);
    let direct = lines_of(&Model { links: None, ..model() }, 80, 24);
    assert!(direct.iter().any(|line| line.contains("call each other directly")));
}

#[test]
fn red_indicator_shows_time_and_cause() {
    let lines = lines_of(&model(), 80, 24);
    assert_eq!(
        words(&lines, "✗ RED").join(" "),
        "✗ RED V6 money adds up at 41.2 s: node 2 at index 8: 1 IDR"
    );
    let buffer = buffer(&model(), 80, 24, COLOURED);
    assert_eq!(
        (colour_of(&buffer, "✗ RED"), colour_of(&buffer, "● ok")),
        (Color::Red, Color::Green)
    );
}

#[test]
fn plain_theme_uses_no_colour() {
    for (width, height) in [(80, 24), (30, 8)] {
        let buffer = buffer(&model(), width, height, PLAIN);
        assert!(
            buffer.content.iter().all(|cell| (cell.fg, cell.bg) == (Color::Reset, Color::Reset))
        );
    }
}

#[test]
fn five_nodes_fit_80_by_24_without_sparklines() {
    let mut model = model();
    model.nodes.extend([4, 5].map(|node| NodeRow { node, state: NodeState::Paused, said: None }));
    model.lights.push(model.lights[0].clone());
    let lines = lines_of(&model, 80, 24);
    assert_eq!(words(&lines, "5    paused"), ["5", "paused"]);
    assert_eq!(words(&lines, "✗ RED")[2], "V6");
    assert!(lines[23].starts_with("q or Ctrl-C"), "{}", lines[23]);
}

#[test]
fn tiny_terminal_shows_red_indicator_and_leader() {
    let lines = lines_of(&model(), 24, 6);
    assert_eq!(lines[0].trim_end(), "83 s faults 89/s");
    assert_eq!(lines[1].trim_end(), "✗ RED V6");
    assert_eq!(lines[3].trim_end(), "2 up leader");
    assert_eq!(lines[4].trim_end(), "3 down", "what it said before is old");
}

#[test]
fn draws_at_any_size() {
    for (width, height) in [(0, 0), (1, 1), (70, 18), (69, 400), (500, 17), (500, 200)] {
        buffer(&model(), width, height, COLOURED);
        buffer(&Model::default(), width, height, COLOURED);
    }
}
