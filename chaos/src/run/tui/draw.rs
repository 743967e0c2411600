//! Rendering of a [`Model`]. The picture depends only on the model and the terminal's size.
//!
//! Colour never carries information alone, because `NO_COLOR` may disable it. Panels that do not
//! fit are dropped from the bottom, sparklines first. A terminal that is too small for panels gets
//! a few plain lines.

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Borders, Cell, Paragraph, Row, Sparkline, Table};
use stampede_chaos_history::NodeRole;
use stampede_chaos_network::LinkState;

use super::model::{Indicator, IndicatorState, Model, NodeRow, NodeState};

/// The phases of a run, in order.
const PHASES: [&str; 9] =
    ["start", "warm-up", "faults", "heal", "ask", "drain", "scan", "stop", "end"];
/// Smallest terminal that gets panels.
const PANELS_WIDTH_MIN: u16 = 70;
const PANELS_HEIGHT_MIN: u16 = 18;
const TITLE_AND_FAULTS_HEIGHT_MIN: u16 = 5;

/// Text styles, with or without colour.
#[derive(Debug, Clone, Copy)]
pub(super) struct Theme {
    pub(super) is_coloured: bool,
}

impl Theme {
    /// Disables colour if `NO_COLOR` is set and not empty; see <https://no-color.org>.
    #[must_use]
    pub(super) fn from_environment() -> Self {
        Self { is_coloured: std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()) }
    }

    fn in_colour(self, colour: Color) -> Style {
        if self.is_coloured { Style::new().fg(colour) } else { Style::new() }
    }

    fn good(self) -> Style {
        self.in_colour(Color::Green)
    }

    fn warning(self) -> Style {
        self.in_colour(Color::Yellow)
    }

    fn bad(self) -> Style {
        self.in_colour(Color::Red).add_modifier(Modifier::BOLD)
    }

    /// Dimmed text, which looks grey on both light and dark backgrounds.
    fn faint() -> Style {
        Style::new().add_modifier(Modifier::DIM)
    }
}

pub(super) fn draw(frame: &mut Frame, model: &Model, theme: Theme) {
    let area = frame.area();
    if area.width < PANELS_WIDTH_MIN || area.height < PANELS_HEIGHT_MIN {
        return frame.render_widget(Paragraph::new(compact_lines(model, theme)), area);
    }
    let rows = |count: usize| u16::try_from(count).unwrap_or(u16::MAX);
    // Two more rows hold the title and the column names.
    let nodes_height = rows(model.nodes.len() + 2);
    let heights = [
        Constraint::Length(2),
        Constraint::Length(nodes_height),
        Constraint::Length(nodes_height.max(TITLE_AND_FAULTS_HEIGHT_MIN)),
        Constraint::Length(rows(model.lights.len() + 1)),
        Constraint::Fill(1),
        Constraint::Length(1),
    ];
    let [head, nodes, middle, lights, curves, foot] = Layout::vertical(heights).areas(area);
    let [links, faults] =
        Layout::horizontal([Constraint::Percentage(40), Constraint::Percentage(60)]).areas(middle);
    let [rate, p99] = Layout::horizontal([Constraint::Percentage(50), Constraint::Percentage(50)])
        .spacing(1)
        .areas(curves);
    frame.render_widget(Paragraph::new(vec![headline(model), phases(model)]), head);
    draw_nodes(frame, nodes, model, theme);
    draw_links(frame, links, model, theme);
    frame.render_widget(
        Paragraph::new(fault_lines(model, theme)).block(panel("faults and guards")),
        faults,
    );
    let lines: Vec<Line> = model.lights.iter().map(|light| indicator_line(light, theme)).collect();
    frame.render_widget(
        Paragraph::new(lines).block(panel("invariants (hints only; the checker decides)")),
        lights,
    );
    draw_rate(frame, rate, model, theme);
    draw_p99(frame, p99, model, theme);
    frame.render_widget(
        Line::styled("q or Ctrl-C ends the run and cleans up", Theme::faint()),
        foot,
    );
}

fn panel(title: impl Into<String>) -> Block<'static> {
    Block::new()
        .borders(Borders::TOP)
        .border_style(Theme::faint())
        .title(Span::raw(format!(" {} ", title.into())))
}

fn strong(text: impl Into<String>) -> Span<'static> {
    Span::styled(text.into(), Style::new().add_modifier(Modifier::BOLD))
}

