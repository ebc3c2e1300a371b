/*
 * Client nodes that pause, are cut off or lose their agent while they hold locks and delay writes.
 * No two of them work under one lock, no write replaces one that was acknowledged later, and every
 * node comes back by itself.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/inode/inode.h"
#include "client/dfs/names/names.h"
#include "nodes.h"
#include "proto/leases.h"
#include "proto/mgmt_defs.h"
#include "proto/object/lock_defs.h"
#include "proto/opcodes.h"
#include "store/dev/mem.h"

enum {
	ENGINE_NR = 3,
	NODE_NR = 3,
	LEASE_S = 30,
	FAULT_NR = 10,
	COUNT_MAX = 1 << 14,
	DRAFTS_MAX = 1 << 10,
};

#define OK(call)    SC_CHECK((call) == 0)
#define PATIENCE_NS (120 * SC_SEC)

struct worker {
	struct site *site;
	struct node *node;
	struct process process;
	dfs_t *dfs;
	dfs_obj_t *file;
	uint32_t turn_nr; /* that it has completed under the lock */
};

/* What the locked file holds. A turn has a number of its own. */
struct tally {
	uint32_t count, turn;
};

struct site {
	struct sc sc;
	struct worker workers[NODE_NR];
	daos_off_t offset; /* of the tally: in the directory entry, or in an array */
	bool stop;
	uint32_t turn_nr;
	uint32_t count;             /* the highest that was acknowledged */
	uint32_t writer[COUNT_MAX]; /* the turn for which a count was acknowledged */
	uint32_t draft_nr;
	enum { DRAFT_NONE, DRAFT_MADE, DRAFT_STORED, DRAFT_REPLACED } drafts[DRAFTS_MAX];
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

struct transfer {
	dfs_obj_t *file;
	struct tally *tally;
	daos_off_t offset;
	bool write;
};

static int
transfer_run(void *arg)
{
	const struct transfer *t = arg;
	daos_size_t got = sizeof(*t->tally);
	int rc = io_buffer(t->file->dfs, t->file, t->tally, sizeof(*t->tally), t->offset,
			   t->write ? NULL : &got, t->write, NULL);

	return rc == 0 && got != sizeof(*t->tally) ? ENODATA : rc;
}

static int
tally_write(uint64_t session, dfs_obj_t *file, daos_off_t offset, struct tally tally)
{
	return dc_session_run(session, transfer_run,
			      &(struct transfer){file, &tally, offset, true});
}

static int
tally_read(uint64_t session, dfs_obj_t *file, daos_off_t offset, struct tally *ret_tally)
{
	return dc_session_run(session, transfer_run, &(struct transfer){file, ret_tally, offset});
}

static void
container_create(struct site *s, daos_handle_t pool)
{
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_3G1,
			   .da_file_oclass_id = roll(s, 2) == 0 ? OC_RP_3G1 : OC_EC_2P1G1,
			   .da_props = daos_prop_alloc(1)};

	SC_CHECK(attr.da_props != NULL);
	attr.da_props->dpp_entries[0] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	OK(dfs_cont_create_with_label(pool, "home", &attr, NULL, NULL, NULL));
	daos_prop_free(attr.da_props);
}

static struct site *
site_open(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 1,
				     .node_lease_s = LEASE_S,
				     .secure = seed % 3 == 0};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 32 << 20, 64 << 20);
	s->offset = seed % 2 == 0 ? 0 : 2 * DFS_SMALL_MAX;
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct worker *w = &s->workers[i];
		struct process *p = &w->process;

		*w = (struct worker){.site = s, .node = node_open(&s->sc, 1 + i)};
		process_start(p, w->node, true);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &p->poh, NULL, NULL));
		if (i == 0)
			container_create(s, p->poh);
		SC_RC(daos_cont_open(p->poh, "home", DAOS_COO_RW, &p->coh, NULL, NULL));
		OK(dfs_mount(p->poh, p->coh, O_RDWR, &w->dfs));
		OK(dfs_open(w->dfs, NULL, "tally", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
			    &w->file));
		OK(tally_write(0, w->file, s->offset, (struct tally){0}));
	}
	return s;
}

static struct worker *
worker_use(struct site *s, uint32_t idx)
{
	process_use(&s->workers[idx].process);
	return &s->workers[idx];
}

static void
site_close(struct site *s)
{
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct worker *w = worker_use(s, i);

		OK(dfs_umount(w->dfs));
		OK(dfs_release(w->file));
		process_kill(&w->process);
		node_close(w->node);
	}
	sc_close(&s->sc);
	free(s);
}

