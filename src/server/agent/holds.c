/*
 * Tracks which pool and container handles the processes of this node hold. It uses file locks, so
 * the kernel notices when a process ends.
 *
 * Each handle has a tiny file, named by its uuid. For each client the agent opens the file again,
 * takes a read lock on that open file description (F_OFD_SETLK), and passes the descriptor. The
 * client maps the file and closes the descriptor. The lock lasts until the last mapping is gone, so
 * fork() passes it on, and exec and death end it. A handle is held while its file is locked. No
 * process id is involved, and the next agent finds the same locks. Each lock covers the byte at its
 * hold's number, so the kernel also tells which holds have ended.
 *
 * On a host the files are in /dev/shm, because service managers empty the runtime directory at a
 * restart. A container loses its /dev/shm when it is replaced, and keeps the runtime directory,
 * which it shares with the clients. The agent keeps each file open, so a cleaner that deletes them
 * does no harm until the agent restarts.
 */
#define LOG_FACILITY "agent"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/cleanup.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "client/core/hold.h"
#include "proto/hold_report.h"
#include "proto/hold_time.h"
#include "proto/mgmt_defs.h"
#include "server/agent/agent_internal.h"

#define NODE_LINK           "node" /* a symbolic link whose text is the uuid of the node */
#define SHARED_MEMORY       "/dev/shm"
#define FIRST_PID_NAMESPACE 0xEFFFFFFCU /* its inode number, which Linux never changes */

enum {
	HELD_MAX = 65536,
	/* Agents in different mount namespaces may have the same key; each takes its own number. */
	DIR_NR_MAX = 16,
	FDS_SPARE = AGENT_CLIENT_MAX + 256, /* descriptors that are kept free for connections */
};

struct held {
	uuid_t handle;
	int fd;           /* the agent's own descriptor, without a lock */
	uint64_t left_ms; /* since when the file has had only reserves, or 0 */
};

struct holds {
	char path[PATH_MAX];
	int dir_fd; /* locked by flock() */
	uuid_t node;
	uint32_t held_max;

	pthread_mutex_t lock; /* guards all fields below */
	struct held *held;    /* sorted by handle */
	uint32_t held_nr;
	uint32_t held_cap;
	bool changed; /* since the last holds_list() */
};

static uint32_t
held_pos_locked(const struct holds *holds, const uuid_t handle, bool *ret_found)
{
	uint32_t lo =
	    BISECT(i, 0, holds->held_nr, memcmp(holds->held[i].handle, handle, sizeof(uuid_t)) < 0);

	*ret_found =
	    lo < holds->held_nr && memcmp(holds->held[lo].handle, handle, sizeof(uuid_t)) == 0;
	return lo;
}

