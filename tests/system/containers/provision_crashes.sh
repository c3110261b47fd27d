#!/usr/bin/env bash
# Killing the provisioner after each of its steps, or running two, leaves one directory, one quota and one volume
# for each claim, and no snapshot.
needs="etcd kube-apiserver kube-controller-manager kubectl"
# shellcheck source=tests/system/containers/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/system/containers/kubernetes.sh
. "$here/kubernetes.sh"
start_store_and_account

# Stand-ins count the commands that change something, and kill the provisioner's process group after one of them.
mkdir "$work/bin"
for program in curl toystore mv mkdir rm rmdir sync; do
    cat >"$work/bin/$program" <<END
#!/bin/bash
$(command -v $program) "\$@"
status=\$?
[[ "\$*" != *@(GET|events|--json|$work/tmp.)* ]] || exit \$status
echo $program >>$work/steps
[ "\$(wc -l <$work/steps)" != "\$LAST_STEP" ] || { : >$work/killed; kill -9 0; }
exit \$status
END
    chmod +x "$work/bin/$program"
done

# crash_after STEP: fails if the pass has fewer steps.
crash_after() {
    rm -f "$work/steps" "$work/killed"
    (LAST_STEP=$1 PATH=$work/bin:$PATH setsid --wait "${provisioner[@]}" --once "$work/toy" || :) 2>>"$work/provision.log"
    [ -e "$work/killed" ]
}
passes_and_is_tidy() { provision; is_tidy; }
recovers() { wait_for 60 passes_and_is_tidy || die "$*"; }

claim source 1Mi
provision
await_bound source
source=$work/toy/volumes/$(volume_of source)
mkdir "$source/directory"
head -c 200K /dev/urandom >"$source/directory/file"

# each_step MINIMUM STORY: runs the story with a crash after step 1, 2 and so on, until there is no such step.
each_step() {
    local step=1
    while "$2" $step; do step=$((step + 1)); done
    [ $step -gt "$1" ] || fail "$2 has only $((step - 1)) steps"
}
remove() { api DELETE "$claims/$1" >/dev/null && wait_for 60 passes_and_is_gone "$1" || die "$1 is not deleted"; }
passes_and_is_gone() { provision; is_gone "$claims/$1"; }

clones() {
    claim "clone$1" 1Mi "$(clone_of source)"
    crash_after "$1"
    local crashed=$?
    recovers "a clone, killed after step $1"
    await_bound "clone$1"
    diff -r "$source" "$work/toy/volumes/$(volume_of "clone$1")" || fail "the clone is incomplete after step $1"
    return $crashed
}
each_step 7 clones

expands() {
    request "clone$1" 3Mi
    crash_after "$1"
    local crashed=$?
    recovers "an expansion, killed after step $1"
    prints 3145728 quota_of "$(volume_of "clone$1")" && prints 3Mi of_claim "clone$1" .status.capacity.storage &&
        prints 3Mi of_volume "$(volume_of "clone$1")" .spec.capacity.storage || fail "the size after step $1"
    return $crashed
}
each_step 3 expands

deletes() {
    release "clone$1"
    crash_after "$1"
    local crashed=$?
    recovers "a deletion, killed after step $1"
    return $crashed
}
each_step 4 deletes

# The claim is deleted while the provisioner is down.
abandons() {
    claim "new$1" 1Mi
    crash_after "$1"
    local crashed=$?
    remove "new$1"
    recovers "a deleted claim, killed after step $1"
    return $crashed
}
each_step 6 abandons

for i in 1 2 3 4; do claim "twice$i" 1Mi "$(clone_of source)"; done
: >"$work/provision.log"
provision &
first=$!
provision
wait $first
is_tidy || fail "two provisioners"
prints 4 grep -c 'created' "$work/provision.log" || fail "each volume is created once"
grep -v -e created -e 'has the lock' "$work/provision.log" && fail "two provisioners disturb each other"
for i in 1 2 3 4; do diff -r "$source" "$work/toy/volumes/$(volume_of twice$i)" || fail "clone $i of two provisioners"; done
