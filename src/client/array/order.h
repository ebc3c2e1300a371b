/* The order in which the pieces of a write are stored. */
#ifndef CLIENT_ARRAY_ORDER_H
#define CLIENT_ARRAY_ORDER_H

/* An open mode that libdfs uses for files. With it, no write extends the array past a piece that is
 * still missing, however long the write is. */
#define DC_OO_IN_ORDER (1u << 29)

#endif
