/*
 * Removing files with arrays. A file that has a name, or is open, has all its data. Of any other
 * file no member keeps a byte.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/delegation/table.h"
#include "client/lib/losses.h"
#include "host.h"
#include "proto/opcodes.h"

enum {
	ENGINE_NR = 6,
	CELL_BYTES = 128 << 10,
	CHUNK_CELLS = 4,
	CELL_NR = 2 * CHUNK_CELLS,
	MARK_OFFSET = 2 * DFS_SMALL_MAX, /* of the only byte that a cell gets */
	ROUND_NR = 24,
	SETTLED_S = 20, /* the targets know all delegations by then */
};

struct site {
	struct sc sc;
	struct host remover, user;
	daos_oclass_id_t class;
	daos_obj_id_t oid;
	uint32_t cell_nr;
	dfs_obj_t *open, *measured;
	uint32_t punch_nr; /* outside of transactions */
	uint32_t loss_query_nr;
	daos_epoch_t snapshot;
	uint64_t rollback_ns; /* how long the last one has worked */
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

/* --- the user --- */

static int
file_write(void *site)
{
	struct site *s = site;
	dfs_obj_t *f;

	OK(dfs_open(s->user.dfs, NULL, "f", S_IFREG | 0644, O_RDWR | O_CREAT, s->class,
		    CHUNK_CELLS * CELL_BYTES, NULL, &f));
	for (uint64_t cell = 0; cell < s->cell_nr; cell++)
		OK(io_buffer(f->dfs, f, "x", 1, cell * CELL_BYTES + MARK_OFFSET, NULL, true, NULL));
	s->oid = f->oid;
	return dfs_release(f);
}

static int
file_open(void *site)
{
	struct site *s = site;
	int rc = dfs_lookup_rel(s->user.dfs, NULL, "f", O_RDONLY, &s->open, NULL, NULL);

	if (rc == ENOENT)
		s->open = NULL;
	return rc == ENOENT ? 0 : rc;
}

static int
file_check_and_close(void *site)
{
	struct site *s = site;

	for (uint64_t cell = 0; cell < s->cell_nr; cell++) {
		daos_size_t got;
		char byte = 0;

		OK(io_buffer(s->user.dfs, s->open, &byte, 1, cell * CELL_BYTES + MARK_OFFSET, &got,
			     false, NULL));
		SC_CHECK(got == 1 && byte == 'x');
	}
	OK(dfs_release(s->open));
	s->open = NULL;
	return 0;
}

static int
closings_send(void *site)
{
	return dfs_closings_send(((struct site *)site)->user.dfs, &(bool){false});
}

/* --- the remover --- */

static int
file_measure(void *site)
{
	struct site *s = site;

	return dfs_lookup_rel(s->remover.dfs, NULL, "f", O_RDONLY | O_PATH, &s->measured, NULL,
			      &(struct stat){0});
}

static int
file_remove(void *site)
{
	struct site *s = site;

	OK(dfs_remove(s->remover.dfs, NULL, "f", false, NULL));
	if (s->measured != NULL)
		OK(dfs_release(s->measured));
	s->measured = NULL;
	return 0;
}

/* Each byte comes from the data member that had it. */
static int
nothing_left(void *site)
{
	struct site *s = site;
	dfs_t *dfs = s->remover.dfs;
	struct measure m;
	daos_handle_t oh;

	for (bool waiting = true; waiting;) {
		OK(dfs_sweep(dfs, &waiting));
		SC_RC(dc_sleep(SC_SEC / 2));
	}
	SC_CHECK(dfs_stat(dfs, NULL, "f", &(struct stat){0}) == ENOENT);
	OK(entry_measure(dfs, &(struct dfs_entry){.mode = S_IFREG, .oid = s->oid}, &m));
	SC_CHECK(m.size == 0);
	OK(object_open(dfs, s->oid, &oh));
	for (uint64_t cell = 0; cell < s->cell_nr; cell++) {
		uint64_t chunk = cell / CHUNK_CELLS + 1;
		daos_recx_t recx = {cell % CHUNK_CELLS * CELL_BYTES + MARK_OFFSET, 1};
		daos_iod_t iod = {.iod_name = {"0", 1, 1},
				  .iod_type = DAOS_IOD_ARRAY,
				  .iod_size = 1,
				  .iod_nr = 1,
				  .iod_recxs = &recx};
		char byte = 0;

		SC_RC(daos_obj_fetch(
		    oh, DAOS_TX_NONE, 0, &(d_iov_t){&chunk, sizeof(chunk), sizeof(chunk)}, 1, &iod,
		    &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &(d_iov_t){&byte, 1, 1}}, NULL, NULL));
		SC_CHECK(byte == 0);
	}
	return daos_obj_close(oh, NULL);
}

