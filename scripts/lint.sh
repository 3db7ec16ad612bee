#!/usr/bin/env bash
# Lints the shell, Python, TypeScript and JavaScript files. A new file is checked without being listed anywhere;
# scripts/lint-exempt.txt lists the files that are older than the linters.
set -euo pipefail
shopt -s inherit_errexit
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
source "$ROOT/scripts/toolchain.sh"
cd "$ROOT"

# Prints the files with one of these extensions, except those that are generated or exempt.
files() { # EXTENSIONS
    find . -type d \( -name '.?*' -o -name target -o -name node_modules -o -path ./web/dist -o -path ./profiles \
        -o -path ".${TARGET_DIR#"$ROOT"}" \) -prune -o -type f ! -path ./web/src/openapi.ts -printf '%P\n' |
        awk -v pattern="[.]($1)\$" 'NR == FNR { exempt[$0]; next } $0 ~ pattern && !($0 in exempt)' \
            scripts/lint-exempt.txt - | LC_ALL=C sort
}

lint_shell() {
    local checked
    mapfile -t checked < <(files sh)
    shellcheck -x "${checked[@]}" .ci/run dist/debian/p*
}

lint_python() {
    local checked file program
    local -A sources=()
    mapfile -t checked < <(files py)
    use_python_packages lint ruff==0.17.8 mypy==2.5.0
    ruff check --config scripts/ruff.toml --quiet --no-cache "${checked[@]}"
    # One run for each directory, because several programs have modules of the same name. Tests need no annotations.
    for file in "${checked[@]}"; do
        [[ /$file =~ /(tests?/|test_[^/]*$) ]] || sources[$(dirname "$file")]+=$file$'\n'
    done
    for program in "${!sources[@]}"; do
        mapfile -t checked <<<"${sources[$program]%$'\n'}"
        mypy --config-file scripts/mypy.ini --no-error-summary --cache-dir "$TOOLS/lint/cache" "${checked[@]}"
    done
}

lint_javascript() {
    local checked
    mapfile -t checked < <(files '[cm]?[jt]sx?')
    ((${#checked[@]})) || return 0
    (cd web && page_packages)
    web/node_modules/.bin/oxlint --config web/.oxlintrc.json --deny-warnings "${checked[@]}"
}

(($#)) || set -- shell python javascript
for language in "$@"; do
    case $language in
    shell | python | javascript) "lint_$language" ;;
    *) die 'usage: scripts/lint.sh [shell] [python] [javascript]' ;;
    esac
done
