# shellcheck shell=bash
# Provides the tools for cross-compiling and linting. Sourced after lib.sh, never executed.
#
# A tool on the PATH is used as it is. A missing one is installed below target/tools. Each use_* function changes the
# environment of the calling shell, and returns a non-zero status if it cannot provide its tool. They do not rely on
# `set -e`, which is off in a function whose status is tested.
# shellcheck disable=SC2034 # the variables are used by other scripts

TOOLS=$TARGET_DIR/tools
WINDOWS=x86_64-pc-windows-gnu
MINGW=x86_64-w64-mingw32
# command:Debian package
MINGW_NEEDS=("$MINGW-gcc:gcc-mingw-w64-x86-64-win32" nasm:nasm)

has() { command -v "$1" >/dev/null; }

can_install_packages() { ((EUID == 0)) && has apt-get; }

# Prints the Debian packages of those commands that are missing.
missing_packages() { # COMMAND:PACKAGE...
    local need
    for need in "$@"; do has "${need%%:*}" || say "${need##*:}"; done
}

# Installs Python packages in a virtual environment, and puts it on the PATH.
use_python_packages() { # NAME REQUIREMENT...
    local venv=$TOOLS/$1
    shift
    if [[ ! -f $venv/requirements || $(<"$venv/requirements") != "$*" ]]; then
        python3 -m venv --clear "$venv" && "$venv/bin/pip" install --quiet "$@" || return
        say "$*" >"$venv/requirements"
    fi
    PATH=$venv/bin:$PATH
}

# Installs a package from conda-forge in DIR.
conda_install() { # DIR PACKAGE
    has micromamba && micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$1" "$2"
}

# zig is the C compiler and linker for Linux: it links against any version of glibc, or against musl.
use_zig() {
    export ZIG_GLOBAL_CACHE_DIR=$TOOLS/zig-cache CARGO_ZIGBUILD_CACHE_DIR=$TOOLS/zigbuild-cache
    has cargo-zigbuild || use_python_packages zig ziglang==0.15.2 cargo-zigbuild==0.24.1
}

use_cargo_deny() {
    local prefix=$TOOLS/cargo-deny
    has cargo-deny && return
    PATH=$PATH:$prefix/bin
    has cargo-deny || conda_install "$prefix" 'cargo-deny>=0.19'
}

