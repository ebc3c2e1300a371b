/* Library, pool and containers of the double. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/cont/adopt.h"
#include "client/quota/room.h"
#include "client/lib/cont_private.h"
#include "client/lib/losses.h"
#include "client/lib/closing.h"
#include "client/lib/for_dfs.h"
#include "client/lib/placement.h"
#include "client/object/class_fit.h"
#include "client/object/receipt.h"
#include "memdaos_internal.h"

/* --- the interface: library, pools, containers --- */

int
daos_init(void)
{
	mem.inits++;
	return 0;
}

int
daos_fini(void)
{
	if (mem.inits == 0)
		return -DER_UNINIT;
	mem.inits--;
	return 0;
}

int
daos_pool_connect2(const char *pool, const char *sys, unsigned int flags, daos_handle_t *poh,
		   daos_pool_info_t *info, daos_event_t *ev)
{
	struct handle *h;
	uuid_t uuid;
	int rc;

	rc = mem_enter(MEM_OP_POOL);
	if (rc != 0)
		return rc;
	if (strcmp(pool, mem.pool.label) != 0 &&
	    (uuid_parse(pool, uuid) != 0 || uuid_compare(uuid, mem.pool.uuid) != 0))
		return -DER_NONEXIST;
	pthread_mutex_lock(&mem.lock);
	*poh = handle_new_locked(DAOS_HTYPE_POOL, NULL, &h);
	h->mode = flags;
	pthread_mutex_unlock(&mem.lock);
	return 0;
}

int
daos_pool_disconnect(daos_handle_t poh, daos_event_t *ev)
{
	return handle_close(poh, DAOS_HTYPE_POOL);
}

int
daos_pool_query(daos_handle_t poh, d_rank_list_t **ranks, daos_pool_info_t *info, daos_prop_t *prop,
		daos_event_t *ev)
{
	if (info != NULL)
		uuid_copy(info->pi_uuid, mem.pool.uuid);
	return 0;
}

/* A blob is a magic number, a mode and a uuid. */
enum { BLOB_BYTES = 24, BLOB_MAGIC = 0x6d656d31 };

static int
blob_put(d_iov_t *glob, uint32_t mode, const uuid_t uuid)
{
	uint32_t head[2] = {BLOB_MAGIC, mode};

	if (glob->iov_buf == NULL) {
		glob->iov_buf_len = BLOB_BYTES;
		return 0;
	}
	if (glob->iov_buf_len < BLOB_BYTES) {
		glob->iov_buf_len = BLOB_BYTES;
		return -DER_TRUNC;
	}
	memcpy(glob->iov_buf, head, sizeof(head));
	memcpy((char *)glob->iov_buf + 8, uuid, sizeof(uuid_t));
	glob->iov_len = BLOB_BYTES;
	return 0;
}

static int
blob_get(const d_iov_t *glob, uint32_t *mode, uuid_t uuid)
{
	uint32_t head[2];

	if (glob->iov_buf == NULL || glob->iov_len < BLOB_BYTES)
		return -DER_INVAL;
	memcpy(head, glob->iov_buf, sizeof(head));
	memcpy(uuid, (char *)glob->iov_buf + 8, sizeof(uuid_t));
	*mode = head[1];
	return head[0] == BLOB_MAGIC ? 0 : -DER_INVAL;
}

int
daos_pool_local2global(daos_handle_t poh, d_iov_t *glob)
{
	return blob_put(glob, DAOS_PC_RW, mem.pool.uuid);
}

int
daos_pool_global2local(d_iov_t glob, daos_handle_t *poh)
{
	struct handle *h;
	uint32_t mode;
	uuid_t uuid;
	int rc;

	rc = blob_get(&glob, &mode, uuid);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	*poh = handle_new_locked(DAOS_HTYPE_POOL, NULL, &h);
	h->mode = mode;
	pthread_mutex_unlock(&mem.lock);
	return 0;
}

static struct container *
container_locked(const char *name)
{
	struct container *c;
	uuid_t uuid;
	bool by_uuid = uuid_parse(name, uuid) == 0;

	for (c = mem.pool.containers; c != NULL; c = c->next) {
		struct daos_prop_entry *e = daos_prop_entry_get(c->props, DAOS_PROP_CO_LABEL);

		if (by_uuid ? uuid_compare(uuid, c->uuid) == 0
			    : e != NULL && e->dpe_str != NULL && strcmp(e->dpe_str, name) == 0)
			return c;
	}
	return NULL;
}

