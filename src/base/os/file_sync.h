/* Making a file durable together with its name. */
#ifndef BASE_OS_FILE_SYNC_H
#define BASE_OS_FILE_SYNC_H

/*
 * Sync the file at this path and the directory that holds it, behind any symbolic links. This
 * blocks the thread. It skips a directory that the caller may not read, and a file system that
 * cannot sync. Returns 0 or an errno value.
 */
[[nodiscard]] int file_sync(const char *path);

#endif
