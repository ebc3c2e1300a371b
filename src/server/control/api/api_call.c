/*
 * What every method of the management API does: read its request, ask the management service, say
 * why it failed.
 */
#define LOG_FACILITY "control"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <jansson.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "base/err.h"
#include "toolkit/cmdline/json_fields.h"
#include "proto/conversion.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/control/api/session.h"

int
fail(struct call *call, int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(call->error, sizeof(call->error), fmt, ap);
	va_end(ap);
	return rc;
}

int
fail_der(struct call *call, int rc, const char *what)
{
	if (rc == -DER_DF_INCOMPT)
		return fail(call, rc, "%s: " CONVERSION_TEXT, what);
	if (rc == -DER_NOTSUPPORTED)
		return fail(
		    call, rc,
		    "%s: the system has not been upgraded yet; install release " RELEASE_NAME
		    " on every server, and run 'dmg system upgrade': %s(%d)",
		    what, err_name(rc), rc);
	return fail(call, rc, "%s: %s(%d): %s%s%s", what, err_name(rc), rc, err_text(rc),
		    call->missing[0] != '\0' ? "; " : "", call->missing);
}

static uint32_t
rank_of_uri(void *arg, const char *uri)
{
	struct sup *sup = arg;
	struct sup_engine e;

	for (uint32_t i = 0; i < sup_engine_nr(sup); i++) {
		sup_snapshot(sup, i, &e);
		if (strcmp(e.uri, uri) == 0)
			return e.rank;
	}
	return MGMT_RANK_NONE;
}

void
call_session_end(struct call *call, struct session *s)
{
	if (s != NULL)
		(void)session_missing(s, rank_of_uri, call->api->c.sup, call->missing);
	session_close(s);
}

int
call_session(struct call *call, struct session **ret_s)
{
	struct api *api = call->api;
	const char *uris[SERVER_ENGINE_MAX + PEERS_URI_MAX];
	struct sup_engine engines[SERVER_ENGINE_MAX];
	struct peers_view others;
	bool joined = false;
	uint32_t nr = 0;
	uuid_t system;
	uint32_t i;
	int rc;

	for (i = 0; i < sup_engine_nr(api->c.sup); i++) {
		sup_snapshot(api->c.sup, i, &engines[i]);
		if (engines[i].uri[0] != '\0' && engines[i].pid != 0)
			uris[nr++] = engines[i].uri;
		joined |= engines[i].state == SYS_ST_JOINED;
	}
	if (api->c.net == NULL)
		return fail(call, -DER_UNREACH, "this server has no engines");
	if (!joined)
		peers_ask(api->c.peers);
	if (!sup_may_serve(api->c.sup, system, call->error, sizeof(call->error)))
		return -DER_UNREACH;
	peers_view(api->c.peers, &others);
	for (i = 0; i < others.nr; i++)
		uris[nr++] = others.uris[i];
	if (nr == 0)
		return fail(call, -DER_UNREACH,
			    "no rank of the system is running. To start them: dmg system start");
	rc = session_open(api->c.net, uris, nr, ret_s);
	if (rc != 0)
		return fail_der(call, rc, "cannot reach the management service");
	session_set_system(*ret_s, system);
	session_check_first(*ret_s, call->unchecked);
	return 0;
}

static int
ask(struct call *call, uint32_t opc, const ProtobufCMessage *req, Mgmt__CmdId **id,
    const ProtobufCMessageDescriptor *desc, ProtobufCMessage **ret_rep, uint32_t timeout_ms)
{
	struct session *s = NULL;
	int rc = call_session(call, &s);

	if (rc != 0)
		return rc;
	if (id != NULL)
		*id = session_cmd_id(s);
	rc = session_call(s, opc, req, desc, ret_rep, timeout_ms);
	call_session_end(call, s);
	return rc;
}

int
ms_ask(struct call *call, uint32_t opc, const ProtobufCMessage *req,
       const ProtobufCMessageDescriptor *desc, ProtobufCMessage **ret_rep, uint32_t timeout_ms)
{
	return ask(call, opc, req, NULL, desc, ret_rep, timeout_ms);
}

struct kept_reply {
	struct kept_reply *next;
	ProtobufCMessage *msg;
};

