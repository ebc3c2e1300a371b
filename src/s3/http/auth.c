/*
 * Who sent a request, and what its key allows. The gateway has a copy of all keys, which one
 * request renews while the others go on with the old one. No request uses a copy of more than
 * TRUSTED_S, and an unknown key is looked for in a copy that is younger than the request.
 */
#include "base/time_units.h"
#include "toolkit/s3_wire/sigv2.h"
#include "s3/http/request.h"

enum {
	RENEW_S = 4,
	TRUSTED_S = 8,
	READ_GAP_MS = 200, /* strangers cannot make the gateway ask the service more often */
	POLL_MS = 2,
	HEALTH_WAIT_MS = 1000,
	SKEW_S = 15 * 60,
	EXPIRES_MAX_S = 7 * DAY_S,
};

struct keyring {
	pthread_mutex_t lock;
	struct s3_keys keys; /* only the reader changes them */
	uint64_t read_ns;    /* when the reading of this copy began; 0: there is none */
	uint64_t tried_ns;   /* when the last reading began */
	bool reading;
	int rc; /* of the last reading */
};

struct keyring *
keyring_create(void)
{
	struct keyring *k = must(calloc(1, sizeof(*k)));

	pthread_mutex_init(&k->lock, NULL);
	return k;
}

struct loading {
	const struct s3_keys *known;
	struct s3_keys *keys;
};

static int
load_in(daos_handle_t poh, void *arg)
{
	const struct loading *l = arg;

	return s3_keys_load(poh, l->known, l->keys);
}

int
keyring_read(struct gateway *gw, const struct s3_keys *known, struct s3_keys *ret_keys)
{
	return pool_call(gw, load_in, &(struct loading){known, ret_keys});
}

/* It gives the lock up meanwhile. */
static void
renew_locked(struct gateway *gw, uint64_t now_ns)
{
	struct keyring *k = gw->keyring;
	struct s3_keys keys = {0};
	int rc;

	k->reading = true;
	k->tried_ns = now_ns;
	pthread_mutex_unlock(&k->lock);
	rc = keyring_read(gw, &k->keys, &keys);
	pthread_mutex_lock(&k->lock);
	k->reading = false;
	k->rc = rc;
	if (rc != 0)
		return;
	s3_keys_fini(&k->keys);
	k->keys = keys;
	k->read_ns = now_ns;
}

static bool
is_younger_locked(const struct keyring *k, uint64_t age_s)
{
	return k->read_ns != 0 && monotonic_ns() - k->read_ns < age_s * SECOND_NS;
}

static int
renewal_run(void *arg)
{
	struct gateway *gw = arg;
	struct keyring *k = gw->keyring;

	pthread_mutex_lock(&k->lock);
	if (!k->reading && monotonic_ns() - k->tried_ns >= READ_GAP_MS * MS_NS &&
	    !is_younger_locked(k, RENEW_S))
		renew_locked(gw, monotonic_ns());
	pthread_mutex_unlock(&k->lock);
	return 0;
}

/* Another job reads, because a service that is down makes that wait long. */
bool
keyring_is_current(struct gateway *gw)
{
	const uint64_t until_ns = monotonic_ns() + HEALTH_WAIT_MS * MS_NS;
	bool current;

	dc_job_spawn(renewal_run, gw, NULL);
	do {
		pthread_mutex_lock(&gw->keyring->lock);
		current = is_younger_locked(gw->keyring, TRUSTED_S);
		pthread_mutex_unlock(&gw->keyring->lock);
	} while (!current && monotonic_ns() < until_ns && dc_sleep(POLL_MS * MS_NS) == 0);
	return current;
}

static int
key_find(struct gateway *gw, const char *id, struct s3_key *ret_key)
{
	struct keyring *k = gw->keyring;
	uint64_t asked_ns = monotonic_ns();
	int rc;

	pthread_mutex_lock(&k->lock);
	for (;;) {
		uint64_t now_ns = monotonic_ns();
		bool may_read = !k->reading && now_ns - k->tried_ns >= READ_GAP_MS * MS_NS;
		bool is_new = k->read_ns >= asked_ns;
		const struct s3_key *key = s3_keys_find(&k->keys, id);

		if (key != NULL && (is_new || now_ns - k->read_ns <
						  (may_read ? RENEW_S : TRUSTED_S) * SECOND_NS)) {
			*ret_key = *key;
			rc = 0;
			break;
		}
		if (is_new || (!k->reading && k->tried_ns >= asked_ns)) {
			rc = is_new ? -DER_NONEXIST : k->rc;
			break;
		}
		if (may_read) {
			renew_locked(gw, now_ns);
			continue;
		}
		pthread_mutex_unlock(&k->lock);
		dc_sleep(POLL_MS * MS_NS);
		pthread_mutex_lock(&k->lock);
	}
	pthread_mutex_unlock(&k->lock);
	return rc;
}

int
auth_renew(struct request *r)
{
	int rc = key_find(r->gw, r->signature.key_id, &r->access);

	if (rc == -DER_NONEXIST)
		return fail(r, "InvalidAccessKeyId", "The access key does not exist.");
	if (rc != 0)
		return fail(r, "ServiceUnavailable", "The gateway cannot read its keys: %s.",
			    d_errdesc(rc));
	if (r->access.expires != 0 && wall_time().tv_sec >= r->access.expires)
		return fail(
		    r, "ExpiredToken",
		    "The access key has expired. Ask the gateway's administrator for a new one.");
	return 0;
}

