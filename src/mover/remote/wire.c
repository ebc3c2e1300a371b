/* The encodings that the mover and its child process in another system share (wire.h). */
#include "base/time_units.h"
#include "mover/remote/wire.h"

void
wire_wr_oid(struct codec_wr *wr, daos_obj_id_t oid)
{
	wire_write(wr, oid.lo, oid.hi);
}

void
wire_rd_value(struct codec_rd *rd, enum wire_type type, void *to, size_t size)
{
	if (type == WIRE_BOOL)
		*(bool *)to = codec_rd_bool(rd);
	else if (type == WIRE_U32)
		*(uint32_t *)to = codec_rd_u32(rd);
	else if (type == WIRE_U64)
		*(uint64_t *)to = codec_rd_u64(rd);
	else if (type == WIRE_TEXT)
		codec_rd_str(rd, to, size);
	else if (type == WIRE_UUID)
		codec_rd_uuid(rd, to);
	else
		wire_read(rd, &((daos_obj_id_t *)to)->lo, &((daos_obj_id_t *)to)->hi);
}

void
wire_header_encode(struct wire_header h, uint8_t bytes[WIRE_HEADER_BYTES])
{
	struct codec_wr wr;

	codec_wr_init_fixed(&wr, bytes, WIRE_HEADER_BYTES);
	wire_write(&wr, h.body_bytes, h.id, (uint32_t)h.code);
}

bool
wire_header_decode(const uint8_t bytes[WIRE_HEADER_BYTES], struct wire_header *ret)
{
	struct codec_rd rd;

	codec_rd_init(&rd, bytes, WIRE_HEADER_BYTES);
	wire_read(&rd, &ret->body_bytes, &ret->id, (uint32_t *)&ret->code);
	return ret->body_bytes <= WIRE_BODY_MAX;
}

void
wire_wr_hello(struct codec_wr *wr, const struct wire_hello *hello)
{
	wire_write(wr, hello->version, hello->caps, hello->uid, hello->gid);
	codec_wr_varint(wr, hello->group_nr);
	for (uint32_t i = 0; i < hello->group_nr; i++)
		codec_wr_u32(wr, hello->groups[i]);
}

void
wire_rd_hello(struct codec_rd *rd, struct wire_hello *ret)
{
	wire_read(rd, &ret->version, &ret->caps, &ret->uid, &ret->gid);
	ret->group_nr = (uint32_t)codec_rd_varint_max(rd, WIRE_GROUPS_MAX);
	for (uint32_t i = 0; i < ret->group_nr; i++)
		ret->groups[i] = codec_rd_u32(rd);
}

static void
time_write(struct codec_wr *wr, struct timespec t)
{
	wire_write(wr, (uint64_t)t.tv_sec, (uint32_t)t.tv_nsec);
}

static struct timespec
time_read(struct codec_rd *rd)
{
	struct timespec t = {.tv_sec = (time_t)codec_rd_u64(rd)};

	t.tv_nsec = codec_rd_u32(rd);
	if (t.tv_nsec >= (long)SECOND_NS)
		codec_rd_fail(rd);
	return t;
}

void
wire_wr_stat(struct codec_wr *wr, const struct stat *st, daos_obj_id_t oid)
{
	wire_write(wr, oid.hi, oid.lo, st->st_ino, st->st_mode);
	codec_wr_varint(wr, st->st_nlink);
	wire_write(wr, st->st_uid, st->st_gid);
	codec_wr_varint(wr, st->st_rdev);
	codec_wr_varint(wr, (uint64_t)st->st_size);
	time_write(wr, st->st_atim);
	time_write(wr, st->st_mtim);
	time_write(wr, st->st_ctim);
}

void
wire_rd_stat(struct codec_rd *rd, struct stat *ret, daos_obj_id_t *ret_oid)
{
	*ret = (struct stat){0};
	wire_read(rd, &ret_oid->hi, &ret_oid->lo, &ret->st_ino);
	ret->st_mode = codec_rd_u32(rd) & (S_IFMT | 07777);
	ret->st_nlink = (nlink_t)codec_rd_varint_max(rd, UINT32_MAX);
	wire_read(rd, &ret->st_uid, &ret->st_gid);
	ret->st_rdev = codec_rd_varint(rd);
	ret->st_size = (off_t)codec_rd_varint_max(rd, INT64_MAX);
	ret->st_atim = time_read(rd);
	ret->st_mtim = time_read(rd);
	ret->st_ctim = time_read(rd);
}
