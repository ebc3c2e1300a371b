/* Reading the text format of Prometheus, as far as this project's daemons write it: see prom.h. */
#include <math.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <curl/curl.h>

#include "base/cleanup.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/control/http.h"
#include "toolkit/metrics/prom.h"

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_:"
enum { FETCH_MS = 20000 };

static json_t *
last_of(const json_t *array)
{
	return json_array_get(array, json_array_size(array) - 1);
}

/* Return the set of a metric, and add it if it is new. The lines of a metric stand together, so
 * only the last set can be the one. */
static json_t *
set_of(json_t *sets, const char *name)
{
	if (strcmp(json_str(last_of(sets), "name"), name) != 0)
		json_array_append_new(sets,
				      json_pack("{s:s,s:s,s:s,s:[]}", "name", name, "description",
						"", "type", "Generic", "metrics"));
	return last_of(sets);
}

/* Parse "HELP name text" or "TYPE name type". Anything else is a plain comment, and is ignored. */
static void
comment_parse(json_t *sets, char *line)
{
	static const char *const types[] = {"Counter", "Gauge", "Histogram"};
	const char *word = strsep(&line, " ");
	const char *name = strsep(&line, " ");

	if (line == NULL || name[0] == '\0')
		return;
	if (strcmp(word, "HELP") == 0)
		json_object_set_new(set_of(sets, name), "description", json_string(line));
	for (size_t i = 0; strcmp(word, "TYPE") == 0 && i < countof(types); i++)
		if (strcasecmp(line, types[i]) == 0)
			json_object_set_new(set_of(sets, name), "type", json_string(types[i]));
}

/* Parse the labels of a sample. `at` points after the opening brace. Returns what follows the
 * closing one, or NULL on an error. */
static char *
labels_parse(char *at, json_t *labels)
{
	while (*at != '}') {
		const char *name = at;
		char *value, *end;

		at += strspn(at, NAME_CHARS);
		if (at == name || at[0] != '=' || at[1] != '"')
			return NULL;
		*at = '\0';
		value = end = at += 2;
		for (; *at != '"'; at++) {
			bool escaped = *at == '\\';

			at += escaped;
			if (*at == '\0')
				return NULL;
			*end++ = (char)(escaped && *at == 'n' ? '\n' : *at);
		}
		if (json_object_set_new(labels, name, json_stringn(value, (size_t)(end - value))) !=
		    0)
			return NULL;
		at += at[1] == ',' ? 2 : 1;
	}
	return at + 1;
}

/* Parse a value. A whole number becomes an integer, so that counters stay exact beyond 2^53. JSON
 * has no infinity and no NaN, so those stay text. */
static json_t *
number_parse(const char *text)
{
	char *end;
	long long whole = strtoll(text, &end, 10);
	double real;

	if (end != text && (*end == '\0' || *end == ' '))
		return json_integer(whole);
	real = strtod(text, &end);
	if (end == text || (*end != '\0' && *end != ' '))
		return NULL;
	return isfinite(real) ? json_real(real) : json_stringn(text, (size_t)(end - text));
}

static bool
histogram_add(json_t *set, const char *part, json_t *labels, json_t *value)
{
	json_t *metrics = json_object_get(set, "metrics");
	json_t *bound = number_parse(json_str(labels, "le"));
	json_t *metric = last_of(metrics);

	json_object_del(labels, "le");
	if (!json_equal(json_object_get(metric, "labels"), labels)) {
		metric = json_pack("{s:O,s:i,s:i,s:[]}", "labels", labels, "sample_count", 0,
				   "sample_sum", 0, "buckets");
		if (json_array_append_new(metrics, metric) != 0)
			metric = NULL;
	}
	if (strcmp(part, "_bucket") == 0)
		return json_array_append_new(json_object_get(metric, "buckets"),
					     json_pack("{s:O,s:o}", "cumulative_count", value,
						       "upper_bound", bound)) == 0;
	json_decref(bound);
	return json_object_set(metric, strcmp(part, "_sum") == 0 ? "sample_sum" : "sample_count",
			       value) == 0;
}

