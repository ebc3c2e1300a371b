/*
 * Which dkeys are to be folded, and when.
 *
 * Whoever writes a part of a stripe notes its dkey. It is due when it was left alone for a while,
 * or was noted long ago: more of a stripe may come, and a fold holds up the writers of its dkey.
 *
 * Replicas take several times the space of their parity, and a job can write them faster than they
 * are folded. So when space runs short there is no such patience, and an update that finds no room
 * is repeated instead of refused while replicas of its size wait (ec_room.c). Those that a fold has
 * had to leave do not count, so in a pool that is really full the refusal comes soon.
 */
#include "server/ec/ec_note.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/mem.h"
#include "server/dtx/dtx_group.h"

enum {
	NOTED_MAX = 16384,      /* dkeys; those beyond it are left to a scan */
	HURRY_MS = 3000,        /* after space was last seen to be short */
	PLENTY_BYTES = 1 << 30, /* of waiting replicas: more than any update lacks */
	REST_NR = 3,            /* further quiet times before an incomplete stripe is encoded */
};

struct patience {
	uint64_t quiet_ms, long_ms;
};
static const struct patience usual = {3000, 15000}, hurried = {20, 500};

static uint64_t
noted_hash(daos_obj_id_t oid, const void *dkey, size_t len)
{
	return hash_combine(hash_combine(oid.hi, oid.lo), hash_bytes(dkey, len, 0));
}

static struct ec_noted *
noted_find(struct ec_svc *svc, const uuid_t cont, daos_obj_id_t oid, const daos_key_t *dkey)
{
	return HTABLE_FIND(
	    e, struct ec_noted, node, &svc->noted, noted_hash(oid, dkey->iov_buf, dkey->iov_len),
	    e->oid.hi == oid.hi && e->oid.lo == oid.lo && e->len == dkey->iov_len &&
		memcmp(e->dkey, dkey->iov_buf, e->len) == 0 && uuid_compare(e->cont, cont) == 0);
}

static struct ec_noted *
noted_add(struct ec_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	  const daos_key_t *dkey)
{
	struct dtx_group group;
	struct ec_noted *e;

	if (htable_nr(&svc->noted) >= svc->noted_max || svc->stopping)
		return NULL;
	e = mem_calloc(1, sizeof(*e) + dkey->iov_len);
	if (e == NULL)
		return NULL;
	uuid_copy(e->pool, cont->pool->uuid);
	uuid_copy(e->cont, cont->uuid);
	e->oid = oid;
	e->shard = shard;
	if (dtx_group_of(cont, oid, shard, &group) == 0)
		e->target_nr = MIN(group.shape.group_size, EC_CELL_MAX);
	for (uint32_t m = 0; m < e->target_nr; m++)
		e->target[m] = group.members[m].target_id;
	e->first_ns = xs_now_ns(svc->xs);
	e->len = (uint32_t)dkey->iov_len;
	memcpy(e->dkey, dkey->iov_buf, e->len);
	htable_insert(&svc->noted, &e->node, noted_hash(oid, e->dkey, e->len));
	list_push_back(&svc->by_age, &e->age);
	co_waitq_wake_all(&svc->work);
	return e;
}

static void
hurry(struct ec_svc *svc)
{
	svc->hurry_until_ns = xs_now_ns(svc->xs) + HURRY_MS * 1000000ull;
	co_waitq_wake_all(&svc->work);
}

bool
ec_is_hurried(const struct ec_svc *svc)
{
	return xs_now_ns(svc->xs) < svc->hurry_until_ns;
}

uint64_t
ec_room_bytes(const struct pool_shard *pool)
{
	struct vos_space space;

	vos_pool_space(pool->vos, &space);
	(void)pool_shard_spare(pool, &space);
	return space.nvme_total != 0 ? space.nvme_free : space.scm_free;
}

/* Those who lead other dkeys have replicas here too, and need not be refused before they hurry.
 * From here on the writers slow down (server/engine/backlog.c). */
static bool
space_is_short(const struct ec_svc *svc, const struct cont_shard *cont)
{
	return ec_room_bytes(cont->pool) < 2 * svc->noted_bytes;
}

