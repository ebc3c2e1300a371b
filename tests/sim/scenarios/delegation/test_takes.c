/*
 * Exclusive pages. Nodes add to a counter in a page that they cache, and store it only when another
 * node takes the page. No two have it at once, so no addition is lost.
 */
#include <errno.h>
#include <stdlib.h>

#include "client/dfs/delegation/host.h"
#include "host.h"

enum { NODE_NR = 4, PAGE_BYTES = 4096, PAGE_OFF = 16 * PAGE_BYTES, SETTLED_S = 20 };

static const struct deleg_range page = {PAGE_OFF, PAGE_OFF + PAGE_BYTES};

/* A mount with its kernel. */
struct mapper {
	struct host host; /* first */
	struct site *site;
	dfs_obj_t *obj;
	struct dfs_watch watch;
	uint64_t counter, taken_number;
	uint32_t take_nr, change_nr;
	struct dfs_ranges_turn turn;
	bool names_page; /* its list of ranges has the page */
	bool has_page, is_dirty, is_locked;
};

struct site {
	struct sc sc;
	struct mapper mappers[NODE_NR];
	uint64_t sum;
	uint32_t rounds;
	bool names_ranges; /* a node names the page only while it needs it */
};

static void
watch_ended(struct host *h, struct dfs_watch *watch, bool is_changing)
{
	SC_CHECK(!((struct mapper *)h)->has_page);
}

static void
counter_move(struct mapper *m, bool writes)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, &m->counter, sizeof(m->counter));
	OK(writes ? dfs_write(m->host.dfs, m->obj, &sgl, PAGE_OFF, NULL)
		  : dfs_read(m->host.dfs, m->obj, &sgl, PAGE_OFF, &(daos_size_t){0}, NULL));
}

static int
stored_tell(void *arg)
{
	struct mapper *m = arg;

	OK(dfs_obj_tell(m->obj, PAGES_STORED, page));
	return 0;
}

static bool
pages_changed(struct host *h, daos_obj_id_t oid, struct deleg_range range, uint64_t number)
{
	struct mapper *m = (struct mapper *)h;
	bool was_dirty;

	SC_CHECK(range.off == page.off && range.end == page.end);
	if (number % PAGES_EVENT_NR == PAGES_TAKEN) {
		m->taken_number = number;
		m->take_nr++;
		dc_sleep(sim_rand_below(m->site->sc.sim, SC_MS));
	} else {
		m->change_nr++;
	}
	while (m->is_locked)
		dc_sleep(SC_MS / 10);
	m->is_locked = true;
	was_dirty = m->is_dirty;
	if (was_dirty) {
		counter_move(m, true);
		SC_RC(dc_job_spawn(stored_tell, m, NULL));
	}
	m->has_page = m->is_dirty = m->is_locked = false;
	return was_dirty;
}

static int
file_open(void *arg)
{
	struct mapper *m = arg;

	return dfs_open(m->host.dfs, NULL, "f", S_IFREG | 0600, O_RDWR | O_CREAT, 0, 0, NULL,
			&m->obj);
}

static int
file_close(void *arg)
{
	struct mapper *m = arg;

	m->has_page = false;
	dfs_watch_end(m->host.dfs, &m->watch);
	return dfs_release(m->obj);
}

static int
watch_begin(void *arg)
{
	struct mapper *m = arg;

	dfs_watch_prepare(m->obj);
	SC_CHECK(dfs_watch_obtain(m->obj, &m->watch, false));
	SC_CHECK(dfs_watch_begin(m->obj, &m->watch, true));
	return 0;
}

static int
first_store(void *arg)
{
	struct mapper *m = arg;

	counter_move(m, true);
	m->watch.needs_pages = true;
	return watch_begin(m) ?: stored_tell(m);
}

static int
turn_begin(void *arg)
{
	struct mapper *m = arg;

	SC_CHECK(dfs_ranges_are_possible(m->obj) && dfs_ranges_begin(m->obj, &m->turn));
	return 0;
}

