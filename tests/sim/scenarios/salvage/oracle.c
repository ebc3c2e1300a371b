/* The files of the scenario, and which of them must survive: see salvage.h. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/dfs/migrate/migrate.h"
#include "client/object/obj_shards.h"
#include "cluster/map/map.h"
#include "salvage.h"

#define UNCERTAIN "/lost+found/uncertain-end"

enum { MIXED_NR = 40, GROWTH_CHUNKS = 5 };

static uint8_t expected[FILE_BYTES_MAX], got[FILE_BYTES_MAX];

/* A file that has grown has one byte at the end of each further chunk. */
static uint32_t
contents_make(const struct file *f)
{
	for (uint64_t off = 0; off < f->size; off += sizeof(off)) {
		const uint64_t word = (off + f->oid.hi) * 0x9e3779b97f4a7c15ull;

		memcpy(expected + off, &word, sizeof(word));
	}
	memset(expected + f->hole_from, 0, f->hole_to - f->hole_from);
	if (f->grown_size == 0)
		return f->size;
	memset(expected + f->size, 0, f->grown_size - f->size);
	for (uint32_t end = f->grown_size; end > f->size; end -= f->chunk)
		expected[end - 1] = 'g';
	return f->grown_size;
}

struct file *
file_of(struct site *s, daos_obj_id_t oid)
{
	struct file *f = s->files;

	while (!same_oid(f->oid, oid) && !same_oid(f->array, oid))
		SC_CHECK(++f < s->files + s->file_nr);
	return f;
}

/* After the repair, whatever has lost its name is called by its id. */
static char *
path_of(const struct site *s, const struct name *n, daos_obj_id_t oid, bool repaired, char *path)
{
	const struct dir *dir = &s->dirs[n->dir];

	if (n->text[0] == '\0')
		return strcpy(path, "");
	if (repaired && !n->survives) {
		sprintf(path, "/lost+found/" FOUND_DIR "/%" PRIu64 ".%" PRIu64, oid.hi, oid.lo);
		return path;
	}
	path_of(s, &dir->name, dir->oid, repaired, path);
	sprintf(path + strlen(path), "/%s", n->text);
	return path;
}

static int
dir_open(struct site *s, dfs_t *dfs, uint32_t idx, dfs_obj_t **ret_dir)
{
	char path[PATH_BYTES];

	path_of(s, &s->dirs[idx].name, s->dirs[idx].oid, false, path);
	return dfs_lookup(dfs, idx == 0 ? "/" : path, dfs->amode, ret_dir, NULL, NULL);
}

/* --- creating --- */

uint64_t
bulk_used(struct site *s, uint64_t *ret_total)
{
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};

	OK(daos_pool_query(s->process.poh, NULL, &info, NULL, NULL));
	*ret_total = info.pi_space.ps_space.s_total[DAOS_MEDIA_NVME];
	return *ret_total - info.pi_space.ps_space.s_free[DAOS_MEDIA_NVME];
}

static int
range_write(struct file *f, dfs_obj_t *obj, uint32_t from, uint32_t to)
{
	const uint32_t group_nr = daos_obj_id2grp_nr(f->oid);
	int rc = 0;

	for (uint32_t end; rc == 0 && from < to; from = end) {
		const uint32_t group = from / f->chunk % group_nr;

		end = MIN(to, (from / f->chunk + 1) * f->chunk);
		obj_groups_add(&f->used, group_nr, group, group, true);
		rc = io_buffer(obj->dfs, obj, expected + from, end - from, from, NULL, true, NULL);
	}
	return rc;
}

