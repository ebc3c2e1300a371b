/*
 * What a running job holds: watched files, open files and running programs.
 *
 * A watch that is current has missed no change, and the change of one file ends no watch of
 * another. Idle open files cause no requests of their own, and keep their data through restarts.
 * No change returns while the holder of a page delegation has the old bytes.
 * Nobody opens a running program for writing, until it has ended or its node is silent.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/core/snapshots.h"
#include "client/dfs/data/changes.h"
#include "client/dfs/delegation/host.h"
#include "client/dfs/inode/execution.h"
#include "client/dfs/inode/keep.h"
#include "client/lib/opens.h"
#include "host.h"
#include "net/rpc/wire.h"
#include "proto/feature.h"
#include "proto/opcodes.h"

enum {
	ENGINE_NR = 3,
	FILE_NR = 12,  /* the odd ones are small */
	LINKED_NR = 2, /* the first have a second name */
	LARGE_BYTES = DFS_SMALL_MAX + 4000,
	SETTLED_S = 20,
};
enum { JOB, OTHER, NODE_NR };

#define PATIENCE_NS (180 * SC_SEC)

struct file {
	struct dfs_watch watch; /* first */
	dfs_obj_t *obj;
	uint32_t word;      /* the last one whose write has returned */
	uint32_t seen_word; /* by the job, after its watch began */
	uint32_t ended_nr, changing_nr;
	dfs_obj_t *writer; /* of the other node, which keeps its write delegation */
	uint32_t told_nr;
	bool has_page; /* with seen_word */
};