static bool
sample_add(json_t *sets, const char *name, json_t *labels, json_t *value)
{
	json_t *set = last_of(sets);
	size_t len = strlen(json_str(set, "name"));

	if (strcmp(json_str(set, "type"), "Histogram") == 0 &&
	    strncmp(name, json_str(set, "name"), len) == 0 &&
	    (strcmp(name + len, "_bucket") == 0 || strcmp(name + len, "_sum") == 0 ||
	     strcmp(name + len, "_count") == 0))
		return histogram_add(set, name + len, labels, value);
	return json_array_append_new(json_object_get(set_of(sets, name), "metrics"),
				     json_pack("{s:O,s:O}", "labels", labels, "value", value)) == 0;
}

static bool
sample_parse(json_t *sets, char *line)
{
	char *name_end = line + strspn(line, NAME_CHARS);
	json_auto_t *labels = json_object();
	json_auto_t *value = NULL;
	const char *rest = *name_end == '{' ? labels_parse(name_end + 1, labels) : name_end;

	if (name_end == line || rest == NULL || *rest != ' ')
		return false;
	value = number_parse(rest + 1);
	*name_end = '\0';
	return value != NULL && sample_add(sets, line, labels, value);
}

json_t *
prom_parse(const char *text)
{
	CLEANUP(freep)
	char *copy = strdup(text);
	json_auto_t *sets = json_array();
	char *rest = copy, *line;

	while ((line = strsep(&rest, "\n")) != NULL) {
		if (line[0] == '#')
			comment_parse(sets, line + 1 + (line[1] == ' '));
		else if (line[0] != '\0' && !sample_parse(sets, line))
			return NULL;
	}
	return copy != NULL ? json_incref(sets) : NULL;
}

/* Fetch a URL into `body`. The telemetry port speaks plain HTTP, whatever the management API
 * does. */
static CURLcode
get(const char *url, FILE *body, long *ret_code)
{
	CURLcode result;
	CURL *curl;

	http_library_init();
	curl = curl_easy_init();
	if (curl == NULL)
		return CURLE_OUT_OF_MEMORY;
	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)FETCH_MS);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, body);
	result = curl_easy_perform(curl);
	curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, ret_code);
	curl_easy_cleanup(curl);
	return result;
}

json_t *
prom_fetch(const char *host, uint16_t port, char err[HTTP_ERR_LEN])
{
	char where[HOST_TEXT_LEN], url[HOST_TEXT_LEN + 32];
	CLEANUP(freep)
	char *text = NULL;
	size_t len = 0;
	FILE *body = open_memstream(&text, &len);
	CURLcode result = CURLE_OUT_OF_MEMORY;
	json_t *sets = NULL;
	long code = 0;

	host_join(host, port, where);
	snprintf(url, sizeof(url), "http://%s/metrics", where);
	if (body != NULL) {
		result = get(url, body, &code);
		if (fclose(body) == 0 && result == CURLE_OK && code == 200)
			sets = prom_parse(text);
	}
	if (result == CURLE_COULDNT_CONNECT)
		snprintf(err, HTTP_ERR_LEN,
			 "%s: connection refused; set telemetry_port in daos_server.yml, and name "
			 "it with --port. From another host, also set telemetry_iface",
			 url);
	else if (result != CURLE_OK)
		snprintf(err, HTTP_ERR_LEN, "%s: %s", url, curl_easy_strerror(result));
	else if (sets == NULL)
		snprintf(err, HTTP_ERR_LEN,
			 "%s: the answer (HTTP %ld) has no metrics; is this the telemetry_port?",
			 url, code);
	return sets;
}

const char *
prom_number_text(const json_t *value, char text[PROM_NUMBER_LEN])
{
	if (json_is_integer(value))
		snprintf(text, PROM_NUMBER_LEN, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
	else if (json_is_string(value))
		snprintf(text, PROM_NUMBER_LEN, "%s", json_string_value(value));
	else
		snprintf(text, PROM_NUMBER_LEN, "%.9g", json_real_value(value));
	return text;
}

char *
prom_labels_text(const json_t *labels)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	const char *name, *separator = "(";
	json_t *value;

	if (out == NULL)
		return NULL;
	json_object_foreach ((json_t *)labels, name, value) {
		fprintf(out, "%s%s=%s", separator, name, json_string_value(value));
		separator = ", ";
	}
	fputs(json_object_size(labels) > 0 ? ")" : "N/A", out);
	fclose(out);
	return text;
}
