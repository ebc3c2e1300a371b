/* The mover's end of the link to a child process, which works in another system. */
#ifndef MOVER_REMOTE_H
#define MOVER_REMOTE_H

#include <uuid/uuid.h>

#include "base/list.h"
#include "mover/fs.h"
#include "mover/remote/wire.h"

struct dfs_snapshot;
struct mover;
struct remote;

/* --- spawn.c --- */

/* Return the part daos://... of [USER@]HOST:daos://..., or NULL if the text has another form. */
const char *remote_url(const char *text);
/* Start the child for such an address, and greet it. It reports its errors. */
int remote_open(const struct mover *mover, const char *address, struct remote **ret);

/* --- link.c --- */

/* The child's standard input, output and error. */
struct remote_pipes {
	int in, out, err;
	pid_t pid; /* 0: there is no process to wait for */
};
/* Take over the pipes, and greet the child. The link breaks when the child is silent for timeout_s.
 * Close *ret in every case. Returns an errno value. */
int remote_attach(const char *host, struct remote_pipes pipes, uint32_t timeout_s,
		  struct remote **ret);
/* How to start a further session, which is another login to the same host. The process that spawn()
 * starts must lead a process group. */
struct remote_login {
	int (*spawn)(const struct mover *mover, char *host, bool is_further,
		     struct remote_pipes *ret);
	const struct mover *mover;
	uint32_t session_max; /* with the first; at most WIRE_SESSIONS_MAX */
};
/* Measure the link's latency, and start as many further sessions in the background as that calls
 * for. */
void remote_sessions_add(struct remote *r, struct remote_login login);
/* End the child, which releases its handles. No call may be under way. r may be NULL. */
void remote_close(struct remote *r);
/* Return why the link is broken, or NULL. All calls then fail with ETIMEDOUT. r may be NULL. */
const char *remote_trouble(const struct remote *r);
const struct wire_hello *remote_hello(const struct remote *r);

/* One request. Any thread or coroutine may make it, and the thread's other coroutines run while it
 * waits. */
struct remote_call {
	struct codec_wr args;
	const void *data; /* follows the arguments */
	size_t data_len;
	size_t expected_bytes; /* of data in the reply; it only helps to choose a session */
	struct codec_rd reply;

	/* The rest belongs to link.c. */
	struct remote *remote;
	struct list link;
	uint8_t header[WIRE_HEADER_BYTES];
	uint32_t id;
	int wake_fd; /* -1: nobody waits, and the call is on the heap */
	_Atomic bool done;
	int status;
	void *body;
};
/* Return a request with these first arguments. */
#define remote_call_of(r, ...)                                                                     \
	({                                                                                         \
		struct remote_call new_ = {.remote = (r), .wake_fd = -1};                          \
		codec_wr_init(&new_.args, WIRE_BODY_MAX);                                          \
		wire_write(&new_.args, __VA_ARGS__);                                               \
		new_;                                                                              \
	})
/* Send it, and return the status of the reply: 0, an errno value or -DER_*. */
int remote_call(struct remote_call *c, uint32_t op);
/* Free the reply, and return rc. If that is 0 but the reply is malformed, the link breaks. */
int remote_call_end(struct remote_call *c, int rc);
/* Build a request, send it and decode its reply. The arguments, and the pointers to the results,
 * are lists in parentheses. */
#define remote_ask(r, op, arguments, results)                                                      \
	({                                                                                         \
		struct remote_call c_ = remote_call_of(r, WIRE_LIST_OF arguments);                 \
		const int rc_ = remote_call(&c_, op);                                              \
		if (rc_ == 0)                                                                      \
			wire_read(&c_.reply, WIRE_LIST_OF results);                                \
		remote_call_end(&c_, rc_);                                                         \
	})
#define remote_ask_der(r, ...) remote_der(r, remote_ask(r, __VA_ARGS__))
/* Release a handle of any kind, and do not wait. */
void remote_release_later(struct remote *r, uint64_t handle);

/* --- container.c. These return 0 or -DER_*, and -DER_UNREACH if the link is broken. --- */

/* Convert the result of remote_call_end() to such a code. */
int remote_der(const struct remote *r, int rc);
int remote_call_end_der(struct remote_call *c, int rc); /* does both */
int remote_pool_open(struct remote *r, const char *name, unsigned flags, uint64_t *ret_pool);
int remote_cont_open(struct remote *r, uint64_t pool, const char *name, unsigned flags,
		     uint64_t *ret_cont, uuid_t ret_uuid);
/* The child keeps a handle until all that was opened through it is released too. */
int remote_release(struct remote *r, uint64_t handle);
/* The list begins with the oldest. Free it in every case. */
int remote_snapshots(struct remote *r, uint64_t cont, struct dfs_snapshot **ret, uint32_t *ret_nr);
int remote_snapshot_create(struct remote *r, uint64_t cont, const char *name,
			   daos_epoch_t *ret_epoch);
int remote_snapshot_destroy(struct remote *r, uint64_t cont, daos_epoch_t epoch);

/* --- fs_remote.c. These return 0 or an errno value. --- */

/* Create a POSIX container with the classes, chunk size and numeric properties of attr. */
int remote_cont_create(struct remote *r, uint64_t pool, const char *label, const dfs_attr_t *attr,
		       uuid_t ret_uuid);
/* Mount a container, or with an epoch its snapshot. With `checks`, the child checks permissions if
 * it can. */
int remote_mount(struct remote *r, uint64_t cont, const uuid_t uuid, int access, daos_epoch_t epoch,
		 bool checks, struct fs *ret);
/* Unmount it. This accepts any other kind of file system, and one that is not mounted. */
void remote_unmount(struct fs *fs);
/* Get the flags of chattr. ENOSYS: that system has none. */
int remote_protection(const struct fs_node *node, uint32_t *ret_flags);

#endif
