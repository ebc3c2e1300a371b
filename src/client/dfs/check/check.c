/*
 * dfs_cont_check() and dfs_cont_scan(): the steps of a run, and its report. README.md explains
 * them. Both calls print to standard output, as in DAOS.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <daos/common.h>

#include "base/time_units.h"
#include "client/dfs/check/checker.h"
#include "client/dfs/check/fix.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/mount/mount.h"
#include "client/quota/room.h"

enum { PASSES_MAX = 8 };

void
step_tell(const struct walk *w, const char *step, uint64_t done, uint64_t total)
{
	if (w->asked->progress != NULL)
		w->asked->progress(w->asked, step, done, total);
}

void
walk_print(const struct walk *w, const char *format, ...)
{
	FILE *out = w->asked->out;
	va_list args;

	step_tell(w, NULL, 0, 0);
	fprintf(out, "%s: ", w->title);
	va_start(args, format);
	vfprintf(out, format, args);
	va_end(args);
	fputc('\n', out);
	fflush(out);
}

static void
count_report(const struct walk *w, const char *what, uint64_t nr)
{
	if (nr > 0)
		walk_print(w, "%s = %" PRIu64, what, nr);
}

const char *
oid_text(daos_obj_id_t oid, char text[OID_TEXT])
{
	snprintf(text, OID_TEXT, "%" PRIu64 ".%" PRIu64, oid.hi, oid.lo);
	return text;
}

static time_t
wall_s(void)
{
	return (time_t)(dc_clock_ns(true) / SECOND_NS);
}

static long
runtime(const struct walk *w)
{
	return (long)(wall_s() - w->begin);
}

static void
walk_begin(struct walk *w)
{
	struct tm tm;

	w->begin = wall_s();
	strftime(w->begin_text, TIME_TEXT, "%Y-%m-%d-%H:%M:%S", localtime_r(&w->begin, &tm));
	walk_print(w, "Start (%s)", w->begin_text);
}

static int
walk_end(struct walk *w, int rc)
{
	const int release_rc = objects_release(w);

	count_report(w, "Number of damaged files and directories", w->n.damaged_nr);
	free(w->objects);
	free(w->names);
	free(w->migrated);
	free(w->program_ranges.v);
	free(w->atimes.blocks);
	if (w->found != NULL)
		dfs_release(w->found);
	if (w->dfs != NULL)
		dfs_umount(w->dfs);
	daos_cont_close(w->coh, NULL);
	if (rc != 0 || release_rc != 0)
		return rc != 0 ? rc : release_rc;
	return w->n.unsized_nr > 0 ? ENODATA : w->n.damaged_nr > 0 ? EIO : 0;
}

/* --- the checker --- */

/* Raise the container to the present layout, because a repair stores entries of that layout.
 * Orphans that cannot be freed first become objects without a name. */
static int
layout_raise(struct walk *w, daos_handle_t poh)
{
	int rc;

	walk_print(w, "The repair raises the container's layout from %u to %u", w->dfs->layout,
		   LAYOUT_VERSION);
	(void)orphans_sweep(w->dfs, true);
	rc = dfs_sb_upgrade(w->dfs);
	dfs_umount(w->dfs);
	w->dfs = NULL;
	return rc == 0 ? dfs_mount_for_repair(poh, w->coh, &w->dfs) : rc;
}

static int
checker_mount(struct walk *w, daos_handle_t poh)
{
	int rc = dfs_mount_for_repair(poh, w->coh, &w->dfs);

	if ((rc != EIO && rc != ENOENT) || w->losses.pending == 0)
		return rc;
	rc = damage_confirm(w);
	if (rc != 0 || !is_asked(w, DFS_CHECK_RELINK | DFS_CHECK_UNLINK))
		return rc != 0 ? rc : ENOMEDIUM;
	walk_print(
	    w,
	    "The superblock is lost: new files get the usual defaults, and / a new owner and mode");
	rc = dfs_fix_sb(w->coh, NULL);
	if (rc == EEXIST)
		rc = dfs_fix_root(w->coh);
	w->was_hidden = true;
	return rc == 0 ? dfs_mount_for_repair(poh, w->coh, &w->dfs) : rc;
}

/* Reset the lost groups of the superblock and of directories. After the reset nothing shows which
 * directories have lost names, so a walk reports them first. */
static int
directories_repair(struct walk *w)
{
	int rc = 0;

	if (is_pending(w, RESET_METADATA)) {
		rc = reset_await(w);
		w->only_dirs = true;
		if (rc == 0)
			rc = objects_list(w);
		if (rc == 0)
			rc = walk_from(w, w->dfs->root_oid, "");
		if (rc == 0)
			rc = leaks_judge(w);
		w->only_dirs = false;
		w->n = (struct tally){0};
	}
	return rc == 0 ? groups_reset(w, 1 << RESET_SUPERBLOCK | 1 << RESET_METADATA) : rc;
}

