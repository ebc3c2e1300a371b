/*
 * Decides whether daos_server accepts the certificate key of a caller (admission.h). It also tells
 * the management service which agents' keys have entered or left client_cert_dir.
 *
 * The management service knows which keys are withdrawn. While it does not answer, administrators
 * must still be able to start the system, so this server then goes by its engines' copies of the
 * service's state, and by those of the servers in mgmt_svc_replicas. A copy may be old, so such a
 * call checks again before it asks the service.
 *
 * A server suspends only keys that its own client_cert_dir has listed, and resumes only those that
 * enter it. Servers whose directories differ therefore do not undo each other's changes. The last
 * list is kept in a file, so a certificate can also be removed while the server is down.
 */
#define LOG_FACILITY "control"
#include "server/control/certs/admission.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/os/file_sync.h"
#include "base/time_units.h"
#include "toolkit/control/certs.h"
#include "toolkit/control/http.h"
#include "toolkit/control/met.h"
#include "proto/opcodes.h"
#include "server/control/health/health.h"
#include "server/control/recovery/holding.h"
#include "server/mgmt/keys/keys.h"

enum {
	/* How long a check of a key waits for the management service. Once that has failed to
	 * answer, CHECK_MS applies. */
	FIRST_CHECK_MS = 3000,
	CHECK_MS = 1000,
	/* After the service has failed to answer, requests that only read do not wait for it again
	 * for this long. */
	SILENT_S = 3,
	PEER_NR = 7,
	BATCH_NR = 256, /* keys in one request */
	SUSPEND_MS = 20000,
	QUIET_MS = 600000,
	KEYS_PER_PAUSE_S = 100,
};

void
admission_init(struct admission *a)
{
	pthread_mutex_init(&a->dir_lock, NULL);
	pthread_mutex_init(&a->copy_lock, NULL);
}

void
admission_fini(struct admission *a)
{
	json_decref(a->listed);
	json_decref(a->reported);
	json_decref(a->revoked);
}

static const char *
id_text(uint64_t id, char text[KEY_ID_TEXT_LEN])
{
	snprintf(text, KEY_ID_TEXT_LEN, KEY_ID_F, id);
	return text;
}

/* --- client_cert_dir --- */

static void
dir_read_locked(struct admission *a, const char *dir_path)
{
	DIR *dir = opendir(dir_path);
	const struct dirent *e;

	json_decref(a->listed);
	a->listed = json_object();
	a->complete = true;
	while (dir != NULL && (e = readdir(dir)) != NULL) {
		char path[PATH_MAX], err[CONF_ERR_LEN], id[KEY_ID_TEXT_LEN], name[KEY_NAME_LEN];
		STACK_OF(X509) *certs = NULL;
		int rc;

		snprintf(path, sizeof(path), "%.3000s/%s", dir_path, e->d_name);
		rc = e->d_name[0] != '.' ? certs_read(path, &certs, err) : -DER_NONEXIST;
		if (rc == 0 && cert_role_of(sk_X509_value(certs, 0)) == CERT_AGENT) {
			id_text(cert_key_id(sk_X509_value(certs, 0), name), id);
			json_object_set_new(a->listed, id, json_string(name));
		}
		/* A certificate that is half copied, or whose link leads nowhere, must not count as
		 * removed. */
		if (rc == -DER_NO_PERM ||
		    (rc != 0 && fnmatch("*.crt", e->d_name, FNM_PERIOD) == 0)) {
			log_every(QUIET_MS, LOG_LVL_WARN, "%s is no readable certificate", path);
			a->complete = false;
		}
		certs_free(certs);
	}
	a->complete &= json_object_size(a->listed) > 0;
	if (dir != NULL)
		closedir(dir);
}

/* Read the directory again if a file has come or gone, so that the change counts at once. A second
 * change within one second may leave the ctime as it is. Returns whether the directory was read. */
static bool
dir_refresh_locked(struct api *api, bool force)
{
	const char *path = api->c.conf->transport_config->client_cert_dir;
	struct admission *a = &api->admission;
	struct stat st = {0};

	if (stat(path, &st) == 0 && !force && st.st_ctim.tv_sec == a->changed.tv_sec &&
	    st.st_ctim.tv_nsec == a->changed.tv_nsec && a->read_s != a->changed.tv_sec)
		return false;
	a->changed = st.st_ctim;
	a->read_s = time(NULL);
	dir_read_locked(a, path);
	return true;
}

