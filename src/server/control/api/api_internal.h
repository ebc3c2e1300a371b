/* What the methods of the management API share. */
#ifndef SERVER_CONTROL_API_INTERNAL_H
#define SERVER_CONTROL_API_INTERNAL_H

#include <pthread.h>
#include <jansson.h>

#include <daos_security.h>

#include "base/list.h"
#include "proto/mgmt.pb-c.h"
#include "server/control/api/api.h"
#include "server/control/api/session.h"
#include "server/control/certs/admission.h"
#include "toolkit/web/idle.h"
#include "server/mgmt/arena.h"

enum {
	MS_SHORT_MS = 1500, /* where there is another source of the answer */
	MS_QUERY_MS = 5000,
	MS_CHANGE_MS = 120000,
	API_PROP_MAX = 64, /* in a request */
};

/* The last answer of a method that was too large for one response (api_recovery.c). */
enum paged_method { PAGED_INVENTORY, PAGED_IMAGE, PAGED_BACKUP, PAGED_NR };
struct paged_answer {
	uint32_t id;
	uint8_t *data; /* NULL once its last page was sent */
	size_t len;
};

struct api {
	pthread_mutex_t paged_lock;
	struct paged_answer paged[PAGED_NR];
	struct api_conf c;
	struct MHD_Daemon *daemons[LISTENERS_MAX];
	struct idle_conns unknown; /* connections that have shown no role */
	struct reporter *reporter; /* health/report.c */
	struct admission admission;
	pthread_mutex_t unsent_lock;
	struct list unsent; /* entries of the history that wait for the service (api_history.c) */
	uint32_t unsent_nr;
};

/* One request on its way through a method. */
struct call {
	struct api *api;
	json_t *req;
	struct arena arena; /* it has the next list, and all that ranks_of() returns */
	struct kept_reply *replies;
	uint64_t key_id; /* of the caller */
	const Mgmt__AttachInfoReq
	    *unchecked;               /* the service has yet to answer this about that key */
	json_t *response;             /* result */
	char error[1024];             /* result: one line when the method failed */
	char missing[MS_MISSING_LEN]; /* who of the management service did not answer, or "" */
};

