/*
 * Devices in memory that belong to a simulated disk and outlive any dev_dir opened on it.
 * sim may be NULL: then I/O completes at once (unit tests); otherwise latencies and faults come
 * from the simulator's seed.
 */
#ifndef STORE_DEV_MEM_H
#define STORE_DEV_MEM_H

#include "store/dev/dev.h"

struct mem_disk;
struct sim;
int mem_disk_create(struct sim *sim, uint64_t capacity_bytes, struct mem_disk **ret_disk);
/* What a snapshot of the disk holds: all that is durable at this moment. */
int mem_disk_copy(struct mem_disk *disk, struct mem_disk **ret_copy);
void mem_disk_destroy(struct mem_disk *disk);
int mem_disk_open(struct mem_disk *disk, struct dev_dir **ret_dir);
/* Power off now: every call from here on returns -DER_SHUTDOWN, nothing more reaches the disk. */
void mem_disk_stop(struct mem_disk *disk);
bool mem_disk_stopped(const struct mem_disk *disk);
/* Stop by itself at write number n from the beginning (counting from 1; syncs, discards and
 * metadata operations count too; 0 = never): that operation fails, and if it is a write, it is one
 * of those that may be kept in part. */
void mem_disk_stop_at(struct mem_disk *disk, uint64_t n);
uint64_t mem_disk_writes(const struct mem_disk *disk); /* how many so far */
/* Power on after stop: unsynced writes are kept, dropped or torn as rnd (a function giving random
 * numbers) decides; rnd NULL: all unsynced writes are lost. Every dev and dev_dir of the time
 * before must be closed. */
void mem_disk_restart(struct mem_disk *disk, uint64_t (*rnd)(void *arg), void *arg);
/* Faults to come: fail the n-th read/write from now with -DER_IO (0 = never); flip one bit in
 * place. */
void mem_disk_fail_at(struct mem_disk *disk, uint64_t read_nr, uint64_t write_nr);
int mem_disk_flip_bit(struct mem_disk *disk, const char *name, uint64_t bit);
/* Data at rest rot: one of so many blocks of a device, of those that were written before the last
 * mem_disk_rest() and left alone since. Returns how many it hit. */
enum mem_rot {
	MEM_ROT_BIT,        /* one flips */
	MEM_ROT_UNREADABLE, /* reads fail with -DER_IO until the block is written again */
};
void mem_disk_rest(struct mem_disk *disk);
uint32_t mem_disk_rot(struct mem_disk *disk, const char *name, enum mem_rot how, uint32_t one_in,
		      uint64_t (*rnd)(void *arg), void *arg);
/* Devices opened from now on are sparse (struct dev.thin): mem_disk_break() with -DER_NOSPACE is
 * then what a full file system does to them. */
void mem_disk_thin(struct mem_disk *disk);
/* Bytes of a device that are backed: written, and not discarded since. 0 when there is none. */
uint64_t mem_disk_backed(struct mem_disk *disk, const char *name);
/* From now on, until part is NULL: writes to devices with part in their name fail with rc, after
 * half of the bytes have landed; so do their syncs and discards. */
void mem_disk_break(struct mem_disk *disk, const char *part, int rc);
/* The same for reads, which fail with -DER_IO. Nothing is lost by that. */
void mem_disk_mute(struct mem_disk *disk, const char *part);
/* From now on, until part is NULL: requests to devices with part in their name take about so long.
 * Those that are under way end within a second after that. */
void mem_disk_slow(struct mem_disk *disk, const char *part, uint64_t ns);
/* The bulk tier becomes a sound drive that serves lane_nr requests at a time, in the order of their
 * arrival. Each takes request_ns, and mib_ns for each MiB. No lanes: it has no bound. */
enum { MEM_LANES_MAX = 64 };
void mem_disk_speed(struct mem_disk *disk, uint32_t lane_nr, uint64_t request_ns, uint64_t mib_ns);
/* The metadata tier lies on that drive too. */
void mem_disk_speed_all(struct mem_disk *disk);
/* Devices with part in their name are gone, and the faults above end. -DER_BUSY: one is open, and
 * nothing has changed. */
int mem_disk_replace(struct mem_disk *disk, const char *part);
/* Somebody deletes the devices with part in their name. They work until the next mem_disk_open().
 */
void mem_disk_delete(struct mem_disk *disk, const char *part);
/* Another program takes all free space, or gives it back. */
void mem_disk_fill(struct mem_disk *disk, bool full);
/* Set latencies (ns) used under a simulator. */
void mem_disk_latency(struct mem_disk *disk, uint64_t read_ns, uint64_t write_ns, uint64_t sync_ns);

/* Return the present bytes of a device, which the caller frees, or NULL if there is no such device.
 * No time passes, and no fault applies. */
void *mem_disk_peek(struct mem_disk *disk, const char *name, uint64_t *ret_bytes);

#endif
