/* An operator who runs whatever health recommends, in any order, as dmg would carry it out. */
#include <string.h>

#include <daos_prop.h>

#include "drives.h"
#include "pairs.h"
#include "proto/health_defs.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"

enum { CALL_SEC = 30, VAIN_STARTS = 3 };

struct call {
	uint32_t opc;
	const ProtobufCMessage *req;
	const ProtobufCMessageDescriptor *desc;
	void *ret_rep;
	uint32_t limit_sec;
};

static int co_fn
call_run(struct sc *sc, void *arg)
{
	const struct call *c = arg;

	return ms_call(sc->admin_ms, c->opc, c->req, c->desc, c->ret_rep,
		       xs_now_ns(sc->admin_xs) + c->limit_sec * SC_SEC);
}

/* With what the servers would report of engines that find their storage empty. */
static Health__Reply *
health_ask(struct run *r)
{
	Health__EndedEngine engines[ENGINE_NR], *list[ENGINE_NR];
	Health__ServerReport report = HEALTH__SERVER_REPORT__INIT;
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;

	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		health__ended_engine__init(&engines[n]);
		engines[n].rank = r->sc.nodes[n].rank;
		engines[n].state = SYS_ST_AWAIT_FORMAT;
		if (r->states[n] == NODE_EMPTY)
			list[report.n_engines++] = &engines[n];
	}
	report.control_addr = "servers";
	report.engines = list;
	req.report = &report;
	sc_admin(&r->sc, call_run,
		 &(struct call){OPC_MS_HEALTH, &req.base, &health__reply__descriptor, &rep, 8});
	return rep;
}

static bool
says(const Health__Finding *f, const char *words)
{
	return strstr(f->command, words) != NULL;
}

/* Those that the command lists, or else those of the finding. */
static uint32_t
nodes_of(struct run *r, const Health__Finding *f)
{
	const char *list = strstr(f->command, "--ranks=");
	uint32_t ranks = 0, nodes = 0;

	for (size_t i = 0; list == NULL && i < f->n_ranks; i++)
		ranks |= 1u << f->ranks[i];
	for (const char *p = list != NULL ? strchr(list, '=') + 1 : ""; *p != '\0'; p++)
		if (*p == '-' && p[-1] >= '0' && p[1] >= '0')
			ranks |= (1u << (p[1] - '0')) - (1u << (p[-1] - '0'));
		else if (*p >= '0' && *p <= '9')
			ranks |= 1u << (*p - '0');
	for (uint32_t n = 0; n < ENGINE_NR; n++)
		nodes |= (ranks >> r->sc.nodes[n].rank & 1) << n;
	return nodes;
}

static int
targets(struct run *r, uint32_t op, uint32_t nodes, bool force)
{
	int rc = sc_targets(&r->sc, "tank", op, nodes, force, CALL_SEC * SC_SEC);

	note(r, "operation %u on nodes %#x%s: %d", op, nodes, force ? ", forced" : "", rc);
	return rc;
}

/* `dmg system remove`, with --force if it refuses although all else is back. */
static void
give_up(struct run *r, uint32_t node)
{
	Mgmt__SystemRemoveReq req = MGMT__SYSTEM_REMOVE_REQ__INIT;
	Mgmt__SystemRemoveRep *rep = NULL;
	bool others_run = true;

	for (uint32_t n = 0; n < ENGINE_NR; n++)
		others_run &= r->sc.nodes[n].engine != NULL || r->states[n] >= NODE_DEAD;
	if (targets(r, TARGETS_EXCLUDE, 1u << node, false) == -DER_RF && others_run) {
		r->warned = true;
		targets(r, TARGETS_EXCLUDE, 1u << node, true);
	}
	sim_run_for(r->sc.sim, SC_SEC);
	req.ranks = &r->sc.nodes[node].rank;
	req.n_ranks = 1;
	if (sc_admin(&r->sc, call_run,
		     &(struct call){OPC_MS_SYSTEM_REMOVE, &req.base,
				    &mgmt__system_remove_rep__descriptor, &rep, CALL_SEC}) != 0)
		return;
	if (rep->status == 0)
		r->states[node] = NODE_REMOVED;
	mgmt__system_remove_rep__free_unpacked(rep, NULL);
}

static void
start(struct run *r, uint32_t node)
{
	if (r->states[node] == NODE_DEAD && ++r->vain_starts[node] >= VAIN_STARTS)
		give_up(r, node);
	else if (r->states[node] == NODE_WORKS && r->sc.nodes[node].engine == NULL)
		sc_start(&r->sc, node);
}

static void
stop(struct run *r, uint32_t node)
{
	if (r->sc.nodes[node].engine == NULL)
		return;
	sc_stop(&r->sc, node);
	if (r->states[node] != NODE_DELETED)
		return;
	sc_wipe(&r->sc, node);
	r->states[node] = NODE_EMPTY;
}

