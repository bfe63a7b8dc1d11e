# Shared by the scripts of this project; sourced, not run.
# shellcheck shell=bash disable=SC2034
set -Eeuo pipefail

# What a script ends with when it has said why.
explained=3

# No script ends without a reason: `set -e` alone would.
explain() {
  # Where `set -e` does not hold, the script goes on; and a script that this one called may have said why.
  [[ $- == *e* ]] || return 0
  [ "$1" -eq "$explained" ] || printf 'error: %s, line %s: "%s" ended with status %s\n' "${0#"$root/"}" "$2" "$3" "$1" >&2
  exit "$explained"
}
trap 'explain "$?" "$LINENO" "$BASH_COMMAND"' ERR

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Where builds are kept: cargo's own setting, else target/.
target_dir=${CARGO_TARGET_DIR:-$root/target}
case $target_dir in /*) ;; *) target_dir=$root/$target_dir ;; esac

# What is worth keeping beyond one clone of the project.
cache_dir=${QUORUMSCALE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/quorumscale}

# The server, wherever it was built.
binary=$root/target/release/quorumscale

# Three replicas on one machine share its processors: the threads that each has for its clients.
threads_each=$((($(nproc) + 2) / 3))

# To standard error, so that a script's output stays what it was asked for.
say() { printf '%s\n' "$*" >&2; }

die() {
  printf 'error: %s\n' "$*" >&2
  exit "$explained"
}

have() { command -v "$1" >/dev/null 2>&1; }

# Exports the commit that "quorumscale version" reports. A change recompiles src/main.rs and relinks the server.
export_commit() {
  [ -e "$root/.git" ] && have git || return 0
  QUORUMSCALE_COMMIT=$(git -C "$root" describe --always --abbrev=40 --exclude='*' --dirty) || QUORUMSCALE_COMMIT=
  QUORUMSCALE_BUILD_TIME=$(git -C "$root" log -1 --format=%cI) || QUORUMSCALE_BUILD_TIME=
  export QUORUMSCALE_COMMIT QUORUMSCALE_BUILD_TIME
}

# attached COMMAND...: nothing of it goes on when this script is ended. Compilers would compete with the next attempt.
attached() {
  local leader status=0
  setsid "$@" &
  leader=$!
  # shellcheck disable=SC2064 # this one
  trap "kill -- -$leader 2>/dev/null; exit $explained" HUP INT TERM
  wait "$leader" || status=$?
  trap - HUP INT TERM
  [ "$status" -eq 0 ] || explain "$status" "${BASH_LINENO[0]}" "$*"
}

# apt_install PACKAGE...: the only thing that ever needs root here.
apt_install() {
  local as_root=()
  if [ "$(id -u)" -ne 0 ]; then
    have sudo || die "not installed: $*. Install them as root (apt-get install $*), then try again."
    as_root=(sudo)
  fi
  have apt-get || die "not installed: $*. These are Debian's names for them; this system has no apt-get."
  say "installing: $*"
  local install=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "$@")
  # The package lists may never have been fetched, or be too old.
  "${install[@]}" >&2 || { "${as_root[@]}" apt-get update -q >&2 && "${install[@]}" >&2; } ||
    die "apt-get could not install: $*"
}

# Installs the console's formatter, linters and accessibility checker in tests/console/node_modules.
install_console_checks() {
  local checks=$root/tests/console
  have npm || apt_install nodejs npm
  ! cmp -s "$checks/package-lock.json" "$checks/node_modules/.installed" || return 0
  say "installing the console's linters"
  npm ci --prefix "$checks" --ignore-scripts --no-audit --no-fund >&2 || die "npm could not install the packages in tests/console"
  cp "$checks/package-lock.json" "$checks/node_modules/.installed"
}

# wait_for_exit PID: until a process that ends has ended. It loses its command line first, and its files, with its lock on
# the database, some time later: the next one could not open it.
wait_for_exit() {
  local stat tries
  for ((tries = 0; tries < 500; tries++)); do
    stat=$(cat "/proc/$1/stat" 2>/dev/null) || return 0
    # A zombie has no files; what has a command line again is another process.
    [[ ${stat##*) } == Z* || -n $({ tr -d '\0' <"/proc/$1/cmdline"; } 2>/dev/null) ]] && return 0
    sleep 0.01
  done
}
