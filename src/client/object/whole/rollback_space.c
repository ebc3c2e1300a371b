/*
 * An upper bound of the space that a rollback takes on each target, and under each quota.
 *
 * Nothing that the rollback frees is deducted: a later snapshot, a transaction or a rank that is
 * down may keep it. Targets that are out of service are left out, because they take no writes.
 *
 * The quota of a user is the exception, because one user at the limit must not hold up all others.
 * It also passes if the net change fits, and the rollback's updates then exceed it for a while.
 * If a new snapshot keeps all that is there, neither that nor any other exemption holds for the
 * bytes of the container and its owner.
 */
#define LOG_FACILITY "object"
#include "client/object/whole/rollback_space.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/mem.h"
#include "base/ids/usage.h"
#include "base/time_units.h"
#include "client/cont/cont.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "client/object/sharing/reservation.h"
#include "client/pool/pool_internal.h"
#include "proto/engine.pb-c.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "proto/quota_defs.h"

enum {
	BLOCK_BYTES = 4096,
	HEAP_VALUE_MAX = 512 << 10, /* a larger value goes to the bulk tier in any case */
	VERSION_BYTES = 512,        /* of the index, for a version with its keys */
	PUNCH_BYTES = 128,
	SUM_BYTES = 64,             /* of the longest checksum */
	UNDERWAY_BYTES = 256 << 10, /* of the heap, which one update holds until its commit */
	ASK_TRIES = 30,
	ASK_PAUSE_MS = 500,
};

/* Up to these sizes, the servers take changes of attributes beyond a quota (server/quota). */
enum {
	EXEMPT_ARRAY_BYTES = 128,
	EXEMPT_SINGLE_BYTES = 4096,
	EXEMPT_SUM_BYTES = 32 << 20,
	EXEMPT_FILE_NR = 1 << 16,
	SIDE_KEY_MAX = 3,
	ESTIMATE_PART =
	    256, /* of its bytes, by which a leader's estimate of an update may be higher */
};

/* What the rollback adds to the container, or to a project directory. */
struct account_demand {
	uint64_t bytes, file_nr;
	/* The change after deducting what the rollback removes. It is 0 unless demand.is_weighed is
	 * set. */
	int64_t net[QUOTA_UNIT_NR];
	bool grows; /* some change is not exempt from quotas */
};

struct demand {
	struct pool *pool;
	struct cont *cont;
	/* The bytes that one checksum covers, or 0 without checksums. */
	uint64_t sum_chunk;
	/* Values of at least this size go to the bulk tier. With 0, none do. */
	uint64_t thresh;
	struct reserved_target *targets; /* by rank and index */
	uint32_t nr, room;
	struct account_demand *accounts; /* by project; 0 is the whole container */
	uint32_t account_nr, account_room;
	bool is_weighed; /* the net changes are counted */
	/* Which quotas the updates must be allowed to exceed. */
	enum quota_excess excess;
};

int co_fn
demand_create(struct op *op, struct cont *cont, struct demand **ret_demand)
{
	struct pool *pool = cont->pool;
	struct daos_prop_entry e = {.dpe_type = DAOS_PROP_PO_DATA_THRESH};
	int rc = pool_query(op, pool, NULL, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e});

	if (rc != 0)
		return rc;
	*ret_demand = mem_new(struct demand);
	if (*ret_demand == NULL)
		return -DER_NOMEM;
	**ret_demand = (struct demand){.pool = pool,
				       .cont = cont,
				       .sum_chunk = cont->csum_type != 0 ? cont->csum_chunk : 0,
				       .thresh = e.dpe_val};
	return 0;
}

void
demand_destroy(struct demand *d)
{
	if (d == NULL)
		return;
	for (uint32_t i = 0; i < d->nr; i++)
		free(d->targets[i].accounts);
	free(d->targets);
	free(d->accounts);
	free(d);
}

/* --- adding up --- */