/* Suspend or resume the keys that are in one set and not in the other. */
static int
difference_send(struct api *api, json_t *in, const json_t *not_in, bool suspended)
{
	Mgmt__Key keys[BATCH_NR], *list[BATCH_NR];
	Mgmt__KeysReq req = MGMT__KEYS_REQ__INIT;
	int rc = 0;

	req.keys = list;
	req.server = (char *)api->c.control_addr;
	for (void *it = json_object_iter(in); rc == 0 && it != NULL;) {
		for (req.n_keys = 0; it != NULL && req.n_keys < BATCH_NR;
		     it = json_object_iter_next(in, it)) {
			Mgmt__Key *key = list[req.n_keys] = &keys[req.n_keys];

			mgmt__key__init(key);
			key->id = strtoull(json_object_iter_key(it), NULL, 16);
			key->name = (char *)json_string_value(json_object_iter_value(it)) ?: "";
			key->suspended = suspended;
			req.n_keys += json_object_get(not_in, json_object_iter_key(it)) == NULL;
		}
		if (req.n_keys > 0)
			rc = ms_ask(&(struct call){.api = api}, OPC_MS_KEYS_SET, &req.base, NULL,
				    NULL, suspended ? SUSPEND_MS : MS_SHORT_MS);
	}
	return rc;
}

bool
admission_report(struct api *api)
{
	const struct conf_transport *files = api->c.conf->transport_config;
	struct admission *a = &api->admission;
	char path[PATH_MAX] = "", next[PATH_MAX] = "";
	json_auto_t *listed = NULL, *known = NULL;
	bool reloaded, complete;

	if (files == NULL || files->client_cert_dir == NULL)
		return true;
	reloaded = atomic_exchange(&a->reloaded, false);
	pthread_mutex_lock(&a->dir_lock);
	dir_refresh_locked(api, reloaded);
	listed = json_incref(a->listed);
	complete = a->complete;
	pthread_mutex_unlock(&a->dir_lock);
	if (met_path(conf_path(api->c.conf->file), ".agents", path) &&
	    met_path(conf_path(api->c.conf->file), ".agents.new", next) && a->reported == NULL)
		a->reported = json_load_file(path, 0, NULL);
	if (reloaded && !complete)
		log_warn("%s is empty or cannot be read, so no key is suspended",
			 files->client_cert_dir);
	a->leaving = (a->leaving || reloaded) && complete;
	if (a->reported != NULL &&
	    (difference_send(api, listed, a->reported, false) != 0 ||
	     (a->leaving && difference_send(api, a->reported, listed, true) != 0)))
		return false;
	known = json_copy(listed);
	if (!a->leaving)
		json_object_update(known, a->reported);
	a->leaving = false;
	if (json_equal(known, a->reported))
		return true;
	if (json_dump_file(known, next, JSON_INDENT(1)) != 0 || (errno = file_sync(next)) != 0 ||
	    rename(next, path) != 0 || (errno = file_sync(path)) != 0)
		log_every(QUIET_MS, LOG_LVL_WARN,
			  "cannot write %s: %s; a certificate that you remove while this server is "
			  "down will suspend no key",
			  path, strerror(errno));
	json_decref(a->reported);
	a->reported = json_incref(known);
	return true;
}

/* Return whether the key is in client_cert_dir. A file that was overwritten leaves the directory's
 * ctime alone, so after a miss the directory is read again. The pause between such readings grows
 * with its size, because refused agents keep calling. */
static bool
is_listed(struct api *api, const char *id)
{
	struct admission *a = &api->admission;
	bool found;

	pthread_mutex_lock(&a->dir_lock);
	found = json_object_get(a->listed, id) != NULL;
	if (dir_refresh_locked(
		api, !found && time(NULL) - a->read_s >=
				   (time_t)(json_object_size(a->listed) / KEYS_PER_PAUSE_S))) {
		found = json_object_get(a->listed, id) != NULL;
		reporter_wake(api->reporter);
	}
	pthread_mutex_unlock(&a->dir_lock);
	return found;
}

