/* The URL of a bucket, and how to talk to it (config.h). */
#include <strings.h>

#include "mover/s3/config.h"

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define ALPHANUMERIC     LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

enum { ATTEMPTS_DEFAULT = 10, ATTEMPTS_MAX = 1000 };

static bool
consists_of(const char *text, const char *characters)
{
	return text[strspn(text, characters)] == '\0';
}

static bool
is_on(const char *variable, const json_t *section, const char *name)
{
	return strcasecmp(or_empty(setting_get(variable, section, name)), "true") == 0;
}

/* Find the URL of the endpoint, or return NULL for Amazon's. The last place that it tries is one
 * that only a plugin of the aws command reads. */
static const char *
url_find(struct profile *p)
{
	const char *services = setting_get(NULL, p->settings, "services");
	const char *url = setting_get("AWS_ENDPOINT_URL_S3", NULL, NULL);
	const json_t *section = services != NULL ? profile_section(p, "services", services) : NULL;

	if (is_on("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", p->settings,
		  "ignore_configured_endpoint_urls"))
		return NULL;
	if (url == NULL)
		url =
		    setting_get("AWS_ENDPOINT_URL", json_object_get(section, "s3"), "endpoint_url");
	if (url == NULL && services != NULL && json_object_size(section) == 0)
		profile_refuse(
		    p, "profile \"%s\" needs the section [services %s], which is missing or empty",
		    p->name, services);
	if (url == NULL)
		url = setting_get(NULL, p->settings, "endpoint_url");
	if (url == NULL && json_is_object(json_object_get(p->settings, "endpoint_url")))
		profile_refuse(p, "endpoint_url needs its value on the same line");
	return url != NULL ? url
			   : setting_get(NULL, json_object_get(p->settings, "s3"), "endpoint_url");
}

static void
amazon_url(const struct profile *p, const char *region, struct text *url)
{
	const json_t *s3 = json_object_get(p->settings, "s3");
	const bool accelerated = is_on(NULL, s3, "use_accelerate_endpoint");

	text_str(url, accelerated ? "https://s3-accelerate" : "https://s3");
	if (is_on("AWS_USE_FIPS_ENDPOINT", p->settings, "use_fips_endpoint"))
		text_str(url, "-fips");
	if (is_on(NULL, s3, "use_dualstack_endpoint") ||
	    is_on("AWS_USE_DUALSTACK_ENDPOINT", p->settings, "use_dualstack_endpoint"))
		text_str(url, ".dualstack");
	if (!accelerated)
		text_printf(url, ".%s", region);
	text_printf(url, ".amazonaws.%s",
		    starts_with(region, "cn-")     ? "com.cn"
		    : starts_with(region, "eusc-") ? "eu"
						   : "com");
}

/* Fill the endpoint from a URL. With in_host, the bucket's name goes into the host name, unless the
 * host is an IP address, or TLS is used and the name has a dot, which certificates do not cover. */
static void
url_take(struct profile *p, const char *url, const char *bucket, bool in_host,
	 struct s3_endpoint *e)
{
	const bool tls = strncasecmp(url, "https://", strlen("https://")) == 0;
	const char *host =
	    tls || strncasecmp(url, "http://", strlen("http://")) == 0 ? strchr(url, '/') + 2 : "";
	const size_t len = strspn(host, ALPHANUMERIC ".-_:[]");
	const char *path = host + len;
	const size_t path_len = strlen(path) - (*path != '\0' && path[strlen(path) - 1] == '/');

	if (len == 0 || strlen(url) >= SETTING_SIZE || (*path != '\0' && *path != '/') ||
	    !consists_of(path, ALPHANUMERIC "/.-_~"))
		profile_refuse(
		    p, "the endpoint \"%s\" is not of the form http[s]://HOST[:PORT][/PATH]", url);
	in_host = in_host && *host != '[' && strspn(host, "0123456789.:") < len &&
		  consists_of(bucket, tls ? LOWER_AND_DIGITS "-" : LOWER_AND_DIGITS "-.");
	e->tls = tls;
	snprintf(e->host, sizeof(e->host), "%s%s%.*s", in_host ? bucket : "", in_host ? "." : "",
		 (int)len, host);
	snprintf(e->path, sizeof(e->path), "%.*s%s%s", (int)path_len, path, in_host ? "" : "/",
		 in_host ? "" : bucket);
}

static void
region_read(struct profile *p, char region[REGION_SIZE])
{
	const char *name = setting_get("AWS_REGION", NULL, NULL);

	if (name == NULL)
		name = setting_get("AWS_DEFAULT_REGION", p->settings, "region");
	setting_copy(p, "the region", name != NULL ? name : "us-east-1", region, REGION_SIZE);
	if (!consists_of(region, ALPHANUMERIC "-_"))
		profile_refuse(p, "\"%s\" is not the name of a region", region);
}

static uint32_t
attempts_read(struct profile *p)
{
	const char *text = setting_get("AWS_MAX_ATTEMPTS", p->settings, "max_attempts");
	uint64_t nr = ATTEMPTS_DEFAULT;

	if (text != NULL && (!decimal_parse(text, &nr) || nr < 1 || nr > ATTEMPTS_MAX))
		profile_refuse(p, "max_attempts \"%s\" is not a number from 1 to %d", text,
			       ATTEMPTS_MAX);
	return (uint32_t)nr;
}

char *
endpoint_read(const char *bucket, struct s3_endpoint *ret)
{
	CLEANUP(text_fini)
	struct text amazon = {0};
	const char *url, *style;
	struct profile p;

	profile_read(&p);
	region_read(&p, ret->region);
	style = setting_get(NULL, json_object_get(p.settings, "s3"), "addressing_style");
	url = url_find(&p);
	if (url != NULL) {
		url_take(&p, url, bucket, equal(style, "virtual"), ret);
	} else {
		amazon_url(&p, ret->region, &amazon);
		url_take(&p, amazon.s, bucket, !equal(style, "path"), ret);
	}
	ret->attempt_nr = attempts_read(&p);
	setting_copy(&p, "ca_bundle", setting_get("AWS_CA_BUNDLE", p.settings, "ca_bundle"),
		     ret->ca_bundle, sizeof(ret->ca_bundle));
	return profile_fini(&p);
}
