/*
 * Files that several clients share through libdfs: appends, locks, delayed writes and the removal
 * of open files, beside engines that crash and clients that die.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/inode/keep.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/names/names.h"
#include "client/lib/opens.h"
#include "client/object/sharing/obj_lock.h"
#include "nodes.h"

enum {
	ENGINE_NR = 3,
	CLIENT_NR = 3,
	RECORD_BYTES = 700,
	RECORDS_MAX = 150,
	LARGE_BYTES = 3 * DFS_SMALL_MAX
};

#define OK(call)    SC_CHECK((call) == 0)
#define PATIENCE_NS (10 * SC_SEC) /* the longest that a dead client may hold up another */
/* A new leader of the service first gives the agents this long to find it. */
#define NEW_LEADER_NS (5 * SC_SEC)

struct site;

struct actor {
	struct site *site;
	uint32_t idx, done_nr;
	dfs_t *dfs;
	dfs_obj_t *file;
	daos_off_t offsets[RECORDS_MAX];
};

struct site {
	struct sc sc;
	struct actor actors[CLIENT_NR];
	bool stop;
	uint32_t holder_nr;
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

static int
transfer(dfs_obj_t *file, void *buf, size_t size, daos_off_t off, bool write)
{
	daos_size_t got = size;
	int rc = io_buffer(file->dfs, file, buf, size, off, write ? NULL : &got, write, NULL);

	return rc == 0 && got != size ? ENODATA : rc;
}

/* Every client has the empty file "f" open. The seed chooses copies or an erasure code. */
static struct site *
site_open(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = CLIENT_NR,
				     .node_lease_s = 60};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_3G1,
			   .da_file_oclass_id = seed % 2 == 0 ? OC_RP_3G1 : OC_EC_2P1G1,
			   .da_props = daos_prop_alloc(1)};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL && attr.da_props != NULL);
	attr.da_props->dpp_entries[0] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	sc_open_tank(&s->sc, &conf, 32 << 20, 64 << 20);
	for (uint32_t i = 0; i < CLIENT_NR; i++) {
		struct sc_client *c = &s->sc.clients[i];
		struct actor *a = &s->actors[i];

		*a = (struct actor){.site = s, .idx = i};
		sc_use(&s->sc, i);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &c->poh, NULL, NULL));
		if (i == 0)
			OK(dfs_cont_create_with_label(c->poh, "home", &attr, NULL, NULL, NULL));
		SC_RC(daos_cont_open(c->poh, "home", DAOS_COO_RW, &c->coh, NULL, NULL));
		OK(dfs_mount(c->poh, c->coh, O_RDWR, &a->dfs));
		OK(dfs_open(a->dfs, NULL, "f", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
			    &a->file));
	}
	daos_prop_free(attr.da_props);
	return s;
}

/* Free the memory of a client without telling the servers that the file is closed. */
static void
abandon(dfs_t *dfs, dfs_obj_t *file)
{
	OK(dfs_umount(dfs));
	OK(dfs_release(file));
}

static void
site_close(struct site *s)
{
	for (uint32_t i = 0; i < CLIENT_NR; i++) {
		sc_use(&s->sc, i);
		abandon(s->actors[i].dfs, s->actors[i].file);
	}
	sc_close(&s->sc);
	free(s);
}

static struct actor *
observer(struct site *s)
{
	sc_use(&s->sc, 0);
	return &s->actors[0];
}

static void
engine_fails(struct site *s)
{
	uint32_t node = roll(s, ENGINE_NR);

	sc_crash(&s->sc, node);
	sim_run_for(s->sc.sim, roll(s, 20 * SC_SEC));
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
}

static void
programs_end(struct site *s)
{
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, 120 * SC_SEC));
}

/* --- appends --- */

static void
record_fill(uint8_t record[RECORD_BYTES], uint32_t writer, uint32_t nr)
{
	memset(record, (int)nr, RECORD_BYTES);
	record[0] = writer;
}

static void co_fn
appender(void *arg)
{
	struct actor *a = arg;
	uint8_t record[RECORD_BYTES];
	d_iov_t iov;

	d_iov_set(&iov, record, sizeof(record));
	while (!a->site->stop && a->done_nr < RECORDS_MAX) {
		int rc;

		record_fill(record, a->idx, a->done_nr);
		rc = dfs_append(a->dfs, a->file, &(d_sg_list_t){1, 0, &iov},
				&a->offsets[a->done_nr]);
		if (a->site->sc.clients[a->idx].dead)
			return;
		OK(rc);
		if (++a->done_nr % 10 == 0)
			co_sleep_ns(roll(a->site, 4 * SC_SEC));
		if (a->site->sc.clients[a->idx].dead)
			return;
	}
}

