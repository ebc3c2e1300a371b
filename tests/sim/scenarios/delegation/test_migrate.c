/* Migrations beside mounts that use the files in every way, against a model of their contents. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/dfs/migrate/migrate.h"
#include "host.h"
#include "proto/opcodes.h"

enum {
	ENGINE_NR = 4,
	USER_NR = 2,
	HOST_NR = USER_NR + 2,
	FILE_NR = 8,
	FILE_BYTES = 80000,
	RUN_S = 120,
};

/* How a user holds on to a file between its calls. */
enum grip { CLOSED, OPEN, IMPORTED, BY_PATH, GRIP_NR };

struct file {
	char name[16];
	bool taken, linked; /* a user is in a call; it has a second name */
	ino_t ino;
	mode_t mode;
	struct timespec mtime; /* 0: not known */
	size_t size;
	uint8_t data[FILE_BYTES];
};

struct actor {
	struct dfs_walk walk;
	struct dfs_migration m;
	struct site *site;
	struct host host;
	struct call call;
	dfs_obj_t *objs[FILE_NR];
	enum grip grips[FILE_NR];
	uint8_t buf[FILE_BYTES];
};

struct site {
	struct sc sc;
	struct actor actors[HOST_NR];
	struct file files[FILE_NR];
	uint32_t migrated_nr, busy_nr, call_nr;
	uint32_t stalled_nr; /* writes that may have reached an array after it was freed */
	bool stop, faults;
};

static uint64_t
roll(const struct actor *a, uint64_t nr)
{
	return sim_rand_below(a->site->sc.sim, nr);
}

/* --- users --- */

static void
release(struct actor *a, uint32_t i)
{
	if (a->objs[i] != NULL)
		OK(dfs_release(a->objs[i]));
	a->objs[i] = NULL;
}

/* An imported file outlives its exporter, so the servers do not know that it is open. */
static void
grip(struct actor *a, uint32_t i, enum grip how)
{
	d_iov_t glob = {.iov_buf = a->buf, .iov_buf_len = sizeof(a->buf)};
	dfs_t *dfs = a->host.dfs;

	release(a, i);
	a->grips[i] = how;
	SC_RC(dfs_lookup_rel(dfs, NULL, a->site->files[i].name,
			     how == BY_PATH ? O_RDWR | O_PATH : O_RDWR, &a->objs[i], NULL, NULL));
	if (how != IMPORTED)
		return;
	OK(dfs_obj_local2global(dfs, a->objs[i], &glob));
	release(a, i);
	OK(dfs_obj_global2local(dfs, 0, glob, &a->objs[i]));
}

static void
stat_check(struct file *f, dfs_obj_t *obj)
{
	struct stat st;

	SC_RC(dfs_ostat(obj->dfs, obj, &st));
	SC_CHECK((size_t)st.st_size == f->size);
	SC_CHECK(st.st_ino == f->ino && st.st_mode == f->mode && st.st_nlink == 1u + f->linked);
	SC_CHECK(f->mtime.tv_sec == 0 || ns_of_time(st.st_mtim) == ns_of_time(f->mtime));
}

static void
data_check(struct actor *a, struct file *f, dfs_obj_t *obj)
{
	daos_size_t got;

	SC_RC(io_buffer(obj->dfs, obj, a->buf, FILE_BYTES, 0, &got, false, NULL));
	SC_CHECK(got == f->size && memcmp(a->buf, f->data, got) == 0);
}

static void
data_write(struct actor *a, struct file *f, dfs_obj_t *obj)
{
	const size_t len = 1 + roll(a, 9000), off = roll(a, MIN(f->size + 30000, FILE_BYTES) - len);

	memset(f->data + off, 1 + (int)roll(a, 255), len);
	f->size = MAX(f->size, off + len);
	f->mtime.tv_sec = 0;
	SC_RC(io_buffer(obj->dfs, obj, f->data + off, len, off, NULL, true, NULL));
}

/* A truncation that a whole migration has overtaken says so. */
static void
resize(struct actor *a, struct file *f, dfs_obj_t *obj)
{
	int rc;

	f->size = roll(a, 4) == 0 ? 0 : roll(a, FILE_BYTES);
	f->mtime.tv_sec = 0;
	memset(f->data + f->size, 0, FILE_BYTES - f->size);
	do
		rc = dfs_osetattr(obj->dfs, obj, &(struct stat){.st_size = (off_t)f->size},
				  DFS_SET_ATTR_SIZE);
	while (rc == ESTALE && a->site->faults);
	SC_RC(rc);
}

