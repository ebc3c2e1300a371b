/* Cutting and joining the pages of an engine's counters: see metrics_pages.h. */
#include "proto/metrics/metrics_pages.h"

#include <daos_errno.h>

#include "base/mem.h"
#include "net/rpc/rpc.h"

enum { TARGET_MAX = 1024 };

/* A page ends once it fills half of a reply. The counters of one target always fit into the other
 * half. */
void
metrics_page_cut(Met__Reply *rep, size_t first)
{
	size_t end = first;

	for (size_t bytes = 0; end < rep->n_targets && bytes < RPC_REPLY_MAX / 2; end++)
		bytes += met__target__get_packed_size(rep->targets[end]);
	rep->more = end < rep->n_targets;
	rep->n_targets = end - first;
	if (end > first)
		rep->targets += first;
}

static int
page_append(Met__Reply *reply, Met__Reply *page)
{
	Met__Target **all;

	if (page->n_targets == 0 || reply->n_targets > TARGET_MAX)
		return -DER_PROTO;
	all =
	    mem_realloc(reply->targets, reply->n_targets + page->n_targets, sizeof(Met__Target *));
	if (all == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; i < page->n_targets; i++)
		all[reply->n_targets++] = page->targets[i];
	page->n_targets = 0;
	reply->targets = all;
	reply->more = page->more;
	return 0;
}

int
metrics_fetch(const Met__Request *req, metrics_ask_fn ask, void *arg, Met__Reply **reply)
{
	Met__Request next = *req;
	int rc;

	next.paged = true;
	rc = *reply == NULL ? ask(&next, reply, arg) : 0;
	next.check = next.await_check = false;
	while (rc == 0 && (*reply)->more) {
		Met__Reply *page = NULL;

		next.first_target = (uint32_t)(*reply)->n_targets;
		rc = ask(&next, &page, arg);
		if (rc == 0)
			rc = page_append(*reply, page);
		met__reply__free_unpacked(page, NULL);
	}
	if (rc != 0) {
		met__reply__free_unpacked(*reply, NULL);
		*reply = NULL;
	}
	return rc;
}
