//! Compares pushes with a cached JSON Web Token and with a static token.

use std::time::Duration;

use bytes::Bytes;
use ring::digest::{SHA256, digest};
use serde_json::json;

use crate::REPETITIONS;
use crate::additions::CLIENTS;
use crate::client::{Connection, ReadBytes};
use crate::common::Effort;
use crate::common::payload::{Body, JOB};
use crate::common::table::{Cell, Table};
use crate::process::{Server, start_quorumgate};
use crate::servers::data_dir::DataDir;
use crate::servers::load::{Pusher, Pushes, Turns, Until};
use crate::servers::request::{group_path, put};
use crate::servers::targets::{Bounds, Targets};
use crate::servers::usage::settle;
use crate::support::jwt::{ISSUER, Signer, jwks};

const BOUNDS: Bounds = Bounds { required: 1.1, goal: 1.05 };
const GROUPS: usize = 1000;
const STATIC_TOKEN: &str = "0123456789abcdef0123456789abcdef";

pub(crate) async fn measure(effort: Effort, targets: &mut Targets) -> Table {
    let mut table = Table::new(
        "Pushes from 64 clients, each with its own RS256 token, beside a static token",
        &["JWT CPU us", "static CPU us", "CPU ratio"],
    );
    for body in ["cron", "10x10"] {
        let cpu = run(Body::named(body), effort).await.each_ref().map(Turns::cpu_us);
        targets.add("CPU per push, JWT / static token", body, cpu.each_ref(), Some(BOUNDS));
        let ratio = Cell::Ratio(cpu[0].median() / cpu[1].median());
        table.row(body.to_owned(), cpu.into_iter().map(Cell::Measured).chain([ratio]).collect());
    }
    table
}

async fn run(body: &Body, effort: Effort) -> [Turns; 2] {
    let key = Signer::with_algorithm("k", "RS256");
    // About 1,200 bytes, like a pod's token.
    let sign = |client| key.token(&json!({"job": JOB, "pod": format!("{client:0500}")}));
    let tokens = [(0..CLIENTS).map(sign).collect(), vec![STATIC_TOKEN.to_owned(); CLIENTS]];
    let dirs = ["jwt", "static"].map(DataDir::new);
    let servers = dirs.each_ref().map(|dir| start(dir, &key));
    let pushes = [(); 2].map(|()| Pushes::new(body, GROUPS));
    let load = async |at: usize, until| {
        let mut clients = Vec::new();
        for token in &tokens[at] {
            let connection = Connection::open(servers[at].addr(), ReadBytes::SMALL).await;
            clients
                .push(Client { connection, header: format!("Authorization: Bearer {token}\r\n") });
        }
        pushes[at].run(clients, until).await
    };
    for at in 0..2 {
        load(at, Until::Pushes(GROUPS)).await;
    }
    let pids = servers.each_ref().map(|server| vec![server.pid()]);
    let pause = Duration::from_secs(effort.pick(0, 3));
    settle(&pids.concat(), pause).await;
    // Many short turns, because the difference is small.
    let until = Until::Seconds(effort.pick(0.02, 0.5));
    Turns::take(pids, 4 * REPETITIONS, pause, async |at| load(at, until).await).await
}

fn start(dir: &DataDir, key: &Signer) -> Server {
    let hash = Bytes::copy_from_slice(digest(&SHA256, STATIC_TOKEN.as_bytes()).as_ref());
    let file = json!({
        "issuers": [{"name": "i", "issuer": ISSUER, "audience": "quorumgate", "jwks_file": "keys"}],
        "principals": [
            {"name": "jwt", "jwt": {"issuer": "i", "claims": {"/sub": "tester"}}},
            {"name": "static", "tokens_sha256": [format!("{hash:x}")]},
        ],
        "rules": [
            {"principals": ["jwt"], "verbs": ["push"], "jobs": ["${/job}"]},
            {"principals": ["static"], "verbs": ["push"], "jobs": [JOB]},
        ],
    });
    let path = dir.path().join("auth.yml");
    std::fs::write(&path, file.to_string()).unwrap();
    std::fs::write(dir.path().join("keys"), jwks(&[key])).unwrap();
    start_quorumgate(dir.path(), &[format!("--auth.config.file={}", path.display())])
}

struct Client {
    connection: Connection,
    header: String,
}

impl Pusher for Client {
    async fn try_push(&mut self, group: usize, text: Bytes) -> bool {
        let request = put(&group_path(group), &text);
        let (line, rest) = request.split_at(memchr::memchr(b'\n', &request).unwrap() + 1);
        self.connection.send(&[line, self.header.as_bytes(), rest].concat()).await;
        true
    }
}
