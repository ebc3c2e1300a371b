/*
 * The conditions under which a thread may run libdfs in place of a system call.
 *
 * A system call is not interrupted by handlers, is safe in a handler and after vfork(), and uses
 * neither descriptors nor stack of the program. The library runs libdfs inside a guard, which gives
 * the same guarantees, or refuses, and then the call goes to the kernel.
 */
#ifndef POSIX_PRELOAD_GUARD_H
#define POSIX_PRELOAD_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#include "posix/preload/real.h"

/* The stack and the state that a thread uses inside a guard. A thread usually gets the same context
 * again, so threads share neither a lock nor a cache line. The struct lies above its stack, and is
 * never freed. */
struct context {
	_Alignas(64) struct context *next;
	_Atomic bool in_use;
	_Atomic bool takes_ref; /* it has read a shared pointer, and has yet to take a reference */
	int table_fd;           /* this and table belong to names/covered.c */
	struct mount_table *table;
	struct dir *last_dir; /* with a reference; names/dirs.c */
};

struct guard {
	struct context *context;
	sigset_t mask;
	int cancel_state;
	int saved_errno;
	uint64_t began_ms;
	void (*work)(void *arg);
};

/* --- guard.c --- */

/* The guard that this thread is in, or NULL. */
extern THREAD_LOCAL struct guard *guard_current;

/* Above zero while this thread may hold a lock that libdfs could wait for: in a signal handler,
 * which may have interrupted malloc(), and while it flushes all streams. */
extern THREAD_LOCAL int kernel_only_depth;

void guard_init(void);
/* Call work(arg) in a guard. Returns false if that is refused. It keeps errno. The handlers of the
 * signals that arrive meanwhile run afterwards. */
bool guard_run(void (*work)(void *arg), void *arg);
/* Is this thread in a guard, with its signals still blocked? This is for invariants. */
bool guard_holds(void);
/* Is this the process that owns the library's state? A child of vfork() is not: it has its parent's
 * memory but descriptors of its own. */
bool guard_own_process(void);
/* getpid() inside a guard, without a system call. */
pid_t guard_pid(void);
/* Refuse all further work, and wait until no other thread is in a guard. */
void guard_shut(void);
/* For dc_give_up_when(): should the thread stop waiting for the servers? */
bool guard_give_up(void);
/* Did the work take so long that repeating the call through the mount would only repeat the
 * wait? */
bool guard_waited(void);
/* Could the kernel read, or write, this memory? */
bool memory_readable(const void *buf, size_t len);
bool memory_writable(void *buf, size_t len);

/* --- stack.c --- */

/* Return a context that is in use from now on. NULL: there is no memory. */
struct context *context_claim(void);
void context_run(struct context *c, void (*work)(void *arg), void *arg);
/* Wait until the other threads have left their guards. With refs_only, wait only until none of them
 * can still take a reference to what the caller has removed from a shared table. */
void contexts_await(bool refs_only);
void contexts_forked(void);

/* --- hidden.c: the descriptors of libdaos, which the program must not notice --- */

enum { DESCRIPTORS_MIN = 128 }; /* with fewer free ones, the library takes none */

void hidden_init(void);
/* Return a hidden copy of fd, which lasts across fork(), or -1. */
int hidden_copy(int fd);
/* Open a file for reading with a hidden descriptor, or return -1. */
int hidden_open(const char *path);
int hidden_dup(int fd);
/* Return how many more descriptors the hard limit allows. It stops counting at `enough`. */
int descriptors_free_nr(int enough);
/* Are the hidden descriptors still open? A program can close them with a system call of its own. */
bool hidden_intact(void);
/* In a child of fork(): close those of the parent's connections. */
void hidden_close_inherited(void);
/* May the code at the address `caller` close fd, which is a hidden descriptor? */
bool hidden_may_close(int fd, const void *caller);
/* Give up the hidden descriptors and stop using libdfs, because the program is about to replace one
 * of them. */
void hidden_surrender(void);
/* Return the lowest hidden descriptor in [first, last], or -1. */
int hidden_first(unsigned int first, unsigned int last);

#endif
