/*
 * Images of the service's state, and the sealed files that hold them: backups, and the copies on
 * the engines' storage.
 *
 *	sealed:	magic 8 | version 4 | crc32c 4 | length 8 | packed message of that length
 *
 * Numbers are little-endian. The checksum covers the message. Padding may follow it.
 */
#ifndef MGMT_RECOVERY_IMAGE_H
#define MGMT_RECOVERY_IMAGE_H

#include "proto/recovery.pb-c.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/state/state.h"
#include "store/dev/dev.h"

#define COPY_FILE    "service.copy"    /* Rec.Image */
#define NEWS_FILE    "service.news"    /* Rec.News */
#define PENDING_FILE "service.pending" /* Rec.Image: the source of an unfinished recovery */

enum {
	SEALED_MAX = 1 << 30,
	GENERATION_SHIFT = 36,
};

/* Return the generation in the top bits of sys_version or of Raft's term. Each recovery begins a
 * higher one; a service that was never recovered has 0. */
static inline uint64_t
generation_of(uint64_t version_or_term)
{
	return version_or_term >> GENERATION_SHIFT;
}

/* Does a come later in the service's log than b? b may be NULL. */
static inline bool
image_is_newer(const Rec__Image *a, const Rec__Image *b)
{
	return b == NULL || a->term > b->term || (a->term == b->term && a->index > b->index);
}

/* Make an image of the state. Results with an arena parameter live in that arena. */
int image_make(struct arena *a, const struct state *st, uint64_t term, uint64_t index,
	       Rec__Image **ret_image);
/* Like image_make(), but return the image sealed. It reads the whole state before it yields. */
int co_fn image_seal(const struct state *st, uint64_t term, uint64_t index,
		     struct blob *ret_sealed);
/* Restore a new state from an image. */
int image_state(const Rec__Image *image, struct state **ret_st);

int seal(const ProtobufCMessage *msg, struct blob *ret_sealed);
/* Return the length of the sealed message that begins with this block, or 0 if none does. */
uint64_t sealed_len(const void *block);
/*
 * Verify and unpack a sealed message. -DER_DF_INVAL: the bytes are no sealed message;
 * -DER_DF_INCOMPT: a later release wrote it; -DER_CSUM: it is damaged or cut short. ret_msg points
 * to a pointer to a message.
 */
int unseal(struct arena *a, const void *buf, size_t len, const ProtobufCMessageDescriptor *desc,
	   void *ret_msg);

/* Replace a file atomically and durably. */
[[nodiscard]] int co_fn sealed_write(struct xs *xs, struct dev_dir *dir, const char *name,
				     const struct blob *sealed);
/* Read a sealed message from a file. Fails with -DER_NONEXIST, or as unseal(). */
int co_fn sealed_read(struct arena *a, struct xs *xs, struct dev_dir *dir, const char *name,
		      const ProtobufCMessageDescriptor *desc, void *ret_msg);

/* Fetch the leader's sealed image, page by page. ask() sends one OPC_MS_COPY_GET, whose reply this
 * function frees. */
int co_fn image_fetch(bool fresh,
		      int co_fn (*ask)(const Rec__CopyGetReq *req, Rec__CopyGetRep **ret_rep,
				       void *arg),
		      void *arg, struct blob *ret_sealed);

/* --- the replica in an engine's directory; it must not be running --- */

/* Make an image of all that a replica has stored. -DER_NONEXIST: there is none, or it is still
 * empty. */
int co_fn replica_read(struct arena *a, struct xs *xs, struct dev_dir *dir, Rec__Image **ret_image,
		       uint64_t *ret_raft_id);
/* Replace the stored replica by the only replica of a new service, which has the image's state and
 * runs on this rank. */
[[nodiscard]] int co_fn replica_write(struct xs *xs, struct dev_dir *dir, const Rec__Image *image,
				      const struct st_rank *rank);
/* Delete the replica if it is of an earlier generation. -DER_NONEXIST: there is no such one. */
int co_fn replica_retire(struct xs *xs, struct dev_dir *dir, uint64_t generation);
/* Read the state of a stopped replica, with its whole log. The caller destroys it. */
int co_fn replica_state(struct xs *xs, struct dev_dir *dir, struct state **ret_st);

#endif
