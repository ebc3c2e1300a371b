/*
 * Records of the management service and how they are found. Pools and containers are in arrays
 * sorted by uuid (found by bisection, listed in order) and in tables of labels; handles and clients
 * in tables. Everything a record owns goes with it: a pool takes its containers and handles along.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/state/state.h"
#include "server/mgmt/state/state_fence.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/mgmt/state/records/history.h"
#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/records/limits.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "proto/cont_alias.h"

/* --- small things ---------------------------------------------------------------------------- */

uint32_t
uvec_pos(const struct uvec *v, const uuid_t uuid, bool *ret_found)
{
	uint32_t pos = BISECT(i, 0, v->nr, memcmp(v->v[i], uuid, sizeof(uuid_t)) < 0);

	*ret_found = pos < v->nr && memcmp(v->v[pos], uuid, sizeof(uuid_t)) == 0;
	return pos;
}

void *
uvec_find(const struct uvec *v, const uuid_t uuid)
{
	bool found;
	uint32_t pos = uvec_pos(v, uuid, &found);

	return found ? v->v[pos] : NULL;
}

int
uvec_insert(struct uvec *v, void *item)
{
	bool found;
	uint32_t pos = uvec_pos(v, item, &found);

	assert(!found);
	if (mem_grow(&v->v, NULL, &v->cap, v->nr + 1, sizeof(*v->v)) != 0)
		return -DER_NOMEM;
	memmove(v->v + pos + 1, v->v + pos, (v->nr - pos) * sizeof(*v->v));
	v->v[pos] = item;
	v->nr++;
	return 0;
}

void
uvec_remove(struct uvec *v, const uuid_t uuid)
{
	bool found;
	uint32_t pos = uvec_pos(v, uuid, &found);

	if (!found)
		return;
	v->nr--;
	memmove(v->v + pos, v->v + pos + 1, (v->nr - pos) * sizeof(*v->v));
}

int
blob_set(struct blob *b, const void *data, size_t len)
{
	uint8_t *p = NULL;

	if (len != 0) {
		p = mem_dup(data, len);
		if (p == NULL)
			return -DER_NOMEM;
	}
	free(b->data);
	b->data = p;
	b->len = len;
	return 0;
}

void
blob_fini(struct blob *b)
{
	free(b->data);
	b->data = NULL;
	b->len = 0;
}

int
u32s_copy(uint32_t **dst, uint32_t *dst_nr, const uint32_t *src, size_t nr)
{
	uint32_t *p = NULL;

	if (nr != 0) {
		p = mem_dup(src, nr * sizeof(*src));
		if (p == NULL)
			return -DER_NOMEM;
	}
	free(*dst);
	*dst = p;
	*dst_nr = (uint32_t)nr;
	return 0;
}

bool
u32s_has(const uint32_t *v, uint32_t nr, uint32_t x)
{
	uint32_t i;

	for (i = 0; i < nr; i++)
		if (v[i] == x)
			return true;
	return false;
}

bool
u32s_remove(uint32_t *v, uint32_t *nr, uint32_t x)
{
	uint32_t i;

	for (i = 0; i < *nr; i++) {
		if (v[i] != x)
			continue;
		(*nr)--;
		memmove(v + i, v + i + 1, (*nr - i) * sizeof(*v));
		return true;
	}
	return false;
}

uint64_t
state_label_hash(const char *label)
{
	return hash_bytes(label, strlen(label), 1);
}

static uint64_t
uuid_hash(const uuid_t uuid)
{
	return hash_bytes(uuid, sizeof(uuid_t), 2);
}

/* --- handles --------------------------------------------------------------------------------- */

struct st_handle *
state_handle_new(const uuid_t uuid)
{
	struct st_handle *h = mem_new(struct st_handle);

	if (h == NULL)
		return NULL;
	uuid_copy(h->uuid, uuid);
	list_init(&h->link);
	list_init(&h->children);
	list_init(&h->child_link);
	list_init(&h->orphan_link);
	return h;
}

/* pool, cont and up are set. */
void
state_handle_link(struct state *st, struct st_handle *h)
{
	htable_insert(&st->handles, &h->node, uuid_hash(h->uuid));
	if (h->is_session) {
		list_push_back(&h->cont->sessions, &h->link);
		list_push_back(&h->up->children, &h->child_link);
	} else if (h->cont != NULL) {
		list_push_back(&h->cont->handles, &h->link);
		h->cont->handle_nr++;
		h->cont->pool->cont_open_nr++;
		if (h->up != NULL)
			list_push_back(&h->up->children, &h->child_link);
	} else {
		list_push_back(&h->pool->handles, &h->link);
		h->pool->handle_nr++;
		h->pool->connect_nr++;
	}
}

