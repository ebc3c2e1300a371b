/*
 * The commands `daos_server ms status`, `ms recover` and `ms restore` (commands.h). This file reads
 * their options and a backup file, and prints their results. survey.c finds out what the servers
 * hold of the management service, and recover.c rebuilds the service from that.
 */
#include "server/control/recovery/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "toolkit/control/http.h"
#include "proto/conversion.h"
#include "server/control/recovery/histories.h"
#include "server/control/recovery/recover.h"
#include "server/control/storage/keys.h"
#include "server/control/storage/storage.h"

enum { LINES_SHOWN = 100 };

static int
with_survey(struct cli *cli, int (*fn)(struct cli *cli, struct survey *s))
{
	struct server_overrides over = {.insecure = cli_flag(cli, "insecure"), .mount = true};
	const char *path = cli_value(cli, "config");
	struct server_conf *conf = NULL;
	char err[CONF_ERR_LEN];
	struct survey s;
	int rc;

	if (cli_flag(cli, "ignore-config"))
		return cli_fail(
		    cli, -DER_INVAL,
		    "--ignore-config: only the configuration says where the storage is");
	log_set_level(cli_flag(cli, "debug") ? LOG_LVL_DEBUG : LOG_LVL_NONE);
	rc = server_conf_load(path != NULL ? path : CONF_DIR_DEFAULT "/daos_server.yml", &over,
			      &conf, err);
	if (rc != 0)
		return cli_fail(cli, rc, "%s", err);
	http_use_certs(conf->transport_config);
	rc = storage_attach(conf, err);
	if (rc != 0) {
		cli_fail(cli, rc, "%s", err);
	} else {
		rc = survey_init(&s, conf);
		if (rc == 0)
			rc = fn(cli, &s);
		if (rc != 0)
			cli_fail(cli, rc, "%s", s.err);
		survey_fini(&s);
	}
	conf_free(conf->file);
	return rc;
}

/* --- status --- */

static json_t *
image_json(const Rec__Image *image)
{
	char when[32];

	if (image == NULL)
		return json_null();
	return json_pack("{s:I,s:I,s:s}", "term", (json_int_t)image->term, "index",
			 (json_int_t)image->index, "time", survey_time(image->time_ms, when));
}

static const char *
image_text(const Rec__Image *image, const char *otherwise, char text[64])
{
	char when[32];

	if (image == NULL)
		return otherwise;
	snprintf(text, 64, "%s, #%llu", survey_time(image->time_ms, when),
		 (unsigned long long)image->index);
	return text;
}

static json_t *
rank_show(const struct survey *s, const struct st_rank *rank, struct cli_table *table)
{
	static const Rec__Holding nothing = REC__HOLDING__INIT;
	const struct found *f = survey_rank(s, rank);
	const Rec__Holding *h = f != NULL ? f->h : &nothing;
	const char *engine = h->running ? "running" : "stopped", *no_replica = "-";
	char number[16], replica[64], copy[64];

	if (f == NULL)
		engine = survey_is_silent(s, rank) ? "no answer" : "storage lost";
	else if (survey_is_outdated(s, f))
		engine = "outdated";
	if (h->replica_damaged)
		no_replica = "damaged";
	else if (rank->raft_id != 0)
		no_replica = survey_is_silent(s, rank) ? "unknown" : "lost";
	snprintf(number, sizeof(number), "%u", rank->rank);
	cli_table_row(table, (const char *[]){number, rank->control_addr, engine,
					      image_text(h->replica, no_replica, replica),
					      image_text(h->copy, "-", copy)});
	return json_pack("{s:I,s:o,s:s,s:b,s:b,s:o,s:o}", "rank", (json_int_t)rank->rank, "server",
			 cli_json_text(rank->control_addr), "engine", engine, "is_replica",
			 rank->raft_id != 0, "replica_damaged", h->replica_damaged, "replica",
			 image_json(h->replica), "copy", image_json(h->copy));
}

static bool
has_two_histories(struct survey *s)
{
	CLEANUP(histories_fini)
	struct histories h = {0};

	return histories_find(s, &h) == 0 && h.parted;
}

