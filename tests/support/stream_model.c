/*
 * A process has a file open four times: twice on one buffered mount, on another buffered mount, and
 * on a plain one. All four must always agree with a local file. A stranger must agree with it after
 * each call that promises to store the writes. The stranger also writes into the gaps of a stride.
 */
#include "stream_model.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/dfs/dfs_types.h"

enum { OWN_NR = 4, STRANGER = OWN_NR, SPAN_BYTES = 3 << 19, CHUNK_BYTES = 192 << 10 };

struct model {
	uint64_t seed, random;
	uint32_t step, span;
	int fd;
	char name[2];
	dfs_t *mounts[OWN_NR + 1];
	dfs_obj_t *objs[OWN_NR + 1];
	uint8_t noise[2 * SPAN_BYTES], got[SPAN_BYTES], wanted[SPAN_BYTES];
};

#define CHECK(m, holds)                                                                            \
	do {                                                                                       \
		if (!(holds))                                                                      \
			fail_msg("seed %ju, step %u: %s", (uintmax_t)(m)->seed, (m)->step,         \
				 #holds);                                                          \
	} while (0)

static uint32_t
below(struct model *m, uint32_t nr)
{
	m->random = m->random * 6364136223846793005ULL + 1442695040888963407ULL;
	return (m->random >> 33) % nr;
}

static void
file_open(struct model *m, int who)
{
	CHECK(m, dfs_open(m->mounts[who], NULL, m->name, S_IFREG | 0644, O_RDWR | O_CREAT, 0,
			  CHUNK_BYTES, NULL, &m->objs[who]) == 0);
}

static void
write_both(struct model *m, int who, off_t off, size_t len)
{
	uint8_t *data = m->noise + below(m, SPAN_BYTES);
	size_t cut = below(m, len + 1);
	bool waits = below(m, 50) != 0, done;
	d_iov_t iovs[2];
	d_sg_list_t sgl = {.sg_nr = 2, .sg_iovs = iovs};
	daos_event_t ev;

	d_iov_set(&iovs[0], data, cut);
	d_iov_set(&iovs[1], data + cut, len - cut);
	CHECK(m, pwrite(m->fd, data, len, off) == (ssize_t)len);
	CHECK(m, waits || daos_event_init(&ev, DAOS_HDL_INVAL, NULL) == 0);
	CHECK(m, dfs_write(m->mounts[who], m->objs[who], &sgl, off, waits ? NULL : &ev) == 0);
	CHECK(m, waits || (daos_event_test(&ev, DAOS_EQ_WAIT, &done) == 0 && ev.ev_error == 0 &&
			   daos_event_fini(&ev) == 0));
}

static void
read_both(struct model *m, int who, off_t off, size_t len)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;

	d_iov_set(&iov, m->got, len);
	CHECK(m, dfs_read(m->mounts[who], m->objs[who], &sgl, off, &got, NULL) == 0);
	CHECK(m, pread(m->fd, m->wanted, len, off) == (ssize_t)got);
	CHECK(m, memcmp(m->got, m->wanted, got) == 0);
}

static void
sync_all(struct model *m)
{
	CHECK(m, dfs_sync(m->mounts[0]) == 0 && dfs_sync(m->mounts[2]) == 0);
}

static void
file_cut(struct model *m, int who, off_t size)
{
	struct stat st = {.st_size = size};

	CHECK(m, ftruncate(m->fd, size) == 0);
	CHECK(m, (below(m, 2) == 0
		      ? dfs_punch(m->mounts[who], m->objs[who], size, DFS_MAX_FSIZE)
		      : dfs_osetattr(m->mounts[who], m->objs[who], &st, DFS_SET_ATTR_SIZE)) == 0);
}

/* Change what the reader may have fetched ahead, in a way that it has to notice. */
static void
reader_disturb(struct model *m, int who, off_t off, size_t len)
{
	uint32_t how = below(m, 40);

	if (how == 0)
		write_both(m, (int)below(m, OWN_NR), off, len);
	if (how == 1)
		file_cut(m, (int)below(m, OWN_NR), off + below(m, len));
	if (how != 2 && how != 3)
		return;
	write_both(m, STRANGER, off, len);
	if (how == 3) {
		dfs_obj_t *old = m->objs[who];

		file_open(m, who);
		CHECK(m, dfs_release(old) == 0);
		read_both(m, who, off, len);
	}
	sync_all(m);
}

enum run_kind { RUN_WRITES, RUN_READS, RUN_SHARED };

