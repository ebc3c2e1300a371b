/*
 * Finds the machine's block devices in sysfs (disks.h). It translates PCI addresses into paths,
 * lists the drives for a scan, and gives drives back from SPDK to the kernel's driver.
 */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/os/text_file.h"
#include "server/control/storage/disks.h"

enum { VALUE_LEN = 256, SECTOR_BYTES = 512, VMD_DEPTH_MAX = 6 /* levels of bridges and drives */ };

/* --- sysfs --- */

/* Find the paths that match a pattern. Without a match, the list is empty. */
static void __attribute__((format(printf, 2, 3))) paths_find(glob_t *g, const char *fmt, ...)
{
	char pattern[PATH_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(pattern, sizeof(pattern), fmt, ap);
	va_end(ap);
	if (glob(pattern, 0, NULL, g) != 0)
		g->gl_pathc = 0;
}

static bool
any_match(const char *dir, const char *pattern)
{
	glob_t g;
	bool any;

	paths_find(&g, "%s/%s", dir, pattern);
	any = g.gl_pathc > 0;
	globfree(&g);
	return any;
}

/* The rest of the first line that begins with prefix; "" if there is none. */
static const char *
value_of(const char *dir, const char *name, const char *prefix, char value[VALUE_LEN])
{
	return text_file_value(value, VALUE_LEN, prefix, "%s/%s", dir, name);
}

static json_int_t
number_of(const char *dir, const char *name)
{
	char value[VALUE_LEN];
	long long number = strtoll(value_of(dir, name, "", value), NULL, 10);

	return number > 0 ? number : 0; /* numa_node is -1 on a machine with one NUMA node */
}

/* A namespace's name in /dev. With multipath, nvme0c1n2 is a hidden path to nvme0n2. */
static const char *
namespace_name(const char *dir, char name[VALUE_LEN])
{
	const char *base = strrchr(dir, '/') + 1;

	if (value_of(dir, "uevent", "DEVNAME=", name)[0] == '\0')
		snprintf(name, VALUE_LEN, "nvme%.*s%s", (int)strspn(base + 4, "0123456789"),
			 base + 4, strrchr(base, 'n'));
	return name;
}

/* --- by PCI address --- */

/* Write a PCI address as sysfs does. Returns false if the text is none. */
static bool
pci_normalize(const char *text, char address[VALUE_LEN])
{
	unsigned long parts[4] = {0};
	bool has_domain = strchr(text, ':') != strrchr(text, ':');

	for (int i = !has_domain; i < 4; i++) {
		size_t len = strspn(text, "0123456789abcdefABCDEF");

		if (len == 0 || len > 8 || text[len] != "::."[i])
			return false;
		parts[i] = strtoul(text, NULL, 16);
		text += len + 1;
	}
	snprintf(address, VALUE_LEN, "%04lx:%02lx:%02lx.%lx", parts[0], parts[1], parts[2],
		 parts[3]);
	return true;
}

bool
disks_is_pci_address(const char *text)
{
	char address[VALUE_LEN];

	return pci_normalize(text, address);
}

/* --- Intel VMD ---
 *
 * The kernel gives the drives of each VMD a PCI domain from 10000 on, which may change at a reboot.
 * Their names here have the VMD's own address in its place.
 */

/* The beginning of those names, with its colon. vmd: as sysfs writes it. */
static const char *
vmd_prefix(const char *vmd, char prefix[VALUE_LEN])
{
	char *rest;
	unsigned long domain = strtoul(vmd, &rest, 16);

	for (int i = 0; i < 3 && *rest != '\0'; i++)
		domain = domain << 8 | strtoul(rest + 1, &rest, 16);
	snprintf(prefix, VALUE_LEN, "%04lx:", domain);
	return prefix;
}

/* Maps the name of each controller behind a VMD of the machine to its directory. */
static json_t *
vmd_controllers(const char *sysfs)
{
	static const char levels[] = "/*:*.?/*:*.?/*:*.?/*:*.?/*:*.?/*:*.?";
	size_t vmd_at = strlen(sysfs) + strlen("/bus/pci/devices/");
	json_t *all = json_object();

	for (int depth = 1; depth <= VMD_DEPTH_MAX; depth++) {
		glob_t g;

		paths_find(&g, "%s/bus/pci/devices/*/pci*:*%.*s", sysfs,
			   depth * (int)strlen(levels) / VMD_DEPTH_MAX, levels);
		for (size_t i = 0; i < g.gl_pathc; i++) {
			char prefix[VALUE_LEN], name[2 * VALUE_LEN];
			const char *dir = g.gl_pathv[i];

			snprintf(name, sizeof(name), "%s%s", vmd_prefix(dir + vmd_at, prefix),
				 strchr(strrchr(dir, '/'), ':') + 1);
			if (any_match(dir, "nvme/nvme*"))
				json_object_set_new(all, name, json_string(dir));
		}
		globfree(&g);
	}
	return all;
}

bool
disks_is_behind_vmd(const char *name, const char *address)
{
	char vmd[VALUE_LEN], prefix[VALUE_LEN];

	if (!pci_normalize(address, vmd))
		return false;
	vmd_prefix(vmd, prefix);
	return strncmp(name, prefix, strlen(prefix)) == 0 && strcmp(prefix, "0000:") != 0;
}

json_t *
disks_behind_vmd(const char *sysfs, const char *address)
{
	json_auto_t *all = vmd_controllers(sysfs);
	json_t *names = json_array();

	for (void *it = json_object_iter(all); it != NULL; it = json_object_iter_next(all, it))
		if (disks_is_behind_vmd(json_object_iter_key(it), address))
			json_array_append_new(names, json_string(json_object_iter_key(it)));
	return names;
}

/* --- paths --- */

bool
disks_path(const char *sysfs, const char *name, char path[PATH_MAX])
{
	char address[VALUE_LEN], device[VALUE_LEN];
	bool found;
	glob_t g;

	snprintf(path, PATH_MAX, "%s", name);
	if (!pci_normalize(name, address))
		return true;
	paths_find(&g, "%s/bus/pci/devices/%s/nvme/nvme*/nvme*n*", sysfs, address);
	if (g.gl_pathc == 0) {
		json_auto_t *behind = vmd_controllers(sysfs);
		const char *dir = json_string_value(json_object_get(behind, address));

		if (dir != NULL)
			paths_find(&g, "%s/nvme/nvme*/nvme*n*", dir);
	}
	found = g.gl_pathc > 0;
	if (found)
		snprintf(path, PATH_MAX, "/dev/%s", namespace_name(g.gl_pathv[0], device));
	globfree(&g);
	return found;
}

/* --- scanning --- */

/* A partition has the queue of the directory above it. */
static json_int_t
write_bytes_of(const char *dir)
{
	json_int_t own = number_of(dir, "queue/minimum_io_size");

	return own != 0 ? own : number_of(dir, "../queue/minimum_io_size");
}

uint32_t
disks_write_bytes(const char *sysfs, const char *name)
{
	char path[PATH_MAX];
	struct stat st;

	if (!disks_path(sysfs, name, path) || stat(path, &st) != 0 || !S_ISBLK(st.st_mode))
		return 0;
	snprintf(path, sizeof(path), "%s/dev/block/%u:%u", sysfs, major(st.st_rdev),
		 minor(st.st_rdev));
	return (uint32_t)write_bytes_of(path);
}

static bool
is_mounted(const char *name)
{
	char prefix[VALUE_LEN + 8], rest[VALUE_LEN];

	snprintf(prefix, sizeof(prefix), "/dev/%s ", name);
	return value_of("/proc/self", "mounts", prefix, rest)[0] != '\0';
}

/* Returns true if the disk is mounted, partitioned, or part of another device. */
static bool
in_use(const char *sysfs, const char *name)
{
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), "%s/block/%s", sysfs, name);
	return is_mounted(name) || any_match(dir, "*/partition") || any_match(dir, "holders/*");
}

