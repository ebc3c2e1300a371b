/* Prepared transactions in slots: what they cost, more of them than slots, and damage. */
#include "store/vos/test_vos_frame.h"

#include "store/heap/heap_internal.h"
#include "store/vos/dtx/vos_coordinator.h"
#include "store/vos/dtx/vos_dtx.h"
#include "store/vos/dtx/vos_slot.h"

enum { LEN = 3901, INTENT_NR = 101 };

static struct vos_dtx_ref
ref_of(uint64_t seq)
{
	return (struct vos_dtx_ref){
	    .id = {.client = {7, 8}, .seq = seq}, .map_ver = 1, .attempt = 1, .epoch = 100 + seq};
}

/* An extent of len bytes, each of which is the sequence number. */
static int co_fn
prepare(struct vos_cont *cont, struct vos_dtx_ref ref, uint64_t obj, uint32_t len)
{
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {.iod_name = skey("a"),
			  .iod_type = DAOS_IOD_ARRAY,
			  .iod_size = 1,
			  .iod_nr = 1,
			  .iod_recxs = &(daos_recx_t){.rx_nr = len}};
	struct vos_io io = {.oid = toid(DAOS_OT_MULTI_HASHED, obj),
			    .epoch = 1,
			    .dkey = &dkey,
			    .iods = &iod,
			    .iod_nr = 1};
	struct vos_op op = {.kind = VOS_OP_UPDATE};
	uint32_t nr;
	int rc;

	check_rc(vos_update_begin(cont, &io, &op.up), 0);
	memset(vos_update_iov(op.up, 0, &nr)->iov_base, (int)ref.id.seq, len);
	rc = vos_dtx_prepare(cont, &ref, 1, NULL, 0, &op, 1, NULL);
	vos_update_cancel(op.up);
	return rc;
}

static bool co_fn
holds(struct vos_cont *cont, uint64_t obj, uint32_t len, uint8_t byte)
{
	uint8_t got[LEN] = {0};

	return tget(cont, toid(DAOS_OT_MULTI_HASHED, obj), UINT64_MAX, 0, skey("d"), "a",
		    &(daos_recx_t){.rx_nr = len}, got, len, NULL) == len &&
	       got[0] == byte && memcmp(got, got + 1, len - 1) == 0;
}

/* A new extent, and two overwrites of it. */
static int
once(struct with_pool *w)
{
	enum { PREPARE_CHANGES = 8, COMMIT_BYTES = 1200 };
	struct heap *heap = w->t.pool->heap;

	for (uint64_t seq = 1; seq <= 3; seq++) {
		struct vos_dtx_ref ref = ref_of(seq);
		uint64_t before = heap_change_seq(heap);

		check_rc(prepare(w->cont, ref, 1, LEN), 0);
		check(heap_change_seq(heap) - before <= PREPARE_CHANGES);
		check_rc(vos_dtx_commit(w->cont, &ref), 0);
		check(heap_tx_log_bytes(&heap->tx) < COMMIT_BYTES);
		check(holds(w->cont, 1, LEN, seq));
	}
	return 0;
}

static int
in_order(const struct vos_dtx_info *info, void *arg)
{
	uint64_t *nr = arg;

	return info->ref.id.seq == ++*nr && info->key_nr == 1 ? 0 : -DER_MISMATCH;
}

/* The second attempt replaces the first, or takes its data over. */
static int co_fn
attempt_again(struct vos_cont *cont, struct vos_dtx_ref *ref, uint32_t len)
{
	struct vos_dtx_ref first = *ref;
	bool abandoned;

	check_rc(vos_dtx_is_abandoned(cont, &ref->id, &abandoned), 0);
	check(abandoned == (ref->id.seq % 5 == 0));
	ref->attempt++;
	return ref->id.seq % 2 ? vos_dtx_move(cont, &first, ref, NULL)
			       : prepare(cont, *ref, ref->id.seq, len);
}

/* The upgrade comes after the first few, and the slots run out before the last. */
static int
mixed(struct with_pool *w)
{
	uint64_t nr = 0;

	for (uint64_t i = 0; i < INTENT_NR; i++) {
		struct vos_dtx_ref ref = ref_of(1 + i * 37 % INTENT_NR);

		check_rc(i == 10 ? vos_pool_add_slots(w->t.pool) : 0, 0);
		check_rc(prepare(w->cont, ref, ref.id.seq, 30 * ref.id.seq), 0);
		check_rc(ref.id.seq % 5 == 0 ? vos_dtx_abandon(w->cont, &ref.id) : 0, 0);
	}
	check(vos_slot_find_free(w->t.pool) == 0);
	check_rc(reopen(w), 0);
	check_rc(vos_pool_verify(w->t.pool), 0);
	check_rc(vos_dtx_list(w->cont, 0, NULL, in_order, &nr), 0);
	check(nr == INTENT_NR);
	for (uint64_t seq = 1; seq <= INTENT_NR; seq++) {
		struct vos_dtx_ref ref = ref_of(seq);

		check_rc(attempt_again(w->cont, &ref, 30 * seq), 0);
		if (seq % 3 == 1)
			continue;
		check_rc(
		    seq % 3 == 0 ? vos_dtx_abort(w->cont, &ref) : vos_dtx_commit(w->cont, &ref), 0);
		check(holds(w->cont, seq, 30 * seq, seq) == (seq % 3 == 2));
	}
	check_rc(vos_pool_verify(w->t.pool), 0);
	return vos_cont_destroy(w->t.pool, cont_a);
}

