# shellcheck shell=bash
# A virtual machine for Docker and the kubelet, which change cgroups and kernel settings. Source it after lib.sh.
# The guest reaches only this test's loopback, as 10.0.2.2, and its disk is discarded at the end.
# shellcheck disable=SC2154,SC2034 # lib.sh owns work, built, shipped and pid_of

# Some hosts have a /dev/kvm that opens, but cannot run Debian's kernel. Without a root disk, that panics at once.
kvm_works() {
    timeout 15 qemu-system-x86_64 -accel kvm -m 512 -nodefaults -display none -no-reboot -serial stdio \
        -kernel "$built/vmlinuz" -append "console=ttyS0 panic=-1" </dev/null 2>&1 | grep -q 'Unable to mount root'
}

# Prints QEMU's accelerator. TOYSTORE_ACCELERATOR=tcg saves the test of KVM.
choose_accelerator() { echo "${TOYSTORE_ACCELERATOR:-$(kvm_works && echo kvm || echo tcg)}"; }

# start_guest [FILE...]: boots it, with these files, the package and the shipped YAML files in /test.
start_guest() {
    local file files=() accelerator
    accelerator=$(choose_accelerator)
    echo "the guest runs with $accelerator"
    for file in "$built/toystore.deb" "$shipped"/*.yaml "$@"; do
        files+=(-C "$(realpath "${file%/*}")" "${file##*/}")
    done
    tar -chf "$work/files.tar" "${files[@]}" || die "cannot pack the guest's files"
    qemu-system-x86_64 -accel "$accelerator" -m 3G -nodefaults -display none -no-reboot \
        -serial "file:$work/console.log" -kernel "$built/vmlinuz" -initrd "$built/initrd.img" \
        -append "root=/dev/vda rw init=/guest_init console=ttyS0 quiet panic=-1 mitigations=off net.ifnames=0" \
        -drive "file=$built/guest.ext4,format=raw,if=virtio,snapshot=on" \
        -drive "file=$work/files.tar,format=raw,if=virtio,readonly=on" -device virtio-rng-pci \
        -nic user,model=virtio-net-pci,hostfwd=tcp:127.0.0.1:2222-:2222 2>"$work/qemu.log" &
    pid_of[guest]=$!
    wait_for 600 guest_answers || die "the guest does not boot"
}
guest_answers() { patience=5 guest true; }

# guest SCRIPT: runs it in /test, prints its output and errors, and returns its status.
guest() {
    local socket reply
    exec {socket}<>/dev/tcp/127.0.0.1/2222 || return
    printf 'eval %q\n' "$1" >&"$socket"
    reply=$(timeout "${patience:-900}" cat <&"$socket")
    exec {socket}>&-
    [[ $reply =~ $'\n'([0-9]+)$ ]] || return 255
    reply=${reply%$'\n'*}
    [ -z "$reply" ] || echo "$reply"
    return "${BASH_REMATCH[1]}"
}

# eventually COMMAND...: like wait_for, with pauses that leave an emulated guest some CPU time.
eventually() { wait_for 900 succeeds_or_pauses "$@"; }
succeeds_or_pauses() { "$@" || { sleep 5 && return 1; }; }
