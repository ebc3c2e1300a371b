/* The stamps of shards for which the superblock has no room. */
#ifndef SERVER_ENGINE_STAMPS_H
#define SERVER_ENGINE_STAMPS_H

#include "server/engine/storage/superblock.h"

/* Does the superblock hold so many that they should move to the file? */
bool stamps_are_many(const struct superblock *sb);
int co_fn stamps_file(struct superblock *sb, struct xs *xs, struct dev_dir *dir);
/* Add those that the superblock lacks. -DER_NOMEM. */
int co_fn stamps_load(struct superblock *sb, struct xs *xs, struct dev_dir *dir);

#endif
