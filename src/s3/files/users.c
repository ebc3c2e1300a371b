/*
 * Looks up the Unix users as whom access keys act, and caches them with their groups and rights. A
 * user's record never changes and is never freed, so its address identifies it. A user whose groups
 * or rights in the pool have changed gets a new one.
 */
#include <grp.h>
#include <pwd.h>

#include "s3/files/files.h"

enum { TRUSTED_S = 5, PASSWD_BYTES = 16 << 10, POLL_NS = 200000 };

struct users {
	pthread_mutex_t lock;
	struct user *first; /* newest first */
};

struct users *
users_create(void)
{
	struct users *all = must(calloc(1, sizeof(*all)));

	pthread_mutex_init(&all->lock, NULL);
	return all;
}

static void
user_destroyp(struct user **user)
{
	struct user *u = *user;

	if (u == NULL)
		return;
	for (size_t i = 0; i < u->who.group_nr; i++)
		free((void *)u->who.groups[i]);
	free((void *)u->who.groups);
	free((void *)u->who.user);
	free((void *)u->ids.groups);
	free(u->name);
	free(u);
}

/* Look up the user's groups and their names. Returns false if a name cannot be read. That must be
 * an error, because an ACL can refuse access to a group. */
static bool
groups_resolve(struct user *u)
{
	gid_t *gids = NULL;
	char **names;
	int nr = 1;

	do
		gids = must(reallocarray(gids, nr, sizeof(*gids)));
	while (getgrouplist(u->name, u->ids.gid, gids, &nr) < 0);
	u->ids.groups = gids;
	u->ids.group_nr = nr;
	names = must(calloc(nr, sizeof(*names)));
	u->who.groups = (const char *const *)names;
	for (int i = 0; i < nr; i++) {
		int rc = daos_acl_gid_to_principal(gids[i], &names[u->who.group_nr]);

		if (rc != 0 && rc != -DER_NONEXIST)
			return false;
		u->who.group_nr += rc == 0;
		if (rc == 0 && gids[i] == u->ids.gid)
			u->group = names[u->who.group_nr - 1];
	}
	return true;
}

/* Returns the user, or NULL. */
static void *
resolver_run(void *arg)
{
	struct user *u = arg;
	struct passwd entry, *found = NULL;
	char buf[PASSWD_BYTES], *principal;

	if (getpwnam_r(u->name, &entry, buf, sizeof(buf), &found) != 0 || found == NULL ||
	    (entry.pw_uid == 0 && geteuid() != 0) ||
	    daos_acl_uid_to_principal(entry.pw_uid, &principal) != 0)
		return NULL;
	u->who.user = principal;
	u->ids.uid = entry.pw_uid;
	u->ids.gid = entry.pw_gid;
	return groups_resolve(u) ? u : NULL;
}

/* Look up the user on a thread of its own. A directory service may take long, and its library needs
 * more stack than a coroutine has. */
static int
user_resolve(struct user *u)
{
	void *found = NULL;
	pthread_t thread;

	if (pthread_create(&thread, NULL, resolver_run, u) != 0)
		return ENOMEM;
	while (pthread_tryjoin_np(thread, &found) == EBUSY)
		dc_sleep(POLL_NS);
	return found != NULL ? 0 : UNKNOWN_USER;
}

static int
pool_rights_read(daos_handle_t poh, void *arg)
{
	daos_prop_t *prop = must(daos_prop_alloc(3));
	struct daos_prop_entry *e = prop->dpp_entries;
	struct user *u = arg;
	int rc;

	e[0].dpe_type = DAOS_PROP_PO_ACL;
	e[1].dpe_type = DAOS_PROP_PO_OWNER;
	e[2].dpe_type = DAOS_PROP_PO_OWNER_GROUP;
	rc = daos_pool_query(poh, NULL, NULL, prop, NULL);
	if (rc == 0)
		u->pool_rights =
		    acl_pool_perms(e[0].dpe_val_ptr, e[1].dpe_str, e[2].dpe_str, &u->who);
	daos_prop_free(prop);
	return rc;
}

int
user_rights_in(const struct user *u, daos_handle_t coh, uint64_t *ret_rights)
{
	daos_prop_t *prop = NULL;
	int rc = u != NULL ? daos_cont_get_acl(coh, &prop, NULL) : 0;

	if (u == NULL)
		*ret_rights = DAOS_ACL_PERM_CONT_ALL;
	else if (rc == 0)
		*ret_rights = acl_cont_perms(
		    daos_prop_entry_get(prop, DAOS_PROP_CO_ACL)->dpe_val_ptr,
		    daos_prop_entry_get(prop, DAOS_PROP_CO_OWNER)->dpe_str,
		    daos_prop_entry_get(prop, DAOS_PROP_CO_OWNER_GROUP)->dpe_str, &u->who);
	daos_prop_free(prop);
	return rc;
}

static bool
user_is_same(const struct user *a, const struct user *b)
{
	bool same = a->ids.uid == b->ids.uid && a->ids.gid == b->ids.gid &&
		    a->pool_rights == b->pool_rights && a->ids.group_nr == b->ids.group_nr &&
		    a->who.group_nr == b->who.group_nr &&
		    memcmp(a->ids.groups, b->ids.groups, a->ids.group_nr * sizeof(gid_t)) == 0;

	for (size_t i = 0; same && i < a->who.group_nr; i++)
		same = equal(a->who.groups[i], b->who.groups[i]);
	return same;
}

static struct user *
find_locked(const struct users *all, const char *name)
{
	struct user *u = all->first;

	while (u != NULL && !equal(u->name, name))
		u = u->next;
	return u;
}

static int
user_read(struct gateway *gw, const char *name, struct user **ret_user)
{
	const uint64_t until_ns = monotonic_ns() + TRUSTED_S * SECOND_NS;
	CLEANUP(user_destroyp)
	struct user *fresh = must(calloc(1, sizeof(*fresh)));
	struct users *all = gw->users;
	int rc;

	fresh->name = must(strdup(name));
	rc = user_resolve(fresh);
	if (rc == 0)
		rc = daos_der2errno(pool_call(gw, pool_rights_read, fresh));
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&all->lock);
	*ret_user = find_locked(all, name);
	if (*ret_user == NULL || !user_is_same(*ret_user, fresh)) {
		fresh->next = all->first;
		*ret_user = all->first = steal_ptr(fresh);
	}
	(*ret_user)->until_ns = until_ns;
	pthread_mutex_unlock(&all->lock);
	return 0;
}

int
user_get(struct gateway *gw, const char *name, const struct user **ret_user)
{
	struct user *u;
	int rc = 0;

	*ret_user = NULL;
	if (*name == '\0')
		return 0;
	pthread_mutex_lock(&gw->users->lock);
	u = find_locked(gw->users, name);
	pthread_mutex_unlock(&gw->users->lock);
	if (u == NULL || monotonic_ns() > u->until_ns)
		rc = user_read(gw, name, &u);
	if (rc != 0)
		return rc;
	*ret_user = u;
	return user_may(u, DAOS_ACL_PERM_READ | DAOS_ACL_PERM_GET_PROP) ? 0 : EPERM;
}