struct site {
	struct host hosts[NODE_NR]; /* first */
	struct sc sc;
	struct file files[FILE_NR];
	uint32_t idx; /* the file of a single call */
	uint32_t request_nr, read_nr, current_nr;
	bool stop;
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

static int
on(struct site *s, uint32_t node, int (*fn)(void *site), uint32_t idx)
{
	struct call call = {.fn = fn, .arg = s};

	s->idx = idx;
	host_spawn(&s->hosts[node], &call);
	return host_await(&s->hosts[node], &call, 90);
}

struct name {
	char text[16];
};

static struct name
name_of(const char *kind, uint32_t idx)
{
	struct name name;

	snprintf(name.text, sizeof(name.text), "%s%u", kind, idx);
	return name;
}

/* Count the requests in a message: those of one opcode, or with 0 all. */
static uint32_t
requests_in(const struct sim_net_msg *msg, uint32_t opc)
{
	struct wire_frame f;
	struct wire_pkt pkt;
	uint32_t nr = 0;
	bool known;

	if (msg->event != SIM_NET_SENT || wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return 0;
	while (wire_frame_next(&pkt, &f, &known) == 1)
		nr += f.type == WIRE_REQUEST && (opc == 0 || f.opc_status == opc);
	return nr;
}

/* --- what dfuse does every second while files are open --- */

struct ticker {
	dfs_t *dfs;
	const bool *stop;
};

static int
tick(void *arg)
{
	const struct ticker *t = arg;
	uint64_t ticket = 0, reported_ns = 0;

	while (!*t->stop) {
		const uint64_t renewed_ns = dfs_opens_renew(t->dfs);

		if (ticket == 0 || (renewed_ns > reported_ns &&
				    mono_ns() - reported_ns >= DFS_USE_RENEW_MS * SC_MS)) {
			(void)dc_opens_report(t->dfs->coh, ticket == 0 ? OPENS_SOME : OPENS_RENEWED,
					      &ticket);
			reported_ns = mono_ns();
		}
		dc_sleep(SC_SEC);
	}
	return 0;
}

static void co_fn
ticker_run(void *arg)
{
	struct site *s = arg;

	SC_RC(dc_job_launch(NULL, tick, &(struct ticker){s->hosts[JOB].dfs, &s->stop}));
}

/* --- the other node --- */

static int
other_open(struct site *s, uint32_t idx, int flags, dfs_obj_t **ret_obj)
{
	return dfs_open(s->hosts[OTHER].dfs, NULL, name_of("f", idx).text, S_IFREG | 0755, flags, 0,
			0, NULL, ret_obj);
}

static int
word_write(struct site *s, uint32_t idx, int flags)
{
	uint32_t word = s->files[idx].word + 1;
	dfs_obj_t *obj;
	int rc = other_open(s, idx, flags, &obj);

	if (rc != 0)
		return rc;
	rc = io_buffer(obj->dfs, obj, &word, sizeof(word), idx % 2 == 0 ? LARGE_BYTES : 0, NULL,
		       true, NULL);
	s->files[idx].word += rc == 0;
	dfs_release(obj);
	return rc;
}

static int
change(void *arg)
{
	struct site *s = arg;

	return word_write(s, s->idx, O_RDWR);
}

static int
link_add(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *obj;

	OK(other_open(s, s->idx, O_RDWR, &obj));
	OK(dfs_link(obj->dfs, obj, NULL, name_of("link", roll(s, 1000000)).text));
	return dfs_release(obj);
}

static int
files_create(void *arg)
{
	struct site *s = arg;

	for (s->idx = 0; s->idx < FILE_NR; s->idx++) {
		OK(word_write(s, s->idx, O_RDWR | O_CREAT));
		if (s->idx < LINKED_NR)
			OK(link_add(s));
	}
	return 0;
}

static int
open_to_write(void *arg)
{
	dfs_obj_t *obj;
	int rc = other_open(arg, ((struct site *)arg)->idx, O_WRONLY, &obj);

	return rc == 0 ? dfs_release(obj) : rc;
}

static int
execute_bits_clear(void *arg)
{
	struct site *s = arg;

	return dfs_chmod(s->hosts[OTHER].dfs, NULL, name_of("f", s->idx).text, S_IFREG | 0644);
}

static int
remove_and_sweep(void *arg)
{
	struct site *s = arg;
	dfs_t *dfs = s->hosts[OTHER].dfs;

	for (uint32_t i = 0; i < FILE_NR; i++)
		(void)dfs_remove(dfs, NULL, name_of("f", i).text, false, NULL);
	return orphans_sweep(dfs, false);
}

/* --- the job's node --- */

static int
file_open(void *arg)
{
	struct site *s = arg;

	return dfs_lookup_rel(s->hosts[JOB].dfs, NULL, name_of("f", s->idx).text, O_RDONLY,
			      &s->files[s->idx].obj, NULL, &(struct stat){0});
}

static int
file_close(void *arg)
{
	struct site *s = arg;
	struct file *f = &s->files[s->idx];

	dfs_watch_end(s->hosts[JOB].dfs, &f->watch);
	if (f->obj != NULL)
		OK(dfs_release(f->obj));
	f->obj = NULL;
	return 0;
}

static int
word_read(struct site *s, uint32_t idx)
{
	struct file *f = &s->files[idx];
	const uint32_t least = f->word;
	daos_size_t got = 0;
	int rc = io_buffer(f->obj->dfs, f->obj, &f->seen_word, sizeof(f->seen_word),
			   idx % 2 == 0 ? LARGE_BYTES : 0, &got, false, NULL);

	SC_CHECK(rc != 0 || (got == sizeof(f->seen_word) && f->seen_word >= least));
	return rc;
}

static int
file_read(void *arg)
{
	return word_read(arg, ((struct site *)arg)->idx);
}

/* Returns whether the file has a watch that vouches for seen_word. */
static bool
watch_renew(struct site *s, uint32_t idx)
{
	struct file *f = &s->files[idx];

	if (dfs_watch_is_current(f->obj, &f->watch))
		return true;
	dfs_watch_prepare(f->obj);
	dfs_watch_begin(f->obj, &f->watch, false);
	if (dfs_ostat(f->obj->dfs, f->obj, &(struct stat){0}) != 0 || word_read(s, idx) != 0 ||
	    !dfs_watch_is_current(f->obj, &f->watch))
		dfs_watch_end(f->obj->dfs, &f->watch);
	return dfs_watch_is_current(f->obj, &f->watch);
}

static int
watches_renew(void *arg)
{
	bool all = true;

	for (uint32_t i = 0; i < FILE_NR; i++)
		all &= watch_renew(arg, i);
	return all ? 0 : EAGAIN;
}

static void
watch_ended(struct host *h, struct dfs_watch *watch, bool is_changing)
{
	struct file *f = (struct file *)watch;

	f->ended_nr++;
	f->has_page = false;
	f->changing_nr += is_changing;
}

static uint64_t
word_off(uint32_t idx)
{
	return idx % 2 == 0 ? LARGE_BYTES : 0;
}

static bool
pages_changed(struct host *h, daos_obj_id_t oid, struct deleg_range range, uint64_t number)
{
	struct site *s = container_of(h, struct site, hosts[JOB]);

	dc_sleep(roll(s, 5 * SC_MS));
	for (uint32_t i = 0; i < FILE_NR; i++) {
		struct file *f = &s->files[i];

		if (f->obj == NULL || !same_oid(f->obj->oid, oid))
			continue;
		SC_CHECK(range.off <= word_off(i) && word_off(i) < range.end);
		f->has_page = false;
		f->told_nr++;
	}
	return false;
}

static int
program_start(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *name;

	OK(dfs_lookup_rel(s->hosts[JOB].dfs, NULL, name_of("f", s->idx).text, O_PATH, &name, NULL,
			  &(struct stat){0}));
	OK(dfs_reopen(name, DFS_REOPEN_EXECUTE, &s->files[s->idx].obj));
	return dfs_release(name);
}

static void
job_requests_count(const struct sim_net_msg *msg, void *arg)
{
	struct site *s = arg;
	const uint32_t read_nr =
	    requests_in(msg, OPC_OBJ_FETCH) + requests_in(msg, OPC_OBJ_QUERY_KEY);

	if (msg->from_node != s->hosts[JOB].node->id)
		return;
	s->read_nr += read_nr;
	s->request_nr += read_nr + requests_in(msg, OPC_OBJ_DELEG);
}

/* --- the site --- */

static struct site *
site_open_with(uint64_t seed, uint64_t held_back, uint32_t target_nr)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = target_nr,
				     .client_nr = 1,
				     .node_lease_s = 300,
				     .skew_ns = 200 * SC_MS,
				     .features_held_back = held_back};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1, .da_file_oclass_id = OC_RP_2G1};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 64ULL << 20, 128ULL << 20);
	host_open(&s->hosts[OTHER], &s->sc, OTHER, &attr);
	OK(on(s, OTHER, files_create, 0));
	s->hosts[JOB].watch_ended = watch_ended;
	s->hosts[JOB].pages_changed = pages_changed;
	host_open(&s->hosts[JOB], &s->sc, JOB, NULL);
	dfs_serve(s->hosts[JOB].dfs);
	host_delegate(&s->hosts[JOB], HOST_CACHES);
	process_spawn(&s->hosts[JOB].process, ticker_run, s);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	sim_net_on_message(s->sc.sn, job_requests_count, s);
	return s;
}

