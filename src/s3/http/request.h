/*
 * One HTTP request. Its handler runs as a coroutine, the job, which reads the body and sends the
 * reply in straight-line code. libmicrohttpd transfers the bytes on the same thread. Functions that
 * take a request return 0, or FAILED when they have set its error.
 */
#ifndef S3_HTTP_REQUEST_H
#define S3_HTTP_REQUEST_H

#include "toolkit/s3_keys/keys.h"
#include "s3/files/files.h"
#include "toolkit/s3_wire/chunked.h"
#include "toolkit/s3_wire/xml.h"

#define XML_DECLARATION "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
#define XML_NAMESPACE   " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\""
#define SIZE_UNKNOWN    UINT64_MAX

enum { FAILED = -1 };

/* An error of S3. */
struct fault {
	unsigned int status; /* 0: there is none */
	const char *code;
	char message[400];
};

struct body {
	bool present;
	bool wanted;   /* the job reads it */
	bool received; /* its last byte has come */
	bool too_long, is_chunked;
	uint64_t size; /* as declared, without the framing of aws-chunked */
	uint64_t limit, got;
	char *filling, *full; /* two blocks: the connection fills one while the job has the other */
	size_t filled, block_bytes;
	struct chunked chunked;
	struct digest md5, sha256, sum;
	struct {
		pthread_t thread; /* while it runs, it owns the three digests */
		bool running;
		const char *bytes;
		size_t len;
	} hasher;
	const char *expected_sum; /* NULL: there is none, or it is in the trailer */
	bool sum_in_trailer;
	char etag[DIGEST_TEXT_MAX], checksum[DIGEST_TEXT_MAX]; /* set after the last block */
};

struct reply {
	unsigned int status;
	struct pairs headers;
	struct pairs cors; /* headers that an error has too */
	struct text body;
	bool ready, queued;
	bool streamed, ended, broken;
	uint64_t size;     /* of a stream */
	const char *block; /* what is left of the stream's present block */
	size_t block_len;
	uint64_t spoke_ns; /* see reply_keep_alive() */
};

struct request {
	struct gateway *gw;
	struct connection *conn; /* NULL: the client has gone, or has all of the reply */
	struct dc_job *job;      /* NULL: it has ended */
	bool waiting;            /* in request_wait() */
	bool admitted;           /* the body may come */
	bool expects_continue, authenticated;
	size_t block_bytes;
	_Atomic uint32_t *block_users; /* the counter that includes it; NULL: it has no blocks */
	uint64_t began_ns;
	char id[17], method[8];
	char *target;         /* as sent */
	struct pairs headers; /* names in lower case; values of one name joined by commas */
	size_t header_bytes;
	/* Set by the job: */
	char *path;
	struct pairs query;
	bool bucket_in_host;
	char *bucket_name;
	const char *key; /* both are empty if the request names none */
	uint32_t operation;
	struct sigv4 signature;
	struct s3_key access;
	const struct user *user; /* the user of that access key */
	struct bucket *bucket;
	struct body body;
	struct reply reply;
	struct fault fault;
};

static inline const char *
header(const struct request *r, const char *name)
{
	return pairs_get(&r->headers, name);
}

static inline const char *
parameter(const struct request *r, const char *name)
{
	return pairs_get(&r->query, name);
}

/* --- faults.c --- */

void fault_set(struct fault *f, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Set the S3 error for a result of files.h. `missing` is the code for ENOENT. */
void fault_of_errno(struct fault *f, int rc, const char *missing);
/* Set the fault for the result LINKED. It names the link that the key reaches. */
void fault_of_link(struct fault *f, struct bucket *b, const char *key);
#define fail(r, ...) (fault_set(&(r)->fault, __VA_ARGS__), FAILED)
/* Call fault_of_errno() for a request, and return FAILED. If rc is 0, just return 0. */
int fail_errno(struct request *r, int rc, const char *missing);

/* --- server.c --- */

/* Start the threads. Returns 0 or an errno value. */
int server_start(struct gateway *gw, void (*handle)(struct request *r));
/* Accept connections until one of these blocked signals arrives, other than SIGHUP. Returns 0 or an
 * errno value. */
int server_run(struct gateway *gw, int listener, const sigset_t *signals);
/* A job calls these to let its connection transfer more. request_wait() then also sleeps until the
 * connection has done something. */
void request_resume(struct request *r);
void request_wait(struct request *r);
/* Return the size of the two blocks for a transfer, which is at most that of the transfer. */
size_t request_block_bytes(struct request *r, uint64_t transfer_bytes);

/* --- body.c --- */

/* Prepare to read. The checksum is that of the request, or else of the given algorithm. */
int body_begin(struct request *r, uint64_t limit, enum algorithm algorithm, bool sum_is_of_body);
/* Get the next block of the body, which is valid until the next call. The last block is returned
 * only after the whole body has been verified. */
int body_next(struct request *r, const char **ret_data, size_t *ret_len, bool *ret_last);
/* Parse the whole body as a document with this root. With optional, an empty body gives NULL. */
int body_xml(struct request *r, const char *root, bool optional, struct xml **ret_doc);
/* For server.c: take bytes from the connection, and return how many. */
size_t body_feed(struct body *b, const char *bytes, size_t len);
bool body_has_block(const struct body *b);
void body_hasher_wait(struct body *b);
void body_fini(struct body *b);

/* --- reply.c. Unless the job streams it, the reply is sent when the job ends. --- */

void reply_etag(struct request *r, const char *etag);
/* Begin the body with this root element, and end it. */
struct text *reply_xml(struct request *r, const char *root);
int reply_xml_end(struct request *r, const char *root);
void reply_stream(struct request *r, uint64_t size);
/* Wait until the previous block has been sent, and queue this one. Returns false if the client has
 * gone. */
bool reply_send(struct request *r, const char *block, size_t len);
/*
 * Keep the client from timing out. Call it now and then during long work that ends with an XML
 * reply. After some seconds the reply begins, with status 200 and spaces, so that the client keeps
 * waiting.
 */
void reply_keep_alive(struct request *r);
void reply_finish(struct request *r);

/* --- auth.c --- */

struct keyring *keyring_create(void);
/* As s3_keys_load(). */
int keyring_read(struct gateway *gw, const struct s3_keys *known, struct s3_keys *ret_keys);
/* Has the management service answered lately? It waits only briefly. */
bool keyring_is_current(struct gateway *gw);
int auth_verify(struct request *r);
/* Check that the request's access key is still valid. */
int auth_renew(struct request *r);
int auth_permits(struct request *r, const char *bucket, bool write);
/* Tell whether this object key, or all keys with this prefix, are within the prefix of the
 * request's access key. If not, set the fault. */
bool auth_reaches(const struct request *r, const char *key, struct fault *f);

/* --- metrics.c --- */

/* name_of() gives NULL after the last operation. */
struct metrics *metrics_create(const char *(*name_of)(uint32_t operation));
void metrics_count(const struct request *r);
void metrics_count_bytes(struct gateway *gw, bool sent, size_t bytes);
/* Serve /metrics on that socket. errno. */
int metrics_serve(struct gateway *gw, int listener);

#endif
