#!/usr/bin/env bash
# Follows "NFS for guests" in toystore-exports(7), and checks what each guest can do.
. "$(dirname "$0")/export_guests.sh"
command -v ganesha.nfsd >/dev/null || die "nfs-ganesha is not installed; see fs/packages"
for guest in 7 8 99; do ip address add "10.8.0.$guest/32" dev lo || die "no address"; done
bash -ec "$(recipe "--root projects/guest")" || die "the manual's commands fail"
mkdir /run/ganesha
cat >"$work/ganesha.conf" <<END
NFS_KRB5 { Active_krb5 = false; }
NFSv4 { RecoveryRoot = /run/ganesha; Graceless = true; }
$(recipe "Pseudo = /guest")
END
ganesha.nfsd -F -f "$work/ganesha.conf" -L "$work/ganesha.log" -p /run/ganesha/pid &
pid_of['ganesha']=$!
wait_for 60 nfs-ls "nfs://10.8.0.7/guest?version=4" || die "the server does not answer"
PYTHONPATH=$system_tests/mount python3 -B "$system_tests/apps/export_nfs_guests.py" "$work/ganesha.conf" "${pid_of[ganesha]}" ||
    fail "the guests"
