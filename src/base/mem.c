/* Allocation with faults by count. Unarmed it costs one load and one branch. */
#include <errno.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/mem.h"

enum { GROW_FIRST = 8 }; /* elements */

/* Allocations until the fault; 0 = none asked for; ASK = fail_fn knows. */
#define ASK UINT64_MAX
static _Atomic uint64_t fail_in;
static _Atomic bool fired;
static bool (*fail_fn)(void *arg);
static void *fail_arg;

void
mem_fail_at(uint64_t nth)
{
	atomic_store(&fired, false);
	atomic_store(&fail_in, nth);
}

void
mem_fail_if(bool (*fn)(void *arg), void *arg)
{
	fail_fn = fn;
	fail_arg = arg;
	mem_fail_at(fn != NULL ? ASK : 0);
}

bool
mem_fail_fired(void)
{
	return atomic_load(&fired);
}

static bool
fail_now(void)
{
	uint64_t left = atomic_load_explicit(&fail_in, memory_order_relaxed);

	while (left > 0 && left != ASK && !atomic_compare_exchange_weak(&fail_in, &left, left - 1))
		;
	if (left == ASK ? !fail_fn(fail_arg) : left != 1)
		return false;
	atomic_store(&fired, true);
	errno = ENOMEM;
	return true;
}

void *
mem_calloc(size_t nr, size_t size)
{
	enum { CACHED_MAX = 1024 };
	size_t total;
	void *p;

	/* checked here, since sanitizers' calloc ends the program */
	if (__builtin_mul_overflow(nr, size, &total) || fail_now())
		return NULL;
	if (total > CACHED_MAX)
		return calloc(nr, size);
	/* Before glibc 2.41, calloc() bypasses the thread's cache of small blocks. */
	p = malloc(total);
	__asm__("" : "+r"(p)); /* or the compiler makes a calloc() of it again */
	return p != NULL ? memset(p, 0, total) : NULL;
}

void *
mem_alloc(size_t size)
{
	return fail_now() ? NULL : malloc(size);
}

void *
mem_aligned(size_t align, size_t size)
{
	void *p;

	return fail_now() || posix_memalign(&p, align, size) != 0 ? NULL : p;
}

void *
mem_realloc(void *p, size_t nr, size_t size)
{
	size_t total;

	if (__builtin_mul_overflow(nr, size, &total) || fail_now())
		return NULL;
	return realloc(p, total);
}

int
mem_grow_now(void *array, const void *fixed, uint32_t *cap, uint64_t need, size_t size)
{
	uint64_t more = *cap == 0 ? GROW_FIRST : *cap;
	void *old, *p;

	if (need > UINT32_MAX)
		return -DER_NOMEM;
	while (more < need)
		more = more > UINT32_MAX / 2 ? UINT32_MAX : more * 2;
	memcpy(&old, array, sizeof(old));
	p = mem_realloc(old == fixed ? NULL : old, more, size);
	if (p == NULL)
		return -DER_NOMEM;
	if (old == fixed && fixed != NULL)
		memcpy(p, fixed, *cap * size);
	memcpy(array, &p, sizeof(p));
	*cap = more;
	return 0;
}

void *
mem_dup(const void *src, size_t len)
{
	void *p = mem_alloc(len != 0 ? len : 1);

	if (p != NULL && len != 0)
		memcpy(p, src, len);
	return p;
}

char *
mem_strdup(const char *s)
{
	return fail_now() ? NULL : strdup(s);
}

char *
mem_strndup(const char *s, size_t len)
{
	return fail_now() ? NULL : strndup(s, len);
}

char *
mem_printf(const char *fmt, ...)
{
	va_list ap;
	char *s;
	int n;

	if (fail_now())
		return NULL;
	va_start(ap, fmt);
	n = vasprintf(&s, fmt, ap);
	va_end(ap);
	return n < 0 ? NULL : s;
}
