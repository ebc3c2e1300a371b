/* The command line. One table serves --NAME=VALUE and -o NAME=VALUE. */
#include <getopt.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/release.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

enum { THREAD_MAX = 256, FSTAB_WAIT_S = 120, WORD_MAX = 32 };

enum opt {
	OPT_POOL = 256,
	OPT_CONT,
	OPT_PATH,
	OPT_SYS,
	OPT_ENABLE_CACHING,
	OPT_DISABLE_CACHING,
	OPT_ENABLE_WB,
	OPT_DISABLE_WB,
	OPT_WRITE_BEHIND,
	OPT_FLOCK,
	OPT_PARALLEL_WRITES,
	OPT_DRIVER_BUFFERS,
	OPT_MULTI_USER,
	OPT_READ_ONLY,
	OPT_SNAP,
	OPT_SNAP_EPOCH,
	OPT_DUMP_HANDLES,
	OPT_READ_HANDLES,
	OPT_KEEP_HANDLES,
	OPT_NO_LINKS,
	OPT_HARD,
	OPT_SOFT,
	OPT_WAIT,
	OPT_JOB,
	OPT_KEEPER,
	OPT_NO_KEEPER,
	OPT_REPLACE,
	OPT_EXPORT,
	OPT_AGENT_DIR,
	OPT_NOATIME,
	OPT_RELATIME,
	OPT_READ_WRITE,
	OPT_FSNAME,
	OPT_SYNC,
	OPT_REMOUNT,
	OPT_KERNEL,
	OPT_GONE, /* a mount that began with release 9 may still have it */
};

static const struct option options[] = {
    {"mountpoint", required_argument, NULL, 'm'},
    {"pool", required_argument, NULL, OPT_POOL},
    {"container", required_argument, NULL, OPT_CONT},
    {"cont", required_argument, NULL, OPT_CONT},
    {"path", required_argument, NULL, OPT_PATH},
    {"sys-name", required_argument, NULL, OPT_SYS},
    {"thread-count", required_argument, NULL, 't'},
    {"eq-count", required_argument, NULL, 'e'},
    {"foreground", no_argument, NULL, 'f'},
    {"enable-caching", no_argument, NULL, OPT_ENABLE_CACHING},
    {"disable-caching", no_argument, NULL, OPT_DISABLE_CACHING},
    {"enable-wb-cache", no_argument, NULL, OPT_ENABLE_WB},
    {"disable-wb-cache", no_argument, NULL, OPT_DISABLE_WB},
    {"write-behind", required_argument, NULL, OPT_WRITE_BEHIND},
    {"enable-local-flock", no_argument, NULL, OPT_FLOCK},
    {"parallel-writes", no_argument, NULL, OPT_PARALLEL_WRITES},
    {"driver-buffers", no_argument, NULL, OPT_DRIVER_BUFFERS},
    {"disable-handle-sharing", no_argument, NULL, OPT_KEEP_HANDLES},
    {"disable-links", no_argument, NULL, OPT_NO_LINKS},
    {"multi-user", no_argument, NULL, OPT_MULTI_USER},
    {"read-only", no_argument, NULL, OPT_READ_ONLY},
    {"hard", no_argument, NULL, OPT_HARD},
    {"wait", required_argument, NULL, OPT_WAIT},
    {"export", no_argument, NULL, OPT_EXPORT},
    {"keeper", no_argument, NULL, OPT_KEEPER},
    {"no-keeper", no_argument, NULL, OPT_NO_KEEPER},
    {"replace", no_argument, NULL, OPT_REPLACE},
    {"job", no_argument, NULL, OPT_JOB},
    {"agent-dir", required_argument, NULL, OPT_AGENT_DIR},
    {"noatime", no_argument, NULL, OPT_NOATIME},
    {"snap", required_argument, NULL, OPT_SNAP},
    {"snap-epoch", required_argument, NULL, OPT_SNAP_EPOCH},
    {"dump-handles", required_argument, NULL, OPT_DUMP_HANDLES},
    {"read-handles", required_argument, NULL, OPT_READ_HANDLES},
    {"atomic-append", no_argument, NULL, OPT_GONE},
    {"version", no_argument, NULL, 'v'},
    {"help", no_argument, NULL, 'h'},
    {0},
};

