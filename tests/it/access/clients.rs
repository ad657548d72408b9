//! Real clients over TLS and with passwords.

use std::process::Command;

use crate::harness::dependency;
use crate::harness::prometheus::Prometheus;
use crate::harness::web_config::{PASSWORD, TLS, WebConfigDir, users};
use crate::support::root;

#[test]
#[ignore = "slow"]
fn curl_and_python_push_and_prometheus_scrapes() {
    let Some(python) = dependency("python/bin/python") else { return };
    let site = WebConfigDir::new(&format!("{TLS}{}", users(&["a"])));
    site.write("body", "by_curl 7\n");
    let servers = site.start_both();
    for server in &servers {
        for (password, status) in [("wrong", 401), (PASSWORD, 200)] {
            let args = format!("-u a:{password} --data-binary @body");
            assert_eq!(site.curl(server, &args, "/metrics/job/curl").0, status);
            let output = Command::new(&python)
                .arg(root().join("tests/it/clients.py"))
                .args([&format!("https://{}", server.addr()), "with_password"])
                .envs([
                    ("SSL_CERT_FILE", &*site.path("ca.crt")),
                    ("PASSWORD", password),
                    ("no_proxy", "*"),
                ])
                .output()
                .unwrap();
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert!(
                if status == 200 { output.status.success() } else { stderr.contains("401") },
                "{stderr}"
            );
        }
    }
    let keys = format!(
        "scheme: https, tls_config: {{ca_file: {:?}}}, basic_auth: {{username: a, password: {PASSWORD}}},",
        site.path("ca.crt")
    );
    let gate = servers.last().unwrap().addr();
    let Some(prometheus) = Prometheus::start_with(gate, &keys, 1, &[]) else { return };
    assert_eq!(prometheus.value("by_curl{job='curl'}"), "7");
    assert_eq!(prometheus.value("job_last_success_unixtime{job='batch'}"), "4");
}
