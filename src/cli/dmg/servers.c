/* dmg: which servers it talks to, and the calls to one or all of them. */
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include <daos_errno.h>

#include "cli/dmg/dmg.h"
#include "toolkit/control/certs.h"
#include "toolkit/control/changes.h"
#include "toolkit/control/hostlist.h"
#include "client/core/job_id.h"

/* Read once for the whole command, so that each warning appears once. */
static struct {
	struct conf_control *conf; /* NULL: there is no file */
	json_t *hosts;             /* NULL: not read yet */
	uint16_t port;
	const char *answered; /* the host that has answered the last dmg_call() */
	const char *first;    /* the host that dmg_call() asks before the others, or NULL */
	uint32_t warned_nr;
	bool name_checked;
	json_t *caller; /* who runs this command; NULL until a change needs it */
} site;

static void
warnings_print(void)
{
	const char *text;

	for (; (text = conf_warning(site.conf->file, site.warned_nr)) != NULL; site.warned_nr++)
		fprintf(stderr, "WARNING: dmg: %s\n", text);
}

static int
conf_read(struct cli *cli)
{
	const char *path = cli_value(cli, "config-path");
	const char *from_env = getenv("DAOS_CONTROL_CONFIG");
	char err[CONF_ERR_LEN];
	int rc;

	if (path == NULL && from_env != NULL && from_env[0] != '\0')
		path = from_env;
	if (path == NULL) {
		path = CONF_DIR_DEFAULT "/daos_control.yml";
		if (access(path, F_OK) != 0 && !cli_flag(cli, "insecure") &&
		    access(CERTS_DIR_DEFAULT, F_OK) != 0)
			return cli_fail(cli, -DER_NONEXIST,
					"%s: no such file; name one with -o, or use -i for a local "
					"server without certificates",
					path);
		if (access(path, F_OK) != 0)
			path = "/dev/null"; /* the defaults */
	}
	rc = conf_control_load(path, cli_flag(cli, "insecure"), &site.conf, err);
	if (rc != 0)
		return cli_fail(cli, rc, "%s", err);
	http_use_certs(site.conf->transport_config);
	warnings_print();
	return 0;
}

static json_t *
hosts_json(char *const *hosts, uint32_t nr)
{
	json_t *array = json_array();

	for (uint32_t i = 0; i < nr; i++) {
		if (json_array_append_new(array, json_string(hosts[i])) != 0) {
			json_decref(array);
			return NULL;
		}
	}
	return array;
}

static int
site_read(struct cli *cli)
{
	const char *list = cli_value(cli, "host-list");
	char **hosts = NULL;
	uint32_t nr = 0;
	int rc = site.hosts != NULL ? 0 : conf_read(cli);

	if (rc != 0 || site.hosts != NULL)
		return rc;
	site.port =
	    site.conf != NULL && site.conf->port != NULL ? *site.conf->port : CONF_PORT_DEFAULT;
	if (list == NULL && site.conf != NULL && site.conf->hostlist_count > 0)
		site.hosts = hosts_json(site.conf->hostlist, site.conf->hostlist_count);
	else if (hosts_expand(list != NULL ? list : "localhost", &hosts, &nr) == 0)
		site.hosts = hosts_json(hosts, nr);
	hosts_free(hosts, nr);
	if (site.hosts == NULL)
		return cli_fail(cli, -DER_INVAL, "'%s' is not a list of hosts",
				list != NULL ? list : "");
	return 0;
}

int
dmg_hosts(struct cli *cli, json_t **ret_hosts)
{
	int rc = site_read(cli);

	if (rc == 0)
		*ret_hosts = json_deep_copy(site.hosts);
	return rc;
}

static bool
is_foreign(const struct http_answer *a)
{
	return site.conf->name != NULL && a->system[0] != '\0' &&
	       strcmp(a->system, site.conf->name) != 0;
}

static void
name_check(const struct http_answer *a)
{
	if (site.name_checked || !is_foreign(a))
		return;
	site.name_checked = true;
	conf_warn(site.conf->file, "name", "%s belongs to system '%s', not to '%.64s'", a->host,
		  a->system, site.conf->name);
	warnings_print();
}

