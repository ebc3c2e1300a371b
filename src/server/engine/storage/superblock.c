/*
 * The superblock is a small device with two slots. Both get every state, one after the other: a
 * torn write leaves the other slot, and what was acknowledged survives the rot of either. The valid
 * slot with the higher sequence counts; one that has something else is written again when the
 * superblock is opened. superblock_format.h has the bytes.
 */
#define LOG_FACILITY "engine"

#include "server/engine/storage/superblock.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/codec.h"
#include "base/coding/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "server/engine/storage/superblock_format.h"

/* --- encoding --- */

static void
marks_encode(const struct superblock *sb, struct codec_wr *wr)
{
	codec_wr_u64(wr, sb->whole_to);
	codec_wr_u64(wr, sb->recorded);
	if ((sb->features & SB_HAS_CHANGED) != 0)
		codec_wr_u64(wr, sb->changed);
	codec_wr_varint(wr, sb->mark_nr);
	for (uint32_t i = 0; i < sb->mark_nr; i++) {
		codec_wr_u32(wr, sb->marks[i].rank);
		codec_wr_u64(wr, sb->marks[i].mark);
	}
}

static void
marks_decode(struct superblock *sb, struct codec_rd *rd)
{
	sb->whole_to = codec_rd_u64(rd);
	sb->recorded = codec_rd_u64(rd);
	if ((sb->features & SB_HAS_CHANGED) != 0)
		sb->changed = codec_rd_u64(rd);
	sb->mark_nr = (uint32_t)codec_rd_varint_max(rd, SB_MARK_MAX);
	for (uint32_t i = 0; i < sb->mark_nr; i++) {
		sb->marks[i].rank = codec_rd_u32(rd);
		sb->marks[i].mark = codec_rd_u64(rd);
	}
}

static void
stamps_encode(const struct superblock *sb, struct codec_wr *wr)
{
	enum { END = SB_SLOT_BYTES - SB_HEAD_BYTES - 3 * 10 }; /* three varints fit before it */

	for (uint32_t i = 0; i < sb->stamp_nr && wr->len <= END; i++) {
		if (sb->stamps[i].filed)
			continue;
		codec_wr_varint(wr, sb_pool_find((void *)sb, sb->stamps[i].pool) - sb->pools);
		codec_wr_varint(wr, sb->stamps[i].target);
		codec_wr_varint(wr, sb->stamps[i].stamp);
	}
}

static int
stamps_decode(struct superblock *sb, struct codec_rd *rd)
{
	int rc = 0;

	while (rc == 0 && rd->err == 0 && codec_rd_left(rd) > 0 && sb->pool_nr > 0) {
		struct sb_stamp stamp = {0};

		uuid_copy(stamp.pool, sb->pools[codec_rd_varint_max(rd, sb->pool_nr - 1)].uuid);
		stamp.target = (uint32_t)codec_rd_varint_max(rd, sb->target_nr);
		stamp.stamp = codec_rd_varint(rd);
		rc = sb_stamp_set(sb, &stamp);
	}
	return rc;
}

static void
body_encode(const struct superblock *sb, struct codec_wr *wr)
{
	codec_wr_uuid(wr, sb->uuid);
	codec_wr_uuid(wr, sb->system_uuid);
	codec_wr_str(wr, sb->system_name);
	codec_wr_u32(wr, sb->rank);
	codec_wr_u32(wr, sb->target_nr);
	codec_wr_u64(wr, sb->epoch_ceiling);
	codec_wr_varint(wr, sb->pool_nr);
	for (uint32_t i = 0; i < sb->pool_nr; i++) {
		codec_wr_uuid(wr, sb->pools[i].uuid);
		codec_wr_u64(wr, sb->pools[i].scm_bytes);
		codec_wr_u64(wr, sb->pools[i].nvme_bytes);
		codec_wr_u32(wr, sb->pools[i].data_thresh);
	}
	codec_wr_varint(wr, sb->uri_nr);
	for (uint32_t i = 0; i < sb->uri_nr; i++)
		codec_wr_str(wr, sb->uris[i]);
	if (sb->features != 0)
		codec_wr_u64(wr, sb->features);
	if ((sb->features & SB_HAS_MARKS) != 0)
		marks_encode(sb, wr);
	stamps_encode(sb, wr);
}

