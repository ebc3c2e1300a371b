/*
 * Translating a condition on entries into a filter that the servers apply to the stored inode
 * (../FORMAT.md), and listing a directory with such a filter.
 */
#include "client/dfs/find/filtered.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>
#include <daos_pipeline.h>

enum { PARTS_MAX = 1024, ID_OFF = 4, FLAGS_OFF = 88 };

static char inode_akey[] = INODE_AKEY;

/* Where each field is in the stored inode. An entry holds the field if its flags, masked with
 * flags_mask, equal `flags`. */
static const struct field_row {
	uint8_t off, bytes;
	uint32_t flags_mask, flags;
} field_rows[DFS_FIELD_NR] = {
    [DFS_FIELD_TYPE] = {0, 4},
    [DFS_FIELD_MODE] = {0, 4, E_LINK},
    [DFS_FIELD_UID] = {64, 4, E_LINK},
    [DFS_FIELD_GID] = {68, 4, E_LINK},
    [DFS_FIELD_SIZE] = {72, 8, E_PLAIN_SMALL | E_LINK | E_MIGRATED, E_PLAIN_SMALL},
    [DFS_FIELD_ATIME] = {96, 8, E_EXTENDED | E_LINK, E_EXTENDED},
    [DFS_FIELD_MTIME] = {20, 8, E_PLAIN_SMALL | E_LINK, E_PLAIN_SMALL},
    [DFS_FIELD_CTIME] = {28, 8, E_PLAIN_SMALL | E_LINK, E_PLAIN_SMALL},
    [DFS_FIELD_STORED_CTIME] = {28, 8, E_LINK},
};

struct part {
	daos_filter_part_t part;
	d_iov_t constant;
	union {
		uint32_t u4;
		int64_t i8;
	} number;
};

struct entry_filter {
	daos_pipeline_t pipeline;
	daos_filter_t filter;
	daos_filter_t *filters[1];
	bool too_large;
	daos_obj_id_t ids[FILTER_IDS_MAX];
	d_iov_t id_halves[2][FILTER_IDS_MAX];
	daos_filter_part_t *list[PARTS_MAX];
	struct part parts[PARTS_MAX + 1]; /* the last one takes what does not fit */
};

/* --- building the filter --- */

static void
text_set(d_iov_t *iov, const char *text)
{
	d_iov_set(iov, (void *)text, text != NULL ? strlen(text) : 0);
}

static struct part *
part_add(struct entry_filter *f, const char *part_type, const char *data_type, uint32_t operand_nr)
{
	struct part *p = &f->parts[f->filter.num_parts];

	if (f->filter.num_parts == PARTS_MAX)
		f->too_large = true;
	else
		f->list[f->filter.num_parts++] = &p->part;
	text_set(&p->part.part_type, part_type);
	text_set(&p->part.data_type, data_type);
	p->part.num_operands = operand_nr;
	p->part.constant = &p->constant;
	return p;
}

static const char *
number_type(size_t bytes)
{
	return bytes == 4 ? "DAOS_FILTER_TYPE_UINTEGER4" : "DAOS_FILTER_TYPE_INTEGER8";
}

static void
number_add(struct entry_filter *f, size_t bytes, int64_t value)
{
	struct part *p = part_add(f, "DAOS_FILTER_CONST", number_type(bytes), 0);

	if (bytes == 4)
		p->number.u4 = (uint32_t)value;
	else
		p->number.i8 = value;
	d_iov_set(&p->constant, &p->number, bytes);
	p->part.num_constants = 1;
}

static void
inode_bytes_add(struct entry_filter *f, size_t off, size_t bytes)
{
	struct part *akey = part_add(f, "DAOS_FILTER_AKEY", number_type(bytes), 0);

	text_set(&akey->part.akey, inode_akey);
	akey->part.data_offset = off;
	akey->part.data_len = bytes;
}

static void
comparison_add(struct entry_filter *f, enum dfs_cond_op op, size_t off, size_t bytes, uint32_t mask,
	       int64_t value)
{
	static const char *const names[] = {
	    [DFS_COND_EQ] = "DAOS_FILTER_FUNC_EQ",
	    [DFS_COND_NE] = "DAOS_FILTER_FUNC_NE",
	    [DFS_COND_LE] = "DAOS_FILTER_FUNC_LE",
	    [DFS_COND_GE] = "DAOS_FILTER_FUNC_GE",
	};

	part_add(f, names[op], NULL, 2);
	if (mask != 0)
		part_add(f, "DAOS_FILTER_FUNC_BITAND", NULL, 2);
	inode_bytes_add(f, off, bytes);
	if (mask != 0)
		number_add(f, bytes, mask);
	number_add(f, bytes, value);
}

