#!/usr/bin/env bash
# service.sh KITH SYSTEMD: run by service.rs, as the first process of its own network, mount, pid and cgroup namespaces.
set -euo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
(($$ == 1))
kith=$1 systemd=$2 uid=65534
home='/run/my home' bin='/run/my 100% bin'
unit=$home/.config/systemd/user/kith.service

ip link set lo up
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs none /run
mkdir -p /run/systemd/system /run/user/$uid /run/peer "$home" "$bin" /sys/fs/cgroup/user@test.service
chown -R $uid /sys/fs/cgroup/user@test.service /run/user/$uid /run/peer "$home"
cp "$kith" "$bin/kith"

as_user() { setpriv --reuid $uid --regid $uid --clear-groups env -i -C "$home" HOME="$home" PATH="$bin:/usr/bin:/bin" "$@"; }
session() { as_user XDG_RUNTIME_DIR=/run/user/$uid "$@"; }
# The manager does not have this variable. The service must find the same state all the same.
laptop() { session XDG_DATA_HOME="$home/data" kith "$@"; }
peer() { as_user HOME=/run/peer XDG_RUNTIME_DIR=/run/peer kith "$@"; }
says() { # TEXT COMMAND...
    local said
    said=$("${@:2}" 2>&1) || true
    [[ $said == *"$1"* ]] || { echo "$said"; false; }
}
eventually() {
    local end=$((SECONDS + 40))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < end)) || "$@"
        sleep 0.1
    done
}
boot() {
    (echo $BASHPID >/sys/fs/cgroup/user@test.service/cgroup.procs && session "$systemd" --user) &
    manager=$!
    eventually session systemctl --user show-environment
}
pid() { session systemctl --user show kith --property MainPID --value; }

boot
says 'as the user service kith.service' laptop up -s label=laptop -s network.controller.listen.addr=127.0.0.1
first=$(pid)
says 'loginctl enable-linger' laptop up
says 'loginctl enable-linger' laptop doctor
session systemctl --user disable kith
says 'kith.service is not enabled' laptop doctor
# After su, there is no XDG_RUNTIME_DIR.
says 'as the user service' as_user XDG_DATA_HOME="$home/data" kith up
[[ $(pid) == "$first" ]]
says 'connected to laptop' peer up "$(laptop invite)" -s label=peer

session systemctl --user exit
wait "$manager"
eventually says '1 offline (laptop)' peer status
boot
eventually says '1 online (peer)' laptop status

first=$(pid)
cp "$kith" "$bin/new" && mv "$bin/new" "$bin/kith"
laptop up
[[ $(pid) != "$first" ]]

laptop config set listen.addr 192.0.2.1
first=$(pid)
says 'cannot listen on 192.0.2.1' laptop up
says 'cannot listen on 192.0.2.1' laptop restart
[[ $(pid) == "$first" ]]
laptop stop
says 'cannot listen on 192.0.2.1' laptop up
says inactive session systemctl --user is-active kith
laptop config set listen.addr 127.0.0.1
laptop up

first=$(pid)
says 'has restarted as the user service kith.service' laptop restart
[[ $(pid) != "$first" ]]
# The service's program is damaged, and the command is another copy.
first=$(pid)
mv "$bin/kith" "$bin/other" && install -m 755 /bin/false "$bin/kith"
says 'cannot run' session XDG_DATA_HOME="$home/data" other restart
[[ $(pid) == "$first" ]]
mv "$bin/other" "$bin/kith"
says 'in the background' laptop up --no-service
says disabled session systemctl --user is-enabled kith
says 'has restarted in the background' laptop restart
# Without lingering, a service would end with a session that kith forwards.
port=2200
systemd-socket-activate --listen "127.0.0.1:$port" sleep infinity &>/dev/null &
eventually bash -c ": </dev/tcp/127.0.0.1/$port"
laptop offer "$port"
eventually says '1 online (laptop)' peer status
peer forward 2222 "laptop:$port"
exec 3<>/dev/tcp/127.0.0.1/2222
eventually says '"name": "peer"' laptop forwards --json
says 'a service would end' session XDG_DATA_HOME="$home/data" SSH_CONNECTION="::1 1 ::1 $port" kith up
exec 3>&-
says 'as the user service' laptop up

laptop down
says disabled session systemctl --user is-enabled kith
says 'kith is not running' laptop status
laptop up
laptop uninstall
[[ ! -e $unit && -e $home/data/kith/home/identity.key ]]

laptop up
sed -i 1d "$unit"
says 'kept your own unit file' laptop up
laptop uninstall
[[ -e $unit ]]
echo 'all steps passed'
