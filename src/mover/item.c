/*
 * Copying one entry that is not a directory. It is made under a temporary name, gets its data and
 * attributes there, and is then renamed. So an entry with the final name, and with the source's
 * size and time, is a whole copy, and a later run leaves it alone.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "mover/s3/s3.h"
#include "client/lib/for_dfs.h"

const char *
temp_name(const char *name, char temp[TEMP_NAME_SIZE])
{
	snprintf(temp, TEMP_NAME_SIZE, TEMP_PREFIX "%016" PRIx64,
		 hash_bytes(name, strlen(name), 0));
	return temp;
}

bool
is_temp_name(const char *name)
{
	return strncmp(name, TEMP_PREFIX, strlen(TEMP_PREFIX)) == 0 &&
	       strlen(name) == TEMP_NAME_SIZE - 1;
}

/* Some file systems keep only whole seconds. */
bool
looks_copied(const struct stat *src, const struct stat *dst)
{
	return ((src->st_mode ^ dst->st_mode) & S_IFMT) == 0 && src->st_size == dst->st_size &&
	       src->st_rdev == dst->st_rdev && src->st_mtim.tv_sec == dst->st_mtim.tv_sec &&
	       (src->st_mtim.tv_nsec == dst->st_mtim.tv_nsec || dst->st_mtim.tv_nsec == 0);
}

static int
attrs_of(struct file_pair *pair, const char *special)
{
	const struct copy_item *item = pair->item;

	pair->step = "set the attributes of the copy";
	return attrs_copy(&(struct attr_pair){
	    .copy = item->copy,
	    .dir = item->dir,
	    .name = item->entry->name,
	    .st = &item->entry->st,
	    .src = &pair->src,
	    .dst = special != NULL ? &item->dir->dst : &pair->dst,
	    .special = special,
	    .record = item->record,
	});
}

static int
source_open(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->src;
	const char *name = item->entry->name;
	struct copy *c = item->copy;
	int rc;

	pair->step = "open it";
	if (pair->src.fs != NULL)
		return 0;
	if (item->opened != NULL && item->opened->fs != NULL) {
		pair->src = *item->opened;
		item->opened->fs = NULL;
		rc = 0;
	} else {
		rc = dir->fs->ops->open(dir, name, O_RDONLY, &pair->src);
	}
	if (rc == 0 && item->record != NULL)
		pair->src_layout = item->record->layout;
	else if (rc == 0 && copy_keeps_layout(c) && (pair->src.obj != NULL || copy_moves(c)))
		rc = layout_read(&pair->src, &item->entry->st, &pair->src_layout);
	pair->layout = layout_fit(c, item->dir, name, pair->src_layout);
	return rc != 0 ? rc : link_notice(c, item->dir, name, &pair->src);
}

static int
sum_complete(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	int rc = item->sum->known ? 0 : source_open(pair);

	if (rc != 0 || item->sum->known)
		return rc;
	pair->step = "read it";
	rc = data_sum(item, &pair->src, (uint64_t)item->entry->st.st_size, NULL, &item->sum->value);
	item->sum->known = rc == 0;
	return rc;
}

int
item_verify(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct stat *st = &item->entry->st;
	const struct record *r = item->record;
	int rc = r != NULL ? sum_complete(pair) : 0;

	if (rc != 0 || r == NULL ||
	    (r->type == (st->st_mode & S_IFMT) && r->size == (uint64_t)st->st_size &&
	     r->sum == item->sum->value))
		return rc;
	pair->step = "restore it";
	return EUCLEAN;
}

/* A damaged file is better than none. It replaces nothing, and must not look copied afterwards. */
static void
damaged_keep(struct file_pair *pair, const char *temp)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	struct stat there;

	if (dir->fs->ops->stat(dir, pair->item->dst_name, &there) == ENOENT)
		dir->fs->ops->rename(dir, temp, dir, pair->item->dst_name);
}

static bool
has_other_links(const struct copy_item *item, const struct stat *there)
{
	return item->copy->mode != COPY_PLAIN && item->dir->dst.fs->s3 != NULL &&
	       !s3_links_match(&item->entry->st, there);
}

bool
item_has_other_etag(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;

	return item->dir->src.s3 != NULL && S_ISREG(item->entry->st.st_mode) &&
	       (source_open(pair) != 0 || s3_etag_differs(item, &pair->src));
}

