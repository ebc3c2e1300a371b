/*
 * libcart is the RPC library of DAOS. The builds of some clients, such as mpiFileUtils, require the
 * file and link it, but call nothing in it. This library has its name and exports nothing.
 */
extern int cart_is_empty; /* C does not allow a file without a declaration */
