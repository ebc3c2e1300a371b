/* Moving one container: its snapshots from the oldest on, and then its present state. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/hash.h"
#include "mover/move/move.h"
#include "mover/objects.h"

static int
step(struct moving *g, int der, const char *what)
{
	return move_step(g->move, g->cont, der, what);
}

static bool
is_posix(const struct moving *g)
{
	return g->cont->layout == DAOS_PROP_CO_LAYOUT_POSIX;
}

/* Does this run look for objects that belong to no file (strays.c)? A present state can be compared
 * with the objects of a snapshot only if nobody writes. */
static bool
seeks_strays(const struct moving *g)
{
	return is_posix(g) && !g->move->opt->ignore_objects && (!g->is_live || g->move->opt->final);
}

static int
record_save(struct moving *g)
{
	return step(g, ledger_put(&g->move->ledger, g->cont->uuid, g->record), "write the ledger");
}

/* --- the source --- */

static int
source_open(struct moving *g, unsigned flags)
{
	const struct source_handle *pool = &g->move->src_pool;
	const struct daos_prop_entry *layout;
	uuid_t uuid;
	int rc = remote_cont_open(pool->remote, pool->id, g->cont->uuid, flags, &g->src.id, uuid);

	g->src.remote = pool->remote;
	if (rc == 0)
		rc = source_query(&g->src, &g->info);
	if (rc == 0)
		rc = source_props(&g->src, NULL, 0, &g->props);
	layout = daos_prop_entry_get(g->props, DAOS_PROP_CO_LAYOUT_TYPE);
	if (rc == 0 && (layout == NULL || daos_prop_entry_get(g->props, DAOS_PROP_CO_ACL) == NULL ||
			daos_prop_entry_get(g->props, DAOS_PROP_CO_ALLOCED_OID) == NULL))
		rc = -DER_NO_PERM;
	if (rc == -DER_NO_PERM)
		return move_fail(g->move, g->cont, rc,
				 "the old system does not let you read it and take a snapshot; its "
				 "owner can allow that with `daos container update-acl %s %s "
				 "--entry=A::USER@:rwta`",
				 g->move->src.t.pool, cont_name(g->cont));
	if (rc != 0)
		return step(g, rc, "open it");
	g->cont->layout = layout->dpe_val;
	g->cont->has_layout = true;
	return 0;
}

static void
moving_end(struct moving *g)
{
	if (g->src.id != 0)
		remote_release(g->src.remote, g->src.id);
	side_close(&g->dst);
	daos_prop_free(g->props);
	json_decref(g->record);
}

/* Check that nobody else has the container open, or has opened it since this run did. */
static int
users_check(struct moving *g)
{
	struct source_info now;
	uint32_t waited_ms = 0;
	int rc;

	do
		rc = source_query(&g->src, &now);
	while (rc == 0 && now.handle_nr > 1 && handles_await(&waited_ms));
	if (rc != 0 || (now.handle_nr <= 1 && now.opened_hlc == g->info.opened_hlc))
		return step(g, rc, "query it");
	return move_fail(g->move, g->cont, -DER_BUSY,
			 "it is in use on the old system, so it is not handed over; stop its jobs "
			 "and unmount it there");
}

/* Destroy the snapshot that the move has taken of the source. DAOS has no names for snapshots, so
 * only the ledger knows which one that is. */
static int
own_snapshot_destroy(struct moving *g)
{
	const daos_epoch_t epoch = json_integer_value(json_object_get(g->record, "own_snapshot"));
	int rc = epoch != 0 ? source_snapshot_destroy(&g->src, epoch) : 0;

	if (epoch == 0 || (rc != 0 && rc != -DER_NONEXIST))
		return step(g, rc, "destroy the move's snapshot of it");
	json_object_del(g->record, "own_snapshot");
	return record_save(g);
}

static int
own_snapshot_create(struct moving *g, daos_epoch_t *ret_epoch)
{
	int rc = source_snapshot_create(&g->src, !is_posix(g) || seeks_strays(g), ret_epoch);

	if (rc == -DER_NO_PERM)
		return move_fail(g->move, g->cont, rc,
				 "a snapshot of it needs the permission w on the old system");
	if (rc != 0)
		return step(g, rc, "take a snapshot of it");
	json_object_set_new(g->record, "own_snapshot", json_integer((json_int_t)*ret_epoch));
	return record_save(g);
}

/* --- objects --- */

static int
copy_snapshot_destroy(const struct moving *g, daos_epoch_t epoch)
{
	int rc = snapshot_destroy(g->dst.t.coh, epoch);

	return rc == -DER_NONEXIST ? 0 : rc;
}