static struct site *
site_open(uint64_t seed, uint64_t held_back)
{
	return site_open_with(seed, held_back, 1);
}

static void
each_file(struct site *s, int (*fn)(void *site))
{
	for (uint32_t i = 0; i < FILE_NR; i++)
		OK(on(s, JOB, fn, i));
}

static void
site_close(struct site *s)
{
	sim_net_on_message(s->sc.sn, NULL, NULL);
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, PATIENCE_NS));
	each_file(s, file_close);
	for (struct host *h = s->hosts; h < s->hosts + NODE_NR; h++) {
		process_use(&h->process);
		OK(dfs_umount(h->dfs));
		host_close(h);
	}
	sc_close(&s->sc);
	free(s);
}

static void
engine_restart(struct site *s, uint32_t idx)
{
	sc_crash(&s->sc, idx);
	sim_run_for(s->sc.sim, roll(s, 30 * SC_SEC));
	sc_start(&s->sc, idx);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
}

/* --- watches --- */

static void
watches_await(struct site *s)
{
	for (uint32_t i = 0; on(s, JOB, watches_renew, 0) != 0; i++) {
		SC_CHECK(i < 30);
		sim_run_for(s->sc.sim, SC_SEC);
	}
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		f->ended_nr = f->changing_nr = 0;
}

/* However often the engines have been silent, the watches are back soon after they answer again. */
static void
repeated_silence(uint64_t seed)
{
	/* After a failed request, a mount asks for no delegation of that object for five seconds.
	 */
	enum { SILENCE_NR = 6, SILENCE_S = 9, BACK_S = 7 };
	struct site *s = site_open(seed, 0);

	each_file(s, file_open);
	for (uint32_t i = 0; i < SILENCE_NR; i++) {
		struct call call = {.fn = watches_renew, .arg = s};
		uint32_t waited_s = 0;

		for (uint32_t idx = 0; idx < FILE_NR; idx++)
			OK(on(s, OTHER, change, idx));
		node_cut(s->hosts[JOB].node, true);
		host_spawn(&s->hosts[JOB], &call);
		sim_run_for(s->sc.sim, SILENCE_S * SC_SEC);
		node_cut(s->hosts[JOB].node, false);
		(void)host_await(&s->hosts[JOB], &call, 90);
		while (on(s, JOB, watches_renew, 0) != 0) {
			SC_CHECK(++waited_s <= BACK_S);
			sim_run_for(s->sc.sim, SC_SEC);
		}
	}
	site_close(s);
}

static struct dfs_known
known_of(struct site *s, uint32_t idx)
{
	struct dfs_known known;

	process_use(&s->hosts[JOB].process);
	dfs_obj_known(s->files[idx].obj, &known);
	return known;
}

