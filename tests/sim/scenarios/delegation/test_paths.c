/*
 * Walking through a directory that others change: a narrow one, a wide one, and one that widens.
 * A call sees every change that has returned, and the directory's time changes with its names.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/mount/path_cache.h"
#include "host.h"

enum { ENGINE_NR = 4, NODE_NR = 3, SUBDIR_NR = 3, ENTRY_NR = 7, SETTLED_S = 20, TICK_MS = 5 };
enum shape { NARROW, WIDE, WIDENING, SHAPE_NR };

/* A subdirectory or a small file. Its owner, and the user in its ACL, are its version. */
struct entry {
	char name[8];
	uint32_t begun, done;
};

struct user {
	struct host host;
	struct site *site;
	dfs_obj_t *top;
	dfs_t *path_cache; /* or NULL */
	daos_handle_t path_cache_coh;
	struct call walking, changing;
};

struct site {
	struct sc sc;
	struct user users[NODE_NR];
	struct entry entries[ENTRY_NR];
	enum shape shape;
	uint64_t named_ns; /* when the last change of names began that has returned */
	uint32_t name_nr, request_nr;
	int further_nr; /* subdirectories */
	dfs_obj_t *file;
	bool stop, names;
};

struct acl {
	uint32_t version;
	struct {
		uint16_t tag, permissions;
		uint32_t id;
	} v[5];
};

static uint32_t
pick(struct site *s, uint32_t nr)
{
	return sim_rand_below(s->sc.sim, nr);
}

static void
version_set(struct user *u, dfs_obj_t *obj, uint32_t version)
{
	const struct acl acl = {2, {{1, 7}, {2, 7, version}, {4, 7}, {16, 7}, {32, 7}}};

	OK(dfs_setxattr(u->host.dfs, obj, ACL_ACCESS, &acl, sizeof(acl), 0));
	OK(dfs_osetattr(u->host.dfs, obj, &(struct stat){.st_uid = version}, DFS_SET_ATTR_UID));
	OK(dfs_release(obj));
}

static dfs_obj_t *
name_create(struct user *u, mode_t type, char name[16])
{
	uint64_t began_ns = dc_clock_ns(true);
	dfs_obj_t *obj;

	snprintf(name, 16, "new%u", u->site->name_nr++);
	OK(dfs_open(u->host.dfs, u->top, name, type | 0777, O_RDWR | O_CREAT, 0, 0, NULL, &obj));
	u->site->named_ns = began_ns;
	return obj;
}

static void
entry_change(struct user *u, uint32_t i, bool replace)
{
	struct entry *e = &u->site->entries[i];
	dfs_obj_t *obj;
	char name[16];

	if (e->begun != e->done)
		return;
	e->begun++;
	if (replace)
		obj = name_create(u, i < SUBDIR_NR ? S_IFDIR : S_IFREG, name);
	else
		OK(dfs_lookup_rel(u->host.dfs, u->top, e->name, O_RDWR, &obj, NULL, NULL));
	version_set(u, obj, e->begun);
	if (replace)
		OK(dfs_move(u->host.dfs, u->top, name, u->top, e->name, NULL));
	e->done++;
}

static void
entry_check(struct user *u, uint32_t i)
{
	const struct entry *e = &u->site->entries[i];
	daos_size_t len = sizeof(struct acl);
	uint32_t done = e->done;
	dfs_obj_t *obj;
	struct acl acl;
	struct stat st;
	int rc;

	OK(dfs_lookup_rel(u->host.dfs, u->top, e->name, O_RDWR | O_PATH, &obj, NULL, &st));
	SC_CHECK(st.st_uid >= done && st.st_uid <= e->begun);
	rc = dfs_getxattr(u->host.dfs, obj, ACL_ACCESS, &acl, &len);
	SC_CHECK(rc == 0 ? acl.v[1].id >= done && acl.v[1].id <= e->begun
			 : rc == ENOENT && e->begun > done);
	OK(dfs_release(obj));
}

static uint64_t
time_check(struct user *u)
{
	uint64_t named_ns = u->site->named_ns;
	struct stat st;

	OK(dfs_stat(u->host.dfs, NULL, "top", &st));
	SC_CHECK(ns_of_time(st.st_mtim) + TICK_MS * SC_MS >= named_ns);
	return ns_of_time(st.st_mtim);
}

