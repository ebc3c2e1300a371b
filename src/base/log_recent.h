/* A daemon's last messages of level NOTE and above, kept in memory whatever the log mask says. */
#ifndef BASE_LOG_RECENT_H
#define BASE_LOG_RECENT_H

#include "base/log.h"

enum { LOG_RECENT_NR = 64 };

struct log_recent {
	uint64_t time_ms; /* since 1970 */
	enum log_level level;
	char text[244]; /* cut to fit */
};

/* Start keeping the messages that wanted() accepts. Call it once, while nobody sets the mask. */
void log_recent_keep(bool (*wanted)(const struct log_rec *rec));
/* Copy the recent messages, oldest first, and return how many there are. */
uint32_t log_recent_get(struct log_recent ret[LOG_RECENT_NR]);

/* Pass every message of level NOTE and above to fn too. Only log_recent.c calls this. */
void log_set_tap(void (*fn)(const struct log_rec *rec));

#endif
