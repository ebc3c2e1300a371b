/*
 * Nodes that take turns under a lock, as SQLite does: each creates a journal, changes a counter,
 * and removes the journal. A node caches the directory during its turn, and never sees an older
 * state. A removed file keeps its data while it is open, and leaves none behind afterwards.
 */
#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>

#include "client/lib/for_dfs.h"
#include "host.h"
#include "proto/opcodes.h"

constexpr uint32_t ENGINE_NR = 6;
constexpr uint32_t NODE_MAX = 3;
constexpr uint32_t TURN_NR = 24;
constexpr uint32_t RECORD_NR = 6; /* of a journal */
constexpr uint64_t CHUNK_BYTES = 512 << 10;
constexpr uint64_t TICK_NS = 5 * SC_MS;      /* of a directory's time */
constexpr uint64_t SETTLED_NS = 20 * SC_SEC; /* the targets know all delegations by then */

static const struct dfs_range_lock whole = {.last = INT64_MAX, .exclusive = true};

struct member {
	struct host host;
	struct site *site;
	dfs_obj_t *counter;
	dfs_obj_t *journal; /* which it has opened during a turn, or nullptr */
	uint64_t journal_value;
};

struct site {
	struct sc sc;
	struct member members[NODE_MAX];
	uint32_t member_nr;
	daos_oclass_id_t class;
	uint64_t value;         /* of the last write of the counter that has returned */
	uint64_t padding_bytes; /* enough of them give the counter an array */
	uint64_t named_ns;      /* when the last removal of a journal began that has returned */
	bool has_images;
	bool insists; /* on delegations after a lock, as in posix/fuse/ops/turns.h */
	daos_obj_id_t images[TURN_NR]; /* files with arrays; each turn removes the last one */
	uint32_t image_nr;
	uint32_t read_nr, commit_nr, query_nr; /* requests of the nodes */
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

static void
on(struct member *m, int (*fn)(void *member))
{
	struct call call = {.fn = fn, .arg = m};

	host_spawn(&m->host, &call);
	OK(host_await(&m->host, &call, 300));
}

/* An empty file has the value 0. */
static uint64_t
value_read(dfs_obj_t *f)
{
	uint64_t value = 0;

	OK(io_buffer(f->dfs, f, &value, sizeof(value), 0, &(daos_size_t){}, false, nullptr));
	return value;
}

static void
value_write(dfs_obj_t *f, uint64_t off, uint64_t value)
{
	OK(io_buffer(f->dfs, f, &value, sizeof(value), off, nullptr, true, nullptr));
}

/* The size of the counter's file, which grows with each turn. */
static uint64_t
counter_bytes(const struct site *s, uint64_t value)
{
	return s->padding_bytes + (value + 1) * sizeof(value);
}

/* --- a turn --- */

/* A node that was away has no session until its agent has renewed the lease. */
static uint64_t
session_get(struct member *m)
{
	uint64_t session;
	int rc;

	while ((rc = dc_session_get(m->host.dfs->coh, &session)) == -DER_AGAIN)
		SC_RC(dc_sleep(SC_SEC / 10));
	SC_RC(rc);
	return session;
}

static void
lock_set(struct member *m, uint64_t session, bool takes)
{
	const struct dfs_locks locks = {
	    .session = session, .v = &whole, .nr = takes, .old = &whole, .old_nr = !takes};

	if (m->site->insists && !takes)
		(void)dfs_write_return(m->counter);
	OK(dfs_locks_set(m->counter, &locks, takes ? &whole : nullptr, nullptr));
	if (m->site->insists && takes)
		(void)dfs_turn_cover(m->counter);
}

static void
state_check(struct member *m)
{
	struct stat st;

	SC_CHECK(dfs_stat(m->host.dfs, nullptr, "journal", &st) == ENOENT);
	OK(dfs_stat(m->host.dfs, nullptr, "counter", &st));
	SC_CHECK((uint64_t)st.st_size == counter_bytes(m->site, m->site->value));
	if (m->site->insists) {
		OK(dfs_ostat(m->host.dfs, m->host.dfs->root, &st));
		SC_CHECK(ns_of_time(st.st_mtim) + TICK_NS >= m->site->named_ns);
	}
	SC_CHECK(value_read(m->counter) == m->site->value);
}

/* The removal follows that of a small file, so it first guesses that the image is small too. */
static void
image_replace(struct member *m)
{
	static const uint64_t ends[] = {110000, CHUNK_BYTES, 2 * CHUNK_BYTES};
	struct site *s = m->site;
	dfs_obj_t *f;

	SC_CHECK(dfs_remove(m->host.dfs, nullptr, "image", false, nullptr) ==
		 (s->image_nr > 0 ? 0 : ENOENT));
	OK(dfs_open(m->host.dfs, nullptr, "image", S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL,
		    s->class, CHUNK_BYTES, nullptr, &f));
	value_write(f, DFS_SMALL_MAX + roll(s, ends[roll(s, countof(ends))] - DFS_SMALL_MAX), 1);
	s->images[s->image_nr++] = f->oid;
	OK(dfs_release(f));
}

static int
turn_take(void *member)
{
	struct member *m = member;
	struct site *s = m->site;
	const uint64_t value = s->value + 1;
	const uint64_t session = session_get(m);
	dfs_obj_t *journal;
	uint64_t began_ns;

	if (roll(s, 2) == 0) /* this read comes too early for a grant */
		SC_CHECK(value_read(m->counter) == s->value);
	lock_set(m, session, true);
	state_check(m);
	state_check(m);
	OK(dfs_open(m->host.dfs, nullptr, "journal", S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0,
		    0, nullptr, &journal));
	for (uint32_t i = 0; i < RECORD_NR; i++)
		value_write(journal, i * sizeof(value), value);
	value_write(m->counter, counter_bytes(s, value) - sizeof(value), value);
	value_write(m->counter, 0, value);
	s->value = value;
	OK(dfs_release(journal));
	began_ns = dc_clock_ns(true);
	OK(dfs_unlink(m->host.dfs, nullptr, "journal", false, &(struct dfs_entry){}));
	s->named_ns = began_ns;
	state_check(m);
	if (s->has_images && roll(s, 2) == 0)
		image_replace(m);
	lock_set(m, session, false);
	return 0;
}

/* --- a program without the lock --- */

static int
look(void *member)
{
	struct member *m = member;
	const uint64_t least = m->site->value;
	struct stat st;
	const int rc = dfs_lookup_rel(m->host.dfs, nullptr, "journal", O_RDONLY, &m->journal,
				      nullptr, nullptr);

	SC_CHECK(rc == 0 || rc == ENOENT);
	if (rc == 0)
		m->journal_value = value_read(m->journal);
	else
		m->journal = nullptr;
	if (m->site->insists) { /* the lock may be that of other bytes, and a write under way */
		(void)dfs_write_return(m->counter);
		(void)dfs_turn_cover(m->counter);
	}
	SC_CHECK(value_read(m->counter) >= least);
	OK(dfs_ostat(m->host.dfs, m->counter, &st));
	SC_CHECK((uint64_t)st.st_size >= counter_bytes(m->site, least));
	return 0;
}

/* The turn has ended, so the journal has no name any more. */
static int
journal_close(void *member)
{
	struct member *m = member;

	SC_CHECK(m->journal_value == 0 || m->journal_value == m->site->value);
	SC_CHECK(value_read(m->journal) == m->site->value);
	OK(dfs_release(m->journal));
	m->journal = nullptr;
	return 0;
}

/* --- the site --- */

static int
counter_open(void *member)
{
	struct member *m = member;

	OK(dfs_open(m->host.dfs, nullptr, "counter", S_IFREG | 0644, O_RDWR | O_CREAT,
		    m->site->padding_bytes > 0 ? m->site->class : 0, 0, nullptr, &m->counter));
	value_write(m->counter, m->site->padding_bytes, 0);
	return 0;
}

static struct site *
site_open(uint64_t seed, uint64_t padding_bytes)
{
	static const daos_oclass_id_t classes[] = {OC_EC_4P1G2, OC_RP_2G2, OC_EC_2P1G2};
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 2,
				     .client_nr = 1,
				     .node_lease_s = 300};
	dfs_attr_t attr = {.da_oclass_id = OC_RP_2G1, .da_dir_oclass_id = OC_RP_2G1};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != nullptr);
	s->member_nr = 2 + seed % 2;
	s->padding_bytes = padding_bytes;
	s->class = classes[seed / 2 % countof(classes)];
	sc_open_tank(&s->sc, &conf, 64ULL << 20, 0);
	for (struct member *m = s->members; m < s->members + s->member_nr; m++) {
		m->site = s;
		host_open(&m->host, &s->sc, m - s->members, m == s->members ? &attr : nullptr);
		host_delegate(&m->host, HOST_CACHES);
		on(m, counter_open);
	}
	sim_run_for(s->sc.sim, SETTLED_NS);
	return s;
}

