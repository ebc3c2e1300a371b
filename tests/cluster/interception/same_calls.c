/*
 * same_calls SEED STEPS [--no-mount]: a random program of several processes, for root, in an empty
 * directory.
 *
 * It prints the result of every call. The processes take turns in an order that the seed decides,
 * so the output must be the same on a mount and under an interception library. They share
 * descriptors, because a process is replaced now and then by the child of another. A call is made
 * through the C library, as a raw system call, on the smallest stack, or with a cancellation
 * pending. --no-mount leaves out what libpil4dfs cannot do without a mount.
 */
#include <dirent.h>
#include <limits.h>
#include <linux/capability.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/xattr.h>

#include "check.h"

enum { PROCESS_NR = 3, SLOT_NR = 4, LINE_BYTES = 200, DATA_BYTES = 70000, OLD_TIME = 1000 };
enum { OTHER_ID = 4321, THIRD_ID = 4322 };

#define COUNT(array)    (sizeof(array) / sizeof((array)[0]))
#define ONE_OF(...)     (((const long[]){__VA_ARGS__})[below(COUNT(((const long[]){__VA_ARGS__})))])
#define SYS_pread       SYS_pread64
#define SYS_pwrite      SYS_pwrite64
#define CALL(name, ...) (raw ? syscall(SYS_##name, __VA_ARGS__) : (long)name(__VA_ARGS__))

/* Only the process whose turn it is uses this. */
static struct {
	sem_t turns[PROCESS_NR];
	bool replaced[PROCESS_NR];
	uint64_t random;
	long step, step_nr;
	size_t len;
	char text[];
} * all;

static int self, slots[SLOT_NR] = {-1, -1, -1, -1};
static bool raw, no_mount;
static char data[DATA_BYTES];

static unsigned int
below(size_t nr)
{
	all->random = all->random * 6364136223846793005ULL + 1442695040888963407ULL;
	return (all->random >> 33) % nr;
}

__attribute__((format(printf, 1, 2))) static void
note(const char *format, ...)
{
	int saved_errno = errno;
	va_list args;

	va_start(args, format);
	all->len += vsnprintf(all->text + all->len, LINE_BYTES, format, args);
	va_end(args);
	errno = saved_errno;
}

static long
result(long value)
{
	if (value < 0)
		note(" -> %m");
	else
		note(" -> %ld", value);
	return value;
}

/* --- arguments --- */

/* Only d and e become directories. No path leads out of the top directory. */
static const char *
path_to(const char *names)
{
	static const char *const dirs[] = {"", "", "", "", "d/", "d/", "e/", "d/../"};
	static char paths[2][16];
	static int turn;
	char *path = paths[turn ^= 1];
	const char *dir = dirs[below(COUNT(dirs))];

	snprintf(path, sizeof(paths[0]), "%s%c", dir, names[below(strlen(names))]);
	note(" %s", path);
	return path;
}

static const char *
any_path(void)
{
	return path_to("aaabbbccde");
}

static int *
any_slot(void)
{
	int idx = (int)below(SLOT_NR);
	struct stat st;

	/* Without a mount, a removed file lasts only for the process that opened it. */
	if (no_mount && slots[idx] >= 0 && (fstat(slots[idx], &st) != 0 || st.st_nlink == 0)) {
		syscall(SYS_close, slots[idx]);
		slots[idx] = -1;
	}
	note(" #%d", idx);
	return &slots[idx];
}

static long
shown(long value)
{
	note(" %#lx", value);
	return value;
}

static size_t
any_len(void)
{
	return shown(ONE_OF(0, 1, 100, 100, 4096, 5000, DATA_BYTES));
}

static off_t
any_offset(void)
{
	return shown(ONE_OF(0, 0, 0, 50, 4096, 9000, 1048000));
}

static mode_t
any_mode(void)
{
	return shown(ONE_OF(0777, 0777, 0777, 0666, 0755, 0770, 0700, 0500, 01777, 02777, 06777));
}

static void
data_fill(size_t len)
{
	memset(data, 'a' + (int)below(26), len);
}

static void
data_note(const char *bytes, long len)
{
	unsigned int sum = 0;

	for (long i = 0; i < len; i++)
		sum = sum * 31 + bytes[i];
	note(" sum %x", sum);
}

