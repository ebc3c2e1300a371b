/*
 * The file operations of the benchmark's load program. way_dfs.c implements them with libdfs, and
 * way_posix.c with system calls. A failure ends the program. Names are those in the directory of
 * the thread's last way_enter().
 */
#ifndef BENCH_WAY_H
#define BENCH_WAY_H

#include <stdint.h>

union way_file {
	int fd;
	struct dfs_obj *obj;
};

extern const char way_usage[];
/* Read the arguments, without connecting. Returns false if they are wrong. */
bool way_init(int argc, char **argv);
/* Make a directory the thread's current one. A name in the root is created if it is missing; an
 * absolute path in the container must exist. The first call connects. */
void way_enter(const char *name);
union way_file way_open(const char *name, int flags);
void way_transfer(union way_file file, bool write, void *buf, uint64_t len, uint64_t off);
void way_sync(union way_file file);
void way_close(union way_file file);
void way_stat(const char *name);
void way_unlink(const char *name);
void way_rename(const char *name, const char *new_name);
/* Reads the names and attributes of all entries, and returns how many there are. */
uint64_t way_list(void);
void way_fini(void);

#endif
