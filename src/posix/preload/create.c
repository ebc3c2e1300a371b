/*
 * open() with O_CREAT on a mount.
 *
 * A new file needs a durable request to the servers and a descriptor from the kernel. The library
 * makes the request, and then calls open(), which dfuse answers from the thread's mailbox. dfuse
 * also sets the directory's time then, so it must not hear of a request that may yet fail.
 *
 * The kernel holds the directory's lock only for its own part, so processes that create files in
 * one directory do not wait for each other's requests.
 */
#include <stdio.h>

#include "posix/preload/names.h"

struct creation {
	struct name *name;
	int dir_fd, flags; /* the call's */
	const char *path;
	mode_t mode;
	struct dfs_entry entry;
	struct opening opening;
	int fd;
};

/* Choose the file's object, and describe it in the mailbox. */
static int
announce(struct creation *c, const struct dfs_default_acl *acl)
{
	const struct name *n = c->name;
	struct dfs_new what = names_new(n, S_IFREG | c->mode);
	struct il_mailbox *mailbox;
	d_iov_t global;
	struct stat st;
	dfs_obj_t *obj;
	int err;

	err = libdfs.dfs_create_prepare_acl(n->dfs, n->parent, n->last, &what, acl, &c->entry, &obj,
					    &st);
	if (err != 0)
		return err;
	mailbox = mailbox_claim(n->mount, c->opening.tid, IL_IDLE);
	if (mailbox != NULL) {
		c->opening.mailboxes[c->opening.nr++] = mailbox;
		mailbox->change[0] = change_of(n);
		mailbox->change_nr = 1;
		d_iov_set(&global, mailbox->object.global, sizeof(mailbox->object.global));
		libdfs.dfs_obj_describe(n->dfs, obj, &global);
		atomic_store(&mailbox->purpose, IL_CREATES);
	}
	libdfs.dfs_release(obj);
	return mailbox != NULL ? 0 : PASS;
}

/* Anybody may remove the name as soon as it exists, so dfuse opens the file first. The top of the
 * mount needs no lookup, but this process may know it by another path. */
static bool
dfuse_opens(const struct creation *c)
{
	const struct name *n = c->name;
	char request[64];

	snprintf(request, sizeof(request), IL_XATTR_CREATES "%u", c->opening.tid % IL_MAILBOX_NR);
	return mount_ask((struct spot){AT_FDCWD, n->mount->info.path}, request, request, 1) == 0 ||
	       mount_ask(n->spot, request, request, 1) == 0;
}

/* Another process has made the kernel look the new name up. If that process has also removed it,
 * this call gets the removed file, and must not create a second one. */
static int
open_known(const struct creation *c)
{
	struct il_mailbox *mailbox = c->opening.mailboxes[0];
	int fd;

	if (mailbox->claim >> 32 != c->opening.tid || !il_claim_holds(mailbox->claim))
		return -1;
	atomic_store(&mailbox->purpose, IL_OPENS);
	fd = REAL(openat)(c->dir_fd, c->path, c->flags & ~(O_CREAT | O_EXCL), 0);
	if (fd >= 0 || (errno != ENOENT && errno != ESTALE) || mailbox->object.ino != 0)
		return fd;
	atomic_store(&mailbox->purpose, IL_CREATES);
	return REAL(openat)(c->dir_fd, c->path, c->flags | O_EXCL, c->mode);
}

static bool
default_acl_get(const struct name *n, struct dfs_default_acl *acl)
{
	struct dfs_known known;
	ssize_t len = 0;

	libdfs.dfs_obj_known(n->parent, &known);
	if ((known.e.flags & E_DEFAULT_ACL) != 0)
		len = mount_ask(n->spot, IL_XATTR_ACL, acl->bytes, sizeof(acl->bytes));
	acl->len = len;
	return len >= 0;
}

