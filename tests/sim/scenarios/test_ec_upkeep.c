/*
 * What holes, small overwrites and waiting copies cost in a file with a wide erasure code.
 *
 *	holes		a hole frees its space at once, and st_blocks follows
 *	empty		a hole in a sparse file does not raise st_blocks
 *	degraded	nor do absent parity members, or a hole that is punched meanwhile
 *	timed		the time of a hole outlives the shard that the hole has emptied
 *	touched		a time that another mount sets holds until the writer's next write
 *	two_writers	the writer of the earlier change neither shows nor stores its own time
 *	kept		a snapshot keeps what a hole has hidden, and no longer than it exists
 *	missed		a member that was cut off during the punch frees its cells too
 *	overwrite	4 KiB move few bytes, and a few overwrites share one update of the parity
 *	unverified	parity that is corrupt, or has no checksum, is computed anew
 *	quota		no overwrite waits under a quota
 *	fits		small calls fill the pool as far as whole stripes do
 *	hopeless	beside a snapshot, ENOSPC comes in time
 *	piling		beside a member that is down, health warns before the pool is full
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/data/data.h"
#include "client/dfs/dfs_ext.h"
#include "client/quota/quota.h"
#include "drives.h"
#include "findings.h"
#include "proto/quota_defs.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

enum {
	K = 8,
	P = 2,
	ENGINE_NR = K + P,
	CELL = 64 << 10,
	STRIPE = K * CELL,
	RAW_STRIPE = (K + P) * CELL,
	CHUNK = 4 * STRIPE,
	FILE_BYTES = 4 * CHUNK,
	BLOCK = 4096,
	NVME_BYTES = 8 << 20, /* of each target */
	WRITER_NR = 8,
	REST_S = 25, /* until EC aggregation has nothing left to do */
};

#define OK(call) SC_CHECK((call) == 0)

struct site {
	struct sc sc;
	uint64_t message_bytes;
	char pool[37];
	dfs_t *dfs;
	dfs_obj_t *file;
	uint32_t salt, writer_nr;
	bool stop;
	uint8_t model[FILE_BYTES], buf[FILE_BYTES];
};

static void
message_count(const struct sim_net_msg *msg, void *sc)
{
	if (msg->event == SIM_NET_SENT)
		container_of(sc, struct site, sc)->message_bytes += msg->len;
}

static dfs_obj_t *
file_make(struct site *s, const char *name, daos_oclass_id_t class)
{
	dfs_obj_t *file;

	OK(dfs_open(s->dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, class, 0, NULL, &file));
	return file;
}

static struct site *
site_open(uint64_t seed, uint32_t csum)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 1,
				     .on_message = message_count};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_3G1,
			   .da_file_oclass_id = OC_EC_8P2G1,
			   .da_chunk_size = CHUNK,
			   .da_props = daos_prop_alloc(3)};
	struct site *s = calloc(1, sizeof(*s));
	struct daos_prop_entry *props = attr.da_props->dpp_entries;
	struct sc_client *c;

	SC_CHECK(s != NULL);
	props[0] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = P};
	props[1] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL};
	props[2] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = csum};
	sc_open_tank(&s->sc, &conf, 24 << 20, NVME_BYTES);
	c = &s->sc.clients[0];
	sc_use(&s->sc, 0);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &c->poh, NULL, NULL));
	OK(dfs_cont_create_with_label(c->poh, "home", &attr, NULL, NULL, NULL));
	daos_prop_free(attr.da_props);
	SC_RC(daos_cont_open(c->poh, "home", DAOS_COO_RW, &c->coh, NULL, NULL));
	OK(dfs_mount(c->poh, c->coh, O_RDWR, &s->dfs));
	s->file = file_make(s, "f", 0);
	stores_pool(&s->sc, 0, s->pool);
	sim_run_for(s->sc.sim, 10 * SC_SEC); /* the scans that come with a new pool */
	return s;
}

static void
site_close(struct site *s)
{
	OK(dfs_release(s->file));
	OK(dfs_umount(s->dfs));
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
	free(s);
}

static void
rest(struct site *s, uint32_t seconds)
{
	sim_run_for(s->sc.sim, seconds * SC_SEC);
}

static uint64_t
used_bytes(struct site *s)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		const struct pool_shard *shard = drive_shard(&s->sc, (struct drive){i, 0}, s->pool);
		struct vos_space space = {0};

		if (shard != NULL)
			vos_pool_space(shard->vos, &space);
		bytes += space.nvme_used;
	}
	return bytes;
}

