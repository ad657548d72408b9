#!/bin/sh
# Downloads $BACKUP_FILE, or else the newest snapshot, from $BUCKET to $BACKUP_DIR.
set -eu

# This runs before every start, and a restart must not depend on the bucket.
if [ -e "$STORAGE_PATH/IDENTITY" ]; then
    echo "$STORAGE_PATH already holds data: nothing to download"
    exit 0
fi

name=$BACKUP_FILE
if [ -z "$name" ]; then
    # empty.snapshot sorts first, so any backup with groups takes precedence.
    stored=$(rclone lsf "$BUCKET" --files-only --include '/quorumgate-????-??-??T??-??-??Z.snapshot' --include /empty.snapshot)
    name=$(echo "$stored" | sort | tail -n 1)
fi
[ -z "$name" ] || rclone copyto "$BUCKET/$name" "$BACKUP_DIR/$name"
if [ ! -f "$BACKUP_DIR/$name" ]; then
    echo "the bucket has no ${name:-backup}: check restore.bucket and restore.file" >&2
    exit 1
fi
echo "downloaded $name"
