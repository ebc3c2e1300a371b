#!/bin/sh -e
# A table of 4 MB, which is twice SQLite's cache. Two more processes make 50 commits, and query it.
sqlite3 data.db "create table t (id integer primary key, text); insert into t select value, printf('%0200d', value) from generate_series(1, 20000)"
seq 1 400 20000 | sed "s/.*/update t set text = 'new' where id = &;/" | sqlite3 data.db
sqlite3 data.db "select count(*) from t where text like '%77%'; select sum(length(text)) from t where id % 7 = 0" >answers
