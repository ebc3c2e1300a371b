/*
 * The same operations through libdfs or through system calls, one after the other:
 *
 *	intercept_dfs NAME POOL CONTAINER
 *	intercept_posix NAME MOUNT
 *
 * The program works in a new directory NAME. Each line of standard input is "PHASE SECONDS", and a
 * line of JSON answers it (phase.h). A phase ends early when it has no file left.
 *
 * - first: create the directory and its data file, and write a byte. This comes before transfers.
 * - write-BYTES, read-BYTES: transfers at random multiples of that size in that file.
 * - create: new empty files.
 * - stat, unlink: each of those files, once.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/daos/bench/load/phase.h"
#include "cli/daos/bench/load/way.h"

enum { FILE_BYTES = 24 << 20, TRANSFER_MAX = 1 << 20, PERIOD = 251 };

struct load {
	uint64_t rng;
	uint64_t created_nr, stat_nr, unlinked_nr;
	pid_t pid;
	const char *dir;
	union way_file data;
	bool entered, opened, filled;
	unsigned char pattern[TRANSFER_MAX + PERIOD];
	unsigned char got[TRANSFER_MAX];
};

static void
transfer(struct load *l, bool write, uint64_t len)
{
	uint64_t off;

	l->rng ^= l->rng << 13;
	l->rng ^= l->rng >> 7;
	l->rng ^= l->rng << 17;
	off = l->rng % (FILE_BYTES / len) * len;
	way_transfer(l->data, write, write ? l->pattern + off % PERIOD : l->got, len, off);
	if (!write && (l->got[0] != off % PERIOD || l->got[len - 1] != (off + len - 1) % PERIOD))
		phase_check(EILSEQ, "what was read");
}

/* False: no file is left. */
static bool
name_step(struct load *l, const char *phase)
{
	bool creates = strcmp(phase, "create") == 0, stats = strcmp(phase, "stat") == 0;
	uint64_t *nr = creates ? &l->created_nr : stats ? &l->stat_nr : &l->unlinked_nr;
	char name[48];

	if (!creates && !stats && strcmp(phase, "unlink") != 0)
		phase_check(EINVAL, phase);
	if (!creates && *nr == l->created_nr)
		return false;
	snprintf(name, sizeof(name), "f%d.%lu", l->pid, (*nr)++);
	if (creates)
		way_close(way_open(name, O_WRONLY | O_CREAT | O_EXCL));
	else
		(stats ? way_stat : way_unlink)(name);
	return true;
}

static void
run_phase(struct load *l, const char *phase, double seconds)
{
	const char *dash = strchr(phase, '-');
	uint64_t len = dash == NULL ? 0 : strtoull(dash + 1, NULL, 10), ops = 0;
	struct phase p;

	if (dash != NULL && (len == 0 || len > TRANSFER_MAX))
		phase_check(EINVAL, phase);
	if (len > 0 && !l->filled) {
		for (uint64_t off = 0; off < FILE_BYTES; off += TRANSFER_MAX)
			way_transfer(l->data, true, l->pattern + off % PERIOD, TRANSFER_MAX, off);
		l->filled = true;
	}
	phase_begin(&p, phase, false);
	if (!l->entered)
		way_enter(l->dir);
	l->entered = true;
	if (strcmp(phase, "first") == 0) {
		l->data = way_open("data", O_RDWR | O_CREAT | O_EXCL);
		l->opened = true;
		way_transfer(l->data, true, l->pattern, 1, 0);
		phase_end(&p, 1);
		return;
	}
	for (; clock_s(CLOCK_MONOTONIC) < p.wall_s + seconds; ops++) {
		if (len > 0)
			transfer(l, phase[0] == 'w', len);
		else if (!name_step(l, phase))
			break;
	}
	phase_end(&p, ops);
}

int
main(int argc, char **argv)
{
	static struct load l = {.rng = 88172645463325252ULL};
	char line[64];

	l.pid = getpid();
	for (int i = 0; i < TRANSFER_MAX + PERIOD; i++)
		l.pattern[i] = (unsigned char)(i % PERIOD);
	if (argc < 2 || !way_init(argc - 2, argv + 2)) {
		fprintf(stderr, "usage: %s NAME %s\n", argv[0], way_usage);
		return 2;
	}
	l.dir = argv[1];
	while (fgets(line, sizeof(line), stdin) != NULL) {
		char *space = strchr(line, ' ');

		if (space == NULL)
			return 2;
		*space = '\0';
		run_phase(&l, line, strtod(space + 1, NULL));
	}
	if (l.opened)
		way_close(l.data);
	way_fini();
	return 0;
}
