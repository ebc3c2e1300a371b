/*
 * Finds out what each engine of the system holds of the management service, while the service does
 * not run (survey.h). It reads this server's storage, and asks the other servers, where
 * api/api_recovery.c answers. From that it finds the newest state, and counts the intact replicas.
 */
#include "server/control/recovery/survey.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "toolkit/control/base64.h"
#include "toolkit/control/http.h"

enum { ASK_MS = 30000, FETCH_MS = 120000 };

int
survey_fail(struct survey *s, int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(s->err, sizeof(s->err), fmt, ap);
	va_end(ap);
	return rc;
}

const char *
survey_time(uint64_t ms, char text[32])
{
	time_t seconds = (time_t)(ms / 1000);
	struct tm tm;

	if (gmtime_r(&seconds, &tm) == NULL || strftime(text, 32, "%F %T UTC", &tm) == 0)
		text[0] = '\0';
	return text;
}

static bool
is_uuid(const ProtobufCBinaryData *data, const uuid_t uuid)
{
	return data->len == sizeof(uuid_t) && uuid_compare(data->data, uuid) == 0;
}

/* Add an engine's storage to s->found, unless it is there already, because a server may answer
 * under several names. Returns 1 if the storage is of this system, and 0 if not. */
static int
found_add(struct survey *s, Rec__Holding *h, const char *host)
{
	struct found *f, **all;

	if (h->uuid.len != sizeof(uuid_t) || !is_uuid(&h->system_uuid, s->system_uuid))
		return 0;
	for (uint32_t i = 0; i < s->found_nr; i++) {
		if (is_uuid(&s->found[i]->h->uuid, h->uuid.data)) {
			s->found[i]->h->running |= h->running;
			return 1;
		}
	}
	f = arena_alloc(&s->arena, sizeof(*f));
	all = f != NULL ? mem_realloc(s->found, s->found_nr + 1, sizeof(struct found *)) : NULL;
	if (all == NULL)
		return -DER_NOMEM;
	*f = (struct found){.h = h, .host = host};
	s->found = all;
	s->found[s->found_nr++] = f;
	return 1;
}

int
survey_init(struct survey *s, const struct server_conf *conf)
{
	int rc = 0;

	*s = (struct survey){
	    .conf = conf, .asked = json_object(), .callers = json_array(), .err = "out of memory"};
	s->local = arena_alloc(&s->arena, conf->engines_count * sizeof(Rec__Holding *));
	if (s->local == NULL || s->asked == NULL || s->callers == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; rc >= 0 && i < conf->engines_count; i++) {
		char why[CONF_ERR_LEN];
		Rec__Holding *h = s->local[i] = holding_read(&s->arena, conf, i, why);

		if (h == NULL)
			return -DER_NOMEM;
		if (h->status == -DER_BAD_CERT)
			return survey_fail(s, h->status, "%s: %s", conf->engines[i].scm_dir, why);
		if (h->status == -DER_NO_PERM || h->status == -DER_DF_INCOMPT)
			return survey_fail(
			    s, h->status, "%s: %s", conf->engines[i].scm_dir,
			    h->status == -DER_NO_PERM
				? "permission denied; run this as root or as its owner"
				: "a later release has upgraded it; install that one");
		if (uuid_is_null(s->system_uuid) && h->system_uuid.len == sizeof(uuid_t))
			uuid_copy(s->system_uuid, h->system_uuid.data);
		rc = found_add(s, h, NULL);
	}
	return rc < 0 ? rc : 0;
}

void
survey_fini(struct survey *s)
{
	state_destroy(s->st);
	json_decref(s->asked);
	json_decref(s->callers);
	free(s->found);
	arena_fini(&s->arena);
}

/* --- images --- */

void
survey_consider(struct candidate *best, struct candidate c, uint64_t generation_max)
{
	if (c.image != NULL && generation_of(c.image->sys_version) <= generation_max &&
	    image_is_newer(c.image, best->image))
		*best = c;
}

