/* The plan of a seed. Each choice is a hash of the seed and a name, so a new one changes no other.
 */
#include "plan.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "constants.h"
#include "proto/feature.h"

enum { SOON_S = 6, NEVER_S = 36000, FEATURES_TEXT_BYTES = 1000 };

static const struct {
	const char *name;
	uint32_t pct;             /* of the seeds */
	uint64_t needs, excludes; /* it needs earlier rows, and excludes later ones */
} rows[WITH_NR] = {
    [WITH_UNPROTECTED] = {"unprotected", 12,
			  .excludes = FEATURE(WITH_RD_FAC_2) | FEATURE(WITH_RD_FAC_3) |
				      FEATURE(WITH_DEAD_DRIVE) | FEATURE(WITH_RACK_LOSS) |
				      FEATURE(WITH_BEYOND) | FEATURE(WITH_BROKEN_MINORITY)},
    [WITH_REPLICAS] = {"replicas", 40},
    [WITH_PARITY] = {"parity", 70},
    [WITH_RD_FAC_2] = {"rd-fac-2", 25, .excludes = FEATURE(WITH_RD_FAC_3)},
    [WITH_RD_FAC_3] = {"rd-fac-3", 20},
    [WITH_WIDE_CODE] = {"wide-code", 10, .excludes = FEATURE(WITH_RACK_LOSS)},
    [WITH_CHECKSUMS] = {"checksums", 70},
    [WITH_ENCRYPTION] = {"encryption", 30},
    [WITH_ROLES] = {"roles", 40},
    [WITH_MIRRORS] = {"mirrors", 75, .needs = FEATURE(WITH_ROLES)},
    [WITH_SERVICE_COPIES] = {"service-copies", 75},
    [WITH_SERVICE_SNAPSHOTS] = {"service-snapshots", 65},
    [WITH_SMALL_CACHES] = {"small-caches", 35},
    [WITH_SMALL_LOG] = {"small-log", 50},
    [WITH_QUOTAS] = {"quotas", 50},
    [WITH_SNAPSHOTS] = {"snapshots", 60},
    [WITH_ROLLBACK] = {"rollback", 60, .needs = FEATURE(WITH_SNAPSHOTS)},
    [WITH_WRITE_BEHIND] = {"write-behind", 50},
    [WITH_DELAYED_NAMES] = {"delayed-names", 50, .needs = FEATURE(WITH_WRITE_BEHIND)},
    [WITH_BUFFERING] = {"buffering", 50},
    [WITH_WIDENING] = {"widening", 50},
    [WITH_MIGRATION] = {"migration", 50},
    [WITH_LIMITS] = {"limits", 30},
    [WITH_FULL_POOL] = {"full-pool", 45},
    [WITH_OLD_RELEASE] = {"old-release", 45},
    [WITH_SYSTEM_UPGRADE] = {"system-upgrade", 75, .needs = FEATURE(WITH_OLD_RELEASE)},
    [WITH_POOL_UPGRADE] = {"pool-upgrade", 60, .needs = FEATURE(WITH_SYSTEM_UPGRADE)},
    [WITH_REBUILD] = {"rebuild", 45},
    [WITH_UNEQUAL] = {"unequal-engines", 50},
    [WITH_DEAD_DRIVE] = {"dead-drive", 75, .needs = FEATURE(WITH_REBUILD)},
    [WITH_RACKS] = {"racks", 40},
    [WITH_CONTAINERS] = {"containers", 15},
    [WITH_BUSY_RECOVERY] = {"busy-recovery", 35},
    [WITH_REPLACEMENT] = {"replacement", 40},
    [WITH_REMOVAL] = {"removal", 40},
    [WITH_RACK_LOSS] = {"rack-loss", 65, .needs = FEATURE(WITH_RACKS)},
    [WITH_BEYOND] = {"beyond", 25},
    [WITH_STREAMS] = {"streams", 60, .needs = FEATURE(WITH_PARITY)},
    [WITH_BROKEN_MINORITY] = {"broken-minority", 30},
    [WITH_DEATHS] = {"deaths", 35},
    [WITH_PAUSES] = {"pauses", 35},
    [WITH_SHARING] = {"sharing", 45},
    [WITH_LOCKS] = {"locks", 45},
    [WITH_KEYS] = {"keys", 60, .needs = FEATURE(WITH_ENCRYPTION)},
    [WITH_UNDELETE] = {"undelete", 30},
    [WITH_SCHEDULE] = {"schedule", 25},
    [WITH_USER_QUOTAS] = {"user-quotas", 40, .needs = FEATURE(WITH_QUOTAS)},
    [WITH_ATTRIBUTES] = {"attributes", 35},
    [WITH_DIFFERENCES] = {"differences", 70, .needs = FEATURE(WITH_SNAPSHOTS)},
    [WITH_KEPT_LOCKS] = {"kept-locks", 75, .needs = FEATURE(WITH_LOCKS)},
    [WITH_APPENDS] = {"appends", 60},
};

