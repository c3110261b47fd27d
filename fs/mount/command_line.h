/* command_line: the command line of mount.toystore, by hand and as mount(8) calls it. */
#ifndef TOYSTORE_FS_MOUNT_COMMAND_LINE_H
#define TOYSTORE_FS_MOUNT_COMMAND_LINE_H

#include <toystore/toystore.h>

#include "mount/remount.h"
#include "fs/core/requests/fs.h"

#include "options/options.h"

enum { FUSE_OPTIONS_SIZE = 1024 };

struct mount_options {
    struct toystore_config config;
    struct options_more more;
    const char *mountpoint;
    const char *source;    /* the mount's source, the first column of fstab; NULL: not given */
    const char *namespace; /* the mount namespace given with -N; NULL: this process's own */
    /* A word such as "off" in `--flag off`, which counts as an operand and not as the flag's value;
     * kept for a warning. NULL: none. */
    const char *stray_switch;
    char *root; /* the store's directory to mount (--root); NULL: the whole store */
    bool foreground, debug, fake, sloppy, verbose, allow_other;
    enum locks_where locks;
    bool remount;
    struct mount_flags flags; /* the mount(2) flags that a remount sets and clears */
    /* True if the remount asks to restart the serving process (a handover) instead of changing
     * flags. */
    bool restart;
    bool ask_always; /* true with -o cache=none: every read goes to the replicas */
    bool show_conflicts, acl;
    bool small_numbers; /* true with -o inode32: report 32-bit inode numbers */
    bool exports;
    bool delegates;
    bool retries;
    bool deaf;        /* true with -o notify=off: no inotify events for remote changes */
    bool no_symlinks; /* true with -o nosymfollow: symbolic links are not followed */
    bool read_only;
    unsigned timeout_s;
    unsigned join_s; /* seconds that the node may take to join its cluster */
    /* Comma-separated options for the kernel, such as ro and nosuid. */
    char fuse[FUSE_OPTIONS_SIZE];
};

enum parse_result { PARSE_GO, PARSE_DONE, PARSE_WRONG };

/* Parses the command line into `options`. Returns PARSE_GO to mount, PARSE_DONE after printing the
 * help or the version, or PARSE_WRONG with a message in `error`. Unless `config_copy` is empty, it
 * is the file to read in place of that of --config. */
enum parse_result mount_options_parse(struct mount_options *options, int argc, char **argv,
                                      const char *config_copy, char *error, size_t error_size);
/* Calls `warn` for each option that is valid, but probably not what the user meant: those of
 * options_warn(), and those that only a mount has. */
void mount_options_warn(const struct mount_options *options, options_warning_fn *warn, void *arg);
/* Returns the comma-separated option string for libfuse, which the caller frees. */
char *mount_options_fuse(const struct mount_options *options);
void mount_options_free(struct mount_options *options);

#endif