/* --- administrators --- */

static void
copy_read_locked(const struct server_conf *conf, uint32_t engine, json_t *revoked)
{
	char why[CONF_ERR_LEN], id[KEY_ID_TEXT_LEN];
	struct arena arena = {0};
	const Rec__Holding *h = holding_read(&arena, conf, engine, why);
	struct state *st = NULL;

	if (h != NULL && h->copy != NULL && image_state(h->copy, &st) == 0) {
		uvec_for_each (key, const struct st_key, &st->keys)
			if (key->revoked)
				json_object_set_new(revoked, id_text(key->id, id),
						    json_string(key->name));
	}
	state_destroy(st);
	arena_fini(&arena);
}

static bool
is_revoked_in_copies(struct api *api, const char *id)
{
	const struct server_conf *conf = api->c.conf;
	struct admission *a = &api->admission;
	uint64_t stamp = 0;
	bool found;

	pthread_mutex_lock(&a->copy_lock);
	for (uint32_t i = 0; i < conf->engines_count; i++) {
		char path[PATH_MAX];
		struct stat st;

		snprintf(path, sizeof(path), "%.4000s/" COPY_FILE, conf->engines[i].scm_dir);
		if (stat(path, &st) == 0)
			stamp += st.st_mtim.tv_sec * SECOND_NS + st.st_mtim.tv_nsec;
	}
	if (stamp != a->copies_stamp) {
		json_decref(a->revoked);
		a->revoked = json_object();
		for (uint32_t i = 0; i < conf->engines_count; i++)
			copy_read_locked(conf, i, a->revoked);
		a->copies_stamp = stamp;
	}
	found = json_object_get(a->revoked, id) != NULL;
	pthread_mutex_unlock(&a->copy_lock);
	return found;
}

int
do_key_is_revoked(struct call *call)
{
	call->response = json_boolean(is_revoked_in_copies(call->api, str_of(call, "key")));
	return 0;
}

/* Ask the servers in mgmt_svc_replicas whether the key is revoked. This server may have been down
 * when that happened. */
static bool
is_revoked_at_peers(const struct server_conf *conf, const char *id)
{
	json_auto_t *req = json_pack("{s:s}", "key", id);
	struct http_answer answers[PEER_NR] = {0};
	uint32_t nr = 0;
	bool found = false;

	for (; nr < PEER_NR && nr < conf->mgmt_svc_replicas_count; nr++)
		answers[nr].host = conf->mgmt_svc_replicas[nr];
	http_call(answers, nr, *conf->port, "key-is-revoked", req, CHECK_MS);
	for (uint32_t i = 0; i < nr; i++) {
		found |= json_is_true(answers[i].response);
		json_decref(answers[i].response);
	}
	return found;
}

const char *
admission_judge(struct call *call, unsigned roles, const Mgmt__AttachInfoReq *check, bool changes)
{
	struct api *api = call->api;
	char id[KEY_ID_TEXT_LEN];

	id_text(call->key_id, id);
	if (roles == CERT_AGENT && api->c.conf->transport_config->client_cert_dir != NULL &&
	    !is_listed(api, id))
		return "the agent's certificate is not in the server's client_cert_dir; copy it "
		       "there";
	if (roles != CERT_ADMIN || !check->only_key)
		return NULL;
	if (changes || time(NULL) - api->admission.silent_s > SILENT_S) {
		int rc = ms_ask(&(struct call){.api = api}, OPC_MS_ATTACH_INFO, &check->base, NULL,
				NULL, api->admission.silent_s == 0 ? FIRST_CHECK_MS : CHECK_MS);

		if (rc == 0 || rc == -DER_NO_PERM)
			return rc == 0 ? NULL : KEY_WITHDRAWN_TEXT;
		if (is_revoked_at_peers(api->c.conf, id))
			return KEY_WITHDRAWN_TEXT;
		api->admission.silent_s = time(NULL);
	}
	call->unchecked = check;
	return is_revoked_in_copies(api, id) ? KEY_WITHDRAWN_TEXT : NULL;
}
