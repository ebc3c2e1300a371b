/* The parts of side.c for a container in another system. */
#include <errno.h>

#include "mover/remote/remote.h"
#include "mover/side.h"

int
side_remote_connect(struct ui *ui, struct side *s, bool write)
{
	struct target *t = &s->t;
	int rc = remote_open(s->mover, s->text, &s->remote);

	if (rc != 0)
		return rc;
	rc = remote_pool_open(s->remote, t->pool, write ? DAOS_PC_RW : DAOS_PC_RO, &s->remote_pool);
	if (rc == -DER_NO_PERM && write) /* enough for a container that exists */
		rc = remote_pool_open(s->remote, t->pool, DAOS_PC_RO, &s->remote_pool);
	if (rc != 0)
		return ui_fail_der(ui, rc, "%s: failed to connect to pool \"%s\"", s->text,
				   t->pool);
	rc = t->cont[0] == '\0' ? -DER_NONEXIST
				: remote_cont_open(s->remote, s->remote_pool, t->cont,
						   write ? DAOS_COO_RW : DAOS_COO_RO,
						   &s->remote_cont, t->cont_info.ci_uuid);
	if (rc == 0 ||
	    (rc == -DER_NONEXIST && write && (t->cont[0] == '\0' || daos_label_is_valid(t->cont))))
		return 0;
	return ui_fail_der(ui, rc, "%s: failed to open container \"%s\"", s->text, t->cont);
}

int
side_remote_create(struct side *s, const dfs_attr_t *attr)
{
	uint8_t *uuid = s->t.cont_info.ci_uuid;
	char name[37];
	int rc = remote_cont_create(s->remote, s->remote_pool, s->t.cont, attr, uuid);

	if (rc != 0)
		return rc;
	uuid_unparse_lower(uuid, name);
	rc = remote_cont_open(s->remote, s->remote_pool, name, DAOS_COO_RW, &s->remote_cont, uuid);
	return rc == -DER_NO_PERM ? EPERM : rc != 0 ? EIO : 0;
}

/* The child follows no link to a container, and what is written beneath one would be hidden. */
int
side_remote_links_refuse(struct ui *ui, const struct side *s)
{
	char path[PATH_MAX];
	int rc = 0;

	for (const char *end = s->path;
	     !s->is_root && *end != '\0' && (rc == 0 || rc == ENODATA);) {
		scoped_node dir = {0};

		end = strchrnul(end + 1, '/');
		snprintf(path, sizeof(path), "%.*s", (int)(end - s->path), s->path);
		rc = fs_open_path(&s->fs, path, &dir);
		if (rc == 0)
			rc = fs_get_xattr(&dir, DUNS_XATTR_NAME, NULL, &(size_t){0});
		if (rc == 0)
			return ui_fail(
			    ui, -DER_INVAL,
			    "%s: %s links to another container; name that one in the address",
			    s->text, path);
	}
	return 0;
}

int
sides_allow_copy(const struct side *src, const struct side *dst)
{
	const struct mover *m = dst->mover;

	if (m->opt.props_file != NULL && (src->is_remote || dst->is_remote))
		return ui_fail(m->ui, -DER_INVAL,
			       "--preserve-props does not work with a container in another system");
	if (!m->opt.dry && dst->is_remote && !side_has_container(dst) && m->opt.part_nr > 1)
		return ui_fail(m->ui, -DER_NONEXIST,
			       "%s does not exist, and parts cannot create it in another system; "
			       "create it there first",
			       dst->text);
	return 0;
}

int
side_allows_backups(const struct side *s)
{
	if (!s->is_remote || (remote_hello(s->remote)->caps & WIRE_CAP_OURS) != 0)
		return 0;
	return ui_fail(s->mover->ui, -DER_NOSYS,
		       "%s is in a system whose snapshots have no names, so it cannot "
		       "keep backups; use `daos filesystem copy`",
		       s->text);
}

/* The child can outlive its mover, and execute requests that a stalled link delivers late. */
int
side_claim(const struct side *s, const struct claim *claim, char name[LOCK_NAME_SIZE])
{
	if (s->remote_cont == 0)
		return 0;
	return remote_ask_der(s->remote, WIRE_CLAIM,
			      (s->remote_cont, claim->family, claim->part_idx, claim->part_nr),
			      ((char(*)[LOCK_NAME_SIZE])name));
}

void
side_claim_release(const struct side *s, char name[LOCK_NAME_SIZE])
{
	if (name[0] != '\0')
		(void)remote_ask(s->remote, WIRE_CLAIM_RELEASE, (s->remote_cont, name), ());
	name[0] = '\0';
}

int
side_refuse_claimed(const struct side *s)
{
	return ui_fail(
	    s->mover->ui, -DER_BUSY,
	    "the daos_remote of an interrupted backup still runs for %s, and could "
	    "overwrite newer files; end it on that host, or wait until its connection has ended",
	    s->text);
}

int
side_result(struct ui *ui, const struct side *s, int rc)
{
	const char *trouble = rc != 0 ? remote_trouble(s->remote) : NULL;

	return trouble == NULL
		   ? rc
		   : ui_fail(ui, -DER_UNREACH, "%s; the same command continues the work", trouble);
}
