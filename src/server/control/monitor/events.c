/*
 * The recent events of the status page: what this server and the engines have logged lately
 * (base/log_recent.h). An event that was fetched once stays listed when its engine has gone.
 */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/log_recent.h"
#include "toolkit/cmdline/cli.h"
#include "server/control/monitor/monitor_internal.h"

enum { EVENT_MAX = 100 };

/* Insert an event, and keep the list ordered, bounded and free of repetitions. */
static void
event_add(json_t *events, uint64_t time_ms, uint32_t level, const char *source, const char *text)
{
	const char *severity = level <= LOG_LVL_ERR    ? "error"
			       : level == LOG_LVL_WARN ? "warning"
						       : "info";
	json_auto_t *event = NULL;
	size_t at = json_array_size(events);

	while (at > 0 && (uint64_t)number_at(json_array_get(events, at - 1), "time_ms") <= time_ms)
		at--;
	if (at == EVENT_MAX)
		return;
	event = json_pack("{s:I,s:s,s:s,s:o}", "time_ms", (json_int_t)time_ms, "severity", severity,
			  "source", source, "text", cli_json_text(text));
	for (size_t i = at;
	     (uint64_t)number_at(json_array_get(events, i), "time_ms") == time_ms && i < EVENT_MAX;
	     i++)
		if (json_equal(json_array_get(events, i), event))
			return;
	json_array_insert(events, at, event);
	json_array_remove(events, EVENT_MAX);
}

void
events_update(json_t **events, const json_t *ranks, const struct engine_answer *answers)
{
	CLEANUP(freep)
	struct log_recent *own = calloc(LOG_RECENT_NR, sizeof(*own));
	uint32_t own_nr = own != NULL ? log_recent_get(own) : 0;

	if (*events == NULL)
		*events = json_array();
	for (uint32_t i = 0; i < own_nr; i++)
		event_add(*events, own[i].time_ms, own[i].level, "server", own[i].text);
	for (size_t r = 0; r < json_array_size(ranks); r++) {
		const Met__Reply *reply = answers[r].reply;
		char source[32];

		snprintf(source, sizeof(source), "rank %" JSON_INTEGER_FORMAT,
			 number_at(json_array_get(ranks, r), "rank"));
		for (size_t i = 0; reply != NULL && i < reply->n_events; i++)
			event_add(*events, reply->events[i]->time_ms, reply->events[i]->level,
				  source, reply->events[i]->text);
	}
}
