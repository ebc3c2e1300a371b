/* What dfuse is to libdfs, for a mount in the simulator. */
#ifndef SIM_DELEGATION_HOST_H
#define SIM_DELEGATION_HOST_H

#include "client/dfs/delayed/host.h"
#include "client/dfs/delegation/host.h"
#include "client/dfs/names/names.h"
#include "nodes.h"

#define OK(call) SC_CHECK((call) == 0)

enum host_mode { HOST_PLAIN, HOST_CACHES, HOST_ON, HOST_ALL };
enum { HOST_FAILED_MAX = 64 };

struct host {
	struct sc *sc;
	struct node *node;
	struct process process;
	dfs_t *dfs;
	void (*recall)(struct host *h, const daos_obj_id_t *oids, uint32_t nr); /* may be NULL */
	void (*watch_ended)(struct host *h, struct dfs_watch *watch, bool is_changing);
	bool (*pages_changed)(struct host *h, daos_obj_id_t file, struct deleg_range range,
			      uint64_t number);
	bool opens_to_read; /* what it says of every lookup */
	bool verifies;      /* the container that it creates has srv_cksum:on */
	int unstored_nr;
	uint32_t loss_nr, lock_loss_nr;
	const uint32_t *accepted_nr; /* if set, changes get EROFS until it equals loss_nr */
	uint32_t failed_nr; /* the first files that have lost changes while they were open */
	daos_obj_id_t failed[HOST_FAILED_MAX];
};

/* Start a node, and mount the container "home". Unless attr is NULL, create that first. */
void host_open(struct host *h, struct sc *sc, uint32_t idx, dfs_attr_t *attr);
/* Mount again with the handle of another host, whose rollbacks then do not evict this one. */
void host_join(struct host *h, struct host *owner);
void host_delegate(struct host *h, enum host_mode mode);
/* The caller has unmounted. */
void host_close(struct host *h);

enum host_absence { PAUSED, CUT_OFF, NO_AGENT, DEAD, ABSENCE_NR };
void host_absent(struct host *h, enum host_absence how, bool away);

/* A call of fn on a node, as a job. */
struct call {
	int (*fn)(void *arg);
	void *arg;
	int rc;
	bool done;
};
void host_spawn(struct host *h, struct call *call);
/* It must end within so many seconds. Returns its result. */
int host_await(struct host *h, struct call *call, uint32_t seconds);
/* Both, with ten seconds. */
int host_run(struct host *h, int (*fn)(void *arg), void *arg);

#endif
