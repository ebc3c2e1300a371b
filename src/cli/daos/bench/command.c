/* daos container bench: the same phases through libdfs, the interception library and a mount. */
#include "cli/daos/bench/command.h"

#include <errno.h>
#include <libgen.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/os/program_dir.h"
#include "base/time_units.h"
#include "cli/daos/bench/processes.h"
#include "cli/daos/bench/report.h"
#include "cli/daos/bench/scratch.h"
#include "cli/daos/bench/watchdog.h"
#include "toolkit/cmdline/exit.h"
#include "toolkit/cmdline/json_fields.h"
#include "client/dfs/core/space.h"
#include "client/duns/usage.h"
#include "toolkit/hardware/node.h"

enum {
	TIME_S = 2,
	TIME_MAX_S = 60,
	PROCESS_NR = 16,
	/* The rounds in which each rate is measured. They share the rate's time and space. */
	ROUND_NR = 3,
	/* The time limit is the larger one of these: */
	TOTAL_S = 105,
	TOTAL_PER_PHASE = 50,
	CLEANUP_S = 10, /* how long the cleanup may take after that limit */
	/* A phase takes this part of the free space. That leaves room for replicas, and for what
	 * the earlier phases have deleted but the servers have not yet freed. */
	SPACE_DIVISOR = 32,
	LARGE_BYTES = 1 << 20,
	SMALL_BYTES = 4096,
	/* A small write that is stored with the metadata takes as much as this many files. */
	FILES_PER_SMALL_WRITE = 8,
};
#define TIME_MIN_S 0.01

const struct cli_opt cont_bench_opts[] = {
    TARGET_OPTS,
    {"dfs-path", 'H', "PATH", "directory of the container to work in (default /)", false},
    {"processes", 'n', "N", "so many at once (default: one for each processor, at most 16)", false},
    {"time", 't', "SECONDS", "measure each rate for at most so long (default 2)", false},
    {0},
};

static const struct {
	const char *key, *title;
} ways[BENCH_WAY_NR] = {{"libdfs", "libdfs"}, {"library", "the library"}, {"mount", "the mount"}};

enum phase_idx { WRITE, READ, SMALL_WRITE, SMALL_READ, CREATE, STAT, REMOVE, PHASE_NR };

static const struct phase {
	const char *name, *key;
	uint32_t unit; /* what one operation adds to the rate: its bytes, or 1 */
	/* The earlier phase whose files this one uses, if per_input is not 0. */
	enum phase_idx input;
	/* The operations of this phase for each operation of the input phase. */
	uint32_t per_input;
} phases[PHASE_NR] = {
    [WRITE] = {"write", "write_bytes_per_second", LARGE_BYTES},
    [READ] = {"read", "read_bytes_per_second", LARGE_BYTES, WRITE, 1},
    [SMALL_WRITE] = {"small_write", "small_writes_per_second", 1},
    [SMALL_READ] = {"small_read", "small_reads_per_second", 1, WRITE, LARGE_BYTES / SMALL_BYTES},
    [CREATE] = {"create", "creates_per_second", 1},
    [STAT] = {"stat", "stats_per_second", 1, CREATE, 1},
    [REMOVE] = {"remove", "removes_per_second", 1, CREATE, 1},
};

struct run {
	struct cli *cli;
	struct fs_target f;
	struct scratch scratch;
	struct bench_job job;
	double seconds;
	uint32_t round;
	/* For the phases that take space: how many operations each process may make. */
	uint64_t room[PHASE_NR];
	/* How many operations each process has made in each phase of this round. */
	uint64_t done[PHASE_NR][BENCH_PROCESS_MAX];
	struct progress progress;
	json_t *report;
	bool is_reported;
};

/* --- before the measurements --- */

static int
options_take(struct run *r)
{
	const char *time = cli_value(r->cli, "time"), *processes = cli_value(r->cli, "processes"),
		   *rest;
	uint64_t nr = MIN(json_u64(json_object_get(r->report, "node"), "processors"), PROCESS_NR);
	char *end = "";

	r->seconds = time != NULL ? strtod(time, &end) : TIME_S;
	if ((*end != '\0' && strcmp(end, "s") != 0) ||
	    !(r->seconds >= TIME_MIN_S && r->seconds <= TIME_MAX_S))
		return cli_fail(r->cli, -DER_INVAL,
				"--time must be a number from %g to %d, in seconds", TIME_MIN_S,
				TIME_MAX_S);
	if ((processes != NULL && !number_parse(processes, '\0', &nr, &rest)) || nr == 0 ||
	    nr > BENCH_PROCESS_MAX)
		return cli_fail(r->cli, -DER_INVAL, "--processes must be a number from 1 to %d",
				BENCH_PROCESS_MAX);
	r->job.process_nr = nr;
	return 0;
}

