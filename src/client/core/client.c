/*
 * The client: where the system is, the handles, the contexts.
 *
 * Attaching is lazy. daos_init() makes a client and touches nothing outside the process; the first
 * call that needs the system asks the agent for the addresses of the management service and the
 * network provider, and opens the network.
 *
 * Each thread remembers the context of its blocking calls. It belongs to the client, the thread
 * keeps only its address together with the client's serial number, so a client may be destroyed
 * while other threads still remember contexts of it: they notice by the number. When a thread ends
 * its context goes to the client's idle list for the next one.
 */
#define LOG_FACILITY "client"

#include <assert.h>
#include <ctype.h>
#include <grp.h>
#include <net/if.h>
#include <openssl/crypto.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/core/client.h"
#include "client/core/client_internal.h"
#include "client/core/clock.h"
#include "client/core/agent.h"
#include "client/core/locks.h"
#include "client/lib/interfaces.h"
#include "base/duration.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread_shard.h"
#include "net/fabric/carrier.h"
#include "net/rpc/net_join.h"
#include "proto/security/credential.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "runtime/fork_gen.h"
#include "runtime/workers.h"

enum { CLIENT_URI_MAX = MS_URI_MAX, GONE_S = 60, GONE_MIN_S = 5, GONE_MAX_S = 86400 };
enum { OTHER_NET_MAX = CLIENT_NET_MAX - 1 };
#define SAY_SILENT_NS 10000000000ull
#define ASK_AGENT_NS  1000000000ull

struct client {
	struct env *env;
	struct env real_env; /* used unless the creator gave one */
	uint64_t serial;     /* unlike every other client's of this process */
	struct list live_link;
	uint64_t op_timeout_ns;
	uint64_t patience_ns;
	uint32_t worker_max;
	struct ms_silence silence;
	_Atomic uint64_t said_ns;    /* when the log last named who of the service is silent */
	_Atomic uint64_t agent_ns;   /* when the agent was last asked for new addresses */
	_Atomic uint64_t evicted_ns; /* when it last told of a handle that was evicted */
	bool (*give_up)(void);       /* NULL: never */
	struct handle_tbl *handles;
	uint32_t window_pieces;
	const struct hold_ops *hold_ops; /* NULL: handles have no lease */
	void *hold_arg;
	char before[CACHE_LINE]; /* every reply changes the clock, and every call reads the rest */
	_Atomic uint64_t hlc;
	char behind[CACHE_LINE];
	_Atomic uint64_t round_trip_ns;
	struct client_time time;

	pthread_mutex_t lock; /* all below */
	_Atomic bool attached;
	bool is_static; /* was given the addresses, asks no agent */
	char *system;   /* NULL = any */
	char *user, *group;
	const struct mac_key *agent_key;
	Mgmt__AttachInfoRep *info;
	uint32_t system_tag; /* of the agent's last answer */
	uint32_t uri_nr;
	char *uris[CLIENT_URI_MAX];
	uint32_t uri_ranks[CLIENT_URI_MAX]; /* MGMT_RANK_NONE: not known */
	struct net *net;
	bool net_owned;
	uint32_t net_fork_gen;
	struct net *other_nets[OTHER_NET_MAX];        /* dc_use_all_interfaces() */
	char interfaces[CLIENT_NET_MAX][IF_NAMESIZE]; /* of the first network and of those */
	_Atomic uint32_t other_net_nr, net_turn;
	struct list ctxs; /* all */
	struct ctx
	    *sim_ctx; /* of the simulator's one thread, which may have thousands of clients */
	uint32_t idle_nr;
	uint32_t idle_max;
	struct ctx **idle;  /* contexts that no thread remembers */
	struct ctx *shared; /* of events without a queue */
};

/* --- the default client --- */

/* What the public functions, which carry no context, refer to. */
static _Atomic(struct client *) default_client;

struct client *
client_default(void)
{
	return atomic_load_explicit(&default_client, memory_order_acquire);
}

struct client *
client_set_default(struct client *client)
{
	return atomic_exchange(&default_client, client);
}

/* --- creation --- */

/*
 * The clients that live, so that an ending thread can find out whether the one it remembers does.
 * The serial number tells a client from a destroyed one at the same address.
 */
static pthread_mutex_t live_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list live_clients = LIST_INIT(live_clients);
static uint64_t live_serial;

static uint32_t
uri_find_locked(const struct client *client, const char *uri)
{
	uint32_t i = 0;

	while (i < client->uri_nr && strcmp(client->uris[i], uri) != 0)
		i++;
	return i;
}

