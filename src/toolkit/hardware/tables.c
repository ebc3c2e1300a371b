/* Tables of the devices that a scan has found. */
#include "base/bytes.h"
#include "toolkit/hardware/hardware.h"

uint64_t
hardware_device_bytes(const json_t *device)
{
	const json_t *namespaces = json_object_get(device, "namespaces");
	uint64_t bytes = json_u64(device, "size");

	for (size_t i = 0; i < json_array_size(namespaces); i++)
		bytes += json_u64(json_array_get(namespaces, i), "size");
	return bytes;
}

static const char *
use_text(const json_t *device)
{
	return json_is_true(json_object_get(device, "in_use")) ? "yes" : "no";
}

static void
table_end(FILE *out, struct cli_table *t, const json_t *devices, const char *none)
{
	if (json_array_size(devices) > 0)
		cli_table_print(t, out, "");
	else
		fprintf(out, "  No %s found\n", none);
	fprintf(out, "\n");
	cli_table_destroy(t);
}

void
hardware_blockdevs_print(FILE *out, const json_t *devices, const char *title, const char *none)
{
	const char *const titles[] = {title, "Socket", "Capacity", "In Use"};
	struct cli_table *t = cli_table_create(titles, 4);

	json_array_each (d, devices) {
		char node[16], size[BYTES_STR_LEN];

		snprintf(node, sizeof(node), "%u", (unsigned)json_u64(d, "numa_node"));
		cli_table_row(t, (const char *[]){json_str(d, "blockdev"), node,
						  bytes_fmt_dec(hardware_device_bytes(d), size),
						  use_text(d)});
	}
	table_end(out, t, devices, none);
}

void
hardware_controllers_print(FILE *out, const json_t *devices)
{
	static const char *const titles[] = {"NVMe PCI", "Model",    "FW Revision",
					     "Socket",   "Capacity", "In Use"};
	struct cli_table *t = cli_table_create(titles, 6);

	json_array_each (d, devices) {
		char node[16], size[BYTES_STR_LEN];

		snprintf(node, sizeof(node), "%u", (unsigned)json_u64(d, "socket_id"));
		cli_table_row(t, (const char *[]){json_str(d, "pci_addr"), json_str(d, "model"),
						  json_str(d, "fw_rev"), node,
						  bytes_fmt_dec(hardware_device_bytes(d), size),
						  use_text(d)});
	}
	table_end(out, t, devices, "NVMe devices");
}
