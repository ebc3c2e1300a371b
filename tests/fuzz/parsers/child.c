/*
 * The requests that the mover's child gets, on libdaos in memory. An input is what the child reads.
 * It must leave nothing open. modules/fuzz_remote.c is the other end of the link.
 */
#include <fcntl.h>
#include <sys/mman.h>

#include "mover/remote/child/child.h"
#include "client/dfs/dfs_ext.h"
#include "memdaos.h"
#include "parser.h"

/* The child numbers its handles in this way. */
#define HANDLE(idx) (1ULL << 32 | (idx))

enum { POOL, CONT, MOUNT, ROOT, FILE_NODE };

const struct child_op move_ops[] = {{0}};

/* With one thread, an input always does the same. */
int no_thread(void) __asm__("__wrap_pthread_create");

int
no_thread(void)
{
	return EAGAIN;
}

/* Append a request. The format has a letter for each argument: 'h' for a handle's index, 's' for a
 * string, 'b', 'i' and 'l' for 1, 4 and 8 bytes, and 't' for a struct stat. */
static void
request_add(struct codec_wr *wr, enum wire_op op, const char *format, const char *const *texts,
	    const uint64_t *numbers)
{
	const size_t begin = wr->len;

	codec_wr_ref(wr, WIRE_HEADER_BYTES);
	for (const char *f = format; *f != '\0'; f++) {
		if (*f == 's')
			codec_wr_str(wr, *texts++);
		else if (*f == 't')
			wire_wr_stat(wr, &(struct stat){.st_mode = S_IFREG | 0644},
				     (daos_obj_id_t){0});
		else if (*f == 'b')
			codec_wr_u8(wr, *numbers++);
		else if (*f == 'i')
			codec_wr_u32(wr, *numbers++);
		else
			codec_wr_u64(wr, *f == 'h' ? HANDLE(*numbers++) : *numbers++);
	}
	wire_header_encode((struct wire_header){wr->len - begin - WIRE_HEADER_BYTES, begin, op},
			   wr->base + begin);
}

size_t
parser_start(uint8_t sample[SAMPLE_MAX])
{
	static const struct {
		enum wire_op op;
		const char *format, *texts[2];
		uint64_t numbers[4];
	} rows[] = {
	    {WIRE_HELLO, "i", {0}, {WIRE_VERSION}},
	    {WIRE_POOL_OPEN, "si", {"tank"}, {DAOS_PC_RW}},
	    {WIRE_CONT_CREATE, "hsiil", {"home"}, {POOL}},
	    {WIRE_CONT_OPEN, "hsi", {"home"}, {POOL, DAOS_COO_RW}},
	    {WIRE_MOUNT, "hbbl", {0}, {CONT, true, true}},
	    {WIRE_OPEN_PATH, "hs", {"/"}, {MOUNT}},
	    {WIRE_CREATE, "hsi", {"file"}, {ROOT, S_IFREG | 0644}},
	    {WIRE_WRITE, "hll", {0}, {FILE_NODE, 5, 42}},
	    {WIRE_READ_SPARSE, "hlb", {0}, {FILE_NODE, 0, 100}},
	    {WIRE_PING, "", {0}, {0}},
	    {WIRE_ZERO, "hlb", {0}, {FILE_NODE, 6, 2}},
	    {WIRE_NEXT_DATA, "hl", {0}, {FILE_NODE}},
	    {WIRE_SET_XATTR, "hsbl", {"user.a"}, {FILE_NODE, false, 42}},
	    {WIRE_GET_XATTR, "hs", {"user.a"}, {FILE_NODE}},
	    {WIRE_LIST_XATTR, "h", {0}, {FILE_NODE}},
	    {WIRE_SPECIAL, "hsils", {"link", "file"}, {ROOT, S_IFLNK | 0777}},
	    {WIRE_READ_LINK, "hs", {"link"}, {ROOT}},
	    {WIRE_PUT, "hsstibl", {"temp", "new"}, {ROOT, DFS_SET_ATTR_MODE, true, 42}},
	    {WIRE_LINK, "hhs", {"second"}, {FILE_NODE, ROOT}},
	    {WIRE_RENAME, "hshs", {"new", "newer"}, {ROOT, ROOT}},
	    {WIRE_SET_ATTR, "hsti", {"newer"}, {ROOT, DFS_SET_ATTR_MTIME}},
	    {WIRE_STAT, "hs", {"newer"}, {ROOT}},
	    {WIRE_OPEN, "hsb", {"newer"}, {ROOT, WIRE_OPEN_HEAD}},
	    {WIRE_LIST, "h", {0}, {ROOT}},
	    {WIRE_LAYOUT, "h", {0}, {ROOT}},
	    {WIRE_REMOVE, "hs", {"file"}, {ROOT}},
	    {WIRE_RELEASE, "h", {0}, {MOUNT}},
	    {WIRE_SYNC, "h", {0}, {FILE_NODE}},
	};
	struct codec_wr wr;

	must(daos_init() == 0);
	codec_wr_init_fixed(&wr, sample, SAMPLE_MAX);
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
		request_add(&wr, rows[i].op, rows[i].format, rows[i].texts, rows[i].numbers);
	return wr.len;
}

/* An input counts as accepted if all its requests succeed. */
static bool
all_succeeded(FILE *replies)
{
	uint8_t bytes[WIRE_HEADER_BYTES];
	struct wire_header h = {0};

	must(fseek(replies, WIRE_MAGIC_BYTES, SEEK_SET) == 0);
	while (h.code == 0 && fread(bytes, sizeof(bytes), 1, replies) == 1)
		must(wire_header_decode(bytes, &h) && fseek(replies, h.body_bytes, SEEK_CUR) == 0);
	return h.code == 0;
}

int
parser_try(const uint8_t *data, size_t size)
{
	static const struct extras extras = {.check_permissions = dfs_check_permissions,
					     .link = dfs_link,
					     .create_as = dfs_create_as,
					     .zero = dfs_zero,
					     .seek = dfs_seek};
	FILE *in = fmemopen((void *)data, size, "r"),
	     *replies = fdopen(memfd_create("replies", 0), "r");
	bool accepted;

	must(in != NULL && replies != NULL);
	memdaos_reset("tank");
	accepted = child_serve(in, fileno(replies), &extras) && all_succeeded(replies);
	must(fclose(in) == 0 && fclose(replies) == 0 && memdaos_handles() == 0);
	return accepted ? 0 : -1;
}
