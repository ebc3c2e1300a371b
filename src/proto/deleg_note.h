/*
 * A note rides on a request about a directory entry, and tells the target's table of delegations
 * something that would otherwise need a request of its own (server/object/delegation/README.md).
 */
#ifndef PROTO_DELEG_NOTE_H
#define PROTO_DELEG_NOTE_H

#include <stdint.h>

enum deleg_note_flags {
	/* A fetch or an update: grant the open delegation of the dkey, whatever the outcome. */
	NOTE_OPENS = 1 << 0,
	/* A punch or a commit: -DER_EXIST if another user may have a punched dkey open. The
	 * same holds for the dkey of a conditional update. */
	NOTE_UNOPENED = 1 << 1,
	/* A commit that removes a name: its updates may use the room that is kept for removals. */
	NOTE_REMOVES = 1 << 2,
	NOTE_RENAMES = 1 << 3, /* the same, but only in the data tier */
	/* The same bit in the update of a small file's data, from level 11 on: it recalls the read
	 * delegations, but does not wait for them. The caller's next change of the entry does. */
	NOTE_OVERTAKES = NOTE_RENAMES,
	NOTE_OF_FILES = 1 << 4, /* none of its names is that of a directory */
	/* A read of a directory or its header: -DER_BUSY unless the target has given the caller's
	 * session a delegation of the directory, by this grant or a later one. */
	NOTE_COVERED = 1 << 5,
	/* A change of a marked object: the caller asks the file's home afterwards. */
	NOTE_TELLS = 1 << 6,
	/* With NOTE_UNOPENED, from level 11 on: the caller no longer needs the open delegation of
	 * this grant. It still sends its CLOSE. */
	NOTE_CLOSES = 1 << 7,
	NOTE_FLAGS = 255,
};

struct deleg_note {
	uint64_t user; /* a mount in one process; 0: the request has no note */
	uint8_t flags; /* enum deleg_note_flags */
	/* With NOTE_OPENS: */
	uint32_t tag;    /* a hash of the file's id, or 0 if that is not known yet */
	uint64_t grant;  /* names the delegation; also with NOTE_COVERED and NOTE_CLOSES */
	uint64_t client; /* client_token() */
	/* Not 0: the request changes names, and this becomes the time of their directories. */
	uint64_t time_ns;
};

#endif
