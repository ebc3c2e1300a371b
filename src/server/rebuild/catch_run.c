/*
 * Catching up: a target that was away fetches what it missed. README.md, "The steps of a resync".
 *
 * For one pool, again from the beginning whenever something fails; only a request that the network
 * lost is sent again by itself. What only finds no room is passed over until then: what the others
 * removed goes here too, and makes room.
 *
 *	1. every other target that lacks nothing is clean, in every container (catch_give.c)
 *	2. intents here from before: those that their groups decided without it are dropped, what
 *	   came of them comes with the rest; of those that are older than the rest a live member
 *	   knows what came. Others stay: nobody decided them without this target. Parity
 *	   that might not come with the rest is committed
 *	3. of each object that changed there and has a shard here, what changed since the epoch from
 *	   which this target lacks changes, from one of those targets; then identities of operations
 *	4. the clock goes above all that came
 *
 * Versions come with their epochs and are entered as such, so all of this may be done twice, and
 * beside the changes that this target takes part in meanwhile.
 */
#define LOG_FACILITY "dtx"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc.h"
#include "base/hlc.h"
#include "server/rebuild/catch.h"
#include "server/rebuild/move.h"

/* Without a lease this target does not know which snapshots there are: newer versions would push
 * out what they need. */
static bool
over(const struct pass *p)
{
	return p->svc->stopping || p->pool->map_ver != p->map_ver ||
	       p->pool->state != POOL_SHARD_OPEN || !p->svc->ops->may_serve(p->svc->ops_arg);
}

/* --- one request --- */

struct ask {
	struct pass *p;
	uint32_t target_id;
	struct catch_req m;
	uint8_t *buf;
	uint64_t size;
	uint8_t pos[CATCH_POS_MAX];
	bool garbled; /* the last answer was damaged on the way */
	bool more;
	uint64_t len;
	bool found; /* as in struct catch_rep */
	uint64_t exact_from;
	uint64_t clock;
};

static void
ask_fini(struct ask *a)
{
	free(a->buf);
}

static int
ask_init(struct ask *a, struct pass *p, uint32_t target_id, uint8_t verb, const uuid_t cont)
{
	memset(a, 0, sizeof(*a));
	a->p = p;
	a->target_id = target_id;
	a->m.verb = verb;
	a->m.up_ver = p->up_ver;
	a->m.lo = p->lo;
	uuid_copy(a->m.pool, p->pool->uuid);
	if (cont != NULL)
		uuid_copy(a->m.cont, cont);
	a->size = CATCH_BUF_BYTES;
	a->buf = mem_alloc(a->size);
	return a->buf == NULL ? -DER_NOMEM : 0;
}

static int
ask_taken(struct ask *a, const struct catch_rep *rep)
{
	if (rep->len > a->size || (rep->more && rep->pos_len == 0))
		return -DER_PROTO;
	a->garbled = rep->crc != crc32c(0, a->buf, rep->len);
	if (a->garbled)
		return -DER_AGAIN;
	memcpy(a->pos, rep->pos, rep->pos_len);
	a->m.pos = a->pos;
	a->m.pos_len = rep->pos_len;
	a->more = rep->more;
	a->len = rep->len;
	a->found = rep->found;
	a->exact_from = rep->exact_from;
	a->clock = rep->clock;
	return 0;
}

static int co_fn
ask_send(struct ask *a, struct rpc_peer *peer, uint64_t *ret_need)
{
	struct dtx_svc *svc = a->p->svc;
	struct rpc_call call = {.opc = OPC_CATCH,
				.map_ver = a->p->map_ver,
				.deadline_ns = xs_now_ns(svc->xs) + CATCH_CALL_MS * 1000000ull};
	struct iovec mem = {.iov_base = a->buf, .iov_len = a->size}, body;
	struct rpc_bulk *bulk;
	struct rpc_bulk_desc desc;
	struct catch_rep rep;
	struct codec_wr w;
	int rc = rpc_bulk_create(svc->ep, &mem, 1, RPC_BULK_WRITE, &bulk);

	if (rc != 0)
		return rc;
	desc = rpc_bulk_describe(bulk);
	a->m.bulk = desc.bytes;
	a->m.bulk_len = desc.len;
	codec_wr_init(&w, RPC_INLINE_MAX);
	catch_req_encode(&w, &a->m);
	rc = codec_wr_err(&w);
	if (rc == 0) {
		body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
		call.body = &body;
		call.body_nr = 1;
		rc = rpc_call_send(svc->ep, peer, &call);
	}
	codec_wr_fini(&w);
	rpc_bulk_destroy(bulk);
	if (rc != 0)
		return rc;
	rc = call.status;
	if (rc == 0)
		rc = catch_rep_decode(call.reply, call.reply_len, &rep);
	if (rc == 0)
		rc = ask_taken(a, &rep);
	if (rc == 0)
		*ret_need = rep.need;
	rpc_call_fini(&call);
	return rc;
}

/* A pass is thousands of requests: it would never end if each that the network loses ended it. */
static int co_fn
ask_repeat(struct ask *a, struct rpc_peer *peer, uint64_t *ret_need)
{
	uint32_t tries = 0;
	int rc;

	do {
		a->garbled = false;
		rc = ask_send(a, peer, ret_need);
	} while ((rc == -DER_UNREACH || a->garbled) && ++tries < CATCH_TRIES && !over(a->p));
	return rc;
}

