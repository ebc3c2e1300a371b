/* How names become keys, and attributes become the metadata of an object. */
#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <inttypes.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/time_units.h"
#include "mover/s3/s3_internal.h"
#include "toolkit/cmdline/cli.h"

#define STAT_HEADER           "x-amz-meta-daos-stat"
#define UNKNOWN_HEADER        "x-amz-meta-daos-unknown"
#define NAME_HEADER           "x-amz-meta-daos-name"
#define XATTRS_HEADER         "x-amz-meta-daos-xattrs"
#define XATTRS_VERSION_HEADER "x-amz-meta-daos-xattrs-version"
#define OUTSIDE               "-" /* as the value of XATTRS_HEADER */

enum { SECONDS_DIGITS_MAX = 10 };

/* The numbers of STAT_HEADER, in hexadecimal and separated by colons. */
enum { MODE, UID, GID, MTIME, MTIME_NS, ATIME, ATIME_NS, RDEV, NLINK, DEV, INO, FIELDS };

/* --- keys --- */

bool
name_is_reserved(const char *name)
{
	return strcmp(name, DIR_OBJECT) == 0 ||
	       strncmp(name, NAME_PREFIX, strlen(NAME_PREFIX)) == 0 ||
	       strncmp(name, XATTRS_PREFIX, strlen(XATTRS_PREFIX)) == 0;
}

/* Keys are UTF-8 and travel in XML, which rules out control characters. Some servers take a
 * backslash for a slash, and trim spaces before they look for "..". Our gateway refuses the names
 * of its own directories. */
bool
name_is_hashed(const char *name)
{
	for (const unsigned char *at = (const unsigned char *)name; *at != '\0'; at++)
		if (*at < ' ' || *at == 0x7f || *at == '\\')
			return true;
	return name[strspn(name, ". ")] == '\0' || name_is_reserved(name) || !cli_is_utf8(name) ||
	       strncmp(name, STAGING_PREFIX, strlen(STAGING_PREFIX)) == 0;
}

int
key_append_text(char key[KEY_SIZE], const char *text)
{
	const size_t len = strlen(key);

	return (size_t)snprintf(key + len, KEY_SIZE - len, "%s", text) < KEY_SIZE - len
		   ? 0
		   : ENAMETOOLONG;
}

int
key_join(char key[KEY_SIZE], const char *head, const char *tail)
{
	return snprintf(key, KEY_SIZE, "%s%s", head, tail) < KEY_SIZE ? 0 : ENAMETOOLONG;
}

static int
key_append_hash(char key[KEY_SIZE], const char *prefix, const char *name)
{
	char hex[65];
	int rc = key_append_text(key, prefix);

	sha256_hex(name, strlen(name), hex);
	hex[HASH_DIGITS] = '\0';
	return rc != 0 ? rc : key_append_text(key, hex);
}

int
key_append(char key[KEY_SIZE], const char *name)
{
	if (!name_is_safe(name))
		return EILSEQ;
	return name_is_hashed(name) ? key_append_hash(key, NAME_PREFIX, name)
				    : key_append_text(key, name);
}

int
key_of_xattrs(const char *key, char ret[KEY_SIZE])
{
	snprintf(ret, KEY_SIZE, "%.*s", (int)(path_name(key) - key), key);
	return key_append_hash(ret, XATTRS_PREFIX, path_name(key));
}

/* --- reading --- */

/* The defaults are what an object gets that another program has written. */
void
head_begin(const struct s3 *s3, struct s3_head *head)
{
	*head = (struct s3_head){.st = {.st_mode = S_IFREG | (0666 & ~s3->umask),
					.st_uid = geteuid(),
					.st_gid = getegid(),
					.st_nlink = 1},
				 .unknown = FS_OWNER | FS_MODE | FS_XATTRS};
}

