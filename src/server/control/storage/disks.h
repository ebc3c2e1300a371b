/* The machine's block devices, as sysfs describes them. sysfs: "/sys", or a test's copy. */
#ifndef SERVER_CONTROL_DISKS_H
#define SERVER_CONTROL_DISKS_H

#include <jansson.h>
#include <limits.h>
#include <stdint.h>

/* As in 0000:81:00.0, where the domain may be missing. */
bool disks_is_pci_address(const char *text);
/* Find the path of a device that is named by its path, or by the PCI address of its NVMe
 * controller: then that of the first namespace. False: the kernel's driver has none there. */
bool disks_path(const char *sysfs, const char *name, char path[PATH_MAX]);

/* Return the smallest write that such a device takes without reading first, or 0 if unknown. */
uint32_t disks_write_bytes(const char *sysfs, const char *name);

/* Returns the names of the NVMe controllers behind an Intel VMD, in order; none for any other
 * address. As in DAOS, 5d0505:01:00.0 is the controller 01:00.0 behind the VMD 0000:5d:05.5. */
json_t *disks_behind_vmd(const char *sysfs, const char *address);
/* Tells whether that is such a name for this VMD. */
bool disks_is_behind_vmd(const char *name, const char *address);

/* "nvme_devices", "scm_namespaces" (persistent memory) and "block_devices" (the rest), each an
 * array or null. It opens no device. */
json_t *disks_scan(const char *sysfs);

/* Return the NVMe controllers and VMDs that SPDK has taken from the kernel's driver: their PCI
 * addresses. */
json_t *disks_taken(const char *sysfs);
bool disks_same_address(const char *a, const char *b);
/* Give one back to the kernel, which changes none of its data. Returns 0 or -errno; -EBUSY: a
 * process uses it. */
int disks_give_back(const char *sysfs, const char *address);

#endif
