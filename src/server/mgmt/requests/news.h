/* The changes since a rank's sys_version, which the answers to its heartbeats bring in pages. */
#ifndef SERVER_MGMT_NEWS_H
#define SERVER_MGMT_NEWS_H

#include "server/mgmt/leader/leader.h"

enum { NEWS_PAGE_BYTES = 256 << 10 };

struct news {
	Mgmt__PoolMap **maps;
	size_t map_nr;
	ProtobufCBinaryData *dead; /* the uuids of destroyed containers */
	size_t dead_nr;
	Mgmt__ContSnaps **snaps;
	size_t snap_nr;
	Mgmt__Revocation **revoked;
	size_t revoked_nr;
	uint64_t version;    /* with this page, the rank knows all changes up to this version */
	Mgmt__NewsPos *next; /* NULL: this is the last page */
	bool more;           /* there is another page, or something has changed since the first */
};

/* Get the page of the changes after version `since` that begins at `from`. For an engine that
 * cannot ask for pages, `from` is NULL, and the result has all changes. */
int ms_news(struct mgmt *mgmt, struct arena *a, uint32_t rank, uint64_t since,
	    const Mgmt__NewsPos *from, struct news *ret_news);

#endif
