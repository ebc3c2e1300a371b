/*
 * Load "bank": transactions that clash. Tellers of several clients move money between accounts,
 * which are keys of several objects, of one copy or of more; some read accounts that they do not
 * change, some copy a number that somebody else counts up by plain updates; auditors read
 * everything, some of them from a snapshot that they have taken. A client that is cut off in the
 * middle stands for one that dies.
 *
 *	- no money is made or lost: in every audit, at whatever moment, and in the end
 *	- what a snapshot shows never changes
 *	- what was committed is there: the versions of each account form one chain, in which nobody
 *	  who committed is missing and nothing was overwritten twice
 *	- there is an order of all of them that explains what each read: the graph of who saw, was
 *	  seen and overwrote whom, and who came after whom in one client, has no circle
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storm.h"

enum {
	TELLERS = 3, /* per client */
	OBJECTS = 3,
	KEYS = 3, /* per object */
	ACCOUNTS = OBJECTS * KEYS,
	COUNTER = ACCOUNTS,  /* changed by plain updates */
	COPY = ACCOUNTS + 1, /* of its number, made by transactions */
	ALL = ACCOUNTS + 2,
	MONEY = 100, /* of each in the beginning */
	NODES = 100000,
	SNAPS = 10,
	SNAP_PAUSE_MS = 4000, /* up to */
};

/* What is stored in an account. */
struct value {
	int64_t money;
	uint64_t version; /* number of the node that wrote it; 0 = of the beginning */
};

/* Who read and changed something: one try of a transaction, or a plain update. */
struct node {
	bool committed;
	uint8_t mark; /* of the search */
	uint8_t nr;   /* accounts it looked at; the first write_nr it changed */
	uint8_t write_nr;
	uint32_t before; /* committed by this client before this one began; 0 = none */
	uint8_t account[ALL];
	uint32_t saw[ALL]; /* the version of each */
};

/* A snapshot and the versions that were there. */
struct snap {
	daos_epoch_t epoch;
	uint32_t saw[ACCOUNTS];
};

struct bank {
	struct storm *st;
	bool copies;
	bool stop;
	daos_handle_t oh[SC_CLIENTS_MAX][OBJECTS];
	struct node *nodes; /* from 1 on; 0 is the beginning */
	uint32_t node_nr;
	uint32_t last[SC_CLIENTS_MAX]; /* committed last */
	uint32_t counted;              /* version of the counter */
	struct snap snaps[SNAPS];
	uint32_t snap_nr;
	uint64_t commit_nr, again_nr, audit_nr;
};
struct teller {
	struct bank *b;
	uint32_t client;
	uint32_t number;
};

static void __attribute__((noreturn)) wrong(const char *what, uint64_t a, uint64_t b)
{
	char text[200];

	snprintf(text, sizeof(text), "%s: %" PRIu64 ", %" PRIu64, what, a, b);
	sc_fail(__FILE__, __LINE__, text);
}

/* --- accounts --- */

struct access {
	char key[8];
	daos_key_t dkey;
	daos_iod_t iod;
	d_iov_t iov;
	d_sg_list_t sgl;
	struct value value;
};

static daos_handle_t
access_init(struct access *a, struct bank *b, uint32_t client, uint32_t account)
{
	snprintf(a->key, sizeof(a->key), "k%u", account);
	d_iov_set(&a->dkey, a->key, strlen(a->key));
	a->iod =
	    (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = sizeof(a->value)};
	d_iov_set(&a->iod.iod_name, "balance", 7);
	d_iov_set(&a->iov, &a->value, sizeof(a->value));
	a->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &a->iov};
	return b->oh[client][account % OBJECTS];
}

static int co_fn
account_read(struct bank *b, uint32_t client, daos_handle_t th, uint32_t account,
	     struct value *ret_value)
{
	struct access a = {0};
	daos_handle_t oh = access_init(&a, b, client, account);
	int rc = daos_obj_fetch(oh, th, 0, &a.dkey, 1, &a.iod, &a.sgl, NULL, NULL);

