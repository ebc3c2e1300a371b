/* Many calls at once, as coroutines of one thread. */
#include "client/event/event.h"
#include "toolkit/target/target.h"

struct lanes {
	uint64_t next_idx, nr;
	lane_fn *fn;
	void *arg;
	int rc;
};

static int
lane_run(void *arg, uint32_t lane)
{
	struct lanes *l = arg;

	while (l->rc == 0 && l->next_idx < l->nr) {
		int rc = l->fn(l->arg, lane, l->next_idx++);

		if (l->rc == 0)
			l->rc = rc;
	}
	return 0;
}

int
lanes_run(uint64_t nr, uint32_t lane_nr, lane_fn *fn, void *arg)
{
	struct lanes l = {.nr = nr, .fn = fn, .arg = arg};

	if (nr > 1 && lane_nr > 1)
		dc_together(nr < lane_nr ? (uint32_t)nr : lane_nr, lane_run, &l);
	lane_run(&l, 0); /* whatever is left if there are no coroutines */
	return l.rc;
}
