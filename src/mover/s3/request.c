/*
 * One request to S3: signed with Signature Version 4, sent by libcurl, and repeated after the
 * errors that Amazon's documentation calls transient, with exponential backoff and jitter.
 *
 * We sign requests ourselves, because what CURLOPT_AWS_SIGV4 signs differs between the versions of
 * libcurl that we support. The signature covers a hash of the body, so the server detects damage.
 * An upload also has Content-MD5, which Object Lock demands and which every server knows.
 *
 * Each thread has one multi handle, which keeps its connections. One of its waiting coroutines
 * drives it.
 */
#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/time_units.h"
#include "toolkit/control/http.h"
#include "mover/s3/s3_internal.h"
#include "client/lib/for_dfs.h"
#include "toolkit/s3_wire/sigv4.h"

enum {
	TEXT_BYTES_MAX = 16 << 20,
	RENEWALS_MAX = 32,  /* of the keys, for one request */
	RENEWAL_WAIT_S = 2, /* another program may be writing new ones just now */
	RENEWAL_AHEAD_S = 600,
	PAUSE_STEP_US = 1000,
	PAUSE_MAX_US = 1000000,
	THROTTLED_MAX_MS = 1000,      /* of the backoff while other requests succeed */
	THROTTLED_LIMIT_MS = 3600000, /* the sum of those for one request */
	WINDOW_POLL_MS = 5,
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
	uint32_t keys_version;
	uint64_t sent_bytes;
	uint64_t window_off, window_end; /* the part of the body that is in its buffer */
	bool starved;                    /* libcurl waits for another part */
	uint64_t moved_bytes, moved_ms;  /* in both directions, and when that last grew */
	bool done;
	CURLcode result;
	char error[CURL_ERROR_SIZE], code[64], message[400];
};

static pthread_key_t multi_key;
static _Thread_local const struct attempt *driver;

void
s3_request_fini(struct s3_request *r)
{
	pairs_fini(&r->query);
	pairs_fini(&r->headers);
	text_fini(&r->text);
	xml_destroyp(&r->doc);
}

void
s3_request_pin(struct s3_request *r, const char *version)
{
	if (version[0] != '\0')
		pairs_add(&r->query, "versionId", version);
}

/* --- the body and the headers --- */

static int
window_move(struct attempt *a, uint64_t off)
{
	struct s3_request *r = a->r;
	const struct fs_range range = {.buf = r->body.buf,
				       .off = r->body.off + off,
				       .len = MIN(r->window_bytes, r->body.len - off)};
	int rc = 0;

	if (r->source != NULL) /* each byte goes into the file's checksum once */
		rc = (off == r->read_bytes ? fs_read : r->source->fs->ops->read)(r->source, range);
	r->read_bytes = MAX(r->read_bytes, off + range.len);
	a->window_off = off;
	a->window_end = r->source != NULL ? off + range.len : r->body.len;
	r->source_failed = rc != 0;
	return rc;
}

/* Add the hashes of the body to the headers. They are sent before the body, so a body that exceeds
 * its window is read twice. */
static int
hashes_add(struct attempt *a, struct pairs *headers)
{
	const struct s3_request *r = a->r;
	const bool uploads =
	    equal(r->method, "PUT") && pairs_get(headers, "x-amz-copy-source") == NULL;
	CLEANUP(digest_fini)
	struct digest sha256 = {0}, md5 = {0};
	char text[DIGEST_TEXT_MAX];
	int rc = 0;

	digest_init(&sha256, ALG_SHA256);
	digest_init(&md5, uploads ? ALG_MD5 : ALG_NONE);
	while (a->window_end < r->body.len && (rc = window_move(a, a->window_end)) == 0) {
		digest_add(&sha256, r->body.buf, a->window_end - a->window_off);
		digest_add(&md5, r->body.buf, a->window_end - a->window_off);
		if (a->window_end < r->body.len)
			dc_sleep(1); /* the connections of other lanes must not fall silent */
	}
	pairs_add(headers, "x-amz-content-sha256", digest_hex(&sha256, text));
	if (uploads)
		pairs_add(headers, "content-md5", digest_base64(&md5, text));
	return rc;
}