	if (rc == 0 && a.iod.iod_size != sizeof(a.value))
		wrong("an account that is not there", account, a.iod.iod_size);
	*ret_value = a.value;
	return rc;
}

static int co_fn
account_write(struct bank *b, uint32_t client, daos_handle_t th, uint32_t account,
	      struct value value)
{
	struct access a;
	daos_handle_t oh = access_init(&a, b, client, account);

	a.value = value;
	return daos_obj_update(oh, th, 0, &a.dkey, 1, &a.iod, &a.sgl, NULL);
}

/* --- history --- */

static uint32_t
node_new(struct bank *b, uint32_t client)
{
	SC_CHECK(b->node_nr + 1 < NODES);
	b->nodes[++b->node_nr] = (struct node){.before = b->last[client]};
	return b->node_nr;
}

/* For the trace: what it saw, and how many of the first of those it changed. */
static void
node_note(const struct bank *b, uint32_t client, uint32_t node, const char *what)
{
	const struct node *n = &b->nodes[node];
	char text[200] = "";
	size_t len = 0;

	for (uint32_t i = 0; i < n->nr && len < sizeof(text); i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, " %u:%u", n->account[i],
					n->saw[i]);
	trace_note(b->st, "client %u: %u %s, saw%s, changed %u", client, node, what, text,
		   n->write_nr);
}

static void
node_committed(struct bank *b, uint32_t client, uint32_t node)
{
	node_note(b, client, node, "committed");
	b->nodes[node].committed = true;
	b->last[client] = node; /* of several that overlap any one will do */
	b->commit_nr++;
}

/* --- transactions --- */

enum kind { TRANSFER, SKEW, AUDIT, AUDIT_WRITE, COPY_COUNT, KIND_NR };

struct job {
	enum kind kind;
	uint32_t nr, write_nr;
	uint8_t account[ALL];
	struct value value[ALL];
};

static void
job_make(struct bank *b, struct job *job)
{
	static const struct {
		uint32_t nr, write_nr;
	} shapes[KIND_NR] = {
	    [TRANSFER] = {2, 2},           [SKEW] = {3, 1},       [AUDIT] = {ACCOUNTS, 0},
	    [AUDIT_WRITE] = {ACCOUNTS, 1}, [COPY_COUNT] = {2, 1},
	};

	job->kind = storm_roll(b->st, 3) == 0 ? (enum kind)storm_roll(b->st, KIND_NR) : TRANSFER;
	job->nr = shapes[job->kind].nr;
	job->write_nr = shapes[job->kind].write_nr;
	for (uint32_t i = 0; i < ACCOUNTS; i++)
		job->account[i] = (uint8_t)i;
	for (uint32_t i = 0; i < job->nr; i++) {
		uint32_t k = i + (uint32_t)storm_roll(b->st, ACCOUNTS - i);
		uint8_t other = job->account[k];

		job->account[k] = job->account[i];
		job->account[i] = other;
	}
	if (job->kind == COPY_COUNT) {
		job->account[0] = COPY;
		job->account[1] = COUNTER;
	}
}

static int co_fn
job_read(struct bank *b, uint32_t client, daos_handle_t th, struct job *job, uint32_t node)
{
	int64_t sum = 0;
	int rc;

	b->nodes[node].nr = (uint8_t)job->nr;
	for (uint32_t i = 0; i < job->nr; i++) {
		rc = account_read(b, client, th, job->account[i], &job->value[i]);
		if (rc != 0)
			return rc;
		b->nodes[node].account[i] = job->account[i];
		b->nodes[node].saw[i] = (uint32_t)job->value[i].version;
		sum += job->value[i].money;
	}
	if (job->nr == ACCOUNTS) {
		node_note(b, client, node, "audits");
		if (sum != ACCOUNTS * MONEY)
			wrong("an audit finds", (uint64_t)sum, ACCOUNTS * MONEY);
		b->audit_nr++;
	}
	return 0;
}

