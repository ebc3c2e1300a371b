/*
 * The listings of a bucket. Anybody may have written it, so every name is checked: a key that is no
 * safe path is listed under a name with a slash, which every other call refuses.
 *
 * A listing with a delimiter takes a request for each directory. The source of a copy is therefore
 * listed without one, into an index from which the directories below take their keys. A directory
 * with too many keys for an index is listed with a delimiter, and its subdirectories try again.
 */
#include <errno.h>
#include <stdlib.h>

#include "base/bisect.h"
#include "mover/s3/s3_internal.h"

enum { PAGE_KEYS_MAX = 1000, INDEX_KEYS_MAX = 100000 };

/* --- pages --- */

/* A listing, with all the keys that it has given since its last listing_clear(). */
struct listing {
	const char *prefix;
	bool is_flat,
	    with_dirs; /* the second asks our gateway for directories without objects too */
	bool is_probe, has_fallback;
	uint32_t page_keys;

	char *token;
	bool ended;
	struct listed *v;
	size_t nr;
};

static void
listing_clear(struct listing *l)
{
	while (l->nr > 0)
		free(l->v[--l->nr].rest);
}

static void
listing_fini(struct listing *l)
{
	listing_clear(l);
	free(l->v);
	free(l->token);
}

static int
key_take(struct listing *l, const struct xml *e, const char *key, bool encoded)
{
	CLEANUP(freep)
	char *plain = encoded ? url_decode(key, strlen(key), true) : must(strdup(key));
	struct listed *listed = &l->v[l->nr];

	if (plain != NULL && !starts_with(plain, l->prefix))
		return EPROTO;
	*listed =
	    (struct listed){.rest = must(strdup(plain != NULL ? plain + strlen(l->prefix) : "//"))};
	decimal_parse(xml_text(e, "Size"), &listed->size);
	time_parse(xml_text(e, "LastModified"), &listed->stored);
	l->nr++;
	return 0;
}

static int
page_take(struct listing *l, const struct xml *doc)
{
	const char *token = or_empty(xml_text(doc, "NextContinuationToken"));
	const bool encoded = xml_child(doc, "EncodingType") != NULL;
	const size_t end =
	    l->nr + l->page_keys + 1; /* some servers do not count a folder's marker */
	int rc = 0;

	l->ended = !equal(xml_text(doc, "IsTruncated"), "true");
	if (!l->ended && (token[0] == '\0' || equal(l->token, token)))
		return EPROTO;
	free(l->token);
	l->token = must(strdup(token));
	l->v = must(reallocarray(l->v, end, sizeof(*l->v)));
	for (const struct xml *e = doc->first; rc == 0 && e != NULL; e = e->next) {
		const char *key = xml_text(e, equal(e->name, "CommonPrefixes") ? "Prefix" : "Key");

		if (key != NULL)
			rc = l->nr < end ? key_take(l, e, key, encoded) : EPROTO;
	}
	return rc;
}

static int
page_read(struct s3 *s3, struct listing *l)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "GET",
			       .key = "",
			       .result = "IsTruncated",
			       .is_probe = l->is_probe,
			       .has_fallback = l->has_fallback};
	int rc;

	pairs_parse(&r.query, "encoding-type=url&list-type=2");
	pairs_addf(&r.query, "max-keys", "%u", l->page_keys);
	pairs_add(&r.query, "prefix", l->prefix);
	if (!l->is_flat)
		pairs_add(&r.query, "delimiter", "/");
	if (l->token != NULL)
		pairs_add(&r.query, "continuation-token", l->token);
	if (l->with_dirs)
		pairs_add(&r.headers, "x-daos-directories", "true");
	rc = s3_request_run(s3, &r);
	return rc == 0 ? page_take(l, r.doc) : rc == ENOENT ? ENXIO : rc;
}

int
page_list(struct s3 *s3, struct s3_node *dir, int (*fn)(void *arg, const struct listed *l),
	  void *arg)
{
	CLEANUP(listing_fini)
	struct listing l = {
	    .prefix = dir->key, .page_keys = FS_PAGE_NR - 1, .token = steal_ptr(dir->next_page)};
	int rc = page_read(s3, &l);

	for (size_t i = 0; rc == 0 && i < l.nr; i++)
		rc = fn(arg, &l.v[i]);
	dir->next_page = steal_ptr(l.token);
	dir->listed = rc == 0 && l.ended;
	return rc;
}

/* Return 0 if the listing has a key, and ENOENT if not. A page can be empty before the end. */
static int
first_key_find(struct s3 *s3, struct listing l)
{
	int rc = 0;

	l.page_keys = 1;
	while (rc == 0 && l.nr == 0 && !l.ended)
		rc = page_read(s3, &l);
	if (rc == 0 && l.nr == 0)
		rc = ENOENT;
	listing_fini(&l);
	return rc;
}

/* It first lists without a delimiter, because in a bucket with versions, MinIO goes on listing a
 * common prefix whose objects are deleted. Some policies allow only listings with a delimiter, so
 * such a listing follows a refusal. */
