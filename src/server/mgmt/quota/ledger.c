/*
 * Keeps the ledger (ledger.h), in which the leader adds up the usage that the ranks report.
 *
 * An account is a container or a project directory, and has one share for each rank. A tally is a
 * sum to which a limit applies: that of the account, of its owner, or of its group. Each change of
 * a share is added to the tallies as a difference, so nothing is ever summed again.
 *
 * Reports (grant.c) change the ledger, and queries (svc_usage.c) read it. ledger_of() brings the
 * ledger in step with the replicated state before each use. After a change of a pool's map, shards
 * may be counted twice for a while, so usage is then capped: it grows only by what is spent.
 */
#include "server/mgmt/quota/ledger.h"

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/code_probe.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "cluster/map/rule.h"
#include "proto/leases.h"

enum { UNSURE_MS = LEASE_MS }; /* an engine that serves has renewed its lease by then */

struct owner {
	struct hnode node;
	struct tally tally;
	uint32_t kind;
	char name[];
};

/* --- sums --- */

/* Add differences to a tally. Only POSIX containers count files for their owners, because the keys
 * of other layouts are no files. */
static void
tally_add(struct tally *t, const struct tally *change, bool with_files)
{
	for (int u = 0; u < (with_files ? QUOTA_UNIT_NR : QUOTA_FILES); u++) {
		t->used[u] += change->used[u];
		t->reserved[u] += change->reserved[u];
	}
	t->holder_nr += change->holder_nr;
}

static void
account_add(struct account *a, const struct tally *change)
{
	for (int i = 0; i < TALLY_NR; i++)
		if (a->tallies[i] != NULL)
			tally_add(a->tallies[i], change, i == 0 || a->posix);
}

/* Bring own.used in step with the shares and the cap. */
static void
account_update(struct account *a)
{
	struct tally change = {0};

	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		bool by_cap =
		    a->capped[u] && (a->cap[u] < a->measured[u] || a->pool->unsure_until_ns != 0);

		change.used[u] = (by_cap ? a->cap[u] : a->measured[u]) - a->own.used[u];
	}
	account_add(a, &change);
}

static bool
holds(const struct share *s)
{
	return (s->held[QUOTA_BYTES] | s->held[QUOTA_FILES]) != 0;
}

void
ledger_share_set(struct account *a, struct share *s, const struct share *to)
{
	a->measured[QUOTA_BYTES] += to->scm_bytes + to->nvme_bytes - s->scm_bytes - s->nvme_bytes;
	a->measured[QUOTA_FILES] += to->entries - s->entries;
	account_update(a);
	account_add(a, &(struct tally){
			   .reserved = {to->held[QUOTA_BYTES] - s->held[QUOTA_BYTES],
					to->held[QUOTA_FILES] - s->held[QUOTA_FILES]},
			   .holder_nr = (uint64_t)holds(to) - holds(s),
		       });
	a->scm_bytes += to->scm_bytes - s->scm_bytes;
	a->uncounted_nr += to->uncounted - s->uncounted;
	*s = *to;
}

void
ledger_spend(struct ledger *l, struct account *a, const Quota__Amount *spent)
{
	if (spent == NULL || (spent->bytes | spent->files) == 0)
		return;
	a->spent[QUOTA_BYTES] += spent->bytes;
	a->spent[QUOTA_FILES] += spent->files;
	account_add(a, &(struct tally){.reserved = {spent->bytes, spent->files}});
	if (list_empty(&a->spending))
		list_push_back(&l->spending, &a->spending);
}

static void
release(struct account *a, uint64_t amount[QUOTA_UNIT_NR])
{
	account_add(a, &(struct tally){.reserved = {-amount[QUOTA_BYTES], -amount[QUOTA_FILES]}});
	amount[QUOTA_BYTES] = amount[QUOTA_FILES] = 0;
}

static void
account_free(struct ledger *l, struct account *a)
{
	a->capped[QUOTA_BYTES] = a->capped[QUOTA_FILES] = false;
	account_update(a);
	for (uint32_t i = 0; i < a->share_nr; i++)
		ledger_share_set(a, &a->shares[i], &(struct share){0});
	release(a, a->spent);
	release(a, a->settling);
	htable_remove(&l->accounts, &a->node.hnode);
	list_del(&a->link);
	list_del(&a->spending);
	free(a->shares);
	free(a);
}

