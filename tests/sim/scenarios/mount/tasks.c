/* The tasks and the device of the scripted kernel, and what dfuse sees of them (kernel/kernel.h).
 */
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "base/hash.h"
#include "internal.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/takeover/takeover.h"

enum { FIRST_TID = 1000, OWN_FD = 100, SHORT_DELAY_NS = 2000000, LONG_DELAY_NS = 30000000 };

struct kernel kernel;

[[gnu::format(printf, 1, 2)]] static void
trace(const char *format, ...)
{
	va_list args;

	if (getenv("SIM_REQUESTS") == NULL)
		return;
	printf("%.1f ms, size %lu, thread %d: ", (double)dfuse_now_ns() / MS_NS, kernel_size(),
	       task_self() != NULL ? task_self()->tid : 0);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	putchar('\n');
}

/* --- tasks --- */

static uint64_t
draw(uint64_t below)
{
	static uint64_t nr;

	return hash_combine(hash_u64(kernel.conf.seed), ++nr) % below;
}

static struct task *
task_find(pid_t tid)
{
	struct task *t = kernel.tasks;

	while (t != NULL && (t->has_ended || (tid != 0 ? t->tid != tid : t->job != dc_job_self())))
		t = t->next;
	return t;
}

/* NULL in a job of dfuse. */
struct task *
task_self(void)
{
	return task_find(0);
}

static void
task_run(void *arg)
{
	struct task *t = arg;

	t->job = dc_job_self();
	t->fn(t->arg);
	t->has_ended = true;
	for (struct task **link = &kernel.tasks; *link != NULL; link = &(*link)->next)
		if (*link == t) {
			*link = t->next;
			break;
		}
}

static struct task *
task_create(void (*fn)(void *arg), void *arg, bool is_own)
{
	static pid_t last_tid = FIRST_TID;
	struct task *t = malloc(sizeof(*t));

	CHECK(t != NULL);
	*t = (struct task){
	    .next = kernel.tasks, .tid = ++last_tid, .is_own = is_own, .fn = fn, .arg = arg};
	kernel.tasks = t;
	CHECK(job_start_on(kernel.d->server->workers, task_run, t, true) == 0);
	return t;
}

struct task *
task_start(void (*fn)(void *arg), void *arg)
{
	return task_create(fn, arg, false);
}

bool
task_has_ended(const struct task *t)
{
	return t->has_ended;
}

void
tasks_wake(void)
{
	worker_wake(kernel.d->server->workers, &kernel);
}

void
task_await(bool (*wakes)(const void *arg), const void *arg)
{
	struct task *t = task_self();

	while (!wakes(arg)) {
		CHECK(t != NULL); /* a thread that serves requests must never wait in the kernel */
		t->wakes = wakes;
		t->wakes_arg = arg;
		job_wait(&kernel, SECOND_NS);
		t->wakes = NULL;
	}
}

static bool
is_false(const void *flag)
{
	return !*(const bool *)flag;
}

static bool
is_true(const void *flag)
{
	return *(const bool *)flag;
}

void
task_await_false(const bool *flag)
{
	task_await(is_false, flag);
}

void
task_sleep(uint64_t ns)
{
	struct task *t = task_self();

	t->wakes = is_true;
	t->wakes_arg = &t->has_ended;
	dc_sleep(ns);
	t->wakes = NULL;
}

void
task_hold(struct task *t, enum point point)
{
	t->hold = point;
}

void
own_task_trap(enum point point)
{
	kernel.trap = point;
	kernel.trapped = NULL;
}

struct task *
own_task_trapped(void)
{
	return kernel.trapped;
}

void
own_tasks_stop_at(enum point point)
{
	kernel.own_stop = point;
	for (struct task *t = kernel.tasks; t != NULL; t = t->next)
		if (t->is_own && t->is_held)
			task_release(t);
}

bool
task_is_held(const struct task *t)
{
	return t->is_held;
}

void
task_release(struct task *t)
{
	trace("release of %d", t->tid);
	t->hold = AT_NO_POINT;
	t->is_held = false;
	tasks_wake();
}

