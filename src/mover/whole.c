/*
 * A small file in one request, for a destination that is far away. The result is that of the
 * several steps in item.c. Whatever is unusual or fails takes those steps, which report it.
 */
#include <errno.h>

#include "mover/copy.h"

bool
whole_may_fit(const struct copy_item *item)
{
	const struct stat *st = &item->entry->st;

	return item->dir->dst.fs->ops->put != NULL && S_ISREG(st->st_mode) &&
	       st->st_size <= LANE_BYTES && item->same_path == NULL && !item->copy->verify;
}

static bool
has_hole(struct fs_range data)
{
	static const uint8_t zeros[FS_SUM_BYTES];

	for (uint64_t at = 0; at + sizeof(zeros) <= data.len; at += sizeof(zeros))
		if (memcmp((uint8_t *)data.buf + at, zeros, sizeof(zeros)) == 0)
			return true;
	return false;
}

bool
whole_send(struct file_pair *pair, const char *temp)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const struct fs_range data = {.buf = item->buf, .len = (uint64_t)item->entry->st.st_size};
	const struct fs_whole file = {
	    .temp = temp,
	    .name = item->dst_name,
	    .st = attrs_wanted(item->copy, &item->entry->st),
	    .what = FS_OWNER | FS_MODE | FS_TIMES,
	    .data = data.buf,
	    .bare = item->copy->mode != COPY_PLAIN,
	};
	size_t names_len = 0;
	int rc = pair->src.fs->ops->list_xattr(&pair->src, NULL, &names_len);

	if ((rc != 0 && rc != ENOTSUP) || names_len > 0)
		return false;
	data_sum_begin(pair);
	rc = data.len > 0 ? fs_read(&pair->src, data) : 0;
	data_sum_end(pair, rc == 0);
	if (rc != 0 || has_hole(data) || (copy_has_records(item->copy) && item_verify(pair) != 0) ||
	    dir->fs->ops->put(dir, &file) != 0)
		return false;
	item->copy->moved_bytes += data.len;
	return true;
}
