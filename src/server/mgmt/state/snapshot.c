/*
 * The whole state as bytes (snapshot_format.h) and back. The order of records is that of uuids,
 * ranks or lists that commands maintain, never that of a table, so equal states give equal bytes.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/codec.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/state/records/history.h"
#include "server/mgmt/state/records/keys.h"
#include "server/mgmt/state/records/limits.h"
#include "server/mgmt/mscmd.pb-c.h"
#include "server/mgmt/state/snapshot_format.h"
#include "server/mgmt/state/state.h"
#include "server/mgmt/state/state_fence.h"
#include "server/mgmt/state/pools/state_rule.h"
#include "server/mgmt/state/pools/state_seats.h"
#include "server/mgmt/state/records/kept.h"
#include "server/mgmt/state/pools/pool_size.h"

/* --- writing --------------------------------------------------------------------------------- */

static void
put(struct codec_wr *wr, enum snap_kind kind, const ProtobufCMessage *msg)
{
	size_t len = protobuf_c_message_get_packed_size(msg);
	uint8_t *p;

	codec_wr_u8(wr, kind);
	codec_wr_varint(wr, len);
	p = codec_wr_ref(wr, len);
	if (p != NULL)
		protobuf_c_message_pack(msg, p);
}

/* field is that of msg. */
static void
put_with_limits(struct codec_wr *wr, enum snap_kind kind, const ProtobufCMessage *msg,
		const struct st_limits *limits, ProtobufCBinaryData *field)
{
	if (limits_pack(limits, field) == 0)
		put(wr, kind, msg);
	else
		wr->err = -DER_NOMEM;
	free(field->data);
}

static void
set_bytes(ProtobufCBinaryData *b, const void *data, size_t len)
{
	b->data = (uint8_t *)data;
	b->len = len;
}

static void
set_blob(ProtobufCBinaryData *b, const struct blob *blob)
{
	set_bytes(b, blob->data, blob->len);
}

static void
put_system(struct codec_wr *wr, const struct state *st)
{
	Ms__SnapSystem m = MS__SNAP_SYSTEM__INIT;

	m.version = st->features != 0 ? SNAP_VERSION : SNAP_PLAIN;
	m.features = st->features;
	m.key_check = st->key_check;
	if (st->inited) {
		set_bytes(&m.uuid, st->uuid, sizeof(uuid_t));
		set_bytes(&m.cap_key, st->cap_key, sizeof(st->cap_key));
		m.name = st->name;
		m.boot_uri = st->boot_uri;
	}
	m.sys_version = st->sys_version;
	m.recovered_version = st->recovered_version;
	m.changed_ms = st->changed_ms;
	m.witness_rank = st->witness.rank;
	m.witness_mark = st->witness.mark;
	m.witness_after = st->witness.after;
	m.raft_id_next = st->raft_id_next;
	m.boot_raft_id = st->boot_raft_id;
	m.now_ms = st->now_ms;
	m.orphan_seq = st->orphan_seq;
	set_blob(&m.attrs, &st->attrs);
	put(wr, SNAP_SYSTEM, &m.base);
}

static void
put_rank(struct codec_wr *wr, const struct st_rank *rank)
{
	Ms__SnapRank m = MS__SNAP_RANK__INIT;
	Mgmt__Rank info = MGMT__RANK__INIT;
	size_t len;

	info.rank = rank->rank;
	set_bytes(&info.uuid, rank->uuid, sizeof(uuid_t));
	info.uri = rank->uri;
	info.target_nr = rank->target_nr;
	info.fault_domain = rank->fault_domain;
	info.state = rank->state;
	info.incarnation = rank->incarnation;
	info.control_addr = rank->control_addr;
	info.scm_total = rank->scm_total;
	info.nvme_total = rank->nvme_total;
	len = mgmt__rank__get_packed_size(&info);
	m.info.data = mem_alloc(len + 1);
	if (m.info.data == NULL) {
		wr->err = -DER_NOMEM;
		return;
	}
	m.info.len = mgmt__rank__pack(&info, m.info.data);
	m.raft_id = rank->raft_id;
	m.mark = rank->mark;
	m.mark_flags = rank->mark_flags;
	m.diverged_at = rank->diverged_at;
	m.parted_at = rank->parted_at;
	put(wr, SNAP_RANK, &m.base);
	free(m.info.data);
}