static uint64_t
features_draw(uint64_t seed, uint64_t with, uint64_t without)
{
	uint64_t features = 0;

	for (uint32_t i = WITH_NR; i-- > 0;) {
		with |= (with >> i & 1) != 0 ? rows[i].needs : 0;
		without |= (uint64_t)((rows[i].excludes & with) != 0) << i;
	}
	for (uint32_t i = 0; i < WITH_NR; i++) {
		if ((without >> i & 1) != 0 || (rows[i].needs & ~features) != 0 ||
		    ((with >> i & 1) == 0 && seed_draw(seed, rows[i].name, 100) >= rows[i].pct))
			continue;
		features |= FEATURE(i);
		without |= rows[i].excludes;
	}
	if ((features & (FEATURE(WITH_UNPROTECTED) | FEATURE(WITH_PARITY))) == 0)
		features |= FEATURE(WITH_REPLICAS);
	return features;
}

/* Is the fault within what the plan's system promises to survive? */
static bool
fault_fits(const struct plan *p, const struct fault *f)
{
	if ((f->needs & FAULT_COPIES) != 0 && plan_has(p, WITH_UNPROTECTED))
		return false;
	if ((f->needs & FAULT_SUMS) != 0 && !plan_has(p, WITH_CHECKSUMS))
		return false;
	if ((f->needs & FAULT_MIRRORS) != 0 && !plan_has(p, WITH_MIRRORS))
		return false;
	return (f->needs & (FAULT_MOVES | FAULT_LOSS)) != FAULT_MOVES || plan_has(p, WITH_REBUILD);
}

static uint64_t
faults_named(const char *names)
{
	uint64_t mask = 0;

	for (uint32_t i = 0; i < fault_nr; i++) {
		char word[32];

		snprintf(word, sizeof(word), " %s ", fault_atlas[i].name);
		mask |= (uint64_t)(strstr(names, word) != NULL) << i;
	}
	return mask;
}

/* The faults of LOSS_ROUND destroy one copy, so only mild ones strike beside them. */
static void
faults_draw(struct plan *p, uint64_t seed, uint64_t named)
{
	const uint32_t one_in = 1u << seed_draw(seed, "share of the faults", 4);
	uint64_t allowed = named != 0 ? named : UINT64_MAX, outages = 0, mild = 0, losses[64];
	uint32_t loss_nr = 0;

	for (uint32_t i = 0; i < fault_nr; i++) {
		const struct fault *f = &fault_atlas[i];

		if (!fault_fits(p, f))
			continue;
		/* A full pool cannot be repaired (docs/operation/troubleshooting.md). */
		if ((f->needs & FAULT_ROOM) != 0 && plan_has(p, WITH_FULL_POOL) && named == 0)
			allowed &= ~(1ull << i);
		if ((f->needs & FAULT_LOSS) != 0)
			losses[loss_nr++] = 1ull << i;
		else if (seed_draw(seed, f->name, (f->needs & FAULT_MOVES) != 0 ? 2 : one_in) == 0)
			*((f->needs & FAULT_MILD) != 0 ? &mild : &outages) |= 1ull << i;
	}
	for (uint32_t round = 0; round < ROUND_NR; round++)
		p->faults[round] = allowed & (mild | (round == LOSS_ROUND && loss_nr > 0
							  ? losses[seed_draw(seed, "loss", loss_nr)]
							  : outages));
	p->mild_faults = p->faults[0] & faults_named(" rough garble slow-disk clock ");
	p->brief_faults =
	    p->mild_faults |
	    (p->faults[0] & faults_named(" power power-at-write blink stop one-way cut isolate "));
}

