/* What the files of the store's fuzz target share. */
#ifndef TESTS_FUZZ_STORE_H
#define TESTS_FUZZ_STORE_H

#include "store/vos/dtx/vos_dtx.h"
#include "tests/crash/crash_disk.h"

#define FUZZ_HEAP_FILE "fuzz.heap"
#define FUZZ_WAL_FILE  "fuzz.wal"
#define FUZZ_CONT      ((const uuid_t){0xf2})

/* First byte of an input, modulo FUZZ_KINDS. Numbers take two bytes, lengths one, if not said. */
enum fuzz_kind {
	FUZZ_PAGES,     /* pages of the heap: patches {page, offset, length 1..8, bytes} */
	FUZZ_SUPER,     /* the heap's super blocks: patches {offset 1, byte} */
	FUZZ_WAL_SUPER, /* the log's super blocks: the same */
	FUZZ_RECORD,    /* the rest is a record of the log: checked, and applied if found right */
	FUZZ_OBJECTS,   /* objects in the heap: trees' nodes, keys, segments, versions, intents:
			 * patches {object, offset, length 1..8, bytes} */
	FUZZ_BATCHES,   /* batches of the log: patches {batch, offset, length 1..8, bytes} */
	FUZZ_RAW, /* any file, checksums left as they are: patches {block, offset, length 1..8,
		   * bytes}; length 8: the sector there gets the content of another one, which the
		   * bytes choose */
	FUZZ_KINDS,
};

enum {
	FUZZ_OBJS_MAX = 4096,
	FUZZ_BATCHES_MAX = 256,
	FUZZ_BLOCKS_MAX = 1024,
	FUZZ_LOG_MAX = 1 << 20
};

struct fuzz {
	struct sim *sim;
	struct xs *xs;
	struct crash_disk *disk;
	struct dev_dir *dir;
	struct vos_pool_conf conf;
	struct vos_pool *pool;
	struct vos_cont *cont;
	struct vm_model *model; /* of the container, once the intent is committed */
	bool raw;               /* of this input: what is read without an error must be right */
	uint64_t epoch;
	struct vos_dtx_ref intent; /* prepared, not decided */
	uint64_t body_off;         /* of its only vos_body_df */
	/* every object allocated in the heap */
	struct fuzz_obj {
		uint64_t off;
		uint32_t size;
	} obj[FUZZ_OBJS_MAX];
	uint32_t obj_nr;
	/* every batch in the log, which has not come round: places on its device */
	struct fuzz_batch {
		uint64_t at;
		uint32_t len;
	} batch[FUZZ_BATCHES_MAX];
	uint32_t batch_nr;
	/* every block that was written, but the log's last write: damage there is a torn tail */
	struct fuzz_block {
		const char *file;
		uint64_t at;
	} block[FUZZ_BLOCKS_MAX];
	uint32_t block_nr;
};

/* fuzz_damage.c: damage the files as the input says. */
void fuzz_damage(struct fuzz *f, enum fuzz_kind kind, const uint8_t *p, size_t size);
/* fuzz_use.c: a coroutine that does everything with the damaged pool of this struct fuzz. */
int fuzz_use(void *arg);

#endif
