/* What programs say about a system from before level 10 (server/mgmt/conversion/README.md). */
#ifndef PROTO_CONVERSION_H
#define PROTO_CONVERSION_H

#include "base/release.h"

#define CONVERSION_FINDING "conversion_needed"
#define UNCONVERTED_FILE   "service.unconverted" /* Rec.Image: the state before the conversion */

/* The service answers with -DER_DF_INCOMPT for this reason. */
#define CONVERSION_TEXT                                                                            \
	"the system or a pool lacks the features of release 10.0.0; run release " RELEASE_NAME     \
	" on all servers, and convert it with 'dmg system upgrade', which cannot be undone"

/* A refusal of a rolling restart. Its two arguments are the list of what is below level 10, and the
 * commands that raise it. */
#define ROLLING_REFUSAL_FORMAT                                                                     \
	"release " RELEASE_NAME                                                                    \
	" cannot take over these while they run, because they are below level 10: %s; "            \
	"with release 10.0.0 on all servers, run %s; or stop the system, and convert it"

enum { LEVEL_10_LAYOUT = 9 }; /* the layout version that users see for a pool of level 10 */

#endif
