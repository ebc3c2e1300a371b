/* Calls by name: the requests and flushes that they wait for, and their results while another node
 * replaces the file. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "host.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "store/dev/mem.h"

enum {
	ENGINE_NR = 4,
	CHUNK_BYTES = 8192,
	LARGE_BYTES = DFS_SMALL_MAX + 4000,
	SETTLED_S = 20, /* the targets know all delegations by then */
	FLUSH_MS = 20,  /* each takes from half of this to one and a half */
	ROUND_NR = 96,
};

struct site {
	struct sc sc;
	struct host writer, reader;
	dfs_t *snapshot;
	size_t bytes; /* of the file */
	uint8_t data[LARGE_BYTES];
	uint32_t fetch_nr, prepare_nr;
	dfs_obj_t *held; /* by the reader */
	uint64_t rename_ns, link_ns;
	bool stop;
};

static struct site *
site_open(uint64_t seed, enum host_mode writer_mode)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 4,
			       .client_nr = 1,
			       .node_lease_s = 300};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1,
			   .da_file_oclass_id = OC_RP_2GX,
			   .da_chunk_size = CHUNK_BYTES};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 32 << 20, 64 << 20);
	host_open(&s->writer, &s->sc, 0, &attr);
	host_delegate(&s->writer, writer_mode);
	host_open(&s->reader, &s->sc, 1, NULL);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	for (size_t i = 0; i < sizeof(s->data); i++)
		s->data[i] = sim_rand_below(s->sc.sim, 256);
	return s;
}

static void
unmount(struct host *h)
{
	process_use(&h->process);
	OK(dfs_umount(h->dfs));
	host_close(h);
}

static void
site_close(struct site *s)
{
	unmount(&s->writer);
	unmount(&s->reader);
	sc_close(&s->sc);
	free(s);
}

static void
file_create(struct site *s, const char *name)
{
	dfs_obj_t *file;

	OK(dfs_open(s->writer.dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
		    &file));
	OK(io_buffer(s->writer.dfs, file, s->data, s->bytes, 0, NULL, true, NULL));
	OK(dfs_release(file));
}

static int
file_replace(void *arg)
{
	struct site *s = arg;

	file_create(s, "next");
	return dfs_move(s->writer.dfs, NULL, "next", NULL, "file", NULL);
}

static int
file_remove(void *arg)
{
	const struct site *s = arg;

	return dfs_remove(s->writer.dfs, NULL, "file", false, NULL);
}

static void
data_check(struct site *s, dfs_obj_t *file)
{
	static uint8_t data[LARGE_BYTES];
	daos_size_t got;

	OK(io_buffer(file->dfs, file, data, sizeof(data), 0, &got, false, NULL));
	SC_CHECK(got == s->bytes && memcmp(data, s->data, got) == 0);
}

/* --- snapshots --- */

static void
fetches_count(const struct sim_net_msg *msg, void *arg)
{
	struct site *s = arg;

	s->fetch_nr += msg->event == SIM_NET_SENT && msg->from_node == s->reader.node->id &&
		       sc_msg_has(msg, OPC_OBJ_FETCH, 0);
}

static dfs_obj_t *
opened_and_read(struct site *s, dfs_t *dfs, uint32_t fetch_nr)
{
	dfs_obj_t *file;

	s->fetch_nr = 0;
	OK(dfs_lookup_rel(dfs, NULL, "file", O_RDONLY, &file, NULL, NULL));
	data_check(s, file);
	SC_CHECK(s->fetch_nr == fetch_nr);
	return file;
}

/* The open serves the first read only in a snapshot. A later read notices the snapshot's end. */
static void
snapshot_read(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN);
	struct process *p = &s->reader.process;
	daos_epoch_t epoch;
	daos_size_t got;
	dfs_obj_t *file;

	s->bytes = seed % 2 == 0 ? 100 : DFS_SMALL_MAX;
	OK(host_run(&s->writer, file_replace, s));
	process_use(p);
	SC_RC(daos_cont_create_snap(p->coh, &epoch, NULL, NULL));
	OK(dfs_mount_snap(p->poh, p->coh, O_RDONLY, epoch, NULL, &s->snapshot));
	s->data[0]++;
	OK(host_run(&s->writer, file_replace, s));
	process_use(p);
	OK(dfs_access(s->reader.dfs, NULL, "file", F_OK));
	OK(dfs_access(s->snapshot, NULL, "file", F_OK));
	sim_net_on_message(s->sc.sn, fetches_count, s);
	OK(dfs_release(opened_and_read(s, s->reader.dfs, 2)));
	s->data[0]--;
	file = opened_and_read(s, s->snapshot, 1);
	sim_net_on_message(s->sc.sn, NULL, NULL);
	SC_RC(daos_cont_destroy_snap(p->coh, (daos_epoch_range_t){epoch, epoch}, NULL));
	sim_run_for(s->sc.sim, SC_SEC);
	SC_CHECK(io_buffer(s->snapshot, file, s->data, 1, 0, &got, false, NULL) == ERESTART);
	OK(dfs_release(file));
	OK(dfs_umount(s->snapshot));
	site_close(s);
}

