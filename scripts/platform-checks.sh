# shellcheck shell=bash
# The steps of test.sh for macOS and Windows. Sourced by it, never executed.

MACOS=aarch64-apple-darwin
LAB=$ROOT/scripts/platforms/lab.py

need_rust_target() { use_rust_target "$1" || skip "Rust has no standard library for $1: rustup target add $1"; }

need_packages() { # COMMAND:PACKAGE...
    local missing
    missing=$(missing_packages "$@" | xargs)
    [[ -z $missing ]] || skip "these packages are missing: $missing"
}

cargo_for_macos() ( # COMMAND ARGUMENT...
    need_rust_target "$MACOS"
    cargo_without_c "$MACOS" "$1" --target "$MACOS" --config "target.$MACOS.rustflags=['-Dwarnings']" "${@:2}"
)

# Only kith-os has code of its own for macOS.
lint_macos() { cargo_for_macos clippy --package kith-os --all-targets; }

check_macos() { cargo_for_macos clippy --package kith; }

need_windows_tools() {
    need_packages "${MINGW_NEEDS[@]}"
    need_rust_target "$WINDOWS"
}

need_wine() {
    need_packages wine:wine
    all_can_be_tested || skip 'Wine runs in its own network namespace, which needs root'
    need_windows_tools
}

cargo_for_windows() { # COMMAND ARGUMENT...
    cargo "$1" --quiet --locked --target "$WINDOWS" \
        --config "target.$WINDOWS.rustflags=['-Dwarnings']" \
        --config "target.$WINDOWS.runner=['python3', '''$LAB''', '--timeout=300', 'wine']" "${@:2}"
}

check_windows() (
    need_windows_tools
    local flags=(--target "$WINDOWS" --config "target.$WINDOWS.rustflags=['-Dwarnings']")
    cargo_without_c "$WINDOWS" clippy "${flags[@]}" --package kith-os --all-targets &&
        cargo_without_c "$WINDOWS" check "${flags[@]}" --package kith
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
