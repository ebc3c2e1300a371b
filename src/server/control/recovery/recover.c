/*
 * Recovers the management service after it has lost its majority. It chooses the newest state,
 * refuses what would do harm, and writes the one replica of the new service.
 * server/mgmt/recovery/README.md gives the reasons.
 *
 * PENDING_FILE is written first and removed last. While it exists the server starts no engine
 * before it has done the recovery again, so an interruption at any point is harmless.
 */
#define LOG_FACILITY "control"
#include "server/control/recovery/recover.h"

#include <dirent.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "toolkit/cmdline/cli.h"
#include "runtime/xs.h"
#include "server/control/recovery/histories.h"
#include "server/control/storage/storage.h"
#include "server/mgmt/apply/old_rules.h"
#include "server/mgmt/history/record.h"
#include "server/mgmt/state/records/history.h"
#include "server/mgmt/recovery/reconcile.h"
#include "server/mgmt/state/records/kept.h"

/* Each recovery begins a new generation of the service. Its number follows the time, so that two
 * recoveries that know nothing of each other differ. */
enum { GENERATION_FROM_S = 1767225600, GENERATION_S = 16, GENERATION_TIME_MAX = 1 << 26 };

struct recovery {
	struct survey *s;
	bool force;
	bool resumed;       /* a starting server redoes it, from PENDING_FILE */
	uint32_t keep_rank; /* as in recover_run() */
	struct histories histories;
	const struct history *given_up;          /* the one of them that is not kept, or NULL */
	struct dev_dir *dirs[SERVER_ENGINE_MAX]; /* the engines' directories, locked */
	struct candidate source;
	struct candidate chosen;
	struct state *st;
	const struct found *home; /* the local rank that gets the new replica */
	struct new_generation new_generation;
	uint32_t silent_nr;
	json_t *newer, *warnings;
};

static void
line_add(const char *line, void *lines)
{
	json_array_append_new(lines, cli_json_text(line));
}

/* Fail with this text and remedy, unless --force was given. Then the text becomes a warning. */
static int
doubt(struct recovery *r, const char *what, const char *remedy)
{
	if (!r->force)
		return survey_fail(r->s, -DER_NO_PERM, "%s; %s", what, remedy);
	line_add(what, r->warnings);
	return 0;
}

static int
dirs_lock(struct recovery *r)
{
	const struct server_conf *conf = r->s->conf;

	for (uint32_t i = 0; i < conf->engines_count; i++) {
		const char *path = conf->engines[i].scm_dir;
		int rc = r->s->local[i]->uuid.len != 0 ? dev_dir_open_files(path, &r->dirs[i]) : 0;
		char why[CRYPT_ERR_LEN];

		if (rc == -DER_BUSY)
			return survey_fail(
			    r->s, rc, "an engine is using %s; stop daos_server here first", path);
		if (rc != 0)
			return survey_fail(r->s, rc, "%s: %s", path, err_text(rc));
		rc = r->dirs[i] != NULL ? dev_dir_unlock(&r->dirs[i], conf->engines[i].keys, why)
					: 0;
		if (rc != 0)
			return survey_fail(r->s, rc, "%s: %s", path, why);
	}
	return 0;
}

static void
recovery_fini(struct recovery *r)
{
	for (uint32_t i = 0; i < SERVER_ENGINE_MAX; i++)
		dev_dir_close(r->dirs[i]);
	state_destroy(r->st);
	histories_fini(&r->histories);
	json_decref(r->newer);
	json_decref(r->warnings);
}

/* --- choosing --- */

static int
alive_refuse(struct survey *s)
{
	struct quorum q = survey_quorum(s);

	if (s->service_at != NULL)
		return survey_fail(
		    s, -DER_BUSY,
		    "the management service is running and answers through %s, so it "
		    "needs no recovery; if 'dmg system query' calls it outdated, run 'dmg system "
		    "stop --force' first",
		    s->service_at);
	if (q.running_nr > q.nr / 2)
		return survey_fail(
		    s, -DER_BUSY,
		    "%u of the %u replicas of the management service are running, so "
		    "it needs no recovery",
		    q.running_nr, q.nr);
	return 0;
}

static uint64_t
version_known(const Rec__Holding *h)
{
	uint64_t copy = h->copy != NULL ? h->copy->sys_version : 0;

	return h->news != NULL && h->news->sys_version > copy ? h->news->sys_version : copy;
}

/* Return the storage of an engine that knows more than the last recovery did, or NULL. That
 * recovery could not ask it. */