static bool
stat_take(struct stat *st, const char *text)
{
	uint64_t v[FIELDS];
	char *end;

	for (int i = 0; i < FIELDS; i++, text = end + 1) {
		v[i] = strtoull(text, &end, 16);
		if (end == text || (*end != ':' && (i + 1 < FIELDS || *end != '\0')))
			return false;
	}
	if (v[MTIME_NS] >= SECOND_NS || v[ATIME_NS] >= SECOND_NS || (v[MODE] & S_IFMT) == 0)
		return false;
	*st = (struct stat){
	    .st_mode = (mode_t)v[MODE] & (S_IFMT | 07777),
	    .st_uid = (uid_t)v[UID],
	    .st_gid = (gid_t)v[GID],
	    .st_mtim = {.tv_sec = (time_t)v[MTIME], .tv_nsec = (long)v[MTIME_NS]},
	    .st_atim = {.tv_sec = (time_t)v[ATIME], .tv_nsec = (long)v[ATIME_NS]},
	    .st_rdev = v[RDEV],
	    .st_nlink = v[NLINK],
	    .st_dev = v[DEV] | 1, /* not 0: it has our metadata */
	    .st_ino = v[INO],
	    .st_size = st->st_size,
	};
	return true;
}

static bool
xattrs_take(struct s3_head *head, const char *text)
{
	const size_t len = base64_length(text);

	head->xattrs_outside = strcmp(text, OUTSIDE) == 0;
	if (head->xattrs_outside)
		return true;
	if (len == 0 || len > sizeof(head->xattrs) || !base64_decode(text, head->xattrs, len))
		return false;
	head->xattrs_len = len;
	return true;
}

static bool
name_take(struct s3_head *head, const char *text)
{
	CLEANUP(freep)
	char *name = url_decode(text, strlen(text), true);

	return name != NULL &&
	       (size_t)snprintf(head->name, sizeof(head->name), "%s", name) <= NAME_MAX;
}

/* Take the mode that another program has stored. rclone writes a whole mode in octal, and s3fs in
 * decimal. Set-id bits are not taken over. */
static void
foreign_mode_take(struct s3_head *head, const char *text)
{
	for (int base = 8; base <= 10; base += 2) {
		char *end;
		const unsigned long mode = strtoul(text, &end, base);

		if (end != text && *end == '\0' &&
		    ((mode & ~07777UL) == S_IFREG || (base == 8 && mode <= 07777))) {
			head->st.st_mode = S_IFREG | (mode & 0777);
			head->unknown &= ~FS_MODE;
			return;
		}
	}
}

static long
fraction_ns(const char *text)
{
	const char *digit = strchr(text, '.');
	long ns = 0;

	for (long unit = 100000000; digit != NULL && unit > 0 && isdigit((uint8_t)digit[1]);
	     unit /= 10) {
		digit++;
		ns += (*digit - '0') * unit;
	}
	return ns;
}

bool
time_parse(const char *text, struct timespec *ret)
{
	if (!date_parse(text, &ret->tv_sec))
		return false;
	ret->tv_nsec = fraction_ns(text);
	return true;
}

/* Take the time that another program has stored, as a date or as seconds since 1970. */
static bool
foreign_mtime_take(struct stat *st, const char *text)
{
	const size_t len = strspn(text, "0123456789.");
	struct timespec t;

	if (len > 0 && text[len] == '\0' && strcspn(text, ".") <= SECONDS_DIGITS_MAX)
		t = (struct timespec){.tv_sec = strtol(text, NULL, 10),
				      .tv_nsec = fraction_ns(text)};
	else if (!time_parse(text, &t))
		return false;
	st->st_atim = st->st_mtim = t;
	return true;
}

/* A version that is too long counts as unknown. */
static void
version_take(char to[VERSION_SIZE], const char *text)
{
	if (snprintf(to, VERSION_SIZE, "%s", text) >= VERSION_SIZE)
		to[0] = '\0';
}

