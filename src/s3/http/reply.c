/*
 * Builds the reply to a request. A reply is a whole document, a stream that is sent block by block,
 * or an error document.
 */
#include "s3/http/request.h"

enum { SILENCE_S = 5 };

void
reply_etag(struct request *r, const char *etag)
{
	pairs_addf(&r->reply.headers, "ETag", "\"%s\"", etag);
}

static struct text *
document_begin(struct request *r)
{
	if (!r->reply.streamed) {
		pairs_add(&r->reply.headers, "Content-Type", "application/xml");
		text_str(&r->reply.body, XML_DECLARATION);
	}
	return &r->reply.body;
}

struct text *
reply_xml(struct request *r, const char *root)
{
	text_printf(document_begin(r), "<%s" XML_NAMESPACE ">", root);
	return &r->reply.body;
}

int
reply_xml_end(struct request *r, const char *root)
{
	text_printf(&r->reply.body, "</%s>", root);
	return 0;
}

void
reply_stream(struct request *r, uint64_t size)
{
	r->body.wanted = false;
	r->reply.size = size;
	r->reply.streamed = r->reply.ready = true;
	request_resume(r);
}

bool
reply_send(struct request *r, const char *block, size_t len)
{
	while (r->conn != NULL && r->reply.block_len > 0)
		request_wait(r);
	r->reply.block = block;
	r->reply.block_len = len;
	if (len > 0)
		request_resume(r);
	return r->conn != NULL;
}

void
reply_keep_alive(struct request *r)
{
	const char *block = r->reply.streamed ? " " : XML_DECLARATION;

	if (monotonic_ns() - r->reply.spoke_ns < SILENCE_S * SECOND_NS || r->reply.block_len > 0)
		return;
	r->reply.spoke_ns = monotonic_ns();
	if (!r->reply.streamed) {
		pairs_add(&r->reply.headers, "Content-Type", "application/xml");
		reply_stream(r, SIZE_UNKNOWN);
	}
	reply_send(r, block, strlen(block));
}

static void
error_write(struct request *r)
{
	struct text *t = &r->reply.body;

	if (!r->reply.streamed) {
		pairs_fini(&r->reply.headers);
		r->reply.status = r->fault.status;
	}
	t->len = 0;
	text_str(document_begin(r), "<Error>");
	text_element(t, "Code", r->fault.code);
	text_element(t, "Message", r->fault.message);
	text_element(t, "Resource", r->path);
	text_element(t, "RequestId", r->id);
	text_str(t, "</Error>");
}

/* Log the request. The query is left out, because whoever knows the query of a presigned URL has
 * access. */
static void
request_log(const struct request *r)
{
	CLEANUP(text_fini)
	struct text line = {0};

	text_printf(&line, "%s %s ", r->id, r->authenticated ? r->access.id : "-");
	text_url(&line, r->method, false);
	text_str(&line, " ");
	text_url(&line, r->path != NULL ? r->path : "-", true);
	if (r->fault.status == 0)
		say("%s %u", line.s, r->reply.status);
	else
		say("%s %u %s %s", line.s, r->fault.status, r->fault.code,
		    r->fault.status >= 500 && r->fault.status != 501 ? r->fault.message : "");
}

void
reply_finish(struct request *r)
{
	struct reply *reply = &r->reply;

	metrics_count(r);
	if (r->gw->conf.log_requests || (r->fault.status >= 500 && r->fault.status != 501))
		request_log(r);
	/* An error within an object's data can only end the connection early. */
	reply->broken = r->fault.status != 0 && reply->streamed && reply->size != SIZE_UNKNOWN;
	if (r->fault.status != 0 && !reply->broken)
		error_write(r);
	if (reply->streamed && reply->size == SIZE_UNKNOWN)
		reply_send(r, reply->body.s, reply->body.len);
	reply->ready = reply->ended = true;
}