/* Can the file that looks copied stay? Its mode and owner are then brought up to date. */
static bool
file_stays(struct file_pair *pair, const struct stat *there)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	/* Only known contents may get the ETag of an S3 object. */
	const bool lacks_ctime = dir->obj != NULL && item->record != NULL &&
				 item->record->layout.ctime_ns != 0 &&
				 item->record->layout.ctime_ns != time_ns(there->st_ctim);
	const bool is_doubted = item_is_doubted(item) || item_has_other_etag(pair);
	const bool compare = item->copy->verify || is_doubted || lacks_ctime;
	bool differ = attrs_differ(item->copy, &item->entry->st, there) || is_doubted;
	int rc;

	if (!differ && !compare)
		return true;
	rc = source_open(pair);
	if (rc == 0 && differ && item->copy->mode != COPY_PLAIN)
		fs_permit(dir, item->dst_name, S_IRUSR | S_IWUSR);
	if (rc == 0)
		rc = dir->fs->ops->open(dir, item->dst_name, O_RDONLY, &pair->dst);
	if (rc == 0 && !copy_backs_up(item->copy) && layout_differs(&pair->dst, pair->layout))
		rc = EBADMSG;
	if (rc == 0 && compare)
		pair->was_wrong = (rc = data_compare(pair)) == EBADMSG;
	if (rc == 0 && compare && copy_has_records(item->copy))
		rc = item_verify(pair);
	if (rc == 0 && differ && dir->s3 != NULL) /* new attributes are a new object there */
		differ = has_other_links(item, there) ||
			 attrs_compare(item->copy, &item->entry->st, &pair->src, &pair->dst) != 0;
	if (rc == 0 && is_doubted &&
	    item->copy->mode == COPY_PLAIN) /* for the extended attributes */
		fs_permit(dir, item->dst_name, S_IWUSR);
	if (rc == 0 && differ)
		rc = attrs_of(pair, NULL);
	fs_close(&pair->dst);
	return rc == 0;
}

/* Objects of different runs can have one inode number, and only a manifest says that they agree. */
static bool
may_link(struct file_pair *pair, const char *target)
{
	const struct copy_item *item = pair->item;
	const char *name = path_name(item->same_path);
	const mode_t mode = item->entry->st.st_mode;
	struct fs_node dir = {0};
	char first[PATH_MAX];
	bool same;

	if (item->dir->src.fs->s3 == NULL || item->record != NULL ||
	    (!S_ISREG(mode) && !S_ISLNK(mode)))
		return true;
	same = fs_open_below(item->same_top, item->same_path, (size_t)(name - item->same_path),
			     &dir) == 0;
	if (same && S_ISLNK(mode))
		same = dir.fs->ops->read_link(&dir, name, first) == 0 && strcmp(first, target) == 0;
	else if (same)
		same = source_open(pair) == 0 &&
		       dir.fs->ops->open(&dir, name, O_RDONLY, &pair->dst) == 0 &&
		       data_compare(pair) == 0;
	fs_close(&pair->dst);
	fs_close(&dir);
	return same;
}

static bool
stays(struct file_pair *pair, const struct stat *there, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	char old[PATH_MAX];
	struct stat first;

	/* An interrupted run may have copied this name first. */
	if (item->same_path != NULL && dir->fs->s3 == NULL) {
		const bool linked = fs_stat_below(item->same_top, item->same_path, &first) == 0 &&
				    fs_same_inode(&first, there);

		if (item->copy->mode != COPY_PLAIN || item->dir->src.fs->s3 == NULL)
			return linked;
		if (!linked && may_link(pair, target))
			return false;
	}
	if (item->differs || !looks_copied(&item->entry->st, there))
		return false;
	if (item->copy->mode != COPY_PLAIN && dir->fs->s3 == NULL &&
	    (there->st_nlink > item->entry->st.st_nlink ||
	     inode_is_shared(item->copy, &item->entry->st, there)))
		return false;
	/* Another part may keep the same file for another source. */
	if (item->copy->mode != COPY_PLAIN && item->copy->part_nr > 1 && item_is_doubted(item) &&
	    dir->fs->s3 == NULL && there->st_nlink > 1)
		return false;
	if (has_other_links(item, there) && !(S_ISREG(there->st_mode) && item_is_doubted(item)))
		return false;
	if (item_is_doubted(item) && S_ISLNK(there->st_mode) && copy_moves(item->copy))
		return false;
	if (item_is_doubted(item) && S_ISLNK(there->st_mode) && fs_uid(dir->fs) == 0 &&
	    (there->st_uid != item->entry->st.st_uid || there->st_gid != item->entry->st.st_gid))
		return false;
	if (S_ISREG(there->st_mode))
		return file_stays(pair, there);
	if (!S_ISLNK(there->st_mode))
		return !item_is_doubted(item) && !attrs_differ(item->copy, &item->entry->st, there);
	return dir->fs->ops->read_link(dir, item->dst_name, old) == 0 && strcmp(old, target) == 0;
}

