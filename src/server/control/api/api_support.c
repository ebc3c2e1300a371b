/*
 * Methods of the management API for finding faults: the version, the engines' log masks, and what
 * `dmg support collect-log` collects.
 *
 * A request never names a path. It chooses among the log files of the configuration, so it cannot
 * reach keys, certificates or storage.
 */
#define LOG_FACILITY "control"
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "toolkit/cmdline/cli.h"
#include "proto/feature.h"
#include "proto/metrics.pb-c.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/control/monitor/monitor.h"

enum { PIECE_BYTES = 4 << 20 };

int
do_server_version(struct call *call)
{
	call->response = json_pack("{s:s,s:s,s:s}", "version", DAOS_VERSION_STR, "release",
				   RELEASE_NAME, "system", call->api->c.conf->name);
	return 0;
}

/* --- log masks --- */

static int
mask_send(struct call *call, const char *uri, const char *mask)
{
	Met__LogMaskReq req = MET__LOG_MASK_REQ__INIT;
	struct session *s = NULL;
	int rc = session_open_engine(call->api->c.net, uri, &s);

	req.mask = (char *)mask;
	if (rc == 0)
		rc = session_call(s, OPC_ENG_LOG_MASK, &req.base, NULL, NULL, MS_SHORT_MS);
	session_close(s);
	return rc;
}

/* Set the log mask of all running engines. Without "mask", each returns to the configured one. An
 * engine that fails does not keep the others from changing. */
int
do_server_set_logmasks(struct call *call)
{
	const char *mask = json_string_value(json_object_get(call->req, "mask"));
	uint32_t changed_nr = 0;
	int result = 0;

	for (uint32_t i = 0; i < sup_engine_nr(call->api->c.sup); i++) {
		const char *configured = call->api->c.conf->engines[i].log_mask;
		struct sup_engine e;
		int rc;

		sup_snapshot(call->api->c.sup, i, &e);
		if (e.pid == 0 || e.uri[0] == '\0')
			continue;
		rc = mask_send(call, e.uri,
			       mask != NULL         ? mask
			       : configured != NULL ? configured
						    : "NOTE");
		if (rc != 0)
			result = fail(call, rc, "engine %u: " ERR_F, i, ERR_P(rc));
		changed_nr++;
	}
	if (changed_nr == 0)
		return fail(call, -DER_UNREACH,
			    "no engine is running; start them with 'dmg system start'");
	call->response = json_pack("{s:i}", "engines", (int)changed_nr);
	return result;
}

/* --- logs --- */

/* Return the path of a log, or NULL if it is not written to a file. Log 0 is the server's, and log
 * i + 1 is that of engine i. */
static const char *
log_path(const struct server_conf *conf, uint64_t idx)
{
	if (idx == 0)
		return conf->control_log_file;
	return idx <= conf->engines_count ? conf->engines[idx - 1].log_file : NULL;
}

static bool
has_value(const char *line, const char *value)
{
	return value != NULL && value[0] != '\0' && strstr(line, value) != NULL;
}

/* Tell whether a line of the configuration is part of a key command. Such a command may hold a
 * token, and may be folded over several lines. */
static bool
is_part_of(const char *line, const char *command)
{
	const char *text = line + strspn(line, " \t\"'");
	size_t len = strlen(text);

	while (len > 0 && strchr(" \t\r\n\"'\\", text[len - 1]) != NULL)
		len--;
	return command != NULL && len > 0 && memmem(command, strlen(command), text, len) != NULL;
}

/* Tell whether a line of the configuration may hold a secret. Searching for the words also catches
 * settings that were commented out. */
static bool
is_secret(const struct server_conf *conf, const char *line)
{
	static const char *const words[] = {"_key", "secret", "token", "passw"};
	bool secret = has_value(line, conf->fabric_auth_key) ||
		      is_part_of(line, conf->encryption_key_command);

	for (size_t i = 0; i < countof(words); i++)
		secret |= strcasestr(line, words[i]) != NULL;
	for (unsigned i = 0; i < conf->engines_count; i++)
		secret |= has_value(line, conf->engines[i].fabric_auth_key) ||
			  is_part_of(line, conf->engines[i].encryption_key_command);
	return secret;
}

static int
conf_write(struct api *api, FILE *out)
{
	const char *path = conf_path(api->c.conf->file);
	FILE *in = fopen(path, "re");
	CLEANUP(freep)
	char *line = NULL;
	size_t size = 0;

	if (in == NULL) {
		fprintf(out, "# %s: %s\n", path, strerror(errno));
		return 0;
	}
	while (getline(&line, &size, in) > 0)
		fputs(is_secret(api->c.conf, line) ? "# (left out: it may hold a secret)\n" : line,
		      out);
	fclose(in);
	return 0;
}

static json_t *
text_of(struct api *api, int (*write_fn)(struct api *api, FILE *out))
{
	CLEANUP(freep)
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	int rc;

	if (out == NULL)
		return NULL;
	rc = write_fn(api, out);
	return fclose(out) == 0 && rc == 0 ? cli_json_text(text) : NULL;
}

int
do_support_files(struct call *call)
{
	const struct server_conf *conf = call->api->c.conf;
	json_t *logs = json_array();

	for (uint32_t i = 0; i <= conf->engines_count; i++) {
		const char *path = log_path(conf, i);
		struct stat st = {0};
		char name[32] = "daos_server.log";

		if (i > 0)
			snprintf(name, sizeof(name), "daos_engine.%u.log", i - 1);
		if (path != NULL && stat(path, &st) != 0)
			st.st_size = 0;
		json_array_append_new(logs,
				      json_pack("{s:s,s:b,s:I}", "name", name, "in_file",
						path != NULL, "bytes", (json_int_t)st.st_size));
	}
	call->response = json_pack("{s:o,s:o,s:o}", "logs", logs, "configuration",
				   text_of(call->api, conf_write), "metrics",
				   text_of(call->api, monitor_write_metrics));
	return call->response != NULL ? 0 : -DER_NOMEM;
}

/* Read a piece of a log. It ends with a whole line, unless a line is longer than a piece. */
int
do_support_read(struct call *call)
{
	const char *path = log_path(call->api->c.conf, u64_of(call, "log"));
	uint64_t offset = u64_of(call, "offset");
	CLEANUP(close_fdp)
	int fd = -1;
	CLEANUP(freep)
	char *text = malloc(PIECE_BYTES + 1);
	const char *line_end;
	ssize_t len;

	if (path == NULL)
		return fail(call, -DER_NONEXIST, "this server has no such log");
	if (text == NULL)
		return -DER_NOMEM;
	fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	len = fd >= 0 ? pread(fd, text, PIECE_BYTES, (off_t)offset) : -1;
	if (len < 0)
		return fail(call, -DER_IO, "%s: %s", path, strerror(errno));
	line_end = memrchr(text, '\n', (size_t)len);
	if (len == PIECE_BYTES && line_end != NULL)
		len = line_end + 1 - text;
	text[len] = '\0';
	for (ssize_t i = 0; i < len; i++)
		if (text[i] == '\0') /* a crash of the machine can leave zeros in a log */
			text[i] = ' ';
	call->response =
	    json_pack("{s:o,s:I}", "text", cli_json_text(text), "bytes", (json_int_t)len);
	return call->response != NULL ? 0 : -DER_NOMEM;
}
