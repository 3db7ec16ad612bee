#!/usr/bin/env bash
# Builds the Debian package for this machine, with its own compiler and libraries:
# target/debian/kith_VERSION_ARCH.deb. With --debug, packages a debug build, which is faster.
# scripts/release.sh builds packages for other machines.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$ROOT"
source scripts/pack.sh

profile=dist
case ${1:-} in
'') ;;
--debug) profile=dev ;;
*) die "usage: scripts/package.sh [--debug]" ;;
esac
need_cargo
command -v dpkg-shlibdeps >/dev/null || die "dpkg-shlibdeps is missing: apt-get install dpkg-dev"

cargo build --locked --profile "$profile" --bin kith
program=$TARGET_DIR/${profile/dev/debug}/kith

# dpkg-shlibdeps runs only in a source package.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
install -D /dev/null "$work/debian/control"
libraries=$(cd "$work" && dpkg-shlibdeps -O "$program")

architecture=$(dpkg --print-architecture)
package=$TARGET_DIR/debian/kith_${DEBIAN_VERSION}_$architecture.deb
mkdir -p "${package%/*}"
pack_debian "$package" "$program" "$program" "$architecture" "${libraries#shlibs:Depends=}"
say "$package"
