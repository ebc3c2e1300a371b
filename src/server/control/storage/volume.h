/* File systems on block devices: recognizing, creating and mounting them. Errors are -errno. */
#ifndef SERVER_CONTROL_VOLUME_H
#define SERVER_CONTROL_VOLUME_H

#include <stdint.h>

/* Tell whether volume_create() made the device's file system, and no other signature has been
 * written since. */
bool volume_is_ours(const char *device);
/* Tell whether the device has a file system that volume_mount() can try. */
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
/* If the directory is only in memory, return what holds it, as in "a tmpfs". Otherwise return
 * NULL. */
const char *volume_memory_kind(const char *dir);

#endif
