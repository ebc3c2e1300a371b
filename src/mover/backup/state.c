/* The state of a backup as JSON. Numbers of 64 bits are hexadecimal strings. */
#include "mover/backup/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "toolkit/target/target.h"

enum { STATE_BYTES_MAX = 16 << 10, READ_TRIES = 20 };

static json_t *
hex_json(uint64_t number)
{
	return json_sprintf("0x%" PRIx64, number);
}

static char *
state_encode(const struct backup_state *s)
{
	char uuid[37];
	json_auto_t *o = NULL;

	uuid_unparse_lower(s->container, uuid);
	o = json_pack("{s:i,s:b,s:s,s:o,s:s,s:o,s:s,s:o,s:i,s:I,s:o,s:i,s:i,s:s,s:i}", "version",
		      s->version != 0 ? MAX(s->version, 2) : STATE_VERSION, "complete",
		      state_is_complete(s), "id", s->id, "source", cli_json_text(s->source),
		      "container", uuid, "path_hash", hex_json(s->path_hash), "snapshot", s->name,
		      "base", hex_json(s->base), "doubt", (int)s->doubt, "files",
		      (json_int_t)s->file_nr, "target", hex_json(s->target), "step", (int)s->step,
		      "target_doubt", (int)s->target_doubt, "parts", s->parts, "keep",
		      (int)s->keep_nr);
	json_object_update_new(o, json_pack("{s:o,s:o,s:I,s:b,s:b,s:b,s:b,s:b,s:b,s:I}", "manifest",
					    hex_json(s->manifest), "draft", hex_json(s->draft),
					    "saved", (json_int_t)time(NULL), "overdue", s->overdue,
					    "suspect", s->is_suspect, "unversioned",
					    s->lacks_versions, "owners", s->has_owners, "guarded",
					    s->is_guarded, "withholds", s->withholds, "loss",
					    (json_int_t)s->loss_ver));
	return json_dumps(o, JSON_INDENT(2));
}

static bool
hex_parse(const char *text, uint64_t *ret)
{
	const char *end;

	return number_parse(text, '\0', ret, &end);
}

static bool
text_take(char *to, size_t size, const char *text, const char *alphabet)
{
	return (size_t)snprintf(to, size, "%s", text) < size &&
	       text[strspn(text, alphabet)] == '\0';
}

static bool
state_decode(json_t *o, struct backup_state *s)
{
	const char *id, *source, *uuid, *path_hash, *name, *base, *target, *parts;
	int version, doubt, step, target_doubt, keep_nr;
	const char *manifest = "0", *draft = "0";
	json_int_t file_nr, saved_s = 0;
	int overdue = 0, suspect = 1;

	if (json_unpack(o, "{s:i,s:s,s:s,s:s,s:s,s:s,s:s,s:i,s:I,s:s,s:i,s:i,s:s,s:i}", "version",
			&version, "id", &id, "source", &source, "container", &uuid, "path_hash",
			&path_hash, "snapshot", &name, "base", &base, "doubt", &doubt, "files",
			&file_nr, "target", &target, "step", &step, "target_doubt", &target_doubt,
			"parts", &parts, "keep", &keep_nr) != 0)
		return false;
	if (version < 1 || version > STATE_VERSION ||
	    (version >= 2 && json_unpack(o, "{s:s,s:s,s:I,s:b}", "manifest", &manifest, "draft",
					 &draft, "saved", &saved_s, "overdue", &overdue) != 0) ||
	    (version >= 3 && json_unpack(o, "{s:b}", "suspect", &suspect) != 0))
		return false;
	if (file_nr < 0 || keep_nr < 1 || keep_nr > BACKUP_KEEP_MAX || (unsigned)step > STEP_SEND ||
	    (unsigned)doubt > DOUBT_CONTENTS || (unsigned)target_doubt > DOUBT_CONTENTS)
		return false;
	*s = (struct backup_state){
	    .keep_nr = (uint32_t)keep_nr,
	    .doubt = doubt,
	    .file_nr = (uint64_t)file_nr,
	    .saved_s = saved_s,
	    .overdue = overdue,
	    .version = version < STATE_VERSION ? version : 0,
	    .is_suspect = suspect,
	    .lacks_versions = json_is_true(json_object_get(o, "unversioned")),
	    .has_owners = json_is_true(json_object_get(o, "owners")),
	    .is_guarded = json_is_true(json_object_get(o, "guarded")),
	    .withholds = json_is_true(json_object_get(o, "withholds")),
	    .loss_ver = (uint32_t)json_integer_value(json_object_get(o, "loss")),
	    .step = step,
	    .target_doubt = target_doubt};
	snprintf(s->source, sizeof(s->source), "%s", source);
	return text_take(s->id, sizeof(s->id), id, "0123456789abcdef") &&
	       strlen(id) == sizeof(s->id) - 1 &&
	       text_take(s->name, sizeof(s->name), name, "0123456789abcdefkup.-TZ") &&
	       text_take(s->parts, sizeof(s->parts), parts, "01") &&
	       uuid_parse(uuid, s->container) == 0 && hex_parse(path_hash, &s->path_hash) &&
	       hex_parse(manifest, &s->manifest) && hex_parse(draft, &s->draft) &&
	       hex_parse(base, &s->base) && hex_parse(target, &s->target) &&
	       (s->target == 0 || s->target > s->base);
}