static int
headers_make(struct s3 *s3, struct attempt *a, const char *path)
{
	CLEANUP(pairs_fini)
	struct pairs headers = {0};
	int rc;

	pairs_copy(&headers, &a->r->headers, "");
	pairs_add(&headers, "host", s3->endpoint.host);
	rc = hashes_add(a, &headers);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&s3->keys_lock);
	a->keys_version = s3->keys_version;
	if (s3->keys.token[0] != '\0')
		pairs_add(&headers, "x-amz-security-token", s3->keys.token);
	if (!s3->is_unsigned)
		sigv4_sign(&(struct sigv4_signer){s3->keys.id, s3->keys.secret, s3->endpoint.region,
						  time(NULL)},
			   a->r->method, path, &headers, &a->r->query);
	pthread_mutex_unlock(&s3->keys_lock);
	pairs_add(&headers, "Expect", "");
	for (uint32_t i = 0; i < headers.nr; i++) {
		CLEANUP(text_fini)
		struct text line = {0};

		text_printf(&line, "%s: %s", headers.v[i].name, headers.v[i].value);
		a->headers = must(curl_slist_append(a->headers, line.s));
	}
	return 0;
}

/* --- one attempt --- */

/* Give libcurl the next bytes of the body. If they are not in the buffer, it pauses the transfer,
 * because reading them may yield, which no callback of libcurl may do. */
static size_t
body_give(char *buf, size_t size, size_t nr, void *arg)
{
	struct attempt *a = arg;
	const size_t len = MIN(size * nr, a->window_end - a->sent_bytes);

	if (a->sent_bytes == a->r->body.len)
		return 0;
	a->starved = a->sent_bytes < a->window_off || a->sent_bytes >= a->window_end;
	if (a->starved)
		return CURL_READFUNC_PAUSE;
	memcpy(buf, (const char *)a->r->body.buf + (a->sent_bytes - a->window_off), len);
	a->sent_bytes += len;
	return len;
}

/* Read the next part of the body into the buffer. Meanwhile another lane drives the transfers, and
 * may end this one. */
static int
body_refill(struct attempt *a)
{
	int rc;

	if (driver == a)
		driver = NULL;
	a->window_end = 0;
	rc = window_move(a, a->sent_bytes);
	a->starved = false;
	if (rc == 0 && !a->done)
		curl_easy_pause(a->curl, CURLPAUSE_CONT);
	return rc;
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

	curl_easy_getinfo(a->curl, CURLINFO_RESPONSE_CODE, &r->status);
	if (r->into.buf != NULL && r->status / 100 == 2) {
		if (len > r->into.len - r->received_bytes)
			return 0;
		memcpy((char *)r->into.buf + r->received_bytes, buf, len);
		r->received_bytes += len;
		return len;
	}
	if (r->text.len + len > TEXT_BYTES_MAX)
		return 0;
	text_add(&r->text, buf, len);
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

/* Abort a transfer after SILENCE_SECONDS without any byte. A minimum rate would not do, because a
 * server that joins the parts of an upload sends only a space now and then. */
static int
silence_check(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
	struct attempt *a = arg;

	if (a->moved_ms == 0 || a->starved || a->moved_bytes != (uint64_t)(down + up))
		a->moved_ms = monotonic_ms();
	a->moved_bytes = (uint64_t)(down + up);
	return monotonic_ms() - a->moved_ms > SILENCE_SECONDS * 1000ULL;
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
	curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
	curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, silence_check);
	curl_easy_setopt(curl, CURLOPT_XFERINFODATA, a);
	if (s3->endpoint.ca_bundle[0] != '\0') { /* it replaces the system's authorities */
		curl_easy_setopt(curl, CURLOPT_CAINFO, s3->endpoint.ca_bundle);
		curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
	}
}

static void
multi_destroy(void *multi)
{
	curl_multi_cleanup(multi);
}

