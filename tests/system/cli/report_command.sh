#!/usr/bin/env bash
# toystore report: its contents, its file, and that it has no secret, key or file content, even with debug logs.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
# shellcheck source=tests/system/cli/report_machine.sh
. "$(dirname "$0")/report_machine.sh"

# Everything that must stay private is in the file `private`, or contains "canary". The cluster is in a rotation.
secret_file=$work/secret retired=$(toystore secret) phrase="a canary of my own choice, with spaces and well over sixty characters"
(umask 077 && toystore secret >"$secret_file" && echo "$phrase" >>secret)
password=$(ts 1 secret --http) limited=$(ts 1 secret --http --read-only)
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout tls.key -out tls.crt 2>/dev/null
(umask 077 && cat tls.crt tls.key >/etc/toystore/tls.pem)
cat >node.conf <<END
# the old secret was $retired, and password = canary
secret-file = secret # canary
http = $(host 1):8080
http-cert = /etc/toystore/tls.pem
log-level = debug
END
export TOYSTORE_TOKEN=canary
start_s3_cluster 1 --config node.conf --partitions 16 "${production_probes[@]}"
start_mount m --name m --seed "$(host 1)" --secret-file "$secret_file" -d -o timeout=25,log-level=debug,x-token=canary \
    "${production_probes[@]}"
{
    cat secret
    grep -v '^-' tls.key
    printf '%s\n' "$retired" "$password" "${limited#*:}" "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" canary 63616e617279
} >private
ts 1 key add imported --import <<<"canary-id canary-key" >/dev/null || die "cannot import a key"
mkdir m/bucket
echo canary | tee content >m/bucket/visible-name
yes canary | head -c 100000 >m/bucket/large
setfattr -n user.note -v canary m/bucket/large && ln -s canary m/link && grep -rq canary m/bucket || fail "the mount fails"
curl -fsSk -u "admin:$password" "https://$(host 1):8080/.toystore/metrics" >/dev/null || fail "HTTP fails"
curl -sk -u canary:canary "https://$(host 1):8080/.toystore/metrics" >/dev/null
wait_for 20 curl -fsSk --aws-sigv4 aws:amz:us-east-1:s3 -u canary-id:canary-key -H "x-amz-content-sha256: UNSIGNED-PAYLOAD" \
    -T content "https://$(s3_address 1)/bucket/object" || fail "S3 fails"
ts 1 mirror bucket --state mirror.state -- env TOKEN=canary false 2>>n1.log

# Secrets in the wrong places, and the lines of other programs.
mkdir /etc/toystore/mirrors
echo 'RECEIVER="sshpass -p canary ssh far toystore receive bucket"' >/etc/toystore/mirrors/far
printf '%s\n' "canary" "token = canary" "canary+in/base64=" "zone = $retired" "weight = 70" "$(cat tls.key)" >/etc/toystore/toystored.conf
toystored --config /etc/toystore/toystored.conf 2>>n1.log
for text in "$phrase" "$retired" "$password" "${limited#*:}" "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"; do
    toystored --weight="$text" 2>>n1.log
done
echo "+ export TOKEN=canary" >>n1.log
printf '%s\n' "//far/canary /mnt/far cifs password=canary" "$(host 1) /mnt/toy toystore nofail,password=canary" >/etc/fstab
printf 'Jan  2 03:04:05 here %s\n' "mount.toystore[7]: from syslog" "sudo: COMMAND=canary toystored: x" "toystore[8]: canary" >/var/log/syslog
grep -qF -- "$retired" n1.log && grep -q "a canary of" n1.log || die "the log has no secret to remove"

is_private() { ! { zcat report.tgz && cat said; } | grep -aFf private || fail "line ${BASH_LINENO[0]}: the report has a secret"; }
umask 0
report 0
is_private
[ "$(stat -c %a report.tgz)" = 600 ] || fail "others can read the report"
has_members n1 m
has "may contain file names" said
has "may contain file names" got/README
has "^toystore: [0-9]" got/machine/system.txt
has "hold-upgrade: absent" got/machine/system.txt
has "^weight = 70" got/machine/toystored.conf
has "^nofail" got/machine/fstab.txt
has "^log-level = debug" got/machine/toystored-*/options.txt
has "^timeout = 25" got/machine/mount.toystore-*/options.txt
has copies got/cluster/config.json
has "Z debug: " got/logs/toystored-*
has visible-name got/logs/mount.toystore-*
has "from syslog" got/logs/system/syslog
python3 -c 'import json, sys; [json.load(open(name)) for name in sys.argv[1:]]' got/cluster/* got/members/*/* || fail "bad JSON"

touch /etc/toystore/hold-upgrade
report 3 --node "$(host 9)" --json
is_private
has '"complete": false' said
has "hold-upgrade: exists" got/machine/system.txt
misses ".*no member answers"

# The file.
name=$(toystore report 2>said) && [[ $name == toystore-report-*.tar.gz && -s $name ]] || fail "no default name: $(cat said)"
toystore report - 2>said | tar -tz | grep README >/dev/null || fail "no archive on standard output"
toystore report - >/dev/full 2>said
[ $? = 1 ] || fail "a lost archive is not noticed"
ln -s absent dangling
says 1 "File exists" report content
says 1 "File exists" report dangling
says 1 "Is a directory" report got
says 1 "No such file" report absent/file
says 2 "empty" report ""
[ "$(cat content)" = canary ] && [ ! -e absent ] || fail "the report has changed another file"
mkdir small && mount -t tmpfs -o size=4k none small || die "no small disk"
says 1 "No space left" report small/report.tgz
[ -z "$(ls -A small)" ] || fail "half an archive stays"