static uint64_t
moved_bytes(struct site *s)
{
	struct sim_net_stats stats;

	sim_net_stats(s->sc.sn, &stats);
	return s->message_bytes + stats.rma_bytes;
}

static uint64_t
delta_nr(struct site *s)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < ENGINE_NR; i++)
		nr += s->sc.nodes[i].engine->targets[0].ec.stats.delta_nr;
	return nr;
}

static int
try_write(struct site *s, size_t off, size_t len)
{
	s->salt++;
	for (size_t i = 0; i < len; i++)
		s->buf[i] = ((uint32_t)(off + i) + s->salt * 7919) * 2654435761u >> 24;
	return io_buffer(s->dfs, s->file, s->buf, len, off, NULL, true, NULL);
}

static void
put(struct site *s, size_t off, size_t len)
{
	OK(try_write(s, off, len));
	memcpy(s->model + off, s->buf, len);
}

static void
punch(struct site *s, size_t off, size_t len)
{
	OK(dfs_zero(s->dfs, s->file, off, len, false));
	memset(s->model + off, 0, len);
}

static uint64_t
du(struct site *s)
{
	struct stat st;

	OK(dfs_ostat(s->dfs, s->file, &st));
	SC_CHECK(st.st_size == FILE_BYTES);
	return st.st_blocks * 512;
}

static void
compare(dfs_obj_t *file, uint8_t *buf, const uint8_t *model)
{
	daos_size_t got;

	OK(io_buffer(file->dfs, file, buf, FILE_BYTES, 0, &got, false, NULL));
	SC_CHECK(got == FILE_BYTES && memcmp(buf, model, FILE_BYTES) == 0);
}

/* The first P have the parity, and the very first leads the first chunk. */
static uint32_t
member(struct site *s, uint32_t i)
{
	uint32_t nodes[SC_ENGINES_MAX];
	uint64_t number = 1;

	sc_members(&s->sc, inode_array(s->file->inode), &(daos_key_t){&number, 8, 8}, nodes);
	return nodes[i];
}

/* Both parity cells are needed to read without two data members. The service keeps its majority. */
static void
compare_degraded(struct site *s, dfs_obj_t *file, const uint8_t *model)
{
	const uint32_t off[P] = {member(s, P), member(s, P + 1)};

	SC_CHECK(sc_wait_replicas(&s->sc, 5, 120 * SC_SEC));
	for (uint32_t i = 0; i < P; i++)
		sc_stop(&s->sc, off[i]);
	compare(file, s->buf, model);
	for (uint32_t i = 0; i < P; i++)
		sc_start(&s->sc, off[i]);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
}

/* --- holes --- */

static void
holes(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);

	put(s, 0, FILE_BYTES);
	punch(s, STRIPE, 2 * CHUNK + STRIPE); /* stripes, a chunk, and stripes again */
	rest(s, 1);
	SC_CHECK(used_bytes(s) == 7 * RAW_STRIPE && du(s) == 3 * CHUNK);
	for (size_t off = 3 * CHUNK - 2 * STRIPE; off < 3 * CHUNK; off += STRIPE / 2)
		punch(s, off, STRIPE / 2);
	rest(s, REST_S);
	SC_CHECK(used_bytes(s) == 5 * RAW_STRIPE && du(s) == 2 * CHUNK);
	compare_degraded(s, s->file, s->model);
	punch(s, 0, FILE_BYTES);
	rest(s, REST_S);
	SC_CHECK(used_bytes(s) == 0 && du(s) == CHUNK);
	compare(s->file, s->buf, s->model);
	site_close(s);
}

static void
empty(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_8P2G1, OC_RP_3GX};
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);

	for (uint32_t i = 0; i < 2; i++) {
		OK(dfs_release(s->file));
		s->file = file_make(s, i == 0 ? "coded" : "replicated", classes[i]);
		OK(dfs_punch(s->dfs, s->file, FILE_BYTES, DFS_MAX_FSIZE));
		SC_CHECK(du(s) == CHUNK);
		punch(s, BLOCK, FILE_BYTES - 2 * BLOCK);
		punch(s, CHUNK + BLOCK, BLOCK);
		SC_CHECK(du(s) == CHUNK);
		compare(s->file, s->buf, s->model);
	}
	site_close(s);
}

