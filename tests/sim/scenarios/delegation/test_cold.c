/*
 * What a mount fetches together with a delegation or a size, and what it fetches ahead: it costs
 * few round trips, disturbs nobody, and misses no change of another node.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "host.h"

enum { ENGINE_NR = 3, DIR_NR = 40, FILE_BYTES = 100000, TRIP_MS = 2 };

struct site {
	struct sc sc;
	struct host reader, writer;
	uint32_t idx;
	uint64_t changed_ns;
	dfs_obj_t *file; /* of the reader */
	char byte;       /* that the file has */
	bool delayed;
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

static dfs_obj_t *
dir_open(struct host *h, uint32_t idx, int flags)
{
	dfs_obj_t *dir;
	char name[16];

	snprintf(name, sizeof(name), "d%u", idx);
	OK(dfs_open(h->dfs, NULL, name, S_IFDIR | 0755, O_RDWR | flags, 0, 0, NULL, &dir));
	return dir;
}

static int
tree_make(void *arg)
{
	struct site *s = arg;

	for (uint32_t i = 0; i < DIR_NR; i++) {
		dfs_obj_t *dir = dir_open(&s->writer, i, O_CREAT);

		OK(dfs_mkdir(dir->dfs, dir, "old", 0755, 0));
		OK(dfs_release(dir));
	}
	return 0;
}

/* jitter_ns is that of each message. */
static struct site *
site_open(uint64_t seed, enum host_mode writer, uint64_t jitter_ns)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 1,
				     .node_lease_s = 60,
				     .ordered = jitter_ns == 0};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1,
			   .da_file_oclass_id = seed % 2 == 0 ? OC_RP_2G1 : OC_EC_2P1G1};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 16 << 20, 64 << 20);
	s->writer.verifies = seed % 4 >= 2;
	host_open(&s->writer, &s->sc, 0, &attr);
	OK(host_run(&s->writer, tree_make, s));
	host_delegate(&s->writer, writer);
	host_open(&s->reader, &s->sc, 1, NULL);
	host_delegate(&s->reader, HOST_CACHES);
	sim_run_for(s->sc.sim, 20 * SC_SEC);
	sim_net_set_link(s->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY,
			 &(struct sim_link){.delay_min_ns = TRIP_MS * SC_MS / 2,
					    .delay_max_ns = TRIP_MS * SC_MS / 2 + jitter_ns});
	return s;
}

static int
unmount(void *arg)
{
	struct host *h = arg;

	return dfs_umount(h->dfs);
}

static void
site_close(struct site *s)
{
	OK(host_run(&s->reader, unmount, &s->reader));
	OK(host_run(&s->writer, unmount, &s->writer));
	host_close(&s->reader);
	host_close(&s->writer);
	sc_close(&s->sc);
	free(s);
}

/* --- directories --- */

/* What dfuse does for du. */
static int
dir_visit(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *dir = dir_open(&s->reader, s->idx, 0);
	struct stat st;

	OK(dfs_ostat(dir->dfs, dir, &st));
	free(dfs_listing_get(dir));
	return dfs_release(dir);
}

static int
name_add(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *dir = dir_open(&s->writer, s->idx, 0);

	s->changed_ns = dc_clock_ns(true);
	OK(dfs_mkdir(dir->dfs, dir, "new", 0755, 0));
	return dfs_release(dir);
}

static int
name_check_seen(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *dir = dir_open(&s->reader, s->idx, 0);
	struct stat st;

	OK(dfs_stat(dir->dfs, dir, "new", &st));
	OK(dfs_ostat(dir->dfs, dir, &st));
	SC_CHECK(ns_of_time(st.st_mtim) + 5 * SC_MS >= s->changed_ns);
	return dfs_release(dir);
}

