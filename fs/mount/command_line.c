/* command_line: two forms of one command line. By hand: MOUNTPOINT and options, where -f is
 * foreground. From mount(8): SOURCE MOUNTPOINT -o OPTS, where -f is fake; the two positional words
 * tell them apart. */
#include "mount/command_line.h"

#include "options/mistyped_values.h"
#include "system/release.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <unistd.h>

enum { TIMEOUT_S = 30, TIMEOUT_S_USUAL_MAX = 999, TIMEOUT_S_MAX = 3600 };

/* Words of -o that the kernel or fusermount3 takes. */
static const char *const fuse_words[] = {"nosuid", "suid", "nodev", "dev",    "noexec",
                                         "exec",   "sync", "async", "dirsync"};

/* Words that are for mount(8), systemd and humans. */
static const char *const ignored_words[] = {
    "defaults",      "auto",       "noauto",     "user",
    "nouser",        "users",      "nousers",    "owner",
    "noowner",       "group",      "nogroup",    "_netdev",
    "nofail",        "relatime",   "norelatime", "strictatime",
    "nostrictatime", "nodiratime", "diratime",   "lazytime",
    "nolazytime",    "iversion",   "noiversion", "mand",
    "nomand",        "silent",     "loud",       "default_permissions"};

/* Prefixes of ignored words that have a value. mount(8) passes the mounting user and its helper,
 * and for a remount also the options that the kernel reports for the mount. */
static const char *const ignored_beginnings[] = {
    "x-",       "X-",       "comment=",  "user=",     "helper=",
    "uhelper=", "user_id=", "group_id=", "max_read=", "blksize="};

/* Labels of SELinux, for the kernel. The value may be quoted, and then have commas. */
static const char *const context_beginnings[] = {
    "context=", "fscontext=", "defcontext=", "rootcontext="};

/* Options that take one of a few values, each with the choices for its error message. */
static const char *const choices[][2] = {{"cache", "cache=lease or cache=none"},
                                         {"conflicts", "conflicts=show"},
                                         {"locks", "locks=cluster, locks=local or locks=none"},
                                         {"notify", "notify=on or notify=off"}};

static bool begins_as_one_of(const char *word, const char *const *beginnings, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strncmp(word, beginnings[i], strlen(beginnings[i])) == 0)
            return true;
    return false;
}

static bool is_context(const char *word)
{
    return begins_as_one_of(word, context_beginnings, ARRAY_COUNT(context_beginnings));
}

static void add_fuse(struct mount_options *options, const char *word)
{
    size_t used = strlen(options->fuse);
    snprintf(options->fuse + used, sizeof options->fuse - used, "%s%s", used ? "," : "", word);
}

/* Adds an SELinux context option to the FUSE options, escaping commas and backslashes for libfuse.
 * Like mount(8), omits it on a system without SELinux. Returns -EINVAL if it is too long. */
static int take_context(struct mount_options *options, const char *word, char *error,
                        size_t error_size)
{
    char escaped[FUSE_OPTIONS_SIZE], *to = escaped;
    if (strlen(options->fuse) + 2 * strlen(word) + 2 > sizeof escaped) {
        snprintf(error, error_size, "-o %.20s...: the SELinux labels are too long", word);
        return -EINVAL;
    }
    for (const char *from = word; *from; from++) {
        if (*from == ',' || *from == '\\')
            *to++ = '\\';
        *to++ = *from;
    }
    *to = 0;
    if (access("/sys/fs/selinux", F_OK) == 0)
        add_fuse(options, escaped);
    return 0;
}

static int take_timeout(struct mount_options *options, const char *value, char *error,
                        size_t error_size)
{
    char *end;
    unsigned long seconds = value ? strtoul(value, &end, 10) : 0;
    if (value == NULL || *value == 0 || *end || seconds < 1 || seconds > TIMEOUT_S_MAX) {
        snprintf(error, error_size, "-o timeout: expected a number of seconds from 1 to %d",
                 TIMEOUT_S_MAX);
        return -EINVAL;
    }
    options->timeout_s = (unsigned)seconds;
    return 0;
}

