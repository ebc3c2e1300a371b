/* The requests of the management service's tests. A test runs as the administrator of stubs. */
#ifndef SIM_MGMT_REQUESTS_H
#define SIM_MGMT_REQUESTS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/hash.h"
#include "base/log.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "proto/security/capability.h"
#include "stub.h"

enum { TC_TARGETS = 4 };

static bool tc_old_client; /* the requests are of release 10 */
static uint64_t tc_pool_nvme = SC_GIB;

static inline int co_fn
tc_main(struct sc *sc, void *body)
{
	(*(void (**)(struct sc *))body)(sc);
	return 0;
}

static inline void
tc_run(struct sc_conf conf, void co_fn (*body)(struct sc *sc))
{
	static struct sc sc;

	conf.stubs = true;
	conf.target_nr = TC_TARGETS;
	conf.scm_bytes = 10 * SC_GIB;
	conf.nvme_bytes = conf.nvme_bytes ?: 100 * SC_GIB;
	tc_old_client = false;
	sc_open(&sc, &conf);
	SC_RC(sc_admin(&sc, tc_main, &body));
	sc_close(&sc);
}

#define TC_CALL(sc, opc, req, rep_type, ret_rep)                                                   \
	sc_call(sc, opc, &(req)->base, NULL, rep_type, ret_rep, 60 * SC_SEC)
#define TC_COMMAND(sc, opc, req, rep_type, ret_rep)                                                \
	sc_call(sc, opc, &(req)->base, &(req)->id, rep_type, ret_rep, 60 * SC_SEC)

static inline void
tc_bytes(ProtobufCBinaryData *b, const void *data)
{
	b->data = (uint8_t *)data;
	b->len = 16;
}

