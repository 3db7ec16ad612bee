# shellcheck shell=bash
# Runs the steps of test.sh that are in the array `selected`. Sourced by it, never executed.

selected=()
left_out=() # the last lines of the summary
step_files=$(mktemp -d)
background='' # the id of its process group
trap 'stop_background; rm -r "$step_files"' EXIT

summary() {
    say ''
    say 'step                    seconds  result'
    cat "$step_files/results"
    say "$(printf '%-22s  %7d' 'in all' "$SECONDS")"
    ((${#left_out[@]} == 0)) || { say $'\nLeft out:' && printf -- '- %s\n' "${left_out[@]}"; }
}

is_among() { # NAME NAME...
    local name
    for name in "${@:2}"; do [[ $name == "$1" ]] && return; done
    return 1
}

is_selected() { is_among "$1" "${selected[@]}"; } # NAME

# A step that fails ends the script.
step() { # NAME COMMAND...
    local name=$1 begin=$SECONDS result=ok code=0 skip_reason=$step_files/skipped-$1
    shift
    is_selected "$name" || return 0
    alive "$background" || await_background
    say "== $name"
    "$@" || code=$?
    [[ ! -s $skip_reason ]] || result="SKIPPED: $(<"$skip_reason")"
    ((code == 0)) || result="FAILED (exit status $code)"
    printf '%-22s  %7d  %s\n' "$name" $((SECONDS - begin)) "$result" >>"$step_files/results"
    ((code == 0)) || fail
}

fail() {
    ((BASHPID != $$)) || summary
    exit 1
}

# Ends a step, which must be a subshell, as skipped. Where everything can be installed, the step fails instead.
skip() { # REASON
    if can_install_packages && all_can_be_tested && [[ $(uname -m) == x86_64 ]]; then
        die "nothing may be skipped as root on Debian, but $1"
    fi
    say "SKIPPED: $1"
    say "$1" >"$skip_reason"
    exit 0
}

# Runs the steps of a function on the processor time that a following step leaves idle, and prints their output when they
# have ended. If that step is not selected, they run in the foreground.
beside() { # NAME FUNCTION
    if ! is_selected "$1"; then
        "$2"
        return
    fi
    set -m # for a process group that can be stopped as a whole
    (
        set +m
        chrt --idle --pid 0 "$BASHPID"
        "$2"
    ) </dev/null &>"$step_files/background" &
    background=$!
    set +m
}

await_background() {
    local code=0
    [[ -n $background ]] || return 0
    wait "$background" || code=$?
    background=''
    cat "$step_files/background"
    ((code == 0)) || fail
}

stop_background() { ! alive "$background" || kill -- "-$background"; }
