/* The calls whose requests test_counts.c counts. All ranks make the same call at the same time. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "client/dfs/names/batch.h"
#include "client/dfs/names/names.h"
#include "client/dfs/core/space.h"
#include "job.h"

enum {
	OWN_BYTES = 64 << 10, /* too large for the directory entry */
	RECORD_BYTES = 47008,
	INPUT_BYTES = 5000000,
	MODULE_BYTES = 8 << 10,
	LINE_BYTES = 80,
	MODULE_NR = 4,
	SAMPLE_NR = 8,
	BATCH_NR = 64,
	REPEAT_NR = 4,
	STREAM_NR = 100,
	STREAM_FILE_NR = 300,
};

struct name {
	char text[32];
};

static struct name
numbered(const char *stem, uint32_t number)
{
	struct name name;

	snprintf(name.text, sizeof(name.text), "%s.%u", stem, number);
	return name;
}

static dfs_obj_t *co_fn
opened(struct job_rank *r, dfs_obj_t *dir, const char *name, int flags)
{
	dfs_obj_t *file;

	SC_RC(dfs_open(r->dfs, dir, name, S_IFREG | 0644, flags, 0, 0, NULL, &file));
	return file;
}

/* Returns the number of bytes that were read. */
static daos_size_t co_fn
transfer(dfs_obj_t *file, bool write, uint64_t off, size_t len)
{
	d_iov_t iov = {.iov_buf = calloc(1, len), .iov_buf_len = len, .iov_len = len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;

	SC_CHECK(iov.iov_buf != NULL);
	SC_RC(write ? dfs_write(file->dfs, file, &sgl, off, NULL)
		    : dfs_read(file->dfs, file, &sgl, off, &got, NULL));
	free(iov.iov_buf);
	return got;
}

static void co_fn
file_write(struct job_rank *r, dfs_obj_t *dir, const char *name, int flags, size_t len)
{
	dfs_obj_t *file = opened(r, dir, name, O_RDWR | O_CREAT | flags);

	transfer(file, true, 0, len);
	SC_RC(dfs_release(file));
}

/* --- start --- */

void
job_rank_init(struct job_rank *ranks, uint32_t idx, uint32_t node_nr, uint32_t nr)
{
	ranks[idx].idx = idx;
	ranks[idx].nr = nr;
	ranks[idx].node = &ranks[idx % node_nr];
}

static void co_fn
mount_run(struct job_rank *r)
{
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &r->pool, NULL, NULL));
	r->dfs = mounted(r->pool, "job");
	for (int i = 0; i < 3; i++)
		d_iov_set(&r->shared[i], r->shared_bytes[i], HANDLE_BYTES);
	SC_RC(daos_pool_local2global(r->pool, &r->shared[0]));
	SC_RC(daos_cont_local2global(r->dfs->coh, &r->shared[1]));
	SC_RC(dfs_local2global(r->dfs, &r->shared[2]));
}

static void co_fn
statfs_run(struct job_rank *r)
{
	struct dfs_space space;

	SC_RC(dfs_space_get(r->pool, r->dfs, r->dfs->root->oid, &space));
	SC_CHECK(space.bytes > 0);
}

/* As under libpil4dfs or MPI-IO. The new file needs an object id. */
static void co_fn
start_run(struct job_rank *r)
{
	const d_iov_t *shared = r->node->shared;
	daos_handle_t cont;

	SC_RC(daos_pool_global2local(shared[0], &r->pool));
	SC_RC(daos_cont_global2local(r->pool, shared[1], &cont));
	SC_RC(dfs_global2local(r->pool, cont, O_RDWR, shared[2], &r->dfs));
	SC_RC(dfs_release(opened(r, NULL, numbered("started", r->idx).text, O_RDWR | O_CREAT)));
}

/* --- one file for each rank --- */

static void co_fn
own_create(struct job_rank *r)
{
	file_write(r, NULL, numbered("own", r->idx).text, 0, OWN_BYTES);
}

