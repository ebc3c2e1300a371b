/*
 * Delegations of directories beside clients that pause, are cut off or die, and engines that
 * restart or are drained. Each node replaces its own files, and all read them and compete for
 * names.
 *
 * A read gives at least the version that was acknowledged before it began. The one exception is a
 * version whose node reports a loss, and such a version never appears later. No file is ever empty
 * or mixed, no version that was synced is lost, and a name has one creator.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/atime/atime.h"
#include "client/dfs/delegation/table.h"
#include "host.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum {
	ENGINE_NR = 4,
	DELAYER_NR = 2, /* the next node only caches, and the last has no delegations */
	NODE_NR = 4,
	FILE_NR = 3,
	LEASE_S = 30,
	FAULT_NR = 5,
	VERSION_MAX = 1 << 12,
	PRIZE_MAX = 1 << 12,
	LARGE_BYTES = DFS_SMALL_MAX + 4000,
};

#define PATIENCE_NS (180 * SC_SEC)

struct file {
	uint32_t tried, acked, synced;
	uint32_t loss_nr; /* of its node, before that wrote the acknowledged version */
	uint64_t seq;     /* of that version in the node's log */
	bool missed[VERSION_MAX];
};

struct worker {
	struct site *site;
	uint32_t idx;
	struct host host;
	dfs_obj_t *dirs[NODE_NR];
	struct file files[FILE_NR];
	bool owes_loss;        /* somebody has missed what it was acknowledged */
	uint32_t owed_loss_nr; /* an earlier loss is no excuse for that */
	bool syncs_next, rests;
	uint32_t turn_nr, error_nr;
};

struct site {
	struct sc sc;
	struct worker workers[NODE_NR];
	bool stop;
	bool spares_first; /* the other nodes keep out of its directory */
	uint32_t prize_nr;
	bool won[PRIZE_MAX];
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

/* --- the site --- */

/* The names that the nodes use then go to the extension, except for one file. */
static void
dir_widen_now(dfs_t *dfs, dfs_obj_t *dir)
{
	daos_obj_id_t extension;

	dfs->widen_names = 1;
	OK(dfs_mkdir(dfs, dir, "1", 0755, 0));
	dfs->widen_names = 0;
	OK(dfs_remove(dfs, dir, "1", false, NULL));
	OK(dir_extension_read(dfs, dir->oid, &extension));
	SC_CHECK(!daos_obj_id_is_nil(extension));
}

/* With even seeds the directories are widened. */
static struct site *
site_open(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 1,
				     .node_lease_s = LEASE_S,
				     .secure = seed % 3 == 0};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 64 << 20, 128 << 20);
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct worker *w = &s->workers[i];
		dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1,
				   .da_file_oclass_id = roll(s, 2) == 0 ? OC_RP_2G1 : OC_EC_2P1G1};

		w->site = s;
		w->idx = i;
		host_open(&w->host, &s->sc, i, i == 0 ? &attr : NULL);
		for (uint32_t k = 0; k < NODE_NR; k++)
			OK(dfs_open(w->host.dfs, NULL, (char[]){(char)('a' + k), '\0'},
				    S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &w->dirs[k]));
		if (seed % 2 == 0)
			dir_widen_now(w->host.dfs, w->dirs[i]);
		host_delegate(&w->host, i < DELAYER_NR    ? HOST_ALL
					: i < NODE_NR - 1 ? HOST_CACHES
							  : HOST_PLAIN);
	}
	return s;
}

static struct worker *
worker_use(struct site *s, uint32_t idx)
{
	process_use(&s->workers[idx].host.process);
	return &s->workers[idx];
}

static void
site_close(struct site *s)
{
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct worker *w = worker_use(s, i);

		OK(dfs_umount(w->host.dfs));
		SC_CHECK(w->host.loss_nr >= w->owed_loss_nr);
		for (uint32_t k = 0; k < NODE_NR; k++)
			OK(dfs_release(w->dirs[k]));
		host_close(&w->host);
	}
	sc_close(&s->sc);
	free(s);
}

/* --- files --- */

static uint32_t
words_of(uint32_t version)
{
	return (version % 5 == 0 ? LARGE_BYTES : 40 + version % 7 * 400) / sizeof(uint32_t);
}