static void
put_pool(struct codec_wr *wr, const struct st_pool *pool)
{
	Ms__SnapPool m = MS__SNAP_POOL__INIT;
	Ms__SnapMove move = st_move_store(&pool->move);
	Ms__SnapTarget *t = mem_calloc(st_record_nr(pool) + 1, sizeof(*t));
	Ms__SnapTarget **tp = mem_calloc(st_record_nr(pool) + 1, sizeof(*tp));
	uint32_t i;

	if (t == NULL || tp == NULL) {
		wr->err = -DER_NOMEM;
		goto out;
	}
	for (i = 0; i < st_record_nr(pool); i++) {
		st_target_store(&pool->targets[i], &t[i]);
		tp[i] = &t[i];
	}
	set_bytes(&m.uuid, pool->uuid, sizeof(uuid_t));
	m.label = (char *)pool->label;
	m.state = pool->state;
	m.scm_bytes = pool->size.scm * state_pool_first_rank_target_nr(pool);
	m.nvme_bytes = pool->size.nvme * state_pool_first_rank_target_nr(pool);
	m.map_version = pool->map_version;
	m.features = pool->features;
	m.changed_at = pool->changed_at;
	m.revoked_at = pool->revoked_at;
	m.n_rules = (size_t)pool->rule_nr * MAP_RULE_WORDS;
	m.rules = (uint32_t *)pool->rules;
	m.n_seats = (size_t)pool->seats.nr * MAP_SEAT_WORDS;
	m.seats = (uint32_t *)pool->seats.v;
	m.n_next_seats = (size_t)pool->next_seats.nr * MAP_SEAT_WORDS;
	m.next_seats = (uint32_t *)pool->next_seats.v;
	m.n_targets = st_record_nr(pool);
	m.targets = tp;
	m.n_ranks = pool->rank_nr;
	m.ranks = pool->ranks;
	m.n_pending = pool->pending_nr;
	m.pending = pool->pending;
	set_blob(&m.props, &pool->props);
	set_blob(&m.attrs, &pool->attrs);
	set_bytes(&m.create_client, pool->create_client, sizeof(uuid_t));
	m.create_seq = pool->create_seq;
	m.rows_by_node = pool->rows_by_node;
	m.keeps_placement = pool->keeps_placement;
	m.target_id_next = pool->target_id_next;
	m.move = pool->move.begin_ver != 0 || pool->move.stopped ? &move : NULL;
	put_with_limits(wr, SNAP_POOL, &m.base, &pool->limits, &m.limits);
out:
	free(t);
	free(tp);
}

static size_t
string_bytes(size_t len)
{
	return len == 0 ? 0 : 2 + (len >= 1 << 7) + (len >= 1 << 14) + len;
}

/* SnapCont.snapshots, with the bytes that protobuf-c would give. There can be millions, and the
 * library takes longer for them than a leader may be silent. */
static void
put_snaps(struct codec_wr *wr, const struct st_cont *cont)
{
	static const uint8_t field[] = {0xf2, 0x01}, scheduled[] = {0xb8, 0x0d, 1};
	enum { EPOCH_TAG = 0x09, NAME_TAG = 0x12, TAKER_TAG = 0x1a, EPOCH_BYTES = 9 };

	for (uint32_t i = 0; i < cont->snap_nr; i++)
		__builtin_prefetch(cont->snaps[i].name);
	for (uint32_t i = 0; i < cont->snap_nr; i++) {
		const struct st_snap *s = &cont->snaps[i];
		size_t len = strlen(s->name), taker_len = strlen(s->taker ?: "");
		size_t name_bytes = string_bytes(len) + string_bytes(taker_len);

		codec_wr_bytes(wr, field, sizeof(field));
		codec_wr_varint(wr, EPOCH_BYTES + name_bytes + s->scheduled * sizeof(scheduled));
		codec_wr_u8(wr, EPOCH_TAG);
		codec_wr_u64(wr, s->epoch);
		if (len > 0) {
			codec_wr_u8(wr, NAME_TAG);
			codec_wr_blob(wr, s->name, len);
		}
		if (taker_len > 0) {
			codec_wr_u8(wr, TAKER_TAG);
			codec_wr_blob(wr, s->taker, taker_len);
		}
		if (s->scheduled)
			codec_wr_bytes(wr, scheduled, sizeof(scheduled));
	}
}

