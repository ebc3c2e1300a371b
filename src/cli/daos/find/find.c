/*
 * daos filesystem find. The servers leave out most entries that cannot match (cond.c), and the
 * whole expression is evaluated here on the others.
 */
#include <fnmatch.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/list.h"
#include "cli/daos/find/expr.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/core/layout.h"

/* A mount that is not busy has stored an access time by then. */
#define ATIMES_STORED_NS (2 * SIGNED_SECOND_NS)

struct find {
	struct search s;
	struct program program;
	struct conds conds;
	bool pruned; /* the walk does not enter the present entry */
	/* In a trial evaluation, actions do nothing, and -delete ends the evaluation by setting
	 * `doomed`. */
	bool trial;
	bool doomed;
	uint64_t began_ns;
};

const struct cli_opt find_opts[] = {
    {"path", 0, "PATH", "where to search, like a positional path", true},
    {0},
};

const char find_words[] =
    "The expression is that of GNU find, with these words:\n"
    "  tests: -name -iname -path -ipath -regex -iregex\n"
    "         -type -size -empty -perm -user -group -uid -gid -links\n"
    "         -weaker (its class has less redundancy than the container's default)\n"
    "  times: -mtime -ctime -atime -mmin -cmin -amin -newer -cnewer -anewer -newermt -newerct "
    "-newerat\n"
    "  operators: ( ) ! -not -a -and -o -or -true -false\n"
    "  options: -maxdepth -mindepth -xdev -regextype\n"
    "  actions: -print -print0 -printf -prune -delete -quit\n";

static int64_t
ns_of(struct timespec t)
{
	int64_t ns;

	if (ckd_mul(&ns, t.tv_sec, SIGNED_SECOND_NS) || ckd_add(&ns, ns, t.tv_nsec))
		return t.tv_sec < 0 ? INT64_MIN : INT64_MAX;
	return ns;
}

static int64_t
field_of(enum dfs_field field, const struct stat *st)
{
	switch (field) {
	case DFS_FIELD_TYPE:
		return st->st_mode & S_IFMT;
	case DFS_FIELD_MODE:
		return st->st_mode;
	case DFS_FIELD_UID:
		return st->st_uid;
	case DFS_FIELD_GID:
		return st->st_gid;
	case DFS_FIELD_SIZE:
		return st->st_size;
	case DFS_FIELD_ATIME:
		return ns_of(st->st_atim);
	case DFS_FIELD_MTIME:
		return ns_of(st->st_mtim);
	default:
		return ns_of(st->st_ctim);
	}
}

static bool
in_range(const struct expr *e, int64_t value)
{
	if (e->mask != 0)
		value &= e->mask;
	return value >= e->lo && value <= e->hi;
}

/* Set the link count of a directory. As on a mount, it counts the subdirectories if one request
 * lists the directory, and is 1 otherwise. */
static void
links_count(struct find *k, struct dfs_found *f)
{
	int nr, rc = S_ISDIR(f->st.st_mode) ? dfs_subdirs_count(k->s.dfs, f->obj, &nr) : -1;

	if (rc > 0)
		search_fail(&k->s, f->path, rc);
	else if (rc == 0)
		f->st.st_nlink = nr < 0 ? 1 : 2 + nr;
}

/* Test -empty. A directory that cannot be read counts as not empty, and the walk reports it. */
static bool
is_empty(struct find *k, const struct dfs_found *f)
{
	daos_anchor_t anchor = {0};
	struct dirent entry;
	uint32_t nr = 1;

	if (!S_ISDIR(f->st.st_mode))
		return S_ISREG(f->st.st_mode) && f->st.st_size == 0;
	return dfs_readdir(k->s.dfs, f->obj, &anchor, &nr, &entry) == 0 && nr == 0;
}

static json_t *
found_json(const struct dfs_found *f)
{
	const struct stat *st = &f->st;

	return json_pack("{s:o,s:s#,s:I,s:I,s:I,s:I,s:I,s:I}", "path", cli_json_text(f->path),
			 "type", &(char){type_letter(st->st_mode)}, 1, "size",
			 (json_int_t)st->st_size, "mode", (json_int_t)(st->st_mode & 07777), "uid",
			 (json_int_t)st->st_uid, "gid", (json_int_t)st->st_gid, "mtime",
			 (json_int_t)st->st_mtim.tv_sec, "ctime", (json_int_t)st->st_ctim.tv_sec);
}

