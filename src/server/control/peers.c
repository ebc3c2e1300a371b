/*
 * Finds the other servers of the system, and their engines, while no management service can be
 * asked (peers.h).
 *
 * There is one request, "server-engines". Question and answer both describe their sender: its
 * address, whether its storage is a member of a system, and its engines and replicas. A server asks
 * those in mgmt_svc_replicas and those that the service named last, and merges the answers with the
 * questions that it has got lately. An answer also lists the replicas of recent callers, so two
 * servers that no list names find each other through a listed one. A system with another name is
 * ignored. A server with another key or system UUID counts as a member, but its engines are not
 * used.
 *
 * first    Only the first server of the list may form a system. The others keep calling it, so that
 *          it hears of an existing system within LISTEN_MS, even if it has lost its storage.
 * alone    The configuration suggests no other server, so the first one need not wait for calls.
 * met      The first server records the others in a file outside its storage. It asks them too
 *          while its storage is empty, because the list may name only itself.
 * votes    The system UUID that each listed server has stated last. They are asked for it every
 *          CHECK_MS, more often while they could turn out to be foreign in their majority, and at
 *          once when a caller turns out to be foreign.
 * crowded  A server with CROWD_NR recent callers says so, and they then pause for PAUSE_CROWDED_MS.
 *          Otherwise the pause between searches doubles from PAUSE_MIN_MS to PAUSE_MAX_MS.
 */
#define LOG_FACILITY "control"
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include <daos_errno.h>

#include "base/os/compat.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/control/http.h"
#include "toolkit/control/met.h"
#include "runtime/os_clock.h"
#include "server/control/certs/identity.h"
#include "server/control/peers.h"

enum {
	ASK_MS = 1000,
	PAUSE_MIN_MS = 50,
	PAUSE_MAX_MS = 500,
	PAUSE_CROWDED_MS = 4000,
	CROWD_NR = 32, /* callers at which a server asks them to call less often */
	LISTEN_MS = ASK_MS + PAUSE_MAX_MS + 100,
	CALLER_FRESH_MS = 3 * PAUSE_CROWDED_MS,
	CALLERS_KEPT = 4096,
	QUIET_MS = 60000,
	CHECK_MS = 60000,
	CHECK_UNSURE_MS = 2000,
};

struct peers {
	const struct server_conf *conf;
	json_t *listed; /* mgmt_svc_replicas without this server */
	_Atomic bool first;
	bool first_unless_answered; /* the first entry is this host with another port */
	bool has_entry;             /* some entry is this host with its port */
	bool alone;                 /* nothing in the configuration suggests other servers */
	uint64_t since_ms;
	json_t *(*describe)(void *arg);
	void (*voted)(void *arg);
	void *describe_arg;
	pthread_t thread;
	const char *met_file;

	pthread_mutex_t met_lock; /* held while met_file is written; guards `met` */
	json_t *met;

	pthread_mutex_t lock; /* guards all fields below */
	pthread_cond_t changed;
	json_t *servers;
	json_t *callers; /* by address: the last question of each */
	struct peers_view known;
	/* For each server in `listed`, the system UUID that it has stated last, or null. */
	uuid_t *votes;
	uint64_t check_ms; /* when the listed servers are asked for that next */
	bool has_checked;
	bool crowded;
	bool ending;
	bool calls_first;
	void (*found)(const struct peers_view *view, void *arg);
	void *found_arg;
};

/* Add up to max_nr of a JSON array to a list of PEERS_URI_MAX addresses. */
static void
uris_add(char list[][RPC_URI_MAX], uint32_t *nr, const json_t *uris, size_t max_nr)
{
	for (size_t i = 0; i < json_array_size(uris) && i < max_nr && *nr < PEERS_URI_MAX; i++) {
		const char *uri = json_string_value(json_array_get(uris, i));
		uint32_t k = 0;

		while (uri != NULL && k < *nr && strcmp(list[k], uri) != 0)
			k++;
		if (uri != NULL && k == *nr)
			snprintf(list[(*nr)++], RPC_URI_MAX, "%s", uri);
	}
}

/* Add a server's addresses to the view: two of its engines, so that the list spans several servers,
 * and all its replicas. */