int
daos_cont_create2(daos_handle_t poh, uuid_t *uuid, daos_prop_t *prop, daos_event_t *ev)
{
	struct daos_prop_entry *e;
	struct container *c;
	int rc;

	rc = mem_enter(MEM_OP_CONT);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	e = prop == NULL ? NULL : daos_prop_entry_get(prop, DAOS_PROP_CO_LABEL);
	if (e != NULL && e->dpe_str != NULL && container_locked(e->dpe_str) != NULL) {
		rc = -DER_EXIST;
	} else {
		c = mem_must(calloc(1, sizeof(*c)));
		uuid_generate(c->uuid);
		c->props =
		    mem_must(prop == NULL ? daos_prop_alloc(0) : daos_prop_dup(prop, false, true));
		c->next_oid = 1;
		c->next = mem.pool.containers;
		mem.pool.containers = c;
		uuid_copy(*uuid, c->uuid);
	}
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

int
daos_cont_create_with_label(daos_handle_t poh, const char *label, daos_prop_t *cont_prop,
			    uuid_t *uuid, daos_event_t *ev)
{
	daos_prop_t *own = mem_must(daos_prop_alloc(1)), *merged;
	uuid_t got;
	int rc;

	own->dpp_entries[0].dpe_type = DAOS_PROP_CO_LABEL;
	own->dpp_entries[0].dpe_str = mem_must(strdup(label));
	merged = cont_prop == NULL ? own : mem_must(daos_prop_merge(cont_prop, own));
	rc = daos_cont_create2(poh, &got, merged, ev);
	if (merged != own)
		daos_prop_free(merged);
	daos_prop_free(own);
	if (rc == 0 && uuid != NULL)
		uuid_copy(*uuid, got);
	return rc;
}

static daos_handle_t
container_open_locked(struct container *c, unsigned mode)
{
	struct handle *h;
	daos_handle_t coh = handle_new_locked(DAOS_HTYPE_CO, c, &h);

	h->mode = mode & (DAOS_COO_RO | DAOS_COO_RW);
	c->opens++;
	return coh;
}

int
daos_cont_open2(daos_handle_t poh, const char *cont, unsigned int flags, daos_handle_t *coh,
		daos_cont_info_t *info, daos_event_t *ev)
{
	struct container *c;
	int rc;

	rc = mem_enter(MEM_OP_CONT);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	c = container_locked(cont);
	if (c != NULL) {
		*coh = container_open_locked(c, flags);
		if (info != NULL) {
			memset(info, 0, sizeof(*info));
			uuid_copy(info->ci_uuid, c->uuid);
		}
	}
	pthread_mutex_unlock(&mem.lock);
	return c == NULL ? -DER_NONEXIST : 0;
}

int
daos_cont_close(daos_handle_t coh, daos_event_t *ev)
{
	return handle_close(coh, DAOS_HTYPE_CO);
}

bool
dc_call_is_interrupted(void)
{
	return false;
}

void
dc_before_closing(bool (*fn)(void))
{
}

void
dc_cont_uuids(daos_handle_t coh, uuid_t ret_pool, uuid_t ret_cont)
{
	const struct handle *h;

	pthread_mutex_lock(&mem.lock);
	h = handle_locked(coh, DAOS_HTYPE_CO);
	uuid_copy(ret_pool, mem.pool.uuid);
	uuid_copy(ret_cont, h != NULL ? h->cont->uuid : (uuid_t){0});
	pthread_mutex_unlock(&mem.lock);
}

int
daos_cont_destroy2(daos_handle_t poh, const char *cont, int force, daos_event_t *ev)
{
	struct container *c, **p;
	int rc = -DER_NONEXIST;

	pthread_mutex_lock(&mem.lock);
	c = container_locked(cont);
	for (p = &mem.pool.containers; c != NULL && *p != NULL; p = &(*p)->next) {
		if (*p != c)
			continue;
		if (c->opens > 0) { /* handles keep pointing at it */
			rc = -DER_BUSY;
			break;
		}
		*p = c->next;
		container_free(c);
		rc = 0;
		break;
	}
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

int
daos_cont_local2global(daos_handle_t coh, d_iov_t *glob)
{
	struct handle *h;
	uint32_t mode = 0;
	uuid_t uuid;

	pthread_mutex_lock(&mem.lock);
	h = handle_locked(coh, DAOS_HTYPE_CO);
	if (h != NULL) {
		mode = h->mode;
		uuid_copy(uuid, h->cont->uuid);
	}
	pthread_mutex_unlock(&mem.lock);
	return h == NULL ? -DER_NO_HDL : blob_put(glob, mode, uuid);
}

int
daos_cont_global2local(daos_handle_t poh, d_iov_t glob, daos_handle_t *coh)
{
	struct container *c;
	char text[37];
	uint32_t mode;
	uuid_t uuid;
	int rc;

	rc = blob_get(&glob, &mode, uuid);
	if (rc != 0)
		return rc;
	uuid_unparse(uuid, text);
	pthread_mutex_lock(&mem.lock);
	c = container_locked(text);
	if (c != NULL)
		*coh = container_open_locked(c, mode);
	pthread_mutex_unlock(&mem.lock);
	return c == NULL ? -DER_NONEXIST : 0;
}

int
daos_cont_query(daos_handle_t coh, daos_cont_info_t *info, daos_prop_t *prop, daos_event_t *ev)
{
	struct handle *h;
	uint32_t i;
	int rc = 0;

	rc = mem_enter(MEM_OP_CONT);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	h = handle_locked(coh, DAOS_HTYPE_CO);
	if (h == NULL) {
		pthread_mutex_unlock(&mem.lock);
		return -DER_NO_HDL;
	}
	if (info != NULL)
		uuid_copy(info->ci_uuid, h->cont->uuid);
	for (i = 0; rc == 0 && prop != NULL && i < prop->dpp_nr; i++) {
		struct daos_prop_entry *want = &prop->dpp_entries[i];
		struct daos_prop_entry *have = daos_prop_entry_get(h->cont->props, want->dpe_type);

		if (have != NULL)
			rc = daos_prop_entry_copy(have, want);
		else if (want->dpe_type == DAOS_PROP_CO_EC_CELL_SZ)
			want->dpe_val = 128 * 1024;
		else
			want->dpe_val = 0;
	}
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

int
daos_cont_set_prop(daos_handle_t coh, daos_prop_t *prop, daos_event_t *ev)
{
	daos_prop_t *merged;
	struct handle *h;
	int rc;

	rc = mem_enter(MEM_OP_CONT);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	h = handle_locked(coh, DAOS_HTYPE_CO);
	if (h != NULL) {
		merged = mem_must(daos_prop_merge(h->cont->props, prop));
		daos_prop_free(h->cont->props);
		h->cont->props = merged;
	}
	pthread_mutex_unlock(&mem.lock);
	return h == NULL ? -DER_NO_HDL : 0;
}

int
daos_cont_overwrite_acl(daos_handle_t coh, struct daos_acl *acl, daos_event_t *ev)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = acl};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &entry};

	return daos_acl_validate(acl) != 0 ? -DER_INVAL : daos_cont_set_prop(coh, &prop, ev);
}

