/*
 * The keys, from the first place in botocore's order that has any (config.h). No token service and
 * no metadata address is asked, so a profile that needs one is refused.
 */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mover/s3/config.h"

enum { ID, SECRET, OLD_TOKEN, TOKEN, FIELDS };

struct source {
	const char *origin;
	const char *variables[FIELDS], *names[FIELDS];
};

static const struct source environment = {
    "the environment", .variables = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY",
				     "AWS_SECURITY_TOKEN", "AWS_SESSION_TOKEN"}};
static const struct source files = {"AWS's files",
				    .names = {"aws_access_key_id", "aws_secret_access_key",
					      "aws_security_token", "aws_session_token"}};
static const struct source process = {
    "the output of credential_process",
    .names = {"AccessKeyId", "SecretAccessKey", NULL, "SessionToken"}};

/* Take the keys from one source, and return whether it has any. The fields belong together, so they
 * all come from that source. */
static bool
keys_take(struct profile *p, const struct source *s, const json_t *section,
	  struct s3_credentials *c)
{
	const char *v[FIELDS];

	for (int i = 0; i < FIELDS; i++)
		v[i] = setting_get(s->variables[i], section, s->names[i]);
	setting_copy(p, "the access key", v[ID], c->id, sizeof(c->id));
	setting_copy(p, "the secret key", v[SECRET], c->secret, sizeof(c->secret));
	setting_copy(p, "the session token", v[v[OLD_TOKEN] != NULL ? OLD_TOKEN : TOKEN], c->token,
		     sizeof(c->token));
	if (!date_parse(setting_get(NULL, section, "Expiration"), &c->expires))
		c->expires = 0;
	c->origin = s->origin;
	return v[ID] != NULL;
}

/* Start a command without a shell, with a pipe from its output. Returns an errno. */
static int
process_start(const struct pairs *words, pid_t *ret_pid, int *ret_output)
{
	CLEANUP(freep)
	char **argv = must(calloc(words->nr + 1, sizeof(*argv)));
	posix_spawn_file_actions_t actions;
	int ends[2], rc;

	for (uint32_t i = 0; i < words->nr; i++)
		argv[i] = words->v[i].name;
	if (pipe2(ends, O_CLOEXEC) != 0)
		return errno;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
	rc = posix_spawnp(ret_pid, argv[0], &actions, NULL, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	close(ends[1]);
	if (rc != 0)
		close(ends[0]);
	else
		*ret_output = ends[0];
	return rc;
}

static void
process_ask(struct profile *p, const char *command, struct s3_credentials *c)
{
	CLEANUP(pairs_fini)
	struct pairs words = {0};
	int output = -1, status = 0;
	json_auto_t *answer = NULL;
	pid_t pid = 0;
	int rc = words_split(command, &words) && words.nr > 0 ? process_start(&words, &pid, &output)
							      : EINVAL;

	if (rc != 0) {
		profile_refuse(p, "cannot run the credential_process of profile \"%s\": %s",
			       p->name, strerror(rc));
		return;
	}
	answer = json_loadfd(output, 0, NULL);
	close(output);
	TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
	if (status != 0 || json_number_value(json_object_get(answer, "Version")) != 1 ||
	    !keys_take(p, &process, answer, c))
		profile_refuse(p,
			       "the credential_process of profile \"%s\" must print keys as JSON "
			       "of Version 1, and end with status 0",
			       p->name);
}

static void
service_refuse(struct profile *p, const char *variable, const char *name)
{
	if (setting_get(variable, p->settings, name) != NULL)
		profile_refuse(p,
			       "profile \"%s\" gets its keys by %s, which needs a token service; "
			       "use another profile with \"credential_process = aws configure "
			       "export-credentials --profile %s\"",
			       p->name, name, p->name);
}

static void
keys_find(struct profile *p, struct s3_credentials *c)
{
	const char *command = setting_get(NULL, p->settings, "credential_process");

	if (keys_take(p, &environment, NULL, c))
		return;
	service_refuse(p, "AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file");
	service_refuse(p, NULL, "role_arn");
	service_refuse(p, NULL, "sso_role_name");
	if (keys_take(p, &files, json_object_get(p->credentials, p->name), c))
		return;
	service_refuse(p, NULL, "login_session");
	if (command == NULL)
		keys_take(p, &files, profile_section(p, "profile", p->name), c);
	else if (p->why == NULL)
		process_ask(p, command, c);
}

static bool
is_visible(const char *text)
{
	while (*text > ' ' && *text < 0x7f)
		text++;
	return *text == '\0';
}

char *
credentials_read(struct s3_credentials *ret)
{
	struct profile p;

	profile_read(&p);
	keys_find(&p, ret);
	if (ret->id[0] == '\0' || ret->secret[0] == '\0')
		profile_refuse(
		    &p,
		    "there are no keys; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put "
		    "both under [%s] in ~/.aws/credentials",
		    p.name);
	if (!is_visible(ret->id) || !is_visible(ret->token) || strchr(ret->secret, '\n') != NULL)
		profile_refuse(&p, "a key or the session token has a space or another character "
				   "that cannot be sent; an indented line continues the one above");
	return profile_fini(&p);
}
