/*
 * The mount's grants: space that a target has reserved for its delayed changes
 * (server/quota/README.md). There is one for each target and project. A change takes its share,
 * called its room, from the grants of all members that will store it, and keeps it until it is
 * stored or lost. The call that finds too little asks for more. A job renews what is kept, and
 * gives back the rest.
 */
#include "client/dfs/delayed/state.h"

#include "base/ids/usage.h"
#include "client/lib/grant.h"
#include "client/object/caller.h"

enum {
	UPDATE_BYTES = 768, /* index space for the keys and the inode or extent of one update */
	SUM_SHIFT = 9,      /* checksums take the data's size, shifted right by this */
	ASKS_MAX = 4,
	REFUSED_MS = 200,
	IDLE_MS = 1000,
	TICK_MS = 100,
	PAUSE_NS = 100000, /* while another call is asking */
	AT_ONCE = 32,
};

/* A mount asks for twice what it has spent of the last grant, within these bounds. */
static const struct grant_amount want_min = {{1 << 20, 4 << 20, 256}};
static const struct grant_amount want_max = {{16 << 20, 64 << 20, 8192}};

struct grant {
	struct hnode node;
	struct list link;
	uint64_t session;
	daos_obj_id_t oid; /* any object of the project */
	struct dc_member target;
	uint32_t refs;
	bool asking;
	struct grant_amount left, spent; /* how much of the last answer is left, and spent */
	struct grant_amount kept;        /* how much the rooms of unstored changes hold */
	uint64_t asked_ns, taken_ns, retry_ns;
};

struct room {
	struct room *next;
	struct grant_amount cost;
	uint32_t nr;
	struct grant *grants[]; /* one for each member, with a reference */
};

/* --- asking --- */

/* With the lock: return the record of whether the running call's user has reached a limit. If there
 * is none, a new one replaces the oldest. */
static struct verdict *
verdict_get(struct behind *b)
{
	const struct obj_caller *caller = dc_caller();
	struct verdict *oldest = b->verdicts;

	for (struct verdict *v = b->verdicts; v < b->verdicts + VERDICT_NR; v++) {
		if (v->caller == caller)
			return v;
		oldest = v->until_ns < oldest->until_ns ? v : oldest;
	}
	*oldest = (struct verdict){.caller = caller};
	return oldest;
}

bool
caller_is_limited(struct behind *b)
{
	bool limited;

	behind_lock(b);
	limited = verdict_get(b)->limited;
	behind_unlock(b);
	return limited;
}

/* Ask the target for a grant. The caller holds the lock, which is released meanwhile. With need
 * NULL, it only renews the space that unstored changes hold. */
static void
grant_ask(struct behind *b, struct grant *g, const struct grant_amount *need)
{
	struct grant_ask ask = {.seq = ++b->grant_seq, .keep = g->kept, .unused = g->left};
	struct grant_amount got = {0};
	uint64_t sent_ns = mono_ns();
	bool refused = false;
	int rc;

	for (int u = 0; need != NULL && u < GRANT_UNIT_NR; u++)
		ask.want.of[u] =
		    max(need->of[u], min(max(2 * g->spent.of[u], want_min.of[u]), want_max.of[u]));
	if (!b->ordered) /* it delays no new name */
		ask.want.of[GRANT_FILES] = 0;
	g->left = g->spent = got;
	g->asking = true;
	behind_unlock(b);
	rc = dc_grant_get(b->dfs->coh, g->session, g->oid, g->target, &ask, &got);
	if (rc != 0)
		got = (struct grant_amount){0};
	behind_lock(b);
	for (int u = 0; need != NULL && u < GRANT_UNIT_NR; u++)
		refused |= got.of[u] < need->of[u];
	g->asking = false;
	if (need != NULL)
		*verdict_get(b) = (struct verdict){dc_caller(), mono_ns() + GRANT_USE_MS * MS_NS,
						   rc == -DER_QUOTA_LIMIT};
	if (rc == -DER_QUOTA_LIMIT) {
		g->left = ask.unused;
		return;
	}
	g->left = got;
	g->asked_ns = sent_ns;
	g->retry_ns = refused ? mono_ns() + REFUSED_MS * MS_NS : 0;
}

/* --- the job --- */

struct tending {
	struct behind *behind;
	struct grant *v[AT_ONCE];
	uint32_t nr;
};