void
state_handle_free(struct state *st, struct st_handle *h)
{
	uint32_t i;

	while (!list_empty(&h->children)) {
		struct st_handle *child = list_first(&h->children, struct st_handle, child_link);

		list_del(&child->child_link);
		child->up = NULL;
		if (child->is_session)
			state_handle_free(st, child);
	}
	state_handle_unlease(st, h);
	if (!list_empty(&h->link)) {
		htable_remove(&st->handles, &h->node);
		list_del(&h->link);
		list_del(&h->child_link);
		if (h->is_session)
			state_fence_note_end(st, h);
		else if (h->cont != NULL)
			h->cont->handle_nr--;
		else
			h->pool->handle_nr--;
	}
	for (i = 0; i < h->group_nr; i++)
		free(h->groups[i]);
	free(h->groups);
	free(h->user);
	free(h->group);
	free(h->machine);
	free(h->job);
	free(h->keys);
	free(h);
}

void
state_handles_free(struct state *st, struct list *handles)
{
	while (!list_empty(handles))
		state_handle_free(st, list_first(handles, struct st_handle, link));
}

struct st_handle *
state_handle(const struct state *st, const uuid_t uuid)
{
	struct st_handle *h = state_handle_or_session(st, uuid);

	return h != NULL && !h->is_session ? h : NULL;
}

struct st_handle *
state_handle_or_session(const struct state *st, const uuid_t uuid)
{
	return HTABLE_FIND(h, struct st_handle, node, &st->handles, uuid_hash(uuid),
			   uuid_compare(h->uuid, uuid) == 0);
}

/* --- containers ------------------------------------------------------------------------------ */

struct st_cont *
state_cont_new(struct st_pool *pool, const uuid_t uuid)
{
	struct st_cont *cont = mem_new(struct st_cont);

	if (cont == NULL)
		return NULL;
	uuid_copy(cont->uuid, uuid);
	cont->pool = pool;
	list_init(&cont->handles);
	list_init(&cont->sessions);
	return cont;
}

int
state_cont_link(struct st_cont *cont)
{
	return uvec_insert(&cont->pool->conts, cont);
}

void
state_cont_set_label(struct st_cont *cont, const char *label)
{
	if (cont->labeled)
		htable_remove(&cont->pool->cont_labels, &cont->label_node);
	cont->labeled = label[0] != '\0';
	assert(strlen(label) < sizeof(cont->label));
	memmove(cont->label, label, strlen(label) + 1);
	if (cont->labeled)
		htable_insert(&cont->pool->cont_labels, &cont->label_node,
			      state_label_hash(cont->label));
}

void
state_cont_free(struct state *st, struct st_cont *cont)
{
	state_handles_free(st, &cont->handles);
	if (cont->labeled)
		htable_remove(&cont->pool->cont_labels, &cont->label_node);
	uvec_remove(&cont->pool->conts, cont->uuid);
	limits_fini(&cont->limits);
	blob_fini(&cont->props);
	blob_fini(&cont->losses);
	blob_fini(&cont->id_use);
	blob_fini(&cont->attrs);
	state_snaps_free(cont);
	free(cont->destroyed_by);
	free(cont);
}

struct st_cont *
state_cont(const struct st_pool *pool, const uuid_t uuid)
{
	return uvec_find(&pool->conts, uuid);
}

struct st_cont *
state_cont_by_label(const struct st_pool *pool, const char *label)
{
	return HTABLE_FIND(cont, struct st_cont, label_node, &pool->cont_labels,
			   state_label_hash(label), strcmp(cont->label, label) == 0);
}

struct st_cont *
state_cont_by_name(const struct st_pool *pool, const char *name)
{
	char alias[CONT_ALIAS_SIZE];
	struct st_cont *cont;
	uuid_t uuid;

	if (name == NULL)
		return NULL;
	if (uuid_parse(name, uuid) != 0)
		return state_cont_by_label(pool, name);
	cont = state_cont(pool, uuid);
	return cont != NULL && !st_cont_is_destroyed(cont)
		   ? cont
		   : state_cont_by_label(pool, cont_alias_label(uuid, alias));
}

