/*
 * The state: a header, and then records whose bounds never change. It passes between programs of
 * different releases on one machine, so any change here needs a new STATE_VERSION. Only a kind of
 * record that earlier releases may ignore does not.
 */
#ifndef POSIX_FUSE_TAKEOVER_STATE_H
#define POSIX_FUSE_TAKEOVER_STATE_H

#include <assert.h>

#include "base/invariant.h"
#include "client/dfs/mount/resume.h"
#include "client/object/receipt.h"
#include "posix/fuse/handle.h"

enum { STATE_VERSION = 8, STATE_THREAD_MAX = 256, REASON_BYTES = 512 };
/* The same format, under the number that earlier releases accept. The state has it only during
 * a replacement, which checks whether such a release may use the pools. A keeper cannot check. */
enum { STATE_VERSION_REPLACING = 2 };

enum record_kind {
	RECORD_FREE,
	RECORD_VOLUME,
	RECORD_NODE,
	RECORD_HANDLE,
	RECORD_LOCK,
	RECORD_GUEST,
	RECORD_REQUEST,
	RECORD_PAGES,
	RECORD_COPIES, /* the contents of pages, which their hashes confirm */
	RECORD_LOSS,
};

struct record {
	uint32_t bytes;
	_Atomic uint32_t kind; /* set last */
	void *local;           /* for the present process: its object, or a link */
};

struct saved_volume {
	struct record head;
	uint64_t ino_bits, mount_id;
	_Atomic uint64_t lock_session;
	uint64_t epoch;
	uint32_t base; /* below .snapshots: the offset of the container's volume */
	_Atomic uint32_t unstored_round; /* as for its nodes, which may go */
	daos_obj_id_t dir;               /* below .snapshots: the directory */
	char pool[DAOS_PROP_MAX_LABEL_BUF_LEN], cont[DAOS_PROP_MAX_LABEL_BUF_LEN];
	char pool_uuid[DAOS_UUID_STR_SIZE], cont_uuid[DAOS_UUID_STR_SIZE];
	uint32_t data_bytes;
	char data[]; /* saved handles, or with base the path */
};

struct saved_node {
	struct record head;
	uint64_t id, name_hash, lookup_nr, unused;
	daos_obj_id_t oid, dir;
	uint32_t volume;
	uint32_t unstored_round; /* of its last delayed change, or 0 */
	uint16_t mode;
	bool lost; /* the next fsync fails */
	char name[];
};

/* The last request of a system call that may send a further one (pages/README.md). */
struct saved_call {
	enum : uint8_t { SAVED_NOTHING, SAVED_APPEND, SAVED_WRITE } kind;
	bool is_likely;
	int32_t tid;
	int64_t off, next_off; /* as the kernel believes */
	uint64_t end;          /* of the stored data */
};

/* An open file or directory. */
struct saved_handle {
	struct record head;
	uint64_t fh, node_id, opened_ns;
	int32_t flags, opener, err;
	uint32_t file_idx; /* of its record for the interception libraries, or IL_FILE_NR */
	int32_t shm_id;    /* of the segment that has this record */
	uint8_t user, loss;
	bool direct, locked;
	bool unused_flag;
	uint64_t session;
	uint64_t has_unsaved_lock; /* the state was full */
	uint64_t unused;
	uint64_t keys[HOLDER_KEY_NR];
	struct dfs_open_grants grants;
	struct saved_call call;
};

/* A lost change, because of which a volume refuses further ones (loss.h). */
struct saved_loss {
	struct record head;
	uint64_t ino_bits; /* of the volume */
	uint64_t unused[2];
	char path[];
};

struct saved_guest {
	struct record head;
	uint32_t uid;
	int32_t shm_id;
};

/* A lock that a program holds, and the servers have. */
struct saved_lock {
	struct record head;
	uint64_t fh, owner, session;
	struct dfs_range_lock range;
};

enum { SAVED_PAGE_NR = 61 };     /* the record then has 1 KiB */
enum { COPIES_BYTES = 1 << 20 }; /* of one record */