/* The first change of a small file also ends the watches that are on its directory. */
static void
neighbours(uint64_t seed)
{
	struct site *s = site_open(seed, 0);

	each_file(s, file_open);
	watches_await(s);
	OK(on(s, OTHER, change, FILE_NR - 1));
	for (uint32_t changed = 0; changed < FILE_NR; changed++) {
		uint64_t generation;

		watches_await(s);
		generation = known_of(s, changed ^ 2).generation;
		OK(on(s, OTHER, change, changed));
		for (uint32_t i = 0; i < FILE_NR; i++) {
			SC_CHECK(s->files[i].ended_nr == (i == changed) ||
				 (i == FILE_NR - 1 && changed % 2 != 0));
			SC_CHECK(s->files[i].changing_nr == (i % 2 == 0 ? i == changed
							     : i < LINKED_NR
								 ? 0
								 : s->files[i].ended_nr));
		}
		watches_await(s);
		SC_CHECK(known_of(s, changed ^ 2).generation == generation);
	}
	s->request_nr = 0;
	sim_run_for(s->sc.sim, 20 * SC_SEC);
	SC_CHECK(s->request_nr <= 20 * ENGINE_NR + 5 * ENGINE_NR); /* WAIT and RENEW */
	for (uint32_t i = 0; i < FILE_NR; i++)
		SC_CHECK(s->files[i].ended_nr == 0);
	site_close(s);
}

static void
versions_stay(uint64_t seed)
{
	struct site *s = site_open(seed, 0);
	uint64_t versions[FILE_NR];

	each_file(s, file_open);
	watches_await(s);
	for (uint32_t i = 0; i < FILE_NR; i++)
		versions[i] = known_of(s, i).version;
	for (uint32_t i = 0; i < FILE_NR; i++) {
		OK(on(s, OTHER, roll(s, 2) == 0 ? link_add : execute_bits_clear, i));
		SC_CHECK(s->files[i].changing_nr == 0);
	}
	engine_restart(s, roll(s, ENGINE_NR));
	watches_await(s);
	for (uint32_t i = 0; i < FILE_NR; i++) {
		SC_CHECK(known_of(s, i).version == versions[i]);
		OK(on(s, OTHER, change, i));
		watches_await(s);
		SC_CHECK(known_of(s, i).version != versions[i]);
	}
	site_close(s);
}

/* --- page delegations --- */

static int
page_load(void *arg)
{
	struct site *s = arg;
	const uint32_t idx = s->idx;
	struct file *f = &s->files[idx];
	const uint32_t event_nr = f->told_nr + f->ended_nr;

	if (!dfs_watch_obtain(f->obj, &f->watch, false) ||
	    !dfs_watch_begin(f->obj, &f->watch, true))
		return EAGAIN;
	OK(word_read(s, idx));
	f->has_page = event_nr == f->told_nr + f->ended_nr;
	return f->has_page ? 0 : EAGAIN;
}

static int
writer_open(void *arg)
{
	struct site *s = arg;

	return other_open(s, s->idx, O_RDWR, &s->files[s->idx].writer);
}

static int
writer_close(void *arg)
{
	struct site *s = arg;

	return dfs_release(s->files[s->idx].writer);
}

static int
writer_write(void *arg)
{
	struct site *s = arg;
	const uint32_t idx = s->idx;
	struct file *f = &s->files[idx];
	uint32_t word = f->word + 1;

	dc_sleep(roll(s, 2 * SC_MS));
	OK(io_buffer(f->writer->dfs, f->writer, &word, sizeof(word), word_off(idx), NULL, true,
		     NULL));
	f->word = word;
	return f->has_page && f->seen_word != word ? ESTALE : 0;
}

/* The page goes with a truncation or a hole, and comes back with a write. */
static int
writer_remove(void *arg)
{
	struct site *s = arg;
	struct file *f = &s->files[s->idx];

	OK(dfs_punch(f->writer->dfs, f->writer, word_off(s->idx),
		     roll(s, 2) == 0 ? DFS_MAX_FSIZE : 1));
	return f->has_page ? ESTALE : writer_write(s);
}

/* The writer has its delegation before the job loads, or gets it at the same time. */
static void
pages_follow(uint64_t seed)
{
	struct site *s = site_open(seed, 0);

	each_file(s, file_open);
	for (uint32_t idx = 0; idx < 4; idx++) {
		struct file *f = &s->files[idx];

		OK(on(s, OTHER, writer_open, idx));
		for (uint32_t round = 0; round < 25; round++) {
			struct call write = {.fn = writer_write, .arg = s};

			host_spawn(&s->hosts[OTHER], &write);
			(void)on(s, JOB, page_load, idx);
			OK(host_await(&s->hosts[OTHER], &write, 10));
			for (uint32_t i = 0; on(s, JOB, page_load, idx) != 0; i++)
				SC_CHECK(i < 3);
			sim_run_for(s->sc.sim, roll(s, 4) == 0 ? roll(s, 7 * SC_SEC) : 0);
			SC_CHECK(f->has_page);
			OK(on(s, OTHER, roll(s, 3) == 0 ? writer_remove : writer_write, idx));
			SC_CHECK(!f->has_page);
			if (roll(s, 2) == 0) { /* the next write is the last to tell */
				process_use(&s->hosts[JOB].process);
				dfs_watch_end(f->obj->dfs, &f->watch);
				OK(on(s, OTHER, writer_write, idx));
				OK(on(s, OTHER, writer_write, idx));
				SC_CHECK(!f->writer->inode->open->paged);
			}
		}
		OK(on(s, OTHER, writer_close, idx));
	}
	site_close(s);
}

