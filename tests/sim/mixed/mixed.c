/* One run of the mixed workload, from the empty cluster to the empty pool: see README.md. */
#include "mixed.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/map/racks.h"
#include "leaks.h"
#include "server/pool/pool_shard.h"
#include "stores.h"
#include "trace/trace.h"

enum {
	SCM_BYTES = 24 << 20, /* of each target */
	NVME_BYTES = 8 << 20,
	ROUND_S = 10,
	TURN_MS = 20,
	STRIKE_ONE_IN = 30, /* turns */
	CONFIGURE_ONE_IN = 150,
	ASK_MS = 500,
	WIDEN_NAMES = 8,
};

void
mixed_fail(struct mixed *mx, const char *fmt, ...)
{
	char text[2400];
	const int len = snprintf(text, sizeof(text), "at %.3f s, round %u: ",
				 (double)sim_now_ns(mx->st.sc.sim) / SC_SEC, mx->round);
	va_list args;

	va_start(args, fmt);
	vsnprintf(text + len, sizeof(text) - len, fmt, args);
	va_end(args);
	sc_fail(__FILE__, __LINE__, text);
}

void
call_check_time(struct mixed *mx, uint64_t begin_ns, const char *what)
{
	if (now_of(mx) > begin_ns + CALL_MAX_S * SC_SEC)
		mixed_fail(mx, "the call \"%s\" began at %.3f s, and has taken over %d s", what,
			   (double)begin_ns / SC_SEC, CALL_MAX_S);
}

static uint32_t
replicas_of(const struct plan *plan)
{
	return OR_RP_2 + MAX(plan->shape.rd_fac, 1) - 1;
}

daos_oclass_id_t
class_draw(struct mixed *mx, bool on_all_targets)
{
	const daos_oclass_id_t width = on_all_targets || roll(mx, 2) == 0 ? OC_SX : OC_S1;
	enum plan_feature kind;

	do
		kind = roll(mx, WITH_PARITY + 1);
	while (!plan_has(&mx->plan, kind));
	took_effect(mx, kind);
	if (kind == WITH_UNPROTECTED)
		return width;
	return sc_class_with(width,
			     kind == WITH_PARITY ? mx->plan.shape.coded : replicas_of(&mx->plan));
}

/* --- the actors --- */

static void
actor_start(struct actor *a, int (*fn)(void *actor))
{
	a->call = (struct call){.fn = fn, .arg = a};
	host_spawn(&a->host, &a->call);
}

void
actor_run(struct actor *a, int (*fn)(void *actor))
{
	actor_start(a, fn);
	SC_RC(host_await(&a->host, &a->call, PATIENCE_S));
}

void
actor_open(struct mixed *mx, enum actor_role role)
{
	struct actor *a = &mx->actors[role];
	struct host *h = &a->host;

	a->mx = mx;
	a->role = role;
	*h = (struct host){0};
	a->known_loss_nr = 0;
	host_open(h, &mx->st.sc, role, NULL);
	if (role == BUFFERING_USER && plan_has(&mx->plan, WITH_BUFFERING)) {
		SC_RC(dfs_umount(h->dfs));
		SC_RC(dfs_mount(h->process.poh, h->process.coh, O_RDWR | DFS_BUFFERED, &h->dfs));
		/* The mounts of one real process store each other's buffers, and find them by this
		 * id. */
		h->dfs->cont[0] ^= 1 + mx->death_nr;
	}
	if (plan_has(&mx->plan, WITH_WIDENING))
		h->dfs->widen_names = WIDEN_NAMES;
	for (uint32_t i = 0; role != OWNER && i < DIR_NR; i++)
		SC_RC(dfs_open(h->dfs, NULL, DIR_NAME(i), S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0,
			       NULL, &a->dirs[i]));
	a->delays_names = role == DELAYING_USER && plan_has(&mx->plan, WITH_DELAYED_NAMES);
	h->accepted_nr = a->delays_names ? &a->known_loss_nr : NULL;
	if (role == DELAYING_USER)
		host_delegate(h, a->delays_names                          ? HOST_ALL
				 : plan_has(&mx->plan, WITH_WRITE_BEHIND) ? HOST_ON
									  : HOST_CACHES);
}

