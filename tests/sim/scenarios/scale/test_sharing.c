/*
 * Lock queues and orphans, beside a rough network, engines that crash, rebuilds and clients that
 * die.
 */
#include <errno.h>
#include <stdlib.h>

#include "client/dfs/names/names.h"
#include "client/pool/pool.h"
#include "nodes.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"

enum {
	ENGINE_NR = 4,
	CLIENT_NR = 4,
	BYTE_NR = 12,   /* that are locked */
	FILES_MAX = 24, /* of one client */
};

#define OK(call) SC_CHECK((call) == 0)

struct actor {
	struct site *site;
	uint32_t idx, done_nr;
	dfs_t *dfs;
	dfs_obj_t *file;
	uint64_t session;
	struct dfs_range_lock range;
	bool holds;
	daos_obj_id_t made[FILES_MAX];
};

struct site {
	struct sc sc;
	struct actor actors[CLIENT_NR];
	bool stop;
	uint32_t turn_nr;
	uint32_t counted_opc, counted_nr;
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

static bool
request_count(const struct sim_net_msg *msg, void *arg)
{
	struct site *s = arg;

	s->counted_nr += s->counted_opc != 0 && sc_msg_has(msg, s->counted_opc, 0);
	return false;
}

static void
actor_mount(struct actor *a, daos_handle_t poh, daos_handle_t *coh)
{
	SC_RC(daos_cont_open(poh, "home", DAOS_COO_RW, coh, NULL, NULL));
	OK(dfs_mount(poh, *coh, O_RDWR, &a->dfs));
	OK(dfs_open(a->dfs, NULL, "f", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &a->file));
	SC_RC(dc_session_get(*coh, &a->session));
}

static struct site *
site_open(uint64_t seed, uint32_t target_nr)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = target_nr,
				     .client_nr = CLIENT_NR,
				     .node_lease_s = 60};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1,
			   .da_file_oclass_id = seed % 2 == 0 ? OC_RP_2G1 : OC_EC_2P1G1,
			   .da_props = daos_prop_alloc(1)};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL && attr.da_props != NULL);
	attr.da_props->dpp_entries[0] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	sc_open_tank(&s->sc, &conf, 24 << 20, 32 << 20);
	for (uint32_t i = 0; i < CLIENT_NR; i++) {
		struct sc_client *c = &s->sc.clients[i];

		s->actors[i] = (struct actor){.site = s, .idx = i};
		sc_use(&s->sc, i);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &c->poh, NULL, NULL));
		if (i == 0)
			OK(dfs_cont_create_with_label(c->poh, "home", &attr, NULL, NULL, NULL));
		actor_mount(&s->actors[i], c->poh, &c->coh);
	}
	daos_prop_free(attr.da_props);
	sim_net_lose_if(s->sc.sn, request_count, s);
	return s;
}

static struct actor *
actor_use(struct site *s, uint32_t idx)
{
	sc_use(&s->sc, idx);
	return &s->actors[idx];
}

static void
actor_abandon(struct actor *a)
{
	OK(dfs_umount(a->dfs));
	OK(dfs_release(a->file));
}

static void
site_close(struct site *s)
{
	for (uint32_t i = 0; i < CLIENT_NR; i++)
		actor_abandon(actor_use(s, i));
	sc_close(&s->sc);
	free(s);
}

static void
all_spawn(struct site *s, void co_fn (*program)(void *arg))
{
	for (uint32_t i = 0; i < CLIENT_NR; i++)
		sc_spawn(&s->sc, i, program, &s->actors[i]);
}

/* Messages of clients are lost, or come twice and late. */
static void
network_roughen(struct site *s)
{
	struct sim_link rough = sim_link_default;

	rough.loss = 0.01;
	rough.dup = rough.reorder = 0.2;
	rough.reorder_ns = 200 * SC_MS;
	for (uint32_t i = 0; i < CLIENT_NR * ENGINE_NR; i++) {
		SC_RC(sim_net_set_link(s->sc.sn, SC_CLIENT_NODE + i / ENGINE_NR, i % ENGINE_NR,
				       &rough));
		SC_RC(sim_net_set_link(s->sc.sn, i % ENGINE_NR, SC_CLIENT_NODE + i / ENGINE_NR,
				       &rough));
	}
}

/* One engine crashes, and one is drained. */
static void
storm(struct site *s)
{
	uint32_t crashed = roll(s, ENGINE_NR);

	sim_run_for(s->sc.sim, roll(s, 5 * SC_SEC));
	sc_crash(&s->sc, crashed);
	sim_run_for(s->sc.sim, roll(s, 10 * SC_SEC));
	sc_start(&s->sc, crashed);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << roll(s, ENGINE_NR), false,
			 30 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	sim_run_for(s->sc.sim, 5 * SC_SEC);
}