void
ledger_settle_begin(struct ledger *l)
{
	list_for_each_entry (a, struct account, spending, &l->spending) {
		for (int u = 0; u < QUOTA_UNIT_NR; u++) {
			a->settling[u] += a->spent[u];
			a->spent[u] = 0;
		}
	}
}

void
ledger_settle_end(struct ledger *l)
{
	list_for_each_entry_safe (a, struct account, spending, &l->spending) {
		a->cap[QUOTA_BYTES] += a->settling[QUOTA_BYTES];
		a->cap[QUOTA_FILES] += a->settling[QUOTA_FILES] * ENTRY_UNIT;
		account_update(a);
		release(a, a->settling);
		if ((a->spent[QUOTA_BYTES] | a->spent[QUOTA_FILES]) != 0)
			continue;
		list_del(&a->spending);
		if (a->share_nr == 0 && !a->pool->capped && !a->has_dropped)
			account_free(l, a);
	}
}

/* --- which limits apply to an account --- */

static int
owner_tally(struct ledger_pool *p, const struct st_pool *pool, uint32_t kind, const char *name,
	    struct tally **ret_tally)
{
	uint64_t hash = state_label_hash(name), limit[QUOTA_UNIT_NR];
	struct owner *o = NULL;

	limits_of(&pool->limits, kind, 0, name, limit);
	if ((limit[QUOTA_BYTES] | limit[QUOTA_FILES]) == 0)
		return 0;
	for (struct hnode *n = htable_first(&p->owners, hash); n != NULL; n = htable_next(n))
		if (((struct owner *)n)->kind == kind &&
		    strcmp(((struct owner *)n)->name, name) == 0)
			o = (struct owner *)n;
	if (o == NULL) {
		o = mem_calloc(1, sizeof(*o) + strlen(name) + 1);
		if (o == NULL)
			return -DER_NOMEM;
		o->kind = kind;
		strcpy(o->name, name);
		htable_insert(&p->owners, &o->node, hash);
	}
	memcpy(o->tally.limit, limit, sizeof(limit));
	*ret_tally = &o->tally;
	return 0;
}

static bool
has_limit(const struct account *a, int unit)
{
	for (int i = 0; i < TALLY_NR; i++)
		if (a->tallies[i] != NULL && a->tallies[i]->limit[unit] != 0)
			return unit == QUOTA_BYTES || a->posix;
	return false;
}

/* Look up the limits that apply to the account, and add it to the tallies of its owner and group.
 * It must not be in those yet. */
static int
account_link(struct account *a, const struct st_cont *cont)
{
	uint32_t project = a->node.key.project;
	const struct st_limit *row = limits_find(&cont->limits, QUOTA_PROJECT, project, "");
	Mgmt__PropGetRep *rep;
	const Mgmt__Prop *layout;
	int rc = 0;

	a->tallies[1] = a->tallies[2] = NULL;
	if (cont->pool->limits.version == 0)
		return 0;
	limits_of(&cont->limits, project != 0 ? QUOTA_PROJECT : QUOTA_CONTAINER, project, "",
		  a->own.limit);
	rep = prop_unpack(&cont->props);
	if (rep == NULL)
		return -DER_NOMEM;
	layout = prop_find(rep->props, rep->n_props, DAOS_PROP_CO_LAYOUT_TYPE);
	a->posix = layout != NULL && layout->num == DAOS_PROP_CO_LAYOUT_POSIX;
	for (int i = 1; rc == 0 && i < TALLY_NR; i++) {
		const Mgmt__Prop *prop =
		    prop_find(rep->props, rep->n_props,
			      i == 1 ? DAOS_PROP_CO_OWNER : DAOS_PROP_CO_OWNER_GROUP);
		const char *name = project != 0 || prop == NULL ? NULL : prop->str;

		if (i == 1 && row != NULL &&
		    (prop == NULL || strcmp(row->user ?: "", prop->str) != 0))
			name = row->user;
		if (name != NULL && (i != 1 || project != 0 || cont_counts_for_owner(cont)))
			rc = owner_tally(a->pool, cont->pool, i == 1 ? QUOTA_USER : QUOTA_GROUP,
					 name, &a->tallies[i]);
		if (a->tallies[i] != NULL)
			tally_add(a->tallies[i], &a->own, a->posix);
	}
	mgmt__prop_get_rep__free_unpacked(rep, NULL);
	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		if (!has_limit(a, u))
			a->limited_round[u] = 0;
		else if (a->limited_round[u] == 0)
			a->limited_round[u] = a->pool->ready_round;
	}
	return rc;
}

