/* Questions about the running call, which the buffers and the log ask before they delay it. */
#include "client/dfs/delayed/state.h"
#include "client/dfs/entry/inode_table.h"
#include "proto/session.h"

void
behind_count(struct behind *b, int delta)
{
	b->unstored_nr += delta;
	b->ops->count(b->host, delta);
}

uint64_t
job_session(void)
{
	uint64_t bound = dc_job_self() != NULL ? dc_session_bind(0) : 0;

	if (bound != 0)
		dc_session_bind(bound);
	return bound;
}

bool
job_stores(const struct behind *b)
{
	return (job_session() & SESSION_KINDS) != 0;
}

bool
session_is_fenced(const struct behind *b, uint64_t session)
{
	return token_is_session(session) && !dc_session_is_sure(b->dfs->coh, session) &&
	       dc_session_ended(b->dfs->coh, session, true);
}

int
call_refusal(const struct behind *b)
{
	return b->has_lost && !job_stores(b) ? b->ops->refusal(b->host) : 0;
}

/* A call under a file lock may be delayed only while the lock's session is certainly alive.
 * Otherwise another node may have the lock, so the engines have to decide. */
bool
call_may_delay(const struct behind *b)
{
	uint64_t bound = job_session();

	return dc_job_self() != NULL && call_refusal(b) == 0 &&
	       (bound == 0 || dc_session_is_sure(b->dfs->coh, bound));
}

bool
behind_is_ahead(const dfs_t *dfs)
{
	return dfs->behind != NULL && dfs->behind->ordered &&
	       (dfs->behind->unstored_nr > 0 || call_refusal(dfs->behind) != 0);
}

int
behind_pass(dfs_t *dfs)
{
	struct behind *b = dfs->behind;

	return b != NULL && (b->seen_nr > 0 || b->owner != NULL) && !job_stores(b)
		   ? b->buffers->pass(b)
		   : 0;
}