static struct reserved_target *
target_get(struct demand *d, const struct obj_target *t)
{
	struct reserved_target *v = d->targets;
	uint32_t lo =
	    BISECT(i, 0, d->nr, v[i].rank != t->rank ? v[i].rank < t->rank : v[i].index < t->index);

	if (lo < d->nr && v[lo].rank == t->rank && v[lo].index == t->index)
		return &v[lo];
	if (mem_grow(&d->targets, NULL, &d->room, d->nr + 1, sizeof(*d->targets)) != 0)
		return NULL;
	memmove(&d->targets[lo + 1], &d->targets[lo], (d->nr++ - lo) * sizeof(*d->targets));
	d->targets[lo] = (struct reserved_target){.rank = t->rank, .index = t->index};
	return &d->targets[lo];
}

static void
account_add(struct account_demand *sum, struct account_demand more)
{
	sum->bytes += more.bytes;
	sum->file_nr += more.file_nr;
	sum->net[QUOTA_BYTES] += more.net[QUOTA_BYTES];
	sum->net[QUOTA_FILES] += more.net[QUOTA_FILES];
	sum->grows |= more.grows;
}

/* Return the part of a demand that counts for the container. A stand-in counts as a file only for
 * its user. */
static struct account_demand
of_container(const struct obj *obj, struct account_demand a)
{
	if (usage_is_stand_ins(obj->oid))
		a.file_nr = a.net[QUOTA_FILES] = 0;
	return a;
}

static int
accounts_add(struct demand *d, const struct obj *obj, struct account_demand more)
{
	const uint32_t project = project_of(obj->oid);
	int rc = mem_grow(&d->accounts, NULL, &d->account_room, project + 1, sizeof(more));

	if (rc != 0)
		return rc;
	while (d->account_nr <= project)
		d->accounts[d->account_nr++] = (struct account_demand){0};
	account_add(&d->accounts[0], of_container(obj, more));
	if (project != 0)
		account_add(&d->accounts[project], more);
	return 0;
}

static int
led_add(struct reserved_target *t, uint32_t project, struct account_demand more)
{
	uint32_t i = t->account_nr;

	while (i > 0 && t->accounts[i - 1].project != project)
		i--;
	if (i == 0) {
		int rc = mem_grow(&t->accounts, NULL, &t->account_room, t->account_nr + 1,
				  sizeof(*t->accounts));

		if (rc != 0)
			return rc;
		t->accounts[t->account_nr] = (struct reserve_account){.project = project};
		i = ++t->account_nr;
	}
	t->accounts[i - 1].bytes += more.bytes + more.bytes / ESTIMATE_PART;
	t->accounts[i - 1].file_nr += more.file_nr;
	return 0;
}

/* Add a demand to the accounts of the update's leader, which charges the quotas for all members. */
static int
leader_add(struct demand *d, struct obj *obj, const daos_key_t *dkey, struct account_demand more)
{
	const uint32_t group = obj_group_of(obj, dkey), first = obj_leader_of(obj, dkey);
	struct obj_target target = {.absent = true};
	struct reserved_target *t;
	struct obj_layout *layout;
	int rc = obj_layout_get(obj, &layout);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; rc == 0 && target.absent && i < obj->shape.group_size; i++)
		rc = obj_layout_target(obj, layout, group, place_turn(&obj->shape, first, i),
				       &target);
	obj_layout_put(layout);
	if (rc != 0 || target.absent)
		return rc;
	t = target_get(d, &target);
	rc = t != NULL ? led_add(t, 0, of_container(obj, more)) : -DER_NOMEM;
	return rc == 0 && project_of(obj->oid) != 0 ? led_add(t, project_of(obj->oid), more) : rc;
}

/* Return the space that a value may take in the heap, which rounds sizes up. */
static uint64_t
in_heap(uint64_t bytes)
{
	return bytes + bytes / 4;
}

