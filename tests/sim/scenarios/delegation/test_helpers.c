/*
 * Helpers change names under their mount's delegations (client/dfs/delegation/helper). The mount,
 * two helpers and another node make random calls on a few names at the same time. After each round,
 * the mount's cache and what it has published must agree with the servers.
 */
#include <stdlib.h>
#include <string.h>

#include "client/dfs/delegation/helper/helper.h"
#include "client/dfs/delegation/table.h"
#include "host.h"

enum { NAME_NR = 4, ROUND_NR = 150, SETTLED_S = 20, QUIET_S = 3 };
enum role { OTHER, MOUNT, HELPER, SECOND_HELPER, ROLE_NR };
enum verb { CREATE, UNLINK, RENAME, OPEN, VERB_NR };

static const char *const names[NAME_NR] = {"a", "b", "c", "d"};

struct actor {
	struct site *s;
	struct host host;
	dfs_obj_t *dir;
	struct call call;
	enum verb verb;
	const char *name, *new_name;
	uint64_t delay_ns;
};

struct site {
	struct dfs_shared shared;
	struct sc sc;
	struct actor actors[ROLE_NR];
	struct dfs_entry truth[NAME_NR]; /* mode 0: the name does not exist */
	dfs_obj_t *open_file;            /* of the mount */
	uint32_t direct_nr, published_nr;
	bool stopped; /* a helper waits between its announcement and its request */
};

static int
verb_run(void *arg)
{
	struct actor *a = arg;
	dfs_t *dfs = a->host.dfs;
	struct dfs_entry e[2];
	dfs_obj_t *obj;
	int rc;

	while (dfs->helps && a->s->stopped)
		OK(dc_sleep(MS_NS));
	if (a->verb == UNLINK)
		return dfs_unlink(dfs, a->dir, a->name, false, e);
	if (a->verb == RENAME)
		return dfs_rename(dfs, a->dir, a->name, a->dir, a->new_name, 0, e);
	rc = dfs_open(dfs, a->dir, a->name, S_IFREG | 0644,
		      a->verb == OPEN ? O_RDWR : O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &obj);
	if (rc == 0 && a->verb == OPEN)
		a->s->open_file = obj;
	else if (rc == 0)
		OK(dfs_release(obj));
	return rc;
}

static int
act(void *arg)
{
	struct actor *a = arg;
	const struct dfs_helper_call call = {.shared = &a->s->shared,
					     .nr = a->verb == RENAME ? 2 : 1,
					     .dirs = {a->dir, a->dir},
					     .names = {a->name, a->new_name},
					     .of_files = true,
					     .insists = a->delay_ns % 2 == 0,
					     .run = verb_run,
					     .arg = a};
	int rc;

	OK(dc_sleep(a->delay_ns));
	dfs_helpers_follow(a->host.dfs);
	rc = a->host.dfs->helps ? dfs_helper_run(&call) : verb_run(a);
	a->s->direct_nr += rc == 0 && a->host.dfs->helps;
	dfs_closings_send(a->host.dfs, &(bool){false});
	SC_CHECK(rc == 0 || rc == ENOENT || rc == EEXIST ||
		 (a->host.dfs->helps && (rc == EBUSY || rc == ETXTBSY)));
	return rc;
}

static struct actor *
begin(struct site *s, enum role role, enum verb verb, uint32_t idx)
{
	struct actor *a = &s->actors[role];

	a->verb = verb;
	a->name = names[idx];
	a->new_name = names[(idx + 1 + sim_rand_below(s->sc.sim, NAME_NR - 1)) % NAME_NR];
	a->delay_ns = 1 + sim_rand_below(s->sc.sim, 1 << sim_rand_below(s->sc.sim, 22));
	a->call = (struct call){.fn = act, .arg = a};
	host_spawn(&a->host, &a->call);
	return a;
}

static int
end(struct actor *a)
{
	return host_await(&a->host, &a->call, 10);
}

/* --- checks --- */

static int
truth_read(void *arg)
{
	struct actor *a = arg;

	for (uint32_t i = 0; i < NAME_NR; i++) {
		int rc = dfs_entry_get(a->host.dfs, a->dir, names[i], &a->s->truth[i]);

		SC_CHECK(rc == 0 || rc == ENOENT);
		if (rc != 0)
			a->s->truth[i] = (struct dfs_entry){0};
	}
	return 0;
}

/* A write fails if the file has been freed. */
static int
mount_compare(void *arg)
{
	struct actor *a = arg;
	struct site *s = a->s;
	struct shared_proof proof;
	struct shared_attrs attrs;
	struct dfs_entry e;

	for (uint32_t i = 0; i < NAME_NR; i++) {
		if (!shared_name_read(&s->shared, shared_key_of(a->dir->oid, names[i]),
				      mono_ns() / MS_NS, &attrs, &proof))
			continue;
		SC_CHECK(same_oid(attrs.oid, s->truth[i].oid) &&
			 attrs.serial == s->truth[i].serial);
		s->published_nr++;
	}
	dfs_helpers_follow(a->host.dfs);
	for (uint32_t i = 0; i < NAME_NR; i++) {
		int rc = dfs_entry_get(a->host.dfs, a->dir, names[i], &e);

		SC_CHECK(s->truth[i].mode == 0 ? rc == ENOENT
					       : rc == 0 && same_oid(e.oid, s->truth[i].oid));
		dfs_name_trust(a->dir, names[i], s->truth[i].oid, &(struct dfs_trust){0});
	}
	if (s->open_file != NULL && !s->stopped) {
		OK(io_buffer(a->host.dfs, s->open_file, "x", 1, 0, NULL, true, NULL));
		SC_CHECK(!s->open_file->inode->gone);
		OK(dfs_release(s->open_file));
		s->open_file = NULL;
	}
	return 0;
}