/* What -o takes besides those. */
static const struct option mount_words[] = {
    {"ro", no_argument, NULL, OPT_READ_ONLY},
    {"rw", no_argument, NULL, OPT_READ_WRITE},
    {"remount", no_argument, NULL, OPT_REMOUNT},
    {"soft", no_argument, NULL, OPT_SOFT},
    {"allow-other", no_argument, NULL, OPT_MULTI_USER},
    {"atime", no_argument, NULL, OPT_RELATIME},
    {"relatime", no_argument, NULL, OPT_RELATIME},
    {"sync", no_argument, NULL, OPT_SYNC},
    {"dirsync", no_argument, NULL, OPT_SYNC},
    {"fsname", required_argument, NULL, OPT_FSNAME},
    {"blkdev", no_argument, NULL, OPT_KERNEL},
    {"async", no_argument, NULL, OPT_KERNEL},
    {"dev", no_argument, NULL, OPT_KERNEL},
    {"allow-dev", no_argument, NULL, OPT_KERNEL},
    {"allow-suid", no_argument, NULL, OPT_KERNEL},
    {"nodev", no_argument, NULL, OPT_KERNEL},
    {"suid", no_argument, NULL, OPT_KERNEL},
    {"nosuid", no_argument, NULL, OPT_KERNEL},
    {"exec", no_argument, NULL, OPT_KERNEL},
    {"noexec", no_argument, NULL, OPT_KERNEL},
    {"context", required_argument, NULL, OPT_KERNEL},
    {"fscontext", required_argument, NULL, OPT_KERNEL},
    {"defcontext", required_argument, NULL, OPT_KERNEL},
    {"rootcontext", required_argument, NULL, OPT_KERNEL},
    {0},
};

/* Words for mount(8) itself, and for what every mount does. */
static const char *const implied_words[] = {
    "defaults",   "auto",     "noauto",       "user",    "users",   "nouser",
    "owner",      "group",    "nofail",       "-netdev", "comment", "default-permissions",
    "nodiratime", "lazytime", "nostrictatime"};

struct parser {
	struct dfuse_conf *conf;
	bool by_mount; /* mount(8) has started dfuse */
	bool has_wait, has_keeper, sync, remounts;
};

static void
usage(FILE *out)
{
	fprintf(
	    out,
	    "usage: dfuse [OPTIONS] [mountpoint [pool container]]\n"
	    "       dfuse --replace mountpoint\n"
	    "\n"
	    "Mount a POSIX container. Without one, mountpoint/POOL/CONT leads to any container.\n"
	    "\n"
	    "  -m --mountpoint=DIR     an existing directory, or /dev/fd/N\n"
	    "     --pool=POOL          label or UUID\n"
	    "     --container=CONT     label or UUID (also --cont)\n"
	    "     --path=PATH          take pool and container from a path\n"
	    "     --sys-name=NAME      system (default: the agent's)\n"
	    "  -t --thread-count=N     most threads that serve requests (default: half the cores, "
	    "up to %d)\n"
	    "  -e --eq-count=N         accepted; each thread has its own queue\n"
	    "  -f --foreground         stay in the foreground\n"
	    "     --keeper             start a new dfuse if this one dies (default without -f)\n"
	    "     --no-keeper          let the mount fail then\n"
	    "     --replace            hand a running mount to this dfuse, with its open files\n"
	    "     --enable-caching     let the kernel cache (default)\n"
	    "     --disable-caching    cache nothing\n"
	    "     --enable-wb-cache    delay writes to new or truncated files until close\n"
	    "                          or fsync\n"
	    "     --disable-wb-cache   every write is durable when it returns (default, unless "
	    "the\n"
	    "                          container has the attribute dfuse-write-behind=on)\n"
	    "     --write-behind=MODE  off or on, as those two; or all: also delay closed files\n"
	    "                          and changes of names, until fsync or for 5 s at most\n"
	    "     --enable-local-flock locks hold on this node only\n"
	    "     --parallel-writes    processes write one file at the same time; one that maps a\n"
	    "                          file while its threads write it can hang\n"
	    "     --driver-buffers     accept the host buffers of GPU drivers; all reads and "
	    "writes\n"
	    "                          then use the page cache, which is slower\n"
	    "     --multi-user         let other users in (needs user_allow_other in fuse.conf)\n"
	    "     --disable-handle-sharing\n"
	    "                          give the mount's handles to no interception library\n"
	    "     --disable-links     follow no link to another container\n"
	    "     --export             for NFS servers: find files by their handles quickly\n"
	    "     --read-only          mount read-only\n"
	    "     --hard               wait for absent servers without limit; signals interrupt\n"
	    "     --wait=SECONDS       wait that long for the agent and servers before mounting\n"
	    "     --job                ignore signals (default in the background of a batch job)\n"
	    "     --agent-dir=DIR      the agent's runtime_dir (default: $DAOS_AGENT_DRPC_DIR)\n"
	    "     --noatime            record no access times\n"
	    "     --snap=NAME          mount a snapshot (read-only)\n"
	    "     --snap-epoch=EPOCH   the same, by its epoch\n"
	    "     --dump-handles=FILE  save the pool and container handles for other nodes\n"
	    "     --read-handles=FILE  mount with saved handles, while their dfuse runs\n"
	    "  -o OPTS                 these options without --, and those of mount(8)\n"
	    "  -v --version            print the version\n"
	    "  -h --help               show this help\n"
	    "\n"
	    "Unmount with fusermount3 -u DIR.\n",
	    DFUSE_THREADS_DEFAULT);
}

