/*
 * The protocol between the mover and its child process, which works in another system. README.md
 * describes it.
 */
#ifndef MOVER_REMOTE_WIRE_H
#define MOVER_REMOTE_WIRE_H

#include <sys/stat.h>

#include <daos.h>

#include "base/codec.h"

#define WIRE_MAGIC "\177DAOSRMT" /* the child's first bytes */

enum {
	WIRE_VERSION = 1,
	WIRE_MAGIC_BYTES = sizeof(WIRE_MAGIC) - 1,
	WIRE_HEADER_BYTES = 12,
	WIRE_DATA_MAX = 8 << 20,
	WIRE_BODY_MAX = WIRE_DATA_MAX + (64 << 10),
	WIRE_HEAD_BYTES = 64 << 10, /* the first bytes of a file that the reply to WIRE_OPEN has */
	WIRE_NAMES_MAX = 128,       /* in one reply to WIRE_LIST */
	WIRE_GROUPS_MAX = 1024,
	WIRE_PROPS_MAX = 64,
	WIRE_SNAPSHOTS_MAX = 50000,
	WIRE_SESSIONS_MAX = 12,
};

/* The operations. Each comment has "arguments -> results", and braces mark a list. A node is the
 * handle of an open file or directory. Handles and numbers have 64 bits, and flags, modes and
 * counts 32. */
enum wire_op {
	WIRE_HELLO =
	    1,        /* version, perhaps the seconds of silence that end it -> struct wire_hello */
	WIRE_RELEASE, /* handle of any kind */

	/* These fail with -DER_*. */
	WIRE_POOL_OPEN,        /* name, DAOS_PC_* -> pool */
	WIRE_CONT_OPEN,        /* pool, name, DAOS_COO_* -> container, uuid */
	WIRE_SNAPSHOTS,        /* container -> count, {epoch, name}, oldest first */
	WIRE_SNAPSHOT_CREATE,  /* container, name -> epoch */
	WIRE_SNAPSHOT_DESTROY, /* container, epoch */

	/* These fail with errno values. */
	WIRE_CONT_CREATE, /* pool, label, two classes, chunk size, {type, number} -> uuid */
	WIRE_MOUNT,       /* container, writes, checks permissions, epoch -> mount */
	WIRE_OPEN_PATH,   /* mount, path -> node */
	WIRE_OPEN,        /* node, name, enum wire_open -> node */
	WIRE_CREATE,      /* node, name, mode -> node */
	WIRE_SPECIAL,     /* node, name, mode, device, target */
	WIRE_PUT,         /* node, temporary name, name, stat, DFS_SET_ATTR_*, bare, data */
	WIRE_LIST,        /* node -> at its end, count, {name} */
	WIRE_STAT,        /* node, name or "" -> stat */
	WIRE_SET_ATTR,    /* node, name or "", stat, DFS_SET_ATTR_* */
	WIRE_LAYOUT,      /* node -> class, class of new files, chunk size */
	WIRE_READ_LINK,   /* node, name -> target */
	WIRE_LINK,        /* file, directory, name */
	WIRE_RENAME,      /* node, name, node, name */
	WIRE_REMOVE,      /* node, name */
	WIRE_READ,        /* node, offset, length -> data; only without WIRE_CAP_READ_SPARSE */
	WIRE_WRITE,       /* node, offset, data */
	WIRE_ZERO,        /* node, offset, length */
	WIRE_NEXT_DATA,   /* node, offset -> offset */
	WIRE_SYNC,        /* node */
	WIRE_LIST_XATTR,  /* node -> names */
	WIRE_GET_XATTR,   /* node, name -> value */
	WIRE_SET_XATTR,   /* node, name, removes, value */

	/* These fail with -DER_* again. */
	WIRE_CLAIM, /* container, family, part, parts -> name, or "" where locks are unknown */
	WIRE_CLAIM_RELEASE, /* container, name */

	/* These fail with errno values again. */
	WIRE_PING,
	WIRE_INVITE,      /* -> an invitation of 16 bytes, with which further sessions join */
	WIRE_JOIN,        /* invitation; it is the only request to the process of such a session */
	WIRE_READ_SPARSE, /* node, offset, length -> {number of zeros, blob of data} */

	WIRE_PROTECTION, /* node -> its E_PROTECTED */

	WIRE_OP_MOVE = 64, /* up to 127: ../move */
};

enum wire_open {
	WIRE_OPEN_ANY,
	WIRE_OPEN_DIR,
	WIRE_OPEN_READ,
	WIRE_OPEN_WRITE,
	WIRE_OPEN_HEAD, /* for reading; the reply begins with "has xattrs" and the first bytes */
};

