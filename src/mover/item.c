/*
 * Copying one entry that is not a directory. It gets its name when its data and attributes are
 * complete, and the source is still the version that they were read from. So an entry with the
 * final name, and with the source's size and time, is a whole copy, and a later run leaves it
 * alone.
 */
#include <errno.h>
#include <sys/param.h>
#include <time.h>

#include "mover/copy.h"
#include "client/lib/for_dfs.h"

enum {
	ATTEMPTS_MAX = 4, /* for a file that changes */
	FAT_STEP_S = 2,   /* FAT keeps times in steps of two seconds */
	/* The tick of the clock from which a kernel's file system takes its times. */
	TICK_NS = 20000000,
};

/* Return how much later the second time is, in the steps of the coarser file system. */
static int64_t
time_lead(long step, const struct stat *a, const struct stat *b)
{
	return b->st_mtim.tv_sec - a->st_mtim.tv_sec
		   ?: b->st_mtim.tv_nsec / step - a->st_mtim.tv_nsec / step;
}

bool
looks_copied(const struct fs *fs, const struct stat *src, const struct stat *dst)
{
	return ((src->st_mode ^ dst->st_mode) & S_IFMT) == 0 && src->st_size == dst->st_size &&
	       src->st_rdev == dst->st_rdev && time_lead(fs_time_step(fs, dst), src, dst) == 0;
}

struct attr_pair
item_attrs(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;

	return (struct attr_pair){
	    .copy = item->copy,
	    .dir = item->dir,
	    .name = item->entry->name,
	    .st = &item->entry->st,
	    .src = &pair->src,
	    .dst = &pair->dst,
	    .record = item->record,
	    .unknown = pair->facts.unknown,
	};
}

/* --- the source --- */

/* Wait until the file's last change is at least one tick old. A write in the same tick would not
 * change the times, and the copy would miss it. */
static void
tick_await(const struct fs *fs, const struct stat *st)
{
	const uint64_t wait_ns = TICK_NS + (uint64_t)fs_time_step(fs, st);
	struct timespec now;
	uint64_t age_ns;

	clock_gettime(CLOCK_REALTIME, &now);
	age_ns = time_ns(now) - time_ns(st->st_ctim);
	if (!fs_can(fs).has_exact_times && age_ns < wait_ns)
		dc_sleep(wait_ns - age_ns);
}

/* Open the source, unless it is open. Returns ESTALE if the file has changed while it waited for
 * its turn, as a large one does. */
static int
source_open(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->src;
	const bool is_file = S_ISREG(pair->seen.st_mode);
	struct fs_entry e = *item->entry;
	struct copy *c = item->copy;
	int rc = 0;

	pair->step = "open it";
	if (pair->src.fs != NULL)
		return 0;
	if (item->opened != NULL && item->opened->fs != NULL) {
		pair->src = *item->opened;
		item->opened->fs = NULL;
	} else if (is_file && e.is_bare && !fs_can(dir->fs).lists_types &&
		   (uint64_t)e.st.st_size <= fs_can(dir->fs).whole_bytes) {
		rc = fs_look(dir, &e, true, &pair->src);
	}
	if (rc == 0 && pair->src.fs == NULL)
		rc = fs_open(dir, e.name, is_file ? O_RDONLY : O_PATH, &pair->src);
	pair->facts = fs_facts_of(&pair->src);
	if (rc != 0 || !is_file)
		return rc;
	tick_await(dir->fs, &pair->seen);
	if (pair->seen.st_size > FS_BUFFER_BYTES)
		rc = fs_is_still(&pair->src, &pair->seen);
	if (rc == 0 && item->record != NULL)
		pair->src_layout = item->record->layout;
	else if (rc == 0)
		rc = layout_read(c, &pair->src, &item->entry->st, &pair->src_layout);
	pair->layout = layout_fit(c, item->dir, e.name, pair->src_layout);
	return rc != 0 ? rc : link_notice(c, item->dir, e.name, &pair->src);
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

/* --- storing --- */

/* Give a copy whose checksum is wrong its name, because a damaged file is better than none. It
 * replaces nothing, and gets an old time, so that it looks neither copied nor newer. */
static void
damaged_keep(struct file_pair *pair, const char *temp)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	struct stat there;

	if (fs_stat(dir, pair->item->dst_name, &there) == ENOENT) {
		fs_set_attr(dir, temp, &(struct stat){.st_mtim.tv_sec = 1}, FS_TIMES);
		fs_rename(dir, temp, dir, pair->item->dst_name);
	}
}

