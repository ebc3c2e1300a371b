/* daos container: snapshots, and the list and the check of a container's objects. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/bytes.h"
#include "cli/daos/daos_cmd.h"
#include "toolkit/target/explain.h"
#include "cli/daos/mover_cmd.h"
#include "toolkit/target/snap_advice.h"
#include "cli/daos/snap_check.h"
#include "toolkit/cmdline/progress.h"
#include "client/dfs/dfs_ext.h"
#include "client/lib/losses.h"
#include "client/object/whole/rollback.h"
#include "client/quota/quota.h"

enum { OID_PAGE = 128 };

/* As in 2026-11-20T12:03:37.448+01:00. */
static char *
stamp_text(uint64_t epoch, char *buf, size_t len)
{
	struct timespec ts = {0};
	char date[32], zone[16];
	struct tm tm;

	if (daos_hlc2timespec(epoch, &ts) != 0)
		memset(&ts, 0, sizeof(ts));
	localtime_r(&ts.tv_sec, &tm);
	strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S", &tm);
	strftime(zone, sizeof(zone), "%z", &tm); /* +hhmm */
	snprintf(buf, len, "%s.%03ld%.3s:%s", date, ts.tv_nsec / 1000000, zone,
		 strlen(zone) == 5 ? zone + 3 : "00");
	return buf;
}

static int
open_cont(struct cli *cli, struct target *t, bool change)
{
	return target_cont_open(cli, t, change ? DAOS_COO_RW : DAOS_COO_RO | DAOS_COO_RO_MDSTATS);
}

/* --- values of options --- */

static int
range_value(struct cli *cli, const char *text, daos_epoch_range_t *ret)
{
	const char *end;

	if (!number_parse(text, '-', &ret->epr_lo, &end) ||
	    !number_parse(end + 1, '\0', &ret->epr_hi, &end))
		return cli_fail(cli, 0, "failed to parse \"%s\" as epoch range (expected A-B)",
				text);
	if (ret->epr_lo >= ret->epr_hi)
		return cli_fail(cli, 0, "range begin must be < end");
	return 0;
}

/* --- commands --- */

static json_t *
snap_json(uint64_t epoch, const char *name)
{
	char text[64];
	json_t *o = json_object();

	json_object_set_new(o, "epoch", json_integer((json_int_t)epoch));
	json_object_set_new(o, "timestamp", json_string(stamp_text(epoch, text, sizeof(text))));
	if (name != NULL && name[0] != '\0')
		json_object_set_new(o, "name", json_string(name));
	return o;
}

int
run_create_snap(struct cli *cli)
{
	const char *name = cli_value(cli, "snap");
	struct target t = {0};
	daos_epoch_t epoch;
	char text[64];
	int rc;

	if (name != NULL && strlen(name) >= DAOS_SNAPSHOT_MAX_LEN)
		return cli_fail(cli, 0, "--snap: a name has at most %d characters",
				DAOS_SNAPSHOT_MAX_LEN - 1);
	rc = open_cont(cli, &t, true);
	if (rc == 0) {
		rc = daos_cont_create_snap(t.coh, &epoch, (char *)name, NULL);
		if (rc != 0)
			rc = cli_fail_der(cli, rc, "failed to create snapshot of container %s%s",
					  t.cont, snap_advice(rc));
		if (rc == -DER_EXIST && name != NULL)
			cli_explain(cli,
				    "; it has a snapshot \"%s\" already; choose another name, or "
				    "destroy that one",
				    name);
	}
	if (rc == 0) {
		fprintf(cli_out(cli),
			"snapshot/epoch 0x%" PRIx64 " has been created (timestamp: %s)\n", epoch,
			stamp_text(epoch, text, sizeof(text)));
		cli_respond(cli, snap_json(epoch, name));
	}
	target_close(&t);
	return rc;
}

