/*
 * The mover's end of the link, against a child that damages its replies.
 *
 * The child answers each request correctly, and then takes four bytes of the input, which say
 * whether and how to change the frame. A call may fail, but what it returns must be safe to use.
 */
#undef NDEBUG
#include <assert.h>
#include <errno.h>
#include <linux/limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "mover/remote/remote.h"
#include "client/dfs/core/snapshots.h"

enum { REQUEST_BYTES = 4096, DATA_BYTES = 100 };

struct fake {
	struct codec_rd input; /* it gives zeros after its end */
	int in, out;
};

static void
results_write(struct codec_wr *wr, int32_t op)
{
	static const uint8_t data[DATA_BYTES] = "data";

	if (op == WIRE_HELLO)
		wire_wr_hello(wr, &(struct wire_hello){WIRE_VERSION, ~0U, 7, 7, 2, {8, 9}});
	if (op == WIRE_OPEN) { /* as for WIRE_OPEN_HEAD */
		codec_wr_bool(wr, true);
		codec_wr_u32(wr, DATA_BYTES / 2);
		codec_wr_bytes(wr, data, DATA_BYTES / 2);
	}
	if (op == WIRE_POOL_OPEN || op == WIRE_CONT_OPEN || op == WIRE_MOUNT ||
	    op == WIRE_OPEN_PATH || op == WIRE_OPEN || op == WIRE_NEXT_DATA)
		codec_wr_u64(wr, 1);
	if (op == WIRE_CONT_OPEN || op == WIRE_LAYOUT)
		codec_wr_uuid(wr, data);
	if (op == WIRE_SNAPSHOTS) {
		codec_wr_varint(wr, 1);
		codec_wr_u64(wr, 1);
		codec_wr_str(wr, "monday");
	}
	if (op == WIRE_LIST) { /* one bit away from names that lead elsewhere */
		codec_wr_bool(wr, false);
		codec_wr_varint(wr, 3);
		codec_wr_str(wr, ",");
		codec_wr_str(wr, ".,");
		codec_wr_str(wr, "...x");
	}
	if (op == WIRE_STAT)
		wire_wr_stat(wr, &(struct stat){.st_mode = S_IFREG, .st_size = INT64_MAX},
			     (daos_obj_id_t){0});
	if (op == WIRE_READ_LINK)
		codec_wr_str(wr, "target");
	if (op == WIRE_READ || op == WIRE_GET_XATTR)
		codec_wr_bytes(wr, data, DATA_BYTES);
	if (op == WIRE_READ_SPARSE) {
		codec_wr_varint(wr, DATA_BYTES / 2);
		codec_wr_blob(wr, data, DATA_BYTES / 2);
	}
	if (op == WIRE_LIST_XATTR)
		codec_wr_bytes(wr, "user.a\0user.b", sizeof("user.a\0user.b"));
}

/* Returns false if the frame's own length is no longer true, so that the mover might wait. */
static bool
reply_make(struct fake *f, struct wire_header request, struct codec_wr *wr)
{
	const bool is_awaited = request.code != WIRE_RELEASE;
	const uint8_t how = is_awaited ? codec_rd_u8(&f->input) : 0;
	const uint16_t where = is_awaited ? codec_rd_u16(&f->input) : 0;
	const uint8_t value = is_awaited ? codec_rd_u8(&f->input) : 0;
	size_t len;

	codec_wr_ref(wr, WIRE_HEADER_BYTES);
	results_write(wr, request.code);
	len = wr->len - WIRE_HEADER_BYTES;
	if (how == 1 && len > 0)
		wr->base[WIRE_HEADER_BYTES + where % len] = value;
	if (how >= 2 && how < 8 && len > 0)
		wr->base[WIRE_HEADER_BYTES + where % len] ^= 1 << value % 8;
	if (how == 8)
		wr->len -= where % (len + 1);
	if (how == 9)
		memset(codec_wr_ref(wr, 2 * (size_t)where + 1), value, 2 * (size_t)where + 1);
	request.body_bytes = (uint32_t)(wr->len - WIRE_HEADER_BYTES);
	request.code = how == 10 ? (int16_t)where : 0;
	wire_header_encode(request, wr->base);
	if (how == 11)
		wr->base[where % WIRE_HEADER_BYTES] ^= value;
	return how != 11;
}

static void *
fake_run(void *arg)
{
	struct fake *f = arg;
	uint8_t bytes[REQUEST_BYTES];
	struct wire_header h;
	bool goes_on = send(f->out, WIRE_MAGIC, WIRE_MAGIC_BYTES, MSG_NOSIGNAL) > 0;

	while (goes_on && recv(f->in, bytes, WIRE_HEADER_BYTES, MSG_WAITALL) == WIRE_HEADER_BYTES) {
		struct codec_wr wr;

		assert(wire_header_decode(bytes, &h) && h.body_bytes <= sizeof(bytes));
		if (recv(f->in, bytes, h.body_bytes, MSG_WAITALL) != h.body_bytes)
			break;
		codec_wr_init(&wr, 0);
		goes_on = reply_make(f, h, &wr);
		goes_on &= send(f->out, wr.base, wr.len, MSG_NOSIGNAL) > 0;
		codec_wr_fini(&wr);
	}
	close(f->in);
	close(f->out);
	return NULL;
}

