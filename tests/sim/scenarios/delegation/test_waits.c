/*
 * How long mounts wait for each other. While all nodes answer, no call outwaits a lease. A node
 * that does not answer is waited for once, and no change returns while that node may use its cache.
 */
#include <stdlib.h>

#include "host.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

enum {
	ENGINE_NR = 3,
	FILE_NR = 8, /* each in a directory of its own; the odd ones have arrays */
	SETTLED_S = 20,
};
enum { WRITER, READER, IDLER, NODE_NR };

#define PATIENCE_NS (180 * SC_SEC)
/* Well below a lease. This network resets no connection, so finding a new leader can take a second.
 */
#define QUICK_NS (1500 * SC_MS)

struct mount {
	struct host host; /* first */
	struct site *site;
	dfs_obj_t *files[FILE_NR];
	struct dfs_trust kept[FILE_NR]; /* under which a kernel keeps their attributes */
	uint64_t recall_ns;             /* that it needs to drop them */
};

struct site {
	struct sc sc;
	struct mount mounts[NODE_NR];
	uint32_t byte_nr; /* that each file has grown by */
};

/* Returns how long it took. */
static uint64_t
on(struct site *s, uint32_t idx, int (*fn)(void *mount))
{
	struct call call = {.fn = fn, .arg = &s->mounts[idx]};
	uint64_t began_ns = sim_now_ns(s->sc.sim);

	host_spawn(&s->mounts[idx].host, &call);
	OK(host_await(&s->mounts[idx].host, &call, 120));
	return sim_now_ns(s->sc.sim) - began_ns;
}

static void
kept_recall(struct host *h, const daos_obj_id_t *oids, uint32_t nr)
{
	struct mount *m = (struct mount *)h;

	if (m->recall_ns != 0)
		dc_sleep(m->recall_ns);
	for (struct dfs_trust *t = m->kept; t < m->kept + FILE_NR; t++)
		for (uint32_t i = 0; i < nr * t->nr; i++)
			if (same_oid(oids[i % nr], t->by[i / nr]))
				t->until_ns = 0;
}

/* --- calls on all files --- */

static off_t
size_of(const struct site *s, int i)
{
	return (off_t)(i % 2) * DFS_SMALL_MAX + s->byte_nr;
}

static int
files_create(void *arg)
{
	struct mount *m = arg;

	for (int i = 0; i < FILE_NR; i++) {
		struct dfs_new what = {.mode = S_IFREG | 0755};
		const char name[] = {(char)('a' + i), '\0'};
		struct stat st;
		dfs_obj_t *dir;

		OK(dfs_open(m->host.dfs, NULL, name, S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL,
			    &dir));
		what.delayer = m->host.dfs->behind != NULL ? dfs_delay_session(dir, "f") : 0;
		OK(dfs_create_as(m->host.dfs, dir, "f", &what, &m->files[i], &st));
		SC_CHECK(what.delayer == 0 || dfs_delay_begin(m->files[i]));
		OK(dfs_release(dir));
	}
	return 0;
}

static int
files_close(void *arg)
{
	struct mount *m = arg;

	for (int i = 0; i < FILE_NR; i++) {
		if (m->files[i] != NULL)
			OK(dfs_release(m->files[i]));
		m->files[i] = NULL;
	}
	return 0;
}

static int
files_open(void *arg)
{
	struct mount *m = arg;

	files_close(m);
	for (int i = 0; i < FILE_NR; i++) {
		const char path[] = {'/', (char)('a' + i), '/', 'f', '\0'};
		struct stat st;

		OK(dfs_lookup(m->host.dfs, path, m->host.dfs->amode, &m->files[i], NULL, &st));
		SC_CHECK(st.st_size == (m->site->byte_nr > 0 ? size_of(m->site, i) : 0));
		if (!dfs_obj_trust(m->files[i], true, &m->kept[i]))
			m->kept[i].until_ns = 0;
	}
	return 0;
}

static int
file_grow(void *arg, uint32_t i)
{
	struct mount *m = arg;
	off_t off = size_of(m->site, (int)i);
	int rc;

	if (!dfs_delay_write(m->files[i], "x", 1, &off, false, &rc))
		rc = io_buffer(m->host.dfs, m->files[i], "x", 1, off, NULL, true, NULL);
	SC_CHECK(m->site->mounts[READER].kept[i].until_ns <= mono_ns());
	return rc;
}

static int
files_grow(void *arg)
{
	int rc = together(FILE_NR, file_grow, arg);

	((struct mount *)arg)->site->byte_nr++;
	return rc;
}

/* --- the site --- */

static struct site *
site_open(uint64_t seed, enum host_mode writer, enum host_mode others)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 1,
				     .node_lease_s = 300};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 64ULL << 20, 128ULL << 20);
	SC_CHECK(sc_wait_replicas(&s->sc, ENGINE_NR, PATIENCE_NS));
	for (uint32_t i = 0; i < NODE_NR; i++) {
		dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1, .da_file_oclass_id = OC_RP_2G1};
		struct mount *m = &s->mounts[i];

		m->site = s;
		m->host.recall = kept_recall;
		host_open(&m->host, &s->sc, i, i == 0 ? &attr : NULL);
		host_delegate(&m->host, i == WRITER ? writer : others);
	}
	on(s, WRITER, files_create);
	return s;
}