/* A silent holder costs the writer one lease, and learns of the loss when it returns. */
static void
pages_of_paused_node(uint64_t seed)
{
	struct site *s = site_open(seed, 0);
	uint64_t began_ns;

	each_file(s, file_open);
	OK(on(s, OTHER, writer_open, 2));
	OK(on(s, OTHER, writer_write, 2));
	OK(on(s, JOB, page_load, 2));
	host_absent(&s->hosts[JOB], PAUSED, true);
	began_ns = sim_now_ns(s->sc.sim);
	SC_CHECK(on(s, OTHER, writer_write, 2) == ESTALE);
	SC_CHECK(sim_now_ns(s->sc.sim) - began_ns > (DELEG_LEASE_MS - DELEG_WAIT_MS) * SC_MS);
	SC_CHECK(sim_now_ns(s->sc.sim) - began_ns < (DELEG_LEASE_MS + DELEG_WAIT_MS) * SC_MS);
	host_absent(&s->hosts[JOB], PAUSED, false);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	SC_CHECK(!s->files[2].has_page);
	OK(on(s, OTHER, writer_close, 2));
	site_close(s);
}

enum { CHUNK_BYTES = 1 << 20, CHUNK_NR = 2 * ENGINE_NR };

static int
wide_open(void *arg)
{
	struct site *s = arg;

	return dfs_open(s->hosts[s->idx].dfs, NULL, "wide", S_IFREG | 0644, O_RDWR | O_CREAT,
			OC_RP_2GX, CHUNK_BYTES, NULL, &s->files[s->idx].obj);
}

static int
chunk_write(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *obj = s->files[s->idx % NODE_NR].obj;
	uint32_t word = roll(s, UINT32_MAX);

	return io_buffer(obj->dfs, obj, &word, sizeof(word), s->idx / NODE_NR * CHUNK_BYTES, NULL,
			 true, NULL);
}

/* The version goes to seen_word. */
static int
version_get(void *arg)
{
	struct site *s = arg;
	struct file *f = &s->files[JOB];
	struct dfs_known known;

	OK(dfs_ostat(f->obj->dfs, f->obj, &(struct stat){0}));
	dfs_obj_known(f->obj, &known);
	if (s->idx != 0)
		OK(dfs_version_fix(f->obj, &known.version));
	f->seen_word = known.version;
	return 0;
}

/* Both nodes keep writing, so nobody gets a delegation, and the targets' clocks differ. */
static void
fixed_versions_change(uint64_t seed)
{
	struct site *s = site_open_with(seed, 0, 4);

	for (uint32_t node = 0; node < NODE_NR; node++)
		OK(on(s, node, wide_open, node));
	for (uint32_t chunk = CHUNK_NR; chunk-- > 0;)
		OK(on(s, OTHER, chunk_write, chunk * NODE_NR + OTHER));
	for (int i = 0; i < 100; i++) {
		uint32_t fixed;

		sim_run_for(s->sc.sim, roll(s, 500 * SC_MS));
		OK(on(s, JOB, chunk_write, roll(s, CHUNK_NR) * NODE_NR + JOB));
		OK(on(s, JOB, version_get, true));
		fixed = s->files[JOB].seen_word;
		OK(on(s, OTHER, chunk_write, roll(s, CHUNK_NR) * NODE_NR + OTHER));
		OK(on(s, JOB, version_get, false));
		SC_CHECK(s->files[JOB].seen_word != fixed);
	}
	OK(on(s, OTHER, file_close, OTHER));
	site_close(s);
}

/* The next member of a home grants while the first is down. Only the writers of that home wait. */
static void
absent_homes(uint64_t seed)
{
	struct site *s = site_open(seed, 0);
	uint32_t waited_nr = 0;

	each_file(s, file_open);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		uint64_t began_ns;

		sc_crash(&s->sc, i);
		sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
		watches_await(s);
		OK(on(s, OTHER, change, 2));
		SC_CHECK(s->files[2].changing_nr == 1);
		watches_await(s);
		sc_start(&s->sc, i);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
		began_ns = sim_now_ns(s->sc.sim);
		OK(on(s, OTHER, open_to_write, 4));
		waited_nr += sim_now_ns(s->sc.sim) - began_ns > 4 * SC_SEC;
		OK(on(s, OTHER, change, 2));
		SC_CHECK(s->files[2].ended_nr == 1);
		sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	}
	SC_CHECK(waited_nr <= 1);
	site_close(s);
}