static void co_fn
files_stream(struct job_rank *r)
{
	for (uint32_t i = 0; i < STREAM_FILE_NR; i++)
		file_write(r, NULL, numbered("new", i).text, 0, OWN_BYTES);
}

static void co_fn
own_need(struct job_rank *r)
{
	if (dfs_access(r->dfs, NULL, numbered("own", r->idx).text, F_OK) == ENOENT)
		own_create(r);
}

static void co_fn
own_open(struct job_rank *r)
{
	r->file = opened(r, NULL, numbered("own", r->idx).text, O_RDWR);
}

static void co_fn
own_need_open(struct job_rank *r)
{
	own_need(r);
	own_open(r);
}

static void co_fn
own_stat(struct job_rank *r)
{
	struct stat st;

	SC_RC(dfs_stat(r->dfs, NULL, numbered("own", (r->idx + 1) % r->nr).text, &st));
	SC_CHECK(st.st_size == OWN_BYTES);
}

static void co_fn
own_read_end(struct job_rank *r)
{
	SC_CHECK(transfer(r->file, false, OWN_BYTES, 4096) == 0);
}

static void co_fn
own_rewrite(struct job_rank *r)
{
	file_write(r, NULL, numbered("own", r->idx).text, O_TRUNC, OWN_BYTES);
}

static void co_fn
own_grow(struct job_rank *r)
{
	SC_RC(dfs_grow(r->dfs, r->file, CHUNK_BYTES / 2));
}

static void co_fn
own_unlink(struct job_rank *r)
{
	SC_RC(dfs_remove(r->dfs, NULL, numbered("own", r->idx).text, false, NULL));
}

static void co_fn
dirs_create(struct job_rank *r)
{
	for (uint32_t i = 0; i < DIR_NR; i++)
		SC_RC(dfs_open(r->dfs, NULL, numbered("dir", r->idx * DIR_NR + i).text,
			       S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &r->dirs[i]));
}

static void co_fn
dirs_fill(struct job_rank *r)
{
	for (uint32_t i = 0; i < DIR_NR; i++) {
		file_write(r, r->dirs[i], "file", 0, MODULE_BYTES);
		SC_RC(dfs_release(r->dirs[i]));
	}
}

/* --- one file for all ranks --- */

static void co_fn
log_create(struct job_rank *r)
{
	file_write(r, NULL, "log", 0, OWN_BYTES);
}

static void co_fn
log_open(struct job_rank *r)
{
	r->file = opened(r, NULL, "log", O_RDWR);
}

static void co_fn
lines_append(struct job_rank *r)
{
	char line[LINE_BYTES] = {0};
	d_iov_t iov = {.iov_buf = line, .iov_buf_len = sizeof(line), .iov_len = sizeof(line)};
	daos_off_t off;

	for (int i = 0; i < REPEAT_NR; i++)
		SC_RC(
		    dfs_append(r->dfs, r->file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, &off));
}

static void co_fn
lock_prepare(struct job_rank *r)
{
	log_open(r);
	SC_RC(dc_session_get(r->dfs->coh, &r->session));
}

static void co_fn
lock_run(struct job_rank *r)
{
	struct dfs_range_lock range = {
	    .first = r->idx * 4096ull, .last = r->idx * 4096ull + 99, .exclusive = true};
	struct dfs_locks locks = {.session = r->session, .v = &range, .nr = 1};

	SC_RC(dfs_locks_set(r->file, &locks, &range, NULL));
	locks = (struct dfs_locks){.session = r->session, .old = &range, .old_nr = 1};
	SC_RC(dfs_locks_set(r->file, &locks, NULL, NULL));
}

static void co_fn
wide_open(struct job_rank *r)
{
	r->file = opened(r, NULL, "wide", O_RDWR);
}