/* Look up the limits of all accounts of the pool again. Their containers must all exist. */
static int
pool_relink(struct ledger *l, struct ledger_pool *p, const struct st_pool *pool)
{
	int rc = 0;

	p->ready_round = l->round + 1; /* so far nobody was charged under these limits */
	htable_for_each (o, struct owner, node, &p->owners)
		o->tally = (struct tally){.least_over = {o->tally.least_over[QUOTA_BYTES],
							 o->tally.least_over[QUOTA_FILES]}};
	list_for_each_entry (a, struct account, link, &p->accounts)
		if (account_link(a, state_cont(pool, a->node.key.cont)) != 0)
			rc = -DER_NOMEM;
	if (rc == 0)
		p->limits_version = pool->limits.version;
	return rc;
}

/* --- shares --- */

static uint32_t
last_out_seq(const struct st_pool *pool)
{
	uint32_t last = 0;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		last = t->out_seq > last ? t->out_seq : last;
	return last;
}

static struct ledger_pool *
pool_get(struct ledger *l, const struct st_pool *pool)
{
	struct ledger_pool *p;
	bool found;
	uint32_t pos = uvec_pos(&l->pools, pool->uuid, &found);

	if (found)
		return l->pools.v[pos];
	p = mem_new(struct ledger_pool);
	if (p == NULL)
		return NULL;
	uuid_copy(p->uuid, pool->uuid);
	list_init(&p->accounts);
	htable_init(&p->owners);
	p->limits_version = pool->limits.version;
	p->ready_round = l->round;
	p->last_out_seq = last_out_seq(pool);
	p->layout_version = pool->move.layout_ver;
	if (uvec_insert(&l->pools, p) == 0)
		return p;
	free(p);
	return NULL;
}

static struct account *
account_new(struct ledger *l, const struct st_cont *cont, const struct quota_key *key)
{
	struct ledger_pool *p = pool_get(l, cont->pool);
	struct account *a = p != NULL ? mem_new(struct account) : NULL;

	if (a == NULL)
		return NULL;
	a->pool = p;
	a->tallies[0] = &a->own;
	list_init(&a->spending);
	list_push_back(&p->accounts, &a->link);
	quota_node_insert(&l->accounts, &a->node, key);
	if (account_link(a, cont) == 0)
		return a;
	account_free(l, a);
	return NULL;
}

const struct tally *
ledger_owner(struct ledger *l, const struct st_pool *pool, uint32_t kind, const char *name)
{
	struct ledger_pool *p = pool_get(l, pool);
	struct tally *t = NULL;

	return p != NULL && owner_tally(p, pool, kind, name, &t) == 0 ? t : NULL;
}

struct account *
ledger_find(const struct ledger *l, const struct st_cont *cont, uint32_t project)
{
	struct quota_key key = quota_key_of(cont->pool->uuid, cont->uuid, project);

	return quota_node_find(&l->accounts, &key);
}

static uint32_t
share_pos(const struct account *a, uint32_t rank)
{
	return BISECT(i, 0, a->share_nr, a->shares[i].rank < rank);
}

int
ledger_share(struct ledger *l, const struct state *st, const struct quota_key *key, uint32_t rank,
	     struct account **ret_account, struct share **ret_share)
{
	struct account *a = quota_node_find(&l->accounts, key);
	uint32_t pos;

