/*
 * A container loses more than its redundancy, and its owner follows docs/operation/recovery.md.
 * The seed chooses the pool, how full it is, the ranks, and where the checker is killed.
 * SIM_REPORT=1 prints the checker's reports.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/check/check.h"
#include "client/dfs/mount/mount.h"
#include "proto/mgmt_defs.h"
#include "proto/object/catch_proto.h"
#include "proto/opcodes.h"
#include "salvage.h"
#include "store/dev/mem.h"
#include "stores.h"

enum { FULL_PERCENT = 85, WAIT_S = 300, KILLS_MAX = 3 };

/* --- the client --- */

static void
client_start(struct site *s)
{
	process_start(&s->process, s->node, true);
	OK(daos_pool_connect("tank", NULL, DAOS_PC_RW, &s->process.poh, NULL, NULL));
}

static int
mount_try(struct site *s)
{
	struct process *p = &s->process;

	s->dfs = NULL;
	OK(daos_cont_open(p->poh, "c", DAOS_COO_RW, &p->coh, NULL, NULL));
	return dfs_mount_as_made(p->poh, p->coh, O_RDWR, &s->dfs);
}

static void
unmount(struct site *s)
{
	if (s->dfs != NULL)
		OK(dfs_umount(s->dfs));
	OK(daos_cont_close(s->process.coh, NULL));
}

static struct site *
site_open_with(uint64_t seed, uint32_t csum)
{
	const uint32_t rd_fac = seed % 2;
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = rd_fac == 0 ? 4 : 5,
				     .target_nr = 1 + (seed % 3 == 0),
				     .client_nr = 1,
				     .node_lease_s = 300};
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac},
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = 32 << 10},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = csum}};
	dfs_attr_t attr = {.da_chunk_size = 64 << 10,
			   .da_props = &(daos_prop_t){.dpp_nr = 2 + (csum != DAOS_PROP_CO_CSUM_OFF),
						      .dpp_entries = props}};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	s->rd_fac = rd_fac;
	sc_open_tank(&s->sc, &conf, 16 << 20, 4 << 20);
	SC_CHECK(sc_wait_replicas(&s->sc, 2 * rd_fac + 3, WAIT_S * SC_SEC));
	s->node = node_open(&s->sc, 1);
	client_start(s);
	attr.da_mode = roll(s, 5) == 0 ? DFS_BALANCED : DFS_RELAXED;
	if (roll(s, 6) == 0)
		attr.da_dir_oclass_id = rd_fac == 0 ? OC_S2 : OC_RP_2G2;
	OK(dfs_cont_create_with_label(s->process.poh, "c", &attr, NULL, NULL, NULL));
	return s;
}

static struct site *
site_open(uint64_t seed)
{
	return site_open_with(seed, DAOS_PROP_CO_CSUM_OFF);
}

static void
site_close(struct site *s)
{
	process_kill(&s->process);
	node_close(s->node);
	sc_close(&s->sc);
	free(s);
}

/* --- the administrator's steps --- */

static uint32_t
victims_choose(struct site *s, uint32_t nr)
{
	uint32_t nodes = 0;

	s->lost_ranks = 0;
	while ((uint32_t)__builtin_popcount(nodes) < nr) {
		const uint32_t node = roll(s, s->sc.conf.engine_nr);

		nodes |= 1u << node;
		s->lost_ranks |= 1u << s->sc.nodes[node].rank;
	}
	return nodes;
}

static void
nodes_each(struct site *s, uint32_t nodes, void (*fn)(struct sc *sc, uint32_t node))
{
	for (uint32_t node = 0; node < s->sc.conf.engine_nr; node++)
		if ((nodes >> node & 1) != 0)
			fn(&s->sc, node);
}

static void
storage_replace(struct site *s, uint32_t nodes)
{
	nodes_each(s, nodes, sc_crash);
	nodes_each(s, nodes, sc_wipe);
	nodes_each(s, nodes, sc_start);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", WAIT_S * SC_SEC));
}