/* May this name become a hard link to the copy of same_path? If they may be different files, their
 * contents are compared. */
static bool
may_link(struct file_pair *pair, const char *target)
{
	const struct copy_item *item = pair->item;
	const mode_t mode = item->entry->st.st_mode;
	scoped_node dir = {0};
	char first[PATH_MAX];
	const char *name = path_name(item->same_path);
	bool same;

	if (!item->may_be_other || (!S_ISREG(mode) && !S_ISLNK(mode)))
		return true;
	same = fs_open_above(item->same_top, item->same_path, &dir) == 0;
	if (same && S_ISLNK(mode))
		same = fs_read_link(&dir, name, first) == 0 && strcmp(first, target) == 0;
	else if (same)
		same = source_open(pair) == 0 && fs_open(&dir, name, O_RDONLY, &pair->dst) == 0 &&
		       data_compare(pair) == 0;
	fs_close(&pair->dst);
	return same;
}

/* Open what an earlier run of this user has left, if it can be continued. Returns the offset. */
static uint64_t
temp_resume(struct file_pair *pair, const char *temp)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	uint64_t off = 0;
	struct stat st;

	if (fs_open(dir, temp, O_RDWR, &pair->dst) == 0 && fs_stat(&pair->dst, NULL, &st) == 0 &&
	    S_ISREG(st.st_mode) && st.st_uid == fs_uid(dir->fs) && st.st_nlink == 1)
		off = data_resume_off(pair);
	if (off == 0)
		fs_close(&pair->dst);
	return off;
}

/* Fill the new temporary file from the older version, and write what differs. */
static int
temp_patch(struct file_pair *pair)
{
	const struct fs_patch *patch = pair->item->patch;
	const struct fs_ops *ops = patch->dir->fs->ops;
	scoped_node older = {0};
	int rc = fs_open(patch->dir, patch->name, O_RDONLY, &older);

	if (rc == 0)
		rc = ops->clone(&older, &pair->dst);
	if (rc == 0)
		return data_patch(pair);
	rc = fs_set_attr(&pair->dst, NULL, &(struct stat){0}, FS_SIZE);
	return rc != 0 ? rc : data_copy(pair, 0);
}

static int
file_make(struct file_pair *pair, const struct attr_pair *attrs, const char *temp,
	  const struct fs_new *what)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	uint64_t off = 0;
	int rc = dir->fs->ops->create(dir, temp, what, &pair->dst);

	if (rc == EEXIST)
		off = temp_resume(pair, temp);
	if (rc != 0 && off == 0)
		return rc;
	rc = pair->item->patch != NULL && off == 0 ? temp_patch(pair) : data_copy(pair, off);
	if (rc == 0 && copy_has_records(pair->item->copy))
		rc = item_verify(pair);
	if (rc == 0 && pair->item->copy->verify)
		rc = data_compare(pair);
	if (rc != 0)
		return rc;
	pair->step = "set the attributes of the copy";
	return attrs_copy(attrs) ?: fs_is_still(&pair->src, &pair->seen);
}