static void
snaps_print(FILE *out, const struct snaps *s)
{
	static const char *const titles[] = {"Timestamp", "Epoch", "Name"};
	struct cli_table *table = cli_table_create(titles, 3);

	for (int i = 0; i < s->nr; i++) {
		char text[64], epoch[32];
		const char *cells[3] = {stamp_text(s->epochs[i], text, sizeof(text)), epoch,
					s->names[i] != NULL ? s->names[i] : ""};

		snprintf(epoch, sizeof(epoch), "0x%" PRIx64, s->epochs[i]);
		cli_table_row(table, cells);
	}
	cli_table_end(table, out, "No snapshots.\n");
}

int
run_list_snap(struct cli *cli)
{
	struct target t = {0};
	struct snaps s = {0};
	int rc;

	rc = open_cont(cli, &t, false);
	if (rc == 0)
		rc = snaps_get(cli, &t, &s);
	if (rc == 0) {
		json_t *list = json_array();

		for (int i = 0; i < s.nr; i++)
			json_array_append_new(list, snap_json(s.epochs[i], s.names[i]));
		snaps_print(cli_out(cli), &s);
		cli_respond(cli, list);
	}
	snaps_free(&s);
	target_close(&t);
	return rc;
}

/* Whoever destroys a snapshot wants the space of its removed files. Those that a program had to
 * leave as orphans would otherwise stay until the next mount. */
static void
orphans_free(const struct target *t)
{
	dfs_t *dfs;

	if (cont_is_posix(t->coh) && dfs_mount_as_made(t->poh, t->coh, O_RDWR, &dfs) == 0) {
		dfs_orphans_tend(dfs);
		dfs_umount(dfs);
	}
}

int
run_destroy_snap(struct cli *cli)
{
	const char *name = cli_value(cli, "snap"), *epc = cli_value(cli, "epc"),
		   *range = cli_value(cli, "epcrange");
	daos_epoch_range_t epr = {0};
	struct target t = {0};
	int rc = 0;

	if (name != NULL && range != NULL)
		return cli_fail(cli, 0, "cannot specify both snapshot name and epoch range");
	if (name != NULL && epc != NULL)
		return cli_fail(cli, 0, "cannot specify both snapshot name and epoch");
	if (epc != NULL && range != NULL)
		return cli_fail(cli, 0, "cannot specify both snapshot epoch and epoch range");
	if (name == NULL && epc == NULL && range == NULL)
		return cli_fail(cli, 0,
				"must specify one of snapshot name or epoch or epoch range");
	if (epc != NULL)
		rc = epoch_value(cli, epc, &epr.epr_lo);
	else if (range != NULL)
		rc = range_value(cli, range, &epr);
	if (rc == 0)
		rc = open_cont(cli, &t, true);
	if (rc == 0 && name != NULL)
		rc = snap_by_name(cli, &t, name, &epr.epr_lo);
	if (range == NULL)
		epr.epr_hi = epr.epr_lo;
	if (rc == 0) {
		rc = daos_cont_destroy_snap(t.coh, epr, NULL);
		if (rc != 0)
			rc = cli_fail_der(cli, rc, "failed to destroy snapshots of container %s%s",
					  t.cont, snap_destroy_advice(rc));
		if (rc == -DER_NONEXIST)
			cli_explain(cli, "; it has no snapshot at %s", name ?: epc ?: range);
		if (rc == -DER_ROLLING_BACK)
			explain_cont(cli, rc, &t);
		else if (rc != 0)
			explain_snapshots(cli, rc, &t);
	}
	if (rc == 0 && t.pool_info.pi_ndisabled == 0) /* a mount might wait for an absent rank */
		orphans_free(&t);
	target_close(&t);
	return rc;
}

/* Another step of the work begins. */
static void
step_begin(struct progress *p, const char *what)
{
	progress_clear(p);
	p->what = what;
	p->begin_ns = monotonic_ns();
	p->told_ns = 0;
}

