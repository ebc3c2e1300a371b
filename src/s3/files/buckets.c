/*
 * Connects to the pool, and opens, creates and destroys the containers that are the buckets.
 *
 * A user's requests share one handle of a container, so they need not call the management service.
 * A thread closes a handle soon after its last use, because an open handle keeps everybody from
 * destroying the container.
 */
#include "s3/files/files.h"

enum { RETRY_MS = 100, LABEL_TRUSTED_MS = 1000 };

struct buckets {
	pthread_mutex_t lock;
	pthread_cond_t opened;
	daos_handle_t poh;
	struct bucket *first;
};

/* --- the pool --- */

static int
pool_connect(const struct settings *conf, daos_handle_t *ret_poh)
{
	int rc = daos_pool_connect(conf->pool, conf->system, DAOS_PC_RW, ret_poh, NULL, NULL);

	if (rc == -DER_NO_PERM)
		rc = daos_pool_connect(conf->pool, conf->system, DAOS_PC_RO, ret_poh, NULL, NULL);
	return rc;
}

static daos_handle_t
pool_handle(struct buckets *all)
{
	daos_handle_t poh;

	pthread_mutex_lock(&all->lock);
	poh = all->poh;
	pthread_mutex_unlock(&all->lock);
	return poh;
}

int
pool_call(struct gateway *gw, int (*fn)(daos_handle_t poh, void *arg), void *arg)
{
	struct buckets *all = gw->buckets;
	daos_handle_t old = pool_handle(all), spare;
	int rc = fn(old, arg);

	if (rc != -DER_NO_HDL && rc != -DER_EVICTED)
		return rc;
	rc = pool_connect(&gw->conf, &spare);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&all->lock);
	if (all->poh.cookie == old.cookie) {
		all->poh = spare;
		spare = old;
	}
	pthread_mutex_unlock(&all->lock);
	daos_pool_disconnect(spare, NULL);
	return fn(pool_handle(all), arg);
}

/* --- opening and closing --- */

static void
bucket_close(struct bucket *b)
{
	if (b->path_cache != NULL) {
		dfs_umount(b->path_cache);
		daos_cont_close(b->path_cache_coh, NULL);
	}
	obj_releasep(&b->root);
	if (b->dfs != NULL)
		dfs_umount(b->dfs);
	if (daos_handle_is_valid(b->coh))
		daos_cont_close(b->coh, NULL);
	free(b);
}

struct opening {
	struct bucket *bucket;
	unsigned int flags;
};

static int
layout_check(struct bucket *b)
{
	daos_prop_t *prop = must(daos_prop_alloc(1));
	daos_cont_info_t info;
	int rc;

	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	rc = daos_cont_query(b->coh, &info, prop, NULL);
	if (rc == 0 && prop->dpp_entries[0].dpe_val != DAOS_PROP_CO_LAYOUT_POSIX)
		rc = -DER_NONEXIST;
	if (rc == 0)
		uuid_copy(b->uuid, info.ci_uuid);
	daos_prop_free(prop);
	return rc;
}

/* Open a user's empty container exclusively, in order to destroy it. Only the owner gets an
 * exclusive handle, so the gateway makes itself the owner for that moment. It first sets the owner
 * to the same user. That changes nothing, and proves that it may give the container back. */
