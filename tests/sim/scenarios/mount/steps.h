/* Steps that many scenes take. All run in a task. */
#ifndef SIM_MOUNT_STEPS_H
#define SIM_MOUNT_STEPS_H

#include "site.h"

constexpr off_t PAGE = PAGE_BYTES;
constexpr off_t MIB = 1 << 20;
constexpr size_t MOST_BYTES = FILE_PAGE_NR * PAGE;
constexpr uint64_t MS = 1000000;
/* Where most truncations end the file, and a page that they remove. */
constexpr uint32_t CUT_IDX = 20;
constexpr off_t CUT = CUT_IDX * PAGE + 10;
constexpr off_t BEYOND = 30 * PAGE;

extern char filled[3 * MIB]; /* with FILL */

/* For scene.fits. */
bool reaches_its_mount(const struct kernel_conf *conf);
bool traces_callers(const struct kernel_conf *conf);
bool caches_writes(const struct kernel_conf *conf);

struct file *mapped(int flags);
/* For five seconds this node then has no read delegation, whose recall would wait for a held task.
 */
void other_begin_writing(void);
/* -1: the file ends before it. */
int other_byte(off_t off);
/* Read the whole file, which must have no zeros. Only where dfuse cannot reach its mount may a
 * truncation interrupt that. */
ssize_t read_checked(const struct kernel_conf *conf, struct file *f);

void task_join(const struct task *t);
bool task_ends_within(const struct task *t, uint64_t ns);
/* Start a task, and wait until it stands at the point. */
struct task *task_start_held(void (*fn)(void *arg), void *arg, enum point point);
/* Let a task go on until it stands at another one. */
void task_advance(struct task *t, enum point point);
/* Release a task, and wait for the end of the same or another one. */
void task_finish(struct task *held, const struct task *awaited);
/* Start a call, and return the thread of dfuse that it brings to the point. */
struct task *trap_spring(enum point point, void (*fn)(void *arg), void *arg,
			 struct task **ret_caller);
/* Wait for the thread of own_task_trap(). */
struct task *own_task_await(void);

/* Functions for task_start(). The first four take a file. */
void fstat_run(void *f);
void msync_run(void *f);
void lock_run(void *f);
void close_run(void *f);
/* Look the array's name up. */
void lookup_run(void *unused);
/* Release that task after 50 ms. */
void release_run(void *t);

/* The argument of the others. A truncation has its size in off. */
struct io {
	struct file *file;
	off_t off;
	const void *data;
	size_t len;
	ssize_t result;
};

void pwrite_run(void *io);
void write_run(void *io);
void ftruncate_run(void *io);
void seek_end_run(void *io);
void mapped_load_run(void *io);
void other_write_run(void *io);
void other_append_run(void *io);
void other_truncate_run(void *io);

#endif
