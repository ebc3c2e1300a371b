/* One replica in the simulator. The test plays its two peers, and provokes the faults of libraft
 * that the README lists. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/time_units.h"
#include "cluster/raft/rheap.h"
#include "cluster/raft/rnode_internal.h"
#include "net/fabric/sim.h"
#include "proto/opcodes.h"
#include "runtime/sim.h"
#include "store/dev/mem.h"

enum { OWN = 1, FIRST = 2, SECOND = 3, ID_END, PORT = 5000, TYPE_END = 8, ENTRIES_MAX = 4 };
static char command[8] = "command";

struct member {
	struct net *net;
	struct rpc_ep *ep;
	struct raft_message last[TYPE_END]; /* from the replica, by type; its pointers are stale */
	uint32_t got[TYPE_END];
	uint64_t reply_delay_ns;
};

static struct {
	struct sim *sim;
	struct xs *xs;
	struct mem_disk *disk;
	struct dev_dir *dir;
	struct member at[ID_END];
	struct raft_configuration conf;
	struct rnode *node;
	uint32_t applied_nr, restored_nr;
} w;

static void
on_apply(void *arg, const void *buf, size_t len, void **ret_result)
{
	assert_memory_equal(buf, command, sizeof(command));
	w.applied_nr++;
}

static int
on_snapshot(void *arg, void **ret_buf, size_t *ret_len)
{
	*ret_len = sizeof(uint64_t);
	*ret_buf = calloc(1, *ret_len);
	return 0;
}

static int
on_restore(void *arg, const void *buf, size_t len)
{
	w.restored_nr++;
	return 0;
}

static void
on_failed(void *arg, int rc)
{
	fail_msg("the replica has failed with %d", rc);
}

static void
record(struct member *m, const uint8_t *body, size_t len)
{
	struct rcodec_env env;
	struct codec_rd rd;

	codec_rd_init(&rd, body, len);
	assert_int_equal(codec_rd_u8(&rd), RCODEC_INLINE);
	assert_int_equal(rcodec_env_get(&rd, &env), 0);
	for (uint64_t i = 0; i < env.msg_nr; i++) {
		struct raft_message msg;

		assert_int_equal(rcodec_msg_get(&rd, &msg), 0);
		m->last[msg.type] = msg;
		m->got[msg.type]++;
		rcodec_msg_fini(&msg);
	}
}

static void co_fn
on_message(struct rpc_in *rpc, void *arg)
{
	struct member *m = arg;

	record(m, rpc->body, rpc->body_len);
	co_sleep_ns(m->reply_delay_ns);
	rpc_reply(rpc, 0, NULL, 0);
}

static void co_fn
tell(uint64_t from, struct raft_message msg)
{
	struct member *m = &w.at[from];
	struct rcodec_env env = {.from = from, .to = OWN, .msg_nr = 1};
	struct iovec iov;
	struct rpc_call call = {.opc = OPC_RAFT_MSG, .body = &iov, .body_nr = 1};
	struct rpc_peer *peer;
	struct codec_wr wr;

	strcpy(env.addr, rpc_ep_uri(m->ep));
	codec_wr_init(&wr, RPC_INLINE_MAX);
	codec_wr_u8(&wr, RCODEC_INLINE);
	rcodec_env_put(&wr, &env);
	rcodec_msg_put(&wr, &msg);
	iov = (struct iovec){.iov_base = wr.base, .iov_len = wr.len};
	assert_int_equal(rpc_peer_get(m->ep, rpc_ep_uri(w.at[OWN].ep), &peer), 0);
	assert_int_equal(rpc_call_send(m->ep, peer, &call), 0);
	assert_int_equal(call.status, 0);
	record(m, call.reply, call.reply_len);
	rpc_call_fini(&call);
	rpc_peer_put(peer);
	codec_wr_fini(&wr);
}