static int
text_write(struct worker *w, dfs_obj_t *dir, const char *name, uint32_t version)
{
	const struct dfs_new what = {.mode = S_IFREG | 0644,
				     .delayer = dfs_delay_session(dir, name)};
	const size_t size = words_of(version) * sizeof(uint32_t);
	uint32_t *words = malloc(size), loss_nr = w->host.loss_nr;
	dfs_obj_t *file;
	struct stat st;
	int rc = dfs_create_as(w->host.dfs, dir, name, &what, &file, &st);

	SC_CHECK(words != NULL);
	for (uint32_t i = 0; i < words_of(version); i++)
		words[i] = version;
	if (rc == 0) {
		if (what.delayer == 0 || !dfs_delay_begin(file) ||
		    !dfs_delay_write(file, words, size, &(off_t){0}, false, &rc))
			rc = io_buffer(w->host.dfs, file, words, size, 0, NULL, true, NULL);
		OK(dfs_delay_flush(file, DFS_FLUSH_END));
		rc = rc == 0 && loss_nr != w->host.loss_nr ? EIO : rc;
		if (rc == 0 && version % 4 == 0) {
			rc = dfs_link(w->host.dfs, file, dir, "link");
			if (rc == 0)
				rc = dfs_remove(w->host.dfs, dir, name, false, NULL);
			if (rc == 0)
				rc = dfs_move(w->host.dfs, dir, "link", dir, name, NULL);
		}
		OK(dfs_release(file));
	}
	free(words);
	return rc;
}

/* The new version is written in a new directory, which is removed afterwards. */
static int
file_replace(struct worker *w, uint32_t idx)
{
	struct file *f = &w->files[idx];
	uint32_t version = ++f->tried, loss_nr = w->host.loss_nr;
	dfs_obj_t *own = w->dirs[w->idx], *scratch;
	char name[] = {(char)('0' + idx), '\0'}, scratch_name[32];
	int rc;

	SC_CHECK(version < VERSION_MAX);
	snprintf(scratch_name, sizeof(scratch_name), "new.%u.%u", idx, version);
	rc = dfs_open(w->host.dfs, own, scratch_name, S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0,
		      0, NULL, &scratch);
	if (rc != 0)
		return rc;
	rc = text_write(w, scratch, "draft", version);
	if (rc == 0)
		rc = dfs_move(w->host.dfs, scratch, "draft", own, name, NULL);
	if (rc == 0) {
		f->acked = version;
		f->loss_nr = loss_nr;
		f->seq = w->idx < DELAYER_NR ? w->host.dfs->delegs->seq : 0;
	}
	OK(dfs_release(scratch));
	return rc != 0 ? rc : dfs_remove(w->host.dfs, own, scratch_name, false, NULL);
}

static int
version_read(struct worker *w, uint32_t owner, uint32_t idx, uint32_t *ret_version)
{
	uint32_t *words = malloc(LARGE_BYTES + 4);
	daos_size_t got = 0;
	dfs_obj_t *file;
	int rc = dfs_lookup_rel(w->host.dfs, w->dirs[owner], (char[]){(char)('0' + idx), '\0'},
				O_RDONLY, &file, NULL, NULL);

	*ret_version = 0;
	SC_CHECK(words != NULL);
	if (rc == 0) {
		rc = io_buffer(w->host.dfs, file, words, LARGE_BYTES + 4, 0, &got, false, NULL);
		OK(dfs_release(file));
		SC_CHECK(rc != 0 || (got > 0 && got == words_of(words[0]) * sizeof(*words)));
		for (uint32_t i = 0; rc == 0 && i < got / sizeof(*words); i++)
			SC_CHECK((*ret_version = words[i]) == words[0]);
	} else if (rc == ENOENT) {
		rc = 0;
	}
	free(words);
	return rc;
}

static int
file_check(struct worker *w, uint32_t owner_idx, uint32_t idx)
{
	struct worker *owner = &w->site->workers[owner_idx];
	struct file *f = &owner->files[idx];
	uint32_t acked = f->acked, synced = f->synced, loss_nr = f->loss_nr, version;
	bool missed[VERSION_MAX];
	int rc;

	memcpy(missed, f->missed, sizeof(missed));
	rc = version_read(w, owner_idx, idx, &version);
	if (rc != 0)
		return rc;
	SC_CHECK(version >= synced && version <= f->tried && !missed[version]);
	SC_CHECK(version >= acked || owner_idx < DELAYER_NR);
	owner->owes_loss |= version < acked;
	if (version < acked)
		owner->owed_loss_nr = max(owner->owed_loss_nr, loss_nr + 1);
	while (version < acked)
		f->missed[++version] = true;
	return 0;
}

