#!/bin/sh
# Installs kith from a release or a copied binary. Needs only a POSIX shell and common tools, such as those of BusyBox,
# and no root.
set -eu

usage() {
    cat <<'END'
usage: sh install.sh [--dir DIR] [--target TARGET] LOCATION

Installs or upgrades kith, after checking that the new binary runs here and accepts your settings.

  LOCATION         a kith binary that you copied from another device,
                   or the directory or URL that has SHA256SUMS and the archives of a release
  --dir DIR        where to install it (default: ~/.local/bin, or /usr/local/bin for root;
                   ~/.cargo/bin if kith is installed only there)
  --target TARGET  which archive: linux-x86_64, linux-aarch64 or linux-armv7 (default: detected)
END
}

say() { printf '%s\n' "$*"; }
warn() { printf 'install.sh: %s\n' "$*" >&2; }
die() {
    warn "$@"
    exit 1
}
usage_error() {
    warn "$@"
    usage >&2
    exit 2
}
has() { command -v "$1" >/dev/null 2>&1; }

# A 64-bit kernel may run a 32-bit system, as on many Raspberry Pis.
is_32_bit() {
    if bits=$(getconf LONG_BIT 2>/dev/null); then
        [ "$bits" = 32 ]
    else
        # The fifth byte of an ELF file is 1 in a 32-bit program.
        [ "$(dd if=/bin/sh bs=1 skip=4 count=1 2>/dev/null)" = "$(printf '\001')" ]
    fi
}

detect_target() {
    system=$(uname -s)
    case $system in
    Linux) ;;
    MINGW* | MSYS* | CYGWIN*) die 'on Windows, unpack the zip archive instead' ;;
    *) die "there is no binary for $system; build kith from source" ;;
    esac
    machine=$(uname -m)
    case $machine in
    x86_64 | amd64)
        ! is_32_bit || die 'there is no binary for 32-bit x86 systems; build kith from source'
        say linux-x86_64
        ;;
    aarch64 | arm64) if is_32_bit; then say linux-armv7; else say linux-aarch64; fi ;;
    armv7l | armv8l) say linux-armv7 ;;
    armv[456]*) die "this processor ($machine) is too old: kith needs ARMv7 or newer" ;;
    *) die "there is no binary for $machine processors; build kith from source" ;;
    esac
}

# Copies a file of the release to the working directory.
fetch() { # NAME
    case $location in
    http://* | https://*)
        if has curl; then
            # An https location must not redirect to plain http.
            curl --fail --silent --show-error --location --proto-redir "=https,${location%%:*}" \
                --connect-timeout 30 --speed-limit 1 --speed-time 60 --output "$work/$1" "$location/$1"
        elif has wget; then
            # Without -T, which crashes some builds of BusyBox.
            wget -q -O "$work/$1" "$location/$1"
        else
            die 'downloading needs curl or wget; or download the files yourself, and pass their directory'
        fi
        ;;
    *) cat -- "$location/$1" >"$work/$1" ;;
    esac || die "cannot get $location/$1; LOCATION must be a kith binary, or the directory or URL of a release's files"
}

sha256() { # < FILE
    if has sha256sum; then
        sha256sum
    elif has shasum; then
        shasum -a 256
    elif has openssl; then
        openssl dgst -sha256 -r
    else
        die 'verifying the archive needs sha256sum, shasum or openssl'
    fi
}

# Sets $archive and $checksum from SHA256SUMS.
select_archive() {
    entries=$(tr -d '\r' <"$work/SHA256SUMS" |
        sed -n "s/^\([0-9a-f]\{64\}\) [ *]\(kith-[0-9][0-9A-Za-z.+-]*-$target\.tar\.gz\)\$/\1 \2/p")
    [ -n "$entries" ] || die "$location/SHA256SUMS lists no archive for $target"
    [ "$(say "$entries" | wc -l)" -eq 1 ] ||
        die "$location/SHA256SUMS lists several archives for $target; keep each release in its own directory"
    checksum=${entries% *}
    archive=${entries#* }
}

take_from_release() {
    [ -n "$target" ] || target=$(detect_target)
    fetch SHA256SUMS
    select_archive
    fetch "$archive"
    actual=$(sha256 <"$work/$archive")
    [ "${actual%% *}" = "$checksum" ] || die "the checksum of $archive is wrong; download it again"
    tar -xzOf "$work/$archive" "${archive%.tar.gz}/kith" >"$work/kith" || die "cannot extract kith from $archive"
    needs='it needs glibc 2.17 or newer; otherwise, build kith from source'
    [ "$target" != linux-aarch64 ] || needs='it needs a 64-bit ARM kernel'
    try_binary "the binary for $target" "$needs"
}

header_field() { od -An -tu"$2" -j"$1" -N"$2" "$work/kith" 2>/dev/null | tr -d ' '; } # OFFSET BYTES

# An ELF file ends with its table of sections. A program that lacks its end may still start, and crash later.
is_complete() {
    size=$(wc -c <"$work/kith")
    [ "$size" -ge 64 ] || return
    case $(header_field 4 1) in
    1) end=$(($(header_field 32 4) + $(header_field 46 2) * $(header_field 48 2))) ;;
    2) end=$(($(header_field 40 4) + $(header_field 58 2) * $(header_field 60 2))) ;;
    *) die "cannot read the header of $location with od" ;;
    esac
    # Some copiers set the length first, and leave zeros. A packed program has no table.
    [ "$size" -ge "$end" ] && { [ "$end" = 0 ] || od -An -tx1 -j$((end - 40)) -N40 "$work/kith" | grep -q '[1-9a-f]'; }
}

