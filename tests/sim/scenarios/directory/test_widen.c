/* Directories that widen while they are in use, their budget of bytes, and their time. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "../delegation/host.h"
#include "client/dfs/export/hints.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "store/dev/mem.h"

enum { ENGINE_NR = 4, HOST_NR = 3, SETTLED_S = 20, FEW = 8, NAME_NR = 48, NAMES_MAX = 6000 };

struct site {
	struct sc sc;
	struct host hosts[HOST_NR];
	dfs_obj_t *dirs[HOST_NR]; /* the directory "d", as each has it open */
	bool exists[NAMES_MAX];   /* the model */
	bool copies;
};

struct name {
	char text[16];
};

static struct name
name_of(uint32_t i)
{
	struct name name;

	snprintf(name.text, sizeof(name.text), "%u", i);
	return name;
}

static dfs_t *
use(struct site *s, uint32_t host)
{
	process_use(&s->hosts[host].process);
	return s->hosts[host].dfs;
}

static void
dirs_open(struct site *s, daos_oclass_id_t cid)
{
	memset(s->exists, 0, sizeof(s->exists));
	OK(dfs_mkdir(use(s, 0), NULL, "d", 0755, cid));
	for (uint32_t h = 0; h < HOST_NR; h++)
		OK(dfs_lookup_rel(use(s, h), NULL, "d", O_RDWR, &s->dirs[h], NULL, NULL));
}

static void
dirs_close(struct site *s)
{
	for (uint32_t h = 0; h < HOST_NR; h++) {
		use(s, h);
		OK(dfs_release(s->dirs[h]));
	}
}

static struct site *
site_open_with(uint64_t seed, uint32_t widen_names, dfs_attr_t attr, uint64_t features_held_back)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 2,
			       .client_nr = 1,
			       .node_lease_s = 300,
			       .features_held_back = features_held_back};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	s->copies = attr.da_dir_oclass_id != OC_S1;
	sc_open_tank(&s->sc, &conf, 32 << 20, 32 << 20);
	for (uint32_t h = 0; h < HOST_NR; h++) {
		host_open(&s->hosts[h], &s->sc, h, h == 0 ? &attr : NULL);
		s->hosts[h].dfs->widen_names = widen_names;
	}
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	dirs_open(s, OC_UNKNOWN);
	return s;
}

/* With even seeds directories have the default class, with two replicas. widen_names: as
 * DFS_WIDEN_NAMES. */
static struct site *
site_open(uint64_t seed, uint32_t widen_names)
{
	const dfs_attr_t attr = {.da_dir_oclass_id = seed % 2 == 0 ? OC_UNKNOWN : OC_S1,
				 .da_file_oclass_id = seed % 2 == 0 ? OC_RP_2GX : OC_SX};

	return site_open_with(seed, widen_names, attr, 0);
}

static void
site_close(struct site *s)
{
	dirs_close(s);
	for (uint32_t h = 0; h < HOST_NR; h++) {
		OK(dfs_umount(use(s, h)));
		host_close(&s->hosts[h]);
	}
	sc_close(&s->sc);
	free(s);
}

static int
file_create(dfs_obj_t *dir, uint32_t i, size_t bytes)
{
	static uint8_t data[DFS_SMALL_MAX];
	dfs_obj_t *file;
	int rc = dfs_open(dir->dfs, dir, name_of(i).text, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL,
			  0, 0, NULL, &file);

	if (rc != 0)
		return rc;
	if (bytes > 0)
		rc = io_buffer(dir->dfs, file, data, bytes, 0, NULL, true, NULL);
	OK(dfs_release(file));
	return rc;
}

static void
files_create(struct site *s, uint32_t host, uint32_t from, uint32_t to)
{
	use(s, host);
	for (uint32_t i = from; i < to; i++) {
		OK(file_create(s->dirs[host], i, 0));
		s->exists[i] = true;
	}
}

static void
files_remove(struct site *s, uint32_t host, uint32_t from, uint32_t to)
{
	for (uint32_t i = from; i < to; i++) {
		OK(dfs_remove(use(s, host), s->dirs[host], name_of(i).text, false, NULL));
		s->exists[i] = false;
	}
}