static int co_fn
job_write(struct bank *b, uint32_t client, daos_handle_t th, struct job *job, uint32_t node)
{
	int64_t amount = 1 + (int64_t)storm_roll(b->st, 20);
	struct value again;
	int rc;

	if (job->kind == TRANSFER) {
		job->value[0].money -= amount;
		job->value[1].money += amount;
	}
	for (uint32_t i = 0; i < job->write_nr; i++) {
		job->value[i].version = node;
		SC_RC(account_write(b, client, th, job->account[i], job->value[i]));
	}
	b->nodes[node].write_nr = (uint8_t)job->write_nr;
	if (job->write_nr == 0 || storm_roll(b->st, 4) != 0)
		return 0;
	rc = account_read(b, client, th, job->account[0], &again);
	if (rc == 0 && memcmp(&again, &job->value[0], sizeof(again)) != 0)
		wrong("what was written is not read", again.version, node);
	return rc;
}

/* One transaction, until it is through, or refused for want of room. */
static void co_fn
transact(struct bank *b, uint32_t client)
{
	struct job job;
	daos_handle_t th;
	uint32_t node;
	int rc;

	job_make(b, &job);
	SC_RC(daos_tx_open(b->st->sc.clients[client].coh, &th,
			   job.kind == AUDIT ? DAOS_TF_RDONLY : 0, NULL));
	for (;;) {
		node = node_new(b, client);
		rc = job_read(b, client, th, &job, node);
		if (rc == 0)
			rc = job_write(b, client, th, &job, node);
		if (rc == 0)
			rc = daos_tx_commit(th, NULL);
		if (rc == 0 || storm_refused(b->st, rc))
			break;
		if (rc != -DER_TX_RESTART)
			SC_RC(rc);
		b->again_nr++;
		SC_RC(daos_tx_restart(th, NULL));
	}
	if (rc == 0)
		node_committed(b, client, node);
	SC_RC(daos_tx_close(th, NULL));
}

/* --- snapshots --- */

/* The versions of all accounts there. */
static void co_fn
snap_read(struct bank *b, uint32_t client, daos_epoch_t epoch, uint32_t saw[ACCOUNTS])
{
	int64_t sum = 0;
	daos_handle_t th;
	char text[200] = "";
	size_t len = 0;

	SC_RC(daos_tx_open_snap(b->st->sc.clients[client].coh, epoch, &th, NULL));
	for (uint32_t a = 0; a < ACCOUNTS; a++) {
		struct value value;

		SC_RC(account_read(b, client, th, a, &value));
		saw[a] = (uint32_t)value.version;
		sum += value.money;
		len += (size_t)snprintf(text + len, sizeof(text) - len, " %u:%u", a, saw[a]);
	}
	SC_RC(daos_tx_close(th, NULL));
	trace_note(b->st, "snapshot %" PRIx64 " shows%s", epoch, text);
	if (sum != ACCOUNTS * MONEY)
		wrong("a snapshot shows", (uint64_t)sum, ACCOUNTS * MONEY);
}

static void co_fn
snap_take(struct bank *b, uint32_t client)
{
	uint32_t node = node_new(b, client);
	struct node *n = &b->nodes[node];
	struct snap snap;
	int rc = daos_cont_create_snap(b->st->sc.clients[client].coh, &snap.epoch, NULL, NULL);

	if (rc == -DER_TIMEDOUT) /* an engine that may still serve, but does not answer */
		return;
	SC_RC(rc);
	snap_read(b, client, snap.epoch, snap.saw);
	n->nr = ACCOUNTS;
	for (uint32_t a = 0; a < ACCOUNTS; a++) {
		n->account[a] = (uint8_t)a;
		n->saw[a] = snap.saw[a];
	}
	node_committed(b, client, node);
	b->snaps[b->snap_nr++] = snap;
}

