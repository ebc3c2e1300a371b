/* Listing directories: names, names with attributes, parts that can be listed in parallel. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

enum {
	POLL_US = 1000000,
	ENTRIES_PAGE = 128, /* names of one request that brings their entries along */
};

static char inode_akey[] = INODE_AKEY;

static int
dir_check(dfs_t *dfs, const dfs_obj_t *obj)
{
	if (dfs == NULL || obj == NULL)
		return EINVAL;
	return S_ISDIR(obj->mode) ? 0 : ENOTDIR;
}

/* Some names: called for each with its place in the listing; stops after nr. */
struct page {
	daos_key_desc_t *kds;
	char *buf;
	size_t size;
	uint32_t nr;
};

static int
page_read(dfs_obj_t *obj, daos_anchor_t *anchor, struct page *p, uint32_t max)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	p->nr = 0;
	/* an empty page is not the end: a listing may go through shards that hold nothing */
	while (p->nr == 0 && !daos_anchor_is_eof(anchor)) {
		p->nr = max;
		d_iov_set(&iov, p->buf, p->size);
		rc = daos_obj_list_dkey(obj->oh, DAOS_TX_NONE, &p->nr, p->kds, &sgl, anchor, NULL);
		if (rc != 0)
			return daos_der2errno(rc);
	}
	return 0;
}

static int
page_alloc(struct page *p, uint32_t max, size_t size)
{
	p->kds = malloc(max * sizeof(*p->kds));
	p->buf = malloc(size);
	p->size = size;
	return p->kds == NULL || p->buf == NULL ? ENOMEM : 0;
}

static void
page_free(struct page *p)
{
	free(p->kds);
	free(p->buf);
}

int
dfs_iterate(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, size_t size,
	    dfs_filler_cb_t op, void *arg)
{
	char name[DFS_MAX_NAME + 1];
	uint32_t done = 0, i;
	struct page p = {0};
	char *at;
	int rc;

	rc = dir_check(dfs, obj);
	if (rc != 0)
		return rc;
	if (anchor == NULL || nr == NULL || *nr == 0 || size < DFS_MAX_NAME + 1)
		return EINVAL;
	rc = page_alloc(&p, *nr, size);
	while (rc == 0 && done < *nr && !daos_anchor_is_eof(anchor)) {
		rc = page_read(obj, anchor, &p, *nr - done);
		at = p.buf;
		for (i = 0; rc == 0 && i < p.nr; at += p.kds[i++].kd_key_len) {
			size_t len = p.kds[i].kd_key_len;

			if (len > DFS_MAX_NAME)
				continue; /* not one of ours */
			memcpy(name, at, len);
			name[len] = '\0';
			done++;
			if (op != NULL)
				rc = op(dfs, obj, name, arg);
		}
	}
	page_free(&p);
	*nr = done;
	return rc;
}

struct dirents {
	struct dirent *v;
	uint32_t nr;
};

static int
dirent_add(dfs_t *dfs, dfs_obj_t *obj, const char name[], void *arg)
{
	struct dirents *d = arg;
	struct dirent *e = &d->v[d->nr++];

	memset(e, 0, offsetof(struct dirent, d_name));
	snprintf(e->d_name, sizeof(e->d_name), "%s", name);
	return 0;
}

int
dfs_readdir(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, struct dirent *dirs)
{
	struct dirents d = {.v = dirs};

	if (dirs == NULL || nr == NULL)
		return EINVAL;
	return dfs_iterate(dfs, obj, anchor, nr, (size_t)(*nr < 64 ? 64 : *nr) * 64, dirent_add,
			   &d);
}

/* --- with entries and attributes --- */

/* Names with their entries come in one request for many; an entry that vanishes meanwhile is left
 * out. */
struct entries_page {
	daos_key_desc_t kds[ENTRIES_PAGE];
	bool there[ENTRIES_PAGE];
	uint8_t inodes[ENTRIES_PAGE][DFS_INODE_BYTES];
	char names[ENTRIES_PAGE * 64 + DFS_MAX_NAME];
};

