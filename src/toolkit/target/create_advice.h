/* Why a command cannot create a container. */
#ifndef TOOLKIT_TARGET_CREATE_ADVICE_H
#define TOOLKIT_TARGET_CREATE_ADVICE_H

/* For -DER_BUSY, or EBUSY from libdfs. */
#define CREATE_BUSY_ADVICE                                                                         \
	"its rd_fac does not cover the pool's excluded ranks, whose data can still come back; "    \
	"create one with a higher rd_fac, or ask the administrator to reintegrate them or to run " \
	"'dmg pool accept-loss'"

#endif