static int
client_learn_locked(struct client *client, const char *uri, uint32_t rank)
{
	uint32_t i = uri_find_locked(client, uri);

	if (i == CLIENT_URI_MAX || uri[0] == '\0')
		return 0;
	if (i == client->uri_nr) {
		client->uris[i] = mem_strdup(uri);
		if (client->uris[i] == NULL)
			return -DER_NOMEM;
		client->uri_nr++;
	}
	client->uri_ranks[i] = rank;
	return 0;
}

void
client_learn_rank(struct client *client, const char *uri, uint32_t rank)
{
	pthread_mutex_lock(&client->lock);
	client_learn_locked(client, uri, rank);
	pthread_mutex_unlock(&client->lock);
}

/* No thread is in the middle of a change when the process forks: the child has its locks free and
 * its lists whole. */
static void
fork_prepare(void)
{
	pthread_mutex_lock(&live_lock);
	list_for_each_entry (client, struct client, live_link, &live_clients)
		pthread_mutex_lock(&client->lock);
	locks_take_all();
}

static void
fork_over(void)
{
	locks_release_all();
	list_for_each_entry (client, struct client, live_link, &live_clients)
		pthread_mutex_unlock(&client->lock);
	pthread_mutex_unlock(&live_lock);
}

static void
fork_watch(void)
{
	pthread_atfork(fork_prepare, fork_over, fork_over);
}

static pthread_once_t fork_once = PTHREAD_ONCE_INIT;

/* A copy of s, which may be NULL. */
static int
dup_opt(const char *s, char **ret_copy)
{
	if (s == NULL)
		return 0;
	*ret_copy = mem_strdup(s);
	return *ret_copy == NULL ? -DER_NOMEM : 0;
}

static int
client_set_static(struct client *client, const struct client_conf *conf)
{
	uint32_t i;
	int rc;

	client->is_static = true;
	client->agent_key = conf->agent_key;
	rc = dup_opt(conf->system, &client->system);
	if (rc == 0)
		rc = dup_opt(conf->user, &client->user);
	if (rc == 0)
		rc = dup_opt(conf->group, &client->group);
	for (i = 0; rc == 0 && i < conf->ms_uri_nr; i++)
		rc = client_learn_locked(client, conf->ms_uris[i], MGMT_RANK_NONE);
	return rc;
}

/* Read a time such as 90 or 5m from the environment. *seconds stays as it is if there is none. */
static int
seconds_get(const char *name, double least, double most, double *seconds)
{
	const char *text = getenv(name);

	if (text == NULL || text[0] == '\0')
		return 0;
	*seconds = duration_seconds(text);
	if (*seconds >= least && *seconds <= most)
		return 0;
	log_err("%s='%s' is not a time from %.0f to %.0f seconds; write one such as 90 or 5m", name,
		text, least, most);
	return -DER_INVAL;
}

/* $CRT_TIMEOUT only lengthens the wait: DAOS repeats a request that has timed out. */
static int
timeouts_read(struct client *client)
{
	double silence_s = 0, op_s = -1;
	int rc = seconds_get("CRT_TIMEOUT", 0, UINT32_MAX, &silence_s);

	silence_s = MIN(MAX(silence_s, GONE_S), GONE_MAX_S);
	if (rc == 0)
		rc = seconds_get("DAOS_SILENCE_TIMEOUT", GONE_MIN_S, GONE_MAX_S, &silence_s);
	if (rc == 0)
		rc = seconds_get("DAOS_OP_TIMEOUT", 0, UINT32_MAX, &op_s);
	if (rc != 0)
		return rc;
	client->op_timeout_ns = (uint64_t)(MAX(op_s, 0) * 1e9);
	client->patience_ns = op_s == 0 ? UINT64_MAX : (uint64_t)(MAX(silence_s, op_s) * 1e9);
	return 0;
}

static int
worker_max_read(struct client *client)
{
	const char *text = getenv("DAOS_WORKER_THREADS");
	unsigned long nr;
	char *end;

	client->worker_max = WORKERS_AUTO;
	if (text == NULL || text[0] == '\0')
		return 0;
	nr = strtoul(text, &end, 10);
	client->worker_max = (uint32_t)nr;
	if (isdigit((unsigned char)text[0]) && *end == '\0' && nr <= WORKERS_MAX)
		return 0;
	log_err("DAOS_WORKER_THREADS='%s' is not a number from 0 to %u; correct it, or unset it",
		text, WORKERS_MAX);
	return -DER_INVAL;
}