static int
files_sync(struct worker *w)
{
	const uint32_t owed_loss_nr = w->owed_loss_nr;
	int rc = dfs_obj_sync(w->dirs[w->idx]);

	SC_CHECK(rc != 0 || w->host.loss_nr >= owed_loss_nr);
	/* An error says that the versions since the last sync may be lost. */
	for (struct file *f = w->files; f < w->files + FILE_NR; f++) {
		if (rc == 0)
			f->synced = f->acked;
		else
			f->acked = f->synced;
	}
	return rc;
}

/* Whoever creates the name, and syncs it, is the only one. */
static int
prize_take(struct worker *w)
{
	struct site *s = w->site;
	uint32_t nr = s->prize_nr;
	char name[32];
	int rc;

	SC_CHECK(nr < PRIZE_MAX);
	snprintf(name, sizeof(name), "prize.%u", nr);
	rc = dfs_mkdir(w->host.dfs, w->dirs[nr % DELAYER_NR], name, 0755, 0);
	co_sleep_ns(roll(s, SC_SEC));
	if (rc == 0 && (rc = files_sync(w)) == 0 &&
	    (rc = dfs_obj_sync(w->dirs[nr % DELAYER_NR])) == 0) {
		SC_CHECK(!s->won[nr]);
		s->won[nr] = true;
	}
	s->prize_nr += nr == s->prize_nr;
	return rc == EEXIST ? 0 : rc;
}

static int
step(struct worker *w)
{
	struct site *s = w->site;
	uint64_t kind = roll(s, 100);
	uint32_t owner;

	if (w->syncs_next) {
		w->syncs_next = false;
		return files_sync(w);
	}
	if (kind < (w->idx < DELAYER_NR ? 60 : 10))
		return file_replace(w, roll(s, FILE_NR));
	if (kind >= 98 && !s->spares_first)
		return prize_take(w);
	if (kind >= 92)
		return files_sync(w);
	/* A node that is disturbed all the time gets no delegation. */
	owner = roll(s, 12) == 0 ? roll(s, NODE_NR) : max(w->idx, roll(s, 2) * 3);
	return file_check(w, owner == 0 && s->spares_first ? w->idx : owner, roll(s, FILE_NR));
}

static int
work(void *arg)
{
	struct worker *w = arg;

	for (; !w->site->stop; co_sleep_ns(roll(w->site, 700 * SC_MS))) {
		if (w->rests)
			continue;
		if (step(w) == 0)
			w->turn_nr++;
		else
			w->error_nr++;
	}
	return 0;
}

static void co_fn
program(void *arg)
{
	SC_RC(dc_job_launch(NULL, work, arg));
}

/* --- faults --- */

static void
engine_restart(struct site *s, uint32_t idx)
{
	sc_crash(&s->sc, idx);
	sim_run_for(s->sc.sim, roll(s, 8 * SC_SEC));
	sc_start(&s->sc, idx);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
}

static void
client_fault(struct site *s)
{
	struct worker *w = &s->workers[roll(s, NODE_NR - 1)];
	enum host_absence how = roll(s, ABSENCE_NR);

	host_absent(&w->host, how, true);
	sim_run_for(s->sc.sim, how == DEAD ? 3 * SC_SEC * LEASE_S / 2 : roll(s, 20 * SC_SEC));
	host_absent(&w->host, how, false);
}

static void
engine_fault(struct site *s)
{
	uint32_t idx = roll(s, ENGINE_NR);

	if (roll(s, 4) != 0) {
		engine_restart(s, idx);
		return;
	}
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << idx, false, PATIENCE_NS));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", PATIENCE_NS));
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REINTEGRATE, 1u << idx, false, PATIENCE_NS));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", PATIENCE_NS));
}

static bool
all_had_turns(void *arg)
{
	const struct site *s = arg;

	for (uint32_t i = 0; i < NODE_NR; i++)
		if (s->workers[i].turn_nr < 5)
			return false;
	return true;
}

