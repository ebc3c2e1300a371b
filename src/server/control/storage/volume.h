/* File systems on block devices: recognizing, creating and mounting them. Errors are -errno. */
#ifndef SERVER_CONTROL_VOLUME_H
#define SERVER_CONTROL_VOLUME_H

#include <stdbool.h>
#include <stdint.h>

struct volume_info {
	char type[64]; /* of a file system, a partition table, a RAID member...; "": nothing is
			  there */
	bool ours;     /* volume_create() made it */
};
int volume_probe(const char *device, struct volume_info *ret_info);
/* 0, or -EBUSY if it is mounted or open exclusively. */
int volume_idle(const char *device);
/* Remove every signature that volume_probe() would find. */
int volume_wipe(const char *device);
/* Overwrite the device with an empty ext4. */
int volume_create(const char *device);
int volume_mount(const char *device, const char *dir);
/* bytes 0: the kernel's default, half of the memory. */
int volume_mount_ram(const char *dir, uint64_t bytes);
bool volume_is_mounted_at(const char *dir);

#endif
