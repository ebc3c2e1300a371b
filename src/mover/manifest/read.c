/* Reading a manifest. The index stays in memory, and pages pass through a cache. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/bisect.h"
#include "mover/backup/state.h"
#include "mover/manifest/manifest_internal.h"
#include "client/lib/for_dfs.h"

enum { INDEX_BYTES_MAX = 1 << 30, RECORD_BYTES_MIN = 23 };

const char *
manifest_file_name(uint64_t id, char name[MANIFEST_NAME_SIZE])
{
	snprintf(name, MANIFEST_NAME_SIZE, "%016" PRIx64, id);
	return name;
}

/* Record an error of the manifest, unless there is one already. A missing or malformed file becomes
 * EUCLEAN. */
static int
failed(struct manifest *m, int rc)
{
	if (rc == ENOENT || rc == ENOTDIR || rc == EBADMSG)
		rc = EUCLEAN;
	if (rc != 0 && m->error == 0)
		m->error = rc;
	return rc;
}

int
manifest_error(const struct manifest *m)
{
	return m != NULL ? m->error : 0;
}

static int
file_load(const struct manifest *m, uint64_t id, uint64_t max_bytes, struct fs_range *ret)
{
	char name[MANIFEST_NAME_SIZE];
	int rc = state_file_read(&m->dir, manifest_file_name(id, name), max_bytes, ret);

	return rc == 0 && hash_bytes(ret->buf, ret->len, 0) != id ? EUCLEAN : rc;
}

/* --- pages --- */

static void
page_put(struct page *p)
{
	if (p != NULL && --p->ref_nr == 0) {
		free(p->bytes.buf);
		free(p);
	}
}

static int
page_load(struct manifest *m, uint64_t id, struct page **ret)
{
	const size_t off_nr = MANIFEST_PAGE_BYTES / RECORD_BYTES_MIN + 1;
	struct page *p = calloc(1, sizeof(*p) + off_nr * sizeof(*p->offs));
	struct codec_rd rd;
	struct record r;
	int rc;

	if (p == NULL)
		return ENOMEM;
	p->ref_nr = 1;
	p->id = id;
	rc = file_load(m, id, 2ULL * MANIFEST_PAGE_BYTES, &p->bytes);
	if (rc == 0)
		codec_rd_init(&rd, p->bytes.buf, p->bytes.len);
	while (rc == 0 && codec_rd_left(&rd) > 0) {
		const uint64_t off = p->bytes.len - codec_rd_left(&rd);

		record_decode(&rd, &r);
		if (rd.err != 0 || off >= MANIFEST_PAGE_BYTES ||
		    (r.dir != 0 && !name_is_safe(r.name)))
			rc = EUCLEAN;
		else
			p->offs[p->nr++] = (uint16_t)off;
	}
	if (rc == 0)
		*ret = p;
	else
		page_put(p);
	return rc;
}

/* Get a page of a table, from the cache if possible. The pages of a table have neighbouring slots
 * there, so those of one directory do not evict each other. */
static int
page_get(struct manifest *m, const struct table *t, uint64_t idx, bool caches, struct page **ret)
{
	struct page **slot = &m->cache[(t->pages[0].id + idx) % CACHED_PAGES], *p = NULL;
	int rc = 0;

	pthread_mutex_lock(&m->lock);
	if (*slot != NULL && (*slot)->id == t->pages[idx].id) {
		p = *slot;
		p->ref_nr++;
	}
	pthread_mutex_unlock(&m->lock);
	if (p == NULL && (rc = page_load(m, t->pages[idx].id, &p)) == 0 && caches) {
		p->ref_nr++;
		pthread_mutex_lock(&m->lock);
		page_put(*slot);
		*slot = p;
		pthread_mutex_unlock(&m->lock);
	}
	*ret = p;
	return failed(m, rc);
}

static void
page_record(const struct page *p, uint32_t idx, struct record *ret)
{
	struct codec_rd rd;

	codec_rd_init(&rd, (uint8_t *)p->bytes.buf + p->offs[idx], p->bytes.len - p->offs[idx]);
	record_decode(&rd, ret);
}

/* --- tables --- */

int
table_append(struct table *t, uint64_t id, uint64_t dir, const char *name)
{
	struct page_ref *pages = reallocarray(t->pages, t->page_nr + 1, sizeof(*pages));

	if (pages == NULL)
		return ENOMEM;
	t->pages = pages;
	pages[t->page_nr] = (struct page_ref){.id = id, .dir = dir, .name = strdup(name)};
	return pages[t->page_nr++].name != NULL ? 0 : ENOMEM;
}