fn headline(model: &Model) -> Line<'static> {
    let seconds = model.elapsed.as_secs();
    Line::from(vec![strong(model.title.clone()), Span::raw(format!("  {seconds} s"))])
}

fn phases(model: &Model) -> Line<'static> {
    let span = |phase: &'static str| match phase == model.phase {
        true => strong(format!("[{phase}] ")),
        false => Span::styled(format!(" {phase}  "), Theme::faint()),
    };
    PHASES.into_iter().map(span).collect()
}

fn state(state: NodeState, theme: Theme) -> Span<'static> {
    match state {
        NodeState::Up => Span::styled("up", theme.good()),
        NodeState::Cut => Span::styled("isolated", theme.warning()),
        NodeState::Paused => Span::styled("paused", theme.warning()),
        NodeState::Silent => Span::styled("no reply", theme.warning()),
        NodeState::Down => Span::styled("down", theme.bad()),
    }
}

/// The node's number, and its member id if that differs.
fn name(row: &NodeRow) -> String {
    let node = u64::from(row.node);
    let member = row.said.map(|said| said.member).filter(|member| ![0, node].contains(member));
    member.map_or_else(|| node.to_string(), |member| format!("{node}→{member}"))
}

fn draw_nodes(frame: &mut Frame, area: Rect, model: &Model, theme: Theme) {
    let heads =
        ["node", "state", "role", "term", "last", "committed", "applied", "behind", "snapshot"];
    let row = |row: &NodeRow| {
        let mut cells = vec![Cell::from(name(row)), Cell::from(state(row.state, theme))];
        // The last status of an unresponsive node is stale, so it is dimmed.
        let style = if row.state.answers() { Style::new() } else { Theme::faint() };
        if let Some(said) = &row.said {
            let name = said.role.name();
            let is_led = said.role == NodeRole::Leader && row.state.answers();
            cells.push(Cell::from(if is_led { strong(name) } else { Span::styled(name, style) }));
            let numbers = [
                said.term,
                said.last_log_index,
                said.committed_index,
                said.applied_index,
                said.behind,
                said.snapshot_index,
            ];
            cells.extend(numbers.map(|number| Cell::from(Span::styled(number.to_string(), style))));
        }
        Row::new(cells)
    };
    let widths = [4, 8, 9, 5, 9, 9, 9, 7, 9].map(Constraint::Length);
    let table = Table::new(model.nodes.iter().map(row), widths)
        .header(Row::new(heads).style(Theme::faint()))
        .block(panel("nodes (a dimmed row is the last known status)"));
    frame.render_widget(table, area);
}

fn link_cell(link_state: LinkState, theme: Theme) -> Span<'static> {
    match link_state {
        LinkState::Free => Span::styled("ok", theme.good()),
        LinkState::Cut => Span::styled("CUT", theme.bad()),
        LinkState::Reset => Span::styled("RST", theme.bad()),
        LinkState::Impaired(_) => Span::styled("bad", theme.warning()),
    }
}

fn draw_links(frame: &mut Frame, area: Rect, model: &Model, theme: Theme) {
    let block = panel("links, from row to column");
    let Some(links) = &model.links else {
        let why = Line::styled("nodes call each other directly", Theme::faint());
        return frame.render_widget(Paragraph::new(why).block(block), area);
    };
    let ids: Vec<u16> = model.nodes.iter().map(|row| row.node).collect();
    let heads = std::iter::once(String::new()).chain(ids.iter().map(|to| format!("to {to}")));
    let row = |from: u16| {
        let cell = |to: &u16| {
            links.get(&(from, *to)).map_or_else(|| Span::raw("-"), |one| link_cell(*one, theme))
        };
        Row::new(
            std::iter::once(Span::raw(from.to_string()))
                .chain(ids.iter().map(cell))
                .map(Cell::from)
                .collect::<Vec<_>>(),
        )
    };
    let widths = std::iter::once(1).chain(ids.iter().map(|_| 4)).map(Constraint::Length);
    let table = Table::new(ids.iter().map(|from| row(*from)), widths)
        .header(Row::new(heads.map(Cell::from)).style(Theme::faint()))
        .block(block);
    frame.render_widget(table, area);
}

