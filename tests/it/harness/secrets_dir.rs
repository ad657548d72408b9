//! A temporary directory for certificates and secrets, in which quorumgate subcommands run.

use tempfile::TempDir;

use super::process::quorumgate_command;

pub(crate) struct SecretsDir(TempDir);

impl SecretsDir {
    pub(crate) fn new() -> SecretsDir {
        SecretsDir(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    /// Replaces a file atomically and returns its path.
    pub(crate) fn put(&self, name: &str, text: &str) -> String {
        std::fs::write(self.path("next"), text).unwrap();
        std::fs::rename(self.path("next"), self.path(name)).unwrap();
        self.path(name)
    }

    /// Runs quorumgate with the arguments in `line`, which may start with `NAME=value` variables.
    /// Returns stdout, or stderr and stdout on failure.
    pub(crate) fn run(&self, line: &str) -> Result<String, String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let variables: Vec<_> = words.iter().map_while(|word| word.split_once('=')).collect();
        let mut command = quorumgate_command();
        command.current_dir(self.0.path()).args(&words[variables.len()..]).envs(variables);
        let output = command.output().unwrap();
        let [out, err] =
            [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
        if output.status.success() { Ok(out) } else { Err(err + &out) }
    }

    /// Asserts that the command fails with output that contains `part`.
    #[track_caller]
    pub(crate) fn assert_fails(&self, line: &str, part: &str) {
        let output = self.run(line).expect_err(line);
        assert!(output.contains(part), "{line}: {output}");
    }
}
