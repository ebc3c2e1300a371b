/*
 * The service loses its majority, and is recovered from what the engines hold. The simulator has no
 * daos_server, so this file takes the steps of server/control/recovery/recover.c for one history.
 */
#include <string.h>
#include <sys/param.h>

#include "base/mem.h"
#include "server/engine/storage/superblock.h"
#include "server/mgmt/mgmt.h"
#include "server/mgmt/recovery/reconcile.h"
#include "site.h"
#include "storage.h"
#include "store/dev/mem.h"

enum { NAME_BYTES = 64, REPORT_BYTES = 4000 };

struct recovery {
	struct site *site;
	struct arena arena;
	Rec__Image *backup, *newest;
	Rec__News *news[ENGINE_NR];
	uint64_t marks[ENGINE_NR]; /* by rank: the highest that any storage knows */
	uint32_t wiped;            /* the node without storage, or NO_NODE */
	uint32_t survivor;         /* the node that keeps its replica, if it has one, or NO_NODE */
	uint32_t home;             /* the node that gets the new replica */
	char report[REPORT_BYTES];
};

/* --- the backup --- */

static int co_fn
page_ask(const Rec__CopyGetReq *req, Rec__CopyGetRep **ret_rep, void *sc)
{
	return sc_call(sc, OPC_MS_COPY_GET, &req->base, NULL, &rec__copy_get_rep__descriptor,
		       ret_rep, CALL_NS);
}

static int co_fn
backup_take(struct sc *sc, void *recovery)
{
	struct recovery *r = recovery;
	struct blob sealed;
	int rc = image_fetch(true, page_ask, sc, &sealed);

	if (rc != 0)
		return rc;
	rc = unseal(&r->arena, sealed.data, sealed.len, &rec__image__descriptor, &r->backup);
	blob_fini(&sealed);
	return rc;
}

/* --- the loss --- */

static bool
fetches_copy(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_MS_COPY_GET, 0);
}

static int
replica_file_take(const char *name, uint64_t size, void *buf)
{
	if (strncmp(name, MS_PREFIX ".", strlen(MS_PREFIX ".")) != 0)
		return 0;
	snprintf(buf, NAME_BYTES, "%s", name);
	return 1;
}

static int co_fn
replicas_delete(struct sc *sc, void *recovery)
{
	const struct recovery *r = recovery;
	char name[NAME_BYTES];

	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		struct dev_dir *dir;

		SC_RC(mem_disk_open(sc->nodes[i].disk, &dir));
		while (i != r->survivor && dir->ops->list(dir, replica_file_take, name) != 0)
			SC_RC(dir->ops->unlink(dir, name));
		dev_dir_close(dir);
	}
	return 0;
}

/* --- the recovery --- */

static void co_fn
holding_read(struct recovery *r, uint32_t node)
{
	struct superblock *sb;
	struct stored stored;
	Rec__Image *image;
	int rc;

	stored_open(&r->site->sc.nodes[node], &stored);
	SC_RC(sb_open(stored.dir, co_xs(), &sb, &(bool){false}));
	for (const struct sb_mark *m = sb->marks; m < sb->marks + sb->mark_nr; m++)
		r->marks[m->rank] = MAX(r->marks[m->rank], m->mark);
	sb_close(sb);
	rc = replica_read(&r->arena, co_xs(), stored.dir, &image, &(uint64_t){0});
	SC_RC(rc == -DER_NONEXIST ? 0 : rc);
	if (rc == 0 && image_is_newer(image, r->newest))
		r->newest = image;
	SC_RC(sealed_read(&r->arena, co_xs(), stored.dir, COPY_FILE, &rec__image__descriptor,
			  &image));
	if (image_is_newer(image, r->newest))
		r->newest = image;
	rc = sealed_read(&r->arena, co_xs(), stored.dir, NEWS_FILE, &rec__news__descriptor,
			 &r->news[node]);
	SC_RC(rc == -DER_NONEXIST ? 0 : rc);
	stored_close(&stored);
}

static void
line_add(const char *line, void *recovery)
{
	char *report = ((struct recovery *)recovery)->report;

	snprintf(report + strlen(report), REPORT_BYTES - strlen(report), "%s\n", line);
}