static struct site *
storm(uint64_t seed, void (*fault)(struct site *s))
{
	struct site *s = site_open(seed);

	for (uint32_t i = 0; i < NODE_NR; i++)
		process_spawn(&s->workers[i].host.process, program, &s->workers[i]);
	for (uint32_t i = 0; i < FAULT_NR; i++) {
		sim_run_for(s->sc.sim, 8 * SC_SEC + roll(s, 5 * SC_SEC));
		fault(s);
	}
	for (uint32_t i = 0; i < NODE_NR; i++)
		s->workers[i].turn_nr = 0;
	OK(sim_run_until(s->sc.sim, all_had_turns, s, sim_now_ns(s->sc.sim) + PATIENCE_NS));
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, PATIENCE_NS));
	for (uint32_t i = 0; i < NODE_NR * FILE_NR; i++)
		OK(file_check(worker_use(s, NODE_NR - 1), i / FILE_NR, i % FILE_NR));
	SC_CHECK(s->workers[0].host.dfs->delegs->seq > 0 &&
		 s->workers[2].host.dfs->delegs->grant > 0);
	return s;
}

static void
clients_away(uint64_t seed)
{
	site_close(storm(seed, client_fault));
}

/* A holder of write delegations that is away does not hold up the move for good. */
static void
move_fault(struct site *s)
{
	struct host *h = &s->workers[roll(s, NODE_NR)].host;
	uint32_t engines = 1u << roll(s, ENGINE_NR);

	host_absent(h, PAUSED, true);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, engines, false, PATIENCE_NS));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", PATIENCE_NS));
	host_absent(h, PAUSED, false);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REINTEGRATE, engines, false, PATIENCE_NS));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", PATIENCE_NS));
}

static void
away_in_moves(uint64_t seed)
{
	site_close(storm(seed, move_fault));
}

/* A node that is there loses nothing. */
static void
engines_away(uint64_t seed)
{
	struct site *s = storm(seed, engine_fault);

	for (const struct worker *w = s->workers; w < s->workers + NODE_NR; w++)
		SC_CHECK(w->host.loss_nr == 0 && !w->owes_loss);
	site_close(s);
}

/* --- single moments --- */

static int
on(struct site *s, uint32_t idx, int (*fn)(void *arg))
{
	return host_run(&s->workers[idx].host, fn, &s->workers[idx]);
}

static int
sync_all(void *w)
{
	return files_sync(w);
}

static int
replace_first(void *w)
{
	return file_replace(w, 0);
}

static int
check_of_first(void *w)
{
	return file_check(w, 0, 0);
}

static int
check_of_last(void *w)
{
	return file_check(w, NODE_NR - 1, 0);
}

static int
access_times_store(void *w)
{
	dfs_atimes_store(((struct worker *)w)->host.dfs);
	return 0;
}

static bool
counts_fetch(const struct sim_net_msg *msg, void *arg)
{
	*(uint32_t *)arg += sc_msg_has(msg, OPC_OBJ_FETCH, 0) || sc_msg_has(msg, OPC_OBJ_LIST, 0);
	return false;
}

/* A reader asks for nothing twice, and its death holds a change up for less than ten seconds. */
static void
dead_reader(uint64_t seed)
{
	struct site *s = site_open(seed);
	uint32_t fetch_nr = 0;

	OK(on(s, 3, replace_first));
	sim_run_for(s->sc.sim, 8 * SC_SEC); /* a widened directory must have been quiet */
	for (int i = 0; i < 3; i++)
		OK(on(s, 2, check_of_last));
	OK(on(s, 2, access_times_store)); /* of the first reads */
	sim_net_lose_if(s->sc.sn, counts_fetch, &fetch_nr);
	for (int i = 0; i < 10; i++) {
		sim_run_for(s->sc.sim, roll(s, 8 * SC_SEC));
		OK(on(s, 2, check_of_last));
	}
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(fetch_nr == 0);
	host_absent(&s->workers[2].host, PAUSED, true);
	OK(on(s, 3, replace_first));
	host_absent(&s->workers[2].host, PAUSED, false);
	OK(on(s, 2, check_of_last));
	site_close(s);
}

/* A silent writer keeps its changes while nobody wants the directory, and else is fenced. */
static void
dead_writer(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = &s->workers[0];

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, replace_first));
	host_absent(&w->host, PAUSED, true);
	sim_run_for(s->sc.sim, 15 * SC_SEC);
	host_absent(&w->host, PAUSED, false);
	OK(on(s, 0, sync_all));
	sim_run_for(s->sc.sim, 8 * SC_SEC);

	OK(on(s, 0, replace_first));
	host_absent(&w->host, PAUSED, true);
	OK(on(s, 3, check_of_first));
	SC_CHECK(w->owes_loss);
	host_absent(&w->host, PAUSED, false);
	SC_CHECK(on(s, 0, sync_all) == EIO);
	OK(on(s, 0, check_of_first));
	OK(on(s, 0, replace_first));
	OK(on(s, 3, check_of_first));
	site_close(s);
}