/* Return the agent's descriptor of the handle's file, which is made if need be, or -errno. */
static int
held_get_locked(struct holds *holds, const uuid_t handle)
{
	char name[UUID_STR_LEN];
	bool found;
	uint32_t pos = held_pos_locked(holds, handle, &found);
	int fd, err;

	if (found)
		return holds->held[pos].fd;
	if (holds->held_nr >= holds->held_max)
		return -EMFILE;
	if (mem_grow(&holds->held, NULL, &holds->held_cap, holds->held_nr + 1,
		     sizeof(*holds->held)) != 0)
		return -ENOMEM;
	uuid_unparse_lower(handle, name);
	fd = openat(holds->dir_fd, name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	/* A client that read a hole in a full file system would get SIGBUS. */
	err = posix_fallocate(fd, 0, sizeof(struct hold_file));
	if (err != 0) {
		unlinkat(holds->dir_fd, name, 0);
		close(fd);
		return -err;
	}
	memmove(holds->held + pos + 1, holds->held + pos,
		(holds->held_nr - pos) * sizeof(*holds->held));
	holds->held[pos] = (struct held){.fd = fd};
	uuid_copy(holds->held[pos].handle, handle);
	holds->held_nr++;
	holds->changed = true;
	return fd;
}

/* Return the number for a new hold of the handle, or 0 if no number is left. The count is in the
 * handle's file, so it outlives the agent. */
static uint32_t
number_next(int fd)
{
	const off_t off = offsetof(struct hold_file, hold_nr);
	uint32_t nr;

	if (pread(fd, &nr, sizeof(nr), off) != sizeof(nr) || nr++ >= HOLD_NUMBER_MAX)
		return 0;
	return pwrite(fd, &nr, sizeof(nr), off) == sizeof(nr) ? nr : 0;
}

/* Open the file again, as another open file description, and lock the byte at the hold's number.
 * Returns the descriptor, or -errno. */
static int
reopen_and_lock(int own_fd, uint32_t number)
{
	struct flock lock = {
	    .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = number, .l_len = 1};
	char path[32];
	int fd, err;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", own_fd);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (fcntl(fd, F_OFD_SETLK, &lock) == 0)
		return fd;
	err = errno;
	close(fd);
	return -err;
}

int
holds_take(struct holds *holds, const uuid_t handle, uint32_t *ret_number)
{
	int fd;

	pthread_mutex_lock(&holds->lock);
	fd = held_get_locked(holds, handle);
	if (fd >= 0) {
		*ret_number = number_next(fd);
		fd = reopen_and_lock(fd, *ret_number);
	}
	pthread_mutex_unlock(&holds->lock);
	return fd;
}

static bool
is_locked(int own_fd, off_t start, off_t len)
{
	struct flock lock = {.l_type = F_WRLCK, .l_start = start, .l_len = len};

	return fcntl(own_fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

static bool
is_held(int own_fd)
{
	const off_t now_byte = HOLD_TIMES_OFF + time(NULL);

	return is_locked(own_fd, 0, HOLD_TIMES_OFF) || is_locked(own_fd, now_byte, 1);
}

/* Update the number of users of a shared handle, for one of the methods AGENT_SHARE_*. The count is
 * in the handle's file, so it outlives the agent. */
static int
users_count(int fd, uint32_t method)
{
	const off_t off = offsetof(struct hold_file, user_nr);
	uint32_t nr;
	int rc = 0;

	if (pread(fd, &nr, sizeof(nr), off) != sizeof(nr))
		return -DER_IO;
	if (method == AGENT_SHARE_OFFER) {
		nr = 1;
	} else if (method == AGENT_SHARE_LEAVE) {
		rc = nr <= 1 ? 0 : is_held(fd) ? -DER_BUSY : -DER_NONEXIST;
		nr = rc == -DER_BUSY ? nr - 1 : 0;
	} else if (nr == 0) {
		return -DER_NONEXIST;
	}
	nr += method == AGENT_SHARE_ENTER;
	return pwrite(fd, &nr, sizeof(nr), off) == sizeof(nr) ? rc : -DER_IO;
}

int
holds_use(struct holds *holds, const uuid_t handle, uint32_t method)
{
	uint32_t pos;
	bool found;
	int rc;

	pthread_mutex_lock(&holds->lock);
	pos = held_pos_locked(holds, handle, &found);
	rc = found ? users_count(holds->held[pos].fd, method) : -DER_NONEXIST;
	pthread_mutex_unlock(&holds->lock);
	return rc;
}

static uint64_t
now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000ULL + now.tv_nsec / MS_NS;
}

/* A reserve does not extend the time limit of a process that still exists. */
static bool
is_held_or_reserved(struct held *h)
{
	if (is_held(h->fd)) {
		h->left_ms = 0;
		return true;
	}
	if (h->left_ms == 0)
		h->left_ms = now_ms();
	return !is_locked(h->fd, HOLD_TIMES_OFF, 1) &&
	       is_locked(h->fd, HOLD_RESERVE_OFF + (off_t)((now_ms() - h->left_ms) / 1000), 1);
}

static void
sweep_locked(struct holds *holds)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < holds->held_nr; i++) {
		struct held *h = &holds->held[i];
		char name[UUID_STR_LEN];

		if (is_held_or_reserved(h)) {
			holds->held[kept++] = *h;
			continue;
		}
		uuid_unparse_lower(h->handle, name);
		unlinkat(holds->dir_fd, name, 0);
		close(h->fd);
		holds->changed = true;
	}
	holds->held_nr = kept;
}

bool
holds_changed(struct holds *holds)
{
	bool changed;

	pthread_mutex_lock(&holds->lock);
	sweep_locked(holds);
	changed = holds->changed;
	pthread_mutex_unlock(&holds->lock);
	return changed;
}

int
holds_list(struct holds *holds, uuid_t **ret_handles, uint32_t *ret_nr)
{
	uuid_t *handles;

	pthread_mutex_lock(&holds->lock);
	sweep_locked(holds);
	handles = mem_calloc(holds->held_nr + 1, sizeof(*handles));
	if (handles != NULL) {
		for (uint32_t i = 0; i < holds->held_nr; i++)
			uuid_copy(handles[i], holds->held[i].handle);
		*ret_handles = handles;
		*ret_nr = holds->held_nr;
		holds->changed = false;
	}
	pthread_mutex_unlock(&holds->lock);
	return handles != NULL ? 0 : -DER_NOMEM;
}

/* Set the bits of the holds from first to last that have ended. Returns whether there are any.
 * F_OFD_GETLK reports any one lock in a range, not the first, so the range is narrowed until that
 * is found. */
