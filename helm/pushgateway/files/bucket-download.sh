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

# Prints the cluster id of a stored snapshot: the last 16 bytes of the metadata, whose length is at byte 24.
cluster_of() {
    rclone cat "$BUCKET/$1" --head 65536 >"$header" || return
    length=$(od -An -tu4 -j24 -N4 "$header" 2>/dev/null) || return 0
    od -An -tx1 -j$((length + 12)) -N16 "$header" 2>/dev/null | tr -d ' '
}
header=$(mktemp)
trap 'rm "$header"' EXIT

# After a reinstallation, the newest backup may be nearly empty. The limit bounds the delay of a restore.
seen=
for other in $(echo "${stored:-}" | grep '^quorumgate-' | sort -r | head -n 200); do
    cluster=$(cluster_of "$other") || break
    case $seen in
    '' | *"$cluster"*) ;;
    *) echo "$other is the last backup of another cluster; restore.file selects it" ;;
    esac
    seen="$seen $cluster"
done