int
prefix_probe(struct s3 *s3, const char *prefix, bool is_first)
{
	int rc = is_first ? EACCES
			  : first_key_find(s3, (struct listing){.prefix = prefix,
								.is_flat = true,
								.has_fallback = true});

	return rc == 0 || rc == ENOENT || rc == ETIMEDOUT
		   ? rc
		   : first_key_find(s3, (struct listing){.prefix = prefix, .is_probe = is_first});
}

bool
key_is_used(struct s3 *s3, const char *key)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "HEAD", .key = key, .has_fallback = true};
	char prefix[KEY_SIZE] = "";

	return s3_request_run(s3, &r) == 0 ||
	       (key_join(prefix, key, "/") == 0 &&
		first_key_find(s3, (struct listing){.prefix = prefix,
						    .is_flat = true,
						    .has_fallback = true}) == 0);
}

/* --- the index --- */

/* All keys below one directory. An index does not change, so the threads share it without a
 * lock. */
struct index {
	_Atomic uint32_t ref_nr;
	size_t prefix_len;
	struct listing listing; /* sorted */
};

void
index_put(struct index *index)
{
	if (index != NULL && --index->ref_nr == 0) {
		listing_fini(&index->listing);
		free(index);
	}
}

/* Return a key without the prefix of the directory. */
static const char *
rest_at(const struct s3_node *dir, size_t idx)
{
	return dir->index->listing.v[idx].rest + strlen(dir->key) - dir->index->prefix_len;
}

/* Return the first key of the directory that is not below text. With past, skip also those that
 * begin with it. */
static size_t
index_seek(const struct s3_node *dir, const char *text, bool past)
{
	return BISECT(i, dir->first, dir->end,
		      strncmp(rest_at(dir, i), text, strlen(text)) < (past ? 1 : 0));
}

static bool
index_has(const struct s3_node *dir, const char *name)
{
	const size_t idx = index_seek(dir, name, false);

	return idx < dir->end && strcmp(rest_at(dir, idx), name) == 0;
}

/* Does the index have keys below the directory? A prefix alone proves nothing, because the server
 * may have left out what is below it. */
static bool
has_entries(const struct s3_node *dir)
{
	return dir->index != NULL && dir->end > dir->first && rest_at(dir, dir->end - 1)[0] != '\0';
}

bool
index_lacks(const struct s3_node *dir, const char *name)
{
	return has_entries(dir) && !index_has(dir, name);
}

static bool
index_inherit(const struct s3_node *parent, struct s3_node *dir)
{
	const char *name = dir->key + strlen(parent->key);

	dir->index = parent->index;
	dir->next = dir->first = index_seek(parent, name, false);
	dir->end = index_seek(parent, name, true);
	if (has_entries(dir))
		dir->index->ref_nr++;
	else
		dir->index = NULL;
	return dir->index != NULL;
}

static int
listed_cmp(const void *a, const void *b)
{
	return strcmp(((const struct listed *)a)->rest, ((const struct listed *)b)->rest);
}

/* A refusal is no error here. The directory is then listed with a delimiter, which meets the error
 * again if it matters. */
int
index_take(struct s3 *s3, const struct s3_node *parent, struct s3_node *dir)
{
	struct listing l = {.prefix = dir->key,
			    .is_flat = true,
			    .with_dirs = true,
			    .has_fallback = true,
			    .page_keys = PAGE_KEYS_MAX};
	int rc = 0;

	if (s3->shown_ms != 0 ||
	    (parent != NULL && parent->index != NULL && index_inherit(parent, dir)))
		return 0;
	while (rc == 0 && !l.ended && l.nr < INDEX_KEYS_MAX)
		rc = page_read(s3, &l);
	if (rc != 0 || !l.ended || l.nr == 0) {
		if (rc == 0 && l.ended)
			rc = ENOENT;
		listing_fini(&l);
		return rc == ENOENT || rc == ETIMEDOUT ? rc : 0;
	}
	qsort(l.v, l.nr, sizeof(*l.v), listed_cmp);
	dir->index = must(calloc(1, sizeof(*dir->index)));
	*dir->index = (struct index){.ref_nr = 1, .prefix_len = strlen(dir->key), .listing = l};
	dir->next = dir->first = 0;
	dir->end = l.nr;
	return 0;
}

/* --- the entries of a directory --- */

struct lister {
	const struct fs_node *dir;
	struct fs_entry *entries;
	uint32_t nr;
};

/* Is this key no entry, but the marker of a folder, or an object of ours that describes another? */
static bool
is_auxiliary(const struct listed *l)
{
	if (l->rest[0] == '\0' || strcmp(l->rest, DIR_OBJECT) == 0)
		return l->size == 0;
	return starts_with(l->rest, XATTRS_PREFIX) &&
	       strlen(l->rest) == strlen(XATTRS_PREFIX) + HASH_DIGITS &&
	       strchr(l->rest, '/') == NULL;
}

