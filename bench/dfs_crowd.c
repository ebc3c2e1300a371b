/*
 * A container with very many small files: dfs_crowd POOL CONTAINER VERB N [PER_DIR DIRECTORY...].
 *
 *   mkdirs   make the directories 0 to N-1, and print their object ids
 *   full     write files of N bytes until the pool is full, and print their number
 *   fill     put PER_DIR files into each directory, N in a transaction
 *   count    check that each directory lists them all
 *   stat, create, change, read   do that with N files, in all directories
 *   write    create, rewrite and verify files until SIGTERM; then verify all of those again
 *
 * The data of a file is its number, and how often it has been rewritten.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#include "base/hash.h"

enum { THREAD_NR = 4, NAME_LEN = 32, INODE_BYTES = 128, INODE_OID_AT = 4 };
/* Beside a steady writer a rebuild would throttle itself all the time. */
enum { BURST_ROUNDS = 30, PAUSE_S = 4 };

struct body {
	uint64_t file, version, filler[3];
};

struct crowd {
	dfs_t *dfs;
	daos_handle_t coh;
	uint64_t n, per_dir, dir_nr;
	dfs_obj_t **dirs;
	_Atomic uint64_t next;
};

static volatile sig_atomic_t stopping;

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "dfs_crowd: %s: %s\n", what, rc < 0 ? d_errstr(rc) : strerror(rc));
	exit(1);
}

static uint64_t
file_nr(const struct crowd *c)
{
	return c->per_dir * c->dir_nr;
}

/* The directory of a file, and its name. */
static dfs_obj_t *
place(const struct crowd *c, uint64_t file, char name[NAME_LEN])
{
	snprintf(name, NAME_LEN, "%s%09lu", file < file_nr(c) ? "file" : "new", file);
	return c->dirs[file % c->dir_nr];
}

static int
put(const struct crowd *c, dfs_obj_t *dir, const char *name, int flags, void *data, size_t len)
{
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){data, len, len}};
	dfs_obj_t *obj;
	int rc = dfs_open(c->dfs, dir, name, S_IFREG | 0644, O_RDWR | flags, 0, 0, NULL, &obj);

	if (rc != 0)
		return rc;
	rc = dfs_write(c->dfs, obj, &sgl, 0, NULL);
	check(dfs_release(obj), name);
	return rc;
}

static void
write_file(const struct crowd *c, uint64_t file, uint64_t version, int flags)
{
	struct body body = {.file = file, .version = version};
	char name[NAME_LEN];

	check(put(c, place(c, file, name), name, flags, &body, sizeof(body)), name);
}

static void
verify_file(const struct crowd *c, uint64_t file, uint64_t version)
{
	struct body got[2], want = {.file = file, .version = version};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){got, sizeof(got), sizeof(got)}};
	char name[NAME_LEN];
	daos_size_t len;
	dfs_obj_t *obj;

	check(dfs_open(c->dfs, place(c, file, name), name, S_IFREG, O_RDONLY, 0, 0, NULL, &obj),
	      name);
	check(dfs_read(c->dfs, obj, &sgl, 0, &len, NULL), name);
	check(len == sizeof(want) && memcmp(got, &want, len) == 0 ? 0 : EBADMSG, name);
	check(dfs_release(obj), name);
}

static void
mkdirs(struct crowd *c)
{
	for (uint64_t i = 0; i < c->n; i++) {
		char name[NAME_LEN];
		daos_obj_id_t oid;
		dfs_obj_t *dir;

		snprintf(name, sizeof(name), "%lu", i);
		check(dfs_open(c->dfs, NULL, name, S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL,
			       &dir),
		      name);
		check(dfs_obj2id(dir, &oid), name);
		check(dfs_release(dir), name);
		printf("%lu.%lu\n", oid.hi, oid.lo);
	}
}

static void
full(struct crowd *c)
{
	char name[NAME_LEN], *data = calloc(1, c->n);
	uint64_t nr = 0;
	int rc = data == NULL ? ENOMEM : 0;

	for (; rc == 0; nr += rc == 0) {
		snprintf(name, sizeof(name), "file%09lu", nr);
		rc = put(c, NULL, name, O_CREAT | O_EXCL, data, c->n);
	}
	check(rc == ENOSPC ? 0 : rc, "filling the pool");
	printf("%lu\n", nr);
	free(data);
}

