//! Address lists of the command line: `--server`, `--admin`, `--webhook` and `--sealer`.

use stampede_base::exit::{Code, Failure};
use stampede_input as input;

/// A flag that takes addresses, with its variable and its default.
pub struct AddressFlag {
    name: &'static str,
    pub variable: &'static str,
    default: &'static str,
}

pub const SERVER: AddressFlag =
    AddressFlag { name: "--server", variable: "STAMPEDE_SERVER", default: "127.0.0.1:7700" };
pub const ADMIN: AddressFlag =
    AddressFlag { name: "--admin", variable: "STAMPEDE_ADMIN", default: "127.0.0.1:7703" };
pub const WEBHOOK: AddressFlag =
    AddressFlag { name: "--webhook", variable: "STAMPEDE_WEBHOOK", default: "127.0.0.1:7702" };
pub const SEALER: AddressFlag =
    AddressFlag { name: "--sealer", variable: "STAMPEDE_SEALER", default: "127.0.0.1:7705" };

impl AddressFlag {
    /// Returns the addresses in the values that clap took from the flag or the variable. There are
    /// none if neither is set.
    pub fn resolve(&self, values: &[String]) -> Result<Vec<String>, Failure> {
        self.resolve_with(values, std::env::var(self.variable).ok().as_deref())
    }

    /// Like [`Self::resolve`], but keeps `http://`, which selects plaintext despite `--tls-dir`.
    pub fn resolve_urls(&self, values: &[String]) -> Result<Vec<String>, Failure> {
        let given = values.join(",").to_ascii_lowercase();
        let with_scheme = |address: String| {
            let url = format!("http://{address}");
            if given.contains(&url.to_ascii_lowercase()) { url } else { address }
        };
        Ok(self.resolve(values)?.into_iter().map(with_scheme).collect())
    }

    /// Like [`Self::resolve`], but adds the default port to a host that has none. If any value is a
    /// URL, no port is added, because a URL's scheme implies the port.
    pub(crate) fn resolve_hosts(&self, values: &[String]) -> Result<Vec<String>, Failure> {
        let has_urls = values.iter().any(|value| value.contains("://"));
        let with_port = |address: String| {
            let is_bare = !address.contains(':') || address.ends_with(']');
            if is_bare && !has_urls {
                format!("{address}:{}", self.default_port())
            } else {
                address
            }
        };
        Ok(self.resolve(values)?.into_iter().map(with_port).collect())
    }

    fn default_port(&self) -> &'static str {
        self.default.rsplit(':').next().unwrap_or_default()
    }

    pub fn or_default(&self, addresses: Vec<String>) -> Vec<String> {
        if addresses.is_empty() { vec![self.default.to_owned()] } else { addresses }
    }

    /// Returns the addresses of `hosts` at the default port.
    pub fn at_default_port(&self, hosts: &[String]) -> Vec<String> {
        let port = self.default_port();
        let address = |host: &String| {
            if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
        };
        hosts.iter().map(address).collect()
    }

    fn resolve_with(
        &self,
        values: &[String],
        variable: Option<&str>,
    ) -> Result<Vec<String>, Failure> {
        let given = values.join(",");
        match input::addresses(&given) {
            addresses if !addresses.is_empty() => Ok(addresses),
            _ if values.is_empty() || variable == Some(given.as_str()) => Ok(Vec::new()),
            // An empty flag is probably a mistake in a script. Falling back to the default could
            // send the command to another cluster.
            _ => Err(Failure::new(
                Code::Usage,
                format!("{} lists no address", self.name),
                format!("pass {} host:port,host:port", self.name),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bare_host_gets_the_default_port() {
        for (given, expected) in [
            ("node1.example", "node1.example:7703"),
            ("[::1]", "[::1]:7703"),
            ("node1.example:1", "node1.example:1"),
            ("unix:/run/admin.sock", "unix:/run/admin.sock"),
        ] {
            assert_eq!(ADMIN.resolve_hosts(&[given.to_owned()]).unwrap(), [expected]);
        }
    }

    #[test]
    fn empty_variable_is_unset_but_empty_flag_is_an_error() {
        let empty = [String::new()];
        assert_eq!(
            ADMIN.or_default(ADMIN.resolve_with(&empty, Some("")).unwrap()),
            [ADMIN.default]
        );
        for variable in [None, Some("a:1")] {
            assert_eq!(ADMIN.resolve_with(&empty, variable).unwrap_err().code, Code::Usage);
        }
        assert_eq!(
            ADMIN.resolve_with(&["a:1".into(), " b:2".into(), String::new()], None).unwrap(),
            ["a:1", "b:2"]
        );
    }
}
