/*
 * Refuses the requests that assume an outdated layout of their directory. The layout has a
 * generation, which rises when the directory widens to more groups (README.md).
 *
 * While one client, the widener, widens a directory, this file also pauses the changes of other
 * clients.
 */
#define LOG_FACILITY "object"

#include <endian.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "server/object/directory/directory.h"

enum {
	/* A pause lasts this long after the widener's last request. */
	PAUSE_MS = 1000,
	/* For this long after a pause, no client is advised to widen the directory. Widenings that
	 * fail thus take at most a thirtieth of the time. */
	RETRY_MS = 30000,
};

/* --- the generation --- */

/* Return whether the request names a generation that has to be checked. A directory that was
 * created with several groups never widens, so it needs no check. */
static bool
has_layout(const struct obj_head *head)
{
	return head->dir.generation > DIR_NARROW ||
	       (head->dir.generation == DIR_NARROW && dir_group_nr(head->oid) == 1);
}

static daos_key_t
layout_dkey(const struct obj_head *head, struct dir_key *key)
{
	return dir_key_make(key, DIR_KEY_LAYOUT, obj_dir_group(head->oid, head->shard));
}

/* Return -DER_MISMATCH unless the request's generation is the current one at the epoch.
 *
 * A change of the layout that readers can see is decided, so this does not wait for the log. */
static int co_fn
generation_compare(struct cont_shard *cont, const struct obj_head *head, uint64_t epoch,
		   const struct vos_order *order)
{
	const uint32_t generation = htole32(head->dir.generation);
	const bool narrow = head->dir.generation == DIR_NARROW;
	const daos_iod_t iod = narrow ? dir_value_iod(DIR_LAYOUT_AKEY, strlen(DIR_LAYOUT_AKEY), 0)
				      : dir_value_iod(&generation, sizeof(generation), 0);
	struct dir_key key;
	const daos_key_t dkey = layout_dkey(head, &key);
	const struct vos_io io = {.oid = {.id = dir_header_oid(head->oid), .shard = head->shard},
				  .epoch = epoch,
				  .dkey = &dkey,
				  .iods = &iod,
				  .iod_nr = 1,
				  .order = order};
	struct vos_fetch *f = NULL;
	struct vos_cont *vos;
	bool stored;
	int rc = cont_vos(cont, false, &vos);

	if (rc == 0 && vos != NULL)
		rc = vos_fetch_begin(vos, &io, VOS_FETCH_SIZE_ONLY | VOS_FETCH_HINT, &f);
	if (rc != 0)
		return rc;
	stored = f != NULL && vos_fetch_size(f, 0) != 0;
	vos_fetch_end(f);
	return stored != narrow ? 0 : -DER_MISMATCH;
}

static int co_fn
committed_compare(struct cont_shard *cont, const struct obj_head *head)
{
	return generation_compare(cont, head, DAOS_EPOCH_MAX,
				  &(struct vos_order){.flags = VOS_ORDER_IGNORE});
}

int co_fn
obj_dir_read_check(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		   const struct obj_head *head)
{
	const struct vos_order *order;
	struct obj_read_order ro;
	int rc;

	if (!has_layout(head))
		return 0;
	order = obj_read_order(&ro, in, head);
	do
		rc = generation_compare(cont, head, head->epoch != 0 ? head->epoch : DAOS_EPOCH_MAX,
					order);
	while (obj_read_again(svc, cont, &ro, &rc));
	return rc;
}

/* The generation need not be checked if the entry was found, because an entry that exists is in the
 * right place under every layout. A transaction has to learn the layout all the same, because its
 * commit would be refused again and again. */
int co_fn
obj_dir_fetched(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		const struct obj_rw *m, struct obj_rw_rep *rep)
{
	const bool found = rep->sizes[0] != 0 && !oid_is_dir_header(m->head.oid);
	int rc =
	    !found || obj_read_fixed(&m->head) ? obj_dir_read_check(svc, in, cont, &m->head) : 0;

	if (rc == 0 && !found)
		rep->dir_advice = obj_dir_advice(svc, cont, m, false);
	return rc;
}

int co_fn
obj_dir_fence(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	      uint64_t epoch)
{
	struct obj_head fence;
	struct dir_key key;
	daos_key_t dkey;

	if (!has_layout(head))
		return 0;
	fence = *head;
	fence.oid = dir_header_oid(head->oid);
	fence.epoch = epoch;
	dkey = layout_dkey(head, &key);
	return obj_fence_here(svc, cont, &fence, &dkey, NULL);
}

int co_fn
obj_dir_change_check(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
		     uint64_t epoch)
{
	int rc = obj_dir_fence(svc, cont, head, epoch);

	return rc == 0 && has_layout(head) ? committed_compare(cont, head) : rc;
}

int co_fn
obj_dir_insert_check(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
		     uint64_t epoch)
{
	int rc = (head->flags & DAOS_COND_DKEY_INSERT) != 0
		     ? obj_dir_change_check(svc, cont, head, epoch)
		     : 0;

	return rc == -DER_MISMATCH ? obj_unless_committed(cont, head, -DER_NONEXIST) : rc;
}

int co_fn
obj_dir_is_narrow(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head)
{
	const struct obj_head view = {
	    .oid = head->oid, .shard = head->shard, .dir.generation = DIR_NARROW};
	struct vos_cont *vos;
	uint64_t epoch;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc;
	rc = obj_epoch_next(svc, &epoch);
	return rc != 0 ? rc : obj_dir_change_check(svc, cont, &view, epoch);
}

int co_fn
obj_dir_layout_admit(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		     const struct obj_head *request, const struct obj_rw *m)
{
	const struct dir_key *key = m->dkey.iov_buf;

	if (!oid_is_dir_header(m->head.oid) || m->dkey.iov_len != sizeof(*key) ||
	    key->kind != DIR_KEY_LAYOUT)
		return 0;
	return obj_delegs_admit(svc, in, cont, request, dir_of_header(m->head.oid), true);
}

/* --- the pause --- */

static struct dir_pause *
pause_of(struct obj_svc *svc, uint64_t key)
{
	return &svc->dirs.pauses[key % DIR_PAUSE_SLOTS];
}

int
obj_dir_pause(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head)
{
	struct dir_pause *p;
	uint64_t key, now_ns;

	if (head->dir.widener == 0)
		return 0;
	key = obj_dir_key(cont, head->oid);
	now_ns = xs_now_ns(svc->xs);
	p = pause_of(svc, key);
	if (p->key == key && p->widener != head->dir.widener && now_ns < p->until_ns)
		return -DER_BUSY;
	*p = (struct dir_pause){
	    .key = key, .until_ns = now_ns + PAUSE_MS * MS_NS, .widener = head->dir.widener};
	return 0;
}

int co_fn
obj_dir_admit(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head)
{
	const struct dir_pause *p;
	uint64_t key;

	if (head->dir.generation != DIR_NARROW)
		return 0;
	if (head->dir.widener != 0) {
		(void)obj_dir_pause(svc, cont, head);
		return 0;
	}
	key = obj_dir_key(cont, head->oid);
	p = pause_of(svc, key);
	if (p->key != key || xs_now_ns(svc->xs) >= p->until_ns)
		return 0;
	return committed_compare(cont, head) == 0 ? -DER_AGAIN : 0;
}

bool
obj_dir_was_paused(struct obj_svc *svc, uint64_t key)
{
	const struct dir_pause *p = pause_of(svc, key);

	return p->key == key && xs_now_ns(svc->xs) < p->until_ns + RETRY_MS * MS_NS;
}