static int
lock_set(struct worker *w, uint64_t session, bool take)
{
	static const struct dfs_range_lock whole = {.last = UINT64_MAX, .exclusive = true};

	return dfs_locks_set(w->file, &(struct dfs_locks){session, &whole, take},
			     take ? &whole : NULL, NULL);
}

/* --- a counter under a lock --- */

/* Count up a few times. Any call may fail, but what succeeds must be as if nobody else were there.
 */
static int co_fn
turn_run(struct worker *w, uint64_t session)
{
	struct site *s = w->site;
	uint32_t turn = ++s->turn_nr, least = s->count;
	struct tally mine, now;
	int rc = tally_read(session, w->file, s->offset, &mine);

	if (rc != 0)
		return rc;
	SC_CHECK(mine.count >= least && mine.count < COUNT_MAX);
	SC_CHECK(s->writer[mine.count] == 0 || s->writer[mine.count] == mine.turn);
	for (uint64_t left = 1 + roll(s, 12); left > 0 && rc == 0; left--) {
		mine = (struct tally){mine.count + 1, turn};
		rc = tally_write(session, w->file, s->offset, mine);
		if (rc != 0)
			break;
		SC_CHECK(mine.count < COUNT_MAX && s->writer[mine.count] == 0);
		s->writer[mine.count] = turn;
		s->count = mine.count > s->count ? mine.count : s->count;
		co_sleep_ns(roll(s, 400 * SC_MS));
		rc = tally_read(session, w->file, s->offset, &now);
		SC_CHECK(rc != 0 || (now.count == mine.count && now.turn == turn));
	}
	return rc;
}

static void co_fn
counter(void *arg)
{
	struct worker *w = arg;
	uint64_t session;

	for (; !w->site->stop; co_sleep_ns(roll(w->site, 500 * SC_MS))) {
		if (dc_session_get(w->process.coh, &session) != 0 ||
		    lock_set(w, session, true) != 0)
			continue;
		w->turn_nr += turn_run(w, session) == 0;
		while (lock_set(w, session, false) != 0 &&
		       !dc_session_ended(w->process.coh, session, true))
			co_sleep_ns(100 * SC_MS);
	}
}

/* --- files whose writes are delayed, and replaced by another node --- */

static const struct tally first_text = {.count = 1}, second_text = {.count = 2};

static void
draft_name(uint32_t nr, char name[16])
{
	snprintf(name, 16, "draft.%u", nr);
}

static int
draft_store(void *arg)
{
	struct tally text = first_text;
	dfs_obj_t *file = arg;
	d_iov_t iov;

	d_iov_set(&iov, &text, sizeof(text));
	return dfs_delay_end(file->dfs, file,
			     &(dfs_iod_t){1, &(daos_range_t){.rg_len = sizeof(text)}},
			     &(d_sg_list_t){1, 0, &iov}, &(struct stat){0}, 0);
}

/* It keeps the writes for up to 10 s, and so others may take the file from it. */
static void co_fn
draft_write(struct worker *w, uint64_t session)
{
	struct dfs_new what = {.mode = S_IFREG | 0644, .delayer = session};
	struct site *s = w->site;
	uint32_t nr = s->draft_nr++;
	dfs_obj_t *file;
	struct stat st;
	char name[16];

	SC_CHECK(nr < DRAFTS_MAX);
	draft_name(nr, name);
	if (dfs_create_as(w->dfs, NULL, name, &what, &file, &st) != 0)
		return;
	s->drafts[nr] = DRAFT_MADE;
	for (uint64_t left = roll(s, 20); left > 0; left--) {
		(void)dfs_obj_renew(file);
		co_sleep_ns(500 * SC_MS);
	}
	if (dc_session_run(session, draft_store, file) == 0 && s->drafts[nr] == DRAFT_MADE)
		s->drafts[nr] = DRAFT_STORED;
	OK(dfs_release(file));
}

static void co_fn
draft_replace(struct worker *w, uint32_t nr)
{
	struct site *s = w->site;
	dfs_obj_t *file;
	char name[16];

	draft_name(nr, name);
	if (s->drafts[nr] != DRAFT_MADE ||
	    dfs_lookup_rel(w->dfs, NULL, name, O_RDWR, &file, NULL, NULL) != 0)
		return;
	if (tally_write(0, file, 0, second_text) == 0)
		s->drafts[nr] = DRAFT_REPLACED;
	else if (s->drafts[nr] != DRAFT_REPLACED)
		s->drafts[nr] = DRAFT_NONE; /* it may have either text */
	OK(dfs_release(file));
}

