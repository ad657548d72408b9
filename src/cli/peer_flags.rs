//! The flags of TLS between replicas.

use super::flags::Flag;
use super::value::Slot;

pub(super) const SECRET_FILE: Flag = Flag {
    name: "cluster.secret-file",
    help: "File with a secret that all replicas share, as `ctl secret` makes it: mutual TLS between \
           them without certificates. Secrets on further lines are trusted, too.",
    slot: |s| Slot::Text(&mut s.cluster_tls.secret_file),
};

pub(super) const CERT_FILE: Flag = Flag {
    name: "cluster.tls.cert-file",
    help: "Certificate that this replica shows to the others, as server and as client. It is read \
           again when it changes, as are key, CAs and secret.",
    slot: |s| Slot::Text(&mut s.cluster_tls.cert_file),
};

pub(super) const KEY_FILE: Flag = Flag {
    name: "cluster.tls.key-file",
    help: "Key of --cluster.tls.cert-file.",
    slot: |s| Slot::Text(&mut s.cluster_tls.key_file),
};

pub(super) const CA_FILE: Flag = Flag {
    name: "cluster.tls.ca-file",
    help: "The CAs that issue the certificates of replicas.",
    slot: |s| Slot::Text(&mut s.cluster_tls.ca_file),
};

pub(super) const ALLOWED_NAME: Flag = Flag {
    name: "cluster.tls.allowed-name",
    help: "DNS name that makes a certificate one of this cluster. May be repeated. When empty, the \
           only DNS name of --cluster.tls.cert-file.",
    slot: |s| Slot::Texts(&mut s.cluster_tls.allowed_names),
};

pub(super) const MODE: Flag = Flag {
    name: "cluster.tls.mode",
    help: "The steps from plain to TLS: `accept` answers it, `prefer` also calls by it, `require` \
           refuses all else. When empty, `require` if there is a secret or a certificate.",
    slot: |s| Slot::Text(&mut s.cluster_tls.mode),
};