static const char counting[] = "counting";

struct rollback_watch {
	struct progress progress;
	struct rollback_count last;
};

static void
rollback_tell(const struct rollback_count *c, void *arg)
{
	struct progress_count count = {.done = c->obj_nr};
	struct rollback_watch *w = arg;
	struct progress *p = &w->progress;

	w->last = *c;
	if (c->counted && p->what == counting)
		step_begin(p, "rolling back");
	if (c->counted)
		count = (struct progress_count){c->done_nr, c->obj_nr, c->bytes};
	progress_tell(p, count, monotonic_ns());
}

static int
rollback_refuse(struct cli *cli, const char *cont, const struct rollback_excess *e)
{
	char needed[32], left[32];

	if (e->files) {
		snprintf(needed, sizeof(needed), "%" PRIu64 " more files", e->need);
		snprintf(left, sizeof(left), "%" PRIu64, e->left);
	} else {
		bytes_fmt_bin(e->need, needed);
		bytes_fmt_bin(e->left, left);
	}
	return cli_fail_der(
	    cli, -DER_QUOTA_LIMIT,
	    "failed to roll back container %s, which is unchanged: it needs up to %s, "
	    "and the quota of %s %s leaves %s; delete files or snapshots, or raise the quota",
	    cont, needed, e->kind, e->name[0] != '\0' ? e->name : cont, left);
}

/* Name the nodes of the other handles. */
static int
rollback_busy(struct cli *cli, struct target *t)
{
	enum { NODES_MAX = 10 };
	const char *nodes[NODES_MAX + 1];
	Quota__HandlesRep *rep = NULL;
	uint32_t nr = 0;

	t->opened = daos_cont_close(t->coh, NULL) != 0;
	cli_fail_der(cli, -DER_BUSY, "failed to roll back container %s, which is unchanged",
		     t->cont);
	cli_explain(cli, "; others have it open");
	(void)dc_cont_handles(t->poh, t->cont, &rep);
	for (size_t i = 0; rep != NULL && i < rep->n_handles && nr <= NODES_MAX; i++) {
		uint32_t at = 0;

		nodes[nr] = rep->handles[i]->machine;
		while (strcmp(nodes[at], nodes[nr]) != 0)
			at++;
		if (at == nr && (rep->handles[i]->flags & COO_SNAPSHOTS) == 0 && nr++ < NODES_MAX)
			cli_explain(cli, "%s %s", at == 0 ? " on" : ",", nodes[at]);
	}
	if (rep != NULL)
		protobuf_c_message_free_unpacked(&rep->base, NULL);
	return cli_explain(cli,
			   "%s (see `daos container list-handles %s %s`); end those programs and "
			   "mounts, or evict them with --force; evicted mounts must be made again",
			   nr > NODES_MAX ? " and other nodes" : "", t->pool, t->cont);
}

static int
rollback_fail(struct cli *cli, int rc, struct target *t, const struct rollback_count *c)
{
	const char *cont = t->cont;
	char needed[32], there[32];

	if (c->counted)
		return cli_fail_der(
		    cli, rc, "failed to roll back container %s to the end; repeat the command",
		    cont);
	if (c->cannot_keep)
		return cli_fail_der(cli, rc,
				    "failed to roll back container %s, which is unchanged: no "
				    "snapshot of its present state can be taken",
				    cont);
	if (rc == -DER_BUSY)
		return rollback_busy(cli, t);
	if (rc == -DER_DATA_LOSS)
		return cli_fail_der(
		    cli, rc,
		    "failed to roll back container %s, which is unchanged: it or the snapshot has "
		    "lost data; copy the files that you need from the snapshot",
		    cont);
	if (c->excess.kind != NULL)
		return rollback_refuse(cli, cont, &c->excess);
	if (rc != -DER_NOSPACE && rc != -DER_QUOTA_LIMIT)
		return cli_fail_der(cli, rc, "failed to roll back container %s", cont);
	if (c->lack.bytes == 0)
		return cli_fail_der(cli, rc,
				    "failed to roll back container %s, which is unchanged: other "
				    "writers have taken or reserved the room that it needs; make "
				    "room, and repeat the command",
				    cont);
	bytes_fmt_bin(c->lack.bytes, needed);
	bytes_fmt_bin(c->lack.free_bytes, there);
	return cli_fail_der(cli, rc,
			    "failed to roll back container %s, which is unchanged: the %s tier of "
			    "rank %u, target %u needs up to %s and has %s free; delete files or "
			    "snapshots, or enlarge the pool",
			    cont, c->lack.bulk ? "bulk" : "metadata", c->lack.rank, c->lack.target,
			    needed, there);
}

