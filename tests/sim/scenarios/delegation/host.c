/* See host.h. */
#include "host.h"

#include <errno.h>
#include <stdlib.h>

struct started {
	void (*fn)(void *arg);
	void *arg;
};

static int
started_run(void *arg)
{
	struct started s = *(struct started *)arg;

	free(arg);
	s.fn(s.arg);
	return 0;
}

static int
host_start(void *host, void (*fn)(void *arg), void *arg)
{
	struct started *s = malloc(sizeof(*s));

	SC_CHECK(s != NULL);
	*s = (struct started){fn, arg};
	SC_RC(dc_job_spawn(started_run, s, NULL));
	return 0;
}

static void
host_sleep(void *host, uint64_t ns)
{
	dc_sleep(ns);
}

static bool
host_says_no(void *host)
{
	return false;
}

static void
host_tell(void *host, const char *line)
{
}

static void
host_recall(void *host, const daos_obj_id_t *oids, uint32_t nr)
{
	struct host *h = host;

	if (h->recall != NULL)
		h->recall(h, oids, nr);
}

static void
host_watch_ended(void *host, struct dfs_watch *watch, bool is_changing)
{
	((struct host *)host)->watch_ended(host, watch, is_changing);
}

static bool
host_pages_changed(void *host, daos_obj_id_t file, struct deleg_range range, uint64_t number,
		   bool is_exact)
{
	return ((struct host *)host)->pages_changed(host, file, range, number);
}

static bool
host_opens_to_read(void *host)
{
	return ((struct host *)host)->opens_to_read;
}

static const struct dfs_host host_ops = {.start = host_start,
					 .opens_to_read = host_opens_to_read,
					 .recall = host_recall,
					 .watch_ended = host_watch_ended,
					 .pages_changed = host_pages_changed,
					 .sleep = host_sleep,
					 .ending = host_says_no,
					 .waits_without_limit = host_says_no};

static int
host_wait(const void *key, uint64_t ns)
{
	return dc_sleep(ns != 0 ? ns : SC_MS) != 0 ? ECANCELED : 0;
}

static void
host_wake(const void *key)
{
}

static void
host_insist(void)
{
}

static struct request_buffer *
host_hold(const char *data, size_t size, size_t room)
{
	return NULL;
}

static void
host_count(void *host, int delta)
{
	SC_CHECK((((struct host *)host)->unstored_nr += delta) >= 0);
}

static void
host_ended(void *host, daos_obj_id_t oid, bool stored)
{
}

static int
host_refusal(void *host)
{
	const struct host *h = host;

	return h->accepted_nr != NULL && *h->accepted_nr != h->loss_nr ? EROFS : 0;
}

static bool
host_file_lost(void *host, daos_obj_id_t oid, int err)
{
	struct host *h = host;

	if (h->failed_nr < HOST_FAILED_MAX)
		h->failed[h->failed_nr++] = oid;
	return true;
}

static void
host_lost(void *host, bool with_locks)
{
	struct host *h = host;

	h->loss_nr++;
	h->lock_loss_nr += with_locks;
}

static const struct dfs_behind_host behind_ops = {.start = host_start,
						  .ending = host_says_no,
						  .wait = host_wait,
						  .wake = host_wake,
						  .insist = host_insist,
						  .hold = host_hold,
						  .count = host_count,
						  .ended = host_ended,
						  .refusal = host_refusal,
						  .file_lost = host_file_lost,
						  .lost = host_lost,
						  .tell = host_tell};

void
host_open(struct host *h, struct sc *sc, uint32_t idx, dfs_attr_t *attr)
{
	struct process *p = &h->process;

	h->sc = sc;
	h->node = node_open(sc, 1 + idx);
	process_start(p, h->node, true);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &p->poh, NULL, NULL));
	if (attr != NULL) {
		attr->da_props = daos_prop_alloc(h->verifies ? 2 : 1);
		SC_CHECK(attr->da_props != NULL);
		attr->da_props->dpp_entries[0] = (struct daos_prop_entry){
		    .dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = attr->da_dir_oclass_id != OC_S1};
		if (h->verifies)
			attr->da_props->dpp_entries[1] =
			    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_CSUM_SERVER_VERIFY,
						     .dpe_val = DAOS_PROP_CO_CSUM_SV_ON};
		OK(dfs_cont_create_with_label(p->poh, "home", attr, NULL, NULL, NULL));
		daos_prop_free(attr->da_props);
	}
	SC_RC(daos_cont_open(p->poh, "home", DAOS_COO_RW, &p->coh, NULL, NULL));
	OK(dfs_mount(p->poh, p->coh, O_RDWR, &h->dfs));
}

void
host_join(struct host *h, struct host *owner)
{
	struct process *p = &h->process;
	char buf[1024];
	d_iov_t glob = {buf, sizeof(buf), sizeof(buf)};

	process_use(&owner->process);
	SC_RC(daos_cont_local2global(owner->process.coh, &glob));
	process_use(p);
	OK(dfs_umount(h->dfs));
	SC_RC(daos_cont_close(p->coh, NULL));
	SC_RC(daos_cont_global2local(p->poh, glob, &p->coh));
	OK(dfs_mount(p->poh, p->coh, O_RDWR, &h->dfs));
}

void
host_delegate(struct host *h, enum host_mode mode)
{
	if (mode != HOST_PLAIN)
		OK(dfs_rights_begin(h->dfs, &host_ops, h, mode == HOST_ALL));
	if (mode >= HOST_ON)
		OK(dfs_behind_begin(h->dfs, &behind_ops, h));
}

void
host_close(struct host *h)
{
	SC_CHECK(h->unstored_nr == 0);
	process_kill(&h->process);
	node_close(h->node);
}

void
host_absent(struct host *h, enum host_absence how, bool away)
{
	if (how == PAUSED) {
		process_pause(&h->process, away);
		sim_freeze(h->node->xs, away);
	}
	if (how == CUT_OFF || how == DEAD)
		node_cut(h->node, away);
	if (how == NO_AGENT || how == DEAD)
		(away ? node_agent_kill : node_agent_start)(h->node);
}

static int
call_job(void *arg)
{
	struct call *call = arg;

	call->rc = call->fn(call->arg);
	return 0;
}

static void co_fn
call_program(void *arg)
{
	SC_RC(dc_job_launch(NULL, call_job, arg));
	((struct call *)arg)->done = true;
}

void
host_spawn(struct host *h, struct call *call)
{
	call->done = false;
	process_spawn(&h->process, call_program, call);
}

static bool
is_done(void *arg)
{
	return ((const struct call *)arg)->done;
}

int
host_await(struct host *h, struct call *call, uint32_t seconds)
{
	OK(sim_run_until(h->sc->sim, is_done, call, sim_now_ns(h->sc->sim) + seconds * SC_SEC));
	return call->rc;
}

int
host_run(struct host *h, int (*fn)(void *arg), void *arg)
{
	struct call call = {.fn = fn, .arg = arg};

	host_spawn(h, &call);
	return host_await(h, &call, 10);
}
