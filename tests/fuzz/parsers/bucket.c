/*
 * What a server of S3 tells the mover: the versions of a backup's state, listings, and the metadata
 * of objects. An input has the replies in order, each up to a form feed: header lines, an empty
 * line and the body. No listing may give a name that leads out of its directory as a usable one.
 */
#include <errno.h>
#include <sys/param.h>

#include "mover/backup/state.h"
#include "mover/s3/s3_internal.h"
#include "parser.h"

#define DATE "<LastModified>2026-01-02T03:04:05.678Z</LastModified>"
#define VERSION(id)                                                                                \
	"<Version><Key>" BACKUP_DIR "/" STATE_FILE "</Key><VersionId>" id "</VersionId>" DATE      \
	"</Version>"
#define KEY(key) "<Contents><Key>" key "</Key><Size>3</Size>" DATE "</Contents>"
#define LAST_PAGE(entries)                                                                         \
	"\n<R><EncodingType>url</EncodingType><IsTruncated>false</IsTruncated>" entries "</R>\f"
#define STATE                                                                                      \
	"\n{\"version\":1,\"id\":\"0123456789ab\",\"source\":\"s\",\"container\":\"01234567-0123-" \
	"0123-0123-0123456789ab\",\"path_hash\":\"0x1\",\"snapshot\":\"backup.0\",\"base\":"       \
	"\"0x5\",\"doubt\":0,\"files\":1,\"target\":\"0x0\",\"step\":0,\"target_doubt\":0,"        \
	"\"parts\":\"\",\"keep\":2}\f"

static char *unread; /* NULL: the input has ended */

int reply_take(struct s3 *s3, struct s3_request *r) __asm__("__wrap_s3_request_run");

int
reply_take(struct s3 *s3, struct s3_request *r)
{
	char *reply = strsep(&unread, "\f"), *line;

	if (reply == NULL || reply[0] == '\0')
		return reply == NULL ? ETIMEDOUT : ENOENT;
	r->status = 200;
	head_begin(s3, &r->head);
	while ((line = strsep(&reply, "\n"))[0] != '\0' && reply != NULL) {
		char *name = strsep(&line, " ");

		head_take(&r->head, name, line != NULL ? line : name);
	}
	text_str(&r->text, or_empty(reply));
	if (r->into.buf != NULL) {
		r->received_bytes = MIN(r->text.len, r->into.len);
		memcpy(r->into.buf, r->text.s, r->received_bytes);
	}
	if (r->result != NULL)
		r->doc = xml_parse(r->text.s, r->text.len);
	return r->result == NULL || xml_child(r->doc, r->result) != NULL ? 0 : EPROTO;
}

size_t
parser_start(uint8_t sample[SAMPLE_MAX])
{
	static const char *const replies[] = {
	    "\n<R><IsTruncated>true</IsTruncated><NextKeyMarker>k</"
	    "NextKeyMarker><NextVersionIdMarker>v2</NextVersionIdMarker>" VERSION("v2") "</R>\f",
	    STATE,
	    LAST_PAGE(VERSION("v1")),
	    STATE,
	    /* The two listings of a directory. One bit makes "." or ".." of a name. */
	    "\n<R><IsTruncated>true</IsTruncated><NextContinuationToken>t</"
	    "NextContinuationToken>" KEY(".,") "</R>\f",
	    LAST_PAGE(KEY("a%20b") KEY(",")),
	    LAST_PAGE(KEY(".,") KEY("dir/a") KEY("dir/b")),
	    /* An object, and its extended attributes. */
	    "content-length 3\nETag \"1\"\nx-amz-version-id v1\nx-amz-meta-daos-name "
	    "a%2cb\nx-amz-meta-daos-stat 81a4:0:0:1:2:3:4:0:1:5:6\nx-amz-meta-daos-xattrs "
	    "BnVzZXIuYQF2\n\nabc\f",
	};
	size_t len = 0;

	for (size_t i = 0; i < sizeof(replies) / sizeof(*replies); i++)
		len += sprintf((char *)sample + len, "%s", replies[i]);
	return len;
}

static int
state_count(void *arg, struct fs_range bytes, uint64_t stored_ms)
{
	struct backup_state s;

	*(int *)arg += state_parse(bytes, &s) && state_is_complete(&s);
	return 0;
}

static int
states_try(const struct fs *fs)
{
	struct fs_node dir = {0};
	int nr = 0, rc = fs_open_place(fs, "/" BACKUP_DIR, &dir);

	if (rc == 0)
		rc = s3_versions.read(&dir, STATE_FILE, state_count, &nr);
	fs_close(&dir);
	return rc == 0 && nr == 2 ? 0 : EPROTO;
}

/* Every other call refuses a name with a slash. */
static int
listing_try(const struct fs *fs, bool with_index)
{
	static struct fs_entry entries[FS_PAGE_NR];
	struct fs_node dir = {0};
	uint32_t nr = 1;
	int rc = fs_open_place(fs, "/", &dir);

	if (rc == 0 && with_index) {
		dir.s3->is_source = true;
		rc = index_take(fs->s3, NULL, dir.s3);
	}
	while (rc == 0 && nr > 0 && (rc = bucket_list(&dir, entries, &nr)) == 0)
		for (uint32_t i = 0; i < nr; i++)
			must(entries[i].name[0] != '\0' && strcmp(entries[i].name, ".") != 0 &&
			     strcmp(entries[i].name, "..") != 0);
	fs_close(&dir);
	return rc;
}

static int
object_try(const struct fs *fs)
{
	struct fs_node dir = {0}, file = {0};
	size_t len = INLINE_XATTRS_BYTES;
	char *names = malloc(len);
	struct stat st;
	int rc = fs_open_place(fs, "/", &dir);

	if (rc == 0)
		rc = s3_ops.open(&dir, "a,b", O_RDONLY, &file);
	if (rc == 0 && (rc = s3_ops.stat(&file, NULL, &st)) == 0)
		must(st.st_size >= 0 && (st.st_mode & S_IFMT) != 0 &&
		     st.st_mtim.tv_nsec < 1000000000);
	if (rc == 0 && (rc = fs_list_xattr(&file, names, &len)) == 0)
		must(len <= INLINE_XATTRS_BYTES && (len == 0 || names[len - 1] == '\0'));
	len = 1;
	if (rc == 0)
		rc = s3_ops.get_xattr(&file, "user.a", names, &len);
	fs_close(&file);
	fs_close(&dir);
	free(names);
	return rc;
}

int
parser_try(const uint8_t *data, size_t size)
{
	struct fs fs = {.ops = &s3_ops, .s3 = calloc(1, sizeof(struct s3))};
	char *text = strndup((const char *)data, size);
	int rc;

	unread = text;
	rc = states_try(&fs);
	rc |= listing_try(&fs, false);
	rc |= listing_try(&fs, true);
	rc |= object_try(&fs);
	s3_close(&fs);
	free(text);
	return rc;
}
