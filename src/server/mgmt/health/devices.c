/*
 * Findings about storage devices: those that fail or stall, targets whose storage cannot be opened,
 * corrupt or lost values, and devices that are not used as configured. judge.c calls it, and the
 * facts come from the engines' answers to the survey (sources.c).
 */
#include <daos_errno.h>

#include "base/err.h"
#include "server/mgmt/health/health.h"
#include "store/dev/roles.h"

static bool
is_withdrawn(const struct health_rank *r)
{
	return r->engine != NULL && r->engine->withdrawn;
}

/* Report a device that is still in service, but is not reliable enough for the next failure. */
static void
trouble_judge(struct health *h, const struct health_rank *r, const char *device,
	      Met__Trouble trouble)
{
	bool stalls = trouble == MET__TROUBLE__STALLS;

	if (trouble == MET__TROUBLE__NONE || r->explained)
		return;
	health_say(
	    h,
	    (struct finding){.kind = stalls ? "device_slow" : "device_errors",
			     .severity = HEALTH_WARNING,
			     .ranks = &r->rank->rank,
			     .rank_nr = 1,
			     /* The engine sends no heartbeats while it waits for its superblock. */
			     .explains_ranks = device == NULL && r->state == SYS_ST_UNRESPONSIVE},
	    "%s%s of rank %u %s. Check the drive and its load, and replace it if this goes on.",
	    device != NULL ? "Device " : "The metadata tier", device != NULL ? device : "",
	    r->rank->rank,
	    stalls ? "stalls, and holds up the requests that use it" : "gives I/O errors");
}

static bool
has_failed_device(const void *arg, const struct st_target *t)
{
	const Met__Reply *engine = arg;

	return t->index < engine->n_targets && engine->targets[t->index]->bulk_failed;
}

/* Add to the finding that replacing the storage also deletes data that can still be read. */
static void
warn_of_readable_data(struct health *h, struct finding *f)
{
	if (f->loses != NULL)
		f->text = health_text(
		    h,
		    "%s A replacement also deletes the keys and small values that the failed "
		    "targets still have in scm_mount, which 'vos_dump show' can read until then.",
		    f->text);
}

static void
device_judge(struct health *h, struct health_rank *r, size_t device, size_t device_nr)
{
	const Met__Reply *engine = r->engine;
	const char *targets = "", *name = engine->n_devices > 0 ? engine->devices[device] : "0";
	struct finding f = {.kind = "device_failed",
			    .severity = HEALTH_WARNING,
			    .ranks = &r->rank->rank,
			    .rank_nr = 1};
	struct target_set set = {
	    .ranks = f.ranks, .rank_nr = 1, .only = has_failed_device, .arg = engine};
	struct dev_roles roles = dev_roles_parse(engine->device_roles, device_nr);
	Met__Trouble trouble = MET__TROUBLE__NONE;

	for (size_t t = 0; t < engine->n_targets; t++) {
		uint32_t here = dev_roles_for(&roles, device, t);
		uint32_t failed = engine->targets[t]->failed_roles;

		if ((here & DEV_ROLE_DATA) != 0 && engine->targets[t]->bulk_trouble > trouble)
			trouble = engine->targets[t]->bulk_trouble;
		if (engine->targets[t]->bulk_failed &&
		    (here & (failed != 0 ? failed : DEV_ROLE_DATA)) != 0)
			targets = health_text(h, "%s%s%zu", targets, targets[0] ? "," : "", t);
	}
	if (targets[0] == '\0') {
		trouble_judge(h, r, name, trouble);
		return;
	}
	f.text =
	    health_text(h,
			"Device %s of rank %u is missing, faulty or too slow, so these targets "
			"are out of service: %s. If it works again, take it back by naming its "
			"uuid twice. Otherwise find it with 'dmg storage query list-devices "
			"--health', and replace it.",
			name, r->rank->rank, targets);
	if (health_cost(h, &set, &f).flags != 0)
		f.command =
		    health_text(h, "dmg -l %s storage format --replace", r->rank->control_addr);
	else
		f.command = health_text(
		    h, "dmg storage replace nvme --host=%s --old-uuid=OLD --new-uuid=NEW",
		    r->rank->control_addr);
	if (dev_roles_any(&roles) == DEV_ROLE_DATA)
		warn_of_readable_data(h, &f);
	health_add(h, &f);
}

