/* An engine's scrubber: its pace, containers that opt out, what it reports, how it ends. */
#include "server/engine/tests/test_engine.h"

enum { SCRUB_MIB = 4 };

static int co_fn
scrub_push(struct world *w, uint32_t mode, uint32_t freq, uint32_t thresh)
{
	static uint64_t version = 100;
	Mgmt__PoolSettings *set = settings_of(w);

	set->version = version++;
	set->data_thresh = 4096;
	set->reclaim = DAOS_RECLAIM_DISABLED;
	set->scrub = mode;
	set->scrub_freq = freq;
	set->scrub_thresh = thresh;
	return map_push(w, w->map);
}

/* Objects of a container, each written in one piece. */
static void co_fn
scrub_fill_by(struct world *w, uint8_t cont, uint32_t csum, uint32_t obj_bytes, uint32_t mib)
{
	uint32_t nr = (mib << 20) / obj_bytes;
	struct raw *r = &w->raw[0];
	uint8_t *a = malloc(obj_bytes);

	memset(w->cont, cont, sizeof(w->cont));
	r->csum_type = csum;
	fresh_cap(w, CAP_READ | CAP_WRITE);
	fill(a, obj_bytes, cont);
	for (uint32_t n = 0; n < nr; n++)
		assert_int_equal(raw_write(r, oid(n), "k", 0, a, obj_bytes, true, 0), 0);
	free(a);
}

static void co_fn
scrub_fill(struct world *w, uint8_t cont, uint32_t csum, uint32_t mib)
{
	scrub_fill_by(w, cont, csum, 1 << 20, mib);
}

/* Wait for the end of the next pass; it may be waited for that long. */
static void co_fn
pass_wait(struct world *w, uint32_t seconds)
{
	uint64_t was = shard0(w)->scrub.pass_nr;

	for (uint32_t i = 0; shard0(w)->scrub.pass_nr == was; i++) {
		assert_true(i < seconds * 10);
		co_sleep_ns(SEC / 10);
	}
}

static int
body_scrub_timed(struct world *w)
{
	enum { FREQ = 1000, STEPS = 20 };
	const struct scrub_stats *st;

	make_pool(w);
	scrub_fill(w, 0x55, DAOS_PROP_CO_CSUM_OFF, 3);
	scrub_fill_by(w, 0x22, DAOS_PROP_CO_CSUM_CRC32, 128 << 10, SCRUB_MIB);
	st = &shard0(w)->scrub;
	/* off by default, and off means off */
	co_sleep_ns(3600 * SEC);
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_OFF, 1, 1), 0);
	co_sleep_ns(3600 * SEC);
	assert_false(shard0(w)->scrubbing);
	assert_int_equal(st->total_bytes + st->pass_nr + st->begin_ns, 0);
	/* the first pass ends in time: other data is held too; all that has checksums is compared
	 */
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_TIMED, FREQ, 0), 0);
	pass_wait(w, FREQ);
	assert_int_equal(st->bytes, SCRUB_MIB << 20);
	assert_int_equal(st->sum_nr, SCRUB_MIB * 32);
	assert_true(st->prev_ns > FREQ / 4 * SEC && st->prev_ns < FREQ * SEC);
	assert_int_equal(st->bad_nr, 0);
	/* the second is spread over the period */
	co_sleep_ns(st->begin_ns + FREQ * SEC + SEC - sim_now_ns(w->sim));
	for (uint32_t i = 1; i < STEPS; i++) {
		uint64_t want = (uint64_t)(SCRUB_MIB << 20) * i / STEPS, begin = st->begin_ns;

		co_sleep_ns(begin + i * (FREQ * SEC / STEPS) - sim_now_ns(w->sim));
		assert_int_equal(st->begin_ns, begin);
		assert_int_equal(st->pass_nr, 1);
		assert_true(st->bytes + (256 << 10) >= want && st->bytes <= want + (512 << 10));
	}
	pass_wait(w, FREQ / STEPS + 1);
	assert_true(st->prev_ns > (FREQ - FREQ / 10) * SEC && st->prev_ns <= (FREQ + 1) * SEC);
	assert_int_equal(st->total_bytes - st->bytes, 2 * SCRUB_MIB << 20);
	assert_int_equal(st->total_sum_nr - st->sum_nr, 2 * SCRUB_MIB * 32);
	/* another frequency counts at once; off in the middle of a pass */
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_TIMED, 10, 0), 0);
	pass_wait(w, 22);
	pass_wait(w, 12);
	co_sleep_ns(st->begin_ns + 12 * SEC - sim_now_ns(w->sim));
	assert_true(st->bytes > 0 && st->bytes < SCRUB_MIB << 20);
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_OFF, 10, 0), 0);
	assert_false(shard0(w)->scrubbing);
	w->stage = st->pass_nr;
	co_sleep_ns(100 * SEC);
	assert_int_equal(st->pass_nr, w->stage);
	return 0;
}

