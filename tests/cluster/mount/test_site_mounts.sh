# shellcheck shell=bash disable=SC2016
# Mounts as a site uses them: a job's signals, fstab, other users, containers, and a purge by access times.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests job_signals fstab_options site_wide_interception given_descriptor apptainer_fusemount user_namespace overlay_upper \
	atimes_of_all_readers atimes_by_s3 purge_by_atime purge_full_pool purge_after_rollback atimes_are_no_change fstab_late_servers
full_tests reader_reports_gap

pil4dfs=$prefix/lib64/libpil4dfs.so
unset SLURM_JOB_ID PBS_JOBID

setup() {
	qs --ranks 2 --size 1GiB --no-copy
	allow_users tank
}

dfuse_of() { pgrep -f -- "^([^ ]*/)?dfuse (.* )?$1( |\$)"; }
has_ended() { [ ! -e "/proc/$1/exe" ]; }
fstab_mount() { # fstab_mount DIR OPTIONS
	mkdir -p "$1"
	echo "$prefix/bin/dfuse $work/$1 fuse3 agent_dir=$DAOS_AGENT_DRPC_DIR,$2 0 0" >fstab
	env -i mount --fstab fstab "$work/$1"
}
container() { # container NAME [OPTION-OF-DFUSE]: with two replicas, mounted at NAME
	daos container create --type=POSIX --properties=rd_fac:1 tank "$1"
	start-dfuse.sh -m "$work/$1" --pool tank --cont "$@"
}
old_files() { # old_files BYTES FILE...
	local file
	for file in "${@:2}"; do head -c "$1" /dev/urandom >"$file"; done
	touch -d '90 days ago' "${@:2}"
}

job_signals() {
	need_users
	local dir=$home1/job first pid signal
	as_user daos container create --type=POSIX tank job
	as_user env PBS_JOBID=1 start-dfuse.sh -m "$dir" --pool tank --cont job
	first=$(dfuse_of "$dir")
	for signal in TERM INT HUP QUIT USR1 USR2 XCPU ALRM TSTP RTMIN ABRT SEGV; do
		for pid in $(pgrep -f -- "dfuse.* $dir( |\$)"); do kill -$signal "$pid"; done
	done
	sleep 1 # no signal may end it in this time
	not has_ended "$first"
	as_user touch "$dir/checkpoint"
	unmount "$dir"
	fails_with 'Permission denied' as_user touch "$dir/stray"

	as_user dfuse "$dir" tank job
	as_user test -e "$dir/checkpoint"
	pid=$(dfuse_of "$dir")
	kill -TERM "$pid"
	eventually has_ended "$pid"
	fails_with 'Permission denied' as_user touch "$dir/stray"
}