void
preempt(enum point point)
{
	struct task *t = task_self();

	if (t == NULL)
		return;
	if (t->is_own && kernel.trap == point) {
		kernel.trap = AT_NO_POINT;
		kernel.trapped = t;
		t->hold = point;
	}
	t->is_held = t->hold == point || (t->is_own && kernel.own_stop == point);
	while (t->is_held)
		job_wait(&kernel, SECOND_NS);
	if (draw(100) < kernel.conf.delay_percent)
		dc_sleep(1 + draw(draw(20) == 0 ? LONG_DELAY_NS : SHORT_DELAY_NS));
}

void
syscall_enter(long number, const struct file *f, unsigned long len, unsigned long off)
{
	struct task *t = task_self();

	t->syscall = number;
	memcpy(t->args, (unsigned long[6]){f != NULL ? f->fd : 0, 0, len, off}, sizeof(t->args));
}

long
syscall_leave(long result)
{
	task_self()->syscall = -1;
	task_self()->ticks++;
	return result;
}

/* --- the device --- */

struct request *
request_send(uint32_t opcode, uint64_t node_id, const void *in, size_t in_bytes, const void *data,
	     size_t data_bytes, void (*end)(struct request *r), void *arg)
{
	static uint64_t last_unique;
	const size_t len = sizeof(struct fuse_in_header) + in_bytes + data_bytes;
	struct fuse_in_header *header = malloc(len);
	struct request *r = malloc(sizeof(*r));
	const struct task *t = task_self();
	const bool is_writeback = opcode == FUSE_WRITE && end != NULL;
	const bool is_named =
	    t != NULL && !is_writeback && (t->is_own || kernel.conf.sight < HIDDEN);

	CHECK(header != NULL && r != NULL);
	*r = (struct request){
	    .next = kernel.requests, .unique = last_unique += 2, .end = end, .arg = arg};
	kernel.requests = r;
	*header = (struct fuse_in_header){.len = len,
					  .opcode = opcode,
					  .unique = r->unique,
					  .nodeid = node_id,
					  .pid = is_named ? t->tid : 0};
	memcpy(mempcpy(header + 1, in ?: "", in_bytes), data ?: "", data_bytes);
	trace("request %lu has opcode %u", r->unique, opcode);
	request_start(kernel.d->server->workers, header, NULL);
	free(header);
	return r;
}

ssize_t
request_call(uint32_t opcode, uint64_t node_id, const void *in, size_t in_bytes, const void *data,
	     size_t data_bytes, void *out, size_t out_bytes)
{
	struct request *r;
	ssize_t rc;

	preempt(AT_REQUEST);
	r = request_send(opcode, node_id, in, in_bytes, data, data_bytes, NULL, NULL);
	task_await(is_true, &r->is_answered);
	preempt(AT_ANSWER);
	rc = r->error != 0 ? r->error : (ssize_t)r->out_bytes;
	if (out != NULL)
		memcpy(out, r->out, MIN(r->out_bytes, out_bytes));
	free(r->out);
	free(r);
	return rc;
}

static void
answer_take(const struct fuse_out_header *out, char *body, size_t bytes)
{
	struct request **link = &kernel.requests, *r;

	while ((r = *link) != NULL && r->unique != out->unique)
		link = &r->next;
	CHECK(r != NULL);
	trace("request %lu gets %d and %zu bytes", r->unique, out->error, bytes);
	*link = r->next;
	r->is_answered = true;
	r->error = out->error;
	r->out = body;
	r->out_bytes = bytes;
	if (r->end != NULL) {
		r->end(r);
		free(body);
		free(r);
	}
	tasks_wake();
}

static void
notification_take(int code, const void *body)
{
	const struct fuse_notify_inval_inode_out *inval = body;
	const struct fuse_notify_store_out *store = body;

	preempt(AT_NOTIFICATION);
	kernel.notification_nr++;
	if (code == FUSE_NOTIFY_INVAL_INODE)
		trace("drop of %ld bytes at %ld", inval->len, inval->off);
	else
		trace("notification %d", code);
	if (code == FUSE_NOTIFY_INVAL_INODE && inval->ino == kernel.node_id)
		inode_invalidate(inval->off, inval->len);
	else if (code == FUSE_NOTIFY_STORE && store->nodeid == kernel.node_id)
		inode_store_nothing(store->offset);
}

