//! The folder of one machine, as `generate` wrote it, and the place of each file on that machine.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};

use crate::generate::folder::{SHARED, read, subfolders};
use crate::generate::history::checksum;
use crate::generate::installer::PROGRAM;
use crate::generate::{is_plain_path, sealer};

const UNITS: &str = "/etc/systemd/system";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Service {
    Node,
    Sealer,
    BackupHost,
}

impl Service {
    /// The name of its systemd service, of its program, and of its folder in `/etc`.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Node => "stampede",
            Self::Sealer => "stampede-sealer",
            Self::BackupHost => "stampede-verify",
        }
    }

    /// The unit that is enabled and started.
    pub(super) const fn unit(self) -> &'static str {
        match self {
            Self::Node | Self::Sealer => self.name(),
            Self::BackupHost => "stampede-verify.timer",
        }
    }

    pub(super) const fn user(self) -> &'static str {
        match self {
            Self::Node | Self::BackupHost => "stampede",
            Self::Sealer => "stampede-sealer",
        }
    }

    pub(super) fn etc(self) -> String {
        format!("/etc/{}", self.name())
    }

    pub(super) fn program(self) -> String {
        format!("/usr/bin/{}", self.name())
    }

    /// Returns the place of a file of the folder, or `None` if the file is not installed.
    pub(super) fn place_of(self, file: &str) -> Option<Place> {
        let name = self.name();
        let public = |path| Some(Place { path, mode: 0o644, group: "root" });

        if file == PROGRAM {
            Some(Place { path: self.program(), mode: 0o755, group: "root" })
        } else if file.starts_with("etc/") || file == "cluster" {
            let path = format!("{}/{}", self.etc(), file.strip_prefix("etc/").unwrap_or(file));
            Some(Place { path, mode: 0o640, group: self.user() })
        } else {
            match file.strip_prefix(name) {
                Some(".service" | ".timer") => public(format!("{UNITS}/{file}")),
                Some(".sysusers.conf") => public(format!("/etc/sysusers.d/{name}.conf")),
                Some(".tmpfiles.conf") => public(format!("/etc/tmpfiles.d/{name}.conf")),
                _ if file == "backup-target.conf" => {
                    public(format!("{UNITS}/{name}.service.d/{file}"))
                }
                _ => None,
            }
        }
    }
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Node => "node",
            Self::Sealer => "sealer",
            Self::BackupHost => "backup timer",
        })
    }
}

#[derive(Debug)]
pub(super) struct Place {
    pub(super) path: String,
    pub(super) mode: u32,
    pub(super) group: &'static str,
}

pub(super) struct Bundle {
    pub(super) service: Service,
    /// The text of every file but the program, by its path in the folder.
    pub(super) files: BTreeMap<String, String>,
    pub(super) program: PathBuf,
    pub(super) program_checksum: String,
}

impl Bundle {
    /// Reads `folder`. A given `program` takes the place of the folder's.
    pub(super) fn read(folder: &Path, program: Option<&Path>) -> Result<Self, Failure> {
        let service = if folder.join("etc").join(SHARED).exists() {
            Service::Node
        } else if folder.join(sealer::UNIT).exists() {
            Service::Sealer
        } else {
            Service::BackupHost
        };

        let mut prefixes = vec![String::new(), "etc/".to_owned()];
        prefixes.extend(subfolders(&folder.join("etc")).iter().map(|name| format!("etc/{name}/")));
        let mut files = BTreeMap::new();
        for prefix in prefixes {
            let dir = folder.join(&prefix);
            for entry in dir.read_dir().map_err(|error| incomplete(&dir, &error))?.flatten() {
                let name = entry.file_name().to_string_lossy().into_owned();
                let is_ours = is_plain_path(&name) && !name.starts_with('.') && name != PROGRAM;
                if is_ours && entry.path().is_file() {
                    files.insert(format!("{prefix}{name}"), read(&entry.path())?);
                }
            }
        }

        let mut needed = vec![format!("{}.service", service.name())];
        needed.push(format!("{}.sysusers.conf", service.user()));
        if service == Service::Node {
            needed.extend(["serial-keys", "node.env", "stampede.tmpfiles.conf"].map(str::to_owned));
        }
        if let Some(missing) = needed.iter().find(|name| !files.contains_key(*name)) {
            return Err(incomplete(&folder.join(missing), &"it is missing"));
        }

        let program = program.map_or_else(|| folder.join(PROGRAM), Path::to_owned);
        let content = std::fs::read(&program).map_err(|error| incomplete(&program, &error))?;
        Ok(Self { service, files, program, program_checksum: checksum(content) })
    }

    /// Returns the text of a file, which is empty if the file is missing.
    pub(super) fn text(&self, name: &str) -> &str {
        self.files.get(name).map_or("", String::as_str)
    }
}

fn incomplete(path: &Path, cause: &dyn fmt::Display) -> Failure {
    let message = format!("cannot read {}: {cause}", path.display());
    Failure::new(Code::Failed, message, "check the path, or copy the whole folder again")
}
