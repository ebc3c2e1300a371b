/*
 * Changing a manifest. A batch becomes a new table, which is merged with the tables before it that
 * are not much larger. A record is therefore rewritten a logarithmic number of times.
 */
#include <errno.h>
#include <stdlib.h>

#include "base/compare.h"
#include "mover/backup/state.h"
#include "mover/manifest/manifest_internal.h"

enum { SYNCED_FILES_MAX = 8 }; /* for more, one sync of the file system is faster */

static int
file_store(struct manifest *m, const struct codec_wr *w, uint64_t *ret_id)
{
	char name[MANIFEST_NAME_SIZE];

	if (codec_wr_err(w) != 0)
		return ENOMEM;
	*ret_id = hash_bytes(w->base, w->len, 0);
	return state_file_write(&m->dir, manifest_file_name(*ret_id, name),
				(struct fs_range){.buf = w->base, .len = w->len},
				++m->written_nr <= SYNCED_FILES_MAX);
}

struct writer {
	struct manifest *m;
	uint32_t table_idx; /* the new table replaces those from here on */
	struct table table;
	struct codec_wr page;
};

static int
page_end(struct writer *w)
{
	int rc = file_store(w->m, &w->page, &w->table.pages[w->table.page_nr - 1].id);

	w->page.len = 0;
	return rc;
}

static int
writer_add(void *arg, const struct record *r)
{
	struct writer *w = arg;

	if (r->type == 0 && w->table_idx == 0)
		return 0;
	if (w->page.len == 0 && table_append(&w->table, 0, r->dir, r->name) != 0)
		return ENOMEM;
	record_encode(&w->page, r);
	w->table.record_nr++;
	return w->page.len >= MANIFEST_PAGE_BYTES || codec_wr_err(&w->page) != 0 ? page_end(w) : 0;
}

static int
writer_end(struct writer *w, int rc)
{
	struct manifest *m = w->m;

	if (rc == 0 && w->page.len > 0)
		rc = page_end(w);
	codec_wr_fini(&w->page);
	while (rc == 0 && m->table_nr > w->table_idx)
		table_fini(&m->tables[--m->table_nr]);
	if (rc == 0 && w->table.page_nr > 0)
		m->tables[m->table_nr++] = w->table;
	else
		table_fini(&w->table);
	return rc;
}

/* A record of a batch. */
struct place {
	uint64_t dir;
	const uint8_t *start;
	const void *name;
	size_t name_len;
};

static int
place_key_cmp(const struct place *x, const struct place *y)
{
	int order;

	if (x->dir != y->dir)
		return x->dir < y->dir ? -1 : 1;
	order = memcmp(x->name, y->name, x->name_len < y->name_len ? x->name_len : y->name_len);
	return order != 0 ? order : (int)x->name_len - (int)y->name_len;
}

static int
place_cmp(const void *a, const void *b)
{
	const struct place *x = a, *y = b;
	const int order = place_key_cmp(x, y);

	return order != 0 ? order : (x->start > y->start) - (x->start < y->start);
}

static int
batch_store(struct manifest *m, const struct batch *b)
{
	struct place *v = codec_wr_err(&b->bytes) == 0 ? calloc(b->nr, sizeof(*v)) : NULL;
	struct writer w = {.m = m, .table_idx = m->table_nr};
	struct codec_rd rd;
	struct record r;
	int rc = 0;

	if (v == NULL)
		return ENOMEM;
	codec_rd_init(&rd, b->bytes.base, b->bytes.len);
	for (uint64_t i = 0; i < b->nr; i++) {
		struct codec_rd key = rd;

		v[i].start = rd.p;
		v[i].dir = codec_rd_u64(&key);
		v[i].name = codec_rd_blob(&key, NAME_MAX, &v[i].name_len);
		record_decode(&rd, &r);
	}
	qsort(v, b->nr, sizeof(*v), place_cmp);
	codec_wr_init(&w.page, 0);
	for (uint64_t i = 0; rc == 0 && i < b->nr; i++) {
		rd.p = v[i].start;
		record_decode(&rd, &r);
		if (i + 1 == b->nr || place_key_cmp(&v[i], &v[i + 1]) != 0)
			rc = writer_add(&w, &r);
	}
	free(v);
	return writer_end(&w, rc);
}