static void
test_scrub_timed(void **state)
{
	struct world w;

	world_open(&w, 21);
	client_do(&w, body_scrub_timed);
	world_close(&w);
}

/* Lazy: not while anybody asks for anything. */
static int
body_scrub_lazy(struct world *w)
{
	const struct scrub_stats *st;
	uint64_t size, data;
	uint8_t b;

	make_pool(w);
	scrub_fill(w, 0x22, DAOS_PROP_CO_CSUM_CRC64, SCRUB_MIB);
	st = &shard0(w)->scrub;
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_LAZY, 600, 0), 0);
	for (uint32_t i = 0; i < 300; i++) {
		assert_int_equal(
		    raw_read(&w->raw[0], oid(1), "k", i, &b, 1, false, 0, &size, &data), 0);
		co_sleep_ns(SEC / 10);
	}
	assert_int_equal(st->total_bytes, 0);
	assert_true(shard0(w)->scrubbing && st->busy_ns > 25 * SEC);
	co_sleep_ns(SEC);
	assert_int_equal(st->pass_nr, 1);
	assert_int_equal(st->total_bytes, SCRUB_MIB << 20);
	/* once per period */
	co_sleep_ns(500 * SEC);
	assert_int_equal(st->pass_nr, 1);
	co_sleep_ns(100 * SEC);
	assert_int_equal(st->pass_nr, 2);
	return 0;
}

static void
test_scrub_lazy(void **state)
{
	struct world w;

	world_open(&w, 22);
	client_do(&w, body_scrub_lazy);
	world_close(&w);
}

/* Not what has opted out, for as long as it has. */
static int
body_scrub_opted_out(struct world *w)
{
	const struct scrub_stats *st;

	make_pool(w);
	scrub_fill(w, 0x22, DAOS_PROP_CO_CSUM_CRC32, SCRUB_MIB);
	scrub_fill(w, 0x33, DAOS_PROP_CO_CSUM_CRC32, 2 * SCRUB_MIB);
	st = &shard0(w)->scrub;
	w->unscrubbed = 0x33;
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_LAZY, 60, 0), 0);
	pass_wait(w, 10);
	assert_int_equal(st->bytes, SCRUB_MIB << 20);
	w->unscrubbed = 0;
	pass_wait(w, 70);
	assert_int_equal(st->bytes, 3 * SCRUB_MIB << 20);
	return 0;
}

static void
test_scrub_opted_out(void **state)
{
	struct world w;

	world_open(&w, 25);
	client_do(&w, body_scrub_opted_out);
	world_close(&w);
}

static void
flip_spread(struct world *w)
{
	char uuid[37], name[64];
	uint64_t byte;

	uuid_unparse_lower(w->pool, uuid);
	snprintf(name, sizeof(name), "%s.0.data", uuid);
	for (byte = 0; byte < NVME_BYTES; byte += 256 << 10)
		assert_int_equal(mem_disk_flip_bit(w->disk, name, byte * 8 + 13), 0);
}

