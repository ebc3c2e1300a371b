# shellcheck shell=bash disable=SC2016,SC2119
# Different files stay different in copies and backups, and a restore brings all that the manifest names.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests files_stay_apart
full_tests restore_below_other_states restore_through_link restore_over_links
full_tests backup_corrected restore_from_kept restore_unlisted mount_of_destination

copy() { daos filesystem copy --src "$1" --dst "${@:2}"; }

files_stay_apart() { # each process counts its files from zero, and the classes differ in their numbers of groups
	mounted tank apart --properties=rd_fac:0
	local class job file nr=0
	for class in S1 S2 S4; do
		mkdir apart/$class
		daos filesystem set-attr --path apart/$class --oclass $class
	done
	for job in S{1,2,4,4,1,2,2,4,1,1,4,2}; do
		file=$job/f$((++nr))
		printf '%40000s' "$file" >one
		touch -d 2020-01-01 one
		copy one "apart/$file"
	done
	(cd apart && find . -mindepth 1 -printf '%i %P\n' | sort) >mounted.numbers
	python3 - "$prefix/lib64" <<-'END' | sort | diff mounted.numbers -
		import ctypes, os, sys
		dfs, mount = ctypes.CDLL(sys.argv[1] + "/libdfs.so"), ctypes.c_void_p()
		assert dfs.dfs_init() == 0 and dfs.dfs_connect(b"tank", None, b"apart", os.O_RDONLY, None, ctypes.byref(mount)) == 0
		for line in open("mounted.numbers"):
		    path, found, stat = line.split()[1], ctypes.c_void_p(), (ctypes.c_uint64 * 32)()
		    assert dfs.dfs_lookup(mount, b"/" + path.encode(), os.O_RDONLY, ctypes.byref(found), None, stat) == 0
		    print(stat[1], path)
	END
	backup apart apart.dir
	for file in apart/*/*; do mv "$file" "$file.done"; done
	backup apart apart.dir
	equal apart apart.dir
	for file in apart/*/*; do ln "$file" "$file.kept"; done
	backup apart apart.dir
	equal apart apart.dir
	copy apart/. apart.copy
	equal apart apart.copy
	unmount "$work/apart"
}

state_of_6_0_0() { # state_of_6_0_0 DIRECTORY
	jq '.version = 2 | del(.suspect)' "$1/.daos-backup/state.json" >state.json
	mv state.json "$1/.daos-backup"
}
backup_corrected() {
	mounted tank mixed
	local parts part
	mkdir mixed/d
	for part in {1..12} a b; do printf '%9s' "$part" >"mixed/d/$part"; done
	echo same | tee mixed/twin1 >mixed/twin2
	echo othr >mixed/third
	touch -d 2020-01-01 mixed/d/* mixed/t*
	ln mixed/third mixed/third.link
	ln mixed/twin1 mixed/twin1.link
	ln mixed/twin2 mixed/twin2.link
	for parts in 1 3; do
		backup mixed mixed.dir
		cp -p mixed.dir/d/{a,b}
		touch mixed.dir/d/stale
		ln -f mixed.dir/twin1 mixed.dir/twin2
		ln -f mixed.dir/twin1 mixed.dir/third.link
		ln -f mixed.dir/twin1.link mixed.dir/twin2.link
		[ $parts = 1 ] || { echo more >>mixed/d/1 && backup mixed mixed.dir --part 1/3; }
		state_of_6_0_0 mixed.dir
		copy mixed.dir/d/2 two 2>said || [ $parts = 3 ]
		grep 'before 6.0.1 .* may be wrong' said

		# The rename would count as the removal of most files if the run compared the trees alone.
		mv mixed/{d,e}
		for part in $(seq $parts); do backup mixed mixed.dir --part "$part/$parts"; done 2>said
		[ "$(grep -c 'this run compares all data' said)" = $parts ]
		grep 'e/b: its copy differs' said
		grep 'third.link: its copy differs' said
		equal mixed mixed.dir
		[ "$(stat -c %h mixed.dir/twin* | xargs)" = "2 2 2 2" ]
		mv mixed/{e,d}
		backup -j mixed mixed.dir >said
		said '.complete and .notices == [] and .copy_stats.bytes_written == 0'
		copy mixed.dir "back$parts" -j >said
		said '.notices == []'
	done

	# A run of 6.0.1 is given up, but what it has written stays trusted.
	echo more | tee -a mixed/d/*
	backup mixed mixed.dir --part 1/2
	sed -i 's/"version": [0-9]*/"version": 3/' mixed.dir/.daos-backup/state.json
	backup -j mixed mixed.dir --part 2/2 >said
	said '.parts_left == 1 and .notices == []'
	backup mixed mixed.dir --part 1/2
	equal mixed mixed.dir
	unmount "$work/mixed"
}

