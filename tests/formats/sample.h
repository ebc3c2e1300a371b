/* What the parts of format_sample share: each makes one kind of file, and later checks it. */
#ifndef TESTS_FORMAT_SAMPLE_H
#define TESTS_FORMAT_SAMPLE_H

#include <stdio.h>
#include <string.h>

#include <daos_errno.h>

#include "runtime/xs.h"
#include "store/dev/dev.h"
#include "store/test_check.h"

#define SAMPLE_POOL   "5a5a5a5a-0000-4000-8000-000000000001"
#define SAMPLE_TARGET SAMPLE_POOL ".0"

/* Making leaves the files as a crash would; checking runs over an overlay. */
int co_fn target_make(struct dev_dir *dir, struct xs *xs);
int co_fn target_check(struct dev_dir *dir, struct xs *xs);
int co_fn superblock_make(struct dev_dir *dir, struct xs *xs);
int co_fn superblock_check(struct dev_dir *dir, struct xs *xs);
int co_fn service_make(struct dev_dir *dir, struct xs *xs);
int co_fn service_check(struct dev_dir *dir, struct xs *xs);
int co_fn level_10_make(struct dev_dir *dir, struct xs *xs);
int co_fn level_10_check(struct dev_dir *dir, struct xs *xs);
int co_fn copies_check(struct dev_dir *dir, struct xs *xs);
int co_fn groups_check(struct dev_dir *dir, struct xs *xs);
int co_fn sizes_check(struct dev_dir *dir, struct xs *xs);
int co_fn racks_check(struct dev_dir *dir, struct xs *xs);

/* superblock_check() sets them, and runs first. */
extern bool sample_has_level_10, sample_has_grown_pool;

struct raft_entry;
/* Free what rlog_load() has returned. */
void entries_free(struct raft_entry *entries, size_t nr);

struct vos_pool;
int co_fn stripe_make(struct vos_pool *pool);
int co_fn stripe_check(struct vos_pool *pool);
int co_fn patch_make(struct vos_pool *pool);
int co_fn patch_check(struct vos_pool *pool);

#endif
