/*
 * Fetches the attach info from a daos_server, and caches it (attach.h). It tells clients the
 * system's ranks and network. In a secure system, the answer also has the agent's key. The lock is
 * never held while a server is asked.
 */
#define LOG_FACILITY "agent"
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "toolkit/control/certs.h"
#include "toolkit/control/met.h"
#include "client/core/ms.h"
#include "proto/feature.h"
#include "proto/mgmt.pb-c.h"
#include "runtime/xs.h"
#include "server/agent/agent_internal.h"

enum { DOUBT_AGE_MS = 1000, DOUBT_PAUSE_FACTOR = 5 };

struct attach {
	const char *system;
	const struct conf_transport *certs; /* NULL: insecure */
	char **hosts;
	uint32_t host_nr;
	uint16_t port;
	uint64_t cache_ms;
	struct env env;
	/* The file with the remembered servers (met.h). Its first line is the system's uuid. */
	char met_file[PATH_MAX];
	_Atomic uint32_t system_tag;

	pthread_mutex_t lock; /* guards all fields below */
	uint8_t *info;        /* packed Mgmt__AttachInfoRep; NULL = nothing cached */
	size_t info_len;
	struct mac_key key;
	uint64_t asked_at_ms;
	uint64_t took_ms; /* how long the last fetch took */
	struct stat cert; /* of the certificate's file, at the last fetch */
	bool doubted;
};

/* Store the control addresses of the answer, so that they can be asked when no access point
 * answers. The servers with a replica of the management service are worth remembering, because the
 * service spreads those over the racks, and works only while most of them run. */
static void
servers_remember(const struct attach *attach, const Mgmt__AttachInfoRep *rep, const char *uuid)
{
	json_auto_t *old = met_read(attach->met_file), *lines = json_pack("[s]", uuid);

	for (size_t i = 0; i < rep->n_ranks && json_array_size(lines) < MET_MAX; i++)
		if (rep->ranks[i]->control_addr[0] != '\0')
			json_array_append_new(lines, json_string(rep->ranks[i]->control_addr));
	if (!json_equal(lines, old))
		met_write(attach->met_file, lines);
}

/* Check an answer, and remember its servers. uuid: the system that it must be from, or NULL. */
static int
info_accept(struct attach *attach, const uint8_t *buf, size_t len, const char *uuid,
	    char err[HTTP_ERR_LEN])
{
	Mgmt__AttachInfoRep *rep = mgmt__attach_info_rep__unpack(NULL, len, buf);
	char shown[UUID_STR_LEN] = "unknown"; /* release 7 sends no uuid, and no servers either */
	int rc = 0;

	if (rep == NULL) {
		snprintf(err, HTTP_ERR_LEN, "the attach info cannot be decoded");
		return -DER_PROTO;
	}
	if (rep->system_uuid.len == sizeof(uuid_t))
		uuid_unparse_lower(rep->system_uuid.data, shown);
	if (strcmp(rep->system, attach->system) != 0) {
		snprintf(err, HTTP_ERR_LEN, "it serves system '%.32s', not '%s'", rep->system,
			 attach->system);
		rc = -DER_MISMATCH;
	} else if (uuid != NULL && strcmp(shown, uuid) != 0) {
		snprintf(err, HTTP_ERR_LEN, "it now serves another system of the same name");
		rc = -DER_MISMATCH;
	} else if (rep->n_ranks == 0) { /* the system has just formed: nothing to keep */
		snprintf(err, HTTP_ERR_LEN, "no rank has joined yet");
		rc = -DER_NO_SERVICE;
	} else if ((release_features(rep->release) & FEAT_LEVEL_10) == 0) {
		snprintf(err, HTTP_ERR_LEN,
			 "the servers run a release before 10.0.0; upgrade and convert the system");
		rc = -DER_NOTSUPPORTED;
	}
	if (rc == 0) {
		servers_remember(attach, rep, shown);
		attach->system_tag = ms_system_tag(rep->system_uuid.data, rep->system_uuid.len);
	}
	if (rep->encrypt_fabric || conf_encrypts_fabric(attach->certs))
		keys_stay_out_of_dumps();
	mgmt__attach_info_rep__free_unpacked(rep, NULL);
	return rc;
}

static int
host_ask(struct attach *attach, const char *host, const char *uuid, uint8_t **ret_buf,
	 size_t *ret_len, struct mac_key *ret_key, char err[HTTP_ERR_LEN])
{
	uint8_t *buf = NULL;
	int rc = http_get_raw(host, attach->port, "attach-info", AGENT_FETCH_MS, &buf, ret_len,
			      ret_key, err);

	if (rc == 0 && (ret_key->expires_s != 0) != (attach->certs != NULL)) {
		snprintf(err, HTTP_ERR_LEN, "the agent's key in the answer is wrong");
		rc = -DER_PROTO;
	}
	if (rc == 0)
		rc = info_accept(attach, buf, *ret_len, uuid, err);
	if (rc == 0) {
		*ret_buf = buf;
		return 0;
	}
	free(buf);
	if (uuid == NULL)
		log_every(5000, LOG_LVL_WARN, "access point %s: %s", host, err);
	else
		log_every(5000, LOG_LVL_WARN, "remembered server %s: %s", host, err);
	return rc;
}