static void
engines_add(struct peers_view *view, const json_t *server)
{
	uris_add(view->uris, &view->nr, json_object_get(server, "uris"), 2);
	uris_add(view->replicas, &view->replica_nr, json_object_get(server, "replicas"), SIZE_MAX);
	view->features |= json_u64(server, "features");
	view->has_older |= json_object_get(server, "features") == NULL;
}

static json_t *
self_of(const struct peers *peers)
{
	const struct identity *id = peers->conf->identity;
	json_t *self =
	    peers->describe != NULL ? peers->describe(peers->describe_arg) : json_object();

	json_object_set_new(self, "system", json_string(peers->conf->name));
	json_object_set_new(self, "key_check", json_string(id != NULL ? id->key_check : ""));
	return self;
}

/* Returns false, and a null UUID, if the server has no system or does not state it. */
static bool
system_of(const json_t *server, uuid_t ret_uuid)
{
	uuid_clear(ret_uuid);
	return uuid_parse(json_str(server, "uuid"), ret_uuid) == 0 && !uuid_is_null(ret_uuid);
}

static bool
is_foreign(const json_t *server, const json_t *self)
{
	uuid_t theirs, ours;

	return system_of(server, theirs) && system_of(self, ours) &&
	       uuid_compare(theirs, ours) != 0;
}

/* --- the servers that were met --- */

/* Replace the list of the servers that were met, and write it to its file. This takes over the
 * reference to addrs. */
static void
met_set_locked(struct peers *peers, json_t *addrs)
{
	if (!json_equal(addrs, peers->met))
		met_write(peers->met_file, addrs);
	json_decref(peers->met);
	peers->met = addrs;
}

/* Record these addresses as servers that were met, if this is the first server. With `all`, they
 * replace the list. */
static void
met_add(struct peers *peers, const json_t *self, const json_t *addrs, bool all)
{
	json_t *met;

	if (!peers->first || !json_is_true(json_object_get(self, "member")))
		return;
	pthread_mutex_lock(&peers->met_lock);
	met = all ? json_array() : json_deep_copy(peers->met);
	for (size_t i = 0; i < json_array_size(addrs) && json_array_size(met) < MET_MAX; i++) {
		const json_t *addr = json_array_get(addrs, i);

		if (json_is_string(addr) && !json_equal(addr, json_object_get(self, "addr")) &&
		    !json_array_has(met, addr))
			json_array_append_new(met, json_deep_copy(addr));
	}
	met_set_locked(peers, met);
	pthread_mutex_unlock(&peers->met_lock);
}

void
peers_forget(struct peers *peers)
{
	pthread_mutex_lock(&peers->met_lock);
	met_set_locked(peers, json_array());
	pthread_mutex_unlock(&peers->met_lock);
}

/* --- being asked --- */

/* Add the engines of the members that have called lately to the view. Returns how many have. */
static uint32_t
callers_add_locked(const struct peers *peers, struct peers_view *view)
{
	uint32_t fresh_nr = 0;
	const char *addr;
	json_t *caller;

	json_object_foreach (peers->callers, addr, caller) {
		uint64_t at_ms = json_integer_value(json_object_get(caller, "at_ms"));

		if (!json_is_true(json_object_get(caller, "member")))
			continue;
		if (view->member[0] == '\0')
			snprintf(view->member, sizeof(view->member), "%s", addr);
		if (monotonic_ms() - at_ms > CALLER_FRESH_MS)
			continue;
		engines_add(view, caller);
		fresh_nr++;
	}
	return fresh_nr;
}

/* A caller that is no member is noted too, because a recovery needs those that are being restored
 * from their drives. */
static void
caller_note_locked(struct peers *peers, const json_t *self, const json_t *question)
{
	const char *addr = json_string_value(json_object_get(question, "addr"));
	json_t *caller;

	if (addr == NULL ||
	    json_equal(json_object_get(question, "addr"), json_object_get(self, "addr")) ||
	    !json_equal(json_object_get(question, "system"), json_object_get(self, "system")))
		return;
	if (is_foreign(question, self) &&
	    !json_equal(json_object_get(json_object_get(peers->callers, addr), "uuid"),
			json_object_get(question, "uuid"))) {
		peers->check_ms = 0;
		pthread_cond_broadcast(&peers->changed);
	}
	json_object_del(peers->callers, addr);
	if (json_object_size(peers->callers) >= CALLERS_KEPT)
		return;
	caller = json_equal(json_object_get(question, "key_check"),
			    json_object_get(self, "key_check")) &&
			 !is_foreign(question, self)
		     ? json_deep_copy(question)
		     : json_pack("{s:O*,s:s}", "member", json_object_get(question, "member"),
				 "uuid", json_str(question, "uuid"));
	json_object_set_new(caller, "at_ms", json_integer((json_int_t)monotonic_ms()));
	json_object_set_new(peers->callers, addr, caller);
}

