/* VOS through its interface: long listings, and queries beside changes. */
#include "store/vos/io/vos_anchor.h"
#include "store/vos/io/vos_peek.h"
#include "store/vos/test_vos_frame.h"

/* --- long listings --- */

struct long_list {
	uint32_t seen[3000];
	uint32_t nr, take;
	struct with_pool *w;
};

static int
long_cb(const struct vos_entry *e, void *arg)
{
	struct long_list *l = arg;
	char name[300] = {0};

	if (l->take == 0)
		return 1;
	l->take--;
	memcpy(name, e->key, e->key_len < 299 ? e->key_len : 299);
	l->seen[atoi(name + e->key_len - 5)]++;
	l->nr++;
	return 0;
}

/* Keys come and go between the pieces of a listing: those that stay are seen exactly once. */
static int
list_kind(struct with_pool *w, enum daos_otype_t type, uint32_t key_len)
{
	struct vos_oid oid = toid(type, 100 + key_len);
	struct long_list *l = calloc(1, sizeof(*l));
	struct vos_list list = {.kind = VOS_LIST_DKEY, .oid = oid, .epoch = UINT64_MAX};
	struct vos_anchor anchor = {0};
	uint64_t epoch = vos_pool_max_epoch(w->t.pool) + 1;
	char name[300];
	uint32_t i, round = 0;
	daos_key_t key;
	bool more;

	memset(name, 'p', sizeof(name));
	key = (daos_key_t){.iov_buf = name, .iov_buf_len = key_len, .iov_len = key_len};
	for (i = 0; i < 1500; i += 1) {
		char digits[8];

		snprintf(digits, sizeof(digits), "%05u", i);
		memcpy(name + key_len - 5, digits, 5);
		check_rc(tput(w->cont, oid, epoch++, 0, key, "a", NULL, 4, "data", 4, NULL), 0);
	}
	while (anchor.state != 2) {
		l->take = 40;
		check_rc(vos_list(w->cont, &list, &anchor, long_cb, l), 0);
		/* odd ones are removed for good, some new ones appear */
		for (i = 0; i < 30; i++) {
			uint32_t n = (round * 30 + i) * 2 + 1;
			char digits[8];

			if (n >= 1500)
				break;
			snprintf(digits, sizeof(digits), "%05u", n);
			memcpy(name + key_len - 5, digits, 5);
			check_rc(vos_punch(w->cont, &oid, epoch++, 0, &key, NULL, 0, NULL), 0);
			snprintf(digits, sizeof(digits), "%05u", 1500 + n / 2);
			memcpy(name + key_len - 5, digits, 5);
			check_rc(tput(w->cont, oid, epoch++, 0, key, "a", NULL, 4, "data", 4, NULL),
				 0);
		}
		check_rc(vos_aggregate(w->cont, epoch++, NULL, 0, UINT64_MAX / 2, &more), 0);
		round++;
	}
	for (i = 0; i < 1500; i += 2)
		check(l->seen[i] == 1);
	for (i = 1; i < 3000; i++)
		check(l->seen[i] <= 1);
	free(l);
	return 0;
}

/* The key at which a listing stopped is removed, and nobody in memory knows it any more. */
static int
list_removed(struct with_pool *w)
{
	enum { LEN = 94, NR = 7, FIRST = 3 };
	struct vos_oid oid = toid(DAOS_OT_MULTI_LEXICAL, 77);
	struct long_list *l = calloc(1, sizeof(*l));
	struct vos_list list = {.kind = VOS_LIST_DKEY, .oid = oid, .epoch = UINT64_MAX};
	uint64_t epoch = vos_pool_max_epoch(w->t.pool) + 1;
	daos_key_t key = {.iov_buf_len = LEN, .iov_len = LEN};
	struct vos_anchor anchor = {0};
	char name[NR][LEN + 1];
	uint32_t i;
	bool more;

	for (i = 0; i < NR; i++) {
		snprintf(name[i], sizeof(name[i]), "%0*u", LEN, i);
		key.iov_buf = name[i];
		check_rc(tput(w->cont, oid, epoch++, 0, key, "a", NULL, 4, "data", 4, NULL), 0);
	}
	l->take = FIRST;
	check_rc(vos_list(w->cont, &list, &anchor, long_cb, l), 0);
	check(l->nr == FIRST);
	check_rc(reopen(w), 0);
	key.iov_buf = name[FIRST - 1];
	check_rc(vos_punch(w->cont, &oid, epoch++, 0, &key, NULL, 0, NULL), 0);
	check_rc(vos_aggregate(w->cont, epoch++, NULL, 0, UINT64_MAX / 2, &more), 0);
	l->take = NR;
	check_rc(vos_list(w->cont, &list, &anchor, long_cb, l), 0);
	for (i = 0; i < NR; i++)
		check(l->seen[i] <= 1); /* none twice; those behind it all */
	for (i = FIRST + 1; i < NR; i++)
		check(l->seen[i] == 1);
	free(l);
	return 0;
}