static void
file_use(const struct fs_node *file)
{
	const struct fs_ops *ops = file->fs->ops;
	char *buf = malloc(DATA_BYTES);
	size_t size = DATA_BYTES;

	assert(ops->read(file, (struct fs_range){buf, 10, 10}) >= 0);
	assert(ops->read(file, (struct fs_range){buf, 0, DATA_BYTES}) >= 0);
	assert(ops->next_data(file, 5) >= 5);
	if (fs_list_xattr(file, buf, &size) == 0)
		assert(size <= DATA_BYTES && (size == 0 || buf[size - 1] == '\0'));
	size = DATA_BYTES;
	assert(ops->get_xattr(file, "user.a", buf, &size) != 0 || size <= DATA_BYTES);
	ops->layout(file, &(struct stat){0}, &(struct fs_layout){0});
	free(buf);
}

static void
dir_use(struct fs_node *dir)
{
	static struct fs_entry page[FS_PAGE_NR];
	const struct fs_ops *ops = dir->fs->ops;
	char target[PATH_MAX];
	uint32_t nr = 0;

	assert(ops->list(dir, page, &nr) >= 0 && nr <= FS_PAGE_NR);
	for (uint32_t i = 0; i < nr; i++) {
		const char *name = page[i].name;
		struct fs_node file = {0};
		struct stat st;

		assert(name[0] != '\0' && strchr(name, '/') == NULL);
		assert(strcmp(name, ".") != 0 && strcmp(name, "..") != 0);
		if (ops->stat(dir, name, &st) == 0)
			assert(st.st_size >= 0 && st.st_mtim.tv_nsec < 1000000000 &&
			       (st.st_mode & S_IFMT) != 0);
		assert(ops->read_link(dir, name, target) != 0 || strlen(target) < PATH_MAX);
		if (ops->open(dir, name, O_RDONLY, &file) == 0)
			file_use(&file);
		fs_close(&file);
	}
}

/* Returns whether the link is still whole. */
static bool
link_use(struct remote *r)
{
	struct dfs_snapshot *snapshots = NULL;
	uint64_t pool = 0, cont = 0;
	struct fs_node top = {0};
	struct fs fs = {0};
	uuid_t uuid = {0};
	uint32_t nr = 0;

	assert(remote_hello(r)->group_nr <= WIRE_GROUPS_MAX);
	assert(remote_pool_open(r, "tank", DAOS_PC_RO, &pool) <= 0);
	assert(remote_cont_open(r, pool, "home", DAOS_COO_RO, &cont, uuid) <= 0);
	if (remote_snapshots(r, cont, &snapshots, &nr) == 0 && nr > 0)
		assert(strlen(snapshots[nr - 1].name) < DAOS_SNAPSHOT_MAX_LEN);
	free(snapshots);
	if (remote_mount(r, cont, uuid, O_RDONLY, 0, true, &fs) == 0 &&
	    fs.ops->open_path(&fs, "/", &top) == 0)
		dir_use(&top);
	fs_close(&top);
	remote_unmount(&fs);
	if (remote_trouble(r) != NULL)
		assert(remote_release(r, pool) == -DER_UNREACH);
	return remote_trouble(r) == NULL;
}

static bool
input_run(const uint8_t *data, size_t size)
{
	struct remote *r = NULL;
	int requests[2], replies[2];
	struct fake f;
	pthread_t thread;
	bool is_whole;

	assert(socketpair(AF_UNIX, SOCK_STREAM, 0, requests) == 0);
	assert(socketpair(AF_UNIX, SOCK_STREAM, 0, replies) == 0);
	f = (struct fake){.in = requests[1], .out = replies[1]};
	codec_rd_init(&f.input, data, size);
	assert(pthread_create(&thread, NULL, fake_run, &f) == 0);
	is_whole = remote_attach("fake", (struct remote_pipes){requests[0], replies[0], -1}, 120,
				 &r) == 0 &&
		   link_use(r);
	remote_close(r);
	pthread_join(thread, NULL);
	return is_whole;
}

#ifdef FUZZ_RUNS_MAIN
#include "base/hash.h"
#include "fuzz_runs.h"

int
main(int argc, char **argv)
{
	struct fuzz_runs runs;
	uint64_t broken_nr = 0, words[20];

	assert(input_run((const uint8_t *)"", 0));
	fuzz_runs_begin(&runs, "fuzz_remote_runs", 500, argc, argv);
	for (uint64_t i = runs.first; i < runs.first + runs.nr; i++) {
		fuzz_runs_next(&runs, i);
		for (uint64_t w = 0; w < sizeof(words) / sizeof(*words); w++)
			words[w] = hash_combine(hash_u64(i), w);
		broken_nr += !input_run((const uint8_t *)words, sizeof(words));
	}
	assert(runs.nr < 100 || (broken_nr > 0 && broken_nr < runs.nr));
	return 0;
}
#else
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	input_run(data, size);
	return 0;
}
#endif