/* Make the whole copy under its temporary name. Returns EEXIST if something else has that name. */
static int
temp_make(struct file_pair *pair, struct attr_pair attrs, const char *temp, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const struct stat *st = attrs.st;
	struct fs_new what = {
	    .uid = attrs_wanted(&attrs).st_uid, .target = target, .device = st->st_rdev};
	struct fs_node other = {0};
	int rc;

	if (item->same_path != NULL && may_link(pair, target)) {
		pair->step = "create the copy";
		rc = fs_open_above(item->same_top, item->same_path, &other)
			 ?: dir->fs->ops->link(&other, path_name(item->same_path), dir, temp);
		fs_close(&other);
		if (rc == 0 || rc == EEXIST)
			return rc;
	}
	rc = S_ISLNK(st->st_mode) && !copy_moves(item->copy) ? 0 : source_open(pair);
	if (rc != 0)
		return rc;
	pair->step = "create the copy";
	what.mode = attrs_first_mode(&attrs, dir, (st->st_mode & S_IFMT) | 0600);
	what.layout = pair->layout;
	if (S_ISREG(st->st_mode))
		return file_make(pair, &attrs, temp, &what);
	rc = dir->fs->ops->create(dir, temp, &what, NULL);
	if (rc != 0)
		return rc;
	pair->step = "set the attributes of the copy";
	attrs.special = temp;
	if (!S_ISLNK(st->st_mode) || copy_moves(item->copy))
		rc = fs_open(dir, temp, O_PATH, &pair->dst);
	else
		attrs.src = &other;
	rc = rc ?: attrs_copy(&attrs);
	fs_close(&pair->dst);
	return rc;
}

/* Make the copy under a temporary name, and rename it. Unlike store_whole(), this can be resumed,
 * and reports each attribute that the destination refuses. */
static int
store_in_steps(struct file_pair *pair, const struct attr_pair *attrs, const char *target)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	char temp[TEMP_NAME_SIZE];
	int rc = temp_make(pair, *attrs, temp_name(pair->item->dst_name, temp), target);

	if (rc == EEXIST && fs_unlink(dir, temp) == 0)
		rc = temp_make(pair, *attrs, temp, target);
	if (rc == 0) {
		pair->step = "name the copy";
		rc = fs_commit(dir, pair->item->dst_name, &pair->dst);
	}
	fs_close(&pair->dst);
	if (rc == EUCLEAN)
		damaged_keep(pair, temp);
	/* After ENOENT the name is not ours, and after ETIMEDOUT the next run goes on with it. */
	if (rc != 0 && rc != ENOENT && rc != ETIMEDOUT)
		fs_unlink(dir, temp);
	return rc;
}

/* Read a small file into the item's buffer. Returns ENOTSUP if it has extended attributes or a
 * hole. */
static int
small_read(struct file_pair *pair, struct fs_file *f)
{
	static const uint8_t zeros[FS_SUM_BYTES];
	const struct fs_range data = {.buf = pair->item->buf, .len = (uint64_t)f->st.st_size};
	int rc = f->xattrs.len > 0 ? ENOTSUP : data.len > 0 ? fs_read(&pair->src, data) : 0;

	data_sum_end(pair, rc == 0);
	for (uint64_t at = 0; rc == 0 && at + sizeof(zeros) <= data.len; at += sizeof(zeros))
		if (memcmp((uint8_t *)data.buf + at, zeros, sizeof(zeros)) == 0)
			rc = ENOTSUP;
	f->data = data.buf;
	if (rc == 0 && copy_has_records(pair->item->copy))
		rc = item_verify(pair);
	return rc ?: fs_is_still(&pair->src, &pair->seen);
}

