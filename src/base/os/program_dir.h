/* Where the running program is installed. */
#ifndef BASE_PROGRAM_DIR_H
#define BASE_PROGRAM_DIR_H

#include <libgen.h>
#include <limits.h>
#include <unistd.h>

/* Returns the directory of the program, which lies in path. On an error, nullptr with errno set. */
[[nodiscard]] static inline char *
program_dir(char path[static PATH_MAX])
{
	const ssize_t len = readlink("/proc/self/exe", path, PATH_MAX - 1);

	if (len <= 0)
		return nullptr;
	path[len] = '\0';
	return dirname(path);
}

#endif