/* Each record is whole, in its writer's order, and where its writer was told. */
static void
appends(uint64_t seed)
{
	struct site *s = site_open(seed);
	uint8_t record[RECORD_BYTES], right[RECORD_BYTES];
	uint32_t found[CLIENT_NR] = {0};
	daos_size_t size;

	for (uint32_t i = 0; i < CLIENT_NR; i++)
		sc_spawn(&s->sc, i, appender, &s->actors[i]);
	sim_run_for(s->sc.sim, roll(s, 10 * SC_MS));
	engine_fails(s);
	sc_kill(&s->sc, CLIENT_NR - 1);
	engine_fails(s);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	programs_end(s);
	OK(dfs_get_size(observer(s)->dfs, s->actors[0].file, &size));
	SC_CHECK(size > DFS_SMALL_MAX);
	for (daos_off_t off = 0; off < size; off += RECORD_BYTES) {
		const struct actor *a;

		OK(transfer(s->actors[0].file, record, sizeof(record), off, false));
		SC_CHECK(record[0] < CLIENT_NR);
		a = &s->actors[record[0]];
		SC_CHECK(found[a->idx] >= a->done_nr || a->offsets[found[a->idx]] == off);
		record_fill(right, a->idx, found[a->idx]++);
		SC_CHECK(memcmp(record, right, sizeof(record)) == 0);
	}
	for (uint32_t i = 0; i < CLIENT_NR; i++)
		SC_CHECK(found[i] - s->actors[i].done_nr <= s->sc.clients[i].dead);
	site_close(s);
}

/* --- locks --- */

static const struct dfs_range_lock whole = {.last = UINT64_MAX, .exclusive = true};

static uint64_t
session_of(const dfs_t *dfs)
{
	uint64_t session;

	SC_RC(dc_session_get(dfs->coh, &session));
	return session;
}

static int
whole_set(dfs_obj_t *file, bool take)
{
	const struct dfs_locks locks = {session_of(file->dfs), &whole, take};

	return dfs_locks_set(file, &locks, take ? &whole : NULL, NULL);
}

static void co_fn
counter(void *arg)
{
	struct actor *a = arg;
	struct site *s = a->site;

	while (!s->stop) {
		int rc = whole_set(a->file, true);
		uint32_t count;

		if (rc != EAGAIN) {
			OK(rc);
			SC_CHECK(s->holder_nr++ == 0);
			OK(transfer(a->file, &count, sizeof(count), 0, false));
			OK(dfs_exchange(a->dfs, NULL, "f", NULL, "g"));
			co_sleep_ns(roll(s, 200 * SC_MS));
			count++;
			OK(transfer(a->file, &count, sizeof(count), 0, true));
			a->done_nr++;
			s->holder_nr--;
			OK(whole_set(a->file, false));
		}
		co_sleep_ns(roll(s, 300 * SC_MS));
	}
}

static void
one_holder(uint64_t seed)
{
	struct site *s = site_open(seed);
	uint32_t count = 0;

	OK(transfer(observer(s)->file, &count, sizeof(count), 0, true));
	OK(dfs_mkdir(s->actors[0].dfs, NULL, "g", 0755, 0));
	for (uint32_t i = 0; i < CLIENT_NR; i++)
		sc_spawn(&s->sc, i, counter, &s->actors[i]);
	for (int i = 0; i < 2; i++) {
		sim_run_for(s->sc.sim, roll(s, 5 * SC_SEC));
		engine_fails(s);
	}
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	programs_end(s);
	OK(transfer(observer(s)->file, &count, sizeof(count), 0, false));
	SC_CHECK(count > 10);
	for (uint32_t i = 0; i < CLIENT_NR; i++)
		count -= s->actors[i].done_nr;
	SC_CHECK(count == 0);
	site_close(s);
}

/* --- a process on a node with a lease --- */

struct victim {
	struct node *node;
	struct process process;
	dfs_t *dfs;
	dfs_obj_t *file;
};

static void
victim_start(struct site *s, struct victim *v)
{
	struct process *p = &v->process;

	v->node = node_open(&s->sc, CLIENT_NR);
	process_start(p, v->node, true);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &p->poh, NULL, NULL));
	SC_RC(daos_cont_open(p->poh, "home", DAOS_COO_RW, &p->coh, NULL, NULL));
	OK(dfs_mount(p->poh, p->coh, O_RDWR, &v->dfs));
}

