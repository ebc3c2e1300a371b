/* Threads, jobs, and the request that a job serves. */
#ifndef POSIX_FUSE_SERVE_SERVE_H
#define POSIX_FUSE_SERVE_SERVE_H

#include "posix/fuse/dfuse.h"

struct admission;
struct intent;

/* Serve the mounted session until it is unmounted or a signal ends it. */
int serve(struct dfuse *d);
void serve_end(struct dfuse *d);
bool serve_ending(const struct dfuse *d);
/* Run fn as a job that serves no request. It must end soon after serve_ending(). */
int job_start(void (*fn)(void *arg), void *arg);
/* The same for one that is not cancelled if it takes longer. */
int job_start_lasting(void (*fn)(void *arg), void *arg);
/* Wait for at most ns, or until job_wake() of that key. ECANCELED. */
int job_wait(const void *key, uint64_t ns);
/* Wait for something that a job will end with job_wake(), and miss no such call. It can return
 * early, so the caller has to look again and repeat. */
int job_await(const void *key);
/* The same for at most ns. */
int job_await_within(const void *key, uint64_t ns);
void job_wake(const void *key);
/* The same for a thread that runs no jobs: it passes job_worker() of the waiting job, which waits
 * for that key. */
void *job_worker(void);
void job_kick(void *worker);
/* Give such a thread its own table of descriptors, which has only those for job_kick() and the nr
 * further ones. False: it still shares the table. */
bool descriptors_unshare(const struct dfuse *d, const int *further, uint32_t nr);
/* Return the index of the running job's thread. */
uint32_t job_thread_idx(void);
/* Return the node in the header of the running request. It is valid until the answer. */
struct node *request_node(void);
/* Return the opcode of the running job's request, or 0 outside of one. */
uint32_t request_opcode(void);
/* The body of the running job's request, as the kernel sent it. */
const void *request_body(void);
/*
 * Keep the end of the running job's request, size bytes at data, until request_release(). The
 * caller may then write room bytes at data. NULL: the data is elsewhere, or has no such room.
 */
struct request_buffer *request_hold(const char *data, size_t size, size_t room);
void request_release(struct request_buffer *buffer);
uint64_t request_began_ns(void);
/* May the running request take one of the DFUSE_BACKGROUND_NR places? */
bool request_may_be_async(void);
/* Wait until all that the kernel has sent is read, and each writeback has called
 * writeback_arrived(). */
void writebacks_await(struct dfuse *d);
/* Has the kernel sent a request that has yet to begin, or to call writeback_arrived()? */
bool requests_are_arriving(const struct dfuse *d);
void writeback_arrived(void);
/* Tell whether the request may be one of several that the kernel sends at once for one write. Such
 * a request also calls writeback_arrived(). */
bool request_is_write_part(void);
/* Wait until the earlier ones for the same file have done that. */
int arrivals_await(struct dfuse *d);
/* What it has noted of its change, in this process or a predecessor. */
struct intent *request_intent(void);
bool request_is_repeated(void);
/* Serve a short request that a predecessor has read. */
void request_replay(const struct fuse_in_header *in);
/* The thread that has sent it; -1: one that dfuse cannot see. */
pid_t request_tid(void);
/* The result of caller_to_charge() for this request. */
uid_t request_charged_uid(void);
/* Is that a thread of dfuse? Only a mount that dfuse has made itself can tell. */
bool request_is_own(void);
/* What its answer lets the kernel keep (kernel_cache.h). */
struct cache_entry **request_cache_entries(void);
/* What session_admit() has found for the running request. NULL outside of one. */
struct admission *request_admission(void);
/* From here on the request must be finished, whoever waits. */
void request_insist(void);
/* Give the request so long from its start, even if its program has been killed. */
void request_grace(uint64_t ns);
/* While this is on, any signal to the program cancels the request's calls at once. */
void request_interruptible(bool on);
bool request_is_interrupted(void);

#endif
