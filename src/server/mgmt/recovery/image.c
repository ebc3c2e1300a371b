/*
 * Makes, seals, stores and fetches images of the service's state (image.h). An image is a snapshot
 * of the state without the records about clients, and sealing adds a header with a checksum. The
 * last section reads and writes the Raft files of a stopped replica, for daos_server's recovery.
 */
#include "server/mgmt/recovery/image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/codec.h"
#include "base/coding/crc.h"
#include "base/mem.h"
#include "cluster/rdb/rdb.h"
#include "proto/msg.h"
#include "runtime/io_thread.h"
#include "server/mgmt/mgmt.h"
#include "server/mgmt/state/snapshot_format.h"

#define SEALED_MAGIC 0x314b4142534f4144ull /* "DAOSBAK1" */

enum { SEALED_VERSION = 1, SEALED_HEAD_BYTES = 24, IO_BYTES = 1 << 20, FETCH_TRIES = 4 };

/* --- images --- */

/* Returns true for the kinds of records that describe clients, which an image omits. A recovery
 * closes all handles, so nothing about clients is kept. */
static bool
is_of_clients(uint8_t kind)
{
	return kind == SNAP_HANDLE || kind == SNAP_SESSION || kind == SNAP_FENCE ||
	       kind == SNAP_LAPSED;
}

static size_t
clients_strip(uint8_t *buf, size_t len)
{
	struct codec_rd rd;
	size_t kept = 0;

	codec_rd_init(&rd, buf, len);
	while (codec_rd_left(&rd) > 0 && rd.err == 0) {
		const uint8_t *record = rd.p;
		uint8_t kind = codec_rd_u8(&rd);
		size_t n;

		if (kind != SNAP_END)
			codec_rd_blob(&rd, SNAP_RECORD_MAX, &n);
		if (is_of_clients(kind))
			continue;
		memmove(buf + kept, record, (size_t)(rd.p - record));
		kept += (size_t)(rd.p - record);
	}
	return kept;
}

/* The caller frees image->state.data. The uuid points into the state. */
static int
image_begin(const struct state *st, uint64_t term, uint64_t index, Rec__Image *image)
{
	void *buf = NULL;
	int rc;

	rec__image__init(image);
	image->term = term;
	image->index = index;
	image->time_ms = st->now_ms;
	image->sys_version = st->sys_version;
	image->recovered_version = st->recovered_version;
	image->system_uuid = msg_uuid(st->uuid);
	rc = state_snapshot(st, &buf, &image->state.len);
	image->state.data = buf;
	return rc;
}

int
image_make(struct arena *a, const struct state *st, uint64_t term, uint64_t index,
	   Rec__Image **ret_image)
{
	Rec__Image *image = arena_alloc(a, sizeof(*image));
	int rc = image != NULL ? image_begin(st, term, index, image) : -DER_NOMEM;
	uint8_t *buf;

	if (rc != 0)
		return rc;
	buf = image->state.data;
	image->system_uuid.data = arena_dup(a, st->uuid, sizeof(uuid_t));
	image->state.len = clients_strip(buf, image->state.len);
	image->state.data = arena_dup(a, buf, image->state.len);
	free(buf);
	if (image->system_uuid.data == NULL || image->state.data == NULL)
		return -DER_NOMEM;
	*ret_image = image;
	return 0;
}

struct sealing {
	Rec__Image image;
	struct blob *sealed;
};

static int
sealing_run(void *arg)
{
	struct sealing *s = arg;
	int rc;

	s->image.state.len = clients_strip(s->image.state.data, s->image.state.len);
	rc = seal(&s->image.base, s->sealed);
	free(s->image.state.data);
	return rc;
}

int co_fn
image_seal(const struct state *st, uint64_t term, uint64_t index, struct blob *ret_sealed)
{
	struct sealing s = {.sealed = ret_sealed};
	int rc = image_begin(st, term, index, &s.image);
	uuid_t uuid;

	uuid_copy(uuid, st->uuid);
	s.image.system_uuid = msg_uuid(uuid);
	return rc != 0 ? rc : io_thread_call(sealing_run, &s);
}

int
image_state(const Rec__Image *image, struct state **ret_st)
{
	return state_restore(image->state.data, image->state.len, ret_st);
}

/* --- sealed messages --- */