/* The process alone, or with its node. Returns the time. */
static uint64_t
victim_dies(struct site *s, struct victim *v)
{
	process_use(&v->process);
	abandon(v->dfs, v->file);
	if (roll(s, 2) == 0)
		node_agent_kill(v->node);
	process_kill(&v->process);
	return sim_now_ns(s->sc.sim);
}

/* The node dies at once after a failure of an engine, or when it has found the leader. */
static void
holder_dies_after(uint64_t seed, uint64_t rest_ns)
{
	struct site *s = site_open(seed);
	uint64_t died_ns;
	struct victim v;
	int rc;

	victim_start(s, &v);
	OK(dfs_lookup(v.dfs, "/f", O_RDWR, &v.file, NULL, NULL));
	OK(whole_set(v.file, true));
	for (int i = 0; i < 3; i++) {
		sim_run_for(s->sc.sim, roll(s, 100 * SC_SEC));
		engine_fails(s);
		SC_CHECK(whole_set(observer(s)->file, true) == EAGAIN);
	}
	sim_run_for(s->sc.sim, rest_ns);
	died_ns = victim_dies(s, &v);
	while ((rc = whole_set(observer(s)->file, true)) == EAGAIN) {
		SC_CHECK(sim_now_ns(s->sc.sim) - died_ns < PATIENCE_NS + NEW_LEADER_NS - rest_ns);
		sim_run_for(s->sc.sim, 100 * SC_MS);
	}
	OK(rc);
	node_close(v.node);
	site_close(s);
}

static void
holder_dies(uint64_t seed)
{
	holder_dies_after(seed, NEW_LEADER_NS);
	holder_dies_after(seed, 0);
}

static void
delayer_dies(uint64_t seed)
{
	struct dfs_new what = {.mode = S_IFREG | 0644};
	struct site *s = site_open(seed);
	uint64_t died_ns;
	struct victim v;
	dfs_obj_t *file;
	struct stat st;

	victim_start(s, &v);
	what.delayer = session_of(v.dfs);
	OK(dfs_create_as(v.dfs, NULL, "new", &what, &v.file, &st));
	OK(dfs_obj_renew(v.file));
	died_ns = victim_dies(s, &v);
	OK(dfs_lookup(observer(s)->dfs, "/new", O_RDWR, &file, NULL, NULL));
	SC_CHECK(sim_now_ns(s->sc.sim) - died_ns < PATIENCE_NS);
	OK(dfs_release(file));
	node_close(v.node);
	site_close(s);
}

/* --- removal --- */

static uint8_t pattern[LARGE_BYTES];

static daos_obj_id_t
large_make(struct site *s)
{
	dfs_obj_t *file;
	daos_obj_id_t oid;

	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = i % 251;
	OK(dfs_open(observer(s)->dfs, NULL, "large", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
		    &file));
	OK(transfer(file, pattern, sizeof(pattern), 0, true));
	oid = file->oid;
	OK(dfs_release(file));
	return oid;
}

static void
large_check(dfs_obj_t *file)
{
	static uint8_t got[LARGE_BYTES];

	OK(transfer(file, got, sizeof(got), 0, false));
	SC_CHECK(memcmp(got, pattern, sizeof(got)) == 0);
}

static bool
sweep_leaves_some(struct site *s)
{
	bool waiting;

	OK(dfs_sweep(observer(s)->dfs, &waiting));
	return waiting;
}

static void
freed_soon(struct site *s, daos_obj_id_t oid)
{
	struct measure m;

	for (int seconds = 0; sweep_leaves_some(s); seconds++) {
		SC_CHECK(seconds < 90);
		sim_run_for(s->sc.sim, SC_SEC);
	}
	OK(entry_measure(s->actors[0].dfs, &(struct dfs_entry){.mode = S_IFREG, .oid = oid}, &m));
	SC_CHECK(m.size == 0);
}

/* The user renews its registration as dfuse does. */
static void
removed_while_open(uint64_t seed)
{
	struct site *s = site_open(seed);
	daos_obj_id_t oid = large_make(s);
	uint32_t removal = roll(s, 40);
	struct victim v;

	victim_start(s, &v);
	OK(dfs_lookup(v.dfs, "/large", O_RDWR, &v.file, NULL, NULL));
	for (uint32_t second = 0, node = 0; second < 150; second++) {
		if (second % 50 == 20)
			sc_crash(&s->sc, node);
		if (second % 50 == 30)
			sc_start(&s->sc, node++);
		if (second == removal)
			OK(dfs_remove(observer(s)->dfs, NULL, "large", false, NULL));
		SC_CHECK(sweep_leaves_some(s) == (second >= removal));
		process_use(&v.process);
		OK(dfs_obj_renew(v.file));
		large_check(v.file);
		sim_run_for(s->sc.sim, SC_SEC);
	}
	victim_dies(s, &v);
	freed_soon(s, oid);
	node_close(v.node);
	site_close(s);
}

