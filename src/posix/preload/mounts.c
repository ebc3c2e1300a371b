/*
 * The dfuse mounts that the process meets, found by their device numbers, and the requests to
 * their daemons. The library keeps no descriptor on a mount.
 */
#include <string.h>
#include <sys/fsuid.h>
#include <sys/shm.h>
#include <sys/sysmacros.h>

#include "posix/preload/preload.h"

enum { MINOR_NR = 1 << 20 };
#define USING_MOUNT "using the mount, which is slower"

static struct mount *_Atomic mounts;
/* By minor number: file systems without a device that turned out not to be dfuse. */
static _Atomic uint64_t foreign[MINOR_NR / 64];

struct mount *
mount_first(void)
{
	return atomic_load(&mounts);
}

bool
mount_possible(dev_t dev)
{
	return major(dev) == 0 && minor(dev) < MINOR_NR &&
	       (foreign[minor(dev) / 64] >> minor(dev) % 64 & 1) == 0;
}

bool
mount_alive(const struct mount *m)
{
	return m->shared != NULL && m->state->serves == IL_VERSION && il_is_held(&m->state->alive);
}

/* A later mount may have the device number of one that has ended. */
static struct mount *
mount_listed(dev_t dev)
{
	for (struct mount *m = mount_first(); m != NULL; m = m->next)
		if (m->dev == dev && !m->retired)
			return m;
	return NULL;
}

struct mount *
mount_known(dev_t dev)
{
	struct mount *m = mount_listed(dev);

	return m != NULL && mount_alive(m) ? m : NULL;
}

bool
mount_met(dev_t dev)
{
	return mount_listed(dev) != NULL;
}

/* With an invalid id, setfsuid() and setfsgid() only return the present one. */
bool
mount_same_user(const struct mount *m)
{
	return m->same_ids && (uid_t)setfsuid((uid_t)-1) == m->info.uid &&
	       (gid_t)setfsgid((gid_t)-1) == m->info.gid;
}

ssize_t
mount_ask(struct spot spot, const char *request, void *reply, size_t len)
{
	char path[PATH_MAX + 32];

	if (spot.path == NULL)
		return REAL(fgetxattr)(spot.fd, request, reply, len);
	if (spot.path[0] == '/' || (spot.fd == AT_FDCWD && spot.path[0] != '\0'))
		return REAL(getxattr)(spot.path, request, reply, len);
	if (spot.fd == AT_FDCWD)
		return REAL(getxattr)("/proc/thread-self/cwd", request, reply, len);
	snprintf(path, sizeof(path), "/proc/thread-self/fd/%d/%s", spot.fd, spot.path);
	return REAL(getxattr)(path, request, reply, len);
}

/* Attach a segment of shared memory, if it has this size and begins with this cookie. Otherwise
 * return NULL. */
static void *
segment_attach(int id, size_t bytes, int flags, uint64_t cookie)
{
	struct shmid_ds ds;
	uint64_t *segment;

	if (shmctl(id, IPC_STAT, &ds) != 0 || ds.shm_segsz != bytes)
		return NULL;
	segment = shmat(id, NULL, flags);
	if ((intptr_t)segment == -1)
		return NULL;
	if (*segment == cookie)
		return segment;
	shmdt(segment);
	return NULL;
}

/* Is this process a guest, which gets no handles from dfuse and opens the container itself? */
static bool
is_guest(const struct mount *m)
{
	return m->info.cont[0] != '\0';
}

static const char *
refusal_text(const struct il_mount *info)
{
	switch (info->refusal) {
	case IL_NOT_OWNER:
		return "another user has mounted it, or this process has another mount "
		       "namespace; mount the container yourself for direct access";
	case IL_NO_CONTAINER:
		return "it is mounted without a container; name one for direct access";
	case IL_NO_MEMORY:
		return "dfuse got no shared memory; raise kernel.shmmni and mount it again";
	default:
		return "its dfuse is in another IPC namespace; share that one for direct access";
	}
}

/* Add the mount to the list. Returns false if another thread has added one for this device
 * first. */
static bool
mount_publish(struct mount *m)
{
	do {
		m->next = mount_first();
		if (mount_listed(m->dev) != NULL)
			return false;
	} while (!atomic_compare_exchange_strong(&mounts, &m->next, m));
	return true;
}