static void
actor_close(struct actor *a)
{
	struct process *p = &a->host.process;
	const bool buffered = a->host.dfs->buffered;
	int rc;

	process_use(p);
	for (uint32_t i = 0; a->role != OWNER && i < DIR_NR; i++)
		SC_RC(dfs_release(a->dirs[i]));
	/* A buffered mount reports a refused write once more. */
	rc = dfs_umount(a->host.dfs);
	SC_RC(buffered && a->mx->refusal_nr > 0 && (rc == ENOSPC || rc == EDQUOT) ? 0 : rc);
	SC_RC(daos_cont_close(p->coh, NULL));
	SC_RC(daos_pool_disconnect(p->poh, NULL));
	host_close(&a->host);
}

void
actors_open(struct mixed *mx)
{
	for (enum actor_role role = 0; role < ACTOR_NR; role++)
		actor_open(mx, role);
}

void
actors_close(struct mixed *mx)
{
	for (struct actor *a = mx->actors; a < mx->actors + ACTOR_NR; a++)
		actor_close(a);
}

/* --- the beginning --- */

/* The container "probes" has the ballast, and what faults write to see whether the pool serves. */
static void
containers_create(struct mixed *mx)
{
	daos_prop_t *prop = storm_props(&mx->st, 1);
	dfs_attr_t attr = {.da_props = prop,
			   .da_chunk_size = mx->plan.chunk_bytes,
			   .da_file_oclass_id = class_draw(mx, true)};

	prop->dpp_entries[0] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_EC_CELL_SZ,
							.dpe_val = mx->plan.cell_bytes};
	sc_connect(&mx->st.sc, "tank", "probes", prop);
	mx->st.sc.more_cont_nr = 1;
	SC_RC(dfs_cont_create_with_label(mx->st.sc.clients[0].poh, "home", &attr, &mx->home, NULL,
					 NULL));
	daos_prop_free(prop);
}

static void
racks_check(struct mixed *mx)
{
	const struct pool_shard *shard = drive_shard(&mx->st.sc, (struct drive){0}, mx->st.pool);

	if (!plan_has(&mx->plan, WITH_RACKS))
		return;
	SC_CHECK(pool_map_rack_nr(shard->map) == mx->st.sc.conf.rack_nr);
	took_effect(mx, WITH_RACKS);
}

/* Returns the baseline of leaks.h. */
static uint64_t
system_open(struct mixed *mx, const struct storm_conf *conf)
{
	struct storm *st = &mx->st;
	uint64_t baseline;

	*st = (struct storm){.load = conf->load,
			     .ld = mx,
			     .shape = mx->plan.shape,
			     .copies = mx->plan.shape.rd_fac != 0,
			     .bounded = true,
			     .scm_bytes = SCM_BYTES,
			     .nvme_bytes = NVME_BYTES,
			     .more_client_nr = ACTOR_NR,
			     .faults = mx->plan.faults[0]};
	mx->met = mx->plan.features &
		  (FEATURE(WITH_RD_FAC_2) | FEATURE(WITH_RD_FAC_3) | FEATURE(WITH_WIDE_CODE) |
		   FEATURE(WITH_MIRRORS) | FEATURE(WITH_SERVICE_COPIES) |
		   FEATURE(WITH_SERVICE_SNAPSHOTS) | FEATURE(WITH_SMALL_CACHES) |
		   FEATURE(WITH_SMALL_LOG) | FEATURE(WITH_CHECKSUMS) | FEATURE(WITH_ENCRYPTION) |
		   FEATURE(WITH_ROLES) | FEATURE(WITH_UNEQUAL) | FEATURE(WITH_OLD_RELEASE));
	mx->racks_differ = mx->plan.cluster.spare_nr > 0;
	sc_open(&st->sc, &mx->plan.cluster);
	trace_begin(&st->sc, conf->trace,
		    (daos_obj_id_t){.lo = conf->trace_oid_lo, .hi = conf->trace_oid_hi});
	faults_begin(st);
	st->sums = plan_has(&mx->plan, WITH_CHECKSUMS);
	SC_CHECK(sc_wait_replicas(&st->sc, 3, 60 * SC_SEC));
	SC_RC(sc_pool_create(&st->sc, "tank", st->scm_bytes * sc_first_target_nr(&st->sc),
			     st->nvme_bytes * sc_first_target_nr(&st->sc)));
	sc_pool_set(&st->sc, "tank", DAOS_PROP_PO_SPACE_RB, RESERVE_PCT);
	stores_pool(&st->sc, 0, st->pool);
	baseline = leaks_baseline(&st->sc, true);
	containers_create(mx);
	small_conts_create(mx);
	attic_create(mx);
	user_quota_begin(mx);
	streams_create(mx);
	racks_check(mx);
	if (st->copies)
		storm_store_widest(st);
	SC_CHECK(sc_wait_replicas(&st->sc, storm_replica_nr(st), 60 * SC_SEC));
	actors_open(mx);
	space_watch(mx, true);
	actor_run(&mx->actors[OWNER], owner_fill);
	ballast_fill(mx);
	space_watch(mx, false);
	mx->survives_racks = plan_has(&mx->plan, WITH_RACK_LOSS) && rack_promise_ask(mx).of_data;
	return baseline;
}

