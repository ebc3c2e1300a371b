/*
 * Storing a batch of delayed changes from the log (log.c) as one transaction. The mount holds the
 * write delegations, so the transaction needs no reads or conditions. If a slot has several
 * changes, only their outcome is written.
 */
#include "client/dfs/delegation/table.h"

struct batch {
	dfs_t *dfs;
	struct change *first;
	const struct change *last;
	struct htable latest; /* the last change of each slot, and the punches */
	daos_obj_id_t oid;    /* of oh */
	daos_handle_t oh;
};

static struct change *
batch_next(const struct batch *b, const struct change *c)
{
	return c == b->last ? NULL : c->next;
}

static struct change *
latest_find(const struct batch *b, daos_obj_id_t oid, const char *name)
{
	for (struct hnode *n = htable_first(&b->latest, slot_hash(oid, name)); n != NULL;
	     n = htable_next(n)) {
		struct change *c = container_of(n, struct change, node);

		if (same_oid(c->oid, oid) && strcmp(c->name, name) == 0)
			return c;
	}
	return NULL;
}

/* Make c the latest change of its slot. It supersedes the one before, and takes over what that
 * would have stored or removed. */
static void
merge(struct batch *b, struct change *c, bool repeats)
{
	struct change *before = latest_find(b, c->oid, c->name);

	c->superseded = false;
	c->removes = c->kind == CHANGE_REMOVE;
	c->was_empty = c->inserts && !repeats;
	c->last_body = c->body;
	for (uint32_t i = 0; i < ACL_NR; i++)
		c->last_acls[i] = c->acls[i] == NULL && c->kind == CHANGE_PUT && before != NULL
				      ? before->last_acls[i]
				      : c->acls[i];
	if (before != NULL) {
		before->superseded = true;
		htable_remove(&b->latest, &before->node);
		c->removes |= before->removes;
		c->was_empty = before->was_empty;
		c->cut_len = max(c->cut_len, before->cut_len);
		if (c->kind == CHANGE_PUT && c->body == NULL && c->e.body_len > 0)
			c->last_body = before->last_body;
	}
	htable_insert(&b->latest, &c->node, slot_hash(c->oid, c->name));
}

/* Make b->oh a handle of this object. */
static int
object_choose(struct batch *b, daos_obj_id_t oid)
{
	if (daos_handle_is_valid(b->oh) && same_oid(b->oid, oid))
		return 0;
	if (daos_handle_is_valid(b->oh))
		daos_obj_close(b->oh, NULL);
	b->oh = DAOS_HDL_INVAL;
	b->oid = oid;
	return object_open(b->dfs, oid, &b->oh);
}

/* Add the outcome of c to the transaction, unless a later change supersedes it. */
static int
slot_write(struct batch *b, daos_handle_t th, const struct change *c)
{
	const struct change *punch = latest_find(b, c->oid, "");
	struct entry_more more = {0};
	struct slot s = {.key = c->name};
	int rc;

	if (c->superseded)
		return 0;
	rc = object_choose(b, c->of_widened ? slot_object(slot_in(c->inode, c->name)) : c->oid);
	s.oh = b->oh;
	/* A name that a snapshot keeps counts as a file until it has a punch of its own. */
	if (rc == 0 && punch != NULL && punch != c && punch->seq >= c->seq)
		return c->removes && !c->was_empty && oid_is_dir(c->oid) ? entry_punch(s, th, NULL)
									 : 0;
	if (rc == 0 && c->kind == CHANGE_PUNCH)
		return daos_der2errno(daos_obj_punch(b->oh, th, 0, NULL));
	if (rc == 0 && c->kind == CHANGE_STAMP)
		return dir_stamp_write(b->dfs, th, b->oh, c->oid, ns_of_time(c->e.mtime));
	if (rc == 0 && c->removes && !c->was_empty)
		rc = entry_punch(s, th, NULL);
	if (c->last_body != NULL)
		more = (struct entry_more){.body = (uint8_t *)c->last_body->bytes,
					   .to = c->last_body->len};
	else if (c->e.body_len == 0 && !c->was_empty) /* the pointer is not followed */
		more =
		    (struct entry_more){.body = (uint8_t *)c->name, .to = c->cut_len, .cut = true};
	acls_to_values(c->last_acls, &more);
	return rc == 0 && c->kind == CHANGE_PUT ? entry_store_new(s, th, &c->e, &more) : rc;
}