	*ret_share = NULL;
	if (a == NULL) {
		const struct st_pool *pool = state_pool(st, key->pool);
		const struct st_cont *cont = pool != NULL ? state_cont(pool, key->cont) : NULL;

		if (cont == NULL)
			return 0;
		a = account_new(l, cont, key);
		if (a == NULL)
			return -DER_NOMEM;
	}
	pos = share_pos(a, rank);
	if (pos == a->share_nr || a->shares[pos].rank != rank) {
		if (mem_grow(&a->shares, NULL, &a->share_cap, a->share_nr + 1,
			     sizeof(*a->shares)) != 0)
			return -DER_NOMEM;
		memmove(a->shares + pos + 1, a->shares + pos,
			(a->share_nr++ - pos) * sizeof(*a->shares));
		a->shares[pos] = (struct share){.rank = rank};
	}
	*ret_account = a;
	*ret_share = &a->shares[pos];
	return 0;
}

static void
share_remove(struct account *a, struct share *s)
{
	ledger_share_set(a, s, &(struct share){0});
	memmove(s, s + 1, (a->shares + --a->share_nr - s) * sizeof(*s));
}

static void
account_put(struct ledger *l, struct account *a)
{
	if (a->share_nr == 0 && list_empty(&a->spending) && !a->pool->capped && !a->has_dropped)
		account_free(l, a);
}

void
ledger_share_put(struct ledger *l, struct account *a, struct share *s)
{
	if ((s->scm_bytes | s->nvme_bytes | s->entries) != 0 || holds(s))
		return;
	share_remove(a, s);
	account_put(l, a);
}

bool
ledger_keeps_figures(const struct account *a, struct ledger_rank *rank)
{
	bool absent = u32s_has(a->pool->absent, a->pool->absent_nr, rank->rank);

	rank->figures_kept |= absent;
	return absent;
}

static void
sweep(struct ledger *l, struct ledger_rank *rank, bool only_allowances)
{
	htable_for_each (a, struct account, node.hnode, &l->accounts) {
		uint32_t pos = share_pos(a, rank->rank);

		if (pos < a->share_nr && a->shares[pos].rank == rank->rank &&
		    (only_allowances || a->shares[pos].full_list_nr != rank->full_list_nr)) {
			struct share to = {.rank = rank->rank};

			if (only_allowances || ledger_keeps_figures(a, rank))
				to = a->shares[pos];
			to.held[QUOTA_BYTES] = to.held[QUOTA_FILES] = 0;
			ledger_share_set(a, &a->shares[pos], &to);
			ledger_share_put(l, a, &a->shares[pos]);
		}
	}
}

void
ledger_sweep(struct ledger *l, struct ledger_rank *rank)
{
	sweep(l, rank, false);
}

void
ledger_take_back(struct ledger *l, struct ledger_rank *rank)
{
	sweep(l, rank, true);
	rank->may_hold = false;
}

struct ledger_rank *
ledger_rank(struct ledger *l, uint32_t rank, bool make)
{
	for (uint32_t i = 0; i < l->rank_nr; i++)
		if (l->ranks[i].rank == rank)
			return &l->ranks[i];
	if (!make ||
	    mem_grow(&l->ranks, NULL, &l->rank_cap, l->rank_nr + 1, sizeof(*l->ranks)) != 0)
		return NULL;
	l->ranks[l->rank_nr] = (struct ledger_rank){.rank = rank};
	return &l->ranks[l->rank_nr++];
}

/* --- following the state --- */

uint32_t
ledger_counting_ranks(const struct st_pool *pool, uint32_t *ret)
{
	uint32_t nr = 0;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (quota_target_counts(t->role, t->state) && nr < pool->rank_nr &&
		    (nr == 0 || (ret[nr - 1] != t->rank && !u32s_has(ret, nr, t->rank))))
			ret[nr++] = t->rank;
	return nr;
}

/* Remove the shares of the ranks that no longer store anything of the pool, because they may never
 * report again. A rank that does report must then list all its accounts. */
static int
pool_drop_ranks(struct ledger *l, struct ledger_pool *p, const struct st_pool *pool)
{
	uint32_t *ranks = mem_calloc(pool->rank_nr + 1, sizeof(*ranks)), nr;

	if (ranks == NULL)
		return -DER_NOMEM;
	nr = ledger_counting_ranks(pool, ranks);
	for (struct ledger_rank *r = l->ranks; r < l->ranks + l->rank_nr; r++) {
		if (u32s_has(ranks, nr, r->rank))
			continue;
		list_for_each_entry (a, struct account, link, &p->accounts) {
			uint32_t at = share_pos(a, r->rank);

			if (at == a->share_nr || a->shares[at].rank != r->rank)
				continue;
			a->has_dropped |= (a->shares[at].scm_bytes | a->shares[at].nvme_bytes) != 0;
			share_remove(a, &a->shares[at]);
			r->known = r->listing = false;
		}
	}
	free(ranks);
	p->map_version = pool->map_version;
	return 0;
}

