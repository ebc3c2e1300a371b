/* See adopt.h. Some process must have kept the holds until now. */
#include "client/cont/adopt.h"

#include "base/err.h"
#include "client/cont/cont_internal.h"
#include "client/pool/pool.h"
#include "proto/feature.h"
#include "proto/session.h"

int
dc_cont_adopt(daos_handle_t coh, bool handles, uint64_t session)
{
	struct client *client = client_default();
	struct cont *cont = client == NULL ? NULL : cont_hdl_get(client, coh);
	struct cont_session s = {.id = session};
	uuid_t uuid;
	int rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	if (token_is_session(session)) {
		session_uuid(cont->uuid, session, uuid);
		client_hold_take(client, uuid, &s.hold);
		rc = s.hold.doubts != NULL ? 0 : -DER_AGENT_COMM;
	}
	pthread_mutex_lock(cont->lock);
	if (handles)
		cont->from_global = cont->pool->from_global = false;
	if (s.hold.doubts != NULL)
		cont->sessions[0] = s;
	pthread_mutex_unlock(cont->lock);
	cont_hdl_put(client, coh);
	return rc;
}

static int co_fn
release_tell(struct op *op, void *pool)
{
	enum { WAIT_S = 5 };

	return pool_release_tell(op, pool, xs_now_fresh_ns(op->ctx->xs) + WAIT_S * 1000000000ull);
}

int
dc_cont_release_tell(daos_handle_t coh)
{
	struct client *client = client_default();
	struct cont *cont = client == NULL ? NULL : cont_hdl_get(client, coh);
	int rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	if ((features_of(FEATURE_OF_CLIENTS) & ~pool_features(cont->pool)) != 0)
		rc = op_call(client, release_tell, cont->pool);
	cont_hdl_put(client, coh);
	return rc;
}
