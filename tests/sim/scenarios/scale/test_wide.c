/*
 * Summaries, spread requests and appends (server/object/wide) under faults. Programs on several
 * clients work on one array while an engine crashes, is excluded or drained, and messages are late,
 * lost or doubled. The scenes differ in the array's class.
 *
 * In a growing round they append, write, grow and ask for the size:
 *	- no size and no offset of an append is below what was acknowledged before the call
 *	- a read at the end finds no zeros while there are only appends
 *	- afterwards every cell is right, so no append or growing has overwritten anything
 * In a mixed round they also truncate and punch, and a client may die:
 *	- afterwards the size is the one found by reading every chunk
 *	- a truncation on its own leaves exactly the cells below the new size
 *	- a punch leaves nothing on any target, not even the summary
 * While the array is destroyed, its home group goes last.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/for_dfs.h"
#include "cluster.h"
#include "proto/mgmt_defs.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum {
	ENGINE_NR = 4,
	CLIENT_NR = 3,
	ACTOR_NR = 2 * CLIENT_NR,
	SCM_BYTES = 16 << 20, /* per target */
	CHUNK_CELLS = 64,
	CELLS_MAX = 1024 * CHUNK_CELLS,
	LEN_MAX = 3 * CHUNK_CELLS,
	ROUND_NR = 6,
	CALL_NR = 6,     /* of an actor in a round */
	WRITTEN = 0xff,  /* what a plain write stores; an append stores less, but not 0 */
	UNTOUCHED = 0xfe /* stays in a buffer where there is a hole */
};

struct world;

struct actor {
	struct world *w;
	uint32_t client;
	daos_handle_t oh;
};

struct world {
	struct sc sc;
	daos_obj_id_t oid;
	bool redundant;
	bool mixed;        /* the kind of this round */
	uint32_t write_in; /* one in so many calls of this round is a plain write; 0: none */
	struct actor actors[ACTOR_NR];
	uint64_t acked;                   /* the highest acknowledged end */
	uint64_t highest, appended_cells; /* their sum bounds the size */
	uint8_t cells[CELLS_MAX];         /* what a growing round has to leave; a hole is 0 */
	bool appended[CELLS_MAX];
};

static uint64_t
roll(struct world *w, uint64_t below)
{
	return sim_rand_below(w->sc.sim, below);
}

static void
at_least(const struct world *w, const char *what, uint64_t value, uint64_t acked)
{
	char text[120];

	if (w->mixed || value >= acked)
		return;
	snprintf(text, sizeof(text), "%s is %" PRIu64 " after %" PRIu64 " was acknowledged", what,
		 value, acked);
	sc_fail(__FILE__, __LINE__, text);
}

/* --- the calls --- */

/* Mostly in the last chunk or the next, where it meets the appends. */
static uint64_t
far_cell(struct world *w)
{
	uint64_t chunks = roll(w, 4) == 0 ? daos_obj_id2grp_nr(w->oid) / 2 : 1;

	return w->acked + roll(w, chunks * CHUNK_CELLS);
}

static int co_fn
append(struct actor *a)
{
	struct world *w = a->w;
	uint64_t acked = w->acked, len = 1 + roll(w, roll(w, 4) == 0 ? LEN_MAX : 12), off;
	uint8_t buf[LEN_MAX];
	d_iov_t iov;
	int rc;

	memset(buf, 1 + (int)roll(w, UNTOUCHED - 1), len);
	d_iov_set(&iov, buf, len);
	w->appended_cells += len;
	rc = dc_array_append(a->oh, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL, NULL, &off);
	if (rc != 0)
		return rc;
	at_least(w, "the offset of an append", off, acked);
	SC_CHECK(off + len <= CELLS_MAX);
	w->acked = MAX(w->acked, off + len);
	for (uint64_t i = off; !w->mixed && i < off + len; i++) {
		SC_CHECK(!w->appended[i]);
		w->appended[i] = true;
		/* A write to the same cell came later, or the append would have gone behind it. */
		if (w->cells[i] != WRITTEN)
			w->cells[i] = buf[0];
	}
	return 0;
}

