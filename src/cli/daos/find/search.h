/* What `daos filesystem find`, `du` and `migrate` share: walking the paths of the command line. */
#ifndef CLI_DAOS_SEARCH_H
#define CLI_DAOS_SEARCH_H

#include "cli/daos/daos_cmd.h"
#include "toolkit/target/mounts.h"
#include "client/dfs/find/find.h"

struct search {
	struct cli *cli;
	struct dfs_walk walk; /* the command sets cond, measure_*, visit and leave */
	dfs_t *dfs;           /* of the path that is being walked */
	uint64_t cont_id;     /* the same for all paths in one container or snapshot */
	bool stopped;         /* no further path is walked */
	bool writes;
	/* Called before each path, with dfs set. It reports its own error, which ends the command.
	 * May be NULL. */
	int (*begin)(struct search *s, const char *path);
	/* Called after the last of several paths in a row that are in one container. It is
	 * otherwise like begin(). */
	int (*end)(struct search *s);
	struct fs_target mounted;
	struct mounts mounts; /* inside the path that is being walked */
	size_t top_len;       /* the length of that path */
	/* The command's own walk.visit. */
	enum dfs_walk_next (*visit)(struct dfs_walk *w, struct dfs_found *f);
	uint32_t path_nr;
	uint64_t failed_nr;
	char first_failure[512];  /* for the error in JSON */
	struct progress progress; /* a command that sets this must also update it */
};

/* Walk the first arg_nr positionals and each --path, or else the current directory. What cannot be
 * read is reported at once, and fails the command at the end. */
int search_run(struct search *s, uint32_t arg_nr);
void search_fail(struct search *s, const char *path, int rc);
/* Is the entry a link to another container? If so, the user is told that the walk does not follow
 * it. */
bool search_leads_away(struct search *s, const struct dfs_found *f);
/* Return where the results go. */
FILE *search_out(struct search *s);
/* Return the name of a user or group, or its number. It lasts until the next call. */
const char *owner_name(uint32_t id, bool group);

extern const struct cli_opt find_opts[], du_opts[], migrate_opts[];
extern const char find_words[];
int run_fs_find(struct cli *cli);
int run_fs_du(struct cli *cli);
int run_fs_migrate(struct cli *cli);

#endif
