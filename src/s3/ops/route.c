/*
 * From a request to its operation. A parameter or header that would change the meaning of a request
 * and is not known here is refused: PUT /bucket/key?retention must not replace the object.
 */
#include <stdcountof.h>

#include "s3/ops/ops.h"

enum { HEADER_BYTES_MAX = 32 << 10 };

enum scope { SERVICE = 1, BUCKET = 2, OBJECT = 4 };

enum {
	WRITES = 1 << 0,
	COPIES = 1 << 1,    /* it has x-amz-copy-source */
	NO_BUCKET = 1 << 2, /* the bucket is not opened for it */
	/* A key with a prefix is refused an operation on a bucket that has neither of these two. */
	LISTS = 1 << 3,      /* the parameter "prefix" bounds what it shows */
	ANY_PREFIX = 1 << 4, /* it touches no object, or checks the prefix itself */
};

struct operation {
	const char *name, *method;
	unsigned int scopes;
	const char *selector; /* the parameter that chooses it */
	int (*run)(struct request *r);
	unsigned int flags;
	const char *parameters; /* further ones, each with a space before and after it */
};

#define READ_PARAMETERS                                                                            \
	" partNumber response-cache-control response-content-disposition "                         \
	"response-content-encoding response-content-language response-content-type "               \
	"response-expires "

/* The rows up to PREFLIGHT are not found by their method. The last two of them need no key. */
enum { OTHER, HEALTH, PREFLIGHT };

static int
op_health(struct request *r)
{
	if (!keyring_is_current(r->gw))
		return fail(r, "ServiceUnavailable",
			    "The gateway cannot read its keys in the pool.");
	pairs_add(&r->reply.headers, "Content-Type", "text/plain");
	pairs_add(&r->reply.headers, "Cache-Control", "no-store");
	text_str(&r->reply.body, "ok\n");
	return 0;
}

/* The first row that fits counts. */
static const struct operation operations[] = {
    [OTHER] = {"Other"},
    [HEALTH] = {"Health", .run = op_health},
    [PREFLIGHT] = {"Preflight", .run = op_preflight},
    {"ListBuckets", "GET", SERVICE, NULL, op_list_buckets, NO_BUCKET | ANY_PREFIX,
     " max-buckets continuation-token prefix bucket-region "},
    {"GetTagging", "GET", BUCKET | OBJECT, "tagging", op_get_tags},
    {"PutTagging", "PUT", BUCKET | OBJECT, "tagging", op_put_tags, WRITES},
    {"DeleteTagging", "DELETE", BUCKET | OBJECT, "tagging", op_delete_tags, WRITES},
    {"GetAcl", "GET", BUCKET | OBJECT, "acl", op_get_acl},
    {"PutAcl", "PUT", BUCKET | OBJECT, "acl", op_put_acl, WRITES},
    {"GetBucketLocation", "GET", BUCKET, "location", op_get_location, ANY_PREFIX},
    {"GetBucketCors", "GET", BUCKET, "cors", op_get_cors},
    {"PutBucketCors", "PUT", BUCKET, "cors", op_put_cors, WRITES},
    {"DeleteBucketCors", "DELETE", BUCKET, "cors", op_delete_cors, WRITES},
    {"GetBucketVersioning", "GET", BUCKET, "versioning", op_get_versioning, ANY_PREFIX},
    {"GetBucketPolicy", "GET", BUCKET, "policy", op_get_policy, ANY_PREFIX},
    {"GetBucketLifecycleConfiguration", "GET", BUCKET, "lifecycle", op_get_lifecycle, ANY_PREFIX},
    {"GetBucketEncryption", "GET", BUCKET, "encryption", op_get_encryption, ANY_PREFIX},
    {"GetObjectLockConfiguration", "GET", BUCKET, "object-lock", op_get_object_lock, ANY_PREFIX},
    {"ListObjectVersions", "GET", BUCKET, "versions", op_list_versions, LISTS,
     " prefix delimiter key-marker version-id-marker max-keys encoding-type metadata "},
    {"ListMultipartUploads", "GET", BUCKET, "uploads", op_list_uploads, LISTS,
     " prefix delimiter key-marker upload-id-marker max-uploads encoding-type "},
    {"ListObjects", "GET", BUCKET, NULL, op_list_objects, LISTS,
     " list-type prefix delimiter marker max-keys encoding-type continuation-token start-after "
     "fetch-owner metadata "}, /* with the last, MinIO's client asks for optional elements */
    {"HeadBucket", "HEAD", BUCKET, NULL, op_head_bucket, ANY_PREFIX},
    {"CreateBucket", "PUT", BUCKET, NULL, op_create_bucket, ANY_PREFIX | WRITES | NO_BUCKET},
    {"DeleteBucket", "DELETE", BUCKET, NULL, op_delete_bucket, WRITES | NO_BUCKET},
    {"DeleteObjects", "POST", BUCKET, "delete", op_delete_objects, WRITES | ANY_PREFIX},
    {"CreateMultipartUpload", "POST", OBJECT, "uploads", op_create_upload, WRITES},
    {"UploadPartCopy", "PUT", OBJECT, "uploadId", op_copy_part, WRITES | COPIES, " partNumber "},
    {"UploadPart", "PUT", OBJECT, "uploadId", op_upload_part, WRITES, " partNumber "},
    {"CompleteMultipartUpload", "POST", OBJECT, "uploadId", op_complete_upload, WRITES},
    {"AbortMultipartUpload", "DELETE", OBJECT, "uploadId", op_abort_upload, WRITES},
    {"ListParts", "GET", OBJECT, "uploadId", op_list_parts, 0, " max-parts part-number-marker "},
    {"GetObjectAttributes", "GET", OBJECT, "attributes", op_get_attributes},
    {"GetObject", "GET", OBJECT, NULL, op_get_object, 0, READ_PARAMETERS},
    {"HeadObject", "HEAD", OBJECT, NULL, op_get_object, 0, READ_PARAMETERS},
    {"CopyObject", "PUT", OBJECT, NULL, op_copy_object, WRITES | COPIES},
    {"PutObject", "PUT", OBJECT, NULL, op_put_object, WRITES},
    {"DeleteObject", "DELETE", OBJECT, NULL, op_delete_object, WRITES},
};

