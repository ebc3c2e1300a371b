/*
 * Reads and writes the value that holds a file's locks. It is an array of struct lock_record beside
 * the file's inode. A flag in the inode says whether that value counts, so the first write also
 * sets the flag.
 */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/coding/csum.h"
#include "base/iov.h"
#include "base/le.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/opcodes.h"
#include "server/object/locks/locks_internal.h"
#include "store/vos/vos_reserve.h"

static daos_key_t
key_of(const char *text)
{
	return (daos_key_t){
	    .iov_buf = (void *)text, .iov_buf_len = strlen(text), .iov_len = strlen(text)};
}

static void
records_set(struct lock_call *c, struct lock_record *records, uint32_t nr)
{
	free(c->file->records);
	c->file->records = records;
	c->file->record_nr = nr;
}

static bool
value_copy(const struct vos_fetch *f, uint32_t iod_idx, void *buf, size_t len)
{
	uint32_t nr;
	const struct iovec *iov = vos_fetch_iov(f, iod_idx, &nr);

	for (size_t i = 0, off = 0; i < nr && off < len; off += iov[i++].iov_len)
		if (iov[i].iov_base == NULL)
			return false;
	return iov_to_buf(iov, (int)nr, 0, buf, len) == len;
}

/* Offsets and flags in an inode (client/dfs/FORMAT.md). */
enum {
	MTIME_OFF = 20,
	CTIME_OFF = 28,
	MTIME_NS_OFF = 48,
	CTIME_NS_OFF = 56,
	SHORT_BYTES = LOCK_INODE_FLAGS_OFF,
	NLINK_OFF = 92,
	ATIME_OFF = 96,
	ATIME_NS_OFF = 104,
	SERIAL_OFF = 112,
	FLAG_EXTENDED = 1 << 0,
	FLAG_XATTRS = 1 << 2,
};

static uint64_t
field_get(const uint8_t *inode, size_t off)
{
	return get64(inode + off);
}

static void
field_set(uint8_t *inode, size_t off, size_t len, uint64_t value)
{
	const uint64_t le = htole64(value);

	memcpy(inode + off, &le, len);
}

/* Turn a short inode into an extended one, with the values that clients assume for the missing
 * fields. Clients compare only the bytes of the short form, so the ctime is raised by a
 * nanosecond. */
static void
inode_extend(uint8_t *inode)
{
	const int64_t mtime = (int64_t)field_get(inode, MTIME_OFF);
	const int64_t ctime = (int64_t)field_get(inode, CTIME_OFF);
	const uint64_t ctime_ns = field_get(inode, CTIME_NS_OFF);
	const bool by_ctime =
	    ctime != mtime ? ctime > mtime : ctime_ns > field_get(inode, MTIME_NS_OFF);

	inode[LOCK_INODE_FLAGS_OFF] = FLAG_EXTENDED | FLAG_XATTRS;
	field_set(inode, NLINK_OFF, 4, 1);
	field_set(inode, ATIME_OFF, 8, by_ctime ? ctime : mtime);
	field_set(inode, ATIME_NS_OFF, 4, by_ctime ? ctime_ns : field_get(inode, MTIME_NS_OFF));
	field_set(inode, CTIME_OFF, 8, ctime + (ctime_ns + 1) / SECOND_NS);
	field_set(inode, CTIME_NS_OFF, 8, (ctime_ns + 1) % SECOND_NS);
}

/* Copy the call's inode, with the flag that says it has locks. A client that may only read cannot
 * change the inode, so the target sets the flag as a client would. */
static void
inode_flag(const struct lock_call *c, uint8_t *inode)
{
	const uint64_t now_ns = env_real_ns(xs_env(c->svc->xs));
	const uint64_t serial = field_get(c->inode, SERIAL_OFF);

	memcpy(inode, c->inode, sizeof(c->inode));
	if (c->inode_len == SHORT_BYTES)
		inode_extend(inode);
	inode[LOCK_INODE_FLAGS_OFF] |= LOCK_INODE_FLAG;
	field_set(inode, SERIAL_OFF, 8, now_ns > serial ? now_ns : serial + 1);
}

static bool
is_flagged(const struct lock_call *c)
{
	return (c->inode[LOCK_INODE_FLAGS_OFF] & LOCK_INODE_FLAG) != 0;
}