/* Chooses the mount of --path if the ACLs refuse the user. A site's mount serves such users too. */
static int
mount_choose(struct run *r, const char *path)
{
	struct target *t = &r->f.t;
	struct dfuse_usage usage;
	int rc;

	if (getxattr(path, USAGE_XATTR "0", &usage, sizeof(usage)) < 0)
		return 0;
	rc = target_cont_or_snapshot(r->cli, t);
	if (rc != 0)
		return rc;
	rc = daos_pool_connect(t->pool, cli_value(r->cli, "sys-name"), DAOS_PC_RO, &t->poh, NULL,
			       NULL);
	t->connected = rc == 0;
	if (rc == 0)
		rc = daos_cont_open(t->poh, t->cont, DAOS_COO_RW, &t->coh, NULL, NULL);
	t->opened = rc == 0;
	if (rc == -DER_NO_PERM) {
		r->job.mounted = path;
		snprintf(r->f.path, sizeof(r->f.path), "%s", path);
		return 0;
	}
	target_close(t);
	return rc != 0 ? cli_fail_der(r->cli, rc, "failed to open the container of %s", path) : 0;
}

static int
container_open(struct run *r)
{
	const char *path = cli_value(r->cli, "path"), *dfs_path = cli_value(r->cli, "dfs-path");
	int rc = path != NULL && dfs_path == NULL ? mount_choose(r, path) : 0;

	if (rc != 0 || r->job.mounted != NULL)
		return rc;
	if (path != NULL || dfs_path != NULL)
		return fs_target_open(r->cli, &r->f, DAOS_COO_RW);
	strcpy(r->f.path, "/");
	rc = target_cont(r->cli, &r->f.t);
	return rc != 0 ? rc : fs_target_mount(r->cli, &r->f, DAOS_COO_RW);
}

static int
scratch_fail(struct run *r, int err)
{
	if (err == EADDRINUSE)
		return cli_fail(r->cli, -DER_BUSY,
				"you are already measuring %s from this node; wait for that run",
				r->f.t.cont);
	if (err == EACCES)
		return cli_fail(r->cli, -DER_NO_PERM,
				"you may not write in %s of %s; name a directory of yours with %s",
				r->f.path, r->f.t.cont,
				cli_value(r->cli, "path") != NULL ? "--path" : "--dfs-path");
	return cli_fail_errno(r->cli, err, "cannot use %s in directory %s of %s", r->scratch.name,
			      r->f.path, r->f.t.cont);
}

/* Asks for the space that the directory and the pool have left. Returns an errno value. */
static int
space_ask(struct run *r, struct dfs_space *ret_space, struct dfs_space *ret_pool)
{
	struct statvfs st;
	daos_obj_id_t oid;
	int rc;

	if (r->job.mounted != NULL) {
		if (statvfs(r->job.mounted, &st) != 0)
			return errno;
		*ret_space = (struct dfs_space){.available_bytes = st.f_bavail * st.f_frsize,
						.free_files = st.f_ffree};
		*ret_pool = *ret_space;
		return 0;
	}
	rc = dfs_obj2id(r->scratch.parent, &oid);
	if (rc == 0)
		rc = dfs_space_get(r->f.t.poh, r->f.dfs, oid, ret_space);
	return rc != 0 ? rc : dfs_space_get(r->f.t.poh, NULL, oid, ret_pool);
}

/* Work out how many operations each process may make in the phases that take space. */
static int
room_plan(struct run *r)
{
	const uint64_t share = (uint64_t)SPACE_DIVISOR * MAX(r->job.process_nr, 1);
	struct dfs_space space = {0}, pool = {0};
	int rc = space_ask(r, &space, &pool);

	if (rc != 0)
		return cli_fail_errno(r->cli, rc, "cannot ask for the free space");
	r->room[WRITE] = space.available_bytes / LARGE_BYTES / share;
	r->room[SMALL_WRITE] =
	    MIN(space.available_bytes / SMALL_BYTES, pool.free_files / FILES_PER_SMALL_WRITE) /
	    share;
	r->room[CREATE] = space.free_files / share;
	if (r->room[WRITE] > 0 && r->room[SMALL_WRITE] > 0 && r->room[CREATE] > 0)
		return 0;
	return cli_fail(
	    r->cli, -DER_NOSPACE,
	    "the pool or a quota leaves too little room: each process needs %d MiB and %d "
	    "files; free some space, or lower --processes",
	    SPACE_DIVISOR, SPACE_DIVISOR);
}

