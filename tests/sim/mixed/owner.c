/* What the container's owner does beside the users: filling, quotas, snapshots and migration. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/dfs/migrate/migrate.h"
#include "client/lib/placement.h"
#include "client/quota/quota.h"
#include "client/object/whole/rollback.h"
#include "mixed.h"
#include "proto/opcodes.h"
#include "proto/quota_defs.h"

enum { QUOTA_ROOM_BYTES = 6 << 20, LOOK_MS = 50, FILLERS_PCT = 20 };
enum { LAST_QUOTA_FILES = 5 };
static const struct limit far_limit = {1ull << 40, 1000000};

static void
think(struct mixed *mx, uint32_t max_s)
{
	for (uint64_t nr = 1 + roll(mx, max_s * 1000 / LOOK_MS); nr > 0 && !mx->stop; nr--)
		dc_sleep(LOOK_MS * SC_MS);
}

/* --- migration --- */

/* A migration leaves a tenth of the pool free, so it stops before a target is that full. It ends as
 * a whole only if even a file of a twentieth does not fit (client/dfs/migrate/reserve.c). */
static bool
migration_is_refused(struct mixed *mx, int rc)
{
	const struct fullness f = fullness_of(mx);

	return (rc == ENOSPC && f.most_pct + f.reserve_pct >= 100 - 10 - 5) || is_refusal(mx, rc);
}

struct migration {
	struct dfs_walk walk;
	struct dfs_migration m;
	struct mixed *mx;
	int rc; /* the error that ends it */
};

/* A migration tries a busy file again for longer than a write delegation lasts, so an earlier use
 * is no cause. */
static bool
was_in_use(struct mixed *mx, const struct dfs_migrated *file)
{
	const struct reasons *r = &mx->reasons;
	const unsigned long name = strtoul(strrchr(file->path, 'f') + 1, NULL, 10);

	SC_CHECK(name < NAME_NR);
	return MAX(r->used_ns[name], file->rc == EBUSY ? r->unclosed_ns : 0) >=
	       r->busy_ns[MIGRATOR];
}

static void
file_done(struct dfs_migration *m, const struct dfs_migrated *file)
{
	struct mixed *mx = container_of(m, struct migration, m)->mx;
	const int rc = file->rc;

	trace_note(&mx->st, "migration of %s: %d", file->path, rc);
	if (rc == 0) {
		took_effect(mx, WITH_MIGRATION);
	} else if (rc == EBUSY || rc == ENOENT) {
		if (!was_in_use(mx, file))
			mixed_fail(mx, "cannot migrate %s, which nobody has used: %s", file->path,
				   strerror(rc));
	} else if (rc != EALREADY && rc != EAGAIN && !migration_is_refused(mx, rc)) {
		mixed_fail(mx, "cannot migrate %s: %s", file->path, strerror(rc));
	}
}

static bool
goes_on(struct dfs_migration *m)
{
	return true;
}

static enum dfs_walk_next
visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct migration *g = container_of(w, struct migration, walk);

	if (g->rc == 0 && S_ISREG(f->st.st_mode) &&
	    (!g->mx->is_beyond || strtoul(f->name + 1, NULL, 10) < NAME_NR / 2))
		g->rc = dfs_migration_add(&g->m, f);
	return DFS_WALK_ON;
}

static void
walk_fail(struct dfs_walk *w, const char *path, int rc)
{
	mixed_fail(container_of(w, struct migration, walk)->mx, "cannot walk %s: %s", path,
		   strerror(rc));
}

static void
directory_migrate(struct actor *a)
{
	struct mixed *mx = a->mx;
	struct migration g = {
	    .walk = {.visit = visit, .fail = walk_fail},
	    .m = {.oclass = class_draw(mx, false), .done = file_done, .progress = goes_on},
	    .mx = mx};

	g.m.chunk_bytes = (uint64_t)mx->plan.chunk_bytes << roll(mx, 2);
	mx->reasons.busy_ns[MIGRATOR] = now_of(mx);
	SC_RC(dfs_migration_begin(a->host.dfs, &g.m));
	SC_RC(dfs_walk(a->host.dfs, a->dirs[roll(mx, DIR_NR)], "", &g.walk));
	g.rc = dfs_migration_end(&g.m) ?: g.rc;
	SC_RC(migration_is_refused(mx, g.rc) ? 0 : g.rc);
	mx->reasons.busy_ns[MIGRATOR] = 0;
}