/* The change of another node meets the GET and its reads at any point. */
static void
first_page_is_current(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN, 20 * SC_MS);

	for (s->idx = 0; s->idx < DIR_NR; s->idx++) {
		struct call adding = {.fn = name_add, .arg = s};

		host_spawn(&s->writer, &adding);
		sim_run_for(s->sc.sim, roll(s, 60 * SC_MS));
		OK(host_run(&s->reader, dir_visit, s));
		OK(host_await(&s->writer, &adding, 10));
		OK(host_run(&s->reader, name_check_seen, s));
	}
	site_close(s);
}

static int
root_list(void *arg)
{
	const struct site *s = arg;

	free(dfs_listing_get(s->reader.dfs->root));
	return 0;
}

/* Visit the directories from first to before end, and return how many round trips that takes. */
static uint64_t
visit_trips(struct site *s, uint32_t first, uint32_t end)
{
	const uint64_t began_ns = sim_now_ns(s->sc.sim);

	for (s->idx = first; s->idx < end; s->idx++)
		OK(host_run(&s->reader, dir_visit, s));
	return (sim_now_ns(s->sc.sim) - began_ns) / (TRIP_MS * SC_MS);
}

static void
cold_directory_takes_one_trip(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN, 0);

	(void)visit_trips(s, 0, DIR_NR / 2); /* the mount meets all targets */
	SC_CHECK(visit_trips(s, DIR_NR / 2, DIR_NR) <= DIR_NR / 2 * 11 / 10);
	site_close(s);
}

static int
writer_visit(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *dir = dir_open(&s->writer, s->idx, 0);

	free(dfs_listing_get(dir));
	return dfs_release(dir);
}

/* One node fills the directories, and the other reads them at once. */
static void
new_directory_takes_few_trips(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_CACHES, 0);

	(void)visit_trips(s, 0, DIR_NR / 2);
	for (s->idx = DIR_NR / 2; s->idx < DIR_NR; s->idx++) {
		OK(host_run(&s->writer, writer_visit, s));
		OK(host_run(&s->writer, name_add, s));
	}
	/* A member has to ask its leader about the latest changes. */
	SC_CHECK(visit_trips(s, DIR_NR / 2, DIR_NR) <= DIR_NR / 2 * 3 / 2);
	s->idx = DIR_NR - 1;
	OK(host_run(&s->reader, name_check_seen, s));
	site_close(s);
}

/* The other node has a delayed change in the last directory, which the walk does not reach. */
static void
walk_fetches_ahead(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ALL, 0);

	(void)visit_trips(s, 0, 8);
	s->idx = DIR_NR - 1;
	OK(host_run(&s->writer, name_add, s));
	OK(host_run(&s->reader, root_list, s));
	SC_CHECK(s->writer.unstored_nr > 0);
	SC_CHECK(visit_trips(s, 8, DIR_NR - 1) <= 12);
	SC_CHECK(s->writer.unstored_nr > 0);
	s->changed_ns = 0; /* only dfuse stores the time of a delayed change */
	OK(host_run(&s->reader, name_check_seen, s));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	site_close(s);
}

/* --- files --- */

/* As dfuse does for an open with O_TRUNC, a write and a close. */
static int
file_save(void *arg)
{
	static char bytes[2 * FILE_BYTES];
	struct site *s = arg;
	const size_t len = FILE_BYTES + ++s->byte;
	off_t off = 0;
	dfs_obj_t *obj;
	int rc;

	memset(bytes, s->byte, len);
	OK(dfs_open(s->writer.dfs, NULL, "file", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
		    &obj));
	s->delayed = s->byte > 1 && dfs_delay_overwrite(obj);
	OK(dfs_punch(obj->dfs, obj, 0, DFS_MAX_FSIZE));
	dfs_delay_resized(obj, 0, false);
	if (!dfs_delay_write(obj, bytes, len, &off, false, &rc))
		rc = io_buffer(obj->dfs, obj, bytes, len, 0, NULL, true, NULL);
	OK(rc);
	OK(dfs_delay_flush(obj, DFS_FLUSH_END));
	return dfs_release(obj);
}

static int
file_look_up(void *arg)
{
	struct site *s = arg;
	struct stat st;

	return dfs_lookup_rel(s->reader.dfs, NULL, "file", O_RDONLY | O_PATH, &s->file, NULL, &st);
}