static int
body_decode(struct superblock *sb, uint32_t version, const uint8_t *buf, size_t len)
{
	struct codec_rd rd;
	uint32_t pool_nr;

	codec_rd_init(&rd, buf, len);
	codec_rd_uuid(&rd, sb->uuid);
	codec_rd_uuid(&rd, sb->system_uuid);
	codec_rd_str(&rd, sb->system_name, sizeof(sb->system_name));
	sb->rank = codec_rd_u32(&rd);
	sb->target_nr = codec_rd_u32(&rd);
	sb->epoch_ceiling = codec_rd_u64(&rd);
	pool_nr = (uint32_t)codec_rd_varint_max(&rd, SB_POOL_MAX);
	for (uint32_t i = 0; i < pool_nr && rd.err == 0; i++) {
		struct sb_pool pool;
		int rc;

		codec_rd_uuid(&rd, pool.uuid);
		pool.scm_bytes = codec_rd_u64(&rd);
		pool.nvme_bytes = codec_rd_u64(&rd);
		pool.data_thresh = codec_rd_u32(&rd);
		rc = rd.err == 0 ? sb_pool_add(sb, &pool) : 0;
		if (rc != 0)
			return rc;
	}
	sb->uri_nr = (uint32_t)codec_rd_varint_max(&rd, SB_URI_MAX);
	for (uint32_t i = 0; i < sb->uri_nr; i++)
		codec_rd_str(&rd, sb->uris[i], sizeof(sb->uris[i]));
	if (version > SB_PLAIN)
		sb->features = codec_rd_u64(&rd);
	if ((sb->features & ~features_supported()) != 0)
		return -DER_DF_INCOMPT;
	sb->changed = sb->epoch_ceiling; /* unless it is stored */
	if ((sb->features & SB_HAS_MARKS) != 0)
		marks_decode(sb, &rd);
	if ((sb->features & SB_HAS_MARKS) != 0 && stamps_decode(sb, &rd) != 0)
		return -DER_NOMEM;
	return codec_rd_end(&rd) != 0 ? -DER_CSUM : 0;
}

/* --- slots --- */

struct slot {
	uint64_t seq;
	uint32_t body_len;
	bool valid;
	bool blank; /* never written */
	uint32_t version;
	uint32_t flags; /* enum sb_flags */
};

static struct slot
slot_check(const uint8_t *buf)
{
	struct slot s = {0};
	struct codec_rd rd;
	uint64_t magic;
	uint32_t crc;

	codec_rd_init(&rd, buf, SB_HEAD_BYTES);
	magic = codec_rd_u64(&rd);
	s.version = codec_rd_u32(&rd);
	crc = codec_rd_u32(&rd);
	s.seq = codec_rd_u64(&rd);
	s.body_len = codec_rd_u32(&rd);
	s.flags = codec_rd_u32(&rd);
	if (magic == 0 && s.version == 0 && crc == 0 && s.seq == 0) {
		s.blank = true;
		return s;
	}
	s.valid = magic == SB_MAGIC && s.body_len <= SB_SLOT_BYTES - SB_HEAD_BYTES &&
		  crc32c(0, buf + SB_CRC_FROM, SB_HEAD_BYTES - SB_CRC_FROM + s.body_len) == crc;
	return s;
}

static int co_fn
slot_write(struct superblock *sb, uint8_t *buf)
{
	struct codec_wr head, body;
	size_t len;
	int rc;

	memset(buf, 0, SB_SLOT_BYTES);
	codec_wr_init_fixed(&body, buf + SB_HEAD_BYTES, SB_SLOT_BYTES - SB_HEAD_BYTES);
	body_encode(sb, &body);
	if (codec_wr_err(&body) != 0)
		return -DER_NOSPACE;
	codec_wr_init_fixed(&head, buf, SB_HEAD_BYTES);
	codec_wr_u64(&head, SB_MAGIC);
	codec_wr_u32(&head, sb->closing ? SB_VERSION : sb->features != 0 ? SB_UNCLOSED : SB_PLAIN);
	codec_wr_u32(&head, 0);
	codec_wr_u64(&head, sb->seq + 1);
	codec_wr_u32(&head, (uint32_t)body.len);
	codec_wr_u32(&head, SB_TWICE | (sb->closing ? SB_CLOSED : 0));
	codec_wr_patch_u32(&head, 12,
			   crc32c(0, buf + SB_CRC_FROM, SB_HEAD_BYTES - SB_CRC_FROM + body.len));
	len = (SB_HEAD_BYTES + body.len + DEV_BLOCK - 1) / DEV_BLOCK * DEV_BLOCK;
	rc = dev_write(sb->dev, (sb->seq + 1) % 2 * SB_SLOT_BYTES, buf, len, DEV_WRITE_SYNC);
	if (rc == 0)
		sb->seq++;
	return rc;
}