/* Older copies give no errors, so only a walk can show that the snapshot is damaged. */
static int
rollback_checked(const struct target *t, daos_epoch_t epoch, unsigned flags,
		 struct rollback_watch *w, bool *ret_has_older)
{
	struct dc_losses losses;
	int rc = dc_losses_query(t->coh, &losses);

	*ret_has_older = rc == 0 && losses.older_to != 0 && cont_is_posix(t->coh);
	if (rc != 0)
		return rc;
	if (!*ret_has_older) {
		rc = dc_cont_rollback(t->coh, epoch, flags, rollback_tell, w);
		if (rc != -DER_DATA_LOSS || w->last.counted)
			return rc;
	}
	return snapshot_check(t, epoch)
		   ?: dc_cont_rollback(t->coh, epoch, flags | ROLLBACK_INTACT, rollback_tell, w);
}

/* Name the snapshot of the former state, or the option that does without it. */
static void
kept_tell(struct cli *cli, const struct target *t, unsigned flags, const struct rollback_count *c)
{
	if (c->kept[0] != '\0') {
		fprintf(cli_out(cli),
			"Snapshot %s has the state before the rollback. To free its space, run "
			"`daos container destroy-snap %s %s --snap=%s`\n",
			c->kept, t->pool, t->cont, c->kept);
		cli_respond(cli, json_pack("{s:s}", "snapshot", c->kept));
	} else if ((flags & ROLLBACK_KEEPS) != 0 && c->excess.kind != NULL && !c->excess.files) {
		cli_explain(cli,
			    "; it may fit with --no-snapshot, which gives up the present state");
	} else if (c->cannot_keep) {
		cli_explain(cli, "; --no-snapshot gives up the present state instead");
	}
}

static int
rollback_end(struct cli *cli, struct target *t, unsigned flags)
{
	int rc = dc_cont_rollback_end(t->coh, flags);

	if (rc == 0)
		return 0;
	return rollback_fail(cli, rc, t, &(struct rollback_count){.counted = flags == 0});
}

