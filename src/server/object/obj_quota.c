/*
 * Estimates how much space a change will take on all members together, and charges that to the
 * quotas of its container and projects. The estimate only has to last until the members have
 * measured the change, so it errs on the high side.
 *
 * A user who is over a quota must be able to remove, rename, truncate and lock files, and libdfs
 * stores a little for each of these. Such changes are *exempt*: they take no allowance. Any client
 * can make an update look like that, so the service blocks them too if they make the usage grow.
 * Delayed changes are exempt as well, because their grants have taken the allowance.
 */
#include "server/object/obj_quota.h"

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "cluster/map/ec_layout.h"
#include "proto/object/wide_proto.h"
#include "proto/security/capability.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/request/obj_ec.h"
#include "server/share/buckets.h"

enum {
	KEY_BYTES = 128,   /* what a key takes in the index */
	EXTENT_BYTES = 96, /* what an extent takes there */
	BLOCK_BYTES = 4096,
	SUM_SHIFT = 9,          /* checksums take the data's size >> SUM_SHIFT */
	INODE_BYTES = 128,      /* an array of at most this size holds attributes */
	ATTRIBUTE_BYTES = 4096, /* a single value of at most this size does too */
	SIDE_KEY_MAX = 3,       /* the longest dkey of a side object (client/dfs/FORMAT.md) */
	HEADER_KEY_MAX = 21,    /* the longest dkey of a directory's header */
	/* The most data that an exempt change may store. A rename or unlink copies small files and
	 * their attributes. */
	REMOVAL_BYTES = 512 << 10,
	WAIT_MS = 2000,
};

static struct obj_cost *
project_cost(struct obj_charge *c, uint32_t project)
{
	if (c->projects == NULL) {
		c->projects = &c->one_project;
		c->project_cap = 1;
	}
	for (uint32_t i = c->project_nr; i-- > 0;)
		if (c->projects[i].project == project)
			return &c->projects[i];
	if (mem_grow(&c->projects, &c->one_project, &c->project_cap, c->project_nr + 1,
		     sizeof(*c->projects)) != 0)
		return NULL;
	c->projects[c->project_nr] = (struct obj_cost){.project = project};
	return &c->projects[c->project_nr++];
}

static void
cost_add(struct obj_cost *sum, const struct obj_cost *one)
{
	sum->bytes += one->bytes;
	sum->data += one->data;
	sum->files += one->files;
	sum->removes |= one->removes;
	sum->grows |= one->grows;
}

static int
charge_add(struct obj_charge *c, daos_obj_id_t oid, const struct obj_cost *one)
{
	struct obj_cost *project;

	cost_add(&c->cont, one);
	if (usage_is_stand_ins(oid))
		c->cont.files -= one->files;
	if (project_of(oid) == 0)
		return 0;
	project = project_cost(c, project_of(oid));
	if (project == NULL)
		return -DER_AGAIN;
	cost_add(project, one);
	return 0;
}

enum known { IS_NOT, IS, NOT_KNOWN };

struct sought {
	daos_obj_id_t oid;
	const daos_key_t *dkey;
	bool found;
};

static int
intent_search(const struct vos_dtx_info *info, void *arg)
{
	struct sought *s = arg;

	for (const struct vos_dtx_key *k = info->keys; k < info->keys + info->key_nr; k++)
		s->found |= !k->punch && k->oid.id.lo == s->oid.lo && k->oid.id.hi == s->oid.hi &&
			    k->dkey_len == s->dkey->iov_len &&
			    memcmp(k->dkey, s->dkey->iov_buf, k->dkey_len) == 0;
	return s->found;
}

/* Return whether a prepared transaction creates the entry. A member hears of a commit later than
 * the client does, and that transaction has paid for the entry. */
