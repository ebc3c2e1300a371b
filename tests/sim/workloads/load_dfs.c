/*
 * Load "dfs": programs work in trees of files and directories through libdfs, each on names of its
 * own, partly in a directory that all share: create, write, truncate, rename (also over what is
 * there, and across directories), unlink, links, mkdir, rmdir, list. Every call must end as the
 * model of its program says; in the end every client sees exactly the trees of the models.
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
	PROGRAM_MAX = SC_CLIENTS_MAX, /* one per client: libdfs has locks of threads */
	NAMES = 6,
	FILE_MAX = 48 * 1024,
	CHUNK = 16 * 1024,
	CELL_REC = 4096,
};
/* The first is common to all, the others are each program's. */
enum { DIR_SHARED, DIR_OWN, DIR_DEEP, DIR_NR };

enum node_kind { N_NONE, N_FILE, N_LINK, N_DIR };
struct node {
	enum node_kind kind;
	uint32_t len;
	uint8_t *content; /* FILE_MAX */
};
struct program {
	struct dfs_load *ld;
	uint32_t number, client;
	struct node nodes[DIR_NR][NAMES];
};
struct dfs_load {
	struct storm *st;
	bool copies, balanced, stop;
	dfs_t *dfs[SC_CLIENTS_MAX];
	/* open by every client */
	dfs_obj_t *shared[SC_CLIENTS_MAX];
	dfs_obj_t *own[SC_CLIENTS_MAX][PROGRAM_MAX];
	dfs_obj_t *deep[SC_CLIENTS_MAX][PROGRAM_MAX];
	uint32_t program_nr;
	struct program programs[PROGRAM_MAX];
	uint64_t op_nr;
	uint32_t serial;
};