static void
compare(struct site *s)
{
	OK(host_run(&s->actors[OTHER].host, truth_read, &s->actors[OTHER]));
	OK(host_run(&s->actors[MOUNT].host, mount_compare, &s->actors[MOUNT]));
}

/* It grows when the mount gets the directory's delegation again. */
static uint32_t
tenure_of(struct site *s)
{
	const struct actor *a = &s->actors[MOUNT];
	const struct cached *c = cached_find(a->host.dfs->delegs, a->dir->oid, false);

	return c != NULL && c->state == DELEG_HELD ? c->tenure : 0;
}

/* --- the site --- */

static struct site *
site_open(uint64_t seed, bool widens)
{
	const struct sc_conf conf = {
	    .seed = seed, .engine_nr = 3, .target_nr = 2, .client_nr = 1, .node_lease_s = 300};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1, .da_file_oclass_id = OC_RP_2G1};
	struct site *s = aligned_alloc(_Alignof(struct site), sizeof(*s));

	SC_CHECK(s != NULL);
	memset(s, 0, sizeof(*s));
	sc_open_tank(&s->sc, &conf, 64 << 20, 64 << 20);
	for (enum role i = 0; i < ROLE_NR; i++) {
		struct actor *a = &s->actors[i];

		a->s = s;
		host_open(&a->host, &s->sc, i, i == 0 ? &attr : NULL);
		OK(dfs_open(a->host.dfs, NULL, "d", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL,
			    &a->dir));
		a->host.dfs->widen_names = widens ? NAME_NR - 1 : 0;
		if (i == MOUNT) {
			host_delegate(&a->host, HOST_CACHES);
			OK(dfs_helpers_begin(a->host.dfs, &s->shared));
			dfs_helpers_admit(a->host.dfs);
		} else if (i >= HELPER) {
			dfs_help(a->host.dfs);
		}
	}
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	compare(s);
	return s;
}

static int
unmount(void *arg)
{
	struct actor *a = arg;

	OK(dfs_release(a->dir));
	return dfs_umount(a->host.dfs);
}

static void
site_close(struct site *s)
{
	for (struct actor *a = s->actors; a < s->actors + ROLE_NR; a++) {
		OK(host_run(&a->host, unmount, a));
		host_close(&a->host);
	}
	sc_close(&s->sc);
	free(s);
}

/* --- scenes --- */

static void
round_run(struct site *s, enum role first)
{
	for (enum role i = first; i < ROLE_NR; i++)
		begin(s, i, sim_rand_below(s->sc.sim, i == MOUNT ? VERB_NR : OPEN),
		      sim_rand_below(s->sc.sim, NAME_NR));
	for (enum role i = first; i < ROLE_NR; i++)
		end(&s->actors[i]);
	if (first == OTHER)
		sim_run_for(s->sc.sim, sim_rand_below(s->sc.sim, 2) * QUIET_S * SC_SEC);
	compare(s);
}

/* The node alone never loses its delegation. */
static void
one_node(uint64_t seed)
{
	struct site *s = site_open(seed, false);
	const uint32_t tenure = tenure_of(s);

	for (uint32_t i = 0; i < ROUND_NR; i++)
		round_run(s, MOUNT);
	SC_CHECK(tenure != 0 && tenure_of(s) == tenure && s->direct_nr > 0 && s->published_nr > 0);
	site_close(s);
}

static void
two_nodes(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 2 == 0);

	for (uint32_t i = 0; i < ROUND_NR; i++)
		round_run(s, i % 10 == 9 ? OTHER : MOUNT);
	site_close(s);
}

/* The removal of a stopped helper holds up nobody, and later meets a file that the mount has open.
 */
static void
stopped(uint64_t seed)
{
	struct site *s = site_open(seed, false);

	s->stopped = true;
	begin(s, HELPER, seed % 2 == 0 ? UNLINK : RENAME, 0);
	OK(end(begin(s, OTHER, CREATE, 0)));
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	compare(s);
	SC_CHECK(tenure_of(s) != 0);
	OK(end(begin(s, MOUNT, OPEN, 0)));
	s->stopped = false;
	SC_CHECK(end(&s->actors[HELPER]) != 0);
	compare(s);
	site_close(s);
}

static int
tend(void *arg)
{
	struct dfs_gone_name *gone;
	bool any = dfs_helpers_tend(arg, &gone);

	free(gone);
	return any;
}

/* A helper's request is carried out, but the helper dies before it has posted that. */
static void
killed(uint64_t seed)
{
	struct site *s = site_open(seed, false);
	struct host *mount = &s->actors[MOUNT].host;

	OK(end(begin(s, HELPER, CREATE, 0)));
	s->shared.changes[0].state = SHARED_BEGUN;
	compare(s);
	SC_CHECK(host_run(mount, tend, mount->dfs) && !host_run(mount, tend, mount->dfs));
	compare(s);
	sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
	for (int i = 0; i < 3; i++) /* it gets the delegation, publishes the name, and reads that */
		compare(s);
	SC_CHECK(s->published_nr > 0);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"one_node", one_node},
						 {"two_nodes", two_nodes},
						 {"stopped", stopped},
						 {"killed", killed},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
