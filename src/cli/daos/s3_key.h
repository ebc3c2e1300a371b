/* daos s3: the access keys of the S3 gateway. */
#ifndef CLI_DAOS_S3_KEY_H
#define CLI_DAOS_S3_KEY_H

#include "cli/daos/daos_cmd.h"

extern const struct cli_cmd daos_s3_cmds[];

#endif
