/* What patches (../vos_patch.h) need of the index. Private to VOS. */
#ifndef STORE_VOS_CARRY_H
#define STORE_VOS_CARRY_H

#include "store/vos/vos_internal.h"

/* --- vos_carry.c --- */

/* Does a read at t->ord see the version of epoch `base` in all these records? -DER_NONEXIST.
 * *ret_akey: the record of their array. */
int vos_patch_base_check(const struct vos_tx *t, const struct vos_range *extent, uint64_t base,
			 uint64_t rec_size, uint64_t *ret_akey);
/* Give the piece's records a version at t->ord, with the storage of the version beneath it. Their
 * base has been checked. */
int vos_patch_carry(struct vos_tx *t, uint64_t akey, const struct vos_punches *p,
		    const struct vos_piece *piece);

/* --- vos_array.c --- */

/* Get the first segment that has a record at or after pos. -DER_NONEXIST. */
int vos_seg_from(const struct vos_tx *t, uint64_t akey, uint64_t pos, struct vos_seg *ret_seg);
/* Split a segment, with every version in its stack, at a record inside it. *seg becomes the left
 * one. */
int vos_seg_split(struct vos_tx *t, uint64_t akey, struct vos_seg *seg, uint64_t at,
		  struct vos_seg *ret_right);
/* Put a new version, which covers the whole segment, into its stack. Drop it or the one below if
 * nobody needs it. The caller stores *seg. */
int vos_seg_push(struct vos_tx *t, struct vos_seg *seg, const struct vos_punches *p,
		 struct vos_ver_df *ver);

/* --- vos_ver.c --- */

/* Make a second user of the storage of a version of [start, start + len). The caller stores both.
 */
int vos_ver_share(struct vos_tx *t, struct vos_ver_df *ver, uint64_t start, uint64_t len,
		  struct vos_ver_df *ret_copy);

#endif
