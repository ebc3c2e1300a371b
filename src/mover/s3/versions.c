/*
 * The earlier states of a backup in a bucket with versions.
 *
 * The manifest of a state names the version of each object, which needs no listing. MinIO does not
 * list the versions below a key that was ever an object's. If the manifest names none, or the
 * bucket is a copy with other ids, the mover takes the newest version that is not newer than the
 * state.
 */
#include <errno.h>
#include <stdlib.h>

#include "base/time_units.h"
#include "mover/s3/s3_internal.h"

enum {
	FEW_VERSIONS = 32, /* a page also has those of the keys that follow */
	MANY_VERSIONS = 1000,
	FILE_BYTES_MAX = 64 << 10,
};

struct version {
	char id[VERSION_SIZE];
	uint64_t stored_ms;
};

/* The versions of a key, newest first, without the markers of its deletions. */
struct versions {
	struct s3 *s3;
	const char *key;
	char *key_marker, *version_marker;
	bool ended;
	struct version *v;
	size_t nr;
};

static void
versions_fini(struct versions *l)
{
	free(l->key_marker);
	free(l->version_marker);
	free(l->v);
}

static char *
key_text(const struct xml *doc, const struct xml *parent, const char *name)
{
	const char *text = or_empty(xml_text(parent, name));

	return xml_child(doc, "EncodingType") != NULL ? url_decode(text, strlen(text), true)
						      : must(strdup(text));
}

static int
version_take(struct versions *l, const struct xml *e)
{
	const char *id = or_empty(xml_text(e, "VersionId")), *date = xml_text(e, "LastModified");
	struct timespec stored;

	if (id[0] == '\0' || strlen(id) >= VERSION_SIZE || !time_parse(date, &stored))
		return EPROTO;
	l->v = must(reallocarray(l->v, l->nr + 1, sizeof(*l->v)));
	l->v[l->nr].stored_ms = time_ns(stored) / MS_NS;
	memcpy(l->v[l->nr++].id, id, strlen(id) + 1);
	return 0;
}

static int
page_take(struct versions *l, const struct xml *doc)
{
	const char *marker = or_empty(xml_text(doc, "NextVersionIdMarker"));
	int rc = 0;

	l->ended = !equal(xml_text(doc, "IsTruncated"), "true");
	for (const struct xml *e = doc->first; rc == 0 && e != NULL; e = e->next) {
		CLEANUP(freep)
		char *key = xml_child(e, "Key") != NULL ? key_text(doc, e, "Key") : NULL;

		if (key != NULL && strcmp(key, l->key) != 0)
			l->ended = true;
		else if (key != NULL && equal(e->name, "Version"))
			rc = version_take(l, e);
	}
	if (rc != 0 || l->ended)
		return rc;
	if (equal(l->version_marker, marker))
		return EPROTO;
	free(l->key_marker);
	free(l->version_marker);
	l->key_marker = key_text(doc, doc, "NextKeyMarker");
	l->version_marker = must(strdup(marker));
	return l->key_marker != NULL && l->key_marker[0] != '\0' ? 0 : EPROTO;
}

static int
page_read(struct versions *l, uint32_t max)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "GET", .key = "", .result = "IsTruncated"};
	int rc;

	pairs_parse(&r.query, "encoding-type=url");
	pairs_add(&r.query, "versions", "");
	pairs_addf(&r.query, "max-keys", "%u", max);
	pairs_add(&r.query, "prefix", l->key);
	if (l->key_marker != NULL)
		pairs_add(&r.query, "key-marker", l->key_marker);
	if (l->version_marker != NULL && l->version_marker[0] != '\0')
		pairs_add(&r.query, "version-id-marker", l->version_marker);
	rc = s3_request_run(l->s3, &r);
	return rc == 0 ? page_take(l, r.doc) : rc == ENOENT ? ENXIO : rc;
}

/* --- objects --- */