/* The next answer is in a->buf; a->more: there is another one. */
static int co_fn
ask_next(struct ask *a)
{
	struct dtx_svc *svc = a->p->svc;
	const struct map_target *t;
	const struct map_rank *rank;
	struct rpc_peer *peer;
	char uri[RPC_URI_MAX];
	uint64_t need = 0;
	int rc;

	if (over(a->p))
		return -DER_AGAIN;
	t = pool_map_target_find(a->p->pool->map, a->target_id);
	rank = t == NULL ? NULL : pool_map_rank_find(a->p->pool->map, t->rank);
	if (rank == NULL)
		return -DER_NONEXIST;
	rc = rpc_uri_of_tag(rank->uri, t->index + 1, uri, sizeof(uri));
	if (rc == 0)
		rc = rpc_peer_get(svc->ep, uri, &peer);
	if (rc != 0)
		return rc;
	rc = ask_repeat(a, peer, &need);
	rpc_peer_put(peer);
	if (rc == 0 && over(a->p))
		rc = -DER_AGAIN;
	if (rc == 0 && a->more && need > a->size) {
		uint8_t *buf = need <= CATCH_BUF_MAX ? mem_alloc(need) : NULL;

		if (buf == NULL)
			return -DER_NOMEM;
		memcpy(buf, a->buf, a->len);
		free(a->buf);
		a->buf = buf;
		a->size = need;
	}
	return rc;
}

/* --- containers and sources --- */

/* A target that has all of its shards. In a rebuild that includes this one: a shard of it may be
 * needed here as another member of the group. */
static bool
is_source(const struct pass *p, const struct map_target *t)
{
	if (t->state != TGT_ST_UPIN && t->state != TGT_ST_DRAIN)
		return false;
	if (p->wants != NULL)
		return map_role_has_shards(t->role);
	return t->role == TGT_ROLE_IN && !p->svc->ops->is_self(p->svc->ops_arg, t);
}

/* fn for every container of every source. A container that is gone is nothing to do. */
static int co_fn
each_cont(struct pass *p,
	  int co_fn (*fn)(struct pass *p, uint32_t target_id, struct cont_shard *cont))
{
	uint32_t nr = pool_map_target_nr(p->pool->map);
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr && !over(p); i++) {
		const struct map_target *t = pool_map_target(p->pool->map, i);
		uint32_t id = t->id;
		struct ask a;

		if (!is_source(p, t))
			continue;
		rc = ask_init(&a, p, id, CATCH_CONTS, NULL);
		do {
			if (rc == 0)
				rc = ask_next(&a);
			for (uint64_t off = 0; rc == 0 && off + 16 <= a.len; off += 16) {
				struct cont_shard *cont;

				rc = cont_enter_known(p->svc->conts, p->pool->uuid, a.buf + off,
						      &cont);
				if (rc == 0) {
					rc = dtx_know(p->svc, cont);
					if (rc == 0)
						rc = fn(p, id, cont);
					cont_leave(cont);
				}
				if (rc == -DER_NO_HDL)
					rc = 0;
			}
		} while (rc == 0 && a.more);
		ask_fini(&a);
	}
	return rc != 0 ? rc : over(p) ? -DER_AGAIN : 0;
}

static int co_fn
clean_one(struct pass *p, uint32_t target_id, struct cont_shard *cont)
{
	struct ask a;
	int rc = ask_init(&a, p, target_id, CATCH_CLEAN, cont->uuid);

	if (rc == 0)
		rc = ask_next(&a);
	ask_fini(&a);
	return rc;
}

int co_fn
catch_all_clean(struct pass *p)
{
	return each_cont(p, clean_one);
}

int co_fn
catch_all_quiet(struct pass *p, uint64_t *ret_clock)
{
	int rc = 0;

	*ret_clock = 0;
	for (uint32_t i = 0; rc == 0 && !over(p) && i < pool_map_target_nr(p->pool->map); i++) {
		const struct map_target *t = pool_map_target(p->pool->map, i);
		struct ask a;

		if (!is_source(p, t))
			continue;
		rc = ask_init(&a, p, t->id, CATCH_QUIET, NULL);
		if (rc == 0)
			rc = ask_next(&a);
		if (rc == 0 && a.clock > *ret_clock)
			*ret_clock = a.clock;
		ask_fini(&a);
	}
	return rc != 0 ? rc : over(p) ? -DER_AGAIN : 0;
}

/* --- intents from before --- */

enum { STALE_NR = 64 };

enum stale_kind { STALE_ANY, STALE_PARITY, STALE_FOLD, STALE_FOLD_KNOWN }; /* see stale_kind() */

/* A value that an intent writes. The keys lie in one piece of memory. */
struct stale_value {
	struct vos_oid oid;
	uint8_t *keys;
	uint32_t dkey_len, akey_len;
};

struct stale {
	struct pass *p;
	struct cont_shard *cont;
	uint32_t nr;
	struct {
		struct vos_dtx_ref ref;
		struct vos_oid oid;
		struct stale_value *values; /* of old ones, and those that are asked for */
		uint32_t value_nr;
		bool mute; /* there is more in it, for which nobody can be asked: punches */
		enum stale_kind kind;
	} v[STALE_NR];
};