static void
engines_restart(struct site *s)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(&s->sc, i);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(&s->sc, i);
	SC_CHECK(sc_wait_joined(&s->sc, PATIENCE_NS));
}

/* The leader fails before it has fenced a silent writer, which returns during the next wait for
 * unknown holders. The targets must not have served a reader meanwhile. */
static void
leader_fails_before_fence(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = &s->workers[0];
	struct call reading = {.fn = check_of_first, .arg = &s->workers[3]};
	uint32_t leader = 0;
	int rc;

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, replace_first));
	process_pause(&w->host.process, true);
	engines_restart(s);
	host_spawn(&s->workers[3].host, &reading);
	sim_run_for(s->sc.sim, 3 * SC_SEC + roll(s, 4 * SC_SEC));
	while (s->sc.nodes[leader].engine->mgmt == NULL ||
	       !mgmt_is_leader(s->sc.nodes[leader].engine->mgmt))
		leader++;
	sc_crash(&s->sc, leader);
	sim_run_for(s->sc.sim, SC_SEC + roll(s, 12 * SC_SEC));
	process_pause(&w->host.process, false);
	sc_start(&s->sc, leader);
	rc = on(s, 0, sync_all);
	OK(host_await(&s->workers[3].host, &reading, 60));
	SC_CHECK(rc == (w->owes_loss ? EIO : 0));
	OK(on(s, 3, check_of_first));
	site_close(s);
}

/* The targets forget a silent writer's delegation, and serve a reader. The writer returns when they
 * again wait for unknown holders, and must not store its changes then. */
static void
forgotten_writer(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = &s->workers[0];
	const bool leader_fails = roll(s, 2) == 0;
	uint32_t other = 0;

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, replace_first));
	process_pause(&w->host.process, true); /* its agent goes on */
	engines_restart(s);
	sim_run_for(s->sc.sim, 13 * SC_SEC);
	OK(on(s, 3, check_of_first));
	SC_CHECK(w->owes_loss);
	while (leader_fails != (s->sc.nodes[other].engine->mgmt != NULL &&
				mgmt_is_leader(s->sc.nodes[other].engine->mgmt)))
		other++;
	sc_crash(&s->sc, other);
	sim_run_for(s->sc.sim, 4 * SC_SEC);
	sc_start(&s->sc, other);
	SC_CHECK(sc_wait_joined(&s->sc, PATIENCE_NS));
	sim_run_for(s->sc.sim, roll(s, 2 * SC_SEC));
	process_pause(&w->host.process, false);
	SC_CHECK(on(s, 0, sync_all) == EIO);
	OK(on(s, 3, check_of_first));
	site_close(s);
}

static uint32_t
leader_of(struct site *s)
{
	for (;; sim_run_for(s->sc.sim, 100 * SC_MS))
		for (uint32_t i = 0; i < ENGINE_NR; i++)
			if (s->sc.nodes[i].engine != NULL && s->sc.nodes[i].engine->mgmt != NULL &&
			    mgmt_is_leader(s->sc.nodes[i].engine->mgmt))
				return i;
}

static void
links_cut(struct site *s, uint32_t engines, bool cut)
{
	const uint32_t id = s->workers[0].host.node->id;

	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		SC_RC(sim_net_cut(s->sc.sn, id, i, cut && (engines >> i & 1) != 0));
		SC_RC(sim_net_cut(s->sc.sn, i, id, cut && (engines >> i & 1) != 0));
	}
}

/* Once a reader has missed the change, the writer's sync must fail. */
static void
outcome_check(struct site *s, struct call *reading)
{
	struct worker *w = &s->workers[0];
	struct call syncing = {.fn = sync_all, .arg = w};
	int rc;

	host_spawn(&w->host, &syncing);
	rc = host_await(&w->host, &syncing, 60);
	OK(host_await(&s->workers[3].host, reading, 60));
	SC_CHECK(!w->owes_loss || rc == EIO);
	host_spawn(&s->workers[3].host, reading);
	OK(host_await(&s->workers[3].host, reading, 60));
	site_close(s);
}

