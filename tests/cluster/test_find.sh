# shellcheck shell=bash
# daos filesystem find, du and scan, compared with GNU's tools on the mount.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests find_agrees du_agrees find_in_snapshots find_bad_input
full_tests find_as_user find_many

# A seeded tree with small, large, sparse and linked files, odd names, owners, modes and times.
make_random_tree() {
	[ ! -e "$mnt/t" ] || return 0
	mkdir -p "$mnt/t/wide"
	daos filesystem set-attr --path "$mnt/t/wide" --oclass RP_2GX
	python3 - "$mnt/t" <<-'END'
		import os, random, sys, time
		r, dirs, files = random.Random(49), [sys.argv[1], sys.argv[1] + "/wide"], []
		for i in range(160):
		    name = r.choice(["a", "B", "é", "50%", "x_y", "[z]", "sp ace", "new\nline", "back\\"]) + str(i) + r.choice(["", ".c", ".C", ".h"])
		    path, kind = f"{r.choice(dirs)}/{name}", r.choice("ddfffffLSlhp")
		    if kind == "d":
		        os.mkdir(path)
		        dirs.append(path)
		    elif kind == "l":
		        os.symlink("../somewhere", path)
		    elif kind == "p":
		        os.mkfifo(path)
		    elif kind == "h" and files:
		        os.link(r.choice(files), path)
		    else:
		        with open(path, "wb") as f:
		            f.seek(r.randrange(1 << 33) if kind == "S" else 0)
		            f.write(bytes(r.choice([0, 1, 512, 513, 1024, 32768]) if kind == "f" else r.randrange(33000, 90000)))
		        files.append(path)
		        os.chmod(path, r.choice([0o644, 0o600, 0o755, 0o4711]))
		        if r.random() < 0.5:
		            os.chown(path, r.choice([0, 1, 54321]), r.choice([0, 2]))
		            os.utime(path, (time.time() - r.randrange(9) * 43200 - 1830, time.time() - r.randrange(9) * 43200 - 1830))
		for i, path in enumerate(files[10::6]):  # entries with a history
		    os.rename(path, path + "1.c") if i % 2 else os.unlink(path)
		os.symlink("t", sys.argv[1] + "link")
		os.link(files[9], sys.argv[1] + "/reference")
	END
	unmount "$mnt" # so that GNU's tools see no cached attributes
	dfuse -m "$mnt" --pool tank --cont home
}

same() { # same TOOL ARGUMENT...: the same lines in any order
	"$@" >gnu.out
	daos filesystem "$@" >ours.out
	diff <(tr '\0' '\n' <gnu.out | sort) <(tr '\0' '\n' <ours.out | sort) || { echo "differs: $*"; return 1; }
	[ -s gnu.out ] || { echo "finds nothing: $*"; return 1; }
}