static inline int
tc_pool_create(struct sc *sc, const char *label, uint64_t scm, uuid_t ret_uuid)
{
	Mgmt__PoolCreateReq req = MGMT__POOL_CREATE_REQ__INIT;
	Mgmt__PoolCreateRep *rep = NULL;
	Mgmt__Prop rd_fac = MGMT__PROP__INIT, *props = &rd_fac;
	int rc;

	rd_fac.type = DAOS_PROP_PO_REDUN_FAC; /* 0 instead of the default */
	rd_fac.kind = PROP_KIND_NUM;
	req.props = &props;
	req.n_props = 1;
	req.label = (char *)label;
	req.scm_bytes = scm;
	req.nvme_bytes = tc_pool_nvme;
	rc = TC_COMMAND(sc, OPC_MS_POOL_CREATE, &req, &mgmt__pool_create_rep__descriptor, &rep);
	if (rc == 0) {
		assert_int_equal(rep->uuid.len, 16);
		memcpy(ret_uuid, rep->uuid.data, 16);
		mgmt__pool_create_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

static inline int
tc_pool_destroy(struct sc *sc, const char *name, bool force, bool recursive)
{
	Mgmt__PoolDestroyReq req = MGMT__POOL_DESTROY_REQ__INIT;

	req.pool = (char *)name;
	req.force = force;
	req.recursive = recursive;
	return TC_COMMAND(sc, OPC_MS_POOL_DESTROY, &req, NULL, NULL);
}

static inline int
tc_connect(struct sc *sc, const char *name, const void *handle, uint64_t flags)
{
	Mgmt__PoolConnectReq req = MGMT__POOL_CONNECT_REQ__INIT;
	Mgmt__Credential cred = MGMT__CREDENTIAL__INIT;
	Mgmt__PoolConnectRep *rep = NULL;
	int rc;

	req.pool = (char *)name;
	req.flags = flags;
	cred.user = cred.group = "root@";
	req.cred = &cred;
	tc_bytes(&req.handle, handle);
	req.release = cred.agent = tc_old_client ? sc_release_10() : release_own();
	rc = TC_COMMAND(sc, OPC_MS_POOL_CONNECT, &req, &mgmt__pool_connect_rep__descriptor, &rep);
	if (rc == 0) {
		assert_true(rep->map->n_targets > 0);
		assert_true(rep->n_props > 20);
		mgmt__pool_connect_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

static inline int
tc_disconnect(struct sc *sc, const uuid_t pool, const void *handle)
{
	Mgmt__PoolDisconnectReq req = MGMT__POOL_DISCONNECT_REQ__INIT;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.handle, handle);
	return TC_COMMAND(sc, OPC_MS_POOL_DISCONNECT, &req, NULL, NULL);
}

static inline int
tc_cont_create_with(struct sc *sc, const uuid_t pool, const void *ph, const void *uuid,
		    Mgmt__Prop **props, size_t nr)
{
	Mgmt__ContCreateReq req = MGMT__CONT_CREATE_REQ__INIT;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.pool_handle, ph);
	tc_bytes(&req.uuid, uuid);
	req.n_props = nr;
	req.props = props;
	return TC_COMMAND(sc, OPC_MS_CONT_CREATE, &req, NULL, NULL);
}

static inline int
tc_cont_create(struct sc *sc, const uuid_t pool, const void *ph, const void *uuid,
	       const char *label)
{
	Mgmt__Prop prop = MGMT__PROP__INIT;
	Mgmt__Prop *pp = &prop;

	prop.type = DAOS_PROP_CO_LABEL;
	prop.kind = PROP_KIND_STR;
	prop.str = (char *)label;
	return tc_cont_create_with(sc, pool, ph, uuid, &pp, label != NULL ? 1 : 0);
}

static inline int
tc_cont_open(struct sc *sc, const uuid_t pool, const void *ph, const char *name, const void *handle,
	     uint64_t flags, struct capability *ret_cap, uint8_t ret_raw[CAP_BYTES])
{
	Mgmt__ContOpenReq req = MGMT__CONT_OPEN_REQ__INIT;
	Mgmt__ContOpenRep *rep = NULL;
	int rc;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.pool_handle, ph);
	req.cont = (char *)name;
	req.flags = flags;
	tc_bytes(&req.handle, handle);
	req.release = tc_old_client ? sc_release_10() : release_own();
	rc = TC_COMMAND(sc, OPC_MS_CONT_OPEN, &req, &mgmt__cont_open_rep__descriptor, &rep);
	if (rc == 0) {
		assert_int_equal(rep->capability.len, CAP_BYTES);
		if (ret_raw != NULL)
			memcpy(ret_raw, rep->capability.data, CAP_BYTES);
		mgmt__cont_open_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

static inline int
tc_cont_close(struct sc *sc, const uuid_t pool, const void *handle)
{
	Mgmt__ContCloseReq req = MGMT__CONT_CLOSE_REQ__INIT;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.handle, handle);
	return TC_COMMAND(sc, OPC_MS_CONT_CLOSE, &req, NULL, NULL);
}

static inline int
tc_cont_destroy(struct sc *sc, const uuid_t pool, const void *ph, const char *name, bool force)
{
	Mgmt__ContDestroyReq req = MGMT__CONT_DESTROY_REQ__INIT;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.pool_handle, ph);
	req.cont = (char *)name;
	req.force = force;
	return TC_COMMAND(sc, OPC_MS_CONT_DESTROY, &req, NULL, NULL);
}

static inline int
tc_alloc(struct sc *sc, const uuid_t pool, const void *handle, uint64_t nr, uint64_t *ret_first)
{
	Mgmt__ContAllocOidsReq req = MGMT__CONT_ALLOC_OIDS_REQ__INIT;
	Mgmt__ContAllocOidsRep *rep = NULL;
	int rc;

	tc_bytes(&req.pool, pool);
	tc_bytes(&req.cont_handle, handle);
	req.nr = nr;
	rc = TC_COMMAND(sc, OPC_MS_CONT_ALLOC_OIDS, &req, &mgmt__cont_alloc_oids_rep__descriptor,
			&rep);
	if (rc == 0) {
		*ret_first = rep->first;
		mgmt__cont_alloc_oids_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

static inline Mgmt__SystemQueryRep *
tc_system(struct sc *sc, const char *ranks)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__SystemQueryRep *rep = NULL;

	req.ranks = (char *)ranks;
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_SYSTEM_QUERY, &req, &mgmt__system_query_rep__descriptor, &rep), 0);
	return rep;
}

static inline uint32_t
tc_pool_nr(struct sc *sc)
{
	Mgmt__PoolListReq req = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolListRep *rep = NULL;
	uint32_t nr;

	assert_int_equal(
	    TC_CALL(sc, OPC_MS_POOL_LIST, &req, &mgmt__pool_list_rep__descriptor, &rep), 0);
	nr = (uint32_t)rep->n_pools;
	mgmt__pool_list_rep__free_unpacked(rep, NULL);
	return nr;
}

/* Wait until that many ranks are joined and that many are replicas. */
static inline void
tc_settle(struct sc *sc, uint32_t ranks, uint32_t replicas)
{
	uint32_t i;

	for (i = 0; i < 600; i++) {
		Mgmt__SystemQueryRep *rep = tc_system(sc, "");
		uint32_t joined = 0;
		uint32_t reps = (uint32_t)rep->n_replica_ranks;
		size_t k;

		for (k = 0; k < rep->n_ranks; k++)
			joined += rep->ranks[k]->state == SYS_ST_JOINED;
		mgmt__system_query_rep__free_unpacked(rep, NULL);
		if (joined == ranks && reps == replicas)
			return;
		co_sleep_ns(100000000);
	}
	fail_msg("the system did not settle");
}

#endif
