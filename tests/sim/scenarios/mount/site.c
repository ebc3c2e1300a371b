/* See site.h. */
#include "site.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../delegation/host.h"
#include "client/dfs/data/changes.h"
#include "client/dfs/dfs_ext.h"
#include "client/quota/quota.h"
#include "proto/quota_defs.h"
#include "server/engine/engine_internal.h"

enum { SETTLED_S = 20, SCENE_S = 600, POLL_NS = 100000 };

struct other_call {
	enum {
		WRITES,
		APPENDS,
		READS,
		TRUNCATES,
		MEASURES,
		INSPECTS,
		TAKES,
		MAPS,
		TELLS,
		STORES,
		LIMITS,
		HANDS_OUT,
		CHANGES_MODE,
		WRITES_AT_OLD_TIME,
		FIXES_VERSION
	} kind;
	daos_off_t off;
	d_iov_t iov;
	daos_size_t result;
	bool is_peers;
	struct call call;
};

static struct site {
	struct sc sc;
	struct host mounter, other, peer;
	dfs_obj_t *file, *peer_file;
	struct dfs_watch peer_watch;
	bool peer_stalls;
	struct other_call peer_store; /* of peer_store(); it has no bytes once it is written */
	uint64_t peer_heard_end;
	struct other_call *mail;
	void (*order)(struct sc *sc); /* of site_call() */
	struct call playing;
	struct kernel_conf conf;
	const struct scene *scene;
	bool has_failed;
	int argc;
	char **argv;
	const struct scene *const *lists;
} site;

/* dfuse calls this in the place of daos_init(), because its node has a client already. */
int site_daos_init(void);

int
site_daos_init(void)
{
	return 0;
}

/* --- the other node --- */

static const char *
file_name(void)
{
	if (site.scene->file_bytes == STRIPED_BYTES)
		return "striped";
	return site.scene->file_bytes == SMALL_BYTES ? "s" : "f";
}

static void
quota_set(uint64_t bytes)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	limit.kind = QUOTA_CONTAINER;
	limit.bytes = bytes;
	req.limit = &limit;
	SC_RC(dc_cont_quota_set(site.other.process.coh, &req, &(uint32_t){0}));
}

static int
call_run(void *arg)
{
	struct other_call *c = arg;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &c->iov};
	dfs_t *dfs = c->is_peers ? site.peer.dfs : site.other.dfs;
	struct dfs_known known;
	struct dfs_take take;
	struct stat st;
	dfs_obj_t *file;

	if (c->is_peers && site.peer_file == NULL)
		OK(dfs_open(dfs, NULL, file_name(), S_IFREG, O_RDWR, 0, 0, NULL, &site.peer_file));
	file = c->is_peers ? site.peer_file : site.file;
	switch (c->kind) {
	case WRITES:
		OK(dfs_write(dfs, file, &sgl, c->off, NULL));
		break;
	case WRITES_AT_OLD_TIME:
		OK(dfs_ostat(dfs, file, &st));
		OK(dfs_write(dfs, file, &sgl, c->off, NULL));
		OK(dfs_osetattr(dfs, file, &st, DFS_SET_ATTR_MTIME));
		break;
	case APPENDS:
		OK(dfs_append(dfs, file, &sgl, &c->result));
		break;
	case READS:
		OK(dfs_read(dfs, file, &sgl, c->off, &c->result, NULL));
		break;
	case TRUNCATES:
		OK(dfs_punch(dfs, file, c->off, DFS_MAX_FSIZE));
		break;
	case MEASURES:
		OK(dfs_get_size(dfs, file, &c->result));
		break;
	case INSPECTS:
		OK(dfs_ostat(dfs, file, &(struct stat){}));
		dfs_obj_known(file, &known);
		c->result = (known.e.flags & E_SMALL) != 0;
		break;
	case MAPS:
		site.peer_watch.needs_pages = true;
		CHECK(dfs_watch_obtain(file, &site.peer_watch, false) &&
		      dfs_watch_begin(file, &site.peer_watch, true));
		break;
	case TELLS:
	case STORES:
		OK(dfs_obj_tell(file, c->kind == STORES ? PAGES_STORED : PAGES_WRITTEN,
				(struct deleg_range){c->off, c->off + c->iov.iov_len}));
		break;
	case FIXES_VERSION:
		OK(dfs_version_fix(file, &c->result));
		break;
	case LIMITS:
		quota_set(c->off);
		break;
	case HANDS_OUT:
		OK(dfs_get_file_oh(file, &(daos_handle_t){}));
		break;
	case CHANGES_MODE:
		OK(dfs_osetattr(dfs, file, &(struct stat){.st_mode = S_IFREG | 0664},
				DFS_SET_ATTR_MODE));
		break;
	case TAKES:
		OK(dfs_obj_take(file, (struct deleg_range){c->off, c->off + PAGE_BYTES}, false,
				&take));
		c->result = take.extent.end != 0;
		break;
	}
	return 0;
}

