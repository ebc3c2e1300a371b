/*
 * For a rename the kernel looks both names up. If another client makes the same rename in between,
 * both lead to one inode, and the kernel reports success without a request.
 *
 * A lookup that finds a file under a new name therefore answers with a second id. The kernel takes
 * that for another file, and sends the rename. Any request for the second id gets ESTALE, and the
 * kernel repeats its call. Such a request also proves that a lookup has had the lock of the new
 * name's directory, which a rename holds from its first lookup on. The file gets its own id again.
 * So does any other file that arrives in that directory, unless the kernel may have used one of its
 * names since then. The name also counts as contested (gone.c), because the kernel repeats a call
 * only once.
 *
 * A descriptor with O_PATH or a file handle would keep the second id. A caller that is known not to
 * rename to that name is therefore spared it. An unknown one gets ESTALE for a directory at once.
 *
 * Other lookups can come between the two of a rename, and make its target look like the last name
 * of a directory, or like a further link. Once either has had two names, the target of a known
 * rename therefore always gets a second id.
 *
 * The last second id stands for no file. It is the placeholder of the libraries' lazy descriptors.
 */
#include "posix/fuse/names/second_id.h"

#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>

#include "posix/fuse/names/gone.h"
#include "posix/fuse/names/moved.h"
#include "posix/fuse/ops/ops.h"

enum { SLOT_NR = 4096 };
#define SECOND_ID_BITS 0xffffffff00000000ULL
#define PLACEHOLDER_ID UINT64_MAX

/* A slot that is used again, or a takeover, only costs a further ESTALE. */
static struct slot_of_id {
	_Atomic fuse_ino_t second, first, dir;
	_Atomic uint64_t name_hash, named_ns, given_ns;
	_Atomic uint16_t name_slot;
} slots[SLOT_NR];
static _Atomic uint32_t second_nr;

void
name_note_lost(const struct node *dir, const char *name)
{
	struct node *n;

	while ((n = node_by_name(dir, name)) != NULL) {
		if (S_ISDIR(n->mode))
			n->lost_from = node_id(dir);
		n->name_lost = true;
		node_named(n, NULL, NULL);
		node_forget(n, 1);
	}
}

/* A concurrent call may store an earlier time, which only costs a second id. */
void
second_id_note_lock(struct node *dir, uint64_t ns)
{
	if (S_ISDIR(dir->mode) && ns > dir->locked_ns)
		dir->locked_ns = ns;
}

/* May a rename that has the lock of dir have found its source to be n? */
static bool
may_be_source(const struct node *n, const struct node *dir)
{
	return S_ISDIR(n->mode) || n->name_until_ns >= dir->locked_ns;
}

/* The kernel itself refuses to move a directory to another parent during a rename (moved.c). */
static bool
has_new_name(struct node *n, const struct node *dir, uint64_t hash)
{
	bool is_new;

	node_lock(n);
	is_new = n->name_hash != 0 ? n->name_hash != hash : n->name_lost;
	if (S_ISDIR(n->mode) && n->dir_name != NULL)
		is_new &= same_oid(n->dir_name->parent, dir->obj->oid);
	else if (S_ISDIR(n->mode) && n->name_lost)
		is_new &= n->lost_from == node_id(dir);
	node_unlock(n);
	return is_new && n->cleared_name != hash;
}

/* Does a file with hard links still have the name that the kernel was last given? */
static bool
keeps_last_name(struct node *n)
{
	char name[DFS_MAX_NAME + 1];
	daos_obj_id_t parent = {0};
	struct dfs_entry e;
	struct node *dir;
	bool keeps;

	node_lock(n);
	if (!S_ISDIR(n->mode) && n->dir_name != NULL) {
		parent = n->dir_name->parent;
		snprintf(name, sizeof(name), "%s", n->dir_name->text);
	}
	node_unlock(n);
	if (daos_obj_id_is_nil(parent))
		return false;
	dir = node_by_oid(n->vol, parent);
	if (dir == NULL)
		return true; /* the kernel would not forget the directory of a rename */
	keeps = dfs_entry_get(n->vol->dfs, dir->obj, name, &e) == 0 && same_oid(e.oid, n->obj->oid);
	node_forget(dir, 1);
	return keeps;
}

static void
reply_second(fuse_req_t req, const struct node *dir, const char *name, struct node *n)
{
	const uint32_t nr = second_nr++ % UINT32_MAX;
	struct fuse_entry_param e = {.ino = SECOND_ID_BITS | nr};
	struct slot_of_id *slot = &slots[nr % SLOT_NR];

	slot->second = 0;
	slot->first = node_id(n);
	slot->dir = node_id(dir);
	slot->name_hash = name_hash(dir, name);
	slot->name_slot = name_slot(name);
	slot->named_ns = n->named_ns;
	slot->given_ns = dfuse_now_ns();
	slot->second = e.ino;
	node_stat_known(n, &e.attr);
	fuse_reply_entry(req, &e);
}

/* The kernel would detach such a mount when its name gets another id. */
static bool
may_be_mounted_on(const struct dfuse *d, const char *name)
{
	const size_t top_len = strlen(d->conf.mountpoint);
	FILE *f = setmntent("/proc/self/mounts", "re");
	char line[2 * PATH_MAX];
	bool found = false;
	struct mntent m;

	if (f == NULL)
		return false;
	while (!found && getmntent_r(f, &m, line, sizeof(line)) != NULL)
		found = strncmp(m.mnt_dir, d->conf.mountpoint, top_len) == 0 &&
			m.mnt_dir[top_len] == '/' && strcmp(strrchr(m.mnt_dir, '/') + 1, name) == 0;
	endmntent(f);
	return found;
}

