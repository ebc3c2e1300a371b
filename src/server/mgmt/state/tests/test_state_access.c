/* Access control lists: what they allow, how they are changed, and the commands that do it. */
#include "server/mgmt/state/tests/test_state.h"

static uint8_t *
acl_make(uint8_t type, const char *name, uint64_t perms, size_t *ret_len)
{
	size_t nlen = name != NULL ? (strlen(name) + 8) & ~(size_t)7 : 0;
	size_t ace_len = sizeof(struct daos_ace) + nlen;
	struct daos_acl acl = {.dal_ver = DAOS_ACL_VERSION, .dal_len = (uint32_t)ace_len};
	struct daos_ace ace = {
	    .dae_access_types = DAOS_ACL_ACCESS_ALLOW,
	    .dae_principal_type = type,
	    .dae_principal_len = (uint16_t)nlen,
	    .dae_access_flags =
		type == DAOS_ACL_GROUP || type == DAOS_ACL_OWNER_GROUP ? DAOS_ACL_FLAG_GROUP : 0,
	    .dae_allow_perms = perms,
	};
	uint8_t *buf = calloc(1, sizeof(acl) + ace_len);

	memcpy(buf, &acl, sizeof(acl));
	memcpy(buf + sizeof(acl), &ace, sizeof(ace));
	if (name != NULL)
		memcpy(buf + sizeof(acl) + sizeof(ace), name, strlen(name));
	*ret_len = sizeof(acl) + ace_len;
	return buf;
}

static uint64_t
perms_with(uint8_t type, const char *name, uint64_t perms, bool is_cont,
	   const struct access_who *who)
{
	Mgmt__Prop acl = MGMT__PROP__INIT;
	Mgmt__Prop owner = MGMT__PROP__INIT;
	Mgmt__Prop group = MGMT__PROP__INIT;
	Mgmt__Prop *props[] = {&acl, &owner, &group};
	struct blob list = {0};
	uint64_t got;

	acl.type = is_cont ? DAOS_PROP_CO_ACL : DAOS_PROP_PO_ACL;
	acl.kind = PROP_KIND_BLOB;
	acl.blob.data = acl_make(type, name, perms, &acl.blob.len);
	owner.type = is_cont ? DAOS_PROP_CO_OWNER : DAOS_PROP_PO_OWNER;
	owner.kind = PROP_KIND_STR;
	owner.str = "joe@";
	group.type = is_cont ? DAOS_PROP_CO_OWNER_GROUP : DAOS_PROP_PO_OWNER_GROUP;
	group.kind = PROP_KIND_STR;
	group.str = "staff@";
	assert_int_equal(prop_check_all(props, 3, is_cont, PROP_AT_CREATE), 0);
	assert_int_equal(prop_complete(props, 3, is_cont, NULL, &list), 0);
	got = access_perms(&list, is_cont, who);
	blob_fini(&list);
	free(acl.blob.data);
	return got;
}

static int
check_acl(uint64_t perms, bool is_cont)
{
	Mgmt__Prop p = MGMT__PROP__INIT;
	int rc;

	p.type = is_cont ? DAOS_PROP_CO_ACL : DAOS_PROP_PO_ACL;
	p.kind = PROP_KIND_BLOB;
	p.blob.data = acl_make(DAOS_ACL_EVERYONE, NULL, perms, &p.blob.len);
	rc = prop_check(&p, is_cont, PROP_AT_SET);
	free(p.blob.data);
	return rc;
}

static void
test_access(void **state)
{
	char *groups[] = {"users@"};
	const struct access_who joe = {.user = "joe@", .group = "x@"};
	const struct access_who ann = {
	    .user = "ann@there", .group = "staff@", .groups = groups, .group_nr = 1};
	const uint64_t rw = DAOS_ACL_PERM_READ | DAOS_ACL_PERM_WRITE;
	const uint64_t pool_rw = DAOS_ACL_PERM_POOL_ALL;
	const uint64_t acl_always = DAOS_ACL_PERM_GET_ACL | DAOS_ACL_PERM_SET_ACL;
	uint8_t bad[64] = {1};

	assert_int_equal(perms_with(DAOS_ACL_OWNER, NULL, rw, false, &joe), pool_rw);
	assert_int_equal(perms_with(DAOS_ACL_OWNER, NULL, rw, false, &ann), 0);
	assert_int_equal(perms_with(DAOS_ACL_USER, "ann@there", rw, false, &ann), pool_rw);
	assert_int_equal(perms_with(DAOS_ACL_USER, "ann@here", rw, false, &ann), 0);
	assert_int_equal(perms_with(DAOS_ACL_USER, "ann@", rw, false, &ann), 0);
	assert_int_equal(perms_with(DAOS_ACL_OWNER_GROUP, NULL, rw, false, &ann), pool_rw);
	assert_int_equal(perms_with(DAOS_ACL_GROUP, "users@", rw, true, &ann), rw);
	assert_int_equal(perms_with(DAOS_ACL_GROUP, "others@", rw, true, &ann), 0);
	assert_int_equal(perms_with(DAOS_ACL_EVERYONE, NULL, rw, true, &ann), rw);
	/* A container's owner can always reach its ACL. */
	assert_int_equal(perms_with(DAOS_ACL_USER, "ann@", rw, true, &joe), acl_always);
	/* An entry without permissions denies. */
	assert_int_equal(perms_with(DAOS_ACL_OWNER, NULL, 0, false, &joe), 0);
	assert_int_equal(access_acl_check(bad, sizeof(bad)), -DER_INVAL);
	assert_int_equal(access_acl_check(bad, 3), -DER_INVAL);
	assert_int_equal(access_acl_check(NULL, 0), -DER_INVAL);
	/* Pools and containers have permissions of their own. */
	assert_int_equal(check_acl(DAOS_ACL_PERM_POOL_ALL, false), 0);
	assert_int_equal(check_acl(DAOS_ACL_PERM_CONT_ALL, true), 0);
	assert_int_equal(check_acl(DAOS_ACL_PERM_READ | DAOS_ACL_PERM_SET_OWNER, false),
			 -DER_INVAL);
	assert_int_equal(check_acl(DAOS_ACL_PERM_READ | DAOS_ACL_PERM_CREATE_CONT, true),
			 -DER_INVAL);
}