/* --- open files --- */

static void
slot_set(int *slot, int fd)
{
	int old = *slot;

	*slot = fd;
	if (old >= 0)
		close(old);
}

static void
do_open(void)
{
	const char *path = path_to("aaabbbccd");
	int flags = (int)ONE_OF(O_RDWR, O_RDWR, O_RDWR, O_RDWR, O_RDONLY, O_WRONLY,
				O_RDWR | O_APPEND, no_mount ? O_RDWR : O_PATH);
	int *slot = any_slot(), fd;
	mode_t mode = any_mode();

	flags |= (int)ONE_OF(0, O_CREAT, O_CREAT, O_CREAT | O_EXCL, O_CREAT | O_TRUNC, O_NOFOLLOW);
	fd = (int)result(CALL(openat, AT_FDCWD, path, (int)shown(flags) | O_NONBLOCK, mode));
	if (fd >= 0)
		slot_set(slot, fd);
}

static void
do_close(void)
{
	slot_set(any_slot(), -1);
}

static void
do_dup(void)
{
	int fd = (int)result(dup(*any_slot()));

	if (fd >= 0)
		slot_set(any_slot(), fd);
}

static void
do_read(void)
{
	int fd = *any_slot();
	size_t len = any_len();
	struct iovec iov[] = {{data, len / 2}, {data + len / 2, len - len / 2}};

	switch (below(4)) {
	case 0:
		data_note(data, result(CALL(pread, fd, data, len, any_offset())));
		break;
	case 1:
		data_note(data, result(CALL(readv, fd, iov, 2)));
		break;
	default:
		data_note(data, result(CALL(read, fd, data, len)));
	}
}

static void
do_write(void)
{
	int fd = *any_slot();
	size_t len = any_len();

	data_fill(len);
	result(below(3) == 0 ? CALL(pwrite, fd, data, len, any_offset())
			     : CALL(write, fd, data, len));
}

static void
do_seek(void)
{
	int fd = *any_slot(), whence = (int)shown(ONE_OF(SEEK_SET, SEEK_SET, SEEK_CUR, SEEK_END));
	struct stat st;

	if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (fcntl(fd, F_GETFL) & O_PATH) == 0)
		result(lseek(fd, whence == SEEK_SET ? any_offset() : 0, whence));
}

static void
do_resize(void)
{
	int fd = *any_slot();
	off_t size = any_offset();

	result(below(3) == 0 && !no_mount ? fallocate(fd, 0, size, 100) : ftruncate(fd, size));
}

static void
do_set_flags(void)
{
	int fd = *any_slot();

	result(fcntl(fd, F_SETFL, O_NONBLOCK | (int)shown(ONE_OF(0, 0, O_APPEND))));
}

/* O_PATH does not keep a removed file, whose size is then the last that the mount has seen. */
static int
open_stat(int fd, struct stat *st)
{
	int rc = fstat(fd, st);

	if (rc == 0 && st->st_nlink == 0 && (fcntl(fd, F_GETFL) & O_PATH) != 0)
		st->st_size = st->st_mtime = 0;
	return rc;
}

