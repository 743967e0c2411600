//! The report in headless Chromium.
//!
//! An injected script drags, double-clicks and follows a link as a reader would, and reports what
//! it saw. With `SCREENSHOTS=folder`, the test also saves pictures for review: wide and narrow,
//! light and dark, of a passing run and of a failing one.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use stampede_chaos_run::recheck::recheck;

use crate::fixtures::{Run, clean};
use crate::mutations::writes;
use crate::skip::skip;

const PROGRAMS: [&str; 4] =
    ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable"];
/// Name, width and height of the window, and whether the reader prefers dark.
const WINDOWS: [(&str, u32, u32, bool); 4] = [
    ("wide-light", 1_300, 2_400, false),
    ("wide-dark", 1_300, 2_400, true),
    ("phone-light", 390, 4_000, false),
    ("phone-dark", 390, 4_000, true),
];

/// Runs before the page, and collects its errors.
const LISTEN: &str = r"<script>
const failures = [];
addEventListener('error', (event) => failures.push(event.message));
addEventListener('securitypolicyviolation', (event) => failures.push(event.violatedDirective));
// Synthetic events have no pointer to capture.
Element.prototype.setPointerCapture = () => {};
</script>";

/// Runs after the page, and acts as a reader.
const READ: &str = r"<script>
const drawings = [...document.querySelectorAll('.stack svg')];
const views = () => [...new Set(drawings.map((drawing) => drawing.getAttribute('viewBox')))];
const isShown = (selector) => getComputedStyle(document.querySelector(selector)).display !== 'none';
const box = document.querySelector('.axis').getBoundingClientRect();
const point = (type, share) => document.querySelector('.plot .drawing').dispatchEvent(
  new PointerEvent(type, { bubbles: true, button: 0, clientX: box.left + box.width * share }));
const drag = (from, to) => { point('pointerdown', from); point('pointermove', to); point('pointerup', to); };
const marked = isShown('.marker');
const opening = views();
document.querySelector('.reset').click();
const observed = { failures, marked, opening, overflow: document.documentElement.scrollWidth - innerWidth, whole: views() };
point('pointermove', 0.5);
observed.readout = document.querySelector('.plot output').textContent;
drag(0.75, 0.25);
observed.half = views();
observed.reset = isShown('.reset');
drag(0.4, 0.45);
observed.close = views();
observed.fine = [isShown('g.fine'), isShown('g.coarse')];
document.querySelector('.stack').dispatchEvent(new MouseEvent('dblclick', { bubbles: true }));
observed.again = views();
document.querySelector('a[data-from-ms]').click();
observed.fault = views();
const pre = document.createElement('pre');
pre.id = 'observed';
pre.textContent = JSON.stringify(observed);
document.body.append(pre);
</script>";

fn find_browser() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders: Vec<PathBuf> = std::env::split_paths(&path).collect();
    let mut programs =
        PROGRAMS.iter().flat_map(|program| folders.iter().map(move |folder| folder.join(program)));
    programs.find(|program| program.is_file())
}

struct Browser {
    program: PathBuf,
    profile: tempfile::TempDir,
}

impl Browser {
    fn open(&self, page: &Path, width: u32, height: u32, arguments: &[&str]) -> String {
        let output = Command::new(&self.program)
            // As root, such as in a container, Chromium starts only without its sandbox. The page
            // is trusted.
            .args([
                "--headless",
                "--no-sandbox",
                "--disable-gpu",
                "--hide-scrollbars",
                "--no-first-run",
            ])
            // The browser must reach no other host.
            .args(["--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND"])
            .arg(format!("--user-data-dir={}", self.profile.path().display()))
            .arg(format!("--window-size={width},{height}"))
            .args(arguments)
            .arg(format!("file://{}", page.display()))
            .stderr(Stdio::null())
            .output()
            .expect("the browser starts");
        assert!(output.status.success(), "the browser exited with {}", output.status);
        String::from_utf8(output.stdout).unwrap()
    }

