/*
 * The endpoint and the keys, from the variables and the two files that AWS's tools read. Nothing
 * else is asked for keys: no program, no token service and no metadata address.
 */
#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/daos/mover/s3/s3_internal.h"

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define ALPHANUMERIC     LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum { ATTEMPTS_DEFAULT = 10, ATTEMPTS_MAX = 1000, FILE_BYTES_MAX = 1 << 20 };

struct config {
	const char *profile;
	char *credentials, *settings; /* the text of the files; NULL: there is none */
	char section[SETTING_SIZE];   /* of the profile in the settings */
	char *why;
};

static void __attribute__((format(printf, 2, 3))) refuse(struct config *c, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (c->why == NULL && vasprintf(&c->why, format, args) < 0)
		abort();
	va_end(args);
}

static const char *
variable(const char *name)
{
	const char *value = name != NULL ? getenv(name) : NULL;

	return value != NULL && value[0] != '\0' ? value : NULL;
}

static char *
file_read(struct config *c, const char *variable_name, const char *name)
{
	const char *given = variable(variable_name), *home = variable("HOME");
	char path[PATH_MAX], *text;
	size_t len = 0;
	FILE *file;

	if (given == NULL && home == NULL)
		return NULL;
	if (given == NULL)
		snprintf(path, sizeof(path), "%s/.aws/%s", home, name);
	else if (home != NULL && strncmp(given, "~/", 2) == 0)
		snprintf(path, sizeof(path), "%s%s", home, given + 1);
	else
		snprintf(path, sizeof(path), "%s", given);
	file = fopen(path, "re");
	if (file == NULL && errno == ENOENT)
		return NULL;
	text = file != NULL ? calloc(1, FILE_BYTES_MAX + 1) : NULL;
	if (text != NULL)
		len = fread(text, 1, FILE_BYTES_MAX, file);
	if (text == NULL || ferror(file))
		refuse(c, "cannot read %s: %s", path, strerror(errno));
	else if (len == FILE_BYTES_MAX || strlen(text) != len)
		refuse(c, "%s is too long or no plain text; save it as UTF-8", path);
	if (file != NULL)
		fclose(file);
	return text;
}

static char *
trimmed(char *text)
{
	size_t len = strlen(text);

	while (len > 0 && isspace((unsigned char)text[len - 1]))
		text[--len] = '\0';
	return text + strspn(text, " \t");
}

/* A setting is `name = value` in a section. One that is indented below `group =` is in that group.
 */
struct setting {
	const char *section, *group, *name;
};

static bool
ini_get(struct config *c, const char *text, struct setting wanted, char *value, size_t size)
{
	char *copy =
	    text != NULL ? strdup(text + (strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0)) : NULL;
	const char *section = "", *group = "";
	size_t group_indent = 0;
	bool found = false;
	char *rest = NULL;

	for (char *line = copy; copy != NULL && (line = strtok_r(line, "\r\n", &rest)) != NULL;
	     line = NULL) {
		const size_t indent = strspn(line, " \t");
		char *name = trimmed(line), *mark = strpbrk(name, name[0] == '[' ? "]" : "=:");
		const char *given;

		if (mark == NULL || name[0] == '#' || name[0] == ';')
			continue;
		*mark = '\0';
		given = trimmed(mark + 1);
		if (name[0] == '[' || indent <= group_indent)
			group = "";
		if (name[0] == '[') {
			section = trimmed(name + 1);
		} else if (given[0] == '\0' && group[0] == '\0') {
			group = trimmed(name);
			group_indent = indent;
		} else if (strcmp(section, wanted.section) == 0 &&
			   strcmp(group, wanted.group) == 0 &&
			   strcasecmp(trimmed(name), wanted.name) == 0) {
			found = true;
			if ((size_t)snprintf(value, size, "%s", given) >= size)
				refuse(c, "the setting %s is too long", wanted.name);
		}
	}
	free(copy);
	return found;
}

static bool
variable_get(struct config *c, const char *name, char *value, size_t size)
{
	if (variable(name) != NULL && (size_t)snprintf(value, size, "%s", variable(name)) >= size)
		refuse(c, "%s is too long", name);
	return variable(name) != NULL;
}

static bool
setting_get(struct config *c, const char *variable_name, const char *name, char *value, size_t size)
{
	return variable_get(c, variable_name, value, size) ||
	       ini_get(c, c->settings, (struct setting){c->section, "", name}, value, size);
}

static bool
is_visible(const char *text)
{
	while (*text > ' ' && *text < 0x7f)
		text++;
	return *text == '\0';
}

/* The three belong together, so they come from one place. */
static bool
keys_from_file(struct config *c, const char *text, const char *section, struct s3 *s3)
{
	if (!ini_get(c, text, (struct setting){section, "", "aws_access_key_id"}, s3->key_id,
		     sizeof(s3->key_id)))
		return false;
	ini_get(c, text, (struct setting){section, "", "aws_secret_access_key"}, s3->secret,
		sizeof(s3->secret));
	ini_get(c, text, (struct setting){section, "", "aws_session_token"}, s3->token,
		sizeof(s3->token));
	return true;
}

