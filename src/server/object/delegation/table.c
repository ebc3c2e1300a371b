/*
 * A target's table of delegations, which is in memory and bounded. table.h has the structures.
 *
 * A domain is the table's part for one container. It has a record for each object for which a
 * delegation was asked, and a holder for each session that has delegations. A struct deleg links
 * one holder to one record.
 *
 * A record without delegations is unheld. It stays until its room is needed, because its version
 * can still confirm a client's cached copy. A holder's era changes whenever the target ends
 * delegations that the holder has not released. Versions and eras come from one counter, which
 * starts at a random value, so those from before a restart do not match.
 */
#define LOG_FACILITY "object"

#include "server/object/delegation/table.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/invariant.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/leases.h"
#include "server/dtx/dtx_group.h"

enum {
	DELEGS_MAX = 1 << 20,
	UNHELD_MAX = 1 << 16,
	DOMAIN_IDLE_MS = 60000,
};

static uint64_t
hash_in(const struct domain *d, uint64_t a, uint64_t b)
{
	return hash_combine(d->node.hash, hash_combine(a, b));
}

/* --- records --- */

static void
record_free(struct obj_delegs *t, struct record *r)
{
	INVARIANT(list_empty(&r->delegs) && r->file_nr[FILE_OPEN] + r->file_nr[FILE_WRITE] == 0);
	htable_remove(&t->records, &r->node);
	list_del(&r->of_domain);
	list_del(&r->unheld);
	t->unheld_nr--;
	if (deleg_is_home(r->oid))
		free(r->file_versions);
	free(r->exclusive);
	free(r);
}

/* Give the record a new version, such that no earlier one confirms a client's cached copy. */
static void
record_outdate(struct obj_delegs *t, struct record *r)
{
	r->version = r->changer_from = ++t->counter;
	if (deleg_is_home(r->oid))
		r->files_from = r->version;
}

struct record *
record_find(struct obj_delegs *t, struct domain *d, daos_obj_id_t oid, bool create)
{
	uint64_t hash = hash_in(d, oid.lo, oid.hi);
	struct record *r;

	r = HTABLE_FIND(it, struct record, node, &t->records, hash,
			it->domain == d && it->oid.lo == oid.lo && it->oid.hi == oid.hi);
	if (r != NULL)
		return r;
	r = create ? mem_new(struct record) : NULL;
	if (r == NULL)
		return NULL;
	while (t->unheld_nr >= UNHELD_MAX)
		record_free(t, list_entry(t->unheld.next, struct record, unheld));
	r->domain = d;
	r->oid = oid;
	record_outdate(t, r);
	list_init(&r->delegs);
	list_init(&r->parts);
	htable_insert(&t->records, &r->node, hash);
	list_push_back(&d->records, &r->of_domain);
	list_push_back(&t->unheld, &r->unheld);
	t->unheld_nr++;
	return r;
}

struct record *
record_of(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid, bool create)
{
	struct domain *d = domain_find(svc, cont, create);

	return d != NULL ? record_find(&svc->delegs, d, oid, create) : NULL;
}

static void
unheld_update(struct obj_delegs *t, struct record *r)
{
	t->unheld_nr -= !list_empty(&r->unheld);
	list_del(&r->unheld);
	if (!list_empty(&r->delegs) || !list_empty(&r->parts) ||
	    r->file_nr[FILE_OPEN] + r->file_nr[FILE_WRITE] > 0)
		return;
	list_push_back(&t->unheld, &r->unheld);
	t->unheld_nr++;
}

void
record_update(struct obj_delegs *t, struct record *r)
{
	if (r->whole != NULL && list_empty(&r->delegs)) {
		list_del(&r->parts);
		unheld_update(t, r->whole);
		r->whole = NULL;
	}
	unheld_update(t, r);
}

void
record_changed(struct obj_delegs *t, struct record *r, uint64_t session)
{
	if (r->changer != session) {
		r->changer = session;
		r->changer_from = r->version;
	}
	r->version = ++t->counter;
}

