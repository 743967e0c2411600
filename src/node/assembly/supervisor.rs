//! systemd notifications (`Type=notify`), so that `systemctl restart` returns once all ports are
//! open.

use sd_notify::NotifyState;

/// Reports `state` to systemd. Does nothing if `NOTIFY_SOCKET` is not set.
pub fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(std::slice::from_ref(&state)) {
        tracing::warn!(event = "supervisor_not_told", state = state.to_string(), %error, "failed to notify systemd");
    }
}
