# shellcheck shell=bash disable=SC2016,SC2154
# Copies and backups through daos_remote. The child works in the same system; test_second_system.sh has two, and ssh.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests far_backup
full_tests far_sessions far_silence far_holes
full_tests far_stale_child far_owners far_owners_added far_owners_with_acls far_owners_covered stored_owners
full_tests far_copies far_refusals far_ranges far_churn far_interruptions far_is_full far_parts far_other_user far_public_api

far=site2.invalid:daos://tank
relay="python3 $helpers/backup/relay.py"
export DAOS_RSH=$relay

snapshots() { daos -j container list-snaps tank "$1" | jq -r '.response[].name'; }
restores() { # restores DIRECTORY CONTAINER [SNAPSHOT]
	comes_back "$1" "$far/$2${3:+@$3}"
}

far_backup() {
	local first
	mounted tank near
	cp -a "$small_tree/." near
	backup near "$far/far" --keep 2
	first=$(snapshots far)
	cp -a near monday
	churn near 2 20
	backup near "$far/far"
	backup near "$far/far" --check
	restores near far
	restores monday far "$first"

	daos filesystem list-backups "$far/far" | grep -F "$first"

	echo new >near/note
	backup near local:daos://tank/far
	[ "$(snapshot_nr far)" = 2 ]
	daos filesystem restore --snap "$(snapshots far | tail -n 1)" --path "$far/far/note" --dst note
	cmp note near/note
	refused "has no snapshot" daos filesystem copy --src "$far/far" --snap "$first" --dst gone
}

far_copies() {
	cp -a "$small_tree" plain
	churn plain 3 40
	daos filesystem copy --src plain/. --dst "$far/plain" --verify
	daos filesystem copy --src "$far/plain" --dst daos://tank/near_again --keep-set-id
	comes_back plain daos://tank/near_again
}

far_refusals() {
	local copy=(daos filesystem copy --dst out --src)
	mkdir -p names/dir
	echo inside >names/dir/AAAAAAAAAA
	daos filesystem copy --src names/. --dst "$far/names"

	refused 'login scripts.*"Welcome to site 2"' "${copy[@]}" "$far/names" --remote-program 'echo; sleep 0.2; echo Welcome to site 2; daos_remote'
	refused 'install daos_remote there.*absent: not found' "${copy[@]}" "$far/names" --remote-program absent
	refused 'check --rsh' "${copy[@]}" "$far/names" --rsh absent
	refused 'status 255 ("no route")' "${copy[@]}" "$far/names" --rsh 'sh -c "echo no route >&2; exit 255"'
	refused 'is malformed' "${copy[@]}" "$far/names" --remote-program 'printf "\177DAOSRMT"; yes'
	refused 'does not begin with' "${copy[@]}" -oProxyCommand=x:daos://tank/names
	refused 'does not begin with' "${copy[@]}" :daos://tank/names
	refused 'failed to connect to pool' "${copy[@]}" site2.invalid:daos://absent/names
	refused 'failed to open container' "${copy[@]}" "$far/absent"
	refused 'cannot be in another system' backup "$far/names" out
	refused 'cannot be in another system' daos filesystem diff "$far/names" --from x
	refused 'cannot be in another system' daos container clone --src daos://tank/names --dst "$far/clone"
	refused 'in the container that it would back up' backup daos://tank/names "$far/names/dir"
	refused 'create it there first' daos filesystem copy --src names --dst "$far/in_parts" --part 1/2
	not test -e out

	refused 'is malformed' "${copy[@]}" "$far/names" --rsh "$relay --replace AAAAAAAAAA ../../evil"
	[ -z "$(find . -maxdepth 2 -name evil)" ]

	daos container create --type=POSIX --path "$mnt/linked" tank linked
	refused 'links to another container' daos filesystem copy --src names --dst "$far/home/linked/below"
	mkdir -p outer/linked
	touch outer/linked/file
	fails_with 'links to another container' daos filesystem copy --src outer/. --dst "$far/home"
}

