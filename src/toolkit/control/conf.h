/*
 * Configuration files: YAML, read into a structure by a table of its keys. Errors and warnings name
 * the file, the line and the key.
 *
 * Also what the three files (daos_server.yml, daos_agent.yml, daos_control.yml) have in common.
 */
#ifndef TOOLKIT_CONTROL_CONF_H
#define TOOLKIT_CONTROL_CONF_H

#include <stddef.h>
#include <stdint.h>

enum {
	CONF_ERR_LEN = 512,
	CONF_BYTES_MAX = 1 << 20, /* of a file */
	CONF_DEPTH_MAX = 32,      /* of lists and mappings in each other */
	CONF_PORT_DEFAULT = 10001,
	CONF_SYSTEM_NAME_MAX = 15,
};
#define CONF_SYSTEM_NAME_DEFAULT "daos_server"
#define CONF_DIR_DEFAULT         "/etc/daos"

/* --- tables of keys --- */

/* The type of a key, and of its member in the structure. An absent key leaves the member zero. */
enum conf_type {
	CONF_STRING,   /* char * */
	CONF_NUMBER,   /* uint32_t * */
	CONF_BOOL,     /* enum conf_bool */
	CONF_WORD,     /* int: an index into words */
	CONF_STRINGS,  /* char **, and unsigned MEMBER_count */
	CONF_HOSTS,    /* the same, with ranges such as "srv[1-8]" expanded */
	CONF_SECTION,  /* a pointer to a structure */
	CONF_SECTIONS, /* an array of structures, and unsigned MEMBER_count */
	CONF_UNUSED,   /* no member: a key of DAOS that takes any value and gives a warning */
};
enum conf_bool { CONF_UNSET = 0, CONF_FALSE = 1, CONF_TRUE = 2 };

/* A table ends with a field whose key is NULL. */
struct conf_field {
	const char *key;
	enum conf_type type;
	size_t offset;
	size_t count_offset;
	bool required;
	bool needs_value;  /* without one the key is an error, because its default is less safe */
	uint32_t min, max; /* of a number, or of the length of an array of structures */
	const char *what;  /* a number in words: "a port", "a number of seconds" */
	const char *const *words; /* ends with NULL */
	const struct conf_field *fields;
	size_t size; /* of the structure that fields describes */
};
#define CONF_KEY(_type, _struct, _member)                                                          \
	.key = #_member, .type = (_type), .offset = offsetof(_struct, _member)
#define CONF_LIST_KEY(_type, _struct, _member)                                                     \
	CONF_KEY(_type, _struct, _member), .count_offset = offsetof(_struct, _member##_count)
#define CONF_PORT_KEY(_struct, _member)                                                            \
	CONF_KEY(CONF_NUMBER, _struct, _member), .min = 1, .max = UINT16_MAX, .what = "a port"
#define CONF_TRANSPORT_KEY(_struct)                                                                \
	CONF_KEY(CONF_SECTION, _struct, transport_config), .fields = conf_transport_fields,        \
							   .size = sizeof(struct conf_transport)

/* --- loading (conf_load.c) --- */

/* A loaded file. It owns the structure and everything in it. */
struct conf_file;

/* Read a file into a structure of this size. -DER_NONEXIST, -DER_NO_PERM or -DER_INVAL, with one
 * line in err: "path: line 7: unknown key 'prot'". */
int conf_load(const char *path, const struct conf_field *fields, size_t size,
	      struct conf_file **ret_file, void **ret_data, char err[CONF_ERR_LEN]);
void conf_free(struct conf_file *file);
const char *conf_path(const struct conf_file *file);
/* Memory that is freed with the file: zeroed, or formatted text. NULL when there is none. */
void *conf_alloc(struct conf_file *file, size_t size);
char *conf_printf(struct conf_file *file, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* For values that a table cannot judge. key is a place such as "engines[1].targets", and err gets
 * "path: line 7: key 'engines[1].targets': TEXT". Returns -DER_INVAL. */
int conf_bad(char err[CONF_ERR_LEN], const struct conf_file *file, const char *key, const char *fmt,
	     ...) __attribute__((format(printf, 4, 5)));
/* Add such a line to the file's warnings. The program shows them once its log is open. */
void conf_warn(struct conf_file *file, const char *key, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* NULL after the last one. */
const char *conf_warning(const struct conf_file *file, uint32_t idx);

/* --- what the files have in common (conf.c) --- */

struct conf_transport {
	enum conf_bool allow_insecure;
	enum conf_bool encrypt_fabric;
	char *ca_cert;
	char *cert;
	char *key;
	char *client_cert_dir; /* NULL: every agent's certificate from the CA counts */
};
enum cert_role { CERT_SERVER = 1, CERT_AGENT = 2, CERT_ADMIN = 4 };
#define CONF_INSECURE_WARNING                                                                      \
	"insecure mode: no certificates are used, so whoever reaches this system can administer "  \
	"it and act as any user; docs/security.md says how to secure it"

extern const struct conf_field conf_transport_fields[];
/* Fill in the defaults for a program with this role, and check its certificates (certs.h). *t may
 * be NULL before. Afterwards it is NULL exactly if the program runs without certificates. insecure:
 * the command line says so. */
int conf_transport_settle(struct conf_file *file, struct conf_transport **t, bool insecure,
			  enum cert_role role, char err[CONF_ERR_LEN]);

static inline bool
conf_encrypts_fabric(const struct conf_transport *t)
{
	return t != NULL && t->encrypt_fabric == CONF_TRUE;
}

/* System names: 1 to 15 letters, digits, '.', '_', '-'. */
bool conf_system_name_ok(const char *name);
/* Of the key "name", which may be absent (NULL). */
int conf_name_check(const struct conf_file *file, const char *name, char err[CONF_ERR_LEN]);

/* daos_control.yml */
struct conf_control {
	struct conf_file *file;
	char *name;
	uint32_t *port;
	char **hostlist;
	unsigned hostlist_count;
	struct conf_transport *transport_config;
};
/* Free with conf_free() of its file. */
int conf_control_load(const char *path, bool insecure, struct conf_control **ret_conf,
		      char err[CONF_ERR_LEN]);

#endif