json_t *
peers_answer(struct peers *peers, const json_t *question)
{
	json_t *self = self_of(peers), *replicas = json_array();
	struct peers_view view = {.nr = 0};
	bool crowded;

	if (json_equal(json_object_get(question, "system"), json_object_get(self, "system"))) {
		json_auto_t *caller = json_pack("[O?]", json_object_get(question, "addr"));

		met_add(peers, self, caller, false);
	}
	engines_add(&view, self);
	pthread_mutex_lock(&peers->lock);
	caller_note_locked(peers, self, question);
	crowded = callers_add_locked(peers, &view) >= CROWD_NR;
	pthread_mutex_unlock(&peers->lock);
	for (uint32_t i = 0; i < view.replica_nr; i++)
		json_array_append_new(replicas, json_string(view.replicas[i]));
	json_object_set_new(self, "replicas", replicas);
	json_object_set_new(self, "crowded", json_boolean(crowded));
	return self;
}

void
peers_on_describe(struct peers *peers, json_t *(*describe)(void *arg), void (*voted)(void *arg),
		  void *arg)
{
	peers->describe = describe;
	peers->voted = voted;
	peers->describe_arg = arg;
	peers_check(peers);
}

uint32_t
peers_listen_ms(const struct peers *peers)
{
	uint64_t age_ms = monotonic_ms() - peers->since_ms;

	return peers->alone || age_ms >= LISTEN_MS ? 0 : (uint32_t)(LISTEN_MS - age_ms);
}

/* --- asking --- */

static void
answer_take(const struct peers *peers, const struct http_answer *a, const json_t *self,
	    struct peers_view *known)
{
	const char *check = json_string_value(json_object_get(a->response, "key_check"));
	const struct identity *id = peers->conf->identity;

	if (a->rc != 0) {
		log_every(QUIET_MS, LOG_LVL_NOTE, "server %s", a->err);
		if (known->silent[0] == '\0')
			snprintf(known->silent, sizeof(known->silent), "%s", a->host);
		return;
	}
	if (strcmp(a->system, peers->conf->name) != 0) {
		log_every(QUIET_MS, LOG_LVL_ERR,
			  "server %s belongs to system '%s', not to '%s'; check the key 'name'",
			  a->host, a->system, peers->conf->name);
		return;
	}
	if (json_is_true(json_object_get(a->response, "member")) && known->member[0] == '\0')
		snprintf(known->member, sizeof(known->member), "%s", a->host);
	if (id != NULL && (check == NULL || strcmp(check, id->key_check) != 0)) {
		log_every(
		    QUIET_MS, LOG_LVL_ERR,
		    "%s: server %s has another key; copy the same server.key and server.crt to "
		    "all servers",
		    peers->conf->transport_config->key, a->host);
		return;
	}
	if (!is_foreign(a->response, self))
		engines_add(known, a->response);
}

static json_t *
hosts_to_ask(struct peers *peers, const json_t *self)
{
	json_t *hosts = json_deep_copy(peers->listed);
	json_auto_t *servers = peers_servers(peers);

	json_array_extend(hosts, servers);
	if (json_is_true(json_object_get(self, "member")))
		return hosts;
	pthread_mutex_lock(&peers->met_lock);
	for (size_t i = 0; i < json_array_size(peers->met); i++)
		json_array_append_new(hosts, json_deep_copy(json_array_get(peers->met, i)));
	pthread_mutex_unlock(&peers->met_lock);
	return hosts;
}

static bool
is_another_server(const struct peers *peers, const struct http_answer *a, const json_t *self)
{
	return a->rc == 0 && strcmp(a->system, peers->conf->name) == 0 &&
	       !json_equal(json_object_get(a->response, "addr"), json_object_get(self, "addr"));
}

/* Take the answers of the listed servers. One that is silent, or whose engines are starting, keeps
 * its vote. Returns how many are not foreign; those of release 9 state no system. */
