/*
 * Events inside the library: one way to start an operation for its blocking and its event form.
 */
#ifndef CLIENT_EVENT_H
#define CLIENT_EVENT_H

#include <stddef.h>
#include <daos_event.h>

#include "client/core/client.h"

/*
 * Run fn on the default client. ev NULL: wait for its result; args are used in place. Otherwise
 * args_size bytes of args are copied, the operation is started, and its result becomes that of ev;
 * then the return value says only whether it could be started. -DER_UNINIT before daos_init().
 */
int op_run(daos_event_t *ev, op_fn_t fn, void *args, size_t args_size);
/* The same for a write, whose launch waits until its data is on the way. */
int op_run_write(daos_event_t *ev, op_fn_t fn, void *args, size_t args_size, enum op_data data);

/*
 * Complete ev at once with rc (a call that had nothing to wait for), or return rc when ev is NULL.
 */
int op_done(daos_event_t *ev, int rc);
/* op_done() with the result of closing a handle of that type. */
int op_close(daos_event_t *ev, daos_handle_t hdl, uint32_t type);

/* From now on ev_error of this event is a positive errno: for libdfs. Exported by libdaos. */
__attribute__((visibility("default"))) void daos_event_errno_rc(struct daos_event *ev);

/* A callback that runs before those the event already has, so that it can prepare results for
 * them. Exported likewise. */
__attribute__((visibility("default"))) int
dc_event_register_first_cb(struct daos_event *ev, daos_event_comp_cb_t fn, void *arg);

/*
 * Run fn(arg, 0) to fn(arg, nr - 1) at the same time, on the calling thread and its own context:
 * what their blocking calls wait for is waited for once. They run on stacks of 128 KiB. No more are
 * begun after one that did not return 0; the first such result is returned. Exported likewise.
 */
__attribute__((visibility("default"))) int dc_together(uint32_t nr,
						       int (*fn)(void *arg, uint32_t i), void *arg);

/* client_give_up_when() of the default client. Likewise. */
__attribute__((visibility("default"))) void dc_give_up_when(bool (*asked)(void));
/* The clocks of the default client, which the simulator replaces: ns since 1970, or monotonic ones.
 * Likewise. */
__attribute__((visibility("default"))) uint64_t dc_clock_ns(bool wall);
/* client_round_trip_ns(), for libdfs. */
__attribute__((visibility("default"))) uint64_t dc_round_trip_ns(void);

#endif