/* --- locks --- */

static const struct dfs_range_lock whole = {.last = INT64_MAX, .exclusive = true};

static void
take(struct actor *a, struct dfs_range_lock range)
{
	uint64_t began_ns = sim_now_ns(a->site->sc.sim);
	int rc;

	while ((rc = dfs_locks_set(a->file, &(struct dfs_locks){a->session, &range, 1}, &range,
				   NULL)) == EAGAIN)
		OK(dfs_lock_wait(a->file, a->session, &range,
				 (sim_now_ns(a->site->sc.sim) - began_ns) / SC_MS));
	OK(rc);
	for (const struct actor *b = a->site->actors; b < a->site->actors + CLIENT_NR; b++)
		SC_CHECK(!b->holds || !dfs_locks_conflict(&b->range, &range));
	a->range = range;
	a->holds = true;
}

static void
release(struct actor *a)
{
	a->holds = false;
	OK(dfs_locks_set(a->file,
			 &(struct dfs_locks){.session = a->session, .old = &a->range, .old_nr = 1},
			 NULL, NULL));
}

static bool
is_locked(struct actor *a, const struct dfs_range_lock *range)
{
	int rc = dfs_lock_test(a->file, 0, range, &(struct dfs_range_lock){0});

	SC_CHECK(rc == 0 || rc == EAGAIN);
	return rc == EAGAIN;
}

static void co_fn
locker(void *arg)
{
	struct actor *a = arg;
	struct site *s = a->site;

	for (; !s->stop; a->done_nr++) {
		struct dfs_range_lock range = {.first = roll(s, BYTE_NR)};

		range.last = range.first + roll(s, BYTE_NR / 2);
		range.exclusive = roll(s, 3) > 0;
		take(a, range);
		if (roll(s, 16) == 0)
			OK(dfs_exchange(a->dfs, NULL, "f", NULL, "g"));
		co_sleep_ns(100 * SC_MS - sim_now_ns(s->sc.sim) % (100 * SC_MS)); /* all at once */
		range.exclusive = true;
		SC_CHECK(is_locked(a, &range));
		release(a);
	}
}

/* No two holders conflict, a held lock stays stored, and none is left. */
static void
lock_storm(uint64_t seed)
{
	struct site *s = site_open(seed, 1);

	OK(dfs_mkdir(actor_use(s, 0)->dfs, NULL, "g", 0755, 0));
	all_spawn(s, locker);
	sim_run_for(s->sc.sim, SC_SEC);
	network_roughen(s);
	storm(s);
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, 120 * SC_SEC));
	sim_run_for(s->sc.sim, SC_SEC);
	SC_CHECK(!is_locked(actor_use(s, 0), &whole));
	site_close(s);
}

static void co_fn
waiter(void *arg)
{
	struct actor *a = arg;

	take(a, whole);
	a->done_nr = ++a->site->turn_nr;
	release(a);
}

/* Waiters send next to nothing, and follow each other at once and in their order. */
static void
lock_queue(uint64_t seed)
{
	struct site *s = site_open(seed, 1);

	take(actor_use(s, 0), whole);
	for (uint32_t i = 1; i < CLIENT_NR; i++) {
		sc_spawn(&s->sc, i, waiter, &s->actors[i]);
		sim_run_for(s->sc.sim, 10 * SC_SEC);
	}
	s->counted_opc = OPC_OBJ_LOCK;
	sim_run_for(s->sc.sim, 35 * SC_SEC);
	SC_CHECK(s->counted_nr <= 4 * (CLIENT_NR - 1));
	release(actor_use(s, 0));
	SC_CHECK(sc_join(&s->sc, 90 * SC_MS));
	for (uint32_t i = 1; i < CLIENT_NR; i++)
		SC_CHECK(s->actors[i].done_nr == i);
	site_close(s);
}

