#!/usr/bin/env bash
# boot.sh WORK NAME NUMBER: as process 1 of new namespaces, assemble a machine of machines.sh and become its systemd.
set -euo pipefail
[ $$ = 1 ]
work=$1 name=$2
cd "$work/$name"
switch=/proc/$(<"$work/switch")/ns/net
hostname "$name"
ip link set lo up
for i in 0 1; do # the network for management, and the one for data
	nsenter --net="$switch" ip link delete "$name-$i" 2>/dev/null || true # the link of the last boot may linger
	nsenter --net="$switch" ip link add "$name-$i" up master switch$i type veth peer name eth$i netns 1
	ip address add "10.$((92 + i)).0.$3/24" dev eth$i
	ip link set eth$i address "$(printf 02:00:00:00:%02x:%02x $i "$3")" up # the neighbours remember it across a reboot
done

mount -t overlay -o lowerdir=image/,upperdir=files,workdir=overlay overlay root
cd root
mkdir -p srv/shared
mount --bind -o ro "$work/shared" srv/shared
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
for file in partitions diskstats; do mount --bind /dev/null proc/$file; done
mount -t tmpfs -o mode=755 dev dev
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
mknod -m 666 dev/fuse c 10 229
ln -s pts/ptmx dev/ptmx
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts

# The real /sys would list the drives of the host.
mount -t sysfs -o ro sysfs mnt
mount -t tmpfs -o mode=755 sys sys
for dir in class/net devices/virtual/net devices/system; do
	mkdir -p sys/$dir
	mount --bind mnt/$dir sys/$dir
done
umount mnt
echo 1000 >sys/slow
mount --bind sys/slow sys/devices/virtual/net/eth0/speed
mkdir -p sys/{class/nvme,bus,fs/cgroup}
i=0
while read -r loop; do
	cp -a "$loop" dev/nvme${i}n1
	chown root:disk dev/nvme${i}n1
	chmod 660 dev/nvme${i}n1
	dir=sys/bus/pci/devices/0000:8$i:00.0/nvme/nvme$i
	mkdir -p $dir/nvme${i}n1
	echo 0000:8$i:00.0 >$dir/address
	blockdev --getsz "$loop" >$dir/nvme${i}n1/size
	ln -s /$dir sys/class/nvme
	i=$((i + 1))
done <../drives
mount -o remount,ro sys
mount -t cgroup2 cgroup2 sys/fs/cgroup

pivot_root . mnt
umount --lazy /mnt
exec setpriv --bounding-set=-mknod,-sys_time,-sys_module,-sys_rawio,-sys_boot,-syslog env -i container=test /lib/systemd/systemd