bool
state_parse(struct fs_range text, struct backup_state *ret)
{
	json_auto_t *o = text.len > 0 ? json_loadb(text.buf, text.len, 0, NULL) : NULL;

	return state_decode(o, ret);
}

static int
file_read(const struct fs_node *dir, const char *name, uint64_t max_bytes, struct fs_range *ret)
{
	const struct fs_ops *ops = dir->fs->ops;
	scoped_node file = {0};
	struct stat st;
	int rc = fs_open(dir, name, O_RDONLY, &file);

	if (rc == 0)
		rc = fs_stat(&file, NULL, &st);
	if (rc == 0 &&
	    (!S_ISREG(st.st_mode) || st.st_size == 0 || (uint64_t)st.st_size > max_bytes))
		rc = EBADMSG;
	if (rc == 0) {
		*ret = (struct fs_range){.buf = malloc((size_t)st.st_size),
					 .len = (uint64_t)st.st_size};
		rc = ret->buf == NULL ? ENOMEM : ops->read(&file, *ret);
	}
	return rc;
}

/* Another part of the backup may replace the file between its opening and its reading. */
int
state_file_read(const struct fs_node *dir, const char *name, uint64_t max_bytes,
		struct fs_range *ret)
{
	for (int tries = 1;; tries++) {
		int rc;

		*ret = (struct fs_range){0};
		rc = file_read(dir, name, max_bytes, ret);
		if (rc != ESTALE || tries == READ_TRIES)
			return rc;
		free(ret->buf);
		fs_trouble_forget(dir->fs);
	}
}

int
state_load(const struct fs_node *top, struct backup_state *ret)
{
	struct fs_range text = {0};
	scoped_node dir = {0};
	int rc = fs_open(top, BACKUP_DIR, O_DIRECTORY, &dir);

	if (rc == 0)
		rc = state_file_read(&dir, STATE_FILE, STATE_BYTES_MAX, &text);
	if (rc == 0 && !state_parse(text, ret))
		rc = EBADMSG;
	free(text.buf);
	return rc;
}

/* Does the directory have the manifest of a backup? Where a listing tells the types of entries, it
 * takes fewer requests than a stat. */
static bool
has_manifest(const struct fs_node *top)
{
	static const char path[] = BACKUP_DIR "/" MANIFEST_DIR;
	CLEANUP(freep)
	struct fs_entry *page = NULL;
	scoped_node dir = {0};

	if (!fs_can(top->fs).lists_types)
		return fs_stat_below(top, path, &(struct stat){0}) == 0;
	return fs_open_below(top, path, strlen(path), &dir) == 0 && fs_first_page(&dir, &page) > 0;
}

int
state_find(const struct fs *fs, char *path, struct fs_node *ret_top, struct backup_state *ret)
{
	int missing = ENOENT;

	for (bool is_first = true;; is_first = false) {
		char *slash = strrchr(path, '/');
		int rc = fs_open_place(fs, path, ret_top);

		if (rc == 0)
			rc = state_load(ret_top, ret);
		if (rc == ENOENT && ret_top->fs != NULL && has_manifest(ret_top))
			rc = EBADMSG;
		if (rc == 0 || rc == ETIMEDOUT || (rc == EBADMSG && is_first))
			return rc;
		if (rc == EBADMSG || (rc == EACCES && missing == ENOENT))
			missing = rc == EBADMSG ? EUCLEAN : rc;
		else if (rc != ENOENT && rc != EACCES && rc != ENOTDIR && rc != ELOOP &&
			 rc != ENAMETOOLONG && ret_top->fs != NULL && missing != EUCLEAN)
			missing = EIO;
		fs_trouble_forget(fs);
		fs_close(ret_top);
		if (strcmp(path, "/") == 0)
			return missing;
		slash[slash == path] = '\0';
	}
}

static int
dir_get(const struct fs_node *parent, const char *name, mode_t mode, struct fs_node *ret)
{
	int rc = fs_open(parent, name, O_DIRECTORY, ret);

	if (rc != ENOENT)
		return rc;
	rc = fs_create(parent, name, S_IFDIR | 0700, ret);
	if (rc == 0)
		fs_set_attr(ret, NULL, &(struct stat){.st_mode = S_IFDIR | mode}, FS_MODE);
	return rc;
}

/* Whoever can read the backup can read its state, but not the names and files in there. */
int
state_dir_open(const struct fs_node *top, const char *name, struct fs_node *ret)
{
	scoped_node dir = {0};
	int rc = dir_get(top, BACKUP_DIR, 0755, name != NULL ? &dir : ret);

	if (rc == 0 && name != NULL)
		rc = dir_get(&dir, name, 0700, ret);
	return rc;
}

int
state_file_write(const struct fs_node *dir, const char *name, struct fs_range bytes, bool durable)
{
	struct fs_file file = {
	    .name = name,
	    .st = {.st_mode = S_IFREG | 0644, .st_size = (off_t)bytes.len},
	    .what = FS_MODE,
	    .data = bytes.buf,
	    .is_durable = durable,
	};

	return dir->fs->ops->store(dir, &file);
}

int
state_save(const struct fs_node *top, const struct backup_state *s)
{
	char *text = state_encode(s);
	scoped_node dir = {0};
	int rc = text == NULL ? ENOMEM : state_dir_open(top, NULL, &dir);

	if (rc == 0) {
		const struct fs_range all = {.buf = text, .len = strlen(text) + 1};

		text[all.len - 1] = '\n';
		rc = state_file_write(&dir, STATE_FILE, all, true);
	}
	free(text);
	return rc;
}