/* Reset all remaining lost groups, if no damaged file is left. The lost parts of such a file would
 * read as holes after the reset. */
static int
repair_finish(struct walk *w)
{
	const char *need = "the flags unlink,relink and then remove have left no damage";
	int rc = w->n.damaged_nr + w->n.unsafe_nr == 0 ? reset_await(w) : EUCLEAN;

	if (rc == EHOSTDOWN)
		need = "a check has run while no rank is down";
	else if (rc != EUCLEAN && rc != 0)
		return rc;
	if (rc != 0) {
		walk_print(w, "Files from before the loss may fail to grow until %s", need);
		return 0;
	}
	rc = groups_reset(w, RESET_ALL);
	if (rc == 0 && w->losses.older_to != 0)
		rc = objects_repair(w, false); /* arrays with a lost group could not be searched */
	if (rc == 0)
		walk_print(w, "The repair is complete");
	return rc;
}

static int
pass_run(struct walk *w)
{
	int rc;

	w->name_nr = 0;
	walk_print(w, "Create OIT table");
	rc = objects_list(w);
	if (rc == 0)
		rc = migrations_list(w);
	if (rc != 0)
		return rc;
	walk_print(w, "Iterating namespace and marking objects");
	rc = walk_from(w, w->dfs->root_oid, "");
	if (rc != 0)
		return rc;
	walk_print(w, "marked %" PRIu64 " files/directories (runtime: %ld sec))",
		   w->n.file_nr + w->n.link_nr + w->n.dir_nr, runtime(w));
	walk_print(w, "Checking unmarked OIDs (Pass 1)");
	rc = leaks_judge(w);
	if (rc == 0)
		rc = leaks_handle(w);
	return rc == 0 ? name_counts_check(w) : rc;
}

static int
check(struct walk *w)
{
	int rc;

	orphans_sweep(w->dfs, true); /* nobody else has the container open */
	atime_prune_begin(&w->atimes, w->dfs);
	/* A former name may have been the only way to a directory's newer one, or to an array. */
	for (int nr = 1; (rc = pass_run(w)) == 0 && w->n.former_nr > 0; nr++) {
		if (nr == PASSES_MAX)
			return EAGAIN;
		w->n = (struct tally){.unlinked_nr = w->n.unlinked_nr,
				      .uncertain_nr = w->n.uncertain_nr};
	}
	if (rc == 0)
		rc = relink_mark(w, false);
	if (rc == 0 && w->losses.pending != 0)
		rc = repair_finish(w);
	if (rc == 0)
		rc = charges_check(w);
	if (rc != 0)
		return rc;
	walk_print(w, "Done! (runtime: %ld sec)", runtime(w));
	walk_print(w, "Number of leaked OIDs in namespace = %" PRIu64, w->n.leaked_nr);
	count_report(w, "Objects of programs, which are left alone", w->n.foreign_nr);
	count_report(w, "Number of unlinked files", w->n.unlinked_nr);
	count_report(w, "Number of files with an uncertain end", w->n.uncertain_nr);
	count_report(w, "Number of empty files that may have been deleted", w->n.emptied_nr);
	count_report(w, "Number of files that were migrated before the loss", w->n.migrated_nr);
	/* Old access times are removed only if the walk cannot have missed a file. Records that
	 * stay do no harm. */
	if (w->n.leaked_nr + w->n.damaged_nr == 0)
		(void)atime_prune_run(&w->atimes, w->dfs);
	return 0;
}

