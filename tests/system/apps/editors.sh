#!/usr/bin/env bash
# editors.sh [DIR]: what people do with files all day: vim, sed -i, make, install, patch, temporary
# files, virtual environments, packages, locks.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"
export HOME=$work
sources=8
[ -z "${TOYSTORE_LONG:-}" ] || sources=300

is() { # WHAT EXPECTED GOT
    [ "$3" = "$2" ] || fail "$1 in $place: '$3' instead of '$2'"
}

# try WHAT COMMAND...: it succeeds.
try() {
    local what=$1
    shift
    "$@" >"$work/output" 2>&1 </dev/null || fail "$what in $place: status $?: $(tail -n 5 "$work/output")"
}

# vim writes over a file or puts another one in its place, with a backup and a swap file, while
# somebody else has the file open and it has a second name.
edit_with_vim() {
    local copy expected
    mkdir vim && cd vim || return
    for copy in yes no auto; do
        echo "the old word" >text && chmod 640 text && ln text name
        exec 3<text
        try "vim, backupcopy=$copy" vim -Nu NONE -es text -c "set backup backupskip= backupcopy=$copy directory=." \
            -c "%s/old/new/" -c "call writefile(glob('.text.sw*', 1, 1), '$work/swap')" -c wq
        expected="the new word"
        [ $copy != no ] || expected="the old word"
        is "vim, backupcopy=$copy: the text" "the new word" "$(cat text)"
        is "vim, backupcopy=$copy: the backup" "the old word" "$(cat text~)"
        is "vim, backupcopy=$copy: the mode" 640 "$(stat -c %a text)"
        is "vim, backupcopy=$copy: a descriptor from before" "$expected" "$(cat <&3)"
        is "vim, backupcopy=$copy: the second name" "$expected" "$(cat name)"
        is "vim, backupcopy=$copy: its swap file" .text.swp "$(cat "$work/swap")"
        exec 3<&-
        rm text text~ name "$work/swap"
    done
    is "what vim leaves behind" "" "$(ls -A)"
    cd ..
}

edit_with_sed() {
    mkdir sed && cd sed || return
    echo "the old word" >text && chmod 750 text && ln -s text link
    exec 3<text
    try "sed -i" sed -i.backup 's/old/new/' text
    is "sed -i: text, backup, mode, a descriptor from before" \
        "the new word, the old word, 750, the old word" "$(cat text), $(cat text.backup), $(stat -c %a text), $(cat <&3)"
    exec 3<&-
    try "sed -i --follow-symlinks" sed -i --follow-symlinks 's/new/third/' link
    is "sed -i --follow-symlinks" "the third word, text" "$(cat text), $(readlink link)"
    cd ..
}

# What make has made: targets by name.
made() {
    make 2>&1 | sort | paste -sd ' '
}

build_with_make() {
    local i objects=
    mkdir -p project && cd project || return
    for ((i = 1; i <= sources; i++)); do
        echo "int f$i(void) { return $i; }" >"f$i.c"
        objects+=" f$i.o"
    done
    echo "int f1(void);" >f.h
    printf '#include "f.h"\nint main(void) { return f1() - 1; }\n' >main.c
    printf '%s\n' "program: main.o$objects" $'\t@$(CC) -o $@ $^ && echo $@' \
        "%.o: %.c" $'\t@$(CC) -c -o $@ $< && echo $@' "main.o: f.h" >Makefile
    is "make of everything" "$(xargs -n 1 <<<"main.o program$objects" | sort | xargs)" "$(made)"
    try "the program that was made" ./program
    is "make again" "make: 'program' is up to date." "$(made)"
    touch f2.c
    is "make after a touch" "f2.o program" "$(made)"
    sed -i 's/- 1/- 2/' main.c
    is "make after sed -i" "main.o program" "$(made)"
    ./program && fail "the program in $place is an old one"
    echo "int f1(void); /* changed */" >f.h
    is "make after a change of a header" "main.o program" "$(made)"
    mv f3.c x && sleep 0.01 && cp x f3.c && rm x
    is "make after cp" "f3.o program" "$(made)"
    is "make at last" "make: 'program' is up to date." "$(made)"
    cd ..
}

