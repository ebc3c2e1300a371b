/*
 * daos filesystem find. The servers leave out most entries that cannot match (cond.c), and the
 * whole expression is evaluated here on the others.
 */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "cli/daos/find/expr.h"
#include "client/dfs/dfs_ext.h"

struct find {
	struct search s;
	struct program program;
	struct conds conds;
	size_t top_len;
	bool pruned; /* the present entry */
};

const struct cli_opt find_opts[] = {
    {"path", 0, "PATH", "where to search, like a positional path", true},
    {0},
};

const char find_words[] =
    "The expression is that of GNU find, with these words:\n"
    "  tests: -name -iname -path -ipath -type -size -empty -perm -user -group -uid -gid -links\n"
    "  times: -mtime -ctime -atime -mmin -cmin -amin -newer -cnewer -anewer -newermt -newerct "
    "-newerat\n"
    "  operators: ( ) ! -not -a -and -o -or -true -false\n"
    "  options: -maxdepth -mindepth -xdev\n"
    "  actions: -print -print0 -printf -prune -quit\n";

static int64_t
ns_of(struct timespec t)
{
	int64_t ns;

	if (__builtin_mul_overflow(t.tv_sec, SECOND_NS, &ns) ||
	    __builtin_add_overflow(ns, t.tv_nsec, &ns))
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

/* As on a mount, a directory counts its subdirectories if one request lists it. */
static void
links_count(struct find *k, struct dfs_found *f)
{
	int nr, rc = S_ISDIR(f->st.st_mode) ? dfs_subdirs_count(k->s.dfs, f->obj, &nr) : -1;

	if (rc > 0)
		search_fail(&k->s, f->path, rc);
	else if (rc == 0)
		f->st.st_nlink = nr < 0 ? 1 : 2 + nr;
}

/* The walk reports a directory that cannot be read. */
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
		format_print(out, e->text, f, k->top_len);
	} else {
		fputs(f->path, out);
		fputc(e->op == EXPR_PRINT ? '\n' : '\0', out);
	}
}

static bool
eval(struct find *k, const struct expr *e, struct dfs_found *f)
{
	int match_flags = e->any_case ? FNM_CASEFOLD : 0;

	if (k->s.stopped)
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
	case EXPR_RANGE:
		return in_range(e, field_of(e->field, &f->st));
	case EXPR_LINKS:
		links_count(k, f);
		return in_range(e, (int64_t)f->st.st_nlink);
	case EXPR_EMPTY:
		return is_empty(k, f);
	case EXPR_PRUNE:
		return k->pruned = true;
	case EXPR_QUIT:
		return k->s.stopped = true;
	default:
		print(k, e, f);
		return true;
	}
}

static enum dfs_walk_next
visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct find *k = container_of(w, struct find, s.walk);
	char name[PATH_MAX];

	if (f->depth == 0) {
		k->top_len = strlen(f->path);
		f->name = last_name(f->path, name);
	}
	k->pruned = f->depth >= k->program.max_depth;
	if (f->depth >= k->program.min_depth)
		eval(k, k->program.root, f);
	if (f->depth == 0)
		f->name = f->path;
	if (k->s.stopped)
		return DFS_WALK_STOP;
	return k->pruned || search_leads_away(&k->s, f) ? DFS_WALK_PRUNE : DFS_WALK_ON;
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
	k->s.walk.visit = visit;
	cli_respond(cli, json_array());
	return search_run(&k->s, path_nr);
}

int
run_fs_find(struct cli *cli)
{
	struct find *k = calloc(1, sizeof(*k));
	int rc = k != NULL ? find_run(cli, k) : cli_fail_der(cli, -DER_NOMEM, "find failed");

	free(k);
	return rc;
}
