/* Describes this machine from /proc and /sys: see node.h. */
#include "toolkit/hardware/node.h"

#include <limits.h>
#include <sched.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/release.h"
#include "base/os/text_file.h"
#include "toolkit/cmdline/cli.h"

enum { LINE_LEN = 256, BYTES_PER_MBIT = 125000 };

/* Returns the rest of the first line that begins with the key, or "". */
static const char *
value_read(const char *path, const char *key, char line[LINE_LEN])
{
	text_file_value(line, LINE_LEN, key, "%s", path);
	return line + strspn(line, " \t:");
}

json_t *
hardware_node(void)
{
	struct utsname os = {0};
	char line[LINE_LEN];
	cpu_set_t cpus;
	int cpu_nr = sched_getaffinity(0, sizeof(cpus), &cpus) == 0
			 ? CPU_COUNT(&cpus)
			 : (int)sysconf(_SC_NPROCESSORS_ONLN);

	uname(&os);
	return json_pack("{s:o,s:s,s:o,s:o,s:o,s:i,s:I}", "name", cli_json_text(os.nodename),
			 "release", RELEASE_NAME, "kernel", cli_json_text(os.release),
			 "architecture", cli_json_text(os.machine), "processor",
			 cli_json_text(value_read("/proc/cpuinfo", "model name", line)),
			 "processors", cpu_nr, "memory_bytes",
			 (json_int_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE));
}

static json_int_t
interface_number(const char *name, const char *attribute)
{
	char path[PATH_MAX], line[LINE_LEN];
	json_int_t number;

	snprintf(path, sizeof(path), "/sys/class/net/%s/%s", name, attribute);
	number = strtoll(value_read(path, "", line), NULL, 10);
	return number > 0 ? number : 0;
}

json_t *
hardware_interface(const char *name)
{
	return json_pack("{s:o,s:I,s:I}", "interface", cli_json_text(name), "mtu",
			 interface_number(name, "mtu"), "nominal_bytes_per_second",
			 interface_number(name, "speed") * BYTES_PER_MBIT);
}

json_t *
hardware_drive_model(const char *path)
{
	char file[PATH_MAX], line[LINE_LEN];
	const char *model = "";
	struct stat st;
	dev_t dev;

	if (stat(path, &st) != 0)
		return json_string("");
	dev = S_ISBLK(st.st_mode) ? st.st_rdev : st.st_dev;
	for (int is_partition = 0; is_partition <= 1 && model[0] == '\0'; is_partition++) {
		snprintf(file, sizeof(file), "/sys/dev/block/%u:%u/%sdevice/model", major(dev),
			 minor(dev), is_partition ? "../" : "");
		model = value_read(file, "", line);
	}
	return cli_json_text(model);
}
