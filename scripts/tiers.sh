# shellcheck shell=bash
# The steps of test.sh that run Rust tests. Sourced by it, never executed.
#
# A test is in the default tier, unless `#[ignore = "TIER: why"]` puts it in `full` or `system`. Those tiers start the
# test programs without cargo, which cannot select by that text, and would wait for the builds in the background.
# shellcheck disable=SC2154 # steps.sh sets step_files

# The test programs that use the optimised cores. All others come from the default build.
OPTIMISED=(integration replicas sim folders_sim mail_sim tunnel_sim)
# Every wait in a test has its own deadline. This one ends a test program that hangs all the same.
TIME_LIMIT=(timeout --foreground --verbose 1h)
declare -A executable=() package_of=() # by the program's name

all_can_be_tested() {
    ((EUID == 0)) && unshare --net --mount mount -t tmpfs tmpfs /tmp 2>/dev/null
}

# Builds test programs, and notes where they are: in a file, because a build may run in the background.
build_programs() { # CARGO_ARGUMENT...
    local artifact='"manifest_path":"([^"]*)/Cargo.toml".*"name":"([^"]*)".*"test":true\},"features".*"executable":"([^"]*)"'
    cargo "$@" --locked --no-run --message-format json-render-diagnostics >"$step_files/built" || return
    sed -nE "s|.*$artifact.*|\1\t\2\t\3|p" "$step_files/built" | grep . >>"$step_files/programs" ||
        { warn "cargo $* has named no test program" && return 1; }
}

# The optimised build is last, so that it leaves its daemon as debug/kith.
build_optimised() { build_programs test && build_programs test-optimised "${OPTIMISED[@]/#/--test=}"; }

run_program() ( # PROGRAM ARGUMENT...
    cd "${package_of[$1]}" && CARGO_MANIFEST_DIR=$PWD "${TIME_LIMIT[@]}" "${executable[$1]}" "${@:2}"
)

