/* The double keeps the open delegations of files, and grants no others. The simulator tests those.
 */
#include "base/hash.h"
#include "client/object/caller.h"
#include "memdaos_internal.h"

#include "client/lib/for_dfs.h"
#include "client/lib/delegation.h"
#include "client/lib/opens.h"
#include "client/lib/grant.h"
#include "proto/object/dir_defs.h"

struct open {
	struct open *next;
	const struct container *cont;
	daos_handle_t coh;
	daos_obj_id_t oid;
	uint64_t key; /* at an entry, the hash of its name */
	uint64_t user, grant;
	uint32_t tag;
	bool wanted;
};

static struct open *opens;
static _Thread_local struct dc_note *notes;

static bool
same_oid(daos_obj_id_t a, daos_obj_id_t b)
{
	return a.lo == b.lo && a.hi == b.hi;
}

void
opens_clear_locked(void)
{
	while (opens != NULL) {
		struct open *o = opens;

		opens = o->next;
		free(o);
	}
}

static void
open_add_locked(struct open like)
{
	for (const struct open *o = opens; o != NULL; o = o->next)
		if (o->user == like.user && o->grant == like.grant)
			return;
	like.next = opens;
	opens = mem_must(malloc(sizeof(*opens)));
	*opens = like;
}

/* Does another user, whose client is alive, have it open? With frees, that user learns of it. */
static bool
others_open_locked(struct open like, bool frees)
{
	bool opened = false;

	for (struct open *o = opens; o != NULL; o = o->next) {
		if (o->cont != like.cont || !same_oid(o->oid, like.oid) || o->key != like.key ||
		    o->user == like.user || (like.tag != 0 && o->tag != 0 && o->tag != like.tag) ||
		    handle_locked(o->coh, DAOS_HTYPE_CO) == NULL)
			continue;
		o->wanted |= frees;
		opened = true;
	}
	return opened;
}

/* With dkey NULL, find the note of a commit. */
static struct dc_note *
note_find(daos_obj_id_t oid, const daos_key_t *dkey)
{
	for (struct dc_note *n = notes; n != NULL; n = n->next) {
		if (dkey == NULL ? n->name == NULL
				 : n->name != NULL && same_oid(n->oid, oid) &&
				       strlen(n->name) == dkey->iov_len &&
				       memcmp(n->name, dkey->iov_buf, dkey->iov_len) == 0)
			return n;
	}
	return NULL;
}

void
note_open_locked(const struct handle *h, const daos_key_t *dkey)
{
	struct dc_note *n = note_find(h->oid, dkey);

	if (n == NULL || (n->m.flags & NOTE_OPENS) == 0)
		return;
	n->sent = true;
	open_add_locked((struct open){.cont = h->cont,
				      .coh = h->coh,
				      .oid = h->oid,
				      .key = hash_of(dkey),
				      .user = n->m.user,
				      .grant = n->m.grant,
				      .tag = n->m.tag});
}

bool
note_refuses_locked(const struct container *c, daos_obj_id_t oid, const daos_key_t *dkey,
		    const daos_key_t *changed)
{
	const struct dc_note *n = note_find(oid, dkey);

	return n != NULL && (n->m.flags & NOTE_UNOPENED) != 0 &&
	       others_open_locked(
		   (struct open){.cont = c, .oid = oid, .key = hash_of(changed), .user = n->m.user},
		   false);
}

void
note_time_locked(struct container *c, daos_obj_id_t dir, const daos_key_t *dkey)
{
	const struct dc_note *n = note_find(dir, dkey);
	const uint32_t dir_tag = (uint32_t)hash_combine(dir.lo, dir.hi) | 1;
	daos_iod_t iod = dir_value_iod(DIR_TIME_AKEY, strlen(DIR_TIME_AKEY), sizeof(uint64_t));
	struct dir_key key;
	daos_key_t time_dkey = dir_key_make(&key, DIR_KEY_TIME, 0);
	uint64_t stored;
	d_iov_t iov;

	if (n == NULL || n->m.time_ns == 0 || !usage_is_directory(dir) ||
	    !dir_groups_store_time(dir) ||
	    ((n->m.flags & NOTE_OPENS) == 0 && n->m.tag != 0 && n->m.tag != dir_tag))
		return;
	stored = htole64(n->m.time_ns);
	d_iov_set(&iov, &stored, sizeof(stored));
	update_locked(&(struct handle){.cont = c, .oid = dir_header_oid(dir)},
		      &(struct call){.dkey = &time_dkey,
				     .nr = 1,
				     .iods = &iod,
				     .sgls = &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}});
}

uint64_t
dc_marks_met(daos_handle_t coh)
{
	return 0;
}

int
dc_rights_intend(daos_handle_t coh, uint64_t kinds)
{
	return -DER_NOSYS;
}

bool
dc_right_possible(daos_handle_t coh, daos_obj_id_t oid, bool write)
{
	return false;
}

int
dc_right_get(daos_handle_t coh, daos_obj_id_t oid, struct dc_deleg *deleg)
{
	return -DER_NOSYS;
}

