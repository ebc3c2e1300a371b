/* On a mount for all users, the servers charge each request to the user who has caused it. */
#ifndef POSIX_FUSE_CHARGE_H
#define POSIX_FUSE_CHARGE_H

#include <sys/types.h>

/* This job works for that user. */
void charge_to(uid_t uid);
/* job_start() for work on behalf of the same user. */
int job_start_charged(void (*fn)(void *arg), void *arg);

#endif