/* --- api_call.c --- */
int fail(struct call *call, int rc, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* "what: DER_NAME(-number): text", and who of the service is missing */
int fail_der(struct call *call, int rc, const char *what);
/* The two ways the service says that there is no such pool, in words. */
int fail_pool(struct call *call, int rc, const char *verb, const char *pool);
int call_session(struct call *call, struct session **ret_s);
/* Closes it; NULL: nothing. What fails after that says who of the service did not answer. */
void call_session_end(struct call *call, struct session *s);
/* A string of the request, "" when it is absent. */
const char *str_of(const struct call *call, const char *key);
/* [{type, num|str}] is what dmg has made of names and values. */
size_t props_of(const struct call *call, Mgmt__Prop *props, Mgmt__Prop **ptrs, size_t max);
/* One question to the management service. */
int ms_ask(struct call *call, uint32_t opc, const ProtobufCMessage *req,
	   const ProtobufCMessageDescriptor *desc, ProtobufCMessage **ret_rep, uint32_t timeout_ms);
/* The same, but the call owns the reply until call_fini(). ret_rep is the address of a pointer. */
int call_ask(struct call *call, uint32_t opc, const ProtobufCMessage *req,
	     const ProtobufCMessageDescriptor *desc, void *ret_rep, uint32_t timeout_ms);
/* Likewise for a change that must happen only once. id is that field of the request. */
int call_change(struct call *call, uint32_t opc, const ProtobufCMessage *req, Mgmt__CmdId **id,
		const ProtobufCMessageDescriptor *desc, void *ret_rep);
/* Returns NULL if the service does not answer soon. ranks: a list, or "" for all. */
Mgmt__SystemQueryRep *call_ranks(struct call *call, const char *ranks);
void call_fini(struct call *call);
void uuid_text(const ProtobufCBinaryData *b, char text[37]);
uint64_t u64_of(const struct call *call, const char *key);
bool bool_of(const struct call *call, const char *key);
/* Integer array of the request; NULL with *ret_nr 0 when absent. */
uint32_t *ranks_of(struct call *call, const char *key, size_t *ret_nr);

/* --- api_pool.c --- */

int do_pool_query(struct call *call);
int do_pool_list(struct call *call);
int do_pool_create(struct call *call);
int do_pool_destroy(struct call *call);
int do_pool_resize(struct call *call);
int do_pool_evict(struct call *call);

/* --- api_targets.c --- */
/* Fail with the text, and with what health says of a failed drive of the rank. 0: it says nothing.
 */
int fail_for_drive(struct call *call, int rc, const char *text, uint32_t rank);
/* Sets the request's id. Adds the targets that were replaced to *replaced_nr. */
int targets_change(struct call *call, Mgmt__PoolTargetsReq *req, uint32_t *replaced_nr);
int do_pool_targets(struct call *call);
int do_system_remove(struct call *call);
int do_pool_query_targets(struct call *call);

/* --- api_prop.c --- */
/* An array of entries of the request; to be freed. */
int acl_of(struct call *call, const char *key, struct daos_acl **ret_acl);
/* As a property; acl must stay. */
void acl_prop(struct daos_acl *acl, uint32_t type, Mgmt__Prop *ret_prop);
int do_pool_get_prop(struct call *call);
int do_pool_set_prop(struct call *call);
int do_get_acl(struct call *call);
int do_change_acl(struct call *call);
int do_cont_set_owner(struct call *call);
int do_cont_unprotect(struct call *call);

/* --- api_undelete.c --- */
int do_cont_list_destroyed(struct call *call);
int do_cont_list_protected(struct call *call);
int do_cont_undelete(struct call *call);
int do_cont_purge(struct call *call);
/* Says what protects the request's pool from being destroyed. */
int fail_protected(struct call *call);
/* Returns whether that pool keeps a destroyed container. */
bool keeps_destroyed(struct call *call);
/* List the pool's containers that have the default ACL of release 9. NULL: that has failed. */
json_t *old_acls_list(struct call *call);

/* --- api_system.c --- */
int do_system_query(struct call *call);
/* Wait until the engines of this server that were asked have ended (or run), at most so long. */
void wait_states(struct call *call, const uint32_t *ranks, size_t nr, bool running);
int do_system_stop(struct call *call);
/* After system-stop on another server: wait for the ranks of this one. */
int do_system_stopped(struct call *call);
int do_server_engines(struct call *call);
int do_system_exclude(struct call *call);
int do_system_accept_storage(struct call *call);
int do_system_start(struct call *call);

/* --- api_restart.c --- */
int do_restart_plan(struct call *call);
int do_server_restart_check(struct call *call);
int do_server_restart(struct call *call);
/* On a connection's thread, when its answer has been sent. */
void restart_if_asked(void);

/* --- api_upgrade.c --- */
/* An array of their names. */
json_t *features_json(uint64_t features);
int do_upgrade(struct call *call);

/* --- api_attr.c --- */
int do_system_get_attr(struct call *call);
int do_system_set_attr(struct call *call);

/* --- api_keys.c --- */
int do_system_list_keys(struct call *call);
int do_system_revoke_key(struct call *call);
int do_key_is_revoked(struct call *call);

/* --- api_recovery.c --- */
int do_system_backup(struct call *call);
int do_ms_inventory(struct call *call);
int do_ms_image(struct call *call);

/* --- api_support.c --- */
int do_server_version(struct call *call);
int do_server_set_logmasks(struct call *call);
/* The names of this server's logs, its configuration without secrets, and its metrics. */
int do_support_files(struct call *call);
/* A piece of one of those logs. */
int do_support_read(struct call *call);

/* --- api_storage.c --- */
int do_storage_format(struct call *call);
int do_storage_await_join(struct call *call);
int do_storage_scan(struct call *call);
int do_network_scan(struct call *call);
int do_storage_usage(struct call *call);
/* Let the request's targets format what they cannot open, in every pool. Adds them to *nr. */
int pools_replace(struct call *call, Mgmt__PoolTargetsReq *req, uint32_t *nr);

/* --- api_devices.c --- */
/* Devices of the NVMe tier here, and the pools on them. */
int do_storage_smd(struct call *call);
int do_storage_set_faulty(struct call *call);
int do_storage_replace(struct call *call);
struct formatted {
	uint32_t device_nr;
	uint32_t target_nr; /* of pools */
};
/* Format and attach the new devices of the engines that run, and add them to *done. */
int devices_format(struct call *call, struct format_opts opts, struct formatted *done);

#endif