ssize_t
device_write(int fd, const struct iovec *iov, int nr)
{
	const struct fuse_out_header out = *(const struct fuse_out_header *)iov->iov_base;
	char *body = calloc(1, out.len);
	size_t bytes = 0;

	CHECK(body != NULL);
	for (int i = 0; i < nr; i++) {
		const size_t skip = i == 0 ? sizeof(out) : 0;

		if (iov[i].iov_base != NULL)
			memcpy(body + bytes, (char *)iov[i].iov_base + skip, iov[i].iov_len - skip);
		bytes += iov[i].iov_len - skip;
	}
	if (out.unique != 0) {
		answer_take(&out, body, bytes);
	} else {
		notification_take(out.error, body);
		free(body);
	}
	return out.len;
}

bool
device_has_request(int fd)
{
	return false;
}

uint64_t
dfuse_now_ns(void)
{
	return dc_clock_ns(false);
}

uint64_t
kernel_now_ns(void)
{
	return dfuse_now_ns();
}

uint32_t
kernel_load_nr(void)
{
	return kernel.load_nr;
}

uint32_t
kernel_notification_nr(void)
{
	return kernel.notification_nr;
}

/* --- dfuse's threads --- */

struct sending {
	struct notifier *notifier;
	struct notice *notice;
};

static void
sender_run(void *arg)
{
	const struct sending s = *(struct sending *)arg;
	struct notifier *t = s.notifier;

	free(arg);
	notice_send(t, s.notice);
	job_wake(job_worker());
	while (t->first != NULL) {
		struct notice *notice = t->first;

		t->first = notice->next;
		notice_send(t, notice);
		job_wake(job_worker());
	}
	t->thread_nr--;
}

void
own_tasks_refuse(bool refuses)
{
	kernel.refuses_threads = refuses;
}

bool
notifier_grow(struct notifier *t)
{
	struct sending *s;

	if (t->first == NULL || !notifier_lacks_thread(t))
		return true;
	if (kernel.refuses_threads)
		return false;
	s = malloc(sizeof(*s));
	CHECK(s != NULL);
	*s = (struct sending){t, t->first};
	t->first = t->first->next;
	t->thread_nr++;
	task_create(sender_run, s, true);
	return true;
}

bool
notifier_queue(struct notifier *t, struct notice *notice)
{
	struct notice **link = &t->first;

	t->d = kernel.d;
	t->d->notice_nr++;
	notice->next = NULL;
	t->unsent_nr++;
	while (*link != NULL)
		link = &(*link)->next;
	*link = notice;
	notifier_grow(t);
	return true;
}

void
notify_relay(struct dfuse *d, void (*send)(struct dfuse *d, void *arg), void *arg)
{
	send(d, arg);
}

/* Only the start, the end and the crash of a real mount call these. */
int
notifier_start(struct dfuse *d)
{
	abort();
}

void
notifier_dismiss(struct dfuse *d)
{
	abort();
}

void
notifier_stop(struct dfuse *d)
{
	abort();
}

bool
notifiers_halt(void)
{
	abort();
}

pid_t
thread_self(void)
{
	return task_self()->tid;
}

bool
thread_is_own(pid_t tid)
{
	return tid > 0 && task_find(tid) != NULL && task_find(tid)->is_own;
}

bool
thread_is_gone(pid_t tid)
{
	return task_find(tid) == NULL;
}

void
thread_sleep_ms(int ms)
{
	task_sleep(ms * MS_NS);
}

/* --- dfuse's calls on its own mount --- */

static bool
path_walk(const char *path)
{
	static bool has_alias;
	int tid, fd;

	CHECK(task_self() != NULL && task_self()->is_own && kernel.conf.sight != PASSED);
	if (sscanf(path, "/proc/%d/fd/%d", &tid, &fd) == 2)
		return task_find(tid) != NULL && kernel.files[fd] != NULL;
	CHECK(strncmp(path, MOUNT_POINT "/", sizeof(MOUNT_POINT)) == 0);
	has_alias = has_alias || inode_lookup(path + sizeof(MOUNT_POINT)) == 0;
	return has_alias;
}

