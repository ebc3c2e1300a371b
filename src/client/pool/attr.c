/*
 * User attributes of pools and containers: a name and any bytes. One code for both; the caller says
 * whether the handle is a container's.
 */
#define LOG_FACILITY "pool"

#include <stdlib.h>
#include <string.h>

#include "client/cont/cont.h"
#include "client/event/event.h"
#include "client/pool/pool.h"
#include "client/pool/pool_internal.h"
#include "base/cleanup.h"
#include "base/mem.h"
#include "proto/msg.h"
#include "proto/opcodes.h"

enum {
	VALUE_MAX = 32 << 10,              /* as in the management service */
	ATTR_HEAD_BYTES = 11,              /* the most for the tags and lengths of one attribute */
	PART_BYTES = RPC_INLINE_MAX - 256, /* the rest is for handles and the request's id */
};

struct attr_target {
	struct pool *pool;
	struct cont *cont; /* NULL: the pool's attributes */
};

static void
req_fill(const struct attr_target *t, Mgmt__AttrReq *req)
{
	req->pool = t->pool->uuid_str;
	req->pool_handle = msg_uuid(t->pool->handle);
	if (t->cont != NULL) {
		req->cont = t->cont->uuid_str;
		req->cont_handle = msg_uuid(t->cont->handle);
	}
}

static int co_fn
target_request(struct op *op, const struct attr_target *t, const struct ms_request *r)
{
	return t->cont != NULL ? cont_request(op, t->cont, r) : pool_request(op, t->pool, r);
}

static int
names_check(const struct attr_args *args)
{
	int i;

	if (args->nr <= 0 || args->names == NULL)
		return -DER_INVAL;
	for (i = 0; i < args->nr; i++)
		if (args->names[i] == NULL || args->names[i][0] == '\0' ||
		    strlen(args->names[i]) > DAOS_ATTR_NAME_MAX)
			return -DER_INVAL;
	return 0;
}

/* One request about the named attributes; with values when they are to be set. ret_rep: NULL for
 * what changes them. */
static int co_fn
attr_call(struct op *op, const struct attr_args *args, uint32_t pool_opc, uint32_t cont_opc,
	  Mgmt__AttrRep **ret_rep)
{
	Mgmt__AttrReq req = MGMT__ATTR_REQ__INIT;
	CLEANUP(freep)
	Mgmt__Attr *attrs = NULL;
	CLEANUP(freep)
	Mgmt__Attr **ptrs = NULL;
	CONT_PIN(cont, op->ctx->client, args->is_cont ? args->hdl : DAOS_HDL_INVAL);
	POOL_PIN(pool, op->ctx->client, args->is_cont ? DAOS_HDL_INVAL : args->hdl);
	const struct attr_target t = {cont != NULL ? cont->pool : pool, cont};
	uint32_t opc;
	int i, nr = args->names == NULL ? 0 : args->nr;

	attrs = mem_calloc(nr + 1, sizeof(*attrs));
	ptrs = mem_calloc(nr + 1, sizeof(*ptrs));
	if (attrs == NULL || ptrs == NULL)
		return -DER_NOMEM;
	if (t.pool == NULL)
		return -DER_NO_HDL;
	for (i = 0; i < nr; i++) {
		mgmt__attr__init(&attrs[i]);
		attrs[i].name = (char *)args->names[i];
		if (args->values != NULL) {
			attrs[i].value.data = (uint8_t *)args->values[i];
			attrs[i].value.len = args->sizes[i];
		}
		ptrs[i] = &attrs[i];
	}
	req_fill(&t, &req);
	req.n_attrs = nr;
	req.attrs = ptrs;
	opc = t.cont != NULL ? cont_opc : pool_opc;
	if (ret_rep == NULL)
		return target_request(
		    op, &t, &(struct ms_request){.opc = opc, .msg = &req.base, .id = &req.id});
	return target_request(op, &t,
			      &(struct ms_request){.opc = opc,
						   .msg = &req.base,
						   .rep_desc = &mgmt__attr_rep__descriptor,
						   .ret_rep = ret_rep});
}