void
head_take(struct s3_head *head, const char *name, char *value)
{
	const bool is_foreign = head->st.st_dev == 0;
	bool valid = true;

	if (strcasecmp(name, "content-length") == 0)
		head->st.st_size = strtoll(value, NULL, 10);
	else if (strcasecmp(name, "last-modified") == 0)
		head->stored = curl_getdate(value, NULL);
	else if (strcasecmp(name, "x-amz-meta-mode") == 0 && is_foreign)
		foreign_mode_take(head, value);
	else if (strcasecmp(name, "x-amz-meta-mtime") == 0 && is_foreign)
		head->has_mtime = foreign_mtime_take(&head->st, value);
	else if (strcasecmp(name, "x-amz-version-id") == 0)
		version_take(head->version, value);
	else if (strcasecmp(name, XATTRS_VERSION_HEADER) == 0)
		version_take(head->xattrs_version, value);
	else if (strcasecmp(name, "x-amz-bucket-region") == 0)
		snprintf(head->region, sizeof(head->region), "%s", value);
	else if (strcasecmp(name, UPLOAD_HEADER) == 0)
		head->upload = strtoull(value, NULL, 16);
	else if (strcasecmp(name, "etag") == 0)
		valid = (size_t)snprintf(head->etag, ETAG_SIZE, "%s", value) < ETAG_SIZE;
	else if (strcasecmp(name, STAT_HEADER) == 0)
		head->is_ours = head->has_mtime = valid = stat_take(&head->st, value);
	else if (strcasecmp(name, UNKNOWN_HEADER) == 0)
		head->lacks = (int)strtol(value, NULL, 10);
	else if (strcasecmp(name, XATTRS_HEADER) == 0)
		valid = xattrs_take(head, value);
	else if (strcasecmp(name, NAME_HEADER) == 0)
		valid = name_take(head, value);
	if (head->st.st_dev == 0 && !head->has_mtime)
		head->st.st_atime = head->st.st_mtime = head->stored;
	if (head->is_ours)
		head->unknown = head->lacks;
	head->damaged |= !valid || head->st.st_size < 0;
}

void
head_add_etag(struct s3_head *head)
{
	struct codec_wr w;

	if (head->is_ours || !head->has_mtime || head->etag[0] == '\0')
		return;
	codec_wr_init_fixed(&w, head->xattrs, sizeof(head->xattrs));
	codec_wr_blob(&w, ETAG_XATTR, strlen(ETAG_XATTR));
	codec_wr_blob(&w, head->etag, strlen(head->etag));
	head->xattrs_len = w.len;
	head->xattrs_outside = false;
}

/* --- writing --- */

static int
xattrs_add(struct s3 *s3, struct s3_request *r, const struct codec_wr *w)
{
	char text[INLINE_XATTRS_BYTES / 3 * 4 + 1], key[KEY_SIZE];
	struct s3_request put = {
	    .method = "PUT", .key = key, .body = {.buf = w->base, .len = w->len}};
	int rc;

	if (w->len <= INLINE_XATTRS_BYTES) {
		pairs_add(&r->headers, XATTRS_HEADER, base64_encode(w->base, w->len, text));
		return 0;
	}
	rc = key_of_xattrs(r->key, key);
	if (rc == 0)
		rc = s3_request_run(s3, &put);
	s3_request_fini(&put);
	pairs_add(&r->headers, XATTRS_HEADER, OUTSIDE);
	if (rc == 0 && put.head.version[0] != '\0')
		pairs_add(&r->headers, XATTRS_VERSION_HEADER, put.head.version);
	return rc;
}

static void
stat_add(struct s3_request *r, const struct stat *st)
{
	const uint64_t v[FIELDS] = {
	    [MODE] = st->st_mode,
	    [UID] = st->st_uid,
	    [GID] = st->st_gid,
	    [MTIME] = (uint64_t)st->st_mtim.tv_sec,
	    [MTIME_NS] = (uint64_t)st->st_mtim.tv_nsec,
	    [ATIME] = (uint64_t)st->st_atim.tv_sec,
	    [ATIME_NS] = (uint64_t)st->st_atim.tv_nsec,
	    [RDEV] = st->st_rdev,
	    [NLINK] = st->st_nlink,
	    [DEV] = hash_u64(st->st_dev),
	    [INO] = st->st_ino,
	};
	char text[FIELDS * 17 + 1];
	size_t len = 0;

	for (int i = 0; i < FIELDS; i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, ":%" PRIx64, v[i]);
	pairs_add(&r->headers, STAT_HEADER, text + 1);
}

int
meta_add(struct s3 *s3, struct s3_request *r, const char *name, const struct fs_file *f)
{
	const int unknown = (FS_OWNER | FS_MODE | FS_TIMES | FS_XATTRS) & ~f->what;
	CLEANUP(freep)
	char *encoded = name[0] != '\0' && name_is_hashed(name) ? url_encode(name, false) : NULL;

	stat_add(r, &f->st);
	if (encoded != NULL)
		pairs_add(&r->headers, NAME_HEADER, encoded);
	if (unknown != 0)
		pairs_addf(&r->headers, UNKNOWN_HEADER, "%d", unknown);
	return f->xattrs.len > 0 ? xattrs_add(s3, r, &f->xattrs) : 0;
}