static void
print(struct find *k, const struct expr *e, struct dfs_found *f)
{
	FILE *out = search_out(&k->s);

	if (cli_json(k->s.cli)) {
		cli_respond_item(k->s.cli, found_json(f));
	} else if (e->op == EXPR_PRINTF) {
		if (strstr(e->text, "%n") != NULL)
			links_count(k, f);
		format_print(out, e->text, f, k->s.top_len);
	} else {
		fputs(f->path, out);
		fputc(e->op == EXPR_PRINT ? '\n' : '\0', out);
	}
}

/* Open the directory of an entry, and give the entry's name. Returns ENOENT for the root. */
static int
place_of(struct find *k, const struct dfs_found *f, dfs_obj_t **ret_dir,
	 char name[DFS_MAX_NAME + 1])
{
	if (f->parent == NULL)
		return dfs_obj_parent(f->obj, ret_dir, name);
	snprintf(name, DFS_MAX_NAME + 1, "%s", f->name);
	return dfs_dup(k->s.dfs, f->parent, O_PATH, ret_dir);
}

static bool
is_weaker(const struct find *k, const struct dfs_found *f)
{
	struct dfs_known known;

	if (f->entry != NULL)
		known.e = *f->entry;
	else
		dfs_obj_known(f->obj, &known);
	return (S_ISREG(known.e.mode) || S_ISDIR(known.e.mode)) &&
	       dfs_class_is_weaker(k->s.dfs, daos_obj_id2class(entry_array(&known.e)));
}

static bool
is_protected(dfs_obj_t *dir, const char *name)
{
	struct dfs_entry e = {0};
	struct dfs_known known;

	dfs_obj_known(dir, &known);
	(void)dfs_entry_get(dir->dfs, dir, name, &e);
	return ((e.flags | known.e.flags) & E_PROTECTED) != 0;
}

/* Delete the entry, or read its attributes again. Returns whether that was done. No error is
 * reported if the entry has gone or changed. */
static bool
revisit(struct find *k, struct dfs_found *f, bool deletes)
{
	char name[DFS_MAX_NAME + 1];
	dfs_obj_t *dir;
	int rc = place_of(k, f, &dir, name);

	if (rc == 0) {
		rc = deletes ? dfs_remove_unchanged(k->s.dfs, dir, name, &f->st)
			     : dfs_stat_exact(k->s.dfs, dir, name, &f->st);
		if (rc == EPERM && is_protected(dir, name)) {
			progress_clear(&k->s.progress);
			fprintf(stderr,
				"daos: '%s' is skipped: it or its directory is immutable or "
				"append-only\n",
				f->path);
			rc = ESTALE;
		}
		dfs_release(dir);
	}
	if (rc != 0 && rc != ENOENT && rc != ESTALE)
		search_fail(&k->s, f->path, rc);
	return rc == 0;
}

static bool
act(struct find *k, const struct expr *e, struct dfs_found *f)
{
	if (k->trial)
		k->doomed = e->op == EXPR_DELETE;
	else if (e->op == EXPR_DELETE)
		return strcmp(f->name, ".") == 0 || revisit(k, f, true);
	else if (e->op == EXPR_QUIT)
		k->s.stopped = true;
	else
		print(k, e, f);
	return true;
}

static bool
eval(struct find *k, const struct expr *e, struct dfs_found *f)
{
	int match_flags = e->any_case ? FNM_CASEFOLD : 0;

	if (k->s.stopped || (k->trial && k->doomed))
		return false;
	switch (e->op) {
	case EXPR_AND:
		return eval(k, e->a, f) && eval(k, e->b, f);
	case EXPR_OR:
		return eval(k, e->a, f) || eval(k, e->b, f);
	case EXPR_NOT:
		return !eval(k, e->a, f);
	case EXPR_TRUE:
	case EXPR_FALSE:
		return e->op == EXPR_TRUE;
	case EXPR_NAME:
	case EXPR_PATH:
		return fnmatch(e->text, e->op == EXPR_NAME ? f->name : f->path, match_flags) == 0;
	case EXPR_REGEX:
		return re_match(e->regex, f->path, (int)strlen(f->path), 0, NULL) ==
		       (int)strlen(f->path);
	case EXPR_RANGE:
		return in_range(e, field_of(e->field, &f->st));
	case EXPR_LINKS:
		links_count(k, f);
		return in_range(e, (int64_t)f->st.st_nlink);
	case EXPR_EMPTY:
		return is_empty(k, f);
	case EXPR_WEAKER:
		return is_weaker(k, f);
	case EXPR_PRUNE:
		return k->pruned = true;
	default:
		return act(k, e, f);
	}
}

/* Read the attributes of a file again if the expression would delete it, because a listing may be
 * minutes old. Returns false if the file is to be skipped. */