static void
shape_draw(struct plan *p, uint64_t seed)
{
	static const struct shape shapes[3][3] = {
	    {{"EC_2P1", "", 3, 1, OR_RS_2P1, 2},
	     {"EC_4P1", "", 5, 1, OR_RS_4P1, 4},
	     {"EC_8P1", "", 9, 1, OR_RS_8P1, 8}},
	    {{"EC_2P2", "", 5, 2, OR_RS_2P2, 2},
	     {"EC_4P2", "", 6, 2, OR_RS_4P2, 4},
	     {"EC_8P2", "", 10, 2, OR_RS_8P2, 8}},
	    {{"EC_4P3", "", 7, 3, OR_RS_4P3, 4},
	     {"EC_4P3", "", 7, 3, OR_RS_4P3, 4},
	     {"EC_8P3", "", 11, 3, OR_RS_8P3, 8}},
	};
	const uint32_t row = plan_has(p, WITH_RD_FAC_3) ? 2 : plan_has(p, WITH_RD_FAC_2);
	/* Three racks cannot hold EC_4P1 so that one may fail. */
	const uint32_t narrow_nr = plan_has(p, WITH_RACK_LOSS) && row == 0 ? 1 : 2;

	p->shape =
	    shapes[row][plan_has(p, WITH_WIDE_CODE) ? 2 : seed_draw(seed, "stripe", narrow_nr)];
	if (plan_has(p, WITH_UNPROTECTED))
		p->shape.rd_fac = 0;
}

static void
cluster_draw(struct plan *p, uint64_t seed)
{
	static const enum plan_feature constants[] = {
	    [CONSTANT_SNAPSHOTS] = WITH_SERVICE_SNAPSHOTS,
	    [CONSTANT_COPIES] = WITH_SERVICE_COPIES,
	    [CONSTANT_MIRRORS] = WITH_MIRRORS,
	    [CONSTANT_CACHES] = WITH_SMALL_CACHES,
	    [CONSTANT_LOG] = WITH_SMALL_LOG,
	};
	static const char *const roles[] = {"7", "61", "43", "421"};
	const bool rebuilds = plan_has(p, WITH_REBUILD);
	struct sc_conf *c = &p->cluster;

	*c = (struct sc_conf){
	    .seed = seed,
	    .client_nr = 1,
	    .skew_ns = 200 * SC_MS,
	    .node_lease_s = plan_has(p, WITH_DEATHS) ? 60 : 300,
	    .rebuild_delay_s = rebuilds ? SOON_S : NEVER_S,
	    .spare_nr = rebuilds ? seed_draw(seed, "spare engine", 2) : 0,
	    .rack_nr = plan_has(p, WITH_RACKS) ? 2 + seed_draw(seed, "number of racks", 2) : 0,
	    .secure = plan_has(p, WITH_ENCRYPTION),
	    .encrypted = plan_has(p, WITH_ENCRYPTION),
	    .roles = plan_has(p, WITH_ROLES) ? roles[seed_draw(seed, "devices", 4)] : NULL,
	    .features_held_back = plan_has(p, WITH_OLD_RELEASE) ? FEAT_LEVEL_11 : 0,
	};
	c->engine_nr = p->shape.engine_nr +
		       (seed_draw(seed, "one more engine", 4) < (rebuilds ? 3 : 1)) + c->spare_nr;
	if (plan_has(p, WITH_RACK_LOSS)) {
		c->rack_nr = 3;
		c->engine_nr = MAX(c->engine_nr, 2 * c->rack_nr + c->spare_nr);
	}
	/* The service must outlive rd_fac + 1 servers, also after a removal. */
	if (plan_has(p, WITH_BEYOND))
		c->engine_nr =
		    MAX(c->engine_nr, MAX(5, 2 * p->shape.rd_fac + 2) + plan_has(p, WITH_REMOVAL));
	c->target_nr = c->engine_nr <= 4 ? 1 + seed_draw(seed, "targets", 2) : 1;
	if (plan_has(p, WITH_UNEQUAL)) {
		c->target_nr = 1;
		c->doubled = 1 + seed_draw(seed, "larger engines", (1u << c->engine_nr) - 2);
	}
	for (enum constant which = 0; which <= CONSTANT_LOG; which++)
		if (plan_has(p, constants[which]))
			constant_draw(c, which);
	window_draw(c);
}

