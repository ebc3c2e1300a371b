/* What libdaos exports for the writes of libdfs. Results are DER codes. */
#ifndef CLIENT_LIB_WRITES_H
#define CLIENT_LIB_WRITES_H

#include <daos_array.h>

#include "client/lib/for_dfs.h"

#pragma GCC visibility push(default)

/* dc_job_launch() for a write. It runs the job until that ends, or has sent an update after
 * dc_job_data_next(). */
int dc_job_launch_write(daos_event_t *ev, dc_job_fn_t fn, void *arg);
void dc_job_data_next(void);

/* Give the following array writes of this thread a random name, or with 0 none. */
void dc_array_write_name(uint64_t name);

struct dc_dead_write {
	uint64_t name;
	daos_range_t range; /* empty for an append */
	/* From this cell on, the write counts as missing. It may be UINT64_MAX. A call that
	 * fails may have removed cells already, so the next one needs the value that it leaves. */
	uint64_t cut;
	bool was_longer; /* result: the array went on behind cut when all targets had answered */
	bool is_longer;  /* result: it still does */
};

/* Finish a write whose process has died, as if it had failed. No part of it arrives afterwards.
 * Only what it has added to the array is removed. */
int dc_array_abandon(daos_handle_t oh, struct dc_dead_write *write);

#pragma GCC visibility pop

#endif
