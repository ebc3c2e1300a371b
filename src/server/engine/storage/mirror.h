/*
 * Keeps the mirrors current. A mirror is a copy of the engine's own files on one of its drives,
 * from which a lost directory can be restored (README.md). All functions except the first two run
 * on the system xstream, and do nothing if the engine keeps no mirrors.
 */
#ifndef SERVER_ENGINE_MIRROR_H
#define SERVER_ENGINE_MIRROR_H

#include "proto/metrics.pb-c.h"
#include "server/engine/engine_internal.h"
#include "server/engine/storage/mirror_file.h"

int engine_mirror_init(struct engine *e);
void engine_mirror_fini(struct engine *e);

/* Fail the engine if its superblock is older than that of the newest mirror. The engine would
 * otherwise delete the pools that its superblock does not name, and their keys. */
int co_fn engine_mirror_check(struct engine *e);
/* Note that files of this kind have changed. They are written to two drives in the background. */
void engine_mirror_changed(struct engine *e, enum mirror_kind kind);
/* Wait for those writes, unless the drives are slow. Call this before the engine reports a storage
 * mark (server/mgmt/README.md, "Reverted storage"). */
void co_fn engine_mirror_await(struct engine *e);
/* Write COPY_FILE or NEWS_FILE to the directory, and return the result of that. The drives get the
 * file even if the directory does not take it. */
[[nodiscard]] int co_fn engine_mirror_store(struct engine *e, const char *name,
					    const struct blob *sealed);
/* Write the superblock and the keys to all drives, and wait for those that do not hang. */
void co_fn engine_mirror_sync(struct engine *e);
/* Try the drives again that have failed. */
void engine_mirror_retry(struct engine *e);
/* Note that device idx has been replaced by another drive. */
void engine_mirror_attached(struct engine *e, uint32_t idx);
/* Store the last superblock, and wait for all writes. */
void co_fn engine_mirror_stop(struct engine *e);

/* Add the state of the mirrors to msg. Its texts and lists are valid until the next call. */
void engine_mirror_describe(struct engine *e, Met__Checks *msg);

#endif