static void co_fn
snaps_check(struct bank *b, uint32_t client)
{
	for (uint32_t i = 0; i < b->snap_nr; i++) {
		uint32_t saw[ACCOUNTS];

		snap_read(b, client, b->snaps[i].epoch, saw);
		for (uint32_t a = 0; a < ACCOUNTS; a++)
			if (saw[a] != b->snaps[i].saw[a])
				wrong("a snapshot has changed", saw[a], b->snaps[i].saw[a]);
	}
}

static void co_fn
photographer(void *arg)
{
	struct teller *t = arg;
	struct bank *b = t->b;

	while (!b->stop && b->snap_nr < SNAPS) {
		snap_take(b, t->client);
		snaps_check(b, t->client);
		co_sleep_ns(storm_roll(b->st, SNAP_PAUSE_MS * SC_MS));
	}
	free(t);
}

/* --- programs --- */

/* One more. Nobody else changes the counter, so the versions follow one another. */
static void co_fn
count(struct bank *b, uint32_t client)
{
	uint32_t node = node_new(b, client);
	struct node *n = &b->nodes[node];
	int rc;

	n->nr = n->write_nr = 1;
	n->account[0] = COUNTER;
	n->saw[0] = b->counted;
	rc = account_write(b, client, DAOS_TX_NONE, COUNTER, (struct value){.version = node});
	if (storm_refused(b->st, rc))
		return;
	SC_RC(rc);
	node_committed(b, client, node);
	b->counted = node;
}

static void co_fn
work(void *arg)
{
	struct teller *t = arg;
	struct bank *b = t->b;

	while (!b->stop && b->node_nr < NODES / 2) {
		if (t->number == 0)
			count(b, t->client);
		else
			transact(b, t->client);
		co_sleep_ns(storm_roll(b->st, 20 * SC_MS));
	}
	free(t);
}

static void
spawn(struct bank *b, void co_fn (*fn)(void *arg), uint32_t number)
{
	struct teller *t = malloc(sizeof(*t));

	SC_CHECK(t != NULL);
	*t = (struct teller){.b = b, .client = number % b->st->sc.conf.client_nr, .number = number};
	sc_spawn(&b->st->sc, t->client, fn, t);
}

static void
bank_again(void *ld)
{
	struct bank *b = ld;

	b->stop = false;
	for (uint32_t i = 0; i < b->st->sc.conf.client_nr * TELLERS; i++)
		spawn(b, work, i);
	spawn(b, photographer, 1);
}

static void *
bank_open(struct storm *st, bool copies)
{
	static const daos_oclass_id_t mixed[OBJECTS] = {OC_S1, OC_SX, OC_RP_2G1};
	static const daos_oclass_id_t copied[OBJECTS] = {OC_RP_2G1, OC_EC_2P1GX, OC_RP_2GX};
	struct bank *b = calloc(1, sizeof(*b));
	daos_prop_t *prop = storm_props(st, 0);

	SC_CHECK(b != NULL);
	st->old = true;
	b->st = st;
	b->copies = copies;
	b->nodes = calloc(NODES, sizeof(*b->nodes));
	SC_CHECK(b->nodes != NULL);
	sc_connect(&st->sc, "tank", "bank", prop);
	daos_prop_free(prop);
	for (uint32_t i = 0; i < OBJECTS; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		sc_use(&st->sc, 0);
		SC_RC(daos_obj_generate_oid(st->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    copies ? storm_class(st, copied[i]) : mixed[i], 0, 0));
		for (uint32_t c = 0; c < st->sc.conf.client_nr; c++) {
			sc_use(&st->sc, c);
			SC_RC(daos_obj_open(st->sc.clients[c].coh, oid, DAOS_OO_RW, &b->oh[c][i],
					    NULL));
		}
	}
	sc_use(&st->sc, 0);
	for (uint32_t a = 0; a < ALL; a++)
		SC_RC(account_write(b, 0, DAOS_TX_NONE, a,
				    (struct value){.money = a < ACCOUNTS ? MONEY : 0}));
	/* A transaction of a client that was told of nothing may begin before these by as much as
	 * the clocks differ. */
	sim_run_for(st->sc.sim, 500 * SC_MS);
	bank_again(b);
	return b;
}