static int
top_open(void *arg)
{
	struct user *u = arg;
	struct site *s = u->site;
	char name[16];

	OK(dfs_open(u->host.dfs, NULL, "top", S_IFDIR | 0777, O_RDWR | O_CREAT,
		    s->shape == WIDE ? OC_RP_2GX : 0, 0, NULL, &u->top));
	for (uint32_t i = 0; u == &s->users[NODE_NR - 1] && i < ENTRY_NR; i++) {
		/* Some entries are then in the base, and some in the extension. */
		while (i == 1 && s->shape == WIDENING && !dir_is_widened(u->top->inode))
			OK(dfs_release(name_create(u, S_IFREG, name)));
		snprintf(s->entries[i].name, sizeof(s->entries[i].name), "e%u", i);
		entry_change(u, i, true);
	}
	return 0;
}

/* The last node has no cache. */
static struct site *
site_open(uint64_t seed, enum host_mode second_mode)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 2,
			       .client_nr = 1,
			       .node_lease_s = 300};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	s->shape = seed % SHAPE_NR;
	sc_open_tank(&s->sc, &conf, 32 << 20, 64 << 20);
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct user *u = &s->users[i];

		u->site = s;
		host_open(&u->host, &s->sc, i, i == 0 ? &(dfs_attr_t){0} : NULL);
		host_delegate(&u->host, i == 0 ? HOST_CACHES : i == 1 ? second_mode : HOST_PLAIN);
		u->host.dfs->widen_names = s->shape == WIDENING ? 4 : 0;
		OK(host_run(&u->host, top_open, u));
	}
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	return s;
}

static void
site_close(struct site *s)
{
	for (struct user *u = s->users; u < s->users + NODE_NR; u++) {
		process_use(&u->host.process);
		if (u->path_cache != NULL) {
			OK(dfs_umount(u->path_cache));
			SC_RC(daos_cont_close(u->path_cache_coh, NULL));
		}
		OK(dfs_release(u->top));
		OK(dfs_umount(u->host.dfs));
		host_close(&u->host);
	}
	sc_close(&s->sc);
	free(s);
}

/* --- the model --- */

/* Walk to a subdirectory as the S3 gateway does. The inode comes from the cache alone. */
static void
cached_path_check(struct user *u, uint32_t i)
{
	const struct entry *e = &u->site->entries[i];
	const uint32_t done = e->done;
	dfs_obj_t *top, *subdir;
	struct stat st;
	mode_t mode;

	OK(dfs_path_cache_lookup(u->path_cache, u->host.dfs->root, "top", &top, &mode));
	OK(dfs_path_cache_lookup(u->path_cache, top, e->name, &subdir, &mode));
	dfs_stat_known(subdir, &st);
	SC_CHECK(S_ISDIR(mode) && st.st_uid >= done && st.st_uid <= e->begun);
	OK(dfs_release(subdir));
	OK(dfs_release(top));
}

static int
path_cache_open(void *arg)
{
	struct user *u = arg;
	const daos_handle_t poh = u->host.process.poh;

	SC_RC(daos_cont_open(poh, "home", DAOS_COO_RO, &u->path_cache_coh, NULL, NULL));
	return dfs_path_cache_mount(poh, u->path_cache_coh, &u->path_cache);
}

static int
walk_at_random(void *arg)
{
	struct user *u = arg;

	while (!u->site->stop) {
		if (u->path_cache != NULL) {
			cached_path_check(u, pick(u->site, SUBDIR_NR));
		} else {
			entry_check(u, pick(u->site, ENTRY_NR));
			time_check(u);
		}
		dc_sleep(pick(u->site, 80) * SC_MS + 1);
	}
	return 0;
}

/* The long pauses let the targets grant delegations. */
static int
change_at_random(void *arg)
{
	struct user *u = arg;
	struct site *s = u->site;

	while (!s->stop) {
		bool names = pick(s, 2) == 0;

		dc_sleep((1 + pick(s, 25000)) * SC_MS);
		for (uint32_t nr = 1 + pick(s, 12); nr > 0 && !s->stop; nr--) {
			entry_change(u, pick(s, ENTRY_NR), names && pick(s, 4) != 0);
			/* As dfuse does, the host stores the time of delayed changes a little
			 * later. */
			dc_sleep(pick(s, 100) * SC_MS + 1);
			dfs_dir_store_time(u->top);
			dc_sleep(pick(s, 500) * SC_MS + 1);
		}
	}
	return 0;
}