static void
put_fields(struct codec_wr *wr, const Ms__SnapCont *m)
{
	uint8_t *p = codec_wr_ref(wr, ms__snap_cont__get_packed_size(m));

	if (p != NULL)
		ms__snap_cont__pack(m, p);
}

/* The fields before the snapshots and those behind them are packed apart, into scratch. */
static void
put_cont(struct codec_wr *wr, struct codec_wr *scratch, const struct st_cont *cont)
{
	Ms__SnapCont m = MS__SNAP_CONT__INIT, behind = MS__SNAP_CONT__INIT;

	set_bytes(&m.pool, cont->pool->uuid, sizeof(uuid_t));
	set_bytes(&m.uuid, cont->uuid, sizeof(uuid_t));
	m.label = (char *)cont->label;
	set_blob(&m.props, &cont->props);
	set_blob(&m.attrs, &cont->attrs);
	m.accepted_ver = cont->accepted_ver;
	m.oid_next = cont->oid_next;
	m.open_hlc = cont->open_hlc;
	m.modify_hlc = cont->modify_hlc;
	behind.snaps_at = cont->snaps_at;
	behind.kept_until_ms = cont->kept_until_ms;
	behind.destroyed_ms = cont->destroyed_ms;
	behind.destroyed_by = cont->destroyed_by ?: "";
	set_blob(&behind.losses, &cont->losses);
	set_blob(&behind.id_use, &cont->id_use);
	behind.loss_ver = cont->loss_ver;
	behind.older_epoch = cont->older_epoch;
	behind.older_rank = cont->older_rank;
	behind.wide = cont->wide;
	behind.widened = cont->widened;
	behind.revoked_at = cont->revoked_at;
	if (limits_pack(&cont->limits, &behind.limits) != 0) {
		wr->err = -DER_NOMEM;
		return;
	}
	scratch->len = 0;
	put_fields(scratch, &m);
	put_snaps(scratch, cont);
	put_fields(scratch, &behind);
	free(behind.limits.data);
	if (scratch->err != 0) {
		wr->err = scratch->err;
		return;
	}
	codec_wr_u8(wr, SNAP_CONT);
	codec_wr_blob(wr, scratch->base, scratch->len);
}

static void
put_handle(struct codec_wr *wr, const struct st_handle *h)
{
	Ms__SnapHandle m = MS__SNAP_HANDLE__INIT;

	set_bytes(&m.uuid, h->uuid, sizeof(uuid_t));
	set_bytes(&m.pool, h->pool->uuid, sizeof(uuid_t));
	if (h->cont != NULL)
		set_bytes(&m.cont, h->cont->uuid, sizeof(uuid_t));
	if (h->up != NULL)
		set_bytes(&m.pool_handle, h->up->uuid, sizeof(uuid_t));
	m.flags = h->flags;
	m.rights = h->rights;
	m.opened_ms = h->opened_ms;
	m.features = h->features;
	if (h->user != NULL) {
		m.user = h->user;
		m.group = h->group;
		m.machine = h->machine;
	}
	if (h->job != NULL)
		m.job = h->job;
	m.n_groups = h->group_nr;
	m.groups = h->groups;
	m.n_keys = h->key_nr;
	m.keys = h->keys;
	m.orphan_seq = h->orphan_seq;
	m.is_session = h->is_session;
	m.lapsed = h->lapsed;
	m.idle = h->idle;
	m.nodes.len = h->nodes.nr * sizeof(uuid_t);
	m.nodes.data = mem_alloc(m.nodes.len + 1);
	if (m.nodes.data == NULL) {
		wr->err = -DER_NOMEM;
		return;
	}
	for (uint32_t i = 0; i < h->nodes.nr; i++) {
		const struct st_node *node = h->nodes.v[i];

		uuid_copy(m.nodes.data + i * sizeof(uuid_t), node->uuid);
	}
	put(wr, SNAP_HANDLE, &m.base);
	free(m.nodes.data);
}

