/*
 * Answers the cross-origin (CORS) requests of browsers, and serves the operations that change a
 * bucket's rules for them. A bucket's rules are an XML document in an attribute of its container. A
 * preflight request has no signature, so the rules are cached, and reading them keeps no container
 * open.
 */
#include <strings.h>

#include "base/hash.h"
#include "s3/ops/ops.h"

#define CORS_ATTR "s3.cors"
#define ROOT      "CORSConfiguration"

enum {
	RULES_MAX = 100,
	RULES_BYTES_MAX = 32 << 10,
	SLOTS = 256,
	TRUSTED_S = 2,
	/* At most so many reads of rules a second serve requests without a signature, so that they
	 * cannot flood the management service. */
	UNSIGNED_READS_PER_S = 100,
};

struct cors_cache {
	pthread_mutex_t lock;
	uint64_t second, unsigned_nr; /* reads in that second */
	struct cors_slot {
		char *bucket, *rules;
		uint64_t read_ns;
	} slots[SLOTS];
};

/* --- stored rules. They are "" if the bucket has none. --- */

struct cors_cache *
cors_cache_create(void)
{
	struct cors_cache *cache = must(calloc(1, sizeof(*cache)));

	pthread_mutex_init(&cache->lock, NULL);
	return cache;
}

static struct cors_slot *
slot_of(const struct request *r)
{
	return &r->gw->cors->slots[hash_bytes(r->bucket_name, strlen(r->bucket_name), 0) % SLOTS];
}

static void
rules_remember(const struct request *r, const char *rules, uint64_t read_ns)
{
	struct cors_slot *slot = slot_of(r);

	pthread_mutex_lock(&r->gw->cors->lock);
	if (read_ns >= slot->read_ns) {
		free(slot->bucket);
		free(slot->rules);
		*slot =
		    (struct cors_slot){must(strdup(r->bucket_name)), must(strdup(rules)), read_ns};
	}
	pthread_mutex_unlock(&r->gw->cors->lock);
}

/* Read the container's rules. Returns a DER code, not an errno. */
static int
rules_read(daos_handle_t coh, struct text *rules)
{
	size_t size = RULES_BYTES_MAX;
	CLEANUP(freep)
	char *value = must(calloc(1, size + 1));
	int rc =
	    daos_cont_get_attr(coh, 1, (const char *[]){CORS_ATTR}, (void *[]){value}, &size, NULL);

	text_str(rules, value);
	return rc == -DER_NONEXIST ? 0 : rc;
}

struct reading {
	const char *bucket;
	struct text *rules;
};

static int
read_in(daos_handle_t poh, void *arg)
{
	const struct reading *reading = arg;
	daos_handle_t coh;
	int rc = daos_cont_open(poh, reading->bucket, DAOS_COO_RO, &coh, NULL, NULL);

	if (rc == 0) {
		rc = rules_read(coh, reading->rules);
		daos_cont_close(coh, NULL);
	}
	return rc == -DER_NONEXIST || rc == -DER_NO_PERM ? 0 : rc;
}

static bool
rules_find(const struct request *r, struct text *rules)
{
	struct cors_cache *cache = r->gw->cors;
	const struct cors_slot *slot = slot_of(r);
	const uint64_t now_ns = monotonic_ns();
	bool known, allowed;

	if (!daos_label_is_valid(r->bucket_name))
		return true;
	pthread_mutex_lock(&cache->lock);
	known =
	    equal(slot->bucket, r->bucket_name) && now_ns < slot->read_ns + TRUSTED_S * SECOND_NS;
	text_str(rules, known ? slot->rules : "");
	if (cache->second < now_ns / SECOND_NS) {
		cache->second = now_ns / SECOND_NS;
		cache->unsigned_nr = 0;
	}
	allowed = !known && (r->authenticated || cache->unsigned_nr++ < UNSIGNED_READS_PER_S);
	pthread_mutex_unlock(&cache->lock);
	if (!allowed || pool_call(r->gw, read_in, &(struct reading){r->bucket_name, rules}) != 0)
		return known;
	rules_remember(r, rules->s, now_ns);
	return true;
}