static bool
is_widened(struct site *s)
{
	daos_obj_id_t extension;

	OK(dir_extension_read(use(s, 0), s->dirs[0]->oid, &extension));
	return !daos_obj_id_is_nil(extension);
}

/* Each page begins at the position after the last, as in the kernel's listings. */
static void
listing_read(dfs_obj_t *dir, uint32_t page_nr, bool *seen)
{
	uint64_t next = 0;
	daos_anchor_t anchor;

	do {
		struct dirent names[64];
		uint32_t nr = page_nr;

		anchor = dir_anchor_at(dir->inode, next);
		OK(dfs_readdir(dir->dfs, dir, &anchor, &nr, names));
		for (uint32_t i = 0; i < nr; i++) {
			uint64_t position = dir_position(dir->inode, names[i].d_name);
			unsigned long number = strtoul(names[i].d_name, NULL, 10);

			SC_CHECK(position >= next && number < NAMES_MAX && !seen[number]);
			seen[number] = true;
			next = position + 1;
		}
	} while (!daos_anchor_is_eof(&anchor));
}

static void
listing_check(dfs_obj_t *dir, const bool *exists)
{
	bool seen[NAMES_MAX] = {0};

	listing_read(dir, 64, seen);
	SC_CHECK(memcmp(seen, exists, sizeof(seen)) == 0);
}

static void
lookups_check(dfs_obj_t *dir, const bool *exists)
{
	for (uint32_t i = 0; i < 2 * NAME_NR; i++)
		SC_CHECK(dfs_stat(dir->dfs, dir, name_of(i).text, &(struct stat){0}) ==
			 (exists[i] ? 0 : ENOENT));
}

/* Of the mounts that have not heard of a widening, one lists first and one looks up. */
static void
all_check(struct site *s)
{
	for (uint32_t h = 0; h < HOST_NR; h++) {
		use(s, h);
		if (h == 1)
			lookups_check(s->dirs[h], s->exists);
		listing_check(s->dirs[h], s->exists);
		lookups_check(s->dirs[h], s->exists);
	}
}

static void
dir_renew(struct site *s, daos_oclass_id_t cid)
{
	dirs_close(s);
	OK(dfs_remove(use(s, 0), NULL, "d", true, NULL));
	dirs_open(s, cid);
}

/* --- by the advice of the targets --- */

/* Fill the directory, and close the site. */
static void
growth_check(struct site *s, bool widens)
{
	const daos_obj_id_t base = s->dirs[0]->oid;
	uint32_t base_nr = 0;

	files_create(s, 0, 0, DIR_WIDEN_NAMES * 2 / 3);
	SC_CHECK(!is_widened(s));
	files_create(s, 0, DIR_WIDEN_NAMES * 2 / 3, NAMES_MAX);
	SC_CHECK(is_widened(s) == widens);
	for (uint32_t i = NAMES_MAX - 100; i < NAMES_MAX; i++) {
		daos_obj_id_t object = slot_object(slot_in(s->dirs[0]->inode, name_of(i).text));

		base_nr += same_oid(object, base);
		SC_CHECK(class_failures(daos_obj_id2class(object)) ==
			 class_failures(daos_obj_id2class(base)));
	}
	SC_CHECK(widens ? base_nr < 5 : base_nr == 100);
	all_check(s);
	site_close(s);
}

/* With odd seeds mkdir names the class. */
static void
grows(uint64_t seed)
{
	struct site *s = site_open(2 * seed, 0);

	if (seed % 2 == 1)
		dir_renew(s, daos_obj_id2class(s->dirs[0]->oid));
	growth_check(s, true);
}

/* The container names a stronger class than the default. With odd seeds it declines widening. */
static void
grows_with_named_class(uint64_t seed)
{
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_3G1, .da_file_oclass_id = OC_RP_2GX};

	strcpy(attr.da_hints, seed % 2 == 1 ? "file:max,dir:single" : "file:single");
	growth_check(site_open_with(seed, 0, attr, 0), seed % 2 == 0);
}

