#!/usr/bin/env bash
# Compares kith with other systems in alternating runs: meshes (bench_mesh/), files and forwarded ports
# (bench_pieces/), folders (bench_folders/), letters (bench_mail/), hashing (bench_hash/), tunnels (bench_tunnels/),
# the member list (bench_members/), offline members (bench_offline/), encrypted replicas (bench_replicas/),
# backups to a disk (bench_disks/). bench_summary/ makes one table from several of them.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/toolchain.sh
source "$ROOT/scripts/toolchain.sh"

usage() {
    cat <<'END'
usage: scripts/bench.sh summary [--baseline PATH] [--rounds R]   the table of docs/reference/benchmarks.md: kith beside its peers
       scripts/bench.sh mesh [N...] [--rounds R] [--trials T] [--settle SECONDS] [--idle SECONDS]
       scripts/bench.sh idle [N...] [--rounds R] [--settle SECONDS] [--idle SECONDS]   traffic with LAN discovery
       scripts/bench.sh cold [N...] [--rounds R]    only the cold starts of mesh (default 50 and 200)
       scripts/bench.sh query [N...] [--trials T]   a query to all (default 50), until its last answer is printed
       scripts/bench.sh split [N...] [--rounds R] [--for SECONDS]
       scripts/bench.sh false [N...] [--rounds R] [--for SECONDS] [--phases quiet,busy]
       scripts/bench.sh limit [N...] [--rounds R] [--for SECONDS] [--limit LINKS]
           [--only SYSTEM,SYSTEM...] [--baseline PATH] [--set KEY=VALUE]...   for each of mesh to limit
       scripts/bench.sh pieces [--help for more]   files; members behind routers, forwarded ports
       scripts/bench.sh path [--rounds R]          a file over a path with delay and loss
       scripts/bench.sh start [--stock N]          a daemon with N letters and N files (100,000)
       scripts/bench.sh folders [--help for more]   synced folders: home line, fast link, scale, idle cost
       scripts/bench.sh idle-folders [--help for more]   processor time with 100 idle folders
       scripts/bench.sh replicas [--help for more]   encrypted replicas: uploads, recovery, latency, memory
       scripts/bench.sh disks [--help for more]     a backup to a disk, beside restic and borg
       scripts/bench.sh tunnels [--help for more]   forwarded ports: latency, throughput, memory, outages
       scripts/bench.sh members [--help for more]   the member list: join time, removal time, memory
       scripts/bench.sh offline [--help for more]   offline members: time from a start or wake, memory, idle traffic
       scripts/bench.sh health [--baseline PATH]   health reports: time to another device, flapping, idle traffic
       scripts/bench.sh discovery [--asleep SECONDS]   global discovery: traffic, wake-ups, time to a connection
       scripts/bench.sh hash [--help for more]
       scripts/bench.sh mail [--help for more]

Three systems are builds of kith, and --set applies to all three:
  kith          as a service (network.quiet=true)
  pinging       as started by hand (network.quiet=false); runs in mesh and idle, elsewhere only with --only
  baseline      the program at --baseline PATH, such as the last release; runs whenever that flag is given
The table is followed by the ratios of kith and pinging to serf and to the baseline; below 1 is better.

mesh, for each N (default 5 and 50), R rounds (default 3) of kith, pinging, serf, kith...; in each round:
  cold start    N daemons launched at once, until everyone knows everyone (kith: and every link)
  before rest   the same as idle, from then on for 2.5 s for each daemon, 130 s at least: kith's tell one another twice
                anew what round trips took while all began; --settle sets another time
  idle          bytes on the wire and processor time per daemon, nothing else going on (default 60 s)
  memory        proportional set size (PSS) of each daemon
then T times (default 3):
  crash         kill -9 of one, until the last survivor calls it failed
  join          a new daemon, until everyone knows everyone (kith: and every link)
  silent death  SIGSTOP of one, until the last survivor calls it failed
  back          SIGCONT, until everyone knows everyone again
All times are those the daemons themselves recorded: kith's graph carries them, serf's log lines are stamped as they
come. "Every link" means that all daemons show the same links, each confirmed by both ends and measured; the time is
that of the last change before this was seen. serf runs with its defaults for a LAN, only -retry-interval is 1 s
instead of 30 s, so that a daemon started before its seed does not look slow.

idle, for each N (default 5 and 50), one round of kith, pinging and serf: every daemon in a network namespace of its own,
each mesh on its own bridge, kith with mDNS over IPv4 and IPv6 (serf without). The meshes start one after another and
then wait at the same time: first as long as in mesh (--settle), then for the window (--idle, default 120 s).
  idle bytes    IP packets that a host sends, with their headers; a multicast packet counts once
  mDNS          those from UDP port 5353; the run fails if one of kith's daemons sent none before the window

split, for each N (default 10), R rounds of kith and serf: every daemon in a network namespace of its own, all on one
bridge; for 20 s each half drops all packets of the other, then no more.
  parted        until every daemon knows that the whole other half is gone
  healed        from the end of the split until everyone knows everyone (kith: and every link)
Neither may suspect anybody of its own half meanwhile; how the halves called each other is printed.

false, for each N (default 50), one round of kith and serf: five daemons are stopped for
1 to 2 s every 4 s, for 600 s with nothing else going on (quiet), then beside three busy loops per core (busy). Counts
how often any daemon called one of the others failed, unreachable or left, and one of the five.

limit, for each N (default 200), kith alone: a cold start, one daemon killed and another started every 2 s (60 s long),
then half of all killed; every half second each daemon is asked how many links it has, and ss how many connections
are established (links, and handshakes under way). In mode auto a daemon that sees at most 32 nodes may link with all.

KITH_NODE=PATH measures that program, and nothing is compiled. KITH_FLOOR=PATH names the example `floor`.

On a processor with SHA instructions, RUSTFLAGS='--cfg sha2_256_backend="soft"' before hash, pieces or folders measures
kith as if it had none.
END
}

