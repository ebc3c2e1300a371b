/* Keeping the mirrors on an engine's drives current. All calls but the first two belong to the
 * system xstream, and do nothing if the engine keeps no mirrors. README.md has the design. */
#ifndef SERVER_ENGINE_MIRROR_H
#define SERVER_ENGINE_MIRROR_H

#include "proto/metrics.pb-c.h"
#include "server/engine/engine_internal.h"
#include "server/engine/storage/mirror_file.h"

int engine_mirror_init(struct engine *e);
void engine_mirror_fini(struct engine *e);

/* Fail the engine if its superblock is older than that of the newest mirror. It would delete the
 * pools that it does not name, and their keys. */
int co_fn engine_mirror_check(struct engine *e);
/* Files of this kind have changed. Two drives get them in the background. */
void engine_mirror_changed(struct engine *e, enum mirror_kind kind);
/* Wait for that before a mark leaves the engine, unless the drives are slow. */
void co_fn engine_mirror_await(struct engine *e);
/* Write COPY_FILE or NEWS_FILE to the directory, and return the result of that. The drives get the
 * file even if the directory does not take it. */
[[nodiscard]] int co_fn engine_mirror_store(struct engine *e, const char *name,
					    const struct blob *sealed);
/* Write the superblock and the keys to all drives, and wait for those that do not hang. */
void co_fn engine_mirror_sync(struct engine *e);
/* Try the drives again that have failed. */
void engine_mirror_retry(struct engine *e);
/* Another drive is at this place. */
void engine_mirror_attached(struct engine *e, uint32_t idx);
/* Store the last superblock, and wait for all writes. */
void co_fn engine_mirror_stop(struct engine *e);

/* The texts and lists are valid until the next call. */
void engine_mirror_describe(struct engine *e, Met__Checks *msg);

#endif