/* Read an entry, or write one in a transaction (src/client/dfs/FORMAT.md). */
static void
entry_io(const struct crowd *c, daos_handle_t oh, daos_handle_t th, uint64_t file, void *inode)
{
	struct body body = {.file = file};
	d_iov_t dkey,
	    iovs[] = {{inode, INODE_BYTES, INODE_BYTES}, {&body, sizeof(body), sizeof(body)}};
	char name[NAME_LEN], *akeys[] = {"DFS_INODE", "DFS_SLINK"};
	daos_recx_t recxs[2];
	daos_iod_t iods[2];
	d_sg_list_t sgls[2];

	place(c, file, name);
	d_iov_set(&dkey, name, strlen(name));
	for (int i = 0; i < 2; i++) {
		recxs[i] = (daos_recx_t){.rx_nr = iovs[i].iov_len};
		iods[i] = (daos_iod_t){
		    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recxs[i]};
		d_iov_set(&iods[i].iod_name, akeys[i], strlen(akeys[i]));
		sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &iovs[i]};
	}
	check(daos_handle_is_valid(th)
		  ? daos_obj_update(oh, th, 0, &dkey, 2, iods, sgls, NULL)
		  : daos_obj_fetch(oh, th, 0, &dkey, 2, iods, sgls, NULL, NULL),
	      name);
}

/* libdfs makes the first file. The others get copies of its inode, which is many times cheaper. */
static void
fill_dir(const struct crowd *c, uint64_t dir)
{
	uint8_t inode[INODE_BYTES];
	daos_handle_t oh, th;
	daos_obj_id_t oid;
	uint64_t first_id;

	write_file(c, dir, 0, O_CREAT | O_EXCL);
	check(dfs_obj2id(c->dirs[dir], &oid), "dfs_obj2id");
	check(daos_obj_open(c->coh, oid, DAOS_OO_RW, &oh, NULL), "daos_obj_open");
	check(daos_cont_alloc_oids(c->coh, c->per_dir, &first_id, NULL), "daos_cont_alloc_oids");
	entry_io(c, oh, DAOS_TX_NONE, dir, inode);
	for (uint64_t from = 1; from < c->per_dir;) {
		int rc;

		check(daos_tx_open(c->coh, &th, 0, NULL), "daos_tx_open");
		for (uint64_t i = from; i < from + c->n && i < c->per_dir; i++) {
			memcpy(inode + INODE_OID_AT, &(uint64_t){first_id + i}, sizeof(uint64_t));
			entry_io(c, oh, th, i * c->dir_nr + dir, inode);
		}
		rc = daos_tx_commit(th, NULL);
		check(rc == -DER_TX_RESTART ? 0 : rc, "daos_tx_commit");
		check(daos_tx_close(th, NULL), "daos_tx_close");
		from += rc == 0 ? c->n : 0;
	}
	check(daos_obj_close(oh, NULL), "daos_obj_close");
}

static void *
fill_dirs(void *arg)
{
	struct crowd *c = arg;

	for (uint64_t dir; (dir = c->next++) < c->dir_nr;)
		fill_dir(c, dir);
	return NULL;
}

static void *
count_dirs(void *arg)
{
	struct crowd *c = arg;
	struct dirent entries[1024];

	for (uint64_t dir; (dir = c->next++) < c->dir_nr;) {
		daos_anchor_t anchor = {0};
		uint64_t seen = 0;

		while (!daos_anchor_is_eof(&anchor)) {
			uint32_t nr = sizeof(entries) / sizeof(*entries);

			check(dfs_readdir(c->dfs, c->dirs[dir], &anchor, &nr, entries),
			      "dfs_readdir");
			for (uint32_t i = 0; i < nr; i++)
				seen += entries[i].d_name[0] == 'f';
		}
		check(seen == c->per_dir ? 0 : ENOENT, "counting files");
	}
	return NULL;
}