restore_from_kept() { # the restore command checks a backup's snapshot as a copy does
	mounted tank origin
	mounted tank keeper
	local name
	echo right >origin/file
	name=$(backup -j origin daos://tank/keeper | jq -r .response.snapshot)
	daos -j filesystem restore --snap "$name" --path keeper --dst kept.back >said
	said '.notices == []'
	equal origin kept.back
	cmp {keeper,kept.back}/.daos-backup/state.json
	daos container destroy-snap tank keeper --snap="$name"
	echo wrong >keeper/file
	state_of_6_0_0 keeper
	daos container create-snap tank keeper --snap="$name"
	daos container create-snap tank keeper --snap=edited
	fails_with 'damaged in the backup' daos filesystem restore --snap "$name" --path keeper/file --dst kept.file
	name=$(daos -j container list-snaps tank keeper | grep -om 1 '"epoch": [0-9]*' | cut -d ' ' -f 2)
	fails_with 'damaged in the backup' daos filesystem restore --snap "$name" --path keeper/file --dst kept.file
	daos filesystem restore --snap edited --path keeper/file --dst kept.file 2>&1 | grep 'may be wrong'
	unmount "$work/origin"
	unmount "$work/keeper"
}

restore_below_other_states() {
	moody_s3
	mounted tank holder
	mounted tank held
	local name
	echo inner >held/file
	backup held holder/inner
	echo outer >holder/inner/notes
	name=$(backup -j holder s3://versioned/holder | jq -r .response.snapshot)
	copy s3://versioned/holder/inner/file inner.file --snap "$name"
	backup holder holder.dir
	rm holder.dir/inner/notes
	fails_with 'notes: cannot restore it: it is missing' copy holder.dir/inner inner.back

	mkdir held/dir
	backup held held.dir
	echo damaged >held.dir/.daos-backup/state.json
	copy held.dir/dir held.back 2>&1 | grep 'verifies no checksums'
	rm held.dir/.daos-backup/state.json
	copy held.dir/file held.back 2>&1 | grep 'verifies no checksums'
	unmount "$work/held"
	unmount "$work/holder"
}

restore_through_link() {
	mounted tank runs
	mounted tank runs_kept
	mkdir -p runs/all/run7
	echo result >runs/all/run7/out
	ln -s ../all/run7 runs/all/latest
	backup runs daos://tank/runs_kept
	echo broken >runs_kept/all/run7/out
	fails_with 'damaged in the backup' copy daos://tank/runs_kept/all/latest/out out
	rm runs_kept/all/run7/out
	fails_with 'missing from the backup' copy daos://tank/runs_kept/all/latest latest
	unmount "$work/runs"
	unmount "$work/runs_kept"
}

restore_over_links() {
	mounted tank linking
	echo same | tee linking/{open,shut} >linking/one
	ln linking/{one,two}
	touch -d 2020-01-01 linking/*
	chmod 600 linking/shut
	backup linking linking.dir
	cp -a --no-preserve=links linking linking.back
	ln -f linking.back/{open,shut}
	copy linking.dir linking.back
	touch -r linking linking.back
	equal linking linking.back
	[ "$(stat -c %h linking.back/{open,one} | xargs)" = "1 2" ]

	# Two pairs of equal files change partners.
	cp -p linking/{one,three}
	ln linking/{three,four}
	backup linking linking.dir
	ln -f linking.dir/{one,four}
	ln -f linking.dir/{three,two}
	fails_with 'entries differ' backup linking linking.dir --check
	backup linking linking.dir --full
	equal linking linking.dir
	[ "$(stat -c %h linking.dir/{one,three} | xargs)" = "2 2" ]
	unmount "$work/linking"
}

restore_unlisted() {
	moody_s3
	mounted tank shy
	mkdir shy/d
	(cd shy/d && touch {1..300} && echo text >200.unlisted && echo more >../unlisted)
	backup shy s3://bucket/shy
	comes_back shy s3://bucket/shy
	unmount "$work/shy"
}

mount_of_destination() { # the roots of both mounts have the inode number of the destination
	mkdir outer outer/other outer/own
	daos container create --type=POSIX tank inner
	dfuse -m "$work/outer/other" --pool tank --cont home
	copy outer/. daos://tank/inner
	dfuse -m "$work/outer/own" --pool tank --cont inner
	fails_with "own: cannot copy it into itself" copy outer/. daos://tank/inner
	unmount "$work/outer/own"
	unmount "$work/outer/other"
}