static int
version_get(struct s3 *s3, const char *key, const char *version, struct fs_range into,
	    struct s3_head *ret)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = into.buf != NULL ? "GET" : "HEAD",
			       .key = key,
			       .into = into,
			       .has_fallback = into.buf != NULL};
	int rc;

	s3_request_pin(&r, version);
	rc = s3_request_run(s3, &r);
	*ret = r.head;
	if (version[0] != '\0')
		snprintf(ret->version, sizeof(ret->version), "%s", version);
	if (rc == EIO && r.status == 400 &&
	    version[0] != '\0') /* the id is of another kind of server */
		return ENOENT;
	return rc == 0 && into.buf != NULL && r.received_bytes != (uint64_t)r.head.st.st_size
		   ? EPROTO
		   : rc;
}

bool
version_is_lasting(const char *version)
{
	return version[0] != '\0' && strcmp(version, NULL_VERSION) != 0;
}

/*
 * Set head->is_later if an object with the null version is newer than the shown state.
 *
 * An object from the time before versioning was enabled has that version, and is replaced by a
 * write while versioning is suspended. A state from those times is replaced as well, so it never
 * meets such an object.
 */
static int
null_version_judge(struct s3 *s3, const char *key, struct s3_head *head)
{
	const uint64_t stored_s = (uint64_t)head->stored, shown_s = s3->shown_ms / 1000;
	CLEANUP(versions_fini)
	struct versions l = {.s3 = s3, .key = key};
	int rc = 0;

	if (s3->shown_ms == s3->null_state_ms)
		return 0;
	head->is_later = stored_s > shown_s;
	while (rc == 0 && stored_s == shown_s && !l.ended) /* only a listing has the fraction */
		rc = page_read(&l, FEW_VERSIONS);
	for (size_t i = 0; i < l.nr; i++)
		if (strcmp(l.v[i].id, NULL_VERSION) == 0)
			head->is_later = l.v[i].stored_ms > s3->shown_ms;
	if (head->is_later) /* the earlier mode may have shut others out */
		head->st.st_mode &= S_IFMT | S_IRWXU;
	return rc;
}

int
object_get(struct s3 *s3, const char *key, const char *version, struct fs_range into,
	   struct s3_head *ret)
{
	/* The name of a manifest's file depends on its contents, so any version of it serves. */
	const bool takes_any = strstr(key, BACKUP_DIR "/" MANIFEST_DIR "/") != NULL;
	CLEANUP(versions_fini)
	struct versions l = {.s3 = s3, .key = key};
	int rc = ENOENT;

	if (s3->shown_ms == 0 || takes_any || version[0] != '\0')
		rc = version_get(s3, key, s3->shown_ms != 0 ? version : "", into, ret);
	if (rc == 0 && s3->shown_ms != 0 && strcmp(version, NULL_VERSION) == 0)
		return null_version_judge(s3, key, ret);
	if (s3->shown_ms == 0 || rc != ENOENT)
		return rc;
	for (uint32_t max = FEW_VERSIONS; !l.ended; max = MANY_VERSIONS) {
		l.nr = 0;
		rc = page_read(&l, max);
		if (rc != 0)
			return rc;
		for (size_t i = 0; i < l.nr; i++)
			if (takes_any || l.v[i].stored_ms <= s3->shown_ms)
				return version_get(s3, key, l.v[i].id, into, ret);
	}
	rc = version_get(s3, key, "", into, ret); /* it may be hidden from listings */
	return rc == 0 && (uint64_t)ret->stored > s3->shown_ms / 1000 ? ENOENT : rc;
}

void
version_keep(char to[VERSION_SIZE], const struct s3_head *answer)
{
	snprintf(to, VERSION_SIZE, "%s",
		 answer->version[0] != '\0' ? answer->version : NULL_VERSION);
}

int
bucket_version(const struct fs_node *dir, const char *name, char ret[FS_VERSION_SIZE])
{
	scoped_node file = {0};
	int rc = name != NULL ? s3_ops.open(dir, name, O_RDONLY, &file) : 0;

	if (name == NULL)
		memcpy(ret, dir->s3->version, VERSION_SIZE);
	else if (rc == 0)
		version_keep(ret, &file.s3->head);
	return rc;
}

static int
record_renew(const struct fs_node *dir, struct record *r, struct fs_node *ret_below)
{
	struct s3_head head = {0};
	int rc = S_ISDIR(r->type) ? s3_ops.open(dir, r->name, O_DIRECTORY, ret_below)
				  : bucket_version(dir, r->name, r->version);

	if (rc == 0 && S_ISDIR(r->type) &&
	    (rc = dir_head(dir->fs->s3, ret_below->s3->key, "", &head)) == 0)
		version_keep(r->version, &head);
	return rc == ENOENT ? 0 : rc;
}

