/*
 * The mover's side of the requests that `daos pool move` sends to its child process (ops.h). It
 * checks every length that the child sends.
 */
#include "mover/move/source.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include <daos_security.h>

#include "mover/move/ops.h"
#include "client/common/prop_desc.h"
#include "proto/snap_schedule.h"

static int
value_read(const struct source_handle *value, uint8_t *buf, uint64_t len)
{
	int rc = 0;

	for (uint64_t off = 0; rc == 0 && off < len; off += WIRE_DATA_MAX) {
		struct remote_call c = remote_call_of(value->remote, value->id, off);

		rc = remote_call(&c, MOVE_READ);
		if (rc == 0)
			codec_rd_bytes(&c.reply, buf + off, MIN(WIRE_DATA_MAX, len - off));
		rc = remote_call_end_der(&c, rc);
	}
	return rc;
}

/* Send a request whose reply is a value. *ret has a zero byte behind it, and is to be freed. */
static int
call_value(struct remote_call *c, uint32_t op, d_iov_t *ret)
{
	struct source_handle value = {.remote = c->remote};
	int rc = remote_call(c, op);
	const uint64_t len = rc == 0 ? codec_rd_u64(&c->reply) : 0;
	uint8_t *buf = len <= MOVE_VALUE_MAX ? calloc(1, len + 1) : NULL;

	if (rc == 0 && len > WIRE_DATA_MAX)
		value.id = codec_rd_u64(&c->reply);
	else if (rc == 0 && buf != NULL)
		codec_rd_bytes(&c->reply, buf, len);
	rc = remote_call_end_der(c, rc == 0 && buf == NULL ? ENOMEM : rc);
	if (rc == 0 && len > WIRE_DATA_MAX)
		rc = value_read(&value, buf, len);
	if (value.id != 0)
		remote_release_later(value.remote, value.id);
	if (rc == 0)
		*ret = (d_iov_t){buf, len, len};
	else
		free(buf);
	return rc;
}

/* --- pools and containers --- */

int
source_containers(const struct source_handle *pool, uuid_t ret_pool,
		  struct daos_pool_cont_info **ret, uint64_t *ret_nr)
{
	struct remote_call c = remote_call_of(pool->remote, pool->id);
	struct daos_pool_cont_info *v;
	struct codec_rd rd;
	uint64_t nr = 0;
	d_iov_t list;
	int rc = call_value(&c, MOVE_CONTAINERS, &list);

	if (rc != 0)
		return rc;
	codec_rd_init(&rd, list.iov_buf, list.iov_len);
	codec_rd_uuid(&rd, ret_pool);
	v = calloc(list.iov_len / sizeof(uuid_t) + 1, sizeof(*v));
	for (; v != NULL && codec_rd_left(&rd) > 0; nr++)
		wire_read(&rd, v[nr].pci_uuid, &v[nr].pci_label);
	rc = v == NULL ? -DER_NOMEM : codec_rd_end(&rd);
	free(list.iov_buf);
	*ret = v;
	*ret_nr = rc == 0 ? nr : 0;
	return rc;
}

int
source_query(const struct source_handle *cont, struct source_info *ret)
{
	return remote_ask_der(cont->remote, MOVE_QUERY, (cont->id),
			      (&ret->handle_nr, &ret->opened_hlc));
}

static struct daos_acl *
acl_read(struct codec_rd *rd)
{
	size_t len;
	const void *bytes = codec_rd_blob(rd, WIRE_DATA_MAX, &len);
	struct daos_acl *acl = len >= sizeof(*acl) ? malloc(len) : NULL;

	if (acl != NULL)
		memcpy(acl, bytes, len);
	if (acl == NULL || acl->dal_len != len - sizeof(*acl) || daos_acl_validate(acl) != 0)
		codec_rd_fail(rd);
	return acl;
}

static struct daos_prop_co_roots *
roots_read(struct codec_rd *rd)
{
	struct daos_prop_co_roots *roots = malloc(sizeof(*roots));

	for (size_t i = 0; roots != NULL && i < sizeof(*roots) / sizeof(daos_obj_id_t); i++)
		wire_read(rd, &roots->cr_oids[i]);
	return roots;
}