static json_t *
controller_json(const char *sysfs, const char *dir)
{
	char address[VALUE_LEN], model[VALUE_LEN], serial[VALUE_LEN], revision[VALUE_LEN];
	json_t *namespaces = json_array();
	bool used = false;
	glob_t g;

	paths_find(&g, "%s/nvme*n*", dir);
	for (size_t i = 0; i < g.gl_pathc; i++) {
		char name[VALUE_LEN];

		used |= in_use(sysfs, namespace_name(g.gl_pathv[i], name));
		json_array_append_new(
		    namespaces,
		    json_pack("{s:I,s:I,s:s,s:I}", "id", number_of(g.gl_pathv[i], "nsid"), "size",
			      number_of(g.gl_pathv[i], "size") * SECTOR_BYTES, "blockdev", name,
			      "preferred_write_size", write_bytes_of(g.gl_pathv[i])));
	}
	globfree(&g);
	return json_pack(
	    "{s:s,s:s,s:s,s:s,s:I,s:o,s:b}", "model", value_of(dir, "model", "", model), "serial",
	    value_of(dir, "serial", "", serial), "pci_addr", value_of(dir, "address", "", address),
	    "fw_rev", value_of(dir, "firmware_rev", "", revision), "socket_id",
	    number_of(dir, "numa_node"), "namespaces", namespaces, "in_use", used);
}

static json_t *
or_null(json_t *array)
{
	if (json_array_size(array) > 0)
		return array;
	json_decref(array);
	return json_null();
}