/* Take a snapshot of the copy. It replaces one of this name that a killed run has left. */
static int
copy_snapshot_create(const struct moving *g, const char *name, daos_epoch_t *ret_epoch)
{
	int rc = g->move->ui->snap_find(g->move->ui, &g->dst.t, name, ret_epoch);

	if (rc == 0 && *ret_epoch != 0)
		rc = copy_snapshot_destroy(g, *ret_epoch);
	return rc != 0 ? rc : daos_cont_create_snap(g->dst.t.coh, ret_epoch, (char *)name, NULL);
}

static int
objects_move(struct moving *g, daos_epoch_t epoch)
{
	const struct objects_source src = source_objects(&g->src, epoch);
	struct progress progress =
	    g->move->ui->progress_begin(g->move->ui, cont_name(g->cont), "objects");
	struct objects_copy copy = {
	    .src = &src, .dst_coh = g->dst.t.coh, .progress = &progress, .completes = true};
	char oid[OID_TEXT_LEN], what[OID_TEXT_LEN + 32];
	daos_epoch_t scratch;
	int rc = copy_snapshot_create(g, g->dst.t.cont, &scratch), end_rc; /* the copy's label */

	if (rc != 0)
		return step(g, rc, "take a snapshot of the copy");
	rc = objects_prune(&copy, scratch);
	end_rc = copy_snapshot_destroy(g, scratch);
	if (rc == 0)
		rc = end_rc != 0 ? end_rc : objects_copy(&copy);
	progress_clear(&progress);
	g->cont->bytes += copy.bytes;
	oid_text(copy.failed_oid, oid);
	if (copy.class_refused)
		return move_fail(g->move, g->cont, rc,
				 "object %s must keep its id, and pool %s has too few targets or "
				 "ranks for its class; use a larger pool",
				 oid, g->move->dst.t.pool);
	if (rc == -DER_REC2BIG)
		return move_fail(
		    g->move, g->cont, rc,
		    "object %s has a value that is too large; the limit is 64 MiB, or 512 "
		    "KiB in a pool without a bulk tier",
		    oid);
	snprintf(what, sizeof(what), "%s object %s", rc == -DER_MISMATCH ? "verify" : "copy", oid);
	return step(g, rc, copy.failed ? what : "list its objects");
}

/* Give the copy the roots of the source, and make it hand out ids beyond those of the source. Call
 * this after taking the snapshot, so that the snapshot has no newer id. */
static int
ids_move(struct moving *g)
{
	static const uint32_t types[] = {DAOS_PROP_CO_ALLOCED_OID, DAOS_PROP_CO_LAYOUT_TYPE,
					 DAOS_PROP_CO_LAYOUT_VER, DAOS_PROP_CO_ROOTS};
	const daos_handle_t coh = g->dst.t.coh;
	scoped_props *props = NULL;
	uint64_t first, next = 0;
	int rc = source_props(&g->src, types, 4, &props);

	if (rc == 0 && (props->dpp_nr != 4 || props->dpp_entries[0].dpe_type != types[0]))
		rc = -DER_PROTO;
	if (rc == 0)
		rc = cont_number_get(coh, DAOS_PROP_CO_ALLOCED_OID, &next);
	if (next == 0) /* a new container tells 0, and begins with 1 */
		next = 1;
	if (rc == 0 && props->dpp_entries[0].dpe_val > next)
		rc = daos_cont_alloc_oids(coh, props->dpp_entries[0].dpe_val - next, &first, NULL);
	if (rc == 0)
		rc = daos_cont_set_prop(
		    coh, &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props->dpp_entries + 1}, NULL);
	return step(g, rc, "give the copy its roots and its highest object id");
}

static int
state_move(struct moving *g, daos_epoch_t epoch)
{
	return is_posix(g) ? files_move(g, epoch) : objects_move(g, epoch);
}

/* --- the users' snapshots --- */

/* Can this snapshot be moved? DAOS lists no objects, and reports no error, for a snapshot that was
 * taken without an index. */
static bool
is_readable(const struct moving *g, daos_epoch_t epoch)
{
	const struct objects_source src = source_objects(&g->src, epoch);
	daos_obj_id_t oids[OID_PAGE];
	daos_anchor_t anchor = {0};
	uint32_t nr = 0;

	if (is_posix(g) || source_is_ours(g->src.remote))
		return !g->is_live;
	while (nr == 0 && !daos_anchor_is_eof(&anchor)) {
		nr = OID_PAGE;
		if (src.ops->list(&src, oids, &nr, &anchor) != 0)
			return false;
	}
	return nr > 0;
}