int
seal(const ProtobufCMessage *msg, struct blob *ret_sealed)
{
	size_t len = protobuf_c_message_get_packed_size(msg);
	uint8_t *buf = mem_alloc(SEALED_HEAD_BYTES + len);
	struct codec_wr head;

	if (buf == NULL)
		return -DER_NOMEM;
	protobuf_c_message_pack(msg, buf + SEALED_HEAD_BYTES);
	codec_wr_init_fixed(&head, buf, SEALED_HEAD_BYTES);
	codec_wr_u64(&head, SEALED_MAGIC);
	codec_wr_u32(&head, SEALED_VERSION);
	codec_wr_u32(&head, crc32c(0, buf + SEALED_HEAD_BYTES, len));
	codec_wr_u64(&head, len);
	*ret_sealed = (struct blob){.data = buf, .len = SEALED_HEAD_BYTES + len};
	return 0;
}

uint64_t
sealed_len(const void *block)
{
	struct codec_rd rd;
	uint64_t magic, len;

	codec_rd_init(&rd, block, SEALED_HEAD_BYTES);
	magic = codec_rd_u64(&rd);
	(void)codec_rd_u64(&rd);
	len = codec_rd_u64(&rd);
	return magic == SEALED_MAGIC && len <= SEALED_MAX ? SEALED_HEAD_BYTES + len : 0;
}

int
unseal(struct arena *a, const void *buf, size_t len, const ProtobufCMessageDescriptor *desc,
       void *ret_msg)
{
	ProtobufCAllocator allocator = {arena_pb_alloc, arena_pb_free, a};
	ProtobufCMessage *msg;
	struct codec_rd rd;
	uint32_t version, crc;
	uint64_t msg_len;

	codec_rd_init(&rd, buf, len);
	if (codec_rd_u64(&rd) != SEALED_MAGIC)
		return -DER_DF_INVAL;
	version = codec_rd_u32(&rd);
	crc = codec_rd_u32(&rd);
	msg_len = codec_rd_u64(&rd);
	if (rd.err == 0 && version > SEALED_VERSION)
		return -DER_DF_INCOMPT;
	if (rd.err != 0 || version == 0 || msg_len > codec_rd_left(&rd) ||
	    crc != crc32c(0, rd.p, msg_len))
		return -DER_CSUM;
	msg = protobuf_c_message_unpack(desc, &allocator, msg_len, rd.p);
	if (msg == NULL)
		return -DER_CSUM;
	memcpy(ret_msg, &msg, sizeof(ProtobufCMessage *));
	return 0;
}

static int co_fn
read_all(struct dev *dev, uint8_t *buf, size_t len)
{
	int rc = 0;

	for (size_t off = 0; rc == 0 && off < len; off += IO_BYTES)
		rc = dev_read(dev, off, buf + off, MIN(len - off, IO_BYTES));
	return rc;
}

static int co_fn
write_all(struct dev *dev, const struct blob *sealed)
{
	size_t size = MIN(roundup(sealed->len, DEV_BLOCK), IO_BYTES);
	uint8_t *buf = dev_buf_alloc(size);
	int rc = 0;

	if (buf == NULL)
		return -DER_NOMEM;
	for (size_t off = 0; rc == 0 && off < sealed->len; off += size) {
		size_t n = MIN(sealed->len - off, size);

		memcpy(buf, sealed->data + off, n);
		memset(buf + n, 0, size - n);
		rc = dev_write(dev, off, buf, roundup(n, DEV_BLOCK), 0);
	}
	free(buf);
	return rc != 0 ? rc : dev_sync(dev);
}

int co_fn
sealed_write(struct xs *xs, struct dev_dir *dir, const char *name, const struct blob *sealed)
{
	size_t size = (sealed->len + DEV_BLOCK - 1) / DEV_BLOCK * DEV_BLOCK;
	struct dev *dev = NULL;
	char temp[64];
	int rc;

	snprintf(temp, sizeof(temp), "%s.new", name);
	rc = dir->ops->create(dir, xs, temp, size, false, &dev);
	if (rc == -DER_EXIST && (rc = dir->ops->unlink(dir, temp)) == 0)
		rc = dir->ops->create(dir, xs, temp, size, false, &dev);
	if (rc == 0) {
		rc = write_all(dev, sealed);
		dev_close(dev);
	}
	return rc != 0 ? rc : dir->ops->rename(dir, temp, name);
}

int co_fn
sealed_read(struct arena *a, struct xs *xs, struct dev_dir *dir, const char *name,
	    const ProtobufCMessageDescriptor *desc, void *ret_msg)
{
	CLEANUP(dev_closep)
	struct dev *dev = NULL;
	int rc = dir->ops->open(dir, xs, name, true, &dev);
	uint8_t *buf;
	size_t size;

	if (rc != 0)
		return rc;
	size = dev->size_bytes / DEV_BLOCK * DEV_BLOCK;
	if (size == 0 || size > SEALED_MAX)
		return -DER_CSUM;
	buf = dev_buf_alloc(size);
	if (buf == NULL)
		return -DER_NOMEM;
	rc = read_all(dev, buf, size);
	if (rc == 0)
		rc = unseal(a, buf, size, desc, ret_msg);
	free(buf);
	return rc;
}

