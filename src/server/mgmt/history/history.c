/*
 * Records administrative changes in the history, and lists them. The leader describes a request
 * before its handler runs (describe.c). The entry travels in the request's own command where that
 * is possible, so both are committed together. Otherwise it gets a command of its own.
 */
#include "server/mgmt/history/history.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/time_units.h"
#include "server/mgmt/state/records/history.h"

/* Equal requests without an id share one entry if they come within the same MERGE_MS. */
enum { MERGE_MS = 60000 };

/* The entry of a request that is being handled. */
struct ms_change {
	struct change_record record;
	uint8_t packed[RECORD_PACKED_MAX];
	bool attached;
};

/* Set the entry's time and id. All repetitions of a request get the same id. */
static void
stamp(struct mgmt *mgmt, struct change_record *r, const Mgmt__CmdId *id)
{
	r->msg.time_ms = ms_agreed_ns(mgmt) / MS_NS;
	r->msg.id = record_hash(r, id != NULL ? hash_bytes(id->client.data, id->client.len, id->seq)
					      : r->msg.id + r->msg.time_ms / MERGE_MS);
}

static void
entry_attach(Ms__Cmd *cmd, const History__Entry *entry, uint8_t packed[RECORD_PACKED_MAX])
{
	cmd->change =
	    (ProtobufCBinaryData){.data = packed, .len = history__entry__pack(entry, packed)};
}

/* Commits an entry that no other command carries. */
static int co_fn
entry_commit(struct mgmt *mgmt, const History__Entry *entry, uint8_t packed[RECORD_PACKED_MAX])
{
	Ms__Cmd cmd;

	ms_cmd_start(mgmt, &cmd, MS_CMD_HISTORY_ADD);
	entry_attach(&cmd, entry, packed);
	return ms_commit(mgmt, &cmd, NULL);
}

void
ms_history_warn(struct ms_req *req, const char *word)
{
	if (req->change == NULL)
		return;
	record_detail(&req->change->record, "%s", word);
	req->change->record.msg.destructive = true;
}

void
ms_history_attach(struct ms_req *req, Ms__Cmd *cmd)
{
	struct ms_change *c = req->change;

	if (c == NULL)
		return;
	entry_attach(cmd, &c->record.msg, c->packed);
	c->attached = true;
}

int co_fn
ms_history_commit(struct mgmt *mgmt, const Ms__Cmd *cmd, struct change_record *r)
{
	uint8_t packed[RECORD_PACKED_MAX];
	Ms__Cmd with_entry = *cmd;
	int rc;

	stamp(mgmt, r, NULL);
	entry_attach(&with_entry, &r->msg, packed);
	rc = ms_commit(mgmt, &with_entry, NULL);
	if (rc == 0)
		record_log(r);
	return rc;
}

static const Mgmt__CmdId *
id_of(const struct ms_req *req)
{
	Mgmt__CmdId *const *id = (Mgmt__CmdId *const *)ms_req_field(req, "id");

	return id != NULL ? *id : NULL;
}

/* Record the result of a request, and return it. If the entry may be lost, return an error that
 * makes the client repeat the request. */
static int co_fn
change_end(struct mgmt *mgmt, struct ms_req *req, struct ms_change *c, int rc)
{
	if (rc == -DER_NOTLEADER || rc == -DER_AGAIN || rc == -DER_SHUTDOWN)
		return rc;
	c->record.msg.status = rc;
	if (!c->attached) {
		if (state_result_known(mgmt->st, id_of(req)) ||
		    state_history_has(mgmt->st, &c->record.msg))
			return rc;
		if (entry_commit(mgmt, &c->record.msg, c->packed) != 0)
			return -DER_NOTLEADER;
	}
	record_log(&c->record);
	return rc;
}

int co_fn
ms_history_handle(struct mgmt *mgmt, struct ms_req *req)
{
	struct ms_change c; /* uninitialized, because most requests never use it */
	bool described = history_describe(mgmt->st, req, &c.record);
	int rc;

	c.attached = false;
	if (described) {
		stamp(mgmt, &c.record, id_of(req));
		req->change = &c;
	}
	rc = req->row->fn(mgmt, req);
	req->change = NULL;
	if (!described && rc == -DER_NO_PERM && history_describe_denied(mgmt->st, req, &c.record)) {
		/* Without the request id, as all nodes of a job may be refused. */
		stamp(mgmt, &c.record, NULL);
		described = true;
	}
	return described ? change_end(mgmt, req, &c, rc) : rc;
}

/* Translate the uuids that an administrator may have given to labels. NULL: no memory. */
static History__AddRep *
labels_of(struct mgmt *mgmt, struct ms_req *req, const History__Entry *e)
{
	History__AddRep *rep = ms_new(req, History__AddRep, history__add_rep__init);
	const struct st_pool *pool = state_pool_by_name(mgmt->st, e->pool);
	const struct st_cont *cont = NULL;
	uuid_t uuid;

	if (rep == NULL)
		return NULL;
	if (pool != NULL && uuid_parse(e->container, uuid) == 0)
		cont = state_cont(pool, uuid);
	rep->pool = arena_str(&req->arena, pool != NULL && pool->labeled ? pool->label : e->pool);
	rep->container = arena_str(
	    &req->arena, cont != NULL && cont->label[0] != '\0' ? cont->label : e->container);
	return rep->pool != NULL && rep->container != NULL ? rep : NULL;
}

int co_fn
svc_history_add(struct mgmt *mgmt, struct ms_req *req)
{
	const History__AddReq *msg = req->msg;
	uint64_t now_ms = ms_agreed_ns(mgmt) / MS_NS;
	uint8_t packed[RECORD_PACKED_MAX];
	History__AddRep *rep;
	History__Entry entry;

	if (msg->entry == NULL)
		return -DER_INVAL;
	rep = labels_of(mgmt, req, msg->entry);
	if (rep == NULL)
		return -DER_NOMEM;
	req->reply = &rep->base;
	entry = *msg->entry;
	entry.pool = rep->pool;
	entry.container = rep->container;
	entry.base.n_unknown_fields = 0;
	entry.time_ms = now_ms - MIN(msg->age_ms, now_ms);
	if (history__entry__get_packed_size(&entry) > sizeof(packed))
		return -DER_INVAL;
	return entry_commit(mgmt, &entry, packed);
}

/* The reply points into the state, and is packed before anything yields. */
int co_fn
svc_history_list(struct mgmt *mgmt, struct ms_req *req)
{
	History__ListRep *rep = ms_new(req, History__ListRep, history__list_rep__init);

	_Static_assert(2 * HISTORY_BYTES <= RPC_REPLY_MAX, "the history fits into one reply");
	if (rep == NULL)
		return -DER_NOMEM;
	rep->entries = arena_alloc(&req->arena, mgmt->st->history.nr * sizeof(*rep->entries));
	if (rep->entries == NULL)
		return -DER_NOMEM;
	list_for_each_entry (c, struct st_change, link, &mgmt->st->history.changes)
		rep->entries[rep->n_entries++] =
		    (ProtobufCBinaryData){.data = c->packed, .len = c->len};
	req->reply = &rep->base;
	return 0;
}
