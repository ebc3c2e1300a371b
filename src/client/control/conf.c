/* What the configuration files have in common, and daos_control.yml: see conf.h. */
#include <string.h>

#include <daos_errno.h>

#include "client/control/conf.h"

const struct conf_field conf_transport_fields[] = {
    {CONF_KEY(CONF_BOOL, struct conf_transport, allow_insecure)},
    {"ca_cert", CONF_UNUSED},
    {"cert", CONF_UNUSED},
    {"key", CONF_UNUSED},
    {"client_cert_dir", CONF_UNUSED},
    {0},
};

int
conf_transport_check(const struct conf_file *file, const struct conf_transport *t,
		     char err[CONF_ERR_LEN])
{
	if (t != NULL && t->allow_insecure == CONF_TRUE)
		return 0;
	conf_bad(err, file, "transport_config",
		 "certificates are not supported yet; set 'allow_insecure: true' to run without "
		 "them on a trusted network");
	return -DER_NOSYS;
}

bool
conf_system_name_ok(const char *name)
{
	size_t len = strlen(name);

	return len > 0 && len <= CONF_SYSTEM_NAME_MAX &&
	       strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") ==
		   len;
}

int
conf_name_check(const struct conf_file *file, const char *name, char err[CONF_ERR_LEN])
{
	if (name == NULL || conf_system_name_ok(name))
		return 0;
	return conf_bad(err, file, "name",
			"'%.64s' is not a system name (1 to %d letters, digits, '.', '_', '-')",
			name, CONF_SYSTEM_NAME_MAX);
}

static const struct conf_field control_fields[] = {
    {CONF_KEY(CONF_STRING, struct conf_control, name)},
    {CONF_PORT_KEY(struct conf_control, port)},
    {CONF_LIST_KEY(CONF_HOSTS, struct conf_control, hostlist)},
    {CONF_TRANSPORT_KEY(struct conf_control)},
    {0},
};

int
conf_control_load(const char *path, bool insecure, struct conf_control **ret_conf,
		  char err[CONF_ERR_LEN])
{
	struct conf_control *conf;
	struct conf_file *file;
	int rc = conf_load(path, control_fields, sizeof(*conf), &file, (void **)&conf, err);

	if (rc != 0)
		return rc;
	conf->file = file;
	rc = insecure ? 0 : conf_transport_check(file, conf->transport_config, err);
	if (rc != 0)
		conf_free(file);
	else
		*ret_conf = conf;
	return rc;
}