static void
fault_play(struct site *s)
{
	struct host *h = &s->users[pick(s, 2) * (NODE_NR - 1)].host;
	enum host_absence how = pick(s, 2) == 0 ? PAUSED : CUT_OFF;
	uint32_t engine = pick(s, 3 * ENGINE_NR);

	if (engine < ENGINE_NR)
		sc_crash(&s->sc, engine);
	else
		host_absent(h, how, true);
	sim_run_for(s->sc.sim, pick(s, 9000) * SC_MS);
	if (engine < ENGINE_NR)
		sc_start(&s->sc, engine);
	else
		host_absent(h, how, false);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
}

static bool
walks(const struct user *u)
{
	return u < &u->site->users[NODE_NR - 1] || u->path_cache != NULL;
}

static void
model_run(struct site *s)
{
	for (struct user *u = s->users; u < s->users + NODE_NR; u++) {
		u->walking = (struct call){.fn = walk_at_random, .arg = u};
		u->changing = (struct call){.fn = change_at_random, .arg = u};
		host_spawn(&u->host, &u->changing);
		if (walks(u))
			host_spawn(&u->host, &u->walking);
	}
	for (int i = 0; i < 3; i++) {
		sim_run_for(s->sc.sim, (5 + pick(s, 20)) * SC_SEC);
		fault_play(s);
	}
	s->stop = true;
	for (struct user *u = s->users; u < s->users + NODE_NR; u++) {
		OK(host_await(&u->host, &u->changing, 60));
		if (walks(u))
			OK(host_await(&u->host, &u->walking, 60));
	}
	site_close(s);
}

static void
model(uint64_t seed)
{
	model_run(site_open(seed, seed % 2 == 0 ? HOST_CACHES : HOST_ALL));
}

static void
model_with_path_cache(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 2 == 0 ? HOST_CACHES : HOST_ALL);
	struct user *last = &s->users[NODE_NR - 1];

	OK(host_run(&last->host, path_cache_open, last));
	model_run(s);
}

/* --- costs --- */

static void
requests_count(const struct sim_net_msg *msg, void *arg)
{
	struct site *s = arg;

	s->request_nr += msg->event == SIM_NET_SENT && msg->from_node == s->users->host.node->id;
}

static int
change_files(void *arg)
{
	struct user *u = arg;

	for (; !u->site->stop; dc_sleep(100 * SC_MS))
		entry_change(u, ENTRY_NR - 1, u->site->names);
	return 0;
}

static int
walk_often(void *arg)
{
	struct user *u = arg;
	int nr;

	for (uint32_t i = 0; i < 1000; i++) {
		OK(dfs_subdirs_count(u->host.dfs, u->top, &nr));
		SC_CHECK(nr == (u->site->shape == NARROW ? SUBDIR_NR + u->site->further_nr : -1));
		entry_check(arg, i % SUBDIR_NR);
		/* As dfuse does for a check of permissions. */
		if (u->site->names && !u->site->stop && !dfs_dir_time_cover(u->top))
			OK(dfs_obj_check(u->top));
		else
			time_check(arg);
		dc_sleep(2 * SC_MS);
	}
	return 0;
}

/* Each new name is created and renamed. */
static int
time_follows_changes(void *arg)
{
	struct user *u = arg;
	const uint32_t name_nr = u->site->name_nr;
	uint64_t last_ns = time_check(u);
	uint32_t step_nr = 0;

	for (uint32_t i = 0; i < 300; i++) {
		const uint64_t ns = time_check(u);

		step_nr += ns != last_ns;
		last_ns = ns;
		dc_sleep(2 * SC_MS);
	}
	return step_nr > 2 * (u->site->name_nr - name_nr + 1);
}

static int
time_is_exact(void *arg)
{
	struct user *u = arg;

	return time_check(u) > u->site->named_ns + 100 * SC_MS;
}