static int
unmount(void *member)
{
	struct member *m = member;

	OK(dfs_release(m->counter));
	return dfs_umount(m->host.dfs);
}

static void
site_close(struct site *s)
{
	for (struct member *m = s->members; m < s->members + s->member_nr; m++) {
		on(m, unmount);
		host_close(&m->host);
	}
	sc_close(&s->sc);
	free(s);
}

/* --- scenes --- */

static bool
requests_count(const struct sim_net_msg *msg, void *site)
{
	struct site *s = site;

	for (const struct member *m = s->members; m < s->members + s->member_nr; m++) {
		if (msg->from_node != m->host.node->id)
			continue;
		s->read_nr += sc_msg_has(msg, OPC_OBJ_FETCH, 0) + sc_msg_has(msg, OPC_OBJ_LIST, 0);
		s->query_nr += sc_msg_has(msg, OPC_OBJ_QUERY_KEY, 0);
		s->commit_nr += sc_msg_has(msg, OPC_TX_COMMIT, 0);
	}
	return false;
}

/* A locked turn reads the directory and the counter once. A removal that made an orphan would need
 * a transaction. The first turns show the target that the nodes take turns. */
static void
turns_are_cheap(uint64_t seed)
{
	struct site *s = site_open(seed, 0);

	for (uint32_t turn = 0; turn < 2 * s->member_nr; turn++)
		on(&s->members[turn % s->member_nr], turn_take);
	sim_run_for(s->sc.sim, SC_SEC); /* a mount asks again after a refusal */
	sim_net_lose_if(s->sc.sn, requests_count, s);
	for (uint32_t turn = 0; turn < TURN_NR; turn++)
		on(&s->members[turn % s->member_nr], turn_take);
	sim_net_lose_if(s->sc.sn, nullptr, nullptr);
	SC_CHECK(s->read_nr > 0 && s->read_nr <= 4 * TURN_NR);
	SC_CHECK(s->commit_nr == 0);
	site_close(s);
}