static void
ranks_change(struct site *s, uint32_t op, uint32_t nodes)
{
	OK(sc_targets(&s->sc, "tank", op, nodes, op == TARGETS_EXCLUDE, WAIT_S * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", WAIT_S * SC_SEC));
}

/* --- the owner's steps --- */

static void
loss_accept(struct site *s)
{
	struct process *p = &s->process;

	SC_CHECK(daos_cont_open(p->poh, "c", DAOS_COO_RW, &p->coh, NULL, NULL) == -DER_RF);
	OK(daos_cont_open(p->poh, "c", DAOS_COO_RW | DAOS_COO_FORCE, &p->coh, NULL, NULL));
	OK(daos_cont_status_clear(p->coh, NULL));
	OK(daos_cont_close(p->coh, NULL));
}

static char report[1 << 17];

static int
check(struct site *s, uint64_t flags, const struct file *sized)
{
	struct dfs_check asked = {.flags = flags | DFS_CHECK_EVICT_ALL,
				  .dir_name = FOUND_DIR,
				  .out = fmemopen(report, sizeof(report), "w+")};
	int rc;

	if (roll(s, 4) == 0)
		asked.flags |= DFS_CHECK_READ;
	if (sized != NULL) {
		asked.oid = sized->array;
		asked.chunk_size = sized->chunk;
	}
	rc = dfs_check_run(s->process.poh, "c", &asked);
	fclose(asked.out);
	if (getenv("SIM_REPORT") != NULL)
		fprintf(stderr, "%sflags %#" PRIx64 ": %d\n", report, asked.flags, rc);
	return rc;
}

static uint32_t messages_left;

static bool
is_killed(void)
{
	return messages_left == 0;
}

static bool
message_lose(const struct sim_net_msg *msg, void *arg)
{
	const struct site *s = arg;

	return msg->from_node == s->node->id && (is_killed() || --messages_left == 0);
}

/* The servers hear nothing of the checker after one of its messages. */
static void
check_killed(struct site *s, uint64_t flags)
{
	messages_left = 1 + roll(s, roll(s, 2) == 0 ? 250 : 900);
	dc_give_up_when(is_killed);
	sim_net_lose_if(s->sc.sn, message_lose, s);
	(void)check(s, flags, NULL);
	process_kill(&s->process);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	client_start(s);
}

static int
step_run(struct site *s, uint64_t flags, bool kills)
{
	for (uint32_t i = kills ? roll(s, KILLS_MAX + 1) : 0; i > 0; i--)
		check_killed(s, flags);
	return check(s, flags, NULL);
}

/* The first one in the report. */
static const struct file *
unsized_file(struct site *s)
{
	char *at = strstr(report, "its chunk size is unknown");
	daos_obj_id_t oid;

	SC_CHECK(at != NULL);
	while (strncmp(at, "File ", strlen("File ")) != 0)
		at--;
	oid.hi = strtoull(at + strlen("File "), &at, 10);
	oid.lo = strtoull(at + 1, NULL, 10);
	return file_of(s, oid);
}

/* Some owners look first, and some remove before they have given all chunk sizes. */
static void
repair(struct site *s, bool kills)
{
	int rc = roll(s, 2) == 0 ? check(s, 0, NULL) : 0;

	SC_CHECK(rc == 0 || rc == EIO || rc == ENOMEDIUM);
	rc = step_run(s, DFS_CHECK_UNLINK | DFS_CHECK_RELINK, kills);
	if (rc == ENODATA && roll(s, 2) == 0)
		SC_CHECK(check(s, DFS_CHECK_REMOVE, NULL) == ENODATA);
	for (uint32_t i = 0; rc == ENODATA && i < FILES_MAX; i++)
		rc = check(s, DFS_CHECK_RELINK, unsized_file(s));
	OK(rc);
	OK(step_run(s, DFS_CHECK_REMOVE, kills));
}

static void
clean_check(struct site *s, uint64_t flags)
{
	OK(check(s, flags, NULL));
	SC_CHECK(strstr(report, "in namespace = 0") != NULL && strstr(report, "may fail") == NULL &&
		 strstr(report, "programs") == NULL);
}

/* --- the scenes --- */

static void
old_snapshot_check(struct site *s, daos_epoch_t epoch)
{
	struct process *p = &s->process;
	dfs_t *old;
	int rc = dfs_mount_snap(p->poh, p->coh, O_RDONLY, epoch, NULL, &old);

	SC_CHECK(rc == 0 || rc == EIO);
	if (rc == 0) {
		damage_check(s, old);
		OK(dfs_umount(old));
	}
	SC_CHECK(daos_cont_rollback(p->coh, epoch, NULL) == -DER_DATA_LOSS);
}

static void
space_await(struct site *s, uint64_t bytes)
{
	for (uint32_t i = 0; bulk_used(s, &(uint64_t){0}) > bytes; i++) {
		SC_CHECK(i < WAIT_S);
		sim_run_for(s->sc.sim, SC_SEC);
	}
}

/* An exclusion needs room on the other ranks, and a snapshot keeps what the repair frees. */
static void
disaster(struct site *s)
{
	const uint32_t percent = roll(s, 3) == 0 ? FULL_PERCENT : 1;
	const bool excludes = percent != FULL_PERCENT && roll(s, 3) == 0;
	const uint32_t nodes = victims_choose(s, s->rd_fac + 1);
	daos_epoch_t snapshot = 0;
	uint64_t total;

	OK(mount_try(s));
	tree_create(s, percent);
	printf("%u files, %" PRIu64 " KiB of ", s->file_nr, bulk_used(s, &total) >> 10);
	printf("%" PRIu64 "; ranks %#x are %s\n", total >> 10, s->lost_ranks,
	       excludes ? "excluded" : "replaced");
	if (percent != FULL_PERCENT && roll(s, 2) == 0)
		OK(daos_cont_create_snap(s->process.coh, &snapshot, NULL, NULL));
	oracle_judge(s);
	unmount(s);
	clean_check(s, 0); /* it frees the files that did not fit */
	if (excludes) {
		nodes_each(s, nodes, sc_crash);
		sim_run_for(s->sc.sim, 8 * SC_SEC);
		ranks_change(s, TARGETS_EXCLUDE, nodes);
	} else {
		storage_replace(s, nodes);
	}
	loss_accept(s);
	if (mount_try(s) == 0)
		damage_check(s, s->dfs);
	unmount(s);

	repair(s, roll(s, 3) == 0);
	clean_check(s, 0);
	OK(mount_try(s));
	survivors_check(s);
	if (snapshot != 0)
		old_snapshot_check(s, snapshot);
	survivors_grow(s);

	/* The groups that were lost take part in rebuilds again. */
	if (excludes) {
		nodes_each(s, nodes, sc_start);
		SC_CHECK(sc_wait_joined(&s->sc, WAIT_S * SC_SEC));
		ranks_change(s, TARGETS_REINTEGRATE, nodes);
	} else if (s->rd_fac > 0 && percent != FULL_PERCENT) {
		storage_replace(s, victims_choose(s, 1));
	}
	survivors_check(s);
	if (snapshot != 0)
		OK(daos_cont_destroy_snap(s->process.coh, (daos_epoch_range_t){snapshot, snapshot},
					  NULL));
	tree_remove(s);
	unmount(s);
	clean_check(s, DFS_CHECK_VERIFY);
}

static void
loss(uint64_t seed)
{
	struct site *s = site_open(seed);
	const uint64_t empty_bytes = bulk_used(s, &(uint64_t){0});

	for (uint32_t nr = 1 + (roll(s, 6) == 0); nr > 0; nr--) {
		disaster(s);
		space_await(s, empty_bytes);
	}
	site_close(s);
}

enum { OWN_OBJECT_NR = 48, OWN_KEY_NR = 12 };

/* Store or check a value in an object of a program. Under the akey "0" it looks like a file's. */
static int
own_value_io(struct site *s, daos_obj_id_t oid, uint64_t key, bool write)
{
	uint64_t value = write ? key : 0;
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	sc_value_init(&v, &value, sizeof(value));
	d_iov_set(&v.dkey, &key, sizeof(key));
	d_iov_set(&v.iod.iod_name, "0", 1);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &(daos_recx_t){0, sizeof(value)};
	OK(object_open(s->dfs, oid, &oh));
	rc = write ? daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		   : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	OK(daos_obj_close(oh, NULL));
	SC_CHECK(rc != 0 || value == key);
	return rc;
}

/* Objects of a program have the types of the file system. The first and the later half have ids
 * of its own choice, like process ids, hashes, times or random numbers. */
static void
programs(uint64_t seed)
{
	static const enum daos_otype_t types[] = {DAOS_OT_MULTI_HASHED, DAOS_OT_ARRAY_BYTE,
						  DAOS_OT_DKEY_LEXICAL, DAOS_OT_DKEY_UINT64};
	static const uint64_t made_up[] = {30000,         0x9e3779b9,       1800000000,
					   1800000000000, 1800000000000000, 0x9e3779b97f4a7c15};
	struct site *s = site_open(2 * seed);
	const uint32_t nodes = victims_choose(s, 1);
	daos_obj_id_t oids[OWN_OBJECT_NR] = {{.hi = 4711}};
	bool survives[OWN_OBJECT_NR][OWN_KEY_NR];

	OK(mount_try(s));
	tree_create(s, 1);
	for (uint32_t i = 0; i < OWN_OBJECT_NR; i++) {
		if (i >= OWN_OBJECT_NR / 2)
			oids[i].lo =
			    made_up[(i / 4 + seed) % (sizeof(made_up) / sizeof(*made_up))] + i;
		else if (i > 0)
			OK(daos_cont_alloc_oids(s->process.coh, 1, &oids[i].lo, NULL));
		OK(daos_obj_generate_oid(s->process.coh, &oids[i], types[i % 4],
					 i % (OWN_OBJECT_NR / 2) < 8 ? OC_SX : OC_S1, 0, 0));
		for (uint64_t key = 1; key < OWN_KEY_NR; key++) {
			OK(own_value_io(s, oids[i], key, true));
			survives[i][key] = dkey_survives(s, oids[i], &key, sizeof(key));
		}
	}
	oracle_judge(s);
	unmount(s);
	/* The oracle takes every link for stored. One whose commit only the lost rank knows of
	 * would be undone as a whole. */
	sim_run_for(s->sc.sim, SC_SEC);
	storage_replace(s, nodes);
	loss_accept(s);
	repair(s, seed % 3 == 0);
	OK(mount_try(s));
	for (uint32_t i = 0; i < OWN_OBJECT_NR; i++)
		for (uint64_t key = 1; key < OWN_KEY_NR; key++)
			SC_CHECK(own_value_io(s, oids[i], key, false) ==
				 (survives[i][key] ? 0 : -DER_DATA_LOSS));
	OK(daos_cont_alloc_oids(s->process.coh, 1, &oids[0].lo, NULL));
	for (uint64_t key = 1; key < OWN_KEY_NR; key++)
		OK(own_value_io(s, oids[0], key, true));
	survivors_check(s);
	survivors_grow(s);
	unmount(s);
	site_close(s);
}

static dfs_obj_t *
node_create(struct site *s, dfs_obj_t *dir, const char *name, mode_t type, struct dfs_entry *ret_e)
{
	dfs_obj_t *obj;

	OK(dfs_open(s->dfs, dir, name, type | 0700, O_RDWR | O_CREAT, 0, 0, NULL, &obj));
	OK(entry_read(slot_in(dir->inode, name), DAOS_TX_NONE, NULL, ret_e));
	return obj;
}

/* The root gets entries back that were renamed or removed, as from an older copy. With an odd seed
 * it also lacks a new one, so that only a former name leads to the newer one. */
static void
former_names(uint64_t seed)
{
	static const char *const names[] = {"file", "dir", "link"};
	struct site *s = site_open(seed);
	struct dfs_entry old[3], e;
	dfs_obj_t *root, *objs[4];
	struct stat st;

	OK(mount_try(s));
	root = s->dfs->root;
	for (int i = 0; i < 3; i++)
		objs[i] = node_create(s, root, names[i], i == 1 ? S_IFDIR : S_IFREG, &old[i]);
	objs[3] = node_create(s, root, "new", S_IFDIR, &e);
	OK(dfs_link(s->dfs, objs[2], objs[3], "link"));
	OK(entry_read(slot_in(root->inode, "link"), DAOS_TX_NONE, NULL, &old[2]));
	for (int i = 0; i < 3; i++) {
		OK(i < 2 ? dfs_move(s->dfs, root, names[i], objs[3], names[i], NULL)
			 : dfs_remove(s->dfs, root, names[i], false, NULL));
		OK(entry_insert(slot_in(root->inode, names[i]), DAOS_TX_NONE, &old[i], NULL));
	}
	if (seed % 2 == 1) {
		OK(entry_remove(slot_in(root->inode, "new"), DAOS_TX_NONE, &e));
		OK(entry_insert(slot_in(objs[1]->inode, "new"), DAOS_TX_NONE, &e, NULL));
	}
	for (int i = 0; i < 4; i++)
		OK(dfs_release(objs[i]));
	unmount(s);
	SC_CHECK(check(s, 0, NULL) == EIO && strstr(report, "directories = 3") != NULL);
	repair(s, seed % 3 == 0);
	clean_check(s, 0);
	SC_CHECK(strstr(report, seed % 2 == 0 ? "marked 6 " : "marked 8 ") != NULL);
	OK(mount_try(s));
	SC_CHECK(dfs_stat(s->dfs, NULL, "file", &st) == ENOENT &&
		 dfs_stat(s->dfs, NULL, "dir", &st) == ENOENT);
	SC_CHECK(dfs_stat(s->dfs, NULL, "link", &st) == 0 && st.st_nlink == 2);
	unmount(s);
	site_close(s);
}

static uint64_t
roll_any(void *sim)
{
	return sim_rand_below(sim, UINT64_MAX);
}

/* A file's entry is from the time when it was small, and the array that it has had since is
 * corrupt. The checker gives the entry that array, and must then be able to unlink it. */
static void
grown_file(uint64_t seed)
{
	static uint8_t data[128 << 10];
	struct site *s = site_open_with(2 * seed, DAOS_PROP_CO_CSUM_CRC32);
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){data, sizeof(data), sizeof(data)}};
	char pool[37], name[STORES_NAME];
	struct dfs_entry small, grown;
	dfs_obj_t *file;

	storage_replace(s, 1);
	loss_accept(s);
	repair(s, false);
	OK(mount_try(s));
	file = node_create(s, s->dfs->root, "file", S_IFREG, &small);
	OK(dfs_write(s->dfs, file, &sgl, 0, NULL));
	OK(dfs_release(file));
	OK(entry_read(slot_in(s->dfs->root->inode, "file"), DAOS_TX_NONE, NULL, &grown));
	OK(entry_remove(slot_in(s->dfs->root->inode, "file"), DAOS_TX_NONE, &grown));
	OK(entry_insert(slot_in(s->dfs->root->inode, "file"), DAOS_TX_NONE, &small, NULL));
	unmount(s);
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	stores_pool(&s->sc, 0, pool);
	for (uint32_t i = 0; i < s->sc.conf.engine_nr * s->sc.conf.target_nr; i++) {
		struct mem_disk *disk = s->sc.nodes[i / s->sc.conf.target_nr].disk;

		stores_data_name(pool, i % s->sc.conf.target_nr, name);
		mem_disk_rest(disk);
		(void)mem_disk_rot(disk, name, MEM_ROT_BIT, 1, roll_any, s->sc.sim);
	}
	OK(check(s, DFS_CHECK_RELINK | DFS_CHECK_UNLINK | DFS_CHECK_READ, NULL));
	SC_CHECK(strstr(report, "older than its data: /file") != NULL);
	SC_CHECK(strstr(report, "unlinking damaged file: /file") != NULL);
	site_close(s);
}