#define DFS_RC(expr)                                                                               \
	do {                                                                                       \
		int dfs_rc_ = (expr);                                                              \
		if (dfs_rc_ != 0)                                                                  \
			fail_errno(__LINE__, #expr, dfs_rc_);                                      \
	} while (0)
#define DFS_ENDS(expr, want)                                                                       \
	do {                                                                                       \
		int dfs_rc_ = (expr);                                                              \
		if (dfs_rc_ != (want))                                                             \
			fail_errno(__LINE__, #expr, dfs_rc_);                                      \
	} while (0)

static void __attribute__((noreturn)) fail_errno(int line, const char *what, int rc)
{
	char text[300];

	snprintf(text, sizeof(text), "%s: %d (%s)", what, rc, strerror(rc));
	sc_fail(__FILE__, line, text);
}

/* As the model says? False: there was no room, and nothing has happened; whoever looks later will
 * find the model right. */
static bool
ends(const struct dfs_load *ld, int line, const char *what, int rc, int want)
{
	if (storm_refused(ld->st, rc))
		return false;
	if (rc != want)
		fail_errno(line, what, rc);
	return true;
}
#define DFS_ROOM(ld, expr, want) ends(ld, __LINE__, #expr, expr, want)

static uint32_t
roll(struct dfs_load *ld, uint32_t below)
{
	return (uint32_t)storm_roll(ld->st, below);
}

static dfs_obj_t *
dir_of(const struct dfs_load *ld, uint32_t client, const struct program *p, uint32_t dir)
{
	switch (dir) {
	case DIR_SHARED:
		return ld->shared[client];
	case DIR_OWN:
		return ld->own[client][p->number];
	default:
		return ld->deep[client][p->number];
	}
}

static void
name_of(const struct program *p, uint32_t idx, char buf[32])
{
	snprintf(buf, 32, "p%u.name%u", p->number, idx);
}

static const char link_value[] = "../somewhere/else";

/* --- operations of a program --- */

static dfs_obj_t *
open_file(struct program *p, uint32_t client, uint32_t dir, uint32_t idx, int flags)
{
	struct dfs_load *ld = p->ld;
	dfs_obj_t *obj;
	char name[32];

	name_of(p, idx, name);
	DFS_RC(dfs_open(ld->dfs[client], dir_of(ld, client, p, dir), name, S_IFREG | 0644, flags, 0,
			0, NULL, &obj));
	return obj;
}

/*
 * A write for all of which there was no room. Every chunk is as it was or as it should be; what was
 * written beyond the end has made the file longer. After the first missing chunk, the part beyond a
 * chunk's former end is taken back. The model follows.
 */
static void
written_in_part(struct program *p, struct node *n, dfs_obj_t *obj, uint32_t off, const uint8_t *buf,
		uint32_t len)
{
	uint8_t *now = calloc(1, FILE_MAX + 1);
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	static const uint8_t zeros[CHUNK];
	uint32_t end = off + len;
	bool missing = false;
	daos_size_t size;

	SC_CHECK(now != NULL);
	d_iov_set(&iov, now, FILE_MAX + 1);
	DFS_RC(dfs_read(p->ld->dfs[p->client], obj, &sgl, 0, &size, NULL));
	for (uint32_t at = off, next; at < end; at = next) {
		uint32_t stored = at;

		next = (at / CHUNK + 1) * CHUNK;
		if (next > end)
			next = end;
		while (stored < next && stored < size && now[stored] == buf[stored - off])
			stored++;
		if (stored < next) {
			const uint32_t rest = (at / CHUNK + 1) * CHUNK - stored;

			if (missing && memcmp(n->content + stored, zeros, rest) == 0)
				memcpy(n->content + at, now + at, stored - at);
			missing = true;
			continue;
		}
		memcpy(n->content + at, now + at, next - at);
		if (next > n->len)
			n->len = next;
	}
	if (size != n->len || memcmp(now, n->content, size) != 0)
		sc_fail(__FILE__, __LINE__, "a write without room did something else");
	free(now);
}

static void
write_some(struct program *p, struct node *n, dfs_obj_t *obj)
{
	struct dfs_load *ld = p->ld;
	uint32_t off = roll(ld, FILE_MAX - 1);
	uint32_t len = 1 + roll(ld, roll(ld, 3) == 0 ? FILE_MAX - off : 700);
	uint32_t v = ++ld->serial * 2654435761u;
	uint8_t *buf;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	if (len > FILE_MAX - off)
		len = FILE_MAX - off;
	buf = malloc(len);
	SC_CHECK(buf != NULL);
	for (uint32_t i = 0; i < len; i++)
		buf[i] = (uint8_t)((v >> 8) + i * (v & 7));
	d_iov_set(&iov, buf, len);
	if (DFS_ROOM(ld, dfs_write(ld->dfs[p->client], obj, &sgl, off, NULL), 0)) {
		memcpy(n->content + off, buf, len);
		if (off + len > n->len)
			n->len = off + len;
	} else {
		written_in_part(p, n, obj, off, buf, len);
	}
	free(buf);
}

static void
compare_file(struct dfs_load *ld, uint32_t client, const struct program *p, const struct node *n,
	     dfs_obj_t *obj)
{
	uint8_t *buf = malloc(FILE_MAX + 1);
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;

	SC_CHECK(buf != NULL);
	d_iov_set(&iov, buf, FILE_MAX + 1);
	DFS_RC(dfs_read(ld->dfs[client], obj, &sgl, 0, &got, NULL));
	if (got != n->len)
		sc_fail(__FILE__, __LINE__, got < n->len ? "file too short" : "file too long");
	for (uint32_t i = 0; i < n->len; i++) {
		if (buf[i] != n->content[i]) {
			char text[100];

			snprintf(text, sizeof(text), "program %u: wrong byte at %u of %u",
				 p->number, i, n->len);
			sc_fail(__FILE__, __LINE__, text);
		}
	}
	free(buf);
}

static void
do_create(struct program *p, uint32_t dir, uint32_t idx)
{
	struct node *n = &p->nodes[dir][idx];
	struct dfs_load *ld = p->ld;
	dfs_obj_t *parent = dir_of(ld, p->client, p, dir), *obj;
	char name[32];

	name_of(p, idx, name);
	switch (roll(ld, 6)) {
	case 0:
		if (DFS_ROOM(ld, dfs_mkdir(ld->dfs[p->client], parent, name, 0755, 0),
			     n->kind == N_NONE ? 0 : EEXIST) &&
		    n->kind == N_NONE)
			n->kind = N_DIR;
		break;
	case 1:
		if (n->kind != N_NONE)
			break;
		if (!DFS_ROOM(ld,
			      dfs_open(ld->dfs[p->client], parent, name, S_IFLNK | 0777,
				       O_RDWR | O_CREAT | O_EXCL, 0, 0, link_value, &obj),
			      0))
			break;
		DFS_RC(dfs_release(obj));
		n->kind = N_LINK;
		break;
	default:
		if (!DFS_ROOM(ld,
			      dfs_open(ld->dfs[p->client], parent, name, S_IFREG | 0644,
				       O_RDWR | O_CREAT | O_EXCL, 0, CHUNK, NULL, &obj),
			      n->kind == N_NONE ? 0 : EEXIST) ||
		    n->kind != N_NONE)
			break;
		n->kind = N_FILE;
		n->len = 0;
		memset(n->content, 0, FILE_MAX);
		write_some(p, n, obj);
		DFS_RC(dfs_release(obj));
	}
}

static void
do_file(struct program *p, uint32_t dir, uint32_t idx)
{
	struct node *n = &p->nodes[dir][idx];
	struct dfs_load *ld = p->ld;
	dfs_obj_t *obj;

	if (n->kind != N_FILE)
		return;
	obj = open_file(p, p->client, dir, idx, O_RDWR);
	switch (roll(ld, 4)) {
	case 0:
		compare_file(ld, p->client, p, n, obj);
		break;
	case 1: {
		uint32_t len = roll(ld, FILE_MAX);

		/* its last byte may have to be written */
		if (!DFS_ROOM(ld, dfs_punch(ld->dfs[p->client], obj, len, DFS_MAX_FSIZE), 0))
			break;
		if (len < n->len)
			memset(n->content + len, 0, n->len - len);
		n->len = len;
		break;
	}
	default:
		write_some(p, n, obj);
	}
	DFS_RC(dfs_release(obj));
}

static void
do_remove(struct program *p, uint32_t dir, uint32_t idx)
{
	struct node *n = &p->nodes[dir][idx];
	char name[32];

	name_of(p, idx, name);
	DFS_ENDS(
	    dfs_remove(p->ld->dfs[p->client], dir_of(p->ld, p->client, p, dir), name, false, NULL),
	    n->kind == N_NONE ? ENOENT : 0);
	n->kind = N_NONE;
}

/* What rename() says of these two. */
static int
move_ends(const struct node *from, const struct node *to)
{
	if (from->kind == N_NONE)
		return ENOENT;
	if (to->kind == N_NONE)
		return 0;
	if (from->kind == N_DIR && to->kind != N_DIR)
		return ENOTDIR;
	if (from->kind != N_DIR && to->kind == N_DIR)
		return EISDIR;
	return 0;
}

static void
do_move(struct program *p, uint32_t dir, uint32_t idx)
{
	uint32_t to_dir = roll(p->ld, DIR_NR), to_idx = roll(p->ld, NAMES);
	struct node *from = &p->nodes[dir][idx], *to = &p->nodes[to_dir][to_idx], old;
	char name[32], to_name[32];
	int want = move_ends(from, to);

	if (from == to)
		return;
	name_of(p, idx, name);
	name_of(p, to_idx, to_name);
	if (!DFS_ROOM(p->ld,
		      dfs_move(p->ld->dfs[p->client], dir_of(p->ld, p->client, p, dir), name,
			       dir_of(p->ld, p->client, p, to_dir), to_name, NULL),
		      want) ||
	    want != 0)
		return;
	old = *to;
	*to = *from;
	*from = old;
	from->kind = N_NONE;
}

/* --- looking --- */

static void
check_node(struct dfs_load *ld, uint32_t client, struct program *p, uint32_t dir, uint32_t idx)
{
	struct node *n = &p->nodes[dir][idx];
	dfs_obj_t *parent = dir_of(ld, client, p, dir), *obj;
	struct stat st;
	char name[32], value[64];
	daos_size_t size = sizeof(value);

	name_of(p, idx, name);
	DFS_ENDS(dfs_stat(ld->dfs[client], parent, name, &st), n->kind == N_NONE ? ENOENT : 0);
	switch (n->kind) {
	case N_NONE:
		break;
	case N_DIR:
		SC_CHECK(S_ISDIR(st.st_mode));
		break;
	case N_LINK:
		SC_CHECK(S_ISLNK(st.st_mode));
		DFS_RC(dfs_lookup_rel(ld->dfs[client], parent, name, O_RDONLY | O_NOFOLLOW, &obj,
				      NULL, NULL));
		DFS_RC(dfs_get_symlink_value(obj, value, &size));
		SC_CHECK(strcmp(value, link_value) == 0);
		DFS_RC(dfs_release(obj));
		break;
	case N_FILE:
		SC_CHECK(S_ISREG(st.st_mode) && st.st_size == n->len);
		obj = open_file(p, client, dir, idx, O_RDONLY);
		compare_file(ld, client, p, n, obj);
		DFS_RC(dfs_release(obj));
	}
}

/* The directory has every name of this program that its model has, once, and no others of it. */
static void
check_names(struct dfs_load *ld, uint32_t client, struct program *p, uint32_t dir)
{
	uint32_t seen[NAMES] = {0};
	daos_anchor_t anchor = {0};

	while (!daos_anchor_is_eof(&anchor)) {
		struct dirent *ents = calloc(8, sizeof(*ents));
		uint32_t nr = 8, who, idx;

		SC_CHECK(ents != NULL);
		DFS_RC(
		    dfs_readdir(ld->dfs[client], dir_of(ld, client, p, dir), &anchor, &nr, ents));
		for (uint32_t i = 0; i < nr; i++) {
			if (sscanf(ents[i].d_name, "p%u.name%u", &who, &idx) == 2 &&
			    who == p->number && idx < NAMES)
				seen[idx]++;
		}
		free(ents);
	}
	for (uint32_t i = 0; i < NAMES; i++) {
		uint32_t want = p->nodes[dir][i].kind != N_NONE;

		if (seen[i] != want) {
			fprintf(stderr,
				"program %u, directory %u, name %u: listed %u times, not %u\n",
				p->number, dir, i, seen[i], want);
			sc_fail(__FILE__, __LINE__, "a listing is wrong");
		}
	}
}

static void co_fn
work(void *arg)
{
	struct program *p = arg;
	struct dfs_load *ld = p->ld;

	while (!ld->stop) {
		uint32_t dir = roll(ld, DIR_NR), idx = roll(ld, NAMES), dice = roll(ld, 16);

		if (dice < 5)
			do_create(p, dir, idx);
		else if (dice < 10)
			do_file(p, dir, idx);
		else if (dice < 12)
			do_remove(p, dir, idx);
		else if (dice < 14)
			do_move(p, dir, idx);
		else if (dice < 15)
			check_names(ld, p->client, p, dir);
		else
			check_node(ld, p->client, p, dir, idx);
		ld->op_nr++;
		co_sleep_ns(storm_roll(ld->st, 20 * SC_MS));
	}
}

/* --- life --- */

static void
make_dirs(struct dfs_load *ld)
{
	dfs_t *dfs = ld->dfs[0];
	char name[32];

	sc_use(&ld->st->sc, 0);
	DFS_RC(dfs_mkdir(dfs, NULL, "shared", 0755, 0));
	for (uint32_t i = 0; i < ld->program_nr; i++) {
		dfs_obj_t *own;

		snprintf(name, sizeof(name), "own%u", i);
		DFS_RC(dfs_mkdir(dfs, NULL, name, 0755, 0));
		DFS_RC(dfs_lookup_rel(dfs, NULL, name, O_RDWR, &own, NULL, NULL));
		DFS_RC(dfs_mkdir(dfs, own, "deep", 0755, 0));
		DFS_RC(dfs_release(own));
	}
}

static void
open_dirs(struct dfs_load *ld, uint32_t c)
{
	char name[32];

	sc_use(&ld->st->sc, c);
	DFS_RC(dfs_lookup(ld->dfs[c], "/shared", O_RDWR, &ld->shared[c], NULL, NULL));
	for (uint32_t i = 0; i < ld->program_nr; i++) {
		snprintf(name, sizeof(name), "/own%u", i);
		DFS_RC(dfs_lookup(ld->dfs[c], name, O_RDWR, &ld->own[c][i], NULL, NULL));
		snprintf(name, sizeof(name), "/own%u/deep", i);
		DFS_RC(dfs_lookup(ld->dfs[c], name, O_RDWR, &ld->deep[c][i], NULL, NULL));
	}
}

static void
connect_all(struct dfs_load *ld)
{
	struct sc *sc = &ld->st->sc;
	bool coded = ld->st->shape.data_nr > 2; /* files, in the wide shapes */
	dfs_attr_t attr = {
	    .da_chunk_size = CHUNK,
	    .da_file_oclass_id =
		ld->copies ? storm_class(ld->st, coded ? OC_EC_2P1GX : OC_RP_2GX) : OC_SX,
	    .da_dir_oclass_id = ld->copies ? storm_class(ld->st, OC_RP_3G1) : OC_S1,
	    .da_mode = ld->balanced ? DFS_BALANCED : DFS_RELAXED,
	    .da_props = storm_props(ld->st, coded ? 1 : 0),
	};

	if (coded) {
		attr.da_props->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
		attr.da_props->dpp_entries[0].dpe_val = CELL_REC;
	}
	for (uint32_t c = 0; c < sc->conf.client_nr; c++) {
		struct sc_client *cl = &sc->clients[c];

		sc_use(sc, c);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &cl->poh, NULL, NULL));
		if (c == 0)
			DFS_RC(
			    dfs_cont_create_with_label(cl->poh, "home", &attr, NULL, NULL, NULL));
		SC_RC(daos_cont_open(cl->poh, "home", DAOS_COO_RW, &cl->coh, NULL, NULL));
		DFS_RC(dfs_mount(cl->poh, cl->coh, O_RDWR | (int)attr.da_mode, &ld->dfs[c]));
		ld->dfs[c]->widen_names = sc->conf.seed % 3 * 2; /* 0: directories stay narrow */
	}
	daos_prop_free(attr.da_props);
}

