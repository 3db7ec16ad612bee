#!/usr/bin/env bash
# Tests the recipes of docs/syncthing.md, with the ignore rules from that page:
#
#   laptop <-- kith --> desk <-- Syncthing --> phone
#
# Needs Syncthing 2, and root or user namespaces. KITH_NODE names a prebuilt kith.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

if [[ $* != --isolated ]]; then
    (($# == 0)) || die 'usage: scripts/with-syncthing.sh'
    [[ $(syncthing --version) == 'syncthing v2.'* ]] || die 'this needs Syncthing 2 on the PATH'
    build_quickly
    KITH_NODE=$(realpath "$NODE") exec unshare --map-root-user --net "$BASH" "$0" --isolated
fi
ip link set lo up

WAIT_S=90
DEVICES=(laptop desk phone)
declare -A syncthing_id=() syncthing_port=([desk]=22001 [phone]=22002)
temp=$(mktemp -d)
cd "$temp"

finish() {
    local status=$?
    stop_pids "${pid[@]}"
    if ((status == 0)); then rm -rf "$temp"; else warn "the files and logs are in $temp"; fi
}
trap finish EXIT

eventually() { # COMMAND...
    local deadline=$((SECONDS + WAIT_S))
    until "$@" >attempt.log 2>&1; do
        ((SECONDS < deadline)) || die "'$*' still fails after $WAIT_S s: $(<attempt.log)"
        sleep 0.2
    done
}

# Prints the code block of the page that has this language.
rules() { sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`/!p}" "$ROOT/docs/syncthing.md"; }

kith() { env -i HOME="$temp/$1" "$NODE" "${@:2}"; } # DEVICE ARGUMENTS...

start_kith() { # DEVICE PORT [INVITATION]
    kith "$1" up "${@:3}" --no-service --port "$2" -s "label=$1" -s network.discovery.mdns=false \
        -s network.controller.listen.addr=127.0.0.1 -s network.controller.listen.router=false >>kith.log 2>&1
    pid[kith-$1]=$(<"$1/.local/share/kith/home/lock")
}

configure_syncthing() { # DEVICE OTHER ADDRESS_OF_OTHER
    cat >"$1/syncthing/config.xml" <<END
<configuration version="51">
  <folder id="notes" path="$temp/$1/notes" fsWatcherEnabled="true" fsWatcherDelayS="1">
    <device id="${syncthing_id[$2]}"/>
    <maxConflicts>10</maxConflicts>
    <versioning type="trashcan"/>
  </folder>
  <device id="${syncthing_id[$2]}"><address>$3</address></device>
  <gui enabled="false"/>
  <options>
    <listenAddress>tcp://127.0.0.1:${syncthing_port[$1]}</listenAddress>
    <reconnectionIntervalS>5</reconnectionIntervalS>
    <globalAnnounceEnabled>false</globalAnnounceEnabled>
    <localAnnounceEnabled>false</localAnnounceEnabled>
    <relaysEnabled>false</relaysEnabled>
    <natEnabled>false</natEnabled>
    <urAccepted>-1</urAccepted>
    <crashReportingEnabled>false</crashReportingEnabled>
    <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
  </options>
</configuration>
END
}

start_syncthing() { # DEVICE
    HOME=$temp/$1 "${TETHER[@]}" syncthing serve --home "$1/syncthing" --no-browser --no-restart --no-upgrade \
        >>"$1/syncthing.log" 2>&1 &
    pid[syncthing-$1]=$!
}

# Whether all three copies are equal, apart from the programs' own files.
all_equal() {
    local own=(-x '.kith*' -x '.st*' -x '?syncthing*')
    diff -rq "${own[@]}" laptop/notes desk/notes && diff -rq "${own[@]}" desk/notes phone/notes
}

# Waits until the files that match a pattern hold exactly these lines, in sorted order, on all devices.
expect() { eventually all_hold "$@"; } # PATTERN LINES...

all_hold() {
    all_equal && [[ $(find desk/notes -maxdepth 1 -name "$1" -exec cat {} + | sort | xargs) == "${*:2}" ]]
}

expect_none() { # DIRECTORY PATTERN
    local found
    found=$(find "$1" -name "$2")
    [[ -z $found ]] || die "unexpected files: $found"
}

move_a_folder_to_kith() {
    local device
    mkdir -p laptop desk/notes phone/notes
    say old >desk/notes/old.txt
    for device in desk phone; do
        HOME=$temp/$device syncthing generate --home "$device/syncthing" --no-port-probing >"$device/syncthing.log" 2>&1
        syncthing_id[$device]=$(HOME=$temp/$device syncthing device-id --home "$device/syncthing")
    done
    configure_syncthing desk phone dynamic
    configure_syncthing phone desk "tcp://127.0.0.1:${syncthing_port[desk]}"
    start_syncthing desk
    start_syncthing phone
    eventually cmp {desk,phone}/notes/old.txt
    stop_pids "${pid[syncthing-desk]}"
    # The laptop starts with a copy that Syncthing has made, and with a version that must stay there.
    cp -a phone/notes laptop/
    mkdir -p laptop/notes/.stversions
    say version >laptop/notes/.stversions/laptop-only

    rules stignore >desk/notes/.stignore
    rules gitignore >desk/notes/.kithignore
    start_kith desk 8101
    start_kith laptop 8102 "$(kith desk invite 2>>kith.log)"
    kith desk folder add desk/notes >>kith.log
    kith desk folder share notes --with laptop >>kith.log
    eventually kith laptop folder accept notes laptop/notes --merge
    eventually kith laptop folder wait notes --timeout 10s
    expect_none desk/notes laptop-only
    rm -r laptop/notes/.st*
    start_syncthing desk
    expect 'old*' old
}

change_files_on() { # DEVICE
    local notes=$1/notes
    mkdir "$notes/album"
    head -c 20M /dev/urandom >"$notes/album/film"
    say first >"$notes/$1.txt"
    expect "$1*" first
    say second >"$notes/$1.txt"
    mv "$notes/album" "$notes/renamed"
    expect "$1*" second
    rm -r "$notes/$1.txt" "$notes/renamed"
    expect "$1*"
    [[ $(ls "$notes") == old.txt ]] || die "deleted files have returned to $notes"
}

restore_what_the_phone_deleted() {
    kith desk folder restore desk/notes/phone.txt >>kith.log
    expect 'phone*' second
}

conflict_in_kith() {
    kith laptop folder pause notes >>kith.log
    say laptop >laptop/notes/old.txt
    touch -d '1 minute ago' laptop/notes/old.txt
    say phone >phone/notes/old.txt
    eventually cmp {desk,phone}/notes/old.txt
    kith laptop folder resume notes >>kith.log
    expect 'old*' laptop phone
    expect 'old.conflict-*' laptop
    kith laptop folder resolve laptop/notes/old.txt --keep copy >>kith.log
    expect 'old*' laptop
}

conflict_in_syncthing() {
    stop_pids "${pid[syncthing-phone]}"
    say away >phone/notes/old.txt
    say home >laptop/notes/old.txt
    eventually cmp {desk,laptop}/notes/old.txt
    start_syncthing phone
    expect 'old*' away home
    kith laptop folder conflicts --json >conflicts.json
    ! grep sync-conflict conflicts.json || die "kith reports Syncthing's conflict copies; update the page"
    rm laptop/notes/old.sync-conflict-*
    expect 'old.*conflict*'
}

keep_private_files_apart() {
    # Real temporary files may be too short-lived to be noticed. These stay, as after an interrupted transfer.
    say partial | tee desk/notes/{.syncthing.left.tmp,~syncthing~left.tmp} >desk/notes/.kith-tmp-left
    say last >desk/notes/last.txt
    expect 'last*' last
    eventually kith desk folder wait notes --timeout 10s
    [[ -d desk/notes/.stversions && -d desk/notes/.kith/trash ]] || die 'desk lacks one of the two histories'
    # These searches include the histories, so they also find what has arrived and was deleted again.
    expect_none laptop/notes '.st*'
    expect_none laptop/notes '?syncthing*'
    expect_none phone/notes '.kith*'
}

step() {
    "$@"
    say "ok: ${*//_/ }"
}

step move_a_folder_to_kith
for device in "${DEVICES[@]}"; do step change_files_on "$device"; done
step restore_what_the_phone_deleted
step conflict_in_kith
step conflict_in_syncthing
step keep_private_files_apart
