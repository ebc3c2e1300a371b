/*
 * Files that are a little too large for their entries: examining and removing them takes few
 * requests, and a size that has come in a batch is never older than a change that has returned.
 */
#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include "host.h"
#include "proto/opcodes.h"

constexpr uint32_t ENGINE_NR = 6;
constexpr uint32_t FILE_NR = 48;
constexpr uint32_t ROUND_NR = 10;
constexpr uint64_t CHUNK_BYTES = 512 << 10;
constexpr uint64_t SETTLED_NS = 20 * SC_SEC; /* the targets know all delegations by then */

struct site {
	struct sc sc;
	struct host reader, writer;
	daos_oclass_id_t class;
	uint64_t sizes[FILE_NR];
	uint32_t order[FILE_NR]; /* of the listing */
	uint32_t idx;
	struct host *changer;
	uint32_t query_nr, batch_nr, other_nr; /* of the reader's requests */
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

static void
on(struct site *s, struct host *h, int (*fn)(void *site))
{
	struct call call = {.fn = fn, .arg = s};

	host_spawn(h, &call);
	OK(host_await(h, &call, 300));
}

static const char *
name_of(uint32_t idx, char name[static 16])
{
	snprintf(name, 16, "%u", idx);
	return name;
}

static void
file_resize(struct site *s, struct host *h, uint32_t idx, uint64_t size)
{
	dfs_obj_t *f;

	OK(dfs_open(h->dfs, nullptr, name_of(idx, (char[16]){}), S_IFREG | 0644, O_RDWR | O_CREAT,
		    s->class, CHUNK_BYTES, nullptr, &f));
	if (size > s->sizes[idx])
		OK(io_buffer(h->dfs, f, "x", 1, size - 1, nullptr, true, nullptr));
	else
		OK(dfs_punch(h->dfs, f, size, DFS_MAX_FSIZE));
	OK(dfs_release(f));
	s->sizes[idx] = size;
}

static int
files_make(void *site)
{
	struct site *s = site;

	for (uint32_t i = 0; i < FILE_NR; i++)
		file_resize(s, &s->writer, i, DFS_SMALL_MAX + 1 + roll(s, 80000));
	return dfs_closings_send(s->writer.dfs, &(bool){false});
}

static bool
requests_count(const struct sim_net_msg *msg, void *site)
{
	struct site *s = site;

	if (msg->from_node != s->reader.node->id)
		return false;
	s->query_nr += sc_msg_has(msg, OPC_OBJ_QUERY_KEY, 0);
	s->batch_nr += sc_msg_has(msg, OPC_OBJ_MULTI_SIZE, 0);
	s->other_nr += sc_msg_has(msg, OPC_OBJ_FETCH, 0) + sc_msg_has(msg, OPC_OBJ_PUNCH, 0) +
		       sc_msg_has(msg, OPC_OBJ_UPDATE, 0) + sc_msg_has(msg, OPC_TX_COMMIT, 0) +
		       sc_msg_has(msg, OPC_OBJ_DELEG, 0);
	return false;
}

static struct site *
site_open(uint64_t seed, enum host_mode reader)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G2, OC_RP_2G1, OC_EC_4P1G2, OC_RP_2G2};
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 2,
				     .client_nr = 1,
				     .node_lease_s = 300};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != nullptr);
	s->class = classes[seed % countof(classes)];
	sc_open_tank(&s->sc, &conf, 64ULL << 20, 0);
	host_open(&s->writer, &s->sc, 0,
		  &(dfs_attr_t){.da_oclass_id = OC_RP_2G1, .da_dir_oclass_id = OC_RP_2G1});
	host_open(&s->reader, &s->sc, 1, nullptr);
	if (reader != HOST_PLAIN)
		host_delegate(&s->reader, reader);
	on(s, &s->writer, files_make);
	sim_run_for(s->sc.sim, SETTLED_NS);
	sim_net_lose_if(s->sc.sn, requests_count, s);
	return s;
}

static int
unmount(void *host)
{
	return dfs_umount(((struct host *)host)->dfs);
}

static void
site_close(struct site *s)
{
	sim_net_lose_if(s->sc.sn, nullptr, nullptr);
	OK(host_run(&s->reader, unmount, &s->reader));
	OK(host_run(&s->writer, unmount, &s->writer));
	host_close(&s->reader);
	host_close(&s->writer);
	sc_close(&s->sc);
	free(s);
}

/* --- the reader --- */

/* stats may be NULL. */
static void
names_list(struct site *s, struct stat *stats)
{
	dfs_t *dfs = s->reader.dfs;
	struct dirent *names = calloc(FILE_NR, sizeof(*names));
	daos_anchor_t anchor = {};

	SC_CHECK(names != nullptr);
	for (uint32_t done = 0, nr; (nr = FILE_NR - done) > 0; done += nr) {
		SC_CHECK(!daos_anchor_is_eof(&anchor));
		OK(stats != nullptr
		       ? dfs_readdirplus(dfs, dfs->root, &anchor, &nr, names + done, stats + done)
		       : dfs_readdir(dfs, dfs->root, &anchor, &nr, names + done));
	}
	for (uint32_t i = 0; i < FILE_NR; i++)
		s->order[i] = strtoul(names[i].d_name, nullptr, 10);
	free(names);
}

static void
size_check(struct site *s, uint32_t idx)
{
	struct stat st;

	OK(dfs_stat(s->reader.dfs, nullptr, name_of(idx, (char[16]){}), &st));
	SC_CHECK((uint64_t)st.st_size == s->sizes[idx]);
}

