# Makes the releases of tests/acceptance/run from one build. Source this file; don't run it.
# shellcheck shell=bash disable=SC2154

# make_first_release DIRECTORY
make_first_release() {
  have minisign || apt_install minisign
  local name
  for name in publisher other; do minisign -G -W -s "$work/$name.key" -p "$work/$name.pub" >/dev/null; done
  package=$(RELEASE_PUBLIC_KEY=$work/publisher.pub "$root/tools/package/deb" "$1")
  version=$(dpkg-deb --field "$package" Version)
  cp "$root/packaging/install.sh" "$1/"
  sign "$1" publisher
}

# sign DIRECTORY KEY
sign() { RELEASE_KEY=$work/$2.key "$root/tools/package/sign" "$1" "$version"; }

# make_release NAME CHANGE: makes another build of the same version in /srv/NAME on machine 1. The function CHANGE gets
# the package's tree, which stays in $work/NAME.
make_release() {
  local tree=$work/$1 directory=$work/machine1/srv/$1
  rm -rf "$tree" "$directory"
  mkdir "$directory"
  dpkg-deb --raw-extract "$package" "$tree"
  sed -i "s/^Version: .*/&+$1/" "$tree/DEBIAN/control"
  "$2" "$tree"
  dpkg-deb --root-owner-group -Zzstd -z1 --build "$tree" "$directory/${package##*/}" >/dev/null
  sign "$directory" publisher
}

# The loader ignores the extra bytes, but they change the checksum.
mark_binary() { echo "${1##*/}" >>"$1/usr/bin/quorumscale"; }

# Only the server fails, so that no check before the restart can refuse the release.
crash_at_startup() {
  install -D "$1/usr/bin/quorumscale" "$1/usr/libexec/quorumscale"
  cat >"$1/usr/bin/quorumscale" <<'PROGRAM'
#!/bin/sh
[ "$1" = serve ] || exec /usr/libexec/quorumscale "$@"
echo 'this build crashes at startup' >&2
exit 101
PROGRAM
}
