/*
 * Asynchronous writes to new files arrive without a poll, and events keep the program's numbers.
 * Usage: POOL CONTAINER MOUNT
 */
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

enum { WRITE_NR = 8, BYTES_MAX = 3 << 20, LOOK_MAX = 3000 };

static char data[BYTES_MAX];

static bool
has_arrived(const char *path, int write_nr, size_t len, size_t stride)
{
	static char found[BYTES_MAX];
	int fd = open(path, O_RDONLY), nr = 0;

	while (nr < write_nr && pread(fd, found, len, nr * stride) == (ssize_t)len &&
	       memcmp(found, data, len) == 0)
		nr++;
	close(fd);
	return nr == write_nr;
}

static void
write_file(dfs_t *dfs, const char *mount, int write_nr, size_t len, size_t stride)
{
	d_iov_t iov = {data, len, len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_event_t events[WRITE_NR], *ev;
	char name[64], path[4096];
	daos_handle_t eq;
	dfs_obj_t *file;

	snprintf(name, sizeof(name), "unpolled-%zu-%zu", len, stride);
	snprintf(path, sizeof(path), "%s/%s", mount, name);
	puts(name);
	assert(daos_eq_create(&eq) == 0);
	assert(dfs_open(dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file) == 0);
	for (int i = 0; i < write_nr; i++) {
		assert(daos_event_init(&events[i], eq, NULL) == 0);
		events[i].ev_debug = i;
		assert(dfs_write(dfs, file, &sgl, i * stride, &events[i]) == 0);
	}
	for (int i = 0; !has_arrived(path, write_nr, len, stride); i++)
		assert(i < LOOK_MAX && usleep(10000) == 0);
	for (int i = 0; i < write_nr; i++) {
		assert(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &ev) == 1 && ev->ev_error == 0);
		assert(daos_event_fini(ev) == 0 && ev->ev_debug == (uint64_t)(ev - events));
	}
	assert(dfs_release(file) == 0 && daos_eq_destroy(eq, 0) == 0);
}

/* The later writes need no requests before their data, and are too short to be pulled. */
static void
extend_file(dfs_t *dfs, const char *mount)
{
	enum { CHUNK = 4096, LEN = 5 * CHUNK + 100 };
	d_iov_t iov = {data, LEN, LEN};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_event_t event, *ev;
	char path[4096];
	daos_handle_t eq;
	dfs_obj_t *file;

	snprintf(path, sizeof(path), "%s/extended", mount);
	puts("extended");
	assert(daos_eq_create(&eq) == 0 && daos_event_init(&event, eq, NULL) == 0);
	assert(dfs_open(dfs, NULL, "extended", S_IFREG | 0644, O_RDWR | O_CREAT, 0, CHUNK, NULL,
			&file) == 0);
	for (int nr = 1; nr <= WRITE_NR; nr++) {
		assert(dfs_write(dfs, file, &sgl, (nr - 1) * LEN, &event) == 0);
		for (int i = 0; !has_arrived(path, nr, LEN, LEN); i++)
			assert(i < LOOK_MAX && usleep(10000) == 0);
		assert(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &ev) == 1 && ev->ev_error == 0);
	}
	assert(daos_event_fini(&event) == 0);
	assert(dfs_release(file) == 0 && daos_eq_destroy(eq, 0) == 0);
}

int
main(int argc, char **argv)
{
	dfs_t *dfs;

	setbuf(stdout, NULL);
	memset(data, 'x', sizeof(data));
	assert(dfs_init() == 0 && dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &dfs) == 0);
	write_file(dfs, argv[3], WRITE_NR, 100, 100);
	write_file(dfs, argv[3], WRITE_NR, 20000, 20000);
	write_file(dfs, argv[3], WRITE_NR, 4096, 1 << 20);
	write_file(dfs, argv[3], 1, 100000, 0); /* the servers pull these */
	write_file(dfs, argv[3], 1, BYTES_MAX, 0);
	extend_file(dfs, argv[3]);
	return dfs_disconnect(dfs) != 0 || dfs_fini() != 0;
}
