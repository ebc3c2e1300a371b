/*
 * One request to S3: signed with Signature Version 4, sent by libcurl, and repeated after the
 * errors that Amazon's documentation calls transient, with exponential backoff and jitter.
 *
 * We sign requests ourselves, because what CURLOPT_AWS_SIGV4 signs differs between the versions of
 * libcurl that we support. The signature covers a hash of the body, so the server detects damage.
 *
 * Each thread has one multi handle, which keeps its connections. One of the waiting lanes drives
 * it.
 */
#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "cli/daos/mover/s3/s3_internal.h"
#include "client/lib/for_dfs.h"

enum {
	TEXT_BYTES_MAX = 16 << 20,
	OWN_HEADERS = 4, /* host, hash, date and token */
	BUFFER_BYTES = 128 << 10,
	CONNECT_SECONDS = 20,
	SILENCE_SECONDS = 120,
	BACKOFF_FIRST_MS = 100,
	BACKOFF_MAX_MS = 20000,
	PROBE_ATTEMPTS = 3,
	POLL_MS = 1, /* the lanes that wait for DAOS get their turn in between */
};

struct attempt {
	struct s3_request *r;
	CURL *curl;
	struct curl_slist *headers;
	uint64_t sent_bytes;
	bool done;
	CURLcode result;
	char error[CURL_ERROR_SIZE], code[64], message[400];
};

static pthread_key_t multi_key;
static _Thread_local const struct attempt *driver;

/* --- text --- */

char *
uri_encode(const char *text, bool keeps_slashes)
{
	char *result = malloc(3 * strlen(text) + 1), *out = result;

	if (result == NULL)
		return NULL;
	for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
		if ((*at < 0x80 && isalnum(*at)) || strchr("-._~", *at) != NULL ||
		    (*at == '/' && keeps_slashes))
			*out++ = (char)*at;
		else
			out += snprintf(out, 4, "%%%02X", *at);
	}
	*out = '\0';
	return result;
}

bool
uri_decode(char *text)
{
	char *out = text;

	for (const char *at = text; *at != '\0'; at++, out++) {
		if (*at != '%') {
			*out = (char)(*at == '+' ? ' ' : *at);
			continue;
		}
		if (!isxdigit((unsigned char)at[1]) || !isxdigit((unsigned char)at[2]))
			return false;
		*out = (char)strtol((char[]){at[1], at[2], '\0'}, NULL, 16);
		if (*out == '\0')
			return false;
		at += 2;
	}
	*out = '\0';
	return true;
}

static void
digest_hex(const uint8_t digest[SHA256_DIGEST_LENGTH], char hex[65])
{
	for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++)
		snprintf(hex + 2 * i, 3, "%02x", digest[i]);
}

void
sha256_hex(const void *buf, size_t len, char hex[65])
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	digest_hex(SHA256(len > 0 ? buf : "", len, digest), hex);
}

static char *__attribute__((format(printf, 1, 2))) text_make(const char *format, ...)
{
	va_list args;
	char *text;

	va_start(args, format);
	if (vasprintf(&text, format, args) < 0)
		text = NULL;
	va_end(args);
	return text;
}

int
s3_header_add(struct s3_request *r, const char *format, ...)
{
	va_list args;
	int len;

	if (r->header_nr == HEADERS_MAX)
		return E2BIG;
	va_start(args, format);
	len = vasprintf(&r->headers[r->header_nr], format, args);
	va_end(args);
	r->header_nr += len >= 0;
	return len >= 0 ? 0 : ENOMEM;
}

void
s3_request_fini(struct s3_request *r)
{
	while (r->header_nr > 0)
		free(r->headers[--r->header_nr]);
	free(r->text);
	r->text = NULL;
}

/* --- the signature --- */

struct signing {
	const struct s3 *s3;
	const struct s3_request *r;
	char *path;
	char body_hash[65];
	char time[20];
	const char *headers[HEADERS_MAX + OWN_HEADERS];
	uint32_t header_nr;
};

static int
header_cmp(const void *a, const void *b)
{
	const char *x = *(const char *const *)a, *y = *(const char *const *)b;
	const size_t x_len = strcspn(x, ":"), y_len = strcspn(y, ":");
	const int order = strncmp(x, y, MIN(x_len, y_len));

	return order != 0 ? order : (x_len > y_len) - (x_len < y_len);
}

static void
signature_make(const struct signing *s, const char *text, char hex[65])
{
	char secret[SETTING_SIZE + 4], day[9];
	const char *const steps[] = {day, s->s3->region, "s3", "aws4_request", text};
	uint8_t keys[2][SHA256_DIGEST_LENGTH];
	const void *key = secret;
	int len = snprintf(secret, sizeof(secret), "AWS4%s", s->s3->secret);

	snprintf(day, sizeof(day), "%.8s", s->time);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		HMAC(EVP_sha256(), key, len, (const uint8_t *)steps[i], strlen(steps[i]),
		     keys[i % 2], NULL);
		key = keys[i % 2];
		len = SHA256_DIGEST_LENGTH;
	}
	digest_hex(key, hex);
}

