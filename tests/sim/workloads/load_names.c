/*
 * Load "names": clients create, remove, rename and exchange the same few names in one growing and
 * shrinking tree, also through directories that they opened long ago. Nobody knows what comes of a
 * call, but afterwards everything that was created and neither removed nor replaced must be in the
 * tree, once, however deep: nothing is lost, and nothing has two names.
 *
 * With even odds the container is a relaxed one. With two seeds in three, directories widen.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_fs.h>

#include "client/dfs/dfs_types.h"
#include "storm.h"

enum {
	NAMES = 4,   /* in each directory */
	OPEN_NR = 4, /* directories that a program holds open */
	OLD_SEC = 20,
	LIVE_MAX = 60,
	DEPTH_MAX = LIVE_MAX + SC_CLIENTS_MAX,
};

struct program {
	struct names_load *ld;
	uint32_t client;
	dfs_obj_t *dirs[OPEN_NR]; /* NULL: the root */
	uint64_t since_ns[OPEN_NR];
};
struct names_load {
	struct storm *st;
	bool copies, balanced, stop;
	dfs_t *dfs[SC_CLIENTS_MAX];
	uint32_t program_nr;
	struct program programs[SC_CLIENTS_MAX];
	int64_t live_nr; /* created, and neither removed nor replaced */
	uint64_t op_nr;
};

static uint32_t
roll(struct names_load *ld, uint32_t below)
{
	return (uint32_t)storm_roll(ld->st, below);
}

static void __attribute__((noreturn)) fail_errno(const char *what, int rc)
{
	char text[200];

	snprintf(text, sizeof(text), "%s: %d (%s)", what, rc, strerror(rc));
	sc_fail(__FILE__, __LINE__, text);
}

/* Others are at the same names: these may be answers. */
static bool
done(const char *what, int rc)
{
	switch (rc) {
	case 0:
		return true;
	case ENOENT:
	case EEXIST:
	case ENOTEMPTY:
	case ENOTDIR:
	case EISDIR:
	case EINVAL: /* a directory into itself */
		return false;
	default:
		fail_errno(what, rc);
	}
}

/* The same of what needs room. */
static bool
found_room(const struct names_load *ld, const char *what, int rc)
{
	return !storm_refused(ld->st, rc) && done(what, rc);
}

static const char *
any_name(struct names_load *ld)
{
	static const char *const names[NAMES] = {"a", "b", "c", "d"};

	return names[roll(ld, NAMES)];
}

/* --- operations --- */

/* Go back to the root, if that directory was opened long ago: it may have been removed then, and a
 * relaxed container remembers that for a minute only. */
static void
leave_old(struct program *p, uint32_t slot)
{
	if (p->dirs[slot] == NULL || p->ld->balanced ||
	    sim_now_ns(p->ld->st->sc.sim) - p->since_ns[slot] < OLD_SEC * SC_SEC)
		return;
	SC_CHECK(dfs_release(p->dirs[slot]) == 0);
	p->dirs[slot] = NULL;
}

/* Go to another directory: from the root, or from where we are. */
static void
go(struct program *p, uint32_t slot)
{
	struct names_load *ld = p->ld;
	dfs_obj_t **dir = &p->dirs[slot];
	dfs_obj_t *from = roll(ld, 3) == 0 ? NULL : *dir, *to;
	mode_t mode;

	if (!done("lookup",
		  dfs_lookup_rel(ld->dfs[p->client], from, any_name(ld), O_RDWR, &to, &mode, NULL)))
		return;
	if (!S_ISDIR(mode)) {
		SC_CHECK(dfs_release(to) == 0);
		return;
	}
	if (*dir != NULL)
		SC_CHECK(dfs_release(*dir) == 0);
	*dir = to;
	p->since_ns[slot] = sim_now_ns(ld->st->sc.sim);
}