/* --- scenes --- */

static struct site *
site_open(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 2,
				     .client_nr = 1,
				     .node_lease_s = 300};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 64ULL << 20, 0);
	host_open(&s->remover, &s->sc, 0,
		  &(dfs_attr_t){.da_oclass_id = OC_RP_3G1, .da_dir_oclass_id = OC_RP_3G1});
	host_open(&s->user, &s->sc, 1, NULL);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	s->class = OC_EC_4P2G2;
	s->cell_nr = 1;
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
	OK(host_run(&s->user, unmount, &s->user));
	OK(host_run(&s->remover, unmount, &s->remover));
	host_close(&s->user);
	host_close(&s->remover);
	sc_close(&s->sc);
	free(s);
}

static bool
requests_count(const struct sim_net_msg *msg, void *site)
{
	struct site *s = site;

	s->punch_nr += sc_msg_has(msg, OPC_DTX_PUNCH, 0);
	s->loss_query_nr += sc_msg_has(msg, OPC_MS_LOSS_RESET, 0);
	return false;
}

static void
one_transaction(uint64_t seed)
{
	struct site *s = site_open(seed);

	for (uint32_t round = 0; round < 2 * CHUNK_CELLS; round++) {
		s->class = round % 2 == 0 ? OC_EC_4P2G2 : OC_RP_3G2;
		s->cell_nr = 1 + round / 2;
		on(s, &s->user, file_write);
		sim_run_for(s->sc.sim,
			    SC_SEC + roll(s, 2) * SETTLED_S * SC_SEC); /* it may be encoded */
		sim_net_lose_if(s->sc.sn, requests_count, s);
		on(s, &s->remover, file_remove);
		on(s, &s->remover, nothing_left);
		sim_net_lose_if(s->sc.sn, NULL, NULL);
		SC_CHECK(s->punch_nr == 0);
	}
	site_close(s);
}

/* The remover may know an older size, the user may open the file, and an engine may crash. */
static void
race(struct site *s)
{
	struct call removing = {.fn = file_remove, .arg = s}, opening = {.fn = file_open, .arg = s};
	const bool opens = roll(s, 3) == 0, crashes = !opens && roll(s, 3) == 0;
	const uint32_t engine = roll(s, ENGINE_NR);

	s->class = roll(s, 3) == 0 ? OC_RP_3G2 : roll(s, 3) == 0 ? OC_EC_2P2G2 : OC_EC_4P2G2;
	s->cell_nr = 1 + roll(s, 2);
	on(s, &s->user, file_write);
	if (roll(s, 3) != 0)
		on(s, &s->remover, file_measure);
	s->cell_nr += roll(s, 2) * roll(s, CELL_NR - s->cell_nr);
	on(s, &s->user, file_write);
	host_spawn(&s->remover, &removing);
	sim_run_for(s->sc.sim, roll(s, 5 * SC_MS));
	if (opens) {
		host_spawn(&s->user, &opening);
		OK(host_await(&s->user, &opening, 60));
	} else if (crashes) {
		sc_crash(&s->sc, engine);
		sim_run_for(s->sc.sim, roll(s, 10 * SC_SEC));
		sc_start(&s->sc, engine);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
		sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	}
	OK(host_await(&s->remover, &removing, 300));
	sim_run_for(s->sc.sim, SC_SEC);
	if (s->open != NULL)
		on(s, &s->user, file_check_and_close);
	on(s, &s->user, closings_send);
	on(s, &s->remover, nothing_left);
}