install_and_patch() {
    local inode
    try "install -D" install -D -m 4711 project/program root/usr/bin/program
    is "the mode of install" 4711 "$(stat -c %a root/usr/bin/program)"
    cmp project/program root/usr/bin/program || fail "install in $place"
    try "install -p" install -p -m 644 project/f1.c root/f1.c
    is "the date of install -p" "$(stat -c %Y project/f1.c)" "$(stat -c %Y root/f1.c)"
    inode=$(stat -c %i root/f1.c)
    try "install -C" install -C -m 644 project/f1.c root/f1.c
    is "install -C of the same file" "$inode" "$(stat -c %i root/f1.c)"

    seq 100 >old && sed 's/^50$/fifty/; 90d' old >new && cp old text && chmod 600 text
    diff -u old new >changes
    try patch patch -b text changes
    cmp text new && cmp text.orig old || fail "patch in $place"
    is "the mode after patch" 600 "$(stat -c %a text)"
    try "patch -R" patch -R text changes
    cmp text old || fail "patch -R in $place"
}

temporary_files() {
    local name
    name=$(mktemp -p .) && echo x >"$name" || fail "mktemp in $place"
    is "the mode of mktemp" 600 "$(stat -c %a "$name")"
    name=$(mktemp -d -p .) && echo x >"$name/x" || fail "mktemp -d in $place"
    is "the mode of mktemp -d" 700 "$(stat -c %a "$name")"
    try "a file without a name" python3 -c '
import os, sys
file = os.open(sys.argv[1], os.O_TMPFILE | os.O_RDWR, 0o600)
os.write(file, b"x" * 100000)
assert os.pread(file, 200000, 0) == b"x" * 100000, "it reads something else"
assert os.fstat(file).st_nlink == 0, "it has a name"
os.link(f"/proc/self/fd/{file}", sys.argv[1] + "/named", src_dir_fd=file, follow_symlinks=True)
assert os.path.getsize(sys.argv[1] + "/named") == 100000, "it has another size under its name"' "$place"
}

virtual_environment() {
    local how
    for how in --copies --symlinks; do
        try "python3 -m venv $how" /usr/bin/python3 -m venv --without-pip $how "venv$how"
        is "the python of venv $how" "$PWD/venv$how" "$("./venv$how/bin/python" -c 'import sys; print(sys.prefix)')"
    done
}

# dpkg puts a hard link of the old file aside, the new one in its place, and syncs.
install_packages() {
    local version
    mkdir -p debian/usr/share/sample
    for version in 1 2; do
        make_package "$version"
        try "dpkg -i of version $version" install_package debian
        diff -r "$work/package/usr" debian/usr || fail "the files of version $version in $place"
    done
    is "the version that dpkg knows" 2 "$(dpkg-query --admindir=debian/var/lib/dpkg -f '${Version}' -W sample)"
}

# Four shells count with a lock and write a log without one.
count_with_locks() {
    local i counters=()
    echo 0 >count
    for i in 1 2 3 4; do
        for _ in {1..25}; do
            # shellcheck disable=SC2016 # the inner shell expands it
            flock count.lock sh -c 'echo $(($(cat count) + 1)) >count'
            echo "a line of $i" >>log
        done &
        counters+=($!)
    done
    wait "${counters[@]}"
    is "what four shells have counted" 100 "$(cat count)"
    is "the lines of four shells" 100 "$(grep -c '^a line of [1-4]$' log)"
    exec 3>count.lock
    flock 3
    flock -n count.lock true && fail "a lock is given twice in $place"
    exec 3>&-
    flock -n count.lock true || fail "a lock outlives its holder in $place"
}

all_day() { # DIR
    place=$1
    cd "$place" || die "no directory $place"
    edit_with_vim
    edit_with_sed
    build_with_make
    install_and_patch
    temporary_files
    virtual_environment
    install_packages
    count_with_locks
    cd /
}

if ! on_mounts; then
    all_day "$given"
    exit
fi
mount_alone
all_day "$work/alone"
mount_client
all_day "$work/client"
start_mount other --seed "$(host 2)"
place="another mount"
cd "$work/other/project" || die "no project in $place"
is "make" "make: 'program' is up to date." "$(made)"
cd /
true
