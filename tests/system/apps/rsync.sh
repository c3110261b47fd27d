#!/usr/bin/env bash
# rsync.sh [DIR]: rsync, cp and tar keep all there is of a tree with everything in it, and a second
# rsync finds nothing to do.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"
facts() { python3 "$(dirname "$0")/tree_facts.py" "$1"; }
small=60
user=1234 group=4321
[ -n "$(awk '$1 <= 1234 && $1 + $3 > 4321' /proc/self/uid_map)" ] ||
    { user=0 group=0 && skip_part "this user namespace has no second user"; }
[ -z "${TOYSTORE_LONG:-}" ] || small=20000

# make_tree DIR [acl]
make_tree() {
    local tree=$1 i name
    mkdir -p "$tree/directory/with/more" "$tree/small" "$tree/empty"
    for ((i = 0; i < small; i++)); do
        echo "$i" >"$tree/small/$i"
    done
    head -c 3000000 /dev/urandom >"$tree/large"
    : >"$tree/nothing"

    # Several names of one file, in one directory and in two; of a symlink, too.
    echo linked >"$tree/first" && ln "$tree/first" "$tree/second" && ln "$tree/first" "$tree/directory/third"
    ln "$tree/large" "$tree/directory/large"
    ln -s "no such file" "$tree/dangling" && ln -P "$tree/dangling" "$tree/directory/dangling"
    ln -s . "$tree/empty/self"
    mkfifo "$tree/fifo"

    # Holes before, between and behind what is written.
    truncate -s 5000000 "$tree/hole"
    for i in 100 500; do
        dd if="$tree/large" of="$tree/hole" bs=4096 count=3 seek=$i conv=notrunc status=none
    done

    for name in "a space" -dash "new"$'\n'"line" "*" 'back\slash' "quote\"'" .hidden $'\xff\xfe' ünï "%2F" \
        "$(printf 'x%.0s' {1..255})" "trailing." "a:b" "#" "~"; do
        echo "$name" >"$tree/directory/with/$name"
    done

    # Extended attributes, of files and directories; of everything where root gives them.
    setfattr -n user.text -v "some words" "$tree/first"
    setfattr -n user.bytes -v "0x00ff0a00" "$tree/first"
    setfattr -n user.empty "$tree/large"
    setfattr -n user.long -v "$(printf 'y%.0s' {1..1500})" "$tree/directory"
    if setfattr -n trusted.words -v "for root" "$tree/large" 2>/dev/null; then
        setfattr -h -n trusted.words -v "of a symlink" "$tree/dangling"
        setfattr -n security.words -v "more" "$tree/directory/with"
        # net_bind_service, permitted and effective
        setfattr -n security.capability -v 0x0100000200040000000000000000000000000000 "$tree/small/1"
        mknod "$tree/device" c 1 3
    else
        skip_part "only root can set trusted attributes"
    fi
    if [ "${2:-}" = acl ]; then
        setfacl -m u:$user:rwx,g:$group:r "$tree/small/2" || die "the disk of the test has no access control lists"
        setfacl -m u:$user:rx -m d:u:$user:rwx -m d:o:- "$tree/directory"
    fi

    # Owners, before the set-id bits that a change of them takes away.
    chown $user:$group "$tree/small/3" "$tree/small/4" "$tree/empty"
    chown -h $user:$group "$tree/directory/dangling"
    chmod 4755 "$tree/small/3" && chmod 2711 "$tree/small/4" && chmod 6700 "$tree/small/5"
    chmod 2775 "$tree/empty" && chmod 1777 "$tree/directory/with/more"
    chmod 000 "$tree/small/6" && chmod 444 "$tree/small/7"

    touch -d "2001-02-03 04:05:06.123456789 UTC" "$tree/first" "$tree/empty" "$tree/fifo"
    touch -h -d "1999-12-31 23:59:59 UTC" "$tree/dangling"
    # For rsync all times of the present second are one, but for those of regular files.
    touch -h -d yesterday "$tree/empty/self" "$tree/directory/with/more"
    [ ! -e "$tree/device" ] || touch -d yesterday "$tree/device"
    touch -d "1970-01-01 00:00:00 UTC" "$tree/small/8" && touch -d "2040-05-06 UTC" "$tree/small/9"
    touch -d "1985-01-01 UTC" "$tree/directory/with" "$tree/small" "$tree/directory" "$tree"
}

# same WHAT DIR: nothing of the tree has changed on its way there.
same() {
    facts "$2" >"$work/got" 2>&1 || fail "$1: $(tail -n 1 "$work/got")"
    diff "$work/facts" "$work/got" >"$work/difference" ||
        fail "$1 (>) is not what was copied (<): $(head -n 12 "$work/difference" | sed "s,\(.\{300\}\).*,\1...,")"
}

# twice WHAT FROM TO [options]
twice() {
    local what=$1 from=$2 to=$3 said
    shift 3
    said=$(rsync -aHAXS --numeric-ids "$@" "$from/" "$to/" 2>&1) && [ -z "$said" ] ||
        fail "rsync $what: $(head -n 10 <<<"$said")"
    said=$(rsync -aHAXS --numeric-ids --itemize-changes "$@" "$from/" "$to/" 2>&1) && [ -z "$said" ] ||
        fail "a second rsync $what still finds: $(head -n 10 <<<"$said")"
}

# The files of two directories are the same ones.
shared() { # WHAT DIR DIR
    local path others=
    while IFS= read -r -d '' path; do
        [ "$2/$path" -ef "$3/$path" ] || others+=" $(printf %q "$path")"
    done < <(cd "$2" && find . -type f -print0)
    [ -z "$others" ] || fail "$1 are not hard links: ${others:0:300}"
}

copies() { # DIR [acl]
    local place=$1 tree=$work/tree${2:-} all
    make_tree "$tree" "${2:-}"
    facts "$tree" >"$work/facts" || die "the tree cannot be read"

    twice "to $place" "$tree" "$place/rsync"
    same "the copy of rsync in $place" "$place/rsync"
    twice "back from $place" "$place/rsync" "$work/back${2:-}"
    same "what rsync brings back from $place" "$work/back${2:-}"

    # One file is changed, and only that one is new beside the last copy.
    twice "--link-dest in $place" "$place/rsync" "$place/next" --link-dest=../rsync
    shared "files of rsync --link-dest in $place" "$place/rsync" "$place/next"
    rm -rf "$place/next"
    same "the older copy, once the newer one is deleted, in $place" "$place/rsync"

    cp -a "$place/rsync" "$place/cp" || fail "cp -a in $place: status $?"
    same "the copy of cp -a in $place" "$place/cp"
    cp -al "$place/cp" "$place/links" || fail "cp -al in $place: status $?"
    shared "files of cp -al in $place" "$place/cp" "$place/links"
    rm -rf "$place/links"
    same "the files of cp -al, once the links are gone, in $place" "$place/cp"

    mkdir "$place/tar"
    all=(--xattrs --xattrs-include='*' --numeric-owner ${2:+--acls} --warning=no-timestamp)
    tar -C "$place/cp" "${all[@]}" --sparse -cf "$work/archive" . &&
        tar -C "$place/tar" "${all[@]}" -xpf "$work/archive" ||
        fail "tar in $place: status $?"
    same "the copy of tar in $place" "$place/tar"
}

if ! on_mounts; then
    copies "$given" acl
    exit
fi
mount_alone -o acl
copies "$work/alone" acl
mount_client
copies "$work/client"
start_mount other --seed "$(host 2)"
same "the copy of rsync, from another mount," "$work/other/rsync"
true