/* The originals of neighbouring pages of a file (pages/originals.h). */
struct saved_pages {
	struct record head;
	uint64_t node_id, block_idx;
	uint32_t start_nr; /* of the last dfuse that has kept it up to date */
	struct saved_page {
		uint64_t hash;       /* 0: the page is not known */
		uint32_t copy;       /* where the state may have its contents; 0: nowhere */
		uint32_t generation; /* of the delegation that vouches for it; 0: none does */
	} pages[SAVED_PAGE_NR];
};

/* A request that is short enough to be kept whole. */
struct short_request {
	struct fuse_in_header in;
	char body[64];
};

/* What a request is about to do (repeat.c). */
struct intent {
	daos_obj_id_t oid; /* the file that gets or loses a name */
	daos_off_t off;    /* of an append */
	uint64_t fh;       /* that it has opened */
	bool noted;
	bool delayed;     /* the append may have joined delayed writes */
	bool is_answered; /* the kernel may have got answer_code */
	int32_t answer_code;
	struct dc_receipt receipt;
};

struct saved_request {
	struct record head;
	struct short_request request;
	struct intent intent;
	uint32_t start_nr; /* of the dfuse that has last begun it */
	uint32_t crash_nr;
};

struct state {
	/* These keep their place in all versions. */
	uint32_t version;
	/* 0: the trial has failed. Else the pool layout that it supports. */
	uint32_t trial_layout;
	char reason[REASON_BYTES]; /* why the last successor or trial has failed */

	_Atomic uint32_t used_bytes, fh_serial;
	uint32_t home, start_nr;
	int32_t device_fd, shm_id, state_shm_id;
	uint32_t il_version;
	_Atomic int32_t keeper;
	_Atomic bool ending; /* dfuse was told to unmount */
	bool clean;          /* the sessions are passed on, and nothing has been served since */
	bool resends;
	uint32_t failure_nr; /* deaths since a dfuse has last resumed */
	uint64_t failing_ns;
	uint64_t replace_unique; /* of the request that the successor answers, or 0 */
	/* The low half counts what is delayed. The high half, the round, grows when that becomes 0.
	 */
	_Atomic uint64_t unstored;
	uint32_t loss_nr;
	struct short_request init;
	struct fuse_in_header arriving[STATE_THREAD_MAX]; /* the last that got no record */
	char mountpoint[PATH_MAX], program[PATH_MAX], next_program[PATH_MAX];
};

static_assert(offsetof(struct saved_volume, dir) == 56, "the state needs a new version");
static_assert(offsetof(struct intent, receipt) == 40, "the state needs a new version");
static_assert(sizeof(struct dfs_range_lock) == 24, "the state needs a new version");

/* Return the state of this process. */
struct state *state_get(void);
/* Return the descriptor of the state, or -1 if the state is private because the process's limits
 * allow no such file. */
int state_fd(void);
/* Return the most that the state can hold. */
size_t state_bytes(void);
int state_create(void);
/* Map a predecessor's state. EPROTO: it has another version, so only its first fields may be
 * used. */
int state_attach(int fd);
/* A predecessor that has crashed may have overwritten the bounds of its records. */
bool state_bounds_are_sound(void);
/* Take over the state of a predecessor that has ended: forget its pointers, and use its free
 * records. Returns false if the records are damaged. */
bool state_adopt(void);
/* Can a successor follow all sizes, names and offsets in the records? Their bounds must be sound,
 * and each must have its own address in `local`. */
bool records_are_sound(void);

/* Allocate a zeroed record, which counts as free until the caller sets its kind. NULL: the state is
 * full. */
void *record_alloc(size_t bytes);
void record_free(void *record); /* accepts NULL */
/* Return the next one of a kind, or with after NULL the first. after may have been freed. */
void *record_next(const void *after, enum record_kind kind);
void *record_at(uint32_t off);
uint32_t record_off(const void *record);

#endif