static int co_fn
write_at(struct actor *a, uint64_t cell, uint64_t len)
{
	static uint8_t buf[CELLS_MAX];
	struct world *w = a->w;
	daos_range_t range = {.rg_idx = cell, .rg_len = len};
	d_iov_t iov;
	int rc;

	SC_CHECK(cell + len <= CELLS_MAX);
	memset(buf, WRITTEN, len);
	d_iov_set(&iov, buf, len);
	w->highest = MAX(w->highest, cell + len);
	rc = daos_array_write(a->oh, DAOS_TX_NONE,
			      &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range},
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL);
	if (rc == 0) {
		memset(w->cells + cell, WRITTEN, len);
		w->acked = MAX(w->acked, cell + len);
	}
	return rc;
}

static int co_fn
grow(struct actor *a)
{
	struct world *w = a->w;
	uint64_t size = 1 + (roll(w, 2) == 0 ? far_cell(w) : roll(w, w->acked + 1));
	int rc;

	w->highest = MAX(w->highest, size);
	rc = dc_array_grow(a->oh, size);
	if (rc == 0)
		w->acked = MAX(w->acked, size);
	return rc;
}

/* The first way may stop at the summary's limit, and the second asks all used groups. */
static int co_fn
measure(struct actor *a)
{
	uint64_t acked = a->w->acked;
	daos_array_stbuf_t st;
	int rc = roll(a->w, 2) == 0 ? daos_array_get_size(a->oh, DAOS_TX_NONE, &st.st_size, NULL)
				    : daos_array_stat(a->oh, DAOS_TX_NONE, &st, NULL);

	if (rc == 0)
		at_least(a->w, "the size", st.st_size, acked);
	return rc;
}

/* Read at the end, as a follower of a log does. */
static int co_fn
follow(struct actor *a)
{
	struct world *w = a->w;
	uint8_t buf[LEN_MAX];
	daos_range_t range = {.rg_idx = w->acked, .rg_len = sizeof(buf)};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
	d_iov_t iov;
	int rc;

	d_iov_set(&iov, buf, sizeof(buf));
	rc = daos_array_read(a->oh, DAOS_TX_NONE, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov},
			     NULL);
	if (rc == 0 && !w->mixed && w->write_in == 0)
		SC_CHECK(memchr(buf, 0, iod.arr_nr_read) == NULL);
	return rc;
}

static int co_fn
call(struct actor *a)
{
	struct world *w = a->w;

	if (w->mixed && roll(w, 4) == 0)
		return roll(w, 2) == 0 ? daos_array_destroy(a->oh, DAOS_TX_NONE, NULL)
				       : daos_array_set_size(a->oh, DAOS_TX_NONE,
							     roll(w, w->highest + 1), NULL);
	if (w->write_in != 0 && roll(w, w->write_in) == 0)
		return roll(w, 4) == 0 ? grow(a) : write_at(a, far_cell(w), 1 + roll(w, 12));
	return roll(w, 2) == 0 ? append(a) : roll(w, w->write_in + 2) < 2 ? follow(a) : measure(a);
}

static void co_fn
actor_run(void *arg)
{
	struct actor *a = arg;

	for (uint32_t i = 0; i < CALL_NR; i++) {
		int rc = call(a);

		if (a->w->sc.clients[a->client].dead)
			return;
		SC_RC(rc);
	}
}

/* --- faults --- */

static void
links_spoil(struct world *w)
{
	struct sim_link link = sim_link_default;

	link.delay_max_ns = link.delay_min_ns + roll(w, 3) * SC_MS / 2;
	link.loss = roll(w, 4) == 0 ? 0.005 : 0;
	link.dup = 0.01;
	link.reorder = 0.1;
	link.reorder_ns = roll(w, 20) * SC_MS;
	SC_RC(sim_net_set_link(w->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link));
}

static void
programs_end(struct world *w)
{
	SC_CHECK(sc_join(&w->sc, 600 * SC_SEC));
	SC_RC(sim_net_set_link(w->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &sim_link_default));
}

static void
targets_change(struct world *w, uint32_t op, uint32_t node)
{
	SC_RC(sc_targets(&w->sc, "tank", op, 1u << node, false, 60 * SC_SEC));
}