uint32_t
client_worker_max(const struct client *client)
{
	return client->worker_max;
}

int
client_create(const struct client_conf *conf, struct client **ret_client)
{
	struct client *client = mem_new(struct client);
	int rc;

	if (client == NULL)
		return -DER_NOMEM;
	pthread_once(&fork_once, fork_watch);
	(void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT,
				  NULL); /* programs also call us during exit() */
	pthread_mutex_init(&client->lock, NULL);
	list_init(&client->ctxs);
	client->env = conf->env;
	if (client->env == NULL) {
		env_init_real(&client->real_env);
		client->env = &client->real_env;
	}
	pthread_mutex_lock(&live_lock);
	client->serial = ++live_serial;
	list_push_back(&live_clients, &client->live_link);
	pthread_mutex_unlock(&live_lock);
	client->window_pieces = conf->window_pieces;
	client->hold_ops = conf->ms_uri_nr > 0 ? conf->hold_ops : &agent_hold_ops;
	client->hold_arg = conf->hold_arg;
	client->net = conf->net;
	client->net_fork_gen = fork_gen();
	rc = handle_tbl_create((uint32_t)env_rand_u64(client->env), &client->handles);
	if (rc == 0)
		rc = timeouts_read(client);
	if (rc == 0)
		rc = worker_max_read(client);
	if (rc == 0 && conf->ms_uri_nr > 0)
		rc = client_set_static(client, conf);
	if (rc != 0) {
		client_destroy(client);
		return rc;
	}
	*ret_client = client;
	return 0;
}

bool
client_is_in_call(struct client *client)
{
	bool found = false;

	pthread_mutex_lock(&client->lock);
	list_for_each_entry (ctx, struct ctx, link, &client->ctxs)
		found |= ctx_is_driven(ctx);
	pthread_mutex_unlock(&client->lock);
	return found;
}

void
client_destroy(struct client *client)
{
	uint32_t i;

	if (client == NULL)
		return;
	pthread_mutex_lock(&live_lock);
	list_del(&client->live_link);
	pthread_mutex_unlock(&live_lock);
	list_for_each_entry (ctx, struct ctx, link, &client->ctxs) { /* operations hold handles */
		ctx_end_left(ctx);
		ctx_end_ops(ctx);
	}
	handle_tbl_destroy(client->handles);
	while (!list_empty(&client->ctxs))
		ctx_destroy(list_first(&client->ctxs, struct ctx, link));
	while (client->other_net_nr > 0)
		net_close(client->other_nets[--client->other_net_nr]);
	if (client->net_owned && client->net_fork_gen == fork_gen())
		net_close(client->net);
	mgmt__attach_info_rep__free_unpacked(client->info, NULL);
	for (i = 0; i < client->uri_nr; i++)
		free(client->uris[i]);
	free(client->idle);
	free(client->system);
	free(client->user);
	free(client->group);
	pthread_mutex_destroy(&client->lock);
	free(client);
}

uint32_t
client_window_pieces(const struct client *client)
{
	return client->window_pieces;
}

struct env *
client_env(const struct client *client)
{
	return client->env;
}

struct handle_tbl *
client_handles(struct client *client)
{
	return client != NULL ? client->handles : NULL;
}

struct client_time *
client_time(struct client *client)
{
	return &client->time;
}

uint64_t
client_hlc(const struct client *client)
{
	return atomic_load_explicit(&client->hlc, memory_order_relaxed);
}

void
client_hlc_note(struct client *client, uint64_t hlc)
{
	uint64_t old = atomic_load_explicit(&client->hlc, memory_order_relaxed);

	while (hlc > old &&
	       !atomic_compare_exchange_weak_explicit(&client->hlc, &old, hlc, memory_order_relaxed,
						      memory_order_relaxed))
		;
}

uint64_t
client_round_trip_ns(const struct client *client)
{
	return atomic_load_explicit(&client->round_trip_ns, memory_order_relaxed);
}

/* A queue can only add to the time, so the estimate falls fast and rises slowly. It ignores small
 * differences, because all threads share it. */
void
client_round_trip_note(struct client *client, uint64_t ns)
{
	const uint64_t old = client_round_trip_ns(client);

	if (old != 0 && ns > old - old / 4 && ns < old + old / 2)
		return;
	ns = old == 0 ? ns : ns < old ? (old + ns) / 2 : old + old / 8 + 1;
	atomic_store_explicit(&client->round_trip_ns, ns, memory_order_relaxed);
}

