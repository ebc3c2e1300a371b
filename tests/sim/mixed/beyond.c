/*
 * One more server than rd_fac loses writes, and the operator and the owner follow
 * docs/operation/recovery.md. trees.c has the rules for what is left. After the repair, every file
 * must also read the same without any one server.
 *
 * From the first fault on, the users keep to the first half of the names, so the other half stays
 * as it was. If health asks nobody to accept a loss, all files must be right.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/dfs/check/check.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "trees.h"

enum { VICTIM_MAX = 4, REPORTED_MS = 1500 };

/* The files at several moments. */
struct trees {
	struct tree *first;    /* before the first fault */
	struct tree *last;     /* before the last one */
	struct tree *snapshot; /* from before the first fault; may be NULL */
	struct tree *repaired;
};

/* --- the faults --- */

enum fate {
	FATE_AWAY,     /* it misses writes, and returns when the newer copies are gone */
	FATE_REVERTED, /* it returns with an older copy of its disk */
	FATE_WIPED,
};

struct victim {
	uint32_t node;
	enum fate fate;
	struct mem_disk *copy;
};

static bool
has_replica(struct sc *sc, uint32_t node)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemQueryRep *rep;
	bool has = false;

	SC_RC(sc_call(sc, OPC_MS_SYSTEM_QUERY, &req.base, NULL, &mgmt__system_query_rep__descriptor,
		      &rep, PATIENCE_S * SC_SEC));
	for (size_t i = 0; i < rep->n_replica_ranks; i++)
		has |= rep->replica_ranks[i] == sc->nodes[node].rank;
	mgmt__system_query_rep__free_unpacked(rep, NULL);
	return has;
}

/* Only `daos_server ms recover` gets past a lost majority of the service, so a victim among three
 * or four is one without a replica. At most rd_fac stay away, or nobody could write. */
static void
victims_draw(struct mixed *mx, struct victim *victims, uint32_t nr)
{
	static const enum fate fates[] = {FATE_AWAY, FATE_AWAY, FATE_REVERTED, FATE_REVERTED,
					  FATE_WIPED};
	struct sc *sc = &mx->st.sc;
	uint32_t taken = 0;

	for (uint32_t i = 0, tries = 0; i < nr; tries++) {
		const uint32_t node = roll(mx, sc->conf.engine_nr);

		SC_CHECK(tries < 1000);
		if ((taken >> node & 1) != 0 || (i == 0 && nr > 2 && has_replica(sc, node)))
			continue;
		taken |= 1u << node;
		victims[i] = (struct victim){
		    .node = node, .fate = fates[i + 1 < nr ? roll(mx, 5) : 3 + roll(mx, 2)]};
		i++;
	}
}

static void
victim_fall_behind(struct mixed *mx, struct victim *v)
{
	struct sc *sc = &mx->st.sc;

	trace_note(&mx->st, "engine %u %s", v->node,
		   v->fate == FATE_AWAY       ? "is switched off"
		   : v->fate == FATE_REVERTED ? "has its disk copied"
					      : "will lose its disk");
	if (v->fate == FATE_REVERTED)
		SC_RC(mem_disk_copy(sc->nodes[v->node].disk, &v->copy));
	if (v->fate == FATE_AWAY) {
		mx->st.kept_off |= 1u << v->node;
		sc_power_off(sc, v->node, roll(mx, 2) == 0);
	}
}

static void
victim_strike(struct mixed *mx, const struct victim *v)
{
	struct sc *sc = &mx->st.sc;

	if (v->fate == FATE_AWAY)
		return;
	trace_note(&mx->st, "engine %u %s", v->node,
		   v->fate == FATE_WIPED ? "loses its disk" : "goes back to the copy of its disk");
	mx->st.kept_off |= 1u << v->node;
	sc_crash(sc, v->node);
	if (v->fate == FATE_WIPED)
		sc_wipe(sc, v->node);
	else
		sc_restore(sc, v->node, v->copy);
}

