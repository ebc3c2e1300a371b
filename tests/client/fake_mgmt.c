/*
 * The management service of the fake system: the pool, containers, their properties and attributes.
 */
#include <daos_security.h>

#include "fake_internal.h"

static void
reply_msg(struct rpc_in *in, struct fake *fake, int status, const ProtobufCMessage *msg)
{
	uint8_t buf[32 * 1024];

	if (msg == NULL || status != 0)
		fake_reply(in, fake, status, NULL, 0);
	else
		fake_reply(in, fake, 0, buf, protobuf_c_message_pack(msg, buf));
}

/* --- management --- */

/* Everything that a map message points to. */
struct map_msg {
	Mgmt__PoolMap map;
	Mgmt__Target t[FAKE_TARGET_MAX], *tp[FAKE_TARGET_MAX];
	Mgmt__Rank rank, *rankp;
	uint8_t rank_uuid[16];
};

static void
map_fill(struct fake *fake, struct map_msg *m)
{
	uint32_t i;

	mgmt__pool_map__init(&m->map);
	m->map.features = fake->features;
	mgmt__rank__init(&m->rank);
	memset(m->rank_uuid, 7, 16);
	m->map.pool_uuid.data = fake->pool;
	m->map.pool_uuid.len = 16;
	m->map.version = fake->map_ver;
	for (i = 0; i < fake->target_nr; i++) {
		mgmt__target__init(&m->t[i]);
		m->t[i].index = i;
		m->t[i].id = i;
		m->t[i].state = TGT_ST_UPIN;
		m->t[i].in_ver = 1;
		m->tp[i] = &m->t[i];
	}
	m->map.targets = m->tp;
	m->map.n_targets = fake->target_nr;
	m->rank.uuid.data = m->rank_uuid;
	m->rank.uuid.len = 16;
	m->rank.uri = (char *)fake_uri(fake);
	m->rank.target_nr = fake->target_nr;
	m->rank.fault_domain = (char *)"/host";
	m->rank.state = SYS_ST_JOINED;
	m->rankp = &m->rank;
	m->map.ranks = &m->rankp;
	m->map.n_ranks = 1;
}

static struct fcont *
cont_by_name(struct fake *fake, const char *name)
{
	char text[37];
	uint32_t i;
	size_t j;

	for (i = 0; i < CONT_MAX; i++) {
		struct fcont *c = &fake->conts[i];

		if (!c->used)
			continue;
		uuid_unparse_lower(c->uuid, text);
		if (strcmp(text, name) == 0)
			return c;
		for (j = 0; j < c->prop_nr; j++)
			if (c->props[j]->type == DAOS_PROP_CO_LABEL &&
			    strcmp(c->props[j]->str, name) == 0)
				return c;
	}
	return NULL;
}

static struct fcont *
cont_by_handle(struct fake *fake, const ProtobufCBinaryData *handle)
{
	uint32_t i;

	for (i = 0; i < CONT_MAX; i++)
		if (fake->conts[i].used && fake->conts[i].open_nr > 0 && handle->len == 16 &&
		    memcmp(fake->conts[i].handle, handle->data, 16) == 0)
			return &fake->conts[i];
	return NULL;
}

void
fake_cont_free(struct fcont *c)
{
	size_t i;

	for (i = 0; i < c->prop_nr; i++)
		mgmt__prop__free_unpacked(c->props[i], NULL);
	for (i = 0; i < c->attr_nr; i++)
		mgmt__attr__free_unpacked(c->attrs[i], NULL);
	memset(c, 0, sizeof(*c));
}

/* A copy by the long way, which also shows that the message survives it. */
static void *
msg_dup(const ProtobufCMessage *msg)
{
	uint8_t buf[4096];
	size_t len = protobuf_c_message_pack(msg, buf);

	return protobuf_c_message_unpack(msg->descriptor, NULL, len, buf);
}

static void
cont_set_prop(struct fcont *c, const Mgmt__Prop *prop)
{
	size_t i;

	for (i = 0; i < c->prop_nr && c->props[i]->type != prop->type; i++)
		;
	if (i < c->prop_nr)
		mgmt__prop__free_unpacked(c->props[i], NULL);
	else
		c->prop_nr++;
	assert(i < PROP_MAX);
	c->props[i] = msg_dup(&prop->base);
}

static void
attr_set(struct fcont *c, const Mgmt__Attr *attr, bool set)
{
	size_t i;

	for (i = 0; i < c->attr_nr && strcmp(c->attrs[i]->name, attr->name) != 0; i++)
		;
	if (i < c->attr_nr) {
		mgmt__attr__free_unpacked(c->attrs[i], NULL);
		c->attrs[i] = c->attrs[--c->attr_nr];
	}
	if (set) {
		assert(c->attr_nr < ATTR_MAX);
		c->attrs[c->attr_nr++] = msg_dup(&attr->base);
	}
}