static void
mount_add(dev_t dev, struct spot spot, const struct il_mount *info)
{
	struct mount *m = calloc(1, sizeof(*m));
	pid_t tid;

	if (m == NULL)
		return;
	m->dev = dev;
	m->other_tids =
	    mount_ask(spot, IL_XATTR_CALLER, &tid, sizeof(tid)) == sizeof(tid) && tid != gettid();
	m->info = *info;
	m->info.path[sizeof(m->info.path) - 1] = '\0';
	m->info.agent_dir[sizeof(m->info.agent_dir) - 1] = '\0';
	m->same_ids = !is_guest(m); /* calls by name need the memory of the owner */
	m->same_ids = mount_same_user(m);
	if (info->refusal == IL_ALLOWED)
		m->state =
		    segment_attach(info->state_shm_id, sizeof(*m->state), SHM_RDONLY, info->cookie);
	if (m->state != NULL)
		m->shared = segment_attach(info->shm_id, sizeof(*m->shared), 0, info->cookie);
	if (!mount_publish(m)) {
		if (m->shared != NULL)
			shmdt(m->shared);
		if (m->state != NULL)
			shmdt(m->state);
		free(m);
		return;
	}
	if (m->shared == NULL)
		say("cannot bypass %s: %s; " USING_MOUNT, m->info.path, refusal_text(info));
	else
		streams_hook();
	report_begin();
}

/* Ask whether a dfuse serves this device, and add its mount if so. `ended` is the mount that had
 * this device number before, or NULL. */
static void
mount_probe(dev_t dev, struct spot spot, const struct mount *ended)
{
	struct il_mount info = {0};
	ssize_t len = mount_ask(spot, IL_XATTR_MOUNT, &info, sizeof(info));

	if (len == sizeof(info) && info.version == IL_VERSION) {
		mount_add(dev, spot, &info);
		return;
	}
	if (len < 0 && (errno == ENOTCONN || errno == ECONNABORTED) && ended != NULL)
		say("the dfuse of %s has ended; unmount it with `fusermount3 -uz` and mount it "
		    "again",
		    ended->info.path);
	else if (len >= 0 || errno == ERANGE)
		say("a dfuse of another version serves this path; preload the library that belongs "
		    "to it; " USING_MOUNT);
	if (len >= 0 || errno == ERANGE || errno == ENODATA || errno == ENOTSUP)
		foreign[minor(dev) / 64] |= 1ULL << minor(dev) % 64;
}

struct search {
	dev_t dev;
	struct spot spot;
	struct mount *ended;
};

static void
search_run(void *arg)
{
	struct search *s = arg;

	if (s->ended != NULL && atomic_exchange(&s->ended->retired, true))
		s->ended = NULL;
	if (mount_possible(s->dev))
		mount_probe(s->dev, s->spot, s->ended);
}

struct mount *
mount_find(dev_t dev, struct spot spot)
{
	struct mount *m = mount_listed(dev);
	struct search s = {.dev = dev, .spot = spot, .ended = m};

	if (m != NULL && (m->shared == NULL || mount_alive(m)))
		return m->shared != NULL ? m : NULL;
	if (guard_current != NULL)
		search_run(&s);
	else
		guard_run(search_run, &s);
	return mount_known(dev);
}

static ssize_t
handle_ask(const struct mount *m, struct spot spot, const char *request, void *buf)
{
	char proven[64];

	snprintf(proven, sizeof(proven), "%s" IL_SECRET_FORMAT, request, m->shared->secret);
	return mount_ask(spot, proven, buf, IL_HANDLE_BYTES);
}

/* Import dfuse's handles. The process then needs none of its own, and leaves none when it dies.
 * Returns what has failed, or NULL. */
static const char *
handles_import(const struct mount *m, struct spot spot, void *buf, dfs_t **ret_dfs)
{
	static const char *const requests[] = {IL_XATTR_POOL, IL_XATTR_CONT, IL_XATTR_DFS};
	daos_handle_t poh = DAOS_HDL_INVAL, coh = DAOS_HDL_INVAL;

	for (int i = 0; i < 3; i++) {
		ssize_t len = handle_ask(m, spot, requests[i], buf);
		d_iov_t global = {.iov_buf = buf, .iov_buf_len = len, .iov_len = len};
		int rc;

		if (len < 0)
			return strerror(errno);
		if (i == 0)
			rc = libdfs.daos_pool_global2local(global, &poh);
		else if (i == 1)
			rc = libdfs.daos_cont_global2local(poh, global, &coh);
		else
			rc = libdfs.dfs_global2local(poh, coh, DFS_UNBUFFERED, global, ret_dfs);
		if (rc != 0)
			return rc < 0 ? libdfs.d_errdesc(rc) : strerror(rc);
	}
	libdfs.dfs_help(*ret_dfs);
	return NULL;
}

/* A guest gets none of the owner's rights, so the servers apply the container's ACL. */
static dfs_t *
guest_connect(const struct mount *m)
{
	dfs_t *dfs;
	int err = libdfs.dfs_connect_checked(m->info.pool, m->info.cont, O_RDWR, &dfs);

	if (err == EPERM || err == EACCES)
		err = libdfs.dfs_connect_checked(m->info.pool, m->info.cont, O_RDONLY, &dfs);
	if (err != 0) {
		say("cannot bypass %s: another user has mounted it or it shares no handles with "
		    "this process, and you cannot open its container (%s); direct access needs an "
		    "entry in the ACLs of pool and container; " USING_MOUNT,
		    m->info.path, strerror(err));
		return NULL;
	}
	libdfs.dfs_help(dfs);
	return dfs;
}