int
run_rollback(struct cli *cli)
{
	const char *name = cli_value(cli, "snap"), *epc = cli_value(cli, "epc");
	unsigned flags = cli_flag(cli, "force") ? ROLLBACK_FORCE : 0;
	const bool accepts = cli_flag(cli, "accept-mixed");
	struct target t = {0};
	uint64_t epoch = 0;
	int rc = 0;

	if (name != NULL && epc != NULL)
		return cli_fail(cli, 0, "cannot specify both snapshot epoch and name");
	if (accepts && (name != NULL || epc != NULL))
		return cli_fail(cli, 0, "--accept-mixed takes no snapshot");
	if (epc != NULL)
		rc = epoch_value(cli, epc, &epoch);
	if (rc == 0)
		rc = open_cont(cli, &t, true);
	if (rc == 0 && name != NULL)
		rc = snap_by_name(cli, &t, name, &epoch);
	else if (rc == 0 && epc != NULL)
		rc = snap_resolve(cli, &t, NULL, epc, &epoch);
	else if (rc == 0 && (cont_number_get(t.coh, PROP_CO_ROLLBACK, &epoch) != 0 || epoch == 0))
		rc = cli_fail(cli, 0, "%scontainer %s has no unfinished rollback",
			      accepts ? "" : "must specify one of snapshot name or epoch, because ",
			      t.cont);
	if (rc == 0 && accepts) {
		rc = rollback_end(cli, &t, flags | ROLLBACK_ACCEPTS);
	} else if (rc == 0) {
		struct rollback_watch w = {.progress = progress_begin(cli, counting, "objects")};
		uint64_t interrupted = 0;
		bool has_older;

		(void)cont_number_get(t.coh, PROP_CO_ROLLBACK, &interrupted);
		if (interrupted == 0 && !cli_flag(cli, "no-snapshot"))
			flags |= ROLLBACK_KEEPS;
		rc = rollback_checked(&t, epoch, flags | ROLLBACK_STAYS, &w, &has_older);
		progress_clear(&w.progress);
		if (rc == 0 && has_older)
			fprintf(
			    stderr,
			    "WARNING: container %s has lost writes, and a rollback can undo the "
			    "repair; before you use it, run `daos filesystem check "
			    "--flags=evict,unlink,relink %s %s`\n",
			    t.cont, t.pool, t.cont);
		if (rc == -DER_DATA_LOSS && !w.last.counted) {
			rc = snap_exists(cli, &t, epoch) ?: rollback_fail(cli, rc, &t, &w.last);
		} else if (rc != 0) {
			rc = rollback_fail(cli, rc, &t, &w.last);
		} else {
			rc = times_roll_back(ui_of(cli), &t, epoch);
			rc = rollback_end(cli, &t, 0) ?: rc;
		}
		kept_tell(cli, &t, flags, &w.last);
	}
	target_close(&t);
	return rc;
}

/* --- objects --- */

/* A pass over all objects of a snapshot. */
struct pass {
	struct cli *cli;
	const struct target *t;
	daos_epoch_t epoch;
	json_t *list;
	uint64_t obj_nr, checked_nr, inconsistent_nr;
	struct progress progress;
};

static int
objects_each(struct pass *p, int (*fn)(struct pass *p, daos_obj_id_t oid))
{
	daos_anchor_t anchor = {0};
	daos_obj_id_t oids[OID_PAGE];
	daos_handle_t oit;
	int rc = daos_oit_open(p->t->coh, p->epoch, &oit, NULL);

	if (rc != 0)
		return cli_fail_der(p->cli, rc, "failed to open OIT for container %s", p->t->cont);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OID_PAGE;

		rc = daos_oit_list(oit, oids, &nr, &anchor, NULL);
		if (rc != 0) {
			progress_clear(&p->progress);
			rc = cli_fail_der(p->cli, rc, "failed to list objects for container %s",
					  p->t->cont);
		}
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			rc = end_is_deferred() ? -DER_CANCELED : fn(p, oids[i]);
	}
	progress_clear(&p->progress);
	daos_oit_close(oit, NULL);
	return rc;
}

static int
list_one(struct pass *p, daos_obj_id_t oid)
{
	char text[OID_TEXT_LEN];

	fprintf(cli_out(p->cli), "%s\n", oid_text(oid, text));
	if (cli_json(p->cli))
		json_array_append_new(p->list, json_string(text));
	return 0;
}

static int
list_all(struct pass *p)
{
	int rc;

	p->list = json_array();
	rc = objects_each(p, list_one);
	if (rc == 0)
		cli_respond(p->cli, p->list);
	else
		json_decref(p->list);
	return rc;
}

static int
count_one(struct pass *p, daos_obj_id_t oid)
{
	progress_tell(&p->progress, (struct progress_count){.done = ++p->obj_nr}, monotonic_ns());
	return 0;
}

