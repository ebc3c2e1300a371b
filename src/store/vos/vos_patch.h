/*
 * Patches: updates that give a whole extent a new version, but write only the records that change.
 * All others keep their storage. README.md, "Patches", has the rules.
 *
 * A patch is an update with vos_io.base. Its first iod names the extent and has no buffer. The
 * following iods write over it.
 */
#ifndef STORE_VOS_PATCH_H
#define STORE_VOS_PATCH_H

#include "store/vos/vos.h"

/* The records that a patch is about to write. */
struct vos_patch {
	struct vos_range extent;
	uint64_t base; /* the epoch of the extent's newest version */
	uint32_t rec_size;
	const uint8_t *bytes;       /* all records of that version */
	const daos_recx_t *changed; /* ascending and not adjacent, within the extent */
	uint32_t changed_nr;
	uint32_t piece_max; /* the most pieces that the extent may have afterwards */
};

/*
 * Split the extent where the changes begin and end, and give each piece checksums of its own. The
 * patch then frees the blocks that it replaces, which would otherwise stay for the checksums of
 * their neighbours. No read sees a difference, so the call does not wait for the log.
 *
 * -DER_OVERFLOW: there would be too many pieces. -DER_NONEXIST: the base is not the newest version.
 */
int co_fn vos_patch_split(struct vos_cont *cont, const struct vos_patch *patch);

#endif