static int
turn_examine(void *member)
{
	struct member *m = member;
	const uint64_t session = session_get(m);
	struct stat st;

	lock_set(m, session, true);
	OK(dfs_ostat(m->host.dfs, m->counter, &st));
	SC_CHECK((uint64_t)st.st_size == counter_bytes(m->site, m->site->value));
	OK(dfs_ostat(m->host.dfs, m->host.dfs->root, &st));
	lock_set(m, session, false);
	return 0;
}

/* Right after another node's change, only the first turn of a reader asks for sizes and inodes. */
static void
reading_turns_are_cheap(uint64_t seed)
{
	struct site *s = site_open(seed, DFS_SMALL_MAX);

	s->insists = true;
	for (uint32_t turn = 0; turn < TURN_NR; turn++) {
		on(&s->members[turn % s->member_nr], turn_take);
		for (uint32_t i = 0; i < s->member_nr; i++)
			on(&s->members[i], turn_examine);
		sim_net_lose_if(s->sc.sn, requests_count, s);
		for (uint32_t i = 0; i < s->member_nr; i++)
			on(&s->members[i], turn_examine);
		sim_net_lose_if(s->sc.sn, nullptr, nullptr);
	}
	SC_CHECK(s->read_nr + s->query_nr < TURN_NR / 4);
	site_close(s);
}

static int
kept_and_held_set(void *member)
{
	static const struct dfs_range_lock both[] = {{.last = INT64_MAX, .kept = true},
						     {.first = 1, .last = 1, .exclusive = true}};
	struct member *m = member;

	return dfs_locks_set(m->counter,
			     &(struct dfs_locks){.session = session_get(m), .v = both, .nr = 2},
			     &both[1], nullptr);
}

static int
blocker_is_held(void *member)
{
	struct member *m = member;
	struct dfs_range_lock other;

	SC_CHECK(dfs_lock_test(m->counter, session_get(m), &whole, &other) == EAGAIN);
	SC_CHECK(!other.kept && other.exclusive);
	return 0;
}

