/* Holding a file's append lock until a system call has ended. README.md has the reasons. */
#ifndef POSIX_FUSE_SPLIT_CALL_H
#define POSIX_FUSE_SPLIT_CALL_H

#include "posix/fuse/handle.h"

/* One request of an append. */
struct append_part {
	off_t off; /* as the kernel believes */
	size_t size;
	bool is_cached;
	bool is_followed;            /* its call may send another one */
	bool is_whole;               /* it is known to be all of its call */
	bool is_plain;               /* its call is known to have no flags */
	struct dc_append_hold *hold; /* result: NULL if the request is a whole call */
};

/* Call first for a request with O_APPEND. Returns false if the caller has passed RWF_NOAPPEND. */
bool append_part_judge(struct handle *h, struct append_part *part);
/* EOPNOTSUPP: only the offset suggests that flag. */
int append_part_begin(struct handle *h, struct append_part *part);
/* Call after that has succeeded. The data has gone to the offset `at`. Returns the result. */
int append_part_end(struct handle *h, const struct append_part *part, off_t at, int rc);
/* Record the result of any write through the handle, which the kernel believes to end there. */
void write_note_end(struct handle *h, uint64_t end, int rc);

/* Enclose a truncation, through the handle h or with NULL by name. The second returns the size for
 * the kernel, and keeps other nodes from lowering it until the kernel has applied the answer. */
bool truncation_begin(struct node *n, const struct handle *h, uint64_t size);
uint64_t truncation_end(struct node *n, uint64_t size, int rc);
bool truncation_holds_lock_locked(const struct opened *o);

bool reaches_mount(const struct dfuse *d);
/* Does this request end where the kernel splits a write() of one resident buffer? */
bool is_likely_split(off_t off, size_t size, bool is_cached);

/* The running request has the lock of the inode, and is no part of an earlier append. With
 * may_be_part it may continue another write. */
void split_call_end(struct node *n, bool may_be_part);
/* Take over the call that was under way through this handle in the predecessor. */
void split_call_resume_locked(struct handle *h);
/* Wait briefly until no thread of dfuse uses the file for that, which would fail an unmount. */
void split_call_await(const struct handle *h);

#endif