static void
library_start(void)
{
	http_library_init();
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
		((struct attempt *)owner)->result = message->data.result;
		((struct attempt *)owner)->done = true;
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
		if (rc == 0 && a->starved && !a->done)
			rc = body_refill(a);
		if (driver == a && !a->done)
			curl_multi_poll(multi, NULL, 0, POLL_MS, NULL);
		if (!a->done)
			dc_sleep(driver == a ? 1 : POLL_MS * MS_NS);
	}
	if (driver == a)
		driver = NULL;
	curl_multi_remove_handle(multi, a->curl);
	return rc;
}

static int
attempt_run(struct s3 *s3, struct attempt *a)
{
	const struct s3_endpoint *e = &s3->endpoint;
	struct s3_request *r = a->r;
	CLEANUP(text_fini)
	struct text path = {0}, url = {0};
	int rc;

	text_printf(&path, "%s%s%s", e->path, *r->key != '\0' || *e->path == '\0' ? "/" : "",
		    r->key);
	text_printf(&url, "%s://%s", e->tls ? "https" : "http", e->host);
	text_url(&url, path.s, true);
	text_str(&url, r->query.nr > 0 ? "?" : "");
	pairs_sort(&r->query);
	pairs_encode(&r->query, &url);
	text_fini(&r->text);
	xml_destroyp(&r->doc);
	r->received_bytes = 0;
	r->status = 0;
	head_begin(s3, &r->head);
	a->curl = curl_easy_init();
	rc = a->curl == NULL ? ENOMEM : headers_make(s3, a, path.s);
	if (rc == 0) {
		options_set(s3, a, url.s);
		rc = attempt_wait(a);
		curl_easy_getinfo(a->curl, CURLINFO_RESPONSE_CODE, &r->status);
	}
	curl_easy_cleanup(a->curl);
	curl_slist_free_all(a->headers);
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
	    {0, "XAmzContentSHA256Mismatch", EBADMSG},
	    {0, "BadDigest", EBADMSG},
	    {0, "ExpiredToken", EKEYEXPIRED},
	    {0, "TokenRefreshRequired", EKEYEXPIRED},
	    {0, "InvalidToken", EKEYEXPIRED},
	    {0, "InvalidTokenId", EKEYEXPIRED},
	    {0, "InvalidAccessKeyId", EKEYEXPIRED},
	    {0, "InvalidObjectState", ENOMEDIUM},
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

	if (strstr(code, "QuotaExceeded") != NULL) /* servers put their own names before it */
		return EDQUOT;
	for (size_t i = 0; i < countof(rows); i++)
		if (rows[i].status != 0 ? rows[i].status == status
					: strcmp(rows[i].code, code) == 0)
			return rows[i].err;
	return EIO;
}

/* Turn the outcome of an attempt into an errno. EAGAIN means that another attempt may succeed. A
 * copy can fail after its status 200 has been sent, and meanwhile the server sends spaces, even
 * before the XML declaration. */
static int
attempt_judge(struct attempt *a)
{
	struct s3_request *r = a->r;
	const char *text = or_empty(r->text.s);
	const size_t spaces = strspn(text, " \r\n");

	if (a->result != CURLE_OK)
		return transfer_errno(a->result);
	if (r->status / 100 == 2 && r->result == NULL)
		return 0;
	r->doc = xml_parse(text + spaces, r->text.len - spaces);
	if (r->status / 100 == 2 && xml_child(r->doc, r->result) != NULL)
		return 0;
	snprintf(a->code, sizeof(a->code), "%s", or_empty(xml_text(r->doc, "Code")));
	snprintf(a->message, sizeof(a->message), "%s", or_empty(xml_text(r->doc, "Message")));
	if (equal(a->code, "InvalidRequest") &&
	    strstr(a->message, " links to the container daos://") != NULL)
		return EREMOTE; /* from daos_s3 */
	return r->status / 100 == 2 ? EAGAIN : refusal_errno(r->status, a->code);
}