find_agrees() {
	local t=$mnt/t test n=0
	local -a words all=()
	export LC_ALL=C.UTF-8
	make_random_tree
	same find "$t" -printf '%p %P %f %h %d %y %s %b %k %m %n %u %g %U %G %A@ %C@ %T@ %%\n'
	while read -r test; do
		eval "words=($test)"
		same find "$t" "${words[@]}"
		all+=(\( \( "${words[@]}" \) -printf "$((n += 1)) %p\n" -o -true \))
		[ "$n" != 12 ] || same find "$t/" "${all[@]}"
	done <<-END
		-name '*.c'
		! -name '*1*' -type f
		-iname 'b*.c' -o -name '?1?'
		-name '50%*' -o -name 'x_y*' -o -name '\[z]*' -o -name 'back\\\\*'
		! -name '[aB]*[0-4]' ! -type l,p
		-size 1 -o -size +1G
		-size -33k ! -size -513c
		-empty
		-user daemon -o -uid +1000 -group bin
		-perm 600 -o -perm -u+s -o ! -perm /044
		-links +1 -type f
		-mtime 1 -o -atime +2
		-mtime -1 ! -mmin -10
		-mmin +700 -mmin -2000
		-newer "$t/reference"
		! -newer "$t/reference" -cmin -60
		-newermt '$(date -d yesterday '+%F %R')' -type f
		-mindepth 2 -maxdepth 3 -print0
		-path '*/wide' -prune -o -name '*.h' -print
	END
	same find "$mnt/tlink" "$t/reference" "$t/wide/" -name '*e*' -o -type l
	(cd "$t" && diff <(find . -name 'a*' | sort) <(daos filesystem find -name 'a*' | sort))
	[ "$(daos filesystem find "$t" -type f -print -quit | grep -c "^$t")" = 1 ]
	[ "$(daos filesystem find daos://tank/home/t --name reference)" = daos://tank/home/t/reference ]
	[ "$(daos filesystem find "$t" -type f -j | jq '[.response[].size] | add')" = \
		"$(find "$t" -type f -printf '%s\n' | jq -s add)" ]
	[ "$(daos -j filesystem find "$t" -false | jq -c .response)" = '[]' ]
	daos filesystem scan --path "$t/wide" | grep -x "DFS scanner: $(find "$t/wide" -type d -printf . | wc -c) directories"
}

# From coreutils 9.2 on, GNU's apparent sizes leave directories out.
gnu_counts_directories() { [ "$(du -sb --exclude="$work/*" "$work" | cut -f 1)" != 0 ]; }

# Without -l, the directory that is charged with a hard link depends on the order of the walk.
du_agrees() {
	local t=$mnt/t options
	make_random_tree
	for options in -s -sb -sh '-s --inodes' -al -alh '-alh --apparent-size' '-l -d 1 -BM' '-lc0 -m' '-al --exclude=*.c --exclude=wide'; do
		[[ $options != @(-sb|*--apparent-size) ]] || gnu_counts_directories || continue
		read -ra options <<<"$options"
		same du "${options[@]}" "$t"
	done
	same du -sc "$t/wide" "$t" "$t/reference" "$mnt/tlink"
	daos filesystem du --by-owner -b "$t" | grep -Ex "54321 +$(find "$t" -uid 54321 -printf '%i %s\n' | sort -u | cut -d ' ' -f 2 | jq -s add) +[0-9]+ *"
	[ "$(daos -j filesystem du --by-owner "$t" | jq '[.response[].bytes] | add')" = "$(du -s -B1 "$t" | cut -f 1)" ]
	[ "$(daos -j filesystem du -s "$t" | jq '.response[0].bytes')" = "$(du -s -B1 "$t" | cut -f 1)" ]
}

refused() { # refused TEXT ARGUMENT...
	not daos filesystem "${@:2}" 2>err.out
	grep -qF -- "$1" err.out || { cat err.out; return 1; }
}

find_in_snapshots() {
	local d=$mnt/past old=$work/old
	mkdir -p "$d/sub" "$old"
	echo text >"$d/sub/gone"
	head -c 50000 /dev/zero >"$d/large"
	ln "$d/large" "$d/link"
	ln -s sub "$d/symlink"
	daos container create-snap tank home --snap=one
	rm "$d/sub/gone"
	echo more >>"$d/large"
	daos container create-snap tank home --snap=two
	touch "$d/new"
	dfuse -m "$old" --pool tank --cont home --snap=one
	same find "$old/past" "$d"/.snapshots/* "$mnt/.snapshots/one/past/"{sub,symlink} -printf '%p %y %s\n'
	same find "$old" -name gone
	same du -s "$d"/.snapshots/* "$d"
	! gnu_counts_directories || same du -sb "$d"/.snapshots/* "$d"
	[ "$(daos filesystem find daos://tank/home@one/past -name gone)" = daos://tank/home@one/past/sub/gone ]
	refused 'has no snapshot "three"' du daos://tank/home@three
	refused 'as in .snapshots/*' find "$d/.snapshots"
	refused 'cannot count a snapshot' scan --path "$old/past"
	daos filesystem get-attr --path "$old/past/sub/gone"
	refused 'is in a snapshot' set-attr --path "$old/past" --chunk-size 2MiB
	refused 'is in a snapshot' set-attr --path "$old/past/absent" --chunk-size 2MiB
	[ ! -e "$d/absent" ]
	unmount "$old"
	daos container destroy-snap tank home --snap=one
	daos container destroy-snap tank home --snap=two
}

find_bad_input() {
	refused 'with the unit c, w, b, k, M or G' find "$mnt" -size 3T
	refused '-name needs an argument' find "$mnt" -name
	refused 'patterns need quotes' find "$mnt" -name a.c b.c
	refused 'ends too early' find "$mnt" \( -true
	refused 'xargs -0' find "$mnt" -exec
	refused 'lists the tests' find "$mnt" -nmae x
	refused 'expected only %p' find "$mnt" -printf %Z
	refused 'not in a container' find /dev
	refused 'expected a size' du -B 3X "$mnt"
	refused 'No such file' du -s "$mnt/absent" "$mnt" >rest.out
	grep -F "$mnt" rest.out
	[ "$(daos -j filesystem find "$mnt" "$mnt/absent" -maxdepth 0 | jq -c '[(.response | length), .status]')" = '[1,-1025]' ]
}

find_as_user() {
	need_users
	allow_users tank
	daos container create --type=POSIX tank seen
	daos container update-acl tank seen --entry "A::$user1@:rt"
	mkdir "$work/seen"
	dfuse -m "$work/seen" --pool tank --cont seen
	mkdir -p "$work/seen/open" "$work/seen/closed"
	touch "$work/seen/open/a" "$work/seen/closed/b"
	chmod 755 "$work/seen" "$work/seen/open"
	chmod 700 "$work/seen/closed"
	daos container create --type=POSIX --path "$work/seen/open/inner" tank
	daos filesystem find "$work/seen" 2>&1 | grep "open/inner' leads to another container"
	unmount "$work/seen"
	not as_user daos filesystem find daos://tank/seen -type f >found.out 2>err.out
	[ "$(cat found.out)" = daos://tank/seen/open/a ]
	grep "closed': Permission denied" err.out
}

# More entries than a request examines, and an expression beyond the limits of a filter.
find_many() {
	local -a names=(-false)
	mkdir "$mnt/many"
	(cd "$mnt/many" && seq 5000 | xargs touch && seq -f d%g 300 | xargs mkdir)
	same find "$mnt/many" -name '*499*'
	same du -a "$mnt/many"
	for i in $(seq 60); do names+=(-o -name "$(printf '*%.0s' $(seq 20))$i"); done
	same find "$mnt/many" "${names[@]}"
}
