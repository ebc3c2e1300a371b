/* The error codes of S3, with their HTTP status. */
#include <stdarg.h>
#include <stdcountof.h>

#include "s3/http/request.h"

static const struct {
	const char *code;
	unsigned int status;
} statuses[] = {
    /* All others have 400. */
    {"AccessDenied", 403},
    {"AccessForbidden", 403},
    {"BucketAlreadyExists", 409},
    {"BucketAlreadyOwnedByYou", 409},
    {"BucketNotEmpty", 409},
    {"InsufficientStorage", 507},
    {"InternalError", 500},
    {"InvalidAccessKeyId", 403},
    {"InvalidRange", 416},
    {"MissingContentLength", 411},
    {"NoSuchBucket", 404},
    {"NoSuchBucketPolicy", 404},
    {"NoSuchCORSConfiguration", 404},
    {"NoSuchKey", 404},
    {"NoSuchLifecycleConfiguration", 404},
    {"NoSuchTagSet", 404},
    {"NoSuchUpload", 404},
    {"NotImplemented", 501},
    {"ObjectLockConfigurationNotFoundError", 404},
    {"OperationAborted", 409},
    {"PreconditionFailed", 412},
    {"QuotaExceeded", 403},
    {"RequestTimeTooSkewed", 403},
    {"ServerSideEncryptionConfigurationNotFoundError", 404},
    {"ServiceUnavailable", 503},
    {"SignatureDoesNotMatch", 403},
    {"SlowDown", 503},
};

static const struct {
	int rc;
	const char *code, *message;
} errnos[] = {
    {EACCES, "AccessDenied",
     "The permissions of a file or directory refuse this to the key's user, which by default is "
     "the gateway's. chmod or setfacl can allow it."},
    {EPERM, "AccessDenied",
     "The file or its directory is immutable or append-only (see lsattr), or the key's user or the "
     "gateway's lacks the right to this (see the ACLs of pool and container). "
     "To act as another user, the gateway needs the container's right 'a'. "
     "In a sticky directory, only the owner may replace or delete a file."},
    {EKEYREJECTED, "AccessDenied",
     "The object is a file of another user, who would lose access to it. That user can allow "
     "writing it with chmod or setfacl, or you can delete it first."},
    {UNKNOWN_USER, "AccessDenied", "The gateway's machine does not know the key's user."},
    {EXDEV, "AccessDenied",
     "The key's user needs its own directory " STAGING_PREFIX
     "UID at the top of the bucket and of the project, and cannot create it."},
    {ENOTDIR, "InvalidRequest",
     "A key is a path, and a part of this one exists and is no directory. Choose another key."},
    {EISDIR, "InvalidRequest",
     "A key is a path, and this one is a directory that is in use. Choose another key."},
    {ELOOP, "InvalidRequest", "This key is a symbolic link or a special file. Choose another key."},
    {SYMLINKED, "InvalidRequest",
     "The gateway only reads through symbolic links. Change this key on a mount."},
    {E2BIG, "MetadataTooLarge", "The metadata and tags do not fit into an extended attribute."},
    {PRECONDITION, "PreconditionFailed", "A condition of the request does not hold."},
    {ENODATA, "NoSuchKey", "The key does not exist."},
    {EDQUOT, "QuotaExceeded",
     "A quota of the user, the container or the project directory is used up."},
    {ENOSPC, "InsufficientStorage", "The pool is full."},
    {EBUSY, "OperationAborted",
     "The container is in use; `daos container list-handles` shows by whom."},
    {EAGAIN, "SlowDown", "Other requests keep changing this key. Try again."},
    {ESTALE, "SlowDown", "The file changed while it was read. Try again."},
    {ENOMEM, "SlowDown", "The gateway lacks memory. Try again."},
    {ETIMEDOUT, "ServiceUnavailable", "The storage system does not answer."},
    {EHOSTUNREACH, "ServiceUnavailable", "The storage system cannot be reached."},
};

void
fault_set(struct fault *f, const char *code, const char *fmt, ...)
{
	va_list ap;

	f->code = code;
	f->status = 400;
	for (size_t i = 0; i < countof(statuses); i++)
		if (equal(statuses[i].code, code))
			f->status = statuses[i].status;
	va_start(ap, fmt);
	vsnprintf(f->message, sizeof(f->message), fmt, ap);
	va_end(ap);
}

void
fault_of_errno(struct fault *f, int rc, const char *missing)
{
	if (rc == ENOENT && missing != NULL) {
		fault_set(f, missing, "The %s does not exist.",
			  equal(missing, "NoSuchKey")      ? "key"
			  : equal(missing, "NoSuchBucket") ? "bucket"
							   : "upload");
		return;
	}
	for (size_t i = 0; i < countof(errnos); i++) {
		if (errnos[i].rc == rc) {
			fault_set(f, errnos[i].code, "%s", errnos[i].message);
			return;
		}
	}
	fault_set(f, "InternalError", "The storage system reports: %s.", strerror(rc));
}

void
fault_of_link(struct fault *f, struct bucket *b, const char *key)
{
	struct dfs_link_path found;

	if (dfs_cont_link_find(b->dfs, key, 0, &found) != 0)
		fault_of_errno(f, EAGAIN, NULL);
	else
		fault_set(f, "InvalidRequest",
			  "%.200s links to the container daos://%s/%s, and the gateway follows no "
			  "links. Use the bucket of that container.",
			  found.path + 1, found.link.pool, found.link.cont);
}

int
fail_errno(struct request *r, int rc, const char *missing)
{
	if (rc == 0)
		return 0;
	if (r->bucket != NULL && dc_cont_evicted(r->bucket->coh))
		return fail(r, "ServiceUnavailable",
			    "The container's handle was evicted. Try again.");
	if (rc == LINKED && r->bucket != NULL)
		fault_of_link(&r->fault, r->bucket,
			      *r->key != '\0' ? r->key : or_empty(pairs_get(&r->query, "prefix")));
	else
		fault_of_errno(&r->fault, rc, missing);
	return FAILED;
}
