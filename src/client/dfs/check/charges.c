/*
 * Checks that each user of a shared container is charged for the right files.
 *
 * Each user has a project, and the targets charge an object to the project in its id. They charge a
 * directory entry to the project of its directory. If that directory has no project, libdfs also
 * stores a copy of the entry in an object of the user's project. That copy is called a stand-in
 * (../delegation/charge.h).
 *
 * The checker examines the entries whose project differs from that of their directory, and looks
 * for three faults:
 *
 * 1. An entry lacks its stand-in, or a stand-in has outlived its entry. A repair writes or removes
 * the stand-in.
 *
 * 2. The management service has no record of the user to whom a project belongs. A repair assigns
 * the project to the user who owns most of its files.
 *
 * 3. The project in a file's id is not that of the file's owner. This is only reported, because a
 * file has to be copied to get another id.
 */
#include <inttypes.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/check/checker.h"
#include "client/dfs/delegation/charge.h"
#include "client/quota/room.h"

enum { USER_NR = PROJECT_MAX + 1 - USER_PROJECT_MIN };

/* What the checker knows about the project of one user. */
struct user {
	char *name; /* the user's name, or NULL if the service has no record of the project */
	/* Who owns most of the project's names, by Boyer and Moore's majority vote, and that
	 * owner's lead in the vote. */
	uid_t owner;
	uint64_t lead_nr;
	/* How many stand-ins are missing, and how many have no name. */
	uint64_t missing_nr, surplus_nr;
};

struct stand_in {
	struct stand_in_key key; /* the first member */
	daos_obj_id_t object;
	bool has_name;
};

struct charges {
	struct user users[USER_NR];
	struct stand_in *v; /* sorted by key */
	size_t nr, room;
	daos_obj_id_t listed; /* the object whose stand-ins are being read */
	/* The owner of the container, who is charged for everything without a project. */
	const char *owner;
	bool has_wrong_user; /* a name counts for another user than its owner, or for none */
};

static struct user *
user_of(const struct walk *w, daos_obj_id_t oid)
{
	const uint32_t project = project_of(oid);

	return project >= USER_PROJECT_MIN ? &w->charges->users[project - USER_PROJECT_MIN] : NULL;
}

static int
user_note(uint32_t project, const char *name, const char *path, void *arg)
{
	struct charges *c = arg;

	if (project < USER_PROJECT_MIN)
		return 0;
	free(c->users[project - USER_PROJECT_MIN].name);
	return (c->users[project - USER_PROJECT_MIN].name = strdup(name)) != NULL ? 0 : -DER_NOMEM;
}

/* Get the owner of a name's file, or root if it is not known. */
static uid_t
owner_of(const struct walk *w, const struct dfs_found *f)
{
	struct dfs_entry e = *f->entry;

	return (e.flags & E_LINK) == 0 || link_inode_read(w->dfs, f->oid, &e) == 0 ? e.uid : 0;
}

/* --- stand-ins --- */

static int
key_cmp(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct stand_in_key));
}

static int
stand_in_note(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	struct charges *c = arg;

	if (dkey->iov_len != sizeof(struct stand_in_key))
		return 0;
	if (c->nr == c->room) {
		struct stand_in *more = reallocarray(c->v, 2 * c->room + 64, sizeof(*more));

		if (more == NULL)
			return ENOMEM;
		c->v = more;
		c->room = 2 * c->room + 64;
	}
	c->v[c->nr] = (struct stand_in){.object = c->listed};
	memcpy(&c->v[c->nr++].key, dkey->iov_buf, dkey->iov_len);
	return 0;
}

static int
stand_ins_list(struct walk *w)
{
	struct charges *c = w->charges;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < w->object_nr; i++) {
		c->listed = w->objects[i].oid;
		if (usage_is_stand_ins(c->listed) && usage_is_directory(c->listed))
			rc = dkeys_each(w->dfs, c->listed, stand_in_note, c);
	}
	if (c->nr > 0)
		qsort(c->v, c->nr, sizeof(*c->v), key_cmp);
	return rc;
}

struct charging {
	struct slot slot;
	daos_obj_id_t oid;
};

