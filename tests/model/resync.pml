/*
 * Marking, writing, resyncing and moving in a pool of four targets. README.md says what is checked.
 * The judgement of a group comes from the product's own functions.
 */
c_decl {
\#include "cluster/map/absence.h"
\#define ABSENCE(g, t) ((struct absence *)&now.missed[((g) * 4 + (t)) * ABSENCE_TOLERATED_MAX])
}

#define N 4
#define G 3
#define TOLERATED(g) (g == 2 -> 2 : 1)
#define BIT(t) (1 << (t))
#define COUNT(m) (((m) & 1) + ((m) >> 1 & 1) + ((m) >> 2 & 1) + ((m) >> 3 & 1))
#define ANY(sets) (sets[0] | sets[1] | sets[2])
#define GOES_ON(g) (COUNT(away[g]) <= TOLERATED(g))
#define SERVES(g) (GOES_ON(g) && !(unclean & BIT(g)))
#define FSEQ(g, t) fseq[(g) * N + (t)]

/* The rules, as run.sh names them. */
#define PRESENT 0
#define BOUNDED 1
#define UNCONFIRMED 2
#define TRUSTING 3
#define WHOLE_TARGETS 4
#define HASTY_MOVE 5
#define SILENT_LOSS 6
#define SLOW 7
#define SLOW_WHOLE 8

byte rules, crashes, writes, wipes;
byte dead, down;                               /* sets of targets */
byte members[G], away[G], copied[G], blank[G]; /* likewise, in each group */
byte version, fseq[G * N];                     /* of the record that counts in the group */
int missed[G * N * 4];
byte may_resync[G], current[G];
byte unclean; /* the groups with a recorded loss */

/* Target 3 replaces target 0 in group 0. */
mtype = {idle, copying, switching, moved};
mtype phase = idle;

/* One write at a time. Its leader may finish it by a map that is no longer the newest. */
byte w_group, w_voters, w_skipped;

/* What the checks know, and the system does not. */
byte stale[G];   /* the members that lack an acknowledged write */
byte suspect[G]; /* the members that were away during a write anywhere in the pool */
bit copy_lags;   /* the future owner lacks one */

byte i, k; /* 0 between steps */

inline judge()
{
	c_code {
		int waiting = 0;

		for (int g = 0; g < G; g++) {
			now.may_resync[g] = now.away[g] & ~now.down & ~now.copied[g];
			now.current[g] = 0;
			for (int m = 0; m < N; m++) {
				struct absence_group group = {.tolerated = g == 2 ? 2 : 1};

				for (int o = 0; o < N; o++)
					if (o != m && (now.away[g] & BIT(o)))
						absence_group_add(&group, absence_need(
						    now.blank[g] & BIT(m) ? &(struct absence){{0}} : ABSENCE(g, m),
						    now.FSEQ(g, m), now.FSEQ(g, o)));
				if (absence_group_missed_nothing(&group))
					now.current[g] |= now.away[g] & ~now.down & BIT(m);
				if ((now.may_resync[g] & BIT(m)) && absence_group_waits(&group)) {
					waiting |= BIT(m);
					now.may_resync[g] &= ~BIT(m);
				}
			}
		}
		for (int g = 0; now.rules == WHOLE_TARGETS && g < G; g++)
			now.may_resync[g] &= ~waiting;
	};
	/* A current member has every acknowledged write, or its group refuses all calls. */
	for (i : 0 .. G - 1) {
		assert((stale[i] & ~away[i]) == 0 || (unclean & BIT(i)))
	}
	i = 0; k = 0
}

inline write_end()
{
	w_group = 0; w_voters = 0; w_skipped = 0
}

inline forget(t)
{
	k = t;
	away[i] = away[i] & ~BIT(t);
	blank[i] = blank[i] & ~BIT(t);
	copied[i] = copied[i] & ~BIT(t);
	suspect[i] = suspect[i] & ~BIT(t);
	FSEQ(i, t) = 0;
	c_code { memset(ABSENCE(now.i, now.k), 0, sizeof(struct absence)); }
}

proctype target(byte t)
{
end:	do
	:: d_step { /* The service marks it when its lease has expired. */
		(dead & ~down & BIT(t)) && (down | BIT(t)) != 15 &&
		    (rules != BOUNDED || COUNT(ANY(away) | BIT(t)) <= 1) ->
		version++;
		for (i : 0 .. G - 1) {
			if
			:: members[i] & ~away[i] & BIT(t) ->
				away[i] = away[i] | BIT(t);
				FSEQ(i, t) = version;
				c_code {
					if (now.rules != UNCONFIRMED)
						absence_begin(ABSENCE(now.i, Ptarget->t));
				}
			:: else
			fi
		}
		down = down | BIT(t);
		phase = (phase == switching -> copying : phase);
		judge()
	}
	:: d_step { /* It joins. */
		(down & ~dead & BIT(t)) ->
		down = down & ~BIT(t);
		phase = (phase == moved -> moved : idle);
		copy_lags = 0;
		judge()
	}
	:: d_step { /* It asks all targets that are not down, which ends their older attempts. */
		(ANY(may_resync) & ~ANY(copied) & BIT(t)) && (dead & ~down) == 0 && rules < SLOW ->
		write_end();
		for (i : 0 .. G - 1) {
			if
			:: (may_resync[i] & BIT(t)) && SERVES(i) ->
				/* All cells from which it computes its own are of one time. */
				assert((members[i] & ~away[i] & stale[i]) == 0);
				stale[i] = stale[i] & ~BIT(t)
			:: else
			fi;
			copied[i] = copied[i] | (may_resync[i] & BIT(t))
		}
		judge()
	}
	:: d_step { /* It serves where it has missed nothing, and all resyncs begin again. */
		(ANY(current) & BIT(t)) && (rules == PRESENT || rules == SLOW) ->
		for (i : 0 .. G - 1) {
			copied[i] = 0;
			if
			:: current[i] & BIT(t) -> forget(t)
			:: else
			fi
		}
		judge()
	}
	:: d_step { /* Its report arrives, perhaps after further failures. */
		(ANY(copied) & BIT(t)) ->
		for (i : 0 .. G - 1) {
			if
			:: copied[i] & BIT(t) -> forget(t)
			:: else
			fi
		}
		judge()
	}
	od
}

