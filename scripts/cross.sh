# shellcheck shell=bash
# Builds and inspects the portable binaries of a release. Sourced after toolchain.sh, never executed.

# glibc rather than musl where that matters: musl's allocator is slower, and on 32-bit ARM the standard library uses
# 64-bit times only with glibc.
declare -A TRIPLE=(
    [linux-x86_64]=x86_64-unknown-linux-gnu
    [linux-aarch64]=aarch64-unknown-linux-musl
    [linux-armv7]=armv7-unknown-linux-gnueabihf
    [windows-x86_64]=$WINDOWS
)
# The oldest version that Rust supports.
GLIBC=2.17

# Builds target/TRIPLE/dist/kith.
build_portable() ( # TARGET [CARGO_ARGUMENT...]
    local triple=${TRIPLE[$1]} cargo=(cargo-zigbuild rustc) suffix='' link=() missing
    shift
    use_rust_target "$triple" || die "cannot install Rust's standard library for $triple"
    case $triple in
    *-linux-gnu*) suffix=.$GLIBC ;;
    *-linux-musl) link=(-Clink-self-contained=no) ;; # zig provides musl
    esac
    if [[ $triple == "$WINDOWS" ]]; then
        missing=$(missing_packages "${MINGW_NEEDS[@]}" | xargs)
        [[ -z $missing ]] || die "missing: $missing. As root on Debian: apt-get install $missing"
        cargo=(cargo rustc)
        # The main thread gets the 8 MiB of stack that it has on Linux.
        link=("-Clink-arg=$(windows_resources)" '-Clink-arg=-Wl,--no-insert-timestamp,--stack,0x800000')
    else
        use_zig || die 'cannot install zig and cargo-zigbuild, which need Python 3 with venv'
    fi
    # Panic messages name source files. The last prefix that matches is used.
    CARGO_ENCODED_RUSTFLAGS=$(encode_flags "--remap-path-prefix=$ROOT=/kith" \
        "--remap-path-prefix=$TARGET_DIR=/target" "--remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}=/cargo" \
        "--remap-path-prefix=$(rustc --print sysroot)/lib/rustlib/src/rust=/rust") \
        "${cargo[@]}" --locked --profile dist --target "$triple$suffix" --package kith --bin kith "$@" -- "${link[@]}"
)

# Compiles the application manifest, and prints the object's path. Cargo does not track the file, so its name
# contains a hash of its source.
windows_resources() {
    local object
    object=$TOOLS/resources-$(cat dist/windows/* | sha256sum | cut -c1-16).o
    mkdir -p "$TOOLS"
    "$MINGW-windres" --include-dir dist/windows dist/windows/kith.rc "$object" && say "$object"
}

# Fails unless a binary runs on all systems that docs/setup.md lists for its target.
check_portable() { # TARGET BINARY
    local path
    case $1 in
    windows-*) check_windows "$2" ;;
    *) check_linux "$@" ;;
    esac
    for path in "$ROOT" "$TARGET_DIR" "${CARGO_HOME:-$HOME/.cargo}"; do
        ! grep -qaF "$path/" "$2" || die "$2 contains the path $path"
    done
    path=$(rustc --print sysroot)
    ! grep -qaF "$path/" "$2" || warn "$2 contains the path $path, where its standard library was built"
}

check_windows() { # BINARY
    local headers
    headers=$("$MINGW-objdump" --private-headers "$1")
    # MinGW's are libgcc_s_seh-1.dll, libwinpthread-1.dll and so on.
    ! grep 'DLL Name: lib' <<<"$headers" >&2 || die "$1 needs a DLL that Windows does not have"
    grep -qa longPathAware "$1" || die "$1 has no manifest"
}

check_linux() { # TARGET BINARY
    local elf newest alignment
    local -A machine=([linux-x86_64]=X86-64 [linux-aarch64]=AArch64 [linux-armv7]=ARM)
    elf=$(LC_ALL=C readelf --wide --file-header --program-headers --dynamic --dyn-syms --version-info "$2")
    grep -qE "Machine: .* ${machine[$1]}$" <<<"$elf" || die "$2 is not a program for $1"
    if [[ ${TRIPLE[$1]} == *-musl ]]; then
        ! grep -E 'NEEDED|INTERP' <<<"$elf" >&2 || die "$2 is not static"
    else
        ! grep NEEDED <<<"$elf" | grep -vE '\[(lib(c|m|dl|pthread|rt|util)|ld-linux.*)\.so' >&2 ||
            die "$2 needs a library other than glibc"
        newest=$(grep -oE 'GLIBC_[0-9.]+' <<<"$elf" | cut -d_ -f2 | sort -V | tail -n 1)
        at_least "$GLIBC" "$newest" || die "$2 needs glibc $newest, not $GLIBC"
    fi
    if [[ $1 == linux-x86_64 ]]; then
        # If the linker takes anything from zig's runtime library, its slower memcpy replaces that of glibc.
        grep -q 'UND memcpy@' <<<"$elf" || die "$2 does not use the memcpy of glibc"
        return
    fi
    # ARM kernels use pages of up to 64 KiB: 16 KiB on the Raspberry Pi 5, 32 KiB on some NAS models.
    while read -r alignment; do
        ((alignment >= 65536)) || die "$2 is aligned to $((alignment)) bytes, and would not load with larger pages"
    done < <(awk '$1 == "LOAD" { print $NF }' <<<"$elf")
}