/* The writer reports to the service, but does not reach other servers until they restart again. */
static void
writer_cut_off(uint64_t seed, bool from_one)
{
	struct site *s = site_open(seed);
	struct call reading = {.fn = check_of_first, .arg = &s->workers[3]};

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, replace_first));
	host_absent(&s->workers[0].host, PAUSED, true);
	engines_restart(s);
	links_cut(s,
		  from_one ? 1u << (leader_of(s) + 1 + roll(s, ENGINE_NR - 1)) % ENGINE_NR
			   : ~(1u << leader_of(s)),
		  true);
	host_absent(&s->workers[0].host, PAUSED, false);
	host_spawn(&s->workers[3].host, &reading);
	sim_run_for(s->sc.sim, 25 * SC_SEC);
	engines_restart(s);
	links_cut(s, 0, false);
	outcome_check(s, &reading);
}

static void
writer_reaches_only_leader(uint64_t seed)
{
	writer_cut_off(seed, false);
}

static void
writer_misses_one_server(uint64_t seed)
{
	writer_cut_off(seed, true);
}

/* A writer that is there loses nothing when the servers return one by one, with or without agent.
 */
static void
staggered_return(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct call reading = {.fn = check_of_first, .arg = &s->workers[3]};
	const uint32_t first = roll(s, ENGINE_NR);
	const bool no_agent = seed % 4 >= 2;

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, replace_first));
	if (no_agent)
		host_absent(&s->workers[0].host, NO_AGENT, true);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(&s->sc, i);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sim_run_for(s->sc.sim, roll(s, (no_agent ? 4 : 14) * SC_SEC));
		sc_start(&s->sc, (first + i) % ENGINE_NR);
	}
	sim_run_for(s->sc.sim, 9 * SC_SEC);
	if (no_agent)
		host_absent(&s->workers[0].host, NO_AGENT, false);
	host_spawn(&s->workers[3].host, &reading);
	sim_run_for(s->sc.sim, 25 * SC_SEC);
	SC_CHECK(s->workers[0].host.loss_nr == 0);
	outcome_check(s, &reading);
}

/* --- stalls of minutes, and single links --- */

static void
engines_freeze(struct site *s, uint32_t engines, bool frozen)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		const struct engine *e = s->sc.nodes[i].engine;

		if ((engines >> i & 1) == 0)
			continue;
		sim_freeze(e->sys, frozen);
		for (uint32_t k = 0; k < e->target_nr; k++)
			sim_freeze(e->targets[k].xs, frozen);
	}
}

/* The leader stops, or all other engines, or all. */
static void
service_stall(struct site *s)
{
	const uint32_t leader = 1u << leader_of(s);
	const uint32_t engines = (uint32_t[]){leader, ~leader, ~leader, UINT32_MAX}[roll(s, 4)];

	engines_freeze(s, engines, true);
	sim_run_for(s->sc.sim,
		    roll(s, 3) == 0 ? roll(s, 30 * SC_SEC) : 45 * SC_SEC + roll(s, 150 * SC_SEC));
	engines_freeze(s, engines, false);
}

static void
some_restart(struct site *s)
{
	const uint32_t idx = roll(s, 2) == 0 ? leader_of(s) : roll(s, ENGINE_NR);

	if (roll(s, 3) != 0) {
		engines_restart(s);
		return;
	}
	sc_crash(&s->sc, idx);
	sim_run_for(s->sc.sim, roll(s, 6 * SC_SEC));
	sc_start(&s->sc, idx);
	SC_CHECK(sc_wait_joined(&s->sc, PATIENCE_NS));
}

/* After a minute without the service, a client's calls fail until it has found a leader again. */
static int
check_all_of_first(void *w)
{
	for (uint32_t i = 0; i < FILE_NR; i++)
		while (file_check(w, 0, i) != 0)
			dc_sleep(SC_SEC);
	return 0;
}

static bool
has_delayed_version(void *arg)
{
	const struct worker *w = arg;
	const struct delegs *r = w->host.dfs->delegs;

	for (const struct file *f = w->files; f < w->files + FILE_NR; f++)
		if (r->change_nr > 0 && r->closed_seq < f->seq)
			return true;
	return false;
}

/* A replacement is delayed only under a delegation that began when no other node had a file of the
 * directory open. So the first node rests until it has released the one that it has. */
static void
delayed_version_await(struct site *s)
{
	const uint64_t give_up_ns = sim_now_ns(s->sc.sim) + PATIENCE_NS;
	struct worker *w = &s->workers[0];

	s->spares_first = true;
	while (sim_run_until(s->sc.sim, has_delayed_version, w,
			     sim_now_ns(s->sc.sim) + 4 * SC_SEC) != 0) {
		SC_CHECK(sim_now_ns(s->sc.sim) < give_up_ns);
		w->rests = true;
		sim_run_for(s->sc.sim, 8 * SC_SEC);
		w->rests = false;
	}
	s->spares_first = false;
}

