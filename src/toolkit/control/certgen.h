/* Generating the certificates of a system (toolkit/control/certs.h). */
#ifndef TOOLKIT_CONTROL_CERTGEN_H
#define TOOLKIT_CONTROL_CERTGEN_H

#include <jansson.h>

#include "toolkit/control/conf.h"

enum { CERTGEN_DAYS_DEFAULT = 1095, CERTGEN_DAYS_MAX = 36500 };

struct certgen_conf {
	const char *dir;
	int64_t now_s;
	uint32_t days;
	bool renew; /* issue new certificates even for those that are still good */
	/* Arrays of names, or NULL. Each name gets a key of its own, as in DIR/agents/NAME.key. The
	 * certificates of earlier names are renewed like the others. */
	const json_t *agents, *admins;
};

/*
 * Create the keys that are missing, and issue each certificate that is missing, wrong, or expires
 * within 30 days. No key is ever replaced. Appends {"file", "expires", "issued"} to report for each
 * certificate.
 */
int certgen_run(const struct certgen_conf *conf, json_t *report, char err[CONF_ERR_LEN]);

#endif
