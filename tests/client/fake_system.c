/*
 * The fake system: its endpoints, injected faults, capabilities. Everything is a linked list; every
 * handler (fake_obj.c, fake_mgmt.c) decodes, does, encodes.
 */
#include "fake_internal.h"

#include "proto/feature.h"

/* --- control --- */

void
fake_inject(struct fake *fake, uint32_t opc, int status, uint32_t nr, bool execute)
{
	fake->inject.opc = opc;
	fake->inject.status = status;
	fake->inject.nr = nr;
	fake->inject.execute = execute;
}

uint32_t
fake_count(const struct fake *fake, uint32_t opc)
{
	return fake->count[opc];
}

uint32_t
fake_repeated(const struct fake *fake)
{
	return fake->repeated_nr;
}

void
fake_forget_caps(struct fake *fake, bool revoke)
{
	fake->known_nr = 0;
	if (revoke)
		fake->cap_gen++;
}

void
fake_new_map(struct fake *fake)
{
	fake->map_ver++;
}

void
fake_set_features(struct fake *fake, uint64_t features)
{
	fake->features = features;
	fake_new_map(fake);
}

void
fake_hold(struct fake *fake, bool hold)
{
	fake->hold = hold;
	if (!hold)
		co_waitq_wake_all(&fake->holdq);
}

/* --- answering --- */

void
fake_reply(struct rpc_in *in, struct fake *fake, int status, const void *buf, size_t len)
{
	struct iovec iov = {.iov_base = (void *)buf, .iov_len = len};

	if (fake->inject.nr > 0 && fake->inject.opc == in->opc) {
		fake->inject.nr--;
		status = fake->inject.status;
	}
	rpc_reply_set(in, fake->map_ver, fake->epoch);
	rpc_reply(in, status, &iov, len > 0 ? 1 : 0);
}

bool
fake_arrived(struct rpc_in *in, struct fake *fake)
{
	fake->count[in->opc]++;
	if (fake->inject.nr > 0 && fake->inject.opc == in->opc && !fake->inject.execute) {
		fake_reply(in, fake, 0, NULL, 0);
		return true;
	}
	return false;
}

/* --- capabilities --- */

void
fake_make_cap(struct fake *fake, const struct fcont *c, uint8_t out[CAP_BYTES])
{
	struct capability cap = {
	    .rights = CAP_READ | CAP_WRITE, .expires_ms = UINT64_MAX, .generation = fake->cap_gen};

	uuid_copy(cap.pool, fake->pool);
	uuid_copy(cap.cont, c->uuid);
	uuid_copy(cap.handle, c->handle);
	cap_encode(&cap, fake->key, out);
}

int
fake_check_head(struct fake *fake, const struct obj_head *head, uint32_t map_ver, uuid_t ret_cont)
{
	struct capability cap;
	uint32_t i;
	int rc;

	memset(ret_cont, 0, sizeof(uuid_t));
	if (map_ver < fake->map_ver)
		return -DER_STALE;
	for (i = 0; i < fake->known_nr; i++)
		if (memcmp(fake->known[i], head->cap_id, 16) == 0)
			return 0;
	if (head->cap == NULL)
		return -DER_NO_HDL;
	rc = cap_decode(head->cap, head->cap_len, fake->key, &cap);
	if (rc != 0)
		return rc;
	if (cap.generation < fake->cap_gen)
		return -DER_NO_HDL;
	assert(fake->known_nr < CAP_KNOWN_MAX);
	memcpy(fake->known[fake->known_nr++], head->cap_id, 16);
	return 0;
}

bool
fake_check_ident(struct fake *fake, const struct obj_head *head)
{
	uint32_t i;

	assert(head->seq > 0 && head->low_seq > 0 && head->low_seq <= head->seq);
	for (i = 0; i < fake->ident_nr; i++) {
		if (fake->idents[i].seq == head->seq &&
		    fake->idents[i].client[0] == head->client[0] &&
		    fake->idents[i].client[1] == head->client[1]) {
			fake->repeated_nr++;
			return true;
		}
	}
	assert(fake->ident_nr < IDENT_MAX);
	fake->idents[fake->ident_nr++] =
	    (struct ident){{head->client[0], head->client[1]}, head->seq};
	return false;
}

/* --- life --- */

