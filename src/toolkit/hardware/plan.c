/* The planner's choice of engines, drives and targets: see README.md. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/bytes.h"
#include "base/cleanup.h"
#include "toolkit/hardware/plan_internal.h"

enum {
	TARGETS_MAX = 128,
	CORES_PER_ENGINE_MIN = 2,
	SAME_SIZE_PCT = 95, /* drives of one nominal size differ by less */
	WELL_USED_PCT = 90,
	LOG_WRITE_BYTES = 4096,
};

/* --- sockets --- */

static const json_t *
nodes_of(const struct plan_server *s, uint32_t socket)
{
	return json_object_get(json_array_get(s->sockets, socket), "Nodes");
}

static uint32_t
cores_of(const struct plan_server *s, uint32_t socket)
{
	return json_u64(json_array_get(s->sockets, socket), "Cores");
}

static uint32_t
socket_of(const struct plan_server *s, const json_t *device)
{
	for (uint32_t i = 0; i < json_array_size(s->sockets); i++)
		for (size_t n = 0; n < json_array_size(nodes_of(s, i)); n++)
			if ((uint64_t)json_integer_value(json_array_get(nodes_of(s, i), n)) ==
			    json_u64(device, "NumaNode"))
				return i;
	return 0;
}

static uint32_t
devices_on(const struct plan_server *s, const json_t *devices, uint32_t socket)
{
	uint32_t nr = 0;

	for (size_t i = 0; i < json_array_size(devices); i++)
		nr += socket_of(s, json_array_get(devices, i)) == socket;
	return nr;
}

static uint32_t
engines_on(const struct plan_server *s, uint32_t socket)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < s->engine_nr; i++)
		nr += s->engines[i].socket == socket;
	return nr;
}

/* --- drives --- */

/* Moves the drives that are there for the logs out of a list: small ones beside large ones that
 * prefer large writes. It leaves them if they are too few for an engine on each socket. */
static json_t *
logs_take(const struct plan_server *s, json_t *drives)
{
	json_auto_t *others = json_array();
	json_t *logs = json_array();
	uint64_t least = UINT64_MAX;
	size_t i, socket_nr = 0;

	json_array_each (drive, drives)
		if (json_u64(drive, "write_bytes") > LOG_WRITE_BYTES)
			least = MIN(least, json_u64(drive, "size"));
	json_array_each (drive, drives) {
		bool fits = least < UINT64_MAX && json_u64(drive, "size") < least / 2 &&
			    json_u64(drive, "write_bytes") <= LOG_WRITE_BYTES;

		json_array_append(fits ? logs : others, drive);
	}
	for (i = 0; i < json_array_size(s->sockets); i++)
		socket_nr += devices_on(s, others, i) > 0;
	if (!json_flag(s->in, "roles") || json_array_size(logs) < socket_nr) {
		json_array_clear(logs);
	} else {
		json_array_clear(drives);
		json_array_extend(drives, others);
	}
	return logs;
}

/* Returns the drives that together give a pool the most space. All its targets have one size, so a
 * small drive can cost more than it adds. */
static json_t *
drives_select(struct plan_server *s, const json_t *all)
{
	json_t *taken = json_array();
	uint64_t least = 0, most_bytes = 0;
	char size[BYTES_STR_LEN];

	json_array_each (drive, all) {
		uint64_t bytes = json_u64(drive, "size"), sum = 0;

		for (size_t k = 0; k < json_array_size(all); k++)
			sum += json_u64(json_array_get(all, k), "size") >= bytes ? bytes : 0;
		if (!json_flag(s->in, "drives_named") &&
		    (sum > most_bytes || (sum == most_bytes && bytes < least))) {
			most_bytes = sum;
			least = bytes;
		}
	}
	json_array_each (drive, all) {
		if (json_u64(drive, "size") >= least)
			json_array_append(taken, drive);
		else
			json_array_append_new(
			    s->notes, json_sprintf("drive %s (%s) is left out: a pool could use no "
						   "more than that of each larger drive",
						   json_str(drive, "name"),
						   bytes_fmt_dec(json_u64(drive, "size"), size)));
	}
	return taken;
}

/* Return the list of devices of the engine that has the fewest of this kind, or the most. It looks
 * at the engines of one socket, or of all if socket is UINT32_MAX. */
static json_t *
share_find(const struct plan_server *s, enum plan_device kind, uint32_t socket, bool most)
{
	json_t *found = NULL;

	for (uint32_t i = 0; i < s->engine_nr; i++) {
		json_t *share = s->engines[i].devices[kind];
		size_t nr = json_array_size(share);

		if ((socket == UINT32_MAX || s->engines[i].socket == socket) &&
		    (found == NULL ||
		     (most ? nr > json_array_size(found) : nr < json_array_size(found))))
			found = share;
	}
	return found;
}

