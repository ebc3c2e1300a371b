/*
 * The report of this server to the management service: engines that have ended for good, and
 * certificates that end soon. The thread also sends the changes of client_cert_dir, and entries of
 * the history that have had to wait. It sleeps while there is nothing to report.
 */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include <openssl/pem.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "toolkit/control/certs.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/control/api/api_history.h"
#include "server/control/certs/identity.h"
#include "server/control/health/health.h"

enum {
	POLL_MS = HOUR_S * 1000, /* at the certificates, while none ends soon */
	SEEN_S = HOUR_S, /* a caller's certificate is reported for so long after it was shown */
};

/* The last caller of a role whose certificate ends soon. */
struct seen {
	struct caller caller; /* expires_s 0: none */
	uint64_t at_s;
	const void *own; /* the server's certificates at that time; a renewal replaces all */
};

struct reporter {
	struct api *api;
	pthread_t thread;
	int wake_fd;
	atomic_bool stopping;
	pthread_mutex_t lock;
	struct seen agent, admin; /* under the lock */
};

static bool
ends_soon(uint64_t expires_s)
{
	return expires_s != 0 &&
	       expires_s < (uint64_t)time(NULL) + (uint64_t)HEALTH_CERT_DAYS * DAY_S;
}

void
reporter_wake(struct reporter *r)
{
	(void)eventfd_write(r->wake_fd, 1);
}

void
reporter_saw(struct reporter *r, const struct caller *caller)
{
	struct seen *seen = caller->roles == CERT_AGENT   ? &r->agent
			    : caller->roles == CERT_ADMIN ? &r->admin
							  : NULL;
	bool soon = ends_soon(caller->expires_s), news = false;

	if (seen == NULL)
		return;
	pthread_mutex_lock(&r->lock);
	if (soon || strcmp(seen->caller.addr, caller->addr) == 0) {
		news = ends_soon(seen->caller.expires_s) != soon;
		*seen =
		    (struct seen){*caller, (uint64_t)time(NULL), r->api->c.conf->identity->current};
	}
	pthread_mutex_unlock(&r->lock);
	if (news)
		reporter_wake(r);
}

static struct caller
seen_caller(struct reporter *r, struct seen *seen)
{
	struct caller caller;

	pthread_mutex_lock(&r->lock);
	if ((uint64_t)time(NULL) > seen->at_s + SEEN_S ||
	    seen->own != r->api->c.conf->identity->current)
		seen->caller.expires_s = 0;
	caller = seen->caller;
	pthread_mutex_unlock(&r->lock);
	return caller;
}

/* A file may hold an old and a new CA, and then the one that lasts longer counts. */
static uint64_t
pem_expires_s(const char *pem, bool longest)
{
	BIO *bio = BIO_new_mem_buf(pem, -1);
	uint64_t expires_s = 0;
	X509 *cert;

	while (bio != NULL && (expires_s == 0 || longest) &&
	       (cert = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL) {
		if (cert_expires_s(cert) > expires_s)
			expires_s = cert_expires_s(cert);
		X509_free(cert);
	}
	BIO_free(bio);
	return expires_s;
}

static void
cert_add(struct report *report, const char *name, struct caller holder)
{
	size_t idx = report->msg.n_certificates;
	Health__Certificate *cert = &report->certs[idx];

	if (!ends_soon(holder.expires_s))
		return;
	report->callers[idx] = holder;
	health__certificate__init(cert);
	cert->name = (char *)name;
	cert->expires_s = holder.expires_s;
	cert->node = report->callers[idx].addr;
	report->cert_list[report->msg.n_certificates++] = cert;
}

void
report_make(struct api *api, struct report *report)
{
	const struct identity *id = api->c.conf->identity;

	health__server_report__init(&report->msg);
	report->msg.control_addr = (char *)api->c.control_addr;
	report->msg.engines = report->engine_list;
	report->msg.certificates = report->cert_list;
	for (uint32_t i = 0; i < sup_engine_nr(api->c.sup); i++) {
		Health__EndedEngine *m = &report->engines[i];
		struct sup_engine *e = &report->known[i];

		sup_snapshot(api->c.sup, i, e);
		if (e->state != SYS_ST_AWAIT_FORMAT && e->state != SYS_ST_ERRORED)
			continue;
		health__ended_engine__init(m);
		m->rank = e->rank;
		m->port = *api->c.conf->engines[i].fabric_iface_port;
		m->state = e->state;
		m->reason = e->error;
		report->engine_list[report->msg.n_engines++] = m;
	}
	if (id == NULL)
		return;
	cert_add(report, "CA",
		 (struct caller){.expires_s = pem_expires_s(id->current->ca_pem, true)});
	cert_add(report, "server",
		 (struct caller){.expires_s = pem_expires_s(id->current->cert_pem, false)});
	cert_add(report, "agent", seen_caller(api->reporter, &api->reporter->agent));
	cert_add(report, "admin", seen_caller(api->reporter, &api->reporter->admin));
}

static void
await_news(const struct reporter *r, int timeout_ms)
{
	struct pollfd fds[] = {{.fd = r->wake_fd, .events = POLLIN},
			       {.fd = sup_changed_fd(r->api->c.sup), .events = POLLIN}};
	eventfd_t sink;

	(void)poll(fds, 2, timeout_ms);
	for (int i = 0; i < 2; i++)
		(void)eventfd_read(fds[i].fd, &sink);
}

static void *
reporter_run(void *arg)
{
	struct reporter *r = arg;
	struct report *report = mem_new(struct report);
	bool sent = false; /* the service may have a report that is not empty */
	bool resend = false;

	while (report != NULL) {
		struct call call = {.api = r->api};
		bool any;

		await_news(r, sent || resend ? HEALTH_REPORT_MS : POLL_MS);
		if (atomic_load(&r->stopping))
			break;
		report_make(r->api, report);
		any = report->msg.n_engines + report->msg.n_certificates > 0;
		if (any || sent)
			(void)ms_ask(&call, OPC_MS_SERVER_REPORT, &report->msg.base, NULL, NULL,
				     MS_SHORT_MS);
		sent = any;
		resend = changes_resend(r->api);
		resend |= !admission_report(r->api);
	}
	free(report);
	return NULL;
}

int
reporter_start(struct api *api)
{
	struct reporter *r = mem_new(struct reporter);

	if (r == NULL)
		return -DER_NOMEM;
	r->api = api;
	pthread_mutex_init(&r->lock, NULL);
	r->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	api->reporter = r;
	if (r->wake_fd >= 0 && pthread_create(&r->thread, NULL, reporter_run, r) == 0)
		return 0;
	api->reporter = NULL;
	if (r->wake_fd >= 0)
		close(r->wake_fd);
	free(r);
	return -DER_NOMEM;
}

void
reporter_stop(struct reporter *r)
{
	if (r == NULL)
		return;
	atomic_store(&r->stopping, true);
	reporter_wake(r);
	pthread_join(r->thread, NULL);
	close(r->wake_fd);
	free(r);
}
