/* The clients of a container, and their locks. A container handle is a client and its session. */
#include "memdaos_internal.h"

#include "client/lib/for_dfs.h"
#include "client/object/sharing/obj_lock.h"

static bool
alive_locked(uint64_t client)
{
	return handle_locked((daos_handle_t){client}, DAOS_HTYPE_CO) != NULL;
}

static bool
entry_is_of(struct dkey *d, daos_obj_id_t file)
{
	const uint64_t id[2] = {htole64(file.lo), htole64(file.hi)};
	daos_iod_t iod = {.iod_recxs = &(daos_recx_t){LOCK_INODE_OID_OFF, sizeof(id)}};

	d_iov_set(&iod.iod_name, LOCK_INODE_AKEY, strlen(LOCK_INODE_AKEY));
	return seen_check(d, &iod, (const uint8_t *)id) == 0;
}

static void
locks_merge(struct akey *a, const struct lock_req *req, struct lock_rep *rep)
{
	const struct lock_record *stored = (const struct lock_record *)a->value;
	const size_t stored_nr = a->size / sizeof(*stored);
	struct lock_record *all = mem_must(calloc(stored_nr + req->record_nr + 1, sizeof(*all)));
	size_t nr = 0;

	*rep = (struct lock_rep){.result = LOCK_DONE};
	for (size_t i = 0; i < stored_nr; i++) {
		if (lock_same_holder(&stored[i], &req->wanted) ||
		    le64toh(stored[i].session) == req->fenced)
			continue;
		if (req->op == LOCK_OP_TAKE && lock_conflict(&stored[i], &req->wanted)) {
			*rep = (struct lock_rep){.result = LOCK_HELD_ASK, .other = stored[i]};
			free(all);
			return;
		}
		all[nr++] = stored[i];
	}
	for (uint32_t i = 0; i < req->record_nr; i++)
		all[nr++] = req->records[i];
	akey_clear(a);
	a->type = DAOS_IOD_SINGLE;
	a->size = nr * sizeof(*all);
	if (nr > 0)
		a->value = (uint8_t *)all;
	else
		free(all);
}

/* The double has no queue of waiters. */
int
dc_obj_lock(daos_handle_t oh, const char *key, const struct lock_req *req, struct lock_rep *ret_rep)
{
	const struct handle *h;
	daos_key_t dkey, akey;
	struct object *o;
	struct dkey *d;
	int rc = req->op >= LOCK_OP_WAIT ? -DER_NOSYS : mem_enter(MEM_OP_DELEG);

	if (rc != 0)
		return rc;
	d_iov_set(&dkey, (void *)key, strlen(key));
	d_iov_set(&akey, LOCK_RECORDS_AKEY, strlen(LOCK_RECORDS_AKEY));
	pthread_mutex_lock(&mem.lock);
	h = handle_locked(oh, DAOS_HTYPE_OBJ);
	o = object_locked(h->cont, h->oid, false);
	d = dkey_locked(o, &dkey, false);
	if (entry_is_of(d, req->file)) {
		locks_merge(akey_locked(d, &akey, true), req, ret_rep);
		changed_locked(o, false);
		prune_locked(o);
	} else {
		rc = -DER_NONEXIST;
	}
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

int
dc_cont_token(daos_handle_t coh, uint64_t *ret_token)
{
	*ret_token = coh.cookie;
	return 0;
}

int
dc_cont_silence(daos_handle_t coh, uint64_t token, uint32_t *ret_ms)
{
	pthread_mutex_lock(&mem.lock);
	*ret_ms = alive_locked(token) ? 0 : DC_CLIENT_ENDED;
	pthread_mutex_unlock(&mem.lock);
	return 0;
}

bool
dc_cont_evicted(daos_handle_t coh)
{
	return false;
}

int
dc_session_get(daos_handle_t coh, uint64_t *ret_token)
{
	return dc_cont_token(coh, ret_token);
}

int
dc_holder_get(daos_handle_t coh, uint64_t *ret_token)
{
	return dc_cont_token(coh, ret_token);
}

bool
dc_session_is_sure(daos_handle_t coh, uint64_t token)
{
	return true;
}

void
dc_session_abandon(daos_handle_t coh, uint64_t token)
{
}

bool
dc_session_ended(daos_handle_t coh, uint64_t token, bool ask)
{
	return false;
}

int
dc_session_run(uint64_t token, dc_job_fn_t fn, void *arg)
{
	return fn(arg);
}

int
dc_session_fence(daos_handle_t coh, uint64_t token, bool force)
{
	return 0;
}
