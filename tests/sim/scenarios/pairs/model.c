/* The objects of a run, what was written to them, and what must be left of that. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/code_probe.h"
#include "cluster/map/ec_layout.h"
#include "cluster/map/map.h"
#include "net/rpc/wire.h"
#include "pairs.h"
#include "proto/object/ec_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "server/rebuild/catch.h"

enum { SMALL_BYTES = 16, LARGE_BYTES = 3 * CELL_BYTES, STRIPE = SLOT_NR, WRONG = -1 };

static const uint32_t slot_bytes[] = {CELL_BYTES, CELL_BYTES, SMALL_BYTES, LARGE_BYTES};

/* --- layouts --- */

static const struct pool_map *
newest_map(struct run *r)
{
	const struct pool_shard *newest = NULL;
	uuid_t uuid;

	SC_CHECK(uuid_parse(r->pool, uuid) == 0);
	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		struct engine *e = r->sc.nodes[n].engine;
		const struct pool_shard *shard =
		    e != NULL ? pool_shard_find(&e->targets[0].pools, uuid) : NULL;

		if (shard != NULL && (newest == NULL || shard->map_ver > newest->map_ver))
			newest = shard;
	}
	SC_CHECK(newest != NULL && newest->map != NULL);
	return newest->map;
}

/* Returns them as a mask too. */
static uint32_t
members_of(struct run *r, const struct pool_map *map, daos_obj_id_t oid, uint32_t *nodes,
	   struct oclass_shape *ret_shape)
{
	struct place_shard members[PLACE_SHARD_MAX];
	uint32_t mask = 0;
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	SC_RC(oclass_shape(map, daos_obj_id2class(oid), false, ret_shape));
	SC_RC(place_group(map, oid, ret_shape,
			  place_dkey_group(oid, ret_shape, v.dkey.iov_buf, v.dkey.iov_len),
			  members));
	for (uint32_t m = 0; m < ret_shape->group_size; m++) {
		uint32_t rank = pool_map_target_find(map, members[m].target_id).rank;

		for (nodes[m] = 0; r->sc.nodes[nodes[m]].rank != rank; nodes[m]++)
			SC_CHECK(nodes[m] + 1 < ENGINE_NR);
		mask |= 1u << nodes[m];
	}
	return mask;
}

void
model_look(struct run *r)
{
	const struct pool_map *map = newest_map(r);

	/* The pool gives up a former owner when groups stay on targets that have left. */
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
		r->former.struck &= pool_map_target(map, i).role != TGT_ROLE_PARTIAL;
	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++) {
		uint32_t nodes[ENGINE_NR] = {0};
		struct oclass_shape shape;

		o->ever |= members_of(r, map, o->oid, nodes, &shape);
		for (uint32_t m = 0; m < shape.group_size; m++)
			o->ever_at[m] |= 1u << nodes[m];
	}
}

bool
model_has_resynced(struct run *r, uint32_t node)
{
	const struct pool_map *map = newest_map(r);

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
		if (pool_map_target(map, i).rank == r->sc.nodes[node].rank)
			return r->sc.nodes[node].state == SYS_ST_JOINED &&
			       pool_map_lagging(map, i).state == TGT_ST_UPIN;
	return false;
}

/* Those that are down or have yet to resync. */
static uint32_t
far_ends_away(struct run *r)
{
	const struct pool_map *map = newest_map(r);
	uint32_t mask = 0;

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
		for (uint32_t n = 0; n < ENGINE_NR; n++)
			if (pool_map_target(map, i).rank == r->sc.nodes[n].rank &&
			    pool_map_lagging(map, i).state != TGT_ST_UPIN)
				mask |= 1u << n;
	return mask & r->far_ends;
}

void
model_note_returns(struct run *r)
{
	uint32_t down = far_ends_away(r);

	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++)
		for (struct slot *s = o->slots; s < o->slots + SLOT_NR; s++)
			s->skipped &= down;
}

void
model_rebuilt(struct run *r)
{
	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++) {
		uint32_t before = o->ever;
		struct oclass_shape shape;

		o->ever = members_of(r, newest_map(r), o->oid, o->members, &shape);
		o->heir = o->ever & ~before;
		memset(o->ever_at, 0, sizeof(o->ever_at));
	}
	model_look(r);
}

