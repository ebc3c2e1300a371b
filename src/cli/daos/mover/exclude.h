/* --exclude, with the patterns of rsync. Paths are relative to the top of the source. */
#ifndef CLI_MOVER_EXCLUDE_H
#define CLI_MOVER_EXCLUDE_H

#include <stdbool.h>
#include <stdint.h>

/* Zero-initialise. */
struct excludes {
	struct exclude {
		char *text; /* as typed */
		char *glob; /* without the marks that the flags stand for */
		bool includes, anchored, only_dirs, with_contents, has_wildcards;
		bool sees_path; /* more than the last name decides */
	} * v;
	uint32_t nr;
};

/* Add a pattern. EINVAL: it is empty, or has a bracket or a backslash without an end. */
int excludes_add(struct excludes *x, const char *text);
void excludes_fini(struct excludes *x);
/* Does a pattern exclude the path? The directories above the path are not tested. */
bool excludes_match(const struct excludes *x, const char *path, bool is_dir);
/* Can the result for something below a directory depend on this path of the directory? */
bool excludes_depend_on(const struct excludes *x, const char *dir);

#endif
