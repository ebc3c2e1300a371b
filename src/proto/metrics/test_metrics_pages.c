/* The counters of an engine with the most targets and pools arrive whole. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>
#include <daos_errno.h>

#include "net/rpc/rpc.h"
#include "proto/metrics/metrics_pages.h"

enum { TARGET_NR = 128, POOL_NR = 1024 };

/* arg: how many pages the engine still answers. */
static int
ask(const Met__Request *req, Met__Reply **ret_page, void *arg)
{
	static uint8_t buf[RPC_REPLY_MAX];
	Met__Shard shard = MET__SHARD__INIT, *shards[POOL_NR];
	Met__Target targets[TARGET_NR], *list[TARGET_NR];
	Met__Reply rep = MET__REPLY__INIT;

	if ((*(int *)arg)-- == 0)
		return -DER_TIMEDOUT;
	shard.scm_total = shard.scm_free = shard.nvme_total = shard.nvme_free = UINT64_MAX;
	for (int i = 0; i < POOL_NR; i++)
		shards[i] = &shard;
	for (int i = 0; i < TARGET_NR; i++) {
		met__target__init(list[i] = &targets[i]);
		targets[i].shards = shards;
		targets[i].n_shards = POOL_NR;
		targets[i].refused = i;
	}
	rep.targets = list;
	rep.n_targets = TARGET_NR;
	assert_true(req->paged);
	metrics_page_cut(&rep, req->first_target);
	assert_true(met__reply__get_packed_size(&rep) <= sizeof(buf));
	*ret_page = met__reply__unpack(NULL, met__reply__pack(&rep, buf), buf);
	return 0;
}

static void
test_pages(void **state)
{
	Met__Request req = MET__REQUEST__INIT;
	Met__Reply *rep = NULL;

	assert_int_equal(metrics_fetch(&req, ask, &(int){1}, &rep), -DER_TIMEDOUT);
	assert_null(rep);
	assert_int_equal(metrics_fetch(&req, ask, &(int){4}, &rep), 0);
	assert_int_equal(rep->n_targets, TARGET_NR);
	for (uint64_t i = 0; i < TARGET_NR; i++)
		assert_true(rep->targets[i]->refused == i && rep->targets[i]->n_shards == POOL_NR);
	met__reply__free_unpacked(rep, NULL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_pages)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
