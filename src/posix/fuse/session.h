/* What the mount holds in its sessions, and which requests may rely on that. */
#ifndef POSIX_FUSE_SESSION_H
#define POSIX_FUSE_SESSION_H

#include "posix/fuse/handle.h"

struct admission {
	const struct handle *handle; /* that it names, if the mount has write-behind */
	uint64_t session;            /* that the request is bound to, or 0 */
	bool changes;
	bool only_lost; /* its pages are refused, and only programs that have lost locks map them */
	bool under_lock; /* it changes something under a lock, which must not end before it */
};

/* --- session.c: what the mount holds, and what it has lost --- */

/* The keys that may have this value. */
static inline struct list *
holders_of(struct dfuse *d, uint64_t value)
{
	return &d->holders[value % HOLDER_BUCKET_NR];
}

/* The handle has locks in this session now, or with 0 none. It needs the mount's lock and the
 * node's, as holder_resume_locked() does. */
void holder_set_locked(struct handle *h, uint64_t session, pid_t pid);
/* The process pid has taken a lock that belongs to the open file description. */
void holder_add_opener(struct handle *h, pid_t pid);
/* A lock of the handle has outlasted the close of a descriptor. */
void holder_inherited(struct handle *h);
void holder_resume_locked(struct handle *h, const struct saved_handle *s);
/* Forget a handle that has left the tables. */
void holder_end(struct handle *h);
/* Return the session in which a lock of the volume was last taken, or 0 if no handle has any. */
uint64_t locks_session(struct volume *vol);
/* Has the session ended? Then the handles that held something in it fail from now on. ask: as in
 * dc_session_ended(). */
bool session_lost(struct volume *vol, uint64_t session, bool ask);
/* Delayed changes of the file are lost. Returns whether any handle fails from now on. */
bool writes_lost(struct node *n, int err);
/* Delayed changes are lost, so no program may go on under its locks. */
void locks_abandon(struct volume *vol);
/* One line for the log, and in the background also for syslog, because there may be no log. */
void user_tell(const struct dfuse *d, const char *text);
/* Notice that without a request. */
void sessions_maintain(struct dfuse *d);

/* --- admit.c: which requests may change what --- */

/* Before a request is served: returns its error, or binds its job to the session. */
int session_admit(struct dfuse *d, const struct fuse_in_header *in,
		  struct admission *ret_admission);
/* Before mapped pages of n are stored: returns their error, or binds the job as a says. */
int pages_admit(struct node *n, struct admission *a);
/* After storing them has failed: may it be repeated, because they did not need their session? */
bool pages_readmit(struct node *n, struct admission *a);

#endif