static const struct found *
overlooked(const struct survey *s)
{
	const Rec__Image *newest = s->newest.image;

	for (uint32_t i = 0; newest->recovered_version != 0 && i < s->found_nr; i++) {
		uint64_t version = version_known(s->found[i]->h);

		if (generation_of(version) < generation_of(newest->sys_version) &&
		    version > newest->recovered_version)
			return s->found[i];
	}
	return NULL;
}

/* Return whether the state comes from a recovery whose service has not run yet. Such a recovery may
 * be done again. */
static bool
is_unused(const struct state *st)
{
	for (uint32_t i = 0; i < st->rank_nr; i++)
		if (st->ranks[i]->incarnation != 0)
			return false;
	return generation_of(st->sys_version) != 0;
}

static int
choose(struct recovery *r)
{
	struct survey *s = r->s;
	const struct found *ahead = overlooked(s);
	struct quorum q = survey_quorum(s);
	char what[256];

	r->chosen = s->newest;
	if (ahead != NULL) {
		struct candidate older = survey_newest(s, generation_of(version_known(ahead->h)));

		r->chosen = older.image != NULL ? older : s->newest;
		snprintf(
		    what, sizeof(what),
		    "rank %u knows changes that the last recovery did not, so that recovery is "
		    "undone, and what was changed or written since may be lost",
		    ahead->h->rank);
		return is_unused(s->st) ? 0 : doubt(r, what, "--force accepts that");
	}
	if (q.intact_nr <= q.nr / 2 ||
	    (is_unused(s->st) && s->newest.at != NULL && s->newest.at->host == NULL))
		return 0;
	snprintf(what, sizeof(what), "%u of the %u replicas of the management service are intact",
		 q.intact_nr, q.nr);
	return doubt(r, what, "start their servers and ranks instead, or add --force");
}

static bool
history_has(const struct history *one, uint32_t rank)
{
	return one != NULL && u32s_has(one->ranks, one->rank_nr, rank);
}

static int
history_choose(struct recovery *r)
{
	const struct history *two = r->histories.two;
	char texts[2][HISTORY_TEXT_LEN];
	int kept = two[1].changed != 0;

	history_text(&two[0], texts[0]);
	history_text(&two[1], texts[1]);
	if (history_has(&two[0], r->keep_rank) || history_has(&two[1], r->keep_rank))
		kept = history_has(&two[1], r->keep_rank);
	else if (r->keep_rank != MGMT_RANK_NONE)
		return survey_fail(r->s, -DER_INVAL,
				   "--keep-rank: rank %u is in neither of the two histories; name "
				   "one of %s or of %s",
				   r->keep_rank, texts[0], texts[1]);
	else if (two[0].changed != 0 && two[1].changed != 0)
		return survey_fail(
		    r->s, -DER_NO_PERM,
		    "the system has two histories, and users have changed data in both: that "
		    "of %s, and that of %s; choose one with 'daos_server ms recover "
		    "--keep-rank=%u' or '--keep-rank=%u', and the changes of the other are lost",
		    texts[0], texts[1], two[0].ranks[0], two[1].ranks[0]);
	r->chosen = two[kept].newest;
	r->given_up = &two[!kept];
	if (r->source.at != NULL)
		r->source = r->chosen;
	notes_add(&(struct notes){line_add, r->warnings},
		  "the system has two histories; that of %s is kept; that of %s is given "
		  "up, and its storage counts as outdated",
		  texts[kept], texts[!kept]);
	return 0;
}

/* Return whether the storage belongs to a history that is given up. Nothing that it knows counts
 * then. */
static bool
is_given_up(const struct recovery *r, const Rec__Holding *h)
{
	const struct st_rank *rank = state_rank(r->st, h->rank);

	return history_has(r->given_up, h->rank) || (rank != NULL && rank->diverged_at != 0);
}