/* It has more locks than a message holds. */
static void
lock_holder_dies(uint64_t seed)
{
	enum { MANY_NR = 3000 };
	static struct dfs_range_lock many[MANY_NR];
	struct site *s = site_open(seed, 1);
	struct node *node = node_open(&s->sc, CLIENT_NR);
	struct actor holder = {.site = s};
	struct process p;

	for (uint64_t i = 0; i < MANY_NR; i++)
		many[i] = (struct dfs_range_lock){.first = 2 * i, .last = 2 * i, .exclusive = true};
	process_start(&p, node, true);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &p.poh, NULL, NULL));
	actor_mount(&holder, p.poh, &p.coh);
	OK(dfs_locks_set(holder.file, &(struct dfs_locks){holder.session, many, MANY_NR}, many,
			 NULL));
	SC_CHECK(is_locked(actor_use(s, 0), &many[MANY_NR - 1]));
	all_spawn(s, waiter);
	sim_run_for(s->sc.sim, 10 * SC_SEC + roll(s, 10 * SC_SEC));
	SC_CHECK(s->turn_nr == 0);
	process_use(&p);
	actor_abandon(&holder);
	if (roll(s, 2) == 0)
		node_agent_kill(node);
	process_kill(&p);
	SC_CHECK(sc_join(&s->sc, 9 * SC_SEC));
	node_close(node);
	site_close(s);
}

static const struct dfs_range_lock kept = {.last = INT64_MAX, .exclusive = true, .kept = true};

static void co_fn
keeper(void *arg)
{
	struct actor *a = arg;
	int rc;

	while ((rc = dfs_lock_watch(a->file, a->session)) == 0)
		;
	SC_CHECK(rc == EAGAIN);
	release(a);
}

static void co_fn
recaller(void *arg)
{
	struct actor *a = arg;
	struct dfs_range_lock other;
	int rc;

	while ((rc = dfs_lock_test(a->file, a->session, &whole, &other)) == EAGAIN) {
		SC_CHECK(other.kept);
		OK(dfs_lock_recall(a->file, a->session, &whole));
	}
	OK(rc);
}

/* A kept lock costs next to nothing, outlasts failures and a rename, and comes back at once. */
static void
lock_kept(uint64_t seed)
{
	struct site *s = site_open(seed, 1);

	OK(dfs_mkdir(actor_use(s, 0)->dfs, NULL, "g", 0755, 0));
	take(&s->actors[0], kept);
	sc_spawn(&s->sc, 0, keeper, &s->actors[0]);
	storm(s);
	OK(dfs_exchange(actor_use(s, 1)->dfs, NULL, "f", NULL, "g"));
	SC_CHECK(is_locked(&s->actors[1], &whole));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	s->counted_opc = OPC_OBJ_LOCK;
	sim_run_for(s->sc.sim, 60 * SC_SEC);
	SC_CHECK(s->counted_nr <= 6 && s->actors[0].holds);
	sc_spawn(&s->sc, 1, seed % 2 == 0 ? waiter : recaller, &s->actors[1]);
	SC_CHECK(sc_join(&s->sc, 90 * SC_MS));
	site_close(s);
}

/* A read-only mount gets the kept lock of a dead node. */
static void
lock_keeper_dies(uint64_t seed)
{
	struct site *s = site_open(seed, 1);
	struct node *node = node_open(&s->sc, CLIENT_NR);
	struct actor holder = {.site = s}, reader = {.site = s};
	const struct dfs_range_lock shared = {.last = 9};
	daos_handle_t coh;
	struct process p;

	process_start(&p, node, true);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &p.poh, NULL, NULL));
	actor_mount(&holder, p.poh, &p.coh);
	take(&holder, kept);
	actor_abandon(&holder);
	node_agent_kill(node);
	process_kill(&p);
	sc_use(&s->sc, 0);
	SC_RC(daos_cont_open(s->sc.clients[0].poh, "home", DAOS_COO_RO, &coh, NULL, NULL));
	OK(dfs_mount(s->sc.clients[0].poh, coh, O_RDONLY, &reader.dfs));
	OK(dfs_lookup_rel(reader.dfs, NULL, "f", O_RDONLY, &reader.file, NULL, NULL));
	SC_RC(dc_session_get(coh, &reader.session));
	sc_spawn(&s->sc, 0, recaller, &reader);
	SC_CHECK(sc_join(&s->sc, 9 * SC_SEC));
	sc_use(&s->sc, 0);
	take(&reader, shared);
	actor_abandon(&reader);
	SC_RC(daos_cont_close(coh, NULL));
	node_close(node);
	site_close(s);
}

/* --- orphans --- */

static int
file_make_and_remove(struct actor *a)
{
	const char name[] = {(char)('0' + a->idx), '\0'};
	dfs_obj_t *file;
	char byte = 'x';
	int rc = dfs_open(a->dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file);

	if (rc != 0)
		return rc;
	a->made[a->done_nr++] = file->oid;
	rc = io_buffer(a->dfs, file, &byte, 1, 2 * DFS_SMALL_MAX, NULL, true, NULL);
	dfs_release(file);
	return rc != 0 ? rc : dfs_remove(a->dfs, NULL, name, false, NULL);
}

