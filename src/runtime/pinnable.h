/*
 * Lets the network keep the store's caches registered with an RDMA adapter. The store declares its
 * memory as pinnable, and the network is a pinner. A registration refers to the physical pages that
 * were there when it was made, so the pinners are told before any page is given back. This is in
 * runtime because store and net do not include each other.
 */
#ifndef RUNTIME_PINNABLE_H
#define RUNTIME_PINNABLE_H

#include "base/list.h"
#include "base/os/vmem.h"
#include "runtime/xs.h"

enum { PINNABLE_UNIT = VMEM_HUGE_PAGE };

/* A range of such memory. Initialize it with zeros and `mem`, which must be aligned to
 * PINNABLE_UNIT. */
struct pinnable {
	struct list link;
	uint8_t *mem;
	size_t bytes; /* whole units, in which no page is given back */
};

struct pinner {
	struct list link;
	/* Called before a unit is given back. No new transfer may use a registration of it. */
	void (*forget)(struct pinner *pinner, const uint8_t *unit);
};

/* Set the size of the range, rounded down to whole units. Set it to 0 before the memory is
 * unmapped. */
void pinnable_resize(struct xs *xs, struct pinnable *p, size_t bytes);
bool pinnable_has(const struct xs *xs, const void *address);
/* Register a pinner. To remove it, call list_del() on its link. */
void pinner_add(struct xs *xs, struct pinner *pinner);

#endif
