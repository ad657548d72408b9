//! Encodes a [`ProposeReply`] for the unary call: as a message and a header.

use tonic::Response;

use crate::pb::v1::{ProposeReply, ProposeResponse};

const REPEATS: &str = "quorumgate-repeats";

pub(super) fn write(ProposeReply { results, repeats }: ProposeReply) -> Response<ProposeResponse> {
    let mut response = Response::new(ProposeResponse { results });
    if !repeats.is_empty() {
        let list = repeats.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
        response
            .metadata_mut()
            .insert(REPEATS, list.parse().expect("digits are valid in a header"));
    }
    response
}

pub(super) fn read(response: Response<ProposeResponse>) -> Response<ProposeReply> {
    let list = response.metadata().get(REPEATS).and_then(|list| list.to_str().ok());
    let repeats = list.unwrap_or_default().split(',').filter_map(|at| at.parse().ok()).collect();
    response.map(|ProposeResponse { results }| ProposeReply { results, repeats })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pb::v1::Proposed;

    #[test]
    fn round_trip() {
        for repeats in [vec![], vec![0], vec![1, 11]] {
            let reply = ProposeReply { results: vec![Proposed::default(); 12], repeats };
            assert_eq!(read(write(reply.clone())).into_inner(), reply);
        }
    }
}
