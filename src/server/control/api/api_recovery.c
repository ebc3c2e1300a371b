/*
 * The methods of the management API for backups, and for the survey that another server makes
 * before a recovery (recovery/survey.h). Their answers are sealed messages in base64. A long one is
 * kept, and fetched in pages.
 */
#include <daos_errno.h>

#include "base/cleanup.h"
#include "toolkit/control/base64.h"
#include "toolkit/control/http.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/control/recovery/survey.h"
#include "server/control/storage/keys.h"

enum {
	ANSWER_BYTES_MAX = HTTP_BODY_MAX / 4 * 3 - 4096,
	PAGE_BYTES = 12 << 20, /* a multiple of 3, so base64 pads only the last page */
};

static int
respond_page(struct call *call, enum paged_method method)
{
	struct paged_answer *p = &call->api->paged[method];
	uint64_t page = u64_of(call, "page"), off = page * PAGE_BYTES;

	pthread_mutex_lock(&call->api->paged_lock);
	if (p->data != NULL && p->id == u64_of(call, "paged") && page < HTTP_PAGE_NR_MAX &&
	    off < p->len) {
		bool more = p->len - off > PAGE_BYTES;

		call->response = json_pack(
		    "{s:o,s:b}", "sealed",
		    base64_json(p->data + off, more ? PAGE_BYTES : p->len - off), "more", more);
		if (!more)
			free(steal_ptr(p->data));
	}
	pthread_mutex_unlock(&call->api->paged_lock);
	return call->response != NULL
		   ? 0
		   : fail(call, -DER_BUSY,
			  "another backup or recovery has begun; try again when it has ended");
}

/* Answer with a sealed message, or with the id under which its pages can be fetched. In the second
 * case this takes over the bytes. */
static int
respond_bytes(struct call *call, enum paged_method method, struct blob *sealed)
{
	struct paged_answer *p = &call->api->paged[method];

	if (sealed->len <= ANSWER_BYTES_MAX) {
		call->response =
		    json_pack("{s:o}", "sealed", base64_json(sealed->data, sealed->len));
	} else {
		pthread_mutex_lock(&call->api->paged_lock);
		free(p->data);
		*p = (struct paged_answer){
		    .id = p->id + 1, .data = steal_ptr(sealed->data), .len = sealed->len};
		call->response = json_pack("{s:I}", "paged", (json_int_t)p->id);
		pthread_mutex_unlock(&call->api->paged_lock);
	}
	return call->response != NULL ? 0 : -DER_NOMEM;
}

static int
respond_sealed(struct call *call, enum paged_method method, const ProtobufCMessage *msg)
{
	CLEANUP(blob_fini)
	struct blob sealed = {0};
	int rc = seal(msg, &sealed);

	return rc != 0 ? rc : respond_bytes(call, method, &sealed);
}

static int
inventory_make(struct call *call)
{
	const struct server_conf *conf = call->api->c.conf;
	Rec__Inventory inventory = REC__INVENTORY__INIT;
	Rec__Holding *engines[SERVER_ENGINE_MAX];
	CLEANUP(arena_fini)
	struct arena arena = {0};
	bool joined = false;
	int rc;

	for (uint32_t i = 0; i < conf->engines_count; i++) {
		char why[CONF_ERR_LEN];
		Rec__Holding *h = engines[i] = holding_read(&arena, conf, i, why);
		struct sup_engine e;

		if (h == NULL)
			return -DER_NOMEM;
		/* Fail as a whole, or the caller would regard this storage as lost. */
		if (h->status == -DER_BAD_CERT)
			return fail(call, -DER_BUSY, "engine %u: %s", i, why);
		sup_snapshot(call->api->c.sup, i, &e);
		h->running = e.pid != 0;
		joined |= e.state == SYS_ST_JOINED;
		if (h->replica != NULL)
			h->replica->state.len = 0;
		if (h->copy != NULL)
			h->copy->state.len = 0;
	}
	inventory.engines = engines;
	inventory.n_engines = conf->engines_count;
	inventory.service_up = joined && (call_ranks(call, "") != NULL);
	call->error[0] = '\0';
	rc = respond_sealed(call, PAGED_INVENTORY, &inventory.base);
	if (rc == 0)
		json_object_set_new(call->response, "callers", peers_callers(call->api->c.peers));
	return rc;
}

