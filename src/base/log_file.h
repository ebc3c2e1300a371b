/* The log file of a daemon, which logrotate may rename. For the main thread. */
#ifndef BASE_LOG_FILE_H
#define BASE_LOG_FILE_H

/* Append the log's lines to this file from now on. `path` must stay valid. Returns 0 or -errno. */
int log_file_open(const char *path);
/* Open that path again, if there is one. After a failure the lines go on to the old file, and one
 * of them says why. */
void log_file_reopen(void);
/* Start a thread that writes the log to its file or to standard error, so that a hung file system
 * blocks no caller. */
void log_file_write_behind(void);

#endif
