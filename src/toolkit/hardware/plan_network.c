/* The planner's choice of a provider and a subnet: see README.md. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "toolkit/hardware/plan_internal.h"

enum {
	LOCAL_WORTH = 1,
	UNKNOWN_MBPS = 200, /* better than Fast Ethernet, and worse than any faster known speed */
	RDMA_UNKNOWN_MBPS = 10000,
	DEVICE_FACTOR = 1 << 24, /* puts every real port above all virtual ones together */
	SPEED_TEXT_LEN = 32,
};

struct search {
	struct plan *plan;
	json_t *sharers; /* how many servers have each subnet, and each address */
};

static const json_t *
ports_of(const struct plan_server *s)
{
	return json_object_get(json_object_get(s->in, "fabric"), "Interfaces");
}

static bool
same(const json_t *one, const json_t *other, const char *key)
{
	return strcmp(json_str(one, key), json_str(other, key)) == 0;
}

static bool
has_text(const json_t *list, const char *text)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (strcmp(json_string_value(json_array_get(list, i)) ?: "", text) == 0)
			return true;
	return false;
}

static void
sharers_count(json_t *sharers, const struct plan_server *s)
{
	json_auto_t *own = json_object();
	const char *key;
	json_t *one;
	size_t i;

	json_array_foreach (ports_of(s), i, one) {
		json_object_set(own, json_str(one, "Subnet"), one);
		json_object_set(own, json_str(one, "Address"), one);
	}
	json_object_foreach (own, key, one) {
		json_object_set_new(sharers, key,
				    json_integer((json_int_t)json_u64(sharers, key) + 1));
	}
}

/* Return a score by which ports are compared, which grows with the speed. A port whose address
 * several servers have gets the lowest, because that address is local to each. */
static uint64_t
port_worth(const struct search *q, const json_t *port)
{
	const char *address = json_str(port, "Address");
	uint64_t mbps = json_u64(port, "SpeedMbps");

	if (address[0] != '\0' && json_u64(q->sharers, address) > 1)
		return LOCAL_WORTH;
	if (mbps == 0)
		mbps = strcmp(json_str(port, "Provider"), "ofi+tcp") != 0 ? RDMA_UNKNOWN_MBPS
									  : UNKNOWN_MBPS;
	return json_flag(port, "Virtual") ? mbps : mbps * DEVICE_FACTOR;
}

/* Returns why the planner does not choose the port by itself, or NULL. */
static const char *
port_fault(const struct plan *p, const json_t *port)
{
	uint64_t class = json_u64(p->in, "net_class");

	if (json_is_false(json_object_get(port, "Carrier")))
		return "it has no carrier";
	if (class != 0 && class != json_u64(port, "NetDevClass"))
		return "it is of another class";
	return json_string_value(json_object_get(port, "Unreached"));
}

/* Returns a client that lacks the provider, or NULL. A provider that is named needs no check. */
static const char *
client_without(const struct plan *p, const char *provider)
{
	json_array_each (client, json_object_get(p->in, "clients"))
		if (json_str(p->in, "provider")[0] == '\0' &&
		    !has_text(json_object_get(client, "providers"), provider))
			return json_str(client, "host");
	return NULL;
}

/* Returns the sum of the speeds of a server's ports that are like this one in provider and subnet.
 * It leaves out those with at most half the best speed. ret_ports may be NULL. */
static uint64_t
subnet_worth(const struct search *q, const struct plan_server *s, const json_t *like,
	     json_t *ret_ports)
{
	const json_t *names = json_object_get(s->in, "interfaces");
	json_auto_t *fit = json_array();
	uint64_t best = 0, sum = 0;

	json_array_each (port, ports_of(s)) {
		if (same(port, like, "Provider") && same(port, like, "Subnet") &&
		    json_u64(port, "NetDevClass") == json_u64(like, "NetDevClass") &&
		    (json_array_size(names) > 0 ? has_text(names, json_str(port, "Device"))
						: port_fault(q->plan, port) == NULL)) {
			json_array_append(fit, port);
			best = MAX(best, port_worth(q, port));
		}
	}
	json_array_each (port, fit) {
		if (2 * port_worth(q, port) > best) {
			sum += port_worth(q, port);
			json_array_append(ret_ports, port);
		}
	}
	return sum;
}

/* Returns a port of the server's best subnet in a routed network, or NULL. A subnet that all
 * servers have is a network of its own. */
static const json_t *
routed_port(const struct search *q, const struct plan_server *s, const json_t *like)
{
	bool named = json_array_size(json_object_get(s->in, "interfaces")) > 0;
	const json_t *best = NULL;
	uint64_t best_worth = 0;

	json_array_each (port, ports_of(s)) {
		uint64_t worth = subnet_worth(q, s, port, NULL);

		if (worth > best_worth && same(port, like, "Provider") &&
		    (named ||
		     json_u64(q->sharers, json_str(port, "Subnet")) < q->plan->server_nr)) {
			best = port;
			best_worth = worth;
		}
	}
	return best;
}

/* Returns the speed of the slowest server in a network, and 0 if one has no port in it. */
static uint64_t
network_worth(const struct search *q, const json_t *like, bool routed, bool take)
{
	uint64_t least = UINT64_MAX;

	for (size_t i = 0; least > 0 && i < q->plan->server_nr; i++) {
		struct plan_server *s = &q->plan->servers[i];
		const json_t *own = routed ? routed_port(q, s, like) : like;
		uint64_t worth = own != NULL ? subnet_worth(q, s, own, take ? s->ports : NULL) : 0;

		least = MIN(least, worth);
	}
	return least;
}