/* Keys of a listing, in its order. */
struct in_order {
	char name[64][256];
	daos_key_t key[64];
	uint32_t nr, take;
};

static int
in_order_cb(const struct vos_entry *e, void *arg)
{
	struct in_order *o = arg;

	if (o->nr == o->take)
		return 1;
	memcpy(o->name[o->nr], e->key, e->key_len);
	o->key[o->nr] = (daos_key_t){
	    .iov_buf = o->name[o->nr], .iov_buf_len = e->key_len, .iov_len = e->key_len};
	o->nr++;
	return 0;
}

/* Two shards with other keys each: the next key of one behind any key of the other, whether or not
 * its own listing has ever been there. */
static int
list_joined(struct with_pool *w, enum daos_otype_t type, uint32_t key_len)
{
	struct vos_oid oid[2] = {toid(type, 500 + key_len), toid(type, 500 + key_len)};
	struct in_order *all[2] = {calloc(1, sizeof(*all[0])), calloc(1, sizeof(*all[0]))};
	struct vos_list list = {.kind = VOS_LIST_DKEY, .epoch = UINT64_MAX};
	uint64_t epoch = vos_pool_max_epoch(w->t.pool) + 1;
	char name[256];

	oid[1].shard = 1;
	memset(name, 'q', sizeof(name));
	for (uint32_t i = 0; i < 100; i++) {
		daos_key_t key = {.iov_buf = name, .iov_buf_len = key_len, .iov_len = key_len};

		memcpy(name + key_len - 4, &(uint32_t){i * 2654435761u}, 4);
		check_rc(tput(w->cont, oid[i % 2], epoch++, 0, key, "a", NULL, 4, "data", 4, NULL),
			 0);
	}
	for (int s = 0; s < 2; s++) {
		struct vos_anchor anchor = {0};

		list.oid = oid[s];
		all[s]->take = 64;
		check_rc(vos_list(w->cont, &list, &anchor, in_order_cb, all[s]), 0);
		check(all[s]->nr == 50);
	}
	for (uint32_t i = 0, next = 0; i < 50; i++) {
		const daos_key_t *from = &all[0]->key[i];
		struct vos_anchor anchor;
		struct in_order one = {.take = 1};

		while (next < 50 && vos_list_cmp(&list, &all[1]->key[next], from) < 0)
			next++;
		check(i == 0 || vos_list_cmp(&list, from - 1, from) < 0);
		check(vos_list_cmp(&list, from, from) == 0);
		check_rc(vos_anchor_behind(w->cont, &list, from, &anchor), 0);
		check_rc(vos_list(w->cont, &list, &anchor, in_order_cb, &one), 0);
		check(one.nr == (next < 50));
		check(next == 50 || vos_list_cmp(&list, &one.key[0], &all[1]->key[next]) == 0);
	}
	free(all[0]);
	free(all[1]);
	return 0;
}

static int
listings(struct with_pool *w)
{
	check_rc(list_joined(w, DAOS_OT_MULTI_HASHED, 12), 0);
	check_rc(list_joined(w, DAOS_OT_MULTI_LEXICAL, 12), 0);
	check_rc(list_joined(w, DAOS_OT_MULTI_LEXICAL, 200), 0);
	check_rc(list_joined(w, DAOS_OT_DKEY_UINT64, 8), 0);
	check_rc(list_removed(w), 0);
	check_rc(list_kind(w, DAOS_OT_MULTI_HASHED, 12), 0);
	check_rc(list_kind(w, DAOS_OT_MULTI_LEXICAL, 12), 0);
	check_rc(list_kind(w, DAOS_OT_MULTI_LEXICAL, 94), 0);
	check_rc(list_kind(w, DAOS_OT_MULTI_HASHED, 250), 0);
	return 0;
}

static void
test_listings(void **state)
{
	run_with_pool(listings, 64 << 20, 16 << 20);
}

/* --- queries --- */

enum { CHUNK_NR = 12000, LEFT_NR = 10 };

struct beside {
	struct with_pool *w;
	uint64_t write; /* a dkey to be written in the first turn; 0 = none */
	bool over;
	uint32_t turn_nr;
	int rc;
};

