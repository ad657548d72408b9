//! The principals and rules of the manual's recipes. Local keys stand in for the real issuers.

use serde_json::json;

use super::*;
use crate::support::root;

#[test]
fn each_recipe_lets_a_job_push_its_own_groups_and_anyone_read() {
    let page = std::fs::read_to_string(root().join("docs/security/workload-identity.md")).unwrap();
    let pod = json!({"sub": "system:serviceaccount:a:b", "kubernetes.io": {"namespace": "a"}});
    let key = Signer::new("key");
    for (issuer, label, claims) in [
        ("cluster", "namespace", pod),
        ("github", "repository", json!({"repository_owner_id": "1234", "repository": "a"})),
        ("gitlab", "project", json!({"namespace_id": "1234", "project_path": "a"})),
    ] {
        let recipe = page.split("```").find(|it| it.contains(&format!("- name: {issuer}\n")));
        let (_, rules) = recipe.unwrap().split_once("\nprincipals:").unwrap();
        let issuers = format!("issuers: [{{name: {issuer}, audience: quorumgate, {FROM_FILE}}}]");
        let site = site_with(&[&key]);
        let gate = start(&site, &format!("{issuers}\nprincipals:{rules}"));
        let token = key.token(&claims);
        let push = |value| send(&gate, &token, "PUT", &format!("/metrics/job/j/{label}/{value}"));
        assert_eq!(["a", "b"].map(|value| push(value).status), [200, 403], "{issuer}");
        assert!(gate.get("/metrics").contains(&format!("{label}=\"a\"")));
    }
}