static void co_fn
drafter(void *arg)
{
	struct worker *w = arg;
	struct site *s = w->site;
	uint64_t session;

	for (; !s->stop; co_sleep_ns(roll(s, SC_SEC))) {
		if (dc_session_get(w->process.coh, &session) == 0)
			draft_write(w, session);
		for (uint32_t back = 1; back <= NODE_NR && back <= s->draft_nr; back++)
			if (roll(s, 2) == 0)
				draft_replace(w, s->draft_nr - back);
	}
}

static void
drafts_check(struct site *s)
{
	struct worker *w = worker_use(s, 0);

	for (uint32_t nr = 0; nr < s->draft_nr; nr++) {
		struct tally text;
		dfs_obj_t *file;
		char name[16];

		if (s->drafts[nr] < DRAFT_STORED)
			continue;
		draft_name(nr, name);
		OK(dfs_lookup_rel(w->dfs, NULL, name, O_RDONLY, &file, NULL, NULL));
		OK(tally_read(0, file, 0, &text));
		SC_CHECK(text.count ==
			 (s->drafts[nr] == DRAFT_STORED ? first_text.count : second_text.count));
		OK(dfs_release(file));
	}
}

/* --- faults --- */

enum absence { PAUSED, CUT_OFF, NO_AGENT, LATE, ABSENCE_NR };

static void
absence_set(struct worker *w, enum absence how, bool away)
{
	struct sim_link link = sim_link_default;

	if (how == PAUSED) {
		process_pause(&w->process, away);
		sim_freeze(w->node->xs, away);
	} else if (how == CUT_OFF) {
		node_cut(w->node, away);
	} else if (how == NO_AGENT) {
		(away ? node_agent_kill : node_agent_start)(w->node);
	} else {
		link.reorder = away ? 0.8 : link.reorder;
		link.reorder_ns = away ? 25 * SC_SEC : link.reorder_ns;
		for (uint32_t i = 0; i < ENGINE_NR; i++)
			SC_RC(sim_net_set_link(w->site->sc.sn, w->node->id, i, &link));
	}
}

static void
engine_restart(struct site *s, uint32_t idx, uint64_t down_ns)
{
	sc_crash(&s->sc, idx);
	sim_run_for(s->sc.sim, down_ns);
	sc_start(&s->sc, idx);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
}

static void
fault(struct site *s)
{
	struct worker *w = &s->workers[roll(s, NODE_NR)];
	enum absence how = roll(s, ABSENCE_NR);

	absence_set(w, how, true);
	sim_run_for(s->sc.sim, roll(s, (roll(s, 5) == 0 ? 2 * LEASE_S : 15) * SC_SEC));
	if (roll(s, 4) == 0)
		engine_restart(s, roll(s, ENGINE_NR), roll(s, 10 * SC_SEC));
	absence_set(w, how, false);
	sim_run_for(s->sc.sim, roll(s, 5 * SC_SEC));
}

static bool
all_had_turns(void *arg)
{
	const struct site *s = arg;

	for (uint32_t i = 0; i < NODE_NR; i++)
		if (s->workers[i].turn_nr == 0)
			return false;
	return true;
}

static void
random_faults(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct tally last;

	for (uint32_t i = 0; i < NODE_NR; i++) {
		process_spawn(&s->workers[i].process, counter, &s->workers[i]);
		process_spawn(&s->workers[i].process, drafter, &s->workers[i]);
	}
	sim_run_for(s->sc.sim, roll(s, 5 * SC_SEC));
	for (uint32_t i = 0; i < FAULT_NR; i++)
		fault(s);
	for (uint32_t i = 0; i < NODE_NR; i++)
		s->workers[i].turn_nr = 0;
	OK(sim_run_until(s->sc.sim, all_had_turns, s, sim_now_ns(s->sc.sim) + 3 * PATIENCE_NS));
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, PATIENCE_NS));
	OK(tally_read(0, worker_use(s, 0)->file, s->offset, &last));
	SC_CHECK(last.count >= s->count);
	drafts_check(s);
	site_close(s);
}

/* --- single moments --- */

static uint64_t
lock_wait(struct worker *w)
{
	uint64_t began_ns = sim_now_ns(w->site->sc.sim), session;

	while (dc_session_get(w->process.coh, &session) != 0 || lock_set(w, session, true) != 0) {
		SC_CHECK(sim_now_ns(w->site->sc.sim) - began_ns < 10 * SC_SEC);
		sim_run_for(w->site->sc.sim, 100 * SC_MS);
	}
	return session;
}

