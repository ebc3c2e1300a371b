/*
 * Owners and modes that a copy cannot or must not have. The account of a back end may own
 * every file there, the top of a backup is private, and root's backup has no set-id bits. The
 * manifest records the true ones, and a restore takes them from there.
 */
#include "mover/copy.h"

struct record_owner
owner_to_record(const struct attr_pair *p)
{
	const struct fs_traits *dst = &fs_can(p->copy->dst_fs);
	const struct stat *st = p->st;

	if (!dst->renames || (!dst->has_account && attrs_wanted(p).st_mode == st->st_mode))
		return (struct record_owner){0};
	return (struct record_owner){
	    .known = true, .uid = st->st_uid, .gid = st->st_gid, .mode = st->st_mode & ALLPERMS};
}

bool
owner_differs(struct record_owner recorded, const struct stat *st)
{
	return recorded.known && (recorded.uid != st->st_uid || recorded.gid != st->st_gid ||
				  recorded.mode != (st->st_mode & ALLPERMS));
}

/* Whoever can write the source could plant a program that runs as root, or a node for a disk. A
 * restore in place and a move give a container only what it had. */
bool
privileges_are_withheld(const struct attr_pair *p)
{
	const struct copy *c = p->copy;
	const struct fs_node *src = &p->dir->src;

	if (c->mover->opt.keep_set_id || copy_is_in_place(c) || !fs_can(c->dst_fs).renames)
		return false;
	if (fs_can(src->fs).is_far ||
	    (!copy_backs_up(c) && p->record != NULL && p->record->owner.known))
		return true;
	return fs_uid(c->dst_fs) == 0 &&
	       (c->mode != COPY_PLAIN || !FS_CALL(src->fs, is_trusted, false, src));
}

/* A restore in place writes into the backup itself, which must stay its account's. */
void
owner_restore(const struct copy *c, struct record_owner recorded, struct stat *st)
{
	if (!recorded.known || copy_backs_up(c) || copy_is_in_place(c))
		return;
	st->st_uid = recorded.uid;
	st->st_gid = recorded.gid;
	st->st_mode = (st->st_mode & S_IFMT) | recorded.mode;
}
