/*
 * Messages between replicas over RPC; bytes: rcodec.h.
 *
 * Each peer has a queue and, while it is not empty, one sender coroutine: it puts all waiting
 * messages into one request, and those that come while that is under way go with the next one. What
 * libraft answers at once while it handles a request (votes, results of heartbeats) goes back as
 * the reply of that request, so that an idle group costs one round trip per heartbeat.
 *
 * Two things libraft leaves to its host are done here:
 *   - It commits whatever a majority stores, entries of earlier terms included (Raft, section 5.4.2
 *     forbids it). The leader appends a barrier in its own term at once; answers to appends are
 * held back until that barrier is stored here, so only indexes of the present term are ever
 * counted.
 *   - It asserts that no other leader exists in its own term; such a message is dropped here.
 *   - A follower of it answers with the last index it has stored, entries of earlier leaders that
 *     nobody compared with the present leader's included, and the leader counts them as its own.
 * Here the answer is limited to what a message of that leader has proved equal: the entries it
 * brought and everything before them. The commit index it may take from a message is limited alike.
 *
 * An answer from a replica in the leader's term proves that it had not voted for a newer leader
 * when the request was sent: see rnode_confirm().
 */
#define LOG_FACILITY "raft"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/code_probe.h"
#include "base/coding/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/raft/rnode_internal.h"
#include "net/rpc/rpc_drop.h"
#include "proto/opcodes.h"

/* --- peers ----------------------------------------------------------------------------------- */

struct rnode_peer *
rnode_peer_find(const struct rnode *node, uint64_t id)
{
	list_for_each_entry (peer, struct rnode_peer, link, &node->peers)
		if (peer->id == id)
			return peer;
	return NULL;
}

static struct rnode_peer *
rnode_peer_of(struct rnode *node, uint64_t id, const char *uri)
{
	struct rnode_peer *peer = rnode_peer_find(node, id);

	if (peer != NULL)
		return peer;
	if (uri == NULL || strlen(uri) >= RPC_URI_MAX)
		return NULL;
	peer = mem_new(struct rnode_peer);
	if (peer == NULL)
		return NULL;
	peer->node = node;
	peer->id = id;
	strcpy(peer->uri, uri);
	list_init(&peer->queue);
	list_push_back(&node->peers, &peer->link);
	return peer;
}

static void
env_of(const struct rnode *node, uint64_t to, uint32_t msg_nr, struct rcodec_env *ret_env)
{
	memcpy(ret_env->group, rlog_ident(node->log)->group, sizeof(ret_env->group));
	ret_env->from = rlog_ident(node->log)->id;
	ret_env->to = to;
	ret_env->term = rlog_term(node->log);
	ret_env->msg_nr = msg_nr;
	strcpy(ret_env->addr, node->uri);
}

/* --- coming in ------------------------------------------------------------------------------- */

/* A member that was added does not know the group's name yet (all zeros). */
static bool
same_group(const struct rnode *node, const uint8_t group[16])
{
	static const uint8_t zero[16];
	const uint8_t *ours = rlog_ident(node->log)->group;

	return memcmp(group, ours, 16) == 0 || memcmp(group, zero, 16) == 0 ||
	       memcmp(ours, zero, 16) == 0;
}

/* A follower's yes to its leader says no more than what is proved. */
static void
result_limit(struct rnode *node, struct raft_append_entries_result *res)
{
	uint64_t proved;

	if (res->rejected != 0)
		return;
	if (node->cur_end != 0 && node->cur_term == res->term)
		rnode_match(node, node->cur_term, node->cur_end);
	proved = node->match_term == res->term ? node->match_index : 0;
	if (proved > node->raft.last_stored)
		proved = node->raft.last_stored;
	if (res->last_log_index > proved)
		res->last_log_index = proved;
}