/*
 * The first node stalls or loses links while it has delayed changes. Servers then restart, the
 * service stalls, and another node reads. The first node returns soon after a further failure.
 */
static void
series_of_failures(struct site *s)
{
	struct host *h = &s->workers[0].host;
	struct call reading = {.fn = check_all_of_first, .arg = &s->workers[3]};
	enum { PROCESS, NODE, ONE_LINK, SOME_LINKS, KIND_NR } how = roll(s, KIND_NR);

	delayed_version_await(s);
	if (how == PROCESS)
		process_pause(&h->process, true);
	else if (how == NODE)
		host_absent(h, PAUSED, true);
	else
		links_cut(s, how == ONE_LINK ? 1u << roll(s, ENGINE_NR) : roll(s, 1u << ENGINE_NR),
			  true);
	if (roll(s, 5) != 0)
		some_restart(s);
	sim_run_for(s->sc.sim, roll(s, 4 * SC_SEC));
	if (roll(s, 5) != 0)
		service_stall(s);
	host_spawn(&s->workers[3].host, &reading);
	OK(host_await(&s->workers[3].host, &reading, 60));
	if (roll(s, 5) != 0)
		some_restart(s);
	sim_run_for(s->sc.sim, roll(s, 2 * SC_SEC));
	s->workers[0].syncs_next = true;
	host_absent(h, PAUSED, false);
	links_cut(s, 0, false);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
}

static void
stalls(uint64_t seed)
{
	site_close(storm(seed, series_of_failures));
}

/* Nobody is fenced for a silence that was the service's own. */
static void
service_stalls_alone(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct call reading = {.fn = check_all_of_first, .arg = &s->workers[3]};

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, replace_first));
	service_stall(s);
	host_spawn(&s->workers[3].host, &reading);
	sim_run_for(s->sc.sim, 25 * SC_SEC);
	SC_CHECK(s->workers[0].host.loss_nr == 0);
	outcome_check(s, &reading);
}

/* The targets have forgotten a paused writer, and the service stalls before it has fenced that. */
static void
writer_outlasts_stall(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = &s->workers[0];
	struct call reading = {.fn = check_all_of_first, .arg = &s->workers[3]};
	uint32_t others;

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, replace_first));
	process_pause(&w->host.process, true);
	engines_restart(s);
	others = ~(1u << leader_of(s));
	engines_freeze(s, others, true);
	sim_run_for(s->sc.sim, 50 * SC_SEC + roll(s, 150 * SC_SEC));
	engines_freeze(s, others, false);
	host_spawn(&s->workers[3].host, &reading);
	OK(host_await(&s->workers[3].host, &reading, 60));
	SC_CHECK(w->owes_loss);
	engines_restart(s);
	process_pause(&w->host.process, false);
	host_spawn(&s->workers[3].host, &reading);
	outcome_check(s, &reading);
}

/* The new directories lie on all servers, and the last change follows them in the log. */
static int
spread_and_replace(void *arg)
{
	struct worker *w = arg;

	for (char name[] = "a"; name[0] < 'm'; name[0]++) {
		dfs_obj_t *dir;

		OK(dfs_open(w->host.dfs, w->dirs[w->idx], name, S_IFDIR | 0755, O_RDWR | O_CREAT, 0,
			    0, NULL, &dir));
		OK(dfs_mkdir(w->host.dfs, dir, name, 0755, 0));
		OK(dfs_release(dir));
	}
	return file_replace(w, 0);
}

/* A writer that cannot reach one server holds a reader up for less than the manual's 21 s. With odd
 * seeds another server is down, which is no excuse. */
static void
recall_has_deadline(uint64_t seed)
{
	for (uint32_t cut = 0; cut < ENGINE_NR; cut++) {
		struct site *s = site_open(seed);
		struct call reading = {.fn = check_of_first, .arg = &s->workers[3]};
		const uint32_t down = (cut + 1 + roll(s, ENGINE_NR - 1)) % ENGINE_NR;

		if (seed % 2 != 0)
			sc_power_off(&s->sc, down, true);
		sim_run_for(s->sc.sim, 20 * SC_SEC);
		OK(on(s, 0, spread_and_replace));
		links_cut(s, 1u << cut, true);
		host_spawn(&s->workers[3].host, &reading);
		OK(host_await(&s->workers[3].host, &reading, 21));
		links_cut(s, 0, false);
		if (seed % 2 != 0)
			sc_start(&s->sc, down);
		outcome_check(s, &reading);
	}
}