static void
bank_turn(void *ld, uint64_t ns)
{
	struct bank *b = ld;

	sim_run_for(b->st->sc.sim, ns);
}

static bool
bank_drain(void *ld, uint64_t limit_ns)
{
	struct bank *b = ld;

	b->stop = true;
	return sc_join(&b->st->sc, limit_ns);
}

/* --- the check --- */

/* Follows the versions of an account; returns the last one. */
static uint32_t
chain_check(const struct bank *b, uint32_t account)
{
	uint32_t *next = calloc(b->node_nr + 1, sizeof(*next)), nr = 0, v = 0;

	SC_CHECK(next != NULL);
	for (uint32_t i = 1; i <= b->node_nr; i++) {
		const struct node *n = &b->nodes[i];

		for (uint32_t k = 0; n->committed && k < n->nr; k++) {
			uint32_t saw = n->saw[k];

			if (n->account[k] != account)
				continue;
			if (saw > b->node_nr || (saw != 0 && !b->nodes[saw].committed))
				wrong("somebody saw what nobody committed", i, saw);
			if (k >= n->write_nr)
				continue;
			if (next[saw] != 0)
				wrong("a version was overwritten by two", next[saw], i);
			next[saw] = i;
			nr++;
		}
	}
	for (; next[v] != 0 && nr > 0; v = next[v])
		nr--;
	if (nr != 0 || next[v] != 0)
		wrong("versions that follow no other", account, nr);
	free(next);
	return v;
}

/* Who read which version of an account: lists. */
struct readers {
	uint32_t *first; /* by version: index of an entry, counted from 1 */
	struct {
		uint32_t node, more;
	} * entry;
	uint32_t nr;
};

static void
readers_make(const struct bank *b, uint32_t account, struct readers *r)
{
	r->first = calloc(b->node_nr + 1, sizeof(*r->first));
	r->entry = calloc(b->node_nr + 1, sizeof(*r->entry));
	r->nr = 0;
	SC_CHECK(r->first != NULL && r->entry != NULL);
	for (uint32_t i = 1; i <= b->node_nr; i++) {
		const struct node *n = &b->nodes[i];

		for (uint32_t k = 0; n->committed && k < n->nr; k++) {
			if (n->account[k] != account)
				continue;
			r->entry[r->nr].node = i;
			r->entry[r->nr].more = r->first[n->saw[k]];
			r->first[n->saw[k]] = ++r->nr;
		}
	}
}

/* A search, depth first, from each to those who must come before it: whose version it saw, who
 * saw the version that it overwrote, and the one before it in its client. */
struct search {
	struct bank *b;
	struct readers readers[ALL];
	struct frame {
		uint32_t node;
		uint32_t seen_nr; /* of what it saw, that was followed */
		uint32_t k;       /* account of which the readers are followed ... */
		uint32_t reader;  /* ... and the one followed last */
	} * stack;
	uint32_t depth;
};

static void
visit(struct search *s, uint32_t node)
{
	struct node *n = &s->b->nodes[node];

	if (node == 0 || n->mark == 2)
		return;
	if (n->mark == 1) {
		uint32_t i = s->depth;

		while (i > 0 && s->stack[i - 1].node != node)
			i--;
		fprintf(stderr, "%u", node);
		for (; i < s->depth; i++)
			fprintf(stderr, " after %u", s->stack[i].node);
		fprintf(stderr, "\n");
		wrong("a circle: no order explains them", s->depth, node);
	}
	n->mark = 1;
	s->stack[s->depth++] = (struct frame){.node = node};
}