fstab_options() {
	local options
	echo old >"$mnt/version"
	daos container create-snap tank home --snap=old
	echo new >"$mnt/version"
	fstab_mount boot pool=tank,cont=home,snap=old,allow_dev,noexec,noatime,allow_other,_netdev,nofail,x-systemd.after=a,colour=red 2>said
	[ "$(cat boot/version)" = old ]
	options=$(findmnt -no OPTIONS "$work/boot")
	[[ $options = ro,nosuid,noexec,noatime,*allow_other* ]]
	grep 'warning.*colour=red' said
	[ "$(wc -l <said)" = 1 ]
	unmount "$work/boot"
	fails_with "-o thread-count: 'x'" fstab_mount boot pool=tank,cont=home,thread_count=x
	fails_with 'is not off, on or all' fstab_mount boot pool=tank,cont=home,write-behind=overwrites
	fails_with '-o snap: it needs a value' fstab_mount boot pool=tank,cont=home,snap

	mount.fuse3 daos://tank/home "$work/boot" -t fuse.dfuse -o suid,sync
	[[ $(findmnt -no SOURCE,OPTIONS "$work/boot") = "daos://tank/home rw,nodev,relatime,sync,"* ]]
	unmount "$work/boot"
	fstab_mount boot pool=tank,container=home,allow_suid,nosuid,read_only=1
	[[ $(findmnt -no OPTIONS "$work/boot") = ro,nosuid,* ]]
	unmount "$work/boot"
	fstab_mount boot pool=tank,container=home,ro
	not mount --fstab fstab -o remount,rw "$work/boot" 2>said
	grep 'was mounted read-only' said
	unmount "$work/boot"
	fstab_mount boot pool=tank,container=home
	mkdir boot/purged
	touch boot/purged/{1..1500}
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so unshare -m python3 -c 'import errno, os, time
for i in range(1, 1501):
    if i == 200: os.mkdir("purging")
    time.sleep(0.005)
    late = os.path.exists("remounted")
    try: os.unlink(f"boot/purged/{i}")
    except OSError as error:
        assert error.errno == errno.EROFS
        if late: break
    else: assert not late, "a library in another mount namespace still writes"' &
	eventually test -e purging
	eventually mount --fstab fstab -o remount,ro "$work/boot" # the kernel refuses during an unlink
	touch remounted
	wait $!
	fails_with 'Read-only file system' touch boot/new
	mount --fstab fstab -o remount,rw "$work/boot"
	touch boot/new
	[[ $(findmnt -no OPTIONS "$work/boot") = rw,nosuid,nodev,* ]]
	unmount "$work/boot"
	fails_with DER_NONEXIST fstab_mount boot pool=tank,container=nosuch,hard # no reason to wait
	fails_with 'not an epoch' fstab_mount boot pool=tank,container=home,snap-epoch=x
}

fstab_late_servers() { # and a late agent
	echo hello >"$mnt/greeting"
	daos-local stop --dir "$work/sys"
	not fstab_mount boot pool=tank,container=home,wait=1 2>said
	grep 'have not answered in 1 s' said
	fstab_mount boot pool=tank,container=home,hard 2>waiting &
	eventually grep 'waiting to mount' waiting
	qs --no-copy
	wait $!
	[ "$(cat boot/greeting)" = hello ]
	unmount "$work/boot"
}

site_wide_interception() {
	need_users
	copy() { run_as "$1" env LD_PRELOAD="$pil4dfs" D_IL_REPORT=1 dd if="$2" of="$3" bs=1M count=3 status=none conv=notrunc 2>report; }
	container wide --multi-user
	chmod 1777 wide
	daos container update-acl tank wide -e "A::$user1@:rw"
	daos container update-acl tank wide -e "A::$user2@:r"
	head -c 3M /dev/urandom | install -m 644 /dev/stdin data
	copy "$user1" data wide/file
	grep -E '^\[write +\] +3$' report
	cmp data wide/file
	[ "$(stat -c %U wide/file)" = "$user1" ]
	copy "$user2" wide/file wide/second # it reads directly, and writes through the mount
	grep -E '^\[read +\] +3$' report
	not grep -E '^\[write +\] +[1-9]' report
	cmp data wide/second
	copy "$user3" wide/file wide/third
	grep 'cannot open its container' report
	cmp data wide/third
	not copy "$user1" data wide/third
	copy "$user1" /dev/zero wide/file # the kernel has the old pages
	cmp -n 3M /dev/zero wide/file
	as_user env LD_PRELOAD="$pil4dfs" flock wide/lock dd if=data of=wide/file bs=1M status=none
	cmp data wide/file
	unmount "$work/wide"
}

given_descriptor() {
	mkdir given
	not dfuse --pool tank --cont home /dev/fd/0 2>said </dev/null
	grep 'not an open descriptor of /dev/fuse' said
	{
		mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 given given
		dfuse --pool tank --cont home /dev/fd/7 -f &
	} 7<>/dev/fuse
	cp -r "$small_tree" given/tree
	umount given
	wait $!
	diff -r "$small_tree" "$mnt/tree"
}

