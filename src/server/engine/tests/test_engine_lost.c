/* An engine whose devices fail, for a while or for good. */
#include "server/engine/tests/test_engine.h"

enum { LOST_KEYS = 24 };

static const uint32_t lost_sizes[] = {40, 3000, 20000,
				      150000}; /* heap, beside the log, before it */

static uint32_t
lost_len(uint32_t i)
{
	return lost_sizes[i % 4];
}

static int co_fn
lost_put(struct world *w, uint32_t i, uint64_t salt)
{
	uint8_t *buf = malloc(lost_len(i));
	char key[16];
	int rc;

	snprintf(key, sizeof(key), "%u", i);
	fill(buf, lost_len(i), salt);
	rc = raw_write(&w->raw[0], oid(8), key, 0, buf, lost_len(i), lost_len(i) > 30000, 0);
	free(buf);
	return rc;
}

/* One of the two values, as a whole. */
static void co_fn
lost_check(struct world *w, uint32_t i, uint64_t salt, uint64_t or_salt)
{
	uint32_t len = lost_len(i);
	uint8_t *want = malloc(len), *got = calloc(1, len);
	uint64_t size, data;
	char key[16];

	snprintf(key, sizeof(key), "%u", i);
	assert_int_equal(
	    raw_read(&w->raw[0], oid(8), key, 0, got, len, len > 30000, 0, &size, &data), 0);
	assert_int_equal(data, len);
	fill(want, len, salt);
	if (memcmp(want, got, len) != 0)
		fill(want, len, or_salt);
	assert_memory_equal(want, got, len);
	free(want);
	free(got);
}

static uint64_t
salt_of(uint32_t i)
{
	return 1000 * i;
}

struct log_seen {
	uint32_t lost_nr, back_nr, ended_nr, err_nr;
};

static void
log_count(void *ctx, const struct log_rec *rec)
{
	struct log_seen *seen = ctx;

	seen->lost_nr += strstr(rec->text, "is out of service") != NULL;
	seen->back_nr += strstr(rec->text, "serves again") != NULL;
	seen->ended_nr += strstr(rec->text, "takes no more changes") != NULL;
	seen->err_nr += rec->level <= LOG_LVL_WARN;
}

/* How many targets tell of the pool's space. */
static size_t co_fn
telling(struct world *w)
{
	Eng__PoolQueryReq query = ENG__POOL_QUERY_REQ__INIT;
	Eng__PoolQueryRep *rep;
	struct rpc_call call;
	size_t nr;

	query.pool = msg_uuid(w->pool);
	assert_int_equal(ctl(w, OPC_ENG_POOL_QUERY, &query.base, &call), 0);
	rep = eng__pool_query_rep__unpack(NULL, call.reply_len, call.reply);
	assert_non_null(rep);
	nr = rep->n_targets;
	for (size_t i = 0; i < nr; i++)
		assert_true(rep->targets[i]->scm_total > 0);
	eng__pool_query_rep__free_unpacked(rep, NULL);
	rpc_call_fini(&call);
	return nr;
}

static const struct broken {
	const char *part;
	int rc;
} broken_ways[] = {
    {".0.wal", -DER_IO},
    {".0.wal", -DER_NOSPACE},
    {".0.heap", -DER_IO},
    {".0.data", -DER_IO},
};

static int
body_lost(struct world *w)
{
	const struct broken *b = &broken_ways[w->stage];
	struct raw *r = &w->raw[0], *other = &w->raw[1];
	struct log_seen seen = {0};
	uint64_t size;
	uint8_t one[8];
	int rc = 0;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	for (uint32_t i = 0; i < LOST_KEYS; i++)
		assert_int_equal(lost_put(w, i, salt_of(i)), 0);
	log_set_sink(log_count, &seen);
	log_set_level(LOG_LVL_NOTE);
	mem_disk_break(w->disk, b->part, b->rc);
	/* overwrite until it is noticed: pages are written after some seconds */
	for (uint32_t n = 0; rc == 0; n++) {
		assert_true(n < 200);
		rc = lost_put(w, 2, salt_of(2) + 1);
		co_sleep_ns(100 * MS);
	}
	/* the one that met it may have happened; or something in the background met it */
	assert_true(rc == -DER_AGAIN || rc == -DER_IO);
	/* errors, for as long as it lasts, but for that part only */
	for (uint32_t n = 0; n < 40; n++) {
		assert_int_equal(lost_put(w, 1, 1), -DER_IO);
		assert_int_equal(raw_get(r, oid(8), "1", one, sizeof(one), &size), -DER_IO);
		assert_int_equal(raw_put(other, oid(9), "k", one, sizeof(one), 0), 0);
		co_sleep_ns(SEC);
	}
	assert_int_equal(telling(w), TARGET_NR - 1);
	mem_disk_break(w->disk, NULL, 0);
	co_sleep_ns(40 * SEC);
	assert_int_equal(telling(w), TARGET_NR);
	for (uint32_t i = 0; i < LOST_KEYS; i++)
		lost_check(w, i, salt_of(i), i == 2 ? salt_of(2) + 1 : salt_of(i));
	assert_int_equal(lost_put(w, 3, 77), 0);
	assert_int_equal(seen.lost_nr, 1);
	assert_int_equal(seen.back_nr, 1);
	assert_int_equal(seen.err_nr, 1);
	log_set_level(LOG_LVL_NONE);
	log_set_sink(NULL, NULL);
	return 0;
}