/* Headers that begin like this ask for what the gateway lacks, unless they have the value. */
static const struct {
	const char *prefix, *harmless;
} lacking[] = {
    {"x-amz-server-side-encryption"},
    {"x-amz-copy-source-server-side-encryption"},
    {"x-amz-object-lock-"},
    {"x-amz-bucket-object-lock-enabled", "false"},
    {"x-amz-object-ownership", "BucketOwnerEnforced"},
    {"x-amz-grant-"},
    {"x-amz-website-redirect-location"},
    {"x-amz-write-offset-bytes"},
};

const char *
operation_name(uint32_t operation)
{
	return operation < countof(operations) ? operations[operation].name : NULL;
}

/* --- what several operations share --- */

int
key_verify(struct request *r, const char *key)
{
	bool too_long;
	const char *why = key_refusal(key, &too_long);

	if (!auth_reaches(r, key, &r->fault))
		return FAILED;
	return why == NULL ? 0
			   : fail(r, too_long ? "KeyTooLongError" : "InvalidArgument", "%s", why);
}

int
page_size_parse(struct request *r, const char *name, const char *value, uint32_t *ret_max)
{
	uint64_t nr = PAGE_MAX;

	if (value != NULL && !decimal_parse(value, &nr))
		return fail(r, "InvalidArgument", "%s must be a number that is not negative.",
			    name);
	*ret_max = min(nr, PAGE_MAX);
	return 0;
}

int
part_number_parse(struct request *r, uint32_t *ret_number)
{
	uint64_t nr;

	if (!decimal_parse(parameter(r, "partNumber"), &nr) || nr == 0 || nr > PART_NUMBER_MAX)
		return fail(r, "InvalidArgument", "partNumber must be 1 to %d.", PART_NUMBER_MAX);
	*ret_number = nr;
	return 0;
}

const char *
owner_name(const struct request *r)
{
	return r->user != NULL ? r->user->name : r->gw->conf.owner;
}

void
owner_write(const struct request *r, struct text *t, const char *element)
{
	text_printf(t, "<%s>", element);
	text_element(t, "ID", owner_name(r));
	text_element(t, "DisplayName", owner_name(r));
	text_printf(t, "</%s>", element);
}

void
etag_write(struct text *t, const char *etag)
{
	text_str(t, "<ETag>&quot;");
	text_xml(t, etag);
	text_str(t, "&quot;</ETag>");
}

/* --- routing --- */

/* The length of BUCKET in a host BUCKET.DOMAIN, or 0. */
static size_t
host_bucket_len(const char *host, const char *domain)
{
	size_t len = strcspn(host, ":"), domain_len = strlen(or_empty(domain));

	if (domain == NULL || len <= domain_len + 1 || host[len - domain_len - 1] != '.' ||
	    strncasecmp(host + len - domain_len, domain, domain_len) != 0)
		return 0;
	return len - domain_len - 1;
}

static int
target_parse(struct request *r)
{
	const char *host = or_empty(header(r, "host"));
	size_t len = strcspn(r->target, "?");

	r->path = url_decode(r->target, len, false);
	if (r->path == NULL || r->path[0] != '/' ||
	    !pairs_parse(&r->query, r->target + len + (r->target[len] == '?')))
		return fail(r, "InvalidURI", "Couldn't parse the specified URI.");
	len = host_bucket_len(host, r->gw->conf.domain);
	if (len > 0) {
		r->bucket_name = must(strndup(host, len));
		r->key = r->path + 1;
		r->bucket_in_host = true;
		return 0;
	}
	len = strcspn(r->path + 1, "/");
	r->bucket_name = must(strndup(r->path + 1, len));
	r->key = r->path + 1 + len + (r->path[1 + len] == '/');
	return 0;
}

