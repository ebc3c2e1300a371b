/*
 * Lists the machine's block devices from sysfs. The parameter `sysfs` is "/sys", or a test's copy
 * of it.
 */
#ifndef SERVER_CONTROL_DISKS_H
#define SERVER_CONTROL_DISKS_H

#include <jansson.h>
#include <limits.h>
#include <stdint.h>

/* Tell whether the text is a PCI address such as 0000:81:00.0. The domain may be missing. */
bool disks_is_pci_address(const char *text);
/* Find the path of a device. Its name is a path, or the PCI address of an NVMe controller, which
 * stands for the first namespace. Returns false if the kernel's driver has no device there. */
bool disks_path(const char *sysfs, const char *name, char path[PATH_MAX]);

/* Return the smallest write that such a device takes without reading first, or 0 if unknown. */
uint32_t disks_write_bytes(const char *sysfs, const char *name);

/* Returns the names of the NVMe controllers behind an Intel VMD, in order; none for any other
 * address. As in DAOS, 5d0505:01:00.0 is the controller 01:00.0 behind the VMD 0000:5d:05.5. */
json_t *disks_behind_vmd(const char *sysfs, const char *address);
/* Tell whether `name` has that form, and belongs to the VMD at this address. */
bool disks_is_behind_vmd(const char *name, const char *address);

/* List all devices, without opening any. The result has "nvme_devices", "scm_namespaces"
 * (persistent memory) and "block_devices" (the rest), each an array or null. */
json_t *disks_scan(const char *sysfs);

/* Return the PCI addresses of the NVMe controllers and VMDs that SPDK has taken from the kernel's
 * driver. */
json_t *disks_taken(const char *sysfs);
bool disks_same_address(const char *a, const char *b);
/* Give such a device back to the kernel's driver, which changes none of its data. Returns 0 or
 * -errno. -EBUSY: a process is using it. */
int disks_give_back(const char *sysfs, const char *address);

#endif