static void
messages_reorder(struct site *s)
{
	struct sim_link link = sim_link_default;

	link.reorder = 0.3;
	link.reorder_ns = 2 * SC_MS;
	SC_RC(sim_net_set_link(s->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link));
}

static void
races(uint64_t seed)
{
	struct site *s = site_open(seed);

	messages_reorder(s);
	for (uint32_t round = 0; round < ROUND_NR; round++)
		race(s);
	site_close(s);
}

static int
name_stat(void *site)
{
	struct stat st;
	int rc = dfs_stat(((struct site *)site)->remover.dfs, NULL, "f", &st);

	SC_CHECK(rc != 0 || st.st_size > MARK_OFFSET);
	return rc;
}

static int
names_list(void *site)
{
	dfs_t *dfs = ((struct site *)site)->remover.dfs;
	struct dirent name;
	struct stat st;
	uint32_t nr = 1;

	OK(dfs_readdirplus(dfs, dfs->root, &(daos_anchor_t){0}, &nr, &name, &st));
	SC_CHECK(nr == 0 || st.st_size > MARK_OFFSET);
	return 0;
}

static int
name_open(void *site)
{
	dfs_obj_t *f;
	int rc =
	    dfs_lookup_rel(((struct site *)site)->remover.dfs, NULL, "f", O_RDONLY, &f, NULL, NULL);

	return rc == 0 ? dfs_release(f) : rc;
}

