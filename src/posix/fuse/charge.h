/* On a mount for all users, the servers charge each request to the user who has caused it. */
#ifndef POSIX_FUSE_CHARGE_H
#define POSIX_FUSE_CHARGE_H

#include <sys/types.h>

/* Asynchronous requests at a time. Further ones wait in the kernel in order of arrival, so there a
 * slow user would hold up the readahead of all others. */
enum { SITE_BACKGROUND_NR = 4096 };

/* This job works for that user. */
void charge_to(uid_t uid);
/* job_start() for work on behalf of the same user. */
int job_start_charged(void (*fn)(void *arg), void *arg);

#endif
