/* Preloaded into dfuse: counts the kernel's requests in the file that BENCH_FUSE names. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

__attribute__((visibility("default"))) void fuse_session_process_buf(void *session,
								     const void *buf);

static _Atomic uint64_t *request_nr;
static void (*process)(void *session, const void *buf);

__attribute__((constructor)) static void
map_counter(void)
{
	const char *path = getenv("BENCH_FUSE");
	int fd = open(path != NULL ? path : "", O_RDWR);

	request_nr =
	    fd < 0 ? MAP_FAILED
		   : mmap(NULL, sizeof(*request_nr), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (request_nr == MAP_FAILED) {
		perror("count_fuse: BENCH_FUSE");
		exit(1);
	}
	close(fd);
	process = dlsym(RTLD_NEXT, "fuse_session_process_buf");
}

void
fuse_session_process_buf(void *session, const void *buf)
{
	atomic_fetch_add_explicit(request_nr, 1, memory_order_relaxed);
	process(session, buf);
}