static bool
inode_take(struct lock_call *c, const struct vos_fetch *f)
{
	memset(c->inode, 0, sizeof(c->inode));
	c->inode_len =
	    value_copy(f, 0, c->inode, sizeof(c->inode)) ? sizeof(c->inode) : SHORT_BYTES;
	return c->inode_len == sizeof(c->inode) || value_copy(f, 0, c->inode, SHORT_BYTES);
}

static bool
inode_fits(const struct lock_call *c)
{
	const uint64_t id[2] = {htole64(c->m.req.file.lo), htole64(c->m.req.file.hi)};

	return memcmp(c->inode + LOCK_INODE_OID_OFF, id, sizeof(id)) == 0 &&
	       (c->inode[LOCK_INODE_FLAGS_OFF] & LOCK_INODE_ELSEWHERE) == 0;
}

static int
fetched_take(struct lock_call *c, const struct vos_fetch *f)
{
	uint64_t nr = vos_fetch_size(f, 1) / sizeof(struct lock_record);
	struct lock_record *records;

	if (!inode_take(c, f) || !inode_fits(c))
		return -DER_NONEXIST;
	nr = is_flagged(c) ? nr : 0;
	records = mem_calloc(nr + 1, sizeof(*records));
	if (records == NULL)
		return -DER_NOMEM;
	if (nr > 0 && !value_copy(f, 1, records, nr * sizeof(*records))) {
		free(records);
		return -DER_IO;
	}
	records_set(c, records, nr);
	c->file->read_ns = xs_now_ns(c->svc->xs);
	return 0;
}

/* This reads at an epoch, so that it waits for what an earlier leader or attempt has left
 * undecided. */
int co_fn
lock_records_read(struct lock_call *c)
{
	daos_recx_t recx = {.rx_nr = sizeof(c->inode)};
	daos_iod_t iods[2] = {
	    {.iod_name = key_of(LOCK_INODE_AKEY),
	     .iod_type = DAOS_IOD_ARRAY,
	     .iod_size = 1,
	     .iod_nr = 1,
	     .iod_recxs = &recx},
	    {.iod_name = key_of(LOCK_RECORDS_AKEY), .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1}};
	struct vos_io io = {
	    .oid = obj_oid(&c->m.head), .dkey = &c->m.dkey, .iods = iods, .iod_nr = 2};
	struct obj_read_order ro;
	struct vos_fetch *f;
	struct vos_cont *vos;
	int rc = cont_vos(c->cont, true, &vos);

	if (rc == 0)
		rc = obj_epoch_next(c->svc, &io.epoch);
	if (rc != 0)
		return rc;
	io.order = obj_would_order(&ro, c->in, io.epoch);
	do
		rc = vos_fetch_begin(vos, &io, 0, &f);
	while (obj_read_again(c->svc, c->cont, &ro, &rc));
	if (rc != 0)
		return rc == -DER_CSUM && dtx_redundant(c->m.head.oid) ? -DER_AGAIN
								       /* The client asks again
									* after the repair. */
								       : rc;
	rc = fetched_take(c, f);
	vos_fetch_end(f);
	return rc;
}

struct value_sums {
	uint32_t len[2];
	uint8_t bytes[2 * CSUM_LEN_MAX];
};

/* Add checksums to the update, if the container has them. Each value gets one. */
static int co_fn
sums_add(struct lock_call *c, struct obj_rw *m, struct value_sums *sums)
{
	const uint8_t *data = m->inl;
	struct vos_cont_conf conf;
	struct vos_cont *vos;
	struct csum csum;
	uint32_t total = 0;
	int rc = cont_vos(c->cont, true, &vos);

	if (rc != 0)
		return rc;
	vos_cont_conf_get(vos, &conf);
	if (csum_len(conf.csum_type) == 0 || m->inl_len == 0)
		return 0;
	rc = csum_init(&csum, conf.csum_type);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const size_t len = i + 1 < m->iod_nr ? LOCK_INODE_BYTES : m->iods[i].iod_size;

		sums->len[i] = len > 0 ? csum_len(conf.csum_type) : 0;
		if (len > 0)
			csum_buf(&csum, data, len, sums->bytes + total);
		total += sums->len[i];
		data += len;
	}
	csum_fini(&csum);
	m->rw_flags |= OBJ_RW_SUMS;
	m->sums = (struct obj_sums){.bytes = sums->len, .total = total, .sum = sums->bytes};
	return 0;
}

