//! Shell completion: the script of `quorumgate completion`, run in a real shell.

use crate::harness::installed;
use crate::harness::process::quorumgate_command;
use crate::support::process::program;
use crate::support::tools::run;

/// What is typed, and what the shell offers.
const OFFERS: [(&str, &str); 11] = [
    ("dr", "drill"),
    ("ver", "version"),
    ("help ctl sn", "snapshot"),
    ("run --exp", "--expect-every"),
    ("--web.lis", "--web.listen-address"),
    ("ctl member re", "remove"),
    ("ctl snapshot restore --fo", "--force"),
    ("recover --fo", "--force-new-cluster"),
    ("ctl status --fo", ""),
    ("ctl status -o j", "json"),
    ("drill --fault p", "partition power-cut"),
];

#[test]
#[ignore = "slow"]
fn fish_completes_subcommands_flags_and_values() {
    if !installed("fish") {
        return;
    }
    let script = r#"begin
        $argv[1] completion fish | source
        complete -C "quorumgate $argv[2]"
    end 2>&1 | cut -f 1"#;
    let more = [("completion fi", "fish"), ("run --job drill --roun", "")];
    let program = program();
    for (typed, offered) in OFFERS.into_iter().chain(more) {
        let args = ["--no-config", "-c", script, "--", program.to_str().unwrap(), typed];
        let output = run("fish", &args).unwrap();
        assert_eq!(output.trim_end().replace('\n', " "), offered, "{typed}");
    }
}

#[test]
fn bash_completes_subcommands_flags_and_values() {
    let script = r#"source <("$0" completion bash)
        COMP_WORDS=(quorumgate $1); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _quorumgate quorumgate "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[*]}""#;
    for (typed, offered) in OFFERS {
        let output = run("bash", &["-c", script, program().to_str().unwrap(), typed]).unwrap();
        assert_eq!(output.trim_end(), offered, "{typed}");
    }
}

#[test]
fn bash_completes_a_file_name_that_contains_a_space() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("our ca.crt"), "").unwrap();
    let script = r#"source <("$0" completion bash); cd "$1"
        COMP_WORDS=(quorumgate ctl status --tls.ca-file our); COMP_CWORD=4
        _quorumgate quorumgate our --tls.ca-file 2>/dev/null; echo "${COMPREPLY[0]}""#;
    let program = program();
    let args = ["-c", script, program.to_str().unwrap(), dir.path().to_str().unwrap()];
    assert_eq!(run("bash", &args).unwrap().trim_end(), "our ca.crt");
}

#[test]
fn other_shells_get_a_script_or_an_error() {
    for (shell, code) in [("zsh", 0), ("fish", 0), ("elvish", 0), ("powershell", 0), ("csh", 2)] {
        let output = quorumgate_command().args(["completion", shell]).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert_eq!(
            crate::ctl::stdout_text(&output).contains("force-new-cluster"),
            code == 0,
            "{shell}"
        );
    }
}
