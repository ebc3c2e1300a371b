/* The last important messages of the process, in a ring: see log_recent.h. */
#include <pthread.h>
#include <stdio.h>

#include "base/log_recent.h"
#include "base/time_units.h"

static struct {
	pthread_mutex_t lock;
	bool (*wanted)(const struct log_rec *rec);
	uint64_t nr; /* how many messages have ever been kept */
	struct log_recent ring[LOG_RECENT_NR];
} recent = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void
keep(const struct log_rec *rec)
{
	struct log_recent *slot;
	struct timespec now;

	if (!recent.wanted(rec))
		return;
	clock_gettime(CLOCK_REALTIME, &now);
	pthread_mutex_lock(&recent.lock);
	slot = &recent.ring[recent.nr++ % LOG_RECENT_NR];
	slot->time_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / MS_NS;
	slot->level = rec->level;
	snprintf(slot->text, sizeof(slot->text), "%s", rec->text);
	pthread_mutex_unlock(&recent.lock);
}

void
log_recent_keep(bool (*wanted)(const struct log_rec *rec))
{
	recent.wanted = wanted;
	log_set_tap(keep);
}

uint32_t
log_recent_get(struct log_recent ret[LOG_RECENT_NR])
{
	uint32_t nr;

	pthread_mutex_lock(&recent.lock);
	nr = recent.nr < LOG_RECENT_NR ? (uint32_t)recent.nr : LOG_RECENT_NR;
	for (uint32_t i = 0; i < nr; i++)
		ret[i] = recent.ring[(recent.nr - nr + i) % LOG_RECENT_NR];
	pthread_mutex_unlock(&recent.lock);
	return nr;
}