/* A writer that waits for a group that is down loses nothing, however long a reader waits. */
static void
writer_waits_for_group(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct call reading = {.fn = check_of_first, .arg = &s->workers[3]};
	uint32_t down[2] = {0, 0};

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	while (s->sc.nodes[down[0]].engine->mgmt != NULL) /* the service keeps its majority */
		down[0]++;
	down[1] = (down[0] + 1 + roll(s, ENGINE_NR - 1)) % ENGINE_NR;
	OK(on(s, 0, spread_and_replace));
	for (int i = 0; i < 2; i++)
		sc_power_off(&s->sc, down[i], roll(s, 2) == 0);
	host_spawn(&s->workers[3].host, &reading);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	for (int i = 0; i < 2; i++)
		sc_start(&s->sc, down[i]);
	sim_run_for(s->sc.sim, 25 * SC_SEC);
	SC_CHECK(s->workers[0].host.loss_nr == 0);
	outcome_check(s, &reading);
}

/* The write is one change, and the link that follows it has several. */
static int
write_and_link(void *arg)
{
	static char bytes[1 << 20];
	struct worker *w = arg;
	dfs_obj_t *own = w->dirs[w->idx], *file;
	const struct dfs_new what = {.mode = S_IFREG | 0644,
				     .delayer = dfs_delay_session(own, "large")};
	struct stat st;
	int rc = 0;

	OK(dfs_create_as(w->host.dfs, own, "large", &what, &file, &st));
	SC_CHECK(dfs_delay_begin(file));
	SC_CHECK(dfs_delay_write(file, bytes, sizeof(bytes) / 4, &(off_t){0}, false, &rc));
	OK(dfs_delay_flush(file, DFS_FLUSH_END));
	OK(dfs_link(w->host.dfs, file, own, "second"));
	OK(dfs_release(file));
	return rc;
}

static int
pool_fill(void *arg)
{
	static char bytes[1 << 20];
	struct worker *w = arg;

	for (uint32_t i = 0; i < 24; i++) {
		const size_t size = sizeof(bytes) >> i / 8 * 2;
		dfs_obj_t *file;
		off_t at = 0;
		int rc;

		OK(dfs_open(w->host.dfs, w->dirs[w->idx], (char[]){(char)('a' + i), '\0'},
			    S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file));
		while ((rc = io_buffer(w->host.dfs, file, bytes, size, at, NULL, true, NULL)) == 0)
			at += size;
		SC_CHECK(rc == ENOSPC);
		OK(dfs_release(file));
	}
	return 0;
}

/* The pool refuses a batch whose last call has more than half of its changes. */
static void
refused_batch(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct worker *w = &s->workers[0];
	struct call filling = {.fn = pool_fill, .arg = &s->workers[3]};

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(on(s, 0, write_and_link));
	process_pause(&w->host.process, true);
	sim_run_for(s->sc.sim, 70 * SC_SEC); /* the room that it has reserved lapses */
	host_spawn(&s->workers[3].host, &filling);
	OK(host_await(&s->workers[3].host, &filling, 300));
	process_pause(&w->host.process, false);
	SC_CHECK(on(s, 0, sync_all) == ENOSPC);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"stalls", stalls}, /* it runs only by name */
	    {"dead_reader", dead_reader},
	    {"dead_writer", dead_writer},
	    {"clients_away", clients_away},
	    {"away_in_moves", away_in_moves},
	    {"engines_away", engines_away},
	    {"forgotten_writer", forgotten_writer},
	    {"leader_fails_before_fence", leader_fails_before_fence},
	    {"writer_reaches_only_leader", writer_reaches_only_leader},
	    {"writer_misses_one_server", writer_misses_one_server},
	    {"staggered_return", staggered_return},
	    {"service_stalls_alone", service_stalls_alone},
	    {"writer_outlasts_stall", writer_outlasts_stall},
	    {"recall_has_deadline", recall_has_deadline},
	    {"writer_waits_for_group", writer_waits_for_group},
	    {"refused_batch", refused_batch},
	    {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes + (argc == 1));
	return 0;
}
