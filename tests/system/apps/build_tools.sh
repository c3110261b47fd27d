#!/usr/bin/env bash
# build_tools.sh [DIR]: programs that rename directories and lock files: cargo builds a crate, npm installs
# a package, git moves directories, mv does.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"
export HOME=$work/home GIT_CONFIG_NOSYSTEM=1 npm_config_cache=$work/npm
mkdir -p "$HOME"
git config --global user.name "a tester" && git config --global user.email tester@localhost
git config --global init.defaultBranch main

run() { # WHAT COMMAND...
    local what=$1
    shift
    "$@" >"$work/output" 2>&1 || fail "$what: $(tail -n 5 "$work/output")"
}

# A rustup keeps its toolchains in the home of who has installed it.
build_crate() {
    local home
    home=$(getent passwd "$(id -u)" | awk -F: '{print $6}')
    mkdir -p crate/src
    printf '[package]\nname = "sample"\nversion = "0.1.0"\nedition = "2021"\n' >crate/Cargo.toml
    echo 'fn main() { println!("built"); }' >crate/src/main.rs
    cd crate || return
    run "cargo build" env HOME="$home" cargo build --offline
    [ "$(target/debug/sample)" = built ] || fail "the crate's program does not run"
    echo 'fn main() { println!("built again"); }' >src/main.rs
    run "cargo build, once more" env HOME="$home" cargo build --offline
    [ "$(target/debug/sample)" = "built again" ] || fail "the program is the old one"
    cd ..
}

install_module() {
    mkdir -p module/lib app
    echo '{"name": "module", "version": "1.0.0", "main": "lib/say.js"}' >module/package.json
    echo 'module.exports = () => "required"' >module/lib/say.js
    echo '{"name": "app", "version": "1.0.0"}' >app/package.json
    cd app || return
    run "npm install" npm install --offline --no-audit --no-fund --install-links ../module
    [ "$(node -e 'console.log(require("./node_modules/module")())')" = required ] ||
        fail "node does not find the module"
    run "npm uninstall" npm uninstall --offline --no-audit --no-fund module
    [ ! -e node_modules/module ] || fail "the module is still there"
    cd ..
}

move_in_git() {
    git init -q repository && cd repository || return
    mkdir -p source/parts other
    echo 1 >source/parts/one && echo 2 >source/two && echo 3 >other/three
    git add . && git commit -q -m "first"
    run "git mv of a directory" git mv source renamed
    run "git mv into another" git mv renamed/parts other/parts
    git commit -q -m "moved" || fail "git commit"
    [ "$(git ls-files | tr '\n' ' ')" = "other/parts/one other/three renamed/two " ] ||
        fail "git has: $(git ls-files)"
    [ -z "$(git status --porcelain)" ] || fail "git status: $(git status --porcelain)"
    run "git checkout" git checkout -q HEAD~1
    [ "$(cat source/parts/one)" = 1 ] || fail "the first commit is not there"
    cd ..
}

# Nothing is copied: the files keep their numbers.
move_directories() {
    mkdir -p tree/sub && echo content >tree/sub/file
    local number
    number=$(stat -c %i tree/sub/file)
    run "mv" mv tree moved
    mkdir into && run "mv into a directory" mv moved into
    [ "$(stat -c %i into/moved/sub/file)" = "$number" ] || fail "mv has copied"
    [ ! -e tree ] && [ ! -e moved ] || fail "an old name is there"
    mv into into/moved 2>/dev/null && fail "a directory moves below itself"
    mkdir full && touch full/file
    mv -T into full 2>/dev/null && fail "a directory replaces one that is not empty"
    rm full/file && run "mv over an empty directory" mv -T into full
    [ "$(cat full/moved/sub/file)" = content ] || fail "the file is not where it was moved"
}

all() { # DIR
    mkdir -p "$1/tools" && cd "$1/tools" || die "no directory in $1"
    build_crate
    install_module
    move_in_git
    move_directories
    cd /
}

if ! on_mounts; then
    all "$given"
    exit
fi
mount_alone
all "$work/alone"
mount_client
all "$work/client"
start_mount other --seed "$(host 2)" --host "$(host 22)"
diff -r "$work/client/tools" "$work/other/tools" || fail "another mount sees another tree"