/* --- fetching --- */

static int
page_append(const Rec__CopyGetRep *rep, Rec__CopyGetReq *req, struct blob *sealed)
{
	if (req->offset == 0 && rep->total_bytes <= SEALED_MAX) {
		blob_fini(sealed);
		sealed->data = mem_alloc(rep->total_bytes + 1);
		if (sealed->data == NULL)
			return -DER_NOMEM;
		sealed->len = rep->total_bytes;
	}
	if (sealed->data == NULL || rep->page.len == 0 || rep->page.len > sealed->len - req->offset)
		return -DER_PROTO;
	memcpy(sealed->data + req->offset, rep->page.data, rep->page.len);
	req->index = rep->index;
	req->offset += rep->page.len;
	return 0;
}

int co_fn
image_fetch(bool fresh,
	    int co_fn (*ask)(const Rec__CopyGetReq *req, Rec__CopyGetRep **ret_rep, void *arg),
	    void *arg, struct blob *ret_sealed)
{
	struct blob sealed = {0};
	int rc = -DER_STALE;

	/* The leader keeps only its last two images. */
	for (uint32_t i = 0; rc == -DER_STALE && i < FETCH_TRIES; i++) {
		Rec__CopyGetReq req = REC__COPY_GET_REQ__INIT;

		req.fresh = fresh;
		do {
			Rec__CopyGetRep *rep = NULL;

			rc = ask(&req, &rep, arg);
			if (rc == 0) {
				rc = page_append(rep, &req, &sealed);
				rec__copy_get_rep__free_unpacked(rep, NULL);
			}
		} while (rc == 0 && req.offset < sealed.len);
	}
	if (rc == 0)
		*ret_sealed = sealed;
	else
		blob_fini(&sealed);
	return rc;
}

/* --- replicas --- */

static int
read_apply(void *arg, const void *cmd, size_t len, void **ret_reply, size_t *ret_len)
{
	return state_apply(*(struct state **)arg, cmd, len, ret_reply, ret_len);
}

static int
read_restore(void *arg, const void *buf, size_t len)
{
	struct state **st = arg;

	state_destroy(steal_ptr(*st));
	return state_restore(buf, len, st);
}

/* The caller destroys *st whatever the result. */
static int co_fn
replica_replay(struct xs *xs, struct dev_dir *dir, struct state **st,
	       struct rnode_stored *ret_stored)
{
	struct rdb_conf conf = {
	    .xs = xs,
	    .dir = dir,
	    .prefix = MS_PREFIX,
	    .sm = {.apply = read_apply, .restore = read_restore, .arg = st},
	};
	int rc = state_create(st);

	return rc != 0 ? rc : rdb_read(&conf, ret_stored);
}

int co_fn
replica_state(struct xs *xs, struct dev_dir *dir, struct state **ret_st)
{
	struct state *st = NULL;
	struct dev_dir *overlay; /* opening a log may repair it */
	int rc = dev_dir_overlay(dir, &overlay);

	if (rc != 0)
		return rc;
	rc = replica_replay(xs, overlay, &st, &(struct rnode_stored){0});
	dev_dir_close(overlay);
	if (rc == 0)
		*ret_st = st;
	else
		state_destroy(st);
	return rc;
}

int co_fn
replica_read(struct arena *a, struct xs *xs, struct dev_dir *dir, Rec__Image **ret_image,
	     uint64_t *ret_raft_id)
{
	struct rnode_stored stored = {0};
	struct state *st = NULL;
	int rc = replica_replay(xs, dir, &st, &stored);

	if (rc == 0)
		rc = st->inited ? image_make(a, st, stored.term, stored.index, ret_image)
				: -DER_NONEXIST;
	if (rc == 0)
		*ret_raft_id = stored.id;
	state_destroy(st);
	return rc;
}

int co_fn
replica_write(struct xs *xs, struct dev_dir *dir, const Rec__Image *image,
	      const struct st_rank *rank)
{
	struct rnode_stored stored = {
	    .id = rank->raft_id, .term = image->term, .index = image->index};

	return rnode_format_from(xs, dir, MS_PREFIX, image->system_uuid.data, &stored, rank->uri,
				 image->state.data, image->state.len);
}

int co_fn
replica_retire(struct xs *xs, struct dev_dir *dir, uint64_t generation)
{
	return rnode_discard_before(xs, dir, MS_PREFIX, generation << GENERATION_SHIFT);
}