static void
prop_read(struct codec_rd *rd, struct daos_prop_entry *e)
{
	const uint32_t type = codec_rd_u32(rd);
	const struct prop_desc *desc = prop_desc_of(type);
	char text[DAOS_ACL_MAX_PRINCIPAL_LEN + 1];

	if (desc == NULL && type > DAOS_PROP_CO_MAX) { /* a number that users do not see */
		*e = (struct daos_prop_entry){.dpe_type = type, .dpe_val = codec_rd_u64(rd)};
		return;
	}
	if (desc == NULL || desc->type < DAOS_PROP_CO_MIN) {
		codec_rd_fail(rd);
		return;
	}
	e->dpe_type = desc->type;
	if (desc->kind == PROP_NUM) {
		e->dpe_val = codec_rd_u64(rd);
		return;
	}
	if (desc->kind == PROP_STR)
		codec_rd_str(rd, text, sizeof(text));
	e->dpe_val_ptr = desc->kind == PROP_STR   ? (void *)strdup(text)
			 : desc->kind == PROP_ACL ? (void *)acl_read(rd)
						  : roots_read(rd);
	if (e->dpe_val_ptr == NULL)
		codec_rd_fail(rd);
}

int
source_props(const struct source_handle *cont, const uint32_t *types, uint32_t type_nr,
	     daos_prop_t **ret)
{
	daos_prop_t *props = daos_prop_alloc(WIRE_PROPS_MAX);
	size_t desc_nr;
	const struct prop_desc *descs = prop_descs(false, &desc_nr);
	struct remote_call c;
	int rc;

	if (props == NULL)
		return -DER_NOMEM;
	c = remote_call_of(cont->remote, cont->id);
	for (uint32_t i = 0; i < type_nr; i++)
		codec_wr_u32(&c.args, types[i]);
	for (size_t i = 0; type_nr == 0 && i < desc_nr && descs[i].type < PROP_CO_SNAP_SCHEDULE;
	     i++)
		codec_wr_u32(&c.args, descs[i].type);
	rc = remote_call(&c, MOVE_QUERY);
	props->dpp_nr = 0;
	if (rc == 0)
		codec_rd_ref(&c.reply, sizeof(uint32_t) + sizeof(uint64_t));
	while (rc == 0 && props->dpp_nr < WIRE_PROPS_MAX && codec_rd_left(&c.reply) > 0)
		prop_read(&c.reply, &props->dpp_entries[props->dpp_nr++]);
	rc = remote_call_end_der(&c, rc);
	if (rc == 0)
		*ret = props;
	else
		daos_prop_free(props);
	return rc;
}

int
source_defaults(const struct source_handle *cont, dfs_attr_t *ret, struct fs_layout *ret_usual)
{
	struct remote_call c = remote_call_of(cont->remote, cont->id);
	const int rc = remote_call(&c, MOVE_DEFAULTS);
	bool is_balanced;

	if (rc == 0) {
		*ret = (dfs_attr_t){0};
		wire_read(&c.reply, &ret->da_id, &ret->da_chunk_size, &is_balanced,
			  &ret->da_dir_oclass_id, &ret->da_file_oclass_id, &ret->da_hints);
		ret->da_mode = is_balanced ? DFS_BALANCED : DFS_RELAXED;
		*ret_usual = (struct fs_layout){.chunk_bytes = ret->da_chunk_size};
		wire_read(&c.reply, &ret_usual->oclass, &ret_usual->default_oclass);
	}
	return remote_call_end_der(&c, rc);
}

int
source_attr_fetch(const void *handle, const char *name, d_iov_t *ret)
{
	const struct source_handle *h = handle;
	struct remote_call c = remote_call_of(h->remote, h->id);
	int rc;

	*ret = (d_iov_t){0};
	if (name != NULL)
		codec_wr_str(&c.args, name);
	rc = call_value(&c, name != NULL ? MOVE_GET_ATTR : MOVE_LIST_ATTRS, ret);
	return name == NULL && ret->iov_len > 0 && ((char *)ret->iov_buf)[ret->iov_len - 1] != '\0'
		   ? -DER_PROTO
		   : rc;
}

int
source_snapshot_create(const struct source_handle *cont, bool indexed, daos_epoch_t *ret_epoch)
{
	return indexed
		   ? remote_ask_der(cont->remote, MOVE_SNAPSHOT_INDEXED, (cont->id), (ret_epoch))
		   : remote_snapshot_create(cont->remote, cont->id, "", ret_epoch);
}

int
source_snapshot_destroy(const struct source_handle *cont, daos_epoch_t epoch)
{
	const int rc = remote_ask_der(cont->remote, MOVE_INDEX_DESTROY, (cont->id, epoch), ());

	return rc != 0 && rc != -DER_NONEXIST
		   ? rc
		   : remote_snapshot_destroy(cont->remote, cont->id, epoch);
}

/* --- objects --- */

int
source_object_is_internal(const struct fs *mount, daos_obj_id_t oid, bool *ret_is)
{
	return remote_ask_der(mount->remote, MOVE_IS_INTERNAL, (mount->mount, oid), (ret_is));
}

