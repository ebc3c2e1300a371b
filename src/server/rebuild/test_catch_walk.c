/* Tests the source's stream of an object's versions, while the object changes between two
 * replies. */
#include "server/rebuild/catch.h"
#include "store/vos/test_vos_frame.h"

enum { ARRAY_BYTES = 4 * CATCH_BULK_BYTES, WRITTEN = 10, PUNCHED = 20 };

static const char *const akeys[] = {"a", "b"};

/* Produce one reply, and return its length. */
static int64_t co_fn
reply_next(struct with_pool *w, struct vos_oid oid, struct catch_pos *pos, bool *ret_more)
{
	struct codec_wr wr;
	struct catch_walk k = {
	    .vos = w->cont, .oid = oid, .w = &wr, .room = CATCH_BULK_BYTES, .pos = *pos};
	int64_t len;

	codec_wr_init(&wr, 0);
	len = catch_walk(&k);
	if (len == 0)
		len = (int64_t)wr.len;
	codec_wr_fini(&wr);
	*pos = k.pos;
	*ret_more = k.more;
	return len;
}

/* Write two arrays with the same records at the same epoch, and remove one after the first reply.
 * That can happen during a repair, which does not pause aggregation. *ret_rest is the length of the
 * remaining replies. */
static int co_fn
rest_without(struct with_pool *w, uint32_t gone, int64_t *ret_rest)
{
	static uint8_t data[ARRAY_BYTES];
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	daos_recx_t recx = {.rx_nr = ARRAY_BYTES};
	daos_key_t dkey = skey("d"), akey = skey(akeys[gone]);
	struct catch_pos pos = {0};
	bool more = false;

	for (uint32_t i = 0; i < 2; i++)
		check_rc(tput(w->cont, oid, WRITTEN, 0, dkey, akeys[i], &recx, 1, data, ARRAY_BYTES,
			      NULL),
			 0);
	check(reply_next(w, oid, &pos, &more) > 0 && more);
	check_rc(vos_punch(w->cont, &oid, PUNCHED, 0, &dkey, &akey, 1, NULL), 0);
	for (bool left = true; left;)
		check_rc(vos_aggregate(w->cont, PUNCHED + 1, NULL, 0, 1000000, &left), 0);
	for (*ret_rest = 0; more;) {
		int64_t len = reply_next(w, oid, &pos, &more);

		check(len >= 0);
		*ret_rest += len;
	}
	return 0;
}

static int64_t rests[2];

static int co_fn
without_a(struct with_pool *w)
{
	return rest_without(w, 0, &rests[0]);
}

static int co_fn
without_b(struct with_pool *w)
{
	return rest_without(w, 1, &rests[1]);
}

/* Either array may come first. If that one is removed, all of the other must still be sent. */
static void
test_array_removed_between_replies(void **state)
{
	run_with_pool(without_a, 16 << 20, 16 * ARRAY_BYTES);
	run_with_pool(without_b, 16 << 20, 16 * ARRAY_BYTES);
	assert_true(rests[0] >= ARRAY_BYTES || rests[1] >= ARRAY_BYTES);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_array_removed_between_replies)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