static int
grant_maintain(void *arg, uint32_t i)
{
	const struct tending *t = arg;
	struct behind *b = t->behind;
	struct grant *g = t->v[i];
	bool keeps;

	behind_lock(b);
	keeps = g->refs > 0;
	if (!g->asking)
		grant_ask(b, g, NULL);
	if (!keeps && g->refs == 0 && !g->asking) {
		htable_remove(&b->grants, &g->node);
		list_del(&g->link);
		free(g);
	}
	behind_unlock(b);
	return 0;
}

static bool
is_due(const struct grant *g, uint64_t now_ns, bool ending)
{
	if (g->refs > 0)
		return !g->asking && now_ns > g->asked_ns + GRANT_USE_MS * MS_NS;
	return !g->asking && (ending || now_ns > g->taken_ns + IDLE_MS * MS_NS);
}

static void
grants_maintain(void *arg)
{
	struct behind *b = arg;

	behind_lock(b);
	while (!list_empty(&b->all_grants)) {
		bool ending = b->ending || b->ops->ending(b->host);
		struct tending t = {.behind = b};
		uint64_t now_ns = mono_ns();
		struct list *pos;

		list_for_each (pos, &b->all_grants)
			if (t.nr < AT_ONCE &&
			    is_due(list_entry(pos, struct grant, link), now_ns, ending))
				t.v[t.nr++] = list_entry(pos, struct grant, link);
		behind_unlock(b);
		if (t.nr == 0 ? b->ops->wait(&b->tending, (ending ? 1 : TICK_MS) * MS_NS) != 0
			      : together(t.nr, grant_maintain, &t) != 0)
			b->ops->insist();
		behind_lock(b);
	}
	b->tending = false;
	behind_unlock(b);
}

/* --- taking --- */

/* With the lock. */
static struct grant *
grant_get(struct behind *b, uint64_t session, daos_obj_id_t oid, struct dc_member target)
{
	const uint64_t hash =
	    hash_combine((uint64_t)target.rank << 32 | target.index, project_of(oid));
	struct grant *g;

	for (struct hnode *n = htable_first(&b->grants, hash); n != NULL; n = htable_next(n)) {
		g = container_of(n, struct grant, node);
		if (g->session == session && project_of(g->oid) == project_of(oid) &&
		    g->target.rank == target.rank && g->target.index == target.index)
			return g;
	}
	b->tending = b->tending || b->ops->start(b->host, grants_maintain, b) == 0;
	g = b->tending ? malloc(sizeof(*g)) : NULL;
	if (g == NULL)
		return NULL;
	*g =
	    (struct grant){.session = session, .oid = oid, .target = target, .taken_ns = mono_ns()};
	htable_insert(&b->grants, &g->node, hash);
	list_push_back(&b->all_grants, &g->link);
	return g;
}

/* Return what the room costs at member i. A new name counts as a file only at the first. */
static struct grant_amount
cost_at(const struct room *room, uint32_t i)
{
	struct grant_amount cost = room->cost;

	if (i > 0)
		cost.of[GRANT_FILES] = 0;
	return cost;
}

static bool
covers(const struct room *room, uint32_t i, uint64_t now_ns)
{
	const struct grant_amount cost = cost_at(room, i);
	const struct grant *g = room->grants[i];

	for (int u = 0; u < GRANT_UNIT_NR; u++)
		if (g->left.of[u] < cost.of[u])
			return false;
	return now_ns < g->asked_ns + GRANT_USE_MS * MS_NS;
}

struct asking {
	struct behind *behind;
	const struct room *room;
};

static int
member_ask(void *arg, uint32_t i)
{
	const struct asking *a = arg;
	const struct grant_amount cost = cost_at(a->room, i);
	struct grant *g = a->room->grants[i];
	int rc = 0;

	behind_lock(a->behind);
	while (rc == 0 && g->asking) {
		behind_unlock(a->behind);
		rc = daos_der2errno(dc_sleep(PAUSE_NS));
		behind_lock(a->behind);
	}
	if (rc == 0 && ((i == 0 && mono_ns() >= verdict_get(a->behind)->until_ns) ||
			(!covers(a->room, i, mono_ns()) && mono_ns() >= g->retry_ns)))
		grant_ask(a->behind, g, &cost);
	behind_unlock(a->behind);
	return rc;
}

/* Make sure that the grants of all members cover the room, asking for more if needed. Returns
 * whether they do. The caller holds the lock, which is released meanwhile. */
