/* A system with two client nodes. One has dfuse on the scripted kernel, and the other uses libdfs.
 */
#ifndef SIM_MOUNT_SITE_H
#define SIM_MOUNT_SITE_H

#include <stddef.h>

#include "kernel.h"

void sc_fail(const char *file, int line, const char *what) __attribute__((noreturn));
#define CHECK(condition) ((condition) ? (void)0 : sc_fail(__FILE__, __LINE__, #condition))

enum { FILL = 'a' };

struct scene {
	const char *name;
	void (*run)(const struct kernel_conf *conf); /* in a task */
	size_t file_bytes;                           /* of FILL, which the file has at the start */
	uint32_t delay_percent;
	bool is_known_to_fail; /* it runs only if it is named */
};

/* Run the scenes that the arguments name, or all. Twelve seeds in a row cover each release with
 * each sight. The list ends with an empty scene. */
void scenes_run(int argc, char **argv, const struct scene *scenes);

/* In a task: make a call on the other node, and wait until it has returned. */
void other_write(off_t off, const void *data, size_t len);
size_t other_read(off_t off, void *buf, size_t len);
void other_truncate(off_t size);
off_t other_size(void);
/* As a mount does before it loads the page. Returns whether that is exclusive. */
bool other_take(uint32_t idx);

#endif
