# shellcheck shell=bash
# The steps of test.sh that run Rust tests. Sourced by it, never executed.
#
# A test is in the default tier unless it is ignored. An ignored test is in the system tier if its name begins with
# `system_`, and otherwise in the full tier.
# shellcheck disable=SC2154 # steps.sh sets step_files

SYSTEM_TESTS=::system_
# The test programs beside the unit tests. The step `tiers` finds one that is missing here.
PROGRAMS=(--test integration --test golden --test replicas)
SIMULATORS=(--test '*sim' --example swarm)
# Every wait in a test has its own deadline. This one ends a test program that hangs all the same.
TIME_LIMIT='timeout --foreground --verbose 1h'

all_can_be_tested() {
    ((EUID == 0)) && unshare --net --mount mount -t tmpfs tmpfs /tmp 2>/dev/null
}

# Runs a command of cargo that runs tests, and notes for the summary which of them were skipped. Unlike a pipe to tee,
# this does not wait for processes that a failed test has left behind.
run_tests() { # COMMAND ARGUMENT...
    local output
    output=$(mktemp "$step_files/output.XXXX") || return
    (
        program=$BASHPID
        tail --follow --lines +1 --sleep-interval 0.1 --pid "$program" "$output" &
        exec cargo "$1" --locked --no-fail-fast --config "target.$HOST.runner='$TIME_LIMIT'" "${@:2}" --quiet &>>"$output"
    ) | cat
}

skipped_tests() { find "$step_files" -name 'output.*' -exec sed -n 's/.*SKIPPED //p' {} +; }

quick_tests() {
    # The predecessors' tests use these two programs.
    if all_can_be_tested && has ip && has openssl; then local -x KITH_TESTS_COMPLETE=1; fi
    run_tests test --
}

# Leaves the optimised daemon as debug/kith.
build_optimised() { cargo test-optimised --locked --no-run "${PROGRAMS[@]}" "${SIMULATORS[@]}"; }

# Unit tests use the default build, and the other test programs the optimised cores. Both run, also after a failure.
ignored_tests() { # FILTER...
    local code=0
    run_tests test --lib -- --ignored "$@" || code=$?
    run_tests test-optimised "${PROGRAMS[@]}" -- --ignored "$@" || code=$?
    return "$code"
}

slow_tests() { ignored_tests --skip "$SYSTEM_TESTS"; }

system_tests() {
    all_can_be_tested || left_out+=('the tests that make networks and mounts: scripts/test.sh --system, as root')
    if use_object_store; then
        ignored_tests "$SYSTEM_TESTS"
    else
        left_out+=('the mirror of a backup in a bucket: install rclone and SeaweedFS, or micromamba')
        ignored_tests "$SYSTEM_TESTS" --skip is_mirrored_to_a_bucket
    fi
}

# The daemon has no tests of its own. Without it, cargo would build the cores again for the smaller graph.
long_simulations() {
    KITH_SIM_PERCENT=${KITH_SIM_PERCENT:-25} run_tests test-optimised --bin kith "${SIMULATORS[@]}" -- --include-ignored
}

# A test is in no tier if its file is not compiled, or its program is not selected.
all_tests_have_a_tier() {
    local listed missing
    listed=$(cargo test --locked --quiet --lib "${PROGRAMS[@]}" "${SIMULATORS[@]}" -- --list |
        sed -nE 's/^(.*::)?(.*): test$/\2/p') &&
        missing=$(written_tests | not_in "$listed") || return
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