int
migrator_run(void *actor)
{
	struct actor *a = actor;

	for (think(a->mx, 4); !a->mx->stop; think(a->mx, 4))
		if (plan_has(&a->mx->plan, WITH_MIGRATION) && !a->mx->has_promise)
			directory_migrate(a);
	return dc_later_wait(0);
}

/* --- quotas --- */

struct usage
owner_usage(daos_handle_t coh)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	const Quota__Usage *row;
	Quota__UsageRep *rep;
	struct usage usage;

	req.fresh = true;
	SC_RC(dc_cont_usage(coh, &req, &rep));
	row = rep->rows[0];
	usage = (struct usage){row->bytes, row->bytes - row->scm_bytes,
			       row->has_files ? row->files : UINT64_MAX};
	quota__usage_rep__free_unpacked(rep, NULL);
	return usage;
}

static void
quota_set(struct actor *a, struct limit to)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	limit.kind = QUOTA_CONTAINER;
	limit.bytes = to.bytes;
	limit.files = to.files;
	req.limit = &limit;
	trace_note(&a->mx->st, "quota: %lu bytes, %lu files", limit.bytes, limit.files);
	reasons_limit_begin(a->mx, to);
	SC_RC(dc_cont_quota_set(a->host.process.coh, &req, &(uint32_t){0}));
	reasons_limit_end(a->mx);
}

/* A quarter of the seeds has limits that nobody reaches. */
static struct limit
limit_draw(struct mixed *mx, daos_handle_t coh)
{
	const uint64_t seed = mx->plan.cluster.seed, used_bytes = owner_usage(coh).bytes;
	const uint64_t room_bytes = 1 + roll(mx, QUOTA_ROOM_BYTES) * (seed % 3 == 2 ? 100 : 1);

	took_effect(mx, WITH_QUOTAS);
	mx->has_quota = seed % 4 != 3;
	if (!mx->has_quota)
		return far_limit;
	return (struct limit){used_bytes + room_bytes,
			      mx->other_name_nr - DIR_NR - 1 + NAME_NR / 2 + roll(mx, NAME_NR)};
}

/* All other containers stay those of the user who runs the programs. */
void
user_quota_begin(struct mixed *mx)
{
	struct daos_ace *ace;
	struct daos_acl *acl;
	daos_handle_t coh;

	if (!plan_has(&mx->plan, WITH_USER_QUOTAS))
		return;
	ace = daos_ace_create(DAOS_ACL_USER, "me@");
	SC_CHECK(ace != NULL);
	ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW;
	ace->dae_allow_perms = DAOS_ACL_PERM_CONT_ALL;
	acl = daos_acl_create(&ace, 1);
	sc_use(&mx->st.sc, 0);
	SC_RC(daos_cont_open(mx->st.sc.clients[0].poh, "home", DAOS_COO_RW, &coh, NULL, NULL));
	SC_RC(daos_cont_update_acl(coh, acl, NULL));
	SC_RC(daos_cont_set_owner_no_check(coh, "alice@", NULL, NULL));
	SC_RC(daos_cont_close(coh, NULL));
	mx->has_other_owner = true;
	daos_acl_free(acl);
	daos_ace_free(ace);
}

/* Only the owner can run the checker. */
void
user_quota_end(struct mixed *mx)
{
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop prop = MGMT__PROP__INIT, *props = &prop;

	if (!mx->has_other_owner)
		return;
	prop.type = DAOS_PROP_CO_OWNER;
	prop.kind = PROP_KIND_STR;
	prop.str = "me@";
	req.pool = "tank";
	req.cont = "home";
	req.props = &props;
	req.n_props = 1;
	SC_RC(sc_call(&mx->st.sc, OPC_MS_CONT_SET_PROP, &req.base, &req.id, NULL, NULL,
		      PATIENCE_S * SC_SEC));
	mx->has_other_owner = false;
	reasons_limit_begin(mx, far_limit);
	reasons_limit_end(mx);
}