static int
body_lost_after(struct world *w)
{
	fresh_cap(w, CAP_READ);
	lost_check(w, 3, 77, 77);
	lost_check(w, 5, salt_of(5), salt_of(5));
	return 0;
}

/* A shard whose device fails comes back by itself, with all that was acknowledged. */
static void
test_lost(void **state)
{
	for (uint32_t i = 0; i < sizeof(broken_ways) / sizeof(broken_ways[0]); i++) {
		struct world w;

		world_open(&w, 200 + i);
		w.stage = (int)i;
		client_do(&w, body_lost);
		engine_crash(&w);
		engine_up(&w);
		client_do(&w, body_lost_after);
		world_close(&w);
	}
}

static int
body_lost_for_good(struct world *w)
{
	struct log_seen seen = {0};

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(lost_put(w, 1, 1), 0);
	log_set_sink(log_count, &seen);
	log_set_level(LOG_LVL_NOTE);
	mem_disk_break(w->disk, ".0.wal", -DER_NO_PERM);
	assert_int_not_equal(lost_put(w, 1, 2), 0);
	mem_disk_break(w->disk, NULL, 0);
	co_sleep_ns(40 * SEC);
	assert_int_not_equal(lost_put(w, 1, 2), 0);
	assert_int_equal(seen.lost_nr + seen.back_nr, 0);
	assert_int_equal(seen.ended_nr, 1);
	log_set_level(LOG_LVL_NONE);
	log_set_sink(NULL, NULL);
	return 0;
}

/* After an error of another kind it does not; that is told. */
static void
test_lost_for_good(void **state)
{
	struct world w;

	world_open(&w, 220);
	client_do(&w, body_lost_for_good);
	world_close(&w);
}

static int
body_lost_ends(struct world *w)
{
	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(lost_put(w, 2, 1), 0);
	mem_disk_break(w->disk, w->stage == 0 ? ".0.data" : ".0.wal", -DER_IO);
	assert_int_not_equal(lost_put(w, 2, 2), 0);
	if (w->stage == 0)
		return 0;
	/* what is destroyed meanwhile does not come back */
	assert_int_equal(cont_destroy(w), -DER_IO);
	if (w->stage == 1) {
		mem_disk_break(w->disk, NULL, 0);
		co_sleep_ns(SEC);
		assert_int_equal(lost_put(w, 2, 3), -DER_NO_HDL);
		assert_int_equal(cont_destroy(w), 0);
	}
	assert_int_equal(pool_destroy(w, w->pool), 0);
	return 0;
}

static int
body_lost_starts(struct world *w)
{
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(lost_put(w, 2, 3), -DER_IO);
	mem_disk_break(w->disk, NULL, 0);
	co_sleep_ns(30 * SEC);
	lost_check(w, 2, 1, 2);
	assert_int_equal(lost_put(w, 2, 3), 0);
	return 0;
}

/* Engine, container and pool can end while a shard is lost; and an engine start with one. */
static void
test_lost_ends(void **state)
{
	for (int i = 0; i < 3; i++) {
		struct world w;

		world_open(&w, 210 + (uint64_t)i);
		w.stage = i;
		client_do(&w, body_lost_ends);
		if (i == 0) {
			engine_down(&w);
			engine_up(&w);
			client_do(&w, body_lost_starts);
		}
		world_close(&w);
	}
}

int
lost_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_lost),
	    cmocka_unit_test(test_lost_for_good),
	    cmocka_unit_test(test_lost_ends),
	};

	return cmocka_run_group_tests_name("lost", tests, NULL, NULL);
}