int
dfs_check_run(daos_handle_t poh, const char *cont, struct dfs_check *asked)
{
	struct walk w = {.title = "DFS checker", .asked = asked, .flags = asked->flags};
	const unsigned evict = is_asked(&w, DFS_CHECK_EVICT_ALL) ? DAOS_COO_EVICT_ALL : 0;
	int rc;

	if (cont == NULL ||
	    (is_asked(&w, DFS_CHECK_REMOVE) && is_asked(&w, DFS_CHECK_RELINK | DFS_CHECK_UNLINK)) ||
	    (asked->dir_name != NULL && name_check(asked->dir_name, NULL) != 0))
		return EINVAL;
	rc = daos_der2errno(daos_cont_open(poh, cont, DAOS_COO_EX | evict, &w.coh, NULL, NULL));
	if (rc != 0)
		return rc;
	dc_cont_exceed(w.coh, EXCEEDS_USERS); /* a repair gives users only what they have had */
	rc = daos_der2errno(dc_losses_query(w.coh, &w.losses));
	if (rc == 0 && w.losses.pending != 0 && is_asked(&w, DFS_CHECK_REPAIRS)) {
		(void)reset_await(&w); /* the steps that need all ranks report the error */
		rc = losses_renew(&w);
	}
	if (rc == 0 && w.losses.loss_ver != 0)
		rc = daos_der2errno(dc_program_ranges(w.coh, &w.program_ranges));
	if (rc == 0)
		rc = checker_mount(&w, poh);
	if (rc == 0 && w.dfs->layout < LAYOUT_VERSION &&
	    (w.dfs->under_repair || is_asked(&w, DFS_CHECK_REPAIRS)))
		rc = layout_raise(&w, poh);
	if (rc == 0)
		rc = is_asked(&w, DFS_CHECK_REMOVE) ? relink_has_ended(&w) : relink_mark(&w, true);
	if (rc != 0)
		return walk_end(&w, rc);
	walk_begin(&w);
	w.chunk_sizes.needs_proof = w.losses.loss_ver != 0;
	w.chunk_sizes.limit = w.losses.chunk_max;
	chunk_sizes_add(&w.chunk_sizes, chunk_for_new(w.dfs, NULL, 0));
	if (w.dfs->under_repair ||
	    (is_pending(&w, RESET_METADATA) && is_asked(&w, DFS_CHECK_RELINK | DFS_CHECK_UNLINK)))
		rc = directories_repair(&w);
	else if (w.losses.loss_ver != 0 && is_asked(&w, DFS_CHECK_RELINK))
		rc = objects_repair(&w, false); /* groups may have gone on with older copies */
	return walk_end(&w, rc == 0 ? check(&w) : rc);
}

int
dfs_cont_check_with(daos_handle_t poh, const char *cont, uint64_t flags, const char *name,
		    daos_size_t chunk_size)
{
	struct dfs_check asked = {
	    .flags = flags, .dir_name = name, .chunk_size = chunk_size, .out = stdout};
	int rc = dfs_check_run(poh, cont, &asked);

	return rc == ENOMEDIUM ? EIO : rc;
}

int
dfs_cont_check(daos_handle_t poh, const char *cont, uint64_t flags, const char *name)
{
	const uint64_t internal = DFS_CHECK_FOREIGN | DFS_CHECK_READ | DFS_CHECK_UNLINK;

	return dfs_cont_check_with(poh, cont, flags & ~internal, name, 0);
}

/* --- the scanner --- */

static void
scan_print(const struct walk *w)
{
	const struct {
		uint64_t value;
		const char *what;
	} rows[] = {
	    {w->n.file_nr + w->n.link_nr + w->n.dir_nr, "scanned objects"},
	    {w->n.file_nr, "files"},
	    {w->n.link_nr, "symlinks"},
	    {w->n.dir_nr, "directories"},
	    {w->n.depth_max, "max tree depth"},
	    {w->n.bytes, "bytes of total data"},
	    {w->n.file_nr != 0 ? w->n.bytes / w->n.file_nr : 0, "bytes per file on average"},
	    {w->n.bytes_max, "bytes is largest file size"},
	    {w->n.entries_max, "entries in the largest directory"},
	};

	walk_print(w, "Done! (runtime: %ld sec)", runtime(w));
	for (size_t i = 0; i < countof(rows); i++)
		walk_print(w, "%" PRIu64 " %s", rows[i].value, rows[i].what);
}

int
dfs_cont_scan(daos_handle_t poh, const char *cont, uint64_t flags, const char *name)
{
	struct walk w = {.title = "DFS scanner", .asked = &(struct dfs_check){.out = stdout}};
	dfs_obj_t *top;
	int rc;

	if (cont == NULL)
		return EINVAL;
	rc = daos_der2errno(daos_cont_open(poh, cont, DAOS_COO_RO, &w.coh, NULL, NULL));
	if (rc != 0)
		return rc;
	rc = dfs_mount_as_made(poh, w.coh, O_RDONLY, &w.dfs);
	if (rc != 0)
		return walk_end(&w, rc);
	walk_begin(&w);
	rc = dfs_lookup(w.dfs, name != NULL ? name : "/", O_RDONLY, &top, NULL, NULL);
	if (rc != 0)
		return walk_end(&w, rc);
	rc = S_ISDIR(top->mode)
		 ? walk_from(&w, top->oid, name != NULL && strcmp(name, "/") != 0 ? name : "")
		 : ENOTDIR;
	dfs_release(top);
	if (rc == 0)
		scan_print(&w);
	return walk_end(&w, rc);
}
