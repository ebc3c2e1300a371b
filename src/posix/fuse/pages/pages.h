/*
 * The functions that keep the kernel's cached pages of a file, and the size that the kernel has for
 * it, in step with the servers. README.md explains the rules, and terms such as load, raise and
 * watch.
 *
 * A struct node is an inode of this mount, whereas "this node" and "another node" are machines. The
 * caller of a function that ends in _locked holds node_lock(). The running request is the FUSE
 * request that the caller serves. A successor is a dfuse process that has taken the mount over from
 * an earlier one.
 */
#ifndef POSIX_FUSE_PAGES_H
#define POSIX_FUSE_PAGES_H

#include "base/invariant.h"
#include "client/dfs/data/changes.h"
#include "posix/fuse/handle.h"
#include "posix/fuse/pages/page_io.h"

/* --- pages.c --- */

/* The state of a file at asked_ns or later. With asked_ns 0, the size is the one last given. */
struct file_state {
	uint64_t asked_ns, size;
	struct dfs_known known;
	struct node *setting; /* for size_set_end(), after the answer with this size */
};

enum refresh_for {
	FOR_STAT,    /* only the size matters, and the answer has it */
	FOR_SEEK,    /* the same, and the kernel has to take that answer */
	FOR_READ,    /* the pages matter too */
	FOR_MAPPING, /* both matter, and the answer has no size */
};

/* Return the state that the mount remembers, without a request. asked_ns is when the mount last
 * asked the servers. */
struct file_state file_state_known(struct node *n, uint64_t asked_ns);
/* Do the kernel's pages belong to the version of the file that the mount knows? */
bool pages_are_good_locked(struct node *n);
/* Return the generation of the file's read delegation, or 0. A small file has none of its own. */
uint64_t pages_generation(struct node *n, bool obtain);
/* Call before an answer with attributes. A new time changes the version without ending a watch, and
 * would otherwise cost the pages much later. */
void pages_version_follow_locked(struct node *n);
/* For a container that sets cache times: is the file unchanged, and are its pages younger than the
 * cache time for data? The caller drops them otherwise. */
bool pages_still_good(struct node *n);
/* Make the next refresh drop the pages of an open file, because they may differ from it. */
void pages_distrust(struct node *n);
void pages_distrust_locked(struct node *n);
/* Drop a range of pages with notify_range(). If the file has shrunk, first let the kernel apply the
 * smaller size, which the notification would make it ignore. */
int pages_evict(struct node *n, off_t off, off_t len);
/* Update the kernel's pages and size to *state. If this finds a newer state, it uses that one and
 * stores it in *state. */
int pages_refresh(struct node *n, struct file_state *state, enum refresh_for purpose);
/* Raise the kernel's size after the running request has made an open file at least this long. */
int pages_extend(struct node *n, uint64_t size);
/* Before a successor serves: learn the sizes of the open files in the background. Until then a file
 * that has shrunk looks as if it had grown. */
void pages_resume(struct dfuse *d);
/* Wait until that has given the writable mappings their watches, and has stored their pages. */
int pages_resume_await(void);

/* --- size/size.c --- */

/* Announce a raise before the last page is dropped for it. A load that then finds the file shorter
 * makes size_raise() fail. */
void size_expect_locked(struct node *n, uint64_t size, uint64_t asked_ns);
/* Has dfuse learned since asked_ns that the file is longer than `end`? */
bool has_grown_locked(const struct node *n, uint64_t end, uint64_t asked_ns);
/* Record that the file had this size at asked_ns or later. */
void size_found_locked(struct node *n, uint64_t size, uint64_t asked_ns);
/* Is a write() under way, or may the kernel still have to apply the answer to one? */
bool is_being_written_locked(const struct opened *o);
/* Has the kernel's size been too large, and has no write shown it right since? */
bool has_shrunk_locked(const struct opened *o);
/* Is a request within size_set_begin(), or within size_raise()? */
bool has_setter_locked(const struct opened *o);
bool is_raising_locked(const struct opened *o);
/* May a raise have yet to store its size in the kernel? */
bool has_running_raise_locked(const struct dfuse *d, const struct opened *o);
/* Return the size that a raise has given the kernel since raises_forget_locked(), or less. */
uint64_t raised_to_locked(const struct opened *o);
void raises_forget_locked(struct node *n);
/* Return, once, the kernel's size before the last raise. Otherwise SIZE_UNKNOWN. */
uint64_t raised_from_take_locked(struct opened *o);
/* May the kernel be about to take a smaller size? No other answer must overtake that one. */
bool size_is_falling(struct node *n);
void size_fall_await(struct node *n);
/* Raise the size of an open file. The caller has dropped the last page since it learned the size.
 * EAGAIN: the file was truncated after asked_ns. */