static void
value_add(const struct demand *d, struct reserved_target *t, uint64_t bytes)
{
	bool small = d->thresh == 0 || bytes < d->thresh;

	t->space.heap_bytes += d->sum_chunk != 0 ? bytes / d->sum_chunk * SUM_BYTES : 0;
	t->space.heap_bytes += small ? in_heap(bytes) : 0;
	if (!small || bytes > HEAP_VALUE_MAX)
		t->space.large_bytes += roundup(bytes, BLOCK_BYTES);
}

/* What one update or punch adds to each member of a group. */
struct charge {
	const daos_key_t *dkey; /* NULL for a punch of the whole object */
	uint64_t index_bytes;
	uint64_t bytes;   /* of a value that every member may get, or ... */
	daos_recx_t recx; /* ... these records of an erasure-coded array */
	uint64_t rec_size, before;
	bool grows; /* a quota can refuse it */
};

/* Add what a member stores of an erasure-coded array. A member keeps one cell of each whole stripe.
 * A partial stripe goes to the parity members as it is, and EC aggregation may then add a cell of
 * parity. */
static void
stripes_add(const struct demand *d, struct reserved_target *t, const struct ec_layout *l,
	    uint32_t member, const struct charge *c)
{
	uint64_t stripe_rec = ec_stripe_rec(l), at = c->recx.rx_idx, end = at + c->recx.rx_nr;
	uint64_t rec_size = c->rec_size;

	while (at < end) {
		uint64_t begin = at - at % stripe_rec, stop = MIN(end, begin + stripe_rec);
		uint64_t cell = begin + member * l->cell_rec;

		t->space.heap_bytes += VERSION_BYTES;
		if (ec_is_parity(l, member)) {
			if (c->before <= begin)
				value_add(d, t, l->cell_rec * rec_size);
			if (stop - at < stripe_rec)
				value_add(d, t, (stop - at) * rec_size);
		} else if (MAX(at, cell) < MIN(stop, cell + l->cell_rec)) {
			value_add(d, t, (MIN(stop, cell + l->cell_rec) - MAX(at, cell)) * rec_size);
		}
		at = stop;
	}
}

static int
group_add(struct demand *d, struct obj *obj, uint32_t group, const struct charge *c)
{
	struct account_demand all = {.grows = c->grows};
	struct obj_layout *layout;
	uint64_t most_bytes = 0;
	uint32_t away_nr = 0;
	int rc = obj_layout_get(obj, &layout);

	if (rc != 0)
		return rc;
	for (uint32_t member = 0; rc == 0 && member < obj->shape.group_size; member++) {
		struct reserved_target *t;
		struct obj_target target;
		uint64_t had_bytes;

		rc = obj_layout_target(obj, layout, group, member, &target);
		if (rc != 0 || (target.absent && !target.behind)) {
			away_nr++;
			continue;
		}
		t = target_get(d, &target);
		if (t == NULL) {
			rc = -DER_NOMEM;
			break;
		}
		had_bytes = t->space.heap_bytes + t->space.large_bytes;
		t->space.heap_bytes += c->index_bytes;
		value_add(d, t, c->bytes);
		if (c->rec_size != 0)
			stripes_add(d, t, &obj->ec, member, c);
		all.bytes += t->space.heap_bytes + t->space.large_bytes - had_bytes;
		most_bytes =
		    MAX(most_bytes, t->space.heap_bytes + t->space.large_bytes - had_bytes);
	}
	obj_layout_put(layout);
	if (rc == 0)
		rc = accounts_add(d, obj, all);
	all.bytes += away_nr * most_bytes; /* the leader does not ask who is there */
	return rc != 0 || c->dkey == NULL ? rc : leader_add(d, obj, c->dkey, all);
}

/* Are these bytes more than the attributes of a file, or of the superblock? */
static bool
value_grows(const struct obj_place *at, uint64_t bytes, uint64_t exempt_bytes)
{
	const daos_obj_id_t oid = at->obj->oid;
	const bool has_attributes =
	    usage_is_directory(oid) || oid.lo == 0 ||
	    (daos_obj_id2type(oid) == DAOS_OT_DKEY_LEXICAL && at->dkey->iov_len <= SIDE_KEY_MAX);

	return bytes > (has_attributes ? exempt_bytes : 0);
}