uint64_t
client_op_timeout_ns(const struct client *client)
{
	return client->op_timeout_ns;
}

/* --- the management service, when it does not answer --- */

uint64_t
client_patience_ns(const struct client *client)
{
	return client->patience_ns;
}

void
client_wait_without_limit(struct client *client)
{
	pthread_mutex_lock(&client->lock);
	client->op_timeout_ns = 0;
	client->patience_ns = UINT64_MAX;
	list_for_each_entry (ctx, struct ctx, link, &client->ctxs)
		if (ctx->ms != NULL)
			ms_conn_give_up_after(ctx->ms, &client->silence, client->patience_ns);
	pthread_mutex_unlock(&client->lock);
}

bool
client_service_gone(const struct client *client)
{
	return ms_silent_for(&client->silence, env_mono_ns(client->env), client->patience_ns);
}

void
client_service_there(struct client *client)
{
	ms_silence_over(&client->silence);
}

static uint32_t
rank_of_uri(void *arg, const char *uri)
{
	struct client *client = arg;
	uint32_t i, rank;

	pthread_mutex_lock(&client->lock);
	i = uri_find_locked(client, uri);
	rank = i < client->uri_nr ? client->uri_ranks[i] : MGMT_RANK_NONE;
	pthread_mutex_unlock(&client->lock);
	return rank;
}

static bool
is_time_again(const struct client *client, _Atomic uint64_t *last_ns, uint64_t every_ns)
{
	uint64_t now = env_mono_ns(client->env);
	uint64_t last = atomic_load(last_ns);

	return (last == 0 || now >= last + every_ns) &&
	       atomic_compare_exchange_strong(last_ns, &last, now);
}

void
client_say_evicted(struct client *client)
{
	if (is_time_again(client, &client->evicted_ns, SAY_SILENT_NS))
		log_err(
		    "a pool or container handle is no longer open: it was evicted, another "
		    "process closed it, or an expired lease has closed it for good. Connect and "
		    "open again (dfuse: mount again)");
}

void
client_say_silent(struct client *client, const struct ms_conn *ms)
{
	char text[MS_MISSING_LEN];

	if (!is_time_again(client, &client->said_ns, SAY_SILENT_NS))
		return;
	ms_conn_missing(ms, rank_of_uri, client, text);
	log_write(LOG_LVL_ERR, "mgmt", __FILE__, __LINE__, __func__, "%s", text);
}

void
client_give_up_when(struct client *client, bool (*asked)(void))
{
	client->give_up = asked;
}

bool
client_given_up(const struct client *client)
{
	return client->give_up != NULL && client->give_up();
}

uint64_t
client_ask_ns(const struct client *client)
{
	return client->give_up == NULL ? 0 : env_mono_ns(client->env) + GIVE_UP_MS * 1000000ull;
}

/* --- attaching --- */

static int
client_learn_all_locked(struct client *client, const Mgmt__AttachInfoRep *info)
{
	size_t i, j;
	int rc = 0;

	client->system_tag = ms_system_tag(info->system_uuid.data, info->system_uuid.len);
	/* The replicas first, in their order, then everybody: any rank can say where they are. */
	for (j = 0; rc == 0 && j < info->n_replica_ranks; j++)
		for (i = 0; rc == 0 && i < info->n_ranks; i++)
			if (info->ranks[i]->rank == info->replica_ranks[j])
				rc = client_learn_locked(client, info->ranks[i]->uri,
							 info->ranks[i]->rank);
	for (i = 0; rc == 0 && i < info->n_ranks; i++)
		rc = client_learn_locked(client, info->ranks[i]->uri, info->ranks[i]->rank);
	return rc;
}

static int
client_take_info_locked(struct client *client, Mgmt__AttachInfoRep *info)
{
	int rc = client_learn_all_locked(client, info);

	if (rc == 0 && client->uri_nr == 0) {
		log_err("the agent knows no rank of system %s", info->system);
		rc = -DER_NO_SERVICE;
	}
	if (rc == 0 && client->system == NULL) {
		client->system = mem_strdup(info->system);
		if (client->system == NULL)
			rc = -DER_NOMEM;
	}
	if (rc == 0) {
		mgmt__attach_info_rep__free_unpacked(client->info, NULL);
		client->info = info;
	}
	return rc;
}

