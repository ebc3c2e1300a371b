/*
 * Manages the engine's devices: which target uses which, what happens when one fails, and how much
 * space they have for logs (devices.c).
 */
#ifndef SERVER_ENGINE_DEVICES_H
#define SERVER_ENGINE_DEVICES_H

#include "proto/metrics.pb-c.h"
#include "server/engine/engine_internal.h"
#include "store/dev/roles.h"

int engine_devices_init(struct engine *e);
void engine_devices_fini(struct engine *e);
const struct dev_roles *engine_roles(const struct engine *e);
/* Register the handler of the request by which daos_server detaches and attaches devices. */
int engine_devices_register(struct engine *e);
/* Tell whether a target lacks one of its devices, or a device's failure has put a pool's shard out
 * of service. */
bool engine_device_failed(const struct engine *e);
/* Return the drive of the target's bulk tier. */
struct dev_drive *target_drive(const struct target *t);
/* Ask the management service whether this rank may take targets out of service because their device
 * is slow. */
bool co_fn engine_may_drop_slow(struct engine *e);

/* Describe the target's devices in msg. Call it on the target's xstream. */
void target_devices_describe(struct target *t, Met__Target *msg);
/* Tell the management service that the shard's device has failed, or with `back` that it works
 * again. Call it on the target's xstream. After a success, the shard has the resulting pool map. */
int co_fn target_tell_out(struct target *t, struct pool_shard *shard, bool back);
/* Forget the faults of a bulk device that was replaced. It runs on the system xstream
 * (health.c). */
void target_device_changed(struct target *t);

/* A pool's write-ahead log has a base part, and a large one also has an extension
 * (store/vos/vos_log_size.h). Tell whether the extension can take its space from the pool's
 * metadata tier. It can if logs and metadata are on the same devices. */
enum vos_log_room engine_log_room(const struct engine *e);
/* Tell whether the drives that hold only logs have space for the extension of a new pool's log.
 * They must keep enough for the base parts of as many pools as an engine can have. */
bool co_fn engine_has_spare_log_room(const struct engine *e, uint64_t scm_bytes);
/* Estimate how many bytes the pools need on the engine's device number `index`. */
uint64_t engine_pool_bytes_on(const struct engine *e, uint32_t index);

#endif