struct candidate
survey_newest(const struct survey *s, uint64_t generation_max)
{
	struct candidate best = {0};

	survey_consider(&best, (struct candidate){.image = s->given}, generation_max);
	for (uint32_t i = 0; i < s->found_nr; i++) {
		const struct found *f = s->found[i];

		survey_consider(&best, (struct candidate){f->h->replica, f, true}, generation_max);
		survey_consider(&best, (struct candidate){f->h->copy, f, false}, generation_max);
	}
	return best;
}

static int
answer_unseal(struct survey *s, const json_t *response, const ProtobufCMessageDescriptor *desc,
	      void *ret_msg)
{
	CLEANUP(freep)
	uint8_t *buf = NULL;
	size_t len = 0;
	int rc = base64_bytes(json_object_get(response, "sealed"), &buf, &len);

	return rc != 0 ? rc : unseal(&s->arena, buf, len, desc, ret_msg);
}

static int
candidate_fetch(struct survey *s, struct candidate *c)
{
	json_auto_t *req =
	    json_pack("{s:i,s:b}", "engine", (int)c->at->h->engine, "replica", c->is_replica);
	struct http_answer a = {.host = c->at->host};
	Rec__Image *image = NULL;
	int rc;

	http_call(&a, 1, *s->conf->port, "ms-image", req, FETCH_MS);
	rc = a.rc != 0 ? a.rc : answer_unseal(s, a.response, &rec__image__descriptor, &image);
	json_decref(a.response);
	if (rc == 0 && !is_uuid(&image->system_uuid, s->system_uuid))
		rc = -DER_MISMATCH;
	if (rc != 0)
		return survey_fail(s, rc, "cannot fetch the state that rank %u holds from %s: %s",
				   c->at->h->rank, a.host, a.rc != 0 ? a.err : err_text(rc));
	*c->image = *image;
	return 0;
}

int
survey_state(struct survey *s, struct candidate *c, struct state **ret_st)
{
	int rc = c->image->state.len == 0 && c->at != NULL && c->at->host != NULL
		     ? candidate_fetch(s, c)
		     : 0;

	if (rc != 0)
		return rc;
	rc = image_state(c->image, ret_st);
	if (rc == 0 && !(*ret_st)->inited) {
		state_destroy(steal_ptr(*ret_st));
		rc = -DER_PROTO;
	}
	if (rc == -DER_DF_INCOMPT)
		return survey_fail(s, rc,
				   "the service's state is of a later release; install that one");
	return rc != 0 ? survey_fail(s, rc, "the service's state cannot be read: %s", err_text(rc))
		       : 0;
}

/* --- asking --- */

static int
inventory_take(struct survey *s, const struct http_answer *a)
{
	const char *host = arena_str(&s->arena, a->host);
	Rec__Inventory *inventory = NULL;
	int rc = a->rc != 0
		     ? a->rc
		     : answer_unseal(s, a->response, &rec__inventory__descriptor, &inventory);

	if (host == NULL)
		return -DER_NOMEM;
	json_object_set_new(s->asked, host, rc == 0 ? json_true() : json_false());
	if (a->rc == -DER_BAD_CERT && s->untrusted == NULL)
		s->untrusted = host;
	json_array_extend(s->callers, json_object_get(a->response, "callers"));
	for (size_t i = 0; rc == 0 && i < inventory->n_engines; i++) {
		Rec__Holding *h = inventory->engines[i];
		int ours;

		/* An empty server learns from the others which system this is. */
		if (uuid_is_null(s->system_uuid) && h->system_uuid.len == sizeof(uuid_t) &&
		    strcmp(a->system, s->conf->name) == 0)
			uuid_copy(s->system_uuid, h->system_uuid.data);
		ours = found_add(s, h, host);
		if (ours < 0)
			return ours;
		if (ours > 0 && inventory->service_up)
			s->service_at = host;
	}
	return 0;
}

static int
hosts_ask(struct survey *s, json_t *hosts)
{
	struct http_answer *answers = mem_calloc(json_object_size(hosts) + 1, sizeof(*answers));
	const char *host;
	json_t *unused;
	uint32_t nr = 0;
	int rc = 0;

	if (answers == NULL)
		return -DER_NOMEM;
	json_object_foreach (hosts, host, unused)
		answers[nr++].host = host;
	http_call(answers, nr, *s->conf->port, "ms-inventory", NULL, ASK_MS);
	for (uint32_t i = 0; i < nr; i++) {
		if (rc == 0)
			rc = inventory_take(s, &answers[i]);
		json_decref(answers[i].response);
	}
	free(answers);
	return rc;
}

