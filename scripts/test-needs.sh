# shellcheck shell=bash
# Installs what the system and platform tiers of test.sh need. Sourced by it, never executed.

# command:Debian package
NEEDS=(cc:gcc openssl:openssl ip:iproute2 nft:nftables iptables:iptables curl:curl jq:jq ps:procps
    mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs mkfs.exfat:exfatprogs mount.exfat-fuse:exfat-fuse setpriv:util-linux script:bsdutils mount:mount python3:python3 shellcheck:shellcheck unzip:unzip man:man-db
    bindfs:bindfs faketime:faketime setfacl:acl rsync:rsync groff:groff-base mandoc:mandoc zsh:zsh fish:fish
    fuser:psmisc git:git sqlcipher:sqlcipher ssh:openssh-client /usr/sbin/sshd:openssh-server
    /usr/sbin/miniupnpd:miniupnpd-nftables
    systemd-analyze:systemd) # not systemd-sysv: nothing is started or replaced
# Without these, some tests or steps are skipped.
OPTIONAL_NEEDS=(busybox:busybox dpkg-deb:dpkg zip:zip)
WINE_NEEDS=(wine:wine /usr/lib/wine/wine64:wine64)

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

has_libtorrent() {
    /usr/bin/python3 -c 'import libtorrent' 2>/dev/null
}

install_needs() { # FOR_WINDOWS FOR_WINE
    local for_windows=$1 for_wine=$2 missing lack as_root='' needs=("${NEEDS[@]}")
    can_install_packages && as_root=1 && needs+=("${OPTIONAL_NEEDS[@]}")
    if [[ -n $as_root && $(uname -m) == x86_64 ]]; then
        [[ -z $for_windows ]] || needs+=("${MINGW_NEEDS[@]}")
        [[ -z $for_wine ]] || needs+=("${WINE_NEEDS[@]}")
    fi
    mapfile -t missing < <(missing_packages "${needs[@]}")
    # Chromium needs a font to draw text.
    has_browser || missing+=(chromium fonts-dejavu-core)
    has_yaml || missing+=(python3-yaml)
    has_libtorrent || missing+=(python3-libtorrent)
    python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
    # Debian's Node.js is too old.
    lack=$(node_js_lack)
    [[ -z $lack ]] || die "$lack: install Node.js $NODE_JS_LEAST or newer with npm (https://nodejs.org)"
    ((${#missing[@]})) || return 0
    [[ -n $as_root ]] || die "missing: ${missing[*]}. As root on Debian: apt-get install ${missing[*]}"
    say "installing ${missing[*]}"
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}
