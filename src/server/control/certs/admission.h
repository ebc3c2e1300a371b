/* Whether the key of a caller with a valid certificate may still be used. */
#ifndef SERVER_CONTROL_ADMISSION_H
#define SERVER_CONTROL_ADMISSION_H

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#include <jansson.h>

#include "proto/mgmt.pb-c.h"

#define KEY_WITHDRAWN_TEXT                                                                         \
	"the key of this certificate is revoked or suspended; see 'dmg system list-keys'"

/* A set of keys is a JSON object with their ids as text. The values are their names. */
struct admission {
	pthread_mutex_t dir_lock;
	json_t *listed;          /* in client_cert_dir; it is replaced, and never changed */
	bool complete;           /* that has a key, and all files were readable */
	struct timespec changed; /* the directory's ctime at that time */
	time_t read_s;
	atomic_bool reloaded; /* keys that are missing there are to be suspended */
	/* Only the reporter's thread uses these two. */
	json_t *reported; /* what was listed, as far as the service knows */
	bool leaving;     /* the service has yet to hear of a reload */

	pthread_mutex_t copy_lock;
	json_t *revoked;         /* in the engines' copies of the service's state */
	uint64_t copies_stamp;   /* of their files */
	_Atomic time_t silent_s; /* when the service last failed to answer */
};

struct api;
struct call;
void admission_init(struct admission *a);
void admission_fini(struct admission *a);
/* Returns NULL, or why the caller is refused. check has its key, and may become call->unchecked.
 * The service judges an agent's key when it is asked for the attach info. For any thread. */
const char *admission_judge(struct call *call, unsigned roles, const Mgmt__AttachInfoReq *check,
			    bool changes);
/* Tell the service which keys have left or entered client_cert_dir. False: try again later. */
bool admission_report(struct api *api);

#endif
