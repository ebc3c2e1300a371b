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
conf_try(struct net_conf conf, bool serves)
{
	struct net *net;
	struct env env;
	struct xs *xs;
	int rc;

	conf.interface = "lo";
	conf.domain = "cxi1";
	rc = net_open_ofi(&conf, "cxi", &net);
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

static int
network_try(const char *key, bool serves)
{
	return conf_try((struct net_conf){.auth_key = key, .engine = serves}, serves);
}

static void
test_before_mpi(void **state)
{
	assert_int_equal(network_try(NULL, false), 0);
	assert_true(provider.defaults.key_cache && provider.defaults.optimized_mrs); /* for MPI */
	assert_true(provider.caches_registrations);
}

static void
test_after_mpi(void **state)
{
	provider_init();
	assert_int_equal(network_try(NULL, false), 0);
}

static void
test_user_settings(void **state)
{
	setenv("FI_CXI_OPTIMIZED_MRS", "1", 1);
	assert_int_equal(network_try(NULL, false), 0);
}

static void
test_old_provider(void **state)
{
	provider.version = FI_VERSION(2, 2);
	assert_int_equal(network_try(NULL, false), -DER_NOTSUPPORTED);
	provider = (struct provider){.version = FI_VERSION(2, 3), .has_no_commands = true};
	assert_int_equal(network_try(NULL, false), -DER_NOTSUPPORTED);
}

static void
test_engine_has_no_cache(void **state)
{
	assert_int_equal(network_try(NULL, true), 0);
	assert_false(provider.caches_registrations);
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
	static const char *const bad[] = {
	    "",     "7",    "7:",      ":7",           "7:65536",   "-1:7",
	    "7:7x", "7:7:", "7:7:1:1", "4294967296:7", "7:1:32769", "7:9:65536"};

	for (size_t i = 0; i < countof(bad); i++)
		assert_int_equal(network_try(bad[i], false), -DER_INVAL);
	expect_key(NULL, 0, 0);
	expect_key("3:9", 3, 9);
	expect_key("3:9:8", 3, 9);
	expect_key("3:9:9", 3, 9);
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

static void
expect_told(const char *servers_key, uint32_t svc_id, uint16_t vni)
{
	assert_int_equal(conf_try((struct net_conf){.servers_key = servers_key}, false), 0);
	assert_int_equal(provider.key.svc_id, svc_id);
	assert_int_equal(provider.key.vni, vni);
}

static void
test_key_of_servers(void **state)
{
	expect_told("", 0, 0);
	expect_told("0:0:2", 0, 0);
	expect_told("0:9", 0, 0);
	expect_told("4:64512", 4, 64512);
	expect_told("4:64512:65535", 4, 64512);
	assert_int_equal(conf_try((struct net_conf){.servers_key = "3:64512"}, false),
			 -DER_NONEXIST);
	assert_int_equal(
	    conf_try((struct net_conf){.servers_key = "3:64512", .auth_key = "4:64512"}, false), 0);

	setenv("SLINGSHOT_DEVICES", "cxi0,cxi1", 1);
	setenv("SLINGSHOT_SVC_IDS", "5,6", 1);
	setenv("SLINGSHOT_VNIS", "1116,1115,64529", 1);
	expect_told("", 6, 64529);
	expect_told("4:64512", 4, 64512);
	expect_told("4:64529", 6, 64529);
	expect_told("4:64512:64528", 4, 64512);
	expect_told("4:64512:65535", 6, 64529);
	expect_key("4:64512:65535", 6, 64529);
	assert_string_equal(getenv("SLINGSHOT_VNIS"), "1116,1115,64529");
}

/* --- sending --- */

struct node {
	struct env env;
	struct xs *xs;
	struct net *net;
	struct fab_ep *ep;
	uint32_t sending_nr;
};

static void
node_open(struct node *n, const char *key, bool engine)
{
	const struct net_conf conf = {
	    .interface = "lo", .domain = "cxi1", .auth_key = key, .engine = engine};

	*n = (struct node){0};
	env_init_real(&n->env);
	assert_int_equal(
	    xs_create(&(struct xs_conf){.name = "t", .env = &n->env, .cpu = -1}, &n->xs), 0);
	assert_int_equal(net_open_ofi(&conf, "cxi", &n->net), 0);
	assert_int_equal(fab_ep_open(n->net, &(struct fab_ep_conf){.xs = n->xs}, &n->ep), 0);
}

/* The next node is another process. */
static void
node_close(struct node *n)
{
	fab_ep_close(n->ep);
	xs_destroy(n->xs);
	net_close(n->net);
	assert_int_equal(provider.open_nr, 0);
	assert_int_equal(new_process(NULL), 0);
}

static void
send_ended(struct fab_tx *tx, int rc)
{
	struct node *n = tx->arg;

	assert_int_equal(rc, -DER_UNREACH);
	n->sending_nr--;
	fab_tx_free(n->ep, tx);
}

/* Send long messages that nobody takes. Each must come back. */
static int
messages_send(struct node *n, const char *uri, uint32_t nr)
{
	struct fab_peer *peer;
	int rc = fab_peer_open(n->ep, uri, NULL, &peer);

	if (rc != 0)
		return rc;
	for (; n->sending_nr < nr; n->sending_nr++) {
		struct fab_tx *tx = fab_tx_alloc(n->ep, FAB_MSG_MAX);

		assert_non_null(tx);
		tx->len = FAB_MSG_MAX;
		tx->done = send_ended;
		tx->arg = n;
		assert_int_equal(fab_send(n->ep, peer, tx), 0);
	}
	for (uint32_t turn = 0; turn < 100 * nr && n->sending_nr > 0; turn++)
		(void)xs_step(n->xs);
	assert_int_equal(n->sending_nr, 0);
	fab_peer_close(n->ep, peer);
	return 0;
}

static void
client_uri(const char *key, char uri[FAB_URI_MAX])
{
	struct node client;

	node_open(&client, key, false);
	assert_int_equal(provider.protocol, OFI_PROTO_CXI_RNR); /* as the engines' */
	strcpy(uri, client.ep->uri);
	node_close(&client);
}

static void
test_dead_client(void **state)
{
	char uri[FAB_URI_MAX];
	struct node engine;

	client_uri("4:64512", uri);
	node_open(&engine, "4:64512", true);
	assert_int_equal(messages_send(&engine, uri, 2 * RENDEZVOUS_MAX), 0);
	node_close(&engine);
}

static void
test_range(void **state)
{
	char inside[FAB_URI_MAX], last[FAB_URI_MAX], outside[FAB_URI_MAX];
	struct node engine;

	client_uri("5:64529", inside);
	client_uri("6:65535", last);
	client_uri("7:64511", outside);
	node_open(&engine, "4:64512:65535", true);
	assert_int_equal(provider.vni_nr, 1024);
	assert_int_equal(messages_send(&engine, inside, 1), 0);
	assert_int_equal(provider.sent_vni, 64529);
	assert_int_equal(messages_send(&engine, last, 1), 0);
	assert_int_equal(provider.sent_vni, 65535);
	assert_int_equal(messages_send(&engine, engine.ep->uri, 1), 0);
	assert_int_equal(provider.sent_vni, 64512);
	assert_int_equal(messages_send(&engine, outside, 1), -DER_INVAL);
	assert_int_equal(messages_send(&engine, "ofi+cxi://0101010101010101fc0000", 1), -DER_INVAL);
	node_close(&engine);
	assert_int_equal(network_try("4:64000:65535", true), -DER_INVAL);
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
	    cmocka_unit_test_setup(test_key_of_servers, new_process),
	    cmocka_unit_test_setup(test_engine_has_no_cache, new_process),
	    cmocka_unit_test_setup(test_dead_client, new_process),
	    cmocka_unit_test_setup(test_range, new_process),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