static void
attrs_set(struct actor *a, struct file *f, dfs_obj_t *obj)
{
	struct stat st = {.st_mode = f->mode ^= 0011, .st_mtim.tv_sec = 1 + (time_t)roll(a, 1000)};

	f->mtime = st.st_mtim;
	SC_RC(dfs_osetattr(obj->dfs, obj, &st, DFS_SET_ATTR_MODE | DFS_SET_ATTR_MTIME));
	SC_CHECK((size_t)st.st_size == f->size);
}

static void
names_change(struct actor *a, struct file *f, dfs_obj_t *obj)
{
	char other[] = {'l', f->name[1], '\0'};

	if (roll(a, 2) == 0) {
		other[0] = f->name[0] == 'f' ? 'g' : 'f';
		SC_RC(dfs_move(obj->dfs, NULL, f->name, NULL, other, NULL));
		f->name[0] = other[0];
	} else {
		SC_RC(f->linked ? dfs_remove(obj->dfs, NULL, other, false, NULL)
				: dfs_link(obj->dfs, obj, NULL, other));
		f->linked = !f->linked;
	}
}

static void
user_call(struct actor *a, uint32_t i)
{
	struct file *f = &a->site->files[i];
	const uint64_t what = roll(a, 24);

	if (a->objs[i] == NULL || roll(a, 6) == 0)
		grip(a, i, roll(a, GRIP_NR));
	if (what == 0)
		resize(a, f, a->objs[i]);
	else if (what == 1)
		attrs_set(a, f, a->objs[i]);
	else if (what == 2)
		names_change(a, f, a->objs[i]);
	else if (what < 8 || a->grips[i] == BY_PATH)
		stat_check(f, a->objs[i]);
	else
		(what < 13 ? data_write : data_check)(a, f, a->objs[i]);
	if (a->grips[i] == CLOSED)
		release(a, i);
	a->site->call_nr++;
}

static int
user_run(void *arg)
{
	struct actor *a = arg;

	while (!a->site->stop) {
		const uint32_t i = roll(a, 1 + roll(a, FILE_NR));

		dc_sleep(1 + roll(a, roll(a, 60) == 0 ? 30 * SC_SEC : SC_SEC));
		if (a->site->files[i].taken)
			continue;
		a->site->files[i].taken = true;
		user_call(a, i);
		a->site->files[i].taken = false;
	}
	for (uint32_t i = 0; i < FILE_NR; i++)
		release(a, i);
	dfs_closings_send(a->host.dfs, &(bool){false});
	return 0;
}

/* --- migrations --- */

static void
file_done(struct dfs_migration *m, const struct dfs_migrated *file)
{
	struct site *s = container_of(m, struct actor, m)->site;

	if (file->rc != EBUSY && file->rc != EALREADY && !s->faults)
		SC_RC(file->rc);
	s->migrated_nr += file->rc == 0;
	s->busy_nr += file->rc == EBUSY;
}

static bool
goes_on(struct dfs_migration *m)
{
	return true;
}

static enum dfs_walk_next
visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct actor *a = container_of(w, struct actor, walk);

	if (S_ISREG(f->st.st_mode) && f->name[0] != 'l')
		OK(dfs_migration_add(&a->m, f));
	return DFS_WALK_ON;
}

static void
walk_fail(struct dfs_walk *w, const char *path, int rc)
{
	SC_RC(rc);
}

static int
migrate_all(void *arg)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_2GX, OC_RP_3G2, OC_EC_2P1GX};
	struct actor *a = arg;
	int rc;

	a->walk = (struct dfs_walk){.visit = visit, .fail = walk_fail};
	a->m = (struct dfs_migration){.oclass = classes[roll(a, 4)],
				      .chunk_bytes = 8192 + roll(a, FILE_BYTES),
				      .done = file_done,
				      .progress = goes_on};
	rc = dfs_migration_begin(a->host.dfs, &a->m);
	if (rc != 0)
		return rc;
	SC_RC(dfs_walk(a->host.dfs, a->host.dfs->root, "", &a->walk));
	return dfs_migration_end(&a->m);
}

