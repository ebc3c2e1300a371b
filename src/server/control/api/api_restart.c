/*
 * Serves the methods of the management API for a rolling restart. One makes the plan, and the
 * others restart daos_server itself.
 *
 * The plan is a list of steps, each with the ranks that stop together, and a list of what would
 * pause meanwhile. A step is one fault domain. If losing a whole domain would pause something that
 * outlasts the loss of one rank, every step is a single rank. The leader's step comes last, so that
 * leadership moves once.
 */
#define LOG_FACILITY "control"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/log.h"
#include "toolkit/cmdline/cli.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/mgmt/state/state.h"

/* In a pool with fewer fault domains, each rank counts as one failure
 * (server/mgmt/state/pools/away.c). */
enum { DOMAINS_MIN = 3 };

struct plan {
	struct call *call;
	struct session *session;
	Mgmt__SystemQueryRep *system;
	uint32_t *ranks; /* the ranks that the request names; none: all */
	size_t rank_nr;
	bool rank_by_rank;
	json_t *pauses;
};

static bool
is_asked(const struct plan *p, const Mgmt__Rank *r)
{
	return p->rank_nr == 0 || u32s_has(p->ranks, p->rank_nr, r->rank);
}

static bool
restarts(const struct plan *p, const Mgmt__Rank *r)
{
	return r->state == SYS_ST_JOINED && is_asked(p, r);
}

/* Count the fault domains of these ranks, and find the highest number of them that restart in one
 * domain. */
static void
domains_count(const struct plan *p, const uint32_t *ranks, size_t nr, size_t *ret_domain_nr,
	      json_int_t *ret_most)
{
	json_auto_t *counts = json_object();

	*ret_most = 0;
	for (size_t i = 0; i < p->system->n_ranks; i++) {
		const Mgmt__Rank *r = p->system->ranks[i];
		json_int_t count;

		if (!u32s_has(ranks, nr, r->rank))
			continue;
		count =
		    json_integer_value(json_object_get(counts, r->fault_domain)) + restarts(p, r);
		json_object_set_new(counts, r->fault_domain, json_integer(count));
		if (count > *ret_most)
			*ret_most = count;
	}
	*ret_domain_nr = json_object_size(counts);
}

static uint64_t
prop_of(Mgmt__Prop *const *props, size_t nr, uint32_t type)
{
	for (size_t i = 0; i < nr; i++)
		if (props[i]->type == type)
			return props[i]->num;
	return 0;
}

static const char *
name_of(const char *label, const char *uuid)
{
	return label[0] != '\0' ? label : uuid;
}

/* --- what would pause --- */

/* Restart rank by rank if the container's redundancy level is "rank", because its replicas may then
 * share a fault domain. */
static int
check_level(struct plan *p, char *pool, char *cont)
{
	Mgmt__PropGetReq req = MGMT__PROP_GET_REQ__INIT;
	Mgmt__PropGetRep *rep = NULL;
	int rc;

	req.pool = pool;
	req.cont = cont;
	rc = session_call(p->session, OPC_MS_CONT_GET_PROP, &req.base,
			  &mgmt__prop_get_rep__descriptor, (ProtobufCMessage **)&rep, MS_QUERY_MS);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	p->rank_by_rank |=
	    prop_of(rep->props, rep->n_props, DAOS_PROP_CO_REDUN_LVL) == DAOS_PROP_CO_REDUN_RANK;
	mgmt__prop_get_rep__free_unpacked(rep, NULL);
	return 0;
}

static int
check_containers(struct plan *p, char *pool, const char *name, bool several_at_once)
{
	Mgmt__ContListReq req = MGMT__CONT_LIST_REQ__INIT;
	bool more = true;
	uuid_t last;
	int rc = 0;

	req.pool = pool;
	while (rc == 0 && more) {
		Mgmt__ContListRep *rep = NULL;

		rc = session_call(p->session, OPC_MS_CONT_LIST, &req.base,
				  &mgmt__cont_list_rep__descriptor, (ProtobufCMessage **)&rep,
				  MS_QUERY_MS);
		if (rc != 0)
			return rc;
		for (size_t i = 0; rc == 0 && i < rep->n_conts; i++) {
			const Mgmt__ContInfo *cont = rep->conts[i];
			char uuid[37];

			uuid_text(&cont->uuid, uuid);
			uuid_parse(uuid, last);
			req.after = msg_uuid(last);
			if (cont->redun_fac == 0)
				json_array_append_new(
				    p->pauses, json_sprintf("container %s/%s (its rd_fac is 0)",
							    name, name_of(cont->label, uuid)));
			else if (several_at_once && !p->rank_by_rank)
				rc = check_level(p, pool, uuid);
		}
		more = rep->more;
		mgmt__cont_list_rep__free_unpacked(rep, NULL);
	}
	return rc;
}

