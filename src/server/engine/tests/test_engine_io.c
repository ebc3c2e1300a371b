/*
 * An engine's answers to clients: updates, fetches, listings, rights, maps and leases, malformed
 * requests, a full pool, floods, checksums.
 */
#include "server/engine/tests/test_engine.h"

/* --- what must work --- */

static int
body_io(struct world *w)
{
	enum { BIG = 1 << 20 };
	struct raw *r = &w->raw[0];
	uint8_t *a = malloc(BIG), *b = malloc(BIG);
	uint64_t size, data;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);

	/* reading what was never written creates nothing and finds nothing */
	assert_int_equal(raw_read(r, oid(1), "k", 0, b, 100, false, 0, &size, &data), 0);
	assert_int_equal(size + data, 0);
	assert_int_equal(
	    raw_read(r, oid(1), "k", 0, b, 100, false, DAOS_COND_DKEY_FETCH, &size, &data),
	    -DER_NONEXIST);
	assert_int_equal(raw_punch(r, oid(1), "k", 0), 0);
	assert_int_equal(raw_punch(r, oid(1), "k", DAOS_COND_PUNCH), -DER_NONEXIST);

	/* small, in the message */
	fill(a, 300, 1);
	assert_int_equal(raw_write(r, oid(1), "k", 1000, a, 300, false, 0), 0);
	r->send_cap = false; /* known from now on */
	memset(b, 0xee, 600);
	assert_int_equal(raw_read(r, oid(1), "k", 900, b, 600, false, 0, &size, &data), 0);
	assert_int_equal(size, 1);
	assert_int_equal(data, 300);
	assert_memory_equal(b + 100, a, 300);
	assert_int_equal(b[99], 0xee);
	assert_int_equal(b[400], 0xee);
	assert_true(r->reply_epoch > 0);
	assert_int_equal(r->reply_map_ver, 1);

	/* large, by bulk, both ways, with a hole */
	fill(a, BIG, 2);
	assert_int_equal(raw_write(r, oid(2), "k", 0, a, 400000, true, 0), 0);
	assert_int_equal(raw_write(r, oid(2), "k", 500000, a + 500000, BIG - 500000, true, 0), 0);
	memset(b, 0xee, BIG);
	assert_int_equal(raw_read(r, oid(2), "k", 0, b, BIG, true, 0, &size, &data), 0);
	assert_int_equal(data, BIG - 100000);
	assert_memory_equal(a, b, 400000);
	assert_memory_equal(a + 500000, b + 500000, BIG - 500000);
	for (int i = 400000; i < 500000; i++)
		assert_int_equal(b[i], 0xee);
	/* more than fits a message without a bulk */
	assert_int_equal(raw_read(r, oid(2), "k", 0, b, BIG, false, 0, &size, &data), -DER_INVAL);

	/* single values */
	assert_int_equal(raw_put(r, oid(3), "k", a, 5000, 0), 0);
	assert_int_equal(raw_size(r, oid(3), "k", &size), 0);
	assert_int_equal(size, 5000);
	assert_int_equal(raw_get(r, oid(3), "k", b, 100, &size), -DER_REC2BIG);
	assert_int_equal(size, 5000);
	memset(b, 0, 5000);
	assert_int_equal(raw_get(r, oid(3), "k", b, 6000, &size), 0);
	assert_int_equal(size, 5000);
	assert_memory_equal(a, b, 5000);
	assert_int_equal(raw_put(r, oid(3), "k", a, 100000, 0), 0);
	assert_int_equal(raw_get(r, oid(3), "k", b, 100000, &size), 0);
	assert_memory_equal(a, b, 100000);

	/* conditions and punch */
	assert_int_equal(raw_put(r, oid(3), "k", a, 10, DAOS_COND_DKEY_INSERT), -DER_EXIST);
	assert_int_equal(raw_put(r, oid(3), "q", a, 10, DAOS_COND_DKEY_UPDATE), -DER_NONEXIST);
	assert_int_equal(raw_punch(r, oid(3), "k", 0), 0);
	assert_int_equal(raw_get(r, oid(3), "k", b, 100, &size), 0);
	assert_int_equal(size, 0);
	assert_int_equal(raw_put(r, oid(3), "k", a, 10, DAOS_COND_DKEY_INSERT), 0);

	/* targets are apart */
	assert_int_equal(raw_get(&w->raw[1], oid(3), "k", b, 100, &size), 0);
	assert_int_equal(size, 0);
	free(a);
	free(b);
	return 0;
}

