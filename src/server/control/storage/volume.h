/* File systems on block devices: recognizing, creating and mounting them. Errors are -errno. */
#ifndef SERVER_CONTROL_VOLUME_H
#define SERVER_CONTROL_VOLUME_H

#include <stdint.h>

/* Did volume_create() make it, and has nobody else written a signature since? */
bool volume_is_ours(const char *device);
/* Tells whether it has a file system that volume_mount() can try. */
bool volume_has_file_system(const char *device);
/* Check that the device is unused. -EBUSY: it is mounted or open exclusively. */
int volume_idle(const char *device);
/* Overwrite the device with an empty ext4. */
int volume_create(const char *device);
int volume_mount(const char *device, const char *dir);
/* Mount a tmpfs. With bytes 0 it has the kernel's default size, half of the memory. */
int volume_mount_ram(const char *dir, uint64_t bytes);
bool volume_is_mounted_at(const char *dir);

/* These two also take a directory that has yet to be created. */
/* Tells whether the directory lies on the device. */
bool volume_holds(const char *device, const char *dir);
/* Returns what keeps the directory in memory, as in "a tmpfs", or NULL. */
const char *volume_memory_kind(const char *dir);

#endif