/* Give each migrated file a chunk in its first array again, and return the number of such files. */
static uint32_t
first_arrays_write(struct site *s)
{
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){.rg_len = 3}};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){"old", 3, 3}};
	uint32_t nr = 0;

	for (const struct file *f = s->files; f < s->files + s->file_nr; f++) {
		daos_handle_t oh;

		if (same_oid(f->oid, f->array))
			continue;
		SC_RC(daos_array_open_with_attr(s->dfs->coh, f->oid, DAOS_TX_NONE, DAOS_OO_RW, 1,
						f->chunk, &oh, NULL));
		SC_RC(daos_array_write(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
		SC_RC(daos_array_close(oh, NULL));
		nr++;
	}
	return nr;
}

/* Older copies bring back parts of the arrays that a migration had freed. Removing the files would
 * not free those again, so the repair must. */
static void
freed_arrays(uint64_t seed)
{
	struct site *s = site_open(2 * seed);

	storage_replace(s, 1);
	loss_accept(s);
	repair(s, false);
	s->lost_ranks = 0;
	OK(mount_try(s));
	tree_create(s, 1);
	while (first_arrays_write(s) == 0)
		files_migrate(s);
	oracle_judge(s);
	unmount(s);
	repair(s, false);
	OK(mount_try(s));
	survivors_check(s);
	tree_remove(s);
	unmount(s);
	clean_check(s, 0);
	site_close(s);
}

#define KEY(text) (&(daos_key_t){text, strlen(text), strlen(text)})

static bool
is_last_step(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, CATCH_IDS);
}

