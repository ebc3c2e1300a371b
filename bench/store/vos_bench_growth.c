/*
 * What the background work of a target costs, counted at one size: so many small objects with
 * scattered ids, of which 100 change. Every measurement begins with an empty cache.
 */
#include <stdio.h>
#include <time.h>

#include "base/hash.h"
#include "runtime/xs.h"
#include "store/budget/budget.h"
#include "store/vos/aggregate/vos_compact.h"
#include "store/vos/vos_internal.h"
#include "vos_bench.h"

enum { WORKERS = 512, CHANGE_NR = 100, LOOK_NR = 2000, VALUE_BYTES = 160 };
enum { ROUND_NR = 15, TURN_NR = 41, OVERWRITE_NR = 5000 };
#define SECOND    16000000000ull /* in epochs */
#define OP_EPOCHS (SECOND / 200000)

struct growth {
	const struct scale_conf *conf;
	struct xs *xs;
	struct dev_dir *dir;
	struct vos_pool *pool;
	struct vos_cont *cont;
	struct budget budget;
	uint64_t next, end, epoch;
	bool overwrite, watching;
	double longest_s; /* for which the work has held the thread */
	int rc;
};

static const uuid_t cont_uuid = {1};

static void
report(const struct growth *g, const char *name, double value)
{
	printf("%-24s %12.3f\n", name, value);
	if (g->conf->json != NULL)
		fprintf(g->conf->json, ", \"%s\": %.6f", name, value);
}

static int co_fn
access_object(struct growth *g, uint64_t n, bool write)
{
	daos_key_t key = {.iov_buf = "k", .iov_len = 1};
	daos_iod_t iod = {
	    .iod_name = key, .iod_type = DAOS_IOD_SINGLE, .iod_size = VALUE_BYTES, .iod_nr = 1};
	struct vos_io io = {.oid.id.lo = hash_u64(n),
			    .epoch = write ? g->epoch += OP_EPOCHS : UINT64_MAX,
			    .dkey = &key,
			    .iods = &iod,
			    .iod_nr = 1};
	struct vos_fetch *f;
	int rc = write ? bench_put(g->cont, &io, (int)n) : vos_fetch_begin(g->cont, &io, 0, &f);

	if (rc == 0 && !write)
		vos_fetch_end(f);
	return rc;
}

static int co_fn
worker(void *arg)
{
	struct growth *g = arg;

	while (g->rc == 0 && g->next < g->end) {
		uint64_t n = g->next++;
		int rc = access_object(g, g->overwrite ? hash_u64(~n) % g->conf->nr : n, true);

		if (rc != 0)
			g->rc = rc;
	}
	return 0;
}

/* Write so many more objects, or overwrite so many. */
static int co_fn
write_many(struct growth *g, uint64_t nr, bool overwrite)
{
	struct co_group group;

	g->end += nr;
	g->overwrite = overwrite;
	co_group_init(&group);
	for (int i = 0; i < WORKERS; i++)
		co_group_spawn(&group, worker, g);
	co_group_join(&group);
	return g->rc;
}

static void co_fn
pool_close(struct growth *g)
{
	vos_cont_close(g->cont);
	if (g->pool != NULL)
		vos_pool_close(g->pool);
	g->cont = NULL;
	g->pool = NULL;
}

static int co_fn
pool_open(struct growth *g)
{
	struct vos_pool_conf conf = {.name = "growth", .budget = &g->budget};
	int rc = vos_pool_open(g->dir, g->xs, &conf, &g->pool);

	if (rc == 0)
		rc = vos_cont_open(g->pool, cont_uuid, &g->cont);
	if (rc == -DER_NONEXIST && g->pool != NULL && vos_cont_create(g->pool, cont_uuid) == 0)
		rc = vos_cont_open(g->pool, cont_uuid, &g->cont);
	return rc;
}

static struct heap_stats
stats_of(const struct growth *g)
{
	struct heap_stats stats;

	heap_stats(g->pool->heap, &stats);
	return stats;
}

static int co_fn
aggregate(struct growth *g)
{
	int rc = 0;

	g->epoch += 60 * SECOND;
	for (bool more = true; rc == 0 && more;)
		rc = vos_aggregate(g->cont, g->epoch, NULL, 0, 1000000, &more);
	return rc;
}