/* --- pools ----------------------------------------------------------------------------------- */

struct st_pool *
state_pool_new(const uuid_t uuid)
{
	struct st_pool *pool = mem_new(struct st_pool);

	if (pool == NULL)
		return NULL;
	uuid_copy(pool->uuid, uuid);
	htable_init(&pool->cont_labels);
	list_init(&pool->handles);
	return pool;
}

int
state_pool_link(struct state *st, struct st_pool *pool)
{
	return uvec_insert(&st->pools, pool);
}

void
state_pool_set_label(struct state *st, struct st_pool *pool, const char *label)
{
	if (pool->labeled)
		htable_remove(&st->pool_labels, &pool->label_node);
	pool->labeled = label[0] != '\0';
	assert(strlen(label) < sizeof(pool->label));
	if (pool->labeled) {
		memmove(pool->label, label, strlen(label) + 1);
		htable_insert(&st->pool_labels, &pool->label_node, state_label_hash(pool->label));
	}
}

void
state_pool_map_fini(struct st_pool *pool)
{
	free(pool->targets);
	free(pool->rules);
	free(pool->seats.v);
	free(pool->next_seats.v);
	free(pool->ranks);
}

void
state_pool_free(struct state *st, struct st_pool *pool)
{
	while (pool->conts.nr > 0)
		state_cont_free(st, pool->conts.v[pool->conts.nr - 1]);
	state_handles_free(st, &pool->handles);
	if (pool->labeled)
		htable_remove(&st->pool_labels, &pool->label_node);
	uvec_remove(&st->pools, pool->uuid);
	htable_fini(&pool->cont_labels);
	free(pool->conts.v);
	state_pool_map_fini(pool);
	free(pool->pending);
	limits_fini(&pool->limits);
	blob_fini(&pool->props);
	blob_fini(&pool->attrs);
	free(pool);
}

struct st_pool *
state_pool(const struct state *st, const uuid_t uuid)
{
	return uvec_find(&st->pools, uuid);
}

struct st_pool *
state_pool_by_label(const struct state *st, const char *label)
{
	return HTABLE_FIND(pool, struct st_pool, label_node, &st->pool_labels,
			   state_label_hash(label), strcmp(pool->label, label) == 0);
}

struct st_pool *
state_pool_by_name(const struct state *st, const char *name)
{
	uuid_t uuid;

	if (name == NULL)
		return NULL;
	if (uuid_parse(name, uuid) == 0)
		return state_pool(st, uuid);
	return state_pool_by_label(st, name);
}

/* --- ranks ----------------------------------------------------------------------------------- */

void
state_rank_free(struct st_rank *rank)
{
	if (rank == NULL)
		return;
	free(rank->uri);
	free(rank->fault_domain);
	free(rank->control_addr);
	free(rank);
}

static int
ranks_insert(struct st_rank ***ranks, uint32_t *nr, struct st_rank *rank)
{
	struct st_rank **p = mem_realloc(*ranks, *nr + 1, sizeof(*p));
	uint32_t pos = *nr;

	if (p == NULL)
		return -DER_NOMEM;
	*ranks = p;
	while (pos > 0 && p[pos - 1]->rank > rank->rank) {
		p[pos] = p[pos - 1];
		pos--;
	}
	p[pos] = rank;
	(*nr)++;
	return 0;
}

int
state_rank_add(struct state *st, struct st_rank *rank)
{
	return rank->state == SYS_ST_REMOVED ? ranks_insert(&st->removed, &st->removed_nr, rank)
					     : ranks_insert(&st->ranks, &st->rank_nr, rank);
}

int
state_rank_remove(struct state *st, struct st_rank *rank)
{
	int rc = ranks_insert(&st->removed, &st->removed_nr, rank);
	uint32_t nr = 0;

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < st->rank_nr; i++)
		if (st->ranks[i] != rank)
			st->ranks[nr++] = st->ranks[i];
	st->rank_nr = nr;
	rank->state = SYS_ST_REMOVED;
	return 0;
}

static struct st_rank *
ranks_find(struct st_rank *const *ranks, uint32_t nr, uint32_t rank)
{
	uint32_t pos = BISECT(i, 0, nr, ranks[i]->rank < rank);

	return pos < nr && ranks[pos]->rank == rank ? ranks[pos] : NULL;
}

