#!/usr/bin/env bash
# Follows "Samba for guests" in toystore-exports(7), and checks what each guest can do.
. "$(dirname "$0")/export_guests.sh"
command -v smbd >/dev/null || die "Samba is not installed; see fs/packages"
keep_private /etc /var/log /var/{lib,cache}/samba
sed -i '/^\(guest\|alice\):/d' /etc/{passwd,shadow,group,gshadow}
cat >/etc/samba/smb.conf <<END
[global]
    log file = $work/smbd.log
    interfaces = lo
$(recipe "[files]")
$(recipe "[guest]")
$(recipe shadow_copy2)
END
mkdir /run/samba
smbpasswd() { printf 'password of %s\n' "$2" "$2" | command smbpasswd -s "$@"; }
export -f smbpasswd
bash -ec "$(recipe "smbpasswd -a")" || die "the manual's commands fail"
useradd alice && smbpasswd -a alice && install -d -o alice /mnt/toy/files || die "cannot add a user"
smbd --foreground >>"$work/smbd.log" 2>&1 </dev/null &
pid_of['smbd']=$!
wait_for 60 smbclient //10.0.0.1/files -U "alice%password of alice" -c ls || die "the server does not answer"
# Samba's module belongs to the system's Python.
/usr/bin/python3 -B "$system_tests/apps/export_samba_guests.py" "$(recipe "smbpasswd -d")" || fail "the guests"
