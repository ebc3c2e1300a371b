/* What we ask of the provider of Slingshot, as a stand-in sees it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <daos_errno.h>

#include "net/fabric/fabric.h"
#include "net/fabric/fabric_internal.h"
#include "net/fabric/test_cxi_provider.h"
#include "net/rpc/rpc.h"

static int
new_process(void **state)
{
	provider = (struct provider){.version = FI_VERSION(2, 3)};
	return clearenv();
}

/* Every endpoint that opens must have protected its memory. */
static int
endpoint_try(struct net *net, struct xs *xs, bool serves)
{
	struct fab_ep *ep;
	struct fab_mr *mr;
	char memory[8] = "";
	int rc = fab_ep_open(net, &(struct fab_ep_conf){.xs = xs, .bounded = !serves}, &ep);

	if (rc != 0)
		return rc;
	assert_false(provider.in_force.key_cache);
	assert_false(provider.in_force.optimized_mrs);
	assert_true(provider.in_force.match_events);
	assert_int_equal(fab_mr_open(ep, memory, sizeof(memory), FAB_REMOTE_WRITE, &mr), 0);
	assert_true(provider.mr_enabled);
	assert_int_equal(mr->addr, 0);
	fab_mr_close(ep, mr);
	provider.cannot_pin = true;
	assert_int_equal(fab_mr_open(ep, memory, sizeof(memory), FAB_REMOTE_WRITE, &mr),
			 -DER_OVERFLOW);
	provider.cannot_pin = false;
	fab_ep_close(ep);
	return 0;
}

static int
network_try(const char *key, bool serves)
{
	struct net_conf conf = {.interface = "lo", .domain = "cxi1", .auth_key = key};
	struct net *net;
	struct env env;
	struct xs *xs;
	int rc = net_open_ofi(&conf, "cxi", &net);

	if (rc != 0)
		return rc;
	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	for (int i = 0; rc == 0 && i < 2; i++)
		rc = endpoint_try(net, xs, serves);
	xs_destroy(xs);
	net_close(net);
	assert_int_equal(provider.open_nr, 0);
	return rc;
}

static void
test_before_mpi(void **state)
{
	assert_int_equal(network_try(NULL, false), 0);
	assert_true(provider.in_force.hybrid);
	assert_true(provider.defaults.key_cache && provider.defaults.optimized_mrs); /* for MPI */
}

static void
test_after_mpi(void **state)
{
	provider_init();
	assert_int_equal(network_try(NULL, false), 0);
	assert_true(provider.in_force.hybrid);
}

static void
test_user_settings(void **state)
{
	setenv("FI_CXI_OPTIMIZED_MRS", "1", 1);
	setenv("FI_CXI_RX_MATCH_MODE", "software", 1);
	assert_int_equal(network_try(NULL, false), 0);
	assert_false(provider.in_force.hybrid);
}

static void
test_old_provider(void **state)
{
	provider = (struct provider){.version = FI_VERSION(1, 15), .has_no_commands = true};
	assert_int_equal(network_try(NULL, false), -DER_NOTSUPPORTED);
	provider.initialized = false;
	setenv("FI_CXI_PROV_KEY_CACHE", "0", 1);
	setenv("FI_CXI_OPTIMIZED_MRS", "0", 1);
	setenv("FI_CXI_MR_MATCH_EVENTS", "1", 1);
	assert_int_equal(network_try(NULL, false), 0);
	assert_true(provider.in_force.hybrid);
}

static void
test_queues(void **state)
{
	assert_int_equal(network_try(NULL, true), 0);
	assert_int_equal(provider.posted_nr, 1024);
	assert_int_equal(provider.cq_size, 131072);
	assert_int_equal(network_try(NULL, false), 0);
	assert_int_equal(provider.posted_nr, 64);
}

static void
expect_key(const char *text, uint32_t svc_id, uint16_t vni)
{
	assert_int_equal(network_try(text, false), 0);
	assert_int_equal(provider.key.svc_id, svc_id);
	assert_int_equal(provider.key.vni, vni);
}

static void
test_keys(void **state)
{
	static const char *const bad[] = {"",     "7",    "7:",   ":7",      "7:65536",
					  "-1:7", "7:7x", "7:7:", "7:7:1:1", "4294967296:7"};

	for (size_t i = 0; i < countof(bad); i++)
		assert_int_equal(network_try(bad[i], false), -DER_INVAL);
	expect_key(NULL, 0, 0);
	expect_key("3:9", 3, 9);
	assert_int_equal(net_auth_key_check("ofi+cxi", "0:0:1"), 0);
	assert_int_equal(network_try("0:9", false), -DER_INVAL);
	assert_int_equal(network_try("3:0", false), -DER_INVAL);

	setenv("SLINGSHOT_DEVICES", "cxi0,cxi10,cxi1", 1);
	setenv("SLINGSHOT_SVC_IDS", "4,5,6", 1);
	setenv("SLINGSHOT_VNIS", "100,101", 1);
	expect_key(NULL, 0, 0);
	expect_key("0:0", 6, 101);
	expect_key("0:0:0", 6, 100);
	expect_key("3:0:1", 3, 101);
	expect_key("0:9", 6, 9);
	assert_int_equal(network_try("0:0:2", false), -DER_INVAL);
	setenv("SLINGSHOT_VNIS", "100,101,102", 1);
	expect_key(NULL, 6, 102);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup(test_before_mpi, new_process),
	    cmocka_unit_test_setup(test_after_mpi, new_process),
	    cmocka_unit_test_setup(test_user_settings, new_process),
	    cmocka_unit_test_setup(test_old_provider, new_process),
	    cmocka_unit_test_setup(test_queues, new_process),
	    cmocka_unit_test_setup(test_keys, new_process),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