static bool
before(struct search *s, struct frame *f, uint32_t *ret_node)
{
	const struct node *n = &s->b->nodes[f->node];

	if (f->seen_nr <= n->nr) {
		*ret_node = f->seen_nr < n->nr ? n->saw[f->seen_nr] : n->before;
		f->seen_nr++;
		return true;
	}
	while (f->k < n->write_nr) {
		const struct readers *r = &s->readers[n->account[f->k]];

		f->reader = f->reader == 0 ? r->first[n->saw[f->k]] : r->entry[f->reader - 1].more;
		if (f->reader != 0) {
			*ret_node = r->entry[f->reader - 1].node;
			if (*ret_node == f->node)
				*ret_node = 0; /* it read what it overwrote */
			return true;
		}
		f->k++;
	}
	return false;
}

static void
order_check(struct bank *b)
{
	struct search *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	s->b = b;
	s->stack = calloc(b->node_nr + 1, sizeof(*s->stack));
	SC_CHECK(s->stack != NULL);
	for (uint32_t a = 0; a < ALL; a++)
		readers_make(b, a, &s->readers[a]);
	for (uint32_t i = 1; i <= b->node_nr; i++)
		b->nodes[i].mark = 0;
	for (uint32_t i = 1; i <= b->node_nr; i++) {
		if (!b->nodes[i].committed)
			continue;
		visit(s, i);
		while (s->depth > 0) {
			struct frame *f = &s->stack[s->depth - 1];
			uint32_t node;

			if (before(s, f, &node)) {
				visit(s, node);
			} else {
				b->nodes[f->node].mark = 2;
				s->depth--;
			}
		}
	}
	for (uint32_t a = 0; a < ALL; a++) {
		free(s->readers[a].first);
		free(s->readers[a].entry);
	}
	free(s->stack);
	free(s);
}

static void
bank_verify(void *ld)
{
	struct bank *b = ld;
	uint32_t last[ALL];

	for (uint32_t a = 0; a < ALL; a++)
		last[a] = chain_check(b, a);
	order_check(b);
	for (uint32_t c = 0; c < b->st->sc.conf.client_nr; c++) {
		int64_t sum = 0;

		sc_use(&b->st->sc, c);
		for (uint32_t a = 0; a < ALL; a++) {
			struct value value;

			SC_RC(account_read(b, c, DAOS_TX_NONE, a, &value));
			if (value.version != last[a])
				wrong("not the last version is there", value.version, last[a]);
			sum += value.money;
		}
		if (sum != ACCOUNTS * MONEY)
			wrong("money in the end", (uint64_t)sum, ACCOUNTS * MONEY);
		snaps_check(b, c);
	}
}

static bool
bank_spare(const void *ld)
{
	const struct bank *b = ld;

	return b->copies;
}

static void
bank_close(void *ld)
{
	struct bank *b = ld;

	for (uint32_t c = 0; c < b->st->sc.conf.client_nr; c++) {
		sc_use(&b->st->sc, c);
		for (uint32_t i = 0; i < OBJECTS; i++)
			SC_RC(daos_obj_close(b->oh[c][i], NULL));
	}
	sc_disconnect(&b->st->sc);
	free(b->nodes);
	free(b);
}

static void
bank_report(const void *ld, char *buf, size_t size)
{
	const struct bank *b = ld;

	snprintf(buf, size,
		 "%s%" PRIu64 " committed, %" PRIu64 " restarts, %" PRIu64 " audits, %u snapshots",
		 b->copies ? "copies, " : "", b->commit_nr, b->again_nr, b->audit_nr, b->snap_nr);
}

const struct load load_bank = {
    .name = "bank",
    .what = "transactions between accounts of several objects; serialisable, no money lost",
    .engine_nr = 3,
    .target_nr = 2,
    .client_nr = 3,
    .open = bank_open,
    .turn = bank_turn,
    .drain = bank_drain,
    .verify = bank_verify,
    .again = bank_again,
    .spare = bank_spare,
    .close = bank_close,
    .report = bank_report,
};
