/*
 * Keeping the truncation of another client from falling between the parts of a write that is no
 * append. Adjacent writes of one thread form a chain, because they may be one call. README.md has
 * the rule, and says how the parts of a call come to store whole chunks.
 */
#ifndef POSIX_FUSE_PAGES_WRITE_CHAIN_H
#define POSIX_FUSE_PAGES_WRITE_CHAIN_H

#include "posix/fuse/pages/write_call.h"

struct chained_write {
	const char *data;
	off_t off;
	size_t size;
	bool is_cached;
	bool fails_in_doubt; /* it may well be a later part */
	bool is_repeated; /* a truncation may have removed the early bytes, so it sends them too */
	bool has_stored;  /* an attempt that was refused has stored some chunks */
	struct write_chain *chain; /* NULL: the request is a whole call */
	size_t early_bytes;        /* at its beginning, which an earlier part has stored */
	struct unsent *unsent;     /* what it is to store for the next part, or NULL */
	struct write_call call;    /* if it has either */
};

/* Call when the request arrives, and write_chain_leave() before its answer. */
int write_chain_join(struct handle *h, struct chained_write *w);
/* EINTR: a truncation has removed an earlier part, or what may be one. A full pool may reduce
 * w->size, and the answer then has to be short. */
int write_chain_store(struct handle *h, struct chained_write *w);
void write_chain_leave(struct handle *h, const struct chained_write *w, int rc);

/* The running request has the lock of the inode, so no write is under way. */
void write_chains_end_locked(struct node *n);
/* Call before the answer to a close() of the handle, and with is_last before its end. */
void write_chains_close(struct handle *h, bool is_last);
/* Continue the chain that a predecessor has saved. */
void write_chain_resume_locked(struct handle *h, const struct saved_call *s);

#endif