int size_raise(struct node *n, uint64_t size, uint64_t asked_ns);
/* Could a mapping store into bytes of this load, which end at `end`, beyond the kernel's size? Its
 * writeback would leave them out. */
bool needs_raise_locked(const struct node *n, const struct page_io *load, uint64_t end);
/* Raise the size in that case, before the answer. EAGAIN: repeat the load. */
int size_raise_for_load(struct node *n, struct page_io *load, uint64_t end, uint64_t asked_ns);
/* Prepare an answer with attributes. `shown` says that a program will see *size; otherwise this may
 * replace it with the newest known size. Returns whether the kernel may cache the attributes. */
bool size_answer(struct node *n, off_t *size, uint64_t asked_ns, bool shown);
/* Begin and end a request whose answer sets the size whatever has happened meanwhile. The first
 * returns the argument of the second. */
struct node *size_set_begin(struct node *n);
void size_set_end(struct node *n);
/* Like size_set_begin(), for an open file whose size nobody is raising. */
struct node *size_set_begin_locked(struct node *n);
/* Wait, with the lock released, until the kernel has applied the answers of all requests that have
 * called size_set_begin(). */
int setters_await_locked(struct node *n);
/* The same, and also wait for the jobs that lower the size. The caller's request must not hold the
 * lock of a page. */
int size_await_locked(struct node *n);
/* Wait, with the lock released, until *nr is 0 or a second has passed. No result may depend on
 * which it was. */
void none_await_locked(pthread_mutex_t *lock, const uint32_t *nr);
/* Record the size in the answer to a request that has called size_set_begin(). */
void size_set(struct node *n, uint64_t size);
/* Record a write of len bytes that the kernel believes to be at off, and that went to `at`. */
void size_written_locked(struct node *n, uint64_t off, uint64_t at, uint64_t len);
/* Call the first before the request of a write(). The second announces the longer size of an
 * fallocate(). */
void size_write_begin_locked(struct opened *o);
void size_extension_begin_locked(struct node *n, uint64_t size);
/* Prepare the answer to a write of a file that has shrunk. The lock is released meanwhile. Returns
 * the argument of size_set_end(), as the next one does. */
struct node *size_write_after_fall_locked(struct node *n, bool is_direct, uint64_t end);
/* Let the answer to the running request lower the size. is_alone: nothing will overtake it. */
struct node *size_leave_to_answer_locked(struct node *n, uint64_t size, bool is_alone);
/* Record the kernel's size and the file's, if a successor knows neither. Returns whether it has. */
bool size_inherit_locked(struct node *n, uint64_t kernels_size, uint64_t size);
/* Record the size that the kernel had at probed_ns or later. Returns whether it is at most the
 * newest known size of the file. */
bool size_has_followed(struct node *n, uint64_t kernels_size, uint64_t probed_ns);

/* --- size/overtaking.c --- */

/* May the kernel still have to apply an answer with attributes that another thread has asked
 * for? */
bool has_other_askers_locked(const struct opened *o);
/* Enclose a notification about the pages of an open file. */
void size_notification_begin(struct node *n);
void size_notification_end(struct node *n);
bool is_notifying(const struct opened *o);
/* May a notification or an answer with attributes have dropped pages since then? */
bool may_have_dropped_since_locked(const struct opened *o, uint64_t ns);
/* Call before a notification about the attributes of an open file. */
void size_note_overtaken(struct opened *o);
/* Call after a notification about a node has been sent. */
void size_note_notified(struct node *n);
/* Will the kernel ignore the answer to the running request because a notification has overtaken
 * it? */
bool is_overtaken_locked(const struct opened *o);
/* Call before an answer with attributes that alone can lower the kernel's size. EINTR: a seek to
 * the end might get the old size. */
int size_check_seek(struct handle *h, struct file_state *state);

/* --- size/short_load.c --- */

/* Record that the kernel may ignore the size of a load that it has sent, as after a write. */
void short_loads_disturb(struct opened *o);
/* Check a read of pages that began at asked_ns and has ended early. EAGAIN: repeat it. EINTR: fail
 * it. */