static void
degraded(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);

	put(s, 0, FILE_BYTES);
	punch(s, CHUNK, CHUNK);
	SC_CHECK(du(s) == 3 * CHUNK);
	rest(s,
	     REST_S); /* the data members take the write to be in progress until its span expires */
	SC_CHECK(sc_wait_replicas(&s->sc, 5, 120 * SC_SEC));
	for (uint32_t i = 0; i < P; i++)
		sc_stop(&s->sc, member(s, i));
	SC_CHECK(du(s) == 3 * CHUNK);
	punch(s, CHUNK + BLOCK, BLOCK);
	SC_CHECK(du(s) == 3 * CHUNK);
	punch(s, 0, CHUNK + BLOCK);
	SC_CHECK(du(s) == 2 * CHUNK);
	compare(s->file, s->buf, s->model);
	site_close(s);
}

static void
timed(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	struct stat before, after;

	OK(dfs_release(s->file));
	s->file = file_make(s, "replicated", OC_RP_3GX);
	sim_env_skew(client_env(s->sc.clients[0].client), -(int64_t)SC_SEC);
	put(s, 0, BLOCK);
	put(s, CHUNK, BLOCK);
	put(s, 2 * CHUNK, BLOCK);
	rest(s, 1);
	punch(s, CHUNK, CHUNK);
	OK(dfs_ostat(s->dfs, s->file, &before));
	rest(s, 180);
	OK(dfs_ostat(s->dfs, s->file, &after));
	SC_CHECK(memcmp(&before.st_mtim, &after.st_mtim, sizeof(after.st_mtim)) == 0);
	site_close(s);
}

static time_t
mtime_of(dfs_t *dfs, const char *name)
{
	struct stat st;

	OK(dfs_stat(dfs, nullptr, name, &st));
	return st.st_mtim.tv_sec;
}

static void
mtime_set(dfs_t *dfs, const char *name, time_t seconds)
{
	struct stat st = {.st_mtim.tv_sec = seconds};
	dfs_obj_t *file;

	OK(dfs_lookup_rel(dfs, nullptr, name, O_RDWR, &file, nullptr, nullptr));
	OK(dfs_osetattr(dfs, file, &st, DFS_SET_ATTR_MTIME));
	OK(dfs_release(file));
}

static void
touched_once(struct site *s, dfs_t *other, const char *name, time_t set, bool writes_again)
{
	struct stat written;
	time_t right = set;

	OK(dfs_release(s->file));
	s->file = file_make(s, name, 0);
	put(s, 0, CHUNK);
	put(s, STRIPE + BLOCK, BLOCK); /* work for EC aggregation */
	OK(dfs_ostat(s->dfs, s->file, &written));
	mtime_set(other, name, set);
	SC_CHECK(mtime_of(other, name) == set && mtime_of(s->dfs, name) == set);
	mtime_set(other, name, set); /* the writer has not seen this one */
	if (writes_again) {
		put(s, 0, BLOCK);
		right = mtime_of(other, name);
		SC_CHECK(right >= written.st_mtim.tv_sec && right <= written.st_mtim.tv_sec + 2);
	}
	rest(s, REST_S);
	SC_CHECK(mtime_of(other, name) == right);
	OK(dfs_release(s->file));
	s->file = file_make(s, "f", 0);
	rest(s, REST_S);
	SC_CHECK(labs(mtime_of(other, name) - right) <= (writes_again ? 1 : 0));
}

static void
touched(uint64_t seed)
{
	constexpr time_t PAST = 1000;
	constexpr time_t FUTURE = 4'000'000'000;
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	dfs_t *other;

	OK(dfs_mount(s->sc.clients[0].poh, s->sc.clients[0].coh, O_RDWR, &other));
	touched_once(s, other, "past", PAST, false);
	touched_once(s, other, "future", FUTURE, false);
	touched_once(s, other, "past-written", PAST, true);
	touched_once(s, other, "future-written", FUTURE, true);
	OK(dfs_umount(other));
	site_close(s);
}

enum later_change { LATER_WRITE, LATER_HOLE, LATER_EMPTYING, LATER_CUT, LATER_NR };

