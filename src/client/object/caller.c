/* See caller.h. */
#include "client/object/caller.h"

#include <string.h>

#include "client/core/client.h"
#include "client/lib/for_dfs.h"
#include "proto/security/capability.h"

void
dc_caller_init(struct obj_caller *caller, const char *principal)
{
	*caller = (struct obj_caller){.user = cap_who(principal, NULL) >> CAP_USER_SHIFT};
	memcpy(caller->name, principal, strnlen(principal, CALLER_NAME_LEN));
}

const struct obj_caller *
dc_caller_bind(const struct obj_caller *caller)
{
	struct op *outermost = co_self() != NULL ? co_local() : NULL;
	const struct obj_caller *was;

	if (outermost == NULL)
		return NULL;
	was = outermost->caller;
	outermost->caller = caller;
	return was;
}

const struct dc_urgency *
dc_urgency_bind(const struct dc_urgency *urgency)
{
	struct op *outermost = co_local();
	const struct dc_urgency *was = outermost->urgency;

	outermost->urgency = urgency;
	return was;
}

struct deputy_job {
	struct dc_deputy *deputy;
	int (*fn)(void *arg);
	void *arg;
};

static int
deputy_job_run(void *arg)
{
	const struct deputy_job *job = arg;
	struct op *outermost = co_local();
	int rc;

	outermost->deputy = job->deputy;
	rc = job->fn(job->arg);
	outermost->deputy = NULL;
	return rc;
}

int
dc_deputy_run(struct dc_deputy *deputy, int (*fn)(void *arg), void *arg)
{
	return dc_job_launch(NULL, deputy_job_run, &(struct deputy_job){deputy, fn, arg});
}

struct dc_deputy *
dc_deputy(void)
{
	const struct op *outermost = co_self() != NULL ? co_local() : NULL;

	return outermost != NULL ? outermost->deputy : NULL;
}

uint32_t
dc_absence_nr(void)
{
	return client_absence_nr;
}