static void
test_io(void **state)
{
	struct world w;

	world_open(&w, 1);
	client_do(&w, body_io);
	world_close(&w);
}

/* --- listing and query --- */

static int
body_list(struct world *w)
{
	enum { LISTED_NR = 1000 };
	struct raw *r = &w->raw[0];
	struct obj_list m = {.kind = OBJ_LIST_DKEY, .max_nr = 100, .max_bytes = 4096};
	struct obj_query q = {0};
	uint8_t seen[LISTED_NR] = {0};
	struct rpc_call call;
	struct codec_wr wr;
	uint32_t rounds = 0, found = 0;
	bool eof = false;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	for (int i = 0; i < LISTED_NR; i++) {
		char key[32];

		snprintf(key, sizeof(key), "key-%d", i);
		assert_int_equal(raw_put(r, oid(5), key, key, 10, 0), 0);
	}
	raw_head(r, oid(5), &m.head);
	while (!eof) {
		struct obj_scratch s = {0};
		struct obj_list_rep rep;

		codec_wr_init(&wr, 0);
		obj_list_encode(&wr, &m);
		assert_int_equal(raw_call(r, OPC_OBJ_LIST, wr.base, wr.len, &call), 0);
		assert_int_equal(obj_list_rep_decode(call.reply, call.reply_len, m.kind, &s, &rep),
				 0);
		assert_true(rep.nr <= 100);
		for (uint32_t i = 0; i < rep.nr; i++) {
			char key[32] = {0};
			int n;

			assert_true(rep.keys[i].iov_len < sizeof(key));
			memcpy(key, rep.keys[i].iov_buf, rep.keys[i].iov_len);
			assert_int_equal(sscanf(key, "key-%d", &n), 1);
			assert_int_equal(seen[n]++, 0);
			found++;
		}
		memcpy(m.anchor, rep.anchor, sizeof(m.anchor));
		eof = rep.eof;
		rounds++;
		rpc_call_fini(&call);
		obj_scratch_fini(&s);
		codec_wr_fini(&wr);
		assert_true(rounds < 100);
	}
	assert_int_equal(found, LISTED_NR);

	/* a key that does not fit says how long it is */
	{
		struct obj_scratch s = {0};
		struct obj_list_rep rep;

		memset(m.anchor, 0, sizeof(m.anchor));
		m.max_bytes = 3;
		codec_wr_init(&wr, 0);
		obj_list_encode(&wr, &m);
		assert_int_equal(raw_call(r, OPC_OBJ_LIST, wr.base, wr.len, &call), 0);
		assert_int_equal(obj_list_rep_decode(call.reply, call.reply_len, m.kind, &s, &rep),
				 0);
		assert_int_equal(rep.nr, 0);
		assert_in_range(rep.key2big, 5, 7);
		assert_false(rep.eof);
		rpc_call_fini(&call);
		obj_scratch_fini(&s);
		codec_wr_fini(&wr);
	}

	/* newest change of the object */
	raw_head(r, oid(5), &q.head);
	codec_wr_init(&wr, 0);
	obj_query_encode(&wr, &q);
	assert_int_equal(raw_call(r, OPC_OBJ_QUERY_KEY, wr.base, wr.len, &call), 0);
	{
		struct obj_query_rep rep;

		assert_int_equal(obj_query_rep_decode(call.reply, call.reply_len, &rep), 0);
		assert_true(rep.found);
		assert_int_equal(rep.max_epoch, r->reply_epoch);
	}
	rpc_call_fini(&call);
	codec_wr_fini(&wr);
	return 0;
}

static void
test_list(void **state)
{
	struct world w;

	world_open(&w, 2);
	client_do(&w, body_list);
	world_close(&w);
}

/* --- who may what --- */

