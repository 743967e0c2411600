//! A Prometheus server that scrapes the tool or the nodes, if the program is installed.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::requires::has_program;
use super::{HANG_TIMEOUT, Killed};

pub struct Prometheus {
    port: u16,
    _process: Killed,
    _folder: tempfile::TempDir,
}

/// The query of the dashboard annotation with this name.
pub fn annotation(name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../cluster-config/monitoring/dashboards/stampede-drill.json");
    let board: Value = serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap();
    let all = board["annotations"]["list"].as_array().unwrap();
    all.iter().find(|one| one["name"] == name).unwrap()["expr"].as_str().unwrap().to_owned()
}

impl Prometheus {
    /// Scrapes this port several times a second. Returns `None` if Prometheus is not installed,
    /// which is a failure with `CI=true`.
    pub fn start(scraped: u16) -> Option<Self> {
        let config = format!(
            "global: {{scrape_interval: 200ms, scrape_timeout: 200ms}}\nscrape_configs: \
             [{{job_name: stampede-drill, static_configs: [{{targets: \
             [\"127.0.0.1:{scraped}\"]}}]}}]\n"
        );
        Self::launch(tempfile::tempdir().unwrap(), &config)
    }

    /// Scrapes nodes, given as a YAML list's items, with the shipped rules. Each `for` is 2 s.
    pub fn with_shipped_alerts(targets: &str) -> Option<Self> {
        let folder = tempfile::tempdir().unwrap();
        for name in ["rules.yml", "alerts.yml"] {
            let shipped = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("../cluster-config/monitoring")
                .join(name);
            let shorten = |line: &str| match line.split_once(": ") {
                Some((key, _)) if ["for", "interval", "keep_firing_for"].contains(&key.trim()) => {
                    format!("{key}: 2s\n")
                }
                _ => format!("{line}\n"),
            };
            fs::write(
                folder.path().join(name),
                fs::read_to_string(shipped).unwrap().lines().map(shorten).collect::<String>(),
            )
            .unwrap();
        }
        let config = format!(
            "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [rules.yml, \
             alerts.yml]\nscrape_configs: [{{job_name: stampede, static_configs: [{{targets: \
             [{targets}], labels: {{cluster: found}}}}]}}]\n"
        );
        Self::launch(folder, &config)
    }

    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    fn launch(folder: tempfile::TempDir, config: &str) -> Option<Self> {
        if !has_program("prometheus") {
            return None;
        }
        fs::write(folder.path().join("prometheus.yml"), config).unwrap();
        let port = super::ports::free_port();
        let mut command = Command::new("prometheus");
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
        command.arg(format!("--web.listen-address=127.0.0.1:{port}")).current_dir(folder.path());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        Some(Self { port, _process: Killed::spawn(&mut command), _folder: folder })
    }

    /// Waits until the label sets of a query's series satisfy `is_so`.
    pub fn wait_for(&self, what: &str, query: &str, is_so: impl Fn(&[Value]) -> bool) {
        let deadline = Instant::now() + HANG_TIMEOUT;
        loop {
            let series = self.series(query);
            if series.as_deref().is_some_and(&is_so) {
                return;
            }
            assert!(
                Instant::now() < deadline,
                "not within {HANG_TIMEOUT:?}: {what}: {query}: {series:?}"
            );
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn series(&self, query: &str) -> Option<Vec<Value>> {
        let query: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).ok()?;
        // HTTP/1.0 avoids a chunked response.
        write!(stream, "GET /api/v1/query?query={query} HTTP/1.0\r\nHost: localhost\r\n\r\n")
            .ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        let answer: Value = serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()?;
        Some(
            answer["data"]["result"]
                .as_array()?
                .iter()
                .map(|series| series["metric"].clone())
                .collect(),
        )
    }
}