/* --- changes of lists --- */

/* "o" the owner, "g" the owner's group, "e" everyone, other letters users, capitals groups; each
 * with one digit: its permissions. */
static void
acl_text(const uint8_t *acl, size_t len, char *text)
{
	size_t off = sizeof(struct daos_acl), size;

	assert_int_equal(acl_check(acl, len, false), 0);
	for (; off < len; off += size) {
		static const char types[] = {'o', 0, 'g', 0, 'e'};
		struct daos_ace ace;
		const char *name;

		assert_true(access_ace_at(acl, len, off, &ace, &name, &size));
		*text++ = ace.dae_principal_len != 0 ? name[0] : types[ace.dae_principal_type];
		*text++ = (char)('0' + ace.dae_allow_perms);
	}
	*text = '\0';
}

static uint8_t *
acl_of_text(const char *text, size_t *ret_len)
{
	struct daos_acl head = {.dal_ver = DAOS_ACL_VERSION};
	size_t len = sizeof(head);
	uint8_t *acl = calloc(1, sizeof(head));

	for (; *text != '\0'; text += 2) {
		uint8_t type = *text == 'o'   ? DAOS_ACL_OWNER
			       : *text == 'g' ? DAOS_ACL_OWNER_GROUP
			       : *text == 'e' ? DAOS_ACL_EVERYONE
			       : *text < 'a'  ? DAOS_ACL_GROUP
					      : DAOS_ACL_USER;
		char name[] = {*text, '@', '\0'};
		size_t one_len;
		uint8_t *one =
		    acl_make(type, type == DAOS_ACL_USER || type == DAOS_ACL_GROUP ? name : NULL,
			     text[1] - '0', &one_len);

		acl = realloc(acl, len + one_len);
		memcpy(acl + len, one + sizeof(head), one_len - sizeof(head));
		len += one_len - sizeof(head);
		free(one);
	}
	head.dal_len = (uint32_t)(len - sizeof(head));
	memcpy(acl, &head, sizeof(head));
	*ret_len = len;
	return acl;
}

static void
test_acl_change(void **state)
{
	static const struct {
		const char *was;
		uint32_t how;
		const char *given;
		const char *want; /* NULL: -DER_NONEXIST */
	} rows[] = {
	    {"o3g3", ACL_UPDATE, "b1", "o3b1g3"},
	    {"o3b1g3", ACL_UPDATE, "a2b2A1e0", "o3b2a2g3A1e0"},
	    {"", ACL_UPDATE, "o1", "o1"},
	    {"o3b1c2B3e1", ACL_REMOVE, "b0", "o3c2B3e1"},
	    {"o3b1c2B3e1", ACL_REMOVE, "o0b0c0B0e0", ""},
	    {"o3b1", ACL_REMOVE, "B0", NULL},
	    {"o3b1", ACL_REMOVE, "b0c0", NULL},
	    {"o3b1", ACL_REMOVE, "e0", NULL},
	};
	uint8_t *was, *given, *got;
	size_t was_len, given_len, got_len, i;
	char text[64];
	int rc;

	for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		was = acl_of_text(rows[i].was, &was_len);
		given = acl_of_text(rows[i].given, &given_len);
		rc = acl_change(was, was_len, given, given_len, rows[i].how, &got, &got_len);
		assert_int_equal(rc, rows[i].want != NULL ? 0 : -DER_NONEXIST);
		if (rc == 0) {
			acl_text(got, got_len, text);
			assert_string_equal(text, rows[i].want);
			free(got);
		}
		/* damaged ones are refused */
		assert_int_equal(
		    acl_change(was, was_len, given, given_len - 1, rows[i].how, &got, &got_len),
		    -DER_INVAL);
		free(was);
		free(given);
	}
	/* two entries of one principal, and types out of order */
	was = acl_of_text("o1b1b2", &was_len);
	assert_int_equal(acl_check(was, was_len, true), -DER_INVAL);
	free(was);
	was = acl_of_text("g1o1", &was_len);
	assert_int_equal(acl_check(was, was_len, true), -DER_INVAL);
	free(was);
}