/* Names with their zeros, as many as fit; the size of all of them. */
int co_fn
attr_list_op(struct op *op, void *arg)
{
	struct attr_args *args = arg;
	Mgmt__AttrRep *rep = NULL;
	size_t total = 0, used = 0, room = args->buffer == NULL ? 0 : *args->sizes;
	size_t i;
	int rc;

	args->names = NULL;
	rc = attr_call(op, args, OPC_MS_POOL_ATTR_LIST, OPC_MS_CONT_ATTR_LIST, &rep);
	if (rc != 0)
		return rc;
	for (i = 0; i < rep->n_attrs; i++) {
		size_t len = strlen(rep->attrs[i]->name) + 1;

		if (used + len <= room) {
			memcpy(args->buffer + used, rep->attrs[i]->name, len);
			used += len;
		}
		total += len;
	}
	*args->sizes = total;
	mgmt__attr_rep__free_unpacked(rep, NULL);
	return 0;
}

static const Mgmt__Attr *
attr_find(const Mgmt__AttrRep *rep, const char *name)
{
	size_t i;

	for (i = 0; i < rep->n_attrs; i++)
		if (strcmp(rep->attrs[i]->name, name) == 0)
			return rep->attrs[i];
	return NULL;
}

static int co_fn
part_get(struct op *op, const struct attr_args *args)
{
	Mgmt__AttrRep *rep = NULL;
	int i, rc = attr_call(op, args, OPC_MS_POOL_ATTR_GET, OPC_MS_CONT_ATTR_GET, &rep);

	if (rc != 0)
		return rc;
	rc = -DER_NONEXIST; /* unless one of them is there */
	for (i = 0; i < args->nr; i++) {
		const Mgmt__Attr *attr = attr_find(rep, args->names[i]);

		if (attr == NULL) {
			args->sizes[i] = 0;
			continue;
		}
		if (args->buffers != NULL && args->buffers[i] != NULL) {
			size_t len = attr->value.len;

			if (len > args->sizes[i])
				len = args->sizes[i];
			if (len > 0)
				memcpy(args->buffers[i], attr->value.data, len);
		}
		args->sizes[i] = attr->value.len;
		rc = 0;
	}
	mgmt__attr_rep__free_unpacked(rep, NULL);
	return rc;
}

/* How many of the first nr attributes fit into a request. One always does. */
static int
fitting_nr(const struct attr_args *args, int nr)
{
	size_t bytes = 0;

	for (int i = 0; i < nr; i++) {
		bytes += ATTR_HEAD_BYTES + strlen(args->names[i]) +
			 (args->values != NULL ? args->sizes[i] : 0);
		if (bytes > PART_BYTES)
			return i;
	}
	return nr;
}

/* Attributes that do not fit into one request go in several, in their order. A get succeeds if any
 * part finds a name. */
static int co_fn
in_parts(struct op *op, const struct attr_args *args,
	 int (*fn)(struct op *op, const struct attr_args *part))
{
	struct attr_args part = *args;
	int result = -DER_NONEXIST;

	for (int done = 0; done < args->nr; done += part.nr) {
		int rc;

		part.names = args->names + done;
		part.values = args->values != NULL ? args->values + done : NULL;
		part.buffers = args->buffers != NULL ? args->buffers + done : NULL;
		part.sizes = args->sizes != NULL ? args->sizes + done : NULL;
		part.nr = fitting_nr(&part, args->nr - done);
		rc = fn(op, &part);
		if (rc == 0)
			result = 0;
		else if (rc != -DER_NONEXIST || fn != part_get)
			return rc;
	}
	return result;
}

int co_fn
attr_get_op(struct op *op, void *arg)
{
	struct attr_args *args = arg;
	int rc = args->sizes == NULL ? -DER_INVAL : names_check(args);

	return rc != 0 ? rc : in_parts(op, args, part_get);
}

static int co_fn
part_set(struct op *op, const struct attr_args *part)
{
	return attr_call(op, part, OPC_MS_POOL_ATTR_SET, OPC_MS_CONT_ATTR_SET, NULL);
}

