/*
 * Long keys. A key above OBJ_KEY_MAX is stored under a short alias. The public calls exchange the
 * two, so everything below them, the engines included, sees only aliases.
 */
#ifndef CLIENT_OBJ_ALIAS_H
#define CLIENT_OBJ_ALIAS_H

#include "client/object/obj.h"

enum { KEY_LONG_MAX = 1024 * 1024 }; /* bytes of a program's dkey or akey */

/* The aliases of one call. Set the first three fields, and zero the rest. */
struct aliases {
	struct op *op;
	struct obj *obj;
	bool store; /* the call may create the keys */
	struct alias_block *blocks;
};
void aliases_fini(struct aliases *a);

/*
 * If any of the keys needs an alias, point *keys at a copy that has the aliases and lives until
 * aliases_fini(). The keys have been checked.
 */
int co_fn alias_dkeys(struct aliases *a, daos_key_t **keys, uint32_t nr);
int co_fn alias_akeys(struct aliases *a, daos_key_t **keys, uint32_t nr);
int co_fn alias_iods(struct aliases *a, daos_iod_t **iods, uint32_t nr);
/* Replace one dkey and one akey by their aliases. akey, *dkey and *akey may be NULL. */
int co_fn alias_pair(struct aliases *a, daos_key_t **dkey, daos_key_t **akey);

/* Return bytes that every alias contains. */
d_iov_t alias_mark(void);

/* obj_list_keys() with the program's keys in place of their aliases. */
int co_fn obj_list_full_keys(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
			     daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor);

#endif