static uint64_t
version_bytes(const struct obj_place *at)
{
	return VERSION_BYTES + in_heap(at->dkey->iov_len + at->akey->iov_len);
}

int
demand_records(struct demand *d, const struct obj_place *at, daos_recx_t recx, uint64_t rec_size,
	       uint64_t before)
{
	struct charge c = {.index_bytes = version_bytes(at), .bytes = recx.rx_nr * rec_size};

	if (obj_is_ec(at->obj) && rec_size != 0)
		c = (struct charge){.index_bytes = c.index_bytes,
				    .recx = recx,
				    .rec_size = rec_size,
				    .before = before};
	else if (obj_is_ec(at->obj))
		c.bytes = 2 * at->obj->ec.cell_rec; /* new parity at both ends */
	c.dkey = at->dkey;
	c.grows =
	    value_grows(at, rec_size != 0 ? recx.rx_nr * rec_size : c.bytes, EXEMPT_ARRAY_BYTES);
	return group_add(d, at->obj, obj_group_of(at->obj, at->dkey), &c);
}

int
demand_value(struct demand *d, const struct obj_place *at, uint64_t bytes)
{
	struct charge c = {.dkey = at->dkey,
			   .index_bytes = bytes != 0 ? version_bytes(at) : PUNCH_BYTES,
			   .bytes = bytes,
			   .grows = value_grows(at, bytes, EXEMPT_SINGLE_BYTES)};

	/* A part of an erasure-coded value may be small enough for the heap. */
	if (obj_is_ec(at->obj) && bytes / at->obj->ec.k < d->thresh)
		c.index_bytes += in_heap(bytes / at->obj->ec.k);
	return group_add(d, at->obj, obj_group_of(at->obj, at->dkey), &c);
}

/* Without redundancy only the groups in use are punched, and each of them has much more to free. */
int
demand_object_punch(struct demand *d, struct obj *obj)
{
	uint32_t nr = obj->shape.group_size > 1 ? obj->shape.group_nr : 1;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		rc = group_add(d, obj, obj_group_at(obj, i),
			       &(struct charge){.index_bytes = PUNCH_BYTES});
	return rc;
}

int
demand_name(struct demand *d, struct obj *dir, const daos_key_t *name)
{
	const struct account_demand one = {.file_nr = 1, .grows = true};
	int rc = accounts_add(d, dir, one);

	return rc != 0 ? rc : leader_add(d, dir, name, one);
}

static int
net_add(struct demand *d, const struct obj *obj, int64_t bytes, int64_t file_nr)
{
	const int64_t raw = bytes * obj->shape.group_size / (obj_is_ec(obj) ? obj->ec.k : 1);

	d->is_weighed = true;
	return accounts_add(d, obj, (struct account_demand){.net = {raw, file_nr}});
}

int
demand_net_name(struct demand *d, const struct obj *dir, int sign)
{
	return net_add(d, dir, (int64_t)sign * VERSION_BYTES, sign);
}

int
demand_net_value(struct demand *d, const struct obj_place *at, const struct obj_value *v, int sign)
{
	uint64_t bytes = v->single;

	for (uint32_t i = 0; i < v->array.nr; i++)
		bytes += v->array.recx[i].rx_nr * v->array.rec_size;
	if (oid_is_dir_header(at->obj->oid) ||
	    !value_grows(at, bytes, v->single != 0 ? EXEMPT_SINGLE_BYTES : EXEMPT_ARRAY_BYTES))
		bytes = 0;
	return net_add(d, at->obj, sign * (int64_t)bytes, 0);
}

/* --- comparing with the targets --- */

static bool
rank_is_down(struct pool *pool, uint32_t rank)
{
	MAP_PIN(map, pool);
	bool down = true;

	for (uint32_t i = 0; down && i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		down = t.rank != rank || (t.state != TGT_ST_UPIN && t.state != TGT_ST_UP);
	}
	return down;
}