static int
body_rights(struct world *w)
{
	uint64_t now_ms = env_real_ns(w->client_env) / MS;
	struct raw *r = &w->raw[0];
	uint8_t bad_key[CAP_KEY_BYTES] = {1};
	uint64_t size, data;
	uuid_t other;
	char b[16];

	make_pool(w);
	/* only the id of something never seen */
	fresh_cap(w, CAP_READ | CAP_WRITE);
	r->send_cap = false;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_NO_HDL);
	r->send_cap = true;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);
	r->send_cap = false;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);
	/* forged */
	raw_cap(r, w->pool, w->cont, CAP_READ, now_ms + 1000, bad_key);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_NO_PERM);
	/* reading only */
	raw_cap(r, w->pool, w->cont, CAP_READ, now_ms + CAP_LIFE_MS, w->key);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_NO_PERM);
	assert_int_equal(raw_punch(r, oid(1), "k", 0), -DER_NO_PERM);
	assert_int_equal(raw_get(r, oid(1), "k", b, 16, &size), 0);
	/* of a pool that is not here */
	memset(other, 0x77, 16);
	raw_cap(r, other, w->cont, CAP_READ, now_ms + CAP_LIFE_MS, w->key);
	assert_int_equal(raw_get(r, oid(1), "k", b, 16, &size), -DER_NO_HDL);
	/* expired when sent, and while known */
	raw_cap(r, w->pool, w->cont, CAP_READ, now_ms - 60000, w->key);
	assert_int_equal(raw_get(r, oid(1), "k", b, 16, &size), -DER_NO_HDL);
	raw_cap(r, w->pool, w->cont, CAP_READ, now_ms + 5000, w->key);
	assert_int_equal(raw_get(r, oid(1), "k", b, 16, &size), 0);
	co_sleep_ns(11 * SEC);
	r->send_cap = false;
	assert_int_equal(raw_get(r, oid(1), "k", b, 16, &size), -DER_NO_HDL);
	r->send_cap = true;
	assert_int_equal(raw_get(r, oid(1), "k", b, 16, &size), -DER_NO_HDL);
	/* destroyed: the same capability is worth nothing, and cannot bring the container back */
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);
	assert_int_equal(raw_put(&w->raw[1], oid(1), "k", "x", 1, 0), 0);
	assert_int_equal(cont_destroy(w), 0);
	assert_int_equal(cont_destroy(w), 0);
	for (uint32_t i = 0; i < TARGET_NR; i++) {
		assert_int_equal(raw_put(&w->raw[i], oid(1), "k", "x", 1, 0), -DER_NO_HDL);
		assert_int_equal(raw_read(&w->raw[i], oid(1), "k", 0, b, 1, false, 0, &size, &data),
				 -DER_NO_HDL);
	}
	/* another container goes on */
	memset(w->cont, 0x23, 16);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(raw_get(r, oid(1), "k", b, 16, &size), 0);
	assert_int_equal(size, 0);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);
	return 0;
}

static void
test_delegs(void **state)
{
	struct world w;

	world_open(&w, 3);
	client_do(&w, body_rights);
	world_close(&w);
}

/* --- maps, leases, clocks --- */