/* Give each directory that will be lost a file without its body, and one without its inode. */
static uint32_t
torn_entries_create(struct site *s)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < 2 * DIR_NR; i++) {
		char *name = i % 2 == 0 ? BODY_AKEY : INODE_AKEY;
		struct dfs_entry e = {
		    .mode = S_IFREG, .flags = E_PLAIN_SMALL, .nlink = 1, .body_len = 4};
		struct slot slot = {.key = name};

		if (dkey_survives(s, s->dirs[i / 2].oid, name, strlen(name)))
			continue;
		OK(oid_new(s->dfs, 0, false, OC_UNKNOWN, &e.oid));
		OK(object_open(s->dfs, s->dirs[i / 2].oid, &slot.oh));
		if (entry_store_new(slot, DAOS_TX_NONE, &e,
				    &(struct entry_more){.body = (uint8_t *)name, .to = 4}) == 0) {
			OK(daos_obj_punch_akeys(slot.oh, DAOS_TX_NONE, 0, KEY(name), 1, KEY(name),
						NULL));
			nr++;
		}
		OK(daos_obj_close(slot.oh, NULL));
	}
	return nr;
}

/* A rank is lost just before another one has been refilled. That one's entries keep their names. */
static void
remains(uint64_t seed)
{
	struct site *s = site_open(2 * seed + 1);
	uint32_t nodes, first;
	bool tears; /* the superblock */

	OK(mount_try(s));
	tree_create(s, 1);
	do
		nodes = victims_choose(s, 2);
	while (torn_entries_create(s) == 0);
	tears = seed % 4 < 2 && !dkey_survives(s, s->dfs->super_oid, SB_DKEY, strlen(SB_DKEY));
	s->has_remains = true;
	oracle_judge(s);
	if (tears)
		OK(daos_obj_punch_akeys(s->dfs->super_oh, DAOS_TX_NONE, 0, KEY(SB_DKEY), 1,
					KEY("DFS_LAYOUT_VERSION"), NULL));
	unmount(s);
	first = roll(s, 2) == 0 ? nodes & -nodes : nodes & (nodes - 1);
	sim_net_lose_if(s->sc.sn, is_last_step, NULL);
	nodes_each(s, first, sc_crash);
	nodes_each(s, first, sc_wipe);
	nodes_each(s, first, sc_start);
	sim_run_for(s->sc.sim, 20 * SC_SEC);
	nodes_each(s, nodes & ~first, sc_crash);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	nodes_each(s, nodes & ~first, sc_wipe);
	nodes_each(s, nodes & ~first, sc_start);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", WAIT_S * SC_SEC));
	loss_accept(s);
	repair(s, seed % 2 == 0);
	clean_check(s, DFS_CHECK_VERIFY);
	storage_replace(s, first);
	OK(mount_try(s));
	survivors_check(s);
	survivors_grow(s);
	tree_remove(s);
	unmount(s);
	clean_check(s, DFS_CHECK_VERIFY);
	site_close(s);
}