/* They return in any order, and the operator may act on each before the next. */
static void
victims_start(struct mixed *mx)
{
	struct storm *st = &mx->st;

	while (st->kept_off != 0) {
		const uint32_t node = roll(mx, st->sc.conf.engine_nr);

		if ((st->kept_off >> node & 1) == 0)
			continue;
		trace_note(st, "engine %u starts", node);
		st->kept_off &= ~(1u << node);
		sc_start(&st->sc, node);
		for (uint32_t nr = roll(mx, 2) * roll(mx, 8); nr > 0; nr--) {
			sim_run_for(st->sc.sim, roll(mx, 2 * SC_SEC));
			(void)health_follow(mx, false);
		}
	}
}

/* Returns whether the service must have noticed every lost write (docs/safety.md). */
static bool
disaster(struct mixed *mx, struct trees *trees)
{
	const uint32_t nr = mx->plan.shape.rd_fac + 1;
	const uint64_t calm_ms = roll(mx, 2) * roll(mx, 8000);
	struct victim victims[VICTIM_MAX];
	bool reverts = false;

	victims_draw(mx, victims, nr);
	work_begin(mx, 0);
	mx->st.mild = false;
	for (struct victim *v = victims; v < victims + nr; v++) {
		victim_fall_behind(mx, v);
		work_for(mx, roll(mx, 2) * roll(mx, 4 * SC_SEC));
		reverts |= v->fate == FATE_REVERTED;
	}
	work_for(mx, SC_SEC + roll(mx, 6 * SC_SEC));
	work_end(mx);
	actor_run(&mx->actors[OWNER], owner_lift_quota);
	user_quota_end(mx);
	check_files(mx); /* the faults are still within the redundancy */
	actors_close(mx);
	for (const struct victim *v = victims; v < victims + nr; v++)
		mx->victims |= 1u << v->node;
	trees->last = tree_read(mx, 0);
	if (plan_has(&mx->plan, WITH_SNAPSHOTS))
		trees->snapshot = tree_read(mx, mx->snapshots[0].epoch);
	ballast_judge_risk(mx);
	small_conts_judge_risk(mx);
	mx->victims = 0;
	sim_run_for(mx->st.sc.sim, calm_ms * SC_MS);
	for (const struct victim *v = victims; v < victims + nr; v++) {
		victim_strike(mx, v);
		sim_run_for(mx->st.sc.sim, roll(mx, 2) * roll(mx, 5 * SC_SEC));
	}
	victims_start(mx);
	return !reverts || calm_ms >= REPORTED_MS;
}

/* --- the repair --- */

static char report[1 << 16];

static int
checker_run(struct mixed *mx, uint64_t flags, daos_size_t chunk_bytes, daos_obj_id_t oid)
{
	struct dfs_check asked = {.flags = flags | DFS_CHECK_EVICT_ALL | DFS_CHECK_READ,
				  .chunk_size = chunk_bytes,
				  .oid = oid,
				  .out = fmemopen(report, sizeof(report), "w+")};
	int rc;

	sc_use(&mx->st.sc, 0);
	rc = dfs_check_run(mx->st.sc.clients[0].poh, "home", &asked);
	fclose(asked.out);
	for (const char *line = report; strchr(line, '\n') != NULL; line = strchr(line, '\n') + 1)
		trace_note(&mx->st, "%.*s", (int)strcspn(line, "\n"), line);
	trace_note(&mx->st, "the checker with flags %#lx returns %d", flags, rc);
	return rc;
}

/* The owner knows the chunk sizes of the files that were there before the first or the last fault.
 */
static int
unsized_file_relink(struct mixed *mx, const struct trees *trees)
{
	char *at = strstr(report, "its chunk size is unknown");
	const struct record *e;
	daos_obj_id_t oid;

	SC_CHECK(at != NULL);
	while (strncmp(at, "File ", strlen("File ")) != 0)
		at--;
	oid.hi = strtoull(at + strlen("File "), &at, 10);
	oid.lo = strtoull(at + 1, NULL, 10);
	e = tree_find(trees->first, oid);
	if (e == NULL || !same_oid(e->array, oid))
		e = tree_find(trees->last, oid) ?: e;
	mx->has_guessed |= e == NULL;
	return checker_run(mx, DFS_CHECK_RELINK,
			   e != NULL ? e->chunk_bytes : 2 * mx->plan.chunk_bytes, oid);
}

