/*
 * How a thread under an interception library tells dfuse its batch job. dfuse does not see threads
 * end, so the thread repeats the request, and dfuse forgets one that has not. A dfuse that takes
 * the mount over learns the jobs in the same way.
 */
#ifndef POSIX_INTERCEPT_JOB_H
#define POSIX_INTERCEPT_JOB_H

#include "posix/intercept.h"

#define IL_XATTR_JOB IL_XATTR "job " /* + the job id */

enum { IL_JOB_RENEW_MS = 2000, IL_JOB_VALID_MS = 30000 };

#endif
