//! Join token: the text that an operator passes to one new node so that it can join the cluster.

use prost::Message as _;
use stampede_consensus::proto::JoinToken;

/// Identifies the text as a token, and gives its format version.
const PREFIX: &str = "stampede1-";

/// Length of the secret.
pub const SECRET_BYTES: usize = 32;

#[must_use]
pub fn encode(token: &JoinToken) -> String {
    format!("{PREFIX}{}", hex::encode(token.encode_to_vec()))
}

/// # Errors
/// Describes the problem without quoting the token.
pub fn parse(text: &str) -> Result<JoinToken, String> {
    let digits = text
        .trim()
        .strip_prefix(PREFIX)
        .ok_or_else(|| format!("a join token must start with {PREFIX}"))?;
    let bytes = hex::decode(digits)
        .map_err(|_| "the join token is truncated or contains an invalid character".to_owned())?;
    let token = JoinToken::decode(bytes.as_slice())
        .map_err(|_| "the join token is truncated".to_owned())?;
    let is_whole = token.token_id.len() == 16
        && token.secret.len() == SECRET_BYTES
        && !token.cluster_id.is_empty();
    if !is_whole || token.peer_addresses.is_empty() {
        return Err("the join token is incomplete: copy the whole token that `stampede member \
                    add` printed"
            .to_owned());
    }
    Ok(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> JoinToken {
        JoinToken {
            cluster_id: "c-1".to_owned(),
            cluster_name: "rush".to_owned(),
            token_id: vec![1; 16].into(),
            secret: vec![2; SECRET_BYTES].into(),
            peer_addresses: vec!["127.0.0.1:7701".to_owned()],
        }
    }

    #[test]
    fn token_round_trips_and_errors_do_not_leak_it() {
        let text = encode(&token());
        assert_eq!(parse(&format!(" {text}\n")), Ok(token()));
        for bad in [
            "",
            "stampede2-00",
            "stampede1-0",
            "stampede1-zz",
            &text[..text.len() - 2],
            "stampede1-",
        ] {
            let message = parse(bad).expect_err(bad);
            assert!(!message.contains("0202"), "{message}");
        }
    }
}
