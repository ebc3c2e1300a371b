/*
 * dmg support collect-log: the logs, configurations and state of all servers, in one folder.
 *
 * Everything comes over the management API, and the servers decide which files there are
 * (server/control/api/api_support.c). What cannot be collected is reported, and the rest goes on.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <spawn.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "cli/dmg/dmg.h"
#include "cli/dmg/log_filter.h"
#include "toolkit/cmdline/progress.h"
#include "runtime/os_clock.h"

#define FOLDER_DEFAULT "/tmp/daos_support_server_logs"

struct collection {
	struct cli *cli;
	char folder[PATH_MAX];
	struct log_filter filter;
	struct progress progress;
	struct progress_count count;
	json_t *failures; /* lines of text */
};

static void
failure_note(struct collection *c, const char *what, const char *why)
{
	char line[PATH_MAX + HTTP_ERR_LEN];

	snprintf(line, sizeof(line), "%s: %s", what, why);
	progress_clear(&c->progress);
	fprintf(stderr, "ERROR: dmg: %s\n", line);
	json_array_append_new(c->failures, cli_json_text(line));
}

static bool
goes_on(const struct collection *c)
{
	return json_array_size(c->failures) == 0 || !cli_flag(c->cli, "stop-on-error");
}

/* --- files --- */

/* Append a name to a path. Names come from servers and must not lead out of the folder, so slashes
 * and a leading dot are replaced. */
static void
path_append(char path[PATH_MAX], const char *name)
{
	size_t at = strlen(path) + 1;

	snprintf(path + at - 1, PATH_MAX - at + 1, "/%s", name);
	for (char *c = path + at; c < path + PATH_MAX && *c != '\0'; c++)
		if (*c == '/' || (*c == '.' && c == path + at))
			*c = '_';
}

/* Create a new file, and never follow a link. After a failure, which it records, it returns
 * NULL. */
static FILE *
file_create(struct collection *c, const char *path)
{
	int fd = unlink(path) == 0 || errno == ENOENT
		     ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)
		     : -1;
	FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;

	if (file == NULL)
		failure_note(c, path, strerror(errno));
	return file;
}

static FILE *
file_begin(struct collection *c, const char *dir, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s", c->folder);
	path_append(path, dir);
	(void)mkdir(path, 0700);
	path_append(path, name);
	return file_create(c, path);
}

static void
file_end(struct collection *c, FILE *file, const char *name)
{
	bool failed = ferror(file) != 0;

	if (fclose(file) != 0 || failed)
		failure_note(c, name, strerror(errno));
	else
		c->count.done++;
}

/* Save a JSON value in a file. A string is saved as its text. */
static void
json_save(struct collection *c, const char *dir, const char *name, const json_t *value)
{
	FILE *file = file_begin(c, dir, name);
	struct log_filter only_keys = {.to = UINT32_MAX};

	if (file == NULL)
		return;
	if (json_is_string(value))
		log_filter_write(&only_keys, json_string_value(value), file);
	else if (json_dumpf(value, file, JSON_INDENT(2)) == 0)
		fputc('\n', file);
	file_end(c, file, name);
}

/* --- servers --- */

/* Call a method on one server, and take over the reference to `req`. After a failure, which it
 * records, it returns NULL. */
static json_t *
ask(struct collection *c, const char *host, const char *method, json_t *req)
{
	json_auto_t *hosts = json_pack("[s]", host);
	struct dmg_answers answers;
	json_t *response = NULL;

	if (dmg_call_all(c->cli, hosts, method, req, DMG_CHANGE_MS, &answers) != 0)
		failure_note(c, host, "out of memory");
	else if (answers.all[0].rc != 0)
		failure_note(c, host, answers.all[0].err);
	else
		response = json_incref(answers.all[0].response);
	dmg_answers_free(&answers);
	json_decref(req);
	return response;
}

static void
answer_save(struct collection *c, const char *host, const char *dir, const char *method)
{
	json_auto_t *response = goes_on(c) ? ask(c, host, method, NULL) : NULL;
	char name[64];

	snprintf(name, sizeof(name), "%s.json", method);
	if (response != NULL)
		json_save(c, dir, name, response);
}

/* Fetch a log up to the size that it had when it was listed, so that the collection of a busy log
 * ends. */
static void
log_collect(struct collection *c, const char *host, size_t idx, const json_t *log)
{
	FILE *file = file_begin(c, host, json_str(log, "name"));
	struct log_filter filter = c->filter;

	for (uint64_t offset = 0; file != NULL && offset < json_u64(log, "bytes");) {
		json_auto_t *piece = ask(
		    c, host, "support-read",
		    json_pack("{s:I,s:I}", "log", (json_int_t)idx, "offset", (json_int_t)offset));

		if (json_u64(piece, "bytes") == 0)
			break;
		log_filter_write(&filter, json_str(piece, "text"), file);
		offset += json_u64(piece, "bytes");
		c->count.bytes += json_u64(piece, "bytes");
		progress_tell(&c->progress, c->count, monotonic_ns());
	}
	if (file != NULL)
		file_end(c, file, json_str(log, "name"));
}

