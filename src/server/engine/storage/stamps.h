/*
 * Moves the shards' stamps from the superblock to a file when there are many. A stamp shows how
 * recent a shard's files must be (store/vos/integrity/vos_stamp.h).
 */
#ifndef SERVER_ENGINE_STAMPS_H
#define SERVER_ENGINE_STAMPS_H

#include "server/engine/storage/superblock.h"

/* Tell whether the superblock holds so many stamps that they should move to the file. */
bool stamps_are_many(const struct superblock *sb);
/* Write all stamps to the file, so that the superblock can omit them. */
int co_fn stamps_file(struct superblock *sb, struct xs *xs, struct dev_dir *dir);
/* Load the stamps that the superblock lacks from the file. -DER_NOMEM. */
int co_fn stamps_load(struct superblock *sb, struct xs *xs, struct dev_dir *dir);

#endif