/* Returns NULL if there is no room for a note. */
static struct ec_noted *
note_bytes(struct ec_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	   const daos_key_t *dkey, struct ec_waiting more)
{
	struct ec_noted *e = noted_find(svc, cont->uuid, oid, dkey);

	if (e == NULL)
		e = noted_add(svc, cont, oid, shard, dkey);
	if (e == NULL) {
		cont->pool->piled_bytes += more.bytes;
		ec_scan_again(svc, cont->pool);
		return NULL;
	}
	if (e->bytes == 0 && more.bytes > 0 && space_is_short(svc, cont))
		hurry(svc);
	e->last_ns = xs_now_ns(svc->xs);
	e->quiet_nr = 0;
	e->bytes += more.bytes;
	e->bulk_bytes += more.bulk_bytes;
	svc->noted_bytes += more.bytes;
	return e;
}

void
ec_note(struct ec_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	const daos_key_t *dkey, uint64_t bytes)
{
	const bool bulk = bytes >= vos_pool_data_thresh(cont->pool->vos);

	(void)note_bytes(svc, cont, oid, shard, dkey, (struct ec_waiting){bytes, bulk ? bytes : 0});
}

void
ec_note_lost(struct ec_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	     const daos_key_t *dkey)
{
	struct ec_noted *e;

	ec_note(svc, cont, oid, shard, dkey, 0);
	e = noted_find(svc, cont->uuid, oid, dkey);
	if (e != NULL && !e->lacks_parity) {
		e->lacks_parity = true;
		svc->lacking_nr++;
	}
}

static void
waiting_add(struct ec_waiting *sum, const struct ec_noted *e, const uuid_t pool, uint32_t target_id)
{
	if (e == NULL || e->bytes == 0 || uuid_compare(e->pool, pool) != 0)
		return;
	for (uint32_t m = 0; m < e->target_nr; m++) {
		if (e->target[m] == target_id) {
			sum->bytes += e->bytes;
			sum->bulk_bytes += e->bulk_bytes;
		}
	}
}

struct ec_waiting
ec_notes_hurry(struct ec_svc *svc, const uuid_t pool, uint32_t target_id)
{
	struct ec_waiting sum = {0};
	struct list *l;

	/* Nobody knows how much a scan will find. */
	if (svc->scanning != NULL && uuid_compare(svc->scanning->uuid, pool) == 0)
		sum = (struct ec_waiting){PLENTY_BYTES, PLENTY_BYTES};
	waiting_add(&sum, svc->folding, pool, target_id);
	for (l = svc->by_age.next; l != &svc->by_age && sum.bulk_bytes < PLENTY_BYTES; l = l->next)
		waiting_add(&sum, list_entry(l, struct ec_noted, age), pool, target_id);
	if (sum.bytes > 0)
		hurry(svc);
	return sum;
}

/* A full member can end their wait, but a quota cannot. */
bool
ec_overwrites_may_wait(const struct ec_svc *svc, const struct cont_shard *cont)
{
	return cont->pool->settings.quota_version == 0 &&
	       htable_nr(&svc->noted) < svc->noted_max / 2;
}

static uint64_t
due_ns(const struct ec_svc *svc, const struct ec_noted *e)
{
	bool urgent = e->bytes > 0 && ec_is_hurried(svc);
	const struct patience *p = urgent ? &hurried : &usual;
	uint64_t quiet = e->last_ns + p->quiet_ms * 1000000,
		 old = e->first_ns + p->long_ms * 1000000;

	return quiet < old ? quiet : old;
}

/* The oldest, or in a hurry the oldest of those that were not tried: whichever is due first. */
static struct ec_noted *
first_in_line(struct ec_svc *svc)
{
	struct ec_noted *oldest = list_first(&svc->by_age, struct ec_noted, age);
	struct list *l;

	if (svc->noted_bytes == 0 || !ec_is_hurried(svc))
		return oldest;
	list_for_each (l, &svc->by_age) {
		struct ec_noted *e = list_entry(l, struct ec_noted, age);

		if (e->bytes > 0)
			return due_ns(svc, e) < due_ns(svc, oldest) ? e : oldest;
	}
	return oldest;
}