#define CAN_COPY ((down & 1) && SERVES(0) && ((dead | down) & 10) == 0)

proctype rebuild()
{
end:	do
	:: d_step { phase == idle && CAN_COPY -> phase = copying }
	:: d_step { /* The last round holds the group's writers. */
		phase == copying && CAN_COPY ->
		write_end();
		copy_lags = 0;
		phase = switching
	}
	:: d_step { /* From now on the old copy may be deleted. */
		phase == switching ->
		assert(!copy_lags);
		phase = moved;
		members[0] = 10;
		stale[0] = stale[0] & 10;
		forget(0);
		judge()
	}
	od
}

/* A partial write of a coded group concerns only some of its members. */
inline write_begin(g, concerned)
{
	d_step {
		writes > 0 && w_voters == 0 && SERVES(g) && (concerned & ~away[g] & ~dead) &&
		    (g != 0 || phase != switching || rules == HASTY_MOVE) ->
		writes--;
		w_group = g;
		w_voters = concerned & ~down;
		w_skipped = concerned & down;
		k = TOLERATED(g);
		for (i : 0 .. G - 1) {
			if
			:: away[g] != 0 ->
				suspect[i] = suspect[i] | away[i];
				c_code {
					for (int t = 0; now.rules != TRUSTING && t < N; t++)
						absence_confirm(ABSENCE(now.i, t), now.k, now.version);
				}
			:: else
			fi
		}
		judge()
	}
}

inline crash(t)
{
	d_step {
		crashes > 0 && !(dead & BIT(t)) ->
		crashes--;
		dead = dead | BIT(t);
		for (i : 0 .. G - 1) {
			copied[i] = copied[i] & ~BIT(t)
		}
		judge()
	}
}

inline boot(t)
{
	d_step { (dead & BIT(t)) -> dead = dead & ~BIT(t) }
}

/* Target 1 is in all groups. A loss is recorded where too many members went before it. It then
 * counts as the first to have gone. */
#define BEFORE(g, t) ((away[g] & BIT(t)) && FSEQ(g, t) < FSEQ(g, 1))
inline wipe()
{
	d_step {
		wipes > 0 && (dead & down & 2) ->
		wipes--;
		for (i : 0 .. G - 1) {
			if
			:: rules != SILENT_LOSS && BEFORE(i, 0) + BEFORE(i, 2) + BEFORE(i, 3) >= TOLERATED(i) ->
				unclean = unclean | BIT(i)
			:: else
			fi;
			FSEQ(i, 1) = 0;
			blank[i] = 2;
			stale[i] = stale[i] | 2
		}
		judge()
	}
}

inline check_healed()
{
	/* No write waits for a dead target. */
	assert(rules == BOUNDED || (dead & ~down) == 0 || dead == 15);
	for (i : 0 .. G - 1) {
		/* Enough members run that are known to be current, so the group serves, */
		assert(COUNT(members[i] & (dead | suspect[i] | blank[i])) > TOLERATED(i) ||
		       COUNT(members[i] & (dead | away[i])) <= TOLERATED(i));
		/* and then its other running members have resynced. */
		assert(rules >= SLOW || !GOES_ON(i) || (away[i] & ~dead) == 0);
		assert(rules >= SLOW || (members[i] & dead) != 0 || away[i] == 0)
	}
	assert(phase == moved || !CAN_COPY);
	i = 0
}

init
{
	atomic {
		c_code {
			now.rules = atoi(getenv("RULES"));
			now.crashes = atoi(getenv("CRASHES"));
			now.writes = atoi(getenv("WRITES"));
			now.wipes = atoi(getenv("WIPES"));
		};
		/* Two replicas, a 2+1 code whose parity is on target 3, and three replicas. */
		members[0] = 3; members[1] = 14; members[2] = 7;
		run target(0); run target(1); run target(2); run target(3); run rebuild()
	}
	do
	:: crash(0) :: crash(1) :: crash(2) :: crash(3)
	:: boot(0) :: boot(1) :: boot(2) :: boot(3)
	:: wipe()
	:: write_begin(0, members[0]) :: write_begin(1, 14) :: write_begin(1, 10) :: write_begin(2, 7)
	:: d_step { /* A voter that was marked since has lost its lease, and with it the old map. */
		w_voters != 0 && (w_voters & (dead | down)) == 0 ->
		stale[w_group] = stale[w_group] | (w_skipped & members[w_group]);
		copy_lags = copy_lags || (w_group == 0 && (phase == copying || phase == switching));
		write_end();
		judge()
	}
	:: d_step { w_voters != 0 -> write_end() }
	:: w_voters == 0 -> break /* Whoever is dead now never returns. */
	od;
	timeout;
	d_step { check_healed() }
}