static int
open_as_owner(daos_handle_t poh, struct bucket *b)
{
	char *user = (char *)b->user->who.user, own[sizeof(b->gw->conf.owner) + 1];
	daos_prop_t *prop = NULL;
	daos_cont_info_t info;
	daos_handle_t coh;
	int rc = daos_cont_open(poh, b->name, DAOS_COO_RW, &coh, &info, NULL), back;

	if (rc != 0)
		return rc;
	snprintf(own, sizeof(own), "%s@", b->gw->conf.owner);
	rc = daos_cont_get_acl(coh, &prop, NULL);
	if (rc == 0 && !equal(daos_prop_entry_get(prop, DAOS_PROP_CO_OWNER)->dpe_str, user))
		rc = -DER_NO_PERM;
	if (rc == 0 && info.ci_nhandles > 1) /* a new owner would close the user's handles */
		rc = -DER_BUSY;
	if (rc == 0 && (rc = daos_cont_set_owner_no_check(coh, user, NULL, NULL)) == 0)
		rc = daos_cont_set_owner_no_check(coh, own, NULL, NULL);
	daos_prop_free(prop);
	daos_cont_close(coh, NULL);
	if (rc != 0)
		return rc;
	rc = daos_cont_open(poh, b->name, DAOS_COO_EX, &b->coh, NULL, NULL);
	back = rc == 0 ? 0 : daos_cont_open(poh, b->name, DAOS_COO_RW, &b->coh, NULL, NULL);
	if (back == 0)
		back = daos_cont_set_owner_no_check(b->coh, user, NULL, NULL);
	if (back != 0)
		say("cannot give %s back to %s: %s; use `dmg container set-owner`", b->name, user,
		    d_errdesc(back));
	return back != 0 ? back : rc;
}

static int
open_in(daos_handle_t poh, void *arg)
{
	const struct opening *o = arg;
	struct bucket *b = o->bucket;
	int access = O_RDWR, rc = daos_cont_open(poh, b->name, o->flags, &b->coh, NULL, NULL);

	if (rc == -DER_NO_PERM && o->flags == DAOS_COO_EX && b->user != NULL)
		rc = open_as_owner(poh, b);
	if (rc == -DER_NO_PERM && o->flags == DAOS_COO_RW) {
		access = O_RDONLY;
		rc = daos_cont_open(poh, b->name, DAOS_COO_RO, &b->coh, NULL, NULL);
	}
	if (rc == 0)
		rc = layout_check(b);
	if (rc == 0)
		rc = user_rights_in(b->user, b->coh, &b->rights);
	if (rc == 0 && (b->rights & DAOS_ACL_PERM_READ) == 0)
		rc = -DER_NO_PERM;
	if ((b->rights & DAOS_ACL_PERM_WRITE) == 0)
		access = O_RDONLY;
	b->poh = poh;
	if (rc == 0)
		rc = daos_errno2der(dfs_mount_as_made(poh, b->coh, access, &b->dfs));
	if (rc == 0)
		rc = daos_errno2der(dfs_lookup(b->dfs, "/", O_PATH, &b->root, NULL, NULL));
	return rc;
}

static int
bucket_open(struct gateway *gw, const struct user *user, const char *name, unsigned int flags,
	    struct bucket **ret_bucket)
{
	struct opening o = {.flags = flags};
	int rc;

	if (!daos_label_is_valid(name))
		return ENOENT;
	o.bucket = must(calloc(1, sizeof(*o.bucket)));
	o.bucket->gw = gw;
	o.bucket->user = user;
	o.bucket->user_nr = 1;
	o.bucket->named_ns = monotonic_ns();
	snprintf(o.bucket->name, sizeof(o.bucket->name), "%s", name);
	rc = daos_der2errno(pool_call(gw, open_in, &o));
	if (rc != 0) {
		bucket_close(o.bucket);
		return rc;
	}
	dfs_act_as(o.bucket->dfs, user != NULL ? &user->ids : NULL);
	*ret_bucket = o.bucket;
	return 0;
}

/* The cache takes a handle and a session from the management service, which a few requests are not
 * worth. */
dfs_t *
bucket_path_cache(struct bucket *b)
{
	constexpr uint64_t LOOKUPS_MIN = 16;
	char uuid[UUID_STR_LEN];
	dfs_t *cache = b->path_cache;

	if (cache != NULL || ++b->lookup_nr != LOOKUPS_MIN)
		return cache;
	uuid_unparse_lower(b->uuid, uuid);
	if (daos_cont_open(b->poh, uuid, DAOS_COO_RO, &b->path_cache_coh, NULL, NULL) != 0)
		return NULL;
	if (dfs_path_cache_mount(b->poh, b->path_cache_coh, &cache) == 0)
		b->path_cache = cache;
	else
		daos_cont_close(b->path_cache_coh, NULL);
	return cache;
}