apptainer_fusemount() {
	need_users
	command -v apptainer || skip "Apptainer is not installed; conda-forge has it"
	as_user daos container create --type=POSIX tank app
	as_user sh -c 'cd; mkdir -p image/usr image/etc image/tmp image/results; cp -P /bin /lib /lib64 image'
	# The program is there before dfuse.
	printf '#!/bin/sh\nsleep 1\nexec %s "$@"\n' "$prefix/bin/dfuse" | install -m 755 /dev/stdin "$home1/late-dfuse"
	as_user env -C "$home1" "$(command -v apptainer)" exec --bind /usr \
		--fusemount "host:$home1/late-dfuse --pool tank --cont app --agent-dir $DAOS_AGENT_DRPC_DIR /results" image \
		sh -c 'echo hello >/results/file'
	[ "$(as_user daos filesystem find daos://tank/app -type f -printf '%u %s')" = "$user1 6" ]
}

user_namespace() {
	need_users
	boxed() { as_user unshare --user --map-root-user --mount "$@"; }
	boxed true || skip "users cannot make user namespaces here"
	boxed daos container create --type=POSIX tank boxed
	as_user daos container update-acl tank boxed -e A::root@:rw
	start-dfuse.sh -m "$work/boxed" --pool tank --cont boxed
	mkdir boxed/of_root
	touch boxed/foreign
	boxed bash -exc 'cd; mkdir in; dfuse in tank boxed; trap "umount in" EXIT
		echo a >in/by_mount; setfacl -m u:0:r in/by_mount; getfacl -n in/by_mount | grep user:0:r
		[ "$(stat -c %u:%g in/by_mount in/foreign | xargs)" = "0:0 65534:65534" ]'
	boxed env LD_PRELOAD="$pil4dfs" D_IL_MOUNT_POINT=/none D_IL_POOL=tank D_IL_CONTAINER=boxed \
		bash -exc 'echo a >/none/by_library; mv /none/foreign /none/moved; ! touch /none/of_root/file'
	boxed unshare --map-user=7 --map-group=7 daos filesystem copy --src /etc/passwd --dst daos://tank/boxed/
	boxed daos filesystem copy --src /etc/group --dst daos://tank/boxed/ # its owner is not mapped
	[ "$(stat -c %U:%G boxed boxed/{by_mount,by_library,passwd,group} | uniq)" = "$user1:$user1" ]
	[ "$(stat -c %u:%g boxed/moved)" = 0:0 ]
	getfacl boxed/by_mount | grep "user:$user1:r"
	[ "$(boxed daos filesystem find daos://tank/boxed -type f -uid 0 | wc -l)" = 4 ]
	unmount "$work/boxed"
}

overlay_upper() {
	local top mode layers i
	grep -qw overlay /proc/filesystems || skip "this kernel has no overlayfs"
	mkdir -p lower/{kept,gone/sub} merged
	echo old | tee lower/{a,b,c,d,kept/e,gone/sub/f}
	mkdir lower/{m,r}{1..20}
	touch lower/{m,r}{1..20}/f
	cp -a lower plain
	replace_dirs() { for i in {1..20}; do mv "$1/m$i" "$1/n$i"; rm -r "$1/r$i"; mkdir "$1/r$i"; done; }
	replace_dirs plain
	changes() { (cd "$1" && mv a a2 && rm b && echo new >>c && ln c c2 && mv d kept/e && rm -r gone && mkdir gone && echo b >b && mv kept moved); }
	changes plain
	for mode in off all; do
		top=$work/layers_$mode
		layers=lowerdir=$work/lower,upperdir=$top/upper,workdir=$top/work
		container "layers_$mode" --write-behind=$mode
		mkdir "$top"/{upper,work}
		mount -t overlay overlay -o "$layers" merged
		changes merged
		replace_dirs merged
		sleep 2 # the kernel's names expire
		diff -r plain merged
		umount merged
		mount -t overlay overlay -o "$layers" merged
		diff -r plain merged
		umount merged
		unmount "$top"
	done
}