[[gnu::noinline]] static daos_size_t
other_call(struct other_call *c)
{
	while (site.mail != NULL)
		task_sleep(POLL_NS);
	site.mail = c;
	while (!c->call.done)
		task_sleep(POLL_NS);
	return c->result;
}

void
other_write(off_t off, const void *data, size_t len)
{
	other_call(&(struct other_call){WRITES, off, {(void *)data, len, len}});
}

void
other_write_at_old_time(off_t off, const void *data, size_t len)
{
	other_call(&(struct other_call){WRITES_AT_OLD_TIME, off, {(void *)data, len, len}});
}

off_t
other_append(const void *data, size_t len)
{
	return (off_t)other_call(&(struct other_call){APPENDS, 0, {(void *)data, len, len}});
}

size_t
other_read(off_t off, void *buf, size_t len)
{
	return other_call(&(struct other_call){READS, off, {buf, len, len}});
}

void
other_truncate(off_t size)
{
	other_call(&(struct other_call){TRUNCATES, size});
}

off_t
other_size(void)
{
	return (off_t)other_call(&(struct other_call){MEASURES});
}

bool
other_finds_small_file(void)
{
	return other_call(&(struct other_call){INSPECTS});
}

bool
other_take(uint32_t idx)
{
	return other_call(&(struct other_call){TAKES, (daos_off_t)idx * PAGE_BYTES});
}

void
other_chmod(void)
{
	other_call(&(struct other_call){CHANGES_MODE});
}

void
other_set_quota(off_t bytes)
{
	other_call(&(struct other_call){LIMITS, bytes});
	task_sleep(3 * SC_SEC);
}

void
other_hand_out(void)
{
	other_call(&(struct other_call){HANDS_OUT});
}

/* --- the peer --- */

void
peer_write_untold(off_t off, const void *data, size_t len)
{
	other_call(&(struct other_call){WRITES, off, {(void *)data, len, len}, .is_peers = true});
}

void
peer_write(off_t off, const void *data, size_t len)
{
	peer_write_untold(off, data, len);
	other_call(&(struct other_call){TELLS, off, {.iov_len = len}, .is_peers = true});
}

void
peer_make_exclusive(uint32_t idx)
{
	other_call(&(struct other_call){
	    STORES, (daos_off_t)idx * PAGE_BYTES, {.iov_len = PAGE_BYTES}, .is_peers = true});
}

void
peer_write_back(off_t off, const void *data, size_t len)
{
	peer_write_untold(off, data, len);
	other_call(&(struct other_call){STORES, off, {.iov_len = len}, .is_peers = true});
}

void
peer_store(off_t off, const void *data, size_t len)
{
	peer_map();
	site.peer_store =
	    (struct other_call){WRITES, off, {(void *)data, len, len}, .is_peers = true};
}

uint64_t
peer_version(void)
{
	return other_call(&(struct other_call){FIXES_VERSION, .is_peers = true});
}

uint64_t
peer_heard_end(void)
{
	return site.peer_heard_end;
}

void
peer_map(void)
{
	other_call(&(struct other_call){MAPS, .is_peers = true});
}

void
peer_stall(bool stalls)
{
	site.peer_stalls = stalls;
}