# Calls a function with the name of each program, also after a failure.
each_program() { # FUNCTION
    local package program path failed=()
    while IFS=$'\t' read -r package program path; do
        executable[$program]=$path package_of[$program]=$package
    done <"$step_files/programs" || return
    for program in $(printf '%s\n' "${!executable[@]}" | sort); do "$1" "$program" || failed+=("$program"); done
    ((${#failed[@]} == 0)) || { warn "these test programs have failed: ${failed[*]}" && return 1; }
}

listed_tests() { run_program "$@" --list | sed -n 's/: test$//p'; } # PROGRAM ARGUMENT...
ignored_tests() { listed_tests "$1" --ignored; }

# Prints `TEST TIER: why` for each ignored test. A program tells the reason only when it skips the test.
marked_tests() { # PROGRAM
    local names
    names=$(ignored_tests "$1") || return
    # shellcheck disable=SC2086 # a name is one word
    [[ -z $names ]] || run_program "$1" --exact $names | sed -nE 's/^test ([^ ]+) .*\.\.\. ignored,?/\1/p'
}

# Runs the ignored tests whose mark the function accepts.
run_marked() { # PROGRAM FUNCTION
    local marked test mark tests=()
    marked=$(marked_tests "$1") || return
    while read -r test mark; do
        if "$2" "$mark"; then tests+=("$test"); fi
    done <<<"$marked"
    ((${#tests[@]} == 0)) || { say "-- $1" && run_program "$1" --quiet --ignored --exact "${tests[@]}"; }
}

is_full() { [[ $1 == 'full: '* ]]; }
is_system() { [[ $1 == 'system: '* ]]; }

# Whether a system test needs no root, but only programs that are installed, as in `system: needs git and jq`.
needs_are_installed() { # MARK
    local need
    [[ $1 == 'system: needs '* && $1 != *root* ]] || return
    for need in ${1#system: needs }; do [[ $need == and ]] || has "$need" || return; done
}

runs_without_root() { is_full "$1" || { ! is_selected 'system tests' && needs_are_installed "$1"; }; }
is_left_to_system() { is_system "$1" && ! needs_are_installed "$1"; }

is_core() { [[ ${package_of[$1]} == */src/core?(/+([a-z])) ]]; }
is_simulator() { [[ $1 == sim || $1 == *_sim ]]; }

slow_tests_of() { is_core "$1" || run_marked "$1" runs_without_root; }
slow_core_tests_of() { ! is_core "$1" || is_simulator "$1" || run_marked "$1" is_full; }
system_tests_of() { run_marked "$1" is_system; }
simulations_of() {
    ! is_simulator "$1" || KITH_SIM_PERCENT=${KITH_SIM_PERCENT:-25} run_program "$1" --quiet --include-ignored
}

count_marked() { # FUNCTION
    local marked mark count=0
    marked=$(each_program marked_tests) || return
    while read -r _ mark; do
        if "$1" "$mark"; then count=$((count + 1)); fi
    done <<<"$marked"
    say "$count"
}

# Notes for the summary which tiers are not selected.
note_other_tiers() {
    local slow system others=is_left_to_system
    if ! is_selected 'slow tests'; then
        others=is_system
        slow=$(count_marked is_full) || return
        left_out+=("$slow slow tests, and more seeds of the simulators: scripts/test.sh --full")
    fi
    if ! is_selected 'system tests'; then
        system=$(count_marked "$others") || return
        left_out+=("$system tests that need root or other programs, the linters and the browser: scripts/test.sh --system")
    fi
    is_selected macOS || left_out+=('macOS and Windows: scripts/test.sh --platforms')
}

# Unlike a pipe to tee, this does not wait for processes that a failed test has left behind.
with_output_in() { # FILE PROGRAM ARGUMENT...
    : >"$1"
    (
        program=$BASHPID
        tail --follow --lines +1 --sleep-interval 0.1 --pid "$program" "$1" &
        exec "${@:2}" &>>"$1"
    ) | cat
}

quick_tests() {
    local code=0
    build_programs test || return
    # The predecessors' tests use these two programs.
    if all_can_be_tested && has ip && has openssl; then local -x KITH_TESTS_COMPLETE=1; fi
    with_output_in "$step_files/output" \
        cargo test --locked --no-fail-fast --config "target.$HOST.runner='${TIME_LIMIT[*]}'" -- --quiet || code=$?
    mapfile -t -O "${#left_out[@]}" left_out < <(sed -n 's/.*SKIPPED //p' "$step_files/output")
    return "$code"
}

system_tests() {
    all_can_be_tested || left_out+=('the tests that make networks and mounts: scripts/test.sh --system, as root')
    each_program system_tests_of
}

# A test is in no tier if it is not compiled, or if it is ignored without the name of a tier.
all_tests_have_a_tier() {
    local listed marked ignored missing
    listed=$(each_program listed_tests | sed 's/.*:://') && ignored=$(each_program ignored_tests) &&
        marked=$(each_program marked_tests | sed -nE 's/ (full|system): .*//p') &&
        missing=$(written_tests | not_in "$listed" && say "$ignored" | not_in "$marked") || return
    [[ -z $missing ]] || { warn "these tests are in no tier: $missing" && return 1; }
}

not_in() { sort -u | comm -23 - <(say "$1" | sort -u); } # LINES

# The platform layer is left out, because it has tests for other systems.
written_tests() {
    find src tests -path src/os -prune -o -name '*.rs' -exec awk '
        /^ *#\[([a-z_]+::)?test[](]/ { is_test = 1 }
        is_test && match($0, /fn [a-z0-9_]+/) { print substr($0, RSTART + 3, RLENGTH - 3); is_test = 0 }' {} +
}

# Cargo builds a crate and its dependents again if the tests enable more of its features than start.sh does.
tests_share_the_build() {
    local tested changed
    tested=$(features --workspace --edges normal,build,dev) &&
        changed=$(features --package node --edges normal,build | not_in "$tested") || return
    [[ -z $changed ]] || { warn "the tests would build these again; see .cargo/node: $changed" && return 1; }
}

features() { cargo tree --locked "$@" --prefix none --format '{p} {f}' | sed 's/ (\*)$//'; } # ARGUMENT...

tiers() { all_tests_have_a_tier && tests_share_the_build; }