static bool
must_wait(const struct rnode *node, const struct raft_message *msg)
{
	if (msg->type == RAFT_IO_TIMEOUT_NOW) /* its sender does not repeat it */
		return node->unstored_nr > 0;
	return msg->type == RAFT_IO_APPEND_ENTRIES_RESULT && node->raft.state == RAFT_LEADER &&
	       node->term_stored != node->raft.current_term;
}

void
rnode_net_undefer(struct rnode *node)
{
	struct rnode_deferred *d;

	while ((d = list_first(&node->deferred, struct rnode_deferred, link)) != NULL) {
		const struct rnode_peer *peer;

		if (!node->closing && must_wait(node, &d->msg))
			return;
		list_del(&d->link);
		node->deferred_nr--;
		peer = rnode_peer_find(node, d->from);
		if (!node->closing && peer != NULL)
			rnode_deliver(node, d->from, peer->uri, &d->msg);
		free(d);
	}
}

static void
defer(struct rnode *node, uint64_t from, const struct raft_message *msg)
{
	struct rnode_deferred *d;

	if (node->deferred_nr >= RNODE_DEFERRED_MAX)
		return; /* as if lost: the next heartbeat brings another */
	d = mem_new(struct rnode_deferred);
	if (d == NULL)
		return;
	d->from = from;
	d->msg = *msg;
	list_push_back(&node->deferred, &d->link);
	node->deferred_nr++;
}

static bool
is_member(const struct rnode *node, uint64_t id)
{
	for (unsigned i = 0; i < node->raft.configuration.n; i++)
		if (node->raft.configuration.servers[i].id == id)
			return true;
	return false;
}

/* The sender of an envelope is at the address that it names. */
static struct rnode_peer *
peer_heard(struct rnode *node, const struct rcodec_env *env)
{
	struct rnode_peer *peer = rnode_peer_of(node, env->from, env->addr);

	if (peer != NULL && strcmp(peer->uri, env->addr) != 0) {
		log_note("replica %llu is now at %s", (unsigned long long)env->from, env->addr);
		strcpy(peer->uri, env->addr);
	}
	return peer;
}

static int
handle_messages(struct rnode *node, struct rnode_in *in)
{
	struct rnode_peer *peer;
	struct rcodec_env env;
	struct codec_rd rd;
	uint64_t i;
	int rc;

	codec_rd_init(&rd, in->bytes, in->len);
	rc = rcodec_env_get(&rd, &env);
	if (rc != 0)
		return rc;
	if (!same_group(node, env.group) || env.from == rnode_id(node))
		return -DER_NOTREPLICA;
	if (env.to == 0 && env.msg_nr == 0 && in->waiting) { /* rnode_greet() */
		if (is_member(node, env.from))
			peer_heard(node, &env);
		in->asker = env.from;
		return codec_rd_end(&rd);
	}
	if (env.to != rnode_id(node))
		return -DER_NOTREPLICA;
	if (in->sent_ns != 0 && env.from != in->from)
		return -DER_PROTO;
	in->asker = env.from;
	peer = peer_heard(node, &env);
	if (peer == NULL)
		return -DER_NOMEM;
	if (node->conf.hears != NULL && !node->conf.hears(peer->uri, node->conf.hears_arg))
		return in->waiting ? -DER_AGAIN : 0;
	for (i = 0; i < env.msg_nr; i++) {
		struct raft_message msg;

		rc = rcodec_msg_get(&rd, &msg);
		if (rc != 0)
			return rc;
		if (must_wait(node, &msg))
			defer(node, env.from, &msg);
		else
			rnode_deliver(node, env.from, peer->uri, &msg);
	}
	return codec_rd_end(&rd);
}

