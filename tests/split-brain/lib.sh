# shellcheck shell=bash
# Shared by the scenarios in this directory. Each runs real processes and exits 0 if there was no split brain.
# Any failed command fails the scenario. QUORUMGATE is the binary.
set -Eeuo pipefail
Q=${QUORUMGATE:-target/release/quorumgate}
P=$("$(dirname "${BASH_SOURCE[0]}")/../support/ports" 20) # ten web ports, then ten peer ports
D=$(mktemp -d -t split-brain.XXXXXX)
TIMEOUT=60 # seconds to wait for a condition
peer() { echo "127.0.0.1:$((P + 10 + $1))"; }
url() { echo "http://127.0.0.1:$((P + $1))"; }
JOIN=$(peer 1),$(peer 2),$(peer 3)
declare -A PID=()
acknowledged=()

fail() { echo "FAILED: $*" >&2; exit 1; }
clean_up() {
  local status=$? pid
  { for pid in "${PID[@]}"; do kill -9 "$pid" || true; done; wait; } 2> /dev/null
  [ "$status" = 0 ] || find "$D" -maxdepth 1 -name '*.log' -exec tail -v -n 10 {} + >&2
  rm -r "$D"
}
trap 'fail "line $LINENO failed: $BASH_COMMAND"' ERR
trap clean_up EXIT

single() { # N: runs standalone, without cluster flags
  "$Q" --storage.path="$D/$1" --web.listen-address=127.0.0.1:$((P + $1)) --cluster.name=gate-"$1" >> "$D/$1.log" 2>&1 &
  PID[$1]=$!
}
peers() { local n all=; for n in "$@"; do all+=",$(peer "$n")"; done; echo "${all#,}"; }
member() { # N [FLAG...]: NAME, AT (the number of its peer port), JOIN and EXPECT override the defaults
  local n=$1; shift
  "$Q" --storage.path="$D/$n" --web.listen-address=127.0.0.1:$((P + n)) --cluster.name="${NAME:-gate-$n}" \
    --web.enable-admin-api --cluster.listen-address="$(peer "${AT:-$n}")" --cluster.join="$JOIN" --cluster.bootstrap-expect="${EXPECT:-3}" \
    --cluster.shutdown-delay=0s "$@" >> "$D/$n.log" 2>&1 &
  PID[$n]=$!
}
recover() { "$Q" recover --force-new-cluster --storage.path "$D/$1" > /dev/null; }
ctl() { "$Q" ctl "${@:2}" --endpoint "$(url "$1")"; } # N SUBCOMMAND...
save() { ctl "$1" snapshot save "$D/backup" > /dev/null; }
restore() { # N [FLAG...]
  "$Q" ctl snapshot restore "$D/backup" --storage.path "$D/$1" --cluster.name "${NAME:-gate-$1}" "${@:2}" > /dev/null
}

stop_with() { # SIGNAL EXPECTED_STATUS N...
  local n status signal=$1 expected=$2; shift 2
  all_running
  for n in "$@"; do kill "-$signal" "${PID[$n]}"; done
  for n in "$@"; do
    status=0
    wait "${PID[$n]}" 2> /dev/null || status=$?
    unset "PID[$n]"
    [ "$status" = "$expected" ] || fail "gate-$n exited with status $status after SIG$signal"
  done
}
stop() { stop_with TERM 0 "$@"; }
crash() { stop_with KILL 137 "$@"; }
# Stops these replicas and kills the rest. Any quorum can acknowledge a push, so wait until these have the last one.
lose_all_but() { # N...
  local n
  for n in "$@"; do shows "$n" "${acknowledged[-1]}"; done
  stop "$@"
  crash "${!PID[@]}"
}

has_exited() { ! kill -0 "${PID[$1]}" 2> /dev/null; }
all_running() { # every replica that was started and not stopped
  local n
  for n in "${!PID[@]}"; do if has_exited "$n"; then fail "gate-$n has exited"; fi; done
}
# The status of /-/ready, or 000 without a response.
ready() { curl -s -m 2 -o /dev/null -w '%{http_code}' "$(url "$1")/-/ready" || true; }
why() { curl -sS -m 12 "$(url "$1")/-/ready"; }
scrape() { curl -fsS -m 12 "$(url "$1")/metrics"; }
is_ready() { [ "$(ready "$1")" = 200 ]; }
reports() { grep -q -- "$2" <<< "$(why "$1")"; } # N PATTERN
shows() { grep -q "^m{.*job=\"$2\"" <<< "$(scrape "$1")"; } # N JOB
lacks() { # N JOB
  local shown
  shown=$(scrape "$1") || fail "cannot scrape gate-$1"
  if grep -q "^m{.*job=\"$2\"" <<< "$shown"; then fail "gate-$1 shows $2"; fi
}
self_metric() { curl -fsS -m 12 "$(url "$1")/-/metrics" | awk -v name="$2" 'index($1, name) == 1 { print $2 }'; } # N PREFIX
sees_foreign_replica() { [ "$(self_metric "$1" 'quorumgate_trouble{reason="foreign_replica"')" = 1 ]; }
responds() { # PATTERN N...: whether the status of /-/ready matches at any of them
  local n pattern=$1; shift
  all_running
  for n in "$@"; do if [[ $(ready "$n") =~ $pattern ]]; then return 0; fi; done
  return 1
}

