/* What the processes of the concurrent model share. README.md describes the model. */
#pragma once

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEVER        UINT_MAX
#define COUNT(array) ((int)(sizeof(array) / sizeof((array)[0])))

enum {
	PROCESS_MAX = 32,
	WITNESS = -1, /* in place of a process or node: the mount without a cache */
	ROUND_STEP_NR = 400,
	CALL_MAX = 16384,
	NAME_NR = 12,
	CHUNK_BYTES = 1 << 20,
	FILE_MAX_BYTES = 8 << 20,
	PATTERN_BYTES = 2 << 20,
	DATA_BYTES = 512 << 20,
};

enum kind {
	WRITE,
	APPEND,
	STORE, /* into a mapping */
	TRUNCATE,
	ALLOCATE,
	STORED, /* the witness reads the whole file; all later reads must agree with it */
	READ,
	SEND,
	LOAD, /* from a mapping */
	SIZE,
	OTHER,
};

/* Times are values of shared->clock. */
struct call {
	enum kind kind;
	int process, node;
	bool has_library, locked;
	bool
	    split; /* this write may use the cache, which sends its first, partial page by itself */
	bool is_cut; /* a write has returned less than was asked for, and len is what it has stored
		      */
	unsigned began, returned;
	unsigned published; /* from then on all nodes must see the change */
	unsigned refreshed; /* when the process last opened or locked the file */
	long off, len;      /* off is -1 for an append whose place is unknown */
	long asked_len;     /* with is_cut */
	long result;        /* or the negative errno */
	long data_off;      /* of the bytes that it wrote or returned, in shared->data */
	char text[48];
	char complaint[96]; /* what the process itself has found wrong */
};

enum phase { PHASE_LOOK, PHASE_FILL, PHASE_OPEN, PHASE_RUN, PHASE_VERIFY, PHASE_EXIT };

struct name {
	atomic_uint version; /* odd while a process changes the name */
	atomic_int content;  /* the call that has created its file; 0: it does not exist */
};

struct round {
	unsigned seed;
	char dir[64];
	long first_bytes, record_bytes;
	int change_percent;
	int first_node;
	int alone_step_nr; /* the other nodes join after so many steps */
	int step_nr;
	atomic_int step_idx, call_nr;
	atomic_long data_bytes;
	atomic_long next_off; /* of the next record */
	atomic_long size;     /* acknowledged; exact only while truncations are under a lock */
	atomic_int reader_nr, writer_nr; /* who hold the lock */
	atomic_bool shrunk;
	atomic_bool failed;
	atomic_int crashed_node;
	atomic_uint crashed, recovered;
	struct name names[NAME_NR];
};

struct shared {
	char top[PATH_MAX / 2];
	int node_nr, process_nr, scenario_idx;
	enum phase phase;
	sem_t go[PROCESS_MAX], done;
	atomic_uint clock;
	struct round round;
	struct call calls[CALL_MAX];
	unsigned char data[DATA_BYTES]; /* a pattern without zeros, then what reads have returned */
};

struct process {
	int idx, node;
	int local_idx; /* on its node */
	bool has_library, locked;
	uint64_t random;
	int fd, flags;
	int sink_fd; /* for sendfile */
	unsigned char *map;
	unsigned refreshed;
	long known_bytes; /* the size at the last open or lock, and own growth */
	long tail_off;
};

enum crashes { CRASH_ALWAYS, CRASH_IF_RESENT };

struct scenario {
	const char *name;
	void (*step)(struct process *p);
	void (*verify)(struct process *p);
	enum crashes crashes;
};

extern struct shared *shared;
extern const struct scenario scenarios[];
extern const int scenario_nr;

/* history.c */
long pick(struct process *p, long nr);
bool chance(struct process *p, int percent);
unsigned tick(void);
struct call *call_begin(struct process *p, enum kind kind, long off, long len, const char *format,
			...) __attribute__((format(printf, 5, 6)));
bool call_end(struct call *c, long result);
bool call_end_or(struct call *c, long result, int allowed_errno);
void complain(struct call *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
bool met_crash(const struct call *c);
unsigned char *data_of(const struct call *c);
int id_of(const struct call *c);
void call_print(const struct call *c, const char *mark);
char *path_of(const struct process *p, const char *name, char ret_path[PATH_MAX]);

/* file.c */
void file_init(struct process *p);
bool file_open(struct process *p, int flags);
void file_close(struct process *p);
void file_write(struct process *p, long off, long len);
bool appends_may_be_long(void);
void file_write_pieces(struct process *p, long len);
struct call *file_append(struct process *p, long off, long len);
void file_truncate(struct process *p, long size);
void file_empty(struct process *p);
void file_allocate(struct process *p, long size);
long file_read(struct process *p, enum kind kind, long off, long len);
void file_size(struct process *p);
void file_seek_end(struct process *p);
void file_access_map(struct process *p, enum kind kind, long off, long len);
void file_sync(struct process *p);
struct call *file_lock(struct process *p, short type);

/* scenarios.c, names.c */
void phase_play(struct process *p);
void names_step(struct process *p);
void names_verify(struct process *p);
void contested_step(struct process *p);

/* check.c: prints what is wrong. */
bool history_is_right(void);