/* A mount that reports keeps its file through a restart of all engines, however long it pauses. */
static void
user_pauses(uint64_t seed)
{
	struct site *s = site_open(seed);
	daos_obj_id_t oid = large_make(s);
	uint64_t ticket = 0;
	struct victim v;

	victim_start(s, &v);
	SC_RC(dc_opens_report(v.dfs->coh, OPENS_FIRST, &ticket));
	OK(dfs_lookup(v.dfs, "/large", O_RDWR, &v.file, NULL, NULL));
	if (seed % 2 == 0)
		OK(dfs_remove(observer(s)->dfs, NULL, "large", false, NULL));
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_crash(&s->sc, node);
	sim_run_for(s->sc.sim, roll(s, 10 * SC_SEC));
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	sim_run_for(s->sc.sim, roll(s, 30 * SC_SEC));
	if (seed % 2 != 0)
		OK(dfs_remove(observer(s)->dfs, NULL, "large", false, NULL));
	for (int round = 0; round < 20; round++) {
		SC_CHECK(sweep_leaves_some(s));
		sim_run_for(s->sc.sim, 5 * SC_SEC);
		process_use(&v.process);
		if (round == 10) /* its ticket is from before the restart */
			SC_RC(dc_opens_report(v.dfs->coh, OPENS_RENEWED, &ticket));
	}
	for (int round = 0; round < 5; round++) {
		const uint64_t began_ns = dc_clock_ns(false);

		SC_CHECK(open_renew(v.dfs, v.file->inode) >= began_ns);
		SC_RC(dc_opens_report(v.dfs->coh, OPENS_RENEWED, &ticket));
		sim_run_for(s->sc.sim, 5 * SC_SEC);
		SC_CHECK(sweep_leaves_some(s));
		process_use(&v.process);
		large_check(v.file);
		sim_run_for(s->sc.sim, 5 * SC_SEC);
	}
	if (seed / 2 % 2 == 0) {
		OK(dfs_release(v.file));
		freed_soon(s, oid);
		process_use(&v.process);
		OK(dfs_lookup(v.dfs, "/f", O_RDWR, &v.file, NULL, NULL));
	}
	victim_dies(s, &v);
	freed_soon(s, oid);
	node_close(v.node);
	site_close(s);
}

/* --- the locks of a handle that may not write --- */

/* Give "f" a second entry, with an inode as the first release has stored them. */
static void
short_inode_make(struct actor *a)
{
	struct dfs_entry e = inode_entry(a->file->inode);
	daos_recx_t recx = {.rx_nr = LOCK_INODE_FLAGS_OFF};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	uint8_t inode[DFS_INODE_BYTES];
	daos_handle_t oh;
	daos_key_t dkey;
	d_iov_t iov;

	e.oid.hi++;
	entry_encode(&e, inode);
	d_iov_set(&iov, inode, recx.rx_nr);
	d_iov_set(&dkey, "short", strlen("short"));
	d_iov_set(&iod.iod_name, LOCK_INODE_AKEY, strlen(LOCK_INODE_AKEY));
	SC_RC(daos_obj_open(a->dfs->coh, a->dfs->root_oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod,
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL));
	SC_RC(daos_obj_close(oh, NULL));
}

static int
lock_set(dfs_obj_t *file, bool exclusive, bool takes)
{
	const struct dfs_range_lock l = {.last = 9, .exclusive = exclusive};
	struct dfs_locks locks = {.v = &l, .nr = takes, .old = &l, .old_nr = !takes};
	struct dfs_range_lock other;

	SC_RC(dc_session_get(file->dfs->coh, &locks.session));
	return dfs_locks_set(file, &locks, takes ? &l : NULL, &other);
}

struct bad_request {
	daos_handle_t oh;
	struct lock_req req;
	struct lock_rep rep;
};

static int
bad_request_send(void *arg)
{
	struct bad_request *b = arg;

	return dc_obj_lock(b->oh, "f", &b->req, &b->rep);
}

