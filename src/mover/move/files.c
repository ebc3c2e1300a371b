/*
 * Moving one state of a POSIX container with the mover's copy. What the source lacks is removed,
 * what has another size or time is copied, and then everything is compared. If that finds a
 * difference, a second copy trusts nothing, and the comparison is repeated.
 */
#include <errno.h>
#include <inttypes.h>
#include <uuid/uuid.h>

#include <daos/common.h>

#include "base/list.h"
#include "toolkit/cmdline/json_fields.h"
#include "client/dfs/dfs_ext.h"
#include "mover/copy.h"
#include "mover/move/move.h"

enum pass { PLAN, COPY, COPY_THOROUGHLY, VERIFY };

enum { FINDINGS_SHOWN = 10 };

/* The source as the copy must become: with links that name the copies of containers. */
struct relinked {
	struct fs fs;
	struct fs_ops ops;
	const struct fs_ops *plain;
	const struct moving *moving;
	_Atomic bool has_dangling, has_ignored;
};

/* Replace the uuids of a link by those of the container's copy. Returns ENOTCONN if it has no
 * copy. */
static int
link_translate(struct relinked *r, char pool[DAOS_UUID_STR_SIZE], char cont[DAOS_UUID_STR_SIZE])
{
	const struct move *m = r->moving->move;
	const struct move_cont *target;

	if (strcmp(pool, m->src_uuid) != 0)
		return ledgers_translate(m, pool, cont) == 0 ? 0 : ENOTCONN;
	target = move_cont_find(m, cont);
	if (target == NULL) {
		r->has_dangling = true;
		return 0;
	}
	if (target->copy[0] == '\0')
		return m->opt->dry && (target->is_selected || m->opt->part_nr > 1) ? 0 : ENOTCONN;
	/* A copy that has failed may be replaced by another before it is handed over. */
	if (m->opt->final && target->outcome == MOVE_FAILED && target != r->moving->cont &&
	    !m->opt->ignore_links)
		return ENOTCONN;
	memcpy(pool, m->dst_uuid, DAOS_UUID_STR_SIZE);
	memcpy(cont, target->copy, DAOS_UUID_STR_SIZE);
	return 0;
}

/* A link is "DAOS.TYPE://POOL/CONTAINER", with two uuids. */
static int
relinked_get_xattr(const struct fs_node *node, const char *name, void *buf, size_t *size)
{
	enum { LEN = DAOS_UUID_STR_SIZE - 1 };
	struct relinked *r = container_of((struct fs *)node->fs, struct relinked, fs);
	char text[DUNS_MAX_XATTR_LEN + 1], pool[LEN + 1], cont[LEN + 1];
	const size_t room = *size;
	uuid_t pool_uuid, cont_uuid;
	int at = 0, rc = r->plain->get_xattr(node, name, buf, size);

	if (rc != 0 || room == 0 || name == NULL || *size >= sizeof(text) ||
	    strcmp(name, DUNS_XATTR_NAME) != 0)
		return rc;
	memcpy(text, buf, *size);
	text[*size] = '\0';
	if (sscanf(text, "DAOS.%*[^:]://%n%36[^/]/%36[^/]", &at, pool, cont) != 2 ||
	    uuid_parse(pool, pool_uuid) != 0 || uuid_parse(cont, cont_uuid) != 0)
		return 0;
	uuid_unparse_lower(pool_uuid, pool);
	uuid_unparse_lower(cont_uuid, cont);
	rc = link_translate(r, pool, cont);
	if (rc == 0) {
		memcpy((char *)buf + at, pool, LEN);
		memcpy((char *)buf + at + LEN + 1, cont, LEN);
	}
	r->has_ignored |= rc != 0 && r->moving->move->opt->ignore_links;
	return r->moving->move->opt->ignore_links ? 0 : rc;
}

/* --- entries that only the copy has --- */

/* Look an entry of the copy up in the source. Returns ENOENT if the entry has to go. What cannot be
 * read in the source stays, and the copy reports it. */
static int
twin_find(const struct fs_level *l, const struct fs_entry *e)
{
	const struct copy *c = l->visitor->arg;
	struct stat st;
	int rc = fs_stat(&l->twin, e->name, &st);

	if (rc == 0 &&
	    (S_ISDIR(st.st_mode) != S_ISDIR(e->st.st_mode) ||
	     copy_omits(l->visitor->arg, l->path, e->name, S_ISDIR(st.st_mode)) != OMIT_NOT))
		return ENOENT;
	/* The old version of a file makes room only when all its names are gone. */
	if (rc == 0 && c->makes_room && S_ISREG(e->st.st_mode) && e->st.st_nlink > 1 &&
	    !looks_copied(l->dir.fs, &st, &e->st))
		return ENOENT;
	return rc;
}

