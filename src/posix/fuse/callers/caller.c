/*
 * What /proc tells of the program behind a request.
 *
 * The kernel names a thread by its id in the PID namespace of whoever has mounted, and by 0 outside
 * of it. /proc has no entry 0, so each function here finds such a caller unknown.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/start/start.h"

/*
 * Signals that ask a program to end. It may want to write something first, so one must not cut off
 * what only takes a little longer. Timers and the like never end a request.
 */
#define SIGNAL_BIT(_sig) (1ull << ((_sig)-1))
#define SIGNALS_END                                                                                \
	(SIGNAL_BIT(SIGHUP) | SIGNAL_BIT(SIGINT) | SIGNAL_BIT(SIGQUIT) | SIGNAL_BIT(SIGTERM))
#define SIGNAL_WAIT_NS 10000000000ull

/* What a thread's status says. Its id in its own PID namespace is the last one of NSpid, which has
 * one id for each namespace from that of /proc on. */
struct status {
	bool is_known, is_nested;
	pid_t own_id, process, parent;
	unsigned long long pending, blocked;
};

static struct status
status_read(const char *dir, pid_t tid)
{
	struct status s = {0};
	unsigned long long set;
	char line[256];
	FILE *f;

	snprintf(line, sizeof(line), "%s/%d/status", dir, tid);
	f = proc_open(line);
	if (f == NULL)
		return s;
	s.is_known = true;
	while (fgets(line, sizeof(line), f) != NULL) {
		s.is_nested |= sscanf(line, "NSpid: %*d %d", &s.own_id) == 1;
		if (strncmp(line, "NSpid:\t", strlen("NSpid:\t")) == 0)
			s.own_id = atoi(strrchr(line, '\t'));
		if (sscanf(line, "SigPnd: %llx", &set) == 1 ||
		    sscanf(line, "ShdPnd: %llx", &set) == 1)
			s.pending |= set;
		sscanf(line, "SigBlk: %llx", &s.blocked);
		sscanf(line, "Tgid: %d", &s.process);
		sscanf(line, "PPid: %d", &s.parent);
	}
	fclose(f);
	return s;
}

bool
callers_are_visible(const struct dfuse_conf *conf)
{
	const struct status s = status_read("/proc", own_thread_id());

	return s.is_known && !s.is_nested && mountpoint_descriptor(conf->mountpoint) < 0;
}

/* The kernel reports only the first signal of a request, and does not say which it is. */
bool
caller_has_left(pid_t tid, bool interrupted, uint64_t began_ns)
{
	const bool late = dfuse_now_ns() - began_ns > SIGNAL_WAIT_NS;
	const struct status s = status_read("/proc", tid);

	if (!s.is_known)
		return interrupted && late;
	return (s.pending & SIGNAL_BIT(SIGKILL)) != 0 ||
	       ((s.pending & ~s.blocked & SIGNALS_END) != 0 && late);
}

bool
caller_is_gone(pid_t tid)
{
	return tid != 0 && thread_is_gone(tid);
}

int
caller_in_group(fuse_req_t req, gid_t gid)
{
	const struct fuse_ctx ctx = caller_of(req);
	int nr = -1, found = 0;
	gid_t *groups;

	if (gid == ctx.gid)
		return 1;
	if (caller_is_stranger(req))
		return -1;
	groups = malloc(NGROUPS_MAX * sizeof(*groups));
	if (groups != NULL && caller_id(dfuse_of(req), ctx.pid) != 0)
		nr = fuse_req_getgroups(req, NGROUPS_MAX, groups);
	for (int i = 0; i < nr && i < NGROUPS_MAX; i++)
		found |= groups[i] == gid;
	free(groups);
	return nr < 0 ? -1 : found;
}

enum { TEXT_BYTES = 512 };

static bool
text_read(pid_t tid, const char *name, char text[TEXT_BYTES], int *ret_err)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/%s", tid, name);
	return proc_read(path, text, TEXT_BYTES, ret_err);
}

bool
caller_may_run(pid_t tid, long *ret_user_ticks, long *ret_system_ticks)
{
	char text[TEXT_BYTES];
	const char *end;

	if (!text_read(tid, "stat", text, &(int){0}))
		return !caller_is_gone(tid);
	end = strrchr(text, ')');
	return end != NULL && sscanf(end, ") R %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %ld %ld",
				     ret_user_ticks, ret_system_ticks) == 2;
}

struct thread_search {
	pid_t own_id, found;
};