/* Only a directory of the default class widens. With odd seeds mkdir names that class. */
static void
grows_at_level_10(uint64_t seed)
{
	struct site *s =
	    site_open_with(seed, 0, (dfs_attr_t){.da_file_oclass_id = OC_RP_2GX}, FEAT_LEVEL_11);

	if (seed % 2 == 1)
		dir_renew(s, daos_obj_id2class(s->dirs[0]->oid));
	growth_check(s, seed % 2 == 0);
}

static bool
is_small(struct site *s, uint32_t i)
{
	struct dfs_entry e;

	use(s, 0);
	OK(entry_read(slot_in(s->dirs[0]->inode, name_of(i).text), DAOS_TX_NONE, NULL, &e));
	return (e.flags & E_SMALL) != 0;
}

/* The directory is over its budget. A file grows, and others arrive by a rename. */
static void
budget_detours(struct site *s, uint32_t unused)
{
	dfs_t *dfs = use(s, 0);
	dfs_obj_t *file, *root;

	OK(dfs_lookup_rel(dfs, s->dirs[0], "0", O_RDWR, &file, NULL, NULL));
	OK(dfs_punch(dfs, file, 1, DFS_MAX_FSIZE));
	SC_CHECK(is_small(s, 0));
	OK(io_buffer(dfs, file, (uint8_t[]){1}, 1, 1, NULL, true, NULL));
	SC_CHECK(!is_small(s, 0));
	OK(dfs_release(file));
	OK(dfs_lookup(dfs, "/", O_RDWR, &root, NULL, NULL));
	for (uint32_t i = unused; i <= unused + 1; i++) {
		OK(file_create(root, 0, DFS_SMALL_MAX));
		OK(dfs_move(dfs, root, "0", s->dirs[0], name_of(i).text, NULL));
	}
	SC_CHECK(!is_small(s, unused + 1));
	OK(dfs_release(root));
}

/* A sixteenth of a target holds 64 of these files. */
static void
budget(uint64_t seed)
{
	enum { WITHIN_NR = 50, FILE_NR = 200 };
	struct site *s = site_open(seed, 0);

	use(s, 0);
	for (uint32_t i = 0; i < FILE_NR; i++)
		OK(file_create(s->dirs[0], i, DFS_SMALL_MAX));
	use(s, 1); /* its first file */
	OK(file_create(s->dirs[1], FILE_NR, DFS_SMALL_MAX));
	SC_CHECK(is_small(s, WITHIN_NR) && !is_small(s, FILE_NR - 1) && !is_small(s, FILE_NR));
	budget_detours(s, FILE_NR + 1);
	files_remove(s, 0, 0, FILE_NR);
	files_create(s, 0, 0, FILE_NR);
	SC_CHECK(is_small(s, FILE_NR - 1));
	site_close(s);
}

/* --- mounts that have not heard of the widening --- */

static void
outdated(uint64_t seed)
{
	struct site *s = site_open(seed, 0);
	const struct name last = name_of(NAME_NR - 1);

	s->hosts[0].dfs->widen_names = 4;
	files_create(s, 0, 0, NAME_NR);
	SC_CHECK(is_widened(s));
	all_check(s);

	dir_renew(s, OC_UNKNOWN);
	files_create(s, 0, 0, NAME_NR);
	OK(dfs_move(use(s, 1), s->dirs[1], "0", s->dirs[1], "1", NULL));

	dir_renew(s, OC_UNKNOWN);
	files_create(s, 0, 0, NAME_NR);
	use(s, 1);
	SC_CHECK(file_create(s->dirs[1], NAME_NR - 1, 0) == EEXIST);
	SC_CHECK(dfs_move_exclusive(use(s, 2), s->dirs[2], "0", s->dirs[2], last.text) == EEXIST);

	dir_renew(s, OC_UNKNOWN);
	files_create(s, 0, 0, NAME_NR);
	files_remove(s, 0, 0, NAME_NR - 1);
	SC_CHECK(dfs_remove(use(s, 1), NULL, "d", false, NULL) == ENOTEMPTY);
	files_remove(s, 2, NAME_NR - 1, NAME_NR);
	OK(dfs_remove(use(s, 1), NULL, "d", false, NULL));
	use(s, 0);
	for (uint32_t i = 0; i < NAME_NR; i++)
		SC_CHECK(file_create(s->dirs[0], i, 0) == ENOENT);
	site_close(s);
}