static void
info_fill(const struct fcont *c, Mgmt__ContInfo *info)
{
	size_t i;

	mgmt__cont_info__init(info);
	info->uuid.data = (uint8_t *)c->uuid;
	info->uuid.len = 16;
	info->handle_nr = c->open_nr;
	for (i = 0; i < c->prop_nr; i++)
		if (c->props[i]->type == DAOS_PROP_CO_LABEL)
			info->label = c->props[i]->str;
}

void
h_pool_connect(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__PoolConnectReq *req;
	Mgmt__PoolConnectRep rep = MGMT__POOL_CONNECT_REP__INIT;
	Mgmt__PoolInfo info = MGMT__POOL_INFO__INIT;
	struct map_msg map;
	int rc = 0;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__pool_connect_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL && req->id != NULL && req->id->client.len == 16 && req->id->seq > 0);
	assert(req->cred != NULL && req->cred->user[0] != 0);
	if (strcmp(req->pool, "tank") != 0)
		rc = -DER_NONEXIST;
	map_fill(fake, &map);
	rep.map = &map.map;
	rep.info = &info;
	rep.rights = req->flags;
	reply_msg(in, fake, rc, &rep.base);
	mgmt__pool_connect_req__free_unpacked(req, NULL);
}

void
h_ok(struct rpc_in *in, void *arg)
{
	if (!fake_arrived(in, arg))
		fake_reply(in, arg, 0, NULL, 0);
}

void
h_map_get(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__PoolMapGetReq *req;
	Mgmt__PoolMapGetRep rep = MGMT__POOL_MAP_GET_REP__INIT;
	struct map_msg map;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__pool_map_get_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	map_fill(fake, &map);
	if (req->known_version < fake->map_ver)
		rep.map = &map.map;
	reply_msg(in, fake, 0, &rep.base);
	mgmt__pool_map_get_req__free_unpacked(req, NULL);
}

void
h_pool_query(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__PoolQueryRep rep = MGMT__POOL_QUERY_REP__INIT;
	Mgmt__PoolInfo info = MGMT__POOL_INFO__INIT;
	Mgmt__TierSpace scm = MGMT__TIER_SPACE__INIT;
	uint32_t ranks[1] = {0};

	if (fake_arrived(in, fake))
		return;
	scm.total = 1000;
	scm.free = 900;
	info.map_version = fake->map_ver;
	rep.info = &info;
	rep.target_nr = rep.active_target_nr = fake->target_nr;
	rep.rank_nr = 1;
	rep.scm = &scm;
	rep.enabled_ranks = ranks;
	rep.n_enabled_ranks = 1;
	reply_msg(in, fake, 0, &rep.base);
}

void
h_cont_create(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContCreateReq *req;
	uint32_t i;
	size_t j;
	int rc = 0;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_create_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL && req->id != NULL && req->uuid.len == 16);
	for (j = 0; j < req->n_props; j++)
		if (req->props[j]->type == DAOS_PROP_CO_LABEL &&
		    cont_by_name(fake, req->props[j]->str) != NULL)
			rc = -DER_EXIST;
	for (i = 0; i < CONT_MAX && fake->conts[i].used; i++)
		;
	assert(i < CONT_MAX);
	if (rc == 0) {
		fake->conts[i].used = true;
		memcpy(fake->conts[i].uuid, req->uuid.data, 16);
		for (j = 0; j < req->n_props; j++)
			cont_set_prop(&fake->conts[i], req->props[j]);
	}
	fake_reply(in, fake, rc, NULL, 0);
	mgmt__cont_create_req__free_unpacked(req, NULL);
}

void
h_cont_destroy(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContDestroyReq *req;
	struct fcont *c;
	int rc = 0;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_destroy_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	c = cont_by_name(fake, req->cont);
	if (c == NULL)
		rc = -DER_NONEXIST;
	else if (c->open_nr > 0 && !req->force)
		rc = -DER_BUSY;
	else
		fake_cont_free(c);
	fake_reply(in, fake, rc, NULL, 0);
	mgmt__cont_destroy_req__free_unpacked(req, NULL);
}

void
h_cont_open(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContOpenReq *req;
	Mgmt__ContOpenRep rep = MGMT__CONT_OPEN_REP__INIT;
	Mgmt__ContInfo info;
	uint8_t cap[CAP_BYTES];
	struct fcont *c;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_open_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL && req->handle.len == 16);
	c = cont_by_name(fake, req->cont);
	if (c == NULL) {
		fake_reply(in, fake, -DER_NONEXIST, NULL, 0);
	} else {
		memcpy(c->handle, req->handle.data, 16);
		c->open_nr++;
		fake_make_cap(fake, c, cap);
		info_fill(c, &info);
		rep.info = &info;
		rep.props = c->props;
		rep.n_props = c->prop_nr;
		rep.capability.data = cap;
		rep.capability.len = sizeof(cap);
		rep.cap_expire_ms = CAP_LIFE_MS;
		rep.rights = DAOS_ACL_PERM_CONT_ALL;
		reply_msg(in, fake, 0, &rep.base);
	}
	mgmt__cont_open_req__free_unpacked(req, NULL);
}

