/* What the files of the fake system share. */
#ifndef CLIENT_LIB_FAKE_INTERNAL_H
#define CLIENT_LIB_FAKE_INTERNAL_H

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "fake_system.h"
#include "base/list.h"
#include "proto/security/capability.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/object/obj_proto.h"
#include "proto/opcodes.h"

enum {
	EP_MAX = FAKE_TARGET_MAX + 1,
	CAP_KNOWN_MAX = 16,
	OPC_MAX = 0x500,
	IDENT_MAX = 4096,
	CONT_MAX = 8,
	ATTR_MAX = 16,
	PROP_MAX = 40,
	LIST_PAGE = 2,
	LIST_KEYS_MAX = 7, /* small, so that listings come in several replies */
};
struct fobj {
	struct list link;
	uuid_t cont;
	daos_obj_id_t oid;
	struct list dkeys;
};
/* What is remembered of the groups of an object. */
struct fset {
	struct list link;
	daos_obj_id_t oid;
	struct obj_groups set; /* prefix 0: none */
	uint64_t entered;
	uint64_t punched;
};
struct target {
	struct fake *fake;
	struct rpc_ep *ep;
	struct list objs;
	struct list sets;
};
struct fcont {
	bool used;
	uuid_t uuid;
	uuid_t handle;
	Mgmt__Prop *props[PROP_MAX];
	size_t prop_nr;
	Mgmt__Attr *attrs[ATTR_MAX];
	size_t attr_nr;
	uint32_t open_nr;
	uint64_t next_oid;
};
struct ident {
	uint64_t client[2];
	uint64_t seq;
};
struct fake {
	struct xs *xs;
	uint32_t target_nr;
	struct target targets[EP_MAX]; /* 0: the system's */
	uuid_t pool;
	uint32_t map_ver;
	uint64_t features; /* of the pool */
	uint64_t epoch;
	uint8_t key[CAP_KEY_BYTES];
	uint64_t cap_gen; /* capabilities below it are refused */
	uint8_t known[CAP_KNOWN_MAX][16];
	uint32_t known_nr;
	struct fcont conts[CONT_MAX];
	struct fcont pool_attrs; /* only its attributes */
	struct ident idents[IDENT_MAX];
	uint32_t ident_nr;
	uint32_t repeated_nr;
	uint32_t count[OPC_MAX];
	struct {
		uint32_t opc;
		int status;
		uint32_t nr;
		bool execute;
	} inject;
	bool hold;
	struct co_waitq holdq;
};

/* --- fake_system.c --- */

void fake_reply(struct rpc_in *in, struct fake *fake, int status, const void *buf, size_t len);
/* Count; true when the request was already answered by an injected fault. */
bool fake_arrived(struct rpc_in *in, struct fake *fake);
void fake_make_cap(struct fake *fake, const struct fcont *c, uint8_t out[CAP_BYTES]);
/* -DER_NO_HDL unless the request's capability is known or comes along. There is one container per
 * test that writes, so whose it is does not matter. */
int fake_check_head(struct fake *fake, const struct obj_head *head, uint32_t map_ver,
		    uuid_t ret_cont);
/* True when this change was executed before. */
bool fake_check_ident(struct fake *fake, const struct obj_head *head);

/* --- fake_obj.c --- */

void fobj_free(struct fobj *o);
void co_fn h_update(struct rpc_in *in, void *arg);
void co_fn h_fetch(struct rpc_in *in, void *arg);
void co_fn h_punch(struct rpc_in *in, void *arg);
void h_groups(struct rpc_in *in, void *arg);
void h_append_lock(struct rpc_in *in, void *arg);
void h_spread(struct rpc_in *in, void *arg);
void co_fn h_list(struct rpc_in *in, void *arg);
void co_fn h_query(struct rpc_in *in, void *arg);

/* --- fake_mgmt.c --- */

void fake_cont_free(struct fcont *c);
void h_pool_connect(struct rpc_in *in, void *arg);
void h_ok(struct rpc_in *in, void *arg);
void h_map_get(struct rpc_in *in, void *arg);
void h_pool_query(struct rpc_in *in, void *arg);
void h_cont_create(struct rpc_in *in, void *arg);
void h_cont_destroy(struct rpc_in *in, void *arg);
void h_cont_open(struct rpc_in *in, void *arg);
void h_cont_close(struct rpc_in *in, void *arg);
void h_cont_query(struct rpc_in *in, void *arg);
void h_cont_list(struct rpc_in *in, void *arg);
void h_cont_set_prop(struct rpc_in *in, void *arg);
void h_attr(struct rpc_in *in, void *arg);
void h_alloc_oids(struct rpc_in *in, void *arg);
void h_cont_renew(struct rpc_in *in, void *arg);

#endif