/* Another mount renames and removes them. One was opened before the widening. */
static void
open_files(uint64_t seed)
{
	struct site *s = site_open(seed, 4);
	static char data[DFS_SMALL_MAX + 1] = "data", got[sizeof(data)];
	dfs_obj_t *files[2];
	daos_size_t size;

	for (uint32_t i = 0; i < 2; i++) {
		files_create(s, 0, i, i == 0 ? 1 : NAME_NR);
		OK(dfs_lookup_rel(use(s, 1), s->dirs[1], i == 0 ? "0" : "40", O_RDWR, &files[i],
				  NULL, NULL));
		OK(io_buffer(use(s, 1), files[i], data, sizeof(data), 0, NULL, true, NULL));
	}
	OK(dfs_move(use(s, 2), s->dirs[2], "0", s->dirs[2], "40", NULL));
	OK(dfs_remove(use(s, 2), s->dirs[2], "40", false, NULL));
	OK(dfs_sweep(use(s, 2), &(bool){false}));
	for (uint32_t i = 0; i < 2; i++) {
		OK(io_buffer(use(s, 1), files[i], got, sizeof(got), 0, &size, false, NULL));
		SC_CHECK(size == sizeof(data) && memcmp(got, data, size) == 0);
		OK(dfs_release(files[i]));
	}
	site_close(s);
}

/* --- snapshots --- */

struct moment {
	daos_epoch_t epoch;
	bool exists[NAMES_MAX];
};

static void
moment_keep(struct site *s, struct moment *m)
{
	SC_RC(daos_cont_create_snap(use(s, 0)->coh, &m->epoch, NULL, NULL));
	memcpy(m->exists, s->exists, sizeof(m->exists));
}

static void
moment_restore(struct site *s, const struct moment *m)
{
	dfs_t *dfs = use(s, 0), *snapshot;
	dfs_obj_t *dir;

	OK(dfs_mount_snap(dfs->poh, dfs->coh, O_RDONLY, m->epoch, NULL, &snapshot));
	OK(dfs_lookup_rel(snapshot, NULL, "d", O_RDONLY, &dir, NULL, NULL));
	listing_check(dir, m->exists);
	lookups_check(dir, m->exists);
	OK(dfs_release(dir));
	OK(dfs_umount(snapshot));
	SC_RC(daos_cont_rollback(dfs->coh, m->epoch, NULL));
	memcpy(s->exists, m->exists, sizeof(m->exists));
}

/* The directory widens twice, with other names in its base, and mounts keep the layouts. */
static void
rollback(uint64_t seed)
{
	struct site *s = site_open(seed, FEW);
	static struct moment narrow, wide;

	for (uint32_t h = 1; h < HOST_NR; h++) {
		use(s, h);
		OK(dfs_release(s->dirs[h]));
		host_join(&s->hosts[h], &s->hosts[0]);
		s->hosts[h].dfs->widen_names = FEW;
		OK(dfs_lookup_rel(use(s, h), NULL, "d", O_RDWR, &s->dirs[h], NULL, NULL));
	}
	files_create(s, 0, 0, 3);
	moment_keep(s, &narrow);
	files_remove(s, 0, 0, 2);
	files_create(s, 0, 3, NAME_NR);
	all_check(s);
	moment_keep(s, &wide);
	moment_restore(s, &narrow);
	SC_CHECK(!is_widened(s));
	files_create(s, 1, NAME_NR, 2 * NAME_NR);
	SC_CHECK(is_widened(s));
	files_create(s, 2, 3, FEW);
	all_check(s);
	moment_restore(s, &wide);
	all_check(s);
	site_close(s);
}

/* --- widenings that fail --- */