static int
listing_check(void *site)
{
	struct site *s = site;
	struct stat *stats = calloc(FILE_NR, sizeof(*stats));

	SC_CHECK(stats != nullptr);
	names_list(s, stats);
	for (uint32_t i = 0; i < FILE_NR; i++)
		SC_CHECK((uint64_t)stats[i].st_size == s->sizes[s->order[i]]);
	free(stats);
	return 0;
}

/* A batch gives the times and the blocks that a query gives. */
static int
listing_compare(void *site)
{
	struct site *s = site;
	struct stat *stats = calloc(FILE_NR, sizeof(*stats)), st;

	SC_CHECK(stats != nullptr);
	names_list(s, stats);
	for (uint32_t i = 0; i < FILE_NR; i++) {
		OK(dfs_stat(s->reader.dfs, nullptr, name_of(s->order[i], (char[16]){}), &st));
		SC_CHECK(st.st_size == stats[i].st_size && st.st_blocks == stats[i].st_blocks &&
			 ns_of_time(st.st_mtim) == ns_of_time(stats[i].st_mtim) &&
			 ns_of_time(st.st_ctim) == ns_of_time(stats[i].st_ctim));
	}
	free(stats);
	return 0;
}

static int
listed_order_check(void *site)
{
	struct site *s = site;

	names_list(s, nullptr);
	for (uint32_t i = 0; i < FILE_NR; i++)
		size_check(s, s->order[i]);
	return 0;
}

static int
numbered_order_check(void *site)
{
	for (uint32_t i = 0; i < FILE_NR; i++)
		size_check(site, i);
	return 0;
}

static int
first_few_check(void *site)
{
	for (uint32_t i = 0; i < FILE_NR / 4; i++)
		size_check(site, i);
	return 0;
}

static int
file_remove(void *site)
{
	struct site *s = site;

	return dfs_remove(s->reader.dfs, nullptr, name_of(s->idx, (char[16]){}), false, nullptr);
}

static int
files_change(void *site)
{
	static const uint64_t ends[] = {1, CHUNK_BYTES, 3 * CHUNK_BYTES};
	struct site *s = site;

	for (uint32_t i = 0; i < 4; i++) {
		const uint32_t idx = roll(s, FILE_NR);

		if (roll(s, 4) == 0) {
			OK(dfs_remove(s->changer->dfs, nullptr, name_of(idx, (char[16]){}), false,
				      nullptr));
			s->sizes[idx] = 0;
		}
		file_resize(s, s->changer, idx, roll(s, ends[roll(s, 3)]));
	}
	return 0;
}

/* --- scenes --- */

static void
listing_is_batched(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN);

	on(s, &s->reader, listing_check);
	SC_CHECK(s->query_nr == 0 && s->batch_nr > 0 && s->batch_nr <= 2 * 2 * ENGINE_NR);
	on(s, &s->reader, listing_compare);
	site_close(s);
}

static void
lookups_are_batched(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_CACHES);

	on(s, &s->reader, seed % 2 == 0 ? listed_order_check : numbered_order_check);
	SC_CHECK(s->query_nr <= 5 && s->batch_nr > 0 && s->batch_nr <= 2 * 2 * 2 * ENGINE_NR);
	site_close(s);
}

/* That includes the first removal, which has guessed a small file. */
static void
removal_takes_three_requests(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_PLAIN);

	on(s, &s->reader, listing_check); /* the targets get the capability */
	for (s->idx = 0; s->idx < FILE_NR; s->idx++) {
		s->query_nr = s->other_nr = 0;
		on(s, &s->reader, file_remove);
		SC_CHECK(s->other_nr > 0 && s->query_nr + s->other_nr <= 3);
	}
	site_close(s);
}

/* The reader has sizes that it has yet to use, and it or another node changes those files. */
static void
sizes_beside_faults(uint64_t seed)
{
	static int (*const checks[])(void *) = {listing_check, listed_order_check,
						numbered_order_check};
	struct site *s = site_open(seed, seed / 4 % 4 == 3 ? HOST_PLAIN : HOST_CACHES);

	for (uint32_t round = 0; round < ROUND_NR; round++) {
		struct call check = {.fn = checks[roll(s, countof(checks))], .arg = s};
		const uint32_t engine = roll(s, ENGINE_NR);
		const bool crashes = roll(s, 4) == 0;

		on(s, &s->reader, first_few_check);
		s->changer = roll(s, 2) == 0 ? &s->reader : &s->writer;
		on(s, s->changer, files_change);
		sim_run_for(s->sc.sim, roll(s, 2) * roll(s, 8 * SC_SEC));
		host_spawn(&s->reader, &check);
		sim_run_for(s->sc.sim, roll(s, 3 * SC_MS));
		if (crashes)
			sc_crash(&s->sc, engine);
		OK(host_await(&s->reader, &check, 300));
		if (!crashes)
			continue;
		s->changer = &s->writer;
		on(s, s->changer, files_change);
		sc_start(&s->sc, engine);
		sim_run_for(s->sc.sim, roll(s, 3 * SC_SEC));
		on(s, &s->reader, listing_check); /* the engine may still lack those changes */
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
		sim_run_for(s->sc.sim, SETTLED_NS);
	}
	SC_CHECK(s->batch_nr > 0);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"listing_is_batched", listing_is_batched},
	    {"lookups_are_batched", lookups_are_batched},
	    {"removal_takes_three_requests", removal_takes_three_requests},
	    {"sizes_beside_faults", sizes_beside_faults},
	    {nullptr, nullptr}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}