static double
thread_seconds(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Like a request that wants its turn all the time. */
static int co_fn
watch(void *arg)
{
	struct growth *g = arg;

	while (g->watching) {
		double begin = thread_seconds(), took;

		co_yield();
		took = thread_seconds() - begin;
		g->longest_s = took > g->longest_s ? took : g->longest_s;
	}
	return 0;
}

static int co_fn
watched(struct growth *g, const char *name, int co_fn (*work)(struct growth *g))
{
	struct co_group group;
	int rc;

	g->watching = true;
	g->longest_s = 0;
	co_group_init(&group);
	rc = co_group_spawn(&group, watch, g);
	if (rc == 0)
		rc = work(g);
	g->watching = false;
	co_group_join(&group);
	report(g, name, g->longest_s * 1e3);
	return rc;
}

static int co_fn
compact(struct growth *g)
{
	return vos_compact(g->pool, UINT64_MAX / 2, true, &(bool){false});
}

static int co_fn
destroy(struct growth *g)
{
	int rc = vos_cont_destroy(g->pool, cont_uuid);

	vos_pool_settle(g->pool);
	return rc;
}

static int
count_change(const struct vos_change *change, void *arg)
{
	(*(uint32_t *)arg)++;
	return 0;
}

static int co_fn
list_changes(struct growth *g)
{
	struct vos_changes q = {
	    .kind = VOS_LIST_OBJ, .lo = g->epoch - CHANGE_NR * OP_EPOCHS, .hi = UINT64_MAX};
	struct vos_anchor anchor = {0};
	uint32_t nr = 0;
	int rc = vos_changes(g->cont, &q, &anchor, count_change, &nr);

	return rc != 0 || nr > CHANGE_NR * 9 / 10 ? rc : -DER_MISC;
}

static int
double_cmp(const void *a, const void *b)
{
	return (*(const double *)a > *(const double *)b) -
	       (*(const double *)a < *(const double *)b);
}

static double
median(double *values, size_t nr)
{
	qsort(values, nr, sizeof(*values), double_cmp);
	return values[nr / 2];
}

struct cost {
	const char *cpu_name, *reads_name;
	int co_fn (*work)(struct growth *g); /* after a start; NULL: the start itself */
	double cpu_ms[ROUND_NR], reads[ROUND_NR];
};

static int co_fn
measure(struct growth *g, struct cost *cost, int round)
{
	uint64_t reads = 0;
	double begin;
	int rc;

	pool_close(g);
	begin = cpu_seconds();
	rc = pool_open(g);
	if (rc == 0 && cost->work != NULL) {
		begin = cpu_seconds();
		reads = stats_of(g).fault_nr;
		rc = cost->work(g);
	}
	if (rc != 0)
		return rc;
	cost->cpu_ms[round] = (cpu_seconds() - begin) * 1e3;
	cost->reads[round] = (double)(stats_of(g).fault_nr - reads);
	return 0;
}

/* One round takes milliseconds, so the medians of several count. */
static int co_fn
changes(struct growth *g)
{
	enum { COST_NR = 3 };
	struct cost costs[COST_NR] = {
	    {.cpu_name = "start_cpu_ms", .reads_name = "start_reads"},
	    {.cpu_name = "resync_cpu_ms", .reads_name = "resync_reads", .work = list_changes},
	    {.cpu_name = "aggregate_cpu_ms", .reads_name = "aggregate_reads", .work = aggregate},
	};
	int rc = 0;

	for (int round = 0; rc == 0 && round < ROUND_NR; round++) {
		rc = write_many(g, CHANGE_NR, true);
		for (int i = 0; rc == 0 && i < COST_NR; i++)
			rc = measure(g, &costs[i], round);
	}
	for (int i = 0; rc == 0 && i < COST_NR; i++) {
		report(g, costs[i].cpu_name, median(costs[i].cpu_ms, ROUND_NR));
		report(g, costs[i].reads_name, median(costs[i].reads, ROUND_NR));
	}
	return rc;
}

/* Reads of one lookup and of one creation, with a tenth of the metadata in memory. */
static int co_fn
beyond_memory(struct growth *g)
{
	uint64_t before = 0, peak = 0;
	int rc;

	g->budget.max_bytes = stats_of(g).used_bytes / 10;
	pool_close(g);
	rc = pool_open(g);
	for (uint64_t i = 0; rc == 0 && i < g->conf->nr / 20 + LOOK_NR; i++) {
		if (i == g->conf->nr / 20) /* the cache is full */
			before = stats_of(g).fault_nr;
		rc = access_object(g, hash_u64(i + 7) % g->conf->nr, false);
		peak = g->budget.heap_bytes > peak ? g->budget.heap_bytes : peak;
	}
	if (rc != 0)
		return rc;
	report(g, "lookup_reads", (double)(stats_of(g).fault_nr - before) / LOOK_NR);
	before = stats_of(g).fault_nr;
	for (uint64_t i = 0; rc == 0 && i < LOOK_NR; i++) {
		rc = access_object(g, g->conf->nr + i, true);
		peak = g->budget.heap_bytes > peak ? g->budget.heap_bytes : peak;
	}
	report(g, "create_reads", (double)(stats_of(g).fault_nr - before) / LOOK_NR);
	report(g, "cache_to_budget", (double)peak / (double)g->budget.max_bytes);
	return rc;
}

/* Random overwrites with and without the index, in short turns. That ruins the index. */
static int co_fn
overwrites(struct growth *g)
{
	double us[2][TURN_NR];
	int rc = 0;

	for (int i = 0; rc == 0 && i < 2 * TURN_NR; i++) {
		double begin = thread_seconds();

		g->pool->df->version = i % 2 ? VOS_FORMAT_PAIRS : VOS_FORMAT_COUNTED;
		rc = write_many(g, OVERWRITE_NR, true);
		us[i % 2][i / 2] = (thread_seconds() - begin) * 1e6 / OVERWRITE_NR;
	}
	for (int i = 0; rc == 0 && i < 2; i++)
		report(g, i ? "indexed_write_us" : "plain_write_us", median(us[i], TURN_NR));
	return rc;
}

static int co_fn
fill(struct growth *g)
{
	int rc = write_many(g, g->conf->nr, false);

	return rc == 0 ? watched(g, "aggregate_hold_ms", aggregate) : rc;
}

static int co_fn
rest(struct growth *g)
{
	int rc = beyond_memory(g);

	g->budget.max_bytes = 0;
	if (rc == 0)
		rc = watched(g, "compact_hold_ms", compact);
	if (rc == 0)
		rc = overwrites(g);
	return rc == 0 ? watched(g, "destroy_hold_ms", destroy) : rc;
}

static bool
has_step(const struct growth *g, const char *name)
{
	return g->conf->step == NULL || strcmp(g->conf->step, name) == 0;
}

static int
growth_main(void *arg)
{
	struct growth *g = arg;
	struct vos_pool_conf conf = {.name = "growth",
				     .scm_bytes = g->conf->nr * 320 + (64ull << 20)};
	int rc = has_step(g, "changes") || has_step(g, "rest") ? 0 : -DER_INVAL;

	if (has_step(g, "fill"))
		rc = vos_pool_create(g->dir, g->xs, &conf);
	if (rc == 0)
		rc = pool_open(g);
	if (rc == 0 && has_step(g, "fill"))
		rc = fill(g);
	else if (rc == 0) /* other objects change than in the last run */
		g->next = g->end = g->epoch = vos_pool_max_epoch(g->pool) + SECOND;
	if (rc == 0 && has_step(g, "changes"))
		rc = changes(g);
	if (rc == 0 && has_step(g, "rest"))
		rc = rest(g);
	pool_close(g);
	if (has_step(g, "rest"))
		vos_pool_destroy(g->dir, g->xs, conf.name);
	return rc;
}

int
scale_growth(const struct scale_conf *conf)
{
	struct growth g = {.conf = conf, .epoch = 3ull << 60};
	struct env env;
	int rc;

	env_init_real(&env);
	budget_init(&g.budget, 0);
	if (conf->json != NULL)
		fprintf(conf->json, "{\"group\": \"vos\", \"name\": \"growth\"");
	rc = xs_create(&(struct xs_conf){.name = "growth", .env = &env, .cpu = -1}, &g.xs);
	if (rc == 0)
		rc = dev_dir_open_files(conf->path, &g.dir);
	if (rc == 0)
		rc = xs_call(g.xs, growth_main, &g);
	if (conf->json != NULL)
		fputc('}', conf->json);
	if (g.dir != NULL)
		dev_dir_close(g.dir);
	if (g.xs != NULL)
		xs_destroy(g.xs);
	return rc;
}