static void
stale_fini(struct stale *s)
{
	while (s->nr > 0) {
		s->nr--;
		while (s->v[s->nr].value_nr > 0)
			free(s->v[s->nr].values[--s->v[s->nr].value_nr].keys);
		free(s->v[s->nr].values);
	}
}

/* Is there anybody who has what came of it? If the group does not go on now it did not go on
 * without this target either: those that are absent beside it went before it (dtx_others_first()).
 */
static bool
known_elsewhere(const struct stale *s, const struct vos_dtx_key *key)
{
	struct dtx_group group;

	return dtx_redundant(key->oid.id) &&
	       dtx_group_of(s->cont, key->oid.id, key->oid.shard, &group) == 0 &&
	       place_goes_on(&group.shape, group.members);
}

static int
stale_values(struct stale *s, const struct vos_dtx_info *info)
{
	struct stale_value *values = mem_calloc(info->key_nr, sizeof(*values));
	uint32_t nr = 0;

	if (values == NULL)
		return -DER_NOMEM;
	s->v[s->nr - 1].values = values;
	for (uint32_t i = 0; i < info->key_nr; i++) {
		const struct vos_dtx_key *k = &info->keys[i];
		uint8_t *keys;

		if (k->punch || k->akey == NULL || k->dkey_len + k->akey_len > CATCH_KEYS_MAX) {
			s->v[s->nr - 1].mute = true;
			continue;
		}
		keys = mem_alloc(k->dkey_len + k->akey_len);
		if (keys == NULL)
			return -DER_NOMEM;
		memcpy(keys, k->dkey, k->dkey_len);
		memcpy(keys + k->dkey_len, k->akey, k->akey_len);
		values[nr++] = (struct stale_value){
		    .oid = k->oid,
		    .keys = keys,
		    .dkey_len = k->dkey_len,
		    .akey_len = k->akey_len,
		};
		s->v[s->nr - 1].value_nr = nr;
	}
	return 0;
}

/*
 * This target is the first one of several with parity to come back, so it fetches from those with
 * data, which gives no parity. Another one may have entered the parity that it holds here; without
 * this one's that would be of no use.
 *
 * A fold is not left to fetching even if another one gives: should that one lose everything first,
 * the parity before the fold would be all there is here, and its cells are gone.
 */
static enum stale_kind
stale_kind(const struct stale *s, const struct vos_dtx_info *info)
{
	const struct vos_oid *oid = &info->keys[0].oid;
	struct dtx_group g;
	uint32_t among, self;
	bool first;

	if (!dtx_of_group(info, &among) || among == 0 ||
	    dtx_group_of(s->cont, oid->id, oid->shard, &g) != 0 || g.shape.parity_nr < 2)
		return STALE_ANY;
	self = oid->shard - g.first;
	if (self < g.shape.data_nr)
		return STALE_ANY;
	first = catch_giver_after(&g, self, self) == PLACE_NONE;
	if (among % (1u << g.shape.data_nr) == 0)
		return first ? STALE_FOLD : STALE_FOLD_KNOWN;
	return first ? STALE_PARITY : STALE_ANY;
}

static int
stale_see(const struct vos_dtx_info *info, void *arg)
{
	struct stale *s = arg;

	if (info->ref.map_ver >= s->p->up_ver)
		return 0;
	for (uint32_t i = 0; i < info->key_nr; i++)
		if (!known_elsewhere(s, &info->keys[i]))
			return 0;
	if (s->nr == STALE_NR)
		return 1;
	s->v[s->nr].ref = info->ref;
	s->v[s->nr].kind = stale_kind(s, info);
	s->v[s->nr++].oid = info->keys[0].oid;
	if (info->ref.epoch > s->p->lo && s->v[s->nr - 1].kind == STALE_ANY)
		return 0;
	return stale_values(s, info);
}

/* Does the member of the value's group still have it, exactly as the attempt wrote it? */
static int co_fn
has_value(const struct stale *s, uint64_t epoch, const struct stale_value *value,
	  const struct dtx_group *g, uint32_t m, bool *ret_yes)
{
	struct ask a;
	int rc = ask_init(&a, s->p, g->members[m].target_id, CATCH_WAS, s->cont->uuid);

	a.m.oid = value->oid.id;
	a.m.shard = g->first + m;
	a.m.lo = epoch;
	a.m.dkey = value->keys;
	a.m.dkey_len = value->dkey_len;
	a.m.akey = value->keys + value->dkey_len;
	a.m.akey_len = value->akey_len;
	if (rc == 0)
		rc = ask_next(&a);
	ask_fini(&a);
	/* it has, as far as anybody still knows, if it is aggregated there */
	*ret_yes = rc == -DER_TX_RESTART || a.found;
	return rc == -DER_TX_RESTART ? 0 : rc;
}

/*
 * The change was committed: was it this attempt? The client may have repeated it, and a later one
 * was committed without this target. That one is fetched, and so is what has overwritten this one;
 * but not what is left of it: of a transaction any value may be the one that is. All live members
 * are clean by now, so one of each group can tell.
 *
 * Coded data do not keep their epochs, and punches are not asked for, so they cannot tell. An
 * attempt too many is hidden by the one that counted, one too few is lost.
 */