static int
entries_take(const dfs_t *dfs, const struct entries_page *p, uint32_t nr, uint32_t *done,
	     struct dirent *dirs, struct dfs_entry *entries)
{
	const char *at = p->names;
	struct stat st;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; at += p->kds[i++].kd_key_len) {
		struct dirent *d = &dirs[*done];
		struct dfs_entry *e = &entries[*done];

		if (p->kds[i].kd_key_len > DFS_MAX_NAME || !p->there[i])
			continue;
		rc = entry_decode(p->inodes[i], e);
		if (rc != 0)
			break;
		entry_to_stat(dfs, e, NULL, &st);
		memset(d, 0, offsetof(struct dirent, d_name));
		snprintf(d->d_name, sizeof(d->d_name), "%.*s", (int)p->kds[i].kd_key_len, at);
		d->d_type = IFTODT(e->mode);
		d->d_ino = st.st_ino;
		++*done;
	}
	return rc;
}

static int
entries_read(const dfs_t *dfs, const dfs_obj_t *dir, daos_anchor_t *anchor, uint32_t *nr,
	     struct dirent *dirs, struct dfs_entry *entries)
{
	struct entries_page *p = malloc(sizeof(*p));
	d_iov_t iov, akey;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t done = 0;
	int rc = p == NULL ? ENOMEM : 0;

	d_iov_set(&akey, inode_akey, sizeof(inode_akey) - 1);
	while (rc == 0 && done < *nr && !daos_anchor_is_eof(anchor)) {
		uint32_t n = *nr - done < ENTRIES_PAGE ? *nr - done : ENTRIES_PAGE;

		d_iov_set(&iov, p->names, sizeof(p->names));
		rc = daos_der2errno(dc_obj_list_values(dir->oh, &n, p->kds, &sgl, anchor, &akey,
						       DFS_INODE_BYTES, p->inodes, p->there));
		if (rc == 0)
			rc = entries_take(dfs, p, n, &done, dirs, entries);
	}
	free(p);
	*nr = done;
	return rc;
}

/* Size and newest change of the object behind an entry, asked through an event queue of the mount.
 */
struct plus {
	const struct dfs_entry *e;
	daos_handle_t oh;
	daos_array_stbuf_t newest;
	daos_event_t ev;
};

static void
plus_close(struct plus *p)
{
	if (daos_handle_is_inval(p->oh))
		return;
	if (S_ISREG(p->e->mode))
		daos_array_close(p->oh, NULL);
	else
		daos_obj_close(p->oh, NULL);
	p->oh = DAOS_HDL_INVAL;
}

static int
plus_ask(dfs_t *dfs, struct plus *p)
{
	daos_size_t chunk = p->e->chunk_size != 0 ? p->e->chunk_size : dfs->attr.da_chunk_size;
	int rc;

	if (S_ISREG(p->e->mode)) {
		rc = daos_array_open_with_attr(dfs->coh, p->e->oid, DAOS_TX_NONE, DAOS_OO_RO, 1,
					       chunk, &p->oh, NULL);
		return rc != 0 ? rc : daos_array_stat(p->oh, DAOS_TX_NONE, &p->newest, &p->ev);
	}
	rc = daos_obj_open(dfs->coh, p->e->oid, DAOS_OO_RO, &p->oh, NULL);
	return rc != 0
		   ? rc
		   : daos_obj_query_max_epoch(p->oh, DAOS_TX_NONE, &p->newest.st_max_epoch, &p->ev);
}