static void
in_event(struct rnode *node, struct rnode_ev *ev)
{
	struct rnode_in *in = container_of(ev, struct rnode_in, ev);
	int rc = -DER_SHUTDOWN;

	if (!node->closing) {
		node->cur_in = in->waiting ? in : NULL;
		rc = handle_messages(node, in);
		node->cur_in = NULL;
	}
	if (in->waiting) {
		co_future_complete(&in->done, rc);
		return; /* in is on the handler's stack */
	}
	if (rc != 0 && rc != -DER_SHUTDOWN)
		log_warn("answer of replica %llu: " ERR_F, (unsigned long long)in->from, ERR_P(rc));
	free(in->owned);
	free(in);
}

static void co_fn
handle_request(struct rnode *node, struct rpc_in *rpc, const uint8_t *bytes, size_t len)
{
	struct rnode_in in = {.bytes = bytes, .len = len, .waiting = true};
	struct iovec iov;
	struct codec_wr out;
	int rc;

	co_future_init(&in.done);
	codec_wr_init(&in.reply, RPC_INLINE_MAX);
	rnode_post(node, &in.ev, in_event);
	rc = co_future_wait(&in.done, 0);
	codec_wr_init(&out, RPC_INLINE_MAX);
	if (rc == 0) {
		struct rcodec_env env;

		env_of(node, in.asker, in.reply_nr, &env);
		codec_wr_u8(&out, RCODEC_INLINE);
		rcodec_env_put(&out, &env);
		codec_wr_bytes(&out, in.reply.base, in.reply.len);
		rc = codec_wr_err(&out);
	}
	iov = (struct iovec){.iov_base = out.base, .iov_len = rc == 0 ? out.len : 0};
	rpc_reply(rpc, rc, &iov, iov.iov_len != 0 ? 1 : 0);
	codec_wr_fini(&out);
	codec_wr_fini(&in.reply);
}

/* A replica that stops must not wait for a link that loses large frames. */
struct pull {
	struct list link;
	struct rpc_in *rpc;
};

static void co_fn
handle_bulk(struct rnode *node, struct rpc_in *rpc, struct codec_rd *rd)
{
	uint64_t len = codec_rd_u64(rd);
	uint32_t crc = codec_rd_u32(rd);
	size_t desc_len;
	struct rpc_bulk_desc desc = {.bytes = codec_rd_blob(rd, RPC_INLINE_MAX, &desc_len)};
	struct pull pull = {.rpc = rpc};
	struct iovec iov;
	uint8_t *buf;
	int rc = codec_rd_end(rd);

	desc.len = (uint32_t)desc_len;
	if (rc == 0 && (len == 0 || len > RCODEC_ENVELOPE_MAX || rpc_bulk_desc_size(&desc) < len))
		rc = -DER_PROTO;
	if (rc != 0) {
		rpc_reply(rpc, rc, NULL, 0);
		return;
	}
	buf = malloc(len);
	iov = (struct iovec){.iov_base = buf, .iov_len = len};
	list_push_back(&node->pulls, &pull.link);
	rc = buf != NULL ? rpc_bulk_pull(rpc, &desc, 0, &iov, 1, rpc->deadline_ns) : -DER_NOMEM;
	list_del(&pull.link);
	CODE_PROBE("replica-stops-during-pull", node->closing && rc == -DER_CANCELED);
	if (rc == 0 && crc != crc32c(0, buf, len))
		rc = -DER_AGAIN;
	if (rc == 0)
		handle_request(node, rpc, buf, len);
	else
		rpc_reply(rpc, rc, NULL, 0);
	free(buf);
}

static void
handle_confirm(struct rnode *node, struct rpc_in *rpc, struct codec_rd *rd)
{
	uint8_t group[16];
	uint8_t term[8];
	struct iovec iov = {.iov_base = term, .iov_len = sizeof(term)};
	uint64_t v;
	uint64_t to;
	int rc;

	codec_rd_uuid(rd, group);
	codec_rd_u64(rd); /* from */
	to = codec_rd_u64(rd);
	codec_rd_u64(rd); /* term: for people who read traces */
	rc = codec_rd_end(rd);
	if (rc == 0 && (!same_group(node, group) || to != rlog_ident(node->log)->id))
		rc = -DER_NOTREPLICA;
	/* The durable term: a vote in a higher one has not left this replica before that is
	 * written. */
	v = htole64(rlog_term(node->log));
	memcpy(term, &v, sizeof(v));
	rpc_reply(rpc, rc, &iov, rc == 0 ? 1 : 0);
}