static int
store_whole(struct file_pair *pair, const struct attr_pair *attrs, const char *target,
	    const struct fs_patch *patch)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const bool is_file = S_ISREG(attrs->st->st_mode), renames = fs_can(dir->fs).renames;
	struct fs_file f = {
	    .name = item->dst_name,
	    .data = S_ISLNK(attrs->st->st_mode) ? target : NULL,
	    .source = is_file ? &pair->src : NULL,
	    .seen = &pair->seen,
	    .buffer = {.buf = item->buf, .len = (uint64_t)item->lane_nr * FS_BUFFER_BYTES},
	    .patch = patch,
	    .sent_bytes = &item->copy->moved_bytes,
	};
	int rc = S_ISLNK(attrs->st->st_mode) ? 0 : source_open(pair);

	rc = rc ?: attrs_take(attrs, &f);
	f.layout = pair->layout;
	f.st.st_mode = (f.what & FS_MODE) != 0 || !renames
			   ? f.st.st_mode
			   : attrs_first_mode(attrs, dir, S_IFREG | 0600);
	data_sum_begin(pair);
	if (rc == 0 && renames)
		rc = small_read(pair, &f);
	if (rc == 0 && (rc = dir->fs->ops->store(dir, &f)) != 0)
		pair->step = f.source_failed ? "read it" : "write the copy";
	data_sum_end(pair, rc == 0 && patch == NULL && pair->read.bytes == (uint64_t)f.st.st_size);
	codec_wr_fini(&f.xattrs);
	memcpy(pair->version, f.version, sizeof(f.version));
	item->copy->moved_bytes += rc == 0 && renames ? (uint64_t)f.st.st_size : 0;
	if (rc == 0 && is_file && item->copy->verify) {
		pair->step = "verify it";
		rc = fs_open(dir, item->dst_name, O_RDONLY, &pair->dst) ?: data_compare(pair);
		fs_close(&pair->dst);
	}
	return rc;
}

/* Store the copy, in one step if it is a small and usual file. Whatever is unusual, or fails in one
 * step, takes the several steps, which report it. */
static int
store(struct file_pair *pair, const struct attr_pair *attrs, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_traits *dst = &fs_can(item->dir->dst.fs);
	int rc = ENOTSUP;

	if (!dst->renames ||
	    (S_ISREG(attrs->st->st_mode) && (attrs->st->st_mode & (S_ISUID | S_ISGID)) == 0 &&
	     (uint64_t)attrs->st->st_size <= dst->whole_bytes && item->same_path == NULL &&
	     !item->copy->verify))
		rc = store_whole(pair, attrs, target, item->patch);
	return rc == 0 || rc == ESTALE || rc == ETIMEDOUT || !dst->renames
		   ? rc
		   : store_in_steps(pair, attrs, target);
}

/* Store a new copy in place of what has its name. Attributes that the source does not know are
 * taken from the old file. */
static int
replace(struct file_pair *pair, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	struct attr_pair attrs = item_attrs(pair);
	struct stat st = *attrs.st;
	scoped_node old = {0};
	int rc = 0;

	attrs.st = &st;
	if (attrs.unknown != 0 && pair->there != NULL && S_ISREG(pair->there->st.st_mode) &&
	    fs_can(dir->fs).renames) {
		st.st_mode = (attrs.unknown & FS_MODE) != 0
				 ? pair->there->st.st_mode & ~(S_ISUID | S_ISGID)
				 : st.st_mode;
		st.st_uid = pair->there->st.st_uid;
		st.st_gid = pair->there->st.st_gid;
		attrs.unknown = 0;
		attrs.replaced = &old;
		rc = fs_open(dir, item->dst_name, O_PATH, &old);
	}
	if (rc == 0 && copy_has_records(item->copy) &&
	    (!fs_can(dir->fs).renames || !S_ISREG(st.st_mode)))
		rc = item_verify(pair);
	rc = rc ?: store(pair, &attrs, target);
	if ((rc == ENOSPC || rc == EDQUOT) && item->copy->makes_room &&
	    (fs_unlink(dir, item->dst_name) == 0 || fs_can(dir->fs).renames)) {
		(void)dc_later_wait(
		    0); /* libdfs frees this file and those before it in the background */
		rc = store(pair, &attrs, target);
	}
	return rc;
}