/* Most homes have no reader while their files are written, so the versions of single files are
 * allocated only after a mount has asked for a delegation. */
void
home_changed(struct obj_delegs *t, struct record *r, uint64_t key, uint64_t session)
{
	record_changed(t, r, session);
	if (r->file_versions == NULL && r->asked)
		r->file_versions = calloc(DELEG_HOME_FILES, sizeof(*r->file_versions));
	if (r->file_versions != NULL)
		r->file_versions[key] = r->version;
	else
		r->files_from = r->version;
}

uint64_t
home_unchanged(const struct record *r, uint64_t version)
{
	uint64_t files = 0;

	if (version < r->files_from || version > r->version)
		return 0;
	for (uint32_t key = 0; key < DELEG_HOME_FILES; key++)
		files |= (uint64_t)(r->file_versions == NULL || r->file_versions[key] <= version)
			 << key;
	return files;
}

void
visit_note(struct visits *v, uint64_t by, uint64_t now_ns)
{
	if (by != v->by)
		v->other_ns = v->ns;
	v->by = by;
	v->ns = now_ns;
}

/* --- holders --- */

struct holder *
holder_find(struct obj_delegs *t, struct domain *d, uint64_t session, bool create)
{
	uint64_t hash = hash_in(d, session, 0);
	struct holder *h;

	h = HTABLE_FIND(it, struct holder, node, &t->holders, hash,
			it->domain == d && it->session == session);
	if (h != NULL)
		return h;
	h = create ? mem_new(struct holder) : NULL;
	if (h == NULL)
		return NULL;
	h->domain = d;
	h->session = session;
	h->era = ++t->counter;
	list_init(&h->delegs);
	co_waitq_init(&h->recalls);
	htable_insert(&t->holders, &h->node, hash);
	list_push_back(&d->holders, &h->of_domain);
	list_push_back(&t->by_renewal, &h->by_renewal);
	return h;
}

void
holder_put(struct obj_delegs *t, struct holder *h)
{
	if (!list_empty(&h->delegs))
		return;
	if (h->waiter_nr > 0) {
		co_waitq_wake_all(&h->recalls);
		return;
	}
	htable_remove(&t->holders, &h->node);
	list_del(&h->of_domain);
	list_del(&h->by_renewal);
	free(h);
}

void
holder_renew(struct obj_delegs *t, struct holder *h, uint64_t now_ns)
{
	h->renewed_ns = now_ns;
	list_del(&h->by_renewal);
	list_push_back(&t->by_renewal, &h->by_renewal);
}

/* --- delegations --- */

static void
deleg_free(struct obj_delegs *t, struct deleg *deleg)
{
	struct record *r = deleg->record;

	list_del(&deleg->of_record);
	list_del(&deleg->of_holder);
	free(deleg->follower);
	free(deleg);
	t->deleg_nr--;
	record_update(t, r);
	co_waitq_wake_all(&t->released);
}

void
deleg_release(struct obj_delegs *t, struct deleg *deleg)
{
	struct holder *h = deleg->holder;

	deleg_free(t, deleg);
	holder_put(t, h);
}

/* Replace a delegation that ends without a release by an open delegation of all its files. A holder
 * reports its open files only just before it releases, so any of them may be open. */
static void
opens_keep(struct obj_delegs *t, const struct deleg *deleg, uint64_t now_ns)
{
	struct record *r = deleg->record;
	const struct file_deleg all = {.record = r,
				       .key = DELEG_KEY_ALL,
				       .user = deleg->holder->user,
				       .client = deleg->holder->client,
				       .grant = deleg_lapsed_grant(r->oid)};

	if (deleg_is_part(r->oid))
		return;
	if (all.user != 0 && !deleg_is_super(r->oid) && file_deleg_add(t, &all, now_ns) == NULL)
		r->domain->crowded_ns = now_ns;
}

