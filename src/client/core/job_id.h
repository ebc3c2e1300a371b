/* The job of the batch system in which this process runs. */
#ifndef CLIENT_CORE_JOB_ID_H
#define CLIENT_CORE_JOB_ID_H

#include <stdcountof.h>
#include <stdlib.h>

/* Return the job's id, or "" if the environment names none. */
static inline char *
job_id(void)
{
	const char *names[] = {getenv("DAOS_JOBID_ENV"), "DAOS_JOBID", "SLURM_JOB_ID", "PBS_JOBID"};

	for (size_t i = 0; i < countof(names); i++) {
		char *value = names[i] != NULL ? getenv(names[i]) : NULL;

		if (value != NULL && value[0] != '\0')
			return value;
	}
	return "";
}

#endif
