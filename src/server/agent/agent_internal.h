/*
 * The parts of daos_agent, the daemon on each client node. It tells local programs where the
 * servers are, signs their credentials, and renews the lease that keeps their handles open.
 */
#ifndef SERVER_AGENT_INTERNAL_H
#define SERVER_AGENT_INTERNAL_H

#include <net/if.h>
#include <time.h>
#include <uuid/uuid.h>

#include "toolkit/control/http.h"
#include "proto/agent.pb-c.h"
#include "runtime/os_clock.h"
#include "server/agent/agent.h"

/* --- attach.c: the cache of the ranks' addresses; for any thread --- */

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
/* Get a packed Mgmt__AttachInfoRep, which the caller frees. This blocks if it has to ask
 * daos_server. After a failure, err has one line for the user. In a secure system, each reply has a
 * new key for the fabric. */
int attach_get(struct attach *attach, uint8_t **ret_buf, size_t *ret_len, char err[HTTP_ERR_LEN]);
/* Get the agent's own key, which daos_server sends with the addresses. This may block too. The
 * key's expires_s is 0 in an insecure system. */
int attach_key(struct attach *attach, struct mac_key *ret_key, char err[HTTP_ERR_LEN]);

/* --- credential.c --- */

/* Make a packed Mgmt__Credential for the process at the other end of the socket. The caller frees
 * it. If key is NULL, it is not signed. */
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
/* Choose an interface for a process. Returns false if the client should follow its routing table
 * instead. */
bool nics_choose(struct nics *nics, const char *server_uri, pid_t pid, struct nic *ret_nic);
/* List the interfaces among which nics_choose() chooses, and return their number. */
uint32_t nics_list(struct nics *nics, const char *server_uri, pid_t pid, struct nic list[NICS_MAX]);

/* --- holds.c: which handles the processes of this node have; for any thread --- */

struct holds;
/* Each held handle has a file. Choose the directory for those files, in which a restarted agent
 * will find them: runtime_dir or /dev/shm. */
const char *holds_parent(const char *runtime_dir, const char *key);
/* Open the table, with the handles that the last agent with the same key left in parent. Returns 0
 * or -errno. */
int holds_open(const char *parent, const char *key, struct holds **ret_holds);
/* Free the table and remove its directory. The directory stays if a process still has a handle. */
void holds_close(struct holds *holds);
const char *holds_dir(const struct holds *holds);
const uint8_t *holds_node(const struct holds *holds); /* the uuid of this node */
/* Return a descriptor of the handle's file for a client, or -errno. The node holds the handle as
 * long as some process has that file open. */
int holds_take(struct holds *holds, const uuid_t handle, uint32_t *ret_number);
/* Forget the handles that no process holds any more. Returns whether the set has changed since
 * holds_list(). */
bool holds_changed(struct holds *holds);
/* As report(), list() and doubt() of struct lease_ops. */
size_t holds_report(struct holds *holds, uint8_t *report);
int holds_list(struct holds *holds, uuid_t **ret_handles, uint32_t *ret_nr);
void holds_doubt(struct holds *holds, const uuid_t handle);
/* Update the count of processes that use a shared handle. method is one of AGENT_SHARE_*.
 * AGENT_SHARE_FIND fails if the handle has no users. */
int holds_use(struct holds *holds, const uuid_t handle, uint32_t method);

/* --- shares.c: the connections that processes offer each other; for one thread --- */

enum { SHARE_NR = 256 };
/* One process's open connection, which other processes with the same key may reuse. */
struct share {
	uuid_t key, handle;
	ProtobufCBinaryData offer; /* malloced */
	bool opening;              /* a process is connecting, and has made no offer yet */
	uint64_t until_ms;
};
/* Answer an AGENT_SHARE_ request from the socket's peer. *ret_offer points into `shares`, and is
 * valid until the next call. */
int shares_serve(struct share shares[SHARE_NR], struct holds *holds, int fd,
		 const Agent__Request *req, ProtobufCBinaryData *ret_offer);

/* --- keeper.c: the thread that runs the lease --- */

struct keeper;
int keeper_start(const struct agent_conf *agent_conf, struct attach *attach, struct holds *holds,
		 struct keeper **ret_keeper);
void keeper_stop(struct keeper *keeper);

#endif