static bool
bucket_is_evicted(const struct bucket *b)
{
	return dc_cont_evicted(b->coh) ||
	       (b->path_cache != NULL && dc_cont_evicted(b->path_cache_coh));
}

static struct bucket **
find_locked(struct buckets *all, const struct user *user, const char *name)
{
	struct bucket **at = &all->first;

	while (*at != NULL && ((*at)->user != user || strcmp((*at)->name, name) != 0))
		at = &(*at)->next;
	return at;
}

/* Take a bucket out of the list, so that new requests no longer find it. The caller gets a
 * reference. */
static struct bucket *
unlist_locked(struct bucket **at)
{
	struct bucket *b = *at;

	if (b != NULL) {
		*at = b->next;
		b->listed = false;
		b->user_nr++;
	}
	return b;
}

/* Return the user's listed bucket of that name, with a reference. If there is none, `fresh` is
 * listed and returned, unless it is NULL. */
static struct bucket *
bucket_share(struct buckets *all, const struct user *user, const char *name, struct bucket *fresh)
{
	struct bucket *evicted = NULL;
	struct bucket **at, *b;

	pthread_mutex_lock(&all->lock);
	at = find_locked(all, user, name);
	if (*at != NULL && bucket_is_evicted(*at)) {
		evicted = unlist_locked(at);
		at = find_locked(all, user, name);
	}
	if (*at != NULL) {
		(*at)->user_nr++;
	} else if (fresh != NULL) {
		*at = fresh;
		fresh->listed = true;
		pthread_cond_signal(&all->opened);
	}
	b = *at;
	pthread_mutex_unlock(&all->lock);
	bucket_putp(&evicted);
	return b;
}

static bool
bucket_is_current(struct bucket *b)
{
	daos_prop_t *prop = must(daos_prop_alloc(1));
	uint64_t rights = 0;
	bool same;

	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LABEL;
	same = daos_cont_query(b->coh, NULL, prop, NULL) == 0 &&
	       equal(prop->dpp_entries[0].dpe_str, b->name);
	daos_prop_free(prop);
	return same && user_rights_in(b->user, b->coh, &rights) == 0 && rights == b->rights;
}

/* Return whether the open bucket still has its name, and its user the same rights. A handle
 * outlives a change of its container's label or ACL, and steady requests keep it open for ever. If
 * either has changed or cannot be read, the bucket leaves the list, and new requests open the
 * container by its label. */
static bool
name_confirm(struct buckets *all, struct bucket *b)
{
	struct bucket *renamed = NULL;
	uint64_t now_ns = monotonic_ns();
	bool current;

	pthread_mutex_lock(&all->lock);
	current = now_ns < b->named_ns + LABEL_TRUSTED_MS * MS_NS;
	pthread_mutex_unlock(&all->lock);
	if (current)
		return true;
	current = bucket_is_current(b);
	pthread_mutex_lock(&all->lock);
	if (current)
		b->named_ns = max(b->named_ns, now_ns);
	else if (b->listed)
		renamed = unlist_locked(find_locked(all, b->user, b->name));
	pthread_mutex_unlock(&all->lock);
	bucket_putp(&renamed);
	return current;
}

int
bucket_get(struct gateway *gw, const struct user *user, const char *name,
	   struct bucket **ret_bucket)
{
	struct bucket *fresh;
	int rc;

	*ret_bucket = bucket_share(gw->buckets, user, name, NULL);
	if (*ret_bucket != NULL && name_confirm(gw->buckets, *ret_bucket))
		return 0;
	bucket_putp(ret_bucket);
	rc = bucket_open(gw, user, name, DAOS_COO_RW, &fresh);
	if (rc != 0)
		return rc;
	*ret_bucket = bucket_share(gw->buckets, user, name, fresh);
	if (*ret_bucket != fresh)
		bucket_close(fresh);
	return 0;
}

