/*
 * Owners and modes in a manifest. An ordinary account at a second site owns every file there, so a
 * backup to another system records them, and a restore takes them from the records.
 */
#include "mover/remote/remote.h"
#include "mover/copy.h"

struct record_owner
owner_to_record(const struct copy *c, const struct stat *st)
{
	if (c->dst_fs->remote == NULL)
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

static void
owners_missing_notice(struct copy *c, const struct fs *backup)
{
	if (backup->remote != NULL && remote_hello(backup->remote)->uid != 0 &&
	    !atomic_exchange(&c->told_of_owners, true))
		copy_notice(c, &(struct copy_dir){.path = ""}, "",
			    "the backup does not record owners and groups, because an earlier "
			    "release wrote it; its next run adds them");
}

/* Whoever controls the other site could plant a program that runs as root here. The move is exempt,
 * because a site moves its own data. */
bool
privileges_are_withheld(const struct copy *c, const struct fs *src, const struct record *r)
{
	return !c->mover->opt.keep_set_id && !copy_moves(c) && !copy_backs_up(c) &&
	       !copy_is_in_place(c) && (src->remote != NULL || (r != NULL && r->owner.known));
}

/* A device node would give its owner, or everybody, a disk of this machine. */
bool
item_is_withheld(const struct copy_item *item)
{
	const mode_t mode = item->entry->st.st_mode;

	if ((!S_ISCHR(mode) && !S_ISBLK(mode)) ||
	    !privileges_are_withheld(item->copy, item->dir->src.fs, item->record))
		return false;
	copy_notice(item->copy, item->dir, item->entry->name,
		    "the copy gets no device nodes" SET_ID_ADVICE);
	return true;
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

void
item_owner_restore(const struct copy_item *item, struct stat *st)
{
	struct copy *c = item->copy;
	const struct fs *src = item->dir->src.fs;

	if (item->record != NULL) {
		owner_restore(c, item->record->owner, st);
		if (!item->record->owner.known && (c->action == COPY_CHECKS || !copy_backs_up(c)))
			owners_missing_notice(c, c->action == COPY_CHECKS ? c->dst_fs : src);
	}
	if (!S_ISREG(st->st_mode) || !privileges_are_withheld(c, src, item->record))
		return;
	if ((st->st_mode & (S_ISUID | S_ISGID)) != 0 &&
	    (attrs_wanted(c, st).st_mode & (S_ISUID | S_ISGID)) != 0)
		copy_notice(c, item->dir, item->entry->name,
			    "the copy gets no set-id bits" SET_ID_ADVICE);
	st->st_mode &= ~(S_ISUID | S_ISGID);
}
