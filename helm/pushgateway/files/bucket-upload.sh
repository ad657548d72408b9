#!/bin/sh
# Uploads the snapshots in $BACKUP_DIR that $BUCKET lacks, then deletes all but its newest $BUCKET_KEEP, unless that is 0.
set -eu

# A snapshot gets such a name only after it was verified. One without groups is empty.snapshot, and displaces none.
names='/quorumgate-????-??-??T??-??-??Z.snapshot'
rclone copy "$BACKUP_DIR" "$BUCKET" --include "$names" --include /empty.snapshot --ignore-existing --stats-log-level NOTICE

[ "$BUCKET_KEEP" -gt 0 ] || exit 0
stored=$(rclone lsf "$BUCKET" --files-only --include "$names")
for name in $(echo "$stored" | sort -r | tail -n "+$((BUCKET_KEEP + 1))"); do
    # The new backup stays even if a wrong clock gave others later names.
    [ -e "$BACKUP_DIR/$name" ] || rclone deletefile "$BUCKET/$name"
done