/* A client library that breaks the rules cannot displace the writer's lock. */
static void
reader_oversteps(dfs_obj_t *file, const struct lock_record *writers)
{
	struct bad_request b = {.req = {.op = LOCK_OP_RELEASE,
					.file = file->oid,
					.wanted = {writers->session, writers->mount},
					.digest = lock_digest(writers)}};
	uint64_t own;

	SC_RC(dc_session_get(file->dfs->coh, &own));
	SC_RC(daos_obj_open(file->dfs->coh, file->dfs->root_oid, DAOS_OO_RO, &b.oh, NULL));
	SC_CHECK(dc_session_run(own, bad_request_send, &b) == -DER_NO_PERM);
	b.req = (struct lock_req){.file = file->oid,
				  .wanted = {own, 1, 20, 29, 0, LOCK_F_EXCLUSIVE},
				  .record_nr = 1,
				  .records = &b.req.wanted};
	SC_CHECK(dc_session_run(own, bad_request_send, &b) == -DER_NO_PERM);
	b.req.wanted = (struct lock_record){own, 1, 0, 9};
	b.req.fenced = writers->session;
	SC_RC(dc_session_run(own, bad_request_send, &b));
	SC_CHECK(b.rep.result != LOCK_DONE && b.rep.other.session == writers->session);
	SC_RC(daos_obj_close(b.oh, NULL));
}

static void
reader_locks(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct actor *a = observer(s);
	struct lock_record writers = {0, a->dfs->id, 0, 9, 0, LOCK_F_EXCLUSIVE};
	daos_handle_t coh;
	dfs_t *dfs;

	short_inode_make(a);
	sc_use(&s->sc, 1);
	SC_RC(daos_cont_open(s->sc.clients[1].poh, "home", DAOS_COO_RO, &coh, NULL, NULL));
	OK(dfs_mount(s->sc.clients[1].poh, coh, O_RDONLY, &dfs));
	for (int is_short = 0; is_short < 2; is_short++) {
		const char *path = is_short ? "/short" : "/f";
		dfs_obj_t *read, *written;
		struct stat before, after;

		OK(dfs_lookup(observer(s)->dfs, path, O_RDWR, &written, NULL, &before));
		sc_use(&s->sc, 1);
		OK(dfs_lookup(dfs, path, O_RDONLY, &read, NULL, NULL));
		OK(lock_set(read, false, true));
		engine_fails(s);
		OK(dfs_ostat(observer(s)->dfs, written, &after));
		SC_CHECK(after.st_nlink == 1 && after.st_mode == before.st_mode &&
			 ns_of_time(after.st_atim) == ns_of_time(before.st_atim) &&
			 ns_of_time(after.st_mtim) == ns_of_time(before.st_mtim));
		SC_CHECK(lock_set(written, true, true) == EAGAIN);
		sc_use(&s->sc, 1);
		OK(lock_set(read, false, false));
		SC_RC(dc_session_get(observer(s)->dfs->coh, &writers.session));
		OK(lock_set(written, true, true));
		sc_use(&s->sc, 1);
		if (!is_short)
			reader_oversteps(read, &writers);
		SC_CHECK(lock_set(read, false, true) == EAGAIN);
		OK(dfs_release(read));
		observer(s);
		OK(dfs_release(written));
	}
	sc_use(&s->sc, 1);
	OK(dfs_umount(dfs));
	SC_RC(daos_cont_close(coh, NULL));
	site_close(s);
}

/* --- a client that dies while it removes a file --- */

static void co_fn
remover(void *arg)
{
	struct actor *a = arg;
	int rc = dfs_remove(a->dfs, NULL, "large", false, NULL);

	SC_CHECK(rc == 0 || a->site->sc.clients[a->idx].dead);
}

static void
remover_dies(uint64_t seed)
{
	struct site *s = site_open(seed);
	daos_obj_id_t oid = large_make(s);
	dfs_obj_t *file;
	int rc;

	sim_run_for(s->sc.sim, 20 * SC_SEC);
	sc_spawn(&s->sc, 1, remover, &s->actors[1]);
	sim_run_for(s->sc.sim, roll(s, 8 * SC_MS));
	sc_kill(&s->sc, 1);
	engine_fails(s);
	programs_end(s);
	rc = dfs_lookup(observer(s)->dfs, "/large", O_RDONLY, &file, NULL, NULL);
	if (rc == 0) {
		large_check(file);
		OK(dfs_release(file));
	} else {
		SC_CHECK(rc == ENOENT);
		freed_soon(s, oid);
	}
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"appends", appends},
						 {"one_holder", one_holder},
						 {"holder_dies", holder_dies},
						 {"delayer_dies", delayer_dies},
						 {"removed_while_open", removed_while_open},
						 {"user_pauses", user_pauses},
						 {"reader_locks", reader_locks},
						 {"remover_dies", remover_dies},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}