static void
put_handles(struct codec_wr *wr, const struct list *handles)
{
	list_for_each_entry (handle, struct st_handle, link, handles)
		put_handle(wr, handle);
}

static void
put_tomb(struct codec_wr *wr, const struct st_tomb *tomb)
{
	Ms__SnapTomb m = MS__SNAP_TOMB__INIT;

	set_bytes(&m.pool, tomb->pool, sizeof(uuid_t));
	set_bytes(&m.cont, tomb->cont, sizeof(uuid_t));
	m.died_ms = tomb->died_ms;
	m.changed_at = tomb->changed_at;
	m.n_pending = tomb->pending_nr;
	m.pending = tomb->pending;
	put(wr, SNAP_TOMB, &m.base);
}

static void
put_session(struct codec_wr *wr, const struct st_session *s)
{
	Ms__SnapSession m = MS__SNAP_SESSION__INIT;
	Ms__SnapResult *r = mem_calloc(s->result_nr + 1, sizeof(*r));
	Ms__SnapResult **rp = mem_calloc(s->result_nr + 1, sizeof(*rp));
	size_t n = 0;

	if (r == NULL || rp == NULL) {
		wr->err = -DER_NOMEM;
		goto out;
	}
	list_for_each_entry (res, const struct st_result, link, &s->results) {
		ms__snap_result__init(&r[n]);
		r[n].seq = res->seq;
		r[n].rc = res->rc;
		set_blob(&r[n].reply, &res->reply);
		rp[n] = &r[n];
		n++;
	}
	set_bytes(&m.client, s->client, 16);
	m.low_seq = s->low_seq;
	m.last_ms = s->last_ms;
	m.n_results = n;
	m.results = rp;
	put(wr, SNAP_SESSION, &m.base);
out:
	free(r);
	free(rp);
}

static void
put_ended(struct codec_wr *wr, const struct state *st)
{
	for (uint32_t i = 0; i < st->fences.nr; i++) {
		Ms__SnapFence m = state_fence_msg(st->fences.v[i]);

		put(wr, SNAP_FENCE, &m.base);
	}
	for (uint32_t i = 0; i < st->lapsed.nr; i++) {
		Ms__SnapLapsed m = state_lapsed_msg(st->lapsed.v[i]);

		put(wr, SNAP_LAPSED, &m.base);
	}
}

int
state_snapshot(const struct state *st, void **ret_buf, size_t *ret_len)
{
	struct codec_wr wr, scratch;
	uint32_t i;
	int rc;

	codec_wr_init(&wr, 0);
	codec_wr_init(&scratch, SNAP_RECORD_MAX);
	put_system(&wr, st);
	for (i = 0; i < st->rank_nr; i++)
		put_rank(&wr, st->ranks[i]);
	for (i = 0; i < st->removed_nr; i++)
		put_rank(&wr, st->removed[i]);
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		put_pool(&wr, pool);
		put_handles(&wr, &pool->handles);
		uvec_for_each (cont, const struct st_cont, &pool->conts) {
			put_cont(&wr, &scratch, cont);
			put_handles(&wr, &cont->handles);
			put_handles(&wr, &cont->sessions);
		}
	}
	list_for_each_entry (tomb, struct st_tomb, link, &st->tombs)
		put_tomb(&wr, tomb);
	list_for_each_entry (session, struct st_session, link, &st->session_lru)
		put_session(&wr, session);
	put_ended(&wr, st);
	for (i = 0; i < st->keys.nr; i++) {
		Mgmt__Key m = state_key_msg(st->keys.v[i]);

		put(&wr, SNAP_KEY, &m.base);
	}
	list_for_each_entry (change, const struct st_change, link, &st->history.changes) {
		codec_wr_u8(&wr, SNAP_CHANGE);
		codec_wr_blob(&wr, change->packed, change->len);
	}
	codec_wr_u8(&wr, SNAP_END);
	rc = codec_wr_err(&wr);
	if (rc == 0)
		*ret_buf = codec_wr_take(&wr, ret_len);
	codec_wr_fini(&wr);
	codec_wr_fini(&scratch);
	return rc;
}