void
h_cont_close(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContCloseReq *req;
	struct fcont *c;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_close_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	c = cont_by_handle(fake, &req->handle);
	if (c != NULL)
		c->open_nr--;
	fake_reply(in, fake, c == NULL ? -DER_NO_HDL : 0, NULL, 0);
	mgmt__cont_close_req__free_unpacked(req, NULL);
}

void
h_cont_query(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContQueryReq *req;
	Mgmt__ContQueryRep rep = MGMT__CONT_QUERY_REP__INIT;
	Mgmt__ContInfo info;
	struct fcont *c;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_query_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	c = cont_by_handle(fake, &req->cont_handle);
	if (c != NULL) {
		info_fill(c, &info);
		rep.info = &info;
		rep.props = c->props;
		rep.n_props = c->prop_nr;
	}
	reply_msg(in, fake, c == NULL ? -DER_NO_HDL : 0, &rep.base);
	mgmt__cont_query_req__free_unpacked(req, NULL);
}

void
h_cont_list(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContListReq *req;
	Mgmt__ContListRep rep = MGMT__CONT_LIST_REP__INIT;
	Mgmt__ContInfo infos[CONT_MAX], *ptrs[CONT_MAX];
	bool started;
	uint32_t i;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_list_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	started = req->after.len == 0;
	for (i = 0; i < CONT_MAX; i++) {
		struct fcont *c = &fake->conts[i];

		if (!c->used)
			continue;
		if (!started) {
			started = memcmp(c->uuid, req->after.data, 16) == 0;
			continue;
		}
		if (rep.n_conts == LIST_PAGE) {
			rep.more = true;
			break;
		}
		info_fill(c, &infos[rep.n_conts]);
		ptrs[rep.n_conts] = &infos[rep.n_conts];
		rep.n_conts++;
	}
	rep.conts = ptrs;
	reply_msg(in, fake, 0, &rep.base);
	mgmt__cont_list_req__free_unpacked(req, NULL);
}

void
h_cont_set_prop(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__PropSetReq *req;
	struct fcont *c;
	size_t i;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__prop_set_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	c = cont_by_handle(fake, &req->cont_handle);
	for (i = 0; c != NULL && i < req->n_props; i++)
		cont_set_prop(c, req->props[i]);
	fake_reply(in, fake, c == NULL ? -DER_NO_HDL : 0, NULL, 0);
	mgmt__prop_set_req__free_unpacked(req, NULL);
}

void
h_attr(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__AttrReq *req;
	Mgmt__AttrRep rep = MGMT__ATTR_REP__INIT;
	struct fcont *c;
	size_t i;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__attr_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	c = in->opc < OPC_MS_CONT_CREATE ? &fake->pool_attrs
					 : cont_by_handle(fake, &req->cont_handle);
	assert(c != NULL);
	for (i = 0; i < req->n_attrs; i++) {
		if (in->opc == OPC_MS_POOL_ATTR_SET || in->opc == OPC_MS_CONT_ATTR_SET)
			attr_set(c, req->attrs[i], true);
		if (in->opc == OPC_MS_POOL_ATTR_DEL || in->opc == OPC_MS_CONT_ATTR_DEL)
			attr_set(c, req->attrs[i], false);
	}
	rep.attrs = c->attrs;
	rep.n_attrs = c->attr_nr;
	reply_msg(in, fake, 0, &rep.base);
	mgmt__attr_req__free_unpacked(req, NULL);
}

void
h_alloc_oids(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContAllocOidsReq *req;
	Mgmt__ContAllocOidsRep rep = MGMT__CONT_ALLOC_OIDS_REP__INIT;
	struct fcont *c;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_alloc_oids_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	c = cont_by_handle(fake, &req->cont_handle);
	assert(c != NULL);
	rep.first = c->next_oid;
	c->next_oid += req->nr;
	reply_msg(in, fake, 0, &rep.base);
	mgmt__cont_alloc_oids_req__free_unpacked(req, NULL);
}

void
h_cont_renew(struct rpc_in *in, void *arg)
{
	struct fake *fake = arg;
	Mgmt__ContRenewReq *req;
	Mgmt__ContRenewRep rep = MGMT__CONT_RENEW_REP__INIT;
	uint8_t cap[CAP_BYTES];
	struct fcont *c;

	if (fake_arrived(in, fake))
		return;
	req = mgmt__cont_renew_req__unpack(NULL, in->body_len, in->body);
	assert(req != NULL);
	c = cont_by_handle(fake, &req->cont_handle);
	if (c != NULL) {
		fake_make_cap(fake, c, cap);
		rep.capability.data = cap;
		rep.capability.len = sizeof(cap);
		rep.cap_expire_ms = CAP_LIFE_MS;
	}
	reply_msg(in, fake, c == NULL ? -DER_NO_HDL : 0, &rep.base);
	mgmt__cont_renew_req__free_unpacked(req, NULL);
}
