/* Passing a mount to another dfuse (README.md). Results are errno values. */
#ifndef POSIX_FUSE_TAKEOVER_TAKEOVER_H
#define POSIX_FUSE_TAKEOVER_TAKEOVER_H

#include <sys/ioctl.h>

#include "posix/fuse/takeover/state.h"

/* --- save.c --- */

/* Allocate a record with a copy of data. The caller fills in the rest, and sets its kind. May be
 * NULL. */
struct saved_volume *volume_record(struct volume *vol, const void *data, size_t bytes);
/* Save a node in the state. Call when a node is new, or has another name. */
void node_save_locked(struct node *n);
/* Count the kernel's references. */
void node_lookups_add(struct node *n, int64_t nr);
/* Create the kernel's fh for an open file or directory; 0 if the state is full. */
uint64_t fh_create(void *object, const struct node *n);
/* Return the record of a file handle, or NULL if it is not open. */
struct saved_handle *fh_record(uint64_t fh);
/* Return that part of the record, or NULL. It is under the lock of the node. */
struct saved_call *call_record(uint64_t fh);
void call_save_locked(const struct handle *h, struct saved_call call);
void handle_save_locked(const struct handle *h);
/* Count what the mount has delayed. */
void unstored_count(int delta);
/* Record whether the node has changes that are not stored yet. Call after a change of n, before it
 * is acknowledged. */
void node_mark_unstored_locked(struct node *n);
/* Record that the changes of n up to that time are stored. EIO, once: a predecessor has lost
 * some. */
int node_synced(struct node *n, uint64_t began_ns);

/* --- locks.c --- */

/* Return a record of the lock, or NULL. It is `former` if that says the same and has no `local`.
 * The result has one. */
struct saved_lock *lock_record(struct saved_lock *former, const struct saved_lock *lock);
/* Once the nodes are resumed: leave records only of the locks that go on, and mark the handles of
 * the others. */
void sessions_resume(struct dfuse *d);

/* --- reserve.c --- */

enum { RESERVE_S = 20 }; /* for a successor to copy the locks */

/* Return the socket that keeps the reserves, or -1. */
int reserves_socket(void);
/* Use a predecessor's socket, if fd is a socket. */
void reserves_attach(int fd);
/* Call before the keeper is forked. */
void reserves_begin(const struct dfuse *d);
/* Have the session outlive this process, if the agent answers. Call before it gets a lock. */
void session_reserve(const struct volume *vol, uint64_t session);
/* Note the end of a hold, which may be that of a session. */
void reserve_drop(const void *hold);
/* End the reserves of the predecessors. */
void reserves_resumed(void);

/* --- resume.c --- */

/* In a job, before any request: continue the predecessor's mount. */
int mount_resume(struct dfuse *d);
/* Before a successor serves a request: read the inodes that it names. */
int resumed_admit(struct dfuse *d, const struct fuse_in_header *in);

/* --- journal.c --- */

/* read() for the thread with this index. */
ssize_t journal_read(uint32_t thread_idx, void *buf, size_t bytes);
/* Record a request in the journal. NULL: the request needs no answer, or the state is full. */
struct saved_request *journal_begin(const struct fuse_in_header *in);
/* Call before an answer is sent. code is 0 or a negative errno value. */
void journal_answer(uint64_t unique, int code);
void journal_end(uint64_t unique);
/* Return the requests that this process has begun and not answered. */
uint32_t journal_nr(void);
/* Write an answer or a notification without libfuse. */
bool device_send(uint64_t unique, int code, const void *body, size_t bytes);
/* Have the predecessor's requests served again, or fail them. */
void journal_resume(void);

/* --- repeat.c: these are for the running request --- */

enum { REPEAT_DONE = -1 };

/* Check whether a predecessor has served the request. Returns 0 to serve it, its error, or
 * REPEAT_DONE if it only lacks its empty answer. */
int repeat_admit(struct dfuse *d, const struct fuse_in_header *in);
/* Return the error for a request that has failed with err. It is EIO if a predecessor may have
 * carried the request out, so that err would only say that nothing is left to do. */
int repeat_error(const struct fuse_in_header *in, int err);
/* Let a successor fence the changes of a request whose opcode does not show that it makes any. */
int repeat_admit_change(struct dfuse *d);
/* These make their change unless a predecessor has. */
int create_once(struct node *dir, const char *name, struct dfs_new *what, dfs_obj_t **ret_obj);
int link_once(struct node *n, struct node *dir, const char *name);
int append_once(struct handle *h, d_sg_list_t *sgl, struct dc_append_hold *hold,
		daos_off_t *ret_off);

/* --- crash.c --- */

/* Keep a core dump from hanging. Call before the keeper and the threads start. */
void crashes_watch(const struct dfuse_conf *conf);

/* --- keeper.c --- */

/* Create the state, or attach it and set conf->role. Call it first in main(). Returns 0, or 1 after
 * printing the error. */