int
start_fail(const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	fputs("ERROR: dfuse: ", stderr);
	vfprintf(stderr, fmt, args);
	fputc('\n', stderr);
	va_end(args);
	return 1;
}

static bool
number(const char *text, uint32_t min, uint32_t max, uint32_t *ret)
{
	char *end;
	unsigned long v = strtoul(text, &end, 10);

	if (end == text || *end != '\0' || v < min || v > max)
		return false;
	*ret = v;
	return true;
}

static int
epoch_number(const char *text, uint64_t *ret)
{
	char *end;

	errno = 0;
	*ret = strtoull(text, &end, 0);
	return errno != 0 || end == text || *end != '\0' || *ret == 0 || *ret == UINT64_MAX ||
		       text[0] == '-'
		   ? -1
		   : 0;
}

static int
take_path(struct dfuse_conf *c, const char *path)
{
	struct duns_attr_t attr = {0};
	int rc;

	if (c->role != ROLE_FIRST) { /* the path may lead through this very mount by now */
		struct saved_volume *home = record_at(state_get()->home);

		c->pool = home->pool;
		c->cont = home->cont;
		return 0;
	}
	rc = duns_resolve_path(path, &attr);
	if (rc != 0) {
		fprintf(stderr, "ERROR: dfuse: --path %s: %s\n", path,
			rc == ENODATA ? "it leads to no container" : strerror(rc));
		return 1;
	}
	c->pool = strdup(attr.da_pool);
	c->cont = strdup(attr.da_cont);
	c->rel_path = attr.da_rel_path;
	return 0;
}

static void
flag_set(struct parser *p, int opt)
{
	struct dfuse_conf *c = p->conf;

	switch (opt) {
	case 'f':
		c->foreground = true;
		break;
	case OPT_ENABLE_CACHING:
	case OPT_DISABLE_CACHING:
		c->disable_caching = opt == OPT_DISABLE_CACHING;
		break;
	case OPT_ENABLE_WB:
	case OPT_DISABLE_WB:
		c->write_behind = opt == OPT_ENABLE_WB ? WB_ON : WB_OFF;
		break;
	case OPT_SYNC:
		p->sync = true;
		break;
	case OPT_REMOUNT:
		p->remounts = true;
		break;
	case OPT_FLOCK:
		c->local_locks = true;
		break;
	case OPT_DRIVER_BUFFERS:
		c->driver_buffers = true;
		break;
	case OPT_PARALLEL_WRITES:
		c->parallel_writes = true;
		break;
	case OPT_KEEP_HANDLES:
		c->keeps_handles = true;
		break;
	case OPT_NO_LINKS:
		c->no_links = true;
		break;
	case OPT_MULTI_USER:
		c->multi_user = true;
		break;
	case OPT_READ_ONLY:
		c->read_only = true;
		break;
	case OPT_HARD:
	case OPT_SOFT:
		c->hard = opt == OPT_HARD;
		break;
	case OPT_NOATIME:
	case OPT_RELATIME:
		c->no_atime = opt == OPT_NOATIME;
		break;
	case OPT_EXPORT:
		c->exported = true;
		break;
	case OPT_KEEPER:
	case OPT_NO_KEEPER:
		c->keeper = opt == OPT_KEEPER;
		p->has_keeper = true;
		break;
	case OPT_REPLACE:
		c->replace = true;
		break;
	case OPT_JOB:
		c->of_job = true;
		break;
	default: /* mount(8) adds rw by itself, so that does not undo read-only */
		break;
	}
}