static bool
is_to_client(const struct sim_net_msg *msg, void *arg)
{
	return msg->from_node == *(uint32_t *)arg && msg->to_node >= SC_CLIENT_NODE;
}

/* Its last replies may be lost, so that the clients repeat what it has executed. */
static void
engine_crashes(struct world *w, uint32_t node)
{
	sim_net_lose_if(w->sc.sn, is_to_client, &node);
	sim_run_for(w->sc.sim, roll(w, 2) * 10 * SC_MS);
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	sc_crash(&w->sc, node);
	/* With redundancy, the others may finish the round without it. */
	(void)sc_join(&w->sc, roll(w, 3) == 0 ? 15 * SC_SEC : roll(w, SC_SEC));
	sc_start(&w->sc, node);
}

/* Returns the engine that has left the pool, or ENGINE_NR. */
static uint32_t
harm(struct world *w, uint32_t round)
{
	uint32_t node = roll(w, ENGINE_NR);

	sim_run_for(w->sc.sim, roll(w, 30 * SC_MS));
	if (round == ROUND_NR - 1 && roll(w, 2) == 0)
		sc_kill(&w->sc, CLIENT_NR - 1);
	if (round == 2) {
		targets_change(w, w->redundant && roll(w, 2) == 0 ? TARGETS_EXCLUDE : TARGETS_DRAIN,
			       node);
		return node;
	}
	if (roll(w, 3) == 0)
		engine_crashes(w, node);
	return ENGINE_NR;
}

/* --- checks at rest --- */

/* Read every chunk that can exist, without asking which are used. Returns the size. */
static uint64_t
chunks_read(struct world *w, uint8_t *cells)
{
	uint64_t bound = w->highest + w->appended_cells, size = 0;
	daos_handle_t oh;

	SC_CHECK(bound + CHUNK_CELLS <= CELLS_MAX);
	memset(cells, UNTOUCHED, CELLS_MAX);
	SC_RC(daos_obj_open(w->sc.clients[0].coh, w->oid, DAOS_OO_RO, &oh, NULL));
	for (uint64_t number = 1; number <= howmany(bound, CHUNK_CELLS); number++) {
		daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY,
				  .iod_size = 1,
				  .iod_nr = 1,
				  .iod_recxs = &(daos_recx_t){.rx_nr = CHUNK_CELLS}};
		daos_key_t dkey;
		d_iov_t iov;

		d_iov_set(&dkey, &number, sizeof(number));
		d_iov_set(&iod.iod_name, (void *)"0", 1);
		d_iov_set(&iov, cells + (number - 1) * CHUNK_CELLS, CHUNK_CELLS);
		SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod,
				     &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL, NULL));
	}
	SC_RC(daos_obj_close(oh, NULL));
	for (uint64_t i = 0; i < CELLS_MAX; i++) {
		if (cells[i] == UNTOUCHED)
			cells[i] = 0;
		else
			size = i + 1;
	}
	return size;
}

/* What is found is the next round's beginning. */
static void
contents_check(struct world *w)
{
	static uint8_t cells[CELLS_MAX];
	daos_array_stbuf_t st;
	daos_size_t size, told;

	sc_use(&w->sc, 0);
	size = chunks_read(w, cells);
	SC_RC(daos_array_get_size(w->actors[0].oh, DAOS_TX_NONE, &told, NULL));
	SC_RC(daos_array_stat(w->actors[0].oh, DAOS_TX_NONE, &st, NULL));
	SC_CHECK(told == size && st.st_size == size);
	SC_CHECK(w->mixed || (size == w->acked && memcmp(cells, w->cells, size) == 0));
	memcpy(w->cells, cells, CELLS_MAX);
	memset(w->appended, 0, sizeof(w->appended));
	w->acked = w->highest = size;
	w->appended_cells = 0;
}

static int
object_count(const struct vos_entry *entry, void *arg)
{
	++*(uint32_t *)arg;
	return 0;
}

static int co_fn
cont_count(struct hnode *n, void *arg)
{
	struct vos_cont *vos = container_of(n, struct cont_shard, node)->vos;
	const struct vos_list list = {.kind = VOS_LIST_OBJ, .epoch = UINT64_MAX};

	/* An undecided change counts too. */
	if (vos != NULL && vos_list(vos, &list, &(struct vos_anchor){0}, object_count, arg) != 0)
		++*(uint32_t *)arg;
	return 0;
}

