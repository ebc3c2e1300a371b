/*
 * The key of an account, and hash tables with such keys. An account is what a quota counts: a
 * container, or a project directory in one.
 */
#ifndef PROTO_QUOTA_KEY_H
#define PROTO_QUOTA_KEY_H

#include <string.h>
#include <uuid/uuid.h>

#include "base/hash.h"
#include "base/htable.h"
#include "base/list.h"

struct quota_key {
	uuid_t pool, cont;
	uint32_t project; /* 0: the whole container */
};

/* The beginning of a record in a table of accounts. */
struct quota_node {
	struct hnode hnode;
	struct quota_key key;
};

static inline struct quota_key
quota_key_of(const uuid_t pool, const uuid_t cont, uint32_t project)
{
	struct quota_key key = {.project = project};

	memcpy(key.pool, pool, sizeof(uuid_t));
	memcpy(key.cont, cont, sizeof(uuid_t));
	return key;
}

static inline uint64_t
quota_key_hash(const struct quota_key *key)
{
	uint64_t pool, cont;

	memcpy(&pool, key->pool, sizeof(pool));
	memcpy(&cont, key->cont, sizeof(cont));
	return hash_combine(pool + key->project, cont);
}

/* Return the record, or NULL. */
static inline void *
quota_node_find(const struct htable *table, const struct quota_key *key)
{
	return HTABLE_FIND(n, struct quota_node, hnode, table, quota_key_hash(key),
			   memcmp(&n->key, key, sizeof(*key)) == 0);
}

static inline void
quota_node_insert(struct htable *table, struct quota_node *node, const struct quota_key *key)
{
	node->key = *key;
	htable_insert(table, &node->hnode, quota_key_hash(key));
}

#endif