/* List the pool's ranks that are down or resyncing. Ranks whose old figures were kept must then
 * report everything again. */
static int
absent_ranks_update(struct ledger *l, struct ledger_pool *p, const struct st_pool *pool)
{
	const struct st_target *t = pool->targets, *end = t + pool->target_nr;
	uint32_t *ranks = mem_calloc(pool->rank_nr + 1, sizeof(*ranks));

	if (ranks == NULL)
		return -DER_NOMEM;
	free(p->absent);
	p->absent = ranks;
	p->absent_nr = 0;
	p->resyncs = false;
	while (t < end && p->absent_nr < pool->rank_nr) {
		bool owns = false, serves = false, resyncs = false;
		uint32_t rank = t->rank;

		for (; t < end && t->rank == rank; t++) {
			owns |= t->role == TGT_ROLE_IN;
			serves |= t->state == TGT_ST_UPIN;
			resyncs |= t->role == TGT_ROLE_IN && t->state == TGT_ST_UP;
		}
		p->resyncs |= resyncs;
		if (resyncs || (owns && !serves))
			ranks[p->absent_nr++] = rank;
	}
	for (struct ledger_rank *r = l->ranks; r < l->ranks + l->rank_nr; r++)
		if (r->figures_kept)
			r->figures_kept = r->known = r->listing = false;
	return 0;
}

/* Tell whether the sums lack a rank that had shards until this map. A new leader has no figures of
 * the ranks that are down. */
static bool
lacks_rank(struct ledger *l, const struct ledger_pool *p, const struct st_pool *pool)
{
	const struct ledger_rank *r = NULL;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		if ((r != NULL && r->rank == t->rank) ||
		    (t->role != TGT_ROLE_IN && t->out_seq <= p->last_out_seq))
			continue;
		r = ledger_rank(l, t->rank, false);
		if (r == NULL || r->full_list_nr == 0)
			return true;
	}
	return false;
}

/* Cap the pool's accounts at their present usage. No engine has reported under the new map yet, so
 * no shard is counted twice. */
static void
cap_begin(struct ledger *l, struct ledger_pool *p, const struct st_pool *pool, uint64_t now_ns)
{
	bool moved = p->layout_version != pool->move.layout_ver;

	p->layout_version = pool->move.layout_ver;
	if (pool->limits.version == 0 || (!p->capped && lacks_rank(l, p, pool)))
		return;
	list_for_each_entry (a, struct account, link, &p->accounts) {
		for (int u = 0; u < QUOTA_UNIT_NR; u++) {
			if (!a->capped[u])
				a->cap[u] = a->own.used[u];
			a->capped[u] = has_limit(a, u) && l->ended_round >= a->limited_round[u];
		}
	}
	l->any_capped = p->capped = true;
	p->uncap_round = 0;
	if (moved) {
		p->unsure_until_ns = now_ns + UNSURE_MS * MS_NS;
		p->sure_round = 0;
	}
}

static bool
is_partly_rebuilt(const struct st_pool *pool)
{
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		if (t->role != TGT_ROLE_IN || t->state == TGT_ST_UPIN)
			continue;
		for (uint32_t i = 0; i < pool->rule_nr; i++)
			if (pool->rules[i].kind == RULE_BATCH && pool->rules[i].out_seq != 0 &&
			    map_rule_has_target(&pool->rules[i], t->id))
				return true;
	}
	return false;
}

