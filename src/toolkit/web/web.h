/* A read-only HTTP service without authentication, for a daemon's telemetry_port. */
#ifndef TOOLKIT_WEB_H
#define TOOLKIT_WEB_H

#include <stdio.h>

#include "toolkit/control/listeners.h"

struct web;

/* A table ends with a page whose path is NULL. */
struct web_page {
	const char *path;
	const char *content_type;
	/* Called on the thread of the connection. Returns 0 or -DER_*. */
	int (*write)(void *arg, const struct web_page *page, FILE *out);
	bool restricted;  /* see web_conf.restriction */
	const void *data; /* for write() */
	size_t len;
};

enum web_restriction { WEB_ONLY_LOOPBACK, WEB_ANYBODY, WEB_NOBODY };

struct web_conf {
	struct conf_file *file; /* with the keys telemetry_port and telemetry_iface */
	const char *iface;      /* besides loopback; or NULL */
	uint16_t port;
	const struct web_page *pages;
	enum web_restriction restriction; /* who gets the restricted pages */
	void *arg;
};

/* Start the HTTP server. If the port is taken, the file gets a warning and *ret_web is NULL: a
 * daemon works without it. */
int web_start(const struct web_conf *conf, struct web **ret_web, char err[CONF_ERR_LEN]);
/* The same on sockets that listen already; conf needs no file, interface or port. */
int web_serve(const struct web_conf *conf, const struct listeners *listeners, struct web **ret_web);
/* Waits for the requests under way. Accepts NULL. */
void web_stop(struct web *web);

#endif
