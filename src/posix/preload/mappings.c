/*
 * The address ranges in which the process has mapped files of a mount as shared. The table takes no
 * lock, because signal handlers read it. A wrong entry only costs a needless copy (copy.c).
 */
#include "posix/preload/preload.h"

enum { RANGE_NR = 256 };

static struct range {
	_Atomic uintptr_t first, end; /* first is 0 in a free range; a new one sets it before end */
} ranges[RANGE_NR];
static _Atomic uint32_t used_nr; /* the ranges from this index on have never been used */
static _Atomic bool overflowed;

void
mapping_add(const void *address, size_t len)
{
	for (uint32_t i = 0; i < RANGE_NR; i++) {
		uintptr_t none = 0;
		uint32_t nr = used_nr;

		if (!atomic_compare_exchange_strong(&ranges[i].first, &none, (uintptr_t)address))
			continue;
		ranges[i].end = (uintptr_t)address + len;
		while (nr <= i && !atomic_compare_exchange_weak(&used_nr, &nr, i + 1))
			;
		return;
	}
	overflowed = true;
}

/* A range stays until one call removes all of it. */
void
mapping_remove(const void *address, size_t len)
{
	for (struct range *r = ranges; r < ranges + used_nr; r++) {
		uintptr_t end = r->end;

		if (end != 0 && r->first >= (uintptr_t)address && end <= (uintptr_t)address + len &&
		    atomic_compare_exchange_strong(&r->end, &end, 0))
			r->first = 0;
	}
}

bool
mapping_overlaps(const void *address, size_t len)
{
	for (const struct range *r = ranges; r < ranges + used_nr; r++)
		if ((uintptr_t)address < r->end && (uintptr_t)address + len > r->first)
			return true;
	return overflowed;
}

bool
mapping_exists(void)
{
	return used_nr > 0;
}