/* --- what the destination has --- */

static bool
has_other_links(const struct copy_item *item, const struct stat *there)
{
	return item->copy->mode != COPY_PLAIN &&
	       !FS_CALL(item->dir->dst.fs, links_match, true, &item->entry->st, there);
}

bool
item_has_other_etag(struct file_pair *pair)
{
	const struct fs_node *dir = &pair->item->dir->dst;
	const struct attr_pair attrs = item_attrs(pair);
	bool differs;

	if (pair->facts.unknown == 0 || !S_ISREG(attrs.st->st_mode) || pair->item->entry->is_bare)
		return false;
	differs = fs_open(dir, pair->item->dst_name, O_PATH, &pair->dst) != 0 ||
		  xattrs_compare(&attrs, 0, ETAG_XATTR) != 0;
	fs_close(&pair->dst);
	return differs;
}

/* Do the owner, mode or extended attributes of the copy differ from the source's? It opens only an
 * entry that may have extended attributes, and needs no right to read it. */
static bool
access_differs(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *src = &item->dir->src, *dst = &item->dir->dst;
	struct attr_pair attrs = item_attrs(pair);
	scoped_node own = {0};
	bool differs = !attrs_match(&attrs, &pair->there->st);

	if (differs || S_ISLNK(attrs.st->st_mode) || (attrs.unknown & FS_XATTRS) != 0)
		return differs;
	attrs.src = pair->src.fs != NULL ? &pair->src : &own;
	differs =
	    (attrs.src == &own && !item->entry->is_bare &&
	     fs_open(src, attrs.name, O_PATH, &own) != 0) ||
	    (!pair->there->is_bare && fs_open(dst, item->dst_name, O_PATH, &pair->dst) != 0) ||
	    xattrs_compare(&attrs, pair->there->st.st_mode, "") != 0;
	fs_close(&pair->dst);
	return differs;
}

/* Can the file that looks copied stay? Its attributes are then brought up to date. */
static bool
file_stays(struct file_pair *pair, const struct stat *there)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const struct fs_patch same = {dir, item->dst_name, there->st_ino, (uint64_t)there->st_size};
	const struct attr_pair attrs = item_attrs(pair);
	/* Only known contents may get the ETag of an S3 object. */
	const bool lacks_ctime = dir->obj != NULL && item->record != NULL &&
				 item->record->layout.ctime_ns != 0 &&
				 item->record->layout.ctime_ns != time_ns(there->st_ctim);
	const bool has_other_etag = item_has_other_etag(pair);
	const bool compare =
	    item->copy->verify || item_is_doubted(item) || has_other_etag || lacks_ctime;
	const bool differ = has_other_etag || has_other_links(item, there) || access_differs(pair);
	int rc;

	if (!differ && !compare)
		return true;
	if (differ && there->st_nlink > 1 && there->st_nlink != attrs.st->st_nlink &&
	    item->copy->mode == COPY_PLAIN && fs_can(dir->fs).renames)
		return false; /* its other names may be the copies of other files */
	rc = source_open(pair);
	if (rc == 0 && (differ || item->copy->mode != COPY_PLAIN) && (attrs.unknown & FS_MODE) == 0)
		fs_permit(dir, item->dst_name, differ ? S_IRUSR | S_IWUSR : S_IRUSR);
	if (rc == 0)
		rc = fs_open(dir, item->dst_name, O_RDONLY, &pair->dst);
	if (rc == 0 && !copy_backs_up(item->copy) && layout_differs(&pair->dst, pair->layout))
		rc = EBADMSG;
	if (rc == 0 && compare)
		pair->was_wrong = (rc = data_compare(pair)) == EBADMSG;
	if (rc == 0 && compare && copy_has_records(item->copy))
		rc = item_verify(pair);
	if (rc == 0 && fs_can(dir->fs).renames && (differ || (there->st_mode & S_IRUSR) == 0))
		rc = fs_is_still(&pair->src, &pair->seen) ?: attrs_copy(&attrs);
	fs_close(&pair->dst);
	if (rc == 0 && !fs_can(dir->fs).renames && differ) /* new attributes are a new object */
		rc = store_whole(pair, &attrs, "", &same);
	return rc == 0;
}