/* --- reading --------------------------------------------------------------------------------- */

static int
get_system(struct state *st, const Ms__SnapSystem *m)
{
	if (m->version < SNAP_PLAIN || m->version > SNAP_VERSION ||
	    (m->features & ~features_supported()) != 0)
		return -DER_DF_INCOMPT;
	st->features = m->features;
	st->key_check = m->key_check;
	st->sys_version = m->sys_version;
	st->recovered_version = m->recovered_version;
	st->changed_ms = m->changed_ms;
	st->witness = (struct st_witness){
	    .rank = m->witness_rank, .mark = m->witness_mark, .after = m->witness_after};
	st->raft_id_next = m->raft_id_next;
	st->boot_raft_id = m->boot_raft_id;
	st->now_ms = m->now_ms;
	st->orphan_seq = m->orphan_seq;
	if (uuid_of(&m->uuid, st->uuid)) {
		if (m->cap_key.len != CAP_KEY_BYTES)
			return -DER_PROTO;
		memcpy(st->cap_key, m->cap_key.data, CAP_KEY_BYTES);
		st->name = mem_strdup(m->name);
		st->boot_uri = mem_strdup(m->boot_uri);
		if (st->name == NULL || st->boot_uri == NULL)
			return -DER_NOMEM;
		st->inited = true;
	}
	return blob_set(&st->attrs, m->attrs.data, m->attrs.len);
}

static int
get_rank(struct state *st, const Ms__SnapRank *m)
{
	Mgmt__Rank *info = mgmt__rank__unpack(NULL, m->info.len, m->info.data);
	struct st_rank *rank = mem_new(struct st_rank);
	int rc = -DER_PROTO;

	if (info == NULL || rank == NULL || !uuid_of(&info->uuid, rank->uuid))
		goto out;
	rank->rank = info->rank;
	rank->target_nr = info->target_nr;
	rank->state = info->state;
	rank->incarnation = info->incarnation;
	rank->scm_total = info->scm_total;
	rank->nvme_total = info->nvme_total;
	rank->raft_id = m->raft_id;
	rank->mark = m->mark;
	rank->mark_flags = m->mark_flags;
	rank->diverged_at = m->diverged_at;
	rank->parted_at = m->parted_at;
	rank->uri = mem_strdup(info->uri);
	rank->fault_domain = mem_strdup(info->fault_domain);
	rank->control_addr = mem_strdup(info->control_addr);
	rc = -DER_NOMEM;
	if (rank->uri == NULL || rank->fault_domain == NULL || rank->control_addr == NULL)
		goto out;
	rc = state_rank_add(st, rank);
	if (rc == 0)
		rank = NULL;
out:
	mgmt__rank__free_unpacked(info, NULL);
	state_rank_free(rank);
	return rc;
}

