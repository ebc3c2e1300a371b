/* What the files of the scripted kernel share. */
#ifndef SIM_MOUNT_INTERNAL_H
#define SIM_MOUNT_INTERNAL_H

#include "kernel.h"
#include "posix/fuse/serve/worker.h"

#define MOUNT_POINT "/mnt"

void sc_fail(const char *file, int line, const char *what) __attribute__((noreturn));
#define CHECK(condition) ((condition) ? (void)0 : sc_fail(__FILE__, __LINE__, #condition))

enum { DESCRIPTOR_NR = 8, MOUNT_DEVICE = 77 };

struct task {
	struct task *next;
	pid_t tid;
	bool is_own, has_ended;
	struct dc_job *job;
	void (*fn)(void *arg);
	void *arg;
	/* It sleeps while this is set and returns false. */
	bool (*wakes)(const void *arg);
	const void *wakes_arg;
	long syscall, ticks;
	unsigned long args[6];
	enum point hold;
	bool is_held;
};

struct file {
	int fd, flags;
	off_t position;
	uint64_t fh;
	uint32_t open_flags;
};

struct request {
	struct request *next;
	uint64_t unique;
	bool is_answered;
	int error;
	char *out;
	size_t out_bytes;
	void (*end)(struct request *r); /* runs within dfuse's write of the answer; may be NULL */
	void *arg;
};

extern struct kernel {
	struct kernel_conf conf;
	struct dfuse *d;
	struct task *tasks;
	struct request *requests;
	struct file *files[DESCRIPTOR_NR]; /* all tasks of programs share them */
	uint64_t node_id, ino;
	uint32_t load_nr, notification_nr;
	enum point trap;
	enum point own_stop; /* see own_tasks_stop_at() */
	struct task *trapped;
	const char *pinned; /* the page that was pinned last, as /proc shows its mapping */
	uint32_t pinned_idx;
	uintptr_t paged_out; /* see memory_page_out() */
	bool refuses_threads;
} kernel;

/* --- tasks.c --- */

struct task *task_self(void);
/* Sleep until wakes(arg). Call tasks_wake() after each change that may make that true. */
void task_await(bool (*wakes)(const void *arg), const void *arg);
void task_await_false(const bool *flag);
void tasks_wake(void);
void preempt(enum point point);
void syscall_enter(long number, const struct file *f, unsigned long len, unsigned long off);
long syscall_leave(long result);

/* Send a request, whose body is a struct and further data. The first does not wait. */
struct request *request_send(uint32_t opcode, uint64_t node_id, const void *in, size_t in_bytes,
			     const void *data, size_t data_bytes, void (*end)(struct request *r),
			     void *arg);
/* Returns the bytes of the answer, of which out gets up to out_bytes. */
ssize_t request_call(uint32_t opcode, uint64_t node_id, const void *in, size_t in_bytes,
		     const void *data, size_t data_bytes, void *out, size_t out_bytes);

/* --- linux/ --- */

int inode_lookup(const char *name);
int inode_getattr(const struct file *f, uint64_t *ret_size);
void inode_pass_lock(void);
int inode_open(struct file *f);
int inode_close(struct file *f);
void inode_write_back(bool waits);
void inode_invalidate(int64_t off, int64_t len);
/* The notification that stores a byte without an address. */
void inode_store_nothing(uint64_t off);

#endif