# For the recipe that mirrors a backup to a bucket.
use_object_store() {
    local program
    for program in rclone:rclone weed:seaweedfs; do
        PATH=$PATH:$TOOLS/${program#*:}/bin
        has "${program%:*}" || conda_install "$TOOLS/${program#*:}" "${program#*:}" || return
    done
}

compile_cargo_deny() { cargo install --quiet --locked --debug --root "$TOOLS/cargo-deny" cargo-deny@0.19.0; }

# Debian's package is only unpacked, because installing it would start a server.
use_promtool() {
    local prefix=$TOOLS/prometheus package=promtool
    PATH=$PATH:$prefix/usr/bin
    has promtool && return
    has apt-get && mkdir -p "$prefix" || return
    apt-cache show prometheus &>/dev/null || { can_install_packages && apt-get update -qq; }
    # Before Debian 13, promtool has no package of its own.
    [[ -n $(apt-cache madison "$package") ]] || package=prometheus
    (cd "$prefix" && apt-get download -qq "$package" && dpkg-deb -x ./*.deb . && rm ./*.deb)
}

has_std() { compgen -G "$(rustc --print target-libdir --target "$1")/libstd-*" >/dev/null; }

# Provides Rust's standard library for a target: from the active toolchain, from rustup, or built from source in a
# private copy of the toolchain.
use_rust_target() { # TARGET
    local toolchain
    has_std "$1" && return
    toolchain=$TOOLS/rust-$(rustc --version | cut -d' ' -f2)
    if [[ ! -d $toolchain ]]; then
        has rustup && rustup target add "$1" 2>/dev/null && has_std "$1" && return
        say "rustup cannot add $1; building its standard library from source"
        copy_toolchain "$toolchain" || return
    fi
    PATH=$toolchain/bin:$PATH
    has_std "$1" || build_std "$1" "$toolchain"
}

# Copies the active toolchain to DIR, and adds the source of the standard library.
copy_toolchain() { # DIR
    local sysroot source new=$1.partial
    sysroot=$(rustc --print sysroot)
    source=$sysroot/lib/rustlib/src
    # The sysroot of a distribution's compiler is /usr.
    [[ -f $sysroot/lib/rustlib/components ]] || { warn "$sysroot is not a toolchain from rustup" && return 1; }
    if [[ ! -d $source ]] && ! { has rustup && rustup component add rust-src 2>/dev/null; }; then
        source=$TOOLS/rust-src/lib/rustlib/src
        rm -rf "$TOOLS/rust-src"
        conda_install "$TOOLS/rust-src" "rust-src=${1##*/rust-}" ||
            { warn 'neither rustup nor micromamba can install rust-src' && return 1; }
    fi
    rm -rf "$new" && mkdir -p "$new" && cp -a "$sysroot"/{bin,lib} "$new" || return
    [[ -d $new/lib/rustlib/src ]] || cp -aL "$source" "$new/lib/rustlib" || return
    rm -rf "$TOOLS/rust-src"
    mv "$new" "$1"
}

build_std() ( # TARGET TOOLCHAIN
    local target=$1 source=$2/lib/rustlib/src/rust installed=$2/lib/rustlib/$1 work=$TOOLS/std-$1 command=build part
    local flags=(-Cembed-bitcode=yes "--remap-path-prefix=$source=/rust"
        "--remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}=/cargo")
    # macOS is only type-checked, which needs no machine code.
    [[ $target != *-apple-* ]] || command=check
    rm -rf "$work" && mkdir -p "$work/src" "$work/std/lib" && cd "$work" && : >src/lib.rs || return
    printf '[package]\nname = "empty"\nedition = "2024"\n[workspace]\n' >Cargo.toml
    export RUSTC_BOOTSTRAP=1
    CARGO_ENCODED_RUSTFLAGS=$(encode_flags "${flags[@]}") cargo "$command" --quiet --release --target "$target" \
        --target-dir target -Zbuild-std=std,panic_abort,test || return
    # Cargo promises no layout below this directory.
    find "target/$target" \( -name 'lib*.rlib' -o -name 'lib*.rmeta' \) ! -name 'libempty*' \
        -exec cp -t std/lib {} + || return
    if [[ $target == "$WINDOWS" ]]; then
        for part in rsbegin rsend; do
            rustc "${flags[@]}" --target "$target" --emit obj -o "std/lib/$part.o" \
                "$source/library/rtstartup/$part.rs" || return
        done
    fi
    # Renamed last, so that an interrupted build does not count as installed.
    rm -rf "$installed" && mv std "$installed" && rm -rf "$work"
)

# Joins compiler flags for CARGO_ENCODED_RUSTFLAGS, which allows spaces in paths.
encode_flags() {
    local IFS=$'\x1f'
    say "$*"
}

# Runs a cargo command that links nothing, without the build scripts of the C libraries. They take a minute, and for
# macOS they need Apple's SDK.
cargo_without_c() { # TARGET COMMAND ARGUMENT...
    local aws_lc override overrides=()
    aws_lc=aws_lc_$(cargo pkgid --locked aws-lc-sys | sed 's/.*@//; s/\./_/g') || return
    for override in "$aws_lc.rustc-cfg=['universal', 'aws_lc_has_native_private_seed']" "$aws_lc.root=''" \
        "$aws_lc.include=''" "$aws_lc.libcrypto='crypto'" "zstd.root=''"; do
        overrides+=(--config "target.$1.$override")
    done
    cargo "$2" --quiet --locked "${overrides[@]}" "${@:3}"
}
