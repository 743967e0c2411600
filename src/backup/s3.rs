//! S3 client, configured by the `AWS_*` environment variables.

use object_store::ClientConfigKey;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use stampede_base::exit::{Code, Failure};

use crate::limits::BACKUP_REQUEST_TIMEOUT;

/// For each source of credentials, the settings that select that source.
const CREDENTIALS: [&[Key]; 5] = [
    &[Key::AccessKeyId, Key::SecretAccessKey],
    &[Key::WebIdentityTokenFile, Key::RoleArn],
    &[Key::ContainerCredentialsRelativeUri],
    &[Key::ContainerCredentialsFullUri, Key::ContainerAuthorizationTokenFile],
    &[Key::MetadataEndpoint],
];

/// Builds the client. It sends nothing yet.
pub(super) fn client(bucket: &str) -> Result<AmazonS3, Failure> {
    let builder = configure(variables())?.with_bucket_name(bucket);
    stampede_net::security::install_provider();
    builder.build().map_err(|error| {
        let next = "check the AWS_* variables and the machine's CA certificates; see \
                    docs/operate/backup.md";
        Failure::new(
            Code::Configuration,
            format!("cannot set up S3: {}", super::target::describe(&error)),
            next,
        )
    })
}

/// Returns the identity of the endpoint in the environment, unless the settings are invalid.
pub(super) fn endpoint_id() -> Option<u64> {
    let builder = configure(variables()).ok()?;
    Some(id_of(endpoint(&builder).as_deref()))
}

/// Hashes the host, port and path of an endpoint. Leases store the result, so it must never change.
fn id_of(endpoint: Option<&str>) -> u64 {
    let mut hasher = blake3::Hasher::new();
    if let Some(url) = endpoint.and_then(|text| reqwest::Url::parse(text).ok()) {
        let host = url.host_str().unwrap_or_default();
        // The default port of either scheme counts as 0, so a move to TLS keeps the identity.
        let port = url.port().unwrap_or(0);
        let path = url.path().trim_end_matches('/');
        hasher.update(format!("{host}:{port}{path}").as_bytes());
    }
    let mut id = [0; 8];
    hasher.finalize_xof().fill(&mut id);
    u64::from_be_bytes(id)
}

fn endpoint(builder: &AmazonS3Builder) -> Option<String> {
    builder.get_config_value(&Key::S3Endpoint).or_else(|| builder.get_config_value(&Key::Endpoint))
}

fn variables() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

