/* A library to preload. It counts the calls of pthread_mutex_lock() in the file that LOCK_COUNT
 * names. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

static _Atomic uint64_t *lock_nr;

__attribute__((constructor)) static void
counter_map(void)
{
	const int fd = open(getenv("LOCK_COUNT"), O_RDWR | O_CLOEXEC);

	lock_nr = mmap(NULL, sizeof(*lock_nr), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (lock_nr == MAP_FAILED)
		abort();
}

int
pthread_mutex_lock(pthread_mutex_t *mutex)
{
	static int (*real)(pthread_mutex_t * mutex);

	if (real == NULL)
		real = (int (*)(pthread_mutex_t *))dlsym(RTLD_NEXT, "pthread_mutex_lock");
	if (lock_nr != NULL)
		++*lock_nr;
	return real(mutex);
}