static bool co_fn
entry_is_prepared(struct cont_shard *cont, daos_obj_id_t oid, const daos_key_t *dkey)
{
	struct sought s = {.oid = oid, .dkey = dkey};
	struct vos_dtx_id after = {{0}};
	struct vos_cont *vos;

	if (cont_vos(cont, false, &vos) == 0 && vos != NULL && vos_dtx_oldest(vos) != UINT64_MAX)
		(void)vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, intent_search, &s);
	return s.found;
}

/* Tell whether a directory entry exists. Only a member of the entry's group can look. `expected`:
 * the client has seen the entry. */
static enum known co_fn
entry_exists(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	     const daos_key_t *dkey, bool is_member, bool expected)
{
	struct vos_oid oid = {.id = head->oid, .shard = head->shard};
	struct vos_cont *vos;
	struct dtx_group g;
	bool exists = false;

	if (!is_member && dtx_group_of(cont, head->oid, head->shard, &g) != 0)
		return NOT_KNOWN;
	for (uint32_t i = 0; !is_member && i < g.shape.group_size; i++) {
		is_member = dtx_is_self(svc->dtx, cont, g.members[i].target_id);
		oid.shard = g.first + i;
	}
	if (!is_member || cont_vos(cont, false, &vos) != 0 ||
	    (vos != NULL && vos_entry_exists(vos, &oid, dkey, &exists) != 0))
		return NOT_KNOWN;
	return exists || (expected && entry_is_prepared(cont, head->oid, dkey)) ? IS : IS_NOT;
}