/* --- a round of faults --- */

static void
turn(void *ld, uint64_t ns)
{
	struct mixed *mx = ld;

	sim_run_for(mx->st.sc.sim, ns);
	(void)fullness_of(mx);
}

static void
engines_start(struct sc *sc)
{
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		if (sc->nodes[i].engine == NULL)
			sc_start(sc, i);
}

void
work_begin(struct mixed *mx, uint64_t faults)
{
	struct storm *st = &mx->st;

	st->faults = faults;
	faults_begin(st);
	if (st->small)
		hoard_begin(&st->hoard, &st->sc, sc_class_with(OC_SX, replicas_of(&mx->plan)),
			    DEV_BLOCK);
	mx->tight = mx->fills_disk = st->full;
	mx->warned_full = mx->warned_of_full;
	reasons_reset(mx);
	if (!plan_has(&mx->plan, WITH_BEYOND))
		versions_forget(mx);
	user_quota_draw(mx);
	space_watch(mx, true);
	mx->stop = false;
	for (struct actor *a = mx->actors; a < mx->actors + ACTOR_NR; a++)
		actor_start(a, a->role == OWNER      ? owner_run
			       : a->role == MIGRATOR ? migrator_run
			       : a->role == PARTNER  ? partner_run
						     : user_run);
	small_conts_change(mx);
	streams_change(mx);
}

void
work_for(struct mixed *mx, uint64_t ns)
{
	struct storm *st = &mx->st;
	const uint64_t until_ns = sim_now_ns(st->sc.sim) + ns;

	while (sim_now_ns(st->sc.sim) < until_ns || st->rot_ns != 0) {
		turn(mx, TURN_MS * SC_MS);
		faults_look_after(st);
		SC_CHECK(sim_now_ns(st->sc.sim) < until_ns + PATIENCE_S * SC_SEC);
		if (sim_now_ns(st->sc.sim) < until_ns && roll(mx, STRIKE_ONE_IN) == 0)
			storm_strike(st);
		if (roll(mx, CONFIGURE_ONE_IN) == 0)
			operator_configure(mx, ASK_MS * SC_MS);
		if (plan_has(&mx->plan, WITH_KEYS) && roll(mx, 2 * CONFIGURE_ONE_IN) == 0)
			keys_withdraw(mx, ASK_MS * SC_MS);
		if (plan_has(&mx->plan, WITH_ATTRIBUTES) && roll(mx, CONFIGURE_ONE_IN) == 0 &&
		    attributes_change(&mx->attributes, &st->sc, roll(mx, HOLDER_NR),
				      ASK_MS * SC_MS))
			took_effect(mx, WITH_ATTRIBUTES);
		clients_strike(mx);
	}
}

void
work_end(struct mixed *mx)
{
	faults_end(&mx->st);
	mx->stop = true;
	hoard_calm(&mx->st.hoard);
	operator_await_programs(mx);
	space_watch(mx, false);
	mx->share.user = NULL;
	clients_revive(mx);
	for (struct actor *a = mx->actors; a < mx->actors + ACTOR_NR; a++)
		SC_RC(a->call.rc);
}

