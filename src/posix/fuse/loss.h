/*
 * A container in which a mount with write-behind `all` has lost a change. That mode promises the
 * state after some call, and any later change would break the promise. dfuse therefore refuses
 * changes until a user accepts the loss.
 */
#ifndef POSIX_FUSE_LOSS_H
#define POSIX_FUSE_LOSS_H

#include "posix/fuse/volume.h"

/* A delayed change of this path is lost, so refuse further ones. */
void loss_add(struct volume *vol, const char *path);
/* Call after the last loss_add() of a loss. The log then says what the user has to do. */
void loss_announce(struct volume *vol);
/* Return EROFS if the container takes no changes. It may ask the servers. */
int loss_refusal(struct volume *vol);
/* A successor refuses what its predecessor has refused. Call once the volumes exist. */
void refusals_resume(struct dfuse *d);
/* Let all containers of the mount take changes again, and forget the losses. */
void losses_accept(struct dfuse *d);
/* Return how many containers take no changes. */
uint32_t refusals_count(struct dfuse *d);
/* Write the value of USAGE_XATTR_LOST, without the paths unless with_paths is set. */
void losses_print(struct dfuse *d, bool with_paths, FILE *f);
/* The mount has ended. */
void refusals_free(struct dfuse *d);

#endif