/* What is in the log about bad values. */
struct bad_log {
	uint32_t where_nr; /* lines that say where */
	uint32_t thresh_nr;
};

static void
bad_line(void *ctx, const struct log_rec *rec)
{
	const char *dkey = strstr(rec->text, " dkey k akey a records ");
	const char *off = strstr(rec->text, ", data offset ");
	struct bad_log *bad = ctx;

	/* where the bits were flipped; every object of 1 MiB lies in one piece */
	if (strstr(rec->text, "checksum mismatch when scrubbed: container ") != NULL &&
	    dkey != NULL && off != NULL &&
	    strtoull(strrchr(off, ' '), NULL, 0) == (uint64_t)bad->where_nr % 16 * (256 << 10) &&
	    strtoull(strstr(dkey, "records ") + 8, NULL, 10) == bad->where_nr % 4 * (256 << 10))
		bad->where_nr++;
	if (strstr(rec->text, "Evicting a target is not implemented") != NULL)
		bad->thresh_nr++;
}

static int
body_scrub_bad(struct world *w)
{
	enum { BAD = 4 * SCRUB_MIB }; /* one every 256 KiB */
	const struct scrub_stats *st;
	struct bad_log bad = {0};
	uint8_t *a = malloc(1 << 20);
	uint64_t size, data;

	make_pool(w);
	scrub_fill(w, 0x22, DAOS_PROP_CO_CSUM_SHA256, SCRUB_MIB);
	st = &shard0(w)->scrub;
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_LAZY, 60, 0), 0);
	pass_wait(w, 10);
	assert_int_equal(st->bad_nr, 0);
	flip_spread(w);
	log_set_sink(bad_line, &bad);
	log_set_level(LOG_LVL_ERR);
	pass_wait(w, 70);
	assert_int_equal(st->bad_nr, BAD);
	assert_int_equal(bad.where_nr, BAD);
	assert_int_equal(bad.thresh_nr, 0);
	/* found again by the next pass, and now that many are too many */
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_LAZY, 60, BAD), 0);
	pass_wait(w, 70);
	assert_int_equal(st->bad_nr, BAD);
	assert_int_equal(st->total_bad_nr, 2 * BAD);
	assert_int_equal(bad.thresh_nr, 1);
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_LAZY, 60, BAD + 1), 0);
	pass_wait(w, 70);
	assert_int_equal(bad.thresh_nr, 1);
	log_set_level(LOG_LVL_NONE);
	log_set_sink(NULL, NULL);
	/* one written again is good again */
	fill(a, 1 << 20, 9);
	assert_int_equal(raw_write(&w->raw[0], oid(0), "k", 0, a, 1 << 20, true, 0), 0);
	assert_int_equal(raw_read(&w->raw[0], oid(1), "k", 0, a, 1 << 20, true, 0, &size, &data),
			 -DER_CSUM);
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_LAZY, 60, 0), 0);
	pass_wait(w, 70);
	assert_int_equal(st->bad_nr, BAD - 4);
	free(a);
	return 0;
}

static void
test_scrub_bad(void **state)
{
	struct world w;

	world_open(&w, 23);
	client_do(&w, body_scrub_bad);
	world_close(&w);
}

