/*
 * The memory that dfuse shares with the interception libraries.
 *
 * Whoever writes a segment can disturb the files that it describes. Each guest of a mount for
 * several users therefore gets a segment of their own, which describes only files that they have
 * opened.
 */
#include <stdlib.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/shm.h>
#include <unistd.h>

#include "client/dfs/delegation/helper/helper.h"
#include "posix/fuse/takeover/takeover.h"

enum { GUEST_MAX = 1024 };

struct guest {
	struct guest *next;
	uid_t uid;
	int shm_id;
	struct il_shared *shared;
};

/* The segment is marked for removal at once, so it goes with its last user, however that ends. */
static void *
segment_create(size_t bytes, uid_t uid, mode_t mode, uint64_t cookie, int *ret_id)
{
	struct shmid_ds ds = {.shm_perm = {.uid = uid, .gid = getegid(), .mode = mode}};
	int id = shmget(IPC_PRIVATE, bytes, IPC_CREAT | SHM_NORESERVE | 0600);
	uint64_t *segment;

	if (id < 0)
		return NULL;
	segment = shmat(id, NULL, 0);
	shmctl(id, IPC_RMID, NULL);
	if ((intptr_t)segment == -1)
		return NULL;
	if (shmctl(id, IPC_SET, &ds) != 0) {
		shmdt(segment);
		return NULL;
	}
	*segment = cookie;
	*ret_id = id;
	return segment;
}

/* cookie may be NULL. The id of a segment that nobody has kept may name another by now. */
static void *
segment_attach(int id, size_t bytes, const uint64_t *cookie)
{
	uint64_t *segment = shmat(id, NULL, 0);
	struct shmid_ds ds;

	if ((intptr_t)segment == -1)
		return NULL;
	if (shmctl(id, IPC_STAT, &ds) == 0 && ds.shm_segsz == bytes &&
	    ds.shm_perm.cuid == geteuid() && (cookie == NULL || *segment == *cookie))
		return segment;
	shmdt(segment);
	return NULL;
}

static void
guests_inherit(struct bypass *b)
{
	for (struct saved_guest *s = NULL; (s = record_next(s, RECORD_GUEST)) != NULL;) {
		struct il_shared *shared =
		    segment_attach(s->shm_id, sizeof(*shared), &b->state->cookie);
		struct guest *g = shared != NULL ? malloc(sizeof(*g)) : NULL;

		if (g == NULL) {
			record_free(s);
			continue;
		}
		bypass_writes_init(shared);
		*g = (struct guest){
		    .next = b->guests, .uid = s->uid, .shm_id = s->shm_id, .shared = shared};
		b->guests = g;
	}
}

/* A library may be in the middle of a call, so a successor uses the same memory if it can. */
static bool
segments_inherit(struct bypass *b)
{
	b->shm_id = state_get()->shm_id;
	b->state_shm_id = state_get()->state_shm_id;
	b->state = segment_attach(b->state_shm_id, sizeof(*b->state), NULL);
	if (b->state != NULL)
		b->shared = segment_attach(b->shm_id, sizeof(*b->shared), &b->state->cookie);
	if (b->state == NULL || b->shared == NULL)
		return false;
	b->state->serves = 0;
	if (pthread_mutex_lock(&b->state->alive) == EOWNERDEAD)
		pthread_mutex_consistent(&b->state->alive);
	b->state->unstored_nr = 0;
	/* A request with the predecessor's secret may be waiting. */
	b->shared->secret = b->secret = b->shared->secret ?: b->secret;
	b->shared->generation++;
	bypass_writes_init(b->shared);
	for (uint32_t i = 0; i < IL_BUSY_NR; i++)
		b->shared->busy_nr[i] = 0;
	guests_inherit(b);
	return true;
}

void
bypass_resumed(struct dfuse *d)
{
	struct bypass *b = &d->bypass;

	if (b->shared == NULL)
		return;
	dfuse_lock(d);
	bypass_holders_changed_locked(d);
	bypass_losses_changed_locked(d);
	dfuse_unlock(d);
	b->state->serves = IL_VERSION;
}

int
bypass_segment_id(const struct dfuse *d, const struct il_shared *segment)
{
	for (const struct guest *g = d->bypass.guests; g != NULL; g = g->next)
		if (g->shared == segment)
			return g->shm_id;
	return d->bypass.shm_id;
}

struct il_shared *
bypass_segment_by_id(const struct dfuse *d, int id)
{
	for (const struct guest *g = d->bypass.guests; g != NULL; g = g->next)
		if (g->shm_id == id)
			return g->shared;
	return id == d->bypass.shm_id ? d->bypass.shared : NULL;
}

