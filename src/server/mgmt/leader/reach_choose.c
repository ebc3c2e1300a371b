/*
 * Chooses which ranks to bar when some cannot reach each other. reach.c and health call it. The
 * faults are the edges of a graph of ranks, and the choice is a vertex cover of that graph. A
 * greedy search takes the rank with the most faults until no fault is left, and then drops the
 * ranks that later ones have made needless. That is optimal for the faults of one link, rank or
 * server.
 */
#include "server/mgmt/leader/reach.h"

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/time_units.h"

/* With more faulty ranks, only the final choice is checked against the pools, because each check
 * reads them all. */
enum { CHECKED_MAX = 32 };

struct vertex {
	const struct st_rank *rank;
	uint32_t degree;    /* of its edges that are not covered */
	uint32_t reporters; /* ranks that cannot reach it */
	bool may_go, chosen;
};

/* A fault between two ranks. If a == b, that rank cannot take its lease. */
struct edge {
	struct vertex *a, *b;
	bool in_use, confirmed;
};

struct graph {
	struct mgmt *mgmt;
	struct vertex *vertices; /* one for each rank */
	struct edge *edges;
	uint32_t edge_nr;
};

static int
rank_cmp(const void *key, const void *element)
{
	uint32_t a = *(const uint32_t *)key, b = ((const struct vertex *)element)->rank->rank;

	return a < b ? -1 : a > b;
}

static void
edge_add(struct graph *g, uint32_t from, uint32_t to, bool in_use, bool confirmed)
{
	size_t nr = g->mgmt->st->rank_nr;
	struct vertex *a = bsearch(&from, g->vertices, nr, sizeof(*a), rank_cmp);
	struct vertex *b = bsearch(&to, g->vertices, nr, sizeof(*b), rank_cmp);
	struct edge *e = g->edges;

	if (a == NULL || b == NULL || !ms_reach_in_service(g->mgmt, from) ||
	    !ms_reach_in_service(g->mgmt, to))
		return;
	b->reporters++;
	while (e < g->edges + g->edge_nr && !(e->a == b && e->b == a))
		e++;
	if (e == g->edges + g->edge_nr) {
		g->edges[g->edge_nr++] = (struct edge){.a = a, .b = b};
		a->degree++;
		b->degree += a != b;
	}
	e->in_use |= in_use;
	e->confirmed |= confirmed;
}

/* Add the faults that one rank has reported. Reports about a rank that has just returned stem from
 * its absence. They are never confirmed, and health ignores them too, or it would advise a
 * restart. */
static void
edges_add(struct graph *g, const struct reach_rank *r, bool for_health)
{
	uint64_t now = xs_now_fresh_ns(g->mgmt->xs), confirm_ns = REACH_CONFIRM_MS * MS_NS;
	uint64_t fault_ns = REACH_FAULT_S * SECOND_NS;

	for (const struct reach_fault *f = r->faults; f < r->faults + r->fault_nr; f++)
		if (f->failing_s >= REACH_FAULT_S && (!for_health || now - f->known_ns >= fault_ns))
			edge_add(g, r->rank, f->rank, f->in_use, now - f->known_ns >= confirm_ns);
	if (r->unleased_ns != 0 && r->granted_ns >= r->unleased_ns + fault_ns)
		edge_add(g, r->rank, r->rank, true,
			 r->granted_ns - r->unleased_ns >= fault_ns + confirm_ns);
}

/* Drop the faults that bar nobody. A rank's redundancy is worth more than one link that no request
 * needs. A rank with several faults, though, probably fails its clients too. */
static void
drop_harmless(struct graph *g)
{
	uint32_t kept = 0;

	for (const struct edge *e = g->edges; e < g->edges + g->edge_nr; e++)
		if (e->in_use || e->a->degree > 1 || e->b->degree > 1)
			g->edges[kept++] = *e;
	g->edge_nr = kept;
}

/* The rank with the greatest priorities is barred first. They are compared in this order. */
enum { PRIORITY_NR = 7 };
static void
priorities_of(struct graph *g, const struct vertex *v, uint32_t ret_priorities[PRIORITY_NR])
{
	const uint32_t priorities[PRIORITY_NR] = {
	    v->may_go,
	    v->degree,
	    !state_rank_is_in(g->mgmt->st, v->rank->rank), /* it resyncs, so nothing is lost */
	    v->reporters,
	    v->rank->rank != ms_leader_rank(g->mgmt),
	    v->rank->raft_id == 0,
	    v->rank->rank,
	};

	memcpy(ret_priorities, priorities, sizeof(priorities));
}