/* --- flushes --- */

/* The time, after the flushes of earlier calls. */
static uint64_t co_fn
idle_ns(struct site *s)
{
	co_sleep_ns(5 * SC_MS * FLUSH_MS);
	return sim_now_ns(s->sc.sim);
}

static int
rename_timed(void *arg)
{
	struct site *s = arg;
	uint64_t began_ns;

	file_create(s, "next");
	began_ns = idle_ns(s);
	OK(dfs_move(s->writer.dfs, NULL, "next", NULL, "file", NULL));
	s->rename_ns = sim_now_ns(s->sc.sim) - began_ns;
	return 0;
}

static int
link_timed(void *arg)
{
	struct site *s = arg;
	uint64_t began_ns;
	dfs_obj_t *file;

	file_create(s, "next");
	OK(dfs_lookup_rel(s->writer.dfs, NULL, "next", O_RDWR | O_PATH, &file, NULL, NULL));
	began_ns = idle_ns(s);
	OK(dfs_link(s->writer.dfs, file, NULL, "file"));
	s->link_ns = sim_now_ns(s->sc.sim) - began_ns;
	return dfs_release(file);
}

static int
check_and_remove(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *file;
	int rc;

	OK(dfs_lookup_rel(s->writer.dfs, NULL, "file", O_RDONLY, &file, NULL, NULL));
	data_check(s, file);
	OK(dfs_release(file));
	OK(dfs_remove(s->writer.dfs, NULL, "file", false, NULL));
	rc = dfs_remove(s->writer.dfs, NULL, "next", false, NULL);
	return rc == ENOENT ? 0 : rc;
}

static void
flushes_slow(struct site *s)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		mem_disk_latency(s->sc.nodes[i].disk, 0, FLUSH_MS * SC_MS, FLUSH_MS * SC_MS);
}

static void
size_choose(struct site *s, uint32_t round)
{
	static const size_t sizes[] = {4096, 10000, DFS_SMALL_MAX};

	s->bytes = sizes[round % 3];
	s->data[0]++;
}

/* A call takes longer if it meets a background flush. Two flushes in a row, on two replicas, hardly
 * ever fit into the limit. */
static void
one_flush(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 2 == 0 ? HOST_PLAIN : HOST_CACHES);
	const uint64_t limit_ns = (FLUSH_MS * 3 / 2 + 1) * SC_MS;
	uint32_t rename_nr = 0, link_nr = 0;

	flushes_slow(s);
	for (uint32_t i = 0; i < ROUND_NR; i++) {
		size_choose(s, i);
		OK(host_run(&s->writer, rename_timed, s));
		OK(host_run(&s->writer, check_and_remove, s));
		OK(host_run(&s->writer, link_timed, s));
		OK(host_run(&s->writer, check_and_remove, s));
		rename_nr += s->rename_ns <= limit_ns;
		link_nr += s->link_ns <= limit_ns;
	}
	printf("within one flush: %u renames and %u links of %d\n", rename_nr, link_nr, ROUND_NR);
	SC_CHECK(rename_nr > ROUND_NR / 2 && link_nr > ROUND_NR / 2);
	site_close(s);
}

/* That flush is enough: all engines lose power when the call returns. */
static void
power_cut(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN);

	flushes_slow(s);
	for (uint32_t i = 0; i < 6; i++) {
		struct call checking = {.fn = check_and_remove, .arg = s};

		size_choose(s, i);
		OK(host_run(&s->writer, i % 2 == 0 ? rename_timed : link_timed, s));
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			mem_disk_stop(s->sc.nodes[node].disk);
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			sc_crash(&s->sc, node);
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			sc_start(&s->sc, node);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
		host_spawn(&s->writer, &checking);
		OK(host_await(&s->writer, &checking, 60));
	}
	site_close(s);
}

/* --- renames within a group --- */

static void
prepares_count(const struct sim_net_msg *msg, void *arg)
{
	struct site *s = arg;

	s->prepare_nr += msg->event == SIM_NET_SENT && sc_msg_has(msg, OPC_TX_PREPARE, 0);
}

/* The directory has two replicas, so its coordinator asks one other target for each call. */
static void
one_group(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 2 == 0 ? HOST_PLAIN : HOST_CACHES);

	sim_net_on_message(s->sc.sn, prepares_count, s);
	for (uint32_t i = 0; i < ROUND_NR; i++) {
		s->bytes = i % 2 == 0 ? 100 : DFS_SMALL_MAX;
		OK(host_run(&s->writer, file_replace, s));
		sim_run_for(s->sc.sim, SC_SEC);
		OK(host_run(&s->writer, file_remove, s));
	}
	printf("%u prepares for %d calls\n", s->prepare_nr, 2 * ROUND_NR);
	SC_CHECK(s->prepare_nr == 2 * ROUND_NR);
	sim_net_on_message(s->sc.sn, NULL, NULL);
	site_close(s);
}