/* Send a leader's message with nr commands of entry_term. */
static void co_fn
append(uint64_t from, struct raft_append_entries ae, uint32_t nr, raft_term entry_term)
{
	struct raft_entry entries[ENTRIES_MAX];

	for (uint32_t i = 0; i < nr; i++)
		entries[i] = (struct raft_entry){
		    .term = entry_term, .type = RAFT_COMMAND, .buf = {command, sizeof(command)}};
	ae.entries = entries;
	ae.n_entries = nr;
	tell(from, (struct raft_message){.type = RAFT_IO_APPEND_ENTRIES, .append_entries = ae});
}

static struct raft_append_entries
after(raft_term term, raft_index prev_index, raft_term prev_term)
{
	return (struct raft_append_entries){
	    .term = term, .prev_log_index = prev_index, .prev_log_term = prev_term};
}

static void co_fn
install(uint64_t from, raft_term term, raft_index last_index, raft_term last_term)
{
	uint64_t state = 0;

	tell(from, (struct raft_message){.type = RAFT_IO_INSTALL_SNAPSHOT,
					 .install_snapshot = {.term = term,
							      .last_index = last_index,
							      .last_term = last_term,
							      .conf = w.conf,
							      .conf_index = 1,
							      .data = {&state, sizeof(state)}}});
}

static void co_fn
confirm(uint64_t from, raft_index index)
{
	tell(from, (struct raft_message){.type = RAFT_IO_APPEND_ENTRIES_RESULT,
					 .append_entries_result = {.term = rnode_term(w.node),
								   .last_log_index = index}});
}

static const struct raft_append_entries_result *
answer_to(uint64_t id)
{
	return &w.at[id].last[RAFT_IO_APPEND_ENTRIES_RESULT].append_entries_result;
}

/* The replica's barrier gets index 2. */
static void co_fn
elect(void)
{
	while (w.node->raft.state != RAFT_LEADER) {
		const struct raft_request_vote *asked =
		    &w.at[FIRST].last[RAFT_IO_REQUEST_VOTE].request_vote;
		struct raft_message yes = {.type = RAFT_IO_REQUEST_VOTE_RESULT};

		co_sleep_ns(20 * MS_NS);
		if (w.at[FIRST].got[RAFT_IO_REQUEST_VOTE] == 0)
			continue;
		yes.request_vote_result.term = asked->term;
		yes.request_vote_result.vote_granted = true;
		rlib_pre_vote_set(&yes.request_vote_result,
				  asked->pre_vote ? RLIB_PRE_VOTE_YES : RLIB_PRE_VOTE_NO);
		tell(FIRST, yes);
	}
	co_sleep_ns(20 * MS_NS);
	confirm(FIRST, 2);
	confirm(SECOND, 2);
	assert_true(rnode_is_leader(w.node));
}

static void co_fn
silence_during_snapshot(void)
{
	append(FIRST, after(2, 1, 1), 0, 0);
	mem_disk_slow(w.disk, "snap", 3000 * MS_NS);
	install(FIRST, 2, 50, 2);
	while (w.restored_nr == 0) {
		assert_int_equal(w.at[SECOND].got[RAFT_IO_REQUEST_VOTE], 0);
		co_sleep_ns(10 * MS_NS);
	}
	co_sleep_ns(2000 * MS_NS);
	assert_int_not_equal(w.at[SECOND].got[RAFT_IO_REQUEST_VOTE], 0);
}

static void co_fn
handover_during_append(void)
{
	append(FIRST, after(2, 1, 1), 0, 0);
	mem_disk_slow(w.disk, "log", 300 * MS_NS);
	append(FIRST, after(2, 1, 1), 1, 2);
	tell(FIRST, (struct raft_message){
			.type = RAFT_IO_TIMEOUT_NOW,
			.timeout_now = {.term = 2, .last_log_index = 2, .last_log_term = 2}});
	while (w.at[SECOND].got[RAFT_IO_REQUEST_VOTE] == 0)
		co_sleep_ns(MS_NS);
	assert_int_equal(w.node->raft.last_stored, 2);
	assert_true(w.at[SECOND].last[RAFT_IO_REQUEST_VOTE].request_vote.disrupt_leader);
}