struct ec_noted *co_fn
ec_noted_next(struct ec_svc *svc)
{
	while (!svc->stopping) {
		struct ec_noted *e = first_in_line(svc);

		if (e == NULL || xs_now_ns(svc->xs) < due_ns(svc, e)) {
			co_waitq_wait(&svc->work, e == NULL ? 0 : due_ns(svc, e));
			continue;
		}
		htable_remove(&svc->noted, &e->node);
		list_del(&e->age);
		return svc->folding = e;
	}
	return NULL;
}

void
ec_noted_done(struct ec_svc *svc)
{
	svc->noted_bytes -= svc->folding->bytes;
	svc->lacking_nr -= svc->folding->lacks_parity;
	free(svc->folding);
	svc->folding = NULL;
}

bool
ec_noted_rests(const struct ec_svc *svc, const struct ec_noted *e)
{
	return e->quiet_nr >= REST_NR || ec_is_hurried(svc);
}

void
ec_noted_wait(struct ec_svc *svc, const struct cont_shard *cont, const struct ec_noted *e,
	      uint64_t bytes)
{
	daos_key_t dkey = {.iov_buf = (void *)e->dkey, .iov_len = e->len};
	bool written = noted_find(svc, e->cont, e->oid, &dkey) != NULL;
	/* An earlier look may have left replicas that this note has not counted. */
	const uint64_t heap_bytes = MIN(e->bytes - e->bulk_bytes, bytes);
	struct ec_noted *again = note_bytes(svc, cont, e->oid, e->shard, &dkey,
					    (struct ec_waiting){bytes, bytes - heap_bytes});

	if (again != NULL && !written)
		again->quiet_nr = e->quiet_nr + 1;
}

void
ec_noted_retry(struct ec_svc *svc, const struct cont_shard *cont, const struct ec_noted *e,
	       bool keeps_bytes)
{
	daos_key_t dkey = {.iov_buf = (void *)e->dkey, .iov_len = e->len};
	const struct ec_waiting all = {e->bytes, e->bulk_bytes}, none = {0};
	struct ec_noted *again =
	    note_bytes(svc, cont, e->oid, e->shard, &dkey, keeps_bytes ? all : none);

	if (again != NULL)
		again->retried = true;
}

static bool
waits_long(const struct ec_svc *svc, const struct ec_noted *e, const uuid_t pool)
{
	return e != NULL && uuid_compare(e->pool, pool) == 0 &&
	       (e->bytes == 0 || e->retried || e->quiet_nr > 0 ||
		xs_now_ns(svc->xs) - e->first_ns > 2 * usual.long_ms * 1000000);
}

bool
ec_notes_wait_long(const struct ec_svc *svc, const uuid_t pool)
{
	const struct list *l;

	list_for_each (l, &svc->by_age)
		if (waits_long(svc, list_entry(l, const struct ec_noted, age), pool))
			return true;
	return waits_long(svc, svc->folding, pool);
}

uint64_t
ec_notes_overdue_ms(const struct ec_svc *svc)
{
	const struct ec_noted *oldest = list_first(&svc->by_age, struct ec_noted, age);
	uint64_t age_ms = oldest != NULL ? (xs_now_ns(svc->xs) - oldest->first_ns) / 1000000 : 0;

	return age_ms > usual.long_ms ? age_ms - usual.long_ms : 0;
}

void
ec_notes_init(struct ec_svc *svc)
{
	svc->noted_max = NOTED_MAX;
	htable_init(&svc->noted);
	list_init(&svc->by_age);
}

void
ec_notes_fini(struct ec_svc *svc)
{
	struct ec_noted *e;

	while ((e = list_first(&svc->by_age, struct ec_noted, age)) != NULL) {
		htable_remove(&svc->noted, &e->node);
		list_del(&e->age);
		free(e);
	}
	htable_fini(&svc->noted);
}