/* Are enough descriptors free? With fewer, connections would take some that the program counts
 * on. */
static bool
descriptors_suffice(void)
{
	int nr = descriptors_free_nr(DESCRIPTORS_MIN);

	if (nr < DESCRIPTORS_MIN)
		say("this process may open only %d more files, and direct access needs %d; raise "
		    "'ulimit -n'; " USING_MOUNT,
		    nr, DESCRIPTORS_MIN);
	return nr >= DESCRIPTORS_MIN;
}

static dfs_t *
mount_connect(const struct mount *m, struct spot spot)
{
	const char *problem;
	dfs_t *dfs = NULL;
	void *buf;

	if (!descriptors_suffice() || !libdfs_agent_check(m->info.agent_dir, USING_MOUNT) ||
	    !libdfs_load(USING_MOUNT))
		return NULL;
	if (m->info.hard)
		libdfs.dc_wait_without_limit();
	if (is_guest(m))
		return guest_connect(m);
	libdfs.dc_caller_job_default(job_name());
	buf = malloc(IL_HANDLE_BYTES);
	problem = buf == NULL ? strerror(ENOMEM) : handles_import(m, spot, buf, &dfs);
	free(buf);
	if (problem != NULL)
		say("cannot reach the container of %s: %s; check that `daos pool query` works "
		    "here; " USING_MOUNT,
		    m->info.path, problem);
	return dfs;
}

/* It does not wait for another thread that is connecting, and the call uses the mount meanwhile.
 * This thread may hold the dynamic loader's lock, which connecting needs. */
dfs_t *
mount_dfs(struct mount *m, struct spot spot)
{
	INVARIANT(guard_holds());
	if (m->dfs != NULL || m->failed || !connect_lock(false))
		return m->dfs;
	if (m->dfs == NULL && !m->failed) {
		m->dfs = mount_connect(m, spot);
		m->failed = m->dfs == NULL;
	}
	connect_unlock();
	return m->dfs;
}

/* Other threads may still read the segment of a former dfuse, so it stays attached. */
struct il_names *
mount_names(struct mount *m, struct spot spot)
{
	const uint32_t generation = m->shared->generation;
	struct il_names *old = m->names, *names = NULL;
	struct il_names_info info;
	uint64_t began_ms;
	ssize_t len;

	if (old != NULL && old->generation == generation)
		return old;
	began_ms = il_clock_ms();
	len = mount_ask(spot, IL_XATTR_NAMES, &info, sizeof(info));
	if (len == sizeof(info) && info.version == IL_NAMES_VERSION && info.now_ms >= began_ms &&
	    info.now_ms <= il_clock_ms())
		names = segment_attach(info.shm_id, sizeof(*names), 0, m->info.cookie + generation);
	else if (len >= 0 || errno == ENODATA || errno == ERANGE)
		m->lacks_names = true;
	if (names == NULL || atomic_compare_exchange_strong(&m->names, &old, names))
		return names;
	shmdt(names);
	return old;
}

/* --- mailboxes: places in the shared memory in which a thread tells dfuse about its next call
 * --- */

/* A mailbox stays claimed while its thread exists, because one that was suspended has yet to read
 * dfuse's answer. */
static bool
thread_exists(uint32_t tid)
{
	const int saved_errno = errno;
	const bool exists = sched_getscheduler((pid_t)tid) >= 0;

	errno = saved_errno;
	return exists;
}

static bool
mailbox_take(struct il_mailbox *mailbox, uint32_t tid)
{
	uint64_t claim = atomic_load(&mailbox->claim);

	if (il_claim_holds(claim) ||
	    (claim != 0 && claim >> 32 != tid && thread_exists(claim >> 32)))
		return false;
	/* A thread that died has left its purpose. */
	if (claim != 0)
		atomic_store(&mailbox->purpose, IL_IDLE);
	return atomic_compare_exchange_strong(&mailbox->claim, &claim, il_claim(tid));
}

struct il_mailbox *
mailbox_claim(struct mount *m, uint32_t tid, enum il_purpose purpose)
{
	static THREAD_LOCAL uint32_t call_nr;
	struct il_mailbox *mailbox = &m->shared->mailboxes[tid % IL_MAILBOX_NR];

	if (m->other_tids || is_guest(m) || !mailbox_take(mailbox, tid))
		return NULL;
	mailbox->object.ino = 0;
	mailbox->call_nr = ++call_nr | IL_CALL_NUMBERED;
	atomic_store(&mailbox->purpose, purpose);
	return mailbox;
}

void
mailbox_release(struct il_mailbox *mailbox, uint32_t tid)
{
	uint64_t claim = atomic_load(&mailbox->claim);

	if (claim >> 32 != tid)
		return;
	atomic_store(&mailbox->purpose, IL_IDLE);
	mailbox->call_nr = 0;
	atomic_compare_exchange_strong(&mailbox->claim, &claim, 0);
}
