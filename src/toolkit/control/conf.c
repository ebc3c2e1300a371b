/* What the configuration files have in common, and daos_control.yml: see conf.h. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <daos_errno.h>

#include "toolkit/control/certs.h"
#include "toolkit/control/conf.h"

const struct conf_field conf_transport_fields[] = {
    {CONF_KEY(CONF_BOOL, struct conf_transport, allow_insecure)},
    {CONF_KEY(CONF_BOOL, struct conf_transport, encrypt_fabric), .needs_value = true},
    {CONF_KEY(CONF_STRING, struct conf_transport, ca_cert)},
    {CONF_KEY(CONF_STRING, struct conf_transport, cert)},
    {CONF_KEY(CONF_STRING, struct conf_transport, key)},
    {CONF_KEY(CONF_STRING, struct conf_transport, client_cert_dir)},
    {0},
};

int
conf_transport_settle(struct conf_file *file, struct conf_transport **t, bool insecure,
		      enum cert_role role, char err[CONF_ERR_LEN])
{
	struct conf_transport *files = *t != NULL ? *t : conf_alloc(file, sizeof(*files));

	*t = NULL;
	snprintf(err, CONF_ERR_LEN, "out of memory");
	if (files == NULL)
		return -DER_NOMEM;
	if (insecure || files->allow_insecure == CONF_TRUE) {
		if (conf_encrypts_fabric(files))
			return conf_bad(err, file, "transport_config.encrypt_fabric",
					"its keys come from the certificates; remove %s",
					insecure ? "the option -i" : "allow_insecure");
		if (files->ca_cert != NULL || files->cert != NULL || files->key != NULL ||
		    files->client_cert_dir != NULL)
			conf_warn(file, "transport_config", "insecure mode uses none of its files");
		return 0;
	}
	if (files->client_cert_dir != NULL && role != CERT_SERVER)
		conf_warn(file, "transport_config.client_cert_dir", "only daos_server uses it");
	if (conf_encrypts_fabric(files) && role == CERT_ADMIN)
		conf_warn(file, "transport_config.encrypt_fabric",
			  "dmg does not use the fabric; set this in daos_server.yml");
	if (files->ca_cert == NULL)
		files->ca_cert = conf_printf(file, CERTS_DIR_DEFAULT "/" CERTS_CA_NAME ".crt");
	if (files->cert == NULL)
		files->cert = conf_printf(file, CERTS_DIR_DEFAULT "/%s.crt", cert_role_name(role));
	if (files->key == NULL)
		files->key = conf_printf(file, CERTS_DIR_DEFAULT "/%s.key", cert_role_name(role));
	if (files->ca_cert == NULL || files->cert == NULL || files->key == NULL)
		return -DER_NOMEM;
	*t = files;
	return certs_check(files, role, time(NULL), err);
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
	rc = conf_transport_settle(file, &conf->transport_config, insecure, CERT_ADMIN, err);
	if (rc != 0)
		conf_free(file);
	else
		*ret_conf = conf;
	return rc;
}
