/*
 * The management API of daos_server: HTTPS (HTTP in an insecure system), POST /v1/<method> with a
 * JSON object, answered by
 * {"status": 0 | negative DER, "error": null | text, "response": ..., "system": name}; GET
 * /v1/attach-info gives agents raw bytes. The methods and who may call them are the table in api.c.
 */
#ifndef SERVER_CONTROL_API_H
#define SERVER_CONTROL_API_H

#include <stdint.h>

#include "server/control/listen.h"
#include "server/control/peers.h"
#include "server/control/config/server_conf.h"
#include "server/control/supervise.h"

struct api;
struct net;

struct api_conf {
	const struct server_conf *conf;
	struct sup *sup;
	struct peers *peers;
	struct net *net;                   /* NULL: the server has no engines */
	const struct listeners *listeners; /* their sockets are taken over */
	const char *control_addr;          /* what this server calls itself */
};
int api_start(const struct api_conf *conf, struct api **ret_api);
void api_stop(struct api *api);
/* Suspend the keys that have left client_cert_dir. It does not wait for that. */
void api_reload(struct api *api);
/* Has the server ended because dmg wants it to start again? */
bool api_restart_asked(void);

/* Tell the management service that the process of a rank has ended; waits for the answer, for a
 * few seconds at most. */
void api_rank_died(struct api *api, uint32_t rank, uint64_t incarnation);

#endif