static void co_fn
on_raft_msg(struct rpc_in *rpc, void *arg)
{
	struct rnode *node = arg;
	struct codec_rd rd;
	uint8_t kind;

	if (node->closing) {
		rpc_reply(rpc, -DER_SHUTDOWN, NULL, 0);
		return;
	}
	node->coroutine_nr++;
	codec_rd_init(&rd, rpc->body, rpc->body_len);
	kind = codec_rd_u8(&rd);
	switch (kind) {
	case RCODEC_INLINE:
		handle_request(node, rpc, rd.p, codec_rd_left(&rd));
		break;
	case RCODEC_BULK:
		handle_bulk(node, rpc, &rd);
		break;
	case RCODEC_CONFIRM:
		handle_confirm(node, rpc, &rd);
		break;
	default:
		rpc_reply(rpc, -DER_PROTO, NULL, 0);
	}
	rnode_coroutine_end(node);
}

/* --- going out ------------------------------------------------------------------------------- */

static void
out_done(struct rnode *node, struct rnode_ev *ev)
{
	struct rnode_out *out = container_of(ev, struct rnode_out, ev);

	if (out->cb != NULL) /* libraft does not care what becomes of TimeoutNow */
		out->cb(out->req, out->status);
	if (out->has_entries)
		rnode_entries_put(node);
	free(out->bytes);
	free(out);
}

static void
out_end(struct rnode *node, struct rnode_out *out, int status)
{
	out->status = status;
	rnode_post(node, &out->ev, out_done);
}

/*
 * The answer to a request. If the peer is still in our term (or a lower one), it has not voted for
 * anybody newer when the request was sent. Messages in it are handled like others.
 */
static void
reply_in(struct rnode *node, struct rnode_peer *peer, const struct rpc_call *call, uint64_t sent_ns,
	 uint64_t epoch)
{
	struct rcodec_env env;
	struct codec_rd rd;
	struct rnode_in *in;

	codec_rd_init(&rd, call->reply, call->reply_len);
	if (codec_rd_u8(&rd) != RCODEC_INLINE || rcodec_env_get(&rd, &env) != 0 ||
	    env.from != peer->id || !same_group(node, env.group))
		return;
	if (node->is_leader && node->epoch == epoch && env.term <= node->raft.current_term)
		rnode_ack(node, peer, sent_ns);
	if (env.msg_nr == 0)
		return;
	in = mem_new(struct rnode_in);
	if (in == NULL)
		return; /* as if lost */
	in->owned = mem_dup(call->reply + 1, call->reply_len - 1);
	if (in->owned == NULL) {
		free(in);
		return;
	}
	in->bytes = in->owned;
	in->len = call->reply_len - 1;
	in->sent_ns = sent_ns;
	in->from = peer->id;
	rnode_post(node, &in->ev, in_event);
}

/* Send a request body to the peer; its answer goes to the loop. */
static int co_fn
call_peer(struct rnode *node, struct rnode_peer *peer, struct rpc_call **slot,
	  const struct iovec *body, uint32_t deadline_ms, struct rpc_call *call)
{
	struct rpc_peer *rp;
	int rc;

	rc = rpc_peer_get(node->conf.ep, peer->uri, &rp);
	if (rc != 0)
		return rc;
	*call = (struct rpc_call){
	    .opc = OPC_RAFT_MSG,
	    .body = body,
	    .body_nr = 1,
	    .deadline_ns = xs_now_fresh_ns(node->xs) + deadline_ms * 1000000ull,
	};
	*slot = call;
	rc = rpc_call_send(node->conf.ep, rp, call);
	*slot = NULL;
	rpc_peer_put(rp);
	if (rc == 0)
		rc = call->status;
	return rc;
}