static uint32_t
votes_take(struct peers *peers, const struct http_answer *answers, const json_t *self)
{
	uint32_t own_nr = 0;

	pthread_mutex_lock(&peers->lock);
	for (size_t i = 0; i < json_array_size(peers->listed); i++) {
		const json_t *server = answers[i].response;
		uuid_t uuid;

		if (!is_another_server(peers, &answers[i], self))
			continue;
		if (system_of(server, uuid) || !json_is_true(json_object_get(server, "member")))
			uuid_copy(peers->votes[i], uuid);
		if (is_foreign(server, self))
			log_every(QUIET_MS, LOG_LVL_ERR,
				  "server %s belongs to another system of the same name; check "
				  "mgmt_svc_replicas on both servers",
				  answers[i].host);
		else
			own_nr += !uuid_is_null(uuid) || json_object_get(server, "uuid") == NULL;
	}
	pthread_mutex_unlock(&peers->lock);
	if (peers->voted != NULL)
		peers->voted(peers->describe_arg);
	return own_nr;
}

/* Ask the hosts, which begin with the listed ones. Returns their answers, or NULL. */
static struct http_answer *
hosts_ask(struct peers *peers, const json_t *hosts, const json_t *self)
{
	size_t nr = json_array_size(hosts);
	struct http_answer *answers = nr > 0 ? mem_calloc(nr, sizeof(*answers)) : NULL;

	if (answers == NULL)
		return NULL;
	for (size_t i = 0; i < nr; i++)
		answers[i].host = json_string_value(json_array_get(hosts, i));
	http_call(answers, nr, *peers->conf->port, "server-engines", self, ASK_MS);
	if (peers->first_unless_answered && is_another_server(peers, &answers[0], self))
		peers->first = false;
	return answers;
}

/* Ask the listed servers for their system. Returns the time until the next check. */
static uint32_t
votes_check(struct peers *peers)
{
	json_auto_t *self = self_of(peers);
	struct http_answer *answers = hosts_ask(peers, peers->listed, self);
	uint32_t own_nr = peers_is_listed(peers);
	uuid_t system;

	if (answers != NULL)
		own_nr += votes_take(peers, answers, self);
	for (size_t i = 0; answers != NULL && i < json_array_size(peers->listed); i++)
		json_decref(answers[i].response);
	free(answers);
	return system_of(self, system) && 2 * own_nr < peers->conf->mgmt_svc_replicas_count
		   ? CHECK_UNSURE_MS
		   : CHECK_MS;
}

void
peers_check(struct peers *peers)
{
	pthread_mutex_lock(&peers->lock);
	peers->check_ms = 0;
	pthread_cond_broadcast(&peers->changed);
	pthread_mutex_unlock(&peers->lock);
}

void
peers_await_check(struct peers *peers)
{
	pthread_mutex_lock(&peers->lock);
	while (!peers->has_checked && !peers->ending)
		pthread_cond_wait(&peers->changed, &peers->lock);
	pthread_mutex_unlock(&peers->lock);
}

struct peers_votes
peers_votes(struct peers *peers, const uuid_t system)
{
	struct peers_votes votes = {0};

	pthread_mutex_lock(&peers->lock);
	for (size_t i = 0; i < json_array_size(peers->listed); i++) {
		if (uuid_compare(peers->votes[i], system) == 0)
			votes.own_nr++;
		else if (!uuid_is_null(peers->votes[i]) && votes.foreign_nr++ == 0)
			votes.foreign = json_string_value(json_array_get(peers->listed, i));
	}
	pthread_mutex_unlock(&peers->lock);
	return votes;
}

void
peers_ask(struct peers *peers)
{
	json_auto_t *self = self_of(peers), *hosts = hosts_to_ask(peers, self);
	struct http_answer *answers = hosts_ask(peers, hosts, self);
	struct peers_view known = {.nr = 0};
	bool crowded = false;

	if (answers != NULL)
		(void)votes_take(peers, answers, self);
	for (size_t i = 0; answers != NULL && i < json_array_size(hosts); i++) {
		answer_take(peers, &answers[i], self, &known);
		crowded |= json_is_true(json_object_get(answers[i].response, "crowded"));
		json_decref(answers[i].response);
	}
	uris_add(known.replicas, &known.replica_nr, json_object_get(self, "replicas"), SIZE_MAX);
	pthread_mutex_lock(&peers->lock);
	peers->known = known;
	peers->crowded = crowded;
	pthread_mutex_unlock(&peers->lock);
	free(answers);
}

