#!/usr/bin/env bash
# programs.sh TREE: everyday programs at work in the current directory. What it prints must not depend on a preloaded library.
set -euo pipefail
here=$(dirname "$(realpath "$0")") tree=$1
listing() { (cd "$1" && find . -printf '%p %y %m %s %l\n' | sort && find . -type f -print0 | sort -z | xargs -0r cat | cksum); }

echo "== bash and coreutils"
{ echo one; /bin/echo two; (echo three); } >lines
echo four >>lines
while read -r line; do echo "<$line>"; done <lines
exec 3<>lines
read -r line <&3
head -n 1 <&3
exec 3>&-
seq 100000 | sort -r >sorted
split -n l/3 sorted part
cat parta? | cmp - sorted
dd if=sorted of=sparse bs=4k seek=300 status=none
truncate -s 1300000 sparse
mkdir -p a/b/c
cp sparse a/b/c
ln -s b/c a/link
mv a/link/sparse a/moved
chmod 600 a/moved
listing a
rm -r a part*
ls

echo "== tar and rsync"
tar cf tree.tar -C "$tree" .
mkdir untarred
tar xf tree.tar -C untarred
rsync -a untarred/ synced
diff -r --no-dereference "$tree" synced
listing synced | cksum

echo "== git"
export GIT_AUTHOR_DATE=@1000000000 GIT_COMMITTER_DATE=@1000000000
git init -q -b main synced
git -C synced add .
git -C synced -c user.name=test -c user.email=test@localhost commit -qm first
git -C synced gc -q
git clone -q synced clone
git -C clone fsck
git -C clone status --short
git -C clone rev-parse HEAD

echo "== sqlite3"
for mode in delete wal; do
	sqlite3 $mode.db "pragma journal_mode=$mode; pragma mmap_size=1000000; create table t(a integer primary key, b);
		with recursive c(i) as (select 1 union all select i + 1 from c where i < 2000) insert into t select i, i * i from c;
		delete from t where a % 7 = 0; vacuum; pragma integrity_check;"
	sqlite3 $mode.db 'select sum(b) from t'
done

echo "== make with C, C++ and Fortran"
cp "$here"/streams.* .
make -s -j2 -f streams.mk
make -q -f streams.mk
for language in c cxx fortran; do
	"./streams-$language"
	cksum "$language.txt"
done

echo "== Python"
cp "$here/app.py" .
/usr/bin/python3 -m venv --without-pip venv
venv/bin/python ./app.py
