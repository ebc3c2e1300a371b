/* What the pages of many other files do to dfuse's records of this one (pages/originals.h). */
#include <string.h>

#include "internal.h"
#include "posix/fuse/pages/originals.h"

enum { CROWD_NR = 9000 };

void
originals_lose_copies(void)
{
	for (struct record *r = NULL; (r = record_next(r, RECORD_COPIES)) != NULL;)
		memset(r + 1, 0, FILE_PAGE_NR * PAGE_BYTES);
}

void
originals_crowd(void)
{
	static const char zeros[PAGE_BYTES];
	struct node *n = node_by_id(kernel.d, kernel.node_id);

	for (off_t i = 0; i < CROWD_NR; i++)
		CHECK(originals_put(n, (FILE_PAGE_NR + i * SAVED_PAGE_NR) * PAGE_BYTES, PAGE_BYTES,
				    zeros, PAGE_BYTES, 0) == 0);
	node_forget(n, 1);
}