static void
two_writers_once(struct site *s, dfs_t *other, const char *name, enum later_change change,
		 bool looks)
{
	dfs_obj_t *first, *second;
	time_t earlier, later;

	OK(dfs_release(s->file));
	first = s->file = file_make(s, name, 0);
	put(s, 0, CHUNK);
	earlier = mtime_of(other, name);
	OK(dfs_lookup_rel(other, nullptr, name, O_RDWR, &second, nullptr, nullptr));
	rest(s, 5);
	if (change == LATER_WRITE)
		OK(dfs_write(other, second, &(d_sg_list_t){1, 0, &(d_iov_t){(char[]){"new"}, 3, 3}},
			     100, nullptr));
	else if (change == LATER_HOLE)
		OK(dfs_punch(other, second, 0, BLOCK));
	else
		OK(dfs_punch(other, second, change == LATER_CUT ? BLOCK : 0, DFS_MAX_FSIZE));
	later = mtime_of(other, name);
	SC_CHECK(later >= earlier + 4);
	rest(s, 4);
	if (looks)
		SC_CHECK(labs(mtime_of(s->dfs, name) - later) <= 1);
	s->file = file_make(s, "f", 0);
	OK(dfs_release(first));
	rest(s, REST_S);
	SC_CHECK(labs(mtime_of(s->dfs, name) - later) <= 1);
	OK(dfs_release(second));
}

/* One writer closes the file, and the other one writes before it has read the inode again. */
static void
write_after_close(struct site *s, dfs_t *other, const char *name, bool creator_closes)
{
	d_sg_list_t sgl = {1, 0, &(d_iov_t){(char[]){"new"}, 3, 3}};
	dfs_obj_t *creator, *second, *stays;
	struct stat before, after;

	OK(dfs_release(s->file));
	creator = s->file = file_make(s, name, 0);
	put(s, 0, CHUNK);
	s->file = file_make(s, "f", 0);
	OK(dfs_lookup_rel(other, nullptr, name, O_RDWR, &second, nullptr, nullptr));
	OK(dfs_write(other, second, &sgl, 100, nullptr));
	stays = creator_closes ? second : creator;
	OK(dfs_release(creator_closes ? creator : second));
	OK(dfs_stat(creator_closes ? s->dfs : other, nullptr, name, &before));
	rest(s, 1);
	OK(dfs_write(creator_closes ? other : s->dfs, stays, &sgl, 200, nullptr));
	OK(dfs_stat(creator_closes ? s->dfs : other, nullptr, name, &after));
	SC_CHECK(after.st_mtim.tv_sec > before.st_mtim.tv_sec);
	OK(dfs_release(stays));
}

static void
two_writers(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	dfs_t *other;

	OK(dfs_mount(s->sc.clients[0].poh, s->sc.clients[0].coh, O_RDWR, &other));
	for (int i = 0; i < 2 * LATER_NR; i++)
		two_writers_once(s, other, (char[]){'a' + i, '-', 0}, i / 2, i % 2 == 0);
	write_after_close(s, other, "creator-closes", true);
	write_after_close(s, other, "second-closes", false);
	OK(dfs_umount(other));
	site_close(s);
}

static void
kept(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	const struct sc_client *c = &s->sc.clients[0];
	uint8_t *before = malloc(FILE_BYTES);
	daos_epoch_t snap;
	dfs_obj_t *old;
	dfs_t *past;

	put(s, 0, FILE_BYTES);
	put(s, STRIPE + BLOCK, BLOCK); /* the snapshot's parity needs a pinned cell */
	SC_RC(daos_cont_create_snap(c->coh, &snap, NULL, NULL));
	memcpy(before, s->model, FILE_BYTES);
	punch(s, STRIPE, 2 * CHUNK - STRIPE);
	rest(s, 90);
	SC_CHECK(used_bytes(s) >= 16 * RAW_STRIPE && du(s) == 3 * CHUNK);
	OK(dfs_mount_snap(c->poh, c->coh, O_RDONLY, snap, NULL, &past));
	OK(dfs_lookup(past, "/f", O_RDONLY, &old, NULL, NULL));
	compare_degraded(s, old, before);
	OK(dfs_release(old));
	OK(dfs_umount(past));
	SC_RC(daos_cont_destroy_snap(c->coh, (daos_epoch_range_t){snap, snap}, NULL));
	rest(s, 90);
	SC_CHECK(used_bytes(s) == 9 * RAW_STRIPE);
	free(before);
	site_close(s);
}

static bool
is_cut_off(const struct sim_net_msg *msg, void *node)
{
	return (msg->from_node == *(uint32_t *)node) != (msg->to_node == *(uint32_t *)node);
}

