/* The mounts inside a tree. A walk through libdfs would see what they cover instead of them. */
#ifndef TOOLKIT_TARGET_MOUNTS_H
#define TOOLKIT_TARGET_MOUNTS_H

#include <limits.h>
#include <stdint.h>

/* Zero-initialise. */
struct mounts {
	char **paths; /* of the mount points, below the tree's top; sorted */
	uint32_t nr;
	bool in_bind;          /* the tree's own mount shows only a part of its file system */
	char origin[PATH_MAX]; /* in a bind: the same tree in the mount that shows most above it, or
				  "" */
};

/* List the mounts that stand directly on the tree at a path, and return an errno value. ESTALE:
 * this process's table of mounts does not tell. Call mounts_fini() in every case. */
int mounts_list(const char *path, struct mounts *ret);
bool mounts_have(const struct mounts *m, const char *path);
void mounts_fini(struct mounts *m);

#endif
