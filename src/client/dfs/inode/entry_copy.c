/* Copying an entry with its data and its values to another slot, within a transaction. */
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/core/value.h"
#include "client/dfs/delegation/charge.h"
#include "client/dfs/inode/inode.h"
#include "client/dfs/inode/opens.h"

enum { VALUES_MAX = 514 };

struct entry_copy {
	struct slot from;
	daos_handle_t th;
	uint32_t value_nr;
	struct value *values; /* with their own akeys and buffers */
	uint8_t body[DFS_SMALL_MAX];
};

static int
value_write(struct slot s, void *arg)
{
	const struct value_call *c = arg;
	struct piece p;
	d_sg_list_t sgl;
	daos_key_t dkey;
	daos_iod_t iod;

	d_iov_set(&dkey, (void *)s.key, strlen(s.key));
	iod_set(&iod, &sgl, &p, c->v->akey, c->v->buf, c->v->len);
	return daos_obj_update(s.oh, c->th, 0, &dkey, 1, &iod, &sgl, NULL);
}

void
entry_copy_free(struct entry_copy *c)
{
	if (c == NULL)
		return;
	for (uint32_t i = 0; i < c->value_nr; i++) {
		free((char *)c->values[i].akey);
		free(c->values[i].buf);
	}
	free(c->values);
	free(c);
}

static int
value_add(struct entry_copy *c, const char *akey, struct value **ret_v)
{
	struct value *v;

	if (c->value_nr == VALUES_MAX)
		return E2BIG;
	v = reallocarray(c->values, c->value_nr + 1, sizeof(*v));
	if (v == NULL)
		return ENOMEM;
	c->values = v;
	*ret_v = v += c->value_nr++;
	*v = (struct value){.akey = strdup(akey)};
	return v->akey == NULL ? ENOMEM : 0;
}

static int
copy_value(const char *akey, void *arg)
{
	struct entry_copy *c = arg;
	struct value *v;
	int rc = value_add(c, akey, &v);

	return rc == 0 ? xattr_read(c->from, c->th, v) : rc;
}

int
entry_copy_add(struct entry_copy *c, const char *akey, const void *value, size_t len)
{
	struct value *v;
	int rc = value_add(c, akey, &v);

	if (rc != 0 || (v->buf = malloc(len)) == NULL)
		return rc != 0 ? rc : ENOMEM;
	memcpy(v->buf, value, v->len = len);
	return 0;
}

int
entry_copy_read(struct slot s, daos_handle_t th, const struct dfs_entry *e, const uint8_t *body,
		struct entry_copy **ret_c)
{
	struct entry_copy *c = malloc(sizeof(*c));
	struct dfs_entry again;
	int rc = 0;

	if (c == NULL)
		return ENOMEM;
	c->from = s;
	c->th = th;
	c->value_nr = 0;
	c->values = NULL;
	if ((e->flags & (E_LOCKS | E_OPENED)) != 0 && delegs_tx_is_delayed(s.dfs, th))
		rc = DELEGS_MISS;
	else if (body != NULL)
		memcpy(c->body, body, e->body_len);
	else if (e->body_len > 0)
		rc = entry_read(s, th, &(struct entry_more){.body = c->body}, &again);
	if (rc == 0 && (e->flags & E_XATTRS) != 0)
		rc = xattrs_each(s, th, copy_value, c);
	if (rc == 0 && (e->flags & E_LOCKS) != 0)
		rc = copy_value(LOCKS_AKEY, c);
	if (rc == 0 && (e->flags & E_OPENED) != 0)
		rc = copy_value(OPENED_AKEY, c);
	if (rc != 0)
		entry_copy_free(c);
	else
		*ret_c = c;
	return rc;
}

int
entry_copy_write(struct entry_copy *c, const struct dfs_entry *e, struct slot s, daos_handle_t th)
{
	struct entry_more more = {.body = c->body, .to = e->body_len};
	int rc;

	if (values_are_acls(c->values, c->value_nr))
		for (; more.value_nr < c->value_nr; more.value_nr++)
			more.values[more.value_nr] = c->values[more.value_nr];
	rc = entry_insert(s, th, e, &more);
	for (uint32_t i = more.value_nr; rc == 0 && i < c->value_nr; i++)
		if (c->values[i].len > 0 &&
		    (rc = stand_in_change(s, th, e->oid, &c->values[i], 0)) == 0)
			rc = daos_der2errno(
			    slot_call(s, th, value_write, &(struct value_call){th, &c->values[i]}));
	return rc;
}
