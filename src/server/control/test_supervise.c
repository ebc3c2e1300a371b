/* Supervising processes: a shell script stands in for the engines. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "proto/mgmt_defs.h"
#include "server/control/supervise.h"

/* Each joins as the rank it wants. Rank 3 dies by a signal the first time, rank 4 ends because it
 * was asked to, rank 5 before it has joined, all others stay. */
static const char script[] = "#!/bin/sh\n"
			     "for o; do case $o in\n"
			     "--status-fd=*) exec 9>/proc/self/fd/${o#*=} ;;\n"
			     "--rank=*) rank=${o#*=} ;;\n"
			     "--scm=*) dir=${o#*=} ;;\n"
			     "esac; done\n"
			     "first=; [ -e $dir/x ] || first=yes; : >$dir/x\n"
			     "printf 'uri tcp://%d\\nincarnation %d\\n' $rank $((rank * 10)) >&9\n"
			     "[ $rank$first = 5yes ] && kill -9 $$\n"
			     "echo state 4 $rank >&9\n"
			     "[ $rank$first = 3yes ] && kill -9 $$\n"
			     "[ $rank = 4 ] && { echo stop >&9; exit 0; }\n"
			     "exec sleep 60\n";

enum { ENGINE_NR = 3, WAIT_MS = 20000 };

struct world {
	struct sup *sup;
	int stop_fd;
	atomic_uint died_nr;
	uint32_t rank;
	uint64_t incarnation;
	bool back; /* while on_died() had not returned */
};

static bool
all_as_wanted(struct sup *sup)
{
	static const uint32_t states[ENGINE_NR] = {SYS_ST_JOINED, SYS_ST_STOPPED, SYS_ST_JOINED};
	struct sup_engine e;

	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sup_snapshot(sup, i, &e);
		if (e.state != states[i] || e.restarts != (i == 1 ? 0 : 1))
			return false;
	}
	return true;
}

static void
on_died(uint32_t rank, uint64_t incarnation, void *arg)
{
	struct world *w = arg;
	uint64_t one = 1;

	w->rank = rank;
	w->incarnation = incarnation;
	if (atomic_fetch_add(&w->died_nr, 1) > 0)
		return;
	for (int i = 0; i < WAIT_MS / 10 && !w->back; i++) {
		usleep(10000);
		w->back = all_as_wanted(w->sup);
	}
	if (write(w->stop_fd, &one, sizeof(one)) < 0)
		abort();
}

/* A rank that had joined and dies is told of, with the process it was; its successor does not wait
 * for that. Nobody hears of others: asked to stop, not joined yet, ended with the supervisor. */
static void
test_died(void **state)
{
	char dir[] = "/tmp/test_supervise.XXXXXX", path[64], scm[ENGINE_NR][64], cmd[64];
	uint32_t ranks[ENGINE_NR] = {3, 4, 5};
	struct conf_engine engines[ENGINE_NR] = {0};
	uint32_t one = 1;
	struct server_conf conf = {.name = "s",
				   .port = &one,
				   .client_lease_timeout = &one,
				   .rebuild_delay = &one,
				   .engines = engines,
				   .engines_count = ENGINE_NR};
	struct world w = {.stop_fd = eventfd(0, EFD_CLOEXEC)};
	struct sup_conf sc = {.conf = &conf,
			      .engine_path = path,
			      .control_addr = "here",
			      .auto_format = true,
			      .on_died = on_died,
			      .cb_arg = &w};
	sigset_t children;
	FILE *f;

	/* As daos_server does: another thread would take the signal from the supervisor. */
	sigemptyset(&children);
	sigaddset(&children, SIGCHLD);
	pthread_sigmask(SIG_BLOCK, &children, NULL);
	assert_non_null(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/engine", dir);
	f = fopen(path, "w");
	assert_non_null(f);
	fputs(script, f);
	fclose(f);
	assert_int_equal(chmod(path, 0700), 0);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		snprintf(scm[i], sizeof(scm[i]), "%s/%u", dir, i);
		engines[i] = (struct conf_engine){.rank = &ranks[i],
						  .scm_mount = scm[i],
						  .scm_dir = scm[i],
						  .domain = "/",
						  .targets = &one,
						  .fabric_iface_port = &one};
	}
	assert_int_equal(peers_create(&conf, &sc.peers), 0);
	assert_int_equal(sup_create(&sc, &w.sup), 0);
	assert_int_equal(sup_run(w.sup, w.stop_fd), 0);
	peers_destroy(sc.peers);
	sup_destroy(w.sup);
	assert_int_equal(w.died_nr, 1);
	assert_int_equal(w.rank, 3);
	assert_int_equal(w.incarnation, 30);
	assert_true(w.back);
	close(w.stop_fd);
	snprintf(cmd, sizeof(cmd), "rm -r %s", dir);
	assert_int_equal(system(cmd), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_died),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