static const char *
verdict_of(struct survey *s, struct quorum q, const char **ret_advice)
{
	for (uint32_t i = 0; i < s->found_nr; i++) {
		*ret_advice = "A recovery is unfinished. Start all servers to complete it.";
		if (s->found[i]->h->pending)
			return "recovering";
	}
	*ret_advice = "The service is running.";
	if (s->service_at != NULL || q.running_nr > q.nr / 2)
		return "running";
	*ret_advice = "The ranks have two different histories. Stop a server, and run 'daos_server "
		      "ms recover' there.";
	if (has_two_histories(s))
		return "diverged";
	*ret_advice = "The service is stopped. Start its servers and ranks.";
	if (q.intact_nr > q.nr / 2)
		return "stopped";
	*ret_advice = "Some servers run, but their certificates do not fit this server's CA. Give "
		      "all servers valid certificates of one CA.";
	if (s->untrusted != NULL && q.silent_nr > 0)
		return "unknown";
	*ret_advice = "Start the servers that do not answer. If they are lost, run 'daos_server ms "
		      "recover --force'.";
	if (q.intact_nr + q.silent_nr > q.nr / 2)
		return "unknown";
	*ret_advice =
	    "The service has lost its majority. Stop a server that has its storage, and run "
	    "'daos_server ms recover' there.";
	return "lost";
}

static int
status(struct cli *cli, struct survey *s)
{
	static const char *const titles[] = {"Rank", "Server", "Engine", "Replica", "Copy"};
	struct cli_table *table;
	const char *verdict, *advice;
	json_t *ranks;
	struct quorum q;
	char uuid[37];
	int rc = survey_ask(s);

	if (rc != 0)
		return rc;
	if (s->st == NULL)
		return survey_fail(
		    s, -DER_NONEXIST,
		    "neither this server nor those of mgmt_svc_replicas that answer have "
		    "a replica or a copy of the management service; run this on another "
		    "server");
	table = cli_table_create(titles, countof(titles));
	if (table == NULL)
		return -DER_NOMEM;
	ranks = json_array();
	for (uint32_t i = 0; i < s->st->rank_nr; i++)
		if (s->st->ranks[i]->state != SYS_ST_REMOVED)
			json_array_append_new(ranks, rank_show(s, s->st->ranks[i], table));
	q = survey_quorum(s);
	verdict = verdict_of(s, q, &advice);
	uuid_unparse_lower(s->st->uuid, uuid);
	fprintf(cli_out(cli), "System %s (%s), pools: %u\n\n", s->st->name, uuid, s->st->pools.nr);
	cli_table_end(table, cli_out(cli), NULL);
	fprintf(cli_out(cli), "\nReplicas intact: %u of %u. %s\n", q.intact_nr, q.nr, advice);
	cli_respond(cli,
		    json_pack("{s:s,s:s,s:i,s:i,s:b,s:o}", "system_uuid", uuid, "service", verdict,
			      "replicas", (int)q.nr, "replicas_intact", (int)q.intact_nr,
			      "recovered", generation_of(s->st->sys_version) != 0, "ranks", ranks));
	return 0;
}

/* --- recover and restore --- */

static void
report_print(FILE *out, const json_t *report)
{
	const json_t *newer = json_object_get(report, "newer"), *line;
	int rank = (int)json_integer_value(json_object_get(report, "rank"));
	size_t i;

	fprintf(out, "Source: the %s of %s\n", json_string_value(json_object_get(report, "source")),
		json_string_value(json_object_get(report, "source_time")));
	fprintf(out, json_array_size(newer) > 0 ? "Newer than the source, and kept:\n"
						: "Nothing newer than the source was found.\n");
	json_array_foreach (newer, i, line)
		if (i < LINES_SHOWN)
			fprintf(out, "  %s\n", json_string_value(line));
	if (json_array_size(newer) > LINES_SHOWN)
		fprintf(out, "  and %zu more changes\n", json_array_size(newer) - LINES_SHOWN);
	json_array_foreach (json_object_get(report, "warnings"), i, line)
		fprintf(out, "Warning: %s\n", json_string_value(line));
	if (json_is_true(json_object_get(report, "complete")))
		fprintf(out,
			"The management service is recovered on rank %d. Start daos_server here.\n",
			rank);
	else
		fprintf(out,
			"Start the other servers, and then this one. It waits up to %d s for them, "
			"recovers the service on rank %d, and logs what else was newer.\n",
			RECOVER_WAIT_S, rank);
	fprintf(out, "All handles are closed, so mounts and programs must be started again.\n");
}

static int
recover(struct cli *cli, struct survey *s)
{
	json_t *report = NULL;
	const char *keep = cli_value(cli, "keep-rank");
	CLEANUP(freep)
	uint32_t *ranks = NULL;
	uint32_t nr = 0;
	int rc;

	if (keep != NULL && (cli_ranks_parse(keep, &ranks, &nr) != 0 || nr != 1))
		return survey_fail(s, -DER_INVAL, "--keep-rank takes the number of one rank");
	rc = recover_run(s, cli_flag(cli, "force"), nr > 0 ? ranks[0] : MGMT_RANK_NONE, &report);
	if (rc != 0)
		return rc;
	report_print(cli_out(cli), report);
	cli_respond(cli, report);
	return 0;
}

