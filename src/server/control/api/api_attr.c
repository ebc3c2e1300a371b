/* Methods of the management API on the attributes of the system: {"attributes": {name: value}}. */

#include <daos_errno.h>

#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"

enum { ATTR_REQUEST_MAX = 32 << 10 };

int
do_system_get_attr(struct call *call)
{
	Mgmt__AttrReq req = MGMT__ATTR_REQ__INIT;
	Mgmt__AttrRep *rep = NULL;
	json_t *attrs;
	int rc = call_ask(call, OPC_MS_SYSTEM_GET_ATTR, &req.base, &mgmt__attr_rep__descriptor,
			  &rep, MS_QUERY_MS);

	if (rc != 0)
		return rc;
	attrs = json_object();
	for (size_t i = 0; i < rep->n_attrs; i++) {
		const ProtobufCBinaryData *value = &rep->attrs[i]->value;

		json_object_set_new(attrs, rep->attrs[i]->name,
				    json_stringn((const char *)value->data, value->len));
	}
	call->response = json_pack("{s:o}", "attributes", attrs);
	return 0;
}

/* Set attributes of the system. An empty value deletes the attribute. */
int
do_system_set_attr(struct call *call)
{
	json_t *given = json_object_get(call->req, "attributes"), *value;
	Mgmt__Attr *attrs = arena_alloc(&call->arena, json_object_size(given) * sizeof(*attrs));
	Mgmt__Attr **list =
	    arena_alloc(&call->arena, json_object_size(given) * sizeof(Mgmt__Attr *));
	Mgmt__AttrReq req = MGMT__ATTR_REQ__INIT;
	const char *name;

	if (attrs == NULL || list == NULL)
		return -DER_NOMEM;
	req.attrs = list;
	json_object_foreach (given, name, value) {
		Mgmt__Attr *attr = &attrs[req.n_attrs];

		if (name[0] == '\0' || !json_is_string(value))
			return fail(call, -DER_INVAL,
				    "an attribute needs a name, and text as its value");
		mgmt__attr__init(attr);
		attr->name = (char *)name;
		attr->value.data = (uint8_t *)json_string_value(value);
		attr->value.len = json_string_length(value);
		list[req.n_attrs++] = attr;
	}
	if (mgmt__attr_req__get_packed_size(&req) > ATTR_REQUEST_MAX)
		return fail(call, -DER_INVAL,
			    "the attributes of one command may have at most %d KiB",
			    ATTR_REQUEST_MAX >> 10);
	return call_change(call, OPC_MS_SYSTEM_SET_ATTR, &req.base, &req.id, NULL, NULL);
}
