//! The files that `ctl snapshot save` replaces or deletes, and the checks that protect backups.

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde_json::{Value, json};

use super::{snapshot, timestamped};
use crate::ctl::args::Save;
use crate::ctl::{Answer, DRY_RUN, table};
use crate::recovery::offline::{self, InspectedSnapshot};

/// The existing files that a new snapshot displaces.
#[derive(Default)]
pub(in crate::ctl) struct Overwrite {
    replace: Option<PathBuf>,
    /// Old backups that `--keep` deletes.
    delete: Vec<PathBuf>,
    /// The backups that `--keep` does not delete, because they are protected.
    spared: Vec<PathBuf>,
}

impl Overwrite {
    /// Plans to save to `target`, which is in `dir` if the operator named one.
    pub(in crate::ctl) fn plan(args: &Save, target: &Path, dir: Option<&Path>) -> io::Result<Self> {
        if !args.force && offline::is_pushgateway_file(target) {
            return Err(not_replaced("it is the persistence file of a Pushgateway"));
        }
        let delete = match dir.zip(args.keep.map(usize::from)) {
            Some((dir, count)) => timestamped::surplus(dir, target, count)?,
            None => Vec::new(),
        };
        Ok(Overwrite {
            replace: target.exists().then(|| target.to_path_buf()),
            delete,
            spared: Vec::new(),
        })
    }

    /// After a cluster has lost its disks and started empty, the old backups are the only copy of its
    /// data. Fails if the `new` snapshot would replace such a backup, and exempts it from `--keep`.
    pub(super) fn protect_backups(&mut self, new: &InspectedSnapshot) -> io::Result<()> {
        let is_protected = |path: &Path| {
            !new.has_client_data
                && offline::inspect(path).is_ok_and(|old| {
                    old.has_client_data && old.summary.cluster != new.summary.cluster
                })
        };
        if self.replace.as_deref().is_some_and(is_protected) {
            return Err(not_replaced(
                "it holds groups of another cluster, and the new snapshot is empty",
            ));
        }
        self.spared.extend(self.delete.extract_if(.., |path| is_protected(path)));
        Ok(())
    }

    /// Exempts the last backup of each cluster from `--keep`, except for the cluster of the file `current`.
    pub(super) fn spare_other_clusters(&mut self, current: &Path) -> io::Result<()> {
        let Some(dir) = self.delete.first().and_then(|path| path.parent()) else { return Ok(()) };
        let last = timestamped::last_of_other_clusters(dir, current)?;
        self.spared.extend(self.delete.extract_if(.., |path| last.contains(path)));
        Ok(())
    }

    pub(super) fn delete_old(&self) -> io::Result<()> {
        self.delete.iter().try_for_each(fs::remove_file)
    }

    /// The result of `--dry-run`.
    pub(in crate::ctl) fn dry_run(&self, args: &Save, target: &Path) -> Answer {
        let file = target.display().to_string();
        if args.output.json {
            return Answer::ok(self.json(json!({ "dry_run": true, "file": file })));
        }
        let lines = self.lines("would replace", "would delete");
        Answer::ok(format!("would write {file}\n{lines}{DRY_RUN}\n"))
    }

    /// The result of a real run.
    pub(in crate::ctl) fn done(
        &self,
        args: &Save,
        target: &Path,
        new: &InspectedSnapshot,
    ) -> Answer {
        let out = if args.output.json {
            self.json(snapshot::file_document(target, new))
        } else {
            let lines = self.lines("replaced", "deleted");
            let gap = if lines.is_empty() { "" } else { "\n" };
            format!("{}{gap}{lines}", snapshot::file_table(target, new))
        };
        if self.spared.is_empty() {
            return Answer::ok(out);
        }
        let names: Vec<_> = self.spared.iter().map(|path| path.display().to_string()).collect();
        let why = format!(
            "--keep did not delete the backups of another cluster ({}); --force deletes them",
            names.join(", ")
        );
        Answer::with_notice(out, 0, &why)
    }

    /// A line for each displaced file, which starts with the verb `replace` or `delete`.
    fn lines(&self, replace: &str, delete: &str) -> String {
        let replaced = self.replace.iter().map(|path| (replace, path));
        let all = replaced.chain(self.delete.iter().map(|path| (delete, path)));
        all.map(|(verb, path)| format!("{verb} {}\n", path.display())).collect::<Vec<_>>().concat()
    }

    /// Formats `document` with the displaced files added as `plan`.
    fn json(&self, document: Value) -> String {
        let delete: Vec<_> = self.delete.iter().map(|path| path.display().to_string()).collect();
        let plan = json!({ "replace": self.replace.is_some(), "delete": delete });
        table::json(&table::with_fields(document, [("plan", plan)]))
    }
}

fn not_replaced(why: &str) -> io::Error {
    io::Error::other(format!(
        "not replaced: {why}; to load the file use `ctl snapshot restore`, to replace it use --force"
    ))
}
