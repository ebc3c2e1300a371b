/* Between the files of the agent. */
#ifndef SERVER_AGENT_INTERNAL_H
#define SERVER_AGENT_INTERNAL_H

#include <net/if.h>
#include <time.h>
#include <uuid/uuid.h>

#include "toolkit/control/http.h"
#include "proto/agent.pb-c.h"
#include "runtime/os_clock.h"
#include "server/agent/agent.h"

/* --- attach.c: where the ranks are; for any thread --- */

struct attach;
/* Create the cache of the system's addresses. conf and system must outlive it. */
int attach_create(const struct agent_conf *conf, const char *system, const char *runtime_dir,
		  struct attach **ret_attach);
void attach_destroy(struct attach *attach);
/* Let the cached addresses expire early, because they do not answer. */
void attach_doubt(struct attach *attach);
/* Return the ms_system_tag() of the last answer. */
uint32_t attach_system_tag(const struct attach *attach);
/* As agent_reload(). */
void attach_reload(struct attach *attach);
/* Get a packed Mgmt__AttachInfoRep, malloced. Blocks while it asks daos_server. err: one line. In a
 * secure system it has a new key for the fabric. */
int attach_get(struct attach *attach, uint8_t **ret_buf, size_t *ret_len, char err[HTTP_ERR_LEN]);
/* Get the key that came with it, asked for in the same way. Its expires_s is 0 in an insecure
 * system. */
int attach_key(struct attach *attach, struct mac_key *ret_key, char err[HTTP_ERR_LEN]);

/* --- credential.c --- */

/* Make the packed Mgmt__Credential of the socket's peer, malloced. key NULL: it is not signed. */
int credential_make(int fd, const struct mac_key *key, uint8_t **ret_buf, size_t *ret_len,
		    char err[HTTP_ERR_LEN]);

/* --- nics.c: which interface a client gets; for one thread --- */

enum { NICS_MAX = 64 };

struct nics;
struct nic {
	char interface[IF_NAMESIZE];
	const char *domain; /* NULL: that of the interface */
};
/* Create the state for choosing interfaces. conf must outlive it. NULL: no memory. */
struct nics *nics_create(const struct agent_conf *conf);
void nics_destroy(struct nics *nics);
/* Choose an interface for a process. False: the client should go by its routes. */
bool nics_choose(struct nics *nics, const char *server_uri, pid_t pid, struct nic *ret_nic);
/* List the interfaces among which nics_choose() chooses, and return their number. */
uint32_t nics_list(struct nics *nics, const char *server_uri, pid_t pid, struct nic list[NICS_MAX]);

/* --- holds.c: which handles the processes of this node have; for any thread --- */

struct holds;
/* Choose the directory in which the next agent will find the files: runtime_dir or /dev/shm. */
const char *holds_parent(const char *runtime_dir, const char *key);
/* Takes over what the last agent with the same key left in parent. 0 or -errno. */
int holds_open(const char *parent, const char *key, struct holds **ret_holds);
/* Free the table and remove its directory. The directory stays if a process still has a handle. */
void holds_close(struct holds *holds);
const char *holds_dir(const struct holds *holds);
const uint8_t *holds_node(const struct holds *holds); /* the uuid of this node */
/* Return a descriptor for a client, or -errno. The node holds the handle while that file is
 * open. */
int holds_take(struct holds *holds, const uuid_t handle, uint32_t *ret_number);
/* Forget the handles that no process has. Has the set changed since holds_list()? */
bool holds_changed(struct holds *holds);
/* As report(), list() and doubt() of struct lease_ops. */
size_t holds_report(struct holds *holds, uint8_t *report);
int holds_list(struct holds *holds, uuid_t **ret_handles, uint32_t *ret_nr);
void holds_doubt(struct holds *holds, const uuid_t handle);
/* Count the users of a shared handle as that AGENT_SHARE_ method says. FIND fails without any. */
int holds_use(struct holds *holds, const uuid_t handle, uint32_t method);

/* --- shares.c: the connections that processes offer each other; for one thread --- */

enum { SHARE_NR = 256 };
struct share {
	uuid_t key, handle;
	ProtobufCBinaryData offer; /* malloced */
	bool opening;
	uint64_t until_ms;
};
/* Answer an AGENT_SHARE_ request from the socket's peer. The offer is lent until the next call. */
int shares_serve(struct share shares[SHARE_NR], struct holds *holds, int fd,
		 const Agent__Request *req, ProtobufCBinaryData *ret_offer);

/* --- keeper.c: the thread that runs the lease --- */

struct keeper;
int keeper_start(const struct agent_conf *agent_conf, struct attach *attach, struct holds *holds,
		 struct keeper **ret_keeper);
void keeper_stop(struct keeper *keeper);

#endif