void
bypass_init(struct dfuse *d)
{
	struct bypass *b = &d->bypass;
	pthread_mutexattr_t attr;
	uint64_t cookie;

	b->memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * getpagesize();
	if (is_supervised()) /* the next dfuse may have another IPC namespace */
		return;
	b->used_files = calloc(IL_FILE_NR, sizeof(*b->used_files));
	if (b->used_files == NULL || getrandom(&cookie, sizeof(cookie), 0) != sizeof(cookie) ||
	    getrandom(&b->secret, sizeof(b->secret), 0) != sizeof(b->secret))
		return;
	if (state_get()->il_version == IL_MEMORY_VERSION && segments_inherit(b))
		return;
	b->state = segment_create(sizeof(*b->state), d->uid, 0644, cookie, &b->state_shm_id);
	if (b->state == NULL)
		return;
	b->state->serves = IL_VERSION;
	pthread_mutexattr_init(&attr);
	pthread_mutexattr_setpshared(&attr, PTHREAD_PROCESS_SHARED);
	pthread_mutexattr_setrobust(&attr, PTHREAD_MUTEX_ROBUST);
	pthread_mutex_init(&b->state->alive, &attr);
	pthread_mutexattr_destroy(&attr);
	pthread_mutex_lock(&b->state->alive);
	b->shared = segment_create(sizeof(*b->shared), d->uid, 0600, cookie, &b->shm_id);
	if (b->shared != NULL)
		b->shared->secret = b->secret;
	bypass_writes_init(b->shared);
	state_get()->shm_id = b->shm_id;
	state_get()->state_shm_id = b->state_shm_id;
	state_get()->il_version = b->shared != NULL ? IL_MEMORY_VERSION : 0;
}

/* libdfs uses the segment until the process ends. */
void
bypass_names_init(struct dfuse *d)
{
	const struct dfuse_cache *c = &d->home->cache;
	const double kept_s = MAX(MAX(c->attr, c->negative), MAX(c->dentry, c->dentry_dir));
	struct bypass *b = &d->bypass;
	struct il_names *names;

	if (b->shared == NULL || d->home->dfs == NULL)
		return;
	names = segment_create(sizeof(*names), d->uid, 0600,
			       b->state->cookie + b->shared->generation, &b->names_shm_id);
	if (names == NULL)
		return;
	names->generation = b->shared->generation;
	if (d->resuming)
		names->inherited_ms =
		    il_clock_ms() + (uint64_t)(1000 * (1 + (c->coherent ? 1 : kept_s)));
	if (dfs_helpers_begin(d->home->dfs, &names->dfs) == 0)
		b->names = names;
	else
		shmdt(names);
}

void
bypass_fini(struct dfuse *d)
{
	struct bypass *b = &d->bypass;

	for (struct guest *g = b->guests, *next; g != NULL; g = next) {
		next = g->next;
		shmdt(g->shared);
		free(g);
	}
	if (b->shared != NULL)
		shmdt(b->shared);
	if (b->state != NULL) {
		pthread_mutex_unlock(&b->state->alive);
		shmdt(b->state);
	}
	for (struct dfs_gone_name *next; b->gone != NULL; b->gone = next) {
		next = b->gone->next;
		free(b->gone);
	}
	free(b->used_files);
	*b = (struct bypass){0};
}

static void
guest_save(const struct guest *g)
{
	struct saved_guest *s = record_alloc(sizeof(*s));

	if (s == NULL)
		return;
	s->uid = g->uid;
	s->shm_id = g->shm_id;
	s->head.kind = RECORD_GUEST;
}

static const struct guest *
guest_get_locked(struct bypass *b, uid_t uid, bool create)
{
	uint32_t nr = 0;
	struct guest *g;

	for (g = b->guests; g != NULL && g->uid != uid; g = g->next)
		nr++;
	if (g != NULL || !create || nr == GUEST_MAX || (g = malloc(sizeof(*g))) == NULL)
		return g;
	*g = (struct guest){.next = b->guests, .uid = uid};
	g->shared = segment_create(sizeof(*g->shared), uid, 0600, b->state->cookie, &g->shm_id);
	if (g->shared != NULL) {
		bypass_writes_init(g->shared);
		guest_save(g);
		b->guests = g;
		return g;
	}
	free(g);
	return NULL;
}

struct il_shared *
bypass_segment(fuse_req_t req, int *ret_id)
{
	struct dfuse *d = dfuse_of(req);
	const struct guest owner = {.shm_id = d->bypass.shm_id, .shared = d->bypass.shared};
	const struct guest *g = &owner;

	if (!bypass_allowed(req)) {
		if (owner.shared == NULL || d->home->dfs == NULL || d->home->dfs->epoch != 0)
			return NULL;
		dfuse_lock(d);
		g = guest_get_locked(&d->bypass, fuse_req_ctx(req)->uid, ret_id != NULL);
		dfuse_unlock(d);
	}
	if (g != NULL && ret_id != NULL)
		*ret_id = g->shm_id;
	return g != NULL ? g->shared : NULL;
}
