/*
 * The child process's side of the requests of `daos pool move` (ops.h). It runs in the old system,
 * and uses only the public API.
 */
#include <fcntl.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/param.h>

#include "mover/move/ops.h"
#include "mover/remote/child/child.h"

enum { CONTAINERS_SPARE = 64 };

/* --- values --- */

static int
value_release(struct handle *h)
{
	free(h->value.iov_buf);
	return 0;
}

/* Reply with a value, or with a handle for reading it if it is too large for one reply. It takes
 * over the bytes. */
static int
value_reply(struct request *q, int rc, void *bytes, size_t len)
{
	codec_wr_u64(&q->reply, len);
	if (rc == 0 && len > WIRE_DATA_MAX)
		return handle_reply(q, &(struct handle){.kind = HANDLE_VALUE,
							.release = value_release,
							.value = {bytes, len, len}});
	if (rc == 0)
		codec_wr_bytes(&q->reply, bytes, len);
	free(bytes);
	return rc;
}

static int
op_read(struct request *q)
{
	const d_iov_t value = q->at->value;

	if (q->number > value.iov_len)
		return EPROTO;
	codec_wr_bytes(&q->reply, (uint8_t *)value.iov_buf + q->number,
		       MIN(WIRE_DATA_MAX, value.iov_len - q->number));
	return 0;
}

/* --- pools and containers --- */

static int
op_containers(struct request *q)
{
	struct daos_pool_cont_info *v = NULL;
	daos_pool_info_t *info = WITH_ROOM(daos_pool_info_t);
	struct codec_wr list;
	daos_size_t nr = 0;
	size_t len;
	void *bytes;
	int rc = daos_pool_query(q->at->poh, NULL, info, NULL, NULL);

	while ((rc == 0 && v == NULL) || rc == -DER_TRUNC) {
		free(v);
		nr += CONTAINERS_SPARE;
		v = calloc(nr, sizeof(*v));
		rc = v == NULL ? -DER_NOMEM : daos_pool_list_cont(q->at->poh, &nr, v, NULL);
	}
	codec_wr_init(&list, 0);
	codec_wr_uuid(&list, info->pi_uuid);
	for (daos_size_t i = 0; rc == 0 && i < nr; i++) {
		codec_wr_uuid(&list, v[i].pci_uuid);
		codec_wr_str(&list, v[i].pci_label);
	}
	free(v);
	rc = rc != 0 ? rc : codec_wr_err(&list);
	bytes = codec_wr_take(&list, &len);
	return value_reply(q, rc, bytes, len);
}

static bool
prop_is_pointer(uint32_t type)
{
	return type > DAOS_PROP_CO_MIN && type < DAOS_PROP_CO_MAX && !wire_prop_is_number(type);
}

static void
prop_reply(struct request *q, const struct daos_prop_entry *e)
{
	const struct daos_prop_co_roots *roots = e->dpe_val_ptr;
	const struct daos_acl *acl = e->dpe_val_ptr;

	if (!daos_prop_is_set((struct daos_prop_entry *)e) ||
	    (prop_is_pointer(e->dpe_type) && e->dpe_val_ptr == NULL))
		return;
	codec_wr_u32(&q->reply, e->dpe_type);
	if (!prop_is_pointer(e->dpe_type)) {
		codec_wr_u64(&q->reply, e->dpe_val);
	} else if (e->dpe_type == DAOS_PROP_CO_ACL) {
		codec_wr_blob(&q->reply, acl, sizeof(*acl) + acl->dal_len);
	} else if (e->dpe_type == DAOS_PROP_CO_ROOTS) {
		for (size_t i = 0; i < countof(roots->cr_oids); i++)
			wire_wr_oid(&q->reply, roots->cr_oids[i]);
	} else {
		codec_wr_str(&q->reply, e->dpe_str);
	}
}

