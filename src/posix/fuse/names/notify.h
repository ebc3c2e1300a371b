/* Notifications that wait for locks of the kernel (notify.c). */
#ifndef POSIX_FUSE_NOTIFY_H
#define POSIX_FUSE_NOTIFY_H

#include <pthread.h>
#include <stdbool.h>
#include <sys/types.h>

struct dfuse;
struct node;

struct notice {
	struct notice *next;
	void (*send)(struct dfuse *d, struct notice *notice);
	fuse_req_t req;           /* that send() answers, or NULL */
	struct notice_wait *wait; /* under the notifier's lock; NULL: no job waits for it */
	_Atomic pid_t *sender; /* of that job: it gets the id of the sending thread; may be NULL */
};

enum notifier_kind {
	NOTIFIER_PREPARES, /* shares dfuse's descriptors, and so leaves the sending to the relay */
	NOTIFIER_SENDS,    /* has only a clone of the device, through which no answer can go */
	NOTIFIER_CALLS,    /* has no device */
};

/* Threads that send notices. With one thread it keeps the order. */
struct notifier {
	struct dfuse *d;
	enum notifier_kind kind;
	uint32_t thread_nr, unsent_nr;
	pthread_mutex_t lock;
	pthread_cond_t cond;
	struct notice *first, **last;
	_Atomic bool ending;
};

int notifier_start(struct dfuse *d);
/* Send no further notification. Call before the unmount, which has to close the device's clones
 * too. */
void notifier_dismiss(struct dfuse *d);
/* Stop the threads that send notifications. Call after the unmount, which ends a notification that
 * waits. */
void notifier_stop(struct dfuse *d);
/* For a signal handler: begin no further notification. Returns whether one is under way. */
bool notifiers_halt(void);
/* Under its lock: is another thread to start for the unsent notices? */
bool notifier_lacks_thread(const struct notifier *t);
/* In a thread of the notifier: send a notice, tell the job that waits for it, and free it. */
void notice_send(struct notifier *t, struct notice *notice);
/* Takes a notice from malloc() and frees it. */
void notify(struct dfuse *d, struct notice *notice);
/* In a job: queue a notification, and wait until it is sent. False: the time is over, and it is
 * sent later. */
bool notify_until(struct dfuse *d, struct notice *notice, uint64_t until_ns);
/*
 * In a job: run a function that may wait for this mount, and wait for it until a given time. It
 * changes a copy of the data, which is copied back, and has none of dfuse's descriptors. EIO: it
 * has yet to end. ENOMEM: it will not run.
 */
int call_in_thread(struct notifier *t, void (*fn)(const struct dfuse *d, void *data), void *data,
		   size_t bytes, uint64_t until_ns);
/* With notify_relay(): drop a name, or all pages and the attributes of a node. */
int name_invalidate(struct dfuse *d, fuse_ino_t dir, const char *name);
int pages_invalidate(struct dfuse *d, fuse_ino_t id);
/* Under notify_relay(): make the kernel look the name up again before it uses it. */
void name_expire(struct dfuse *d, fuse_ino_t dir, const char *name);
/* Drop the kernel's pages and attributes of n, and then answer req, if any, with success. */
void notify_pages(struct node *n, fuse_req_t req);
/*
 * In a job: invalidate a range of an open file, and wait until the kernel has written the dirty
 * pages in it. A len of 0 means all. The caller's request may hold the kernel's lock of the file.
 */
int notify_range(struct node *n, off_t off, off_t len);
/* The same, but once the thread that sends it is blocked, wait only until stops(arg). EAGAIN: the
 * thread goes on. */
int notify_range_unless(struct node *n, off_t off, off_t len, bool (*stops)(void *arg), void *arg);
/* In a job: raise the size that the kernel has of an open file. No page changes. The kernel then
 * locks the last page, for which a load must not wait. */
int notify_size(struct node *n, uint64_t size, bool in_load, _Atomic pid_t *ret_sender);
/* Make the kernel forget a name. Notifications are sent in order. */
void notify_entry(struct node *dir, const char *name);
/* Make the kernel forget the name of the directory n. */
void notify_name(struct node *n);
/* In a job: drop the name that a moved directory had in dir, and wait briefly for that. */
void notify_former_name(struct node *dir, const char *name);
/* In a job: wait briefly until all such names are dropped. */
void former_names_await(struct dfuse *d);

#endif