/* 0: this call has created the file, though c->fd may be -1. */
static int
create_work(struct name *n, void *arg)
{
	struct creation *c = arg;
	struct il_change change = change_of(n);
	struct dfs_default_acl acl;
	int err = default_acl_get(n, &acl) ? announce(c, &acl) : PASS;
	struct il_mailbox *mailbox = c->opening.mailboxes[0];
	struct dfs_proxy_open proxy;

	if (err != 0)
		return err;
	if (!dfuse_opens(c))
		return PASS;
	proxy = mailbox->proxy;
	if (mailbox->claim >> 32 != c->opening.tid)
		return PASS;
	err = libdfs.dfs_proxy_create(n->dfs, n->parent, n->last, &acl, &c->entry, &proxy);
	if (mailbox->claim >> 32 == c->opening.tid)
		mailbox->proxy = proxy;
	if (err != 0)
		return err;
	c->fd = REAL(openat)(c->dir_fd, c->path, c->flags | O_EXCL, c->mode);
	if (c->fd < 0) {
		change.time_ns = ns_of_time(c->entry.ctime);
		/* After dfuse's refusal the kernel has no entry that says the name is free. */
		if (errno == EINTR)
			change.name[0] = '\0';
		mount_changed(n->mount, n->spot, &change, 1);
		c->fd = open_known(c);
	}
	return 0;
}

/* The mount creates the file, without a lookup on the servers. After a refusal the caller makes
 * the program's own call. */
static bool
create_on_mount(const struct name *n, int dir_fd, const char *path, int flags, mode_t mode,
		int *ret)
{
	struct opening o = {.tid = (uint32_t)gettid(), .wanted = true, .nr = 1};
	struct il_mailbox *mailbox = o.mailboxes[0] = mailbox_claim(n->mount, o.tid, IL_IDLE);
	int saved_errno = errno;

	if (mailbox == NULL)
		return false;
	mailbox->change[0].dir.lo = n->stx.stx_ino;
	snprintf(mailbox->change[0].name, sizeof(mailbox->change[0].name), "%s", n->last);
	atomic_store(&mailbox->purpose, IL_INSERTS);
	*ret = REAL(openat)(dir_fd, path, flags | O_EXCL, mode);
	opening_end(&o, *ret);
	if (*ret < 0 &&
	    (errno == EIO || errno == EINTR)) /* it has waited, and may have been made */
		return true;
	errno = saved_errno;
	return *ret >= 0;
}

bool
names_create(int dir_fd, const char *path, int flags, mode_t mode, int *ret)
{
	bool exclusive = (flags & O_EXCL) != 0, done;
	int saved_errno = errno;
	struct creation c;
	struct name n;

	/* A name that has led to a file probably still does. */
	if ((flags & (O_CREAT | O_DIRECTORY | O_PATH)) != O_CREAT || (mode & 07000) != 0 ||
	    umasks_differ || !name_locate(dir_fd, path, &n) || !daos_obj_id_is_nil(n.known.oid))
		return false;
	if (change_uses_mount(n.mount, n.stx.stx_ino) ||
	    (n.mount->info.gathers && mount_caches(n.mount)))
		return create_on_mount(&n, dir_fd, path, flags, mode, ret);
	c = (struct creation){.name = &n,
			      .dir_fd = dir_fd,
			      .flags = flags,
			      .path = path,
			      .mode = mode & 0777,
			      .opening = {.tid = (uint32_t)gettid(), .wanted = true},
			      .fd = -1};
	done = name_run(&n, W_OK | X_OK, create_work, &c, exclusive ? EEXIST : 0, ret);
	opening_end(&c.opening, c.fd);
	if (!done || *ret != 0)
		return done;
	*ret = c.fd >= 0 ? c.fd : open_adopted(dir_fd, path, flags & ~O_EXCL, mode);
	/* The process has no descriptor left, say, or may not open what it may create. The kernel
	 * begins again, since a failed open() leaves no file. */
	if (*ret < 0)
		REAL(unlinkat)(dir_fd, path, 0);
	errno = saved_errno;
	return *ret >= 0;
}