static void co_fn
snapshot_over_later_term(void)
{
	struct raft_append_entries next = after(4, 3, 2);

	append(SECOND, after(3, 1, 1), 3, 3);
	co_sleep_ns(50 * MS_NS);
	install(FIRST, 4, 3, 2);
	co_sleep_ns(100 * MS_NS);
#ifndef RLIB_HAS_PUBLIC_LOG
	if (w.restored_nr == 0) /* 0.18 */
		return;
#endif
	assert_int_equal(w.restored_nr, 1);
	next.leader_commit = 4;
	append(FIRST, next, 1, 4);
	co_sleep_ns(50 * MS_NS);
	assert_int_equal(answer_to(FIRST)->last_log_index, 4);
	assert_int_equal(w.applied_nr, 1);
}

static void co_fn
snapshot_of_unstored_entries(void)
{
	append(FIRST, after(2, 1, 1), 0, 0);
	mem_disk_slow(w.disk, "log", 400 * MS_NS);
	append(FIRST, after(2, 1, 1), 3, 2);
	install(FIRST, 2, 4, 2);
	assert_int_equal(answer_to(FIRST)->last_log_index, 1);
}

static void co_fn
hand_over(void *arg)
{
	rnode_hand_over(w.node, FIRST);
}

static bool co_fn
gets_vote(uint64_t id, raft_term term)
{
	tell(id, (struct raft_message){.type = RAFT_IO_REQUEST_VOTE,
				       .request_vote = {.term = term,
							.candidate_id = id,
							.last_log_index = 2,
							.last_log_term = term - 1,
							.disrupt_leader = true}});
	return w.at[id].last[RAFT_IO_REQUEST_VOTE_RESULT].request_vote_result.vote_granted;
}

static void co_fn
one_vote_during_handover(void)
{
	raft_term next;

	elect();
	next = rnode_term(w.node) + 1;
	assert_int_equal(co_spawn(w.xs, hand_over, NULL), 0);
	co_sleep_ns(10 * MS_NS);
	assert_true(gets_vote(SECOND, next));
	assert_false(gets_vote(FIRST, next));
	co_sleep_ns(2000 * MS_NS);
}

static void co_fn
propose(void *arg)
{
	void *result;

	rnode_propose(w.node, command, sizeof(command), &result);
}

static void co_fn
commit_behind_leaders_disk(void)
{
	elect();
	for (int i = 0; i < 2; i++)
		assert_int_equal(co_spawn(w.xs, propose, NULL), 0);
	co_sleep_ns(50 * MS_NS);
	confirm(FIRST, 3);
	assert_int_equal(w.applied_nr, 1);
	confirm(FIRST, 4);
	assert_int_equal(w.applied_nr, 2);
}

static void co_fn
entry_returns_while_sent(void)
{
	struct raft_append_entries commit;
	raft_term own;

	elect();
	own = rnode_term(w.node);
	w.at[SECOND].reply_delay_ns = 800 * MS_NS;
	assert_int_equal(co_spawn(w.xs, propose, NULL), 0);
	co_sleep_ns(50 * MS_NS);
	append(SECOND, after(own + 1, 2, own), 1, own + 1);
	co_sleep_ns(50 * MS_NS);
	mem_disk_slow(w.disk, "log", 2000 * MS_NS); /* the send ends during the new write */
	for (int i = 0; i < 60; i++) {
		append(FIRST, after(own + 2, 2, own), 1, own);
		co_sleep_ns(100 * MS_NS);
	}
	assert_int_equal(answer_to(FIRST)->term, own + 2);
	assert_int_equal(answer_to(FIRST)->last_log_index, 3);
	commit = after(own + 2, 3, own);
	commit.leader_commit = 3;
	append(FIRST, commit, 0, 0);
	assert_int_equal(w.applied_nr, 1);
}

