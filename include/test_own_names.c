/* As with DAOS, a program that includes these headers may use the names of <fcntl.h> for itself. */
#include <daos.h>
#include <daos_fs.h>
#include <daos_fs_sys.h>
#include <daos_uns.h>

#include "test_own_names.h"

const int flags_without_fcntl_h[] = {FLAGS_OF_LIBDFS};

struct flock {
	int birds;
};

static const int splice = 2;

static int
open(const struct flock *flock)
{
	return flock->birds;
}

int
own_names_sum(void)
{
	return open(&(struct flock){4}) + splice;
}