static int
snapshot_move(struct moving *g, const struct dfs_snapshot *snap, const char *key, json_t *moved)
{
	char name[DAOS_SNAPSHOT_MAX_LEN];
	daos_epoch_t epoch;
	int rc;

	if (g->move->opt->ignore_snapshots) {
		move_notice(g->move, g->cont, "snapshot %s is left out", key);
		return 0;
	}
	if (!is_readable(g, snap->epoch)) {
		move_fail(g->move, g->cont, -DER_NONEXIST,
			  "snapshot %s cannot be moved, because %s; "
			  "--ignore-snapshots leaves it out",
			  key,
			  g->is_live ? "DAOS cannot mount those of a balanced container"
				     : "it has no index of its objects");
		return 0;
	}
	if (g->move->opt->dry)
		return 0;
	snprintf(name, sizeof(name), "%s%s", snap->name[0] != '\0' ? snap->name : "epoch-",
		 snap->name[0] != '\0' ? "" : key);
	rc = state_move(g, snap->epoch);
	if (rc != 0)
		return move_fail(g->move, g->cont, rc,
				 "snapshot %s was not moved; --ignore-snapshots leaves it out",
				 key);
	rc = step(g, copy_snapshot_create(g, name, &epoch), "take a snapshot of the copy");
	if (rc != 0)
		return rc;
	json_object_set_new(moved, key, json_integer((json_int_t)epoch));
	return record_save(g);
}

/* Return the options of this run that make a copy differ from its source, as keys. */
static json_t *
omissions_list(const struct move *m)
{
	json_t *all = json_object();
	const char *pattern;
	char key[40];

	for (uint32_t i = 0; (pattern = m->opt->excludes[i]) != NULL; i++) {
		snprintf(key, sizeof(key), "exclude %" PRIx64,
			 hash_bytes(pattern, strlen(pattern), 0));
		json_object_set_new(all, key, json_true());
	}
	if (m->opt->ignore_links)
		json_object_set_new(all, "ignore-links", json_true());
	return all;
}

/* If earlier runs have left out more than this one does, destroy the snapshots that they have made,
 * so that they are moved again. */
static int
omissions_review(struct moving *g, json_t *moved)
{
	json_t *now = omissions_list(g->move), *value;
	const char *key;
	bool lack_more = false;
	int rc = 0;

	json_object_foreach (json_object_get(g->record, "omissions"), key, value) {
		lack_more |= json_object_get(now, key) == NULL;
	}
	json_object_foreach (lack_more ? moved : NULL, key, value) {
		if (rc == 0)
			rc = copy_snapshot_destroy(g, json_integer_value(value));
	}
	if (rc == 0 && lack_more)
		json_object_clear(moved);
	if (rc == 0)
		json_object_set(g->record, "omissions", now);
	json_decref(now);
	return rc != 0 || !lack_more ? step(g, rc, "destroy a snapshot of the copy")
				     : record_save(g);
}

/* Move the snapshots that the copy lacks, and destroy those that the source no longer has.
 * own_epoch is that of the move's own snapshot, which is skipped. */
static int
snapshots_move(struct moving *g, daos_epoch_t own_epoch)
{
	json_t *moved = json_object_get(g->record, "snapshots"), *gone = json_copy(moved), *epoch;
	struct dfs_snapshot *v = NULL;
	const char *old;
	uint32_t nr = 0;
	int rc = step(g, remote_snapshots(g->src.remote, g->src.id, &v, &nr), "list its snapshots");

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		char key[24];

		snprintf(key, sizeof(key), "0x%" PRIx64, v[i].epoch);
		if (json_object_del(gone, key) != 0 && v[i].epoch != own_epoch)
			rc = snapshot_move(g, &v[i], key, moved);
	}
	json_object_foreach (gone, old, epoch) {
		if (rc != 0 || g->move->opt->dry)
			break;
		rc = step(g, copy_snapshot_destroy(g, json_integer_value(epoch)),
			  "destroy a snapshot of the copy");
		if (rc == 0)
			json_object_del(moved, old);
	}
	json_decref(gone);
	free(v);
	return rc;
}

/* --- a container --- */

/* The record is read while the copy is open, because that keeps other runs from writing it. */
static int
record_load(struct moving *g)
{
	json_auto_t *copy = json_string(g->cont->copy);
	int rc =
	    step(g, ledger_get(&g->move->ledger, g->cont->uuid, &g->record), "read the ledger");

	if (rc == 0 && !json_equal(copy, json_object_get(g->record, "copy")))
		json_object_update_new(g->record,
				       json_pack("{s:O,s:{}}", "copy", copy, "snapshots"));
	json_object_del(g->record, "handed_over");
	return rc;
}