take_copy() {
    [ -s "$location" ] || die "$location is empty; copy it again"
    cat -- "$location" >"$work/kith" || die "cannot copy $location to $dir"
    # The shell would run any other file as a script.
    [ "$(dd if="$work/kith" bs=1 skip=1 count=3 2>/dev/null | tr -d '\000')" = ELF ] ||
        die "$location is not a Linux program; pass a kith binary, or the directory of a release"
    is_complete || die "$location is incomplete; copy it again"
    try_binary "$location" "it needs the same processor type ($(uname -m)) and no newer glibc than this device has; \
for other devices, scripts/release.sh builds a release"
    case $version in 'kith '*) ;; *) die "$location is not kith, but another program" ;; esac
}

# Sets $version, and fails if the new binary does not run here.
try_binary() { # NAME ADVICE
    chmod 755 "$work/kith"
    if ! version=$("$work/kith" --version 2>&1 </dev/null); then
        warn "$1 does not run on this machine: ${version:-no output}"
        warn "$2"
        die "if $dir is mounted with noexec, choose another directory with --dir"
    fi
}

# Fails if the new binary rejects settings that the installed one accepts: kith would not start again after a reboot.
try_settings() {
    "$dir/kith" check >/dev/null 2>&1 </dev/null || return 0
    problems=$("$work/kith" check 2>&1 </dev/null) && return
    warn "$problems"
    die "$version rejects your settings, so $dir/kith was not replaced"
}

warn_of_downgrade() {
    installed=$("$dir/kith" --version 2>/dev/null </dev/null) || return 0
    before=$(say "$installed" | cut -d' ' -f2) after=$(say "$version" | cut -d' ' -f2)
    [ "$(printf '%s\n' "$before" "$after" | sort -t. -k1,1n -k2,2n -k3,3n | tail -n 1)" = "$after" ] ||
        warn "this is a downgrade from $before to $after; if kith then cannot read its data, install $before again"
}

main() {
    location='' dir='' target=''
    while [ $# -gt 0 ]; do
        case $1 in
        --dir | --target)
            [ -n "${2:-}" ] || usage_error "$1 needs a value"
            if [ "$1" = --dir ]; then dir=$2; else target=$2; fi
            shift
            ;;
        -h | --help) usage && exit ;;
        -*) usage_error "unknown option $1" ;;
        *)
            [ -z "$location" ] || usage_error 'more than one LOCATION'
            location=$1
            ;;
        esac
        shift
    done
    [ -n "$location" ] || usage_error 'LOCATION is missing'
    location=${location%/}
    location=${location#file://}
    case $target in
    '' | linux-x86_64 | linux-aarch64 | linux-armv7) ;;
    *) usage_error "unknown target $target" ;;
    esac
    if [ -z "$dir" ] && [ "$(id -u)" = 0 ]; then
        dir=/usr/local/bin
    elif [ -z "$dir" ]; then
        [ -n "${HOME:-}" ] || die 'HOME is not set; choose a directory with --dir'
        dir=$HOME/.local/bin
        # The service and the crontab name the old program, and would start it again.
        [ -e "$dir/kith" ] || [ ! -e "$HOME/.cargo/bin/kith" ] || dir=$HOME/.cargo/bin
    fi
    case $dir in /*) ;; *) dir=$PWD/$dir ;; esac
    dir=${dir%/}
    [ ! -d "$dir/kith" ] || die "$dir/kith is a directory; choose another place with --dir"
    case $location in
    http://*) warn 'http is not secure: anyone on the network path can replace the files' ;;
    https://*) ;;
    *) [ -e "${location:-/}" ] || die "$location does not exist" ;;
    esac

    # Beside the destination, so that the final rename is atomic. On a NAS, /tmp is often small or noexec.
    work=''
    trap '[ -z "$work" ] || rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    { mkdir -p "$dir" && work=$(mktemp -d "$dir/.kith-install.XXXXXX"); } ||
        die "cannot write to $dir; choose another directory with --dir"

    if [ -f "$location" ]; then take_copy; else take_from_release; fi
    try_settings
    warn_of_downgrade
    # After a power failure, the name must not point to an empty file.
    sync "$work/kith" 2>/dev/null || sync

    next='kith up, or kith up INVITATION to join your other devices'
    [ ! -e "$dir/kith" ] || next='kith up, which restarts a running daemon with the new binary'
    mv -f "$work/kith" "$dir/kith" || die "cannot replace $dir/kith"
    say "installed $version as $dir/kith"
    case :$PATH: in
    *:"$dir":* | *:"$dir"/:*) ;;
    *) say "$dir is not on your PATH; run this, and add it to your shell's profile: export PATH=\"$dir:\$PATH\"" ;;
    esac
    found=$(command -v kith) || found=$dir/kith
    [ "${found%/kith}" = "$dir" ] || [ "${found%/kith}" = "$dir/" ] ||
        warn "$found comes first on your PATH; to replace it, install again with --dir ${found%/kith}"
    say "next: $next"
}

# Called last, so that a truncated download does nothing.
main "$@"