eventually() { # DESCRIPTION COMMAND...
  local what=$1 deadline=$((SECONDS + TIMEOUT)); shift
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || fail "timed out waiting for $what"
    sleep 0.1
  done
}
until_ready() { local n; for n in "$@"; do eventually "gate-$n to be ready" responds 200 "$n"; done; }
until_waiting() { local n; for n in "$@"; do eventually "gate-$n to wait" responds 503 "$n"; done; }
until_responding() { local n; for n in "$@"; do eventually "gate-$n to respond" responds '200|503' "$n"; done; }
until_any_ready() { eventually "one of $* to be ready" responds 200 "$@"; }
until_reports() { until_responding "$1"; eventually "gate-$1 to report: $2" reports "$@"; } # N PATTERN
until_foreign_replica_seen() { # N...: in its metric and in its log
  local n
  for n in "$@"; do
    until_responding "$n"
    eventually "gate-$n to report a foreign replica" sees_foreign_replica "$n"
    eventually "gate-$n to log a foreign replica" grep -q 'belongs to another cluster' "$D/$n.log"
  done
}
has_member_at() { grep -q "\"$(peer "$2")\"" <<< "$(curl -fsS -m 12 "$(url "$1")/api/v1/cluster")"; } # N PEER
until_moved() { # N PEER...: its membership has these addresses
  local at n=$1; shift
  for at in "$@"; do eventually "gate-$n to have a member at $(peer "$at")" has_member_at "$n" "$at"; done
}
until_refused() { # N: the replica refuses to start
  local status=0
  eventually "gate-$1 to exit" has_exited "$1"
  wait "${PID[$1]}" || status=$?
  unset "PID[$1]"
  [ "$status" = 1 ] || fail "gate-$1 exited with status $status, not 1"
}

try_push() { # N JOB: may be rejected; remembers the job if the push was acknowledged
  local code
  code=$(curl -s -m 12 -o /dev/null -w '%{http_code}' --data-binary $'m 1\n' "$(url "$1")/metrics/job/$2" || true)
  echo "push $2 at gate-$1: $code"
  if [ "$code" = 200 ]; then acknowledged+=("$2"); fi
}
push() { # N JOB: must be acknowledged
  local before=${#acknowledged[@]}
  try_push "$@"
  [ "${#acknowledged[@]}" != "$before" ] || fail "gate-$1 did not acknowledge $2"
}
transfer_leadership() { curl -fsS -m 12 -o /dev/null -X PUT "$(url 1)/api/v1/admin/leader/transfer?member=gate-$1"; }

# Waits until the same replicas have been ready for six seconds.
until_settled() { # N...
  local n _ now last='' same=0
  for _ in $(seq "$TIMEOUT"); do
    until_responding "$@"
    now=$(for n in "$@"; do ready "$n"; done)
    if [ "$now" = "$last" ]; then same=$((same + 1)); else same=0; fi
    if [ "$same" = 6 ]; then return; fi
    last=$now
    sleep 1
  done
  fail "the readiness of $* keeps changing"
}

# Every replica is running, and every ready one shows all acknowledged pushes. With `serving`, at least one
# accepts a push and is ready.
no_split_brain() { # serving|waiting N...
  local n job shown checked=0 before expect=$1; shift
  before=${#acknowledged[@]}
  until_settled "$@"
  for n in "$@"; do try_push "$n" "last-$n"; done
  if [ "$expect" = serving ] && [ "${#acknowledged[@]}" = "$before" ]; then fail "no replica accepts a push"; fi
  sleep 1
  for n in "$@"; do
    until_responding "$n"
    if ! is_ready "$n"; then echo "gate-$n waits: $(why "$n" | tr '\n' ' ' | cut -c1-600)"; continue; fi
    shown=$(scrape "$n")
    checked=$((checked + 1))
    for job in "${acknowledged[@]}"; do
      grep -q "^m{.*job=\"$job\"" <<< "$shown" || fail "gate-$n is ready and does not show $job, which was acknowledged"
    done
  done
  if [ "$expect" = serving ] && [ "$checked" = 0 ]; then fail "no replica is ready"; fi
}
