# shellcheck shell=bash
# The commands that need only one node. That node stays for recipes.sh.
# shellcheck disable=SC2016,SC2154 # the steps expand their own variables, and record.sh sets the others
run_node 1
run_node 11
is_up 1 1
is_up 11 1
run_mount ../mnt/toy --seed 127.0.0.1 --host 127.0.0.20 --name client
export toy=$work/mnt/toy
since 4 && succeeds 'toystore config history on'
since 5 && succeeds 'toystore config retention none'

# ---- files
seq 50000 >large
exact 'toystore put docs/a text && toystore put docs/sub/large <large && toystore --strict get docs/a'
exact 'toystore get docs/sub/large | cksum'
exact 'toystore ls && toystore ls docs | sort'
since 4 && exact 'toystore ls docs'
json 'toystore --json ls docs'
json 'toystore --json get docs/a'
exact 'toystore put docs/gone x && toystore rm docs/gone'
fails 'toystore get docs/gone'
fails 'toystore rm docs/gone'
fails 'toystore ls nowhere'
fails 'toystore get'
fails 'toystore no-such-command'
fails 'toystore --node 127.0.0.99 ls'
exact 'stat -c %u:%a "$toy/docs/a"'
exact 'mkdir -m 711 "$toy/closed" && toystore put closed/new x && stat -c %a "$toy/closed/new"'
ln -s a "$toy/docs/link"
exact 'toystore get docs/link'
exact 'toystore put docs/link x && toystore get docs/a'
rm "$toy/docs/link"
toystore put docs/a text
if since 4; then
    rows 'toystore ls -l docs'
    report rows 'du docs'
    exact 'toystore quota docs 50G 1000'
    report rows quota
    report rows 'quota docs'
    exact 'toystore quota docs none'
fi
if since 5; then
    report rows 'du --physical docs'
    exact 'toystore class docs copies --compress off --snapshots on'
    report rows class
    report rows 'class docs'
    succeeds 'toystore class docs --rewrite'
    exact 'toystore class docs none'
    for words in help 'help put' -h --help --version; do succeeds "toystore $words"; done
fi
since 6 && exact 'ln -s a "$toy/docs/l" && toystore get --no-follow docs/l && toystore put --no-follow docs/l x && toystore get docs/l'

# ---- reports
shows_history() { toystore status | grep -q '^history  *yes'; }
! since 4 || wait_for 120 shows_history || die "the node does not read the setting"
wait_for 60 toystore status || die "the cluster is not healthy"
for words in status 'stat docs/a' 'locate docs/a' ring 'ring --plan join'; do report fields "$words"; done
report rows members
report rows repair
succeeds 'toystore status --no-wait'
succeeds 'toystore status --wait 60'
since 4 && succeeds 'toystore status 2>&1 | grep "all is well"'
since 4 && fields 'toystore status -v'
since 4 && report fields config
since 5 && report rows disks
if since 6; then
    for words in check 'check docs' losses log; do report rows "$words"; done
    # An idle node has no latencies.
    json 'toystore --json top 1 & while kill -0 $! 2>/dev/null; do toystore get docs/a >/dev/null; done; wait $!'
    succeeds 'toystore top 1'
fi
since 6 && record any 'toystore status >&- 2>&- # closed output'
if since 7; then
    report rows clock
    succeeds 'toystore clock --confirm'
    exact 'toystore losses --check'
    for setting in backup-interval mirror-interval; do
        for value in 2d none default; do exact "toystore config $setting $value && toystore config $setting"; done
    done
    report rows 'log --last 3'
    report rows 'log --since 2h'
fi
if since 8; then
    report fields upgrade
    succeeds 'toystore upgrade --finish'
    rows 'flock "$toy/docs/a" toystore locks'
    json 'flock "$toy/docs/a" toystore --json locks docs'
    fails 'toystore resume'
fi
# A collection appears in the next reports as a brief movement, so it comes last, and each form has its own cluster.
json 'toystore --node 127.0.0.11 --json collect'
fields 'toystore collect'

# ---- snapshots
if since 4; then
    succeeds 'toystore snapshot first' # takes up to seven minutes with protocol version 4
    exact 'toystore rm docs/a && toystore get --at first docs/a && toystore ls --at first docs'
    succeeds 'toystore undelete --at first docs/a && toystore rm docs/a && toystore undelete docs/a'
    fails 'toystore undelete docs/a'
    fields 'toystore history | grep first'
    json 'toystore --json history'
    json 'toystore --json history docs/a'
    fields 'toystore history docs/sub/large'
    exact 'toystore backup --at first at.tar docs && tar -tf at.tar | grep -vx ./ | sort'
    report rows 'config history'
fi
if since 6; then
    succeeds 'toystore put docs/new x && toystore snapshot second'
    report rows 'diff first docs --to second'
    report rows 'diff first'
    succeeds 'toystore snapshot --release second'
fi
if since 5; then
    record any 'toystore snapshot status && toystore snapshot --release status'
    succeeds 'toystore history --acknowledge'
    succeeds 'toystore config history-limit 500G && toystore config history-limit none'
    for words in retention history-limit stripe; do report rows "config $words"; done
fi
if since 4; then
    succeeds 'toystore rm docs/sub/large && toystore history --forget docs/sub/large'
    succeeds 'toystore snapshot --release first && toystore config history off'
fi

