/*
 * Marking, writing and resyncing in a pool of four targets. README.md says what is checked.
 * The decision of whose turn it is comes from the product's own functions.
 */
c_decl {
\#include "cluster/map/absence.h"
\#define ABSENCE(t) ((struct absence *)&now.missed[(t) * ABSENCE_TOLERATED_MAX])
}

#define N 4
#define G 3
/* Two replicas, a 2+1 code whose parity is on target 3, and three replicas. */
#define MEMBERS(g)   (g == 0 -> 3 : (g == 1 -> 14 : 7))
#define TOLERATED(g) (g == 2 -> 2 : 1)
#define BIT(t)       (1 << (t))
#define COUNT(m)     (((m) & 1) + ((m) >> 1 & 1) + ((m) >> 2 & 1) + ((m) >> 3 & 1))
#define AWAY         (down | behind)
#define GOES_ON(g)   (COUNT(MEMBERS(g) & AWAY) <= TOLERATED(g))

/* The rules, as run.sh names them. */
#define PRESENT      0
#define BOUNDED      1
#define UNCONFIRMED  2
#define TRUSTING     3
#define EACH_GROUP   4
byte rules, crashes, writes, wipes;

byte dead, down, behind, wiped, copied; /* sets of targets */
byte version, fseq[N];
int missed[N * 4];
byte turn; /* the targets that may resync */

/* One write at a time. Its leader may finish it by a map that is no longer the newest. */
byte w_group, w_voters, w_skipped;

/* What the checks know, and the system does not. */
byte stale[G];    /* the members that lack an acknowledged write */
byte outlived[N]; /* the targets that were not away at a write that this one may have missed */

byte i, k, needs; /* 0 between steps */

inline turn_plan()
{
	turn = 0;
	for (i : 0 .. N - 1) {
		turn = turn | (behind & BIT(i));
		for (k : 0 .. N - 1) {
			c_code {
				now.needs = absence_needs(ABSENCE(now.i), now.fseq[now.k],
							  __builtin_popcount(now.down | now.behind));
			};
			if
			:: (AWAY & BIT(k)) && fseq[k] > fseq[i] &&
			   (rules == BOUNDED || (behind & BIT(k)) || (wiped & BIT(i)) || needs) ->
				turn = turn & ~BIT(i)
			:: else
			fi
		}
	}
	i = 0; k = 0; needs = 0
}

/* A member that the map calls up to date has every acknowledged write. */
inline check_current()
{
	assert(((stale[0] | stale[1] | stale[2]) & ~AWAY) == 0)
}

proctype target(byte t)
{
end:	do
	:: d_step { /* The service marks it when its lease has expired. */
		(dead & ~down & BIT(t)) && (down | BIT(t)) != 15 &&
		(rules != BOUNDED || COUNT(AWAY | BIT(t)) <= 1) ->
		if
		:: !(behind & BIT(t)) ->
			version++; fseq[t] = version;
			c_code { if (now.rules != UNCONFIRMED) absence_begin(ABSENCE(Ptarget->t)); }
		:: else
		fi;
		down = down | BIT(t); behind = behind & ~BIT(t);
		turn_plan()
	}
	:: d_step { /* It joins. */
		(down & ~dead & BIT(t)) ->
		down = down & ~BIT(t); behind = behind | BIT(t);
		turn_plan()
	}
	:: d_step { /* It asks all targets that are up to date, which ends their older attempts. */
		(turn & ~dead & ~copied & BIT(t)) && (dead & ~AWAY) == 0 ->
		w_group = 0; w_voters = 0; w_skipped = 0;
		for (i : 0 .. G - 1) {
			stale[i] = (GOES_ON(i) -> stale[i] & ~BIT(t) : stale[i])
		}
		i = 0; copied = copied | BIT(t)
	}
	:: d_step { /* Its report arrives, perhaps after further failures. */
		(copied & BIT(t)) ->
		copied = copied & ~BIT(t); behind = behind & ~BIT(t); wiped = wiped & ~BIT(t);
		fseq[t] = 0;
		for (i : 0 .. N - 1) { /* as if it had been there */
			outlived[i] = (i == t || outlived[i] == 0 -> 0 : outlived[i] | BIT(t))
		}
		c_code { memset(ABSENCE(Ptarget->t), 0, sizeof(struct absence)); };
		check_current();
		turn_plan()
	}
	od
}

/* A partial write of a coded group concerns only some of its members. */
inline write_begin(g, concerned)
{
	d_step {
		writes > 0 && w_voters == 0 && GOES_ON(g) && (concerned & ~AWAY & ~dead) ->
		writes--; w_group = g; w_voters = concerned & ~down; w_skipped = concerned & down;
		for (i : 0 .. N - 1) {
			if
			:: (MEMBERS(g) & AWAY) && (AWAY & BIT(i)) ->
				outlived[i] = outlived[i] | (15 & ~AWAY);
				k = TOLERATED(g);
				c_code {
					if (now.rules != TRUSTING)
						absence_confirm(ABSENCE(now.i), now.k, now.version);
				}
			:: else
			fi
		}
		turn_plan()
	}
}

inline crash(t)
{
	d_step {
		crashes > 0 && !(dead & BIT(t)) ->
		crashes--; dead = dead | BIT(t); copied = copied & ~BIT(t)
	}
}

inline boot(t)
{
	d_step { (dead & BIT(t)) -> dead = dead & ~BIT(t) }
}

/* Within the redundancy: no other target is away. */
inline wipe(t)
{
	d_step {
		wipes > 0 && AWAY == BIT(t) && (dead & down) ->
		wipes--; wiped = BIT(t); outlived[t] = 15;
		for (i : 0 .. G - 1) {
			stale[i] = stale[i] | (MEMBERS(i) & BIT(t))
		}
		i = 0
	}
}

inline check_healed()
{
	/* No write waits for a dead target. */
	assert(rules == BOUNDED || (dead & ~down) == 0 || dead == 15);
	/* A target waits only if a write went on without it, and a target of that time is away. */
	for (i : 0 .. N - 1) {
		assert(!(behind & ~dead & BIT(i)) || (outlived[i] & (dead | AWAY)) != 0)
	}
	for (i : 0 .. G - 1) {
		assert(rules != EACH_GROUP || GOES_ON(i) ||
		       COUNT(MEMBERS(i) & (dead | stale[i])) > TOLERATED(i))
	}
	i = 0
}

init {
	atomic {
		c_code {
			now.rules = atoi(getenv("RULES"));
			now.crashes = atoi(getenv("CRASHES"));
			now.writes = atoi(getenv("WRITES"));
		};
		wipes = 1;
		run target(0); run target(1); run target(2); run target(3)
	}
	do
	:: crash(0) :: crash(1) :: crash(2) :: crash(3)
	:: boot(0) :: boot(1) :: boot(2) :: boot(3)
	:: wipe(1)
	:: write_begin(0, 3) :: write_begin(1, 14) :: write_begin(1, 10) :: write_begin(2, 7)
	:: d_step { /* A voter that was marked since has lost its lease, and with it the old map. */
		w_voters != 0 && (w_voters & (dead | down)) == 0 ->
		stale[w_group] = stale[w_group] | w_skipped;
		w_group = 0; w_voters = 0; w_skipped = 0;
		check_current()
	}
	:: d_step { w_voters != 0 -> w_group = 0; w_voters = 0; w_skipped = 0 }
	:: w_voters == 0 -> break /* Whoever is dead now never returns. */
	od;
	timeout;
	d_step { check_healed() }
}
