#!/usr/bin/env bash
# Runs the tests; see usage below.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
source "$ROOT/scripts/toolchain.sh"
source "$ROOT/scripts/steps.sh"
source "$ROOT/scripts/platform-checks.sh"
source "$ROOT/scripts/test-needs.sh"
cd "$ROOT"

SYSTEM_STEPS=('system tests' scripts python javascript 'cargo deny' 'cargo fmt' 'cargo clippy' tiers
    'long simulations' page 'replica format' browser 'five nodes')
PLATFORM_STEPS=(macOS 'Windows build' 'Wine unit tests' 'Wine smoke test')
RELEASE_STEPS=('cargo doc' 'macOS program') # in no tier
STEPS=(tests "${SYSTEM_STEPS[@]}" "${PLATFORM_STEPS[@]}" "${RELEASE_STEPS[@]}")

usage() {
    cat <<END
usage: scripts/test.sh               what cargo test runs; needs only Rust and a C compiler
       scripts/test.sh --only PACKAGE [FILTER] [OPTION...]
                                     the same for one package, or for its tests whose names contain FILTER;
                                     options include --list, --nocapture, and --ignored for the system tier
       scripts/test.sh --system      the linters, the tests that need root or other programs, long simulations
                                     and the browser; as root, it installs what they need
       scripts/test.sh --platforms   macOS and Windows; after --system in one command, it takes less time
       scripts/test.sh STEP...       only these steps

steps of the default tier: 'tests'
steps of --system: ${SYSTEM_STEPS[*]@Q}
steps of --platforms: ${PLATFORM_STEPS[*]@Q}
steps before a release: ${RELEASE_STEPS[*]@Q}

packages:
$(package_directories | while read -r name path; do printf '  %-9s %s\n' "$name" "$(realpath --relative-to=. "$path")"; done)
END
}

package_directories() {
    cargo tree --locked --workspace --depth 0 --prefix none | sed -nE 's/^(kith-([a-z]+)|(kith)) [^ ]+ \((.*)\)$/\2\3 \4/p'
}

packages() { package_directories | cut -d' ' -f1; }

test_package() { # PACKAGE [FILTER] [OPTION...]
    local name=${1#kith-} package=kith options=() option listed
    grep -qxF -- "$name" <<<"$(packages)" || die "there is no package '$1', only: $(packages | xargs)"
    [[ $name == kith ]] || package=kith-$name
    for option in "${@:2}"; do [[ $option == @(--|--list) ]] || options+=("$option"); done
    # .cargo/node/Cargo.toml says why node is selected.
    local run=(cargo test --locked --no-fail-fast --package "$package" --package node --tests)
    listed=$("${run[@]}" -- --list "${options[@]}" | sed -n 's/: test$//p')
    [[ -n $listed ]] || die "$package has no test that '${options[*]}' selects"
    [[ " $* " != *' --list '* ]] || { say "$listed" && return; }
    [[ $* == *-ignored* || $listed != "$("${run[@]}" --quiet -- --list --ignored "${options[@]}" | sed -n 's/: test$//p')" ]] ||
        die "all tests that match '${options[*]}' are in the system tier; add --ignored to run them"
    "${run[@]}" --quiet -- "${options[@]}" || die "to run one test again: scripts/test.sh --only $name TEST"
}

# Most tests wait for daemons or the disk half of the time.
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$((2 * $(nproc)))}
# Property tests try the same cases in every run.
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}

need_cargo
for argument in "$@"; do [[ $argument != @(-h|--help) ]] || { usage && exit; }; done
if [[ ${1:-} == --only ]]; then
    (($# >= 2)) || die "--only needs a package: $(packages | xargs)"
    test_package "${@:2}"
    exit
fi
(($#)) || set -- tests
for argument in "$@"; do
    case $argument in
    --quick) selected+=(tests) ;;
    --system) selected+=("${SYSTEM_STEPS[@]}") ;;
    --platforms) selected+=("${PLATFORM_STEPS[@]}") ;;
    --only) die '--only must come first, and cannot be combined with a tier or step' ;;
    --list | --nocapture | --ignored) die "$argument must follow --only PACKAGE" ;;
    -*) die "there is no flag $argument; see --help" ;;
    *)
        is_among "$argument" "${STEPS[@]}" ||
            die "there is no step '$argument'. A package needs --only, and a step with a space needs quotes: ${STEPS[*]@Q}"
        selected+=("$argument")
        ;;
    esac
done
# An incremental build is slower the first time, and so are the simulators that it makes.
export CARGO_INCREMENTAL=0
HOST=$(rustc --print host-tuple)
CARGO_TEST=(cargo test --locked --config .cargo/tiers.toml)

dependencies() (
    # Compiling it takes minutes, which only a complete run is worth.
    use_cargo_deny || { can_install_packages && compile_cargo_deny; } ||
        skip 'cargo-deny is missing: cargo install --locked cargo-deny'
    cargo-deny --locked check licenses sources bans
)

all_can_be_tested() {
    ((EUID == 0)) && unshare --net --mount mount -t tmpfs tmpfs /tmp 2>/dev/null
}

