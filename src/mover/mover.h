/*
 * The mover's interface: copies, backups, clones and moves. The caller fills in the options, calls
 * one function, and presents the result. The mover reads no command line and prints nothing.
 *
 * Each function returns 0 or the error that it has recorded in `ui`. A run with errors can still
 * have a response. The caller then calls end_if_deferred(), because a run that holds a temporary
 * snapshot puts off the signals that would end the process.
 */
#ifndef MOVER_MOVER_H
#define MOVER_MOVER_H

#include "mover/ui.h"

enum { MOVER_THREADS = 4, MOVER_THREADS_MAX = 256, COPY_PARTS_MAX = 1024, BACKUP_KEEP_MAX = 1000 };

/* The manual describes the options of the same names. A text is NULL if it is not given. */
struct mover_options {
	const char *src, *dst;
	const char *snap, *epc; /* of the source; a diff's older snapshot is `snap` */
	const char *to_snap;    /* the newer snapshot of a diff */
	const char *props_file;
	const char *sys_name, *rsh, *remote_program;
	const char **excludes;       /* ends with NULL */
	uint32_t thread_nr, keep_nr; /* 0: the default */
	uint32_t part_idx, part_nr;  /* part_idx counts from 0; without parts they are 0 and 1 */
	bool has_parts;
	bool dry, verify, ignore_unsupported, keep_set_id, no_sign_request;
	bool replace_newer, ignore_objects;
	bool full, force, check, accept_loss;       /* of a backup */
	bool final, ignore_links, ignore_snapshots; /* of a move */
	bool collects_findings; /* put findings into the response, instead of telling each */
};

enum mover_message { MOVER_ERROR, MOVER_WARNING, MOVER_NOTICE, MOVER_NOTE, MOVER_OUTPUT };

struct mover {
	struct ui *ui;
	struct mover_options opt;
	/* Called with a line that cannot wait for the end of the run. Any thread may call it. */
	void (*tell)(const struct mover *mover, enum mover_message kind, const char *line);

	/* The result. The caller releases the JSON values. */
	json_t *response;     /* as -j shows it; NULL: the run has ended before it had one */
	json_t *left_out;     /* lines about what a backup has left out as its user asked */
	json_t *notices;      /* lines about a new container's redundancy; may be NULL */
	const char *dst_kind; /* of a copy: "S3", "DAOS" or "POSIX" */
	/* The snapshot that a check has compared, or the pool of a move. */
	char name[DAOS_PROP_LABEL_MAX_LEN + 1];
};

void mover_tell(const struct mover *mover, enum mover_message kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

int mover_copy(struct mover *mover);
/* Copy src from its snapshot to dst, or without dst to its own place. */
int mover_restore(struct mover *mover);
int mover_backup(struct mover *mover);
/* Respond with the complete backups that dst keeps, oldest first. */
int mover_list_backups(struct mover *mover);
int mover_clone(struct mover *mover);
int mover_move(struct mover *mover);

struct mover_change {
	const char *what; /* "added", "removed", "renamed" or "changed" */
	mode_t type;
	const char *path;     /* "" for the top */
	const char *old_path; /* NULL unless it was renamed */
};
/* Call `each` for the changes below src that the user may see. It fills the response's "changes".
 */
int mover_diff(struct mover *mover, void (*each)(struct mover *, const struct mover_change *));

/* Restore the times of the S3 objects in a container that was rolled back. */
int times_roll_back(struct ui *ui, const struct target *t, daos_epoch_t epoch);

#endif