static int co_fn
part_del(struct op *op, const struct attr_args *part)
{
	return attr_call(op, part, OPC_MS_POOL_ATTR_DEL, OPC_MS_CONT_ATTR_DEL, NULL);
}

int co_fn
attr_set_op(struct op *op, void *arg)
{
	struct attr_args *args = arg;
	int i, rc = names_check(args);

	if (rc == 0 && (args->values == NULL || args->sizes == NULL))
		rc = -DER_INVAL;
	for (i = 0; rc == 0 && i < args->nr; i++)
		if (args->values[i] == NULL || args->sizes[i] == 0 || args->sizes[i] > VALUE_MAX)
			rc = -DER_INVAL;
	if (rc != 0)
		return rc;
	return in_parts(op, args, part_set);
}

int co_fn
attr_del_op(struct op *op, void *arg)
{
	struct attr_args *args = arg;
	int rc = names_check(args);

	if (rc != 0)
		return rc;
	return in_parts(op, args, part_del);
}

/* --- public functions --- */

static int
attr_list(daos_handle_t hdl, bool is_cont, char *buffer, size_t *size, daos_event_t *ev)
{
	struct attr_args args = {.hdl = hdl, .is_cont = is_cont, .buffer = buffer, .sizes = size};

	if (size == NULL)
		return -DER_INVAL;
	return op_run(ev, attr_list_op, &args, sizeof(args));
}

int
daos_pool_list_attr(daos_handle_t poh, char *buffer, size_t *size, daos_event_t *ev)
{
	return attr_list(poh, false, buffer, size, ev);
}

int
daos_cont_list_attr(daos_handle_t coh, char *buffer, size_t *size, daos_event_t *ev)
{
	return attr_list(coh, true, buffer, size, ev);
}

static int
attr_get(daos_handle_t hdl, bool is_cont, int n, char const *const names[], void *const buffers[],
	 size_t sizes[], daos_event_t *ev)
{
	struct attr_args args = {.hdl = hdl,
				 .is_cont = is_cont,
				 .nr = n,
				 .names = names,
				 .buffers = buffers,
				 .sizes = sizes};

	return op_run(ev, attr_get_op, &args, sizeof(args));
}

int
daos_pool_get_attr(daos_handle_t poh, int n, char const *const names[], void *const buffers[],
		   size_t sizes[], daos_event_t *ev)
{
	return attr_get(poh, false, n, names, buffers, sizes, ev);
}

int
daos_cont_get_attr(daos_handle_t coh, int n, char const *const names[], void *const buffers[],
		   size_t sizes[], daos_event_t *ev)
{
	return attr_get(coh, true, n, names, buffers, sizes, ev);
}

static int
attr_set(daos_handle_t hdl, bool is_cont, int n, char const *const names[],
	 void const *const values[], size_t const sizes[], daos_event_t *ev)
{
	struct attr_args args = {.hdl = hdl,
				 .is_cont = is_cont,
				 .nr = n,
				 .names = names,
				 .values = values,
				 .sizes = (size_t *)sizes};

	return op_run(ev, attr_set_op, &args, sizeof(args));
}

int
daos_pool_set_attr(daos_handle_t poh, int n, char const *const names[], void const *const values[],
		   size_t const sizes[], daos_event_t *ev)
{
	return attr_set(poh, false, n, names, values, sizes, ev);
}

int
daos_cont_set_attr(daos_handle_t coh, int n, char const *const names[], void const *const values[],
		   size_t const sizes[], daos_event_t *ev)
{
	return attr_set(coh, true, n, names, values, sizes, ev);
}

static int
attr_del(daos_handle_t hdl, bool is_cont, int n, char const *const names[], daos_event_t *ev)
{
	struct attr_args args = {.hdl = hdl, .is_cont = is_cont, .nr = n, .names = names};

	return op_run(ev, attr_del_op, &args, sizeof(args));
}

int
daos_pool_del_attr(daos_handle_t poh, int n, char const *const names[], daos_event_t *ev)
{
	return attr_del(poh, false, n, names, ev);
}

int
daos_cont_del_attr(daos_handle_t coh, int n, char const *const names[], daos_event_t *ev)
{
	return attr_del(coh, true, n, names, ev);
}
