/*
 * A scripted kernel for dfuse. It has one mount with one file, and follows fs/fuse of Linux in what
 * it does with pages, sizes and attributes. README.md says what it leaves out.
 *
 * A task stands for a thread of a program or of dfuse. The functions named sys_* and mapped_* run
 * in a task, and return a negative errno value if they fail.
 */
#ifndef SIM_MOUNT_KERNEL_H
#define SIM_MOUNT_KERNEL_H

#include <stdint.h>
#include <sys/types.h>

enum { PAGE_BYTES = 4096, FILE_PAGE_NR = 128 };

enum release : uint8_t { LINUX_5_14, LINUX_6_1, LINUX_NEWEST, RELEASE_NR };

/* What dfuse can find out about the programs. */
enum sight : uint8_t {
	TRACED,
	UNTRACED, /* it may not read their system calls */
	HIDDEN,   /* they are in another PID namespace */
	PASSED,   /* they are too, and dfuse cannot reach its mount */
	SIGHT_NR,
};

struct kernel_conf {
	enum release release;
	enum sight sight;
	uint64_t seed;
	uint32_t delay_percent; /* of the points at which a task loses its processor for a while */
};

/* Places where the scheduler may stop a task. */
enum point : uint8_t {
	AT_NO_POINT,
	AT_REQUEST,      /* before it sends one */
	AT_ANSWER,       /* before it applies the answer */
	AT_NEW_SIZE,     /* it has stored a size, and has yet to cut the pages */
	AT_WRITE_START,  /* a write has read the size, and has yet to touch the cache */
	AT_WRITE_COPIED, /* it has filled its pages, and has yet to send them */
	AT_NOTIFICATION, /* before the kernel sees one */
	AT_PAGE_DROP,    /* between two pages of an invalidation */
	AT_NEXT_PART,    /* between two requests of a direct write */
	AT_SIZE_CHOSEN,  /* a failed write has read the size to which it will truncate the file */
	AT_SIZE_LOCKED,  /* a truncation keeps others from changing the size, and has yet to be sent
			  */
	AT_STAT_END,     /* a thread of dfuse has read the size that the kernel has cached */
};

struct file;
struct task;

/* In a job: mount, and look the file up. */
void kernel_mount(const struct kernel_conf *conf, const char *name);
/* In a job: start the thread of a program. */
struct task *task_start(void (*fn)(void *arg), void *arg);
bool task_has_ended(const struct task *t);
/* Stop the task when it next comes to the point, until task_release(). It stays runnable. */
void task_hold(struct task *t, enum point point);
/* The same for the next thread of dfuse that comes there. The second returns it, or NULL. */
void own_task_trap(enum point point);
struct task *own_task_trapped(void);
/* Release the threads of dfuse that are held, and stop all that come to the point from now on. */
void own_tasks_stop_at(enum point point);
bool task_is_held(const struct task *t);
void task_release(struct task *t);
void task_sleep(uint64_t ns);

struct file *sys_open(int flags);
/* Open the file by a request to create it, and leave it open. */
int sys_create(const char *name);
int sys_close(struct file *f);
bool file_is_direct(const struct file *f);
ssize_t sys_pread(struct file *f, void *buf, size_t len, off_t off);
/* With O_DIRECT, buf may be NULL for a bad pointer. */
ssize_t sys_pwrite(struct file *f, const void *buf, size_t len, off_t off);
/* write() after a seek to off, and pwritev2() with RWF_NOAPPEND. */
ssize_t sys_write(struct file *f, const void *buf, size_t len, off_t off);
ssize_t sys_pwrite_no_append(struct file *f, const void *buf, size_t len, off_t off);
/* Returns the bytes of the cached page, to which a pipe now refers. */
const char *sys_splice(struct file *f, uint32_t idx);
off_t sys_lseek(struct file *f, off_t off, int whence);
off_t sys_fstat_size(struct file *f);
int sys_ftruncate(struct file *f, off_t size);
int sys_flock(struct file *f, int operation);
/* The same on the file "lock", which has no pages. */
int sys_flock_elsewhere(int operation);
int sys_rename(const char *from, const char *to);
int sys_link(const char *name);
/* Look the name up again, as a walk of the path does. */
int sys_lookup(const char *name);
void sys_mmap(struct file *f);
int sys_msync(struct file *f);
/* These give -EFAULT for SIGBUS. */
int mapped_load(struct file *f, off_t off);
int mapped_store(struct file *f, off_t off, char byte);
/* Pin a page for a transfer, which makes it dirty. Returns its bytes. */
char *mapped_pin(struct file *f, uint32_t idx);

/* The programs' memory from this address on is no longer resident. */
void memory_page_out(const void *from);
/* Let dfuse start no thread, or end that. */
void own_tasks_refuse(bool refuses);

bool page_is_cached(uint32_t idx);
bool page_is_being_written(uint32_t idx);
/* How many requests have loaded pages, and how many notifications have come. */
uint32_t kernel_load_nr(void);
uint32_t kernel_notification_nr(void);
uint64_t kernel_now_ns(void);
uint64_t kernel_size(void);

/* Make dfuse forget its copies of the pages' originals, or record more hashes than it keeps. */
void originals_lose_copies(void);
void originals_crowd(void);

#endif