static int
ask_and_keep(struct call *call, uint32_t opc, const ProtobufCMessage *req, Mgmt__CmdId **id,
	     const ProtobufCMessageDescriptor *desc, void *ret_rep, uint32_t timeout_ms)
{
	struct kept_reply *kept = arena_alloc(&call->arena, sizeof(*kept));
	int rc = kept != NULL
		     ? ask(call, opc, req, id, desc, desc != NULL ? &kept->msg : NULL, timeout_ms)
		     : -DER_NOMEM;

	if (rc != 0 || desc == NULL)
		return rc;
	kept->next = call->replies;
	call->replies = kept;
	memcpy(ret_rep, (void *)&kept->msg, sizeof(void *));
	return 0;
}

int
call_ask(struct call *call, uint32_t opc, const ProtobufCMessage *req,
	 const ProtobufCMessageDescriptor *desc, void *ret_rep, uint32_t timeout_ms)
{
	return ask_and_keep(call, opc, req, NULL, desc, ret_rep, timeout_ms);
}

int
call_change(struct call *call, uint32_t opc, const ProtobufCMessage *req, Mgmt__CmdId **id,
	    const ProtobufCMessageDescriptor *desc, void *ret_rep)
{
	return ask_and_keep(call, opc, req, id, desc, ret_rep, MS_CHANGE_MS);
}

Mgmt__SystemQueryRep *
call_ranks(struct call *call, const char *ranks)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemQueryRep *rep = NULL;

	req.ranks = (char *)ranks;
	(void)call_ask(call, OPC_MS_SYSTEM_QUERY, &req.base, &mgmt__system_query_rep__descriptor,
		       &rep, MS_SHORT_MS);
	return rep;
}

void
call_fini(struct call *call)
{
	for (; call->replies != NULL; call->replies = call->replies->next)
		protobuf_c_message_free_unpacked(call->replies->msg, NULL);
	arena_fini(&call->arena);
}

void
uuid_text(const ProtobufCBinaryData *b, char text[37])
{
	uuid_t uuid = {0};

	if (b->len == sizeof(uuid_t))
		memcpy(uuid, b->data, sizeof(uuid_t));
	uuid_unparse_lower(uuid, text);
}

const char *
str_of(const struct call *call, const char *key)
{
	return json_str(call->req, key);
}

uint64_t
u64_of(const struct call *call, const char *key)
{
	return json_integer_value(json_object_get(call->req, key));
}

bool
bool_of(const struct call *call, const char *key)
{
	return json_is_true(json_object_get(call->req, key));
}

uint32_t *
ranks_of(struct call *call, const char *key, size_t *ret_nr)
{
	json_t *a = json_object_get(call->req, key);
	size_t nr = json_array_size(a);
	uint32_t *v = nr == 0 ? NULL : arena_alloc(&call->arena, nr * sizeof(*v));
	size_t i;

	*ret_nr = v == NULL ? 0 : nr;
	for (i = 0; i < *ret_nr; i++)
		v[i] = json_integer_value(json_array_get(a, i));
	return v;
}

int
fail_pool(struct call *call, int rc, const char *verb, const char *pool)
{
	char what[64];
	uuid_t uuid;

	if (call->error[0] != '\0')
		return rc;
	if (rc == -DER_NONEXIST)
		return fail(
		    call, -DER_MISC,
		    "unable to find pool service with %s \"%s\"; 'dmg pool list' shows the pools",
		    uuid_parse(pool, uuid) == 0 ? "uuid" : "label", pool);
	if (rc == -DER_NOTSUPPORTED)
		return fail(call, rc,
			    "pool %s failed: the pool has not been upgraded yet; install "
			    "release " RELEASE_NAME
			    " everywhere, and run 'dmg pool upgrade %s': %s(%d)",
			    verb, pool, err_name(rc), rc);
	snprintf(what, sizeof(what), "pool %s failed", verb);
	return fail_der(call, rc, what);
}

size_t
props_of(const struct call *call, Mgmt__Prop *props, Mgmt__Prop **ptrs, size_t max)
{
	json_t *a = json_object_get(call->req, "props");
	size_t nr = json_array_size(a);
	size_t i;

	for (i = 0; i < nr && i < max; i++) {
		json_t *p = json_array_get(a, i);
		const char *str = json_string_value(json_object_get(p, "str"));

		mgmt__prop__init(&props[i]);
		props[i].type = json_integer_value(json_object_get(p, "type"));
		props[i].num = json_integer_value(json_object_get(p, "num"));
		props[i].kind = PROP_KIND_NUM;
		if (str != NULL) {
			props[i].str = (char *)str;
			props[i].kind = PROP_KIND_STR;
		}
		ptrs[i] = &props[i];
	}
	return i;
}