/* The key is kept also for a plain fabric, which may be switched over while the program runs. */
static int
encryption_take(struct net *net, const Mgmt__AttachInfoRep *info)
{
	struct fabric_key key;

	if (strlen(info->fabric_key_name) == FABRIC_KEY_NAME_LEN &&
	    info->fabric_key.len == sizeof(key.bytes)) {
		memcpy(key.name, info->fabric_key_name, sizeof(key.name));
		memcpy(key.bytes, info->fabric_key.data, sizeof(key.bytes));
		net_set_client_key(net, &key);
	} else if (info->encrypt_fabric) {
		log_err("the fabric is encrypted, and the agent of this node gives no key for it; "
			"upgrade and restart daos_agent");
		return -DER_NOTSUPPORTED;
	}
	return info->encrypt_fabric ? net_encrypt(net) : 0;
}

/* Job scripts clear a variable by making it empty. */
static const char *
fabric_setting(const char *name)
{
	const char *value = getenv(name);

	return value != NULL && value[0] != '\0' ? value : NULL;
}

static struct net_conf
net_conf_of(const struct client *client)
{
	struct net_conf conf = {.interface = fabric_setting("D_INTERFACE")};

	if (conf.interface == NULL)
		conf.interface = fabric_setting("OFI_INTERFACE");
	if (client->info != NULL && client->info->n_ranks > 0)
		conf.toward = client->info->ranks[0]->uri;
	conf.domain = fabric_setting("D_DOMAIN");
	/* A container has other interfaces than the agent. */
	if (conf.interface == NULL && client->info != NULL && client->info->interface[0] != '\0' &&
	    if_nametoindex(client->info->interface) != 0) {
		conf.interface = client->info->interface;
		if (conf.domain == NULL && client->info->domain[0] != '\0')
			conf.domain = client->info->domain;
	}
	conf.conn_max = net_conn_max_from_env();
	conf.auth_key = fabric_setting("D_PROVIDER_AUTH_KEY");
	conf.servers_key = client->info != NULL ? client->info->fabric_auth_key : NULL;
	conf.provider = fabric_setting("D_PROVIDER");
	if (conf.provider == NULL && client->info != NULL && client->info->provider[0] != '\0')
		conf.provider = client->info->provider;
	return conf;
}

static int
client_open_net_locked(struct client *client)
{
	struct net_conf conf;
	int rc;

	if (client->net != NULL && (!client->net_owned || client->net_fork_gen == fork_gen()))
		return 0;
	conf = net_conf_of(client);
	rc = net_open_fabric(&conf, &client->net);
	if (rc != 0) {
		client->net = NULL;
		log_err("cannot open the network (provider %s, interface %s): " ERR_F,
			conf.provider == NULL ? "default" : conf.provider,
			conf.interface == NULL ? "default" : conf.interface, ERR_P(rc));
		/* Callers would take -DER_NONEXIST to mean that the pool does not exist. */
		return rc == -DER_NONEXIST ? -DER_HG : rc;
	}
	rc = client->info != NULL ? encryption_take(client->net, client->info) : 0;
	if (rc != 0) {
		net_close(steal_ptr(client->net));
		return rc;
	}
	if (conf.interface != NULL)
		log_info("network interface %s", conf.interface);
	client->net_owned = true;
	client->net_fork_gen = fork_gen();
	return 0;
}

static int
client_attach_locked(struct client *client, const char *system)
{
	int rc = 0;

	if (!client->is_static && client->info == NULL) {
		Mgmt__AttachInfoRep *info = NULL;

		rc = agent_attach_info(system, &info);
		if (rc == 0)
			rc = client_take_info_locked(client, info);
		if (rc != 0 && info != NULL)
			mgmt__attach_info_rep__free_unpacked(info, NULL);
	}
	if (rc == 0)
		rc = client_open_net_locked(client);
	return rc;
}

int
client_attach(struct client *client, const char *system)
{
	int rc = 0;

	if (!atomic_load_explicit(&client->attached, memory_order_acquire) ||
	    client->net_fork_gen != fork_gen()) {
		pthread_mutex_lock(&client->lock);
		rc = client_attach_locked(client, system);
		if (rc == 0) {
			atomic_store_explicit(&client->attached, true, memory_order_release);
			log_info("attached to system %s",
				 client->system == NULL ? "" : client->system);
		}
		pthread_mutex_unlock(&client->lock);
		if (rc != 0)
			return rc;
	}
	if (system != NULL && system[0] != '\0' && client->system != NULL &&
	    strcmp(system, client->system) != 0) {
		log_err("system %s is unknown here: this client is attached to %s", system,
			client->system);
		return -DER_NONEXIST;
	}
	return 0;
}