static int
state_assemble(struct recovery *r)
{
	struct notes newer = {line_add, r->newer}, warnings = {line_add, r->warnings};
	struct survey *s = r->s;
	struct state *source = NULL;
	uint64_t features = 0;
	int rc = survey_state(s, &r->chosen, &r->st);

	r->new_generation.known_version = r->chosen.image->sys_version;
	r->new_generation.maps_unconfirmed = true;
	for (uint32_t i = 0; rc == 0 && i < s->found_nr; i++) {
		const Rec__Holding *h = s->found[i]->h;

		/* Until its upgrade the system may have run on with a release that keeps no copy.
		 */
		if (h->copy != NULL && h->features != 0)
			r->new_generation.maps_unconfirmed = false;
		features |= h->features;
		if (version_known(h) > r->new_generation.known_version)
			r->new_generation.known_version = version_known(h);
		rc = h->news != NULL && !is_given_up(r, h)
			 ? reconcile_news(r->st, h->news, &warnings)
			 : 0;
		if (rc != 0)
			survey_fail(s, rc,
				    "the pool maps of rank %u do not fit the newest state that was "
				    "found (%s); start all servers, and try again",
				    h->rank, err_text(rc));
	}
	if (rc == 0)
		rc = survey_state(s, &r->source, &source);
	if (rc == 0) {
		reconcile_compare(source, r->st, &newer);
		reconcile_counters(r->st, s->st);
		if (r->given_up != NULL)
			history_give_up(s, &r->histories, r->given_up, r->st);
		histories_take_marks(s, r->st);
		r->new_generation.lacks_wide_flags = (r->st->features & FEAT_LEVEL_8) == 0;
		/* An administrator has converted the system since this state was saved. */
		if ((features & FEAT_LEVEL_11) != 0 && state_needs_conversion(r->st))
			state_convert(r->st);
	}
	state_destroy(source);
	return rc;
}

static int
home_choose(struct recovery *r)
{
	for (uint32_t i = 0; i < r->st->rank_nr; i++) {
		const struct st_rank *rank = r->st->ranks[i];
		const struct found *f = survey_rank(r->s, rank);

		if (f == NULL || f->host != NULL || rank->state == SYS_ST_REMOVED)
			continue;
		if (r->home == NULL || f->h->pending ||
		    (f->h->replica != NULL && !r->home->h->pending))
			r->home = f;
	}
	if (r->home == NULL)
		return survey_fail(
		    r->s, -DER_NONEXIST,
		    "no engine of this server is a rank of the service that was found; "
		    "run this on another server");
	r->new_generation.rank = r->home->h->rank;
	return 0;
}

static int
silent_doubt(struct recovery *r)
{
	const struct survey *s = r->s;
	CLEANUP(freep)
	uint32_t *ranks = mem_calloc(s->st->rank_nr + 1, sizeof(*ranks));
	CLEANUP(freep)
	char *list = NULL;
	char what[512];

	for (uint32_t i = 0; ranks != NULL && i < s->st->rank_nr; i++)
		if (survey_is_silent(s, s->st->ranks[i]))
			ranks[r->silent_nr++] = s->st->ranks[i]->rank;
	list = ranks != NULL ? cli_ranks_text(ranks, r->silent_nr, false) : NULL;
	if (list == NULL || r->silent_nr == 0)
		return list == NULL ? -DER_NOMEM : 0;
	if (s->untrusted != NULL) {
		snprintf(what, sizeof(what),
			 "a server runs at %.100s, but its certificate does not fit this server's "
			 "CA, so the service may still be running on ranks %.200s",
			 s->untrusted, list);
		return doubt(r, what, "give all servers valid certificates of one CA");
	}
	snprintf(
	    what, sizeof(what),
	    "the servers of %u of the %u ranks (%.200s) do not answer, and they may hold newer "
	    "changes or %u of the replicas",
	    r->silent_nr, s->st->rank_nr, list, survey_quorum(s).silent_nr);
	return doubt(r, what, "start daos_server there, also with empty storage, or add --force");
}

static int
strangers_doubt(struct recovery *r)
{
	json_auto_t *told = json_object();
	char what[256], uuid[37];
	int rc = 0;

	for (uint32_t i = 0; i < r->s->found_nr; i++) {
		const Rec__Holding *h = r->s->found[i]->h;

		for (size_t k = 0; rc == 0 && !is_given_up(r, h) && k < h->n_pools; k++) {
			if (h->pools[k].len != sizeof(uuid_t) ||
			    state_pool(r->st, h->pools[k].data) != NULL)
				continue;
			uuid_unparse_lower(h->pools[k].data, uuid);
			if (json_object_get(told, uuid) != NULL)
				continue;
			json_object_set_new(told, uuid, json_true());
			snprintf(
			    what, sizeof(what),
			    "rank %u stores pool %s, of which there is no record; its files stay, "
			    "but nobody can open it",
			    h->rank, uuid);
			rc = doubt(r, what,
				   "start all servers or use a newer backup, or add --force");
		}
	}
	return rc;
}

