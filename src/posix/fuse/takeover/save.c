/* Keeping the records of volumes, nodes and open files up to date. */
#include <string.h>
#include <sys/param.h>

#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

struct saved_volume *
volume_record(struct volume *vol, const void *data, size_t bytes)
{
	struct saved_volume *s = record_alloc(sizeof(*s) + bytes);

	if (s == NULL)
		return NULL;
	s->ino_bits = vol->ino_bits;
	if (vol->dfs != NULL) {
		s->mount_id = vol->dfs->id;
		s->epoch = vol->dfs->epoch;
	}
	memcpy(s->pool, vol->pool, sizeof(s->pool));
	memcpy(s->cont, vol->cont, sizeof(s->cont));
	s->data_bytes = bytes;
	if (bytes > 0)
		memcpy(s->data, data, bytes);
	return s;
}

/* --- nodes --- */

/* A new place gets a new record, so that a crash leaves no half of a name. */
void
node_save_locked(struct node *n)
{
	struct saved_node *old = n->saved, *s;
	char name[DFS_MAX_NAME + 1];
	daos_obj_id_t dir = {0};

	if (n->vol->d->resuming || n->vol->saved == NULL)
		return;
	name[0] = '\0';
	if (n->obj != NULL)
		dir = dfs_obj_place(n->obj, name);
	if (old != NULL)
		old->name_hash = n->name_hash;
	if (old != NULL && same_oid(old->dir, dir) && strcmp(old->name, name) == 0)
		return;
	s = record_alloc(offsetof(struct saved_node, name) + strlen(name) + 1);
	if (s == NULL)
		return;
	s->id = n->id;
	s->name_hash = n->name_hash;
	s->oid = n->obj != NULL ? n->obj->oid : dir;
	s->dir = dir;
	s->volume = record_off(n->vol->saved);
	s->mode = n->mode;
	memcpy(s->name, name, strlen(name) + 1);
	if (old != NULL) {
		s->lookup_nr = old->lookup_nr;
		s->unstored_round = old->unstored_round;
		s->lost = old->lost;
	}
	s->head.kind = RECORD_NODE;
	n->saved = s;
	record_free(old);
}

void
node_lookups_add(struct node *n, int64_t nr)
{
	node_lock(n);
	/* The kernel forgets no more than the state has counted. It has the root without a lookup.
	 */
	INVARIANT(n->saved == NULL || n->id == FUSE_ROOT_ID ||
		  (int64_t)n->saved->lookup_nr + nr >= 0);
	if (n->saved != NULL)
		n->saved->lookup_nr = MAX((int64_t)n->saved->lookup_nr + nr, 0);
	node_unlock(n);
}

/* --- delayed changes --- */

void
unstored_count(int delta)
{
	_Atomic uint64_t *unstored = &state_get()->unstored;
	uint64_t old = *unstored, next;

	do {
		next = old + delta;
		if ((uint32_t)next == 0)
			next += 2ULL << 32; /* a round is odd, and so never 0 */
	} while (!atomic_compare_exchange_weak(unstored, &old, next));
	INVARIANT((int64_t)(uint32_t)old + delta >= 0 && (old >> 32) % 2 == 1);
}

void
node_mark_unstored_locked(struct node *n)
{
	uint64_t unstored;

	if (!n->vol->cache.write_behind || n->obj == NULL)
		return;
	unstored = state_get()->unstored;
	if (n->saved != NULL)
		n->saved->unstored_round =
		    n->vol->unstored_nr > 0 && (n->vol->cache.delays_all || dfs_is_delaying(n->obj))
			? unstored >> 32
			: 0;
	if (n->vol->cache.delays_all && n->vol->saved != NULL && n->vol->unstored_nr > 0 &&
	    n->vol->saved->unstored_round != unstored >> 32)
		n->vol->saved->unstored_round = unstored >> 32;
}

int
node_synced(struct node *n, uint64_t began_ns)
{
	bool lost = false;

	node_lock(n);
	if (n->saved != NULL) {
		lost = n->saved->lost;
		n->saved->lost = false;
		if (n->changed_ns < began_ns)
			n->saved->unstored_round = 0;
	}
	node_unlock(n);
	return lost ? EIO : 0;
}

/* --- open files --- */

/* The serial number tells a repeated release that its record has been used again. */
uint64_t
fh_create(void *object, const struct node *n)
{
	struct saved_handle *s = record_alloc(sizeof(*s));

	if (s == NULL)
		return 0;
	s->head.local = object;
	s->fh = (uint64_t)state_get()->fh_serial++ << 32 | record_off(s);
	s->node_id = n->id;
	s->file_idx = IL_FILE_NR;
	request_intent()->fh = s->fh;
	s->head.kind = RECORD_HANDLE;
	return s->fh;
}

struct saved_handle *
fh_record(uint64_t fh)
{
	struct saved_handle *s = record_at((uint32_t)fh);

	return fh != 0 && s->head.kind == RECORD_HANDLE && s->fh == fh ? s : NULL;
}

struct saved_call *
call_record(uint64_t fh)
{
	struct saved_handle *s = fh_record(fh);

	return s != NULL && s->head.bytes >= sizeof(*s) ? &s->call : NULL;
}

void
call_save_locked(const struct handle *h, struct saved_call call)
{
	struct saved_call *s = call_record(h->fh);

	if (s != NULL)
		*s = call;
}

void *
fh_object(uint64_t fh)
{
	const struct saved_handle *s = fh_record(fh);

	return s != NULL ? s->head.local : NULL;
}

void
handle_save_locked(const struct handle *h)
{
	const struct bypass_file *b = &h->node->opened->bypass;
	struct saved_handle *s = fh_record(h->fh);
	const struct holder *o = &h->holder;

	if (s == NULL)
		return;
	INVARIANT(s->node_id == h->node->id);
	s->flags = h->flags;
	s->direct = h->direct;
	s->opener = h->opener;
	s->opened_ns = h->opened_ns;
	s->file_idx = b->file != NULL ? b->file - b->segment->files : IL_FILE_NR;
	s->shm_id = b->file != NULL ? bypass_segment_id(h->node->vol->d, b->segment) : -1;
	s->user = h->user;
	s->session = o->session;
	for (int by = 0; by < HOLDER_KEY_NR; by++)
		s->keys[by] = o->keys[by].handle != NULL ? o->keys[by].value : 0;
	s->err = o->err;
	atomic_signal_fence(memory_order_seq_cst);
	s->loss = o->loss;
	s->locked = o->keeps;
	s->grants = dfs_obj_grants(h->obj);
}