atimes_of_all_readers() {
	need_users
	local unread="by_noatime flag_noatime only_stat only_written"
	names() { "$@" -type f -atime +30 -printf '%f\n' 2>&1 | sort | xargs; }
	container read
	daos container update-acl tank read -e "A::$user1@:r"
	old_files 10 read/{by_mount,by_reader,by_python,by_noatime,only_stat}
	old_files 100000 read/{by_library,no_mount,flag_noatime,only_written}
	cat read/by_mount >/dev/null
	LD_PRELOAD=$pil4dfs cat read/by_library >/dev/null
	dd if=read/flag_noatime iflag=noatime of=read/only_written
	mv read/by_mount read/renamed
	unmount "$work/read"
	as_user start-dfuse.sh -m "$home1/read" --pool tank --cont read
	as_user cat "$home1/read/by_reader" >/dev/null
	as_user env LD_PRELOAD="$pil4dfs" D_IL_MOUNT_POINT=/none D_IL_POOL=tank D_IL_CONTAINER=read cat /none/no_mount >/dev/null
	PYTHONPATH=$(dirname "$(find "$prefix" -type d -name pydaos -print -quit)") /usr/bin/python3 -c 'import fsspec, pydaos.fsspec
files = fsspec.filesystem("daos")
files.cat_file("daos://tank/read/by_python"), files.info("daos://tank/read/only_stat")'
	dfuse "$work/read" tank read -o noatime
	cat read/by_noatime >/dev/null
	agree() { [ "$(names daos filesystem find daos://tank/read)/$(names find read)" = "$unread/$unread" ]; }
	eventually agree
	unmount "$work/read"
	unmount "$home1/read"
	[ "$(daos filesystem find daos://tank/read -type f -atime -1 | wc -l)" = 5 ]
	daos filesystem check tank read --flags=print | grep -i 'leaked.* 0$'
}

atimes_by_s3() {
	export AWS_EC2_METADATA_DISABLED=true GATEWAYS=$((port + 1)) MNT=$mnt PYTHONDONTWRITEBYTECODE=1
	only_head_is_old() { [ "$(daos filesystem find "$mnt" -atime +30 -name 'by_*' -printf %f)" = by_head ]; }
	old_files 10 "$mnt"/by_{get,head}
	eval "$(daos s3 key create tank --buckets home)"
	export AWS_ENDPOINT_URL=http://127.0.0.1:$GATEWAYS
	daos_s3 start --pool tank --listen "127.0.0.1:$GATEWAYS" 2>gateway &
	eventually grep 'serving pool' gateway
	python3 "$helpers/s3/checks.py" answers HEAD /home/by_head 200
	python3 "$helpers/s3/checks.py" answers GET /home/by_get 200
	eventually only_head_is_old
	kill $!
}

purge_by_atime() {
	container scratch
	mkdir -p scratch/{a/b,kept}
	old_files 10 scratch/{a/b/small,kept/used,kept/x.log}
	old_files 100000 scratch/{a/large,kept/late}
	ln scratch/a/large scratch/a/link
	cat scratch/kept/used >/dev/null
	sleep 1 # the two reads fall into different seconds
	cat scratch/kept/late >/dev/null # find lists it before the mount has stored that
	daos filesystem find scratch -type f -atime +30 ! -regex '.*\.\(log\|txt\)' -delete -printf '%f\n' >deleted
	[ "$(sort deleted | xargs)" = "large link small" ]
	not daos filesystem find scratch -name kept -delete 2>said
	grep 'not empty' said
	fails_with 'cannot be combined' daos filesystem find scratch -name kept -prune -o -delete
	fails_with 'expected a regular expression' daos filesystem find scratch -regex '\(' -delete
	daos filesystem find scratch -type d -empty -delete -o -regextype posix-extended -iregex '.*/X\.(log|txt)' -delete
	[ "$(find scratch -printf '%P\n' | sort | xargs)" = "kept kept/late kept/used" ]
	daos filesystem find daos://tank/scratch/kept -delete
	[ -z "$(ls -A scratch)" ]
	unmount "$work/scratch"
}