/* A transfer that is given up starts over, so the deadline grows with its size. The RPC layer
 * notices a dead or silent peer by itself. */
static uint32_t
bulk_call_ms(size_t bytes)
{
	enum { SLOWEST_BYTES_PER_MS = 1000 };

	return RNODE_BULK_CALL_MS + bytes / SLOWEST_BYTES_PER_MS;
}

static int co_fn
send_envelope(struct rnode *node, struct rnode_peer *peer, struct rpc_call **slot,
	      const struct codec_wr *env)
{
	struct rpc_call call = {0};
	struct rpc_bulk *bulk = NULL;
	struct codec_wr body;
	struct iovec iov;
	uint64_t sent_ns = xs_now_fresh_ns(node->xs);
	uint64_t epoch = node->epoch;
	bool is_bulk = env->len + 1 > RPC_INLINE_MAX;
	int rc;

	codec_wr_init(&body, RPC_INLINE_MAX);
	if (is_bulk) {
		struct rpc_bulk_desc desc;

		iov = (struct iovec){.iov_base = env->base, .iov_len = env->len};
		rc = rpc_bulk_create(node->conf.ep, &iov, 1, RPC_BULK_READ, &bulk);
		if (rc != 0)
			return rc;
		desc = rpc_bulk_describe(bulk);
		codec_wr_u8(&body, RCODEC_BULK);
		codec_wr_u64(&body, env->len);
		codec_wr_u32(&body, crc32c(0, env->base, env->len));
		codec_wr_blob(&body, desc.bytes, desc.len);
	} else {
		codec_wr_u8(&body, RCODEC_INLINE);
		codec_wr_bytes(&body, env->base, env->len);
	}
	rc = codec_wr_err(&body);
	if (rc == 0) {
		iov = (struct iovec){.iov_base = body.base, .iov_len = body.len};
		rc = call_peer(node, peer, slot, &iov,
			       is_bulk ? bulk_call_ms(env->len) : RNODE_CALL_MS, &call);
		if (rc == 0)
			reply_in(node, peer, &call, sent_ns, epoch);
		rpc_call_fini(&call);
	}
	rpc_bulk_destroy(bulk);
	codec_wr_fini(&body);
	return rc;
}

/* A snapshot can have hundreds of megabytes. */
static void co_fn
put_in_steps(struct codec_wr *wr, const uint8_t *bytes, size_t len)
{
	enum { STEP_BYTES = 8 << 20 };

	for (; len > STEP_BYTES; len -= STEP_BYTES, bytes += STEP_BYTES) {
		codec_wr_bytes(wr, bytes, STEP_BYTES);
		co_yield();
	}
	codec_wr_bytes(wr, bytes, len);
}

/* Send nr messages in one envelope, and end them. */
static void co_fn
send_list(struct rnode *node, struct rnode_peer *peer, struct rpc_call **slot, struct list *taken,
	  uint32_t nr)
{
	struct rcodec_env env;
	struct codec_wr wr;
	struct rnode_out *out;
	struct list *pos;
	int rc;

	env_of(node, peer->id, nr, &env);
	codec_wr_init(&wr, RCODEC_ENVELOPE_MAX);
	rcodec_env_put(&wr, &env);
	list_for_each (pos, taken) {
		out = list_entry(pos, struct rnode_out, link);
		put_in_steps(&wr, out->bytes, out->len);
	}
	rc = node->closing ? -DER_SHUTDOWN : codec_wr_err(&wr);
	if (rc == 0)
		rc = send_envelope(node, peer, slot, &wr);
	codec_wr_fini(&wr);
	if (rc != 0)
		log_debug("to replica %llu at %s: " ERR_F, (unsigned long long)peer->id, peer->uri,
			  ERR_P(rc));
	while ((out = list_pop_front(taken, struct rnode_out, link)) != NULL)
		out_end(node, out, rc != 0 ? RAFT_NOCONNECTION : 0);
}