/* --- the shown state --- */

static int
state_show(const struct fs_node *top, uint64_t manifest, uint64_t stored_ms, struct manifest **ret)
{
	struct s3 *s3 = top->fs->s3;
	int rc;

	s3->shown_ms = stored_ms;
	rc = manifest_open(top, manifest, ret);
	memcpy(s3->shown_top, top->s3->key, KEY_SIZE);
	s3->shown = *ret;
	return rc;
}

bool
is_shown_dir(struct s3 *s3, const struct s3_node *dir, const char *name)
{
	struct record r;

	return dir->id == 0 || (manifest_find(s3->shown, dir->id, name, &r) && S_ISDIR(r.type));
}

/* What lies above the top, and the manifest's own files, have no record. */
int
node_place(struct s3 *s3, const struct s3_node *dir, struct s3_node *node)
{
	const bool is_top = strcmp(node->key, s3->shown_top) == 0;
	struct record r;

	if (s3->shown == NULL || (!is_top && (dir == NULL || dir->id == 0)))
		return 0;
	if (!is_top && strcmp(node->key, dir->key) == 0) {
		node->id = dir->id;
		memcpy(node->version, dir->version, VERSION_SIZE);
		return 0;
	}
	if (!manifest_find(s3->shown, is_top ? 0 : dir->id, is_top ? "" : node->name, &r))
		return manifest_error(s3->shown) != 0 ? manifest_error(s3->shown) : ENOENT;
	if (S_ISDIR(r.type) != node->is_dir)
		return node->is_dir ? ENOTDIR : EISDIR;
	node->id = node->is_dir ? r.sum : 0;
	memcpy(node->version, r.version, VERSION_SIZE);
	return 0;
}

/* Not every key may ask for the setting, and not every server names the version of a write. */
bool
s3_has_versions(const struct fs *fs)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "GET", .key = "", .has_fallback = true};

	if (fs->s3->has_versions)
		return true;
	pairs_add(&r.query, "versioning", "");
	if (s3_request_run(fs->s3, &r) == 0)
		r.doc = xml_parse(r.text.s, r.text.len);
	return equal(xml_text(r.doc, "Status"), "Enabled");
}

struct reading {
	struct versions versions;
	int (*fn)(void *arg, struct fs_range bytes, uint64_t stored_ms);
	void *arg;
};

/* Read one version and pass it on. It is skipped if it has expired meanwhile, or is too long to be
 * the file that the caller means. */
static int
version_read(void *arg, uint32_t lane, uint64_t idx)
{
	const struct reading *reading = arg;
	const struct version *v = &reading->versions.v[idx];
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "GET", .key = reading->versions.key};
	int rc;

	if (!version_is_lasting(v->id))
		reading->versions.s3->null_state_ms = v->stored_ms;
	s3_request_pin(&r, v->id);
	rc = s3_request_run(reading->versions.s3, &r);
	if (rc == 0 && r.text.len <= FILE_BYTES_MAX)
		rc =
		    reading->fn(reading->arg, (struct fs_range){.buf = r.text.s, .len = r.text.len},
				v->stored_ms);
	return rc == ENOENT || rc == EPROTO ? 0 : rc;
}

static int
versions_read(const struct fs_node *dir, const char *name,
	      int (*fn)(void *arg, struct fs_range bytes, uint64_t stored_ms), void *arg)
{
	char key[KEY_SIZE];
	struct reading r = {.versions = {.s3 = dir->fs->s3, .key = key}, .fn = fn, .arg = arg};
	int rc = key_find(dir, name, key);

	while (rc == 0 && !r.versions.ended) {
		r.versions.nr = 0;
		rc = page_read(&r.versions, MANY_VERSIONS);
		if (rc == 0)
			rc = lanes_run(r.versions.nr, FS_LANE_NR, version_read, &r);
	}
	versions_fini(&r.versions);
	return rc;
}

const struct fs_versions s3_versions = {
    .are_kept = s3_has_versions, .read = versions_read, .show = state_show, .renew = record_renew};