static void
shape_choose(struct site *s, struct file *f, bool large)
{
	static const uint32_t chunks[] = {64 << 10, 64 << 10, 40000, 128 << 10};
	const uint32_t kind = large ? 0 : 1 + roll(s, 11);

	f->chunk = chunks[large ? 0 : roll(s, 4)];
	if (large) {
		f->size = (1 + roll(s, 8)) * f->chunk - 1;
	} else if (kind <= 5) {
		f->size = kind == 1 ? 0 : 1 + roll(s, 2000);
	} else if (kind <= 8) {
		f->size = DFS_SMALL_MAX + 1 + roll(s, (kind - 5) * f->chunk);
	} else if (kind == 9) {
		f->size = (1 + roll(s, 3)) * f->chunk;
	} else if (kind == 10) { /* it looks like a file without holes, of half the chunk size */
		f->hole_from = f->chunk / 2;
		f->hole_to = f->chunk;
		f->size = f->hole_to + 1 + roll(s, 9000);
	} else {
		f->hole_from = 1 + roll(s, f->chunk - 1);
		f->hole_to = (2 + roll(s, 3)) * f->chunk;
		f->size = f->hole_to + 1 + roll(s, 9000);
	}
}

/* False: a target is full. */
static bool
file_create(struct site *s, dfs_obj_t **dirs, bool large)
{
	static const daos_oclass_id_t classes[][4] = {
	    {OC_SX, OC_SX, OC_S1, OC_RP_2G1}, {OC_EC_2P1GX, OC_RP_2GX, OC_RP_2G4, OC_RP_3G1}};
	const daos_oclass_id_t class = classes[s->rd_fac][roll(s, large ? 2 : 4)];
	struct file *f = &s->files[s->file_nr];
	dfs_obj_t *obj;
	int rc;

	*f = (struct file){.used = obj_groups_first(1)};
	f->names[0].dir = roll(s, 2) == 0 ? roll(s, DIR_NR) : roll(s, 2);
	sprintf(f->names[0].text, "f%u", s->file_nr);
	shape_choose(s, f, large);
	OK(dfs_open(s->dfs, dirs[f->names[0].dir], f->names[0].text, S_IFREG | 0640,
		    O_RDWR | O_CREAT,
		    class == OC_RP_2G4 && s->sc.conf.target_nr == 1 ? OC_RP_2G1 : class, f->chunk,
		    NULL, &obj));
	f->oid = f->array = obj->oid;
	contents_make(f);
	rc = range_write(f, obj, 0, f->hole_from);
	if (rc == 0)
		rc = range_write(f, obj, f->hole_to, f->size);
	SC_CHECK(rc == 0 || rc == ENOSPC);
	f->small = (inode_entry(obj->inode).flags & E_SMALL) != 0;
	if (rc == 0 && roll(s, 6) == 0) {
		f->names[1].dir = roll(s, DIR_NR);
		sprintf(f->names[1].text, "l%u", s->file_nr);
		OK(dfs_link(s->dfs, obj, dirs[f->names[1].dir], f->names[1].text));
	}
	OK(dfs_release(obj));
	if (rc != 0)
		OK(dfs_remove(s->dfs, dirs[f->names[0].dir], f->names[0].text, false, NULL));
	s->file_nr += rc == 0;
	return rc == 0;
}

struct migration {
	struct dfs_walk walk; /* the first member */
	struct site *site;
	struct dfs_migration m;
};

static enum dfs_walk_next
migration_visit(struct dfs_walk *w, struct dfs_found *at)
{
	struct migration *mig = (struct migration *)w;

	if (S_ISREG(at->st.st_mode) && file_of(mig->site, at->oid)->size > DFS_SMALL_MAX &&
	    roll(mig->site, 3) == 0)
		OK(dfs_migration_add(&mig->m, at));
	return DFS_WALK_ON;
}

static void
migration_done(struct dfs_migration *m, const struct dfs_migrated *file)
{
	SC_CHECK(file->rc == 0 || file->rc == EALREADY ||
		 file->rc == EBUSY); /* by its other name */
}

static bool
migration_goes_on(struct dfs_migration *m)
{
	return true;
}

static void
walk_fail(struct dfs_walk *w, const char *path, int rc)
{
	sc_fail_rc(__FILE__, __LINE__, path, rc);
}

