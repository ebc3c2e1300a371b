/*
 * Tables and `config generate`, from the scans of a server's storage and network. dmg and
 * daos_server both use them.
 */
#ifndef TOOLKIT_HARDWARE_H
#define TOOLKIT_HARDWARE_H

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/control/http.h"

/* --- tables.c --- */

uint64_t hardware_device_bytes(const json_t *device);
void hardware_blockdevs_print(FILE *out, const json_t *devices, const char *title,
			      const char *none);
void hardware_controllers_print(FILE *out, const json_t *devices);

/* --- generate.c --- */

struct hardware_scans {
	const json_t *hosts;                         /* the names of the servers */
	const struct http_answer *network, *storage; /* of network-scan and storage-scan */
	uint32_t nr;
	bool secure;
};
/* Run the command "config generate". */
int hardware_generate(struct cli *cli, const struct hardware_scans *scans);
extern const struct cli_opt hardware_generate_opts[];

#endif