/* The second one mostly sweeps. */
static int
migrator_run(void *arg)
{
	struct actor *a = arg;

	while (!a->site->stop) {
		if (a == &a->site->actors[USER_NR] || roll(a, 30) == 0)
			SC_CHECK(migrate_all(a) == 0 || a->site->faults);
		else
			(void)orphans_sweep(a->host.dfs, false);
		dc_sleep(1 + roll(a, 2 * SC_SEC));
	}
	return 0;
}

/* --- the site --- */

static void
start(struct actor *a, int (*fn)(void *arg))
{
	a->call = (struct call){.fn = fn, .arg = a};
	host_spawn(&a->host, &a->call);
}

static int
run(struct actor *a, int (*fn)(void *arg))
{
	start(a, fn);
	return host_await(&a->host, &a->call, 120);
}

static int
files_create(void *arg)
{
	struct actor *a = arg;

	for (uint32_t i = 0; i < FILE_NR; i++) {
		struct file *f = &a->site->files[i];
		struct stat st;

		snprintf(f->name, sizeof(f->name), "f%u", i);
		f->mode = S_IFREG | 0644;
		OK(dfs_open(a->host.dfs, NULL, f->name, f->mode, O_RDWR | O_CREAT, 0, 0, NULL,
			    &a->objs[i]));
		while (f->size <= (i % 4 == 3 ? 0 : DFS_SMALL_MAX))
			data_write(a, f, a->objs[i]);
		OK(dfs_ostat(a->host.dfs, a->objs[i], &st));
		f->ino = st.st_ino;
		f->mtime = st.st_mtim;
		release(a, i);
	}
	dfs_closings_send(a->host.dfs, &(bool){false});
	return 0;
}

static struct site *
site_open(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 2,
			       .client_nr = 1,
			       .node_lease_s = 300};
	dfs_attr_t attr = {
	    .da_dir_oclass_id = OC_RP_2G1, .da_file_oclass_id = OC_RP_2GX, .da_chunk_size = 8000};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 32 << 20, 64 << 20);
	for (uint32_t i = 0; i < HOST_NR; i++) {
		s->actors[i].site = s;
		host_open(&s->actors[i].host, &s->sc, i, i == 0 ? &attr : NULL);
	}
	OK(run(&s->actors[0], files_create));
	sim_run_for(s->sc.sim, 16 * SC_SEC);
	return s;
}

static int
files_check_and_remove(void *arg)
{
	struct actor *a = arg;

	for (uint32_t i = 0; i < FILE_NR; i++) {
		struct file *f = &a->site->files[i];

		grip(a, i, OPEN);
		stat_check(f, a->objs[i]);
		data_check(a, f, a->objs[i]);
		release(a, i);
		OK(dfs_remove(a->host.dfs, NULL, f->name, false, NULL));
		f->name[0] = 'l';
		OK(f->linked ? dfs_remove(a->host.dfs, NULL, f->name, false, NULL) : 0);
	}
	return dc_later_wait(0);
}

static uint32_t
arrays_count(daos_handle_t coh)
{
	daos_anchor_t anchor = {0};
	uint32_t array_nr = 0;
	daos_epoch_t epoch;
	daos_handle_t oit;

	SC_RC(daos_cont_create_snap_opt(coh, &epoch, NULL, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT,
					NULL));
	SC_RC(daos_oit_open(coh, epoch, &oit, NULL));
	while (!daos_anchor_is_eof(&anchor)) {
		daos_obj_id_t oid;
		uint32_t nr = 1;

		SC_RC(daos_oit_list(oit, &oid, &nr, &anchor, NULL));
		array_nr += nr == 1 && daos_is_array(oid);
	}
	SC_RC(daos_oit_close(oit, NULL));
	return array_nr;
}

/* No array outlives the files. */
static void
site_close(struct site *s)
{
	struct actor *last = &s->actors[HOST_NR - 1];

	OK(run(last, files_check_and_remove));
	sim_run_for(s->sc.sim, 16 * SC_SEC);
	process_use(&last->host.process);
	OK(orphans_sweep(last->host.dfs, s->faults));
	SC_CHECK(arrays_count(last->host.process.coh) <= s->stalled_nr);
	for (struct actor *a = s->actors; a <= last; a++) {
		process_use(&a->host.process);
		OK(dfs_umount(a->host.dfs));
		host_close(&a->host);
	}
	sc_close(&s->sc);
	free(s);
}