static int
extra_handle(const struct fs_level *l, const struct fs_entry *e)
{
	struct copy *c = l->visitor->arg;
	uint64_t nr = 0;
	int rc = twin_find(l, e);

	if (rc == 0 && S_ISDIR(e->st.st_mode)) {
		copy_progress(c, 0, 0);
		return fs_walk_into(l, e);
	}
	if (rc == ENOENT && !copy_is_dry(c))
		return fs_remove(&l->dir, e->name, false, &nr);
	if (rc == ENOENT)
		copy_finding(c, "extra", l->path, e->name);
	return rc == ETIMEDOUT ? rc : 0;
}

static int
extra_look(const struct fs_level *l, struct fs_entry *e)
{
	const struct copy *c = l->visitor->arg;
	int rc = c->stopped != 0 ? c->stopped : fs_stat(&l->dir, e->name, &e->st);

	return rc != 0 ? rc : S_ISDIR(e->st.st_mode) ? FS_LATER : extra_handle(l, e);
}

/* --- the flags of chattr --- */

static int
protection_copy(const struct fs_node *src_dir, const struct fs_node *dst_dir, const char *name)
{
	scoped_node src = {0}, dst = {0};
	struct dfs_known known;
	uint32_t flags;
	int rc = fs_open(src_dir, name, O_PATH, &src);

	if (rc == 0)
		rc = remote_protection(&src, &flags);
	if (rc == 0 && (rc = fs_open(dst_dir, name, O_PATH, &dst)) == 0) {
		dfs_obj_known(dst.obj, &known);
		if ((known.e.flags & E_PROTECTED) != flags)
			rc = dfs_protect(dst.obj, flags & E_PROTECTED);
	}
	return rc;
}

static int
protection_look(const struct fs_level *l, struct fs_entry *e)
{
	int rc = e->st.st_mode != 0 ? 0 : fs_stat(&l->dir, e->name, &e->st);

	if (rc == 0 && (S_ISREG(e->st.st_mode) || S_ISDIR(e->st.st_mode)))
		rc = protection_copy(&l->twin, &l->dir, e->name);
	return rc == 0 && S_ISDIR(e->st.st_mode) ? FS_LATER : rc;
}

/* --- passes --- */

static void
tick(struct copy *c)
{
	if (end_is_deferred())
		c->stopped = ECANCELED;
}

static void
trees_walk(struct copy *c, const struct fs *src, const struct fs *dst)
{
	const struct fs_visitor extras = {.look = extra_look, .later = extra_handle, .arg = c};
	const struct fs_visitor protections = {.look = protection_look, .later = fs_walk_into};
	struct copy_top top = {.dir.path = (char[]){""}};
	const char *step = "open it";
	struct stat st;
	int rc = fs_open_path(src, "/", &top.dir.src);

	if (rc == 0)
		rc = fs_stat(&top.dir.src, NULL, &st);
	if (rc == 0)
		rc = dir_describe(c, &top.dir, NULL);
	if (rc == 0 && dst->ops != NULL) {
		step = "tidy its copy";
		rc = fs_open_path(dst, "/", &top.dir.dst);
		if (rc == 0)
			rc = fs_walk(&top.dir.dst, &top.dir.src, &extras);
	}
	if (rc == 0) {
		step = "copy it";
		charges_permit(c, false);
		rc = tree_copy(c, &top);
		charges_report(c, false);
	}
	if (rc == 0 && c->stopped == 0) {
		step = "set the attributes of the copy";
		rc = dir_attrs_copy(c, &top.dir, &st);
	}
	if (rc == 0 && c->stopped == 0 && c->failed_nr == 0 && !copy_is_dry(c)) {
		step = "copy the flags of chattr";
		rc = protection_copy(&top.dir.src, &top.dir.dst, ".");
		if (rc == 0)
			rc = fs_walk(&top.dir.dst, &top.dir.src, &protections);
		rc = rc == ENOSYS ? 0 : rc;
		if (rc == ENOTSUP)
			step =
			    "copy the flags of chattr before `dmg pool upgrade` of the destination";
	}
	if (rc != 0 && c->stopped == 0)
		copy_fail(c, &top.dir, "", step, rc);
	progress_clear(&c->progress);
	fs_close(&top.dir.src);
	fs_close(&top.dir.dst);
}

/* Run one pass over the tree. *ret_findings gets the differences that VERIFY has found, and the
 * caller releases it. */