static bool
thread_differs(int tid, void *arg)
{
	struct thread_search *s = arg;

	if (status_read("/proc/self/task", tid).own_id == s->own_id)
		s->found = tid;
	return s->found == 0;
}

bool
own_thread_may_run(const struct dfuse *d, pid_t tid)
{
	struct thread_search s = {.own_id = tid};

	if (!d->sees_callers && proc_list("/proc/self/task", &(long){0}, thread_differs, &s))
		tid = s.found;
	return tid != 0 && caller_may_run(tid, &(long){0}, &(long){0});
}

pid_t
own_thread_id(void)
{
	char text[64] = "";
	int tid = 0;

	if (readlink("/proc/thread-self", text, sizeof(text) - 1) > 0)
		sscanf(text, "%*d/task/%d", &tid);
	return tid;
}

bool
thread_is_blocked(pid_t tid)
{
	char text[TEXT_BYTES];
	const char *end = text_read(tid, "stat", text, &(int){0}) ? strrchr(text, ')') : NULL;

	return end != NULL && strncmp(end, ") D", 3) == 0;
}

/* --- processes --- */

enum { RELATIVE_NR = 256, INODE_LIST_NR = 64 };

struct relative {
	pid_t tid, process, parent;
	uint64_t read_ns;
};

uint32_t
caller_lineage(pid_t tid, pid_t ret_pids[LINEAGE_MAX])
{
	static _Thread_local struct relative known[RELATIVE_NR];
	uint64_t now_ns = dfuse_now_ns();
	uint32_t nr = 0;

	while (tid > 0 && nr < LINEAGE_MAX) {
		struct relative *r = &known[(uint32_t)tid % RELATIVE_NR];

		if (r->tid != tid || now_ns > r->read_ns + SECOND_NS) {
			const struct status s = status_read("/proc", tid);

			*r = (struct relative){tid, s.process, s.parent, now_ns};
		}
		if (nr == 0 && r->process == 0)
			break;
		ret_pids[nr++] = r->process != 0 ? r->process : tid;
		tid = r->parent;
	}
	return nr;
}

struct inode_list {
	pid_t pid;
	uint32_t nr, capacity;
	uint64_t read_ns, *inos;
};

static bool
inode_add(struct inode_list *list, uint64_t ino)
{
	if (list->nr == list->capacity) {
		uint32_t capacity = 2 * list->capacity + 64;
		uint64_t *inos = reallocarray(list->inos, capacity, sizeof(*inos));

		if (inos == NULL)
			return false;
		list->inos = inos;
		list->capacity = capacity;
	}
	list->inos[list->nr++] = ino;
	return true;
}

/* A stat() of the descriptor might wait for its file system, which may be this one. */
bool
caller_descriptor(pid_t tid, int fd, uint64_t *ret_ino, off_t *ret_position)
{
	char text[TEXT_BYTES], name[32];
	const char *field;

	snprintf(name, sizeof(name), "fdinfo/%d", fd);
	field = text_read(tid, name, text, &(int){0}) ? strstr(text, "\nino:") : NULL;
	return field != NULL && sscanf(field, " ino: %" SCNu64, ret_ino) == 1 &&
	       sscanf(text, "pos: %" SCNd64, ret_position) == 1;
}

struct inode_search {
	pid_t pid;
	struct inode_list *list;
};

static bool
descriptor_add(int fd, void *arg)
{
	const struct inode_search *s = arg;
	uint64_t ino;

	if (caller_descriptor(s->pid, fd, &ino, &(off_t){0}) && !inode_add(s->list, ino))
		s->list->pid = 0; /* the next request tries again */
	return true;
}

static void
inodes_read(pid_t pid, struct inode_list *list)
{
	char path[32];

	list->pid = pid;
	list->nr = 0;
	snprintf(path, sizeof(path), "/proc/%d/fdinfo", pid);
	proc_list(path, &(long){0}, descriptor_add, &(struct inode_search){pid, list});
	list->read_ns = dfuse_now_ns(); /* a long list must not be old at once */
}

uint32_t
caller_inodes(pid_t pid, const uint64_t **ret_inos)
{
	static _Thread_local struct inode_list known[INODE_LIST_NR];
	struct inode_list *list = &known[(uint32_t)pid % INODE_LIST_NR];

	if (list->pid != pid || dfuse_now_ns() > list->read_ns + SECOND_NS)
		inodes_read(pid, list);
	*ret_inos = list->inos;
	return list->nr;
}

