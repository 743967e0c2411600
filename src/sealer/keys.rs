//! Signing key, HTTPS certificate and credentials of a sealer. They are reloaded when their files
//! change, in the same way as on a node.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_base::metrics::Counter;
use stampede_config::tls_dir::{self, read_pem};
use stampede_net::security::{HttpsCertificate, KeyPair};
use stampede_node::assembly::reload::{self, Attempt, Files};
use stampede_pdf::Signer;

use super::nodes::Connections;
use super::settings::{PairFiles, Settings};

pub(super) struct Keys {
    pub(super) signer: Arc<ArcSwap<Signer>>,
    pub(super) https: Option<Arc<ArcSwap<HttpsCertificate>>>,
    pub(super) connections: Arc<ArcSwap<Connections>>,
    pub(super) reloads: [Arc<Reloads>; 3],
}

/// The failed reloads of one group of files that are reloaded together.
pub(super) struct Reloads {
    /// Name in logs and metrics.
    pub(super) files: &'static str,
    pub(super) failures: Counter,
    pub(super) is_failing: AtomicBool,
}

impl Keys {
    /// Reads the files, and reloads them for as long as the runtime lives.
    pub(super) fn watch(settings: &Settings) -> Result<Self, Failure> {
        let reloads = ["signing_certificate", "https_certificate", "credentials"].map(|files| {
            Arc::new(Reloads {
                files,
                failures: Counter::default(),
                is_failing: AtomicBool::new(false),
            })
        });
        let [signer_reloads, https_reloads, credential_reloads] = reloads.clone();
        let paths = |pair: &PairFiles| vec![pair.certificate.clone(), pair.key.clone()];

        let pair = settings.signing.clone();
        let signer = watch(signer_reloads, paths(&pair), move |_| read_signer(&pair))?;
        let https = settings
            .https
            .clone()
            .map(|pair| watch(https_reloads, paths(&pair), move |_| read_https(&pair)))
            .transpose()?;
        let in_folder =
            settings.tls_dir.iter().flat_map(|folder| tls_dir::FILES.map(|name| folder.join(name)));
        let credentials = in_folder.chain(settings.api_key_file.clone()).collect();
        let settings = settings.clone();
        let connections = watch(credential_reloads, credentials, move |previous| {
            Connections::new(&settings, previous)
        })?;
        Ok(Self { signer, https, connections, reloads })
    }
}

/// Loads a value now, and again whenever its files change. `read` receives the current value, or
/// `None` on the first load.
fn watch<T: Send + Sync + 'static>(
    reloads: Arc<Reloads>,
    paths: Vec<PathBuf>,
    read: impl Fn(Option<&T>) -> Result<T, String> + Send + 'static,
) -> Result<Arc<ArcSwap<T>>, Failure> {
    let files = reloads.files;
    let watched = Files::new(paths);
    let hangups = reload::hangups()?;
    let first = read(None).map_err(|problem| {
        Failure::new(
            Code::Configuration,
            problem,
            "docs/operate/sealer.md says what each file must contain",
        )
    })?;
    let report = move |attempt: Attempt| {
        reloads.is_failing.store(attempt != Attempt::Loaded, Ordering::Relaxed);
        reloads.failures.add(usize::from(attempt == Attempt::Refused));
    };
    let current = Arc::new(ArcSwap::from_pointee(first));
    let replaced = current.clone();
    reload::watch_files(files, watched, hangups, report, move || {
        replaced.store(Arc::new(read(Some(&replaced.load_full()))?));
        tracing::info!(event = "reloaded", files, "files reloaded");
        Ok(())
    });
    Ok(current)
}

fn read_signer(pair: &PairFiles) -> Result<Signer, String> {
    let chain = read_pem(&pair.certificate)?;
    let key = read_pem(&pair.key)?;
    let cannot_sign = |problem: &str| {
        format!(
            "cannot sign with {} and {}: {problem}",
            pair.certificate.display(),
            pair.key.display()
        )
    };
    let signer = Signer::from_pem(chain.as_bytes(), key.as_bytes())
        .map_err(|problem| cannot_sign(&problem))?;
    match (signer.valid_ms(), clock::unix_ms()) {
        (valid, now) if now < valid.start => {
            Err(cannot_sign("the certificate is not valid yet: check this machine's clock"))
        }
        (valid, now) if now >= valid.end => Err(cannot_sign("the certificate has expired")),
        _ => Ok(signer),
    }
}

fn read_https(pair: &PairFiles) -> Result<HttpsCertificate, String> {
    let read = KeyPair::from_pem(&read_pem(&pair.certificate)?, &read_pem(&pair.key)?);
    // The error uses the file names of a TLS folder. Replace them by the flags that the operator
    // set.
    let by_flag = |problem: String| {
        problem.replace(tls_dir::CERTIFICATE, "--https-cert").replace(tls_dir::KEY, "--https-key")
    };
    Ok(HttpsCertificate::from(&read.map_err(by_flag)?))
}