/* Ask the access points in turn, and then the remembered servers. The access points come first
 * because only they may lead to another system. After a failure err says why the last access point
 * did not do. */
static int
info_fetch(struct attach *attach, uint8_t **ret_buf, size_t *ret_len, struct mac_key *ret_key,
	   bool *ret_refused, char err[HTTP_ERR_LEN])
{
	char unused[HTTP_ERR_LEN];
	json_auto_t *met = NULL;
	int rc = -DER_NONEXIST;

	snprintf(err, HTTP_ERR_LEN, "no access point is configured");
	for (uint32_t i = 0; rc != 0 && i < attach->host_nr; i++)
		rc = host_ask(attach, attach->hosts[i], NULL, ret_buf, ret_len, ret_key, err);
	if (rc == 0)
		return 0;
	met = met_read(attach->met_file);
	for (size_t i = 1; rc != -DER_NO_PERM && i < json_array_size(met); i++)
		if (host_ask(attach, json_string_value(json_array_get(met, i)),
			     json_string_value(json_array_get(met, 0)), ret_buf, ret_len, ret_key,
			     unused) == 0)
			return 0;
	*ret_refused = rc == -DER_NO_PERM;
	/* A server says less about a bad certificate than its files do. */
	if (attach->certs != NULL && rc != -DER_NO_SERVICE &&
	    certs_check(attach->certs, CERT_AGENT, time(NULL), err) != 0) {
		log_every(5000, LOG_LVL_ERR, "%s", err);
		return -DER_BAD_CERT;
	}
	/* -DER_NO_SERVICE: a daos_server is there, the management service is not */
	return rc == -DER_NO_SERVICE || rc == -DER_NOTSUPPORTED || rc == -DER_BAD_CERT ||
		       rc == -DER_NO_PERM || rc == -DER_NO_CERT
		   ? rc
		   : -DER_UNREACH;
}

/* Returns zeros if there is no such file. */
static struct stat
cert_status(const struct attach *attach)
{
	struct stat st;

	return attach->certs != NULL && stat(attach->certs->cert, &st) == 0 ? st : (struct stat){0};
}

/* Return whether the certificate's file has changed since the last fetch. Kubernetes replaces the
 * files of a Secret, and sends no signal. */
static bool
cert_has_changed_locked(const struct attach *attach)
{
	const struct stat now = cert_status(attach);

	return now.st_ino != attach->cert.st_ino ||
	       now.st_mtim.tv_sec != attach->cert.st_mtim.tv_sec ||
	       now.st_mtim.tv_nsec != attach->cert.st_mtim.tv_nsec;
}

static int
refresh_locked(struct attach *attach, char err[HTTP_ERR_LEN])
{
	uint64_t begin_ms = monotonic_ms();
	uint8_t *buf = NULL;
	size_t len = 0;
	bool refused = false; /* the system has refused this agent */
	struct mac_key key;
	int rc;

	attach->doubted = false;
	attach->cert = cert_status(attach);
	pthread_mutex_unlock(&attach->lock);
	rc = info_fetch(attach, &buf, &len, &key, &refused, err);
	pthread_mutex_lock(&attach->lock);
	/* Note the time even without an answer. Otherwise each process of a job would wait for
	 * another attempt. */
	attach->asked_at_ms = monotonic_ms();
	attach->took_ms = attach->asked_at_ms - begin_ms;
	if (refused) {
		free(attach->info);
		attach->info = NULL;
	}
	if (rc != 0) /* an old answer is better than none: ranks keep their addresses */
		return attach->info != NULL && attach->cache_ms != 0 ? 0 : rc;
	free(attach->info);
	attach->info = buf;
	attach->info_len = len;
	attach->key = key;
	return 0;
}

static bool
is_due_locked(const struct attach *attach)
{
	/* The key expires with the certificate, which may have been renewed since. */
	return attach->info == NULL || attach->doubted || cert_has_changed_locked(attach) ||
	       (attach->certs != NULL &&
		key_expiry_s(attach->key.expires_s) <= (uint64_t)time(NULL) &&
		monotonic_ms() - attach->asked_at_ms >= DOUBT_AGE_MS) ||
	       monotonic_ms() - attach->asked_at_ms >= attach->cache_ms;
}