int takeover_init(int argc, char **argv, struct dfuse_conf *conf);
/* Fork a keeper, which acts once it is appointed. Only the main thread may. 0: that has failed.
 * With `planned`, dfuse is about to exit: the keeper counts no failure, and runs that program. */
pid_t keeper_fork(const struct dfuse_conf *conf, const char *planned);
/* Show this name and the mount point as the process's command line. */
void title_set(const char *name);
/* End the former keeper. pid may be 0. */
void keeper_appoint(pid_t pid);
/* Act as the keeper of a dfuse that has ended. Returns only if no successor starts. */
void keeper_become(const struct dfuse_conf *conf);
/* In a child: keep only the standard descriptors. */
void descriptors_close(void);
/* Run the program with this process's arguments. Returns only if it fails. */
void command_exec(const char *program);
/* Returns only if it fails, with the reason in the state. */
void successor_exec(const char *program, enum dfuse_role role);
/* End this successor or trial, and leave the mount as it is. */
void successor_fail(const struct dfuse *d, const char *reason) __attribute__((noreturn));
/* The same, but tell a supervisor that no later one can succeed. */
void successor_give_up(const struct dfuse *d, const char *reason) __attribute__((noreturn));

/* --- supervisor.c: without a supervisor, these do nothing --- */

enum supervisor_news { NEWS_SERVING = 'S', NEWS_LEAVING = 'L' };
enum { EXIT_ENDED = 3 }; /* no successor can serve this mount */

bool is_supervised(void);
/* Wait until no other dfuse uses the state. Call before the records or the library are used. */
void supervision_begin(void);
/* Return a new descriptor of a hold (client/core/hold_watch.h), or -1. */
int hold_dup(const void *hold);
/* In a child: keep all holds without their descriptors, until exec. */
void holds_map(void);
/* Note that later holds must end with this process, as the keeper lacks them too. */
void supervision_sessions_begin(void);
/* Get the supervisor's order, and become the successor if it sends a mount. Returns 0 to make a
 * new mount, or 1. */
int supervisor_ask(const struct dfuse_conf *conf);
/* Send the device, the state and the holds. False: the supervisor lacks some. */
bool supervisor_tell(enum supervisor_news news);
/* Have the supervisor start the next successor. It may then end this container at once. False:
 * there is no supervisor. */
bool supervisor_takes_over(void);

/* What standby.c and reserve.c share with it: supervision_begin() for any dfuse; the message of
 * supervisor_tell(); any other; and receiving the former. The last returns the number of
 * descriptors, or -1. */
enum { DEVICE_IDX, STATE_IDX, HOLDS_IDX, PASSED_FD_MAX = 253 /* of one message */ };
void state_claim(void);
bool descriptors_send(int socket, enum supervisor_news news);
bool message_send(int socket, const void *body, size_t bytes, const int *fds, size_t nr);
int descriptors_receive(int socket, int fds[PASSED_FD_MAX], int most_nr);
/* Make the received mount this process's own. It replaces the descriptor that has the number by
 * which the state names the device. Returns 0, or 1 after printing the error. */
int mount_attach(const struct dfuse_conf *conf, const int fds[HOLDS_IDX]);
bool main_thread_runs(pid_t pid);
/* Has the process got a SIGTERM that it blocks? */
bool is_warned(pid_t pid);
/* Return the dfuse that has claimed the state and runs, or 0. */
pid_t state_claimant(void);

/* --- standby.c --- */

/* Return the name of the standby that the environment asks for, or NULL. */
const char *standby_name(void);
/* Start that standby for the mount. Returns the exit status. */
int standby_start(const struct dfuse_conf *conf, const int *inherited);
/* In a dfuse that has been relieved: start a standby, which keeps its job's share of the mount. */
void standby_leave_behind(void);
/* Connect to a standby of this user. Returns the socket, or -1. */
int standby_connect(const char *name);

/* --- replace.c --- */

/* It sends the path of the new program, and gets back the reason of a failure or "". Instead of a
 * path it may send one of these, and then the name of a standby. */
enum { STANDBY_JOINS = '+', STANDBY_INHERITS = '>', STANDBY_RELIEVES = '!' };
#define REPLACE_IOC _IOWR(0xA3, 0x80, char[PATH_MAX])
/* It returns when the writes of other nodes again beat the earlier stores into mappings. */
#define RESUMED_IOC _IO(0xA3, 0x81)

/* Run the command. Returns its exit status. order is for the standby, if there is one. */
int replace_ask(const char *mountpoint, char order);
void replace_serve(fuse_req_t req, const char *program);
/* Call fn for all open files, several at a time. No request may run. */
void handles_each(struct dfuse *d, void (*fn)(struct handle *h));
/* Save the rest of the state, and execute the successor. Call after serve() if d->leaving is
 * LEAVING_NOW. */
void replace_finish(struct dfuse *d) __attribute__((noreturn));
/* In the successor: answer the command, if there is one. */
void replace_answer(void);

#endif