struct outage {
	struct dfs_check check; /* the first member */
	struct site *site;
	uint32_t node;
};

static void
outage_begin(struct dfs_check *check, const char *step, uint64_t done, uint64_t total)
{
	struct outage *o = (struct outage *)check;

	if (step != NULL && strcmp(step, "checking") == 0 && done > 0 &&
	    o->site->sc.nodes[o->node].engine != NULL)
		sc_crash(&o->site->sc, o->node);
}

/* A rank that fails during a repair makes files look damaged, and nothing may be removed for that.
 */
static void
rank_down(uint64_t seed)
{
	struct site *s = site_open(2 * seed);
	struct outage o = {.check = {.flags = seed % 2 == 0 ? DFS_CHECK_REMOVE
							    : DFS_CHECK_UNLINK | DFS_CHECK_RELINK,
				     .out = stdout,
				     .progress = outage_begin},
			   .site = s,
			   .node = roll(s, s->sc.conf.engine_nr)};

	sc_let_go(&s->sc, "tank", seed % 4 < 2);
	OK(mount_try(s));
	tree_create(s, 1);
	oracle_judge(s);
	unmount(s);
	SC_CHECK(dfs_check_run(s->process.poh, "c", &o.check) != 0);
	sc_start(&s->sc, o.node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", WAIT_S * SC_SEC));
	clean_check(s, 0);
	OK(mount_try(s));
	survivors_check(s);
	unmount(s);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"loss", loss},
						 {"former_names", former_names},
						 {"programs", programs},
						 {"remains", remains},
						 {"rank_down", rank_down},
						 {"grown_file", grown_file},
						 {"freed_arrays", freed_arrays},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
