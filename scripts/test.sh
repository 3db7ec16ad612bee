#!/usr/bin/env bash
# Installs missing tools, runs the checks and tests for Linux, and starts the five nodes.
#   --quick        only the format check, clippy, the unit tests and a core set of daemon tests
#   --platforms    only the steps for macOS and Windows, which need cross compilers and Wine
#   STEP...        only the steps of these names, such as: scripts/test.sh macOS 'Windows build'
# With KITH_PREBUILD_PLATFORMS=1, a complete run also builds for --platforms while its tests wait.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
source "$ROOT/scripts/toolchain.sh"
source "$ROOT/scripts/platform-checks.sh"
cd "$ROOT"

# command:Debian package
NEEDS=(cc:gcc openssl:openssl ip:iproute2 nft:nftables iptables:iptables curl:curl jq:jq ps:procps
    mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs mkfs.exfat:exfatprogs mount.exfat-fuse:exfat-fuse setpriv:util-linux script:bsdutils mount:mount python3:python3 shellcheck:shellcheck unzip:unzip man:man-db
    bindfs:bindfs faketime:faketime setfacl:acl groff:groff-base mandoc:mandoc zsh:zsh fish:fish
    git:git ssh:openssh-client /usr/sbin/sshd:openssh-server
    systemd-analyze:systemd) # not systemd-sysv: nothing is started or replaced
# Without these, some tests or steps are skipped.
OPTIONAL_NEEDS=(busybox:busybox dpkg-deb:dpkg zip:zip)
PLATFORM_NEEDS=("${MINGW_NEEDS[@]}" wine:wine /usr/lib/wine/wine64:wine64)

has_browser() {
    local name
    [[ -n ${CHROMIUM:-} ]] && return
    for name in chromium chromium-browser google-chrome; do [[ -x /usr/bin/$name ]] && return; done
    return 1
}

# As in tests/dist: the first Python in the path may not be Debian's.
has_yaml() {
    local python
    for python in python3 /usr/bin/python3; do "$python" -c 'import yaml' 2>/dev/null && return; done
    return 1
}