int size_check_read(struct handle *h, struct page_io *load, uint64_t end, uint64_t asked_ns);
/* A read-ahead fails before it has read. The kernel's next attempt may have to lower the size. */
void size_note_refused(const struct handle *h, const struct page_io *load);
/* Lower the kernel's size if a read ends beyond the file. Call before the answer to any other read
 * of pages. */
void size_check_full_read(struct node *n, struct page_io *load);

/* --- failed_write.c --- */

/* What the running request says of its thread's system call. */
enum write_event {
	CAPABILITIES_ASKED,
	CAPABILITIES_USED, /* the kernel may have asked for them before this request */
	OPEN_TRUNCATED,    /* it may ask after this one */
	/* A call asks once for all its parts, and has the lock of the inode from then on. */
	CACHED_WRITE_BEGINS,
	CACHED_WRITE_ENDS,
	WRITE_FAILED,
};

enum { TRUNCATION_WANTED = -1 };

void write_event_note(const struct node *n, enum write_event event);
/* Tell a program's ftruncate() from the truncation that the kernel sends after a failed write.
 * Returns TRUNCATION_WANTED if the caller must truncate, and 0 if the file has that size now
 * without a truncation. After EINTR, the kernel needs *ret_state if its asked_ns is set. */
int truncation_check(struct handle *h, uint64_t size, struct file_state *ret_state);

/* --- size/zeroing.c --- */

/* Watch for the kernel zeroing part of a page, because the running request is answered with a size
 * that may be less than the kernel's. */
void zeroing_begin_locked(struct node *n, uint64_t size);
/* Record that the caller asks for the file's capabilities, as the first write after new attributes
 * does. */
void zeroing_note_writer(struct node *n);
/* Return EINTR if the kernel may have replaced the data of this write through its cache by
 * zeros. */
int zeroing_check_write(struct node *n, const char *data, uint64_t off, size_t len);

/* --- reloads.c --- */

/* Call when a load begins. */
int reload_note_locked(struct node *n, const struct page_io *load);
/* Record that the caller asks for the file's capabilities. */
void reloads_note_writer(struct node *n);
/* May the cache have pages that lack the data of this write through it? */
bool may_be_reloaded_locked(const struct opened *o, const struct page_io *write);
/* Record such a write, in place of the new originals of its pages. */
void write_doubt(struct node *n, off_t off, size_t size);
/* Return the range of the last one. Writebacks of earlier ones have ended. */
struct deleg_range doubted_write_get(struct node *n);
/* Call before the answer to each write through the cache. */
void reloads_forget_locked(struct opened *o);

/* --- size/lower.c --- */

/* Lower the kernel's size if the file has shrunk. Call before pages_refresh(). False: that
 * has failed, or dfuse cannot reach the file. */
bool size_lower(struct node *n, const struct file_state *state, bool has_handle);
/* Make sure, with the lock released, that the kernel's size is at most the end that a load has
 * found. EAGAIN: the file has grown. ENOENT: dfuse cannot reach the file. EBUSY: the kernel keeps
 * its size. */
int size_lower_for_load_locked(struct node *n, struct page_io *load, uint64_t end,
			       uint64_t asked_ns);
/* Has the file shrunk under its readers, and is size_lower() yet to deal with that? No answer to a
 * program may then lower the size, because dfuse cannot tell when that has cleared the last page.
 */
bool size_lower_is_due_locked(const struct node *n);
/* Is a job lowering the size? The second also counts one that has done so at ns or later. */
bool is_lowering_locked(const struct opened *o);
bool was_lowered_since_locked(const struct opened *o, uint64_t ns);
/* Tell the jobs that lower the size that the file has a new one. */
void lowering_note_shrunk_locked(struct opened *o, uint64_t size);
void lowering_note_grown_locked(struct opened *o, uint64_t size);
/* Wait as in none_await_locked(): for the jobs that lower the size, or for the loads that writes
 * keep disturbing. */
void lowerings_outlast_locked(struct node *n);
void starved_loads_await_locked(struct node *n);
/* Wait, with the lock released, while a thread that lowers the size only lacks a processor. */
int lowerings_await_locked(struct node *n);
/* Answer a request for attributes if dfuse itself has caused it, in size_lower() or
 * size_lower_for_load_locked(). Returns false if the caller has to answer. */
