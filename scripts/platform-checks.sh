# shellcheck shell=bash
# The steps of test.sh for macOS and Windows. Sourced by it, never executed.

MACOS=aarch64-apple-darwin
LAB=$ROOT/scripts/platforms/lab.py
cross_builds='' # the id of their process

need_rust_target() { use_rust_target "$1" || skip "Rust has no standard library for $1: rustup target add $1"; }

need_packages() { # COMMAND:PACKAGE...
    local missing
    missing=$(missing_packages "$@" | xargs)
    [[ -z $missing ]] || skip "these packages are missing: $missing"
}

# A type check needs no C libraries, so their build scripts, which need Apple's SDK, are overridden.
check_macos() (
    local aws_lc override overrides=()
    need_rust_target "$MACOS"
    aws_lc=aws_lc_$(cargo pkgid --locked aws-lc-sys | sed 's/.*@//; s/\./_/g')
    for override in "$aws_lc.rustc-cfg=['universal']" "$aws_lc.root=''" "$aws_lc.include=''" \
        "$aws_lc.libcrypto='crypto'" "zstd.root=''"; do
        overrides+=(--config "target.$MACOS.$override")
    done
    cargo clippy --quiet --locked --target "$MACOS" "${overrides[@]}" --package kith --package kith-os -- -D warnings &&
        cargo clippy --quiet --locked --target "$MACOS" --package kith-os --all-targets -- -D warnings
)

# The tests often wait for daemons, so the builds for other systems use that idle processor time. Their output and
# status are not needed, because their own steps run them again.
start_cross_builds() {
    set -m # for a process group that can be stopped as a whole
    chrt --idle 0 "$ROOT/scripts/test.sh" macOS 'Windows build' </dev/null &>/dev/null &
    cross_builds=$!
    set +m
}

await_cross_builds() {
    wait "$cross_builds" || say 'the builds for other systems have failed; their steps follow'
    cross_builds=''
}

stop_cross_builds() { ! alive "$cross_builds" || kill -- "-$cross_builds"; }

need_windows_tools() {
    need_packages "${MINGW_NEEDS[@]}"
    need_rust_target "$WINDOWS"
}

need_wine() {
    need_packages wine:wine
    all_can_be_tested || skip 'Wine runs in its own network namespace, which needs root'
    need_windows_tools
}

# Warnings are errors, so that the build is also the type check.
cargo_for_windows() { # COMMAND ARGUMENT...
    cargo "$1" --quiet --locked --target "$WINDOWS" \
        --config "target.$WINDOWS.rustflags=['-Dwarnings']" \
        --config "target.$WINDOWS.runner=['python3', '''$LAB''', '--timeout=300', 'wine']" "${@:2}"
}

build_windows() (
    need_windows_tools
    cargo_for_windows clippy --package kith-os --all-targets && cargo_for_windows build --package kith
)

test_under_wine() (
    need_wine
    cargo_for_windows test --package kith-os --tests
)

smoke_test_under_wine() (
    local linux=$TARGET_DIR/debug/kith # as the tests have built it
    need_wine
    [[ -x $linux ]] || cargo build --quiet --locked --package kith || return
    cargo_for_windows build --package kith &&
        python3 "$LAB" --timeout=600 smoke --linux "$linux" --windows "$TARGET_DIR/$WINDOWS/debug/kith.exe"
)