/* Distribute the devices among the engines. A device goes to an engine of its socket. The engines
 * get equal numbers instead if `equal` is set, or if one would have none. */
static void
devices_deal(struct plan_server *s, const json_t *devices, enum plan_device kind, bool equal)
{
	json_t *few, *many;

	for (int far = 0; far < 2; far++) {
		json_array_each (device, devices) {
			json_t *near = share_find(s, kind, socket_of(s, device), false);

			if (far == (near == NULL))
				json_array_append(near ?: share_find(s, kind, UINT32_MAX, false),
						  device);
		}
	}
	equal |= json_array_size(share_find(s, kind, UINT32_MAX, false)) == 0;
	while (equal && json_array_size(many = share_find(s, kind, UINT32_MAX, true)) >
			    json_array_size(few = share_find(s, kind, UINT32_MAX, false)) + 1) {
		json_array_append(few, json_array_get(many, json_array_size(many) - 1));
		json_array_remove(many, json_array_size(many) - 1);
	}
}

/* --- engines --- */

/* Order the ports so that one port of each socket comes first, and among those the ports of sockets
 * that have drives. */
static void
ports_order(struct plan_server *s, const json_t *drives)
{
	json_t *ordered = json_array();

	for (int pass = 0; pass < 2; pass++) {
		for (size_t i = 0; i < json_array_size(s->ports);) {
			json_t *port = json_array_get(s->ports, i);
			uint32_t socket = socket_of(s, port);

			if (devices_on(s, ordered, socket) > 0 ||
			    (pass == 0 && devices_on(s, drives, socket) == 0)) {
				i++;
				continue;
			}
			json_array_append(ordered, port);
			json_array_remove(s->ports, i);
		}
	}
	json_array_extend(ordered, s->ports);
	json_decref(s->ports);
	s->ports = ordered;
}

static uint32_t
engines_count(const struct plan_server *s, const json_t *drives)
{
	size_t pmem_nr = json_array_size(json_object_get(s->in, "pmem"));
	size_t nr = 0, core_nr = 0, drive_nr = json_array_size(drives);

	for (uint32_t i = 0; i < json_array_size(s->sockets); i++) {
		if (devices_on(s, s->ports, i) + devices_on(s, drives, i) > 0) {
			nr++;
			core_nr += cores_of(s, i);
		}
	}
	if (drive_nr > 0) {
		size_t port_nr = MIN(json_array_size(s->ports), core_nr / CORES_PER_ENGINE_MIN);

		nr = MAX(nr, port_nr);
		nr = MIN(nr, drive_nr);
	}
	return pmem_nr > 0 ? MIN(nr, pmem_nr) : nr;
}

/* Create nr engines, each with a port. An engine goes to the socket of its port. If that has an
 * engine already, it goes to a socket that has drives but neither an engine nor a port, if there is
 * one. */
static void
engines_place(struct plan_server *s, uint32_t nr, const json_t *drives)
{
	for (; s->engine_nr < MIN(nr, PLAN_ENGINES_MAX); s->engine_nr++) {
		const json_t *port =
		    json_array_get(s->ports, s->engine_nr % json_array_size(s->ports));
		uint32_t socket = socket_of(s, port);

		for (uint32_t i = 0; engines_on(s, socket) > 0 && i < json_array_size(s->sockets);
		     i++)
			if (engines_on(s, i) + devices_on(s, s->ports, i) == 0 &&
			    devices_on(s, drives, i) > 0)
				socket = i;
		s->engines[s->engine_nr] = (struct plan_engine){
		    s, port, socket, {json_array(), json_array(), json_array()}};
	}
}

static bool
engines_choose(struct plan *p, struct plan_server *s, bool equal)
{
	json_auto_t *all = json_copy(json_object_get(s->in, "drives")), *logs = logs_take(s, all);
	json_auto_t *drives = drives_select(s, all);
	const json_t *pmem = json_object_get(s->in, "pmem");
	uint32_t nr = json_array_size(json_object_get(s->in, "interfaces"));

	if (nr == 0) {
		ports_order(s, drives);
		nr = json_u64(p->in, "engines") ?: engines_count(s, drives);
	}
	if (json_array_size(drives) > 0 && json_array_size(drives) < nr) {
		p->error = json_sprintf("%s: %u engines need a drive each, and there are %zu",
					json_str(s->in, "host"), nr, json_array_size(drives));
		return false;
	}
	engines_place(s, nr, drives);
	devices_deal(s, drives, PLAN_DRIVE, equal);
	devices_deal(s, logs, PLAN_LOG, false);
	devices_deal(s, pmem, PLAN_PMEM, true);
	return true;
}

