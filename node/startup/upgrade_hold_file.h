/* upgrade_hold_file: the file with which an administrator keeps the cluster on its active protocol
 * version, so that an upgrade can be rolled back (protocol/versions.md#holds). It is a file and not
 * an option, because the previous release would refuse to start with an unknown option.
 *
 * A storage node checks for the file before it runs, and then every second. The content does not
 * matter. An activation cannot be undone, so a path that cannot be checked counts as a hold. */
#ifndef TOYSTORE_STARTUP_UPGRADE_HOLD_FILE_H
#define TOYSTORE_STARTUP_UPGRADE_HOLD_FILE_H

#define HOLD_FILE_NAME "hold-upgrade"
#define HOLD_FILE      "/etc/toystore/" HOLD_FILE_NAME

struct driver;
struct hold_watch;

/* Returns the absolute path of the hold file beside a configuration file. The caller frees it. */
char *hold_file_beside(const char *config_file);

/* Watches HOLD_FILE, and the hold files beside `config_file` and in the directory `data`, either of
 * which may be NULL. Call it before the driver runs, and free the result after the driver. */
struct hold_watch *hold_watch_start(struct driver *driver, const char *config_file,
                                    const char *data);
void hold_watch_free(struct hold_watch *watch); /* `watch` may be NULL */

#endif
