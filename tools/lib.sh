# Helpers shared by the project's scripts. Source this file; don't run it.
# shellcheck shell=bash disable=SC2034
set -Eeuo pipefail

# The exit status of a script that has already printed its error.
explained=3

# Reports the command that failed, because `set -e` exits silently.
explain() {
  # Ignore failures while `set -e` is off, and don't repeat an error that a called script already printed.
  [[ $- == *e* ]] || return 0
  [ "$1" -eq "$explained" ] || printf 'error: %s, line %s: "%s" ended with status %s\n' "${0#"$root/"}" "$2" "$3" "$1" >&2
  exit "$explained"
}
trap 'explain "$?" "$LINENO" "$BASH_COMMAND"' ERR

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Cargo's target directory.
target_dir=${CARGO_TARGET_DIR:-$root/target}
case $target_dir in /*) ;; *) target_dir=$root/$target_dir ;; esac

# Downloads and builds that all clones share.
cache_dir=${QUORUMSCALE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/quorumscale}

# tools/build copies the server here, regardless of the target directory.
binary=$root/target/release/quorumscale
# With the test helpers, which the server never calls, "make test" can reuse every crate of the server's build.
test_features=quorumscale-oidc/testing,quorumscale-release/testing

# Worker threads per replica when three replicas share this machine's cores.
threads_each=$((($(nproc) + 2) / 3))

# Prints to standard error, so that standard output contains only the script's result.
say() { printf '%s\n' "$*" >&2; }

die() {
  printf 'error: %s\n' "$*" >&2
  exit "$explained"
}

have() { command -v "$1" >/dev/null 2>&1; }

# Succeeds in a command that tools/isolated started.
is_isolated() { [ "${ISOLATED_NAMESPACE:-}" = "$(readlink /proc/self/ns/net)" ]; }

# wait_until DESCRIPTION COMMAND...: retries a command, with a 30-second timeout.
wait_until() { wait_up_to 30 "$@"; }

# wait_up_to SECONDS DESCRIPTION COMMAND...
wait_up_to() {
  local deadline=$((SECONDS + $1))
  until "${@:3}" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || die "timed out waiting for $2"
    sleep 0.2
  done
}

# Exports the commit that "quorumscale version" reports. A change recompiles src/main.rs and relinks the server.
export_commit() {
  [ -e "$root/.git" ] && have git || return 0
  QUORUMSCALE_COMMIT=$(git -C "$root" describe --always --abbrev=40 --exclude='*' --dirty) || QUORUMSCALE_COMMIT=
  QUORUMSCALE_BUILD_TIME=$(git -C "$root" log -1 --format=%cI) || QUORUMSCALE_BUILD_TIME=
  export QUORUMSCALE_COMMIT QUORUMSCALE_BUILD_TIME
}

# attached COMMAND...: runs a command and kills its process group if this script is terminated. Otherwise, leftover
# compilers would compete with the next build.
attached() {
  local leader status=0
  setsid "$@" &
  leader=$!
  # shellcheck disable=SC2064 # expand $leader now
  trap "kill -- -$leader 2>/dev/null; exit $explained" HUP INT TERM
  wait "$leader" || status=$?
  trap - HUP INT TERM
  [ "$status" -eq 0 ] || explain "$status" "${BASH_LINENO[0]}" "$*"
}

# apt_install PACKAGE...: installs Debian packages, with sudo if necessary.
apt_install() {
  local as_root=()
  if [ "$(id -u)" -ne 0 ]; then
    have sudo || die "not installed: $*. Install them as root (apt-get install $*), then try again."
    as_root=(sudo)
  fi
  have apt-get || die "not installed: $*. These are Debian package names, but this system has no apt-get."
  say "installing: $*"
  local install=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "$@")
  # On failure, update the package lists, which may be missing or stale, and retry.
  "${install[@]}" >&2 || { "${as_root[@]}" apt-get update -q >&2 && "${install[@]}" >&2; } ||
    die "apt-get could not install: $*"
}

# conda_install PREFIX PACKAGE...: replaces PREFIX with these packages from conda-forge.
conda_install() {
  local prefix=$1 installer
  shift
  for installer in micromamba mamba conda; do
    have "$installer" || continue
    say "installing: $*"
    rm -rf "$prefix"
    "$installer" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$@" >&2
    return
  done
  die "not installed: $*. Install micromamba, mamba or conda, then try again."
}

# npm_install DIRECTORY: installs the locked packages in DIRECTORY/node_modules, unless they are up to date.
npm_install() (
  directory=$root/$1
  # CI lints and builds at the same time.
  exec 9<"$directory/package-lock.json"
  flock 9
  ! cmp -s "$directory/package-lock.json" "$directory/node_modules/.installed" || return 0
  say "installing the npm packages of $1"
  npm ci --prefix "$directory" --ignore-scripts --no-audit --no-fund >&2 || die "npm could not install the packages in $1"
  cp "$directory/package-lock.json" "$directory/node_modules/.installed"
)

# Installs the console's formatter, linters and accessibility checker.
install_console_checks() { npm_install tests/console; }

# wait_for_exit PID: waits until a terminating process has released its files. Its command line disappears earlier than
# its database lock, which would keep the next process from starting.
wait_for_exit() {
  local stat tries
  for ((tries = 0; tries < 500; tries++)); do
    stat=$(cat "/proc/$1/stat" 2>/dev/null) || return 0
    # A zombie's files stay open until its last thread has exited. A process with a command line has reused the PID.
    [[ ${stat##*) } == Z* ]] && grep -qsx $'Threads:\t1' "/proc/$1/status" && return 0
    [ -z "$({ tr -d '\0' <"/proc/$1/cmdline"; } 2>/dev/null)" ] || return 0
    sleep 0.01
  done
}