/* Whatever the bytes: refused, or sound. */
static void
test_acl_bytes(void **state)
{
	size_t len, i, k;

	for (i = 0; i < 20000; i++) {
		uint8_t *acl = acl_of_text("o3a1b2g3A1B0e1", &len), *got;
		uint8_t *other = acl_of_text("b1e0", &k);
		size_t other_len = k, got_len;

		for (k = 0; k <= i % 4; k++)
			acl[rand() % len] ^= (uint8_t)(1u << rand() % 8);
		len -= i % 3 == 0 ? rand() % 16 : 0;
		if (acl_check(acl, len, false) == 0) {
			assert_int_equal(
			    acl_change(acl, len, other, other_len, ACL_UPDATE, &got, &got_len), 0);
			assert_int_equal(acl_check(got, got_len, false), 0);
			free(got);
		}
		free(acl);
		free(other);
	}
}

/* As commands: what is applied is the change, not the list that somebody saw. */
static int
acl_cmd(struct twin *t, uint32_t kind, uint32_t type, uint32_t how, const char *text)
{
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop prop = MGMT__PROP__INIT;
	Mgmt__Prop *ptr = &prop;
	uint8_t buf[1024];
	Ms__Cmd cmd;
	int rc;

	start(&cmd, t, kind);
	bytes16(&cmd.pool, P1);
	if (kind == MS_CMD_CONT_PROP_SET)
		bytes16(&cmd.cont, C1);
	prop.type = type;
	prop.kind = PROP_KIND_BLOB;
	prop.how = how;
	prop.blob.data = acl_of_text(text, &prop.blob.len);
	req.props = &ptr;
	req.n_props = 1;
	PUT_REQ(&cmd, &req, buf);
	rc = apply(t, &cmd, NULL);
	free(prop.blob.data);
	return rc;
}

static void
acl_is(const struct blob *props, uint32_t type, const char *want)
{
	Mgmt__PropGetRep *rep = prop_unpack(props);
	const Mgmt__Prop *p = prop_find(rep->props, rep->n_props, type);
	char text[64];

	assert_non_null(p);
	assert_int_equal(p->how, ACL_REPLACE);
	acl_text(p->blob.data, p->blob.len, text);
	assert_string_equal(text, want);
	mgmt__prop_get_rep__free_unpacked(rep, NULL);
}

static void
test_acl_commands(void **state)
{
	struct twin *t = *state;
	const struct st_pool *pool;
	const struct st_cont *cont;

	furnished(t);
	pool = state_pool(t->a, P1);
	cont = state_cont_by_label(pool, "home");
	acl_is(&pool->props, DAOS_PROP_PO_ACL, "o3g5");
	assert_int_equal(acl_cmd(t, MS_CMD_POOL_PROP_SET, DAOS_PROP_PO_ACL, ACL_UPDATE, "b1e0"), 0);
	assert_int_equal(acl_cmd(t, MS_CMD_POOL_PROP_SET, DAOS_PROP_PO_ACL, ACL_UPDATE, "b2"), 0);
	acl_is(&pool->props, DAOS_PROP_PO_ACL, "o3b2g5e0");
	assert_int_equal(acl_cmd(t, MS_CMD_POOL_PROP_SET, DAOS_PROP_PO_ACL, ACL_REMOVE, "c0"),
			 -DER_NONEXIST);
	assert_int_equal(acl_cmd(t, MS_CMD_POOL_PROP_SET, DAOS_PROP_PO_ACL, ACL_REMOVE, "g0"), 0);
	acl_is(&pool->props, DAOS_PROP_PO_ACL, "o3b2e0");
	assert_int_equal(acl_cmd(t, MS_CMD_POOL_PROP_SET, DAOS_PROP_PO_ACL, ACL_REPLACE, "e1"), 0);
	acl_is(&pool->props, DAOS_PROP_PO_ACL, "e1");
	assert_int_equal(acl_cmd(t, MS_CMD_CONT_PROP_SET, DAOS_PROP_CO_ACL, ACL_REPLACE, "o3"), 0);
	assert_int_equal(acl_cmd(t, MS_CMD_CONT_PROP_SET, DAOS_PROP_CO_ACL, ACL_UPDATE, "b1"), 0);
	acl_is(&cont->props, DAOS_PROP_CO_ACL, "o3b1");
	assert_int_equal(acl_cmd(t, MS_CMD_CONT_PROP_SET, DAOS_PROP_CO_ACL, ACL_REMOVE, "e0"),
			 -DER_NONEXIST);
	acl_is(&cont->props, DAOS_PROP_CO_ACL, "o3b1");
}

int
access_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_access),
	    cmocka_unit_test(test_acl_change),
	    cmocka_unit_test(test_acl_bytes),
	    cmocka_unit_test_setup_teardown(test_acl_commands, setup, teardown),
	};

	return cmocka_run_group_tests_name("access", tests, NULL, NULL);
}