static int co_fn
chunk_put(struct with_pool *w, uint64_t chunk, uint64_t epoch)
{
	daos_key_t dkey = {.iov_buf = &chunk, .iov_buf_len = 8, .iov_len = 8};
	daos_recx_t recx = {.rx_idx = 3, .rx_nr = 4};

	return tput(w->cont, toid(DAOS_OT_ARRAY_BYTE, 7), epoch, 0, dkey, "a", &recx, 1, "data", 4,
		    NULL);
}

static int co_fn
run_beside(void *arg)
{
	struct beside *b = arg;

	while (!b->over) {
		if (b->turn_nr++ == 0 && b->write != 0)
			b->rc = chunk_put(b->w, b->write, 3 * CHUNK_NR);
		co_yield();
	}
	return 0;
}

/* The last dkey and its last extent, with somebody beside. */
static int co_fn
last_chunk(struct with_pool *w, struct beside *b, uint64_t want)
{
	struct vos_query q = {
	    .oid = toid(DAOS_OT_ARRAY_BYTE, 7),
	    .epoch = UINT64_MAX,
	    .flags = DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX,
	};
	daos_key_t akey = skey("a");
	struct co_group group;

	q.akey = &akey;
	b->w = w;
	co_group_init(&group);
	check_rc(co_group_spawn(&group, run_beside, b), 0);
	check_rc(vos_query_key(w->cont, &q), 0);
	b->over = true;
	check_rc(co_group_join(&group), 0);
	check_rc(b->rc, 0);
	check(q.found_dkey == want && q.recx.rx_idx == 3 && q.recx.rx_nr == 4);
	return 0;
}

/* Chunks that were truncated, and that a snapshot keeps, are walked over; others run meanwhile. */
static int
query_pauses(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_ARRAY_BYTE, 7);
	struct beside quiet = {0}, writes = {.write = CHUNK_NR - 5};

	check_rc(vos_cont_set_keep(w->cont, 1, NULL, 0), 0);
	for (uint64_t i = 0; i < CHUNK_NR; i++)
		check_rc(chunk_put(w, i, 1 + i), 0);
	for (uint64_t i = LEFT_NR; i < CHUNK_NR; i++) {
		daos_key_t dkey = {.iov_buf = &i, .iov_buf_len = 8, .iov_len = 8};

		check_rc(vos_punch(w->cont, &oid, CHUNK_NR + i, 0, &dkey, NULL, 0, NULL), 0);
	}
	check_rc(last_chunk(w, &quiet, LEFT_NR - 1), 0);
	check(quiet.turn_nr >= CHUNK_NR / 2000 - 1);
	/* also what is written where the walk has been already */
	check_rc(last_chunk(w, &writes, writes.write), 0);
	return 0;
}

static void
test_query_pauses(void **state)
{
	run_with_pool(query_pauses, 32 << 20, 16 << 20);
}

/* --- listings with values --- */

enum { PEEK_KEY_NR = 600, PEEK_LEN = 8 };

/* What happens to the dkey with the number i % HISTORY_NR, after the write of its value. */
enum history {
	ALONE,
	BESIDE_ANOTHER,
	AMONG_MANY,
	REWRITTEN,
	PARTLY_REWRITTEN,
	TOO_SHORT,
	ONLY_ANOTHER,
	AKEY_PUNCHED,
	DKEY_PUNCHED_AND_BACK,
	DKEY_PUNCHED,
	HISTORY_NR,
};

struct peeked {
	uint32_t take;
	uint8_t seen[PEEK_KEY_NR];
	uint64_t values[PEEK_KEY_NR]; /* 0: none was shown */
	uint8_t *places[PEEK_KEY_NR];
};

static int
peek_cb(const struct vos_entry *e, const uint8_t *data, void *arg)
{
	struct peeked *p = arg;
	uint32_t i;

	if (p->take-- == 0)
		return 1;
	memcpy(&i, e->key, sizeof(i));
	p->seen[i]++;
	p->places[i] = (uint8_t *)data;
	if (data != NULL)
		memcpy(&p->values[i], data, PEEK_LEN);
	return 0;
}

static int
bytes_put(struct with_pool *w, daos_key_t dkey, const char *akey, uint64_t value, uint64_t len)
{
	return tput(w->cont, toid(DAOS_OT_MULTI_HASHED, 1), vos_pool_max_epoch(w->t.pool) + 1, 0,
		    dkey, akey, &(daos_recx_t){.rx_nr = len}, 1, &value, len, NULL);
}