static void
pause_locked(struct peers *peers, uint32_t ms)
{
	struct timespec until = os_clock_after(CLOCK_MONOTONIC, ms * MS_NS);

	pthread_cond_timedwait(&peers->changed, &peers->lock, &until);
}

/* Call the first server of the list, only so that the question tells it that a system exists. */
static void
first_call(struct peers *peers)
{
	struct http_answer a = {.host = json_string_value(json_array_get(peers->listed, 0))};
	json_auto_t *self = self_of(peers);

	http_call(&a, 1, *peers->conf->port, "server-engines", self, ASK_MS);
	json_decref(a.response);
}

static void *
search(void *arg)
{
	struct peers *peers = arg;
	uint32_t pause_ms = PAUSE_MIN_MS;

	pthread_mutex_lock(&peers->lock);
	while (!peers->ending) {
		void (*found)(const struct peers_view *view, void *arg) = peers->found;
		void *found_arg = peers->found_arg;
		const uint64_t now_ms = monotonic_ms();
		struct peers_view known;

		if (now_ms >= peers->check_ms) {
			uint64_t next_ms;

			peers->check_ms = UINT64_MAX;
			pthread_mutex_unlock(&peers->lock);
			next_ms = votes_check(peers) + monotonic_ms();
			pthread_mutex_lock(&peers->lock);
			peers->check_ms = MIN(peers->check_ms, next_ms);
			peers->has_checked = true;
			pthread_cond_broadcast(&peers->changed);
			continue;
		}
		if (found == NULL && peers->calls_first) {
			pthread_mutex_unlock(&peers->lock);
			first_call(peers);
			pthread_mutex_lock(&peers->lock);
			if (!peers->ending && peers->found == NULL)
				pause_locked(peers, PAUSE_MAX_MS);
			pause_ms = PAUSE_MIN_MS;
			continue;
		}
		if (found == NULL) {
			pause_ms = PAUSE_MIN_MS;
			pause_locked(peers, MIN(peers->check_ms - now_ms, CHECK_MS));
			continue;
		}
		pthread_mutex_unlock(&peers->lock);
		peers_ask(peers);
		peers_view(peers, &known);
		if (known.nr + known.replica_nr > 0)
			found(&known, found_arg);
		pthread_mutex_lock(&peers->lock);
		if (!peers->ending)
			pause_locked(peers, peers->crowded ? PAUSE_CROWDED_MS : pause_ms);
		pause_ms = pause_ms * 2 < PAUSE_MAX_MS ? pause_ms * 2 : PAUSE_MAX_MS;
	}
	pthread_mutex_unlock(&peers->lock);
	return NULL;
}

void
peers_search(struct peers *peers, void (*found)(const struct peers_view *view, void *arg),
	     void *arg)
{
	pthread_mutex_lock(&peers->lock);
	if (peers->found != found)
		pthread_cond_broadcast(&peers->changed);
	peers->found = found;
	peers->found_arg = arg;
	pthread_mutex_unlock(&peers->lock);
}

void
peers_call_first(struct peers *peers, bool on)
{
	on = on && !peers->first && json_array_size(peers->listed) > 0;
	pthread_mutex_lock(&peers->lock);
	if (on && !peers->calls_first)
		pthread_cond_broadcast(&peers->changed);
	peers->calls_first = on;
	pthread_mutex_unlock(&peers->lock);
}

/* --- what is known --- */

bool
peers_first(const struct peers *peers)
{
	return peers->first;
}

bool
peers_is_listed(const struct peers *peers)
{
	return peers->has_entry || peers->first;
}

void
peers_view(struct peers *peers, struct peers_view *ret_view)
{
	pthread_mutex_lock(&peers->lock);
	*ret_view = peers->known;
	callers_add_locked(peers, ret_view);
	pthread_mutex_unlock(&peers->lock);
}

void
peers_set_servers(struct peers *peers, const json_t *servers)
{
	json_auto_t *self = self_of(peers);

	met_add(peers, self, servers, true);
	pthread_mutex_lock(&peers->lock);
	json_decref(peers->servers);
	peers->servers = json_deep_copy(servers);
	pthread_mutex_unlock(&peers->lock);
}

