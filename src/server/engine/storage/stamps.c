/*
 * Moves the shards' stamps (stamps.h) between the superblock and a file. An engine can have over
 * 100,000 shards, and writes its superblock several times a second. So it moves their stamps to a
 * file from time to time, and the superblock keeps only the newer ones. A stamp is a lower bound:
 * without the file, as in earlier releases, every shard still opens.
 */
#include "server/engine/storage/stamps.h"

#include <daos_errno.h>

#include "proto/msg.h"
#include "server/mgmt/recovery/image.h"

enum { UNFILED_MAX = 2048 }; /* this many fit into the superblock beside SB_POOL_MAX pools */

bool
stamps_are_many(const struct superblock *sb)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < sb->stamp_nr; i++)
		nr += !sb->stamps[i].filed;
	return nr > UNFILED_MAX;
}

int co_fn
stamps_file(struct superblock *sb, struct xs *xs, struct dev_dir *dir)
{
	Rec__Stamps msg = REC__STAMPS__INIT;
	struct arena arena = {0};
	struct blob sealed = {0};
	size_t nr = sb->stamp_nr;
	struct sb_stamp *all = arena_dup(&arena, sb->stamps, nr * sizeof(*all));
	int rc;

	msg.uuid = msg_uuid(sb->uuid);
	msg.n_pools = msg.n_targets = msg.n_stamps = nr;
	msg.pools = arena_alloc(&arena, nr * sizeof(*msg.pools));
	msg.targets = arena_alloc(&arena, nr * sizeof(*msg.targets));
	msg.stamps = arena_alloc(&arena, nr * sizeof(*msg.stamps));
	rc = all == NULL || msg.pools == NULL || msg.targets == NULL || msg.stamps == NULL
		 ? -DER_NOMEM
		 : 0;
	for (size_t i = 0; rc == 0 && i < nr; i++) {
		msg.pools[i] = msg_uuid(all[i].pool);
		msg.targets[i] = all[i].target;
		msg.stamps[i] = all[i].stamp;
	}
	if (rc == 0)
		rc = seal(&msg.base, &sealed);
	if (rc == 0)
		rc = sealed_write(xs, dir, STAMPS_FILE, &sealed);
	for (size_t i = 0; rc == 0 && i < nr; i++) {
		struct sb_stamp *now =
		    sb_stamp_find(sb->stamps, sb->stamp_nr, all[i].pool, all[i].target);

		if (now != NULL && now->stamp == all[i].stamp)
			now->filed = true;
	}
	blob_fini(&sealed);
	arena_fini(&arena);
	return rc;
}

static int
stamps_take(struct superblock *sb, const Rec__Stamps *msg)
{
	int rc = 0;

	if (msg->uuid.len != sizeof(uuid_t) || uuid_compare(msg->uuid.data, sb->uuid) != 0 ||
	    msg->n_targets != msg->n_pools || msg->n_stamps != msg->n_pools)
		return 0;
	for (size_t i = 0; rc == 0 && i < msg->n_pools && msg->pools[i].len == sizeof(uuid_t);
	     i++) {
		struct sb_stamp stamp = {
		    .target = msg->targets[i], .stamp = msg->stamps[i], .filed = true};

		uuid_copy(stamp.pool, msg->pools[i].data);
		if (sb_stamp_find(sb->stamps, sb->stamp_nr, stamp.pool, stamp.target) == NULL)
			rc = sb_stamp_set(sb, &stamp);
	}
	return rc;
}

int co_fn
stamps_load(struct superblock *sb, struct xs *xs, struct dev_dir *dir)
{
	struct arena arena = {0};
	Rec__Stamps *msg;
	int rc = 0;

	if (sealed_read(&arena, xs, dir, STAMPS_FILE, &rec__stamps__descriptor, &msg) == 0)
		rc = stamps_take(sb, msg);
	arena_fini(&arena);
	return rc;
}