static int
generation_obtain(void *arg)
{
	struct site *s = arg;

	return dfs_obj_cover(s->files[s->idx].obj, true) == known_of(s, s->idx).generation ? 0
											   : ESTALE;
}

/* The home remembers which files have changed while the mount had no delegation. */
static void
one_request_checks(uint64_t seed)
{
	struct site *s = site_open(seed, 0);

	each_file(s, file_open);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	OK(on(s, OTHER, change, 2));
	s->stop = true;
	sim_run_for(s->sc.sim, 6 * SC_SEC);
	s->read_nr = 0;
	OK(on(s, JOB, generation_obtain, 0));
	sim_run_for(s->sc.sim, 100 * SC_MS);
	s->request_nr = 0;
	for (uint32_t i = 2; i < FILE_NR; i += 2)
		SC_CHECK(on(s, JOB, generation_obtain, i) == (i == 2 ? ESTALE : 0));
	SC_CHECK(s->request_nr == 0 && s->read_nr == 0);
	site_close(s);
}

/* As a lock does, it takes a watch that has not expired for proof. */
static int
watches_check(void *arg)
{
	struct site *s = arg;

	for (; !s->stop; dc_sleep(roll(s, 200 * SC_MS))) {
		dfs_watches_expire(s->hosts[JOB].dfs);
		for (struct file *f = s->files; f < s->files + FILE_NR; f++) {
			if (daos_obj_id_is_nil(f->watch.by) || list_empty(&f->watch.link))
				continue;
			SC_CHECK(f->seen_word >= f->word);
			s->current_nr++;
		}
		watch_renew(s, roll(s, FILE_NR));
	}
	return 0;
}

static int
changes_make(void *arg)
{
	struct site *s = arg;

	for (; !s->stop; dc_sleep(roll(s, 2 * SC_SEC)))
		(void)word_write(s, roll(s, FILE_NR), O_RDWR);
	return 0;
}

static void
storm(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 4 == 0 ? FEAT_LEVEL_11 : 0);
	struct call checker = {.fn = watches_check, .arg = s},
		    writer = {.fn = changes_make, .arg = s};

	each_file(s, file_open);
	host_spawn(&s->hosts[JOB], &checker);
	host_spawn(&s->hosts[OTHER], &writer);
	for (int i = 0; i < 4; i++) {
		const enum host_absence how = roll(s, 2) == 0 ? PAUSED : CUT_OFF;

		sim_run_for(s->sc.sim, 10 * SC_SEC + roll(s, 10 * SC_SEC));
		if (roll(s, 3) == 0) {
			engine_restart(s, roll(s, ENGINE_NR));
			continue;
		}
		host_absent(&s->hosts[JOB], how, true);
		sim_run_for(s->sc.sim, roll(s, 8 * SC_SEC));
		host_absent(&s->hosts[JOB], how, false);
	}
	SC_CHECK(s->current_nr > 0);
	site_close(s);
}

/* --- open files --- */

static int
is_freed(void *arg)
{
	struct site *s = arg;
	struct dfs_entry e;
	struct place p;
	int rc;

	OK(place_orphan(s->hosts[OTHER].dfs, s->files[s->idx].obj->oid, &p));
	rc = entry_fetch(p.slot, DAOS_TX_NONE, NULL, &e);
	place_put(s->hosts[OTHER].dfs, &p);
	return rc == ENOENT ? 0 : EEXIST;
}

/* The mount learns of the losses from its requests to the targets alone. */
static void
idle_files_stay(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 4 == 0 ? FEAT_LEVEL_11 : 0);
	dfs_obj_t *kept;

	each_file(s, file_open);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	if (roll(s, 2) == 0)
		OK(on(s, OTHER, remove_and_sweep, 0));
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		engine_restart(s, i);
	for (int i = 0; i < 6; i++) {
		sim_run_for(s->sc.sim, 10 * SC_SEC);
		OK(on(s, OTHER, remove_and_sweep, 0));
	}
	each_file(s, file_read);
	process_use(&s->hosts[JOB].process);
	OK(dfs_dup(s->hosts[JOB].dfs, s->files[4].obj, O_PATH, &kept));
	OK(on(s, JOB, file_close, 4));
	s->files[4].obj = kept;
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	OK(on(s, OTHER, remove_and_sweep, 0));
	OK(on(s, OTHER, is_freed, 4));
	site_close(s);
}

/* --- running programs --- */

static void
writer_gets(struct site *s, uint32_t idx, int expected)
{
	SC_CHECK(on(s, OTHER, open_to_write, idx) == expected);
}