static int
check_one(struct pass *p, daos_obj_id_t oid)
{
	char text[OID_TEXT_LEN];
	int rc = daos_obj_verify(p->t->coh, oid, p->epoch);

	oid_text(oid, text);
	if (rc != 0)
		progress_clear(&p->progress);
	if (rc == -DER_MISMATCH || rc == -DER_CSUM || rc == -DER_DATA_LOSS) {
		fprintf(stderr, "object %s is inconsistent: %s\n", text, d_errdesc(rc));
		p->inconsistent_nr++;
	} else if (rc == -DER_UNREACH) {
		return cli_fail(p->cli, rc,
				"failed to check object %s: one of its ranks is down; `daos object "
				"query` names them, `dmg system query` shows which",
				text);
	} else if (rc != 0) {
		return cli_fail_der(p->cli, rc, "failed to check object %s", text);
	}
	progress_tell(&p->progress, (struct progress_count){++p->checked_nr, p->obj_nr},
		      monotonic_ns());
	return 0;
}

static int
check_all(struct pass *p)
{
	time_t begin = time(NULL), end;
	FILE *out = cli_out(p->cli);
	uint64_t seconds;
	char date[32];
	int rc;

	fprintf(out, "check container %s started at: %s\n", p->t->cont, ctime_r(&begin, date));
	p->progress = progress_begin(p->cli, counting, "objects");
	rc = objects_each(p, count_one);
	step_begin(&p->progress, "checking");
	if (rc == 0)
		rc = objects_each(p, check_one);
	if (rc != 0)
		return rc;
	end = time(NULL);
	seconds = end > begin ? (uint64_t)(end - begin) : 1;
	fprintf(out, "check container %s completed at: %s\n", p->t->cont, ctime_r(&end, date));
	/* No class is skipped here; scripts expect the line. */
	fprintf(out, "checked: %" PRIu64 "\nskipped: 0\ninconsistent: %" PRIu64 "\n", p->checked_nr,
		p->inconsistent_nr);
	fprintf(out, "run_time: %" PRIu64 " seconds\nscan_speed: %" PRIu64 " objs/sec\n", seconds,
		p->checked_nr / seconds);
	if (p->inconsistent_nr > 0)
		return cli_fail(p->cli, -DER_MISMATCH,
				"container %s has %" PRIu64 " inconsistent objects", p->t->cont,
				p->inconsistent_nr);
	return 0;
}

/* Of the snapshot at --epc; without, of one taken for this and destroyed again. */
static int
pass_run(struct cli *cli, int (*fn)(struct pass *p))
{
	const char *epc = cli_value(cli, "epc");
	struct target t = {.from_env = fn == check_all};
	daos_epoch_t epoch;
	int rc = 0, rc2 = 0;

	if (epc != NULL)
		rc = epoch_value(cli, epc, &epoch);
	if (rc == 0)
		rc = open_cont(cli, &t, epc == NULL);
	if (rc == 0 && epc != NULL)
		rc = snap_exists(cli, &t, epoch);
	if (rc == 0 && epc == NULL) {
		ends_defer();
		rc = daos_cont_create_snap_opt(t.coh, &epoch, NULL,
					       DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL);
		if (rc != 0)
			rc = cli_fail_der(cli, rc, "failed to create snapshot for container %s",
					  t.cont);
	}
	if (rc == 0) {
		rc = fn(&(struct pass){.cli = cli, .t = &t, .epoch = epoch});
		if (epc == NULL)
			rc2 = daos_cont_destroy_snap(
			    t.coh, (daos_epoch_range_t){.epr_lo = epoch, .epr_hi = epoch}, NULL);
		if (rc2 != 0 && rc == 0)
			rc = cli_fail_der(cli, rc2, "failed to destroy snapshot in cleanup");
	}
	target_close(&t);
	end_if_deferred();
	return rc;
}

int
run_list_objects(struct cli *cli)
{
	return pass_run(cli, list_all);
}

int
run_check(struct cli *cli)
{
	return pass_run(cli, check_all);
}
