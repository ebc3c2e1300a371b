/* What the files of the double of libdaos share. Functions named _locked need mem.lock. */
#ifndef TESTS_SUPPORT_MEMDAOS_MEMDAOS_INTERNAL_H
#define TESTS_SUPPORT_MEMDAOS_MEMDAOS_INTERNAL_H

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>
#include <daos/common.h>

#include "memdaos.h"

struct ext {
	struct ext *next;
	uint64_t idx, nr;
	uint8_t *data;
};

struct akey {
	struct akey *next;
	uint64_t hash;
	d_iov_t name;
	daos_iod_type_t type;
	uint64_t size; /* of the value, or of a record */
	uint8_t *value;
	struct ext *exts;
};

struct dkey {
	struct dkey *next;
	uint64_t hash;
	d_iov_t name;
	struct akey *akeys;
};

struct object {
	struct object *next;
	daos_obj_id_t oid;
	uint64_t epoch;   /* newest change */
	uint64_t version; /* number of that change; 0: none yet */
	bool touched;     /* copies: changed */
	bool looked;      /* copies: more than punched, which does not need to know what is there */
	bool punched;     /* ever */
	bool dir;         /* copies: a directory */
	struct dkey *dkeys;
};

/* Works on copies of the objects it touches. They take the originals' place when it commits, if
 * none of those has changed since. */
struct tx {
	struct container *cont;
	struct object *copies; /* version: the original's when it was copied */
	bool over;             /* committed, or refused */
	bool outdated;         /* a condition of dc_tx_expect() does not hold */
	struct dkey *punched;  /* the names of the dkeys that it punches */
	uint64_t epoch;        /* of its commit, or 0 */
};

struct container {
	struct container *next;
	uuid_t uuid;
	daos_prop_t *props;
	struct object *objects;
	uint64_t next_oid;
	uint32_t opens;
};

struct pool {
	uuid_t uuid;
	char label[DAOS_PROP_LABEL_MAX_LEN + 1];
	struct container *containers;
};

struct handle {
	int type; /* DAOS_HTYPE_*, 0: free */
	struct container *cont;
	daos_obj_id_t oid;
	daos_handle_t coh; /* objects */
	bool dir;          /* dc_dir_view_set() */
	unsigned mode;
	uint64_t cell, chunk; /* arrays */
	struct event *queue;  /* queues: completed or deferred events, oldest first */
	struct tx *tx;        /* transactions */
};

struct callback {
	struct callback *next;
	daos_event_comp_cb_t fn;
	void *arg;
};

struct call;

/* The private words of an event. */
struct event {
	struct event *next; /* in the queue */
	uint64_t magic;
	daos_handle_t eqh;
	struct callback *callbacks;
	struct call *call; /* deferred */
	int state;         /* daos_ev_status_t */
	bool errno_rc;
};
static_assert(sizeof(struct event) <= sizeof(((daos_event_t *)0)->ev_private), "fits");

/* A call with its arguments, so that it can be made later. */
struct call {
	enum mem_op op;
	daos_handle_t oh, th;
	uint64_t flags;
	daos_key_t *dkey;
	unsigned nr;
	daos_iod_t *iods;
	d_sg_list_t *sgls;
	daos_iom_t *ioms;
	daos_array_iod_t *iod;
	daos_array_stbuf_t *stbuf;
	daos_size_t *size;
	daos_size_t new_size;
	daos_epoch_t *epoch;
	const daos_iod_t *seen; /* dc_obj_update_seen() */
	const void *seen_bytes;
	int (*job)(void *arg); /* instead of all that */
	void *job_arg;
};

enum { HANDLES = 65536, EV_MAGIC = 0x7e57 };

struct memdaos {
	pthread_mutex_t lock;
	pthread_cond_t cond; /* an event came into a queue */
	struct pool pool;
	struct handle *handles; /* HANDLES */
	uint32_t free_at;
	uint32_t counts[MEM_OP_NR];
	memdaos_hook_t hook;
	void *hook_arg;
	bool deferred;
	uint32_t page;
	bool empty_pages;
	uint32_t page_turn;
	uint32_t groups;
	daos_oclass_id_t refused;
	uint64_t version_nr;
	int inits;
};

