/* The searches on the scripted kernel, and the program that runs them and all scenes. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "lists.h"
#include "steps.h"

/* The seed draws the calls, and where the tasks lose their processors. */

enum { STEP_NR = 60, ACTOR_NR = 4, CELL_PAGE_NR = 3 };

static struct search {
	const struct kernel_conf *conf;
	uint64_t draw_nr;
	bool ends;
	/* Each actor has a byte in each of some pages, and counts in it. */
	uint8_t returned[ACTOR_NR][CELL_PAGE_NR];
	struct file *mapping, *cached, *direct;
	/* What a call that begins now can find, if no change begins meanwhile. */
	off_t size;
	uint32_t change_nr; /* odd during one */
} search;

static uint32_t
draw(uint32_t below)
{
	return hash_combine(search.conf->seed, hash_u64(++search.draw_nr)) % below;
}

static off_t
cell_off(uint32_t actor, uint32_t idx)
{
	return (off_t)idx * 9 * PAGE + 100 * (off_t)actor;
}

static void
cell_write(uint32_t actor, off_t off, char value)
{
	if (actor == 0)
		CHECK(mapped_store(search.mapping, off, value) == 0 &&
		      sys_msync(search.mapping) == 0);
	else if (actor == 1)
		CHECK(sys_pwrite(search.cached, &value, 1, off) == 1);
	else if (actor == 2)
		CHECK(sys_pwrite(search.direct, &value, 1, off) == 1);
	else
		other_write(off, &value, 1);
}

static int
cell_read(uint32_t way, off_t off)
{
	uint8_t value;

	if (way == 0)
		return mapped_load(search.mapping, off);
	if (way == 1)
		return sys_pread(search.cached, &value, 1, off) == 1 ? value : -1;
	return other_byte(off);
}

static void
actor_run(void *arg)
{
	const uint32_t self = *(const uint32_t *)arg;

	for (int step = 0; step < STEP_NR; step++) {
		const uint32_t idx = draw(CELL_PAGE_NR), actor = draw(ACTOR_NR),
			       own_idx = draw(CELL_PAGE_NR);
		const uint8_t least = search.returned[actor][idx],
			      next = search.returned[self][own_idx] + 1;

		CHECK(cell_read(draw(3), cell_off(actor, idx)) >= least);
		cell_write(self, cell_off(self, own_idx), (char)next);
		search.returned[self][own_idx] = next;
		task_sleep(draw(2 * MS));
	}
}

/* Every call sees the calls that have returned, although all share their pages. */
static void
search_shared_pages(const struct kernel_conf *conf)
{
	static const uint32_t actors[ACTOR_NR] = {0, 1, 2, 3};
	struct task *tasks[ACTOR_NR];

	search = (struct search){.conf = conf, .mapping = mapped(O_RDWR)};
	search.cached = sys_open(O_RDWR);
	search.direct = sys_open(O_WRONLY);
	memset(search.returned, FILL, sizeof(search.returned));
	for (int i = 0; i < ACTOR_NR; i++)
		tasks[i] = task_start(actor_run, (void *)&actors[i]);
	for (int i = 0; i < ACTOR_NR; i++)
		task_join(tasks[i]);
	for (uint32_t actor = 0; actor < ACTOR_NR; actor++)
		for (uint32_t idx = 0; idx < CELL_PAGE_NR; idx++)
			CHECK(other_byte(cell_off(actor, idx)) == search.returned[actor][idx]);
}

static void
reader_run(void *f)
{
	while (!search.ends) {
		const uint32_t change_nr = search.change_nr, kind = draw(4);
		const off_t size = kind == 0   ? sys_fstat_size(f)
				   : kind == 1 ? sys_lseek(f, 0, SEEK_END)
					       : read_checked(search.conf, f);

		if (size == -EINTR && search.conf->sight == PASSED)
			continue;
		CHECK(size >= 0);
		CHECK(size == search.size || change_nr % 2 == 1 || change_nr != search.change_nr);
		task_sleep(draw(5 * MS));
	}
}

/* The other node appends and truncates. Readers get no zeros, and the size after each change. */
static void
search_sizes(const struct kernel_conf *conf)
{
	struct task *readers[2];

	search = (struct search){.conf = conf, .size = ARRAY_BYTES};
	for (int i = 0; i < 2; i++)
		readers[i] = task_start(reader_run, sys_open(O_RDONLY));
	for (int step = 0; step < STEP_NR; step++) {
		const off_t size = 9 * PAGE + draw(8 * PAGE);

		search.change_nr++;
		if (size < search.size)
			other_truncate(size);
		else
			other_write(search.size, filled, size - search.size);
		search.size = size;
		search.change_nr++;
		task_sleep(draw(draw(3) == 0 ? 200 * MS : 5 * MS));
	}
	search.ends = true;
	for (int i = 0; i < 2; i++)
		task_join(readers[i]);
}

int
main(int argc, char **argv)
{
	static const struct scene scenes[] = {
	    {"search_shared_pages", search_shared_pages, ARRAY_BYTES, 20},
	    {"search_sizes", search_sizes, ARRAY_BYTES, 20},
	    {}};

	memset(filled, FILL, sizeof(filled));
	scenes_run(argc, argv,
		   (const struct scene *const[]){scenes, mapping_scenes, shrinking_scenes,
						 passed_scenes, writeback_scenes, call_scenes,
						 lapse_scenes, NULL});
	return 0;
}
