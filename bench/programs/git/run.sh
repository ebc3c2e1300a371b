#!/bin/sh -e
# A new repository: two commits, a change of branch, a repack and a clone.
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_SYSTEM=/dev/null
export GIT_AUTHOR_NAME=bench GIT_AUTHOR_EMAIL=bench@localhost GIT_AUTHOR_DATE=2020-01-01T00:00Z
export GIT_COMMITTER_NAME=bench GIT_COMMITTER_EMAIL=bench@localhost GIT_COMMITTER_DATE=2020-01-01T00:00Z
cp -r ../shared/tree work
cd work
git init -q --template= -b main
git add .
git commit -q -m first
git switch -q -c topic
for file in part1/*; do
	echo more >>"$file"
done
git commit -q -a -m second
git switch -q main
git status --short >../status
git -c pack.threads=1 gc -q
git clone -q --template= -b topic . ../clone
git -C ../clone log --stat >../history
