#!/usr/bin/env bash
# Tie the installation that holds this script to the machine, as the packages do. Run it as root, and again after you move the installation.
# It adds the users, the units, sample files in /etc/daos, and links in /usr/local/bin and /usr/lib64. It starts nothing.
set -euo pipefail
die() { echo "ERROR: set-up-host.sh: $1" >&2; exit 1; }
[ $# = 0 ] || exec sed -n '2,3s/^# //p' "$0"
share=$(dirname "$(realpath "$0")")
prefix=${share%/share/daos}
[ "$EUID" = 0 ] || die "run it as root"
[ ! -e /usr/bin/daos ] || die "packages of DAOS are installed; remove them first"
[[ $prefix =~ ^[[:alnum:]/._+-]+$ ]] || die "move the installation to a path of letters, digits and . _ + -"
umask 022

for name in daos_server daos_agent daos_s3; do
	getent passwd $name >/dev/null || useradd --system --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin $name
done
mkdir -p /etc/{daos,ld.so.conf.d,logrotate.d,sysctl.d,systemd/system} /usr/local/bin /usr/lib64
chmod a+x /etc/daos # root may have made it under a strict umask
for file in "$share"/config/*; do [ -e "/etc/daos/${file##*/}" ] || cp "$file" /etc/daos; done
for file in "$share"/logrotate/*; do [ -e "/etc/logrotate.d/${file##*/}" ] || cp "$file" /etc/logrotate.d; done
for file in "$share"/systemd/*; do
	sed -e "s|^ExecStart=\".*/bin/|ExecStart=\"$prefix/bin/|" -e "/^\[Unit\]/a RequiresMountsFor=$prefix" "$file" >"/etc/systemd/system/${file##*/}"
done
cp --remove-destination "$share"/sysctl/* /etc/sysctl.d # systemd-sysctl runs before the prefix may be mounted
ln -sf "$prefix"/bin/* /usr/local/bin
ln -sf "$prefix"/@libdir@/lib{pil4dfs,ioil,dfs}.so /usr/lib64 # job scripts name these
echo "$prefix/@libdir@" >/etc/ld.so.conf.d/daos.conf
ldconfig
[ -e /etc/mtab ] || [ -L /etc/mtab ] || ln -s ../proc/self/mounts /etc/mtab # fusermount3 needs it to unmount
[ ! -d /run/systemd/system ] || systemctl daemon-reload