static bool
has_failed_metadata(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && !r->explained && t < r->engine->n_targets; t++)
		if (r->engine->targets[t]->meta_failed)
			return true;
	return false;
}

void
health_failed_devices(struct health *h)
{
	for (struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		size_t nr =
		    r->engine != NULL && r->engine->n_devices > 0 ? r->engine->n_devices : 1;

		for (size_t i = 0; r->engine != NULL && i < nr; i++)
			device_judge(h, r, i, nr);
	}
}

void
health_device_faults(struct health *h)
{
	health_add_ranks(
	    h, is_withdrawn,
	    (struct finding){.kind = "device_fault",
			     .severity = HEALTH_WARNING,
			     .explains_ranks = true,
			     .command = "dmg system stop --ranks="},
	    "has a device that hangs or keeps failing. To replace the device, stop the rank.",
	    "have devices that hang or keep failing. To replace the devices, stop the ranks.");
	health_add_ranks(
	    h, has_failed_metadata,
	    (struct finding){.kind = "metadata_device_failed",
			     .explains_ranks = true,
			     .severity = HEALTH_WARNING,
			     .command = "dmg system stop --ranks="},
	    "has a metadata tier that fails, is full or is too slow. To replace its device, "
	    "stop the rank.",
	    "have metadata tiers that fail, are full or are too slow. To replace their devices, "
	    "stop the ranks.");
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++)
		if (r->engine != NULL && r->engine->checks != NULL)
			trouble_judge(h, r, NULL, r->engine->checks->meta);
}

static bool
has_failed_target(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && !r->explained && t < r->engine->n_targets; t++)
		for (size_t s = 0; s < r->engine->targets[t]->n_shards; s++)
			if (r->engine->targets[t]->shards[s]->failed &&
			    !r->engine->targets[t]->bulk_failed &&
			    !r->engine->targets[t]->meta_failed)
				return true;
	return false;
}

static bool
has_failed(const void *arg, const struct st_target *t)
{
	return st_target_broken(t);
}

/* Returns true if the service has recorded a target of the rank as broken. It does that a moment
 * after the engine has reported the failure. */
static bool
is_failure_recorded(const struct health *h, const struct st_rank *rank)
{
	for (uint32_t p = 0; p < h->pool_nr; p++) {
		for (uint32_t i = 0; i < rank->target_nr; i++) {
			const struct st_target *t = state_target(h->pools[p], rank->rank, i);

			if (t != NULL && st_target_broken(t))
				return true;
		}
	}
	return false;
}

/* Report a rank's failed targets. If starting other ranks could make their replacement harmless,
 * the finding advises that first. */
static void
failed_target_judge(struct health *h, const struct health_rank *r)
{
	struct finding f = {.kind = "target_failed",
			    .severity = HEALTH_WARNING,
			    .ranks = &r->rank->rank,
			    .rank_nr = 1};
	struct target_set set = {.ranks = f.ranks,
				 .rank_nr = 1,
				 .only = is_failure_recorded(h, r->rank) ? has_failed : NULL};
	struct ms_cost cost = health_cost(h, &set, &f);

	f.text =
	    health_text(h,
			"Rank %u cannot open its part of a pool. Restore the files that its log "
			"names, or replace them.",
			r->rank->rank);
	f.command = health_start_command(h, cost.awaited, cost.awaited_nr);
	if (f.command == NULL)
		f.command =
		    health_text(h, "dmg -l %s storage format --replace%s", r->rank->control_addr,
				(cost.flags & (COST_GONE | COST_AT_RISK)) != 0 ? " --force" : "");
	warn_of_readable_data(h, &f);
	health_add(h, &f);
}

/* Returns the error that keeps one of the rank's shards closed, or 0. */
static int
blocked_by(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && !r->explained && t < r->engine->n_targets; t++)
		for (size_t s = 0; s < r->engine->targets[t]->n_shards; s++)
			if (r->engine->targets[t]->shards[s]->blocked_by != 0)
				return r->engine->targets[t]->shards[s]->blocked_by;
	return 0;
}