/* The fence holds at once, and after every engine and so the leader has restarted. */
static void
fence_lasts(uint64_t seed)
{
	struct site *s = site_open(seed);
	uint64_t lost = lock_wait(worker_use(s, 0)), session;
	struct tally now;

	OK(tally_write(lost, s->workers[0].file, s->offset, first_text));
	node_agent_kill(s->workers[0].node);
	session = lock_wait(worker_use(s, 1));
	OK(tally_write(session, s->workers[1].file, s->offset, second_text));
	for (uint32_t i = 0; seed % 4 < 2 && i < ENGINE_NR; i++)
		engine_restart(s, i, SC_SEC);
	SC_CHECK(tally_write(lost, worker_use(s, 0)->file, s->offset, first_text) == EIO);
	OK(tally_read(session, worker_use(s, 1)->file, s->offset, &now));
	SC_CHECK(now.count == second_text.count);
	OK(lock_set(&s->workers[1], session, false));

	SC_CHECK(dc_session_get(worker_use(s, 0)->process.coh, &session) == -DER_AGAIN);
	node_agent_start(s->workers[0].node);
	SC_CHECK(lock_wait(worker_use(s, 0)) != lost);
	site_close(s);
}

enum { BULK_BYTES = 64 << 10 };

static int
bulk_write(void *file)
{
	static char bytes[BULK_BYTES];

	return io_buffer(((dfs_obj_t *)file)->dfs, file, bytes, sizeof(bytes), 2 * DFS_SMALL_MAX,
			 NULL, true, NULL);
}

static void co_fn
bulk_writer(void *arg)
{
	struct worker *w = arg;
	uint64_t session;

	SC_RC(dc_session_get(w->process.coh, &session));
	(void)dc_session_run(session, bulk_write, w->file);
}

static void co_fn
lock_taker(void *arg)
{
	struct worker *w = arg;
	uint64_t session;

	while (dc_session_get(w->process.coh, &session) != 0 || lock_set(w, session, true) != 0)
		co_sleep_ns(100 * SC_MS);
	w->turn_nr++;
}

/* An update of a silent node hangs on a drive for good. The fence waits for it only until the pool
 * has given up on that target. Each engine has the drive in turn, because only the leader of the
 * update knows its session. */
static void
drive_hangs(uint64_t seed)
{
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		struct site *s = site_open(seed);
		struct worker *silent = worker_use(s, 0), *next = &s->workers[1];

		OK(bulk_write(silent->file));
		(void)lock_wait(silent);
		mem_disk_slow(s->sc.nodes[node].disk, ".data", 3600 * SC_SEC);
		process_spawn(&silent->process, bulk_writer, silent);
		sim_run_for(s->sc.sim, SC_SEC);
		node_agent_kill(silent->node);
		process_spawn(&next->process, lock_taker, next);
		sim_run_for(s->sc.sim, 30 * SC_SEC);
		SC_CHECK(next->turn_nr == 1);
		mem_disk_slow(s->sc.nodes[node].disk, NULL, 0);
		node_agent_start(silent->node);
		SC_CHECK(sc_join(&s->sc, PATIENCE_NS));
		site_close(s);
	}
}

/* The service counts a node's silence in ticks, but only from its last renewal. The rounds place
 * that renewal at different moments of a tick. */
static void
whole_silence(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct sim *sim = s->sc.sim;

	for (uint32_t round = 0; round < 4; round++) {
		struct node *node = s->workers[round % 2].node;
		uint64_t heard_ns, silent_ns;
		uint32_t round_nr;

		(void)lock_wait(worker_use(s, round % 2));
		node_agent_kill(node);
		sim_run_for(sim, roll(s, SC_SEC));
		round_nr = node->round_nr;
		heard_ns = sim_now_ns(sim);
		node_agent_start(node);
		while (node->round_nr == round_nr)
			sim_run_for(sim, SC_MS);
		node_agent_kill(node);
		(void)lock_wait(worker_use(s, 1 - round % 2));
		silent_ns = sim_now_ns(sim) - heard_ns;
		SC_CHECK(silent_ns >= SESSION_SILENT_MS * SC_MS &&
			 silent_ns < (SESSION_SILENT_MS + 1000) * SC_MS);
		node_agent_start(node);
	}
	site_close(s);
}

/* A silent node keeps its lock while nobody wants it, but gets no further one. */
static void
unwanted(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = worker_use(s, 0);
	uint64_t session = lock_wait(w), other;

	node_agent_kill(w->node);
	sim_run_for(s->sc.sim, LEASE_S / 2 * SC_SEC);
	OK(tally_write(session, w->file, s->offset, first_text));
	SC_CHECK(dc_session_get(w->process.coh, &other) == -DER_AGAIN);
	node_agent_start(w->node);
	SC_CHECK(lock_wait(w) == session);
	site_close(s);
}