static int
subdirs_change(void *arg)
{
	struct user *u = arg;
	char name[16];

	for (uint32_t i = 0; i < SUBDIR_NR; i++)
		entry_change(u, i, i % 2 == 0);
	u->site->further_nr++;
	return dfs_release(name_create(u, S_IFDIR, name));
}

static int
owner_change(void *arg)
{
	entry_change(arg, 0, false);
	return 0;
}

static void
walks_are_cheap_at_once(struct site *s)
{
	s->request_nr = 0;
	OK(host_run(&s->users->host, walk_often, s->users));
	SC_CHECK(s->request_nr < 200);
}

static void
walks_are_cheap(struct site *s)
{
	OK(host_run(&s->users->host, walk_often, s->users));
	walks_are_cheap_at_once(s);
}

static void
cheap(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_CACHES);
	struct user *other = &s->users[NODE_NR - 1];
	struct call changing = {.fn = change_files, .arg = other};

	sim_net_on_message(s->sc.sn, requests_count, s);
	host_spawn(&other->host, &changing);
	walks_are_cheap(s);
	OK(host_run(&s->users->host, time_is_exact, s->users));
	s->names = true;
	OK(host_run(&s->users->host, time_follows_changes, s->users));
	walks_are_cheap(s);
	OK(host_run(&other->host, owner_change, other));
	walks_are_cheap_at_once(s);
	OK(host_run(&other->host, subdirs_change, other));
	OK(host_run(&s->users->host, walk_often, s->users));
	walks_are_cheap(s);
	OK(host_run(&s->users->host, subdirs_change, s->users));
	walks_are_cheap(s);
	s->stop = true;
	OK(host_await(&other->host, &changing, 10));
	OK(host_run(&s->users->host, time_is_exact, s->users));
	OK(host_run(&s->users->host, time_is_exact, s->users));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	walks_are_cheap(s);
	OK(host_run(&s->users->host, time_is_exact, s->users));
	sim_net_on_message(s->sc.sn, NULL, NULL);
	site_close(s);
}

static int
time_check_often(void *arg)
{
	for (int i = 0; i < 200; i++)
		time_check(arg);
	return 0;
}

static int
name_add(void *arg)
{
	char name[16];

	return dfs_release(name_create(arg, S_IFREG, name));
}

/* A job's directories have just been made by other nodes, and each stat() passes through them. */
static void
time_after_few_changes(uint64_t seed)
{
	struct site *s = site_open(seed * SHAPE_NR + NARROW, HOST_CACHES);
	struct user *other = &s->users[NODE_NR - 1];

	OK(host_run(&s->users->host, time_check_often, s->users));
	sim_net_on_message(s->sc.sn, requests_count, s);
	for (int i = 0; i < 3; i++) {
		sim_run_for(s->sc.sim, 10 * TICK_MS * SC_MS);
		OK(host_run(&other->host, name_add, other));
		s->request_nr = 0;
		OK(host_run(&s->users->host, time_check_often, s->users));
		SC_CHECK(s->request_nr < 50);
	}
	sim_net_on_message(s->sc.sn, NULL, NULL);
	site_close(s);
}

static void
last_requests_count(const struct sim_net_msg *msg, void *arg)
{
	struct site *s = arg;

	s->request_nr +=
	    msg->event == SIM_NET_SENT && msg->from_node == s->users[NODE_NR - 1].host.node->id;
}

static int
walk_often_with_cache(void *arg)
{
	for (uint32_t i = 0; i < 1000; i++) {
		cached_path_check(arg, i % SUBDIR_NR);
		dc_sleep(2 * SC_MS);
	}
	return 0;
}

/* Changes of other names in the directory recall nothing. */
static void
path_cache_is_cheap(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_CACHES);
	struct user *last = &s->users[NODE_NR - 1];
	struct call changing = {.fn = change_files, .arg = s->users};

	OK(host_run(&last->host, path_cache_open, last));
	sim_net_on_message(s->sc.sn, last_requests_count, s);
	s->names = true;
	host_spawn(&s->users->host, &changing);
	for (uint32_t i = 0; i < NODE_NR; i++) {
		s->request_nr = 0;
		OK(host_run(&last->host, walk_often_with_cache, last));
		SC_CHECK(s->request_nr < 200);
		OK(host_run(&s->users[i].host, subdirs_change, &s->users[i]));
	}
	s->stop = true;
	OK(host_await(&s->users->host, &changing, 10));
	sim_net_on_message(s->sc.sn, NULL, NULL);
	site_close(s);
}