struct st_rank *
state_rank(const struct state *st, uint32_t rank)
{
	struct st_rank *found = state_member(st, rank);

	return found != NULL ? found : ranks_find(st->removed, st->removed_nr, rank);
}

struct st_rank *
state_member(const struct state *st, uint32_t rank)
{
	return ranks_find(st->ranks, st->rank_nr, rank);
}

bool
state_rank_is_removed(const struct state *st, uint32_t rank)
{
	return ranks_find(st->removed, st->removed_nr, rank) != NULL;
}

void
state_drop_removed(const struct state *st, uint32_t *ranks, uint32_t *nr)
{
	for (uint32_t i = 0; i < st->removed_nr; i++)
		u32s_remove(ranks, nr, st->removed[i]->rank);
}

bool
state_pool_needs(const struct st_pool *pool, uint32_t rank)
{
	if (pool->state != POOL_ST_READY)
		return pool->state == POOL_ST_CREATING &&
		       u32s_has(pool->ranks, pool->rank_nr, rank);
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (t->rank == rank &&
		    (t->goal != t->role || (t->role != TGT_ROLE_OUT && t->role != TGT_ROLE_NEW)))
			return true;
	return false;
}

struct st_rank *
state_rank_by_uuid(const struct state *st, const uuid_t uuid)
{
	uint32_t i;

	for (i = 0; i < st->rank_nr; i++)
		if (uuid_compare(st->ranks[i]->uuid, uuid) == 0)
			return st->ranks[i];
	for (i = 0; i < st->removed_nr; i++)
		if (uuid_compare(st->removed[i]->uuid, uuid) == 0)
			return st->removed[i];
	return NULL;
}

struct st_rank *
state_rank_by_raft_id(const struct state *st, uint64_t raft_id)
{
	uint32_t i;

	for (i = 0; i < st->rank_nr; i++)
		if (st->ranks[i]->raft_id == raft_id && raft_id != 0)
			return st->ranks[i];
	return NULL;
}

/* --- destroyed containers -------------------------------------------------------------------- */

void
state_tomb_free(struct state *st, struct st_tomb *tomb)
{
	list_del(&tomb->link);
	st->tomb_nr--;
	free(tomb->pending);
	free(tomb);
}

/* --- clients --------------------------------------------------------------------------------- */

static uint64_t
client_hash(const uint8_t client[16])
{
	return hash_bytes(client, 16, 3);
}

struct st_session *
state_session(const struct state *st, const uint8_t client[16])
{
	return HTABLE_FIND(s, struct st_session, node, &st->sessions, client_hash(client),
			   memcmp(s->client, client, 16) == 0);
}

struct st_session *
state_session_new(struct state *st, const uint8_t client[16])
{
	struct st_session *s = mem_new(struct st_session);

	if (s == NULL)
		return NULL;
	memcpy(s->client, client, 16);
	list_init(&s->results);
	htable_insert(&st->sessions, &s->node, client_hash(client));
	list_push_back(&st->session_lru, &s->link);
	st->session_nr++;
	return s;
}

static void
result_free(struct st_session *s, struct st_result *r)
{
	list_del(&r->link);
	s->result_nr--;
	blob_fini(&r->reply);
	free(r);
}

void
state_session_free(struct state *st, struct st_session *s)
{
	while (!list_empty(&s->results))
		result_free(s, list_first(&s->results, struct st_result, link));
	htable_remove(&st->sessions, &s->node);
	list_del(&s->link);
	st->session_nr--;
	free(s);
}

/* Remember a result, in order of seq; those below low_seq are forgotten. */
int
state_session_add(struct st_session *s, uint64_t seq, int rc, const void *reply, size_t len)
{
	struct st_result *r;
	struct list *pos;

	while ((r = list_first(&s->results, struct st_result, link)) != NULL &&
	       (r->seq < s->low_seq || s->result_nr >= ST_RESULT_MAX)) {
		if (r->seq >= s->low_seq)
			s->low_seq = r->seq + 1;
		result_free(s, r);
	}
	r = mem_new(struct st_result);
	if (r == NULL)
		return -DER_NOMEM;
	r->seq = seq;
	r->rc = rc;
	if (blob_set(&r->reply, reply, len) != 0) {
		free(r);
		return -DER_NOMEM;
	}
	for (pos = s->results.prev; pos != &s->results; pos = pos->prev)
		if (list_entry(pos, struct st_result, link)->seq < seq)
			break;
	list_insert_between(&r->link, pos, pos->next);
	s->result_nr++;
	return 0;
}