/* Ask for the free space of a rank's targets. *ret_rep stays NULL if the rank has gone down
 * meanwhile. */
static int co_fn
rank_ask(struct op *op, struct pool *pool, uint32_t rank, Eng__PoolQueryRep **ret_rep)
{
	Mgmt__PoolRankSpaceReq req = MGMT__POOL_RANK_SPACE_REQ__INIT;

	req.pool_handle = msg_uuid(pool->handle);
	req.rank = rank;
	for (uint32_t try = 1;; try++) {
		int rc =
		    pool_request(op, pool,
				 &(struct ms_request){.opc = OPC_MS_POOL_RANK_SPACE,
						      .msg = &req.base,
						      .rep_desc = &eng__pool_query_rep__descriptor,
						      .ret_rep = ret_rep});

		if (rc == 0 || rc == -DER_NOMEM || rc == -DER_NO_HDL || try == ASK_TRIES)
			return rc;
		rc = op_sleep(op, ASK_PAUSE_MS * MS_NS);
		if (rc == 0)
			rc = pool_refresh(op, pool, atomic_load(&pool->map_ver));
		if (rc != 0 || rank_is_down(pool, rank))
			return rc;
	}
}

static void
lack_note(struct rollback_lack *worst, const struct reserved_target *t, bool bulk, uint64_t bytes,
	  uint64_t free_bytes)
{
	if (bytes > free_bytes && bytes - free_bytes > worst->bytes - worst->free_bytes)
		*worst = (struct rollback_lack){.rank = t->rank,
						.target = t->index,
						.bulk = bulk,
						.bytes = bytes,
						.free_bytes = free_bytes};
}

static void
target_compare(const struct reserved_target *t, const Eng__PoolQueryRep *rep,
	       struct rollback_lack *worst)
{
	for (size_t i = 0; rep != NULL && i < rep->n_targets; i++) {
		bool has_bulk = rep->targets[i]->nvme_total > 0;
		uint64_t heap_bytes =
		    t->space.heap_bytes + (has_bulk ? 0 : in_heap(t->space.large_bytes));

		if (rep->targets[i]->index != t->index)
			continue;
		lack_note(worst, t, false, heap_bytes + UNDERWAY_BYTES, rep->targets[i]->scm_free);
		if (has_bulk)
			lack_note(worst, t, true, t->space.large_bytes, rep->targets[i]->nvme_free);
	}
}

int co_fn
demand_check(struct op *op, const struct demand *d, struct rollback_lack *ret_lack)
{
	int rc = 0;

	*ret_lack = (struct rollback_lack){0};
	for (uint32_t i = 0; rc == 0 && i < d->nr;) {
		uint32_t rank = d->targets[i].rank;
		Eng__PoolQueryRep *rep = NULL;

		rc = rank_ask(op, d->pool, rank, &rep);
		for (; i < d->nr && d->targets[i].rank == rank; i++)
			target_compare(&d->targets[i], rep, ret_lack);
		eng__pool_query_rep__free_unpacked(rep, NULL);
	}
	return rc == 0 && ret_lack->bytes != 0 ? -DER_NOSPACE : rc;
}

/* --- comparing with the quotas --- */

static bool
is_exempt(const struct account_demand *a)
{
	return !a->grows && a->bytes <= EXEMPT_SUM_BYTES;
}

/* Would the servers let the rollback exceed a user's quota? Beyond a quota, they take only a
 * limited amount from others than root (server/quota). */
static bool
may_exceed(const struct demand *d, enum quota_excess excess)
{
	return d->is_weighed && (excess == EXCEEDS_USERS || geteuid() == 0 ||
				 (d->accounts[0].bytes <= EXEMPT_SUM_BYTES &&
				  d->accounts[0].file_nr <= EXEMPT_FILE_NR));
}