static void co_fn
remover(void *arg)
{
	struct actor *a = arg;

	while (!a->site->stop && a->done_nr < FILES_MAX) {
		OK(file_make_and_remove(a));
		co_sleep_ns(roll(a->site, SC_SEC));
	}
}

static void co_fn
tender(void *arg)
{
	struct actor *a = arg;

	while (dfs_orphans_tend(a->dfs))
		co_sleep_ns(SC_SEC);
}

static void
nothing_is_left(struct site *s)
{
	dfs_t *dfs = actor_use(s, 0)->dfs;
	struct measure m;
	daos_handle_t oh;
	bool empty;

	for (const struct actor *a = s->actors; a < s->actors + CLIENT_NR; a++)
		for (uint32_t i = 0; i < a->done_nr; i++) {
			OK(entry_measure(
			    dfs, &(struct dfs_entry){.mode = S_IFREG, .oid = a->made[i]}, &m));
			SC_CHECK(m.size == 0);
		}
	for (uint32_t i = 0; i < dfs->orphan_object_nr; i++) {
		OK(object_open(dfs, orphan_object(dfs, i), &oh));
		OK(dir_is_empty(oh, DAOS_TX_NONE, &empty));
		SC_CHECK(empty);
		SC_RC(daos_obj_close(oh, NULL));
	}
}

/* These clients have no agent, which would close the handles of a killed process. */
static int co_fn
handles_close(struct sc *sc, void *arg)
{
	struct sc_client *c = arg;
	POOL_PIN(pool, c->client, c->poh);
	ProtobufCBinaryData handle = {.data = pool->handle, .len = sizeof(uuid_t)};
	Mgmt__PoolEvictReq req = MGMT__POOL_EVICT_REQ__INIT;
	struct ms_cmd cmd;
	int rc;

	ms_cmd_begin(sc->admin_ms, &cmd);
	req.id = &cmd.id;
	req.pool = "tank";
	req.handles = &handle;
	req.n_handles = 1;
	rc = ms_call(sc->admin_ms, OPC_MS_POOL_EVICT, &req.base, NULL, NULL, 0);
	ms_cmd_end(&cmd);
	return rc;
}

/* After a new map nothing can be freed for a while. Then one mount frees the files of all. */
static void
orphan_storm(uint64_t seed)
{
	struct site *s = site_open(seed, 2);

	for (uint32_t i = 0; i < CLIENT_NR; i++)
		dfs_serve(s->actors[i].dfs);
	sim_run_for(s->sc.sim, roll(s, 20 * SC_SEC));
	all_spawn(s, remover);
	storm(s);
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, 120 * SC_SEC));
	for (uint32_t i = 1; i < CLIENT_NR; i++)
		sc_kill(&s->sc, i);
	for (uint32_t i = 1; i < CLIENT_NR; i++)
		SC_RC(sc_admin(&s->sc, handles_close, &s->sc.clients[i]));
	sc_spawn(&s->sc, 0, tender, &s->actors[0]);
	SC_CHECK(sc_join(&s->sc, 120 * SC_SEC));
	nothing_is_left(s);
	site_close(s);
}

/* Mounts share one sweep, and then free each of their files once. */
static void
orphan_cost(uint64_t seed)
{
	struct site *s = site_open(seed, 9);

	for (uint32_t i = 0; i < CLIENT_NR; i++)
		dfs_serve(s->actors[i].dfs);
	sim_run_for(s->sc.sim, 20 * SC_SEC);
	s->counted_opc = OPC_OBJ_LIST;
	all_spawn(s, tender);
	SC_CHECK(sc_join(&s->sc, 10 * SC_SEC));
	SC_CHECK(s->counted_nr > 0 && s->counted_nr <= 2 * s->actors[0].dfs->orphan_object_nr);
	s->counted_opc = OPC_OBJ_PUNCH;
	s->counted_nr = 0;
	all_spawn(s, remover);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	all_spawn(s, tender);
	SC_CHECK(sc_join(&s->sc, 10 * SC_SEC));
	/* The attempt to remove it as a small file, its array and its inode. */
	SC_CHECK(s->counted_nr <= 3 * CLIENT_NR * FILES_MAX);
	nothing_is_left(s);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"lock_storm", lock_storm},
						 {"lock_queue", lock_queue},
						 {"lock_holder_dies", lock_holder_dies},
						 {"lock_kept", lock_kept},
						 {"lock_keeper_dies", lock_keeper_dies},
						 {"orphan_storm", orphan_storm},
						 {"orphan_cost", orphan_cost},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}