/* Returns NULL, or what is wrong with the value. */
static const char *
value_set(struct parser *p, int opt, char *value)
{
	struct dfuse_conf *c = p->conf;
	uint32_t unused;
	uint64_t seconds;
	int mode;

	switch (opt) {
	case 'm':
		c->mountpoint = value;
		break;
	case OPT_POOL:
		c->pool = value;
		break;
	case OPT_CONT:
		c->cont = value;
		break;
	case OPT_SYS:
		c->sys = value;
		break;
	case OPT_FSNAME:
		c->source = value;
		break;
	case OPT_AGENT_DIR:
		if (value[0] != '/')
			return "is not an absolute path";
		setenv("DAOS_AGENT_DRPC_DIR", value, 1);
		break;
	case 't':
	case 'e':
		if (!number(value, 1, THREAD_MAX, opt == 't' ? &c->thread_nr : &unused))
			return "is not within 1 and 256";
		break;
	case OPT_WAIT:
		if (duration_parse(value, &seconds) && seconds <= INT32_MAX)
			c->wait_s = seconds;
		else if (!number(value, 0, INT32_MAX, &c->wait_s))
			return "is not a number of seconds, or a time such as 90s or 5min";
		p->has_wait = true;
		break;
	case OPT_WRITE_BEHIND:
		mode = c->role == ROLE_FIRST ? write_behind_parse(value)
					     : write_behind_parse_stored(value);
		if (mode < 0)
			return "is not off, on or all";
		c->write_behind = mode;
		break;
	case OPT_DUMP_HANDLES:
		c->dump_handles = value;
		break;
	case OPT_READ_HANDLES:
		c->read_handles = value;
		break;
	case OPT_SNAP:
		c->snap_name = value;
		return value[0] == '\0' ? "is not a name" : NULL;
	case OPT_SNAP_EPOCH:
		return epoch_number(value, &c->snap_epoch) != 0 ? "is not an epoch" : NULL;
	default:
		break;
	}
	return NULL;
}

/* A successor skips what its predecessor has accepted: release 9 has ignored bad words of -o. */
static int
option_take(struct parser *p, const struct option *o, char *value, bool after_o)
{
	const char *wrong;

	if (value == NULL) {
		flag_set(p, o->val);
		return 0;
	}
	if (o->val == OPT_PATH)
		return take_path(p->conf, value);
	wrong = value_set(p, o->val, value);
	if (wrong == NULL || (after_o && p->conf->role != ROLE_FIRST))
		return 0;
	return start_fail("%s%s: '%s' %s", after_o ? "-o " : "--", o->name, value, wrong);
}

/* --- the words of -o --- */

static const struct option *
option_named(const struct option *o, const char *name)
{
	while (o->name != NULL && strcmp(o->name, name) != 0)
		o++;
	return o->name != NULL && o->val != 'h' && o->val != 'v' && o->val != OPT_GONE ? o : NULL;
}

static bool
is_implied(const char *name)
{
	for (size_t i = 0; i < countof(implied_words); i++)
		if (strcmp(name, implied_words[i]) == 0)
			return true;
	return name[0] == '\0' || strncasecmp(name, "x-", 2) == 0;
}

static bool
is_yes(const char *value)
{
	return strcmp(value, "1") == 0 || strcasecmp(value, "yes") == 0 ||
	       strcasecmp(value, "true") == 0 || strcasecmp(value, "on") == 0;
}

