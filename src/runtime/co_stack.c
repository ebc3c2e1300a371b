/*
 * Allocates the stacks of coroutines. Each has a guard page below it.
 *
 * Before Linux 6.13 a guard page that faults splits the mapping, so such a stack takes two of the
 * process's vm.max_map_count. Beyond co_stacks_limit(), stacks come from slabs, which take one
 * mapping for hundreds. Their guard page does not fault, and is checked when a coroutine ends.
 * Slabs stay mapped, because holes would split them again. The memory of a free stack is released.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <daos_errno.h>

#include "runtime/co.h"
#include "runtime/co_switch.h"

#ifdef WITH_ASAN
#include <sanitizer/asan_interface.h>
#include <sanitizer/lsan_interface.h>
#endif
#if __has_include(<valgrind/valgrind.h>)
#include <valgrind/valgrind.h>
#endif

#ifndef MADV_GUARD_INSTALL
#define MADV_GUARD_INSTALL 102 /* since Linux 6.13 */
#endif

enum { SLAB_STACKS = 256, SPLIT_MAPPINGS = 2 };

static _Atomic uint64_t split_nr, split_max = UINT64_MAX;

static struct {
	pthread_mutex_t lock;
	size_t map_size; /* of each stack in the slabs; 0: there is no slab yet */
	uint8_t **free;
	size_t free_nr, nr;
} slabs = {.lock = PTHREAD_MUTEX_INITIALIZER};

void
co_stacks_limit(uint64_t mapping_nr)
{
	split_max = mapping_nr / SPLIT_MAPPINGS;
}

static size_t
page_bytes(void)
{
	return (size_t)sysconf(_SC_PAGESIZE);
}

static uint8_t *
memory_map(size_t bytes)
{
	void *map = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
			 MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK | MAP_NORESERVE, -1, 0);

	return map != MAP_FAILED ? map : NULL;
}

static void
slab_add_locked(size_t map_size)
{
	uint8_t **list = reallocarray((void *)slabs.free, slabs.nr + SLAB_STACKS, sizeof(*list));
	uint8_t *slab = list != NULL ? memory_map(SLAB_STACKS * map_size) : NULL;

	if (list != NULL)
		slabs.free = list;
	if (slab == NULL)
		return;
	(void)madvise(slab, SLAB_STACKS * map_size, MADV_NOHUGEPAGE);
	slabs.map_size = map_size;
	slabs.nr += SLAB_STACKS;
	for (size_t i = 0; i < SLAB_STACKS; i++)
		slabs.free[slabs.free_nr++] = slab + i * map_size;
}

static bool
slab_take(struct co_stack *stack)
{
	pthread_mutex_lock(&slabs.lock);
	if (slabs.map_size == 0 || slabs.map_size == stack->map_size) {
		if (slabs.free_nr == 0)
			slab_add_locked(stack->map_size);
		stack->map = slabs.free_nr > 0 ? slabs.free[--slabs.free_nr] : NULL;
	}
	pthread_mutex_unlock(&slabs.lock);
	stack->guard = CO_GUARD_CHECKED;
	return stack->map != NULL;
}

static void
slab_give(const struct co_stack *stack)
{
	(void)madvise(stack->map, stack->map_size, MADV_DONTNEED);
	pthread_mutex_lock(&slabs.lock);
	slabs.free[slabs.free_nr++] = stack->map;
	pthread_mutex_unlock(&slabs.lock);
}

static bool
guarded_map(struct co_stack *stack)
{
	stack->map = memory_map(stack->map_size);
	stack->guard = CO_GUARD_MARKER;
	if (stack->map == NULL || madvise(stack->map, page_bytes(), MADV_GUARD_INSTALL) == 0)
		return stack->map != NULL;
	if (mprotect(stack->map, page_bytes(), PROT_NONE) != 0) {
		munmap(stack->map, stack->map_size);
		return false;
	}
	stack->guard = CO_GUARD_SPLIT;
	split_nr++;
	return true;
}

int
co_stack_map(struct co_stack *stack, size_t size)
{
	size_t page = page_bytes();

	size = (size + page - 1) & ~(page - 1);
	*stack = (struct co_stack){.map_size = size + page};
	if (!(split_nr >= split_max && slab_take(stack)) && !guarded_map(stack))
		return -DER_NOMEM;
#ifdef VALGRIND_STACK_REGISTER
	stack->valgrind_id = VALGRIND_STACK_REGISTER(stack->map + page, stack->map + page + size);
#endif
#ifdef WITH_ASAN
	__lsan_register_root_region(stack->map + page, size);
#endif
	return 0;
}

void
co_stack_check(const struct co_stack *stack)
{
	if (stack->map[0] == 0 && memcmp(stack->map, stack->map + 1, page_bytes() - 1) == 0)
		return;
	(void)fputs("a coroutine has overrun its stack\n", stderr);
	abort();
}

void
co_stack_unmap(struct co_stack *stack)
{
#ifdef VALGRIND_STACK_DEREGISTER
	VALGRIND_STACK_DEREGISTER(stack->valgrind_id);
#endif
#ifdef WITH_ASAN
	size_t page = page_bytes();

	__lsan_unregister_root_region(stack->map + page, stack->map_size - page);
	__asan_unpoison_memory_region(stack->map + page, stack->map_size - page);
#endif
	if (stack->guard == CO_GUARD_CHECKED)
		slab_give(stack);
	else
		munmap(stack->map, stack->map_size);
	if (stack->guard == CO_GUARD_SPLIT)
		split_nr--;
}
