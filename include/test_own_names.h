/* Between test_headers.c and test_own_names.c. */
#ifndef TEST_OWN_NAMES_H
#define TEST_OWN_NAMES_H

#define FLAGS_OF_LIBDFS                                                                            \
	O_ACCMODE, O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_SYNC,         \
	    O_CLOEXEC, O_PATH, O_DIRECTORY, O_NOFOLLOW, R_OK, W_OK, X_OK, F_OK

extern const int flags_without_fcntl_h[];
int own_names_sum(void);

#endif