static int
op_query(struct request *q)
{
	struct daos_prop_entry entries[WIRE_PROPS_MAX] = {0};
	daos_prop_t props = {.dpp_entries = entries};
	daos_cont_info_t *info = WITH_ROOM(daos_cont_info_t);
	int rc;

	while (props.dpp_nr < WIRE_PROPS_MAX && codec_rd_left(&q->args) > 0)
		entries[props.dpp_nr++].dpe_type = codec_rd_u32(&q->args);
	rc = request_end(q);
	if (rc == 0)
		rc = daos_cont_query(q->at->coh, info, props.dpp_nr > 0 ? &props : NULL, NULL);
	wire_write(&q->reply, info->ci_nhandles, info->ci_md_otime);
	for (uint32_t i = 0; rc == 0 && i < props.dpp_nr; i++) {
		prop_reply(q, &entries[i]);
		if (prop_is_pointer(entries[i].dpe_type))
			free(entries[i].dpe_val_ptr);
	}
	return rc;
}

/* Return the class if somebody has chosen it, and 0 if it equals the automatic one. dfs_query()
 * does not tell the two apart. */
static daos_oclass_id_t
class_chosen(const struct handle *cont, enum daos_otype_t type, daos_oclass_id_t oclass)
{
	daos_obj_id_t automatic = {0};

	daos_obj_generate_oid(cont->coh, &automatic, type, OC_UNKNOWN, 0, 0);
	return oclass != daos_obj_id2class(automatic) ? oclass : 0;
}

static int
op_defaults(struct request *q)
{
	dfs_attr_t *attr = WITH_ROOM(dfs_attr_t);
	dfs_t *dfs;
	int rc = container_mount(q->at->poh, q->at->coh, O_RDONLY, 0, &dfs);

	if (rc != 0)
		return rc;
	rc = dfs_query(dfs, attr);
	dfs_umount(dfs);
	attr->da_hints[sizeof(attr->da_hints) - 1] = '\0';
	wire_write(&q->reply, attr->da_id, attr->da_chunk_size,
		   (bool)(attr->da_mode & DFS_BALANCED));
	codec_wr_u32(&q->reply, class_chosen(q->at, DAOS_OT_MULTI_HASHED, attr->da_dir_oclass_id));
	codec_wr_u32(&q->reply, class_chosen(q->at, DAOS_OT_ARRAY_BYTE, attr->da_file_oclass_id));
	wire_write(&q->reply, attr->da_hints, attr->da_dir_oclass_id, attr->da_file_oclass_id);
	return rc;
}

/* Reply with an attribute, or with the list of names if `name` is NULL. */
static int
attr_reply(struct request *q, const char *name)
{
	const bool is_pool = q->at->kind == HANDLE_POOL;
	d_iov_t value;
	const int rc = attr_fetch(&(struct attr_owner){is_pool ? q->at->poh : q->at->coh, is_pool},
				  name, &value);

	return value_reply(q, rc, value.iov_buf, value.iov_len);
}

static int
op_list_attrs(struct request *q)
{
	return attr_reply(q, NULL);
}

static int
op_get_attr(struct request *q)
{
	char name[DAOS_ATTR_NAME_MAX + 1];

	return request_read(q, &name) ?: attr_reply(q, name);
}

static int
op_snapshot_indexed(struct request *q)
{
	daos_epoch_t epoch = 0;
	const int rc = daos_cont_create_snap_opt(q->at->coh, &epoch, NULL,
						 DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL);

	codec_wr_u64(&q->reply, epoch);
	return rc;
}

/* In DAOS the index is an object of the container, which would outlive its snapshot. */
static int
op_index_destroy(struct request *q)
{
	daos_handle_t oit;
	int rc = daos_oit_open(q->at->coh, q->number, &oit, NULL);

	if (rc != 0)
		return rc;
	rc = daos_cont_snap_oit_destroy(q->at->coh, oit, NULL);
	daos_oit_close(oit, NULL);
	return rc;
}

/* --- objects. Each request opens its object, which costs no request to the servers. --- */

