/* What libdaos exports for the writes of libdfs. Results are DER codes. */
#ifndef CLIENT_LIB_WRITES_H
#define CLIENT_LIB_WRITES_H

#include <daos_array.h>

#include "client/lib/for_dfs.h"

#pragma GCC visibility push(default)

/* dc_job_launch() for a write. Before it returns, it runs the job until that ends, or until the job
 * has called dc_job_data_next() and then sent an update. */
int dc_job_launch_write(daos_event_t *ev, dc_job_fn_t fn, void *arg);
void dc_job_data_next(void);

/* Punch a range. If it has the last cell, the array then ends where the range begins. */
int dc_array_punch_end(daos_handle_t oh, daos_range_t range);

/* Write, unless a truncation may have ended after the epoch `since`, a value of dc_epoch_seen().
 * -DER_NONEXIST: one may have, and the write has failed. It then sets *has_stored, unless that is
 * NULL, if it had stored some chunks before. */
int dc_array_write_uncut(daos_handle_t oh, daos_array_iod_t *iod, d_sg_list_t *sgl,
			 daos_epoch_t since, bool *has_stored);

/* Give the following array writes of this thread a name, or with 0 none. It should be a random
 * number. dc_array_abandon() identifies the writes by it. */
void dc_array_write_name(uint64_t name);

struct dc_dead_write {
	uint64_t name;
	daos_range_t range; /* empty for an append */
};

struct dc_cut {
	/* From this cell on, the writes count as missing. It may be UINT64_MAX. A call that fails
	 * may have removed cells already, so pass the value that it leaves to the next call. */
	uint64_t cell;
	bool has_shortened; /* result: other clients may have got a larger size */
	bool is_longer;     /* result: the array still extends beyond that cell */
};

/* Finish writes whose processes have died, as if they were one write that had failed. No part of
 * them arrives afterwards. Only what they have added to the array's end is removed. They must be in
 * the order of their offsets. */
int dc_array_abandon(daos_handle_t oh, const struct dc_dead_write *writes, uint32_t nr,
		     struct dc_cut *cut);

#pragma GCC visibility pop

#endif