static void
site_close(struct site *s)
{
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct host *h = &s->mounts[i].host;

		on(s, i, files_close);
		process_use(&h->process);
		OK(dfs_umount(h->dfs));
		host_close(h);
	}
	sc_close(&s->sc);
	free(s);
}

static void
cache_fill(struct site *s, uint32_t idx)
{
	for (int i = 0; i < 3; i++)
		on(s, idx, files_open);
	for (int i = 0; i < FILE_NR; i++)
		SC_CHECK(s->mounts[idx].kept[i].until_ns != 0);
}

/* --- an engine is killed --- */

static int co_fn
death_tell(struct sc *sc, void *req)
{
	return ms_call(sc->admin_ms, OPC_MS_RANK_DIED, req, NULL, NULL, 0);
}

/* Its server tells the service, so nobody waits for the engine's lease. */
static void
engine_kill(struct site *s, uint32_t idx)
{
	Mgmt__RankDiedReq req = MGMT__RANK_DIED_REQ__INIT;

	req.rank = s->sc.nodes[idx].rank;
	req.incarnation = s->sc.nodes[idx].engine->incarnation;
	mem_disk_stop(s->sc.nodes[idx].disk);
	sim_net_node_down(s->sc.sn, idx, false);
	sc_crash(&s->sc, idx);
	SC_RC(sc_admin(&s->sc, death_tell, &req));
}

enum reader { ANSWERS, IS_SLOW, IS_PAUSED };

/* Each engine dies once, and so the leader's does too. */
static void
engines_killed(uint64_t seed, enum reader reader)
{
	struct site *s = site_open(seed, HOST_CACHES, seed % 2 == 0 ? HOST_CACHES : HOST_ALL);

	s->mounts[READER].recall_ns = reader == IS_SLOW ? 700 * SC_MS : 0;
	on(s, WRITER, files_grow);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	cache_fill(s, IDLER);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
		cache_fill(s, READER);
		host_absent(&s->mounts[READER].host, PAUSED, reader == IS_PAUSED);
		engine_kill(s, i);
		SC_CHECK(on(s, WRITER, files_grow) < (reader == ANSWERS ? QUICK_NS : 9 * SC_SEC));
		host_absent(&s->mounts[READER].host, PAUSED, false);
		on(s, READER, files_open);
		sc_start(&s->sc, i);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
		SC_CHECK(on(s, WRITER, files_grow) < (reader == ANSWERS ? SC_SEC : 9 * SC_SEC));
	}
	site_close(s);
}

static void
killed(uint64_t seed)
{
	engines_killed(seed, ANSWERS);
}

static void
killed_beside_slow(uint64_t seed)
{
	engines_killed(seed, IS_SLOW);
}

static void
killed_beside_paused(uint64_t seed)
{
	engines_killed(seed, IS_PAUSED);
}

/* --- set-id bits --- */

static int
bits_set(void *arg)
{
	struct mount *m = arg;

	for (int i = 0; i < FILE_NR; i++)
		OK(dfs_osetattr(m->host.dfs, m->files[i],
				&(struct stat){.st_mode = S_IFREG | 02775}, DFS_SET_ATTR_MODE));
	return 0;
}

/* The first write after the change knows the bit. Only a recent writer is waited for, and once. */
static void
set_id(uint64_t seed)
{
	for (int recent = 0; recent < 2; recent++) {
		struct site *s = site_open(seed, HOST_CACHES, HOST_CACHES);

		on(s, WRITER, files_grow);
		sim_run_for(s->sc.sim, recent ? 0 : SETTLED_S * SC_SEC);
		if (!recent)
			on(s, WRITER, files_open);
		on(s, IDLER, files_open);
		SC_CHECK(on(s, IDLER, bits_set) < (recent ? 7 * SC_SEC : SC_SEC));
		on(s, WRITER, files_grow);
		for (int i = 0; i < FILE_NR; i++)
			SC_CHECK((s->mounts[WRITER].files[i]->inode->e.mode & S_ISGID) != 0);
		site_close(s);
	}
}

/* --- a read-only mount beside delayed files --- */

/* It waits once, and sees the writes of a node that has come back. */
static void
read_only(uint64_t seed)
{
	for (int whole_node = 0; whole_node < 2; whole_node++) {
		struct site *s = site_open(seed, HOST_ON, HOST_PLAIN);
		struct host *reader = &s->mounts[READER].host, *writer = &s->mounts[WRITER].host;

		process_use(&reader->process);
		OK(dfs_umount(reader->dfs));
		OK(dfs_mount(reader->process.poh, reader->process.coh, O_RDONLY, &reader->dfs));
		sim_run_for(s->sc.sim, SC_SEC);
		SC_CHECK(dfs_is_delaying(s->mounts[WRITER].files[0]));
		process_pause(&writer->process, true);
		sim_freeze(writer->node->xs, whole_node);
		SC_CHECK(on(s, READER, files_open) < 9 * SC_SEC);
		SC_CHECK(on(s, READER, files_open) < SC_SEC);
		host_absent(writer, PAUSED, false);
		on(s, WRITER, files_grow);
		on(s, READER, files_open);
		site_close(s);
	}
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"killed", killed},
						 {"killed_beside_slow", killed_beside_slow},
						 {"killed_beside_paused", killed_beside_paused},
						 {"set_id", set_id},
						 {"read_only", read_only},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