/* Open what an earlier run of this user has left, if it can be continued. Returns the offset. */
static uint64_t
temp_resume(struct file_pair *pair, const char *temp)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	uint64_t off = 0;
	struct stat st;

	if (dir->fs->ops->open(dir, temp, O_RDWR, &pair->dst) == 0 &&
	    dir->fs->ops->stat(&pair->dst, NULL, &st) == 0 && S_ISREG(st.st_mode) &&
	    st.st_uid == fs_uid(dir->fs) && st.st_nlink == 1)
		off = data_resume_off(pair);
	if (off == 0)
		fs_close(&pair->dst);
	return off;
}

/* Another run that copies to the same name replaces our temporary file with its own. */
static int
temp_is_ours(const struct file_pair *pair, const char *temp)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	struct stat ours, named;
	int rc;

	if (fs_is_container(dir->fs))
		return 0; /* setting the attributes would have failed */
	rc = dir->fs->ops->stat(&pair->dst, NULL, &ours);
	if (rc == 0)
		rc = dir->fs->ops->stat(dir, temp, &named);
	return rc == 0 && !fs_same_inode(&ours, &named) ? ENOENT : rc;
}

/* Fill the new temporary file from the older version, and write what differs. */
static int
temp_patch(struct file_pair *pair)
{
	const struct copy_patch *patch = pair->item->patch;
	const struct fs_ops *ops = patch->dir->fs->ops;
	struct fs_node older = {0};
	int rc = ops->open(patch->dir, patch->name, O_RDONLY, &older);

	if (rc == 0)
		rc = ops->clone(&older, &pair->dst);
	fs_close(&older);
	if (rc == 0)
		return data_patch(pair);
	rc = ops->set_attr(&pair->dst, NULL, &(struct stat){0}, FS_SIZE);
	return rc != 0 ? rc : data_copy(pair, 0);
}

static int
file_make(struct file_pair *pair, const char *temp)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	uint64_t off = 0;
	int rc = source_open(pair);

	if (rc != 0)
		return rc;
	pair->step = "create the copy";
	rc = layout_create(dir, temp, S_IFREG, pair->layout,
			   attrs_wanted(pair->item->copy, &pair->item->entry->st).st_uid,
			   &pair->dst);
	if (rc == EEXIST)
		off = temp_resume(pair, temp);
	if (rc != 0 && off == 0)
		return rc;
	rc = pair->item->patch != NULL && off == 0 ? temp_patch(pair) : data_copy(pair, off);
	if (rc == 0 && copy_has_records(pair->item->copy))
		rc = item_verify(pair);
	if (rc == 0 && pair->item->copy->verify)
		rc = data_compare(pair);
	if (rc == 0)
		rc = attrs_of(pair, NULL);
	if (rc == 0)
		rc = temp_is_ours(pair, temp);
	if (rc != 0)
		return rc;
	pair->step = "write the copy";
	return fs_close(&pair->dst);
}

/* EEXIST: something else has the temporary name. */
static int
temp_make(struct file_pair *pair, const char *temp, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const struct stat wanted = attrs_wanted(item->copy, &item->entry->st);
	int rc;

	if (item->same_path != NULL && may_link(pair, target)) {
		pair->step = "create the copy";
		rc = dir->fs->ops->link(item->same_top, item->same_path, dir, temp);
		if (rc == 0 || rc == EEXIST)
			return rc;
	}
	pair->step = "create the copy";
	if (S_ISREG(item->entry->st.st_mode))
		return file_make(pair, temp);
	rc = dir->fs->ops->create_special(dir, temp, &wanted, target);
	return rc != 0 ? rc : attrs_of(pair, temp);
}

