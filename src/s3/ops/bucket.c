/*
 * Serves the S3 operations on whole buckets: listing, creating and deleting them. It also gives
 * fixed answers about features that the gateway lacks, such as versioning.
 */
#include <arpa/inet.h>

#include "s3/ops/ops.h"

enum { BUCKETS_PAGE_MAX = 10000 };

/* Get the time at which a bucket was created, which is the atime of its root directory. ENOENT: the
 * container is no bucket for this user. */
static int
bucket_created(const struct request *r, const char *name, time_t *ret_time)
{
	CLEANUP(bucket_putp)
	struct bucket *b = NULL;
	struct stat st;
	int rc = bucket_get(r->gw, r->user, name, &b);

	*ret_time = 0;
	if (rc == 0) {
		dfs_stat_known(b->root, &st);
		*ret_time = st.st_atime;
	}
	return rc == EPERM ? ENOENT : rc;
}

int
op_list_buckets(struct request *r)
{
	const char *after = or_empty(parameter(r, "continuation-token"));
	const char *max_text = parameter(r, "max-buckets"), *last = NULL;
	CLEANUP(pairs_fini)
	struct pairs labels = {0};
	uint64_t room = BUCKETS_PAGE_MAX;
	bool truncated = false;
	struct text *t;

	if (max_text != NULL && (!decimal_parse(max_text, &room) || room == 0))
		return fail(r, "InvalidArgument", "max-buckets must be a positive number.");
	if (fail_errno(r, buckets_list(r->gw, &labels), NULL) != 0)
		return FAILED;
	t = reply_xml(r, "ListAllMyBucketsResult");
	owner_write(r, t, "Owner");
	text_str(t, "<Buckets>");
	for (uint32_t i = 0; i < labels.nr && !truncated; i++) {
		const char *name = labels.v[i].name;
		time_t created;

		/* A container that is busy or damaged must not hide the others. */
		if (strcmp(name, after) <= 0 ||
		    !starts_with(name, or_empty(parameter(r, "prefix"))) ||
		    !s3_key_covers(&r->access, name) || bucket_created(r, name, &created) == ENOENT)
			continue;
		truncated = room-- == 0;
		if (truncated)
			break;
		text_str(t, "<Bucket>");
		text_element(t, "Name", last = name);
		text_time(t, "CreationDate", created);
		text_str(t, "</Bucket>");
	}
	text_str(t, "</Buckets>");
	text_element(t, "ContinuationToken", truncated ? last : NULL);
	text_element(t, "Prefix", parameter(r, "prefix"));
	return reply_xml_end(r, "ListAllMyBucketsResult");
}

static bool
name_is_valid(const char *name)
{
	size_t len = strlen(name);
	struct in_addr address;

	return len >= 3 && len <= 63 &&
	       strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") == len &&
	       strchr(".-", name[0]) == NULL && strchr(".-", name[len - 1]) == NULL &&
	       strstr(name, "..") == NULL && strstr(name, ".-") == NULL &&
	       strstr(name, "-.") == NULL && inet_pton(AF_INET, name, &address) != 1 &&
	       daos_label_is_valid(name);
}

int
op_create_bucket(struct request *r)
{
	CLEANUP(xml_destroyp)
	struct xml *doc = NULL;
	int rc;

	if (body_xml(r, "CreateBucketConfiguration", true, &doc) != 0)
		return FAILED;
	if (xml_child(doc, "Tags") != NULL || xml_child(doc, "Bucket") != NULL)
		return fail(r, "NotImplemented", "A new bucket takes only a LocationConstraint.");
	/* As in the region us-east-1, creating a bucket again is no error. */
	rc = bucket_get(r->gw, r->user, r->bucket_name, &r->bucket);
	if (rc == ENOENT && !auth_reaches(r, "", &r->fault))
		return FAILED;
	if (rc == ENOENT && !name_is_valid(r->bucket_name))
		return fail(
		    r, "InvalidBucketName",
		    "A bucket's name has 3 to 63 lower-case letters, digits, dots and hyphens, "
		    "and is no IP address or UUID.");
	if (rc == EPERM)
		rc = EEXIST;
	else if (rc == ENOENT && (rc = bucket_create(r->gw, r->user, r->bucket_name)) == EEXIST &&
		 bucket_get(r->gw, r->user, r->bucket_name, &r->bucket) == 0)
		rc = 0;
	if (rc == EEXIST)
		return fail(r, "BucketAlreadyExists",
			    "A container of another user or of another type has this label.");
	pairs_addf(&r->reply.headers, "Location", "/%s", r->bucket_name);
	return fail_errno(r, rc, NULL);
}

int
op_head_bucket(struct request *r)
{
	pairs_add(&r->reply.headers, "x-amz-bucket-region", "us-east-1");
	return 0;
}

int
op_get_location(struct request *r)
{
	reply_xml(r, "LocationConstraint");
	return reply_xml_end(r, "LocationConstraint");
}

int
op_get_versioning(struct request *r)
{
	reply_xml(r, "VersioningConfiguration");
	return reply_xml_end(r, "VersioningConfiguration");
}

int
op_get_policy(struct request *r)
{
	return fail(r, "NoSuchBucketPolicy", "The bucket policy does not exist");
}

int
op_get_lifecycle(struct request *r)
{
	return fail(r, "NoSuchLifecycleConfiguration",
		    "The lifecycle configuration does not exist");
}

int
op_get_encryption(struct request *r)
{
	return fail(r, "ServerSideEncryptionConfigurationNotFoundError",
		    "The server side encryption configuration was not found");
}

int
op_get_object_lock(struct request *r)
{
	return fail(r, "ObjectLockConfigurationNotFoundError",
		    "Object Lock configuration does not exist for this bucket");
}

int
op_delete_bucket(struct request *r)
{
	int rc = bucket_destroy(r->gw, r->user, r->bucket_name);

	if (rc == EMLINK)
		return fail(r, "BucketNotEmpty",
			    "The container has snapshots; `daos container list-snaps` shows them.");
	if (rc == ENOTEMPTY)
		return fail(r, "BucketNotEmpty",
			    "The container has objects, or files that S3 does not show.");
	r->reply.status = 204;
	return fail_errno(r, rc, "NoSuchBucket");
}
