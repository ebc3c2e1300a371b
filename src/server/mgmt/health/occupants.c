/*
 * Names the containers that hold the space of a pool that is short of it, for judge.c: the largest
 * ones, and the destroyed ones that it keeps for an undelete (undelete/README.md). Damage to a
 * destroyed container is only a notice, because nobody can use it.
 */
#include "base/bytes.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/quota/svc.h"

enum { NAMED_NR = 3 };

/* Tell whether an earlier finding says that the pool lacks space. Such findings are recognized by
 * their command, which asks for a new size. */
static bool
is_short_of_space(struct health *h, const struct st_pool *pool)
{
	const char *remedy = health_text(h, "dmg pool resize %s --", health_pool_name(h, pool));

	for (size_t i = 0; i < h->findings->nr; i++)
		if (strncmp(h->findings->list[i]->command ?: "", remedy, strlen(remedy)) == 0 &&
		    strcmp(h->findings->list[i]->kind, "pool_incomplete") != 0)
			return true;
	return false;
}

struct sized {
	const struct st_cont *cont;
	uint64_t bytes;
};

static void
largest_add(struct sized largest[NAMED_NR], struct sized one)
{
	for (int i = 0; i < NAMED_NR && one.cont != NULL; i++) {
		struct sized other = largest[i];

		if (other.cont == NULL || other.bytes < one.bytes) {
			largest[i] = one;
			one = other;
		}
	}
}

static const char *
former_name(struct health *h, const struct st_cont *cont)
{
	return cont->label[0] != '\0' ? cont->label : health_cont_name(h, cont);
}

/* The text names no owners, because monitoring systems show it to others. */
void
health_largest(struct health *h, const struct st_pool *pool)
{
	const char *name = health_pool_name(h, pool), *list = "";
	struct sized largest[NAMED_NR] = {{0}};
	char size[BYTES_STR_LEN];

	if (!is_short_of_space(h, pool))
		return;
	uvec_for_each (cont, const struct st_cont, &pool->conts)
		if (!st_cont_is_destroyed(cont))
			largest_add(largest, (struct sized){cont, ms_cont_bytes(h->mgmt, cont)});
	for (int i = 0; i < NAMED_NR && largest[i].bytes > 0; i++) {
		const uint32_t snap_nr = largest[i].cont->snap_nr;

		list = health_text(h, "%s%s%s (%s", list, i > 0 ? ", " : "",
				   health_cont_name(h, largest[i].cont),
				   bytes_fmt_bin(largest[i].bytes, size));
		list = snap_nr == 0 ? health_text(h, "%s)", list)
				    : health_text(h, "%s with %u snapshot%s)", list, snap_nr,
						  snap_nr > 1 ? "s" : "");
	}
	if (list[0] != '\0')
		health_say(
		    h,
		    (struct finding){.kind = "pool_largest_containers",
				     .severity = HEALTH_NOTICE,
				     .pool = pool,
				     .command = health_text(h, "dmg pool list-quotas %s", name)},
		    "Pool %s is short of space. Its largest containers: %s.", name, list);
}

void
health_destroyed(struct health *h, const struct st_pool *pool)
{
	const char *name = health_pool_name(h, pool), *list = "";
	struct sized largest[NAMED_NR] = {{0}};
	char size[BYTES_STR_LEN];
	uint64_t bytes = 0;
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool->conts.nr; i++) {
		struct sized one = {pool->conts.v[i]};

		if (!st_cont_is_destroyed(one.cont))
			continue;
		one.bytes = ms_cont_bytes(h->mgmt, one.cont);
		largest_add(largest, one);
		bytes += one.bytes;
		nr++;
	}
	if (nr == 0 || !is_short_of_space(h, pool))
		return;
	for (int i = 0; i < NAMED_NR && largest[i].cont != NULL; i++)
		list = health_text(h, "%s%s%s", list, i > 0 ? ", " : "",
				   former_name(h, largest[i].cont));
	if (nr > NAMED_NR)
		list = health_text(h, "%s and %u more", list, nr - NAMED_NR);
	health_say(
	    h,
	    (struct finding){.kind = "pool_keeps_destroyed",
			     .severity = HEALTH_NOTICE,
			     .pool = pool,
			     .command = health_text(h, "dmg container list-destroyed %s", name)},
	    "Pool %s is short of space, and keeps %s in destroyed containers: %s. 'dmg container "
	    "purge' frees one for good.",
	    name, bytes_fmt_bin(bytes, size), list);
}

void
health_add_destroyed(struct health *h, const struct finding *finding)
{
	const struct st_cont *cont = finding->cont;
	const char *name = health_pool_name(h, cont->pool);

	health_say(
	    h,
	    (struct finding){.kind = "container_destroyed_damaged",
			     .severity = HEALTH_NOTICE,
			     .pool = cont->pool,
			     .command = health_text(h, "dmg container list-destroyed %s", name)},
	    "The destroyed container %s of pool %s would have the finding %s after an undelete.",
	    former_name(h, cont), name, finding->kind);
}