static void
keys_read(struct config *c, struct s3 *s3)
{
	if (variable_get(c, "AWS_ACCESS_KEY_ID", s3->key_id, sizeof(s3->key_id))) {
		variable_get(c, "AWS_SECRET_ACCESS_KEY", s3->secret, sizeof(s3->secret));
		variable_get(c, "AWS_SESSION_TOKEN", s3->token, sizeof(s3->token));
	} else if (!keys_from_file(c, c->credentials, c->profile, s3)) {
		keys_from_file(c, c->settings, c->section, s3);
	}
	if (s3->key_id[0] == '\0' || s3->secret[0] == '\0')
		refuse(c,
		       "there are no keys; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put "
		       "both "
		       "under [%s] in ~/.aws/credentials",
		       c->profile);
	if (!is_visible(s3->key_id) || !is_visible(s3->token))
		refuse(c, "the access key or the session token has a space or another character "
			  "that cannot be sent");
}

static bool
endpoint_get(struct config *c, char url[SETTING_SIZE])
{
	char name[SETTING_SIZE / 2], section[SETTING_SIZE];

	if (variable_get(c, "AWS_ENDPOINT_URL_S3", url, SETTING_SIZE) ||
	    variable_get(c, "AWS_ENDPOINT_URL", url, SETTING_SIZE))
		return true;
	if (setting_get(c, NULL, "services", name, sizeof(name))) {
		snprintf(section, sizeof(section), "services %s", name);
		if (ini_get(c, c->settings, (struct setting){section, "s3", "endpoint_url"}, url,
			    SETTING_SIZE))
			return true;
	}
	return setting_get(c, NULL, "endpoint_url", url, SETTING_SIZE) ||
	       ini_get(c, c->settings, (struct setting){c->section, "s3", "endpoint_url"}, url,
		       SETTING_SIZE);
}

/* Amazon's certificates do not cover a bucket whose name has a dot. */
static void
endpoint_read(struct config *c, struct s3 *s3)
{
	char url[SETTING_SIZE];
	const char *host;
	size_t len;

	if (!endpoint_get(c, url)) {
		s3->tls = true;
		s3->bucket_in_host = s3->bucket[strspn(s3->bucket, LOWER_AND_DIGITS "-")] == '\0';
		snprintf(s3->host, sizeof(s3->host), "%s%ss3.%s.amazonaws.com%s",
			 s3->bucket_in_host ? s3->bucket : "", s3->bucket_in_host ? "." : "",
			 s3->region, strncmp(s3->region, "cn-", 3) == 0 ? ".cn" : "");
		return;
	}
	s3->tls = strncasecmp(url, "https://", strlen("https://")) == 0;
	host = s3->tls || strncasecmp(url, "http://", strlen("http://")) == 0 ? strchr(url, '/') + 2
									      : "";
	len = strspn(host, ALPHANUMERIC ".-_:[]");
	if (len == 0 || host[len + (host[len] == '/')] != '\0')
		refuse(c, "the endpoint \"%s\" is not of the form http[s]://HOST[:PORT]", url);
	snprintf(s3->host, sizeof(s3->host), "%.*s", (int)len, host);
}

static void
attempts_read(struct config *c, struct s3 *s3)
{
	unsigned long nr = ATTEMPTS_DEFAULT;
	char text[32], *end = NULL;

	if (setting_get(c, "AWS_MAX_ATTEMPTS", "max_attempts", text, sizeof(text)))
		nr = strtoul(text, &end, 10);
	if (end != NULL && (*end != '\0' || nr < 1 || nr > ATTEMPTS_MAX))
		refuse(c, "max_attempts \"%s\" is not a number from 1 to %d", text, ATTEMPTS_MAX);
	s3->attempt_nr = (uint32_t)nr;
}

char *
config_read(struct s3 *s3)
{
	const char *profile = variable("AWS_PROFILE");
	struct config c = {.profile = profile != NULL ? profile : "default"};
	const bool is_default = strcmp(c.profile, "default") == 0;

	c.credentials = file_read(&c, "AWS_SHARED_CREDENTIALS_FILE", "credentials");
	c.settings = file_read(&c, "AWS_CONFIG_FILE", "config");
	snprintf(c.section, sizeof(c.section), "%s%s", is_default ? "" : "profile ", c.profile);
	keys_read(&c, s3);
	if (!variable_get(&c, "AWS_REGION", s3->region, sizeof(s3->region)) &&
	    !setting_get(&c, "AWS_DEFAULT_REGION", "region", s3->region, sizeof(s3->region)))
		snprintf(s3->region, sizeof(s3->region), "us-east-1");
	if (s3->region[strspn(s3->region, ALPHANUMERIC "-_")] != '\0')
		refuse(&c, "\"%s\" is not the name of a region", s3->region);
	endpoint_read(&c, s3);
	attempts_read(&c, s3);
	setting_get(&c, "AWS_CA_BUNDLE", "ca_bundle", s3->ca_bundle, sizeof(s3->ca_bundle));
	free(c.credentials);
	free(c.settings);
	return c.why;
}