struct saved {
	struct survey *s;
	struct dev_dir *dir;
};

static int co_fn
saved_read(void *arg)
{
	const struct saved *v = arg;

	return sealed_read(&v->s->arena, co_xs(), v->dir, UNCONVERTED_FILE, &rec__image__descriptor,
			   &v->s->given);
}

/* Read the state that an engine has saved before it converted the system. The engine encrypts that
 * file with the keys in its directory. */
static int
unconverted_read(struct survey *s, const char *path, char why[CONF_ERR_LEN])
{
	char dir[PATH_MAX];
	struct saved v = {.s = s};
	int rc = -DER_BAD_CERT;

	snprintf(dir, sizeof(dir), "%s", path);
	if (strcmp(basename(dir), UNCONVERTED_FILE) != 0 ||
	    dev_dir_open_files_ro(dirname(dir), true, &v.dir) != 0)
		return -DER_DF_INVAL;
	for (uint32_t i = 0; rc == -DER_BAD_CERT && i < s->conf->engines_count; i++)
		if (dev_dir_unlock(&v.dir, s->conf->engines[i].keys, why) == 0)
			rc = storage_run(saved_read, &v);
	dev_dir_close(v.dir);
	return rc;
}

static int
backup_read(struct survey *s, const char *path)
{
	CLEANUP(close_fdp)
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	CLEANUP(blob_fini)
	struct blob file = {0};
	char why[CONF_ERR_LEN];
	struct stat st;
	int rc = -DER_DF_INVAL;

	if (fd < 0 || fstat(fd, &st) != 0)
		return survey_fail(s, -DER_NONEXIST, "%s: %s", path, strerror(errno));
	if (S_ISREG(st.st_mode) && st.st_size <= SEALED_MAX) {
		file = (struct blob){.data = malloc((size_t)st.st_size + 1), .len = st.st_size};
		if (file.data == NULL)
			return -DER_NOMEM;
		if (read(fd, file.data, file.len) != st.st_size)
			return survey_fail(s, -DER_IO, "%s: it cannot be read", path);
		rc = keys_decrypt_backup(s->conf, &file, why);
		if (rc == 0)
			rc = unseal(&s->arena, file.data, file.len, &rec__image__descriptor,
				    &s->given);
		if (rc == -DER_DF_INVAL)
			rc = unconverted_read(s, path, why);
	}
	if (rc == -DER_BAD_CERT)
		return survey_fail(s, rc, "%s: %s", path, why);
	if (rc == 0)
		return 0;
	return survey_fail(s, rc, "%s: %s", path,
			   rc == -DER_DF_INVAL ? "this is no file of 'dmg system backup'"
			   : rc == -DER_DF_INCOMPT
			       ? "a later release wrote it; install that one"
			       : "the backup is damaged or incomplete; use another one");
}

static int
restore(struct cli *cli, struct survey *s)
{
	int rc = backup_read(s, cli_value(cli, "path"));

	return rc != 0 ? rc : recover(cli, s);
}

static int
run_status(struct cli *cli)
{
	return with_survey(cli, status);
}

static int
run_recover(struct cli *cli)
{
	return with_survey(cli, recover);
}

static int
run_restore(struct cli *cli)
{
	if (cli_value(cli, "path") == NULL)
		return cli_fail(cli, -DER_INVAL,
				"name the file of 'dmg system backup' with --path");
	return with_survey(cli, restore);
}

static const struct cli_opt opts[] = {
    {"path", 'p', "FILE", "the backup", false},
    {"force", 'f', NULL, "go on although servers are silent, or something may be lost", false},
    {"keep-rank", 0, "RANK", "of two histories, keep the one that this rank has", false},
    {"config", 'o', "FILE", "configuration (default " CONF_DIR_DEFAULT "/daos_server.yml)", false},
    {"ignore-config", 0, NULL, "refused: the storage is named there", false},
    {"insecure", 'i', NULL, "ask the other servers without certificates", false},
    {0},
};
/* The commands share `opts`. Each has the options of the next command, and more. */
const struct cli_cmd recovery_cmds[] = {
    {"restore", NULL, "rebuild the service from a backup", NULL, opts, NULL, run_restore, 0, 0},
    {"recover", NULL, "rebuild the service from this server's replica", NULL, opts + 1, NULL,
     run_recover, 0, 0},
    {"status", NULL, "what each rank holds of the service", NULL, opts + 3, NULL, run_status, 0, 0},
    {0},
};