/* Only those who may trace a thread see its system call. The kernel logs each refusal as an attempt
 * to attach, so one counts for the rest of that minute. By then the id may be another thread's. */
static bool
syscall_read(pid_t tid, char text[TEXT_BYTES])
{
	static _Atomic uint64_t refusals[THREAD_SLOT_NR];
	_Atomic uint64_t *slot = &refusals[(uint32_t)tid % THREAD_SLOT_NR];
	const uint64_t refusal = (uint64_t)tid << 32 | (uint32_t)(dfuse_now_ns() / SECOND_NS / 60);
	int err;

	if (tid == 0 || *slot == refusal)
		return false;
	text_read(tid, "syscall", text, &err);
	if (err == EPERM || err == EACCES)
		*slot = refusal;
	return err == 0;
}

long
caller_syscall(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR])
{
	char text[TEXT_BYTES];
	long number;

	/* A worker of io_uring has no stack or program counter, and shows its creator's call. */
	if (!syscall_read(tid, text) || strstr(text, " 0x0 0x0\n") != NULL)
		return SYSCALL_UNKNOWN;
	if (sscanf(text, "%ld %lx %lx %lx %lx %lx %lx", &number, &ret_args[0], &ret_args[1],
		   &ret_args[2], &ret_args[3], &ret_args[4], &ret_args[5]) == 1 + SYSCALL_ARG_NR)
		return number;
	return text[0] == 'r' ? SYSCALL_RUNNING : SYSCALL_UNKNOWN;
}

long
caller_syscall_await(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR])
{
	long number = caller_syscall(tid, ret_args);

	for (int ms = 0; number == SYSCALL_RUNNING && ms < APPLY_MS; ms++) {
		thread_sleep_ms(1);
		number = caller_syscall(tid, ret_args);
	}
	return number;
}

long
caller_syscall_settled(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR])
{
	long number = caller_syscall(tid, ret_args);

	/* It has sent its request, but has yet to go to sleep. */
	for (int i = 0; number == SYSCALL_RUNNING && i < 10 * APPLY_MS; i++) {
		if (job_wait(ret_args, SECOND_NS / 10000) != 0)
			break;
		number = caller_syscall(tid, ret_args);
	}
	return number;
}

enum { I386_FTRUNCATE = 93, I386_FTRUNCATE64 = 194 }; /* the numbers of 32-bit Arm too */

int
caller_in_ftruncate(pid_t tid)
{
	unsigned long args[SYSCALL_ARG_NR];
	const long number = caller_syscall_settled(tid, args);

	if (number < 0)
		return -1;
	return number == SYS_ftruncate || number == I386_FTRUNCATE || number == I386_FTRUNCATE64;
}

enum { I386_RENAME = 38, I386_RENAMEAT = 302, I386_RENAMEAT2 = 353 };

static const struct rename_call {
	long number;
	int arg_nr;
} rename_calls[] = {
#if defined(__x86_64__)
    {SYS_rename, 2},    {I386_RENAME, 2}, {I386_RENAMEAT, 4}, {I386_RENAMEAT2, 5},
#endif
#if defined(SYS_renameat)
    {SYS_renameat, 4},
#endif
    {SYS_renameat2, 5},
};

int
caller_rename_names(pid_t tid, struct rename_name ret_names[2])
{
	const struct rename_call *c = rename_calls, *end = c + sizeof(rename_calls) / sizeof(*c);
	unsigned long args[SYSCALL_ARG_NR];
	const long number = caller_syscall_await(tid, args);

	while (c < end && c->number != number)
		c++;
	if (c == end)
		return number < 0 ? -1 : 0;
	for (size_t i = 0; i < 2; i++)
		ret_names[i] = (struct rename_name){
		    .dir_fd = c->arg_nr == 2 ? AT_FDCWD : (int)args[2 * i],
		    .address = args[c->arg_nr == 2 ? i : 2 * i + 1],
		    .may_exist = i == 0 || c->arg_nr < 5 || (args[4] & RENAME_NOREPLACE) == 0};
	return 1;
}

/* FUSE sends both kinds of lock alike. */
enum lock_call
caller_lock_call(pid_t tid)
{
	unsigned long args[SYSCALL_ARG_NR];
	long number = caller_syscall(tid, args);

	if (number == SYS_fcntl)
		return args[1] == F_OFD_SETLKW ? CALL_OF_DESCRIPTION : CALL_OF_PROCESS;
	return number == SYSCALL_RUNNING ? CALL_RUNNING : CALL_UNKNOWN;
}
