#!/bin/sh
# Uploads the snapshots in $BACKUP_DIR that $BUCKET lacks, then deletes all but its newest $BUCKET_KEEP, unless that is 0.
# The last backup of each cluster stays: that cluster may have lost its volumes.
set -eu

# A snapshot gets such a name only after it was verified. One without groups is empty.snapshot, and displaces none.
names='/quorumgate-????-??-??T??-??-??Z.snapshot'
rclone copy "$BACKUP_DIR" "$BUCKET" --include "$names" --include /empty.snapshot --ignore-existing --stats-log-level NOTICE

[ "$BUCKET_KEEP" -gt 0 ] || exit 0

# Prints the cluster id of a stored snapshot: the last 16 bytes of the metadata, whose length is at byte 24.
cluster_of() {
    rclone cat "$BUCKET/$1" --head 65536 >"$header" || return
    length=$(od -An -tu4 -j24 -N4 "$header" 2>/dev/null) || return 0
    od -An -tx1 -j$((length + 12)) -N16 "$header" 2>/dev/null | tr -d ' '
}
header=$(mktemp)
trap 'rm "$header"' EXIT

stored=$(rclone lsf "$BUCKET" --files-only --include "$names")
count=0 seen=
for name in $(echo "$stored" | sort -r); do
    count=$((count + 1))
    cluster=$(cluster_of "$name") || { echo "keeping $name, which cannot be read" && continue; }
    # The new backup stays even if a wrong clock gave others later names.
    if [ "$count" -gt "$BUCKET_KEEP" ] && [ ! -e "$BACKUP_DIR/$name" ]; then
        case $seen in
        *"$cluster"*) rclone deletefile "$BUCKET/$name" ;;
        *) echo "keeping $name, the last backup of cluster $cluster" ;;
        esac
    fi
    seen="$seen $cluster"
done