static int
body_maps(struct world *w)
{
	struct raw *r = &w->raw[0];
	uint64_t real_hlc;
	Mgmt__PoolMap *v5;
	uint32_t beats, joins;

	assert_int_equal(pool_create(w, w->pool, SCM_BYTES, NVME_BYTES), 0);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	/* no map yet */
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_AGAIN);
	assert_int_equal(map_push(w, w->map), 0);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);

	/* a newer map: old requests are sent back with its version, older maps are ignored */
	v5 = make_map(w, 5);
	assert_int_equal(map_push(w, v5), 0);
	assert_int_equal(map_push(w, w->map), 0);
	mgmt__pool_map__free_unpacked(v5, NULL);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_STALE);
	assert_int_equal(r->reply_map_ver, 5);
	r->map_ver = 5;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);

	/* the client knows a newer one: served, and the engine gets it */
	w->newer_map = make_map(w, 8);
	w->map_get_nr = 0;
	r->map_ver = 8;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);
	co_sleep_ns(100 * MS);
	assert_int_equal(w->map_get_nr, 1);
	r->map_ver = 7;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_STALE);
	assert_int_equal(r->reply_map_ver, 8);
	r->map_ver = 8;

	/* maps also come with heartbeats */
	mgmt__pool_map__free_unpacked(w->map, NULL);
	w->map = make_map(w, 9);
	w->sys_version++;
	co_sleep_ns(2 * SEC);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_STALE);
	r->map_ver = 9;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);

	/* no lease, no answers; within LEASE_MS of the last heartbeat, no later */
	w->mute = true;
	co_sleep_ns(LEASE_MS * MS + 10 * MS);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_AGAIN);
	w->mute = false;
	co_sleep_ns(2 * SEC);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);

	/* the service forgot us */
	joins = w->join_nr;
	w->rejoin_once = true;
	co_sleep_ns(2 * SEC);
	assert_int_equal(w->join_nr, joins + 1);
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);

	/* idle means one heartbeat every 500 ms */
	beats = w->beat_nr;
	co_sleep_ns(20 * SEC);
	assert_in_range(w->beat_nr - beats, 38, 42);

	/* clocks: epochs are above what a client has seen; a stamp from the future is refused */
	real_hlc = hlc_from_ns(env_real_ns(w->client_env));
	r->hlc = real_hlc + 900 * MS * HLC_UNITS_PER_NS;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), 0);
	assert_true(r->reply_epoch > real_hlc + 900 * MS * HLC_UNITS_PER_NS);
	r->hlc = real_hlc + 3 * SEC * HLC_UNITS_PER_NS;
	assert_int_equal(raw_put(r, oid(1), "k", "x", 1, 0), -DER_HLC_SYNC);
	return 0;
}

static void
test_maps(void **state)
{
	struct world w;

	world_open(&w, 4);
	client_do(&w, body_maps);
	world_close(&w);
}

/* --- malformed requests --- */

static int
body_malformed(struct world *w)
{
	static const uint32_t opcs[] = {OPC_OBJ_UPDATE, OPC_OBJ_FETCH, OPC_OBJ_PUNCH, OPC_OBJ_LIST,
					OPC_OBJ_QUERY_KEY};
	static const uint32_t ctl_opcs[] = {OPC_ENG_POOL_CREATE, OPC_ENG_POOL_DESTROY,
					    OPC_ENG_POOL_QUERY,  OPC_ENG_CONT_DESTROY,
					    OPC_ENG_MAP_PUSH,    OPC_ENG_START_MS};
	struct raw *r = &w->raw[0];
	struct raw sys = w->raw[0];
	struct obj_rw m = {.iod_nr = 1};
	daos_recx_t rx = {.rx_idx = 0, .rx_nr = 1ull << 60};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1ull << 30, .iod_nr = 1, .iod_recxs = &rx};
	uint64_t rnd = 1, size, big = 1ull << 62;
	struct rpc_call call;
	struct codec_wr wr;
	uint8_t buf[600];
	char b[4];

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(raw_put(r, oid(1), "k", "abc", 3, 0), 0);
	sys.peer = w->sys_peer;
	for (int i = 0; i < 500; i++) {
		size_t len = hash_u64(rnd++) % sizeof(buf);
		int rc;

		for (size_t j = 0; j < len; j++)
			buf[j] = (uint8_t)hash_u64(rnd++);
		rc = raw_call(r, opcs[i % 5], buf, len, &call);
		assert_true(rc < 0);
		rpc_call_fini(&call);
		rc = raw_call(&sys, ctl_opcs[i % 6], buf, len, &call);
		assert_true(rc < 0);
		rpc_call_fini(&call);
	}
	/* sizes that overflow or are beyond all bounds */
	raw_head(r, oid(1), &m.head);
	m.iods = &iod;
	m.data_sizes = &big;
	d_iov_set(&m.dkey, "k", 1);
	d_iov_set(&iod.iod_name, "a", 1);
	codec_wr_init(&wr, 0);
	obj_rw_encode(&wr, &m);
	assert_int_equal(raw_call(r, OPC_OBJ_UPDATE, wr.base, wr.len, &call), -DER_OVERFLOW);
	rpc_call_fini(&call);
	assert_int_equal(raw_call(r, OPC_OBJ_FETCH, wr.base, wr.len, &call), -DER_INVAL);
	rpc_call_fini(&call);
	codec_wr_fini(&wr);
	/* data that is not as long as it says */
	iod.iod_size = 1;
	rx.rx_nr = 100;
	m.inl = buf;
	m.inl_len = 99;
	codec_wr_init(&wr, 0);
	obj_rw_encode(&wr, &m);
	assert_int_equal(raw_call(r, OPC_OBJ_UPDATE, wr.base, wr.len, &call), -DER_INVAL);
	rpc_call_fini(&call);
	codec_wr_fini(&wr);
	/* and everything still works */
	assert_int_equal(raw_get(r, oid(1), "k", b, 4, &size), 0);
	assert_int_equal(size, 3);
	return 0;
}

