/* See adopt.h. Some process must have kept the holds until now. */
#include "client/cont/adopt.h"

#include "base/err.h"
#include "client/cont/cont_internal.h"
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