/* Make the other slot say what was loaded from this one. */
static void co_fn
slot_mend(struct superblock *sb, uint8_t *buf, const struct slot *good, const struct slot *bad)
{
	bool damaged = !bad->valid && !bad->blank;
	int rc = slot_write(sb, buf);

	sb->pools_doubtful = damaged && !(good->flags & SB_TWICE);
	if (damaged)
		log_err("a copy in " SB_DEV_NAME " is damaged, or a crash interrupted its writing; "
			"written again from the other: " ERR_F,
			ERR_P(rc));
}

static int co_fn
sb_load(struct superblock *sb, bool *ret_new)
{
	uint8_t *buf = dev_buf_alloc(2 * SB_SLOT_BYTES);
	struct slot slots[2];
	int best = -1;
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	rc = dev_read(sb->dev, 0, buf, 2 * SB_SLOT_BYTES);
	for (int i = 0; rc == 0 && i < 2; i++) {
		slots[i] = slot_check(buf + i * SB_SLOT_BYTES);
		if (slots[i].valid && (best < 0 || slots[i].seq > slots[best].seq))
			best = i;
	}
	*ret_new = false;
	if (rc == 0 && best < 0) {
		/* A new superblock is written to slot 1, then to slot 0: while that is blank nobody
		 * relied on it. */
		if (slots[0].blank)
			*ret_new = true;
		else
			rc = -DER_CSUM;
	} else if (rc == 0 &&
		   (slots[best].version < SB_PLAIN || slots[best].version > SB_VERSION)) {
		rc = -DER_DF_INCOMPT;
	} else if (rc == 0) {
		const uint8_t *body = buf + best * SB_SLOT_BYTES + SB_HEAD_BYTES;
		uint8_t *other = buf + !best * SB_SLOT_BYTES;

		sb->seq = slots[best].seq;
		sb->was_closed = (slots[best].flags & SB_CLOSED) != 0;
		rc = body_decode(sb, slots[best].version, body, slots[best].body_len);
		if (rc == 0 &&
		    (!slots[!best].valid || slots[!best].body_len != slots[best].body_len ||
		     memcmp(other + SB_HEAD_BYTES, body, slots[best].body_len) != 0))
			slot_mend(sb, other, &slots[best], &slots[!best]);
	}
	free(buf);
	return rc;
}

int co_fn
sb_write(struct superblock *sb)
{
	uint8_t *buf = dev_buf_alloc(SB_SLOT_BYTES);
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	co_mutex_lock(&sb->lock);
	rc = slot_write(sb, buf);
	if (rc == 0)
		rc = slot_write(sb, buf);
	co_mutex_unlock(&sb->lock);
	free(buf);
	return rc;
}

int co_fn
sb_open(struct dev_dir *dir, struct xs *xs, struct superblock **ret_sb, bool *ret_new)
{
	struct superblock *sb = mem_new(struct superblock);
	int rc;

	if (sb == NULL)
		return -DER_NOMEM;
	co_mutex_init(&sb->lock);
	sb->rank = MGMT_RANK_NONE;
	rc = dir->ops->open(dir, xs, SB_DEV_NAME, false, &sb->dev);
	if (rc == -DER_NONEXIST)
		rc = dir->ops->create(dir, xs, SB_DEV_NAME, 2 * SB_SLOT_BYTES, true, &sb->dev);
	if (rc == 0 && sb->dev->size_bytes < 2 * SB_SLOT_BYTES) {
		/* the creation itself was interrupted: nothing can have been written */
		dev_close(sb->dev);
		sb->dev = NULL;
		rc = dir->ops->unlink(dir, SB_DEV_NAME);
		if (rc == 0)
			rc = dir->ops->create(dir, xs, SB_DEV_NAME, 2 * SB_SLOT_BYTES, true,
					      &sb->dev);
	}
	if (rc != 0)
		sb->dev = NULL;
	else
		rc = sb_load(sb, ret_new);
	if (rc != 0) {
		sb_close(sb);
		return rc;
	}
	*ret_sb = sb;
	return 0;
}

