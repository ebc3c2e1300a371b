/* Charging a client's update or transaction to the quotas, on the target that leads it. */
#ifndef SERVER_OBJ_QUOTA_H
#define SERVER_OBJ_QUOTA_H

#include "server/object/obj_internal.h"
#include "server/quota/quota.h"

/* What a request costs in one account, which is a container or a project directory. */
struct obj_cost {
	uint32_t project;
	uint64_t bytes; /* the stored bytes, on all members together */
	uint64_t data;  /* the bytes that the client has sent */
	int64_t files;  /* new entries less removed ones */
	bool removes;   /* a key or extent is punched */
	bool grows;     /* it is more than a change of attributes */
	struct quota_ticket ticket;
};

/* What a request costs in its container, and in each project that it touches. Initialize it with
 * zeros. */
struct obj_charge {
	struct obj_cost cont;
	struct obj_cost *projects, one_project;
	uint32_t project_nr, project_cap;
	uint64_t client[2];
	uint64_t entry; /* a hash of the directory entry that the last change has updated, or 0 */
	/* Set by the caller: */
	bool is_tx;                  /* its changes may belong to other targets */
	const struct obj_head *head; /* of the request */
};

/* Add the cost of one update or punch. The caller has validated it, and has checked
 * quota_applies(). */
int co_fn obj_charge_update(struct obj_svc *svc, struct cont_shard *cont, const struct obj_rw *m,
			    struct obj_charge *charge);
int co_fn obj_charge_punch(struct obj_svc *svc, struct cont_shard *cont, const struct obj_punch *m,
			   struct obj_charge *charge);
/* Take a charge from the quotas. Fails with -DER_QUOTA_LIMIT, or -DER_AGAIN if there was no
 * decision in time. */
int co_fn obj_charge_take(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			  struct obj_charge *charge);
/* End a charge, whether or not it was taken. begun: the request may have stored something, so the
 * amount counts as spent. */
void obj_charge_end(struct obj_charge *charge, bool begun);

void obj_reserve_handle(struct rpc_in *in, void *arg);

#endif