void
user_quota_draw(struct mixed *mx)
{
	struct process *owner = &mx->actors[OWNER].host.process;
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit msg = QUOTA__LIMIT__INIT;
	struct limit limit;

	if (!mx->has_other_owner)
		return;
	process_use(owner);
	limit = limit_draw(mx, owner->coh);
	msg.kind = QUOTA_USER;
	msg.name = "alice@";
	msg.bytes = limit.bytes;
	msg.files = limit.files;
	req.pool = "tank";
	req.limit = &msg;
	trace_note(&mx->st, "quota of the user: %lu bytes, %lu files", limit.bytes, limit.files);
	reasons_limit_begin(mx, limit);
	SC_RC(sc_call(&mx->st.sc, OPC_MS_QUOTA_SET, &req.base, &req.id, NULL, NULL,
		      PATIENCE_S * SC_SEC));
	reasons_limit_end(mx);
	took_effect(mx, WITH_USER_QUOTAS);
}

int
owner_lift_quota(void *actor)
{
	struct actor *a = actor;

	if (plan_has(&a->mx->plan, WITH_QUOTAS))
		quota_set(a, far_limit);
	return 0;
}

int
owner_reach_quota(void *actor)
{
	struct actor *a = actor;
	dfs_obj_t *file;
	uint32_t nr;
	int rc = 0;

	quota_set(a, (struct limit){far_limit.bytes, LAST_QUOTA_FILES});
	for (nr = 0; nr <= LAST_QUOTA_FILES; nr++) {
		rc = dfs_open(a->host.dfs, NULL, FILE_NAME(nr), S_IFREG | 0644, O_RDWR | O_CREAT, 0,
			      0, NULL, &file);
		if (rc != 0)
			break;
		SC_RC(dfs_release(file));
	}
	if (rc != EDQUOT || nr != LAST_QUOTA_FILES)
		mixed_fail(a->mx, "a quota of %d files admits %u: %s", LAST_QUOTA_FILES, nr,
			   strerror(rc));
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(dfs_remove(a->host.dfs, NULL, FILE_NAME(i), false, NULL));
	return dc_later_wait(0);
}

/* --- snapshots --- */

static void
snapshot_destroy(struct actor *a, struct snapshot *s)
{
	if (s->epoch != 0)
		SC_RC(daos_cont_destroy_snap(a->host.process.coh,
					     (daos_epoch_range_t){s->epoch, s->epoch}, NULL));
	s->epoch = 0;
}

/* The users pause, so that the model knows the snapshot. Faults and migrations go on. */
static void
snapshot_take(struct actor *a, struct snapshot *s)
{
	struct mixed *mx = a->mx;
	daos_epoch_t epoch;
	uint64_t begin_ns;
	int rc;

	snapshot_destroy(a, s);
	mx->pause = true;
	while (memchr(mx->taken, true, sizeof(mx->taken)) != NULL) {
		if (mx->dead != NULL &&
		    mx->dead->journal.state_nr > 0) { /* nobody knows its files */
			mx->pause = false;
			return;
		}
		dc_sleep(10 * SC_MS);
	}
	begin_ns = now_of(mx);
	rc = daos_cont_create_snap(a->host.process.coh, &epoch, NULL, NULL);
	call_check_time(mx, begin_ns, "snapshot");
	mx->pause = false;
	/* The service gives up if engines that may still serve are silent for SNAP_TAKE_MS. */
	if (rc == -DER_TIMEDOUT && !mx->st.mild && !reasons_have_settled(mx, begin_ns))
		return;
	SC_RC(rc);
	s->epoch = epoch;
	trace_note(&mx->st, "snapshot @%lx", s->epoch);
	memcpy(s->files, mx->files, sizeof(s->files));
	took_effect(mx, WITH_SNAPSHOTS);
}

int
owner_run(void *actor)
{
	struct actor *a = actor;

	if (plan_has(&a->mx->plan, WITH_QUOTAS) && !plan_has(&a->mx->plan, WITH_USER_QUOTAS))
		quota_set(a, limit_draw(a->mx, a->host.process.coh));
	for (think(a->mx, 9); !a->mx->stop; think(a->mx, 9))
		if (plan_has(&a->mx->plan, WITH_SNAPSHOTS))
			snapshot_take(
			    a, &a->mx->snapshots[a->mx->is_beyond ? 1 : roll(a->mx, SNAPSHOT_NR)]);
	return 0;
}

int
owner_take_snapshot(void *actor)
{
	struct actor *a = actor;

	snapshot_take(a, &a->mx->snapshots[roll(a->mx, SNAPSHOT_NR)]);
	return 0;
}