/* The resync pins what the hole hides, as every punch did in release 8. */
static void
missed(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	uint32_t node = member(s, P);

	put(s, 0, FILE_BYTES);
	rest(s, 120);
	sim_net_lose_if(s->sc.sn, is_cut_off, &node);
	SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 60 * SC_SEC));
	punch(s, STRIPE, 2 * STRIPE);
	punch(s, CHUNK, CHUNK / 2);
	punch(s, CHUNK + CHUNK / 2, CHUNK / 2);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	rest(s, 40);
	SC_CHECK(used_bytes(s) == 10 * RAW_STRIPE);
	compare_degraded(s, s->file, s->model);
	site_close(s);
}

/* --- overwrites --- */

enum { STRIPE_NR = FILE_BYTES / STRIPE };

static void
overwrite_each_stripe(struct site *s, size_t off, size_t len)
{
	for (size_t stripe = 0; stripe < FILE_BYTES; stripe += STRIPE)
		put(s, stripe + off, len);
}

static void
overwrite(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	uint64_t idle, moved;

	put(s, 0, FILE_BYTES);
	rest(s, REST_S);
	idle = moved_bytes(s);
	rest(s, REST_S);
	moved = moved_bytes(s);
	idle = moved - idle;
	overwrite_each_stripe(s, 3 * BLOCK, BLOCK);
	rest(s, REST_S);
	moved = moved_bytes(s) - moved - idle;
	printf("sim: overwrites have moved %.1f times their bytes\n",
	       (double)moved / STRIPE_NR / BLOCK);
	/* Reading the stripe alone would take 128 times. The heartbeats vary by a few. */
	SC_CHECK((int64_t)moved <= 20 * STRIPE_NR * BLOCK);
	/* The old cell keeps the rest of a checksum's chunk. */
	SC_CHECK(delta_nr(s) == STRIPE_NR && used_bytes(s) <= STRIPE_NR * (RAW_STRIPE + BLOCK));
	/* These come more slowly than other writes are encoded. One crosses two cells. */
	for (uint32_t i = 0; i < 3; i++) {
		overwrite_each_stripe(s, i * CELL + (i == 0 ? CELL - 100 : 777), BLOCK);
		rest(s, 5);
	}
	rest(s, REST_S);
	SC_CHECK(delta_nr(s) == 2 * STRIPE_NR && sc_folded_nr(&s->sc) == delta_nr(s));
	overwrite_each_stripe(s, 5, 4 * BLOCK); /* too much to wait */
	rest(s, 5);
	SC_CHECK(delta_nr(s) == 3 * STRIPE_NR);
	compare_degraded(s, s->file, s->model);
	site_close(s);
}

static uint64_t
rot_draw(void *sim)
{
	return sim_rand_u64(sim);
}

static void
unverified(uint64_t seed)
{
	for (uint32_t summed = 0; summed < 2; summed++) {
		struct site *s =
		    site_open(seed, summed ? DAOS_PROP_CO_CSUM_CRC32 : DAOS_PROP_CO_CSUM_OFF);
		struct mem_disk *disk = s->sc.nodes[member(s, 1)].disk;
		char name[STORES_NAME];

		put(s, 0, STRIPE);
		put(s, FILE_BYTES - 1, 1);
		rest(s, 120); /* the caches are empty again */
		stores_data_name(s->pool, 0, name);
		mem_disk_rest(disk);
		SC_CHECK(mem_disk_rot(disk, name, MEM_ROT_BIT, 1, rot_draw, s->sc.sim) > 0);
		put(s, BLOCK, BLOCK);
		rest(s, REST_S);
		SC_CHECK(sc_folded_nr(&s->sc) == 1 && delta_nr(s) == 0);
		compare_degraded(s, s->file, s->model);
		site_close(s);
	}
}

static void
quota(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	put(s, 0, FILE_BYTES);
	overwrite_each_stripe(s, 0, BLOCK);
	rest(s, 4);
	SC_CHECK(sc_folded_nr(&s->sc) == 0);
	limit.kind = QUOTA_CONTAINER;
	limit.bytes = STRIPE_NR * (RAW_STRIPE + 12 * BLOCK);
	req.limit = &limit;
	SC_RC(dc_cont_quota_set(s->sc.clients[0].coh, &req, &(uint32_t){0}));
	for (uint32_t i = 1; i < 6; i++) {
		rest(s, 5);
		SC_CHECK(delta_nr(s) == i * STRIPE_NR);
		overwrite_each_stripe(s, i * BLOCK, BLOCK);
	}
	site_close(s);
}