/* The header that signs the others. */
static char *
authorization_make(struct signing *s)
{
	char names[512] = "", hash[65], signature[65], scope[SETTING_SIZE + 32],
	     text[SETTING_SIZE + 160];
	char *canonical = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&canonical, &len);

	if (out == NULL)
		return NULL;
	qsort(s->headers, s->header_nr, sizeof(s->headers[0]), header_cmp);
	fprintf(out, "%s\n%s\n%s\n", s->r->method, s->path, s->r->query != NULL ? s->r->query : "");
	for (uint32_t i = 0; i < s->header_nr; i++) {
		fprintf(out, "%s\n", s->headers[i]);
		snprintf(names + strlen(names), sizeof(names) - strlen(names), "%s%.*s",
			 i > 0 ? ";" : "", (int)strcspn(s->headers[i], ":"), s->headers[i]);
	}
	fprintf(out, "\n%s\n%s", names, s->body_hash);
	if (fclose(out) != 0) {
		free(canonical);
		return NULL;
	}
	sha256_hex(canonical, len, hash);
	free(canonical);
	snprintf(scope, sizeof(scope), "%.8s/%s/s3/aws4_request", s->time, s->s3->region);
	snprintf(text, sizeof(text), "AWS4-HMAC-SHA256\n%s\n%s\n%s", s->time, scope, hash);
	signature_make(s, text, signature);
	return text_make(
	    "authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s",
	    s->s3->key_id, scope, names, signature);
}

static bool
list_add(struct curl_slist **list, const char *header)
{
	struct curl_slist *longer = header != NULL ? curl_slist_append(*list, header) : NULL;

	if (longer != NULL)
		*list = longer;
	return longer != NULL;
}

static int
headers_make(struct signing *s, struct curl_slist **list)
{
	const time_t now = time(NULL);
	char *own[OWN_HEADERS] = {NULL}, *authorization = NULL;
	const uint32_t own_nr = s->s3->token[0] != '\0' ? OWN_HEADERS : OWN_HEADERS - 1;
	bool made = true;
	struct tm tm;

	strftime(s->time, sizeof(s->time), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
	own[0] = text_make("host:%s", s->s3->host);
	own[1] = text_make("x-amz-content-sha256:%s", s->body_hash);
	own[2] = text_make("x-amz-date:%s", s->time);
	own[3] = text_make("x-amz-security-token:%s", s->s3->token);
	s->header_nr = own_nr + s->r->header_nr;
	for (uint32_t i = 0; i < s->header_nr; i++) {
		s->headers[i] = i < own_nr ? own[i] : s->r->headers[i - own_nr];
		made = made && list_add(list, s->headers[i]);
	}
	if (made)
		authorization = authorization_make(s);
	made = list_add(list, authorization) && list_add(list, "Expect:");
	free(authorization);
	for (uint32_t i = 0; i < OWN_HEADERS; i++)
		free(own[i]);
	return made ? 0 : ENOMEM;
}

/* --- one attempt --- */

static size_t
body_give(char *buf, size_t size, size_t nr, void *arg)
{
	struct attempt *a = arg;
	const size_t len = MIN(size * nr, a->r->body.len - a->sent_bytes);

	if (len > 0)
		memcpy(buf, (const char *)a->r->body.buf + a->sent_bytes, len);
	a->sent_bytes += len;
	return len;
}

/* libcurl starts over if the server has closed a connection that was kept. */
static int
body_seek(void *arg, curl_off_t off, int whence)
{
	((struct attempt *)arg)->sent_bytes = (uint64_t)off;
	return CURL_SEEKFUNC_OK;
}

static size_t
body_take(char *buf, size_t size, size_t nr, void *arg)
{
	struct attempt *a = arg;
	struct s3_request *r = a->r;
	const size_t len = size * nr;
	char *text;

	curl_easy_getinfo(a->curl, CURLINFO_RESPONSE_CODE, &r->status);
	if (r->into.buf != NULL && r->status / 100 == 2) {
		if (len > r->into.len - r->received_bytes)
			return 0;
		memcpy((char *)r->into.buf + r->received_bytes, buf, len);
		r->received_bytes += len;
		return len;
	}
	text = r->text_len + len <= TEXT_BYTES_MAX ? realloc(r->text, r->text_len + len + 1) : NULL;
	if (text == NULL)
		return 0;
	memcpy(text + r->text_len, buf, len);
	r->text = text;
	r->text_len += len;
	text[r->text_len] = '\0';
	return len;
}

static size_t
header_take(char *buf, size_t size, size_t nr, void *arg)
{
	struct attempt *a = arg;
	char line[2048], *value;

	snprintf(line, sizeof(line), "%.*s", (int)(size * nr), buf);
	line[strcspn(line, "\r\n")] = '\0';
	value = strchr(line, ':');
	if (value != NULL) {
		*value++ = '\0';
		head_take(&a->r->head, line, value + strspn(value, " \t"));
	}
	return size * nr;
}

static void
options_set(const struct s3 *s3, struct attempt *a, const char *url)
{
	const char *method = a->r->method;
	CURL *curl = a->curl;

	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
	curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, a->headers);
	curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
	curl_easy_setopt(curl, CURLOPT_NOBODY, (long)(strcmp(method, "HEAD") == 0));
	if (strcmp(method, "PUT") == 0 || strcmp(method, "POST") == 0) {
		curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
		curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)a->r->body.len);
		curl_easy_setopt(curl, CURLOPT_READFUNCTION, body_give);
		curl_easy_setopt(curl, CURLOPT_READDATA, a);
		curl_easy_setopt(curl, CURLOPT_SEEKFUNCTION, body_seek);
		curl_easy_setopt(curl, CURLOPT_SEEKDATA, a);
	}
	if (a->r->into.len > BUFFER_BYTES)
		curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)BUFFER_BYTES);
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, body_take);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, a);
	curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, header_take);
	curl_easy_setopt(curl, CURLOPT_HEADERDATA, a);
	curl_easy_setopt(curl, CURLOPT_PRIVATE, a);
	curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, a->error);
	curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_SECONDS);
	curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)SILENCE_SECONDS);
	if (s3->ca_bundle[0] != '\0')
		curl_easy_setopt(curl, CURLOPT_CAINFO, s3->ca_bundle);
}