/* The list always has the pages on both sides. */
static int
ranges_send(void *arg)
{
	struct mapper *m = arg;
	const struct deleg_list list = {
	    .nr = 2 + m->names_page,
	    .v = {deleg_ref_of_range((struct deleg_range){0, page.off}),
		  deleg_ref_of_range((struct deleg_range){page.end, UINT64_MAX}),
		  deleg_ref_of_range(page)}};
	struct dfs_take answer;

	OK(dfs_ranges_send(m->obj, m->turn, &list, &answer));
	SC_CHECK(answer.is_exclusive);
	return 0;
}

static int
ranges_name(struct mapper *m, bool has_page)
{
	m->names_page = has_page;
	return turn_begin(m) ?: ranges_send(m);
}

static int
watch_renew(void *arg)
{
	struct mapper *m = arg;

	m->watch.needs_pages = true;
	dfs_watch_end(m->host.dfs, &m->watch);
	dc_sleep(100 * SC_MS);
	return watch_begin(m);
}

/* Returns ENOENT if the page is not exclusive. */
static int
page_load(void *arg)
{
	struct mapper *m = arg;
	struct dfs_take take;

	do
		OK(dfs_obj_take(m->obj, page, false, &take));
	while (m->taken_number > take.number || m->is_locked);
	if (take.extent.end == 0)
		return ENOENT;
	m->is_locked = true;
	counter_move(m, false);
	m->is_locked = false;
	for (const struct mapper *other = m->site->mappers; other < m->site->mappers + NODE_NR;
	     other++)
		SC_CHECK(!other->has_page);
	m->has_page = true;
	return 0;
}

static int
additions(void *arg)
{
	struct mapper *m = arg;

	for (uint32_t i = 0; i < m->site->rounds; i++) {
		while (m->is_locked)
			dc_sleep(SC_MS / 10);
		if (!m->has_page && m->site->names_ranges) {
			OK(ranges_name(m, false));
			dc_sleep(sim_rand_below(m->site->sc.sim, SC_MS));
			OK(ranges_name(m, true));
		}
		if (!m->has_page)
			OK(page_load(m));
		SC_CHECK(m->counter++ == m->site->sum++);
		m->is_dirty = true;
		dc_sleep(sim_rand_below(m->site->sc.sim, 3 * SC_MS));
	}
	return 0;
}

/* The first node has stored into the page, and has then been quiet for so long that the others get
 * read delegations. */
static struct site *
site_open(uint64_t seed)
{
	const struct sc_conf conf = {
	    .seed = seed, .engine_nr = 3, .target_nr = 1, .client_nr = 1, .node_lease_s = 300};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1, .da_file_oclass_id = OC_RP_2G1};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 64ULL << 20, 128ULL << 20);
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct mapper *m = &s->mappers[i];

		m->site = s;
		m->host.watch_ended = watch_ended;
		m->host.pages_changed = pages_changed;
		host_open(&m->host, &s->sc, i, i == 0 ? &attr : NULL);
		dfs_serve(m->host.dfs);
		host_delegate(&m->host, HOST_CACHES);
		OK(host_run(&m->host, file_open, m));
		if (i == 0) {
			OK(host_run(&m->host, first_store, m));
			sim_run_for(s->sc.sim, SETTLED_S * SC_SEC);
			continue;
		}
		OK(host_run(&m->host, watch_begin, m));
		SC_CHECK(m->watch.kind == WATCHES_PAGES && m->watch.may_be_exclusive);
	}
	return s;
}

static void
site_close(struct site *s)
{
	sim_run_for(s->sc.sim, SC_SEC);
	for (struct mapper *m = s->mappers; m < s->mappers + NODE_NR; m++)
		OK(host_run(&m->host, file_close, m));
	for (struct mapper *m = s->mappers; m < s->mappers + NODE_NR; m++) {
		process_use(&m->host.process);
		OK(dfs_umount(m->host.dfs));
		host_close(&m->host);
	}
	sc_close(&s->sc);
	free(s);
}

