/* Asking a simulated cluster for its health: see findings.h. */
#include "findings.h"

#include <string.h>

#include "proto/health_defs.h"
#include "proto/opcodes.h"

struct question {
	const char *kind;
	uint32_t node;
};

static bool
fits(const struct sc *sc, const struct question *q, const Health__Finding *f)
{
	bool named = q->node == SC_ANY_NODE;

	for (size_t i = 0; !named && i < f->n_ranks; i++)
		named = f->ranks[i] == sc->nodes[q->node].rank;
	return named &&
	       (q->kind == NULL ? f->severity >= HEALTH_WARNING : strcmp(f->kind, q->kind) == 0);
}

static int co_fn
ask(struct sc *sc, void *arg)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	int rc = ms_call(sc->admin_ms, OPC_MS_HEALTH, &req.base, &health__reply__descriptor,
			 (ProtobufCMessage **)&rep, xs_now_ns(sc->admin_xs) + 5 * SC_SEC);

	if (rc != 0)
		return rc;
	for (size_t i = 0; i < rep->n_findings; i++)
		rc += fits(sc, arg, rep->findings[i]);
	health__reply__free_unpacked(rep, NULL);
	return rc;
}

int co_fn
sc_finding_nr_co(struct sc *sc, const char *kind, uint32_t node)
{
	return ask(sc, &(struct question){kind, node});
}

int
sc_finding_nr(struct sc *sc, const char *kind, uint32_t node)
{
	return sc_admin(sc, ask, &(struct question){kind, node});
}

bool
sc_wait_finding(struct sc *sc, const char *kind, uint32_t node, bool wanted, uint64_t limit_ns)
{
	uint64_t until = sim_now_ns(sc->sim) + limit_ns;

	while (sim_now_ns(sc->sim) < until) {
		int nr = sc_finding_nr(sc, kind, node);

		if (nr >= 0 && (nr > 0) == wanted)
			return true;
		sim_run_for(sc->sim, 250 * SC_MS);
	}
	return false;
}