/* F_GETLK would ask for the kept lock over and over, because the target recalls none while a held
 * one is in the way too. */
static void
test_names_held_lock(uint64_t seed)
{
	struct site *s = site_open(seed, 0);

	on(&s->members[0], kept_and_held_set);
	on(&s->members[1], blocker_is_held);
	site_close(s);
}

/* As dfuse does, it repeats a request that has failed. */
static int
closings_send(void *member)
{
	while (dfs_closings_send(((struct member *)member)->host.dfs, &(bool){}))
		SC_RC(dc_sleep(SC_SEC));
	return 0;
}

static int
images_check(void *member)
{
	const struct member *m = member;
	const struct site *s = m->site;

	for (bool waiting = true; waiting;) {
		OK(dfs_sweep(m->host.dfs, &waiting));
		SC_RC(dc_sleep(SC_SEC / 2));
	}
	for (uint32_t i = 0; i < s->image_nr; i++) {
		const struct dfs_entry e = {.mode = S_IFREG, .oid = s->images[i]};
		struct measure measure;

		OK(entry_measure(m->host.dfs, &e, &measure));
		SC_CHECK((measure.size > 0) == (i == s->image_nr - 1));
	}
	return 0;
}

/* Take a turn while the node of the last one is away, and may still have the delegation. */
static void
turn_without(struct member *m, struct member *last)
{
	const enum host_absence how = roll(m->site, 2) == 0 ? PAUSED : CUT_OFF;

	host_absent(&last->host, how, true);
	on(m, turn_take);
	host_absent(&last->host, how, false);
}

/* Take a turn while a program on any node looks, and an engine may crash. */
static void
turn_disturbed(struct member *m)
{
	struct site *s = m->site;
	struct member *looker = &s->members[roll(s, s->member_nr)];
	struct call turn = {.fn = turn_take, .arg = m}, looking = {.fn = look, .arg = looker};
	const uint32_t engine = roll(s, ENGINE_NR);
	const bool crashes = roll(s, 3) == 0;

	host_spawn(&m->host, &turn);
	sim_run_for(s->sc.sim, roll(s, 20 * SC_MS));
	host_spawn(&looker->host, &looking);
	sim_run_for(s->sc.sim, roll(s, 5 * SC_MS));
	if (crashes)
		sc_crash(&s->sc, engine);
	OK(host_await(&m->host, &turn, 300));
	OK(host_await(&looker->host, &looking, 300));
	if (looker->journal != nullptr)
		on(looker, journal_close);
	if (!crashes)
		return;
	sc_start(&s->sc, engine);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
	sim_run_for(s->sc.sim, roll(s, 2) * SETTLED_NS);
}

static void
faults_play(struct site *s)
{
	struct sim_link link = sim_link_default;
	uint32_t idx = 0;

	s->has_images = true;
	link.reorder = 0.3;
	link.reorder_ns = SC_MS;
	SC_RC(sim_net_set_link(s->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link));
	for (uint32_t turn = 0; turn < TURN_NR; turn++) {
		struct member *last = &s->members[idx];
		const uint64_t kind = roll(s, 8);

		idx = (idx + 1 + roll(s, s->member_nr - 1)) % s->member_nr;
		if (kind == 0)
			turn_without(&s->members[idx], last);
		else if (kind <= 2)
			turn_disturbed(&s->members[idx]);
		else
			on(&s->members[idx], turn_take);
		sim_run_for(s->sc.sim, roll(s, 2) * roll(s, SC_SEC));
	}
	sim_run_for(s->sc.sim, SETTLED_NS);
	for (struct member *m = s->members; m < s->members + s->member_nr; m++)
		on(m, closings_send);
	on(s->members, images_check);
	site_close(s);
}

static void
turns_beside_faults(uint64_t seed)
{
	faults_play(site_open(seed, 0));
}

static void
insisting_beside_faults(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 5 != 0 ? DFS_SMALL_MAX : 0);

	s->insists = true;
	faults_play(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"turns_are_cheap", turns_are_cheap},
	    {"turns_beside_faults", turns_beside_faults},
	    {"reading_turns_are_cheap", reading_turns_are_cheap},
	    {"test_names_held_lock", test_names_held_lock},
	    {"insisting_beside_faults", insisting_beside_faults},
	    {nullptr, nullptr}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
