/*
 * The mount points inside a tree. A walk through libdfs would see the directories that they cover,
 * instead of the mounts.
 */
#ifndef TOOLKIT_TARGET_MOUNTS_H
#define TOOLKIT_TARGET_MOUNTS_H

#include <limits.h>
#include <stdint.h>

/* Zero-initialise. */
struct mounts {
	char **paths; /* of the mount points, below the tree's top; sorted */
	uint32_t nr;
	bool in_bind; /* the tree is in a bind mount of only a part of its file system */
	/* With in_bind: the same tree's path in the mount that shows the most above it, or "". */
	char origin[PATH_MAX];
};

/* List the mounts that stand directly on the tree at a path, and return an errno value. ESTALE:
 * this process's table of mounts does not tell. Call mounts_fini() in every case. */
int mounts_list(const char *path, struct mounts *ret);
bool mounts_have(const struct mounts *m, const char *path);
void mounts_fini(struct mounts *m);

#endif
