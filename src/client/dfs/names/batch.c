/*
 * Reading many whole files at once (batch.h). That takes two rounds: the entries with the data of
 * small files, and then the arrays of the others. The requests of a round leave together, so those
 * to one target share a message.
 *
 * No file is opened, so another client may free an array meanwhile. That only makes holes, and ids
 * are never used again. An array that has the expected size and no hole is therefore the file's
 * data. Every other file is opened and read in the usual way.
 */
#include "client/dfs/names/batch.h"

#include <errno.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/array/dense.h"
#include "client/array/listed.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/permit.h"

enum { ROUND_MAX = 256 };

/* A sample that needs the second round. */
struct unread {
	struct dfs_sample *sample;
	daos_obj_id_t oid; /* nil: the file has to be opened */
	daos_size_t chunk_bytes;
};

struct batch {
	dfs_t *dfs;
	struct dfs_sample *samples;
	uint32_t unread_nr;
	struct unread unread[ROUND_MAX];
};

/* --- the first round --- */

static int
may_read(dfs_t *dfs, struct dfs_entry *e, const struct sighting *seen)
{
	struct dfs_inode *inode;
	int rc = inode_of_entry(dfs, e, seen, NULL, &inode);

	if (rc != 0)
		return rc;
	rc = may_open(dfs, inode, O_RDONLY);
	inode_put(dfs, inode);
	return rc;
}

/* Read the sample's entry, with the data of a small file. Returns ENOTSUP if the file has to be
 * opened instead. */
static int
entry_load(dfs_t *dfs, const struct dfs_sample *s, struct dfs_entry *e)
{
	struct dfs_inode *dir = dir_or_root(dfs, s->dir)->inode;
	struct sighting seen = {.at = AT_NAME, .dir = dir, .name = s->name, .began_ns = mono_ns()};
	struct entry_more more = {0};
	int rc = S_ISDIR(dir->type) ? name_check(s->name, NULL) : ENOTDIR;

	if (s->size > 0 && s->size <= DFS_SMALL_MAX)
		more = (struct entry_more){.body = s->buf, .room = s->size};
	if (rc == 0)
		rc = dfs->delegs != NULL ? ENOTSUP : may_access(dfs, dir, X_OK);
	if (rc == 0)
		rc = entry_fetch(slot_in(dir, s->name), DAOS_TX_NONE, &more, e);
	if (rc != 0)
		return rc;
	if (!S_ISREG(e->mode) || (e->flags & (E_LINK | E_DELAYED | E_MIGRATING)) != 0)
		return ENOTSUP;
	rc = may_read(dfs, e, &seen);
	if (rc == 0)
		atime_note(dfs, e, O_RDONLY);
	return rc;
}

static int
first_round(void *arg, uint32_t i)
{
	struct batch *b = arg;
	struct dfs_sample *s = &b->samples[i];
	struct dfs_entry e;

	s->rc = entry_load(b->dfs, s, &e);
	if (s->rc == ENOTSUP)
		b->unread[b->unread_nr++] = (struct unread){.sample = s};
	else if (s->rc == 0 && (e.flags & E_SMALL) == 0)
		b->unread[b->unread_nr++] =
		    (struct unread){s, entry_array(&e), chunk_for_new(b->dfs, NULL, e.chunk_size)};
	else if (s->rc == 0 && e.body_len != s->size)
		s->rc = ERANGE;
	return 0;
}

/* --- the second round --- */

/* Read the sample from its array. Returns ENOTSUP if the file has to be opened instead, because
 * only that tells whether the array is being freed. */
static int
array_load(dfs_t *dfs, const struct unread *u)
{
	daos_handle_t oh;
	int rc;

	if (daos_obj_id_is_nil(u->oid) || u->sample->size == 0)
		return ENOTSUP;
	rc =
	    daos_array_open_with_attr(dfs->coh, u->oid, DAOS_TX_NONE,
				      DAOS_OO_RO | DC_OO_STORED_SIZE, 1, u->chunk_bytes, &oh, NULL);
	if (rc != 0)
		return open_errno(rc);
	rc = dc_array_read_dense(oh, u->sample->buf, u->sample->size);
	daos_array_close(oh, NULL);
	return rc == -DER_MISMATCH ? ENOTSUP : daos_der2errno(rc);
}

static int
opened_load(dfs_t *dfs, const struct dfs_sample *s)
{
	daos_size_t got = 0;
	uint8_t beyond;
	d_iov_t iovs[2];
	dfs_obj_t *obj;
	int rc = dfs_lookup_rel(dfs, s->dir, s->name, O_RDONLY, &obj, NULL, NULL);

	if (rc != 0)
		return rc;
	d_iov_set(&iovs[0], s->buf, s->size);
	d_iov_set(&iovs[1], &beyond, 1);
	rc = S_ISDIR(obj->mode)
		 ? EISDIR
		 : dfs_read(dfs, obj, &(d_sg_list_t){.sg_nr = 2, .sg_iovs = iovs}, 0, &got, NULL);
	dfs_release(obj);
	return rc == 0 && got != s->size ? ERANGE : rc;
}

static int
second_round(void *arg, uint32_t i)
{
	struct batch *b = arg;
	struct dfs_sample *s = b->unread[i].sample;

	s->rc = array_load(b->dfs, &b->unread[i]);
	if (s->rc == ENOTSUP)
		s->rc = opened_load(b->dfs, s);
	return 0;
}

int
dfs_batch_read(dfs_t *dfs, struct dfs_sample *samples, size_t nr)
{
	struct batch *b = malloc(sizeof(*b));
	int rc = b == NULL ? ENOMEM : 0;

	for (size_t first = 0; rc == 0 && first < nr; first += ROUND_MAX) {
		b->dfs = dfs;
		b->samples = samples + first;
		b->unread_nr = 0;
		rc = together(min(nr - first, ROUND_MAX), first_round, b);
		if (rc == 0 && b->unread_nr > 0)
			rc = together(b->unread_nr, second_round, b);
	}
	free(b);
	return rc;
}