static void
rank_down(uint64_t seed)
{
	struct site *s = site_open(seed | 1, 0);
	uint32_t nodes[SC_ENGINES_MAX], other;

	sc_connect(&s->sc, "tank", "other", NULL);
	sc_members(&s->sc, s->dirs[0]->oid, &(daos_key_t){"0", 1, 1}, nodes);
	other = nodes[0];
	sc_members(&s->sc, s->hosts[0].dfs->root_oid, &(daos_key_t){"0", 1, 1}, nodes);
	other = (other + 1 + ((other + 1) % ENGINE_NR == nodes[0])) % ENGINE_NR;
	sc_disconnect(&s->sc);
	files_create(s, 0, 0, FEW);
	sc_crash(&s->sc, other);
	s->hosts[0].dfs->widen_names = 1;
	files_create(s, 0, FEW, FEW + 3);
	SC_CHECK(!is_widened(s));
	listing_check(s->dirs[0], s->exists);
	sc_start(&s->sc, other);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
	files_create(s, 0, FEW + 3, NAME_NR);
	SC_CHECK(is_widened(s));
	all_check(s);
	site_close(s);
}

/* --- all at once --- */

struct racer {
	struct site *s;
	uint32_t host;
	struct call call;
};

/* All mounts try to get each name, by a create or by a rename. Exactly one succeeds. */
static int
racer_run(void *arg)
{
	const struct racer *r = arg;
	struct site *s = r->s;
	dfs_obj_t *dir = s->dirs[r->host];
	const struct name own = name_of(NAME_NR + r->host);

	for (uint32_t step = 0; step < NAME_NR; step++) {
		const uint32_t i = step ^ r->host;
		int rc;

		if (sim_rand_below(s->sc.sim, 2) == 0) {
			rc = file_create(dir, i, 0);
		} else {
			OK(file_create(dir, NAME_NR + r->host, 10));
			rc = dfs_move_exclusive(dir->dfs, dir, own.text, dir, name_of(i).text);
			if (rc != 0)
				OK(dfs_remove(dir->dfs, dir, own.text, false, NULL));
		}
		SC_CHECK(rc == EEXIST || (rc == 0 && !s->exists[i]));
		s->exists[i] |= rc == 0;
		if (sim_rand_below(s->sc.sim, 8) == 0) {
			bool before[NAME_NR], seen[NAMES_MAX] = {0};

			memcpy(before, s->exists, sizeof(before));
			listing_read(dir, 3, seen);
			for (uint32_t k = 0; k < NAME_NR; k++)
				SC_CHECK(seen[k] || !before[k]);
		}
	}
	return 0;
}

static void
fault_strike(struct site *s)
{
	struct sim *sim = s->sc.sim;
	struct host *h = &s->hosts[sim_rand_below(sim, HOST_NR)];
	uint32_t node = sim_rand_below(sim, ENGINE_NR);

	while (!s->exists[FEW / 2])
		sim_run_for(sim, SC_MS / 10);
	sim_run_for(sim, sim_rand_below(sim, 10 * SC_MS));
	if (sim_rand_below(sim, 4) > 0) {
		host_absent(h, PAUSED, true);
		sim_run_for(sim, sim_rand_below(sim, 2 * SC_SEC));
		host_absent(h, PAUSED, false);
		return;
	}
	sc_crash(&s->sc, node);
	sim_run_for(sim, sim_rand_below(sim, (s->copies ? 10 : 1) * SC_SEC));
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
}

static int
racer_check(void *arg)
{
	const struct racer *r = arg;

	lookups_check(r->s->dirs[r->host], r->s->exists);
	listing_check(r->s->dirs[r->host], r->s->exists);
	return 0;
}

