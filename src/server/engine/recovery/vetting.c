/*
 * Keeps a replica of the management service from voting if its storage has been reverted.
 *
 * The replica would vote before any leader can judge its storage. So its engine first "vets" it: it
 * asks all other engines for the marks that they know (marks.c), and stops the replica if one shows
 * that this storage was once newer. Until the rank has joined, the replica ignores every peer whose
 * engine has not answered. A majority that includes the replica has therefore vetted it, however
 * late its members start. Servers that stay off after a power cut are not needed.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/opcodes.h"
#include "server/mgmt/recovery/image.h"

enum { ASK_PEER_MS = 500 };

struct peer {
	struct list link;
	struct engine *e;
	bool asking, answered;
	char uri[];
};

struct vetting {
	struct list peers;
	uint32_t asking_nr;
	struct co_waitq idle;
	uint64_t missed;  /* the highest mark above the ceiling that a peer knows, or 0 */
	uint64_t raft_id; /* the replica's, once it runs, unless it is the only one */
	bool started;
};

/* --- asking --- */

/* Return this rank's mark as the other engine knows it, if that is beyond this storage. Otherwise
 * return 0. */
static uint64_t
mark_missed(const struct superblock *sb, const Eng__PingRep *rep)
{
	if (rep->system_uuid.len != sizeof(uuid_t) ||
	    uuid_compare(rep->system_uuid.data, sb->system_uuid) != 0)
		return 0;
	for (size_t i = 0; i < rep->n_mark_ranks && i < rep->n_marks; i++)
		if (rep->mark_ranks[i] == sb->rank && rep->marks[i] > sb->epoch_ceiling)
			return rep->marks[i];
	return 0;
}

/* Ask a peer for its marks. The answer of an engine without a rank does not count, because that has
 * not read its storage yet, or has none. */
static void co_fn
peer_ask_once(struct peer *p, struct rpc_peer *to, uint64_t deadline_ns)
{
	struct rpc_call call = {.opc = OPC_ENG_PING, .deadline_ns = deadline_ns};
	struct vetting *v = p->e->vetting;
	Eng__PingRep *rep = NULL;

	if (rpc_call_send(p->e->ep, to, &call) == 0 && call.status == 0)
		rep = eng__ping_rep__unpack(NULL, call.reply_len, call.reply);
	if (rep != NULL) {
		v->missed = MAX(v->missed, mark_missed(p->e->sb, rep));
		p->answered = rep->rank != MGMT_RANK_NONE;
		eng__ping_rep__free_unpacked(rep, NULL);
	}
	rpc_call_fini(&call);
}

/* Ask a peer, twice if necessary. One that has not noticed this machine's restart sends its first
 * answer over the old connection. */
static void co_fn
peer_ask_run(void *arg)
{
	struct peer *p = arg;
	struct engine *e = p->e;
	struct vetting *v = e->vetting;
	uint64_t deadline_ns = xs_now_ns(e->sys) + ASK_PEER_MS * MS_NS;
	struct rpc_peer *to;

	if (rpc_peer_get(e->ep, p->uri, &to) == 0) {
		for (int i = 0; i < 2 && !p->answered && xs_now_ns(e->sys) < deadline_ns; i++)
			peer_ask_once(p, to, deadline_ns);
		rpc_peer_put(to);
	}
	p->asking = false;
	if (--v->asking_nr == 0)
		co_waitq_wake_all(&v->idle);
	if (v->missed > atomic_load(&e->epoch_ceiling) && !e->storage_passed)
		life_vetting_fail(e, v->missed);
	engine_helper_end(e);
}

static void
peers_ask(struct engine *e)
{
	list_for_each_entry (p, struct peer, link, &e->vetting->peers) {
		if (p->answered || p->asking)
			continue;
		p->asking = engine_helper(e, peer_ask_run, p) == 0;
		e->vetting->asking_nr += p->asking;
	}
}

