/* The system call that has caused a write request. Only a dfuse that may trace the caller sees it.
 */
#ifndef POSIX_FUSE_PAGES_WRITE_CALL_H
#define POSIX_FUSE_PAGES_WRITE_CALL_H

#include "posix/fuse/handle.h"

struct write_call {
	pid_t tid;
	off_t start;       /* in the file; -1: unknown; INT64_MAX: it need not be one write */
	off_t end;         /* only of a pwrite(), else 0 */
	uintptr_t address; /* of that buffer */
};

/* Bytes of a caller that the kernel has not sent yet. */
struct unsent {
	_Atomic uint32_t refs;
	size_t len;
	char bytes[];
};

/* Look at the call of the running request, which writes to n. A caller shows it only while it
 * sleeps, and without is_patient gets little time for that. */
[[nodiscard]] struct write_call write_call_get(const struct node *n, bool is_patient);
/* Copy the len bytes that follow a request of the call, which has size bytes of data for the offset
 * off. nullptr: the kernel may not send them all, or they are not to be had at once. */
[[nodiscard]] struct unsent *write_call_peek(struct dfuse *d, const struct write_call *call,
					     const char *data, off_t off, size_t size, size_t len);
/* nullptr is fine. */
void unsent_put(struct unsent *u);

#endif