static int
entry_list(void *arg, const struct listed *listed)
{
	struct lister *l = arg;
	struct fs_entry *e = &l->entries[l->nr];
	const char *rest = listed->rest;
	const size_t len = strlen(rest);
	const bool is_dir = len > 0 && rest[len - 1] == '/';

	if (is_auxiliary(listed))
		return 0;
	snprintf(e->name, sizeof(e->name), "%.*s", (int)(len - is_dir), rest);
	if (len - is_dir > NAME_MAX || !name_is_safe(e->name))
		snprintf(e->name, sizeof(e->name), "%.200s%s", rest,
			 is_dir && len <= 200 ? "" : "/");
	e->st = (struct stat){.st_mode = is_dir ? S_IFDIR : S_IFREG,
			      .st_size = (off_t)listed->size,
			      .st_mtim = listed->stored};
	l->nr++;
	return 0;
}

/* All keys below a subdirectory give one entry. */
static void
index_list(struct s3_node *dir, struct lister *l)
{
	while (l->nr < FS_PAGE_NR && dir->next < dir->end) {
		const char *rest = rest_at(dir, dir->next), *slash = strchr(rest, '/');
		struct listed listed = dir->index->listing.v[dir->next++];

		listed.rest =
		    must(slash != NULL ? strndup(rest, (size_t)(slash - rest) + 1) : strdup(rest));
		if (slash != NULL)
			dir->next = index_seek(dir, listed.rest, true);
		entry_list(l, &listed);
		free(listed.rest);
	}
	dir->listed = dir->next == dir->end;
}

static void
entry_refuse(struct fs_entry *e)
{
	const size_t len = strnlen(e->name, NAME_MAX - 1);

	e->name[len] = '/';
	e->name[len + 1] = '\0';
}

/* Check a subdirectory that a listing has shown. Returns EEXIST if its name is also that of an
 * object, and ENOTDIR if it has no objects. */
static int
subdir_check(const struct fs_node *dir, const char *name, char key[KEY_SIZE], struct s3_head *head)
{
	struct s3 *s3 = dir->fs->s3;
	int rc = dir->s3->index == NULL     ? object_head(s3, key, head)
		 : index_has(dir->s3, name) ? 0
					    : ENOENT;

	if (rc != ENOENT)
		return rc == 0 ? EEXIST : rc;
	rc = key_append_text(key, "/");
	if (rc == 0 && name_is_reserved(name) && (rc = dir_head(s3, key, "", head)) != ENOENT)
		return rc;
	/* The walk over a source finds that out when it lists the directory. */
	if ((rc == ENOENT || (rc == 0 && !dir->s3->is_source)) &&
	    prefix_probe(s3, key, false) == ENOENT)
		return ENOTDIR;
	return rc;
}

/* Check one entry of a page. A hashed name is replaced by the real one, and the name of an entry
 * that does not exist is emptied. */
static int
entry_check(void *arg, uint32_t lane, uint64_t idx)
{
	const struct lister *l = arg;
	struct fs_entry *e = &l->entries[idx];
	const bool is_dir = S_ISDIR(e->st.st_mode);
	char key[KEY_SIZE], real[KEY_SIZE] = "";
	struct s3_head head = {0};
	int rc;

	if (!name_is_safe(e->name) || (!is_dir && !name_is_reserved(e->name)))
		return 0;
	rc = key_join(key, l->dir->s3->key, e->name);
	if (rc == 0)
		rc = is_dir ? subdir_check(l->dir, e->name, key, &head)
			    : object_head(l->dir->fs->s3, key, &head);
	if (rc == 0 && name_is_reserved(e->name)) {
		rc = key_append(real, head.name) == 0 && strcmp(real, e->name) == 0 ? 0 : EILSEQ;
		if (rc == 0)
			memcpy(e->name, head.name, sizeof(e->name));
	}
	if (rc == ENOTDIR)
		e->name[0] = '\0';
	else if (rc == EEXIST || rc == EILSEQ || rc == ENOENT || rc == EPROTO || rc == ENAMETOOLONG)
		entry_refuse(e);
	else if (rc != 0)
		return rc;
	return 0;
}

int
bucket_list(struct fs_node *dir, struct fs_entry *entries, uint32_t *ret_nr)
{
	int rc = 0;

	for (*ret_nr = 0;
	     rc == 0 && *ret_nr == 0 && !dir->s3->listed && dir->fs->s3->shown_ms == 0;) {
		struct lister l = {.dir = dir, .entries = entries};

		if (dir->s3->index != NULL)
			index_list(dir->s3, &l);
		else
			rc = page_list(dir->fs->s3, dir->s3, entry_list, &l);
		if (rc == 0)
			rc = lanes_run(l.nr, FS_LANE_NR, entry_check, &l);
		for (uint32_t i = 0; rc == 0 && i < l.nr; i++)
			if (entries[i].name[0] != '\0')
				entries[(*ret_nr)++] = entries[i];
	}
	return rc;
}
