//! Encodes a call's [`Route`] (cluster, sender and recipient) as gRPC headers.

use std::str::FromStr;

use tonic::Status;
use tonic::metadata::{MetadataMap, MetadataValue};

use crate::peers::{CallError, Route};

const CLUSTER: &str = "quorumgate-cluster";
const FROM: &str = "quorumgate-from";
const TO: &str = "quorumgate-to";
const INCARNATION: &str = "quorumgate-incarnation";
const PROCESS: &str = "quorumgate-process";
/// The newest log format that the caller can read in a backup.
pub(super) const MAX_FORMAT: &str = "quorumgate-max-format";

pub(super) fn max_format(headers: &MetadataMap) -> u32 {
    headers.get(MAX_FORMAT).and_then(|it| it.to_str().ok()?.parse().ok()).unwrap_or(u32::MAX)
}

pub(super) fn write(route: Route, headers: &mut MetadataMap) {
    let cluster = match route.cluster {
        none if none == [0; 16] => String::new(),
        id => format!("{:032x}", u128::from_be_bytes(id)),
    };
    for (name, value) in [
        (CLUSTER, cluster),
        (FROM, route.from.to_string()),
        (TO, route.to.to_string()),
        (INCARNATION, route.incarnation.to_string()),
        (PROCESS, route.process.to_string()),
    ] {
        let value = MetadataValue::from_str(&value).expect("digits are valid in a header");
        headers.insert(name, value);
    }
}

pub(super) fn read(headers: &MetadataMap) -> Result<Route, Status> {
    let text = |name: &'static str| {
        let value = headers.get(name).and_then(|value| value.to_str().ok());
        value.ok_or_else(|| Status::invalid_argument(format!("header {name} is missing")))
    };
    let malformed = |name| Status::invalid_argument(format!("header {name} is malformed"));
    let number = |name| text(name)?.parse().map_err(|_| malformed(name));
    let cluster = match text(CLUSTER)? {
        "" => [0; 16],
        id => u128::from_str_radix(id, 16).map_err(|_| malformed(CLUSTER))?.to_be_bytes(),
    };
    if !headers.contains_key(PROCESS) {
        return Err(Status::failed_precondition(CallError::OlderVersion.to_string()));
    }
    let (incarnation, process) = (number(INCARNATION)?, number(PROCESS)?);
    Ok(Route { cluster, from: number(FROM)?, to: number(TO)?, incarnation, process })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trip() {
        for route in [
            Route::default(),
            Route { cluster: [0xf1; 16], from: u64::MAX, to: 7, incarnation: 3, process: 4 },
            Route { cluster: [1; 16], from: 1, ..Route::default() },
        ] {
            let mut headers = MetadataMap::new();
            write(route, &mut headers);
            assert_eq!(read(&headers).unwrap(), route);
        }
        let mut headers = MetadataMap::new();
        write(Route { from: 1, incarnation: 9, process: 4, ..Route::default() }, &mut headers);
        headers.remove(PROCESS);
        assert!(read(&headers).unwrap_err().message().contains("upgrade to 0.5.0 first"));
        let missing = read(&MetadataMap::new()).unwrap_err();
        assert!(missing.message().contains("quorumgate-cluster is missing"), "{missing}");
        let mut headers = MetadataMap::new();
        write(Route::default(), &mut headers);
        headers.insert(FROM, MetadataValue::from_static("me"));
        assert!(read(&headers).unwrap_err().message().contains("quorumgate-from is malformed"));
    }
}