static int
check_pool(struct plan *p, const Mgmt__PoolInfo *info)
{
	Mgmt__PoolQueryReq req = MGMT__POOL_QUERY_REQ__INIT;
	Mgmt__PoolQueryRep *rep = NULL;
	char uuid[37];
	const char *name = name_of(info->label, uuid);
	size_t domain_nr;
	json_int_t most;
	int rc;

	uuid_text(&info->uuid, uuid);
	req.pool = uuid;
	rc =
	    session_call(p->session, OPC_MS_POOL_QUERY, &req.base,
			 &mgmt__pool_query_rep__descriptor, (ProtobufCMessage **)&rep, MS_QUERY_MS);
	if (rc != 0)
		return rc;
	domains_count(p, rep->enabled_ranks, rep->n_enabled_ranks, &domain_nr, &most);
	p->rank_by_rank |= most > 1 && domain_nr < DOMAINS_MIN;
	if (most > 0 && (prop_of(rep->props, rep->n_props, DAOS_PROP_PO_SELF_HEAL) &
			 DAOS_SELF_HEAL_AUTO_EXCLUDE) == 0)
		json_array_append_new(p->pauses,
				      json_sprintf("pool %s (its self_heal lacks exclude)", name));
	if (most > 0)
		rc = check_containers(p, uuid, name, most > 1);
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
	return rc;
}

static int
check_pools(struct plan *p)
{
	Mgmt__PoolListReq req = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolListRep *rep = NULL;
	int rc =
	    session_call(p->session, OPC_MS_POOL_LIST, &req.base, &mgmt__pool_list_rep__descriptor,
			 (ProtobufCMessage **)&rep, MS_QUERY_MS);

	if (rc != 0)
		return rc;
	for (size_t i = 0; rc == 0 && i < rep->n_pools; i++) {
		if (rep->pools[i]->state == POOL_ST_READY)
			rc = check_pool(p, rep->pools[i]);
		if (rc == -DER_NONEXIST) /* destroyed meanwhile */
			rc = 0;
	}
	mgmt__pool_list_rep__free_unpacked(rep, NULL);
	return rc;
}

static void
check_service(struct plan *p)
{
	const Mgmt__SystemQueryRep *sys = p->system;
	json_int_t spare = -(json_int_t)(sys->n_replica_ranks / 2 + 1), most;
	size_t domain_nr;

	for (size_t i = 0; i < sys->n_ranks; i++)
		spare += sys->ranks[i]->state == SYS_ST_JOINED &&
			 u32s_has(sys->replica_ranks, sys->n_replica_ranks, sys->ranks[i]->rank);
	domains_count(p, sys->replica_ranks, sys->n_replica_ranks, &domain_nr, &most);
	p->rank_by_rank |= most > 1 && most > spare;
	if (most > 0 && spare < 1)
		json_array_append_new(
		    p->pauses,
		    json_string("all pools (the management service has no replica to spare)"));
}

/* --- steps --- */

static json_t *
steps_json(const struct plan *p)
{
	json_auto_t *by_domain = json_object();
	json_t *steps = json_array(), *last = NULL;

	for (size_t i = 0; i < p->system->n_ranks; i++) {
		const Mgmt__Rank *r = p->system->ranks[i];
		json_t *step = p->rank_by_rank ? NULL : json_object_get(by_domain, r->fault_domain);

		if (!restarts(p, r))
			continue;
		if (step == NULL) {
			step = json_pack("{s:o,s:[]}", "fault_domain",
					 cli_json_text(r->fault_domain), "ranks");
			json_object_set(by_domain, r->fault_domain, step);
			json_array_append_new(steps, step);
		}
		json_array_append_new(json_object_get(step, "ranks"), json_integer(r->rank));
		if (r->rank == p->system->leader_rank)
			last = step;
	}
	for (size_t i = 0; i + 1 < json_array_size(steps); i++) {
		if (json_array_get(steps, i) == last) {
			json_array_append(steps, last);
			json_array_remove(steps, i);
			break;
		}
	}
	return steps;
}