static int
rules_store(struct request *r, const char *rules)
{
	int rc = bucket_attr_set(r->bucket, CORS_ATTR, rules);

	if (rc == 0)
		rules_remember(r, rules, monotonic_ns());
	return fail_errno(r, rc, NULL);
}

/* --- applying them --- */

/* Return whether the text matches the pattern, which has at most one star. Case is ignored. */
static bool
pattern_matches(const char *pattern, const char *text)
{
	const size_t head = strcspn(pattern, "*"), len = strlen(text);
	const char *tail = pattern + head + 1;

	if (pattern[head] == '\0')
		return strcasecmp(pattern, text) == 0;
	return len >= head + strlen(tail) && strncasecmp(pattern, text, head) == 0 &&
	       strcasecmp(tail, text + len - strlen(tail)) == 0;
}

static const char *
pattern_find(const struct xml *rule, const char *element, const char *text)
{
	for (const struct xml *e = xml_child(rule, element); e != NULL; e = xml_next(e))
		if (pattern_matches(or_empty(e->text), text))
			return e->text;
	return NULL;
}

static bool
headers_are_allowed(const struct xml *rule, const char *list)
{
	CLEANUP(freep)
	char *names = must(strdup(or_empty(list)));
	char *rest = names, *name;

	while ((name = strsep(&rest, ", \t")) != NULL)
		if (*name != '\0' && pattern_find(rule, "AllowedHeader", name) == NULL)
			return false;
	return true;
}

static void
list_give(struct request *r, const char *name, const struct xml *rule, const char *element)
{
	CLEANUP(text_fini)
	struct text list = {0};

	for (const struct xml *e = xml_child(rule, element); e != NULL; e = xml_next(e))
		text_printf(&list, "%s%s", list.len > 0 ? ", " : "", or_empty(e->text));
	if (list.len > 0)
		pairs_add(&r->reply.cors, name, list.s);
}

