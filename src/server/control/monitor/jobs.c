/* The busiest jobs in the metrics and on the status page. Both name users only with the setting
 * telemetry_owners. */
#include <stdcountof.h>
#include <string.h>

#include "toolkit/metrics/prom.h"
#include "server/control/api/api_jobs.h"
#include "server/control/monitor/monitor_internal.h"

enum { JOB_NR = 10 };

json_t *
jobs_json(struct api *api)
{
	struct call call = {.api = api};
	json_t *rows;

	if (top_get(&call, "job", JOB_NR, MS_SHORT_MS) != 0)
		return json_null();
	rows = json_incref(json_object_get(call.response, "rows"));
	json_decref(call.response);
	for (size_t i = 0; api->c.conf->telemetry_owners != CONF_TRUE && i < json_array_size(rows);
	     i++)
		json_object_del(json_array_get(rows, i), "user");
	return rows;
}

/* Write the sample for row idx. Jobs of different users can have the same labels, and the first
 * such row then gets their sum. */
static void
sample_write(FILE *out, const char *metric, const char *member, const json_t *rows, size_t idx)
{
	const json_t *row = json_array_get(rows, idx);
	struct prom_labels labels = {0};
	double sum = 0;

	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *other = json_array_get(rows, i);

		if (strcmp(json_str(row, "job"), json_str(other, "job")) != 0 ||
		    strcmp(json_str(row, "user"), json_str(other, "user")) != 0)
			continue;
		if (i < idx)
			return;
		sum += json_number_value(json_object_get(other, member));
	}
	prom_label(&labels, "jobid", json_str(row, "job"));
	if (json_object_get(row, "user") != NULL)
		prom_label(&labels, "user", json_str(row, "user"));
	prom_sample(out, metric, &labels, (uint64_t)sum);
}

void
jobs_write(FILE *out, struct api *api)
{
	static const char *const metrics[][3] = {
	    {"daos_job_requests_per_second", "requests_per_second",
	     "Requests of one of the ten busiest jobs."},
	    {"daos_job_bytes_per_second", "bytes_per_second",
	     "The bytes that it reads and writes."},
	    {"daos_job_requests_in_flight", "in_flight", "Its requests that are at the targets."},
	};
	json_auto_t *rows = jobs_json(api);

	for (size_t m = 0; m < countof(metrics); m++) {
		prom_metric(out, metrics[m][0], metrics[m][2]);
		for (size_t i = 0; i < json_array_size(rows); i++)
			sample_write(out, metrics[m][0], metrics[m][1], rows, i);
	}
}
