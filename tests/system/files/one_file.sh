#!/usr/bin/env bash
# One file, opened and named more than once at a time, behaves as on a disk: each part below is what
# ext4 does. And what a program writes without ever closing the file is safe after a while.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 2)"
start_mount killed --seed "$(host 3)"
a=$work/a b=$work/b

is() { # WHAT EXPECTED GOT
    [ "$3" = "$2" ] || fail "$1: '$3' instead of '$2'"
}
# shellcheck disable=SC2005,SC2046 # joins the lines with spaces
lines() { echo $(cat "$@"); }

# ---- a mount that is killed under its writers; the other parts run meanwhile ----

# Numbered lines of 1000 bytes, ten a second, into files that stay open.
seq 20000 >"$work/killed/replaced"
python3 - "$work/killed" "$work/writing" <<'END' 2>"$work/writer" &
import sys, time
directory, begun = sys.argv[1:]
files = [open(f"{directory}/{name}", "w") for name in ("replaced", "new")]
number = 0
while True:
    for file in files:
        file.write(str(number).ljust(999) + "\n")
        file.flush()
    number += 1
    if number == 1:
        open(begun, "w").close()
    time.sleep(0.1)
END
pid_of[writer]=$!
wait_for 20 test -e "$work/writing" || die "nothing is written: $(cat "$work/writer")"
kill_ms=$(($(now_ms) + 40000))

# ---- descriptors ----

(
    cd "$a" || exit
    echo old >a
    exec 3<>a
    chmod 600 a
    exec 4<>a
    echo new >&3
    cat <&4
) >"$work/got" 2>&1
is "a write is seen through another descriptor, with a chmod between both" new "$(lines "$work/got")"

python3 - "$a/b" <<'END' || fail "a program that writes a file and keeps it open: status $?"
import subprocess, sys
with open(sys.argv[1], "w") as file:
    file.write("one\n")
    file.flush()
    subprocess.run(["sh", "-c", 'echo two >>"$1"', "sh", sys.argv[1]], check=True)
END
is "an append while another program has the file open" "one two" "$(lines "$a/b")"

: >"$a/c"
tail -s 0.1 -f "$a/c" >"$work/tail" 2>&1 &
pid_of[tail]=$!
has_open() { # PID FILE
    local file
    for file in "/proc/$1/fd"/*; do
        [ "$file" -ef "$2" ] && return
    done
    return 1
}
wait_for 10 has_open "${pid_of[tail]}" "$a/c" || fail "tail does not open the file"
echo one >"$a/c"
echo two >>"$a/c"
tail_shows() { [ "$(lines "$work/tail")" = "$1" ]; }
wait_for 10 tail_shows "one two" || fail "tail -f shows '$(lines "$work/tail")'"

# ---- names ----

# A file's second name moves and is removed while what was written to the file is not published yet:
# no place leads to it any more, and another file may take the first one.
python3 - "$a" <<'END' >"$work/got" 2>&1
import os, sys
for number in range(10):
    directory = f"{sys.argv[1]}/names{number}"
    os.mkdir(directory)
    os.chdir(directory)
    with open("b", "w") as first:
        os.link("b", "a")
        os.rename("a", "c")
        with open("b", "w") as second:
            second.write("old")
            second.flush()
            os.unlink("c")
            print(*(name for name in ("a", "c") if os.path.lexists(name)))
            with open("a", "w") as other:
                other.write("new")
            print(open("a").read(), open("b").read())
END
is "names that are gone, and files" "$(yes new old | head -n 10 | xargs)" "$(lines "$work/got")"

# ---- by the command line ----

echo old >"$a/p" && chmod 640 "$a/p" && setfattr -n user.k -v 1 "$a/p" && ln "$a/p" "$a/q" || fail "ln: status $?"
toystore --node "$(host 1):3001" put p "new" || fail "toystore put: status $?"
is "a file with two names after a put" "new new 640 2" "$(cat "$a/p") $(cat "$a/q") $(stat -c '%a %h' "$b/p")"
is "its attribute" 1 "$(getfattr --only-values -n user.k "$a/q")"
toystore --node "$(host 1):3001" rm p || fail "toystore rm: status $?"
is "the other name after a rm" "new 1" "$(cat "$b/q") $(stat -c %h "$b/q")"

# ---- dates of directories ----

day() { date -d "@$(stat -c %Y "$1")" +%F; }
dated() { # WHERE
    local directory
    for directory in d cp tar/d rsync; do
        is "the date of $directory $1" 2001-02-03 "$(day "$2/$directory")"
    done
}
mkdir "$a/d" && echo x >"$a/d/x" && touch -d 2001-02-03 "$a/d" || fail "touch of a directory"
is "the date of a directory" 2001-02-03 "$(day "$a/d")"
mkdir "$work/from" "$a/tar" && echo x >"$work/from/x" && touch -d 2001-02-03 "$work/from" || die "touch"
cp -a "$work/from" "$a/cp" || fail "cp -a: status $?"
tar -C "$work" --transform 's/^from/d/' -cf - from | tar -C "$a/tar" -xf - || fail "tar: status $?"
rsync -a "$work/from/" "$a/rsync" || fail "rsync -a: status $?"
dated "at once" "$a"
dated "in another mount" "$b"

# ---- holes ----

truncate -s 1G "$a/g" || fail "truncate: status $?"
is "the disk space of a hole" 0 "$(du "$a/g" | awk '{print $1}')"

# ---- what is left by the mount that was killed ----

due() { [ "$(now_ms)" -ge $kill_ms ]; }
wait_for 60 due
# tests/unit/files/test_attribute_changes.c checks, in virtual time, how soon the writes are published.
declare -A seen
published_lines() { awk 'length($0) == 999' "$b/$1" | wc -l; }
is_published() { [ "$(published_lines "$1")" -ge 100 ]; }
for name in replaced new; do
    wait_for 120 is_published $name || fail "$name is not published while it is open"
    seen[$name]=$(published_lines $name)
done
kill -9 "${pid_of[killed]}"
kill -9 "${pid_of[writer]}" 2>/dev/null # unless it ended with its files
wait "${pid_of[killed]}" "${pid_of[writer]}" 2>/dev/null
unset "pid_of[killed]" "pid_of[writer]"

# The file has the first lines without a gap, and at least those that another mount has seen.
damage_of() { # NAME
    awk -v seen="${seen[$1]}" '
        $1 != NR - 1 || length($0) != 999 { print "line " NR " is: " substr($0, 1, 40); bad = 1; exit }
        END { if (!bad && NR < seen) print NR " of " seen " published lines are there" }' "$b/$1"
}
is "a file that is written anew when its mount is killed" "" "$(damage_of replaced)"
is "a new file that is written when its mount is killed" "" "$(damage_of new)"

dated "40 s later" "$a"
dated "40 s later in another mount" "$b"
