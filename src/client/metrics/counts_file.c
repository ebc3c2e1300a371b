/*
 * The files of counts in /dev/shm: creating one, and reading all.
 *
 * The creator takes a lock on the open file description, maps the file and closes the descriptor.
 * The lock lasts as long as any mapping, so it tells whether the program still runs, even from
 * another pid namespace. Any user can put files there, so the reader copies them and trusts
 * nothing.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/time_units.h"
#include "client/metrics/counts_layout.h"
#include "runtime/xs.h"

struct counts *
counts_create(const struct counts *head, char path[COUNTS_PATH_LEN])
{
	struct flock lock = {.l_type = F_RDLCK};
	struct counts *counts = MAP_FAILED;
	int fd, en;

	snprintf(path, COUNTS_PATH_LEN, COUNTS_DIR "/" COUNTS_PREFIX "%u.%llx", head->pid,
		 (unsigned long long)head->active_ns);
	fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return NULL;
	/* Written, not truncated: a full file system must not end the program with SIGBUS later. */
	errno = ENOSPC;
	if (fcntl(fd, F_OFD_SETLK, &lock) == 0 && write(fd, head, sizeof(*head)) == sizeof(*head) &&
	    fchmod(fd, head->flags & COUNTS_REGISTERED ? 0644 : 0600) == 0)
		counts = mmap(NULL, sizeof(*counts), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	en = errno;
	close(fd);
	if (counts == MAP_FAILED) {
		unlink(path);
		errno = en;
		return NULL;
	}
	__atomic_store_n(&counts->magic, COUNTS_MAGIC, __ATOMIC_RELEASE);
	return counts;
}

static void
text_clean(char *text, size_t size)
{
	text[size - 1] = '\0';
	for (; *text != '\0'; text++)
		if ((unsigned char)*text < ' ' || *text == 0x7f)
			*text = '?';
}

static void
pools_merge(struct counts *counts)
{
	for (uint32_t i = 1; i <= COUNTS_POOL_MAX; i++) {
		struct counts_pool *pool = &counts->pools[i];

		for (uint32_t first = 0; first < i && pool->state == COUNTS_SLOT_NAMED; first++) {
			struct counts_pool *same = &counts->pools[first];

			if (same->state != COUNTS_SLOT_NAMED ||
			    memcmp(same->uuid, pool->uuid, sizeof(pool->uuid)) != 0)
				continue;
			for (uint32_t k = 0; k < OP_KIND_NR; k++)
				op_stats_add(&same->ops[k], &pool->ops[k]);
			pool->state = COUNTS_SLOT_FREE;
		}
	}
}

static bool
file_read(const char *path, uint64_t now_ns, struct counts_found *found)
{
	CLEANUP(close_fdp)
	int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct counts *counts = &found->counts;
	struct flock lock = {.l_type = F_WRLCK};
	struct stat st;

	if (fd < 0 || fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) ||
	    read(fd, counts, sizeof(*counts)) != sizeof(*counts) || counts->magic != COUNTS_MAGIC ||
	    fcntl(fd, F_OFD_GETLK, &lock) != 0)
		return false;
	text_clean(counts->jobid, sizeof(counts->jobid));
	text_clean(counts->program, sizeof(counts->program));
	pools_merge(counts);
	found->path = path;
	found->uid = st.st_uid;
	found->running = lock.l_type != F_UNLCK;
	found->idle_s = now_ns > counts->active_ns ? (now_ns - counts->active_ns) / SECOND_NS : 0;
	return true;
}

int
counts_each(int (*fn)(const struct counts_found *found, void *arg), void *arg)
{
	CLEANUP(freep)
	struct counts_found *found = malloc(sizeof(*found));
	char path[sizeof(COUNTS_DIR) + NAME_MAX + 1];
	const struct dirent *entry;
	struct env env;
	DIR *dir;
	int rc = 0;

	if (found == NULL)
		return -DER_NOMEM;
	dir = opendir(COUNTS_DIR);
	if (dir == NULL)
		return 0;
	env_init_real(&env);
	while (rc == 0 && (entry = readdir(dir)) != NULL) {
		if (strncmp(entry->d_name, COUNTS_PREFIX, strlen(COUNTS_PREFIX)) != 0)
			continue;
		snprintf(path, sizeof(path), COUNTS_DIR "/%s", entry->d_name);
		if (file_read(path, env_mono_ns(&env), found))
			rc = fn(found, arg);
	}
	closedir(dir);
	return rc;
}
