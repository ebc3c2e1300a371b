/*
 * Where the mount is faster than the servers. dfuse answers from its rights to directories, and the
 * kernel from its pages, which suits a program that walks a tree of small files. Going straight to
 * the servers suits one that works hard on a few directories or files. A process begins as the
 * second kind. All that is kept here is a guess, and either way gives the right result.
 */
#include <string.h>

#include "posix/preload/preload.h"

enum {
	DIRS_FEW = 4,
	OPENS_FEW = 32,
	DIR_BUSY_CALLS = 512,
	FILE_BUSY_BYTES = 1 << 20,
	CALL_BYTES = 4096, /* what a smaller read or write counts as */
	SLOT_NR = 1024,
	LOOK_PERIOD = 16, /* changes of a thread that has been alone in its directories */
};

static _Atomic uint64_t dir_calls[SLOT_NR];  /* half of the inode's hash, and a count */
static _Atomic uint32_t file_bytes[SLOT_NR]; /* by descriptor: what is left until it is adopted */
static _Atomic uint32_t dir_nr, open_nr;
static THREAD_LOCAL uint32_t lone_change_nr; /* in a row */
static bool always_direct;

void
choice_init(void)
{
	const char *value = getenv("D_IL_NO_BYPASS");

	always_direct =
	    value != NULL && (strcmp(value, "1") == 0 || strcasecmp(value, "true") == 0);
}

static bool
caches(const struct mount *m)
{
	return m->info.attr_ms > 0 && !always_direct;
}

bool
names_use_mount(const struct mount *m, uint64_t dir_ino)
{
	uint64_t hash = il_name_hash(dir_ino, "");
	_Atomic uint64_t *slot = &dir_calls[(hash >> 32) % SLOT_NR];
	uint64_t seen = *slot;

	if (m->info.delays || !caches(m))
		return m->info.delays;
	if (seen >> 32 != hash >> 32) {
		seen = hash >> 32 << 32;
		dir_nr += dir_nr <= DIRS_FEW;
	}
	if ((uint32_t)seen >= DIR_BUSY_CALLS)
		return false;
	*slot = seen + 1;
	return dir_nr > DIRS_FEW;
}

/* A direct change costs dfuse its delegation of the directory. That pays only where threads would
 * queue for the kernel's lock of it, which shows as another's change between two of this thread. */
bool
change_uses_mount(const struct mount *m, uint64_t dir_ino)
{
	static THREAD_LOCAL uint64_t last_ino;
	static THREAD_LOCAL uint32_t last_tid;
	struct il_dir *c = il_dir_of(m->shared, dir_ino);
	uint32_t tid;

	if (!stat_uses_mount(m)) {
		lone_change_nr = 0;
		return false;
	}
	tid = (uint32_t)gettid();
	if (atomic_exchange(&c->last_tid, tid) != tid && last_ino == dir_ino && last_tid == tid)
		c->crowded_ms = il_now_ms() + IL_HINT_MS;
	last_ino = dir_ino;
	last_tid = tid; /* a child of fork() has another */
	lone_change_nr = il_before(c->crowded_ms, IL_HINT_MS) ? 0 : lone_change_nr + 1;
	return lone_change_nr > 0;
}

bool
change_stays_on_mount(void)
{
	if (lone_change_nr < LOOK_PERIOD || lone_change_nr % LOOK_PERIOD == 0)
		return false;
	lone_change_nr++;
	return true;
}

/* Without a delegation too, the kernel's walk to the directory asks the servers as often. */
bool
stat_uses_mount(const struct mount *m)
{
	return caches(m) && m->info.coherent;
}

bool
every_stat_uses_mount(void)
{
	bool any = false;

	for (const struct mount *m = mount_first(); m != NULL; m = m->next) {
		if (m->shared == NULL || m->retired)
			continue;
		if (!stat_uses_mount(m))
			return false;
		any = true;
	}
	return any;
}

void
choice_file_adopted(void)
{
	open_nr += open_nr <= OPENS_FEW;
}

bool
files_begin_on_mount(void)
{
	bool later = open_nr > OPENS_FEW;

	if (standalone_configured())
		return false;
	for (const struct mount *m = mount_first(); m != NULL; m = m->next) {
		if (m->shared != NULL && !m->retired && m->info.delays)
			return true;
		later &= m->shared == NULL || m->retired || caches(m);
	}
	return later;
}

void
file_adopt_later(int fd)
{
	fd_table_set(fd, FD_OTHER);
	file_bytes[fd % SLOT_NR] = FILE_BUSY_BYTES;
}

void
file_count_io(int fd, size_t bytes)
{
	_Atomic uint32_t *slot = &file_bytes[(unsigned int)fd % SLOT_NR];
	uint32_t left = *slot;

	if (left == 0 || fd_table_get(fd) != FD_OTHER)
		return;
	bytes = bytes > CALL_BYTES ? bytes : CALL_BYTES;
	*slot = bytes < left ? left - bytes : 0;
	if (bytes >= left)
		fd_table_set(fd, FD_UNKNOWN);
}