json_t *
peers_servers(struct peers *peers)
{
	json_t *servers;

	pthread_mutex_lock(&peers->lock);
	servers = peers->servers != NULL ? json_deep_copy(peers->servers) : json_array();
	pthread_mutex_unlock(&peers->lock);
	return servers;
}

json_t *
peers_callers(struct peers *peers)
{
	json_t *addrs = json_array(), *caller;
	const char *addr;

	pthread_mutex_lock(&peers->lock);
	json_object_foreach (peers->callers, addr, caller) {
		json_array_append_new(addrs, json_string(addr));
	}
	pthread_mutex_unlock(&peers->lock);
	return addrs;
}

/* --- life --- */

enum relation { OTHER_HOST, THIS_HOST, THIS_HOST_AND_PORT };

static enum relation
relation_to(const struct server_conf *conf, const char *host)
{
	char name[HOST_NAME_LEN];
	uint16_t port = *conf->port;

	if (!host_split(host, name, &port) || !host_is_local(name))
		return OTHER_HOST;
	return port == *conf->port ? THIS_HOST_AND_PORT : THIS_HOST;
}

/* Find this server in mgmt_svc_replicas, and put the other entries into peers->listed. A server
 * without an entry of its own may be meant by a first entry that differs only by the port. It is
 * not if another server answers there. */
static int
list_sort(struct peers *peers)
{
	const struct server_conf *conf = peers->conf;
	unsigned nr = conf->mgmt_svc_replicas_count;
	enum relation *relations = mem_calloc(nr + 1, sizeof(*relations));
	bool has_entry = false;

	if (relations == NULL)
		return -DER_NOMEM;
	for (unsigned i = 0; i < nr; i++) {
		relations[i] = relation_to(conf, conf->mgmt_svc_replicas[i]);
		has_entry |= relations[i] == THIS_HOST_AND_PORT;
	}
	peers->has_entry = has_entry;
	peers->alone = conf->api_iface == NULL && nr <= 1 &&
		       (nr == 0 || strchr(conf->mgmt_svc_replicas[0], ':') == NULL);
	peers->first_unless_answered = nr > 0 && !has_entry && relations[0] == THIS_HOST;
	peers->first =
	    nr == 0 || relations[0] == THIS_HOST_AND_PORT || peers->first_unless_answered;
	for (unsigned i = 0; i < nr; i++)
		if (relations[i] != THIS_HOST_AND_PORT)
			json_array_append_new(peers->listed,
					      json_string(conf->mgmt_svc_replicas[i]));
	free(relations);
	return 0;
}

int
peers_create(const struct server_conf *conf, struct peers **ret_peers)
{
	struct peers *peers = mem_new(struct peers);

	if (peers == NULL)
		return -DER_NOMEM;
	peers->conf = conf;
	peers->since_ms = monotonic_ms();
	peers->listed = json_array();
	peers->callers = json_object();
	peers->votes = mem_calloc(conf->mgmt_svc_replicas_count + 1, sizeof(*peers->votes));
	peers->check_ms = UINT64_MAX;
	peers->met_file = conf_path(conf->file);
	peers->met = met_read(peers->met_file);
	pthread_mutex_init(&peers->met_lock, NULL);
	pthread_mutex_init(&peers->lock, NULL);
	cond_init_monotonic(&peers->changed);
	if (peers->listed == NULL || peers->votes == NULL || list_sort(peers) != 0 ||
	    pthread_create(&peers->thread, NULL, search, peers) != 0) {
		json_decref(peers->listed);
		json_decref(peers->met);
		json_decref(peers->callers);
		free(peers->votes);
		free(peers);
		return -DER_NOMEM;
	}
	*ret_peers = peers;
	return 0;
}

void
peers_destroy(struct peers *peers)
{
	if (peers == NULL)
		return;
	pthread_mutex_lock(&peers->lock);
	peers->ending = true;
	pthread_cond_broadcast(&peers->changed);
	pthread_mutex_unlock(&peers->lock);
	pthread_join(peers->thread, NULL);
	json_decref(peers->listed);
	json_decref(peers->met);
	json_decref(peers->servers);
	json_decref(peers->callers);
	free(peers->votes);
	free(peers);
}