static void
array_close(struct log_array *a)
{
	if (daos_handle_is_valid(a->oh))
		daos_array_close(a->oh, NULL);
	*a = (struct log_array){0};
}

void
batch_arrays_close(struct delegs *r)
{
	for (uint32_t i = 0; i < LOG_ARRAY_NR; i++)
		array_close(&r->arrays[i]);
}

/* Get a handle of the array that c writes. An array that is not open yet replaces the least
 * recently used one. */
static int
array_choose(struct delegs *r, const struct change *c, daos_handle_t *ret_oh)
{
	struct log_array *a = r->arrays;
	int rc = 0;

	for (uint32_t i = 1; i < LOG_ARRAY_NR && !same_oid(a->oid, c->oid); i++)
		if (same_oid(r->arrays[i].oid, c->oid) || r->arrays[i].seq < a->seq)
			a = &r->arrays[i];
	if (!same_oid(a->oid, c->oid)) {
		array_close(a);
		rc = daos_array_open_with_attr(r->dfs->coh, c->oid, DAOS_TX_NONE, DAOS_OO_RW, 1,
					       chunk_for_new(r->dfs, NULL, c->e.chunk_size), &a->oh,
					       NULL);
	}
	if (rc == 0)
		*a = (struct log_array){c->oid, a->oh, c->seq};
	*ret_oh = a->oh;
	return open_errno(rc);
}

static int
data_write(struct delegs *r, daos_handle_t th, const struct change *c)
{
	daos_array_iod_t iod = {.arr_nr = c->range_nr, .arr_rgs = c->ranges};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t oh;
	const int rc = array_choose(r, c, &oh);

	d_iov_set(&iov, c->body->bytes, c->body->len);
	return rc != 0 ? rc : daos_der2errno(daos_array_write(oh, th, &iod, &sgl, NULL));
}

/* Write the whole batch, and commit it. */
static int
attempt(struct batch *b, daos_handle_t th, bool apart)
{
	int rc = 0;

	for (const struct change *c = b->first; rc == 0 && c != NULL; c = batch_next(b, c))
		rc = c->kind == CHANGE_DATA
			 ? data_write(b->dfs->delegs, apart ? DAOS_TX_NONE : th, c)
			 : slot_write(b, th, c);
	if (rc != 0)
		return rc;
	rc = daos_tx_commit(th, NULL);
	return rc == -DER_REC2BIG || rc == -DER_OVERFLOW ? E2BIG : daos_der2errno(rc);
}

int
batch_store(struct delegs *r, struct change *first, const struct change *last, bool repeats,
	    bool apart)
{
	struct batch b = {.dfs = r->dfs, .first = first, .last = last};
	daos_handle_t th;
	int rc = daos_tx_open(r->dfs->coh, &th, DC_TF_NO_HISTORY | DC_TF_RELIES, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	htable_init(&b.latest);
	for (struct change *c = first; c != NULL; c = batch_next(&b, c))
		if (c->kind != CHANGE_DATA)
			merge(&b, c, repeats);
	do
		rc = attempt(&b, th, apart);
	while (rc == ERESTART && (rc = daos_der2errno(daos_tx_restart(th, NULL))) == 0);
	if (daos_handle_is_valid(b.oh))
		daos_obj_close(b.oh, NULL);
	daos_tx_close(th, NULL);
	htable_fini(&b.latest);
	return rc;
}