static int
temp_replace(struct file_pair *pair, const char *target)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	char temp[TEMP_NAME_SIZE];
	const bool may_fit = whole_may_fit(pair->item);
	int rc = may_fit ? source_open(pair) : 0;

	temp_name(pair->item->dst_name, temp);
	if (rc != 0 || (may_fit && whole_send(pair, temp)))
		return rc;
	rc = temp_make(pair, temp, target);
	if (rc == EEXIST && dir->fs->ops->unlink(dir, temp) == 0)
		rc = temp_make(pair, temp, target);
	if (rc == 0) {
		pair->step = "name the copy";
		rc = dir->fs->ops->rename(dir, temp, dir, pair->item->dst_name);
	}
	fs_close(&pair->dst);
	if (rc == EUCLEAN)
		damaged_keep(pair, temp);
	/* After ENOENT the name is not ours, and after ETIMEDOUT the next run goes on with it. */
	if (rc != 0 && rc != ENOENT && rc != ETIMEDOUT)
		dir->fs->ops->unlink(dir, temp);
	return rc;
}

static int
bucket_replace(struct file_pair *pair, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const bool is_file = S_ISREG(item->entry->st.st_mode);
	int rc = is_file ? source_open(pair) : 0;

	if (!is_file && !S_ISLNK(item->entry->st.st_mode))
		rc = item->dir->src.fs->ops->open(&item->dir->src, item->entry->name, O_PATH,
						  &pair->src);
	data_sum_begin(pair);
	if (rc == 0)
		rc = s3_put(pair, target);
	data_sum_end(pair, rc == 0 && item->patch == NULL &&
			       pair->read.bytes == (uint64_t)item->entry->st.st_size);
	if (rc == 0 && is_file && item->copy->verify) {
		pair->step = "verify it";
		rc = dir->fs->ops->open(dir, item->dst_name, O_RDONLY, &pair->dst);
		if (rc == 0)
			rc = data_compare(pair);
		fs_close(&pair->dst);
	}
	return rc;
}

/* file_make() verifies a file while it is still under its temporary name. */
static int
replace(struct file_pair *pair, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	int (*const put)(struct file_pair *, const char *) =
	    dir->fs->s3 != NULL ? bucket_replace : temp_replace;
	int rc = 0;

	if (copy_has_records(item->copy) &&
	    (dir->fs->s3 != NULL || !S_ISREG(item->entry->st.st_mode)))
		rc = item_verify(pair);
	if (rc == 0)
		rc = put(pair, target);
	if ((rc != ENOSPC && rc != EDQUOT) || !item->copy->makes_room)
		return rc;
	if (dir->fs->ops->unlink(dir, item->dst_name) != 0 && dir->fs->s3 != NULL)
		return rc;
	/* libdfs frees this file and those before it in the background. */
	(void)dc_later_wait(0);
	return put(pair, target);
}

static bool
data_stays(const struct copy_item *item)
{
	return item->patch->range_nr == 0 && item->patch->size == (uint64_t)item->entry->st.st_size;
}

/* Attributes are set in place. So is data in a container, whose snapshots keep the old version. */
static int
patch_in_place(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	int rc = source_open(pair), close_rc;

	if (rc != 0)
		return rc;
	pair->step = "write the copy";
	fs_permit(dir, item->dst_name, S_IRUSR | S_IWUSR);
	rc = dir->fs->ops->open(dir, item->dst_name, data_stays(item) ? O_RDONLY : O_RDWR,
				&pair->dst);
	if (rc == 0 && !data_stays(item))
		rc = data_patch(pair);
	if (rc == 0 && item->copy->verify)
		rc = data_compare(pair);
	if (rc == 0)
		rc = attrs_of(pair, NULL);
	close_rc = fs_close(&pair->dst);
	return rc != 0 ? rc : close_rc;
}

/* stays() does not read a file whose links are wrong, but the user must hear of its data. */
static int
correct(struct file_pair *pair, const struct stat *there, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const bool is_right = stays(pair, there, target);

	if (!is_right && !pair->was_wrong && there->st_nlink > 1 && S_ISREG(there->st_mode) &&
	    looks_copied(&item->entry->st, there) && source_open(pair) == 0 &&
	    dir->fs->ops->open(dir, item->dst_name, O_RDONLY, &pair->dst) == 0) {
		pair->was_wrong = data_compare(pair) == EBADMSG;
		fs_close(&pair->dst);
	}
	if (pair->was_wrong || !looks_copied(&item->entry->st, there))
		copy_notice(item->copy, item->dir, item->entry->name,
			    "its copy differs from the source, and is replaced");
	if (!is_right)
		return replace(pair, target);
	item->copy->unchanged_nr++;
	return 0;
}

