/* toystore restore --settings: gives each restored directory exactly its archived quota and class.
 *
 * Layout and compression are set before the directory's files are written, so that these are stored
 * in their class. Quotas and the setting for snapshots follow after the last archive: snapshots
 * that are off would refuse a hard link that was made before they were turned off. A setting that
 * is refused is reported, and does not stop the restore of files. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_SETTINGS_RESTORE_H
#define TOYSTORE_FS_BACKUP_RESTORE_SETTINGS_RESTORE_H

#include "backup/directory_settings.h"
#include "client/client.h"

struct settings_restore {
    struct store_client *client;
    const char *top_path;
    struct settings before; /* the cluster's quotas and classes when the command began */
    /* A restored directory's path in the store -> the quota and class to set (struct
     * wanted_settings). */
    struct map wanted;
    unsigned failures; /* number of failures, each already printed */
};

/* Reads the current quotas and storage classes for a restore into `top_path`. Returns false after
 * printing the cause. The caller frees *ret whatever the result. */
bool settings_restore_begin(struct settings_restore *ret, struct store_client *client,
                            const char *top_path);
/* Sets the archived layout and compression of the restored directory `node`, and saves its other
 * settings for settings_restore_finish(). `path` is relative to the target. */
void settings_restore_directory(struct settings_restore *restore, const char *path,
                                const struct vfs_node *node,
                                const struct directory_settings *archived);
/* Removes the quota and storage class of `path`, which the archive lists as deleted, if it is no
 * longer a directory. */
void settings_restore_deleted(struct settings_restore *restore, const char *path);
void settings_restore_finish(struct settings_restore *restore);
void settings_restore_free(struct settings_restore *restore);

#endif