static void
blocked_target_judge(struct health *h, const struct health_rank *r, int rc)
{
	const char *remedy =
	    rc == -DER_NOMEM
		? "The engine lacks open files, memory mappings or memory. If that lasts, raise "
		  "'ulimit -n' or vm.max_map_count, or free memory, and restart daos_server"
		: health_text(h, "Remove the cause that its log names (%s), and restart the rank",
			      err_text(rc));

	health_say(h,
		   (struct finding){.kind = "target_blocked",
				    .severity = HEALTH_WARNING,
				    .ranks = &r->rank->rank,
				    .rank_nr = 1},
		   "Rank %u cannot open its part of a pool for now. %s. Keep its storage.",
		   r->rank->rank, remedy);
}

/* Each rank gets its own finding, because the advised command gives up data on every server that it
 * names. */
void
health_failed_targets(struct health *h)
{
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		if (blocked_by(r) != 0)
			blocked_target_judge(h, r, blocked_by(r));
		if (has_failed_target(r))
			failed_target_judge(h, r);
	}
}

static bool
looks_for_damage(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && t < r->engine->n_targets; t++)
		for (size_t s = 0; s < r->engine->targets[t]->n_shards; s++)
			if (r->engine->targets[t]->shards[s]->scrub_urgent)
				return true;
	return false;
}

static bool
has_lost_values(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && t < r->engine->n_targets; t++)
		for (size_t s = 0; s < r->engine->targets[t]->n_shards; s++)
			if (r->engine->targets[t]->shards[s]->has_lost_values)
				return true;
	return false;
}

void
health_damage(struct health *h)
{
	health_add_ranks(
	    h, looks_for_damage,
	    (struct finding){.kind = "data_corrupt", .severity = HEALTH_WARNING},
	    "has found corrupt data, and is checking and repairing all that it stores. "
	    "Stop no other rank until this warning ends.",
	    "have found corrupt data, and are checking and repairing all that they "
	    "store. Stop no other rank until this warning ends.");
	health_add_ranks(
	    h, has_lost_values,
	    (struct finding){.kind = "data_lost",
			     .severity = HEALTH_WARNING,
			     .command = "daos container check POOL CONTAINER"},
	    "has found values without a good copy, which are corrupt or went with lost "
	    "storage. Its log names the objects. This warning lasts until scrubbing finds "
	    "them gone.",
	    "have found values without a good copy, which are corrupt or went with lost "
	    "storage. Their logs name the objects. This warning lasts until scrubbing finds "
	    "them gone.");
}

static bool
uses_io_threads(const struct health_rank *r)
{
	for (size_t t = 0; r->engine != NULL && t < r->engine->n_targets; t++)
		if (r->engine->targets[t]->io_threads)
			return true;
	return false;
}

static bool
has_other_roles(const struct health_rank *r)
{
	return r->engine != NULL && r->engine->roles_differ;
}

static bool
has_dir_in_memory(const struct health_rank *r)
{
	return r->engine != NULL && r->engine->dir_in_memory;
}

void
health_device_setup(struct health *h)
{
	health_add_ranks(h, uses_io_threads,
			 (struct finding){.kind = "io_threads", .severity = HEALTH_NOTICE},
			 "has no io_uring and uses I/O threads, which take more CPU time.",
			 "have no io_uring and use I/O threads, which take more CPU time.");
	health_add_ranks(
	    h, has_dir_in_memory,
	    (struct finding){.kind = "engine_dir_in_memory", .severity = HEALTH_WARNING},
	    "keeps its own files in memory, so a reboot would lose all data on its drives. Stop "
	    "daos_server, and move the files to a disk that control_metadata names.",
	    "keep their own files in memory, so a reboot would lose all data on their drives. On "
	    "one server at a time, stop daos_server and move the files to a disk that "
	    "control_metadata names.");
	health_add_ranks(
	    h, has_other_roles,
	    (struct finding){.kind = "roles_not_applied", .severity = HEALTH_NOTICE},
	    "keeps its logs and metadata where formatting put them, and not where bdev_roles says. "
	    "To move them, replace its storage.",
	    "keep their logs and metadata where formatting put them, and not where bdev_roles "
	    "says. To move them, replace the storage of one rank at a time.");
}