# If everything can be tested, a skipped test is a failure.
rust_tests() { # ARGUMENT...
    if all_can_be_tested; then export KITH_TESTS_COMPLETE=1; fi
    "${CARGO_TEST[@]}" --no-fail-fast "$@"
}

SYSTEM_TESTS=(--lib --test integration -- --ignored)
SIMULATIONS=(--test sim --test '*_sim' -- --include-ignored)

system_tests() {
    all_can_be_tested ||
        left_out='Left out: tests that need root and the right to make networks (unshare) and mounts.'
    rust_tests "${SYSTEM_TESTS[@]}" --quiet
}

long_simulations() { KITH_SIM_PERCENT=${KITH_SIM_PERCENT:-25} rust_tests "${SIMULATIONS[@]}" --quiet; }

# A test is in no tier if it is not compiled, or if it is ignored and no step above runs it.
tiers() {
    local all ignored run missing
    all=$(listed_tests --) && ignored=$(listed_tests -- --ignored) &&
        run=$(listed_tests "${SYSTEM_TESTS[@]}" && listed_tests "${SIMULATIONS[@]}") || return
    missing=$(written_tests | not_in "$all" && say "$ignored" | not_in "$run") || return
    [[ -z $missing ]] || { warn "these tests are in no tier: $missing" && return 1; }
    missing=$(features --package node | not_in "$(features --workspace)") || return
    [[ -z $missing ]] || { warn "--only would build these again; see .cargo/node: $missing" && return 1; }
}

not_in() { sort -u | comm -23 - <(say "$1" | sort -u); } # LINES

listed_tests() { # ARGUMENT... -- ARGUMENT...
    "${CARGO_TEST[@]}" --quiet "$@" --list | sed -n 's/: test$//p' | sed 's/.*:://'
}

# The platform layer is left out, because it has tests for other systems.
written_tests() {
    find src tests -path src/os -prune -o -name '*.rs' -exec awk '
        /^ *#\[([a-z_]+::)?test[](]/ { is_test = 1 }
        is_test && match($0, /fn [a-z0-9_]+/) { print substr($0, RSTART + 3, RLENGTH - 3); is_test = 0 }' {} +
}

features() { # SELECTION...
    cargo tree --locked "$@" --edges normal,build,dev --prefix none --format '{p} {f}' | sed 's/ (\*)$//'
}

# In a function that is a step, only the last command's status counts, so all are chained with &&.
page() (
    cd "$ROOT/web" && page_packages &&
        npm run --silent check && npm test --silent && page_is_built
)

# Checks that the committed page, which is part of the program, matches web/src.
page_is_built() {
    local built
    built=$(mktemp -d)
    npx --no-install vite build --logLevel warn --outDir "$built" --emptyOutDir || return
    diff -r dist "$built" || die 'web/dist is not what web/src makes: run scripts/build.sh --page, and commit it'
    rm -r "$built"
}

# A reader that follows only docs/replica-format.md must recover what the daemons store.
replica_format() (
    mapfile -t packages <scripts/replica_reader/requirements.txt &&
        use_python_packages replica-reader "${packages[@]}" && python3 scripts/replica_reader/check.py
)

browser() (
    cd "$ROOT/web" && npm run --silent test:page && npm run --silent e2e
)

# These steps only compute, so a busy processor cannot change their result.
compiling_steps() {
    step 'cargo clippy' cargo_without_c "$HOST" clippy --all-targets -- -D warnings
    step 'tiers' tiers
    step 'macOS' lint_macos
    step 'Windows build' build_windows
}
simulating_steps() { step 'long simulations' long_simulations; }

for_windows=''
for name in "${selected[@]}"; do
    case $name in
    tests | tiers | 'long simulations') ;;
    'cargo '* | macOS*) selected+=('rustup fmt' 'rustup clippy') ;;
    Win*)
        for_windows=1 selected+=('rustup clippy')
        # Otherwise these steps are skipped if their tools are missing.
        if can_install_packages; then selected+=('what tests need'); fi
        ;;
    *) selected+=('what tests need') ;;
    esac
done
PATH=$PATH:/usr/sbin:/sbin # which only root has by default

step 'what tests need' install_needs "$for_windows"
for component in fmt clippy; do
    cargo "$component" --version >/dev/null 2>&1 || step "rustup $component" \
        rustup component add "${component/fmt/rustfmt}"
done
step 'tests' rust_tests -- --quiet
beside 'system tests' compiling_steps
step 'system tests' system_tests # first, because later it would wait for cargo's lock
step 'scripts' scripts/lint.sh shell
step 'python' scripts/lint.sh python
step 'javascript' scripts/lint.sh javascript
step 'cargo deny' dependencies
step 'cargo fmt' cargo fmt --check
step 'page' page
export KITH_NODE=$TARGET_DIR/debug/kith # as the tests have built it
step 'replica format' replica_format
step 'browser' browser
step 'five nodes' scripts/start.sh --fresh --for 5
await_background
beside 'Wine smoke test' simulating_steps
step 'Wine unit tests' test_under_wine
step 'Wine smoke test' smoke_test_under_wine
await_background
RUSTDOCFLAGS='-D warnings' step 'cargo doc' cargo_without_c "$HOST" doc --no-deps --document-private-items
step 'macOS program' check_macos
summary