static int
signature_parse(struct request *r)
{
	switch (sigv4_parse(&r->signature, &r->headers, &r->query)) {
	case SIGV4_OK:
		return 0;
	case SIGV4_ABSENT:
		if (equal(r->method, "POST") &&
		    starts_with(or_empty(header(r, "content-type")), "multipart/form-data"))
			return fail(r, "AccessDenied",
				    "This gateway takes no uploads from forms. Presign a PUT.");
		return fail(r, "AccessDenied", "There is no anonymous access.");
	case SIGV4_OTHER_VERSION:
		return fail(r, "InvalidRequest",
			    "Please use " SIGV4_ALGORITHM " (signature version 4).");
	case SIGV4_NO_DATE:
		return fail(r, "AccessDenied", "The request needs a valid x-amz-date or Date.");
	default:
		return fail(r,
			    r->signature.presigned ? "AuthorizationQueryParametersError"
						   : "AuthorizationHeaderMalformed",
			    "The credential, the signed headers or the signature is malformed.");
	}
}

static int
time_check(struct request *r)
{
	const struct sigv4 *s = &r->signature;
	time_t age_s = wall_time().tv_sec - s->time;

	if (age_s < -SKEW_S || (!s->presigned && age_s > SKEW_S))
		return fail(
		    r, "RequestTimeTooSkewed",
		    "The client's clock differs from the gateway's by more than 15 minutes.");
	if (s->presigned && s->expires_s > EXPIRES_MAX_S)
		return fail(r, "AuthorizationQueryParametersError",
			    "X-Amz-Expires may be at most %d seconds.", EXPIRES_MAX_S);
	if (s->presigned && age_s >= (time_t)s->expires_s)
		return fail(r, "AccessDenied", "Request has expired");
	return 0;
}

static int
version_4_verify(struct request *r)
{
	const char *name;

	if (signature_parse(r) != 0 || time_check(r) != 0 || auth_renew(r) != 0)
		return FAILED;
	if (!r->signature.presigned && header(r, "x-amz-content-sha256") == NULL)
		return fail(r, "InvalidRequest", "The header x-amz-content-sha256 is missing.");
	if (!sigv4_verify(&r->signature, r->access.secret, r->method, r->path, &r->headers,
			  &r->query))
		return fail(r, "SignatureDoesNotMatch",
			    "The signature is wrong. Check the secret key.");
	name = sigv4_unsigned_header(&r->signature, &r->headers);
	if (name != NULL)
		return fail(r, "AccessDenied", "The header %s is not signed.", name);
	/* A presigned URL may carry headers as parameters. */
	for (uint32_t i = 0; r->signature.presigned && i < r->query.nr; i++) {
		CLEANUP(freep)
		char *lower = lower_case(must(strdup(r->query.v[i].name)));

		if (starts_with(lower, "x-amz-"))
			pairs_add(&r->headers, lower, r->query.v[i].value);
	}
	return 0;
}

/* Some versions of boto3 count the first parameter as a part of the path. */
static bool
version_2_signs(const struct request *r, const struct sigv2 *s)
{
	CLEANUP(text_fini)
	struct text path = {0};
	const char *query = strchrnul(r->target, '?');

	if (r->bucket_in_host)
		text_printf(&path, "/%s", r->bucket_name);
	text_add(&path, r->target, query - r->target);
	if (sigv2_verify(s, r->access.secret, r->method, path.s, &r->headers, &r->query))
		return true;
	text_add(&path, query, strcspn(query, "&"));
	return sigv2_verify(s, r->access.secret, r->method, path.s, &r->headers, &r->query);
}

static int
version_2_verify(struct request *r)
{
	const char *name;
	struct sigv2 s;

	if (!sigv2_take(&s, &r->headers, &r->query))
		return fail(r, "AccessDenied",
			    "The URL needs one AWSAccessKeyId, Expires and Signature, and its "
			    "other parameters must agree with the headers.");
	if ((uint64_t)wall_time().tv_sec >= s.expires)
		return fail(r, "AccessDenied", "Request has expired");
	snprintf(r->signature.key_id, sizeof(r->signature.key_id), "%s", s.key_id);
	if (auth_renew(r) != 0)
		return FAILED;
	/* The holder of the URL could have removed the parameter that limits a listing, or that
	 * makes the request another one. */
	if (*r->key == '\0')
		return fail(
		    r, "AccessDenied",
		    "Signature version 2 is only for objects, because it does not protect the "
		    "parameters of a listing. Presign with version 4 (s3v4).");
	name = header(r, "x-amz-object-attributes") != NULL ? "attributes"
							    : sigv2_unsigned_parameter(&r->query);
	if (name != NULL)
		return fail(
		    r, "AccessDenied",
		    "Signature version 2 does not protect ?%s. Presign with version 4 (s3v4).",
		    name);
	if (!version_2_signs(r, &s))
		return fail(r, "SignatureDoesNotMatch",
			    "The signature is wrong. Check the secret key, and send a Content-Type "
			    "only if the URL was made with it.");
	return 0;
}

int
auth_verify(struct request *r)
{
	if ((sigv2_is_used(&r->headers, &r->query) ? version_2_verify : version_4_verify)(r) != 0)
		return FAILED;
	r->authenticated = true;
	return fail_errno(r, user_get(r->gw, r->access.user, &r->user), NULL);
}

int
auth_permits(struct request *r, const char *bucket, bool write)
{
	if (!s3_key_covers(&r->access, bucket))
		return fail(r, "AccessDenied", "The access key is not for this bucket.");
	if (write && r->access.read_only)
		return fail(r, "AccessDenied", "The access key is read-only.");
	return 0;
}

bool
auth_reaches(const struct request *r, const char *key, struct fault *f)
{
	if (starts_with(key, r->access.prefix))
		return true;
	fault_set(f, "AccessDenied", "The access key is only for the prefix %s", r->access.prefix);
	return false;
}
