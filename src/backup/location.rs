//! Address of a backup target: a folder, or `s3://bucket/prefix`.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Location {
    Folder(PathBuf),
    S3 { bucket: String, prefix: String },
}

impl FromStr for Location {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some(rest) = text.strip_prefix("s3://") else {
            // A mistyped URL must not become a local folder.
            if text.is_empty() || text.contains(":/") || text.starts_with("s3:") {
                return Err("expected a folder or s3://bucket/prefix".to_owned());
            }
            return Ok(Self::Folder(text.into()));
        };
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let prefix = prefix.trim_end_matches('/');
        let is_plain = |part: &str| {
            !matches!(part, "" | "." | "..")
                && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
        };
        if !is_plain(bucket) || !(prefix.is_empty() || prefix.split('/').all(is_plain)) {
            return Err("expected s3://bucket/prefix, with names of letters, digits, `.`, `-` \
                        and `_`"
                .to_owned());
        }
        Ok(Self::S3 { bucket: bucket.to_owned(), prefix: prefix.to_owned() })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) => path.display().fmt(f),
            Self::S3 { bucket, prefix } if prefix.is_empty() => write!(f, "s3://{bucket}"),
            Self::S3 { bucket, prefix } => write!(f, "s3://{bucket}/{prefix}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_folders_and_buckets() {
        let s3 =
            |prefix: &str| Ok(Location::S3 { bucket: "b".to_owned(), prefix: prefix.to_owned() });
        assert_eq!("s3://b".parse(), s3(""));
        assert_eq!("s3://b/".parse(), s3(""));
        assert_eq!("s3://b/x/y/".parse(), s3("x/y"));
        assert_eq!("../backups".parse(), Ok(Location::Folder("../backups".into())));
    }

    #[test]
    fn mistyped_url_is_not_a_folder() {
        for text in [
            "",
            "s3://",
            "s3:/b",
            "s3:b",
            "S3://b",
            "gs://b",
            "s3:///x",
            "s3://b//x",
            "s3://b/../x",
            "s3://k:s@b/x",
        ] {
            assert!(text.parse::<Location>().is_err(), "{text}");
        }
    }
}