/* The refusal of a HEAD gives no reason, so a GET asks whether the keys or a link are at fault. */
static int
head_explain(struct s3 *s3, struct attempt *head, int head_rc)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "GET", .key = head->r->key};
	struct attempt a = {.r = &r};
	int rc;

	pairs_add(&r.headers, "range", "bytes=0-0");
	pairs_copy(&r.query, &head->r->query, "");
	rc = attempt_run(s3, &a);
	if (rc == 0)
		rc = attempt_judge(&a);
	memcpy(head->code, a.code, sizeof(a.code));
	memcpy(head->message, a.message, sizeof(a.message));
	if (a.keys_version != head->keys_version)
		return EKEYEXPIRED;
	return rc == EKEYEXPIRED || rc == EAGAIN || rc == EREMOTE ? rc : head_rc;
}

static void
attempt_describe(const struct s3 *s3, const struct attempt *a, char *text, size_t size)
{
	const char *region = a->r->head.region;
	const bool is_elsewhere =
	    region[0] != '\0' ? !equal(region, s3->endpoint.region) : a->r->status / 100 == 3;

	if (a->result == CURLE_ABORTED_BY_CALLBACK)
		snprintf(text, size, "%.256s has been silent for %d s", s3->endpoint.host,
			 SILENCE_SECONDS);
	else if (a->result != CURLE_OK)
		snprintf(text, size, "%.256s: %s", s3->endpoint.host,
			 a->error[0] != '\0' ? a->error : curl_easy_strerror(a->result));
	else
		snprintf(text, size, "%.256s answers %ld %s (%s)%s%s%s", s3->endpoint.host,
			 a->r->status, a->code, a->message,
			 is_elsewhere ? "; AWS_REGION must name the bucket's region" : "",
			 is_elsewhere && region[0] != '\0' ? ", " : "", is_elsewhere ? region : "");
	for (; *text != '\0'; text++)
		*text = (char)(iscntrl((uint8_t)*text) ? ' ' : *text);
}

/* A hash of the name that a request is about. The requests for a directory's own object and for its
 * listing both get that of the directory. */
static uint64_t
subject_hash(const struct s3_request *r)
{
	const char *key = r->key[0] != '\0' ? r->key : or_empty(pairs_get(&r->query, "prefix"));
	const char *name = path_name(key), *end = name + strlen(name);

	if (name != key && (name[0] == '\0' || strcmp(name, DIR_OBJECT) == 0))
		for (end = --name; name > key && name[-1] != '/';)
			name--;
	return hash_bytes(name, (size_t)(end - name), 0);
}

static void
trouble_note(struct s3 *s3, const struct attempt *a, int err)
{
	char text[sizeof(s3->trouble)];
	struct refusal *r;

	attempt_describe(s3, a, text, sizeof(text));
	if (atomic_compare_exchange_strong(&s3->trouble_state, &(int){0}, 1)) {
		memcpy(s3->trouble, text, sizeof(text));
		s3->trouble_state = 2;
	}
	pthread_mutex_lock(&s3->refusals_lock);
	r = &s3->refusals[s3->refusal_nr++ % REFUSAL_NR];
	free(r->text);
	*r = (struct refusal){
	    .name_hash = subject_hash(a->r), .err = err, .text = must(strdup(text))};
	pthread_mutex_unlock(&s3->refusals_lock);
}

void
bucket_explain(const struct fs *fs, const char *name, int err, char *text, size_t size)
{
	struct s3 *s3 = fs->s3;
	const size_t len = strlen(text);
	char part[KEY_SIZE] = "";

	if (name != NULL)
		key_append(part, name);
	pthread_mutex_lock(&s3->refusals_lock);
	for (uint64_t i = 1; i <= MIN(s3->refusal_nr, REFUSAL_NR) && text[len] == '\0'; i++) {
		const struct refusal *r = &s3->refusals[(s3->refusal_nr - i) % REFUSAL_NR];

		if (r->err == err &&
		    (name == NULL || r->name_hash == hash_bytes(part, strlen(part), 0)))
			snprintf(text + len, size - len, "; %s", r->text);
	}
	pthread_mutex_unlock(&s3->refusals_lock);
}

