/* From a file to a YAML document, within the limits of conf.h. */
#ifndef TOOLKIT_CONTROL_CONF_YAML_H
#define TOOLKIT_CONTROL_CONF_YAML_H

#include <yaml.h>

#include "toolkit/control/conf.h"

/* Read the first document of the file, for yaml_document_delete(). *ret_next_line is where a second
 * one with content begins, or 0. Errors as conf_load(). */
int conf_yaml_read(const char *path, yaml_document_t *ret_doc, size_t *ret_next_line,
		   char err[CONF_ERR_LEN]);

#endif