fn configure(
    variables: impl Iterator<Item = (String, String)>,
) -> Result<AmazonS3Builder, Failure> {
    let timeout = humantime::format_duration(BACKUP_REQUEST_TIMEOUT).to_string();
    let mut builder =
        AmazonS3Builder::new().with_config(Key::Client(ClientConfigKey::Timeout), timeout);
    for (name, value) in
        variables.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty())
    {
        let Ok(key) = name.to_ascii_lowercase().parse() else { continue };
        // These values become parts of headers and URLs, where the library assumes valid text.
        let is_region = matches!(key, Key::Region | Key::DefaultRegion);
        let is_valid = |c: char| {
            if is_region { c.is_ascii_alphanumeric() || "-_".contains(c) } else { !c.is_control() }
        };
        if key != Key::Client(ClientConfigKey::ProxyCaCertificate) && !value.chars().all(is_valid) {
            let message = format!("{name} contains a character that is not allowed");
            return Err(Failure::new(
                Code::Configuration,
                message,
                "check it for spaces and a final line break",
            ));
        }
        builder = builder.with_config(key, value);
    }
    // Without configured credentials, the library would query the instance metadata address.
    let has_credentials = CREDENTIALS
        .iter()
        .any(|keys| keys.iter().all(|key| builder.get_config_value(key).is_some()));
    if !has_credentials {
        let next = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; docs/operate/backup.md lists \
                    the other sources";
        return Err(Failure::new(
            Code::Configuration,
            "the environment has no credentials for S3",
            next,
        ));
    }
    let allows_http = builder
        .get_config_value(&Key::Client(ClientConfigKey::AllowHttp))
        .is_some_and(|value| value != "false");
    match endpoint(&builder) {
        Some(url)
            if reqwest::Url::parse(&url)
                .map_or(true, |url| !["http", "https"].contains(&url.scheme())) =>
        {
            Err(Failure::new(
                Code::Configuration,
                "the S3 endpoint is not a URL",
                "set AWS_ENDPOINT_URL to https://host:port",
            ))
        }
        Some(url) if url.starts_with("http://") && !allows_http => {
            let next =
                "use an https:// endpoint, or set AWS_ALLOW_HTTP=true to send backups unencrypted";
            Err(Failure::new(Code::Configuration, "the S3 endpoint is plain HTTP", next))
        }
        _ => Ok(builder),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: [(&str, &str); 2] =
        [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")];

    /// Returns the error that these variables cause, if any. It builds no client, so the tests send
    /// no request.
    fn problem(variables: &[(&str, &str)]) -> Option<String> {
        let variables =
            variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        configure(variables).err().map(|failure| failure.message)
    }

    #[test]
    fn credentials_must_be_named_explicitly() {
        let incomplete: [&[(&str, &str)]; 6] = [
            &[],
            &KEYS[..1],
            &[("AWS_ACCESS_KEY_ID", ""), ("AWS_SECRET_ACCESS_KEY", "")],
            &[("AWS_PROFILE", "default"), ("AWS_REGION", "ap-southeast-3")],
            &[("AWS_ROLE_ARN", "role")],
            &[("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1")],
        ];
        for variables in incomplete {
            assert_eq!(
                problem(variables).as_deref(),
                Some("the environment has no credentials for S3"),
                "{variables:?}"
            );
        }
        assert_eq!(problem(&KEYS), None);
        assert_eq!(
            problem(&[("AWS_WEB_IDENTITY_TOKEN_FILE", "token"), ("AWS_ROLE_ARN", "role")]),
            None
        );
        assert_eq!(problem(&[("AWS_METADATA_ENDPOINT", "http://127.0.0.1:1")]), None);
    }

    #[test]
    fn endpoint_is_identified_by_its_host_port_and_path() {
        let id = id_of(Some("https://a.example"));
        for same in ["https://A.example/", "https://a.example:443", "http://a.example"] {
            assert_eq!(id_of(Some(same)), id, "{same}");
        }
        for other in ["https://b.example", "https://a.example:9000", "https://a.example/b"] {
            assert_ne!(id_of(Some(other)), id, "{other}");
        }
        assert_ne!(id_of(None), id);
        assert!(blake3::hash(b"a.example:0").as_bytes().starts_with(&id.to_be_bytes()));
    }

    #[test]
    fn stray_character_is_reported_without_the_value() {
        for (name, value) in [
            ("AWS_ACCESS_KEY_ID", "id\n"),
            ("AWS_SESSION_TOKEN", "token\r"),
            ("AWS_REGION", "us east"),
        ] {
            let problem = problem(&[KEYS[0], KEYS[1], (name, value)]);
            assert_eq!(problem, Some(format!("{name} contains a character that is not allowed")));
        }
    }

    #[test]
    fn endpoint_must_be_a_url_and_plain_http_must_be_allowed() {
        let with = |more: &[(&str, &str)]| problem(&[&KEYS[..], more].concat());
        let plain = ("AWS_ENDPOINT_URL", "http://127.0.0.1:1");
        assert_eq!(with(&[plain]).as_deref(), Some("the S3 endpoint is plain HTTP"));
        assert_eq!(with(&[plain, ("AWS_ALLOW_HTTP", "true")]), None);
        assert_eq!(
            with(&[("AWS_ENDPOINT_URL", "localhost:1")]).as_deref(),
            Some("the S3 endpoint is not a URL")
        );
    }
}
