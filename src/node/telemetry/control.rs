//! Temporary changes to the log filter of a running node.
//!
//! Every change expires, because a node that is left at `debug` fills its disk.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until};

use super::filter::LogFilter;
use super::recent::RecentLines;

type Apply = Box<dyn Fn(&LogFilter) -> Result<(), String> + Send + Sync>;

/// Handle to the log filter. All clones control the same log.
#[derive(Clone)]
pub struct LogControl {
    inner: Arc<Inner>,
}

struct Inner {
    configured: LogFilter,
    recent: Arc<RecentLines>,
    apply: Apply,
    /// The temporary filter, or `None` while the configured filter applies.
    changed: Mutex<Option<Changed>>,
}

#[derive(Debug, Clone)]
struct Changed {
    filter: LogFilter,
    until: Instant,
}

/// The current state of the log filter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogState {
    pub filter: LogFilter,
    /// The filter that applies once the change expires.
    pub configured: LogFilter,
    /// Time until the change expires; `None` if the configured filter applies.
    pub left: Option<Duration>,
}

impl fmt::Debug for LogControl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogControl").field("state", &self.state()).finish_non_exhaustive()
    }
}

impl LogControl {
    /// `apply` installs a filter.
    pub(super) fn new(
        configured: LogFilter,
        recent: Arc<RecentLines>,
        apply: impl Fn(&LogFilter) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        Self {
            inner: Arc::new(Inner {
                configured,
                recent,
                apply: Box::new(apply),
                changed: Mutex::default(),
            }),
        }
    }

    #[must_use]
    pub fn state(&self) -> LogState {
        let changed = self.changed().clone();
        LogState {
            configured: self.inner.configured.clone(),
            left: changed
                .as_ref()
                .map(|changed| changed.until.saturating_duration_since(Instant::now())),
            filter: changed.map_or_else(|| self.inner.configured.clone(), |changed| changed.filter),
        }
    }

    #[must_use]
    pub(crate) fn recent(&self) -> &RecentLines {
        &self.inner.recent
    }

    /// Applies `filter` for `within`, then restores the configured one. Must be called in a Tokio
    /// runtime.
    ///
    /// # Errors
    /// The filter cannot be installed.
    pub fn set(&self, filter: LogFilter, within: Duration) -> Result<(), String> {
        let until = Instant::now() + within;
        {
            let mut changed = self.changed();
            (self.inner.apply)(&filter)?;
            *changed = Some(Changed { filter: filter.clone(), until });
        }
        tracing::warn!(event = "log_level", filter = %filter, for_seconds = within.as_secs(), "log filter changed temporarily");
        let control = self.clone();
        tokio::spawn(async move {
            sleep_until(until).await;
            control.end(|changed| changed.until == until);
        });
        Ok(())
    }

    /// Restores the configured filter now.
    pub fn reset(&self) {
        self.end(|_| true);
    }

    /// Restores the configured filter if `is_meant` returns true for the current change. With this
    /// test, the timer of an earlier change cannot end a later change.
    fn end(&self, is_meant: impl FnOnce(&Changed) -> bool) {
        {
            let mut changed = self.changed();
            if !changed.as_ref().is_some_and(is_meant) {
                return;
            }
            if let Err(error) = (self.inner.apply)(&self.inner.configured) {
                tracing::error!(
                    event = "log_level",
                    error,
                    "failed to restore the configured log filter"
                );
                return;
            }
            *changed = None;
        }
        tracing::warn!(event = "log_level", filter = %self.inner.configured, "configured log filter restored");
    }

    fn changed(&self) -> MutexGuard<'_, Option<Changed>> {
        self.inner.changed.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A log that only records the filters that are installed.
    fn control() -> (LogControl, Arc<Mutex<Vec<String>>>) {
        let applied = Arc::<Mutex<Vec<String>>>::default();
        let note = applied.clone();
        let control = LogControl::new("info".parse().unwrap(), Arc::default(), move |filter| {
            note.lock().push(filter.to_string());
            Ok(())
        });
        (control, applied)
    }

    #[tokio::test]
    async fn change_expires() {
        let (control, applied) = control();
        assert_eq!(control.state().left, None);
        control.set("debug".parse().unwrap(), Duration::from_millis(1)).unwrap();
        while control.state().left.is_some() {
            tokio::task::yield_now().await;
        }
        assert_eq!(control.state().filter.to_string(), "info");
        assert_eq!(*applied.lock(), ["debug", "info"]);
    }

    #[tokio::test]
    async fn expiry_of_superseded_change_keeps_its_successor() {
        let (control, applied) = control();
        control.set("debug".parse().unwrap(), Duration::from_secs(3_600)).unwrap();
        let first = control.changed().clone().unwrap().until;
        control.set("trace".parse().unwrap(), Duration::from_secs(7_200)).unwrap();
        control.end(|changed| changed.until == first);
        let state = control.state();
        assert_eq!(state.filter.to_string(), "trace");
        assert!(state.left.is_some_and(|left| left > Duration::from_secs(3_600)), "{state:?}");
        assert_eq!(*applied.lock(), ["debug", "trace"]);
    }

    #[tokio::test]
    async fn reset_is_immediate_and_ignores_unchanged_filter() {
        let (control, applied) = control();
        control.reset();
        control.set("debug".parse().unwrap(), Duration::from_secs(3_600)).unwrap();
        control.reset();
        assert_eq!(control.state().left, None);
        assert_eq!(*applied.lock(), ["debug", "info"]);
    }
}
