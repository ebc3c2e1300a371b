/*
 * Usage and quotas in the metrics and on the status page. Anybody can read both without a
 * certificate, so they name owners and directories only with the setting telemetry_owners.
 */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "toolkit/metrics/prom.h"
#include "toolkit/reports/quota.h"
#include "server/control/api/api_quota.h"
#include "server/control/monitor/monitor_internal.h"

enum { PAGE_ROWS = 12 };

/* Fetch the usage rows of all pools, or return NULL if the service does not answer soon. */
static json_t *
rows_get(struct api *api)
{
	struct call call = {.api = api};
	json_auto_t *report = NULL;

	(void)usage_report_get(&call, "", false, MS_SHORT_MS, &report);
	return json_incref(json_object_get(report, "usage"));
}

static bool
is_kind(const json_t *row, enum quota_kind kind)
{
	return strcmp(json_str(row, "type"), quota_kind_name(kind)) == 0;
}

static bool
may_name(const struct api *api, const json_t *row)
{
	return api->c.conf->telemetry_owners == CONF_TRUE || is_kind(row, QUOTA_CONTAINER);
}

/* Return the used fraction of the row's fuller limit, or -1 if it has no limit. */
static double
used_part(const json_t *row)
{
	static const char *const members[][2] = {{"bytes", "quota_bytes"},
						 {"files", "quota_files"}};
	double most = -1;

	for (size_t i = 0; i < 2 && !is_kind(row, QUOTA_DEFAULT_USER); i++) {
		double limit = (double)number_at(row, members[i][1]);

		if (limit > 0 && (double)number_at(row, members[i][0]) / limit > most)
			most = (double)number_at(row, members[i][0]) / limit;
	}
	return most;
}

/* Write the fullest quota of each type in each pool. The rows of a pool are adjacent. */
static void
fullest_write(FILE *out, const json_t *rows)
{
	static const char *const name = "daos_quota_fullest_percent";

	prom_metric(out, name, "How much is used of the fullest quota of this type.");
	for (uint32_t kind = QUOTA_CONTAINER; kind <= QUOTA_GROUP; kind++) {
		double most = -1;

		for (size_t i = 0; i < json_array_size(rows); i++) {
			const json_t *row = json_array_get(rows, i);
			struct prom_labels labels = {0};

			if (is_kind(row, kind) && used_part(row) > most)
				most = used_part(row);
			if (most < 0 || strcmp(json_str(row, "pool"),
					       json_str(json_array_get(rows, i + 1), "pool")) == 0)
				continue;
			prom_label(&labels, "pool", json_str(row, "pool"));
			prom_label(&labels, "type", quota_kind_name(kind));
			prom_sample(out, name, &labels, (uint64_t)(most * 100));
			most = -1;
		}
	}
}

void
usage_write(FILE *out, struct api *api)
{
	static const char *const metrics[][3] = {
	    {"daos_usage_bytes", "bytes", "Raw bytes of a container, directory, user or group."},
	    {"daos_usage_files", "files", "Its files and directories."},
	    {"daos_quota_bytes", "quota_bytes", "Its limit of bytes."},
	    {"daos_quota_files", "quota_files", "Its limit of files."},
	};
	json_auto_t *rows = rows_get(api);

	for (size_t m = 0; m < countof(metrics); m++) {
		prom_metric(out, metrics[m][0], metrics[m][2]);
		json_array_each (row, rows) {
			struct prom_labels labels = {0};

			if (!may_name(api, row) ||
			    !json_is_integer(json_object_get(row, metrics[m][1])))
				continue;
			prom_label(&labels, "pool", json_str(row, "pool"));
			prom_label(&labels, "type", json_str(row, "type"));
			if (is_kind(row, QUOTA_PROJECT)) {
				prom_label(&labels, "container", json_str(row, "container"));
				prom_label_number(&labels, "project", number_at(row, "project"));
			}
			prom_label(&labels, "name", json_str(row, "name"));
			prom_sample(out, metrics[m][0], &labels, number_at(row, metrics[m][1]));
		}
	}
	fullest_write(out, rows);
}

/* Quotas that are nearly used up come first, and then the largest. */
static int
more_urgent(const void *a, const void *b)
{
	const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
	int order = (used_part(y) >= 0.9) - (used_part(x) >= 0.9);

	return order != 0 ? order
			  : (number_at(y, "bytes") > number_at(x, "bytes")) -
				(number_at(y, "bytes") < number_at(x, "bytes"));
}

json_t *
usage_json(struct api *api)
{
	json_auto_t *rows = rows_get(api);
	json_t **sorted = rows != NULL ? calloc(json_array_size(rows) + 1, sizeof(json_t *)) : NULL;
	json_t *list;
	size_t nr = 0, i;

	if (sorted == NULL)
		return json_null();
	json_array_each (row, rows)
		if (!is_kind(row, QUOTA_DEFAULT_USER) &&
		    (may_name(api, row) || used_part(row) >= 0))
			sorted[nr++] = row;
	qsort(sorted, nr, sizeof(json_t *), more_urgent);
	list = json_array();
	for (i = 0; i < nr && i < PAGE_ROWS; i++) {
		if (api->c.conf->telemetry_owners != CONF_TRUE)
			json_object_del(sorted[i], "owner");
		if (!may_name(api, sorted[i]))
			json_object_del(sorted[i], "name");
		json_array_append(list, sorted[i]);
	}
	free(sorted);
	return list;
}