/* --- reading and writing --- */

/* No two versions have a pattern from which a wrong parity could make a third. */
static void
fill(uint32_t *words, uint32_t kind, uint32_t version)
{
	words[0] = version;
	for (uint32_t i = 1; i < slot_bytes[kind] / sizeof(*words); i++)
		words[i] = (words[i - 1] ^ words[i - 1] >> 15) * 2654435761u + kind + i;
}

static int co_fn
transfer(struct obj *o, uint32_t kind, bool write, uint32_t *words)
{
	uint32_t bytes = kind == STRIPE ? 2 * CELL_BYTES : slot_bytes[kind];
	daos_recx_t recx = {.rx_idx = kind == SLOT_CELL1 ? CELL_BYTES : 0, .rx_nr = bytes};
	struct sc_value v;

	sc_value_init(&v, words, bytes);
	d_iov_set(&v.iod.iod_name, kind == SLOT_SMALL ? "s" : kind == SLOT_LARGE ? "l" : "a", 1);
	if (kind != SLOT_SMALL && kind != SLOT_LARGE) {
		v.iod.iod_type = DAOS_IOD_ARRAY;
		v.iod.iod_size = 1;
		v.iod.iod_recxs = &recx;
	}
	return write
		   ? daos_obj_update(o->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		   : daos_obj_fetch(o->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
}

static int co_fn
write_one(struct obj *o, uint32_t kind)
{
	uint32_t words[LARGE_BYTES / sizeof(uint32_t)], version = ++o->run->version;
	uint32_t first = kind == STRIPE ? SLOT_CELL0 : kind;
	uint32_t last = kind == STRIPE ? SLOT_CELL1 : kind;
	uint32_t away = far_ends_away(o->run);
	int rc;

	for (uint32_t k = first; k <= last; k++) {
		fill(words + (k - first) * CELL_BYTES / sizeof(*words), k, version);
		o->slots[k].tried = version;
		o->slots[k].encoded_at = kind == STRIPE ? version : UINT32_MAX;
	}
	rc = transfer(o, kind, true, words);
	note(o->run, "object %u, slot %u: version %u written: %d", (uint32_t)(o - o->run->objs),
	     kind, version, rc);
	CODE_PROBE("member-goes-during-failed-write",
		   rc != 0 && (far_ends_away(o->run) & ~away) != 0);
	/* Survivors cannot tell it from one that was acknowledged. */
	for (uint32_t k = first; rc != 0 && k <= last; k++)
		o->slots[k].skipped |= away | far_ends_away(o->run);
	for (uint32_t k = first; rc == 0 && k <= last; k++) {
		o->slots[k].overwritten = o->slots[k].acked != 0;
		o->slots[k].acked = version;
		o->slots[k].acked_at = o->run->version;
		o->slots[k].skipped = far_ends_away(o->run);
	}
	return rc;
}

static void co_fn
writer(void *arg)
{
	struct obj *o = arg;
	uint32_t kind = roll(o->run, SLOT_NR + 2);

	o->busy = write_one(o, kind < SLOT_NR ? kind : STRIPE) != 0;
}

void
model_write(struct run *r, uint32_t one_in)
{
	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++) {
		if (o->busy || roll(r, one_in) != 0)
			continue;
		o->busy = true;
		sc_spawn(&r->sc, 0, writer, o);
	}
}

/* The version; 0 for an error. */
static int
read_one(struct obj *o, uint32_t kind)
{
	uint32_t words[LARGE_BYTES / sizeof(uint32_t)] = {0}, want[LARGE_BYTES / sizeof(uint32_t)];
	int rc;

	sc_use(&o->run->sc, 0);
	rc = transfer(o, kind, false, words);
	if (rc != 0) {
		note(o->run, "object %u, slot %u: %d", (uint32_t)(o - o->run->objs), kind, rc);
		SC_CHECK(rc != -DER_TIMEDOUT); /* what is lost says so */
		return 0;
	}
	/* The older data of a first write is a hole. It passes only where an error would. */
	if (o->run->accepted && !o->slots[kind].overwritten &&
	    memcmp(words, memset(want, 0, sizeof(want)), slot_bytes[kind]) == 0)
		return 0;
	fill(want, kind, words[0]);
	return words[0] != 0 && memcmp(words, want, slot_bytes[kind]) == 0 ? (int)words[0] : WRONG;
}

static void
fold_note(struct run *r, daos_obj_id_t oid)
{
	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++) {
		if (o->oid.lo != oid.lo)
			continue;
		o->folded_at = r->version;
		for (uint32_t k = SLOT_CELL0; k <= SLOT_CELL1; k++)
			o->slots[k].encoded_at = MIN(o->slots[k].encoded_at, r->version);
	}
}