/* Can the entry that the destination has stay as the copy? */
static bool
stays(struct file_pair *pair, const struct stat *there, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct copy *c = item->copy;
	const struct fs_node *dir = &item->dir->dst;
	const bool has_links = fs_can(dir->fs).renames;
	char old[PATH_MAX];
	struct stat first;

	/* An interrupted run may have copied this name first. */
	if (item->same_path != NULL && has_links) {
		const bool linked = fs_stat_below(item->same_top, item->same_path, &first) == 0 &&
				    fs_same_inode(&first, there);

		if (c->mode != COPY_PLAIN || !item->may_be_other)
			return linked;
		if (linked != may_link(pair, target))
			return false;
	}
	if (item->differs || !looks_copied(dir->fs, &item->entry->st, there))
		return false;
	/* Another part may keep the same file for another source. */
	if (c->mode != COPY_PLAIN && has_links &&
	    (there->st_nlink > item->entry->st.st_nlink ||
	     inode_is_shared(item->copy, &item->entry->st, there) ||
	     (c->part_nr > 1 && item_is_doubted(item) && there->st_nlink > 1)))
		return false;
	if (S_ISREG(there->st_mode) && (item_is_doubted(item) || !has_other_links(item, there)))
		return file_stays(pair, there);
	if (has_other_links(item, there) || access_differs(pair))
		return false;
	if (!S_ISLNK(there->st_mode))
		return !item_is_doubted(item);
	return !(item_is_doubted(item) && copy_moves(c)) &&
	       fs_read_link(dir, item->dst_name, old) == 0 && strcmp(old, target) == 0;
}

static bool
data_stays(const struct copy_item *item)
{
	return item->patch->range_nr == 0 && item->patch->size == (uint64_t)item->entry->st.st_size;
}

/* Update the existing copy in place. That is done if only attributes differ, and in a container
 * also for data, because its snapshots keep the old version. */
static int
patch_in_place(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const struct attr_pair attrs = item_attrs(pair);
	int rc = source_open(pair), close_rc;

	if (rc != 0)
		return rc;
	pair->step = "write the copy";
	fs_permit(dir, item->dst_name, S_IRUSR | S_IWUSR);
	rc = fs_open(dir, item->dst_name, data_stays(item) ? O_RDONLY : O_RDWR, &pair->dst);
	if (rc == 0 && !data_stays(item))
		rc = data_patch(pair);
	if (rc == 0 && item->copy->verify)
		rc = data_compare(pair);
	if (rc == 0)
		rc = attrs_copy(&attrs);
	close_rc = fs_close(&pair->dst);
	return rc != 0 ? rc : close_rc;
}

/* Check an entry of a suspect backup, and replace it if it is wrong. stays() does not read a file
 * whose links are wrong, but the user must be told if its data is wrong too. */
static int
correct(struct file_pair *pair, const struct stat *there, const char *target)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *dir = &item->dir->dst;
	const bool is_right = stays(pair, there, target);

	if (!is_right && !pair->was_wrong && there->st_nlink > 1 && S_ISREG(there->st_mode) &&
	    looks_copied(dir->fs, &item->entry->st, there) && source_open(pair) == 0 &&
	    fs_open(dir, item->dst_name, O_RDONLY, &pair->dst) == 0) {
		pair->was_wrong = data_compare(pair) == EBADMSG;
		fs_close(&pair->dst);
	}
	if (pair->was_wrong || !looks_copied(dir->fs, &item->entry->st, there))
		copy_notice(item->copy, item->dir, item->entry->name,
			    "its copy differs from the source, and is replaced");
	if (!is_right)
		return replace(pair, target);
	item->copy->unchanged_nr++;
	return 0;
}