static bool
refresh_if_doomed(struct find *k, struct dfs_found *f)
{
	uint64_t age_ns = monotonic_ns() - k->began_ns;
	ino_t ino = f->st.st_ino;

	k->trial = true;
	k->doomed = false;
	eval(k, k->program.root, f);
	k->trial = false;
	if (k->doomed && k->program.uses_atimes && age_ns < ATIMES_STORED_NS)
		dc_sleep(ATIMES_STORED_NS - age_ns);
	return !k->doomed || (revisit(k, f, false) && f->st.st_ino == ino);
}

static void
consider(struct dfs_walk *w, const struct dfs_found *found)
{
	struct find *k = container_of(w, struct find, s.walk);
	struct dfs_found f = *found;
	char name[PATH_MAX];

	if (f.depth == 0)
		f.name = last_name(f.path, name);
	if (f.depth >= k->program.min_depth &&
	    (!k->program.deletes || S_ISDIR(f.st.st_mode) || refresh_if_doomed(k, &f)))
		eval(k, k->program.root, &f);
}

/* With -delete a directory is considered after its entries, and a link to a container never. */
static enum dfs_walk_next
visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct find *k = container_of(w, struct find, s.walk);
	const bool deletes = k->program.deletes;

	if (deletes && search_leads_away(&k->s, f))
		return DFS_WALK_PRUNE;
	k->pruned = f->depth >= k->program.max_depth;
	if (!deletes || k->pruned || !S_ISDIR(f->st.st_mode))
		consider(w, f);
	if (k->s.stopped)
		return DFS_WALK_STOP;
	return k->pruned || (!deletes && search_leads_away(&k->s, f)) ? DFS_WALK_PRUNE
								      : DFS_WALK_ON;
}

/* Check that access times were recorded for the whole period that the expression tests. Files that
 * were read while nothing was recorded look unused, so it warns, or refuses to delete. */
static int
atimes_check(struct search *s, const char *path)
{
	const struct program *p = &container_of(s, struct find, s)->program;
	char gap[128] = "are not recorded (`daos filesystem upgrade` turns them on)";
	uint64_t since_ns;
	struct tm tm;
	int rc = dfs_atimes_since(s->dfs, &since_ns);

	if (rc != 0)
		return cli_fail_errno(s->cli, rc, "cannot read the superblock for %s", path);
	if (since_ns == ATIMES_ALWAYS ||
	    (since_ns != UINT64_MAX && (int64_t)since_ns <= p->atimes_from_ns))
		return 0;
	if (since_ns != UINT64_MAX)
		strftime(gap, sizeof(gap), "are complete only since %F %T",
			 localtime_r(&(time_t){(time_t)(since_ns / SIGNED_SECOND_NS)}, &tm));
	if (p->deletes)
		return cli_fail(s->cli, 0,
				"refusing to delete in %s, whose access times %s; wait until they "
				"cover the period, or test -mtime",
				path, gap);
	progress_clear(&s->progress);
	fprintf(stderr, "WARNING: daos: files in %s may look unused, because its access times %s\n",
		path, gap);
	return 0;
}

static int
find_run(struct cli *cli, struct find *k)
{
	const struct program *p = &k->program;
	uint32_t path_nr = 0;
	int rc;

	while (path_nr < cli_arg_nr(cli) && !expr_begins(cli_arg(cli, path_nr)))
		path_nr++;
	rc = expr_parse(cli, path_nr, &k->program);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; cli_json(cli) && i < p->node_nr; i++)
		if (p->nodes[i].op == EXPR_PRINTF)
			return cli_fail(cli, -DER_INVAL, "-printf cannot be combined with -j");
	k->s.cli = cli;
	k->s.walk.cond = expr_cond(p, &k->conds);
	k->s.walk.measure_dirs = p->uses_times || cli_json(cli);
	k->s.walk.measure_files = p->uses_sizes || k->s.walk.measure_dirs;
	k->s.walk.read_atimes = p->uses_atimes;
	k->s.walk.visit = visit;
	k->s.walk.leave = p->deletes ? consider : NULL;
	k->s.writes = p->deletes;
	k->s.begin = p->atimes_from_ns != INT64_MAX ? atimes_check : NULL;
	k->began_ns = monotonic_ns();
	cli_respond(cli, json_array());
	return search_run(&k->s, path_nr);
}

int
run_fs_find(struct cli *cli)
{
	struct find *k = calloc(1, sizeof(*k));
	int rc = k != NULL ? find_run(cli, k) : cli_fail_der(cli, -DER_NOMEM, "find failed");

	if (k != NULL)
		program_fini(&k->program);
	free(k);
	return rc;
}