/* Every EC aggregation has the data members pin their cells. */
static void
folds_watch(const struct sim_net_msg *msg, void *arg)
{
	static uint64_t needed[EC_NEEDED_MAX];
	struct wire_frame f;
	struct wire_pkt pkt;
	struct ec_msg m;
	bool known;

	if (wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return;
	while (wire_frame_next(&pkt, &f, &known) == 1)
		if (f.type == WIRE_REQUEST && f.opc_status == OPC_EC_HOLD &&
		    ec_msg_decode(f.body, f.body_len, needed, &m) == 0)
			fold_note(arg, m.oid);
}

static bool
is_lost_message(const struct sim_net_msg *msg, void *arg)
{
	struct run *r = arg;

	folds_watch(msg, r);
	if (r->late_maps && sc_msg_has(msg, OPC_ENG_MAP_PUSH, 0))
		return roll(r, 2) == 0;
	if (!r->stalls ||
	    !(sc_msg_has(msg, OPC_CATCH, CATCH_PULL) || sc_msg_has(msg, OPC_CATCH, CATCH_HEADS)))
		return false;
	if (r->pull_nr == 0)
		return true;
	r->pull_nr--;
	return false;
}

void
model_begin(struct run *r)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1,   OC_EC_2P1G1, OC_EC_2P1G1, OC_RP_2G1,
						   OC_EC_2P1G1, OC_RP_3G1,   OC_EC_2P2G1};
	static const daos_oclass_id_t spread[] = {OC_RP_2G2,   OC_EC_2P1G2, OC_EC_2P1G2, OC_RP_2G2,
						  OC_EC_2P1G1, OC_RP_3G2,   OC_EC_2P2G1};
	uint32_t both =
	    1u << r->victims[0].node | 1u << (r->former.struck ? &r->former : &r->victims[1])->node;
	daos_handle_t coh = r->sc.clients[0].coh;
	uint64_t serial = roll(r, 1000000);

	sim_net_lose_if(r->sc.sn, is_lost_message, r);
	sc_use(&r->sc, 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		struct obj *o = &r->objs[i];
		struct oclass_shape shape;

		o->run = r;
		do {
			o->oid = (daos_obj_id_t){.lo = ++serial};
			SC_RC(daos_obj_generate_oid(coh, &o->oid, DAOS_OT_MULTI_HASHED,
						    (r->spread ? spread : classes)[i % 7], 0, 0));
			o->ever = members_of(r, newest_map(r), o->oid, o->members, &shape);
		} while (i % 4 != 0 && (o->ever & both) != both);
		o->data_nr = shape.parity_nr > 0 ? shape.data_nr : 0;
		o->tolerated = shape.group_size - shape.data_nr;
		SC_RC(daos_obj_open(coh, o->oid, DAOS_OO_RW, &o->oh, NULL));
		for (uint32_t kind = SLOT_SMALL; kind <= STRIPE; kind++)
			SC_RC(write_one(o, kind));
	}
	model_look(r);
}

void
model_end(struct run *r)
{
	sc_use(&r->sc, 0);
	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++)
		SC_RC(daos_obj_close(o->oh, NULL));
}

/* --- what must be left --- */

enum demand { MAY_FAIL, MAY_BE_OLDER, NEWEST };

/* When the slot last changed. A write that has failed may have replaced the acknowledged one. */
static uint32_t
changed_at(const struct slot *s)
{
	return s->tried > s->acked ? UINT32_MAX - 1 : s->acked_at;
}