static int
get_pool(struct state *st, const Ms__SnapPool *m)
{
	struct st_pool *pool;
	uuid_t uuid;
	size_t i;
	int rc;

	if (!uuid_of(&m->uuid, uuid) || strlen(m->label) >= sizeof(pool->label) ||
	    state_pool(st, uuid) != NULL)
		return -DER_PROTO;
	pool = state_pool_new(uuid);
	if (pool == NULL)
		return -DER_NOMEM;
	rc = state_pool_link(st, pool);
	if (rc != 0) {
		state_pool_free(st, pool);
		return rc;
	}
	pool->state = m->state;
	pool->map_version = m->map_version;
	pool->features = m->features;
	pool->changed_at = m->changed_at;
	pool->unsettled_ms = st->now_ms;
	pool->revoked_at = m->revoked_at;
	pool->create_seq = m->create_seq;
	pool->rows_by_node = m->rows_by_node;
	pool->keeps_placement = m->keeps_placement;
	pool->target_id_next = m->target_id_next;
	if (m->move != NULL)
		pool->move = st_move_load(m->move);
	if (!uuid_of(&m->create_client, pool->create_client))
		return -DER_PROTO;
	pool->targets = mem_calloc(m->n_targets + 1, sizeof(*pool->targets));
	if (pool->targets == NULL)
		return -DER_NOMEM;
	for (i = 0; i < m->n_targets; i++)
		pool->targets[pool->target_nr++] = st_target_load(m->targets[i]);
	for (; pool->target_nr > 0 && pool->targets[pool->target_nr - 1].gap != 0; pool->gap_nr++)
		pool->target_nr--;
	pool->size = tiers_each((struct tiers){m->scm_bytes, m->nvme_bytes},
				state_pool_first_rank_target_nr(pool));
	rc = state_rules_load(pool, m->rules, m->n_rules)
		 ?: state_seats_set(pool, &pool->seats, map_seats_of(m->seats, m->n_seats))
		 ?: state_seats_set(pool, &pool->next_seats, map_seats_of(m->next_seats, m->n_next_seats));
	if (rc != 0)
		return rc;
	if (m->state == POOL_ST_DESTROYING)
		strcpy(pool->label, m->label);
	else
		state_pool_set_label(st, pool, m->label);
	rc = u32s_copy(&pool->ranks, &pool->rank_nr, m->ranks, m->n_ranks);
	if (rc == 0)
		rc = u32s_copy(&pool->pending, &pool->pending_nr, m->pending, m->n_pending);
	if (rc == 0)
		rc = blob_set(&pool->props, m->props.data, m->props.len);
	if (rc == 0)
		rc = blob_set(&pool->attrs, m->attrs.data, m->attrs.len);
	if (rc == 0)
		rc = limits_unpack(&m->limits, &pool->limits);
	return rc;
}

static int
get_snaps(struct st_cont *cont, const Ms__SnapCont *m)
{
	if (m->n_snapshots == 0)
		return 0;
	if (m->n_snapshots > ST_SNAP_MAX)
		return -DER_PROTO;
	cont->snaps = mem_calloc(m->n_snapshots, sizeof(*cont->snaps));
	if (cont->snaps == NULL)
		return -DER_NOMEM;
	for (uint64_t last = 0; cont->snap_nr < m->n_snapshots; cont->snap_nr++) {
		const Ms__SnapSnapshot *s = m->snapshots[cont->snap_nr];
		char *name, *taker = NULL;

		if (s->epoch <= last || s->epoch == UINT64_MAX)
			return -DER_PROTO;
		name = mem_strdup(s->name);
		if (name == NULL ||
		    (s->taker[0] != '\0' && (taker = mem_strdup(s->taker)) == NULL)) {
			free(name);
			return -DER_NOMEM;
		}
		cont->snaps[cont->snap_nr] = (struct st_snap){
		    .epoch = s->epoch, .name = name, .taker = taker, .scheduled = s->scheduled};
		last = s->epoch;
	}
	return 0;
}