static void *
dfs_load_open(struct storm *st, bool copies)
{
	struct dfs_load *ld = calloc(1, sizeof(*ld));

	SC_CHECK(ld != NULL);
	ld->st = st;
	ld->copies = copies;
	ld->balanced = roll(ld, 2) == 0;
	ld->program_nr = st->sc.conf.client_nr;
	connect_all(ld);
	make_dirs(ld);
	for (uint32_t c = 0; c < st->sc.conf.client_nr; c++)
		open_dirs(ld, c);
	for (uint32_t i = 0; i < ld->program_nr; i++) {
		struct program *p = &ld->programs[i];

		p->ld = ld;
		p->number = i;
		p->client = i % st->sc.conf.client_nr;
		for (uint32_t n = 0; n < DIR_NR * NAMES; n++) {
			p->nodes[n / NAMES][n % NAMES].content = calloc(1, FILE_MAX);
			SC_CHECK(p->nodes[n / NAMES][n % NAMES].content != NULL);
		}
		sc_spawn(&st->sc, p->client, work, p);
	}
	return ld;
}

static void
dfs_load_turn(void *arg, uint64_t ns)
{
	struct dfs_load *ld = arg;

	sim_run_for(ld->st->sc.sim, ns);
}

static bool
dfs_load_drain(void *arg, uint64_t limit_ns)
{
	struct dfs_load *ld = arg;

	ld->stop = true;
	return sc_join(&ld->st->sc, limit_ns);
}

