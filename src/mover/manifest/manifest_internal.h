/*
 * What reading and writing a manifest share. A manifest is a list of sorted tables, and each table
 * a list of pages, which are files. README.md has the format.
 */
#ifndef MOVER_MANIFEST_INTERNAL_H
#define MOVER_MANIFEST_INTERNAL_H

#include <pthread.h>

#include "mover/manifest/manifest.h"

enum {
	MANIFEST_VERSION = 2,           /* 1 has no versions of objects */
	MANIFEST_PAGE_BYTES = 64 << 10, /* a page ends with the record that reaches this size */
	MANIFEST_NAME_SIZE = 17,
	TABLES_MAX = 64, /* each has less than half the records of the one before */
	CACHED_PAGES = 1024,
};

struct page_ref {
	uint64_t id;
	uint64_t dir; /* dir and name are the key of the page's first record */
	char *name;
};

/* Records in the order of their keys. */
struct table {
	struct page_ref *pages;
	uint64_t page_nr, record_nr;
};

struct page {
	_Atomic uint32_t ref_nr;
	uint64_t id;
	struct fs_range bytes;
	uint32_t nr;
	uint16_t offs[];
};

struct manifest {
	struct fs_node dir;
	uint64_t id;
	struct table tables[TABLES_MAX + 1]; /* the oldest first */
	uint32_t table_nr;
	struct notes notes;
	uint64_t written_nr; /* the number of files written */
	_Atomic int error;

	pthread_mutex_t lock; /* guards the rest */
	struct page *cache[CACHED_PAGES];
};

/* --- record.c --- */

void record_encode(struct codec_wr *w, const struct record *r);
void record_decode(struct codec_rd *rd, struct record *ret);
int key_cmp(uint64_t dir, const char *name, uint64_t other_dir, const char *other_name);

/* --- read.c --- */

const char *manifest_file_name(uint64_t id, char name[MANIFEST_NAME_SIZE]);
int table_append(struct table *t, uint64_t id, uint64_t dir, const char *name);
void table_fini(struct table *t);
/* Call fn with the newest record of each key in the tables from `first` on. If dir is NULL, it
 * visits all directories, and includes the records that remove a key. Otherwise it visits the
 * directory *dir, from this name on. */
int tables_each(struct manifest *m, uint32_t first, const uint64_t *dir, const char *name,
		int (*fn)(void *arg, const struct record *r), void *arg);

#endif
