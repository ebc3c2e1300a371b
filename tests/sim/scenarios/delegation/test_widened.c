/* The delegations of widened directories: what they spare, and that every group enforces them. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/atime/atime.h"
#include "client/dfs/delegation/table.h"
#include "host.h"
#include "proto/opcodes.h"

enum { ENGINE_NR = 4, SETTLED_S = 20, IDLE_S = 8, BASE_NR = 4, FILE_NR = 24, FILES_MAX = 100 };
enum role { PLAIN, READER, WRITER, ROLE_NR };

struct site {
	struct sc sc;
	struct host hosts[ROLE_NR];
	dfs_obj_t *dirs[ROLE_NR];
	uint32_t contents[FILES_MAX]; /* the model; 0: the file does not exist */
	uint32_t counter;
	dfs_obj_t *kept;             /* a file that stays open */
	uint32_t read_nr, change_nr; /* requests */
};

/* What a node does with some of the files. */
struct task {
	struct site *s;
	dfs_t *dfs;
	dfs_obj_t *dir;
	void (*fn)(struct task *t);
	uint32_t idx, end;
	char name[16];
};

static int
task_run(void *arg)
{
	struct task *t = arg;

	for (; t->idx < t->end; t->idx++) {
		snprintf(t->name, sizeof(t->name), "%u", t->idx);
		t->fn(t);
	}
	return 0;
}

static void
each(struct site *s, enum role role, void (*fn)(struct task *t), uint32_t first, uint32_t nr)
{
	struct task t = {s, s->hosts[role].dfs, s->dirs[role], fn, first, first + nr};
	struct call call = {.fn = task_run, .arg = &t};

	host_spawn(&s->hosts[role], &call);
	OK(host_await(&s->hosts[role], &call, 120));
}

static void
put(struct task *t)
{
	uint32_t *content = &t->s->contents[t->idx];
	dfs_obj_t *file;

	OK(dfs_open(t->dfs, t->dir, t->name, S_IFREG | 0644,
		    O_RDWR | O_CREAT | (*content == 0 ? O_EXCL : 0), 0, 0, NULL, &file));
	*content = ++t->s->counter;
	OK(io_buffer(t->dfs, file, content, sizeof(*content), 0, NULL, true, NULL));
	OK(dfs_release(file));
}

static void
drop(struct task *t)
{
	OK(dfs_remove(t->dfs, t->dir, t->name, false, NULL));
	t->s->contents[t->idx] = 0;
}

static uint32_t
read_and_close(dfs_obj_t *file)
{
	uint32_t content = 0;

	OK(io_buffer(file->dfs, file, &content, sizeof(content), 0, &(daos_size_t){0}, false,
		     NULL));
	OK(dfs_release(file));
	return content;
}

static void
check(struct task *t)
{
	const uint32_t content = t->s->contents[t->idx];
	dfs_obj_t *file;
	int rc = dfs_lookup_rel(t->dfs, t->dir, t->name, O_RDONLY, &file, NULL, NULL);

	SC_CHECK(content == 0 ? rc == ENOENT : rc == 0 && read_and_close(file) == content);
}

/* Only stat, which the delegation of the base can answer alone. */
static void
check_name(struct task *t)
{
	SC_CHECK(dfs_stat(t->dfs, t->dir, t->name, &(struct stat){0}) ==
		 (t->s->contents[t->idx] != 0 ? 0 : ENOENT));
}

static void
list_from_cache(struct task *t)
{
	struct dfs_listing *listing = dfs_listing_get(t->dir);

	SC_CHECK(listing != NULL && listing->nr == FILE_NR);
	free(listing);
}

static void
store(struct task *t)
{
	dfs_atimes_store(t->dfs);
	OK(dfs_obj_sync(t->dir));
}

static void
keep_open(struct task *t)
{
	OK(dfs_lookup_rel(t->dfs, t->dir, t->name, O_RDWR, &t->s->kept, NULL, NULL));
}

/* The write has to reach the file on the servers. */
static void
use_kept(struct task *t)
{
	OK(io_buffer(t->dfs, t->s->kept, "x", 1, sizeof(uint32_t), NULL, true, NULL));
	SC_CHECK(read_and_close(t->s->kept) == t->idx + 1);
}

static void
sweep(struct task *t)
{
	OK(dfs_sweep(t->dfs, &(bool){false}));
}

/* --- the site --- */

static bool
request_count(const struct sim_net_msg *msg, void *arg)
{
	struct site *s = arg;

	s->read_nr += sc_msg_has(msg, OPC_OBJ_FETCH, 0) || sc_msg_has(msg, OPC_OBJ_LIST, 0);
	s->change_nr += sc_msg_has(msg, OPC_OBJ_UPDATE, 0) || sc_msg_has(msg, OPC_TX_COMMIT, 0);
	return false;
}

static void
idle(struct site *s)
{
	sim_run_for(s->sc.sim, IDLE_S * SC_SEC);
}

static uint32_t
any_file(struct site *s)
{
	return sim_rand_below(s->sc.sim, FILE_NR);
}

static bool
has_delayed(const struct site *s)
{
	return delegs_is_delayed(s->hosts[WRITER].dfs, s->dirs[WRITER]->oid);
}