struct place {
	daos_obj_id_t oid;
	daos_key_t dkey;
	struct objects_source source;
	struct source_object obj;
};

static daos_key_t
key_read(struct request *q)
{
	daos_key_t key;

	key.iov_buf = (void *)codec_rd_blob(&q->args, WIRE_DATA_MAX, &key.iov_len);
	key.iov_buf_len = key.iov_len;
	return key;
}

static struct place
place_read(struct request *q)
{
	struct place p = {0};

	wire_read(&q->args, &p.oid);
	p.dkey = key_read(q);
	return p;
}

static int
place_open(struct request *q, struct place *p)
{
	int rc = request_end(q);

	if (rc == 0)
		rc = objects_source_init(&p->source, q->at->coh, q->number);
	if (rc == 0 && (rc = source_object_open(&p->source, p->oid, &p->obj)) != 0)
		objects_source_fini(&p->source);
	return rc;
}

static void
place_close(struct place *p)
{
	source_object_close(&p->obj);
	objects_source_fini(&p->source);
}

static void
anchor_reply(struct request *q, daos_anchor_t *anchor)
{
	codec_wr_bytes(&q->reply, anchor, sizeof(*anchor));
	codec_wr_bool(&q->reply, daos_anchor_is_eof(anchor));
}

static int
op_objects(struct request *q)
{
	struct objects_source source;
	daos_obj_id_t oids[OID_PAGE];
	uint32_t nr = OID_PAGE;
	daos_anchor_t anchor;
	int rc;

	codec_rd_bytes(&q->args, &anchor, sizeof(anchor));
	rc = request_end(q);
	if (rc != 0 || (rc = objects_source_init(&source, q->at->coh, q->number)) != 0)
		return rc;
	rc = source.ops->list(&source, oids, &nr, &anchor);
	objects_source_fini(&source);
	anchor_reply(q, &anchor);
	codec_wr_varint(&q->reply, nr);
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		wire_wr_oid(&q->reply, oids[i]);
	return rc;
}

static int
op_keys(struct request *q)
{
	daos_key_desc_t kds[KEY_PAGE];
	daos_anchor_t anchor;
	d_iov_t buf = {0};
	struct place p = place_read(q);
	uint32_t nr;
	int rc;

	nr = (uint32_t)codec_rd_varint_max(&q->args, KEY_PAGE);
	buf.iov_buf_len = codec_rd_varint_max(&q->args, WIRE_DATA_MAX);
	codec_rd_bytes(&q->args, &anchor, sizeof(anchor));
	rc = place_open(q, &p);
	if (rc != 0)
		return rc;
	buf.iov_buf = malloc(buf.iov_buf_len);
	rc = buf.iov_buf == NULL
		 ? -DER_NOMEM
		 : p.source.ops->list_keys(&p.obj, p.dkey.iov_len > 0 ? &p.dkey : NULL, &nr, kds,
					   &buf, &anchor);
	place_close(&p);
	codec_wr_u64(&q->reply, rc == -DER_KEY2BIG ? kds[0].kd_key_len : 0);
	anchor_reply(q, &anchor);
	nr = rc == 0 ? nr : 0;
	codec_wr_varint(&q->reply, nr);
	for (size_t i = 0, at = 0; i < nr; at += kds[i++].kd_key_len)
		codec_wr_blob(&q->reply, (char *)buf.iov_buf + at, kds[i].kd_key_len);
	free(buf.iov_buf);
	return rc == -DER_KEY2BIG ? 0 : rc;
}

static int
op_extents(struct request *q)
{
	daos_recx_t recxs[RECX_PAGE];
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = RECX_PAGE, .iod_recxs = recxs};
	daos_anchor_t anchor;
	struct place p = place_read(q);
	int rc;

	iod.iod_name = key_read(q);
	codec_rd_bytes(&q->args, &anchor, sizeof(anchor));
	rc = place_open(q, &p);
	if (rc != 0)
		return rc;
	rc = p.source.ops->list_extents(&p.obj, &p.dkey, &iod, &anchor);
	place_close(&p);
	anchor_reply(q, &anchor);
	if (rc == 0)
		move_wr_extents(&q->reply, &iod);
	return rc;
}

