/*
 * For a connection to the management service whose client may switch to another network interface.
 */
#ifndef CLIENT_CORE_MS_ENDPOINT_H
#define CLIENT_CORE_MS_ENDPOINT_H

struct ms_conn;
struct rpc_ep;

/* Make each attempt use the endpoint that fn returns for its address. fn may yield. */
void ms_conn_endpoint_from(struct ms_conn *conn, struct rpc_ep *(*fn)(void *arg, const char *uri),
			   void *arg);

#endif