bool size_lower_answer(fuse_req_t req, struct node *n);
/* Wait until the present holder has released the lock of an open file. The thread tid may have a
 * descriptor of it. ENOENT: dfuse cannot reach the file. Other errors: the wait has ended early. */
int inode_lock_pass(struct node *n, pid_t tid, uint64_t until_ns);

/* --- alias.c --- */

/* Set dfuse.device if dfuse can reach its mount. Call once the mount exists. */
void alias_init(struct dfuse *d);
/* Make the path by which a thread of dfuse reaches an open file. False: there is none. */
bool alias_path(const struct dfuse *d, fuse_ino_t id, char path[PATH_MAX]);
/* Answer a lookup in the top directory if it is for such a path. */
bool alias_lookup(fuse_req_t req, const char *name);

/* --- size/eof_hole.c --- */

/* Record the bytes that a raise of the size adds, which a write through the cache may be about to
 * clear. */
void eof_hole_note_locked(struct node *n, uint64_t off, uint64_t end);
bool has_eof_hole_locked(const struct node *n);
/* Drop the pages of those bytes. Call after pages_refresh(), in a request whose caller is about to
 * read the pages. */
int eof_hole_drop(struct node *n, bool for_lock);

/* --- direct.c --- */

/* Decide whether a descriptor with these flags bypasses the page cache. */
bool opens_direct(struct node *n, int flags);

/* --- ahead.c --- */

/* Answer a read from the read-ahead. Returns false if the caller has to. */
bool ahead_read(fuse_req_t req, struct handle *h, struct page_io *read);
/* An open makes the kernel drop the file's pages. Nothing older may take their place. */
void ahead_drop(struct node *n);
/* Call before the end of a handle. After the last one, the caller takes the read-ahead and destroys
 * it. */
void ahead_leave(struct handle *h);
struct dfs_ahead *ahead_detach_locked(struct opened *o);

/* --- writeback.c --- */

/* Drop the pages without a known original if this new handle can map them for writing. */
int mapper_open(struct handle *h);
/* Note the delegation before a load fetches its data, and record that data before the answer. */
void load_begin(struct node *n, struct page_io *load);
int load_record(struct node *n, const struct page_io *load, const char *data, size_t len);
/* Drop the pages that are older than the result of a direct read, before it is answered. A store
 * that follows the read could otherwise be taken for an earlier one, or for none. */
int outdated_pages_drop(struct node *n, off_t off, const char *data, size_t len);
/* Record that the kernel has put these bytes into its pages, before they are stored. */
int cache_change_record(struct handle *h, off_t off, const char *data, size_t len);
/* Store the changes in the first len bytes of a writeback, which the file had after the mark. EIO:
 * it cannot tell them for a page. ENODATA: the file may be shorter now. */
int writeback_store(struct handle *h, const char *data, size_t size, size_t len, off_t off,
		    struct dfs_size_mark mark);
/* Return EIO if writeback_store() has failed with EIO since this handle last called either of
 * these two functions. */
int conflict_report(struct handle *h);
void conflicts_forget_locked(struct handle *h);
/* Let conflict_report() also tell of a failed writeback whose error no program has got. */
void writeback_note_unreported(struct node *n);
/* Call before a writeback is stored. Returns its range without the unchanged bytes at both ends.
 * That still meets all of its pages. */
struct deleg_range writeback_changes(const struct node *n, const char *data, size_t size,
				     off_t off);
/* Record that a writeback or a write has failed, and may have been stored in part. */
void writeback_note_failed(struct node *n);

/* --- tell.c --- */

/* A writeback of which other nodes have yet to hear. */
struct writeback_tell {
	struct list link;
	uint64_t began_ns; /* 0: they need not */
	enum pages_event event;
	struct deleg_range range;
	struct deleg_range changed; /* set by the caller, from writeback_changes() */
};

/* Wait until other nodes have followed a write that has gone to the offset `at`. */
int write_tell_others(struct node *n, struct page_io *write, off_t at);
/* Enclose the answer to a writeback that has succeeded. */
void writeback_tell_begin(struct node *n, struct writeback_tell *tell, struct deleg_range range);
void writeback_tell_end(struct node *n, struct writeback_tell *tell);
/* Call when a write has told other nodes, or has failed. */
void writeback_tells_wake_locked(const struct opened *o);
/* Wait until other nodes have followed the writebacks so far. */
int writeback_tells_await(struct node *n);
/* Call before page_io_begin() of a direct write. The kernel may just have written its pages back,
 * and other nodes store theirs when they hear of that. */