/* The victims among the members whose storage has no write from this time. */
static uint32_t
lacking_at(const struct obj *o, uint32_t at)
{
	uint32_t mask = 0;

	for (const struct victim *v = o->run->victims; v < o->run->victims + VICTIM_NR; v++)
		if (v->struck && at >= v->has_until)
			mask |= 1u << v->node;
	return mask & o->ever;
}

static bool
exceeds(const struct obj *o, uint32_t nodes)
{
	return (uint32_t)__builtin_popcount(nodes) > o->tolerated;
}

/* Does the former owner have a shard in the place of an empty member? */
static bool
has_former(const struct obj *o)
{
	return o->run->former.struck && (o->heir & lacking_at(o, 0)) != 0;
}

/* What is left of such a group has no redundancy. */
static bool
is_lost(const struct obj *o)
{
	return exceeds(o, lacking_at(o, 0)) && !has_former(o);
}

/* Does a member of a coded group have the value as it was written? */
static bool
is_stored_plain(const struct obj *o, uint32_t kind, uint32_t lacking)
{
	struct ec_layout layout = {.k = o->data_nr, .p = o->tolerated};
	struct sc_value v;
	uint32_t one;

	if (kind != SLOT_SMALL)
		return kind != SLOT_LARGE && (o->ever_at[kind] & lacking) == 0;
	sc_value_init(&v, NULL, 0);
	one = ec_single_member(o->oid, &layout, v.dkey.iov_buf, v.dkey.iov_len);
	return (o->ever_at[one] & lacking) == 0 || (o->ever_at[o->data_nr] & lacking) == 0;
}

/* Has the parity member a replica of the cell, on storage from before its EC aggregation? */
static bool
has_replica(const struct obj *o, uint32_t kind)
{
	const struct slot *s = &o->slots[kind];
	uint32_t parity = o->ever_at[o->data_nr];

	CODE_PROBE("severed-victim-aggregates",
		   (parity & o->run->severed) != 0 && s->encoded_at != UINT32_MAX);
	/* A victim with broken links leads aggregations until it is taken out. */
	if ((parity & o->run->severed) != 0 && s->encoded_at != UINT32_MAX)
		return false;

	return s->tried == s->acked && (lacking_at(o, s->acked_at) & parity) == 0 &&
	       (lacking_at(o, s->encoded_at) & parity) != 0;
}

/*
 * From when on a shard helps to compute a lost cell B. EC aggregation waits for a member that is
 * down, but not for a copy of its storage. Let it have replaced P(A, B) by P(A', B) after the copy.
 *
 *	- A copy of the parity has P(A, B), and the other data member has released A.
 *	- A copy of that data member has some cell X. Nothing that is left says whether X is A'. For
 *	  every other A' there is a B with the same parity, so the shards do not determine B.
 */
static uint32_t
stripe_changed_at(const struct obj *o, uint32_t kind)
{
	uint32_t at = changed_at(&o->slots[kind]);
	bool past = has_former(o);

	for (const struct victim *v = o->run->victims; v < o->run->victims + VICTIM_NR; v++)
		past |= v->struck && v->lost_at != 0 && v->has_until != 0;
	if (!past || o->data_nr == 0 || kind > SLOT_CELL1 || has_replica(o, kind))
		return at;
	return MAX(at, o->folded_at);
}

/* A dead drive refuses all but the small values, which go to the metadata tier. Those last until
 * the operator replaces the drive, after health has said that this deletes them. */
static uint32_t
lost_at(const struct victim *v, uint32_t kind)
{
	return kind == SLOT_SMALL ? MAX(v->lost_at, v->formatted_at) : v->lost_at;
}

