/*
 * Refuses callers whose certificate is valid, but whose key has been revoked or suspended
 * (server/mgmt/keys/README.md).
 */
#ifndef SERVER_CONTROL_ADMISSION_H
#define SERVER_CONTROL_ADMISSION_H

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#include <jansson.h>

#include "proto/mgmt.pb-c.h"

#define KEY_WITHDRAWN_TEXT                                                                         \
	"the key of this certificate is revoked or suspended; see 'dmg system list-keys'"

/* Each json_t here is a set of keys: an object that maps the keys' ids to their names. */
struct admission {
	pthread_mutex_t dir_lock;
	/* The keys in client_cert_dir. A new set replaces this one, which never changes. */
	json_t *listed;
	bool complete;           /* `listed` is not empty, and all files were readable */
	struct timespec changed; /* the directory's ctime when it was read */
	time_t read_s;
	/* After a reload, the keys that have left the directory are to be suspended. */
	atomic_bool reloaded;
	/* Only the reporter's thread uses these two. */
	json_t *reported; /* `listed`, as far as the service knows it */
	bool leaving;     /* the service has yet to hear of a reload */

	pthread_mutex_t copy_lock;
	json_t *revoked;       /* the revoked keys in the engines' copies of the service's state */
	uint64_t copies_stamp; /* changes when the files of those copies do */
	_Atomic time_t silent_s; /* when the service last failed to answer */
};

struct api;
struct call;
void admission_init(struct admission *a);
void admission_fini(struct admission *a);
/* Check the caller's key. Returns NULL, or why the caller is refused. `check` is the request that
 * asks the service about the key, and `changes` tells whether the call changes the system. If the
 * service could not be asked, call->unchecked is set to `check`. An agent's key is only compared
 * with client_cert_dir here; the service judges it when the agent asks for the attach info. Any
 * thread may call this. */
const char *admission_judge(struct call *call, unsigned roles, const Mgmt__AttachInfoReq *check,
			    bool changes);
/* Tell the service which keys have left or entered client_cert_dir. False: try again later. */
bool admission_report(struct api *api);

#endif
