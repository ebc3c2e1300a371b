/*
 * A system with three client nodes. One has dfuse on the scripted kernel, and the other node uses
 * libdfs as a program does. The *peer* uses it as a mount does.
 */
#ifndef SIM_MOUNT_SITE_H
#define SIM_MOUNT_SITE_H

#include <stddef.h>

#include "kernel.h"

void sc_fail(const char *file, int line, const char *what) __attribute__((noreturn));
#define CHECK(condition) ((condition) ? (void)0 : sc_fail(__FILE__, __LINE__, #condition))

enum { FILL = 'a', ENGINE_NR = 3 };
constexpr off_t ARRAY_BYTES = 40 * PAGE_BYTES + 100;
constexpr off_t SMALL_BYTES = 5000;
constexpr off_t STRIPED_BYTES = ENGINE_NR * 16 * PAGE_BYTES; /* a chunk on each engine */

struct scene {
	const char *name;
	void (*run)(const struct kernel_conf *conf); /* in a task */
	size_t file_bytes; /* of FILL: ARRAY_BYTES in the file "f", SMALL_BYTES in "s", or
			      STRIPED_BYTES */
	uint32_t delay_percent;
	bool (*fits)(const struct kernel_conf *conf); /* NULL: any kernel does */
};

/* Further arguments set the other fields. */
#define SCENE(fn, ...)                                                                             \
	{                                                                                          \
		.name = #fn, .run = fn, .file_bytes = ARRAY_BYTES, __VA_ARGS__                     \
	}
#define SMALL_SCENE(fn)                                                                            \
	{                                                                                          \
		.name = #fn, .run = (fn), .file_bytes = SMALL_BYTES                                \
	}

/* Run the scenes that the arguments name, or all. Twelve seeds in a row cover each release with
 * each sight. Each list ends with an empty scene, and the lists end with NULL. */
void scenes_run(int argc, char **argv, const struct scene *const *lists);

/* In a task: make a call on the other node, and wait until it has returned. */
void other_write(off_t off, const void *data, size_t len);
/* It sets the modification time back afterwards. */
void other_write_at_old_time(off_t off, const void *data, size_t len);
off_t other_append(const void *data, size_t len);
size_t other_read(off_t off, void *buf, size_t len);
void other_truncate(off_t size);
off_t other_size(void);
bool other_finds_small_file(void);
/* As a mount does before it loads the page. Returns whether that is exclusive. */
bool other_take(uint32_t idx);
void other_chmod(void);
/* Give the container a quota that it exceeds. */
void other_set_quota(off_t bytes);
/* Take the file's array by dfs_get_file_oh(), after which it has no delegations. */
void other_hand_out(void);

/* The second is the write of a mount that dies before it can tell other nodes. */
void peer_write(off_t off, const void *data, size_t len);
void peer_write_untold(off_t off, const void *data, size_t len);
/* Get the page delegation. While the peer stalls, it follows no change or recall, which holds up
 * writers. */
void peer_map(void);
void peer_stall(bool stalls);
/* Map a small file, and write these bytes back before the next recall is answered. That waits for
 * the other holders of the file's entry. */
void peer_store(off_t off, const void *data, size_t len);
/* As a mount does when it has written the page back. */
void peer_make_exclusive(uint32_t idx);
/* The same, for a page in which a mapping has changed these bytes. */
void peer_write_back(off_t off, const void *data, size_t len);
/* As a mount without a delegation does before its first load. */
uint64_t peer_version(void);
/* The highest end of a change that it has been told of. */
uint64_t peer_heard_end(void);

/* Cut the mount's node off from the servers, or end that. */
void mounter_cut(bool is_cut);
/* Let that node stand still for half a second. */
void mounter_stall(void);
/* Stop and start each engine in turn. */
void servers_restart(void);
/* From now on, a round trip takes 10 ms. */
void network_slow(void);
/* Let an engine's next epochs be so far ahead of the others' clocks. */
void server_clock_advance(uint32_t node, uint64_t ns);

/* In a task: run a function of the simulator's harness, and wait for it. */
struct sc;
void site_call(void (*fn)(struct sc *sc));

#endif
