/*
 * One process of `daos container bench`, in one phase:
 *
 *	PROGRAM PHASE DIRECTORY SECONDS COUNT WAY-ARGUMENT...
 *
 * It makes COUNT operations, or as many as fit into the time, and speaks as phase.h says. No phase
 * touches anything twice, so a cache helps only where it would help a program's first access.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/daos/bench/load/phase.h"
#include "cli/daos/bench/load/way.h"

enum { LARGE_BYTES = 1 << 20, SMALL_BYTES = 4096 };

/* Steps through all numbers below count, without a stride that a read-ahead could follow. The
 * generator has a full period for every power of two. */
static uint64_t
scattered_next(uint64_t at, uint64_t count)
{
	do
		at = (at * 6364136223846793005ull + 1442695040888963407ull) &
		     (UINT64_MAX >> __builtin_clzll(count));
	while (at >= count);
	return at;
}

static void
create(const char *name)
{
	way_close(way_open(name, O_WRONLY | O_CREAT | O_EXCL));
}

static const struct load {
	const char *name;
	/* The operation on a name; NULL for a load that moves data. */
	void (*by_name)(const char *name);
	const char *file;
	uint32_t bytes;
	bool writes, is_scattered;
} loads[] = {
    {"write", .file = "large", .bytes = LARGE_BYTES, .writes = true},
    {"read", .file = "large", .bytes = LARGE_BYTES},
    {"small_write", .file = "small", .bytes = SMALL_BYTES, .writes = true, .is_scattered = true},
    {"small_read", .file = "large", .bytes = SMALL_BYTES, .is_scattered = true},
    {"create", create},
    {"stat", way_stat, .is_scattered = true},
    {"remove", way_unlink},
    {0},
};

static void
load_run(const struct load *load, double seconds, uint64_t count)
{
	static _Alignas(SMALL_BYTES) uint32_t data[LARGE_BYTES / sizeof(uint32_t)];
	union way_file file = {0};
	struct phase phase;
	uint64_t done = 0, at = 0;
	char name[32];

	for (size_t i = 0; i < load->bytes / sizeof(*data); i++)
		data[i] = (uint32_t)mrand48();
	if (load->by_name == NULL)
		file = way_open(load->file, load->writes ? O_WRONLY | O_CREAT : O_RDONLY);
	phase_begin(&phase, load->name, true);
	do {
		at = load->is_scattered ? scattered_next(at, count) : done;
		if (load->by_name != NULL) {
			snprintf(name, sizeof(name), "f%" PRIu64, at);
			load->by_name(name);
		} else {
			way_transfer(file, load->writes, data, load->bytes, at * load->bytes);
		}
	} while (++done < count && clock_s(CLOCK_MONOTONIC) - phase.wall_s < seconds);
	if (load->writes)
		way_sync(file);
	if (load->by_name == NULL)
		way_close(file);
	phase_end(&phase, done);
}

int
main(int argc, char **argv)
{
	uint64_t count = argc > 5 ? strtoull(argv[4], NULL, 10) : 0;
	const struct load *load = loads;

	while (count > 0 && load->name != NULL && strcmp(load->name, argv[1]) != 0)
		load++;
	if (count == 0 || load->name == NULL || !way_init(argc - 5, argv + 5)) {
		fprintf(stderr, "This program is a part of 'daos container bench'.\n");
		return 2;
	}
	way_enter(argv[2]);
	load_run(load, strtod(argv[3], NULL), count);
	way_fini();
	return 0;
}