static json_t *
port_named(const struct plan *p, const struct plan_server *s, const char *name)
{
	json_array_each (port, ports_of(s))
		if (strcmp(json_str(port, "Device"), name) == 0 &&
		    strcmp(json_str(port, "Provider"), p->provider) == 0)
			return port;
	return NULL;
}

static bool
named_take(struct plan *p, struct plan_server *s)
{
	json_t *names = json_object_get(s->in, "interfaces");

	if (json_array_size(names) > 0)
		json_array_clear(s->ports);
	json_array_each (name, names) {
		const char *text = json_string_value(name) ?: "";

		if (json_array_append(s->ports, port_named(p, s, text)) != 0) {
			p->error = json_sprintf("%s: %s does not work on %s",
						json_str(s->in, "host"), p->provider, text);
			return false;
		}
	}
	return true;
}

bool
plan_network_choose(struct plan *p)
{
	const char *provider = json_str(p->in, "provider");
	json_auto_t *sharers = json_object();
	struct search q = {p, sharers};
	const json_t *best = NULL;
	uint64_t best_worth = 0;
	bool best_is_routed = false, tried = json_flag(p->in, "tried");
	size_t i;

	for (i = 0; i < p->server_nr; i++)
		sharers_count(sharers, &p->servers[i]);
	/* Only a trial shows that a route exists. Without one, a routed network is the last resort,
	 * except that its real ports beat virtual ones. */
	for (int routed = 0; routed <= (best_worth < DEVICE_FACTOR || tried); routed++) {
		uint64_t least = best_worth > LOCAL_WORTH && !tried ? DEVICE_FACTOR : 0;

		json_array_each (port, ports_of(&p->servers[0])) {
			uint64_t worth = network_worth(&q, port, routed, false);

			if (worth > best_worth && worth >= least &&
			    client_without(p, json_str(port, "Provider")) == NULL &&
			    (provider[0] == '\0' ||
			     strcmp(provider, json_str(port, "Provider")) == 0)) {
				best = port;
				best_worth = worth;
				best_is_routed = routed;
			}
		}
	}
	if (best == NULL) {
		p->error = json_string("no network has a suitable interface on every server");
		return false;
	}
	p->provider = json_str(best, "Provider");
	network_worth(&q, best, best_is_routed, true);
	for (i = 0; i < p->server_nr; i++)
		if (!named_take(p, &p->servers[i]))
			return false;
	return true;
}

/* --- what is left out --- */

static const char *
speed_text(const json_t *port, char text[SPEED_TEXT_LEN])
{
	if (json_u64(port, "SpeedMbps") == 0)
		return "speed unknown";
	snprintf(text, SPEED_TEXT_LEN, "%g Gb/s", (double)json_u64(port, "SpeedMbps") / 1000);
	return text;
}

static json_t *
omission_reason(const struct plan *p, const struct plan_server *s, const json_t *port)
{
	const json_t *used = json_array_get(s->ports, 0);
	char speed[SPEED_TEXT_LEN];

	if (port_fault(p, port) != NULL)
		return json_string(port_fault(p, port));
	if (port_named(p, s, json_str(port, "Device")) == NULL)
		return json_sprintf("%s does not work on it", p->provider);
	if (json_flag(port, "Virtual") && !json_flag(used, "Virtual"))
		return json_string("it is virtual, as a tunnel is");
	if (json_array_size(json_object_get(s->in, "interfaces")) > 0 ||
	    json_u64(port, "SpeedMbps") < json_u64(used, "SpeedMbps"))
		return json_sprintf("data goes through %s (%s)", json_str(used, "Device"),
				    speed_text(used, speed));
	if (!same(port, used, "Subnet"))
		return json_sprintf("it is in %s, and all engines are in one network, here %s",
				    json_str(port, "Subnet"), json_str(used, "Subnet"));
	return json_string("no engine is left for it");
}

static bool
is_better(const json_t *port, const json_t *used)
{
	if (json_flag(port, "Virtual") != json_flag(used, "Virtual"))
		return json_flag(used, "Virtual");
	return json_u64(used, "SpeedMbps") > 0 &&
	       json_u64(port, "SpeedMbps") > json_u64(used, "SpeedMbps");
}

void
plan_network_explain(const struct plan *p, struct plan_server *s)
{
	const json_t *first = json_array_get(ports_of(s), 0), *used = json_array_get(s->ports, 0);
	const char *fastest = json_str(first, "Provider"), *lacking = client_without(p, fastest);
	bool formatted = json_flag(s->in, "formatted");
	json_auto_t *told = json_object();
	char speed[SPEED_TEXT_LEN];
	size_t i;

	for (i = 0; i < (formatted ? json_array_size(s->ports) : s->engine_nr); i++)
		json_object_set_new(
		    told,
		    json_str(formatted ? json_array_get(s->ports, i) : s->engines[i].port,
			     "Device"),
		    json_true());
	json_array_each (port, ports_of(s)) {
		json_auto_t *reason = NULL;

		if (json_flag(told, json_str(port, "Device")) ||
		    (formatted && (port_fault(p, port) != NULL || !is_better(port, used))))
			continue;
		json_object_set_new(told, json_str(port, "Device"), json_true());
		reason = omission_reason(p, s, port);
		json_array_append_new(
		    s->notes, json_sprintf("port %s (%s) is left out: %s", json_str(port, "Device"),
					   speed_text(port, speed), json_string_value(reason)));
	}
	if (!formatted && lacking != NULL)
		json_array_append_new(s->notes,
				      json_sprintf("%s is left out: it does not work on client %s",
						   fastest, lacking));
}