static void
setting_describe(struct run *r)
{
	CLEANUP(freep)
	char *library = mem_printf("%s" BENCH_LIBRARY_PATH, r->job.prefix);
	char file_class[MAX_OBJ_CLASS_NAME_LEN] = "", dir_class[MAX_OBJ_CLASS_NAME_LEN] = "";
	const daos_pool_info_t *pool = &r->f.t.pool_info;
	struct daos_sys_info *system = NULL;
	json_auto_t *setting = NULL;
	dfs_obj_info_t info = {0};

	if (r->f.dfs != NULL && dfs_obj_get_info(r->f.dfs, r->scratch.parent, &info) == 0) {
		daos_oclass_id2name(info.doi_file_oclass_id, file_class);
		daos_oclass_id2name(info.doi_dir_oclass_id, dir_class);
	}
	(void)daos_mgmt_get_sys_info(NULL, &system);
	setting = json_pack("{s:o,s:o,s:s?,s:i,s:i,s:i,s:s,s:s,s:I,s:o,s:i,s:f,s:{}}", "pool",
			    cli_json_text(r->f.t.pool), "container", cli_json_text(r->f.t.cont),
			    "provider", system != NULL ? system->dsi_fabric_provider : NULL,
			    "engines", (int)pool->pi_nnodes, "targets", (int)pool->pi_ntargets,
			    "disabled_targets", (int)pool->pi_ndisabled, "file_oclass", file_class,
			    "dir_oclass", dir_class, "chunk_bytes", (json_int_t)info.doi_chunk_size,
			    "library", cli_json_text(library), "processes", (int)r->job.process_nr,
			    "seconds", r->seconds, "results");
	json_object_update(r->report, setting);
	if (r->job.mounted != NULL)
		json_object_update_new(r->report,
				       json_pack("{s:o,s:n,s:n,s:n,s:n,s:n,s:n}", "mount_only",
						 cli_json_text(r->job.mounted), "engines",
						 "targets", "disabled_targets", "file_oclass",
						 "dir_oclass", "chunk_bytes"));
	if (system != NULL)
		daos_mgmt_put_sys_info(system);
}

/* --- the measurements --- */

/* Run one phase, and add its rate to `result`. Returns false if it has failed. */
static bool
phase_measure(struct run *r, enum phase_idx idx, json_t *result)
{
	const struct phase *p = &phases[idx];
	struct bench_job *job = &r->job;
	uint64_t total = 0;

	progress_tell(&r->progress,
		      (struct progress_count){(r->round * BENCH_WAY_NR + job->way) * PHASE_NR + idx,
					      (uint64_t)ROUND_NR * BENCH_WAY_NR * PHASE_NR},
		      monotonic_ns());
	job->phase = p->name;
	/* The removal gets enough time to finish, because the cleanup by one process would need
	 * much longer for the files that it leaves. */
	job->seconds = idx == REMOVE ? TOTAL_PER_PHASE * r->seconds : r->seconds / ROUND_NR;
	for (uint32_t i = 0; i < job->process_nr; i++)
		job->counts[i] = p->per_input > 0 ? r->done[p->input][i] * p->per_input
						  : howmany(r->room[idx], ROUND_NR);
	watchdog_arm();
	scratch_evict(&r->scratch);
	watchdog_disarm();
	bench_job_run(job);
	if (job->error[0] != '\0') {
		json_object_set_new(result, "error", cli_json_text(job->error));
		return false;
	}
	for (uint32_t i = 0; i < job->process_nr; i++) {
		r->done[idx][i] = job->counts[i];
		total += job->counts[i];
	}
	cont_bench_sample_add(result, p->key,
			      (json_int_t)((double)(total * p->unit) / job->wall_s));
	if (idx == READ) {
		uint64_t cpu_nr = MIN(json_u64(json_object_get(r->report, "node"), "processors"),
				      job->process_nr);

		cont_bench_sample_add(
		    result, "busy_percent",
		    (json_int_t)(100 * job->cpu_s / job->wall_s / (double)cpu_nr));
	}
	return true;
}

/* Run all phases once in one way: through libdfs, the library or the mount. A way that fails, such
 * as the mount on a node without FUSE, does not stop the others. */