static void
work_under_faults(struct mixed *mx)
{
	struct storm *st = &mx->st;

	work_begin(mx, mx->plan.faults[mx->round % ROUND_NR]);
	mx->strikes_clients = true;
	work_for(mx, ROUND_S * SC_SEC);
	faults_end(st);
	engines_start(&st->sc);
	clients_calm(mx);
	/* The other faults end only in round_run(). */
	if (plan_has(&mx->plan, WITH_BUSY_RECOVERY) && !st->small && st->rotten == 0 &&
	    st->drive_fault == DRIVE_WORKS) {
		operator_restore(mx);
		took_effect(mx, WITH_BUSY_RECOVERY);
	}
	work_end(mx);
}

/* The later rounds and the final checks need all engines in the pool. */
static void
pool_extend(struct mixed *mx)
{
	const int rc = sc_extend(&mx->st.sc, "tank");

	SC_RC(rc == -DER_ALREADY ? 0 : rc);
	mx->st.sc.conf.spare_nr = 0;
	operator_restore(mx);
}

/* The service must have kept what the administrator has stored in it. */
static void
records_check(struct mixed *mx)
{
	keys_check(mx);
	if (plan_has(&mx->plan, WITH_ATTRIBUTES))
		attributes_check(&mx->attributes, &mx->st.sc);
}

static void
round_run(struct mixed *mx)
{
	struct storm *st = &mx->st;

	trace_note(st, "round %u begins", mx->round);
	work_under_faults(mx);
	hoard_remove(&st->hoard);
	if (mx->lacking_nr == 0)
		faults_drive_end(st);
	if (mx->round == LOSS_ROUND && st->rotten != 0) {
		SC_CHECK(sc_wait_joined(&st->sc, PATIENCE_S * SC_SEC));
		storm_make_good(st);
	}
	operator_restore(mx);
	st->drained = 0;
	if (mx->round == 0 && st->sc.conf.spare_nr > 0)
		pool_extend(mx);
	operator_configure(mx, 60 * SC_SEC);
	check_files(mx);
	differences_check(mx);
	small_conts_check(mx);
	streams_check(mx);
	attic_visit(mx);
	records_check(mx);
	if (plan_has(&mx->plan, WITH_ROLLBACK)) {
		for (enum actor_role role = 0; role < ACTOR_NR; role++)
			if (role != OWNER)
				actor_close(&mx->actors[role]);
		actor_run(&mx->actors[OWNER], owner_roll_back);
		actor_close(&mx->actors[OWNER]);
		actors_open(mx);
		check_files(mx);
	}
}

/* --- the end --- */

/* Redundancy is really back if everything can be read without rd_fac engines. */
static void
check_redundancy(struct mixed *mx)
{
	struct sc *sc = &mx->st.sc;

	sc_let_go(sc, "tank", true); /* and rebuild no more */
	SC_CHECK(sc_wait_replicas(sc, storm_replica_nr(&mx->st), PATIENCE_S * SC_SEC));
	for (uint32_t i = 0; i < mx->plan.shape.rd_fac; i++) {
		const uint32_t idx = roll(mx, sc->conf.engine_nr);

		if (sc->nodes[idx].engine == NULL || !storm_service_bears(&mx->st, idx))
			continue;
		trace_note(&mx->st, "reading without engine %u", idx);
		engine_hand_over(sc->nodes[idx].engine);
		sc_stop(sc, idx);
	}
	check_files(mx);
	differences_check(mx);
	check_fillers(mx);
	small_conts_check(mx);
	streams_check(mx);
	engines_start(sc);
	operator_restore(mx);
}

static void
check_space_returns(struct mixed *mx)
{
	struct actor *owner = &mx->actors[OWNER];

	actor_open(mx, OWNER);
	actor_run(owner, owner_destroy_snapshots);
	probes_destroy(mx);
	holes_check(mx);
	actor_run(owner, owner_remove_all);
	process_use(&owner->host.process);
	for (uint32_t i = 0; !mx->st.spoilt && fullness_of(mx).used_bytes != 0; i++) {
		if (i == PATIENCE_S)
			mixed_fail(mx, "%lu bulk bytes outlast the files",
				   fullness_of(mx).used_bytes);
		sim_run_for(mx->st.sc.sim, SC_SEC);
		SC_RC(orphans_sweep(owner->host.dfs, false));
	}
	check_usage(mx, 0);
	if (plan_has(&mx->plan, WITH_QUOTAS))
		actor_run(owner, owner_reach_quota);
	actor_close(owner);
}

