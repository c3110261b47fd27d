#!/bin/sh
# Runs once inside the new Debian system. It sets up what an administrator would have before installing toystore: a
# network, and ssh between the machines. The kernel's command line has each machine's name and address.
set -eu
printf '/dev/vda / ext4 defaults 0 0\n/dev/vdb /test ext4 ro 0 0\n' >/etc/fstab
mkdir /test
# On a busy host, an emulated machine can need more than the usual 90 s to find its disks.
echo 'DefaultDeviceTimeoutSec=900' >>/etc/systemd/system.conf
echo '127.0.0.1 localhost' >/etc/hosts
echo 'virtio_net' >/etc/modules-load.d/network.conf
systemctl enable systemd-networkd systemd-network-generator

mkdir -p /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
printf 'StrictHostKeyChecking no\nLogLevel error\n' >/root/.ssh/config
printf 'UsePAM no\nMaxSessions 100\nKexAlgorithms curve25519-sha256\n' >/etc/ssh/sshd_config.d/test.conf

# The test reaches sshd through a second interface, which works without the cable. That interface is in a network
# namespace of its own, so that toystore cannot use it.
cat >/usr/local/sbin/control-network <<'END'
#!/bin/sh -e
ip netns add control
ip link set eth1 netns control
ip -n control address add 10.0.2.15/24 dev eth1
ip -n control link set eth1 up
exec nsenter --net=/run/netns/control socat TCP-LISTEN:22,fork,nodelay \
    'EXEC:nsenter --net=/proc/1/ns/net /usr/sbin/sshd -i,nofork'
END
chmod +x /usr/local/sbin/control-network
cat >/etc/systemd/system/control-network.service <<'END'
[Unit]
Requires=sys-subsystem-net-devices-eth1.device
After=sys-subsystem-net-devices-eth1.device
[Service]
RuntimeDirectory=sshd
RuntimeDirectoryPreserve=yes
ExecStart=/usr/local/sbin/control-network
[Install]
WantedBy=multi-user.target
END
systemctl enable control-network

# The tests of exports start these servers. The timers would only take processor time.
systemctl disable nfs-ganesha nfs-server nfs-blkmap nfs-client.target rpcbind rpcbind.socket smbd nmbd samba-ad-dc \
    e2scrub_reap
systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer \
    getty-static.service getty@.service serial-getty@.service