static void
repair(struct mixed *mx, const struct trees *trees)
{
	int rc = checker_run(mx, DFS_CHECK_UNLINK | DFS_CHECK_RELINK, 0, DAOS_OBJ_NIL);

	for (uint32_t i = 0; rc == ENODATA && i < RECORD_MAX; i++)
		rc = unsized_file_relink(mx, trees);
	if (rc == 0)
		rc = checker_run(mx, DFS_CHECK_REMOVE, 0, DAOS_OBJ_NIL);
	if (rc != 0)
		mixed_fail(mx, "the repair fails with %s:\n%.1800s", strerror(rc), report);
}

static void
copies_check(struct mixed *mx, const struct trees *trees)
{
	struct sc *sc = &mx->st.sc;

	sc_let_go(sc, "tank", true); /* and rebuild no more */
	for (uint32_t node = 0; node < sc->conf.engine_nr; node++) {
		trace_note(&mx->st, "reading without engine %u", node);
		engine_hand_over(sc->nodes[node].engine);
		sc_stop(sc, node);
		tree_check_same(mx, trees->repaired);
		if (trees->snapshot != NULL)
			tree_check_damage(mx, trees->snapshot);
		sc_start(sc, node);
		operator_restore(mx);
	}
}

/* The model takes the names as the repair has left them. */
static int
model_adopt(void *actor)
{
	struct actor *a = actor;

	for (uint32_t i = 0; i < NAME_NR; i++)
		SC_RC(file_load(a, i, &a->mx->files[i]));
	dfs_closings_send(a->host.dfs, &(bool){false});
	return 0;
}

/* Return the names that the users' model does not have. */
static uint32_t
other_name_nr(struct mixed *mx)
{
	struct tree *t = tree_read(mx, 0);
	uint32_t nr = t->name_nr;

	for (uint32_t i = 0; i < NAME_NR; i++)
		nr -= mx->files[i].exists;
	free(t);
	return nr;
}

void
beyond_run(struct mixed *mx)
{
	struct actor *owner = &mx->actors[OWNER];
	struct trees trees = {0};
	bool is_noticed;

	trace_note(&mx->st, "the round beyond the redundancy begins");
	sc_pool_set(&mx->st.sc, "tank", DAOS_PROP_PO_SELF_HEAL,
		    DAOS_SELF_HEAL_AUTO_EXCLUDE | DAOS_SELF_HEAL_AUTO_REBUILD);
	operator_take_promise(mx, false);
	mx->has_promise = false;
	SC_CHECK(
	    sc_wait_replicas(&mx->st.sc, MAX(5, storm_replica_nr(&mx->st)), PATIENCE_S * SC_SEC));
	if (plan_has(&mx->plan, WITH_SNAPSHOTS))
		actor_run(owner, owner_keep_snapshot);
	trees.first = tree_read(mx, 0);
	mx->before_beyond = mx->versions;
	for (uint32_t i = 0; i < NAME_NR; i++)
		version_add(mx, &mx->files[i]);
	mx->is_beyond = true;
	is_noticed = disaster(mx, &trees);
	operator_restore(mx);

	tree_check_damage(mx, trees.last);
	if (trees.snapshot != NULL)
		tree_check_damage(mx, trees.snapshot);
	ballast_check(mx);
	small_conts_check(mx);
	small_conts_destroy(mx);
	probes_destroy(mx);
	if (mx->has_lost_data) {
		took_effect(mx, WITH_BEYOND);
		mx->st.sc.has_lost_cells = true;
		repair(mx, &trees);
	}
	trees.repaired = tree_read(mx, 0);
	tree_check_repair(mx, trees.first, trees.last, trees.repaired);
	copies_check(mx, &trees);

	/* The files are as good as any again. */
	actors_open(mx);
	if (mx->has_lost_data || !is_noticed) {
		actor_run(owner, owner_destroy_snapshots);
		actor_run(&mx->actors[PLAIN_USER], model_adopt);
	}
	mx->is_beyond = false;
	mx->other_name_nr = other_name_nr(mx);
	check_files(mx);
	work_begin(mx, 0);
	work_for(mx, 3 * SC_SEC);
	work_end(mx);
	check_files(mx);
	free(trees.first);
	free(trees.last);
	free(trees.snapshot);
	free(trees.repaired);
}