void
deleg_revoke(struct obj_delegs *t, struct deleg *deleg, uint64_t now_ns)
{
	INVARIANT(deleg_lapsed(deleg, now_ns));
	opens_keep(t, deleg, now_ns);
	deleg->holder->era = ++t->counter;
	deleg_release(t, deleg);
}

static uint64_t
deleg_until(const struct deleg *deleg)
{
	uint64_t ns = deleg->recalled ? 0 : deleg->holder->renewed_ns + DELEG_LEASE_MS * MS_NS;

	return ns > deleg->until_ns ? ns : deleg->until_ns;
}

bool
deleg_lapsed(const struct deleg *deleg, uint64_t now_ns)
{
	return now_ns > deleg_until(deleg);
}

void
deleg_recall_files(struct deleg *deleg, struct recalled_files files)
{
	struct holder *h = deleg->holder;

	deleg->recalled_files.all |= files.all;
	deleg->recalled_files.changing |= files.changing;
	if (deleg->recalled)
		return;
	deleg->until_ns = deleg_until(deleg);
	deleg->recalled = h->news = true;
	list_del(&deleg->of_holder);
	list_push_front(&h->delegs, &deleg->of_holder);
	co_waitq_wake_all(&h->recalls);
}

void
deleg_recall(struct deleg *deleg)
{
	deleg_recall_files(deleg, (struct recalled_files){.all = UINT64_MAX});
}

void
deleg_narrow(struct obj_delegs *t, struct deleg *deleg, uint64_t kept)
{
	struct holder *h = deleg->holder;

	deleg->files &= kept;
	deleg->recalled_files.all &= kept;
	deleg->recalled_files.changing &= kept;
	deleg->recalled = deleg->recalled_files.all != 0;
	h->news |= deleg->recalled;
	if (!deleg->recalled) {
		list_del(&deleg->of_holder);
		list_push_back(&h->delegs, &deleg->of_holder);
	}
	co_waitq_wake_all(&t->released);
}

struct deleg *
deleg_find(const struct record *r, uint64_t session)
{
	struct list *pos;

	list_for_each (pos, &r->delegs) {
		struct deleg *deleg = list_entry(pos, struct deleg, of_record);

		if (deleg->holder->session == session)
			return deleg;
	}
	return NULL;
}

bool
record_is_held_by_others(const struct record *r, uint64_t session, uint64_t files, bool only_writes)
{
	const struct list *pos;

	if (r == NULL)
		return false;
	list_for_each (pos, &r->delegs) {
		const struct deleg *deleg = list_entry(pos, const struct deleg, of_record);

		if (deleg->holder->session != session && (deleg->files & files) != 0 &&
		    (deleg->write || !only_writes))
			return true;
	}
	return false;
}

void
holder_prune(struct obj_delegs *t, struct holder *h, bool writes, uint64_t now_ns)
{
	struct list *pos, *next;

	h->waiter_nr++;
	list_for_each_safe (pos, next, &h->delegs) {
		struct deleg *deleg = list_entry(pos, struct deleg, of_holder);

		if ((writes || !deleg->write) && deleg_lapsed(deleg, now_ns))
			deleg_revoke(t, deleg, now_ns);
	}
	h->waiter_nr--;
	holder_put(t, h);
}

/* Look at the holder that was renewed longest ago. Its write delegations stay until a fence. */
static void
holders_sweep(struct obj_delegs *t, uint64_t now_ns)
{
	struct holder *h = list_first(&t->by_renewal, struct holder, by_renewal);

	if (h == NULL || now_ns - h->renewed_ns < 2 * MS_NS * DELEG_LEASE_MS)
		return;
	list_del(&h->by_renewal);
	list_push_back(&t->by_renewal, &h->by_renewal);
	holder_prune(t, h, false, now_ns);
}