void
files_migrate(struct site *s)
{
	struct migration mig = {{.visit = migration_visit, .fail = walk_fail},
				s,
				{.oclass = s->rd_fac == 0 && roll(s, 2) == 0 ? OC_S1 : OC_EC_2P1G1,
				 .chunk_bytes = (1ull + roll(s, 3)) << 16,
				 .done = migration_done,
				 .progress = migration_goes_on}};
	char path[PATH_BYTES];

	OK(dfs_migration_begin(s->dfs, &mig.m));
	OK(dfs_walk(s->dfs, s->dfs->root, "/", &mig.walk));
	OK(dfs_migration_end(&mig.m));
	for (struct file *f = s->files; f < s->files + s->file_nr; f++) {
		struct dfs_entry e;
		dfs_obj_t *obj;

		OK(dfs_lookup(s->dfs, path_of(s, f->names, f->oid, false, path), O_RDONLY, &obj,
			      NULL, NULL));
		e = inode_entry(obj->inode);
		OK(dfs_release(obj));
		if ((e.flags & E_MIGRATED) == 0)
			continue;
		f->array = entry_array(&e);
		f->chunk = mig.m.chunk_bytes;
		f->used = obj_groups_first(1);
	}
}

void
tree_create(struct site *s, uint32_t percent)
{
	const daos_oclass_id_t wide = s->rd_fac == 0 ? OC_SX : OC_RP_2GX;
	dfs_obj_t *dirs[DIR_NR];
	uint32_t full_nr = 0;
	uint64_t total;

	s->dfs->widen_names = 6;
	for (uint32_t i = 0; i < DIR_NR; i++) {
		struct dir *d = &s->dirs[i];

		*d = (struct dir){.name.dir = i > 0 ? roll(s, i) : 0};
		if (i > 0) {
			sprintf(d->name.text, "d%u", i);
			OK(dfs_mkdir(s->dfs, dirs[d->name.dir], d->name.text, 0755,
				     roll(s, 4) == 0 ? wide : 0));
		}
		OK(dir_open(s, s->dfs, i, &dirs[i]));
		d->oid = dirs[i]->oid;
	}
	s->file_nr = 0;
	for (uint32_t i = 0; i < MIXED_NR; i++)
		file_create(s, dirs, false);
	if (roll(s, 2) == 0)
		files_migrate(s);
	while (s->file_nr < FILES_MAX && full_nr < 8 &&
	       bulk_used(s, &total) * 100 / percent < total)
		full_nr += !file_create(s, dirs, true);
	for (uint32_t i = 0; i < DIR_NR; i++)
		OK(dfs_release(dirs[i]));
}

/* --- the oracle --- */

bool
dkey_survives(struct site *s, daos_obj_id_t oid, const void *dkey, size_t len)
{
	struct obj_shards *all;
	uint32_t group, lost_nr = 0;
	daos_handle_t oh;

	if (s->has_remains && daos_obj_id2type(oid) != DAOS_OT_ARRAY_BYTE)
		return true;
	OK(object_open(s->dfs, oid, &oh));
	OK(dc_obj_shards(oh, &all));
	group = place_dkey_group(oid, &(struct oclass_shape){.group_nr = all->group_nr}, dkey, len);
	for (uint32_t m = 0; m < all->group_size; m++)
		lost_nr += s->lost_ranks >> all->shard[group * all->group_size + m].rank & 1;
	free(all);
	OK(daos_obj_close(oh, NULL));
	return lost_nr <= class_failures(daos_obj_id2class(oid));
}

static bool
chunk_survives(struct site *s, const struct file *f, uint32_t idx)
{
	return dkey_survives(s, f->array, &(uint64_t){idx + 1}, sizeof(uint64_t));
}

static void
name_judge(struct site *s, dfs_obj_t **dirs, struct name *n)
{
	if (n->text[0] == '\0')
		return;
	n->survives = dkey_survives(s, slot_object(slot_in(dirs[n->dir]->inode, n->text)), n->text,
				    strlen(n->text));
	s->dirs[n->dir].damaged |= !n->survives;
}