static struct remote_call
object_call(const struct source_object *obj, const daos_key_t *dkey, const daos_key_t *akey)
{
	const struct source_handle *cont = obj->source->arg;
	struct remote_call c = remote_call_of(cont->remote, cont->id, obj->source->epoch, obj->oid);

	codec_wr_blob(&c.args, dkey != NULL ? dkey->iov_buf : "", dkey != NULL ? dkey->iov_len : 0);
	if (akey != NULL)
		codec_wr_blob(&c.args, akey->iov_buf, akey->iov_len);
	return c;
}

/* Send a request that ends with an anchor. If `needed` is not NULL, it gets the number that
 * precedes the anchor in the reply. */
static int
call_page(struct remote_call *c, uint32_t op, daos_anchor_t *anchor, uint64_t *needed)
{
	int rc;

	codec_wr_bytes(&c->args, anchor, sizeof(*anchor));
	rc = remote_call(c, op);
	if (rc != 0)
		return rc;
	if (needed != NULL)
		*needed = codec_rd_u64(&c->reply);
	codec_rd_bytes(&c->reply, anchor, sizeof(*anchor));
	if (codec_rd_bool(&c->reply))
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

static int
objects_list(const struct objects_source *s, daos_obj_id_t *oids, uint32_t *nr,
	     daos_anchor_t *anchor)
{
	const struct source_handle *cont = s->arg;
	struct remote_call c = remote_call_of(cont->remote, cont->id, s->epoch);
	const int rc = call_page(&c, MOVE_OBJECTS, anchor, NULL);

	if (rc == 0)
		*nr = (uint32_t)codec_rd_varint_max(&c.reply, *nr);
	for (uint32_t i = 0; rc == 0 && i < *nr; i++)
		wire_read(&c.reply, &oids[i]);
	return remote_call_end_der(&c, rc);
}

static int
keys_list(const struct source_object *obj, daos_key_t *dkey, uint32_t *nr, daos_key_desc_t *kds,
	  d_iov_t *buf, daos_anchor_t *anchor)
{
	struct remote_call c = object_call(obj, dkey, NULL);
	uint64_t needed = 0;
	int rc;

	codec_wr_varint(&c.args, *nr);
	codec_wr_varint(&c.args, buf->iov_buf_len);
	rc = call_page(&c, MOVE_KEYS, anchor, &needed);
	if (rc == 0) {
		kds[0].kd_key_len = needed;
		*nr = (uint32_t)codec_rd_varint_max(&c.reply, *nr);
	}
	for (size_t i = 0, at = 0; rc == 0 && i < *nr; at += kds[i++].kd_key_len) {
		kds[i].kd_key_len = codec_rd_varint_max(&c.reply, buf->iov_buf_len - at);
		codec_rd_bytes(&c.reply, (char *)buf->iov_buf + at, kds[i].kd_key_len);
	}
	rc = remote_call_end_der(&c, rc);
	return rc != 0 || needed == 0 ? rc : needed <= WIRE_DATA_MAX ? -DER_KEY2BIG : -DER_OVERFLOW;
}

static int
extents_list(const struct source_object *obj, daos_key_t *dkey, daos_iod_t *iod,
	     daos_anchor_t *anchor)
{
	struct remote_call c = object_call(obj, dkey, &iod->iod_name);
	const int rc = call_page(&c, MOVE_EXTENTS, anchor, NULL);

	if (rc == 0)
		move_rd_extents(&c.reply, iod);
	return remote_call_end_der(&c, rc);
}

static int
fetch(const struct source_object *obj, daos_key_t *dkey, daos_iod_t *iod, void *buf, uint64_t bytes)
{
	struct remote_call c = object_call(obj, dkey, &iod->iod_name);
	d_iov_t value;
	int rc;

	if (buf == NULL) {
		rc = remote_call(&c, MOVE_SIZE);
		if (rc == 0)
			iod->iod_size = codec_rd_u64(&c.reply);
		return remote_call_end_der(&c, rc);
	}
	move_wr_extents(&c.args, iod);
	rc = call_value(&c, MOVE_FETCH, &value);
	if (rc != 0)
		return rc;
	memcpy(buf, value.iov_buf, MIN(bytes, value.iov_len));
	free(value.iov_buf);
	return value.iov_len == bytes ? 0 : -DER_PROTO;
}

struct objects_source
source_objects(const struct source_handle *cont, daos_epoch_t epoch)
{
	static const struct objects_ops ops = {
	    .list = objects_list,
	    .list_keys = keys_list,
	    .list_extents = extents_list,
	    .fetch = fetch,
	};

	return (struct objects_source){.ops = &ops, .epoch = epoch, .arg = cont};
}