static void
in_threads(struct crowd *c, void *(*fn)(void *arg))
{
	pthread_t threads[THREAD_NR];

	for (int i = 0; i < THREAD_NR; i++)
		check(pthread_create(&threads[i], NULL, fn, c), "pthread_create");
	for (int i = 0; i < THREAD_NR; i++)
		check(pthread_join(threads[i], NULL), "pthread_join");
}

/* Another N picks other files. */
static void
sample(const struct crowd *c, const char *verb)
{
	for (uint64_t i = 0; i < c->n; i++) {
		uint64_t file = hash_u64(c->n << 32 | i) % file_nr(c);
		char name[NAME_LEN];
		struct stat st;

		if (strcmp(verb, "stat") == 0)
			check(dfs_stat(c->dfs, place(c, file, name), name, &st), name);
		else if (strcmp(verb, "create") == 0)
			write_file(c, 2 * file_nr(c) + i, 0, O_CREAT | O_EXCL);
		else if (strcmp(verb, "change") == 0)
			write_file(c, file, 0, 0);
		else if (strcmp(verb, "read") == 0)
			verify_file(c, file, 0);
		else
			check(EINVAL, verb);
	}
}

static void
stop(int sig)
{
	stopping = 1;
}

/* Round i creates file i and rewrites file i / 2. */
static uint64_t
version_after(uint64_t round_nr, uint64_t i)
{
	return (2 * i < round_nr) + (2 * i + 1 < round_nr);
}

static void
write_and_verify(const struct crowd *c)
{
	uint64_t first = file_nr(c), nr;

	signal(SIGTERM, stop);
	for (nr = 0; !stopping; nr++) {
		write_file(c, first + nr, 0, O_CREAT | O_EXCL);
		verify_file(c, first + nr / 2, version_after(nr, nr / 2));
		write_file(c, first + nr / 2, version_after(nr + 1, nr / 2), 0);
		verify_file(c, hash_u64(nr) % first, 0);
		if (nr % BURST_ROUNDS == 0)
			sleep(PAUSE_S);
	}
	for (uint64_t i = 0; i < nr; i++)
		verify_file(c, first + i, version_after(nr, i));
	printf("%lu\n", nr);
}

static void
run(struct crowd *c, const char *verb)
{
	if (strcmp(verb, "mkdirs") == 0)
		mkdirs(c);
	else if (strcmp(verb, "full") == 0)
		full(c);
	else if (file_nr(c) == 0)
		check(EINVAL, "no files are named");
	else if (strcmp(verb, "fill") == 0)
		in_threads(c, fill_dirs);
	else if (strcmp(verb, "count") == 0)
		in_threads(c, count_dirs);
	else if (strcmp(verb, "write") == 0)
		write_and_verify(c);
	else
		sample(c, verb);
}

int
main(int argc, char **argv)
{
	static struct crowd c;

	if (argc < 5) {
		fprintf(stderr, "usage: dfs_crowd POOL CONTAINER VERB N [PER_DIR DIRECTORY...]\n");
		return 2;
	}
	c.n = strtoull(argv[4], NULL, 10);
	c.per_dir = argc > 5 ? strtoull(argv[5], NULL, 10) : 0;
	c.dirs = calloc(argc, sizeof(dfs_obj_t *));
	check(c.dirs == NULL ? ENOMEM : dfs_init(), "dfs_init");
	check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &c.dfs), "dfs_connect");
	check(dfs_cont_get(c.dfs, &c.coh), "dfs_cont_get");
	for (int i = 6; i < argc; i++)
		check(dfs_open(c.dfs, NULL, argv[i], S_IFDIR, O_RDWR, 0, 0, NULL,
			       &c.dirs[c.dir_nr++]),
		      argv[i]);
	run(&c, argv[3]);
	for (uint64_t i = 0; i < c.dir_nr; i++)
		check(dfs_release(c.dirs[i]), "dfs_release");
	check(dfs_cont_put(c.dfs, c.coh), "dfs_cont_put");
	check(dfs_disconnect(c.dfs), "dfs_disconnect");
	check(dfs_fini(), "dfs_fini");
	return 0;
}