/* Recall the delegations under which mounts cache the inode, before its flag changes. That includes
 * the mount that asks. The locks themselves are cached by no mount. */
static int co_fn
inode_recall(struct lock_call *c)
{
	struct obj_head head = c->m.head;

	head.holder = 0;
	return obj_delegs_admit(c->svc, c->in, c->cont, &head, head.oid, true);
}

int co_fn
lock_records_write(struct lock_call *c, struct lock_record *records, uint32_t nr)
{
	const size_t bytes = nr * sizeof(*records);
	daos_recx_t recx = {.rx_nr = sizeof(c->inode)};
	daos_iod_t iods[2] = {{.iod_name = key_of(LOCK_INODE_AKEY),
			       .iod_type = DAOS_IOD_ARRAY,
			       .iod_size = 1,
			       .iod_nr = 1,
			       .iod_recxs = &recx},
			      {.iod_name = key_of(LOCK_RECORDS_AKEY),
			       .iod_type = DAOS_IOD_SINGLE,
			       .iod_size = bytes,
			       .iod_nr = 1}};
	struct obj_rw m = {.head = c->m.head,
			   .dkey = c->m.dkey,
			   .iod_nr = 1,
			   .iods = &iods[1],
			   .inl = (const uint8_t *)records,
			   .inl_len = bytes};
	CLEANUP(freep)
	uint8_t *both = is_flagged(c) ? NULL : mem_alloc(sizeof(c->inode) + bytes);
	struct value_sums sums;
	uint64_t epoch;
	int rc = is_flagged(c) || both != NULL ? 0 : -DER_NOMEM;

	if (both != NULL) {
		rc = inode_recall(c);
		inode_flag(c, both);
		memcpy(both + sizeof(c->inode), records, bytes);
		m.iod_nr = 2;
		m.iods = iods;
		m.inl = both;
		m.inl_len += sizeof(c->inode);
	}
	m.head.flags = DAOS_COND_DKEY_UPDATE;
	m.head.seen = (struct obj_seen){
	    .akey = key_of(LOCK_INODE_AKEY), .bytes = c->inode, .len = c->inode_len};
	if (rc == 0)
		rc = sums_add(c, &m, &sums);
	if (rc == 0)
		rc = obj_update_entered(c->svc, c->in, &m, c->cont, &epoch);
	if (rc == 0)
		records_set(c, records, nr);
	else
		free(records);
	return rc;
}

static bool
is_named(const daos_iod_t *iod, const char *name)
{
	return iod->iod_name.iov_len == strlen(name) &&
	       memcmp(iod->iod_name.iov_buf, name, strlen(name)) == 0;
}

bool
obj_locks_are_all(const struct obj_rw *m)
{
	uint64_t bytes;

	if (m->iod_nr == 0 || m->iod_nr > 2 ||
	    !is_named(&m->iods[m->iod_nr - 1], LOCK_RECORDS_AKEY))
		return false;
	return m->iod_nr == 1 || (is_named(m->iods, LOCK_INODE_AKEY) &&
				  obj_iod_bytes(m->iods, &bytes) == 0 && bytes == LOCK_INODE_BYTES);
}

/* A client that may write sets the flag itself, in an inode that exists. */
bool
obj_locks_exempt(const struct rpc_in *in, const struct obj_rw *m)
{
	if (in->opc == OPC_OBJ_LOCK)
		return ((const struct obj_frame *)in->priv)->exempt;
	return obj_locks_are_all(m) &&
	       (in->opc == OPC_DTX_UPDATE ||
		(m->iod_nr == 2 && m->iods[1].iod_size == 0 && m->head.seen.len != 0));
}

bool
obj_locks_have_room(const struct rpc_in *in, const struct cont_shard *cont, const struct obj_rw *m)
{
	return obj_locks_exempt(in, m) && !vos_pool_reserve_is_scarce(cont->pool->vos);
}

bool
obj_locks_bypassed(const struct obj_rw *m)
{
	return m->head.seen.len != 0 && m->iod_nr == 2 &&
	       is_named(&m->iods[1], LOCK_RECORDS_AKEY) && m->head.seen.len == LOCK_INODE_BYTES &&
	       (m->head.seen.bytes[LOCK_INODE_FLAGS_OFF] & LOCK_INODE_FLAG) != 0;
}
