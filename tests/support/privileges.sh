# Finds the tests that need root, and checks whether this user can run them. Sourced after lib.sh.
# shellcheck shell=bash disable=SC2154

# has_privilege REASON: succeeds if a test that is ignored for this reason can run here. Root in a container may lack some.
has_privilege() {
  [ "$(id -u)" -eq 0 ] || return 1
  case $1 in
    "needs root") ;;
    "needs root for network namespaces") unshare --net --mount iptables -w -n -L INPUT >/dev/null 2>&1 ;;
    "needs root for a TUN device") [ -e /dev/net/tun ] && has_privilege "needs root for network namespaces" ;;
    "needs root for a loop device") losetup --find >/dev/null 2>&1 && unshare --mount true 2>/dev/null ;;
    *) die "a test is ignored with the unknown reason \"$1\": add it to tests/support/privileges.sh" ;;
  esac
}

# privileged_tests runnable|missing|all: prints the function names of the tests that need root.
privileged_tests() {
  local reason name state
  while IFS='|' read -r reason name; do
    if has_privilege "$reason"; then state=runnable; else state=missing; fi
    if [ "$1" = all ] || [ "$1" = "$state" ]; then echo "$name"; fi
  done < <(
    grep -rh --include='*.rs' -A1 '#\[ignore = "needs root' "$root/src" "$root/tests/e2e" |
      sed -nE '/#\[ignore/{N; s/.*"(.*)".*fn ([a-z0-9_]+).*/\1|\2/p}'
  )
}