/* Has the destination of a restore a newer file, which must stay? If the backup does not have the
 * file's time, any file may be newer. */
static bool
is_newer(const struct file_pair *pair, const struct stat *there)
{
	const struct copy_item *item = pair->item;
	const long step = MAX(fs_time_step(item->dir->src.fs, &pair->seen),
			      fs_time_step(item->dir->dst.fs, there));

	return item->copy->mode == COPY_FROM_BACKUP && !item->copy->mover->opt.replace_newer &&
	       !S_ISDIR(there->st_mode) &&
	       (time_lead(step, &pair->seen, there) > 0 ||
		(item->record != NULL && pair->facts.unknown != 0));
}

/* Copy the entry, or decide that it needs no copy. Returns FS_PASSED if it is left out with a
 * notice. */
static int
item_run(struct file_pair *pair, struct fs_entry *there)
{
	const struct copy_item *item = pair->item;
	const struct fs_node *src = &item->dir->src, *dst = &item->dir->dst;
	const struct attr_pair attrs = item_attrs(pair);
	const mode_t mode = attrs.st->st_mode;
	struct copy *c = item->copy;
	char target[PATH_MAX] = "";
	int rc = fs_can(src->fs).lists_types ? source_open(pair) : 0;

	if (rc == 0 && S_ISLNK(mode)) {
		pair->step = "read it";
		rc = pair->src.fs != NULL ? fs_read_link(&pair->src, NULL, target)
					  : fs_read_link(src, attrs.name, target);
	}
	if (rc != 0)
		return rc;
	if (!S_ISREG(mode))
		*item->sum = (struct file_sum){.known = true,
					       .value = hash_bytes(target, strlen(target), 0)};
	snprintf(there->name, sizeof(there->name), "%s", item->dst_name);
	if (dst->fs != NULL && !item->dir->is_new &&
	    (!item->differs || item->same_path != NULL || pair->facts.unknown != 0 ||
	     copy_restores(c)) &&
	    fs_look(dst, there, false, NULL) == 0)
		pair->there = there;
	/* A device that a backup has recorded stays in it. */
	if ((S_ISCHR(mode) || S_ISBLK(mode)) && !(copy_backs_up(c) && item->record != NULL) &&
	    privileges_are_withheld(&attrs)) {
		copy_notice(c, item->dir, attrs.name,
			    "the copy gets no device nodes" SET_ID_ADVICE);
		if (copy_backs_up(c) && !copy_is_dry(c))
			fs_unlink(dst, item->dst_name);
		return FS_PASSED;
	}
	if (pair->there != NULL && is_newer(pair, &there->st)) {
		/* Damage to the backup can have changed the time. */
		if ((!copy_is_dry(c) || c->verify) && (rc = item_verify(pair)) != 0)
			return rc;
		copy_notice(
		    c, item->dir, attrs.name,
		    "the destination has a newer file, which stays; --replace-newer replaces it");
		return FS_PASSED;
	}
	if (copy_is_dry(c))
		return item_compare(pair, target);
	if (copy_backs_up(c) && item->record != NULL)
		*item->sum = (struct file_sum){.known = true, .value = item->record->sum};
	if (item->patch != NULL && fs_can(dst->fs).renames &&
	    (fs_is_container(dst->fs) || data_stays(item)))
		return patch_in_place(pair);
	if (pair->there == NULL)
		return replace(pair, target);
	pair->step = "replace what has its name";
	if (S_ISDIR(there->st.st_mode))
		return EISDIR;
	if (c->mode == COPY_CORRECTION && item_is_doubted(item) && !item->unrecorded)
		return correct(pair, &there->st, target);
	if (!stays(pair, &there->st, target))
		return replace(pair, target);
	c->unchanged_nr++;
	return 0;
}