static void
multi_destroy(void *multi)
{
	curl_multi_cleanup(multi);
}

static void
library_start(void)
{
	curl_global_init(CURL_GLOBAL_DEFAULT);
	pthread_key_create(&multi_key, multi_destroy);
}

static CURLM *
multi_get(void)
{
	CURLM *multi = pthread_getspecific(multi_key);

	if (multi == NULL && (multi = curl_multi_init()) != NULL) {
		curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, (long)FS_LANE_NR);
		pthread_setspecific(multi_key, multi);
	}
	return multi;
}

static int
multi_drive(CURLM *multi)
{
	const CURLMsg *message;
	int nr;

	if (curl_multi_perform(multi, &nr) != CURLM_OK)
		return ENOMEM;
	while ((message = curl_multi_info_read(multi, &nr)) != NULL) {
		char *owner = NULL;

		if (message->msg != CURLMSG_DONE)
			continue;
		curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &owner);
		((struct attempt *)(void *)owner)->result = message->data.result;
		((struct attempt *)(void *)owner)->done = true;
	}
	return 0;
}

static int
attempt_wait(struct attempt *a)
{
	CURLM *multi = multi_get();
	int rc = 0;

	if (multi == NULL || curl_multi_add_handle(multi, a->curl) != CURLM_OK)
		return ENOMEM;
	while (rc == 0 && !a->done) {
		if (driver == NULL)
			driver = a;
		if (driver == a)
			rc = multi_drive(multi);
		if (driver == a && !a->done)
			curl_multi_poll(multi, NULL, 0, POLL_MS, NULL);
		if (!a->done)
			dc_sleep(driver == a ? 1 : POLL_MS * 1000000ULL);
	}
	if (driver == a)
		driver = NULL;
	curl_multi_remove_handle(multi, a->curl);
	return rc;
}

static int
attempt_run(struct signing *s, struct attempt *a)
{
	struct s3_request *r = a->r;
	char *url = text_make("%s://%s%s%s%s", s->s3->tls ? "https" : "http", s->s3->host, s->path,
			      r->query != NULL ? "?" : "", r->query != NULL ? r->query : "");
	int rc;

	free(r->text);
	r->text = NULL;
	r->text_len = r->received_bytes = 0;
	r->status = 0;
	head_begin(&r->head);
	a->curl = curl_easy_init();
	rc = url == NULL || a->curl == NULL ? ENOMEM : headers_make(s, &a->headers);
	if (rc == 0) {
		options_set(s->s3, a, url);
		rc = attempt_wait(a);
		curl_easy_getinfo(a->curl, CURLINFO_RESPONSE_CODE, &r->status);
	}
	curl_easy_cleanup(a->curl);
	curl_slist_free_all(a->headers);
	free(url);
	return rc;
}

/* --- results --- */

static int
transfer_errno(CURLcode result)
{
	switch (result) {
	case CURLE_OUT_OF_MEMORY:
		return ENOMEM;
	case CURLE_WRITE_ERROR: /* the answer is too long */
	case CURLE_URL_MALFORMAT:
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_CACERT_BADFILE:
		return EPROTO;
	default:
		return EAGAIN;
	}
}