void
table_fini(struct table *t)
{
	for (uint64_t i = 0; i < t->page_nr; i++)
		free(t->pages[i].name);
	free(t->pages);
	*t = (struct table){0};
}

struct reader {
	struct manifest *m;
	const struct table *table;
	bool caches;
	struct page *page; /* NULL at the end */
	uint64_t page_idx;
	uint32_t idx;
	struct record record;
};

static int
reader_move(struct reader *r, uint32_t idx)
{
	int rc = 0;

	r->idx = idx;
	if (idx == r->page->nr) {
		page_put(r->page);
		r->page = NULL;
		r->idx = 0;
		if (++r->page_idx < r->table->page_nr)
			rc = page_get(r->m, r->table, r->page_idx, r->caches, &r->page);
	}
	if (r->page != NULL)
		page_record(r->page, r->idx, &r->record);
	return rc;
}

static bool
record_is_below(struct reader *r, uint64_t idx, uint64_t dir, const char *name)
{
	page_record(r->page, (uint32_t)idx, &r->record);
	return key_cmp(r->record.dir, r->record.name, dir, name) < 0;
}

/* Move the reader to the first record whose key is not below this one. */
static int
reader_seek(struct reader *r, uint64_t dir, const char *name)
{
	const struct page_ref *refs = r->table->pages;
	uint64_t idx;
	int rc;

	r->page_idx =
	    BISECT(i, 1, r->table->page_nr, key_cmp(refs[i].dir, refs[i].name, dir, name) <= 0) - 1;
	rc = page_get(r->m, r->table, r->page_idx, r->caches, &r->page);
	if (r->page == NULL)
		return rc;
	idx = BISECT(i, 0, r->page->nr, record_is_below(r, i, dir, name));
	return reader_move(r, (uint32_t)idx);
}

static int
reader_cmp(const struct reader *r, uint64_t dir, const char *name)
{
	return r->page == NULL ? 1 : key_cmp(r->record.dir, r->record.name, dir, name);
}

bool
manifest_find(struct manifest *m, uint64_t dir, const char *name, struct record *ret)
{
	for (uint32_t i = m->table_nr; i-- > 0;) {
		struct reader r = {.m = m, .table = &m->tables[i], .caches = true};
		const int rc = reader_seek(&r, dir, name), order = reader_cmp(&r, dir, name);

		page_put(r.page);
		if (rc != 0)
			return false;
		if (order == 0) {
			*ret = r.record;
			return ret->type != 0;
		}
	}
	return false;
}

/* Take the lowest key out of all readers. Returns ENODATA if none is left. */
static int
readers_next(struct reader *v, uint32_t nr, struct record *ret)
{
	const struct record *low = NULL;
	int rc = 0;

	for (uint32_t i = 0; i < nr; i++)
		if (v[i].page != NULL &&
		    (low == NULL || reader_cmp(&v[i], low->dir, low->name) <= 0))
			low = &v[i].record;
	if (low == NULL)
		return ENODATA;
	*ret = *low;
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		if (reader_cmp(&v[i], ret->dir, ret->name) == 0)
			rc = reader_move(&v[i], v[i].idx + 1);
	return rc == ENODATA ? EUCLEAN : rc;
}

int
tables_each(struct manifest *m, uint32_t first, const uint64_t *dir, const char *name,
	    int (*fn)(void *arg, const struct record *r), void *arg)
{
	const uint32_t nr = m->table_nr - first;
	struct reader *v = calloc(nr + 1, sizeof(*v));
	struct record r;
	int rc = 0;

	if (v == NULL)
		return failed(m, ENOMEM);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		v[i] =
		    (struct reader){.m = m, .table = &m->tables[first + i], .caches = dir != NULL};
		rc = reader_seek(&v[i], dir != NULL ? *dir : 0, name);
	}
	while (rc == 0) {
		const int next_rc = readers_next(v, nr, &r);

		if (next_rc == ENODATA || (next_rc == 0 && dir != NULL && r.dir != *dir))
			break;
		rc = next_rc != 0 || (dir != NULL && r.type == 0) ? next_rc : fn(arg, &r);
	}
	for (uint32_t i = 0; i < nr; i++)
		page_put(v[i].page);
	free(v);
	return rc;
}

int
manifest_each(struct manifest *m, uint64_t dir, int (*fn)(void *arg, const struct record *r),
	      void *arg)
{
	return tables_each(m, 0, &dir, "", fn, arg);
}

struct names {
	const char *after;
	struct fs_entry *entries;
	uint32_t nr;
};