static void
race(uint64_t seed)
{
	enum { ROUND_NR = 4 };
	struct site *s = site_open(seed, FEW);
	struct racer racers[HOST_NR];
	uint32_t widened_nr = 0;

	if (seed / 2 % 2 == 1) {
		use(s, 1);
		host_delegate(&s->hosts[1], HOST_CACHES);
		use(s, 2);
		host_delegate(&s->hosts[2], HOST_ALL);
	}
	for (uint32_t round = 0; round < ROUND_NR; round++) {
		for (uint32_t h = 0; h < HOST_NR; h++) {
			racers[h] = (struct racer){s, h, {.fn = racer_run, .arg = &racers[h]}};
			host_spawn(&s->hosts[h], &racers[h].call);
		}
		fault_strike(s);
		for (uint32_t h = 0; h < HOST_NR; h++)
			OK(host_await(&s->hosts[h], &racers[h].call, 300));
		for (uint32_t i = 0; i < NAME_NR; i++)
			SC_CHECK(s->exists[i]);
		for (uint32_t h = 0; h < HOST_NR; h++)
			OK(host_run(&s->hosts[h], racer_check, &racers[h]));
		widened_nr += is_widened(s);
		dir_renew(s, OC_UNKNOWN);
	}
	SC_CHECK(widened_nr > 0);
	site_close(s);
}

/* --- renames without reads in the transaction --- */

static int
renames_run(void *arg)
{
	dfs_obj_t *dir = arg;

	for (uint32_t i = 0; i < NAME_NR; i++)
		OK(dfs_move(dir->dfs, dir, name_of(i).text, dir, name_of(i + 1).text, NULL));
	return 0;
}

static void
renamed_while_changed(uint64_t seed)
{
	struct site *s = site_open(seed, FEW);
	struct call renaming = {.fn = renames_run, .arg = s->dirs[0]};
	dfs_obj_t *file;
	struct stat st;

	files_create(s, 0, 0, 1);
	OK(dfs_lookup_rel(use(s, 1), s->dirs[1], "0", O_RDWR | O_PATH, &file, NULL, NULL));
	host_spawn(&s->hosts[0], &renaming);
	for (uid_t uid = 1; !renaming.done; uid++) {
		OK(dfs_osetattr(use(s, 1), file, &(struct stat){.st_uid = uid}, DFS_SET_ATTR_UID));
		sim_run_for(s->sc.sim, sim_rand_below(s->sc.sim, 3 * SC_MS));
		OK(dfs_ostat(use(s, 1), file, &st));
		SC_CHECK(st.st_uid == uid);
	}
	OK(dfs_release(file));
	site_close(s);
}

struct writer {
	dfs_obj_t *file;
	uint32_t idx, count;
	bool stop;
	struct call call;
};

static int
writer_run(void *arg)
{
	struct writer *w = arg;

	while (!w->stop) {
		w->count++;
		OK(io_buffer(w->file->dfs, w->file, &w->count, sizeof(w->count),
			     w->idx * sizeof(w->count), NULL, true, NULL));
	}
	return 0;
}

static int
rotate(void *arg)
{
	dfs_obj_t *dir = arg;

	OK(dfs_move(dir->dfs, dir, "0", dir, "1", NULL));
	OK(dfs_move(dir->dfs, dir, "1", NULL, "2", NULL));
	return dfs_remove(dir->dfs, NULL, "2", false, NULL);
}

/* Faster nodes write a small file without a pause. Each write invalidates what a rename has read.
 */
static void
renamed_while_written(uint64_t seed)
{
	const uint32_t writer_nr = 1 + seed / 2 % 2;
	struct site *s = site_open(seed, 0);
	struct call renaming = {.fn = rotate, .arg = s->dirs[0]};
	struct sim_link far = sim_link_default;
	struct writer writers[2];
	uint32_t counts[2];

	files_create(s, 0, 0, 1);
	for (struct writer *w = writers; w < writers + writer_nr; w++) {
		*w = (struct writer){.idx = w - writers, .call = {.fn = writer_run, .arg = w}};
		OK(dfs_lookup_rel(use(s, 1 + w->idx), s->dirs[1 + w->idx], "0", O_RDWR, &w->file,
				  NULL, NULL));
		host_spawn(&s->hosts[1 + w->idx], &w->call);
	}
	far.delay_min_ns = far.delay_max_ns = SC_MS;
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		SC_RC(sim_net_set_link(s->sc.sn, s->hosts[0].node->id, i, &far));
	host_spawn(&s->hosts[0], &renaming);
	OK(host_await(&s->hosts[0], &renaming, 1));
	for (struct writer *w = writers; w < writers + writer_nr; w++)
		w->stop = true;
	for (struct writer *w = writers; w < writers + writer_nr; w++) {
		OK(host_await(&s->hosts[1 + w->idx], &w->call, 10));
		OK(io_buffer(use(s, 1 + w->idx), w->file, counts, sizeof(counts), 0,
			     &(daos_size_t){0}, false, NULL));
		SC_CHECK(counts[w->idx] == w->count);
		OK(dfs_release(w->file));
	}
	site_close(s);
}