int
manifest_add(struct manifest *m, const struct batch *b)
{
	struct writer w = {.m = m};
	int rc = b->nr > 0 ? batch_store(m, b) : 0;
	uint64_t nr;

	if (rc != 0 || m->table_nr < 2)
		return rc;
	w.table_idx = m->table_nr - 1;
	nr = m->tables[w.table_idx].record_nr;
	while (w.table_idx > 0 &&
	       (m->tables[w.table_idx - 1].record_nr <= 2 * nr || w.table_idx == TABLES_MAX))
		nr += m->tables[--w.table_idx].record_nr;
	if (w.table_idx == m->table_nr - 1)
		return 0;
	codec_wr_init(&w.page, 0);
	return writer_end(&w, tables_each(m, w.table_idx, NULL, "", writer_add, &w));
}

static void
table_encode(struct codec_wr *w, const struct table *t)
{
	codec_wr_varint(w, t->record_nr);
	codec_wr_varint(w, t->page_nr);
	for (uint64_t i = 0; i < t->page_nr; i++) {
		codec_wr_u64(w, t->pages[i].id);
		codec_wr_u64(w, t->pages[i].dir);
		codec_wr_str(w, t->pages[i].name);
	}
}

int
manifest_save(struct manifest *m, uint64_t *ret_id)
{
	struct codec_wr w;
	int rc;

	codec_wr_init(&w, 0);
	codec_wr_varint(&w, MANIFEST_VERSION);
	codec_wr_varint(&w, m->table_nr);
	for (uint32_t i = 0; i < m->table_nr; i++)
		table_encode(&w, &m->tables[i]);
	for (uint32_t i = 0; i < m->notes.nr; i++) {
		codec_wr_varint(&w, m->notes.v[i].kind);
		codec_wr_str(&w, m->notes.v[i].text);
	}
	rc = file_store(m, &w, &m->id);
	codec_wr_fini(&w);
	if (rc == 0 && m->written_nr > SYNCED_FILES_MAX)
		rc = fs_sync_all(&m->dir);
	if (rc == 0)
		*ret_id = m->id;
	return rc;
}

/* --- files that are no longer needed --- */

struct ids {
	uint64_t *v;
	size_t nr;
};

static int
file_sweep(const struct fs_level *l, struct fs_entry *e)
{
	const struct ids *needed = l->visitor->arg;
	const uint64_t id = strtoull(e->name, NULL, 16);

	if (bsearch(&id, needed->v, needed->nr, sizeof(id), compare_u64) == NULL)
		fs_unlink(&l->dir, e->name); /* or else the next sweep does */
	return 0;
}

int
manifest_sweep(const struct manifest *m)
{
	struct ids needed = {0};
	size_t nr = 1;
	int rc;

	for (uint32_t i = 0; i < m->table_nr; i++)
		nr += m->tables[i].page_nr;
	needed.v = calloc(nr, sizeof(*needed.v));
	if (needed.v == NULL)
		return ENOMEM;
	needed.v[needed.nr++] = m->id;
	for (uint32_t i = 0; i < m->table_nr; i++)
		for (uint64_t k = 0; k < m->tables[i].page_nr; k++)
			needed.v[needed.nr++] = m->tables[i].pages[k].id;
	qsort(needed.v, nr, sizeof(*needed.v), compare_u64);
	rc = fs_walk(&m->dir, NULL, &(struct fs_visitor){.look = file_sweep, .arg = &needed});
	free(needed.v);
	return rc;
}
