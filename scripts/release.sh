#!/usr/bin/env bash
# Builds the files of a release in target/artifacts.
set -euo pipefail
shopt -s inherit_errexit
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
source "$ROOT/scripts/toolchain.sh"
source "$ROOT/scripts/cross.sh"
source "$ROOT/scripts/pack.sh"

ALL_TARGETS=(linux-x86_64 windows-x86_64 linux-aarch64 linux-armv7)
declare -A DEBIAN_ARCHITECTURE=([linux-x86_64]=amd64 [linux-aarch64]=arm64 [linux-armv7]=armhf)
OUT=$TARGET_DIR/artifacts

usage() {
    cat <<END
usage: scripts/release.sh [--prebuilt DIR] [TARGET...]

Builds an archive for each target, and a Debian package for each Linux target, in target/artifacts.
Adds install.sh and SHA256SUMS. Files of the same version for other targets are kept.

  TARGET          ${ALL_TARGETS[*]} (default: all)
  --prebuilt DIR  package DIR/TARGET/kith or DIR/TARGET/kith.exe instead of building it
END
}

is_selected() { [[ " ${targets[*]} " == *" $1 "* ]]; }

binary_of() { # TARGET
    local name=kith
    [[ $1 != windows-* ]] || name=kith.exe
    if [[ -n $prebuilt ]]; then say "$prebuilt/$1/$name"; else say "$TARGET_DIR/${TRIPLE[$1]}/dist/$name"; fi
}

build_target() { # TARGET
    [[ -n $prebuilt ]] || build_portable "$1"
    [[ -f $(binary_of "$1") ]] || die "$(binary_of "$1") does not exist"
    check_portable "$1" "$(binary_of "$1")"
}

# Prints the path of a kith that runs on this machine.
native_binary() {
    local host
    host=linux-$(uname -m)
    if is_selected "$host"; then
        build_target "$host" >&2
        binary_of "$host"
    else
        cargo build --locked --bin kith
        say "$TARGET_DIR/debug/kith"
    fi
}

pack_target() { # TARGET
    local binary archive=$OUT/kith-$VERSION-$1 architecture=${DEBIAN_ARCHITECTURE[$1]:-} libraries=''
    binary=$(binary_of "$1")
    python3 scripts/licenses.py "${TRIPLE[$1]}" >"$scratch/licenses"
    if [[ $1 == windows-* ]]; then
        pack_archive "$archive.zip" "$binary" "$scratch/licenses"
        return
    fi
    pack_archive "$archive.tar.gz" "$binary" "$scratch/licenses"
    [[ ${TRIPLE[$1]} == *-musl ]] || libraries="libc6 (>= $GLIBC)"
    [[ -n $host_kith ]] || host_kith=$(native_binary)
    pack_debian "$OUT/kith_${DEBIAN_VERSION}_$architecture.deb" "$binary" "$host_kith" "$architecture" "$libraries" \
        "$scratch/licenses"
}

write_checksums() (
    cd "$OUT"
    export LC_ALL=C
    install -m 755 "$ROOT/scripts/install.sh" .
    sha256sum install.sh kith[-_]* >SHA256SUMS
)

prebuilt='' host_kith='' targets=()
while (($#)); do
    case $1 in
    --prebuilt)
        [[ -d ${2:-} ]] || die '--prebuilt needs a directory'
        prebuilt=$(realpath "$2")
        shift
        ;;
    -h | --help) usage && exit ;;
    *)
        [[ " ${ALL_TARGETS[*]} " == *" $1 "* && $1 != *' '* ]] || { usage >&2 && exit 2; }
        targets+=("$1")
        ;;
    esac
    shift
done
((${#targets[@]})) || targets=("${ALL_TARGETS[@]}")

need_cargo
needs=(python3:python3)
[[ ${targets[*]} != *linux-* ]] || needs+=(readelf:binutils dpkg-deb:dpkg)
! is_selected windows-x86_64 || needs+=("${MINGW_NEEDS[@]}" zip:zip)
missing=$(missing_packages "${needs[@]}" | xargs)
[[ -z $missing ]] || die "missing: $missing. As root on Debian: apt-get install $missing"

cd "$ROOT"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$OUT"
find "$OUT" -name 'kith[-_]*' ! -name "kith-$VERSION-[lw]*" ! -name "kith_${DEBIAN_VERSION}_*" -delete
for target in "${targets[@]}"; do
    say "== $target"
    build_target "$target"
    pack_target "$target"
    write_checksums
done
say "== $OUT"
cat "$OUT/SHA256SUMS"