static void
other_net_open_locked(void *arg, const char *interface, const char *domain)
{
	struct client *client = arg;
	struct net_conf conf = net_conf_of(client);
	struct net *net;

	if (client->other_net_nr == OTHER_NET_MAX ||
	    strcmp(interface, client->info->interface) == 0)
		return;
	conf.interface = interface;
	conf.domain = domain;
	if (net_open_fabric(&conf, &net) != 0) {
		log_warn("interface %s stays unused; add it to exclude_fabric_ifaces of the agent",
			 interface);
		return;
	}
	log_info("further network interface %s", interface);
	net_join(net, client->net);
	snprintf(client->interfaces[0], IF_NAMESIZE, "%s", client->info->interface);
	snprintf(client->interfaces[1 + client->other_net_nr], IF_NAMESIZE, "%s", interface);
	client->other_nets[client->other_net_nr] = net;
	client->other_net_nr++;
}

struct dc_network
dc_use_all_interfaces(void)
{
	struct dc_network network = {.interface_nr = 1, .thread_max = UINT32_MAX};
	struct client *client = client_default();

	if (client == NULL || client_attach(client, NULL) != 0 || client->info == NULL)
		return network;
	pthread_mutex_lock(&client->lock);
	if (net_conf_of(client).interface == client->info->interface &&
	    fabric_setting("D_DOMAIN") == NULL)
		agent_interfaces(other_net_open_locked, client);
	network.interface_nr += client->other_net_nr;
	network.thread_max = net_endpoints_max(client->net);
	pthread_mutex_unlock(&client->lock);
	return network;
}

const Mgmt__AttachInfoRep *
client_attach_info(const struct client *client)
{
	return client->info;
}

/* "name@" of an id, the number when it has no name. */
static char *
principal_of(const char *name, unsigned int id)
{
	return name != NULL ? mem_printf("%s@", name) : mem_printf("%u@", id);
}

static int
client_own_credential(struct client *client, Mgmt__Credential **ret_cred)
{
	Mgmt__Credential *cred = mem_new(Mgmt__Credential);
	struct passwd pw, *pwp = NULL;
	struct group gr, *grp = NULL;
	char pbuf[4096], gbuf[4096], host[256] = "";
	uint8_t *sig = NULL;

	if (cred == NULL)
		return -DER_NOMEM;
	mgmt__credential__init(cred);
	cred->uid = geteuid();
	cred->gid = getegid();
	getpwuid_r(cred->uid, &pw, pbuf, sizeof(pbuf), &pwp);
	getgrgid_r(cred->gid, &gr, gbuf, sizeof(gbuf), &grp);
	gethostname(host, sizeof(host) - 1);
	cred->user = client->user != NULL
			 ? mem_strdup(client->user)
			 : principal_of(pwp != NULL ? pw.pw_name : NULL, cred->uid);
	cred->group = client->group != NULL
			  ? mem_strdup(client->group)
			  : principal_of(grp != NULL ? gr.gr_name : NULL, cred->gid);
	cred->machine = mem_strdup(host);
	cred->agent = mem_dup(release_own(), sizeof(*cred->agent));
	if (cred->agent != NULL)
		cred->agent->name = NULL; /* it would be freed with the credential */
	cred->made_s = env_real_ns(client->env) / 1000000000ull;
	if (client->agent_key != NULL)
		sig = cred->signature.data = mem_alloc(MAC_BYTES);
	if (cred->user == NULL || cred->group == NULL || cred->machine == NULL ||
	    cred->agent == NULL ||
	    (client->agent_key != NULL &&
	     (sig == NULL || credential_sign(cred, client->agent_key, sig) != 0))) {
		mgmt__credential__free_unpacked(cred, NULL);
		return -DER_NOMEM;
	}
	*ret_cred = cred;
	return 0;
}

int
client_credential(struct client *client, Mgmt__Credential **ret_cred)
{
	if (client->is_static)
		return client_own_credential(client, ret_cred);
	return agent_credential(client->system, ret_cred);
}

void
client_hold_take(struct client *client, const uuid_t handle, struct hold *ret_hold)
{
	*ret_hold = (struct hold){0};
	if (client->hold_ops != NULL)
		client->hold_ops->take(client->hold_arg, handle, ret_hold);
}