int writeback_tells_await_range(struct node *n, uint64_t off, size_t len);
/* Like writeback_tells_await(), but ignore errors. Telling other nodes may move a small file to its
 * array, which a release could free. */
void writeback_tells_outlast(struct node *n);

/* --- told.c --- */

/* Another node's write, writeback or take, which ends only when this one has dropped its range. */
struct followed_write {
	struct list link;
	enum pages_event event;
	struct deleg_range range;
	bool is_exact; /* a program has written every byte */
	/* The writer waits only while mapping_tenure_locked() still has this value. */
	uint64_t tenure;
	/* The node has read and stored nothing of the file that is newer than this. */
	uint64_t seen_epoch;
};

const struct list *followed_writes_locked(const struct opened *o);
/* May a job be dropping pages for a change of the size that has returned? */
bool drops_late_locked(const struct opened *o);
/* Record that the node has read data of the file, or has stored a page. Call before the answer. */
void told_note_seen(struct node *n, bool is_read);
/* Record that a load gives the kernel the file's bytes up to this offset. */
void told_note_loaded(struct node *n, uint64_t end);
/* Record that the node is using its pages. */
void told_note_load(struct opened *o);
/* This is dfs_host.pages_changed. */
bool pages_changed(void *vol, daos_obj_id_t file, struct deleg_range range, uint64_t number,
		   bool is_exact);
/* Drop the pages of a range, but wait for none whose lock another node may be holding up. */
int pages_drop_range(struct node *n, uint64_t off, uint64_t end);
/* The same, but wait for all that are not being loaded. */
int pages_store_and_drop(struct node *n, struct deleg_range range);
/* Like pages_drop_range(), but wait for no load, because the servers may be away. The caller has to
 * repeat the call for the pages that were being loaded. */
int pages_drop_loaded(struct node *n, struct deleg_range range);
/* Let mappings reach the present end of the file. in_load: the running request has locked pages. */
void size_follow(struct node *n, bool in_load);
/* The same for an extension right after a truncation of this node. */
void size_follow_cut(struct node *n, uint64_t size);
/* size_follow() and size_follow_cut() may wait for a raise. Call this to wake them when a raise
 * ends, or when a request begins that may hold it up. */
void growth_waiters_wake_locked(const struct opened *o);

/* --- exclusive.c --- */

/* Decide whether the pages of a writeback become exclusive. */
bool exclusive_admit(struct node *n, struct deleg_range range);
/* Make the pages of a writeback exclusive, and wait until other nodes have dropped them. */
int exclusive_announce(struct node *n, struct deleg_range range, struct deleg_range changed);
/* Record a truncation by this node, after which the pages that it has announced may no longer be
 * exclusive. */
void exclusive_note_truncated_locked(struct opened *o);
/* Does a load wait for other nodes? */
bool exclusive_is_taking_locked(const struct opened *o);
/* Call before a load fetches its data, and the second before its answer. EINTR: the kernel has to
 * ask for single pages. */
int exclusive_take(struct node *n, struct page_io *load);
void exclusive_loaded(struct node *n, const struct page_io *load);
/* Call after a watch may have begun. has_pages: the node had some before. */
void exclusive_join(struct node *n, bool has_pages);
/* Record another node's change or take, before its pages are dropped. */
void exclusive_hear(struct node *n, struct deleg_range range, uint64_t number);
/* Record that the file had exclusive pages after the change or take with this number. */
void exclusive_suspect_locked(struct node *n, uint64_t number);
/* Store and drop the pages that another node is taking. Returns whether one was dirty. */
bool exclusive_give_up(struct node *n, struct deleg_range range);

/* --- version.c --- */

/* Record that the check before a read() has found the file longer. */
void mapping_note_longer(struct node *n);
/* Call before a load. */
void mapping_load_begin(struct handle *h);
/* Compare the pages with the file. Returns whether they are current afterwards. */
bool pages_compare(struct node *n, bool for_lock, bool is_watched);

/* --- lapse.c --- */

void lapse_note_load(struct node *n, off_t off, const char *data, size_t len);
/* A job: drop the clean pages of a node whose lease has run out. It takes a reference. */
void lapse_run(void *node);