void
bucket_putp(struct bucket **bucket)
{
	struct bucket *b = steal_ptr(*bucket);
	bool last;

	if (b == NULL)
		return;
	pthread_mutex_lock(&b->gw->buckets->lock);
	b->used_ns = monotonic_ns();
	last = --b->user_nr == 0 && !b->listed;
	pthread_mutex_unlock(&b->gw->buckets->lock);
	if (last)
		bucket_close(b);
}

static bool
close_one_idle(struct buckets *all, uint64_t idle_ns)
{
	CLEANUP(bucket_putp)
	struct bucket *b = NULL;
	struct bucket **at = &all->first;

	pthread_mutex_lock(&all->lock);
	while (*at != NULL && ((*at)->user_nr > 0 || monotonic_ns() - (*at)->used_ns < idle_ns))
		at = &(*at)->next;
	b = unlist_locked(at);
	pthread_mutex_unlock(&all->lock);
	return b != NULL;
}

static void *
closer_run(void *arg)
{
	struct gateway *gw = arg;
	struct buckets *all = gw->buckets;

	for (;;) {
		bool has_cursors = cursors_expire(gw->cursors);

		pthread_mutex_lock(&all->lock);
		while (all->first == NULL && !has_cursors)
			pthread_cond_wait(&all->opened, &all->lock);
		pthread_mutex_unlock(&all->lock);
		sleep(1);
		while (close_one_idle(all, BUCKET_IDLE_S * SECOND_NS))
			;
	}
	return NULL;
}

int
buckets_start(struct gateway *gw)
{
	struct buckets *all = must(calloc(1, sizeof(*all)));
	pthread_t thread;
	int rc = pool_connect(&gw->conf, &all->poh);

	pthread_mutex_init(&all->lock, NULL);
	pthread_cond_init(&all->opened, NULL);
	gw->buckets = all;
	return rc != 0 ? rc : daos_errno2der(pthread_create(&thread, NULL, closer_run, gw));
}

void
buckets_stop(struct gateway *gw)
{
	while (close_one_idle(gw->buckets, 0))
		;
	daos_pool_disconnect(pool_handle(gw->buckets), NULL);
}