int
owner_keep_snapshot(void *actor)
{
	struct actor *a = actor;
	struct snapshot *s = a->mx->snapshots;

	if (s->epoch == 0 || roll(a->mx, 2) == 0)
		snapshot_take(a, s);
	return s->epoch != 0 ? 0 : ETIMEDOUT;
}

int
owner_destroy_snapshots(void *actor)
{
	struct actor *a = actor;

	for (uint32_t i = 0; i < SNAPSHOT_NR; i++)
		snapshot_destroy(a, &a->mx->snapshots[i]);
	return 0;
}

/* A rollback reserves all that it may write: the users' files of the snapshot, with their copies.
 */
static bool
may_pass_limit(struct mixed *mx, const struct snapshot *s)
{
	struct limit more = {0};

	for (uint32_t i = 0; i < NAME_NR; i++) {
		const struct file *was = &s->files[i], *is = &mx->files[i];

		more.files += was->exists && !(is->exists && same_oid(is->oid, was->oid));
		more.bytes += was->exists * (was->size + DEV_BLOCK) * (mx->plan.shape.rd_fac + 1);
	}
	return reasons_reach_limit(mx, more);
}

/* A refused rollback must change nothing. It writes what the snapshot holds once more, so only a
 * target that is over half full may lack the room. */
int
owner_roll_back(void *actor)
{
	struct actor *a = actor;
	struct mixed *mx = a->mx;
	const struct snapshot *s = &mx->snapshots[roll(mx, SNAPSHOT_NR)];
	struct fullness f;
	int rc;

	if (s->epoch == 0)
		return 0;
	rc = dc_cont_rollback(a->host.process.coh, s->epoch, ROLLBACK_FORCE, NULL, NULL);
	trace_note(&mx->st, "rollback to @%lx: %d", s->epoch, rc);
	f = fullness_of(mx);
	if (rc == -DER_NOSPACE && 2 * f.most_pct + f.reserve_pct > 100)
		return 0;
	if (rc == -DER_QUOTA_LIMIT && may_pass_limit(mx, s))
		return 0;
	if (rc != 0)
		return is_refusal(mx, rc) ? 0 : rc;
	memcpy(mx->files, s->files, sizeof(s->files));
	for (uint32_t i = 0; i < NAME_NR; i++)
		mx->files[i].mtime_ns = 0;
	took_effect(mx, WITH_ROLLBACK);
	return 0;
}

/* --- filling and emptying --- */

int
owner_fill(void *actor)
{
	struct actor *a = actor;
	struct mixed *mx = a->mx;
	dfs_t *dfs = a->host.dfs;
	dfs_obj_t *dir, *file;
	char name[16];
	int rc = 0;

	SC_RC(dfs_open(dfs, NULL, "fillers", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &dir));
	while (rc == 0 && fullness_of(mx).most_pct < MIN(FILLERS_PCT, mx->plan.fill_pct)) {
		snprintf(name, sizeof(name), "%u", mx->filler_nr);
		filler_data(mx->filler_nr, a->buf);
		SC_RC(dfs_open(dfs, dir, name, S_IFREG | 0644, O_RDWR | O_CREAT,
			       class_draw(mx, true), 0, NULL, &file));
		rc = io_buffer(dfs, file, a->buf, FILLER_BYTES, 0, NULL, true, NULL);
		SC_RC(dfs_release(file));
		if (rc == 0)
			mx->filler_nr++;
		else
			SC_RC(is_refusal(mx, rc) ? dfs_remove(dfs, dir, name, false, NULL) : rc);
	}
	mx->other_name_nr = DIR_NR + 1 + mx->filler_nr;
	dfs_closings_send(dfs, &(bool){false});
	return dfs_release(dir);
}

int
owner_remove_all(void *actor)
{
	struct actor *a = actor;
	int rc;

	SC_RC(owner_destroy_snapshots(a));
	for (uint32_t i = 0; i < DIR_NR; i++)
		SC_RC(dfs_remove(a->host.dfs, NULL, DIR_NAME(i), true, NULL));
	rc = dfs_remove(a->host.dfs, NULL, "fillers", true, NULL);
	SC_RC(rc == ENOENT && a->mx->has_lost_data ? 0 : rc);
	rc = dfs_remove(a->host.dfs, NULL, "lost+found", true, NULL);
	SC_RC(rc == ENOENT ? 0 : rc);
	return dc_later_wait(0);
}