/* This uses only what the test has done to the engines, and which of them the writes left out. */
static enum demand
demand_of(const struct obj *o, uint32_t kind)
{
	const struct victim *victims = o->run->victims;
	const struct slot *s = &o->slots[kind];
	uint32_t at = stripe_changed_at(o, kind);
	uint32_t skipped = s->skipped & o->ever, lost = 0;

	for (const struct victim *v = victims; v < victims + VICTIM_NR; v++)
		if (s->acked < lost_at(v, kind))
			lost |= lacking_at(o, at) & 1u << v->node;
	/* No leader sends a write to a member that is down. */
	if (lost != 0 && skipped != 0 && exceeds(o, lacking_at(o, at) | skipped))
		return o->data_nr == 0 ? (is_lost(o) ? MAY_FAIL : MAY_BE_OLDER)
		       : is_stored_plain(o, kind, lost | skipped | lacking_at(o, changed_at(s)))
			   ? NEWEST
			   : MAY_FAIL;
	if (lost == 0 || !exceeds(o, lacking_at(o, at)))
		return NEWEST;
	if (has_former(o) && at < o->run->former.has_until)
		return NEWEST;
	if (o->data_nr == 0)
		return is_lost(o) ? MAY_FAIL : MAY_BE_OLDER;
	return is_stored_plain(o, kind, lacking_at(o, changed_at(s))) ? NEWEST : MAY_FAIL;
}

static void
slot_fail(const struct obj *o, uint32_t kind, int version, const char *what)
{
	const struct slot *s = &o->slots[kind];
	char text[256];

	snprintf(text, sizeof(text),
		 "object %u (%lx.%lx, %u+%u on %u,%u,%u), slot %u: %s: read %d, acknowledged %u",
		 (uint32_t)(o - o->run->objs), o->oid.hi, o->oid.lo, o->data_nr, o->tolerated,
		 o->members[0], o->members[1], o->members[2], kind, what, version, s->acked);
	sc_fail(__FILE__, __LINE__, text);
}

/* Has a member gone back by its last second, and have all others lost the write too? No survivor
 * can know of that (server/rebuild/README.md, "A revert that nobody can notice"). */
static bool
has_no_witness(const struct obj *o, uint32_t kind)
{
	uint32_t lost = 0, unreported = 0, writers = o->ever;

	for (const struct victim *v = o->run->victims; v < o->run->victims + VICTIM_NR; v++) {
		if (o->slots[kind].acked_at < v->has_until || o->slots[kind].acked > v->lost_at)
			continue;
		lost |= 1u << v->node;
		unreported |= (uint32_t)v->unreported << v->node;
	}
	if (o->data_nr > 0 && kind != SLOT_LARGE && !is_stored_plain(o, kind, lost))
		writers &=
		    lost | o->ever_at[o->data_nr] | o->ever_at[o->data_nr + o->tolerated - 1];
	return (writers & unreported) != 0 && (writers & ~lost) == 0;
}

static void
slot_check(struct obj *o, uint32_t kind, bool settled)
{
	struct slot *s = &o->slots[kind];
	enum demand demand = demand_of(o, kind);
	int version = read_one(o, kind);

	if (version == WRONG || version > (int)s->tried)
		slot_fail(o, kind, version, "bytes that nobody wrote");
	s->seen = (uint32_t)version;
	if (s->seen >= s->acked || (s->seen != 0 && has_no_witness(o, kind)))
		return;
	if (s->seen != 0 && !o->run->accepted)
		slot_fail(o, kind, version, "older data that nobody has accepted");
	if (settled && !o->run->warned)
		slot_fail(o, kind, version, "lost without a warning");
	if (settled && demand == NEWEST)
		slot_fail(o, kind, version, "the newest version has survived");
	if (settled && demand == MAY_BE_OLDER && s->seen == 0)
		slot_fail(o, kind, version, "an older version has survived");
}

void
model_check(struct run *r, bool settled)
{
	model_look(r);
	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++)
		for (uint32_t kind = 0; kind < SLOT_NR; kind++)
			slot_check(o, kind, settled);
}

void
model_check_again(struct run *r)
{
	for (struct obj *o = r->objs; o < r->objs + OBJ_NR; o++) {
		for (uint32_t kind = 0; kind < SLOT_NR; kind++) {
			const struct slot *s = &o->slots[kind];
			/* The rest of a stripe that has lost a cell has no redundancy. */
			bool damaged = kind <= SLOT_CELL1 ? o->slots[SLOT_CELL0].seen == 0 ||
								o->slots[SLOT_CELL1].seen == 0
							  : s->seen == 0;
			int version = damaged ? 0 : read_one(o, kind);

			if (!damaged && version != (int)s->seen && !is_lost(o))
				slot_fail(o, kind, version, "changed by one more fault");
		}
	}
}
