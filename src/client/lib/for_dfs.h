/* What libdaos exports for libdfs and dfuse, beyond its public interface. Results are DER codes. */
#ifndef CLIENT_LIB_FOR_DFS_H
#define CLIENT_LIB_FOR_DFS_H

#include <stdbool.h>
#include <stdint.h>
#include <uuid/uuid.h>

#include <daos_event.h>
#include <daos_types.h>

#pragma GCC visibility push(default)

/*
 * Jobs: functions that run as coroutines on stacks of 128 KiB. A blocking call of libdaos inside a
 * job lets the other jobs of its context run. A job must hold no mutex during such a call.
 */
typedef int (*dc_job_fn_t)(void *arg);
struct dc_job;

/* Run a job on the context of an event, which completes with the job's result. */
int dc_job_launch(daos_event_t *ev, dc_job_fn_t fn, void *arg);
/* Start a job that nobody waits for, on the caller's context. It goes on whenever that context
 * waits for something. dc_later_wait() waits for these jobs, and at most 16 exist at a time. */
int dc_job_later(dc_job_fn_t fn, void *arg);
/* Wait for such jobs of the caller's context, for at most ms unless that is 0. */
int dc_later_wait(uint32_t ms);
/* Inside a job: start another on the same context. The caller must see to it that the new job ends
 * before the context does. */
int dc_job_spawn(dc_job_fn_t fn, void *arg, struct dc_job **ret_job);
/* Make a running job's blocking calls fail with -DER_OP_CANCELED, or with `canceled` false work
 * again. Call it on the job's thread. */
void dc_job_cancel(struct dc_job *job, bool canceled);
/* Inside a job: return the outermost job, or its argument. */
struct dc_job *dc_job_self(void);
void *dc_job_arg(void);
/* On the job's thread: end its dc_sleep() early. */
void dc_job_wake(struct dc_job *job);
/* Sleep without blocking other jobs. */
int dc_sleep(uint64_t ns);
/* Inside a job: call poll(arg) in each turn of the event loop, and wake the loop when fd is
 * readable, until poll() returns a negative value. It returns how much work it found. */
int dc_job_watch(int fd, int (*poll)(void *arg), void *arg);
uint64_t dc_random(void);
/* Make the process wait for absent servers until they are back. */
void dc_wait_without_limit(void);
/* Finish the work of a thread that is ending, instead of leaving it to a destructor of libdaos. */
void dc_thread_end(void);

/* A flag of daos_tx_open(): nobody will read at the epoch of the commit. */
#define DC_TF_NO_HISTORY (1ull << 62)
/* Another flag: a commit that only removes does not wait for space in a full pool. */
#define DC_TF_NO_WAIT (1ull << 60)

/* Return over how many targets a new container spreads its orphans. */
uint32_t dc_cont_orphan_targets(daos_handle_t coh);
/* Get the effective ids of this process, as its agent sees them. */
int dc_agent_ids(uint32_t *ret_uid, uint32_t *ret_gid);
/* Does the pool map show no member of the object's first group in service? */
bool dc_obj_is_down(daos_handle_t oh);

void dc_cont_uuids(daos_handle_t coh, uuid_t ret_pool, uuid_t ret_cont);
/* Get a number that names the container handle on this node. It is never 0 and gives no access. */
int dc_cont_token(daos_handle_t coh, uint64_t *ret_token);
/* dc_cont_silence() gets the time for which the node of a token has not renewed its lease, or this
 * value if the client has ended. */
#define DC_CLIENT_ENDED UINT32_MAX
int dc_cont_silence(daos_handle_t coh, uint64_t token, uint32_t *ret_ms);
/* Has the handle turned out to be closed for good? It makes no request. */
bool dc_cont_evicted(daos_handle_t coh);

/* --- sessions (proto/session.h). Their ids are tokens too. To fence a session is to make the
 * engines refuse its requests. --- */

/* Get the process's session, and open one if there is none. At this moment, nobody can fence it for
 * being silent. -DER_AGAIN: the node's agent does not renew its lease. */
int dc_session_get(daos_handle_t coh, uint64_t *ret_token);
/* The same for the session that holds delegations, which is a separate one after
 * dc_rights_intend(). The engines take every change under it for a delayed one, whose space was
 * reserved. */
int dc_holder_get(daos_handle_t coh, uint64_t *ret_token);
/* Is it certain that nobody has fenced this session of the process? It makes no request. */
bool dc_session_is_sure(daos_handle_t coh, uint64_t token);
/* End a session of this process, and lose what it holds. That takes a second at most. */
void dc_session_abandon(daos_handle_t coh, uint64_t token);
/* Use the session of another process, from which this one has imported the container handle. */
int dc_session_join(daos_handle_t coh, uint64_t token);
/* Is this no longer a session of this process? With `ask`, it asks the service if the node may have
 * been silent. That takes a second at most. */
bool dc_session_ended(daos_handle_t coh, uint64_t token, bool ask);
/* Make the running job read and write objects under this session, or with 0 under none. Those calls
 * fail with -DER_EVICTED once the session is fenced. Returns the former session. */
uint64_t dc_session_bind(uint64_t token);
/* Run fn as a job that is bound to the session. */
int dc_session_run(uint64_t token, dc_job_fn_t fn, void *arg);
/* Fence a session. It returns when no engine executes an update of the session any more. -DER_BUSY:
 * its node still renews the lease, and force is false. */
int dc_session_fence(daos_handle_t coh, uint64_t token, bool force);

/* daos_array_stat() that also gives an upper bound of the number of chunks that hold data. */
int dc_array_stat(daos_handle_t oh, daos_size_t *ret_size, daos_epoch_t *ret_epoch,
		  uint64_t *ret_chunk_nr);
/*
 * Write at the end of an array of bytes, atomically. *ret_off gets the offset. If check is not
 * NULL, the write is part of a transaction in which check() has returned 0. Any other result of
 * check() is returned, except that -DER_TX_RESTART begins again. -DER_OVERFLOW: the array would be
 * too long.
 */
int dc_array_append(daos_handle_t oh, d_sg_list_t *sgl, int (*check)(daos_handle_t th, void *arg),
		    void *arg, daos_off_t *ret_off);
/* Make the array at least so long. No concurrent write is lost. */
int dc_array_grow(daos_handle_t oh, daos_size_t size);
/* Read the array's end, so that the transaction conflicts with every append. */
int dc_array_end_guard(daos_handle_t oh, daos_handle_t th);

#pragma GCC visibility pop

#endif