static int
get_cont(struct state *st, const Ms__SnapCont *m)
{
	struct st_pool *pool;
	struct st_cont *cont;
	uuid_t uuid;
	int rc;

	if (!uuid_of(&m->pool, uuid) || (pool = state_pool(st, uuid)) == NULL)
		return -DER_PROTO;
	if (!uuid_of(&m->uuid, uuid) || strlen(m->label) >= sizeof(cont->label) ||
	    state_cont(pool, uuid) != NULL)
		return -DER_PROTO;
	cont = state_cont_new(pool, uuid);
	if (cont == NULL)
		return -DER_NOMEM;
	rc = state_cont_link(cont);
	if (rc != 0) {
		state_cont_free(st, cont);
		return rc;
	}
	state_cont_set_label(cont, m->label);
	cont->oid_next = m->oid_next;
	cont->older_epoch = m->older_epoch;
	cont->older_rank = m->older_rank;
	cont->wide = m->wide;
	cont->widened = m->widened;
	cont->revoked_at = m->revoked_at;
	cont->open_hlc = m->open_hlc;
	cont->modify_hlc = m->modify_hlc;
	cont->snaps_at = m->snaps_at;
	rc = get_snaps(cont, m);
	if (rc == 0 && m->kept_until_ms != 0)
		rc = state_cont_keep(st, cont, m->destroyed_by, m->destroyed_ms, m->kept_until_ms);
	if (rc != 0)
		return rc;
	cont->loss_ver = m->loss_ver;
	cont->accepted_ver = m->accepted_ver;
	rc = blob_set(&cont->props, m->props.data, m->props.len);
	if (rc == 0)
		rc = blob_set(&cont->losses, m->losses.data, m->losses.len);
	if (rc == 0)
		rc = blob_set(&cont->id_use, m->id_use.data, m->id_use.len);
	if (rc == 0)
		rc = blob_set(&cont->attrs, m->attrs.data, m->attrs.len);
	if (rc == 0)
		rc = limits_unpack(&m->limits, &cont->limits);
	return rc;
}

static int
get_handle_nodes(struct state *st, struct st_handle *h, const Ms__SnapHandle *m)
{
	int rc = 0;

	if (m->nodes.len % sizeof(uuid_t) != 0)
		return -DER_PROTO;
	h->orphan_seq = m->orphan_seq;
	if (h->orphan_seq != 0)
		list_push_back(&st->orphans, &h->orphan_link);
	for (size_t off = 0; rc == 0 && off < m->nodes.len; off += sizeof(uuid_t))
		rc = state_handle_hold(st, h, m->nodes.data + off);
	return rc;
}

static int
get_handle(struct state *st, const Ms__SnapHandle *m)
{
	struct st_handle *h;
	uuid_t uuid;
	uuid_t up;
	size_t i;
	int rc;

	if (!uuid_of(&m->uuid, uuid) || state_handle_or_session(st, uuid) != NULL)
		return -DER_PROTO;
	h = state_handle_new(uuid);
	if (h == NULL)
		return -DER_NOMEM;
	if (!uuid_of(&m->pool, uuid) || (h->pool = state_pool(st, uuid)) == NULL)
		goto bad;
	if (uuid_of(&m->cont, uuid) && (h->cont = state_cont(h->pool, uuid)) == NULL)
		goto bad;
	if (uuid_of(&m->pool_handle, up))
		h->up = state_handle(st, up);
	if (m->is_session && (h->up == NULL || h->cont == NULL || h->up->cont != h->cont))
		goto bad;
	h->is_session = m->is_session;
	h->lapsed = m->lapsed;
	h->idle = m->idle;
	h->flags = m->flags;
	h->rights = m->rights;
	h->opened_ms = m->opened_ms;
	h->features = m->features;
	state_handle_link(st, h);
	rc = get_handle_nodes(st, h, m);
	if (rc == 0)
		rc = u32s_copy(&h->keys, &h->key_nr, m->keys, m->n_keys);
	if (rc != 0 || h->cont != NULL || m->user[0] == '\0')
		return rc;
	h->user = mem_strdup(m->user);
	h->group = mem_strdup(m->group);
	h->machine = mem_strdup(m->machine);
	if (m->n_groups > 0) {
		h->groups = mem_calloc(m->n_groups, sizeof(*h->groups));
		for (i = 0; h->groups != NULL && i < m->n_groups; i++) {
			h->groups[i] = mem_strdup(m->groups[i]);
			if (h->groups[i] == NULL)
				return -DER_NOMEM;
			h->group_nr++;
		}
	}
	if (m->job[0] != '\0' && (h->job = mem_strdup(m->job)) == NULL)
		return -DER_NOMEM;
	if (h->user == NULL || h->group == NULL || h->machine == NULL || h->group_nr != m->n_groups)
		return -DER_NOMEM;
	return 0;
bad:
	state_handle_free(st, h);
	return -DER_PROTO;
}