static int co_fn
target_count(void *arg)
{
	struct target *target = arg;
	uint32_t nr = 0;

	htable_walk(&target->conts.conts, cont_count, &nr);
	return (int)nr;
}

static uint32_t
shards_stored(struct world *w)
{
	uint32_t nr = 0;

	for (uint32_t e = 0; e < ENGINE_NR; e++) {
		struct target *targets = w->sc.nodes[e].engine->targets;

		for (uint32_t t = 0; t < w->sc.conf.target_nr; t++)
			nr += xs_call(targets[t].xs, target_count, &targets[t]);
	}
	return nr;
}

/* The other handles keep their proofs, and go on writing in the next round. */
static void
punch_check(struct world *w)
{
	sc_use(&w->sc, 0);
	SC_CHECK(w->acked == 0 || shards_stored(w) > 0);
	SC_RC(daos_array_destroy(w->actors[0].oh, DAOS_TX_NONE, NULL));
	/* Members hear of the commit later, and copies that a rebuild has moved go later too. */
	for (uint32_t i = 0; i < 1200 && shards_stored(w) > 0; i++)
		sim_run_for(w->sc.sim, 100 * SC_MS);
	SC_CHECK(shards_stored(w) == 0);
	memset(w->cells, 0, CELLS_MAX);
	w->acked = w->highest = 0;
}

static void co_fn
truncate_run(void *arg)
{
	struct actor *a = arg;

	SC_RC(daos_array_set_size(a->oh, DAOS_TX_NONE, a->w->acked, NULL));
}

static void
settle(struct world *w)
{
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 300 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&w->sc, "tank", 300 * SC_SEC));
}

static void
truncate_check(struct world *w)
{
	w->mixed = false;
	w->acked = roll(w, w->acked / 2 + 1);
	links_spoil(w);
	sc_spawn(&w->sc, 0, truncate_run, &w->actors[0]);
	sim_run_for(w->sc.sim, roll(w, 10 * SC_MS));
	if (roll(w, 2) == 0)
		engine_crashes(w, roll(w, ENGINE_NR));
	programs_end(w);
	settle(w);
	contents_check(w);
}

/* --- a punch by the client; test_interrupted.c has a truncation by the servers --- */

struct punches {
	uint32_t nr;
	uint32_t home_node; /* it gets the first one, which finds the summary */
	bool only_home;     /* those to other engines are lost */
};

static bool
punch_meets(const struct sim_net_msg *msg, void *arg)
{
	struct punches *p = arg;

	if (!sc_msg_has(msg, OPC_OBJ_PUNCH, 0))
		return false;
	if (p->nr++ == 0)
		p->home_node = msg->to_node;
	return p->only_home && msg->to_node != p->home_node;
}

static bool
removal_has_begun(void *arg)
{
	return ((const struct punches *)arg)->nr > 1;
}

static void co_fn
empty_run(void *arg)
{
	struct actor *a = arg;

	SC_RC(daos_array_destroy(a->oh, DAOS_TX_NONE, NULL));
}

static void
emptying_begin(struct world *w, struct punches *p)
{
	struct actor *a = &w->actors[CLIENT_NR - 1];

	sc_use(&w->sc, a->client);
	SC_RC(write_at(a, 0, daos_obj_id2grp_nr(w->oid) * CHUNK_CELLS));
	sim_net_lose_if(w->sc.sn, punch_meets, p);
	sc_spawn(&w->sc, a->client, empty_run, a);
	SC_RC(sim_run_until(w->sc.sim, removal_has_begun, p, sim_now_ns(w->sc.sim) + 10 * SC_SEC));
}

static void
emptying_end(struct world *w)
{
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	programs_end(w);
	sim_run_for(w->sc.sim, 5 * SC_SEC);
	sc_use(&w->sc, 0);
	SC_CHECK(chunks_read(w, w->cells) == 0);
}