/* The agent serves nobody while it asks, so silent servers make it wait longer between questions.
 */
void
attach_doubt(struct attach *attach)
{
	pthread_mutex_lock(&attach->lock);
	if (monotonic_ms() - attach->asked_at_ms >=
	    DOUBT_AGE_MS + DOUBT_PAUSE_FACTOR * attach->took_ms)
		attach->doubted = true;
	pthread_mutex_unlock(&attach->lock);
}

uint32_t
attach_system_tag(const struct attach *attach)
{
	return attach->system_tag;
}

void
attach_reload(struct attach *attach)
{
	char err[CONF_ERR_LEN];

	if (attach->certs != NULL && certs_check(attach->certs, CERT_AGENT, time(NULL), err) != 0) {
		log_err("%s", err);
		return;
	}
	pthread_mutex_lock(&attach->lock);
	attach->doubted = true;
	pthread_mutex_unlock(&attach->lock);
}

/* Copy the cached info for a client, with a key for the fabric that the agent issues. Protobuf
 * merges messages that follow each other, so the agent's part is simply appended. */
static int
info_copy_locked(const struct attach *attach, uint8_t **ret_buf, size_t *ret_len)
{
	Mgmt__AttachInfoRep own = MGMT__ATTACH_INFO_REP__INIT;
	struct fabric_key key;
	uint8_t *buf;

	if (attach->certs != NULL) {
		if (fabric_key_issue(&attach->key, &attach->env, &key) != 0)
			return -DER_MISC;
		own.encrypt_fabric = conf_encrypts_fabric(attach->certs);
		own.fabric_key_name = key.name;
		own.fabric_key = (ProtobufCBinaryData){.data = key.bytes, .len = sizeof(key.bytes)};
	}
	buf = mem_alloc(attach->info_len + mgmt__attach_info_rep__get_packed_size(&own));
	if (buf == NULL)
		return -DER_NOMEM;
	memcpy(buf, attach->info, attach->info_len);
	*ret_len = attach->info_len + mgmt__attach_info_rep__pack(&own, buf + attach->info_len);
	*ret_buf = buf;
	return 0;
}

int
attach_get(struct attach *attach, uint8_t **ret_buf, size_t *ret_len, char err[HTTP_ERR_LEN])
{
	int rc = 0;

	pthread_mutex_lock(&attach->lock);
	if (is_due_locked(attach))
		rc = refresh_locked(attach, err);
	if (rc == 0)
		rc = info_copy_locked(attach, ret_buf, ret_len);
	pthread_mutex_unlock(&attach->lock);
	return rc;
}

int
attach_key(struct attach *attach, struct mac_key *ret_key, char err[HTTP_ERR_LEN])
{
	uint64_t now_s = (uint64_t)time(NULL);
	int rc = 0;

	ret_key->expires_s = 0;
	if (attach->certs == NULL)
		return 0;
	pthread_mutex_lock(&attach->lock);
	if (is_due_locked(attach))
		rc = refresh_locked(attach, err);
	*ret_key = attach->key;
	pthread_mutex_unlock(&attach->lock);
	if (rc == 0 && key_expiry_s(ret_key->expires_s) <= now_s)
		rc = certs_check(attach->certs, CERT_AGENT, (int64_t)now_s, err);
	return rc;
}

int
attach_create(const struct agent_conf *conf, const char *system, const char *runtime_dir,
	      struct attach **ret_attach)
{
	struct attach *attach = mem_new(struct attach);
	uint64_t hash;

	if (attach == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&attach->lock, NULL);
	env_init_real(&attach->env);
	attach->system = system;
	attach->certs = conf->transport_config;
	attach->port = conf->port != NULL ? *conf->port : CONF_PORT_DEFAULT;
	/* An agent whose configuration may mean another system gets another file. */
	hash = hash_bytes(system, strlen(system), attach->port);
	for (unsigned i = 0; i < conf->access_points_count; i++)
		hash = hash_bytes(conf->access_points[i], strlen(conf->access_points[i]), hash);
	snprintf(attach->met_file, PATH_MAX, "%s/%016" PRIx64, runtime_dir, hash);
	attach->cache_ms = AGENT_CACHE_MS_DEFAULT;
	if (conf->cache_expiration != NULL && *conf->cache_expiration != 0)
		attach->cache_ms = *conf->cache_expiration * 60000ull;
	if (conf->disable_caching == CONF_TRUE)
		attach->cache_ms = 0;
	attach->hosts = conf->access_points;
	attach->host_nr = conf->access_points_count;
	*ret_attach = attach;
	return 0;
}

void
attach_destroy(struct attach *attach)
{
	if (attach == NULL)
		return;
	pthread_mutex_destroy(&attach->lock);
	free(attach->info);
	free(attach);
}