/* The types are those of DAOS: "control" is daos_server, and "server" the engines. */
static bool
type_wanted(const struct collection *c, const char *type)
{
	const char *wanted = cli_value(c->cli, "log-type");

	return wanted == NULL || strcmp(wanted, type) == 0;
}

/* Returns whether the host answers. */
static bool
host_collect(struct collection *c, const char *host)
{
	json_auto_t *files = ask(c, host, "support-files", NULL);
	const json_t *logs = json_object_get(files, "logs");

	for (size_t i = 0; i < json_array_size(logs) && goes_on(c); i++) {
		const json_t *log = json_array_get(logs, i);

		if (!type_wanted(c, i == 0 ? "control" : "server"))
			continue;
		if (json_is_true(json_object_get(log, "in_file")))
			log_collect(c, host, i, log);
		else
			fprintf(stderr,
				"NOTE: dmg: %s: there is no %s, because daos_server.yml names no "
				"file for it; see the system's journal\n",
				host, json_str(log, "name"));
	}
	if (files != NULL && type_wanted(c, "all")) {
		json_save(c, host, "daos_server.yml", json_object_get(files, "configuration"));
		json_save(c, host, "metrics.txt", json_object_get(files, "metrics"));
		answer_save(c, host, host, "server-version");
		answer_save(c, host, host, "storage-usage");
		answer_save(c, host, host, "storage-scan");
		answer_save(c, host, host, "network-scan");
	}
	return files != NULL;
}

/* --- other logs of this machine --- */

/* Copy a file of --extra-logs-dir, but only if it is text and is named like a log. Keys have other
 * names, or are binary. */
static void
extra_file_collect(struct collection *c, int dir_fd, const char *name)
{
	static const char *const patterns[] = {"*.log", "*.log.*", "*.out", "*.err", "*.csv"};
	struct log_filter filter = c->filter;
	CLEANUP(freep)
	char *line = NULL;
	bool is_log = false;
	FILE *in, *out;
	struct stat st;
	size_t size = 0;
	ssize_t len;

	for (size_t i = 0; i < countof(patterns); i++)
		is_log |= fnmatch(patterns[i], name, 0) == 0;
	if (!is_log || strcasestr(name, "key") != NULL ||
	    fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode))
		return;
	in = fdopen(openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC), "r");
	if (in == NULL) {
		failure_note(c, name, "cannot be read");
		return;
	}
	out = file_begin(c, "extra", name);
	while (out != NULL && (len = getline(&line, &size, in)) > 0) {
		if (strlen(line) != (size_t)len) {
			fputs("(the rest is not text, and was left out)\n", out);
			break;
		}
		log_filter_write(&filter, line, out);
	}
	if (out != NULL)
		file_end(c, out, name);
	fclose(in);
}

static void
extra_collect(struct collection *c, const char *path)
{
	DIR *dir = opendir(path);
	const struct dirent *entry;

	if (dir == NULL) {
		failure_note(c, path, strerror(errno));
		return;
	}
	while (goes_on(c) && (entry = readdir(dir)) != NULL)
		extra_file_collect(c, dirfd(dir), entry->d_name);
	closedir(dir);
}

/* --- the command --- */

static bool
is_empty(const char *path)
{
	DIR *dir = opendir(path);
	uint32_t nr = 0;

	while (dir != NULL && nr <= 2 && readdir(dir) != NULL)
		nr++;
	if (dir != NULL)
		closedir(dir);
	return dir != NULL && nr <= 2;
}

/* Create the target folder. An existing one must be empty, or else the archive would get whatever
 * lies there. */
static int
folder_prepare(struct collection *c)
{
	const char *given = cli_value(c->cli, "target-folder");
	char fresh[] = FOLDER_DEFAULT ".XXXXXX";
	const char *path = given != NULL ? given : FOLDER_DEFAULT;

	if (mkdir(path, 0700) != 0) {
		if (errno != EEXIST)
			return cli_fail_errno(c->cli, errno, "cannot create %s", path);
		if (given == NULL && (path = mkdtemp(fresh)) == NULL)
			return cli_fail_errno(c->cli, errno, "cannot create %s", fresh);
		if (!is_empty(path))
			return cli_fail(
			    c->cli, -DER_EXIST,
			    "%s is not an empty folder; name another with --target-folder", path);
	}
	return realpath(path, c->folder) != NULL ? 0 : cli_fail_errno(c->cli, errno, "%s", path);
}