static int co_fn
was_this_one(const struct stale *s, uint32_t i, bool *ret_yes)
{
	int rc = 0;

	*ret_yes = s->v[i].mute;
	for (uint32_t k = 0; rc == 0 && !*ret_yes && k < s->v[i].value_nr; k++) {
		const struct stale_value *value = &s->v[i].values[k];
		struct dtx_group g;
		uint32_t m = 0;

		rc = dtx_group_of(s->cont, value->oid.id, value->oid.shard, &g);
		if (rc != 0)
			break;
		*ret_yes = g.shape.parity_nr != 0;
		while (m < g.shape.group_size &&
		       (g.members[m].absent ||
			dtx_is_self(s->p->svc, s->cont, g.members[m].target_id)))
			m++;
		if (!*ret_yes && m < g.shape.group_size)
			rc = has_value(s, s->v[i].ref.epoch, value, &g, m, ret_yes);
	}
	return rc;
}

/*
 * Was a change committed that is older than what is fetched? It was decided while this target was
 * still heard of, but for it. What a live member has forgotten was committed: a refusal would have
 * been answered only after the intent here was gone.
 */
static int co_fn
old_committed(const struct stale *s, uint32_t i, bool *ret_yes)
{
	struct dtx_svc *svc = s->p->svc;
	struct dtx_ref ref = dtx_wire_ref(&s->v[i].ref);
	uint64_t deadline = xs_now_ns(svc->xs) + DTX_ASK_MS * 1000000ull;
	struct dtx_group g;
	int rc = dtx_group_of(s->cont, s->v[i].oid.id, s->v[i].oid.shard, &g);

	*ret_yes = false;
	for (uint32_t m = 0; rc == 0 && !*ret_yes && m < g.shape.group_size; m++) {
		uint8_t state;

		if (g.members[m].absent || dtx_is_self(svc, s->cont, g.members[m].target_id))
			continue;
		rc = dtx_resolve_call(svc, s->cont, g.members[m].target_id, DTX_COLLECT, &ref, 1,
				      s->p->map_ver, deadline, &state);
		if (rc == 0 && (state == DTX_ST_ACTIVE || state == DTX_ST_PREPARED))
			rc = -DER_AGAIN;
		*ret_yes = rc == 0 && state == DTX_ST_COMMITTED;
		if (*ret_yes && s->v[i].value_nr > 0)
			return was_this_one(s, i, ret_yes);
	}
	return rc;
}

/* Has one of those who give a value of exactly this attempt? They are clean, and aggregate nothing
 * that this target lacks; what none of them has any more is hidden by what is fetched. */
static int co_fn
givers_have(const struct stale *s, uint32_t i, bool *ret_yes)
{
	struct dtx_group g;
	uint32_t self, giver, first, end;
	int rc = dtx_group_of(s->cont, s->v[i].oid.id, s->v[i].oid.shard, &g);

	*ret_yes = false;
	if (rc != 0)
		return rc;
	self = s->v[i].oid.shard - g.first;
	giver = catch_giver_after(&g, self, self);
	first = giver == PLACE_NONE ? 0 : giver;
	end = giver == PLACE_NONE ? g.shape.data_nr : giver + 1;
	for (uint32_t k = 0; rc == 0 && k < s->v[i].value_nr; k++)
		for (uint32_t m = first; rc == 0 && !*ret_yes && m < end; m++)
			rc = has_value(s, s->v[i].ref.epoch, &s->v[i].values[k], &g, m, ret_yes);
	return rc;
}