/* What the child's libraries have beyond the public API. */
enum wire_cap {
	WIRE_CAP_OURS = 1, /* they are this project's, and libdfs can check permissions */
	WIRE_CAP_HARD_LINKS = 2,
	WIRE_CAP_SPECIAL = 4, /* FIFOs, sockets and devices */
	WIRE_CAP_HOLES = 8,   /* the child may be able to find holes */
	WIRE_CAP_READ_SPARSE = 16,
	WIRE_CAP_CHARGES = 32, /* a request to create may end with the uid whose quota is charged */
};

/* code: the operation of a request, or the status of a reply. */
struct wire_header {
	uint32_t body_bytes, id;
	int32_t code;
};

struct wire_hello {
	uint32_t version; /* that both sides use */
	uint32_t caps;
	uint32_t uid, gid, group_nr, groups[WIRE_GROUPS_MAX];
};

void wire_header_encode(struct wire_header h, uint8_t bytes[WIRE_HEADER_BYTES]);
/* False: the body is too long. */
bool wire_header_decode(const uint8_t bytes[WIRE_HEADER_BYTES], struct wire_header *ret);

/* Encode and decode. The readers put the codec into its error state unless the value is one that a
 * file system can have. */
void wire_wr_hello(struct codec_wr *wr, const struct wire_hello *hello);
void wire_rd_hello(struct codec_rd *rd, struct wire_hello *ret);
void wire_wr_stat(struct codec_wr *wr, const struct stat *st, daos_obj_id_t oid);
void wire_rd_stat(struct codec_rd *rd, struct stat *ret, daos_obj_id_t *ret_oid);

enum wire_type { WIRE_BOOL, WIRE_U32, WIRE_U64, WIRE_TEXT, WIRE_UUID, WIRE_OID };

void wire_wr_oid(struct codec_wr *wr, daos_obj_id_t oid);
void wire_rd_value(struct codec_rd *rd, enum wire_type type, void *to, size_t size);

/* wire_write(wr, values...) and wire_read(rd, pointers...) take up to six. The type of each decides
 * its encoding, and a text is read through a pointer to its whole array. */
#define wire_write(...) ({WIRE_EACH(WIRE_WRITE_ONE, __VA_ARGS__)})
#define wire_read(...)  ({WIRE_EACH(WIRE_READ_ONE, __VA_ARGS__)})

/* clang-format off */
#define WIRE_WRITE_ONE(wr, v) \
	_Generic(v, bool: codec_wr_bool, uint32_t: codec_wr_u32, uint64_t: codec_wr_u64, \
		 char *: codec_wr_str, const char *: codec_wr_str, \
		 daos_obj_id_t: wire_wr_oid)(wr, v);
#define WIRE_READ_ONE(rd, p) \
	wire_rd_value(rd, _Generic(p, bool *: WIRE_BOOL, uint32_t *: WIRE_U32, \
				   uint64_t *: WIRE_U64, char (*)[]: WIRE_TEXT, \
				   uint8_t *: WIRE_UUID, daos_obj_id_t *: WIRE_OID), \
		      p, sizeof(*(p)));
/* clang-format on */
#define WIRE_EACH(f, io, ...) __VA_OPT__(WIRE_6(f, io, __VA_ARGS__))
#define WIRE_6(f, io, v, ...) f(io, v) __VA_OPT__(WIRE_5(f, io, __VA_ARGS__))
#define WIRE_5(f, io, v, ...) f(io, v) __VA_OPT__(WIRE_4(f, io, __VA_ARGS__))
#define WIRE_4(f, io, v, ...) f(io, v) __VA_OPT__(WIRE_3(f, io, __VA_ARGS__))
#define WIRE_3(f, io, v, ...) f(io, v) __VA_OPT__(WIRE_2(f, io, __VA_ARGS__))
#define WIRE_2(f, io, v, ...) f(io, v) __VA_OPT__(f(io, __VA_ARGS__))
#define WIRE_LIST_OF(...)     __VA_ARGS__

/* Is this property of a container a plain number? The others hold pointers. */
static inline bool
wire_prop_is_number(uint32_t type)
{
	return type != DAOS_PROP_CO_LABEL && type != DAOS_PROP_CO_OWNER &&
	       type != DAOS_PROP_CO_OWNER_GROUP && type != DAOS_PROP_CO_ACL &&
	       type != DAOS_PROP_CO_ROOTS && type > DAOS_PROP_CO_MIN && type < DAOS_PROP_CO_MAX;
}

/* Take all bytes that are left. */
static inline const void *
wire_rd_rest(struct codec_rd *rd, size_t *ret_len)
{
	*ret_len = codec_rd_left(rd);
	return codec_rd_ref(rd, *ret_len);
}

#endif
