/*
 * The table of the sizes of small files that libdfs has listed (listed.h). It belongs to the
 * process, because a program may ask through any handle of the container. It has two generations,
 * and drops the older one when the newer one is full.
 */
#define LOG_FACILITY "array"

#include "client/array/listed.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/cont/cont.h"
#include "client/core/locks.h"

enum { SLOTS_MIN = 1024, SLOTS_MAX = 1 << 19 }; /* of a generation; half of them stay free */

struct listed {
	daos_obj_id_t oid;
	uint64_t cont; /* a hash of its uuid, or 0 if the slot is free */
	uint64_t size;
};

struct generation {
	struct listed *slots;
	uint32_t slot_nr, used_nr;
};

static struct {
	pthread_once_t once;
	pthread_mutex_t *lock;
	struct generation newer, older;
	bool dropped;
} table = {.once = PTHREAD_ONCE_INIT};

static void
lock_choose(void)
{
	table.lock = locks_share(LOCK_OBJ);
}

static void
table_lock(void)
{
	pthread_once(&table.once, lock_choose);
	pthread_mutex_lock(table.lock);
}

static uint64_t
cont_hash(const uuid_t uuid)
{
	return hash_bytes(uuid, sizeof(uuid_t), 0) | 1;
}

/* The slot of the file, or the free one where it belongs. Returns NULL if the generation has no
 * slots. */
static struct listed *
slot_of(const struct generation *g, const struct listed *key)
{
	uint64_t i = hash_combine(key->oid.hi, key->oid.lo);

	for (; g->slot_nr > 0; i++) {
		struct listed *s = &g->slots[i & (g->slot_nr - 1)];

		if (s->cont == 0 ||
		    (s->cont == key->cont && s->oid.hi == key->oid.hi && s->oid.lo == key->oid.lo))
			return s;
	}
	return NULL;
}

static void
generation_put(struct generation *g, const struct listed *file)
{
	struct listed *s = slot_of(g, file);

	g->used_nr += s->cont == 0;
	*s = *file;
}

static int
make_room_locked(void)
{
	struct generation *g = &table.newer;
	bool full = g->slot_nr == SLOTS_MAX;
	struct generation next = {.slot_nr = full || g->slot_nr == 0 ? SLOTS_MIN : g->slot_nr * 2};

	if (g->used_nr < g->slot_nr / 2)
		return 0;
	next.slots = mem_calloc(next.slot_nr, sizeof(*next.slots));
	if (next.slots == NULL)
		return -DER_NOMEM;
	if (full) {
		table.dropped |= table.older.slots != NULL;
		free(table.older.slots);
		table.older = *g;
	} else {
		for (uint32_t i = 0; i < g->slot_nr; i++)
			if (g->slots[i].cont != 0)
				generation_put(&next, &g->slots[i]);
		free(g->slots);
	}
	*g = next;
	return 0;
}

int
dc_array_listed(daos_handle_t coh, uint32_t nr, const daos_obj_id_t *oids, const uint32_t *sizes)
{
	CONT_PIN(cont, client_default(), coh);
	uint64_t hash;
	int rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	hash = cont_hash(cont->uuid);
	table_lock();
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		rc = make_room_locked();
		if (rc == 0)
			generation_put(&table.newer, &(struct listed){oids[i], hash, sizes[i]});
	}
	pthread_mutex_unlock(table.lock);
	return rc;
}

int
listed_size(const uuid_t cont, daos_obj_id_t oid, uint64_t *ret_size)
{
	const struct listed key = {.oid = oid, .cont = cont_hash(cont)};
	const struct listed *s;
	bool unknown;

	table_lock();
	s = slot_of(&table.newer, &key);
	if (s == NULL || s->cont == 0)
		s = slot_of(&table.older, &key);
	unknown = table.dropped && (s == NULL || s->cont == 0);
	*ret_size = s != NULL ? s->size : 0;
	pthread_mutex_unlock(table.lock);
	if (!unknown)
		return 0;
	log_every(10000, LOG_LVL_ERR,
		  "array %lu.%lu may be a small file that was listed too long ago; ask "
		  "dfs_get_size_by_oid() for its size: " ERR_F,
		  oid.hi, oid.lo, ERR_P(-DER_NONEXIST));
	return -DER_NONEXIST;
}

void
listed_forget_all(void)
{
	table_lock();
	free(table.newer.slots);
	free(table.older.slots);
	table.newer = table.older = (struct generation){0};
	table.dropped = false;
	pthread_mutex_unlock(table.lock);
}
