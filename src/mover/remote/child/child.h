/*
 * What the files of daos_remote share. That is the child process which serves the mover's requests
 * in another system (../README.md). It links only with the public API of DAOS 2.8, so that it also
 * runs on the libraries of DAOS. What only this project's libraries have, it reaches through struct
 * extras.
 */
#ifndef MOVER_REMOTE_CHILD_H
#define MOVER_REMOTE_CHILD_H

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "mover/public_api.h"
#include "mover/remote/wire.h"

/* A pointer to a zeroed structure with spare room behind it. The libraries of a later DAOS may have
 * longer structures, which they would read or write beyond ours. */
#define WITH_ROOM(type)                                                                            \
	(&(union {                                                                                 \
		  uint8_t room[sizeof(type) + 4096];                                               \
		  type value;                                                                      \
	  }){{0}}                                                                                  \
	      .value)

struct dfs_charged;
struct dfs_new;

/* The functions that only this project's libraries have. Each is NULL if the libraries lack it. */
struct extras {
	void (*check_permissions)(dfs_t *dfs);
	int (*link)(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_t *parent, const char *name);
	int (*create_as)(dfs_t *dfs, dfs_obj_t *parent, const char *name,
			 const struct dfs_new *what, dfs_obj_t **obj, struct stat *stbuf);
	int (*create_charged)(dfs_t *dfs, dfs_obj_t *parent, const char *name,
			      const struct dfs_charged *what, dfs_obj_t **ret_obj);
	void (*exceed)(daos_handle_t coh, uint32_t excess);
	int (*zero)(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len, bool extend);
	int (*seek)(dfs_t *dfs, dfs_obj_t *obj, daos_off_t off, int whence, daos_off_t *ret_off);
	int (*is_internal)(dfs_t *dfs, daos_obj_id_t oid, bool *ret_is);
	uint32_t (*protection)(dfs_obj_t *obj);
	int (*later_wait)(uint32_t ms);
	int (*token)(daos_handle_t coh, uint64_t *ret_token);
	int (*silence)(daos_handle_t coh, uint64_t token, uint32_t *ret_ms);
};

enum handle_kind {
	HANDLE_POOL = 1,
	HANDLE_CONT = 2,
	HANDLE_MOUNT = 4,
	HANDLE_NODE = 8,
	HANDLE_VALUE = 16,
};

/* The chunks of a file that hold data, for libraries without dfs_seek(). */
struct chunks {
	pthread_mutex_t lock; /* guards the listing; nothing changes afterwards */
	bool is_tried, is_valid;
	daos_size_t chunk_bytes;
	uint64_t *keys; /* ascending */
	size_t nr;
};

/* Something that the mover has opened. It keeps its parent open. */
struct handle {
	enum handle_kind kind;
	struct handle *parent;
	int (*release)(struct handle *h); /* after its last use; returns a status */
	daos_handle_t poh, coh;           /* poh, coh, dfs and access are those of the parent */
	dfs_t *dfs;
	int access;         /* O_RDONLY or O_RDWR */
	daos_epoch_t epoch; /* of a mount's snapshot; 0: none */
	dfs_obj_t *obj;
	struct chunks chunks;
	d_iov_t value;
	daos_anchor_t anchor; /* a directory's listing; only one request uses it at a time */
	atomic_bool listing;
	atomic_uint ref_nr;
};

enum { REQUEST_HANDLES_MAX = 4 };

struct child;

struct request {
	struct codec_rd args;
	struct codec_wr reply; /* it is sent only with status 0 */
	struct handle *at;     /* the first argument, if the operation begins with a handle */
	char name[NAME_MAX + 1];
	uint64_t number; /* an offset or an epoch */
	size_t len;      /* also of data */
	const void *data;
	const struct extras *extras;
	struct child *child;
	struct handle *held[REQUEST_HANDLES_MAX];
	uint32_t held_nr;
};

/* Flags for the arguments that follow the handle of a request, in this order. They are decoded into
 * the fields name, number, len and data. With OP_MORE, the operation reads further arguments
 * itself, and calls request_end(). */
enum { OP_NAME = 32, OP_NUMBER = 64, OP_LEN = 128, OP_DATA = 256, OP_MORE = 512 };

/* fn returns the status: 0, an errno value or -DER_*. Several threads call it at once. */
struct child_op {
	uint32_t op;
	int (*fn)(struct request *q);
	unsigned takes; /* the kinds of its first handle, if any, and OP_* */
};

/* Tables end with {0}. */
extern const struct child_op container_ops[], file_ops[], move_ops[];

/* --- holes.c --- */

/* Advance *off to the next chunk with data. ENOTSUP: the holes of this file are not known. */
int chunks_next_data(struct handle *file, daos_off_t *off);

/* --- invitation.c. Results are 0 or an errno value. --- */

typedef void guest_fn(struct child *child, FILE *in, int out_fd);

/* The socket through which the processes of further sessions pass their input and output to the
 * first child. Zero-initialise. */
struct invitation {
	uuid_t id;
	bool is_open;
	int fd;
	pthread_t thread;
	uint32_t guest_nr;
	struct child *child;
	guest_fn *serve;
};
/* Call serve in a thread of its own for each session that joins. */
int invitation_open(struct invitation *inv, struct child *child, guest_fn *serve);
/* Admit no more sessions, and wait until all have ended. */
void invitation_close(struct invitation *inv);
/* Pass a session's input and output to the child that has this invitation. */
int invitation_follow(const uuid_t id, int in_fd, int out_fd, int *ret_fd);
/* Wait until that child has ended the session. */
void invitation_leave(int fd);

/* --- serve.c --- */

/* Read a handle of one of these kinds, which is held until the reply. NULL fails request_end(). */
struct handle *request_handle(struct request *q, unsigned kinds);
/* Return EPROTO unless all arguments were read, and were valid. */
int request_end(struct request *q);
/* The same after wire_read() of the last arguments. */
#define request_read(q, ...) (wire_read(&(q)->args, __VA_ARGS__), request_end(q))
/* Register a copy of h, and add its number to the reply. After an error h has been released. */
int handle_reply(struct request *q, struct handle *h);
/* Answer requests until the input ends, and then release all handles. False: it was malformed. */
bool child_serve(FILE *in, int out_fd, const struct extras *extras);

#endif