/* The creator widens the directory while it fills it. */
static struct site *
site_open(uint64_t seed, enum role creator)
{
	static const enum host_mode modes[] = {HOST_PLAIN, HOST_CACHES, HOST_ALL};
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 2,
				     .client_nr = 1,
				     .node_lease_s = 300};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1, .da_file_oclass_id = OC_RP_2G1};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 64 << 20, 64 << 20);
	for (enum role i = 0; i < ROLE_NR; i++) {
		host_open(&s->hosts[i], &s->sc, i, i == 0 ? &attr : NULL);
		OK(dfs_open(s->hosts[i].dfs, NULL, "d", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0,
			    NULL, &s->dirs[i]));
		host_delegate(&s->hosts[i], modes[i]);
	}
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	each(s, creator, put, 0, BASE_NR);
	each(s, creator, store, 0, 1);
	s->hosts[creator].dfs->widen_names = 1;
	each(s, creator, put, BASE_NR, 1);
	s->hosts[creator].dfs->widen_names = 0;
	for (uint32_t i = BASE_NR + 1; i < FILE_NR; i++) {
		sim_run_for(s->sc.sim, sim_rand_below(s->sc.sim, 50 * SC_MS));
		each(s, creator, put, i, 1);
	}
	SC_CHECK(dir_is_widened(s->dirs[creator]->inode));
	sim_net_lose_if(s->sc.sn, request_count, s);
	return s;
}

static void
site_close(struct site *s)
{
	for (enum role i = 0; i < ROLE_NR; i++)
		each(s, i, check, 0, FILES_MAX);
	for (enum role i = 0; i < ROLE_NR; i++) {
		process_use(&s->hosts[i].process);
		OK(dfs_release(s->dirs[i]));
		OK(dfs_umount(s->hosts[i].dfs));
		SC_CHECK(s->hosts[i].loss_nr == 0);
		host_close(&s->hosts[i]);
	}
	sc_close(&s->sc);
	free(s);
}

static void
reader_warm(struct site *s)
{
	idle(s);
	each(s, READER, check, 0, FILE_NR);
	each(s, READER, check, 0, FILE_NR);
}

/* --- scenes --- */

/* The cache outlasts the delegation, but no change of any group. */
static void
cached(uint64_t seed)
{
	struct site *s = site_open(seed, PLAIN);

	reader_warm(s);
	each(s, READER, store, 0, 1);
	idle(s);
	s->read_nr = 0;
	each(s, READER, check, 0, FILES_MAX);
	each(s, READER, list_from_cache, 0, 1);
	SC_CHECK(s->read_nr == 0);
	for (uint32_t i = 0; i < 4; i++) {
		const uint32_t idx = any_file(s);

		if (i / 2 == 1)
			idle(s);
		each(s, i % 2 == 0 ? PLAIN : WRITER, s->contents[idx] != 0 ? drop : put, idx, 1);
		if (i / 2 == 1)
			idle(s);
		each(s, READER, check_name, idx, 1);
		reader_warm(s);
	}
	site_close(s);
}

/* A file that was opened without a request outlives its name, also if its node misses the recall.
 */
static void
stays_open(uint64_t seed)
{
	struct site *s = site_open(seed, PLAIN);

	for (uint32_t i = 0; i < 4; i++) {
		const uint32_t idx = FILE_NR - 1 - i;
		const enum role remover = i / 2 == 0 ? PLAIN : WRITER;

		reader_warm(s);
		each(s, READER, keep_open, idx, 1);
		if (i % 2 == 1)
			host_absent(&s->hosts[READER], PAUSED, true);
		if (remover == WRITER)
			idle(s);
		each(s, remover, drop, idx, 1);
		each(s, remover, store, 0, 1);
		each(s, PLAIN, sweep, 0, 1);
		if (i % 2 == 1)
			host_absent(&s->hosts[READER], PAUSED, false);
		each(s, READER, use_kept, idx, 1);
	}
	site_close(s);
}

/* The writer goes on delaying after its own widening. A lookup at any group recalls it. */
static void
delayed(uint64_t seed)
{
	enum { NEW_NR = 60 };
	struct site *s = site_open(seed, WRITER);

	each(s, WRITER, put, FILE_NR, NEW_NR);
	each(s, WRITER, store, 0, 1);
	SC_CHECK(s->read_nr + s->change_nr < NEW_NR / 4);
	each(s, PLAIN, check, 0, FILES_MAX);
	for (uint32_t i = FILE_NR + NEW_NR; i < FILE_NR + NEW_NR + 6; i++) {
		idle(s);
		each(s, WRITER, put, i, 1);
		SC_CHECK(has_delayed(s));
		each(s, i % 2 == 0 ? PLAIN : READER, check, i, 1);
	}
	site_close(s);
}

static void
engine_fails(uint64_t seed)
{
	struct site *s = site_open(seed, WRITER);
	const uint32_t engine = sim_rand_below(s->sc.sim, ENGINE_NR);

	each(s, PLAIN, check, 0, FILE_NR);
	idle(s);
	each(s, WRITER, drop, any_file(s), 1);
	each(s, WRITER, put, FILE_NR, FILE_NR);
	SC_CHECK(has_delayed(s));
	sc_crash(&s->sc, engine);
	if (seed % 2 == 0)
		sc_start(&s->sc, engine);
	each(s, PLAIN, check, FILE_NR, FILE_NR);
	if (seed % 2 == 1)
		sc_start(&s->sc, engine);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"cached", cached},
						 {"stays_open", stays_open},
						 {"delayed", delayed},
						 {"engine_fails", engine_fails},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