/* The second replica falls behind the leader's log, and drops the snapshot that it gets. */
static void co_fn
dropped_snapshot_repeated(void)
{
	enum { LAST = 12 };
	const uint32_t *sent_nr = &w.at[SECOND].got[RAFT_IO_INSTALL_SNAPSHOT];

	w.node->conf.snapshot_every = 4;
	w.node->conf.snapshot_trailing = 1;
	elect();
	for (raft_index index = 3; index <= LAST; index++) {
		assert_int_equal(co_spawn(w.xs, propose, NULL), 0);
		co_sleep_ns(20 * MS_NS);
		confirm(FIRST, index);
	}
	tell(SECOND, (struct raft_message){.type = RAFT_IO_APPEND_ENTRIES_RESULT,
					   .append_entries_result = {.term = rnode_term(w.node),
								     .rejected = LAST,
								     .last_log_index = 2}});
	for (uint32_t ms = 100; ms <= 3000; ms += 100) {
		co_sleep_ns(100 * MS_NS);
		confirm(FIRST, LAST);
		confirm(SECOND, 2);
		if (ms == 1000)
			assert_int_equal(*sent_nr, 1);
	}
	assert_int_equal(*sent_nr, 2);
}

struct scene {
	void (*play)(void);
};

static int co_fn
scene_run(void *arg)
{
	const struct rlog_ident ident = {.id = OWN};
	struct rnode_conf conf = {.xs = w.xs,
				  .prefix = "t",
				  .fsm = {.apply = on_apply,
					  .snapshot = on_snapshot,
					  .restore = on_restore,
					  .failed = on_failed}};
	struct rlog *log;

	rheap_use();
	raft_configuration_init(&w.conf);
	for (uint64_t id = OWN; id < ID_END; id++) {
		struct member *m = &w.at[id];
		struct rpc_ep_conf ep = {
		    .xs = w.xs, .net = m->net, .port = PORT, .accept_calls = true};

		assert_int_equal(rpc_ep_open(&ep, &m->ep), 0);
		assert_int_equal(raft_configuration_add(&w.conf, id, rpc_ep_uri(m->ep), RAFT_VOTER),
				 0);
		if (id != OWN)
			assert_int_equal(rpc_register(m->ep, OPC_RAFT_MSG, on_message, m), 0);
	}
	assert_int_equal(mem_disk_open(w.disk, &w.dir), 0);
	assert_int_equal(rlog_format(w.xs, w.dir, "t", &ident, &w.conf, &log), 0);
	rlog_close(log);
	conf.ep = w.at[OWN].ep;
	conf.dir = w.dir;
	assert_int_equal(rnode_start(&conf, &w.node), 0);
	((const struct scene *)arg)->play();
	mem_disk_slow(w.disk, NULL, 0);
	rnode_stop(w.node);
	for (uint64_t id = OWN; id < ID_END; id++)
		rpc_ep_close(w.at[id].ep);
	dev_dir_close(w.dir);
	raft_configuration_close(&w.conf);
	return 0;
}

static void
test_scene(void **state)
{
	struct xs_conf conf = {.name = "test", .cpu = -1};
	struct sim_net *net;

	memset(&w, 0, sizeof(w));
	assert_int_equal(sim_create(1, &w.sim), 0);
	assert_int_equal(sim_net_create(w.sim, &net), 0);
	conf.env = sim_env_create(w.sim, 0);
	assert_int_equal(xs_create(&conf, &w.xs), 0);
	assert_int_equal(mem_disk_create(w.sim, 64 << 20, &w.disk), 0);
	for (uint32_t id = OWN; id < ID_END; id++)
		assert_int_equal(net_open_sim(net, id, &w.at[id].net), 0);
	assert_int_equal(xs_call(w.xs, scene_run, *state), 0);
	xs_destroy(w.xs);
	for (uint32_t id = OWN; id < ID_END; id++)
		net_close(w.at[id].net);
	mem_disk_destroy(w.disk);
	sim_net_destroy(net);
	sim_destroy(w.sim);
}

#define SCENE(play)                                                                                \
	{                                                                                          \
		.name = #play, .test_func = test_scene, .initial_state = &(struct scene)           \
		{                                                                                  \
			play                                                                       \
		}                                                                                  \
	}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    SCENE(silence_during_snapshot),      SCENE(handover_during_append),
	    SCENE(entry_returns_while_sent),     SCENE(snapshot_over_later_term),
	    SCENE(snapshot_of_unstored_entries), SCENE(one_vote_during_handover),
	    SCENE(commit_behind_leaders_disk),   SCENE(dropped_snapshot_repeated),
	};

	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	log_set_mask("NONE");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