static int
history_make(struct with_pool *w, uint32_t i)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	daos_key_t dkey = {.iov_buf = &i, .iov_buf_len = sizeof(i), .iov_len = sizeof(i)};
	daos_key_t akey = skey("value");
	enum history h = i % HISTORY_NR;
	char other[8];

	check_rc(bytes_put(w, dkey, h == ONLY_ANOTHER ? "valuf" : "value", 1000 + i,
			   h == TOO_SHORT ? PEEK_LEN - 1 : PEEK_LEN),
		 0);
	if (h == REWRITTEN || h == PARTLY_REWRITTEN)
		check_rc(bytes_put(w, dkey, "value", 5000 + i, h == REWRITTEN ? PEEK_LEN : 2), 0);
	if (h >= AKEY_PUNCHED)
		check_rc(vos_punch(w->cont, &oid, vos_pool_max_epoch(w->t.pool) + 1, 0, &dkey,
				   h == AKEY_PUNCHED ? &akey : NULL, h == AKEY_PUNCHED, NULL),
			 0);
	if (h == ALONE || h == ONLY_ANOTHER || h == DKEY_PUNCHED)
		return 0;
	for (uint32_t n = 0; n < (h == AMONG_MANY ? 70 : 1); n++) {
		snprintf(other, sizeof(other), "o%u", n);
		check_rc(bytes_put(w, dkey, other, 7, PEEK_LEN), 0);
	}
	return 0;
}

static int
peek_all(struct with_pool *w, struct peeked *p)
{
	daos_key_t akey = skey("value");
	struct vos_list list = {.kind = VOS_LIST_DKEY,
				.oid = toid(DAOS_OT_MULTI_HASHED, 1),
				.epoch = UINT64_MAX,
				.akey = &akey};
	struct vos_anchor anchor = {0};

	*p = (struct peeked){0};
	while (anchor.state != VOS_ANCHOR_END) {
		p->take = 45;
		check_rc(vos_peek(w->cont, &list, PEEK_LEN, &anchor, peek_cb, p), 0);
	}
	return 0;
}

static int
peek_check(struct with_pool *w)
{
	static struct peeked p;

	check_rc(peek_all(w, &p), 0);
	for (uint32_t i = 0; i < PEEK_KEY_NR; i++) {
		enum history h = i % HISTORY_NR;

		check(p.seen[i] == (h != DKEY_PUNCHED));
		if (h == PARTLY_REWRITTEN)
			check(p.values[i] == 0 || p.values[i] == 5000 + i);
		else
			check(p.values[i] == (h < REWRITTEN    ? 1000 + i
					      : h == REWRITTEN ? 5000 + i
							       : 0));
	}
	return 0;
}

/* The container keeps its history, so the hidden versions are still there. After the reopening,
 * the pages are missing. */
static int
peeks(struct with_pool *w)
{
	check_rc(vos_cont_set_keep(w->cont, 1, NULL, 0), 0);
	for (uint32_t i = 0; i < PEEK_KEY_NR; i++)
		check_rc(history_make(w, i), 0);
	check_rc(peek_check(w), 0);
	check_rc(reopen(w), 0);
	return peek_check(w);
}

static int
peeks_of_damage(struct with_pool *w)
{
	static const uuid_t summed = {0xb, 1};
	const struct vos_cont_conf conf = {.csum_type = DAOS_PROP_CO_CSUM_CRC32,
					   .csum_chunk = 4096};
	static struct peeked p;
	uint8_t *place;

	vos_cont_close(w->cont);
	check_rc(vos_cont_create_with(w->t.pool, summed, &conf), 0);
	check_rc(vos_cont_open(w->t.pool, summed, &w->cont), 0);
	for (uint32_t i = 0; i < PEEK_KEY_NR; i++)
		check_rc(history_make(w, i), 0);
	check_rc(peek_check(w), 0);
	check_rc(peek_all(w, &p), 0);
	place = p.places[BESIDE_ANOTHER];
	*place ^= 1;
	check_rc(peek_all(w, &p), 0);
	*place ^= 1;
	check(p.seen[BESIDE_ANOTHER] == 1 && p.places[BESIDE_ANOTHER] == NULL);
	return 0;
}

static void
test_peek(void **state)
{
	run_with_pool(peeks_of_damage, 32 << 20, 16 << 20);
	run_with_pool(peeks, 32 << 20, 16 << 20);
}

int
listing_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_listings),
	    cmocka_unit_test(test_query_pauses),
	    cmocka_unit_test(test_peek),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