static int
get_tomb(struct state *st, const Ms__SnapTomb *m)
{
	struct st_tomb *tomb = mem_new(struct st_tomb);

	if (tomb == NULL)
		return -DER_NOMEM;
	list_push_back(&st->tombs, &tomb->link);
	st->tomb_nr++;
	if (!uuid_of(&m->pool, tomb->pool) || !uuid_of(&m->cont, tomb->cont))
		return -DER_PROTO;
	tomb->died_ms = m->died_ms;
	tomb->changed_at = m->changed_at;
	return u32s_copy(&tomb->pending, &tomb->pending_nr, m->pending, m->n_pending);
}

static int
get_session(struct state *st, const Ms__SnapSession *m)
{
	struct st_session *s;
	size_t i;

	if (m->client.len != 16 || state_session(st, m->client.data) != NULL)
		return -DER_PROTO;
	s = state_session_new(st, m->client.data);
	if (s == NULL)
		return -DER_NOMEM;
	s->low_seq = 0; /* so that nothing is forgotten while adding */
	s->last_ms = m->last_ms;
	for (i = 0; i < m->n_results; i++) {
		const Ms__SnapResult *r = m->results[i];
		int rc = state_session_add(s, r->seq, r->rc, r->reply.data, r->reply.len);

		if (rc != 0)
			return rc;
	}
	s->low_seq = m->low_seq;
	return 0;
}

typedef int (*get_fn)(struct state *st, const void *msg);
static const struct {
	const ProtobufCMessageDescriptor *desc;
	get_fn fn;
} readers[] = {
    [SNAP_SYSTEM] = {&ms__snap_system__descriptor, (get_fn)get_system},
    [SNAP_RANK] = {&ms__snap_rank__descriptor, (get_fn)get_rank},
    [SNAP_POOL] = {&ms__snap_pool__descriptor, (get_fn)get_pool},
    [SNAP_CONT] = {&ms__snap_cont__descriptor, (get_fn)get_cont},
    [SNAP_HANDLE] = {&ms__snap_handle__descriptor, (get_fn)get_handle},
    [SNAP_TOMB] = {&ms__snap_tomb__descriptor, (get_fn)get_tomb},
    [SNAP_SESSION] = {&ms__snap_session__descriptor, (get_fn)get_session},
    [SNAP_FENCE] = {&ms__snap_fence__descriptor, (get_fn)state_fence_restore},
    [SNAP_LAPSED] = {&ms__snap_lapsed__descriptor, (get_fn)state_lapsed_restore},
    [SNAP_CHANGE] = {&history__entry__descriptor, (get_fn)state_history_restore},
    [SNAP_KEY] = {&mgmt__key__descriptor, (get_fn)state_key_restore},
};

int
state_restore(const void *buf, size_t len, struct state **ret_st)
{
	struct state *st;
	struct codec_rd rd;
	bool ended = false;
	int rc;

	rc = state_create(&st);
	if (rc != 0)
		return rc;
	codec_rd_init(&rd, buf, len);
	while (rc == 0 && !ended) {
		uint8_t kind = codec_rd_u8(&rd);
		struct arena arena = {0};
		ProtobufCAllocator allocator = {arena_pb_alloc, arena_pb_free, &arena};
		ProtobufCMessage *msg;
		const void *p;
		size_t n;

		if (kind == SNAP_END && rd.err == 0) {
			ended = true;
			break;
		}
		p = codec_rd_blob(&rd, SNAP_RECORD_MAX, &n);
		if (rd.err != 0 || kind >= sizeof(readers) / sizeof(readers[0]) ||
		    readers[kind].fn == NULL) {
			rc = -DER_PROTO;
			break;
		}
		msg = protobuf_c_message_unpack(readers[kind].desc, &allocator, n, p);
		rc = msg != NULL ? readers[kind].fn(st, msg) : -DER_PROTO;
		arena_fini(&arena);
	}
	if (rc == 0)
		rc = codec_rd_end(&rd);
	if (rc != 0) {
		state_destroy(st);
		return rc;
	}
	*ret_st = st;
	return 0;
}
