/* What a target remembers about directories. All of it may be lost at any time. */
#ifndef SERVER_OBJ_DIRECTORY_TABLES_H
#define SERVER_OBJ_DIRECTORY_TABLES_H

#include <stdbool.h>
#include <stdint.h>

enum { DIR_SIZE_SLOTS = 256, DIR_PAUSE_SLOTS = 32 };

/* Directories share these slots by hash (size.c). */
struct dir_size {
	uint64_t over_budget;    /* the key of the last one that was over its budget, or 0 */
	uint64_t next_advice_ns; /* until then no further client is told to widen one */
	uint32_t update_nr[2];   /* of entries that exist, and of new ones */
};

/* A widening that is under way, or has failed (layout.c). */
struct dir_pause {
	uint64_t key; /* 0: none */
	uint64_t until_ns;
	uint32_t widener;
};

struct obj_dirs {
	struct dir_size sizes[DIR_SIZE_SLOTS];
	struct dir_pause pauses[DIR_PAUSE_SLOTS];
};

#endif