/* --- coherence.c --- */

/* Set dfuse.mappings, for free(). */
int mappings_init(struct dfuse *d);
/* May the kernel have valid pages of the file, or dirty ones? */
bool mapping_has_pages(const struct opened *o);
bool mapping_is_writable(const struct opened *o);
/* Has a watch seen every change since the pages were right? */
bool mapping_is_covered(const struct opened *o);
bool mapping_is_covered_since(const struct opened *o, uint64_t ns);
/* Return a number for the file's page delegation, or 0 if the node has none or its lease has ended.
 * The number differs after any break. */
uint64_t mapping_tenure_locked(const struct node *n);
/* May a check without a lock drop all pages? */
bool mapping_may_drop(const struct opened *o);
struct dfs_watch *mapping_watch(const struct opened *o);
/* Record that the kernel is getting its first pages. */
void mapping_fill_locked(struct node *n);
/* Record that the pages may differ from the file. */
void mapping_distrust_locked(struct node *n);
/* Record that the data that dfuse has fetched so far may be outdated. mapping_changed_ns() returns
 * the time of the last such call or of the mount's last file lock, whichever is later. */
void mapping_note_change(struct node *n);
uint64_t mapping_changed_ns(const struct node *n);
/* Call before each attempt of a load. */
void mapping_cover(struct node *n, struct page_io *load);
/* In a successor: if the file may have dirty pages, watch it and store them. Until then they would
 * overwrite the later writes of other nodes. */
void mapping_resume(struct node *n);
/* Call before the answer to an open, whose handle can use the pages of earlier ones. */
void mapping_open(struct node *n);
void mapping_written_locked(struct node *n, off_t off, size_t len);
/* Call at fsync(). If the file may be mapped for writing and no watch covers it, this drops pages,
 * so that the mapping loads them again. */
int mapping_synced(struct node *n);
/* Move the watch to the page delegation, and a small file to its array. False: it has failed. */
bool mapping_watch_pages(struct node *n);
/* Drop all pages, and give up their watch. */
int pages_discard(struct node *n);
/* Begin or end the tracking of an open file, after its pages or handles have changed. With again,
 * decide anew whether its pages need a check. */
void mapping_track_locked(struct node *n, bool again);
/* Call after a change of this mount, which may have moved a small file. */
void mapping_follow_locked(struct node *n);
/* Call after mapping_follow_locked(), and before the answer to a change of the file's names. A
 * small file that has lost its watch loses its pages too. */
void mapping_moved(struct node *n);
/* This is dfs_host.watch_ended. */
void mapping_watch_ended(void *vol, struct dfs_watch *watch, bool is_changing);
/* Wait until no page depends on a recalled delegation, or its lease has ended. */
void mappings_recalls_await(struct dfuse *d);
/* Start lapse_run() for the files whose leases have ended. Returns when the next one may. */
uint64_t mappings_lapse(struct dfuse *d);
/* Start the checks of the files that no delegation vouches for. Call every second. */
void mappings_check_due(struct dfuse *d);
/* Add the files that may have dirty pages. */
void mappings_collect_writable(struct dfuse *d, const struct node *except, struct node_set *set);
/* For a new lock on n: drop the outdated pages of all other files. */
void mappings_refresh(struct node *n);

/* --- flush.c --- */

/* Store the changes in all mappings of the mount, except those of one file, which may be NULL. */
int mappings_flush(struct dfuse *d, const struct node *except);
/* Only let dfuse see the dirty pages of an open file, and drop none. ENOENT: it cannot reach the
 * file. */
int mapping_write_back(struct node *n);
/* Record that a writeback has failed. */
void flush_note_error(struct node *n, int rc, bool fails_unlock);
/* Call before the answer to a close() of the handle, and before its end. */
void flush_descriptor_end(struct handle *h);
/* Answer an open request if dfuse's own flush of a mapping has caused it. The file handle in that
 * answer is 0. Returns false if the caller has to answer. */
bool flush_open(fuse_req_t req, struct node *n, struct fuse_file_info *fi);

/* --- mapped_read.c --- */

/* May the buffer of the running direct read be a shared mapping of a file on this mount? */
bool read_may_be_mapped(const struct handle *h);
/* If the request's buffer is such a mapping, write the data to the mapped file. */
int mapped_read_store(struct handle *h, char *data, size_t len, off_t off);

#endif
