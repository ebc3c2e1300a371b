/*
 * Engines as child processes: start, watch, restart.
 *
 *	AWAIT_FORMAT -> STARTING -> READY -> JOINED -> (process ends)
 *
 * and then STARTING again after a pause, or STOPPED when the management service asked it to stop,
 * or ERRORED when restarting is disabled or cannot help or the storage is foreign, or AWAIT_FORMAT
 * when its storage is empty.
 *
 * The first engine of a server may form a new system only if no other engine of the server has
 * storage and no other server knows of one. It is started first, and the others learn its address;
 * an engine with empty storage learns the addresses of those that have some. While an engine waits
 * to join, it also learns those of other servers' engines. A process that ends is reaped before its
 * successor starts, so there is never a second one on the same storage. Children get SIGTERM when
 * this process dies. Runs on the main thread; sup_snapshot() and the requests may come from any
 * thread.
 */
#ifndef SERVER_CONTROL_SUPERVISE_H
#define SERVER_CONTROL_SUPERVISE_H

#include <stdint.h>

#include "server/control/peers.h"
#include "server/control/config/server_conf.h"
#include "server/control/storage/storage.h"

struct sup;

struct sup_engine {               /* what is known of one engine */
	uint32_t state;           /* enum sys_rank_state */
	uint32_t rank;            /* MGMT_RANK_NONE while unknown */
	char uri[96];             /* of tag 0, "" while unknown */
	char error[CONF_ERR_LEN]; /* why the last process ended */
	int pid;                  /* 0 = none */
	uint32_t restarts;
};

struct sup_conf {
	const struct server_conf *conf;
	const char *engine_path;  /* daos_engine */
	const char *control_addr; /* told to the engines */
	bool auto_format;
	struct peers *peers;
	/* The process of a rank that had joined ended unasked. Called on a thread of its own, which
	 * holds up nothing but the return of sup_run(). */
	void (*on_died)(uint32_t rank, uint64_t incarnation, void *arg);
	/* stop_fd of sup_run() is readable. False: go on. NULL: it always means stop. */
	bool (*on_signal)(void *arg);
	void *cb_arg;
};
int sup_create(const struct sup_conf *conf, struct sup **ret_sup);
void sup_destroy(struct sup *sup);

/* Start what should run, then watch until stop_fd is readable; then end every engine and return. */
int sup_run(struct sup *sup, int stop_fd);
/* Have the engines reopen their log files. For on_signal(). */
void sup_reopen_logs(struct sup *sup);

/* --- any thread --- */
uint32_t sup_engine_nr(const struct sup *sup);
/* An eventfd that counts when a snapshot may have changed; for one reader. */
int sup_changed_fd(const struct sup *sup);
void sup_snapshot(struct sup *sup, uint32_t idx, struct sup_engine *ret_engine);
/* The addresses of the service's replicas, as an engine has named them last. Returns how many. */
enum { SUP_REPLICA_MAX = 16 };
uint32_t sup_replicas(struct sup *sup, char ret_uris[SUP_REPLICA_MAX][RPC_URI_MAX]);
/* Does an engine have storage that has joined a system, or of which that is not known yet? */
bool sup_is_member(struct sup *sup);
/* Return the system of this server's storage, or a null UUID. False: most servers in
 * mgmt_svc_replicas belong to another one, and why says so. It may wait a second for their answers.
 */
bool sup_may_serve(struct sup *sup, uuid_t ret_system, char *why, size_t why_len);
/* Start stopped engines whose rank is in the list (nr 0: all); returns how many. */
uint32_t sup_start_ranks(struct sup *sup, const uint32_t *ranks, uint32_t nr);
/* End the engines whose directory counts as restored (storage/restore.h), and wait for that. */
void sup_stop_restored(struct sup *sup);
/* Kill the engine if it is still that process, wait for its end, and do not restart it. */
void sup_kill(struct sup *sup, uint32_t idx, int pid);
/* Let engines in AWAIT_FORMAT, and restored ones that have ended, format their storage and begin;
 * returns how many. If one would be refused, none begins: the result is negative, and err says why.
 */
int sup_format(struct sup *sup, struct format_opts opts, char err[CONF_ERR_LEN]);
/* Tell whether a format may give devices the signature for blkid. The system must be new, or have
 * level 11. It may wait a second for the other servers. */
bool sup_signs_devices(struct sup *sup, bool new_system);

#endif