struct deleg *
deleg_add(struct obj_delegs *t, struct record *r, uint64_t session, uint64_t now_ns)
{
	struct deleg *deleg;
	struct holder *h;

	holders_sweep(t, now_ns);
	deleg = deleg_find(r, session);
	if (deleg != NULL)
		return deleg;
	h = holder_find(t, r->domain, session, true);
	deleg = h != NULL && t->deleg_nr < DELEGS_MAX ? mem_new(struct deleg) : NULL;
	if (deleg == NULL) {
		if (h != NULL)
			holder_put(t, h);
		return NULL;
	}
	deleg->record = r;
	deleg->holder = h;
	list_push_back(&r->delegs, &deleg->of_record);
	record_update(t, r);
	list_push_back(&h->delegs, &deleg->of_holder);
	t->deleg_nr++;
	return deleg;
}

/* --- domains --- */

/* Outdate all records of a domain and free the unheld ones, because their objects may change
 * without this target seeing it. */
static void
versions_outdate(struct obj_delegs *t, struct domain *d)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &d->records) {
		struct record *r = list_entry(pos, struct record, of_domain);

		record_outdate(t, r);
		if (!list_empty(&r->unheld))
			record_free(t, r);
	}
}

/* End the delegations of a domain. If opens_ns is 0, all of them end. Otherwise it is the present
 * time: the open and write delegations of files stay, and the others become open delegations. */
static void
domain_clear(struct obj_delegs *t, struct domain *d, uint64_t opens_ns)
{
	struct list *pos, *next, *at, *after;

	if (opens_ns == 0)
		file_delegs_clear(t, d);
	list_for_each_safe (pos, next, &d->holders) {
		struct holder *h = list_entry(pos, struct holder, of_domain);

		list_for_each_safe (at, after, &h->delegs) {
			if (opens_ns != 0)
				opens_keep(t, list_entry(at, struct deleg, of_holder), opens_ns);
			deleg_free(t, list_entry(at, struct deleg, of_holder));
		}
		h->era = ++t->counter;
		holder_put(t, h);
	}
	versions_outdate(t, d);
}

static void
domain_free(struct obj_delegs *t, struct domain *d)
{
	domain_clear(t, d, 0);
	htable_remove(&t->domains, &d->node);
	list_del(&d->link);
	free(d);
}

/* Recall what this target has granted in place of a home's first member while that was down. A new
 * map may bring the first member back, and writers would then recall delegations only there. */
static void
interim_homes_recall(struct obj_delegs *t, struct domain *d)
{
	struct list *pos, *at;

	list_for_each (pos, &d->records) {
		struct record *r = list_entry(pos, struct record, of_domain);

		if (!r->interim)
			continue;
		r->interim = false;
		record_outdate(t, r);
		list_for_each (at, &r->delegs)
			deleg_recall(list_entry(at, struct deleg, of_record));
	}
}

/* Adapt a domain to a new pool map. A target sees every change of its shards as long as it keeps
 * them and stays in service, so its table remains valid when other targets come and go. `own` packs
 * this target's state and the map version of its last return into one number, to detect a change of
 * either. */
static void
domain_update(struct obj_svc *svc, struct domain *d, struct pool_shard *pool)
{
	uint64_t own = dtx_self_of(svc->dtx, pool, NULL);
	struct map_target self = pool_map_lagging(pool->map, pool->self_id);

	own = (own << 8 | self.state) << 32 | self.up_ver;
	if (pool->owners.unknown_ver > d->map_ver) {
		if (d->map_ver != 0 && (own != d->own || pool->owners.dropped_ver > d->map_ver))
			domain_clear(&svc->delegs, d, own == d->own ? xs_now_ns(svc->xs) : 0);
		d->since_ns = pool->owners.writes_ns;
		d->asked = false;
	}
	if (pool_map_move(pool->map)->layout_ver > d->map_ver)
		versions_outdate(&svc->delegs, d);
	if (own != d->own ||
	    MAX(pool->owners.dropped_ver, pool_map_move(pool->map)->layout_ver) > d->map_ver)
		d->homes_ns = pool->map_ns;
	interim_homes_recall(&svc->delegs, d);
	d->map_ver = pool->map_ver;
	d->own = own;
}