/* Applies a word of -o, written as name=value or as a flag's name, as the node option --name.
 * Returns -ENOENT for an unknown option, or another negative errno for a bad value. */
static int take_node_option(struct mount_options *options, char *word, char *value, char *error,
                            size_t error_size)
{
    char *option = base_format("--%s%s%s", word, value ? "=" : "", value ? value : "");
    int at = 0;
    int taken = options_take(&options->config, &options->more, 1, &option, &at, error, error_size);
    if (taken > 0 && strcmp(word, "config") == 0) /* the only value that is not copied */
        options->more.file = value;
    free(option);
    if (taken < 0)
        return taken;
    if (taken == 0) {
        snprintf(error, error_size, "-o %.100s: no such option; see mount.toystore(8)", word);
        return -ENOENT;
    }
    return 0;
}

static int take_root(struct mount_options *options, const char *value, char *error,
                     size_t error_size)
{
    value += value ? strspn(value, "/") : 0;
    if (value == NULL || *value == 0) {
        snprintf(error, error_size,
                 "--root: expected a directory of the store, such as photos/2019");
        return -EINVAL;
    }
    free(options->root);
    options->root = strdup(value);
    return 0;
}

static bool take_locks(struct mount_options *options, const char *word)
{
    static const char *const words[] = {[LOCKS_CLUSTER] = "locks=cluster",
                                        [LOCKS_LOCAL] = "locks=local",
                                        [LOCKS_NONE] = "locks=none"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (strcmp(word, words[i]) == 0) {
            options->locks = (enum locks_where)i;
            return true;
        }
    return false;
}

/* Applies a word of -o that has no free value. Returns -ENOENT, without a message, for any other.
 */
static int take_fixed_word(struct mount_options *options, const char *word, char *error,
                           size_t error_size)
{
    mount_flags_apply(&options->flags, word);
    if (strcmp(word, "remount") == 0) {
        options->remount = true;
        return 0;
    }
    if (strcmp(word, "restart") == 0) {
        options->restart = true;
        return 0;
    }
    if (*word == 0 || text_is_among(word, ignored_words, ARRAY_COUNT(ignored_words)) ||
        begins_as_one_of(word, ignored_beginnings, ARRAY_COUNT(ignored_beginnings)))
        return 0;
    if (is_context(word))
        return take_context(options, word, error, error_size);
    if (strcmp(word, "nosymfollow") == 0 || strcmp(word, "symfollow") == 0) {
        options->no_symlinks = word[0] == 'n';
        return 0;
    }
    /* Newer versions of libfuse reject "atime", so only the outcome in options->flags is passed. */
    if (strcmp(word, "noatime") == 0 || strcmp(word, "atime") == 0)
        return 0;
    if (text_is_among(word, fuse_words, ARRAY_COUNT(fuse_words))) {
        add_fuse(options, word);
        return 0;
    }
    if (strcmp(word, "ro") == 0 || strcmp(word, "rw") == 0) {
        options->read_only = word[1] == 'o';
        return 0;
    }
    if (strcmp(word, "allow_other") == 0 || strcmp(word, "noallow_other") == 0) {
        options->allow_other = word[0] == 'a';
        return 0;
    }
    if (strcmp(word, "acl") == 0 || strcmp(word, "noacl") == 0) {
        options->acl = word[0] == 'a';
        return 0;
    }
    if (strcmp(word, "export") == 0 || strcmp(word, "noexport") == 0) {
        options->exports = word[0] == 'e';
        return 0;
    }
    if (strcmp(word, "delegate") == 0 || strcmp(word, "nodelegate") == 0) {
        options->delegates = word[0] == 'd';
        return 0;
    }
    if (strcmp(word, "inode32") == 0 || strcmp(word, "inode64") == 0) {
        options->small_numbers = word[5] == '3';
        return 0;
    }
    if (strcmp(word, "retry") == 0) {
        options->retries = true;
        return 0;
    }
    if (take_locks(options, word))
        return 0;
    if (strcmp(word, "cache=none") == 0 || strcmp(word, "cache=lease") == 0) {
        options->ask_always = strcmp(word, "cache=none") == 0;
        return 0;
    }
    if (strcmp(word, "notify=off") == 0 || strcmp(word, "notify=on") == 0) {
        options->deaf = strcmp(word, "notify=off") == 0;
        return 0;
    }
    if (strcmp(word, "conflicts=show") == 0) {
        options->show_conflicts = true;
        return 0;
    }
    return -ENOENT;
}

static bool is_flag(const char *word)
{
    struct mount_options scratch = {0};
    char error[1];
    return take_fixed_word(&scratch, word, error, sizeof error) == 0;
}

static int take_word(struct mount_options *options, char *word, char *error, size_t error_size)
{
    int result = take_fixed_word(options, word, error, error_size);
    if (result != -ENOENT)
        return result;
    char *value = strchr(word, '=');
    if (value)
        *value++ = 0;
    if (value && word[0] != 0 && is_flag(word)) {
        snprintf(error, error_size, "-o %.100s: takes no value; write it alone, or omit it", word);
        return -ENOENT;
    }
    if (strcmp(word, "timeout") == 0)
        return take_timeout(options, value, error, error_size);
    if (strcmp(word, "root") == 0)
        return take_root(options, value, error, error_size);
    for (size_t i = 0; i < ARRAY_COUNT(choices); i++)
        if (strcmp(word, choices[i][0]) == 0) {
            snprintf(error, error_size, "-o %s: must be %s", word, choices[i][1]);
            return -EINVAL;
        }
    return take_node_option(options, word, value, error, error_size);
}

/* Cuts the next option off the comma-separated list *rest and returns it; NULL at the end. A comma
 * in a quoted SELinux label does not end the option. */
static char *next_word(char **rest)
{
    char *word = *rest, *value = word && is_context(word) ? strchr(word, '=') + 1 : NULL;
    char *quoted = value && *value == '"' ? strchr(value + 1, '"') : NULL;
    if (quoted == NULL)
        return strsep(rest, ",");
    *rest = quoted;
    strsep(rest, ",");
    return word;
}

static int take_list(struct mount_options *options, char *list, char *error, size_t error_size)
{
    char *rest = list, *word;
    while ((word = next_word(&rest)) != NULL) {
        int result = take_word(options, word, error, error_size);
        if (result < 0 && options->sloppy && result == -ENOENT)
            continue;
        if (result < 0)
            return result;
    }
    return 0;
}

/* Adds each HOST[:PORT] of the mount's comma-separated source as a seed. The sources "none" and
 * "toystore" add no seed, which gives a cluster of one. */
static int take_source(struct mount_options *options, char *error, size_t error_size)
{
    if (strcmp(options->source, "none") == 0 || strcmp(options->source, "toystore") == 0)
        return 0;
    char *copy = strdup(options->source), *rest = copy, *seed;
    int result = 0;
    while (result == 0 && (seed = strsep(&rest, ",")) != NULL)
        result = toystore_config_set(&options->config, "seed", seed, error, error_size);
    free(copy);
    return result;
}

static void print_line(const char *text)
{
    puts(text);
}

static void usage(void)
{
    puts(
        "usage: mount.toystore MOUNTPOINT [--seed HOST[:PORT]]... [--data DIR] [node options]"
        " [-o OPTS] [-f] [-d]\n"
        "       mount.toystore SOURCE MOUNTPOINT [-o OPTS] [-N NAMESPACE]"
        "   (as mount(8) and fstab call it)\n\n"
        "  -f                          stay in the foreground\n"
        "  -d                          stay in the foreground and log every FUSE request\n"
        "  -N NAMESPACE                mount in the mount namespace of this process id or file\n"
        "  -o OPTS                     set options, separated by commas: ro, nosuid, nodev,\n"
        "                              noexec, noatime, allow_other, noallow_other, acl, export,\n"
        "                              delegate, inode32, timeout=SECONDS (30), cache=lease|none,\n"
        "                              notify=on|off, locks=cluster|local|none, conflicts=show,\n"
        "                              retry, and the options below as name=value\n"
        "  -o remount,restart          hand a running mount over to the installed version\n"
        "  --root DIR                  mount only this directory of the store (needs root)\n");
    options_help(print_line);
    puts("  --help, --version\n\nSee mount.toystore(8).");
}

/* Returns true for the options -o, -t, -N and --root, whose argument is the next word. */
static bool has_argument(const char *word)
{
    return strcmp(word, "-o") == 0 || strcmp(word, "-t") == 0 || strcmp(word, "-N") == 0 ||
           strcmp(word, "--root") == 0;
}

static int count_words(int argc, char **argv)
{
    struct toystore_config scratch;
    struct options_more more = {0};
    toystore_config_init(&scratch);
    int count = 0;
    for (int at = 1; at < argc; at++) {
        char error[200];
        if (has_argument(argv[at]))
            at++;
        else if (argv[at][0] != '-')
            count++;
        else if (strncmp(argv[at], "--root=", 7) == 0)
            continue;
        else if (options_take(&scratch, &more, argc, argv, &at, error, sizeof error) < 0)
            break;
    }
    toystore_config_free(&scratch);
    options_more_free(&more);
    return count;
}

static int take_letters(struct mount_options *options, const char *word, bool from_mount,
                        char *error, size_t error_size)
{
    for (const char *letter = word + 1; *letter; letter++) {
        if (*letter == 'f' && from_mount)
            options->fake = true;
        else if (*letter == 'f')
            options->foreground = true;
        else if (*letter == 'd')
            options->debug = options->foreground = true;
        else if (*letter == 's')
            options->sloppy = true;
        else if (*letter == 'v')
            options->verbose = true;
        else if (*letter != 'n') {
            snprintf(error, error_size, "-%c: no such option; see mount.toystore --help", *letter);
            return -EINVAL;
        }
    }
    return 0;
}

static int take_argument(struct mount_options *options, int argc, char **argv, int *at,
                         bool from_mount, char *error, size_t error_size)
{
    char *word = argv[*at];
    if (has_argument(word)) {
        if (*at + 1 >= argc) {
            snprintf(error, error_size, "%s: an argument is missing; see mount.toystore --help",
                     word);
            return -EINVAL;
        }
        char *argument = argv[++*at];
        if (word[1] == '-')
            return take_root(options, argument, error, error_size);
        if (word[1] == 'N')
            options->namespace = argument;
        return word[1] == 'o' ? take_list(options, argument, error, error_size) : 0;
    }
    if (strncmp(word, "-o", 2) == 0)
        return take_list(options, word + 2, error, error_size);
    if (word[0] != '-' || word[1] == 0) {
        const char *previous = argv[*at - 1];
        if (is_switch_word(word) && starts_with(previous, "--") && strchr(previous, '=') == NULL)
            options->stray_switch = word;
        if (from_mount && options->source == NULL) {
            options->source = word;
        } else if (options->mountpoint == NULL) {
            options->mountpoint = word;
        } else {
            snprintf(error, error_size, "%.100s: unexpected argument; see mount.toystore --help",
                     word);
            return -EINVAL;
        }
        return 0;
    }
    if (strncmp(word, "--root=", 7) == 0)
        return take_root(options, word + 7, error, error_size);
    if (word[1] != '-')
        return take_letters(options, word, from_mount, error, error_size);
    int taken = options_take(&options->config, &options->more, argc, argv, at, error, error_size);
    if (taken == 0) {
        snprintf(error, error_size, "%.100s: no such option; see mount.toystore --help", word);
        return -EINVAL;
    }
    return taken < 0 ? taken : 0;
}

enum parse_result mount_options_parse(struct mount_options *options, int argc, char **argv,
                                      const char *config_copy, char *error, size_t error_size)
{
    *options = (struct mount_options){.timeout_s = TIMEOUT_S};
    options->allow_other = true;
    toystore_config_init(&options->config);
    bool from_mount = count_words(argc, argv) == 2;
    for (int at = 1; at < argc; at++) {
        if (strcmp(argv[at], "--help") == 0 || strcmp(argv[at], "-h") == 0) {
            usage();
            return PARSE_DONE;
        }
        if (strcmp(argv[at], "--version") == 0 || strcmp(argv[at], "-V") == 0) {
            printf("mount.toystore %s\n", release_version);
            return PARSE_DONE;
        }
        if (take_argument(options, argc, argv, &at, from_mount, error, error_size) < 0)
            return PARSE_WRONG;
    }
    if (options->mountpoint == NULL || options->mountpoint[0] == 0) {
        snprintf(error, error_size, "a mount point is missing; see mount.toystore --help");
        return PARSE_WRONG;
    }
    if (options->retries && options->foreground) {
        snprintf(error, error_size,
                 "-o retry does not work with -f or -d; let the supervisor start the mount again");
        return PARSE_WRONG;
    }
    if (options->source && take_source(options, error, error_size) < 0)
        return PARSE_WRONG;
    if (options->restart && !options->remount) {
        snprintf(error, error_size,
                 "-o restart works only on a running mount, as -o remount,restart");
        return PARSE_WRONG;
    }
    const char *config = options->more.file;
    if (config && config_copy[0])
        options->more.file = config_copy;
    int result = options_finish(&options->config, &options->more, error, error_size);
    options->more.file = config;
    options->join_s = options->timeout_s;
    return result < 0 ? PARSE_WRONG : PARSE_GO;
}

static void emit(options_warning_fn *warn, void *arg, char *line)
{
    warn(arg, line);
    free(line);
}

void mount_options_warn(const struct mount_options *options, options_warning_fn *warn, void *arg)
{
    if (options->stray_switch != NULL)
        emit(warn, arg,
             base_format("%s is taken as the source or the mount point, and the option before it "
                         "is on; to give that option a value, write OPTION=%s",
                         options->stray_switch, options->stray_switch));
    options_warn(&options->config, &options->more, warn, arg);
    if (options->timeout_s > TIMEOUT_S_USUAL_MAX)
        emit(warn, arg,
             base_format("-o timeout=%u: this is in seconds, so a call can wait for %u minutes; "
                         "if you meant milliseconds, write timeout=%u",
                         options->timeout_s, options->timeout_s / 60, options->timeout_s / 1000));
}

/* Builds the option string for libfuse. The source, with its commas escaped, becomes the fsname: it
 * must appear in /proc/mounts as in fstab, or umount(8) and mount -a see two file systems. */
char *mount_options_fuse(const struct mount_options *options)
{
    const char *source = options->source ? options->source : "toystore";
    char *name = base_alloc(2 * strlen(source) + 1), *to = name, *all = NULL;
    for (const char *from = source; *from; from++) {
        if (*from == ',' || *from == '\\')
            *to++ = '\\';
        *to++ = *from;
    }
    bool root = geteuid() == 0;
    int size =
        asprintf(&all, "fsname=%s,subtype=toystore,default_permissions%s%s%s%s%s", name,
                 options->allow_other && root ? ",allow_other" : "",
                 options->read_only && !root ? ",ro" : "", /* else mount/fuse/session.c does it */
                 options->flags.set & MS_NOATIME ? ",noatime" : "", options->fuse[0] ? "," : "",
                 options->fuse);
    free(name);
    return size < 0 ? NULL : all;
}

void mount_options_free(struct mount_options *options)
{
    toystore_config_free(&options->config);
    options_more_free(&options->more);
    free(options->root);
}
