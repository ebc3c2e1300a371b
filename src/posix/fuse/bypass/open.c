/*
 * The kernel divides an open() into a lookup, a check of the permissions and an open request. A
 * library's mailbox shows that they belong to one call, so only the first has to ask the servers.
 *
 * That lookup can also create the file. The kernel runs the lookups of a directory in parallel,
 * whereas it holds the directory's lock for the whole of a create request.
 */
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"

#define CHECK_S 0.01 /* for the kernel's check of the permissions */

/* A file that a lookup has opened. Whoever has taken it out of its place owns it. */
struct early_open {
	uint64_t claim;
	uint32_t call_nr;
	dfs_obj_t *obj;
	uint64_t asked_ns; /* 0: the open request has to ask again */
	bool has_attrs;    /* the kernel has got time for attributes that no delegation covers */
};

static struct early_open *_Atomic *
place_of(struct dfuse *d, const struct il_mailbox *mailbox)
{
	return &d->bypass.early_opens[mailbox - d->bypass.shared->mailboxes];
}

static void
early_free(struct early_open *e)
{
	if (e != NULL)
		dfs_release(e->obj);
	free(e);
}

/* NULL unless it belongs to the mailbox's present call. */
static struct early_open *
early_take(struct dfuse *d, const struct il_mailbox *mailbox)
{
	struct early_open *e = mailbox != NULL && *place_of(d, mailbox) != NULL
				   ? atomic_exchange(place_of(d, mailbox), NULL)
				   : NULL;

	if (e == NULL || (e->claim == mailbox->claim && e->call_nr == mailbox->call_nr &&
			  il_claim_holds(e->claim)))
		return e;
	early_free(e);
	return NULL;
}

static void
early_put(struct dfuse *d, const struct il_mailbox *mailbox, struct early_open *e)
{
	if (e != NULL)
		early_free(atomic_exchange(place_of(d, mailbox), e));
}

bool
bypass_early_opens_end(struct dfuse *d, bool all)
{
	bool left = false;

	for (uint32_t i = 0; i < IL_MAILBOX_NR; i++) {
		if (d->bypass.early_opens[i] == NULL)
			continue;
		if (all || !il_claim_holds(d->bypass.shared->mailboxes[i].claim))
			early_free(atomic_exchange(&d->bypass.early_opens[i], NULL));
		else
			left = true;
	}
	return left;
}

/* --- the lookup --- */

static bool
is_shared(struct node *dir)
{
	return dir->shared &&
	       !dfs_name_trust(dir->obj, NULL, dir->obj->oid, &(struct dfs_trust){0});
}

static bool
creates_in(fuse_req_t req, const struct node *dir, enum il_purpose purpose)
{
	const struct il_mailbox *mailbox = bypass_opener(req);
	const struct dfuse *d = dfuse_of(req);

	return mailbox != NULL && mailbox->purpose == purpose &&
	       mailbox->creation.dir_ino == node_ino(dir) && dir->vol == d->home &&
	       d->bypass.names != NULL && others_may_write(dir->vol);
}

/* The library has checked the permissions in this call, so the entry is not read again. The time is
 * needed only under a delegation, where the answer spares other creators their request. */
bool
bypass_dir_refresh(fuse_req_t req, struct node *dir, uint64_t *asked_ns)
{
	if (!creates_in(req, dir, IL_CREATES))
		return false;
	dir->shared = !shared_lease_holds(&dir->vol->d->bypass.names->dfs,
					  shared_key_of(dir->obj->oid, "").index, il_now_ms());
	if (!dir->shared && dfs_obj_measure(dir->obj) == 0)
		node_count(dir);
	else
		*asked_ns = 0;
	return true;
}

bool
bypass_opens_early(fuse_req_t req, struct node *dir)
{
	const struct il_mailbox *mailbox = bypass_opener(req);

	return mailbox != NULL && (mailbox->call_nr & IL_CALL_NUMBERED) != 0 &&
	       dir->vol == dir->vol->d->home && dir->vol->dfs->epoch == 0 && is_shared(dir);
}

/* The library does not need the name, and would have to leave its removal to the kernel. */
bool
bypass_entry_fill(fuse_req_t req, struct node *dir, const char *name, struct node *n,
		  struct fuse_entry_param *ret_entry)
{
	if (!creates_in(req, dir, request_opcode() == FUSE_CREATE ? IL_INSERTS : IL_CREATES))
		return false;
	*ret_entry = node_entry(n);
	ret_entry->attr_timeout = node_stat(n, request_began_ns(), &ret_entry->attr);
	node_named(n, dir, name);
	return true;
}

/* Other calls reach a file that is new to the kernel only by a lookup, which replaces the time of
 * its attributes. */
