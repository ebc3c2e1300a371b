/*
 * The fence of delayed changes (src/server/object/delegation/README.md): one directory on two
 * targets, one holder, and other clients. The model has no clock, so every party may stall for any
 * time between two steps, and the service may fence at any moment.
 *
 * -DRULES= selects the product's rules, or a set that lacks one of them.
 */
#define PRESENT		0
#define TIMER		1 /* a target ends its grace period by itself */
#define SAME_MAP	2 /* a restart needs no newer map */
#define ENDED_IGNORED	3 /* a session that has ended needs no fence */
#define IDLE_UNCHECKED	4 /* a mount that was idle accepts a grant by an older map */
#define RETURN_IGNORED	5 /* a member that returns has no grace period */
#define ANY_MEMBER	6 /* a claim at one member counts for all */

#define BOTH		3
#define BIT(t)		(1 << t)

/* The service. Only `claimed` is lost with a leader. */
mtype = { OPEN, ENDED, FENCED };
mtype session = OPEN;
bool idle = true;
byte version = 1, claimed[2];
byte present = BOTH;	/* the members in service, by the newest map */
byte returned[2];	/* the map that has last brought a member back */
byte failures;

/* The targets. */
byte map[2] = 1;
byte wanted[2], closed[2], answer[2];
bool knows[2];		/* its table has the holder's delegation */

/* The holder. */
byte seen = 1, seen_present = BOTH, granted;
byte report[2];		/* the map by which it has reached the member, or has found it absent */
bool holds;

/* Another client has used the directory at this member since it granted the delegation. */
bool used[2];

#define SERVES(t)	((present & BIT(t)) && map[t] >= returned[t])
#define IN_GRACE(t)	(wanted[t] > closed[t])
#define HEARS(t)	(SERVES(t) && map[t] == seen && session != FENCED)
#define ACCEPTS(t)	(HEARS(t) && (knows[t] || IN_GRACE(t)))
#define HAS_CLAIMED(v)	(session == FENCED || (RULES == ENDED_IGNORED && session == ENDED) || \
			 (session == OPEN && v <= version && (idle || claimed[t] >= v)))

active [2] proctype target()
{
	byte t = _pid;

end:	do
	:: d_step { map[t] < version ->
		if
		:: returned[t] > map[t] ->
			knows[t] = false;
			wanted[t] = (RULES == RETURN_IGNORED -> wanted[t] : version)
		:: else
		fi;
		map[t] = version }
	:: d_step { failures < FAILURES -> /* it restarts without having been down */
		failures++;
		version = version + (RULES != SAME_MAP && session != FENCED);
		knows[t] = false; closed[t] = 0; answer[t] = 0;
		map[t] = version;
		wanted[t] = version }
	:: d_step { failures < FAILURES && (present & BIT(t)) -> /* it is marked down */
		failures++; version++; present = present & ~BIT(t) }
	:: d_step { !(present & BIT(t)) ->
		version++; present = present | BIT(t); returned[t] = version }
	:: d_step { IN_GRACE(t) && (RULES == TIMER || HAS_CLAIMED(map[t])) -> answer[t] = map[t] }
	:: d_step { answer[t] > closed[t] -> closed[t] = answer[t] }
	:: d_step { SERVES(t) && !IN_GRACE(t) && (!knows[t] || session == FENCED) -> used[t] = true }

	/* The holder's GET, and its claim or renewal. */
	:: d_step { !holds && seen_present == BOTH && HEARS(t) && !IN_GRACE(t) ->
		knows[t] = true; used[t] = false; granted = granted | BIT(t) }
	:: d_step { holds && (seen_present & BIT(t)) && ACCEPTS(t) ->
		knows[t] = true; granted = granted | BIT(t) }

	/* The holder's report, and its arrival. */
	:: d_step { holds && report[t] < seen &&
		    ((granted & BIT(t)) || !(seen_present & BIT(t)) || (RULES == ANY_MEMBER && granted)) ->
		report[t] = seen }
	:: d_step { report[t] > claimed[t] -> claimed[t] = report[t] }
	od
}

active proctype holder()
{
end:	do
	:: d_step { seen < version -> seen = version; seen_present = present; granted = 0 }
	:: d_step { !holds && granted == BOTH && session == OPEN -> /* its first report */
		idle = false;
		holds = seen == version || RULES == IDLE_UNCHECKED }
	:: d_step { holds && seen_present != 0 && (!(seen_present & 1) || ACCEPTS(0)) &&
		    (!(seen_present & 2) || ACCEPTS(1)) -> /* it stores a delayed change */
		assert(!used[0] && !used[1]) }
	:: d_step { holds && session == OPEN -> holds = false; granted = 0; idle = true }
	od
}

active proctype service()
{
end:	do
	:: d_step { claimed[0] + claimed[1] > 0 -> claimed[0] = 0; claimed[1] = 0 } /* a new leader */
	:: d_step { session == OPEN -> session = ENDED }
	:: d_step { session != FENCED -> session = FENCED }
	od
}