static int co_fn
evict_all(struct sc *sc, void *arg)
{
	Mgmt__PoolEvictReq req = MGMT__POOL_EVICT_REQ__INIT;
	struct ms_cmd cmd;
	int rc;

	ms_cmd_begin(sc->admin_ms, &cmd);
	req.id = &cmd.id;
	req.pool = "tank";
	rc = ms_call(sc->admin_ms, OPC_MS_POOL_EVICT, &req.base, NULL, NULL, 0);
	ms_cmd_end(&cmd);
	return rc;
}

/* An eviction also reaches the handles that an expired lease has closed before. */
static void
evicted_while_away(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = worker_use(s, 0);

	node_cut(w->node, true);
	sim_run_for(s->sc.sim, 2 * LEASE_S * SC_SEC);
	SC_RC(sc_admin(&s->sc, evict_all, NULL));
	node_cut(w->node, false);
	sim_run_for(s->sc.sim, 15 * SC_SEC);
	SC_CHECK(tally_write(0, w->file, s->offset, first_text) != 0);
	SC_CHECK(dc_cont_evicted(w->process.coh));
	site_close(s);
}

static void co_fn
session_ask(void *arg)
{
	struct worker *w = arg;
	uint64_t session;

	SC_RC(dc_session_get(w->process.coh, &session));
	w->turn_nr++;
}

/* A renewal that has waited long for the service does not mean that the agent is silent. */
static void
late_answer(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = worker_use(s, 0);
	uint64_t session;

	SC_RC(dc_session_get(w->process.coh, &session));
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(&s->sc, i);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	process_spawn(&w->process, session_ask, w);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(&s->sc, i);
	sim_run_for(s->sc.sim, 20 * SC_SEC);
	SC_CHECK(w->turn_nr == 1);
	site_close(s);
}

/* Take shared locks on the first nr bytes, one for each. */
static int
bytes_share(struct worker *w, uint64_t session, uint32_t nr, uint64_t fenced)
{
	struct dfs_range_lock *v = calloc(nr, sizeof(*v));
	int rc;

	SC_CHECK(v != NULL);
	for (uint32_t i = 0; i < nr; i++)
		v[i] = (struct dfs_range_lock){.first = i, .last = i};
	rc = dfs_locks_set(w->file, &(struct dfs_locks){session, v, nr, .fenced = fenced}, v, NULL);
	free(v);
	return rc;
}

static size_t
stored_lock_nr(struct worker *w)
{
	struct entry_more more = {
	    .value_nr = 1,
	    .values = {{.akey = LOCKS_AKEY, .len = LOCKS_MAX * sizeof(struct lock_record)}},
	    .fresh = true};
	struct dfs_entry e;

	more.values[0].buf = malloc(more.values[0].len);
	OK(inode_read(w->dfs, w->file->inode, DAOS_TX_NONE, &more, &e, NULL));
	free(more.values[0].buf);
	return more.values[0].len / sizeof(struct lock_record);
}

/* Shared locks of ended sessions conflict with no further one, and must not fill the file. */
static void
ended_readers(uint64_t seed)
{
	struct site *s = site_open(seed);
	uint64_t sessions[NODE_NR];
	struct worker *w;

	for (uint32_t i = 0; i < NODE_NR; i++) {
		w = worker_use(s, i);
		SC_RC(dc_session_get(w->process.coh, &sessions[i]));
		SC_CHECK(bytes_share(w, sessions[i], LOCKS_MAX / 2, 0) == (i < 2 ? 0 : ENOLCK));
	}
	dc_session_abandon(worker_use(s, 0)->process.coh, sessions[0]);
	w = worker_use(s, 2);
	OK(bytes_share(w, sessions[2], 10, 0));
	SC_CHECK(stored_lock_nr(w) == LOCKS_MAX / 2 + 10);
	SC_RC(dc_session_fence(w->process.coh, sessions[1], true));
	OK(bytes_share(w, sessions[2], 10, sessions[1])); /* as a successor does */
	SC_CHECK(stored_lock_nr(w) == 10);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"fence_lasts", fence_lasts},
						 {"drive_hangs", drive_hangs},
						 {"unwanted", unwanted},
						 {"late_answer", late_answer},
						 {"ended_readers", ended_readers},
						 {"evicted_while_away", evicted_while_away},
						 {"whole_silence", whole_silence},
						 {"random_faults", random_faults},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}