static int
refusal_errno(long status, const char *code)
{
	static const struct {
		long status;
		const char *code;
		int err;
	} rows[] = {
	    {0, "RequestTimeout", EAGAIN},
	    {0, "IncompleteBody", EAGAIN},
	    {0, "XAmzContentSHA256Mismatch", EAGAIN},
	    {0, "OperationAborted", EAGAIN},
	    {0, "KeyTooLongError", ENAMETOOLONG},
	    {0, "EntityTooLarge", EFBIG},
	    {0, "NoSuchBucket", ENXIO},
	    {0, "NoSuchUpload", ESTALE},
	    {401, "", EACCES},
	    {403, "", EACCES},
	    {404, "", ENOENT},
	    {408, "", EAGAIN},
	    {412, "", ESTALE},
	    {416, "", ENODATA},
	    {429, "", EAGAIN},
	    {500, "", EAGAIN},
	    {501, "", ENOSYS},
	    {502, "", EAGAIN},
	    {503, "", EAGAIN},
	    {504, "", EAGAIN},
	    {507, "", ENOSPC},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (rows[i].status != 0 ? rows[i].status == status
					: strcmp(rows[i].code, code) == 0)
			return rows[i].err;
	return EIO;
}

/* EAGAIN: another attempt may succeed. A copy can fail after its status 200 has been sent. */
static int
attempt_judge(struct attempt *a)
{
	const struct s3_request *r = a->r;
	char unused[1024];

	if (a->result != CURLE_OK)
		return transfer_errno(a->result);
	if (r->status / 100 == 2 &&
	    (r->result == NULL || xml_find(r, r->result, unused, sizeof(unused))))
		return 0;
	xml_find(r, "Code", a->code, sizeof(a->code));
	xml_find(r, "Message", a->message, sizeof(a->message));
	return r->status / 100 == 2 ? EAGAIN : refusal_errno(r->status, a->code);
}

static void
trouble_note(struct s3 *s3, const struct attempt *a)
{
	const char *advice =
	    a->r->status / 100 == 3 ? "; AWS_REGION must name the bucket's region" : "";
	int none = 0;

	if (!atomic_compare_exchange_strong(&s3->trouble_state, &none, 1))
		return;
	if (a->result != CURLE_OK)
		snprintf(s3->trouble, sizeof(s3->trouble), "%.256s: %s", s3->host,
			 a->error[0] != '\0' ? a->error : curl_easy_strerror(a->result));
	else
		snprintf(s3->trouble, sizeof(s3->trouble), "%.256s answers %ld %s (%s)%s", s3->host,
			 a->r->status, a->code, a->message, advice);
	for (char *at = s3->trouble; *at != '\0'; at++)
		*at = (char)((unsigned char)*at < ' ' || *at == 0x7f ? ' ' : *at);
	s3->trouble_state = 2;
}

const char *
s3_trouble(const struct fs *fs)
{
	return fs->s3 != NULL && fs->s3->trouble_state == 2 ? fs->s3->trouble : NULL;
}

static char *
path_make(const struct s3 *s3, const char *key)
{
	char *encoded = uri_encode(key, true), *path = NULL;

	if (encoded != NULL && s3->bucket_in_host)
		path = text_make("/%s", encoded);
	else if (encoded != NULL)
		path = text_make("/%s%s%s", s3->bucket, key[0] != '\0' ? "/" : "", encoded);
	free(encoded);
	return path;
}

int
s3_request_run(struct s3 *s3, struct s3_request *r)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct signing s = {.s3 = s3, .r = r, .path = path_make(s3, r->key)};
	uint64_t backoff_ms = BACKOFF_FIRST_MS;
	struct attempt a;
	int rc;

	if (s.path == NULL)
		return ENOMEM;
	pthread_once(&once, library_start);
	sha256_hex(r->body.buf, r->body.len, s.body_hash);
	for (uint32_t nr = 1;; nr++) {
		a = (struct attempt){.r = r};
		rc = attempt_run(&s, &a);
		if (rc == 0)
			rc = attempt_judge(&a);
		if (rc != EAGAIN || nr == s3->attempt_nr ||
		    (r->is_probe && r->status == 0 && nr == PROBE_ATTEMPTS))
			break;
		dc_sleep(1 + dc_random() % (backoff_ms * 1000000));
		backoff_ms = MIN(2 * backoff_ms, BACKOFF_MAX_MS);
	}
	if (rc == EAGAIN ||
	    (rc != 0 && rc != ENOMEM && !r->has_fallback && (rc != ENOENT || r->is_probe)))
		trouble_note(s3, &a);
	free(s.path);
	return rc == EAGAIN ? ETIMEDOUT : rc;
}