static int
image_read(struct call *call)
{
	uint64_t engine = u64_of(call, "engine");
	CLEANUP(arena_fini)
	struct arena arena = {0};
	const Rec__Image *image = NULL;
	char why[CONF_ERR_LEN];
	const Rec__Holding *h = engine < call->api->c.conf->engines_count
				    ? holding_read(&arena, call->api->c.conf, (uint32_t)engine, why)
				    : NULL;

	if (h != NULL)
		image = bool_of(call, "replica") ? h->replica : h->copy;
	if (image == NULL)
		return fail(call, -DER_NONEXIST, "this server does not have it");
	return respond_sealed(call, PAGED_IMAGE, &image->base);
}

static int
page_ask(const Rec__CopyGetReq *req, Rec__CopyGetRep **ret_rep, void *call)
{
	return ms_ask(call, OPC_MS_COPY_GET, &req->base, &rec__copy_get_rep__descriptor,
		      (ProtobufCMessage **)ret_rep, 2 * MS_QUERY_MS);
}

/* Add a backup's time and counts to the response. That decodes it, so a bad backup is noticed
 * now. */
static int
backup_describe(const struct blob *sealed, json_t *response)
{
	CLEANUP(arena_fini)
	struct arena arena = {0};
	struct state *st = NULL;
	Rec__Image *image = NULL;
	json_int_t cont_nr = 0;
	char when[32];
	int rc = unseal(&arena, sealed->data, sealed->len, &rec__image__descriptor, &image);

	if (rc == 0)
		rc = image_state(image, &st);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < st->pools.nr; i++)
		cont_nr += ((const struct st_pool *)st->pools.v[i])->conts.nr;
	rc = json_object_update_new(
	    response, json_pack("{s:s,s:I,s:I,s:I}", "time", survey_time(image->time_ms, when),
				"ranks", (json_int_t)st->rank_nr, "pools", (json_int_t)st->pools.nr,
				"containers", cont_nr));
	state_destroy(st);
	return rc == 0 ? 0 : -DER_NOMEM;
}

static int
backup_make(struct call *call)
{
	CLEANUP(blob_fini)
	struct blob sealed = {0};
	json_auto_t *about = json_object();
	char why[CONF_ERR_LEN];
	uint32_t key_id = 0;
	int rc = image_fetch(true, page_ask, call, &sealed);

	if (rc != 0)
		return call->error[0] != '\0' ? rc : fail_der(call, rc, "system backup failed");
	rc = backup_describe(&sealed, about);
	if (rc != 0)
		return rc;
	rc = keys_encrypt_backup(call->api->c.conf, &sealed, &key_id, why);
	if (rc < 0)
		return fail(call, -DER_INVAL, "system backup failed: %s", why);
	json_object_set_new(about, "key_id", rc > 0 ? json_sprintf("%08x", key_id) : json_null());
	rc = respond_bytes(call, PAGED_BACKUP, &sealed);
	return rc == 0 && json_object_update(call->response, about) != 0 ? -DER_NOMEM : rc;
}

int
do_ms_inventory(struct call *call)
{
	return u64_of(call, "paged") != 0 ? respond_page(call, PAGED_INVENTORY)
					  : inventory_make(call);
}

int
do_ms_image(struct call *call)
{
	return u64_of(call, "paged") != 0 ? respond_page(call, PAGED_IMAGE) : image_read(call);
}

int
do_system_backup(struct call *call)
{
	return u64_of(call, "paged") != 0 ? respond_page(call, PAGED_BACKUP) : backup_make(call);
}
