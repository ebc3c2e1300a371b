/*
 * Lets coroutines that ask the same question share one run of it (co_share.h). One caller makes the
 * run, and its followers wait for the answer. All state is on the callers' stacks.
 */
#include "runtime/co_share.h"

#include <string.h>

#include "runtime/xs.h"

struct caller {
	struct list link; /* in the list of runs, or in the followers of one */
	const struct co_question *q;
	struct co_waitq wake;
	struct list followers;
	bool begun;    /* its run takes no more followers */
	bool answered; /* by the run that it followed */
};

static struct caller *
run_find(struct list *runs, const struct co_question *q, bool begun)
{
	list_for_each_entry (c, struct caller, link, runs)
		if (c->begun == begun && c->q->key_len == q->key_len &&
		    memcmp(c->q->key, q->key, q->key_len) == 0)
			return c;
	return NULL;
}

static void
followers_tell(struct caller *self, bool answered)
{
	struct caller *c;

	while ((c = list_first(&self->followers, struct caller, link)) != NULL) {
		if (answered)
			memcpy(c->q->answer, self->q->answer, c->q->answer_len);
		c->answered = answered;
		list_del(&c->link);
		co_waitq_wake_all(&c->wake);
	}
}

int co_fn
co_share(struct list *runs, const struct co_question *q)
{
	uint64_t until_ns = xs_now_ns(co_xs()) + q->patience_ns;
	struct caller self = {.q = q}, *next = run_find(runs, q, false);
	int rc;

	co_waitq_init(&self.wake);
	list_init(&self.followers);
	if (next != NULL) {
		list_push_back(&next->followers, &self.link);
		co_waitq_wait(&self.wake, until_ns + q->patience_ns);
		list_del(&self.link);
		return self.answered ? 0 : q->run(q->arg);
	}
	list_push_back(runs, &self.link);
	if (run_find(runs, q, true) != NULL)
		co_waitq_wait(&self.wake, until_ns);
	self.begun = true;
	rc = q->run(q->arg);
	list_del(&self.link);
	followers_tell(&self, rc == 0);
	next = run_find(runs, q, false);
	if (next != NULL)
		co_waitq_wake_all(&next->wake);
	return rc;
}
