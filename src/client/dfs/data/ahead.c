/*
 * The calls by which dfuse, the interception libraries and pydaos use the read-ahead
 * (../stream/ahead.h). They are here because they pass it this folder's function for reading.
 */
#include "client/dfs/stream/ahead.h"

#include "client/dfs/data/data.h"

bool
dfs_ahead_note(struct dfs_ahead_host *host, struct dfs_ahead **ahead, struct dfs_ahead_read *rd)
{
	return ahead_note(host, host->fetch != NULL ? host->fetch : read_unbuffered, ahead, rd);
}

bool
dfs_ahead_stream(struct dfs_ahead **ahead, dfs_obj_t *obj, int64_t file_bytes, void *buf,
		 int64_t len, int64_t off)
{
	static struct dfs_ahead_host host = {
	    .window_bytes = 2 << 20, .depth_bytes = 2 << 20, .max_bytes = 32 << 20, .scale_max = 4};
	struct dfs_ahead_read rd = {.obj = obj,
				    .off = off,
				    .len = len,
				    .round_trip_ns = dc_round_trip_ns(),
				    .file_bytes = file_bytes};

	return dfs_ahead_note(&host, ahead, &rd) && dfs_ahead_copy(&rd, buf) && rd.bytes == len;
}
