/* See site.h. */
#include "site.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../delegation/host.h"

enum { SETTLED_S = 20, SCENE_S = 600, POLL_NS = 100000 };

struct other_call {
	enum { WRITES, READS, TRUNCATES, MEASURES, TAKES } kind;
	daos_off_t off;
	d_iov_t iov;
	daos_size_t result;
	bool has_returned;
};

static struct site {
	struct sc sc;
	struct host mounter, other;
	dfs_obj_t *file;
	struct other_call *mail;
	struct kernel_conf conf;
	const struct scene *scene;
} site;

/* dfuse calls this in the place of daos_init(), because its node has a client already. */
int site_daos_init(void);

int
site_daos_init(void)
{
	return 0;
}

/* --- the other node --- */

static int
call_run(void *arg)
{
	struct other_call *c = arg;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &c->iov};
	dfs_t *dfs = site.other.dfs;
	struct dfs_take take;

	switch (c->kind) {
	case WRITES:
		OK(dfs_write(dfs, site.file, &sgl, c->off, NULL));
		break;
	case READS:
		OK(dfs_read(dfs, site.file, &sgl, c->off, &c->result, NULL));
		break;
	case TRUNCATES:
		OK(dfs_punch(dfs, site.file, c->off, DFS_MAX_FSIZE));
		break;
	case MEASURES:
		OK(dfs_get_size(dfs, site.file, &c->result));
		break;
	case TAKES:
		OK(dfs_obj_take(site.file, (struct deleg_range){c->off, c->off + PAGE_BYTES}, false,
				&take));
		c->result = take.extent.end != 0;
		break;
	}
	c->has_returned = true;
	return 0;
}

static int
mail_serve(void *arg)
{
	OK(dfs_open(site.other.dfs, NULL, "f", S_IFREG, O_RDWR, 0, 0, NULL, &site.file));
	while (dc_sleep(POLL_NS) == 0) {
		if (site.mail != NULL)
			SC_RC(dc_job_spawn(call_run, site.mail, NULL));
		site.mail = NULL;
	}
	return 0;
}

[[gnu::noinline]] static daos_size_t
other_call(struct other_call *c)
{
	while (site.mail != NULL)
		task_sleep(POLL_NS);
	site.mail = c;
	while (!c->has_returned)
		task_sleep(POLL_NS);
	return c->result;
}

void
other_write(off_t off, const void *data, size_t len)
{
	other_call(&(struct other_call){WRITES, off, {(void *)data, len, len}});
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
other_take(uint32_t idx)
{
	return other_call(&(struct other_call){TAKES, (daos_off_t)idx * PAGE_BYTES});
}

static int
file_create(void *arg)
{
	const size_t bytes = site.scene->file_bytes;
	struct other_call c = {WRITES, 0, {malloc(bytes), bytes, bytes}};

	CHECK(c.iov.iov_buf != NULL);
	memset(c.iov.iov_buf, FILL, bytes);
	OK(dfs_open(site.other.dfs, NULL, "f", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
		    &site.file));
	call_run(&c);
	return dfs_release(site.file);
}

/* --- scenes --- */

static void
scene_task(void *arg)
{
	site.scene->run(&site.conf);
}

static int
scene_job(void *arg)
{
	const struct task *t;

	kernel_mount(&site.conf, "f");
	t = task_start(scene_task, NULL);
	while (!task_has_ended(t))
		dc_sleep(10 * SC_MS);
	return 0;
}

/* A target that has just started grants no delegation. */
static void
scene_play(uint64_t seed)
{
	const struct sc_conf conf = {
	    .seed = seed, .engine_nr = 3, .target_nr = 1, .client_nr = 1, .node_lease_s = 300};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_S1, .da_file_oclass_id = OC_S1};
	struct call mail = {.fn = mail_serve}, scene = {.fn = scene_job};

	site.conf = (struct kernel_conf){.release = seed % RELEASE_NR,
					 .sight = seed / RELEASE_NR % SIGHT_NR,
					 .seed = seed,
					 .delay_percent = site.scene->delay_percent};
	sc_open_tank(&site.sc, &conf, 64ULL << 20, 128ULL << 20);
	host_open(&site.other, &site.sc, 0, &attr);
	dfs_serve(site.other.dfs);
	OK(host_run(&site.other, file_create, NULL));
	host_open(&site.mounter, &site.sc, 1, NULL);
	sim_run_for(site.sc.sim, SETTLED_S * SC_SEC);
	host_spawn(&site.other, &mail);
	host_spawn(&site.mounter, &scene);
	OK(host_await(&site.mounter, &scene, SCENE_S));
}

/* dfuse has one mount for the life of its process. */
static void
scene_fork(uint64_t seed)
{
	int status;
	pid_t pid;

	fflush(NULL);
	pid = fork();
	if (pid == 0) {
		scene_play(seed);
		fflush(NULL);
		_exit(0);
	}
	CHECK(pid > 0 && waitpid(pid, &status, 0) == pid && status == 0);
}

static void
scene_run(const char *program, const struct scene *scene)
{
	char command[160];

	site.scene = scene;
	snprintf(command, sizeof(command), "%s %s", program, scene->name);
	sc_run_seeds(command, (uint64_t)RELEASE_NR * SIGHT_NR, scene_fork);
	printf("sim: scene %s\n", scene->name);
}

void
scenes_run(int argc, char **argv, const struct scene *scenes)
{
	for (const struct scene *scene = scenes; argc == 1 && scene->name != NULL; scene++)
		if (!scene->is_known_to_fail)
			scene_run(argv[0], scene);
	for (int i = 1; i < argc; i++) {
		const struct scene *scene = scenes;

		while (scene->name != NULL && strcmp(scene->name, argv[i]) != 0)
			scene++;
		CHECK(scene->name != NULL);
		scene_run(argv[0], scene);
	}
}