static void
create(struct program *p, dfs_obj_t *dir)
{
	struct names_load *ld = p->ld;
	dfs_t *dfs = ld->dfs[p->client];
	dfs_obj_t *obj;

	if (ld->live_nr >= LIVE_MAX)
		return;
	if (roll(ld, 2) == 0) {
		ld->live_nr += found_room(ld, "mkdir", dfs_mkdir(dfs, dir, any_name(ld), 0755, 0));
	} else if (found_room(ld, "create",
			      dfs_open(dfs, dir, any_name(ld), S_IFREG | 0644,
				       O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &obj))) {
		SC_CHECK(dfs_release(obj) == 0);
		ld->live_nr++;
	}
}

static void
rename_any(struct program *p, dfs_obj_t *dir, dfs_obj_t *to_dir)
{
	struct names_load *ld = p->ld;
	const char *from = any_name(ld), *to = any_name(ld);
	daos_obj_id_t old = {0};

	if (found_room(ld, "rename", dfs_move(ld->dfs[p->client], dir, from, to_dir, to, &old)))
		ld->live_nr -= !daos_obj_id_is_nil(old);
}

static void
exchange_any(struct program *p, dfs_obj_t *dir, dfs_obj_t *other)
{
	const char *name = any_name(p->ld), *other_name = any_name(p->ld);

	found_room(p->ld, "exchange",
		   dfs_exchange(p->ld->dfs[p->client], dir, name, other, other_name));
}

static void co_fn
work(void *arg)
{
	struct program *p = arg;
	struct names_load *ld = p->ld;
	dfs_t *dfs = ld->dfs[p->client];

	while (!ld->stop) {
		uint32_t slot = roll(ld, OPEN_NR), slot2 = roll(ld, OPEN_NR), dice = roll(ld, 20);
		dfs_obj_t *dir, *other;

		leave_old(p, slot);
		leave_old(p, slot2);
		dir = p->dirs[slot];
		other = p->dirs[slot2];

		if (dice < 5)
			go(p, slot);
		else if (dice < 10)
			create(p, dir);
		else if (dice < 13)
			ld->live_nr -=
			    done("remove", dfs_remove(dfs, dir, any_name(ld), false, NULL));
		else if (dice < 18)
			rename_any(p, dir, other);
		else if (dice < 19)
			exchange_any(p, dir, other);
		else
			found_room(ld, "chmod", dfs_chmod(dfs, dir, any_name(ld), 0700));
		ld->op_nr++;
		co_sleep_ns(storm_roll(ld->st, 5 * SC_MS));
	}
}

/* --- looking --- */

struct seen {
	daos_obj_id_t oids[4 * LIVE_MAX];
	uint32_t nr;
};

static void
look(dfs_t *dfs, dfs_obj_t *dir, struct seen *seen, uint32_t depth)
{
	struct dirent ents[NAMES + 1] = {0};
	daos_anchor_t anchor = {0};
	uint32_t found = 0;

	SC_CHECK(depth <= DEPTH_MAX);
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = NAMES + 1 - found;

		SC_CHECK(nr > 0);
		SC_CHECK(dfs_readdir(dfs, dir, &anchor, &nr, ents + found) == 0);
		found += nr;
	}
	for (uint32_t i = 0; i < found; i++) {
		dfs_obj_t *obj;
		mode_t mode;

		SC_CHECK(seen->nr < 4 * LIVE_MAX);
		SC_CHECK(dfs_lookup_rel(dfs, dir, ents[i].d_name, O_RDONLY, &obj, &mode, NULL) ==
			 0);
		SC_CHECK(dfs_obj2id(obj, &seen->oids[seen->nr]) == 0);
		for (uint32_t k = 0; k < seen->nr; k++)
			if (seen->oids[k].lo == seen->oids[seen->nr].lo &&
			    seen->oids[k].hi == seen->oids[seen->nr].hi)
				sc_fail(__FILE__, __LINE__, "something has two names");
		seen->nr++;
		if (S_ISDIR(mode))
			look(dfs, obj, seen, depth + 1);
		SC_CHECK(dfs_release(obj) == 0);
	}
}

/* --- life --- */

