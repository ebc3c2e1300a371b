/* The FUSE operations, and what they share. */
#ifndef POSIX_FUSE_OPS_OPS_H
#define POSIX_FUSE_OPS_OPS_H

#include "posix/fuse/handle.h"

/* --- locks.c --- */

/* A process closes a descriptor; or with owner NULL, the handle ends. */
void locks_drop(struct handle *h, const uint64_t *owner);
void locks_free(struct locks *locks);
/* For a successor: store locks that this mount has in another session. Those of the session
 * `fenced` are removed, unless that is 0. */
int locks_store(dfs_obj_t *obj, uint64_t session, uint64_t fenced, const struct dfs_range_lock *v,
		uint32_t nr);
/* For a successor. s NULL: the handle has lost locks that may still be stored. */
int lock_resume(struct handle *h, struct saved_lock *s);
void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock);
void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock,
	      int sleep);
void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op);

/* --- ops_attr.c --- */

/* The attributes as the mount knows them. Returns how long the kernel may keep them, if the servers
 * were asked at asked_ns. */
double node_stat(struct node *n, uint64_t asked_ns, struct stat *ret_st);
/* Count a directory's subdirectories, if they may have changed. */
void node_count(struct node *n);
/* Drop the kernel's copy of the attributes. This never waits. */
void node_attrs_drop(struct node *n);
/* Get the attributes that the mount has, without a request. */
void node_stat_known(struct node *n, struct stat *st);
/* The same if they differ from what the mount knows. */
void node_attrs_check(struct node *n);
/* Read the inode again if the mount has last done so more than age_ms ago. Returns the mode. */
mode_t node_mode_within(struct node *n, uint32_t age_ms);
int node_kill_suid(fuse_req_t req, struct node *n);
void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
/* What a change of n gives if it has returned rc, which may say that n has gone meanwhile. */
int change_result(struct node *n, int rc);
void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		struct fuse_file_info *fi);
void op_statfs(fuse_req_t req, fuse_ino_t ino);

/* --- ops_name.c --- */

/* Describe n as name in dir to the kernel, which gets the caller's reference. */
void entry_fill(struct node *dir, const char *name, struct node *n, uint64_t asked_ns,
		struct fuse_entry_param *e);
/* Get the node of an object that the caller keeps. */
int node_of_obj(struct volume *vol, dfs_obj_t *obj, struct node **ret_node);
/* Create a name for the requesting user. Of the owner in what, only the umask counts. */
int node_make(fuse_req_t req, struct node *dir, const char *name, struct dfs_new *what,
	      struct node **ret_node, dfs_obj_t **ret_obj);
void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup);
void op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets);
void op_readlink(fuse_req_t req, fuse_ino_t ino);
void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name);
void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t newparent, const char *newname);
void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
	       struct fuse_file_info *fi);
void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t newparent,
	       const char *newname, unsigned int flags);

/* --- ops_xattr.c --- */

void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size,
		 int flags);
void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name);

/* --- ops_io.c --- */

/* Make a handle of an open object, which it takes, and put it into fi. */
int handle_open(fuse_req_t req, struct node *n, dfs_obj_t *obj, struct fuse_file_info *fi,
		bool delayed);
/* NULL: no memory. */
struct handle *handle_resume(struct node *n, const struct saved_handle *s);
void handle_release(struct handle *h);
/* Store what is delayed of the file. */
int handle_sync(struct handle *h);
/* For O_TRUNC. */
int node_truncate(struct node *n, dfs_obj_t *obj);
void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi);
void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void op_copy_file_range(fuse_req_t req, fuse_ino_t ino_in, off_t off_in,
			struct fuse_file_info *fi_in, fuse_ino_t ino_out, off_t off_out,
			struct fuse_file_info *fi_out, size_t len, int flags);
void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length,
		  struct fuse_file_info *fi);
void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi);

/* --- ops_write.c --- */

/* Write on behalf of a mapping, past the page cache. */
int mapping_write(struct handle *h, char *data, size_t len, off_t off);
void op_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t off,
	      struct fuse_file_info *fi);

/* --- ops_dir.c --- */

/* NULL: no memory. */
struct listing *listing_create(struct node *dir);
/* listing NULL: no memory. Returns whether the kernel has got it. */
bool reply_opened_dir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, void *listing);
void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi);
void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);

/* --- setgid.c --- */

/* The caller is about to set an access ACL. Returns an errno value. */
int setgid_clear(fuse_req_t req, struct node *n, bool for_acl);

#endif