static void
dfs_load_verify(void *arg)
{
	struct dfs_load *ld = arg;

	for (uint32_t c = 0; c < ld->st->sc.conf.client_nr; c++) {
		sc_use(&ld->st->sc, c);
		for (uint32_t i = 0; i < ld->program_nr; i++) {
			struct program *p = &ld->programs[i];

			for (uint32_t n = 0; n < DIR_NR * NAMES; n++)
				check_node(ld, c, p, n / NAMES, n % NAMES);
			for (uint32_t d = 0; d < DIR_NR; d++)
				check_names(ld, c, p, d);
		}
	}
}

static bool
dfs_load_spare(const void *arg)
{
	const struct dfs_load *ld = arg;

	return ld->copies;
}

static void
dfs_load_close(void *arg)
{
	struct dfs_load *ld = arg;

	for (uint32_t c = 0; c < ld->st->sc.conf.client_nr; c++) {
		sc_use(&ld->st->sc, c);
		DFS_RC(dfs_release(ld->shared[c]));
		for (uint32_t i = 0; i < ld->program_nr; i++) {
			DFS_RC(dfs_release(ld->own[c][i]));
			DFS_RC(dfs_release(ld->deep[c][i]));
		}
		DFS_RC(dfs_umount(ld->dfs[c]));
	}
	sc_disconnect(&ld->st->sc);
	for (uint32_t i = 0; i < ld->program_nr; i++) {
		for (uint32_t n = 0; n < DIR_NR * NAMES; n++)
			free(ld->programs[i].nodes[n / NAMES][n % NAMES].content);
	}
	free(ld);
}

static void
dfs_load_report(const void *arg, char *buf, size_t size)
{
	const struct dfs_load *ld = arg;

	snprintf(buf, size, "%s%s%" PRIu64 " operations", ld->copies ? "copies, " : "",
		 ld->balanced ? "balanced, " : "", ld->op_nr);
}

const struct load load_dfs = {
    .name = "dfs",
    .what = "trees of files and directories through libdfs, a model per program",
    .engine_nr = 3,
    .target_nr = 2,
    .client_nr = 3,
    .open = dfs_load_open,
    .turn = dfs_load_turn,
    .drain = dfs_load_drain,
    .verify = dfs_load_verify,
    .spare = dfs_load_spare,
    .close = dfs_load_close,
    .report = dfs_load_report,
};