static void
test_malformed(void **state)
{
	struct world w;

	world_open(&w, 5);
	client_do(&w, body_malformed);
	world_close(&w);
}

/* A pool that is full answers -DER_NOSPACE, keeps everything, and can be emptied. */
static int
body_full(struct world *w)
{
	enum { CHUNK = 256 * 1024 };
	struct raw *r = &w->raw[0];
	uint8_t *a = malloc(CHUNK), *b = malloc(CHUNK);
	uint64_t size, data;
	uint32_t n;
	int rc = 0;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	for (n = 0; rc == 0 && n < 2000; n++) {
		fill(a, CHUNK, n);
		rc = raw_write(r, oid(n), "k", 0, a, CHUNK, true, 0);
	}
	assert_int_equal(rc, -DER_NOSPACE);
	n--;
	assert_true(n >= NVME_BYTES / CHUNK * 8 / 10);
	for (uint32_t i = 0; i < n; i++) {
		fill(a, CHUNK, i);
		assert_int_equal(raw_read(r, oid(i), "k", 0, b, CHUNK, true, 0, &size, &data), 0);
		assert_int_equal(data, CHUNK);
		assert_memory_equal(a, b, CHUNK);
	}
	for (uint32_t i = 0; i < n / 2; i++)
		assert_int_equal(raw_punch(r, oid(i), NULL, 0), 0);
	/* space comes back in the background */
	rc = -DER_NOSPACE;
	for (int i = 0; rc == -DER_NOSPACE && i < 200; i++) {
		co_sleep_ns(SEC);
		rc = raw_write(r, oid(5000), "k", 0, a, CHUNK, true, 0);
	}
	assert_int_equal(rc, 0);
	free(a);
	free(b);
	return 0;
}

static void
test_full(void **state)
{
	struct world w;

	world_open(&w, 7);
	client_do(&w, body_full);
	world_close(&w);
}

/* --- many at a time --- */

struct writer {
	struct world *w;
	uint32_t n;
};
enum { FLOOD_NR = 120, FLOOD_BYTES = 512 * 1024, FLOOD_ROOM = 3 << 20 };

static int co_fn
flood_one(void *arg)
{
	struct writer *wr = arg;
	struct raw r = wr->w->raw[wr->n % TARGET_NR];
	uint8_t *a = malloc(FLOOD_BYTES), *b = malloc(FLOOD_BYTES);
	uint64_t size, data;

	fill(a, FLOOD_BYTES, wr->n);
	assert_int_equal(raw_write(&r, oid(wr->n), "k", 0, a, FLOOD_BYTES, true, 0), 0);
	assert_int_equal(raw_read(&r, oid(wr->n), "k", 0, b, FLOOD_BYTES, true, 0, &size, &data),
			 0);
	assert_memory_equal(a, b, FLOOD_BYTES);
	free(a);
	free(b);
	return 0;
}

static int
body_flood(struct world *w)
{
	struct writer writers[FLOOD_NR];
	struct co_group g;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	co_group_init(&g);
	for (uint32_t n = 0; n < FLOOD_NR; n++) {
		writers[n] = (struct writer){.w = w, .n = n};
		assert_int_equal(co_group_spawn(&g, flood_one, &writers[n]), 0);
	}
	assert_int_equal(co_group_join(&g), 0);
	for (uint32_t i = 0; i < TARGET_NR; i++)
		assert_int_equal(w->engine->targets[i].objs.bufs.free, FLOOD_ROOM);
	return 0;
}

