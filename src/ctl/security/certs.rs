//! `ctl certs`: creates a CA in a directory and issues certificates with it.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::json;
use tempfile::NamedTempFile;

use crate::ctl::args::Certs;
use crate::ctl::backup::target::{copy_owner_and_mode, parent_dir, resolve_symlinks};
use crate::ctl::{Answer, DRY_RUN, Failure, table};
use crate::time::clock::{UnixNanos, rfc3339};
use crate::tls::issue::{self, CertificateRole, Issued};

pub(in crate::ctl) fn create(args: &Certs) -> Result<Answer, Failure> {
    let dir = Path::new(&args.dir);
    let holder = &match args.client.first() {
        Some(name) => CertificateRole::Client(name.clone()),
        None if args.server.is_empty() => CertificateRole::Cluster,
        None => CertificateRole::Server(args.server.clone()),
    };
    let dir_error = |err| Failure::File(dir.to_owned(), err);
    let files =
        |name: &str| ["crt", "key"].map(|extension| dir.join(format!("{name}.{extension}")));
    let [ca, ca_key] = files("ca");
    let [cert, key] = match holder {
        CertificateRole::Cluster => files("cluster"),
        CertificateRole::Server(_) => files("server"),
        CertificateRole::Client(name) => files(&format!("client-{name}")),
    };
    // Without the lock, concurrent runs could each create a CA.
    let _lock = if args.dry_run { None } else { Some(lock_dir(dir).map_err(dir_error)?) };
    let existing = [&cert, &key].into_iter().filter(|file| file.exists());
    let replace: Vec<_> = existing.map(|file| file.display().to_string()).collect();
    if let Some(path) = replace.first().filter(|_| !args.force) {
        return Err(Failure::Local(format!("{path} already exists; use --force to renew it")));
    }
    // A dangling symlink may point to a CA on an unmounted volume, so it counts as existing.
    let new_ca = [&ca, &ca_key].iter().all(|file| file.symlink_metadata().is_err());
    if new_ca && !replace.is_empty() {
        return Err(Failure::Local(format!(
            "{} and its key are missing, and a new CA would not be trusted: restore them to \
             renew {}, or use another directory",
            ca.display(),
            cert.display()
        )));
    }
    let issue = || issue::new_certificate(&ca, &ca_key, holder, args.days).map_err(Failure::local);
    let expiry = if args.dry_run {
        // Checks that the existing CA can sign.
        (!new_ca).then(issue).transpose()?;
        None
    } else {
        if new_ca {
            let authority = issue::new_ca().map_err(Failure::local)?;
            write_pair(&authority, &ca, &ca_key).map_err(dir_error)?;
        }
        let issued = issue()?;
        write_pair(&issued, &cert, &key).map_err(dir_error)?;
        Some(rfc3339(UnixNanos(issued.expires_at.saturating_mul(1_000_000_000))))
    };
    Ok(Answer::ok(render_output(args, [&ca, &cert, &key], new_ca, replace, expiry)))
}

/// Creates the directory and locks it, where the file system supports locks.
fn lock_dir(directory: &Path) -> io::Result<fs::File> {
    fs::create_dir_all(directory)?;
    let opened = fs::File::open(directory)?;
    let _unsupported = opened.lock();
    Ok(opened)
}

/// Formats the result: the files, and which of them are replaced. A dry run has no expiry time.
fn render_output(
    args: &Certs,
    files: [&Path; 3],
    new_ca: bool,
    replace: Vec<String>,
    expiry: Option<String>,
) -> String {
    let [ca, cert, key] = files.map(|path| path.display().to_string());
    if args.output.json {
        return table::json(&json!({
            "ca_file": ca,
            "cert_file": cert,
            "key_file": key,
            "valid_until": expiry,
            "dry_run": args.dry_run,
            "plan": { "new_ca": new_ca, "replace": replace },
        }));
    }
    let (label, last) = if args.dry_run {
        ("would replace", format!("\n{DRY_RUN}\n"))
    } else {
        ("replaced", String::new())
    };
    let mut rows = vec![("CA", ca), ("certificate", cert), ("key", key)];
    rows.extend(expiry.map(|expiry| ("valid until", expiry)));
    rows.extend(new_ca.then(|| ("new CA", "yes".to_owned())));
    rows.extend(replace.into_iter().map(|file| (label, file)));
    table::pairs(&rows) + &last
}

/// Writes the certificate and key to temporary files, and renames them only once both are complete.
fn write_pair(issued: &Issued, cert: &Path, key: &Path) -> io::Result<()> {
    let (cert, key) = (&resolve_symlinks(cert)?, &resolve_symlinks(key)?);
    let temp_files = [
        (write_temp(key, &issued.key, 0o600)?, key),
        (write_temp(cert, &issued.cert, 0o644)?, cert),
    ];
    for (file, path) in temp_files {
        file.persist(path)?;
    }
    [cert, key].into_iter().try_for_each(|path| fs::File::open(parent_dir(path))?.sync_all())
}

/// Writes a temporary file with the owner and mode of `replaced`, or with `mode` if that is missing.
fn write_temp(replaced: &Path, text: &str, mode: u32) -> io::Result<NamedTempFile> {
    let mut file = NamedTempFile::new_in(parent_dir(replaced))?;
    match fs::metadata(replaced) {
        Ok(replaced) => copy_owner_and_mode(file.as_file(), &replaced)?,
        Err(_) => file.as_file().set_permissions(Permissions::from_mode(mode))?,
    }
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    Ok(file)
}