static int
item_run(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *src = &item->dir->src, *dst = &item->dir->dst;
	char target[PATH_MAX] = "";
	struct stat there;
	int rc = 0;

	pair->step = "read it";
	if (S_ISLNK(item->entry->st.st_mode))
		rc = item->opened != NULL && item->opened->fs != NULL
			 ? s3_link_read(item->opened, target)
			 : src->fs->ops->read_link(src, item->entry->name, target);
	if (rc != 0)
		return rc;
	if (!S_ISREG(item->entry->st.st_mode))
		*item->sum = (struct file_sum){.known = true,
					       .value = hash_bytes(target, strlen(target), 0)};
	if (copy_is_dry(item->copy))
		return item_compare(pair, target);
	if (copy_backs_up(item->copy) && item->record != NULL)
		*item->sum = (struct file_sum){.known = true, .value = item->record->sum};
	if (item->patch != NULL && dst->fs->s3 == NULL &&
	    (fs_is_container(dst->fs) || data_stays(item)))
		return patch_in_place(pair);
	if (item->dir->is_new || (item->differs && item->same_path == NULL) ||
	    dst->fs->ops->stat(dst, item->dst_name, &there) != 0)
		return replace(pair, target);
	pair->step = "replace what has its name";
	if (S_ISDIR(there.st_mode))
		return EISDIR;
	if (item->copy->mode == COPY_CORRECTION && item_is_doubted(item) && !item->unrecorded)
		return correct(pair, &there, target);
	if (!stays(pair, &there, target))
		return replace(pair, target);
	item->copy->unchanged_nr++;
	return 0;
}

/* After the copy has its name, which changes the ctime. */
static int
item_finish(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct stat *st = &item->entry->st;
	struct record r = {.dir = item->dir->id,
			   .type = st->st_mode & S_IFMT,
			   .size = (uint64_t)st->st_size,
			   .owner = owner_to_record(item->copy, st)};
	const bool records = copy_backs_up(item->copy) && !item->unrecorded &&
			     (item->record == NULL || pair->version[0] != '\0' ||
			      (r.owner.known && !item->record->owner.known));
	int rc = records && S_ISREG(st->st_mode) ? source_open(pair) : 0;

	if (rc != 0)
		return rc;
	pair->step = "set the attributes of the copy";
	rc = layout_set_ctime(&item->dir->dst, item->dst_name, pair->layout);
	if (rc != 0 || !records || (rc = sum_complete(pair)) != 0)
		return rc;
	memcpy(r.name, item->entry->name, strlen(item->entry->name));
	r.sum = item->sum->value;
	r.layout = pair->src_layout;
	memcpy(r.version, pair->version, sizeof(r.version));
	if (item->dir->dst.s3 != NULL && r.version[0] == '\0')
		rc = s3_version_get(&item->dir->dst, item->dst_name, r.version);
	if (rc == 0)
		copy_record(item->copy, &r);
	return rc;
}

bool
item_copy(const struct copy_item *found)
{
	struct fs_entry entry = *found->entry;
	struct copy_item wanted = *found, *item = &wanted;
	const struct stat *st = &entry.st;
	struct file_pair pair = {.item = item};
	struct copy *c = item->copy;
	int rc;

	if (item_is_withheld(found)) {
		c->done_nr++;
		return false;
	}
	item_owner_restore(found, &entry.st);
	item->entry = &entry;
	rc = item_run(&pair);
	if (rc == 0 && !copy_is_dry(c))
		rc = item_finish(&pair);
	if (rc == 0)
		s3_later_report(item, pair.src.fs == NULL && item->opened != NULL ? item->opened
										  : &pair.src);
	fs_close(&pair.src);
	fs_close(&pair.dst);
	c->done_nr++;
	if (S_ISREG(st->st_mode))
		c->done_bytes += (uint64_t)st->st_size - pair.passed_bytes;
	if (!S_ISREG(st->st_mode) && (rc == ENOTSUP || rc == EPERM))
		copy_unsupported(c, item->dir, item->entry->name, pair.step, rc);
	else if (rc != 0)
		copy_fail(c, item->dir, item->entry->name, pair.step, rc);
	else if (S_ISREG(st->st_mode))
		c->file_nr++;
	else if (S_ISLNK(st->st_mode))
		c->link_nr++;
	else
		c->special_nr++;
	return rc == 0;
}
