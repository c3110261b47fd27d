/* The quotas and classes of a cluster, by directory, as backup and restore need them. */
#ifndef TOYSTORE_FS_BACKUP_DIRECTORY_SETTINGS_H
#define TOYSTORE_FS_BACKUP_DIRECTORY_SETTINGS_H

#include "backup/format/archive_label.h"
#include "client/files/blocking_store_io.h"

struct settings {
    struct map by_file; /* a directory's FILEID -> struct directory_settings */
    /* A directory's path when its settings were made -> struct directory_settings. */
    struct map by_path;
};

/* Reads all quotas and storage classes. Returns false after printing the cause. The caller frees
 * *ret whatever the result. */
bool settings_read(struct store_client *client, struct settings *ret);
void settings_free(struct settings *settings);
struct directory_settings settings_of_file(const struct settings *settings, struct op_id file);
struct directory_settings settings_of_node(const struct settings *settings,
                                           const struct vfs_node *directory);

/* Gets the storage class that `path` inherits. On failure, prints why and returns false. */
bool settings_inherited(struct store_client *client, const struct settings *settings,
                        const char *path, uint8_t ret_class[CLASS_SETTINGS]);
/* Appends a pax record with the directory's quota and storage class, unless it has neither. */
void settings_record(const struct settings *settings, const struct vfs_node *directory,
                     struct buf *records);

#endif