peak_kib() { python3 -c 'import os, subprocess, sys
_, status, usage = os.wait4(subprocess.Popen(sys.argv[1:], stdout=2).pid, 0)
print(usage.ru_maxrss)
sys.exit(status != 0)' "$@"; }

far_ranges() {
	local sent received small large
	daos container create --type=POSIX --file-oclass=S1 tank tenth
	mounted tank big --file-oclass=SX
	head -c 100M /dev/urandom >tenth
	daos filesystem copy --src tenth --dst daos://tank/tenth
	small=$(peak_kib daos filesystem backup daos://tank/tenth local:daos://tank/tenth_far)
	daos container destroy tank tenth
	daos container destroy tank tenth_far
	for _ in $(seq 11); do cat tenth; done | dd of=big/file bs=1M count=1024 iflag=fullblock status=none || [ -s big/file ]
	[ "$(stat -c %s big/file)" = $((1 << 30)) ]
	large=$(peak_kib daos filesystem backup big local:daos://tank/big_far) # the peak of the child counts too
	echo "peak memory: $small KiB for 100 MiB, $large KiB for 1 GiB"
	[ "$large" -lt $((small + 32768)) ]

	dd if=/dev/urandom of=big/file bs=4096 seek=100001 count=1 conv=notrunc status=none
	backup big "$far/big_far" --rsh "$relay --count $work/count"
	read -r sent received <count
	echo "sent $sent, received $received"
	[ $((sent + received)) -le $((64 << 10)) ]
	backup big local:daos://tank/big_far --check
	unmount "$work/big"
	daos container destroy tank big
	daos container destroy tank big_far
}

far_churn() {
	local round name
	mounted tank churned
	cp -a "$small_tree/." churned
	for round in 1 2 3; do
		churn churned "${DAOS_TEST_SEED:-0}.$round" 60
		backup churned "$far/churned_far/below"
		cp -a churned "state.$round"
	done
	round=0
	for name in $(snapshots churned_far); do
		equals_snapshot tank churned_far "$name" below "state.$((++round))"
		comes_back "state.$round" "$far/churned_far@$name/below"
	done
	[ $round = 3 ]
	mkdir damaged
	dfuse -m "$work/damaged" --pool tank --cont churned_far
	echo more | tee -a "$(find damaged/below -path '*/.daos-backup' -prune -o -type f -name '[a-e]' -print -quit)"
	fails_with damaged backup churned "$far/churned_far/below" --check
}

# The connection ends, or the command is killed, ever later in a run.
far_interruptions() {
	local bytes how="kill" status complete
	mounted tank shaky
	cp -a "$small_tree/." shaky
	backup shaky "$far/shaky_far"
	for bytes in 300 2500 6000 10000 16000 1500000; do
		complete=$(snapshots shaky_far | tail -n 1)
		rm -rf before
		cp -a shaky before
		churn shaky $bytes 25
		head -c 2M /dev/urandom >"shaky/new.$bytes"
		if [ "$how" = kill ]; then how="cut"; else how="kill"; fi
		status=0
		backup shaky "$far/shaky_far" --rsh "$relay --$how $bytes" 2>said || status=$?
		cat said
		if [ "$how" = cut ]; then
			[ $status = 1 ]
			[ "$(wc -l <said)" = 1 ]
			grep 'Connection reset by peer' said
		else
			[ $status = 137 ]
		fi
		restores before shaky_far "$complete"
		backup shaky "$far/shaky_far"
		restores shaky shaky_far
	done
	rm -rf back
	refused 'lost the connection.*same command' daos filesystem copy --src "$far/shaky_far" --dst back --rsh "$relay --cut 3000000"
	daos filesystem copy --src "$far/shaky_far" --dst back --keep-set-id
	equal shaky back
}

far_is_full() {
	local complete
	mounted tank growing
	cp -a "$small_tree/." growing
	backup growing "$far/tight"
	complete=$(snapshots tight)
	daos container set-prop tank tight quota:32MiB
	for i in $(seq 120); do head -c 900K /dev/urandom >"growing/new.$i"; done
	refused 'is full' backup growing "$far/tight"
	restores "$small_tree" tight "$complete"
	daos container set-prop tank tight quota:1GiB
	eventually backup growing "$far/tight"
	restores growing tight
}

far_parts() {
	local round part pids
	mounted tank shared
	cp -a "$small_tree/." shared
	for round in 1 2; do
		churn shared "parts.$round" 60
		pids=()
		for part in 1 2 3; do
			backup shared "$far/shared_far" --part $part/3 &
			pids+=($!)
		done
		for part in "${pids[@]}"; do wait "$part"; done
		restores shared shared_far "$(snapshots shared_far | tail -n 1)"
	done
}

# The account at the second site has other ids.
far_other_user() {
	local there="setpriv --reuid=$user2 --regid=$user2 --init-groups daos_remote"
	need_users
	mounted tank owned
	cp -a "$small_tree/." owned
	install -m 6755 /dev/null owned/program
	ln -s program owned/program.link
	chown -R "$user1:$user1" owned/*
	chmod 6755 owned/program
	backup owned "$far/theirs" --remote-program "$there"
	backup owned "$far/theirs" --remote-program "$there" --check
	daos -j filesystem backup owned "$far/theirs" --remote-program "$there" --full >said
	said '.copy_stats.bytes_written == 0'
	daos filesystem copy --src "$far/theirs" --dst theirs --remote-program "$there"
	diff -r owned theirs
	[ "$(stat -c '%U %G %a' theirs/program)" = "$user1 $user1 755" ]
}

lab_fill() { # lab_fill DIRECTORY
	chown 4000:7000 "$1"
	install -d -o 4001 -g 7000 -m 2770 "$1/lab"
	install -d -o 4003 -g 7001 -m 0 "$1/shut"
	echo data >"$1/lab/data"
	chown 4002:7000 "$1/lab/data"
	chmod 200 "$1/lab/data"
	ln "$1/lab/data" "$1/second_name"
	ln -s lab "$1/link"
	mkfifo "$1/fifo"
	chown -h 4004:7002 "$1"/{link,fifo}
	install -m 6755 /dev/null "$1/program"
}
owners() { (cd "$1" && find . -name .daos-backup -prune -o -printf '%p %U:%G %m\n' | sort); }
as_account() { export DAOS_REMOTE_PROGRAM="setpriv --reuid=$user2 --regid=$user2 --init-groups ${1:-}daos_remote"; }
owners_come_back() { # owners_come_back DIRECTORY SOURCE
	rm -rf back
	daos filesystem copy --src "$2" --dst back --keep-set-id -j >said
	said '.notices == []'
	diff <(owners "$1") <(owners back)
}

far_owners() {
	local first
	need_users
	as_account
	mounted tank lab
	lab_fill lab
	first=$(backup -j lab "$far/lab_far" | jq -r .response.snapshot)
	owners_come_back lab "$far/lab_far"
	chown 4005 lab/second_name lab/shut
	chgrp 7003 lab
	mv lab/lab lab/renamed
	backup lab "$far/lab_far"
	backup lab "$far/lab_far" --check
	owners_come_back lab "$far/lab_far"
	owners_come_back lab/renamed "$far/lab_far/renamed"
	daos filesystem restore --snap "$first" --path "$far/lab_far/lab/data" --dst data
	[ "$(stat -c '%u:%g %a' data)" = "4002:7000 200" ]

	backup lab "$far/labs/first"
	daos filesystem copy --src "$far/labs" --dst labs --keep-set-id
	[ "$(stat -c %a labs/first)" = 700 ] # it is still a backup
	chmod --reference lab labs/first
	diff <(owners lab) <(owners labs/first)

	says 'program: the copy gets no set-id bits' daos filesystem copy --src "$far/lab_far" --dst wary
	[ "$(stat -c %a wary/{program,renamed} | xargs)" = "755 2770" ]
	# Without a manifest, the other site must not get further.
	unset DAOS_REMOTE_PROGRAM
	install -m 6755 /dev/null program
	setfattr -n security.capability -v 0x0100000280000000000000000000000000000000 program
	daos filesystem copy --src program --dst "$far/home"
	says 'gets no capabilities' daos filesystem copy --src "$far/home/program" --dst planted
	[ "$(stat -c %a planted)" = 755 ]
	not getfattr -n security.capability planted
	mkdir devices
	mknod -m 666 devices/null c 1 3
	mkfifo devices/fifo
	daos filesystem copy --src devices --dst "$far/home"
	says 'null: the copy gets no device nodes' daos filesystem copy --src "$far/home/devices" --dst no_devices
	[ "$(find no_devices ! -type d -printf %f)" = fifo ]
	daos filesystem copy --src "$far/home/devices" --dst with_devices --keep-set-id
	[ -n "$(find with_devices -name null -type c)" ]
	unmount "$work/lab"
}

far_owners_with_acls() { # the account's right to read also changes the ACL of the copy
	local acl=0x0200000001000000ffffffff02000500d204000004000500ffffffff10000700ffffffff20000000ffffffff
	need_users
	as_account
	mounted tank guarded
	lab_fill guarded
	setfattr -n system.posix_acl_access -v $acl guarded/{shut,second_name}
	backup guarded "$far/guarded_far"
	backup guarded "$far/guarded_far" --check
	comes_back guarded "$far/guarded_far"
	unmount "$work/guarded"
}

far_owners_covered() { # a mount covers one name of a file, whose record then grows old
	local to
	need_users
	as_account
	mounted tank split
	mkdir split/{a,b}
	echo data >split/a/file
	ln split/{a,b}/file
	backup split "$far/split_far"
	cp -a split split.linked
	chown 4001 split/b/file
	chmod 600 split/b/file
	unshare -m bash -c 'mount -t tmpfs tmpfs split/a && daos filesystem backup split "$0"' "$far/split_far"
	for to in split.back split.linked; do
		daos filesystem copy --src "$far/split_far/." --dst $to
		[ "$(stat -c '%u %a' $to/b/file)" = "4001 600" ]
		[ "$(stat -c %u $to/a/file)" = 0 ]
	done
	unmount "$work/split"
}

far_owners_added() { # the second site has release 7, which also makes and verifies backups, and is then converted
	local here=$DAOS_AGENT_DRPC_DIR
	need_users
	need_release e77f1351 "${DAOS_TEST_7_0_0:-}"
	cp -a "$old" release # the account may be unable to read the original
	trap 'daos-local remove --dir "$work/older"' EXIT
	release/bin/daos-local start --dir "$work/older" --mount "$work/aged" --port $((port + 1)) --ranks 1 --size 1GiB
	command dmg -o older/etc/daos_control.yml pool update-acl tank -e "A::$user2@:rw"
	export DAOS_AGENT_DRPC_DIR=$work/older/run/agent
	as_account "env DAOS_AGENT_DRPC_DIR=$DAOS_AGENT_DRPC_DIR $work/release/bin/"
	lab_fill aged
	chown 5001 aged/second_name
	"$old/bin/daos" filesystem backup aged "$far/aged_far"
	export DAOS_AGENT_DRPC_DIR=$here
	mounted tank recent
	lab_fill recent
	backup recent "$far/recent_far"
	owners_come_back recent "$far/recent_far"
	export DAOS_AGENT_DRPC_DIR=$work/older/run/agent
	"$old/bin/daos" -j filesystem copy --src "$far/recent_far" --dst nowhere --dry-run --verify >said
	said '.notices == []'
	unmount "$work/recent"

	release/bin/daos-local stop --dir "$work/older"
	daos-local start --dir "$work/older" --mount "$work/aged" # this converts the system
	as_account
	says 'does not record owners' backup aged "$far/aged_far" --check
	backup -j aged "$far/aged_far" >said
	said '.complete and .copy_stats.bytes_written == 0'
	owners_come_back aged "$far/aged_far"
	backup -j aged "$far/aged_far" >said
	said '.copy_stats.num_files == 0'
}

stored_owners() {
	mkdir sample expected
	tar -C sample --numeric-owner -xpf "$root/tests/formats/backup/owners.tar.xz"
	lab_fill expected
	chmod 755 expected
	owners_come_back expected sample
	says 'gets no set-id bits' daos filesystem copy --src sample --dst sample.back
}

extensions_hide() { # plain.so lets a program find no symbols but those of the libraries that it opens itself
	cc -D_GNU_SOURCE -shared -fPIC -o plain.so -x c - <<-'END'
		#include <dlfcn.h>
		void *dlsym(void *handle, const char *name)
		{
			void *(*real)(void *, const char *) = dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34");
			return handle == RTLD_DEFAULT ? 0 : real(handle, name);
		}
	END
}

far_public_api() { # DAOS's libraries must have every symbol that the child needs
	nm -D --undefined-only "$prefix/bin/daos_remote" | awk '$1 == "U" && $2 !~ /@GLIBC|^__/ { print $2 }' >needed
	grep -x dfs_lookup needed
	while read -r symbol; do grep -rqw -- "$symbol" "$root/include" || { echo "$symbol is not public"; false; }; done <needed

	# Then it finds nothing at run time, either.
	extensions_hide
	export DAOS_REMOTE_PROGRAM="LD_PRELOAD=$work/plain.so daos_remote"
	cp -a "$small_tree" public
	truncate -s 5M public/sparse
	echo end >>public/sparse
	ln public/sparse public/second_name
	mkfifo public/fifo
	fails_with 'fifo: cannot create the copy' daos filesystem copy --src public/. --dst "$far/public"
	daos filesystem copy --src "$far/public" --dst public_again
	rm public/fifo
	diff -r public public_again
	refused 'cannot keep backups' backup daos://tank/public "$far/public_backup"
}

far_holes() { # the child finds them without our extensions, also in a snapshot
	local sent received
	mounted tank holey
	truncate -s 1T holey/huge
	for sent in 0 7 1048575; do echo data | dd of=holey/huge bs=1M seek=$sent conv=notrunc status=none; done
	for sent in $(seq 40); do echo data | dd of=holey/scattered bs=1M seek="$sent" conv=notrunc status=none; done
	daos container create-snap tank holey --snap before
	truncate -s 0 holey/huge
	extensions_hide
	timeout 100 daos filesystem copy --src "$far/holey@before" --dst daos://tank/holey/back --rsh "$relay --count $work/count" \
		--remote-program "LD_PRELOAD=$work/plain.so daos_remote"
	read -r sent received <count
	[ "$received" -lt $((1 << 20)) ]
	eventually cmp holey/{,back/}scattered
	[ "$(stat -c %s holey/back/huge)" = $((1 << 40)) ]
	for sent in 0 7 1048575; do [ "$(dd if=holey/back/huge bs=1M skip=$sent count=1 status=none | tr -d '\0')" = data ]; done
	unmount "$work/holey"
}

far_sessions() {
	local further run=(backup wide "$far/wide_far" --rsh "$work/bin/ssh")
	mounted tank wide
	mkdir bin
	cat >bin/ssh <<-END
		#!/bin/bash
		echo "\$*" >>$work/logins
		if [ "\$2" = BatchMode=yes ]; then shift 2; eval "\${FURTHER:-}"; fi
		exec $relay --delay-ms 40 --count $work/count.\$\$ \${CUT:-} "\$@"
	END
	chmod +x bin/ssh
	for further in '' 'exit 255' "\$SSH_ASKPASS" 'exec sleep infinity' "set -- \$1 'unshare -n daos_remote'"; do
		rm -f logins count.*
		head -c 12M /dev/urandom >wide/file
		FURTHER=$further "${run[@]}"
		cat logins count.*
		if [ -z "$further" ]; then
			[ "$(awk '$1 > 2 ^ 20' count.* | wc -l)" -ge 3 ]
		else
			[ "$(wc -l <logins)" = 2 ]
		fi
		comes_back wide local:daos://tank/wide_far
	done
	head -c 12M /dev/urandom >wide/file
	FURTHER='CUT="--cut 500000"' refused 'lost the connection.*same command' "${run[@]}"
	eventually "${run[@]}"
	rm logins
	DAOS_REMOTE_SESSIONS=1 "${run[@]}" --check
	[ "$(wc -l <logins)" = 1 ]
	DAOS_REMOTE_SESSIONS=0 refused 'DAOS_REMOTE_SESSIONS.*from 1 to 12' "${run[@]}"
	unmount "$work/wide"
}

far_silence() {
	local mover
	export DAOS_REMOTE_TIMEOUT=3 DAOS_REMOTE_SESSIONS=1
	mounted tank quiet
	head -c 2M /dev/urandom >quiet/file
	refused 'cannot start.*not answered within 3 seconds' backup quiet "$far/quiet_far" --remote-program 'cat >/dev/null'
	refused 'lost the connection.*not answered within 3 seconds' backup quiet "$far/quiet_far" \
		--remote-program '{ dd bs=1 count=20000 status=none; cat >/dev/null; } | daos_remote'
	eventually backup quiet "$far/quiet_far"
	restores quiet quiet_far

	# The child gives up too, or it would keep every later run out.
	head -c 2M /dev/urandom >quiet/file
	daos filesystem backup quiet "$far/quiet_far" --rsh "$relay --delay-ms 200" --remote-program 'echo $$ >child; exec daos_remote' &
	mover=$!
	eventually test -s child
	kill -STOP $mover
	eventually not kill -0 "$(<child)"
	kill -CONT $mover
	not wait $mover
	unmount "$work/quiet"
}

far_stale_child() { # the link stalls, the mover is killed, and its requests arrive later
	local mover
	mounted tank stalled
	echo first >stalled/file
	backup stalled "$far/stalled_far"
	echo OLDOLDOLD >stalled/file
	cat >stall.py <<-'END'
		import os, time
		while data := os.read(0, 65536):
		    while b"OLDOLDOLD" in data and not os.path.exists("flows"):
		        open("stalls", "w").close()
		        time.sleep(0.1)
		    os.write(1, data)
	END
	daos filesystem backup stalled "$far/stalled_far" --remote-program 'python3 stall.py | daos_remote; touch ended' &
	mover=$!
	eventually test -e stalls
	kill -KILL $mover
	echo NEWNEWNEW >stalled/file
	eventually fails_with 'daos_remote of an interrupted backup still runs' backup stalled "$far/stalled_far"
	touch flows
	eventually test -e ended
	backup stalled "$far/stalled_far"
	restores stalled stalled_far
	unmount "$work/stalled"
}
