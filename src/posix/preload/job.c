/* Makes the servers charge this process's batch job, although it uses the handles of a mount. */
#include <string.h>

#include "client/core/job_id.h"
#include "posix/intercept_job.h"
#include "posix/preload/preload.h"

enum { TOLD_MAX = 8, PREFIX_LEN = sizeof(IL_XATTR_JOB) - 1 };

static char request[PREFIX_LEN + CALLER_JOB_LEN + 1] = IL_XATTR_JOB;

/* The mounts that this thread has told lately. */
static THREAD_LOCAL struct {
	uint32_t until_ms, nr;
	const struct mount *mounts[TOLD_MAX];
} told;

static void
forked(void)
{
	told.nr = 0;
}

void
job_init(void)
{
	const char *job = job_id();

	memcpy(request + PREFIX_LEN, job, strnlen(job, CALLER_JOB_LEN));
	pthread_atfork(NULL, NULL, forked);
}

const char *
job_name(void)
{
	return request + PREFIX_LEN;
}

static void
tell(void *spot)
{
	int saved_errno = errno;

	(void)mount_ask(*(struct spot *)spot, request, NULL, 0);
	errno = saved_errno;
}

void
job_announce(dev_t dev, struct spot spot)
{
	const struct mount *m = job_name()[0] != '\0' ? mount_known(dev) : NULL;
	uint32_t nr;

	if (m == NULL)
		return;
	if (!il_before(told.until_ms, IL_JOB_RENEW_MS)) {
		told.nr = 0;
		told.until_ms = il_now_ms() + IL_JOB_RENEW_MS;
	}
	nr = told.nr; /* a signal handler may change it */
	for (uint32_t i = 0; i < nr; i++)
		if (told.mounts[i] == m)
			return;
	if (guard_current != NULL)
		tell(&spot);
	else if (!guard_run(tell, &spot))
		return;
	nr %= TOLD_MAX;
	told.mounts[nr] = m;
	told.nr = nr + 1;
}