json_t *
disks_scan(const char *sysfs)
{
	json_t *nvme = json_array(), *pmem = json_array(), *others = json_array();
	char value[VALUE_LEN];
	glob_t g;

	paths_find(&g, "%s/class/nvme/nvme*", sysfs);
	for (size_t i = 0; i < g.gl_pathc; i++)
		if (disks_is_pci_address(value_of(g.gl_pathv[i], "address", "", value)))
			json_array_append_new(nvme, controller_json(sysfs, g.gl_pathv[i]));
	globfree(&g);
	paths_find(&g, "%s/block/*", sysfs);
	for (size_t i = 0; i < g.gl_pathc; i++) {
		const char *dir = g.gl_pathv[i], *name = strrchr(dir, '/') + 1;
		json_int_t bytes = number_of(dir, "size") * SECTOR_BYTES;

		if (bytes > 0 && strncmp(name, "nvme", 4) != 0)
			json_array_append_new(
			    strncmp(name, "pmem", 4) == 0 ? pmem : others,
			    json_pack("{s:s,s:I,s:I,s:b,s:I}", "blockdev", name, "numa_node",
				      number_of(dir, "device/numa_node"), "size", bytes, "in_use",
				      in_use(sysfs, name), "preferred_write_size",
				      write_bytes_of(dir)));
	}
	globfree(&g);
	return json_pack("{s:o,s:o,s:o}", "nvme_devices", or_null(nvme), "scm_namespaces",
			 or_null(pmem), "block_devices", or_null(others));
}

/* --- drivers --- */

/* The kernel's driver for an NVMe controller or a VMD, which poses as Intel's RAID controller. */
static const char *
kernel_driver(const char *dir)
{
	char class[VALUE_LEN], vendor[VALUE_LEN];

	if (strcmp(value_of(dir, "class", "", class), "0x010802") == 0)
		return "nvme";
	if (strcmp(class, "0x010400") == 0 &&
	    strcmp(value_of(dir, "vendor", "", vendor), "0x8086") == 0)
		return "vmd";
	return NULL;
}

json_t *
disks_taken(const char *sysfs)
{
	json_t *addresses = json_array();
	char driver[VALUE_LEN];
	glob_t g;

	paths_find(&g, "%s/bus/pci/devices/*", sysfs);
	for (size_t i = 0; i < g.gl_pathc; i++) {
		value_of(g.gl_pathv[i], "uevent", "DRIVER=", driver);
		if (kernel_driver(g.gl_pathv[i]) != NULL &&
		    (strcmp(driver, "vfio-pci") == 0 || strstr(driver, "uio") != NULL))
			json_array_append_new(addresses,
					      json_string(strrchr(g.gl_pathv[i], '/') + 1));
	}
	globfree(&g);
	return addresses;
}

bool
disks_same_address(const char *a, const char *b)
{
	char one[VALUE_LEN], other[VALUE_LEN];

	return pci_normalize(a, one) && pci_normalize(b, other) && strcmp(one, other) == 0;
}

static int
value_set(const char *dir, const char *name, const char *value)
{
	char path[PATH_MAX];
	int fd, rc;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = dprintf(fd, "%s\n", value) < 0 ? -errno : 0;
	close(fd);
	return rc;
}

/* Has any process the file open that is named like the match in sysfs, but lies in dev_dir? */
static bool
node_is_open(const char *dir, const char *pattern, const char *dev_dir)
{
	char node[PATH_MAX] = "", target[PATH_MAX];
	bool open = false;
	glob_t g;

	paths_find(&g, "%s/%s", dir, pattern);
	if (g.gl_pathc > 0 && realpath(g.gl_pathv[0], target) != NULL)
		snprintf(node, sizeof(node), "%s%s", dev_dir, strrchr(target, '/'));
	globfree(&g);
	if (node[0] == '\0')
		return false;
	paths_find(&g, "/proc/[0-9]*/fd/*");
	for (size_t i = 0; !open && i < g.gl_pathc; i++)
		open = readlink(g.gl_pathv[i], target, sizeof(target)) == (ssize_t)strlen(node) &&
		       memcmp(target, node, strlen(node)) == 0;
	globfree(&g);
	return open;
}

int
disks_give_back(const char *sysfs, const char *address)
{
	const char *driver;
	char dir[PATH_MAX];
	int rc;

	snprintf(dir, sizeof(dir), "%s/bus/pci/devices/%s", sysfs, address);
	driver = kernel_driver(dir);
	if (driver == NULL)
		return -ENODEV;
	if (node_is_open(dir, "iommu_group", "/dev/vfio") || node_is_open(dir, "uio/uio*", "/dev"))
		return -EBUSY;
	/* SPDK may have registered the device's id with its own driver, which would take it again.
	 */
	rc = value_set(dir, "driver_override", driver);
	if (rc == 0)
		rc = value_set(dir, "driver/unbind", address);
	return rc != 0 ? rc : value_set(sysfs, "bus/pci/drivers_probe", address);
}