static int
contents_move(struct moving *g)
{
	daos_epoch_t epoch = json_integer_value(json_object_get(g->record, "own_snapshot"));
	dfs_attr_t attr = {0};
	int rc = is_posix(g) ? source_defaults(&g->src, &attr, &g->usual) : 0, end_rc;

	if (rc != 0)
		return step(g, rc, "read its superblock");
	g->is_live = attr.da_mode == DFS_BALANCED && !source_is_ours(g->src.remote);
	if (is_posix(g) && !g->move->opt->dry &&
	    (rc = omissions_review(g, json_object_get(g->record, "snapshots"))) != 0)
		return rc;
	if (g->move->opt->dry || (g->is_live && !seeks_strays(g))) {
		rc = snapshots_move(g, epoch);
		return rc == 0 && is_posix(g) ? files_move(g, 0) : rc;
	}
	rc = own_snapshot_destroy(g);
	if (rc != 0)
		return rc;
	rc = own_snapshot_create(g, &epoch);
	if (rc == 0 && !is_posix(g))
		rc = ids_move(g);
	if (rc == 0)
		rc = snapshots_move(g, epoch);
	if (rc == 0)
		rc = state_move(g, g->is_live ? 0 : epoch);
	if (rc == 0 && seeks_strays(g))
		rc = strays_find(g, epoch);
	end_rc = own_snapshot_destroy(g);
	return rc != 0 ? rc : end_rc;
}

/* It opens the container with DAOS_COO_RO_MDSTATS, so that its own handle does not count as an
 * opening. */
void
container_late_use_tell(struct move *m, struct move_cont *cont)
{
	const char *name = cont_name(cont);
	struct moving g = {.move = m, .cont = cont, .src.remote = m->src_pool.remote};
	uuid_t uuid;
	int rc = ledger_get(&m->ledger, cont->uuid, &g.record);

	if (rc == 0)
		rc = remote_cont_open(m->src_pool.remote, m->src_pool.id, cont->uuid,
				      DAOS_COO_RO | DAOS_COO_RO_MDSTATS, &g.src.id, uuid);
	if (rc == 0)
		rc = source_query(&g.src, &g.info);
	if (rc != 0 && rc != -DER_NONEXIST)
		move_fail(m, NULL, rc,
			  "%s: cannot tell whether it was used on the old system since it was "
			  "handed over: %s",
			  name, d_errdesc(rc));
	else if (rc == 0 && (json_int_t)g.info.opened_hlc !=
				json_integer_value(json_object_get(g.record, "handed_over")))
		move_fail(
		    m, NULL, -DER_BUSY,
		    "%s: somebody has opened it on the old system since it was handed over, and "
		    "whatever they have written there is not moved; compare the two before "
		    "you erase the old one",
		    name);
	moving_end(&g);
}

void
container_prepare(struct move *m, struct move_cont *cont)
{
	struct moving g = {.move = m, .cont = cont};

	if (source_open(&g, DAOS_COO_RO | DAOS_COO_RO_MDSTATS) == 0 && cont->copy[0] == '\0')
		copy_create(&g);
	else if (m->opt->final && cont->is_selected && cont->outcome != MOVE_FAILED)
		copy_open(&g); /* no link to a copy that is refused may be handed over */
	moving_end(&g);
}

void
container_move(struct move *m, struct move_cont *cont)
{
	const bool hands_over = m->opt->final && !m->opt->dry;
	struct moving g = {.move = m, .cont = cont};
	int rc;

	rc = m->opt->dry && cont->copy[0] == '\0' ? 0 : copy_open(&g);
	if (rc == 0)
		rc = record_load(&g);
	if (rc == 0)
		rc = source_open(&g, DAOS_COO_RW);
	if (rc == 0 && m->opt->final)
		rc = users_check(&g);
	if (rc == 0)
		rc = contents_move(&g);
	if (rc == 0)
		rc = cont_attrs_move(&g);
	if (rc == 0 && hands_over && cont->outcome != MOVE_FAILED)
		rc = users_check(&g);
	if (rc == 0 && hands_over && cont->outcome != MOVE_FAILED)
		rc = copy_hand_over(&g);
	if (rc == 0 && cont->outcome != MOVE_FAILED)
		cont->outcome = m->opt->dry     ? MOVE_PLANNED
				: m->opt->final ? MOVE_HANDED_OVER
						: MOVE_VERIFIED;
	moving_end(&g);
}