static int
plan_make(struct plan *p)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	json_t *skipped;
	size_t known_nr = 0;
	int rc = session_call(p->session, OPC_MS_SYSTEM_QUERY, &req.base,
			      &mgmt__system_query_rep__descriptor, (ProtobufCMessage **)&p->system,
			      MS_QUERY_MS);

	if (rc != 0)
		return rc;
	for (size_t i = 0; i < p->system->n_ranks; i++)
		known_nr += is_asked(p, p->system->ranks[i]);
	if (known_nr < p->rank_nr)
		return fail(p->call, -DER_NONEXIST,
			    "a rank in the list is not a member of the system");
	check_service(p);
	rc = check_pools(p);
	if (rc != 0)
		return rc;
	skipped = json_array();
	for (size_t i = 0; i < p->system->n_ranks; i++)
		if (is_asked(p, p->system->ranks[i]) && !restarts(p, p->system->ranks[i]))
			json_array_append_new(skipped, json_integer(p->system->ranks[i]->rank));
	p->call->response = json_pack("{s:o,s:O,s:o}", "steps", steps_json(p), "pauses", p->pauses,
				      "skipped_ranks", skipped);
	return 0;
}

int
do_restart_plan(struct call *call)
{
	struct plan p = {.call = call, .pauses = json_array()};
	int rc = call_session(call, &p.session);

	p.ranks = ranks_of(call, "ranks", &p.rank_nr);
	if (rc == 0)
		rc = plan_make(&p);
	call_session_end(call, p.session);
	mgmt__system_query_rep__free_unpacked(p.system, NULL);
	json_decref(p.pauses);
	return rc == 0 || call->error[0] != '\0' ? rc : fail_der(call, rc, "system restart failed");
}

/* --- daos_server itself --- */

/* Whether daos_server is to start again. main() reads this when everything else has been freed. */
static atomic_bool restart_asked;
static _Thread_local bool asked_here;

bool
api_restart_asked(void)
{
	return restart_asked;
}

void
restart_if_asked(void)
{
	if (asked_here && !atomic_exchange(&restart_asked, true))
		kill(getpid(), SIGTERM);
}

/* Start the installed program with the arguments of this one and --check. Returns an errno. */
static int
check_spawn(const char *program, int out_fd, pid_t *ret_pid)
{
	enum { ARG_MAX_NR = 64 };
	char line[16384], *argv[ARG_MAX_NR + 2] = {0};
	int fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
	ssize_t len = fd >= 0 ? read(fd, line, sizeof(line) - 1) : -1;
	int rc = errno;
	posix_spawn_file_actions_t actions;
	size_t nr = 0;

	if (fd >= 0)
		close(fd);
	if (len < 0)
		return rc;
	line[len] = '\0';
	for (char *arg = line; arg < line + len && nr < ARG_MAX_NR; arg += strlen(arg) + 1)
		argv[nr++] = arg;
	argv[nr] = (char *)"--check";
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, out_fd, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, out_fd, STDERR_FILENO);
	rc = posix_spawn(ret_pid, program, &actions, NULL, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	return rc;
}

/* Check that the installed program would start, by running it with --check. Only the installed
 * release knows which keys of the configuration it accepts. -DER_INVAL: it would not start. */
int
do_server_restart_check(struct call *call)
{
	static const char prefix[] = "ERROR: daos_server: ";
	const char *program =
	    (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
	int fd = memfd_create("check", MFD_CLOEXEC), status = 0, rc;
	char said[1024] = "", *why;
	pid_t pid = 0;

	if (fd < 0)
		return -DER_NOMEM;
	rc = check_spawn(program, fd, &pid);
	if (rc == 0 && waitpid(pid, &status, 0) == pid && pread(fd, said, sizeof(said) - 1, 0) < 0)
		said[0] = '\0';
	close(fd);
	if (rc != 0)
		return fail(call, -DER_INVAL, "%s: %s", program, strerror(rc));
	if (status == 0)
		return 0;
	why = strstr(said, prefix);
	why = why != NULL ? why + strlen(prefix) : said;
	why[strcspn(why, "\n")] = '\0';
	return fail(call, -DER_INVAL, "%s", why[0] != '\0' ? why : "the installed program fails");
}

int
do_server_restart(struct call *call)
{
	for (uint32_t i = 0; i < sup_engine_nr(call->api->c.sup); i++) {
		struct sup_engine e;

		sup_snapshot(call->api->c.sup, i, &e);
		if (e.pid != 0)
			return fail(call, -DER_BUSY, "an engine of this server is running");
	}
	log_note("daos_server restarts, as dmg has asked");
	asked_here = true;
	return 0;
}