static void
emptyings_run(struct world *w)
{
	struct punches stalled = {.only_home = true};

	/* A write to the home group needs no proof, so it could otherwise outlast a later write. */
	emptying_begin(w, &stalled);
	sim_run_for(w->sc.sim, 4 * SC_SEC);
	sc_use(&w->sc, 0);
	SC_CHECK(chunks_read(w, w->cells) > 0 && w->cells[0] == WRITTEN);
	emptying_end(w);
}

/* --- a run --- */

static void
round_run(struct world *w, uint32_t round)
{
	const bool last = round == ROUND_NR - 1;
	uint32_t gone;

	w->mixed = last || roll(w, 3) == 0;
	w->write_in = roll(w, 4) * 2;
	sc_use(&w->sc, 0);
	if (w->acked == 0 && roll(w, 3) > 0)
		SC_RC(write_at(&w->actors[0], 0, daos_obj_id2grp_nr(w->oid) * CHUNK_CELLS));
	links_spoil(w);
	for (uint32_t i = 0; i < ACTOR_NR; i++)
		sc_spawn(&w->sc, w->actors[i].client, actor_run, &w->actors[i]);
	gone = harm(w, round);
	programs_end(w);
	if (w->sc.clients[CLIENT_NR - 1].dead)
		sim_run_for(w->sc.sim, 5 * SC_SEC); /* its last requests */
	if (gone != ENGINE_NR) {
		SC_CHECK(sc_wait_rebuilt(&w->sc, "tank", 300 * SC_SEC));
		contents_check(w);
		targets_change(w, TARGETS_REINTEGRATE, gone);
		return; /* the next round runs during this rebuild */
	}
	settle(w);
	contents_check(w);
	if (round == 1)
		truncate_check(w);
	if (last || roll(w, 3) == 0)
		punch_check(w);
}

static void
rounds_run(struct world *w)
{
	for (uint32_t round = 0; round < ROUND_NR; round++)
		round_run(w, round);
}

/* Every third seed has more than 12 groups, which are asked through the engines. */
static void
run(uint64_t seed, daos_oclass_id_t class, uint32_t group_size, void (*work)(struct world *w))
{
	struct world *w = calloc(1, sizeof(*w));
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr =
					 seed % 3 == 1 ? 3 * group_size + 1 : group_size + 1,
				     .client_nr = CLIENT_NR,
				     .skew_ns = 100 * SC_MS,
				     .features_held_back = seed % 4 == 0 ? FEAT_LEVEL_11 : 0};

	SC_CHECK(w != NULL);
	sc_open_tank(&w->sc, &conf, SCM_BYTES, 0);
	sc_connect(&w->sc, "tank", "home", NULL);
	w->redundant = group_size > 1;
	w->oid.lo = seed;
	SC_RC(daos_obj_generate_oid(w->sc.clients[CLIENT_NR - 1].coh, &w->oid, DAOS_OT_ARRAY_BYTE,
				    class, 0, 0));
	for (uint32_t i = 0; i < ACTOR_NR; i++) {
		struct actor *a = &w->actors[i];

		*a = (struct actor){.w = w, .client = i % CLIENT_NR};
		sc_use(&w->sc, a->client);
		SC_RC(daos_array_open_with_attr(w->sc.clients[a->client].coh, w->oid, DAOS_TX_NONE,
						DAOS_OO_RW, 1, CHUNK_CELLS, &a->oh, NULL));
	}
	work(w);
	for (uint32_t i = 0; i < ACTOR_NR; i++) {
		sc_use(&w->sc, w->actors[i].client);
		SC_RC(daos_array_close(w->actors[i].oh, NULL));
	}
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
}

static void
plain(uint64_t seed)
{
	run(seed, OC_SX, 1, rounds_run);
}

static void
replicated(uint64_t seed)
{
	run(seed, OC_RP_2GX, 2, rounds_run);
}

static void
coded(uint64_t seed)
{
	run(seed, OC_EC_2P1GX, 3, rounds_run);
}

static void
emptied(uint64_t seed)
{
	run(seed, OC_SX, 1, emptyings_run);
	run(seed, OC_RP_2GX, 2, emptyings_run);
	run(seed, OC_EC_2P1GX, 3, emptyings_run);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"plain", plain},
						 {"replicated", replicated},
						 {"coded", coded},
						 {"emptied", emptied},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