static uint64_t
stored_bytes(const struct cont_shard *cont, uint64_t bytes)
{
	uint32_t thresh = cont->pool->settings.data_thresh;

	if (thresh != 0 && bytes >= vos_pool_data_thresh(cont->pool->vos))
		bytes = (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
	return bytes + (bytes >> SUM_SHIFT) + EXTENT_BYTES;
}

/* Return what an extent takes on all members of an erasure-coded group. Every parity member stores
 * a replica of what is no whole stripe. */
static uint64_t
ec_member_bytes(const struct cont_shard *cont, const struct obj_rw *m, const struct ec_layout *ec,
		const daos_recx_t *recx, uint64_t rec_bytes)
{
	uint64_t first,
	    stripe_nr = m->rw_flags & OBJ_RW_PARITY ? ec_whole_stripes(ec, recx, &first) : 0;
	uint64_t cell = stored_bytes(cont, ec_stripe_rec(ec) / ec->k * rec_bytes);
	uint64_t rest = (recx->rx_nr - stripe_nr * ec_stripe_rec(ec)) * rec_bytes;

	return stripe_nr * (ec->k + ec->p) * cell + (1 + ec->p) * stored_bytes(cont, rest);
}

/* Add the cost of one value to *cost. ec is NULL for a replicated object. */
static void
iod_cost(const struct cont_shard *cont, const struct obj_rw *m, const daos_iod_t *iod,
	 const struct ec_layout *ec, struct obj_cost *cost)
{
	uint64_t copies = ec != NULL ? 1 + ec->p : usage_replica_nr(m->head.oid), data = 0;
	bool array = iod->iod_type == DAOS_IOD_ARRAY;

	cost->bytes += copies * (KEY_BYTES + iod->iod_name.iov_len);
	if (!array) {
		data = iod->iod_size;
		cost->bytes += copies * stored_bytes(cont, data);
	}
	for (uint32_t i = 0; array && i < iod->iod_nr; i++) {
		const daos_recx_t *recx = &iod->iod_recxs[i];

		data += recx->rx_nr * iod->iod_size;
		cost->bytes += ec != NULL && iod->iod_size != 0
				   ? ec_member_bytes(cont, m, ec, recx, iod->iod_size)
				   : copies * stored_bytes(cont, recx->rx_nr * iod->iod_size);
	}
	cost->data += data;
	cost->removes |= iod->iod_size == 0;
	/* The inode is the first array of an entry's update, and a small file's data follow it. */
	cost->grows |= array ? data > (iod == m->iods ? INODE_BYTES : 0) : data > ATTRIBUTE_BYTES;
}

int co_fn
obj_charge_update(struct obj_svc *svc, struct cont_shard *cont, const struct obj_rw *m,
		  struct obj_charge *charge)
{
	daos_obj_id_t oid = m->head.oid;
	struct obj_cost cost = {0};
	struct ec_layout ec;
	bool coded = usage_replica_nr(oid) == 0;
	int rc = coded ? obj_ec_layout(cont, oid, &ec) : 0;

	if (rc != 0)
		return rc;
	memcpy(charge->client, m->head.client, sizeof(charge->client));
	for (uint32_t i = 0; i < m->iod_nr; i++)
		iod_cost(cont, m, &m->iods[i], coded ? &ec : NULL, &cost);
	cost.bytes += (coded ? 1 + ec.p : usage_replica_nr(oid)) * (KEY_BYTES + m->dkey.iov_len);
	if (usage_is_directory(oid)) {
		bool expected = !charge->is_tx && (m->head.flags & DAOS_COND_DKEY_INSERT) == 0;
		uint64_t entry =
		    hash_bytes(m->dkey.iov_buf, m->dkey.iov_len, hash_combine(oid.lo, oid.hi)) | 1;

		/* The transaction may have removed the entry itself. A rename writes each of its
		 * values with an update of its own. */
		if (entry != charge->entry)
			cost.files =
			    charge->cont.files < 0 || entry_exists(svc, cont, &m->head, &m->dkey,
								   !charge->is_tx, expected) != IS;
		charge->entry = entry;
		cost.grows |= cost.files > 0;
		if (cost.files == 0 && (m->head.flags & DAOS_COND_DKEY_INSERT) != 0)
			return 0; /* the insert will fail with -DER_EXIST */
	} else if (oid_is_summary(oid) ||
		   ((m->head.flags & OBJ_COND_NEW_END) != 0 && cost.data == 1)) {
		cost.grows =
		    false; /* a truncation may need both, and the summary has a fixed size */
	} else if ((daos_obj_id2type(oid) != DAOS_OT_DKEY_LEXICAL && !oid_is_dir_header(oid)) ||
		   m->dkey.iov_len > (oid_is_dir_header(oid) ? HEADER_KEY_MAX : SIDE_KEY_MAX)) {
		cost.grows |= cost.data > 0 && oid.lo != 0; /* lo 0: orphans in the superblock */
	}
	return charge_add(charge, oid, &cost);
}

int co_fn
obj_charge_punch(struct obj_svc *svc, struct cont_shard *cont, const struct obj_punch *m,
		 struct obj_charge *charge)
{
	struct obj_cost cost = {.removes = true};

	charge->entry = 0;
	if (usage_is_directory(m->head.oid) && m->has_dkey && m->akey_nr == 0)
		cost.files = -(entry_exists(svc, cont, &m->head, &m->dkey, false, true) != IS_NOT);
	return charge_add(charge, m->head.oid, &cost);
}

/* Return whether the change may exceed the quota of this project, because it asks for that and is
 * allowed to. Any client may do so for the quotas of users. Clients choose the projects of users,
 * so they can escape those quotas anyway. */
static bool
is_unbound(struct obj_svc *svc, const struct obj_head *head, uint32_t project)
{
	uint64_t rights = 0;

	if (head->excess != EXCEEDS_ALL || project >= USER_PROJECT_MIN)
		return head->excess != EXCEEDS_NONE && project >= USER_PROJECT_MIN;
	cont_cap_peek(svc->conts, head->cap_id, NULL, 0, &rights);
	return (rights & CAP_CALLERS) != 0; /* only root has that right */
}

/* Take the allowance for the cost of the container or of one project. For the exemption, a removal
 * anywhere in the transaction counts. Renaming a project directory removes a name outside the
 * project, and stores a forward record inside it. */
static int co_fn
cost_take(struct obj_svc *svc, struct cont_shard *cont, const struct obj_charge *charge,
	  struct obj_cost *cost, uint64_t deadline_ns)
{
	bool exempt = (cost->files <= 0 || charge->cont.files <= 0) &&
		      cost->data <= REMOVAL_BYTES && (!cost->grows || charge->cont.removes);
	const enum quota_change_kind kind = quota_change_kind(svc->quota, cont, charge->head);
	uint64_t need[QUOTA_UNIT_NR] = {0};

	if (kind == QUOTA_GRANTED || (cost->data == 0 && cost->files <= 0) ||
	    is_unbound(svc, charge->head, cost->project))
		return 0;
	if (!exempt && kind == QUOTA_DIRECT && charge->head->excess != EXCEEDS_ALL) {
		need[QUOTA_BYTES] = cost->bytes;
		need[QUOTA_FILES] = cost->files > 0 ? cost->files : 0;
	}
	if (quota_take_reserved(svc->quota, cont, charge->client, cost->project, need,
				&cost->ticket))
		return 0;
	return quota_take(svc->quota, cont, cost->project, need, deadline_ns, &cost->ticket);
}

static uint64_t
deadline_of(const struct obj_svc *svc, const struct rpc_in *in)
{
	uint64_t deadline_ns = xs_now_ns(svc->xs) + WAIT_MS * MS_NS;

	return in->deadline_ns != 0 && in->deadline_ns < deadline_ns ? in->deadline_ns
								     : deadline_ns;
}

int co_fn
obj_charge_take(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		struct obj_charge *charge)
{
	uint64_t deadline_ns = deadline_of(svc, in);
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < charge->project_nr; i++)
		rc = cost_take(svc, cont, charge, &charge->projects[i], deadline_ns);
	return rc != 0 ? rc : cost_take(svc, cont, charge, &charge->cont, deadline_ns);
}