static void
additions_run(uint64_t seed, bool names_ranges)
{
	struct site *s = site_open(seed);
	struct call calls[NODE_NR];

	s->rounds = 100;
	s->names_ranges = names_ranges;
	for (uint32_t i = 0; i < NODE_NR; i++) {
		calls[i] = (struct call){.fn = additions, .arg = &s->mappers[i]};
		host_spawn(&s->mappers[i].host, &calls[i]);
	}
	for (uint32_t i = 0; i < NODE_NR; i++)
		OK(host_await(&s->mappers[i].host, &calls[i], 10));
	SC_CHECK(s->sum == (uint64_t)NODE_NR * s->rounds && s->mappers[0].take_nr > s->rounds / 2);
	site_close(s);
}

static void
additions_are_kept(uint64_t seed)
{
	additions_run(seed, false);
}

static void
additions_with_ranges(uint64_t seed)
{
	additions_run(seed, true);
}

/* Does the node hear of a change and a take of the page? It must hear of both or of neither. */
static bool
hears_of_page(struct site *s, struct mapper *m)
{
	struct mapper *writer = &s->mappers[0];

	m->change_nr = m->take_nr = 0;
	writer->has_page = false;
	OK(host_run(&writer->host, stored_tell, writer));
	OK(host_run(&writer->host, page_load, writer));
	SC_CHECK(m->change_nr == m->take_nr);
	return m->change_nr > 0;
}

static void
ranges_select_events(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct mapper *m = &s->mappers[1];
	struct dfs_ranges_turn first;

	SC_CHECK(hears_of_page(s, m));
	OK(host_run(&m->host, turn_begin, m));
	OK(host_run(&m->host, ranges_send, m));
	SC_CHECK(!hears_of_page(s, m) && hears_of_page(s, &s->mappers[2]));
	first = m->turn;
	m->names_page = true;
	OK(host_run(&m->host, turn_begin, m));
	OK(host_run(&m->host, ranges_send, m));
	SC_CHECK(hears_of_page(s, m));

	/* The first list arrives again: late, and after a new grant. */
	m->turn = first;
	m->names_page = false;
	OK(host_run(&m->host, ranges_send, m));
	SC_CHECK(hears_of_page(s, m));
	OK(host_run(&m->host, watch_renew, m));
	OK(host_run(&m->host, ranges_send, m));
	SC_CHECK(hears_of_page(s, m));
	site_close(s);
}

static void
readers_share_again(uint64_t seed)
{
	struct site *s = site_open(seed);
	uint32_t load_nr = 0;

	for (struct mapper *m = s->mappers; host_run(&m->host, page_load, m) == 0;
	     m = &s->mappers[load_nr % NODE_NR])
		SC_CHECK(++load_nr < 100);
	SC_CHECK(load_nr > 50);
	site_close(s);
}

/* A node that does not answer holds the others up for its lease, and no longer. */
static void
holder_is_paused(uint64_t seed)
{
	struct site *s = site_open(seed);
	struct mapper *m = &s->mappers[1];
	const uint64_t began_ns = sim_now_ns(s->sc.sim);

	host_absent(&s->mappers[0].host, PAUSED, true);
	OK(host_run(&m->host, page_load, m));
	SC_CHECK(sim_now_ns(s->sc.sim) - began_ns > (DELEG_LEASE_MS - 2 * DELEG_WAIT_MS) * SC_MS);
	SC_CHECK(sim_now_ns(s->sc.sim) - began_ns < (DELEG_LEASE_MS + DELEG_WAIT_MS) * SC_MS);
	host_absent(&s->mappers[0].host, PAUSED, false);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"additions_are_kept", additions_are_kept},
						 {"additions_with_ranges", additions_with_ranges},
						 {"ranges_select_events", ranges_select_events},
						 {"readers_share_again", readers_share_again},
						 {"holder_is_paused", holder_is_paused},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