static bool
domain_is_idle(const struct obj_svc *svc, const struct domain *d)
{
	return list_empty(&d->records) && list_empty(&d->holders) && !d->asking &&
	       xs_now_ns(svc->xs) - d->since_ns > DOMAIN_IDLE_MS * MS_NS;
}

static struct domain *
domain_create(struct obj_svc *svc, const struct cont_shard *cont)
{
	struct obj_delegs *t = &svc->delegs;
	struct domain *d = list_first(&t->all_domains, struct domain, link);

	if (d != NULL && domain_is_idle(svc, d)) {
		domain_free(t, d);
	} else if (d != NULL) {
		list_del(&d->link);
		list_push_back(&t->all_domains, &d->link);
	}
	d = mem_new(struct domain);
	if (d == NULL)
		return NULL;
	if (t->counter == 0)
		t->counter = env_rand_u64(xs_env(svc->xs)) >> 1 | 1;
	uuid_copy(d->pool, cont->pool->uuid);
	uuid_copy(d->cont, cont->uuid);
	list_init(&d->records);
	list_init(&d->holders);
	htable_insert(&t->domains, &d->node, cont->node.hash);
	list_push_back(&t->all_domains, &d->link);
	return d;
}

struct domain *
domain_find(struct obj_svc *svc, const struct cont_shard *cont, bool create)
{
	struct obj_delegs *t = &svc->delegs;
	struct domain *d = HTABLE_FIND(it, struct domain, node, &t->domains, cont->node.hash,
				       memcmp(it->cont, cont->uuid, sizeof(uuid_t)) == 0 &&
					   memcmp(it->pool, cont->pool->uuid, sizeof(uuid_t)) == 0);

	if (d == NULL && create)
		d = domain_create(svc, cont);
	if (d != NULL && d->map_ver != cont->pool->map_ver && cont->pool->map != NULL)
		domain_update(svc, d, cont->pool);
	return d;
}

void
obj_delegs_forget(struct obj_svc *svc, const uuid_t pool, const uuid_t cont)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &svc->delegs.all_domains) {
		struct domain *d = list_entry(pos, struct domain, link);

		if ((cont != NULL && uuid_compare(d->cont, cont) != 0) ||
		    uuid_compare(d->pool, pool) != 0)
			continue;
		domain_clear(&svc->delegs, d, 0);
		d->homes_ns = UINT64_MAX;
		if (domain_is_idle(svc, d))
			domain_free(&svc->delegs, d);
	}
}

void
obj_delegs_map_changed(struct obj_delegs *t, const struct pool_map *map)
{
	struct list *pos;
	uuid_t pool;

	pool_map_uuid(map, pool);
	list_for_each (pos, &t->by_renewal) {
		struct holder *h = list_entry(pos, struct holder, by_renewal);

		if (h->domain->map_ver < pool_map_version(map) &&
		    uuid_compare(h->domain->pool, pool) == 0)
			co_waitq_wake_all(&h->recalls);
	}
}

void
obj_delegs_init(struct obj_delegs *t)
{
	htable_init(&t->domains);
	htable_init(&t->records);
	htable_init(&t->holders);
	htable_init(&t->file_grants);
	htable_init(&t->file_keys);
	for (enum file_mode mode = 0; mode < FILE_MODE_NR; mode++)
		list_init(&t->files_by_age[mode]);
	list_init(&t->all_domains);
	list_init(&t->unheld);
	list_init(&t->by_renewal);
	list_init(&t->changes);
	list_init(&t->tells);
	co_waitq_init(&t->released);
}

void
obj_delegs_fini(struct obj_delegs *t)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &t->all_domains)
		domain_free(t, list_entry(pos, struct domain, link));
	htable_fini(&t->domains);
	htable_fini(&t->records);
	htable_fini(&t->holders);
	htable_fini(&t->file_grants);
	htable_fini(&t->file_keys);
}