int
daos_cont_set_owner_no_check(daos_handle_t coh, d_string_t user, d_string_t group, daos_event_t *ev)
{
	return 0;
}

int
daos_cont_alloc_oids(daos_handle_t coh, daos_size_t num_oids, uint64_t *oid, daos_event_t *ev)
{
	struct handle *h;
	int rc;

	rc = mem_enter(MEM_OP_ALLOC_OIDS);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	h = handle_locked(coh, DAOS_HTYPE_CO);
	if (h != NULL) {
		*oid = h->cont->next_oid;
		h->cont->next_oid += num_oids;
	}
	pthread_mutex_unlock(&mem.lock);
	return h == NULL ? -DER_NO_HDL : 0;
}

/* --- no past here --- */

int
daos_cont_list_snap(daos_handle_t coh, int *nr, daos_epoch_t *epochs, char **names,
		    daos_anchor_t *anchor, daos_event_t *ev)
{
	return -DER_NOSYS;
}

int dc_cont_open_view(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_view);
int
dc_cont_open_view(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_view)
{
	return -DER_NOSYS;
}

uint32_t
dc_cont_orphan_targets(daos_handle_t coh)
{
	return 20;
}

struct dc_placement
dc_cont_placement(daos_handle_t coh)
{
	struct dc_placement p = {.cell_bytes = 128 << 10};
	const struct daos_prop_entry *e = NULL;
	struct handle *h;

	pthread_mutex_lock(&mem.lock);
	h = handle_locked(coh, DAOS_HTYPE_CO);
	if (h != NULL)
		e = daos_prop_entry_get(h->cont->props, DAOS_PROP_CO_REDUN_FAC);
	p.rd_fac = p.class_fac = e != NULL ? (uint32_t)e->dpe_val : 0;
	if (h != NULL && (e = daos_prop_entry_get(h->cont->props, DAOS_PROP_CO_EC_CELL_SZ)) != NULL)
		p.cell_bytes = e->dpe_val;
	pthread_mutex_unlock(&mem.lock);
	return p;
}