static void
test_flood(void **state)
{
	struct world w;

	world_open(&w, 8);
	/* fewer bytes at a time than the requests have, so that they wait for each other */
	for (uint32_t i = 0; i < TARGET_NR; i++)
		byte_sem_init(&w.engine->targets[i].objs.bufs, FLOOD_ROOM);
	client_do(&w, body_flood);
	world_close(&w);
}

/* --- checksums --- */

/* The container's checksums are made by the engine that stores, and compared when it reads. */
static int
body_csum(struct world *w)
{
	enum { LEN = 100000 };
	struct raw *r = &w->raw[0];
	uint8_t *a = malloc(LEN), *b = malloc(LEN);
	uint64_t size, data;

	fill(a, LEN, 4);
	if (w->stage == 0)
		make_pool(w);
	r->csum_type = DAOS_PROP_CO_CSUM_CRC32;
	fresh_cap(w, CAP_READ | CAP_WRITE);
	if (w->stage == 0) {
		assert_int_equal(raw_write(r, oid(1), "k", 0, a, LEN, true, 0), 0);
		assert_int_equal(raw_put(r, oid(2), "k", a, 300, 0), 0);
		assert_int_equal(raw_put(r, oid(3), "k", a, LEN, 0), 0);
		assert_int_equal(raw_read(r, oid(1), "k", 0, b, LEN, true, 0, &size, &data), 0);
	} else {
		assert_int_equal(raw_read(r, oid(1), "k", 0, b, LEN, true, 0, &size, &data),
				 -DER_CSUM);
		assert_int_equal(raw_read(r, oid(1), "k", 50000, b, 10, false, 0, &size, &data),
				 -DER_CSUM);
		assert_int_equal(raw_get(r, oid(3), "k", b, LEN, &size), -DER_CSUM);
		/* the blocks are rotten, the heap is not */
		assert_int_equal(raw_get(r, oid(2), "k", b, 300, &size), 0);
		assert_memory_equal(a, b, 300);
		/* written again, it can be read again */
		assert_int_equal(raw_write(r, oid(1), "k", 0, a, LEN, true, 0), 0);
		assert_int_equal(raw_read(r, oid(1), "k", 0, b, LEN, true, 0, &size, &data), 0);
		assert_memory_equal(a, b, LEN);
	}
	free(a);
	free(b);
	return 0;
}

static void
test_csum(void **state)
{
	char uuid[37], name[64];
	struct world w;
	uint64_t byte;

	world_open(&w, 12);
	client_do(&w, body_csum);
	engine_down(&w);
	uuid_unparse_lower(w.pool, uuid);
	snprintf(name, sizeof(name), "%s.0.data", uuid);
	for (byte = 0; byte < NVME_BYTES; byte += 4096)
		assert_int_equal(mem_disk_flip_bit(w.disk, name, byte * 8 + 1000), 0);
	engine_up(&w);
	w.stage = 1;
	client_do(&w, body_csum);
	world_close(&w);
}

/* The same seed gives the same run. */
static uint64_t
digest(uint64_t seed)
{
	struct world w;
	uint64_t hash;

	world_open(&w, seed);
	client_do(&w, body_io);
	hash = sim_hash(w.sim);
	world_close(&w);
	return hash;
}

static void
test_deterministic(void **state)
{
	assert_int_equal(digest(12), digest(12));
	assert_int_not_equal(digest(12), digest(13));
}

int
io_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_io),
	    cmocka_unit_test(test_list),
	    cmocka_unit_test(test_delegs),
	    cmocka_unit_test(test_maps),
	    cmocka_unit_test(test_malformed),
	    cmocka_unit_test(test_full),
	    cmocka_unit_test(test_flood),
	    cmocka_unit_test(test_csum),
	    cmocka_unit_test(test_deterministic),
	};

	return cmocka_run_group_tests_name("io", tests, NULL, NULL);
}
