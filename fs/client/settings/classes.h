/* Reads and changes the storage classes (classes/class_list.h), which are in one record of the
 * cluster's settings. */
#ifndef TOYSTORE_FS_CLIENT_CLASSES_H
#define TOYSTORE_FS_CLIENT_CLASSES_H

#include "client/client.h"
#include "fs/core/classes/class_list.h"

struct stored_classes {
    enum toystore_status status;
    struct toystore_op version; /* unset if there is no record */
    struct blob *value;
    struct class_list list; /* borrows from `value` */
};

/* Reads all storage classes. Returns false after printing the cause and setting
 * client->exit_status. The caller frees *ret whatever the result. */
bool stored_classes_read(struct store_client *client, struct stored_classes *ret);
/* Likewise for another record in that format. */
bool stored_classes_read_from(struct store_client *client, const char *key,
                              struct stored_classes *ret);
void stored_classes_free(struct stored_classes *stored);
/* Returns false, after printing the cause, unless all members support classes. */
bool cluster_has_classes(struct store_client *client);
/* Sets a directory's storage class from the CLASS_SETTINGS values in `settings`, skipping those
 * that are CLASS_INHERITED. NULL removes the class. Returns an exit status. */
int class_change(struct store_client *client, const char *path, const uint8_t *settings);
/* Lists the storage class of the directory that `wanted` identifies, whatever its path is now. The
 * caller stores CLASS_SNAPSHOTS in the directories. Returns an exit status. */
int class_set(struct store_client *client, const struct class_item *wanted);
/* Prints that the directory has no class of its own, and returns EXIT_NO. */
int class_complain_of_none(const char *path);

#endif