const char *
bucket_trouble(const struct fs *fs, bool forgets)
{
	if (forgets)
		fs->s3->trouble_state = 0;
	return fs->s3->keys_lost ?: fs->s3->trouble_state == 2 ? fs->s3->trouble : NULL;
}

/* --- repeating --- */

static bool
keys_reread_locked(struct s3 *s3, char **why)
{
	struct s3_credentials keys;

	free(*why);
	*why = credentials_read(&keys);
	s3->keys_read = time(NULL);
	if (*why == NULL)
		s3->keys.expires = keys.expires;
	if (*why != NULL || (equal(keys.id, s3->keys.id) && equal(keys.token, s3->keys.token)))
		return false;
	s3->keys = keys;
	s3->keys_version++;
	return true;
}

/* Get newer keys after the server has refused those of the attempt. If there are none, keys_lost is
 * set. */
static void
keys_renew(struct s3 *s3, const struct attempt *a, bool gives_up)
{
	char answer[sizeof(s3->trouble)];
	struct text line = {0};
	CLEANUP(freep)
	char *why = NULL;

	pthread_mutex_lock(&s3->keys_lock);
	for (int s = 0; !gives_up && s3->keys_lost == NULL && s3->keys_version == a->keys_version;
	     s++) {
		sleep(s > 0);
		gives_up = !keys_reread_locked(s3, &why) && s == RENEWAL_WAIT_S;
	}
	if (gives_up && s3->keys_lost == NULL) {
		attempt_describe(s3, a, answer, sizeof(answer));
		text_printf(&line, "%s; renew the keys in %s%s%s", answer, s3->keys.origin,
			    why != NULL ? ": " : "", or_empty(why));
		s3->keys_lost = line.s;
	}
	pthread_mutex_unlock(&s3->keys_lock);
}

/* Read temporary keys again when most of their time has passed. Some servers refuse expired ones
 * like any other request, so do that also after a refusal. Returns whether they are newer than the
 * attempt's. */
static bool
keys_refresh(struct s3 *s3, const struct attempt *refused)
{
	const time_t now = time(NULL);
	CLEANUP(freep)
	char *why = NULL;
	bool is_due;

	pthread_mutex_lock(&s3->keys_lock);
	is_due =
	    s3->keys.expires != 0 &&
	    s3->keys.expires - now <= MIN(RENEWAL_AHEAD_S, (s3->keys.expires - s3->keys_read) / 2);
	if (refused != NULL && refused->keys_version == s3->keys_version &&
	    s3->keys.token[0] != '\0')
		is_due = s3->keys.expires - now <= RENEWAL_AHEAD_S;
	if (is_due && now > s3->keys_read)
		(void)keys_reread_locked(s3, &why);
	is_due = refused != NULL && refused->keys_version != s3->keys_version;
	pthread_mutex_unlock(&s3->keys_lock);
	return is_due;
}

static bool
is_throttled(const struct s3_request *r)
{
	return r->status == 429 || r->status == 503;
}

/* Make one attempt within the window, which limits the requests in flight after the server has
 * throttled some. A request that reads its body from this bucket takes no place in the window,
 * because its reads would wait for that place. */
