# Validates the arguments and variables of the benchmark scripts. Source this file after lib.sh; don't run it.
# shellcheck shell=bash

# handle_help ARGUMENT...: for -h or --help, prints the comment at the top of the script and exits.
handle_help() {
  [[ ${1:-} == -h || ${1:-} == --help ]] || return 0
  sed -n '1d; /^#/!q; s/^# \?//p' "$0"
  exit
}

# no_arguments ARGUMENT...
no_arguments() {
  handle_help "$@"
  [ $# -eq 0 ] || die "unexpected argument \"$1\". Options are environment variables: see $0 --help"
}

# check_variable NAME REGEX DESCRIPTION: fails if the variable is set and doesn't match.
check_variable() {
  [[ -z ${!1:-} || ${!1} =~ ^($2)$ ]] || die "$1=${!1}: must be $3"
}

# check_binaries PATH...: ignores empty paths, which stand for the default.
check_binaries() {
  local path
  for path in "$@"; do
    [[ -z $path || (-f $path && -x $path) ]] || die "$path is not an executable file. Specify the path of a quorumscale binary."
  done
}