static int
file_release(void *arg)
{
	return dfs_release(((struct site *)arg)->file);
}

static int
first_chunk_read(void *arg)
{
	const struct site *s = arg;
	char byte = 0;

	if (!dfs_read_first_chunk(s->file, &byte, 1, FILE_BYTES - 1))
		return ENODATA;
	SC_CHECK(byte == s->byte);
	return 0;
}

static int
size_check(void *arg)
{
	const struct site *s = arg;
	struct stat st;

	OK(dfs_ostat(s->reader.dfs, s->file, &st));
	SC_CHECK(st.st_size == FILE_BYTES + s->byte);
	return 0;
}

/* The mount's own write leaves its delegation as it is. */
static int
file_change(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *obj;

	OK(dfs_lookup_rel(s->reader.dfs, NULL, "file", O_RDWR, &obj, NULL, NULL));
	OK(io_buffer(obj->dfs, obj, "x", 1, FILE_BYTES - 1, NULL, true, NULL));
	return dfs_release(obj);
}

static void
first_chunk_comes_with_size(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN, 0);

	OK(host_run(&s->writer, file_save, s));
	sim_run_for(s->sc.sim, 6 * SC_SEC);
	OK(host_run(&s->reader, file_look_up, s));
	SC_CHECK(host_run(&s->reader, first_chunk_read, s) == ENODATA);
	OK(host_run(&s->reader, file_release, s));

	s->reader.opens_to_read = true;
	OK(host_run(&s->reader, file_look_up, s));
	OK(host_run(&s->reader, first_chunk_read, s));
	OK(host_run(&s->reader, file_change, s));
	OK(host_run(&s->reader, size_check, s));
	SC_CHECK(host_run(&s->reader, first_chunk_read, s) == ENODATA);
	OK(host_run(&s->reader, file_release, s));

	OK(host_run(&s->writer, file_save, s));
	sim_run_for(s->sc.sim, 6 * SC_SEC);
	OK(host_run(&s->reader, file_look_up, s));
	OK(host_run(&s->reader, first_chunk_read, s));
	OK(host_run(&s->writer, file_save, s));
	SC_CHECK(host_run(&s->reader, first_chunk_read, s) == ENODATA);
	OK(host_run(&s->reader, size_check, s));
	SC_CHECK(host_run(&s->reader, first_chunk_read, s) == ENODATA);
	OK(host_run(&s->reader, file_release, s));
	site_close(s);
}

static int
file_open(void *arg)
{
	struct site *s = arg;

	return dfs_lookup_rel(s->reader.dfs, NULL, "file", O_RDONLY, &s->file, NULL, NULL);
}

/* The reader remembers the inode, and so asks for it and for the size at the same time. */
static void
overwrite_is_seen(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 4 < 2 ? HOST_ALL : HOST_ON, 0);

	OK(host_run(&s->writer, file_save, s));
	OK(host_run(&s->reader, file_look_up, s));
	for (int i = 0; i < 3; i++) {
		struct call checking = {.fn = size_check, .arg = s};

		sim_run_for(s->sc.sim, 10 * SC_SEC);
		if (i == 1) /* it then has the file's delegation */
			OK(host_run(&s->reader, size_check, s));
		OK(host_run(&s->writer, file_save, s));
		SC_CHECK(s->delayed);
		sim_run_for(s->sc.sim, i == 0 ? 2 * TRIP_MS * SC_MS : roll(s, 100 * SC_MS));
		host_absent(&s->writer, PAUSED,
			    true); /* the size comes before the data is stored */
		host_spawn(&s->reader, &checking);
		sim_run_for(s->sc.sim, i == 2 ? 0 : 100 * SC_MS);
		host_absent(&s->writer, PAUSED, false);
		OK(host_await(&s->reader, &checking, 10));
		OK(host_run(&s->reader, size_check, s));
	}
	OK(host_run(&s->reader, file_release, s));

	OK(host_run(&s->reader, file_open, s));
	OK(host_run(&s->writer, file_save, s));
	SC_CHECK(!s->delayed);
	OK(host_run(&s->reader, size_check, s));
	OK(host_run(&s->reader, file_release, s));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	site_close(s);
}