static enum fate
fate_of(struct site *s, const struct file *f)
{
	bool has_data = true, has_groups = true, has_gap = false;

	if (f->small || (f->size == 0 && !f->inode_survives))
		return f->inode_survives ? OUTCOME_INTACT : OUTCOME_LOST;
	for (uint32_t i = 0; i < obj_groups_nr(&f->used); i++)
		has_groups &= chunk_survives(s, f, obj_groups_at(&f->used, i));
	if (has_groups)
		return OUTCOME_INTACT;
	if (f->hole_to != 0)
		return FATE_UNDECIDABLE;
	for (uint32_t i = 0; i == 0 || i * f->chunk < f->size; i++) {
		has_gap |= !has_data && chunk_survives(s, f, i);
		has_data &= chunk_survives(s, f, i);
	}
	if (!has_data)
		return has_gap || !chunk_survives(s, f, 0) ? OUTCOME_LOST : FATE_UNDECIDABLE;
	return FATE_UNCERTAIN_END;
}

void
oracle_judge(struct site *s)
{
	dfs_obj_t *dirs[DIR_NR];

	for (uint32_t i = 0; i < DIR_NR; i++) {
		OK(dir_open(s, s->dfs, i, &dirs[i]));
		OK(dir_anchor_of(dirs[i]->inode, "x", &(daos_anchor_t){0})); /* for its layout */
		name_judge(s, dirs, &s->dirs[i].name);
	}
	for (struct file *f = s->files; f < s->files + s->file_nr; f++) {
		name_judge(s, dirs, &f->names[0]);
		name_judge(s, dirs, &f->names[1]);
		f->inode_survives =
		    f->names[1].text[0] == '\0'
			? f->names[0].survives
			: dkey_survives(s, side_oid(s->dfs->super_oid, f->oid), "i", 1);
		f->fate = fate_of(s, f);
	}
	for (uint32_t i = 0; i < DIR_NR; i++)
		OK(dfs_release(dirs[i]));
}

/* --- checking --- */

/* The file must have the right contents, unless it gives an error. */
static int
file_compare(dfs_t *dfs, const char *path, const struct file *f, bool may_be_short)
{
	daos_size_t len = 0;
	dfs_obj_t *obj;
	struct stat st;
	int rc = dfs_lookup(dfs, path, O_RDONLY | O_NOATIME, &obj, NULL, &st);

	if (rc != 0)
		return rc;
	SC_CHECK(st.st_size == contents_make(f) || (may_be_short && st.st_size < f->size));
	if (st.st_size > 0)
		rc = io_buffer(dfs, obj, got, st.st_size, 0, &len, false, NULL);
	SC_CHECK(rc != 0 || (len == (size_t)st.st_size && memcmp(got, expected, len) == 0));
	OK(dfs_release(obj));
	return rc;
}

static int
listing_result(struct site *s, dfs_t *dfs, uint32_t idx)
{
	daos_anchor_t anchor = {0};
	struct dirent names[16];
	dfs_obj_t *dir;
	int rc = dir_open(s, dfs, idx, &dir);

	if (rc != 0)
		return rc;
	while (rc == 0 && !daos_anchor_is_eof(&anchor))
		rc = dfs_readdir(dfs, dir, &anchor, &(uint32_t){16}, names);
	OK(dfs_release(dir));
	return rc;
}

void
damage_check(struct site *s, dfs_t *dfs)
{
	char path[PATH_BYTES];

	for (uint32_t i = 0; i < DIR_NR; i++)
		SC_CHECK(!s->dirs[i].damaged || listing_result(s, dfs, i) == EIO);
	for (const struct file *f = s->files; f < s->files + MIN(s->file_nr, MIXED_NR); f++) {
		int rc = file_compare(dfs, path_of(s, f->names, f->oid, false, path), f, false);

		SC_CHECK(rc == 0 || rc == EIO);
	}
}

