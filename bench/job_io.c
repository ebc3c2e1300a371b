/*
 * One process of a job, through libdfs or through system calls:
 *
 *	job_dfs RANK RANKS POOL CONTAINER
 *	job_posix RANK RANKS MOUNT
 *
 * Each line of standard input is "enter DIRECTORY" or "VERB NR BYTES [FIRST STEP]", and a line of
 * JSON answers it (phase.h). A verb does NR operations of that many bytes in the directory. In the
 * process's own file they begin at the offset FIRST, and are STEP bytes apart.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/daos/bench/load/phase.h"
#include "cli/daos/bench/load/way.h"

enum { TRANSFER_MAX = 256 << 20, PERIOD = 251, SHUFFLE_PRIME = 1000003 };

struct job {
	uint64_t rank, rank_nr;
	uint64_t nr, len, first, step; /* of the present verb */
	uint64_t pattern_len;          /* filled on demand, so that it takes no memory before */
	char name[48];
	unsigned char pattern[TRANSFER_MAX + PERIOD];
	_Alignas(4096) unsigned char got[TRANSFER_MAX];
};

static const char *
file_name(struct job *j, uint64_t idx)
{
	snprintf(j->name, sizeof(j->name), "file.%" PRIu64 ".%" PRIu64, j->rank, idx);
	return j->name;
}

/* Transfers with different marks have different bytes. */
static void
transfer(struct job *j, union way_file file, bool write, uint64_t off, uint64_t mark)
{
	unsigned char *bytes = j->pattern + mark % PERIOD;

	way_transfer(file, write, write ? bytes : j->got, j->len, off);
	if (!write && (j->got[0] != bytes[0] || j->got[j->len - 1] != bytes[j->len - 1]))
		phase_check(EILSEQ, "what was read");
}

static void
stream(struct job *j, bool write, const char *name, uint64_t first, uint64_t step)
{
	union way_file file = way_open(name, write ? O_RDWR | O_CREAT : O_RDONLY);

	for (uint64_t i = 0, off = first; i < j->nr; i++, off += step)
		transfer(j, file, write, off, off);
	way_close(file);
}

static void
own_file(struct job *j, bool write)
{
	stream(j, write, file_name(j, 0), j->first, j->step != 0 ? j->step : j->len);
}

static void
shared_file(struct job *j, bool write)
{
	stream(j, write, "shared", j->rank * j->len, j->rank_nr * j->len);
}

static void
whole_file(struct job *j, bool write, uint64_t idx)
{
	union way_file file = way_open(file_name(j, idx), write ? O_WRONLY | O_CREAT : O_RDONLY);

	if (j->len > 0)
		transfer(j, file, write, 0, idx);
	way_close(file);
}

static void
files_in_order(struct job *j, bool write)
{
	for (uint64_t i = 0; i < j->nr; i++)
		whole_file(j, write, i);
}

static void
files_shuffled(struct job *j, bool write)
{
	for (uint64_t i = 0; i < j->nr; i++)
		whole_file(j, write, i * SHUFFLE_PRIME % j->nr);
}

static void
names(struct job *j, bool write)
{
	for (uint64_t i = 0; i < j->nr; i++)
		(write ? way_unlink : way_stat)(file_name(j, i));
}

static void
shared_unlink(struct job *j, bool write)
{
	way_unlink("shared");
}

static void
renames(struct job *j, bool write)
{
	char new_name[sizeof(j->name) + 4];

	for (uint64_t i = 0; i < j->nr; i++) {
		snprintf(new_name, sizeof(new_name), "%s.new", file_name(j, i));
		way_rename(j->name, new_name);
	}
}

static void
listing(struct job *j, bool write)
{
	phase_check(way_list() == j->nr ? 0 : EILSEQ, "the number of entries");
}

static void
verb_run(struct job *j, const char *name, char *args)
{
	static const struct {
		const char *name;
		void (*run)(struct job *j, bool write);
		bool write;
	} verbs[] = {
	    {"write", own_file, true},
	    {"read", own_file, false},
	    {"write-shared", shared_file, true},
	    {"read-shared", shared_file, false},
	    {"create", files_in_order, true},
	    {"load", files_in_order, false},
	    {"shuffle", files_shuffled, false},
	    {"unlink", names, true},
	    {"unlink-shared", shared_unlink, true},
	    {"rename", renames, true},
	    {"stat", names, false},
	    {"find", listing, false},
	};

	j->nr = strtoull(args, &args, 10);
	j->len = strtoull(args, &args, 10);
	j->first = strtoull(args, &args, 10);
	j->step = strtoull(args, NULL, 10);
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
		if (strcmp(name, verbs[i].name) == 0 && j->len <= TRANSFER_MAX) {
			for (; j->pattern_len < j->len + PERIOD; j->pattern_len++)
				j->pattern[j->pattern_len] =
				    (unsigned char)(j->pattern_len % PERIOD);
			verbs[i].run(j, verbs[i].write);
			return;
		}
	}
	phase_check(EINVAL, name);
}

int
main(int argc, char **argv)
{
	static struct job j;
	char line[128];

	if (argc < 3 || !way_init(argc - 3, argv + 3)) {
		fprintf(stderr, "usage: %s RANK RANKS %s\n", argv[0], way_usage);
		return 2;
	}
	j.rank = strtoull(argv[1], NULL, 10);
	j.rank_nr = strtoull(argv[2], NULL, 10);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		char *args = line, *verb = strsep(&args, " ");
		struct phase p;

		if (args == NULL)
			return 2;
		phase_begin(&p, verb, false);
		if (strcmp(verb, "enter") == 0)
			way_enter(strsep(&args, "\n"));
		else
			verb_run(&j, verb, args);
		phase_end(&p, j.nr);
	}
	way_fini();
	return 0;
}