/* The servers forget who has a file open. */
static void
engines_restart(struct site *s)
{
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_crash(&s->sc, node);
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
}

/* --- scenes --- */

static void
model(uint64_t seed)
{
	struct site *s = site_open(seed);
	const uint64_t end_ns = sim_now_ns(s->sc.sim) + RUN_S * SC_SEC;

	s->faults = seed % 2 == 0;
	process_use(&s->actors[1].host.process);
	host_delegate(&s->actors[1].host, seed % 4 == 1 ? HOST_ALL : HOST_CACHES);
	for (uint32_t i = 0; i < HOST_NR; i++)
		start(&s->actors[i], i < USER_NR ? user_run : migrator_run);
	while (sim_now_ns(s->sc.sim) < end_ns) {
		struct actor *a = &s->actors[roll(s->actors, HOST_NR)];

		sim_run_for(s->sc.sim, roll(a, 30 * SC_SEC));
		process_pause(&a->host.process, s->faults);
		if (s->faults && roll(a, 2) == 0)
			engines_restart(s);
		sim_run_for(s->sc.sim, roll(a, 30 * SC_SEC));
		process_pause(&a->host.process, false);
	}
	s->stop = true;
	for (struct actor *a = s->actors; a < s->actors + HOST_NR; a++)
		OK(host_await(&a->host, &a->call, 300));
	printf("%u calls, %u migrations, %u refused\n", s->call_nr, s->migrated_nr, s->busy_nr);
	SC_CHECK(s->faults || s->migrated_nr > 0);
	site_close(s);
}

static int
first_import(void *arg)
{
	struct actor *a = arg;

	grip(a, 0, IMPORTED);
	data_write(a, a->site->files, a->objs[0]);
	return 0;
}

static int
first_use(void *arg)
{
	struct actor *a = arg;

	(a->site->sc.conf.seed % 4 == 0 ? data_check : data_write)(a, a->site->files, a->objs[0]);
	release(a, 0);
	dfs_closings_send(a->host.dfs, &(bool){false});
	return 0;
}

/* The request of a call is lost, and repeated at any point of a migration, or after it. */
static void
overtaken(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *user = &s->actors[0], *migrator = &s->actors[USER_NR];

	OK(run(user, first_import));
	sim_run_for(s->sc.sim, 10 * SC_MS);
	node_cut(user->host.node, true);
	s->stalled_nr = seed % 4 != 0;
	start(user, first_use);
	sim_run_for(s->sc.sim, 6 * SC_SEC);
	start(migrator, migrate_all);
	sim_run_for(s->sc.sim, roll(user, 10 * SC_SEC));
	node_cut(user->host.node, false);
	OK(host_await(&user->host, &user->call, 120));
	OK(host_await(&migrator->host, &migrator->call, 120));
	SC_CHECK(s->migrated_nr >= FILE_NR - 1);
	site_close(s);
}

static int
first_rename_open(void *arg)
{
	struct actor *a = arg;

	grip(a, 0, OPEN);
	names_change(a, a->site->files, a->objs[0]);
	release(a, 0);
	return 0;
}

static int
first_open(void *arg)
{
	grip(arg, 0, OPEN);
	return 0;
}

/* A file that is opened during the copy stays, also if its open delegations are at its home. */
static void
opened_late(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *user = &s->actors[0], *migrator = &s->actors[USER_NR];

	if (seed % 2 == 0)
		OK(run(user, first_rename_open));
	start(migrator, migrate_all);
	sim_run_for(s->sc.sim, roll(user, 5 * SC_SEC));
	OK(run(user, first_open));
	OK(host_await(&migrator->host, &migrator->call, 120));
	SC_CHECK(s->migrated_nr == FILE_NR - 1 && s->busy_nr == 1);
	OK(run(user, first_use));
	site_close(s);
}

static int
sweep(void *arg)
{
	return orphans_sweep(((struct actor *)arg)->host.dfs, false);
}