/* A few bytes in every group. */
static void co_fn
wide_create(struct job_rank *r)
{
	dfs_obj_t *file = opened(r, NULL, "wide", O_RDWR | O_CREAT);

	for (uint64_t i = 0; i <= daos_obj_id2grp_nr(file->oid); i++)
		transfer(file, true, i * CHUNK_BYTES, LINE_BYTES);
	SC_RC(dfs_release(file));
}

/* The first append after other writes has to find the end. */
static void co_fn
wide_log_open(struct job_rank *r)
{
	wide_open(r);
	if (r->idx == 0)
		lines_append(r);
}

static void co_fn
wide_stat(struct job_rank *r)
{
	struct stat st;

	SC_RC(dfs_stat(r->dfs, NULL, "wide", &st));
	SC_CHECK(st.st_size > CHUNK_BYTES);
}

static void co_fn
stripe_write(struct job_rank *r)
{
	transfer(r->file, true, (r->idx + 1ull) * CHUNK_BYTES, CHUNK_BYTES);
}

static void co_fn
record_write(struct job_rank *r)
{
	transfer(r->file, true, (uint64_t)r->idx * RECORD_BYTES, RECORD_BYTES);
}

static void co_fn
stream_open(struct job_rank *r)
{
	r->file = opened(r, NULL, "stream", O_RDWR | O_CREAT);
}

static void co_fn
stripes_stream(struct job_rank *r)
{
	for (uint64_t i = 0; i < STREAM_NR; i++)
		transfer(r->file, true, i * CHUNK_BYTES, CHUNK_BYTES);
}

static void co_fn
records_stream(struct job_rank *r)
{
	for (uint64_t i = 0; i < STREAM_NR; i++)
		transfer(r->file, true, i * RECORD_BYTES, RECORD_BYTES);
}

/* --- input --- */

static void co_fn
file_read(struct job_rank *r, dfs_obj_t *dir, const char *name, size_t len)
{
	dfs_obj_t *file;
	struct stat st;

	SC_RC(dfs_lookup_rel(r->dfs, dir, name, O_RDONLY, &file, NULL, &st));
	SC_CHECK((size_t)st.st_size == len && transfer(file, false, 0, len) == len);
	SC_RC(dfs_release(file));
}

static void co_fn
input_create(struct job_rank *r)
{
	file_write(r, NULL, "input", 0, INPUT_BYTES);
}

static void co_fn
input_read(struct job_rank *r)
{
	file_read(r, NULL, "input", INPUT_BYTES);
}

static void co_fn
modules_create(struct job_rank *r)
{
	for (uint32_t i = 0; i < MODULE_NR; i++)
		file_write(r, NULL, numbered("module", i).text, 0, MODULE_BYTES);
}

/* An interpreter tries a name that does not exist, checks the module's time, and reads it. */
static void co_fn
modules_import(struct job_rank *r)
{
	struct stat st;

	for (uint32_t i = 0; i < MODULE_NR; i++) {
		SC_CHECK(dfs_stat(r->dfs, NULL, numbered("package", i).text, &st) == ENOENT);
		SC_RC(dfs_stat(r->dfs, NULL, numbered("module", i).text, &st));
		file_read(r, NULL, numbered("module", i).text, MODULE_BYTES);
	}
}

static void co_fn
samples_open(struct job_rank *r)
{
	SC_RC(dfs_lookup_rel(r->dfs, NULL, "samples", O_RDWR, &r->file, NULL, NULL));
}

static void co_fn
samples_create(struct job_rank *r)
{
	if (dfs_mkdir(r->dfs, NULL, "samples", 0755, 0) == EEXIST)
		return;
	samples_open(r);
	for (uint32_t i = 0; i < SAMPLE_NR; i++)
		file_write(r, r->file, numbered("sample", i).text, 0, OWN_BYTES);
	SC_RC(dfs_release(r->file));
}

