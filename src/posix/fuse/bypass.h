/*
 * dfuse's side of the interception libraries (posix/intercept.h, posix/preload/README.md).
 *
 * The libraries reach the servers without the kernel. dfuse lends them its handles, tells them
 * when the kernel must take part, and removes from the kernel's caches what they make stale.
 */
#ifndef POSIX_FUSE_BYPASS_H
#define POSIX_FUSE_BYPASS_H

#include "posix/intercept.h"

struct dfuse;
struct node;
struct notice;

/* Of a mount. */
struct bypass {
	struct il_shared *shared; /* NULL: the libraries are refused */
	enum il_refusal refusal;
	int shm_id;
	pthread_mutex_t lock; /* guards all below */
	uint32_t file_nr;     /* records of shared->files that were ever used */
	uint32_t *free_files; /* those among them that are free */
	uint32_t free_nr;
	struct notice *notices, **last_notice; /* waiting to be sent to the kernel */
	bool notifying;                        /* some thread is sending them */
};

/* Of a node; guarded by the node's lock. */
struct bypass_node {
	struct il_file *file; /* from the first adoption until the last release */
	uint32_t library_nr;  /* handles whose I/O a library does */
	uint32_t kernel_nr, kernel_writer_nr;
	uint32_t page_io_nr; /* reads and writes that the kernel has sent */
	bool paged;          /* the kernel may hold pages */
	bool written;        /* libraries write directly, so the kernel may keep no attributes */
	bool tentative;      /* made by bypass_create() */
	/* Files: when direct writing last ended. Directories: the last bypass_create(). 0: never.
	 */
	uint64_t changed_ns;
};

/* An open file, as the kernel's fh. */
struct handle {
	struct node *node;
	bool writes;
	enum { HANDLE_KERNEL, HANDLE_LIBRARY, HANDLE_DISOWNED } user;
};

static inline struct handle *
handle_of(const struct fuse_file_info *fi)
{
	return (struct handle *)(uintptr_t)fi->fh; /* NOLINT(performance-no-int-to-ptr) */
}

/* --- bypass.c: the shared memory and the requests that name no open file --- */

/* Call both in the thread that lives as long as the mount. */
void bypass_init(struct dfuse *d);
void bypass_fini(struct dfuse *d);
bool bypass_allowed(fuse_req_t req);
/* Answer a getxattr request whose name begins with IL_XATTR. */
void bypass_getxattr(fuse_req_t req, struct node *n, const char *name, size_t size);
/* The mailbox of the requesting thread if a library is opening a file in it, or NULL. */
struct il_mailbox *bypass_opener(fuse_req_t req);
/* A lookup has found n; has one done so in the open() that the requesting thread is in? */
void bypass_found(fuse_req_t req, const struct node *n);
bool bypass_looked_up(fuse_req_t req, const struct node *n);
int bypass_describe(struct dfuse *d, struct node *n, struct il_object *ret_object);
/* The kernel may keep for this long that name leads to n, or with n NULL to nothing. */
void bypass_name_cached(struct dfuse *d, const struct node *dir, const char *name,
			const struct node *n, double seconds);
/* Count a directory node or an open handle: delta is 1 or -1. */
void bypass_busy(struct dfuse *d, daos_obj_id_t oid, int delta);
void bypass_dirs_changed(struct dfuse *d);

/* --- bypass_notify.c: requests that wait for locks of the kernel --- */

struct notice {
	struct notice *next;
	void (*send)(struct dfuse *d, struct notice *notice);   /* answers req */
	void (*finish)(struct dfuse *d, struct notice *notice); /* slow work after that, or NULL */
	fuse_req_t req;
};
/* Takes a notice from malloc() and frees it. */
void bypass_notify(struct dfuse *d, struct notice *notice);

/* --- usage.c: client/duns/usage.h --- */

void usage_getxattr(fuse_req_t req, struct node *n, const char *name, size_t size);

/* --- bypass_names.c: names that libraries change --- */

/* Answer a lookup or a create if the requesting thread's library is creating that name. */
bool bypass_lookup(fuse_req_t req, struct node *dir, const char *name);
bool bypass_create(fuse_req_t req, struct node *dir, const char *name, struct fuse_file_info *fi);
/* Might a library's request to create this name be on its way to the servers? */
bool bypass_name_pending(struct dfuse *d, struct node *dir, const char *name);
void bypass_changed(fuse_req_t req, const struct il_mailbox *mailbox);

/* --- bypass_files.c: open files --- */

/* opener: from bypass_opener(). Returns NULL without memory. */
struct handle *bypass_open(struct dfuse *d, struct node *n, int flags, struct il_mailbox *opener);
void bypass_release(struct dfuse *d, struct handle *h);
/* Call before a read or write of the kernel goes to the servers. */
void bypass_page_io(struct node *n);
/* Call after the data or the mode of a node has changed. */
void bypass_node_changed(struct node *n);
/* How long the kernel may keep attributes that the servers were asked for at asked_ns. */
double bypass_attr_timeout(struct dfuse *d, struct node *n, uint64_t asked_ns);
void op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg,
	      struct fuse_file_info *fi, unsigned flags, const void *in_buf, size_t in_bytes,
	      size_t out_bytes);

#endif