static int
file_wander(void *arg)
{
	struct site *s = arg;
	dfs_t *dfs = s->writer.dfs;
	dfs_obj_t *dir;

	OK(dfs_open(dfs, NULL, "dir", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &dir));
	for (uint32_t i = 0; i < ROUND_NR; i++) {
		dfs_obj_t *there = sim_rand_below(s->sc.sim, 3) == 0 ? dir : NULL;

		OK(dfs_move(dfs, NULL, "file", there, "one", NULL));
		co_sleep_ns(sim_rand_below(s->sc.sim, 2 * SC_MS));
		OK(dfs_move(dfs, there, "one", there, "two", NULL));
		OK(dfs_move(dfs, there, "two", NULL, "file", NULL));
		co_sleep_ns(sim_rand_below(s->sc.sim, 100 * SC_MS));
	}
	s->stop = true;
	return dfs_release(dir);
}

static int
held_follow(void *arg)
{
	struct site *s = arg;
	struct stat st;

	while (!s->stop) {
		OK(dfs_ostat(s->reader.dfs, s->held, &st));
		SC_CHECK(st.st_size == s->bytes && st.st_nlink == 1);
		co_sleep_ns(sim_rand_below(s->sc.sim, 50 * SC_MS));
	}
	return 0;
}

/* Another node has the file open, or only knows it. */
static void
followed(uint64_t seed)
{
	for (uint32_t i = 0; i < 4; i++) {
		struct site *s = site_open(seed, i < 2 ? HOST_PLAIN : HOST_ALL);
		struct call moving = {.fn = file_wander, .arg = s};
		struct call following = {.fn = held_follow, .arg = s};
		const bool opens = i % 2 == 0;

		s->bytes = seed % 2 == 0 ? 100 : LARGE_BYTES;
		OK(host_run(&s->writer, file_replace, s));
		process_use(&s->reader.process);
		OK(dfs_lookup_rel(s->reader.dfs, NULL, "file", opens ? O_RDONLY : O_PATH, &s->held,
				  NULL, NULL));
		host_spawn(&s->writer, &moving);
		host_spawn(&s->reader, &following);
		OK(host_await(&s->writer, &moving, 300));
		OK(host_await(&s->reader, &following, 60));
		OK(host_run(&s->writer, file_remove, s));
		sim_run_for(s->sc.sim, SETTLED_S * SC_SEC); /* an unused orphan is freed by then */
		process_use(&s->reader.process);
		if (opens)
			data_check(s, s->held);
		else
			SC_CHECK(dfs_ostat(s->reader.dfs, s->held, &(struct stat){0}) == ENOENT);
		OK(dfs_release(s->held));
		site_close(s);
	}
}

/* --- a name that always exists --- */

static void
listing_check(struct site *s)
{
	struct dirent names[4];
	struct stat sts[4];
	uint32_t nr = 4;

	OK(dfs_readdirplus(s->reader.dfs, s->reader.dfs->root, &(daos_anchor_t){0}, &nr, names,
			   sts));
	for (uint32_t i = 0; i < nr; i++)
		SC_CHECK(strcmp(names[i].d_name, "file") != 0 || sts[i].st_size == s->bytes);
}

static int
calls_repeat(void *arg)
{
	struct site *s = arg;
	dfs_t *dfs = s->reader.dfs;
	dfs_obj_t *file;
	struct stat st;

	while (!s->stop) {
		OK(dfs_stat(dfs, NULL, "file", &st));
		SC_CHECK(st.st_size == s->bytes);
		OK(dfs_lookup(dfs, "/file", O_PATH, &file, NULL, &st));
		SC_CHECK(st.st_size == s->bytes);
		OK(dfs_release(file));
		listing_check(s);
	}
	return 0;
}

static void
replaced(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN);
	struct call calling = {.fn = calls_repeat, .arg = s};

	s->bytes = LARGE_BYTES;
	OK(host_run(&s->writer, file_replace, s));
	host_spawn(&s->reader, &calling);
	for (uint32_t i = 0; i < ROUND_NR; i++) {
		sim_run_for(s->sc.sim, sim_rand_below(s->sc.sim, 5 * SC_MS));
		host_absent(&s->reader, PAUSED, i % 2 == 0);
		OK(host_run(&s->writer, file_replace, s));
		sim_run_for(s->sc.sim, sim_rand_below(s->sc.sim, 10 * SC_MS));
		host_absent(&s->reader, PAUSED, false);
	}
	s->stop = true;
	OK(host_await(&s->reader, &calling, 60));
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"snapshot_read", snapshot_read},
						 {"one_flush", one_flush},
						 {"power_cut", power_cut},
						 {"one_group", one_group},
						 {"followed", followed},
						 {"replaced", replaced},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
