/* The order of the reads and writes of a file that meet in the page cache. */
#ifndef POSIX_FUSE_PAGE_IO_H
#define POSIX_FUSE_PAGE_IO_H

#include "posix/fuse/node.h"

enum page_io_kind {
	/*
	 * A write that bypasses the cache. Until dfuse has stored it, pages can have the old
	 * contents, and a mapping can make them dirty. dfuse therefore drops them before it
	 * answers, and copies the data into every older page that the kernel writes back until
	 * then.
	 */
	PAGE_IO_DIRECT,
	PAGE_IO_WRITEBACK,
	/* A write through the cache. The kernel unlocks its pages before it sends it, so they can
	 * be dropped and loaded again. A load therefore waits for the write, which drops the pages
	 * of those that may have come before its request (reloads.c). */
	PAGE_IO_CACHED,
	PAGE_IO_LOAD,
};

enum { WRITE_PAGES_MAX = DFUSE_MAX_IO / 4096 + 1 };

/* Under the node's lock. */
struct page_io {
	struct list link;
	enum page_io_kind kind;
	char *data;
	size_t size;
	off_t off;
	bool stored;          /* only for a direct write */
	struct node *setting; /* for size_set_end(), after the answer */
	bool recorded;        /* only for a load: a program could map its pages for writing */
	uint32_t generation;  /* of the delegation under which such a load has begun */
	bool counted;         /* in unanswered_nr of struct recent_writes */
	bool awaited;         /* by page_ios_await_locked() */
	bool takes;           /* only for a load: it waits for other nodes to give up its pages, */
	bool is_wanted;       /* and has counted as dropped meanwhile */
	_Atomic bool lowers;  /* only for a load: it waits until the kernel has a smaller size */
	_Atomic bool waits;   /* for something that may wait for another node (told.c) */
	bool tells;           /* only for a write: it is stored, and waits for other nodes */
	bool has_overtaken;   /* the same for the writeback of a small file */
	uint64_t stored_ns;   /* only for a write: since when it has had to tell them; or 0 */
	bool is_reloaded;     /* only for a write through the cache: its pages may lack it */
	bool starved;         /* direct writes wait for it (lower.c) */
	_Atomic bool stale;   /* only for a load: it has to be repeated */
	/* Only for a direct write: a bit for each of its pages that was loaded with its effect. */
	uint8_t reloaded[WRITE_PAGES_MAX / 8 + 1];
};

/* Under the node's lock. */
struct recent_writes {
	uint64_t wrote_ns;      /* when the last write() ended */
	pid_t writer;           /* its thread, if the file has cached handles */
	uint32_t unanswered_nr; /* such writes that have ended, and whose answer is not sent yet */
	uint64_t cached_end, cached_ns; /* of the last write through the cache, and its beginning */
	_Atomic uint64_t written_back_ns; /* when a mapping last sent changes */
};

const struct recent_writes *recent_writes(const struct opened *o);
/* Return the requests that are under way, oldest first. The list is also the key of their waits. */
struct list *page_ios(const struct opened *o);
/* Set pio->waits, and wake those who wait for a load only while it does not wait itself. */
void page_io_set_waiting(const struct opened *o, struct page_io *pio, bool waits);
/* Wait for the earlier requests that must come first. They may change the data of a writeback. */
int page_io_begin(struct node *n, struct page_io *pio);
/* Record which direct writes the data of a load contains. */
void page_io_loaded(struct node *n, const struct page_io *load, const char *data, size_t len);
/* End a write that went to the offset `at`, with the result rc. Returns the result for the
 * program. */
int page_io_end(struct node *n, struct page_io *pio, off_t at, int rc);
/* The same for a direct write without data, which has cleared its range and left the size alone. */
int page_io_zero_end(struct node *n, struct page_io *pio, int rc);
/* Record that the write request has its answer. */
void page_io_answered(struct node *n, struct page_io *pio);
/* Wait, with the lock released, for the requests of one kind that are under way. */
void page_ios_await_locked(struct node *n, enum page_io_kind kind);
/* The same, but only until the writebacks are stored. */
void writebacks_stored_await_locked(struct node *n);
/* Wait until the earlier writebacks of a small file are stored. They would all conflict. */
void page_io_await_turn(struct node *n, const struct page_io *writeback);
/* Record that a small file's writeback is stored, and waits only for other nodes. */
void page_io_note_overtaking(struct node *n, struct page_io *writeback);
bool has_page_io_locked(const struct opened *o, enum page_io_kind kind);

#endif
