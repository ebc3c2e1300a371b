#!/bin/sh -e
# 60 files of 1 to 47 KB in six directories.
for i in $(seq 60); do
	mkdir -p "tree/part$((i % 6))"
	seq "$i" $((i * i * 5 / 2 + 300)) >"tree/part$((i % 6))/file$i"
done