static int
way_measure(struct run *r, enum bench_way way)
{
	json_t *results = json_object_get(r->report, "results"), *result;
	int rc, removal_rc;

	if (r->round == 0)
		json_object_set_new(results, ways[way].key, json_object());
	result = json_object_get(results, ways[way].key);
	if (json_object_get(result, "error") != NULL)
		return 0;
	r->job.way = way;
	watchdog_arm();
	rc = scratch_create(&r->scratch, r->job.process_nr);
	watchdog_disarm();
	for (enum phase_idx p = 0; rc == 0 && p < PHASE_NR && phase_measure(r, p, result); p++)
		;
	watchdog_arm();
	removal_rc = scratch_remove(&r->scratch);
	watchdog_disarm();
	return rc != 0 ? rc : removal_rc;
}

/* The ways take turns, so that a passing load does not fall on one of them alone. */
static int
ways_measure(struct run *r)
{
	const enum bench_way first = r->job.mounted != NULL ? BENCH_MOUNT : BENCH_LIBDFS;
	int rc = 0;

	r->progress = progress_begin(r->cli, "measuring", "samples");
	for (r->round = 0; r->round < ROUND_NR; r->round++)
		for (enum bench_way way = first;
		     rc == 0 && way < BENCH_WAY_NR && !end_is_deferred(); way++)
			rc = way_measure(r, way);
	progress_clear(&r->progress);
	return rc != 0 ? scratch_fail(r, rc) : 0;
}

static int
report_give(struct run *r)
{
	json_object_set_new(r->report, "advice", cont_bench_advice(r->report));
	cont_bench_print(cli_out(r->cli), r->report);
	cli_respond(r->cli, json_incref(r->report));
	for (enum bench_way way = 0; way < BENCH_WAY_NR; way++) {
		const char *error = json_str(
		    json_object_get(json_object_get(r->report, "results"), ways[way].key), "error");

		if (error[0] != '\0')
			return cli_fail(r->cli, 0, "cannot measure %s: %s", ways[way].title, error);
	}
	return 0;
}

/* The watchdog calls this while the main thread waits for the servers. It ends the command with the
 * rates that were measured so far. */
static void
run_abandon(void *arg)
{
	struct run *r = arg;

	progress_clear(&r->progress);
	end_if_deferred();
	if (!r->is_reported) {
		fprintf(stderr, "%s may be left; your next run on this node removes it.\n",
			r->job.dir);
		if (report_give(r) == 0)
			cli_fail(r->cli, -DER_TIMEDOUT, BENCH_LATE_TEXT);
	}
	cli_exit(r->cli);
}

static int
time_limit_start(struct run *r)
{
	const uint32_t seconds = (uint32_t)MAX(TOTAL_S, TOTAL_PER_PHASE * r->seconds);
	int rc = watchdog_start(seconds + CLEANUP_S, run_abandon, r);

	r->job.deadline_ns = monotonic_ns() + (uint64_t)(seconds * SECOND_NS);
	return rc != 0 ? cli_fail_errno(r->cli, rc, "cannot start a thread") : 0;
}

static int
measure(struct run *r)
{
	char path[PATH_MAX], *bin = program_dir(path);
	CLEANUP(freep)
	char *dir = mem_printf("%s/%s", r->scratch.parent_path, r->scratch.name);
	int rc;

	if (bin == NULL || dir == NULL)
		return cli_fail_errno(r->cli, errno,
				      "cannot find the installation through /proc/self/exe");
	r->job.prefix = dirname(bin);
	r->job.pool = r->f.t.pool;
	r->job.cont = r->f.t.cont;
	r->job.dir = dir;
	rc = time_limit_start(r);
	if (rc == 0)
		rc = room_plan(r);
	if (rc != 0)
		return rc;
	setting_describe(r);
	ends_defer();
	rc = ways_measure(r);
	return rc != 0 || end_is_deferred() ? rc : report_give(r);
}

int
run_cont_bench(struct cli *cli)
{
	json_auto_t *report = json_pack("{s:o}", "node", hardware_node());
	struct run r = {.cli = cli, .report = report};
	int rc = options_take(&r);

	if (rc == 0)
		rc = container_open(&r);
	if (rc == -DER_NO_PERM)
		cli_fail(cli, rc,
			 "the ACLs of the pool and the container do not let you write; ask their "
			 "owners for entries, or measure an existing mount with --path=DIRECTORY");
	if (rc == 0) {
		rc = r.job.mounted != NULL
			 ? scratch_open_mounted(r.job.mounted, r.f.t.cont, &r.scratch)
			 : scratch_open(&r.f, &r.scratch);
		rc = rc != 0 ? scratch_fail(&r, rc) : measure(&r);
		scratch_close(&r.scratch);
	}
	r.is_reported = true;
	watchdog_arm();
	fs_target_close(&r.f);
	watchdog_disarm();
	end_if_deferred();
	return rc;
}