fn fault_lines(model: &Model, theme: Theme) -> Vec<Line<'static>> {
    let faults = &model.faults;
    let mut lines = Vec::new();
    match faults.on.is_empty() {
        true => lines.push(Line::styled("no active fault", Theme::faint())),
        false => lines.extend(faults.on.iter().map(|on| Line::styled(on.clone(), theme.warning()))),
    }
    lines.push(Line::raw(format!(
        "took effect: {} of {} planned, {} required",
        faults.landed, faults.planned, faults.required
    )));
    let traffic = &model.traffic;
    let unknown = format!("unknown {}", traffic.unknown);
    let unknown = if traffic.unknown > 0 {
        Span::styled(unknown, theme.warning())
    } else {
        Span::raw(unknown)
    };
    let counts = Span::raw(format!("  placed {}  issued {}", traffic.placed, traffic.issued));
    let shed =
        (traffic.shed > 0).then(|| Span::styled(format!("  shed {}", traffic.shed), theme.bad()));
    lines.push([unknown, counts].into_iter().chain(shed).collect());
    lines.extend(model.guards.iter().map(|guard| Line::styled(guard.clone(), Theme::faint())));
    lines
}

fn indicator_line(light: &Indicator, theme: Theme) -> Line<'static> {
    let name = format!("{:<4} {:<25}", light.invariant, light.what);
    match &light.shows {
        IndicatorState::Nothing(why) => Line::styled(format!("○ ?   {name} {why}"), Theme::faint()),
        IndicatorState::Held(looked_at) => Line::from(vec![
            Span::styled("● ok  ", theme.good()),
            Span::raw(format!("{name} {looked_at}")),
        ]),
        IndicatorState::Broken { at, seen } => {
            Line::styled(format!("✗ RED {name} at {:.1} s: {seen}", at.as_secs_f64()), theme.bad())
        }
    }
}

/// A curve of the newest values, as many as there are columns.
fn sparkline(values: impl ExactSizeIterator<Item = Option<u64>>, area: Rect) -> Sparkline<'static> {
    let hidden = values.len().saturating_sub(area.width.into());
    Sparkline::default().data(values.skip(hidden))
}

fn draw_rate(frame: &mut Frame, area: Rect, model: &Model, theme: Theme) {
    let values = &model.traffic.issued_per_s;
    let now = values.back().copied().unwrap_or_default();
    let max = values.iter().max().copied().unwrap_or_default();
    let title = format!("orders/s {now}, 1-min peak {max}");
    let curve = sparkline(values.iter().copied().map(Some), area);
    frame.render_widget(curve.block(panel(title)).style(theme.good()), area);
}

fn draw_p99(frame: &mut Frame, area: Rect, model: &Model, theme: Theme) {
    let values = &model.traffic.p99_ms;
    let now =
        values.back().copied().flatten().map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms"));
    let max = values.iter().flatten().max().copied().unwrap_or_default();
    let title = format!("p99 {now}, 1-min peak {max} ms");
    let curve = sparkline(values.iter().copied(), area);
    frame.render_widget(curve.block(panel(title)).style(theme.warning()), area);
}

/// The compact view. The most important lines come first, because the rest may not fit.
fn compact_lines(model: &Model, theme: Theme) -> Vec<Line<'static>> {
    let traffic = &model.traffic;
    let rate = traffic.issued_per_s.back().copied().unwrap_or_default();
    let mut lines =
        vec![Line::raw(format!("{} s {} {rate}/s", model.elapsed.as_secs(), model.phase))];
    let is_red = |light: &&Indicator| matches!(light.shows, IndicatorState::Broken { .. });
    lines.extend(
        model
            .lights
            .iter()
            .filter(is_red)
            .map(|light| Line::styled(format!("✗ RED {}", light.invariant), theme.bad())),
    );
    let node = |row: &NodeRow| {
        let role = row.said.filter(|_| row.state.answers()).map_or("", |said| said.role.name());
        Line::from(vec![
            Span::raw(format!("{} ", row.node)),
            state(row.state, theme),
            Span::raw(format!(" {role}")),
        ])
    };
    lines.extend(model.nodes.iter().map(node));
    lines.extend(model.faults.on.iter().map(|on| Line::styled(on.clone(), theme.warning())));
    lines.push(Line::raw(format!(
        "unknown {}  faults {}/{}",
        traffic.unknown, model.faults.landed, model.faults.required
    )));
    lines
}

#[cfg(test)]
mod tests;