static int
plan(struct recovery *r)
{
	int rc = histories_find(r->s, &r->histories);

	if (rc == 0 && r->keep_rank != MGMT_RANK_NONE && state_rank(r->s->st, r->keep_rank) == NULL)
		rc = survey_fail(r->s, -DER_NONEXIST,
				 "--keep-rank: the system has no rank %u; 'daos_server ms status' "
				 "lists the ranks",
				 r->keep_rank);
	if (rc == 0)
		rc = r->histories.parted ? history_choose(r) : choose(r);
	if (rc == 0)
		rc = silent_doubt(r);
	if (rc == 0)
		rc = state_assemble(r);
	if (rc == 0)
		rc = home_choose(r);
	if (rc == 0)
		rc = strangers_doubt(r);
	if (rc == 0 && r->new_generation.maps_unconfirmed)
		rc = doubt(
		    r,
		    "no engine of this system has a copy that is sure to be current, so nothing "
		    "shows whether the source lacks snapshots or rebuilds; rebuilds are stopped "
		    "until 'dmg system rebuild start'",
		    "--force accepts that");
	return rc;
}

/* --- writing --- */

static uint64_t
generation_next(const struct recovery *r)
{
	uint64_t by_time = (uint64_t)(time(NULL) - GENERATION_FROM_S) / GENERATION_S;
	uint64_t next = generation_of(r->s->newest.image->sys_version) + 1;

	if (generation_of(r->new_generation.known_version) >= next)
		next = generation_of(r->new_generation.known_version) + 1;
	return by_time > next && by_time < GENERATION_TIME_MAX ? by_time : next;
}

static int co_fn
image_store(struct dev_dir *dir, const char *name, const Rec__Image *image)
{
	struct blob sealed = {0};
	int rc = seal(&image->base, &sealed);

	if (rc == 0)
		rc = sealed_write(co_xs(), dir, name, &sealed);
	blob_fini(&sealed);
	return rc;
}

static int co_fn
pending_write(void *arg)
{
	struct recovery *r = arg;
	Rec__Image image = *r->chosen.image;

	image.keep_rank = &r->keep_rank;
	image.n_keep_rank = r->keep_rank != MGMT_RANK_NONE;
	return image_store(r->dirs[r->home->h->engine], PENDING_FILE, &image);
}