static int
name_extend(void *site)
{
	dfs_t *dfs = ((struct site *)site)->remover.dfs;
	dfs_obj_t *f;
	int rc = dfs_lookup_rel(dfs, NULL, "f", O_RDWR | O_PATH, &f, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_osetattr(dfs, f, &(struct stat){.st_size = CELL_BYTES}, DFS_SET_ATTR_SIZE);
	OK(dfs_release(f));
	return rc;
}

/* The targets do not protect a mount's calls from its own removals. */
static void
threads_of_the_remover(uint64_t seed)
{
	struct site *s = site_open(seed);

	messages_reorder(s);
	for (uint32_t round = 0; round < 4 * ROUND_NR; round++) {
		struct call calls[] = {
		    {file_remove, s}, {round % 2 == 0 ? name_open : name_extend, s},
		    {name_stat, s},   {name_stat, s},
		    {names_list, s},  {NULL}};

		on(s, &s->user, file_write);
		on(s, &s->user, closings_send);
		for (struct call *c = calls; c->fn != NULL; c++) {
			host_spawn(&s->remover, c);
			sim_run_for(s->sc.sim, roll(s, c == calls ? 4 * SC_MS : SC_MS));
		}
		for (struct call *c = calls; c->fn != NULL; c++)
			SC_CHECK(host_await(&s->remover, c, 60) == 0 || c->rc == ENOENT);
		on(s, &s->remover, nothing_left);
	}
	site_close(s);
}

static int
imported_read(void *site)
{
	struct site *s = site;
	dfs_t *dfs = s->user.dfs;
	char bytes[1024];
	d_iov_t glob = {bytes, sizeof(bytes), sizeof(bytes)};
	dfs_obj_t *f;

	OK(dfs_obj_local2global(dfs, s->open, &glob));
	OK(dfs_obj_global2local(dfs, 0, glob, &f));
	OK(file_check_and_close(s));
	OK(dfs_remove(dfs, NULL, "f", false, NULL));
	SC_CHECK(io_buffer(dfs, f, bytes, 1, 0, &(daos_size_t){0}, false, NULL) == ESTALE);
	return dfs_release(f);
}

static void
exporter_has_left(uint64_t seed)
{
	struct site *s = site_open(seed);

	on(s, &s->user, file_write);
	on(s, &s->user, file_open);
	on(s, &s->user, imported_read);
	site_close(s);
}

/* The second request waits for a batch. */
static int
freeing_queue(void *site)
{
	struct site *s = site;
	dfs_obj_t *f;

	dfs_serve(s->user.dfs);
	OK(dfs_lookup_rel(s->user.dfs, NULL, "f", O_RDONLY | O_PATH, &f, NULL, &(struct stat){0}));
	dfs_orphan_adopt(s->user.dfs, s->oid);
	SC_RC(dc_sleep(20 * SC_MS));
	dfs_orphan_adopt(s->user.dfs, s->oid);
	return dfs_release(f);
}

/* A target may ask a mount to free a file that only has the name of an orphan. By the time that the
 * mount looks, the file is open there and an orphan too. */
static void
opened_before_its_batch(uint64_t seed)
{
	struct site *s = site_open(seed);

	on(s, &s->user, file_write);
	on(s, &s->user, freeing_queue);
	on(s, &s->user, file_open);
	on(s, &s->remover, file_remove);
	sim_run_for(s->sc.sim, SC_SEC);
	on(s, &s->user, file_check_and_close);
	on(s, &s->remover, nothing_left);
	site_close(s);
}

static int
sweep_once(void *site)
{
	return dfs_sweep(((struct site *)site)->remover.dfs, &(bool){false});
}

static int
losses_query(void *site)
{
	return dc_losses_query(((struct site *)site)->remover.dfs->coh, &(struct dc_losses){0});
}

/* A sweep that finds an orphan does not ask the service, unless the pool has had a loss. */
static void
healthy_sweep(uint64_t seed)
{
	struct site *s = site_open(seed);

	on(s, &s->user, file_write);
	on(s, &s->user, file_open);
	on(s, &s->remover, file_remove);
	sim_run_for(s->sc.sim, SC_SEC);
	sim_net_lose_if(s->sc.sn, requests_count, s);
	on(s, &s->remover, sweep_once);
	SC_CHECK(s->loss_query_nr == 0);
	on(s, &s->remover, losses_query);
	SC_CHECK(s->loss_query_nr > 0);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	on(s, &s->user, file_check_and_close);
	site_close(s);
}

static int
dirs_come_and_go(void *site)
{
	dfs_t *dfs = ((struct site *)site)->remover.dfs;

	host_delegate(&((struct site *)site)->remover, HOST_CACHES);
	for (int i = 0; i < ROUND_NR; i++) {
		OK(dfs_mkdir(dfs, NULL, "d", 0755, 0));
		OK(dfs_remove(dfs, NULL, "d", false, NULL));
	}
	return 0;
}

static void
removed_dirs_are_forgotten(uint64_t seed)
{
	struct site *s = site_open(seed);

	on(s, &s->remover, dirs_come_and_go);
	sim_run_for(s->sc.sim, SC_SEC);
	SC_CHECK(htable_nr(&s->remover.dfs->delegs->objects) < ROUND_NR / 4);
	site_close(s);
}

static int
snapshot_take(void *site)
{
	struct site *s = site;

	return daos_cont_create_snap(s->remover.dfs->coh, &s->snapshot, NULL, NULL);
}

/* The user's mount lives through the rollbacks. */
static struct site *
shared_site_open(uint64_t seed)
{
	struct site *s = site_open(seed);

	host_join(&s->user, &s->remover);
	return s;
}

static int
roll_back(void *site)
{
	struct site *s = site;

	return daos_cont_rollback(s->remover.dfs->coh, s->snapshot, NULL);
}

static int
own_remove(void *site)
{
	return dfs_remove(((struct site *)site)->user.dfs, NULL, "f", false, NULL);
}

/* A mount frees a large file after its removal has returned. The mount is paused at any point of
 * that work, and goes on after a rollback has brought the file back. */
static void
rollbacks_race(struct site *s)
{
	s->cell_nr = 2 * CELL_NR;
	on(s, &s->user, file_write);
	on(s, &s->remover, snapshot_take);
	for (uint32_t round = 0; round < ROUND_NR; round++) {
		on(s, &s->user, own_remove);
		sim_run_for(s->sc.sim, roll(s, SC_MS << round % 4) / 8);
		host_absent(&s->user, PAUSED, true);
		on(s, &s->remover, roll_back);
		host_absent(&s->user, PAUSED, false);
		sim_run_for(s->sc.sim, SC_SEC);
		on(s, &s->user, file_open);
		SC_CHECK(s->open != NULL);
		on(s, &s->user, file_check_and_close);
	}
}

static void
freed_after_rollback(uint64_t seed)
{
	struct site *s = shared_site_open(seed);

	dfs_serve(s->user.dfs);
	rollbacks_race(s);
	site_close(s);
}

/* A program without a timer has no session either. */
static void
idle_remover(uint64_t seed)
{
	struct site *s = shared_site_open(seed);

	s->class = OC_RP_3G2;
	rollbacks_race(s);
	site_close(s);
}

static int
array_is_empty(void *site)
{
	struct site *s = site;
	struct measure m;

	OK(entry_measure(s->remover.dfs, &(struct dfs_entry){.mode = S_IFREG, .oid = s->oid}, &m));
	SC_CHECK(m.size == 0);
	return 0;
}

/* A mount gets no session while its agent is down, and frees files nevertheless. */
static void
freed_without_agent(uint64_t seed)
{
	struct site *s = shared_site_open(seed);

	dfs_serve(s->user.dfs);
	host_absent(&s->user, NO_AGENT, true);
	rollbacks_race(s);
	on(s, &s->user, own_remove);
	sim_run_for(s->sc.sim, SC_SEC);
	on(s, &s->remover, array_is_empty);
	host_absent(&s->user, NO_AGENT, false);
	site_close(s);
}

static int
own_renew(void *site)
{
	struct site *s = site;

	return dfs_ostat(s->user.dfs, s->open, &(struct stat){0});
}

/* The file's home remembers that it has allowed the first removal. */
static void
restored_and_removed(uint64_t seed)
{
	struct site *s = shared_site_open(seed);

	s->cell_nr = 2 * CELL_NR;
	on(s, &s->user, file_write);
	on(s, &s->remover, snapshot_take);
	dfs_serve(s->user.dfs);
	on(s, &s->user, own_remove);
	sim_run_for(s->sc.sim, SC_SEC);
	on(s, &s->remover, roll_back);
	on(s, &s->user, file_open);
	on(s, &s->remover, file_remove);
	for (uint32_t i = 0; i < 3; i++) {
		sim_run_for(s->sc.sim, DFS_USE_RENEW_MS * SC_MS);
		on(s, &s->user, own_renew);
	}
	on(s, &s->user, file_check_and_close);
	site_close(s);
}

/* The file's last user closes it at any moment of the rollback. */
static int
close_and_sweep(void *site)
{
	struct site *s = site;

	SC_RC(dc_sleep(roll(s, s->rollback_ns)));
	OK(dfs_release(s->open));
	s->open = NULL;
	return dfs_sweep(s->user.dfs, &(bool){false});
}

static void
closed_beside_rollback(uint64_t seed)
{
	struct site *s = shared_site_open(seed);

	on(s, &s->user, file_write);
	on(s, &s->remover, snapshot_take);
	s->rollback_ns = SC_MS;
	for (uint32_t round = 0; round < 4 * ROUND_NR; round++) {
		struct call rollback = {.fn = roll_back, .arg = s};
		struct call close = {.fn = close_and_sweep, .arg = s};
		uint64_t began_ns;

		on(s, &s->user, file_open);
		on(s, &s->remover, file_remove);
		began_ns = sim_now_ns(s->sc.sim);
		host_spawn(&s->remover, &rollback);
		host_spawn(&s->user, &close);
		OK(host_await(&s->remover, &rollback, 300));
		/* At its end, a rollback only waits for the mounts. */
		s->rollback_ns = sim_now_ns(s->sc.sim) - began_ns - DFS_USE_RENEW_MS * SC_MS;
		OK(host_await(&s->user, &close, 300));
		on(s, &s->user, file_open);
		SC_CHECK(s->open != NULL);
		on(s, &s->user, file_check_and_close);
	}
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"one_transaction", one_transaction},
	    {"races", races},
	    {"exporter_has_left", exporter_has_left},
	    {"threads_of_the_remover", threads_of_the_remover},
	    {"opened_before_its_batch", opened_before_its_batch},
	    {"healthy_sweep", healthy_sweep},
	    {"removed_dirs_are_forgotten", removed_dirs_are_forgotten},
	    {"freed_after_rollback", freed_after_rollback},
	    {"idle_remover", idle_remover},
	    {"freed_without_agent", freed_without_agent},
	    {"restored_and_removed", restored_and_removed},
	    {"closed_beside_rollback", closed_beside_rollback},
	    {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