void
sb_close(struct superblock *sb)
{
	if (sb == NULL)
		return;
	dev_close(sb->dev);
	free(sb->pools);
	free(sb->stamps);
	free(sb);
}

/* --- content --- */

struct sb_pool *
sb_pool_find(struct superblock *sb, const uuid_t uuid)
{
	for (uint32_t i = 0; i < sb->pool_nr; i++) {
		if (memcmp(sb->pools[i].uuid, uuid, sizeof(uuid_t)) == 0)
			return &sb->pools[i];
	}
	return NULL;
}

int
sb_pool_add(struct superblock *sb, const struct sb_pool *pool)
{
	if (sb_pool_find(sb, pool->uuid) != NULL)
		return -DER_EXIST;
	if (sb->pool_nr >= SB_POOL_MAX)
		return -DER_NOSPACE;
	if (mem_grow(&sb->pools, NULL, &sb->pool_cap, sb->pool_nr + 1, sizeof(*sb->pools)) != 0)
		return -DER_NOMEM;
	sb->pools[sb->pool_nr++] = *pool;
	return 0;
}

void
sb_pool_del(struct superblock *sb, const uuid_t uuid)
{
	struct sb_pool *p = sb_pool_find(sb, uuid);
	uint32_t kept_nr = 0;

	for (uint32_t i = 0; i < sb->stamp_nr; i++)
		if (uuid_compare(sb->stamps[i].pool, uuid) != 0)
			sb->stamps[kept_nr++] = sb->stamps[i];
	sb->stamp_nr = kept_nr;
	if (p != NULL)
		*p = sb->pools[--sb->pool_nr];
}

static uint32_t
stamp_pos(const struct sb_stamp *all, uint32_t nr, const uuid_t pool, uint32_t target)
{
	uint32_t lo = 0;

	while (lo < nr) {
		uint32_t mid = (lo + nr) / 2;
		int order = memcmp(all[mid].pool, pool, sizeof(uuid_t));

		if (order < 0 || (order == 0 && all[mid].target < target))
			lo = mid + 1;
		else
			nr = mid;
	}
	return lo;
}

struct sb_stamp *
sb_stamp_find(struct sb_stamp *all, uint32_t nr, const uuid_t pool, uint32_t target)
{
	uint32_t i = stamp_pos(all, nr, pool, target);

	return i < nr && all[i].target == target && uuid_compare(all[i].pool, pool) == 0 ? &all[i]
											 : NULL;
}

int
sb_stamp_set(struct superblock *sb, const struct sb_stamp *stamp)
{
	struct sb_stamp *all = sb->stamps;
	uint32_t i = stamp_pos(all, sb->stamp_nr, stamp->pool, stamp->target);

	if ((sb->features & SB_HAS_MARKS) == 0 || sb_pool_find(sb, stamp->pool) == NULL)
		return 0;
	if (sb_stamp_find(all, sb->stamp_nr, stamp->pool, stamp->target) == NULL) {
		all = mem_realloc(all, sb->stamp_nr + 1, sizeof(*all));
		if (all == NULL)
			return -DER_NOMEM;
		memmove(all + i + 1, all + i, (sb->stamp_nr++ - i) * sizeof(*all));
		sb->stamps = all;
	}
	all[i] = *stamp;
	return 0;
}

bool
sb_set_uris(struct superblock *sb, char *const *uris, size_t nr)
{
	char old[SB_URI_MAX][RPC_URI_MAX];
	uint32_t old_nr = sb->uri_nr;

	memcpy(old, sb->uris, sizeof(old));
	memset(sb->uris, 0, sizeof(sb->uris));
	sb->uri_nr = 0;
	for (size_t i = 0; i < nr && sb->uri_nr < SB_URI_MAX; i++) {
		size_t len = uris[i] != NULL ? strlen(uris[i]) : 0;

		if (len > 0 && len < RPC_URI_MAX)
			memcpy(sb->uris[sb->uri_nr++], uris[i], len + 1);
	}
	return old_nr != sb->uri_nr || memcmp(old, sb->uris, sizeof(old)) != 0;
}

uint32_t
sb_marks_list(const struct superblock *sb, uint32_t ranks[SB_MARK_MAX], uint64_t marks[SB_MARK_MAX])
{
	for (uint32_t i = 0; i < sb->mark_nr; i++) {
		ranks[i] = sb->marks[i].rank;
		marks[i] = sb->marks[i].mark;
	}
	return sb->mark_nr;
}