purge_full_pool() { # a reader that may not write records its accesses although the metadata tier is full
	dmg pool create --scm-size=32MiB --nvme-size=0 tight
	daos container create --type=POSIX --properties=rd_fac:1 tight files
	start-dfuse.sh -m "$work/tight" --pool tight --cont files --noatime
	old_files 10 tight/{used,unused}{1..30}
	python3 - <<-'PY'
		import errno, itertools, os
		for size in 60000, 3000, 2400, 1000, 300, 100, 10:
		    try:
		        for i in itertools.count():
		            os.mknod(f"tight/{size}.{i}")
		            for k in range(15):
		                os.setxattr(f"tight/{size}.{i}", f"user.{k}", bytes(size))
		    except OSError as e:
		        assert e.errno == errno.ENOSPC, e
	PY
	unmount "$work/tight"
	dfuse "$work/tight" tight files --read-only
	cat tight/used* >/dev/null
	unmount "$work/tight"
	daos filesystem find daos://tight/files -type f -atime +30 -delete -printf '%f\n' >deleted
	tr -d 0-9 <deleted | sort | uniq -c | xargs | diff - <(echo 30 unused)
	dmg pool destroy --recursive tight
}

purge_after_rollback() { # which discards the accesses since the snapshot
	container rolled
	old_files 10 rolled/file
	daos container create-snap tank rolled --snap=before
	cat rolled/file >/dev/null
	unmount "$work/rolled"
	daos container rollback tank rolled --snap=before
	not daos filesystem find daos://tank/rolled -atime +30 -delete 2>said
	grep 'refusing to delete' said
	daos filesystem find daos://tank/rolled -atime +30 2>said | grep file
	grep 'WARNING.*only since' said
	daos filesystem find daos://tank/rolled -type f -amin +0 -delete
}

atimes_are_no_change() {
	local name
	has_snapshots() { [ "$(daos container list-snap tank "$1" | grep -c auto-)" = "$2" ]; }
	for name in idle changed; do
		container $name
		old_files 10 $name/file
		unmount "$work/$name"
		dfuse "$work/$name" tank $name
		daos container set-prop tank $name snap_schedule:5min
		eventually has_snapshots $name 1
		cat $name/file >/dev/null
	done
	unmount "$work/idle"
	rm changed/file
	unmount "$work/changed"
	eventually has_snapshots changed 2
	sleep 7 # no snapshot of the idle container may come in this time
	has_snapshots idle 1
}

reader_reports_gap() { # a read-only handle can set this one attribute, and only to the present
	daos container create --type=POSIX tank gaps
	python3 - "$prefix/lib64/libdaos.so" <<'END'
import ctypes as c, sys, time
daos, pool, cont = c.CDLL(sys.argv[1]), c.c_uint64(), c.c_uint64()
assert daos.daos_init() == 0 and daos.daos_pool_connect2(b"tank", None, 1, c.byref(pool), None, None) == 0
assert daos.daos_cont_open2(pool, b"gaps", 1, c.byref(cont), None, None) == 0
def set_attr(name, ns):
    value = b"%d" % ns
    return daos.daos_cont_set_attr(cont, 1, c.byref(c.c_char_p(name)), c.byref(c.c_char_p(value)), c.byref(c.c_size_t(len(value))), None)
gap, now, no_perm = b"dfs-atimes-missing-until", time.time_ns(), -1001
assert [set_attr(gap, now), set_attr(gap, 1), set_attr(gap, 2 * now), set_attr(b"other", now)] == [0, no_perm, no_perm, no_perm]
assert daos.daos_cont_del_attr(cont, 1, c.byref(c.c_char_p(gap)), None) == no_perm
END
}