bool
kernel_stat(const char *path, bool asks, struct path_status *ret_status)
{
	if (!path_walk(path))
		return false;
	*ret_status = (struct path_status){MOUNT_DEVICE, kernel.ino, kernel_size()};
	if (!asks)
		preempt(AT_STAT_END);
	return !asks || inode_getattr(NULL, &ret_status->size) == 0;
}

int
kernel_look_up(const char *path, bool asks)
{
	return ENOENT; /* the model has no directory to move */
}

void
kernel_pass_lock(const char *path)
{
	if (path_walk(path))
		inode_pass_lock();
}

static struct file own_file = {.flags = O_RDONLY};

int
kernel_open(const char *path)
{
	return path_walk(path) && inode_open(&own_file) == 0 ? OWN_FD : -1;
}

void
kernel_write_back(int fd)
{
	inode_write_back(kernel.conf.release == LINUX_NEWEST);
}

void
kernel_close(int fd)
{
	inode_close(&own_file);
}

/* --- /proc --- */

static const struct task *
task_of_path(const char *path, const char **ret_name)
{
	int tid = 0, len = 0;

	if (sscanf(path, "/proc/%d/%n", &tid, &len) != 1)
		sscanf(path, "/proc/self/task/%d/%n", &tid, &len);
	*ret_name = path + len;
	return tid > 0 ? task_find(tid) : NULL;
}

bool
proc_read(const char *path, char *text, size_t bytes, int *ret_err)
{
	const char *name;
	const struct task *t = task_of_path(path, &name);
	const bool runs = t != NULL && (t->wakes == NULL || t->wakes(t->wakes_arg));
	int fd;

	*ret_err = 0;
	text[0] = '\0';
	if (t == NULL)
		*ret_err = ENOENT;
	else if (strcmp(name, "stat") == 0)
		snprintf(text, bytes, "%d (task) %c 1 1 1 0 -1 0 0 0 0 0 %ld 0", t->tid,
			 runs ? 'R' : 'S', t->ticks);
	else if (strcmp(name, "status") == 0)
		snprintf(text, bytes, "Tgid:\t%d\nPPid:\t0\nNSpid:\t%d\n", t->tid, t->tid);
	else if (sscanf(name, "fdinfo/%d", &fd) == 1 && fd < DESCRIPTOR_NR &&
		 kernel.files[fd] != NULL)
		snprintf(text, bytes, "pos:\t%ld\nino:\t%lu\n", kernel.files[fd]->position,
			 kernel.ino);
	else if (strcmp(name, "maps") == 0 && kernel.pinned != NULL && kernel.conf.sight == TRACED)
		snprintf(text, bytes, "%lx-%lx rw-s %x 0:%x %lu\n", (uintptr_t)kernel.pinned,
			 (uintptr_t)kernel.pinned + PAGE_BYTES, kernel.pinned_idx * PAGE_BYTES,
			 MOUNT_DEVICE, kernel.ino);
	else if (strcmp(name, "syscall") != 0)
		*ret_err = ENOENT;
	else if (kernel.conf.sight != TRACED)
		*ret_err = EPERM;
	else if (runs)
		snprintf(text, bytes, "running\n");
	else if (t->syscall <= 0)
		snprintf(text, bytes, "-1 0x1 0x1\n");
	else
		snprintf(text, bytes, "%ld %#lx %#lx %#lx %#lx 0 %#lx 0x1 0x1\n", t->syscall,
			 t->args[0], t->args[1], t->args[2], t->args[3], t->args[5]);
	return *ret_err != ENOENT;
}

/* All tasks are root's, and in the first user namespace, which has this number. */
int
proc_stat(const char *path, uint64_t *ret_ino, uid_t *ret_uid)
{
	*ret_ino = 0xeffffffd;
	*ret_uid = 0;
	return strncmp(path, "/proc/0", strlen("/proc/0")) == 0 ? ENOENT : 0;
}