static int
op_size(struct request *q)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	struct place p = place_read(q);
	int rc;

	iod.iod_name = key_read(q);
	rc = place_open(q, &p);
	if (rc != 0)
		return rc;
	rc = p.source.ops->fetch(&p.obj, &p.dkey, &iod, NULL, 0);
	place_close(&p);
	codec_wr_u64(&q->reply, iod.iod_size);
	return rc;
}

static int
op_fetch(struct request *q)
{
	daos_recx_t recxs[RECX_PAGE];
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY, .iod_recxs = recxs};
	uint64_t bytes = 0;
	struct place p = place_read(q);
	void *buf;
	int rc;

	iod.iod_name = key_read(q);
	move_rd_extents(&q->args, &iod);
	for (uint32_t i = 0; i < iod.iod_nr && bytes <= MOVE_VALUE_MAX; i++)
		bytes +=
		    MIN(recxs[i].rx_nr, MOVE_VALUE_MAX / MAX(iod.iod_size, 1) + 1) * iod.iod_size;
	if (iod.iod_nr == 0) {
		bytes = iod.iod_size;
		iod = (daos_iod_t){.iod_name = iod.iod_name,
				   .iod_type = DAOS_IOD_SINGLE,
				   .iod_size = bytes,
				   .iod_nr = 1};
	}
	rc = bytes == 0 || bytes > MOVE_VALUE_MAX ? -DER_REC2BIG : place_open(q, &p);
	if (rc != 0)
		return rc;
	buf = malloc(bytes);
	rc = buf == NULL ? -DER_NOMEM : p.source.ops->fetch(&p.obj, &p.dkey, &iod, buf, bytes);
	place_close(&p);
	return value_reply(q, rc, buf, bytes);
}

static int
op_is_internal(struct request *q)
{
	daos_obj_id_t oid;
	bool is = false;
	int rc = request_read(q, &oid);

	if (rc == 0 && q->extras->is_internal != NULL)
		rc = q->extras->is_internal(q->at->dfs, oid, &is);
	codec_wr_bool(&q->reply, is);
	return rc;
}

const struct child_op move_ops[] = {
    {MOVE_CONTAINERS, op_containers, HANDLE_POOL},
    {MOVE_QUERY, op_query, HANDLE_CONT | OP_MORE},
    {MOVE_DEFAULTS, op_defaults, HANDLE_CONT},
    {MOVE_LIST_ATTRS, op_list_attrs, HANDLE_POOL | HANDLE_CONT},
    {MOVE_GET_ATTR, op_get_attr, HANDLE_POOL | HANDLE_CONT | OP_MORE},
    {MOVE_SNAPSHOT_INDEXED, op_snapshot_indexed, HANDLE_CONT},
    {MOVE_INDEX_DESTROY, op_index_destroy, HANDLE_CONT | OP_NUMBER},
    {MOVE_OBJECTS, op_objects, HANDLE_CONT | OP_NUMBER | OP_MORE},
    {MOVE_KEYS, op_keys, HANDLE_CONT | OP_NUMBER | OP_MORE},
    {MOVE_EXTENTS, op_extents, HANDLE_CONT | OP_NUMBER | OP_MORE},
    {MOVE_SIZE, op_size, HANDLE_CONT | OP_NUMBER | OP_MORE},
    {MOVE_FETCH, op_fetch, HANDLE_CONT | OP_NUMBER | OP_MORE},
    {MOVE_READ, op_read, HANDLE_VALUE | OP_NUMBER},
    {MOVE_IS_INTERNAL, op_is_internal, HANDLE_MOUNT | OP_MORE},
    {0},
};