static void
archive_make(struct collection *c, const char *path)
{
	char *name = strrchr(c->folder, '/') + 1;
	CLEANUP(freep)
	char *parent = strndup(c->folder, (size_t)(name - c->folder));
	char *argv[] = {"tar", "-czf", "-", "-C", parent, "--", name, NULL};
	FILE *file = file_create(c, path);
	posix_spawn_file_actions_t actions;
	int status = 0, en;
	pid_t pid;

	if (file == NULL)
		return;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, fileno(file), STDOUT_FILENO);
	en = posix_spawnp(&pid, "tar", &actions, NULL, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	fclose(file);
	if (en != 0 || waitpid(pid, &status, 0) != pid || status != 0) {
		failure_note(c, path, en != 0 ? "cannot run tar" : "tar has failed");
		unlink(path);
	}
}

static void
collect(struct collection *c, const json_t *hosts)
{
	const char *extra = cli_value(c->cli, "extra-logs-dir"), *answering = NULL;

	for (size_t i = 0; i < json_array_size(hosts) && goes_on(c); i++) {
		const char *host = json_string_value(json_array_get(hosts, i));

		if (host_collect(c, host))
			answering = host;
	}
	if (answering != NULL && type_wanted(c, "all")) {
		answer_save(c, answering, "system", "system-query");
		answer_save(c, answering, "system", "pool-list");
	}
	if (extra != NULL && goes_on(c))
		extra_collect(c, extra);
	progress_clear(&c->progress);
}

static int
run_collect_log(struct cli *cli)
{
	json_auto_t *failures = json_array();
	json_auto_t *hosts = NULL;
	struct collection c = {
	    .cli = cli,
	    .progress = {.out = stderr,
			 .terminal = isatty(STDERR_FILENO),
			 .what = "collecting",
			 .unit = "files",
			 .begin_ns = monotonic_ns()},
	    .failures = failures,
	};
	char archive[PATH_MAX + 8] = "";
	int rc = log_filter_init(cli, &c.filter);

	if (rc == 0 && !type_wanted(&c, "control") && !type_wanted(&c, "server"))
		rc = cli_fail(cli, -DER_INVAL,
			      "--log-type: choose control (daos_server) or server (the engines); "
			      "there are no other logs");
	if (rc == 0)
		rc = dmg_hosts(cli, &hosts);
	if (rc == 0)
		rc = folder_prepare(&c);
	if (rc != 0)
		return rc;
	collect(&c, hosts);
	fprintf(cli_out(cli), "Collected %llu files in %s\n", (unsigned long long)c.count.done,
		c.folder);
	if (cli_flag(cli, "archive") && goes_on(&c)) {
		snprintf(archive, sizeof(archive), "%s.tar.gz", c.folder);
		archive_make(&c, archive);
		if (access(archive, F_OK) == 0)
			fprintf(cli_out(cli), "Archived them in %s\n", archive);
	}
	cli_respond(cli, json_pack("{s:o,s:o,s:I,s:O}", "folder", cli_json_text(c.folder),
				   "archive", cli_json_text(archive), "files",
				   (json_int_t)c.count.done, "failures", failures));
	if (json_array_size(failures) > 0)
		return cli_fail(cli, -DER_MISC, "the collection in %s is incomplete", c.folder);
	return 0;
}

static const struct cli_opt collect_opts[] = {
    {"target-folder", 't', "DIR", "a new or empty folder (default " FOLDER_DEFAULT ")", false},
    {"archive", 'z', NULL, "also pack the folder into DIR.tar.gz", false},
    {"stop-on-error", 's', NULL, "stop at the first thing that cannot be collected", false},
    {"extra-logs-dir", 'c', "DIR", "also the logs in this folder of this machine", false},
    {"start-date", 'D', "MM-DD", "only log lines from this day on", false},
    {"end-date", 'F', "MM-DD", "only log lines up to this day", false},
    {"log-start-time", 'S', "HH:MM:SS", "only log lines from this time on", false},
    {"log-end-time", 'E', "HH:MM:SS", "only log lines up to this time", false},
    {"log-type", 'e', "TYPE", "only the logs of daos_server (control) or of the engines (server)",
     false},
    {.name = "transfer-args",
     .letter = 'T',
     .value = "ARGS",
     .help = "arguments for the transfer",
     .no_effect = "the files come over the management API"},
    {0},
};
const struct cli_cmd dmg_support_cmds[] = {
    {"collect-log", NULL, "collect the logs, configurations and state of all servers", NULL,
     collect_opts, NULL, run_collect_log, 0, 0},
    {0},
};