static void co_fn
send_some(struct rnode *node, struct rnode_peer *peer)
{
	struct list taken = LIST_INIT(taken);
	struct rnode_out *out;
	size_t bytes = 0;
	uint32_t nr = 0;

	while ((out = list_first(&peer->queue, struct rnode_out, link)) != NULL) {
		if (nr > 0 && bytes + out->len + RNODE_MSG_ROOM > RPC_INLINE_MAX)
			break;
		list_del(&out->link);
		list_push_back(&taken, &out->link);
		bytes += out->len;
		nr++;
	}
	peer->queue_bytes -= bytes;
	send_list(node, peer, &peer->send_call, &taken, nr);
}

static void co_fn
snap_sender(void *arg)
{
	struct rnode_peer *peer = arg;
	struct list taken = LIST_INIT(taken);

	list_push_back(&taken, &peer->snap->link);
	send_list(peer->node, peer, &peer->snap_call, &taken, 1);
	peer->snap = NULL;
	rnode_coroutine_end(peer->node);
}

/* Heartbeats must not wait behind a large snapshot. A leader that needs the peer for its majority
 * would step down, and the next term would void the snapshot before it has arrived. */
static void
snap_send(struct rnode *node, struct rnode_peer *peer, struct rnode_out *out)
{
	if (peer->snap != NULL) { /* as if lost: after an error, libraft would repeat it at once */
		out_end(node, out, 0);
	} else if (co_spawn(node->xs, snap_sender, peer) != 0) {
		out_end(node, out, RAFT_NOCONNECTION);
	} else {
		peer->snap = out;
		node->coroutine_nr++;
	}
}

static void co_fn
sender(void *arg)
{
	struct rnode_peer *peer = arg;
	struct rnode *node = peer->node;
	struct rnode_out *out;

	while (!node->closing && !list_empty(&peer->queue))
		send_some(node, peer);
	while ((out = list_pop_front(&peer->queue, struct rnode_out, link)) != NULL)
		out_end(node, out, RAFT_CANCELED);
	peer->queue_bytes = 0;
	peer->sending = false;
	rnode_coroutine_end(node);
}

int
rnode_net_send(struct rnode *node, struct raft_io_send *req, const struct raft_message *orig,
	       raft_io_send_cb cb)
{
	struct raft_message copy = *orig;
	const struct raft_message *msg = &copy;
	struct rnode_in *in = node->cur_in;
	struct rnode_peer *peer;
	struct rnode_out *out;
	struct codec_wr wr;

	/* A follower answers its present leader when a write ends, even if it has none any more. */
	peer =
	    msg->server_id != 0 ? rnode_peer_of(node, msg->server_id, msg->server_address) : NULL;
	if (peer == NULL)
		return RAFT_NOCONNECTION;
	if (msg->type == RAFT_IO_APPEND_ENTRIES_RESULT)
		result_limit(node, &copy.append_entries_result);
	/* If a newer snapshot was written meanwhile, 0.22 sends it with the term of the older one.
	 */
	if (msg->type == RAFT_IO_INSTALL_SNAPSHOT && node->snap_sending != NULL)
		copy.install_snapshot.last_term = node->snap_sending->term;
	codec_wr_init(&wr, RCODEC_ENVELOPE_MAX);
	rcodec_msg_put(&wr, msg);
	out = mem_new(struct rnode_out);
	if (out == NULL || codec_wr_err(&wr) != 0) {
		codec_wr_fini(&wr);
		free(out);
		return RAFT_NOMEM;
	}
	out->req = req;
	out->cb = cb;
	out->bytes = codec_wr_take(&wr, &out->len);
	out->has_entries = msg->type == RAFT_IO_APPEND_ENTRIES && msg->append_entries.n_entries > 0;
	node->entry_user_nr += out->has_entries;

	if (node->write_rc != 0 || (msg->type == RAFT_IO_INSTALL_SNAPSHOT &&
				    msg->install_snapshot.last_index == UINT64_MAX)) {
		out_end(node, out, RAFT_NOCONNECTION);
		return 0;
	}
	if (in != NULL && in->asker == msg->server_id &&
	    in->reply.len + out->len + RNODE_MSG_ROOM <= RPC_INLINE_MAX) {
		codec_wr_bytes(&in->reply, out->bytes, out->len);
		if (codec_wr_err(&in->reply) == 0) {
			in->reply_nr++;
			out_end(node, out, 0);
			return 0;
		}
	}
	if (msg->type == RAFT_IO_INSTALL_SNAPSHOT && out->len > RNODE_PEER_QUEUE_MAX) {
		snap_send(node, peer, out);
		return 0;
	}
	if (!list_empty(&peer->queue) && peer->queue_bytes + out->len > RNODE_PEER_QUEUE_MAX) {
		out_end(node, out, RAFT_NOCONNECTION);
		return 0;
	}
	if (!peer->sending) {
		if (co_spawn(node->xs, sender, peer) != 0) {
			out_end(node, out, RAFT_NOCONNECTION);
			return 0;
		}
		peer->sending = true;
		node->coroutine_nr++;
	}
	list_push_back(&peer->queue, &out->link);
	peer->queue_bytes += out->len;
	return 0;
}

