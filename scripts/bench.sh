#!/usr/bin/env bash
# Builds kith, and starts the benchmarks of scripts/bench/ in namespaces of their own. --help lists the cases.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/toolchain.sh
source "$ROOT/scripts/toolchain.sh"

has python3 || die 'python3 is missing'
export PYTHONPATH=$ROOT/scripts
[[ " $* " != *' --help '* && " $* " != *' -h '* ]] || exec python3 -m bench --help
# A mistyped case should not cost a build.
python3 -c 'import bench.options; bench.options.parse()' "$@"
((EUID == 0)) || die 'the benchmarks need root, for network namespaces'

if [[ -z ${KITH_NODE:-} ]]; then
    build
    (cd "$ROOT" && cargo build --release --quiet --locked --example floor)
fi
[[ -x $NODE ]] || die "$NODE is not an executable file"
export KITH_NODE=$NODE KITH_FLOOR=${KITH_FLOOR:-$TARGET_DIR/release/examples/floor}

# Only the case `latency` needs LXMF.
if [[ " $* " =~ \ (all|summary|latency)\  ]]; then
    use_python_packages lxmf rns==1.6.2 lxmf==1.3.2 || warn 'LXMF could not be installed, so its trials will fail'
fi

# No other host is reachable from these namespaces, and every process and mount in them ends with the run. sshd needs
# a directory in /run.
# shellcheck disable=SC2016 # the inner shell expands it
exec unshare --net --pid --fork --kill-child=TERM --mount-proc \
    bash -c 'mount -t tmpfs -o mode=755 none /run && exec python3 -m bench "$@"' bench "$@"