/* --- whole ----------------------------------------------------------------------------------- */

int
state_create(struct state **ret_st)
{
	struct state *st = mem_new(struct state);

	if (st == NULL)
		return -DER_NOMEM;
	htable_init(&st->pool_labels);
	htable_init(&st->handles);
	htable_init(&st->sessions);
	list_init(&st->orphans);
	list_init(&st->tombs);
	list_init(&st->history.changes);
	list_init(&st->session_lru);
	*ret_st = st;
	return 0;
}

void
state_destroy(struct state *st)
{
	uint32_t i;

	if (st == NULL)
		return;
	while (st->pools.nr > 0)
		state_pool_free(st, st->pools.v[st->pools.nr - 1]);
	while (!list_empty(&st->tombs))
		state_tomb_free(st, list_first(&st->tombs, struct st_tomb, link));
	while (!list_empty(&st->session_lru))
		state_session_free(st, list_first(&st->session_lru, struct st_session, link));
	for (i = 0; i < st->rank_nr; i++)
		state_rank_free(st->ranks[i]);
	free(st->ranks);
	for (i = 0; i < st->removed_nr; i++)
		state_rank_free(st->removed[i]);
	free(st->removed);
	free(st->pools.v);
	free(st->nodes.v);
	for (i = 0; i < st->keys.nr; i++)
		free(st->keys.v[i]);
	free(st->keys.v);
	state_ended_fini(st);
	state_history_fini(st);
	free(st->name);
	free(st->boot_uri);
	blob_fini(&st->attrs);
	htable_fini(&st->pool_labels);
	htable_fini(&st->handles);
	htable_fini(&st->sessions);
	free(st);
}

struct st_target *
state_target(const struct st_pool *pool, uint32_t rank, uint32_t index)
{
	struct target_span span = state_rank_targets(pool, rank);

	for (struct st_target *t = span.first; t < span.end; t++)
		if (t->index == index)
			return t;
	return NULL;
}

static bool
is_plainly_down(const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && t->state == TGT_ST_DOWN && st_target_intact(t);
}

static bool
lacks_less_than_later(const struct st_pool *pool, const struct st_target *t)
{
	for (const struct st_target *o = pool->targets;
	     is_plainly_down(t) && o < st_records_end(pool); o++)
		if (is_plainly_down(o) && o->fseq > t->fseq && o->lacks_from < t->lacks_from)
			return true;
	return false;
}

static const char *
record_check(const struct st_pool *pool, const struct st_target *t)
{
	const struct st_target *own = t->gap != 0 ? state_target(pool, t->rank, t->index) : t;

	if ((t->gap != 0) != (t >= pool->targets + pool->target_nr))
		return "targets and gaps are out of order";
	if (own == NULL || own->id != t->id)
		return "it is a gap without a target";
	if (pool->move.illegal_step)
		return "its rebuild has entered a phase that cannot follow the last one";
	if (lacks_less_than_later(pool, t))
		return "it lacks less than a target that went down after it";
	return st_target_check(t, pool->map_version);
}

bool
state_check(const struct state *st, uint64_t after_version)
{
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		for (const struct st_target *t = pool->targets;
		     pool->changed_at > after_version && t < st_records_end(pool); t++) {
			const char *broken = record_check(pool, t);

			if (broken == NULL)
				continue;
			log_crit("pool %s, map version %u, target %u of rank %u, gap %u: %s",
				 pool->label, pool->map_version, t->index, t->rank, t->gap, broken);
			return false;
		}
	}
	return true;
}

bool
state_result_known(const struct state *st, const Mgmt__CmdId *id)
{
	const struct st_session *s =
	    id != NULL && id->client.len == 16 ? state_session(st, id->client.data) : NULL;

	if (s == NULL)
		return false;
	list_for_each_entry (result, const struct st_result, link, &s->results)
		if (result->seq == id->seq)
			return true;
	return false;
}

struct st_rank *
state_rank_replaced_by(const struct state *st, const Mgmt__JoinReq *req)
{
	if (req->rank != MGMT_RANK_NONE)
		return state_rank(st, req->rank);
	for (uint32_t i = 0; i < st->rank_nr; i++)
		if (strcmp(st->ranks[i]->uri, req->uri) == 0)
			return st->ranks[i];
	return NULL;
}