# ---- backups
if since 3; then
    exact 'toystore backup all.tar && toystore backup docs.tar docs && tar -tf docs.tar | grep -vx ./ | sort'
    exact 'tar -tf docs.tar | grep -cx ./ || true'
    exact 'stat -c %a docs.tar'
    exact 'toystore restore docs.tar copy && toystore backup - docs | toystore restore - piped && toystore ls piped | sort'
    record any 'tar -rf docs.tar large && toystore restore docs.tar appended'
    exact 'tar -cf empty.tar -T /dev/null && toystore restore empty.tar nothing'
    fails 'head -c 2000 all.tar | toystore restore - cut'
    fails 'toystore restore missing.tar'
fi
if since 4; then
    mkdir week
    night() { exact "toystore put t/$1 x && toystore backup week/$1.tar t --index index && tar -tf week/$1.tar | grep -vx ./ | sort"; }
    night 1
    night 2
    night 3
    exact 'for n in 1 2 3; do toystore restore week/$n.tar steps || exit; done && toystore ls steps | sort'
    record any 'toystore restore week/2.tar steps # an earlier increment again'
    rm index
    night 4
    night 5
    record any 'toystore restore week whole # a new full backup in the directory'
    record any 'for n in 6 7; do toystore put t/$n x && toystore backup same.tar t --index same || exit; done'
fi
if since 5; then
    exact 'toystore backup --live live.tar t && toystore restore live.tar one --only 2 && toystore ls one'
    succeeds 'sh "$service/backup" "$PWD/nightly" && sh "$service/backup" "$PWD/nightly"'
    fails_since 7 'mkdir -m 777 open && sh "$service/backup" "$PWD/open"'
    exact 'echo x >open/kept.tar && toystore backup open/kept.tar t && stat -c %a open/kept.tar'
fi
if since 6; then
    exact 'toystore restore --check live.tar && toystore restore live.tar set --settings --accept-loss'
    fails 'mkdir gap && cp week/[13].tar gap && toystore restore gap gap'
    fails_since 7 'mkdir blank && cp live.tar blank/1.tar && cp empty.tar blank/2.tar && toystore restore blank blank'
    fails_since 7 'toystore put t/8 x && toystore backup elsewhere.tar t --index index && ssh far toystore put t/1 x &&
        ssh far toystore backup other.tar t --index index # the index of another cluster'
fi
if since 6; then
    record any 'mkdir -m 775 team && chgrp 50 team && toystore backup team/1.tar t --index team/index && chown 1000 team/index &&
        toystore backup team/2.tar t --index team/index # the index of a member of the group'
fi
if since 7; then
    rows 'toystore backup --check index'
    exact 'toystore restore live.tar rules --lifecycle'
fi
since 4 && succeeds 'toystore config history on'

# ---- trees
if since 8; then
    exact 'toystore cp t/1 single && toystore cp -r t tree && toystore ls tree'
    json 'toystore --json cp -r t second'
    exact 'toystore snapshot copied >/dev/null && toystore cp -r --at copied t third && toystore snapshot --release copied >/dev/null'
    fails 'toystore cp -r t tree'
    exact 'toystore rm -r tree'
    json 'toystore --json rm -r second'
    succeeds 'toystore rm -r --no-wait --no-snapshot third'
fi

# ---- mirrors and keys
if since 5; then
    mirror='toystore mirror t --state state --bwlimit 10M -- ssh far toystore receive m'
    back='ssh far toystore mirror m --state back -- toystore --node 127.0.0.1 receive t'
    rows "$mirror"
    fails "ssh far toystore put m/local x && $mirror"
    rows "$mirror --discard-changes"
    rows 'ssh far toystore receive m --promote'
    fails "$mirror"
    rows "toystore put t/late x && $back --demote --discard-changes"
    rows "toystore receive t --promote && $mirror --demote"
    rows "ssh far toystore receive m --promote && $mirror --demote --force"
    for side in sender receiver; do
        since 6 || break
        other="toystore mirror t --state $side \$sender -- ssh far toystore receive m \$receiver"
        [ $side = receiver ] || other=${other/mirror t/mirror docs}
        succeeds "$side=\$($other 2>&1 | grep -om 1 -- '--overwrite [0-9a-f]*'); [ -n \"\$$side\" ] && $other"
    done

    since 7 && rows 'ssh far toystore receive m --promote --lifecycle'
    since 6 && exact 'mkdir -p "$toy/site/www" && chmod 750 "$toy/site" && toystore mirror site/www --state www -- ssh far toystore receive www >/dev/null &&
        ssh far toystore ls -l | grep www | cut -c -10 # below a private parent'

    exact 'toystore key add plain | cut -d = -f 1'
    json 'toystore --json key add limited --below docs --read-only'
    exact 'echo "imported Passw0rd123" | toystore key add imported --import'
    exact 'AWS_ACCESS_KEY_ID=environment AWS_SECRET_ACCESS_KEY=Passw0rd123 toystore key add environment --import'
    exact 'echo "below Passw0rd123" | toystore key add below --import --below docs'
    rows 'toystore key ls | grep -v TS[A-Z2-7]'
    json 'toystore --json key ls'
    if since 6; then
        exact 'toystore --json key add two --below docs --below t | grep -o "\"below\": \"[a-z]*\"" && toystore key rm two'
        record any 'printf "commented\n#a-comment\n" | toystore key add commented --import'
    fi
    if since 7; then
        json 'toystore --json key add append --below docs --append-only --except docs/sub'
        json 'toystore --json key add bypass --bypass-governance'
    fi
    for word in '$ecret-Passw0rd' '#Passw0rd123' 'Passw0rd123;' 'my_pass=w0rd123' ':Passw0rd123' '"Passw0rd123"'; do
        ((protocol == 6)) && [[ $word != \"* ]] && continue # that release refused or misread them
        exact "echo odd '$word' | toystore --json key add odd --import | grep -o 'secret_key.*' && toystore key rm odd"
    done
    fails 'toystore key rm odd'
fi
