#!/usr/bin/env bash
# Builds target/release/node.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

usage() {
    cat <<'END'
usage: scripts/build.sh [--page]

Builds the program as it is for use, optimised: target/release/node.

  --page  build the page in the browser instead, from web/src into web/dist, from where the program
          takes it in; needs Node.js 26 or newer
END
}

case ${1:-} in
'') ;;
--page)
    lack=$(node_js_lack)
    [[ -z $lack ]] || die "$lack: install Node.js $NODE_JS_LEAST or newer (https://nodejs.org)"
    cd "$ROOT/web"
    page_packages
    exec npm run --silent build
    ;;
-h | --help) usage && exit ;;
*) usage >&2 && exit 2 ;;
esac
need_cargo
cd "$ROOT"
cargo build --release --locked --bin node
