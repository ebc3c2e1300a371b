/*
 * Findings about certificates that expire soon, from the servers' reports of their own certificates
 * and those of their callers. A further finding names the client nodes that share a key.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/time_units.h"
#include "server/mgmt/clients/clients.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/state/records/keys.h"

enum { CRITICAL_DAYS = 3, NAMED_NODES_MAX = 16 };

static void
certificate_judge(struct health *h, const char *name)
{
	uint64_t now_s = env_real_ns(xs_env(h->mgmt->xs)) / SECOND_NS, first_s = UINT64_MAX;
	const Health__ServerReport *report;
	const char *server = NULL, *node = "";
	struct tm tm;
	char day[32];

	for (uint32_t i = 0; (report = health_report(h, i)) != NULL; i++) {
		for (size_t c = 0; c < report->n_certificates; c++) {
			const Health__Certificate *cert = report->certificates[c];

			if (strcmp(cert->name, name) != 0 || cert->expires_s > first_s)
				continue;
			if (cert->expires_s < first_s || server == NULL ||
			    strcmp(report->control_addr, server) < 0) {
				server = report->control_addr;
				node = cert->node;
			}
			first_s = cert->expires_s;
		}
	}
	if (server == NULL || gmtime_r(&(time_t){(time_t)first_s}, &tm) == NULL)
		return;
	strftime(day, sizeof(day), "%Y-%m-%d", &tm);
	health_say(h,
		   (struct finding){.kind = "certificate_ends",
				    .severity = first_s < now_s + (uint64_t)CRITICAL_DAYS * DAY_S
						    ? HEALTH_CRITICAL
						    : HEALTH_WARNING,
				    .command = "daos_server generate-certs --renew"},
		   "The %s certificate %s %s %s on %s. Renew the certificates, copy them to all "
		   "machines, and send SIGHUP to the daemons.",
		   name, node[0] != '\0' ? "of node" : "of server", node[0] != '\0' ? node : server,
		   first_s < now_s ? "expired" : "expires", day);
}

void
health_certificates(struct health *h)
{
	certificate_judge(h, "CA");
	certificate_judge(h, "server");
	certificate_judge(h, "agent");
	certificate_judge(h, "admin");
}

static int
by_key_and_machine(const void *a, const void *b)
{
	const struct node_lease *x = *(void *const *)a, *y = *(void *const *)b;

	return x->key != y->key ? (x->key < y->key ? -1 : 1) : strcmp(x->machine, y->machine);
}

/* Judge the leases of one key, which are sorted by their machines. */
static void
sharing_judge(struct health *h, struct node_lease *const *leases, uint32_t nr)
{
	const struct st_key *key = state_key_by_serial(h->st, leases[0]->key);
	const char *names = leases[0]->machine;
	uint32_t machine_nr = 1;

	for (uint32_t i = 1; i < nr; i++)
		if (strcmp(leases[i]->machine, leases[i - 1]->machine) != 0 &&
		    ++machine_nr <= NAMED_NODES_MAX)
			names = health_text(h, "%s, %s", names, leases[i]->machine);
	if (key == NULL || state_key_withdrawn(key) || machine_nr == 1)
		return;
	health_add(h, &(struct finding){
			  .kind = "key_shared",
			  .severity = HEALTH_NOTICE,
			  .text = health_text(
			      h,
			      "The client nodes %s%s share the key " KEY_ID_F
			      ", so none of them can be revoked alone. Give each node its own key.",
			      names, machine_nr > NAMED_NODES_MAX ? " and others" : "", key->id),
			  .command = "dmg system list-keys",
		      });
}

void
health_shared_keys(struct health *h)
{
	uint32_t nr = h->mgmt->leases.nr, first = 0;
	struct node_lease **leases =
	    nr > 1 ? arena_dup(h->findings->arena, h->mgmt->leases.v, nr * sizeof(void *)) : NULL;

	if (leases == NULL)
		return;
	qsort(leases, nr, sizeof(void *), by_key_and_machine);
	for (uint32_t end = 1; end <= nr; end++) {
		if (end < nr && leases[end]->key == leases[first]->key)
			continue;
		sharing_judge(h, leases + first, end - first);
		first = end;
	}
}