/* NULL: all edges are covered. */
static struct vertex *
next_vertex(struct graph *g)
{
	uint32_t nr = g->mgmt->st->rank_nr, best_priorities[PRIORITY_NR] = {0},
		 priorities[PRIORITY_NR], m;
	struct vertex *best = NULL;

	for (uint32_t i = 0; i < nr; i++)
		g->vertices[i].degree = 0;
	for (const struct edge *e = g->edges; e < g->edges + g->edge_nr; e++) {
		if (e->a->chosen || e->b->chosen)
			continue;
		e->a->degree++;
		e->b->degree += e->a != e->b;
	}
	for (struct vertex *v = g->vertices; v < g->vertices + nr; v++) {
		if (v->degree == 0)
			continue;
		priorities_of(g, v, priorities);
		for (m = 0; m < PRIORITY_NR - 1 && priorities[m] == best_priorities[m]; m++)
			;
		if (best == NULL || priorities[m] > best_priorities[m]) {
			best = v;
			memcpy(best_priorities, priorities, sizeof(priorities));
		}
	}
	return best;
}

static bool
is_needed(const struct graph *g, const struct vertex *v)
{
	for (const struct edge *e = g->edges; e < g->edges + g->edge_nr; e++)
		if ((e->a == v && (e->b == v || !e->b->chosen)) || (e->b == v && !e->a->chosen))
			return true;
	return false;
}

/* Fill in the ranks of the choice. Returns false if it needs more than REACH_COVER_MAX. */
static bool
cover(struct graph *g, struct reach_choice *choice)
{
	struct vertex *chosen[REACH_COVER_MAX], *v;
	uint32_t nr = 0, faulty_nr = 0;

	for (v = g->vertices; v < g->vertices + g->mgmt->st->rank_nr; v++)
		faulty_nr += v->degree > 0;
	for (v = g->vertices; faulty_nr <= CHECKED_MAX && v < g->vertices + g->mgmt->st->rank_nr;
	     v++)
		v->may_go = v->degree > 0 && state_ranks_may_go(g->mgmt->st, &v->rank->rank, 1);
	while ((v = next_vertex(g)) != NULL && nr < REACH_COVER_MAX) {
		v->chosen = true;
		chosen[nr++] = v;
	}
	for (uint32_t i = 0; i < nr; i++) {
		chosen[i]->chosen = is_needed(g, chosen[i]);
		if (chosen[i]->chosen)
			choice->ranks[choice->nr++] = chosen[i]->rank->rank;
	}
	return v == NULL;
}

/* Tell whether the pools can do without the chosen ranks and the barred ones, which may not be down
 * yet. */
static bool
is_allowed(struct mgmt *mgmt, const struct reach *reach, const struct reach_choice *choice)
{
	CLEANUP(freep)
	uint32_t *ranks = mem_calloc(choice->nr + reach->nr + 1, sizeof(*ranks));
	uint32_t nr = choice->nr;

	if (ranks == NULL)
		return false;
	memcpy(ranks, choice->ranks, nr * sizeof(*ranks));
	for (uint32_t i = 0; i < reach->nr; i++)
		if (reach->ranks[i].bar_id != 0)
			ranks[nr++] = reach->ranks[i].rank;
	return state_ranks_may_go(mgmt->st, ranks, nr);
}

int
ms_reach_choose(struct mgmt *mgmt, bool all, struct reach_choice *choice)
{
	const struct reach *reach = ms_reach(mgmt);
	CLEANUP(freep)
	struct vertex *vertices = NULL;
	CLEANUP(freep)
	struct edge *edges = NULL;
	struct graph g = {.mgmt = mgmt};

	*choice = (struct reach_choice){.nr = 0};
	if (reach == NULL || reach->nr == 0)
		return 0;
	g.vertices = vertices = mem_calloc(mgmt->st->rank_nr, sizeof(*vertices));
	g.edges = edges = mem_calloc((size_t)reach->nr * (UNREACHED_MAX + 1), sizeof(*edges));
	if (vertices == NULL || edges == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++)
		vertices[i].rank = mgmt->st->ranks[i];
	for (uint32_t i = 0; i < reach->nr; i++)
		edges_add(&g, &reach->ranks[i], all);
	if (!all)
		drop_harmless(&g);
	for (uint32_t i = 0; i < g.edge_nr; i++)
		choice->confirmed |= edges[i].confirmed;
	choice->allowed = g.edge_nr > 0 && cover(&g, choice) && is_allowed(mgmt, reach, choice);
	return 0;
}
