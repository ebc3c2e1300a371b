/*
 * Allocations for applying a committed command. If one fails, the process aborts, because this
 * replica's state would otherwise differ from the others'.
 */
#ifndef MGMT_STATE_MUST_H
#define MGMT_STATE_MUST_H

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"

static inline void *
must(void *p)
{
	if (p == NULL) {
		log_crit("no memory to apply a committed command");
		abort();
	}
	return p;
}

static inline void
must0(int rc)
{
	if (rc == -DER_NOMEM)
		must(NULL);
}

static inline void
replace_str(char **dst, const char *src)
{
	free(*dst);
	*dst = must(mem_strdup(src != NULL ? src : ""));
}

#endif