static int co_fn
settle_stale(const struct stale *s, struct vos_cont *vos, uint32_t i)
{
	const struct vos_dtx_ref *ref = &s->v[i].ref;
	bool committed = false;
	int rc = 0;

	if (s->v[i].kind == STALE_FOLD)
		committed = true; /* as it would have done as the next leader */
	else if (ref->epoch <= s->p->lo)
		rc = old_committed(s, i, &committed);
	else if (s->v[i].kind != STALE_ANY)
		rc = givers_have(s, i, &committed);
	if (rc == -DER_CSUM && s->v[i].kind == STALE_FOLD_KNOWN)
		rc = 0; /* fetching has that giver mended, and finds another */
	if (rc == 0)
		rc = committed ? vos_dtx_commit(vos, ref) : vos_dtx_abort(vos, ref);
	dtx_log_state(ref, committed ? "committed on return" : "aborted on return", rc);
	if (rc == 0 && committed)
		s->p->svc->ops->wrote(s->p->svc->ops_arg, s->cont);
	/* told of in this moment */
	return rc == -DER_MISMATCH || rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
drop_stale(struct pass *p, struct cont_shard *cont)
{
	struct stale *s = mem_new(struct stale);
	struct vos_dtx_id after = {{0}};
	struct vos_cont *vos;
	bool full = true;
	int rc = s == NULL ? -DER_NOMEM : cont_vos(cont, false, &vos);

	while (rc == 0 && vos != NULL && full) {
		*s = (struct stale){.p = p, .cont = cont};
		rc = vos_dtx_list(vos, 1u << VOS_DTX_PREPARED, &after, stale_see, s);
		for (uint32_t i = 0; rc == 0 && i < s->nr; i++)
			rc = settle_stale(s, vos, i);
		full = s->nr == STALE_NR;
		stale_fini(s);
	}
	free(s);
	return rc;
}

static int co_fn
drop_all_stale(struct pass *p)
{
	struct catch_conts c = {0};
	int rc = vos_cont_list(p->pool->vos, catch_conts_add, &c);

	for (uint32_t i = 0; rc == 0 && i < c.nr && !over(p); i++) {
		struct cont_shard *cont;

		rc = cont_enter_known(p->svc->conts, p->pool->uuid, c.v[i], &cont);
		if (rc == 0) {
			rc = dtx_know(p->svc, cont);
			if (rc == 0)
				rc = drop_stale(p, cont);
			cont_leave(cont);
		}
		if (rc == -DER_NO_HDL)
			rc = 0;
	}
	free(c.v);
	return rc != 0 ? rc : over(p) ? -DER_AGAIN : 0;
}

/* --- objects --- */

struct fetch {
	struct pass *p;
	struct cont_shard *cont;
	uint32_t target_id;
	struct vos_oid from, to;
	uint32_t member; /* of the group: this target */
	bool computed;   /* as in struct catch_into */
	struct co_sem *sem;
};

static int co_fn fetch_punches(const struct fetch *f, struct vos_cont *vos);

/* The next answer, entered. In a rebuild a stripe that it names may be overwritten before it is
 * computed; the same question then brings what replaced it. */
static int co_fn
fetch_answer(struct fetch *f, struct ask *a, struct catch_into *into)
{
	uint32_t pos_len = a->m.pos_len;
	uint8_t pos[CATCH_POS_MAX];

	memcpy(pos, a->pos, pos_len);
	for (uint32_t n = 0;; n++) {
		int rc = ask_next(a);

		if (rc != 0)
			return rc;
		rc = catch_apply(into, a->buf, a->len);
		if (rc == -DER_CSUM && !vos_anew_is(&f->to))
			(void)dtx_mend(f->p->svc, f->p->pool->uuid, f->cont->uuid, f->to.id,
				       f->to.shard);
		if (rc != -DER_FETCH_AGAIN || f->p->wants == NULL || n == CATCH_REASKS)
			return rc;
		if (n > 0) { /* or the whole object was punched */
			co_sleep_ns(CATCH_REASK_MS * 1000000ull);
			rc = fetch_punches(f, into->vos);
			if (rc != 0)
				return rc;
		}
		memcpy(a->pos, pos, pos_len);
		a->m.pos_len = pos_len;
	}
}

/* While clients use this target, one answer at a time, and then as long a pause as it took. */
static int co_fn
fetch_gently(struct fetch *f, struct ask *a, struct catch_into *into)
{
	struct dtx_svc *svc = f->p->svc;
	uint64_t begin_ns;
	int rc;

	if (f->p->throttle == NULL || !svc->ops->busy(svc->ops_arg))
		return fetch_answer(f, a, into);
	co_mutex_lock(f->p->throttle);
	begin_ns = xs_now_fresh_ns(svc->xs);
	rc = fetch_answer(f, a, into);
	if (rc == 0 && svc->ops->busy(svc->ops_arg))
		co_sleep_ns(xs_now_fresh_ns(svc->xs) - begin_ns);
	co_mutex_unlock(f->p->throttle);
	return rc;
}

static int co_fn
fetch_obj(struct fetch *f)
{
	struct catch_into into = {.svc = f->p->svc,
				  .cont = f->cont,
				  .oid = f->to,
				  .was_there =
				      f->p->lo > 0 && !vos_anew_is(&f->to) && f->p->wants == NULL};
	struct move_stats *stats = f->p->stats;
	struct ask a;
	int rc = cont_vos(f->cont, true, &into.vos);

	if (rc == 0)
		rc = catch_coded_init(&into.coded, f->cont, f->from.id, f->from.shard, f->member);
	if (rc != 0)
		return rc;
	rc = ask_init(&a, f->p, f->target_id, CATCH_PULL, f->cont->uuid);
	a.m.oid = f->from.id;
	a.m.shard = f->from.shard;
	a.m.to = f->member;
	do {
		if (rc == 0)
			rc = fetch_gently(f, &a, &into);
		/* What the giver remembers beside snapshots, the others may have let go of. */
		if (rc == 0 && into.from_others &&
		    a.exact_from < vos_pool_max_epoch(f->cont->pool->vos))
			a.exact_from = vos_pool_max_epoch(f->cont->pool->vos);
		into.from_others = false;
		if (rc == 0) /* nobody reads here yet */
			rc = vos_cont_set_exact_from(into.vos, a.exact_from);
		if (rc == 0 && stats != NULL)
			stats->bytes += a.len + into.computed_bytes;
		into.computed_bytes = 0;
	} while (rc == 0 && a.more);
	ask_fini(&a);
	if (rc == 0 && !into.full)
		log_debug(SHARD_F ": caught up since @%lx, from shard %u",
			  SHARD_P(f->to.id, f->to.shard), f->p->lo, f->from.shard);
	else
		log_debug(SHARD_F ": not caught up from shard %u: %s",
			  SHARD_P(f->to.id, f->to.shard), f->from.shard,
			  err_name(rc != 0 ? rc : -DER_NOSPACE));
	if (rc != 0)
		snprintf(f->p->at, sizeof(f->p->at), SHARD_F, SHARD_P(f->to.id, f->to.shard));
	if (rc == 0 && stats != NULL) {
		stats->obj_nr +=
		    f->p->wants == NULL || f->p->lo == 0; /* once, not in every round */
		stats->rec_nr += into.rec_nr;
	}
	f->p->full |= into.full;
	f->computed = into.computed;
	return rc;
}

/* Who gives to a member: the first after `from` in the circle that lacks nothing; of coded data the
 * first that has parity, or if there is none (PLACE_NONE) every one that has data. */
uint32_t
catch_giver_after(const struct dtx_group *g, uint32_t self, uint32_t from)
{
	uint32_t size = g->shape.group_size,
		 data_nr = g->shape.parity_nr > 0 ? g->shape.data_nr : 0;

	for (uint32_t m = (from + 1) % size; m != self; m = (m + 1) % size) {
		if (!g->members[m].absent && m >= data_nr)
			return m;
	}
	return PLACE_NONE;
}

/* The giver's copy is damaged: is there another one? */
static bool
other_giver(struct fetch *f)
{
	struct dtx_group g;
	uint32_t m;

	if (over(f->p) || dtx_group_of(f->cont, f->from.id, f->from.shard, &g) != 0)
		return false;
	m = catch_giver_after(&g, f->member, f->from.shard - g.first);
	if (m == PLACE_NONE)
		return false;
	f->from.shard = g.first + m;
	f->target_id = g.members[m].target_id;
	return true;
}

static int co_fn
fetch_run(void *arg)
{
	struct fetch *f = arg;
	int rc;

	do
		rc = fetch_obj(f);
	while (rc == -DER_CSUM && other_giver(f));
	co_sem_put(f->sem);
	free(f);
	return rc;
}

/* Is the shard there ours to fetch, and is it for us? */
static bool
wanted(const struct pass *p, const struct cont_shard *cont, uint32_t target_id,
       const struct vos_oid *from, uint32_t *ret_shard, uint32_t *ret_member)
{
	uint32_t self = PLACE_NONE, giver, m;
	struct dtx_group g;

	if (!dtx_redundant(from->id) || dtx_group_of(cont, from->id, from->shard, &g) != 0)
		return false;
	for (uint32_t i = 0; i < g.shape.group_size; i++) {
		if (dtx_is_self(p->svc, cont, g.members[i].target_id))
			self = i;
	}
	/* a group that does not go on did not without us (known_elsewhere()) */
	if (self == PLACE_NONE || !place_goes_on(&g.shape, g.members))
		return false;
	if (move_check_loss(cont, from->id, from->shard) == -DER_DATA_LOSS)
		return false;
	*ret_shard = g.first + self;
	*ret_member = self;
	m = from->shard - g.first;
	giver = catch_giver_after(&g, self, self);
	return g.members[m].target_id == target_id && !g.members[m].absent &&
	       (giver == m || giver == PLACE_NONE);
}

static int co_fn
obj_begin_fetch(struct pass *p, uint32_t target_id, struct cont_shard *cont, struct codec_rd *rd,
		struct co_sem *sem, struct co_group *group)
{
	struct vos_oid from = {{0}}, to;
	struct vos_epoch_op *punch;
	struct vos_cont *vos;
	struct fetch *f;
	uint32_t nr, member;
	int rc, want;

	from.id.hi = codec_rd_u64(rd);
	from.id.lo = codec_rd_u64(rd);
	from.shard = codec_rd_u32(rd);
	rc = catch_punches_get(rd, &punch, &nr);
	if (rc != 0)
		return rc;
	to = from;
	if (rd->err != 0 || over(p))
		want = rd->err != 0 ? -DER_PROTO : -DER_AGAIN;
	else if (p->wants != NULL)
		want = p->wants(p, cont, target_id, &from, &to.shard, &member);
	else
		want = wanted(p, cont, target_id, &from, &to.shard, &member);
	if (want <= 0) {
		free(punch);
		return want;
	}
	if (nr > 0)
		rc = cont_vos(cont, true, &vos);
	if (rc == 0 && nr > 0)
		rc = catch_punch(vos, &to, NULL, NULL, punch, nr);
	free(punch);
	f = rc == 0 ? mem_new(struct fetch) : NULL;
	if (f == NULL)
		return rc != 0 ? rc : -DER_NOMEM;
	*f = (struct fetch){.p = p,
			    .cont = cont,
			    .target_id = target_id,
			    .from = from,
			    .to = to,
			    .member = member,
			    .sem = sem};
	co_sem_get(sem);
	rc = co_group_spawn(group, fetch_run, f);
	if (rc != 0) {
		co_sem_put(sem);
		free(f);
	}
	return rc;
}

static int co_fn
fetch_one(struct pass *p, uint32_t target_id, struct cont_shard *cont)
{
	struct co_group group;
	struct co_sem sem;
	struct ask a;
	int rc = ask_init(&a, p, target_id, CATCH_OBJS, cont->uuid), rc2;

	co_group_init(&group);
	co_sem_init(&sem, p->wants != NULL ? CATCH_MOVE_WIDTH : CATCH_WIDTH);
	do {
		struct codec_rd rd;

		if (rc == 0)
			rc = ask_next(&a);
		if (rc != 0)
			break;
		codec_rd_init(&rd, a.buf, a.len);
		while (rc == 0 && codec_rd_left(&rd) > 0)
			rc = obj_begin_fetch(p, target_id, cont, &rd, &sem, &group);
	} while (rc == 0 && a.more);
	rc2 = co_group_join(&group);
	ask_fini(&a);
	return rc != 0 ? rc : rc2;
}

int co_fn
catch_all_objects(struct pass *p)
{
	int rc = each_cont(p, fetch_one);

	return rc == 0 && p->full ? -DER_NOSPACE : rc;
}

static int co_fn
ids_one(struct pass *p, uint32_t target_id, struct cont_shard *cont)
{
	uint64_t now = hlc_from_ns(env_real_ns(xs_env(p->svc->xs)));
	struct vos_cont *vos;
	struct ask a;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc; /* no shard of it is here */
	rc = ask_init(&a, p, target_id, CATCH_IDS, cont->uuid);
	do {
		struct codec_rd rd;

		if (rc == 0)
			rc = ask_next(&a);
		if (rc != 0)
			break;
		codec_rd_init(&rd, a.buf, a.len);
		while (rc == 0 && codec_rd_left(&rd) > 0) {
			struct vos_ids ids;

			ids.client[0] = codec_rd_u64(&rd);
			ids.client[1] = codec_rd_u64(&rd);
			ids.window = codec_rd_u64(&rd);
			codec_rd_bytes(&rd, ids.record, sizeof(ids.record));
			rc = rd.err != 0 ? -DER_PROTO : vos_ids_merge(vos, &ids, now);
		}
	} while (rc == 0 && a.more);
	ask_fini(&a);
	return rc;
}

int co_fn
catch_all_ids(struct pass *p)
{
	return each_cont(p, ids_one);
}

/* --- one object --- */

/* Punches of an object are told of where it is listed: so the list begins in front of it. */
static int co_fn
fetch_punches(const struct fetch *f, struct vos_cont *vos)
{
	daos_obj_id_t id = f->from.id;
	struct vos_anchor before = {0};
	struct codec_rd rd;
	struct ask a;
	int rc = ask_init(&a, f->p, f->target_id, CATCH_OBJS, f->cont->uuid);

	id.hi -= id.lo == 0;
	id.lo--;
	vos_anchor_after(&before, id);
	memcpy(a.pos, &before, sizeof(before));
	a.m.pos = a.pos;
	a.m.pos_len = sizeof(before);
	if (rc == 0)
		rc = ask_next(&a);
	codec_rd_init(&rd, a.buf, rc == 0 ? a.len : 0);
	while (rc == 0 && codec_rd_left(&rd) > 0) {
		struct vos_epoch_op *punch;
		struct vos_oid oid = {{0}};
		uint32_t nr;

		oid.id.hi = codec_rd_u64(&rd);
		oid.id.lo = codec_rd_u64(&rd);
		oid.shard = codec_rd_u32(&rd);
		rc = catch_punches_get(&rd, &punch, &nr);
		if (rc != 0)
			break;
		if (rd.err != 0)
			rc = -DER_PROTO;
		else if (oid.id.hi != f->from.id.hi || oid.id.lo != f->from.id.lo)
			rd.p = rd.end;
		else if (oid.shard == f->from.shard)
			rc = catch_punch(vos, &f->to, NULL, NULL, punch, nr);
		free(punch);
	}
	ask_fini(&a);
	return rc;
}

static struct pass
pass_alone(struct dtx_svc *svc, const struct cont_shard *cont, uint64_t lo)
{
	return (struct pass){.svc = svc,
			     .pool = cont->pool,
			     .map_ver = cont->pool->map_ver,
			     .up_ver = cont->pool->map_ver,
			     .lo = lo};
}

int co_fn
catch_settle(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g, uint32_t from,
	     daos_obj_id_t id, uint64_t settled)
{
	struct pass p = pass_alone(svc, cont, settled);
	struct ask a;
	int rc = ask_init(&a, &p, g->members[from].target_id, CATCH_SETTLE, cont->uuid);

	a.m.oid = id;
	a.m.shard = g->first + from;
	if (rc == 0)
		rc = ask_next(&a);
	ask_fini(&a);
	return rc;
}

int co_fn
catch_object(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g, uint32_t from,
	     uint32_t self, daos_obj_id_t id, const struct vos_oid *to, uint64_t settled,
	     uint64_t lo)
{
	struct pass p = pass_alone(svc, cont, lo);
	struct fetch f = {.p = &p,
			  .cont = cont,
			  .target_id = g->members[from].target_id,
			  .from = {.id = id, .shard = g->first + from},
			  .to = *to,
			  .member = self};
	struct vos_cont *vos;
	int rc = catch_settle(svc, cont, g, from, id, settled);

	if (rc == 0)
		rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = fetch_punches(&f, vos);
	if (rc == 0)
		rc = fetch_obj(&f);
	return rc == 0 && f.computed ? DTX_COMPUTED : rc;
}

/* --- a pool --- */

/*
 * Who went away after this target may have what nobody else here has: it must be back first. (A
 * group of which nobody is left takes no changes; of those that went, the last one has them all.)
 */
bool
dtx_others_first(const struct dtx_svc *svc, const struct pool_shard *pool)
{
	uint32_t nr = pool_map_target_nr(pool->map), own_fseq = 0;

	for (uint32_t i = 0; i < nr; i++) {
		const struct map_target *t = pool_map_target(pool->map, i);

		if (svc->ops->is_self(svc->ops_arg, t))
			own_fseq = t->fseq;
	}
	for (uint32_t i = 0; i < nr; i++) {
		const struct map_target *t = pool_map_target(pool->map, i);

		if (t->lacks_from != 0 && t->fseq > own_fseq)
			return true;
	}
	return false;
}

static bool
pass_begin(struct pass *p, struct dtx_svc *svc, struct pool_shard *pool)
{
	*p = (struct pass){.svc = svc, .pool = pool, .map_ver = pool->map_ver};
	if (pool->map == NULL || dtx_self_of(svc, pool, &p->up_ver) != DTX_SELF_BEHIND)
		return false;
	for (uint32_t i = 0; i < pool_map_target_nr(pool->map); i++) {
		const struct map_target *t = pool_map_target(pool->map, i);

		if (svc->ops->is_self(svc->ops_arg, t))
			p->lo = t->lacks_from - 1;
	}
	return true;
}

static struct pass *
at(struct pass *p, const char *step)
{
	snprintf(p->at, sizeof(p->at), "%s", step);
	return p;
}

static int co_fn
pass_run(struct pass *p)
{
	uint64_t begin = xs_now_ns(p->svc->xs);
	int rc;

	if (over(at(p, "no lease")) ||
	    dtx_others_first(p->svc, at(p, "ranks that went later come first")->pool))
		return -DER_AGAIN;
	if (p->pool->caught_ver != p->up_ver) {
		struct move_stats missed = {0};

		/* A copy of everything counts as a rebuild. */
		p->stats = p->lo == 0 ? &p->pool->move : &missed;
		rc = each_cont(at(p, "undecided changes of others"), clean_one);
		if (rc == 0)
			rc = drop_all_stale(at(p, "undecided changes here"));
		if (rc == 0)
			rc = catch_all_objects(at(p, "list of objects"));
		if (rc == 0)
			rc = each_cont(at(p, "identities of operations"), ids_one);
		if (rc == 0)
			rc = p->svc->ops->clock(p->svc->ops_arg, vos_pool_max_epoch(p->pool->vos));
		if (rc != 0)
			return rc;
		log_note("caught up: %lu objects, %lu bytes in %lu ms", p->stats->obj_nr,
			 p->stats->bytes, (xs_now_ns(p->svc->xs) - begin) / 1000000);
		p->pool->caught_ver = p->up_ver;
	}
	return p->svc->ops->caught_up(p->svc->ops_arg, at(p, "management service")->pool,
				      p->up_ver);
}

/* Passes fail while maps change; an operator needs to know when they go on failing. */
static void
pass_failed(const struct pass *p, int rc, bool late)
{
	char pool[UUID_STR_LEN];

	uuid_unparse_lower(p->pool->uuid, pool);
	if (rc == -DER_TX_RESTART)
		log_every(60000, LOG_LVL_ERR,
			  "pool %s: cannot catch up: what is missed since %lx is not kept any more",
			  pool, p->lo);
	else if (rc == -DER_NOSPACE)
		log_every(60000, LOG_LVL_WARN,
			  "pool %s: cannot catch up: what is missed finds no room here", pool);
	else if (late)
		log_every(60000, LOG_LVL_WARN, "pool %s: still not caught up: %s: " ERR_F, pool,
			  p->at, ERR_P(rc));
	else
		log_debug("pool %s: not caught up yet: %s: " ERR_F, pool, p->at, ERR_P(rc));
}

struct pick {
	struct dtx_svc *svc;
	struct pool_shard *pool;
	uint32_t skip;
};

static void
pick_behind(struct pool_shard *pool, void *arg)
{
	struct pick *pick = arg;
	struct pass p;

	if (pick->pool != NULL || !pass_begin(&p, pick->svc, pool) || pick->skip-- > 0)
		return;
	if (pool_shard_reenter(pool) == 0)
		pick->pool = pool;
}

/* One attempt at each pool that is behind. Returns whether there were any. */
static bool co_fn
catch_round(struct dtx_svc *svc, bool late)
{
	bool any = false;

	for (uint32_t n = 0; !svc->stopping; n++) {
		struct pick pick = {.svc = svc, .skip = n};
		struct pass p;
		int rc;

		pool_tab_walk(svc->conts->pools, pick_behind, &pick);
		if (pick.pool == NULL)
			break;
		any = true;
		rc = pass_begin(&p, svc, pick.pool) ? pass_run(&p) : 0;
		if (rc != 0)
			pass_failed(&p, rc, late);
		pool_shard_leave(pick.pool);
	}
	return any;
}

void co_fn
dtx_catch_run(struct dtx_svc *svc)
{
	uint64_t since = xs_now_ns(svc->xs); /* the map is the same */

	while (!svc->stopping) {
		if (svc->map_changed)
			since = xs_now_ns(svc->xs);
		svc->map_changed = false;
		if (catch_round(svc, xs_now_ns(svc->xs) - since > CATCH_LATE_MS * 1000000ull)) {
			uint64_t until = xs_now_ns(svc->xs) + CATCH_AGAIN_MS * 1000000ull;

			while (!svc->stopping && !svc->map_changed && xs_now_ns(svc->xs) < until)
				co_waitq_wait(&svc->catch_wake, until);
		} else if (!svc->map_changed && !svc->stopping) {
			co_waitq_wait(&svc->catch_wake, 0);
		}
	}
}
