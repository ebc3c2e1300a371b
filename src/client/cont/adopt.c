/*
 * Taking over the pool and container handles of a process that has ended (adopt.h). Some process
 * must have kept their holds (../core/hold.h) until now, or the service has closed them.
 */
#include "client/cont/adopt.h"

#include <unistd.h>

#include "base/err.h"
#include "base/time_units.h"
#include "client/cont/cont_internal.h"
#include "client/core/agent.h"
#include "client/core/hold_watch.h"
#include "client/event/event.h"
#include "client/pool/pool.h"
#include "proto/feature.h"
#include "proto/session.h"

static int co_fn
verify_op(struct op *op, void *arg)
{
	const daos_handle_t coh = *(daos_handle_t *)arg;
	CONT_PIN(cont, op->ctx->client, coh);
	Mgmt__ContQueryRep *rep = NULL;
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	rc = cont_query_send(op, cont, &rep);
	if (rc == 0)
		mgmt__cont_query_rep__free_unpacked(rep, NULL);
	return rc;
}

int
dc_cont_verify(daos_handle_t coh)
{
	return op_run(NULL, verify_op, &coh, sizeof(coh));
}

int
dc_cont_adopt(daos_handle_t coh, bool handles, uint64_t session)
{
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);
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
	return rc;
}

bool
dc_session_reserve(daos_handle_t coh, uint64_t token, uint32_t seconds,
		   int ret_fds[SESSION_RESERVE_NR])
{
	CONT_PIN(cont, client_default(), coh);
	uuid_t handles[SESSION_RESERVE_NR];
	int nr = 0;

	if (cont == NULL)
		return false;
	session_uuid(cont->uuid, token, handles[0]);
	uuid_copy(handles[1], cont->handle);
	uuid_copy(handles[2], cont->pool->handle);
	while (nr < SESSION_RESERVE_NR &&
	       (ret_fds[nr] = agent_hold_reserve(handles[nr], seconds)) >= 0)
		nr++;
	if (nr == SESSION_RESERVE_NR)
		return true;
	while (nr > 0)
		close(ret_fds[--nr]);
	return false;
}

struct telling {
	struct pool *pool;
	Mgmt__Release *release;
};

static int co_fn
tell_op(struct op *op, void *arg)
{
	enum { WAIT_S = 5 };
	const struct telling *t = arg;

	return pool_release_tell(op, t->pool, t->release,
				 xs_now_fresh_ns(op->ctx->xs) + WAIT_S * SECOND_NS);
}

static int
release_tell(daos_handle_t coh, Mgmt__Release *release)
{
	const uint64_t of_clients = features_of(FEATURE_OF_CLIENTS);
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);
	int rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	if ((of_clients & pool_features(cont->pool) & ~release->features) != 0)
		rc = -DER_NOTSUPPORTED;
	else if ((of_clients & ~pool_features(cont->pool)) != 0)
		rc = op_call(client, tell_op, &(struct telling){cont->pool, release});
	return rc;
}

int
dc_cont_release_tell(daos_handle_t coh)
{
	return release_tell(coh, release_own());
}

bool
dc_cont_has_feature(daos_handle_t coh, uint64_t feature)
{
	CONT_PIN(cont, client_default(), coh);

	return cont != NULL && (pool_features(cont->pool) & feature) != 0;
}

uint32_t
dc_layout_supported(void)
{
	return features_layout(features_supported());
}

int
dc_cont_hand_over(daos_handle_t coh, uint32_t layout)
{
	Mgmt__Release earlier = *release_own();

	if (layout >= dc_layout_supported())
		return 0;
	earlier.name = "unknown";
	for (const struct feature *f = feature_rows; f->bit != 0; f++)
		if (f->layout > layout)
			earlier.features &= ~f->bit;
	return release_tell(coh, &earlier);
}