static struct state *
state_assemble(struct recovery *r, struct new_generation *next)
{
	const struct notes notes = {line_add, r};
	struct state *st, *source;

	SC_RC(image_state(r->newest, &st));
	SC_RC(image_state(r->backup, &source));
	next->known_version = r->newest->sys_version;
	for (Rec__News **news = r->news; news < r->news + ENGINE_NR; news++) {
		if (*news == NULL)
			continue;
		next->known_version = MAX(next->known_version, (*news)->sys_version);
		SC_RC(reconcile_news(st, *news, &notes));
	}
	reconcile_compare(source, st, &notes);
	reconcile_counters(st, source);
	state_destroy(source);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		struct st_rank *rank = state_rank(st, r->site->sc.nodes[i].rank);

		rank->mark = MAX(rank->mark, r->marks[rank->rank]);
		rank->mark_flags &= ~(uint32_t)MARK_UNSEEN;
		rank->mark_flags |= i == r->wiped ? MARK_UNSEEN : 0;
	}
	return st;
}

static int co_fn
service_recover(struct sc *sc, void *recovery)
{
	struct recovery *r = recovery;
	struct env *env = xs_env(co_xs());
	struct new_generation next = {.rank = sc->nodes[r->home].rank,
				      .raft_id = env_rand_u64(env) >> 1 | 1};
	struct dev_dir *dir;
	Rec__Image *image;
	struct state *st;

	r->newest = r->backup;
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if (i != r->wiped)
			holding_read(r, i);
	st = state_assemble(r, &next);
	next.generation = generation_of(next.known_version) + 1;
	env_rand_fill(env, next.cap_key, sizeof(next.cap_key));
	if (r->wiped != NO_NODE)
		reconcile_down(st, state_rank(st, sc->nodes[r->wiped].rank), env_real_ns(env));
	reconcile_begin(st, &next);
	SC_RC(image_make(&r->arena, st, next.generation << GENERATION_SHIFT, r->newest->index + 1,
			 &image));
	SC_RC(mem_disk_open(sc->nodes[r->home].disk, &dir));
	SC_RC(replica_write(co_xs(), dir, image, state_rank(st, next.rank)));
	dev_dir_close(dir);
	state_destroy(st);
	return 0;
}

/* The report must name what has changed since the backup. */
static void
report_check(const struct recovery *r, enum attribute_holder changed, bool has_dropped)
{
	const char *snapshots = has_dropped
				    ? "container tank/home: snapshots: 1 created, 1 destroyed\n"
				    : "container tank/home: snapshots: 1 created, 0 destroyed\n";
	static const char *const lines[HOLDER_NR] = {
	    [OF_SYSTEM] = "system: attributes changed\n",
	    [OF_POOL] = "pool tank: properties, ACL or attributes changed\n",
	    [OF_CONTAINER] = "container tank/home: properties, ACL or attributes changed\n"};
	bool is_right =
	    strstr(r->report, snapshots) != NULL && strstr(r->report, "UNCLEAN") == NULL;

	for (enum attribute_holder holder = 0; holder < HOLDER_NR; holder++)
		is_right &= (strstr(r->report, lines[holder]) != NULL) == (holder == changed);
	if (!is_right)
		sc_fail(__FILE__, __LINE__, r->report);
}

void
recovery_run(struct site *s)
{
	const enum attribute_holder changed = roll(s, HOLDER_NR);
	const bool has_dropped = s->snapshots[1].epoch != 0;
	const uint32_t victim = roll(s, ENGINE_NR);
	struct recovery r = {.site = s,
			     .wiped = roll(s, 2) == 0 ? victim : NO_NODE,
			     .survivor = roll(s, ENGINE_NR + 1),
			     .home = (victim + 1 + roll(s, ENGINE_NR - 1)) % ENGINE_NR};

	SC_RC(sc_admin(&s->sc, backup_take, &r));
	SC_CHECK(attributes_change(&s->attributes, &s->sc, changed, CALL_NS));
	snapshot_drop(s);
	sim_run_for(s->sc.sim, 2 * SC_SEC); /* the copies have that */
	/* Then only the news may tell of the last snapshot, and that the victim has missed writes.
	 */
	if (roll(s, 3) != 0)
		sim_net_lose_if(s->sc.sn, fetches_copy, NULL);
	if (roll(s, 3) != 0) {
		sc_power_off(&s->sc, victim, false);
		SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", PATIENCE_NS));
	}
	files_change(s);
	snapshot_take(s);
	files_change(s);
	site_disconnect(s);
	sim_run_for(s->sc.sim, SC_SEC);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if (s->sc.nodes[i].engine != NULL)
			sc_power_off(&s->sc, i, false);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	if (r.wiped != NO_NODE)
		sc_wipe(&s->sc, r.wiped);
	SC_RC(sc_admin(&s->sc, replicas_delete, &r));
	SC_RC(sc_admin(&s->sc, service_recover, &r));
	report_check(&r, changed, has_dropped);
	arena_fini(&r.arena);
	site_restore(s);
	site_connect(s);
}