static void
replace(struct run *r, const Health__Finding *f, uint32_t node)
{
	if (f->loses[0] != '\0' && strcmp(f->kind, "rank_empty") != 0)
		SC_CHECK(strstr(f->text, "small values") != NULL);
	if (strcmp(f->kind, "device_failed") == 0) {
		for (struct victim *v = r->victims;
		     f->loses[0] != '\0' && v < r->victims + VICTIM_NR; v++)
			v->formatted_at = v->node == node ? ++r->version : v->formatted_at;
		drive_replace(&r->sc, (struct drive){node}, r->pool);
	} else if (r->states[node] == NODE_EMPTY) {
		r->states[node] = NODE_WORKS;
		sc_start(&r->sc, node);
	} else {
		targets(r, TARGETS_REPLACE, 1u << node, says(f, "--force"));
	}
}

static void
accept_storage(struct run *r, uint32_t node)
{
	Mgmt__StorageAcceptReq req = MGMT__STORAGE_ACCEPT_REQ__INIT;

	req.ranks = &r->sc.nodes[node].rank;
	req.n_ranks = 1;
	sc_admin(&r->sc, call_run,
		 &(struct call){OPC_MS_STORAGE_ACCEPT, &req.base, NULL, NULL, CALL_SEC});
}

static void
accept_loss(struct run *r, const Health__Finding *f)
{
	const char *label = f->container;
	struct daos_prop_entry status = {.dpe_type = DAOS_PROP_CO_STATUS,
					 .dpe_val =
					     DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, 0)};
	daos_handle_t coh;

	/* Health has named the price of whatever has made the container UNCLEAN. One with rd_fac 0
	 * is also UNCLEAN while a rank that has left keeps its shards, even if they are empty, and
	 * after a rank has returned with older storage. */
	SC_CHECK(r->warned || (strcmp(label, "plain") == 0 &&
			       (strstr(f->text, "Bring their ranks back") != NULL ||
				strstr(f->text, "may lack the writes") != NULL ||
				strstr(f->text, "has lost no data") != NULL)));
	r->accepted |= strcmp(label, "c") == 0;
	sc_use(&r->sc, 0);
	SC_RC(daos_cont_open(r->sc.clients[0].poh, label, DAOS_COO_RW | DAOS_COO_FORCE, &coh, NULL,
			     NULL));
	SC_RC(daos_cont_set_prop(coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &status}, NULL));
	SC_RC(daos_cont_close(coh, NULL));
}

static void
follow(struct run *r, const Health__Finding *f)
{
	uint32_t nodes = nodes_of(r, f);

	note(r, "runs %s", f->command);
	r->warned |= f->loses[0] != '\0' && !says(f, "system start");
	if (says(f, "status:HEALTHY"))
		accept_loss(r, f);
	else if (says(f, " drain "))
		targets(r, TARGETS_DRAIN, nodes, false);
	else if (says(f, " reintegrate "))
		targets(r, TARGETS_REINTEGRATE, nodes, false);
	else if (says(f, "pool exclude "))
		targets(r, TARGETS_EXCLUDE, nodes, false);
	else if (says(f, "rebuild start"))
		targets(r, TARGETS_REBUILD_START, 0, false);
	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		if ((nodes >> n & 1) == 0)
			continue;
		if (says(f, "system start"))
			start(r, n);
		else if (says(f, "system stop"))
			stop(r, n);
		else if (says(f, "replace"))
			replace(r, f, n);
		else if (says(f, "accept-storage"))
			accept_storage(r, n);
	}
}

/* An engine reports values without a good copy until it has scrubbed again. */
static bool
is_final(const Health__Finding *f)
{
	return strcmp(f->kind, "data_lost") == 0;
}

bool
operate(struct run *r)
{
	const Health__Finding *advice[64];
	Health__Reply *rep = health_ask(r);
	uint32_t nr = 0, trouble_nr = 0, unclean_nr = 0;

	/* Without the service, dmg recommends `dmg system start`. */
	for (uint32_t n = 0; rep == NULL && n < ENGINE_NR; n++)
		if (r->states[n] == NODE_WORKS)
			start(r, n);
	if (rep == NULL)
		return false;
	for (size_t i = 0; i < rep->n_findings && nr < 64; i++) {
		const Health__Finding *f = rep->findings[i];

		note(r, "  %s: %s", f->kind, f->text);
		if (r->has_plain && strcmp(f->kind, "target_failed") == 0)
			SC_CHECK(f->loses[0] != '\0');
		if (is_final(f))
			continue;
		trouble_nr +=
		    f->severity >= HEALTH_WARNING || strcmp(f->kind, "pool_rebuilding") == 0;
		unclean_nr += says(f, "status:HEALTHY");
		if (f->command[0] != '\0')
			advice[nr++] = f;
	}
	if (unclean_nr > 0 && unclean_nr == trouble_nr && !r->accepted)
		model_check(r, false);
	if (nr > 0) {
		const Health__Finding *f = advice[roll(r, nr)];

		/* Mostly the acceptance comes last, so that the check above sees the time before.
		 */
		if (!says(f, "status:HEALTHY") || unclean_nr == trouble_nr || roll(r, 8) == 0)
			follow(r, f);
	}
	health__reply__free_unpacked(rep, NULL);
	return nr == 0 && trouble_nr == 0;
}