static void
programs(uint64_t seed)
{
	struct site *s = site_open(seed, 0);

	for (uint32_t i = 0; i < 4; i++) {
		OK(on(s, JOB, program_start, i)); /* cold */
		writer_gets(s, i, ETXTBSY);
		OK(on(s, JOB, file_close, i));
		sim_run_for(s->sc.sim, 10 * SC_SEC);
		for (int warm = 0; warm < 3; warm++) {
			OK(on(s, JOB, program_start, i));
			OK(on(s, JOB, file_close, i));
		}
		OK(on(s, JOB, program_start, i));
		writer_gets(s, i, ETXTBSY);
		writer_gets(s, i + 4, 0);
		OK(on(s, OTHER, execute_bits_clear, i));
		writer_gets(s, i, ETXTBSY);
		OK(on(s, JOB, file_close, i));
		sim_run_for(s->sc.sim, 100 * SC_MS);
		writer_gets(s, i, 0);
	}
	site_close(s);
}

static int
program_watch(void *arg)
{
	return watch_renew(arg, ((struct site *)arg)->idx) ? 0 : EAGAIN;
}

/* The job has a watch of the file, and no delegation of its directory. */
static int
watched_program_start(void *arg)
{
	struct site *s = arg;
	struct file *f = &s->files[s->idx];
	dfs_obj_t *watched = f->obj;
	struct dfs_trust trust;

	SC_CHECK(watch_renew(s, s->idx));
	SC_CHECK(dfs_obj_trust(watched, false, &trust) && deleg_is_part(trust.by[0]));
	OK(dfs_reopen(watched, DFS_REOPEN_EXECUTE, &f->obj));
	return dfs_release(watched);
}

/* A small file whose neighbours change is cached under the delegation of its entry. */
static void
program_in_shared_directory(uint64_t seed)
{
	constexpr uint32_t PROGRAM = LINKED_NR + 1;
	struct site *s = site_open(seed, 0);

	OK(on(s, JOB, file_open, PROGRAM));
	OK(on(s, JOB, program_watch, PROGRAM));
	OK(on(s, OTHER, change, PROGRAM + 2));
	OK(on(s, JOB, watched_program_start, PROGRAM));
	writer_gets(s, PROGRAM, ETXTBSY);
	site_close(s);
}

static int
starts_count(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *name; /* as dfuse has for each file that the kernel knows */

	OK(dfs_lookup_rel(s->hosts[JOB].dfs, NULL, name_of("f", s->idx).text, O_PATH, &name, NULL,
			  NULL));
	for (int i = 0; i < 23; i++) {
		s->request_nr = i == 3 ? 0 : s->request_nr;
		OK(program_start(s));
		OK(file_close(s));
	}
	return dfs_release(name);
}

/* The linked files were open when they got their links, so every open of them asks their home. */
static void
cached_programs_start_alone(uint64_t seed)
{
	struct site *s = site_open(seed, 0);

	for (uint32_t i = LINKED_NR; i < LINKED_NR + 2; i++) {
		OK(on(s, JOB, starts_count, i));
		SC_CHECK(s->request_nr == 0);
	}
	site_close(s);
}

static void
programs_beside_faults(uint64_t seed)
{
	struct site *s = site_open(seed, 0);
	const uint32_t idx = roll(s, 4);

	OK(on(s, JOB, program_start, idx));
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sim_run_for(s->sc.sim, roll(s, 10 * SC_SEC));
		sc_crash(&s->sc, i);
		if (roll(s, 2) == 0)
			writer_gets(s, idx, ETXTBSY);
		sc_start(&s->sc, i);
		writer_gets(s, idx, ETXTBSY);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
	}
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	host_absent(&s->hosts[JOB], DEAD, true);
	writer_gets(s, idx, ETXTBSY);
	sim_run_for(s->sc.sim, SESSION_SILENT_MS * SC_MS + SC_SEC);
	writer_gets(s, idx, 0);
	host_absent(&s->hosts[JOB], DEAD, false);
	site_close(s);
}

/* --- many nodes --- */

enum { HELD_NR = 400, COUNTED_S = 20 };

struct crowd {
	struct sc sc;
	struct member {
		struct host host; /* first */
		struct crowd *crowd;
	} * members;
	uint32_t node_nr, ready_nr;
	uint64_t request_nr;
	bool stop;
};

static int
member_work(void *arg)
{
	struct member *m = arg;
	dfs_obj_t **objs = calloc(HELD_NR, sizeof(dfs_obj_t *));

	SC_CHECK(objs != NULL);
	for (uint32_t i = 0; i < HELD_NR; i++)
		OK(dfs_lookup_rel(m->host.dfs, NULL, name_of("f", i).text, O_RDONLY, &objs[i], NULL,
				  NULL));
	m->crowd->ready_nr++;
	tick(&(struct ticker){m->host.dfs, &m->crowd->stop});
	for (uint32_t i = 0; i < HELD_NR; i++)
		OK(dfs_release(objs[i]));
	free(objs);
	return 0;
}