/* Describe who runs this command, for the system's history. Under sudo it names the user who called
 * sudo. */
static json_t *
caller_json(void)
{
	const struct passwd *pw = getpwuid(getuid());
	const char *person = getuid() == 0 ? getenv("SUDO_USER") : NULL;
	char user[HOST_NAME_LEN], node[HOST_NAME_LEN] = "";
	uint64_t run = 0;

	if (person != NULL || pw != NULL)
		snprintf(user, sizeof(user), "%s@", person != NULL ? person : pw->pw_name);
	else
		snprintf(user, sizeof(user), "%u@", getuid());
	(void)gethostname(node, sizeof(node) - 1);
	if (getrandom(&run, sizeof(run), 0) < 0)
		run = 0;
	return json_pack("{s:o,s:o,s:o,s:I}", "user", cli_json_text(user), "node",
			 cli_json_text(node), "job", cli_json_text(job_id()), "run",
			 (json_int_t)(run >> 1));
}

/* Call a method on some servers. A server of another system than the configured one answers a
 * question, for which dmg warns, but refuses a change. */
static void
servers_call(struct http_answer *answers, uint32_t nr, const char *method, const json_t *req,
	     uint32_t timeout_ms)
{
	const char *system = site.conf->name;
	json_auto_t *change = NULL;
	char path[96];

	if (change_method_of(method, req) == NULL) {
		http_call(answers, nr, site.port, method, req, timeout_ms);
		for (uint32_t i = 0; i < nr; i++)
			name_check(&answers[i]);
		return;
	}
	if (site.caller == NULL)
		site.caller = caller_json();
	change = req != NULL ? json_incref((json_t *)req) : json_object();
	json_object_set(change, "caller", site.caller);
	snprintf(path, sizeof(path), "%s%s%s", method, system != NULL ? "@" : "", system ?: "");
	http_call(answers, nr, site.port, path, change, timeout_ms);
	json_object_del(change, "caller");
}

static bool
lacks_service(const struct http_answer *a)
{
	return json_is_false(json_object_get(a->response, "service_up"));
}

/* Rank an answer by how much its server knows: 0 if the server's storage is all empty, 2 if it
 * reaches the management service, and otherwise 1. */
static int
knowledge_of(const struct http_answer *a)
{
	const json_t *members = json_object_get(a->response, "members");

	for (size_t i = 0; lacks_service(a) && i < json_array_size(members); i++) {
		const char *state =
		    json_string_value(json_object_get(json_array_get(members, i), "state"));

		if (state == NULL || strcmp(state, "awaitformat") != 0)
			return 1;
	}
	return lacks_service(a) ? 0 : 2;
}

/* Ask a few other servers after one has answered without the management service. That one may only
 * be cut off, or have lost its storage. A server that knows more takes its place, also for the
 * later calls of this command. */
static void
ask_others(struct http_answer *a, const char *method, const json_t *req)
{
	enum { OTHER_NR = 4, OTHER_MS = 8000 };
	struct http_answer others[OTHER_NR] = {{0}};
	uint32_t nr = 0;

	for (size_t i = 0; i < json_array_size(site.hosts) && nr < OTHER_NR; i++) {
		others[nr].host = json_string_value(json_array_get(site.hosts, i));
		nr += others[nr].host != a->host;
	}
	if (nr > 0)
		http_call(others, nr, site.port, method, req, OTHER_MS);
	for (uint32_t i = 0; i < nr; i++) {
		if (others[i].rc == 0 && knowledge_of(&others[i]) > knowledge_of(a) &&
		    strcmp(others[i].system, a->system) == 0) {
			json_decref(a->response);
			*a = others[i];
			site.first = a->host;
		} else {
			json_decref(others[i].response);
		}
	}
}

/* Should the next server be asked? That includes one that has turned the connection away: a server
 * that is stopping breaks off the handshake, and one with a wrong clock refuses the certificate. */
static bool
is_unanswered(const struct http_answer *a)
{
	return a->rc == -DER_UNREACH || a->rc == -DER_TIMEDOUT || a->turned_away;
}

