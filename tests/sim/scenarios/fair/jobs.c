/* See jobs.h. */
#include "jobs.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/for_dfs.h"
#include "client/object/caller.h"
#include "store/dev/mem.h"

enum {
	SCM_BYTES = 24 << 20,
	NVME_BYTES = 512 << 20,
	KEYS_MAX = 1536, /* no measurement reads a value twice */
	CACHE_BYTES = 16 << 20,
	STORED_BYTES = 64 << 20, /* for a job that reads */
};

static void co_fn
transfer(struct job *job, uint64_t *buf, bool write)
{
	/* Small values share pages with those that were written next. */
	uint64_t stride = !write && job->bytes < 4096 ? 37 : 1;
	uint64_t key = job->next_key++ * stride % job->key_nr,
		 *last = buf + job->bytes / sizeof(*buf) - 1;
	struct sc_value v;

	sc_value_init(&v, buf, job->bytes);
	d_iov_set(&v.dkey, &key, sizeof(key));
	*buf = *last = write ? key : UINT64_MAX;
	if (write)
		SC_RC(daos_obj_update(job->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	else
		SC_RC(daos_obj_fetch(job->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL,
				     NULL));
	SC_CHECK(*buf == key && *last == key);
}

static void
job_open(struct site *s, uint32_t idx)
{
	struct sc_client *c = &s->sc.clients[idx];
	struct job *job = &s->jobs[idx];
	struct daos_prop_entry rd_fac = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = s->rd_fac};
	const char label[] = {'c', (char)('0' + idx), '\0'};
	uint64_t *buf = calloc(1, job->bytes);
	daos_obj_id_t oid = {.lo = 1 + idx};

	SC_CHECK(buf != NULL && setenv("DAOS_JOBID", job->name, 1) == 0);
	job->site = s;
	if (job->key_nr == 0)
		job->key_nr = MIN(KEYS_MAX, STORED_BYTES / job->bytes);
	if (job->pool != NULL)
		SC_RC(sc_pool_create(&s->sc, job->pool, (uint64_t)SCM_BYTES * s->conf.target_nr,
				     (uint64_t)STORED_BYTES * 2 * s->conf.target_nr));
	sc_use(&s->sc, idx);
	SC_RC(daos_pool_connect(job->pool ?: "tank", NULL, DAOS_PC_RW, &c->poh, NULL, NULL));
	SC_RC(daos_cont_create_with_label(
	    c->poh, label, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &rd_fac}, NULL, NULL));
	SC_RC(daos_cont_open(c->poh, label, DAOS_COO_RW, &c->coh, NULL, NULL));
	SC_RC(daos_obj_generate_oid(c->coh, &oid, DAOS_OT_MULTI_HASHED, s->class, 0, 0));
	SC_RC(daos_obj_open(c->coh, oid, DAOS_OO_RW, &job->oh, NULL));
	while (!job->writes && job->next_key < job->key_nr)
		transfer(job, buf, true);
	free(buf);
}

void
site_open(struct site *s)
{
	for (const struct job *job = s->jobs; job->user != NULL; job++)
		s->users[s->conf.client_nr++] = job->user;
	for (const struct job *job = s->jobs; job->user != NULL; job++)
		if (!job->writes && job->key_nr == 0)
			s->conf.memory_bytes = (uint64_t)CACHE_BYTES * s->conf.target_nr;
	s->conf.users = s->users;
	sc_open(&s->sc, &s->conf);
	SC_CHECK(sc_wait_replicas(&s->sc, s->conf.engine_nr < 3 ? 1 : 3, 60 * SC_SEC));
	SC_RC(sc_pool_create(&s->sc, "tank", (uint64_t)SCM_BYTES * s->conf.target_nr, NVME_BYTES));
	for (uint32_t i = 0; i < s->conf.client_nr; i++)
		job_open(s, i);
}

void
site_speed(struct site *s, uint32_t lane_nr, uint64_t request_ns, uint64_t mib_ns)
{
	for (uint32_t i = 0; i < s->conf.engine_nr; i++)
		mem_disk_speed(s->sc.nodes[i].disk, lane_nr, request_ns, mib_ns);
}

static void co_fn
job_run(void *arg)
{
	struct job *job = arg;
	struct sim *sim = job->site->sc.sim;
	uint64_t *buf = calloc(1, job->bytes);

	SC_CHECK(buf != NULL);
	while (!job->site->ending) {
		uint64_t begin_ns = sim_now_ns(sim);

		transfer(job, buf, job->writes);
		job->done_nr++;
		job->longest_ns = MAX(job->longest_ns, sim_now_ns(sim) - begin_ns);
	}
	free(buf);
}

static int co_fn
run_bound(void *arg)
{
	const struct job *job = arg;
	struct obj_caller caller = {0};

	if (job->caller != NULL)
		dc_caller_init(&caller, job->caller);
	if (job->caller_job != NULL)
		dc_caller_job_set(&caller, job->caller_job);
	(void)dc_caller_bind(&caller);
	job_run(arg);
	(void)dc_caller_bind(NULL);
	return 0;
}

static void co_fn
job_run_for_caller(void *arg)
{
	SC_RC(dc_job_launch(NULL, run_bound, arg));
}

void
site_start(struct site *s)
{
	s->ending = false;
	for (uint32_t i = 0; i < s->conf.client_nr; i++)
		for (uint32_t k = 0; k < s->jobs[i].depth; k++)
			sc_spawn(&s->sc, i,
				 s->jobs[i].caller != NULL || s->jobs[i].caller_job != NULL
				     ? job_run_for_caller
				     : job_run,
				 &s->jobs[i]);
}

void
site_measure(struct site *s, uint64_t ns)
{
	for (struct job *job = s->jobs; job->user != NULL; job++)
		job->done_nr = job->longest_ns = 0;
	sim_run_for(s->sc.sim, ns);
}

void
site_stop(struct site *s, uint64_t limit_ns)
{
	s->ending = true;
	SC_CHECK(sc_join(&s->sc, limit_ns));
}

void
site_close(struct site *s)
{
	site_speed(s, 0, 0, 0);
	site_stop(s, 60 * SC_SEC);
	for (uint32_t i = 0; i < s->conf.client_nr; i++) {
		sc_use(&s->sc, i);
		SC_RC(daos_obj_close(s->jobs[i].oh, NULL));
	}
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
}
