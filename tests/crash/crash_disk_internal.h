/* A recording disk from inside: its image, and the events of a journal (crash_disk.c,
 * crash_replay.c). */
#ifndef TESTS_CRASH_DISK_INTERNAL_H
#define TESTS_CRASH_DISK_INTERNAL_H

#include <stdlib.h>

#include "base/list.h"
#include "tests/crash/crash_disk.h"

enum { SECTORS_PER_BLOCK = DEV_BLOCK / DEV_SECTOR };

struct cfile {
	struct list link;
	uint32_t fid; /* never used twice */
	char name[64];
	uint64_t size_bytes;
	uint8_t *data;
	uint64_t *hash; /* of each block; 0 = zeros */
	uint8_t *written;
	uint32_t open_nr;
};

/* How to take one change back. */
struct undo {
	enum { UNDO_BLOCK, UNDO_CREATE, UNDO_UNLINK, UNDO_RENAME } kind;
	struct cfile *file;
	uint64_t blk;
	uint64_t hash;
	uint8_t written;
	uint8_t old[DEV_BLOCK]; /* content, or the old name */
};

struct crash_disk {
	struct dev_dir *plain; /* under the directories that encrypt, or NULL */
	struct list files;
	uint32_t next_fid;
	struct undo **undo;
	size_t undo_nr, undo_cap;
	uint64_t hash_sum; /* of all blocks of all files */
	struct sim *sim;
	struct crash_journal *journal;
	uint32_t next_write;
	uint32_t done_nr; /* writes completed */
	bool off;
	bool tells_unwritten;
	uint64_t fail_in; /* operations until one fails; 0 = none asked for */
	bool fail_fired;
	bool (*fail_fn)(void *arg);
	void *fail_arg;
};

enum event_kind { EV_CREATE, EV_UNLINK, EV_RENAME, EV_SUBMIT, EV_DONE, EV_SYNC, EV_MARK };

struct event {
	enum event_kind kind;
	uint32_t fid;
	uint32_t write; /* SUBMIT, DONE: number of the write */
	uint32_t upto;  /* SYNC: covers writes that were complete then */
	bool sync;      /* DONE: synchronous */
	uint64_t off;   /* SUBMIT; CREATE: size */
	uint32_t len;
	void *data; /* SUBMIT: bytes; CREATE, RENAME: name; MARK: the mark */
};

struct crash_journal {
	struct event *ev;
	uint32_t nr, cap;
};

static inline void *
must(void *p)
{
	if (p == NULL)
		abort();
	return p;
}

/* The image; every change is on the undo stack. */
struct cfile *file_by_id(struct crash_disk *disk, uint32_t fid);
struct cfile *image_create(struct crash_disk *disk, const char *name, uint64_t size, uint32_t fid);
void image_unlink(struct crash_disk *disk, struct cfile *file);
void image_rename(struct crash_disk *disk, struct cfile *file, const char *to);
/* Before block blk changes; and after it, for the hash. */
void image_touch(struct crash_disk *disk, struct cfile *file, uint64_t blk);
void image_rehash(struct crash_disk *disk, struct cfile *file, uint64_t blk);

#endif