int
client_try_credential(struct client *client, Mgmt__Credential **ret_cred)
{
	if (client->is_static)
		return client_own_credential(client, ret_cred);
	return agent_try_credential(client->system, ret_cred);
}

int
client_try_hold(struct client *client, const uuid_t handle, struct hold *ret_hold)
{
	*ret_hold = (struct hold){0};
	if (client->hold_ops == NULL)
		return 0;
	client->hold_ops->try_take(client->hold_arg, handle, ret_hold);
	return ret_hold->doubts != NULL ? 0 : -DER_AGENT_COMM;
}

int
client_share_ask(struct client *client, Agent__Request *req, ProtobufCBinaryData *ret_body)
{
	if (client->hold_ops == NULL || client->hold_ops->share == NULL)
		return -DER_NOSYS;
	return client->hold_ops->share(client->hold_arg, req, ret_body);
}

void
client_hold_drop(struct client *client, struct hold *hold)
{
	if (hold->doubts != NULL)
		client->hold_ops->drop(client->hold_arg, hold);
	*hold = (struct hold){0};
}

/* --- for contexts --- */

uint32_t
client_net_nr(const struct client *client)
{
	return 1 + client->other_net_nr;
}

uint32_t
client_net_turn(struct client *client)
{
	return client->other_net_nr > 0 ? ++client->net_turn % client_net_nr(client) : 0;
}

bool
client_net_is_up(const struct client *client, uint32_t idx)
{
	if (net_link_is_up(client->interfaces[idx]))
		return true;
	log_every(60000, LOG_LVL_ERR, "interface %s is down, so requests avoid it; check its link",
		  client->interfaces[idx]);
	return false;
}

void
client_net_say_silent(const struct client *client, uint32_t idx)
{
	log_every(60000, LOG_LVL_ERR,
		  "no server answers on interface %s, so requests try the others; check its link "
		  "and the servers",
		  client->interfaces[idx]);
}

int
client_net(struct client *client, uint32_t idx, struct net **ret_net)
{
	int rc;

	pthread_mutex_lock(&client->lock);
	rc = client_open_net_locked(client);
	*ret_net = idx > 0 ? client->other_nets[idx - 1] : client->net;
	pthread_mutex_unlock(&client->lock);
	return rc;
}

/* The ranks may have restarted at other addresses, or with another key. Another thread may know
 * those already. */
static void
service_lost(struct ms_conn *ms, void *arg)
{
	struct client *client = arg;
	Mgmt__AttachInfoRep *info = NULL;

	if (is_time_again(client, &client->agent_ns, ASK_AGENT_NS))
		info = agent_attach_info_fresh(client->system);
	pthread_mutex_lock(&client->lock);
	if (info != NULL)
		(void)client_learn_all_locked(client, info); /* the next round tries again */
	if (info != NULL && client->net_owned)
		(void)encryption_take(client->net, info);
	ms_conn_set_uris(ms, (const char *const *)client->uris, client->uri_nr);
	ms_conn_set_system(ms, client->system_tag);
	pthread_mutex_unlock(&client->lock);
	mgmt__attach_info_rep__free_unpacked(info, NULL);
}

int
client_make_ms(struct client *client, struct rpc_ep *ep, struct ms_conn **ret_ms)
{
	int rc;

	pthread_mutex_lock(&client->lock);
	rc = client->uri_nr == 0
		 ? -DER_NOTATTACH
		 : ms_conn_create(ep, (const char *const *)client->uris, client->uri_nr, ret_ms);
	if (rc == 0)
		ms_conn_set_system(*ret_ms, client->system_tag);
	pthread_mutex_unlock(&client->lock);
	if (rc == 0)
		ms_conn_give_up_after(*ret_ms, &client->silence, client->patience_ns);
	if (rc == 0 && !client->is_static)
		ms_conn_on_lost(*ret_ms, service_lost, client);
	return rc;
}

void
client_ctx_link(struct client *client, struct ctx *ctx)
{
	pthread_mutex_lock(&client->lock);
	list_push_back(&client->ctxs, &ctx->link);
	pthread_mutex_unlock(&client->lock);
}

void
client_ctx_unlink(struct client *client, struct ctx *ctx)
{
	pthread_mutex_lock(&client->lock);
	list_del(&ctx->link);
	pthread_mutex_unlock(&client->lock);
}