static int
pass_run(struct moving *g, const struct fs *src, enum pass pass, bool makes_room,
	 json_t **ret_findings)
{
	struct move *m = g->move;
	char name[DAOS_PROP_MAX_LABEL_BUF_LEN + 16];
	struct copy c = {0};
	int rc = copy_init(m->mover, &c);

	json_decref(c.findings);
	c.findings = json_array();
	c.src_text = cont_name(g->cont);
	c.mode = pass == COPY_THOROUGHLY ? COPY_MOVE_AGAIN : COPY_MOVE;
	c.action = pass == VERIFY ? COPY_CHECKS : pass == PLAN ? COPY_PREVIEWS : COPY_WRITES;
	c.usual = g->usual;
	c.dst_fs = &g->dst.fs;
	c.lane_nr = FS_LANE_NR;
	c.makes_room = makes_room;
	if (makes_room) /* or another file would take the room */
		c.thread_nr = 1;
	c.tick = tick;
	snprintf(name, sizeof(name), "%s %s", copy_is_dry(&c) ? "comparing" : "copying",
		 c.src_text);
	c.progress = m->ui->progress_begin(m->ui, name, "files");
	if (rc == 0)
		trees_walk(&c, src, &g->dst.fs);
	g->cont->bytes += c.moved_bytes;
	g->cont->differing_nr = c.finding_nr;
	json_array_each (failure, c.failures) {
		json_object_set_new(failure, "container", cli_json_text(c.src_text));
		json_array_append(m->errors, failure);
	}
	if ((c.stopped == ENOSPC || c.stopped == EDQUOT) && !makes_room &&
	    json_array_size(c.failures) == 0) {
		copy_fini(&c); /* perhaps only two versions of a file do not fit */
		return pass_run(g, src, pass, true, ret_findings);
	}
	if (c.stopped != 0) {
		rc = move_step(m, g->cont, daos_errno2der(c.stopped), "copy its files");
	} else if (c.failed_nr > 0) {
		m->error_nr += c.failed_nr;
		g->cont->outcome = MOVE_FAILED;
		rc = -DER_IO;
	}
	if (ret_findings != NULL)
		*ret_findings = json_incref(c.findings);
	copy_fini(&c);
	return rc;
}

static int
passes_run(struct moving *g, const struct fs *src)
{
	json_auto_t *findings = NULL;
	int rc = 0;

	for (enum pass pass = COPY; rc == 0 && pass <= COPY_THOROUGHLY; pass++) {
		json_decref(findings);
		findings = NULL;
		rc = pass_run(g, src, pass, false, NULL);
		if (rc == 0)
			rc = pass_run(g, src, VERIFY, false, &findings);
		if (json_array_size(findings) == 0)
			break;
	}
	if (rc != 0)
		return rc;
	for (size_t i = 0; i < json_array_size(findings) && i < FINDINGS_SHOWN; i++) {
		const char *what = "", *path = "";

		json_unpack(json_array_get(findings, i), "{s:s,s:s}", "finding", &what, "path",
			    &path);
		rc = move_fail(g->move, g->cont, -DER_MISMATCH,
			       "/%s is %s in the copy, as one of %" PRIu64
			       " entries that differ from the source",
			       path, what, g->cont->differing_nr);
	}
	return rc;
}

int
source_mount(const struct moving *g, daos_epoch_t epoch, struct fs *ret)
{
	uuid_t uuid;

	uuid_parse(g->cont->uuid, uuid);
	return remote_der(g->src.remote, remote_mount(g->src.remote, g->src.id, uuid, O_RDONLY,
						      epoch, false, ret));
}

int
files_move(struct moving *g, daos_epoch_t epoch)
{
	struct relinked src = {.moving = g};
	struct move *m = g->move;
	int rc =
	    g->dst.t.opened ? side_mount(m->ui, &g->dst, m->opt->dry ? O_RDONLY : O_RDWR, 0) : 0;

	if (rc != 0)
		return move_step(m, g->cont, rc, "mount the copy");
	if (g->dst.fs.dfs != NULL) /* the source may have changed since an earlier state */
		g->dst.fs.dfs->ignores_protection = true;
	rc = source_mount(g, epoch, &src.fs);
	if (rc != 0) {
		fs_unmount(&g->dst.fs);
		return move_step(m, g->cont, rc, "mount it");
	}
	src.plain = src.fs.ops;
	src.ops = *src.plain;
	src.ops.get_xattr = relinked_get_xattr;
	src.fs.ops = &src.ops;
	rc = m->opt->dry ? pass_run(g, &src.fs, PLAN, false, NULL) : passes_run(g, &src.fs);
	remote_unmount(&src.fs);
	fs_unmount(&g->dst.fs);
	if (src.has_dangling)
		move_notice(m, g->cont,
			    "it has links to containers that no longer exist; they are copied as "
			    "they are");
	if (src.has_ignored)
		move_notice(m, g->cont,
			    "it has links to containers that have not been moved; they still name "
			    "the old system");
	return rc;
}
