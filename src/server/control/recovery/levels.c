/*
 * Refuses a rolling restart into this release while the system or a pool is below feature level 10
 * (levels.h).
 */
#include "server/control/recovery/levels.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/os/text_file.h"
#include "proto/conversion.h"
#include "server/control/recovery/survey.h"
#include "server/mgmt/apply/old_rules.h"

static bool
parent_is_server(void)
{
	char name[32];

	text_file_value(name, sizeof(name), "", "/proc/%d/comm", (int)getppid());
	return strcmp(name, "daos_server") == 0;
}

static void
refusal_write(const struct state *st, char err[CONF_ERR_LEN])
{
	bool of_system = (st->features & FEAT_LEVEL_10) == 0;
	char names[200] = "the system";
	size_t len = of_system ? strlen(names) : 0;

	for (uint32_t i = 0; i < st->pools.nr && len < sizeof(names); i++) {
		const struct st_pool *pool = st->pools.v[i];

		if (state_pool_needs_conversion(pool))
			len += snprintf(names + len, sizeof(names) - len, "%spool %s",
					len > 0 ? ", " : "", pool->label);
	}
	snprintf(err, CONF_ERR_LEN, ROLLING_REFUSAL_FORMAT, names,
		 of_system ? "'dmg system upgrade' and 'dmg pool upgrade POOL'"
			   : "'dmg pool upgrade POOL'");
}

int
levels_check_restart(const struct server_conf *conf, char err[CONF_ERR_LEN])
{
	struct candidate newest = {0};
	struct survey s;
	int rc = 0;

	if (!parent_is_server())
		return 0;
	if (survey_init(&s, conf) == 0)
		newest = survey_newest(&s, UINT64_MAX);
	if (newest.image != NULL && survey_state(&s, &newest, &s.st) == 0 &&
	    state_needs_conversion(s.st)) {
		refusal_write(s.st, err);
		rc = -DER_DF_INCOMPT;
	}
	survey_fini(&s);
	return rc;
}
