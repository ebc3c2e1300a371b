/* Finding the functions that the wrappers stand in front of. */
#include <dlfcn.h>
#include <errno.h>

#include "posix/preload/real.h"

#define REAL_NAME(name) #name,
static const char *const names[REAL_NR] = {REAL_FUNCTIONS(REAL_NAME)};

void *_Atomic real_functions[REAL_NR];

static long
missing(void)
{
	errno = ENOSYS;
	return -1;
}

void *
real_resolve(enum real_function function)
{
	void *next = dlsym(RTLD_NEXT, names[function]);

	if (next == NULL)
		next = (void *)missing;
	atomic_store_explicit(&real_functions[function], next, memory_order_relaxed);
	return next;
}

void
real_init(void)
{
	for (int i = 0; i < REAL_NR; i++)
		real_function(i);
}