uint32_t
dc_array_crowding(daos_handle_t coh, daos_obj_id_t oid)
{
	return 0;
}

bool
dc_refusal_give(const char *reason)
{
	return false;
}

bool
dc_class_fits(daos_handle_t coh, daos_oclass_id_t cid)
{
	return true;
}

daos_oclass_id_t
dc_class_narrow(daos_handle_t coh, daos_oclass_id_t cid)
{
	return cid;
}

/* The double has room for one attribute, which all containers share. */
static struct {
	char name[64], value[64];
	size_t len;
} only_attr;

int
daos_cont_set_attr(daos_handle_t coh, int n, char const *const names[], void const *const values[],
		   size_t const sizes[], daos_event_t *ev)
{
	if (n != 1 || sizes[0] > sizeof(only_attr.value))
		return -DER_NOSYS;
	snprintf(only_attr.name, sizeof(only_attr.name), "%s", names[0]);
	memcpy(only_attr.value, values[0], sizes[0]);
	only_attr.len = sizes[0];
	return 0;
}

int
daos_cont_get_attr(daos_handle_t coh, int n, char const *const names[], void *const buffers[],
		   size_t sizes[], daos_event_t *ev)
{
	if (n != 1 || strcmp(names[0], only_attr.name) != 0)
		return -DER_NONEXIST;
	memcpy(buffers[0], only_attr.value, sizes[0] < only_attr.len ? sizes[0] : only_attr.len);
	sizes[0] = only_attr.len;
	return 0;
}

/* No job of the double has a receipt. */
void
dc_receipt_track(bool on)
{
}

int
dc_agent_ids(uint32_t *ret_uid, uint32_t *ret_gid)
{
	*ret_uid = geteuid();
	*ret_gid = getegid();
	return 0;
}

bool
dc_obj_is_down(daos_handle_t oh)
{
	return false;
}

int
dc_cont_alloc_file_ids(daos_handle_t coh, uint64_t *chunk_bytes, uint64_t *ret_lo)
{
	*chunk_bytes = UINT64_MAX;
	return daos_cont_alloc_oids(coh, 1, ret_lo, NULL);
}

/* The double never loses data. */
int
dc_losses_query(daos_handle_t coh, struct dc_losses *ret_losses)
{
	*ret_losses = (struct dc_losses){.whole = true};
	return 0;
}

int
dc_losses_older_to(daos_handle_t coh, uint64_t *ret_epoch)
{
	*ret_epoch = 0;
	return 0;
}

int
dc_cont_discard(daos_handle_t poh, const char *name, bool force)
{
	return daos_cont_destroy(poh, name, force, NULL);
}

int
dc_connect_shared(struct dc_connection *c, int (*open)(struct dc_connection *c, void *arg),
		  void *arg)
{
	return open(c, arg);
}

/* --- what the mover's child calls too, and memdaos lacks --- */

int
daos_cont_create_snap(daos_handle_t coh, daos_epoch_t *epoch, char *name, daos_event_t *ev)
{
	return -DER_NOSYS;
}

int
daos_cont_destroy_snap(daos_handle_t coh, daos_epoch_range_t epr, daos_event_t *ev)
{
	return -DER_NOSYS;
}

int
daos_cont_list_attr(daos_handle_t coh, char *buffer, size_t *size, daos_event_t *ev)
{
	return -DER_NOSYS;
}

int
daos_cont_del_attr(daos_handle_t coh, int n, char const *const names[], daos_event_t *ev)
{
	return -DER_NOSYS;
}

/* The pool is large and empty, and no container has a quota. */
int
dc_pool_space(daos_handle_t poh, struct daos_pool_space *ret_space)
{
	*ret_space = (struct daos_pool_space){.ps_ntargets = 1};
	ret_space->ps_space.s_total[DAOS_MEDIA_SCM] = 1ull << 50;
	ret_space->ps_space.s_free[DAOS_MEDIA_SCM] = 1ull << 50;
	ret_space->ps_free_min[DAOS_MEDIA_SCM] = ret_space->ps_free_mean[DAOS_MEDIA_SCM] = 1ull
											   << 50;
	return 0;
}

bool
dc_cont_has_user_directories(daos_handle_t coh)
{
	return false;
}

int
dc_cont_user_project(daos_handle_t coh, uid_t uid, uint32_t *ret_project)
{
	return -DER_NOTSUPPORTED;
}

int
dc_cont_room(daos_handle_t coh, uint32_t project, struct dc_room *ret_room)
{
	*ret_room = (struct dc_room){0};
	return 0;
}

bool
dc_cont_has_feature(daos_handle_t coh, uint64_t feature)
{
	return true;
}