static void
names_load_verify(void *arg)
{
	struct names_load *ld = arg;

	for (uint32_t c = 0; c < ld->st->sc.conf.client_nr; c++) {
		struct seen seen = {.nr = 0};
		dfs_obj_t *root;

		sc_use(&ld->st->sc, c);
		SC_CHECK(dfs_lookup(ld->dfs[c], "/", O_RDONLY, &root, NULL, NULL) == 0);
		look(ld->dfs[c], root, &seen, 0);
		SC_CHECK(dfs_release(root) == 0);
		if (seen.nr != ld->live_nr) {
			fprintf(stderr, "there should be %" PRId64 " names, not %u\n", ld->live_nr,
				seen.nr);
			sc_fail(__FILE__, __LINE__, "something cannot be reached");
		}
	}
}

static void *
names_load_open(struct storm *st, bool copies)
{
	struct names_load *ld = calloc(1, sizeof(*ld));
	struct sc *sc = &st->sc;
	dfs_attr_t attr = {.da_dir_oclass_id = copies ? storm_class(st, OC_RP_3G1) : OC_S1,
			   .da_props = storm_props(st, 0)};

	SC_CHECK(ld != NULL);
	ld->st = st;
	ld->copies = copies;
	ld->balanced = roll(ld, 2) == 0;
	attr.da_mode = ld->balanced ? DFS_BALANCED : DFS_RELAXED;
	for (uint32_t c = 0; c < sc->conf.client_nr; c++) {
		struct sc_client *cl = &sc->clients[c];

		sc_use(sc, c);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &cl->poh, NULL, NULL));
		if (c == 0)
			SC_CHECK(dfs_cont_create_with_label(cl->poh, "home", &attr, NULL, NULL,
							    NULL) == 0);
		SC_RC(daos_cont_open(cl->poh, "home", DAOS_COO_RW, &cl->coh, NULL, NULL));
		SC_CHECK(dfs_mount(cl->poh, cl->coh, O_RDWR | (int)attr.da_mode, &ld->dfs[c]) == 0);
		ld->dfs[c]->widen_names = sc->conf.seed % 3; /* 0: they stay narrow */
	}
	daos_prop_free(attr.da_props);
	ld->program_nr = sc->conf.client_nr; /* one each: libdfs has locks of threads */
	for (uint32_t i = 0; i < ld->program_nr; i++) {
		ld->programs[i] = (struct program){.ld = ld, .client = i};
		sc_spawn(sc, i, work, &ld->programs[i]);
	}
	return ld;
}

static void
names_load_turn(void *arg, uint64_t ns)
{
	struct names_load *ld = arg;

	sim_run_for(ld->st->sc.sim, ns);
}

static bool
names_load_drain(void *arg, uint64_t limit_ns)
{
	struct names_load *ld = arg;

	ld->stop = true;
	return sc_join(&ld->st->sc, limit_ns);
}

static bool
names_load_spare(const void *arg)
{
	const struct names_load *ld = arg;

	return ld->copies;
}

static void
names_load_close(void *arg)
{
	struct names_load *ld = arg;

	for (uint32_t c = 0; c < ld->program_nr; c++) {
		sc_use(&ld->st->sc, c);
		for (uint32_t i = 0; i < OPEN_NR; i++)
			if (ld->programs[c].dirs[i] != NULL)
				SC_CHECK(dfs_release(ld->programs[c].dirs[i]) == 0);
		SC_CHECK(dfs_umount(ld->dfs[c]) == 0);
	}
	sc_disconnect(&ld->st->sc);
	free(ld);
}

static void
names_load_report(const void *arg, char *buf, size_t size)
{
	const struct names_load *ld = arg;

	snprintf(buf, size, "%s%s%" PRIu64 " operations, %" PRId64 " names",
		 ld->copies ? "copies, " : "", ld->balanced ? "balanced, " : "", ld->op_nr,
		 ld->live_nr);
}

const struct load load_names = {
    .name = "names",
    .what = "clients that move the same names about in one tree, through libdfs",
    .engine_nr = 3,
    .target_nr = 2,
    .client_nr = 3,
    .open = names_load_open,
    .turn = names_load_turn,
    .drain = names_load_drain,
    .verify = names_load_verify,
    .spare = names_load_spare,
    .close = names_load_close,
    .report = names_load_report,
};