/* --- the time --- */

/* All engines lose power when the call returns, and its mount does nothing more. */
static void
time_is_stored(uint64_t seed)
{
	struct site *s = site_open(seed, 4);
	struct stat before, after;

	for (uint32_t i = 0; i < 6; i++) {
		if (i == 3)
			files_create(s, 0, 2, NAME_NR);
		sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
		OK(dfs_stat(use(s, 1), NULL, "d", &before));
		if (i % 3 == 0)
			files_create(s, 0, 100 + i, 101 + i);
		else if (i % 3 == 1)
			OK(dfs_move(use(s, 0), s->dirs[0], name_of(99 + i).text, s->dirs[0], "0",
				    NULL));
		else
			files_remove(s, 0, i == 2 ? 0 : 40, i == 2 ? 1 : 41);
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			mem_disk_stop(s->sc.nodes[node].disk);
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			sc_crash(&s->sc, node);
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			sc_start(&s->sc, node);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
		OK(dfs_stat(use(s, i < 3 ? 1 : 2), NULL, "d", &after));
		SC_CHECK(time_after(after.st_mtim, before.st_mtim));
	}
	OK(dfs_chmod(use(s, 0), s->dirs[0], "41", 0600));
	OK(dfs_stat(use(s, 1), NULL, "d", &before));
	SC_CHECK(ns_of_time(after.st_mtim) == ns_of_time(before.st_mtim));
	site_close(s);
}

static int
move_in(void *arg)
{
	dfs_obj_t *dir = arg;

	return dfs_move(dir->dfs, NULL, "late", dir, "late", NULL);
}

static int
late_stat(void *dfs)
{
	struct stat st;

	return dfs_stat(dfs, NULL, "late", &st);
}

/* A rename into the directory waits for a paused node, and a create overtakes it. */
static void
time_of_overtaken(uint64_t seed)
{
	struct site *s = site_open(seed, FEW);
	struct call moving = {.fn = move_in, .arg = s->dirs[0]};
	struct stat before, after;

	files_create(s, 0, 0, seed % 4 < 2 ? NAME_NR : 1);
	OK(dfs_move(use(s, 0), s->dirs[0], "0", NULL, "late", NULL));
	use(s, 2);
	host_delegate(&s->hosts[2], HOST_CACHES);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	for (uint32_t i = 0; i < 8; i++)
		OK(host_run(&s->hosts[2], late_stat, s->hosts[2].dfs));
	host_absent(&s->hosts[2], PAUSED, true);
	host_spawn(&s->hosts[0], &moving);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	files_create(s, 1, 100, 101);
	OK(dfs_stat(use(s, 1), NULL, "d", &before));
	listing_read(s->dirs[1], 64, (bool[NAMES_MAX]){0});
	SC_CHECK(!moving.done);
	host_absent(&s->hosts[2], PAUSED, false);
	OK(host_await(&s->hosts[0], &moving, 60));
	OK(dfs_stat(use(s, 1), NULL, "d", &after));
	SC_CHECK(time_after(after.st_mtim, before.st_mtim));
	site_close(s);
}

/* --- renames within a group --- */

static void
prepares_count(const struct sim_net_msg *msg, void *arg)
{
	*(uint32_t *)arg += msg->event == SIM_NET_SENT && sc_msg_has(msg, OPC_TX_PREPARE, 0);
}