/* mount(8) moves nosuid and nodev to the front, so their place cannot decide. */
static bool
is_negated(const struct dfuse_conf *c, const char *word)
{
	char negation[WORD_MAX];

	snprintf(negation, sizeof(negation), "no%s", word);
	return c->kernel_options != NULL && strstr(c->kernel_options, negation) != NULL;
}

static int
word_take(struct parser *p, char *word)
{
	char *equals = strchr(word, '='), name[WORD_MAX];
	const struct option *o;

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(word, "="), word);
	for (char *c = name; (c = strchr(c, '_')) != NULL;)
		*c = '-';
	o = option_named(options, name);
	if (o == NULL)
		o = option_named(mount_words, name);
	if (o == NULL && is_implied(name))
		return 0;
	if (o != NULL && o->has_arg == no_argument && equals != NULL && is_yes(equals + 1)) {
		*equals = '\0';
		equals = NULL;
	}
	if (o == NULL) {
		fprintf(stderr,
			"dfuse: warning: ignoring -o %s: unknown option (man dfuse lists them)\n",
			word);
		return 0;
	}
	if ((o->has_arg == required_argument) != (equals != NULL))
		return p->conf->role != ROLE_FIRST
			   ? 0
			   : start_fail("-o %s: it %s value", word,
					equals != NULL ? "takes no" : "needs a");
	/* mount(8) does not pass dev and suid on, so they have second names. */
	if (strncmp(name, "allow-", strlen("allow-")) == 0) {
		word += strlen("allow-");
		if (is_negated(p->conf, word))
			return 0;
	}
	if ((o->val == OPT_KERNEL || o->val == OPT_SYNC) &&
	    fuse_opt_add_opt_escaped(&p->conf->kernel_options, word) != 0)
		return start_fail("out of memory");
	return option_take(p, o, equals != NULL ? equals + 1 : NULL, true);
}

/* Cut off the next word. A comma between double quotes, as in an SELinux context, ends none. */
static char *
word_next(char **text)
{
	char *word = *text, *end = word;

	for (bool quoted = false; *end != '\0' && (quoted || *end != ','); end++)
		quoted ^= *end == '"';
	*text = *end == '\0' ? end : end + 1;
	*end = '\0';
	return word;
}

/* mount.fuse3 appends dev and suid unless the line negates them. They must not count, because
 * whoever may write the container could then become root on this node. Removes that last word, and
 * returns whether the text has the form that mount.fuse3 gives it. */
static bool
appended_drop(char *text, const char *negation)
{
	char *comma = strrchr(text, ',');

	if (strcmp(comma != NULL ? comma + 1 : text, negation + strlen("no")) != 0)
		return strstr(text, negation) != NULL;
	*(comma != NULL ? comma : text) = '\0';
	return true;
}

/* The configuration points into a copy, so that the process keeps its command line. */
static int
words_take(struct parser *p, const char *given, bool as_from_mount)
{
	char *text = strdup(given);
	int rc = 0;

	if (text == NULL)
		return start_fail("out of memory");
	p->by_mount =
	    as_from_mount && appended_drop(text, "nosuid") && appended_drop(text, "nodev");
	if (!p->by_mount)
		memcpy(text, given, strlen(given));
	while (rc == 0 && *text != '\0')
		rc = word_take(p, word_next(&text));
	return rc; /* NOLINT(clang-analyzer-unix.Malloc) */
}

/* --- the whole line --- */

static int
operands_take(struct dfuse_conf *c, int nr, char **words)
{
	char **places[] = {&c->mountpoint, &c->pool, &c->cont};

	/* For the type fuse.dfuse, the first field of fstab comes first. No pool begins with '/'.
	 */
	if (nr == 2 && words[1][0] == '/') {
		c->source = words[0];
		c->mountpoint = words[1];
		return strncmp(c->source, "daos://", strlen("daos://")) == 0
			   ? take_path(c, c->source)
			   : 0;
	}
	if (nr > 0 && nr <= 2 && strncmp(words[nr - 1], "daos://", strlen("daos://")) == 0) {
		c->mountpoint = nr == 2 ? words[0] : c->mountpoint;
		if (take_path(c, words[nr - 1]) != 0)
			return 1;
		return c->rel_path == NULL
			   ? 0
			   : start_fail("%s is a path inside a container, and dfuse "
					"mounts a whole one; give its top",
					words[nr - 1]);
	}
	if (nr > 3)
		return start_fail("unexpected argument '%s'", words[3]);
	for (int i = 0; i < nr; i++)
		*places[i] = words[i];
	return 0;
}

