/*
 * Works on the storage of a replica that is not running. It reads the stored state, creates storage
 * from a given state, or erases it.
 */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "cluster/raft/rheap.h"
#include "cluster/raft/rnode_internal.h"

int co_fn
rnode_read(struct xs *xs, struct dev_dir *dir, const char *prefix, const struct rnode_fsm *fsm,
	   struct rnode_stored *ret_stored)
{
	struct raft_snapshot *snap = NULL;
	struct raft_entry *entries = NULL;
	struct rnode_stored stored = {0};
	raft_index start = 0;
	struct rlog *log;
	size_t nr = 0;
	int rc;

	rheap_use();
	rc = rlog_open(xs, dir, prefix, &log);
	if (rc != 0)
		return rc;
	stored.id = rlog_ident(log)->id;
	rc = rlog_load(log, &snap, &start, &entries, &nr);
	if (rc == 0 && snap != NULL) {
		stored.term = snap->term;
		stored.index = snap->index;
		rc = fsm->restore(fsm->arg, snap->bufs[0].base, snap->bufs[0].len);
	}
	for (size_t i = 0; i < nr; i++) {
		void *result = NULL;

		if (rc == 0 && start + i > stored.index) {
			stored.term = entries[i].term;
			stored.index = start + i;
			if (entries[i].type == RAFT_COMMAND)
				fsm->apply(fsm->arg, entries[i].buf.base, entries[i].buf.len,
					   &result);
			fsm->result_free(fsm->arg, result);
		}
		free(entries[i].buf.base);
	}
	free(entries);
	rlog_snap_free(snap);
	rlog_close(log);
	if (rc == 0)
		*ret_stored = stored;
	return rc;
}

int co_fn
rnode_format_from(struct xs *xs, struct dev_dir *dir, const char *prefix, const uint8_t group[16],
		  const struct rnode_stored *stored, const char *uri, const void *state, size_t len)
{
	struct raft_buffer buf = {.base = (void *)state, .len = len};
	struct raft_snapshot snap = {
	    .index = stored->index,
	    .term = stored->term,
	    .configuration_index = stored->index,
	    .bufs = &buf,
	    .n_bufs = 1,
	};
	struct rlog_ident ident = {.id = stored->id};
	struct rlog *log = NULL;
	int rc;

	rheap_use();
	memcpy(ident.group, group, sizeof(ident.group));
	raft_configuration_init(&snap.configuration);
	rc = rnode_err(raft_configuration_add(&snap.configuration, stored->id, uri, RAFT_VOTER));
	if (rc == 0)
		rc = rlog_format(xs, dir, prefix, &ident, NULL, &log);
	if (rc == 0) {
		rc = rlog_meta_set(log, stored->term, 0);
		if (rc == 0)
			rc = rlog_snap_save(log, &snap, 0);
		rlog_close(log);
	}
	raft_configuration_close(&snap.configuration);
	return rc;
}

int co_fn
rnode_erase(struct xs *xs, struct dev_dir *dir, const char *prefix)
{
	return rlog_destroy(xs, dir, prefix);
}

int co_fn
rnode_discard_before(struct xs *xs, struct dev_dir *dir, const char *prefix, uint64_t term)
{
	struct rlog *log;
	int rc = rlog_open(xs, dir, prefix, &log);
	bool older;

	if (rc != 0)
		return rc;
	older = rlog_term(log) != 0 && rlog_term(log) < term;
	rlog_close(log);
	return older ? rlog_destroy(xs, dir, prefix) : -DER_NONEXIST;
}