int
client_shared_ctx(struct client *client, struct ctx **ret_ctx)
{
	struct ctx *ctx, *made = NULL;
	int rc;

	pthread_mutex_lock(&client->lock);
	if (client->shared != NULL && client->shared->fork_gen != fork_gen())
		client->shared = NULL; /* stays in ctxs; freed with the client */
	ctx = client->shared;
	pthread_mutex_unlock(&client->lock);
	if (ctx == NULL) {
		rc = ctx_create(client, &made);
		if (rc != 0)
			return rc;
		pthread_mutex_lock(&client->lock);
		if (client->shared == NULL)
			client->shared = steal_ptr(made);
		ctx = client->shared;
		pthread_mutex_unlock(&client->lock);
		if (made != NULL) /* another thread was faster */
			ctx_destroy(made);
	}
	*ret_ctx = ctx;
	return 0;
}

/* --- contexts of threads --- */

struct thread_ctx {
	struct client *client;
	uint64_t serial;
	struct ctx *ctx;
};

/* One is enough but for programs with several clients (tests, the simulator). */
enum { THREAD_CTX_NR = 8 };

static __thread struct thread_ctx thread_ctxs[THREAD_CTX_NR];
static __thread uint32_t thread_ctx_next;
static pthread_key_t thread_key;
static pthread_once_t thread_once = PTHREAD_ONCE_INIT;

/* Give ctx to the next thread that needs one. */
static void
client_ctx_idle(struct client *client, struct ctx *ctx)
{
	pthread_mutex_lock(&client->lock);
	if (mem_grow(&client->idle, NULL, &client->idle_max, client->idle_nr + 1,
		     sizeof(struct ctx *)) == 0)
		client->idle[client->idle_nr++] = ctx;
	/* else: it stays in ctxs unused and is freed with the client */
	pthread_mutex_unlock(&client->lock);
}

static bool
client_lives_locked(const struct client *client, uint64_t serial)
{
	list_for_each_entry (c, const struct client, live_link, &live_clients)
		if (c == client && c->serial == serial)
			return true;
	return false;
}

static void
thread_end(void *arg)
{
	struct thread_ctx *tc = arg;
	uint32_t i;

	/* A cancellation that is still pending would end the thread with the lock held. */
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
	pthread_mutex_lock(&live_lock);
	for (i = 0; i < THREAD_CTX_NR; i++, tc++) {
		if (tc->ctx != NULL && client_lives_locked(tc->client, tc->serial) &&
		    tc->ctx->fork_gen == fork_gen()) {
			ctx_end_left(tc->ctx);
			client_ctx_idle(tc->client, tc->ctx);
		}
		tc->ctx = NULL;
	}
	pthread_mutex_unlock(&live_lock);
}

void
client_thread_end(void)
{
	thread_end(thread_ctxs);
}

static void
thread_key_make(void)
{
	pthread_key_create(&thread_key, thread_end);
}

static bool
thread_ctx_is(const struct thread_ctx *tc, const struct client *client)
{
	return tc->client == client && tc->serial == client->serial && tc->ctx != NULL &&
	       tc->ctx->fork_gen == fork_gen();
}

int
client_thread_ctx(struct client *client, struct ctx **ret_ctx)
{
	struct thread_ctx *tc = thread_ctxs;
	struct ctx *ctx = client->sim_ctx;
	uint32_t i;
	int rc;

	for (i = 0; i < THREAD_CTX_NR; i++) {
		if (thread_ctx_is(&thread_ctxs[i], client)) {
			*ret_ctx = thread_ctxs[i].ctx;
			return 0;
		}
	}
	pthread_mutex_lock(&client->lock);
	while (ctx == NULL && client->idle_nr > 0) {
		ctx = client->idle[--client->idle_nr];
		if (ctx->fork_gen != fork_gen())
			ctx = NULL; /* the parent's: stays in ctxs */
	}
	pthread_mutex_unlock(&client->lock);
	if (ctx == NULL) {
		rc = ctx_create(client, &ctx);
		if (rc != 0)
			return rc;
	}
	if (client_env(client)->sim != NULL)
		client->sim_ctx = ctx;
	pthread_once(&thread_once, thread_key_make);
	pthread_setspecific(thread_key, thread_ctxs);
	tc = &thread_ctxs[thread_ctx_next++ % THREAD_CTX_NR];
	tc->client = client;
	tc->serial = client->serial;
	tc->ctx = ctx;
	*ret_ctx = ctx;
	return 0;
}