static int
attempt_in_window(struct s3 *s3, struct attempt *a)
{
	const bool waits = a->r->source == NULL || a->r->source->fs->s3 != s3;
	uint32_t window;
	uint64_t pause_us = 0;
	int rc;

	pthread_mutex_lock(&s3->window_lock);
	while (waits && s3->window != 0 && s3->flying_nr >= s3->window) {
		pthread_mutex_unlock(&s3->window_lock);
		dc_sleep(WINDOW_POLL_MS * MS_NS);
		pthread_mutex_lock(&s3->window_lock);
	}
	s3->flying_nr += waits;
	window = s3->window;
	pthread_mutex_unlock(&s3->window_lock);
	(void)keys_refresh(s3, NULL);
	rc = attempt_run(s3, a);
	pthread_mutex_lock(&s3->window_lock);
	if (is_throttled(a->r) && window == 1 && s3->paused_nr != s3->success_nr) {
		s3->paused_nr = s3->success_nr;
		pause_us = s3->pause_us = MIN(s3->pause_us * 5 / 4 + PAUSE_STEP_US, PAUSE_MAX_US);
	} else if (is_throttled(a->r) &&
		   (window == s3->window || (window != 0 && window < s3->window))) {
		s3->window = MAX((window ?: s3->flying_nr) / 2, 1);
	} else if (a->r->status / 100 == 2) {
		pause_us = s3->pause_us =
		    s3->pause_us < PAUSE_STEP_US / 2 ? 0 : s3->pause_us * 31 / 32;
		if (++s3->success_nr - s3->grown_nr >= s3->window && s3->window != 0 &&
		    pause_us == 0) {
			s3->window += s3->flying_nr >= s3->window;
			s3->grown_nr = s3->success_nr;
		}
	}
	pthread_mutex_unlock(&s3->window_lock);
	if (pause_us != 0)
		dc_sleep(pause_us * 1000);
	s3->flying_nr -= waits;
	return rc;
}

/* Make one attempt, and repeat it with new keys if they have expired. Those repetitions do not
 * count as attempts. */
static int
attempt_with_keys(struct s3 *s3, struct s3_request *r, struct attempt *a)
{
	for (uint32_t nr = 0; s3->keys_lost == NULL; nr++) {
		int rc;

		*a = (struct attempt){.r = r};
		rc = attempt_in_window(s3, a);
		if (rc != 0)
			return rc;
		rc = attempt_judge(a);
		if (equal(r->method, "HEAD") && (r->status == 400 || r->status == 403))
			rc = head_explain(s3, a, rc);
		if (rc == EACCES && nr < 2 && keys_refresh(s3, a))
			continue;
		if (rc != EKEYEXPIRED || s3->is_unsigned)
			return rc == EKEYEXPIRED ? EACCES : rc;
		keys_renew(s3, a, nr == RENEWALS_MAX);
	}
	return EKEYEXPIRED;
}

int
s3_request_run(struct s3 *s3, struct s3_request *r)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	uint64_t backoff_ms = BACKOFF_FIRST_MS, throttled_ms = 0, success_nr = s3->success_nr;
	struct attempt a;
	int rc;

	pthread_once(&once, library_start);
	for (uint32_t nr = 1;; nr++) {
		rc = attempt_with_keys(s3, r, &a);
		if (r->source_failed)
			return rc;
		if (rc == EKEYEXPIRED)
			return r->is_probe ? EACCES : ETIMEDOUT;
		/* A server that serves other requests meanwhile is healthy. */
		if (is_throttled(r) && success_nr != s3->success_nr &&
		    throttled_ms < THROTTLED_LIMIT_MS) {
			backoff_ms = MIN(backoff_ms, THROTTLED_MAX_MS);
			throttled_ms += backoff_ms;
			nr = 0;
		}
		success_nr = s3->success_nr;
		if ((rc != EAGAIN && rc != EBADMSG) || nr == s3->endpoint.attempt_nr ||
		    (r->is_probe && r->status == 0 && nr == PROBE_ATTEMPTS))
			break;
		dc_sleep(1 + dc_random() % (backoff_ms * MS_NS));
		backoff_ms = MIN(2 * backoff_ms, BACKOFF_MAX_MS);
	}
	if (rc == EAGAIN || (rc != 0 && rc != ENOMEM && !r->has_fallback &&
			     ((rc != ENOENT && rc != EREMOTE) || r->is_probe)))
		trouble_note(s3, &a, rc);
	/* A read can name a version from the time before versioning was suspended. */
	if (rc == 0 && strcmp(r->method, "PUT") == 0 && version_is_lasting(r->head.version))
		s3->has_versions = true;
	return rc == EAGAIN ? ETIMEDOUT : rc;
}
