/* The order in which the pieces of a write are stored. */
#ifndef CLIENT_ARRAY_ORDER_H
#define CLIENT_ARRAY_ORDER_H

/* The mode of files: no write extends the array past a piece that is missing, however long it is.
 */
#define DC_OO_IN_ORDER (1u << 29)

#endif