static bool
path_is_right(const struct site *s, const struct file *f, const struct dfs_found *at)
{
	static const struct name lost = {.text = "lost"};
	const bool may_lack_name =
	    !f->inode_survives || !(f->names[0].survives || f->names[1].survives);
	const struct name *names[] = {&f->names[0], &f->names[1], &lost};
	char path[PATH_BYTES];

	if ((strncmp(at->path, UNCERTAIN, strlen(UNCERTAIN)) != 0) != (f->fate == OUTCOME_INTACT))
		return false;
	for (uint32_t i = 0; i < 3; i++) {
		if (names[i] == &lost ? !may_lack_name : !names[i]->survives)
			continue;
		path_of(s, names[i], f->inode_survives ? f->oid : f->array, true, path);
		if (f->fate == OUTCOME_INTACT ? strcmp(path, at->path) == 0
					      : strcmp(basename(path), at->name) == 0)
			return true;
	}
	return false;
}

struct search {
	struct dfs_walk walk; /* the first member */
	struct site *site;
};

static enum dfs_walk_next
survivor_visit(struct dfs_walk *w, struct dfs_found *at)
{
	struct site *s = ((struct search *)w)->site;
	struct file *f;

	if (S_ISDIR(at->st.st_mode))
		return DFS_WALK_ON;
	f = file_of(s, at->oid);
	if (f->fate == OUTCOME_LOST || !path_is_right(s, f, at))
		sc_fail(__FILE__, __LINE__, at->path);
	SC_CHECK(at->st.st_mode == (S_IFREG | (f->inode_survives ? 0640 : 0600)));
	OK(file_compare(s->dfs, at->path, f, f->fate == FATE_UNDECIDABLE));
	snprintf(f->path, sizeof(f->path), "%s", at->path);
	f->nlink = at->st.st_nlink;
	f->found_nr++;
	return DFS_WALK_ON;
}

void
survivors_check(struct site *s)
{
	struct search search = {{.measure_dirs = true, .visit = survivor_visit, .fail = walk_fail},
				s};
	struct file *end = s->files + s->file_nr;

	for (struct file *f = s->files; f < end; f++)
		f->found_nr = 0;
	OK(dfs_walk(s->dfs, s->dfs->root, "/", &search.walk));
	for (struct file *f = s->files; f < end; f++) {
		const uint32_t name_nr = f->names[0].survives + f->names[1].survives;

		if (f->found_nr == 0 &&
		    (f->fate == OUTCOME_INTACT || f->fate == FATE_UNCERTAIN_END))
			sc_fail(__FILE__, __LINE__, f->names[0].text);
		SC_CHECK(f->found_nr == f->nlink);
		SC_CHECK(f->found_nr == 0 || !f->inode_survives || f->found_nr == MAX(name_nr, 1));
	}
}

void
survivors_grow(struct site *s)
{
	for (struct file *f = s->files; f < s->files + s->file_nr; f++) {
		dfs_obj_t *obj;

		if (f->found_nr == 0 || f->fate == FATE_UNDECIDABLE)
			continue;
		OK(dfs_lookup(s->dfs, f->path, O_RDWR, &obj, NULL, NULL));
		f->grown_size = (f->size / f->chunk + GROWTH_CHUNKS) * f->chunk;
		for (uint32_t end = f->grown_size; end > f->size; end -= f->chunk)
			OK(io_buffer(s->dfs, obj, "g", 1, end - 1, NULL, true, NULL));
		OK(dfs_release(obj));
	}
}

void
tree_remove(struct site *s)
{
	struct dirent name;
	uint32_t nr;

	for (struct file *f = s->files; f < s->files + s->file_nr; f++) {
		char dir_path[PATH_BYTES];
		dfs_obj_t *dir;

		if (f->found_nr == 0)
			continue;
		strrchr(strcpy(dir_path, f->path), '/')[1] = '\0';
		sprintf(name.d_name, "renamed-%s", f->names[0].text);
		OK(dfs_lookup(s->dfs, dir_path, O_RDWR, &dir, NULL, NULL));
		OK(dfs_move(s->dfs, dir, basename(f->path), dir, name.d_name, NULL));
		OK(dfs_release(dir));
	}
	for (daos_anchor_t anchor = {0}; !daos_anchor_is_eof(&anchor);) {
		nr = 1;
		OK(dfs_readdir(s->dfs, s->dfs->root, &anchor, &nr, &name));
		if (nr > 0)
			OK(dfs_remove(s->dfs, NULL, name.d_name, true, NULL));
	}
}
