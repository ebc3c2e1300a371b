/*
 * Reading a directory's first entries and its time in the round trip that gets its delegation. The
 * request for a delegation is called GET.
 *
 * The reads follow the GET to the same target, and carry NOTE_COVERED. The target serves them only
 * if it has granted that GET, so their answers are as good as later ones. It recalls nothing for
 * them.
 */
#include "client/dfs/delegation/table.h"

struct first_page {
	struct dfs_inode *dir;
	struct dc_deleg *deleg;
	uint64_t change_nr, stamp_ns;
	uint32_t map_ver;
	int get_rc;
	bool has_page, has_stamp;
	struct page page;
};

/* The reads are of no use for a directory that this mount has made, nor for one that it has cached
 * before, because that copy is usually still right. */
struct first_page *
first_page_create(struct delegs *r, const struct cached *c, struct dfs_inode *dir)
{
	struct first_page *p;

	if (!oid_is_dir(c->oid) || dir_group_nr(c->oid) != 1 || c->state != DELEG_NONE ||
	    c->version != 0 || c->wide || c->born_ns != 0 || c->busy_nr > 0 ||
	    c->seq > r->stored_seq || (p = malloc(sizeof(*p))) == NULL)
		return NULL;
	p->dir = dir;
	p->change_nr = c->change_nr;
	p->get_rc = -DER_NOMEM;
	p->has_page = p->has_stamp = false;
	p->page.anchor = (daos_anchor_t){0};
	p->page.nr = PAGE_NR;
	return p;
}

static int
page_read(void *arg)
{
	struct first_page *p = arg;
	struct page *page = &p->page;

	return dir_entries_read(p->dir, &page->anchor, &page->nr, page->dirs, page->entries);
}

static int
stamp_read(void *arg)
{
	struct first_page *p = arg;

	return dir_stamps_read(p->dir->dfs, p->dir->oid, &p->stamp_ns);
}

/* Run a read with NOTE_COVERED. Returns whether it has succeeded. */
static bool
covered_run(struct first_page *p, dc_job_fn_t fn)
{
	struct dc_note note = {
	    .m = {.user = p->deleg->user, .flags = NOTE_COVERED, .grant = p->deleg->grant},
	    .oid = p->dir->oid};

	return dc_noted(&note, fn, p) == 0 && note.sent;
}

static int
part_ask(void *arg, uint32_t i)
{
	struct first_page *p = arg;

	if (i == 0)
		p->get_rc = dc_right_get(p->dir->dfs->coh, p->dir->oid, p->deleg);
	else if (i == 1)
		p->has_page = covered_run(p, page_read);
	else
		p->has_stamp = covered_run(p, stamp_read);
	return 0;
}

int
first_page_ask(struct first_page *p, struct dc_deleg *deleg)
{
	p->deleg = deleg;
	p->map_ver = dc_map_version(p->dir->dfs->coh);
	(void)together(3, part_ask, p);
	return p->get_rc;
}

/* If the pool map has changed, a repeated GET may have gone to another target than the reads. */
bool
first_page_is_current(const struct first_page *p, const struct cached *c)
{
	return p != NULL && p->get_rc == 0 && c->change_nr == p->change_nr &&
	       p->deleg->map_ver == p->map_ver && !p->deleg->wide;
}

void
first_page_note(struct delegs *r, struct cached *c, const struct first_page *p)
{
	if (p->has_page)
		(void)page_add(r, c, &p->page);
	if (p->has_stamp) {
		c->stamp_ns = max(c->stamp_ns, p->stamp_ns);
		c->stamp_known = true;
	}
}