static void co_fn
samples_list(struct job_rank *r)
{
	struct dirent names[SAMPLE_NR];
	struct stat st[SAMPLE_NR];
	daos_anchor_t anchor = {0};
	uint32_t nr = SAMPLE_NR;

	SC_RC(dfs_readdirplus(r->dfs, r->file, &anchor, &nr, names, st));
	SC_CHECK(nr == SAMPLE_NR && st[0].st_size == OWN_BYTES);
}

static void co_fn
samples_read(struct job_rank *r)
{
	for (uint32_t i = 0; i < SAMPLE_NR; i++)
		file_read(r, r->file, numbered("sample", (r->idx + i) % SAMPLE_NR).text, OWN_BYTES);
}

static void co_fn
batch_create(struct job_rank *r)
{
	for (uint32_t i = 0; i < BATCH_NR; i++) {
		file_write(r, NULL, numbered("large", i).text, 0, OWN_BYTES);
		file_write(r, NULL, numbered("small", i).text, 0, MODULE_BYTES);
	}
}

/* As pydaos does. */
static void co_fn
batch_read(struct job_rank *r, const char *stem, size_t len)
{
	struct dfs_sample samples[BATCH_NR];

	for (uint32_t i = 0; i < BATCH_NR; i++)
		samples[i] = (struct dfs_sample){
		    .name = strdup(numbered(stem, i).text), .buf = malloc(len), .size = len};
	SC_RC(dfs_batch_read(r->dfs, samples, BATCH_NR));
	for (uint32_t i = 0; i < BATCH_NR; i++) {
		SC_RC(samples[i].rc);
		free((char *)samples[i].name);
		free(samples[i].buf);
	}
}

static void co_fn
batch_large(struct job_rank *r)
{
	batch_read(r, "large", OWN_BYTES);
}

static void co_fn
batch_small(struct job_rank *r)
{
	batch_read(r, "small", MODULE_BYTES);
}

const struct job_call job_calls[] = {
    {"mount", .run = mount_run},
    {"start", .run = start_run},
    {"statfs", .run = statfs_run},
    {"create", .run = own_create},
    {"open", .prepare = own_need, .run = own_open},
    {"stat", .prepare = own_need, .run = own_stat},
    {"read-eof", .prepare = own_need_open, .run = own_read_end},
    {"rewrite", .prepare = own_need, .run = own_rewrite},
    {"fallocate", .prepare = own_need_open, .run = own_grow},
    {"unlink", .prepare = own_need, .run = own_unlink},
    {"directories", .prepare = dirs_create, .run = dirs_fill, .repeat_nr = DIR_NR, .rank_max = 256},
    {"append", log_create, log_open, lines_append, .repeat_nr = REPEAT_NR},
    {"lock", log_create, lock_prepare, lock_run},
    {"stat-wide", wide_create, .run = wide_stat},
    {"append-wide", wide_create, wide_log_open, lines_append, .repeat_nr = REPEAT_NR},
    {"write-stripe", wide_create, wide_open, stripe_write, .rank_max = 64},
    {"write-record", wide_create, wide_open, record_write},
    {"stream-stripes", .prepare = stream_open, .run = stripes_stream, .repeat_nr = STREAM_NR,
     .rank_max = 1},
    {"stream-records", .prepare = stream_open, .run = records_stream, .repeat_nr = STREAM_NR,
     .rank_max = 1},
    {"read-input", input_create, .run = input_read, .rank_max = 64},
    {"import", modules_create, .run = modules_import},
    {"ls-l", samples_create, samples_open, samples_list, .repeat_nr = SAMPLE_NR},
    {"dataset", samples_create, samples_open, samples_read, .repeat_nr = SAMPLE_NR},
    {"batch", batch_create, .run = batch_large, .repeat_nr = BATCH_NR, .rank_max = 1},
    {"batch-small", batch_create, .run = batch_small, .repeat_nr = BATCH_NR, .rank_max = 1},
    {"stream-files", .run = files_stream, .repeat_nr = STREAM_FILE_NR, .rank_max = 1},
    {0},
};
