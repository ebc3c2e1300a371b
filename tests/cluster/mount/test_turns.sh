# shellcheck shell=bash
# What programs on two nodes cost that take turns under a lock, in requests. contract/ tests what they see.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests sqlite_takes_turns

setup() {
	qs --ranks 3 --size 2GiB --no-copy
	eventually has_replicas 3
	mkdir -p "$work/other"
	dfuse -m "$work/other" --pool tank --cont home
}

# One series of commits has to meet the limit, because a slow machine adds renewals of leases, and a
# server that has just started takes every file for open. The count includes the queries after a commit.
sqlite_takes_turns() {
	mkdir "$mnt/turns"
	python3 - "$(telemetry_port)" "$mnt/turns" "$work/other/turns" <<-'END'
		import http.client, re, sqlite3, sys, time
		port, *dirs = sys.argv[1:]
		TURN_NR = 20
		def requests():
		    connection = http.client.HTTPConnection("127.0.0.1", int(port))
		    connection.request("GET", "/metrics")
		    return sum(map(float, re.findall(r'(?m)^daos_engine_requests_total.*kind="client".* (\S+)$', connection.getresponse().read().decode())))
		for name, row_nr, query_nr, most in ("small", 10, 0, 31), ("large", 2000, 0, 46), ("queried", 2000, 8, 100):
		    dbs = [sqlite3.connect(f"{top}/{name}.db", isolation_level=None, timeout=60) for top in dirs]
		    dbs[0].executescript("begin; create table t(a);" + "insert into t values (zeroblob(200));" * row_nr + "commit")
		    count, deadline = None, time.monotonic() + 90
		    while count is None or count > most:
		        assert time.monotonic() < deadline, f"a commit in the {name} database takes over {most} requests"
		        before = requests()
		        for turn in range(TURN_NR):
		            assert dbs[turn % 2].execute("insert into t values (0)").lastrowid == (row_nr := row_nr + 1)
		            for query in range(query_nr):
		                assert dbs[query % 2].execute("select max(rowid) from t").fetchall() == [(row_nr,)]
		        count = (requests() - before) / TURN_NR
		        print(f"{name}: {count:.1f} requests for a commit, at most {most}")
		    assert count > 0 and dbs[0].execute("pragma integrity_check").fetchall() == [("ok",)]
	END
}