static bool
ended_mark(int own_fd, uint32_t first, uint32_t last, uint8_t *bits)
{
	bool any = false;

	for (uint32_t end = last; first <= last;) {
		struct flock lock = {.l_type = F_WRLCK,
				     .l_whence = SEEK_SET,
				     .l_start = first,
				     .l_len = end - first + 1};

		if (fcntl(own_fd, F_OFD_GETLK, &lock) != 0 ||
		    (lock.l_type != F_UNLCK && lock.l_len != 1))
			break;
		if (lock.l_type != F_UNLCK && lock.l_start > first) {
			end = (uint32_t)lock.l_start - 1;
			continue;
		}
		if (lock.l_type != F_UNLCK)
			first++;
		for (; lock.l_type == F_UNLCK && first <= end; first++) {
			bits[first / 8] |= 1 << first % 8;
			any = true;
		}
		end = last;
	}
	return any;
}

size_t
holds_report(struct holds *holds, uint8_t *report)
{
	size_t len = 0;

	pthread_mutex_lock(&holds->lock);
	for (const struct held *h = holds->held; h < holds->held + holds->held_nr; h++) {
		struct hold_file file;
		size_t bytes;

		if (pread(h->fd, &file, sizeof(file), 0) != sizeof(file) || file.user_nr == 0)
			continue;
		bytes = file.hold_nr / 8 + 1;
		if (len + HOLD_HEAD_BYTES + bytes > HOLD_REPORT_BYTES)
			continue;
		uuid_copy(report + len, h->handle);
		put16(report + len + sizeof(uuid_t), bytes);
		if (ended_mark(h->fd, 1, file.hold_nr,
			       memset(report + len + HOLD_HEAD_BYTES, 0, bytes)))
			len += HOLD_HEAD_BYTES + bytes;
	}
	pthread_mutex_unlock(&holds->lock);
	return len;
}

/* Raise the counter in the handle's file that tells its clients that the service may no longer know
 * the handle. It counts from 1 to 255 and again, because 0 means that the handle was never
 * doubted. */
static bool
doubts_raise(int fd)
{
	uint8_t doubts;

	if (pread(fd, &doubts, 1, 0) != 1)
		return false;
	doubts = (uint8_t)(doubts % UINT8_MAX + 1);
	return pwrite(fd, &doubts, 1, 0) == 1;
}

void
holds_doubt(struct holds *holds, const uuid_t handle)
{
	uint32_t pos;
	bool found;

	pthread_mutex_lock(&holds->lock);
	pos = held_pos_locked(holds, handle, &found);
	if (found) /* after a failure the next renewal tries again */
		doubts_raise(holds->held[pos].fd);
	pthread_mutex_unlock(&holds->lock);
}

const char *
holds_dir(const struct holds *holds)
{
	return holds->path;
}

const uint8_t *
holds_node(const struct holds *holds)
{
	return holds->node;
}

/* --- the directory --- */

/* Create or open the directory and lock it. Returns its descriptor, or -errno. Everybody may write
 * to the parent, so an existing directory counts only if it is this user's alone. */
static int
dir_claim(const char *path)
{
	struct stat st;
	int fd;

	if (mkdir(path, 0700) != 0 && errno != EEXIST)
		return -errno;
	fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (fstat(fd, &st) == 0 && st.st_uid == geteuid() && (st.st_mode & 077) == 0 &&
	    flock(fd, LOCK_EX | LOCK_NB) == 0)
		return fd;
	close(fd);
	return -EEXIST;
}

static void
dir_name(const char *parent, const char *key, uint32_t idx, char path[PATH_MAX])
{
	char name[UUID_STR_LEN];
	uuid_t hash;

	uuid_generate_sha1(hash, *uuid_get_template("url"), key, strlen(key));
	uuid_unparse_lower(hash, name);
	snprintf(path, PATH_MAX, "%s/daos_agent.%u.%.13s.%u", parent, geteuid(), name, idx);
}

static bool
was_left_in(const char *parent, const char *key)
{
	char path[PATH_MAX];
	struct stat st;

	dir_name(parent, key, 0, path);
	return lstat(path, &st) == 0 && st.st_uid == geteuid();
}

/* Return whether the agent runs in a container: it has a PID namespace of its own, or another
 * /dev/shm than process 1. */
