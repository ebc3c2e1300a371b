/* Serves DeleteObject, and DeleteObjects, which deletes up to a thousand objects in parallel. */
#include "s3/ops/ops.h"

int
op_delete_object(struct request *r)
{
	struct conditions c = {.match = header(r, "if-match"),
			       .size = header(r, "x-amz-if-match-size"),
			       .mtime = header(r, "x-amz-if-match-last-modified-time")};

	r->reply.status = 204;
	return fail_errno(r, object_delete(r->bucket, r->key, &c), NULL);
}

struct deletion {
	struct request *request;
	const struct xml *element;
	struct fault fault;
};

static int
delete_one(void *arg, uint32_t i)
{
	struct deletion *d = (struct deletion *)arg + i;
	const char *key = xml_text(d->element, "Key"), *version = xml_text(d->element, "VersionId");
	struct conditions c = {.match = xml_text(d->element, "ETag"),
			       .size = xml_text(d->element, "Size"),
			       .mtime = xml_text(d->element, "LastModifiedTime")};
	const char *why = key_refusal(key, NULL);
	int rc = 0;

	if (version != NULL && *version != '\0' && !equal(version, "null"))
		fault_set(&d->fault, "NoSuchVersion", ONLY_VERSION);
	else if (why != NULL)
		fault_set(&d->fault, "InvalidArgument", "%s", why);
	else if (auth_reaches(d->request, key, &d->fault))
		rc = object_delete(d->request->bucket, key, &c);
	if (rc == LINKED)
		fault_of_link(&d->fault, d->request->bucket, key);
	else if (rc != 0)
		fault_of_errno(&d->fault, rc, NULL);
	reply_keep_alive(d->request);
	return 0;
}

int
op_delete_objects(struct request *r)
{
	CLEANUP(xml_destroyp)
	struct xml *doc = NULL;
	CLEANUP(freep)
	struct deletion *all = NULL;
	uint32_t nr;
	struct text *t;

	if (body_xml(r, "Delete", false, &doc) != 0)
		return FAILED;
	nr = xml_count(doc, "Object");
	if (nr == 0 || nr > PAGE_MAX)
		return fail(r, "MalformedXML", "<Delete> must have 1 to %d objects.", PAGE_MAX);
	all = must(calloc(nr, sizeof(*all)));
	for (uint32_t i = 0; i < nr; i++) {
		all[i].request = r;
		all[i].element = i == 0 ? xml_child(doc, "Object") : xml_next(all[i - 1].element);
		if (xml_text(all[i].element, "Key") == NULL)
			return fail(r, "MalformedXML", "An <Object> lacks its <Key>.");
	}
	if (fail_errno(r, in_parallel(nr, delete_one, all), NULL) != 0)
		return FAILED;
	t = reply_xml(r, "DeleteResult");
	for (const struct deletion *d = all; d < all + nr; d++) {
		bool failed = d->fault.status != 0;

		if (!failed && equal(xml_text(doc, "Quiet"), "true"))
			continue;
		text_str(t, failed ? "<Error>" : "<Deleted>");
		text_element(t, "Key", xml_text(d->element, "Key"));
		text_element(t, "VersionId", xml_text(d->element, "VersionId"));
		text_element(t, "Code", d->fault.code);
		text_element(t, "Message", failed ? d->fault.message : NULL);
		text_str(t, failed ? "</Error>" : "</Deleted>");
	}
	return reply_xml_end(r, "DeleteResult");
}
