#!/usr/bin/env bash
# Runs the tests; see usage below.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
source "$ROOT/scripts/toolchain.sh"
source "$ROOT/scripts/steps.sh"
source "$ROOT/scripts/tiers.sh"
source "$ROOT/scripts/platform-checks.sh"
source "$ROOT/scripts/test-needs.sh"
cd "$ROOT"

FULL_STEPS=('slow tests' 'long simulations')
SYSTEM_STEPS=('system tests' scripts python javascript 'cargo deny' 'cargo fmt' 'cargo clippy' tiers
    page alerts 'replica format' browser 'five nodes')
PLATFORM_STEPS=(macOS Windows)
RELEASE_STEPS=('cargo doc' 'macOS program' 'Wine unit tests' 'Wine smoke test') # in no tier
STEPS=(tests "${FULL_STEPS[@]}" "${SYSTEM_STEPS[@]}" "${PLATFORM_STEPS[@]}" "${RELEASE_STEPS[@]}")

usage() {
    cat <<END
usage: scripts/test.sh               the quick tests, as cargo test; needs only Rust and a C compiler
       scripts/test.sh --only PACKAGE [FILTER] [OPTION...]
                                     the same for one package, or for its tests whose names contain FILTER;
                                     options include --list, --nocapture, and --ignored for the other tiers
       scripts/test.sh --full        the slow tests, and long simulations
       scripts/test.sh --system      the tests that need root or other programs, the linters and the browser;
                                     as root, it installs what they need
       scripts/test.sh --platforms   type checks for macOS and Windows
       scripts/test.sh STEP...       only these steps

Several tiers in one command take less time. --quick names the default tier.

steps of the default tier: 'tests'
steps of --full: ${FULL_STEPS[*]@Q}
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
        die "all tests that match '${options[*]}' are in a heavier tier; add --ignored to run them"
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
    CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-1} test_package "${@:2}"
    exit
fi
(($#)) || set -- tests
for argument in "$@"; do
    case $argument in
    --quick) selected+=(tests) ;;
    --full) selected+=("${FULL_STEPS[@]}") ;;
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
HOST=$(rustc --print host-tuple)

dependencies() (
    # Compiling it takes minutes, which only a complete run is worth.
    use_cargo_deny || { can_install_packages && compile_cargo_deny; } ||
        skip 'cargo-deny is missing: cargo install --locked cargo-deny'
    cargo-deny --locked check licenses sources bans
)

alerts() (
    use_promtool || skip 'promtool is missing: install Prometheus'
    promtool test rules tests/dist/alerts.yml
)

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

# A reader that follows only docs/internals/replica-format.md must recover what the daemons store.
replica_format() (
    mapfile -t packages <scripts/replica_reader/requirements.txt &&
        use_python_packages replica-reader "${packages[@]}" && python3 scripts/replica_reader/check.py
)

browser() (
    cd "$ROOT/web" && npm run --silent test:page && npm run --silent e2e
)

# These steps only compute, so a busy processor cannot change their result.
building_steps() { step 'optimised build' build_optimised; }
computing_steps() {
    step 'cargo clippy' in_lint_directory cargo_without_c "$HOST" clippy --all-targets -- -D warnings
    step 'macOS' in_lint_directory lint_macos
    step 'Windows' in_lint_directory check_windows
    step 'long simulations' long_simulations
}

# Cargo locks its directory while it builds, and the tests in the foreground must not wait for that.
in_lint_directory() { CARGO_TARGET_DIR=$TARGET_DIR/lint "$@"; }

for_windows='' for_wine=''
for name in "${selected[@]}"; do
    case $name in
    tests | tiers) ;;
    'slow tests' | 'long simulations') selected+=('optimised build') ;;
    'system tests') selected+=('what tests need' 'optimised build') ;;
    'cargo '* | macOS*) selected+=('rustup fmt' 'rustup clippy') ;;
    Win*)
        [[ $name == Windows ]] || for_wine=1
        for_windows=1 selected+=('rustup clippy')
        # Otherwise these steps are skipped if their tools are missing.
        if can_install_packages; then selected+=('what tests need'); fi
        ;;
    *) selected+=('what tests need') ;;
    esac
done
PATH=$PATH:/usr/sbin:/sbin # which only root has by default

for component in fmt clippy; do
    cargo "$component" --version >/dev/null 2>&1 || step "rustup $component" \
        rustup component add "${component/fmt/rustfmt}"
done
# The default tier and the build may need some of the packages.
if is_selected tests || ! has cc; then step 'what tests need' install_needs "$for_windows" "$for_wine"; fi
step 'tests' quick_tests
step 'tiers' tiers
beside 'what tests need' building_steps
step 'what tests need' install_needs "$for_windows" "$for_wine"
step 'scripts' scripts/lint.sh shell
step 'python' scripts/lint.sh python
step 'javascript' scripts/lint.sh javascript
step 'cargo deny' dependencies
step 'cargo fmt' cargo fmt --check
step 'page' page
step 'alerts' alerts
await_background
# If everything can be tested, a skipped test is a failure.
if is_selected 'system tests' && all_can_be_tested; then export KITH_TESTS_COMPLETE=1; fi
if is_selected 'slow tests'; then beside 'slow tests' computing_steps; else beside 'system tests' computing_steps; fi
step 'slow tests' slow_tests
step 'system tests' system_tests
export KITH_NODE=$TARGET_DIR/debug/kith # as the tests have built it
step 'replica format' replica_format
step 'browser' browser
step 'five nodes' scripts/start.sh --fresh --for 5
await_background
step 'Wine unit tests' test_under_wine
step 'Wine smoke test' smoke_test_under_wine
RUSTDOCFLAGS='-D warnings' step 'cargo doc' cargo_without_c "$HOST" doc --no-deps --document-private-items
step 'macOS program' check_macos
mapfile -t -O "${#left_out[@]}" left_out < <(skipped_tests)
if is_selected tests; then
    is_selected 'slow tests' || left_out+=('the slow tests, and more seeds of the simulators: scripts/test.sh --full')
    is_selected 'system tests' ||
        left_out+=('the tests that need root or other programs, the linters and the browser: scripts/test.sh --system')
    is_selected macOS || left_out+=('macOS and Windows: scripts/test.sh --platforms')
fi
summary
