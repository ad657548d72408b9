//! `ctl certs`: a folder with a CA and its certificates.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::json;
use tempfile::NamedTempFile;

use super::invocation::{Invocation, Order};
use super::target::{behind_links, folder_of, give_to_readers_of};
use super::{DRY_RUN, Done, table};
use crate::time::clock::{UnixNanos, rfc3339};
use crate::tls::issue::{self, Holder, Issued};

const DAYS: u32 = 730;

pub(super) fn make(asked: &Invocation) -> Result<Done, String> {
    let (folder, Order { holder, days }) = (Path::new(&asked.operand), &asked.order);
    let of_folder = |err: io::Error| format!("{}: {err}", folder.display());
    let files = |name: &str| ["crt", "key"].map(|ending| folder.join(format!("{name}.{ending}")));
    let [ca, ca_key] = files("ca");
    let [cert, key] = match holder {
        Holder::Cluster => files("cluster"),
        Holder::Server(_) => files("server"),
        Holder::Client(name) => files(&format!("client-{name}")),
    };
    // Two at once would make two CAs.
    let _lock = if asked.dry_run { None } else { Some(locked(folder).map_err(of_folder)?) };
    let existing = [&cert, &key].into_iter().filter(|file| file.exists());
    let replace: Vec<_> = existing.map(|file| file.display().to_string()).collect();
    if let Some(there) = replace.first().filter(|_| !asked.force) {
        return Err(format!("{there} is there already; --force renews it"));
    }
    // A link that leads nowhere may be to a CA on a volume that is not mounted.
    let new_ca = [&ca, &ca_key].iter().all(|file| file.symlink_metadata().is_err());
    if new_ca && !replace.is_empty() {
        return Err(format!(
            "{} and its key are missing, and nobody would trust a new CA: bring them back to \
             renew {}, or take another folder",
            ca.display(),
            cert.display()
        ));
    }
    let issue = || issue::certificate(&ca, &ca_key, holder, days.unwrap_or(DAYS));
    let end = if asked.dry_run {
        // Shows whether the existing CA can sign.
        (!new_ca).then(issue).transpose()?;
        None
    } else {
        if new_ca {
            let authority = issue::authority().map_err(|err| err.to_string())?;
            keep(&authority, &ca, &ca_key).map_err(of_folder)?;
        }
        let issued = issue()?;
        keep(&issued, &cert, &key).map_err(of_folder)?;
        Some(rfc3339(UnixNanos(issued.end.saturating_mul(1_000_000_000))))
    };
    Ok(Done::well(described(asked, [&ca, &cert, &key], new_ca, replace, end)))
}

/// Creates the directory and locks it, where the file system supports locks.
fn locked(directory: &Path) -> io::Result<fs::File> {
    fs::create_dir_all(directory)?;
    let opened = fs::File::open(directory)?;
    let _unsupported = opened.lock();
    Ok(opened)
}

/// The files, and which of them are replaced. A dry run has no `end`.
fn described(
    asked: &Invocation,
    files: [&Path; 3],
    new_ca: bool,
    replace: Vec<String>,
    end: Option<String>,
) -> String {
    let [ca, cert, key] = files.map(|path| path.display().to_string());
    if asked.json {
        return table::json(&json!({
            "ca_file": ca,
            "cert_file": cert,
            "key_file": key,
            "valid_until": end,
            "dry_run": asked.dry_run,
            "plan": { "new_ca": new_ca, "replace": replace },
        }));
    }
    let (verb, last) = if asked.dry_run {
        ("would replace", format!("\n{DRY_RUN}\n"))
    } else {
        ("replaced", String::new())
    };
    let mut rows = vec![("CA", ca), ("certificate", cert), ("key", key)];
    rows.extend(end.map(|end| ("valid until", end)));
    rows.extend(new_ca.then(|| ("new CA", "yes".to_owned())));
    rows.extend(replace.into_iter().map(|file| (verb, file)));
    table::pairs(&rows) + &last
}

/// Neither file gets its name before both are written.
fn keep(issued: &Issued, cert: &Path, key: &Path) -> io::Result<()> {
    let (cert, key) = (&behind_links(cert)?, &behind_links(key)?);
    let written =
        [(written(key, &issued.key, 0o600)?, key), (written(cert, &issued.cert, 0o644)?, cert)];
    for (file, path) in written {
        file.persist(path)?;
    }
    [cert, key].into_iter().try_for_each(|path| fs::File::open(folder_of(path))?.sync_all())
}

/// A file for the readers of the one that it is to replace, else with `mode`.
fn written(replaced: &Path, text: &str, mode: u32) -> io::Result<NamedTempFile> {
    let mut file = NamedTempFile::new_in(folder_of(replaced))?;
    match fs::metadata(replaced) {
        Ok(replaced) => give_to_readers_of(file.as_file(), &replaced)?,
        Err(_) => file.as_file().set_permissions(Permissions::from_mode(mode))?,
    }
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    Ok(file)
}