int
dc_rights_wait(daos_handle_t coh, uint64_t session, struct dc_deleg_target target, bool at_once,
	       const struct deleg_list *kept, uint64_t last_grant, uint32_t *map_ver,
	       struct deleg_rep *ret_rep)
{
	return -DER_NOSYS;
}

int
dc_rights_release(daos_handle_t coh, uint64_t session, uint64_t user, struct dc_deleg_target target,
		  const struct deleg_list *list, uint64_t up_to)
{
	return -DER_NOSYS;
}

uint32_t
dc_map_version(daos_handle_t coh)
{
	return 1;
}

bool
dc_rank_is_down(daos_handle_t coh, uint32_t rank)
{
	return false;
}

bool
dc_misses_working_rank(daos_handle_t coh)
{
	return false;
}

int
dc_holder_report(daos_handle_t coh, uint64_t session, struct dc_report *report)
{
	return -DER_NOSYS;
}

int
dc_noted(struct dc_note *note, dc_job_fn_t fn, void *arg)
{
	int rc;

	note->next = notes;
	notes = note;
	rc = fn(arg);
	notes = note->next;
	return rc;
}

static void
free_answer_locked(struct open like, struct dc_deleg_call *call)
{
	daos_key_t dkey;

	if (call->name != NULL) {
		d_iov_set(&dkey, (void *)call->name, strlen(call->name));
		like.key = hash_of(&dkey);
	}
	if (call->files == 0 && others_open_locked(like, true))
		call->flags = DELEG_OPENED;
	for (like.key = 0; like.key < DELEG_HOME_FILES; like.key++)
		if ((call->files >> like.key & 1) != 0 && others_open_locked(like, true))
			call->files &= ~(1ull << like.key);
}

int
dc_deleg_call(daos_handle_t coh, struct dc_deleg_call *call)
{
	struct open like = {.coh = coh,
			    .oid = call->oid,
			    .key = call->key,
			    .user = call->user,
			    .grant = call->grant,
			    .tag = call->tag};
	const struct handle *h;
	int rc = mem_enter(MEM_OP_DELEG);

	if (rc != 0)
		return rc;
	call->flags = call->op == DELEG_RECALL && call->tag != 0 ? DELEG_SET_ID : 0;
	call->sent = true;
	pthread_mutex_lock(&mem.lock);
	h = handle_locked(coh, DAOS_HTYPE_CO);
	like.cont = h != NULL ? h->cont : NULL;
	if (h != NULL && call->op == DELEG_OPEN)
		open_add_locked(like);
	else if (h != NULL && call->op == DELEG_FREE)
		free_answer_locked(like, call);
	pthread_mutex_unlock(&mem.lock);
	return h != NULL ? 0 : -DER_NO_HDL;
}

int
dc_deleg_renew(daos_handle_t coh, uint64_t user, struct dc_deleg_target target,
	       uint32_t *ret_age_ms)
{
	*ret_age_ms = 3600 * 1000; /* the double never loses its table */
	return 0;
}

void
dc_impatient(bool on)
{
}

int
dc_deleg_close_former(daos_handle_t coh, uint64_t user, uint32_t nr)
{
	return -DER_NOSYS;
}

int
dc_deleg_close(daos_handle_t coh, uint64_t user, struct dc_deleg_target target,
	       struct deleg_list *list)
{
	uint32_t wanted_nr = 0;
	int rc = mem_enter(MEM_OP_DELEG);

	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	for (uint32_t i = 0; i < list->nr; i++) {
		struct open **p = &opens, *o;

		while ((o = *p) != NULL && (o->user != user || o->grant != list->v[i].grant))
			p = &o->next;
		if (o == NULL)
			continue;
		if (o->wanted)
			list->v[wanted_nr++] = list->v[i];
		*p = o->next;
		free(o);
	}
	pthread_mutex_unlock(&mem.lock);
	list->nr = wanted_nr;
	return 0;
}

/* Only a mount with delegations calls these. */

struct dc_job *
dc_job_self(void)
{
	return NULL;
}

void
dc_job_wake(struct dc_job *job)
{
}

void
dc_job_cancel(struct dc_job *job, bool canceled)
{
}

uint64_t
dc_session_bind(uint64_t token)
{
	return 0;
}

const struct obj_caller *
dc_caller_bind(const struct obj_caller *caller)
{
	return NULL;
}

struct dc_deputy *
dc_deputy(void)
{
	return NULL;
}

int
dc_deputy_run(struct dc_deputy *deputy, int (*fn)(void *arg), void *arg)
{
	return -DER_NOSYS;
}

int
dc_members_get(daos_handle_t coh, daos_obj_id_t oid, const daos_key_t *dkey,
	       struct dc_members *ret_members)
{
	return -DER_NOSYS;
}

int
dc_grant_get(daos_handle_t coh, uint64_t session, daos_obj_id_t oid, struct dc_member target,
	     const struct grant_ask *ask, struct grant_amount *ret_granted)
{
	return -DER_NOSYS;
}