/* --- targets --- */

static uint32_t
drive_nr_of(const struct plan_engine *e)
{
	return MAX(json_array_size(e->devices[PLAN_DRIVE]), 1);
}

/* Return the size of an engine's smallest drive, or 0 if it has none. */
static uint64_t
drive_bytes_of(const struct plan_engine *e)
{
	uint64_t least = json_u64(json_array_get(e->devices[PLAN_DRIVE], 0), "size");

	for (size_t i = 1; i < json_array_size(e->devices[PLAN_DRIVE]); i++)
		least = MIN(least, json_u64(json_array_get(e->devices[PLAN_DRIVE], i), "size"));
	return least;
}

/* Returns how many targets the cores allow on each drive. One core stays free. */
static uint32_t
per_drive_most(const struct plan_server *s, const struct plan_engine *e)
{
	uint32_t core_nr = cores_of(s, e->socket) / MAX(engines_on(s, e->socket), 1);

	core_nr = core_nr > 1 ? MIN(core_nr - 1, TARGETS_MAX) : 1;
	return MAX(core_nr / drive_nr_of(e), 1);
}

/* Return the engine after e among those of all servers, or the first if e is NULL. */
static struct plan_engine *
next_engine(const struct plan *p, struct plan_engine *e)
{
	if (e != NULL && e + 1 < e->server->engines + e->server->engine_nr)
		return e + 1;
	for (struct plan_server *s = e != NULL ? e->server + 1 : p->servers;
	     s < p->servers + p->server_nr; s++)
		if (s->engine_nr > 0)
			return s->engines;
	return NULL;
}

/* Choose the number of targets of each engine. Every target gets about the same space, so that a
 * pool can fill all drives. */
static void
targets_choose(struct plan *p, bool equal)
{
	uint64_t target_bytes = json_u64(p->in, "target_bytes");
	uint32_t fewest = UINT32_MAX, most_drives = 1;

	for (struct plan_engine *e = next_engine(p, NULL); e != NULL; e = next_engine(p, e)) {
		target_bytes = MAX(target_bytes, drive_bytes_of(e) / per_drive_most(e->server, e));
	}
	for (struct plan_engine *e = next_engine(p, NULL); e != NULL; e = next_engine(p, e)) {
		uint64_t nr = per_drive_most(e->server, e);

		if (drive_bytes_of(e) > 0 && target_bytes > 0)
			nr = MIN(nr, drive_bytes_of(e) / SAME_SIZE_PCT * 100 / target_bytes);
		nr = MAX(nr, howmany(json_array_size(e->devices[PLAN_LOG]), drive_nr_of(e)));
		e->target_nr = MAX(nr, 1) * drive_nr_of(e);
		fewest = MIN(fewest, e->target_nr);
		most_drives = MAX(most_drives, drive_nr_of(e));
	}
	for (struct plan_engine *e = next_engine(p, NULL); e != NULL; e = next_engine(p, e)) {
		if (equal)
			e->target_nr = json_u64(p->in, "targets") ?: MAX(fewest, most_drives);
	}
}

/* --- what is left out --- */

static void
cores_explain(struct plan_server *s)
{
	for (uint32_t i = 0; i < json_array_size(s->sockets); i++) {
		uint32_t target_nr = 0, core_nr = cores_of(s, i);

		for (uint32_t k = 0; k < s->engine_nr; k++)
			target_nr += s->engines[k].socket == i ? s->engines[k].target_nr : 0;
		if (target_nr == 0)
			json_array_append_new(
			    s->notes,
			    json_sprintf("the %u cores of socket %u are left out: it has no engine",
					 core_nr, i));
		else if (target_nr + engines_on(s, i) < core_nr)
			json_array_append_new(
			    s->notes, json_sprintf("%u of the %u cores of socket %u are left out: "
						   "its drives have %u targets",
						   core_nr - target_nr, core_nr, i, target_nr));
	}
}

static void
drives_explain(struct plan_server *s, const struct plan_engine *e, uint64_t target_bytes)
{
	uint64_t used = target_bytes * howmany(e->target_nr, drive_nr_of(e));
	size_t i;

	json_array_each (device, e->devices[PLAN_DRIVE]) {
		const char *name = json_str(device, "name");
		uint64_t size = json_u64(device, "size");

		if (socket_of(s, device) != e->socket)
			json_array_append_new(
			    s->notes, json_sprintf("drive %s is on socket %u, and its engine on %u",
						   name, socket_of(s, device), e->socket));
		if (used * 100 < size * WELL_USED_PCT)
			json_array_append_new(
			    s->notes,
			    json_sprintf("a pool on all engines can fill only %u %% of drive %s",
					 (unsigned)(used * 100 / size), name));
	}
	for (i = 1; i < json_array_size(e->devices[PLAN_PMEM]); i++)
		json_array_append_new(
		    s->notes,
		    json_sprintf("%s is left out: an engine takes one namespace",
				 json_str(json_array_get(e->devices[PLAN_PMEM], i), "name")));
}