(($#)) || { usage >&2 && exit 2; }

export PYTHONPATH=$ROOT/scripts/bench_summary${PYTHONPATH:+:$PYTHONPATH} # for journal.py and baseline.py

build_with_floor() {
    export KITH_FLOOR=${KITH_FLOOR:-${CARGO_TARGET_DIR:-$ROOT/target}/release/examples/floor}
    build
    [[ -n ${KITH_NODE:-} ]] || (cd "$ROOT" && cargo build --release --quiet --locked --example floor)
}

if [[ $1 == summary ]]; then
    shift
    command -v python3 >/dev/null || die 'python3 is missing'
    [[ "$*" != *--help* ]] || exec python3 "$ROOT/scripts/bench_summary" --help
    ((EUID == 0)) || die 'this benchmark needs root, for network namespaces'
    build_with_floor
    KITH_NODE=$NODE exec python3 "$ROOT/scripts/bench_summary" "$@"
fi

[[ $1 != path ]] || set -- pieces --what path "${@:2}"
[[ $1 != health && $1 != discovery ]] || set -- offline --what "$@"
[[ $1 != start ]] || set -- mail --only kith --what start --rounds 1 "${@:2}"

if [[ $1 == pieces ]]; then
    shift
    command -v python3 >/dev/null || die 'python3 is missing'
    [[ "$*" != *--help* ]] || exec python3 "$ROOT/scripts/bench_pieces" --help
    for need in syncthing nginx curl; do
        [[ "$*" == *--only* || "$*" == *--what* ]] || command -v "$need" >/dev/null ||
            die "$need is missing: apt-get install syncthing nginx curl, or --only kith"
    done
    build
    exec python3 "$ROOT/scripts/bench_pieces" "$@"
fi

if [[ $1 == hash ]]; then
    shift
    command -v python3 >/dev/null || die 'python3 is missing'
    export HASH=${CARGO_TARGET_DIR:-$ROOT/target}/release/examples/hash
    if [[ -n ${KITH_NODE:-} ]]; then
        [[ -x $HASH ]] || die "$HASH is missing: cargo build --release --package kith-core --example hash"
    else
        (cd "$ROOT" && cargo build --release --quiet --locked --package kith-core --example hash)
    fi
    exec python3 "$ROOT/scripts/bench_hash" "$@"
fi

# An isolated network namespace with only a loopback interface, so that ports cannot collide, no other host is reachable,
# and its bytes can be counted.
in_own_network() { # COMMAND...
    local as_root=()
    ((EUID == 0)) || as_root=(--map-root-user)
    export KITH_NODE=$NODE
    # shellcheck disable=SC2016 # the inner shell expands it
    exec unshare "${as_root[@]}" --net --pid --fork --kill-child=TERM --mount-proc \
        bash -c 'ip link set lo up && exec "$@"' bench "$@"
}

# The same with a private /run, which keeps the names of further network namespaces from the rest of the machine.
with_named_networks() { # COMMAND...
    # shellcheck disable=SC2016 # the inner shell expands it
    in_own_network bash -c 'mount -t tmpfs -o mode=755 none /run && exec "$@"' bench "$@"
}

if [[ $1 == folders ]]; then
    shift
    command -v python3 >/dev/null || die 'python3 is missing'
    [[ "$*" != *--help* ]] || exec python3 "$ROOT/scripts/bench_folders" --help
    build_with_floor
    ((EUID == 0)) || export BENCH_UNPRIVILEGED=1
    with_named_networks python3 "$ROOT/scripts/bench_folders" "$@"
fi

if [[ $1 == members || $1 == idle-folders ]]; then
    program=$ROOT/scripts/bench_${1/-/_}
    shift
    command -v python3 >/dev/null || die 'python3 is missing'
    [[ "$*" != *--help* ]] || exec python3 "$program" --help
    build
    in_own_network python3 "$program" "$@"
fi

if [[ $1 == tunnels || $1 == offline || $1 == replicas || $1 == disks ]]; then
    program=$ROOT/scripts/bench_$1
    shift
    command -v python3 >/dev/null || die 'python3 is missing'
    [[ "$*" != *--help* ]] || exec python3 "$program" --help
    ((EUID == 0)) || die 'this benchmark needs root, for network namespaces'
    [[ $program != *tunnels ]] || use_python_packages quic aioquic==1.7.2 || say 'aioquic could not be installed'
    [[ $program != *replicas ]] || use_python_packages xxhash xxhash==4.1.0
    build
    with_named_networks python3 "$program" "$@"
fi

# LXMF in a virtual environment, which is created if necessary.
mail_venv() {
    export BENCH_MAIL_VENV=${BENCH_MAIL_VENV:-${CARGO_TARGET_DIR:-$ROOT/target}/bench-mail-venv}
    [[ -x $BENCH_MAIL_VENV/bin/rnsd ]] && return
    { python3 -m venv "$BENCH_MAIL_VENV" && "$BENCH_MAIL_VENV/bin/pip" install --quiet rns==1.5.7 lxmf==1.2.1; } ||
        die 'rns and lxmf could not be installed; try --only kith'
}

if [[ $1 == mail ]]; then
    shift
    command -v python3 >/dev/null || die 'python3 is missing'
    [[ "$*" != *--help* ]] || exec python3 "$ROOT/scripts/bench_mail" --help
    [[ "$* " == *'--only lxmf '* ]] || build
    [[ "$* " == *'--only kith '* ]] || mail_venv
    in_own_network python3 "$ROOT/scripts/bench_mail" "$@"
fi

# serf from the system, else extracted from its Debian package.
find_serf() {
    local place=${CARGO_TARGET_DIR:-$ROOT/target}/serf
    SERF=$(command -v serf || say "$place/usr/bin/serf")
    [[ -x $SERF ]] && return
    mkdir -p "$place"
    (cd "$place" && apt-get download serf >/dev/null 2>&1 && dpkg -x serf_*.deb .) ||
        die 'serf is missing and could not be downloaded; try --only kith'
}

# Whether a system is selected; decides what must be built.
wanted() { [[ $only == "" || $only == *"$1"* ]]; }

case $1 in
mesh | idle | cold | query | split | false | limit) ;;
-h | --help) usage && exit ;;
*) usage >&2 && exit 2 ;;
esac
[[ " $* " != *\ -h\ * && " $* " != *\ --help\ * ]] || { usage && exit; }
command -v python3 >/dev/null || die 'python3 is missing'
only='' last=''
for word in "$@"; do
    [[ $last != --only ]] || only=$word
    last=$word
done
[[ $1 != idle ]] || command -v nft >/dev/null || die 'nft is missing: apt-get install nftables'
{ wanted kith || wanted pinging; } && build
export KITH_NODE=$NODE SERF=''
[[ $1 != limit ]] && wanted serf && find_serf
exec python3 "$ROOT/scripts/bench_mesh" "$@"