static bool
is_set(const char *variable)
{
	const char *value = getenv(variable);

	return value != NULL && value[0] != '\0';
}

static int
options_finish(const struct parser *p)
{
	struct dfuse_conf *c = p->conf;

	if (c->mountpoint == NULL)
		return start_fail("no mountpoint is given (--help shows the options)");
	if (c->pool == NULL && c->cont != NULL)
		return start_fail("no pool is given");
	if (c->read_handles != NULL &&
	    (c->snap_name != NULL || c->snap_epoch != 0 || c->dump_handles != NULL))
		return start_fail("--read-handles takes everything from %s: leave out --snap, "
				  "--snap-epoch and --dump-handles",
				  c->read_handles);
	if (c->cont == NULL &&
	    (c->snap_name != NULL || c->snap_epoch != 0 || c->dump_handles != NULL))
		return start_fail("%s",
				  c->pool == NULL ? "no pool is given" : "no container is given");
	if (c->snap_name != NULL && c->snap_epoch != 0)
		return start_fail("--snap and --snap-epoch name the same thing: give one");
	if (c->snap_name != NULL || c->snap_epoch != 0)
		c->read_only = true;
	if (p->remounts)
		exit(mountpoint_remount(c));
	if (!p->has_keeper)
		c->keeper = !c->foreground;
	if (p->sync)
		c->write_behind = WB_OFF;
	c->of_job |= !c->foreground && (is_set("SLURM_JOB_ID") || is_set("PBS_JOBID"));
	/* A job does not spend its allocation on waiting for a system that is down. */
	if (!p->has_wait && !c->of_job)
		c->wait_s = c->hard ? WAIT_UNLIMITED_S : p->by_mount ? FSTAB_WAIT_S : 0;
	return 0;
}

int
options_parse(int argc, char **argv, struct dfuse_conf *c)
{
	/* mount.fuse3 runs: dfuse [SOURCE] DIR -o WORDS */
	bool as_from_mount = (argc == 4 || argc == 5) && strcmp(argv[argc - 2], "-o") == 0;
	struct parser p = {.conf = c};
	int opt, rc = 0;

	opterr = 0;
	while (rc == 0 && (opt = getopt_long(argc, argv, ":m:t:e:fo:vh", options, NULL)) >= 0) {
		const struct option *o = options;
		const char letter[] = {'-', (char)optopt, '\0'};

		switch (opt) {
		case 'o':
			rc = words_take(&p, optarg, as_from_mount);
			break;
		case 'v':
			printf("dfuse version %s, libdaos %d.%d.%d\nUsing fuse %s\n",
			       DAOS_VERSION_STR, DAOS_API_VERSION_MAJOR, DAOS_API_VERSION_MINOR,
			       DAOS_API_VERSION_FIX, fuse_pkgversion());
			fflush(stdout);
			fputs(RELEASE_TITLE "\n", stderr); /* as cli_version() does */
			exit(0);
		case 'h':
			usage(stdout);
			exit(0);
		case OPT_GONE:
			if (c->role == ROLE_FIRST)
				return start_fail("%s is no longer needed; remove it",
						  argv[optind - 1]);
			break;
		case ':':
			return start_fail("option %s needs a value", argv[optind - 1]);
		case '?':
			return start_fail("there is no option %s (--help shows them)",
					  strncmp(argv[optind - 1], "--", 2) == 0 ? argv[optind - 1]
										  : letter);
		default:
			while (o->val != opt)
				o++;
			rc = option_take(&p, o, o->has_arg == required_argument ? optarg : NULL,
					 false);
		}
	}
	if (rc == 0 && c->replace && argc != 3)
		return start_fail("--replace takes one mount point and nothing else; the mount "
				  "keeps its options");
	if (rc == 0)
		rc = operands_take(c, argc - optind, argv + optind);
	/* mount -a knows its mounts by the first field of their line. */
	if (p.by_mount && c->source == NULL)
		c->source = "dfuse";
	return rc == 0 ? options_finish(&p) : rc;
}
