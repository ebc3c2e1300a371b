/*
 * The extended attributes of cached entries. The cache has their ACLs, and knows which of the other
 * attributes that every path walk or listing asks for are absent.
 */
#include <daos_uns.h>

#include "client/dfs/delegation/table.h"

enum { ACL_MAX_BYTES = 1024, OTHERS = 4, ALL = (2 << OTHERS) - 1, NO_XATTR = OTHERS + 1 };

/* The attributes that have a bit in item.absent, in the order of those bits. The next bit stands
 * for all other attributes. */
static const char *const akeys[OTHERS] = {XATTR_PREFIX ACL_ACCESS, XATTR_PREFIX ACL_DEFAULT,
					  XATTR_PREFIX "security.selinux",
					  XATTR_PREFIX DUNS_XATTR_NAME};

static uint32_t
index_of(const char *akey)
{
	for (uint32_t i = 0; i < OTHERS; i++)
		if (strcmp(akey, akeys[i]) == 0)
			return i;
	return strncmp(akey, XATTR_PREFIX, strlen(XATTR_PREFIX)) == 0 ? OTHERS : NO_XATTR;
}

bool
values_are_acls(const struct value *values, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++)
		if (index_of(values[i].akey) >= ACL_NR || values[i].len > ACL_MAX_BYTES)
			return false;
	return true;
}

void
xattrs_reset(struct delegs *r, struct item *item, bool has_none)
{
	for (uint32_t i = 0; i < ACL_NR; i++)
		blob_assign(r, &item->acls[i], NULL);
	item->absent = has_none ? ALL : 0;
}

/* A value that does not fit into the caller's buffer is left to the servers, which report its
 * size. */
bool
xattrs_give(const struct item *item, struct entry_more *more)
{
	struct value *v = more->values;
	uint32_t i = index_of(v->akey);
	const struct blob *acl = i < ACL_NR ? item->acls[i] : NULL;

	if (more->value_nr > 1 || (acl != NULL ? acl->len > v->len : (item->absent >> i & 1) == 0))
		return false;
	v->len = acl != NULL ? acl->len : 0;
	if (acl != NULL)
		memcpy(v->buf, acl->bytes, acl->len);
	return true;
}

void
xattrs_fill(struct delegs *r, struct item *item, const struct value *v)
{
	uint32_t i = index_of(v->akey);
	struct blob *acl = v->len > 0 && values_are_acls(v, 1) ? blob_new(v->buf, v->len) : NULL;

	if (acl != NULL)
		blob_assign(r, &item->acls[i], acl);
	else if (v->len == 0 && i < OTHERS)
		item->absent |= 1 << i;
	blob_put(acl);
}

bool
change_add_xattrs(struct change *c, const struct entry_more *more)
{
	c->hides_xattrs = !values_are_acls(more->values, more->value_nr);
	for (const struct value *v = more->values;
	     !c->hides_xattrs && v < more->values + more->value_nr; v++) {
		struct blob **acl = &c->acls[index_of(v->akey)];

		*acl = blob_new(v->buf, v->len);
		if (*acl == NULL)
			return false;
	}
	return true;
}

/* If an insert has an ACL, it has all attributes of the entry, so the others are known to be
 * absent. */
void
item_change(struct delegs *r, struct item *item, const struct change *ch)
{
	item_set(r, item, ch->kind == CHANGE_PUT ? &ch->e : NULL, ch->body);
	if (ch->kind != CHANGE_PUT || (ch->e.flags & E_XATTRS) == 0)
		return;
	if (ch->hides_xattrs || ch->inserts)
		xattrs_reset(r, item, ch->acls[0] != NULL || ch->acls[1] != NULL);
	for (uint32_t i = 0; i < ACL_NR; i++) {
		if (ch->acls[i] == NULL)
			continue;
		blob_assign(r, &item->acls[i], ch->acls[i]->len > 0 ? ch->acls[i] : NULL);
		item->absent = (item->absent & ~(1 << i)) | (ch->acls[i]->len == 0) << i;
	}
}

void
acls_to_values(struct blob *const acls[ACL_NR], struct entry_more *more)
{
	for (uint32_t i = 0; i < ACL_NR; i++)
		if (acls[i] != NULL)
			more->values[more->value_nr++] =
			    (struct value){akeys[i], acls[i]->bytes, acls[i]->len};
}

/* --- calls that need no inode --- */

int
xattr_read(struct slot s, daos_handle_t th, struct value *v)
{
	struct entry_more more = {.value_nr = 1, .values = {{v->akey, NULL, ACL_MAX_BYTES}}};
	bool delayed = delegs_tx_is_delayed(s.dfs, th);
	int rc;

	if (delegs_of(s) == NULL || (daos_handle_is_valid(th) && !delayed))
		return entry_value_read(s, th, v);
	more.values->buf = malloc(ACL_MAX_BYTES);
	rc = more.values->buf == NULL ? ENOMEM : entry_read(s, th, &more, &(struct dfs_entry){0});
	*v = rc == 0 ? *more.values : (struct value){.akey = v->akey};
	if (rc != 0)
		free(more.values->buf);
	return rc == ERANGE ? entry_value_read(s, th, v) : rc == ENOENT ? 0 : rc;
}

struct listing {
	int (*fn)(const char *akey, void *arg);
	void *arg;
	uint8_t absent;
};

static int
listing_step(const char *akey, void *arg)
{
	struct listing *l = arg;

	l->absent &= index_of(akey) < ACL_NR ? ~(1 << index_of(akey)) : 0;
	return l->fn(akey, l->arg);
}

/* Return the bits of the attributes that are known to be absent. First add `found` to them, if the
 * entry has not changed since the earlier probe. */
static uint8_t
absent_exchange(struct delegs *r, struct slot s, struct probe *probe, uint8_t found)
{
	uint64_t change_nr = probe->change_nr;
	uint8_t absent = 0;

	delegs_lock(r);
	if (item_read(r, s, NULL, &(struct dfs_entry){0}, probe) == 0) {
		struct item *item = item_find(r, cached_find(r, probe->of, false), s.key, false);

		absent = item->absent |=
		    change_nr != 0 && change_nr == probe->change_nr ? found : 0;
	}
	delegs_unlock(r);
	return absent;
}

int
xattrs_each(struct slot s, daos_handle_t th, int (*fn)(const char *akey, void *arg), void *arg)
{
	struct listing l = {.fn = fn, .arg = arg, .absent = ALL};
	bool delayed = delegs_tx_is_delayed(s.dfs, th);
	struct delegs *r = delegs_of(s);
	struct probe probe = {0};
	uint8_t absent;
	int rc = 0;

	if (r == NULL || (daos_handle_is_valid(th) && !delayed))
		return entry_each_xattr(s, th, fn, arg);
	absent = absent_exchange(r, s, &probe, 0);
	if ((absent >> OTHERS & 1) != 0) {
		for (uint32_t i = 0; rc == 0 && i < ACL_NR; i++)
			rc = (absent >> i & 1) == 0 ? fn(akeys[i], arg) : 0;
		return rc;
	}
	rc = delayed ? delegs_tx_miss(s.dfs, th) : log_wait(r, probe.seq);
	if (rc == 0)
		rc = entry_each_xattr(s, th, listing_step, &l);
	if (rc == 0)
		absent_exchange(r, s, &probe, l.absent);
	return rc;
}