/* Is the caller known to rename something to this name, and may the kernel have n under another? */
static bool
is_target(const struct node *dir, const char *name, struct node *n)
{
	const uint64_t hash = name_hash(dir, name);
	struct stat st;

	if (n->name_hash != 0 ? n->name_hash != hash : n->name_lost)
		n->has_moved = true;
	if (!n->has_moved || n->cleared_name == hash || !others_may_write(n->vol))
		return false;
	node_stat_known(n, &st);
	return (S_ISDIR(st.st_mode) || st.st_nlink > 1) &&
	       caller_renames_to(n->vol->d, S_ISDIR(st.st_mode) ? dir : NULL, dir, name) > 0 &&
	       !may_be_mounted_on(n->vol->d, name);
}

/* The kernel does not repeat the last lookup of mkdir() and its like after ESTALE. With a second id
 * it has no directory to move, and gives EEXIST. */
static bool
is_in_the_way(const struct node *dir, const char *name, struct node *n)
{
	const uint64_t hash = name_hash(dir, name);

	return S_ISDIR(n->mode) && n->cleared_name != hash &&
	       (moved_may_be_elsewhere(n, dir) || has_new_name(n, dir, hash)) &&
	       caller_creates(n->vol->d, name) && !may_be_mounted_on(n->vol->d, name);
}

bool
second_id_lookup(fuse_req_t req, struct node *dir, const char *name, struct node *n)
{
	const uint64_t hash = name_hash(dir, name);
	struct node *replaced;
	int renames = -1;

	if (n->vol != dir->vol || n->vol->dfs->epoch != 0)
		return false;
	if (is_target(dir, name, n) || is_in_the_way(dir, name, n)) {
		reply_second(req, dir, name, n);
		return true;
	}
	if (!has_new_name(n, dir, hash) || !may_be_source(n, dir))
		return false;
	/* The kernel checks an entry that it has without a lock, and then asks again. */
	replaced = node_by_name(dir, name);
	if (replaced != NULL)
		node_forget(replaced, 1);
	else if (!S_ISREG(n->mode) || !name_may_be_former(dir, name))
		renames = caller_renames_to(n->vol->d, NULL, NULL, name);
	if (renames == 0 || replaced == n || keeps_last_name(n))
		return false;
	name_note_lost(dir, name);
	if (renames > 0 || !S_ISDIR(n->mode)) {
		reply_second(req, dir, name, n);
		return true;
	}
	if (replaced == NULL)
		n->cleared_name = hash;
	fuse_reply_err(req, ESTALE);
	return true;
}

void
placeholder_lookup(fuse_req_t req)
{
	fuse_reply_entry(
	    req, &(struct fuse_entry_param){.ino = PLACEHOLDER_ID, .attr.st_mode = S_IFREG});
}

/* Record what a request for this id proves. Returns the node with a reference, or NULL. */
static struct node *
first_get(struct dfuse *d, fuse_ino_t id)
{
	struct slot_of_id *slot = &slots[(uint32_t)id % SLOT_NR];
	const fuse_ino_t first = slot->first, dir_id = slot->dir;
	const uint64_t hash = slot->name_hash, named_ns = slot->named_ns, given_ns = slot->given_ns;
	struct node *n, *dir;

	if (slot->second != id)
		return NULL;
	dir = node_by_id(d, dir_id);
	if (dir != NULL) {
		second_id_note_lock(dir, given_ns);
		node_forget(dir, 1);
	}
	n = node_by_id(d, first);
	if (n != NULL && n->named_ns == named_ns) /* or else a later rename may be under way */
		n->cleared_name = hash;
	return n;
}

/* The repeated call must not find its file gone. */
static int
second_id_error(struct dfuse *d, fuse_ino_t id)
{
	const struct slot_of_id *slot = &slots[(uint32_t)id % SLOT_NR];

	return slot->second == id ? name_contest(d, slot->name_slot) : ESTALE;
}

int
second_id_admit(struct dfuse *d, const struct fuse_in_header *in, bool *ret_is_second)
{
	const fuse_ino_t id = in->opcode == FUSE_LINK
				  ? ((const struct fuse_link_in *)(in + 1))->oldnodeid
				  : in->nodeid;
	struct node *n;

	*ret_is_second = (id & SECOND_ID_BITS) == SECOND_ID_BITS && node_of(d, id) == NULL;
	if (!*ret_is_second || in->opcode == FUSE_GETATTR)
		return 0;
	n = first_get(d, id);
	if (n != NULL)
		node_forget(n, 1);
	return second_id_error(d, id);
}

/* The kernel repeats a call only once, and an open asks for the attributes first. It opens a pipe
 * or enters a directory without a further request, so those get the error here. */
void
second_id_getattr(fuse_req_t req, fuse_ino_t id)
{
	struct node *n = first_get(dfuse_of(req), id);
	struct stat st;

	if (id == PLACEHOLDER_ID) {
		/* The kernel marks an inode as bad when its type changes. */
		fuse_reply_attr(req, &(struct stat){.st_mode = S_IFDIR}, 0);
	} else if (n != NULL && S_ISREG(n->mode) && dfs_ostat(n->vol->dfs, n->obj, &st) == 0) {
		node_stat_known(n, &st);
		fuse_reply_attr(req, &st, 0);
	} else {
		fuse_reply_err(req, second_id_error(dfuse_of(req), id));
	}
	if (n != NULL)
		node_forget(n, 1);
}