void
obj_charge_end(struct obj_charge *charge, bool begun)
{
	quota_put(&charge->cont.ticket, begun);
	for (uint32_t i = 0; i < charge->project_nr; i++)
		quota_put(&charge->projects[i].ticket, begun);
	if (charge->projects != &charge->one_project)
		free(charge->projects);
}

/* Return whether to refuse a grant for delayed changes. A user with a rate limit may delay nothing,
 * because others would wait for those changes at that rate. */
static bool
grant_is_barred(struct obj_svc *svc, struct rpc_in *in, const struct grant_ask *ask)
{
	return ask->want.of[GRANT_INDEX] > 0 &&
	       share_limits_cover(svc->share.limits, obj_share(in)->who);
}

void
obj_reserve_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct reserve_space space = {0};
	struct grant_amount granted = {0};
	uint8_t reply[sizeof(granted)];
	struct cont_shard *cont = NULL;
	struct obj_reserve m = {0};
	struct codec_wr w;
	int rc = obj_reserve_decode(in->body, in->body_len, &m);

	if (rc == 0)
		rc = obj_begin_cont(svc, in, &m.head, CAP_WRITE, &cont);
	if (rc == 0 && m.op == RESERVE_GRANT)
		rc = grant_is_barred(svc, in, &m.grant)
			 ? -DER_QUOTA_LIMIT
			 : quota_grant(svc->quota, cont, &m, &granted);
	else if (rc == 0)
		rc = m.head.seq == 0
			 ? -DER_INVAL
			 : quota_reserve(svc->quota, cont, &m, deadline_of(svc, in), &space);
	codec_wr_init_fixed(&w, reply, sizeof(reply));
	if (m.op == RESERVE_GRANT)
		grant_amount_encode(&w, &granted);
	else
		reserve_space_encode(&w, &space);
	obj_reply(svc, in, cont, rc, &(struct iovec){reply, w.len}, cont != NULL);
	if (cont != NULL)
		cont_leave(cont);
}