void
bypass_reply_opened(fuse_req_t req, struct node *dir, const char *name, struct node *n,
		    dfs_obj_t *obj)
{
	const struct il_mailbox *mailbox = bypass_opener(req);
	struct early_open *e = mailbox != NULL ? malloc(sizeof(*e)) : NULL;
	struct dfuse *d = dfuse_of(req);
	struct fuse_entry_param entry;
	struct dfs_known known;
	bool is_new;

	dfs_obj_known(obj, &known);
	node_lock(n);
	is_new = n->told == 0 && !known.linked;
	node_unlock(n);
	if (e != NULL) {
		const bool whole = (known.e.flags & (E_SMALL | E_DELAYED)) == E_SMALL ||
				   mailbox->purpose == IL_CREATES;

		*e = (struct early_open){.claim = mailbox->claim,
					 .call_nr = mailbox->call_nr,
					 .obj = obj,
					 .asked_ns = whole ? request_began_ns() : 0};
		early_free(atomic_exchange(place_of(d, mailbox), NULL));
		tend_soon(d, false);
	} else {
		dfs_release(obj);
	}
	if (!is_new || !bypass_entry_fill(req, dir, name, n, &entry))
		entry_fill(dir, name, n, request_began_ns(), &entry);
	if (e != NULL && is_new && entry.entry_timeout == 0 && entry.attr_timeout == 0) {
		entry.attr_timeout = CHECK_S;
		e->has_attrs = true;
	}
	early_put(d, mailbox, e);
	if (fuse_reply_entry(req, &entry) == -ENOENT)
		node_forget(n, 1);
}

/* Only the kernel's own create request is checked against losses. EINTR is an error that leaves
 * the kernel's entry in place. */
static void
lookup_create(fuse_req_t req, struct node *dir, const char *name, struct il_creation *c, bool known)
{
	struct dfs_new what = {.mode = S_IFREG | (c->mode & 0777), .owner.umask = c->umask};
	struct dfuse *d = dfuse_of(req);
	const bool refuses = known || d->holder_nr > 0 || d->lost_nr > 0 || dir->vol->refusal.is_on;
	int rc = refuses && !request_is_repeated() ? EBUSY : repeat_admit_change(d);
	dfs_obj_t *obj;
	struct node *n;

	if (rc == 0)
		rc = node_make(req, dir, name, &what, &n, &obj);
	if (rc != 0) {
		c->err = rc;
		fuse_reply_err(req, EINTR);
		return;
	}
	bypass_uncache(dir);
	c->ino = node_ino(n);
	bypass_reply_opened(req, dir, name, n, obj);
}

/* The kernel looks the name up again if it had an entry for another file, or after ESTALE. */
static bool
lookup_again(fuse_req_t req, struct node *dir, const char *name, const struct il_mailbox *mailbox)
{
	struct early_open *e = early_take(dfuse_of(req), mailbox);
	struct node *n;

	if (e == NULL || node_of_obj(dir->vol, e->obj, &n) != 0) {
		early_free(e);
		return false;
	}
	bypass_reply_opened(req, dir, name, n, e->obj);
	free(e);
	return true;
}

bool
bypass_lookup(fuse_req_t req, struct node *dir, const char *name)
{
	struct il_mailbox *mailbox = bypass_opener(req);
	struct node *known;

	if (mailbox == NULL || mailbox->purpose < IL_INSERTS ||
	    mailbox->creation.dir_ino != node_ino(dir) ||
	    strncmp(mailbox->creation.name, name, NAME_MAX + 1) != 0)
		return false;
	if (mailbox->purpose == IL_INSERTS && !is_shared(dir))
		return false;
	known = node_by_name(dir, name);
	if (known != NULL)
		node_forget(known, 1);
	if (mailbox->purpose == IL_INSERTS) {
		/* ENOENT would make the kernel drop its entry, and unmount what is on it. */
		if (known != NULL || name_may_be_former(dir, name))
			return false;
		fuse_reply_err(req, ENOENT);
		return true;
	}
	if (mailbox->creation.err != 0 || dir->vol != dir->vol->d->home ||
	    dir->vol->d->bypass.names == NULL)
		return false;
	if (mailbox->creation.ino != 0)
		return lookup_again(req, dir, name, mailbox);
	lookup_create(req, dir, name, &mailbox->creation, known != NULL);
	return true;
}

/* --- the requests after it --- */

bool
bypass_is_fresh(fuse_req_t req, const struct node *n)
{
	const struct il_mailbox *mailbox = bypass_opener(req);
	struct early_open *e = early_take(dfuse_of(req), mailbox);
	bool fresh = e != NULL && e->obj->inode == n->obj->inode && e->asked_ns != 0;

	early_put(dfuse_of(req), mailbox, e);
	/* After a create request, the kernel checks the permissions of a file that is open. */
	return fresh || (mailbox != NULL && mailbox->object.ino == node_ino(n));
}

/* A call that was to create the name has met the kernel's entry for it. */
static bool
has_met_other(struct il_mailbox *mailbox, struct node *n)
{
	struct il_creation *c = &mailbox->creation;
	char name[NAME_MAX + 1] = "";
	bool met;

	if (mailbox->purpose != IL_CREATES || c->ino != 0 || c->err != 0)
		return false;
	memcpy(name, c->name, NAME_MAX);
	node_lock(n);
	met = n->name_hash == (il_name_hash(c->dir_ino, name) | 1);
	node_unlock(n);
	if (met)
		c->err = EBUSY;
	return met;
}

int
bypass_open_take(fuse_req_t req, struct node *n, dfs_obj_t **ret_obj, uint64_t *ret_asked_ns)
{
	struct il_mailbox *mailbox = bypass_opener(req);
	struct early_open *e = early_take(dfuse_of(req), mailbox);

	*ret_obj = NULL;
	*ret_asked_ns = 0;
	if (e == NULL || e->obj->inode != n->obj->inode) {
		early_free(e);
		return mailbox != NULL && has_met_other(mailbox, n) ? EINTR : 0;
	}
	if (e->has_attrs)
		node_attrs_drop(n);
	*ret_obj = e->obj;
	*ret_asked_ns = e->asked_ns;
	free(e);
	return 0;
}