/* --- new files --- */

enum { NEW_BYTES = 64 << 10 };

static int
new_file_write(struct host *h, uint32_t idx, int flags)
{
	static char bytes[NEW_BYTES];
	dfs_obj_t *dir = dir_open(h, idx, 0), *obj;
	struct stat st;

	OK(dfs_open(h->dfs, dir, "file", S_IFREG | 0644, O_RDWR | flags, 0, 0, NULL, &obj));
	OK(dfs_ostat(h->dfs, obj, &st));
	SC_CHECK(st.st_size == 0);
	OK(io_buffer(h->dfs, obj, bytes, sizeof(bytes), 0, NULL, true, NULL));
	OK(dfs_release(obj));
	return dfs_release(dir);
}

static int
new_file_add(void *arg)
{
	struct site *s = arg;

	return new_file_write(&s->reader, s->idx, O_CREAT | O_EXCL);
}

static int
new_file_fill(void *arg)
{
	struct site *s = arg;

	return new_file_write(&s->writer, s->idx, 0);
}

static int
new_file_open(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *dir = dir_open(&s->reader, s->idx, 0);

	OK(dfs_open(dir->dfs, dir, "file", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &s->file));
	SC_CHECK((inode_entry(s->file->inode).flags & E_SMALL) == 0);
	return dfs_release(dir);
}

static int
new_size_check(void *arg)
{
	const struct site *s = arg;
	struct stat st;

	OK(dfs_ostat(s->reader.dfs, s->file, &st));
	SC_CHECK(st.st_size == NEW_BYTES);
	return dfs_release(s->file);
}

/* Each directory gets one file. The name, the data and the time of a coded file take a trip each.
 */
static void
new_file_takes_three_trips(uint64_t seed)
{
	enum { SLOW_MS = 20, COUNTED_NR = 10 };
	const struct sim_link slow = {.delay_min_ns = SLOW_MS * SC_MS / 2,
				      .delay_max_ns = SLOW_MS * SC_MS / 2};
	struct site *s = site_open(seed, HOST_PLAIN, 0);
	uint64_t began_ns, trip_nr;

	sim_net_set_link(s->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &(struct sim_link){0});
	(void)visit_trips(s, 0, DIR_NR);
	for (s->idx = 0; s->idx < DIR_NR - 1 - COUNTED_NR; s->idx++)
		OK(host_run(&s->reader, new_file_add, s));
	for (uint32_t engine = 0; engine < ENGINE_NR; engine++) {
		SC_RC(sim_net_set_link(s->sc.sn, s->reader.node->id, engine, &slow));
		SC_RC(sim_net_set_link(s->sc.sn, engine, s->reader.node->id, &slow));
	}
	for (began_ns = sim_now_ns(s->sc.sim); s->idx < DIR_NR - 1; s->idx++)
		OK(host_run(&s->reader, new_file_add, s));
	trip_nr = (sim_now_ns(s->sc.sim) - began_ns) / (SLOW_MS * SC_MS);
	SC_CHECK(trip_nr >= COUNTED_NR && trip_nr <= COUNTED_NR * (2 + seed % 2) + 2);

	OK(host_run(&s->reader, new_file_open, s));
	OK(host_run(&s->writer, new_file_fill, s));
	OK(host_run(&s->reader, new_size_check, s));
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"first_page_is_current", first_page_is_current},
	    {"cold_directory_takes_one_trip", cold_directory_takes_one_trip},
	    {"new_directory_takes_few_trips", new_directory_takes_few_trips},
	    {"walk_fetches_ahead", walk_fetches_ahead},
	    {"first_chunk_comes_with_size", first_chunk_comes_with_size},
	    {"overwrite_is_seen", overwrite_is_seen},
	    {"new_file_takes_three_trips", new_file_takes_three_trips},
	    {NULL, NULL}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}