/* --- a pool that fills --- */

/* Write an equal share of 85 % of the pool backwards, so that no client can compute parity. */
static void co_fn
writer_run(void *arg)
{
	enum { SHARE = NVME_BYTES * 85 / 100 * K / WRITER_NR / STRIPE * STRIPE };
	struct site *s = arg;
	const char name[] = {'w', (char)('0' + s->writer_nr++), '\0'};
	dfs_obj_t *file = file_make(s, name, 0);

	for (size_t end = SHARE; end > 0; end -= CELL)
		OK(io_buffer(s->dfs, file, s->model, CELL, end - CELL, NULL, true, NULL));
	OK(dfs_release(file));
	s->stop = true;
}

/* Replicated updates meet the full targets too. */
static void co_fn
neighbour_run(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *file = file_make(s, "neighbour", OC_RP_3GX);

	for (uint32_t i = 0; !s->stop; i++)
		OK(io_buffer(s->dfs, file, s->model, 4 * BLOCK, (i % 3 + 1) * CHUNK - 2 * BLOCK,
			     NULL, true, NULL));
	OK(dfs_release(file));
}

static void
fits(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	uint32_t full_nr = 0;

	for (uint32_t i = 0; i < WRITER_NR; i++)
		sc_spawn(&s->sc, 0, writer_run, s);
	sc_spawn(&s->sc, 0, neighbour_run, s);
	SC_CHECK(sc_join(&s->sc, 120 * SC_SEC));
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		full_nr += drive_shard(&s->sc, (struct drive){i, 0}, s->pool)->shortage != NULL;
	rest(s, REST_S);
	printf("sim: %u targets were full; %" PRIu64 " %% are used at rest\n", full_nr,
	       100 * used_bytes(s) / ENGINE_NR / NVME_BYTES);
	SC_CHECK(full_nr > 0 && used_bytes(s) > ENGINE_NR * NVME_BYTES / 5 * 4);
	site_close(s);
}

/* Each snapshot keeps the copies that were written before it. */
static void
hopeless(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	uint64_t began_ns;
	daos_epoch_t snap;
	int rc;

	do {
		SC_RC(daos_cont_create_snap(s->sc.clients[0].coh, &snap, NULL, NULL));
		began_ns = sim_now_ns(s->sc.sim);
		rc = try_write(s, (size_t)s->salt * STRIPE + 1, STRIPE - 1);
	} while (rc == 0);
	printf("sim: ENOSPC has taken %llu ms\n", (sim_now_ns(s->sc.sim) - began_ns) / SC_MS);
	SC_CHECK(rc == ENOSPC && sim_now_ns(s->sc.sim) - began_ns < 2 * SC_SEC);
	site_close(s);
}

static void
piling(uint64_t seed)
{
	struct site *s = site_open(seed, DAOS_PROP_CO_CSUM_CRC32);
	const uint32_t node = member(s, P);
	size_t off = FILE_BYTES;

	sc_stop(&s->sc, node);
	rest(s, 10);
	SC_CHECK(sc_finding_nr(&s->sc, "copies_pile_up", SC_ANY_NODE) == 0);
	while (off > FILE_BYTES - NVME_BYTES / 3)
		put(s, off -= CELL, CELL);
	SC_CHECK(sc_wait_finding(&s->sc, "copies_pile_up", SC_ANY_NODE, true, 10 * SC_SEC));
	SC_CHECK(sc_finding_nr(&s->sc, "pool_full", SC_ANY_NODE) == 0);
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	rest(s, REST_S);
	sc_stop(&s->sc, node);
	rest(s, 10);
	SC_CHECK(sc_finding_nr(&s->sc, "copies_pile_up", SC_ANY_NODE) == 0);
	compare(s->file, s->buf, s->model);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"holes", holes},
						 {"empty", empty},
						 {"degraded", degraded},
						 {"timed", timed},
						 {"touched", touched},
						 {"two_writers", two_writers},
						 {"kept", kept},
						 {"missed", missed},
						 {"overwrite", overwrite},
						 {"unverified", unverified},
						 {"quota", quota},
						 {"fits", fits},
						 {"hopeless", hopeless},
						 {"piling", piling},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