void
plan_draw(const struct storm_conf *conf, struct plan *ret_plan)
{
	const uint64_t seed = conf->seed;
	struct plan p = {.features = features_draw(seed, conf->with, conf->without)};

	shape_draw(&p, seed);
	cluster_draw(&p, seed);
	faults_draw(&p, seed, conf->faults);
	p.fill_pct = plan_has(&p, WITH_FULL_POOL)
			 ? FULL_PCT + seed_draw(seed, "fill", 31)
			 : seed_draw(seed, "fill", 1 + seed_draw(seed, "most", FULL_PCT));
	p.cell_bytes = 8192 << seed_draw(seed, "cell", plan_has(&p, WITH_WIDE_CODE) ? 2 : 3);
	p.chunk_bytes = p.cell_bytes * p.shape.data_nr << seed_draw(seed, "chunk", 3);
	/* The system's upgrade is mostly early, so that many rounds have the two levels differ. */
	p.pool_round = seed_draw(seed, "moment of the upgrade", ROUND_NR);
	p.system_round = seed_draw(seed, "moment of the system's upgrade", MAX(p.pool_round, 1));
	p.replacement_round = seed_draw(seed, "moment of the replacements", ROUND_NR);
	*ret_plan = p;
}

void
plan_features_text(uint64_t features, char *buf, size_t size)
{
	size_t len = 0;

	buf[0] = '\0';
	for (uint32_t i = 0; i < WITH_NR && len < size; i++)
		if ((features >> i & 1) != 0)
			len += snprintf(buf + len, size - len, "%s%s", len > 0 ? "," : "",
					rows[i].name);
}

uint64_t
plan_features_parse(const char *names)
{
	const size_t len = strcspn(names, ",");
	char all[FEATURES_TEXT_BYTES];

	for (uint32_t i = 0; i < WITH_NR; i++)
		if (strlen(rows[i].name) == len && strncmp(rows[i].name, names, len) == 0)
			return FEATURE(i) |
			       (names[len] == ',' ? plan_features_parse(names + len + 1) : 0);
	plan_features_text(UINT64_MAX, all, sizeof(all));
	fprintf(stderr, "no feature \"%.*s\"; the features are: %s\n", (int)len, names, all);
	exit(2);
}

void
plan_print(const struct plan *plan, FILE *to)
{
	const uint64_t faults = plan->faults[0] | plan->faults[LOSS_ROUND];
	char features[FEATURES_TEXT_BYTES];

	plan_features_text(plan->features, features, sizeof(features));
	fprintf(to,
		"system: %u engines of %u targets, doubled %#x, %s, %u %% "
		"full\nfeatures: %s\n",
		plan->cluster.engine_nr, plan->cluster.target_nr, plan->cluster.doubled,
		plan->shape.name, plan->fill_pct, features);
	faults_print(faults, to);
}

void
meetings_add(struct meetings *m, uint64_t features)
{
	for (uint32_t i = 0; i < WITH_NR; i++)
		if ((features >> i & 1) != 0)
			m->with[i] |= features;
}

uint32_t
meetings_print(const struct meetings *m)
{
	uint32_t possible_nr = 0, missing_nr = 0;
	char names[FEATURES_TEXT_BYTES];

	for (uint32_t i = 0; i < WITH_NR; i++) {
		const uint64_t possible = (FEATURE(WITH_NR) - FEATURE(i + 1)) & ~rows[i].excludes;

		possible_nr += __builtin_popcountll(possible);
		missing_nr += __builtin_popcountll(possible & ~m->with[i]);
		plan_features_text(possible & ~m->with[i], names, sizeof(names));
		if (names[0] != '\0')
			printf("sim: %s never met %s\n", rows[i].name, names);
	}
	printf("sim: %u of %u possible pairs of features have met\n", possible_nr - missing_nr,
	       possible_nr);
	return missing_nr;
}