static int
quota_compare(struct demand *d, const Quota__Usage *u, bool counts_files, bool frees_nothing,
	      struct rollback_excess *ret)
{
	const Quota__Limit *limit = u->limit;
	enum quota_excess excess = EXCEEDS_USERS;
	struct account_demand a = {0};
	bool is_owners = false;

	for (size_t i = 0; i < MAX(u->n_projects, 1); i++) {
		const uint32_t project = u->n_projects > 0 ? u->projects[i] : limit->project;

		if (project >= d->account_nr)
			continue;
		account_add(&a, d->accounts[project]);
		is_owners |= project < USER_PROJECT_MIN;
		if (project < USER_PROJECT_MIN && !is_exempt(&d->accounts[project]))
			excess = EXCEEDS_ALL;
	}
	for (int unit = 0; unit < QUOTA_UNIT_NR; unit++) {
		const bool files = unit == QUOTA_FILES;
		const uint64_t most = files ? limit->files : limit->bytes;
		const uint64_t left = most - MIN(most, files ? u->files : u->bytes);
		const bool is_strict = frees_nothing && is_owners && !files;
		const bool applies = files ? counts_files : is_strict || !is_exempt(&a);
		uint64_t need = files ? a.file_nr : a.bytes;

		if (most != 0 && applies && need > left && limit->kind == QUOTA_USER &&
		    !is_strict && may_exceed(d, excess)) {
			need = MAX(a.net[unit], 0);
			d->excess = MAX(d->excess, excess);
		}
		if (most == 0 || !applies || need <= left)
			continue;
		*ret = (struct rollback_excess){.kind = quota_kind_name(limit->kind),
						.files = files,
						.need = need,
						.left = left};
		snprintf(ret->name, sizeof(ret->name), "%s", limit->name);
		return -DER_QUOTA_LIMIT;
	}
	return 0;
}

/* The container's row comes first. */
int co_fn
demand_check_quotas(struct op *op, struct demand *d, bool frees_nothing,
		    struct rollback_excess *ret_excess)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	bool more = true, counts_files = false;
	int rc = 0;

	req.cont_handle = msg_uuid(d->cont->handle);
	while (rc == 0 && more) {
		Quota__UsageRep *rep;

		req.fresh = req.skip == 0;
		rc = cont_request(op, d->cont,
				  &(struct ms_request){.opc = OPC_MS_USAGE_QUERY,
						       .msg = &req.base,
						       .rep_desc = &quota__usage_rep__descriptor,
						       .ret_rep = &rep});
		if (rc != 0)
			return rc;
		for (size_t i = 0; rc == 0 && i < rep->n_rows; i++, req.skip++) {
			counts_files |= req.skip == 0 && rep->rows[i]->has_files;
			if (rep->rows[i]->limit != NULL)
				rc = quota_compare(d, rep->rows[i], counts_files, frees_nothing,
						   ret_excess);
		}
		more = rep->more && rep->n_rows > 0;
		quota__usage_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

/* --- reserving --- */

int co_fn
demand_reserve(struct op *op, struct demand *d, int co_fn (*fn)(void *arg), void *arg)
{
	const uint32_t end = d->excess == EXCEEDS_ALL     ? 0
			     : d->excess == EXCEEDS_USERS ? USER_PROJECT_MIN
							  : UINT32_MAX;
	const uint8_t usual = d->cont->excess;
	int rc;

	for (struct reserved_target *t = d->targets; t < d->targets + d->nr; t++) {
		uint32_t nr = 0;

		for (uint32_t i = 0; i < t->account_nr; i++)
			if (t->accounts[i].project < end &&
			    !is_exempt(&d->accounts[t->accounts[i].project]))
				t->accounts[nr++] = t->accounts[i];
		t->account_nr = nr;
		t->space.heap_bytes += UNDERWAY_BYTES;
	}
	d->cont->excess = MAX(usual, d->excess);
	rc = reservation_run(op, d->cont, d->targets, d->nr, fn, arg);
	d->cont->excess = usual;
	return rc;
}