static bool
peer_hear(struct host *h, daos_obj_id_t file, struct deleg_range range, uint64_t number)
{
	site.peer_heard_end = MAX(site.peer_heard_end, range.end);
	while (site.peer_stalls)
		dc_sleep(SC_MS);
	return false;
}

static void
peer_recall(struct host *h, const daos_obj_id_t *oids, uint32_t nr)
{
	while (site.peer_stalls)
		dc_sleep(SC_MS);
	if (site.peer_store.iov.iov_len != 0)
		call_run(&site.peer_store);
	site.peer_store.iov.iov_len = 0;
}

static void
peer_watch_ended(struct host *h, struct dfs_watch *watch, bool is_changing)
{
}

/* --- scenes --- */

void
site_call(void (*fn)(struct sc *sc))
{
	site.order = fn;
	while (site.order != NULL)
		task_sleep(SC_MS);
}

static bool cuts;

static void
cut_order(struct sc *sc)
{
	host_absent(&site.mounter, CUT_OFF, cuts);
}

void
mounter_cut(bool is_cut)
{
	cuts = is_cut;
	site_call(cut_order);
}

static void
stall_order(struct sc *sc)
{
	host_absent(&site.mounter, PAUSED, true);
	sim_run_for(sc->sim, 500 * SC_MS);
	host_absent(&site.mounter, PAUSED, false);
}

void
mounter_stall(void)
{
	site_call(stall_order);
}

static void
restart_order(struct sc *sc)
{
	for (uint32_t node = 0; node < sc->conf.engine_nr; node++) {
		engine_hand_over(sc->nodes[node].engine);
		sc_stop(sc, node);
		sim_run_for(sc->sim, 100 * SC_MS);
		sc_start(sc, node);
		CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	}
}

void
servers_restart(void)
{
	site_call(restart_order);
}

static void
slow_order(struct sc *sc)
{
	const struct sim_link slow = {.delay_min_ns = 5 * SC_MS, .delay_max_ns = 5 * SC_MS};

	SC_RC(sim_net_set_link(sc->sn, SIM_NODE_ANY, SIM_NODE_ANY, &slow));
}

void
network_slow(void)
{
	site_call(slow_order);
}

void
server_clock_advance(uint32_t node, uint64_t ns)
{
	struct obj_svc *svc = &site.sc.nodes[node].engine->targets[0].objs;
	const uint64_t now_ns = env_real_ns(xs_env(svc->xs));

	SC_RC(hlc_recv(&svc->hlc, now_ns, hlc_from_ns(now_ns + ns)));
}

static void
scene_task(void *arg)
{
	site.scene->run(&site.conf);
}

static int
scene_job(void *arg)
{
	const struct task *t;

	kernel_mount(&site.conf, file_name());
	t = task_start(scene_task, NULL);
	while (!task_has_ended(t))
		dc_sleep(10 * SC_MS);
	return 0;
}

static int
file_open(void *arg)
{
	return dfs_open(site.other.dfs, NULL, file_name(), S_IFREG, O_RDWR, 0, 0, NULL, &site.file);
}

static bool
needs_harness(void *arg)
{
	return site.playing.done || site.mail != NULL || site.order != NULL;
}

static void
scene_play(void)
{
	const uint64_t until_ns = sim_now_ns(site.sc.sim) + SCENE_S * SC_SEC;
	char hint[200];

	snprintf(hint, sizeof(hint), "replay: SIM_SEED=%#" PRIx64 " %s %s", site.conf.seed,
		 site.argv[0], site.scene->name);
	sc_fail_hint(hint);
	site.conf.delay_percent = site.scene->delay_percent;
	OK(host_run(&site.other, file_open, NULL));
	site.playing.fn = scene_job;
	host_spawn(&site.mounter, &site.playing);
	while (!site.playing.done) {
		struct other_call *c;

		OK(sim_run_until(site.sc.sim, needs_harness, NULL, until_ns));
		if ((c = site.mail) != NULL) {
			site.mail = NULL;
			c->call = (struct call){.fn = call_run, .arg = c};
			host_spawn(c->is_peers ? &site.peer : &site.other, &c->call);
		}
		if (site.order != NULL)
			site.order(&site.sc);
		site.order = NULL;
	}
}

