#!/usr/bin/env bash
# two_releases.sh OTHER: OTHER is a toystored that was built on another release of Debian, with
# another RocksDB and OpenSSL. A data directory moves between both programs without a repair, each
# repairs the other's files without loss, and both form one cluster. tests/platforms runs this.
. "$(dirname "$0")/../lib.sh"
other=$1

run_node() { # PROGRAM
    TOYSTORED=$1 start_node 1
    wait_for 60 settled 1 1 || die "$1 does not start"
}
write_keys() { # PROGRAM PREFIX; the second start turns the log into tables
    run_node "$1"
    put_keys 1 "$2" 50
    stop_node 1
    run_node "$1"
    stop_node 1
}
read_keys() { # PROGRAM
    run_node "$1"
    check_keys 1 here 50
    check_keys 1 other 50
    stop_node 1
}

write_keys toystored here
write_keys "$other" other
read_keys toystored
read_keys "$other"
! grep -qE "damaged|corrupt" "$work/n1.log" || fail "a healthy directory was repaired"
for program in toystored "$other" toystored; do
    rm "$work/d1/db/CURRENT"
    read_keys "$program"
done

rm -r "$work/d1"
secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
start_node 1 --secret-file "$secret_file"
TOYSTORED=$other start_node 2 --secret-file "$secret_file"
wait_for 60 settled 2 2 || die "the two programs do not form a cluster"
put_keys 1 from_here 10
put_keys 2 from_other 10
check_keys 2 from_here 10
check_keys 1 from_other 10