static void
cap_follow(struct ledger *l, struct ledger_pool *p, const struct st_pool *pool, uint64_t now_ns)
{
	bool unsure = p->unsure_until_ns > now_ns;

	if (unsure && pool->move.phase == MOVE_PURGE)
		return;
	/* All targets have purged by the new layout. Batches can follow each other within
	 * UNSURE_MS, and a writer at the limit would then wait for the whole rebuild. */
	if (unsure && p->sure_round == 0)
		p->sure_round = l->round + 1;
	CODE_PROBE("quota-sure-between-batches",
		   unsure && p->partly_rebuilt && l->ended_round >= p->sure_round);
	unsure &= l->ended_round < p->sure_round;
	if (p->uncap_round == 0 && pool->move.phase != MOVE_PURGE && !p->partly_rebuilt &&
	    !p->resyncs)
		p->uncap_round = l->round + 1;
	p->capped = p->uncap_round == 0 || l->ended_round < p->uncap_round;
	if (p->capped && (p->unsure_until_ns == 0 || unsure))
		return;
	p->unsure_until_ns = 0;
	list_for_each_entry_safe (a, struct account, link, &p->accounts) {
		for (int u = 0; u < QUOTA_UNIT_NR; u++)
			a->capped[u] &= p->capped;
		account_update(a);
		account_put(l, a);
	}
}

static void
caps_follow(struct ledger *l, const struct state *st, uint64_t now_ns)
{
	l->any_capped = false;
	uvec_for_each (p, struct ledger_pool, &l->pools) {
		if (p->capped)
			cap_follow(l, p, state_pool(st, p->uuid), now_ns);
		l->any_capped |= p->capped;
	}
}

/* Bring the pool's ledger in step with the state. If pool is NULL, it was destroyed, and p is
 * freed. */
static int
pool_follow(struct ledger *l, struct ledger_pool *p, const struct st_pool *pool, uint64_t now_ns)
{
	list_for_each_entry_safe (a, struct account, link, &p->accounts)
		if (pool == NULL || state_cont(pool, a->node.key.cont) == NULL)
			account_free(l, a);
	if (pool == NULL) {
		htable_for_each (o, struct owner, node, &p->owners)
			free(o);
		htable_fini(&p->owners);
		uvec_remove(&l->pools, p->uuid);
		free(p->absent);
		free(p->fills);
		free(p);
		return 0;
	}
	if (p->map_version != pool->map_version) {
		p->partly_rebuilt = is_partly_rebuilt(pool);
		cap_begin(l, p, pool, now_ns);
		p->last_out_seq = last_out_seq(pool);
		if (absent_ranks_update(l, p, pool) != 0 || pool_drop_ranks(l, p, pool) != 0)
			return -DER_NOMEM;
	}
	return p->limits_version != pool->limits.version ? pool_relink(l, p, pool) : 0;
}

void
ms_usage_forget(struct mgmt *mgmt)
{
	struct ledger *l = mgmt->ledger;

	if (l == NULL)
		return;
	while (l->pools.nr > 0)
		pool_follow(l, l->pools.v[l->pools.nr - 1], NULL, 0);
	htable_fini(&l->accounts);
	free(l->pools.v);
	free(l->ranks);
	free(l);
	mgmt->ledger = NULL;
}

static struct ledger *
ledger_new(struct mgmt *mgmt)
{
	struct ledger *l = mem_new(struct ledger);

	if (l == NULL)
		return NULL;
	l->epoch = mgmt->epoch;
	htable_init(&l->accounts);
	list_init(&l->spending);
	l->ended_round = rnode_term(rdb_node(mgmt->rdb)) << ROUND_TERM_SHIFT;
	l->round = l->ended_round + 1;
	l->created_ns = l->began_ns = xs_now_fresh_ns(mgmt->xs);
	return l;
}

struct ledger *
ledger_of(struct mgmt *mgmt)
{
	struct ledger *l = mgmt->ledger;

	if (l == NULL || l->epoch != mgmt->epoch) {
		ms_usage_forget(mgmt);
		l = mgmt->ledger = ledger_new(mgmt);
	}
	if (l == NULL)
		return NULL;
	for (uint32_t i = l->pools.nr; l->sys_version != mgmt->st->sys_version && i-- > 0;) {
		struct ledger_pool *p = l->pools.v[i];

		if (pool_follow(l, p, state_pool(mgmt->st, p->uuid), xs_now_ns(mgmt->xs)) != 0)
			return NULL;
	}
	l->sys_version = mgmt->st->sys_version;
	if (l->any_capped)
		caps_follow(l, mgmt->st, xs_now_ns(mgmt->xs));
	return l;
}