static int
value_charge(const char *akey, void *arg)
{
	const struct charging *c = arg;
	struct value v = {.akey = akey};
	int rc = xattr_read(c->slot, DAOS_TX_NONE, &v);

	if (rc == 0 && v.len > 0)
		rc = stand_in_change(c->slot, DAOS_TX_NONE, c->oid, &v, 0);
	free(v.buf);
	return rc;
}

/* Write the missing stand-in of an entry, with the entry's body and extended attributes. */
static int
stand_in_write(struct slot s, const struct dfs_entry *e)
{
	struct value body = {.akey = "body", .buf = calloc(1, DFS_SMALL_MAX), .len = 1};
	int rc = body.buf == NULL ? ENOMEM : 0;

	if (rc == 0 && S_ISLNK(e->mode) && e->body_len > 0) {
		body.len = e->body_len;
		rc = entry_read(s, DAOS_TX_NONE, &(struct entry_more){.body = body.buf},
				&(struct dfs_entry){0});
	}
	if (rc == 0)
		rc = stand_in_change(s, DAOS_TX_NONE, e->oid, &body, 0);
	free(body.buf);
	if (rc == 0 && (e->flags & E_XATTRS) != 0)
		rc = xattrs_each(s, DAOS_TX_NONE, value_charge, &(struct charging){s, e->oid});
	return rc;
}

static int
stand_in_check(struct walk *w, const struct dfs_found *f)
{
	const struct slot s = slot_in(f->parent->inode, f->name);
	const struct stand_in_key key = stand_in_key(s, f->oid);
	const struct charges *c = w->charges;
	struct stand_in *found =
	    c->nr > 0 ? bsearch(&key, c->v, c->nr, sizeof(*found), key_cmp) : NULL;

	if (found != NULL) {
		found->has_name = true;
		return 0;
	}
	user_of(w, f->oid)->missing_nr++;
	return is_asked(w, DFS_CHECK_REPAIRS) ? stand_in_write(s, f->entry) : 0;
}

static int
stand_in_drop(struct walk *w, struct stand_in *s)
{
	daos_handle_t oh;
	daos_key_t dkey;
	int rc;

	user_of(w, s->object)->surplus_nr++;
	if (!is_asked(w, DFS_CHECK_REPAIRS))
		return 0;
	rc = object_open(w->dfs, s->object, &oh);
	if (rc != 0)
		return rc;
	d_iov_set(&dkey, &s->key, sizeof(s->key));
	rc = daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL);
	daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

/* --- the accounts --- */

static enum dfs_walk_next
account_visit(struct dfs_walk *tree, struct dfs_found *f)
{
	struct walk *w = (struct walk *)tree;
	struct user *u = w->rc == 0 && f->entry != NULL ? user_of(w, f->oid) : NULL;
	uid_t owner;

	if (u == NULL || u == user_of(w, f->parent->oid))
		return names_walk_next(w, f);
	if (u->name == NULL && (owner = owner_of(w, f)) != 0) {
		u->owner = u->lead_nr == 0 ? owner : u->owner;
		u->lead_nr += u->owner == owner ? 1 : -1;
	}
	if (name_has_stand_in(f->parent->inode, f->oid))
		w->rc = stand_in_check(w, f);
	return names_walk_next(w, f);
}

/* Report a project for which the service knows no user. A repair assigns it to u->owner. */
static int
user_adopt(struct walk *w, struct user *u, uint32_t project)
{
	int rc = dc_user_name(u->owner, &u->name);

	if (rc != 0)
		return daos_der2errno(rc);
	walk_print(w, "The files of user %s have counted for no user", u->name);
	if (is_asked(w, DFS_CHECK_REPAIRS))
		rc = dc_cont_user_add(w->coh, project, u->name, "");
	if (rc != -DER_NO_PERM)
		return daos_der2errno(rc);
	walk_print(w, "That is not corrected: the container's owner has to run the repair");
	return 0;
}