static void
do_map(void)
{
	int fd = *any_slot();
	struct stat st;
	char *map;

	if (open_stat(fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0)
		return;
	map = mmap(NULL, st.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (result(map == MAP_FAILED ? -1 : 0) != 0)
		return;
	data_note(map, st.st_size < DATA_BYTES ? st.st_size : DATA_BYTES);
	map[below(st.st_size)] = 'M';
	munmap(map, st.st_size);
}

/* Several processes take records from one descriptor while this one adds them. */
static void
do_drain(void)
{
	enum { READER_NR = 3, RECORD_NR = 40 };
	struct {
		_Atomic long nr, sum;
		_Atomic bool written;
	} *taken =
	    mmap(NULL, sizeof(*taken), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int to = (int)result(open("queue", O_WRONLY | O_CREAT | O_EXCL, 0666));
	int from = to < 0 ? -1 : open("queue", O_RDONLY);
	pid_t readers[READER_NR];

	for (int i = 0; from >= 0 && i < READER_NR; i++) {
		readers[i] = fork();
		while (readers[i] == 0) {
			bool last_try = taken->written;
			long record;

			if (read(from, &record, sizeof(record)) == sizeof(record)) {
				taken->nr++;
				taken->sum += record * record;
			} else if (last_try) {
				_exit(0);
			} else {
				sched_yield();
			}
		}
	}
	for (long record = 1; from >= 0 && record <= RECORD_NR; record++)
		CHECK(write(to, &record, sizeof(record)) == sizeof(record) && usleep(300) == 0);
	taken->written = true;
	for (int i = 0; from >= 0 && i < READER_NR; i++)
		reap(readers[i]);
	note(" %ld records, sum %ld", taken->nr, taken->sum);
	munmap(taken, sizeof(*taken));
	close(from);
	close(to);
	unlink("queue");
}

/* --- attributes --- */

static void
stat_note(long rc, const struct stat *st)
{
	if (result(rc) == 0)
		note(" mode %o links %ld owner %d:%d size %ld device %lx %s", st->st_mode,
		     (long)st->st_nlink, st->st_uid, st->st_gid,
		     S_ISDIR(st->st_mode) ? 0 : st->st_size, st->st_rdev,
		     st->st_mtime == OLD_TIME ? "old" : "changed");
}

static void
do_stat(void)
{
	const char *path = below(8) == 0 ? "." : any_path();
	int flags = (int)shown(ONE_OF(0, AT_SYMLINK_NOFOLLOW));
	struct stat st;

	stat_note(raw ? syscall(SYS_newfstatat, AT_FDCWD, path, &st, flags)
		      : fstatat(AT_FDCWD, path, &st, flags),
		  &st);
}

static void
do_fstat(void)
{
	struct stat st;

	stat_note(open_stat(*any_slot(), &st), &st);
}

static void
do_chmod(void)
{
	const char *path = any_path();

	result(chmod(path, any_mode()));
}

static void
do_chown(void)
{
	const char *path = any_path();
	uid_t uid = shown(ONE_OF(0, 0, OTHER_ID));

	result(lchown(path, uid, shown(ONE_OF(0, OTHER_ID, THIRD_ID))));
}

static void
do_set_time(void)
{
	const struct timespec old[2] = {{OLD_TIME}, {OLD_TIME}};

	result(utimensat(AT_FDCWD, below(4) == 0 ? "." : any_path(), old, 0));
}

/* The tags are those of the owner, a user, the owning group, the mask and the others. */
static void
do_set_acl(void)
{
	struct {
		uint32_t version;
		struct {
			uint16_t tag, perm;
			uint32_t id;
		} entries[5];
	} acl = {2, {{1, 7, -1}, {2, 0, 0}, {4, 7, -1}, {16, 7, -1}, {32, 7, -1}}};
	const char *path = path_to("abdde");

	acl.entries[1].perm = shown(ONE_OF(0, 5, 7));
	acl.entries[1].id = shown(ONE_OF(0, OTHER_ID));
	result(setxattr(path,
			shown(below(2)) ? "system.posix_acl_access" : "system.posix_acl_default",
			&acl, sizeof(acl), 0));
}

/* --- names --- */

static void
do_mkdir(void)
{
	const char *path = path_to("de");

	result(CALL(mkdirat, AT_FDCWD, path, any_mode()));
}

static void
do_unlink(void)
{
	result(CALL(unlinkat, AT_FDCWD, any_path(), 0));
}

static void
do_rmdir(void)
{
	result(CALL(unlinkat, AT_FDCWD, path_to("ddeea"), AT_REMOVEDIR));
}

/* If several errors apply, libdfs may choose another than the kernel. */
static void
do_rename(void)
{
	const char *names = below(5) == 0 ? "de" : "abc", *from = path_to(names),
		   *to = path_to(names);
	unsigned int flags = shown(ONE_OF(0, 0, 0, 0, RENAME_NOREPLACE, RENAME_EXCHANGE));
	long rc = CALL(renameat2, AT_FDCWD, from, AT_FDCWD, to, flags);

	if (no_mount)
		errno = EINVAL;
	result(rc);
}

static void
do_link(void)
{
	const char *from = path_to("abc"), *to = path_to("abc");

	result(link(from, to));
}

static void
do_special(void)
{
	const char *path = path_to("abc");

	if (shown(below(2)) || no_mount)
		result(symlink(below(2) ? "a" : "b", path));
	else
		result(mknod(path, S_IFCHR | 0666, makedev(1, 3))); /* /dev/null */
}

static void
do_list(void)
{
	DIR *dir = opendir(below(2) ? "." : path_to("de"));
	unsigned int sum = 0;

	if (result(dir == NULL ? -1 : 0) != 0)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		sum += e->d_name[0] * e->d_name[0] * (e->d_type + 1);
	note(" sum %u", sum);
	closedir(dir);
}

/* Bind a file of another file system over a name, or a directory read-only over itself. */
static void
do_bind(void)
{
	bool is_dir = below(3) == 0;
	const char *path = path_to(is_dir ? "de" : "c");

	if (result(mount(is_dir ? path : "other/file", path, NULL, MS_BIND, NULL)) == 0 && is_dir)
		result(mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NODEV, NULL));
}

static void
do_unbind(void)
{
	result(umount2(path_to("ccde"), MNT_DETACH));
}

/* --- the process --- */

static void
do_become(void)
{
	const gid_t group = shown(ONE_OF(0, OTHER_ID, THIRD_ID));
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
	uid_t uid = shown(ONE_OF(0, 0, 0, OTHER_ID));

	setfsuid(0);
	CHECK(syscall(SYS_capget, &header, sets) == 0);
	sets[0].effective = sets[0].permitted;
	if (shown(below(3) == 0))
		sets[0].effective &=
		    ~(CAP_TO_MASK(CAP_DAC_OVERRIDE) | CAP_TO_MASK(CAP_DAC_READ_SEARCH) |
		      CAP_TO_MASK(CAP_FOWNER) | CAP_TO_MASK(CAP_FSETID));
	CHECK(syscall(SYS_capset, &header, sets) == 0 && syscall(SYS_setgroups, 1, &group) == 0);
	setfsgid(shown(ONE_OF(0, 0, OTHER_ID)));
	setfsuid(uid);
}

static void
do_umask(void)
{
	umask(shown(ONE_OF(0, 0, 022, 077)));
}

static void
do_limit(void)
{
	const struct rlimit limit = {shown(ONE_OF(-1, -1, -1, 4500, 80000)), RLIM_INFINITY};

	result(CALL(setrlimit, RLIMIT_FSIZE, &limit));
}

/* The child takes the place of the next process, which ends. */
static void
do_fork(void)
{
	int next = (self + 1) % PROCESS_NR;
	pid_t pid;

	all->replaced[next] = true;
	sem_post(&all->turns[next]);
	sem_wait(&all->turns[self]);
	pid = fork();
	if (pid != 0)
		reap(pid);
	else if (fork() != 0) /* the first process is to wait for it */
		_exit(0);
	else
		self = next;
}

/* --- taking turns --- */

enum needs { NOTHING, MAIN_THREAD, MOUNT };

static const struct call {
	const char *name;
	void (*run)(void);
	unsigned int weight;
	enum needs needs;
} calls[] = {
    {"open", do_open, 60},
    {"close", do_close, 16},
    {"dup", do_dup, 4},
    {"read", do_read, 50},
    {"write", do_write, 50},
    {"seek", do_seek, 20},
    {"resize", do_resize, 8},
    {"set flags", do_set_flags, 2},
    {"map", do_map, 3, MOUNT},
    {"drain", do_drain, 1, MAIN_THREAD},
    {"stat", do_stat, 70},
    {"fstat", do_fstat, 16},
    {"chmod", do_chmod, 10},
    {"chown", do_chown, 6},
    {"set time", do_set_time, 12},
    {"set acl", do_set_acl, 4, MOUNT},
    {"mkdir", do_mkdir, 20},
    {"unlink", do_unlink, 40},
    {"rmdir", do_rmdir, 12},
    {"rename", do_rename, 24},
    {"link", do_link, 24, MOUNT},
    {"special", do_special, 8},
    {"list", do_list, 6},
    {"bind", do_bind, 3, MOUNT},
    {"unbind", do_unbind, 12, MOUNT},
    {"become", do_become, 16, MAIN_THREAD},
    {"umask", do_umask, 4},
    {"limit", do_limit, 5},
    {"fork", do_fork, 3, MAIN_THREAD},
};

static void *
thread_run(void *arg)
{
	((const struct call *)arg)->run();
	return NULL;
}

static void *
cancelled_run(void *arg)
{
	pthread_cancel(pthread_self());
	return thread_run(arg);
}

static void
run_in_thread(const struct call *call, bool cancelled)
{
	pthread_attr_t attr;
	pthread_t thread;
	void *value;

	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, cancelled ? 1 << 20 : PTHREAD_STACK_MIN);
	CHECK(pthread_create(&thread, &attr, cancelled ? cancelled_run : thread_run,
			     (void *)call) == 0);
	CHECK(pthread_join(thread, &value) == 0);
	if (value == PTHREAD_CANCELED)
		note(" cancelled");
}

static void
step(void)
{
	enum { SMALL_STACK, CANCELLED, FIRST_RAW, LAST_RAW = 8, WAY_NR = 40 };
	unsigned int total = 0, pick, way = below(WAY_NR);
	const struct call *call = calls;

	for (size_t i = 0; i < COUNT(calls); i++)
		total += calls[i].weight;
	for (pick = below(total); pick >= call->weight; call++)
		pick -= call->weight;
	if (call->needs == MOUNT && no_mount)
		return;
	if (call->needs == MAIN_THREAD || (way >= FIRST_RAW && no_mount))
		way = WAY_NR;
	/* Before glibc 2.36, the fortified read() is no cancellation point. */
	if (way == CANCELLED && !__GLIBC_PREREQ(2, 36))
		way = WAY_NR;
	raw = way >= FIRST_RAW && way <= LAST_RAW;
	note("\n%ld: process %d: %s%s", all->step++, self,
	     raw                  ? "raw "
	     : way == SMALL_STACK ? "small stack "
				  : "",
	     call->name);
	if (way < FIRST_RAW)
		run_in_thread(call, way == CANCELLED);
	else
		call->run();
}

static void
process_run(void)
{
	for (;;) {
		int me = self;

		sem_wait(&all->turns[me]);
		if (all->replaced[me]) {
			all->replaced[me] = false;
			sem_post(&all->turns[(me + PROCESS_NR - 1) % PROCESS_NR]);
			exit(0);
		}
		if (all->step == all->step_nr) {
			sem_post(&all->turns[(me + 1) % PROCESS_NR]);
			exit(0);
		}
		step();
		if (self == me)
			sem_post(&all->turns[below(3) == 0 ? (int)below(PROCESS_NR) : me]);
	}
}

static void
world_make(void)
{
	int fd;

	umask(0);
	signal(SIGXFSZ, SIG_IGN);
	CHECK(chmod(".", 0777) == 0);
	if (no_mount)
		return;
	CHECK(mkdir("other", 0777) == 0);
	CHECK(mount("tmpfs", "other", "tmpfs", MS_NODEV, NULL) == 0);
	fd = create("other/file");
	put(fd, "of another file system");
	close(fd);
}

static void
interrupted(int sig)
{
}

int
main(int argc, char **argv)
{
	long step_nr = argc >= 3 ? strtol(argv[2], NULL, 10) : 0;
	pid_t group = 0;
	int status = 0;

	CHECK(step_nr > 0);
	all = mmap(NULL, sizeof(*all) + (step_nr + 2) * LINE_BYTES, PROT_READ | PROT_WRITE,
		   MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	CHECK(all != MAP_FAILED && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0);
	all->random = strtoull(argv[1], NULL, 10);
	all->step_nr = step_nr;
	no_mount = argc > 3;
	world_make();
	note("seed %s", argv[1]);
	for (self = 0; self < PROCESS_NR; self++)
		sem_init(&all->turns[self], 1, 0);
	for (self = 0; self < PROCESS_NR; self++) {
		pid_t pid = fork();

		if (pid == 0)
			process_run();
		group = group != 0 ? group : pid;
		CHECK(pid > 0 && setpgid(pid, group) == 0);
	}
	sigaction(SIGTERM, &(struct sigaction){.sa_handler = interrupted}, NULL);
	sem_post(&all->turns[0]);
	while (status == 0 && wait(&status) > 0)
		;
	if (status == 0 && errno == EINTR)
		status = SIGTERM;
	if (status != 0)
		kill(-group, SIGKILL);
	printf("%s\nstatus %#x\n", all->text, status);
	return status != 0;
}