static int
name_take(void *arg, const struct record *r)
{
	struct names *n = arg;

	if (strcmp(r->name, n->after) == 0)
		return 0;
	n->entries[n->nr] =
	    (struct fs_entry){.st = {.st_mode = r->type, .st_size = (off_t)r->size}};
	memcpy(n->entries[n->nr].name, r->name, strlen(r->name));
	return ++n->nr == FS_PAGE_NR ? EAGAIN : 0;
}

uint32_t
manifest_list(struct manifest *m, uint64_t dir, const char *after, struct fs_entry *entries)
{
	struct names n = {.after = after, .entries = entries};

	tables_each(m, 0, &dir, after, name_take, &n);
	return n.nr;
}

int
manifest_verify(struct manifest *m, uint64_t page_nr)
{
	uint64_t total_nr = 0, at = dc_random() / 2;
	int rc = 0;

	for (uint32_t i = 0; i < m->table_nr; i++)
		total_nr += m->tables[i].page_nr;
	for (uint32_t i = 0; total_nr > 0 && i < m->table_nr; i++)
		for (uint64_t idx = 0; rc == 0 && idx < m->tables[i].page_nr; idx++) {
			struct page *p = NULL;

			if (at++ % total_nr < page_nr)
				rc = page_get(m, &m->tables[i], idx, false, &p);
			page_put(p);
		}
	return rc;
}

/* --- the index --- */

static int
table_decode(struct codec_rd *rd, struct table *t)
{
	uint64_t nr;
	int rc = 0;

	t->record_nr = codec_rd_varint(rd);
	for (nr = codec_rd_varint(rd); rc == 0 && rd->err == 0 && nr > 0; nr--) {
		const uint64_t id = codec_rd_u64(rd), dir = codec_rd_u64(rd);
		char name[NAME_MAX + 1] = "";

		codec_rd_str(rd, name, sizeof(name));
		rc = table_append(t, id, dir, name);
	}
	return rc == 0 && t->page_nr == 0 ? EUCLEAN : rc;
}

static int
note_decode(struct codec_rd *rd, struct notes *notes)
{
	const enum note_kind kind = (enum note_kind)codec_rd_varint_max(rd, NOTE_KINDS - 1);
	size_t len = 0;
	const char *bytes = codec_rd_blob(rd, INDEX_BYTES_MAX, &len);
	char *text = strndup(bytes != NULL ? bytes : "", len);
	int rc = text == NULL ? ENOMEM : notes_add(notes, kind, text);

	free(text);
	return rc;
}

static int
index_decode(struct manifest *m, struct fs_range bytes)
{
	struct codec_rd rd;
	uint64_t nr;
	int rc = 0;

	codec_rd_init(&rd, bytes.buf, bytes.len);
	nr = codec_rd_varint(&rd);
	if (nr < 1 || nr > MANIFEST_VERSION)
		return EUCLEAN;
	for (nr = codec_rd_varint_max(&rd, TABLES_MAX); rc == 0 && nr > 0; nr--)
		rc = table_decode(&rd, &m->tables[m->table_nr++]);
	while (rc == 0 && codec_rd_left(&rd) > 0)
		rc = note_decode(&rd, &m->notes);
	return rc == 0 && rd.err != 0 ? EUCLEAN : rc;
}

int
manifest_open(const struct fs_node *top, uint64_t id, struct manifest **ret)
{
	static const char path[] = BACKUP_DIR "/" MANIFEST_DIR;
	struct manifest *m = calloc(1, sizeof(*m));
	struct fs_range index = {0};
	int rc;

	*ret = m;
	if (m == NULL)
		return ENOMEM;
	pthread_mutex_init(&m->lock, NULL);
	m->id = id;
	if (id == 0)
		return state_dir_open(top, MANIFEST_DIR, &m->dir);
	rc = fs_open_below(top, path, strlen(path), &m->dir);
	if (rc == 0)
		rc = file_load(m, id, INDEX_BYTES_MAX, &index);
	if (rc == 0)
		rc = index_decode(m, index);
	free(index.buf);
	while (rc != 0 && m->table_nr > 0)
		table_fini(&m->tables[--m->table_nr]);
	return failed(m, rc);
}

struct notes *
manifest_notes(struct manifest *m)
{
	return &m->notes;
}

void
manifest_close(struct manifest *m)
{
	if (m == NULL)
		return;
	for (uint32_t i = 0; i < CACHED_PAGES; i++)
		page_put(m->cache[i]);
	for (uint32_t i = 0; i < m->table_nr; i++)
		table_fini(&m->tables[i]);
	notes_fini(&m->notes);
	fs_close(&m->dir);
	pthread_mutex_destroy(&m->lock);
	free(m);
}