static int co_fn
pending_remove(void *arg)
{
	const struct recovery *r = arg;
	int rc = 0;

	for (uint32_t i = 0; (rc == 0 || rc == -DER_NONEXIST) && i < SERVER_ENGINE_MAX; i++)
		if (r->dirs[i] != NULL)
			rc = r->dirs[i]->ops->unlink(r->dirs[i], PENDING_FILE);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/* Mark the ranks down whose storage was not found: first those whose storage is known to be gone,
 * then the silent ones. */
static void
absent_put_down(struct recovery *r, uint64_t now_ns)
{
	for (int silent = 0; silent <= 1; silent++) {
		for (uint32_t i = 0; i < r->st->rank_nr; i++) {
			const struct st_rank *rank = r->st->ranks[i];

			if (rank->state != SYS_ST_REMOVED && survey_rank(r->s, rank) == NULL &&
			    survey_is_silent(r->s, rank) == silent)
				reconcile_down(r->st, rank, now_ns);
		}
	}
}

/* Add the recovery to the history of changes in the state, because no service runs that could
 * record it. */
static int
change_record_add(const struct recovery *r)
{
	const struct passwd *user = getpwuid(getuid());
	struct change_record change;

	record_init(&change);
	change.msg.id = r->new_generation.raft_id;
	change.msg.time_ms = (uint64_t)time(NULL) * 1000;
	change.msg.destructive = true;
	if (user != NULL)
		snprintf(change.user, sizeof(change.user), "%s@", user->pw_name);
	(void)gethostname(change.node, sizeof(change.node) - 1);
	record_name(change.operation,
		    r->s->given != NULL && !r->resumed ? "ms restore" : "ms recover");
	record_detail(&change, "rank=%u", r->new_generation.rank);
	if (r->keep_rank != MGMT_RANK_NONE)
		record_detail(&change, "keep-rank=%u", r->keep_rank);
	if (r->force)
		record_detail(&change, r->resumed ? "resumed" : "force");
	return state_history_add(r->st, &change.msg);
}

static int co_fn
service_write(void *arg)
{
	struct recovery *r = arg;
	struct dev_dir *dir = r->dirs[r->home->h->engine];
	struct env *env = xs_env(co_xs());
	Rec__Image *image = NULL;
	int rc;

	r->new_generation.generation = generation_next(r);
	r->new_generation.raft_id = env_rand_u64(env) >> 1 | 1;
	env_rand_fill(env, r->new_generation.cap_key, CAP_KEY_BYTES);
	absent_put_down(r, (uint64_t)time(NULL) * SECOND_NS);
	reconcile_begin(r->st, &r->new_generation);
	state_kept_postpone(r->st, (uint64_t)time(NULL) * 1000);
	rc = change_record_add(r);
	if (rc == 0)
		rc = image_make(&r->s->arena, r->st,
				r->new_generation.generation << GENERATION_SHIFT,
				r->chosen.image->index + 1, &image);
	if (rc == 0)
		rc = replica_write(co_xs(), dir, image, state_rank(r->st, r->new_generation.rank));
	/* Retire the old replicas on this server, which would otherwise start together with the new
	 * one. */
	for (uint32_t i = 0; rc == 0 && i < SERVER_ENGINE_MAX; i++)
		if (r->dirs[i] != NULL)
			(void)replica_retire(co_xs(), r->dirs[i], r->new_generation.generation);
	return rc != 0 ? rc : pending_remove(r);
}

/* Give the service's files to the owner of the engine's superblock. Root may run the command for a
 * server that runs as another user. */
static void
files_hand_over(const char *path)
{
	DIR *dir = geteuid() == 0 ? opendir(path) : NULL;
	const struct dirent *e;
	struct stat owner;

	if (dir == NULL)
		return;
	if (fstatat(dirfd(dir), "engine.sb", &owner, AT_SYMLINK_NOFOLLOW) == 0)
		while ((e = readdir(dir)) != NULL)
			if ((strncmp(e->d_name, "ms.", 3) == 0 ||
			     strncmp(e->d_name, "service.", 8) == 0) &&
			    fchownat(dirfd(dir), e->d_name, owner.st_uid, owner.st_gid,
				     AT_SYMLINK_NOFOLLOW) != 0)
				log_warn("cannot change the owner of %s/%s", path, e->d_name);
	closedir(dir);
}

static int
write_step(struct recovery *r, int co_fn (*fn)(void *arg))
{
	const char *path = r->s->conf->engines[r->home->h->engine].scm_dir;
	int rc = storage_run(fn, r);

	files_hand_over(path);
	return rc == 0 ? 0
		       : survey_fail(r->s, rc, "cannot write to %s: %s; mend that and try again",
				     path, err_text(rc));
}

/* --- the command, and its completion when the server starts --- */

static int
source_find(struct recovery *r)
{
	struct survey *s = r->s;

	if (s->found_nr == 0)
		return survey_fail(
		    s, -DER_NONEXIST,
		    "no storage of this server belongs to a system; run this on a server "
		    "that has kept its storage ('daos_server ms status' lists them)");
	if (s->given != NULL && (s->given->system_uuid.len != sizeof(uuid_t) ||
				 uuid_compare(s->given->system_uuid.data, s->system_uuid) != 0))
		return survey_fail(s, -DER_MISMATCH,
				   "the backup is of another system than this server's storage");
	r->source = (struct candidate){.image = s->given};
	for (uint32_t i = 0; s->given == NULL && i < s->found_nr; i++)
		if (s->found[i]->h->replica != NULL &&
		    image_is_newer(s->found[i]->h->replica, r->source.image))
			r->source = (struct candidate){s->found[i]->h->replica, s->found[i], true};
	if (r->source.image == NULL)
		r->source = survey_newest(s, UINT64_MAX);
	if (r->source.image == NULL)
		return survey_fail(
		    s, -DER_NONEXIST,
		    "this server has neither a replica of the management service nor a "
		    "copy; 'daos_server ms status' shows who has, and 'daos_server ms "
		    "restore' takes a backup");
	return 0;
}

static json_t *
report_of(const struct recovery *r)
{
	char when[32];

	return json_pack("{s:s,s:s,s:I,s:b,s:O,s:O}", "source",
			 r->source.at == NULL   ? "backup"
			 : r->source.is_replica ? "replica"
						: "copy",
			 "source_time", survey_time(r->source.image->time_ms, when), "rank",
			 (json_int_t)r->new_generation.rank, "complete", r->silent_nr == 0, "newer",
			 r->newer, "warnings", r->warnings);
}

int
recover_run(struct survey *s, bool force, uint32_t keep_rank, json_t **ret_report)
{
	CLEANUP(recovery_fini)
	struct recovery r = {.s = s,
			     .force = force,
			     .keep_rank = keep_rank,
			     .newer = json_array(),
			     .warnings = json_array()};
	int rc = source_find(&r);

	if (rc == 0)
		rc = survey_ask(s);
	if (rc == 0)
		rc = alive_refuse(s);
	if (rc == 0)
		rc = dirs_lock(&r);
	if (rc == 0)
		rc = plan(&r);
	if (rc == 0)
		rc = write_step(&r, pending_write);
	if (rc == 0 && r.silent_nr == 0)
		rc = write_step(&r, service_write);
	if (rc == 0)
		*ret_report = report_of(&r);
	return rc;
}

static int co_fn
pending_read(void *arg)
{
	struct recovery *r = arg;
	int rc = -DER_NONEXIST;

	for (uint32_t i = 0; rc == -DER_NONEXIST && i < SERVER_ENGINE_MAX; i++)
		if (r->dirs[i] != NULL)
			rc = sealed_read(&r->s->arena, co_xs(), r->dirs[i], PENDING_FILE,
					 &rec__image__descriptor, &r->s->given);
	return rc == 0
		   ? 0
		   : survey_fail(r->s, rc,
				 PENDING_FILE " cannot be read (%s); run 'daos_server ms recover' "
					      "or 'daos_server ms restore' again",
				 err_text(rc));
}

static void
report_log(const struct recovery *r)
{
	json_t *line;
	size_t i;

	json_array_foreach (r->newer, i, line)
		log_note("newer than the source of the recovery: %s", json_string_value(line));
	json_array_foreach (r->warnings, i, line)
		log_warn("recovery: %s", json_string_value(line));
	log_note("the management service is recovered on rank %u", r->new_generation.rank);
}

/* -DER_AGAIN: some servers are silent, and may still answer. */
static int
resume_once(struct survey *s, bool last)
{
	CLEANUP(recovery_fini)
	struct recovery r = {.s = s,
			     .force = true,
			     .resumed = true,
			     .newer = json_array(),
			     .warnings = json_array()};
	int rc = dirs_lock(&r);

	if (rc == 0)
		rc = storage_run(pending_read, &r);
	r.keep_rank =
	    rc == 0 && s->given->n_keep_rank > 0 ? s->given->keep_rank[0] : MGMT_RANK_NONE;
	if (rc == 0)
		rc = source_find(&r);
	if (rc == 0)
		rc = survey_ask(s);
	if (rc == 0 && alive_refuse(s) != 0) {
		log_warn("the recovery is called off: %s", s->err);
		return storage_run(pending_remove, &r);
	}
	if (rc == 0)
		rc = plan(&r);
	if (rc == 0 && r.silent_nr > 0 && !last)
		return -DER_AGAIN;
	if (rc == 0)
		rc = write_step(&r, pending_write);
	if (rc == 0)
		rc = write_step(&r, service_write);
	if (rc == 0)
		report_log(&r);
	return rc;
}

static bool
is_pending(const struct server_conf *conf)
{
	char path[PATH_MAX];

	for (uint32_t i = 0; i < conf->engines_count; i++) {
		snprintf(path, sizeof(path), "%s/" PENDING_FILE, conf->engines[i].scm_dir);
		if (access(path, F_OK) == 0)
			return true;
	}
	return false;
}

int
recover_resume(const struct server_conf *conf, bool (*pause)(void *arg), void *arg,
	       char err[CONF_ERR_LEN])
{
	struct timespec begin, now;
	int rc = is_pending(conf) ? -DER_AGAIN : 0;

	if (rc != 0)
		log_note(
		    "completing the recovery of the management service; waiting up to %d s for "
		    "the other servers",
		    RECOVER_WAIT_S);
	clock_gettime(CLOCK_MONOTONIC, &begin);
	while (rc == -DER_AGAIN) {
		struct survey s;

		clock_gettime(CLOCK_MONOTONIC, &now);
		rc = survey_init(&s, conf);
		if (rc == 0)
			rc = resume_once(&s, now.tv_sec - begin.tv_sec >= RECOVER_WAIT_S);
		if (rc != 0 && rc != -DER_AGAIN)
			snprintf(err, CONF_ERR_LEN, "cannot complete the recovery: %.450s", s.err);
		survey_fini(&s);
		if (rc == -DER_AGAIN && pause(arg))
			rc = -DER_CANCELED;
	}
	return rc;
}