static struct dir_group
group_of(const struct site *s, uint32_t name)
{
	const struct dfs_inode *dir = s->dirs[0]->inode;

	return dir_group_at(dir, dir_position(dir, name_of(name).text));
}

/* One mount has last seen the file under an earlier name, and another has a hint of its first. */
static void
followers_check(struct site *s, dfs_obj_t *known, const struct hint *hint)
{
	struct dfs_hints *hints;
	dfs_obj_t *found;

	OK(dfs_ostat(use(s, 1), known, &(struct stat){0}));
	hints = dfs_hints_create(use(s, 2));
	hint_remember(hints, hint);
	OK(dfs_lookup_number(hints, oid_ino(known->oid), &found));
	OK(dfs_release(found));
	dfs_hints_destroy(hints);
}

/* A group has two replicas, so its coordinator asks one other target. The directory has many groups
 * from the start, or widens after the first rename. */
static void
renamed_in_group(uint64_t seed)
{
	struct site *s = site_open(2 * seed, FEW);
	uint32_t name = 1001, prepare_nr, inside_nr = 0;
	struct dfs_entry e;
	struct dir_group last;
	struct hint hint;
	dfs_obj_t *known;

	if (seed % 2 == 0)
		dir_renew(s, OC_RP_2GX);
	use(s, 0);
	OK(file_create(s->dirs[0], 1000, 5000));
	OK(dfs_lookup_rel(use(s, 1), s->dirs[1], "1000", O_PATH, &known, NULL, NULL));
	e = inode_entry(known->inode);
	hint = hint_make(&e, s->dirs[1]->inode, "1000");
	OK(dfs_move(use(s, 0), s->dirs[0], "1000", s->dirs[0], name_of(name).text, NULL));
	files_create(s, 0, 0, NAME_NR);
	SC_CHECK(is_widened(s) == (seed % 2 != 0));
	sim_net_on_message(s->sc.sn, prepares_count, &prepare_nr);
	for (uint32_t i = 0; i < 100; i++) {
		const uint32_t old = name;
		struct dir_group from, to;

		if (sim_rand_below(s->sc.sim, 3) == 0 || i == 0)
			followers_check(s, known, &hint);
		name += 1 + sim_rand_below(s->sc.sim, 10);
		prepare_nr = 0;
		OK(dfs_move(use(s, 0), s->dirs[0], name_of(old).text, s->dirs[0],
			    name_of(name).text, NULL));
		from = group_of(s, old);
		to = group_of(s, name);
		if (same_oid(from.object, to.object) && from.number == to.number) {
			SC_CHECK(prepare_nr == 1);
			inside_nr += dir_group_nr(to.object) > 1;
		}
	}
	sim_net_on_message(s->sc.sn, NULL, NULL);
	SC_CHECK(inside_nr > 5);
	OK(dfs_remove(use(s, 0), s->dirs[0], name_of(name).text, false, NULL));
	last = group_of(s, name);
	for (struct dir_group g = {last.dir, last.object}; g.number < dir_group_nr(g.object);
	     g.number++) {
		struct place p;

		OK(place_header(s->hosts[0].dfs, g, oid_ino(known->oid), &p));
		SC_CHECK(entry_read(p.slot, DAOS_TX_NONE, NULL, &e) == ENOENT);
		place_put(s->hosts[0].dfs, &p);
	}
	SC_CHECK(dfs_ostat(use(s, 1), known, &(struct stat){0}) == ENOENT);
	OK(dfs_release(known));
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"outdated", outdated},
						 {"open_files", open_files},
						 {"rollback", rollback},
						 {"rank_down", rank_down},
						 {"race", race},
						 {"renamed_while_changed", renamed_while_changed},
						 {"renamed_while_written", renamed_while_written},
						 {"time_is_stored", time_is_stored},
						 {"time_of_overtaken", time_of_overtaken},
						 {"renamed_in_group", renamed_in_group},
						 {"budget", budget},
						 {"grows", grows},
						 {"grows_with_named_class", grows_with_named_class},
						 {"grows_at_level_10", grows_at_level_10},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