/* --- memdaos.c --- */

extern struct memdaos mem;
void *mem_must(void *p);
/* Count, and ask the hook. */
int mem_enter(enum mem_op op);
/* In a transaction a change is a request only if it has a condition, and then one that reads. */
int mem_enter_in(enum mem_op op, daos_handle_t th, uint64_t flags);
daos_handle_t handle_new_locked(int type, struct container *cont, struct handle **ret);
struct handle *handle_locked(daos_handle_t h, int type);
int handle_close(daos_handle_t h, int type);

/* --- store.c --- */

uint64_t hash_of(const d_iov_t *key);
void akey_clear(struct akey *a);
void object_clear(struct object *o);
void container_free(struct container *c);
struct object *object_locked(struct container *c, daos_obj_id_t oid, bool make);
/* copy: in a transaction, where the version stays that of the original. */
void changed_locked(struct object *o, bool copy);
void key_set(d_iov_t *dst, const d_iov_t *src);
struct dkey *dkey_locked(struct object *o, const d_iov_t *name, bool make);
struct akey *akey_locked(struct dkey *d, const d_iov_t *name, bool make);
/* A key without content does not exist. */
void prune_locked(struct object *o);
struct ext *ext_new(uint64_t idx, uint64_t nr, uint64_t size, const uint8_t *data,
		    struct ext *next);
/* Take records out. */
void exts_punch(struct akey *a, uint64_t idx, uint64_t nr);
void exts_write(struct akey *a, uint64_t idx, uint64_t nr, const uint8_t *data);

/* --- tx.c --- */

/* The object as an operation sees it; th invalid: as it is. NULL: nothing there. */
struct object *copy_locked(const struct handle *h, daos_handle_t th, bool make);
struct object *view_locked(const struct handle *h, daos_handle_t th, bool make);

/* --- obj.c --- */

uint64_t sgl_bytes(const d_sg_list_t *sgl, bool room);
void sgl_copy(const d_sg_list_t *sgl, bool room, uint64_t off, uint8_t *buf, uint64_t len, bool in);
int update_locked(struct handle *h, const struct call *c);
/* Does the array still have these bytes? */
int seen_check(struct dkey *d, const daos_iod_t *seen, const uint8_t *bytes);
int fetch_locked(struct handle *h, const struct call *c);
int mem_object_open(daos_handle_t coh, int type, daos_obj_id_t oid, unsigned mode, uint64_t cell,
		    uint64_t chunk, daos_handle_t *oh);

/* --- array.c --- */

uint64_t array_size_locked(struct object *o, uint64_t chunk);
int array_io_locked(struct handle *h, const struct call *c);
int array_set_size_locked(struct handle *h, uint64_t size);

/* --- deleg.c --- */

void opens_clear_locked(void);
/* Grant what the note of a request about this dkey asks for. */
void note_open_locked(const struct handle *h, const daos_key_t *dkey);
/* Does the note forbid the change, because another user has the dkey open? With dkey NULL, the note
 * is that of a commit. */
bool note_refuses_locked(const struct container *c, daos_obj_id_t oid, const daos_key_t *dkey,
			 const daos_key_t *changed);
/* Store the note's time in the header of the directory that has changed. */
void note_time_locked(struct container *c, daos_obj_id_t dir, const daos_key_t *dkey);

/* --- event.c --- */

extern _Thread_local bool mem_later; /* the thread runs a job that nobody waits for */
uint64_t dc_clock_ns(bool wall);
daos_epoch_t dc_epoch_seen(void);
uint64_t dc_round_trip_ns(void);
int mem_run(const struct call *c, daos_event_t *ev);

/* Open a transaction in the container of a handle of that type. */
int mem_tx_open(daos_handle_t of, int type, daos_handle_t *th);

#endif