/* Other clients move the records of request ids between a prepare and its commit. */
static int
moved_ids(struct with_pool *w)
{
	struct vos_dtx_ref first = ref_of(1), second = ref_of(2);
	struct vos_dtx_info info;

	check_rc(prepare(w->cont, first, 1, 1), 0);
	check_rc(vos_dtx_commit(w->cont, &first), 0);
	check_rc(prepare(w->cont, second, 1, 1), 0);
	for (uint64_t client = 1; client <= 20; client++)
		check_rc(
		    vos_ids_note(w->cont, &(struct vos_opid){.client = {client}, .seq = 1}, 50), 0);
	check_rc(vos_dtx_commit(w->cont, &second), 0);
	check_rc(vos_dtx_status(w->cont, &second.id, &info), 0);
	check(info.state == VOS_DTX_COMMITTED);
	return 0;
}

static int
ids_refused(struct vos_tx *t, void *id)
{
	check_rc(vos_opid_record(t, id), 0);
	check_rc(vos_opid_record(t, id), -DER_ALREADY);
	return -DER_EXIST;
}

/* An abort takes a new client's records away, and another client's then get their places. */
static int
aborted_ids(struct with_pool *w)
{
	struct vos_opid id = {.client = {1}, .seq = 1}, other = {.client = {2}, .seq = 1};
	struct vos_tx_args args = {.pool = w->t.pool,
				   .cont = w->cont,
				   .ord = {.epoch = 50},
				   .fn = ids_refused,
				   .arg = &id};

	check_rc(vos_ids_note(w->cont, &other, 50), 0);
	check_rc(vos_tx_run(&args), -DER_EXIST);
	check_rc(vos_opid_known(w->cont, id.client, id.seq), 0);
	check_rc(vos_ids_note(w->cont, &id, 50), 0);
	other.client[0]++; /* after an insertion, the tree is searched again */
	check_rc(vos_ids_note(w->cont, &other, 50), 0);
	check_rc(vos_opid_known(w->cont, id.client, id.seq), -DER_ALREADY);
	return 0;
}

static bool
touch_note(const struct vos_touch *touch, void *seqs)
{
	*(uint64_t *)seqs += 1ull << touch->intent->ref.id.seq;
	return true;
}

/* Intents of one key are all found, by key and by object, whichever of them have been decided. */
static int
same_key(struct with_pool *w)
{
	enum { NR = 11 };
	const struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	const struct vos_scope scopes[] = {{.oid = &oid},
					   {.oid = &oid, .dkey = &(struct vos_key){"d", 1}}};
	uint64_t left = 0;

	for (uint64_t seq = 1; seq <= NR; left |= 1ull << seq++)
		check_rc(prepare(w->cont, ref_of(seq), 1, 1), 0);
	for (uint64_t i = 0; i < NR; i++) {
		struct vos_dtx_ref ref = ref_of(1 + i * 5 % NR);

		check_rc(vos_dtx_commit(w->cont, &ref), 0);
		left -= 1ull << ref.id.seq;
		for (int k = 0; k < 2; k++) {
			uint64_t found = 0;

			vos_intents_overlap(w->cont, &scopes[k], touch_note, &found);
			check(found == left);
		}
	}
	return 0;
}

/* A damaged page of slots hinders only the container that has an intent there. */
static int
damaged(void *arg)
{
	static const uuid_t cont_b = {0xb};
	struct vos_dtx_ref ref = ref_of(1);
	struct tpool *t = arg;
	struct vos_cont *cont;
	uint64_t byte;

	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_cont_create(t->pool, cont_a), 0);
	check_rc(vos_cont_open(t->pool, cont_a, &cont), 0);
	check_rc(prepare(cont, ref, 1, LEN), 0);
	/* The page must have left the double-write area, which would restore it. */
	check_rc(heap_checkpoint(t->pool->heap), 0);
	check_rc(vos_cont_create(t->pool, cont_b), 0);
	byte = t->pool->heap->super.page_blk * HEAP_PAGE + vos_slots(t->pool)->table;
	vos_cont_close(cont);
	vos_pool_close(t->pool);
	mem_disk_flip_bit(t->disk, POOL_NAME ".heap", byte * 8);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_cont_open(t->pool, cont_a, &cont), -DER_CSUM);
	check_rc(vos_cont_open(t->pool, cont_b, &cont), 0);
	check_rc(prepare(cont, ref, 1, LEN), 0);
	check_rc(vos_dtx_commit(cont, &ref), 0);
	check(holds(cont, 1, LEN, 1));
	vos_cont_close(cont);
	vos_pool_close(t->pool);
	return 0;
}

static void
test_once(void **state)
{
	run_with_pool(once, 16 << 20, 0);
}

static void
test_mixed(void **state)
{
	run_with_older_pool(mixed, 16 << 20, 0);
}

static void
test_moved_ids(void **state)
{
	run_with_pool(moved_ids, 16 << 20, 0);
}

static void
test_aborted_ids(void **state)
{
	run_with_pool(aborted_ids, 16 << 20, 0);
}

static void
test_same_key(void **state)
{
	run_with_pool(same_key, 16 << 20, 0);
}

static void
test_damaged(void **state)
{
	struct tpool t;

	tpool_init(&t, 16 << 20, 0);
	t.conf.debug_shadow = false;
	tpool_run(&t, damaged, &t);
	tpool_fini(&t);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_once),      cmocka_unit_test(test_mixed),
	    cmocka_unit_test(test_moved_ids), cmocka_unit_test(test_aborted_ids),
	    cmocka_unit_test(test_same_key),  cmocka_unit_test(test_damaged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
