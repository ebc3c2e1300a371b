#!/usr/bin/env bash
# no_mount.sh DIR TREE: programs at work in DIR, which is where libpil4dfs shows a container that is not mounted.
set -euo pipefail
dir=$1 tree=$2
refused() { # refused COMMAND...: it fails with ENOTSUP
	local said
	if said=$("$@" 2>&1); then return 1; fi
	[[ $said = *"not supported"* ]]
}

mkdir -p "$dir/a/b"
{ echo one; /bin/echo two; } >"$dir/a/b/lines"
echo three >>"$dir/a/b/lines"
cd "$dir/a"
[ "$(/bin/pwd)" = "$dir/a" ]
ln -s b link
[ "$(xargs <link/../b/lines)" = "one two three" ]
[ "$(realpath link/lines)" = "$dir/a/b/lines" ]
sed -i s/two/2/ b/lines
[ "$(sort b/lines | xargs)" = "2 one three" ]
cmp "../../${dir##*/}/a/b/lines" b/lines
[ -d "../../../$(basename "$(dirname "$dir")")" ]

cp -r --preserve=mode,timestamps "$tree" copy
diff -r --no-dereference "$tree" copy
tar cf tree.tar copy
mv copy b/moved
tar xf tree.tar
diff -r --no-dereference b/moved copy
[ "$(find copy | wc -l)" = "$(find "$tree" | wc -l)" ]
rm -r copy tree.tar
[ "$(echo *)" = "b link" ]
[ "$(stat -f -c %b .)" -gt 0 ]

mkdir empty
ln -s empty to_empty
ln -s absent to_absent
for call in 'rmdir("to_empty/")' 'rename("to_empty/", "other")' 'rename("b", "to_empty/")' 'mkdir("to_absent/")'; do
	if /usr/bin/python3 -c "import os; os.$call" 2>/dev/null; then exit 1; fi
done
[ "$(echo *)" = "b empty link to_absent to_empty" ]
rm -r empty to_empty to_absent

chmod 400 b/lines
if (echo more >>b/lines) 2>/dev/null; then exit 1; fi
refused ln b/lines hard
refused mkfifo fifo
refused flock b/lines true
refused setfattr -n user.a -v b b/lines
refused /usr/bin/python3 -c 'import mmap; f = open("b/lines"); mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)'