static void
system_check(struct mixed *mx, uint64_t baseline)
{
	struct storm *st = &mx->st;
	const struct sc_client *client = &st->sc.clients[0];
	uint64_t name_nr = 0;

	SC_CHECK(has_met(mx, WITH_SYSTEM_UPGRADE) == plan_has(&mx->plan, WITH_SYSTEM_UPGRADE) &&
		 has_met(mx, WITH_POOL_UPGRADE) == plan_has(&mx->plan, WITH_POOL_UPGRADE));
	attic_destroy(mx);
	check_redundancy(mx);
	streams_destroy(mx);
	if (plan_has(&mx->plan, WITH_BEYOND))
		beyond_run(mx);
	small_conts_destroy(mx);
	for (uint32_t i = 0; i < NAME_NR; i++)
		name_nr += mx->files[i].exists;
	check_usage(mx, name_nr + mx->other_name_nr);
	user_quota_end(mx);
	actors_close(mx);
	container_tidy(mx);
	leaks_check_idle(&st->sc);
	storm_restart_all(st, sc_stop, st->copies);
	operator_restore(mx);
	records_check(mx);
	check_container(mx);
	check_space_returns(mx);
	leaks_check_empty(&st->sc, baseline, st->spoilt ? st->rotten - 1 : UINT32_MAX);
	SC_RC(daos_pool_disconnect(client->poh, NULL));
	mx->tight = mx->has_quota = false;
	operator_restore(mx);
}

static void
run(const struct storm_conf *conf, struct storm_result *ret_result)
{
	struct mixed *mx = calloc(1, sizeof(*mx));
	uint64_t baseline;

	SC_CHECK(mx != NULL);
	plan_draw(conf, &mx->plan);
	plan_print(&mx->plan, stderr);
	baseline = system_open(mx, conf);
	for (; mx->round < ROUND_NR; mx->round++) {
		round_run(mx);
		if (plan_has(&mx->plan, WITH_REPLACEMENT) &&
		    mx->round == mx->plan.replacement_round)
			servers_replace(mx);
	}
	if (plan_has(&mx->plan, WITH_BROKEN_MINORITY))
		minority_run(mx);
	if (plan_has(&mx->plan, WITH_REMOVAL))
		server_retire(mx);
	if (plan_has(&mx->plan, WITH_RACK_LOSS))
		rack_lose(mx);
	if (plan_has(&mx->plan, WITH_DEAD_DRIVE) && dead_drive_begin(mx)) {
		round_run(mx);
		dead_drive_end(mx);
	}
	system_check(mx, baseline);
	ret_result->features = mx->met;
	ret_result->has_vanished = mx->st.sc.has_vanished;
	ret_result->sim_ns = sim_now_ns(mx->st.sc.sim);
	snprintf(ret_result->text, sizeof(ret_result->text),
		 "%u steps, %u refusals, %u losses of delayed changes, %u deaths, %u faults, %u "
		 "remedies, "
		 "%u enlargements, %u new servers, %u damaged and %u safe reads, %llu s",
		 mx->call_nr, mx->refusal_nr, mx->loss_nr, mx->death_nr, mx->st.strike_nr,
		 mx->remedy_nr, mx->growth_nr, mx->new_server_nr, mx->damaged_nr, mx->safe_nr,
		 ret_result->sim_ns / SC_SEC);
	trace_end();
	ret_result->digest = sc_close(&mx->st.sc);
	versions_forget(mx);
	free(mx);
}

static void
verify(void *ld)
{
	check_files(ld);
}

static bool
spare(const void *ld)
{
	return ((const struct mixed *)ld)->st.copies;
}

const struct load load_mixed = {
    .name = "mixed",
    .what = "files with the features, the release and the faults that the seed draws",
    .run = run,
    .turn = turn,
    .verify = verify,
    .spare = spare,
};
