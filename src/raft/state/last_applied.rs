//! The applied log position, and its encoding in the state database and in snapshots.

use std::io;

use bytes::Bytes;
use prost::Message;

use crate::pb::v1;
use crate::raft::types::{LogId, StoredMembership, convert};

/// The last applied log entry, and the membership at that entry.
#[derive(Debug, Clone, Default)]
pub(crate) struct LastApplied {
    pub(crate) log_id: Option<LogId>,
    pub(crate) membership: StoredMembership,
}

impl LastApplied {
    /// A snapshot file has the id of its `cluster`, and the state database has none.
    pub(crate) fn encode(&self, cluster: &[u8]) -> Bytes {
        let pb = v1::LastApplied {
            log_id: self.log_id.as_ref().map(convert::log_id_to_pb),
            membership: Some(v1::StoredMembership {
                log_id: self.membership.log_id().as_ref().map(convert::log_id_to_pb),
                membership: Some(convert::membership_to_pb(self.membership.membership())),
            }),
            cluster_id: Bytes::copy_from_slice(cluster),
        };
        pb.encode_to_vec().into()
    }

    /// The cluster id that [`LastApplied::encode`] stored.
    pub(crate) fn decode_cluster(bytes: &[u8]) -> Option<[u8; 16]> {
        v1::LastApplied::decode(bytes).ok()?.cluster_id.as_ref().try_into().ok()
    }

    pub(crate) fn decode(bytes: &[u8]) -> io::Result<LastApplied> {
        let pb = v1::LastApplied::decode(bytes)
            .map_err(|err| io::Error::new(io::ErrorKind::InvalidData, err))?;
        let stored = pb.membership.unwrap_or_default();
        let members = convert::membership_from_pb(stored.membership.unwrap_or_default())?;
        let since = stored.log_id.as_ref().map(convert::log_id_from_pb);
        Ok(LastApplied {
            log_id: pb.log_id.as_ref().map(convert::log_id_from_pb),
            membership: StoredMembership::new(since, members),
        })
    }

    pub(crate) fn index(&self) -> Option<u64> {
        self.log_id.map(|id| id.index)
    }

    /// The index and term of the last applied entry, or zeros.
    pub(crate) fn index_and_term(&self) -> (u64, u64) {
        self.log_id.map_or((0, 0), |id| (id.index, id.leader_id.term))
    }
}