static void
field_add(struct entry_filter *f, const struct dfs_cond *c)
{
	const struct field_row *row = &field_rows[c->field];

	if (row->flags_mask != 0)
		part_add(f, "DAOS_FILTER_FUNC_OR", NULL, 2);
	comparison_add(f, c->op, row->off, row->bytes,
		       c->field == DFS_FIELD_TYPE ? S_IFMT : c->mask, c->value);
	if (row->flags_mask != 0)
		comparison_add(f, DFS_COND_NE, FLAGS_OFF, 4, row->flags_mask, row->flags);
}

static void
name_add(struct entry_filter *f, const struct dfs_cond *c)
{
	struct part *pattern;

	if (c->op == DFS_COND_UNLIKE)
		part_add(f, "DAOS_FILTER_FUNC_NOT", NULL, 1);
	part_add(f, "DAOS_FILTER_FUNC_LIKE", NULL, 2);
	part_add(f, "DAOS_FILTER_DKEY", "DAOS_FILTER_TYPE_BINARY", 0);
	pattern = part_add(f, "DAOS_FILTER_CONST", "DAOS_FILTER_TYPE_BINARY", 0);
	text_set(&pattern->constant, c->pattern);
	pattern->part.num_constants = 1;
}

/* Add a condition to the filter. `chain` is the AND or OR of which it is an operand, or NULL, and
 * chain_op is the operation of that. */
static void
cond_add(struct entry_filter *f, const struct dfs_cond *c, struct part *chain,
	 enum dfs_cond_op chain_op)
{
	if (f->too_large)
		return;
	if (c->op >= DFS_COND_EQ) {
		field_add(f, c);
	} else if (c->op >= DFS_COND_LIKE) {
		name_add(f, c);
	} else {
		if (chain != NULL && c->op == chain_op)
			chain->part.num_operands++;
		else
			chain = part_add(f,
					 c->op == DFS_COND_AND ? "DAOS_FILTER_FUNC_AND"
							       : "DAOS_FILTER_FUNC_OR",
					 NULL, 2);
		cond_add(f, c->a, chain, c->op);
		cond_add(f, c->b, chain, c->op);
	}
}

static const struct dfs_cond is_dir = {
    .op = DFS_COND_EQ, .field = DFS_FIELD_TYPE, .value = S_IFDIR};

static struct entry_filter *
filter_begin(void)
{
	struct entry_filter *f = calloc(1, sizeof(*f));

	if (f == NULL)
		return NULL;
	daos_pipeline_init(&f->pipeline);
	text_set(&f->filter.filter_type, "DAOS_FILTER_CONDITION");
	f->filter.parts = f->list;
	f->filters[0] = &f->filter;
	f->pipeline.filters = f->filters;
	f->pipeline.num_filters = 1;
	return f;
}

static int
filter_end(struct entry_filter *f, struct entry_filter **ret_f)
{
	int rc = f->too_large ? -DER_INVAL : daos_pipeline_check(&f->pipeline);

	if (rc != 0) {
		free(f);
		return rc == -DER_INVAL ? E2BIG : daos_der2errno(rc);
	}
	*ret_f = f;
	return 0;
}

int
entry_filter_create(const struct dfs_cond *cond, bool with_dirs, struct entry_filter **ret_f)
{
	const struct dfs_cond either = {.op = DFS_COND_OR, .a = &is_dir, .b = cond};
	struct entry_filter *f = filter_begin();

	if (f == NULL)
		return ENOMEM;
	if (cond != NULL)
		cond_add(f, with_dirs ? &either : cond, NULL, DFS_COND_AND);
	return filter_end(f, ret_f);
}

/* Add the condition that the bytes at this offset of an entry's id equal those of one of the
 * filter's ids. */
static void
id_half_add(struct entry_filter *f, uint32_t id_nr, size_t off, size_t bytes)
{
	d_iov_t *halves = f->id_halves[off != 0];
	struct part *p;

	part_add(f, "DAOS_FILTER_FUNC_IN", NULL, 2);
	inode_bytes_add(f, ID_OFF + off, bytes);
	p = part_add(f, "DAOS_FILTER_CONST", number_type(bytes), 0);
	for (uint32_t i = 0; i < id_nr; i++)
		d_iov_set(&halves[i], (uint8_t *)&f->ids[i] + off, bytes);
	p->part.constant = halves;
	p->part.num_constants = id_nr;
}

