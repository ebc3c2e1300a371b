/*
 * Helpers for all code that runs on the leader of the management service. They start and count its
 * coroutines, commit commands to the Raft log, and look up ranks and handles.
 */
#include "server/mgmt/leader/leader.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/bisect.h"
#include "base/mem.h"
#include "base/time_units.h"

/* --- the service's coroutines --- */

bool
ms_enter(struct mgmt *mgmt)
{
	if (mgmt->stopping)
		return false;
	mgmt->busy_nr++;
	return true;
}

void
ms_leave(struct mgmt *mgmt)
{
	mgmt->busy_nr--;
	if (mgmt->busy_nr == 0)
		co_waitq_wake_all(&mgmt->idle_wq);
}

/* fn must call ms_leave() when it ends. */
int
ms_spawn(struct mgmt *mgmt, void (*fn)(void *), void *arg)
{
	int rc;

	if (!ms_enter(mgmt))
		return -DER_SHUTDOWN;
	rc = co_spawn(mgmt->xs, fn, arg);
	if (rc != 0)
		ms_leave(mgmt);
	return rc;
}

void
ms_kick(struct mgmt *mgmt)
{
	mgmt->kicked = true;
	co_waitq_wake_all(&mgmt->lead_wq);
	co_waitq_wake_all(&mgmt->watch_wq);
	co_waitq_wake_all(&mgmt->lease_wq);
	co_waitq_wake_all(&mgmt->copies.wq);
}

/* --- commands -------------------------------------------------------------------------------- */

void
ms_cmd_start(struct mgmt *mgmt, Ms__Cmd *cmd, uint32_t kind)
{
	ms__cmd__init(cmd);
	cmd->kind = kind;
	ms_clock_stamp(mgmt, cmd);
}

void
ms_cmd_ident(Ms__Cmd *cmd, const Mgmt__CmdId *id)
{
	if (id == NULL || id->client.len != 16 || id->seq == 0)
		return;
	cmd->client = id->client;
	cmd->seq = id->seq;
	cmd->low_seq = id->low_seq;
}

int co_fn
ms_commit(struct mgmt *mgmt, const Ms__Cmd *cmd, struct blob *ret_rep)
{
	size_t len = ms__cmd__get_packed_size(cmd);
	uint8_t *buf;
	void *rep = NULL;
	size_t rep_len = 0;
	int rc;

	buf = mem_alloc(len + 1);
	if (buf == NULL)
		return -DER_NOMEM;
	ms__cmd__pack(cmd, buf);
	rc = rdb_propose(mgmt->rdb, buf, len, &rep, &rep_len);
	ms_copies_note(mgmt, cmd->kind);
	ms_room_note(mgmt, cmd->kind);
	free(buf);
	if (ret_rep != NULL) {
		ret_rep->data = rep;
		ret_rep->len = rep_len;
	} else {
		free(rep);
	}
	return rc;
}

int co_fn
ms_commit_number(struct mgmt *mgmt, const Ms__Cmd *cmd, uint64_t *ret_number)
{
	struct blob rep = {0};
	Ms__CmdRep *msg;
	int rc = ms_commit(mgmt, cmd, &rep);

	if (rc == 0) {
		msg = ms__cmd_rep__unpack(NULL, rep.len, rep.data);
		if (msg == NULL)
			rc = -DER_NOMEM;
		else
			*ret_number = msg->number;
		ms__cmd_rep__free_unpacked(msg, NULL);
	}
	blob_fini(&rep);
	return rc;
}

int co_fn
ms_confirm(struct mgmt *mgmt, bool lazy)
{
	return rdb_barrier(mgmt->rdb, lazy, xs_now_fresh_ns(mgmt->xs) + MS_BARRIER_MS * MS_NS);
}

/* --- looking things up --- */

struct beat *
ms_beat(struct mgmt *mgmt, uint32_t rank, bool make)
{
	struct beat *b;
	uint32_t i = BISECT(k, 0, mgmt->beat_nr, mgmt->beats[k].rank < rank);

	if (i < mgmt->beat_nr && mgmt->beats[i].rank == rank)
		return &mgmt->beats[i];
	if (!make)
		return NULL;
	b = mem_realloc(mgmt->beats, mgmt->beat_nr + 1, sizeof(*b));
	if (b == NULL)
		return NULL;
	mgmt->beats = b;
	b += i;
	memmove(b + 1, b, (mgmt->beat_nr++ - i) * sizeof(*b));
	*b = (struct beat){.rank = rank};
	return b;
}

bool
ms_rank_runs(struct mgmt *mgmt, const struct st_rank *rank)
{
	return ms_rank_alive(mgmt, rank) && !ms_rank_gone(mgmt, rank->rank);
}

bool
ms_rank_alive(struct mgmt *mgmt, const struct st_rank *rank)
{
	const struct beat *b = ms_beat(mgmt, rank->rank, false);

	return rank->state == SYS_ST_JOINED && b != NULL && b->heard_ns != 0 &&
	       xs_now_fresh_ns(mgmt->xs) - b->heard_ns < MS_SILENT_MS * MS_NS;
}

int
ms_replica_uris(struct mgmt *mgmt, struct arena *arena, char ***ret_uris, size_t *ret_nr)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(rdb_node(mgmt->rdb), servers);
	char **uris = arena_alloc(arena, RNODE_SERVERS_MAX * sizeof(*uris));
	uint32_t i;

	*ret_nr = 0;
	if (uris == NULL)
		return -DER_NOMEM;
	for (i = 0; i < nr; i++) {
		const struct st_rank *rank = state_rank_by_raft_id(mgmt->st, servers[i].id);

		if (servers[i].role != RNODE_VOTER)
			continue;
		/* The rank's address changes with sys_version, so that all engines hear of it. */
		uris[*ret_nr] = arena_str(arena, rank != NULL ? rank->uri : servers[i].uri);
		if (uris[*ret_nr] == NULL)
			return -DER_NOMEM;
		(*ret_nr)++;
	}
	*ret_uris = uris;
	return 0;
}

uint32_t
ms_leader_rank(const struct mgmt *mgmt)
{
	const struct st_rank *rank = state_rank_by_raft_id(mgmt->st, rnode_id(rdb_node(mgmt->rdb)));

	return rank != NULL ? rank->rank : MGMT_RANK_NONE;
}

struct st_handle *
ms_cont_handle(struct mgmt *mgmt, const ProtobufCBinaryData *handle)
{
	struct st_handle *h;

	if (handle->len != sizeof(uuid_t))
		return NULL;
	h = state_handle(mgmt->st, handle->data);
	return h != NULL && h->cont != NULL ? h : NULL;
}

const void *
ms_req_field(const struct ms_req *req, const char *name)
{
	const ProtobufCFieldDescriptor *field =
	    protobuf_c_message_descriptor_get_field_by_name(req->row->desc, name);

	return field != NULL ? (const char *)req->msg + field->offset : NULL;
}

bool
ms_may_see_pool(struct mgmt *mgmt, const struct ms_req *req, const struct st_pool *pool,
		const ProtobufCBinaryData *handle)
{
	const struct st_handle *h =
	    handle->len == sizeof(uuid_t) ? state_handle(mgmt->st, handle->data) : NULL;

	return req->from_member || (h != NULL && h->pool == pool);
}
