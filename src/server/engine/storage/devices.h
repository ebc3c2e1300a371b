/* The engine's devices: devices.c. */
#ifndef SERVER_ENGINE_DEVICES_H
#define SERVER_ENGINE_DEVICES_H

#include "proto/metrics.pb-c.h"
#include "server/engine/engine_internal.h"
#include "store/dev/roles.h"

int engine_devices_init(struct engine *e);
void engine_devices_fini(struct engine *e);
const struct dev_roles *engine_roles(const struct engine *e);
int engine_devices_register(struct engine *e);
/* Is a device detached, or a shard out of service for one? */
bool engine_device_failed(const struct engine *e);
/* Return the drive of its bulk tier. */
struct dev_drive *target_drive(const struct target *t);
/* May this rank take targets out of service because their device is slow? */
bool co_fn engine_may_drop_slow(struct engine *e);

/* Describe the target's devices in msg. This and the following functions run on the target's
 * xstream. */
void target_devices_describe(struct target *t, Met__Target *msg);
/* Tell the management service that the shard's device has failed, or that it works again. 0: the
 * shard has the resulting map. */
int co_fn target_tell_out(struct target *t, struct pool_shard *shard, bool back);
/* Forget the faults of a bulk device that was replaced. It runs on the system xstream
 * (health.c). */
void target_device_changed(struct target *t);

/* Tells whether logs can take their extensions from the metadata tier. */
enum vos_log_room engine_log_room(const struct engine *e);
/* Tells whether drives that hold only logs can extend those of a new pool, and still have room for
 * the base logs of as many pools as an engine can have. */
bool co_fn engine_has_spare_log_room(const struct engine *e, uint64_t scm_bytes);
/* Return about how many bytes the pools need on a device. */
uint64_t engine_pool_bytes_on(const struct engine *e, uint32_t index);

#endif