static void
omissions_explain(struct plan *p)
{
	uint64_t target_bytes = UINT64_MAX;

	for (struct plan_engine *e = next_engine(p, NULL); e != NULL; e = next_engine(p, e)) {
		uint64_t bytes = drive_bytes_of(e) / howmany(e->target_nr, drive_nr_of(e));

		target_bytes = bytes > 0 ? MIN(target_bytes, bytes) : target_bytes;
	}
	for (struct plan_engine *e = next_engine(p, NULL); e != NULL; e = next_engine(p, e)) {
		drives_explain(e->server, e, target_bytes);
	}
	for (struct plan_server *s = p->servers; s < p->servers + p->server_nr; s++) {
		plan_network_explain(p, s);
		if (s->engine_nr > 0)
			cores_explain(s);
	}
}

/* --- the plan --- */

static json_t *
names_of(const json_t *devices)
{
	json_t *names = json_array();

	for (size_t i = 0; i < json_array_size(devices); i++)
		json_array_append(names, json_object_get(json_array_get(devices, i), "name"));
	return names;
}

static json_t *
engine_json(const struct plan_server *s, const struct plan_engine *e)
{
	const json_t *node = json_object_get(e->port, "NumaNode");

	if (socket_of(s, e->port) != e->socket)
		node = json_array_get(nodes_of(s, e->socket), 0);
	return json_pack("{s:i,s:I,s:s,s:o,s:o,s:O?}", "targets", (int)e->target_nr, "node",
			 json_integer_value(node), "interface", json_str(e->port, "Device"),
			 "drives", names_of(e->devices[PLAN_DRIVE]), "logs",
			 names_of(e->devices[PLAN_LOG]), "pmem",
			 json_object_get(json_array_get(e->devices[PLAN_PMEM], 0), "name"));
}

static json_t *
plan_json(const struct plan *p)
{
	json_t *servers = json_array();

	for (const struct plan_server *s = p->servers; s < p->servers + p->server_nr; s++) {
		json_t *engines = json_array();

		for (uint32_t i = 0; i < s->engine_nr; i++)
			json_array_append_new(engines, engine_json(s, &s->engines[i]));
		json_array_append_new(servers,
				      json_pack("{s:s,s:o,s:O}", "host", json_str(s->in, "host"),
						"engines", engines, "notes", s->notes));
	}
	return json_pack("{s:s,s:o}", "provider", p->provider, "servers", servers);
}

static bool
plan_make(struct plan *p)
{
	const bool equal = json_u64(p->in, "targets") > 0;

	for (size_t i = 0; i < p->server_nr; i++) {
		const json_t *in = json_array_get(json_object_get(p->in, "servers"), i);
		const json_t *fabric = json_object_get(in, "fabric");

		p->servers[i] =
		    (struct plan_server){in, json_incref(json_object_get(fabric, "Sockets")),
					 json_array(), json_array()};
	}
	if (!plan_network_choose(p))
		return false;
	for (struct plan_server *s = p->servers; s < p->servers + p->server_nr; s++)
		if (!json_flag(s->in, "formatted") && !engines_choose(p, s, equal))
			return false;
	targets_choose(p, equal);
	omissions_explain(p);
	return true;
}

json_t *
hardware_plan(const json_t *site)
{
	size_t nr = json_array_size(json_object_get(site, "servers"));
	CLEANUP(freep)
	struct plan_server *servers = calloc(nr + 1, sizeof(*servers));
	struct plan p = {.in = site, .servers = servers, .server_nr = nr};
	json_t *result;

	if (servers == NULL || nr == 0)
		return json_pack("{s:s}", "error", nr > 0 ? "out of memory" : "there is no server");
	result = plan_make(&p) ? plan_json(&p) : json_pack("{s:o}", "error", p.error);
	for (struct plan_engine *e = next_engine(&p, NULL); e != NULL; e = next_engine(&p, e)) {
		for (int kind = 0; kind < PLAN_DEVICE_NR; kind++)
			json_decref(e->devices[kind]);
	}
	for (size_t i = 0; i < nr; i++) {
		json_decref(servers[i].sockets);
		json_decref(servers[i].notes);
		json_decref(servers[i].ports);
	}
	return result;
}
