/*
 * Preloaded into dfuse: counts the kernel's requests in the file that BENCH_FUSE names. The first
 * number is their sum, and the others are those of each opcode.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { COUNTER_NR = 64, COUNTERS_BYTES = COUNTER_NR * sizeof(uint64_t) };

/* The beginning of libfuse's struct fuse_buf. */
struct request {
	size_t size;
	int flags; /* 0: the request is in memory */
	const struct fuse_in_header *header;
};

__attribute__((visibility("default"))) void fuse_session_process_buf(void *session,
								     const struct request *buf);

static _Atomic uint64_t *request_nr;
static void (*process)(void *session, const void *buf);

__attribute__((constructor)) static void
map_counter(void)
{
	const char *path = getenv("BENCH_FUSE");
	int fd = open(path != NULL ? path : "", O_RDWR);

	request_nr = fd < 0 || ftruncate(fd, COUNTERS_BYTES) != 0
			 ? MAP_FAILED
			 : mmap(NULL, COUNTERS_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (request_nr == MAP_FAILED) {
		perror("count_fuse: BENCH_FUSE");
		exit(1);
	}
	close(fd);
	process = dlsym(RTLD_NEXT, "fuse_session_process_buf");
}

void
fuse_session_process_buf(void *session, const struct request *buf)
{
	atomic_fetch_add_explicit(request_nr, 1, memory_order_relaxed);
	if (buf->flags == 0 && buf->header->opcode < COUNTER_NR)
		atomic_fetch_add_explicit(&request_nr[buf->header->opcode], 1,
					  memory_order_relaxed);
	process(session, buf);
}