static bool
is_in_container(void)
{
	FILE *f = fopen("/proc/1/mountinfo", "re");
	char line[2 * PATH_MAX], point[16];
	unsigned int major, minor;
	dev_t of_host = 0;
	struct stat st;

	while (f != NULL && fgets(line, sizeof(line), f) != NULL)
		if (sscanf(line, "%*d %*d %u:%u %*s %15s", &major, &minor, point) == 3 &&
		    strcmp(point, SHARED_MEMORY) == 0)
			of_host = makedev(major, minor);
	if (f != NULL)
		(void)fclose(f);
	return (of_host != 0 && stat(SHARED_MEMORY, &st) == 0 && st.st_dev != of_host) ||
	       (stat("/proc/self/ns/pid", &st) == 0 && st.st_ino != FIRST_PID_NAMESPACE);
}

/* Return whether the directory's file system is known to suit the locks of holds. On overlayfs a
 * mapping keeps no lock, and other nodes would share a network file system. */
static bool
keeps_locks(const char *dir)
{
	struct statfs fs;

	return statfs(dir, &fs) == 0 &&
	       (fs.f_type == TMPFS_MAGIC || fs.f_type == EXT4_SUPER_MAGIC ||
		fs.f_type == XFS_SUPER_MAGIC || fs.f_type == BTRFS_SUPER_MAGIC);
}

const char *
holds_parent(const char *runtime_dir, const char *key)
{
	if (was_left_in(runtime_dir, key))
		return runtime_dir;
	/* systemd sets the variable for a directory that it may empty. */
	if (was_left_in(SHARED_MEMORY, key) || getenv("RUNTIME_DIRECTORY") != NULL ||
	    !is_in_container())
		return SHARED_MEMORY;
	if (keeps_locks(runtime_dir))
		return runtime_dir;
	log_note("the handles of this node are recorded in " SHARED_MEMORY ". If this container is "
		 "replaced under running programs, they lose their locks; put runtime_dir or "
		 "handles_dir on a volume of tmpfs, ext4, XFS or Btrfs");
	return SHARED_MEMORY;
}

static int
dir_open(struct holds *holds, const char *parent, const char *key)
{
	for (uint32_t i = 0; i < DIR_NR_MAX && holds->dir_fd < 0; i++) {
		dir_name(parent, key, i, holds->path);
		holds->dir_fd = dir_claim(holds->path);
	}
	return holds->dir_fd < 0 ? holds->dir_fd : 0;
}

static int
node_load(struct holds *holds)
{
	char text[UUID_STR_LEN] = "";

	if (readlinkat(holds->dir_fd, NODE_LINK, text, sizeof(text) - 1) > 0 &&
	    uuid_parse(text, holds->node) == 0)
		return 0;
	uuid_generate_random(holds->node);
	uuid_unparse_lower(holds->node, text);
	unlinkat(holds->dir_fd, NODE_LINK, 0);
	return symlinkat(text, holds->dir_fd, NODE_LINK) == 0 ? 0 : -errno;
}

static int
held_load(struct holds *holds)
{
	DIR *dir = opendir(holds->path);
	const struct dirent *e;
	uuid_t handle;
	int rc = 0;

	if (dir == NULL)
		return -errno;
	while (rc >= 0 && (e = readdir(dir)) != NULL)
		if (uuid_parse(e->d_name, handle) == 0)
			rc = held_get_locked(holds, handle);
	closedir(dir);
	return rc < 0 ? rc : 0;
}

static uint32_t
held_max(void)
{
	struct rlimit limit;
	rlim_t max;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return HELD_MAX;
	max = limit.rlim_cur / 2 > FDS_SPARE ? limit.rlim_cur - FDS_SPARE : limit.rlim_cur / 2;
	return max < HELD_MAX ? (uint32_t)max : HELD_MAX;
}

static void
holds_free(struct holds *holds)
{
	for (uint32_t i = 0; i < holds->held_nr; i++)
		close(holds->held[i].fd);
	close_fdp(&holds->dir_fd);
	pthread_mutex_destroy(&holds->lock);
	free(holds->held);
	free(holds);
}

int
holds_open(const char *parent, const char *key, struct holds **ret_holds)
{
	struct holds *holds = mem_new(struct holds);
	int rc;

	if (holds == NULL)
		return -ENOMEM;
	pthread_mutex_init(&holds->lock, NULL);
	holds->dir_fd = -1;
	holds->held_max = held_max();
	rc = dir_open(holds, parent, key);
	if (rc == 0)
		rc = node_load(holds);
	if (rc == 0)
		rc = held_load(holds);
	if (rc != 0) {
		holds_free(holds);
		return rc;
	}
	*ret_holds = holds;
	return 0;
}

void
holds_close(struct holds *holds)
{
	if (holds == NULL)
		return;
	sweep_locked(holds);
	if (holds->held_nr == 0) {
		unlinkat(holds->dir_fd, NODE_LINK, 0);
		rmdir(holds->path);
	}
	holds_free(holds);
}