    fn picture(&self, page: &Path, to: &Path, (width, height): (u32, u32), is_dark: bool) {
        let scheme = if is_dark {
            "--blink-settings=preferredColorScheme=0"
        } else {
            "--blink-settings=preferredColorScheme=1"
        };
        self.open(page, width, height, &[&format!("--screenshot={}", to.display()), scheme]);
        assert!(to.is_file(), "{} was not drawn", to.display());
    }

    /// Returns what [`READ`] observed.
    fn read(&self, page: &Path, width: u32) -> Value {
        let text = std::fs::read_to_string(page).unwrap();
        let text = text.replacen("<head>", &format!("<head>{LISTEN}"), 1).replacen(
            "</body>",
            &format!("{READ}</body>"),
            1,
        );
        let probed = self.profile.path().join("probed.html");
        std::fs::write(&probed, text).unwrap();
        let dom = self.open(&probed, width, 1_000, &["--dump-dom"]);
        let observed =
            dom.split("<pre id=\"observed\">").nth(1).and_then(|rest| rest.split("</pre>").next());
        serde_json::from_str(
            observed.unwrap_or_else(|| panic!("the page's script did not finish:\n{dom}")),
        )
        .unwrap()
    }
}

/// The time range that all drawings show, in milliseconds.
fn time_range(observed: &Value, when: &str) -> (f64, f64) {
    let views = observed[when].as_array().unwrap();
    assert_eq!(views.len(), 1, "{when}: the drawings show the same stretch: {observed:#}");
    let numbers: Vec<f64> =
        views[0].as_str().unwrap().split(' ').map(|number| number.parse().unwrap()).collect();
    (numbers[0], numbers[0] + numbers[2])
}

fn runs() -> [(&'static str, Run); 2] {
    let held = clean(7, 3_000, 24);
    let mut violated = clean(8, 3_000, 24);
    for written in writes(&mut violated).skip(500).take(3) {
        written.receipt.place.log_index += 1;
    }
    [("held", held), ("violated", violated)]
}

#[test]
fn report_renders_and_zooms_in_a_browser() {
    let Some(program) = find_browser() else { return skip("Chromium") };
    let browser = Browser { program, profile: tempfile::tempdir().unwrap() };
    let screenshots = std::env::var_os("SCREENSHOTS").map(PathBuf::from);

    for (name, run) in runs() {
        let (_root, written) = run.write_temporary();
        assert_eq!(recheck(&written).unwrap().verdict.word(), name);
        for (window, width, height, is_dark) in WINDOWS {
            if let Some(folder) = &screenshots {
                std::fs::create_dir_all(folder).unwrap();
                let file = folder.join(format!("report-{name}-{window}.png"));
                browser.picture(&written.report(), &file, (width, height), is_dark);
            }

            let observed = browser.read(&written.report(), width);
            assert_eq!(observed["failures"], serde_json::json!([]), "{window}");
            assert!(
                observed["overflow"].as_i64().unwrap() <= 0,
                "{window}: the page is wider than its window: {observed:#}"
            );
            assert_eq!(observed["marked"], name == "violated", "{window}: the first violation");
            let (start, end) = time_range(&observed, "whole");
            assert_eq!(start, 0.0);
            let (from, to) = time_range(&observed, "opening");
            assert!(from < to && (name == "violated" || (from, to) == (start, end)), "{window}");
            let near = |at: f64, expected: f64| (at - expected).abs() <= end / 100.0;
            let (from, to) = time_range(&observed, "half");
            assert!(near(from, end / 4.0) && near(to, end * 3.0 / 4.0), "{window}: {observed:#}");
            assert_eq!(
                (&observed["reset"], &observed["fine"]),
                (&true.into(), &serde_json::json!([true, false])),
                "{window}"
            );
            let (from, to) = time_range(&observed, "close");
            assert!(to - from < end / 30.0, "{window}: {observed:#}");
            assert_eq!(
                time_range(&observed, "again"),
                (0.0, end),
                "{window}: a double click shows the whole run"
            );
            assert_ne!(
                time_range(&observed, "fault"),
                (0.0, end),
                "{window}: a fault's link zooms to it"
            );
            assert!(
                observed["readout"].as_str().unwrap().parse::<f64>().is_ok(),
                "{window}: {observed:#}"
            );
        }
    }
}
