/*
 * Appending and writing in several parts, for dfuse. The kernel splits a program's large write into
 * several requests.
 */
#ifndef CLIENT_DFS_DATA_HELD_H
#define CLIENT_DFS_DATA_HELD_H

#include <daos_fs.h>

#include "client/lib/append_hold.h"

/* dc_array_append_held() for a file, which need not be open. A small file moves to its array,
 * because the appenders of an entry take no lock. Returns an errno value. */
__attribute__((visibility("default"))) int
dfs_append_held(dfs_obj_t *obj, d_sg_list_t *sgl, struct dc_append_hold *hold, daos_off_t *ret_off);

/* What the earlier parts of a write have stored. */
struct dfs_parts {
	daos_epoch_t since; /* no truncation that ended until this epoch has removed any of it */
	daos_off_t end;    /* the offset after their last byte that is not zero; 0: there is none */
	bool is_small;     /* the file was small when that byte was stored, or last found */
	bool is_cut;       /* dfs_parts_check() has found that the file ends before that byte */
	bool is_writeback; /* no part: `end` is only a size that the file had */
	bool overtakes;    /* of a writeback; see struct dfs_size_mark */
};

/* dfs_write() of a further part. EAGAIN: it has failed, because a truncation may have removed the
 * byte before earlier->end. It then sets *has_stored, unless that is NULL, if it had stored some
 * chunks before. */
__attribute__((visibility("default"))) int dfs_write_part(dfs_obj_t *obj, d_sg_list_t *sgl,
							  daos_off_t off,
							  const struct dfs_parts *earlier,
							  bool *has_stored);
/* After that failure, check that byte and prepare for another attempt. ENODATA: the byte has gone,
 * and *earlier has been emptied. */
__attribute__((visibility("default"))) int dfs_parts_check(dfs_obj_t *obj,
							   struct dfs_parts *earlier);

#endif