/* Containers, pools and engines that go away while a pass is under way. */
static int
body_scrub_ends(struct world *w)
{
	uint64_t before;

	if (w->stage == 0)
		make_pool(w);
	scrub_fill(w, 0x22, DAOS_PROP_CO_CSUM_CRC32, SCRUB_MIB);
	scrub_fill(w, 0x23 + w->stage, DAOS_PROP_CO_CSUM_CRC32, SCRUB_MIB);
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_TIMED, 100, 0), 0);
	co_sleep_ns(20 * SEC);
	if (w->stage == 0) { /* a container; the other one is gone through whole */
		before = shard0(w)->scrub.total_bytes;
		assert_true(before > 0 && before < SCRUB_MIB << 20);
		assert_int_equal(cont_destroy(w), 0);
		pass_wait(w, 210);
		assert_true(shard0(w)->scrub.prev_bytes >= SCRUB_MIB << 20);
		pass_wait(w, 210);
		assert_int_equal(shard0(w)->scrub.prev_bytes, SCRUB_MIB << 20);
	} else if (w->stage == 1) { /* the pool; the next one begins anew */
		assert_int_equal(pool_destroy(w, w->pool), 0);
		assert_null(pool_shard_find(&w->engine->targets[0].pools, w->pool));
		w->map->pool_uuid.data[15] = ++w->pool[15];
		make_pool(w);
		assert_int_equal(shard0(w)->scrub.total_bytes, 0);
		assert_true(shard0(w)->scrubbing);
		scrub_fill(w, 0x25, DAOS_PROP_CO_CSUM_CRC32, SCRUB_MIB);
		pass_wait(w, 210);
		pass_wait(w, 210);
		assert_int_equal(shard0(w)->scrub.prev_bytes, SCRUB_MIB << 20);
		co_sleep_ns(20 * SEC);
	}
	w->stage++;
	return 0;
}

static int
body_scrub_again(struct world *w)
{
	assert_true(shard0(w)->scrubbing);
	pass_wait(w, 210);
	assert_int_equal(shard0(w)->scrub.prev_bytes, SCRUB_MIB << 20);
	co_sleep_ns(10 * SEC);
	return 0;
}

static void
test_scrub_ends(void **state)
{
	struct world w;

	world_open(&w, 24);
	client_do(&w, body_scrub_ends);
	client_do(&w, body_scrub_ends);
	/* stopped in the middle of a pass; it goes on when the settings are told again */
	engine_down(&w);
	engine_up(&w);
	client_do(&w, body_scrub_again);
	engine_crash(&w);
	engine_up(&w);
	client_do(&w, body_scrub_again);
	world_close(&w);
}

enum { RESUMED_MIB = 3 * SCRUB_MIB };

static int
body_scrub_begun(struct world *w)
{
	make_pool(w);
	for (uint8_t cont = 0x22; cont < 0x25; cont++)
		scrub_fill_by(w, cont, DAOS_PROP_CO_CSUM_CRC32, 128 << 10, SCRUB_MIB);
	assert_int_equal(scrub_push(w, DAOS_SCRUB_MODE_TIMED, 1200, 0), 0);
	co_sleep_ns(700 * SEC);
	assert_int_equal(shard0(w)->scrub.pass_nr, 0);
	return 0;
}

static int
body_scrub_resumed(struct world *w)
{
	const struct scrub_stats *st = &shard0(w)->scrub;

	pass_wait(w, 700);
	assert_in_range(st->prev_bytes, RESUMED_MIB << 20, (RESUMED_MIB + 1) << 20);
	assert_in_range(st->total_bytes, SCRUB_MIB << 20, RESUMED_MIB << 19);
	pass_wait(w, 2000);
	assert_int_equal(st->prev_bytes, RESUMED_MIB << 20);
	return 0;
}

static void
test_scrub_continues(void **state)
{
	struct world w;

	world_open(&w, 26);
	client_do(&w, body_scrub_begun);
	engine_crash(&w);
	engine_up(&w);
	client_do(&w, body_scrub_resumed);
	world_close(&w);
}

int
scrub_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_scrub_timed),     cmocka_unit_test(test_scrub_lazy),
	    cmocka_unit_test(test_scrub_opted_out), cmocka_unit_test(test_scrub_bad),
	    cmocka_unit_test(test_scrub_ends),      cmocka_unit_test(test_scrub_continues),
	};

	return cmocka_run_group_tests_name("scrub", tests, NULL, NULL);
}