static const struct {
	uint32_t opc;
	rpc_handler_t fn;
} ms_handlers[] =
    {
	{OPC_MS_POOL_CONNECT, h_pool_connect},   {OPC_MS_POOL_DISCONNECT, h_ok},
	{OPC_MS_POOL_QUERY, h_pool_query},       {OPC_MS_POOL_MAP_GET, h_map_get},
	{OPC_MS_POOL_ATTR_SET, h_attr},          {OPC_MS_POOL_ATTR_GET, h_attr},
	{OPC_MS_POOL_ATTR_LIST, h_attr},         {OPC_MS_POOL_ATTR_DEL, h_attr},
	{OPC_MS_CONT_CREATE, h_cont_create},     {OPC_MS_CONT_DESTROY, h_cont_destroy},
	{OPC_MS_CONT_OPEN, h_cont_open},         {OPC_MS_CONT_CLOSE, h_cont_close},
	{OPC_MS_CONT_QUERY, h_cont_query},       {OPC_MS_CONT_LIST, h_cont_list},
	{OPC_MS_CONT_SET_PROP, h_cont_set_prop}, {OPC_MS_CONT_ATTR_SET, h_attr},
	{OPC_MS_CONT_ATTR_GET, h_attr},          {OPC_MS_CONT_ATTR_LIST, h_attr},
	{OPC_MS_CONT_ATTR_DEL, h_attr},          {OPC_MS_CONT_ALLOC_OIDS, h_alloc_oids},
	{OPC_MS_CONT_RENEW, h_cont_renew},
},
  obj_handlers[] = {
      {OPC_OBJ_UPDATE, h_update},           {OPC_OBJ_PUNCH, h_punch},   {OPC_OBJ_LIST, h_list},
      {OPC_OBJ_QUERY_KEY, h_query},         {OPC_OBJ_GROUPS, h_groups}, {OPC_OBJ_SPREAD, h_spread},
      {OPC_OBJ_APPEND_LOCK, h_append_lock},
};

int co_fn
fake_open(struct xs *xs, struct net *net, uint16_t port, uint32_t target_nr, struct fake **ret_fake)
{
	struct fake *fake = calloc(1, sizeof(*fake));
	uint32_t i, j;
	int rc = 0;

	assert(target_nr <= FAKE_TARGET_MAX);
	fake->xs = xs;
	fake->target_nr = target_nr;
	fake->map_ver = 1;
	fake->features = FEAT_LEVEL_7 | FEAT_LEVEL_8 | FEAT_LEVEL_9 | FEAT_LEVEL_10;
	fake->epoch = 1000;
	co_waitq_init(&fake->holdq);
	env_rand_fill(xs_env(xs), fake->pool, sizeof(fake->pool));
	env_rand_fill(xs_env(xs), fake->key, sizeof(fake->key));
	for (i = 0; rc == 0 && i <= target_nr; i++) {
		struct target *t = &fake->targets[i];
		struct rpc_ep_conf conf = {
		    .xs = xs, .net = net, .port = port + i, .accept_calls = true};

		t->fake = fake;
		list_init(&t->objs);
		list_init(&t->sets);
		rc = rpc_ep_open(&conf, &t->ep);
		for (j = 0; rc == 0 && i == 0 && j < sizeof(ms_handlers) / sizeof(ms_handlers[0]);
		     j++)
			rc = rpc_register(t->ep, ms_handlers[j].opc, ms_handlers[j].fn, fake);
		for (j = 0; rc == 0 && i > 0 && j < sizeof(obj_handlers) / sizeof(obj_handlers[0]);
		     j++)
			rc = rpc_register(t->ep, obj_handlers[j].opc, obj_handlers[j].fn, t);
		if (rc == 0 && i > 0)
			rc = rpc_register_once(t->ep, OPC_OBJ_FETCH, h_fetch, t);
	}
	*ret_fake = fake;
	return rc;
}

void co_fn
fake_close(struct fake *fake)
{
	uint32_t i;

	for (i = 0; i <= fake->target_nr; i++) {
		rpc_ep_close(fake->targets[i].ep);
		while (!list_empty(&fake->targets[i].objs))
			fobj_free(list_first(&fake->targets[i].objs, struct fobj, link));
		while (!list_empty(&fake->targets[i].sets)) {
			struct fset *fs = list_first(&fake->targets[i].sets, struct fset, link);

			list_del(&fs->link);
			free(fs);
		}
	}
	for (i = 0; i < CONT_MAX; i++)
		fake_cont_free(&fake->conts[i]);
	fake_cont_free(&fake->pool_attrs);
	free(fake);
}

const char *
fake_uri(const struct fake *fake)
{
	return rpc_ep_uri(fake->targets[0].ep);
}