/* Add the headers of the first rule that fits. ENOENT: none does. EAGAIN: they cannot be read. */
static int
rules_apply(struct request *r, const char *method, const char *headers)
{
	const char *origin = header(r, "origin");
	CLEANUP(text_fini)
	struct text rules = {0};
	CLEANUP(xml_destroyp)
	struct xml *doc = NULL;

	pairs_add(&r->reply.cors, "Vary",
		  "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
	if (!rules_find(r, &rules))
		return EAGAIN;
	doc = xml_parse(rules.s, rules.len);
	for (const struct xml *rule = xml_child(doc, "CORSRule"); rule != NULL;
	     rule = xml_next(rule)) {
		const char *pattern = pattern_find(rule, "AllowedOrigin", origin);

		if (pattern == NULL || pattern_find(rule, "AllowedMethod", method) == NULL ||
		    !headers_are_allowed(rule, headers))
			continue;
		pairs_add(&r->reply.cors, "Access-Control-Allow-Origin",
			  equal(pattern, "*") ? "*" : origin);
		if (!equal(pattern, "*"))
			pairs_add(&r->reply.cors, "Access-Control-Allow-Credentials", "true");
		if (headers != NULL)
			pairs_add(&r->reply.cors, "Access-Control-Allow-Headers", headers);
		list_give(r, "Access-Control-Allow-Methods", rule, "AllowedMethod");
		list_give(r, "Access-Control-Expose-Headers", rule, "ExposeHeader");
		list_give(r, "Access-Control-Max-Age", rule, "MaxAgeSeconds");
		return 0;
	}
	return ENOENT;
}

void
cors_give(struct request *r)
{
	if (header(r, "origin") != NULL)
		rules_apply(r, r->method, NULL);
	else /* a cache must not give this reply to a page that needs the headers */
		pairs_add(&r->reply.cors, "Vary", "Origin");
}

int
op_preflight(struct request *r)
{
	const char *method = header(r, "access-control-request-method");
	int rc;

	if (header(r, "origin") == NULL || method == NULL)
		return fail(r, "BadRequest",
			    "OPTIONS needs the headers Origin and Access-Control-Request-Method.");
	rc = rules_apply(r, method, header(r, "access-control-request-headers"));
	if (rc == EAGAIN)
		return fail(r, "SlowDown",
			    "The bucket's CORS rules cannot be read now. Try again.");
	return rc == 0 ? 0
		       : fail(r, "AccessForbidden",
			      "No CORS rule of the bucket allows this origin, method and headers.");
}

/* --- changing them --- */

static int
element_check(struct request *r, const char *name, const char *text)
{
	static const char *const methods[] = {"GET", "PUT", "HEAD", "POST", "DELETE", NULL};
	static const char *const words[] = {"AllowedOrigin", "AllowedHeader", "ExposeHeader", NULL};
	uint64_t age;

	if (equal(name, "AllowedMethod"))
		return is_among(text, methods)
			   ? 0
			   : fail(r, "InvalidRequest",
				  "<AllowedMethod> must be GET, PUT, HEAD, POST or DELETE.");
	if (equal(name, "MaxAgeSeconds"))
		return decimal_parse(text, &age)
			   ? 0
			   : fail(r, "MalformedXML", "<MaxAgeSeconds> must be a number.");
	if (!is_among(name, words))
		return equal(name, "ID")
			   ? 0
			   : fail(r, "MalformedXML", "A <CORSRule> has no <%s>.", name);
	if (*text == '\0' || strpbrk(text, " ,\t\r\n") != NULL ||
	    strchr(text, '*') != strrchr(text, '*'))
		return fail(r, "InvalidRequest", "<%s> must be one word with at most one *.", name);
	return 0;
}

static int
rule_take(struct request *r, const struct xml *rule, struct text *rules)
{
	if (xml_child(rule, "AllowedOrigin") == NULL || xml_child(rule, "AllowedMethod") == NULL ||
	    xml_count(rule, "MaxAgeSeconds") > 1)
		return fail(r, "MalformedXML",
			    "A <CORSRule> needs <AllowedOrigin>, <AllowedMethod> and at most one "
			    "<MaxAgeSeconds>.");
	text_str(rules, "<CORSRule>");
	for (const struct xml *e = rule->first; e != NULL; e = e->next) {
		if (element_check(r, e->name, or_empty(e->text)) != 0)
			return FAILED;
		text_element(rules, e->name, e->text);
	}
	text_str(rules, "</CORSRule>");
	return 0;
}

int
op_put_cors(struct request *r)
{
	CLEANUP(xml_destroyp)
	struct xml *doc = NULL;
	CLEANUP(text_fini)
	struct text rules = {0};
	uint32_t nr = 0;

	if (body_xml(r, ROOT, false, &doc) != 0)
		return FAILED;
	text_str(&rules, "<" ROOT XML_NAMESPACE ">");
	for (const struct xml *rule = xml_child(doc, "CORSRule"); rule != NULL;
	     rule = xml_next(rule), nr++)
		if (rule_take(r, rule, &rules) != 0)
			return FAILED;
	text_str(&rules, "</" ROOT ">");
	if (nr == 0 || nr > RULES_MAX || rules.len > RULES_BYTES_MAX)
		return fail(r, "MalformedXML", "A bucket takes 1 to %d rules, in at most 32 KiB.",
			    RULES_MAX);
	return rules_store(r, rules.s);
}

int
op_get_cors(struct request *r)
{
	if (fail_errno(r, daos_der2errno(rules_read(r->bucket->coh, &r->reply.body)), NULL) != 0)
		return FAILED;
	pairs_add(&r->reply.headers, "Content-Type", "application/xml");
	return r->reply.body.len > 0
		   ? 0
		   : fail(r, "NoSuchCORSConfiguration", "The bucket has no CORS rules.");
}

int
op_delete_cors(struct request *r)
{
	r->reply.status = 204;
	return rules_store(r, "");
}