/* Find or add a peer. NULL: there is no memory. */
static struct peer *
peer_get(struct engine *e, const char *uri)
{
	struct list *pos;
	struct peer *p;

	list_for_each (pos, &e->vetting->peers) {
		p = list_entry(pos, struct peer, link);
		if (strcmp(p->uri, uri) == 0)
			return p;
	}
	p = mem_calloc(1, sizeof(*p) + strlen(uri) + 1);
	if (p == NULL)
		return NULL;
	p->e = e;
	p->answered = strcmp(uri, e->uri) == 0;
	memcpy(p->uri, uri, strlen(uri));
	list_push_back(&e->vetting->peers, &p->link);
	return p;
}

/* List the engines to ask. An old replica may not know all of them, so the configured addresses
 * count too. */
static void co_fn
peers_find(struct engine *e)
{
	struct state *st = NULL;
	const char *uri;

	for (uint32_t i = 0; (uri = e->hints.replica_uri(i, e)) != NULL; i++)
		(void)peer_get(e, uri);
	if (replica_state(e->sys, e->conf.dir, &st) != 0)
		return;
	for (uint32_t i = 0; i < st->rank_nr; i++)
		(void)peer_get(e, st->ranks[i]->uri);
	state_destroy(st);
}

/* --- the replica --- */

static bool
is_on_trial(const struct engine *e)
{
	return e->vetting != NULL && e->mgmt != NULL && !atomic_load(&e->has_joined) &&
	       mgmt_raft_id(e->mgmt) == e->vetting->raft_id;
}

int co_fn
life_vetting_begin(struct engine *e)
{
	if (!mgmt_is_stored(e->sys, e->conf.dir))
		return 0;
	e->vetting = mem_new(struct vetting);
	if (e->vetting == NULL)
		return -DER_NOMEM;
	list_init(&e->vetting->peers);
	co_waitq_init(&e->vetting->idle);
	peers_find(e);
	peers_ask(e);
	while (e->vetting->asking_nr > 0)
		co_waitq_wait(&e->vetting->idle, 0);
	return 0;
}

/* A replica that an administrator has made the only one is not vetted, because that decision makes
 * it the valid one. */
void co_fn
life_vetting_started(struct engine *e)
{
	struct vetting *v = e->vetting;

	if (v == NULL || e->mgmt == NULL || v->started)
		return;
	v->started = true;
	v->raft_id = mgmt_is_alone(e->mgmt) ? 0 : mgmt_raft_id(e->mgmt);
	if (v->missed != 0)
		life_vetting_fail(e, v->missed);
}

void
life_vetting_ask(struct engine *e)
{
	if (is_on_trial(e))
		peers_ask(e);
}

bool
life_vetting_hears(const char *uri, void *engine)
{
	struct engine *e = engine;
	const struct peer *p;

	if (e->vetting == NULL || atomic_load(&e->has_joined) ||
	    (e->vetting->started && !is_on_trial(e)))
		return true;
	p = peer_get(e, uri);
	if (p != NULL && p->answered)
		return e->vetting->missed == 0;
	peers_ask(e);
	return false;
}

void co_fn
life_vetting_fail(struct engine *e, uint64_t mark)
{
	if (!is_on_trial(e))
		return;
	co_mutex_lock(&e->ms_start);
	if (is_on_trial(e)) {
		struct mgmt *old = e->mgmt;

		log_crit(
		    "the replica of the management service stored here is older than the others "
		    "know it; it does not vote, and they replace it. If they have no majority, "
		    "put the newer storage back, or run 'daos_server ms recover' where it is");
		e->mgmt = NULL;
		e->ms_revive_ns = 0;
		e->replica_outdated = true;
		if (mark > e->outdated_mark)
			life_note_outdated(e, mark);
		mgmt_stop(old);
	}
	co_mutex_unlock(&e->ms_start);
}

void
life_vetting_fini(struct engine *e)
{
	if (e->vetting == NULL)
		return;
	list_for_each_entry_safe (peer, struct peer, link, &e->vetting->peers)
		free(peer);
	free(e->vetting);
}
