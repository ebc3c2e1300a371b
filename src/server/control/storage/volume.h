/* File systems on block devices: recognizing, creating and mounting them. Errors are -errno. */
#ifndef SERVER_CONTROL_VOLUME_H
#define SERVER_CONTROL_VOLUME_H

#include <stdbool.h>
#include <stdint.h>

/* Did volume_create() make it, and has nobody else written a signature since? */
bool volume_is_ours(const char *device);
/* 0, or -EBUSY if it is mounted or open exclusively. */
int volume_idle(const char *device);
/* Overwrite the device with an empty ext4. */
int volume_create(const char *device);
int volume_mount(const char *device, const char *dir);
/* bytes 0: the kernel's default, half of the memory. */
int volume_mount_ram(const char *dir, uint64_t bytes);
bool volume_is_mounted_at(const char *dir);

#endif