/* --- confirmation of leadership -------------------------------------------------------------- */

static void co_fn
confirm_once(struct rnode *node, struct rnode_peer *peer)
{
	struct rpc_call call = {0};
	uint64_t sent_ns = xs_now_fresh_ns(node->xs);
	uint64_t epoch = node->epoch;
	uint64_t term = node->raft.current_term;
	struct codec_wr body;
	uint8_t buf[64];
	struct iovec iov;
	int rc;

	codec_wr_init_fixed(&body, buf, sizeof(buf));
	codec_wr_u8(&body, RCODEC_CONFIRM);
	codec_wr_uuid(&body, rlog_ident(node->log)->group);
	codec_wr_u64(&body, rlog_ident(node->log)->id);
	codec_wr_u64(&body, peer->id);
	codec_wr_u64(&body, term);
	iov = (struct iovec){.iov_base = body.base, .iov_len = body.len};
	rc = call_peer(node, peer, &peer->confirm_call, &iov, RNODE_CALL_MS, &call);
	if (rc == 0) {
		struct codec_rd rd;
		uint64_t got;

		codec_rd_init(&rd, call.reply, call.reply_len);
		got = codec_rd_u64(&rd);
		rc = codec_rd_end(&rd);
		/* A lower term is fine too: it has not voted for anybody newer. */
		if (rc == 0 && got <= term && node->epoch == epoch && node->is_leader)
			rnode_ack(node, peer, sent_ns);
	}
	rpc_call_fini(&call);
}

static void co_fn
confirmer(void *arg)
{
	struct rnode_peer *peer = arg;
	struct rnode *node = peer->node;

	while (peer->confirm_wanted && !node->closing && node->is_leader) {
		peer->confirm_wanted = false;
		confirm_once(node, peer);
	}
	peer->confirming = false;
	rnode_coroutine_end(node);
}

void
rnode_net_kick_confirm(struct rnode *node)
{
	unsigned i;

	for (i = 0; i < node->raft.configuration.n; i++) {
		const struct raft_server *s = &node->raft.configuration.servers[i];
		struct rnode_peer *peer;

		if (s->role != RAFT_VOTER || s->id == rlog_ident(node->log)->id)
			continue;
		peer = rnode_peer_of(node, s->id, s->address);
		if (peer == NULL)
			continue;
		peer->confirm_wanted = true;
		if (peer->confirming)
			continue;
		if (co_spawn(node->xs, confirmer, peer) != 0)
			continue;
		peer->confirming = true;
		node->coroutine_nr++;
	}
}