install_needs() {
    local missing lack version how='' as_root='' needs=("${NEEDS[@]}")
    can_install_packages && as_root=1 && needs+=("${OPTIONAL_NEEDS[@]}")
    [[ -z $as_root || -z $for_platforms || $(uname -m) != x86_64 ]] || needs+=("${PLATFORM_NEEDS[@]}")
    mapfile -t missing < <(missing_packages "${needs[@]}")
    # Chromium needs a font to draw text.
    has_browser || missing+=(chromium fonts-dejavu-core)
    has_yaml || missing+=(python3-yaml)
    python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
    lack=$(node_js_lack)
    [[ -n $as_root && (${#missing[@]} -gt 0 || -n $lack) ]] && apt-get update -qq
    if [[ -n $lack ]]; then
        how="$lack: install Node.js $NODE_JS_LEAST or newer with npm (https://nodejs.org)"
        # Debian's packages are used only if there is no other version and they are recent enough.
        [[ -n $as_root && $lack == *' is missing' ]] || die "$how"
        version=$(apt-cache policy nodejs | awk '$1 == "Candidate:" { print $2 }')
        at_least "${version%%[+~-]*}" "$NODE_JS_LEAST" || die "$how; Debian's here is ${version:-none}"
        missing+=(nodejs npm)
    fi
    ((${#missing[@]})) || return 0
    [[ -n $as_root ]] || die "missing: ${missing[*]}. As root on Debian: apt-get install ${missing[*]}"
    say "installing ${missing[*]}"
    DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

case ${1:-} in
--quick) selected=('cargo fmt' 'cargo clippy' 'quick tests' "${@:2}") ;;
--platforms) selected=('macOS' 'Windows build' 'Wine unit tests' 'Wine smoke test' "${@:2}") ;;
*) selected=("$@") ;;
esac
for_platforms=${KITH_PREBUILD_PLATFORMS:-} results=() left_out=''
summary() {
    say ''
    say 'step                    seconds  result'
    printf '%s\n' "${results[@]}"
    [[ -z $left_out ]] || say "$left_out"
}

is_selected() { # NAME
    local name
    for name in "${selected[@]}"; do [[ $name == "$1" ]] && return; done
    ((${#selected[@]} == 0))
}

step() { # NAME COMMAND...
    local name=$1 begin=$SECONDS result=ok code=0
    shift
    is_selected "$name" || return 0
    say "== $name"
    : >"$skip_reason"
    "$@" || code=$?
    [[ ! -s $skip_reason ]] || result="SKIPPED: $(<"$skip_reason")"
    ((code == 0)) || result="FAILED (exit status $code)"
    results+=("$(printf '%-22s  %7d  %s' "$name" $((SECONDS - begin)) "$result")")
    ((code == 0)) && return
    summary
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

dependencies() (
    # Compiling it takes minutes, which only a complete run is worth.
    use_cargo_deny || { can_install_packages && compile_cargo_deny; } ||
        skip 'cargo-deny is missing: cargo install --locked cargo-deny'
    cargo-deny --locked check licenses sources bans
)

all_can_be_tested() {
    ((EUID == 0)) && unshare --net --mount mount -t tmpfs tmpfs /tmp 2>/dev/null
}

# nextest runs the tests of all binaries side by side, and prints only the output of those that fail.
rust_tests() { # ARGUMENT...
    if has cargo-nextest; then
        cargo nextest run --cargo-quiet --locked --no-fail-fast --config-file .cargo/nextest.toml \
            --test-threads "$RUST_TEST_THREADS" "$@"
    else
        cargo test --quiet --locked --no-fail-fast "$@"
    fi
}

# If everything can be tested, a skipped test is a failure.
tests() {
    if all_can_be_tested; then
        KITH_TESTS_COMPLETE=1 rust_tests --workspace
    else
        left_out='Left out: tests that need root and the right to make networks (unshare) and mounts.'
        say "$left_out"
        rust_tests --workspace
    fi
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

# Most tests wait for daemons or the disk half of the time.
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$((2 * $(nproc)))}
# Property tests try the same cases in every run.
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}
# An incremental build is slower the first time, and so are the simulators that it makes.
[[ $# != 0 && $1 != --platforms ]] || export CARGO_INCREMENTAL=0

skip_reason=$(mktemp)
trap 'rm -f "$skip_reason"; stop_cross_builds' EXIT
for name in "${selected[@]}"; do
    grep -qF "step '$name' " "$ROOT/scripts/test.sh" || die "there is no step '$name'"
    [[ $name != @(macOS|Win*) ]] || for_platforms=1
done
((${#selected[@]} == 0)) || selected+=('rustup fmt' 'rustup clippy')
((${#selected[@]} == 0)) || [[ $1 == --quick ]] || selected+=('what tests need')

step 'what tests need' install_needs
for component in fmt clippy; do
    cargo "$component" --version >/dev/null 2>&1 || step "rustup $component" \
        rustup component add "${component/fmt/rustfmt}"
done
step 'scripts' scripts/lint.sh shell
step 'python' scripts/lint.sh python
step 'javascript' scripts/lint.sh javascript
step 'cargo deny' dependencies
step 'cargo fmt' cargo fmt --check
step 'cargo clippy' cargo clippy --quiet --locked --all-targets -- -D warnings
step 'cargo doc' env RUSTDOCFLAGS='-D warnings' cargo doc --quiet --locked --no-deps --document-private-items
[[ ${#selected[@]} != 0 || -z $for_platforms ]] || start_cross_builds
step 'cargo test' tests
step 'page' page
export KITH_NODE=${CARGO_TARGET_DIR:-$ROOT/target}/debug/kith # as the tests have built it
step 'replica format' replica_format
step 'browser' browser
step 'five nodes' scripts/start.sh --fresh --for 5
[[ -z $cross_builds ]] || step 'cross builds' await_cross_builds
if ((${#selected[@]})); then
    step 'quick tests' rust_tests --lib --test tidy --test cli --test mail
    step 'macOS' check_macos
    step 'Windows build' build_windows
    step 'Wine unit tests' test_under_wine
    step 'Wine smoke test' smoke_test_under_wine
fi
summary