int
bucket_attr_set(struct bucket *b, const char *name, const char *value)
{
	size_t len = strlen(value);
	int rc = len > 0 ? daos_cont_set_attr(b->coh, 1, &name, (const void *[]){value}, &len, NULL)
			 : daos_cont_del_attr(b->coh, 1, &name, NULL);

	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

/* --- listing, creating and destroying --- */

static int
list_in(daos_handle_t poh, void *labels)
{
	CLEANUP(freep)
	struct daos_pool_cont_info *conts = NULL;
	daos_size_t nr = 0;
	int rc;

	do {
		nr += 64;
		conts = must(reallocarray(conts, nr, sizeof(*conts)));
		rc = daos_pool_list_cont(poh, &nr, conts, NULL);
	} while (rc == -DER_TRUNC);
	for (daos_size_t i = 0; rc == 0 && i < nr; i++)
		pairs_add(labels, conts[i].pci_label, "");
	pairs_sort(labels);
	return rc;
}

int
buckets_list(struct gateway *gw, struct pairs *labels)
{
	return daos_der2errno(pool_call(gw, list_in, labels));
}

static int
destroy_in(daos_handle_t poh, void *arg)
{
	const struct bucket *b = arg;
	char uuid[UUID_STR_LEN];

	uuid_unparse_lower(b->uuid, uuid);
	return daos_cont_destroy(poh, uuid, true, NULL);
}

/* The user becomes the owner, and the gateway keeps the rights that it needs to serve. */
static int
bucket_hand_over(const struct bucket *b)
{
	const struct user *u = b->user;
	CLEANUP(text_fini)
	struct text entry = {0};
	struct daos_acl *acl = NULL;
	int rc;

	text_printf(&entry, "A::%s@:rwdtTao", b->gw->conf.owner);
	rc = daos_acl_from_strs((const char *[]){entry.s}, 1, &acl);
	if (rc == 0)
		rc = daos_cont_update_acl(b->coh, acl, NULL);
	daos_acl_free(acl);
	return rc != 0 ? rc
		       : daos_errno2der(dfs_cont_set_owner(b->coh, (char *)u->who.user, u->ids.uid,
							   (char *)u->group, u->ids.gid));
}

static int
create_in(daos_handle_t poh, void *arg)
{
	struct bucket *b = arg;
	daos_size_t nr = 0;
	/* libdfs would hide an evicted handle behind EINVAL. */
	int rc = daos_pool_list_cont(poh, &nr, NULL, NULL);

	if (rc == 0)
		rc = daos_errno2der(
		    dfs_cont_create_with_label(poh, b->name, NULL, &b->uuid, &b->coh, NULL));
	if (rc != 0)
		return rc;
	if (b->user != NULL && b->user->ids.uid != geteuid())
		rc = bucket_hand_over(b);
	daos_cont_close(b->coh, NULL);
	if (rc != 0)
		destroy_in(poh, b);
	return rc;
}

int
bucket_create(struct gateway *gw, const struct user *user, const char *name)
{
	struct bucket b = {.gw = gw, .user = user};

	snprintf(b.name, sizeof(b.name), "%s", name);
	return user_may(user, DAOS_ACL_PERM_CREATE_CONT)
		   ? daos_der2errno(pool_call(gw, create_in, &b))
		   : EPERM;
}

static int
bucket_check_removable(struct bucket *b)
{
	daos_anchor_t anchor = {0};
	int nr = 0, rc = daos_cont_list_snap(b->coh, &nr, NULL, NULL, &anchor, NULL);

	if ((b->rights & DAOS_ACL_PERM_DEL_CONT) == 0 && !user_may(b->user, DAOS_ACL_PERM_DEL_CONT))
		return EPERM;
	if (rc != 0 || nr > 0)
		return rc != 0 ? daos_der2errno(rc) : EMLINK;
	return root_check_empty(b);
}

/* Take one bucket of that name, of any user, out of the list. Returns false if there is none. */
static bool
bucket_forget(struct buckets *all, const char *name)
{
	CLEANUP(bucket_putp)
	struct bucket *b = NULL;
	struct bucket **at = &all->first;

	pthread_mutex_lock(&all->lock);
	while (*at != NULL && strcmp((*at)->name, name) != 0)
		at = &(*at)->next;
	b = unlist_locked(at);
	pthread_mutex_unlock(&all->lock);
	return b != NULL;
}

/* The exclusive handle keeps every writer away between the last check and the end. Getting it takes
 * until the other gateways have closed their idle handles. */
int
bucket_destroy(struct gateway *gw, const struct user *user, const char *name)
{
	uint64_t until_ns = monotonic_ns() + (BUCKET_IDLE_S + 3) * SECOND_NS;
	CLEANUP(bucket_putp)
	struct bucket *b = NULL;
	int rc = bucket_get(gw, user, name, &b);

	if (rc == 0)
		rc = bucket_check_removable(b);
	bucket_putp(&b);
	if (rc != 0)
		return rc;
	do {
		while (bucket_forget(gw->buckets, name) && monotonic_ns() < until_ns)
			;
		rc = bucket_open(gw, user, name, DAOS_COO_EX, &b);
	} while (rc == EBUSY && monotonic_ns() < until_ns && dc_sleep(RETRY_MS * MS_NS) == 0);
	if (rc == 0)
		rc = bucket_check_removable(b);
	return rc != 0 ? rc : daos_der2errno(pool_call(gw, destroy_in, b));
}
