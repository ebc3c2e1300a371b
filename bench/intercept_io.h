/* How intercept_io.c reaches a container. A failure ends the program. */
#ifndef BENCH_INTERCEPT_IO_H
#define BENCH_INTERCEPT_IO_H

#include <stdbool.h>
#include <stdint.h>

void check(int err, const char *what);

extern const char way_usage[];
/* Only takes the arguments. False: they are wrong. */
bool way_init(int argc, char **argv);
/* Connect, and create the directory and the data file in it. */
void way_open(void);
void way_transfer(bool write, void *buf, uint64_t len, uint64_t off);
void way_create(const char *name);
void way_stat(const char *name);
void way_unlink(const char *name);
void way_fini(void);

#endif