static uint32_t
operation_find(const struct request *r)
{
	enum scope scope = *r->key != '\0' ? OBJECT : *r->bucket_name != '\0' ? BUCKET : SERVICE;

	for (uint32_t i = PREFLIGHT + 1; i < countof(operations); i++) {
		const struct operation *op = &operations[i];

		if ((op->scopes & scope) != 0 && equal(op->method, r->method) &&
		    (op->selector == NULL || parameter(r, op->selector) != NULL) &&
		    ((op->flags & COPIES) == 0 || header(r, "x-amz-copy-source") != NULL))
			return i;
	}
	return OTHER;
}

static int
parameters_check(struct request *r, const struct operation *op)
{
	for (const struct pair *p = r->query.v; p < r->query.v + r->query.nr; p++) {
		char word[64];

		snprintf(word, sizeof(word), " %s ", p->name);
		if (equal(op->selector, p->name) ||
		    strstr(or_empty(op->parameters), word) != NULL ||
		    strncasecmp(p->name, "x-", 2) == 0 ||
		    (equal(p->name, "versionId") && equal(p->value, "null")))
			continue;
		if (equal(p->name, "versionId"))
			return fail(r, "InvalidArgument", ONLY_VERSION);
		return fail(r, "NotImplemented", "This gateway does not implement ?%s.", p->name);
	}
	return 0;
}

static int
headers_check(struct request *r)
{
	static const char *const private[] = {"private", "bucket-owner-full-control",
					      "bucket-owner-read", NULL};
	const char *acl = header(r, "x-amz-acl"), *class = header(r, "x-amz-storage-class");
	const char *owner = header(r, "x-amz-expected-bucket-owner");

	for (const struct pair *h = r->headers.v; h < r->headers.v + r->headers.nr; h++)
		for (size_t i = 0; i < countof(lacking); i++)
			if (starts_with(h->name, lacking[i].prefix) &&
			    (lacking[i].harmless == NULL ||
			     strcasecmp(lacking[i].harmless, h->value) != 0))
				return fail(r, "NotImplemented",
					    "This gateway does not implement %s.", h->name);
	if (acl != NULL && *acl != '\0' && !is_among(acl, private))
		return fail(r, "NotImplemented", "The only ACL is private.");
	if (class != NULL && !equal(class, "STANDARD"))
		return fail(r, "InvalidStorageClass", "The only storage class is STANDARD.");
	if (owner != NULL && !equal(owner, owner_name(r)))
		return fail(r, "AccessDenied", "The bucket has another owner.");
	return 0;
}

/* With a signature, the same path is a bucket. */
static bool
asks_for_health(const struct request *r)
{
	return equal(r->path, "/health") && (equal(r->method, "GET") || equal(r->method, "HEAD")) &&
	       header(r, "authorization") == NULL && r->query.nr == 0;
}

static int
reach_check(struct request *r, const struct operation *op)
{
	const char *prefix = (op->flags & LISTS) != 0 ? parameter(r, "prefix") : NULL;

	if (*r->key != '\0')
		return key_verify(r, r->key);
	return (op->flags & ANY_PREFIX) != 0 || auth_reaches(r, or_empty(prefix), &r->fault)
		   ? 0
		   : FAILED;
}

static int
request_admit(struct request *r)
{
	const struct operation *op;
	int rc;

	if (r->header_bytes > HEADER_BYTES_MAX)
		return fail(r, "RequestHeaderSectionTooLarge",
			    "A request may have 256 headers, and 32 KiB with its URL.");
	if (atomic_load(&r->gw->ending))
		return fail(r, "ServiceUnavailable", "The gateway is stopping.");
	if (target_parse(r) != 0)
		return FAILED;
	r->operation = equal(r->method, "OPTIONS") ? PREFLIGHT
		       : asks_for_health(r)        ? HEALTH
						   : OTHER;
	if (r->operation != OTHER)
		return 0;
	rc = auth_verify(r); /* it may add headers */
	cors_give(r);
	r->operation = operation_find(r);
	op = &operations[r->operation];
	if (rc != 0)
		return FAILED;
	if (op->run == NULL)
		return fail(r, "NotImplemented", "This gateway does not implement this request.");
	if ((op->scopes != SERVICE && auth_permits(r, r->bucket_name, op->flags & WRITES) != 0) ||
	    parameters_check(r, op) != 0 || headers_check(r) != 0 || reach_check(r, op) != 0)
		return FAILED;
	if ((op->flags & NO_BUCKET) != 0)
		return 0;
	rc = bucket_get(r->gw, r->user, r->bucket_name, &r->bucket);
	if (rc == 0 && (op->flags & WRITES) != 0 && (r->bucket->rights & DAOS_ACL_PERM_WRITE) == 0)
		rc = EPERM;
	return fail_errno(r, rc, "NoSuchBucket");
}

void
request_handle(struct request *r)
{
	if (request_admit(r) == 0)
		operations[r->operation].run(r);
}