int
dmg_call(struct cli *cli, const char *method, json_t *req, uint32_t timeout_ms, const char *what,
	 json_t **ret)
{
	struct http_answer a = {.rc = -DER_UNREACH}, refused = {0};
	int rc = site_read(cli);

	if (site.first != NULL) {
		a.host = site.first;
		servers_call(&a, 1, method, req, timeout_ms);
	}
	for (size_t i = 0; rc == 0 && i < json_array_size(site.hosts) && is_unanswered(&a); i++) {
		a.host = json_string_value(json_array_get(site.hosts, i));
		servers_call(&a, 1, method, req, timeout_ms);
		/* A server that has answered knows more than one that is down. */
		if ((a.turned_away || a.system[0] != '\0') && refused.rc == 0)
			refused = a;
	}
	if (is_unanswered(&a) && refused.rc != 0)
		a = refused;
	if (a.rc == 0 && lacks_service(&a))
		ask_others(&a, method, req);
	json_decref(req);
	if (rc != 0)
		return rc;
	if (a.rc == 0 || a.system[0] != '\0')
		site.answered = a.host;
	if (a.rc == 0) {
		if (ret != NULL)
			*ret = a.response;
		else
			json_decref(a.response);
		return 0;
	}
	if (what != NULL && a.rc != -DER_UNREACH)
		return cli_fail(cli, a.rc, "%s: %s", what, a.err);
	return cli_fail(cli, a.rc, "%s", a.err);
}

json_t *
dmg_ask(const char *method, const json_t *req)
{
	struct http_answer a = {.host = site.answered};

	if (a.host != NULL)
		http_call(&a, 1, site.port, method, req, DMG_QUERY_MS);
	return a.response;
}

int
dmg_call_all(struct cli *cli, json_t *hosts, const char *method, const json_t *req,
	     uint32_t timeout_ms, struct dmg_answers *ret)
{
	const char *refusal = NULL;
	int rc = site_read(cli);

	*ret = (struct dmg_answers){0};
	if (rc != 0)
		return rc;
	ret->hosts = json_incref(hosts != NULL ? hosts : site.hosts);
	ret->all = calloc(json_array_size(ret->hosts) + 1, sizeof(*ret->all));
	if (ret->all == NULL)
		return cli_fail(cli, -DER_NOMEM, "out of memory");
	ret->nr = json_array_size(ret->hosts);
	for (uint32_t i = 0; i < ret->nr; i++)
		ret->all[i].host = json_string_value(json_array_get(ret->hosts, i));
	servers_call(ret->all, ret->nr, method, req, timeout_ms);
	for (uint32_t i = 0; i < ret->nr; i++) {
		if (ret->all[i].rc == 0 && hosts == NULL && site.answered == NULL)
			site.answered = ret->all[i].host;
		if (ret->all[i].rc == 0)
			return 0;
		if (ret->all[i].rc == -DER_INVAL && is_foreign(&ret->all[i]))
			refusal = ret->all[i].err;
	}
	if (refusal == NULL)
		return 0;
	ret->nr = 0; /* one line says it all */
	return cli_fail(cli, -DER_INVAL, "%s", refusal);
}

void
dmg_answers_free(struct dmg_answers *answers)
{
	for (uint32_t i = 0; i < answers->nr; i++)
		json_decref(answers->all[i].response);
	free(answers->all);
	json_decref(answers->hosts);
}

int
dmg_answers_end(struct cli *cli, int rc, struct dmg_answers *answers, const char *key,
		json_t *value)
{
	json_t *errors = json_object(), *response = json_pack("{s:o}", "host_errors", errors);
	uint32_t bad = 0;

	for (uint32_t i = 0; i < answers->nr; i++) {
		const struct http_answer *a = &answers->all[i];

		if (a->rc == 0)
			continue;
		bad++;
		json_object_set_new(errors, a->host, json_string(a->err));
		fprintf(stderr, "ERROR: dmg: %s: %s\n", a->host, a->err);
	}
	if (key != NULL)
		json_object_set_new(response, key, value);
	cli_respond(cli, response);
	if (rc == 0 && bad > 0)
		rc = cli_fail(cli, -DER_UNREACH, "%u of %u hosts did not answer", bad, answers->nr);
	dmg_answers_free(answers);
	return rc;
}
