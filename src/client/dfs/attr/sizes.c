/*
 * Measuring many files with one request for each target. That covers only the plain case, a file of
 * less than a chunk that nobody is moving or delaying. stat.c measures all others.
 */
#include <daos/common.h>

#include "base/cleanup.h"
#include "client/dfs/attr/attr.h"
#include "client/dfs/inode/holes.h"
#include "client/object/multi/multi_size.h"

constexpr uint32_t PROBES_AT_ONCE = 32;
constexpr uint32_t AHEAD_NR = 128;
constexpr uint32_t BATCH_MIN = 8; /* fewer share few targets, and may all be too long */

struct measuring {
	uint32_t nr, next;
	struct measured_file {
		uint32_t idx; /* among the caller's */
		struct dfs_inode *inode;
		struct generation_probe probe;
	} v[];
};

static bool
is_plain(const struct dfs_entry *e)
{
	return S_ISREG(e->mode) &&
	       (e->flags & (E_SMALL | E_LINK | E_DELAYED | E_MIGRATING | E_MIGRATED)) == 0;
}

static bool
inode_is_plain(struct dfs_inode *inode)
{
	const struct dfs_entry e = inode_entry(inode);

	return is_plain(&e) && !delay_hides_holes(inode->dfs, inode);
}

static int
probes_run(void *arg, uint32_t worker)
{
	struct measuring *s = arg;

	while (s->next < s->nr) {
		struct measured_file *f = &s->v[s->next++];

		f->probe = generation_probe(f->inode);
	}
	return 0;
}

/* Drop the files that need no request, or one of their own. */
static void
files_choose(struct measuring *s, daos_obj_id_t *ret_oids)
{
	uint32_t nr = 0;

	for (struct measured_file *f = s->v; f < s->v + s->nr; f++) {
		if (!inode_is_plain(f->inode) || measure_is_known(f->inode, f->probe)) {
			inode_put(f->inode->dfs, f->inode);
			continue;
		}
		ret_oids[nr] = f->inode->oid;
		s->v[nr++] = *f;
	}
	s->nr = nr;
}

/* A file of a whole chunk may be what is left of one that is being freed. */
static bool
size_note(const struct measured_file *f, struct dc_array_size size, uint64_t asked_ns)
{
	struct dfs_inode *inode = f->inode;

	if (size.bytes == 0 || !inode_is_plain(inode) ||
	    size.bytes >= chunk_for_new(inode->dfs, nullptr, inode_entry(inode).chunk_size))
		return false;
	measure_note(
	    inode, f->probe,
	    (struct measure){
		.size = size.bytes, .changed = size.changed, .chunk_nr = 1, .asked_ns = asked_ns});
	return true;
}

void
files_measure(struct dfs_inode *dir, const struct dirent *dirs, const struct dfs_entry *entries,
	      uint32_t nr, uint64_t began_ns, struct dfs_inode **ret_inodes)
{
	struct sighting seen = {.at = AT_NAME, .dir = dir, .began_ns = began_ns};
	dfs_t *dfs = dir->dfs;
	CLEANUP(freep)
	struct measuring *s = calloc(1, sizeof(*s) + nr * sizeof(s->v[0]));
	CLEANUP(freep)
	daos_obj_id_t *oids = calloc(nr, sizeof(*oids));
	CLEANUP(freep)
	struct dc_array_size *sizes = calloc(nr, sizeof(*sizes));
	uint64_t asked_ns;

	if (s == nullptr || oids == nullptr || sizes == nullptr)
		return;
	for (uint32_t i = 0; i < nr; i++) {
		struct dfs_entry e = entries[i];

		seen.name = dirs[i].d_name;
		if (is_plain(&e) &&
		    inode_of_entry(dfs, &e, &seen, nullptr, &s->v[s->nr].inode) == 0)
			s->v[s->nr++].idx = i;
	}
	if (dfs->delegs != nullptr && s->nr > 0)
		(void)together(min(s->nr, PROBES_AT_ONCE), probes_run, s);
	files_choose(s, oids);
	asked_ns = mono_ns();
	if (s->nr >= BATCH_MIN)
		dc_array_multi_size(dfs->coh, oids, s->nr, sizes);
	for (uint32_t i = 0; i < s->nr; i++) {
		if (size_note(&s->v[i], sizes[i], asked_ns))
			ret_inodes[s->v[i].idx] = s->v[i].inode;
		else
			inode_put(dfs, s->v[i].inode);
	}
}

/* The size is kept in the inode, where the mount's own writes outdate it. */
void
files_measure_ahead(struct dfs_inode *inode)
{
	CLEANUP(freep)
	struct {
		struct dirent dirs[AHEAD_NR];
		struct dfs_entry entries[AHEAD_NR];
	} *page = malloc(sizeof(*page));
	struct dfs_inode *measured[AHEAD_NR] = {};
	const uint64_t began_ns = mono_ns();
	char name[DFS_MAX_NAME + 1];
	struct dfs_inode *dir = inode_parent(inode, name);
	dfs_t *dfs = inode->dfs;
	uint32_t nr = 0;

	if (page != nullptr && dir != nullptr)
		nr = delegs_sizes_ahead(dir, name, page->dirs, page->entries, AHEAD_NR);
	if (nr > 1)
		files_measure(dir, page->dirs, page->entries, nr, began_ns, measured);
	for (uint32_t i = 0; i < nr; i++)
		if (measured[i] != nullptr)
			inode_put(dfs, atomic_exchange(
					   &dfs->examined[dfs->examined_nr++ % DFS_EXAMINED_NR],
					   measured[i]));
	inode_put(dfs, dir);
}