/* The run goes on after a failure, which shows on which kernels that happens. */
static void
in_child(void (*fn)(void))
{
	int status;
	pid_t pid;

	fflush(NULL);
	pid = _Fork(); /* the handlers of fork() would end the threads of the simulated system */
	if (pid == 0) {
		site.has_failed = false;
		fn();
		fflush(NULL);
		_exit(site.has_failed);
	}
	CHECK(pid > 0 && waitpid(pid, &status, 0) == pid);
	if (WIFSIGNALED(status))
		fprintf(stderr, "sim: %s, seed %#" PRIx64 ": %s\n",
			site.scene != NULL ? site.scene->name : "start", site.conf.seed,
			strsignal(WTERMSIG(status)));
	site.has_failed |= status != 0;
}

static bool
is_chosen(const struct scene *scene)
{
	for (int i = 1; i < site.argc; i++)
		if (strcmp(scene->name, site.argv[i]) == 0)
			return true;
	return site.argc == 1;
}

static void
file_create(const char *name, size_t bytes)
{
	struct other_call c = {WRITES, 0, {malloc(bytes), bytes, bytes}};
	const bool is_striped = bytes == STRIPED_BYTES;

	CHECK(c.iov.iov_buf != NULL);
	memset(c.iov.iov_buf, FILL, bytes);
	OK(dfs_open(site.other.dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT,
		    is_striped ? OC_SX : 0, is_striped ? STRIPED_BYTES / ENGINE_NR : 0, NULL,
		    &site.file));
	call_run(&c);
	OK(dfs_release(site.file));
	free(c.iov.iov_buf);
}

static int
files_create(void *arg)
{
	file_create("f", ARRAY_BYTES);
	file_create("s", SMALL_BYTES);
	file_create("lock", 1);
	file_create("striped", STRIPED_BYTES);
	return 0;
}

/* Starting the system costs more than most scenes do, so each gets a copy of it. It needs a process
 * anyway, because dfuse has one mount for life. A target that has just started grants no
 * delegation. */
static void
site_play(void)
{
	const struct sc_conf conf = {.seed = site.conf.seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 1,
				     .node_lease_s = 300};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_S1, .da_file_oclass_id = OC_S1};

	sc_open_tank(&site.sc, &conf, 64ULL << 20, 128ULL << 20);
	host_open(&site.other, &site.sc, 0, &attr);
	dfs_serve(site.other.dfs);
	OK(host_run(&site.other, files_create, NULL));
	site.peer = (struct host){
	    .recall = peer_recall, .pages_changed = peer_hear, .watch_ended = peer_watch_ended};
	host_open(&site.peer, &site.sc, 2, NULL);
	dfs_serve(site.peer.dfs);
	host_delegate(&site.peer, HOST_CACHES);
	host_open(&site.mounter, &site.sc, 1, NULL);
	sim_run_for(site.sc.sim, SETTLED_S * SC_SEC);
	for (const struct scene *const *list = site.lists; *list != NULL; list++)
		for (site.scene = *list; site.scene->name != NULL; site.scene++)
			if (is_chosen(site.scene) &&
			    (site.scene->fits == NULL || site.scene->fits(&site.conf)))
				in_child(scene_play);
}

static void
seed_play(uint64_t seed)
{
	site.conf = (struct kernel_conf){
	    .release = seed % RELEASE_NR, .sight = seed % SIGHT_NR, .seed = seed};
	in_child(site_play);
}

void
scenes_run(int argc, char **argv, const struct scene *const *lists)
{
	int chosen_nr = 0;

	site.argc = argc;
	site.argv = argv;
	site.lists = lists;
	for (const struct scene *const *list = lists; *list != NULL; list++)
		for (const struct scene *scene = *list; scene->name != NULL; scene++)
			chosen_nr += is_chosen(scene);
	if (argc > 1 && chosen_nr != argc - 1) {
		fprintf(stderr, "%s: each argument must name another scene\n", argv[0]);
		exit(2);
	}
	sc_run_seeds(argv[0], (uint64_t)RELEASE_NR * SIGHT_NR, seed_play);
	if (site.has_failed)
		exit(1);
	printf("sim: %d scenes\n", chosen_nr);
}