/* A migration that seemed dead goes on after its copies were freed. */
static void
swept(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *migrator = &s->actors[USER_NR];

	s->faults = true;
	start(migrator, migrate_all);
	sim_run_for(s->sc.sim, roll(migrator, seed % 2 == 0 ? 7 * SC_SEC : 50 * SC_MS));
	process_pause(&migrator->host.process, true);
	engines_restart(s);
	sim_run_for(s->sc.sim, 20 * SC_SEC);
	OK(run(s->actors, sweep));
	process_pause(&migrator->host.process, false);
	OK(host_await(&migrator->host, &migrator->call, 120));
	site_close(s);
}

/* The snapshot may have half a copy. */
static void
rolled_back(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *migrator = &s->actors[USER_NR];
	struct process *p = &s->actors[0].host.process;
	daos_epoch_t epoch;

	for (uint32_t i = 1; i < HOST_NR; i++)
		host_join(&s->actors[i].host, &s->actors[0].host);
	s->faults = true;
	start(migrator, migrate_all);
	sim_run_for(s->sc.sim, roll(migrator, 30 * SC_MS));
	process_use(p);
	SC_RC(daos_cont_create_snap(p->coh, &epoch, NULL, NULL));
	sim_run_for(s->sc.sim, SC_SEC + roll(migrator, 5 * SC_SEC));
	SC_RC(daos_cont_rollback(p->coh, epoch, NULL));
	SC_CHECK(host_await(&migrator->host, &migrator->call, 120) == ESTALE);
	site_close(s);
}

static int
migrate_at_once(void *arg)
{
	uint64_t session;

	while (dc_session_get(((struct actor *)arg)->host.process.coh, &session) == 0)
		dc_sleep(100 * SC_MS);
	return migrate_all(arg);
}

/* The service confirms no session while it has not heard from the node's agent, as after an
 * election. The migration waits for that. */
static void
agent_late(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *a = &s->actors[USER_NR];

	host_absent(&a->host, NO_AGENT, true);
	start(a, migrate_at_once);
	sim_run_for(s->sc.sim, 15 * SC_SEC);
	SC_CHECK(!a->call.done);
	host_absent(&a->host, NO_AGENT, false);
	OK(host_await(&a->host, &a->call, 60));
	SC_CHECK(s->migrated_nr > 0);
	site_close(s);
}

static int
files_open(void *arg)
{
	for (uint32_t i = 0; i < FILE_NR; i++)
		grip(arg, i, OPEN);
	return 0;
}

static int
files_close(void *arg)
{
	struct actor *a = arg;

	for (uint32_t i = 0; i < FILE_NR; i++)
		release(a, i);
	dfs_closings_send(a->host.dfs, &(bool){false});
	return dc_later_wait(0);
}

/* A program without a mount closes its files while it is cut off. It tells the servers later. */
static void
close_lost(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *a = &s->actors[0];

	OK(run(a, files_open));
	host_absent(&a->host, CUT_OFF, true);
	OK(run(a, files_close));
	host_absent(&a->host, CUT_OFF, false);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	OK(run(a, files_close));
	OK(run(&s->actors[USER_NR], migrate_all));
	SC_CHECK(s->migrated_nr > 0 && s->busy_nr == 0);
	site_close(s);
}

static bool
is_fetch_reply(const struct sim_net_msg *msg, void *arg)
{
	int32_t *node = arg;

	if (*node == -1 && sc_msg_has(msg, OPC_OBJ_FETCH, 0))
		*node = (int32_t)msg->to_node;
	return (int32_t)msg->from_node == *node && msg->to_node >= 100;
}

/* A member executes the request that opens a file, but another one has to answer it. */
static void
open_repeated(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *a = &s->actors[0];
	int32_t node = -1;

	sim_net_lose_if(s->sc.sn, is_fetch_reply, &node);
	OK(run(a, files_open));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	OK(run(a, files_close));
	OK(run(&s->actors[USER_NR], migrate_all));
	SC_CHECK(s->migrated_nr > 0 && s->busy_nr == 0);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"model", model},
						 {"overtaken", overtaken},
						 {"opened_late", opened_late},
						 {"swept", swept},
						 {"rolled_back", rolled_back},
						 {"agent_late", agent_late},
						 {"close_lost", close_lost},
						 {"open_repeated", open_repeated},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
