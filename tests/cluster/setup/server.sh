#!/usr/bin/env bash
# server.sh KITH SYSTEMD: run by service.rs, as the first process of its own network, mount, pid and cgroup namespaces.
# This process is the laptop. The server is a copy-on-write view of this machine, which systemd boots.
set -Eeuo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND"; server journalctl --no-pager --lines 30 || true' ERR
(($$ == 1))
systemd=$2 root=/run/work/root
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/../../../scripts/lib.sh"
# shellcheck source=scripts/pack.sh
source "$ROOT/scripts/pack.sh"

mount -t tmpfs none /run
mkdir -p /run/{bin,laptop/papers,work/{upper,scratch}} "$root"
strip -o /run/bin/kith "$1"
export PATH=/run/bin:/usr/sbin:/usr/bin:/sbin:/bin

laptop() { env -i -C /run/laptop HOME=/run/laptop XDG_RUNTIME_DIR=/run/laptop PATH="$PATH" kith "$@"; }
server() { nsenter --target "$init" --all --root --wd env -i -C /root HOME=/root PATH="$PATH" "$@"; }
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
# Runs a block of the manual on the server.
guide() { # FILE HEADING NUMBER
    local block
    block=$(awk -v heading="$2" -v wanted="$3" '
        /^#+ / && !inside { sub(/^#+ /, ""); here = $0 == heading }
        /^```/ { inside = !inside; blocks += here && inside; next }
        here && inside && blocks == wanted' "$ROOT/docs/$1")
    [[ -n $block ]]
    server bash -ec "$block"
}
pid() { server systemctl show "${1:-kith}" --property MainPID --value; }
# The command fails with this text, and the service goes on.
refuses() { # TEXT COMMAND...
    local before
    before=$(pid)
    says "$@"
    [[ $(pid) == "$before" && $before != 0 ]]
}
is_alone() { [[ $(server pgrep -cx kith) == "$1" && ! -e $root/root/.config/kith ]]; }

mount -t overlay -o lowerdir=/,upperdir=/run/work/upper,workdir=/run/work/scratch none "$root"
# Only the journal starts at boot, and packages may start their services.
rm -rf "$root"/{etc,usr/lib}/systemd/system/*.wants "$root"/usr/sbin/policy-rc.d "$root"/root "$root"/etc/apt/sources.list*
mkdir -p "$root"/root "$root"/etc/systemd/system/sysinit.target.wants
ln -s /usr/lib/systemd/system/systemd-journald.service "$root"/etc/systemd/system/sysinit.target.wants
printf '[Journal]\nReadKMsg=no\nAudit=no\n' >"$root"/etc/systemd/journald.conf
ln -s /dev/null "$root"/etc/systemd/system/systemd-journald-audit.socket
for unit in systemd-{remount-fs,tmpfiles-setup,getty-generator}.service; do ln -sf /dev/null "$root/etc/systemd/system/$unit"; done
echo server >"$root"/etc/hostname
: >"$root"/etc/fstab
dpkg-deb() { command dpkg-deb "${@/-Zxz/-Znone}"; }
pack_debian "$root/root/kith_test.deb" /run/bin/kith /run/bin/kith "$(dpkg --print-architecture)" ''

# shellcheck disable=SC2016 # the inner shell expands it
unshare --net --mount --pid --ipc --uts --cgroup --fork bash -ec '
    cd "$0"
    mount -t proc none proc && mount --bind -o ro proc/sys proc/sys
    mount -t sysfs -o ro none sys && mount -t cgroup2 none sys/fs/cgroup
    mount -t tmpfs -o mode=755 none dev && mount -t tmpfs -o mode=755 none run
    cp -a /dev/{null,zero,full,random,urandom,tty} dev
    mkdir dev/{pts,shm} && mount -t devpts -o newinstance,ptmxmode=666 none dev/pts && ln -s pts/ptmx dev/ptmx
    mkdir old && pivot_root . old && umount --lazy /old
    exec env -i container=test "$1" --system --unit=multi-user.target' "$root" "$systemd" &
eventually pgrep --parent $! --exact systemd
init=$(pgrep --parent $! --exact systemd)
ip link set lo up
ip link add lan type veth peer name lan netns "$init"
ip addr add 192.0.2.1/24 dev lan && ip link set lan up
server sh -c 'ip addr add 192.0.2.2/24 dev lan && ip link set lan up'
eventually server systemctl is-active multi-user.target
laptop up -s label=laptop
echo milk >/run/laptop/papers/list.txt
laptop folder add papers

laptop invite --name server | guide replicas.md 'Set up a server' 1
eventually says '1 online (server)' laptop status
laptop folder share papers --with server --encrypted
eventually says papers server kith folders
guide replicas.md 'Set up a server' 2
laptop folder wait papers --for server

id=$(server kith status --json | grep '"id"')
guide reach.md 'Dynamic DNS' 1
says home.example.org server kith config get advertise
server kith config unset advertise
server systemctl disable --now kith
server kith config set low_power false
says 'is running as a system service' server kith up
server systemctl is-enabled kith
says 'system service' server kith down
says "$id" server kith status --json
is_alone 1

server kith config set listen.port 443
server kith restart
laptop connect 192.0.2.2:443
guide nas.md 'The system service' 2
server kith folder add /srv/kith

# What root can use, the service's user or sandbox cannot.
server sh -c 'openssl genpkey -algorithm ed25519 -out /etc/kith/key && install -o kith -m 600 /etc/kith/key /var/tmp/key'
for key in /etc/kith/key /var/tmp/key; do
    server kith config set network.key "$key"
    refuses "$key" server kith restart
done
server kith config unset network.key
server sh -c 'cd /etc/systemd/system/kith.service.d && printf "[Service]\nAmbientCapabilities=\n" >ports.conf && systemctl daemon-reload'
server kith config set listen.port 444
refuses 'cannot listen' server kith restart
server sh -c 'rm /etc/systemd/system/kith.service.d/ports.conf && systemctl daemon-reload'
server kith config set listen.port 443
server kith config set network.proxy socks5://me:secret@127.0.0.1:9
server kith restart
server kith config unset network.proxy

server sh -c 'echo KITH__NETWORK__PERIOD=soon >>/etc/kith/environment'
says KITH__NETWORK__PERIOD server kith check
refuses 'not restarted' server dpkg -i kith_test.deb
server sed -i /PERIOD/d /etc/kith/environment
before=$(pid)
server dpkg -i kith_test.deb
[[ $(pid) != "$before" ]]

server kith config set control.hermes_port 60085
printf '[[hooks]]\nevent = "query"\nname = "load"\nallow = ["laptop"]\ncommand = "uptime"\n' | server tee -a /etc/kith/network/default.toml
server kith restart
eventually says 'load average' laptop query load --to server
says SUCCESS server setpriv --reuid kith bash -c 'exec 3<>/dev/tcp/127.0.0.1/60085; echo "PUSH IP:laptop MSG:hello" >&3; head -c 7 <&3'

# A restart in place would keep the old secret.
laptop -p club up -s label=chess
laptop -p club invite | server kith join - --replace
# shellcheck disable=SC2016 # the inner shell expands it
refuses 'variables have changed' server sh -c 'cd /var/lib/kith && curl -sX POST -H "Authorization: Bearer $(cat control.token)" "$(cat control.addr)/api/v1/restart"'
says 'connected to chess' server kith up "$(laptop -p club invite)"
laptop -p third up -s label=choir
says 'connected to choir' server kith up "$(laptop -p third invite)" --replace
is_alone 1

guide nas.md 'A second network' 1
server kith -c /etc/kith-work -p work restart
is_alone 2

server useradd --create-home me
as_me() { server setpriv --reuid me --regid me --clear-groups env -C /home/me HOME=/home/me kith "$@"; }
says 'created a private network' as_me up --no-service --port 9100
as_me stop
server sh -ec 'printf "[Service]\nUser=me\nRestart=always\nExecStart=/usr/bin/kith -p home\n" \
    >/etc/systemd/system/mine.service && systemctl start mine'
eventually as_me status
before=$(pid mine)
as_me config set download_dir /home/me/in
says 'has restarted as your service mine.service' as_me restart
says 'is running as your service mine.service' as_me up
says 'systemctl disable --now mine.service' as_me down
[[ $(pid mine) == "$before" && $(as_me status) != *'to apply'* ]]
is_alone 3
echo 'all steps passed'
