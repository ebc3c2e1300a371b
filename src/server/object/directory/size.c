/*
 * Estimates the size of a directory's shard. From the estimate, replies advise clients to widen the
 * directory, or to store the data of new files in arrays (README.md, "Advice").
 *
 * VOS keeps names in the order of their hashes. The first names are therefore a random sample, and
 * the hash of the last of them tells which fraction of all names they are. No counter is stored, so
 * the estimate also holds after a rebuild, and for the directories of earlier releases.
 */
#define LOG_FACILITY "object"

#include <endian.h>
#include <sys/param.h>

#include "base/time_units.h"
#include "proto/object/lock_defs.h"
#include "server/object/directory/directory.h"
#include "store/vos/io/vos_peek.h"

enum {
	SAMPLE_NR = 128, /* keys in a sample; the standard error is 9 % */
	SAMPLE_NAMES_MIN = 8,
	/* A sample is taken after SAMPLE_EVERY updates, or after one update for every SAMPLE_SHARE
	 * names if that is more, up to SAMPLE_EVERY_MAX. So few updates change the size by less
	 * than the error of a sample. */
	SAMPLE_EVERY = 32,
	SAMPLE_SHARE = 16,
	SAMPLE_EVERY_MAX = 256,
	/* The offset of the length of a small file's data in an inode (client/dfs/FORMAT.md). */
	BODY_LEN_OFF = 72,
	/* The small files of a shard may take 1/BUDGET_SHARE of each tier of the target, and
	 * BUDGET_MAX_BYTES in all. */
	BUDGET_SHARE = 16,
	BUDGET_MAX_BYTES = 256 << 20,
	ADVICE_NS = SECOND_NS,
};

struct estimate {
	uint32_t data_thresh;
	double name_nr, scm_bytes, nvme_bytes;
};

static int
name_count(const struct vos_entry *entry, const uint8_t *inode, void *arg)
{
	struct estimate *e = arg;
	uint64_t len = 0;

	if (inode != NULL)
		memcpy(&len, inode + BODY_LEN_OFF, sizeof(len));
	len = le64toh(len);
	e->name_nr++;
	*(len < e->data_thresh ? &e->scm_bytes : &e->nvme_bytes) += (double)len;
	return 0;
}

static int co_fn
estimate_make(struct cont_shard *cont, const struct obj_head *head, struct estimate *e)
{
	const struct vos_order order = {.flags = VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED};
	const daos_key_t akey = {.iov_buf = LOCK_INODE_AKEY, .iov_len = strlen(LOCK_INODE_AKEY)};
	const struct vos_list list = {.kind = VOS_LIST_DKEY,
				      .oid = obj_oid(head),
				      .epoch = DAOS_EPOCH_MAX,
				      .akey = &akey,
				      .order = &order};
	struct vos_cont *vos;
	double share = 1;
	int rc = cont_vos(cont, false, &vos);

	if (rc == 0 && vos != NULL)
		rc = vos_sample(vos, &list, BODY_LEN_OFF + sizeof(uint64_t), SAMPLE_NR, name_count,
				e, &share);
	if (e->name_nr < SAMPLE_NAMES_MIN) /* nearly all keys are those of removed names */
		return rc;
	e->name_nr /= share;
	e->scm_bytes /= share;
	e->nvme_bytes /= share;
	return rc;
}

/* Return whether the shard's small files take so much space that new files should use arrays. A
 * directory that covers most of the pool never is over its budget, because arrays would not spread
 * the data further. */
static bool
is_over_budget(const struct estimate *e, const struct vos_space *space, daos_obj_id_t oid,
	       uint32_t target_nr)
{
	if (2 * dir_group_nr(oid) * usage_replica_nr(oid) > target_nr)
		return false;
	return e->scm_bytes * BUDGET_SHARE > (double)space->scm_total ||
	       e->nvme_bytes * BUDGET_SHARE > (double)space->nvme_total ||
	       e->scm_bytes + e->nvme_bytes > BUDGET_MAX_BYTES;
}

static bool
should_widen(const struct estimate *e, const struct obj_head *head, uint32_t target_nr)
{
	uint32_t group_nr = dir_widest(head->oid, target_nr);

	return head->dir.generation == DIR_NARROW && dir_group_nr(head->oid) == 1 && group_nr > 1 &&
	       e->name_nr >= MAX(DIR_WIDEN_NAMES, DIR_WIDEN_GROUP_NAMES * group_nr);
}

/* Estimate the shard's size again and note the result in *s. Returns whether the directory should
 * widen. */
static bool co_fn
size_update(struct cont_shard *cont, const struct obj_head *head, struct dir_size *s)
{
	const uint32_t target_nr = pool_map_member_nr(cont->pool->map);
	const uint64_t key = obj_dir_key(cont, head->oid);
	struct estimate e = {.data_thresh = UINT32_MAX};
	struct vos_space space;

	vos_pool_space(cont->pool->vos, &space);
	if (space.nvme_total != 0)
		e.data_thresh = vos_pool_data_thresh(cont->pool->vos);
	if (estimate_make(cont, head, &e) != 0)
		return false;
	s->interval = (uint32_t)MIN(e.name_nr / SAMPLE_SHARE, SAMPLE_EVERY_MAX);
	if (is_over_budget(&e, &space, head->oid, target_nr))
		s->over_budget = key;
	else if (s->over_budget == key)
		s->over_budget = 0;
	return should_widen(&e, head, target_nr);
}

static bool
is_probe(const struct obj_rw *m)
{
	return m->dkey.iov_len == 1 && *(const char *)m->dkey.iov_buf == DIR_PROBE_NAME[0];
}

uint8_t co_fn
obj_dir_advice(struct obj_svc *svc, struct cont_shard *cont, const struct obj_rw *m, bool update)
{
	/* A transaction reads that a name is free before it inserts it. */
	const bool inserts = update ? (m->head.flags & DAOS_COND_DKEY_INSERT) != 0
				    : obj_read_fixed(&m->head) || is_probe(m);
	uint8_t advice = DIR_ADVISED;
	struct dir_size *s;
	uint64_t key;

	if (m->head.dir.generation == 0 || !usage_is_directory(m->head.oid) || !(update || inserts))
		return 0;
	key = obj_dir_key(cont, m->head.oid);
	s = &svc->dirs.sizes[key % DIR_SIZE_SLOTS];
	if (++s->update_nr[inserts] >= MAX(s->interval, SAMPLE_EVERY))
		s->update_nr[inserts] = 0;
	if ((s->update_nr[inserts] == 0 || is_probe(m)) && size_update(cont, &m->head, s) &&
	    inserts && xs_now_ns(svc->xs) >= s->next_advice_ns && !obj_dir_was_paused(svc, key)) {
		s->next_advice_ns = xs_now_ns(svc->xs) + ADVICE_NS;
		advice |= DIR_WIDEN;
	}
	return advice | (s->over_budget == key ? DIR_OVER_BUDGET : 0);
}
