/*
 * Deep queues through libdfs, for bench/run saturated.
 *
 *	dfs_deep POOL CONTAINER write|read FIRST COUNT SPAN BYTES
 *	dfs_deep POOL CONTAINER create|stat|remove FIRST COUNT SPAN
 *
 * The program runs the operations FIRST to FIRST + COUNT as one phase (phase.h). Transfers go round
 * a file of SPAN times BYTES, and stats round SPAN names, both in a scattered order. Creates and
 * removals take the name with the number of the operation.
 */
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>
#include <daos_fs.h>

#include "cli/daos/bench/load/phase.h"

enum { THREAD_NR = 64, DIR_NR = 16, DEPTH_MAX = 64, DEPTH_LARGE = 16, STRIDE = 15485863 };

struct load {
	const char *verb;
	_Atomic uint64_t next;
	uint64_t count, end, span, bytes;
	dfs_t *dfs;
	dfs_obj_t *dirs[DIR_NR];
	pthread_barrier_t barrier;
};

struct slot {
	daos_event_t ev;
	d_iov_t iov;
	d_sg_list_t sgl;
	daos_size_t moved_bytes;
};

static struct slot *
slot_wait(const struct load *l, daos_handle_t eq)
{
	daos_event_t *ev;

	phase_check(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &ev) == 1 ? ev->ev_error : EIO, l->verb);
	phase_check(((struct slot *)ev)->moved_bytes == l->bytes ? 0 : ENODATA, l->verb);
	return (struct slot *)ev;
}

static void
transfers_run(struct load *l)
{
	static struct slot slots[DEPTH_MAX];
	uint64_t depth = l->bytes > 4096 ? DEPTH_LARGE : DEPTH_MAX;
	bool write = strcmp(l->verb, "write") == 0;
	daos_handle_t eq;
	dfs_obj_t *file;
	struct phase p;

	phase_check(
	    dfs_open(l->dfs, NULL, "file", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file),
	    "dfs_open");
	phase_check(daos_eq_create(&eq) == 0 ? 0 : EIO, "daos_eq_create");
	for (struct slot *s = slots; s < slots + depth; s++) {
		void *buf = aligned_alloc(4096, l->bytes);

		phase_check(buf != NULL && daos_event_init(&s->ev, eq, NULL) == 0 ? 0 : ENOMEM,
			    "a buffer");
		d_iov_set(&s->iov, memset(buf, 'x', l->bytes), l->bytes);
		s->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &s->iov};
		s->moved_bytes = l->bytes;
	}
	phase_begin(&p, l->verb, true);
	for (uint64_t i = 0; i < l->count; i++) {
		struct slot *s = i < depth ? &slots[i] : slot_wait(l, eq);
		daos_off_t off = l->next++ * STRIDE % l->span * l->bytes;

		phase_check(write ? dfs_write(l->dfs, file, &s->sgl, off, &s->ev)
				  : dfs_read(l->dfs, file, &s->sgl, off, &s->moved_bytes, &s->ev),
			    l->verb);
	}
	for (uint64_t i = 0; i < depth && i < l->count; i++)
		slot_wait(l, eq);
	phase_end(&p, l->count);
	phase_check(dfs_release(file), "dfs_release");
}

static int
name_run(struct load *l, uint64_t op)
{
	bool stats = strcmp(l->verb, "stat") == 0;
	uint64_t idx = stats ? op * STRIDE % l->span : op;
	dfs_obj_t *dir = l->dirs[idx % DIR_NR], *file;
	struct stat st;
	char name[32];
	int rc;

	snprintf(name, sizeof(name), "file.%llu", (unsigned long long)idx);
	if (stats)
		return dfs_stat(l->dfs, dir, name, &st);
	if (strcmp(l->verb, "remove") == 0)
		return dfs_remove(l->dfs, dir, name, false, NULL);
	rc = dfs_open(l->dfs, dir, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL,
		      &file);
	return rc != 0 ? rc : dfs_release(file);
}

static void *
names_thread(void *arg)
{
	struct load *l = arg;
	struct stat st;

	/* The thread connects to the targets before the phase. */
	for (int i = 0; i < DIR_NR; i++)
		(void)dfs_stat(l->dfs, l->dirs[i], "absent", &st);
	pthread_barrier_wait(&l->barrier);
	pthread_barrier_wait(&l->barrier);
	for (uint64_t op = l->next++; op < l->end; op = l->next++)
		phase_check(name_run(l, op), l->verb);
	return NULL;
}

static void
names_run(struct load *l)
{
	pthread_t threads[THREAD_NR];
	struct phase p;

	for (int i = 0; i < DIR_NR; i++) {
		char name[] = {(char)('a' + i), '\0'};
		int rc = dfs_mkdir(l->dfs, NULL, name, 0755, 0);

		phase_check(rc == EEXIST ? 0 : rc, "dfs_mkdir");
		phase_check(dfs_open(l->dfs, NULL, name, S_IFDIR, O_RDWR, 0, 0, NULL, &l->dirs[i]),
			    "dfs_open");
	}
	pthread_barrier_init(&l->barrier, NULL, THREAD_NR + 1);
	for (int i = 0; i < THREAD_NR; i++)
		phase_check(pthread_create(&threads[i], NULL, names_thread, l), "a thread");
	pthread_barrier_wait(&l->barrier);
	phase_begin(&p, l->verb, true);
	pthread_barrier_wait(&l->barrier);
	for (int i = 0; i < THREAD_NR; i++)
		pthread_join(threads[i], NULL);
	phase_end(&p, l->count);
	for (int i = 0; i < DIR_NR; i++)
		phase_check(dfs_release(l->dirs[i]), "dfs_release");
}

int
main(int argc, char **argv)
{
	static struct load l;

	l.span = argc == 7 || argc == 8 ? strtoull(argv[6], NULL, 10) : 0;
	if (l.span == 0) {
		fprintf(stderr, "usage: dfs_deep POOL CONTAINER VERB FIRST COUNT SPAN [BYTES]\n");
		return 2;
	}
	l.verb = argv[3];
	l.next = strtoull(argv[4], NULL, 10);
	l.count = strtoull(argv[5], NULL, 10);
	l.end = l.next + l.count;
	l.bytes = argc == 8 ? strtoull(argv[7], NULL, 10) : 0;
	phase_check(dfs_init(), "dfs_init");
	phase_check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &l.dfs), "dfs_connect");
	if (l.bytes > 0)
		transfers_run(&l);
	else
		names_run(&l);
	phase_check(dfs_disconnect(l.dfs), "dfs_disconnect");
	(void)dfs_fini();
	return 0;
}