static int
accounts_check(struct walk *w)
{
	struct charges *c = w->charges;
	uint64_t wrong_nr = 0;
	int rc = names_walk(w, account_visit);

	for (size_t i = 0; rc == 0 && i < c->nr; i++)
		rc = c->v[i].has_name ? 0 : stand_in_drop(w, &c->v[i]);
	for (uint32_t i = 0; rc == 0 && i < USER_NR; i++) {
		struct user *u = &c->users[i];

		wrong_nr += u->owner != 0 || u->missing_nr + u->surplus_nr > 0;
		if (u->owner != 0)
			rc = user_adopt(w, u, USER_PROJECT_MIN + i);
		if (rc == 0 && u->missing_nr + u->surplus_nr > 0)
			walk_print(w,
				   "User %s was charged for %" PRIu64
				   " files that are gone, and not for %" PRIu64 " that exist",
				   u->name ?: "(unknown)", u->surplus_nr, u->missing_nr);
	}
	if (rc == 0 && wrong_nr > 0)
		walk_print(
		    w,
		    is_asked(w, DFS_CHECK_REPAIRS)
			? "Number of accounts that were wrong = %" PRIu64
			: "Number of wrong accounts, which the flag relink corrects = %" PRIu64,
		    wrong_nr);
	return rc;
}

/* --- files that count for the wrong user --- */

/* Report a file that is charged to somebody other than its owner. Files without a project that have
 * the same owner as their directory are skipped, so that a whole tree is reported only once. */
static enum dfs_walk_next
owner_visit(struct dfs_walk *tree, struct dfs_found *f)
{
	struct walk *w = (struct walk *)tree;
	const struct user *u = user_of(w, f->oid);
	char *name = NULL;
	uid_t owner;

	if (w->rc != 0 || f->entry == NULL || project_of(f->parent->oid) != 0 ||
	    (u == NULL && project_of(f->oid) != 0) || (owner = owner_of(w, f)) == 0)
		return names_walk_next(w, f);
	f->own_sum = owner; /* a directory's entries find it in *sum */
	if (u == NULL && owner == *f->sum)
		return names_walk_next(w, f);
	w->rc = daos_der2errno(dc_user_name(owner, &name));
	if (w->rc == 0 && strcmp(name, u != NULL ? u->name ?: "" : w->charges->owner) != 0) {
		walk_print(w, "file of %s that counts for %s: %s", name,
			   u != NULL && u->name != NULL ? u->name : "no user", f->path);
		w->charges->has_wrong_user = true;
	}
	free(name);
	return names_walk_next(w, f);
}

static int
owners_check(struct walk *w)
{
	daos_prop_t *prop = daos_prop_alloc(1);
	int rc = prop == NULL ? ENOMEM : 0;

	if (rc == 0) {
		prop->dpp_entries->dpe_type = DAOS_PROP_CO_OWNER;
		rc = daos_der2errno(daos_cont_query(w->coh, NULL, prop, NULL));
	}
	if (rc == 0) {
		w->charges->owner = prop->dpp_entries->dpe_str;
		rc = names_walk(w, owner_visit);
	}
	daos_prop_free(prop);
	if (rc == 0 && w->charges->has_wrong_user)
		walk_print(
		    w, "Those files stay as they are, which is right after a chown and for files "
		       "from before user_directories. To charge an owner, run `daos filesystem "
		       "copy --src PATH --dst PATH.new` as root, and replace PATH with the copy");
	return rc;
}

int
charges_check(struct walk *w)
{
	struct charges *c;
	int rc;

	/* Nobody knows which names a damaged directory has. */
	if (!dc_cont_has_user_directories(w->coh) || w->n.damaged_dir_nr > 0 ||
	    is_pending(w, RESET_METADATA))
		return 0;
	c = w->charges = calloc(1, sizeof(*c));
	if (c == NULL)
		return ENOMEM;
	walk_print(w, "Comparing the accounts of users with their files");
	/* List the objects again, because the repair may have created an object for stand-ins. */
	rc = is_asked(w, DFS_CHECK_RELINK | DFS_CHECK_UNLINK)
		 ? objects_list(w) ?: objects_release(w)
		 : 0;
	if (rc == 0)
		rc = daos_der2errno(dc_cont_users_each(w->coh, user_note, c));
	if (rc == 0)
		rc = stand_ins_list(w);
	if (rc == 0)
		rc = accounts_check(w);
	if (rc == 0)
		rc = owners_check(w);
	for (uint32_t i = 0; i < USER_NR; i++)
		free(c->users[i].name);
	free(c->v);
	free(c);
	return rc;
}