int
entry_filter_of_ids(const daos_obj_id_t *ids, uint32_t nr, struct entry_filter **ret_f)
{
	struct entry_filter *f;

	if (nr == 0 || nr > FILTER_IDS_MAX)
		return nr == 0 ? EINVAL : E2BIG;
	f = filter_begin();
	if (f == NULL)
		return ENOMEM;
	memcpy(f->ids, ids, nr * sizeof(*ids));
	part_add(f, "DAOS_FILTER_FUNC_OR", NULL, 2);
	field_add(f, &is_dir);
	part_add(f, "DAOS_FILTER_FUNC_AND", NULL, 2);
	/* The upper half of hi is the class and the type, in which a side object differs. */
	id_half_add(f, nr, offsetof(daos_obj_id_t, hi), sizeof(uint32_t));
	id_half_add(f, nr, offsetof(daos_obj_id_t, lo), sizeof(uint64_t));
	return filter_end(f, ret_f);
}

void
entry_filter_destroy(struct entry_filter *f)
{
	free(f);
}

/* --- listing --- */

/* A name without an inode was removed during the listing. */
static int
page_decode(struct filtered *p, uint32_t listed_nr)
{
	const uint8_t *inode = p->inodes[0];
	const char *key = p->keys;
	char *text = p->text;

	for (uint32_t i = 0; i < listed_nr; key += p->kds[i++].kd_key_len) {
		size_t len = p->kds[i].kd_key_len;

		if (p->sizes[i] != 0 && len <= DFS_MAX_NAME) {
			int rc = entry_decode(inode, &p->entries[p->nr]);

			if (rc != 0)
				return rc;
			p->names[p->nr++] = memcpy(text, key, len);
			text[len] = '\0';
			text += len + 1;
		}
		inode += p->sizes[i] * DFS_INODE_BYTES;
	}
	return 0;
}

struct filtering {
	dfs_t *dfs;
	struct entry_filter *f;
	struct filtered *page;
	uint32_t max, listed_nr;
};

static int
page_list(daos_handle_t oh, daos_anchor_t *anchor, void *arg)
{
	struct filtering *q = arg;
	struct filtered *p = q->page;
	daos_recx_t recx = {.rx_nr = DFS_INODE_BYTES};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t keys, inodes;
	d_sg_list_t keys_sgl = {.sg_nr = 1, .sg_iovs = &keys};
	d_sg_list_t inodes_sgl = {.sg_nr = 1, .sg_iovs = &inodes};
	daos_pipeline_stats_t stats = {0};
	uint32_t iod_nr = 1, nr = min(q->max, FILTERED_MAX);
	int rc;

	text_set(&iod.iod_name, inode_akey);
	d_iov_set(&keys, p->keys, sizeof(p->keys));
	d_iov_set(&inodes, p->inodes, sizeof(p->inodes));
	rc = daos_pipeline_run(q->dfs->coh, oh, &q->f->pipeline, DAOS_TX_NONE, 0, NULL, &iod_nr,
			       &iod, anchor, &nr, p->kds, &keys_sgl, &inodes_sgl, p->sizes, NULL,
			       &stats, NULL);
	p->scanned_nr = stats.nr_dkeys;
	q->listed_nr = rc == 0 ? nr : 0;
	return rc;
}

int
filtered_read(dfs_t *dfs, struct dfs_inode *dir, struct entry_filter *f, daos_anchor_t *anchor,
	      uint32_t max, struct filtered *p)
{
	struct filtering q = {.dfs = dfs, .f = f, .page = p, .max = max};
	int rc;

	p->nr = 0;
	p->scanned_nr = 0;
	p->began_ns = mono_ns();
	rc = dir_list(dir, DAOS_TX_NONE, anchor, page_list, &q);
	return rc != 0 ? daos_der2errno(rc) : page_decode(p, q.listed_nr);
}

int
filtered_inode(dfs_t *dfs, struct dfs_inode *dir, struct filtered *p, uint32_t i,
	       struct dfs_inode **ret_inode)
{
	const struct sighting seen = {
	    .at = AT_NAME, .dir = dir, .name = p->names[i], .began_ns = p->began_ns};

	return inode_of_entry(dfs, &p->entries[i], &seen, NULL, ret_inode);
}
