/*
 * Tracks the memory that the network may keep registered, and tells the network before any of it is
 * given back (pinnable.h).
 */
#include "runtime/pinnable.h"

#include "runtime/xs_internal.h"

void
pinnable_resize(struct xs *xs, struct pinnable *p, size_t bytes)
{
	bytes -= bytes % PINNABLE_UNIT;
	list_for_each_entry (pinner, struct pinner, link, &xs->pinners)
		for (size_t off = bytes; off < p->bytes; off += PINNABLE_UNIT)
			pinner->forget(pinner, p->mem + off);
	if (p->bytes > 0)
		list_del(&p->link);
	p->bytes = bytes;
	if (bytes > 0)
		list_push_front(&xs->pinnables, &p->link);
}

bool
pinnable_has(const struct xs *xs, const void *address)
{
	list_for_each_entry (p, const struct pinnable, link, &xs->pinnables)
		if ((uintptr_t)address - (uintptr_t)p->mem < p->bytes)
			return true;
	return false;
}

void
pinner_add(struct xs *xs, struct pinner *pinner)
{
	list_push_back(&xs->pinners, &pinner->link);
}