FILE *
proc_open(const char *path)
{
	static char text[256];

	return proc_read(path, text, sizeof(text), &(int){0}) ? fmemopen(text, strlen(text), "r")
							      : NULL;
}

bool
proc_list(const char *path, long *position, bool (*visit)(int number, void *arg), void *arg)
{
	const char *name;
	bool goes_on = true;

	*position = 0;
	if (strcmp(path, "/proc/self/task") == 0) {
		for (const struct task *t = kernel.tasks; goes_on && t != NULL; t = t->next)
			goes_on = !t->is_own || visit(t->tid, arg);
		return true;
	}
	if (task_of_path(path, &name) == NULL)
		return false;
	for (int fd = 0; goes_on && fd < DESCRIPTOR_NR; fd++)
		goes_on = kernel.files[fd] == NULL || visit(fd, arg);
	return true;
}

size_t
proc_memory_read(pid_t tid, unsigned long address, void *buf, size_t bytes)
{
	return 0;
}

void
memory_page_out(const void *from)
{
	kernel.paged_out = (uintptr_t)from;
}

bool
proc_is_resident(pid_t tid, uintptr_t address, size_t len)
{
	return kernel.paged_out == 0 || address + len <= kernel.paged_out;
}

bool
proc_parts_read(pid_t tid, uintptr_t address, const struct iovec parts[static 2])
{
	const char *from = (const char *)address; /* NOLINT(performance-no-int-to-ptr) */

	/* The fault could wait for the program, which waits for dfuse. */
	CHECK(proc_is_resident(tid, address, parts[0].iov_len + parts[1].iov_len));
	memcpy(parts[0].iov_base, from, parts[0].iov_len);
	memcpy(parts[1].iov_base, from + parts[0].iov_len, parts[1].iov_len);
	return true;
}

uint64_t
thread_file_size_limit(pid_t tid)
{
	return UINT64_MAX;
}

/* --- mounting --- */

static void
session_begin(void *name)
{
	static const struct offer {
		uint32_t major, minor, max_readahead, flags, flags2, unused[11];
	} offers[RELEASE_NR] = {[LINUX_5_14] = {7, 34, 128 << 10, 0x3fffffff},
				[LINUX_6_1] = {7, 37, 128 << 10, 0x7fffffff, 0x3},
				[LINUX_NEWEST] = {7, 45, 128 << 10, 0x7fffffff, 0x1ff}};
	char err[256];

	CHECK(volume_home(kernel.d, err, sizeof(err)) == 0);
	CHECK(request_call(FUSE_INIT, 0, &offers[kernel.conf.release], sizeof(*offers), NULL, 0,
			   NULL, 0) > 0);
	CHECK(inode_lookup(name) == 0);
}

/* Under such a limit the state is small, and needs no file. */
static void
small_state_create(void)
{
	struct rlimit limit;

	CHECK(getrlimit(RLIMIT_FSIZE, &limit) == 0);
	CHECK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, limit.rlim_max}) == 0);
	CHECK(state_create() == 0 && setrlimit(RLIMIT_FSIZE, &limit) == 0);
}

void
kernel_mount(const struct kernel_conf *conf, const char *name)
{
	struct dfuse_conf options = {
	    .mountpoint = (char *)(conf->sight == PASSED ? "/dev/fd/3" : MOUNT_POINT),
	    .pool = (char *)"tank",
	    .cont = (char *)"home"};
	struct dfuse *d = kernel.d = dfuse_create(&options, -1);
	const struct task *t;

	kernel.conf = *conf;
	small_state_create();
	CHECK(d != NULL && mappings_init(d) == 0 && kernel_cache_init(d) == 0);
	d->sees_callers = conf->sight != PASSED;
	d->device = conf->sight != PASSED ? MOUNT_DEVICE : 0;
	session_create(d);
	CHECK(d->session != NULL && fuse_session_mount(d->session, "/dev/fd/1") == 0);
	CHECK(server_create(d, 1) != NULL && replies_intercept(d) == 0);
	d->server->workers->event_fd = -1;
	t = task_start(session_begin, (void *)name);
	while (!task_has_ended(t))
		dc_sleep(MS_NS);
}