static void co_fn
member_run(void *arg)
{
	SC_RC(dc_job_launch(NULL, member_work, arg));
}

static void
empty_create(dfs_t *dfs, uint32_t idx)
{
	dfs_obj_t *obj;

	OK(dfs_open(dfs, NULL, name_of("f", idx).text, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
		    &obj));
	OK(dfs_release(obj));
}

static void co_fn
changer_run(void *arg)
{
	struct member *m = arg;

	for (uint32_t i = HELD_NR; !m->crowd->stop; co_sleep_ns(SC_SEC))
		empty_create(m->host.dfs, i++);
}

static void
crowd_requests_count(const struct sim_net_msg *msg, void *arg)
{
	struct crowd *c = arg;

	if (msg->from_node > sc_client_node(&c->sc, 0))
		c->request_nr += requests_in(msg, 0);
}

static bool
all_are_ready(void *arg)
{
	return ((struct crowd *)arg)->ready_nr == ((struct crowd *)arg)->node_nr;
}

/* These nodes have no agents, so the heartbeat of one is added to their requests. */
static void
crowd_run(uint64_t seed, uint32_t node_nr)
{
	struct sc_conf conf = sc_conf_large(4, 2, 1 + node_nr);
	struct crowd c = {.members = calloc(1 + node_nr, sizeof(*c.members)), .node_nr = node_nr};
	double rate;

	SC_CHECK(c.members != NULL);
	conf.seed = seed;
	sc_open_tank(&c.sc, &conf, conf.scm_bytes / 2, conf.nvme_bytes / 2);
	for (uint32_t i = 0; i <= node_nr; i++) {
		struct sc_client *client = &c.sc.clients[i];
		struct member *m = &c.members[i];

		*m = (struct member){.host.sc = &c.sc, .crowd = &c};
		sc_use(&c.sc, i);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &client->poh, NULL, NULL));
		if (i == 0)
			OK(dfs_cont_create_with_label(client->poh, "home",
						      &(dfs_attr_t){.da_dir_oclass_id = OC_RP_4G1},
						      NULL, NULL, NULL));
		SC_RC(daos_cont_open(client->poh, "home", DAOS_COO_RW, &client->coh, NULL, NULL));
		OK(dfs_mount(client->poh, client->coh, O_RDWR, &m->host.dfs));
		for (uint32_t k = 0; i == 0 && k < HELD_NR; k++)
			empty_create(m->host.dfs, k);
		if (i > 0) {
			dfs_serve(m->host.dfs);
			host_delegate(&m->host, HOST_CACHES);
		}
	}
	for (uint32_t i = 0; i <= node_nr; i++)
		sc_spawn(&c.sc, i, i == 0 ? changer_run : member_run, &c.members[i]);
	OK(sim_run_until(c.sc.sim, all_are_ready, &c, sim_now_ns(c.sc.sim) + PATIENCE_NS));
	sim_run_for(c.sc.sim, 12 * SC_SEC);
	sim_net_on_message(c.sc.sn, crowd_requests_count, &c);
	sim_run_for(c.sc.sim, COUNTED_S * SC_SEC);
	sim_net_on_message(c.sc.sn, NULL, NULL);
	rate = (double)c.request_nr / COUNTED_S / node_nr + 1000.0 / NODE_RENEW_MAX_MS;
	printf("%u nodes with %d open files each: %.2f requests a second for each node\n", node_nr,
	       HELD_NR, rate);
	SC_CHECK(rate <= 2);
	c.stop = true;
	SC_CHECK(sc_join(&c.sc, PATIENCE_NS));
	for (uint32_t i = 0; i <= node_nr; i++) {
		sc_use(&c.sc, i);
		OK(dfs_umount(c.members[i].host.dfs));
	}
	sc_disconnect(&c.sc);
	sc_close(&c.sc);
	free(c.members);
}

/* SIM_NODES gives their number. */
static void
many_nodes(uint64_t seed)
{
	const char *nr = getenv("SIM_NODES");

	crowd_run(seed, nr != NULL ? sc_number("SIM_NODES", nr) : 3);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"neighbours", neighbours},
	    {"versions_stay", versions_stay},
	    {"one_request_checks", one_request_checks},
	    {"fixed_versions_change", fixed_versions_change},
	    {"pages_follow", pages_follow},
	    {"pages_of_paused_node", pages_of_paused_node},
	    {"repeated_silence", repeated_silence},
	    {"absent_homes", absent_homes},
	    {"storm", storm},
	    {"idle_files_stay", idle_files_stay},
	    {"programs", programs},
	    {"program_in_shared_directory", program_in_shared_directory},
	    {"cached_programs_start_alone", cached_programs_start_alone},
	    {"programs_beside_faults", programs_beside_faults},
	    {"many_nodes", many_nodes},
	    {NULL, NULL}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