/* The first error of those that are complete. *ret_clean: nothing is in flight any more. */
static int
plus_batch(dfs_t *dfs, daos_handle_t eq, const struct dfs_entry *entries, struct plus *all,
	   uint32_t nr, bool *ret_clean)
{
	uint32_t flying = 0, i;
	daos_event_t *evs[DFS_STAT_BATCH];
	int rc = 0, n = 0, k, first = 0;

	memset(all, 0, nr * sizeof(*all));
	for (i = 0; rc == 0 && i < nr; i++) {
		all[i].e = &entries[i];
		if (S_ISLNK(entries[i].mode))
			continue;
		rc = daos_event_init(&all[i].ev, eq, NULL);
		if (rc != 0)
			break;
		rc = plus_ask(dfs, &all[i]);
		if (rc == 0) {
			flying++;
			continue;
		}
		daos_event_fini(&all[i].ev);
		plus_close(&all[i]);
	}
	while (flying > 0 && n >= 0) {
		n = daos_eq_poll(eq, 1, POLL_US, DFS_STAT_BATCH, evs);
		if (n == 0 && dc_given_up())
			n = -DER_OP_CANCELED;
		for (k = 0; k < n; k++, flying--) {
			struct plus *p = container_of(evs[k], struct plus, ev);

			if (first == 0)
				first = p->ev.ev_error;
			daos_event_fini(&p->ev);
			plus_close(p);
		}
	}
	*ret_clean = flying == 0;
	return daos_der2errno(rc != 0 ? rc : n < 0 ? n : first);
}

static int
stats_get(dfs_t *dfs, uint32_t nr, const struct dfs_entry *entries, struct stat *stbufs)
{
	struct plus *all = calloc(DFS_STAT_BATCH, sizeof(*all));
	daos_handle_t eq = DAOS_HDL_INVAL;
	bool clean = true;
	uint32_t at, n;
	int rc;

	rc = all == NULL ? ENOMEM : eq_take(dfs, &eq);
	if (rc != 0) {
		free(all);
		return rc;
	}
	for (at = 0; rc == 0 && at < nr; at += n) {
		n = nr - at < DFS_STAT_BATCH ? nr - at : DFS_STAT_BATCH;
		rc = plus_batch(dfs, eq, entries + at, all, n, &clean);
		for (uint32_t i = 0; rc == 0 && i < n; i++)
			entry_to_stat(dfs, &entries[at + i], &all[i].newest, &stbufs[at + i]);
	}
	eq_give(dfs, eq, clean);
	for (uint32_t i = 0; !clean && i < DFS_STAT_BATCH; i++)
		plus_close(&all[i]); /* of what was under way */
	free(all);
	return rc;
}

int
dfs_readdir_entries(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr,
		    struct dirent *dirs, struct stat *stbufs, struct dfs_entry *entries)
{
	struct dfs_entry *own = NULL;
	int rc = dir_check(dfs, obj);

	if (rc != 0)
		return rc;
	if (anchor == NULL || nr == NULL || *nr == 0 || dirs == NULL)
		return EINVAL;
	if (entries == NULL)
		entries = own = calloc(*nr, sizeof(*own));
	rc = entries == NULL ? ENOMEM : entries_read(dfs, obj, anchor, nr, dirs, entries);
	if (rc == 0 && stbufs != NULL && *nr > 0)
		rc = stats_get(dfs, *nr, entries, stbufs);
	free(own);
	return rc;
}

int
dfs_readdirplus(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr,
		struct dirent *dirs, struct stat *stbufs)
{
	return stbufs == NULL ? EINVAL
			      : dfs_readdir_entries(dfs, obj, anchor, nr, dirs, stbufs, NULL);
}

/* --- parts --- */

int
dfs_obj_anchor_split(dfs_obj_t *obj, uint32_t *nr, daos_anchor_t *anchors)
{
	if (obj == NULL || nr == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTDIR;
	return daos_der2errno(daos_obj_anchor_split(obj->oh, nr, anchors));
}

int
dfs_obj_anchor_set(dfs_obj_t *obj, uint32_t index, daos_anchor_t *anchor)
{
	if (obj == NULL || anchor == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTDIR;
	return daos_der2errno(daos_obj_anchor_set(obj->oh, index, anchor));
}

int
dfs_dir_anchor_set(dfs_obj_t *obj, const char name[], daos_anchor_t *anchor)
{
	daos_key_t dkey;
	int rc;

	if (obj == NULL || anchor == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTDIR;
	rc = name_check(name, NULL);
	if (rc != 0)
		return rc;
	d_iov_set(&dkey, (void *)name, strlen(name));
	rc = daos_obj_key2anchor(obj->oh, DAOS_TX_NONE, &dkey, NULL, anchor, NULL);
	return daos_der2errno(rc);
}
