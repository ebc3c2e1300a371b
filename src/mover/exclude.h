/* --exclude, with the patterns of rsync. Paths are relative to the top of the source. */
#ifndef MOVER_EXCLUDE_H
#define MOVER_EXCLUDE_H

#include <stdint.h>

/* This prefix turns a path into a pattern that stands for a mount point. Such patterns precede all
 * others. A release before 7.0.1 takes it for one that matches nothing, and so notices that it is
 * gone. */
#define MOUNT_PATTERN "//mount/"

/* Zero-initialise. */
struct excludes {
	struct exclude {
		char *text; /* as typed */
		char *glob; /* without the prefixes and suffixes that the flags stand for */
		bool includes, anchored, only_dirs, with_contents, has_wildcards;
		bool is_mount;  /* glob is the path itself */
		bool sees_path; /* it is matched against the path, and not only the last name */
	} * v;
	uint32_t nr;
};

/* Add a pattern. EINVAL: it is empty, or has a bracket or a backslash without an end. */
int excludes_add(struct excludes *x, const char *text);
void excludes_fini(struct excludes *x);
/* Does a pattern exclude the path? The directories above the path are not tested. */
bool excludes_match(const struct excludes *x, const char *path, bool is_dir);
/* Is the entry a mount point? dir_path is "", or ends with a slash. */
bool excludes_have_mount(const struct excludes *x, const char *dir_path, const char *name);
/* Can the result for something below a directory depend on the directory's own path, so that a
 * rename could change it? */
bool excludes_depend_on(const struct excludes *x, const char *dir);

#endif