static bool
members_cover(struct behind *b, const struct room *room, uint64_t now_ns)
{
	for (uint32_t ask_nr = 0;; ask_nr++) {
		const struct verdict *v = verdict_get(b);
		bool lacks = now_ns >= v->until_ns, refused = false;
		int rc;

		if (!lacks && v->limited)
			return false;
		for (uint32_t i = 0; i < room->nr; i++) {
			lacks |= !covers(room, i, now_ns);
			refused |= !covers(room, i, now_ns) && now_ns < room->grants[i]->retry_ns;
		}
		if (!lacks || refused || ask_nr == ASKS_MAX)
			return !lacks;
		behind_unlock(b);
		rc = together(room->nr, member_ask, &(struct asking){b, room});
		now_ns = mono_ns();
		behind_lock(b);
		if (rc != 0)
			return false;
	}
}

static void
room_spend(const struct room *room, uint64_t now_ns)
{
	for (uint32_t i = 0; i < room->nr; i++) {
		const struct grant_amount cost = cost_at(room, i);
		struct grant *g = room->grants[i];

		for (int u = 0; u < GRANT_UNIT_NR; u++) {
			g->left.of[u] -= cost.of[u];
			g->spent.of[u] += cost.of[u];
			g->kept.of[u] += cost.of[u];
		}
		g->taken_ns = now_ns;
	}
}

/* Each member is charged all of the data, because it may get a replica of an erasure-coded write.
 * A value may go to either tier. */
static struct grant_amount
cost_of(const daos_key_t *dkey, size_t bytes, bool inserts)
{
	return (struct grant_amount){
	    {[GRANT_INDEX] = UPDATE_BYTES + dkey->iov_len + (bytes >> SUM_SHIFT) +
			     (bytes < GRANT_BLOCK ? bytes : 0),
	     [GRANT_DATA] = (bytes + GRANT_BLOCK - 1) / GRANT_BLOCK * GRANT_BLOCK,
	     [GRANT_FILES] = inserts}};
}

bool
room_take(struct behind *b, uint64_t session, daos_obj_id_t oid, const daos_key_t *dkey,
	  size_t bytes, bool inserts, struct room **chain)
{
	struct dc_members members;
	uint64_t now_ns;
	struct room *room;
	bool has = true, keeps;

	if (dc_session_ended(b->dfs->coh, session, false) ||
	    dc_members_get(b->dfs->coh, oid, dkey, &members) != 0 ||
	    (room = malloc(sizeof(*room) + members.nr * sizeof(struct grant *))) == NULL)
		return false;
	*room = (struct room){.next = chain != NULL ? *chain : NULL,
			      .cost = cost_of(dkey, bytes, inserts)};
	now_ns = mono_ns();
	behind_lock(b);
	while (has && room->nr < members.nr) {
		struct grant *g = grant_get(b, session, oid, members.v[room->nr]);

		has = g != NULL;
		if (has)
			(room->grants[room->nr++] = g)->refs++;
	}
	has = has && members_cover(b, room, now_ns);
	keeps = has && chain != NULL;
	if (keeps)
		room_spend(room, now_ns);
	for (uint32_t i = 0; !keeps && i < room->nr; i++)
		room->grants[i]->refs--;
	behind_unlock(b);
	if (keeps)
		*chain = room;
	else
		free(room);
	return has;
}

bool
room_take_slot(struct behind *b, uint64_t session, daos_obj_id_t oid, const char *name,
	       size_t bytes, bool inserts, struct room **room)
{
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)name, strlen(name));
	return room_take(b, session, oid, &dkey, bytes, inserts, room);
}

void
room_move(struct room **to, struct room **from)
{
	struct room **end = from;

	while (*end != NULL)
		end = &(*end)->next;
	*end = *to;
	*to = *from;
	*from = NULL;
}

void
room_put(struct behind *b, struct room *first)
{
	if (first == NULL)
		return;
	behind_lock(b);
	for (const struct room *room = first; room != NULL; room = room->next) {
		for (uint32_t i = 0; i < room->nr; i++) {
			const struct grant_amount cost = cost_at(room, i);
			struct grant *g = room->grants[i];

			for (int u = 0; u < GRANT_UNIT_NR; u++)
				g->kept.of[u] -= cost.of[u];
			g->refs--;
			g->retry_ns = 0; /* the target may have refused because of this room */
		}
	}
	behind_unlock(b);
	for (struct room *next; first != NULL; first = next) {
		next = first->next;
		free(first);
	}
}
