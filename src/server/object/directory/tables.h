/*
 * What a target remembers about directories (README.md). All of it only affects speed, and may be
 * lost at any time.
 */
#ifndef SERVER_OBJ_DIRECTORY_TABLES_H
#define SERVER_OBJ_DIRECTORY_TABLES_H

#include <stdbool.h>
#include <stdint.h>

enum { DIR_SIZE_SLOTS = 256, DIR_PAUSE_SLOTS = 32, DIR_RESERVATION_SLOTS = 256 };

/* The state of sampling the sizes of directories, for the advice in replies (size.c). Directories
 * with the same hash share a slot. */
struct dir_size {
	/* The obj_dir_key() of the last directory whose small files took too much space, or 0. */
	uint64_t over_budget;
	uint64_t next_advice_ns; /* until then, no further client is told to widen a directory */
	uint32_t update_nr[2];   /* updates of existing entries [0], and of new ones [1] */
	uint32_t interval;       /* how many of those pass between two samples */
};

/* A widening that is under way, or has failed (layout.c). */
struct dir_pause {
	uint64_t key; /* 0: none */
	uint64_t until_ns;
	uint32_t widener;
};

/* A dkey that a transaction with precedence has read (precedence.c). */
struct dir_reservation {
	uint64_t key;
	uint64_t since_ns; /* obj_head.waits_since_ns */
	uint64_t until_ns;
};

struct obj_dirs {
	struct dir_reservation reservations[DIR_RESERVATION_SLOTS];
	uint64_t reserved_until_ns; /* all reservations have ended by then */
	struct dir_size sizes[DIR_SIZE_SLOTS];
	struct dir_pause pauses[DIR_PAUSE_SLOTS];
};

#endif
