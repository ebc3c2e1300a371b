/*
 * daos filesystem copy --part. Each part copies its share of the files and leaves a mark in the
 * destination. The part that finds all marks gives the directories their attributes, because until
 * then other parts change their times, and need to write them. A mark holds the version of
 * the source, so that parts of different backups or snapshots do not make one copy.
 */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "mover/backup/state.h"

bool
parts_have_copied(const struct fs_node *src, const struct fs_node *dst)
{
	CLEANUP(freep)
	struct fs_entry *page = NULL;
	const uint32_t nr = fs_first_page(src, &page);

	for (uint32_t i = 0; i < nr; i++)
		if (name_is_safe(page[i].name) && fs_stat(dst, page[i].name, &page[i].st) == 0)
			return true;
	return false;
}

static const char *
mark_name(const struct copy *c, uint32_t idx, char name[TEMP_NAME_SIZE])
{
	char impossible[32]; /* as the name of an entry */

	snprintf(impossible, sizeof(impossible), "/%u/%u", idx, c->part_nr);
	return temp_name(impossible, name);
}

static void
mark_remove(const struct copy *c, const struct fs_node *top, uint32_t idx)
{
	char name[TEMP_NAME_SIZE];

	fs_unlink(top, mark_name(c, idx, name));
}

static int
mark_make(const struct copy *c, const struct fs_node *top, uint32_t idx, uint64_t version)
{
	char name[TEMP_NAME_SIZE];

	version = htole64(version);
	mark_name(c, idx, name);
	return fs_sync_all(top)
		   ?: state_file_write(top, name,
				       (struct fs_range){.buf = &version, .len = sizeof(version)},
				       false);
}

/* Subtract from *left_nr the parts that have left a mark of this version. Returns ESTALE if all
 * parts have run, but some on another version. */
static int
marks_count(const struct copy *c, const struct fs_node *top, uint64_t version, uint32_t *left_nr)
{
	uint32_t other_nr = 0;

	version = htole64(version);
	for (uint32_t i = 0; i < c->part_nr; i++) {
		struct fs_range mark = {0};
		char name[TEMP_NAME_SIZE];
		int rc = state_file_read(top, mark_name(c, i, name), sizeof(version), &mark);

		if (rc == 0 && mark.len == sizeof(version) &&
		    memcmp(mark.buf, &version, sizeof(version)) == 0)
			--*left_nr;
		else if (rc == 0 || rc == EBADMSG)
			other_nr++;
		free(mark.buf);
		if (rc != 0 && rc != ENOENT && rc != EBADMSG)
			return rc;
	}
	return other_nr > 0 && other_nr == *left_nr ? ESTALE : 0;
}

static int
dirs_complete(struct copy *c, struct copy_top *top)
{
	const int rc = fs_rewind(&top->dir.src);

	if (rc != 0)
		return rc;
	c->pass = PASS_DIRS;
	c->dir_nr = c->done_nr = 0;
	return tree_copy(c, top);
}

int
share_copy(struct copy *c, struct copy_top *top, uint32_t idx, uint64_t version,
	   uint32_t *ret_left_nr)
{
	const struct fs_node *dst = &top->dir.dst;
	bool shares[COPY_PARTS_MAX] = {0};
	int rc;

	shares[idx] = true;
	c->parts = shares;
	c->pass = PASS_FILES;
	top->dir.is_new = false;
	*ret_left_nr = c->part_nr;
	if (!copy_is_dry(c))
		mark_remove(c, dst, idx);
	rc = tree_copy(c, top);
	c->parts = NULL;
	if (rc != 0 || copy_is_dry(c) || c->failed_nr > 0)
		return rc;
	rc = mark_make(c, dst, idx, version);
	if (rc == 0)
		rc = marks_count(c, dst, version, ret_left_nr);
	if (rc != 0 || *ret_left_nr > 0)
		return rc;
	rc = dirs_complete(c, top);
	for (uint32_t i = 0; rc == 0 && c->failed_nr == 0 && i < c->part_nr; i++)
		mark_remove(c, dst, i);
	return rc;
}