/* --- replicas at other addresses ------------------------------------------------------------- */

static void
greeting_answered(struct rnode *node, const struct rpc_call *call)
{
	struct rcodec_env env;
	struct codec_rd rd;

	codec_rd_init(&rd, call->reply, call->reply_len);
	if (!node->closing && codec_rd_u8(&rd) == RCODEC_INLINE && rcodec_env_get(&rd, &env) == 0 &&
	    same_group(node, env.group) && env.from != rnode_id(node) && is_member(node, env.from))
		peer_heard(node, &env);
}

/* arg is a peer with id 0, which is in the list only so that its call can be cancelled. */
static void co_fn
greet(void *arg)
{
	struct rnode_peer *stranger = arg;
	struct rnode *node = stranger->node;
	struct rpc_call call = {0};
	struct rcodec_env env;
	struct codec_wr body;
	struct iovec iov;

	env_of(node, 0, 0, &env);
	codec_wr_init(&body, RPC_INLINE_MAX);
	codec_wr_u8(&body, RCODEC_INLINE);
	rcodec_env_put(&body, &env);
	iov = (struct iovec){.iov_base = body.base, .iov_len = body.len};
	if (!node->closing && codec_wr_err(&body) == 0 &&
	    call_peer(node, stranger, &stranger->send_call, &iov, RNODE_CALL_MS, &call) == 0)
		greeting_answered(node, &call);
	rpc_call_fini(&call);
	codec_wr_fini(&body);
	list_del(&stranger->link);
	free(stranger);
	rnode_coroutine_end(node);
}

static bool
is_known_address(const struct rnode *node, const char *uri)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(node, servers);

	for (uint32_t i = 0; i < nr; i++)
		if (strcmp(servers[i].uri, uri) == 0)
			return true;
	list_for_each_entry (peer, const struct rnode_peer, link, &node->peers)
		if (peer->id == 0 && strcmp(peer->uri, uri) == 0)
			return true;
	return false;
}

void
rnode_greet(struct rnode *node, const char *uri)
{
	struct rnode_peer *stranger;

	if (node->closing || node->raft.configuration.n < 2 || strlen(uri) >= RPC_URI_MAX ||
	    is_known_address(node, uri) || (stranger = mem_new(struct rnode_peer)) == NULL)
		return;
	stranger->node = node;
	strcpy(stranger->uri, uri);
	list_init(&stranger->queue);
	if (co_spawn(node->xs, greet, stranger) != 0) {
		free(stranger);
		return;
	}
	list_push_back(&node->peers, &stranger->link);
	node->coroutine_nr++;
}

/* --- start and stop -------------------------------------------------------------------------- */

int
rnode_net_start(struct rnode *node)
{
	return rpc_register(node->conf.ep, OPC_RAFT_MSG, on_raft_msg, node);
}

static void
on_raft_gone(struct rpc_in *rpc, void *arg)
{
	rpc_reply(rpc, -DER_NOTREPLICA, NULL, 0);
}

void
rnode_net_stop(struct rnode *node)
{
	rpc_register(node->conf.ep, OPC_RAFT_MSG, on_raft_gone, NULL);
}

void
rnode_net_cancel(struct rnode *node)
{
	list_for_each_entry (peer, struct rnode_peer, link, &node->peers) {
		if (peer->send_call != NULL)
			rpc_call_cancel(peer->send_call);
		if (peer->snap_call != NULL)
			rpc_call_cancel(peer->snap_call);
		if (peer->confirm_call != NULL)
			rpc_call_cancel(peer->confirm_call);
	}
	list_for_each_entry (pull, struct pull, link, &node->pulls)
		rpc_request_drop(pull->rpc);
	rnode_net_undefer(node);
}