/* Set the ctime of the copy, and record it in the manifest. This comes after the copy has got its
 * name, because that changes the ctime. */
static int
item_finish(struct file_pair *pair)
{
	const struct copy_item *item = pair->item;
	const struct attr_pair attrs = item_attrs(pair);
	const struct stat *st = &item->entry->st;
	struct record r = {.dir = item->dir->id,
			   .type = st->st_mode & S_IFMT,
			   .size = (uint64_t)st->st_size,
			   .owner = copy_backs_up(item->copy) ? owner_to_record(&attrs)
							      : (struct record_owner){0}};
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
	if (r.version[0] == '\0')
		rc = FS_CALL(item->dir->dst.fs, version, 0, &item->dir->dst, item->dst_name,
			     r.version);
	if (rc == 0)
		copy_record(item->copy, &r);
	return rc;
}

static void
owners_missing_notice(const struct copy_item *item)
{
	struct copy *c = item->copy;
	const struct fs *backup = c->action == COPY_CHECKS ? c->dst_fs : item->dir->src.fs;

	if (item->record != NULL && !item->record->owner.known && fs_can(backup).has_account &&
	    fs_uid(backup) != 0 && !atomic_exchange(&c->told_of_owners, true))
		copy_notice(c, TOP_DIR, "",
			    "the backup does not record owners and groups, because an earlier "
			    "release wrote it; its next run adds them");
}

/* Copy the version that e describes, which is the item's entry. */
static int
version_copy(struct file_pair *pair, struct fs_entry *e)
{
	const struct copy_item *item = pair->item;
	struct copy *c = item->copy;
	struct fs_entry there;
	int rc;

	*pair = (struct file_pair){.item = item, .seen = e->st};
	if (item->record != NULL)
		owner_restore(c, item->record->owner, &e->st);
	if (item->collides) /* an older time keeps it from passing for the other path's copy */
		e->st.st_mtim.tv_sec -= FAT_STEP_S;
	rc = item_run(pair, &there);
	pair->there = NULL;
	if (rc == 0 && !copy_is_dry(c))
		rc = item_finish(pair);
	if (rc <= 0 && (pair->facts.is_later ||
			(item->record != NULL && copy_restores(c) && pair->facts.unknown != 0)))
		copy_fail(c, item->dir, e->name, "restore its attributes",
			  pair->facts.is_later ? ETIME : ENOLINK);
	fs_close(&pair->src);
	fs_close(&pair->dst);
	c->done_bytes -= pair->passed_bytes;
	return rc;
}

/* After a failure: is the name another version by now? e then describes that. */
static bool
has_changed(const struct file_pair *pair, struct fs_entry *e, int err)
{
	const struct fs_node *dir = &pair->item->dir->src;
	struct fs_entry now = *e;

	if (err <= 0 || err == ETIMEDOUT || dir->fs->epoch != 0 ||
	    (fs_can(dir->fs).lists_types && err != ESTALE) ||
	    fs_look(dir, &now, false, NULL) != 0 || S_ISDIR(now.st.st_mode) ||
	    (err != ESTALE && fs_same_version(&pair->seen, &now.st)))
		return false;
	*e = now;
	return true;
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

	item->entry = &entry;
	owners_missing_notice(item);
	for (int nr = 1; has_changed(&pair, &entry, rc = version_copy(&pair, &entry)); nr++) {
		if (nr == ATTEMPTS_MAX) {
			pair.step = "copy it";
			rc = ETXTBSY;
			break;
		}
		item->same_path = NULL;
		item->opened = NULL;
		item->sum->known = false;
	}
	if (item->stored != NULL)
		*item->stored = pair.seen;
	c->done_nr++;
	c->done_bytes += S_ISREG(st->st_mode) ? (uint64_t)st->st_size : 0;
	if (rc == FS_PASSED)
		return false;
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