static void
run(struct model *m, int who, enum run_kind kind)
{
	const off_t len = 1 + below(m, m->span >> (4 + below(m, 8)));
	const off_t steps[] = {len, len, 3 * len, -len, -2 * len, len / 2, len + 5000};
	const off_t step = kind == RUN_SHARED ? 2 * len : steps[below(m, 7)];
	off_t off = below(m, 4) == 0 ? 0 : below(m, m->span);

	for (uint32_t i = 0, nr = below(m, 30); i < nr && off >= 0 && off + 2 * len <= m->span;
	     i++, off += step) {
		if (kind == RUN_READS && i > 0)
			reader_disturb(m, who, off, len);
		(kind == RUN_READS ? read_both : write_both)(m, who, off, len);
		if (kind == RUN_SHARED)
			write_both(m, STRANGER, off + len, len);
	}
}

static void
size_check(struct model *m, int who)
{
	dfs_t *dfs = m->mounts[who];
	uint32_t how = below(m, 4);
	struct stat st = {0};
	daos_size_t size = 0;
	dfs_obj_t *obj;

	CHECK(m, how != 0 || dfs_get_size(dfs, m->objs[who], &size) == 0);
	CHECK(m, how != 1 || dfs_ostat(dfs, m->objs[who], &st) == 0);
	CHECK(m, how != 2 || dfs_stat(dfs, NULL, m->name, &st) == 0);
	CHECK(m, how != 3 || (dfs_lookup_rel(dfs, NULL, m->name, O_RDONLY, &obj, NULL, &st) == 0 &&
			      dfs_release(obj) == 0));
	CHECK(m, (off_t)size + st.st_size == lseek(m->fd, 0, SEEK_END));
}

static void
publish(struct model *m, int who)
{
	char next[] = {(char)(m->name[0] ^ 1), '\0'};
	d_iov_t glob = {.iov_buf = m->got, .iov_buf_len = SPAN_BYTES};

	switch (below(m, 5)) {
	case 0:
		sync_all(m);
		break;
	case 1:
		CHECK(m, dfs_move(m->mounts[who], NULL, m->name, NULL, next, NULL) == 0);
		m->name[0] = next[0];
		break;
	case 2:
		file_cut(m, who, below(m, m->span));
		break;
	case 3:
		CHECK(m, dfs_obj_local2global(m->mounts[who], m->objs[who], &glob) == 0);
		break;
	default:
		CHECK(m, dfs_release(m->objs[who % 3]) == 0);
		file_open(m, who % 3);
	}
	read_both(m, STRANGER, 0, m->span);
}

static void
step_make(struct model *m)
{
	int who = below(m, 2) == 0 ? 0 : (int)below(m, OWN_NR);
	uint32_t what = below(m, 10);

	if (what < 7) {
		run(m, who, what < 4 ? RUN_WRITES : RUN_READS);
	} else if (what == 7) {
		size_check(m, who);
	} else if (what == 8) {
		publish(m, who);
	} else {
		sync_all(m);
		run(m, who, RUN_SHARED);
		sync_all(m);
	}
}

dfs_t *
stream_model_stranger(daos_handle_t poh, daos_handle_t coh)
{
	dfs_t *dfs;

	assert_int_equal(dfs_mount(poh, coh, O_RDWR | DFS_UNBUFFERED, &dfs), 0);
	uuid_clear(dfs->cont);
	return dfs;
}

void
stream_model_run(daos_handle_t poh, daos_handle_t coh, uint64_t seed, uint32_t step_nr,
		 void (*disturb)(void *arg, uint32_t step))
{
	static struct model model;
	struct model *m = &model;
	FILE *local = tmpfile();

	assert_non_null(local);
	m->seed = m->random = seed;
	m->fd = fileno(local);
	m->name[0] = 'b';
	for (size_t i = 0; i < sizeof(m->noise); i++)
		m->noise[i] = below(m, 256);
	for (int i = 1; i < OWN_NR; i++)
		CHECK(m,
		      dfs_mount(poh, coh, O_RDWR | (i < 3 ? DFS_BUFFERED : 0), &m->mounts[i]) == 0);
	m->mounts[0] = m->mounts[1];
	m->mounts[STRANGER] = stream_model_stranger(poh, coh);
	for (int i = 0; i <= STRANGER; i++)
		file_open(m, i);
	for (m->step = 0; m->step < step_nr; m->step++) {
		m->span = m->step < step_nr / 4 ? DFS_SMALL_MAX : SPAN_BYTES;
		if (disturb != NULL)
			disturb(NULL, m->step);
		step_make(m);
	}
	for (int i = 0; i < OWN_NR; i++)
		CHECK(m, dfs_release(m->objs[i]) == 0);
	read_both(m, STRANGER, 0, SPAN_BYTES);
	CHECK(m, dfs_release(m->objs[STRANGER]) == 0);
	CHECK(m, dfs_remove(m->mounts[0], NULL, m->name, false, NULL) == 0);
	for (int i = 1; i <= STRANGER; i++)
		CHECK(m, dfs_umount(m->mounts[i]) == 0);
	fclose(local);
}