static void
host_add(const struct survey *s, json_t *hosts, const char *host)
{
	if (host != NULL && host[0] != '\0' && json_object_get(s->asked, host) == NULL)
		json_object_set_new(hosts, host, json_true());
}

int
survey_ask(struct survey *s)
{
	for (;;) {
		struct candidate newest = survey_newest(s, UINT64_MAX);
		json_auto_t *hosts = json_object();
		int rc = 0;

		if (newest.image != NULL && newest.image != s->newest.image) {
			state_destroy(steal_ptr(s->st));
			s->newest = newest;
			rc = survey_state(s, &s->newest, &s->st);
		}
		if (rc != 0)
			return rc;
		for (unsigned i = 0; i < s->conf->mgmt_svc_replicas_count; i++)
			host_add(s, hosts, s->conf->mgmt_svc_replicas[i]);
		/* Also ask those who have called the other servers. After servers have moved, the
		 * state has their old addresses. */
		for (size_t i = 0; i < json_array_size(s->callers); i++)
			host_add(s, hosts, json_string_value(json_array_get(s->callers, i)));
		for (uint32_t i = 0; s->st != NULL && i < s->st->rank_nr; i++)
			if (s->st->ranks[i]->state != SYS_ST_REMOVED)
				host_add(s, hosts, s->st->ranks[i]->control_addr);
		if (json_object_size(hosts) == 0)
			return 0;
		rc = hosts_ask(s, hosts);
		if (rc != 0)
			return rc;
	}
}

/* --- conclusions --- */

const struct found *
survey_rank(const struct survey *s, const struct st_rank *rank)
{
	for (uint32_t i = 0; i < s->found_nr; i++)
		if (is_uuid(&s->found[i]->h->uuid, rank->uuid))
			return s->found[i];
	return NULL;
}

bool
survey_is_silent(const struct survey *s, const struct st_rank *rank)
{
	if (rank->state == SYS_ST_REMOVED || survey_rank(s, rank) != NULL ||
	    json_is_true(json_object_get(s->asked, rank->control_addr)))
		return false;
	/* A server from which other storage was found is not silent. That covers this server, which
	 * is stopped, but all of whose storage has been read. */
	for (uint32_t i = 0; i < s->st->rank_nr; i++) {
		const struct found *f = survey_rank(s, s->st->ranks[i]);

		if (f != NULL && strcmp(s->st->ranks[i]->control_addr, rank->control_addr) == 0)
			return false;
	}
	return true;
}

bool
survey_is_outdated(const struct survey *s, const struct found *f)
{
	/* A running engine may have raised its ceiling since it was read. */
	for (uint32_t i = 0; s->service_at == NULL && f->h->ceiling != 0 && i < s->found_nr; i++) {
		const Rec__Holding *h = s->found[i]->h;

		for (size_t k = 0; k < h->n_mark_ranks && k < h->n_marks; k++)
			if (h->mark_ranks[k] == f->h->rank && h->marks[k] > f->h->ceiling)
				return true;
	}
	return false;
}

struct quorum
survey_quorum(const struct survey *s)
{
	struct quorum q = {0};

	for (uint32_t i = 0; i < s->st->rank_nr; i++) {
		const struct st_rank *rank = s->st->ranks[i];
		const struct found *f = rank->raft_id != 0 ? survey_rank(s, rank) : NULL;
		bool intact = f != NULL && f->h->replica != NULL && f->h->raft_id == rank->raft_id;

		if (intact && survey_is_outdated(s, f)) {
			q.outdated_nr++;
			intact = false;
		}
		q.nr += rank->raft_id != 0;
		q.intact_nr += intact;
		q.running_nr += intact && f->h->running;
		q.silent_nr += rank->raft_id != 0 && survey_is_silent(s, rank);
	}
	return q;
}