/* --- a change that outlasts its lease --- */

static int
create_one(void *arg)
{
	char name[16];

	return dfs_release(name_create(arg, S_IFREG, name));
}

static void
late(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_CACHES);
	struct user *other = &s->users[NODE_NR - 1];
	struct call walking = {.fn = walk_at_random, .arg = s->users};
	struct call creating = {.fn = create_one, .arg = other};

	host_spawn(&s->users->host, &walking);
	for (int i = 0; i < 3; i++) {
		OK(host_run(&other->host, create_one, other));
		sim_run_for(s->sc.sim, 100 * SC_MS);
		host_absent(&other->host, CUT_OFF, true);
		host_spawn(&other->host, &creating);
		sim_run_for(s->sc.sim, 8 * SC_SEC);
		host_absent(&other->host, CUT_OFF, false);
		OK(host_await(&other->host, &creating, 60));
		sim_run_for(s->sc.sim, SC_SEC);
	}
	s->stop = true;
	OK(host_await(&s->users->host, &walking, 10));
	site_close(s);
}

/* --- a file that a silent holder has open --- */

static int
file_open(void *arg)
{
	struct user *u = arg;

	time_check(u);
	entry_check(u, ENTRY_NR - 1);
	return dfs_lookup_rel(u->host.dfs, u->top, u->site->entries[ENTRY_NR - 1].name, O_RDWR,
			      &u->site->file, NULL, NULL);
}

static int
file_remove(void *arg)
{
	struct user *u = arg;

	return dfs_remove(u->host.dfs, u->top, u->site->entries[ENTRY_NR - 1].name, false, NULL);
}

static int
file_use(void *arg)
{
	struct user *u = arg;

	OK(io_buffer(u->host.dfs, u->site->file, "data", 4, 0, NULL, true, NULL));
	return dfs_release(u->site->file);
}

static void
kept_open(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_CACHES);

	OK(host_run(&s->users->host, file_open, s->users));
	host_absent(&s->users->host, PAUSED, true);
	OK(host_run(&s->users[NODE_NR - 1].host, file_remove, &s->users[NODE_NR - 1]));
	host_absent(&s->users->host, PAUSED, false);
	OK(host_run(&s->users->host, file_use, s->users));
	site_close(s);
}

static int
file_create(void *arg)
{
	char name[16];

	dc_sleep(20 * SC_MS);
	return dfs_release(name_create(arg, S_IFREG, name));
}

static int
time_store(void *arg)
{
	dfs_dir_store_time(((struct user *)arg)->top);
	return 0;
}

/* Another node changes a name before a host stores the time of its own change. */
static void
overtaken(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ALL);

	for (uint32_t nr = 1; nr < 100; nr *= 8) {
		for (uint32_t i = 0; i < nr; i++)
			OK(host_run(&s->users[1].host, file_create, &s->users[1]));
		OK(host_run(&s->users[2].host, file_create, &s->users[2]));
		OK(host_run(&s->users[1].host, time_store, &s->users[1]));
		OK(host_run(&s->users->host, time_is_exact, s->users));
		sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	}
	site_close(s);
}

/* A host that gets no processor has not stored the time of its delayed change at the recall. */
static void
host_stalls(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ALL);

	for (uint32_t i = 0; i < 20; i++)
		OK(host_run(&s->users[1].host, file_create, &s->users[1]));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	OK(host_run(&s->users->host, time_is_exact, s->users));
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"cheap", cheap},
						 {"late", late},
						 {"kept_open", kept_open},
						 {"overtaken", overtaken},
						 {"host_stalls", host_stalls},
						 {"model", model},
						 {"model_with_path_cache", model_with_path_cache},
						 {"path_cache_is_cheap", path_cache_is_cheap},
						 {"time_after_few_changes", time_after_few_changes},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, SHAPE_NR, scenes);
	return 0;
}
